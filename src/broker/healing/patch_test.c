/* patch_test.c - a source's batches at the end of a leader epoch. */
#include "broker/healing/patch.h"

#include "test/storage/rig/rig.h"

/* The source has one batch for each of the offsets 0 to 2. Only the last one's epoch can differ. */
static bool may_diverge(struct rig *rig, int64_t range_end, int32_t last_epoch)
{
    struct sink batches;
    sink_init(&batches, &rig->mem, UINT32_MAX);
    for (int64_t offset = 0; offset < 3; offset++) {
        struct buf *batch = rig_batch(rig, &(struct rig_batch){.count = 1});
        batch_stamp(batch->data, offset, offset == 2 ? last_epoch : 3);
        sink_put(&batches, batch->data, batch->size_bytes);
        buf_release(batch);
    }
    struct log_loss range = {.end = range_end, .sparse = true};
    struct patch patch = patch_of(&(struct patch_request){.log = rig_log(rig), .range = &range},
                                  sink_view(&batches));
    sink_free(&batches);
    assert_int_equal(patch.found.end, range_end);
    return patch.may_diverge;
}

static void a_source_that_lacks_the_next_epoch_may_have_diverged(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int32_t epoch = 3; epoch <= 4; epoch++) {
        assert_int_equal(log_epoch_begin(log, epoch), LOG_OK);
        (void)rig_append(rig, log, &(struct rig_batch){.count = 2});
        rig_settle(rig);
    }

    assert_true(may_diverge(rig, 2, 3));
    assert_false(may_diverge(rig, 2, 4));
    assert_false(may_diverge(rig, 1, 3));
}

static void the_stored_crc_identifies_the_last_batch_of_an_epoch(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int32_t epoch = 3; epoch <= 4; epoch++) {
        assert_int_equal(log_epoch_begin(log, epoch), LOG_OK);
        (void)rig_append(rig, log, &(struct rig_batch){.count = 1});
    }
    struct buf *batch = rig_batch(rig, &(struct rig_batch){.count = 1});
    batch_stamp(batch->data, 0, 3);
    struct view bytes = view_of(batch->data, batch->size_bytes);
    struct log_loss range = {.end = 1, .place = LOG_LOSS_CORRUPT, .end_bytes = bytes.size};
    range.batch = (struct log_corrupt_batch){0, 1, load_be32(batch->data + BATCH_AT_CRC)};
    struct patch_request request = {.log = log, .range = &range};

    assert_false(patch_of(&request, bytes).may_diverge);
    range.batch.crc ^= 0xffU;
    assert_false(patch_of(&request, bytes).may_diverge);
    range.batch.crc ^= 0xff0000U;
    assert_true(patch_of(&request, bytes).may_diverge);
    range.batch = (struct log_corrupt_batch){0}; /* An earlier process may have skipped it. */
    assert_true(patch_of(&request, bytes).may_diverge);
    buf_release(batch);
}

/* The range is offset 1, of epoch 4. The source's next batch is far beyond it. */
static void a_gap_in_another_history_is_no_compaction_of_the_range(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int32_t epoch = 3; epoch <= 4; epoch++) {
        assert_int_equal(log_epoch_begin(log, epoch), LOG_OK);
        (void)rig_append(rig, log, &(struct rig_batch){.count = 1});
    }
    struct buf *batch = rig_batch(rig, &(struct rig_batch){.count = 1});
    struct view bytes = view_of(batch->data, batch->size_bytes);
    struct log_loss range = {.start = 1, .end = 2, .sparse = true};
    struct patch_request request = {.log = log, .range = &range, .offset = 1, .least = 1};
    assert_int_equal(log_epoch_begin(log, 6), LOG_OK);
    for (int32_t epoch = 3; epoch <= 7; epoch++) {
        batch_stamp(batch->data, 100, epoch);
        request.source_is_current = false;
        assert_int_equal(patch_of(&request, bytes).found.end, epoch == 4 || epoch == 6 ? 2 : 1);
        request.source_is_current = true;
        assert_int_equal(patch_of(&request, bytes).found.end, epoch == 3 ? 1 : 2);
    }
    buf_release(batch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_gap_in_another_history_is_no_compaction_of_the_range,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_source_that_lacks_the_next_epoch_may_have_diverged,
                                        rig_open, rig_close),
        cmocka_unit_test_setup_teardown(the_stored_crc_identifies_the_last_batch_of_an_epoch,
                                        rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
