/* clean_map_test.c - the hash of compaction keys. */
#include "test/storage/rig/rig.h"

#include "log/compaction/clean_map.h"

/* SipHash-2-4-128 of the empty message under the key 00 01 ... 0f. */
static void keys_are_hashed_with_siphash(void **state)
{
    struct mem mem;
    memory_init(&mem, 0);
    struct clean_map map = {
        .hash_key = {0x0706050403020100u, 0x0f0e0d0c0b0a0908u}
    };
    assert_true(clean_map_begin(&map, &mem, 0) && clean_map_hash_begin(&map));
    assert_true(clean_map_put(&map, VIEW_EMPTY, 5));
    const uint64_t low = 0xe6a825ba047f81a3u;
    const struct clean_slot *slot = &map.slots[(low >> 32) * map.slot_count >> 32];
    assert_int_equal(slot->hash_low, low);
    assert_int_equal(slot->hash_high, 0x930255c71472f66du);
    assert_int_equal(clean_map_get(&map, VIEW("other")), -1);
    assert_int_equal(clean_map_get(&map, VIEW_EMPTY), 5);
    clean_map_hash_end(&map);
    clean_map_end(&map, &mem);
}

/* The memory's limit is the map's own, except in the last row, where it runs out first. */
static void the_map_grows_within_its_limit(void **state)
{
    static const struct {
        uint64_t map_bytes, memory_bytes;
        int64_t keys_min;
    } rows[] = {
        {1,       1000,    14   },
        {100000,  100000,  3700 },
        {1000000, 1000000, 30000},
        {1000000, 200000,  3600 },
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct mem mem;
        memory_init(&mem, rows[i].memory_bytes);
        struct clean_map map = {0};
        assert_true(clean_map_begin(&map, &mem, rows[i].map_bytes) && clean_map_hash_begin(&map));
        int64_t count = 0;
        while (clean_map_put(&map, view_of(&count, sizeof(count)), count))
            count++;
        assert_in_range(count, rows[i].keys_min, 2 * rows[i].keys_min);
        for (int64_t key = 0; key <= count; key++)
            assert_int_equal(clean_map_get(&map, view_of(&key, sizeof(key))),
                             key < count ? key : -1);
        clean_map_hash_end(&map);
        clean_map_end(&map, &mem);
        assert_int_equal(mem.used_bytes, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_are_hashed_with_siphash),
                                       cmocka_unit_test(the_map_grows_within_its_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
