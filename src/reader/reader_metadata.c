/* reader_metadata.c - follows the leaders, the partitions and the start offsets of the topics.
 *
 * A reader may run for months, so the responses do not go into the client's arena. */
#include <stdio.h>

#include "admin/offsets_routed.h"
#include "base/sort.h"
#include "reader/reader_state.h"

#define REFRESH_MS               3000
#define ATTEMPT_MS               2000
#define METADATA_CHANNEL         1  /* Not behind a Fetch. */
#define REQUESTS_PER_BROKER      20 /* Stale metadata need not cause any error. */
#define DENIALS_MIN              3 /* A broker may lag behind a new topic, so it takes this many, */
#define DENIED_MS                2000 /* and this long. */
#define VERSION_WITHOUT_CREATION 4    /* Before it, asking for a topic by name could create it. */

/* Without memory, the former ones stay. */
static void keep_brokers(struct topic_reader *reader, const struct metadata_response *response)
{
    uint32_t count = (uint32_t)MAX(response->brokers.count, 0);
    if (count > reader->broker_capacity) {
        int32_t *ids = arena_take(&reader->arena, 2 * sizeof(*ids) * count);
        if (ids == NULL) return;
        reader->brokers = ids;
        reader->broker_capacity = 2 * count;
    }
    reader->broker_count = count;
    for (uint32_t i = 0; i < count; i++)
        reader->brokers[i] = response->brokers.items[i].node_id;
}

void reader_metadata_init(struct topic_reader *reader)
{
    arena_init(&reader->metadata, reader->talk->mem, 0);
    reader->metadata_due_ms = talk_now_ms(reader->talk) + REFRESH_MS;
    reader->metadata_broker = -1;
    keep_brokers(reader, reader->talk->metadata);
}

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

/* If the last request has not helped, its broker may have stale metadata. The brokers take turns by
 * id. After the last, any broker is asked, which includes the bootstrap servers. */
static void choose_broker(struct topic_reader *reader)
{
    bool moves = ++reader->metadata_count % REQUESTS_PER_BROKER == 0 || reader->metadata_has_failed;
    int32_t next = -1;
    for (uint32_t i = 0; i < reader->count; i++) {
        struct reader_partition *partition = reader->partitions[i];
        bool is_wanted = !partition->shown.done && !partition->shown.paused;
        moves = moves || (is_wanted && partition->was_looked_up);
        partition->was_looked_up = is_wanted;
    }
    if (!moves) return;
    for (uint32_t i = 0; i < reader->broker_count; i++)
        if (reader->brokers[i] > reader->metadata_broker && (next < 0 || reader->brokers[i] < next))
            next = reader->brokers[i];
    reader->metadata_broker = next;
}

static void ask(struct topic_reader *reader)
{
    struct metadata_request *request = &reader->metadata_request;
    choose_broker(reader);
    bool to_any = reader->metadata_broker < 0;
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
        .to = to_any ? TALK_ANY : TALK_BROKER(reader->metadata_broker),
        .channel = to_any ? 0 : METADATA_CHANNEL,
        .question = {&wire_metadata_request, request, TALK_METADATA_VERSION, NULL},
        .arena = &reader->metadata,
        .timeout_ms = MAX(ATTEMPT_MS, reader->talk->timeout_ms / 4),
        .attempts_max = 1
    };
    talk_start(reader->talk, &reader->metadata_call);
}

/* A broker that is frozen would keep its request until the timeout. */
static void move(struct topic_reader *reader, struct reader_partition *partition, int32_t broker)
{
    for (struct reader_fetch *fetch = reader->fetches; fetch != NULL; fetch = fetch->next)
        for (uint32_t i = 0; partition->is_fetching && i < fetch->count; i++)
            if (fetch->partitions[i] == partition) reader_fetch_cancel(reader, fetch);
    partition->broker = broker;
}

static bool is_in_sync(const partition_metadata *now, int32_t broker)
{
    for (int32_t i = 0; i < now->isr_nodes.count; i++)
        if (now->isr_nodes.items[i] == broker) return true;
    return false;
}

/* A follower outside the ISR sends no error, but no new records either. A partition without a
 * broker takes even an older epoch, because the epochs begin again in a restored cluster. */
static void set_leader(struct topic_reader *reader,
                       struct reader_partition *partition,
                       const partition_metadata *now)
{
    bool is_stale = now->leader_epoch >= 0 && now->leader_epoch < partition->leader_epoch;
    if (now->leader_id < 0 || (is_stale && partition->broker >= 0)) return;
    if (now->leader_id != partition->leader ||
        (partition->broker != now->leader_id && !is_in_sync(now, partition->broker)))
        move(reader, partition, now->leader_id);
    partition->leader = now->leader_id;
    partition->leader_epoch = now->leader_epoch;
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

/* Nothing is fetched in the meantime, because the name may now be that of another topic. */
static void take_denial(struct topic_reader *reader,
                        struct reader_partition *partition,
                        int16_t error,
                        const char *problem)
{
    int64_t now_ms = talk_now_ms(reader->talk);
    if (partition->denials++ == 0) partition->denied_ms = now_ms;
    (void)snprintf(reader->problem, sizeof(reader->problem), "%s",
                   *problem != '\0' ? problem : talk_error_text(error));
    move(reader, partition, -1);
    if (partition->denials >= DENIALS_MIN && now_ms - partition->denied_ms >= DENIED_MS)
        reader_give_up(reader, partition, error, problem);
}

/* Only a broker's rejection ends anything: a token provider that fails may return. A partition that
 * has a broker goes on, because its connection may have logged in earlier. */
static void take_failed_login(struct topic_reader *reader, const char *problem)
{
    bool is_rejected = strstr(problem, "rejected the SASL login") != NULL;
    for (uint32_t i = 0; i < reader->count; i++) {
        struct reader_partition *partition = reader->partitions[i];
        if (partition->broker >= 0 || partition->shown.done) continue;
        (void)snprintf(reader->problem, sizeof(reader->problem), "%s", problem);
        if (is_rejected) take_denial(reader, partition, KAFKA_SASL_AUTHENTICATION_FAILED, problem);
    }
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
    for (uint32_t i = first; i < end; i++)
        if (error == KAFKA_NONE)
            sorted.items[i]->denials = 0;
        else if (!sorted.items[i]->shown.done)
            take_denial(reader, sorted.items[i], error, "");
    for (int32_t i = 0; error == KAFKA_NONE && i < topic->partitions.count; i++) {
        const partition_metadata *now = &topic->partitions.items[i];
        uint32_t at = position_of(sorted, topic->name, now->partition_index);
        if (at < end && sorted.items[at]->shown.index == now->partition_index)
            set_leader(reader, sorted.items[at], now);
        else if (reader->options.new_partitions_end > 0 &&
                 topic_reader_add(reader, topic->name, now->partition_index, 0,
                                  reader->options.new_partitions_end) == NULL)
            reader_give_up(reader, sibling, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
    }
}

/* An offset that is out of range has either been deleted, or lies beyond the end. After a retriable
 * error, the next Fetch finds it out of range again. */
static void take_range(struct topic_reader *reader,
                       struct reader_partition *partition,
                       const struct offset_row *row)
{
    struct topic_reader_partition *shown = &partition->shown;
    if (row->error != KAFKA_NONE) {
        if (!talk_is_retriable(row->error)) reader_give_up(reader, partition, row->error, "");
        return;
    }
    if (row->start <= shown->next) {
        shown->log_start = row->start;
        shown->log_end = row->end;
        reader_give_up(reader, partition, KAFKA_OFFSET_OUT_OF_RANGE, "");
        return;
    }
    reader_notify(reader, partition, READER_DELETED, shown->next, "");
    shown->next = MIN(row->start, shown->end);
    shown->done = shown->next == shown->end;
    reader->waited_ms = 0;
    reader->retries = 0;
}

/* The client's own metadata is older than the reader's, and may lack a partition. */
static void find_ranges(struct topic_reader *reader, struct sorted sorted)
{
    struct talk *talk = reader->talk;
    struct offset_rows rows = {0};
    for (uint32_t i = 0; i < sorted.count; i++) {
        struct reader_partition *partition = sorted.items[i];
        bool is_wanted = partition->is_out_of_range && !partition->shown.done;
        partition->is_out_of_range = false;
        if (!is_wanted || partition->broker < 0) continue;
        struct offset_row *row =
            offsets_add(talk, &rows, partition->shown.topic, partition->shown.index);
        if (row == NULL) return;
        row->leader = partition->leader;
    }
    if (rows.count == 0 || !offsets_routed_list_range(talk, &rows)) return;
    for (const struct offset_row *row = rows.items; row < rows.items + rows.count; row++)
        take_range(reader, sorted.items[position_of(sorted, row->topic, row->partition)], row);
}

static void take_response(struct topic_reader *reader, const struct metadata_response *response)
{
    struct sorted sorted = sort_partitions(reader);
    keep_brokers(reader, response);
    for (int32_t i = 0; i < response->brokers.count; i++)
        talk_learn_broker(reader->talk, response->brokers.items[i].node_id,
                          response->brokers.items[i].host, response->brokers.items[i].port);
    for (int32_t i = 0; i < response->topics.count; i++)
        take_topic(reader, sorted, &response->topics.items[i]);
    find_ranges(reader, sorted);
}

int64_t reader_metadata_step(struct topic_reader *reader)
{
    struct talk_call *call = &reader->metadata_call;
    if (talk_is_running(call)) return INT64_MAX;
    if (call->state != TALK_UNUSED) {
        call->state = TALK_UNUSED;
        const struct metadata_response *response = call->response;
        /* A broker lists no brokers, and no topics, until it has heard from the controller. */
        reader->metadata_has_failed = response == NULL || response->brokers.count <= 0;
        if (!reader->metadata_has_failed)
            take_response(reader, response);
        else if (call->failure == DIAL_SASL_FAILED)
            take_failed_login(reader, call->problem);
        else if (reader->problem[0] == '\0')
            (void)snprintf(reader->problem, sizeof(reader->problem), "%s", call->problem);
        reader->metadata_due_ms = talk_now_ms(reader->talk) + REFRESH_MS;
        for (uint32_t i = 0; i < reader->count; i++)
            if (reader->partitions[i]->broker < 0 && !reader->partitions[i]->shown.done)
                reader_metadata_forget(reader, reader->partitions[i]);
    }
    if (talk_now_ms(reader->talk) < reader->metadata_due_ms) return reader->metadata_due_ms;
    reader->retries++;
    ask(reader);
    return INT64_MAX;
}
