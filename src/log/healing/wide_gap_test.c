/* wide_gap_test.c - damage before a gap that is wider than a segment's relative offsets. */
#include "base/bytes.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/damage.h"

#define FAR_OFFSET ((int64_t)3 * INT32_MAX)

static struct buf *batch_at(struct rig *rig, int64_t offset)
{
    struct buf *buf = rig_batch(rig, &(struct rig_batch){.count = 1, .value_bytes = BATCH_BYTES});
    store_be64(buf->data + BATCH_AT_BASE_OFFSET, (uint64_t)offset);
    store_be32(buf->data + BATCH_AT_LEADER_EPOCH, 0);
    return buf;
}

static void copy_from_leader(struct rig *rig, struct log *log, int64_t offset)
{
    struct log_appended appended;
    struct buf *buf = batch_at(rig, offset);
    struct log_append in = {.buf = buf,
                            .size_bytes = buf->size_bytes,
                            .origin = LOG_FOLLOWER,
                            .produce_version = INT16_MAX};
    assert_int_equal(log_append(log, &in, &appended), LOG_OK);
    buf_release(buf);
    rig_settle(rig);
    log_set_high_watermark(log, offset + 1);
}

/* A compacted log with the offsets 0 and FAR_OFFSET. The first batch has a flipped bit. */
static struct log *damaged_log(struct rig *rig, uint32_t at_bytes)
{
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    copy_from_leader(rig, log, 0);
    copy_from_leader(rig, log, FAR_OFFSET);
    flip(rig, 0, at_bytes, 0x20);
    log_suspect(log, 0);
    await_checks(rig, log);
    assert_non_null(log_damaged_range(log, 0));
    return log;
}

static int64_t first_offset_from(struct rig *rig, struct log *log, int64_t offset)
{
    struct log_range range;
    assert_int_equal(rig_read(rig, log, &(struct log_read){offset, INT64_MAX, 1, true}, &range),
                     LOG_OK);
    int64_t first = range.offset_first;
    log_range_release(&range);
    return first;
}

static void its_loss_can_be_accepted(void **state)
{
    struct rig *rig = *state;
    struct log *log = damaged_log(rig, BATCH_HEADER_BYTES);
    log_accept_ranges(log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(first_offset_from(rig, log, 0), 0);
    assert_int_equal(first_offset_from(rig, log, (int64_t)INT32_MAX + 1), FAR_OFFSET);
}

static void a_wrong_length_loses_no_record(void **state)
{
    struct rig *rig = *state;
    struct log *log = damaged_log(rig, BATCH_AT_LEADER_EPOCH - 1);
    log_accept_ranges(log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log->segments[0]->size_bytes, log->segments[1]->size_bytes);
    assert_int_equal(first_offset_from(rig, log, 1), FAR_OFFSET);
}

static void put(struct rig *rig, int64_t offset, int64_t end)
{
    struct buf *buf = batch_at(rig, offset);
    log_heal_put(rig->logs,
                 &(struct log_patch){offset, end, buf, view_of(buf->data, buf->size_bytes), 0});
    buf_release(buf);
    await_healing(rig);
}

static void a_copy_with_records_in_the_gap_heals_it(void **state)
{
    struct rig *rig = *state;
    struct log *log = damaged_log(rig, BATCH_HEADER_BYTES);
    begin_healing(rig, log, log_damaged_range(log, 0));
    put(rig, 0, FAR_OFFSET - 1);
    put(rig, FAR_OFFSET - 1, FAR_OFFSET);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(first_offset_from(rig, log, 0), 0);
    assert_int_equal(first_offset_from(rig, log, 1), FAR_OFFSET);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(its_loss_can_be_accepted, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_wrong_length_loses_no_record, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_copy_with_records_in_the_gap_heals_it, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
