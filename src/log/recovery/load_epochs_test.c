/* load_epochs_test.c - recovery meets a batch with a corrupt leader epoch, which no CRC covers. */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_rebuild_drops_a_raised_epoch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_rebuild_ignores_a_lowered_epoch, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(the_checkpoint_refutes_a_raised_last_epoch, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(earlier_batches_refute_a_lowered_last_epoch, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
