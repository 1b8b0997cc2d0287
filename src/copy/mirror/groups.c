/* groups.c - commits the offsets of the source's groups that have changed. */
#include <stdlib.h>

#include "base/map.h"
#include "base/sort.h"
#include "copy/mirror/mirror.h"
#include "copy/restore/restore.h"

#define RECOMMIT_MS 600000 /* The offsets of a group without members expire. */

static int compare_hashes(const void *first, const void *second)
{
    uint64_t a = *(const uint64_t *)first;
    uint64_t b = *(const uint64_t *)second;
    return (a > b) - (a < b);
}

/* Keeps the offsets that are valid in the copy, and returns their hash. */
static uint64_t select_offsets(const struct backup_state *copy, struct backup_group *group)
{
    uint64_t hash = map_hash(0, group->id);
    uint32_t kept = 0;
    backup_foreach (offset, group->offsets) {
        const struct backup_topic *topic = backup_find_topic(copy, offset->topic);
        const struct backup_partition *partition = &topic->partitions.items[offset->partition];
        offset->topic = topic->target;
        if (partition->stop != BACKUP_RUNNING) continue;
        offset->offset = MIN(offset->offset, partition->destination.position);
        int64_t numbers[] = {(int64_t)partition->destination.producer_mask, offset->partition,
                             offset->offset};
        hash = map_hash(hash, view_of(numbers, sizeof(numbers)));
        if (offset->metadata.size > 0) hash = map_hash(hash, offset->metadata);
        group->offsets.items[kept++] = *offset;
    }
    group->offsets.count = kept;
    return hash;
}

static void count_promoted(void *count, struct backup_topic *topic, const topic_configs *configs)
{
    *(uint32_t *)count += !view_equal(brokers_config(configs, VIEW(RESTORE_CONFIG)),
                                      backup_config(topic, RESTORE_CONFIG));
}

/* No broker fences a commit, and the copy of the records may have taken long. */
static enum copy_result check_not_promoted(struct mirror *mirror)
{
    uint32_t count = 0;
    enum copy_result result =
        brokers_describe(&mirror->to, -1, &mirror->copy, count_promoted, &count);
    return count == 0 ? result : brokers_later(&mirror->to, "a topic has just been promoted");
}

enum copy_result mirror_commit_groups(struct mirror *mirror)
{
    struct arena old_arena = mirror->groups_arena;
    __typeof__(mirror->committed) old = mirror->committed;
    enum copy_result worst = COPY_OK;
    uint32_t changed = 0;
    if (copy_now_ms(mirror->job) >= mirror->recommit_ms) {
        mirror->recommit_ms = copy_now_ms(mirror->job) + RECOMMIT_MS;
        old.count = 0;
    }
    arena_init(&mirror->groups_arena, old_arena.mem, 0);
    memset(&mirror->committed, 0, sizeof(mirror->committed));
    backup_foreach (group, mirror->copy.groups) {
        uint64_t hash = select_offsets(&mirror->copy, group);
        int16_t error = KAFKA_NONE;
        if (group->offsets.count > 0 &&
            (old.count == 0 ||
             bsearch(&hash, old.items, old.count, sizeof(hash), compare_hashes) == NULL)) {
            if (changed++ == 0 && (worst = check_not_promoted(mirror)) != COPY_OK) break;
            error = restore_group(&mirror->to, group);
        }
        if (error == KAFKA_NONE)
            *BACKUP_ADD(&mirror->groups_arena, mirror->committed) = hash;
        else if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_NON_EMPTY_GROUP)
            copy_warn(
                mirror->job,
                "group \"%.*s\" keeps its offsets, because it has members in this cluster (--exclude-group leaves it out)",
                BACKUP_TEXT(group->id));
        else
            worst = copier_worse(
                worst,
                brokers_check(&mirror->to, error, VIEW_NULL,
                              "set the offsets of group \"%.*s\" (--exclude-group leaves it out)",
                              BACKUP_TEXT(group->id)));
    }
    sort_items(mirror->committed.items, mirror->committed.count, sizeof(uint64_t), compare_hashes);
    arena_free(&old_arena);
    return worst;
}
