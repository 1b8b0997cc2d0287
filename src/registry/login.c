/* login.c - authenticates a request with the users of a broker listener.
 *
 * Basic is checked against PLAIN users, SCRAM credentials and delegation tokens, and Bearer as
 * OAUTHBEARER. Credentials are looked up for every request, so a removed user is refused at once.
 */
#include <time.h>

#include "broker/security/sasl_node.h"
#include "broker/security/token_users.h"
#include "core/acl/acl_groups.h"
#include "registry/call.h"
#include "security/sasl/crypto.h"
#include "sys/clock.h"
#include "text/view_text.h"

struct login {
    struct registry_task task;
    struct registry_call *call;
    struct sasl_exchange exchange;
    struct view user, password;
    struct sasl_credential credentials[SASL_MECHANISMS]; /* Of the SCRAM mechanisms. */
    struct sasl_credential token;
    bool unavailable; /* There is no verdict. */
    bool name_refused;
};

/* Runs a mechanism of one message on this thread, which may compute and block. */
static bool step_succeeds(struct login *login, enum sasl_mechanism mechanism, struct view message)
{
    struct sasl_exchange *exchange = &login->exchange;
    exchange->mechanism = mechanism;
    exchange->thread = SASL_THREAD_BLOCKING;
    enum sasl_status status = sasl_step(exchange, message);
    login->unavailable = status == SASL_RETRIABLE || exchange->unverified;
    return status == SASL_COMPLETE;
}

static void check_name(struct node *first, struct registry_task *task)
{
    struct login *login = container_of(task, struct login, task);
    login->name_refused = token_users_refuses(first, login->exchange.profile, login->exchange.user);
    registry_task_done(task);
}

static bool name_is_admitted(struct login *login)
{
    if (!sasl_profile_name_rules(login->exchange.profile).refuses_local) return true;
    login->task.run = check_name;
    login->unavailable = !registry_task_run(login->call->server, &login->task);
    login->exchange.reason = TOKEN_USERS_REFUSAL;
    return !login->unavailable && !login->name_refused;
}

static bool bearer_is_valid(struct login *login, struct view token)
{
    struct sasl_exchange *exchange = &login->exchange;
    exchange->reason = "OAUTHBEARER is not in sasl.enabled.mechanisms, or the token is malformed";
    if (!exchange->profile->enabled[SASL_OAUTHBEARER] || !view_in_range(token, '+', '~'))
        return false;
    return step_succeeds(
               login, SASL_OAUTHBEARER,
               view_format(&exchange->arena, "n,,\001auth=Bearer %.*s\001\001", VIEW_ARG(token))) &&
           (exchange->expiry_wall_ms == 0 || exchange->expiry_wall_ms > exchange->wall_ms) &&
           name_is_admitted(login);
}

static void find_credentials(struct node *first, struct registry_task *task)
{
    struct login *login = container_of(task, struct login, task);
    struct sasl_exchange *exchange = &login->exchange;
    const struct sasl_profile *profile = exchange->profile;
    exchange->context = first;
    exchange->thread = SASL_THREAD_EVENT_LOOP;
    for (int i = SASL_SCRAM_SHA_256; i <= SASL_SCRAM_SHA_512; i++) {
        exchange->mechanism = (enum sasl_mechanism)i;
        if (profile->enabled[i])
            (void)profile->find_credential(exchange, login->user, &login->credentials[i]);
    }
    exchange->token_authenticated = true;
    (void)profile->find_credential(exchange, login->user, &login->token);
    exchange->token_authenticated = false;
    registry_task_done(task);
}

/* PBKDF2 takes milliseconds, so a connection remembers the last pair that matched. An unknown user
 * costs the same as a wrong password. */
static bool scram_matches(struct login *login, enum sasl_mechanism mechanism, bool compute)
{
    struct arena *arena = &login->exchange.arena;
    const struct sasl_credential *stored = &login->credentials[mechanism];
    uint8_t *verified = login->call->peer->secret; /* A digest of the last right password. */
    bool known = stored->iterations >= SCRAM_ITERATIONS_MIN;
    if (!login->exchange.profile->enabled[mechanism]) return false;
    struct view digest = sasl_hmac(arena, SASL_SCRAM_SHA_256,
                                   known ? stored->stored_key : VIEW("-"), login->password);
    if (!compute) return known && sasl_secrets_equal(digest, view_of(verified, digest.size));
    struct sasl_credential derived = {0};
    (void)sasl_scram_keys(arena, mechanism,
                          sasl_salted_password(arena, mechanism, login->password,
                                               known ? stored->salt : VIEW("-"),
                                               known ? stored->iterations : SCRAM_ITERATIONS_MIN),
                          &derived);
    if (!known || arena->failed || !sasl_secrets_equal(derived.stored_key, stored->stored_key))
        return false;
    memcpy(verified, digest.data, sizeof(login->call->peer->secret));
    return true;
}

static bool scram_user_is_valid(struct login *login)
{
    struct sasl_exchange *exchange = &login->exchange;
    login->unavailable = !registry_task_run(login->call->server, &login->task);
    if (login->unavailable) return false;
    if (sasl_secrets_equal(login->token.password, login->password) &&
        login->token.expiry_wall_ms > exchange->wall_ms) {
        exchange->user = login->token.owner;
        exchange->groups = ACL_GROUPS_UNREAD;
        return true;
    }
    exchange->user = login->user;
    if (scram_matches(login, SASL_SCRAM_SHA_256, false) ||
        scram_matches(login, SASL_SCRAM_SHA_512, false))
        return true;
    login->unavailable = !registry_take_slot(login->call, SLOTS_LOGIN);
    bool valid = !login->unavailable && (scram_matches(login, SASL_SCRAM_SHA_256, true) ||
                                         scram_matches(login, SASL_SCRAM_SHA_512, true));
    registry_release_slot(login->call);
    return valid;
}

static bool basic_is_valid(struct login *login, struct view encoded)
{
    struct sasl_exchange *exchange = &login->exchange;
    const bool *enabled = exchange->profile->enabled;
    struct view pair = view_unbase64(&exchange->arena, encoded);
    exchange->reason = "malformed Basic credentials";
    if (pair.size == 0 || memchr(pair.data, 0, pair.size) != NULL) return false;
    login->user = view_until(&pair, ':');
    login->password = pair;
    if (login->user.size == 0 || login->password.size == 0) return false;
    if (enabled[SASL_PLAIN] &&
        step_succeeds(login, SASL_PLAIN,
                      view_format(&exchange->arena, "%c%.*s%c%.*s", '\0', VIEW_ARG(login->user),
                                  '\0', VIEW_ARG(login->password))))
        return true;
    exchange->reason = "wrong user or password";
    return (enabled[SASL_SCRAM_SHA_256] || enabled[SASL_SCRAM_SHA_512]) &&
           scram_user_is_valid(login);
}

static bool authenticate(struct registry_call *call,
                         const struct sasl_profile *profile,
                         struct view authorization)
{
    struct login login = {
        .task.run = find_credentials,
        .call = call,
        .exchange = {.profile = profile, .wall_ms = clock_wall_ms(), .reason = "unknown scheme"}
    };
    struct sasl_exchange *exchange = &login.exchange;
    struct view scheme = view_until(&authorization, ' ');
    arena_init(&exchange->arena, &call->memory.mem, 0);
    bool valid =
        (view_is_ignoring_case(scheme, "Basic") && basic_is_valid(&login, authorization)) ||
        (view_is_ignoring_case(scheme, "Bearer") && bearer_is_valid(&login, authorization));
    call->principal.name = arena_copy(&call->request, exchange->user);
    call->principal.groups = arena_copy(&call->request, exchange->groups);
    bool unavailable = login.unavailable || exchange->arena.failed || call->request.failed;
    if (!valid && !unavailable)
        http_peer_log(call->peer, "failed authentication",
                      exchange->reason != NULL ? exchange->reason : "the token has expired");
    bool lacks_keys = exchange->unverified;
    sasl_exchange_free(exchange);
    if (lacks_keys)
        return registry_fail(
            call, REGISTRY_E_STORE,
            "Cannot verify tokens until the identity provider's keys are downloaded; try again");
    if (unavailable)
        return registry_fail(call, REGISTRY_E_STORE, "Could not check the credentials; try again");
    if (valid) return true;
    int64_t delay_ms = MIN(profile->failure_delay_ms, 1000);
    (void)nanosleep(&(struct timespec){delay_ms / 1000, delay_ms % 1000 * 1000000}, NULL);
    return registry_fail(call, REGISTRY_E_UNAUTHENTICATED, "The credentials are not valid");
}

bool registry_login(struct registry_call *call, const char *authorization)
{
    const struct node_listener *security = &call->server->security;
    const struct http_peer *peer = call->peer;
    call->principal.type = PRINCIPAL_USER;
    call->principal.name = listener_uses_tls(security->protocol)
                               ? view_of_string(peer->certificate_user)
                               : PRINCIPAL_ANONYMOUS;
    memcpy(call->principal.host, peer->host, sizeof(call->principal.host));
    if (security->protocol == LISTENER_PLAINTEXT || security->protocol == LISTENER_SSL) return true;
    const struct sasl_profile *profile =
        sasl_node_profile(call->server->process, view_of_string(security->name));
    if (profile == NULL)
        return registry_fail(call, REGISTRY_E_STORE, "The listener %s is closed", security->name);
    if (authorization == NULL && call->server->anonymous_reads) {
        call->principal.name = PRINCIPAL_ANONYMOUS;
        call->read_only = true;
        return true;
    }
    if (authorization == NULL)
        return registry_fail(call, REGISTRY_E_UNAUTHENTICATED,
                             "Send a Kafka user and password (Basic), or a token (Bearer)");
    return authenticate(call, profile, view_of_string(authorization));
}
