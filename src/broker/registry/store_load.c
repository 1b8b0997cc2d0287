/* store_load.c - the job that applies fetched batches to the image. */
#include "broker/registry/record_json.h"
#include "broker/registry/store_inside.h"
#include "log/log_heal.h"
#include "record/batch.h"
#include "record/legacy.h"

#define LOGGED_SUBJECTS_MAX 1000U

struct loading {
    struct registry_store *store;
    struct json_tokener *tokener;
    struct compress_work work;
    struct arena scratch;
    bool froze_context; /* A record has made a context read-only. */
};

static bool is_read_only(enum registry_mode mode)
{
    return mode == REGISTRY_READONLY || mode == REGISTRY_READONLY_OVERRIDE;
}

/* A record does not say who wrote it, so an administrator has to judge the exemptions that come
 * from earlier releases and from other registries. */
static void log_exempt_subjects(const struct registry_store *store)
{
    uint32_t count = 0;
    char name[512];
    map_foreach (node, &store->image.subjects) {
        const struct registry_settings *own =
            container_of(node, struct registry_subject, by_name)->settings;
        const struct registry_settings *scopes[REGISTRY_SCOPES];
        enum registry_mode wider = REGISTRY_MODE_UNSET;
        if (own == NULL || own->mode != REGISTRY_READWRITE || own->mode_yields ||
            registry_name_split(node->key).local.size == 0)
            continue;
        registry_scopes(&store->image, node->key, scopes);
        for (size_t i = 1; i < REGISTRY_SCOPES && wider == REGISTRY_MODE_UNSET; i++)
            if (scopes[i] != NULL) wider = scopes[i]->mode;
        if (!is_read_only(wider) || ++count > LOGGED_SUBJECTS_MAX) continue;
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: \"%s\" is exempt from read-only mode, because its own mode is "
            "READWRITE; to end that, run `dohle schema mode SUBJECT --to READONLY`",
            say_bytes(node->key, name, sizeof(name)));
    }
    if (count > LOGGED_SUBJECTS_MAX)
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: %u more subjects are exempt from read-only mode",
            count - LOGGED_SUBJECTS_MAX);
}

static void watch_attempt(struct store_attempt *attempt, const struct record *record)
{
    if (attempt->seen_count == attempt->count ||
        record->offset != attempt->offset + attempt->seen_count)
        return;
    attempt->seen_count++;
    attempt->seen_hash = store_hash(attempt->seen_hash, record->key, record->value);
}

static void count_skipped(struct registry_store *store, int64_t offset)
{
    struct store_load *load = &store->reader.load;
    if (load->skipped_count++ == 0) load->skipped_offset = offset;
}

static enum store_load_result apply_record(struct loading *loading, const struct record *raw)
{
    struct registry_store *store = loading->store;
    struct registry_record record;
    if (mem_used(store->image.mem) > store->image_max_bytes && !raw->value.null) return LOAD_FULL;
    arena_reset(&loading->scratch);
    enum record_json_result decoded =
        record_json_decode(loading->tokener, raw->key, raw->value, &loading->scratch, &record);
    if (decoded == RECORD_JSON_NO_MEMORY) return LOAD_NO_MEMORY;
    if (decoded == RECORD_JSON_ID_ONLY &&
        !registry_image_reserve_id(&store->image, record.subject, record.id))
        return LOAD_NO_MEMORY;
    record.timestamp_ms = raw->timestamp_ms;
    enum registry_applied applied = decoded == RECORD_JSON_OK
                                        ? registry_image_apply(&store->image, &record)
                                        : REGISTRY_ID_TAKEN;
    if (applied == REGISTRY_NO_MEMORY) return LOAD_NO_MEMORY;
    if (applied != REGISTRY_APPLIED) count_skipped(store, raw->offset);
    if (applied == REGISTRY_APPLIED && record.kind == REGISTRY_MODE && is_read_only(record.mode) &&
        registry_name_split(record.subject).local.size == 0)
        loading->froze_context = true;
    watch_attempt(&store->attempt, raw);
    store->position.next_offset = raw->offset + 1;
    return LOAD_OK;
}

/* A malformed batch (record/README.md) counts as far as it can be read. */
static enum store_load_result apply_records(struct loading *loading,
                                            const struct batch_header *header,
                                            struct view bytes)
{
    struct record_iter records;
    struct legacy_iter messages; /* The topic of an old cluster can have formats 0 and 1. */
    struct record record;
    enum store_load_result result = LOAD_OK;
    bool old = header->magic < 2;
    if (old)
        legacy_iter_begin(&messages, &loading->work, bytes);
    else
        record_iter_begin(&records, &loading->work, header, bytes);
    while (result == LOAD_OK &&
           (old ? legacy_next(&messages, &record) : record_next(&records, &record)))
        if (record.offset >= loading->store->position.next_offset)
            result = apply_record(loading, &record);
    enum record_fault fault = old ? legacy_iter_end(&messages) : record_iter_end(&records);
    if (result != LOAD_OK || fault == RECORD_OK) return result;
    if (fault == RECORD_MEMORY) return LOAD_NO_MEMORY;
    count_skipped(loading->store, header->base_offset);
    return LOAD_OK;
}

static enum store_load_result apply_batch(struct loading *loading,
                                          const struct batch_header *header,
                                          struct view bytes)
{
    struct store_position *position = &loading->store->position;
    if (!batch_crc_valid(header, bytes)) return LOAD_CORRUPT;
    if (batch_last_offset(header) < position->next_offset) return LOAD_OK;
    /* Compaction has overtaken this node, and may have removed a tombstone that it needs. */
    if (position->loaded && header->magic == 2 &&
        (header->base_offset > position->next_offset ||
         header->record_count != (int64_t)header->last_offset_delta + 1))
        return LOAD_GAP;
    if (log_heal_is_filler(header) &&
        !registry_skip_ids(&loading->store->image, (int64_t)header->last_offset_delta + 1))
        return LOAD_NO_MEMORY;
    if ((header->attributes & BATCH_CONTROL) == 0) {
        enum store_load_result result = apply_records(loading, header, bytes);
        if (result != LOAD_OK) return result;
    }
    position->next_offset = batch_last_offset(header) + 1;
    position->batch_epoch = header->leader_epoch;
    return LOAD_OK;
}

static bool exceeds_counted_memory(const struct registry_store *store)
{
    return mem_used(store->image.mem) > store->image_memory.counted_max_bytes;
}

static enum store_load_result apply_batches(struct registry_store *store, struct view batches)
{
    struct loading loading = {.store = store, .tokener = json_tokener_new()};
    if (loading.tokener == NULL) return LOAD_NO_MEMORY;
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view bytes;
    enum store_load_result result = LOAD_OK;
    bool exceeded = exceeds_counted_memory(store);
    compress_work_init(&loading.work, store->node->mem);
    arena_init(&loading.scratch, store->node->mem, 0);
    while (result == LOAD_OK && batch_next(&scan, &header, &bytes))
        result = apply_batch(&loading, &header, bytes);
    if (loading.froze_context && store->position.loaded) log_exempt_subjects(store);
    if (!exceeded && exceeds_counted_memory(store))
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: the stored schemas take most of dohle.memory.max, so the node may "
            "exceed it; raise that setting, or run `dohle schema delete SUBJECT --permanent --yes`");
    arena_free(&loading.scratch);
    compress_work_free(&loading.work);
    json_tokener_free(loading.tokener);
    return result == LOAD_OK && scan.fault != RECORD_OK ? LOAD_CORRUPT : result;
}

/* The level of a wider scope that a config without a level hides; null if it hides none. */
static struct view hidden_level(const struct registry_image *image, struct view subject)
{
    const struct registry_settings *scopes[REGISTRY_SCOPES];
    struct view level = VIEW_NULL;
    registry_scopes(image, subject, scopes);
    if (scopes[0] == NULL || scopes[0]->members == NULL ||
        !registry_config_value(scopes[0], VIEW(REGISTRY_LEVEL)).null ||
        !registry_config_value(scopes[0], VIEW("alias")).null)
        return VIEW_NULL;
    for (size_t i = 1; i < REGISTRY_SCOPES && level.null; i++)
        level = registry_config_value(scopes[i], VIEW(REGISTRY_LEVEL));
    return level;
}

/* Earlier releases, and other versions of Confluent, apply the hidden level. */
static void log_hidden_levels(const struct registry_store *store)
{
    uint32_t count = 0;
    char name[512];
    char other[40];
    map_foreach (node, &store->image.subjects) {
        struct view level = hidden_level(&store->image, node->key);
        if (level.size < 2 || view_is(level, store->default_level) || ++count > LOGGED_SUBJECTS_MAX)
            continue;
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: \"%s\" has a config without a compatibility level, so its level is %s "
            "and it does not inherit \"%s\"; set its level with `dohle schema level`",
            say_bytes(node->key, name, sizeof(name)), store->default_level,
            say_bytes(view_of(level.data + 1, level.size - 2), other, sizeof(other)));
    }
    if (count > LOGGED_SUBJECTS_MAX)
        say(store->node->say, SAY_WARN, SAY_IN_BROKER,
            "schema registry: %u more subjects do not inherit a compatibility level",
            count - LOGGED_SUBJECTS_MAX);
}

int64_t store_load_run(struct io *io, void *argument)
{
    struct registry_store *store = argument;
    const struct store_load *load = &store->reader.load;
    struct store_position *position = &store->position;
    enum store_load_result result = LOAD_OK;
    /* The lane is shared. Queries wait for this job before they lock, so they cannot starve it. */
    if (pthread_rwlock_trywrlock(&store->lock) != 0) return LOAD_LOCKED;
    if (load->clear) {
        registry_image_clear(&store->image);
        *position = (struct store_position){load->target.topic_id, load->target.next_offset,
                                            .batch_epoch = -1, .leader_epoch = -1};
        store->attempt.seen_count = 0;
        store->attempt.seen_hash = 0;
    } else {
        if (load->batches != NULL)
            result = apply_batches(store, view_of(load->batches->data, load->batches->size_bytes));
        if (result == LOAD_OK) position->leader_epoch = load->target.leader_epoch;
        if (result == LOAD_OK && position->next_offset >= load->end_offset && !position->loaded) {
            position->loaded = true;
            log_hidden_levels(store);
            log_exempt_subjects(store);
        }
    }
    store->image_sequence = store->image.sequence;
    pthread_rwlock_unlock(&store->lock);
    return result;
}
