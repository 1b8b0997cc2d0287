/* backup_model.c - see backup_model.h. */
#include "copy/backup_model.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "copy/job.h"

void backup_out_of_memory(void)
{
    (void)fputs("dohle: out of memory\n", stderr);
    _exit(JOB_FAILED);
}

void *backup_get(struct arena *arena, size_t size_bytes)
{
    void *block = arena_get(arena, MAX(size_bytes, 1U));
    if (block == NULL) backup_out_of_memory();
    return block;
}

void *backup_grow(struct arena *arena,
                  void *items,
                  uint32_t count,
                  uint32_t *capacity,
                  size_t item_bytes)
{
    if (count < *capacity) {
        memset((char *)items + count * item_bytes, 0, item_bytes);
        return items;
    }
    *capacity = MAX(2 * count, 1U);
    void *larger = backup_get(arena, *capacity * item_bytes);
    if (count > 0) memcpy(larger, items, count * item_bytes);
    return larger;
}

struct view backup_copy(struct arena *arena, struct view text)
{
    if (text.null) return text;
    void *copy = backup_get(arena, (size_t)text.size + 1);
    if (text.size > 0) memcpy(copy, text.data, text.size);
    return view_of(copy, text.size);
}

struct view backup_value(const backup_pairs *pairs, struct view name)
{
    backup_foreach (pair, *pairs)
        if (view_equal(pair->name, name)) return pair->value;
    return VIEW_NULL;
}

void backup_set(struct arena *arena, backup_pairs *pairs, struct view name, struct view value)
{
    backup_foreach (pair, *pairs) {
        if (!view_equal(pair->name, name)) continue;
        pair->value = backup_copy(arena, value);
        return;
    }
    struct backup_pair pair = {backup_copy(arena, name), backup_copy(arena, value)};
    *BACKUP_ADD(arena, *pairs) = pair;
}

struct view backup_config(const struct backup_topic *topic, const char *name)
{
    struct view own = backup_value(&topic->configs, view_of_string(name));
    return own.null ? backup_value(&topic->defaults, view_of_string(name)) : own;
}

static int compare_name(const void *name, const void *topic)
{
    return view_compare(*(const struct view *)name, ((const struct backup_topic *)topic)->name);
}

struct backup_topic *backup_find_topic(const struct backup_state *state, struct view name)
{
    if (state->topics.count == 0) return NULL;
    return bsearch(&name, state->topics.items, state->topics.count, sizeof(struct backup_topic),
                   compare_name);
}

struct backup_partition *backup_chunk_owner(const struct backup_state *state,
                                            const struct backup_chunk *chunk)
{
    const struct backup_topic *topic = backup_find_topic(state, chunk->topic);
    if (topic == NULL || chunk->partition >= topic->partitions.count) return NULL;
    struct backup_partition *partition = &topic->partitions.items[chunk->partition];
    return partition->generation == chunk->generation && chunk->end > partition->start ? partition
                                                                                       : NULL;
}

const char *backup_time_text(int64_t wall_ms, char out[BACKUP_TIME_BYTES])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc = {0};
    (void)gmtime_r(&seconds, &utc);
    size_t size = strftime(out, BACKUP_TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &utc);
    (void)snprintf(out + size, BACKUP_TIME_BYTES - size, ".%03dZ", (int)(wall_ms % 1000));
    return out;
}
