/* listener_security.c - see listener_security.h. */
#include "broker/node/listener_security.h"

#include <stdio.h>

#include "broker/node/listener_tls.h"
#include "broker/security/config_variables.h"
#include "broker/security/sasl_node.h"
#include "core/config.h"
#include "core/step.h"
#include "security/providers.h"
#include "text/view_text.h"

static bool is_plugin(struct view name, struct view value)
{
    static const struct {
        const char *setting, *built_in;
    } plugins[] = {
        {"principal.builder.class",
         "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"},
        {"security.providers",         ""                                             },
        {"ssl.engine.factory.class",
         "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"               },
        {"ssl.trustmanager.algorithm", "PKIX,SunPKIX,SunX509,X509,X.509"              },
    };
    if (value.size == 0 || config_trim(value).size == 0) return false;
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        if (view_is(config_without_listener(name), plugins[i].setting))
            return !config_list_has(view_of_string(plugins[i].built_in), config_trim(value));
    return false;
}

bool listener_security_needs_plugin(const struct node_listener *listeners,
                                    uint32_t count,
                                    struct view authorizer_class,
                                    struct view name,
                                    struct view value)
{
    bool secured = authorizer_class.size > 0;
    for (uint32_t i = 0; i < count; i++)
        secured = secured || listeners[i].protocol != LISTENER_PLAINTEXT;
    return secured && is_plugin(name, value);
}

static struct view authorizer_class(const struct node *node)
{
    return node->options.setting(node->options.setting_context, VIEW("authorizer.class.name"));
}

/* Why the node cannot start with this dynamic config, or NULL. */
static const char *stored_config_error(const struct node *node, const struct image_config *config)
{
    if (listener_security_needs_plugin(node->options.listeners, node->options.listener_count,
                                       authorizer_class(node), config->name, config->value))
        return sasl_node_ignores(node, config->name)
                   ? NULL
                   : "Java plugins are not supported; to start without it, name it in dohle.ignored.listener.configs";
    /* The value that would apply instead could be a shorter retention. */
    const struct config_def *def = config_find(CONFIG_BROKER, config->name);
    bool invalid = def != NULL && def->honoured != CONFIG_IGNORED &&
                   config_check(def, config->value) != CONFIG_OK;
    return invalid && providers_has_variable(config->value) ? CONFIG_VARIABLES_UNSUPPORTED : NULL;
}

static bool check_resource(const struct node *node, const char *id)
{
    const struct image_configs *configs =
        image_configs(node->image, IMAGE_RESOURCE_BROKER, view_of_string(id));
    for (uint32_t i = 0; configs != NULL && i < configs->count; i++) {
        const char *error = stored_config_error(node, &configs->items[i]);
        char name[128];
        if (error == NULL) continue;
        say(node->say, SAY_ERROR, SAY_IN_CONFIG,
            "broker %s: %s: %s; change or delete this dynamic config",
            id[0] == '\0' ? "default" : id, say_bytes(configs->items[i].name, name, sizeof(name)),
            error);
        return false;
    }
    return true;
}

bool listener_security_check_dynamic(const struct node *node)
{
    char id[12];
    (void)snprintf(id, sizeof(id), "%d", node->options.node_id);
    return check_resource(node, id) && (node->options.controller_only || check_resource(node, ""));
}

bool listener_security_check_acls(const struct node *node)
{
    if (image_count(node->image, IMAGE_ACL) == 0 || config_trim(authorizer_class(node)).size > 0)
        return true;
    if (view_is(broker_setting(node, VIEW(UNENFORCED_ALLOWED)), "true")) {
        say(node->say, SAY_WARN, SAY_IN_CONFIG,
            "the cluster has ACLs, but without authorizer.class.name this node enforces none");
        return true;
    }
    say(node->say, SAY_ERROR, SAY_IN_CONFIG,
        "the cluster has ACLs, which this node would not enforce; set " UNENFORCED_AUTHORIZER
        " and super.users" UNENFORCED_HINT);
    return false;
}

bool listener_security_check(struct node *node)
{
    struct listeners_set set = {.count = node->options.listener_count};
    char why[LISTENERS_FAULT_BYTES];
    memcpy(set.listeners, node->options.listeners, sizeof(set.listeners));
    /* A change of `listeners` validates all of them. */
    struct cluster_override change = {VIEW("listeners"), VIEW_NULL};
    if (listener_security_validate(node, &set, &change, 1, why))
        return listener_security_check_dynamic(node);
    say(node->say, SAY_ERROR, SAY_IN_CONFIG, "%s", why);
    return false;
}

bool listener_security_validate(struct node *node,
                                const struct listeners_set *set,
                                const struct cluster_override *overrides,
                                uint32_t count,
                                char why[LISTENERS_FAULT_BYTES])
{
    bool sasl = false;
    for (uint32_t i = 0; i < count; i++) {
        struct view name = config_without_listener(overrides[i].name);
        sasl = sasl || view_is(name, "listeners") || view_contains(name, "sasl.");
        if (!listener_security_needs_plugin(set->listeners, set->count, authorizer_class(node),
                                            overrides[i].name, overrides[i].value))
            continue;
        (void)snprintf(why, LISTENERS_FAULT_BYTES, "%.*s: Java plugins are not supported",
                       VIEW_ARG(name));
        return false;
    }
    struct arena arena;
    const char *error = NULL;
    arena_init(&arena, node->mem, 0);
    for (uint32_t i = 0; sasl && error == NULL && i < set->count; i++)
        error = sasl_node_check(node, &set->listeners[i], overrides, count, &arena);
    if (error != NULL)
        (void)snprintf(why, LISTENERS_FAULT_BYTES, "%s", arena.failed ? "out of memory" : error);
    arena_free(&arena);
    return error == NULL && listener_tls_validate(node, set, overrides, count, why);
}
