/* stream_response.c - takes the Fetch responses of one leader of the source. */
#include "copy/mirror/stream_internal.h"
#include "gen/fetch_response.h"
#include "record/batch.h"

typedef struct fetch_response_fetchable_topic_response topic_response;

struct reading {
    struct streams *streams;
    struct stream_leader *leader;
    struct stream_fetch *fetch;
    enum stream_state state; /* Of the partitions that the request is for. */
    int64_t size_bytes;
    uint32_t served_count; /* Partitions with new batches or an error. */
};

static bool may_have_lost_tombstones(const struct streams *streams,
                                     const struct stream_partition *partition)
{
    return !partition->copy.source.fresh &&
           copy_wall_ms(streams->from->job) - partition->copy.since_ms >=
               partition->topic->tombstone_ms;
}

static void take_span(const struct reading *reading,
                      struct stream_partition *partition,
                      const struct span *span)
{
    struct streams *streams = reading->streams;
    if (span->is_corrupt) {
        streams_fail(streams, partition, "the source has a corrupt batch at offset %lld of %.*s-%d",
                     (long long)span->end, VIEW_ARG(partition->topic->name), partition->index);
        return;
    }
    if (span->has_gaps && may_have_lost_tombstones(streams, partition)) {
        streams_fail(streams, partition, "%.*s-%d was compacted before it was copied",
                     VIEW_ARG(partition->topic->name), partition->index);
        streams_stop(partition, BACKUP_LOST_TOMBSTONES);
        return;
    }
    if (span->batches.size > 0) partition->copy.last_epoch = span->last_epoch;
    partition->copy.end = span->end;
    partition->turn = reading->leader->backlog.count;
    partition->batch_bytes = span->last_bytes;
    partition->writer = stream_writer_for(streams, partition, reading->fetch->call.channel);
    /* Large appends must not queue up in front of those of quiet partitions. */
    bool is_busy = stream_writer_is_busy(streams, partition->writer) ||
                   (partition->writer->channel == STREAM_SESSION && partition->append_count > 0 &&
                    span->batches.size >= TRANSFER_BYTES_MIN);
    streams_move(partition,
                 is_busy || span->end < partition->latest.end ? STREAM_BEHIND : STREAM_JOINING);
    stream_write(streams, partition, span, reading->fetch->buffer);
}

/* False: the response has nothing for it. */
static bool take_partition(const struct reading *reading,
                           struct stream_partition *partition,
                           const struct fetch_response_partition_data *in)
{
    struct streams *streams = reading->streams;
    if (in->error_code != KAFKA_NONE) {
        streams_fail_with(streams, partition,
                          (struct stream_error){BROKERS_SOURCE, .code = in->error_code});
        return true;
    }
    if (in->high_watermark < partition->copy.end) {
        streams_fail(streams, partition, "%.*s-%d does not continue its copy at offset %lld",
                     VIEW_ARG(partition->topic->name), partition->index,
                     (long long)partition->copy.end);
        return true;
    }
    if (streams->mode == STREAMS_FOLLOW)
        streams_observe(partition, (struct stream_goal){in->high_watermark, reading->fetch->round});
    struct span span = span_find(&partition->copy, in->records.null ? VIEW_EMPTY : in->records);
    if (span.is_corrupt || span.end > partition->copy.end) {
        reading->leader->cuts_batches |=
            span.batches.size < in->records.size && span.end < partition->copy.source.goal;
        take_span(reading, partition, &span);
        return true;
    }
    if (partition->state == STREAM_FOLLOWING && span.end < in->high_watermark)
        streams_move(partition, STREAM_BEHIND);
    return false;
}

/* A session omits what it has sent before. So a partition that has not used a response leaves the
 * session before it joins again. */
static void forget(struct stream_leader *leader, const topic_response *in, int32_t index)
{
    struct arena *arena = &leader->forgotten_arena;
    if (leader->session_id == 0) return;
    struct fetch_request_forgotten_topic *out = BACKUP_ADD(arena, leader->forgotten);
    out->topic = backup_copy(arena, in->topic);
    out->topic_id = in->topic_id;
    out->partitions.count = 1;
    *BACKUP_ARRAY(arena, out->partitions.items, 1) = index;
}

static void take_topic(struct reading *reading, const topic_response *in)
{
    backup_foreach (data, in->partitions) {
        struct stream_partition *partition =
            streams_find_fetched(reading->streams, in->topic, in->topic_id, data->partition_index);
        bool is_expected = partition != NULL && partition->leader == reading->leader &&
                           partition->state == reading->state;
        reading->size_bytes += data->records.size;
        reading->served_count += !is_expected || take_partition(reading, partition, data);
        if (reading->state == STREAM_FOLLOWING &&
            !(is_expected &&
              (partition->state == STREAM_JOINING || partition->state == STREAM_FOLLOWING)))
            forget(reading->leader, in, data->partition_index);
    }
}

/* The partitions that the response has omitted are unchanged, unless a quota has emptied it. */
static void end_session_fetch(const struct reading *reading, const struct fetch_response *response)
{
    list_foreach (link, &reading->leader->partitions[STREAM_FOLLOWING]) {
        struct stream_partition *partition = container_of(link, struct stream_partition, link);
        if (response->session_id == 0) streams_move(partition, STREAM_JOINING);
        if (response->throttle_time_ms > 0) continue;
        streams_observe(partition,
                        (struct stream_goal){partition->latest.end, reading->fetch->round});
        if (partition->acknowledged >= partition->latest.end)
            partition->copy.since_ms = reading->fetch->sent_wall_ms;
    }
}

static void end_backlog_fetch(const struct reading *reading, const struct fetch_response *response)
{
    struct stream_leader *leader = reading->leader;
    struct list *waiting = &leader->partitions[STREAM_FETCHING];
    leader->served_count = reading->served_count;
    if (reading->served_count == 0 && response->throttle_time_ms <= 0 && !list_empty(waiting)) {
        struct stream_partition *first = container_of(waiting->next, struct stream_partition, link);
        streams_fail(reading->streams, first,
                     "the source sends no records at offset %lld of %.*s-%d, which ends at %lld",
                     (long long)first->copy.end, VIEW_ARG(first->topic->name), first->index,
                     (long long)first->latest.end);
    }
    list_foreach (link, waiting)
        streams_move(container_of(link, struct stream_partition, link), STREAM_BEHIND);
}

static void take_response(struct reading *reading, const struct fetch_response *response)
{
    struct streams *streams = reading->streams;
    struct stream_leader *leader = reading->leader;
    struct stream_fetch *fetch = reading->fetch;
    struct transfer transfer = {0, copy_now_ms(streams->from->job) - fetch->sent_ms};
    if (fetch == &leader->session) {
        leader->session_id = response->session_id;
        leader->session_epoch = leader->session_id == 0 ? 0 : leader->session_epoch % INT32_MAX + 1;
    }
    backup_foreach (topic, response->responses)
        take_topic(reading, topic);
    copier_charge(streams->copier, &streams->copier->due_us, fetch->sent_ms,
                  (uint32_t)reading->size_bytes);
    if (fetch == &leader->session) {
        copier_charge(streams->copier, &streams->session_due_us, fetch->sent_ms,
                      (uint32_t)reading->size_bytes);
        end_session_fetch(reading, response);
    } else {
        transfer.bytes = reading->size_bytes; /* A session's duration includes its wait. */
        end_backlog_fetch(reading, response);
    }
    transfer_size_update(&leader->size, transfer);
    /* A broker drops a response that exceeds the quota, so a large one might never arrive. */
    if (response->throttle_time_ms > 0)
        leader->size.bytes = MAX(leader->size.bytes / 2, TRANSFER_BYTES_MIN);
    int64_t due_ms = streams_throttle(streams, BROKERS_SOURCE, response->throttle_time_ms);
    fetch->due_ms = MAX(fetch->due_ms, due_ms);
}

/* The broker may have restarted with other files, so its partitions are compared again. */
static void take_failure(const struct reading *reading, const struct fetch_response *response)
{
    struct stream_leader *leader = reading->leader;
    if (reading->fetch == &leader->session) leader->session_epoch = 0;
    leader->size = TRANSFER_SIZE_INITIAL;
    for (size_t i = 0; i < ARRAY_SIZE(leader->partitions); i++)
        list_foreach (link, &leader->partitions[i])
            streams_fail(reading->streams, container_of(link, struct stream_partition, link),
                         "source cluster: %s",
                         response == NULL ? reading->fetch->call.problem
                                          : talk_error_text(response->error_code));
}

void stream_response_take(struct streams *streams,
                          struct stream_leader *leader,
                          struct stream_fetch *fetch)
{
    const struct fetch_response *response = fetch->call.response;
    struct reading reading = {streams, leader, fetch, .state = STREAM_FETCHING};
    if (fetch->buffer == NULL || talk_is_running(&fetch->call)) return;
    if (fetch == &leader->session) {
        reading.state = STREAM_FOLLOWING;
        memset(&leader->forgotten, 0, sizeof(leader->forgotten));
        arena_reset(&leader->forgotten_arena);
    }
    if (response != NULL && response->error_code == KAFKA_NONE)
        take_response(&reading, response);
    else
        take_failure(&reading, response);
    streams_release(streams, fetch->buffer);
    fetch->buffer = NULL;
}
