/* sasl_node.c - builds the SASL configuration of each listener from the broker configs. */
#include <errno.h>
#include <stdio.h>

#include "broker/security/config_variables.h"
#include "broker/security/sasl_inside.h"
#include "core/config.h"

#define FIRST_TOKEN_WAIT_MS 2000 /* A node also starts without its token. */

struct sasl_listener *sasl_node_listener(const struct process *process, struct view name)
{
    struct sasl_listener *listener = process->sasl;
    while (listener != NULL && !sasl_is_ignoring_case(name, listener->name))
        listener = listener->next;
    return listener;
}

const struct sasl_profile *sasl_node_profile(const struct process *process, struct view listener)
{
    const struct sasl_listener *found = sasl_node_listener(process, listener);
    return found == NULL ? NULL : found->profile;
}

static const struct image_configs *dynamic_configs(const struct node *node)
{
    char id[16];
    (void)snprintf(id, sizeof(id), "%d", node->options.node_id);
    return image_configs(node->image, IMAGE_RESOURCE_BROKER, view_of_string(id));
}

struct source {
    const struct node *node;
    const struct cluster_override *overrides;
    uint32_t override_count;
    bool prefetch; /* Download the JWKS now. */
    struct sasl_settings settings;
};

/* Kafka stores and applies any dynamic config that has a listener prefix. Without its JWKS URL and
 * callback handler a listener could accept unsigned tokens, so these also keep it from opening. */
static void check_read_only(struct sasl_settings *settings,
                            struct view name,
                            struct view stored,
                            struct view given)
{
    bool verifies = sasl_contains(name, "sasl.server.callback.handler.class") ||
                    sasl_contains(name, "sasl.oauthbearer.jwks.endpoint.url");
    if (!(settings->as_kafka || verifies) || settings->error[0] != '\0' ||
        config_without_listener(name).size == name.size ||
        (!given.null && view_equal(stored, given)))
        return;
    (void)snprintf(
        settings->error, sizeof(settings->error),
        "Kafka applies the dynamic config %.*s, but Dohle reads it only from the configuration file; copy it there",
        SASL_ARG(name));
}

/* A prefix lets an administrator store any name. URLs and classes are read-only configs, and come
 * from the file alone. */
static struct view lookup(void *context, struct view name)
{
    struct source *source = context;
    const struct node_options *options = &source->node->options;
    const struct config_def *def = config_resolve(CONFIG_BROKER, name);
    struct view value = image_config(dynamic_configs(source->node), name);
    for (uint32_t i = 0; i < source->override_count; i++)
        if (view_equal(source->overrides[i].name, name)) value = source->overrides[i].value;
    if (source->settings.static_only) value = VIEW_NULL;
    if (value.null || def == NULL || def->dynamic == CONFIG_READ_ONLY) {
        struct view given =
            options->setting != NULL ? options->setting(options->setting_context, name) : VIEW_NULL;
        if (!value.null && def != NULL)
            check_read_only(&source->settings, name, config_normalize(def, value), given);
        return given;
    }
    const char *error = sasl_node_validate(source->node, source->settings.arena, name, &value);
    if (error != NULL)
        (void)snprintf(source->settings.error, sizeof(source->settings.error), "%.*s: %s",
                       SASL_ARG(name), error);
    return config_normalize(def, value);
}

const char *sasl_node_validate(const struct node *node,
                               struct arena *arena,
                               struct view name,
                               struct view *value)
{
    const struct config_def *def = config_resolve(CONFIG_BROKER, name);
    if (def == NULL || value->null) return NULL;
    const char *error = config_variables_resolve(node, arena, name, value);
    if (error != NULL) return error;
    return view_is(config_name(def), "sasl.jaas.config") ? jaas_parse_entry(arena, *value).error
                                                         : NULL;
}

static void listener_free(struct sasl_listener *listener)
{
    struct mem *mem = listener->arena.mem;
    sasl_profile_close(listener->profile);
    sasl_login_close(listener->login);
    arena_free(&listener->arena);
    mem_put(mem, listener, sizeof(*listener));
}

/* The one that nodes connect to. Empty: none. */
static struct view controller_listener(const struct node *node)
{
    struct view names = broker_setting(node, VIEW("controller.listener.names"));
    return config_trim(sasl_until(&names, ','));
}

/* The setting with the mechanism that this node logs in with; NULL: it does not connect there. */
static const char *login_setting(const struct node *node, const struct node_listener *listener)
{
    if (sasl_is_ignoring_case(controller_listener(node), listener->name))
        return "sasl.mechanism.controller.protocol";
    return listener->inter_broker && !listener->controller ? "sasl.mechanism.inter.broker.protocol"
                                                           : NULL;
}

/* Returns an error, or NULL. */
static const char *configure(struct source *source,
                             struct sasl_listener *out,
                             const struct node_listener *in,
                             bool listens)
{
    const struct node *node = source->node;
    const char *setting = login_setting(node, in);
    memcpy(out->name, in->name, sizeof(out->name));
    arena_init(&out->arena, node->mem, 0);
    source->settings.lookup = lookup;
    source->settings.context = source;
    source->settings.listener = out->name;
    source->settings.arena = &out->arena;
    if (listens) {
        out->profile = sasl_profile_open(&source->settings);
        if (out->profile == NULL) return source->settings.error;
        out->profile->find_credential = sasl_inbound_credential;
        if (source->prefetch && !sasl_profile_prefetch(out->profile))
            return "sasl.oauthbearer.jwks.endpoint.url must be readable at startup";
    }
    if (setting == NULL) return NULL;
    struct view name = lookup(source, view_of_string(setting));
    if (name.null)
        name = view_of_string(config_find(CONFIG_BROKER, view_of_string(setting))->default_text);
    enum sasl_mechanism mechanism = sasl_mechanism_of(name);
    if (listens && (mechanism == SASL_MECHANISMS || !out->profile->enabled[mechanism]))
        return sasl_string(
            sasl_format(&out->arena, "%s must be one of sasl.enabled.mechanisms", setting));
    out->login = sasl_login_open(&source->settings, name);
    return out->login != NULL
               ? NULL
               : sasl_string(sasl_format(&out->arena, "%s: %s", setting, source->settings.error));
}

static bool has_dynamic_sasl(const struct node *node)
{
    const struct image_configs *configs = dynamic_configs(node);
    for (uint32_t i = 0; configs != NULL && i < configs->count; i++)
        if (sasl_contains(configs->items[i].name, "sasl.")) return true;
    return false;
}

static void warn_if_unencrypted(const struct node *node,
                                const struct node_listener *in,
                                const struct sasl_profile *profile)
{
    if (in->protocol == LISTENER_SASL_PLAINTEXT &&
        (profile->enabled[SASL_PLAIN] || profile->enabled[SASL_OAUTHBEARER]))
        say(node->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s receives passwords or bearer tokens unencrypted; use SASL_SSL", in->name);
}

static int add_listener(struct node *first, const struct node_listener *in, bool listens)
{
    struct sasl_listener *out = mem_get(first->mem, sizeof(*out));
    if (out == NULL) return -ENOMEM;
    out->dynamic = has_dynamic_sasl(first);
    /* Once the event loop runs, the keys are downloaded in the background instead. */
    struct source source = {
        .node = first, .prefetch = first->process->raft == NULL, .settings.say = first->say};
    const char *error = configure(&source, out, in, listens);
    if (error == NULL && listens && !sasl_profile_start(out->profile))
        error = "could not start the thread that refreshes the JWKS";
    if (error == NULL && out->login != NULL &&
        !sasl_login_start(out->login, first->say, source.prefetch ? FIRST_TOKEN_WAIT_MS : 0))
        error = "could not start the thread that requests tokens";
    if (error != NULL) {
        say(first->say, SAY_ERROR, SAY_IN_CONFIG, "listener %s: %s", in->name, error);
        listener_free(out);
        return -EINVAL;
    }
    if (listens) warn_if_unencrypted(first, in, out->profile);
    out->next = first->process->sasl;
    first->process->sasl = out;
    return 0;
}

static bool uses_sasl(const struct node_listener *listener)
{
    return listener->protocol == LISTENER_SASL_PLAINTEXT || listener->protocol == LISTENER_SASL_SSL;
}

static void discard_line(void *context, const char *line, size_t size)
{
}

const char *sasl_node_check(const struct node *node,
                            const struct node_listener *listener,
                            const struct cluster_override *overrides,
                            uint32_t count,
                            struct arena *arena)
{
    if (!uses_sasl(listener)) return NULL;
    struct sasl_listener *trial = mem_get(node->mem, sizeof(*trial));
    if (trial == NULL) return "out of memory";
    struct say silent = {.fd = -1, .sink = discard_line};
    struct source source = {
        .node = node, .overrides = overrides, .override_count = count, .settings.say = &silent};
    const char *error = configure(&source, trial, listener, true);
    if (error != NULL)
        error = sasl_string(sasl_format(arena, "listener %s: %s", listener->name, error));
    listener_free(trial);
    return error;
}

int sasl_node_listen(struct node *first, const struct node_listener *listener)
{
    if (!uses_sasl(listener)) return 0;
    const struct sasl_listener *known =
        sasl_node_listener(first->process, view_of_string(listener->name));
    if (known != NULL && known->profile != NULL && !known->dynamic && !has_dynamic_sasl(first))
        return 0;
    return add_listener(first, listener, true);
}

/* A broker-only node connects to a listener that it does not have. False: that has no SASL. */
static bool controller_login(const struct node *node, struct node_listener *out)
{
    struct view name = controller_listener(node), protocol = name, item, key, value;
    *out = (struct node_listener){.controller = true};
    (void)snprintf(out->name, sizeof(out->name), "%.*s", SASL_ARG(name));
    struct view rest = config_list(broker_setting(node, VIEW("listener.security.protocol.map")));
    while (config_list_next(&rest, &item))
        if (config_map_entry(item, &key, &value) && sasl_is_ignoring_case(key, out->name))
            protocol = value;
    return sasl_is_ignoring_case(protocol, "SASL_PLAINTEXT") ||
           sasl_is_ignoring_case(protocol, "SASL_SSL");
}

static int add_controller_login(struct node *first)
{
    struct node_listener listener;
    if (!controller_login(first, &listener) ||
        sasl_node_listener(first->process, view_of_string(listener.name)) != NULL)
        return 0;
    return add_listener(first, &listener, false);
}

static void audit_listener(const struct node *node,
                           const struct node_listener *in,
                           bool listens,
                           bool has_peers)
{
    struct sasl_listener *trial = mem_get(node->mem, sizeof(*trial));
    struct source source = {
        .node = node, .prefetch = true, .settings = {.say = node->say, .as_kafka = true}
    };
    const char *error = trial == NULL ? "out of memory" : configure(&source, trial, in, listens);
    if (error != NULL) say(node->say, SAY_ERROR, SAY_IN_CONFIG, "listener %s: %s", in->name, error);
    if (error == NULL && trial->login != NULL && has_peers &&
        (error = sasl_login_check(trial->login, &trial->arena, io_wall_ms(node->io))) != NULL)
        say(node->say, SAY_ERROR, SAY_IN_CONFIG,
            "listener %s: %s: cannot log in to other nodes: %s", in->name, login_setting(node, in),
            error);
    if (trial != NULL) listener_free(trial);
}

void sasl_node_audit(const struct node *node, bool has_peers)
{
    struct node_listener controller;
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (uses_sasl(&node->options.listeners[i]))
            audit_listener(node, &node->options.listeners[i], true, has_peers);
    if (node->options.broker_only && controller_login(node, &controller))
        audit_listener(node, &controller, false, true);
}

int sasl_node_open(struct node *first)
{
    int result = 0;
    for (uint32_t i = 0; result == 0 && i < first->options.listener_count; i++)
        result = sasl_node_listen(first, &first->options.listeners[i]);
    return result == 0 ? add_controller_login(first) : result;
}

void sasl_node_attach(struct process *process)
{
    for (uint32_t i = 0; process->sasl != NULL && i < process->shard_count; i++)
        net_client_set_authenticator(process->shards[i], &sasl_outbound_authenticator);
}

void sasl_node_close(struct process *process)
{
    for (struct sasl_listener *listener; (listener = process->sasl) != NULL;) {
        process->sasl = listener->next;
        listener_free(listener);
    }
}

bool sasl_node_reads_groups(const struct process *process)
{
    for (const struct sasl_listener *at = process->sasl; at != NULL; at = at->next)
        if (at->profile != NULL && sasl_profile_reads_groups(at->profile)) return true;
    return false;
}

struct sasl_node_stats sasl_node_stats(const struct process *process)
{
    struct sasl_node_stats stats = {0};
    for (const struct sasl_listener *at = process->sasl; at != NULL; at = at->next) {
        stats.successful += at->successful[0];
        stats.failed += at->failed[0];
        stats.successful_reauthentications += at->successful[1];
        stats.failed_reauthentications += at->failed[1];
    }
    return stats;
}
