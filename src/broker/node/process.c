/* process.c - startup and shutdown as states of the event loop; the diagram is in process.h.
 *
 * No function here waits for an event, except node_open() and node_finish(), which are the event
 * loop of a caller that has no other. So a simulator can run several nodes side by side. */
#include "broker/process.h"

#include <errno.h>

#include "broker/activity/meter.h"
#include "broker/audit/audit_trail.h"
#include "broker/clock/clock_check.h"
#include "broker/controller/channel.h"
#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator.h"
#include "broker/declared.h"
#include "broker/disks.h"
#include "broker/fault/fault_inject.h"
#include "broker/fetch/fetches.h"
#include "broker/follower/followers.h"
#include "broker/healing/healer.h"
#include "broker/node/directories.h"
#include "broker/node/dynamic.h"
#include "broker/node/ignored_configs.h"
#include "broker/node/lifecycle.h"
#include "broker/node/listener_tls.h"
#include "broker/node/listening.h"
#include "broker/node/node.h"
#include "broker/node/node_inside.h"
#include "broker/node/reused_id.h"
#include "broker/node/tiered_topics.h"
#include "broker/produce/produce.h"
#include "broker/raft/raft.h"
#include "broker/registry/store.h"
#include "broker/security/sasl_node.h"
#include "broker/shard/shard_table.h"
#include "broker/shard/shards.h"
#include "broker/shard/spread.h"
#include "broker/tier/tier.h"

#define DRAIN_MS 200 /* For requests in progress at shutdown; long polls are not waited for. */

static void enter(struct process *process, enum process_state state)
{
    assert(state > process->state);
    process->state = state;
    for (uint32_t i = 0; i < process->shard_count; i++) {
        private_of(process->peers[i])->next_ms = 0;
        io_wake(process->peers[i]->io);
    }
}

static bool all_shards(const struct process *process, bool (*holds)(const struct node *node))
{
    for (uint32_t i = 0; i < process->shard_count; i++)
        if (!holds(process->peers[i])) return false;
    return true;
}

/* ---- shutdown -------------------------------------------------------------------------------- */

static uint32_t offline_directories(const struct process *process)
{
    uint32_t count = 0;
    for (uint32_t index = 0; index < node_dir_count(&process->peers[0]->options); index++) {
        struct log_dir_info dir = {0};
        for (uint32_t i = 0; i < process->shard_count && dir.error == 0; i++)
            logs_dir_info(process->peers[i]->logs, index, &dir);
        count += dir.error != 0;
    }
    return count;
}

/* While still serving, let the console store renewed tokens, then give up the leadership of
 * partitions and then that of the quorum. True once that has ended. */
static bool hand_over(struct process *process)
{
    struct node *first = process->peers[0];
    if (process->handed_over) return true;
    if (process->error == 0) {
        if (process->console_renewals > 0 || !lifecycle_shut_down(first)) return false;
        if (!private_of(first)->resigning) {
            private_of(first)->resigning = true;
            raft_hand_over(process->raft);
            process_wake_metadata(process);
        }
        if (!raft_handed_over(process->raft)) return false;
    }
    process->handed_over = true;
    node_stop(process);
    return true;
}

static void end_controller_calls(struct node *first)
{
    if (first->process->controller != NULL) controller_stop(first);
    channel_stop(first);
}

void node_shutdown(struct process *process)
{
    struct node *first = process->peers[0];
    if (process->state >= PROCESS_DRAINING) return;
    if (process->state == PROCESS_SERVING && !hand_over(process)) {
        private_of(first)->shutdown_pending = true;
        node_stop(process);
        return;
    }
    process->offline_at_shutdown = offline_directories(process);
    if (process->state < PROCESS_SERVING) raft_stop(process->raft);
    for (uint32_t i = 0; i < process->shard_count; i++) {
        registry_store_stop(process->peers[i]);
        tier_stop(process->peers[i]);
        coordinator_stop(process->peers[i]);
    }
    shard_unlisten(first->shard);
    process->deadline_ms = io_now_us(first->io) / 1000 + DRAIN_MS;
    enter(process, PROCESS_DRAINING);
}

static bool is_drained(const struct node *node)
{
    return shard_request_count(node->shard) == 0;
}

static void advance_draining(struct process *process)
{
    struct node *first = process->peers[0];
    if (!all_shards(process, is_drained) && io_now_ms(first->io) < process->deadline_ms) return;
    process->deadline_ms = INT64_MAX;
    raft_stop(process->raft);
    end_controller_calls(first);
    for (uint32_t i = 0; i < process->shard_count; i++) {
        produces_stop(process->peers[i]);
        followers_close(process->peers[i]);
        fetches_stop(process->peers[i]);
        shard_disconnect(process->peers[i]->shard);
    }
    enter(process, PROCESS_DISCONNECTING);
}

static bool is_quiet(const struct node *node)
{
    return shard_quiet(node->shard) && coordinator_idle(node) && tier_idle(node) &&
           registry_store_idle(node);
}

/* Free everything that uses the logs. Nothing of it has work in progress, or it never ran. */
static void begin_syncing(struct process *process)
{
    struct node *first = process->peers[0];
    enter(process, PROCESS_SYNCING);
    lifecycle_disconnect(first);
    for (uint32_t i = process->shard_count; i-- > 0;) {
        registry_store_stop(process->peers[i]);
        tier_stop(process->peers[i]);
        tier_close(process->peers[i]);
        coordinator_stop(process->peers[i]);
        coordinator_close(process->peers[i]);
        meter_close(process->peers[i]);
        audit_close(process->peers[i]);
        process->peers[i]->shard = shard_close(process->peers[i]->shard);
    }
    channel_close(first);
    controller_close(first);
    process->raft = raft_free(process->raft);
    lifecycle_stop(first);
    clock_check_close(first);
    for (uint32_t i = 0; i < process->shard_count; i++) {
        healer_free(process->peers[i]);
        replicas_free(process->peers[i]);
        logs_stop(process->peers[i]->logs);
    }
}

static void advance_disconnecting(struct process *process)
{
    struct node *first = process->peers[0];
    end_controller_calls(first); /* Cross-shard messages may have brought more calls. */
    if (all_shards(process, is_quiet) && raft_idle(process->raft)) begin_syncing(process);
}

static bool is_synced(const struct node *node)
{
    return node->logs == NULL || logs_idle(node->logs);
}

static uint32_t turn_syncing(struct node *node, int64_t until_ms)
{
    if (node->logs != NULL) until_ms = sooner_ms(until_ms, logs_turn(node->logs));
    return all_shards(node->process, is_synced) ? 0 : io_turn(node->io, until_ms);
}

static void advance_syncing(struct process *process)
{
    struct node *first = process->peers[0];
    if (!all_shards(process, is_synced)) return;
    if (process->error == 0 && offline_directories(process) > process->offline_at_shutdown) {
        say(first->say, SAY_ERROR, SAY_IN_NODE,
            "a log directory failed during shutdown; records that were not yet synced may be lost");
        process->error = -EIO;
    }
    for (uint32_t i = process->shard_count; i-- > 1;)
        if (process->peers[i]->logs != NULL) logs_close_part(process->peers[i]->logs);
    int64_t epoch = first->broker_epoch; /* A run that never served keeps the marker it found. */
    if (epoch < 0 && first->logs != NULL) epoch = logs_previous_broker_epoch(first->logs);
    bool never_joined =
        first->options.broker_only && first->logs != NULL && !private_of(first)->started;
    logs_close(first->logs, epoch);
    if (never_joined) directories_undo_format(first, private_of(first)->new_directories);
    enter(process, PROCESS_STOPPED);
}

/* ---- startup --------------------------------------------------------------------------------- */

static void say_no_memory(const struct say *to)
{
    say(to, SAY_ERROR, SAY_IN_NODE,
        "not enough memory to start; see dohle.memory.max and dohle.shards");
}

/* The cause has been logged, unless it is -ENOMEM. */
static void fail_startup(struct process *process, int error)
{
    struct node *first = process->peers[0];
    assert(error < 0);
    if (error == -ENOMEM) say_no_memory(first->say);
    process->error = error;
    if (process->raft != NULL)
        node_shutdown(process);
    else
        begin_syncing(process);
}

static bool has_caught_up(const struct node *node)
{
    return node->image_offset == node->process->peers[0]->image_offset;
}

static bool has_registration(const struct node *node)
{
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    return self != NULL && self->epoch == lifecycle_state(node->process->peers[0])->epoch;
}

/* Only with current metadata: replaying an old deletion could remove a newer topic's directory. */
static void start_shards(struct process *process)
{
    (void)clock_check_turn(process->peers[0]);
    for (uint32_t i = 0; i < process->shard_count; i++) {
        replicas_loaded(process->peers[i]);
        private_of(process->peers[i])->started = true;
        tier_start(process->peers[i]);
        registry_store_start(process->peers[i]);
        private_of(process->peers[i])->next_ms = 0;
        io_wake(process->peers[i]->io);
    }
    if (process->lifecycle != NULL) lifecycle_ready(process->peers[0]);
}

/* A controller with peers has no deadline: they may need its vote, however late they start. */
static void set_deadline(struct process *process)
{
    struct node *first = process->peers[0];
    if (!first->options.broker_only && !raft_sole_voter(process->raft)) return;
    private_of(first)->catch_up_offset = first->image_offset;
    process->deadline_ms = io_now_ms(first->io) +
                           broker_setting_number(first, "initial.broker.registration.timeout.ms");
}

static int check_deadline(const struct process *process, const char *reason)
{
    struct node *first = process->peers[0];
    if (io_now_ms(first->io) < process->deadline_ms) return 0;
    say(first->say, SAY_ERROR, SAY_IN_NODE,
        "not ready within initial.broker.registration.timeout.ms: %s", reason);
    return -ETIMEDOUT;
}

static int advance_loading(struct process *process)
{
    struct node *first = process->peers[0];
    if (subscribers_not_following(first) != NULL) return -ENOMEM;
    if (!raft_loaded(process->raft) || !all_shards(process, has_caught_up)) return 0;
    int result = raft_sole_voter(process->raft) ? 0 : listening_open_controller(first);
    if (result != 0) return result;
    if (first->options.broker_only) set_deadline(process);
    raft_join(process->raft);
    enter(process, PROCESS_ELECTING);
    return 0;
}

static int advance_electing(struct process *process)
{
    struct node *first = process->peers[0];
    bool sole_voter = raft_sole_voter(process->raft);
    if (sole_voter && (!controller_active(first) || !all_shards(process, has_caught_up))) return 0;
    if (!sole_voter && !raft_caught_up(process->raft)) {
        if (first->image_offset > private_of(first)->catch_up_offset) set_deadline(process);
        return check_deadline(process, node_not_ready(process));
    }
    if (!tiered_topics_check(first)) return -ENOTSUP;
    int result = reused_id_check(first, !private_of(first)->has_reused_id);
    private_of(first)->has_reused_id = result == REUSED_ID_WAIT;
    if (result == REUSED_ID_WAIT) return 0;
    if (result == 0) result = listening_open(first);
    if (result != 0) return result;
    for (uint32_t i = 0; i < process->shard_count; i++)
        dynamic_apply(process->peers[i]);
    if (!first->options.controller_only &&
        (clock_check_open(first) != 0 || !lifecycle_start(first)))
        return -ENOMEM;
    if (sole_voter || first->options.controller_only) start_shards(process);
    set_deadline(process);
    process_wake_metadata(process);
    enter(process, PROCESS_REGISTERING);
    return 0;
}

/* With many partitions, the leader elections continue in batches after the one that unfences. */
static bool elections_pending(const struct node *first)
{
    int64_t end;
    if (!raft_sole_voter(first->process->raft)) return false;
    return image_leaderless(first->image) > image_leaderless(controller_image(first, &end));
}

static int advance_registering(struct process *process)
{
    struct node *first = process->peers[0];
    if (!private_of(first)->started && lifecycle_registered(first) &&
        all_shards(process, has_registration))
        start_shards(process);
    const char *reason = node_not_ready(process);
    if (lifecycle_failure(first) != NULL) {
        say(first->say, SAY_ERROR, SAY_IN_NODE, "could not start: %s", lifecycle_failure(first));
        return -EIO;
    }
    if (reason == NULL && elections_pending(first)) reason = "leader elections are not applied yet";
    if (reason != NULL) return check_deadline(process, reason);
    struct declared *declared = process->declared;
    if (declared != NULL && !channel_standalone(first)) declared->standalone = false;
    int result = declared != NULL && declared->standalone ? 0 : listening_start(first);
    if (result != 0) return result;
    for (uint32_t i = 0; i < process->shard_count && !first->options.controller_only; i++)
        replicas_settle(process->peers[i]);
    process->deadline_ms = INT64_MAX;
    ignored_configs_open(first);
    logs_started(first->logs);
    enter(process, PROCESS_SERVING);
    return 0;
}

enum parts { PARTS_ALL, PARTS_WITHOUT_SECURITY };

static int open_parts(struct process *process, enum parts parts)
{
    struct node *first = process->peers[0];
    struct raft_listener *listener = NULL;
    struct controller_validators validators = {dynamic_judge, dynamic_judge_all};
    int result = parts == PARTS_ALL ? sasl_node_open(first) : 0;
    if (result == 0) result = directories_open(first, &private_of(first)->new_directories);
    for (uint32_t i = 0; result == 0 && i < process->shard_count; i++)
        result = node_open_shard(process->peers[i]);
    if (result == 0 && parts == PARTS_ALL) result = listener_tls_open(first);
    if (result == 0) sasl_node_attach(process);
    if (result == 0) result = channel_open(first, validators);
    if (result == 0 && !first->options.broker_only)
        result = controller_open(first, validators, &listener);
    if (result != 0) return result;
    process->raft = raft_new(first, listener);
    return process->raft == NULL ? -ENOMEM : 0;
}

static void free_all(struct mem *mem, struct process *process)
{
    for (uint32_t i = process->shard_count; i-- > 0;)
        if (process->peers[i] != NULL) node_free(process->peers[i]);
    sasl_node_close(process);
    shard_table_free(mem, process->shard_table);
    mem_put(mem, process, sizeof(*process));
}

static struct process *allocate_all(const struct node_options *options)
{
    struct process *process = mem_get(io_mem(options->io), sizeof(*process));
    if (process == NULL) return NULL;
    process->shard_count = MAX(options->shard_count, 1u);
    if (process->shard_count > 1) {
        process->shard_table = shard_table_new(io_mem(options->io), process->shard_count);
        if (process->shard_table == NULL)
            return mem_put(io_mem(options->io), process, sizeof(*process));
    }
    process->deadline_ms = INT64_MAX;
    process->apis = api_table;
    process->handler_count = spread_handlers(api_table, process->shard_count, process->handlers);
    if (options->faults != NULL) fault_inject_handlers(process);
    list_init(&process->creating);
    memory_share(&process->coordinator_memory, io_mem(options->io), 0);
    for (uint32_t i = 0; i < process->shard_count; i++) {
        process->peers[i] = node_new(options, process, i);
        if (process->peers[i] != NULL) continue;
        free_all(io_mem(options->io), process);
        return NULL;
    }
    return process;
}

struct process *node_start(const struct node_options *options)
{
    assert(options->shard_count <= NET_SHARDS_MAX);
    assert(options->shard_count <= 1 || options->ios != NULL);
    struct process *process = allocate_all(options);
    if (process == NULL) {
        say_no_memory(options->say);
        return NULL;
    }
    int result = open_parts(process, PARTS_ALL);
    if (result != 0) fail_startup(process, result);
    return process;
}

int node_check_startup(const struct node_options *options)
{
    assert(options->shard_count <= 1);
    struct process *process = allocate_all(options);
    if (process == NULL) return -ENOMEM;
    struct node *first = process->peers[0];
    first->options.tier = NULL;
    int result = open_parts(process, PARTS_WITHOUT_SECURITY);
    while (result == 0 && !raft_loaded(process->raft) && raft_failure(process->raft) == NULL)
        (void)shard_turn(first->shard, MIN(process->metadata_due_ms, private_of(first)->next_ms));
    if (result == 0 && raft_failure(process->raft) != NULL) result = -EIO;
    /* Only a sole voter knows that its metadata is current. */
    if (result == 0 && options->tier == NULL && raft_sole_voter(process->raft) &&
        !tiered_topics_check(first))
        result = -ENOTSUP;
    if (result != 0) fail_startup(process, result);
    (void)node_close(process);
    return result;
}

/* ---- the event loop -------------------------------------------------------------------------- */

static int advance(struct process *process)
{
    if (process->state < PROCESS_SERVING && raft_failure(process->raft) != NULL) return -EIO;
    switch (process->state) {
    case PROCESS_LOADING: return advance_loading(process);
    case PROCESS_ELECTING: return advance_electing(process);
    case PROCESS_REGISTERING: return advance_registering(process);
    case PROCESS_DRAINING: advance_draining(process); break;
    case PROCESS_DISCONNECTING: advance_disconnecting(process); break;
    case PROCESS_SYNCING: advance_syncing(process); break;
    case PROCESS_SERVING:
    case PROCESS_STOPPED: break;
    }
    return 0;
}

void process_fail(struct node *node, const char *reason)
{
    if (node->process->error != 0) return;
    say(node->say, SAY_ERROR, SAY_IN_NODE, "shutting down: %s", reason);
    node->process->error = -EIO;
    node_stop(node->process);
}

/* Without its metadata a node cannot serve, and only a restart reads it again. */
static void exit_if_failed(struct node *node)
{
    struct process *process = node->process;
    const char *reason = node->index == 0 ? raft_failure(process->raft) : node->subscriber->failed;
    if (reason != NULL) process_fail(node, "the node cannot run without its metadata log");
}

uint32_t node_turn_shard(struct process *process, uint32_t index, int64_t until_ms)
{
    struct node *node = process->peers[index];
    assert(process->state != PROCESS_STOPPED);
    if (index == 0 && process->state < PROCESS_SYNCING)
        until_ms = sooner_ms(until_ms, sooner_ms(process->deadline_ms, process->metadata_due_ms));
    if (process->stop_requested || process->state > PROCESS_SERVING)
        until_ms = sooner_ms(until_ms, disks_watch_shutdown(node));
    uint32_t events = process->state == PROCESS_SYNCING
                          ? turn_syncing(node, until_ms)
                          : shard_turn(node->shard, MIN(until_ms, private_of(node)->next_ms));
    if (process->state == PROCESS_SERVING) {
        exit_if_failed(node);
        if (process->stop_requested && index == 0 && hand_over(process) &&
            private_of(node)->shutdown_pending)
            node_shutdown(process);
        return events;
    }
    int result = advance(process);
    if (result != 0) fail_startup(process, result);
    return events;
}

/* One thread cannot wait for several shards at once: it polls them all, and waits for at most a
 * millisecond on the first that has work. */
uint32_t node_turn(struct process *process, int64_t until_ms)
{
    struct node *first = process->peers[0];
    uint32_t events = 0;
    if (process->shard_count == 1) return node_turn_shard(process, 0, until_ms);
    until_ms = MIN(until_ms, io_now_us(first->io) / 1000 + 1);
    for (uint32_t i = 0; i < process->shard_count && process->state != PROCESS_STOPPED; i++) {
        bool idle = process->state == PROCESS_SYNCING && is_synced(process->peers[i]);
        events += node_turn_shard(process, i, idle ? 0 : until_ms);
        if (!idle) until_ms = 0;
    }
    return events;
}

int node_open(const struct node_options *options, struct process **out)
{
    struct process *process = node_start(options);
    if (process == NULL) return -ENOMEM;
    while (process->state < PROCESS_SERVING)
        (void)node_turn(process, INT64_MAX);
    int error = node_error(process);
    *out = error == 0 ? process : node_close(process);
    return error;
}

int node_finish(struct process *process)
{
    node_shutdown(process);
    while (process->state != PROCESS_STOPPED)
        (void)node_turn(process, INT64_MAX);
    return node_error(process);
}

struct process *node_close(struct process *process)
{
    if (process == NULL) return NULL;
    (void)node_finish(process);
    free_all(process->peers[0]->mem, process);
    return NULL;
}

void node_stop(struct process *process)
{
    process->stop_requested = true;
    for (uint32_t i = 0; i < process->shard_count; i++)
        io_wake(process->peers[i]->io);
}

void node_run_shard(struct process *process, uint32_t index)
{
    assert(process->state == PROCESS_SERVING);
    while (!process->handed_over)
        (void)node_turn_shard(process, index, INT64_MAX);
}

void node_run(struct process *process)
{
    node_run_shard(process, 0);
}

int node_error(const struct process *process)
{
    return process->error;
}

const char *node_not_ready(const struct process *process)
{
    struct node *first = process->peers[0];
    const char *reason = raft_not_ready(process->raft);
    if (reason == NULL && process->controller != NULL) reason = controller_not_ready(first);
    if (reason == NULL) reason = subscribers_not_following(first);
    if (reason == NULL && private_of(first)->has_reused_id)
        reason =
            "the directory was formatted again with its former id; waiting for other brokers to lead its partitions";
    if (reason != NULL || first->options.controller_only) return reason;
    return lifecycle_not_ready(first);
}
