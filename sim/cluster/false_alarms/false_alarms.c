/* false_alarms.c - see false_alarms.h. */
#include "sim/cluster/false_alarms/false_alarms.h"

#include "io/sim/sim_dns.h"
#include "io/sim/sim_middlebox.h"
#include "sim/cluster/false_alarms/rounds.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

#define FAULT_STREAM   0xfa15e /* Of random numbers. */
#define SETTING_STREAM 0xfa15f
#define SETTLE_US      3000000U /* Longer than the intervals of heartbeats and probes. */
#define STOP_US        10000000
#define RECONNECT_US   10000000
#define ROUND_US       1500000
#define LOOKUP_MS      8000U
/* ROUND_IN_SESSION of an outage, after which the nodes need some seconds to find each other. */
#define OUTAGE_ROUND_US 2000000

/* A short fault ends after ROUND_IN_SESSION. */
enum { ROUND_BEFORE, ROUND_AT_ONCE, ROUND_IN_SESSION, ROUND_AFTER_SESSION, ROUND_AFTER_LAG };

/* From the beginning of the fault. */
static const int64_t round_us[ROUNDS_MAX] = {[ROUND_AT_ONCE] = 100000,
                                             [ROUND_IN_SESSION] = 4000000,
                                             [ROUND_AFTER_SESSION] = 24000000,
                                             [ROUND_AFTER_LAG] = 45000000};

enum alarm {
    /* The other nodes have trouble connecting to the suspect. A follower may have just restarted.
     */
    ALARM_SLOW_LOOKUPS,
    ALARM_FAILING_LOOKUPS,
    ALARM_REFUSED_CONNECTS,
    ALARM_BLOCKED_PORT, /* If it is short, connects are slow. */
    /* Between the suspect and one other node. */
    ALARM_CUT_LINK,
    ALARM_RESET_LINK,
    ALARM_PAUSE,
    ALARM_LOST_QUORUM, /* The processes of most voters are killed. */
    /* Outages: between the suspect and all other nodes, while the clients still reach it. */
    ALARM_CUT_OFF,
    ALARM_FIREWALL, /* It resets connections and refuses new ones, as a crash would. */
    ALARMS
};

static const char *const alarm_names[ALARMS] = {"slow lookups",
                                                "failing lookups",
                                                "refused connects",
                                                "blocked broker port",
                                                "cut link",
                                                "reset link",
                                                "pause",
                                                "lost quorum",
                                                "cut off",
                                                "firewall"};

struct script {
    struct world *world;
    struct rounds rounds;
    enum alarm alarm;
    uint32_t last_round;
    bool restarts_follower;
    bool begins_with_acks_all; /* The first acks=1 write follows the beginning of the fault. */
    struct server *suspect, *follower;         /* The first two brokers of the rounds. */
    struct server *controller;                 /* The active one, when the fault begins. */
    struct server *link_end;                   /* The follower or the controller. */
    struct server *by_role[WORLD_SERVERS_MAX]; /* The controller, and then the others by id. */
};

static uint32_t min_insync(const struct world *world)
{
    struct chance chance = chance_of(world->seed, SETTING_STREAM);
    return 1 + chance_percent(&chance, 60);
}

void false_alarms_options(const struct run_options *options, struct sim_options *sim)
{
    bool features[FEATURES];
    features_draw(features, options);
    if (!features[FEATURE_FALSE_ALARMS]) return;
    sim->net_stall_per_million = 0;
    sim->break_after_ms = 0; /* Not scaled down either. */
}

void false_alarms_configure(const struct world *world, struct cluster *base)
{
    cluster_set(base, "min.insync.replicas", min_insync(world));
    if (world->features[FEATURE_NO_FAST_FAILOVER])
        cluster_set_text(base, "dohle.fast.failover.enable", "false");
    base->shape.advertised_host = base->shape.name;
    sim_dns_set(base->machine, base->shape.name);
}

/* ---- the seed's choices ---------------------------------------------------------------------- */

static bool is_outage(const struct script *script)
{
    return script->alarm == ALARM_CUT_OFF || script->alarm == ALARM_FIREWALL;
}

/* Either run may have elected any voter, so all voters must have the same roles. */
static void choose_nodes(struct script *script, struct chance *chance)
{
    struct world *world = script->world;
    assert(world->first_broker == 0 || world->first_broker == world->controller_count);
    script->controller = script->by_role[0] = &world->servers[world->metadata.leader - 1];
    for (uint32_t i = 0, count = 1; i < world->server_count; i++)
        if (&world->servers[i] != script->controller) script->by_role[count++] = &world->servers[i];
    uint32_t brokers = world->server_count - world->first_broker;
    uint32_t first = chance_below(chance, brokers);
    /* The suspect must survive, and a controller that refuses everybody is wholly cut off. */
    if (script->alarm == ALARM_LOST_QUORUM || script->alarm == ALARM_REFUSED_CONNECTS)
        first = brokers - 1;
    for (uint32_t i = 0; i < brokers; i++)
        script->rounds.brokers[i] =
            script->by_role[world->first_broker + (first + i) % brokers]->id;
    script->suspect = &world->servers[script->rounds.brokers[0] - 1];
    script->follower = &world->servers[script->rounds.brokers[1] - 1];
    bool to_controller = chance_percent(chance, 60) && script->suspect != script->controller;
    script->link_end = to_controller ? script->controller : script->follower;
}

static void choose(struct script *script, struct chance *chance)
{
    struct world *world = script->world;
    script->alarm = (enum alarm)(world->seed % ALARMS);
    script->last_round = chance_percent(chance, 65) ? ROUND_AFTER_LAG : ROUND_IN_SESSION;
    script->restarts_follower = chance_percent(chance, 40) && script->alarm <= ALARM_BLOCKED_PORT;
    script->rounds.replica_count =
        chance_percent(chance, 35) ? 2 : (uint32_t)world->replication_factor;
    script->rounds.partition_count = ROUNDS_UNREPLICATED + chance_percent(chance, 50);
    choose_nodes(script, chance);
    script->begins_with_acks_all = is_outage(script) && chance_percent(chance, 40);
    if (is_outage(script) && chance_percent(chance, 50)) script->last_round = ROUND_IN_SESSION;
    /* The controller's restart could make the suspect its successor, which choose_nodes() avoids.
     */
    if (script->alarm == ALARM_REFUSED_CONNECTS && script->follower == script->controller)
        script->restarts_follower = false;
    world_trace(world,
                "fault: %s until round %u; suspect %s, follower %s%s, controller %s, link to %s, "
                "%u replicas, min.insync.replicas=%u%s",
                alarm_names[script->alarm], script->last_round, script->suspect->name,
                script->follower->name, script->restarts_follower ? " (restarts)" : "",
                script->controller->name, script->link_end->name, script->rounds.replica_count,
                min_insync(world), script->begins_with_acks_all ? ", no acks=1 write before" : "");
}

/* ---- the fault ------------------------------------------------------------------------------- */

/* Between the suspect and one peer. `until_us` 0 ends the fault. */
static void set_network(const struct script *script, struct sim_node *peer, int64_t until_us)
{
    struct sim_node *suspect = script->suspect->base.machine;
    bool healthy = until_us == 0;
    switch (script->alarm) {
    case ALARM_BLOCKED_PORT: sim_link_port(peer, suspect, WORLD_BROKER_PORT, healthy); return;
    case ALARM_CUT_LINK:
    case ALARM_CUT_OFF:
        sim_link(peer, suspect, healthy);
        sim_link(suspect, peer, healthy);
        return;
    case ALARM_SLOW_LOOKUPS: sim_dns_delay(peer, healthy ? 0 : LOOKUP_MS); break;
    case ALARM_FAILING_LOOKUPS: sim_dns_set(suspect, healthy ? script->suspect->name : ""); break;
    case ALARM_REFUSED_CONNECTS: sim_middlebox_refuse(peer, suspect, until_us); break;
    default:
        assert(script->alarm == ALARM_RESET_LINK || script->alarm == ALARM_FIREWALL);
        sim_middlebox_refuse(peer, suspect, until_us);
        sim_middlebox_refuse(suspect, peer, until_us);
    }
    if (!healthy) sim_middlebox_reset(suspect, peer); /* These faults need a new connection. */
}

static bool is_link_fault(const struct script *script)
{
    return script->alarm == ALARM_CUT_LINK || script->alarm == ALARM_RESET_LINK;
}

/* `until_us` 0 ends it. */
static void set_fault(const struct script *script, int64_t until_us)
{
    struct world *world = script->world;
    world_trace(world, "fault: it %s", until_us > 0 ? "begins" : "ends");
    if (is_link_fault(script)) {
        set_network(script, script->link_end->base.machine, until_us);
    } else if (script->alarm <= ALARM_BLOCKED_PORT || is_outage(script)) {
        for (uint32_t i = 0; i < world->server_count; i++)
            if (&world->servers[i] != script->suspect)
                set_network(script, world->servers[i].base.machine, until_us);
    } else if (script->alarm == ALARM_PAUSE && until_us > 0) {
        sim_node_pause(script->suspect->base.machine,
                       (uint32_t)((until_us - sim_now_us(world->sim)) / 1000));
    } else if (until_us > 0) {
        for (uint32_t i = 0; i <= world->controller_count / 2; i++) {
            script->by_role[i]->absent_us = until_us;
            servers_crash(world, script->by_role[i], SIM_CRASH_KILL);
        }
    }
}

/* The follower misses a round, and starts as the fault begins. */
static void restart_follower(struct script *script)
{
    script->follower->absent_us = INT64_MAX;
    servers_stop(script->world, script->follower);
    world_pass(script->world, STOP_US);
    rounds_write(script->world, &script->rounds);
    script->follower->absent_us = script->follower->start_us = 0;
}

static int64_t round_time_us(const struct script *script, uint32_t round)
{
    return is_outage(script) && round == ROUND_IN_SESSION ? OUTAGE_ROUND_US : round_us[round];
}

static void write_during_fault(struct script *script)
{
    struct world *world = script->world;
    int64_t begin_us = sim_now_us(world->sim);
    int64_t end_us = begin_us + round_time_us(script, script->last_round) + ROUND_US;
    set_fault(script, end_us);
    script->rounds.acks_all_only = false;
    while (script->rounds.count <= script->last_round) {
        world_pass(world,
                   begin_us + round_time_us(script, script->rounds.count) - sim_now_us(world->sim));
        rounds_write(world, &script->rounds);
    }
    world_pass(world, end_us - sim_now_us(world->sim));
    set_fault(script, 0);
}

/* ---- what holds without a comparison --------------------------------------------------------- */

static void check_records(const struct script *script)
{
    struct world *world = script->world;
    struct history *history = &world->history;
    bool may_end_session =
        is_link_fault(script) || (is_outage(script) && script->last_round > ROUND_IN_SESSION);
    if (world->lost != 0 && !may_end_session)
        history_violation(history, "acks=1 records of a healthy leader are lost (%s)",
                          alarm_names[script->alarm]);
    if (world->lost >= rounds_bit(ROUND_AFTER_LAG, 0) &&
        (script->alarm == ALARM_CUT_LINK || script->alarm == ALARM_CUT_OFF) &&
        !world->features[FEATURE_NO_FAST_FAILOVER])
        history_violation(history, "a broker acknowledges records long after it was replaced");
    if ((world->unavailable & (rounds_bit(ROUND_AT_ONCE, 0) - 1)) != 0)
        history_violation(history, "I23: a write fails before the fault");
    if ((world->unavailable & rounds_bit(script->last_round, ROUNDS_UNREPLICATED)) != 0 &&
        script->alarm != ALARM_PAUSE)
        history_violation(history, "I23: a broker refuses a partition that has no other replica");
}

static void check_handover(const struct script *script)
{
    struct world *world = script->world;
    if (script->alarm != ALARM_BLOCKED_PORT || script->restarts_follower) return;
    bool is_due = script->last_round == ROUND_AFTER_LAG && min_insync(world) > 1 &&
                  !world->features[FEATURE_NO_FAST_FAILOVER];
    int32_t elections = inspect_ledger(world, ROUNDS_LEADS_ACKS_ALL)->leader_epoch;
    if (elections != (int32_t)is_due)
        history_violation(&world->history,
                          "a blocked broker port causes %d elections instead of %d", elections,
                          is_due);
    if (is_due && (world->unavailable & rounds_bit(ROUND_AFTER_LAG, ROUNDS_LEADS_ACKS_ALL)) != 0)
        history_violation(&world->history, "I23: acks=all writes fail after a handover");
}

void false_alarms_run(struct world *world)
{
    struct script script = {.world = world};
    struct chance chance = chance_of(world->seed, FAULT_STREAM);
    world_await(world, "startup", inspect_converged);
    world_pass(world, SETTLE_US);
    if (history_violated(&world->history)) return;
    choose(&script, &chance);
    rounds_begin(world, &script.rounds);
    world_pass(world, SETTLE_US);
    script.rounds.acks_all_only = script.begins_with_acks_all;
    rounds_write(world, &script.rounds);
    world_pass(world, ROUND_US + chance_below(&chance, SETTLE_US));
    if (script.restarts_follower) restart_follower(&script);
    if (history_violated(&world->history)) return;
    write_during_fault(&script);
    world_pass(world, RECONNECT_US);
    world_await(world, "convergence", inspect_converged);
    if (history_violated(&world->history)) return;
    rounds_find_lost(world, &script.rounds);
    check_records(&script);
    check_handover(&script);
    /* A broker that no node answers holds acks=1 writes, so only the losses are compared. */
    if (is_outage(&script)) world->unavailable = 0;
}
