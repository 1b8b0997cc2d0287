/* restore_origin.c - checks that a topic has the archived records, if it has another id or may have
 * been demoted since.
 *
 * A finished restore or mirror leaves no note of its source, so the records decide. Each partition
 * is compared at the last record that a group has consumed, or at the nearest that both still have.
 */
#include "admin/partition_io.h"
#include "base/copy_ranges.h"
#include "copy/restore/restore_inside.h"
#include "gen/fetch_response.h"
#include "record/batch.h"

#define FETCH_BYTES   (1 << 20)
#define FETCH_BY_NAME 12

/* A topic has the highest of its partitions' results. */
enum origin { ORIGIN_UNKNOWN, ORIGIN_SAME, ORIGIN_OTHER };

struct search {
    struct archive_source from;
    struct copier_destination base;
    struct brokers *brokers;
    struct backup_state state; /* The topics to compare. */
    enum origin *origins;      /* Parallel to those. */
    struct offset_rows *rows;  /* With the offset to compare as `target`, or -1. */
};

/* NULL if no group has an offset there. */
static const struct offset_row *row_of(const struct search *search,
                                       const struct backup_chunk *chunk)
{
    return offsets_row_of(search->rows, backup_find_topic(&search->state, chunk->topic)->target,
                          (int32_t)chunk->partition);
}

static bool is_wanted(struct archive_source *from, const struct backup_chunk *chunk)
{
    const struct offset_row *row = row_of(container_of(from, struct search, from), chunk);
    return row != NULL && chunk->start <= row->target && row->target < chunk->end;
}

static bool ignore_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    return true;
}

static struct view records_of(struct view batch)
{
    return view_of(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES);
}

/* A copy has other producer ids and leader epochs, and a marker may have another outcome. */
static enum origin compare_batches(struct view archived, struct view present, int64_t offset)
{
    struct batch_scan ours = batch_scan_of(archived);
    struct batch_scan theirs = batch_scan_of(present);
    struct batch_header a;
    struct batch_header b = {.base_offset = -1};
    struct view a_batch;
    struct view b_batch = VIEW_EMPTY;
    enum origin origin = ORIGIN_UNKNOWN;
    while (batch_next(&ours, &a, &a_batch)) {
        if (a.magic < 2 || a.record_count == 0 || batch_last_offset(&a) < offset) continue;
        while (b.base_offset < a.base_offset)
            if (!batch_next(&theirs, &b, &b_batch)) return ORIGIN_OTHER;
        if (b.magic == 2 && b.base_offset == a.base_offset && b.max_timestamp == a.max_timestamp &&
            ((a.attributes & b.attributes & BATCH_CONTROL) != 0 ||
             view_equal(records_of(a_batch), records_of(b_batch))))
            return ORIGIN_SAME;
        origin = ORIGIN_OTHER;
    }
    return origin;
}

/* `*out` is valid until the next request. */
static enum copy_result fetch(struct brokers *brokers,
                              const struct offset_row *row,
                              struct view *out)
{
    struct fetch_request request;
    struct fetch_request_fetch_topic topic;
    struct fetch_request_fetch_partition partition;
    partition_io_begin_fetch(&request, &topic, &partition);
    request.max_wait_ms = brokers->talk.timeout_ms / 4;
    partition_io_add_fetch(&request,
                           (struct partition_fetch){row->topic, .partition = row->partition,
                                                    .leader_epoch = -1, .offset = row->target,
                                                    .max_bytes = FETCH_BYTES});
    const struct fetch_response *response =
        brokers_ask(brokers, row->leader, &wire_fetch_request, &request, FETCH_BY_NAME);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (in, response->responses)
        backup_foreach (data, in->partitions) {
            *out = data->records;
            if (data->error_code != KAFKA_NONE || out->size > 0)
                return brokers_check(brokers, data->error_code, VIEW_NULL, "fetch from %.*s-%d",
                                     VIEW_ARG(row->topic), row->partition);
        }
    return brokers_later(brokers, "the cluster sends no records at offset %lld of %.*s-%d",
                         (long long)row->target, VIEW_ARG(row->topic), row->partition);
}

enum copy_result restore_find_records(struct brokers *brokers, struct offset_row row, bool *found)
{
    *found |= row.start > row.target;
    while (!*found && row.target < row.end) {
        struct view batches = VIEW_EMPTY;
        struct view batch;
        struct batch_header header;
        int64_t first = row.target;
        enum copy_result result = fetch(brokers, &row, &batches);
        if (result != COPY_OK) return result;
        for (struct batch_scan scan = batch_scan_of(batches); batch_next(&scan, &header, &batch);) {
            *found |= (header.attributes & BATCH_CONTROL) == 0;
            row.target = batch_last_offset(&header) + 1;
        }
        if (row.target <= first)
            return brokers_later(brokers, "the cluster sends no batch at offset %lld of %.*s-%d",
                                 (long long)first, VIEW_ARG(row.topic), row.partition);
    }
    return COPY_OK;
}

static enum copy_result compare_chunk(struct copier_destination *base,
                                      const struct backup_chunk *chunk,
                                      struct view batches)
{
    struct search *search = container_of(base, struct search, base);
    const struct backup_topic *topic = backup_find_topic(&search->state, chunk->topic);
    const struct offset_row *row = row_of(search, chunk);
    enum origin *known = &search->origins[topic - search->state.topics.items];
    struct view present = VIEW_EMPTY;
    enum copy_result result = fetch(search->brokers, row, &present);
    if (result != COPY_OK) return result;
    enum origin origin = compare_batches(batches, present, row->target);
    /* Compaction changes and removes batches. */
    if (origin == ORIGIN_SAME || !backup_has_policy(topic, "compact")) *known = MAX(*known, origin);
    return COPY_OK;
}

/* Sets the rows' `target`. False: no group has consumed a record of the topic. */
static bool choose_offsets(const struct backup_topic *topic, struct offset_rows *rows)
{
    bool is_consumed = false;
    backup_foreach (partition, topic->partitions) {
        struct offset_row *row =
            offsets_row_of(rows, topic->target, backup_index(topic, partition));
        if (row == NULL) continue;
        int64_t start = MAX(row->start, partition->start);
        row->target = MAX(row->committed - 1, start);
        if (row->target >= MIN(row->end, partition->end)) row->target = -1;
        is_consumed |= row->committed > 0;
    }
    return is_consumed;
}

static bool has_same_id(const struct talk *talk, const struct backup_topic *topic)
{
    const topic_metadata *present = talk_find_topic(talk, topic->target);
    return present != NULL && !uuid_is_zero(topic->id) && uuid_equal(present->topic_id, topic->id);
}

/* A demotion may replace records, and moves the topic to another range of leader epochs. */
static bool has_same_range(const struct talk *talk, const struct backup_topic *topic)
{
    backup_foreach (partition, topic->partitions) {
        const partition_metadata *present =
            talk_find_partition(talk, topic->target, backup_index(topic, partition));
        if (present != NULL &&
            copy_range_of(present->leader_epoch) != copy_range_of((int32_t)partition->leader_epoch))
            return false;
    }
    return true;
}

static enum copy_result report_origins(struct copy_job *job, const struct search *search)
{
    int code = JOB_OK;
    backup_foreach (topic, search->state.topics) {
        enum origin origin = search->origins[topic - search->state.topics.items];
        bool is_same_topic = has_same_id(&search->brokers->talk, topic);
        if (is_same_topic && origin == ORIGIN_OTHER)
            code = copy_fail(
                job,
                "a demotion has replaced records of topic \"%.*s\" since the restore point, so the offsets do not fit it",
                VIEW_ARG(topic->target));
        else if (!is_same_topic && origin != ORIGIN_SAME)
            code = copy_fail(job, "topic \"%.*s\" has another id than in the restore point, and %s",
                             VIEW_ARG(topic->target),
                             origin == ORIGIN_OTHER
                                 ? "other records, so the offsets do not fit it"
                                 : "no record shows that it is a copy of that topic");
    }
    if (code == JOB_OK) return COPY_OK;
    copy_hint(job,
              "choose a --point with the records that it has now, or use --exclude-topic TOPIC");
    return COPY_FAILED;
}

static enum copy_result compare_topics(struct restore *restore, struct search *search)
{
    struct copier copier = restore->copier;
    BACKUP_ARRAY(&restore->brokers.talk.arena, search->origins, search->state.topics.count);
    search->from.state = &search->state;
    search->from.wants = is_wanted;
    search->from.accepts_loss = ignore_loss;
    copier.destination = &search->base;
    if (!archive_source_select(&search->from)) return COPY_FAILED;
    enum copy_result result = archive_source_copy(&search->from, &copier);
    copy_hide_progress(restore->job);
    return result;
}

enum copy_result restore_compare_batches(struct restore *restore,
                                         const struct backup_topic *topic,
                                         struct offset_rows *rows,
                                         bool *differs)
{
    struct search search = {restore->from, .base.write = compare_chunk,
                            .brokers = &restore->brokers, .rows = rows};
    *BACKUP_ADD(&restore->brokers.talk.arena, search.state.topics) = *topic;
    enum copy_result result = compare_topics(restore, &search);
    *differs = result == COPY_OK && search.origins[0] != ORIGIN_SAME;
    return result;
}

enum copy_result restore_check_origins(struct restore *restore, struct offset_rows *rows)
{
    struct talk *talk = &restore->brokers.talk;
    struct search search = {restore->from, .base.write = compare_chunk,
                            .brokers = &restore->brokers, .rows = rows};
    backup_foreach (topic, restore->state.topics) {
        bool is_same = has_same_id(talk, topic) && has_same_range(talk, topic);
        if (!is_same && choose_offsets(topic, rows))
            *BACKUP_ADD(&talk->arena, search.state.topics) = *topic;
    }
    if (search.state.topics.count == 0) return COPY_OK;
    enum copy_result result = compare_topics(restore, &search);
    return result == COPY_OK ? report_origins(restore->job, &search) : result;
}
