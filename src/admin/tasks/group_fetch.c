/* group_fetch.c - finds the records of core/record_times.h with Fetch requests, where the leader is
 * Apache Kafka or an older release. See group_times.h.
 *
 * A request has one offset of each partition. Only its first partition is sure to get a batch, so
 * the others ask for more bytes each time that they get none. */
#include "admin/partition_io.h"
#include "admin/tasks/group_times.h"
#include "core/record_times.h"
#include "gen/metadata_request.h"
#include "record/batch.h"
#include "text/view_text.h"

#define FETCH_VERSION  12 /* The last with topic names. */
#define FETCH_WAIT_MS  100
#define FIRST_BYTES    (4 << 10)
#define RESPONSE_BYTES (4 << 20)
#define MISSES_MAX     8
#define OPERATION_READ 3

/* Pages and `dohle top` repeat the work every few seconds. */
#define BRIEF_BYTES (16 << 20)
#define BRIEF_MS    500

struct fetcher {
    struct talk *talk;
    struct group_time *times, *end;
    struct arena scratch; /* Of one request. */
    struct compress_work work;
    int64_t left_bytes, until_ms;
};

static void finish(struct group_time *time, int64_t timestamp_ms)
{
    time->timestamp_ms = timestamp_ms;
    time->to_fetch = false;
}

/* ---- permissions ----------------------------------------------------------------------------- */

static void leave_out(struct fetcher *f, struct view topic, enum group_detail detail)
{
    for (struct group_time *time = f->times; time < f->end; time++)
        if (view_equal(time->log->topic, topic)) time->to_fetch = false;
    if (detail == GROUP_AGES)
        talk_report(f->talk, TALK_WARNING,
                    "the lag in seconds needs Read on the topic \"%.*s\", because its leader runs "
                    "Apache Kafka or an older release",
                    VIEW_ARG(topic));
}

/* The broker would log each fetch that it denies. */
static void leave_out_denied(struct fetcher *f, enum group_detail detail)
{
    struct metadata_request request;
    wire_defaults(&wire_metadata_request, &request);
    request.allow_auto_topic_creation = false;
    request.include_topic_authorized_operations = true;
    request.topics.items =
        arena_get(&f->scratch, (size_t)(f->end - f->times) * sizeof(*request.topics.items));
    if (request.topics.items == NULL ||
        talk_versions(f->talk, TALK_ANY, &wire_metadata_request).max < 8)
        return;
    request.topics.count = 0;
    struct view last = VIEW_EMPTY;
    for (const struct group_time *time = f->times; time < f->end; time++)
        if (time->to_fetch && !view_equal(time->log->topic, last))
            request.topics.items[request.topics.count++].name = last = time->log->topic;
    const struct metadata_response *response =
        talk_try_briefly(f->talk, &(struct talk_question){&wire_metadata_request, &request,
                                                          TALK_METADATA_VERSION, NULL});
    for (int32_t i = 0; response != NULL && i < response->topics.count; i++) {
        int32_t operations = response->topics.items[i].topic_authorized_operations;
        if (operations >= 0 && (operations & (1 << OPERATION_READ)) == 0)
            leave_out(f, response->topics.items[i].name, detail);
    }
}

/* ---- responses ------------------------------------------------------------------------------- */

/* A marker ends its producer's entries, so that the producer's later batches count again. */
static bool is_skipped(struct fetch_response_partition_data *data,
                       const struct batch_header *header)
{
    bool control = (header->attributes & BATCH_CONTROL) != 0;
    if ((header->attributes & BATCH_TRANSACTIONAL) == 0) return control;
    for (int32_t i = 0; i < data->aborted_transactions.count; i++) {
        auto aborted = &data->aborted_transactions.items[i];
        if (aborted->producer_id != header->producer_id ||
            aborted->first_offset > header->base_offset)
            continue;
        if (!control) return true;
        aborted->producer_id = BATCH_NO_PRODUCER;
    }
    return control;
}

static void take_partition(struct fetcher *f,
                           struct group_time *time,
                           struct fetch_response_partition_data *data)
{
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    f->left_bytes -= data->records.size;
    if (data->error_code != KAFKA_NONE) finish(time, RECORD_TIME_UNKNOWN);
    while (time->to_fetch && batch_next(&scan, &header, &batch)) {
        struct record_spot spot = {.offset = -1};
        if (batch_last_offset(&header) < time->next) continue;
        if (!is_skipped(data, &header) &&
            record_find_time(&f->work, batch, INT64_MIN, time->next, &spot) != RECORD_OK)
            finish(time, RECORD_TIME_UNKNOWN);
        else if (spot.offset >= 0)
            finish(time, MAX(spot.timestamp_ms, RECORD_TIME_UNKNOWN));
        time->next = batch_last_offset(&header) + 1;
        time->misses = 0;
    }
    if (time->to_fetch && time->next >= time->log->end) finish(time, RECORD_TIME_NONE);
    time->is_unstable |= data->last_stable_offset >= 0 && time->next >= data->last_stable_offset;
}

/* A broker responds in the order of the request, except for partitions with errors. */
static void take_response(struct fetcher *f,
                          const struct fetch_response *response,
                          struct group_time **sent,
                          uint32_t count)
{
    uint32_t at = 0;
    for (int32_t t = 0; t < response->responses.count; t++) {
        auto topic = &response->responses.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct fetch_response_partition_data *data = &topic->partitions.items[p];
            for (uint32_t tried = 0; tried < count; tried++, at = (at + 1) % count) {
                if (sent[at]->log->partition != data->partition_index ||
                    !view_equal(sent[at]->log->topic, topic->topic))
                    continue;
                take_partition(f, sent[at], data);
                break;
            }
        }
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Of `first` and the later offsets that can share its request. False: out of memory. */
static bool fetch(struct fetcher *f, struct group_time *first)
{
    size_t room = (size_t)(f->end - first);
    arena_reset(&f->scratch);
    struct fetch_request_fetch_topic *topics = arena_take(&f->scratch, room * sizeof(*topics));
    struct fetch_request_fetch_partition *partitions =
        arena_take(&f->scratch, room * sizeof(*partitions));
    struct group_time **sent = arena_take(&f->scratch, room * sizeof(struct group_time *));
    if (topics == NULL || partitions == NULL || sent == NULL) return false;
    struct fetch_request request;
    partition_io_begin_fetch(&request, topics, partitions);
    request.isolation_level = (int8_t)!first->is_unstable;
    request.max_wait_ms = FETCH_WAIT_MS;
    request.max_bytes = RESPONSE_BYTES;
    uint32_t count = 0;
    int64_t asked_bytes = 0;
    for (struct group_time *time = first; time < f->end && asked_bytes < RESPONSE_BYTES; time++) {
        const struct offset_row *log = time->log;
        if (!time->to_fetch || log->leader != first->log->leader ||
            time->is_unstable != first->is_unstable || (count > 0 && sent[count - 1]->log == log))
            continue;
        int32_t max_bytes = FIRST_BYTES << MIN(2 * time->misses, 8);
        time->misses++;
        partition_io_add_fetch(&request,
                               (struct partition_fetch){log->topic, .partition = log->partition,
                                                        .leader_epoch = -1, .offset = time->next,
                                                        .max_bytes = max_bytes});
        asked_bytes += max_bytes;
        sent[count++] = time;
    }
    struct talk_call call = {
        .to = TALK_BROKER(first->log->leader),
        .question = {&wire_fetch_request, &request, FETCH_VERSION, NULL},
        .arena = &f->scratch,
        .timeout_ms = MAX(f->until_ms - talk_now_ms(f->talk), BRIEF_MS),
        .long_poll_ms = FETCH_WAIT_MS,
        .attempts_max = 1
    };
    const struct fetch_response *response = talk_try_call(f->talk, &call);
    if (response != NULL) take_response(f, response, sent, count);
    if (first->misses >= MISSES_MAX) first->to_fetch = false;
    for (struct group_time *time = first; response == NULL && time < f->end; time++)
        if (time->log->leader == first->log->leader) time->to_fetch = false;
    for (uint32_t i = 0; i < count; i++)
        sent[i]->misses = MIN(sent[i]->misses, sent[i] == first ? MISSES_MAX : MISSES_MAX / 2);
    return true;
}

void group_fetch_times(struct talk *talk,
                       struct group_time *times,
                       size_t count,
                       enum group_detail detail)
{
    bool brief = detail != GROUP_AGES;
    struct fetcher f = {talk, times, times + count, .left_bytes = brief ? BRIEF_BYTES : INT64_MAX};
    arena_init(&f.scratch, talk->mem, 0);
    compress_work_init(&f.work, talk->mem);
    leave_out_denied(&f, detail);
    f.until_ms = talk_now_ms(talk) + (brief ? BRIEF_MS : talk_left_ms(talk) / 2);
    for (struct group_time *time = times; time < f.end; time++)
        time->next = MAX(time->offset, time->log->start);
    for (struct group_time *time = times; time < f.end;) {
        if (time->to_fetch && time->next >= time->log->end) finish(time, RECORD_TIME_NONE);
        if (!time->to_fetch)
            time++;
        else if (f.left_bytes <= 0 || talk_now_ms(talk) >= f.until_ms || !fetch(&f, time))
            break;
    }
    compress_work_free(&f.work);
    arena_free(&f.scratch);
}
