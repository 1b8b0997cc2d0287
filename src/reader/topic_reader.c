/* topic_reader.c - the partitions of a reader, and the loop that advances it. */
#include "reader/reader_state.h"

#define FETCH_BYTES   (1 << 20)
#define FETCH_WAIT_MS 500

struct topic_reader *topic_reader_new(struct talk *talk, const struct topic_reader_options *options)
{
    struct topic_reader *reader = mem_get(talk->mem, sizeof(*reader));
    if (reader == NULL) return NULL;
    struct topic_reader_options *own = &reader->options;
    *own = *options;
    if (own->fetch_bytes <= 0) own->fetch_bytes = FETCH_BYTES;
    if (own->partition_bytes <= 0) own->partition_bytes = own->fetch_bytes;
    if (own->fetch_min_bytes <= 0) own->fetch_min_bytes = 1;
    if (own->fetch_wait_ms <= 0) own->fetch_wait_ms = FETCH_WAIT_MS;
    reader->talk = talk;
    reader->notices_end = &reader->notices;
    arena_init(&reader->arena, talk->mem, 0);
    reader_fetch_init_arena(reader, &reader->frames, &reader->response);
    reader_metadata_init(reader);
    compress_work_init(&reader->work, talk->mem);
    return reader;
}

void topic_reader_free(struct topic_reader *reader)
{
    if (reader == NULL) return;
    reader_search_leave(reader);
    for (struct reader_fetch *fetch = reader->fetches; fetch != NULL; fetch = fetch->next) {
        reader_fetch_cancel(reader, fetch);
        arena_free(&fetch->arena);
    }
    talk_cancel(reader->talk, &reader->metadata_call);
    compress_work_free(&reader->work);
    arena_free(&reader->metadata);
    arena_free(&reader->response);
    frame_memory_free(&reader->frames);
    for (struct reader_fetch *fetch = reader->fetches; fetch != NULL; fetch = fetch->next)
        frame_memory_free(&fetch->frames);
    arena_free(&reader->arena);
    mem_put(reader->talk->mem, reader, sizeof(*reader));
}

/* ---- partitions ------------------------------------------------------------------------------ */

static bool make_room(struct topic_reader *reader)
{
    size_t item_bytes = sizeof(struct reader_partition *);
    if (reader->count < reader->capacity) return true;
    uint32_t capacity = MAX(2 * reader->capacity, 16u);
    struct reader_partition **items = arena_take(&reader->arena, capacity * item_bytes);
    if (items == NULL) return false;
    if (reader->count > 0) memcpy(items, reader->partitions, reader->count * item_bytes);
    reader->partitions = items;
    reader->capacity = capacity;
    return true;
}

struct topic_reader_partition *topic_reader_add(struct topic_reader *reader,
                                                struct view topic,
                                                int32_t index,
                                                int64_t next,
                                                int64_t end)
{
    const topic_metadata *known_topic = talk_find_topic(reader->talk, topic);
    const partition_metadata *known = talk_find_partition(reader->talk, topic, index);
    struct reader_partition *partition = arena_get(&reader->arena, sizeof(*partition));
    char *name = arena_get(&reader->arena, (size_t)topic.size + 1);
    if (partition == NULL || name == NULL || !make_room(reader)) return NULL;
    if (topic.size > 0) memcpy(name, topic.data, topic.size);
    partition->shown.topic = view_of(name, topic.size);
    partition->shown.index = index;
    partition->shown.available = -1;
    partition->number = reader->count;
    partition->broker = partition->leader = known != NULL ? known->leader_id : -1;
    partition->leader_epoch = known != NULL ? known->leader_epoch : -1;
    if (known_topic != NULL) partition->topic_id = known_topic->topic_id;
    reader->partitions[reader->count++] = partition;
    topic_reader_seek(reader, &partition->shown, next, end);
    return &partition->shown;
}

void topic_reader_seek(struct topic_reader *reader,
                       struct topic_reader_partition *partition,
                       int64_t next,
                       int64_t end)
{
    struct reader_partition *own = container_of(partition, struct reader_partition, shown);
    if (reader->cursor.partition == own) reader_search_leave(reader);
    own->data = NULL;
    own->is_out_of_range = false;
    own->start = partition->next = MAX(next, 0);
    partition->end = end;
    partition->time_ms = partition->first_time_ms = -1;
    partition->done = partition->next >= end;
    partition->paused = false;
    partition->error = KAFKA_NONE;
    if (own->broker < 0 && !partition->done) reader_metadata_forget(reader, own);
}

struct topic_reader_partition *topic_reader_partition(const struct topic_reader *reader,
                                                      uint32_t number)
{
    return number < reader->count ? &reader->partitions[number]->shown : NULL;
}

struct topic_reader_progress topic_reader_progress(const struct topic_reader *reader)
{
    struct topic_reader_progress progress = {reader->records, reader->bytes, .time_ms = INT64_MAX};
    for (uint32_t i = 0; i < reader->count; i++) {
        const struct topic_reader_partition *partition = &reader->partitions[i]->shown;
        int64_t start = reader->partitions[i]->start;
        if (!partition->done) progress.time_ms = MIN(progress.time_ms, partition->time_ms);
        if (partition->end == TOPIC_READER_NO_END || partition->end <= start) continue;
        progress.offsets_done += (uint64_t)(partition->next - start);
        progress.offsets_total += (uint64_t)(partition->end - start);
    }
    return progress;
}

const char *topic_reader_problem(const struct topic_reader *reader)
{
    return reader->problem;
}

/* ---- events ---------------------------------------------------------------------------------- */

void reader_notify(struct topic_reader *reader,
                   struct reader_partition *partition,
                   enum topic_reader_kind kind,
                   int64_t offset,
                   const char *problem)
{
    if (partition->notice.partition == NULL) {
        partition->next_notice = NULL;
        *reader->notices_end = partition;
        reader->notices_end = &partition->next_notice;
    }
    partition->notice =
        (struct topic_reader_event){kind, &partition->shown, .offset = offset, .problem = problem};
}

void reader_give_up(struct topic_reader *reader,
                    struct reader_partition *partition,
                    int16_t error,
                    const char *problem)
{
    partition->shown.done = true;
    partition->shown.error = error;
    reader_notify(reader, partition, READER_FAILED, partition->shown.next, problem);
}

static struct topic_reader_event take_notice(struct topic_reader *reader)
{
    struct reader_partition *partition = reader->notices;
    struct topic_reader_event event = partition->notice;
    partition->notice.partition = NULL;
    reader->notices = partition->next_notice;
    if (reader->notices == NULL) reader->notices_end = &reader->notices;
    return event;
}

static bool is_wanted(const struct topic_reader_partition *partition)
{
    return !partition->done && !partition->paused;
}

static bool has_ended(const struct topic_reader *reader)
{
    for (uint32_t i = 0; i < reader->count; i++)
        if (is_wanted(&reader->partitions[i]->shown)) return false;
    return true;
}

/* A Fetch that finds too little waits on a healthy broker too. */
static void check_patience(struct topic_reader *reader)
{
    const struct topic_reader_options *options = &reader->options;
    if (options->patience_ms == 0 ||
        reader->waited_ms <= options->patience_ms + options->fetch_wait_ms)
        return;
    reader->waited_ms = 0;
    for (uint32_t i = 0; i < reader->count; i++)
        if (is_wanted(&reader->partitions[i]->shown))
            reader_give_up(reader, reader->partitions[i], KAFKA_REQUEST_TIMED_OUT, reader->problem);
}

static bool has_records(const struct topic_reader *reader)
{
    return reader->cursor.partition != NULL || reader->remaining != NULL;
}

/* Takes a response, or else waits for one. False: the time is up. */
static bool advance(struct topic_reader *reader, int64_t until_ms)
{
    struct talk *talk = reader->talk;
    int64_t due_ms = reader_metadata_step(reader);
    /* The notices of the metadata must not be replaced. */
    bool has_news = reader->notices != NULL || reader_fetch_take(reader);
    int64_t resume_ms = reader_fetch_send(reader), start_ms = talk_now_ms(talk);
    if (has_records(reader)) talk_pause(talk, 0); /* The broker works during the search. */
    if (has_news || reader->notices != NULL) return true;
    check_patience(reader);
    if (reader->notices != NULL) return true;
    talk_wait(talk, MIN(until_ms, MIN(due_ms, resume_ms)));
    int64_t now_ms = talk_now_ms(talk);
    reader->waited_ms += now_ms - start_ms;
    return now_ms < until_ms && !talk_is_stopping(talk);
}

struct topic_reader_event topic_reader_next(struct topic_reader *reader, int64_t wait_ms)
{
    for (int64_t until_ms = -1;;) {
        if (reader->notices != NULL) return take_notice(reader);
        if (has_records(reader)) return reader_search(reader);
        if (has_ended(reader)) return (struct topic_reader_event){READER_END, .problem = ""};
        if (until_ms < 0) until_ms = talk_now_ms(reader->talk) + wait_ms;
        if (!advance(reader, until_ms))
            return (struct topic_reader_event){READER_IDLE, .problem = ""};
    }
}
