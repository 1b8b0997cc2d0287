/* scrape_exporter.c - a finished scrape under the names that the JMX exporter gives Kafka's. */
#include <inttypes.h>

#include "broker/monitoring/scrape_inside.h"

#define PARTITIONS_MAX 10000U

static const struct exported {
    enum collected metric;
    const char *name;
    const char *labels; /* Constant ones, in braces; or empty. */
    const char *kind;
    bool labelled;
} exported[] = {
#define EXPORTED(id, name, labels, kind, labelled) {COLLECTED_##id, name, labels, kind, labelled},
#include "gen/exported_metrics.inc"
#undef EXPORTED
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Dashboards sum over nodes, so a node reports only what Kafka reports in its roles. */
static bool node_has(const struct scrape *scrape, const char *name)
{
    if (has_prefix(name, "kafka_controller_")) return !scrape->broker_only;
    return !scrape->controller_only || has_prefix(name, "kafka_server_raftmetrics_");
}

static bool topic_has_traffic(const void *entry)
{
    return ((const struct scrape_topic *)entry)->traffic_shards > 0;
}

static bool size_is_known(const void *entry)
{
    return ((const struct scrape_partition *)entry)->size_known;
}

static void put_topic_traffic(struct scrape *scrape, const struct exported *row, struct out *out)
{
    struct scrape_selection topics =
        scrape_select(scrape, &scrape->topics, topic_has_traffic, SCRAPE_TOPICS_MAX);
    for (uint32_t i = 0; i < topics.count; i++) {
        const struct scrape_topic *topic = topics.entries[i];
        uint64_t value = topic->traffic.consumed_bytes;
        if (row->metric == COLLECTED_PRODUCED_BYTES) value = topic->traffic.produced_bytes;
        if (row->metric == COLLECTED_PRODUCED_RECORDS) value = topic->traffic.produced_records;
        out_format(out, "%s{topic=\"%.*s\"} %" PRIu64 "\n", row->name, (int)topic->node.key.size,
                   (const char *)topic->node.key.data, value);
    }
}

static void put_partition_sizes(struct scrape *scrape, const struct exported *row, struct out *out)
{
    struct scrape_selection partitions =
        scrape_select(scrape, &scrape->partitions, size_is_known, PARTITIONS_MAX);
    for (uint32_t i = 0; i < partitions.count; i++) {
        const struct scrape_partition *partition = partitions.entries[i];
        struct view topic = partition->topic->node.key;
        out_format(out, "%s{topic=\"%.*s\",partition=\"%d\"} %" PRIu64 "\n", row->name,
                   (int)topic.size, (const char *)topic.data, partition->index,
                   partition->size_bytes);
    }
}

static void put_request_counts(const struct scrape *scrape,
                               const struct exported *row,
                               struct out *out)
{
    for (int key = 0; key < LATENCY_APIS; key++) {
        uint64_t count = 0;
        for (uint32_t i = 0; i < HISTOGRAM_BUCKETS; i++)
            count += scrape->requests[key].counts[i];
        if (count > 0)
            out_format(out, "%s{request=\"%s\"} %" PRIu64 "\n", row->name,
                       wire_api((int16_t)key)->name, count);
    }
}

bool scrape_print_exported(struct scrape *scrape, bool restricted, struct out *out)
{
    assert(scrape->done);
    scrape_replicas_finish(scrape);
    for (size_t i = 0; i < ARRAY_SIZE(exported); i++) {
        const struct exported *row = &exported[i];
        if (!node_has(scrape, row->name)) continue;
        out_format(out, "# TYPE %s %s\n", row->name, row->kind);
        if (!row->labelled)
            out_format(out, "%s%s %.15g\n", row->name, row->labels, scrape->values[row->metric]);
        if (row->metric == COLLECTED_REQUEST_DURATION_SECONDS) put_request_counts(scrape, row, out);
        if (restricted) continue;
        if (row->metric == COLLECTED_TOPIC_SIZE_BYTES) put_partition_sizes(scrape, row, out);
        if (row->metric == COLLECTED_PRODUCED_BYTES || row->metric == COLLECTED_PRODUCED_RECORDS ||
            row->metric == COLLECTED_CONSUMED_BYTES)
            put_topic_traffic(scrape, row, out);
    }
    return !scrape->arena.failed && !out->failed;
}
