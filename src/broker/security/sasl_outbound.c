/* sasl_outbound.c - logs in on connections to other brokers and to controllers. */
#include <stdio.h>

#include "broker/security/sasl_inside.h"
#include "gen/sasl_authenticate_request.h"
#include "gen/sasl_authenticate_response.h"
#include "gen/sasl_handshake_request.h"
#include "gen/sasl_handshake_response.h"

/* Servers refuse two reauthentications within a second. */
#define REAUTHENTICATE_MIN_MS 1100

struct outbound {
    struct sasl_session session;
    struct net_client *client;
    struct net_call call;
    struct sasl_handshake_request handshake;
    struct sasl_authenticate_request authenticate;
    int64_t lifetime_ms;
};

static void fail(struct outbound *out, struct view reason)
{
    char text[256], error[320];
    (void)snprintf(error, sizeof(error), "SASL %s: %s",
                   sasl_mechanism_name(out->session.exchange.mechanism),
                   say_bytes(reason, text, sizeof(text)));
    net_client_authenticated(out->client, error, 0);
}

static void token_received(struct net_call *call, struct net_response *response)
{
    struct outbound *out = container_of(call, struct outbound, call);
    const struct sasl_authenticate_response *body = response->body;
    out->lifetime_ms = body->session_lifetime_ms;
    if (body->error_code != KAFKA_NONE)
        fail(out,
             body->error_message.size > 0 ? body->error_message : VIEW("authentication failed"));
    else if (body->auth_bytes.size > UINT16_MAX)
        fail(out, VIEW("the server's token is too large"));
    else
        sasl_session_step(&out->session, body->auth_bytes);
}

/* At 85 to 95% of the session's lifetime. 0: never. */
static int64_t reauthenticate_after_ms(const struct outbound *out)
{
    if (out->lifetime_ms <= 0) return 0;
    int64_t percent = 85 + (int64_t)(io_random(out->session.job.shard->io, IO_RANDOM_JITTER) % 11);
    return MAX(out->lifetime_ms / 100 * percent, REAUTHENTICATE_MIN_MS);
}

static void stepped(struct sasl_session *session, enum sasl_status status)
{
    struct outbound *out = container_of(session, struct outbound, session);
    if (status == SASL_CONTINUE) {
        out->authenticate.auth_bytes = session->exchange.output;
        out->call = (struct net_call){.api_key = SASL_AUTHENTICATE_KEY,
                                      .version_max = 2,
                                      .request = &out->authenticate,
                                      .done = token_received};
        net_client_send_first(out->client, &out->call);
    } else if (status == SASL_COMPLETE) {
        sasl_exchange_free(&session->exchange);
        net_client_authenticated(out->client, NULL, reauthenticate_after_ms(out));
    } else {
        fail(out, view_of_string(session->exchange.reason));
    }
}

static void handshake_received(struct net_call *call, struct net_response *response)
{
    struct outbound *out = container_of(call, struct outbound, call);
    const struct sasl_handshake_response *body = response->body;
    if (body->error_code == KAFKA_NONE)
        sasl_session_step(&out->session, VIEW_EMPTY);
    else if (body->error_code == KAFKA_UNSUPPORTED_SASL_MECHANISM)
        fail(out, VIEW("the mechanism is not in the server's sasl.enabled.mechanisms"));
    else
        fail(out,
             VIEW("the server expects no SASL handshake; compare listener.security.protocol.map"));
}

static void end(void *context, void *session)
{
    sasl_session_release(session);
}

static void begin(void *context, struct shard *shard, struct net_client *client, void **session)
{
    struct net_endpoint endpoint = net_client_status(client).endpoint;
    const struct sasl_listener *listener =
        sasl_node_listener(node_of(shard)->process, endpoint.listener);
    if (listener == NULL || listener->login == NULL) {
        net_client_authenticated(
            client, listener == NULL ? NULL : "this node has no SASL login for the listener", 0);
        return;
    }
    if (*session != NULL) sasl_session_release(*session);
    struct outbound *out = *session = sasl_session_new(shard, sizeof(*out));
    if (out == NULL) {
        net_client_authenticated(client, "not enough memory for authentication", 0);
        return;
    }
    struct sasl_exchange *exchange = &out->session.exchange;
    exchange->login = listener->login;
    exchange->mechanism = listener->login->mechanism;
    exchange->host = view_copy(&exchange->arena, endpoint.host);
    out->session.stepped = stepped;
    out->client = client;
    out->handshake.mechanism = view_of_string(sasl_mechanism_name(exchange->mechanism));
    out->call = (struct net_call){.api_key = SASL_HANDSHAKE_KEY,
                                  .version_min = 1,
                                  .version_max = 1,
                                  .request = &out->handshake,
                                  .done = handshake_received};
    net_client_send_first(client, &out->call);
}

const struct net_authenticator sasl_outbound_authenticator = {.begin = begin, .end = end};
