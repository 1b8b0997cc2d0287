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

/* The groups of one coordinator. */
struct coordinated {
    struct offsets_group *groups;
    uint32_t count;
};

/* Share groups are at the end. */
static bool fetch_offsets(struct talk *talk,
                          int32_t broker,
                          struct coordinated all,
                          uint32_t share_count)
{
    uint32_t first_share = all.count - share_count;
    bool complete = offsets_fetch_groups(talk, broker, all.groups, first_share);
    for (uint32_t i = first_share; i < all.count; i++) {
        struct group_description group = {.type = VIEW("share"), .coordinator = broker};
        const char *name = group_name(talk, all.groups[i].id);
        complete = name != NULL && group_fetch_offsets(talk, name, &group) && complete;
        all.groups[i].rows = group.offsets;
    }
    return complete;
}

/* False: an error was reported. */
static bool read_groups(struct talk *talk, int32_t broker, struct coordinated *out)
{
    struct list_groups_request request = {0};
    struct talk_question question = {&wire_list_groups_request, &request, 5, NULL};
    char what[64];
    (void)snprintf(what, sizeof(what), "the groups of broker %d are missing", broker);
    const struct list_groups_response *response =
        talk_require(talk, TALK_BROKER(broker), what, &question);
    if (response == NULL) return false;
    uint32_t count = (uint32_t)MAX(response->groups.count, 0);
    out->groups = talk_get(talk, count * sizeof(*out->groups));
    if (out->groups == NULL) return false;
    out->count = count;
    uint32_t share_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool share = view_is(response->groups.items[i].protocol_type, "share");
        share_count += share;
        out->groups[share ? count - share_count : i - share_count].id =
            response->groups.items[i].group_id;
    }
    return fetch_offsets(talk, broker, *out, share_count);
}

/* -1: unknown. An offset can outlive its topic for a moment, and then has no lag. */
static int64_t lag_of(struct talk *talk,
                      const struct activity_sample *sample,
                      const struct offset_rows *rows)
{
    int64_t total = 0;
    for (const struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        if (row->committed < 0 || talk_find_partition(talk, row->topic, row->partition) == NULL)
            continue;
        const struct offset_row *log = offsets_row_of(&sample->ends, row->topic, row->partition);
        if (log == NULL || log->end < 0) return -1;
        /* A share group acknowledges in any order, so its coordinator computes the lag. */
        int64_t lag = row->lag >= 0 ? row->lag : MAX(log->end - row->committed, 0);
        total += MIN(lag, INT64_MAX - total);
    }
    return total;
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

static bool set_lags(struct talk *talk,
                     struct activity_sample *sample,
                     const struct coordinated *by_broker)
{
    const struct coordinated *end = by_broker + sample->metadata->brokers.count;
    struct activity_groups *out = &sample->groups;
    size_t count = 0;
    for (const struct coordinated *each = by_broker; each < end; each++)
        count += each->count;
    out->items = talk_get(talk, count * sizeof(*out->items));
    out->time_ms = sample->ends_ms;
    if (out->items == NULL) return false;
    for (const struct coordinated *each = by_broker; each < end; each++)
        for (uint32_t i = 0; i < each->count; i++)
            if (each->groups[i].rows.count > 0)
                out->items[out->count++] = (struct activity_group){
                    each->groups[i].id, lag_of(talk, sample, &each->groups[i].rows), NAN};
    activity_groups_sort(out);
    return true;
}

/* ---- logs ------------------------------------------------------------------------------------ */

/* A partition without a leader that responds is left out, because it would be waited for. */
static bool want_group_ends(struct talk *talk,
                            struct activity_sample *sample,
                            const struct coordinated *coordinated)
{
    for (uint32_t g = 0; g < coordinated->count; g++) {
        const struct offset_rows *rows = &coordinated->groups[g].rows;
        for (const struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
            const partition_metadata *p = talk_find_partition(talk, row->topic, row->partition);
            if (p != NULL &&
                activity_reading_of(sample, p->leader_id).source != ACTIVITY_NO_RESPONSE &&
                offsets_add(talk, &sample->ends, row->topic, row->partition) == NULL)
                return false;
        }
    }
    return true;
}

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
    struct coordinated *groups = talk_get(talk, count * sizeof(*groups));
    if (sample == NULL || readings == NULL || groups == NULL) return NULL;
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
    for (size_t i = 0; (parts & ACTIVITY_WITH_GROUPS) != 0 && i < count; i++) {
        if (readings[i].source == ACTIVITY_NO_RESPONSE) continue;
        sample->complete &= read_groups(talk, metadata->brokers.items[i].node_id, &groups[i]);
        if (!want_group_ends(talk, sample, &groups[i])) return NULL;
    }
    if (!read_ends(talk, sample) || !set_lags(talk, sample, groups)) return NULL;
    /* Without the permission, each attempt would add a line to the audit log. */
    bool with_sizes = (parts & ACTIVITY_WITH_SIZES) != 0 && sample->sees_cluster;
    return !with_sizes || read_sizes(talk, sample) ? sample : NULL;
}
