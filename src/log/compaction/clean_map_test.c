/* clean_map_test.c - the hash of compaction keys. */
#include "log/rig_test.h"

#include "log/compaction/clean_map.h"

/* SipHash-2-4-128 of the empty message under the key 00 01 ... 0f. */
static void keys_are_hashed_with_siphash(void **state)
{
    struct mem mem;
    memory_init(&mem, 0);
    struct clean_map map = {
        .hash_key = {0x0706050403020100u, 0x0f0e0d0c0b0a0908u}
    };
    assert_true(clean_map_begin(&map, &mem, 1, 0) && clean_map_hash_begin(&map));
    assert_true(clean_map_put(&map, VIEW_EMPTY, 5));
    const uint64_t low = 0xe6a825ba047f81a3u;
    assert_int_equal(map.slots[low % map.slot_count].hash_low, low);
    assert_int_equal(map.slots[low % map.slot_count].hash_high, 0x930255c71472f66du);
    assert_int_equal(clean_map_get(&map, VIEW("other")), -1);
    assert_int_equal(clean_map_get(&map, VIEW_EMPTY), 5);
    clean_map_hash_end(&map);
    clean_map_end(&map, &mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_are_hashed_with_siphash)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
