/* transaction_partitions.c - the set of partitions in a transaction. */
#include "base/bytes.h"
#include "base/view_sort.h"
#include "core/transaction/transaction_internal.h"

#define SUFFIX_BYTES 5u

struct view transaction_key(struct arena *arena, struct view topic, int32_t partition)
{
    uint8_t *key = arena_take(arena, topic.size + SUFFIX_BYTES);
    if (key == NULL) return VIEW_NULL;
    if (topic.size > 0) memcpy(key, topic.data, topic.size);
    key[topic.size] = 0;
    store_be32(key + topic.size + 1, (uint32_t)partition);
    return view_of(key, topic.size + SUFFIX_BYTES);
}

struct view transaction_key_topic(struct view key)
{
    return view_of(key.data, key.size - SUFFIX_BYTES);
}

int32_t transaction_key_partition(struct view key)
{
    return (int32_t)load_be32(key.data + key.size - sizeof(int32_t));
}

void transaction_partitions_sort(struct transaction_partitions *set)
{
    uint32_t kept = 0;
    view_sort(set->keys, set->count);
    for (uint32_t i = 0; i < set->count; i++)
        if (kept == 0 || !view_equal(set->keys[kept - 1], set->keys[i]))
            set->keys[kept++] = set->keys[i];
    set->count = kept;
}

int32_t transaction_partitions_find(struct transaction_partitions set, struct view key)
{
    for (uint32_t low = 0, high = set.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        int order = view_compare(key, set.keys[middle]);
        if (order == 0) return (int32_t)middle;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return -1;
}

struct transaction_partitions transaction_partitions_merge(struct arena *arena,
                                                           struct transaction_partitions a,
                                                           struct transaction_partitions b)
{
    if (a.count == 0) return b;
    struct transaction_partitions out = {
        .keys = arena_take(arena, ((size_t)a.count + b.count) * sizeof(struct view))};
    for (uint32_t i = 0, k = 0; out.keys != NULL && (i < a.count || k < b.count);) {
        int order = i == a.count ? 1 : k == b.count ? -1 : view_compare(a.keys[i], b.keys[k]);
        out.keys[out.count++] = order <= 0 ? a.keys[i] : b.keys[k];
        i += order <= 0;
        k += order >= 0;
    }
    return out;
}

struct transaction_topic *transaction_topics(struct arena *arena,
                                             struct transaction_partitions set,
                                             int32_t *count)
{
    *count = 0;
    if (set.count == 0) return NULL;
    struct transaction_topic *topics = arena_take(arena, set.count * sizeof(*topics));
    int32_t *partitions = arena_take(arena, set.count * sizeof(*partitions));
    if (topics == NULL || partitions == NULL) return NULL;
    for (uint32_t i = 0; i < set.count; i++) {
        struct view name = transaction_key_topic(set.keys[i]);
        if (i == 0 || !view_equal(topics[*count - 1].name, name))
            topics[(*count)++] = (struct transaction_topic){name, &partitions[i], 0};
        partitions[i] = transaction_key_partition(set.keys[i]);
        topics[*count - 1].count++;
    }
    return topics;
}

static size_t block_bytes(struct transaction_partitions set)
{
    size_t bytes = set.count * sizeof(struct view);
    for (uint32_t i = 0; i < set.count; i++)
        bytes += set.keys[i].size;
    return bytes;
}

bool transaction_partitions_own(struct mem *mem, struct transaction_partitions *set)
{
    const struct view *borrowed = set->keys;
    set->keys = set->count == 0 ? NULL : mem_take(mem, block_bytes(*set));
    if (set->keys == NULL) return set->count == 0;
    uint8_t *at = (uint8_t *)(set->keys + set->count);
    for (uint32_t i = 0; i < set->count; i++) {
        memcpy(at, borrowed[i].data, borrowed[i].size);
        set->keys[i] = view_of(at, borrowed[i].size);
        at += borrowed[i].size;
    }
    return true;
}

void transaction_partitions_free(struct mem *mem, struct transaction_partitions set)
{
    mem_put(mem, set.keys, block_bytes(set));
}
