/* shard_table_test.c - how evenly a broker's replicas are spread over its shards. */
#include "test/rig/core.h"

#include <stdio.h>

#include "broker/shard/shard_table.h"

#define BROKERS_MAX 12u
#define SHARDS_MAX  8u
#define PER_SHARD   16u
#define SEEDS       20u

enum placement {
    PLACEMENT_STRIDED,  /* Dohle's controller: the brokers take turns. */
    PLACEMENT_SHUFFLED, /* Kafka's: they take turns in a new random order for each block. */
    PLACEMENT_SINGLE,   /* One partition in each of many topics. */
    PLACEMENT_COUNT,
};

static struct rig_mem heap;

static uint32_t next_random(uint64_t *state, uint32_t bound)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(*state >> 33) % bound;
}

static uint32_t busiest(const uint32_t loads[SHARDS_MAX])
{
    uint32_t most = 0;
    for (uint32_t i = 0; i < SHARDS_MAX; i++)
        most = MAX(most, loads[i]);
    return most;
}

/* The replicas of the busiest shard, after a broker has got PER_SHARD for each shard. */
static uint32_t place_all(enum placement placement,
                          uint32_t brokers,
                          uint32_t shards,
                          uint32_t seed)
{
    struct shard_table *table = shard_table_new(&heap.mem, shards);
    uint32_t loads[SHARDS_MAX] = {0};
    uint64_t random = seed;
    for (uint32_t i = 0; i < PER_SHARD * shards; i++) {
        char name[32];
        uint32_t offset = placement == PLACEMENT_SHUFFLED ? next_random(&random, brokers) : seed;
        int32_t partition = (int32_t)(i * brokers + offset % brokers);
        (void)snprintf(name, sizeof(name), "topic-%u", seed);
        if (placement == PLACEMENT_SINGLE) {
            (void)snprintf(name, sizeof(name), "topic-%u-%d", seed, partition);
            partition = 0;
        }
        uint32_t shard = shard_table_place(table, view_of_string(name), partition);
        assert_int_equal(shard_table_owner(table, view_of_string(name), partition), shard);
        loads[shard]++;
    }
    shard_table_free(&heap.mem, table);
    return busiest(loads);
}

static void no_shard_has_more_than_one_and_a_half_times_its_share(void **state)
{
    for (uint32_t placement = 0; placement < PLACEMENT_COUNT; placement++) {
        uint32_t worst = 0;
        for (uint32_t brokers = 1; brokers <= BROKERS_MAX; brokers++)
            for (uint32_t shards = 2; shards <= SHARDS_MAX; shards++)
                for (uint32_t seed = 0; seed < SEEDS; seed++) {
                    uint32_t most = place_all(placement, brokers, shards, seed);
                    worst = MAX(worst, most);
                }
        print_message("placement %u: at most %u replicas for a share of %u\n", placement, worst,
                      PER_SHARD);
        assert_in_range(worst, PER_SHARD, PER_SHARD * 3 / 2);
    }
}

/* Here the other topics leave so much slack that only the formula spreads the new one. */
static void a_strided_topic_is_spread_on_a_full_broker(void **state)
{
    for (uint32_t brokers = 1; brokers <= BROKERS_MAX; brokers++) {
        for (uint32_t shards = 2; shards <= SHARDS_MAX; shards++) {
            struct shard_table *table = shard_table_new(&heap.mem, shards);
            uint32_t loads[SHARDS_MAX] = {0};
            for (int32_t partition = 0; partition < 4000; partition++)
                (void)shard_table_place(table, VIEW("old"), partition);
            for (uint32_t i = 0; i < PER_SHARD * shards; i++)
                loads[shard_table_place(table, VIEW("new"), (int32_t)(i * brokers))]++;
            assert_in_range(busiest(loads), PER_SHARD, PER_SHARD * 3 / 2);
            shard_table_free(&heap.mem, table);
        }
    }
}

static void a_partition_keeps_its_shard(void **state)
{
    struct shard_table *table = shard_table_new(&heap.mem, 4);
    uint32_t owners[64];
    assert_int_equal(shard_table_leave(table, VIEW("t"), 0), SHARD_TABLE_NONE);
    for (int32_t i = 0; i < 64; i++)
        owners[i] = shard_table_owner(table, VIEW("t"), i);
    for (uint32_t round = 0; round < 2; round++) {
        /* This overloads the first shard, but earlier answers still hold. */
        for (int32_t i = 0; i < 64; i++)
            if (owners[i] == 0) assert_int_equal(shard_table_place(table, VIEW("t"), i), 0);
        for (int32_t i = 0; i < 64; i++)
            assert_int_equal(shard_table_leave(table, VIEW("t"), i), owners[i]);
    }
    shard_table_free(&heap.mem, table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_shard_has_more_than_one_and_a_half_times_its_share),
        cmocka_unit_test(a_strided_topic_is_spread_on_a_full_broker),
        cmocka_unit_test(a_partition_keeps_its_shard),
    };
    rig_mem_init(&heap);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
