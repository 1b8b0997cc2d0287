/* oauth_login.c - the client side of OAUTHBEARER.
 *
 * The token comes from a token endpoint, from a file, or is an unsigned one made from
 * the JAAS options. A granted token is shared by all connections until its refresh time. A node
 * then renews it in the background, and a command at its next login. */
#include <ctype.h>
#include <pthread.h>
#include <time.h>

#include "base/buf.h"
#include "security/sasl/oauth.h"
#include "text/out.h"

#define SETTING  "sasl.oauthbearer.token.endpoint.url"
#define IDLE_MS  3600000
#define RETRY_MS 2000
#define URN      "urn:ietf:params:oauth:"

struct oauth_login {
    struct view extensions; /* In wire form. */
    struct view claims;     /* JSON members of an unsigned token; null: use `endpoint`. */
    int64_t lifetime_seconds;
    struct endpoint endpoint;
    struct assertion *assertion; /* If not NULL, one is appended to the form of each request. */
    double refresh_factor;
    struct mem *mem;
    bool long_lived; /* A node's. */

    pthread_mutex_t requesting; /* Held during a request; taken before `lock`. */
    pthread_mutex_t lock;       /* For the rest. */
    struct refresher refresher; /* Starts with the first token. */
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

/* An option that is given twice has its last value. */
static bool applies(const struct sasl_settings *settings, const struct jaas_option *option)
{
    return jaas_option(&settings->jaas, JAAS_OAUTHBEARER, sasl_string(option->name)).data ==
           option->value.data;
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
        if (o->module == JAAS_OAUTHBEARER && applies(settings, o)) put_claim(settings, &out, o);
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
    return config_trim(value.null ? jaas_option(&settings->jaas, JAAS_OAUTHBEARER, option) : value);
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
    if (sasl_is_ignoring_case(sasl_setting(settings, "sasl.oauthbearer.header.urlencode"),
                              "true")) {
        id = form_encoded(arena, id);
        secret = form_encoded(arena, secret);
    }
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
    login->requesting = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    login->mem = settings->arena->mem;
    login->long_lived = settings->listener != NULL;
    login->claims = VIEW_NULL;
    struct out out;
    out_init(&out, settings->arena->mem);
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if ((sasl_skip(&name, "extension_") || sasl_skip(&name, "unsecuredLoginExtension_")) &&
            applies(settings, o))
            out_format(&out, "%s=%s\x01", sasl_string(name), sasl_string(o->value));
    }
    login->extensions = take_text(settings->arena, &out);
    struct view handler = sasl_setting(settings, "sasl.login.callback.handler.class");
    if (settings->as_kafka && handler.size == 0 && !sasl_setting(settings, SETTING).null)
        (void)sasl_settings_fail(
            settings,
            "without sasl.login.callback.handler.class Kafka ignores " SETTING
            " and sends an unsigned token, but Dohle requests one; set Kafka's OAuthBearerLoginCallbackHandler, or remove the URL");
    if (handler.size > 0 ? sasl_contains(handler, "Unsecured")
                         : sasl_setting(settings, SETTING).null)
        open_unsecured(settings, login);
    else if (endpoint_open(settings, SETTING, &login->endpoint) && login->endpoint.path.null)
        open_grant(settings, login);
    login->endpoint.cancelled = &login->refresher.stopping;
    return login;
}

void oauth_login_close(struct oauth_login *login)
{
    refresher_stop(&login->refresher);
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

/* A token without a readable expiry is used once. */
static void cache_token(struct oauth_login *login,
                        struct arena *arena,
                        int64_t wall_ms,
                        struct view token)
{
    struct jwt jwt;
    int64_t expiry_wall_ms = jwt_parse(arena, token, &jwt) ? jwt_time_ms(&jwt, "exp") : 0;
    jwt_release(&jwt);
    (void)pthread_mutex_lock(&login->lock);
    login->expiry_wall_ms = expiry_wall_ms;
    login->refresh_wall_ms =
        wall_ms + (int64_t)((double)(expiry_wall_ms - wall_ms) * login->refresh_factor);
    buf_release(login->token);
    login->token = buf_new(login->mem, token.size);
    if (login->token != NULL) memcpy(login->token->data, token.data, token.size);
    (void)pthread_mutex_unlock(&login->lock);
}

/* The caller holds `requesting`. */
static const char *request_token(struct oauth_login *login,
                                 struct arena *arena,
                                 int64_t wall_ms,
                                 struct view *token)
{
    struct endpoint endpoint = login->endpoint;
    struct view body;
    if (login->assertion != NULL) {
        struct view jwt; /* Base64url needs no form encoding. */
        const char *error = assertion_create(login->assertion, arena, wall_ms, &jwt);
        if (error != NULL) return error;
        endpoint.form = sasl_format(arena, "%s%.*s", sasl_string(endpoint.form), SASL_ARG(jwt));
    }
    const char *error = arena->failed ? "out of memory" : endpoint_read(&endpoint, arena, &body);
    if (error != NULL) return error;
    *token = config_trim(body);
    if (!endpoint.path.null) return NULL;
    json_object *response = jwt_json(body);
    *token = config_trim(jwt_string(response, "access_token"));
    if (token->size == 0) *token = config_trim(jwt_string(response, "id_token"));
    *token = sasl_copy(arena, *token);
    json_object_put(response);
    if (token->size == 0) return "the response has no access_token or id_token";
    cache_token(login, arena, wall_ms, *token);
    return NULL;
}

/* Once the token has expired, the next login requests one and wakes this again. */
static int64_t renew_in_background(void *context)
{
    struct oauth_login *login = context;
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    int64_t wall_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000;
    (void)pthread_mutex_lock(&login->lock);
    int64_t due_ms = wall_ms < login->expiry_wall_ms ? login->refresh_wall_ms - wall_ms : IDLE_MS;
    (void)pthread_mutex_unlock(&login->lock);
    if (due_ms > 0) return due_ms;
    struct arena arena;
    struct view token;
    arena_init(&arena, login->mem, 0);
    (void)pthread_mutex_lock(&login->requesting);
    (void)request_token(login, &arena, wall_ms, &token);
    (void)pthread_mutex_unlock(&login->requesting);
    arena_free(&arena);
    return RETRY_MS;
}

/* The caller holds `lock`. Without a thread, logins renew the token themselves. */
static void schedule_renewal(struct oauth_login *login)
{
    if (login->refresher.started) {
        refresher_wake(&login->refresher);
    } else if (login->long_lived && login->token != NULL) {
        login->refresher.refresh = renew_in_background;
        login->refresher.context = login;
        (void)!refresher_start(&login->refresher);
    }
}

/* Null: there is none that is valid, or it is due for renewal and `stale` is false. */
static struct view cached_token(struct sasl_exchange *exchange, bool stale)
{
    struct oauth_login *login = exchange->login->oauth;
    struct view token = VIEW_NULL;
    (void)pthread_mutex_lock(&login->lock);
    if (login->token != NULL && exchange->wall_ms < login->expiry_wall_ms &&
        (stale || login->refresher.started || exchange->wall_ms < login->refresh_wall_ms))
        token = sasl_copy(&exchange->arena, view_of(login->token->data, login->token->size_bytes));
    (void)pthread_mutex_unlock(&login->lock);
    return token;
}

/* If a renewal fails, the cached token serves until it expires. */
static const char *current_token(struct sasl_exchange *exchange, struct view *token)
{
    struct oauth_login *login = exchange->login->oauth;
    *token = cached_token(exchange, false);
    if (!token->null) return NULL;
    (void)pthread_mutex_lock(&login->requesting);
    *token = cached_token(exchange, false);
    const char *error =
        token->null ? request_token(login, &exchange->arena, exchange->wall_ms, token) : NULL;
    (void)pthread_mutex_lock(&login->lock);
    if (error != NULL) /* Or each connection would wait for its own failure. */
        login->refresh_wall_ms = exchange->wall_ms + 2 * login->endpoint.timeout_ms;
    schedule_renewal(login);
    (void)pthread_mutex_unlock(&login->lock);
    (void)pthread_mutex_unlock(&login->requesting);
    if (error != NULL) *token = cached_token(exchange, true);
    return token->null ? sasl_string(sasl_format(&exchange->arena, SETTING ": %s", error)) : NULL;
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
        schedule_renewal(login);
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
