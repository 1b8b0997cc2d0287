/* scrape_topics.c - traffic, sizes and replication state of the partitions on a shard. */
#include "broker/monitoring/scrape_inside.h"
#include "broker/problems/problems.h"
#include "broker/tier/tier.h"
#include "log/partition/producers_query.h"

/* Logs open on first use, and only then know their size and transactions. A scrape opens this many.
 */
#define LOGS_OPENED_MAX 128u
#define OPENING_WAIT_MS 100 /* On each shard. Health checks share the HTTP thread. */

static void visit_traffic(void *context, struct map_node *entry)
{
    struct scrape *scrape = context;
    const struct traffic_topic *traffic = container_of(entry, struct traffic_topic, by_id);
    const struct image_topic *known = image_topic_by_id(scrape->node->image, traffic->id);
    struct scrape_topic *topic = known == NULL ? NULL : scrape_topic(scrape, known->name);
    if (topic == NULL || topic->traffic_shards > scrape->shard) return;
    topic->traffic_shards = scrape->shard + 1;
    traffic_counts_add(&topic->traffic, traffic->counts);
}

bool scrape_traffic(struct scrape *scrape)
{
    return scrape_sweep(scrape, &scrape->node->replicas->traffic.topics, visit_traffic);
}

static void read_leader(struct scrape *scrape,
                        const struct replica *replica,
                        struct scrape_partition *partition)
{
    if (!log_is_ready(replica->log)) {
        if (!log_has_files(replica->log) && !replica->replicated) partition->high_watermark = 0;
        return;
    }
    bool late = log_oldest_transaction_ms(replica->log) > scrape->late_ms;
    partition->topic->late_transactions += late;
    scrape_add(scrape, COLLECTED_PARTITIONS_WITH_LATE_TRANSACTIONS, late);
    if (!replica_leads(replica)) return;
    int64_t end = log_high_watermark(replica->log);
    scrape_max(scrape, COLLECTED_LAST_STABLE_OFFSET_LAG_MAX,
               (double)(end - log_last_stable(replica->log)));
    partition->shard = scrape->shard;
    /* A new leader's high watermark may be below its predecessor's. */
    if (!replica->replicated || end >= partition_leader_epoch_start(replica->state))
        partition->high_watermark = end;
}

/* Of an online replica. */
static void read_log(struct scrape *scrape,
                     const struct replica *replica,
                     struct scrape_partition *partition)
{
    if (replica_metadata(replica)->leader == scrape->node->options.node_id)
        read_leader(scrape, replica, partition);
    partition->size_known = log_is_ready(replica->log) || !log_has_files(replica->log);
    if (partition->size_known) partition->size_bytes = log_size_bytes(replica->log);
    partition->topic->size_bytes += partition->size_bytes;
    partition->topic->size_unknown |= !partition->size_known;
}

/* True: the log is being opened, and read_opened() reads it. */
static bool open_log(struct scrape *scrape, struct log *log, struct scrape_partition *partition)
{
    if (log_is_ready(log) || !log_has_files(log) || scrape->logs_opened++ >= LOGS_OPENED_MAX ||
        log_open(log) != LOG_LATER)
        return false;
    partition->next_opening = scrape->opening;
    scrape->opening = partition;
    return true;
}

const struct replica *scrape_replica(const struct scrape *scrape,
                                     const struct scrape_partition *partition)
{
    const struct image_topic *topic = image_topic(scrape->node->image, partition->topic->node.key);
    const struct replica *replica =
        topic == NULL ? NULL : replica_find(scrape->node, topic->id, partition->index);
    return replica == NULL || replica->log == NULL ? NULL : replica;
}

/* True when all are read. Their topics may have been deleted meanwhile. */
static bool read_opened(struct scrape *scrape)
{
    bool patient = io_now_ms(scrape->node->io) < scrape->opening_until_ms;
    for (; scrape->opening != NULL; scrape->opening = scrape->opening->next_opening) {
        struct scrape_partition *partition = scrape->opening;
        const struct replica *replica = scrape_replica(scrape, partition);
        if (replica == NULL) continue;
        if (patient && !log_is_ready(replica->log) && log_failure(replica->log) == LOG_OK)
            return false;
        read_log(scrape, replica, partition);
    }
    scrape->opening_until_ms = 0;
    return true;
}

static void read_tier(struct scrape *scrape, struct replica *replica, struct scrape_topic *topic)
{
    struct tier_status status;
    if (!tier_status(replica, &status)) return;
    scrape_add(scrape, COLLECTED_REMOTE_FAILING_PARTITIONS, status.failing);
    if (replica_metadata(replica)->leader != scrape->node->options.node_id) return;
    scrape_add(scrape, COLLECTED_REMOTE_SIZE_BYTES, status.remote_bytes);
    scrape_add(scrape, COLLECTED_REMOTE_SEGMENTS, status.remote_segments);
    scrape_add(scrape, COLLECTED_REMOTE_COPY_LAG_BYTES, status.lag_bytes);
    scrape_add(scrape, COLLECTED_REMOTE_COPY_LAG_SEGMENTS, status.lag_segments);
    topic->tiered = true;
    topic->remote_bytes += status.remote_bytes;
    topic->copy_lag_bytes += status.lag_bytes;
}

static void visit_replica(void *context, struct map_node *entry)
{
    struct scrape *scrape = context;
    struct replica *replica = container_of(entry, struct replica, by_id);
    const struct image_topic *known = image_topic_by_id(scrape->node->image, replica->topic_id);
    struct scrape_partition *partition =
        known == NULL ? NULL : scrape_partition(scrape, known->name, replica->partition);
    if (partition == NULL || partition->counted) return;
    partition->counted = true;
    struct replicas_figures before = scrape->replicas;
    replica_figures_add(replica, &scrape->replicas);
    partition->at_min_isr = scrape->replicas.at_min_isr > before.at_min_isr;
    partition->under_min_isr = scrape->replicas.under_min_isr > before.under_min_isr;
    if (scrape->replicas.leaders > before.leaders)
        partition->replica_count = replica_metadata(replica)->counts[IMAGE_REPLICAS];
    read_tier(scrape, replica, partition->topic);
    problems_of_replica(replica, &scrape->problem_sink);
    partition->topic->replicas++;
    partition->topic->under_replicated +=
        scrape->replicas.under_replicated - before.under_replicated;
    if (scrape->replicas.offline == before.offline && !open_log(scrape, replica->log, partition))
        read_log(scrape, replica, partition);
}

bool scrape_replicas(struct scrape *scrape)
{
    if (scrape->opening_until_ms != 0) return read_opened(scrape);
    if (!scrape->sweep.active)
        scrape->late_ms = broker_setting_number(scrape->node, "transaction.max.timeout.ms");
    if (!scrape_sweep(scrape, &scrape->node->replicas->by_id, visit_replica)) return false;
    scrape->opening_until_ms = io_now_ms(scrape->node->io) + OPENING_WAIT_MS;
    return read_opened(scrape);
}

void scrape_replicas_finish(struct scrape *scrape)
{
    const struct replicas_figures *figures = &scrape->replicas;
    scrape_add(scrape, COLLECTED_REPLICAS, figures->replicas);
    scrape_add(scrape, COLLECTED_LEADERS, figures->leaders);
    scrape_add(scrape, COLLECTED_OFFLINE_REPLICAS, figures->offline);
    scrape_add(scrape, COLLECTED_REPLICAS_STEPPED_ASIDE, figures->aside);
    scrape_add(scrape, COLLECTED_UNDER_REPLICATED_PARTITIONS, figures->under_replicated);
    scrape_add(scrape, COLLECTED_AT_MIN_ISR_PARTITIONS, figures->at_min_isr);
    scrape_add(scrape, COLLECTED_UNDER_MIN_ISR_PARTITIONS, figures->under_min_isr);
    scrape_add(scrape, COLLECTED_REASSIGNING_PARTITIONS, figures->reassigning);
}
