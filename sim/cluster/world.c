/* world.c - the phases of one seed; see world.h. */
#include "sim/cluster/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/clients/actor.h"
#include "sim/cluster/cleanup.h"
#include "sim/cluster/crash_evidence.h"
#include "sim/cluster/disks/bit_rot.h"
#include "sim/cluster/disks/sick_disk.h"
#include "sim/cluster/failover.h"
#include "sim/cluster/false_alarms/false_alarms.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/registry_clients.h"
#include "sim/cluster/servers.h"
#include "sim/cluster/single.h"

#define FETCHERS_STREAM   0xfe7c  /* Of random numbers. */
#define STORM_US          2000000 /* Twice as long in some seeds. */
#define RECOVERY_US       30000000
#define THROTTLE_PAUSE_US 1000000
#define OPERATOR_US       15000000 /* The last part of that time, in which an operator may help. */
#define TICK_US           5000
#define TICK_TURNS_MAX    100000U

void world_trace(const struct world *world, const char *format, ...)
{
    if (!world->trace) return;
    va_list arguments;
    va_start(arguments, format);
    printf("%10lld us ", (long long)sim_now_us(world->sim));
    vprintf(format, arguments);
    printf("\n");
    va_end(arguments);
}

static struct server *server_of(struct io *io)
{
    return container_of(sim_tag_of(io), struct server, base);
}

bool world_turn(struct world *world, enum sim_next next, struct io *io)
{
    if (io == world->client_io)
        actor_turn_all(world);
    else if (io == world->mistakes.command.io && next != SIM_CRASHED)
        world->mistakes.command.turn(world->mistakes.command.context);
    else if (io == world->clone.io)
        crash_evidence_turn_clone(world);
    else if (sim_tag_of(io) == NULL || server_of(io)->base.history != &world->history)
        return false;
    else if (next == SIM_CRASHED)
        faults_crash_point(world, server_of(io));
    else
        servers_turn(world, server_of(io), io);
    return true;
}

void world_tick(struct world *world)
{
    int64_t until_us = sim_now_us(world->sim) + TICK_US;
    faults_tick(world);
    bit_rot_tick(world);
    tiered_tick(world);
    registry_clients_tick(world);
    for (uint32_t turns = 0; !history_violated(&world->history); turns++) {
        struct io *io = NULL;
        enum sim_next next = sim_step(world->sim, until_us, &io);
        if (next == SIM_NOTHING || next == SIM_UNTIL) break;
        if (turns >= TICK_TURNS_MAX && sim_tag_of(io) != NULL)
            history_violation(&world->history, "I23: %s spins", server_of(io)->name);
        else
            (void)world_turn(world, next, io);
    }
    sim_pass(world->sim, until_us);
    mistakes_tick(world);
}

void world_await(struct world *world,
                 const char *phase,
                 bool (*condition)(struct world *world, bool required))
{
    int64_t deadline_us =
        sim_now_us(world->sim) + (world_is_single(world) ? SINGLE_RECOVERY_US : RECOVERY_US);
    if (!history_violated(&world->history)) world_trace(world, "phase: %s", phase);
    while (!history_violated(&world->history) &&
           !condition(world, sim_now_us(world->sim) >= deadline_us)) {
        if (sim_now_us(world->sim) >= deadline_us - OPERATOR_US) {
            actor_operator_call(world);
            actor_storage_remove_late_throttles(world);
            bit_rot_operate(world);
        }
        world_tick(world);
    }
}

static bool has_topic(struct world *world, bool required)
{
    if (required) history_violation(&world->history, "I23: the topic cannot be created");
    return world->history.topics[WORLD_DATA_TOPIC].known;
}

bool world_clients_finished(struct world *world, bool required)
{
    for (uint32_t i = 0; i < world->actor_count; i++) {
        const struct actor *actor = world->actors[i];
        if (actor->finished) continue;
        if (required) world_trace(world, "%s has not finished", actor->name);
        if (required && inspect_converged(world, true))
            history_violation(&world->history, "I23: %s makes no progress; last error %d",
                              actor->name, actor->last_error);
        return false;
    }
    return true;
}

static bool stopped_from(struct world *world, uint32_t first, bool required)
{
    bool stopped = true;
    for (uint32_t i = first; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        if (server->base.io == NULL) continue;
        servers_stop(world, server);
        if (required) history_violation(&world->history, "I23: %s does not stop", server->name);
        stopped = false;
    }
    return stopped;
}

static bool all_stopped(struct world *world, bool required)
{
    return stopped_from(world, world->controller_count, required) &&
           stopped_from(world, 0, required);
}

void world_pass(struct world *world, int64_t duration_us)
{
    int64_t end_us = sim_now_us(world->sim) + duration_us;
    while (!history_violated(&world->history) && sim_now_us(world->sim) < end_us)
        world_tick(world);
}

void world_restart(struct world *world)
{
    world->closing = true;
    world_await(world, "clean restart", all_stopped);
    world->closing = false;
}

static bool is_whole(struct world *world, bool required)
{
    return bit_rot_healed(world, required) && inspect_converged(world, required);
}

struct backlog {
    int64_t offsets;    /* That the brokers lack, also those without a replica. */
    int64_t partitions; /* With a replica that is behind. */
};

static struct backlog backlog_of(const struct world *world)
{
    struct backlog backlog = {0};
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        bool behind = false;
        for (uint32_t k = world->first_broker; k < world->server_count; k++) {
            int64_t missing = MAX(partition->ledger.end - partition->replicas[k].end, 0);
            backlog.offsets += missing;
            behind |= missing > 0 && partition->replicas[k].seen;
        }
        backlog.partitions += behind;
    }
    return backlog;
}

/* A throttled copy takes time in proportion to its log, so the deadline begins when it stalls.
 * A response has up to a second's bytes for each partition, and the next one waits that long.
 * Each refetch that was requested may start one copy again. */
static void await_throttled_copies(struct world *world)
{
    uint64_t restarts = 0;
    int64_t fewest = INT64_MAX;
    int64_t stalled_us = INT64_MAX;
    while (world->counts[COUNT_THROTTLES] > 0 && !history_violated(&world->history) &&
           sim_now_us(world->sim) < stalled_us && !inspect_converged(world, false)) {
        struct backlog backlog = backlog_of(world);
        bool restarted = backlog.offsets > fewest && restarts < world->counts[COUNT_REFETCHES];
        restarts += restarted;
        if (backlog.offsets < fewest || restarted) {
            fewest = backlog.offsets;
            stalled_us = sim_now_us(world->sim) + (1 + backlog.partitions) * THROTTLE_PAUSE_US;
        }
        world_tick(world);
    }
}

static void audit(struct world *world)
{
    if (world_is_single(world)) world_pass(world, SINGLE_REST_US);
    registry_clients_audit(world);
    await_throttled_copies(world);
    for (uint32_t i = 0; i < world->server_count; i++)
        inspect_forget(world, &world->servers[i]);
    world_await(world, "convergence", inspect_converged);
    actor_audit_all(world);
    world_await(world, "audit", world_clients_finished);
    if (world->bit_rot != NULL) world_await(world, "healing", is_whole);
    cleanup_await(world);
    if (world->features[FEATURE_TIERED_STORAGE]) world_await(world, "tiering", tiered_settled);
}

/* The last number stays, also after restarts. */
static void vary_fetchers(struct world *world, int64_t end_us)
{
    struct chance chance = chance_of(world->seed, FETCHERS_STREAM);
    while (!history_violated(&world->history) && sim_now_us(world->sim) < end_us) {
        servers_set_fetchers(world, 1 + chance_below(&chance, 6));
        int64_t duration_us = chance_below(&chance, 800000);
        world_pass(world, MIN(duration_us, end_us - sim_now_us(world->sim)));
    }
}

static void run_phases(struct world *world)
{
    /* Most seeds let the cluster form first, so that the faults meet data. */
    int64_t calm_us = chance_below(&world->faults, 600000);
    if (world->features[FEATURE_SEVERAL_SICK_DISKS]) sick_disk_series(world, has_topic);
    if (world->features[FEATURE_NO_STEPPING_ASIDE]) return;
    if (world->features[FEATURE_LASTING_SICK_DISK]) sick_disk_phase(world, has_topic);
    failover_phases(world, has_topic);
    if (chance_percent(&world->faults, 90)) world_await(world, "startup", has_topic);
    if (world->heavy_io.broker_id != 0) world_await(world, "bursts", heavy_io_has_begun);
    registry_clients_begin(world);
    world->next_fault_us = sim_now_us(world->sim) + calm_us;
    int64_t end_us = sim_now_us(world->sim) + STORM_US;
    if (chance_percent(&world->faults, 10) || world->features[FEATURE_LONG_ABSENCE])
        end_us += STORM_US;
    faults_begin(world);
    if (world->features[FEATURE_SEVERAL_FETCHERS]) vary_fetchers(world, end_us);
    world_pass(world, world_is_single(world) ? SINGLE_STORM_US : end_us - sim_now_us(world->sim));
    if (history_violated(&world->history)) return;
    faults_end(world);
    if (world_is_single(world)) single_end_faults(world);
    world_await(world, "drain", world_clients_finished);
    audit(world);
    if (!history_violated(&world->history) &&
        chance_percent(&world->faults, world_is_single(world) ? 100 : 18)) {
        faults_blackout(world);
        audit(world);
    }
    if (!history_violated(&world->history) &&
        chance_percent(&world->faults, world_is_single(world) ? 100 : 5)) {
        world_restart(world);
        audit(world);
    }
}

static void trace_event(void *context, const struct sim_trace *trace)
{
    struct world *world = context;
    world->events++;
    if (world->trace) run_print_event(trace);
    heavy_io_observe(world, trace);
    if (world->observe != NULL) world->observe(world, trace);
}

static void init(struct world *world, const struct run_options *options)
{
    world->seed = options->seed;
    world->trace = world->history.print = options->trace;
    world->storm = true;
    world->next_fault_us = INT64_MAX;
    world->outcomes.history = &world->history;
    world->metadata.ledger =
        (struct ledger){.history = &world->history, .name = QUORUM_TOPIC "-0", .log = -1};
}

struct world *world_new_planned(struct sim_world *sim,
                                const struct world_plan *plan,
                                const struct run_options *options)
{
    struct world *world = calloc(1, sizeof(*world));
    if (world == NULL) abort();
    world->plan = plan;
    world->sim = sim;
    world->faults = chance_of(options->seed, 2);
    init(world, options);
    shape_world(world, options);
    return world;
}

struct world *world_new(const struct run_options *options)
{
    struct world *world = calloc(1, sizeof(*world));
    if (world == NULL) abort();
    struct sim_options sim = {.forbid_blocking = true,
                              .break_after_ms = 2000,
                              .net_whole_percent = 92,
                              .cache_miss_percent = 10,
                              .trace = trace_event,
                              .trace_context = world};
    world->faults = chance_of(options->seed, 2);
    if (options->world == RUN_SINGLE) single_options(&world->faults, &sim);
    if (options->world == RUN_CLUSTER && chance_percent(&world->faults, 30))
        sim.net_stall_per_million = 500;
    if (options->world == RUN_CLUSTER && chance_percent(&world->faults, 30))
        sim.net_delay = (struct sim_range){50, 30000};
    if (chance_percent(&world->faults, 30)) sim.disk_delay = (struct sim_range){20, 20000};
    if (options->disk_stall_per_million > 0)
        sim.disk_stall_per_million = options->disk_stall_per_million;
    false_alarms_options(options, &sim);
    world->network_stalls = sim.net_stall_per_million > 0;
    world->sim = sim_world_new(options->seed, &sim);
    init(world, options);
    copies_watch(world);
    shape_world(world, options);
    return world;
}

void world_free(struct world *world)
{
    actor_free_all(world);
    for (uint32_t i = 0; i < world->partition_count; i++) {
        ledger_free(&world->partitions[i].ledger);
        contents_free(&world->partitions[i].contents);
    }
    ledger_free(&world->metadata.ledger);
    if (world->plan == NULL) sim_world_free(world->sim);
    registry_clients_free(world);
    bit_rot_free(world);
    copies_free(&world->copies);
    history_free(&world->history);
    free(world);
}

void world_run(const struct run_options *options, struct run_result *result)
{
    struct run_options seeded = *options;
    seeded.may_draw_mistakes = true;
    struct world *world = world_new(&seeded);
    if (world->features[FEATURE_MISTAKES])
        mistakes_run(world);
    else if (world->features[FEATURE_FALSE_ALARMS])
        false_alarms_run(world);
    else
        run_phases(world);
    world->closing = true;
    world_await(world, "stop", all_stopped);
    copies_audit(world);
    memset(result, 0, sizeof(*result));
    memcpy(result->counts, world->counts, sizeof(result->counts));
    memcpy(result->excuses, world->history.excuses, sizeof(result->excuses));
    result->unavailable = world->unavailable;
    result->lost = world->lost;
    result->events = world->events;
    result->trace_hash = sim_trace_hash(world->sim);
    result->simulated_us = sim_now_us(world->sim);
    (void)snprintf(result->violation, sizeof(result->violation), "%s", world->history.violation);
    world_free(world);
}
