/* web_store.c - see web_store.h. A token is "Bearer RANDOM", with ".NODE" if only that node has it.
 */
#include "console/web/web_store.h"

#include "base/bytes.h"
#include "broker/broker.h"
#include "console/web/web_controller.h"
#include "core/config.h"
#include "core/metadata/image_credentials.h"
#include "security/sasl/crypto.h"
#include "sys/clock.h"
#include "text/view_text.h"

#define RANDOM_BYTES 32U
#define TOKEN_BYTES  (sizeof("Bearer ") - 1 + 43) /* The random bytes are in base64url. */
#define READ_MS      2000
#define WRITE_MS     10000
#define DELIVERY_MS  60000
#define UNKNOWN_MAX  3
#define SILENCE_MS   5000 /* For this long after a timeout, reads do not wait for a controller. */

/* The caller checks the arena. */
static struct console_session_request request_for(struct arena *arena,
                                                  const struct web_session *session,
                                                  enum console_session_action action)
{
    struct console_session_request request = {
        .action = (uint8_t)action, .revision = session->revision, .ciphertext = VIEW_EMPTY};
    struct view id = sasl_hmac(arena, SASL_SCRAM_SHA_256, session->token, VIEW("id"));
    if (!arena->failed) memcpy(&request.id, id.data, sizeof(request.id));
    if (action == CONSOLE_SESSION_READ || action == CONSOLE_SESSION_DELETE) return request;
    request.ciphertext = web_cipher_encrypt(arena, session->token, &session->credentials);
    if (request.ciphertext.size == 0) arena->failed = true;
    return request;
}

/* Runs the controller's step on this console's own image. False: out of memory. */
static bool apply_locally(struct web_call *call,
                          const struct console_session_request *request,
                          struct console_session *out)
{
    struct web *web = call->web;
    struct step step;
    step_begin(&step, &call->arena, clock_now_ms(), clock_wall_ms());
    pthread_mutex_lock(&web->lock);
    if (web->local_sessions == NULL) web->local_sessions = image_new(&web->mem, 0);
    bool done = web->local_sessions != NULL &&
                cluster_console_step(web->local_sessions, &step, request, out) == STEP_DONE;
    for (uint32_t i = 0; done && i < step.record_count; i++)
        done = image_apply(web->local_sessions, &step.records[i], 0, 0) == IMAGE_OK;
    pthread_mutex_unlock(&web->lock);
    return done;
}

static bool change(struct web_call *call,
                   const struct web_session *session,
                   const struct console_session_request *request,
                   struct console_session *out)
{
    if (call->arena.failed) return false;
    if (session->node_id != WEB_EVERY_NODE) return apply_locally(call, request, out);
    return web_controller_send(call, request, (struct web_deadlines){WRITE_MS, DELIVERY_MS}, out) ==
           WEB_CONTROLLER_DONE;
}

struct token_lookup {
    struct arena *arena;
    struct view token_id, owner;
};

static void find_token_owner(struct shard *shard, void *argument)
{
    struct token_lookup *lookup = argument;
    const struct delegation_token_record *token =
        image_credentials_token(node_of(shard)->image, lookup->token_id, lookup->arena);
    if (token != NULL) lookup->owner = token->owner;
}

/* A user can create any number of delegation tokens, so they share the limit of their owner. Those
 * that this node does not know yet share one limit. The caller checks the arena. */
static uint64_t owner_of(struct web_call *call, const struct web_credentials *credentials)
{
    struct view name = credentials->user;
    if (credentials->delegation_token) {
        struct token_lookup lookup = {&call->arena, name, VIEW("")};
        name = console_on_shard(call->http, 0, find_token_owner, &lookup) ? lookup.owner : VIEW("");
        (void)view_skip(&name, "User:");
    }
    struct view hash = sasl_hash(&call->arena, SASL_SCRAM_SHA_256, name);
    return call->arena.failed ? 0 : load_be64(hash.data);
}

static bool create_on(struct web_call *call, struct web_session *session, int32_t node_id)
{
    struct arena *arena = &call->arena;
    struct view random = view_base64url(arena, sasl_random(arena, RANDOM_BYTES));
    session->node_id = node_id;
    session->token = node_id == WEB_EVERY_NODE
                         ? view_format(arena, "Bearer %.*s", VIEW_ARG(random))
                         : view_format(arena, "Bearer %.*s.%d", VIEW_ARG(random), node_id);
    struct console_session_request request = request_for(arena, session, CONSOLE_SESSION_CREATE);
    struct console_session stored;
    request.owner = owner_of(call, &session->credentials);
    return change(call, session, &request, &stored) && stored.ciphertext.size > 0;
}

bool web_store_create(struct web_call *call, struct web_session *session)
{
    return create_on(call, session, WEB_EVERY_NODE) ||
           create_on(call, session, call->route.node_id);
}

/* DONE, MISSING or ELSEWHERE. */
static enum web_store_result parse_token(const struct web_call *call, struct web_session *out)
{
    struct view rest = view_of_string(call->http->authorization);
    int64_t node_id;
    *out = (struct web_session){.token = rest, .node_id = WEB_EVERY_NODE};
    if (view_until(&rest, '.').size != TOKEN_BYTES) return WEB_STORE_MISSING;
    if (rest.null) return WEB_STORE_DONE;
    if (!config_parse_int64(rest, &node_id) || node_id < 0 || node_id > INT32_MAX)
        return WEB_STORE_MISSING;
    out->node_id = (int32_t)node_id;
    return node_id == call->route.node_id ? WEB_STORE_DONE : WEB_STORE_ELSEWHERE;
}

/* Returns `found`, unless the session does not exist. */
static enum web_store_result take(struct web_call *call,
                                  const struct console_session *stored,
                                  enum web_store_result found,
                                  struct web_session *out)
{
    out->revision = stored->revision;
    if (web_cipher_decrypt(&call->arena, out->token, stored->ciphertext, &out->credentials))
        return found;
    return call->arena.failed ? WEB_STORE_UNAVAILABLE : WEB_STORE_MISSING;
}

struct lookup {
    struct arena *arena;
    struct console_session *session;
};

static void fill(struct shard *shard, void *argument)
{
    struct lookup *lookup = argument;
    *lookup->session = cluster_console_find(node_of(shard)->image, lookup->session->id,
                                            clock_wall_ms(), lookup->arena);
}

static bool find_in_metadata(struct web_call *call, struct uuid id, struct console_session *out)
{
    out->id = id;
    return console_on_shard(call->http, 0, fill, &(struct lookup){&call->arena, out}) &&
           out->ciphertext.size > 0;
}

/* For a session that is not in this node's metadata: it may be new, but anybody can invent a token.
 * Few such calls wait at once, which leaves threads for the users who have logged in. Returns DONE
 * with `out`, MISSING if the controller keeps no sessions, BUSY or UNAVAILABLE. */
static enum web_store_result send_for_unknown(struct web_call *call,
                                              const struct console_session_request *request,
                                              struct web_deadlines deadlines,
                                              struct console_session *out)
{
    bool admitted = ++call->web->unknown_count <= UNKNOWN_MAX;
    enum web_controller_result result =
        admitted ? web_controller_send(call, request, deadlines, out) : WEB_CONTROLLER_UNKNOWN;
    call->web->unknown_count--;
    if (result == WEB_CONTROLLER_DONE) return WEB_STORE_DONE;
    if (result == WEB_CONTROLLER_REFUSED) return WEB_STORE_MISSING;
    return admitted ? WEB_STORE_UNAVAILABLE : WEB_STORE_BUSY;
}

enum web_store_result web_store_read(struct web_call *call, struct web_session *out)
{
    enum web_store_result parsed = parse_token(call, out);
    if (parsed != WEB_STORE_DONE) return parsed;
    struct console_session_request request = request_for(&call->arena, out, CONSOLE_SESSION_READ);
    struct console_session stored;
    if (!apply_locally(call, &request, &stored)) return WEB_STORE_UNAVAILABLE;
    if (out->node_id != WEB_EVERY_NODE) return take(call, &stored, WEB_STORE_DONE, out);
    if (stored.ciphertext.size > 0) return WEB_STORE_MISSING; /* See delete_later(). */
    struct web_deadlines deadlines = {READ_MS, READ_MS};
    if (!find_in_metadata(call, request.id, &stored)) {
        enum web_store_result result = send_for_unknown(call, &request, deadlines, &stored);
        return result == WEB_STORE_DONE ? take(call, &stored, result, out) : result;
    }
    if (clock_now_ms() < call->web->silence_end_ms)
        return take(call, &stored, WEB_STORE_UNCONFIRMED, out);
    enum web_controller_result result = web_controller_send(call, &request, deadlines, &stored);
    if (result == WEB_CONTROLLER_DONE) return take(call, &stored, WEB_STORE_DONE, out);
    call->web->silence_end_ms = clock_now_ms() + SILENCE_MS;
    if (find_in_metadata(call, request.id, &stored))
        return take(call, &stored, WEB_STORE_UNCONFIRMED, out);
    return result == WEB_CONTROLLER_REFUSED ? WEB_STORE_MISSING : WEB_STORE_UNAVAILABLE;
}

enum web_store_result web_store_replace(struct web_call *call, struct web_session *session)
{
    struct console_session_request request =
        request_for(&call->arena, session, CONSOLE_SESSION_REPLACE);
    struct console_session stored;
    if (!change(call, session, &request, &stored)) return WEB_STORE_UNAVAILABLE;
    bool ours = view_equal(stored.ciphertext, request.ciphertext);
    return take(call, &stored, ours ? WEB_STORE_DONE : WEB_STORE_CONFLICT, session);
}

/* A local entry under the id of a cluster's session marks that session as ended. The mark is
 * random, so only the first logout finds its own and leaves a request waiting. */
static void delete_later(struct web_call *call, const struct console_session_request *request)
{
    struct console_session stored;
    if (!find_in_metadata(call, request->id, &stored)) return;
    struct console_session_request mark = {.action = CONSOLE_SESSION_CREATE,
                                           .id = stored.id,
                                           .owner = ~stored.owner,
                                           .ciphertext = sasl_random(&call->arena, RANDOM_BYTES)};
    if (apply_locally(call, &mark, &stored) && view_equal(stored.ciphertext, mark.ciphertext))
        (void)web_controller_send(call, request, (struct web_deadlines){0, CONSOLE_SESSION_MS},
                                  &stored);
}

enum web_store_result web_store_delete(struct web_call *call, struct web_session *out)
{
    enum web_store_result parsed = parse_token(call, out);
    if (parsed != WEB_STORE_DONE) return parsed == WEB_STORE_MISSING ? WEB_STORE_DONE : parsed;
    struct console_session_request request = request_for(&call->arena, out, CONSOLE_SESSION_DELETE);
    struct console_session stored;
    if (call->arena.failed) return WEB_STORE_UNAVAILABLE;
    if (out->node_id == WEB_EVERY_NODE && !find_in_metadata(call, request.id, &stored)) {
        enum web_store_result result = send_for_unknown(
            call, &request, (struct web_deadlines){WRITE_MS, DELIVERY_MS}, &stored);
        if (result == WEB_STORE_DONE || result == WEB_STORE_BUSY) return result;
    } else if (change(call, out, &request, &stored)) {
        return WEB_STORE_DONE;
    }
    delete_later(call, &request);
    return WEB_STORE_UNAVAILABLE;
}
