/* request.c - a request's memory and its place in the connection's queue. See requests.h. */
#include "net/connection/output.h"
#include "net/limits/receive_budget.h"
#include "net/request/requests.h"

const struct connection_request_ops requests_ops = {
    .admits = pipeline_admits,
    .begin = request_begin,
    .orphan = request_orphan,
    .release = request_free,
};

void requests_init(struct shard *shard)
{
    list_init(&shard->requests->spares);
    shard->requests->latency.period_end_ms = io_now_ms(shard->io) + LATENCY_PERIOD_MS;
}

static void destroy(struct request *request)
{
    arena_free(&request->arena);
    mem_put(request->shard->mem, request, sizeof(*request));
}

void requests_free(struct shard *shard)
{
    struct requests *all = shard->requests;
    assert(all->count == 0);
    while (!list_empty(&all->spares))
        destroy(container_of(list_pop(&all->spares), struct request, link));
    latency_free(&all->latency, shard->mem);
}

/* ---- one request ----------------------------------------------------------------------------- */

static void set_principal(struct request *request, const struct connection *connection)
{
    struct principal *principal = &request->principal;
    const struct authentication *auth = connection->auth;
    memcpy(principal->host, connection->address->host, sizeof(principal->host));
    if (auth == NULL || auth->principal == NULL) {
        principal->type = PRINCIPAL_USER;
        principal->name = PRINCIPAL_ANONYMOUS;
        return;
    }
    struct buf *buf = request->principal_buf = buf_hold(auth->principal);
    principal->type = view_of(buf->data, auth->type_bytes);
    principal->name = view_of(buf->data + auth->type_bytes, auth->name_bytes);
    uint32_t groups_at = auth->type_bytes + auth->name_bytes;
    principal->groups = view_of(buf->data + groups_at, buf->size_bytes - groups_at);
    principal->login_serial = auth->login_serial;
    principal->token_authenticated = auth->token_authenticated;
}

/* Zeroed, except for an empty arena. NULL: no memory. */
static struct request *allocate(struct shard *shard)
{
    struct list *spare = list_pop(&shard->requests->spares);
    if (spare == NULL) {
        struct request *request = mem_get(shard->mem, sizeof(*request));
        if (request != NULL) arena_init(&request->arena, shard->mem, 0);
        return request;
    }
    struct request *request = container_of(spare, struct request, link);
    shard->requests->spare_count--;
    struct arena arena = request->arena;
    arena.limit_bytes = 0;
    *request = (struct request){.arena = arena};
    return request;
}

struct request *request_new(struct connection *connection, struct buf *buf, uint32_t frame_bytes)
{
    struct shard *shard = connection->shard;
    struct request *request = allocate(shard);
    if (request == NULL) return NULL;
    shard->requests->count++;
    receive_budget_charge(shard, frame_bytes);
    list_init(&request->link);
    list_init(&request->output);
    list_init(&request->ranges);
    request->shard = shard;
    request->buf = buf_hold(buf);
    request->frame_bytes = frame_bytes;
    request->arrived_ms = connection->read_ms;
    request->handled_ms = io_now_ms(shard->io);
    request->connection = connection;
    request->connection_id = connection->id;
    request->listener = connection->listener;
    request->peer.host = connection->address->host;
    request->peer.port = connection->port;
    set_principal(request, connection);
    return request;
}

void request_free(struct request *request)
{
    struct shard *shard = request->shard;
    struct requests *all = shard->requests;
    assert(all->count > 0);
    all->count--;
    if (request->deep_parts > 0) pipeline_release(request);
    if (all->working == request) all->working = NULL;
    request_release_ranges(request);
    all->waiting_bytes -= request->waiting_bytes;
    if (request->frame != REQUEST_FRAME_RELEASED)
        receive_budget_release(shard, request->frame_bytes);
    list_remove(&request->link);
    while (request->attachments != NULL) {
        struct request_attachment *attachment = request->attachments;
        request->attachments = attachment->next;
        attachment->release(attachment);
    }
    buf_release(request->principal_buf);
    request_release_memory(shard, request);
    if (all->spare_count == NET_SPARE_REQUESTS) {
        destroy(request);
        return;
    }
    list_append(&all->spares, &request->link);
    all->spare_count++;
}

void *request_response(struct request *request)
{
    void *response = arena_get(&request->arena, request->api->response->size_bytes);
    if (response != NULL) wire_defaults(request->api->response, response);
    return response;
}

void *request_cursor(struct request *request, size_t size_bytes)
{
    void *cursor = arena_get(&request->arena, size_bytes);
    request->parked = cursor;
    request->gone = request_finish;
    if (cursor == NULL) request_close(request, "no memory for a response");
    return cursor;
}

struct view request_ranges(struct request *request, struct net_range *first)
{
    if (first == NULL) return VIEW_EMPTY;
    uint64_t size = 0;
    for (struct net_range *range = first; range != NULL; range = range->next) {
        list_append(&request->ranges, &range->link);
        size += range->size_bytes;
    }
    assert(size <= INT32_MAX);
    return (struct view){(const uint8_t *)first, (uint32_t)size, false, true};
}

void request_release_ranges(struct request *request)
{
    while (!list_empty(&request->ranges))
        output_range_done(container_of(request->ranges.next, struct net_range, link));
}

/* ---- the connection's queue ------------------------------------------------------------------ */

void request_dequeue(struct request *request)
{
    struct connection *connection = request->connection;
    pipeline_remove(request);
    /* A buffered frame may start now, or the connection may be ready to close or to move. */
    if (connection->input.buf != NULL || connection->state != CONNECTION_OPEN ||
        connection->input_ended || connection->holds & CONNECTION_NO_BUDGET)
        connection_resume(connection);
}

void request_orphan(struct request *request)
{
    pipeline_remove(request);
    request->connection = NULL;
    request->peer.host = NULL;
    if (request->state == REQUEST_COMPLETED)
        request_free(request);
    else if (request->gone != NULL && !request->offloaded)
        request->gone(request);
}
