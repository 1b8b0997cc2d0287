/* world.c - the phases of one seed; see world.h. */
#include "sim/cluster/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/cluster/actor.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

#define STORM_US       4000000
#define RECOVERY_US    30000000
#define TICK_US        5000
#define TICK_TURNS_MAX 100000U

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

static void tick(struct world *world)
{
    int64_t until_us = sim_now_us(world->sim) + TICK_US;
    faults_tick(world);
    for (uint32_t turns = 0; !history_violated(&world->history); turns++) {
        struct io *io = NULL;
        enum sim_next next = sim_step(world->sim, until_us, &io);
        if (next == SIM_NOTHING || next == SIM_UNTIL) break;
        if (next == SIM_CRASHED)
            faults_crash_point(world, server_of(io));
        else if (io == world->client_io)
            actor_turn_all(world);
        else if (turns >= TICK_TURNS_MAX)
            history_violation(&world->history, "I23: %s spins", server_of(io)->name);
        else
            servers_turn(world, server_of(io), io);
    }
    sim_pass(world->sim, until_us);
}

/* Run until the condition holds. With `required`, it reports why it does not. */
static void await(struct world *world,
                  const char *phase,
                  bool (*condition)(struct world *world, bool required))
{
    int64_t deadline_us = sim_now_us(world->sim) + RECOVERY_US;
    if (!history_violated(&world->history)) world_trace(world, "phase: %s", phase);
    while (!history_violated(&world->history) &&
           !condition(world, sim_now_us(world->sim) >= deadline_us))
        tick(world);
}

static bool clients_finished(struct world *world, bool required)
{
    for (uint32_t i = 0; i < world->actor_count; i++) {
        const struct actor *actor = world->actors[i];
        if (actor->finished) continue;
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

static void audit(struct world *world)
{
    for (uint32_t i = 0; i < world->server_count; i++)
        inspect_forget(world, &world->servers[i]);
    await(world, "convergence", inspect_converged);
    actor_audit_all(world);
    await(world, "audit", clients_finished);
}

static void run_phases(struct world *world)
{
    world->storm = true;
    while (!history_violated(&world->history) && sim_now_us(world->sim) < STORM_US)
        tick(world);
    if (history_violated(&world->history)) return;
    faults_end(world);
    await(world, "drain", clients_finished);
    audit(world);
    if (!history_violated(&world->history) && chance_percent(&world->faults, 25)) {
        faults_blackout(world);
        audit(world);
    }
    world->closing = true;
    await(world, "stop", all_stopped);
}

struct tracer {
    uint64_t events;
    bool print;
};

static void trace_event(void *context, const struct sim_trace *trace)
{
    struct tracer *tracer = context;
    tracer->events++;
    if (tracer->print) run_print_event(trace);
}

void world_run(const struct run_options *options, struct run_result *result)
{
    struct world *world = calloc(1, sizeof(*world));
    if (world == NULL) abort();
    struct tracer tracer = {.print = options->trace};
    struct sim_options sim = {.forbid_blocking = true,
                              .break_after_ms = 2000,
                              .net_whole_percent = 92,
                              .cache_miss_percent = 10,
                              .trace = trace_event,
                              .trace_context = &tracer};
    memset(result, 0, sizeof(*result));
    world->faults = chance_of(options->seed, 2);
    if (chance_percent(&world->faults, 30)) sim.net_stall_per_million = 500;
    if (chance_percent(&world->faults, 30)) sim.net_delay = (struct sim_range){50, 30000};
    if (chance_percent(&world->faults, 30)) sim.disk_delay = (struct sim_range){20, 20000};
    world->sim = sim_world_new(options->seed, &sim);
    world->seed = options->seed;
    world->trace = options->trace;
    world->counts = result->counts;
    world->outcomes.history = &world->history;
    world->metadata.ledger =
        (struct ledger){.history = &world->history, .name = QUORUM_TOPIC "-0", .log = -1};
    shape_world(world, options);
    run_phases(world);

    result->events = tracer.events;
    result->trace_hash = sim_trace_hash(world->sim);
    result->simulated_us = sim_now_us(world->sim);
    (void)snprintf(result->violation, sizeof(result->violation), "%s", world->history.violation);
    actor_free_all(world);
    for (uint32_t i = 0; i < world->partition_count; i++)
        ledger_free(&world->partitions[i].ledger);
    ledger_free(&world->metadata.ledger);
    sim_world_free(world->sim);
    history_free(&world->history);
    free(world);
}
