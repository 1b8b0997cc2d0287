/* sasl_inbound.c - SaslHandshake and SaslAuthenticate, including reauthentication (KIP-368).
 *
 * A session exists from the handshake to the result. A failed request stays parked for
 * connection.failed.authentication.delay.ms, which also holds back whatever follows it. */
#include "broker/security/sasl_inside.h"
#include "broker/security/token_users.h"
#include "broker/security/tokens.h"
#include "core/metadata/image_credentials.h"
#include "gen/sasl_authenticate_request.h"
#include "gen/sasl_authenticate_response.h"
#include "gen/sasl_handshake_request.h"
#include "gen/sasl_handshake_response.h"

#define REAUTHENTICATION_GAP_MS 1000

struct inbound {
    struct sasl_session session;
    struct sasl_listener *listener;
    struct request *request; /* The newest one. */
    void *response;          /* Of `request`. */
    struct shard_timer delay;
    bool again; /* A reauthentication. */
    bool raw;
};

bool sasl_inbound_credential(struct sasl_exchange *exchange,
                             struct view name,
                             struct sasl_credential *out)
{
    const struct node *node = exchange->context;
    struct arena *arena = &exchange->arena;
    assert(exchange->thread == SASL_THREAD_EVENT_LOOP);
    if (exchange->token_authenticated) {
        const struct delegation_token_record *token =
            image_credentials_token(node->image, name, arena);
        if (token == NULL || tokens_secret(node).size == 0) return false;
        out->owner = token->owner;
        (void)view_until(&out->owner, ':');
        out->password = view_base64(arena, tokens_hmac(arena, tokens_secret(node), name));
        out->expiry_wall_ms = MIN(token->expiration_timestamp, token->max_timestamp);
        return true;
    }
    const struct user_scram_credential_record *user =
        image_credentials_scram(node->image, (int8_t)exchange->mechanism, name, arena);
    if (user == NULL) return false;
    out->salt = user->salt;
    out->stored_key = user->stored_key;
    out->server_key = user->server_key;
    out->iterations = user->iterations;
    return true;
}

/* ---- withdrawn credentials ------------------------------------------------------------------- */

static const char *recheck_token(const struct node *node,
                                 struct authentication *auth,
                                 struct arena *arena)
{
    const struct delegation_token_record *token = image_credentials_token(
        node->image, view_of(auth->token_id->data, auth->token_id->size_bytes), arena);
    if (token == NULL) return "its delegation token was removed";
    int64_t left_ms = MIN(token->expiration_timestamp, token->max_timestamp) - io_wall_ms(node->io);
    if (left_ms <= 0) return "its delegation token has expired";
    int64_t now_ms = io_now_ms(node->io);
    if (left_ms < auth->expiry_ms - now_ms) auth->expiry_ms = now_ms + left_ms;
    return NULL;
}

static const char *recheck_scram(const struct node *node,
                                 const struct authentication *auth,
                                 const struct map *deleted,
                                 struct arena *arena)
{
    struct view key =
        image_credentials_scram_key((int8_t)auth->mechanism, authentication_user(auth), arena);
    bool exists = !key.null && map_find(deleted, key) == NULL &&
                  image_credentials_scram(node->image, (int8_t)auth->mechanism,
                                          authentication_user(auth), arena) != NULL;
    return exists ? NULL : "its SCRAM credential was deleted";
}

const char *sasl_node_recheck(const struct node *node,
                              struct authentication *auth,
                              const struct map *deleted)
{
    if (auth->mechanism == SASL_PLAIN) {
        const struct sasl_profile *profile =
            sasl_node_profile(node->process, authentication_listener(auth));
        return profile == NULL || sasl_profile_has_plain_user(profile, authentication_user(auth))
                   ? NULL
                   : "its PLAIN user was removed";
    }
    if (auth->mechanism > SASL_SCRAM_SHA_512) return NULL; /* Others own those credentials. */
    struct arena arena;
    arena_init(&arena, node->mem, 0);
    const char *why = auth->token_id != NULL ? recheck_token(node, auth, &arena)
                                             : recheck_scram(node, auth, deleted, &arena);
    if (arena.failed) why = "not enough memory to check its credential";
    arena_free(&arena);
    return why;
}

/* A stored key is a hash, so its start tells it from the user's other keys. */
static uint32_t start_of(struct view stored_key)
{
    return stored_key.size >= sizeof(uint32_t) ? load_be32(stored_key.data) : 0;
}

bool sasl_node_has_old_password(const struct node *node,
                                const struct authentication *auth,
                                struct arena *scratch)
{
    if (auth->token_id != NULL ||
        (auth->mechanism != SASL_SCRAM_SHA_256 && auth->mechanism != SASL_SCRAM_SHA_512))
        return false;
    const struct user_scram_credential_record *now = image_credentials_scram(
        node->image, (int8_t)auth->mechanism, authentication_user(auth), scratch);
    return now == NULL || start_of(now->stored_key) != auth->key_start;
}

/* SCRAM looks its credential up at the first message, and the client decides when to go on. */
static bool credential_is_unchanged(struct sasl_exchange *exchange)
{
    struct sasl_credential now = {0};
    if (exchange->credential_name.size == 0) return true;
    exchange->thread = SASL_THREAD_EVENT_LOOP;
    if (!sasl_inbound_credential(exchange, exchange->credential_name, &now)) return false;
    return exchange->token_authenticated ? now.expiry_wall_ms >= exchange->expiry_wall_ms
                                         : view_equal(now.stored_key, exchange->credential_key);
}

/* False: no memory. */
static bool remember_token(struct authentication *auth,
                           struct mem *mem,
                           const struct sasl_exchange *exchange)
{
    struct view id = exchange->credential_name;
    buf_release(auth->token_id);
    auth->token_id = exchange->token_authenticated ? buf_new(mem, id.size) : NULL;
    if (auth->token_id != NULL) memcpy(auth->token_id->data, id.data, id.size);
    return auth->token_id != NULL || !exchange->token_authenticated;
}

/* A parked request ends through its `gone`. */
static void release(void *session)
{
    struct inbound *in = session;
    shard_timer_cancel(&in->delay);
    sasl_session_release(&in->session);
}

/* ---- results --------------------------------------------------------------------------------- */

static void delay_over(struct shard *shard, struct shard_timer *timer)
{
    struct inbound *in = container_of(timer, struct inbound, delay);
    authentication_reply_and_close(in->request, in->raw ? NULL : in->response);
}

/* Not rate-limited: one client must not hide the failed logins of others. */
static void report_failure(struct inbound *in, const char *reason)
{
    const struct request *request = in->request;
    const struct sasl_exchange *exchange = &in->session.exchange;
    struct shard *shard = request->shard;
    char user[128], text[256];
    in->listener->failed[in->again]++;
    say(shard->say, SAY_INFO, SAY_IN_NET, "failed %s %sauthentication from %s:%u on %s%s%s: %s",
        exchange->mechanism < SASL_MECHANISMS ? sasl_mechanism_name(exchange->mechanism) : "SASL",
        in->again ? "re" : "", request->principal.host, request->peer.port, request->listener->name,
        exchange->user.size > 0 ? " as " : "",
        exchange->user.size > 0 ? say_bytes(exchange->user, user, sizeof(user)) : "",
        say_bytes(view_of_string(reason), text, sizeof(text)));
}

static void close_after_delay(struct inbound *in, int16_t error)
{
    struct shard *shard = in->request->shard;
    request_error(in->request, error);
    shard_timer_set(shard, &in->delay,
                    io_now_ms(shard->io) + in->listener->profile->failure_delay_ms);
}

/* `message` is for the client; null: the generic one. */
static void reject(struct inbound *in, struct view message)
{
    struct sasl_authenticate_response *out = in->response;
    if (message.null)
        message = broker_text(
            in->request,
            "Authentication failed during %sauthentication due to invalid credentials with SASL mechanism %s",
            in->again ? "re-" : "", sasl_mechanism_name(in->session.exchange.mechanism));
    out->error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
    out->error_message = message;
    close_after_delay(in, out->error_code);
}

static void send_token(struct inbound *in)
{
    struct sasl_authenticate_response *out = in->response;
    struct view token = in->session.exchange.output;
    out->auth_bytes = token.null ? VIEW_EMPTY : token;
    if (in->raw)
        authentication_reply_raw(in->request, token);
    else
        request_reply(in->request, out);
}

/* -1: unlimited. */
static int64_t lifetime_ms(const struct sasl_exchange *exchange, int64_t wall_ms)
{
    int64_t limit_ms = exchange->profile->max_reauth_ms[exchange->mechanism];
    if (exchange->expiry_wall_ms == 0) return limit_ms > 0 ? limit_ms : -1;
    int64_t left_ms = MAX(exchange->expiry_wall_ms - wall_ms, 0);
    return MIN(left_ms, limit_ms > 0 ? limit_ms : INT64_MAX / 2);
}

static void complete(struct inbound *in)
{
    struct request *request = in->request;
    struct authentication *auth = authentication_of(request);
    const struct sasl_exchange *exchange = &in->session.exchange;
    if (in->again && !view_equal(request->principal.name, exchange->user)) {
        report_failure(in, "the connection belongs to another user");
        reject(in,
               broker_text(
                   request,
                   "Cannot change principals during re-authentication from User.%.*s: User.%.*s",
                   VIEW_ARG(request->principal.name), VIEW_ARG(exchange->user)));
        return;
    }
    if (exchange->mechanism == SASL_OAUTHBEARER &&
        token_users_refuses(node_of(request->shard), exchange->profile, exchange->user)) {
        report_failure(in, TOKEN_USERS_REFUSAL);
        reject(in, VIEW("Authentication failed: " TOKEN_USERS_REFUSAL));
        return;
    }
    struct principal principal = {.type = PRINCIPAL_USER,
                                  .name = exchange->user,
                                  .groups = exchange->groups,
                                  .token_authenticated = exchange->token_authenticated};
    if (!authentication_set_principal(request->connection, &principal) ||
        !remember_token(auth, request->shard->mem, exchange)) {
        request_close(request, "not enough memory for authentication");
        return;
    }
    char user[128];
    say(request->shard->say, SAY_DEBUG, SAY_IN_NET,
        "connection from %s:%u on %s %sauthenticated as User:%s with %s", request->principal.host,
        request->peer.port, request->listener->name, in->again ? "re" : "",
        say_bytes(exchange->user, user, sizeof(user)), sasl_mechanism_name(exchange->mechanism));
    in->listener->successful[in->again]++;
    int64_t left_ms = lifetime_ms(exchange, io_wall_ms(request->shard->io));
    ((struct sasl_authenticate_response *)in->response)->session_lifetime_ms = MAX(left_ms, 0);
    auth->expiry_ms = left_ms < 0 ? INT64_MAX : io_now_ms(request->shard->io) + left_ms;
    auth->mechanism = (uint8_t)exchange->mechanism;
    auth->key_start = start_of(exchange->credential_key);
    auth->session = NULL;
    authentication_enter(auth, AUTHENTICATION_READY);
    send_token(in);
    release(in);
}

static void stepped(struct sasl_session *session, enum sasl_status status)
{
    struct inbound *in = container_of(session, struct inbound, session);
    /* With the error challenge of OAUTHBEARER already: many clients disconnect on it. */
    if (session->exchange.reason != NULL) report_failure(in, session->exchange.reason);
    session->exchange.reason = NULL;
    if (status == SASL_CONTINUE)
        send_token(in);
    else if (status == SASL_COMPLETE && credential_is_unchanged(&session->exchange))
        complete(in);
    else if (status == SASL_FAILED)
        reject(in, view_of_string(session->exchange.message));
    else /* The client tries again. It would take an error as final. */
        authentication_reply_and_close(in->request, NULL);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void park(struct inbound *in, struct request *request, void *response)
{
    in->request = request;
    in->response = response;
    request->gone = request_finish;
}

static struct inbound *begin(struct request *request, struct authentication *auth)
{
    struct node *node = node_of(request->shard);
    struct inbound *in = sasl_session_new(request->shard, sizeof(*in));
    if (in == NULL) return NULL;
    in->listener = sasl_node_listener(node->process, view_of_string(request->listener->name));
    assert(in->listener != NULL && in->listener->profile != NULL && auth->session == NULL);
    in->again = auth->state == AUTHENTICATION_READY;
    in->session.stepped = stepped;
    in->session.job.listener = request->listener;
    in->session.exchange.profile = in->listener->profile;
    in->session.exchange.context = node;
    shard_timer_init(&in->delay, delay_over);
    auth->session = in;
    auth->closed = release;
    /* An authenticated client may have large requests in its socket already. */
    if (in->again)
        auth->reauthenticate_from_ms = io_now_ms(node->io) + REAUTHENTICATION_GAP_MS;
    else
        auth->frame_max_bytes = in->listener->profile->token_max_bytes;
    authentication_enter(auth,
                         request->version == 0 ? AUTHENTICATION_RAW_TOKENS : AUTHENTICATION_TOKENS);
    return in;
}

static bool handshake_allowed(const struct authentication *auth, int64_t now_ms)
{
    return auth->state != AUTHENTICATION_READY ||
           (auth->expiry_ms != INT64_MAX && now_ms >= auth->reauthenticate_from_ms);
}

void handle_sasl_handshake(struct shard *shard, struct request *request)
{
    const struct sasl_handshake_request *message = request->message;
    struct sasl_handshake_response *out = broker_response(request);
    if (out == NULL) return;
    struct authentication *auth = authentication_of(request);
    if (auth == NULL || !handshake_allowed(auth, io_now_ms(shard->io))) {
        out->error_code = KAFKA_ILLEGAL_SASL_STATE;
        request_error(request, out->error_code);
        request_reply(request, out);
        return;
    }
    struct inbound *in = begin(request, auth);
    if (in == NULL) {
        request_close(request, "not enough memory for authentication");
        return;
    }
    struct sasl_profile *profile = in->listener->profile;
    enum sasl_mechanism mechanism = in->session.exchange.mechanism =
        sasl_mechanism_of(message->mechanism);
    out->mechanisms.items = profile->names;
    out->mechanisms.count = (int32_t)profile->count;
    if (mechanism < SASL_MECHANISMS && profile->enabled[mechanism]) {
        in->raw = request->version == 0;
        request_reply(request, out);
        return;
    }
    park(in, request, out);
    report_failure(in, in->listener->fault != NULL
                           ? in->listener->fault
                           : "the mechanism is not in sasl.enabled.mechanisms");
    out->error_code = KAFKA_UNSUPPORTED_SASL_MECHANISM;
    close_after_delay(in, out->error_code);
}

void handle_sasl_authenticate(struct shard *shard, struct request *request)
{
    const struct sasl_authenticate_request *message = request->message;
    struct sasl_authenticate_response *out = broker_response(request);
    if (out == NULL) return;
    struct authentication *auth = authentication_of(request);
    if (auth == NULL || auth->session == NULL) {
        out->error_code = KAFKA_ILLEGAL_SASL_STATE;
        out->error_message =
            VIEW("SaslAuthenticate request received after successful authentication");
        request_error(request, out->error_code);
        request_reply(request, out);
        return;
    }
    struct inbound *in = auth->session;
    enum sasl_mechanism mechanism = in->session.exchange.mechanism;
    park(in, request, out);
    if (in->again && mechanism != auth->mechanism) {
        report_failure(in, "the connection began with another mechanism");
        reject(
            in,
            broker_text(
                request,
                "SASL mechanism '%s' requested by client is not supported for re-authentication of mechanism '%s'",
                sasl_mechanism_name(mechanism), sasl_mechanism_name(auth->mechanism)));
    } else if (request->frame_bytes > in->listener->profile->token_max_bytes) {
        request_close(request, "a SASL token exceeds sasl.server.max.receive.size");
    } else {
        sasl_session_step(&in->session, message->auth_bytes);
    }
}
