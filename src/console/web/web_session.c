/* web_session.c - logins. A session only holds credentials: brokers verify them on every call. */
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "console/web/web_call.h"
#include "security/sasl/text.h"
#include "sys/clock.h"
#include "text/json_writer.h"

#define SESSION_MS        (8 * 3600 * 1000)
#define SESSIONS_PER_USER 16
#define LOGINS_MAX        2 /* At once. Slows guessing, and leaves threads for other users. */
#define RENEWAL_RETRY_MS  3000
#define TOKEN_BYTES       32

struct web_session {
    int64_t expires_ms; /* 0: unused. */
    char header[sizeof("Bearer ") + 2 * TOKEN_BYTES];
    char user[256], password[1024];
    enum sasl_mechanism mechanism;
    bool delegation_token;

    /* With OAUTHBEARER. The tokens are from malloc, and the browser never gets them. */
    char *access_token, *refresh_token; /* The second may be empty. */
    int64_t token_expiry_wall_ms;
    int64_t renewal_wall_ms; /* RENEWING while one call renews the tokens. */
};

#define RENEWING INT64_MAX

static void free_secret(char *secret)
{
    if (secret != NULL) OPENSSL_cleanse(secret, strlen(secret));
    free(secret);
}

static void erase(struct web_session *session)
{
    free_secret(session->access_token);
    free_secret(session->refresh_token);
    OPENSSL_cleanse(session, sizeof(*session));
}

void web_sessions_free(struct web *web)
{
    for (int i = 0; web->sessions != NULL && i < WEB_SESSIONS_MAX; i++)
        erase(&web->sessions[i]);
    free(web->sessions);
}

/* False: out of memory, and the session must be erased. */
static bool set_tokens(struct web_session *session, const struct oidc_tokens *tokens)
{
    int64_t wall_ms = clock_wall_ms();
    free_secret(session->access_token);
    free_secret(session->refresh_token);
    session->access_token = strdup(sasl_string(tokens->access_token));
    session->refresh_token =
        strdup(tokens->refresh_token.size > 0 ? sasl_string(tokens->refresh_token) : "");
    session->token_expiry_wall_ms = tokens->expiry_wall_ms;
    session->renewal_wall_ms = wall_ms + (tokens->expiry_wall_ms - wall_ms) / 2;
    return session->access_token != NULL && session->refresh_token != NULL;
}

static bool has_ended(const struct web_session *session, int64_t now_ms)
{
    return session->expires_ms <= now_ms ||
           (session->mechanism == SASL_OAUTHBEARER && session->refresh_token[0] == '\0' &&
            session->token_expiry_wall_ms <= clock_wall_ms());
}

/* Under the lock. Also erases expired sessions. */
static struct web_session *find(struct web *web, const char *header)
{
    struct web_session *found = NULL;
    int64_t now_ms = clock_now_ms();
    bool well_formed = strlen(header) + 1 == sizeof(found->header);
    for (int i = 0; web->sessions != NULL && i < WEB_SESSIONS_MAX; i++) {
        struct web_session *session = &web->sessions[i];
        if (session->expires_ms == 0) continue;
        if (has_ended(session, now_ms))
            erase(session);
        else if (well_formed &&
                 CRYPTO_memcmp(header, session->header, sizeof(session->header)) == 0)
            found = session;
    }
    return found;
}

static bool load_login(struct web_call *call)
{
    pthread_mutex_lock(&call->web->lock);
    const struct web_session *session = find(call->web, call->http->authorization);
    if (session != NULL)
        call->login = (struct sasl_login){
            .mechanism = session->mechanism,
            .username = sasl_copy(&call->arena, view_of_string(session->user)),
            .password = sasl_copy(&call->arena, view_of_string(session->access_token != NULL
                                                                   ? session->access_token
                                                                   : session->password)),
            .delegation_token = session->delegation_token};
    pthread_mutex_unlock(&call->web->lock);
    return session != NULL && !call->arena.failed;
}

/* Called with the lock, which it releases meanwhile: `session` is invalid afterwards. */
static void renew(struct web_call *call, struct web_session *session)
{
    struct web *web = call->web;
    struct oidc_client client = web->sso;
    struct oidc_tokens tokens = {
        .user = sasl_copy(&call->arena, view_of_string(session->user)),
        .refresh_token = sasl_copy(&call->arena, view_of_string(session->refresh_token))};
    char name[300];
    session->renewal_wall_ms = RENEWING;
    web->renewal_count++;
    pthread_mutex_unlock(&web->lock);
    client.profile = call->route.profile;
    struct oidc_result result = {REFRESH_REFUSED, oidc_check_listener(client.profile)};
    if (result.error == NULL) result = oidc_renew(&client, &call->arena, &tokens);
    if (result.error != NULL)
        say(web->settings->say, SAY_INFO, SAY_IN_CONSOLE,
            "could not renew the console login of %s: %s",
            say_bytes(tokens.user, name, sizeof(name)), result.error);
    pthread_mutex_lock(&web->lock);
    web->renewal_count--;
    session = find(web, call->http->authorization);
    if (session == NULL) return; /* The user has logged out. */
    if (result.outcome == REFRESH_UNAVAILABLE)
        session->renewal_wall_ms = clock_wall_ms() + RENEWAL_RETRY_MS;
    else if (result.outcome == REFRESH_REFUSED || !set_tokens(session, &tokens))
        erase(session);
}

/* Under the lock. Only a call renews a token, so an unused session times out at the provider. While
 * one call does, the others go on with the old token. */
static bool keep_token_valid(struct web_call *call)
{
    struct web_session *session = find(call->web, call->http->authorization);
    if (session == NULL || session->mechanism != SASL_OAUTHBEARER) return true;
    bool busy =
        session->renewal_wall_ms == RENEWING || call->web->renewal_count == WEB_PROVIDER_CALLS_MAX;
    if (!busy && session->refresh_token[0] != '\0' && session->renewal_wall_ms <= clock_wall_ms()) {
        renew(call, session);
        session = find(call->web, call->http->authorization);
    }
    return session == NULL || clock_wall_ms() < session->token_expiry_wall_ms ||
           console_fail(
               call->http, busy ? 429 : 502,
               "your token has expired, and the identity provider has not renewed it yet; try again");
}

bool web_session_resume(struct web_call *call)
{
    pthread_mutex_lock(&call->web->lock);
    bool valid = keep_token_valid(call);
    pthread_mutex_unlock(&call->web->lock);
    return valid && (load_login(call) || console_fail(call->http, 401, "log in first"));
}

bool web_status(struct web_call *call)
{
    struct view mechanisms =
        web_setting(call->web->settings, call->route.listener, "sasl.enabled.mechanisms");
    struct view user = load_login(call) ? call->login.username : VIEW_EMPTY;
    JSON_ELEMENT(&(struct json_writer){.out = call->out}, JSON_INT("node", call->route.node_id),
                 JSON_BOOL("login", call->route.sasl), JSON_STRING("user", user),
                 JSON_STRING("mechanisms", mechanisms),
                 JSON_BOOL("sso", call->web->sso.id.size > 0));
    return true;
}

/* The oldest slot, or the user's own oldest, so that one user cannot log all others out. */
static struct web_session *free_slot(struct web_session *sessions, const char *user)
{
    struct web_session *oldest = sessions, *own = NULL;
    int own_count = 0;
    for (struct web_session *at = sessions; at < sessions + WEB_SESSIONS_MAX; at++) {
        if (at->expires_ms < oldest->expires_ms) oldest = at;
        if (strcmp(at->user, user) != 0) continue;
        own_count++;
        if (own == NULL || at->expires_ms < own->expires_ms) own = at;
    }
    return own_count >= SESSIONS_PER_USER ? own : oldest;
}

static bool store(struct web *web, struct web_session *session)
{
    uint8_t token[TOKEN_BYTES];
    if (RAND_bytes(token, sizeof(token)) != 1) return false;
    char *at = stpcpy(session->header, "Bearer ");
    for (size_t i = 0; i < sizeof(token); i++)
        at += snprintf(at, 3, "%02x", token[i]);
    session->expires_ms = clock_now_ms() + SESSION_MS;
    pthread_mutex_lock(&web->lock);
    if (web->sessions == NULL) web->sessions = calloc(WEB_SESSIONS_MAX, sizeof(*session));
    bool stored = web->sessions != NULL;
    if (stored) {
        struct web_session *slot = free_slot(web->sessions, session->user);
        erase(slot);
        *slot = *session;
    }
    pthread_mutex_unlock(&web->lock);
    return stored;
}

static bool copy_text(struct view text, char *out, size_t room)
{
    if (text.size == 0 || text.size >= room || memchr(text.data, 0, text.size) != NULL)
        return false;
    memcpy(out, text.data, text.size);
    return true;
}

/* Takes the session's tokens. */
static bool admit(struct web_call *call, struct web_session *session)
{
    char name[300];
    say(call->web->settings->say, SAY_INFO, SAY_IN_CONSOLE, "console login from %s as %s",
        call->http->peer, say_bytes(view_of_string(session->user), name, sizeof(name)));
    if (!store(call->web, session)) {
        erase(session);
        return console_fail(call->http, 500, "could not create a session");
    }
    JSON_ELEMENT(&(struct json_writer){.out = call->out},
                 JSON_TEXT("authorization", session->header));
    return true;
}

bool web_session_open(struct web_call *call, const struct oidc_tokens *tokens)
{
    struct web_session session = {.mechanism = SASL_OAUTHBEARER};
    if (!copy_text(tokens->user, session.user, sizeof(session.user)))
        return console_fail(call->http, 403, "the user name must have 1 to 255 bytes");
    if (set_tokens(&session, tokens)) return admit(call, &session);
    erase(&session);
    return console_fail(call->http, 500, "out of memory");
}

bool web_login(struct web_call *call)
{
    struct sasl_login *login = &call->login;
    *login = (struct sasl_login){.mechanism = sasl_mechanism_of(web_text(call->input, "mechanism")),
                                 .username = web_text(call->input, "user"),
                                 .password = web_text(call->input, "password"),
                                 .delegation_token = web_text(call->input, "token").size > 0};
    struct web_session session = {.mechanism = login->mechanism,
                                  .delegation_token = login->delegation_token};
    if (!call->route.sasl) return console_fail(call->http, 400, "the listener needs no login");
    if (login->mechanism > SASL_SCRAM_SHA_512)
        return console_fail(call->http, 400,
                            "the mechanism must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    if (!copy_text(login->username, session.user, sizeof(session.user)) ||
        !copy_text(login->password, session.password, sizeof(session.password)))
        return console_fail(call->http, 400,
                            "the user name must have 1 to 255 bytes, and the password 1 to 1023");
    bool accepted = ++call->web->login_count <= LOGINS_MAX
                        ? web_connect(call)
                        : console_fail(call->http, 429, "too many logins at once; try again");
    call->web->login_count--;
    if (!accepted) { /* The broker logs and counts the failure too, but with this node's address. */
        if (call->http->status == 401)
            say(call->web->settings->say, SAY_WARN, SAY_IN_CONSOLE, "console login from %s failed",
                call->http->peer);
        return false;
    }
    return admit(call, &session);
}

bool web_logout(struct web_call *call)
{
    pthread_mutex_lock(&call->web->lock);
    struct web_session *session = find(call->web, call->http->authorization);
    if (session != NULL) erase(session);
    pthread_mutex_unlock(&call->web->lock);
    out_text(call->out, "{}");
    return true;
}
