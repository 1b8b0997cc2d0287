/* stream_write.c - the Produce requests of the streams.
 *
 * They are pipelined. A broker refuses an append that does not continue its log, so the appends
 * after one that has failed change nothing. */
#include <stdlib.h>

#include "base/sort.h"
#include "copy/cluster/cluster_destination.h"
#include "copy/mirror/stream_internal.h"
#include "copy/rebuild.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"

#define BACKLOG_REQUESTS_MAX 4U
#define SESSION_REQUESTS_MAX 16U
#define ALL_WRITERS_BYTES    (48U << 20) /* Beyond this, each writer has one request at most. */

struct append {
    struct view topic;
    int32_t index;
    struct stream_partition *partition;
    uint8_t *batches;
    uint32_t size_bytes;
    int64_t end, records;
    const struct produce_response_partition_produce_response *result;
};

struct write_request {
    struct list link;
    struct stream_buffer *buffer; /* Counted. The request itself is in it. */
    BACKUP_LIST(struct append) appends;
    struct produce_request body;
    struct talk_call call;
    int64_t sent_ms;
    uint32_t size_bytes;
};

struct stream_writer *stream_writer_for(struct streams *streams,
                                        const struct stream_partition *partition,
                                        enum stream_channel channel)
{
    if (partition->append_count > 0) return partition->writer;
    backup_foreach (writer, streams->writers)
        if ((*writer)->broker == partition->local_leader && (*writer)->channel == channel)
            return *writer;
    struct stream_writer *added = backup_get(&streams->arena, sizeof(*added));
    *added =
        (struct stream_writer){partition->local_leader, channel, .size = TRANSFER_SIZE_INITIAL};
    list_init(&added->requests);
    *BACKUP_ADD(&streams->arena, streams->writers) = added;
    return added;
}

bool stream_writer_is_busy(const struct streams *streams, const struct stream_writer *writer)
{
    if (streams->unacknowledged_bytes >= ALL_WRITERS_BYTES) return writer->request_count > 0;
    return writer->request_count >=
           (writer->channel == STREAM_BACKLOG ? BACKLOG_REQUESTS_MAX : SESSION_REQUESTS_MAX);
}

/* ---- queueing -------------------------------------------------------------------------------- */

/* A request has the batches of one buffer, and each partition at most once. */
static struct write_request *request_for(const struct stream_partition *partition,
                                         struct stream_buffer *buffer)
{
    struct stream_writer *writer = partition->writer;
    if (writer->request_count > 0) {
        struct write_request *last =
            container_of(writer->requests.previous, struct write_request, link);
        if (last->buffer == buffer &&
            last->appends.items[last->appends.count - 1].partition != partition) {
            assert(last->call.state == TALK_UNUSED);
            return last;
        }
    }
    struct write_request *added = backup_get(&buffer->arena, sizeof(*added));
    added->buffer = buffer;
    buffer->references++;
    list_append(&writer->requests, &added->link);
    writer->request_count++;
    return added;
}

static void queue(struct streams *streams, struct stream_buffer *buffer, struct append append)
{
    struct write_request *request = request_for(append.partition, buffer);
    assert(append.size_bytes > 0);
    append.end = append.partition->copy.destination.position;
    *BACKUP_ADD(&buffer->arena, request->appends) = append;
    append.partition->append_count++;
    request->size_bytes += append.size_bytes;
    streams->unacknowledged_bytes += append.size_bytes;
}

void stream_write(struct streams *streams,
                  struct stream_partition *partition,
                  const struct span *span,
                  struct stream_buffer *buffer)
{
    struct backup_partition *copy = &partition->copy;
    struct append append = {partition->topic->target, partition->index, partition,
                            .size_bytes = span->batches.size,
                            .records = span_count_records(span, streams->arena.mem)};
    enum rebuild_result result = REBUILD_MORE;
    struct sink sink;
    assert(span->end == copy->end);
    memcpy(&append.batches, &span->batches.data, sizeof(append.batches));
    if (append.size_bytes > 0 && rebuild_in_place(copy, append.batches, append.size_bytes)) {
        queue(streams, buffer, append);
        append.records = 0;
        result = REBUILD_DONE;
    }
    sink_init(&sink, streams->arena.mem, INT32_MAX);
    while (copy->destination.position < copy->end) {
        sink_reset(&sink);
        if (result == REBUILD_MORE)
            result = rebuild_batches(copy, span->batches, &sink);
        else if (rebuild_end(copy, 0, &sink) == REBUILD_INVALID)
            result = REBUILD_INVALID;
        if (result == REBUILD_INVALID) break;
        if (sink.size_bytes == 0) continue;
        append.size_bytes = sink.size_bytes;
        append.batches =
            memcpy(backup_get(&buffer->arena, sink.size_bytes), sink.data, sink.size_bytes);
        queue(streams, buffer, append);
        append.records = 0;
    }
    sink_free(&sink);
    if (result == REBUILD_INVALID)
        streams_fail(streams, partition, "no valid batch continues %.*s-%d at offset %lld",
                     VIEW_ARG(append.topic), append.index, (long long)copy->destination.position);
}

/* ---- requests -------------------------------------------------------------------------------- */

static int compare_appends(const void *first, const void *second)
{
    const struct append *a = first;
    const struct append *b = second;
    int order = view_compare(a->topic, b->topic);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

static void send_request(struct streams *streams,
                         const struct stream_writer *writer,
                         struct write_request *request)
{
    struct talk *talk = &streams->to->talk;
    struct arena *arena = &request->buffer->arena;
    struct produce_request *body = &request->body;
    struct produce_request_partition_produce_data *out = NULL;
    *body = (struct produce_request){VIEW_NULL, -1, .timeout_ms = talk->timeout_ms / 5 * 2};
    sort_items(request->appends.items, request->appends.count, sizeof(struct append),
               compare_appends);
    BACKUP_ARRAY(arena, body->topic_data.items, request->appends.count);
    BACKUP_ARRAY(arena, out, request->appends.count);
    backup_foreach (append, request->appends) {
        if (append == request->appends.items || !view_equal(append->topic, append[-1].topic))
            body->topic_data.items[body->topic_data.count++] =
                (struct produce_request_topic_produce_data){append->topic,
                                                            .partition_data.items = out};
        body->topic_data.items[body->topic_data.count - 1].partition_data.count++;
        *out = cluster_destination_encode(arena, append->partition->topic->restore_id,
                                          append->batches, append->size_bytes);
        out++->index = append->index;
    }
    request->call = (struct talk_call){TALK_BROKER(writer->broker), .arena = arena,
                                       .timeout_ms = talk->timeout_ms, .channel = writer->channel,
                                       .attempts_max = 1};
    request->call.question =
        (struct talk_question){&wire_produce_request, body, CLUSTER_DESTINATION_VERSION, NULL};
    request->sent_ms = talk_now_ms(talk);
    talk_start(talk, &request->call);
}

int64_t stream_writer_send(struct streams *streams, struct stream_writer *writer)
{
    if (copy_now_ms(streams->to->job) < writer->due_ms) return writer->due_ms;
    list_foreach (link, &writer->requests) {
        struct write_request *request = container_of(link, struct write_request, link);
        if (request->call.state == TALK_UNUSED) send_request(streams, writer, request);
    }
    return INT64_MAX;
}

/* ---- responses ------------------------------------------------------------------------------- */

static void take_result(struct streams *streams,
                        const struct write_request *request,
                        const struct append *append)
{
    struct stream_partition *partition = append->partition;
    if (append->result != NULL && append->result->error_code == KAFKA_NONE) {
        assert(append->end > partition->acknowledged);
        copier_count(streams->copier,
                     &(struct backup_chunk){.start = partition->acknowledged,
                                            .end = append->end,
                                            .records = append->records},
                     append->size_bytes);
        partition->acknowledged = append->end;
        streams->to->progressed = true;
        if (streams_is_running(partition)) streams_check_goal(partition);
        return;
    }
    if (!streams_is_running(partition)) return; /* The first error is the reason. */
    if (append->result != NULL)
        streams_fail_with(streams, partition,
                          (struct stream_error){BROKERS_DESTINATION, append->result->error_code,
                                                append->result->error_message});
    else
        streams_fail(streams, partition, "could not write to %.*s-%d: %s", VIEW_ARG(append->topic),
                     append->index,
                     request->call.response == NULL ? request->call.problem
                                                    : "the broker sent no result");
}

static void take_response(struct streams *streams,
                          struct stream_writer *writer,
                          struct write_request *request)
{
    const struct produce_response *response = request->call.response;
    int64_t now_ms = copy_now_ms(streams->to->job);
    backup_foreach (topic, response->responses)
        backup_foreach (in, topic->partition_responses) {
            struct append *append =
                bsearch(&(struct append){topic->name, .index = in->index}, request->appends.items,
                        request->appends.count, sizeof(struct append), compare_appends);
            if (append != NULL) append->result = in;
        }
    /* A pipelined response can follow the one before it by less than a round trip. */
    int64_t own_ms =
        MIN(now_ms - request->sent_ms, now_ms - writer->responded_ms + writer->size.round_trip_ms);
    transfer_size_update(&writer->size, (struct transfer){request->size_bytes, own_ms});
    writer->responded_ms = now_ms;
    writer->due_ms = streams_throttle(streams, BROKERS_DESTINATION, response->throttle_time_ms);
    /* The broker does not read from the connection for that long. */
    list_foreach (link, &writer->requests)
        container_of(link, struct write_request, link)->call.long_poll_ms =
            MAX(response->throttle_time_ms, 0);
}

static void release(struct streams *streams,
                    struct stream_writer *writer,
                    struct write_request *request)
{
    assert(!talk_is_running(&request->call));
    backup_foreach (append, request->appends)
        append->partition->append_count--;
    streams->unacknowledged_bytes -= request->size_bytes;
    writer->request_count--;
    list_remove(&request->link);
    streams_release(streams, request->buffer);
}

void stream_writer_receive(struct streams *streams, struct stream_writer *writer)
{
    list_foreach (link, &writer->requests) {
        struct write_request *request = container_of(link, struct write_request, link);
        if (request->call.state < TALK_RESPONDED) return;
        if (request->call.response != NULL)
            take_response(streams, writer, request);
        else
            writer->size = TRANSFER_SIZE_INITIAL;
        backup_foreach (append, request->appends)
            take_result(streams, request, append);
        release(streams, writer, request);
    }
}

void stream_writer_cancel(struct streams *streams, struct stream_writer *writer)
{
    list_foreach (link, &writer->requests) {
        struct write_request *request = container_of(link, struct write_request, link);
        talk_cancel(&streams->to->talk, &request->call);
        release(streams, writer, request);
    }
}
