/* sasl_node.c - builds the SASL configuration of each listener from the broker configs. */
#include <errno.h>
#include <stdio.h>

#include "broker/security/config_variables.h"
#include "broker/security/sasl_inside.h"
#include "broker/security/token_users.h"
#include "core/config.h"
#include "core/problem.h"
#include "gen/problems.h"

#define FIRST_TOKEN_WAIT_MS 2000 /* A node also starts without its token. */

struct sasl_listener *sasl_node_listener(const struct process *process, struct view name)
{
    struct sasl_listener *listener = process->sasl;
    while (listener != NULL && !view_is_ignoring_case(name, listener->name))
        listener = listener->next;
    return listener;
}

const struct sasl_profile *sasl_node_profile(const struct process *process, struct view listener)
{
    const struct sasl_listener *found = sasl_node_listener(process, listener);
    return found == NULL ? NULL : found->profile;
}

const char *sasl_node_fault(const struct process *process, const char *listener)
{
    const struct sasl_listener *found = sasl_node_listener(process, view_of_string(listener));
    return found == NULL ? NULL : found->fault;
}

bool sasl_node_ignores(const struct node *node, struct view name)
{
    const struct node_options *options = &node->options;
    if (options->setting == NULL) return false;
    struct view names =
        options->setting(options->setting_context, VIEW("dohle.ignored.listener.configs"));
    return names.size > 0 && config_list_has(names, name);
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
    bool prefetch;          /* Download the JWKS now. */
    bool file_only;         /* Skip the dynamic configs. */
    struct view mechanisms; /* Unless it is empty, it replaces sasl.enabled.mechanisms. */
    char last_dynamic[256]; /* The last dynamic config that was read before an error. */
    struct sasl_settings settings;
};

static void note_dynamic(struct source *source, struct view name)
{
    if (source->settings.error[0] == '\0')
        (void)snprintf(source->last_dynamic, sizeof(source->last_dynamic), "%.*s", VIEW_ARG(name));
}

/* Kafka stores and applies any dynamic config that has a listener prefix. Without its JWKS URL and
 * callback handler a listener could accept unsigned tokens, so these also keep it from opening. */
static void check_read_only(struct source *source,
                            struct view name,
                            struct view stored,
                            struct view given)
{
    struct sasl_settings *settings = &source->settings;
    bool verifies = view_contains(name, "sasl.server.callback.handler.class") ||
                    view_contains(name, "sasl.oauthbearer.jwks.endpoint.url");
    if (!(settings->as_kafka || verifies) || settings->error[0] != '\0' ||
        config_without_listener(name).size == name.size ||
        (!given.null && view_equal(stored, given)))
        return;
    note_dynamic(source, name);
    (void)snprintf(
        settings->error, sizeof(settings->error),
        "Kafka applies the dynamic config %.*s, but Dohle reads it only from the configuration file; copy it there",
        VIEW_ARG(name));
}

/* A prefix lets an administrator store any name. URLs and classes are read-only configs, and come
 * from the file alone. */
static struct view config_value(struct source *source, struct view name)
{
    const struct node_options *options = &source->node->options;
    const struct config_def *def = config_resolve(CONFIG_BROKER, name);
    struct view value = image_config(dynamic_configs(source->node), name);
    if (!value.null && sasl_node_ignores(source->node, name)) value = VIEW_NULL;
    for (uint32_t i = 0; i < source->override_count; i++)
        if (view_equal(source->overrides[i].name, name)) value = source->overrides[i].value;
    if (source->settings.static_only || source->file_only) value = VIEW_NULL;
    if (value.null || def == NULL || def->dynamic == CONFIG_READ_ONLY) {
        struct view given =
            options->setting != NULL ? options->setting(options->setting_context, name) : VIEW_NULL;
        if (!value.null && def != NULL)
            check_read_only(source, name, config_normalize(def, value), given);
        return given;
    }
    note_dynamic(source, name);
    const char *error = sasl_node_validate(source->node, source->settings.arena, name, &value);
    if (error != NULL)
        (void)snprintf(source->settings.error, sizeof(source->settings.error), "%.*s: %s",
                       VIEW_ARG(name), error);
    return config_normalize(def, value);
}

static struct view lookup(void *context, struct view name)
{
    struct source *source = context;
    struct view value = config_value(source, name);
    bool replaced = source->mechanisms.size > 0 && !value.null &&
                    view_is(config_without_listener(name), "sasl.enabled.mechanisms");
    return replaced ? source->mechanisms : value;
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
    return config_trim(view_until(&names, ','));
}

/* The setting with the mechanism that this node logs in with; NULL: it does not connect there. */
static const char *login_setting(const struct node *node, const struct node_listener *listener)
{
    if (view_is_ignoring_case(controller_listener(node), listener->name))
        return "sasl.mechanism.controller.protocol";
    return listener->inter_broker && !listener->controller ? "sasl.mechanism.inter.broker.protocol"
                                                           : NULL;
}

static void discard_line(void *context, const char *line, size_t size)
{
}

static const struct say silent = {.fd = -1, .sink = discard_line};

static struct sasl_listener *listener_new(const struct node *node, const struct node_listener *in)
{
    struct sasl_listener *out = mem_get(node->mem, sizeof(*out));
    if (out == NULL) return NULL;
    memcpy(out->name, in->name, sizeof(out->name));
    arena_init(&out->arena, node->mem, 0);
    return out;
}

static void bind_source(struct source *source, struct sasl_listener *out)
{
    source->settings.lookup = lookup;
    source->settings.context = source;
    source->settings.listener = out->name;
    source->settings.arena = &out->arena;
}

/* This function and the next two return an error, or NULL. */
static const char *open_profile(struct source *source, struct sasl_listener *out)
{
    bind_source(source, out);
    out->profile = sasl_profile_open(&source->settings);
    if (out->profile == NULL) return source->settings.error;
    out->profile->find_credential = sasl_inbound_credential;
    if (!source->prefetch) return NULL;
    enum sasl_keys keys = sasl_profile_prefetch(out->profile);
    if (keys == SASL_KEYS_MISCONFIGURED)
        return "sasl.oauthbearer.jwks.endpoint.url cannot work; correct the URL, or the ssl.* options of the JAAS entry";
    if (keys == SASL_KEYS_MISSING && source->settings.as_kafka)
        return "sasl.oauthbearer.jwks.endpoint.url is not readable, so tokens would be refused";
    if (keys == SASL_KEYS_MISSING)
        say(source->settings.say, SAY_ERROR, SAY_IN_CONFIG,
            "listener %s refuses tokens until it has the identity provider's keys" SEE_OAUTH_KEYS_MISSING,
            out->name);
    return NULL;
}

static const char *open_login(struct source *source,
                              struct sasl_listener *out,
                              const struct node_listener *in)
{
    const char *setting = login_setting(source->node, in);
    if (setting == NULL) return NULL;
    bind_source(source, out);
    struct view name = lookup(source, view_of_string(setting));
    if (name.null)
        name = view_of_string(config_find(CONFIG_BROKER, view_of_string(setting))->default_text);
    enum sasl_mechanism mechanism = sasl_mechanism_of(name);
    if (out->profile != NULL && (mechanism == SASL_MECHANISMS || !out->profile->enabled[mechanism]))
        return view_string(
            view_format(&out->arena, "%s must be one of sasl.enabled.mechanisms", setting));
    out->login = sasl_login_open(&source->settings, name);
    return out->login != NULL
               ? NULL
               : view_string(view_format(&out->arena, "%s: %s", setting, source->settings.error));
}

static const char *configure(struct source *source,
                             struct sasl_listener *out,
                             const struct node_listener *in,
                             bool listens)
{
    const char *error = listens ? open_profile(source, out) : NULL;
    return error != NULL ? error : open_login(source, out, in);
}

/* ---- stored configs that cannot be applied --------------------------------------------------- */

/* Whether the source's mechanisms could open. */
static bool can_open(struct source *source, const struct node_listener *in)
{
    struct sasl_listener *trial = listener_new(source->node, in);
    if (trial == NULL) return false;
    source->settings = (struct sasl_settings){.say = &silent};
    bool opened = open_profile(source, trial) == NULL;
    listener_free(trial);
    return opened;
}

static const char *describe_fault(struct sasl_listener *out,
                                  const struct source *source,
                                  struct view logins,
                                  const char *error)
{
    char shown[32];
    const char *name = source->last_dynamic[0] != '\0' ? source->last_dynamic : "listeners";
    return view_string(view_format(
        &out->arena,
        "listener %s: %s logins are closed until you correct a dynamic config, or delete it with `dohle cluster set --broker %d --unset %s`: %s",
        out->name, say_bytes(view_until(&logins, '='), shown, sizeof(shown)),
        source->node->options.node_id, name, error));
}

/* Sets `open_mechanisms`, and the fault of the last other mechanism. */
static void try_each_mechanism(const struct node *node,
                               struct sasl_listener *out,
                               const struct node_listener *in)
{
    struct source all = {.node = node};
    bind_source(&all, out);
    struct view rest = config_list(sasl_enabled_mechanisms(&all.settings)), name;
    out->open_mechanisms = VIEW("");
    while (config_list_next(&rest, &name)) {
        struct source one = {.node = node, .mechanisms = name};
        if (can_open(&one, in))
            out->open_mechanisms =
                view_format(&out->arena, "%.*s%s%.*s", VIEW_ARG(out->open_mechanisms),
                            out->open_mechanisms.size > 0 ? "," : "", VIEW_ARG(name));
        else
            out->fault = describe_fault(out, &one, name, one.settings.error);
    }
}

/* After configure() has failed with `error`. A stored config can be changed only while the node
 * runs, so it must not stop the start. The file's value does not replace it for inbound logins,
 * because that could admit a user whom the stored one rejects. Returns an error, or NULL. */
static const char *configure_rest(struct source *source,
                                  struct sasl_listener *out,
                                  const struct node_listener *in,
                                  const char *error)
{
    const struct source fresh = {.node = source->node, .settings.say = &silent};
    out->fault = describe_fault(out, source, VIEW("some"), error);
    sasl_profile_close(out->profile);
    out->profile = NULL;
    try_each_mechanism(source->node, out, in);
    *source = fresh;
    if (open_login(source, out, in) != NULL) {
        *source = fresh;
        source->file_only = true;
        if ((error = open_login(source, out, in)) != NULL) return error;
    }
    *source = fresh;
    source->settings.say = source->node->say;
    source->mechanisms = out->open_mechanisms;
    if (out->open_mechanisms.size > 0) return open_profile(source, out);
    out->profile = sasl_profile_closed(&out->arena);
    if (out->profile == NULL || out->arena.failed) return "out of memory";
    out->profile->find_credential = sasl_inbound_credential;
    return NULL;
}

static bool sets_config_of(const struct cluster_override *change, const char *listener)
{
    struct view rest = change->name;
    if (change->value.null || !view_contains(rest, "sasl.")) return false;
    return !view_skip(&rest, "listener.name.") ||
           view_is_ignoring_case(view_until(&rest, '.'), listener);
}

/* One stored fault must not block the repair of another, or changes to other listeners. */
static bool is_no_worse(struct source *source, const struct node_listener *in)
{
    const struct process *process = source->node->process;
    const struct sasl_listener *known =
        process == NULL ? NULL : sasl_node_listener(process, view_of_string(in->name));
    if (known == NULL || known->fault == NULL) return false;
    for (uint32_t i = 0; i < source->override_count; i++)
        if (sets_config_of(&source->overrides[i], in->name)) return false;
    source->mechanisms = known->open_mechanisms;
    return source->mechanisms.size == 0 || can_open(source, in);
}

/* ---- opening --------------------------------------------------------------------------------- */

static bool has_dynamic_sasl(const struct node *node)
{
    const struct image_configs *configs = dynamic_configs(node);
    for (uint32_t i = 0; configs != NULL && i < configs->count; i++)
        if (view_contains(configs->items[i].name, "sasl.")) return true;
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

static void warn_if_too_open(const struct node *node, const struct sasl_listener *listener)
{
    const char *risk = token_users_risk(listener->profile);
    if (risk != NULL)
        say(node->say, SAY_WARN, SAY_IN_CONFIG, "listener %s %s" SEE_OAUTH_TOO_OPEN, listener->name,
            risk);
}

static bool has_known_fault(const struct node *node, const struct sasl_listener *next)
{
    const struct sasl_listener *known =
        sasl_node_listener(node->process, view_of_string(next->name));
    return next->fault != NULL && known != NULL && known->fault != NULL &&
           strcmp(known->fault, next->fault) == 0 &&
           view_equal(known->open_mechanisms, next->open_mechanisms);
}

static int add_listener(struct node *first, const struct node_listener *in, bool listens)
{
    struct sasl_listener *out = listener_new(first, in);
    if (out == NULL) return -ENOMEM;
    out->dynamic = has_dynamic_sasl(first);
    /* Once the event loop runs, the keys are downloaded in the background instead. */
    struct source source = {
        .node = first, .prefetch = first->process->raft == NULL, .settings.say = first->say};
    const char *error = configure(&source, out, in, listens);
    if (error != NULL && listens && out->dynamic) error = configure_rest(&source, out, in, error);
    if (error == NULL && has_known_fault(first, out)) {
        listener_free(out);
        return 0;
    }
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
    if (out->fault != NULL)
        say(first->say, SAY_ERROR, SAY_IN_CONFIG, "%s%s", out->fault,
            problem_defs[PROBLEM_LOGINS_CLOSED].see);
    if (listens) warn_if_unencrypted(first, in, out->profile);
    if (listens) warn_if_too_open(first, out);
    out->next = first->process->sasl;
    first->process->sasl = out;
    return 0;
}

static bool uses_sasl(const struct node_listener *listener)
{
    return listener->protocol == LISTENER_SASL_PLAINTEXT || listener->protocol == LISTENER_SASL_SSL;
}

const char *sasl_node_check(const struct node *node,
                            const struct node_listener *listener,
                            const struct cluster_override *overrides,
                            uint32_t count,
                            struct arena *arena)
{
    if (!uses_sasl(listener)) return NULL;
    struct sasl_listener *trial = listener_new(node, listener);
    if (trial == NULL) return "out of memory";
    struct source source = {
        .node = node, .overrides = overrides, .override_count = count, .settings.say = &silent};
    const char *error = configure(&source, trial, listener, true);
    if (error != NULL)
        error = view_string(view_format(arena, "listener %s: %s", listener->name, error));
    listener_free(trial);
    return error != NULL && is_no_worse(&source, listener) ? NULL : error;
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

/* Other changes wait until the listener opens again, as in Kafka. A removal must not. */
static void withdraw_users(struct node *first, const struct node_listener *in)
{
    struct sasl_listener *known = sasl_node_listener(first->process, view_of_string(in->name));
    known->dynamic = known->dynamic || has_dynamic_sasl(first);
    if (!known->dynamic || !known->profile->enabled[SASL_PLAIN]) return;
    struct sasl_listener *newer = listener_new(first, in);
    if (newer == NULL) return;
    struct source source = {.node = first, .mechanisms = VIEW("PLAIN"), .settings.say = &silent};
    if (open_profile(&source, newer) == NULL)
        sasl_profile_withdraw_users(known->profile, newer->profile);
    listener_free(newer);
}

void sasl_node_follow(struct node *first)
{
    for (uint32_t i = 0; i < first->options.listener_count; i++) {
        const struct node_listener *in = &first->options.listeners[i];
        if (first->listeners[i] == NULL || !uses_sasl(in)) continue;
        if (sasl_node_fault(first->process, in->name) != NULL) (void)add_listener(first, in, true);
        withdraw_users(first, in);
    }
}

/* A broker-only node connects to a listener that it does not have. False: that has no SASL. */
static bool controller_login(const struct node *node, struct node_listener *out)
{
    struct view name = controller_listener(node), protocol = name, item, key, value;
    *out = (struct node_listener){.controller = true};
    (void)snprintf(out->name, sizeof(out->name), "%.*s", VIEW_ARG(name));
    struct view rest = config_list(broker_setting(node, VIEW("listener.security.protocol.map")));
    while (config_list_next(&rest, &item))
        if (config_map_entry(item, &key, &value) && view_is_ignoring_case(key, out->name))
            protocol = value;
    return view_is_ignoring_case(protocol, "SASL_PLAINTEXT") ||
           view_is_ignoring_case(protocol, "SASL_SSL");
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
    struct sasl_listener *trial = listener_new(node, in);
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

enum acl_groups_claim sasl_node_groups_claim(const struct process *process)
{
    enum acl_groups_claim claim = ACL_CLAIM_NO_TOKENS;
    for (const struct sasl_listener *at = process->sasl; at != NULL; at = at->next) {
        if (at->profile == NULL || at->profile->oauth == NULL) continue;
        if (!sasl_profile_has_optional_groups(at->profile)) return ACL_CLAIM_REQUIRED;
        claim = ACL_CLAIM_OPTIONAL;
    }
    return claim;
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
