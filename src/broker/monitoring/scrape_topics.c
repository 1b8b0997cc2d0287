/* scrape_topics.c - traffic, sizes and replication state of the partitions on a shard. */
#include "broker/monitoring/scrape_inside.h"

/* Logs open on first use, and only then know their size. A scrape opens this many. */
#define LOGS_OPENED_MAX 128u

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
    if (!replica->began) return;
    int64_t end = log_high_watermark(replica->log);
    scrape_max(scrape, COLLECTED_LAST_STABLE_OFFSET_LAG_MAX,
               (double)(end - log_last_stable(replica->log)));
    /* A new leader's high watermark may be below its predecessor's. */
    if (!replica->replicated || end >= partition_leader_epoch_start(replica->state))
        partition->high_watermark = end;
}

static void read_size(struct scrape *scrape, struct log *log, struct scrape_topic *topic)
{
    bool known = log_is_ready(log) || !log_has_files(log);
    if (!known && scrape->logs_opened++ < LOGS_OPENED_MAX) known = log_open(log) == LOG_OK;
    if (known)
        topic->size_bytes += log_size_bytes(log);
    else
        topic->size_unknown = true;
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
    partition->topic->replicas++;
    partition->topic->under_replicated +=
        scrape->replicas.under_replicated - before.under_replicated;
    if (scrape->replicas.leaders > before.leaders) read_leader(scrape, replica, partition);
    if (scrape->replicas.offline == before.offline)
        read_size(scrape, replica->log, partition->topic);
}

bool scrape_replicas(struct scrape *scrape)
{
    return scrape_sweep(scrape, &scrape->node->replicas->by_id, visit_replica);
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
