/* cache.c - see cache.h: the entries, and who gets the memory.
 *
 * An entry that was used in the last PROTECT_MS is not evicted, so that a download is still there
 * when its reader returns. If that leaves no room, one reader gets priority until its call
 * succeeds: it may exceed the limit, after evicting the excess that its predecessor has left. The
 * others get TIER_BUSY. So somebody always makes progress, whatever the sizes of chunks and
 * batches. */
#include <stdarg.h>
#include <stdio.h>

#include "tier/cache_inside.h"

#define PROTECT_MS    3000
#define EXPIRE_MS     30000
#define FAILURE_MS    250 /* A failure is repeated for so long after its first report. */
#define DOWNLOADS_MAX 128U
#define SPARE_UNIT    (64U * 1024U) /* Smaller blocks come from the heap. */

struct tier_cache *tier_cache_new(const struct tier_cache_options *options)
{
    struct io *io = options->store->io;
    struct tier_cache *cache = mem_get(io_mem(io), sizeof(*cache));
    if (cache == NULL) return NULL;
    cache->options = *options;
    cache->io = io;
    cache->mem = io_mem(io);
    map_init(&cache->entries, cache->mem, io_random(io, IO_RANDOM_HASH));
    list_init(&cache->loading);
    list_init(&cache->recent);
    list_init(&cache->finished);
    return cache;
}

const char *tier_cache_error(const struct tier_cache *cache)
{
    return cache->error;
}

struct tier_cache_counts tier_cache_counts(const struct tier_cache *cache)
{
    return cache->counts;
}

/* ---- buffers --------------------------------------------------------------------------------- */

struct buf *tier_cache_buffer(struct tier_cache *cache, uint32_t size_bytes)
{
    if (size_bytes < SPARE_UNIT) return buf_new(cache->mem, size_bytes);
    for (uint32_t i = 0; i < TIER_SPARES; i++) {
        struct buf *buf = cache->spares[i];
        if (buf == NULL || buf_shared(buf) || buf->size_bytes < size_bytes ||
            buf->size_bytes - size_bytes > MAX(size_bytes / 8, SPARE_UNIT))
            continue;
        cache->spares[i] = NULL;
        return buf;
    }
    return buf_new(cache->mem, (size_bytes + SPARE_UNIT - 1) / SPARE_UNIT * SPARE_UNIT);
}

void tier_cache_spare(struct tier_cache *cache, struct buf *buf)
{
    if (buf == NULL || buf->size_bytes < SPARE_UNIT ||
        buf->size_bytes > cache->options.limit_bytes / TIER_SPARES / 2) {
        buf_release(buf);
        return;
    }
    uint32_t slot = 0;
    while (slot < TIER_SPARES && cache->spares[slot] != NULL)
        slot++;
    if (slot == TIER_SPARES) slot = cache->next_spare++ % TIER_SPARES;
    buf_release(cache->spares[slot]);
    cache->spares[slot] = buf;
}

/* ---- entries --------------------------------------------------------------------------------- */

static struct tier_entry *entry_of(struct list *link)
{
    return container_of(link, struct tier_entry, link);
}

static void entry_charge(struct tier_cache *cache, struct tier_entry *entry, uint64_t bytes)
{
    assert(cache->counts.used_bytes >= entry->charged_bytes);
    cache->counts.used_bytes += sizeof(*entry) + bytes - entry->charged_bytes;
    entry->charged_bytes = sizeof(*entry) + bytes;
}

static void entry_free(struct tier_cache *cache, struct tier_entry *entry)
{
    assert(entry->state != TIER_ENTRY_LOADING);
    map_remove(&cache->entries, &entry->node);
    list_remove(&entry->link);
    cache->counts.used_bytes -= entry->charged_bytes;
    tier_cache_spare(cache, entry->data.buf);
    mem_put(cache->mem, entry->load, sizeof(*entry->load));
    mem_put(cache->mem, entry, sizeof(*entry));
}

static struct tier_entry_key key_of(const struct tier_call *call, const struct tier_want *want)
{
    return (struct tier_entry_key){
        .topic_id = call->ref.partition->topic_id,
        .segment_id = call->ref.segment->id,
        .number = want->number,
        .timestamp_ms = want->timestamp_ms,
        .partition = call->ref.partition->partition,
        .kind = want->kind,
    };
}

static struct tier_entry *entry_find(struct tier_cache *cache, struct tier_entry_key key)
{
    struct map_node *node = map_find(&cache->entries, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct tier_entry, node);
}

static void entry_use(struct tier_cache *cache, struct tier_entry *entry)
{
    entry->used_ms = io_now_ms(cache->io);
    if (entry->state == TIER_ENTRY_LOADING) return;
    list_remove(&entry->link);
    list_append(&cache->recent, &entry->link);
}

/* NULL without memory. */
static struct tier_entry *entry_start(struct tier_call *call, const struct tier_want *want)
{
    struct tier_cache *cache = call->cache;
    struct tier_entry *entry = mem_get(cache->mem, sizeof(*entry));
    if (entry == NULL) return NULL;
    entry->key = key_of(call, want);
    entry->node.key = view_of(&entry->key, sizeof(entry->key));
    if (!map_insert(&cache->entries, &entry->node))
        return mem_put(cache->mem, entry, sizeof(*entry));
    list_append(&cache->loading, &entry->link);
    if (!tier_load_start(call, want, entry)) {
        entry->state = TIER_ENTRY_FAILED;
        entry_free(cache, entry);
        return NULL;
    }
    entry_charge(cache, entry, tier_load_cost(call, want));
    cache->counts.downloads++;
    return entry;
}

void tier_cache_loaded(struct tier_load *load)
{
    struct tier_cache *cache = load->cache;
    struct tier_entry *entry = load->entry;
    assert(entry->state == TIER_ENTRY_LOADING);
    cache->counts.downloads--;
    if (load->result == TIER_OK) {
        entry->data = load->output;
        load->output = (struct tier_bytes){0};
    }
    entry->state = load->result == TIER_OK ? TIER_ENTRY_READY : TIER_ENTRY_FAILED;
    tier_load_release(load);
    if (entry->state == TIER_ENTRY_READY) entry->load = mem_put(cache->mem, load, sizeof(*load));
    entry_charge(cache, entry,
                 entry->data.buf != NULL ? entry->data.buf->size_bytes : sizeof(*load));
    entry_use(cache, entry);
    if (entry->priority_serial == cache->priority_serial) cache->priority_used_ms = entry->used_ms;
    if (entry->demanded && !cache->stopped && cache->options.ready != NULL)
        cache->options.ready(cache->options.context, entry->key.topic_id, entry->key.partition);
}

void tier_cache_finished(struct tier_call *call, const struct tier_cursor *cursor)
{
    struct tier_entry_key key = key_of(call, &(struct tier_want){.kind = TIER_ENTRY_BLOCK});
    key.segment_id = cursor->segment_id;
    for (key.number = cursor->done_first; key.number < cursor->done_end; key.number++) {
        struct tier_entry *entry = entry_find(call->cache, key);
        if (entry == NULL || entry->state != TIER_ENTRY_READY) continue;
        list_remove(&entry->link);
        list_append(&call->cache->finished, &entry->link);
    }
}

/* Drop what is cached of the call's segment. O(entries). */
static void forget_segment(struct tier_call *call, const struct tier_entry *except)
{
    struct tier_cache *cache = call->cache;
    struct list *lists[] = {&cache->recent, &cache->finished};
    for (uint32_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_foreach (link, lists[i]) {
            struct tier_entry *entry = entry_of(link);
            if (entry != except && uuid_equal(entry->key.segment_id, call->ref.segment->id))
                entry_free(cache, entry);
        }
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* Evict unprotected entries until at most `limit_bytes` are in use after adding `bytes`. */
static bool make_room(struct tier_cache *cache, uint64_t bytes, uint64_t limit_bytes)
{
    int64_t protected_ms = io_now_ms(cache->io) - PROTECT_MS;
    while (cache->counts.used_bytes + bytes > limit_bytes) {
        if (!list_empty(&cache->finished))
            entry_free(cache, entry_of(cache->finished.next));
        else if (!list_empty(&cache->recent) &&
                 entry_of(cache->recent.next)->used_ms < protected_ms)
            entry_free(cache, entry_of(cache->recent.next));
        else
            return false;
    }
    return true;
}

/* Whether the reader with priority still waits for a download, or may soon be back. */
static bool priority_is_taken(struct tier_cache *cache)
{
    if (cache->priority_reader == 0) return false;
    if (io_now_ms(cache->io) - cache->priority_used_ms < PROTECT_MS) return true;
    list_foreach (link, &cache->loading)
        if (entry_of(link)->priority_serial == cache->priority_serial) return true;
    return false;
}

/* Whether the call may load `bytes` now. */
static bool admit(struct tier_call *call, uint64_t bytes)
{
    struct tier_cache *cache = call->cache;
    uint64_t limit_bytes = cache->options.limit_bytes;
    if (cache->stopped || cache->counts.downloads >= DOWNLOADS_MAX) return false;
    if (make_room(cache, bytes, limit_bytes)) return true;
    if (cache->priority_reader != call->reader) {
        if (priority_is_taken(cache)) return false;
        cache->priority_reader = call->reader;
        cache->priority_serial++;
        cache->priority_bytes = 0;
    }
    list_foreach (link, &cache->recent) {
        if (cache->counts.used_bytes <= limit_bytes + cache->priority_bytes) break;
        if (entry_of(link)->priority_serial != cache->priority_serial)
            entry_free(cache, entry_of(link));
    }
    cache->priority_bytes += bytes;
    return true;
}

void tier_cache_set_limit(struct tier_cache *cache, uint64_t limit_bytes)
{
    cache->options.limit_bytes = limit_bytes;
    (void)make_room(cache, 0, limit_bytes);
}

static void expire_list(struct tier_cache *cache, struct list *list, int64_t before_ms)
{
    while (!list_empty(list) && entry_of(list->next)->used_ms < before_ms)
        entry_free(cache, entry_of(list->next));
}

/* Free the entries that were last used before this time, and with the last one all else. */
static void expire(struct tier_cache *cache, int64_t before_ms)
{
    expire_list(cache, &cache->finished, before_ms);
    expire_list(cache, &cache->recent, before_ms);
    if (cache->entries.count > 0) return;
    for (uint32_t i = 0; i < TIER_SPARES; i++)
        cache->spares[i] = buf_release(cache->spares[i]);
    cache->cursors = mem_put(cache->mem, cache->cursors, TIER_CURSORS * sizeof(cache->cursors[0]));
}

int64_t tier_cache_expire(struct tier_cache *cache)
{
    int64_t now_ms = io_now_ms(cache->io);
    expire(cache, now_ms - EXPIRE_MS);
    return cache->entries.count == 0 ? INT64_MAX : now_ms + EXPIRE_MS / 4;
}

void tier_cache_stop(struct tier_cache *cache)
{
    cache->stopped = true;
    list_foreach (link, &cache->loading)
        io_object_cancel(cache->options.store->objects, &entry_of(link)->load->get);
}

bool tier_cache_idle(const struct tier_cache *cache)
{
    return list_empty(&cache->loading);
}

void tier_cache_free(struct tier_cache *cache)
{
    if (cache == NULL) return;
    assert(tier_cache_idle(cache));
    expire(cache, INT64_MAX);
    assert(cache->counts.used_bytes == 0);
    map_free(&cache->entries);
    mem_put(cache->mem, cache, sizeof(*cache));
}

/* ---- calls ----------------------------------------------------------------------------------- */

uint64_t tier_cache_reader(const struct remote_partition *partition, int64_t position)
{
    uint64_t parts[4] = {0, 0, (uint64_t)partition->partition, (uint64_t)position};
    memcpy(parts, partition->topic_id.bytes, sizeof(partition->topic_id));
    return map_hash(0, view_of(parts, sizeof(parts))) | UINT64_C(1) << 63;
}

static enum tier_result report(struct tier_call *call, struct tier_entry *entry)
{
    struct tier_cache *cache = call->cache;
    const struct tier_load *load = entry->load;
    const char *verdict = load->result == TIER_E_DAMAGED ? "is damaged" : "cannot be read";
    (void)snprintf(cache->error, sizeof(cache->error), "object \"%s\" %s: %s", load->key, verdict,
                   load->result == TIER_E_MEMORY ? "not enough memory" : load->why);
    if (entry->reported) return load->result;
    entry->reported = true;
    entry_use(cache, entry);
    /* The fault may lie in a manifest that was damaged on its way. */
    if (load->result == TIER_E_DAMAGED) forget_segment(call, entry);
    return load->result;
}

static bool failure_is_over(const struct tier_cache *cache, const struct tier_entry *entry)
{
    int64_t age_ms = io_now_ms(cache->io) - entry->used_ms;
    return !entry->demanded || age_ms >= (entry->reported ? FAILURE_MS : PROTECT_MS);
}

enum tier_result tier_call_get(struct tier_call *call,
                               struct tier_want want,
                               struct tier_bytes *out)
{
    struct tier_cache *cache = call->cache;
    struct tier_entry *entry = entry_find(cache, key_of(call, &want));
    if (entry != NULL && entry->state == TIER_ENTRY_FAILED) {
        if (!failure_is_over(cache, entry)) return report(call, entry);
        entry_free(cache, entry);
        entry = NULL;
    }
    if (entry == NULL && !admit(call, tier_load_cost(call, &want))) return TIER_BUSY;
    if (entry == NULL && (entry = entry_start(call, &want)) == NULL) return TIER_E_MEMORY;
    entry_use(cache, entry);
    entry->demanded = true;
    if (cache->priority_reader == call->reader) {
        entry->priority_serial = cache->priority_serial;
        cache->priority_used_ms = entry->used_ms;
    }
    *out = entry->data;
    return entry->state == TIER_ENTRY_READY ? TIER_OK : TIER_LATER;
}

enum tier_result tier_call_peek(struct tier_call *call,
                                struct tier_want want,
                                bool load,
                                struct tier_bytes *out)
{
    struct tier_cache *cache = call->cache;
    struct tier_entry *entry = entry_find(cache, key_of(call, &want));
    if (entry == NULL && load && !cache->stopped && cache->counts.downloads < DOWNLOADS_MAX / 2 &&
        make_room(cache, tier_load_cost(call, &want), cache->options.limit_bytes / 8 * 7))
        entry = entry_start(call, &want);
    if (entry == NULL || entry->state == TIER_ENTRY_FAILED) return TIER_BUSY;
    entry_use(cache, entry);
    *out = entry->data;
    return entry->state == TIER_ENTRY_READY ? TIER_OK : TIER_LATER;
}

enum tier_result tier_call_damaged(struct tier_call *call,
                                   enum tier_object object,
                                   const char *format,
                                   ...)
{
    struct tier_cache *cache = call->cache;
    char key[IO_OBJECT_KEY_BYTES], why[IO_OBJECT_ERROR_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof(why), format, arguments);
    va_end(arguments);
    tier_format_key(cache->options.store->format, call->ref.partition, call->ref.segment, object,
                    key);
    (void)snprintf(cache->error, sizeof(cache->error), "object \"%s\" is damaged: %s", key, why);
    forget_segment(call, NULL);
    return TIER_E_DAMAGED;
}

enum tier_result tier_call_begin(struct tier_call *call)
{
    struct tier_bytes data;
    enum tier_result result =
        tier_call_get(call, (struct tier_want){.kind = TIER_ENTRY_MANIFEST}, &data);
    if (result != TIER_OK) return result;
    call->manifest = buf_hold(data.buf);
    uint32_t stored = tier_manifest_in(data.buf)->size_bytes;
    uint32_t expected = call->ref.segment->size_bytes;
    if (expected == 0 || stored == expected) return TIER_OK;
    bool aiven = call->cache->options.store->format->layout == TIER_LAYOUT_AIVEN;
    return tier_call_damaged(call, aiven ? TIER_OBJECT_MANIFEST : TIER_OBJECT_LOG,
                             "it gives the segment %u bytes instead of %u", stored, expected);
}

enum tier_result tier_call_end(struct tier_call *call, enum tier_result result)
{
    struct tier_cache *cache = call->cache;
    call->manifest = buf_release(call->manifest);
    if (result == TIER_E_MEMORY)
        (void)snprintf(cache->error, sizeof(cache->error), "not enough memory for a download");
    if (result != TIER_LATER && result != TIER_BUSY && cache->priority_reader == call->reader)
        cache->priority_reader = 0;
    return result;
}

enum tier_result tier_cache_index(struct tier_cache *cache,
                                  struct tier_ref ref,
                                  enum tier_index index,
                                  struct tier_bytes *out)
{
    uint64_t reader = tier_cache_reader(ref.partition, ~ref.segment->offset_first) ^ index;
    struct tier_call call = {.cache = cache, .ref = ref, .reader = reader};
    struct tier_want want = {.kind = TIER_ENTRY_INDEX, .number = index};
    enum tier_result result = tier_call_begin(&call);
    if (result == TIER_OK) result = tier_call_get(&call, want, out);
    if (result != TIER_OK || out->bytes.size == 0)
        *out = (struct tier_bytes){0};
    else
        buf_hold(out->buf);
    return tier_call_end(&call, result);
}

void tier_cache_forget(struct tier_cache *cache, struct tier_ref ref)
{
    forget_segment(&(struct tier_call){.cache = cache, .ref = ref}, NULL);
}

enum tier_result tier_cache_describe(struct tier_cache *cache,
                                     struct tier_ref ref,
                                     struct tier_description *out)
{
    struct remote_segment known = {
        .id = ref.segment->id,
        .offset_first = ref.segment->offset_first,
        .offset_end = INT64_MAX,
        .max_timestamp_ms = -1,
        .custom_metadata = ref.segment->custom_metadata,
    };
    struct tier_call call = {
        .cache = cache, .ref = {ref.partition, &known}
    };
    call.reader = tier_cache_reader(ref.partition, ~known.offset_first);
    enum tier_result result = tier_call_begin(&call);
    if (result != TIER_OK) return tier_call_end(&call, result);
    const struct tier_manifest *manifest = tier_manifest_in(call.manifest);
    out->complete = manifest->described && uuid_equal(manifest->description.id, known.id) &&
                    manifest->description.offset_first == known.offset_first;
    out->segment = out->complete ? manifest->description : known;
    out->segment.size_bytes = manifest->size_bytes;
    out->segment.custom_metadata = VIEW_NULL;
    out->segment.state = REMOTE_COPY_FINISHED;
    out->compressed = manifest->compressed;
    out->encrypted = manifest->encrypted;
    out->stored_bytes = tier_manifest_chunk_at(manifest, manifest->chunk_count);
    out->upload_wall_ms = manifest->upload_wall_ms;
    return tier_call_end(&call, TIER_OK);
}
