/* node.c - one shard's part of the node: connects its components to the event loop and to changes
 * of the metadata image. */
#include "broker/node/node.h"

#include <errno.h>
#include <stdio.h>

#include "broker/activity/meter.h"
#include "broker/audit/audit_trail.h"
#include "broker/broker.h"
#include "broker/clock/clock_check.h"
#include "broker/controller/channel.h"
#include "broker/controller/controller.h"
#include "broker/coordinator/coordinator.h"
#include "broker/disks.h"
#include "broker/fetch/fetches.h"
#include "broker/follower/followers.h"
#include "broker/group/group_coordinator.h"
#include "broker/healing/healer.h"
#include "broker/node/dynamic.h"
#include "broker/node/lifecycle.h"
#include "broker/node/listening.h"
#include "broker/node/node_inside.h"
#include "broker/node/peer_refresh.h"
#include "broker/node/tls_watch.h"
#include "broker/produce/produce.h"
#include "broker/quota/admission.h"
#include "broker/quota/quotas.h"
#include "broker/raft/raft.h"
#include "broker/raft/stored_isr.h"
#include "broker/registry/store.h"
#include "broker/replica/moves.h"
#include "broker/replica/replica.h"
#include "broker/security/authorizer.h"
#include "broker/shard/shards.h"
#include "broker/share/share.h"
#include "broker/telemetry/client_metrics.h"
#include "broker/tier/tier.h"
#include "broker/transaction/transaction_coordinator.h"
#include "broker/validation/validation.h"
#include "core/config.h"

/* ---- logs ------------------------------------------------------------------------------------ */

/* Of a test server. The ballast is as large, and parallel tests share a small temporary disk. */
#define TEST_UNSYNCED_MAX (1024u * 1024u)

static uint32_t node_unsynced_max(const struct node *node)
{
    if (node->options.faults != NULL) return TEST_UNSYNCED_MAX;
    return (uint32_t)MIN((int64_t)LOG_UNSYNCED_MAX, broker_memory_bytes(node, true) / 8);
}

static void node_log_says(void *context, const char *text)
{
    struct node *node = context;
    say(node->say, SAY_WARN, SAY_IN_LOG, "%s", text);
}

static void node_journal_options(const struct node *node, struct logs_options *options)
{
    struct view enable = broker_setting(node, VIEW("dohle.journal.enable"));
    bool automatic = view_is(enable, "auto");
    /* A journal that appears later would take its space from the records. */
    if (view_is(enable, "false") || (automatic && options->disk_max_bytes > 0)) return;
    if (!node->options.ack_replicated && !node->options.controller_only) {
        int64_t rate = broker_setting_number(node, "dohle.journal.auto.syncs.per.second");
        options->journal_bytes = (uint64_t)broker_setting_number(node, "dohle.journal.bytes");
        options->journal_syncs_per_s = automatic ? (uint32_t)rate : 0;
    } else if (!automatic && node->index == 0) {
        say(node->say, SAY_WARN, SAY_IN_LOG, "dohle.journal.enable has no effect %s",
            node->options.controller_only ? "on a node without the broker role"
                                          : "with dohle.ack.durability=replicated");
    }
}

static int node_logs(struct node *node)
{
    shards_logs_part(node, &private_of(node)->logs_part);
    static const char *const reasons[] = {
        [LOGS_E_LOCKED] =
            "one is locked by another process; stop it, or choose another with --data DIR",
        [LOGS_E_FORMAT] = "none is formatted",
        [LOGS_E_META] = "a meta.properties file is invalid or belongs to another node",
        [LOGS_E_DIRECTORIES] = "all are offline; see the errors above",
        [LOGS_E_MEMORY] = "out of memory or file descriptors; see dohle.memory.max and ulimit -n",
    };
    struct stored_isr isr = {.options = &node->options};
    struct logs_options options = {
        .paths = node->options.log_dirs,
        .path_count = node_dir_count(&node->options),
        .last_is_metadata = node->options.metadata_dir == node->options.log_dir_count,
        .has_peers = broker_setting(node, VIEW("controller.listener.names")).size > 0,
        .node_id = node->options.node_id,
        .ack = node->options.ack_replicated ? LOG_ACK_REPLICATED : LOG_ACK_SYNC,
        .config = LOG_CONFIG_DEFAULT,
        .unsynced_max_bytes = node_unsynced_max(node) / node->count,
        .start_reserve = node->options.start_reserve,
        .disk_max_bytes = (uint64_t)broker_setting_number(node, "dohle.disk.max.bytes"),
        .retention_interval_ms = broker_setting_number(node, "log.retention.check.interval.ms"),
        .initial_delay_ms = MAX(broker_setting_number(node, "log.initial.task.delay.ms"), 1),
        .expiry_interval_ms =
            broker_setting_number(node, "producer.id.expiration.check.interval.ms"),
        .checkpoint_interval_ms =
            broker_setting_number(node, "log.flush.offset.checkpoint.interval.ms"),
        .high_watermark_interval_ms =
            broker_setting_number(node, "replica.high.watermark.checkpoint.interval.ms"),
        .cleaner_off = view_is(broker_setting(node, VIEW("log.cleaner.enable")), "false"),
        .cleaner_backoff_ms = broker_setting_number(node, "log.cleaner.backoff.ms"),
        .part = node->count > 1 ? &private_of(node)->logs_part : NULL,
        .has_other_copy = stored_isr_has_other,
        .copy_context = &isr,
        .say = node_log_says,
        .context = node,
        .tell = node->say,
    };
    node_journal_options(node, &options);
    int result = logs_open(node->io, &options, &node->logs);
    stored_isr_free(&isr);
    if (result == LOGS_OK) {
        shards_logs_watch(node, &private_of(node)->logs_watch);
        return disks_open(node) && moves_open(node) ? 0 : -ENOMEM;
    }
    const char *reason =
        result > 0 && result < (int)ARRAY_SIZE(reasons) ? reasons[result] : say_errno(result);
    say(node->say, SAY_ERROR, SAY_IN_NODE, "could not open the data directories: %s", reason);
    return result < 0 ? result : -EINVAL;
}

/* ---- the image ------------------------------------------------------------------------------- */

static void node_broker_configured(struct node *node)
{
    dynamic_apply(node);
    replicas_configure_all(node);
}

static void node_image_changed(struct image_watch *watch, const struct image_change *change)
{
    struct node *node = &container_of(watch, struct node_private, image_watch)->node;
    replicas_follow(node, change);
    if (change->kind == IMAGE_ACL) fetches_reauthorize(node);
    if (change->kind == IMAGE_QUOTA) quotas_follow(node, change);
    if (!node->options.broker_only) controller_follow(node, change);
    lifecycle_follow(node, change);
    clock_check_follow(node, change);
    if (change->kind == IMAGE_BROKER || change->kind == IMAGE_CONTROLLER)
        private_of(node)->peer_refresh_ms = 0;
    if (node->coordinator != NULL) coordinator_follow(node, change);
    tier_follow(node, change);
    revocation_follow(node, change);
    if (change->kind != IMAGE_CONFIGS) return;
    node->config_changes++;
    client_metrics_follow(node, change);
    const struct image_configs *configs =
        (const struct image_configs *)(change->now != NULL ? change->now : change->before);
    if (configs->type == IMAGE_RESOURCE_TOPIC)
        replicas_configure_topic(node, configs->resource);
    else if (configs->type == IMAGE_RESOURCE_BROKER)
        node_broker_configured(node);
}

/* ---- the shard ------------------------------------------------------------------------------- */

/* Whether no directory of log.dirs takes appends, so that Produce requests are to wait. */
static bool node_logs_busy(const struct node *node)
{
    for (uint32_t i = 0; i < node->options.log_dir_count; i++)
        if (!logs_dir_busy(node->logs, i)) return false;
    return true;
}

/* Assigned and not durable yet, in all directories. */
static uint64_t node_unsynced_bytes(const struct node *node)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        bytes += info.unsynced_bytes;
    }
    return bytes;
}

/* The logs' turn. Did it make room that produces wait for, of which no event tells? The end of a
 * commit is one: until it, to try again would be to spin. */
static bool node_logs_turn(struct node *node, int64_t *next_ms)
{
    if (!produces_blocked(node)) {
        *next_ms = logs_turn(node->logs);
        return false;
    }
    bool busy = node_logs_busy(node);
    uint64_t unsynced_bytes = node_unsynced_bytes(node);
    *next_ms = logs_turn(node->logs);
    if (node_logs_busy(node)) return false;
    return busy || node_unsynced_bytes(node) < unsynced_bytes;
}

static uint32_t node_logs_full(const struct node *node)
{
    uint32_t full = 0;
    for (uint32_t i = 0; i < node_dir_count(&node->options); i++)
        full += logs_dir_full(node->logs, i);
    return full;
}

/* Most iterations serve clients and leave the metadata alone. */
static void node_metadata_turn(struct node *first)
{
    struct process *process = first->process;
    if (process->metadata_due_ms > io_now_ms(first->io)) return;
    process->metadata_due_ms = INT64_MAX;
    int64_t next_ms = raft_turn(process->raft);
    if (process->controller != NULL) {
        next_ms = sooner_ms(next_ms, controller_turn(first));
        next_ms = sooner_ms(next_ms, controller_self_turn(first));
    }
    next_ms = sooner_ms(next_ms, lifecycle_turn(first));
    next_ms = sooner_ms(next_ms, channel_turn(first));
    process->metadata_due_ms = sooner_ms(process->metadata_due_ms, next_ms);
}

static int64_t node_refresh_peers(struct node *first)
{
    int64_t *due_ms = &private_of(first)->peer_refresh_ms;
    if (io_now_ms(first->io) >= *due_ms) *due_ms = peer_refresh(first);
    return *due_ms;
}

/* Each step may give a later one work. Returns the earliest of their deadlines. */
static int64_t node_run_due(struct node *node)
{
    const struct replicas *replicas = node->replicas;
    struct added_directories *added = &private_of(node)->added;
    int64_t next = subscribers_turn(node);
    revocation_turn(node);
    if (node->index == 0) next = sooner_ms(next, tls_watch_turn(node));
    next = sooner_ms(next, disks_turn(node));
    next = sooner_ms(next, replicas_turn(node));
    if (replicas->followers != NULL || !list_empty(&replicas->reviewed))
        next = sooner_ms(next, followers_turn(node));
    if (replicas->healer != NULL || !list_empty(&replicas->damaged))
        next = sooner_ms(next, healer_turn(node));
    if (node->index == 0 && !added->settled)
        next = sooner_ms(next, added_directories_turn(node, added));
    if (node->index == 0) next = sooner_ms(next, clock_check_turn(node));
    if (node->index == 0) next = sooner_ms(next, node_refresh_peers(node));
    if (!list_empty(&replicas->assignments.queue)) next = sooner_ms(next, assignments_turn(node));
    if (!list_empty(&node->failover_hints->deferred))
        next = sooner_ms(next, failover_hints_turn(node));
    return next;
}

/* What this turn gathered: steps of the controller, fetches that were woken, then the logs' writes.
 */
static void node_turn_end(struct shard *shard)
{
    struct node *node = node_of(shard);
    if (node->index == 0) {
        metric_set(&shard->metrics, METRIC_LOG_DIRECTORIES_FULL, node_logs_full(node));
        node_metadata_turn(node);
    }
    if (!private_of(node)->started) { /* Only the metadata log needs storage yet. */
        private_of(node)->next_ms =
            node->index == 0 ? logs_turn(node->logs) : subscribers_turn(node);
        private_of(node)->next_ms = sooner_ms(private_of(node)->next_ms, disks_turn(node));
        if (node->index == 0) /* An expired certificate may be why it waits. */
            private_of(node)->next_ms = sooner_ms(private_of(node)->next_ms, tls_watch_turn(node));
        return;
    }
    if (private_of(node)->listeners_due) listening_follow(node);
    if (node->coordinator != NULL) coordinator_turn(node);
    fetches_resume(node);
    if (produces_blocked(node) && !node_logs_busy(node)) produces_retry(node);
    shard_hold(shard, node_logs_busy(node));
    int64_t logs_next;
    bool moved = node_logs_turn(node, &logs_next);
    if (node->tier != NULL) tier_turn(node);
    private_of(node)->next_ms = sooner_ms(logs_next, node_run_due(node));
    /* The logs tell of ends that moved only now: who waits for them acts in a turn of its own, at
     * once. */
    if (moved || fetches_due(node)) private_of(node)->next_ms = 0;
}

/* Without a setting, bounded all the same: Kafka's default is no bound. */
static uint64_t node_receive_budget(const struct node *node)
{
    int64_t bytes = broker_setting_number(node, "queued.max.request.bytes");
    uint64_t budget = bytes > 0 ? (uint64_t)bytes : NET_RECEIVE_BUDGET_BYTES;
    return MIN(budget, (uint64_t)broker_memory_bytes(node, bytes <= 0) / 4);
}

/* No request may be more than half of the receive budget of a bounded memory. */
static uint32_t node_request_max(const struct node *node)
{
    int64_t bytes = broker_setting_number(node, "socket.request.max.bytes");
    int64_t most = broker_setting_number(node, "dohle.memory.max") / 8;
    return (uint32_t)(most > 0 ? MIN(bytes, most) : bytes);
}

/* Until it is registered, the image may still show the leaderships of a broker's previous run. */
static struct shard_admission node_admit(struct shard *shard,
                                         const struct listener *listener,
                                         const struct io_address *peer)
{
    if (listener->kind == WIRE_BROKER && !private_of(node_of(shard))->started)
        return (struct shard_admission){.close = true};
    return admission_admit(shard, listener, peer);
}

static int node_shard(struct node *node)
{
    struct shard_options options = {
        .io = node->io,
        .say = node->say,
        .index = node->index,
        .count = node->count,
        .peers = node->process->shards,
        .handlers = node->process->handlers,
        .handler_count = node->process->handler_count,
        .settings =
            {
                       .request_max_bytes = node_request_max(node),
                       .limits = {UINT32_MAX, UINT32_MAX, NULL, 0}, /* Until dynamic_apply(). */
                .idle_ms = broker_setting_number(node, "connections.max.idle.ms"),
                       .receive_budget_bytes = node_receive_budget(node),
                       .slow_request_ms = broker_setting_number(node, "dohle.request.slow.ms"),
                       .legacy_versions =
                    view_is(broker_setting(node, VIEW("dohle.legacy.protocols")), "true"),
                       .unstable_versions =
                    view_is(broker_setting(node, VIEW("unstable.api.versions.enable")), "true"),
                       .log_requests = view_is(broker_setting(node, VIEW("dohle.request.log")), "all"),
                       },
        .hooks = {.node = node,
                       .turn_end = node_turn_end,
                       .api_versions = node_api_versions,
                       .admit_produce = produce_admit_request,
                       .is_from_broker = admission_is_from_broker,
                       .charge = quotas_charge,
                       .observe = meter_observe,
                       .audit = audit_respond,
                       .admit = node_admit},
    };
    int result = shard_open(&options, &node->shard);
    node->process->shards[node->index] = node->shard;
    if (result == 0) revocation_attach(node);
    return result;
}

/* ---- life ------------------------------------------------------------------------------------ */

int node_open_shard(struct node *node)
{

    int result = node_logs(node);
    if (result == 0) result = node_shard(node);
    if (result == 0) result = tier_open(node);
    if (result == 0 && node->index == 0) result = registry_store_open(node);
    if (result == 0) result = validation_open(node);
    node->produces->check_internal = coordinator_check_batch;
    if (result == 0) result = share_open(node);
    if (result == 0) result = transaction_coordinator_open(node);
    return result == 0 ? group_coordinator_open(node) : result;
}

void node_free(struct node *node)
{
    if (!list_empty(&private_of(node)->image_watch.link))
        image_watch_remove(node->image, &private_of(node)->image_watch);
    subscribers_unpublish(node, &node->subscriber->published);
    validation_close(node);
    registry_store_close(node);
    produces_free(node, node->produces);
    fetches_free(node, node->fetches);
    quotas_close(node);
    authorizer_close(node);
    revocation_free(node);
    if (node->index == 0) admission_close(node);
    moves_close(node);
    disks_close(node);
    client_metrics_close(node);
    dynamic_close(node);
    if (node->index == 0) listening_close(node);
    image_free(node->image);
    mem_put(node->mem, private_of(node), sizeof(struct node_private));
}

struct node *node_new(const struct node_options *options, struct process *process, uint32_t index)
{
    struct io *io = options->ios != NULL ? options->ios[index] : options->io;
    struct node_private *private = mem_get(io_mem(io), sizeof(*private));
    if (private == NULL) return NULL;
    struct node *node = &private->node;
    node->process = process;
    node->options = *options;
    node->io = io;
    node->mem = io_mem(io);
    node->say = options->say;
    node->index = index;
    node->count = process->shard_count;
    node->broker_epoch = -1;
    node->config_changes = 1;
    node->subscriber = &private->subscriber;
    node->replicas = &private->replicas;
    node->failover_hints = &private->failover_hints;
    failover_hints_init(node->failover_hints);
    list_init(&private->image_watch.link);
    list_init(&private->subscriber.published);
    arena_init(&private->host_limits, node->mem, 0);
    replicas_init(node);
    revocation_init(node);
    node->image = image_new(node->mem, io_random(io, IO_RANDOM_HASH));
    if (node->image != NULL) {
        private->image_watch.changed = node_image_changed;
        image_watch_add(node->image, &private->image_watch);
        node->produces = produces_new(node);
        node->fetches = fetches_new(node);
    }
    if (node->produces != NULL && node->fetches != NULL && quotas_open(node) == 0 &&
        authorizer_open(node) == 0 && client_metrics_open(node) == 0 &&
        (index > 0 || admission_open(node) == 0))
        return node;
    node_free(node);
    return NULL;
}

uint32_t node_address(const struct process *process, struct io_address *out)
{
    const struct node *node = process->peers[0];
    *out = (struct io_address){0};
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        if (node->listeners[i] == NULL) continue;
        if (node->options.listeners[i].controller && !node->options.controller_only) continue;
        *out = node->listeners[i]->bound[0];
        return node->listeners[i]->socket_count;
    }
    return 0;
}
