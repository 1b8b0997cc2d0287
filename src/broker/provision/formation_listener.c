/* formation_listener.c - see formation_listener.h. */
#include "broker/provision/formation_listener.h"

#include <errno.h>
#include <stdio.h>

#include "broker/node/listener_tls.h"
#include "broker/provision/formation_probe.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/broker_heartbeat_request.h"
#include "gen/fetch_request.h"
#include "gen/request_header.h"
#include "gen/sasl_authenticate_request.h"
#include "gen/sasl_authenticate_response.h"
#include "gen/sasl_handshake_request.h"
#include "gen/sasl_handshake_response.h"
#include "gen/tags/formation_member.h"
#include "net/listener.h"
#include "net/transport/transport.h"

#define WAITING_MS        1000 /* Dohle and Kafka reconnect to a voter at least every 500 ms. */
#define CONNECTIONS_MAX   256U
#define REQUESTS_MAX      8U /* Of a connection: ApiVersions twice, a login, the real one. */
#define REQUEST_BYTES_MAX (64U * 1024U)
#define RESPONSE_BYTES    4096U
#define APIS_MAX          128U

enum caller_state {
    CALLER_NEW,
    CALLER_PROBING, /* It has been answered, and is to confirm that. */
    CALLER_ASKING,  /* It sends Kafka requests. */
    CALLER_HEARD,
};

struct caller {
    struct list link;
    struct formation_link stream;
    enum caller_state state;
    int32_t prober_id;
    int32_t member_id; /* From its ApiVersions request; negative: it has claimed no metadata. */
    uint32_t request_count;
    bool is_dohle; /* By its ApiVersions request. Only Dohle claims its metadata there. */
    bool awaited;  /* It connected while the listener was waiting. */
};

struct exchange {
    struct formation_listener *listener;
    struct caller *caller;
    const struct wire_api *api;
    struct request_header header;
};

static void note_member(struct formation_listener *listener, int32_t id)
{
    listener->callers = FORMATION_CALLERS_MEMBER;
    listener->member_id = MAX(id, 0);
}

static void note_unreadable(struct formation_listener *listener)
{
    if (listener->callers == FORMATION_CALLERS_EMPTY) listener->callers = FORMATION_CALLERS_UNKNOWN;
}

/* A caller was not heard, so it gets the time to connect again. */
static void wait_again(struct formation_listener *listener)
{
    listener->state = FORMATION_LISTENER_WAITING;
    listener->waiting_end_ms = io_now_ms(listener->options->io) + WAITING_MS;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void respond(const struct exchange *exchange, const void *response)
{
    uint8_t frame[RESPONSE_BYTES] = {0};
    uint32_t gap_count = 0;
    int16_t version = exchange->header.request_api_version;
    const struct wire_form *form = wire_form(exchange->api->response, version);
    /* The size, the correlation id, and in a flexible header no tagged fields. */
    uint32_t size = wire_response_header_version(exchange->api, version) > 0 ? 9 : 8;
    assert(wire_size(form, response) <= sizeof(frame) - size);
    size += (uint32_t)wire_encode(form, response, frame + size, NULL, 0, &gap_count);
    store_be32(frame, size - 4);
    store_be32(frame + 4, (uint32_t)exchange->header.correlation_id);
    formation_link_send(&exchange->caller->stream, view_of(frame, size));
}

static void answer_versions(const struct exchange *exchange)
{
    struct api_versions_response_api_version ranges[APIS_MAX] = {0};
    struct api_versions_response response;
    uint32_t count = 0;
    const struct wire_api *apis = wire_apis(&count);
    wire_defaults(&wire_api_versions_response, &response);
    response.api_keys.items = ranges;
    for (uint32_t i = 0; i < MIN(count, APIS_MAX); i++)
        if ((apis[i].listeners & WIRE_CONTROLLER) != 0 && apis[i].stable_max >= 0)
            ranges[response.api_keys.count++] =
                (struct api_versions_response_api_version){.api_key = apis[i].key,
                                                           .min_version = apis[i].served_min,
                                                           .max_version = apis[i].stable_max};
    respond(exchange, &response);
}

/* With other mechanisms, the server must prove that it knows the caller's credentials. */
static bool answer_handshake(const struct exchange *exchange, struct view mechanism)
{
    if (exchange->listener->endpoint->protocol == LISTENER_PLAINTEXT) return false;
    if (exchange->header.request_api_version == 0 ||
        (!view_is(mechanism, "PLAIN") && !view_is(mechanism, "OAUTHBEARER"))) {
        if (exchange->caller->member_id >= 0)
            note_member(exchange->listener, exchange->caller->member_id);
        else
            note_unreadable(exchange->listener);
        exchange->listener->has_foreign_login |= !exchange->caller->is_dohle;
        return false;
    }
    respond(exchange, &(struct sasl_handshake_response){.mechanisms.items = &mechanism,
                                                        .mechanisms.count = 1});
    return true;
}

static void read_versions(struct caller *caller, const struct api_versions_request *versions)
{
    caller->is_dohle = view_is(versions->client_software_name, "dohle");
    if (!formation_member_read(versions->tags, &caller->member_id)) caller->member_id = -1;
}

/* A Fetch that verifies the leader's log, or bypasses the sender's, has no replica id. */
static void read_fetch(const struct exchange *exchange, const struct fetch_request *fetch)
{
    int32_t id = MAX(fetch->replica_id, fetch->replica_state.replica_id);
    for (int32_t i = 0; i < fetch->topics.count; i++)
        for (int32_t k = 0; k < fetch->topics.items[i].partitions.count; k++)
            if (fetch->topics.items[i].partitions.items[k].fetch_offset > 0)
                note_member(exchange->listener, id >= 0 ? id : exchange->caller->member_id);
}

/* Notes what the request shows about its sender. Returns whether to read another. */
static bool read_request(struct exchange *exchange, struct view frame, struct arena *arena)
{
    struct reader in = reader_of(frame);
    struct api_versions_request versions;
    struct fetch_request fetch;
    struct broker_heartbeat_request heartbeat;
    struct sasl_handshake_request handshake;
    const struct wire_api *api = exchange->api = wire_api((int16_t)load_be16(frame.data));
    int16_t version = (int16_t)load_be16(frame.data + 2);
    const struct wire_form *form = api != NULL ? wire_form(api->request, version) : NULL;
    if (form == NULL ||
        !wire_decode(&in,
                     wire_form(&wire_request_header, wire_request_header_version(api, version)),
                     arena, &exchange->header))
        return false;
    if (api->request == &wire_api_versions_request) {
        if (wire_decode(&in, form, arena, &versions)) read_versions(exchange->caller, &versions);
        answer_versions(exchange);
        return true;
    }
    if (api->request == &wire_sasl_authenticate_request) {
        respond(exchange, &(struct sasl_authenticate_response){.error_message = VIEW_NULL,
                                                               .auth_bytes = VIEW_EMPTY});
        return true;
    }
    if (api->request == &wire_sasl_handshake_request && wire_decode(&in, form, arena, &handshake))
        return answer_handshake(exchange, handshake.mechanism);
    if (api->request == &wire_fetch_request && wire_decode(&in, form, arena, &fetch))
        read_fetch(exchange, &fetch);
    if (api->request == &wire_broker_heartbeat_request && wire_decode(&in, form, arena, &heartbeat))
        note_member(exchange->listener, heartbeat.broker_id);
    return false;
}

static void read_requests(struct formation_listener *listener, struct caller *caller)
{
    const struct sink *in = &caller->stream.in;
    while (caller->state == CALLER_ASKING && in->size_bytes >= 4) {
        uint32_t size = load_be32(in->data);
        bool valid = size >= 4 && size <= REQUEST_BYTES_MAX && caller->request_count < REQUESTS_MAX;
        if (valid && in->size_bytes - 4 < size) return;
        struct arena arena;
        struct exchange exchange = {.listener = listener, .caller = caller};
        arena_init(&arena, io_mem(listener->options->io), 0);
        caller->request_count++;
        if (valid && read_request(&exchange, view_of(in->data + 4, size), &arena))
            formation_link_consume(&caller->stream, size + 4);
        else
            caller->state = CALLER_HEARD;
        if (arena.failed) wait_again(listener);
        arena_free(&arena);
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

static void serve_tls(struct formation_listener *listener, struct caller *caller)
{
    if (listener->tls == NULL && listener_uses_tls(listener->endpoint->protocol))
        listener->tls = listener_tls_static_context(listener->options, listener->endpoint);
    formation_link_serve_tls(&caller->stream, listener->tls);
}

/* The first bytes tell a probe from TLS and from Kafka's protocol. */
static void read_start(struct formation_listener *listener, struct caller *caller)
{
    char text[FORMATION_ANSWER_BYTES];
    struct view in = sink_view(&caller->stream.in);
    if (in.size < 4) return;
    bool tls = in.data[0] == FORMATION_TLS_HANDSHAKE;
    bool may_be_probe = tls || load_be32(in.data) == FORMATION_PROBE_BYTES - 4;
    if (may_be_probe && in.size < FORMATION_PROBE_BYTES) return;
    caller->state = CALLER_ASKING;
    if (tls &&
        (formation_probe_is_hello(in.data) || listener->endpoint->protocol == LISTENER_PLAINTEXT)) {
        caller->state = CALLER_HEARD;
    } else if (tls) {
        serve_tls(listener, caller);
    } else if (may_be_probe && formation_probe_is_request(in.data, &caller->prober_id)) {
        caller->state = CALLER_PROBING;
        formation_link_consume(&caller->stream, FORMATION_PROBE_BYTES);
        formation_link_send(&caller->stream,
                            formation_probe_answer(listener->options, listener->options->node_id,
                                                   listener->agreed, text));
    }
}

static void read_confirmation(struct formation_listener *listener, struct caller *caller)
{
    if (caller->stream.in.size_bytes == 0) return;
    for (uint32_t i = 0; i < listener->broker_count; i++)
        listener->brokers[i].empty |= listener->brokers[i].id == caller->prober_id;
    caller->state = CALLER_HEARD;
}

static void free_caller(struct formation_listener *listener, struct caller *caller)
{
    list_remove(&caller->link);
    listener->connection_count--;
    formation_link_free(&caller->stream);
    (void)mem_put(io_mem(listener->options->io), caller, sizeof(*caller));
}

/* Returns whether the caller is still connected; otherwise it is freed. */
static bool serve(struct formation_listener *listener, struct caller *caller)
{
    struct formation_link *stream = &caller->stream;
    formation_link_pump(stream);
    if (caller->state == CALLER_NEW) read_start(listener, caller);
    if (caller->state == CALLER_PROBING) read_confirmation(listener, caller);
    if (caller->state == CALLER_ASKING) read_requests(listener, caller);
    if (caller->state != CALLER_HEARD && stream->state != FORMATION_LINK_CLOSED) return true;
    if (caller->state == CALLER_ASKING && stream->tls_failed) note_unreadable(listener);
    if (caller->state == CALLER_ASKING && stream->timed_out && caller->awaited &&
        listener->endpoint->protocol != LISTENER_PLAINTEXT)
        wait_again(listener);
    free_caller(listener, caller);
    return false;
}

static void accepted(void *context, struct io_stream *stream, const struct io_address *peer)
{
    (void)peer;
    struct formation_listener *listener = context;
    struct io *io = listener->options->io;
    struct caller *caller =
        listener->connection_count < CONNECTIONS_MAX ? mem_get(io_mem(io), sizeof(*caller)) : NULL;
    if (caller == NULL) {
        io_stream_close(io, stream);
        wait_again(listener);
        return;
    }
    *caller =
        (struct caller){.member_id = -1, .awaited = listener->state == FORMATION_LISTENER_WAITING};
    list_init(&caller->link);
    list_append(&listener->connections, &caller->link);
    listener->connection_count++;
    formation_link_accept(&caller->stream, io, stream);
}

static int listen_at(struct formation_listener *listener, const char *host)
{
    static const struct io_accept_events events = {.accepted = accepted};
    struct io_address address = {.port = listener->endpoint->port};
    struct io_address bound;
    (void)snprintf(address.host, sizeof(address.host), "%.63s", host);
    return io_listen(listener->options->io, &address, &events, listener, &listener->socket, &bound);
}

int formation_listener_open(struct formation_listener *listener, uint16_t port)
{
    assert(listener->state == FORMATION_LISTENER_CLOSED);
    const struct node_listener *chosen = NULL;
    for (uint32_t i = 0; i < listener->options->listener_count; i++) {
        const struct node_listener *each = &listener->options->listeners[i];
        if (each->controller && (chosen == NULL || each->port == port)) chosen = each;
    }
    if (chosen == NULL || chosen->port == 0) return -EADDRNOTAVAIL;
    listener->endpoint = chosen;
    list_init(&listener->connections);
    const char *host = strcmp(chosen->host, "localhost") == 0 ? "127.0.0.1" : chosen->host;
    int result = listen_at(listener, host[0] != '\0' ? host : "::");
    if (result != 0 && host[0] == '\0') result = listen_at(listener, "0.0.0.0");
    if (result == 0) wait_again(listener);
    return result;
}

void formation_listener_turn(struct formation_listener *listener)
{
    if (listener->state == FORMATION_LISTENER_CLOSED) return;
    bool awaits_caller = false;
    list_foreach (link, &listener->connections) {
        struct caller *caller = container_of(link, struct caller, link);
        if (serve(listener, caller)) awaits_caller |= caller->awaited;
    }
    if (listener->state == FORMATION_LISTENER_WAITING &&
        io_now_ms(listener->options->io) >= listener->waiting_end_ms)
        listener->state = FORMATION_LISTENER_READING;
    if (listener->state == FORMATION_LISTENER_READING && !awaits_caller)
        listener->state = FORMATION_LISTENER_HEARD_ALL;
}

void formation_listener_close(struct formation_listener *listener)
{
    if (listener->state == FORMATION_LISTENER_CLOSED) return;
    list_foreach (link, &listener->connections)
        free_caller(listener, container_of(link, struct caller, link));
    io_unlisten(listener->options->io, listener->socket);
    listener->tls = tls_context_release(listener->tls);
    listener->state = FORMATION_LISTENER_CLOSED;
}
