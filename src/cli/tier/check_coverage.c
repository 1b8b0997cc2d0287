/* check_coverage.c - see check_coverage.h.
 *
 * A copy is recorded before its local segment goes, and the log start offset moves before a remote
 * one does. So reading the local start, the metadata and the log start in this order finds no gap
 * that is not there. */
#include "cli/tier/check_coverage.h"

#include "base/sort.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"

enum { EPOCH_REQUEST_VERSION_MAX = 4 };

struct survey {
    struct check_coverage *out;
    struct check_gap **last_gap;
    struct catalog *catalog;
    struct talk *talk;
    /* Of the partition in progress: */
    struct offset_row *row;
    int32_t asked_epoch; /* -1: none yet. */
    int64_t asked_epoch_end;
};

struct span {
    int64_t first, end;
};

static bool out_of_memory(const struct survey *s)
{
    (void)cli_fail(s->talk->cli, CLI_FAILED, "out of memory");
    return false;
}

static bool has_finished_segment(const struct catalog_partition *partition)
{
    const struct catalog_segment *segment = partition == NULL ? NULL : partition->first;
    while (segment != NULL && segment->segment.state != REMOTE_COPY_FINISHED)
        segment = segment->next;
    return segment != NULL;
}

static struct catalog_partition *recorded(const struct survey *s,
                                          const topic_metadata *topic,
                                          int32_t index)
{
    return topic == NULL
               ? NULL
               : catalog_partition(s->catalog,
                                   &(struct remote_partition){topic->name, topic->topic_id, index});
}

/* Also the topics without remote metadata, which may have been lost. */
static bool add_rows(const struct survey *s, struct offset_rows *rows, const char *chosen)
{
    for (int32_t t = 0; t < s->talk->metadata->topics.count; t++) {
        const topic_metadata *topic = &s->talk->metadata->topics.items[t];
        if (chosen != NULL && !view_is(topic->name, chosen)) continue;
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const partition_metadata *p = &topic->partitions.items[i];
            if ((p->leader_id >= 0 ||
                 has_finished_segment(recorded(s, topic, p->partition_index))) &&
                offsets_add(s->talk, rows, topic->name, p->partition_index) == NULL)
                return false;
        }
    }
    offsets_sort(rows);
    return true;
}

/* ---- the leader's history -------------------------------------------------------------------- */

static int16_t ask_epoch_end(struct survey *s, int32_t epoch)
{
    struct offset_for_leader_epoch_request_offset_for_leader_partition partition = {
        .partition = s->row->partition, .current_leader_epoch = -1, .leader_epoch = epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {
        .topic = s->row->topic, .partitions = {&partition, 1}
    };
    struct offset_for_leader_epoch_request request = {
        .replica_id = -2  /* Not a consumer. */, .topics = {&topic, 1}
    };
    struct talk_call call = {.to = TALK_LEADER(s->row->topic, s->row->partition)};
    call.question = (struct talk_question){&wire_offset_for_leader_epoch_request, &request,
                                           EPOCH_REQUEST_VERSION_MAX, NULL};
    const struct offset_for_leader_epoch_response *response = talk_try_call(s->talk, &call);
    s->row->leader = call.broker;
    if (call.error != KAFKA_NONE) return call.error;
    const struct offset_for_leader_epoch_response_epoch_end_offset *end =
        response->topics.items[0].partitions.items;
    s->asked_epoch_end = end->leader_epoch == epoch ? end->end_offset : -1;
    return end->error_code;
}

/* Where the epoch ends in the leader's log. -1: it has no such epoch, or the row has failed. */
static int64_t epoch_end(struct survey *s, int32_t epoch)
{
    if (s->row->error == KAFKA_NONE && epoch != s->asked_epoch) {
        s->asked_epoch = epoch;
        s->row->error = ask_epoch_end(s, epoch);
    }
    return s->row->error == KAFKA_NONE ? s->asked_epoch_end : -1;
}

/* The offset up to which the segment's records are the leader's. */
static int64_t served_end(struct survey *s, const struct remote_segment *segment)
{
    int64_t end = segment->offset_end;
    for (uint32_t i = segment->epoch_count; i-- > 0;) {
        int64_t start = MAX(segment->epochs[i].start, segment->offset_first);
        int64_t common_end = MIN(end, epoch_end(s, segment->epochs[i].epoch));
        if (common_end > start) return common_end;
        end = MIN(end, start);
    }
    return segment->offset_first;
}

/* ---- one partition --------------------------------------------------------------------------- */

static int compare_spans(const void *left, const void *right)
{
    const struct span *a = left;
    const struct span *b = right;
    return (a->first > b->first) - (a->first < b->first);
}

static bool add_gap(struct survey *s, int64_t first, int64_t end)
{
    if (first >= end) return true;
    struct check_gap *gap = arena_get(s->catalog->arena, sizeof(*gap));
    struct view topic = arena_copy(s->catalog->arena, s->row->topic);
    if (s->catalog->arena->failed) return out_of_memory(s);
    *gap = (struct check_gap){NULL, topic, s->row->partition, first, end};
    *s->last_gap = gap;
    s->last_gap = &gap->next;
    return true;
}

static bool add_gaps(struct survey *s, struct span *served, size_t count)
{
    int64_t covered_end = s->row->start;
    sort_items(served, count, sizeof(*served), compare_spans);
    for (size_t i = 0; i < count; i++) {
        if (!add_gap(s, covered_end, MIN(served[i].first, s->row->local_start))) return false;
        covered_end = MAX(covered_end, served[i].end);
    }
    return add_gap(s, covered_end, s->row->local_start);
}

static bool survey_partition(struct survey *s, const struct catalog_partition *partition)
{
    const struct offset_row *row = s->row;
    const struct catalog_segment *first = partition == NULL ? NULL : partition->first;
    size_t count = 0;
    for (const struct catalog_segment *c = first; c != NULL; c = c->next)
        count++;
    struct span *served = talk_get(s->talk, (count + 1) * sizeof(*served));
    struct span other = {INT64_MAX, 0};
    if (served == NULL) return false;
    count = 0;
    s->asked_epoch = -1;
    for (const struct catalog_segment *c = first; c != NULL; c = c->next) {
        const struct remote_segment *segment = &c->segment;
        if (segment->state != REMOTE_COPY_FINISHED || segment->offset_end <= row->start) continue;
        int64_t end = served_end(s, segment);
        if (end > segment->offset_first)
            served[count++] = (struct span){segment->offset_first, end};
        if (end < segment->offset_end)
            other = (struct span){MIN(other.first, end), MAX(other.end, segment->offset_end)};
    }
    if (row->error != KAFKA_NONE) return true;
    if (other.end > 0)
        cli_warn(
            s->talk->cli,
            "%.*s-%d: the store has offsets %lld to %lld of another history, which the leader does not serve; `dohle tier restore` can recover them",
            (int)row->topic.size, (const char *)row->topic.data, row->partition,
            (long long)other.first, (long long)other.end - 1);
    return add_gaps(s, served, count);
}

/* ---- topics that the cluster does not list --------------------------------------------------- */

static bool survey_absent_topics(struct survey *s, const char *chosen)
{
    const struct catalog_partition *asked = NULL;
    int16_t error = KAFKA_NONE;
    for (struct catalog_partition *p = s->catalog->first; p != NULL; p = p->next) {
        const topic_metadata *topic = talk_find_topic(s->talk, p->name.topic);
        if ((chosen != NULL && !view_is(p->name.topic, chosen)) ||
            (topic != NULL && uuid_equal(topic->topic_id, p->name.topic_id)))
            continue;
        if (topic != NULL) {
            error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* The name has been reused. */
            asked = NULL;
        } else if (asked == NULL || !view_equal(asked->name.topic, p->name.topic)) {
            if (!catalog_topic_error(s->talk, p->name.topic, &error)) return false;
            asked = p;
        }
        /* A restored controller lacks topics that nobody deleted. */
        if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && p->fence.topic_deleted)
            p->log_start = INT64_MAX;
        if (error != KAFKA_NONE && has_finished_segment(p))
            cli_warn(
                s->talk->cli, "%.*s-%d: %s", (int)p->name.topic.size,
                (const char *)p->name.topic.data, p->name.partition,
                error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                    ? "the store has segments of a topic id that the cluster does not know"
                    : "not checked for offsets without a segment, which needs the permission Describe on the topic");
    }
    return true;
}

bool check_coverage_read(struct check_coverage *out,
                         struct catalog *catalog,
                         struct talk *talk,
                         const char *topic)
{
    struct survey s = {.out = out, .last_gap = &out->gaps, .catalog = catalog, .talk = talk};
    struct offset_rows rows = {0};
    *out = (struct check_coverage){0};
    if (!add_rows(&s, &rows, topic) || !offsets_list(talk, &rows, OFFSETS_LOCAL_START) ||
        !catalog_read(catalog, talk) || !offsets_list(talk, &rows, OFFSETS_START))
        return false;
    for (s.row = rows.items; s.row < rows.items + rows.count; s.row++) {
        struct catalog_partition *partition =
            recorded(&s, talk_find_topic(talk, s.row->topic), s.row->partition);
        if (s.row->error == KAFKA_NONE && partition != NULL) partition->log_start = s.row->start;
        if (s.row->error == KAFKA_NONE && !survey_partition(&s, partition)) return false;
        if (!has_finished_segment(partition) || s.row->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            s.row->error = KAFKA_NONE;
    }
    out->incomplete = !offsets_report(talk, &rows);
    return survey_absent_topics(&s, topic);
}
