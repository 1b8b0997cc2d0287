/* client_exchange.c - writes the requests of an outbound client and reads its responses. */
#include "net/client/client_private.h"

#include <errno.h>

#include "gen/request_header.h"
#include "gen/response_header.h"
#include "net/runtime/buffer_pool.h"

/* A response up to this size takes one system call. */
#define CLIENT_FIRST_READ_BYTES 4096u

void client_stream_ended(struct net_client *client, int error)
{
    if (client->state == CLIENT_READY && error == 0) client_notify(client, NET_PEER_FINISHED);
    if (client->state == CLIENT_READY && client->in_flight_count == 0) {
        client_drop(client); /* Peers close idle connections. */
        client_notify(client, NET_PEER_CLOSED);
        return;
    }
    if (error == -EPROTO) { /* With TLS 1.3, a rejected client certificate shows only now. */
        client_set_error(client, "TLS failed: %s", transport_error(&client->transport));
        client_abort(client,
                     client->state == CLIENT_NEGOTIATING ? NET_CALL_AUTHENTICATION_FAILED
                                                         : NET_CALL_DISCONNECTED,
                     NULL);
        return;
    }
    client_set_error(client, "%s%s",
                     error == 0 ? "the peer closed the connection" : say_errno(error),
                     client->state == CLIENT_NEGOTIATING
                         ? " during ApiVersions; check the listener's security protocol"
                         : "");
    client_abort(client, NET_CALL_DISCONNECTED, NULL);
}

/* ---- requests -------------------------------------------------------------------------------- */

static struct buf *encode_frame(struct net_client *client,
                                const struct net_call *call,
                                const void *body)
{
    const struct wire_api *api = wire_api(call->api_key);
    struct request_header header = {call->api_key, call->version, call->correlation_id,
                                    view_of_string(client->id), VIEW_EMPTY};
    const struct wire_form *header_form =
        wire_form(&wire_request_header, wire_request_header_version(api, call->version));
    const struct wire_form *form = wire_form(api->request, call->version);
    size_t size = wire_size(header_form, &header) + wire_size(form, body);
    struct buf *buf = size > INT32_MAX ? NULL : buf_new(client->shard->mem, (uint32_t)size + 4);
    if (buf == NULL) return NULL;
    store_be32(buf->data, (uint32_t)size);
    size_t at = 4 + wire_encode(header_form, &header, buf->data + 4, NULL, 0, NULL);
    at += wire_encode(form, body, buf->data + at, NULL, 0, NULL);
    assert(at == buf->size_bytes);
    return buf;
}

/* Fills `out`, or sets the error. */
static enum net_call_status encode_call(struct net_client *client, struct net_call *call)
{
    const char *name = wire_api(call->api_key)->name;
    call->version = call->version_max;
    if (call != &client->api_versions)
        call->version =
            net_client_version(client, call->api_key, call->version_min, call->version_max);
    if (call->version < 0) {
        client_set_error(client, "the peer does not support %s versions %d to %d on this listener",
                         name, call->version_min, call->version_max);
        return NET_CALL_UNSUPPORTED_VERSION;
    }
    client->correlation_id = client->correlation_id == INT32_MAX ? 0 : client->correlation_id + 1;
    call->correlation_id = client->correlation_id;
    struct arena scratch;
    arena_init(&scratch, client->shard->mem, 0);
    const void *body =
        call->build != NULL ? call->build(call, call->version, &scratch) : call->request;
    client->out = body == NULL || scratch.failed ? NULL : encode_frame(client, call, body);
    client->out_at = 0;
    arena_free(&scratch);
    if (client->out != NULL) return NET_CALL_OK;
    client_set_error(client, "cannot build the %s request", name);
    return NET_CALL_NO_MEMORY;
}

static struct net_call *next_call(const struct net_client *client)
{
    int64_t now_ms = io_now_ms(client->shard->io);
    if (client->first != NULL) return client->first->sent ? NULL : client->first;
    if (client->state != CLIENT_READY || list_empty(&client->queued) ||
        client->in_flight_count >= client->options.in_flight_max || now_ms < client->retry_ms ||
        now_ms >= client->reauthenticate_ms)
        return NULL;
    return container_of(client->queued.next, struct net_call, link);
}

/* False: there is nothing to write now. */
static bool start_next_call(struct net_client *client)
{
    struct net_call *call = next_call(client);
    if (call == NULL) return false;
    enum net_call_status status = encode_call(client, call);
    call->sent = status == NET_CALL_OK;
    if (call == client->first) {
        if (status == NET_CALL_UNSUPPORTED_VERSION) status = NET_CALL_AUTHENTICATION_FAILED;
        if (status != NET_CALL_OK) client_abort(client, status, NULL);
    } else if (status != NET_CALL_OK) {
        client_fail_call(call, status);
        client->retry_ms = io_now_ms(client->shard->io) + client->options.backoff_ms;
    } else {
        list_remove(&call->link);
        list_append(&client->in_flight, &call->link);
        client->in_flight_count++;
    }
    return status == NET_CALL_OK;
}

void client_write(struct net_client *client)
{
    struct io *io = client->shard->io;
    if (client->state < CLIENT_NEGOTIATING) return;
    while (client->out != NULL || start_next_call(client)) {
        struct iovec iov = {client->out->data + client->out_at,
                            client->out->size_bytes - client->out_at};
        int64_t sent = transport_send(io, &client->transport, &iov, 1, false);
        if (sent == -EAGAIN) break;
        if (sent < 0) {
            client_stream_ended(client, (int)sent);
            return;
        }
        client->status.sent_bytes += (uint64_t)sent;
        client->out_at += (uint32_t)sent;
        if (client->out_at < client->out->size_bytes) break;
        client->out = buf_release(client->out);
    }
    if (client->transport.stream != NULL)
        transport_want(io, &client->transport,
                       IO_READABLE | (client->out != NULL ? IO_WRITABLE : 0));
}

/* ---- responses ------------------------------------------------------------------------------- */

static struct net_call *awaited_call(const struct net_client *client)
{
    if (client->first != NULL) return client->first->sent ? client->first : NULL;
    if (list_empty(&client->in_flight)) return NULL;
    return container_of(client->in_flight.next, struct net_call, link);
}

/* NULL, or what is wrong with the response. */
static const char *decode_response(const struct net_call *call,
                                   uint32_t size,
                                   struct net_response *response)
{
    const struct wire_api *api = wire_api(call->api_key);
    struct reader in = reader_of(view_of(response->buf->data, size));
    struct response_header header;
    const struct wire_form *header_form =
        wire_form(&wire_response_header, wire_response_header_version(api, call->version));
    if (!wire_decode(&in, header_form, response->arena, &header)) return "has a malformed header";
    if (header.correlation_id != call->correlation_id) return "has the wrong correlation id";
    response->body = arena_get(response->arena, api->response->size_bytes);
    if (response->body != NULL &&
        wire_decode(&in, wire_form(api->response, call->version), response->arena, response->body))
        return NULL;
    return response->arena->failed ? "does not fit in memory" : "is malformed";
}

static void note_success(struct net_client *client)
{
    char host[IO_HOST_BYTES];
    if (client->failure_logged)
        say(client->shard->say, SAY_INFO, SAY_IN_NET, "%s: connected to %s:%u", client->id,
            say_bytes(client->options.endpoint.host, host, sizeof(host)),
            client->options.endpoint.port);
    client->failure_logged = false;
    client->status.failures = 0;
}

/* `size` more bytes are in `in`. */
static void body_received(struct net_client *client, uint32_t size)
{
    client->in_at += size;
    if (client->in_at < client->in_size) return;
    struct net_call *call = awaited_call(client);
    assert(call != NULL);
    struct arena arena;
    arena_init(&arena, client->shard->mem, 0);
    struct buf *buf = client->in;
    struct net_response response = {.buf = buf, .arena = &arena, .error = ""};
    client->in = NULL;
    const char *problem = decode_response(call, client->in_size, &response);
    if (problem != NULL) {
        client_set_error(client, "the %s response %s", wire_api(call->api_key)->name, problem);
        client_abort(client, arena.failed ? NET_CALL_NO_MEMORY : NET_CALL_DISCONNECTED, NULL);
    } else {
        if (call != client->first) note_success(client);
        client_complete(call, &response);
    }
    arena_free(&arena);
    buffer_pool_release(client->shard->buffers, buf);
}

static void length_received(struct net_client *client)
{
    uint32_t size = load_be32(client->length);
    uint32_t limit = client->first != NULL ? 1024u * 1024u : client->options.response_max_bytes;
    client->length_at = client->in_at = 0;
    if (awaited_call(client) == NULL) {
        client_abort(client, NET_CALL_DISCONNECTED, "the peer sent a response without a request");
    } else if (size < 4 || size > limit) {
        client_set_error(client, "invalid response size %u (the limit is %u)%s", size, limit,
                         client->first != NULL ? "; check the listener's security protocol" : "");
        client_abort(client, NET_CALL_DISCONNECTED, NULL);
    } else {
        client->in = buffer_pool_take(client->shard->buffers, size);
        client->in_size = size;
        if (client->in == NULL)
            client_abort(client, NET_CALL_NO_MEMORY, "not enough memory for a response");
    }
}

/* A callback may close the stream. A new one is not opened before the event ends. */
static void consume(struct net_client *client, const uint8_t *bytes, uint32_t size)
{
    for (uint32_t at = 0; at < size && client->transport.stream != NULL;) {
        if (client->in == NULL) {
            client->length[client->length_at++] = bytes[at++];
            if (client->length_at == sizeof(client->length)) length_received(client);
            continue;
        }
        uint32_t part = MIN(size - at, client->in_size - client->in_at);
        memcpy(client->in->data + client->in_at, bytes + at, part);
        at += part;
        body_received(client, part);
    }
}

void client_read(struct net_client *client)
{
    uint8_t first[CLIENT_FIRST_READ_BYTES];
    for (bool more = true; more && client->transport.stream != NULL;) {
        struct buf *in = client->in;
        uint8_t *into = in != NULL ? in->data + client->in_at : first;
        size_t room = in != NULL ? client->in_size - client->in_at : sizeof(first);
        int64_t got = transport_recv(client->shard->io, &client->transport, into, room);
        if (got <= 0) {
            if (got != -EAGAIN) client_stream_ended(client, (int)got);
            return;
        }
        client->status.received_bytes += (uint64_t)got;
        client->received_ms = io_now_ms(client->shard->io);
        if (in != NULL)
            body_received(client, (uint32_t)got);
        else
            consume(client, first, (uint32_t)got);
        more = (size_t)got == room && awaited_call(client) != NULL;
    }
}
