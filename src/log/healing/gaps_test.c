/* gaps_test.c - which gaps count as losses, and which changed files as flipped bits. */
#include "log/format/checkpoint.h"
#include "log/format/partition_state.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "test/storage/rig/damage.h"

static void held_spans_merge_and_split(void **state)
{
    (void)state;
    struct gap_evidence evidence = {.cleaned_end = -1};
    for (int64_t start = 0; start < 100; start += 10)
        assert_true(gap_held_add(&evidence.held, (struct offset_span){start, start + 10}));
    assert_false(gap_held_add(&evidence.held, (struct offset_span){5, 95}));
    for (int64_t start = 30; start < 50; start += 5)
        assert_true(gap_held_remove(&evidence.held, (struct offset_span){start, start + 1}));
    struct held_offsets expected = {
        .spans = {{0, 30}, {36, 40}, {41, 45}, {46, 100}}
    };
    assert_memory_equal(&evidence.held, &expected, sizeof(expected));

    struct offset_span gap = {20, 35};
    assert_int_equal(gap_lost_offsets(&evidence, gap).end, 30);
    evidence.cleaned_end = 25;
    assert_int_equal(gap_lost_offsets(&evidence, gap).start, 25);
    evidence.compacted = true;
    assert_int_equal(gap_lost_offsets(&evidence, gap).end, 0);
}

/* Copy a batch for each digit, into a segment of its own. */
static struct log *log_of(struct rig *rig, const char *offsets)
{
    rig->config.segment_bytes = 2 * BATCH_BYTES;
    struct log *log = rig_log(rig);
    for (; *offsets != '\0'; offsets++)
        append_as_follower(rig, log, *offsets - '0');
    return log;
}

static struct disk_path file_of(const struct rig *rig, const char *name)
{
    return disk_join(disk_join(rig->dir, "t-0").text, name);
}

static void remove_segment(struct rig *rig, int64_t base)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".snapshot"};
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++)
        assert_int_equal(
            io_disk_unlink(rig->io, file_of(rig, names_segment_file(base, suffixes[i]).text).text),
            0);
}

/* Start the node and scrub the log. An `end` of 0 expects no damage. */
static void start_and_expect(struct rig *rig, int64_t start, int64_t end)
{
    rig_start(rig);
    struct log *log = rig_log(rig);
    if (end == 0) assert_null(log_damaged_range(log, 0));
    log_scrub(log);
    while (log_scrub_left_bytes(log) > 0)
        rig_turn(rig);
    await_checks(rig, log);
    rig_settle(rig);
    const struct log_loss *range = log_damaged_range(log, 0);
    assert_int_equal(range == NULL ? 0 : range->start, start);
    assert_int_equal(range == NULL ? 0 : range->end, end);
    assert_null(log_damaged_range(log, 1));
}

static void of_a_gap_only_the_held_offsets_are_lost(void **state)
{
    struct rig *rig = *state;
    assert_null(log_damaged_range(log_of(rig, "0367"), 0));
    rig_crash(rig);
    start_and_expect(rig, 0, 0);
    rig_stop(rig);
    remove_segment(rig, 3);
    start_and_expect(rig, 3, 4);
}

/* After a crash, only the indexes of segment 1 remain. The log is loaded before its config. */
static void recover_without_segment(struct rig *rig)
{
    (void)log_of(rig, "0123");
    rig_stop(rig);
    rig_start(rig);
    append_as_follower(rig, rig_log(rig), 4);
    rig_crash(rig);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, 1).text), 0);
    rig_start(rig);
    struct log *log = logs_find(rig->logs, VIEW("t"), 0);
    while (log_open(log) == LOG_LATER)
        rig_turn(rig);
}

static void a_held_segment_that_is_missing_after_a_crash_is_only_a_hole(void **state)
{
    struct rig *rig = *state;
    recover_without_segment(rig);
    struct log *log = rig_log(rig);
    assert_int_equal(log_require_complete(log), LOG_OK);
    await_checks(rig, log);
    const struct log_loss *range = log_damaged_range(log, 0);
    assert_true(range != NULL && range->start == 1 && range->end == 2);
}

static void enabling_compaction_does_not_hide_a_missing_segment(void **state)
{
    struct rig *rig = *state;
    recover_without_segment(rig);
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    log_unaccepted_record(log);
    await_checks(rig, log);
    assert_true(log_unaccepted_exists(log) || log_damaged_range(log, 0) != NULL);
    rig->config.cleanup_compact = false;
    log_configure(log, &rig->config);
    assert_int_equal(log_require_complete(log), LOG_E_DAMAGED);
}

static void a_hole_that_an_older_release_has_listed_is_no_evidence(void **state)
{
    struct rig *rig = *state;
    (void)log_of(rig, "0345");
    rig_stop(rig);
    assert_int_equal(disk_write_synced(rig->io, file_of(rig, PARTITION_STATE_NAME).text,
                                       VIEW("1\nscrubbed 1 -1\nhole 1 3\n")),
                     0);
    start_and_expect(rig, 0, 0);

    rig_stop(rig); /* The scrub has recorded what the log has. */
    remove_segment(rig, 4);
    start_and_expect(rig, 4, 5);
}

static void a_gap_in_the_active_segment_of_another_server_is_no_loss(void **state)
{
    struct rig *rig = *state;
    append_as_follower(rig, rig_log(rig), 0);
    append_as_follower(rig, rig_log(rig), 2);
    rig_stop(rig);
    assert_int_equal(io_disk_unlink(rig->io, file_of(rig, PARTITION_STATE_NAME).text), 0);
    rig_start(rig);
    assert_int_equal(log_of(rig, "3")->segment_count, 2);
    rig_stop(rig);
    start_and_expect(rig, 0, 0);
}

static void a_flipped_state_file_is_no_evidence(void **state)
{
    struct rig *rig = *state;
    (void)log_of(rig, "034");
    rig_stop(rig);
    uint32_t at_bytes = strlen("1\nscrubbed 0 -1\nsparse 0 3\nheld 0 ");
    flip_in(rig, file_of(rig, PARTITION_STATE_NAME), at_bytes, '1' ^ '3');
    start_and_expect(rig, 0, 0);
}

static void a_hole_that_the_leader_has_reported_survives_a_restart(void **state)
{
    struct rig *rig = *state;
    struct log *log = log_of(rig, "034");
    log_note_copied_hole(log, 1, 3);
    await_checks(rig, log);
    rig_settle(rig);
    rig_stop(rig);
    start_and_expect(rig, 1, 3);
}

static void ignore(struct log_task *task)
{
    (void)task;
}

static void truncated_offsets_may_return_as_a_gap(void **state)
{
    struct rig *rig = *state;
    struct log *log = log_of(rig, "01234");
    struct log_task task = {.done = ignore, .result = LOG_LATER};
    log_truncate(log, 1, &task);
    while (task.result == LOG_LATER)
        rig_turn(rig);
    append_as_follower(rig, log, 1);
    append_as_follower(rig, log, 5);
    rig_crash(rig);
    start_and_expect(rig, 0, 0);
}

static void compaction_needs_no_checkpoint_to_explain_its_gaps(void **state)
{
    struct rig *rig = *state;
    struct log *log = log_of(rig, "0123"); /* Compaction removes records without keys. */
    uint64_t size_bytes = log_size_bytes(log);
    struct log_config config = rig->config;
    config.cleanup_compact = true;
    log_configure(log, &config);
    logs_clean_every(rig->logs, 1);
    for (int i = 0; i < 10000 && log_cleaned_end(log) <= 0; i++)
        rig_turn(rig);
    assert_true(log_size_bytes(log) < size_bytes);
    rig_stop(rig);
    assert_int_equal(disk_unlink_if_there(rig->io, disk_join(rig->dir, CHECKPOINT_CLEANER).text),
                     0);
    start_and_expect(rig, 0, 0);
}

/* The digits 2 and 3 differ in one bit. */
static void a_start_offset_from_another_server_is_not_corrected(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    for (int i = 0; i < 5; i++)
        append(rig, log);
    assert_int_equal(log_delete_records(log, 2), LOG_OK);
    rig_stop(rig);
    struct disk_path path = disk_join(rig->dir, CHECKPOINT_START);
    flip_in(rig, path, strlen("0\n1\nt 0 "), 1);
    rig_start(rig);
    assert_int_equal(log_start(rig_log(rig)), 2);

    rig_stop(rig);
    struct disk_path other = disk_join(rig->dir, "other");
    assert_int_equal(disk_write_synced(rig->io, other.text, VIEW("0\n1\nt 0 3\n")), 0);
    assert_int_equal(io_disk_rename(rig->io, other.text, path.text), 0);
    rig_start(rig);
    assert_int_equal(log_start(rig_log(rig)), 3);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, rig_open, rig_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(held_spans_merge_and_split),
        RIG_TEST(of_a_gap_only_the_held_offsets_are_lost),
        RIG_TEST(a_held_segment_that_is_missing_after_a_crash_is_only_a_hole),
        RIG_TEST(enabling_compaction_does_not_hide_a_missing_segment),
        RIG_TEST(a_hole_that_an_older_release_has_listed_is_no_evidence),
        RIG_TEST(a_gap_in_the_active_segment_of_another_server_is_no_loss),
        RIG_TEST(a_flipped_state_file_is_no_evidence),
        RIG_TEST(a_hole_that_the_leader_has_reported_survives_a_restart),
        RIG_TEST(truncated_offsets_may_return_as_a_gap),
        RIG_TEST(compaction_needs_no_checkpoint_to_explain_its_gaps),
        RIG_TEST(a_start_offset_from_another_server_is_not_corrected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
