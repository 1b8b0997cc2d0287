/* share_purge.c - removes deleted topics from the records of share groups; see share_group.h. */
#include "core/group_assignment/engine_internal.h"
#include "core/metadata/image.h"
#include "core/share_group/share_group.h"

typedef struct share_group_state_partition_metadata_value partitions_value;

/* How the items of all three lists begin. */
struct listed_topic {
    struct uuid id;
    struct view name;
};
_Static_assert(offsetof(struct share_group_state_partition_metadata_value_topic_partitions_info,
                        topic_name) == offsetof(struct listed_topic, name) &&
                   offsetof(struct share_group_state_partition_metadata_value_topic_info,
                            topic_name) == offsetof(struct listed_topic, name),
               "one layout");

/* The name that the record should have for the topic; null if the topic is to be removed. */
static struct view listed_name(const struct groups *groups,
                               const struct share_group_purge *purge,
                               struct uuid id)
{
    const struct image_topic *topic = image_topic_by_id(groups->image, id);
    if (topic != NULL) return topic->name;
    return purge->was_deleted(purge->context, id) ? VIEW_NULL : VIEW("<UNKNOWN>");
}

/* Returns `items`, or a changed copy. NULL if it was NULL, or without memory. */
static void *purge_list(const struct groups *groups,
                        const struct share_group_purge *purge,
                        struct arena *arena,
                        void *items,
                        int32_t *count,
                        size_t item_bytes)
{
    uint8_t *kept = items;
    int32_t all = *count;
    *count = 0;
    for (int32_t i = 0; i < all; i++) {
        const uint8_t *item = (const uint8_t *)items + (size_t)i * item_bytes;
        struct listed_topic topic;
        memcpy(&topic, item, sizeof(topic));
        struct view name = listed_name(groups, purge, topic.id);
        if (kept == items && (name.null || !view_equal(name, topic.name))) {
            kept = group_array(arena, all, item_bytes);
            if (kept == NULL) return NULL;
            memcpy(kept, items, (size_t)i * item_bytes);
        }
        if (name.null) continue;
        uint8_t *out = kept + (size_t)(*count)++ * item_bytes;
        if (kept == items) continue;
        memcpy(out, item, item_bytes);
        memcpy(out + offsetof(struct listed_topic, name), &name, sizeof(name));
    }
    return kept;
}

/* True: the list has changed. */
#define PURGE(list)                                                                                \
    ((value.list.items = purge_list(groups, purge, step->arena, stored->list.items,                \
                                    &value.list.count, sizeof(*value.list.items))) !=              \
     stored->list.items)

/* True: it added a record, or the step's arena has failed. */
static bool purge_group(const struct engine_group *group,
                        struct step *step,
                        const struct share_group_purge *purge)
{
    const partitions_value *stored = engine_record_of_group(group, ENGINE_TOPICS);
    struct groups *groups = group->base.groups;
    if (stored == NULL) return false;
    partitions_value value = *stored;
    groups->work += (uint64_t)(value.initializing_topics.count + value.initialized_topics.count +
                               value.deleting_topics.count) /
                    8;
    bool changed = PURGE(initializing_topics);
    changed |= PURGE(initialized_topics);
    changed |= PURGE(deleting_topics);
    if (changed && !step->arena->failed)
        engine_record_put(group, step, ENGINE_TOPICS, VIEW_NULL, &value);
    return changed;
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
