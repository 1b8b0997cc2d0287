/* config_variables.c - see config_variables.h. */
#include "broker/security/config_variables.h"

#include "broker/broker.h"
#include "security/providers.h"
#include "security/sasl/jaas.h"
#include "security/tls/tls.h"
#include "text/view_text.h"

static bool is_store_setting(struct view name)
{
    for (int i = 0; i < TLS_RELOADABLE_COUNT; i++)
        if (view_is(name, tls_setting_name(i))) return true;
    return false;
}

static bool is_credential(struct view option)
{
    return view_skip(&option, "user_") ||
           config_list_has(VIEW("username,password,clientId,clientSecret,ssl.key.password,"
                                "ssl.keystore.password,ssl.truststore.password"),
                           option);
}

static bool is_one_variable(struct view text)
{
    struct view rest = config_trim(text);
    return view_skip(&rest, "${") && view_until(&rest, '}').size > 0 && rest.size == 0;
}

/* Other options can reach a client: a required scope, for one, is quoted in a failed login. */
static const char *validate_jaas(struct arena *arena, struct view text)
{
    if (is_one_variable(text)) return NULL;
    struct jaas jaas = jaas_parse_entry(arena, text);
    if (jaas.error != NULL) return jaas.error;
    for (const struct jaas_option *o = jaas.options; o != NULL; o = o->next)
        if (view_contains(o->name, "${") ||
            (view_contains(o->value, "${") && !is_credential(o->name)))
            return "config provider variables must be the whole entry or the value of a credential option, such as password or user_NAME";
    return NULL;
}

/* A quote in one secret must not move the next into another option. */
static bool keeps_options(struct arena *arena, struct view text, struct view resolved)
{
    struct jaas after = jaas_parse_entry(arena, resolved);
    if (after.error != NULL || is_one_variable(text)) return after.error == NULL;
    const struct jaas_option *a = jaas_parse_entry(arena, text).options, *b = after.options;
    for (; a != NULL && b != NULL; a = a->next, b = b->next)
        if (!view_equal(a->name, b->name) ||
            !(is_credential(a->name) || view_equal(a->value, b->value)))
            return false;
    return a == NULL && b == NULL;
}

const char *config_variables_resolve(const struct node *node,
                                     struct arena *arena,
                                     struct view name,
                                     struct view *value)
{
    if (!providers_has_variable(*value)) return NULL;
    const struct config_def *def = config_resolve(CONFIG_BROKER, name);
    bool jaas = def != NULL && view_is(config_name(def), "sasl.jaas.config");
    if (!jaas && !is_store_setting(config_without_listener(name)))
        return CONFIG_VARIABLES_UNSUPPORTED;
    struct view resolved = *value;
    const char *error = jaas ? validate_jaas(arena, resolved) : NULL;
    if (error == NULL)
        error = providers_resolve_dynamic(node->options.setting, node->options.setting_context,
                                          arena, &resolved);
    if (error == NULL && jaas && !keeps_options(arena, *value, resolved))
        error =
            "not a valid JAAS entry once its variables are resolved; check their values for quotes and line breaks";
    if (arena->failed) return "out of memory";
    if (error == NULL) *value = resolved;
    return error;
}
