/* crash_evidence.c - see crash_evidence.h. */
#include "sim/cluster/crash_evidence.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/node/lifecycle.h"
#include "core/controller/suspicion.h"
#include "io/sim/sim_middlebox.h"
#include "sim/cluster/servers.h"

#define LOOP_KILLS_MAX   5U
#define LOOP_UPTIME_US   500000U
#define LOOP_DOWNTIME_US 50000U
#define CLONE_RACK       "clone" /* Identifies its registration. */

/* If only inbound connections are refused, the server can still send heartbeats. */
static void refuse(struct world *world, struct server *server, int64_t until_us)
{
    bool both_ways = chance_percent(&world->faults, 60);
    bool controllers_only = chance_percent(&world->faults, 50);
    for (uint32_t i = 0; i < (controllers_only ? world->controller_count : world->server_count);
         i++) {
        struct sim_node *peer = world->servers[i].base.machine;
        if (peer == server->base.machine) continue;
        sim_middlebox_refuse(peer, server->base.machine, until_us);
        if (both_ways) sim_middlebox_refuse(server->base.machine, peer, until_us);
        sim_middlebox_reset(server->base.machine, peer);
    }
}

/* ---- a cloned disk --------------------------------------------------------------------------- */

/* Once in a seed. Raft does not tolerate the clone of a voter. */
static bool start_clone(struct world *world, struct server *server)
{
    struct cluster *clone = &world->clone;
    if (!server->base.shape.broker_only || !server->has_served || clone->machine != NULL)
        return false;
    *clone = server->base;
    clone->say.context = clone;
    clone->shape.shards = 1;
    clone->machine = sim_node_fork(world->sim, server->base.machine, SIM_CRASH_ALL, 0);
    clone->io = clone->ios[0] = sim_node_start(clone->machine);
    struct node_options options = cluster_node_options(clone);
    options.rack = VIEW(CLONE_RACK);
    if (chance_percent(&world->faults, 50))
        (void)snprintf(options.listeners[0].advertised_host,
                       sizeof(options.listeners[0].advertised_host), "%s",
                       sim_node_host(server->base.machine));
    clone->node = node_start(&options);
    assert(clone->node != NULL);
    return true;
}

static void kill_clone(struct world *world)
{
    if (world->clone.io != NULL) cluster_crash(&world->clone, SIM_CRASH_KILL, 0);
}

/* The checkers know one disk for each id, so the clone only runs until it has taken the id. */
void crash_evidence_turn_clone(struct world *world)
{
    struct process *process = world->clone.node;
    (void)node_turn_shard(process, 0, INT64_MAX);
    const struct broker_lifecycle *life = lifecycle_state(process->peers[0]);
    if (node_error(process) != 0 || (life != NULL && life->epoch >= 0)) kill_clone(world);
}

void crash_evidence_check(struct world *world, const struct server *server)
{
    const struct process *process = server->base.node;
    if (world->clone.io == NULL || process == NULL || process->state != PROCESS_SERVING ||
        process->controller == NULL)
        return;
    struct cluster *controller = controller_machine(process->controller);
    const struct image *image = cluster_image(controller);
    int32_t id = world->clone.shape.node_id;
    if (suspicion_view(controller, id).evidence != EVIDENCE_RESTARTED ||
        !view_is(image_broker(image, id)->rack, CLONE_RACK))
        return;
    for (const struct image_object *at = NULL; (at = image_next(image, IMAGE_TOPIC, at)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)at;
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (image_ids_have(image_list(image_partition(topic, i), IMAGE_LAST_KNOWN_ELR), id))
                history_violation(&world->history,
                                  "a clone of broker %d has replaced the last leader of %.*s-%d",
                                  id, (int)topic->name.size, (const char *)topic->name.data, i);
    }
}

bool crash_evidence_explains_exit(const struct world *world, const struct server *server)
{
    if (world->clone.shape.node_id != server->id) return false;
    for (uint32_t i = 0; i < CLUSTER_SAID_MAX; i++)
        if (strstr(server->base.said[i], "another process has registered with it") != NULL)
            return true;
    return false;
}

/* ---- all faults ------------------------------------------------------------------------------ */

bool crash_evidence_inject(struct world *world,
                           struct server *server,
                           enum count fault,
                           int64_t until_us)
{
    switch (fault) {
    case FAULT_PROXY:
        sim_middlebox_accept(server->base.machine, until_us);
        servers_crash(world, server, SIM_CRASH_KILL);
        return true;
    case FAULT_CRASH_LOOP:
        server->kills_left = 2 + chance_below(&world->faults, LOOP_KILLS_MAX - 1);
        server->kill_us = 0;
        return true;
    case FAULT_CLONE:
        if (!start_clone(world, server)) return false;
        if (chance_percent(&world->faults, 70)) refuse(world, server, until_us);
        return true;
    default:
        assert(fault == FAULT_REFUSALS);
        refuse(world, server, until_us);
        return true;
    }
}

void crash_evidence_tick(struct world *world)
{
    int64_t now_us = sim_now_us(world->sim);
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        if (server->kills_left == 0 || server->base.node == NULL || now_us < server->kill_us)
            continue;
        world_trace(world, "fault: %s crashes in its loop", server->name);
        server->kills_left--;
        servers_crash(world, server, SIM_CRASH_KILL);
        int64_t start_us = now_us + chance_below(&world->faults, LOOP_DOWNTIME_US);
        server->start_us = MAX(start_us, server->absent_us);
        server->kill_us = start_us + chance_below(&world->faults, LOOP_UPTIME_US);
    }
}

void crash_evidence_end(struct world *world)
{
    kill_clone(world);
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct sim_node *machine = world->servers[i].base.machine;
        world->servers[i].kills_left = 0;
        sim_middlebox_accept(machine, 0);
        for (uint32_t k = 0; k < world->server_count; k++)
            sim_middlebox_refuse(machine, world->servers[k].base.machine, 0);
    }
}
