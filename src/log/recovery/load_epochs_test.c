/* load_epochs_test.c - loading derives leader epochs from header fields that no CRC covers. */
#include "log/format/checkpoint.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/damage.h"

enum { EPOCH = 6, BATCHES = 4, RAISING_BIT = 0x01, LOWERING_BIT = 0x04 };

/* Stop the log, corrupt the batch at `offset`, and remove a file so that the batches are read. */
static void damage(struct rig *rig, uint32_t offset, uint8_t bit, const char *removed)
{
    struct log *log = rig_log(rig);
    assert_int_equal(log_epoch_begin(log, EPOCH), LOG_OK);
    for (int i = 0; i < BATCHES; i++)
        append(rig, log);
    uint32_t batch_bytes = log_active(log)->size_bytes / BATCHES;
    struct disk_path path = log_path(log, removed);
    rig_stop(rig);
    flip(rig, 0, offset * batch_bytes + BATCH_AT_MAGIC - 1, bit);
    assert_int_equal(io_disk_unlink(rig->io, path.text), 0);
}

static void expect_right_epochs(struct rig *rig)
{
    rig_start(rig);
    for (int64_t offset = 0; offset < BATCHES; offset++)
        assert_int_equal(log_epoch_at(rig_log(rig), offset), EPOCH);
}

static void a_rebuild_drops_a_raised_epoch(void **state)
{
    damage(*state, 2, RAISING_BIT, CHECKPOINT_EPOCHS);
    expect_right_epochs(*state);
}

static void a_rebuild_ignores_a_lowered_epoch(void **state)
{
    damage(*state, 2, LOWERING_BIT, CHECKPOINT_EPOCHS);
    expect_right_epochs(*state);
}

static void the_checkpoint_refutes_a_raised_last_epoch(void **state)
{
    damage(*state, BATCHES - 1, RAISING_BIT, names_segment_file(0, ".index").text);
    expect_right_epochs(*state);
}

static void earlier_batches_refute_a_lowered_last_epoch(void **state)
{
    damage(*state, BATCHES - 1, LOWERING_BIT, names_segment_file(0, ".index").text);
    forget_recovery_point(*state);
    expect_right_epochs(*state);
}

/* The second batch's length grows by so many half batches. The third batch begins an epoch. */
static void rebuild_with_wrong_length(struct rig *rig, uint32_t halves)
{
    struct log *log = rig_log(rig);
    for (int i = 0; i < BATCHES; i++) {
        if (i % 2 == 0) assert_int_equal(log_epoch_begin(log, EPOCH + i), LOG_OK);
        append(rig, log);
    }
    uint32_t batch_bytes = log_active(log)->size_bytes / BATCHES;
    roll(rig, log);
    append(rig, log);
    struct disk_path path = log_path(log, CHECKPOINT_EPOCHS);
    rig_stop(rig);
    uint32_t length = batch_bytes - BATCH_AT_LEADER_EPOCH;
    uint32_t bits = length ^ (length + halves * batch_bytes / 2);
    for (uint32_t at = BATCH_AT_LEADER_EPOCH - 1; bits != 0; at--, bits >>= 8)
        flip(rig, 0, batch_bytes + at, (uint8_t)bits);
    assert_int_equal(io_disk_unlink(rig->io, path.text), 0);

    rig_start(rig);
    assert_int_equal(log_epoch_at(rig_log(rig), 1), EPOCH);
    assert_int_equal(log_epoch_at(rig_log(rig), 2), EPOCH + 2);
}

static void a_wrong_length_ends_inside_a_batch(void **state)
{
    rebuild_with_wrong_length(*state, 3);
}

static void a_wrong_length_ends_between_batches(void **state)
{
    rebuild_with_wrong_length(*state, 2);
}

static void a_wrong_length_ends_with_the_segment(void **state)
{
    rebuild_with_wrong_length(*state, 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_rebuild_drops_a_raised_epoch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_rebuild_ignores_a_lowered_epoch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(the_checkpoint_refutes_a_raised_last_epoch, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(earlier_batches_refute_a_lowered_last_epoch, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(a_wrong_length_ends_inside_a_batch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_wrong_length_ends_between_batches, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_wrong_length_ends_with_the_segment, rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
