/* process.c - startup and shutdown as states of the event loop; the diagram is in process.h.
 *
 * No function here waits for an event, except node_open() and node_close(), which are the event
 * loop of a caller that has no other. So a simulator can run several nodes side by side. */
#include "broker/process.h"

#include <errno.h>

#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator.h"
#include "broker/node/directories.h"
#include "broker/node/dynamic.h"
#include "broker/node/ignored_configs.h"
#include "broker/node/lifecycle.h"
#include "broker/node/listening.h"
#include "broker/node/node_inside.h"
#include "broker/produce/produce.h"
#include "broker/raft/raft.h"
#include "broker/shard/shards.h"
#include "broker/shard/spread.h"

#define DRAIN_MS 200 /* For requests in progress at shutdown; long polls are not waited for. */

static void enter(struct node *first, enum process_state state)
{
    assert(state > first->process->state);
    first->process->state = state;
    for (uint32_t i = 0; i < first->count; i++) {
        first->peers[i]->next_ms = 0;
        io_wake(first->peers[i]->io);
    }
}

static bool all_shards(const struct node *first, bool (*holds)(const struct node *node))
{
    for (uint32_t i = 0; i < first->count; i++)
        if (!holds(first->peers[i])) return false;
    return true;
}

/* ---- shutdown -------------------------------------------------------------------------------- */

void node_shutdown(struct node *first)
{
    struct process *process = first->process;
    if (process->state >= PROCESS_DRAINING) return;
    first->closing = true;
    if (process->state < PROCESS_SERVING) raft_stop(process->raft);
    for (uint32_t i = 0; i < first->count; i++)
        coordinator_stop(first->peers[i]);
    shard_unlisten(first->shard);
    process->deadline_ms = io_now_us(first->io) / 1000 + DRAIN_MS;
    enter(first, PROCESS_DRAINING);
}

static bool is_drained(const struct node *node)
{
    return shard_request_count(node->shard) == 0;
}

static void advance_draining(struct node *first)
{
    struct process *process = first->process;
    if (!all_shards(first, is_drained) && io_now_ms(first->io) < process->deadline_ms) return;
    process->deadline_ms = INT64_MAX;
    raft_stop(process->raft);
    controller_stop(first);
    for (uint32_t i = 0; i < first->count; i++) {
        produces_stop(first->peers[i]);
        shard_disconnect(first->peers[i]->shard);
    }
    enter(first, PROCESS_DISCONNECTING);
}

static bool is_quiet(const struct node *node)
{
    return shard_quiet(node->shard) && coordinator_idle(node);
}

/* Free everything that uses the logs. Nothing of it has work in progress, or it never ran. */
static void begin_syncing(struct node *first)
{
    struct process *process = first->process;
    first->closing = first->resting = true;
    for (uint32_t i = first->count; i-- > 0;) {
        coordinator_stop(first->peers[i]);
        coordinator_close(first->peers[i]);
        first->peers[i]->shard = shard_close(first->peers[i]->shard);
    }
    controller_close(first);
    process->raft = raft_free(process->raft);
    lifecycle_stop(first);
    for (uint32_t i = 0; i < first->count; i++) {
        replicas_free(first->peers[i]);
        logs_stop(first->peers[i]->logs);
    }
    enter(first, PROCESS_SYNCING);
}

static void advance_disconnecting(struct node *first)
{
    controller_stop(first); /* Cross-shard messages may have brought more calls. */
    if (all_shards(first, is_quiet) && raft_idle(first->process->raft)) begin_syncing(first);
}

static bool is_synced(const struct node *node)
{
    return node->logs == NULL || logs_idle(node->logs);
}

static uint32_t turn_syncing(struct node *node, int64_t until_ms)
{
    if (node->logs != NULL) until_ms = sooner_ms(until_ms, logs_turn(node->logs));
    return all_shards(node, is_synced) ? 0 : io_turn(node->io, until_ms);
}

static void advance_syncing(struct node *first)
{
    if (!all_shards(first, is_synced)) return;
    for (uint32_t i = first->count; i-- > 1;)
        if (first->peers[i]->logs != NULL) logs_close_part(first->peers[i]->logs);
    logs_close(first->logs, first->broker_epoch);
    enter(first, PROCESS_STOPPED);
}

/* ---- startup --------------------------------------------------------------------------------- */

static void say_no_memory(const struct say *to)
{
    say(to, SAY_ERROR, SAY_IN_NODE, "not enough memory to start; see dohle.memory.max");
}

/* The cause has been logged, unless it is -ENOMEM. */
static void fail_startup(struct node *first, int error)
{
    assert(error < 0);
    if (error == -ENOMEM) say_no_memory(first->say);
    first->process->error = error;
    if (first->process->raft != NULL)
        node_shutdown(first);
    else
        begin_syncing(first);
}

static bool has_caught_up(const struct node *node)
{
    return node->image_offset == node->peers[0]->image_offset;
}

static int advance_loading(struct node *first)
{
    if (shards_not_following(first) != NULL) return -ENOMEM;
    if (!raft_loaded(first->process->raft) || !all_shards(first, has_caught_up)) return 0;
    for (uint32_t i = 0; i < first->count; i++)
        replicas_loaded(first->peers[i]);
    raft_join(first->process->raft);
    enter(first, PROCESS_ELECTING);
    return 0;
}

static int advance_electing(struct node *first)
{
    if (!controller_active(first)) return 0;
    int result = listening_open(first);
    if (result != 0) return result;
    for (uint32_t i = 0; i < first->count; i++) {
        dynamic_apply(first->peers[i]);
        first->peers[i]->started = true;
    }
    if (!first->options.controller_only && !lifecycle_start(first)) return -ENOMEM;
    first->process->deadline_ms =
        io_now_ms(first->io) +
        broker_setting_number(first, "initial.broker.registration.timeout.ms");
    enter(first, PROCESS_REGISTERING);
    return 0;
}

static int advance_registering(struct node *first)
{
    const char *reason = node_not_ready(first);
    if (lifecycle_failure(first) != NULL) {
        say(first->say, SAY_ERROR, SAY_IN_NODE, "could not start: %s", lifecycle_failure(first));
        return -EIO;
    }
    if (reason != NULL) {
        if (io_now_ms(first->io) < first->process->deadline_ms) return 0;
        say(first->say, SAY_ERROR, SAY_IN_NODE,
            "not ready within initial.broker.registration.timeout.ms: %s", reason);
        return -ETIMEDOUT;
    }
    for (uint32_t i = 0; i < first->count && !first->options.controller_only; i++)
        replicas_settle(first->peers[i]);
    first->process->deadline_ms = INT64_MAX;
    ignored_configs_open(first);
    enter(first, PROCESS_SERVING);
    return 0;
}

static int open_parts(struct node *first)
{
    struct raft_listener *listener = NULL;
    int result = directories_open(first);
    for (uint32_t i = 0; result == 0 && i < first->count; i++)
        result = node_open_shard(first->peers[i]);
    if (result == 0) result = controller_open(first, &listener);
    if (result != 0) return result;
    first->process->raft = raft_new(first, listener);
    return first->process->raft == NULL ? -ENOMEM : 0;
}

static void free_all(struct node *first)
{
    struct mem *mem = first->mem;
    struct process *process = first->process;
    struct node **peers = first->peers;
    uint32_t count = first->count;
    mem_put(mem, first->shards, count * sizeof(struct shard *));
    for (uint32_t i = 1; peers != NULL && i < count; i++)
        if (peers[i] != NULL) node_free(peers[i]);
    node_free(first);
    mem_put(mem, peers, count * sizeof(struct node *));

    mem_put(mem, process, sizeof(*process));
}

static bool allocate_all(const struct node_options *options, struct node *first)
{
    struct process *process = first->process = mem_get(first->mem, sizeof(*process));
    if (process == NULL) return false;
    process->deadline_ms = INT64_MAX;
    first->peers = mem_get(first->mem, first->count * sizeof(struct node *));
    first->shards = mem_get(first->mem, first->count * sizeof(struct shard *));
    process->apis = api_table;
    if (first->peers == NULL || first->shards == NULL) return false;
    process->handler_count = spread_handlers(api_table, first->count, process->handlers);
    first->peers[0] = first;
    for (uint32_t i = 1; i < first->count; i++) {
        first->peers[i] = node_new(options, first, i);
        if (first->peers[i] == NULL) return false;
    }
    return true;
}

struct node *node_start(const struct node_options *options)
{
    assert(options->shard_count <= 1 || options->ios != NULL);
    struct node *first = node_new(options, NULL, 0);
    if (first == NULL || !allocate_all(options, first)) {
        say_no_memory(options->say);
        if (first != NULL) free_all(first);
        return NULL;
    }
    int result = open_parts(first);
    if (result != 0) fail_startup(first, result);
    return first;
}

/* ---- the event loop -------------------------------------------------------------------------- */

static int advance(struct node *first)
{
    struct process *process = first->process;
    if (process->state < PROCESS_SERVING && raft_failure(process->raft) != NULL) return -EIO;
    switch (process->state) {
    case PROCESS_LOADING: return advance_loading(first);
    case PROCESS_ELECTING: return advance_electing(first);
    case PROCESS_REGISTERING: return advance_registering(first);
    case PROCESS_DRAINING: advance_draining(first); break;
    case PROCESS_DISCONNECTING: advance_disconnecting(first); break;
    case PROCESS_SYNCING: advance_syncing(first); break;
    case PROCESS_SERVING:
    case PROCESS_STOPPED: break;
    }
    return 0;
}

/* Without its metadata a node cannot serve, and only a restart reads it again. The metadata log is
 * in a log directory, so this also covers the failure of the last one. */
static void exit_if_failed(struct node *node)
{
    struct process *process = node->process;
    const char *reason = node->index == 0 ? raft_failure(process->raft) : node->failed;
    if (reason == NULL || process->error != 0) return;
    say(node->say, SAY_ERROR, SAY_IN_NODE,
        "shutting down: the node cannot run without its metadata log");
    process->error = -EIO;
    node_stop(node);
}

uint32_t node_turn_shard(struct node *first, uint32_t index, int64_t until_ms)
{
    struct process *process = first->process;
    struct node *node = first->peers[index];
    assert(process->state != PROCESS_STOPPED);
    if (index == 0) until_ms = MIN(until_ms, process->deadline_ms);
    uint32_t events = process->state == PROCESS_SYNCING
                          ? turn_syncing(node, until_ms)
                          : shard_turn(node->shard, MIN(until_ms, node->next_ms));
    if (process->state == PROCESS_SERVING) {
        exit_if_failed(node);
        return events;
    }
    int result = advance(first);
    if (result != 0) fail_startup(first, result);
    return events;
}

/* One thread cannot wait for several shards at once: it polls them all, and waits for at most a
 * millisecond on the first that has work. */
uint32_t node_turn(struct node *first, int64_t until_ms)
{
    const struct process *process = first->process;
    uint32_t events = 0;
    if (first->count == 1) return node_turn_shard(first, 0, until_ms);
    until_ms = MIN(until_ms, io_now_us(first->io) / 1000 + 1);
    for (uint32_t i = 0; i < first->count && process->state != PROCESS_STOPPED; i++) {
        bool idle = process->state == PROCESS_SYNCING && is_synced(first->peers[i]);
        events += node_turn_shard(first, i, idle ? 0 : until_ms);
        if (!idle) until_ms = 0;
    }
    return events;
}

int node_open(const struct node_options *options, struct node **out)
{
    struct node *first = node_start(options);
    if (first == NULL) return -ENOMEM;
    while (first->process->state < PROCESS_SERVING)
        (void)node_turn(first, INT64_MAX);
    int error = node_error(first);
    *out = error == 0 ? first : node_close(first);
    return error;
}

struct node *node_close(struct node *first)
{
    if (first == NULL) return NULL;
    node_shutdown(first);
    while (first->process->state != PROCESS_STOPPED)
        (void)node_turn(first, INT64_MAX);
    free_all(first);
    return NULL;
}

void node_stop(struct node *node)
{
    node->process->stop_requested = true;
    for (uint32_t i = 0; i < node->count; i++)
        io_wake(node->peers[i]->io);
}

void node_run_shard(struct node *first, uint32_t index)
{
    assert(first->process->state == PROCESS_SERVING);
    while (!first->process->stop_requested)
        (void)node_turn_shard(first, index, INT64_MAX);
}

void node_run(struct node *first)
{
    node_run_shard(first, 0);
}

int node_error(const struct node *node)
{
    return node->process->error;
}

const char *node_not_ready(const struct node *first)
{
    const char *reason = raft_not_ready(first->process->raft);
    if (reason == NULL) reason = controller_not_ready(first);
    if (reason == NULL) reason = shards_not_following(first);
    if (reason != NULL || first->options.controller_only) return reason;
    return lifecycle_not_ready(first);
}
