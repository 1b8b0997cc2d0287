/* share_topics.c - see share_topics.h. */
#include "core/share/share_topics.h"

typedef struct share_group_state_partition_metadata_value_topic_partitions_info topic_partitions;

/* Copies into a block, or only measures if there is none. */
struct copier {
    uint8_t *block;
    size_t used_bytes;
};

static void *copy(struct copier *to, const void *from, int64_t count, size_t item_bytes)
{
    size_t at = to->used_bytes, size = (size_t)MAX(count, 0) * item_bytes;
    to->used_bytes += (size + 7) & ~(size_t)7;
    return to->block == NULL || size == 0 ? NULL : memcpy(to->block + at, from, size);
}

static struct view copy_name(struct copier *to, struct view name)
{
    return view_of(copy(to, name.data, name.size, 1), name.size);
}

static topic_partitions *copy_topics(struct copier *to, const topic_partitions *from, int32_t count)
{
    topic_partitions *items = copy(to, from, count, sizeof(*from));
    for (int32_t i = 0; i < count; i++) {
        topic_partitions item = from[i];
        item.tags = VIEW_EMPTY;
        item.topic_name = copy_name(to, item.topic_name);
        item.partitions.items =
            copy(to, item.partitions.items, item.partitions.count, sizeof(int32_t));
        if (items != NULL) items[i] = item;
    }
    return items;
}

static void copy_value(struct copier *to,
                       const struct share_group_state_partition_metadata_value *in)
{
    struct share_group_state_partition_metadata_value v = *in, *out = copy(to, in, 1, sizeof(v));
    v.tags = VIEW_EMPTY;
    v.initializing_topics.items =
        copy_topics(to, v.initializing_topics.items, v.initializing_topics.count);
    v.initialized_topics.items =
        copy_topics(to, v.initialized_topics.items, v.initialized_topics.count);
    v.deleting_topics.items = copy(to, v.deleting_topics.items, v.deleting_topics.count,
                                   sizeof(*v.deleting_topics.items));
    for (int32_t i = 0; i < v.deleting_topics.count; i++) {
        struct view name = copy_name(to, in->deleting_topics.items[i].topic_name);
        if (v.deleting_topics.items == NULL) continue;
        v.deleting_topics.items[i].topic_name = name;
        v.deleting_topics.items[i].tags = VIEW_EMPTY;
    }
    if (out != NULL) *out = v;
}

bool share_topics_store(struct share_topics *topics,
                        struct mem *mem,
                        const struct share_group_state_partition_metadata_value *value)
{
    struct copier to = {0};
    if (value != NULL) {
        copy_value(&to, value);
        to = (struct copier){.block = mem_take(mem, to.used_bytes)};
        if (to.block == NULL) return false;
        copy_value(&to, value);
    }
    mem_put(mem, topics->value, topics->size_bytes);
    topics->value = (void *)to.block;
    topics->size_bytes = to.used_bytes;
    return true;
}

const topic_partitions *share_topics_initialized(const struct share_topics *topics,
                                                 struct uuid topic_id)
{
    for (int32_t i = 0; topics->value != NULL && i < topics->value->initialized_topics.count; i++)
        if (uuid_equal(topics->value->initialized_topics.items[i].topic_id, topic_id))
            return &topics->value->initialized_topics.items[i];
    return NULL;
}
