/* share_assignor.c - see share_assignor.h. With equal subscriptions all partitions form one pool;
 * otherwise each topic is a pool for its subscribers. */
#include "core/share_group/share_assignor.h"

struct pool {
    struct arena *arena;
    struct partition_set partitions;
    uint32_t *sharers; /* By partition. */
    uint32_t sharers_max;
    uint32_t next; /* Round robin. */
};

void share_assignor_append(struct arena *arena,
                           struct partition_set *set,
                           struct uuid topic,
                           int32_t partition)
{
    if ((set->count & (set->count - 1)) == 0) {
        void *items = arena_take(arena, ((size_t)set->count * 2 + 1) * sizeof(*set->items));
        if (items == NULL) return;
        if (set->count > 0) memcpy(items, set->items, set->count * sizeof(*set->items));
        set->items = items;
    }
    set->items[set->count++] = (struct partition_item){.topic = topic, .partition = partition};
}

static void offer(struct pool *pool,
                  struct share_assignee *member,
                  const struct partition_item *item)
{
    uint32_t *sharers = &pool->sharers[item - pool->partitions.items];
    struct partition_set *target = &member->target;
    if (member->missing == 0 || *sharers == pool->sharers_max) return;
    /* Where partitions are shared a member gets at most two, so only its last can be the same. */
    if (target->count > 0 && partition_compare(&target->items[target->count - 1], item) == 0)
        return;
    share_assignor_append(pool->arena, target, item->topic, item->partition);
    member->missing--;
    (*sharers)++;
}

static void keep_previous(struct pool *pool, struct share_assignee *member)
{
    const struct partition_item *last = &pool->partitions.items[pool->partitions.count - 1];
    for (; member->previous_at < member->previous.count; member->previous_at++) {
        const struct partition_item *item = &member->previous.items[member->previous_at];
        if (partition_compare(item, last) > 0) return;
        item = partition_set_find(&pool->partitions, item->topic, item->partition);
        if (item != NULL) offer(pool, member, item);
    }
}

static void assign_pool(struct pool *pool, struct share_assignee **members, uint32_t count)
{
    uint32_t size = pool->partitions.count;
    pool->sharers_max = (count + size - 1) / size;
    uint64_t total = (uint64_t)pool->sharers_max * size;
    for (uint32_t i = 0; i < count; i++) {
        members[i]->missing =
            (uint32_t)((total * (i + 1) + count - 1) / count - (total * i + count - 1) / count);
        keep_previous(pool, members[i]);
    }
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t tried = 0; tried < size && members[i]->missing > 0; tried++)
            offer(pool, members[i], &pool->partitions.items[pool->next++ % size]);
}

bool share_assignor_run(struct arena *arena,
                        const struct partition_set *partitions,
                        struct share_assignee *members,
                        uint32_t count)
{
    struct share_assignee **subscribers = arena_get(arena, (count + 1) * sizeof(void *));
    uint32_t *sharers = arena_get(arena, (partitions->count + 1) * sizeof(*sharers));
    bool homogeneous = true;
    if (subscribers == NULL || sharers == NULL) return false;
    for (uint32_t i = 1; i < count; i++)
        homogeneous &= partition_set_equal(&members[0].topics, &members[i].topics);
    for (uint32_t at = 0, size; at < partitions->count; at += size) {
        uint32_t found = 0;
        size = homogeneous ? partitions->count : partition_set_run(partitions, at);
        struct pool pool = {.arena = arena, .sharers = sharers + at};
        pool.partitions = (struct partition_set){partitions->items + at, size};
        for (uint32_t i = 0; i < count; i++)
            if (partition_set_find(&members[i].topics, partitions->items[at].topic, 0) != NULL)
                subscribers[found++] = &members[i];
        assign_pool(&pool, subscribers, found);
    }
    for (uint32_t i = 0; i < count; i++)
        partition_set_sort(&members[i].target);
    return !arena->failed;
}
