/* failover.c - see failover.h. */
#include "sim/cluster/failover.h"

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "broker/raft/raft.h"
#include "broker/replica/replica.h"
#include "gen/incremental_alter_configs_response.h"
#include "log/partition/partition_dir.h"
#include "sim/clients/actor.h"
#include "sim/cluster/disks/progress.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/operator/operator_tools.h"
#include "sim/cluster/servers.h"
#include "sim/cluster/verdicts.h"

#define FAILOVER_STREAM  0xfa11   /* Of random numbers. */
#define SETTLE_US        5000000  /* A phase is left out if the cluster takes longer to settle. */
#define FENCING_US       3500000  /* A session, an election and some delays. */
#define STALLS_US        8000000  /* More, where the network may stall. */
#define PROGRESS_US      20000000 /* Clients must first give up on connections that hang. */
#define BLOCK_MS         50U      /* Longer than a tick. */
#define ELECTION_MS      1500U    /* Longer than the quorum's fetch timeout and an election. */
#define ELECTIONS_MAX    6U
#define STOP_INTERVAL_US 1500000U

struct phase {
    struct world *world;
    struct chance chance;
    const char *name;
    struct io *blocked;                   /* The shard that does not run, or NULL. */
    struct server *server;                /* Whom a condition is about. */
    int64_t epoch;                        /* Of its registration when the fault began. */
    int64_t ends[HISTORY_PARTITIONS_MAX]; /* Of the data partitions. */
    bool exposed[WORLD_PARTITIONS_MAX];   /* See is_exposed(). */
    uint32_t stranded; /* Bit i: data partition i may wait for the blocked shard. */
    int32_t paused_id; /* The former active controller. */
    struct controller_call call;
    bool calling;
};

/* False: the condition did not hold in time, or there is a violation. */
static bool run_until(struct phase *phase, bool (*holds)(struct phase *phase), int64_t limit_us)
{
    struct world *world = phase->world;
    int64_t deadline_us = sim_now_us(world->sim) + limit_us;
    while (!history_violated(&world->history) && sim_now_us(world->sim) < deadline_us) {
        if (holds(phase)) return true;
        if (phase->blocked != NULL) sim_shard_pause(phase->blocked, BLOCK_MS);
        world_tick(world);
    }
    return false;
}

/* The first shard of the active controller, or NULL. */
static struct node *active_controller(const struct world *world)
{
    if (inspect_quorum(world) == NULL) return NULL;
    struct node *node = world->servers[world->metadata.leader - 1].base.node->peers[0];
    return controller_active(node) ? node : NULL;
}

/* All nodes serve and have the whole metadata log, and the data partitions have full ISRs. */
static bool is_settled(struct phase *phase)
{
    struct world *world = phase->world;
    const struct node *controller = active_controller(world);
    if (controller == NULL) return false;
    int64_t end = log_end_assigned(raft_log(controller->process->raft));
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (process == NULL || process->state != PROCESS_SERVING ||
            node_not_ready(process) != NULL || !inspect_has_applied(world, (int32_t)i + 1, end) ||
            raft_log(process->raft)->durable < end)
            return false;
    }
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        if (partition->ledger.log >= 0 &&
            __builtin_popcount(partition->isr) < world->replication_factor)
            return false;
    }
    return true;
}

static struct server *any_broker(struct phase *phase)
{
    return &phase->world->servers[world_any_broker(phase->world, &phase->chance) - 1];
}

static int64_t broker_epoch(const struct server *server)
{
    return server->base.node->peers[0]->broker_epoch;
}

/* ---- what must happen ------------------------------------------------------------------------ */

/* Or replaced by a later registration. */
static bool is_fenced(struct phase *phase)
{
    const struct node *controller = active_controller(phase->world);
    const struct image_node *broker =
        controller == NULL ? NULL : image_broker(controller->image, phase->server->id);
    return broker != NULL && (broker->fenced || broker->epoch > phase->epoch);
}

static void require_fenced(struct phase *phase, struct server *server, int64_t epoch)
{
    struct world *world = phase->world;
    phase->server = server;
    phase->epoch = epoch;
    if (!run_until(phase, is_fenced, FENCING_US + (world->network_stalls ? STALLS_US : 0)))
        history_violation(&world->history, "I23: %s is not fenced %s", server->name, phase->name);
}

/* A data partition that has committed nothing since `phase->ends`, or NULL. */
static const struct ledger *find_stuck(struct phase *phase)
{
    for (uint32_t i = 0; i < world_data_partitions(phase->world); i++)
        if ((phase->stranded & 1U << i) == 0 &&
            inspect_ledger(phase->world, i)->end <= phase->ends[i])
            return inspect_ledger(phase->world, i);
    return NULL;
}

static bool all_commit(struct phase *phase)
{
    return find_stuck(phase) == NULL;
}

static bool only_transactions_write(const struct world *world)
{
    uint32_t writers = 0, transactors = 0;
    for (uint32_t i = 0; i < world->producer_count; i++)
        writers += world->history.idempotent[i];
    for (uint32_t i = 0; i < world->actor_count; i++)
        transactors += strcmp(world->actors[i]->kind->name, "transactor") == 0;
    return writers == transactors;
}

/* Whether only the broker with the blocked shard may lead the partition, and no server could have
 * avoided that. A network stall from before the faults can take the last healthy follower out of
 * the ISR just after they begin. */
static bool is_stranded(const struct phase *phase, const struct world_partition *partition)
{
    const struct world *world = phase->world;
    return phase->blocked != NULL && partition->leader < 0 &&
           partition->elr == 1U << phase->server->id &&
           (phase->exposed[partition - world->partitions] || world->network_stalls);
}

/* A stranded partition that all writers may be waiting for, or NULL. */
static const struct world_partition *find_awaited(const struct phase *phase)
{
    const struct world *world = phase->world;
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        const char *name = partition->ledger.name;
        struct view topic = {.data = (const uint8_t *)name, .size = strcspn(name, "-")};
        bool is_needed = partition->ledger.log >= 0 ||
                         (topic_is_internal(topic) && only_transactions_write(world));
        if (is_needed && is_stranded(phase, partition)) return partition;
    }
    return NULL;
}

static void report_stuck(struct phase *phase)
{
    if (find_stuck(phase) != NULL)
        history_violation(&phase->world->history, "I23: %s commits nothing %s",
                          find_stuck(phase)->name, phase->name);
}

/* The writers wait for a stranded partition, so another client writes to the others. */
static void require_progress_of_others(struct phase *phase)
{
    struct world *world = phase->world;
    struct progress progress = {0};
    for (uint32_t i = 0; i < world_data_partitions(world); i++)
        if (is_stranded(phase,
                        container_of(inspect_ledger(world, i), struct world_partition, ledger)))
            phase->stranded |= 1U << i;
    progress_write_to(world, &progress, ~phase->stranded);
    (void)run_until(phase, all_commit, PROGRESS_US);
    progress_write_to(world, &progress, 0);
    report_stuck(phase);
    phase->stranded = 0;
}

static void note_ends(struct phase *phase)
{
    for (uint32_t i = 0; i < world_data_partitions(phase->world); i++)
        phase->ends[i] = inspect_ledger(phase->world, i)->end;
}

static void require_progress(struct phase *phase)
{
    struct world *world = phase->world;
    note_ends(phase);
    const struct world_partition *awaited =
        run_until(phase, all_commit, PROGRESS_US) ? NULL : find_awaited(phase);
    if (awaited != NULL) {
        excuse(world, phase->exposed[awaited - world->partitions] ? EXCUSE_BLOCKED_SHARD_EXPOSED
                                                                  : EXCUSE_BLOCKED_SHARD_STALL);
        require_progress_of_others(phase);
        world_trace(world, "a partition has no other eligible leader, so the shard runs again");
        phase->name = "after a blocked shard runs again";
        phase->blocked = NULL;
        note_ends(phase);
        (void)run_until(phase, all_commit, PROGRESS_US);
    }
    report_stuck(phase);
    world->counts[COUNT_FAILOVERS_SURVIVED]++;
}

/* ---- a blocked shard ------------------------------------------------------------------------- */

/* The server is down until its `start_us` is reset. */
static void stop_for_long(struct phase *phase, struct server *server, bool clean)
{
    world_trace(phase->world, "fault: %s stays down", server->name);
    server->absent_us = INT64_MAX;
    if (clean)
        servers_stop(phase->world, server);
    else
        servers_crash(phase->world, server, SIM_CRASH_KILL);
}

static void let_start(struct server *server)
{
    server->absent_us = server->start_us = 0;
}

/* Whether faults that begin now can take every member out of the ISR. `faulty` has a bit for each
 * broker that they hit. A replica that is to be fetched again may have just heard from the other
 * two, and then resigns although both have failed. */
static bool is_exposed(const struct world *world,
                       const struct world_partition *partition,
                       uint32_t faulty)
{
    uint32_t healthy = partition->isr & ~faulty;
    if (healthy == 0) return true;
    if (__builtin_popcount(healthy) > 1 || __builtin_popcount(partition->isr) < 3) return false;
    const struct process *process = world->servers[__builtin_ctz(healthy) - 1].base.node;
    for (uint32_t shard = 0; shard < process->shard_count; shard++) {
        const struct replica *replica =
            replica_find(process->peers[shard], partition->topic_id, partition->index);
        if (replica != NULL && (replica->replacement.causes & CAUSE_OPERATOR) != 0) return true;
    }
    return false;
}

static void block_shard(struct phase *phase)
{
    struct world *world = phase->world;
    struct server *server = &world->servers[world->metadata.leader - 1];
    if (server->base.shape.alone || server->base.shape.shards < 2) server = any_broker(phase);
    if (server->base.shape.shards < 2 || world->replication_factor < 3) return;
    uint32_t shard = 1 + chance_below(&phase->chance, server->base.shape.shards - 1);
    int64_t epoch = broker_epoch(server);
    phase->name = "while a shard is blocked";
    phase->blocked = server->base.ios[shard];
    world_trace(world, "fault: shard %u of %s stays blocked", shard, server->name);
    struct server *victim = any_broker(phase);
    bool quorum_survives =
        !victim->base.shape.controller || (world->controller_count >= 3 && !world->dynamic_quorum);
    bool kills = victim != server && quorum_survives && victim->id != world->metadata.leader;
    uint32_t faulty = 1U << server->id | (kills ? 1U << victim->id : 0);
    for (uint32_t i = 0; i < world->partition_count; i++)
        phase->exposed[i] = is_exposed(world, &world->partitions[i], faulty);
    if (kills) {
        int64_t victim_epoch = broker_epoch(victim);
        stop_for_long(phase, victim, false);
        require_fenced(phase, victim, victim_epoch);
        let_start(victim);
    }
    require_fenced(phase, server, epoch);
    require_progress(phase);
    phase->blocked = NULL;
}

/* ---- a lasting cut --------------------------------------------------------------------------- */

enum cut { CUT_BOTH_WAYS, CUT_INCOMING, CUT_BROKER_PORT, CUT_KINDS };

static void set_links(struct phase *phase, enum cut cut, uint16_t port, bool up)
{
    struct sim_node *machine = phase->server->base.machine;
    for (uint32_t i = 0; i < phase->world->server_count; i++) {
        struct sim_node *other = phase->world->servers[i].base.machine;
        if (other == machine) continue;
        if (cut == CUT_BROKER_PORT)
            sim_link_port(other, machine, port, up);
        else
            sim_link(other, machine, up);
        if (cut == CUT_BOTH_WAYS) sim_link(machine, other, up);
    }
}

static bool knows_its_isolation(struct phase *phase)
{
    const struct process *process = phase->server->base.node;
    return process == NULL || process->peers[0]->replicas->isolation.level == ISOLATION_FULL;
}

/* A new leader knows neither the acks of the records that it inherits, nor whether its followers
 * have them, until they have fetched from it. */
static bool has_inherited_uncommitted_records(const struct partition *partition)
{
    return partition_high_watermark(partition) < partition_leader_epoch_start(partition);
}

/* Whether the server leads a data partition with uncommitted records that may have had acks=1. */
static bool keeps_acks_1_records(struct phase *phase)
{
    const struct world *world = phase->world;
    bool has_acks_1_producer = world->features[FEATURE_SCRATCH_TOPIC];
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        if (partition->ledger.log < 0 || partition->isr != 1U << phase->server->id) continue;
        struct replica *replica =
            operator_replica(phase->server, partition->topic_id, partition->index);
        if (replica != NULL && replica_min_insync(replica) > 1 &&
            (has_acks_1_producer || has_inherited_uncommitted_records(replica->state)) &&
            !partition_may_hand_over(replica->state, 2))
            return true;
    }
    return false;
}

/* Whether the server shrank a data partition's ISR to itself before it was fenced. */
static bool was_fenced_alone(const struct phase *phase)
{
    const struct world *world = phase->world;
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        if (partition->ledger.log >= 0 && partition->leader < 0 &&
            partition->elr == 1U << phase->server->id)
            return true;
    }
    return false;
}

/* The writers wait for a partition that no other broker may lead. */
static void require_progress_despite(struct phase *phase, enum cut cut)
{
    note_ends(phase);
    if (run_until(phase, all_commit, PROGRESS_US))
        phase->world->counts[COUNT_FAILOVERS_SURVIVED]++;
    else if (cut == CUT_INCOMING && was_fenced_alone(phase))
        excuse(phase->world, EXCUSE_LEADER_FENCED_ALONE);
    else if (cut == CUT_BROKER_PORT && keeps_acks_1_records(phase))
        excuse(phase->world, EXCUSE_UNREACHABLE_LEADER_STAYS);
    else
        report_stuck(phase);
}

static void cut_leader_off(struct phase *phase)
{
    struct world *world = phase->world;
    struct server *server = phase->server = any_broker(phase);
    enum cut cut = chance_below(&phase->chance, CUT_KINDS);
    if (world->replication_factor < 3) return;
    if (server->base.shape.controller && (world->controller_count < 3 || world->dynamic_quorum))
        cut = CUT_BROKER_PORT; /* The quorum may need it. */
    struct io_address address;
    (void)node_address(server->base.node, &address);
    phase->name = "while a broker is cut off";
    world_trace(world, "fault: %s stays cut off (kind %d)", server->name, (int)cut);
    set_links(phase, cut, address.port, false);
    world_pass(world, STOP_INTERVAL_US);
    /* A stall may fence a peer or shrink an ISR just then, so only safety is checked. */
    if (!world->network_stalls) {
        if (cut != CUT_BROKER_PORT && !run_until(phase, knows_its_isolation, FENCING_US))
            history_violation(&world->history, "I23: %s does not notice its isolation",
                              server->name);
        if (!only_transactions_write(world)) require_progress_despite(phase, cut);
    }
    if (world->network_stalls || only_transactions_write(world))
        excuse(world, EXCUSE_LASTING_CUT_UNCHECKED);
    set_links(phase, cut, address.port, true);
}

/* ---- a power cut of all nodes ---------------------------------------------------------------- */

static bool all_have_leaders(struct phase *phase)
{
    const struct node *controller = active_controller(phase->world);
    for (uint32_t i = 0; controller != NULL && i < phase->world->partition_count; i++) {
        const struct world_partition *partition = &phase->world->partitions[i];
        /* An empty log vouches for no other, because it may have been wiped. */
        if (partition->ledger.log >= 0 && partition->ledger.end > 0 &&
            (partition->leader < 0 || partition->leader == phase->server->id))
            return false;
    }
    return controller != NULL && is_fenced(phase);
}

static void leave_a_minority_down(struct phase *phase)
{
    struct world *world = phase->world;
    struct server *lost = phase->server = any_broker(phase);
    if (world->replication_factor < 3 || world->unsynced) return;
    if (lost->base.shape.controller && (world->controller_count < 3 || world->dynamic_quorum))
        return;
    phase->name = "after a power cut of all nodes";
    phase->epoch = broker_epoch(lost);
    world_trace(world, "fault: all nodes lose power, and %s stays down", lost->name);
    lost->absent_us = INT64_MAX;
    faults_blackout(world);
    /* A stall can delay one broker beyond the others' sessions, which then leave one by one. */
    if (!run_until(phase, all_have_leaders, 2 * FENCING_US) && !world->network_stalls)
        history_violation(&world->history, "I23: a partition has no leader %s", phase->name);
    world_pass(world, chance_below(&phase->chance, STOP_INTERVAL_US));
    operator_start(world, lost);
}

/* ---- a stale registration -------------------------------------------------------------------- */

static bool has_caught_up(struct phase *phase)
{
    const struct process *process = phase->server->base.node;
    return process != NULL && process->raft != NULL && raft_caught_up(process->raft);
}

static bool has_other_controller(struct phase *phase)
{
    const struct node *controller = active_controller(phase->world);
    return controller != NULL && controller->options.node_id != phase->paused_id;
}

/* Whether a replica of this running broker may be about to leave its ISR, to be fetched again. */
static bool replaces_replica(const struct process *process)
{
    for (uint32_t shard = 0; shard < process->shard_count; shard++)
        list_foreach (link, &process->peers[shard]->replicas->all) {
            const struct replica *replica = container_of(link, struct replica, link);
            if (replica->replacement.state == REPLACEMENT_NONE) continue;
            if (replica_is_candidate(replica) && !replacement_is_blocked(replica)) return true;
        }
    return false;
}

/* No partition, internal ones included, would lose its last in-sync replica with the server. */
static bool may_lose_disks(struct phase *phase)
{
    const struct world *world = phase->world;
    if (!is_settled(phase)) return false;
    for (uint32_t i = 0; i < world->partition_count; i++)
        if (world->partitions[i].isr == 1U << phase->server->id) return false;
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        if (replaces_replica(world->servers[i].base.node)) return false;
    return true;
}

/* A paused broker can be fenced before the formatted one, which may then be the last member of an
 * ISR. Calls the operator for such partitions, and returns whether none is left. */
static bool recover_offline_partitions(struct phase *phase)
{
    struct world *world = phase->world;
    for (uint32_t i = 0; i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        if (partition->leader < 0 && partition->elr == 1U << phase->server->id &&
            !partition->may_lose) {
            actor_operator_call(world);
            return false;
        }
    }
    return true;
}

/* Each new controller begins the sessions again, so the registration outlasts the elections. */
static void format_voter_again(struct phase *phase)
{
    struct world *world = phase->world;
    struct server *server = any_broker(phase);
    if (!world->dynamic_quorum || world->removes_voters || world->controller_count < 3 ||
        world->replication_factor < 3 || !server->base.shape.controller)
        return;
    phase->server = server;
    bool refetches = world->features[FEATURE_REFETCHES];
    world->features[FEATURE_REFETCHES] = false; /* New requests would prolong the wait. */
    bool ready = run_until(phase, may_lose_disks, PROGRESS_US);
    world->features[FEATURE_REFETCHES] = refetches;
    if (!ready) excuse(world, EXCUSE_NEEDED_DISK_SPARED);
    if (!ready || server->id == world->metadata.leader) return;
    phase->name = "after it was formatted again";
    phase->epoch = broker_epoch(server);
    world_trace(world, "fault: %s is formatted again with its directory id", server->name);
    servers_crash(world, server, SIM_CRASH_KILL);
    sim_node_wipe(server->base.machine);
    server->wipes++;
    let_start(server);
    if (!run_until(phase, has_caught_up, PROGRESS_US))
        history_violation(&world->history, "I23: %s does not catch up", server->name);
    for (uint32_t i = 0; i < ELECTIONS_MAX && world->metadata.leader != server->id; i++) {
        if (is_fenced(phase)) break;
        phase->paused_id = world->metadata.leader;
        world_trace(world, "fault: the active controller %d is paused", phase->paused_id);
        sim_node_pause(world->servers[phase->paused_id - 1].base.machine, ELECTION_MS);
        (void)run_until(phase, has_other_controller, FENCING_US);
    }
    require_fenced(phase, server, phase->epoch);
    if (phase->paused_id != 0) (void)run_until(phase, recover_offline_partitions, PROGRESS_US);
    require_progress(phase);
}

/* ---- changes of min.insync.replicas ---------------------------------------------------------- */

void failover_min_isr(struct world *world, struct chance *chance, struct failover_min_isr *out)
{
    bool topic = chance_percent(chance, 50);
    *out = (struct failover_min_isr){
        .config = {.name = VIEW("min.insync.replicas"),
                   .value = chance_percent(chance, 50) ? VIEW("1") : VIEW("2")},
        .resource = {.resource_type = topic ? IMAGE_RESOURCE_TOPIC : IMAGE_RESOURCE_BROKER,
                   .resource_name = topic ? VIEW(HISTORY_TOPIC_PREFIX) : VIEW_EMPTY,
                   .configs = {&out->config, 1}},
        .message.resources = {&out->resource, 1},
    };
    world_trace(world, "min.insync.replicas of the %s is set to %c",
                topic ? "data topic" : "cluster", out->config.value.data[0]);
}

static bool is_decided(struct phase *phase)
{
    return !phase->calling;
}

static void on_decided(struct controller_call *call, int16_t error)
{
    (void)error;
    container_of(call, struct phase, call)->calling = false;
}

static bool has_controller(struct phase *phase)
{
    return active_controller(phase->world) != NULL;
}

/* No broker may be left to forward the request, so the controller gets it directly. */
static void set_min_insync(struct phase *phase)
{
    struct world *world = phase->world;
    if (!run_until(phase, has_controller, PROGRESS_US)) return;
    struct node *controller = active_controller(world);
    struct failover_min_isr request;
    struct incremental_alter_configs_response response;
    struct arena arena;
    failover_min_isr(world, &phase->chance, &request);
    arena_init(&arena, controller->mem, 0);
    phase->call = (struct controller_call){.api_key = API_INCREMENTAL_ALTER_CONFIGS,
                                           .version = 1,
                                           .in = &request.message,
                                           .out = &response,
                                           .arena = &arena,
                                           .done = on_decided};
    phase->calling = true;
    controller_submit_local(controller, &phase->call);
    if (!run_until(phase, is_decided, PROGRESS_US))
        history_violation(&world->history, "I23: a config change is not decided");
    arena_free(&arena);
}

static void stop_all_brokers(struct phase *phase)
{
    struct world *world = phase->world;
    if (world->first_broker < world->controller_count) return; /* The quorum must stay. */
    uint32_t count = world->server_count - world->first_broker;
    uint32_t first = chance_below(&phase->chance, count);
    phase->name = "after min.insync.replicas changed";
    for (uint32_t i = 0; i < count && !history_violated(&world->history); i++) {
        struct server *server = &world->servers[world->first_broker + (first + i) % count];
        stop_for_long(phase, server, chance_percent(&phase->chance, 70));
        world_pass(world, chance_below(&phase->chance, STOP_INTERVAL_US));
        set_min_insync(phase);
    }
    for (uint32_t i = 0; i < count; i++) {
        let_start(&world->servers[world->first_broker + (first + i) % count]);
        world_pass(world, chance_below(&phase->chance, STOP_INTERVAL_US));
    }
    require_progress(phase);
}

static void try_verdict(struct phase *phase)
{
    verdicts_try(phase->world, any_broker(phase), &phase->chance);
}

void failover_phases(struct world *world, bool (*started)(struct world *world, bool required))
{
    static const struct {
        enum feature feature;
        void (*run)(struct phase *phase);
    } phases[] = {
        {FEATURE_VERDICTS,           try_verdict          },
        {FEATURE_BLOCKED_SHARD,      block_shard          },
        {FEATURE_LASTING_CUT,        cut_leader_off       },
        {FEATURE_MINORITY_DOWN,      leave_a_minority_down},
        {FEATURE_STALE_REGISTRATION, format_voter_again   },
        {FEATURE_MIN_ISR_CHANGES,    stop_all_brokers     },
    };
    struct phase phase = {.world = world, .chance = chance_of(world->seed, FAILOVER_STREAM)};
    /* A partition with two replicas may need both. */
    bool reassigns = world->features[FEATURE_REASSIGNMENTS];
    world->features[FEATURE_REASSIGNMENTS] = false;
    for (uint32_t i = 0; i < ARRAY_SIZE(phases); i++) {
        if (!world->features[phases[i].feature]) continue;
        if (reassigns) excuse(world, EXCUSE_LASTING_FAULT_KEEPS_REPLICAS);
        world_await(world, "startup", started);
        world_pass(world, chance_below(&phase.chance, STOP_INTERVAL_US));
        if (run_until(&phase, is_settled, SETTLE_US)) phases[i].run(&phase);
    }
    world->features[FEATURE_REASSIGNMENTS] = reassigns;
}
