/* connection.c - see connection.h. */
#include "admin/connection.h"

#include <stdio.h>

#include "admin/retry.h"
#include "admin/talk_route.h"
#include "admin/zookeeper_mode.h"
#include "gen/metadata_request.h"

#define FIRST_ATTEMPT_MS 2000 /* For each of several candidates, in the first round. */

struct talk_connection *connection_get(struct talk *talk, int32_t broker, uint32_t channel)
{
    struct talk_connection **at = &talk->connections;
    for (; *at != NULL; at = &(*at)->next)
        if ((*at)->broker == broker && (*at)->channel == channel) return *at;
    *at = mem_get(talk->mem, sizeof(**at));
    if (*at == NULL) return NULL;
    **at = (struct talk_connection){.broker = broker, .channel = channel, .dial.fd = -1};
    arena_init(&(*at)->frame, talk->mem, 0);
    return *at;
}

static void disconnect(struct talk_connection *connection)
{
    dial_close(&connection->dial);
    arena_free(&connection->frame);
    connection->state = CONNECTION_CLOSED;
    connection->writing = NULL;
    connection->incoming = (struct dial_incoming){0};
}

void connection_free_all(struct talk *talk)
{
    while (talk->connections != NULL) {
        struct talk_connection *connection = talk->connections;
        assert(connection->first == NULL);
        talk->connections = connection->next;
        disconnect(connection);
        mem_put(talk->mem, connection, sizeof(*connection));
    }
}

bool connection_close_if_stale(struct talk *talk, struct talk_connection *connection)
{
    if (connection->state != CONNECTION_READY || connection->first != NULL) return false;
    const struct talk_peer *peer = talk_route_peer(talk, connection->broker);
    const struct dial_host *host = &connection->endpoint.host;
    bool moved = peer != NULL && talk->locate == NULL &&
                 (!peer->listed || peer->host.port != host->port ||
                  strcmp(peer->host.name, host->name) != 0);
    uint8_t byte;
    size_t got = 0;
    if (!moved && dial_receive_step(&connection->dial, &byte, 1, &got) == DIAL_PENDING)
        return false;
    disconnect(connection);
    return true;
}

/* ---- the queue ------------------------------------------------------------------------------- */

void connection_enqueue(struct talk *talk,
                        struct talk_connection *connection,
                        struct talk_call *call)
{
    struct talk_call **at = &connection->first;
    assert(call->progress.connection == NULL);
    if (*at == NULL) connection->since_ms = talk_now_ms(talk);
    while (*at != NULL)
        at = &(*at)->progress.next_queued;
    *at = call;
    call->state = TALK_QUEUED;
    call->progress.connection = connection;
    call->progress.next_queued = NULL;
}

static void dequeue(struct talk *talk, struct talk_connection *connection, struct talk_call *call)
{
    struct talk_call **at = &connection->first;
    assert(call->progress.connection == connection);
    if (*at == call) connection->since_ms = talk_now_ms(talk);
    while (*at != call)
        at = &(*at)->progress.next_queued;
    *at = call->progress.next_queued;
    call->progress.connection = NULL;
}

/* ---- failures -------------------------------------------------------------------------------- */

static const char *api_name(const struct talk_call *call)
{
    const struct wire_message *request = call->question.request;
    return request == NULL ? "ApiVersions" : wire_api(request->api_key)->name;
}

static void debug(struct talk *talk, const struct talk_connection *connection, const char *result)
{
    const struct dial_host *host = &connection->endpoint.host;
    if (client_config_get(&talk->config, "debug") == NULL) return;
    if (connection->state != CONNECTION_READY)
        talk_report(talk, TALK_DEBUG, "connection to %s:%d: %s", host->name, host->port, result);
    else
        talk_report(talk, TALK_DEBUG, "%s to %s: %s after %lld ms", api_name(connection->first),
                    host->name, result,
                    (long long)(talk_now_ms(talk) - connection->first->progress.attempt_ms));
}

static void describe(const struct talk_connection *connection,
                     const struct talk_call *call,
                     const char *reason,
                     char out[TALK_PROBLEM_BYTES])
{
    const struct dial_host *host = &connection->endpoint.host;
    bool ready = connection->state == CONNECTION_READY;
    if (connection->broker >= 0 && host->name[0] != '\0')
        (void)snprintf(out, TALK_PROBLEM_BYTES, "%s%sbroker %d at %s:%d: %.550s",
                       ready ? api_name(call) : "", ready ? ": " : "", connection->broker,
                       host->name, host->port, reason);
    else if (ready)
        (void)snprintf(out, TALK_PROBLEM_BYTES, "%s: the broker %s", api_name(call), reason);
    else if (connection->broker < 0 && call->question.request != &wire_metadata_request)
        (void)snprintf(out, TALK_PROBLEM_BYTES, "%s: the connection has failed: %s", api_name(call),
                       reason);
    else
        (void)snprintf(out, TALK_PROBLEM_BYTES, "%s", reason);
}

static void fail_call(struct talk *talk,
                      struct talk_connection *connection,
                      struct talk_call *call,
                      enum retry_cause cause,
                      const char *reason)
{
    char problem[TALK_PROBLEM_BYTES];
    struct talk_peer *peer = talk_route_peer(talk, connection->broker);
    describe(connection, call, reason, problem);
    if (peer != NULL) memcpy(peer->problem, problem, sizeof(problem));
    dequeue(talk, connection, call);
    call->failure = connection->dial.failure;
    call->error =
        call->failure == DIAL_LACKING ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NETWORK_EXCEPTION;
    retry_after_failure(talk, call, call->state == TALK_SENT ? RETRY_LOST : cause, problem);
}

static void fail_lacking(struct talk *talk,
                         struct talk_connection *connection,
                         struct talk_call *call)
{
    const char *release =
        zookeeper_mode(talk) ? zookeeper_mode_first_release(call->question.request) : NULL;
    char reason[100];
    (void)snprintf(reason, sizeof(reason), "%s%s%s",
                   dial_result_text(&connection->dial, DIAL_LACKING),
                   release != NULL ? ", which needs Kafka " : "", release != NULL ? release : "");
    connection->dial.failure = DIAL_LACKING;
    fail_call(talk, connection, call, RETRY_IMPOSSIBLE, reason);
}

static enum retry_cause cause_of(const struct talk_connection *connection)
{
    const struct dial *dial = &connection->dial;
    if (dial_was_rejected(dial)) return RETRY_REJECTED;
    if (dial->failure == DIAL_SILENT) return RETRY_SILENT;
    return dial->failure == DIAL_FAILED && connection->state != CONNECTION_READY ? RETRY_UNREACHABLE
                                                                                 : RETRY_DROPPED;
}

/* One closed connection says little about a broker, and nor does the timeout of a request that may
 * wait for the controller. */
static bool should_leave(const struct talk_connection *connection)
{
    const struct talk_call *call = connection->first;
    return connection->state != CONNECTION_READY || call->progress.lost_responses > 0 ||
           (connection->dial.failure == DIAL_SILENT &&
            call->question.request == &wire_metadata_request);
}

static void fail(struct talk *talk,
                 struct talk_connection *connection,
                 enum dial_result result,
                 const char *reason)
{
    connection->dial.failure = result;
    enum retry_cause cause = cause_of(connection);
    struct talk_peer *peer = talk_route_peer(talk, connection->broker);
    if (peer != NULL && cause == RETRY_SILENT) peer->state = PEER_SILENT;
    if (peer != NULL && cause == RETRY_REJECTED) peer->state = PEER_REJECTING;
    if (connection->broker < 0 && should_leave(connection))
        talk_route_leave_candidate(talk, connection);
    debug(talk, connection, reason);
    while (connection->first != NULL)
        fail_call(talk, connection, connection->first, cause, reason);
    disconnect(connection);
}

void connection_withdraw(struct talk *talk, struct talk_call *call)
{
    struct talk_connection *connection = call->progress.connection;
    bool on_the_wire = call->state == TALK_SENT || connection->writing == call;
    dequeue(talk, connection, call);
    if (connection->first != NULL && on_the_wire)
        fail(talk, connection, DIAL_CLOSED, "was disconnected to cancel another request");
    else if (connection->first == NULL)
        disconnect(connection);
}

/* ---- connecting ------------------------------------------------------------------------------ */

static void begin_opening(struct talk *talk, struct talk_connection *connection)
{
    const struct talk_endpoint *endpoint = &connection->endpoint;
    const char *problem = talk_route_endpoint(talk, connection);
    connection->state = CONNECTION_OPENING;
    connection->dial = (struct dial){
        .fd = -1,
        .mem = talk->mem,
        .transport = talk->transport,
        .security = endpoint->security,
        .client_id = endpoint->client_id,
        .server_name = endpoint->server_name[0] == '\0' ? NULL : endpoint->server_name};
    if (problem != NULL)
        fail(talk, connection, DIAL_FAILED, problem);
    else if (dial_reach_begin(&connection->dial, &endpoint->host) != DIAL_PENDING)
        fail(talk, connection, connection->dial.failure, connection->dial.reason);
    connection->since_ms = talk_now_ms(talk);
}

static void continue_opening(struct talk *talk, struct talk_connection *connection)
{
    struct dial *dial = &connection->dial;
    uint64_t moved_bytes = dial->moved_bytes;
    enum dial_result result = dial_reach_step(dial);
    if (result == DIAL_OK ||
        (dial->moved_bytes != moved_bytes && connection->first->timeout_ms > 0))
        connection->since_ms = talk_now_ms(talk);
    if (result != DIAL_OK) {
        if (result != DIAL_PENDING) fail(talk, connection, result, dial->reason);
        return;
    }
    if (connection->channel == 0) debug(talk, connection, "ready"); /* Once for each broker. */
    connection->state = CONNECTION_READY;
    struct talk_peer *peer = talk_route_peer(talk, connection->broker);
    if (peer != NULL) {
        peer->state = PEER_USABLE;
        peer->problem[0] = '\0';
    } else if (connection->broker < 0) {
        talk->boot_host = connection->endpoint.host;
        memcpy(talk->apis, dial->apis, sizeof(talk->apis));
    }
}

/* ---- requests and responses ------------------------------------------------------------------ */

static void succeed(struct talk *talk,
                    struct talk_connection *connection,
                    struct talk_call *call,
                    const void *response)
{
    dequeue(talk, connection, call);
    retry_after_response(talk, call, response);
}

/* False: the call has ended instead. */
static bool begin_writing(struct talk *talk,
                          struct talk_connection *connection,
                          struct talk_call *call)
{
    struct dial *dial = &connection->dial;
    if (call->question.request == NULL) {
        succeed(talk, connection, call, NULL);
        return false;
    }
    struct dial_question question = {wire_api(call->question.request->api_key), call->question.body,
                                     call->question.version_max};
    question.version_max = call->progress.version = dial_version(dial, &question);
    if (question.version_max < 0) {
        fail_lacking(talk, connection, call);
    } else if (question.request == NULL ||
               !dial_encode(dial, &question, &connection->frame, &connection->outgoing)) {
        dial->failure = DIAL_DAMAGED;
        arena_reset(&connection->frame);
        fail_call(talk, connection, call, RETRY_IMPOSSIBLE,
                  "was not asked, because the request could not be encoded");
    } else {
        call->progress.correlation_id = dial->correlation_id;
        connection->writing = call;
    }
    return connection->writing != NULL;
}

static enum dial_result write_requests(struct talk *talk, struct talk_connection *connection)
{
    for (struct talk_call *call = connection->first, *next; call != NULL; call = next) {
        enum dial_result result = DIAL_OK;
        next = call->progress.next_queued;
        if (call->state == TALK_SENT) continue;
        if (connection->writing == NULL && dial_must_authenticate(&connection->dial))
            result = call == connection->first ? dial_authenticate_step(&connection->dial)
                                               : DIAL_PENDING;
        if (result != DIAL_OK) return result;
        if (connection->writing == NULL && !begin_writing(talk, connection, call)) continue;
        assert(connection->writing == call);
        result = dial_write_step(&connection->dial, &connection->outgoing);
        if (result != DIAL_OK) return result;
        arena_reset(&connection->frame);
        connection->writing = NULL;
        call->state = TALK_SENT;
        if (call->one_way) succeed(talk, connection, call, NULL);
    }
    return DIAL_OK;
}

static enum dial_result read_response(struct talk *talk, struct talk_connection *connection)
{
    struct talk_call *call = connection->first;
    if (call == NULL || call->state != TALK_SENT) return DIAL_PENDING;
    struct arena *arena = call->arena != NULL ? call->arena : &talk->arena;
    struct dial_question question = {wire_api(call->question.request->api_key), NULL,
                                     call->progress.version};
    connection->dial.frame_max = talk->frame_max;
    enum dial_result result = dial_read_step(&connection->dial, &connection->incoming,
                                             call->progress.correlation_id, arena);
    if (result != DIAL_OK) return result;
    void *response = arena_get(arena, question.api->response->size_bytes);
    if (response == NULL) return DIAL_DAMAGED;
    wire_defaults(question.api->response, response);
    result = dial_decode(&connection->incoming, &question, arena, response);
    if (result != DIAL_OK) return result;
    connection->incoming = (struct dial_incoming){0};
    debug(talk, connection, "response");
    succeed(talk, connection, call, response);
    return DIAL_OK;
}

static void transfer(struct talk *talk, struct talk_connection *connection)
{
    struct dial *dial = &connection->dial;
    enum dial_result written = DIAL_OK, read = DIAL_OK;
    while (read == DIAL_OK && connection->first != NULL) {
        uint64_t moved_bytes = dial->moved_bytes;
        bool was_sent = connection->first->state == TALK_SENT;
        /* The responses that came before a failure still count. */
        if (written == DIAL_OK || written == DIAL_PENDING)
            written = write_requests(talk, connection);
        /* Even a frozen broker's socket takes further requests. */
        if (was_sent) moved_bytes = dial->moved_bytes;
        read = read_response(talk, connection);
        if (dial->moved_bytes != moved_bytes && connection->first != NULL &&
            connection->first->timeout_ms > 0)
            connection->since_ms = talk_now_ms(talk);
    }
    enum dial_result result = read == DIAL_PENDING ? written : read;
    if (result != DIAL_OK && result != DIAL_PENDING && connection->first != NULL)
        fail(talk, connection, result, dial_result_text(dial, result));
}

/* ---- time ------------------------------------------------------------------------------------ */

static int64_t limit_ms(const struct talk *talk, const struct talk_connection *connection)
{
    const struct talk_call *call = connection->first;
    int64_t wait_ms = call->progress.wait_ms;
    if (connection->state == CONNECTION_OPENING) wait_ms = MIN(wait_ms, talk->timeout_ms);
    if (call->state == TALK_SENT) wait_ms += call->long_poll_ms;
    if (connection->state == CONNECTION_OPENING && connection->broker < 0 &&
        call->progress.candidates_tried + 1 < talk_route_candidate_count(talk))
        wait_ms = call->progress.attempts == 0 ? MIN(wait_ms / 2, FIRST_ATTEMPT_MS) : wait_ms / 2;
    return MIN(connection->since_ms + wait_ms,
               talk->deadline_ms != 0 ? talk->deadline_ms : INT64_MAX);
}

void connection_step(struct talk *talk, struct talk_connection *connection)
{
    struct dial *dial = &connection->dial;
    if (connection->first == NULL) return;
    int64_t now_ms = talk_now_ms(talk); /* What has arrived by now is read below. */
    dial->events = 0;
    if (connection->state == CONNECTION_CLOSED) begin_opening(talk, connection);
    if (connection->state == CONNECTION_OPENING) continue_opening(talk, connection);
    if (connection->state == CONNECTION_READY) transfer(talk, connection);
    if (connection->first == NULL || now_ms < limit_ms(talk, connection)) return;
    if (connection->state == CONNECTION_READY) {
        fail(talk, connection, DIAL_SILENT, dial_result_text(dial, DIAL_SILENT));
        return;
    }
    dial_reach_time_out(dial);
    fail(talk, connection, dial->failure, dial->reason);
}

uint32_t connection_sockets(struct talk *talk,
                            struct talk_connection *connection,
                            struct pollfd out[DIAL_ADDRESSES_MAX],
                            int64_t *until_ms)
{
    if (connection->first == NULL) return 0;
    int64_t own_ms = limit_ms(talk, connection);
    *until_ms = MIN(*until_ms, own_ms);
    return dial_sockets(&connection->dial, out, until_ms);
}
