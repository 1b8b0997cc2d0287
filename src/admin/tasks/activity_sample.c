/* activity_sample.c - see activity_sample.h. */
#include "admin/tasks/activity_sample.h"

#include <math.h>
#include <stdio.h>

#include "base/sort.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/list_groups_request.h"

#define OPERATION_DESCRIBE 8

/* ---- brokers --------------------------------------------------------------------------------- */

struct activity_reading activity_reading_of(const struct activity_sample *sample, int32_t broker)
{
    for (int32_t i = 0; i < sample->metadata->brokers.count; i++)
        if (sample->metadata->brokers.items[i].node_id == broker) return sample->readings[i];
    return (struct activity_reading){ACTIVITY_NO_RESPONSE, VIEW_EMPTY};
}

static bool has_totals(struct reader report)
{
    struct activity_row row;
    while (activity_row_read(&report, &row))
        if (row.kind != ACTIVITY_SHARD) return row.kind == ACTIVITY_TOTAL;
    return false;
}

static bool lacks_topic_clients(struct activity_reading reading)
{
    if (reading.source != ACTIVITY_REPORT) return reading.source == ACTIVITY_LOGS;
    struct reader report = reader_of(reading.report);
    struct activity_row row;
    uint32_t counts[ACTIVITY_KINDS] = {0};
    while (activity_row_read(&report, &row))
        counts[row.kind]++;
    return counts[ACTIVITY_TOPIC] < counts[ACTIVITY_SHARD];
}

static const struct talk_call *ask_for_reports(struct talk *talk,
                                               const struct activity_sample *sample)
{
    struct describe_cluster_request request;
    wire_defaults(&wire_describe_cluster_request, &request);
    request.include_cluster_authorized_operations = true;
    request.tags = sample->request_tags;
    return talk_try_all(talk,
                        &(struct talk_question){&wire_describe_cluster_request, &request, 0, NULL});
}

static struct activity_reading read_broker(struct talk *talk,
                                           struct activity_sample *sample,
                                           const struct talk_call *call)
{
    struct reader report;
    if (call->failure == DIAL_LACKING) {
        sample->sees_cluster = true; /* Before Kafka 2.8 there is no way to ask. */
        return (struct activity_reading){ACTIVITY_LOGS, VIEW_EMPTY};
    }
    const struct describe_cluster_response *response = call->response;
    if (response == NULL) {
        talk_report(talk, TALK_ERROR, "the load of broker %d is missing: %s", call->to.number,
                    call->problem);
        sample->complete = false;
        return (struct activity_reading){ACTIVITY_NO_RESPONSE, VIEW_EMPTY};
    }
    if (!activity_entries_find(response->tags, &report)) {
        sample->sees_cluster |=
            (response->cluster_authorized_operations & (1 << OPERATION_DESCRIBE)) != 0;
        return (struct activity_reading){ACTIVITY_LOGS, VIEW_EMPTY};
    }
    sample->sees_cluster |= has_totals(report);
    return (struct activity_reading){ACTIVITY_REPORT,
                                     view_of(report.at, (uint32_t)reader_left(&report))};
}

/* ---- groups ---------------------------------------------------------------------------------- */

struct listed_groups {
    struct group_description *items;
    size_t count;
};

/* False: an error was reported. */
static bool list_groups(struct talk *talk, int32_t broker, struct listed_groups *list)
{
    struct list_groups_request request = {0};
    struct talk_question question = {&wire_list_groups_request, &request, 5, NULL};
    char what[64];
    (void)snprintf(what, sizeof(what), "the groups of broker %d are missing", broker);
    const struct list_groups_response *response =
        talk_require(talk, TALK_BROKER(broker), what, &question);
    if (response == NULL) return false;
    size_t more = (size_t)MAX(response->groups.count, 0);
    struct group_description *grown = talk_get(talk, (list->count + more) * sizeof(*grown));
    if (grown == NULL) return false;
    if (list->count > 0) memcpy(grown, list->items, list->count * sizeof(*grown));
    list->items = grown;
    for (size_t i = 0; i < more; i++)
        grown[list->count++] = group_of_listed(&response->groups.items[i], broker);
    return true;
}

/* A partition without a leader that responds would be waited for. */
static void skip_silent_leaders(struct talk *talk,
                                const struct activity_sample *sample,
                                struct offset_rows *rows)
{
    for (struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        const partition_metadata *p = talk_find_partition(talk, row->topic, row->partition);
        if (p != NULL && activity_reading_of(sample, p->leader_id).source == ACTIVITY_NO_RESPONSE)
            row->error = KAFKA_LEADER_NOT_AVAILABLE;
    }
}

static int compare_groups(const void *a, const void *b)
{
    return view_compare(((const struct activity_group *)a)->group,
                        ((const struct activity_group *)b)->group);
}

void activity_groups_sort(struct activity_groups *groups)
{
    sort_items(groups->items, groups->count, sizeof(*groups->items), compare_groups);
}

static struct activity_group figures_of(const struct group_description *d)
{
    struct group_lag lag = group_total_lag(&d->offsets);
    return (struct activity_group){.group = d->id,
                                   .lag = lag.unknown > 0 || lag.never_committed ? -1 : lag.records,
                                   .growth_per_s = NAN,
                                   .lag_seconds = group_lag_seconds(group_oldest(d))};
}

/* False: out of memory. */
static bool read_groups(struct talk *talk, struct activity_sample *sample)
{
    struct listed_groups list = {.items = talk_get(talk, 0)};
    struct activity_groups *out = &sample->groups;
    for (int32_t i = 0; i < sample->metadata->brokers.count; i++)
        if (sample->readings[i].source != ACTIVITY_NO_RESPONSE)
            sample->complete &=
                list_groups(talk, sample->metadata->brokers.items[i].node_id, &list);
    sample->complete &= group_load_many(talk, list.items, list.count, true);
    for (size_t i = 0; i < list.count; i++)
        skip_silent_leaders(talk, sample, &list.items[i].offsets);
    out->time_ms = talk_now_ms(talk);
    out->items = talk_get(talk, list.count * sizeof(*out->items));
    if (out->items == NULL || !group_load_ages(talk, list.items, list.count, GROUP_BRIEF_AGES))
        return false;
    for (size_t i = 0; i < list.count; i++)
        if (list.items[i].offsets.count > 0) out->items[out->count++] = figures_of(&list.items[i]);
    activity_groups_sort(out);
    return true;
}

/* ---- logs ------------------------------------------------------------------------------------ */

static bool read_ends(struct talk *talk, struct activity_sample *sample)
{
    for (int32_t t = 0; t < sample->metadata->topics.count; t++) {
        const topic_metadata *topic = &sample->metadata->topics.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const partition_metadata *p = &topic->partitions.items[i];
            if (activity_reading_of(sample, p->leader_id).source == ACTIVITY_LOGS &&
                offsets_add(talk, &sample->ends, topic->name, p->partition_index) == NULL)
                return false;
        }
    }
    offsets_sort(&sample->ends);
    int64_t start_ms = talk_now_ms(talk);
    bool listed = offsets_list(talk, &sample->ends, OFFSETS_END);
    sample->ends_ms = (start_ms + talk_now_ms(talk)) / 2;
    return listed;
}

static bool read_sizes(struct talk *talk, struct activity_sample *sample)
{
    size_t count = (size_t)MAX(sample->metadata->topics.count, 0);
    sample->usages = talk_get(talk, count * sizeof(*sample->usages));
    if (sample->usages == NULL) return false;
    for (size_t i = 0; i < count; i++)
        sample->usages[i].topic = &sample->metadata->topics.items[i];
    int64_t start_ms = talk_now_ms(talk);
    bool read = topic_usage_try_sizes(talk, sample->usages, count);
    sample->sizes_ms = (start_ms + talk_now_ms(talk)) / 2;
    return read;
}

/* ---- a sample -------------------------------------------------------------------------------- */

const struct activity_sample *activity_sample(struct talk *talk, unsigned parts, struct view topic)
{
    const struct metadata_response *metadata = talk->metadata;
    size_t count = (size_t)MAX(metadata->brokers.count, 0);
    struct activity_sample *sample = talk_get(talk, sizeof(*sample));
    struct activity_reading *readings = talk_get(talk, count * sizeof(*readings));
    if (sample == NULL || readings == NULL) return NULL;
    *sample = (struct activity_sample){.metadata = metadata,
                                       .readings = readings,
                                       .start_ms = talk_now_ms(talk),
                                       .wall_ms = talk_wall_ms(talk),
                                       .has_topic_clients = topic.size > 0,
                                       .complete = true};
    sample->request_tags = activity_request_encode(&talk->arena, topic);
    if (sample->request_tags.null) return NULL;
    const struct talk_call *calls = ask_for_reports(talk, sample);
    if (calls == NULL) return NULL;
    for (size_t i = 0; i < count; i++) {
        readings[i] = read_broker(talk, sample, &calls[i]);
        if (readings[i].source == ACTIVITY_LOGS) parts |= ACTIVITY_WITH_SIZES;
        sample->has_topic_clients = sample->has_topic_clients && !lacks_topic_clients(readings[i]);
    }
    sample->groups = (struct activity_groups){talk_get(talk, 0), 0, sample->start_ms};
    if ((parts & ACTIVITY_WITH_GROUPS) != 0 && !read_groups(talk, sample)) return NULL;
    if (sample->groups.items == NULL || !read_ends(talk, sample)) return NULL;
    /* Without the permission, each attempt would add a line to the audit log. */
    bool with_sizes = (parts & ACTIVITY_WITH_SIZES) != 0 && sample->sees_cluster;
    return !with_sizes || read_sizes(talk, sample) ? sample : NULL;
}
