/* oauth_login.c - the client side of OAUTHBEARER.
 *
 * The token comes from a token endpoint, from a file, or is an unsigned one made from
 * the JAAS options. A granted token is shared by all connections until its refresh time. */
#include <ctype.h>
#include <pthread.h>

#include "base/buf.h"
#include "security/sasl/oauth.h"
#include "text/out.h"

#define SETTING "sasl.oauthbearer.token.endpoint.url"
#define URN     "urn:ietf:params:oauth:"

struct oauth_login {
    struct view extensions; /* In wire form. */
    struct view claims;     /* JSON members of an unsigned token; null: use `endpoint`. */
    int64_t lifetime_seconds;
    struct endpoint endpoint;
    struct assertion *assertion; /* If not NULL, one is appended to the form of each request. */
    double refresh_factor;

    pthread_mutex_t lock; /* For the rest. */
    struct buf *token;
    int64_t refresh_wall_ms, expiry_wall_ms;
};

static struct view take_text(struct arena *arena, struct out *out)
{
    if (out->failed) arena->failed = true;
    struct view text = sasl_copy(arena, view_of(out->text, (uint32_t)out->size_bytes));
    out_free(out);
    return text;
}

static void put_name(struct out *out, struct view name)
{
    out_char(out, ',');
    out_quoted(out, name);
    out_char(out, ':');
}

static void put_claim(struct sasl_settings *settings,
                      struct out *out,
                      const struct jaas_option *option)
{
    struct view name = option->name, value = option->value;
    if (sasl_skip(&name, "unsecuredLoginStringClaim_")) {
        put_name(out, name);
        out_quoted(out, value);
    } else if (sasl_skip(&name, "unsecuredLoginNumberClaim_")) {
        double number = 0;
        if (!config_parse_double(value, &number))
            (void)sasl_settings_fail(settings, "the JAAS option %s must be a number",
                                     sasl_string(option->name));
        put_name(out, name);
        out_double(out, number);
    } else if (sasl_skip(&name, "unsecuredLoginListClaim_")) {
        char separator = (char)value.data[0];
        put_name(out, name);
        out_char(out, '[');
        for ((void)sasl_until(&value, separator); value.size > 0;) {
            out_quoted(out, sasl_until(&value, separator));
            if (value.size > 0) out_char(out, ',');
        }
        out_char(out, ']');
    }
}

static void open_unsecured(struct sasl_settings *settings, struct oauth_login *login)
{
    const char *lifetime = "unsecuredLoginLifetimeSeconds";
    struct view seconds = jaas_option(&settings->jaas, JAAS_OAUTHBEARER, lifetime);
    if (!config_parse_int64(seconds.null ? VIEW("3600") : seconds, &login->lifetime_seconds) ||
        login->lifetime_seconds < 1 || login->lifetime_seconds > INT32_MAX)
        (void)sasl_settings_fail(settings, "the JAAS option %s must be from 1 to 2147483647",
                                 lifetime);
    struct out out;
    out_init(&out, settings->arena->mem);
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next)
        put_claim(settings, &out, o);
    for (struct view rest = sasl_setting(settings, "sasl.oauthbearer.config"); !rest.null;) {
        struct view word = sasl_until(&rest, ' '); /* librdkafka's form. */
        if (!sasl_skip(&word, "principal=")) continue;
        put_name(&out, VIEW("sub"));
        out_quoted(&out, word);
    }
    login->claims = take_text(settings->arena, &out);
}

static struct view form_encoded(struct arena *arena, struct view text)
{
    struct out out;
    out_init(&out, arena->mem);
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        out_format(&out, isalnum(c) || c == '-' || c == '.' || c == '_' ? "%c" : "%%%02X", c);
    }
    return take_text(arena, &out);
}

static struct view credential(struct sasl_settings *settings,
                              const char *java,
                              const char *librdkafka,
                              const char *option)
{
    struct view value = sasl_setting(settings, java);
    if (value.null && settings->listener == NULL) value = sasl_setting(settings, librdkafka);
    return value.null ? jaas_option(&settings->jaas, JAAS_OAUTHBEARER, option) : value;
}

/* "&NAME=VALUE", or nothing for an empty value. */
static const char *form_field(struct arena *arena, const char *name, struct view value)
{
    if (value.size == 0) return "";
    return sasl_string(sasl_format(arena, "&%s=%s", name, sasl_string(form_encoded(arena, value))));
}

static struct view basic_authorization(struct sasl_settings *settings, struct view id)
{
    struct arena *arena = settings->arena;
    struct view secret = credential(settings, "sasl.oauthbearer.client.credentials.client.secret",
                                    "sasl.oauthbearer.client.secret", "clientSecret");
    if (id.size == 0 || secret.size == 0)
        (void)sasl_settings_fail(
            settings, SETTING
            " needs sasl.oauthbearer.client.credentials.client.id and .secret, or sasl.oauthbearer.assertion.claim.iss or .file");
    struct view basic =
        sasl_base64(arena, sasl_format(arena, "%.*s:%.*s", SASL_ARG(id), SASL_ARG(secret)));
    return sasl_format(arena, "Authorization: Basic %s", sasl_string(basic));
}

static void open_grant(struct sasl_settings *settings, struct oauth_login *login)
{
    struct arena *arena = settings->arena;
    struct view id = credential(settings, "sasl.oauthbearer.client.credentials.client.id",
                                "sasl.oauthbearer.client.id", "clientId");
    const char *scope = form_field(
        arena, "scope",
        credential(settings, "sasl.oauthbearer.scope", "sasl.oauthbearer.scope", "scope"));
    if (!config_parse_double(sasl_setting(settings, "sasl.login.refresh.window.factor"),
                             &login->refresh_factor) ||
        !(login->refresh_factor >= 0.5 && login->refresh_factor <= 1))
        (void)sasl_settings_fail(settings,
                                 "sasl.login.refresh.window.factor must be from 0.5 to 1");
    if (sasl_contains(sasl_setting(settings, "sasl.oauthbearer.jwt.retriever.class"),
                      "JwtBearer")) {
        struct view grant = form_encoded(arena, VIEW(URN "grant-type:jwt-bearer"));
        login->assertion = assertion_open(settings);
        login->endpoint.form =
            sasl_format(arena, "grant_type=%s%s&assertion=", sasl_string(grant), scope);
    } else if (assertion_configured(settings)) {
        login->assertion = assertion_open(settings);
        login->endpoint.form =
            sasl_format(arena, "grant_type=client_credentials%s%s%s&client_assertion=", scope,
                        form_field(arena, "client_id", id),
                        form_field(arena, "client_assertion_type",
                                   VIEW(URN "client-assertion-type:jwt-bearer")));
    } else {
        login->endpoint.authorization = basic_authorization(settings, id);
        login->endpoint.form = sasl_format(arena, "grant_type=client_credentials%s", scope);
    }
}

struct oauth_login *oauth_login_open(struct sasl_settings *settings)
{
    struct oauth_login *login = arena_get(settings->arena, sizeof(*login));
    if (login == NULL) return NULL;
    login->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    login->claims = VIEW_NULL;
    struct out out;
    out_init(&out, settings->arena->mem);
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if (sasl_skip(&name, "extension_") || sasl_skip(&name, "unsecuredLoginExtension_"))
            out_format(&out, "%s=%s\x01", sasl_string(name), sasl_string(o->value));
    }
    login->extensions = take_text(settings->arena, &out);
    struct view handler = sasl_setting(settings, "sasl.login.callback.handler.class");
    if (handler.size > 0 ? sasl_contains(handler, "Unsecured")
                         : sasl_setting(settings, SETTING).null)
        open_unsecured(settings, login);
    else if (endpoint_open(settings, SETTING, &login->endpoint) && login->endpoint.path.null)
        open_grant(settings, login);
    return login;
}

void oauth_login_close(struct oauth_login *login)
{
    login->token = buf_release(login->token);
}

static const char *unsigned_token(struct sasl_exchange *exchange, struct view *token)
{
    const struct oauth_login *login = exchange->login->oauth;
    struct arena *arena = &exchange->arena;
    long long issued = exchange->wall_ms / 1000 - 1, expiry = issued + 2 + login->lifetime_seconds;
    if (login->claims.size == 0)
        return "neither " SETTING " nor the JAAS option unsecuredLoginStringClaim_sub is set";
    struct view claims = sasl_format(arena, "{\"iat\":%lld,\"exp\":%lld%s}", issued, expiry,
                                     sasl_string(login->claims));
    *token =
        sasl_format(arena, "%s.%s.", sasl_string(sasl_base64url(arena, VIEW("{\"alg\":\"none\"}"))),
                    sasl_string(sasl_base64url(arena, claims)));
    return NULL;
}

/* The caller holds the lock. A token without a readable expiry is used once. */
static void cache_token(struct sasl_exchange *exchange, struct view token)
{
    struct oauth_login *login = exchange->login->oauth;
    struct jwt jwt;
    login->expiry_wall_ms = jwt_parse(&exchange->arena, token, &jwt) ? jwt_time_ms(&jwt, "exp") : 0;
    jwt_release(&jwt);
    login->refresh_wall_ms =
        exchange->wall_ms +
        (int64_t)((double)(login->expiry_wall_ms - exchange->wall_ms) * login->refresh_factor);
    buf_release(login->token);
    login->token = buf_new(exchange->arena.mem, token.size);
    if (login->token != NULL) memcpy(login->token->data, token.data, token.size);
}

static const char *read_endpoint(struct sasl_exchange *exchange, struct view *body)
{
    const struct oauth_login *login = exchange->login->oauth;
    struct arena *arena = &exchange->arena;
    struct endpoint endpoint = login->endpoint;
    if (login->assertion != NULL) {
        struct view jwt; /* Base64url needs no form encoding. */
        const char *error = assertion_create(login->assertion, arena, exchange->wall_ms, &jwt);
        if (error != NULL) return error;
        endpoint.form = sasl_format(arena, "%s%.*s", sasl_string(endpoint.form), SASL_ARG(jwt));
    }
    return arena->failed ? "out of memory" : endpoint_read(&endpoint, arena, body);
}

static const char *request_token(struct sasl_exchange *exchange, struct view *token)
{
    const struct endpoint *endpoint = &exchange->login->oauth->endpoint;
    struct view body;
    const char *error = read_endpoint(exchange, &body);
    if (error != NULL) return error;
    *token = config_trim(body);
    if (!endpoint->path.null) return NULL;
    json_object *response = jwt_json(body);
    *token = sasl_copy(&exchange->arena, jwt_string(response, "access_token"));
    json_object_put(response);
    if (token->size == 0) return "the response has no access_token";
    cache_token(exchange, *token);
    return NULL;
}

/* If a refresh fails, the cached token serves until it expires. */
static const char *current_token(struct sasl_exchange *exchange, struct view *token)
{
    struct oauth_login *login = exchange->login->oauth;
    (void)pthread_mutex_lock(&login->lock);
    bool usable = login->token != NULL && exchange->wall_ms < login->expiry_wall_ms;
    bool fresh = usable && exchange->wall_ms < login->refresh_wall_ms;
    const char *error = fresh ? NULL : request_token(exchange, token);
    if (usable && error != NULL) /* Or each connection would wait for its own failure. */
        login->refresh_wall_ms = exchange->wall_ms + 2 * login->endpoint.timeout_ms;
    if (fresh || (usable && error != NULL)) {
        *token = sasl_copy(&exchange->arena, view_of(login->token->data, login->token->size_bytes));
        error = NULL;
    }
    (void)pthread_mutex_unlock(&login->lock);
    return error == NULL ? NULL : sasl_string(sasl_format(&exchange->arena, SETTING ": %s", error));
}

enum sasl_status oauth_client_step(struct sasl_exchange *exchange, struct view token)
{
    struct oauth_login *login = exchange->login->oauth;
    if (exchange->round > 1) return sasl_fail(exchange, "the server rejected the token");
    if (exchange->round == 1 && token.size == 0) return SASL_COMPLETE;
    if (login->claims.null && sasl_needs(exchange, SASL_THREAD_BLOCKING)) return SASL_MOVE;
    if (exchange->round == 1) { /* An error challenge. The token's key may have been withdrawn. */
        (void)pthread_mutex_lock(&login->lock);
        login->refresh_wall_ms =
            MIN(login->refresh_wall_ms, exchange->wall_ms + login->endpoint.timeout_ms);
        (void)pthread_mutex_unlock(&login->lock);
        exchange->output = VIEW("\x01");
        return SASL_CONTINUE;
    }
    struct view bearer = VIEW_EMPTY;
    const char *error =
        login->claims.null ? current_token(exchange, &bearer) : unsigned_token(exchange, &bearer);
    if (error != NULL) return sasl_fail(exchange, error);
    exchange->output = sasl_format(&exchange->arena, "n,,\001auth=Bearer %.*s\001%s\001",
                                   SASL_ARG(bearer), sasl_string(login->extensions));
    return SASL_CONTINUE;
}
