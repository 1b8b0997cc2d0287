/* web_session.c - logins. A session only holds credentials: brokers verify them on every call. */
#include "broker/broker.h"
#include "broker/security/token_users.h"
#include "console/web/web_store.h"
#include "core/config.h"
#include "core/metadata/image_credentials.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/view_text.h"

#define LOGINS_MAX       2 /* At once. Slows guessing, and leaves threads for other users. */
#define RENEWAL_RETRY_MS 3000
#define RENEWAL_CLAIM_MS 30000 /* Longer than a renewal waits for the provider. */
#define USER_BYTES       255U
#define PASSWORD_BYTES   1023U

static int64_t wall_ms_of(const struct web_call *call)
{
    return clock_wall_ms() - call->route.clock_lead_ms;
}

static struct web_credentials credentials_of(const struct web_call *call,
                                             const struct oidc_tokens *tokens)
{
    int64_t wall_ms = wall_ms_of(call);
    return (struct web_credentials){.mechanism = SASL_OAUTHBEARER,
                                    .user = tokens->user,
                                    .secret = tokens->access_token,
                                    .refresh_token = tokens->refresh_token,
                                    .token_expiry_wall_ms = tokens->expiry_wall_ms,
                                    .renewal_wall_ms =
                                        wall_ms + ((tokens->expiry_wall_ms - wall_ms) / 2)};
}

static bool token_has_expired(const struct web_call *call,
                              const struct web_credentials *credentials)
{
    return credentials->mechanism == SASL_OAUTHBEARER &&
           credentials->token_expiry_wall_ms <= wall_ms_of(call);
}

/* A node whose clock is ahead may have put the next attempt off for too long. */
static bool renewal_is_due(const struct web_call *call, const struct web_credentials *credentials)
{
    int64_t left_ms = credentials->renewal_wall_ms - wall_ms_of(call);
    return credentials->refresh_token.size > 0 &&
           (left_ms <= 0 ||
            (left_ms > 2L * RENEWAL_CLAIM_MS && token_has_expired(call, credentials)));
}

static bool is_found(enum web_store_result result)
{
    return result == WEB_STORE_DONE || result == WEB_STORE_UNCONFIRMED;
}

static enum web_store_result load(struct web_call *call, struct web_session *out)
{
    enum web_store_result result = web_store_read(call, out);
    if (is_found(result) && token_has_expired(call, &out->credentials) &&
        out->credentials.refresh_token.size == 0)
        return WEB_STORE_MISSING;
    return result;
}

static bool refuse_elsewhere(struct web_call *call, const struct web_session *session)
{
    call->http->repeatable = true;
    return console_fail(call->http, 421, "this login works only on node %d; log in again",
                        session->node_id);
}

static bool refuse_busy(struct web_call *call)
{
    return console_fail(call->http, 429, "too many unknown logins are being checked; try again");
}

/* ---- renewal --------------------------------------------------------------------------------- */

/* A provider may accept each refresh token only once, so one call in the cluster claims the renewal
 * first. */
static enum web_store_result renew(struct web_call *call, struct web_session *session)
{
    struct web_credentials *credentials = &session->credentials;
    struct oidc_client client = call->web->sso;
    struct oidc_tokens tokens = {.user = credentials->user,
                                 .refresh_token = credentials->refresh_token};
    char name[300];
    client.profile = call->route.profile;
    credentials->renewing = true;
    credentials->renewal_wall_ms = wall_ms_of(call) + RENEWAL_CLAIM_MS;
    enum web_store_result claim = web_store_replace(call, session);
    if (claim != WEB_STORE_DONE) return claim;
    struct oidc_result result = oidc_renew(&client, &call->arena, &tokens);
    if (result.error == NULL) {
        *credentials = credentials_of(call, &tokens);
        return web_store_replace(call, session);
    }
    say(call->web->settings->say, SAY_INFO, SAY_IN_CONSOLE,
        "could not renew the console login of %s: %s", say_bytes(tokens.user, name, sizeof(name)),
        result.error);
    if (result.outcome == REFRESH_REFUSED) {
        (void)web_store_delete(call, session);
        return WEB_STORE_MISSING;
    }
    credentials->refresh_token = tokens.refresh_token;
    credentials->renewing = false;
    credentials->renewal_wall_ms = wall_ms_of(call) + RENEWAL_RETRY_MS;
    return web_store_replace(call, session);
}

/* Sets the process, unless its shutdown has begun. */
static void delay_shutdown(struct shard *shard, void *argument)
{
    struct process *process = node_of(shard)->process;
    if (process->stop_requested) return;
    process->console_renewals++;
    *(struct process **)argument = process;
}

static void allow_shutdown(struct shard *shard, void *argument)
{
    node_of(shard)->process->console_renewals--;
}

/* CONFLICT also if this node is busy or stopping. */
static enum web_store_result try_to_renew(struct web_call *call, struct web_session *session)
{
    enum web_store_result result = WEB_STORE_CONFLICT;
    struct process *delayed = NULL;
    if (call->web->sso.id.size == 0 || oidc_check_listener(call->route.profile) != NULL)
        return WEB_STORE_ELSEWHERE;
    if (++call->web->renewal_count <= WEB_PROVIDER_CALLS_MAX &&
        console_on_shard(call->http, 0, delay_shutdown, (void *)&delayed) && delayed != NULL) {
        result = renew(call, session);
        bool allowed = false;
        while (!allowed && !delayed->handed_over)
            allowed = console_on_shard(call->http, 0, allow_shutdown, NULL);
    }
    call->web->renewal_count--;
    return result;
}

/* Only a call renews a token, so an unused session times out at the provider. While one call does,
 * or while there is no controller, calls go on with the old token. */
static bool keep_token_valid(struct web_call *call,
                             struct web_session *session,
                             enum web_store_result result)
{
    const struct web_credentials *credentials = &session->credentials;
    struct view old_token = credentials->secret;
    if (renewal_is_due(call, credentials) &&
        (result == WEB_STORE_DONE || token_has_expired(call, credentials)))
        result = try_to_renew(call, session);
    if (result == WEB_STORE_MISSING) return console_fail(call->http, 401, "log in first");
    /* If a new token seems to have expired, this node's clock is wrong. The brokers decide. */
    if (!token_has_expired(call, credentials) || !view_equal(credentials->secret, old_token))
        return true;
    if (result == WEB_STORE_UNAVAILABLE)
        return console_fail(
            call->http, 401,
            "your token has expired, and no controller can store a new one; log in again");
    if (result == WEB_STORE_ELSEWHERE) {
        call->http->repeatable = true;
        return console_fail(
            call->http, 421,
            "your token has expired, and this node cannot renew it; give all nodes the same dohle.console.oidc.* settings");
    }
    return console_fail(
        call->http, credentials->renewing || result == WEB_STORE_CONFLICT ? 429 : 502,
        "your token has expired, and the identity provider has not renewed it yet; try again");
}

/* ---- calls ----------------------------------------------------------------------------------- */

bool web_session_resume(struct web_call *call)
{
    struct web_session session;
    enum web_store_result result = load(call, &session);
    if (result == WEB_STORE_ELSEWHERE) return refuse_elsewhere(call, &session);
    if (result == WEB_STORE_BUSY) return refuse_busy(call);
    if (result == WEB_STORE_MISSING) return console_fail(call->http, 401, "log in first");
    if (!is_found(result))
        return console_fail(
            call->http, 503,
            "this node does not know your login, and no controller responds; try again");
    if (!keep_token_valid(call, &session, result)) return false;
    call->login = (struct sasl_login){.mechanism = session.credentials.mechanism,
                                      .username = session.credentials.user,
                                      .password = session.credentials.secret,
                                      .delegation_token = session.credentials.delegation_token};
    return true;
}

bool web_status(struct web_call *call)
{
    struct settings *settings = call->web->settings;
    struct web_session session;
    enum web_store_result result = call->route.sasl ? load(call, &session) : WEB_STORE_MISSING;
    if (result == WEB_STORE_ELSEWHERE) return refuse_elsewhere(call, &session);
    if (result == WEB_STORE_BUSY) return refuse_busy(call);
    struct view mechanisms = web_setting(settings, call->route.listener, "sasl.enabled.mechanisms");
    struct view user = is_found(result) ? session.credentials.user : VIEW_EMPTY;
    JSON_ELEMENT(&(struct json_writer){.out = call->out}, JSON_INT("node", call->route.node_id),
                 JSON_STRING("cluster", settings_value(settings, "dohle.console.cluster.name")),
                 JSON_BOOL("login", call->route.sasl), JSON_STRING("user", user),
                 JSON_STRING("mechanisms", mechanisms), JSON_BOOL("remote", call->http->remote),
                 JSON_BOOL("sso", call->web->sso.id.size > 0));
    return true;
}

static bool is_text(struct view text, uint32_t max_bytes)
{
    return text.size > 0 && text.size <= max_bytes && memchr(text.data, 0, text.size) == NULL;
}

static bool admit(struct web_call *call, struct web_credentials credentials)
{
    struct web_session session = {.credentials = credentials};
    char name[300];
    if (!web_store_create(call, &session))
        return console_fail(call->http, 500, "could not create a session");
    say(call->web->settings->say, SAY_INFO, SAY_IN_CONSOLE, "console login from %s as %s%s",
        call->http->peer, say_bytes(credentials.user, name, sizeof(name)),
        session.node_id == WEB_EVERY_NODE
            ? ""
            : "; no controller has stored it, so it works only on this node");
    JSON_ELEMENT(&(struct json_writer){.out = call->out},
                 JSON_STRING("authorization", session.token));
    return true;
}

struct name_check {
    const struct sasl_profile *profile;
    struct view user;
    bool refused;
};

static void check_name(struct shard *shard, void *argument)
{
    struct name_check *check = argument;
    check->refused = token_users_refuses(node_of(shard), check->profile, check->user);
}

bool web_session_open(struct web_call *call, const struct oidc_tokens *tokens)
{
    char name[300];
    if (!is_text(tokens->user, USER_BYTES))
        return console_fail(call->http, 403, "the user name must have 1 to 255 bytes");
    struct name_check check = {call->route.profile, tokens->user, false};
    if (!console_on_shard(call->http, 0, check_name, &check))
        return console_fail(call->http, 503, "the node is not responding");
    if (check.refused) {
        say(call->web->settings->say, SAY_WARN, SAY_IN_CONSOLE,
            "console login from %s as %s failed: " TOKEN_USERS_REFUSAL, call->http->peer,
            say_bytes(tokens->user, name, sizeof(name)));
        return console_fail(call->http, 403, TOKEN_USERS_REFUSAL);
    }
    return admit(call, credentials_of(call, tokens));
}

/* Of the listener's mechanisms: one for which the user has a SCRAM credential, or else PLAIN.
 * Trying them in turn would count as failed logins, and send a SCRAM user's password in the clear.
 */
static void choose_mechanism(struct shard *shard, void *argument)
{
    static const enum sasl_mechanism preferred[] = {SASL_SCRAM_SHA_512, SASL_SCRAM_SHA_256,
                                                    SASL_PLAIN};
    struct web_call *call = argument;
    struct sasl_login *login = &call->login;
    struct view enabled =
        web_setting(call->web->settings, call->route.listener, "sasl.enabled.mechanisms");
    for (size_t i = 0; i < ARRAY_SIZE(preferred); i++) {
        if (enabled.size > 0 &&
            !config_list_has(enabled, view_of_string(sasl_mechanism_name(preferred[i]))))
            continue;
        login->mechanism = preferred[i];
        if (login->delegation_token || preferred[i] == SASL_PLAIN ||
            image_credentials_scram(node_of(shard)->image, (int8_t)preferred[i], login->username,
                                    &call->arena) != NULL)
            return;
    }
}

static bool connect_with_own_mechanism(struct web_call *call)
{
    call->login.mechanism = SASL_SCRAM_SHA_512;
    if (!console_on_shard(call->http, 0, choose_mechanism, call))
        return console_fail(call->http, 503, "the node is not responding");
    if (web_connect(call)) return true;
    /* The broker's message would show the mechanism, and so which users exist. */
    return call->http->status == 401 &&
           console_fail(
               call->http, 401,
               "the broker rejected the SASL login; check the user name and the password, or choose the mechanism yourself");
}

bool web_login(struct web_call *call)
{
    struct sasl_login *login = &call->login;
    *login = (struct sasl_login){.mechanism = sasl_mechanism_of(web_text(call->input, "mechanism")),
                                 .username = web_text(call->input, "user"),
                                 .password = web_text(call->input, "password"),
                                 .delegation_token = web_text(call->input, "token").size > 0};
    bool chooses = web_text(call->input, "mechanism").size == 0;
    if (!call->route.sasl) return console_fail(call->http, 400, "the listener needs no login");
    if (!chooses && login->mechanism > SASL_SCRAM_SHA_512)
        return console_fail(call->http, 400,
                            "the mechanism must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    if (!is_text(login->username, USER_BYTES) || !is_text(login->password, PASSWORD_BYTES))
        return console_fail(call->http, 400,
                            "the user name must have 1 to 255 bytes, and the password 1 to 1023");
    bool accepted = ++call->web->login_count <= LOGINS_MAX
                        ? (chooses ? connect_with_own_mechanism : web_connect)(call)
                        : console_fail(call->http, 429, "too many logins at once; try again");
    call->web->login_count--;
    if (!accepted) { /* The broker logs and counts the failure too, but with this node's address. */
        if (call->http->status == 401)
            say(call->web->settings->say, SAY_WARN, SAY_IN_CONSOLE, "console login from %s failed",
                call->http->peer);
        return false;
    }
    return admit(call, (struct web_credentials){.mechanism = login->mechanism,
                                                .delegation_token = login->delegation_token,
                                                .user = login->username,
                                                .secret = login->password});
}

bool web_logout(struct web_call *call)
{
    struct web_session session;
    enum web_store_result result = web_store_delete(call, &session);
    if (result == WEB_STORE_ELSEWHERE) return refuse_elsewhere(call, &session);
    if (result == WEB_STORE_BUSY) return refuse_busy(call);
    if (result != WEB_STORE_DONE)
        return console_fail(
            call->http, 503,
            "no controller has stored the logout, so other nodes may still accept this session");
    out_text(call->out, "{}");
    return true;
}
