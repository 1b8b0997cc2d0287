/* rewrite_test.c - what a healed segment means for transactions, compaction and the log end. */
#include "log/log_repair.h"
#include "log/partition/loss/damage.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/damage.h"

/* Returns the position of the next batch. */
static uint32_t append_transactional(struct rig *rig, int64_t producer_id, int32_t sequence)
{
    struct rig_batch batch = {
        .count = 1, .producer_id = producer_id, .sequence = sequence, .transactional = true};
    (void)rig_append(rig, rig_log(rig), &batch);
    return log_active(rig_log(rig))->size_bytes;
}

/* Heal the batch at `at_bytes`, which is below `start`, without a copy. */
static void heal_deleted(struct rig *rig, uint32_t at_bytes, int64_t start)
{
    struct log *log = rig_log(rig);
    append(rig, log);
    roll(rig, log);
    assert_int_equal(log_delete_records(log, start), LOG_OK);
    flip(rig, 0, at_bytes + BATCH_HEADER_BYTES, 1);
    log_suspect(log, 0);
    await_checks(rig, log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_null(log_damaged_range(log, 0));
}

static void ignore(struct log_task *task)
{
    (void)task;
}

/* A truncation replays the segment. -1: no transaction is open at `end`. */
static int64_t first_unstable_at(struct rig *rig, int64_t end)
{
    struct log_task task = {.done = ignore, .result = LOG_LATER};
    log_set_high_watermark(rig_log(rig), end);
    log_truncate(rig_log(rig), end, &task);
    rig_settle(rig);
    assert_int_equal(task.result, LOG_OK);
    return producers_first_unstable(&rig_log(rig)->producers);
}

static void check_deleted_marker(struct rig *rig, bool commit)
{
    (void)append_transactional(rig, 7, 0);
    uint32_t at_bytes = append_transactional(rig, 8, 0);
    rig_marker(rig, rig_log(rig), 8, 0, commit);
    (void)append_transactional(rig, 7, 1);
    rig_marker(rig, rig_log(rig), 7, 0, true);
    heal_deleted(rig, at_bytes, 3);
    assert_int_equal(first_unstable_at(rig, 5), -1);
}

static void a_deleted_commit_marker_still_ends_its_transaction(void **state)
{
    check_deleted_marker(*state, true);
}

static void a_deleted_abort_marker_still_ends_its_transaction(void **state)
{
    check_deleted_marker(*state, false);
}

static void a_deleted_transaction_does_not_merge_with_the_next_one(void **state)
{
    struct rig *rig = *state;
    uint32_t at_bytes = append_transactional(rig, 7, 0);
    rig_marker(rig, rig_log(rig), 7, 0, true);
    (void)append_transactional(rig, 7, 1);
    rig_marker(rig, rig_log(rig), 7, 0, true);
    heal_deleted(rig, at_bytes, 2);
    assert_int_equal(first_unstable_at(rig, 3), 2);
}

static void a_transaction_stays_open_across_a_deleted_batch(void **state)
{
    struct rig *rig = *state;
    uint32_t at_bytes = append_transactional(rig, 7, 0);
    (void)append_transactional(rig, 7, 1);
    (void)append_transactional(rig, 7, 2);
    heal_deleted(rig, at_bytes, 2);
    assert_int_equal(first_unstable_at(rig, 3), 0);
}

/* Recovery skips the first of an aborted transaction's batches, and healing restores it. */
static void check_restored_abort(struct rig *rig, int32_t batch_count)
{
    struct log *log = rig_log(rig);
    for (int32_t sequence = 0; sequence < batch_count; sequence++)
        (void)append_transactional(rig, 7, sequence);
    rig_marker(rig, log, 7, 0, false);
    append(rig, log);
    rig_crash(rig);
    flip(rig, 0, BATCH_AT_LENGTH - 1, 0x20);
    assert_int_equal(
        disk_replace(rig->io, rig->dir, "recovery-point-offset-checkpoint", VIEW("0\n1\nt 0 3\n")),
        0);

    rig_start(rig);
    log = logs_find(rig->logs, VIEW("t"), 0);
    while (log_open(log) == LOG_LATER)
        rig_turn(rig);
    assert_int_equal(log_open(log), LOG_E_DAMAGED);
    while (log_accept_damage(log) == LOG_E_BUSY)
        rig_turn(rig);
    await_checks(rig, rig_log(rig));
    log_accept_ranges(log);
    begin_healing(rig, log, log_damaged_range(log, 0));
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);

    struct log_aborted found[16];
    uint32_t count = 0;
    assert_int_equal(rig_aborted(rig, log, &(struct log_read){.offset_end = 1}, found, &count),
                     LOG_OK);
    assert_int_equal(count, 1);
    assert_int_equal(found[0].producer_id, 7);
}

static void the_restored_start_of_a_transaction_is_aborted_too(void **state)
{
    check_restored_abort(*state, 2);
}

static void the_restored_only_batch_of_a_transaction_is_aborted(void **state)
{
    check_restored_abort(*state, 1);
}

/* Recovery skips offset 1, the only batch of an open transaction, without an operator. */
static struct log *skip_transactional_batch(struct rig *rig)
{
    append(rig, rig_log(rig));
    uint32_t at_bytes = log_active(rig_log(rig))->size_bytes;
    (void)append_transactional(rig, 7, 0);
    for (int i = 0; i < 4; i++)
        append(rig, rig_log(rig));
    rig_crash(rig);
    flip(rig, 0, at_bytes + BATCH_AT_MAGIC, 0x20);
    assert_int_equal(
        disk_replace(rig->io, rig->dir, "recovery-point-offset-checkpoint", VIEW("0\n1\nt 0 6\n")),
        0);
    rig_start(rig);
    struct log *log = rig_log(rig);
    assert_int_equal(log_unreplayed_end(log), 2);
    assert_int_equal(producers_first_unstable(&log->producers), -1);
    return log;
}

static void a_restart_remembers_what_recovery_has_skipped(void **state)
{
    struct rig *rig = *state;
    roll(rig, skip_transactional_batch(rig));
    for (int i = 0; i < 2; i++) {
        await_checks(rig, rig_log(rig));
        rig_stop(rig);
        rig_start(rig);
        assert_int_equal(log_unreplayed_end(rig_log(rig)), 2);
    }
}

/* The next start must replay the first segment, whose first batch is transactional and damaged. */
static void damage_before_lost_snapshots(struct rig *rig)
{
    (void)append_transactional(rig, 7, 0);
    append(rig, rig_log(rig));
    append(rig, rig_log(rig));
    roll(rig, rig_log(rig));
    append(rig, rig_log(rig));
    rig_stop(rig);
    flip(rig, 0, BATCH_AT_MAGIC, 0x20);
    struct disk_path dir = disk_join(rig->dir, "t-0");
    for (int64_t offset = 3; offset <= 4; offset++) {
        struct disk_path path = disk_join(dir.text, names_segment_file(offset, ".snapshot").text);
        assert_int_equal(io_disk_unlink(rig->io, path.text), 0);
    }
}

/* Recovery writes the snapshot at offset 3, so the load after the crash skips nothing. */
static void a_crash_after_recovery_remembers_what_it_has_skipped(void **state)
{
    struct rig *rig = *state;
    damage_before_lost_snapshots(rig);
    struct disk_path index = disk_join(rig->dir, "t-0/00000000000000000000.index");
    assert_int_equal(io_disk_unlink(rig->io, index.text), 0);
    rig_start(rig);
    assert_int_equal(log_unreplayed_end(rig_log(rig)), 1);
    rig_crash(rig);
    rig_start(rig);
    assert_int_equal(log_unreplayed_end(rig_log(rig)), 1);
}

/* The only replica replays just the batches' headers. */
static void a_replay_of_headers_remembers_what_it_has_skipped(void **state)
{
    struct rig *rig = *state;
    damage_before_lost_snapshots(rig);
    rig_start(rig);
    struct log *log = rig_log(rig);
    assert_int_equal(producers_first_unstable(&log->producers), -1);
    assert_int_equal(log_unreplayed_end(log), 1);
}

static void a_skipped_transactional_batch_gets_its_header_back_only_if_accepted(void **state)
{
    struct rig *rig = *state;
    struct log *log = skip_transactional_batch(rig);
    await_checks(rig, log);
    uint32_t size_bytes = log_active(log)->size_bytes;
    uint32_t plain_bytes = log_damaged_range(log, 0)->at_bytes;
    flip(rig, 0, size_bytes - 2 * plain_bytes + BATCH_AT_MAGIC, 0x20);
    log_suspect(log, 0);
    await_checks(rig, log);

    heal(rig, log, log_damaged_range(log, 1));
    assert_true(log_has_damage(log, 1, 2));
    assert_null(log_damaged_range(log, 1));

    log_accept_ranges(log);
    heal(rig, log, log_damaged_range(log, 0));
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log->segments[0]->size_bytes, size_bytes);
}

static uint32_t append_idempotent(struct rig *rig, int32_t sequence)
{
    (void)rig_append(rig, rig_log(rig),
                     &(struct rig_batch){.count = 2, .producer_id = 7, .sequence = sequence});
    return log_active(rig_log(rig))->size_bytes;
}

static int check_sequence(struct rig *rig, int32_t sequence)
{
    struct batch_header header = {
        .magic = 2, .producer_id = 7, .base_sequence = sequence, .last_offset_delta = 1};
    struct producer_batch first;
    return producers_check(&rig_log(rig)->producers, &header, &(struct producer_marker){0},
                           LOG_CLIENT, &first);
}

static void a_deleted_batch_keeps_its_producers_last_sequence(void **state)
{
    struct rig *rig = *state;
    uint32_t at_bytes = append_idempotent(rig, 0);
    (void)append_idempotent(rig, 2);
    append(rig, rig_log(rig));
    heal_deleted(rig, at_bytes, 4);
    assert_int_equal(first_unstable_at(rig, 5), -1);
    assert_int_equal(check_sequence(rig, 4), LOG_OK);
    assert_int_equal(check_sequence(rig, 2), LOG_DUPLICATE);
}

static void a_truncated_batch_can_follow_a_deleted_one_again(void **state)
{
    struct rig *rig = *state;
    uint32_t at_bytes = append_idempotent(rig, 0);
    (void)append_idempotent(rig, 2);
    append(rig, rig_log(rig));
    (void)append_idempotent(rig, 4);
    (void)append_idempotent(rig, 6);
    heal_deleted(rig, at_bytes, 4);
    assert_int_equal(first_unstable_at(rig, 5), -1);
    assert_int_equal(check_sequence(rig, 4), LOG_OK);
    assert_int_equal(check_sequence(rig, 6), LOG_E_SEQUENCE);
}

/* Replace the first batch of a log that is cleaned up to offset 2 by a smaller one. Returns how far
 * the log is cleaned when the commit begins. */
static int64_t cleaned_end_after_patch(struct rig *rig, int64_t source_cleaned_end)
{
    rig->config.cleanup_compact = true;
    struct log *log = rig_log(rig);
    log->checkpoint.cleaner = 2;
    append(rig, log);
    append(rig, log);
    roll(rig, log);
    flip(rig, 0, BATCH_HEADER_BYTES, 1);
    log_suspect(log, 0);
    await_checks(rig, log);

    begin_healing(rig, log, log_damaged_range(log, 0));
    struct buf *copy = rig_batch(rig, &(struct rig_batch){.count = 1});
    batch_stamp(copy->data, 0, log_epoch_latest(log));
    log_heal_put(rig->logs, &(struct log_patch){0, 1, copy, view_of(copy->data, copy->size_bytes),
                                                source_cleaned_end});
    buf_release(copy);
    await_healing(rig);
    log_heal_commit(rig->logs);
    int64_t cleaned_end = log_cleaned_end(log);
    await_healing(rig);
    log_heal_end(rig->logs);
    assert_int_equal(log_cleaned_end(log), cleaned_end);
    assert_int_equal(log_sparse_end(log), 2);
    return cleaned_end;
}

static void fewer_bytes_from_a_less_compacted_copy_are_dirty(void **state)
{
    assert_int_equal(cleaned_end_after_patch(*state, 1), 0);
}

static void batches_from_an_equally_compacted_copy_are_clean(void **state)
{
    assert_int_equal(cleaned_end_after_patch(*state, 2), 2);
}

static void the_log_end_survives_the_removal_of_the_last_batch(void **state)
{
    struct rig *rig = *state;
    struct log *log = rig_log(rig);
    append(rig, log);
    append(rig, log);
    flip(rig, 0, 2 * BATCH_BYTES, 1);
    log_suspect(log, 0);
    await_checks(rig, log);
    begin_healing(rig, log, log_damaged_range(log, 0));
    log_heal_put(rig->logs, &(struct log_patch){.start = 1, .end = 2}); /* It was compacted away. */
    await_healing(rig);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    rig_crash(rig);

    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 2);
}

/* Epoch 2 begins with the segment's last batch, which recovery skips. */
static void heal_the_start_of_an_epoch(struct rig *rig, int restarts)
{
    struct log *log = rig_log(rig);
    append(rig, log);
    uint32_t second_bytes = log_active(log)->size_bytes;
    assert_int_equal(log_epoch_begin(log, 2), LOG_OK);
    append(rig, log);
    roll(rig, log);
    append(rig, log);
    struct disk_path dir = disk_join(rig->dir, "t-0");
    rig_crash(rig);
    flip(rig, 0, second_bytes + BATCH_HEADER_BYTES, 1);
    forget_recovery_point(rig);
    assert_int_equal(
        disk_replace(rig->io, rig->dir, "replication-offset-checkpoint", VIEW("0\n1\nt 0 3\n")), 0);
    assert_int_equal(
        disk_replace(rig->io, dir.text, "leader-epoch-checkpoint", VIEW("0\n1\n0 0\n")), 0);
    rig_start(rig);
    log = rig_log(rig);
    await_checks(rig, log);
    for (int i = 0; i < restarts; i++) {
        rig_stop(rig);
        rig_start(rig);
        log = rig_log(rig);
        log_suspect(log, 1);
        await_checks(rig, log);
    }
    assert_int_equal(log_epoch_at(log, 1), 0);

    begin_healing(rig, log, log_damaged_range(log, 0));
    struct buf *copy = rig_batch(rig, &(struct rig_batch){.count = 1});
    batch_stamp(copy->data, 1, 2);
    log_heal_put(rig->logs,
                 &(struct log_patch){1, 2, copy, view_of(copy->data, copy->size_bytes), 0});
    buf_release(copy);
    await_healing(rig);
    log_heal_commit(rig->logs);
    await_healing(rig);
    log_heal_end(rig->logs);
    await_checks(rig, log);
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log_epoch_at(log, 1), 2);
}

static void a_healed_batch_shows_where_its_epoch_begins(void **state)
{
    heal_the_start_of_an_epoch(*state, 0);
}

static void a_healed_batch_keeps_its_epoch_after_a_second_restart(void **state)
{
    heal_the_start_of_an_epoch(*state, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_open, rig_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_deleted_commit_marker_still_ends_its_transaction),
        TEST(a_deleted_abort_marker_still_ends_its_transaction),
        TEST(a_deleted_transaction_does_not_merge_with_the_next_one),
        TEST(a_transaction_stays_open_across_a_deleted_batch),
        TEST(the_restored_start_of_a_transaction_is_aborted_too),
        TEST(the_restored_only_batch_of_a_transaction_is_aborted),
        TEST(a_restart_remembers_what_recovery_has_skipped),
        TEST(a_crash_after_recovery_remembers_what_it_has_skipped),
        TEST(a_replay_of_headers_remembers_what_it_has_skipped),
        TEST(a_skipped_transactional_batch_gets_its_header_back_only_if_accepted),
        TEST(a_deleted_batch_keeps_its_producers_last_sequence),
        TEST(a_truncated_batch_can_follow_a_deleted_one_again),
        TEST(fewer_bytes_from_a_less_compacted_copy_are_dirty),
        TEST(batches_from_an_equally_compacted_copy_are_clean),
        TEST(a_healed_batch_shows_where_its_epoch_begins),
        TEST(a_healed_batch_keeps_its_epoch_after_a_second_restart),
        TEST(the_log_end_survives_the_removal_of_the_last_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
