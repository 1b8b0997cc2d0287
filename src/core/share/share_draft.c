/* share_draft.c - see share_draft.h. */
#include "core/share/share_draft.h"

typedef struct share_group_state_partition_metadata_value_topic_partitions_info topic_partitions;

struct share_draft_topic *share_draft_topic(struct share_draft *draft, struct uuid id)
{
    const struct image_topic *topic = image_topic_by_id(draft->image, id);
    if (topic == NULL || draft->step->arena->failed) return NULL;
    struct view key = view_of(&topic->id, sizeof(id));
    if (names_see(&draft->ids, key) == 1) {
        uint8_t *flags = step_get(draft->step, (size_t)topic->partition_count + 1);
        if (flags == NULL) return NULL;
        draft->topics[draft->count++] = (struct share_draft_topic){.topic = topic, .flags = flags};
    }
    return &draft->topics[names_place(&draft->ids, key)];
}

static void set_flags(struct share_draft *draft,
                      const topic_partitions *items,
                      int32_t count,
                      uint8_t flag)
{
    for (int32_t t = 0; t < count; t++) {
        struct share_draft_topic *entry = share_draft_topic(draft, items[t].topic_id);
        if (entry != NULL && flag == SHARE_DRAFT_INITIALIZED) {
            entry->stored = items[t].partitions.items;
            entry->stored_count = items[t].partitions.count;
        }
        for (int32_t p = 0; entry != NULL && p < items[t].partitions.count; p++)
            if (image_partition(entry->topic, items[t].partitions.items[p]) != NULL)
                entry->flags[items[t].partitions.items[p]] |= flag;
    }
}

void share_draft_begin(struct share_draft *draft,
                       struct step *step,
                       const struct image *image,
                       const struct share_group_state_partition_metadata_value *from,
                       uint32_t added_max)
{
    static const struct share_group_state_partition_metadata_value none;
    const struct share_group_state_partition_metadata_value *in = from != NULL ? from : &none;
    uint32_t room = 1 + added_max +
                    (uint32_t)(in->initializing_topics.count + in->initialized_topics.count +
                               in->deleting_topics.count);
    *draft = (struct share_draft){.step = step, .image = image, .from = in};
    draft->topics = step_get(step, room * sizeof(*draft->topics));
    if (!names_init(&draft->ids, step->arena, room, step_random(step))) return;
    set_flags(draft, in->initializing_topics.items, in->initializing_topics.count,
              SHARE_DRAFT_INITIALIZING);
    set_flags(draft, in->initialized_topics.items, in->initialized_topics.count,
              SHARE_DRAFT_INITIALIZED);
    for (int32_t t = 0; t < in->deleting_topics.count; t++) {
        struct share_draft_topic *entry =
            share_draft_topic(draft, in->deleting_topics.items[t].topic_id);
        if (entry != NULL) entry->deleting = true;
    }
}

static topic_partitions list_partitions(struct arena *arena,
                                        const struct share_draft_topic *entry,
                                        uint8_t flag)
{
    const struct image_topic *topic = entry->topic;
    int32_t stored = flag == SHARE_DRAFT_INITIALIZED && !entry->deleting ? entry->stored_count : 0;
    topic_partitions item = {.topic_id = topic->id, .topic_name = topic->name};
    item.partitions.items =
        arena_take(arena, ((size_t)topic->partition_count + (size_t)stored) * sizeof(int32_t));
    if (item.partitions.items == NULL) return item;
    for (int32_t p = 0; p < topic->partition_count; p++)
        if (entry->flags[p] & flag) item.partitions.items[item.partitions.count++] = p;
    for (int32_t i = 0; i < stored; i++)
        if (entry->stored[i] >= topic->partition_count)
            item.partitions.items[item.partitions.count++] = entry->stored[i];
    return item;
}

static topic_partitions *with_flag(const struct share_draft *draft,
                                   uint8_t flag,
                                   const topic_partitions *stored,
                                   int32_t stored_count,
                                   int32_t *count)
{
    topic_partitions *items =
        step_get(draft->step, (draft->count + (size_t)stored_count + 1) * sizeof(*items));
    for (int32_t t = 0; items != NULL && t < stored_count; t++)
        if (image_topic_by_id(draft->image, stored[t].topic_id) == NULL)
            items[(*count)++] = stored[t];
    for (uint32_t t = 0; items != NULL && t < draft->count; t++) {
        topic_partitions item = list_partitions(draft->step->arena, &draft->topics[t], flag);
        if (item.partitions.count > 0) items[(*count)++] = item;
    }
    return items;
}

struct share_group_state_partition_metadata_value share_draft_value(const struct share_draft *draft)
{
    const struct share_group_state_partition_metadata_value *in = draft->from;
    struct share_group_state_partition_metadata_value out = {0};
    struct share_group_state_partition_metadata_value_topic_info *deleting = step_get(
        draft->step, (draft->count + (size_t)in->deleting_topics.count + 1) * sizeof(*deleting));
    out.initializing_topics.items =
        with_flag(draft, SHARE_DRAFT_INITIALIZING, in->initializing_topics.items,
                  in->initializing_topics.count, &out.initializing_topics.count);
    out.initialized_topics.items =
        with_flag(draft, SHARE_DRAFT_INITIALIZED, in->initialized_topics.items,
                  in->initialized_topics.count, &out.initialized_topics.count);
    out.deleting_topics.items = deleting;
    for (int32_t t = 0; deleting != NULL && t < in->deleting_topics.count; t++)
        if (image_topic_by_id(draft->image, in->deleting_topics.items[t].topic_id) == NULL)
            deleting[out.deleting_topics.count++] = in->deleting_topics.items[t];
    for (uint32_t t = 0; deleting != NULL && t < draft->count; t++) {
        if (!draft->topics[t].deleting) continue;
        deleting[out.deleting_topics.count].topic_id = draft->topics[t].topic->id;
        deleting[out.deleting_topics.count++].topic_name = draft->topics[t].topic->name;
    }
    return out;
}
