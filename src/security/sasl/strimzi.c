/* strimzi.c - applies or refuses the oauth.* options of Strimzi's token validator.
 *
 * An option that has an equivalent among Kafka's settings implies that setting. An unknown option
 * could restrict access, so it is refused. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "security/java_options.h"
#include "security/sasl/oauth.h"

#define KEYS_OPTION  "oauth.jwks.endpoint.uri"
#define KEYS_SETTING "sasl.oauthbearer.jwks.endpoint.url"
#define TRUSTSTORE                                                                                 \
    "oauth.ssl.truststore.location,oauth.ssl.truststore.certificates,"                             \
    "oauth.ssl.truststore.password,oauth.ssl.truststore.type"

static const char applied[] =
    KEYS_OPTION ",oauth.jwks.refresh.seconds,oauth.valid.issuer.uri,oauth.check.issuer,"
                "oauth.check.audience,oauth.check.access.token.type,oauth.username.claim,"
                "oauth.username.prefix,oauth.fallback.username.claim,"
                "oauth.fallback.username.prefix," TRUSTSTORE;

/* Listed so that they are also found in the environment. */
static const char unsupported[] =
    "oauth.custom.claim.check,oauth.introspection.endpoint.uri,oauth.userinfo.endpoint.uri,"
    "oauth.valid.token.type,oauth.jwks.expiry.seconds,oauth.force.jsonpath.username.extraction";

/* Without these, the listener accepts no more tokens than with them. */
static const char harmless[] =
    "oauth.config.id,oauth.enable.metrics,oauth.fail.fast,oauth.include.accept.header,"
    "oauth.connect.timeout.seconds,oauth.read.timeout.seconds,oauth.http.retries,"
    "oauth.http.retry.pause.millis,oauth.jwks.refresh.min.pause.seconds,oauth.jwks.ignore.key.use,"
    "oauth.groups.claim,oauth.groups.claim.delimiter,oauth.access.token.is.jwt,"
    "oauth.tokens.not.jwt,oauth.ssl.secure.random.implementation,"
    "oauth.ssl.endpoint.identification.algorithm,oauth.server.bearer.token,"
    "oauth.server.bearer.token.location";

/* For the node's own token. */
static const char for_login[] =
    "oauth.token.endpoint.uri,oauth.client.id,oauth.client.secret,oauth.scope,oauth.audience,"
    "oauth.client.credentials.grant.type,oauth.client.assertion,oauth.client.assertion.location,"
    "oauth.client.assertion.type,oauth.access.token,oauth.access.token.location,"
    "oauth.refresh.token,oauth.refresh.token.location,oauth.password.grant.username,"
    "oauth.password.grant.password,oauth.max.token.expiry.seconds";

/* ---- reading --------------------------------------------------------------------------------- */

static struct view global_option(struct arena *arena, const char *name)
{
    char variable[64];
    (void)snprintf(variable, sizeof(variable), "%s", name);
    for (char *c = variable; *c != '\0'; c++)
        *c = (char)(*c == '.' ? '_' : toupper((unsigned char)*c));
    struct view value = java_options_property(arena, name);
    if (value.size == 0) value = view_of_string(getenv(variable));
    if (value.size == 0) value = view_of_string(getenv(name));
    return value.size == 0 ? VIEW_NULL : view_copy(arena, value);
}

/* Options of the whole process are not meant for a listener with one of Kafka's handlers. */
static struct view option(struct sasl_settings *settings, const char *name)
{
    struct view value = VIEW_NULL;
    if (sasl_setting(settings, "sasl.server.callback.handler.class").size == 0)
        value = global_option(settings->arena, name);
    return value.null ? jaas_option(&settings->jaas, JAAS_OAUTHBEARER, name) : value;
}

static bool flag(struct sasl_settings *settings, const char *name, bool fallback)
{
    static const char *const words[] = {"false", "true", "no", "yes", "n", "y", "0", "1"};
    struct view value = option(settings, name);
    if (value.null) return fallback;
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (view_is_ignoring_case(value, words[i])) return i % 2 == 1;
    return sasl_settings_fail(settings, "the option %s must be true or false", name);
}

static struct view text_option(struct sasl_settings *settings, const char *name)
{
    struct view value = option(settings, name);
    if (value.null) return value;
    value = view_copy(settings->arena, config_trim(value));
    if (value.size == 0)
        (void)sasl_settings_fail(settings, "the option %s is empty; set or remove it", name);
    return value;
}

/* Removes the next name from a list. NULL at its end. */
static const char *next_name(struct sasl_settings *settings, struct view *rest)
{
    return rest->null ? NULL : view_string(view_copy(settings->arena, view_until(rest, ',')));
}

static const char *first_given(struct sasl_settings *settings, const char *names)
{
    struct view rest = view_of_string(names);
    const char *name = next_name(settings, &rest);
    while (name != NULL && option(settings, name).null)
        name = next_name(settings, &rest);
    return name;
}

/* ---- refusing -------------------------------------------------------------------------------- */

static void refuse(struct sasl_settings *settings, struct view name, const char *place)
{
    char shown[96];
    (void)sasl_settings_fail(
        settings,
        "the option %s in %s is not supported, and could restrict access; restrict it with the issuer, the audience or ACLs instead, and remove the option",
        say_bytes(name, shown, sizeof(shown)), place);
}

static void check_names(struct sasl_settings *settings)
{
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view rest = o->name;
        char shown[96];
        if (o->module != JAAS_OAUTHBEARER || !view_skip(&rest, "oauth.") ||
            config_list_has(view_of_string(applied), o->name) ||
            (view_is(rest, "client.id") && flag(settings, "oauth.check.audience", false)))
            continue;
        bool login = config_list_has(view_of_string(for_login), o->name) ||
                     view_skip(&rest, "sasl.extension.");
        if (login || config_list_has(view_of_string(harmless), o->name))
            say(settings->say, SAY_WARN, SAY_IN_CONFIG,
                "listener %s: the JAAS option %s has no effect%s", settings->listener,
                say_bytes(o->name, shown, sizeof(shown)),
                login ? "; a node gets its own token from sasl.oauthbearer.token.endpoint.url"
                      : "");
        else
            refuse(settings, o->name, "the JAAS entry");
    }
    const char *name = first_given(settings, unsupported);
    if (name != NULL) refuse(settings, view_of_string(name), "the environment or the JVM options");
}

/* Kafka's equivalents are read-only. A client must not name a URL, and an entry that merely leaves
 * the options out must not make the listener accept unsigned tokens. */
static void check_read_only(struct sasl_settings *settings, const char *names)
{
    struct jaas original = sasl_settings_static_jaas(settings);
    struct view rest = view_of_string(names);
    for (const char *name; (name = next_name(settings, &rest)) != NULL;) {
        struct view before = jaas_option(&original, JAAS_OAUTHBEARER, name);
        struct view after = jaas_option(&settings->jaas, JAAS_OAUTHBEARER, name);
        if (before.null != after.null || (!before.null && !view_equal(before, after)))
            (void)sasl_settings_fail(
                settings,
                "a dynamic sasl.jaas.config cannot add, change or remove the option %s; give it the same value in the JAAS entry of the configuration file",
                name);
    }
}

static void require(struct sasl_settings *settings, const char *name, const char *needed)
{
    if (!option(settings, name).null && option(settings, needed).null)
        (void)sasl_settings_fail(settings, "the option %s needs %s; set that too", name, needed);
}

static void check_agreement(struct sasl_settings *settings,
                            const char *name,
                            struct view value,
                            const char *other_name,
                            struct view other_value)
{
    if (other_value.size > 0 && !view_equal(value, other_value))
        (void)sasl_settings_fail(settings, "the option %s contradicts %s; remove one of them", name,
                                 other_name);
}

/* ---- applying -------------------------------------------------------------------------------- */

static void add(struct arena *arena, struct jaas *to, const char *name, struct view value)
{
    struct jaas_option *added = arena_get(arena, sizeof(*added));
    if (added == NULL) return;
    *added =
        (struct jaas_option){to->options, JAAS_OAUTHBEARER, view_of_string(name), value, false};
    to->options = added;
}

static void imply(struct sasl_settings *settings,
                  const char *name,
                  const char *setting,
                  struct view value)
{
    if (value.null) return;
    check_agreement(settings, name, value, setting, sasl_setting_given(settings, setting));
    add(settings->arena, &settings->implied, setting, value);
}

static void imply_default(struct sasl_settings *settings, const char *setting, const char *value)
{
    if (sasl_setting_given(settings, setting).null)
        add(settings->arena, &settings->implied, setting, view_of_string(value));
}

static void apply_keys(struct sasl_settings *settings, bool with_defaults)
{
    const char *refresh = "oauth.jwks.refresh.seconds";
    const char *refresh_ms = "sasl.oauthbearer.jwks.endpoint.refresh.ms";
    imply(settings, KEYS_OPTION, KEYS_SETTING, text_option(settings, KEYS_OPTION));
    struct view text = text_option(settings, refresh);
    int64_t seconds = 0;
    if (!text.null && config_parse_int64(text, &seconds) && seconds > 0 && seconds <= INT32_MAX)
        imply(settings, refresh, refresh_ms, view_format(settings->arena, "%d000", (int)seconds));
    else if (!text.null)
        (void)sasl_settings_fail(settings, "the option %s must be from 1 to 2147483647", refresh);
    if (with_defaults) imply_default(settings, refresh_ms, "300000");
    struct view rest = VIEW(TRUSTSTORE);
    for (const char *name; (name = next_name(settings, &rest)) != NULL;) {
        struct view value = option(settings, name);
        if (value.null || settings->arena->failed) continue;
        const char *plain = name + strlen("oauth.");
        check_agreement(settings, name, value, plain,
                        jaas_option(&settings->jaas, JAAS_OAUTHBEARER, plain));
        add(settings->arena, &settings->jaas, plain, value);
    }
}

static void apply_issuer(struct sasl_settings *settings, bool with_defaults)
{
    const char *name = "oauth.valid.issuer.uri";
    const char *setting = "sasl.oauthbearer.expected.issuer";
    imply(settings, name, setting, text_option(settings, name));
    if (!flag(settings, "oauth.check.issuer", true))
        imply_default(settings, "sasl.oauthbearer.allow.unverified.issuer", "true");
    if (flag(settings, "oauth.check.issuer", with_defaults) &&
        sasl_setting(settings, setting).size == 0)
        (void)sasl_settings_fail(
            settings, "the option %s must be set, unless oauth.check.issuer is false", name);
}

static void apply_audience(struct sasl_settings *settings, bool with_defaults)
{
    const char *name = "oauth.client.id";
    const char *setting = "sasl.oauthbearer.expected.audience";
    if (!flag(settings, "oauth.check.audience", !with_defaults))
        imply_default(settings, "sasl.oauthbearer.allow.unverified.audience", "true");
    if (!flag(settings, "oauth.check.audience", false)) return;
    require(settings, "oauth.check.audience", name);
    check_read_only(settings, name);
    struct view audience = text_option(settings, name);
    if (audience.null) return;
    if (view_contains(audience, ","))
        (void)sasl_settings_fail(settings, "the option %s must name one audience, without a comma",
                                 name);
    if (config_list_has(sasl_setting(settings, setting), audience))
        add(settings->arena, &settings->implied, setting, audience);
    else
        imply(settings, name, setting, audience);
}

static struct view claim_option(struct sasl_settings *settings, const char *name)
{
    struct view claim = text_option(settings, name);
    if (claim.size > 0 && claim.data[0] == '[')
        (void)sasl_settings_fail(
            settings,
            "the option %s is a JSON path, which is not supported; name a top-level claim", name);
    return claim;
}

static void apply_user_name(struct sasl_settings *settings, struct strimzi_rules *out)
{
    const char *name = "oauth.username.claim";
    const char *fallback = "oauth.fallback.username.claim";
    imply(settings, name, "sasl.oauthbearer.sub.claim.name", claim_option(settings, name));
    require(settings, "oauth.username.prefix", name);
    require(settings, fallback, name);
    require(settings, "oauth.fallback.username.prefix", fallback);
    out->prefix = option(settings, "oauth.username.prefix");
    out->fallback_claim = claim_option(settings, fallback);
    out->fallback_prefix = option(settings, "oauth.fallback.username.prefix");
}

void strimzi_apply(struct sasl_settings *settings, struct strimzi_rules *out)
{
    check_names(settings);
    check_read_only(settings, applied);
    const char *given = first_given(settings, applied);
    if (given == NULL) return;
    if (settings->as_kafka)
        (void)sasl_settings_fail(
            settings,
            "without Strimzi's callback handler Kafka ignores the option %s, but Dohle applies it; use Kafka's OAuthBearerValidatorCallbackHandler and the sasl.oauthbearer settings instead",
            given);
    if (view_contains(sasl_setting(settings, "sasl.server.callback.handler.class"), "Unsecured"))
        (void)sasl_settings_fail(
            settings,
            "the option %s is for signed tokens, but sasl.server.callback.handler.class accepts unsigned ones; remove the class",
            given);
    /* Whoever's setting names the keys also supplies the defaults. */
    bool with_defaults = sasl_setting(settings, KEYS_SETTING).size == 0;
    if (with_defaults) require(settings, given, KEYS_OPTION);
    apply_keys(settings, with_defaults);
    apply_issuer(settings, with_defaults);
    apply_audience(settings, with_defaults);
    apply_user_name(settings, out);
    out->names_user = with_defaults || !option(settings, "oauth.username.claim").null;
    out->checks_type = flag(settings, "oauth.check.access.token.type", with_defaults);
}

/* ---- tokens ---------------------------------------------------------------------------------- */

bool strimzi_is_access_token(const struct jwt *jwt)
{
    bool has_typ = json_object_object_get_ex(jwt->claims, "typ", NULL);
    return view_is(jwt_string(jwt->claims, has_typ ? "typ" : "token_type"), "Bearer");
}

/* The name is not trimmed: " admin" is another user than "admin". */
struct view strimzi_user(const struct jwt_validator *validator,
                         const struct jwt *jwt,
                         struct arena *arena)
{
    const struct strimzi_rules *rules = &validator->strimzi;
    const char *claim = view_string(validator->subject_claim);
    struct view name = jwt_string(jwt->claims, claim);
    struct view prefix = rules->prefix;
    bool absent = name.null ? json_object_object_get(jwt->claims, claim) == NULL : name.size == 0;
    if (absent && rules->fallback_claim.size > 0) {
        name = jwt_string(jwt->claims, view_string(rules->fallback_claim));
        prefix = rules->fallback_prefix;
    }
    if (config_trim(name).size == 0) return VIEW_NULL;
    return view_format(arena, "%.*s%.*s", VIEW_ARG(prefix), VIEW_ARG(name));
}
