/* settings.c - finds the SASL settings of a listener or a client, in Kafka's order. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "security/java_options.h"
#include "security/sasl/inside.h"
#include "sys/file.h"

#define NAME_BYTES         256
#define MODULES_ALLOWED    "org.apache.kafka.allowed.login.modules"
#define MODULES_DISALLOWED "org.apache.kafka.disallowed.login.modules"

bool sasl_settings_fail(struct sasl_settings *settings, const char *format, ...)
{
    if (settings->error[0] != '\0') return false;
    va_list list;
    va_start(list, format);
    (void)vsnprintf(settings->error, sizeof(settings->error), format, list);
    va_end(list);
    return false;
}

bool sasl_settings_valid(struct sasl_settings *settings)
{
    if (settings->arena->failed) return sasl_settings_fail(settings, "out of memory");
    return settings->error[0] == '\0';
}

static char *lower_case(char *text)
{
    for (char *c = text; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return text;
}

/* `name` with the longest prefix that applies. */
static const char *full_name(const struct sasl_settings *settings, const char *name, char *out)
{
    if (settings->listener == NULL || settings->mechanism == SASL_MECHANISMS) return name;
    (void)snprintf(out, NAME_BYTES, "listener.name.%s.%s.%s", settings->listener,
                   sasl_mechanism_name(settings->mechanism), name);
    return lower_case(out);
}

static struct view lookup(struct sasl_settings *settings, const char *name)
{
    struct view value = settings->lookup(settings->context, view_of_string(name));
    return view_copy(settings->arena, value);
}

static struct view without_mechanism(struct sasl_settings *settings, const char *name)
{
    char full[NAME_BYTES];
    struct view value = VIEW_NULL;
    if (settings->listener != NULL) {
        (void)snprintf(full, sizeof(full), "listener.name.%s.%s", settings->listener, name);
        value = lookup(settings, lower_case(full));
    }
    return value.null ? lookup(settings, name) : value;
}

struct view sasl_setting_given(struct sasl_settings *settings, const char *name)
{
    char full[NAME_BYTES];
    struct view value = jaas_option(&settings->implied, JAAS_OAUTHBEARER, name);
    if (value.null && full_name(settings, name, full) != name) value = lookup(settings, full);
    return value.null ? without_mechanism(settings, name) : value;
}

struct view sasl_setting_for_mechanism(struct sasl_settings *settings, const char *name)
{
    char full[NAME_BYTES];
    return lookup(settings, full_name(settings, name, full));
}

struct view sasl_setting(struct sasl_settings *settings, const char *name)
{
    struct view value = sasl_setting_given(settings, name);
    const struct config_def *def = config_find(CONFIG_BROKER, view_of_string(name));
    return value.null && def != NULL ? view_of_string(def->default_text) : value;
}

int64_t sasl_setting_number(struct sasl_settings *settings, const char *name)
{
    int64_t number = 0;
    struct view value = sasl_setting(settings, name);
    if (!value.null && !config_parse_int64(value, &number))
        (void)sasl_settings_fail(settings, "%s must be an integer", name);
    return MIN(MAX(number, 0), INT64_MAX / 4096); /* Safe to scale and to add to a time. */
}

static bool is_built_in(struct view name, const char *classes)
{
    return name.size == 0 || (view_skip(&name, "org.apache.kafka.common.security.") &&
                              config_list_has(view_of_string(classes), name));
}

/* A custom class could reject a login that the built-in code accepts. */
static bool validate_classes(struct sasl_settings *settings)
{
    static const struct {
        const char *setting, *classes;
    } known[] = {
        {"sasl.server.callback.handler.class",
         "plain.internals.PlainServerCallbackHandler,authenticator.SaslServerCallbackHandler,"
         "oauthbearer.OAuthBearerValidatorCallbackHandler,"
         "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"                    },
        {"sasl.login.callback.handler.class",
         "oauthbearer.OAuthBearerLoginCallbackHandler,"
         "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"                        },
        {"sasl.client.callback.handler.class",
         "authenticator.SaslClientCallbackHandler,kerberos.KerberosClientCallbackHandler,"
         "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler"                                      },
        {"sasl.login.class",                     "authenticator.DefaultLogin,kerberos.KerberosLogin,"
                             "oauthbearer.internals.OAuthBearerRefreshingLogin"},
        {"sasl.oauthbearer.jwt.validator.class",
         "oauthbearer.DefaultJwtValidator,oauthbearer.BrokerJwtValidator"                                  },
        {"sasl.oauthbearer.jwt.retriever.class",
         "oauthbearer.DefaultJwtRetriever,oauthbearer.ClientCredentialsJwtRetriever,"
         "oauthbearer.FileJwtRetriever,oauthbearer.JwtBearerJwtRetriever"                                  },
    };
    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        struct view value = sasl_setting_given(settings, known[i].setting);
        /* Kafka ignores the mechanism's prefix for these, so it hides no other class. */
        if (settings->as_kafka && settings->mechanism == SASL_OAUTHBEARER &&
            strstr(known[i].setting, ".jwt.") != NULL && is_built_in(value, known[i].classes))
            value = without_mechanism(settings, known[i].setting);
        if (is_built_in(value, known[i].classes)) continue;
        return sasl_settings_fail(settings, "%s: the Java class %s has no built-in equivalent",
                                  known[i].setting,
                                  view_contains(value, "=") ? "[hidden]" : view_string(value));
    }
    return true;
}

/* Kafka ignores these settings unless the prefix does, or does not, name the mechanism. */
static bool validate_prefixes(struct sasl_settings *settings)
{
    static const struct {
        enum sasl_mechanism mechanism;
        const char *name;
        bool per_mechanism;
    } strict[] = {
        {SASL_OAUTHBEARER, "sasl.server.callback.handler.class",     true },
        {SASL_OAUTHBEARER, "sasl.login.callback.handler.class",      true },
        {SASL_GSSAPI,      "sasl.kerberos.principal.to.local.rules", false},
        {SASL_GSSAPI,      "sasl.kerberos.service.name",             false},
    };
    for (size_t i = 0; i < ARRAY_SIZE(strict); i++) {
        char full[NAME_BYTES];
        if (strict[i].mechanism != settings->mechanism) continue;
        bool prefixed = !lookup(settings, full_name(settings, strict[i].name, full)).null;
        if (prefixed != strict[i].per_mechanism &&
            sasl_setting_given(settings, strict[i].name).size > 0)
            return sasl_settings_fail(
                settings,
                "Kafka ignores %s %s the mechanism in its prefix, but Dohle applies it; correct or remove it",
                strict[i].name, prefixed ? "with" : "without");
    }
    return true;
}

static bool validate_modules(struct sasl_settings *settings)
{
    struct view allowed = java_options_property(settings->arena, MODULES_ALLOWED);
    struct view disallowed = java_options_property(settings->arena, MODULES_DISALLOWED);
    for (unsigned module = JAAS_PLAIN; module <= JAAS_KERBEROS; module *= 2) {
        struct view name = view_of_string(jaas_module_class(module));
        if ((settings->jaas.modules & module) != 0 &&
            (allowed.null ? config_list_has(disallowed, name) : !config_list_has(allowed, name)))
            return sasl_settings_fail(settings, "the JVM option -D%s excludes %s",
                                      allowed.null ? MODULES_DISALLOWED : MODULES_ALLOWED,
                                      view_string(name));
    }
    return true;
}

static const char *jaas_problem(const struct sasl_settings *settings)
{
    const struct jaas *jaas = &settings->jaas;
    return jaas->error == NULL && settings->as_kafka ? jaas->difference : jaas->error;
}

static bool read_jaas_file(struct sasl_settings *settings)
{
    struct arena *arena = settings->arena;
    struct view text, path = java_options_property(arena, "java.security.auth.login.config");
    if (path.null) return true;
    (void)view_skip(&path, "="); /* To Java: use no other file. */
    (void)view_skip(&path, "file:");
    int error = file_read_all(view_string(path), SASL_FILE_MAX_BYTES, arena, &text);
    if (error != 0)
        return sasl_settings_fail(settings, "java.security.auth.login.config: cannot read %s: %s",
                                  view_string(path), say_errno(error));
    struct jaas *jaas = &settings->jaas;
    if (settings->listener == NULL) {
        *jaas = jaas_parse_file(arena, text, VIEW("KafkaClient"));
    } else {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof(name), "%s", settings->listener);
        *jaas =
            jaas_parse_file(arena, text, view_format(arena, "%s.KafkaServer", lower_case(name)));
        if (jaas->error == NULL && jaas->modules == 0)
            *jaas = jaas_parse_file(arena, text, VIEW("KafkaServer"));
    }
    return jaas_problem(settings) == NULL ||
           sasl_settings_fail(settings, "java.security.auth.login.config: %s:%u: %s",
                              view_string(path), jaas->line, jaas_problem(settings));
}

bool sasl_settings_select(struct sasl_settings *settings, enum sasl_mechanism mechanism)
{
    char full[NAME_BYTES];
    settings->mechanism = mechanism;
    settings->jaas = (struct jaas){0};
    settings->implied = (struct jaas){0};
    if (!validate_classes(settings) || (settings->as_kafka && !validate_prefixes(settings)))
        return false;
    const char *name = full_name(settings, "sasl.jaas.config", full);
    struct view text = lookup(settings, name);
    if (text.null) return read_jaas_file(settings) && validate_modules(settings);
    settings->jaas = jaas_parse_entry(settings->arena, text);
    if (jaas_problem(settings) == NULL) return validate_modules(settings);
    return sasl_settings_fail(settings, "%s: %s", name, jaas_problem(settings));
}

struct jaas sasl_settings_static_jaas(struct sasl_settings *settings)
{
    settings->static_only = true;
    struct view text = sasl_setting_for_mechanism(settings, "sasl.jaas.config");
    settings->static_only = false;
    if (!text.null) return jaas_parse_entry(settings->arena, text);
    struct sasl_settings file = {.listener = settings->listener, .arena = settings->arena};
    (void)read_jaas_file(&file); /* Its faults are reported where the file is in use. */
    return file.jaas;
}

bool sasl_settings_require(struct sasl_settings *settings,
                           enum jaas_module module,
                           const char *name)
{
    char full[NAME_BYTES];
    return (settings->jaas.modules & module) != 0 ||
           sasl_settings_fail(settings,
                              "sasl.enabled.mechanisms has %s, which needs %s in %s or in the "
                              "KafkaServer section of a JAAS file",
                              sasl_mechanism_name(settings->mechanism), name,
                              full_name(settings, "sasl.jaas.config", full));
}
