/* loss_test.c - what a log knows about its lost records after a restart or a truncation. */
#include "log/format/sync_marker.h"
#include "log/log_repair.h"
#include "log/log_unaccepted.h"
#include "test/storage/rig/damage.h"

#define RECOVERY_POINTS "recovery-point-offset-checkpoint"
#define HIGH_WATERMARKS "replication-offset-checkpoint"
#define START_OFFSETS   "log-start-offset-checkpoint"

static void write_checkpoint(struct rig *rig, const char *name, int offset)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "0\n1\nt 0 %d\n", offset);
    assert_int_equal(disk_replace(rig->io, rig->dir, name, view_of_string(text)), 0);
}

/* Give the empty log `count` committed batches of one record. Returns the size of each. */
static uint32_t fill(struct rig *rig, uint32_t count)
{
    struct log *log = rig_log(rig);
    for (uint32_t i = 0; i < count; i++)
        append(rig, log);
    return (uint32_t)log_size_bytes(log) / count;
}

/* Start, and load the log before its topic's config is known, as a broker does after a crash. */
static struct log *recover(struct rig *rig)
{
    rig_start(rig);
    struct log *log = logs_find(rig->logs, VIEW("t"), 0);
    assert_non_null(log);
    while (log_open(log) == LOG_LATER)
        rig_turn(rig);
    return log;
}

static struct log *crash_and_recover(struct rig *rig)
{
    rig_crash(rig);
    (void)recover(rig);
    return rig_log(rig);
}

/* ---- a gap before an empty last segment ------------------------------------------------------ */

/* A follower has offsets 0 and 1, rolls for a batch at offset 5, and loses that batch in a crash.
 */
static void recover_with_gap(struct rig *rig, int high_watermark)
{
    (void)fill(rig, 2);
    rig_crash(rig);
    assert_int_equal(disk_write_synced(rig->io, path_of(rig, 5).text, VIEW_EMPTY), 0);
    write_checkpoint(rig, HIGH_WATERMARKS, high_watermark);
    assert_int_equal(log_open(recover(rig)), LOG_OK);
}

static void an_uncommitted_gap_leaves_a_compacted_log_online(void **state)
{
    struct rig *rig = *state;
    recover_with_gap(rig, 2);
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    assert_int_equal(log_require_complete(log), LOG_OK);
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log_open(log), LOG_OK);
}

static void a_committed_gap_takes_a_compacted_log_offline(void **state)
{
    struct rig *rig = *state;
    recover_with_gap(rig, 3);
    rig->config.cleanup_compact = true;
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_E_DAMAGED);
}

static void an_uncommitted_gap_leaves_a_log_without_compaction_online(void **state)
{
    struct rig *rig = *state;
    recover_with_gap(rig, 2);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_OK);
    assert_null(log_damaged_range(rig_log(rig), 0));
}

static void a_gap_takes_a_log_without_compaction_offline(void **state)
{
    struct rig *rig = *state;
    recover_with_gap(rig, 3);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_E_DAMAGED);
}

static void enabling_compaction_does_not_explain_a_confirmed_gap(void **state)
{
    struct rig *rig = *state;
    recover_with_gap(rig, 3);
    struct log *log = rig_log(rig);
    await_checks(rig, log);
    rig->config.cleanup_compact = true;
    log_configure(log, &rig->config);
    assert_int_equal(log_require_complete(log), LOG_E_DAMAGED);
}

/* ---- a lost directory ------------------------------------------------------------------------ */

static void a_shutdown_right_after_an_accepted_loss_keeps_the_lost_offsets(void **state)
{
    struct rig *rig = *state;
    (void)fill(rig, 5);
    rig_stop(rig);
    rig_remove(rig->io, disk_join(rig->dir, "t-0").text);
    rig_start(rig);
    logs_forget_missing(rig->logs, VIEW("t"), 0);
    log_unaccepted_skip_to(rig_log(rig), 5);
    rig_stop(rig);
    rig_start(rig);
    assert_int_equal(logs_survey_missing(rig->logs, VIEW("t"), 0).known_end, 5);
}

/* ---- a log that recovery has emptied --------------------------------------------------------- */

/* The batch at offset 0 is corrupt and the log starts at 2, so recovery removes the committed
 * offsets 2 and 3. Only `set_aside` tells an election that they were not deleted. */
static struct log *recover_to_empty(struct rig *rig)
{
    (void)fill(rig, 4);
    assert_int_equal(log_delete_records(rig_log(rig), 2), LOG_OK);
    rig_crash(rig);
    flip(rig, 0, BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, 2);
    write_checkpoint(rig, START_OFFSETS, 2);
    struct log *log = recover(rig);
    assert_int_equal(log_open(log), LOG_OK);
    assert_int_equal(log_start(log), 2);
    assert_int_equal(log_end_assigned(log), 2);
    assert_true(log_recovered(log)->set_aside);
    return rig_log(rig);
}

static void an_emptied_log_remembers_its_loss_across_restarts(void **state)
{
    struct rig *rig = *state;
    (void)recover_to_empty(rig);
    assert_true(log_recovered(crash_and_recover(rig))->set_aside);
    rig_stop(rig);
    rig_start(rig);
    assert_true(log_recovered(rig_log(rig))->set_aside);
}

/* A scrub replaces the file that records the loss. */
static void an_emptied_log_remembers_its_loss_after_a_scrub(void **state)
{
    struct rig *rig = *state;
    struct log *log = recover_to_empty(rig);
    log_scrub(log);
    for (int i = 0; i < 1000 && log_scrub_left_bytes(log) > 0; i++)
        rig_turn(rig);
    assert_int_equal(log_scrub_left_bytes(log), 0);
    assert_true(log_recovered(crash_and_recover(rig))->set_aside);
}

static void an_emptied_log_remembers_its_epoch_until_it_leads(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(log_epoch_begin(rig_log(rig), 3), LOG_OK);
    append(rig, rig_log(rig));
    rig_stop(rig); /* It stores the epoch. */
    rig_start(rig);
    assert_int_equal(log_emptied_epoch(rig_log(rig)), 0);
    append(rig, rig_log(rig));
    uint32_t batch_bytes = (uint32_t)log_size_bytes(rig_log(rig)) / 2;
    rig_crash(rig);
    flip(rig, 0, batch_bytes + BATCH_HEADER_BYTES, 1);
    write_checkpoint(rig, START_OFFSETS, 2);
    assert_int_equal(log_emptied_epoch(recover(rig)), 3);
    rig_stop(rig);
    rig_start(rig);
    struct log *log = rig_log(rig);
    assert_int_equal(log_emptied_epoch(log), 3);
    log_scrub(log);
    while (log_scrub_left_bytes(log) > 0)
        rig_turn(rig);
    rig_settle(rig);
    log = crash_and_recover(rig);
    assert_int_equal(log_emptied_epoch(log), 3);
    assert_int_equal(log_epoch_begin(log, 5), LOG_OK);
    assert_int_equal(log_emptied_epoch(log), 0);
}

static void an_emptied_log_forgets_its_loss_once_it_has_records(void **state)
{
    struct rig *rig = *state;
    append(rig, recover_to_empty(rig));
    assert_false(log_recovered(crash_and_recover(rig))->set_aside);
}

/* ---- a base offset that no later batch confirms ---------------------------------------------- */

/* Of three batches, the second has base offset 65 instead of 1. Returns the third's position. */
static uint32_t crash_with_offset_jump(struct rig *rig, int recovery_point)
{
    uint32_t batch_bytes = fill(rig, 3);
    rig_crash(rig);
    flip(rig, 0, batch_bytes + BATCH_AT_LENGTH - 1, 0x40);
    write_checkpoint(rig, RECOVERY_POINTS, recovery_point);
    write_checkpoint(rig, HIGH_WATERMARKS, recovery_point);
    return 2 * batch_bytes;
}

static void truncate_first_segment(struct rig *rig, uint32_t size_bytes)
{
    struct io_file *file = NULL;
    assert_int_equal(io_disk_open(rig->io, path_of(rig, 0).text, IO_OPEN_WRITE, &file), 0);
    assert_int_equal(io_disk_truncate(rig->io, file, size_bytes), 0);
    io_disk_close(rig->io, file);
}

static void tear_batch(struct rig *rig, uint32_t at_bytes)
{
    truncate_first_segment(rig, at_bytes + BATCH_HEADER_BYTES);
}

static void a_flipped_base_offset_before_a_torn_batch_is_found(void **state)
{
    struct rig *rig = *state;
    tear_batch(rig, crash_with_offset_jump(rig, 2));
    struct log *log = recover(rig);
    assert_int_equal(log_survey(log).end, 1);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
}

static void a_flipped_base_offset_before_an_invalid_batch_is_found(void **state)
{
    struct rig *rig = *state;
    flip(rig, 0, crash_with_offset_jump(rig, 2) + BATCH_AT_MAGIC, 0x40);
    struct log *log = recover(rig);
    assert_int_equal(log_survey(log).end, 1);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
}

/* A follower of a compacted log writes the same bytes. */
static void a_gap_above_the_recovery_point_may_precede_a_torn_batch(void **state)
{
    struct rig *rig = *state;
    uint32_t third_bytes = crash_with_offset_jump(rig, 1);
    flip(rig, 0, third_bytes + BATCH_AT_LENGTH - 1, 0x40); /* It continues at offset 66. */
    tear_batch(rig, third_bytes);
    struct log *log = recover(rig);
    assert_int_equal(log_open(log), LOG_OK);
    assert_int_equal(log_end_assigned(log), 66);
}

static void a_torn_batch_can_refute_the_gap_before_it(void **state)
{
    struct rig *rig = *state;
    tear_batch(rig, crash_with_offset_jump(rig, 1));
    assert_int_equal(log_end_assigned(recover(rig)), 1);
}

static void a_flipped_base_offset_before_an_impossible_one_is_found(void **state)
{
    struct rig *rig = *state;
    flip(rig, 0, crash_with_offset_jump(rig, 0) + 1, 0x08);
    assert_int_equal(log_end_assigned(recover(rig)), 1);
}

/* Two bits of the second batch's base offset are wrong, and the third batch is beyond repair. */
static void crash_with_damaged_last_headers(struct rig *rig, int recovery_point)
{
    uint32_t third_bytes = crash_with_offset_jump(rig, recovery_point);
    flip(rig, 0, third_bytes / 2 + BATCH_AT_LENGTH - 1, 0x20);
    flip(rig, 0, third_bytes + BATCH_AT_LENGTH - 2, 1);
    flip(rig, 0, third_bytes + BATCH_HEADER_BYTES, 1);
    write_checkpoint(rig, HIGH_WATERMARKS, 3);
}

static void a_wrong_base_offset_does_not_hide_damage_below_the_recovery_point(void **state)
{
    crash_with_damaged_last_headers(*state, 3);
    assert_int_equal(log_open(recover(*state)), LOG_E_DAMAGED);
}

static void expect_reported_loss_from(struct rig *rig, int64_t offset)
{
    struct log *log = recover(rig);
    assert_int_equal(log_end_assigned(log), offset);
    assert_true(log_recovered(log)->set_aside);
    assert_int_equal(log_require_complete(log), LOG_E_DAMAGED);
}

static void a_wrong_base_offset_does_not_hide_damage_below_the_high_watermark(void **state)
{
    crash_with_damaged_last_headers(*state, 0);
    expect_reported_loss_from(*state, 1);
}

static void the_high_watermark_refutes_the_base_offset_of_the_last_batch(void **state)
{
    struct rig *rig = *state;
    truncate_first_segment(rig, crash_with_offset_jump(rig, 0));
    write_checkpoint(rig, HIGH_WATERMARKS, 2);
    expect_reported_loss_from(rig, 1);
}

static void a_gap_below_the_high_watermark_may_precede_a_torn_batch(void **state)
{
    struct rig *rig = *state;
    uint32_t third_bytes = crash_with_offset_jump(rig, 1);
    flip(rig, 0, third_bytes + BATCH_AT_LENGTH - 1, 0x40);
    tear_batch(rig, third_bytes);
    write_checkpoint(rig, HIGH_WATERMARKS, 66);
    struct log *log = recover(rig);
    assert_int_equal(log_end_assigned(log), 66);
    assert_false(log_recovered(log)->set_aside);
}

/* ---- a real gap before the last batches ------------------------------------------------------ */

/* A follower has copied offset 0, and `count` committed batches from offset 3 on. Preallocation or
 * a power failure has left `zero_bytes` after them. */
static void crash_after_gap(struct rig *rig, uint32_t count, uint32_t zero_bytes)
{
    uint32_t batch_bytes = fill(rig, 1 + count);
    rig_crash(rig);
    for (uint32_t i = 1; i <= count; i++)
        flip(rig, 0, i * batch_bytes + BATCH_AT_LENGTH - 1, (uint8_t)(i ^ (i + 2)));
    truncate_first_segment(rig, (1 + count) * batch_bytes + zero_bytes);
    write_checkpoint(rig, RECOVERY_POINTS, 0);
    write_checkpoint(rig, HIGH_WATERMARKS, 3 + (int)count);
}

/* Kafka raises the recovery point to the log start offset, even if no batch ends there. */
static void delete_records_as_kafka(struct rig *rig, int offset)
{
    assert_int_equal(sync_marker_remove(rig->io, rig->dir), 0);
    write_checkpoint(rig, START_OFFSETS, offset);
    write_checkpoint(rig, RECOVERY_POINTS, offset);
}

/* The log also stays intact if the server that has recovered it crashes. */
static void expect_intact_up_to(struct rig *rig, int64_t end)
{
    rig->config.cleanup_compact = true;
    struct log *log = recover(rig);
    assert_int_equal(log_end_assigned(log), end);
    assert_false(log_recovered(log)->set_aside);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_OK);
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    log = crash_and_recover(rig);
    assert_int_equal(log_end_assigned(log), end);
    assert_int_equal(log_require_complete(log), LOG_OK);
}

static void zeros_may_follow_a_committed_batch_after_a_gap(void **state)
{
    struct rig *rig = *state;
    crash_after_gap(rig, 1, 500);
    assert_int_equal(sync_marker_remove(rig->io, rig->dir), 0);
    expect_intact_up_to(rig, 4);
}

static void zeros_may_follow_a_gap_that_this_server_has_copied(void **state)
{
    struct rig *rig = *state;
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    append_as_follower(rig, log, 0);
    append_as_follower(rig, log, 3);
    uint32_t size_bytes = (uint32_t)log_size_bytes(log);
    rig_crash(rig);
    truncate_first_segment(rig, size_bytes + 500);
    write_checkpoint(rig, RECOVERY_POINTS, 0);
    write_checkpoint(rig, HIGH_WATERMARKS, 4);
    expect_intact_up_to(rig, 4);
}

/* The copy that heals it has compacted offset 0 away. */
static void a_checkpoint_may_lie_in_a_gap_that_healing_has_left(void **state)
{
    struct rig *rig = *state;
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    append_as_follower(rig, log, 0);
    append_as_follower(rig, log, 1);
    flip(rig, 0, BATCH_HEADER_BYTES, 1);
    log_suspect(log, 0);
    await_checks(rig, log);
    begin_healing(rig, log, log_damaged_range(log, 0));
    log_heal_put(rig->logs, &(struct log_patch){.start = 0, .end = 1, .batches = VIEW_EMPTY});
    await_healing(rig);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    rig_crash(rig);
    write_checkpoint(rig, RECOVERY_POINTS, 0);
    write_checkpoint(rig, HIGH_WATERMARKS, 1);
    expect_intact_up_to(rig, 2);
}

static void a_flipped_base_offset_does_not_hide_a_zeroed_last_batch(void **state)
{
    struct rig *rig = *state;
    uint32_t batch_bytes = fill(rig, 4);
    rig_crash(rig);
    flip(rig, 0, 2 * batch_bytes + BATCH_AT_LENGTH - 1, 1);
    truncate_first_segment(rig, 3 * batch_bytes);
    truncate_first_segment(rig, 4 * batch_bytes);
    write_checkpoint(rig, RECOVERY_POINTS, 0);
    write_checkpoint(rig, HIGH_WATERMARKS, 4);
    struct log *log = recover(rig);
    assert_int_equal(log_end_assigned(log), 2);
    assert_true(log_recovered(log)->set_aside);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_E_DAMAGED);
}

static void the_recovery_point_may_lie_in_the_gap_before_the_last_batch(void **state)
{
    crash_after_gap(*state, 1, 0);
    delete_records_as_kafka(*state, 2);
    expect_intact_up_to(*state, 4);
}

static void the_recovery_point_may_lie_in_a_gap_of_a_preallocated_segment(void **state)
{
    crash_after_gap(*state, 2, 500);
    delete_records_as_kafka(*state, 3);
    expect_intact_up_to(*state, 5);
}

/* ---- last batches that no checkpoint covers -------------------------------------------------- */

/* Append two batches to a log that has one, and flip a bit at each position within them. Returns
 * whether recovery sets them aside. */
static bool keeps_damaged_pair(struct rig *rig, uint32_t first_bytes, uint32_t second_bytes)
{
    uint32_t batch_bytes = (uint32_t)log_size_bytes(rig_log(rig));
    (void)fill(rig, 2);
    rig_crash(rig);
    flip(rig, 0, batch_bytes + first_bytes, 0x10);
    flip(rig, 0, 2 * batch_bytes + second_bytes, 0x10);
    write_checkpoint(rig, RECOVERY_POINTS, 1);
    write_checkpoint(rig, HIGH_WATERMARKS, 1);
    struct log *log = recover(rig);
    assert_int_equal(log_end_assigned(log), 1);
    return log_recovered(log)->set_aside;
}

static void records_that_match_their_crc_are_no_torn_write(void **state)
{
    static const uint32_t places[] = {BATCH_AT_BASE_OFFSET, BATCH_AT_LENGTH, BATCH_AT_LENGTH + 3,
                                      BATCH_AT_MAGIC};
    (void)fill(*state, 1);
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        assert_true(keeps_damaged_pair(*state, places[i], BATCH_HEADER_BYTES));
        assert_true(keeps_damaged_pair(*state, BATCH_HEADER_BYTES, places[i]));
    }
    assert_false(keeps_damaged_pair(*state, BATCH_HEADER_BYTES, BATCH_HEADER_BYTES));
}

/* ---- damage that a check has found ----------------------------------------------------------- */

static const struct log_loss *check_first_segment(struct rig *rig, struct log *log)
{
    log_suspect(log, 0);
    await_checks(rig, log);
    return log_damaged_range(log, 0);
}

static void a_crash_does_not_truncate_a_partly_healed_segment(void **state)
{
    struct rig *rig = *state;
    uint32_t batch_bytes = fill(rig, 1);
    struct log *log = logs_find(rig->logs, VIEW("t"), 0); /* Its leader epoch is not stored yet. */
    for (int i = 0; i < 4; i++)
        append(rig, log);
    roll(rig, log);
    flip(rig, 0, batch_bytes + BATCH_AT_MAGIC, 0x40);      /* Healing needs no copy for this. */
    flip(rig, 0, 3 * batch_bytes + BATCH_HEADER_BYTES, 1); /* This stays damaged. */
    heal(rig, log, check_first_segment(rig, log));

    log = crash_and_recover(rig);
    assert_int_equal(log_end_assigned(log), 5);
    await_checks(rig, log);
    assert_false(log_has_damage(log, 0, 3));
    assert_true(log_has_damage(log, 3, 4));
    assert_int_equal(rig_read_all(rig, log, 4), 1);
}

static void expect_success(struct log_task *task)
{
    assert_int_equal(task->result, LOG_OK);
}

static void a_wrong_leader_epoch_is_still_healed_after_a_truncation(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    assert_int_equal(log_epoch_begin(log, 3), LOG_OK);
    append(rig, log);
    roll(rig, log);
    rig_fill(rig, log, 2, BATCH_BYTES);
    flip(rig, 0, BATCH_AT_MAGIC - 1, 0x40);
    assert_non_null(check_first_segment(rig, log));

    struct log_task task = {.done = expect_success};
    log_truncate(log, 2, &task);
    rig_settle(rig);
    assert_int_equal(log_end_assigned(log), 2);
    assert_non_null(check_first_segment(rig, log));

    heal(rig, log, log_damaged_range(log, 0));
    struct disk_bytes segment = rig_file(rig, names_segment_file(0, ".log").text);
    assert_int_equal(load_be32(segment.data + BATCH_AT_LEADER_EPOCH), 3);
    disk_free(io_mem(rig->io), &segment);
}

static void healing_does_not_copy_a_leader_epoch_that_has_flipped_since_the_check(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    assert_int_equal(log_epoch_begin(log, 3), LOG_OK);
    uint32_t batch_bytes = fill(rig, 3);
    roll(rig, log);
    flip(rig, 0, BATCH_AT_MAGIC - 1, 0x40);
    const struct log_loss *range = check_first_segment(rig, log);
    flip(rig, 0, 2 * batch_bytes + BATCH_AT_MAGIC - 1, 0x04);
    heal(rig, log, range);

    struct disk_bytes segment = rig_file(rig, names_segment_file(0, ".log").text);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(load_be32(segment.data + i * batch_bytes + BATCH_AT_LEADER_EPOCH), 3);
    disk_free(io_mem(rig->io), &segment);
}

static void a_wrong_leader_epoch_is_still_found_after_a_truncation(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    assert_int_equal(log_epoch_begin(log, 3), LOG_OK);
    append(rig, log);
    roll(rig, log);
    rig_fill(rig, log, 2, BATCH_BYTES);
    flip(rig, 0, BATCH_AT_MAGIC - 1, 0x40);
    /* Without its index, the segment is recovered. */
    struct disk_path index =
        disk_join(disk_join(rig->dir, "t-0").text, names_segment_file(0, ".index").text);
    assert_int_equal(io_disk_unlink(rig->io, index.text), 0);

    struct log_task task = {.done = expect_success};
    log_truncate(log, 2, &task);
    rig_settle(rig);
    assert_int_equal(log_end_assigned(log), 2);
    assert_int_equal(log_epoch_at(log, 0), 3);
    assert_non_null(check_first_segment(rig, log));
}

/* ---- damage above the recovery point --------------------------------------------------------- */

/* The second of five batches is corrupt. */
static void crash_with_corruption(struct rig *rig, int high_watermark)
{
    uint32_t batch_bytes = fill(rig, 5);
    rig_crash(rig);
    flip(rig, 0, batch_bytes + BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, high_watermark);
}

static void expect_only_that_batch_lost(struct rig *rig)
{
    (void)recover(rig);
    struct log *log = rig_log(rig);
    await_checks(rig, log);
    assert_int_equal(log_end_assigned(log), 5);
    assert_true(log_has_damage(log, 1, 2));
    assert_int_equal(rig_read_all(rig, log, 2), 3);
}

static void corruption_below_a_durable_high_watermark_is_no_torn_write(void **state)
{
    crash_with_corruption(*state, 2);
    expect_only_that_batch_lost(*state);
}

static void corruption_that_was_recorded_before_the_crash_is_no_torn_write(void **state)
{
    struct rig *rig = *state;
    crash_with_corruption(rig, 0);
    assert_int_equal(disk_replace(rig->io, disk_join(rig->dir, "t-0").text, "dohle-partition-state",
                                  VIEW("1\ncorrupt 1 2\n")),
                     0);
    expect_only_that_batch_lost(rig);
}

static void bytes_after_a_complete_segment_do_not_cost_the_later_segments(void **state)
{
    struct rig *rig = *state;
    uint32_t batch_bytes = fill(rig, 1);
    roll(rig, rig_log(rig));
    append(rig, rig_log(rig));
    rig_crash(rig);
    tear_batch(rig, batch_bytes);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, 0);
    assert_int_equal(log_end_assigned(recover(rig)), 2);
    struct log *log = rig_log(rig);
    await_checks(rig, log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(rig_read_all(rig, log, 0), 2);
}

/* The corrupt batch may be the transaction's marker, so the log cannot go on after it. */
static void truncating_a_rolled_segment_is_remembered_as_a_loss(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    (void)rig_append(rig, log,
                     &(struct rig_batch){.count = 1, .producer_id = 7, .transactional = true});
    uint32_t second_bytes = (uint32_t)log_size_bytes(log);
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, second_bytes + BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, 0);
    assert_int_equal(log_end_assigned(recover(rig)), 1);
    assert_non_null(strstr(rig->said, "has lost offsets 1 to 1 or more"));
    rig_crash(rig);
    assert_int_equal(log_require_complete(recover(rig)), LOG_E_DAMAGED);
}

/* The transaction may have begun in the corrupt batch, so the log waits for another copy. */
static void a_transaction_after_corruption_does_not_hide_later_records(void **state)
{
    struct rig *rig = *state;
    uint32_t batch_bytes = fill(rig, 3);
    struct log *log = rig_log(rig);
    (void)rig_append(rig, log,
                     &(struct rig_batch){.count = 1, .producer_id = 7, .transactional = true});
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, batch_bytes + BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, 6);
    for (int start = 0; start < 2; start++) {
        if (start > 0) rig_crash(rig);
        log = recover(rig);
        assert_int_equal(log_open(log), LOG_E_DAMAGED);
        struct log_survey survey = log_survey(log);
        assert_int_equal(survey.end, 6);
        assert_int_equal(survey.hole_start, 1);
        assert_int_equal(survey.hole_end, 2);
        assert_non_null(strstr(rig->said, "is corrupt at offset 1,"));
    }
    while (log_accept_damage(log) == LOG_E_BUSY)
        rig_turn(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 6);
}

/* A compacted log has offsets 0 and 1 in its first segment, and 2 in the next. Returns the size of
 * a batch. */
static uint32_t crash_with_two_segments(struct rig *rig)
{
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    rig_fill(rig, log, 2, BATCH_BYTES);
    uint32_t batch_bytes = (uint32_t)log_size_bytes(log) / 2;
    roll(rig, log);
    append(rig, log);
    rig_crash(rig);
    forget_recovery_point(rig);
    write_checkpoint(rig, HIGH_WATERMARKS, 3);
    return batch_bytes;
}

static void the_indexes_show_that_a_compacted_segment_was_emptied(void **state)
{
    struct rig *rig = *state;
    (void)crash_with_two_segments(rig);
    truncate_first_segment(rig, 0);
    (void)recover(rig);
    assert_non_null(strstr(rig->said, "has lost records between offsets 0 and 1"));
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_E_DAMAGED);
}

static void the_indexes_show_that_a_compacted_segment_was_shortened(void **state)
{
    struct rig *rig = *state;
    truncate_first_segment(rig, crash_with_two_segments(rig));
    (void)recover(rig);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_E_DAMAGED);
}

static void a_segment_that_compaction_has_emptied_is_no_loss(void **state)
{
    struct rig *rig = *state;
    (void)crash_with_two_segments(rig);
    truncate_first_segment(rig, 0);
    struct disk_path dir = disk_join(rig->dir, "t-0");
    assert_int_equal(
        disk_replace(rig->io, dir.text, names_segment_file(0, ".index").text, VIEW_EMPTY), 0);
    assert_int_equal(
        disk_replace(rig->io, dir.text, names_segment_file(0, ".timeindex").text, VIEW_EMPTY), 0);
    (void)recover(rig);
    assert_int_equal(log_require_complete(rig_log(rig)), LOG_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_open, rig_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_uncommitted_gap_leaves_a_compacted_log_online),
        TEST(an_uncommitted_gap_leaves_a_log_without_compaction_online),
        TEST(a_committed_gap_takes_a_compacted_log_offline),
        TEST(a_gap_takes_a_log_without_compaction_offline),
        TEST(enabling_compaction_does_not_explain_a_confirmed_gap),
        TEST(an_emptied_log_remembers_its_loss_across_restarts),
        TEST(an_emptied_log_remembers_its_loss_after_a_scrub),
        TEST(an_emptied_log_remembers_its_epoch_until_it_leads),
        TEST(an_emptied_log_forgets_its_loss_once_it_has_records),
        TEST(a_flipped_base_offset_before_a_torn_batch_is_found),
        TEST(a_flipped_base_offset_before_an_invalid_batch_is_found),
        TEST(a_gap_above_the_recovery_point_may_precede_a_torn_batch),
        TEST(corruption_below_a_durable_high_watermark_is_no_torn_write),
        TEST(corruption_that_was_recorded_before_the_crash_is_no_torn_write),
        TEST(bytes_after_a_complete_segment_do_not_cost_the_later_segments),
        TEST(truncating_a_rolled_segment_is_remembered_as_a_loss),
        TEST(a_transaction_after_corruption_does_not_hide_later_records),
        TEST(a_crash_does_not_truncate_a_partly_healed_segment),
        TEST(a_wrong_leader_epoch_is_still_healed_after_a_truncation),
        TEST(a_torn_batch_can_refute_the_gap_before_it),
        TEST(a_wrong_base_offset_does_not_hide_damage_below_the_recovery_point),
        TEST(a_wrong_base_offset_does_not_hide_damage_below_the_high_watermark),
        TEST(the_high_watermark_refutes_the_base_offset_of_the_last_batch),
        TEST(a_gap_below_the_high_watermark_may_precede_a_torn_batch),
        TEST(zeros_may_follow_a_committed_batch_after_a_gap),
        TEST(zeros_may_follow_a_gap_that_this_server_has_copied),
        TEST(a_checkpoint_may_lie_in_a_gap_that_healing_has_left),
        TEST(a_flipped_base_offset_does_not_hide_a_zeroed_last_batch),
        TEST(the_recovery_point_may_lie_in_the_gap_before_the_last_batch),
        TEST(the_recovery_point_may_lie_in_a_gap_of_a_preallocated_segment),
        TEST(records_that_match_their_crc_are_no_torn_write),
        TEST(a_flipped_base_offset_before_an_impossible_one_is_found),
        TEST(healing_does_not_copy_a_leader_epoch_that_has_flipped_since_the_check),
        TEST(a_wrong_leader_epoch_is_still_found_after_a_truncation),
        TEST(the_indexes_show_that_a_compacted_segment_was_emptied),
        TEST(the_indexes_show_that_a_compacted_segment_was_shortened),
        TEST(a_segment_that_compaction_has_emptied_is_no_loss),
        TEST(a_shutdown_right_after_an_accepted_loss_keeps_the_lost_offsets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
