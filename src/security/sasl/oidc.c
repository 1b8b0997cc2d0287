/* oidc.c - see oidc.h. A ticket is "EXPIRY.RANDOM"; the state that is derived from it proves it. */
#include "security/sasl/oidc.h"

#include <stdlib.h>

#include "security/sasl/grant.h"
#include "security/sasl/oauth.h"
#include "sys/clock.h"
#include "text/percent.h"

#define TICKET_MS       600000
#define CLOCK_ERROR_MS  86400000 /* The largest error of this node's clock that is tolerated. */
#define TIMEOUT_MS      10000L   /* A node's shutdown waits for a request in progress. */
#define TOKEN_MAX_BYTES (32u * 1024u)

static struct oidc_result fail(struct arena *arena,
                               enum refresh_outcome outcome,
                               const char *what,
                               const char *reason)
{
    struct view text = view_format(arena, "%s: %s", what, reason);
    return arena->failed ? (struct oidc_result){REFRESH_UNAVAILABLE, "out of memory"}
                         : (struct oidc_result){outcome, view_string(text)};
}

static struct oidc_result refuse(const char *reason)
{
    return (struct oidc_result){REFRESH_REFUSED, reason};
}

static struct oidc_result succeed(const struct arena *arena)
{
    return arena->failed ? (struct oidc_result){REFRESH_UNAVAILABLE, "out of memory"}
                         : (struct oidc_result){REFRESH_SUCCEEDED, NULL};
}

static bool starts_with(struct view text, const char *prefix)
{
    return view_skip(&text, prefix);
}

/* ---- the provider ---------------------------------------------------------------------------- */

const char *oidc_check_listener(const struct sasl_profile *profile)
{
    const struct jwt_validator *validator = profile != NULL ? profile->oauth : NULL;
    if (validator == NULL || validator->keys == NULL)
        return "single sign-on needs a listener with OAUTHBEARER and sasl.oauthbearer.jwks.endpoint.url; name one in dohle.console.listener.name";
    if (!starts_with(validator->issuer, "https://") && !starts_with(validator->issuer, "http://"))
        return "single sign-on needs the provider's URL in sasl.oauthbearer.expected.issuer";
    if (jwks_endpoint(validator->keys)->curl == NULL)
        return "single sign-on needs the provider's URL in sasl.oauthbearer.jwks.endpoint.url, not a file";
    return NULL;
}

/* With the TLS stores that the listener uses for the provider's keys. */
static struct endpoint endpoint_at(const struct oidc_client *client, struct view url)
{
    struct endpoint endpoint = *jwks_endpoint(client->profile->oauth->keys);
    endpoint.url = url;
    endpoint.https = starts_with(url, "https://");
    endpoint.timeout_ms = MIN(endpoint.timeout_ms, TIMEOUT_MS);
    endpoint.status = NULL;
    endpoint.untrusted = NULL;
    endpoint.misconfigured = NULL;
    return endpoint;
}

/* From the provider's OpenID configuration. */
struct provider {
    struct view url;
    bool needs_secret_in_form; /* It does not offer HTTP Basic authentication. */
    bool is_entra;
};

/* `name` is that of the URL. */
static struct oidc_result discover(const struct oidc_client *client,
                                   const char *name,
                                   struct arena *arena,
                                   struct provider *out)
{
    static const char methods[] = "token_endpoint_auth_methods_supported";
    static const char what[] = "could not read the identity provider's OpenID configuration";
    struct view issuer = client->profile->oauth->issuer, base = issuer, body;
    if (base.data[base.size - 1] == '/') base.size--;
    struct endpoint endpoint = endpoint_at(
        client, view_format(arena, "%.*s/.well-known/openid-configuration", VIEW_ARG(base)));
    const char *error = endpoint_read(&endpoint, arena, &body);
    if (error != NULL) return fail(arena, REFRESH_UNAVAILABLE, what, error);
    json_object *document = jwt_json(body);
    out->url = view_copy(arena, jwt_string(document, name));
    out->needs_secret_in_form = jwt_has(document, methods, VIEW("client_secret_post")) &&
                                !jwt_has(document, methods, VIEW("client_secret_basic"));
    out->is_entra = json_object_object_get_ex(document, "tenant_region_scope", NULL);
    bool secure =
        starts_with(out->url, "https://") || (!endpoint.https && starts_with(out->url, "http://"));
    if (!view_equal(jwt_string(document, "issuer"), issuer))
        error = "its issuer is not sasl.oauthbearer.expected.issuer";
    else if (!secure || !view_in_range(out->url, '!', '~'))
        error = view_string(view_format(arena, "its %s is not an https URL", name));
    json_object_put(document);
    return error != NULL ? fail(arena, REFRESH_UNAVAILABLE, what, error) : succeed(arena);
}

static struct oidc_result request_tokens(const struct oidc_client *client,
                                         struct view form,
                                         struct arena *arena,
                                         struct grant *out)
{
    struct provider provider = {0};
    struct oidc_result result = discover(client, "token_endpoint", arena, &provider);
    if (result.error != NULL) return result;
    struct endpoint endpoint = endpoint_at(client, provider.url);
    endpoint.form = form;
    if (client->secret.size > 0 && !provider.needs_secret_in_form)
        endpoint.authorization =
            grant_authorization(arena, percent_encode(arena, client->id, GRANT_PLAIN),
                                percent_encode(arena, client->secret, GRANT_PLAIN));
    else
        endpoint.form = view_format(arena, "%s%s%s", view_string(form),
                                    grant_field(arena, "client_id", client->id),
                                    grant_field(arena, "client_secret", client->secret));
    *out = grant_request(&endpoint, client->secret, arena);
    if (out->error != NULL)
        return fail(arena, out->outcome, "the identity provider gave no token", out->error);
    return out->refresh_token.size > TOKEN_MAX_BYTES
               ? refuse("the identity provider's token exceeds 32 KiB")
               : succeed(arena);
}

/* ---- tokens ---------------------------------------------------------------------------------- */

/* As a login with this token would. Returns NULL and sets all but the refresh token, or the error.
 */
static const char *validate_at(const struct sasl_profile *profile,
                               struct view token,
                               int64_t wall_ms,
                               struct arena *arena,
                               struct oidc_tokens *out)
{
    if (!view_in_range(token, '+', '~')) return "it is missing or malformed";
    struct sasl_exchange exchange = {.mechanism = SASL_OAUTHBEARER,
                                     .profile = profile,
                                     .thread = SASL_THREAD_BLOCKING,
                                     .wall_ms = wall_ms};
    const char *error = NULL;
    arena_init(&exchange.arena, arena->mem, 0);
    struct view message = view_format(arena, "n,,\001auth=Bearer %.*s\001\001", VIEW_ARG(token));
    if (sasl_step(&exchange, message) == SASL_COMPLETE) {
        out->user = view_copy(arena, exchange.user);
        out->access_token = token;
        out->expiry_wall_ms = exchange.expiry_wall_ms;
    } else {
        error = view_string(view_format(arena, "%s", exchange.reason));
    }
    sasl_exchange_free(&exchange);
    return error;
}

/* The token comes straight from the provider, so its time of issue is the present, even if this
 * node's clock disagrees. Each broker still checks it with its own clock. */
static const char *validate(const struct sasl_profile *profile,
                            struct view token,
                            struct arena *arena,
                            struct oidc_tokens *out)
{
    int64_t wall_ms = clock_wall_ms();
    const char *error = validate_at(profile, token, wall_ms, arena, out);
    if (error == NULL || token.size == 0) return error;
    struct jwt jwt;
    int64_t issued_ms = jwt_parse(arena, token, &jwt) ? jwt_time_ms(&jwt, "iat") : JWT_TIME_INVALID;
    jwt_release(&jwt);
    return llabs(issued_ms - wall_ms) <= CLOCK_ERROR_MS
               ? validate_at(profile, token, issued_ms, arena, out)
               : error;
}

/* Without the keys, a token cannot be found invalid. */
static struct oidc_result fail_token(const struct oidc_client *client,
                                     struct arena *arena,
                                     const char *what,
                                     const char *reason)
{
    return jwks_is_loaded(client->profile->oauth->keys)
               ? fail(arena, REFRESH_REFUSED, what, reason)
               : fail(arena, REFRESH_UNAVAILABLE, "could not verify the token", reason);
}

static const char *validate_recipient(const struct oidc_client *client,
                                      json_object *claims,
                                      struct view nonce)
{
    json_object *audiences = json_object_object_get(claims, "aud");
    bool shared =
        json_object_is_type(audiences, json_type_array) && json_object_array_length(audiences) > 1;
    if (!jwt_has(claims, "aud", client->id))
        return "the aud claim is not dohle.console.oidc.client.id";
    if ((shared || json_object_object_get(claims, "azp") != NULL) &&
        !view_equal(jwt_string(claims, "azp"), client->id))
        return "the azp claim is not dohle.console.oidc.client.id";
    return nonce.null || sasl_secrets_equal(jwt_string(claims, "nonce"), nonce)
               ? NULL
               : "the nonce is not that of this login";
}

/* OpenID Connect Core 1.0, section 3.1.3.7. A renewal has a null nonce. Returns NULL, or the error.
 */
static const char *validate_id_token(const struct oidc_client *client,
                                     struct view token,
                                     struct view nonce,
                                     struct arena *arena)
{
    const struct jwt_validator *listener = client->profile->oauth;
    struct jwt_validator validator = {.keys = listener->keys,
                                      .subject_claim = VIEW("sub"),
                                      .scope_claim = VIEW("scope"),
                                      .audiences = VIEW(""),
                                      .issuer = listener->issuer,
                                      .skew_ms = listener->skew_ms};
    struct sasl_profile profile = {.enabled[SASL_OAUTHBEARER] = true, .oauth = &validator};
    const char *error = validate(&profile, token, arena, &(struct oidc_tokens){0});
    if (error != NULL) return error;
    struct jwt jwt;
    error = jwt_parse(arena, token, &jwt) ? validate_recipient(client, jwt.claims, nonce)
                                          : "out of memory";
    jwt_release(&jwt);
    return error;
}

/* It verifies nothing: the result only selects the token to validate. */
static bool is_for_listener(const struct jwt_validator *listener,
                            struct view token,
                            struct arena *arena)
{
    struct jwt jwt;
    if (token.size == 0) return false;
    bool addressed = jwt_parse(arena, token, &jwt) && jwt_has_audience(listener, &jwt) &&
                     view_equal(jwt_string(jwt.claims, "iss"), listener->issuer);
    jwt_release(&jwt);
    return addressed;
}

static const char *accept_id_token(const struct oidc_client *client,
                                   struct view token,
                                   struct arena *arena,
                                   struct oidc_tokens *out)
{
    const char *error = validate_id_token(client, token, VIEW_NULL, arena);
    if (error != NULL) return error;
    return validate(client->profile, token, arena, out);
}

/* Selects the token for the listener. An access token that is meant for the listener decides even
 * if it is invalid, because the ID token may have another name or other groups. */
static struct oidc_result accept_grant(const struct oidc_client *client,
                                       const struct grant *grant,
                                       struct arena *arena,
                                       struct oidc_tokens *out)
{
    const struct jwt_validator *listener = client->profile->oauth;
    bool addressed = is_for_listener(listener, grant->access_token, arena);
    bool use_id = !addressed && config_list_has(listener->audiences, client->id);
    struct view token = use_id ? grant->id_token : grant->access_token;
    if (token.size > TOKEN_MAX_BYTES) return refuse("the identity provider's token exceeds 32 KiB");
    if (grant->refresh_token.size > 0) out->refresh_token = grant->refresh_token;
    const char *error = use_id ? accept_id_token(client, token, arena, out)
                               : validate(client->profile, token, arena, out);
    if (error == NULL) return succeed(arena);
    if (use_id) return fail_token(client, arena, "the ID token is invalid", error);
    if (!addressed)
        error = view_string(view_format(
            arena,
            "%s; to use the ID token instead, add the console's client id to sasl.oauthbearer.expected.audience",
            error));
    return fail_token(client, arena, "the access token is invalid", error);
}

/* ---- the login page's parameters ------------------------------------------------------------- */

bool oidc_has_scope(const struct oidc_client *client, const char *scope)
{
    for (struct view rest = client->scope; !rest.null;)
        if (view_is(view_until(&rest, ' '), scope)) return true;
    return false;
}

const char *oidc_check_parameters(struct view parameters)
{
    static const char own[] = "client_id,code_challenge,code_challenge_method,nonce,redirect_uri,"
                              "response_mode,response_type,scope,state";
    while (parameters.size > 0) {
        struct view pair = view_until(&parameters, '&'), value = pair,
                    name = view_until(&value, '=');
        if (name.size == 0 || value.null || !view_in_range(pair, '$', '~'))
            return "must have the form NAME=VALUE&NAME=VALUE, with percent-encoded values";
        if (config_list_has(view_of_string(own), name))
            return "must not have a parameter that the console sets itself, such as scope or state";
    }
    return NULL;
}

/* A provider may ignore offline_access without prompt=consent (OpenID Connect Core 1.0, section
 * 11). Entra ID does not, and with that prompt it turns away users who may not consent, even after
 * an administrator has consented for them. */
static const char *further_parameters(const struct oidc_client *client,
                                      const struct provider *provider,
                                      struct arena *arena)
{
    const char *text = "";
    bool consent = oidc_has_scope(client, "offline_access") && !provider->is_entra;
    for (struct view rest = client->parameters; rest.size > 0;) {
        struct view pair = view_until(&rest, '&'), value = pair;
        if (view_is(view_until(&value, '='), "prompt")) consent = false;
        if (value.size > 0) text = view_string(view_format(arena, "%s&%.*s", text, VIEW_ARG(pair)));
    }
    return consent ? view_string(view_format(arena, "%s&prompt=consent", text)) : text;
}

/* ---- the flow -------------------------------------------------------------------------------- */

static struct view derive(const struct oidc_client *client,
                          const char *purpose,
                          struct view ticket,
                          struct arena *arena)
{
    struct view input = view_format(arena, "%s %.*s", purpose, VIEW_ARG(ticket));
    return view_base64url(arena, sasl_hmac(arena, SASL_SCRAM_SHA_256, client->id, input));
}

struct oidc_result oidc_begin(const struct oidc_client *client,
                              struct arena *arena,
                              struct view *url,
                              struct view *ticket)
{
    struct provider provider = {0};
    struct oidc_result result = discover(client, "authorization_endpoint", arena, &provider);
    if (result.error != NULL) return result;
    *ticket = view_format(arena, "%lld.%s", (long long)clock_wall_ms() + TICKET_MS,
                          view_string(view_base64url(arena, sasl_random(arena, OIDC_KEY_BYTES))));
    struct view challenge =
        sasl_hash(arena, SASL_SCRAM_SHA_256, derive(client, "verifier", *ticket, arena));
    *url = view_format(arena, "%s%cresponse_type=code&code_challenge_method=S256%s%s%s%s%s%s%s",
                       view_string(provider.url), view_contains(provider.url, "?") ? '&' : '?',
                       further_parameters(client, &provider, arena),
                       grant_field(arena, "code_challenge", view_base64url(arena, challenge)),
                       grant_field(arena, "client_id", client->id),
                       grant_field(arena, "redirect_uri", client->redirect_url),
                       grant_field(arena, "scope", client->scope),
                       grant_field(arena, "state", derive(client, "state", *ticket, arena)),
                       grant_field(arena, "nonce", derive(client, "nonce", *ticket, arena)));
    return succeed(arena);
}

bool oidc_ticket_has_expired(struct view ticket)
{
    int64_t expiry_wall_ms = 0;
    return config_parse_int64(view_until(&ticket, '.'), &expiry_wall_ms) &&
           expiry_wall_ms < clock_wall_ms();
}

static const char *validate_callback(const struct oidc_client *client,
                                     const struct oidc_callback *callback,
                                     struct arena *arena)
{
    struct view ticket = callback->ticket;
    int64_t expiry_wall_ms = 0;
    if (!sasl_secrets_equal(callback->state, derive(client, "state", ticket, arena)))
        return "the state is not that of a login from this browser tab; log in again";
    if (!config_parse_int64(view_until(&ticket, '.'), &expiry_wall_ms) ||
        oidc_ticket_has_expired(callback->ticket))
        return "the login took more than 10 minutes, or a node's clock is wrong; log in again";
    if (!callback->issuer.null && !view_equal(callback->issuer, client->profile->oauth->issuer))
        return "the response is from another issuer than sasl.oauthbearer.expected.issuer";
    return callback->code.size > 0 ? NULL : "the identity provider sent no code";
}

struct oidc_result oidc_finish(const struct oidc_client *client,
                               const struct oidc_callback *callback,
                               struct arena *arena,
                               struct oidc_tokens *out)
{
    struct grant grant = {0};
    const char *error = validate_callback(client, callback, arena);
    if (error != NULL) return refuse(error);
    struct view form = view_format(
        arena, "grant_type=authorization_code%s%s%s", grant_field(arena, "code", callback->code),
        grant_field(arena, "redirect_uri", client->redirect_url),
        grant_field(arena, "code_verifier", derive(client, "verifier", callback->ticket, arena)));
    struct oidc_result result = request_tokens(client, form, arena, &grant);
    if (result.error != NULL) return result;
    error = validate_id_token(client, grant.id_token,
                              derive(client, "nonce", callback->ticket, arena), arena);
    if (error != NULL) return fail_token(client, arena, "the ID token is invalid", error);
    *out = (struct oidc_tokens){.refresh_token = VIEW_EMPTY};
    return accept_grant(client, &grant, arena, out);
}

struct oidc_result oidc_renew(const struct oidc_client *client,
                              struct arena *arena,
                              struct oidc_tokens *tokens)
{
    struct grant grant = {0};
    struct view form = view_format(arena, "grant_type=refresh_token%s",
                                   grant_field(arena, "refresh_token", tokens->refresh_token));
    /* Entra ID needs the scope. A provider that has granted only a part of it refuses it. */
    struct view with_scope =
        view_format(arena, "%s%s", view_string(form), grant_field(arena, "scope", client->scope));
    struct oidc_result result = request_tokens(client, with_scope, arena, &grant);
    if (view_is(grant.error_code, "invalid_scope") || view_is(grant.error_code, "invalid_request"))
        result = request_tokens(client, form, arena, &grant);
    struct oidc_tokens renewed = *tokens;
    if (result.error == NULL) result = accept_grant(client, &grant, arena, &renewed);
    /* The provider may have replaced the refresh token, even if the rest is of no use yet. */
    tokens->refresh_token = renewed.refresh_token;
    if (result.error != NULL) return result;
    if (!view_equal(renewed.user, tokens->user)) return refuse("the new token is for another user");
    *tokens = renewed;
    return succeed(arena);
}
