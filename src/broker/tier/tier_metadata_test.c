/* tier_metadata_test.c - the records of __remote_log_metadata, as Apache Kafka 4.4.0 wrote them to
 * partition 2 of 3. */
#include <stdio.h>

#include "base/uuid.h"
#include "core/tier/remote_record.h"
#include "record/batch.h"
#include "record/murmur.h"
#include "test/rig/core.h"

static int32_t partition_of(struct uuid topic_id, int32_t partition, int32_t count)
{
    uint8_t key[4];
    remote_record_partition_key(topic_id, partition, key);
    return murmur_partition(view_of(key, sizeof(key)), count);
}

static void check_value(struct view value, struct arena *arena, uint32_t states[4])
{
    struct remote_record record;
    uint8_t changed[256] = {0};
    assert_true(remote_record_decode(value, arena, &record));
    assert_true(view_equal(remote_record_encode(&record, arena), value));
    assert_int_equal(partition_of(record.partition.topic_id, record.partition.partition, 3), 2);
    states[record.segment.state]++;

    assert_true(value.size < sizeof(changed));
    memcpy(changed, value.data, value.size);
    for (uint32_t size = 0; size <= value.size + 1; size++)
        assert_int_equal(remote_record_decode(view_of(changed, size), arena, &record),
                         size == value.size);
    /* Whatever decodes can be encoded again, which asserts that it is valid. */
    for (uint32_t bit = 0; bit < 8 * value.size; bit++) {
        changed[bit / 8] ^= (uint8_t)(1U << bit % 8);
        if (remote_record_decode(view_of(changed, value.size), arena, &record))
            assert_false(remote_record_encode(&record, arena).null);
        changed[bit / 8] = value.data[bit / 8];
        arena_reset(arena);
    }
}

static void test_kafkas_records_are_reproduced(void **state)
{
    uint8_t file[4096];
    FILE *stream = fopen("test/storage/tiering/remote_log_metadata.bin", "rb");
    assert_non_null(stream);
    struct batch_scan scan =
        batch_scan_of(view_of(file, (uint32_t)fread(file, 1, sizeof(file), stream)));
    assert_int_equal(fclose(stream), 0);
    struct rig_mem mem;
    struct arena arena;
    struct batch_header header;
    struct view bytes;
    uint32_t states[4] = {0};
    rig_mem_init(&mem);
    arena_init(&arena, &mem.mem, 0);
    while (batch_next(&scan, &header, &bytes)) {
        struct record_iter iter;
        struct record record;
        record_iter_begin(&iter, NULL, &header, bytes);
        while (record_next(&iter, &record))
            check_value(record.value, &arena, states);
        assert_int_equal(record_iter_end(&iter), RECORD_OK);
    }
    arena_free(&arena);
    assert_int_equal(states[REMOTE_COPY_STARTED], 12);
    assert_int_equal(states[REMOTE_COPY_FINISHED], 12);
}

static void test_the_partitioner_matches_kafkas(void **state)
{
    struct uuid topic_id;
    assert_true(uuid_from_base64(VIEW("N_9ZTSiYTMmD3zm7tChF7g"), &topic_id));
    assert_int_equal(partition_of(topic_id, 0, 50), 37);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_kafkas_records_are_reproduced),
        cmocka_unit_test(test_the_partitioner_matches_kafkas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
