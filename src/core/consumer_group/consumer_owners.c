/* consumer_owners.c - which partitions have an owner.
 *
 * While a compacted log is loaded, a partition can appear in the records of several members, at any
 * epochs. So owners are counted, and the result does not depend on which records were skipped. */
#include "core/consumer_group/consumer_internal.h"

struct topic_owners {
    struct map_node node;
    struct uuid topic;
    uint32_t *members; /* How many own each partition. */
    uint32_t room;
    uint32_t count; /* Their sum. It is freed when that is 0. */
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
    mem_put(group->owners.mem, owners->members, owners->room * sizeof(*owners->members));
    mem_put(group->owners.mem, owners, sizeof(*owners));
}

static bool topic_grow(struct mem *mem, struct topic_owners *owners, uint32_t least)
{
    uint32_t room = MAX(owners->room * 2, (least + 7) & ~7u);
    uint32_t *members = mem_get(mem, room * sizeof(*members));
    if (members == NULL) return false;
    if (owners->room > 0) memcpy(members, owners->members, owners->room * sizeof(*members));
    mem_put(mem, owners->members, owners->room * sizeof(*members));
    owners->members = members;
    owners->room = room;
    return true;
}

uint32_t consumer_owners_count(const struct consumer_group *group,
                               struct uuid topic,
                               int32_t partition)
{
    const struct topic_owners *owners = topic_find(group, topic);
    return owners != NULL && (uint32_t)partition < owners->room ? owners->members[partition] : 0;
}

static bool add_set(struct consumer_group *group, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        struct topic_owners *owners = topic_make(group, set->items[i].topic);
        uint32_t index = (uint32_t)set->items[i].partition;
        if (owners == NULL) return false;
        if (index >= owners->room && !topic_grow(group->owners.mem, owners, index + 1))
            return false;
        owners->members[index]++;
        owners->count++;
    }
    return true;
}

/* A set is only partly counted if memory ran out as it was added. */
static void remove_set(struct consumer_group *group, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        const struct partition_item *item = &set->items[i];
        if (consumer_owners_count(group, item->topic, item->partition) == 0) continue;
        struct topic_owners *owners = topic_find(group, item->topic);
        owners->members[item->partition]--;
        if (--owners->count == 0) topic_free(group, owners);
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
        topic_free(group, container_of(node, struct topic_owners, node));
    }
    map_free(&group->owners);
}
