/* share_purge.c - removes deleted topics from the records of share groups; see share_group.h. */
#include "core/group_assignment/engine_internal.h"
#include "core/share_group/share_group.h"

typedef struct share_group_state_partition_metadata_value partitions_value;

/* The items begin with a topic id. Returns the list without deleted topics, copied if it had any.
 */
static void *kept_topics(const struct share_group_purge *purge,
                         struct arena *arena,
                         void *items,
                         int32_t *count,
                         size_t item_bytes)
{
    uint8_t *kept = items;
    int32_t all = *count;
    *count = 0;
    for (int32_t i = 0; i < all && kept != NULL; i++) {
        const uint8_t *item = (const uint8_t *)items + (size_t)i * item_bytes;
        struct uuid id;
        memcpy(&id, item, sizeof(id));
        if (!purge->was_deleted(purge->context, id)) {
            if (kept != items) memcpy(kept + (size_t)*count * item_bytes, item, item_bytes);
            ++*count;
        } else if (kept == items) {
            kept = group_array(arena, all, item_bytes);
            if (kept != NULL) memcpy(kept, items, (size_t)i * item_bytes);
        }
    }
    return kept;
}

#define KEEP(list)                                                                                 \
    ((list).items =                                                                                \
         kept_topics(purge, step->arena, (list).items, &(list).count, sizeof(*(list).items)))

static int32_t topic_count(const partitions_value *value)
{
    return value->initializing_topics.count + value->initialized_topics.count +
           value->deleting_topics.count;
}

/* True: it added a record. */
static bool purge_group(const struct engine_group *group,
                        struct step *step,
                        const struct share_group_purge *purge)
{
    const partitions_value *stored = engine_record_of_group(group, ENGINE_TOPICS);
    if (stored == NULL) return false;
    partitions_value value = *stored;
    group->base.groups->work += (uint64_t)topic_count(stored) / 8;
    KEEP(value.initializing_topics);
    KEEP(value.initialized_topics);
    KEEP(value.deleting_topics);
    if (topic_count(&value) == topic_count(stored)) return false;
    engine_record_put(group, step, ENGINE_TOPICS, VIEW_NULL, &value);
    return true;
}

enum step_result share_group_purge(struct groups *groups,
                                   struct step *step,
                                   struct share_group_purge *purge)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    groups_begin(groups, step);
    for (struct group *group; (group = groups_cursor_resume(groups, &purge->cursor)) != NULL;) {
        if (groups->work++ >= work_end) return STEP_MORE;
        /* The cursor stays, so a failed append is retried. */
        if (group->type == &share_group_type.base &&
            purge_group(engine_group_of(group), step, purge))
            return step->arena->failed ? STEP_E_MEMORY : STEP_MORE;
        groups_cursor_advance(&purge->cursor);
    }
    return STEP_DONE;
}
