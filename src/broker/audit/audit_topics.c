/* audit_topics.c - the audit lines of changes to topics and their records. */
#include "broker/audit/audit_writer.h"
#include "gen/create_partitions_request.h"
#include "gen/create_partitions_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/delete_records_request.h"
#include "gen/delete_records_response.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "gen/tags/mirrored.h"
#include "gen/write_txn_markers_request.h"
#include "gen/write_txn_markers_response.h"

#define HIGH_WATERMARK (-1) /* As an offset in DeleteRecords. */

/* The response has the values that the cluster's defaults have led to. */
static void put_size(struct audit_writer *w,
                     const struct create_topics_request_creatable_topic *topic,
                     const struct create_topics_response *out)
{
    int32_t count = MAX(topic->num_partitions, topic->assignments.count);
    int32_t factor = topic->replication_factor;
    int64_t index = w->outcome == KAFKA_NONE ? audit_value(w, topic->name, 0) : -1;
    if (index >= 0) {
        count = MAX(count, out->topics.items[index].num_partitions);
        factor = MAX(factor, out->topics.items[index].replication_factor);
    }
    if (count > 0) audit_line_format(&w->line, " partition-count=%d", count);
    if (factor > 0) audit_line_format(&w->line, " replication-factor=%d", factor);
}

void audit_create_topics(struct audit_writer *w, const void *request, const void *response)
{
    const struct create_topics_request *in = request;
    const struct create_topics_response *out = response;
    if (in->validate_only) return;
    audit_foreach (result, out->topics)
        audit_result_with_value(w, (struct audit_result){result->name, 0, result->error_code,
                                                         result - out->topics.items});
    audit_foreach (topic, in->topics) {
        if (!audit_begin(w, audit_outcome(w, topic->name, 0))) continue;
        audit_line_field(&w->line, "topic", topic->name);
        put_size(w, topic, out);
        audit_foreach (config, topic->configs)
            audit_config(w, &(struct audit_config){IMAGE_RESOURCE_TOPIC, "set", config->name,
                                                   config->value});
    }
}

static void put_deletion(struct audit_writer *w, struct view name, struct uuid id, int16_t outcome)
{
    if (!audit_begin(w, outcome)) return;
    audit_line_field(&w->line, "topic", name);
    audit_id(w, "topic-id", id);
}

/* Only the response has the name of a topic that was deleted by its id. */
void audit_delete_topics(struct audit_writer *w, const void *request, const void *response)
{
    const struct delete_topics_request *in = request;
    const struct delete_topics_response *out = response;
    audit_foreach (result, out->responses)
        put_deletion(w, result->name, result->topic_id, result->error_code);
    if (out->responses.count > 0) return;
    audit_foreach (topic, in->topics)
        put_deletion(w, topic->name, topic->topic_id, AUDIT_UNKNOWN);
    audit_foreach (name, in->topic_names)
        put_deletion(w, *name, (struct uuid){{0}}, AUDIT_UNKNOWN);
}

void audit_create_partitions(struct audit_writer *w, const void *request, const void *response)
{
    const struct create_partitions_request *in = request;
    const struct create_partitions_response *out = response;
    if (in->validate_only) return;
    audit_foreach (result, out->results)
        audit_result(w, result->name, 0, result->error_code);
    audit_foreach (topic, in->topics) {
        if (!audit_begin(w, audit_outcome(w, topic->name, 0))) continue;
        audit_line_field(&w->line, "topic", topic->name);
        audit_line_format(&w->line, " partition-count=%d", topic->count);
    }
}

void audit_delete_records(struct audit_writer *w, const void *request, const void *response)
{
    const struct delete_records_request *in = request;
    const struct delete_records_response *out = response;
    if (mirrored_deletion_present(in->tags)) audit_note_mirror(w);
    audit_foreach (topic, out->topics)
        audit_foreach (result, topic->partitions)
            audit_result_with_value(w, (struct audit_result){topic->name, result->partition_index,
                                                             result->error_code,
                                                             result->low_watermark});
    audit_foreach (topic, in->topics)
        audit_foreach (partition, topic->partitions)
            if (audit_partition(w, topic->name, partition->partition_index, "offsets"))
                audit_line_format(&w->line, ":%lld", (long long)partition->offset);
    audit_end(w);
    audit_line_format(&w->context, " effect=true");
    audit_foreach (topic, in->topics)
        audit_foreach (partition, topic->partitions) {
            if (partition->offset != HIGH_WATERMARK) continue;
            int64_t start = audit_value(w, topic->name, partition->partition_index);
            if (start > 0 && audit_partition(w, topic->name, partition->partition_index, "offsets"))
                audit_line_format(&w->line, ":%lld", (long long)start);
        }
}

/* An administrator aborts a hanging transaction. */
void audit_write_txn_markers(struct audit_writer *w, const void *request, const void *response)
{
    const struct write_txn_markers_request *in = request;
    const struct write_txn_markers_response *out = response;
    audit_foreach (marker, out->markers)
        audit_foreach (topic, marker->topics)
            audit_foreach (result, topic->partitions)
                audit_result(w, topic->name, result->partition_index, result->error_code);
    audit_foreach (marker, in->markers) {
        audit_line_truncate(&w->context, 0);
        audit_line_format(&w->context, " producer-id=%lld marker=%s",
                          (long long)marker->producer_id,
                          marker->transaction_result ? "commit" : "abort");
        audit_foreach (topic, marker->topics)
            audit_foreach (partition, topic->partition_indexes)
                (void)audit_partition(w, topic->name, *partition, "partitions");
    }
}
