/* scrape_totals.c - the metrics that the parts of a node already keep as totals. */
#include "broker/controller/controller.h"
#include "broker/disks.h"
#include "broker/follower/followers.h"
#include "broker/monitoring/scrape_inside.h"
#include "broker/problems/problems.h"
#include "broker/raft/raft.h"
#include "broker/registry/store.h"
#include "broker/security/authorizer.h"
#include "broker/security/sasl_node.h"
#include "broker/share/share.h"
#include "broker/tier/tier.h"
#include "broker/transaction/transaction_coordinator.h"
#include "log/directory/commit.h"
#include "log/log_damage.h"
#include "log/log_set_aside.h"
#include "net/utilization.h"

static void collect_quorum(struct scrape *scrape, struct raft *raft)
{
    struct raft_status status = raft_status(raft);
    double *values = scrape->values;
    scrape->quorum_role = status.role;
    values[COLLECTED_QUORUM_HAS_LEADER] = status.has_leader;
    values[COLLECTED_QUORUM_LEADER_ID] = status.leader_id;
    values[COLLECTED_QUORUM_EPOCH] = status.epoch;
    values[COLLECTED_QUORUM_VOTERS] = status.voter_count;
    values[COLLECTED_QUORUM_LEADER_CHANGES] = (double)status.leader_changes;
    values[COLLECTED_QUORUM_LOG_END_OFFSET] = (double)status.log_end;
    values[COLLECTED_QUORUM_HIGH_WATERMARK] = (double)status.high_watermark;
    values[COLLECTED_QUORUM_APPLIED_OFFSET] = (double)status.applied;
    values[COLLECTED_QUORUM_SNAPSHOT_OFFSET] = (double)status.snapshot_end;
    values[COLLECTED_QUORUM_VOTED_ID] = status.voted_id;
    values[COLLECTED_QUORUM_APPENDED_RECORDS_PER_SECOND] = status.rates.appended_records_per_s;
    values[COLLECTED_QUORUM_FETCHED_RECORDS_PER_SECOND] = status.rates.fetched_records_per_s;
    values[COLLECTED_QUORUM_COMMIT_LATENCY_SECONDS] = status.rates.commit_latency_ms / 1e3;
    values[COLLECTED_QUORUM_REQUESTS] = (double)status.traffic.requests;
    values[COLLECTED_QUORUM_RESPONSES] = (double)status.traffic.responses;
    values[COLLECTED_QUORUM_SENT_BYTES] = (double)status.traffic.sent_bytes;
    values[COLLECTED_QUORUM_RECEIVED_BYTES] = (double)status.traffic.received_bytes;
}

static void collect_listeners(struct scrape *scrape, const struct node *node)
{
    for (uint32_t i = 0; i < node->options.listener_count; i++) {
        const struct listener *listener = node->listeners[i];
        if (listener == NULL) continue;
        scrape->listeners[scrape->listener_count++] = (struct scrape_listener){
            arena_copy(&scrape->arena, view_of_string(listener->name)), listener->connections};
    }
}

static uint32_t count_imbalanced(const struct image *image)
{
    uint32_t count = 0;
    for (const struct image_object *at = NULL; (at = image_next(image, IMAGE_TOPIC, at)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)at;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct image_partition *partition = image_partition(topic, i);
            if (partition == NULL) continue;
            struct image_ids replicas = image_list(partition, IMAGE_REPLICAS);
            count += replicas.count > 0 && partition->leader != replicas.items[0];
        }
    }
    return count;
}

static void collect_cluster(struct scrape *scrape, const struct node *node)
{
    const struct image *image = node->image;
    scrape->broker_only = node->options.broker_only;
    scrape->controller_only = node->options.controller_only;
    if (!scrape->broker_only)
        scrape_add(scrape, COLLECTED_CLUSTER_IMBALANCED_PARTITIONS, count_imbalanced(image));
    scrape_add(scrape, COLLECTED_CONTROLLER_ACTIVE,
               node->process->controller != NULL && controller_active(node));
    if (node->process->controller != NULL)
        scrape_add(scrape, COLLECTED_UNCLEAN_LEADER_ELECTIONS, controller_unclean_elections(node));
    scrape_add(scrape, COLLECTED_CLUSTER_TOPICS, image_count(image, IMAGE_TOPIC));
    scrape_add(scrape, COLLECTED_CLUSTER_PARTITIONS, image_count(image, IMAGE_PARTITION));
    scrape_add(scrape, COLLECTED_CLUSTER_OFFLINE_PARTITIONS, image_leaderless(image));
    for (const struct image_object *at = NULL;
         (at = image_next(image, IMAGE_BROKER, at)) != NULL;) {
        bool fenced = ((const struct image_node *)at)->fenced;
        scrape_add(scrape,
                   fenced ? COLLECTED_CLUSTER_FENCED_BROKERS : COLLECTED_CLUSTER_ACTIVE_BROKERS, 1);
    }
}

static void collect_security(struct scrape *scrape, const struct node *node)
{
    struct sasl_node_stats sasl = sasl_node_stats(node->process);
    scrape_add(scrape, COLLECTED_SASL_AUTHENTICATIONS, sasl.successful);
    scrape_add(scrape, COLLECTED_SASL_AUTHENTICATIONS_FAILED, sasl.failed);
    scrape_add(scrape, COLLECTED_SASL_REAUTHENTICATIONS, sasl.successful_reauthentications);
    scrape_add(scrape, COLLECTED_SASL_REAUTHENTICATIONS_FAILED, sasl.failed_reauthentications);
    scrape_add(scrape, COLLECTED_ACLS, authorizer_stats(node).acl_count);
    scrape->certificate_count = listener_tls_certificates(node, scrape->certificates);
}

static void collect_replication(struct scrape *scrape, const struct node *node)
{
    const struct replicas *replicas = node->replicas;
    struct followers_figures followers = followers_figures(node);
    scrape_add(scrape, COLLECTED_ISR_SHRINKS, replicas->isr.shrinks);
    scrape_add(scrape, COLLECTED_ISR_EXPANDS, replicas->isr.expands);
    scrape_add(scrape, COLLECTED_ISR_UPDATES_FAILED, replicas->isr.failures);
    scrape_add(scrape, COLLECTED_REPLICA_REPAIRS, replicas->repair_count);
    struct logs_damage_totals damage = logs_damage_totals(node->logs);
    scrape_add(scrape, COLLECTED_LOG_SCRUBBED_BYTES, damage.scrubbed_bytes);
    scrape_add(scrape, COLLECTED_LOG_DAMAGED_RANGES_FOUND, damage.found_ranges);
    scrape_add(scrape, COLLECTED_LOG_DAMAGED_RANGES_HEALED, damage.healed_ranges);
    scrape_add(scrape, COLLECTED_FOLLOWER_FAILING_PARTITIONS, followers.failing);
    scrape_add(scrape, COLLECTED_FOLLOWER_FETCHED_BYTES, followers.fetched_bytes);
    scrape_add(scrape, COLLECTED_FOLLOWER_TRUNCATIONS, followers.truncations);
    scrape_max(scrape, COLLECTED_FOLLOWER_LAG_MAX, (double)followers.max_lag);
}

static void collect_transactions(struct scrape *scrape, const struct node *node)
{
    struct transaction_stats stats = transaction_coordinator_stats(node);
    scrape_add(scrape, COLLECTED_TRANSACTIONAL_IDS, stats.ids);
    scrape_add(scrape, COLLECTED_TRANSACTIONS_OPEN, stats.ongoing);
    scrape_add(scrape, COLLECTED_TRANSACTIONS_COMPLETING, stats.completing);
    scrape_add(scrape, COLLECTED_TRANSACTIONS_COMMITTED, stats.committed);
    scrape_add(scrape, COLLECTED_TRANSACTIONS_ABORTED, stats.aborted);
    scrape_add(scrape, COLLECTED_TRANSACTIONS_TIMED_OUT, stats.timed_out);
    scrape_add(scrape, COLLECTED_TRANSACTION_MARKER_RETRIES, stats.marker_retries);
    scrape_max(scrape, COLLECTED_TRANSACTION_OLDEST_AGE_SECONDS, (double)stats.oldest_age_ms / 1e3);
}

static void collect_shares(struct scrape *scrape, const struct node *node)
{
    struct share_stats stats = share_stats(node);
    scrape_add(scrape, COLLECTED_SHARE_SESSIONS, stats.sessions);
    scrape_add(scrape, COLLECTED_SHARE_PARTITIONS, stats.partitions);
    scrape_add(scrape, COLLECTED_SHARE_ACQUIRED_RECORDS, stats.acquired);
    scrape_add(scrape, COLLECTED_SHARE_LOCK_TIMEOUTS, stats.lock_timeouts);
    scrape_add(scrape, COLLECTED_SHARE_DELIVERY_LIMIT_REACHED, stats.delivery_limit_reached);
    scrape_add(scrape, COLLECTED_SHARE_DEAD_LETTERS, stats.dead_letters);
    scrape_add(scrape, COLLECTED_SHARE_DEAD_LETTERS_FAILED, stats.dead_letters_failed);
    scrape_add(scrape, COLLECTED_SHARE_STATE_WRITES_FAILED, stats.write_failures);
}

static void collect_registry(struct scrape *scrape, const struct registry_store *store)
{
    if (store == NULL) return;
    struct registry_stats stats = registry_store_stats(store);
    scrape_add(scrape, COLLECTED_REGISTRY_SCHEMAS, stats.schemas);
    scrape_add(scrape, COLLECTED_REGISTRY_SUBJECTS, stats.subjects);
    scrape_add(scrape, COLLECTED_REGISTRY_STORED_BYTES, stats.stored_bytes);
    scrape_add(scrape, COLLECTED_REGISTRY_READY, stats.ready);
    scrape_add(scrape, COLLECTED_REGISTRY_REQUESTS, stats.requests);
    scrape_add(scrape, COLLECTED_REGISTRY_SERVER_ERRORS, stats.server_errors);
    scrape_add(scrape, COLLECTED_REGISTRY_STALE_RESPONSES, stats.stale_responses);
    scrape_add(scrape, COLLECTED_REGISTRY_WRITES, stats.writes);
    scrape_add(scrape, COLLECTED_REGISTRY_WRITE_CONFLICTS, stats.write_conflicts);
    scrape_add(scrape, COLLECTED_REGISTRY_SKIPPED_RECORDS, stats.skipped_records);
}

static void collect_tier(struct scrape *scrape, const struct tier_totals *totals)
{
    if (totals == NULL) return;
    scrape_add(scrape, COLLECTED_REMOTE_COPY_BYTES, totals->copy_bytes);
    scrape_add(scrape, COLLECTED_REMOTE_COPY_REQUESTS, totals->copy_requests);
    scrape_add(scrape, COLLECTED_REMOTE_COPY_ERRORS, totals->copy_errors);
    scrape_add(scrape, COLLECTED_REMOTE_FETCH_BYTES, totals->fetch_bytes);
    scrape_add(scrape, COLLECTED_REMOTE_FETCH_REQUESTS, totals->fetch_requests);
    scrape_add(scrape, COLLECTED_REMOTE_FETCH_ERRORS, totals->fetch_errors);
    scrape_add(scrape, COLLECTED_REMOTE_DELETE_REQUESTS, totals->delete_requests);
    scrape_add(scrape, COLLECTED_REMOTE_DELETE_ERRORS, totals->delete_errors);
    scrape_add(scrape, COLLECTED_REMOTE_REBUILD_REQUESTS, totals->rebuild_requests);
    scrape_add(scrape, COLLECTED_REMOTE_REBUILD_ERRORS, totals->rebuild_errors);
    /* Several shards read the same records. */
    scrape_max(scrape, COLLECTED_REMOTE_METADATA_INVALID_RECORDS,
               (double)totals->metadata_invalid_records);
    for (enum remote_reason reason = 0; reason < REMOTE_REASONS; reason++)
        scrape->remote_removals[reason] += totals->removals[reason];
}

static void collect_logs(struct scrape *scrape, const struct logs *logs)
{
    uint32_t offline = 0;
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        struct log_dir_info directory;
        logs_dir_info(logs, i, &directory);
        offline += directory.error != 0;
        scrape_add(scrape, COLLECTED_LOG_JOURNAL_SIZE_BYTES, directory.journal_bytes);
        scrape_add(scrape, COLLECTED_LOG_JOURNAL_COMMITS, directory.journal_commits);
        scrape_add(scrape, COLLECTED_LOG_JOURNAL_BYPASSED_COMMITS, directory.bypassed_commits);
    }
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        struct logs_set_aside list = logs_set_aside(logs, i);
        for (uint32_t k = 0; k < list.count; k++)
            scrape_add(scrape, COLLECTED_LOG_SET_ASIDE_SIZE_BYTES, list.entries[k].size_bytes);
    }
    scrape_max(scrape, COLLECTED_LOG_DIRECTORIES_OFFLINE, offline);
    for (enum log_removal_reason reason = 0; reason < LOG_REMOVAL_REASONS; reason++)
        scrape->log_removals[reason] += logs_removal_count(logs, reason);
    histogram_merge(&scrape->syncs, log_sync_durations(logs));
}

static void collect_disks(struct scrape *scrape, const struct node *node)
{
    scrape->disk_count = node_dir_count(&node->options);
    for (uint32_t i = 0; i < scrape->disk_count; i++) {
        scrape->disks[i] = disks_report(node, i);
        scrape->disks[i].path = arena_copy(&scrape->arena, scrape->disks[i].path);
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        /* On a hung disk, the call might hang too. */
        if (info.error != 0 || scrape->disks[i].symptom == DISK_HUNG ||
            io_disk_space(node->io, info.path, &scrape->spaces[i]) != 0)
            scrape->spaces[i] = (struct io_space){0};
    }
}

static void add_requests(struct scrape *scrape,
                         struct scrape_requests **into,
                         const struct latency_row *row)
{
    if (row == NULL) return;
    if (*into == NULL) *into = arena_get(&scrape->arena, sizeof(**into));
    if (*into != NULL) latency_read(row, &(*into)->all, &(*into)->recent);
}

static void collect_event_loop(struct scrape *scrape, const struct node *node)
{
    const struct latency *latency = shard_latency(node->shard);
    for (int key = 0; key < LATENCY_APIS; key++)
        add_requests(scrape, &scrape->requests[key], latency->rows[key]);
    add_requests(scrape, &scrape->consumer_fetches, latency->rows[API_FETCH]);
    add_requests(scrape, &scrape->requests[API_FETCH], latency->rows[LATENCY_FOLLOWER_FETCH]);
    const struct utilization *loop = shard_utilization(node->shard);
    scrape->idle_ratios[node->index] = utilization_idle_ratio(loop, io_now_ms(node->io));
    scrape->busy_ms[node->index] = loop->busy_ms;
    scrape->shard_count = node->index + 1;
}

bool scrape_totals(struct scrape *scrape)
{
    const struct node *node = scrape->node;
    const struct traffic_counts *traffic = &node->replicas->traffic.total;
    collect_event_loop(scrape, node);
    scrape_add(scrape, COLLECTED_PRODUCED_BYTES, traffic->produced_bytes);
    scrape_add(scrape, COLLECTED_PRODUCED_RECORDS, traffic->produced_records);
    scrape_add(scrape, COLLECTED_CONSUMED_BYTES, traffic->consumed_bytes);
    scrape_add(scrape, COLLECTED_PARTITION_WRITES, traffic->writes);
    scrape_add(scrape, COLLECTED_PARTITION_WRITES_FAILED, traffic->failed_writes);
    scrape_add(scrape, COLLECTED_PARTITION_READS, traffic->reads);
    scrape_add(scrape, COLLECTED_PARTITION_READS_FAILED, traffic->failed_reads);
    scrape_add(scrape, COLLECTED_AUTHORIZATIONS_DENIED, authorizer_stats(node).denied_count);
    collect_logs(scrape, node->logs);
    collect_replication(scrape, node);
    collect_transactions(scrape, node);
    collect_shares(scrape, node);
    collect_tier(scrape, tier_totals(node));
    if (node->index > 0) return true;
    for (enum background_task task = 0; task < BACKGROUND_TASKS; task++)
        scrape->rounds[task] = rounds_status(logs_rounds(node->logs, task));
    collect_quorum(scrape, node->process->raft);
    collect_cluster(scrape, node);
    collect_disks(scrape, node);
    problems_of_node(scrape->node, &scrape->problem_sink);
    collect_listeners(scrape, node);
    collect_security(scrape, node);
    collect_registry(scrape, node->process->registry);
    return true;
}
