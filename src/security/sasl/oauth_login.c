/* oauth_login.c - the client side of OAUTHBEARER.
 *
 * The token comes from a token endpoint, from a file, or is an unsigned one made from
 * the JAAS options. */
#include "security/sasl/grant.h"
#include "security/sasl/oauth.h"
#include "security/sasl/token_cache.h"
#include "text/out.h"
#include "text/percent.h"

#define SETTING OAUTH_TOKEN_URL
#define URN     "urn:ietf:params:oauth:"

struct oauth_login {
    struct view extensions; /* In wire form. */
    struct view claims;     /* JSON members of an unsigned token; null: use `source`. */
    int64_t lifetime_seconds;
    struct token_source source;
    struct token_cache *cache; /* NULL unless the source is a token endpoint. */
};

static struct view take_text(struct arena *arena, struct out *out)
{
    if (out->failed) arena->failed = true;
    struct view text = view_copy(arena, view_of(out->text, (uint32_t)out->size_bytes));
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
    return jaas_option(&settings->jaas, JAAS_OAUTHBEARER, view_string(option->name)).data ==
           option->value.data;
}

static void put_claim(struct sasl_settings *settings,
                      struct out *out,
                      const struct jaas_option *option)
{
    struct view name = option->name, value = option->value;
    if (view_skip(&name, "unsecuredLoginStringClaim_")) {
        put_name(out, name);
        out_quoted(out, value);
    } else if (view_skip(&name, "unsecuredLoginNumberClaim_")) {
        double number = 0;
        if (!config_parse_double(value, &number))
            (void)sasl_settings_fail(settings, "the JAAS option %s must be a number",
                                     view_string(option->name));
        put_name(out, name);
        out_double(out, number);
    } else if (view_skip(&name, "unsecuredLoginListClaim_")) {
        char separator = (char)value.data[0];
        put_name(out, name);
        out_char(out, '[');
        for ((void)view_until(&value, separator); value.size > 0;) {
            out_quoted(out, view_until(&value, separator));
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
        struct view word = view_until(&rest, ' '); /* librdkafka's form. */
        if (!view_skip(&word, "principal=")) continue;
        put_name(&out, VIEW("sub"));
        out_quoted(&out, word);
    }
    login->claims = take_text(settings->arena, &out);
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

static void set_client_secret(struct sasl_settings *settings,
                              struct view id,
                              struct token_source *out)
{
    struct arena *arena = settings->arena;
    struct view secret = credential(settings, "sasl.oauthbearer.client.credentials.client.secret",
                                    "sasl.oauthbearer.client.secret", "clientSecret");
    if (id.size == 0 || secret.size == 0)
        (void)sasl_settings_fail(
            settings, SETTING
            " needs sasl.oauthbearer.client.credentials.client.id and .secret, or sasl.oauthbearer.assertion.claim.iss or .file");
    if (view_is_ignoring_case(sasl_setting(settings, "sasl.oauthbearer.header.urlencode"),
                              "true")) {
        id = percent_encode(arena, id, GRANT_PLAIN);
        secret = percent_encode(arena, secret, GRANT_PLAIN);
    }
    out->secret = secret;
    out->endpoint.authorization = grant_authorization(arena, id, secret);
}

static void open_grant(struct sasl_settings *settings, struct oauth_login *login)
{
    struct arena *arena = settings->arena;
    struct view id = credential(settings, "sasl.oauthbearer.client.credentials.client.id",
                                "sasl.oauthbearer.client.id", "clientId");
    const char *scope = grant_field(
        arena, "scope",
        credential(settings, "sasl.oauthbearer.scope", "sasl.oauthbearer.scope", "scope"));
    if (!config_parse_double(sasl_setting(settings, "sasl.login.refresh.window.factor"),
                             &login->source.refresh_factor) ||
        !(login->source.refresh_factor >= 0.5 && login->source.refresh_factor <= 1))
        (void)sasl_settings_fail(settings,
                                 "sasl.login.refresh.window.factor must be from 0.5 to 1");
    if (view_contains(sasl_setting(settings, "sasl.oauthbearer.jwt.retriever.class"),
                      "JwtBearer")) {
        struct view grant = percent_encode(arena, VIEW(URN "grant-type:jwt-bearer"), GRANT_PLAIN);
        login->source.assertion = assertion_open(settings);
        login->source.endpoint.form =
            view_format(arena, "grant_type=%s%s&assertion=", view_string(grant), scope);
    } else if (assertion_configured(settings)) {
        login->source.assertion = assertion_open(settings);
        login->source.endpoint.form =
            view_format(arena, "grant_type=client_credentials%s%s%s&client_assertion=", scope,
                        grant_field(arena, "client_id", id),
                        grant_field(arena, "client_assertion_type",
                                    VIEW(URN "client-assertion-type:jwt-bearer")));
    } else {
        set_client_secret(settings, id, &login->source);
        login->source.endpoint.form = view_format(arena, "grant_type=client_credentials%s", scope);
    }
    login->cache = token_cache_open(&login->source, arena);
}

struct oauth_login *oauth_login_open(struct sasl_settings *settings)
{
    struct oauth_login *login = arena_get(settings->arena, sizeof(*login));
    if (login == NULL) return NULL;
    login->claims = VIEW_NULL;
    struct out out;
    out_init(&out, settings->arena->mem);
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if ((view_skip(&name, "extension_") || view_skip(&name, "unsecuredLoginExtension_")) &&
            applies(settings, o))
            out_format(&out, "%s=%s\x01", view_string(name), view_string(o->value));
    }
    login->extensions = take_text(settings->arena, &out);
    struct view handler = sasl_setting(settings, "sasl.login.callback.handler.class");
    if (settings->as_kafka && handler.size == 0 && !sasl_setting(settings, SETTING).null)
        (void)sasl_settings_fail(
            settings,
            "without sasl.login.callback.handler.class Kafka ignores " SETTING
            " and sends an unsigned token, but Dohle requests one; set Kafka's OAuthBearerLoginCallbackHandler, or remove the URL");
    if (handler.size > 0 ? view_contains(handler, "Unsecured")
                         : sasl_setting(settings, SETTING).null)
        open_unsecured(settings, login);
    else if (endpoint_open(settings, SETTING, &login->source.endpoint) &&
             login->source.endpoint.path.null)
        open_grant(settings, login);
    return login;
}

void oauth_login_close(struct oauth_login *login)
{
    token_cache_close(login->cache);
}

bool oauth_login_start(struct oauth_login *login, const struct say *log, int64_t wait_ms)
{
    return login->cache == NULL || token_cache_start(login->cache, log, wait_ms);
}

static const char *unsigned_token(struct sasl_exchange *exchange, struct view *token)
{
    const struct oauth_login *login = exchange->login->oauth;
    struct arena *arena = &exchange->arena;
    long long issued = exchange->wall_ms / 1000 - 1, expiry = issued + 2 + login->lifetime_seconds;
    if (login->claims.size == 0)
        return "neither " SETTING " nor the JAAS option unsecuredLoginStringClaim_sub is set";
    struct view claims = view_format(arena, "{\"iat\":%lld,\"exp\":%lld%s}", issued, expiry,
                                     view_string(login->claims));
    *token =
        view_format(arena, "%s.%s.", view_string(view_base64url(arena, VIEW("{\"alg\":\"none\"}"))),
                    view_string(view_base64url(arena, claims)));
    return NULL;
}

/* SASL_CONTINUE: `token` is set. */
static enum sasl_status current_token(struct sasl_exchange *exchange, struct view *token)
{
    const struct oauth_login *login = exchange->login->oauth;
    if (login->cache != NULL) return token_cache_read(login->cache, exchange, token);
    if (!login->claims.null) {
        const char *error = unsigned_token(exchange, token);
        return error == NULL ? SASL_CONTINUE : sasl_fail(exchange, error);
    }
    if (sasl_needs(exchange, SASL_THREAD_BLOCKING)) return SASL_MOVE;
    const char *error = endpoint_read(&login->source.endpoint, &exchange->arena, token);
    if (error != NULL)
        return sasl_fail(exchange,
                         view_string(view_format(&exchange->arena, SETTING ": %s", error)));
    *token = config_trim(*token);
    return SASL_CONTINUE;
}

enum sasl_status oauth_client_step(struct sasl_exchange *exchange, struct view token)
{
    const struct oauth_login *login = exchange->login->oauth;
    if (exchange->round > 1) return sasl_fail(exchange, "the server rejected the token");
    if (exchange->round == 1 && token.size == 0) return SASL_COMPLETE;
    if (exchange->round == 1) { /* An error challenge. */
        if (login != NULL && login->cache != NULL && exchange->state != NULL)
            token_cache_reject(login->cache, *(const struct view *)exchange->state);
        exchange->output = VIEW("\x01");
        return SASL_CONTINUE;
    }
    struct view bearer = exchange->login->password;
    enum sasl_status status = login != NULL ? current_token(exchange, &bearer) : SASL_CONTINUE;
    if (status != SASL_CONTINUE) return status;
    struct view *sent = exchange->state = arena_get(&exchange->arena, sizeof(*sent));
    if (sent != NULL) *sent = bearer;
    exchange->output =
        view_format(&exchange->arena, "n,,\001auth=Bearer %.*s\001%s\001", VIEW_ARG(bearer),
                    login != NULL ? view_string(login->extensions) : "");
    return SASL_CONTINUE;
}
