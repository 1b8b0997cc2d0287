/* site.c - see site.h. */
#include "sim/commands/site.h"

#include <stdio.h>

#include "broker/broker.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

const struct site_log_name site_logs[SITE_LOGS] = {
    [SITE_ORDERS_0] = {"orders",             0, 2},
      [SITE_ORDERS_1] = {"orders",             1, 2},
    [SITE_TABLE] = {WORLD_COMPACTED_NAME, 0, 1},
      [SITE_PURGED] = {"purged",             0, 1},
    [SITE_SCRATCH] = {"scratch",            0, 1},
      [SITE_LOCAL] = {"local",              0, 1},
};

void site_set(struct server *server, const char *name, uint32_t value)
{
    struct cluster *base = &server->base;
    for (uint32_t i = 0; i < base->setting_count; i++) {
        if (!view_is(base->settings[i].name, name)) continue;
        (void)snprintf(base->settings[i].value, CLUSTER_VALUE_BYTES, "%u", value);
        return;
    }
    cluster_set(base, name, value);
}

void site_init(struct site *site, struct sim_world *sim, const struct run_options *options)
{
    struct world *world = site->world = world_new_planned(sim, &site->plan, options);
    world->storm = false;
    world->closing = true;
    world->removes_voters = true; /* So no voter is wiped: nobody would add it again. */
    /* A single node's clock would jump so far that transactions do not time out within a drill. */
    if (world_is_single(world)) world->enabled[FAULT_WALL_JUMP] = false;
    size_t size = 0;
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server =
            &world->servers[(options->seed % WORLD_SERVERS_MAX + i) % world->server_count];
        site_set(server, "transaction.abort.timed.out.transaction.cleanup.interval.ms", 300);
        site_set(server, "dohle.disk.recovery.ms", 500);
        site_set(server, "log.initial.task.delay.ms", 100);
        size += (size_t)snprintf(site->bootstrap + size, sizeof(site->bootstrap) - size, "%s%s:%d",
                                 i > 0 ? "," : "", sim_node_host(server->base.machine),
                                 WORLD_BROKER_PORT);
    }
}

void site_switch_on(struct site *site)
{
    site->world->closing = false;
}

void site_switch_off(struct site *site)
{
    struct world *world = site->world;
    world_trace(world, "phase: %s is switched off", site->plan.name);
    world->closing = true;
    for (uint32_t i = 0; i < world->server_count; i++)
        servers_crash(world, &world->servers[i], SIM_CRASH_KILL);
}

struct world_partition *site_partition(const struct site *site,
                                       const char *prefix,
                                       enum site_log log)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%s%s-%d", prefix, site_logs[log].topic,
                   site_logs[log].index);
    for (uint32_t i = site->world->partition_count; i-- > 0;)
        if (strcmp(site->world->partitions[i].ledger.name, name) == 0)
            return &site->world->partitions[i];
    return NULL;
}

static bool is_current(const struct world *world, const struct server *server)
{
    return inspect_has_applied(world, server->id, world->metadata.ledger.end) &&
           server->base.node->state == PROCESS_SERVING;
}

const struct image *site_image(const struct site *site)
{
    const struct world *world = site->world;
    for (uint32_t i = 0; i < world->server_count; i++)
        if (is_current(world, &world->servers[i]))
            return world->servers[i].base.node->peers[0]->image;
    return NULL;
}

bool site_is_ready(const struct site *site)
{
    for (uint32_t i = 0; i < site->world->server_count; i++) {
        const struct server *server = &site->world->servers[i];
        if (!is_current(site->world, server) || server->stopping ||
            node_not_ready(server->base.node) != NULL)
            return false;
    }
    return true;
}

enum site_topic site_topic_state(const struct image *image, const char *prefix, enum site_log log)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%s%s", prefix, site_logs[log].topic);
    if (image_topic(image, view_of_string(name)) == NULL) return SITE_TOPIC_MISSING;
    const struct image_configs *configs =
        image_configs(image, IMAGE_RESOURCE_TOPIC, view_of_string(name));
    return image_config(configs, VIEW("dohle.restore.id")).size > 0 ? SITE_TOPIC_READ_ONLY
                                                                    : SITE_TOPIC_WRITABLE;
}
