/* tls_watch.c - see tls_watch.h. */
#include "broker/node/tls_watch.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/listener_tls.h"
#include "broker/node/revocation.h"
#include "broker/node/tls_settings.h"
#include "broker/security/auth.h"
#include "gen/problems.h"
#include "security/tls/tls_recheck.h"
#include "security/tls/tls_renewal.h"
#include "sys/memory.h"
#include "text/view_text.h"

/* One change often follows another, so the interval then starts short, and grows with each read.
 * With revocation lists it stays short. */
#define SHORT_INTERVAL_MS 1000
#define IDLE_INTERVAL_MS  10000
#define SKIPPED_READS_MAX 5u

enum outcome { UNCHANGED, CHANGING, LOADED, REFUSED };

/* One entry of the table. */
struct slot {
    struct tls_refusal refusal;   /* The shard's own. */
    struct tls_table_entry entry; /* Holds its context. The job only reads it. */

    /* The job's, while it runs. */
    struct tls_entry_settings settings;
    struct tls_role role;
    enum outcome outcome;
    uint8_t digest[TLS_DIGEST_BYTES]; /* Of the last read. */
    uint32_t checks, skips; /* The checks that refused it, and the reads until the next one. */
    uint32_t list_loads;
    bool has_new_lists;
    struct tls_context *next; /* LOADED */
    struct tls_error error;   /* REFUSED, as is `unusable`. */
    bool unusable;
};

struct tls_watch {
    struct authentication_job job;
    bool running;
    int64_t interval_ms, due_ms;
    struct mem mem;
    struct arena arena; /* Of one run. */
    uint32_t count;
    struct slot slots[];
};

static size_t size_of(uint32_t slot_count)
{
    return sizeof(struct tls_watch) + slot_count * sizeof(struct slot);
}

/* ---- the job --------------------------------------------------------------------------------- */

/* `slot->error` has the reason if the settings are not `resolved`. */
static enum outcome load(const struct node *node, struct slot *slot, bool resolved)
{
    const struct tls_settings *settings = &slot->settings.tls;
    uint8_t after[TLS_DIGEST_BYTES];
    struct tls_context *next = resolved ? tls_context_new(settings, &slot->error) : NULL;
    slot->unusable = true;
    if (next == NULL) return REFUSED;
    if (!tls_renewal_digest(next, settings, after) ||
        memcmp(after, slot->digest, sizeof(after)) != 0) {
        tls_context_release(next);
        return CHANGING;
    }
    enum tls_renewal renewal =
        tls_renewal_check(slot->entry.context, next, &slot->role, &slot->error);
    if (renewal != TLS_RENEWAL_SAFE) {
        slot->unusable = renewal == TLS_RENEWAL_UNUSABLE;
        slot->skips = MIN(slot->checks, SKIPPED_READS_MAX); /* A check takes many handshakes. */
        slot->checks++;
        tls_context_release(next);
        return REFUSED;
    }
    listener_tls_log_findings(node, slot->entry.name, next); /* It may read revocation lists. */
    slot->next = next;
    return LOADED;
}

static enum outcome read_stores(const struct node *node, struct slot *slot, struct arena *arena)
{
    uint8_t digest[TLS_DIGEST_BYTES] = {0};
    bool resolved = tls_settings_resolve(node, &slot->settings, arena, &slot->error);
    if (resolved && tls_renewal_digest(slot->entry.context, &slot->settings.tls, digest))
        return UNCHANGED;
    bool settled = slot->outcome != UNCHANGED && memcmp(digest, slot->digest, sizeof(digest)) == 0;
    memcpy(slot->digest, digest, sizeof(digest));
    if (!settled) {
        slot->checks = slot->skips = 0;
        return CHANGING;
    }
    if (slot->skips == 0) return load(node, slot, resolved);
    slot->skips--;
    return REFUSED;
}

static void job_run(struct authentication_job *job)
{
    struct tls_watch *watch = container_of(job, struct tls_watch, job);
    for (struct slot *slot = watch->slots; slot < watch->slots + watch->count; slot++) {
        if (slot->entry.context == NULL) continue;
        uint32_t loads = tls_recheck_refresh_lists(slot->entry.context);
        slot->has_new_lists = loads != slot->list_loads;
        slot->list_loads = loads;
        slot->outcome = read_stores(node_of(job->shard), slot, &watch->arena);
    }
}

/* ---- its results ----------------------------------------------------------------------------- */

static bool is_refused(const struct slot *slot)
{
    return slot->refusal.text[0] != '\0';
}

static void end_refusal(struct slot *slot)
{
    if (is_refused(slot)) list_remove(&slot->refusal.link);
    slot->refusal.text[0] = '\0';
}

static void refuse(struct node *first, struct slot *slot)
{
    struct tls_refusal *refusal = &slot->refusal;
    char text[sizeof(refusal->text)];
    tls_settings_explain(&slot->entry, &slot->error);
    (void)snprintf(text, sizeof(text), "listener %s: %s; the previous stores stay in use",
                   slot->entry.name, slot->error.text);
    refusal->unusable = slot->unusable;
    if (strcmp(text, refusal->text) == 0) return;
    if (!is_refused(slot)) list_append(&first->process->tls->refusals, &refusal->link);
    memcpy(refusal->text, text, sizeof(text));
    say(first->say, SAY_WARN, SAY_IN_CONFIG, "%s" SEE_TLS_STORE_REFUSED, text);
}

/* False: a config change has replaced what the slot was read for. */
static bool is_current(const struct tls_table *table, uint32_t index, const struct slot *slot)
{
    return index < table->count && table->entries[index].context == slot->entry.context &&
           table->entries[index].settings_hash == slot->entry.settings_hash;
}

/* Returns whether the open connections must be checked again. */
static bool apply(struct node *first, uint32_t index, struct slot *slot)
{
    if (slot->outcome == REFUSED) refuse(first, slot);
    if (slot->outcome == UNCHANGED && is_refused(slot)) {
        say(first->say, SAY_INFO, SAY_IN_CONFIG,
            "listener %s: the files match the stores in use again", slot->entry.name);
        end_refusal(slot);
    }
    if (slot->outcome == LOADED) listener_tls_renew(first, index, slot->next);
    return slot->outcome == LOADED || slot->has_new_lists;
}

static void job_done(struct authentication_job *job)
{
    struct tls_watch *watch = container_of(job, struct tls_watch, job);
    struct node *first = node_of(job->shard);
    bool recheck = false, soon = false;
    for (uint32_t i = 0; i < watch->count; i++) {
        struct slot *slot = &watch->slots[i];
        if (slot->entry.context == NULL) continue;
        soon = soon || slot->outcome == CHANGING || tls_recheck_has_lists(slot->entry.context);
        if (!process_closing(first->process) && is_current(&first->process->tls->table, i, slot))
            recheck = apply(first, i, slot) || recheck;
        slot->next = tls_context_release(slot->next);
    }
    arena_free(&watch->arena);
    watch->running = false;
    watch->interval_ms = MIN((soon ? 0 : watch->interval_ms) + SHORT_INTERVAL_MS, IDLE_INTERVAL_MS);
    watch->due_ms = io_now_ms(first->io) + watch->interval_ms;
    if (recheck) revocation_follow_listeners(first);
}

/* ---- scheduling ------------------------------------------------------------------------------ */

static struct tls_role role_of(const struct node *first,
                               const struct tls_table_entry *entry,
                               struct arena *arena)
{
    const struct node_options *options = &first->options;
    const char *host = "";
    for (uint32_t i = 0; i < options->listener_count; i++)
        if (strcmp(options->listeners[i].name, entry->name) == 0)
            host = options->listeners[i].advertised_host;
    return (struct tls_role){view_string(view_copy(arena, view_of_string(host))), entry->server,
                             entry->client, !entry->sasl && auth_enabled(first)};
}

/* Copies what the job reads, because the image and the listeners may change while it runs. */
static void prepare(struct node *first, struct tls_watch *watch, uint32_t index)
{
    const struct tls_table *table = &first->process->tls->table;
    struct slot *slot = &watch->slots[index];
    if (slot->entry.context == NULL || !is_current(table, index, slot)) {
        end_refusal(slot);
        tls_context_release(slot->entry.context);
        *slot = (struct slot){.entry = table->entries[index]};
        if (slot->entry.context != NULL) tls_context_hold(slot->entry.context);
    }
    slot->role = role_of(first, &slot->entry, &watch->arena);
    slot->settings = tls_settings_of(&(struct tls_source){.node = first}, &slot->entry);
    for (int i = 0; i < TLS_SETTING_COUNT; i++)
        slot->settings.tls.values[i] = view_copy(&watch->arena, slot->settings.tls.values[i]);
}

/* NULL: no memory. */
static struct tls_watch *open_watch(struct node *first, uint32_t count)
{
    struct tls_watch *watch = mem_get(first->mem, size_of(count));
    if (watch == NULL) return NULL;
    watch->job = (struct authentication_job){
        .shard = first->shard, .peer_hash = UINT64_MAX, .run = job_run, .done = job_done};
    watch->due_ms = io_now_ms(first->io) + SHORT_INTERVAL_MS;
    watch->count = count;
    memory_init(&watch->mem, 0);
    return watch;
}

int64_t tls_watch_turn(struct node *first)
{
    struct process *process = first->process;
    struct listener_tls *tls = process->tls;
    if (tls == NULL || process->state < PROCESS_ELECTING || process_closing(process) ||
        (tls->watch != NULL && tls->watch->running))
        return INT64_MAX;
    if (tls->watch != NULL && tls->watch->count != tls->table.count) tls_watch_close(first);
    if (tls->table.count == 0) return INT64_MAX;
    if (tls->watch == NULL) tls->watch = open_watch(first, tls->table.count);
    struct tls_watch *watch = tls->watch;
    int64_t now_ms = io_now_ms(first->io);
    if (watch == NULL) return now_ms + IDLE_INTERVAL_MS;
    if (now_ms < watch->due_ms) return watch->due_ms;
    arena_init(&watch->arena, &watch->mem, 0);
    for (uint32_t i = 0; i < watch->count; i++)
        prepare(first, watch, i);
    if (watch->arena.failed) {
        arena_free(&watch->arena);
        return watch->due_ms = now_ms + IDLE_INTERVAL_MS;
    }
    watch->running = true;
    /* Not on the lanes of handshakes, which a file that hangs would stop. */
    authentication_submit(&watch->job, IO_COMPUTE_NETWORK);
    return INT64_MAX;
}

void tls_watch_follow(struct node *first)
{
    struct listener_tls *tls = first->process->tls;
    for (uint32_t i = 0; tls->watch != NULL && i < tls->watch->count; i++)
        if (!is_current(&tls->table, i, &tls->watch->slots[i])) end_refusal(&tls->watch->slots[i]);
}

void tls_watch_close(struct node *first)
{
    struct listener_tls *tls = first->process->tls;
    struct tls_watch *watch = tls->watch;
    if (watch == NULL) return;
    for (struct slot *slot = watch->slots; slot < watch->slots + watch->count; slot++) {
        end_refusal(slot);
        tls_context_release(slot->entry.context);
    }
    tls->watch = mem_put(first->mem, watch, size_of(watch->count));
}
