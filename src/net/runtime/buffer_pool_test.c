/* buffer_pool_test.c - reuse, bounds and expiry of receive buffers. */
#include "test/rig/net.h"

enum { LARGE = 1000000 };

static struct buffer_pool *pool_of(struct rig *rig)
{
    return rig->shard->buffers;
}

static void reuse_waits_for_the_last_holder(void **state)
{
    struct buffer_pool *pool = pool_of(*state);
    struct buf *first = buffer_pool_take(pool, LARGE);
    buffer_pool_release(pool, buf_hold(first));
    struct buf *second = buffer_pool_take(pool, LARGE);
    assert_ptr_not_equal(second, first);
    buf_release(second);
    buf_release(first);
    buf_release(buffer_pool_take(pool, LARGE + 1));
    buf_release(buffer_pool_take(pool, LARGE / 3));
    assert_int_equal(pool->count, 1);
    second = buffer_pool_take(pool, LARGE - 1);
    assert_int_equal(pool->count, 0);
    assert_int_equal(second->size_bytes, LARGE);
    buf_release(second);
}

static void memory_is_bounded_and_returned(void **state)
{
    struct buffer_pool *pool = pool_of(*state);
    struct mem *mem = pool->shard->mem;
    uint64_t before = mem_used(mem);
    for (uint32_t i = 0; i < 3 * BUFFER_POOL_SLOTS; i++) {
        buffer_pool_release(pool, buf_new(mem, i < BUFFER_POOL_SLOTS ? 3 * LARGE : LARGE / 10));
        assert_in_range(mem_used(mem) - before, 1, BUFFER_POOL_BYTES);
    }
    int64_t deadline_ms = io_now_ms(pool->shard->io) + 60000;
    while (pool->count > 0 && io_now_ms(pool->shard->io) < deadline_ms)
        shard_turn(pool->shard, deadline_ms);
    assert_int_equal(mem_used(mem), before);
}

static void buffers_are_kept_only_while_memory_is_spare(void **state)
{
    struct buffer_pool *pool = pool_of(*state);
    for (int round = 0; round < 2; round++) {
        pool->shard->mem->limit_bytes = UINT32_MAX;
        buffer_pool_release(pool, buffer_pool_take(pool, LARGE));
        buffer_pool_release(pool, buffer_pool_take(pool, LARGE / 4));
        assert_int_equal(pool->count, 2);
        pool->shard->mem->limit_bytes = UINT64_C(2) * BUFFER_POOL_BYTES;
        buffer_pool_release(pool, buffer_pool_take(pool, LARGE));
        assert_int_equal(pool->count, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(reuse_waits_for_the_last_holder),
        RIG_TEST(memory_is_bounded_and_returned),
        RIG_TEST(buffers_are_kept_only_while_memory_is_spare),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
