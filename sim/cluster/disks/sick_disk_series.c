/* sick_disk_series.c - several disks go bad and recover in any order; see sick_disk.h. */
#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/replica/directory.h"
#include "core/disk/step_aside.h"
#include "sim/cluster/disks/progress.h"
#include "sim/cluster/disks/sick_disk.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

#define SERIES_STREAM 0x51c4 /* Of random numbers, so that the faults do not depend on the run. */
#define SLOW_MS       120U   /* A slow follower still keeps up within replica.lag.time.max.ms. */
#define GAP_MAX_US    3000000U
#define MEASURE_US    8000000
#define PROBED_US     500000 /* A probe that ended this long ago may still count. */

struct series {
    struct world *world;
    struct chance chance;
    struct progress progress;
    /* Bit i: the replica of data partition i was healthy and not aside when its broker's disks last
     * changed. */
    uint32_t was_carrying[WORLD_SERVERS_MAX];
};

static const struct world_partition *data_partition(struct world *world, uint32_t index)
{
    return container_of(inspect_ledger(world, index), struct world_partition, ledger);
}

/* ---- checks ---------------------------------------------------------------------------------- */

static bool is_aside(const struct replica *replica)
{
    const struct image_topic *topic = image_topic_by_id(replica->node->image, replica->topic_id);
    return step_aside_condition(directory_recorded(replica->node, topic, replica->partition)) !=
           DISK_HEALTHY;
}

/* Of a broker that is up, or NULL. */
static const struct replica *replica_of(const struct series *series,
                                        uint32_t server,
                                        uint32_t index)
{
    return series->progress.servers[server].cut_off
               ? NULL
               : progress_replica(series->world, server, index);
}

/* Full and hung disks are equally bad. */
static enum disk_condition rank_of(const struct series *series, const struct replica *replica)
{
    enum disk_condition condition = progress_condition(&series->progress, replica);
    return MIN(condition, DISK_FULL);
}

/* What keeps the partition from the state that its disks call for, or NULL. */
static const char *find_problem(const struct series *series, uint32_t index)
{
    struct world *world = series->world;
    const struct world_partition *partition = data_partition(world, index);
    enum disk_condition best_in_isr = DISK_HUNG, best = DISK_HUNG, worst = DISK_HEALTHY,
                        best_aside = DISK_HUNG;
    uint32_t up = 0;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct replica *replica = replica_of(series, i, index);
        if (replica == NULL) continue;
        enum disk_condition rank = rank_of(series, replica);
        up |= 2U << i;
        best = MIN(best, rank);
        worst = MAX(worst, rank);
        if ((partition->isr & 2U << i) != 0) best_in_isr = MIN(best_in_isr, rank);
        if (is_aside(replica)) best_aside = MIN(best_aside, rank);
    }
    if (best_aside != DISK_HUNG && best_in_isr >= best_aside)
        return "has a replica that stays aside although the ISR has no better one";
    if (best == worst && worst <= DISK_SLOW &&
        __builtin_popcount(up) == world->replication_factor && partition->isr != up)
        return "does not fill its ISR although its disks are alike";
    return NULL;
}

static void require_settled(struct series *series)
{
    struct world *world = series->world;
    if (world->features[FEATURE_NO_STEPPING_ASIDE]) {
        world_pass(world, GAP_MAX_US);
        return;
    }
    progress_require_writes(world, &series->progress);
    int64_t deadline_us = sim_now_us(world->sim) + PROGRESS_BOUND_US;
    for (uint32_t i = 0; i < world_data_partitions(world); i++)
        for (const char *problem;
             !history_violated(&world->history) && (problem = find_problem(series, i)) != NULL;) {
            if (sim_now_us(world->sim) >= deadline_us)
                history_violation(&world->history, "I23: %s %s",
                                  data_partition(world, i)->ledger.name, problem);
            world_tick(world);
        }
}

/* Whether all other replicas were on hung disks before this broker's disks changed. */
static bool others_hung_first(const struct series *series, uint32_t server, uint32_t index)
{
    const struct progress_server *servers = series->progress.servers;
    for (uint32_t i = series->world->first_broker; i < series->world->server_count; i++) {
        const struct replica *other = progress_replica(series->world, i, index);
        if (servers[i].cut_off) return false;
        if (i != server && other != NULL &&
            (progress_condition(&series->progress, other) != DISK_HUNG ||
             servers[i].since_us > servers[server].since_us - PROBED_US))
            return false;
    }
    return true;
}

/* A hung disk looks healthy until dohle.disk.hung.ms has passed, or for good if it is idle. */
static void check_no_step_aside_for_hung_disks(const struct series *series)
{
    struct world *world = series->world;
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        for (uint32_t index = 0; index < world_data_partitions(world); index++) {
            const struct replica *replica = replica_of(series, i, index);
            if (replica != NULL && replica->aside != DISK_HEALTHY &&
                (series->was_carrying[i] & 1U << index) != 0 &&
                others_hung_first(series, i, index) &&
                !(world->network_stalls && excuse(world, EXCUSE_LATE_DISK_REPORT)))
                history_violation(
                    &world->history, "I23: %s steps aside from %s for replicas on hung disks",
                    world->servers[i].name, data_partition(world, index)->ledger.name);
        }
}

static void pass(struct series *series, int64_t duration_us)
{
    struct world *world = series->world;
    int64_t end_us = sim_now_us(world->sim) + duration_us;
    while (!history_violated(&world->history) && sim_now_us(world->sim) < end_us) {
        world_tick(world);
        check_no_step_aside_for_hung_disks(series);
    }
}

/* ---- faults ---------------------------------------------------------------------------------- */

/* Whether a quorum is left without this server. The voters of a dynamic quorum change. */
static bool is_dispensable(const struct series *series, uint32_t server)
{
    const struct world *world = series->world;
    uint32_t lost_count = 1;
    if (server >= world->controller_count) return true;
    for (uint32_t i = 0; i < world->controller_count; i++) {
        const struct progress_server *other = &series->progress.servers[i];
        lost_count += i != server && (other->cut_off || (other->directories & 1U) != 0);
    }
    return !world->dynamic_quorum && 2 * lost_count < world->controller_count;
}

static void set_disks(struct series *series, uint32_t index, enum disk_condition condition)
{
    struct world *world = series->world;
    struct server *server = &world->servers[index];
    struct progress_server *faults = &series->progress.servers[index];
    uint32_t directories = (1U << world->log_dir_count) - 1;
    if (chance_percent(&series->chance, 25))
        directories = 1U << chance_below(&series->chance, world->log_dir_count);
    if (!is_dispensable(series, index)) directories &= ~1U; /* It has the metadata log. */
    if (condition == DISK_HEALTHY) directories = 0;
    if (faults->cut_off) return;
    series->was_carrying[index] = 0;
    for (uint32_t i = 0; i < world_data_partitions(world); i++) {
        const struct replica *replica = progress_replica(world, index, i);
        if (replica != NULL && replica->aside == DISK_HEALTHY && !is_aside(replica) &&
            disks_worst(replica->node) == DISK_HEALTHY)
            series->was_carrying[index] |= 1U << i;
    }
    *faults = (struct progress_server){
        .condition = condition, .directories = directories, .since_us = sim_now_us(world->sim)};
    sick_disk_end(server);
    world_trace(world, "%s has healthy disks", server->name);
    for (uint32_t disk = 0; disk < world->log_dir_count; disk++)
        if ((directories & 1U << disk) != 0)
            sick_disk_begin(world, server, disk, condition, SLOW_MS);
}

static void set_links(struct world *world, struct server *server, bool up)
{
    for (uint32_t i = 0; i < world->server_count; i++) {
        if (&world->servers[i] == server) continue;
        sim_link(server->base.machine, world->servers[i].base.machine, up);
        sim_link(world->servers[i].base.machine, server->base.machine, up);
    }
}

/* It returns with healthy disks. */
static void end_outage(struct series *series, uint32_t index)
{
    struct server *server = &series->world->servers[index];
    world_trace(series->world, "%s is back", server->name);
    set_links(series->world, server, true);
    server->absent_us = server->start_us = 0;
    sick_disk_end(server);
    series->progress.servers[index] = (struct progress_server){0};
    series->was_carrying[index] = 0;
}

static void toggle_outage(struct series *series, uint32_t index)
{
    struct world *world = series->world;
    struct server *server = &world->servers[index];
    bool kills = chance_percent(&series->chance, 50);
    if (series->progress.servers[index].cut_off) {
        end_outage(series, index);
    } else if (is_dispensable(series, index) && server->base.node != NULL) {
        world_trace(world, "fault: %s stays %s", server->name, kills ? "down" : "isolated");
        series->progress.servers[index].cut_off = true;
        world->history.troubles++;
        server->absent_us = kills ? INT64_MAX : 0;
        if (kills)
            servers_crash(world, server, SIM_CRASH_KILL);
        else
            set_links(world, server, false);
    }
}

static int64_t draw_gap_us(struct series *series)
{
    return chance_percent(&series->chance, 25) ? 0 : chance_below(&series->chance, GAP_MAX_US);
}

static enum disk_condition draw_condition(struct series *series)
{
    static const enum disk_condition conditions[] = {DISK_HEALTHY, DISK_SLOW, DISK_SLOW, DISK_FULL,
                                                     DISK_FULL,    DISK_HUNG, DISK_HUNG, DISK_HUNG};
    return conditions[chance_below(&series->chance, ARRAY_SIZE(conditions))];
}

/* One broker changes, or all do, one after the other. Only the last may differ from the first. */
static void inject(struct series *series)
{
    struct world *world = series->world;
    uint32_t broker_count = world->server_count - world->first_broker;
    uint32_t first = chance_below(&series->chance, broker_count);
    enum disk_condition condition = draw_condition(series);
    uint32_t count = chance_percent(&series->chance, 40) ? broker_count : 1;
    if (chance_percent(&series->chance, 30) && world->features[FEATURE_LASTING_OUTAGES]) {
        toggle_outage(series, world->first_broker + first);
        count = 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (i + 1 == count && chance_percent(&series->chance, 50))
            condition = draw_condition(series);
        set_disks(series, world->first_broker + (first + i) % broker_count, condition);
        pass(series, draw_gap_us(series));
    }
}

void sick_disk_series(struct world *world, bool (*started)(struct world *world, bool required))
{
    struct series series = {.world = world, .chance = chance_of(world->seed, SERIES_STREAM)};
    /* These would change which disks a partition has, or how fast a replica catches up. */
    static const enum feature suspended[] = {FEATURE_REASSIGNMENTS, FEATURE_MOVES,
                                             FEATURE_THROTTLES};
    bool features[FEATURES];
    memcpy(features, world->features, sizeof(features));
    if (features[FEATURE_REASSIGNMENTS]) excuse(world, EXCUSE_LASTING_FAULT_KEEPS_REPLICAS);
    for (uint32_t i = 0; i < ARRAY_SIZE(suspended); i++)
        world->features[suspended[i]] = false;
    world_await(world, "startup", started);
    if (history_violated(&world->history)) return;
    world_pass(world, 500000);
    progress_require_writes(world, &series.progress);
    for (uint32_t left = 2 + chance_below(&series.chance, 3);
         left > 0 && !history_violated(&world->history); left--) {
        inject(&series);
        if (chance_percent(&series.chance, 50) || left == 1) require_settled(&series);
    }
    if (history_violated(&world->history)) return;
    world->unavailable = progress_find_unavailable(world, &series.progress, MEASURE_US);
    world->counts[COUNT_SICK_DISKS_SURVIVED]++;
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        end_outage(&series, i);
    memcpy(world->features, features, sizeof(features));
}
