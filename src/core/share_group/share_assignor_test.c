/* share_assignor_test.c - coverage, balance and stickiness while members join and leave. */
#include "core/share_group/share_assignor.h"

#include "test/rig/core.h"

#define MEMBERS_MAX 20u

static const struct uuid topics[] = {{{1}}, {{2}}};

/* With `mixed`, every other member subscribes only to the first topic. */
static void assign(struct arena *arena,
                   const struct partition_set *all,
                   struct share_assignee *members,
                   uint32_t count,
                   bool mixed)
{
    struct partition_set covered = {0};
    for (uint32_t i = 0; i < count; i++) {
        members[i] = (struct share_assignee){.previous = members[i].target};
        for (uint32_t t = 0; t < (mixed && i % 2 ? 1 : 2); t++)
            share_assignor_append(arena, &members[i].topics, topics[t], 0);
    }
    assert_true(share_assignor_run(arena, all, members, count));
    for (uint32_t i = 0; i < count; i++) {
        const struct partition_set *target = &members[i].target;
        assert_true(target->count > 0);
        if (!mixed)
            assert_in_range(target->count, all->count / count, MAX(2, all->count / count + 1));
        for (uint32_t p = 0; p < target->count; p++) {
            assert_non_null(partition_set_find(&members[i].topics, target->items[p].topic, 0));
            share_assignor_append(arena, &covered, target->items[p].topic,
                                  target->items[p].partition);
        }
    }
    partition_set_sort(&covered);
    assert_true(partition_set_equal(&covered, all));
}

static void grow_and_shrink(struct arena *arena, int32_t partitions, bool mixed)
{
    struct share_assignee members[MEMBERS_MAX] = {0};
    struct partition_set all = {0};
    for (int32_t p = 0; p < partitions; p++)
        share_assignor_append(arena, &all, topics[p % 2], p / 2);
    partition_set_sort(&all);
    for (uint32_t round = 1; round < 2 * MEMBERS_MAX; round++) {
        uint32_t count = MIN(round, 2 * MEMBERS_MAX - round);
        assign(arena, &all, members, count, mixed);
        assign(arena, &all, members, count, mixed);
        for (uint32_t i = 0; i < count; i++)
            assert_true(partition_set_equal(&members[i].previous, &members[i].target));
    }
}

static void every_size(void **state)
{
    struct rig_mem heap;
    struct arena arena;
    rig_mem_init(&heap);
    arena_init(&arena, &heap.mem, 0);
    for (int32_t partitions = 1; partitions <= 24; partitions++) {
        grow_and_shrink(&arena, partitions, false);
        grow_and_shrink(&arena, partitions, true);
        arena_free(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
