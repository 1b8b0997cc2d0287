/* consumer_owners.c - which partitions have an owner, and at which member epoch.
 *
 * After compaction a partition can appear in the records of two members. The higher epoch is that
 * of the later owner. */
#include "core/consumer_group/consumer_internal.h"

struct topic_owners {
    struct map_node node;
    struct uuid topic;
    int32_t *epochs; /* By partition. */
    uint32_t room;
    uint32_t count; /* Epochs other than CONSUMER_FREE. It is freed with the last one. */
};

static struct topic_owners *topic_find(const struct consumer_group *group, struct uuid topic)
{
    struct map_node *node = map_find(&group->owners, view_of(topic.bytes, sizeof(topic.bytes)));
    return node == NULL ? NULL : container_of(node, struct topic_owners, node);
}

static struct topic_owners *topic_make(struct consumer_group *group, struct uuid topic)
{
    struct topic_owners *owners = topic_find(group, topic);
    if (owners != NULL) return owners;
    owners = mem_get(group->owners.mem, sizeof(*owners));
    if (owners == NULL) return NULL;
    owners->topic = topic;
    owners->node.key = view_of(owners->topic.bytes, sizeof(owners->topic.bytes));
    if (map_insert(&group->owners, &owners->node)) return owners;
    return mem_put(group->owners.mem, owners, sizeof(*owners));
}

static void topic_free(struct consumer_group *group, struct topic_owners *owners)
{
    map_remove(&group->owners, &owners->node);
    mem_put(group->owners.mem, owners->epochs, owners->room * sizeof(*owners->epochs));
    mem_put(group->owners.mem, owners, sizeof(*owners));
}

static bool topic_grow(struct mem *mem, struct topic_owners *owners, uint32_t least)
{
    uint32_t room = MAX(owners->room * 2, (least + 7) & ~7u);
    int32_t *epochs = mem_get(mem, room * sizeof(*epochs));
    if (epochs == NULL) return false;
    for (uint32_t i = 0; i < room; i++)
        epochs[i] = i < owners->room ? owners->epochs[i] : CONSUMER_FREE;
    mem_put(mem, owners->epochs, owners->room * sizeof(*owners->epochs));
    owners->epochs = epochs;
    owners->room = room;
    return true;
}

int32_t consumer_owner_epoch(const struct consumer_group *group,
                             struct uuid topic,
                             int32_t partition)
{
    const struct topic_owners *owners = topic_find(group, topic);
    return owners != NULL && (uint32_t)partition < owners->room ? owners->epochs[partition]
                                                                : CONSUMER_FREE;
}

static bool add_set(struct consumer_group *group, const struct partition_set *set, int32_t epoch)
{
    for (uint32_t i = 0; i < set->count; i++) {
        struct topic_owners *owners = topic_make(group, set->items[i].topic);
        uint32_t index = (uint32_t)set->items[i].partition;
        if (owners == NULL) return false;
        if (index >= owners->room && !topic_grow(group->owners.mem, owners, index + 1))
            return false;
        owners->count += owners->epochs[index] == CONSUMER_FREE && epoch > CONSUMER_FREE;
        owners->epochs[index] = MAX(owners->epochs[index], epoch);
    }
    return true;
}

static void remove_set(struct consumer_group *group, const struct partition_set *set, int32_t epoch)
{
    for (uint32_t i = 0; epoch != CONSUMER_FREE && i < set->count; i++) {
        const struct partition_item *item = &set->items[i];
        if (consumer_owner_epoch(group, item->topic, item->partition) != epoch) continue;
        struct topic_owners *owners = topic_find(group, item->topic);
        owners->epochs[item->partition] = CONSUMER_FREE;
        if (--owners->count == 0) topic_free(group, owners);
    }
}

bool consumer_owners_add(struct consumer_group *group, const struct consumer_current *of)
{
    return add_set(group, &of->assigned, of->epoch) && add_set(group, &of->pending, of->epoch);
}

void consumer_owners_remove(struct consumer_group *group, const struct consumer_current *of)
{
    remove_set(group, &of->assigned, of->epoch);
    remove_set(group, &of->pending, of->epoch);
}

void consumer_owners_free(struct consumer_group *group)
{
    for (struct map_node *node = map_next(&group->owners, NULL), *next; node != NULL; node = next) {
        next = map_next(&group->owners, node);
        topic_free(group, container_of(node, struct topic_owners, node));
    }
    map_free(&group->owners);
}
