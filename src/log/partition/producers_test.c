/* producers_test.c - snapshots and expiry in slices. */
#include "test/storage/rig/rig.h"

#include "log/partition/producers.h"

enum { PRODUCERS = 4000 };

static void apply_all(struct producers *producers, int64_t count, const struct batch_header *batch)
{
    struct batch_header header = *batch;
    struct producer_ended ended;
    for (header.producer_id = 0; header.producer_id < count; header.producer_id++) {
        assert_true(producers_reserve(producers, header.producer_id));
        producers_apply(producers, &header, &(struct producer_marker){0}, &ended);
    }
}

static void snapshot_has_the_state_of_its_beginning(void **state)
{
    struct mem mem;
    struct producers live, restored;
    struct producers_snapshot snapshot;
    memory_init(&mem, 0);
    producers_init(&live, &mem, 1);
    producers_init(&restored, &mem, 2);
    apply_all(&live, PRODUCERS, &(struct batch_header){.magic = 2, .base_sequence = 7});
    producers_snapshot_begin(&live, &snapshot);
    assert_true(producers_snapshot_step(&snapshot));

    /* Meanwhile producers expire, change and appear, and the map grows. */
    struct log_sweep expiry = LOG_SWEEP_START;
    for (int i = 0; i < 2; i++)
        assert_true(producers_expire_step(&live, &expiry, 1, 1));
    assert_in_range(live.map.count, PRODUCERS / 4, PRODUCERS * 3 / 4);
    apply_all(&live, INT64_C(3) * PRODUCERS,
              &(struct batch_header){.magic = 2, .base_sequence = 8});

    struct view bytes = producers_snapshot_bytes(&snapshot);
    assert_int_equal(bytes.size, 10 + 46 * PRODUCERS);
    assert_int_equal(producers_read(&restored, bytes, 0, INT64_MAX), LOG_OK);
    assert_int_equal(restored.map.count, PRODUCERS);
    for (int64_t id = 0; id < PRODUCERS; id++)
        assert_int_equal(producers_find(&restored, id)->batches[0].sequence_last, 7);
    producers_snapshot_free(&snapshot);
    producers_free(&live);
    producers_free(&restored);
    assert_int_equal(mem.used_bytes, 0);
}

static void producers_with_extreme_timestamps_expire_by_their_age(void **state)
{
    struct mem mem;
    struct producers producers;
    memory_init(&mem, 0);
    producers_init(&producers, &mem, 1);
    apply_all(&producers, 2, &(struct batch_header){.magic = 2, .max_timestamp = INT64_MIN});
    apply_all(&producers, 1, &(struct batch_header){.magic = 2, .max_timestamp = INT64_MAX});
    producers_expire(&producers, 1000, 1);
    assert_non_null(producers_find(&producers, 0));
    assert_null(producers_find(&producers, 1));
    producers_free(&producers);
}

static void roll_writes_a_snapshot_of_many_slices(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int64_t id = 1; id <= PRODUCERS + 2; id++) {
        rig_append(rig, log, &(struct rig_batch){.count = 1, .producer_id = id});
        if (id == 1) rig_settle(rig);
        if (id >= PRODUCERS) assert_int_equal(log_roll(log), LOG_OK);
    }
    rig_settle(rig);
    assert_int_equal(rig_file_size(rig, "00000000000000004000.snapshot"), 10 + 46 * PRODUCERS);
    assert_int_equal(rig_file_size(rig, "00000000000000004002.snapshot"),
                     10 + 46 * (PRODUCERS + 2));
    logs_remove(rig->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    rig_settle(rig);
}

static void apply_one(struct producers *producers, int64_t offset, uint16_t attributes)
{
    struct batch_header header = {
        .magic = 2, .base_offset = offset, .attributes = attributes, .producer_id = 7};
    struct producer_marker marker = {.is_marker = (attributes & BATCH_CONTROL) != 0};
    struct producer_ended ended;
    assert_true(producers_reserve(producers, header.producer_id));
    producers_apply(producers, &header, &marker, &ended);
}

/* The snapshot has a transaction open, compaction has removed it, and a later marker has no data.
 */
static void marker_without_records_ends_no_compacted_transaction(void **state)
{
    struct mem mem;
    struct producers loaded, replayed;
    memory_init(&mem, 0);
    producers_init(&loaded, &mem, 1);
    producers_init(&replayed, &mem, 2);
    apply_one(&loaded, 4, BATCH_TRANSACTIONAL);
    apply_one(&loaded, 81, BATCH_TRANSACTIONAL | BATCH_CONTROL);
    apply_one(&replayed, 81, BATCH_TRANSACTIONAL | BATCH_CONTROL);
    assert_int_equal(producers_first_unstable(&loaded), 4);
    producers_adopt_transactions(&loaded, &replayed, 0);
    assert_int_equal(producers_first_unstable(&loaded), -1);
    producers_free(&loaded);
    producers_free(&replayed);
    assert_int_equal(mem.used_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(snapshot_has_the_state_of_its_beginning),
        cmocka_unit_test(producers_with_extreme_timestamps_expire_by_their_age),
        cmocka_unit_test(marker_without_records_ends_no_compacted_transaction),
        cmocka_unit_test_setup_teardown(roll_writes_a_snapshot_of_many_slices, rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
