/* reader_metadata.c - follows the leaders, the partitions and the start offsets of the topics.
 *
 * A reader may run for months, so the responses do not go into the client's arena. */
#include <stdio.h>

#include "admin/offsets.h"
#include "base/sort.h"
#include "reader/reader_state.h"

#define ATTEMPT_MS               2000
#define VERSION_WITHOUT_CREATION 4 /* Before it, asking for a topic by name could create it. */

void reader_metadata_forget(struct topic_reader *reader, struct reader_partition *partition)
{
    partition->broker = -1;
    reader->metadata_due_ms =
        MIN(reader->metadata_due_ms, talk_now_ms(reader->talk) + talk_backoff_ms(reader->retries));
}

static int compare_names(const void *left, const void *right)
{
    const struct topic_reader_partition *a = &(*(struct reader_partition *const *)left)->shown;
    const struct topic_reader_partition *b = &(*(struct reader_partition *const *)right)->shown;
    int order = view_compare(a->topic, b->topic);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

/* The partitions by topic and index. */
struct sorted {
    struct reader_partition **items;
    uint32_t count;
};

/* Empty if there is no memory. */
static struct sorted sort_partitions(struct topic_reader *reader)
{
    size_t item_bytes = sizeof(struct reader_partition *);
    struct reader_partition **items = arena_take(&reader->metadata, reader->count * item_bytes);
    if (items == NULL) return (struct sorted){0};
    memcpy(items, reader->partitions, reader->count * item_bytes);
    sort_items(items, reader->count, item_bytes, compare_names);
    return (struct sorted){items, reader->count};
}

/* The position of the first partition that is not before this one. */
static uint32_t position_of(struct sorted sorted, struct view topic, int32_t index)
{
    struct reader_partition wanted = {.shown.topic = topic, .shown.index = index}, *key = &wanted;
    uint32_t low = 0, high = sorted.count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare_names(&sorted.items[middle], &key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void ask(struct topic_reader *reader)
{
    struct metadata_request *request = &reader->metadata_request;
    arena_reset(&reader->metadata);
    struct sorted sorted = sort_partitions(reader);
    wire_defaults(&wire_metadata_request, request);
    request->allow_auto_topic_creation = false;
    request->topics.count = 0;
    request->topics.items =
        arena_get(&reader->metadata, sorted.count * sizeof(*request->topics.items));
    if (reader->metadata.failed) return;
    for (uint32_t i = 0; i < sorted.count; i++)
        if (i == 0 || !view_equal(sorted.items[i]->shown.topic, sorted.items[i - 1]->shown.topic))
            request->topics.items[request->topics.count++].name = sorted.items[i]->shown.topic;
    if (reader->talk->apis[wire_metadata_request.api_key].max < VERSION_WITHOUT_CREATION)
        request->topics.count = -1;
    reader->metadata_call = (struct talk_call){
        .question = {&wire_metadata_request, request, TALK_METADATA_VERSION, NULL},
        .arena = &reader->metadata,
        .timeout_ms = MAX(ATTEMPT_MS, reader->talk->timeout_ms / 4),
        .attempts_max = 1
    };
    talk_start(reader->talk, &reader->metadata_call);
}

/* A leader that is frozen would keep its request until the timeout. */
static void set_leader(struct topic_reader *reader,
                       struct reader_partition *partition,
                       int32_t leader)
{
    bool has_moved = leader >= 0 && leader != partition->leader;
    for (struct reader_fetch *fetch = reader->fetches; fetch != NULL; fetch = fetch->next)
        if (has_moved && partition->is_fetching && fetch->broker == partition->broker)
            reader_fetch_cancel(reader, fetch);
    if (has_moved) partition->leader = leader;
    if (has_moved || partition->broker < 0) partition->broker = leader;
}

static int16_t error_of(const topic_metadata *topic, struct uuid known_id)
{
    if (topic->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        topic->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        return topic->error_code;
    bool replaced = topic->error_code == KAFKA_NONE && !uuid_is_zero(topic->topic_id) &&
                    !uuid_is_zero(known_id) && !uuid_equal(topic->topic_id, known_id);
    return replaced ? KAFKA_INCONSISTENT_TOPIC_ID : KAFKA_NONE;
}

static void take_topic(struct topic_reader *reader,
                       struct sorted sorted,
                       const topic_metadata *topic)
{
    uint32_t first = position_of(sorted, topic->name, 0);
    uint32_t end = position_of(sorted, topic->name, INT32_MAX);
    if (first == end) return;
    struct reader_partition *sibling = sorted.items[first];
    int16_t error = error_of(topic, sibling->topic_id);
    for (uint32_t i = first; error != KAFKA_NONE && i < end; i++)
        if (!sorted.items[i]->shown.done) reader_give_up(reader, sorted.items[i], error, "");
    for (int32_t i = 0; error == KAFKA_NONE && i < topic->partitions.count; i++) {
        const partition_metadata *now = &topic->partitions.items[i];
        uint32_t at = position_of(sorted, topic->name, now->partition_index);
        if (at < end && sorted.items[at]->shown.index == now->partition_index)
            set_leader(reader, sorted.items[at], now->leader_id);
        else if (reader->options.new_partitions_end > 0 &&
                 topic_reader_add(reader, topic->name, now->partition_index, 0,
                                  reader->options.new_partitions_end) == NULL)
            reader_give_up(reader, sibling, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
    }
}

/* An offset that is out of range has either been deleted, or lies beyond the end. */
static void find_starts(struct topic_reader *reader, struct sorted sorted)
{
    struct talk *talk = reader->talk;
    struct offset_rows rows = {0};
    for (uint32_t i = 0; i < sorted.count; i++) {
        struct reader_partition *partition = sorted.items[i];
        if (partition->is_out_of_range && !partition->shown.done &&
            offsets_add(talk, &rows, partition->shown.topic, partition->shown.index) == NULL)
            return;
        partition->is_out_of_range = false;
    }
    if (rows.count == 0) return;
    talk->budget_ms = talk->timeout_ms;
    if (!offsets_list(talk, &rows, OFFSETS_START)) return;
    for (const struct offset_row *row = rows.items; row < rows.items + rows.count; row++) {
        struct reader_partition *partition =
            sorted.items[position_of(sorted, row->topic, row->partition)];
        struct topic_reader_partition *shown = &partition->shown;
        if (row->error != KAFKA_NONE) continue;
        if (row->start <= shown->next) {
            reader_give_up(reader, partition, KAFKA_OFFSET_OUT_OF_RANGE, "");
            continue;
        }
        reader_notify(reader, partition, READER_DELETED, shown->next, "");
        shown->next = MIN(row->start, shown->end);
        shown->done = shown->next == shown->end;
        reader->waited_ms = 0;
        reader->retries = 0;
    }
}

static void take_response(struct topic_reader *reader, const struct metadata_response *response)
{
    struct sorted sorted = sort_partitions(reader);
    for (int32_t i = 0; i < response->brokers.count; i++)
        talk_learn_broker(reader->talk, response->brokers.items[i].node_id,
                          response->brokers.items[i].host, response->brokers.items[i].port);
    for (int32_t i = 0; i < response->topics.count; i++)
        take_topic(reader, sorted, &response->topics.items[i]);
    find_starts(reader, sorted);
}

int64_t reader_metadata_step(struct topic_reader *reader)
{
    struct talk_call *call = &reader->metadata_call;
    if (talk_is_running(call)) return INT64_MAX;
    if (call->state != TALK_UNUSED) {
        call->state = TALK_UNUSED;
        if (call->response != NULL)
            take_response(reader, call->response);
        else if (reader->problem[0] == '\0')
            (void)snprintf(reader->problem, sizeof(reader->problem), "%s", call->problem);
        reader->metadata_due_ms = talk_now_ms(reader->talk) + READER_METADATA_MS;
        for (uint32_t i = 0; i < reader->count; i++)
            if (reader->partitions[i]->broker < 0 && !reader->partitions[i]->shown.done)
                reader_metadata_forget(reader, reader->partitions[i]);
    }
    if (talk_now_ms(reader->talk) < reader->metadata_due_ms) return reader->metadata_due_ms;
    reader->retries++;
    ask(reader);
    return INT64_MAX;
}
