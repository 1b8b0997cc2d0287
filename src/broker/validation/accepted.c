/* accepted.c - see accepted.h. The table is a set-associative cache. */
#include "broker/validation/accepted.h"

#include "base/map.h"
#include "record/batch.h"
#include "schemas/data.h"

enum { SETS = 512, WAYS = 4, LOOKUP_UNITS = 100 };

struct accepted_entry {
    struct accepted_scope scope;
    struct accepted_prefix prefix; /* Empty: the entry is unused. */
};

#define TABLE_BYTES (sizeof(struct accepted_entry) * SETS * WAYS)

static struct accepted_entry *set_of(const struct accepted_table *table,
                                     const struct accepted_scope *scope,
                                     enum rules_side side,
                                     struct view prefix)
{
    uint64_t seed = (table->seed ^ load_be64(scope->topic_id.bytes)) + side;
    return &table->entries[map_hash(seed, prefix) % SETS * WAYS];
}

static bool is_current(const struct accepted_entry *entry, const struct accepted_scope *scope)
{
    return entry->scope.registry_sequence == scope->registry_sequence &&
           entry->scope.config_changes == scope->config_changes;
}

static const struct accepted_prefix *find(const struct accepted_table *table,
                                          const struct accepted_scope *scope,
                                          enum rules_side side,
                                          struct view prefix)
{
    const struct accepted_entry *set = set_of(table, scope, side, prefix);
    for (const struct accepted_entry *entry = set; entry < set + WAYS; entry++)
        if (is_current(entry, scope) && entry->prefix.side == side &&
            uuid_equal(entry->scope.topic_id, scope->topic_id) &&
            view_equal(view_of(entry->prefix.bytes, entry->prefix.size_bytes), prefix))
            return &entry->prefix;
    return NULL;
}

void accepted_add(struct accepted_table *table,
                  const struct accepted_scope *scope,
                  const struct accepted_prefix *prefix)
{
    struct view bytes = view_of(prefix->bytes, prefix->size_bytes);
    assert(bytes.size >= RULES_NUMBER_BYTES);
    if (table->entries == NULL) table->entries = mem_get(table->mem, TABLE_BYTES);
    if (table->entries == NULL || find(table, scope, prefix->side, bytes) != NULL) return;
    struct accepted_entry *set = set_of(table, scope, prefix->side, bytes);
    struct accepted_entry *victim = &set[table->next_victim++ % WAYS];
    for (struct accepted_entry *entry = set; entry < set + WAYS; entry++)
        if (!is_current(entry, scope)) victim = entry;
    *victim = (struct accepted_entry){*scope, *prefix};
}

/* The format is not known here, so the id is tried alone and with what would be its indexes. */
static const struct accepted_prefix *find_for(const struct accepted_table *table,
                                              const struct accepted_scope *scope,
                                              enum rules_side side,
                                              struct view source)
{
    uint32_t id_bytes = rules_id_bytes(source);
    if (id_bytes == 0) return NULL;
    const struct accepted_prefix *found = find(table, scope, side, view_of(source.data, id_bytes));
    if (found != NULL) return found;
    uint32_t index_bytes =
        schemas_index_bytes(view_of(source.data + id_bytes, source.size - id_bytes));
    return find(table, scope, side, view_of(source.data, id_bytes + index_bytes));
}

static bool starts_with(struct view source, const struct accepted_prefix *prefix)
{
    if (prefix == NULL || source.size < prefix->size_bytes) return false;
    if (prefix->size_bytes == RULES_NUMBER_BYTES) /* Compiles to two comparisons. */
        return memcmp(source.data, prefix->bytes, RULES_NUMBER_BYTES) == 0;
    return memcmp(source.data, prefix->bytes, prefix->size_bytes) == 0;
}

bool accepted_covers(const struct accepted_table *table,
                     const struct accepted_scope *scope,
                     const struct rules *rules,
                     struct compress_work *work,
                     struct view batch)
{
    const struct accepted_prefix *previous[RULES_SIDES] = {NULL};
    struct batch_header header;
    struct record_iter iter;
    struct record record;
    bool covered = true;
    if (table->entries == NULL || batch_header_load(batch, &header) != RECORD_OK) return false;
    record_iter_begin(&iter, work, &header, batch);
    while (covered && record_next(&iter, &record)) {
        covered = compress_work_spend(work, rules_record_units(&record));
        for (enum rules_side side = RULES_KEY; covered && side < RULES_SIDES; side++) {
            bool in_header = false;
            if (rules->strategies[side] == RULES_OFF ||
                (side == RULES_KEY ? record.key : record.value).null)
                continue;
            struct view source = rules_id_source(&record, side, &in_header);
            if (starts_with(source, previous[side])) continue;
            previous[side] = find_for(table, scope, side, source);
            covered = previous[side] != NULL && compress_work_spend(work, LOOKUP_UNITS);
        }
    }
    return record_iter_end(&iter) == RECORD_OK && covered;
}

void accepted_free(struct accepted_table *table)
{
    table->entries = mem_put(table->mem, table->entries, TABLE_BYTES);
}
