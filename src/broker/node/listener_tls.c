/* listener_tls.c - see listener_tls.h. */
#include "broker/node/listener_tls.h"

#include <errno.h>
#include <stdio.h>

#include "base/map.h"
#include "broker/broker.h"
#include "broker/node/listening.h"
#include "broker/node/tls_settings.h"
#include "broker/node/tls_watch.h"
#include "core/config.h"
#include "core/step.h"
#include "net/transport/transport.h"

#define EXPIRY_WARNING_MS (30 * INT64_C(86400000))
#define COMMIT_WAIT_MS    30000 /* A validated change may never be stored, as in a dry run. */

static const char self_check_failed[] =
    "brokers with these stores could not connect to each other: ";

/* ---- the table ------------------------------------------------------------------------------- */

static struct tls_table_entry *find(struct tls_table *table, struct view name)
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
                       struct tls_table *out)
{
    *out = (struct tls_table){0};
    for (const struct node_listener *in = listeners; in < listeners + count; in++) {
        if (!listener_uses_tls(in->protocol)) continue;
        struct tls_table_entry *entry = &out->entries[out->count++];
        *entry = (struct tls_table_entry){.sasl = in->protocol == LISTENER_SASL_SSL,
                                          .server = true,
                                          .client = in->inter_broker || in->controller,
                                          .inter_broker = in->inter_broker};
        memcpy(entry->name, in->name, sizeof(entry->name));
    }
    struct view names = config_list(tls_settings_lookup(&(struct tls_source){.node = node},
                                                        "controller.listener.names")),
                name;
    if (!config_list_next(&names, &name) || find(out, name) != NULL ||
        !listener_uses_tls(listening_protocol(node, name)))
        return;
    struct tls_table_entry *entry = &out->entries[out->count++];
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
    const struct tls_table_entry *entry = find(&tls->table, name);
    struct tls_context *context =
        entry == NULL || entry->context == NULL ? NULL : tls_context_hold(entry->context);
    if (any != NULL)
        *any = tls->table.count > (find(&tls->table, VIEW(LISTENER_TLS_CONSOLE)) != NULL);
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

/* A new reference: to `old` if its settings and files are unchanged. NULL: see `error`. */
static struct tls_context *context_of(const struct tls_source *source,
                                      const struct tls_table_entry *entry,
                                      struct tls_context *old,
                                      struct tls_error *error)
{
    struct tls_entry_settings settings = tls_settings_of(source, entry);
    struct tls_context *context = NULL;
    struct arena arena;
    arena_init(&arena, source->node->mem, 0);
    if (tls_settings_resolve(source->node, &settings, &arena, error))
        context = old != NULL && tls_context_is_current(old, &settings.tls)
                      ? tls_context_hold(old)
                      : tls_context_new(&settings.tls, error);
    arena_free(&arena);
    return context;
}

/* A new reference to the context that the entry should have, or NULL and the reason. */
static struct tls_context *load(const struct tls_source *source,
                                const struct tls_table_entry *entry,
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
    tls_settings_explain(entry, &error);
    (void)snprintf(why, LISTENERS_FAULT_BYTES, "listener %s: %s%.370s", entry->name, stage,
                   error.text);
    return tls_context_release(next);
}

struct audit {
    const struct node *node;
    const char *name;
    enum say_level level; /* Of a difference from Kafka. */
};

static void log_finding(void *context, bool differs, const char *text)
{
    const struct audit *audit = context;
    say(audit->node->say, differs ? audit->level : SAY_WARN, SAY_IN_CONFIG, "listener %s: %s",
        audit->name, text);
}

static void log_findings(struct audit audit, const struct tls_context *context)
{
    tls_context_audit(context, &(struct tls_findings){log_finding, &audit});
}

void listener_tls_log_findings(const struct node *node,
                               const char *name,
                               const struct tls_context *context)
{
    log_findings((struct audit){node, name, SAY_WARN}, context);
}

static void log_certificate(const struct node *node, const struct tls_table_entry *entry)
{
    struct tls_certificate about;
    if (!tls_context_certificate(entry->context, &about)) return;
    int64_t left_ms = about.expires_wall_ms - io_wall_ms(node->io);
    say(node->say, left_ms < EXPIRY_WARNING_MS ? SAY_WARN : SAY_INFO, SAY_IN_NET,
        "listener %s: certificate %s (issuer %s, serial %s) %s on %s", entry->name, about.subject,
        about.issuer, about.serial, left_ms < 0 ? "expired" : "expires", about.expires);
}

static void log_loaded(const struct tls_source *source, const struct tls_table_entry *entry)
{
    const struct node *node = source->node;
    struct view auth = tls_settings_lookup(source, "ssl.client.auth");
    if (entry->sasl && !auth.null && !view_is(auth, "none") &&
        tls_settings_of(source, entry).tls.values[TLS_CLIENT_AUTH].null)
        say(node->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: on SASL_SSL, ssl.client.auth applies only with the prefix listener.name.NAME.",
            entry->name);
    listener_tls_log_findings(node, entry->name, entry->context);
    log_certificate(node, entry);
}

/* A location from the metadata log cannot be found or fixed in the configuration file. */
static void log_dynamic_locations(const struct tls_source *source,
                                  const struct tls_table_entry *entry)
{
    static const int locations[] = {TLS_KEYSTORE_LOCATION, TLS_TRUSTSTORE_LOCATION};
    for (size_t i = 0; i < ARRAY_SIZE(locations); i++) {
        char full[TLS_CONFIG_NAME_BYTES];
        const char *name = tls_settings_effective_name(source, entry, locations[i], full);
        if (tls_settings_dynamic(source, view_of_string(name)).null) continue;
        say(source->node->say, SAY_ERROR, SAY_IN_CONFIG,
            "%s is a dynamic config, which overrides the configuration file; put a valid store at that path and start again, or start with `--set dohle.ignored.listener.configs=%s`; `dohle cluster set --broker %d --unset %s` then removes the config",
            name, name, source->node->options.node_id, name);
    }
}

static void replace_table(struct listener_tls *tls, const struct tls_table *next)
{
    struct tls_table old = tls->table;
    pthread_mutex_lock(&tls->lock);
    tls->table = *next;
    pthread_mutex_unlock(&tls->lock);
    for (uint32_t i = 0; i < old.count; i++)
        tls_context_release(old.entries[i].context);
}

/* For an entry that has never had a context. If the static settings have loaded, a dynamic config
 * has added it, and that can be changed only while the node runs. True: logged. */
static bool starts_without(const struct node *node, const struct tls_table_entry *entry)
{
    if (node->process->state != PROCESS_ELECTING || entry->client) return false;
    say(node->say, SAY_ERROR, SAY_IN_CONFIG,
        "listener %s refuses connections until you correct its dynamic configs; `dohle cluster set --broker %d --unset listeners` returns to the listeners of the configuration file",
        entry->name, node->options.node_id);
    return true;
}

static uint32_t settings_hash(const struct tls_source *source, const struct tls_table_entry *entry)
{
    struct tls_settings settings = tls_settings_of(source, entry).tls;
    bool roles[] = {entry->sasl, entry->server, entry->client, entry->inter_broker};
    uint64_t hash = map_hash(0, view_of(roles, sizeof(roles)));
    for (int i = 0; i < TLS_SETTING_COUNT; i++)
        hash = map_hash(hash + settings.values[i].null,
                        settings.values[i].null ? VIEW("") : settings.values[i]);
    return (uint32_t)hash;
}

/* Sets the entry's context. Unless `forced`, one whose settings are the same is left to the watch,
 * so that an unrelated config change does not apply files which the watch has refused. */
static bool load_entry(struct node *first, struct tls_table_entry *entry, bool forced)
{
    struct tls_source source = {.node = first};
    char why[LISTENERS_FAULT_BYTES];
    const struct tls_table_entry *present =
        find(&first->process->tls->table, view_of_string(entry->name));
    struct tls_context *old = current_context(first, view_of_string(entry->name), NULL);
    entry->settings_hash = settings_hash(&source, entry);
    entry->context = old;
    if (!forced && old != NULL && present->settings_hash == entry->settings_hash) return true;
    struct tls_context *next = load(&source, entry, old, why);
    if (next == NULL) {
        say(first->say, SAY_ERROR, SAY_IN_CONFIG, "%s%s", why,
            old != NULL && first->process->state >= PROCESS_SERVING
                ? "; the previous stores stay in use"
                : "");
        if (first->process->state == PROCESS_ELECTING) log_dynamic_locations(&source, entry);
        return old == NULL && starts_without(first, entry);
    }
    entry->context = next;
    if (next != old) log_loaded(&source, entry);
    tls_context_release(old);
    return true;
}

static bool load_all(struct node *first, bool forced)
{
    struct tls_table table;
    bool ok = true;
    list_names(first, first->options.listeners, first->options.listener_count, &table);
    if (tls_settings_console_pem(&(struct tls_source){.node = first}).size > 0)
        table.entries[table.count++] =
            (struct tls_table_entry){.name = LISTENER_TLS_CONSOLE, .server = true};
    for (struct tls_table_entry *entry = table.entries; entry < table.entries + table.count;
         entry++)
        ok = load_entry(first, entry, forced && !tls_settings_is_console(entry)) && ok;
    replace_table(first->process->tls, &table);
    tls_watch_follow(first);
    return ok;
}

int listener_tls_open(struct node *first)
{
    struct process *process = first->process;
    process->tls = mem_get(first->mem, sizeof(*process->tls));
    if (process->tls == NULL) return -ENOMEM;
    pthread_mutex_init(&process->tls->lock, NULL);
    list_init(&process->tls->refusals);
    for (uint32_t i = 0; i < process->shard_count; i++)
        transport_set_tls_provider(process->peers[i]->shard, provide);
    return load_all(first, true) ? 0 : -EINVAL;
}

void listener_tls_follow_variables(struct process *process, const struct properties *unresolved)
{
    if (process->tls != NULL) process->tls->unresolved = unresolved;
}

struct tls_context *listener_tls_static_context(const struct node_options *options,
                                                const struct node_listener *listener)
{
    struct node node = {
        .options = *options, .io = options->io, .mem = io_mem(options->io), .say = options->say};
    struct tls_table_entry entry = {.sasl = listener->protocol == LISTENER_SASL_SSL,
                                    .server = true};
    struct tls_error error;
    memcpy(entry.name, listener->name, sizeof(entry.name));
    struct tls_context *context =
        context_of(&(struct tls_source){.node = &node}, &entry, NULL, &error);
    if (context == NULL)
        say(options->say, SAY_ERROR, SAY_IN_CONFIG, "listener %s: %s", entry.name, error.text);
    return context;
}

/* False: logged. */
static bool trusts_itself(const struct node *node, const struct tls_table_entry *entry)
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
    const struct tls_table *table = &first->process->tls->table;
    if (!load_all(first, true)) return -EINVAL;
    for (uint32_t i = 0; i < table->count; i++)
        if (!trusts_itself(first, &table->entries[i])) return -EINVAL;
    return 0;
}

void listener_tls_audit(struct node *node)
{
    struct tls_source source = {.node = node};
    struct tls_table table;
    bool clients = false;
    list_names(node, node->options.listeners, node->options.listener_count, &table);
    for (struct tls_table_entry *entry = table.entries; entry < table.entries + table.count;
         entry++) {
        char why[LISTENERS_FAULT_BYTES];
        struct view auth = tls_settings_of(&source, entry).tls.values[TLS_CLIENT_AUTH];
        clients = clients || (entry->server && !auth.null && !view_is(auth, "none"));
        entry->context = load(&source, entry, NULL, why);
        if (entry->context == NULL) {
            say(node->say, SAY_ERROR, SAY_IN_CONFIG, "%s", why);
            continue;
        }
        log_findings((struct audit){node, entry->name, SAY_ERROR}, entry->context);
        (void)trusts_itself(node, entry);
        tls_context_release(entry->context);
    }
    if (clients)
        say(node->say, SAY_INFO, SAY_IN_CONFIG,
            "this check cannot see client certificates; unlike Java, OpenSSL rejects those with an RSA key under 2048 bits or a SHA-1 signature");
}

void listener_tls_reload(struct node *first)
{
    int64_t until_ms = atomic_exchange(&first->process->tls->reload_until_ms, 0);
    (void)load_all(first, io_now_ms(first->io) < until_ms);
}

void listener_tls_renew(struct node *first, uint32_t index, struct tls_context *next)
{
    struct listener_tls *tls = first->process->tls;
    struct tls_table_entry *entry = &tls->table.entries[index];
    struct tls_context *old = entry->context;
    pthread_mutex_lock(&tls->lock);
    entry->context = tls_context_hold(next);
    pthread_mutex_unlock(&tls->lock);
    tls_context_release(old);
    tls_watch_follow(first);
    say(first->say, SAY_INFO, SAY_IN_CONFIG, "listener %s: reloaded its changed stores",
        entry->name);
    log_certificate(first, entry);
}

void listener_tls_close(struct node *first)
{
    struct listener_tls *tls = first->process->tls;
    if (tls == NULL) return;
    tls_watch_close(first);
    replace_table(tls, &(struct tls_table){0});
    pthread_mutex_destroy(&tls->lock);
    first->process->tls = mem_put(first->mem, tls, sizeof(*tls));
}

/* ---- validation and monitoring --------------------------------------------------------------- */

static bool changes_only_stores(const struct tls_source *source,
                                const struct tls_table_entry *entry,
                                char why[LISTENERS_FAULT_BYTES])
{
    struct tls_settings before =
        tls_settings_of(&(struct tls_source){.node = source->node}, entry).tls;
    struct tls_settings after = tls_settings_of(source, entry).tls;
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
    struct tls_source source = {node, overrides, count};
    struct tls_table table;
    bool ok = true;
    if (!concerns_tls(overrides, count)) return true;
    list_names(node, set->listeners, set->count, &table);
    for (struct tls_table_entry *entry = table.entries; ok && entry < table.entries + table.count;
         entry++) {
        struct tls_context *old = current_context(node, view_of_string(entry->name), NULL);
        ok = old == NULL || changes_only_stores(&source, entry, why);
        struct tls_context *next = ok ? load(&source, entry, old, why) : NULL;
        ok = next != NULL;
        tls_context_release(next);
        tls_context_release(old);
    }
    if (ok && node->process->tls != NULL)
        node->process->tls->reload_until_ms = io_now_ms(node->io) + COMMIT_WAIT_MS;
    return ok;
}

uint32_t listener_tls_certificates(const struct node *node,
                                   struct listener_certificate out[TLS_TABLE_MAX])
{
    struct listener_tls *tls = node->process->tls;
    uint32_t count = 0;
    if (tls == NULL) return 0;
    pthread_mutex_lock(&tls->lock);
    for (uint32_t i = 0; i < tls->table.count; i++) {
        const struct tls_table_entry *entry = &tls->table.entries[i];
        if (entry->context != NULL &&
            tls_context_certificate(entry->context, &out[count].certificate))
            memcpy(out[count++].listener, entry->name, sizeof(entry->name));
    }
    pthread_mutex_unlock(&tls->lock);
    return count;
}
