/* consumer_owners.c - which partitions have an owner.
 *
 * While a compacted log is loaded, a partition can appear in the records of several members, at any
 * epochs. So owners are counted, and the result does not depend on which records were skipped. */
#include "core/consumer_group/consumer_internal.h"

/* Counts are kept in blocks, so that their memory does not depend on the partition numbers. */
#define BLOCK_PARTITIONS 16u

struct block_key {
    struct uuid topic;
    uint32_t index;
};
_Static_assert(sizeof(struct block_key) == sizeof(struct uuid) + sizeof(uint32_t), "no padding");

struct block {
    struct map_node node;
    struct block_key key;
    uint32_t members[BLOCK_PARTITIONS]; /* How many own each partition. */
    uint32_t count;                     /* Their sum. It is freed when that is 0. */
};

static struct block *block_find(const struct consumer_group *group,
                                struct uuid topic,
                                uint32_t partition)
{
    struct block_key key = {topic, partition / BLOCK_PARTITIONS};
    struct map_node *node = map_find(&group->owners, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct block, node);
}

static struct block *block_make(struct consumer_group *group, struct uuid topic, uint32_t partition)
{
    struct block *block = block_find(group, topic, partition);
    if (block != NULL) return block;
    block = mem_get(group->owners.mem, sizeof(*block));
    if (block == NULL) return NULL;
    block->key = (struct block_key){topic, partition / BLOCK_PARTITIONS};
    block->node.key = view_of(&block->key, sizeof(block->key));
    if (map_insert(&group->owners, &block->node)) return block;
    return mem_put(group->owners.mem, block, sizeof(*block));
}

static void block_free(struct consumer_group *group, struct block *block)
{
    map_remove(&group->owners, &block->node);
    mem_put(group->owners.mem, block, sizeof(*block));
}

uint32_t consumer_owners_count(const struct consumer_group *group,
                               struct uuid topic,
                               int32_t partition)
{
    const struct block *block = block_find(group, topic, (uint32_t)partition);
    return block == NULL ? 0 : block->members[(uint32_t)partition % BLOCK_PARTITIONS];
}

static bool add_set(struct consumer_group *group, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t partition = (uint32_t)set->items[i].partition;
        struct block *block = block_make(group, set->items[i].topic, partition);
        if (block == NULL) return false;
        block->members[partition % BLOCK_PARTITIONS]++;
        block->count++;
    }
    return true;
}

/* A set is only partly counted if memory ran out as it was added. */
static void remove_set(struct consumer_group *group, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t partition = (uint32_t)set->items[i].partition;
        struct block *block = block_find(group, set->items[i].topic, partition);
        if (block == NULL || block->members[partition % BLOCK_PARTITIONS] == 0) continue;
        block->members[partition % BLOCK_PARTITIONS]--;
        if (--block->count == 0) block_free(group, block);
    }
}

bool consumer_owners_add(struct consumer_group *group, const struct consumer_current *of)
{
    return add_set(group, &of->assigned) && add_set(group, &of->pending);
}

void consumer_owners_remove(struct consumer_group *group, const struct consumer_current *of)
{
    remove_set(group, &of->assigned);
    remove_set(group, &of->pending);
}

void consumer_owners_free(struct consumer_group *group)
{
    for (struct map_node *node = map_next(&group->owners, NULL), *next; node != NULL; node = next) {
        next = map_next(&group->owners, node);
        block_free(group, container_of(node, struct block, node));
    }
    map_free(&group->owners);
}
