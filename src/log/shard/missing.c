/* missing.c - see missing.h. */
#include "log/shard/missing.h"

#include <string.h>

#include "gen/problems.h"
#include "log/format/names.h"
#include "log/shard/shard.h"
#include "log/sweep.h"

struct entry {
    struct map_node node;
    int32_t partition;
    struct list order;                 /* Removed: on removed_order. */
    uint64_t barrier;                  /* Removed. */
    int64_t offsets[CHECKPOINT_KINDS]; /* Lost; -1: no line. */
    bool reported;                     /* Lost. */
    bool duplicate;                    /* Lost. */
    struct uuid topic_id;              /* Of a duplicate. */
    uint8_t key[];
};

static struct entry *entry_find(const struct map *map, struct view topic, int32_t partition)
{
    uint8_t key[TOPIC_NAME_MAX + 4];
    struct map_node *node = map_find(map, log_key(key, topic, partition));
    return node == NULL ? NULL : container_of(node, struct entry, node);
}

static struct entry *entry_get(struct map *map, struct view topic, int32_t partition)
{
    struct entry *entry = entry_find(map, topic, partition);
    if (entry != NULL) return entry;
    size_t size = sizeof(*entry) + topic.size + 4;
    entry = mem_get(map->mem, size);
    if (entry == NULL) return NULL;
    entry->node.key = log_key(entry->key, topic, partition);
    entry->partition = partition;
    list_init(&entry->order);
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++)
        entry->offsets[kind] = -1;
    return map_insert(map, &entry->node) ? entry : mem_put(map->mem, entry, size);
}

static void entry_free(void *context, struct map_node *node)
{
    struct map *map = context;
    struct entry *entry = container_of(node, struct entry, node);
    map_remove(map, node);
    list_remove(&entry->order);
    mem_put(map->mem, entry, sizeof(*entry) + node->key.size);
}

void log_missing_init(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    map_init(&directory->missing.lost, logs->mem, logs->map.seed);
    map_init(&directory->missing.suspects, logs->mem, logs->map.seed);
    map_init(&directory->missing.removed, logs->mem, logs->map.seed);
    list_init(&directory->missing.removed_order);
}

void log_missing_free(struct log_directory *directory)
{
    struct map *const maps[] = {&directory->missing.lost, &directory->missing.suspects,
                                &directory->missing.removed};
    for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
        struct log_sweep sweep = LOG_SWEEP_START;
        while (log_sweep_step(&sweep, maps[i], entry_free, maps[i]))
            continue;
        map_free(maps[i]);
    }
}

/* ---- removed partitions ---------------------------------------------------------------------- */

static struct entry *removed_find(const struct log_directory *directory,
                                  struct view topic,
                                  int32_t partition)
{
    return entry_find(&directory->missing.removed, names_deleted_topic(topic, partition),
                      partition);
}

bool log_missing_removed(struct log_directory *directory, struct view topic, int32_t partition)
{
    struct log_missing *missing = &directory->missing;
    uint64_t barrier = log_checkpoint_barrier(directory);
    directory->checkpoints.due[CHECKPOINT_OF_CLEANER] = true;
    struct entry *entry =
        entry_get(&missing->removed, names_deleted_topic(topic, partition), partition);
    if (entry == NULL) {
        missing->unnamed_barrier = barrier;
        return false;
    }
    entry->barrier = barrier;
    list_remove(&entry->order);
    list_append(&missing->removed_order, &entry->order);
    return true;
}

bool log_missing_is_stale(const struct log_directory *directory,
                          struct view topic,
                          int32_t partition)
{
    const struct entry *entry = removed_find(directory, topic, partition);
    return !log_checkpoint_passed(directory, directory->missing.unnamed_barrier) ||
           (entry != NULL && !log_checkpoint_passed(directory, entry->barrier));
}

void log_missing_turn(struct log_directory *directory)
{
    list_foreach (node, &directory->missing.removed_order) {
        struct entry *entry = container_of(node, struct entry, order);
        if (!log_checkpoint_passed(directory, entry->barrier)) return;
        entry_free(&directory->missing.removed, &entry->node);
    }
}

/* ---- suspects -------------------------------------------------------------------------------- */

bool log_missing_suspect(struct log_directory *directory, struct view topic, int32_t partition)
{
    return directory->clean || entry_get(&directory->missing.suspects, topic, partition) != NULL;
}

static void suspect_settle(void *context, struct map_node *node)
{
    struct log_directory *directory = context;
    struct logs *logs = directory->logs;
    const struct entry *entry = container_of(node, struct entry, node);
    struct view topic = view_of(entry->key, node->key.size - 4);
    if (map_find(&logs->map, node->key) == NULL && !log_missing_has(logs, topic, entry->partition))
        logs_say(
            logs,
            "partition directory \"%s/%.*s-%d\" is missing after a crash, so the replica starts "
            "empty. If it had records that no other replica has, new records reuse their offsets; "
            "to prevent that, stop the node before producers write, and restore the directory",
            directory->path, (int)topic.size, (const char *)topic.data, entry->partition);
    entry_free(&directory->missing.suspects, node);
}

void log_missing_report_suspects(struct log_directory *directory)
{
    struct log_sweep sweep = LOG_SWEEP_START;
    while (directory->error == 0 &&
           log_sweep_step(&sweep, &directory->missing.suspects, suspect_settle, directory))
        continue;
}

/* ---- lost partitions ------------------------------------------------------------------------- */

bool log_missing_take(struct log_directory *directory,
                      enum checkpoint_kind kind,
                      const struct checkpoint_entry *line)
{
    struct map *lost = &directory->missing.lost;
    struct entry *entry = entry_find(lost, line->topic, line->number);
    if (entry == NULL) {
        bool durable = kind == CHECKPOINT_OF_RECOVERY ||
                       (kind == CHECKPOINT_OF_WATERMARKS && directory->durable_watermarks);
        /* After a crash, the line may be of a deleted partition with the same name. */
        bool stale =
            !directory->clean && removed_find(directory, line->topic, line->number) != NULL;
        if (stale || !durable || line->offset <= 0) {
            /* Not by name: a shortened name could match a lost partition. */
            directory->missing.unnamed_barrier = log_checkpoint_barrier(directory);
            return stale || kind == CHECKPOINT_OF_CLEANER ||
                   log_missing_suspect(directory, line->topic, line->number);
        }
        entry = entry_get(lost, line->topic, line->number);
        if (entry == NULL) return false;
    }
    entry->offsets[kind] = line->offset;
    return true;
}

bool log_missing_has(const struct logs *logs, struct view topic, int32_t partition)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (entry_find(&logs->directories[i].missing.lost, topic, partition) != NULL) return true;
    return false;
}

int64_t log_missing_end(const struct logs *logs, struct view topic, int32_t partition)
{
    int64_t end = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct entry *entry =
            entry_find(&logs->directories[i].missing.lost, topic, partition);
        if (entry == NULL) continue;
        end = MAX(end, entry->offsets[CHECKPOINT_OF_RECOVERY]);
        end = MAX(end, entry->offsets[CHECKPOINT_OF_WATERMARKS]);
    }
    return end;
}

bool log_missing_is_lost(struct logs *logs, struct view topic, int32_t partition)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        struct entry *entry = entry_find(&directory->missing.lost, topic, partition);
        if (entry == NULL) continue;
        if (!entry->reported)
            logs_say(
                logs,
                "partition directory \"%s/%.*s-%d\" is missing, so the partition is offline; "
                "unless another replica leads it, stop the node and restore the directory, or see `dohle repair`" SEE_PARTITION_OFFLINE,
                directory->path, (int)topic.size, (const char *)topic.data, partition);
        entry->reported = directory->missing.offline = true;
        return true;
    }
    return false;
}

void logs_forget_missing(struct logs *logs, struct view topic, int32_t partition)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        struct entry *entry = entry_find(&directory->missing.lost, topic, partition);
        if (entry == NULL) continue;
        directory->missing.offline |= entry->duplicate;
        entry_free(&directory->missing.lost, &entry->node);
        (void)log_missing_removed(directory, topic, partition);
    }
}

uint32_t log_missing_lines(const struct log_directory *directory,
                           enum checkpoint_kind kind,
                           struct sink *out)
{
    uint32_t count = 0;
    map_foreach (node, &directory->missing.lost) {
        const struct entry *entry = container_of(node, struct entry, node);
        struct checkpoint_entry line = {view_of(entry->key, node->key.size - 4), entry->partition,
                                        entry->offsets[kind]};
        if (line.offset < 0) continue;
        if (out != NULL) checkpoint_add(out, &line);
        count++;
    }
    return count;
}

bool log_missing_unrecovered(const struct log_directory *directory)
{
    bool offline = directory->missing.offline;
    map_foreach (node, &directory->missing.lost)
        offline |= container_of(node, struct entry, node)->duplicate;
    return offline && !directory->clean;
}

/* ---- duplicates ------------------------------------------------------------------------------ */

bool log_missing_add_duplicate(struct log_directory *directory,
                               struct view topic,
                               int32_t partition,
                               struct uuid topic_id)
{
    struct entry *entry = entry_get(&directory->missing.lost, topic, partition);
    if (entry == NULL) return false;
    entry->duplicate = true;
    entry->topic_id = topic_id;
    return true;
}

bool log_missing_find_duplicate(const struct log_directory *directory,
                                struct view topic,
                                int32_t partition,
                                struct log_duplicate *out)
{
    const struct entry *entry = entry_find(&directory->missing.lost, topic, partition);
    if (entry == NULL || !entry->duplicate) return false;
    out->topic_id = entry->topic_id;
    memcpy(out->offsets, entry->offsets, sizeof(out->offsets));
    return true;
}

void log_missing_drop_duplicate(struct log_directory *directory,
                                struct view topic,
                                int32_t partition)
{
    struct entry *entry = entry_find(&directory->missing.lost, topic, partition);
    assert(entry != NULL && entry->duplicate);
    entry_free(&directory->missing.lost, &entry->node);
    log_checkpoint_restart(directory);
}
