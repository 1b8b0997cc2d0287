/* request_end.c - the ways to end a request, and sending responses in order. See request.h. */
#include "net/connection/output.h"
#include "net/request/request_encode.h"
#include "net/request/requests.h"
#include "net/request_disconnect.h"
#include "net/runtime/slice_queue.h"

/* ---- the connection's queue ------------------------------------------------------------------ */

static void mute(struct request *request)
{
    if (request->throttle_ms <= 0) return;
    struct shard *shard = request->shard;
    metric_add(&shard->metrics, METRIC_REQUESTS_THROTTLED, 1);
    connection_mute(request->connection, io_now_ms(shard->io) + request->throttle_ms);
}

/* Move the responses at the head of the queue to the output. */
static void send_completed(struct connection *connection)
{
    while (!list_empty(&connection->requests)) {
        struct request *request = connection_first_request(connection);
        if (request->state != REQUEST_COMPLETED) return;
        request_dequeue(request);
        mute(request);
        request->state = REQUEST_SENDING;
        if (list_empty(&request->output))
            request_free(request); /* It has no response. */
        else
            output_append(connection, &request->output);
    }
}

static void complete(struct request *request)
{
    assert(request->state == REQUEST_RUNNING);
    request->state = REQUEST_COMPLETED;
    if (connection_first_request(request->connection) != request) {
        pipeline_count_waiting(request);
        if (!request->applied && request->throttle_ms <= 0) pipeline_advance(request);
    }
    /* The requests before it may wait for another partition's followers. */
    if (request->frame == REQUEST_FRAME_RELEASABLE) request_free_frame(request);
    send_completed(request->connection);
}

static void response_lost(struct request *request)
{
    connection_close(request->connection, "a response exceeds 2 GiB or the available memory");
    request_free(request);
}

/* ---- with a response ------------------------------------------------------------------------- */

static void call_filter(struct request *request, void *response)
{
    struct request_filter *filter = request->filter;
    request_cancel_yield(request);
    request->filter = NULL;
    filter->respond(filter, response);
}

/* The handler is done with a client's request. `response` may be NULL. */
static void conclude(struct request *request, void *response)
{
    request_charge(request, response);
    request_account(request);
    request->gone = NULL;
}

/* For the first request of the queue, if its response has no ranges. */
static void send_directly(struct request *request, const struct encoding *encoding)
{
    struct connection *connection = request->connection;
    uint8_t *out = output_reserve(connection, encoding->own_bytes);
    if (out == NULL) {
        response_lost(request);
        return;
    }
    encode_into(encoding, out);
    request_dequeue(request);
    mute(request);
    request_free(request);
    send_completed(connection);
}

void request_reply(struct request *request, void *response)
{
    assert(request->state == REQUEST_RUNNING);
    if (UNLIKELY(request->filter != NULL)) {
        call_filter(request, response);
        return;
    }
    request_cancel_yield(request);
    /* After a failed allocation the response may lack items, which would look as if deleted. */
    bool whole = !request->arena.failed;
    if (request->deliver != NULL) {
        request_deliver(request, whole ? response : NULL,
                        whole ? NULL : "not enough memory for the response");
        return;
    }
    conclude(request, response);
    if (request->connection == NULL) {
        request_free(request);
        return;
    }
    struct encoding encoding;
    if (!whole || !encode_measure(request, response, &encoding)) {
        response_lost(request);
        return;
    }
    slice_spend(request->shard, encoding.own_bytes / BYTES_PER_SLICE_UNIT);
    if (connection_first_request(request->connection) == request && encoding.external.count == 0)
        send_directly(request, &encoding);
    else if (encode_as_pieces(request, &encoding))
        complete(request);
    else
        response_lost(request);
}

/* On a worker thread. `parked` is the response, and NULL afterwards if it cannot be sent. */
static void encode_response(struct request *request)
{
    struct encoding encoding;
    if (!encode_measure(request, request->parked, &encoding) ||
        !encode_as_pieces(request, &encoding))
        request->parked = NULL;
}

void request_send(struct request *request)
{
    if (request->connection == NULL) {
        request_free(request);
    } else if (request->parked == NULL) {
        response_lost(request);
    } else {
        complete(request);
    }
}

/* An estimate, because measuring a response costs almost as much as encoding it. */
static bool response_is_large(const struct request *request)
{
    size_t bytes = request->arena.used_bytes;
    for (const struct request_attachment *each = request->attachments; each != NULL;
         each = each->next)
        bytes += each->size_bytes;
    return request->yielded || bytes > OFFLOAD_ARENA_BYTES ||
           request->frame_bytes > OFFLOAD_FRAME_BYTES;
}

void request_reply_owned(struct request *request, void *response)
{
    if (request->connection == NULL || request->arena.failed || !response_is_large(request) ||
        request->filter != NULL) {
        request_reply(request, response);
        return;
    }
    request_cancel_yield(request);
    conclude(request, response);
    request->parked = response;
    request_offload(request, true, encode_response, request_send);
}

void request_encode(struct request *request, void *response)
{
    assert(request->state == REQUEST_RUNNING && request->subrequest == NULL);
    request_charge(request, response);
    request_account(request);
    request->parked = request->arena.failed ? NULL : response;
    if (request->parked != NULL) encode_response(request);
}

/* ---- without a response ---------------------------------------------------------------------- */

void request_finish(struct request *request)
{
    assert(request->state == REQUEST_RUNNING);
    if (UNLIKELY(request->filter != NULL)) {
        call_filter(request, NULL);
        return;
    }
    request_cancel_yield(request);
    if (request->deliver != NULL) {
        request_deliver(request, NULL, NULL);
        return;
    }
    conclude(request, NULL);
    if (request->connection == NULL)
        request_free(request);
    else
        complete(request);
}

static void close_with(struct request *request, const char *why)
{
    assert(request->state == REQUEST_RUNNING);
    request_cancel_yield(request);
    if (request->deliver != NULL) {
        request_deliver(request, NULL, why);
        return;
    }
    struct connection *connection = request->connection;
    /* The handler may have made its change already. */
    if (runtime_api_has(request->shard, request->api->key, NET_API_AUDITED))
        request->shard->runtime->hooks.audit(request->shard, request, NULL);
    request_account(request);
    request->gone = NULL;
    if (connection != NULL) {
        /* The client would take a later response for this one. Earlier ones are still sent. */
        while (request->link.next != &connection->requests)
            request_orphan(container_of(request->link.next, struct request, link));
        request_dequeue(request);
        request->connection = NULL;
        send_completed(connection);
        connection_drain(connection, why);
    }
    request_free(request);
}

void request_close(struct request *request, const char *why)
{
    if (request->connection != NULL) metric_add(&request->shard->metrics, METRIC_VIOLATIONS, 1);
    close_with(request, why);
}

void request_disconnect(struct request *request, const char *why)
{
    close_with(request, why);
}

void request_drop(struct request *request)
{
    close_with(request, "a fault rule fired");
}
