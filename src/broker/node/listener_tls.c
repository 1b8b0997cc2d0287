/* listener_tls.c - see listener_tls.h. */
#include "broker/node/listener_tls.h"

#include <ctype.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/listening.h"
#include "broker/security/config_variables.h"
#include "core/config.h"
#include "core/step.h"
#include "net/transport/transport.h"
#include "security/providers.h"
#include "security/tls/tls_recheck.h"

#define CONFIG_NAME_BYTES (NODE_NAME_BYTES + 64)
#define EXPIRY_WARNING_MS (30 * INT64_C(86400000))

static const char self_check_failed[] =
    "brokers with these stores could not connect to each other: ";

struct entry {
    char name[NODE_NAME_BYTES];
    struct tls_context *context;
    bool sasl, server, client, inter_broker;
};

struct table {
    struct entry entries[LISTENER_TLS_MAX];
    uint32_t count;
};

struct listener_tls {
    pthread_mutex_t lock; /* Guards `table`, which only the first shard replaces. */
    struct table table;
};

/* The node's configuration, or what it would be with `overrides`. */
struct source {
    struct node *node;
    const struct cluster_override *overrides;
    uint32_t override_count;
};

/* ---- settings -------------------------------------------------------------------------------- */

static struct view dynamic_value(const struct source *source, struct view name)
{
    struct view value = listening_dynamic_setting(source->node, name);
    for (uint32_t i = 0; i < source->override_count; i++)
        if (view_equal(source->overrides[i].name, name)) value = source->overrides[i].value;
    return value;
}

static struct view lookup(const struct source *source, const char *text)
{
    const struct node_options *options = &source->node->options;
    struct view name = view_of_string(text), value = dynamic_value(source, name);
    if (value.null) value = options->setting(options->setting_context, name);
    return value.null ? value : config_trim(value);
}

struct entry_settings {
    struct tls_settings tls;
    bool variable[TLS_SETTING_COUNT]; /* A dynamic config with a config provider variable. */
};

/* The config that applies to the entry: with the listener prefix, in `full`, or without it. */
static const char *effective_name(const struct source *source,
                                  const struct entry *entry,
                                  int setting,
                                  char full[CONFIG_NAME_BYTES])
{
    (void)snprintf(full, CONFIG_NAME_BYTES, "listener.name.%s.%s", entry->name,
                   tls_setting_name(setting));
    for (char *c = full; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    /* On SASL_SSL, Kafka reads ssl.client.auth only with the listener prefix. */
    if (entry->sasl && setting == TLS_CLIENT_AUTH) return full;
    return lookup(source, full).null ? tls_setting_name(setting) : full;
}

static struct entry_settings settings_of(const struct source *source, const struct entry *entry)
{
    struct entry_settings settings = {
        .tls = {.io = source->node->io,
                .say = source->node->say,
                .server = entry->server,
                .client = entry->client}
    };
    for (int i = 0; i < TLS_SETTING_COUNT; i++) {
        char full[CONFIG_NAME_BYTES];
        const char *name = effective_name(source, entry, i, full);
        settings.tls.values[i] = lookup(source, name);
        settings.variable[i] = providers_has_variable(dynamic_value(source, view_of_string(name)));
    }
    return settings;
}

static struct entry *find(struct table *table, struct view name)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (strlen(table->entries[i].name) == name.size &&
            strncasecmp(table->entries[i].name, (const char *)name.data, name.size) == 0)
            return &table->entries[i];
    return NULL;
}

/* The listener names that use TLS, without contexts. */
static void list_names(struct node *node,
                       const struct node_listener *listeners,
                       uint32_t count,
                       struct table *out)
{
    *out = (struct table){0};
    for (const struct node_listener *in = listeners; in < listeners + count; in++) {
        if (!listener_uses_tls(in->protocol)) continue;
        struct entry *entry = &out->entries[out->count++];
        *entry = (struct entry){.sasl = in->protocol == LISTENER_SASL_SSL,
                                .server = true,
                                .client = in->inter_broker || in->controller,
                                .inter_broker = in->inter_broker};
        memcpy(entry->name, in->name, sizeof(entry->name));
    }
    struct view names = config_list(
                    lookup(&(struct source){.node = node}, "controller.listener.names")),
                name;
    if (!config_list_next(&names, &name) || find(out, name) != NULL ||
        !listener_uses_tls(listening_protocol(node, name)))
        return;
    struct entry *entry = &out->entries[out->count++];
    entry->client = true;
    (void)snprintf(entry->name, sizeof(entry->name), "%.*s", (int)name.size,
                   (const char *)name.data);
}

/* ---- contexts -------------------------------------------------------------------------------- */

/* A new reference, or NULL. */
static struct tls_context *current_context(const struct node *node, struct view name, bool *any)
{
    struct listener_tls *tls = node->process->tls;
    if (tls == NULL) return NULL; /* In `dohle check migration`. */
    pthread_mutex_lock(&tls->lock);
    const struct entry *entry = find(&tls->table, name);
    struct tls_context *context =
        entry == NULL || entry->context == NULL ? NULL : tls_context_hold(entry->context);
    if (any != NULL) *any = tls->table.count > 0;
    pthread_mutex_unlock(&tls->lock);
    return context;
}

/* A node that uses TLS never falls back to plaintext for a name it does not know. */
static bool provide(struct shard *shard, struct view listener, struct tls_context **out)
{
    bool any = true;
    *out = current_context(node_of(shard), listener, &any);
    if (*out != NULL || !any) return true;
    int protocol = listening_protocol(node_of(shard), listener);
    return protocol >= 0 && !listener_uses_tls(protocol);
}

static bool resolve_variables(const struct node *node,
                              struct entry_settings *settings,
                              struct arena *arena,
                              struct tls_error *error)
{
    for (int i = 0; i < TLS_SETTING_COUNT; i++) {
        if (!settings->variable[i]) continue;
        struct view *value = &settings->tls.values[i];
        const char *name = tls_setting_name(i);
        const char *reason = config_variables_resolve(node, arena, view_of_string(name), value);
        if (reason != NULL) {
            (void)snprintf(error->text, sizeof(error->text), "%s: %s", name, reason);
            return false;
        }
        *value = config_trim(*value);
    }
    settings->tls.hide_locations =
        settings->variable[TLS_KEYSTORE_LOCATION] || settings->variable[TLS_TRUSTSTORE_LOCATION];
    return true;
}

/* A new reference: to `old` if its settings and files are unchanged. NULL: see `error`. */
static struct tls_context *context_of(const struct source *source,
                                      const struct entry *entry,
                                      struct tls_context *old,
                                      struct tls_error *error)
{
    struct entry_settings settings = settings_of(source, entry);
    struct tls_context *context = NULL;
    struct arena arena;
    arena_init(&arena, source->node->mem, 0);
    if (resolve_variables(source->node, &settings, &arena, error) &&
        tls_settings_apply_java(&settings.tls, &arena, error))
        context = old != NULL && tls_context_is_current(old, &settings.tls)
                      ? tls_context_hold(old)
                      : tls_context_new(&settings.tls, error);
    arena_free(&arena);
    return context;
}

/* A new reference to the context that the entry should have, or NULL and the reason. */
static struct tls_context *load(const struct source *source,
                                const struct entry *entry,
                                struct tls_context *old,
                                char why[LISTENERS_FAULT_BYTES])
{
    struct tls_error error;
    const char *stage = "";
    struct tls_context *next = context_of(source, entry, old, &error);
    if (old != NULL && next == old) return next;
    /* Stored dynamic settings may be several rotations ahead of the static ones. */
    if (source->node->process->state < PROCESS_SERVING) old = NULL;
    bool ok = next != NULL && (old == NULL || tls_context_may_replace(old, next, &error));
    if (ok && old != NULL && entry->inter_broker) {
        stage = self_check_failed;
        ok = tls_context_can_connect(next, next, &error);
        /* Stores that no longer work, such as an expired certificate, may be replaced freely. */
        if (ok && tls_context_can_connect(old, old, &error))
            ok = tls_context_can_connect(old, next, &error) &&
                 tls_context_can_connect(next, old, &error);
    }
    if (ok) return next;
    (void)snprintf(why, LISTENERS_FAULT_BYTES, "listener %s: %s%.370s", entry->name, stage,
                   error.text);
    return tls_context_release(next);
}

struct audit {
    const struct node *node;
    const struct entry *entry;
    enum say_level level; /* Of a difference from Kafka. */
};

static void log_finding(void *context, bool differs, const char *text)
{
    const struct audit *audit = context;
    say(audit->node->say, differs ? audit->level : SAY_WARN, SAY_IN_CONFIG, "listener %s: %s",
        audit->entry->name, text);
}

static void log_findings(const struct node *node, const struct entry *entry, enum say_level level)
{
    struct audit audit = {node, entry, level};
    tls_context_audit(entry->context, &(struct tls_findings){log_finding, &audit});
}

static void log_loaded(const struct source *source, const struct entry *entry)
{
    const struct node *node = source->node;
    struct tls_certificate about;
    struct view auth = lookup(source, "ssl.client.auth");
    if (entry->sasl && !auth.null && !view_is(auth, "none") &&
        settings_of(source, entry).tls.values[TLS_CLIENT_AUTH].null)
        say(node->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: on SASL_SSL, ssl.client.auth applies only with the prefix listener.name.NAME.",
            entry->name);
    log_findings(node, entry, SAY_WARN);
    if (!tls_context_certificate(entry->context, &about)) return;
    int64_t left_ms = about.expires_wall_ms - io_wall_ms(node->io);
    say(node->say, left_ms < EXPIRY_WARNING_MS ? SAY_WARN : SAY_INFO, SAY_IN_NET,
        "listener %s: certificate %s (issuer %s, serial %s) %s on %s", entry->name, about.subject,
        about.issuer, about.serial, left_ms < 0 ? "expired" : "expires", about.expires);
}

/* A location from the metadata log cannot be found or fixed in the configuration file. */
static void log_dynamic_locations(const struct source *source, const struct entry *entry)
{
    static const int locations[] = {TLS_KEYSTORE_LOCATION, TLS_TRUSTSTORE_LOCATION};
    for (size_t i = 0; i < ARRAY_SIZE(locations); i++) {
        char full[CONFIG_NAME_BYTES];
        const char *name = effective_name(source, entry, locations[i], full);
        if (dynamic_value(source, view_of_string(name)).null) continue;
        say(source->node->say, SAY_ERROR, SAY_IN_CONFIG,
            "%s is a dynamic config, which overrides the configuration file; put a valid store at that path and start again, or start with `--set dohle.ignored.listener.configs=%s`; `dohle cluster set --broker %d --unset %s` then removes the config",
            name, name, source->node->options.node_id, name);
    }
}

static void replace_table(struct listener_tls *tls, const struct table *next)
{
    struct table old = tls->table;
    pthread_mutex_lock(&tls->lock);
    tls->table = *next;
    pthread_mutex_unlock(&tls->lock);
    for (uint32_t i = 0; i < old.count; i++)
        tls_context_release(old.entries[i].context);
}

/* For an entry that has never had a context. If the static settings have loaded, a dynamic config
 * has added it, and that can be changed only while the node runs. True: logged. */
static bool starts_without(const struct node *node, const struct entry *entry)
{
    if (node->process->state != PROCESS_ELECTING || entry->client) return false;
    say(node->say, SAY_ERROR, SAY_IN_CONFIG,
        "listener %s refuses connections until you correct its dynamic configs; `dohle cluster set --broker %d --unset listeners` returns to the listeners of the configuration file",
        entry->name, node->options.node_id);
    return true;
}

static bool load_all(struct node *first)
{
    struct source source = {.node = first};
    struct table table;
    bool ok = true;
    list_names(first, first->options.listeners, first->options.listener_count, &table);
    for (struct entry *entry = table.entries; entry < table.entries + table.count; entry++) {
        char why[LISTENERS_FAULT_BYTES];
        struct tls_context *old = current_context(first, view_of_string(entry->name), NULL);
        entry->context = load(&source, entry, old, why);
        if (entry->context == NULL) {
            say(first->say, SAY_ERROR, SAY_IN_CONFIG, "%s%s", why,
                old != NULL && first->process->state >= PROCESS_SERVING
                    ? "; the previous stores stay in use"
                    : "");
            if (first->process->state == PROCESS_ELECTING) log_dynamic_locations(&source, entry);
            entry->context = old;
            if (old != NULL || !starts_without(first, entry)) ok = false;
            continue;
        }
        if (entry->context != old) log_loaded(&source, entry);
        tls_context_release(old);
    }
    replace_table(first->process->tls, &table);
    return ok;
}

int listener_tls_open(struct node *first)
{
    struct process *process = first->process;
    process->tls = mem_get(first->mem, sizeof(*process->tls));
    if (process->tls == NULL) return -ENOMEM;
    pthread_mutex_init(&process->tls->lock, NULL);
    for (uint32_t i = 0; i < process->shard_count; i++)
        transport_set_tls_provider(process->peers[i]->shard, provide);
    return load_all(first) ? 0 : -EINVAL;
}

struct tls_context *listener_tls_static_context(const struct node_options *options,
                                                const struct node_listener *listener)
{
    struct node node = {
        .options = *options, .io = options->io, .mem = io_mem(options->io), .say = options->say};
    struct entry entry = {.sasl = listener->protocol == LISTENER_SASL_SSL, .server = true};
    struct tls_error error;
    memcpy(entry.name, listener->name, sizeof(entry.name));
    struct tls_context *context = context_of(&(struct source){.node = &node}, &entry, NULL, &error);
    if (context == NULL)
        say(options->say, SAY_ERROR, SAY_IN_CONFIG, "listener %s: %s", entry.name, error.text);
    return context;
}

/* False: logged. */
static bool trusts_itself(const struct node *node, const struct entry *entry)
{
    struct tls_error error;
    if (!entry->inter_broker || tls_context_can_connect(entry->context, entry->context, &error))
        return true;
    say(node->say, SAY_ERROR, SAY_IN_CONFIG,
        "listener %s: %s%s; check ssl.truststore.location, ssl.keystore.location and, if it is set, dohle.ssl.crl.location",
        entry->name, self_check_failed, error.text);
    return false;
}

int listener_tls_start(struct node *first)
{
    const struct table *table = &first->process->tls->table;
    if (!load_all(first)) return -EINVAL;
    for (uint32_t i = 0; i < table->count; i++)
        if (!trusts_itself(first, &table->entries[i])) return -EINVAL;
    return 0;
}

void listener_tls_audit(struct node *node)
{
    struct source source = {.node = node};
    struct table table;
    bool clients = false;
    list_names(node, node->options.listeners, node->options.listener_count, &table);
    for (struct entry *entry = table.entries; entry < table.entries + table.count; entry++) {
        char why[LISTENERS_FAULT_BYTES];
        struct view auth = settings_of(&source, entry).tls.values[TLS_CLIENT_AUTH];
        clients = clients || (entry->server && !auth.null && !view_is(auth, "none"));
        entry->context = load(&source, entry, NULL, why);
        if (entry->context == NULL) {
            say(node->say, SAY_ERROR, SAY_IN_CONFIG, "%s", why);
            continue;
        }
        log_findings(node, entry, SAY_ERROR);
        (void)trusts_itself(node, entry);
        tls_context_release(entry->context);
    }
    if (clients)
        say(node->say, SAY_INFO, SAY_IN_CONFIG,
            "this check cannot see client certificates; unlike Java, OpenSSL rejects those with an RSA key under 2048 bits or a SHA-1 signature");
}

void listener_tls_reload(struct node *first)
{
    (void)load_all(first);
}

bool listener_tls_has_lists(const struct node *first)
{
    const struct listener_tls *tls = first->process->tls;
    for (uint32_t i = 0; tls != NULL && i < tls->table.count; i++) {
        const struct entry *entry = &tls->table.entries[i];
        if (entry->context != NULL && tls_recheck_has_lists(entry->context)) return true;
    }
    return false;
}

uint32_t listener_tls_refresh_lists(const struct node *node)
{
    struct listener_tls *tls = node->process->tls;
    struct tls_context *contexts[LISTENER_TLS_MAX];
    uint32_t count = 0, loads = 0;
    pthread_mutex_lock(&tls->lock);
    for (uint32_t i = 0; i < tls->table.count; i++)
        if (tls->table.entries[i].context != NULL)
            contexts[count++] = tls_context_hold(tls->table.entries[i].context);
    pthread_mutex_unlock(&tls->lock);
    for (uint32_t i = 0; i < count; i++) {
        loads += tls_recheck_refresh_lists(contexts[i]);
        tls_context_release(contexts[i]);
    }
    return loads;
}

void listener_tls_close(struct node *first)
{
    struct listener_tls *tls = first->process->tls;
    if (tls == NULL) return;
    replace_table(tls, &(struct table){0});
    pthread_mutex_destroy(&tls->lock);
    first->process->tls = mem_put(first->mem, tls, sizeof(*tls));
}

/* ---- validation and monitoring --------------------------------------------------------------- */

static bool changes_only_stores(const struct source *source,
                                const struct entry *entry,
                                char why[LISTENERS_FAULT_BYTES])
{
    struct tls_settings before = settings_of(&(struct source){.node = source->node}, entry).tls;
    struct tls_settings after = settings_of(source, entry).tls;
    for (int i = TLS_RELOADABLE_COUNT; i < TLS_SETTING_COUNT; i++) {
        if (before.values[i].null == after.values[i].null &&
            view_equal(before.values[i], after.values[i]))
            continue;
        (void)snprintf(
            why, LISTENERS_FAULT_BYTES,
            "%s cannot be changed dynamically for the existing listener %.64s; change the configuration file and restart, or add a new listener",
            tls_setting_name(i), entry->name);
        return false;
    }
    return true;
}

static bool concerns_tls(const struct cluster_override *overrides, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct view name = config_without_listener(overrides[i].name);
        if (view_is(name, "listeners") || view_is(name, tls_setting_name(TLS_CRL_LOCATION)) ||
            (name.size > 4 && memcmp(name.data, "ssl.", 4) == 0))
            return true;
    }
    return false;
}

bool listener_tls_validate(struct node *node,
                           const struct listeners_set *set,
                           const struct cluster_override *overrides,
                           uint32_t count,
                           char why[LISTENERS_FAULT_BYTES])
{
    struct source source = {node, overrides, count};
    struct table table;
    bool ok = true;
    if (!concerns_tls(overrides, count)) return true;
    list_names(node, set->listeners, set->count, &table);
    for (struct entry *entry = table.entries; ok && entry < table.entries + table.count; entry++) {
        struct tls_context *old = current_context(node, view_of_string(entry->name), NULL);
        ok = old == NULL || changes_only_stores(&source, entry, why);
        struct tls_context *next = ok ? load(&source, entry, old, why) : NULL;
        ok = next != NULL;
        tls_context_release(next);
        tls_context_release(old);
    }
    return ok;
}

uint32_t listener_tls_certificates(const struct node *node,
                                   struct listener_certificate out[LISTENER_TLS_MAX])
{
    struct listener_tls *tls = node->process->tls;
    uint32_t count = 0;
    if (tls == NULL) return 0;
    pthread_mutex_lock(&tls->lock);
    for (uint32_t i = 0; i < tls->table.count; i++) {
        const struct entry *entry = &tls->table.entries[i];
        if (entry->context != NULL &&
            tls_context_certificate(entry->context, &out[count].certificate))
            memcpy(out[count++].listener, entry->name, sizeof(entry->name));
    }
    pthread_mutex_unlock(&tls->lock);
    return count;
}
