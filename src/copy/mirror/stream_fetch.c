/* stream_fetch.c - the Fetch requests to one leader of the source.
 *
 * Partitions that are up to date share a fetch session (KIP-227), in which an idle one costs
 * nothing. Those that are behind take turns in requests without a session. */
#include "admin/partition_io.h"
#include "base/sort.h"
#include "copy/mirror/stream_internal.h"

#define FETCH_BY_NAME     12
#define FETCH_BY_ID       13
#define NO_SESSION_EPOCH  (-1)
#define SESSION_PAUSE_MS  200 /* Between the starts of two requests, so that records gather. */
#define SESSION_WAIT_MS   250
#define BACKLOG_WAIT_MS   2000 /* For records in tiered storage. */
#define PARTITIONS_MIN    8U   /* In a backlog request. */
#define PARTITIONS_MAX    1024U
#define ALL_LEADERS_BYTES (32 << 20)
#define RATE_SHARES       4 /* Under a rate limit, a response has this part of a second's bytes. */

typedef BACKUP_LIST(struct stream_partition *) partition_list;

static struct stream_partition *partition_at(struct list *link)
{
    return container_of(link, struct stream_partition, link);
}

static int64_t bytes_for(const struct streams *streams, const struct stream_leader *leader)
{
    int64_t bytes = MIN(leader->size.bytes, ALL_LEADERS_BYTES / (int64_t)streams->leaders.count);
    int64_t rate = streams->copier->bytes_per_second;
    return rate == 0 ? bytes : MIN(bytes, rate / RATE_SHARES + 1);
}

/* The fastest writer shows what the link to the destination carries. */
static int64_t bytes_for_destination(const struct streams *streams)
{
    int64_t bytes = TRANSFER_SIZE_INITIAL.bytes;
    backup_foreach (writer, streams->writers)
        bytes = MAX(bytes, (*writer)->size.bytes);
    return bytes;
}

/* The caller then sets the limits and the session, and starts the call. */
static void prepare(struct streams *streams,
                    const struct stream_leader *leader,
                    struct stream_fetch *fetch,
                    const partition_list *partitions)
{
    struct fetch_request *request = &fetch->request;
    struct fetch_request_fetch_topic *topics = NULL;
    struct fetch_request_fetch_partition *slots = NULL;
    BACKUP_ARRAY(&fetch->buffer->arena, topics, partitions->count + 1);
    BACKUP_ARRAY(&fetch->buffer->arena, slots, partitions->count + 1);
    partition_io_begin_fetch(request, topics, slots);
    backup_foreach (each, *partitions) {
        struct stream_partition *partition = *each;
        struct view name = backup_copy(&fetch->buffer->arena, partition->topic->name);
        partition_io_add_fetch(
            request, (struct partition_fetch){name, partition->topic->id, partition->index,
                                              (int32_t)partition->copy.leader_epoch,
                                              partition->copy.end, TRANSFER_BYTES_MAX});
        streams_move(partition, fetch == &leader->session ? STREAM_FOLLOWING : STREAM_FETCHING);
    }
    fetch->call = (struct talk_call){
        TALK_BROKER(leader->id), .arena = &fetch->buffer->arena,
        .timeout_ms = streams->from->talk.timeout_ms,
        .channel = fetch == &leader->session ? STREAM_SESSION : STREAM_BACKLOG, .attempts_max = 1};
    fetch->call.question = (struct talk_question){
        &wire_fetch_request, request,
        streams->by_id.count == streams->by_name.count ? FETCH_BY_ID : FETCH_BY_NAME, NULL};
    fetch->round = streams->round;
    fetch->sent_ms = copy_now_ms(streams->from->job);
    fetch->sent_wall_ms = copy_wall_ms(streams->from->job);
    fetch->count++;
}

/* A broker adds partitions before it forgets any, so those that a request forgets join with the
 * next one. They may have had another leader since they were forgotten. */
static partition_list find_joining(const struct streams *streams, struct stream_leader *leader)
{
    partition_list joining = {0};
    struct list later;
    list_init(&later);
    backup_foreach (each, leader->forgotten) {
        struct stream_partition *partition =
            streams_find_fetched(streams, each->topic, each->topic_id, each->partitions.items[0]);
        if (partition == NULL || partition->leader != leader || partition->state != STREAM_JOINING)
            continue;
        list_remove(&partition->link);
        list_append(&later, &partition->link);
    }
    list_foreach (link, &leader->partitions[STREAM_JOINING])
        *BACKUP_ADD(&leader->session.buffer->arena, joining) = partition_at(link);
    list_foreach (link, &later)
        streams_move(partition_at(link), STREAM_JOINING);
    return joining;
}

static void send_session(struct streams *streams, struct stream_leader *leader)
{
    struct stream_fetch *fetch = &leader->session;
    struct fetch_request *request = &fetch->request;
    fetch->buffer = streams_new_buffer(streams);
    partition_list joining = find_joining(streams, leader);
    prepare(streams, leader, fetch, &joining);
    request->max_bytes = (int32_t)MIN(bytes_for(streams, leader), bytes_for_destination(streams));
    request->session_id = leader->session_id;
    request->session_epoch = leader->session_epoch;
    request->forgotten_topics_data.items = leader->forgotten.items;
    request->forgotten_topics_data.count = (int32_t)leader->forgotten.count;
    /* The first request measures the round trip. If the leader grants no session, each request
     * lists all partitions, so it waits a millisecond longer for each. */
    if (fetch->count > 1 && list_empty(&leader->partitions[STREAM_JOINING]))
        request->max_wait_ms =
            SESSION_WAIT_MS + (leader->session_epoch == 0 ? (int32_t)joining.count : 0);
    fetch->call.long_poll_ms = request->max_wait_ms;
    fetch->due_ms = fetch->sent_ms + SESSION_PAUSE_MS;
    talk_start(&streams->from->talk, &fetch->call);
}

static int compare_lags(const void *first, const void *second)
{
    const struct stream_partition *a = *(struct stream_partition *const *)first;
    const struct stream_partition *b = *(struct stream_partition *const *)second;
    int64_t difference = (a->latest.end - a->copy.end) - (b->latest.end - b->copy.end);
    return (difference > 0) - (difference < 0);
}

static int compare_turns(const void *first, const void *second)
{
    const struct stream_partition *a = *(struct stream_partition *const *)first;
    const struct stream_partition *b = *(struct stream_partition *const *)second;
    return (a->turn > b->turn) - (a->turn < b->turn);
}

/* Those that are behind, and whose leader in the destination can take more. */
static partition_list find_ready(struct streams *streams,
                                 struct stream_leader *leader,
                                 struct arena *arena)
{
    partition_list ready = {0};
    list_foreach (link, &leader->partitions[STREAM_BEHIND]) {
        struct stream_partition *partition = partition_at(link);
        const struct stream_writer *writer = stream_writer_for(streams, partition, STREAM_BACKLOG);
        if (writer->channel != STREAM_BACKLOG || stream_writer_is_busy(streams, writer)) continue;
        if (partition->copy.end >= partition->latest.end)
            streams_move(partition, STREAM_JOINING);
        else
            *BACKUP_ADD(arena, ready) = partition;
    }
    return ready;
}

/* A broker fills its response from the first partition on. Requests alternate between the
 * partitions that have waited longest and those that lack the fewest offsets. */
static void send_backlog(struct streams *streams, struct stream_leader *leader)
{
    struct stream_fetch *fetch = &leader->backlog;
    struct stream_buffer *buffer = streams_new_buffer(streams);
    partition_list ready = find_ready(streams, leader, &buffer->arena);
    if (ready.count == 0) {
        streams_release(streams, buffer);
        return;
    }
    sort_items(ready.items, ready.count, sizeof(struct stream_partition *),
               fetch->count % 2 == 0 ? compare_lags : compare_turns);
    ready.count =
        MIN(ready.count, MIN(MAX(4 * leader->served_count, PARTITIONS_MIN), PARTITIONS_MAX));
    fetch->buffer = buffer;
    prepare(streams, leader, fetch, &ready);
    int64_t bytes = bytes_for(streams, leader);
    const struct stream_writer *writer = stream_writer_for(streams, ready.items[0], STREAM_BACKLOG);
    fetch->request.max_bytes = transfer_size_limit(
        MIN(bytes, writer->size.bytes), leader->cuts_batches ? ready.items[0]->batch_bytes : 0);
    fetch->request.session_epoch = NO_SESSION_EPOCH;
    fetch->request.max_wait_ms = fetch->call.long_poll_ms = BACKLOG_WAIT_MS;
    talk_start(&streams->from->talk, &fetch->call);
}

/* Under a rate limit, the backlog gets the bytes that the sessions leave. */
int64_t stream_fetch_send(struct streams *streams, struct stream_leader *leader)
{
    int64_t now_ms = copy_now_ms(streams->from->job);
    int64_t backlog_ms = MAX(leader->backlog.due_ms, streams->copier->due_us / 1000);
    int64_t session_ms = MAX(leader->session.due_ms, streams->session_due_us / 1000);
    if (leader->backlog.buffer == NULL && now_ms >= backlog_ms &&
        !list_empty(&leader->partitions[STREAM_BEHIND]))
        send_backlog(streams, leader);
    if (leader->session.buffer == NULL && now_ms >= session_ms && streams->mode == STREAMS_FOLLOW &&
        !(list_empty(&leader->partitions[STREAM_JOINING]) &&
          list_empty(&leader->partitions[STREAM_FOLLOWING])))
        send_session(streams, leader);
    return MIN(backlog_ms > now_ms ? backlog_ms : INT64_MAX,
               session_ms > now_ms ? session_ms : INT64_MAX);
}
