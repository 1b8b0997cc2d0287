/* reader_fetch.c - keeps one Fetch request in flight to each broker.
 *
 * The next request is sent before a response is searched, for the offsets that follow it. If a
 * partition then continues elsewhere, its part of that next response is ignored. */
#include <stdio.h>

#include "admin/partition_io.h"
#include "base/sort.h"
#include "reader/reader_state.h"

#define SMALL_FETCH_BYTES (2 << 20)
#define FETCH_VERSION     12 /* The last with topic names. */
/* In a row. A batch that is larger than a quota's whole window is throttled forever. */
#define EXCUSED_THROTTLES_MAX 5

static int64_t fetch_offset(const struct reader_partition *partition)
{
    return partition->data != NULL ? partition->after_data : partition->shown.next;
}

static bool wants_fetch(const struct reader_partition *partition)
{
    return !partition->shown.done && !partition->shown.paused && !partition->is_fetching &&
           partition->broker >= 0 && fetch_offset(partition) < partition->shown.end;
}

static int compare_turns(const void *left, const void *right)
{
    const struct reader_partition *a = *(struct reader_partition *const *)left;
    const struct reader_partition *b = *(struct reader_partition *const *)right;
    if (a->turn != b->turn) return a->turn < b->turn ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

/* A partition's time does not yet include the response that is about to be searched. */
static int compare_times(const void *left, const void *right)
{
    const struct reader_partition *a = *(struct reader_partition *const *)left;
    const struct reader_partition *b = *(struct reader_partition *const *)right;
    if (a->shown.time_ms == b->shown.time_ms) return compare_turns(left, right);
    return a->shown.time_ms < b->shown.time_ms ? -1 : 1;
}

/* A frame's block would count much more towards a memory limit than a small response does. */
void reader_fetch_init_arena(struct topic_reader *reader,
                             struct frame_memory *frames,
                             struct arena *out)
{
    struct mem *mem = reader->talk->mem;
    frame_memory_init(mem, frames);
    arena_init(out, reader->options.fetch_bytes > SMALL_FETCH_BYTES ? &frames->mem : mem, 0);
}

/* NULL: out of memory. */
static struct reader_fetch *fetch_of(struct topic_reader *reader, int32_t broker)
{
    struct reader_fetch **at = &reader->fetches;
    while (*at != NULL && (*at)->broker != broker)
        at = &(*at)->next;
    if (*at != NULL) return *at;
    *at = arena_get(&reader->arena, sizeof(**at));
    if (*at == NULL) return NULL;
    (*at)->broker = broker;
    reader_fetch_init_arena(reader, &(*at)->frames, &(*at)->arena);
    return *at;
}

/* A broker fills its response in the order of the request. False: out of memory. */
static bool send_fetch(struct topic_reader *reader, struct reader_fetch *fetch)
{
    const struct topic_reader_options *options = &reader->options;
    struct fetch_request *request = &fetch->request;
    struct arena *arena = &fetch->arena;
    size_t room = 0;
    for (uint32_t i = 0; i < reader->count; i++)
        room += reader->partitions[i]->broker == fetch->broker;
    arena_reset(arena);
    struct fetch_request_fetch_topic *topics = arena_take(arena, room * sizeof(*topics));
    struct fetch_request_fetch_partition *items = arena_get(arena, room * sizeof(*items));
    fetch->partitions = arena_take(arena, room * sizeof(struct reader_partition *));
    if (arena->failed) return false;
    for (uint32_t i = 0; i < reader->count; i++)
        if (reader->partitions[i]->broker == fetch->broker && wants_fetch(reader->partitions[i]))
            fetch->partitions[fetch->count++] = reader->partitions[i];
    sort_items(fetch->partitions, fetch->count, sizeof(struct reader_partition *),
               options->by_time ? compare_times : compare_turns);
    partition_io_begin_fetch(request, topics, items);
    for (uint32_t i = 0; i < fetch->count; i++) {
        struct reader_partition *partition = fetch->partitions[i];
        partition->is_fetching = true;
        partition_io_add_fetch(
            request,
            (struct partition_fetch){partition->shown.topic, .partition = partition->shown.index,
                                     .leader_epoch = -1, .offset = fetch_offset(partition),
                                     .max_bytes = options->partition_bytes});
    }
    request->max_bytes = options->fetch_bytes;
    request->min_bytes = options->fetch_min_bytes;
    request->max_wait_ms = options->fetch_wait_ms;
    request->isolation_level = (int8_t)!options->uncommitted;
    if (options->rack.size > 0) request->rack_id = options->rack;
    fetch->call = (struct talk_call){
        .to = TALK_BROKER(fetch->broker),
        .question = {&wire_fetch_request, request, FETCH_VERSION, NULL},
        .arena = arena,
        .timeout_ms = reader->talk->timeout_ms,
        .long_poll_ms = options->fetch_wait_ms,
        .attempts_max = 1
    };
    talk_start(reader->talk, &fetch->call);
    return true;
}

int64_t reader_fetch_send(struct topic_reader *reader)
{
    int64_t now_ms = talk_now_ms(reader->talk), due_ms = INT64_MAX;
    for (uint32_t i = 0; i < reader->count; i++) {
        struct reader_partition *partition = reader->partitions[i];
        if (!wants_fetch(partition)) continue;
        struct reader_fetch *fetch = fetch_of(reader, partition->broker);
        if (fetch != NULL && fetch->count > 0) continue;
        if (fetch != NULL && now_ms < fetch->resume_ms)
            due_ms = MIN(due_ms, fetch->resume_ms);
        else if (fetch == NULL || !send_fetch(reader, fetch))
            reader_give_up(reader, partition, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
    }
    return due_ms;
}

void reader_fetch_cancel(struct topic_reader *reader, struct reader_fetch *fetch)
{
    talk_cancel(reader->talk, &fetch->call);
    for (uint32_t i = 0; i < fetch->count; i++)
        fetch->partitions[i]->is_fetching = false;
    fetch->count = 0;
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Whether the partition still continues where the request has asked for it. */
static bool is_current(const struct reader_fetch *fetch, uint32_t i)
{
    const struct reader_partition *partition = fetch->partitions[i];
    return !partition->shown.done && partition->data == NULL &&
           fetch->request.topics.items->partitions.items[i].fetch_offset == partition->shown.next;
}

static void take_error(struct topic_reader *reader,
                       struct reader_partition *partition,
                       int16_t error,
                       const char *problem)
{
    bool out_of_range = error == KAFKA_OFFSET_OUT_OF_RANGE;
    if (error == KAFKA_CORRUPT_MESSAGE || !(out_of_range || talk_is_retriable(error))) {
        reader_give_up(reader, partition, error, "");
        return;
    }
    partition->is_out_of_range = out_of_range && partition->broker == partition->leader;
    (void)snprintf(reader->problem, sizeof(reader->problem), "%s",
                   *problem != '\0' ? problem : talk_error_text(error));
    reader_metadata_forget(reader, partition);
}

/* True: there is something to search. */
static bool take_data(struct topic_reader *reader,
                      struct reader_partition *partition,
                      struct fetch_response_partition_data *data)
{
    struct batch_scan scan = batch_scan_of(data->records);
    struct batch_header header;
    struct view batch;
    if (data->error_code != KAFKA_NONE) {
        take_error(reader, partition, data->error_code, "");
        return false;
    }
    if (partition->broker == partition->leader || data->records.size > 0)
        partition->was_looked_up = false;
    if (data->preferred_read_replica >= 0 && reader->options.rack.size > 0)
        partition->broker = data->preferred_read_replica;
    partition->shown.available = reader->options.uncommitted || data->last_stable_offset < 0
                                     ? data->high_watermark
                                     : data->last_stable_offset;
    if (data->records.size == 0) return false;
    partition->data = data;
    partition->after_data = partition->shown.next;
    while (batch_next(&scan, &header, &batch))
        partition->after_data = MAX(partition->after_data,
                                    MIN(batch_last_offset(&header), partition->shown.end - 1) + 1);
    if (partition->after_data == partition->shown.next) return true;
    partition->turn = reader->response_count;
    reader->waited_ms = MIN(reader->waited_ms, 0);
    reader->retries = reader->throttle_count = 0;
    return true;
}

/* A response is usually in the order of its request, so the search begins at `*at`. */
static bool find_partition(const struct reader_fetch *fetch,
                           struct view topic,
                           int32_t index,
                           uint32_t *at)
{
    for (uint32_t tried = 0; tried < fetch->count; tried++, *at = (*at + 1) % fetch->count) {
        const struct topic_reader_partition *partition = &fetch->partitions[*at]->shown;
        if (partition->index == index && view_equal(partition->topic, topic)) return true;
    }
    return false;
}

static void take_response(struct topic_reader *reader,
                          struct reader_fetch *fetch,
                          const struct fetch_response *response)
{
    struct reader_partition **last = &reader->remaining;
    uint32_t at = 0;
    reader->response_count++;
    reader->problem[0] = '\0';
    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct fetch_response_partition_data *data = &topic->partitions.items[p];
            if (!find_partition(fetch, topic->topic, data->partition_index, &at) ||
                !is_current(fetch, at) || !take_data(reader, fetch->partitions[at], data))
                continue;
            *last = fetch->partitions[at];
            last = &fetch->partitions[at]->next_in_response;
        }
    }
    *last = NULL;
    if (response->throttle_time_ms <= 0) return;
    fetch->resume_ms = talk_now_ms(reader->talk) + response->throttle_time_ms;
    if (++reader->throttle_count <= EXCUSED_THROTTLES_MAX)
        reader->waited_ms = MIN(reader->waited_ms, -(int64_t)response->throttle_time_ms);
    else
        (void)snprintf(reader->problem, sizeof(reader->problem),
                       "broker %d throttles every Fetch; see `dohle quota list`", fetch->broker);
}

bool reader_fetch_take(struct topic_reader *reader)
{
    struct reader_fetch **at = &reader->fetches;
    while (*at != NULL && ((*at)->count == 0 || talk_is_running(&(*at)->call)))
        at = &(*at)->next;
    struct reader_fetch *fetch = *at;
    if (fetch == NULL) return false;
    const struct fetch_response *response = fetch->call.response;
    if (response != NULL && response->error_code == KAFKA_NONE)
        take_response(reader, fetch, response);
    else
        for (uint32_t i = 0; i < fetch->count; i++)
            if (is_current(fetch, i))
                take_error(reader, fetch->partitions[i], fetch->call.error, fetch->call.problem);
    reader_fetch_cancel(reader, fetch);
    struct arena searched = reader->response;
    reader->response = fetch->arena;
    fetch->arena = searched;
    /* The other brokers come first the next time. */
    for (*at = fetch->next; *at != NULL;)
        at = &(*at)->next;
    *at = fetch;
    fetch->next = NULL;
    return true;
}
