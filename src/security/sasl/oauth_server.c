/* oauth_server.c - the server side of OAUTHBEARER (RFC 7628).
 *
 * An invalid token gets an error challenge; whatever the client sends next fails the exchange. */
#include "gen/problems.h"
#include "security/sasl/oauth.h"

/* The bearer token of the initial response; null if that is malformed. Extensions are ignored. */
static struct view bearer_token(struct view rest, struct view *authzid)
{
    struct view auth = VIEW_NULL;
    if (!sasl_gs2_header(&rest, authzid) || !view_skip(&rest, "\x01")) return VIEW_NULL;
    while (!view_is(rest, "\x01")) {
        struct view value = view_until(&rest, '\x01'), key = view_until(&value, '=');
        if (rest.null || !view_is_letters(key) || !view_in_range(value, '\t', '~'))
            return VIEW_NULL;
        if (view_is(key, "auth")) auth = value;
    }
    if (!view_is_ignoring_case(view_until(&auth, ' '), "bearer")) return VIEW_NULL;
    auth = config_trim(auth);
    return view_in_range(auth, '+', '~') ? auth : VIEW_NULL;
}

/* False: the keys must be downloaded first. Sets `reason` if the token is invalid. */
static bool validate(struct sasl_exchange *exchange, const struct jwt *jwt)
{
    const struct jwt_validator *validator = exchange->profile->oauth;
    struct jwks *keys = validator->keys;
    if (keys != NULL && exchange->awaited.refresher == NULL) {
        exchange->awaited = jwks_download_for(keys, jwt);
        if (exchange->awaited.refresher != NULL) return false;
    }
    exchange->unverified = keys != NULL && !jwks_is_loaded(keys);
    if (!exchange->unverified) exchange->reason = jwt_validate(validator, jwt, exchange);
    return true;
}

enum sasl_status oauth_server_step(struct sasl_exchange *exchange, struct view token)
{
    if (exchange->round > 0) return SASL_FAILED;
    if (sasl_needs(exchange, SASL_THREAD_COMPUTE)) return SASL_MOVE;
    struct view authzid, bearer = bearer_token(token, &authzid);
    if (bearer.null) return sasl_fail(exchange, "malformed initial response");
    struct jwt jwt;
    exchange->reason = "the token is not a JWT";
    bool decided = !jwt_parse(&exchange->arena, bearer, &jwt) || validate(exchange, &jwt);
    jwt_release(&jwt);
    if (!decided) return SASL_WAIT;
    if (exchange->unverified)
        return sasl_reject(
            exchange,
            "the node cannot verify tokens until it has downloaded the identity provider's keys; try again later" SEE_OAUTH_KEYS_MISSING);
    if (exchange->reason != NULL) {
        if (exchange->message == NULL) exchange->message = "{\"status\":\"invalid_token\"}";
        exchange->output = view_of_string(exchange->message);
        return SASL_CONTINUE;
    }
    if (authzid.size > 0 && !view_equal(authzid, exchange->user)) {
        char requested[128], user[128];
        return sasl_reject(
            exchange,
            view_string(view_format(
                &exchange->arena,
                "Authentication failed: Client requested an authorization id (%s) that is different from the token's principal name (%s)",
                say_bytes(authzid, requested, sizeof(requested)),
                say_bytes(exchange->user, user, sizeof(user)))));
    }
    exchange->output = VIEW_EMPTY;
    return SASL_COMPLETE;
}
