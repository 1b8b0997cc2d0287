/* log_reload_test.c - after every operation, a log holds in memory what a restart would load. */
#include "log/compaction/cleaner.h"
#include "log/directory/flush.h"
#include "log/format/names.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/partition_dir.h"
#include "log/partition/roll.h"
#include "log/replica/move.h"
#include "test/storage/rig/jobs.h"
#include "test/storage/rig/script_heal.h"

static int setup(void **state)
{
    *state = jobs_new(1, LOG_ACK_SYNC, false);
    return 0;
}

static int setup_compacted(void **state)
{
    *state = jobs_new(1, LOG_ACK_SYNC, true);
    return 0;
}

static int teardown(void **state)
{
    jobs_free(*state);
    return 0;
}

static int64_t transact(struct jobs *jobs, enum entry_kind kind)
{
    return jobs_append(jobs, (struct entry){.kind = kind, .producer_id = 7});
}

static void fail_next(struct jobs *jobs, enum sim_call calls, const char *under)
{
    sim_node_fault(jobs->node,
                   &(struct sim_fault){.calls = calls, .under = under, .error = -ENOSPC});
}

/* Run the cleaner twice, which also removes tombstones and markers. */
static void compact_twice(struct jobs *jobs)
{
    jobs_compact(jobs, true);
    for (int pass = 0; pass < 3; pass++) {
        uint64_t passes = jobs->rig->logs->cleaner->passes;
        jobs_fill(jobs, 3);
        jobs_roll(jobs);
        jobs_commit(jobs);
        jobs_await(jobs, jobs->rig->logs->cleaner->passes > passes);
    }
    jobs_compact(jobs, false);
    jobs_check(jobs);
}

/* ---- leader epochs --------------------------------------------------------------------------- */

static void test_epoch_begun_before_move(void **state)
{
    struct jobs *jobs = *state;
    assert_int_equal(log_epoch_begin(jobs->log, jobs->epoch = 3), LOG_OK);
    jobs_move(jobs);
    jobs_fill(jobs, 2);
    jobs_stop_and_start(jobs);
    assert_int_equal(log_epoch_at(jobs->log, 0), 3);
}

static void test_epoch_begun_before_queued_flush(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 2);
    jobs_commit(jobs);
    jobs_roll(jobs); /* The flush waits for this job. */
    log_epochs_flush(jobs->log);
    assert_int_equal(log_epoch_begin(jobs->log, jobs->epoch = 3), LOG_OK);
    jobs_check(jobs);
    jobs_fill(jobs, 2);
    jobs_stop_and_start(jobs);
    assert_int_equal(log_epoch_at(jobs->log, 2), 3);
}

/* DeleteRecords has cut the epoch file inside a batch, and a crash has lost the log start offset.
 */
static void test_epoch_file_starts_inside_a_batch(void **state)
{
    struct jobs *jobs = *state;
    jobs_append(jobs, (struct entry){.count = 4});
    jobs_check(jobs);
    assert_int_equal(
        disk_replace(jobs->rig->io, "/tmp/d/t-0", "leader-epoch-checkpoint", VIEW("0\n1\n0 1\n")),
        0);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    assert_int_equal(log_epoch_at(jobs->log, 0), 0);
    jobs_check(jobs);
}

static void test_epoch_of_lost_records_stays_in_file(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 2);
    jobs_check(jobs);
    static const char text[] = "0\n2\n0 0\n5 2\n"; /* Flushed before epoch 5's records were lost. */
    assert_int_equal(
        disk_replace(jobs->rig->io, "/tmp/d/t-0", "leader-epoch-checkpoint", view_of_string(text)),
        0);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    jobs->epoch = 4;
    jobs_fill(jobs, 2);
    jobs_check(jobs);
}

/* ---- offsets --------------------------------------------------------------------------------- */

static void test_restart_without_files(void **state)
{
    struct jobs *jobs = *state;
    jobs_change(jobs, log_restart, 1000);
    jobs_check(jobs);
    jobs_stop_and_start(jobs);
    assert_int_equal(log_start(jobs->log), 1000);
}

static void test_log_ends_below_its_start(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 2);
    jobs_append(jobs, (struct entry){.count = 5});
    jobs_commit(jobs);
    jobs_delete_records(jobs, 4);
    jobs_change(jobs, log_truncate, 5);
    assert_int_equal(log_end_assigned(jobs->log), 4);
    jobs_check(jobs);
}

static void test_failed_creation_leaves_no_directory(void **state)
{
    struct jobs *jobs = *state;
    struct io_stat stat;
    fail_next(jobs, SIM_CALL_WRITE, "/tmp/d/t-0/partition.metadata");
    jobs_fill(jobs, 1);
    jobs_await(jobs, jobs->log->directory->full);
    assert_int_equal(io_disk_stat(jobs->rig->io, "/tmp/d/t-0", &stat), -ENOENT);
    jobs_check(jobs);
}

static void test_truncation_into_gap(void **state)
{
    struct jobs *jobs = *state;
    jobs_append(jobs, (struct entry){.kind = IDEMPOTENT, .producer_id = 7});
    int64_t offset = jobs_append(jobs, (struct entry){.gap = 10});
    jobs_change(jobs, log_truncate, offset);
    assert_int_equal(log_end_assigned(jobs->log), offset);
    jobs_check(jobs);
    jobs_commit(jobs);
    jobs_delete_records(jobs, offset);
    jobs_await(jobs, jobs->log->segment_count == 1);
    jobs_check(jobs);
}

static void test_truncation_keeps_max_timestamp(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 2);
    jobs_change(jobs, log_truncate, 1);
    jobs_check(jobs);
}

/* ---- producers and transactions -------------------------------------------------------------- */

/* Append and acknowledge, in a transaction unless `producer_id` is 0. Returns the first offset. */
static int64_t append_large(struct jobs *jobs, int64_t producer_id, int32_t mebibytes)
{
    int64_t first = jobs->log->end;
    for (int32_t i = 0; i < mebibytes; i++) {
        jobs_append(jobs, (struct entry){.kind = producer_id == 0 ? PLAIN : TRANSACTIONAL,
                                         .producer_id = producer_id,
                                         .count = 9000});
        jobs_commit(jobs);
    }
    return first;
}

/* The marker can still be truncated, so its transaction is not stable yet. */
static void test_marker_above_high_watermark(void **state)
{
    for (int variant = 0; variant < 8; variant++) {
        struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
        transact(jobs, TRANSACTIONAL);
        transact(jobs, COMMIT);
        append_large(jobs, 0, 3);
        int64_t first = transact(jobs, TRANSACTIONAL);
        if (variant & 1) append_large(jobs, 7, 1);
        jobs_commit(jobs);
        int64_t marker = transact(jobs, variant & 2 ? COMMIT : ABORT);
        if (variant & 4) jobs_roll(jobs);
        jobs_fill(jobs, 2);
        jobs_stop_and_start(jobs);
        assert_int_equal(log_high_watermark(jobs->log), marker);
        assert_int_equal(log_last_stable(jobs->log), first);
        jobs_change(jobs, log_truncate, marker + 2);
        assert_int_equal(log_last_stable(jobs->log), first);
        log_set_high_watermark(jobs->log, marker + 1);
        jobs_stop_and_start(jobs);
        assert_int_equal(log_last_stable(jobs->log), marker + 1);
        jobs_free(jobs);
    }
}

static void test_marker_of_huge_transaction_above_high_watermark(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 2);
    int64_t first = append_large(jobs, 7, 36);
    int64_t marker = transact(jobs, COMMIT);
    jobs_stop_and_start(jobs);
    assert_int_equal(log_high_watermark(jobs->log), marker);
    assert_true(log_last_stable(jobs->log) <= first);
    jobs_commit(jobs);
    assert_int_equal(log_last_stable(jobs->log), marker + 1);
}

static void test_marker_below_log_start(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, TRANSACTIONAL);
    jobs_roll(jobs);
    int64_t marker = transact(jobs, COMMIT);
    jobs_fill(jobs, 4);
    jobs_commit(jobs);
    jobs_delete_records(jobs, marker + 1);
    jobs_change(jobs, log_truncate, marker + 4);
    jobs_check(jobs);
}

/* Truncate to the offset of a marker that compaction has removed, or past it. */
static void test_marker_removed_by_compaction(void **state)
{
    (void)state;
    for (int past = 0; past < 2; past++) {
        struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, true);
        jobs->rig->config.segment_bytes = 600; /* So that the cleaner merges no segments. */
        log_configure(jobs->log, &jobs->rig->config);
        transact(jobs, TRANSACTIONAL);
        jobs_append(jobs, (struct entry){.count = 4});
        jobs_roll(jobs);
        int64_t marker = transact(jobs, ABORT);
        jobs_append(jobs, (struct entry){.count = 4});
        jobs_roll(jobs);
        transact(jobs, TRANSACTIONAL);
        transact(jobs, COMMIT);
        compact_twice(jobs);
        jobs_change(jobs, log_truncate, marker + past);
        jobs_check(jobs);
        jobs_free(jobs);
    }
}

/* The producer's next transaction is open after the truncation, and begins at its own offset. */
static void test_next_transaction_after_removed_marker(void **state)
{
    (void)state;
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, true);
    jobs->rig->config.segment_bytes = 600;
    log_configure(jobs->log, &jobs->rig->config);
    transact(jobs, TRANSACTIONAL);
    jobs_append(jobs, (struct entry){.count = 4});
    jobs_roll(jobs);
    transact(jobs, ABORT);
    int64_t first = jobs_append(
        jobs, (struct entry){.kind = TRANSACTIONAL, .producer_id = 7, .key = JOBS_KEYS - 1});
    int64_t marker = transact(jobs, COMMIT);
    jobs_append(jobs, (struct entry){.count = 4});
    jobs_roll(jobs);
    transact(jobs, TRANSACTIONAL);
    transact(jobs, COMMIT);
    compact_twice(jobs);
    jobs_change(jobs, log_truncate, marker);
    assert_int_equal(log_last_stable(jobs->log), first);
    jobs_check(jobs);
    jobs_free(jobs);
}

static void test_snapshot_below_first_segment(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, TRANSACTIONAL);
    jobs_stop_and_start(jobs); /* Leaves a snapshot with the open transaction. */
    transact(jobs, COMMIT);
    jobs_append(jobs, (struct entry){.count = 5});
    jobs_commit(jobs);
    jobs_delete_records(jobs, 4);
    jobs_change(jobs, log_truncate, 5);
    jobs_check(jobs);
}

static void test_truncation_after_failed_seal(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 1);
    jobs_stop_and_start(jobs); /* Leaves index files without what follows. */
    transact(jobs, TRANSACTIONAL);
    transact(jobs, ABORT);
    jobs_check(jobs);
    sim_node_fault(jobs->node, &(struct sim_fault){.calls = SIM_CALL_OPEN,
                                                   .under = "/tmp/d/t-0/00000000000000000000.index",
                                                   .for_good = true,
                                                   .error = -ENOSPC});
    jobs_roll(jobs);
    jobs_fill(jobs, 4);
    jobs_change_begin(jobs, log_truncate, 6);
    jobs_await(jobs, jobs->log->state == LOG_LOADING);
    sim_node_heal(jobs->node);
    jobs_await(jobs, jobs->task.result != LOG_LATER);
    assert_int_equal(jobs->task.result, LOG_OK);
    jobs_check(jobs);
}

/* The segment with a producer's last batch is deleted; only a snapshot can keep its state. */
static void expect_producer_after_retention(struct jobs *jobs)
{
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    jobs_delete_records(jobs, 1);
    jobs_await(jobs, jobs->log->segments[0]->base == 1);
    jobs_check(jobs);
}

/* The recovery point was checkpointed at the offset where the next segment then began. */
static void test_crash_before_seal_at_recovery_point(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 1);
    jobs_stop_and_start(jobs);
    transact(jobs, TRANSACTIONAL);
    transact(jobs, ABORT);
    jobs_check(jobs);
    assert_int_equal(log_recovery_point(jobs->log), 3);
    assert_int_equal(disk_replace(jobs->rig->io, "/tmp/d", "recovery-point-offset-checkpoint",
                                  VIEW("0\n1\nt 0 3\n")),
                     0);
    sim_node_fault(jobs->node, &(struct sim_fault){.under = "/tmp/d/t-0/00000000000000000000.index",
                                                   .for_good = true,
                                                   .error = -EMFILE});
    jobs_roll(jobs);
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    assert_false(jobs->log->segments[0]->sealed);
    sim_node_heal(jobs->node);
    jobs_crash_and_start(jobs, SIM_CRASH_KILL, 0);
    jobs_check(jobs);
}

static void test_snapshot_after_failed_seal(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, IDEMPOTENT);
    jobs_check(jobs);
    fail_next(jobs, SIM_CALL_OPEN, "/tmp/d/t-0/00000000000000000000.index");
    jobs_roll(jobs);
    jobs_await(jobs, !jobs->log->segments[0]->sealing && !jobs->log->directory->full);
    log_seal_remaining(jobs->log);
    expect_producer_after_retention(jobs);
}

static void test_snapshot_after_recovery(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, IDEMPOTENT);
    jobs_roll(jobs);
    jobs_fill(jobs, 1);
    jobs_check(jobs);
    assert_int_equal(io_disk_unlink(jobs->rig->io, "/tmp/d/t-0/00000000000000000001.snapshot"), 0);
    jobs_crash_and_start(jobs, SIM_CRASH_ALL, 0);
    expect_producer_after_retention(jobs);
}

static void test_snapshot_after_failed_seal_and_shutdown(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, IDEMPOTENT);
    jobs_check(jobs);
    fail_next(jobs, SIM_CALL_OPEN, "/tmp/d/t-0/00000000000000000000.index");
    jobs_roll(jobs);
    jobs_fill(jobs, 1);
    jobs_stop_and_start(jobs);
    expect_producer_after_retention(jobs);
    jobs_change(jobs, log_truncate, 1);
    assert_non_null(producers_find(&jobs->log->producers, 7));
}

static void test_shutdown_after_failed_retention(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 10);
    jobs_commit(jobs);
    sim_node_fault(jobs->node, &(struct sim_fault){.calls = SIM_CALL_RENAME,
                                                   .under = "/tmp/d/t-0/00000000000000000000.index",
                                                   .error = -ENOSPC});
    jobs_delete_records(jobs, 9);
    jobs_await(jobs, jobs->log->directory->full);
    logs_stop(jobs->rig->logs);
    sim_node_fault(jobs->node, &(struct sim_fault){.calls = SIM_CALL_RENAME,
                                                   .under = "/tmp/d/t-0/00000000000000000000.index",
                                                   .error = -ENOSPC});
    jobs_await(jobs, jobs->log->retention.failed);
    jobs_stop_and_start(jobs);
    jobs_check(jobs);
}

/* ---- moves ----------------------------------------------------------------------------------- */

/* Begin a move that stops after its first read. */
static void move_slowly(struct jobs *jobs)
{
    jobs->move_rate = 1;
    jobs_move_begin(jobs);
    jobs_await(jobs, jobs->log->move->throttled);
}

static void finish_move(struct jobs *jobs)
{
    jobs->move_rate = INT64_MAX;
    jobs_await(jobs, log_directory(jobs->log) == 1);
    jobs_check(jobs);
}

static void test_shutdown_after_deletion_during_failed_swap(void **state)
{
    struct jobs *jobs = *state;
    struct log *log = jobs->log;
    jobs_fill(jobs, 3);
    jobs_commit(jobs);
    fail_next(jobs, SIM_CALL_RENAME, "/tmp/d/t-0");
    jobs_move_begin(jobs);
    jobs_await(jobs, log->state == LOG_SWAPPING);
    (void)logs_turn(jobs->rig->logs);
    assert_true(log->move->busy);
    logs_remove(jobs->rig->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    jobs_await(jobs, !log->move->busy);
    jobs_stop(jobs);
    struct io_stat stat;
    assert_int_equal(io_disk_stat(jobs->rig->io, "/tmp/d/t-0", &stat), -ENOENT);
}

static void test_move_keeps_producers_of_deleted_records(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, TRANSACTIONAL);
    jobs_roll(jobs);
    jobs_append(jobs, (struct entry){.kind = IDEMPOTENT, .producer_id = 8});
    jobs_fill(jobs, 3);
    jobs_commit(jobs);
    jobs_delete_records(jobs, 2);
    jobs_await(jobs, jobs->log->segment_count == 1);
    jobs_move(jobs);
    jobs_change(jobs, log_truncate, 4);
    assert_non_null(producers_find(&jobs->log->producers, 8));
    assert_int_equal(producers_first_unstable(&jobs->log->producers), 0);
}

static void test_move_overtaken_by_deletion(void **state)
{
    (void)state;
    for (int rolls = 0; rolls < 2; rolls++) {
        struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
        transact(jobs, TRANSACTIONAL);
        jobs_commit(jobs);
        move_slowly(jobs);
        transact(jobs, COMMIT);
        if (rolls > 0) jobs_roll(jobs);
        jobs_fill(jobs, 12);
        jobs_commit(jobs);
        jobs_delete_records(jobs, 2);
        jobs_turns(jobs, 20);
        finish_move(jobs);
        jobs_change(jobs, log_truncate, 13);
        jobs_check(jobs);
        jobs_free(jobs);
    }
}

static void test_move_overtaken_by_compaction(void **state)
{
    struct jobs *jobs = *state;
    transact(jobs, TRANSACTIONAL);
    jobs_append(jobs, (struct entry){.key = 0});
    jobs_commit(jobs);
    move_slowly(jobs);
    transact(jobs, ABORT);
    jobs_append(jobs, (struct entry){.kind = TOMBSTONE, .key = 0});
    jobs_append(jobs, (struct entry){.kind = TRANSACTIONAL, .producer_id = 7, .key = 1});
    transact(jobs, COMMIT);
    jobs_compact(jobs, true);
    for (int pass = 0; pass < 4; pass++) {
        jobs_fill(jobs, 2);
        jobs_roll(jobs);
        jobs_commit(jobs);
        jobs_turns(jobs, 40);
    }
    finish_move(jobs);
    jobs_await(jobs, jobs->rig->logs->cleaner->passes > 0);
}

/* The copy stays on disk, as after a failure of its log directory. */
static void fail_move(struct jobs *jobs)
{
    jobs_commit(jobs);
    move_slowly(jobs);
    jobs_await(jobs, jobs->log->move->buf != NULL && !jobs->log->move->busy);
    struct log *future = jobs->log->move->future;
    jobs->move_rate = INT64_MAX;
    jobs_await(jobs, future->end > 0);
    log_move_end(jobs->log->move, LOG_MOVE_FAILED);
}

static void test_resumed_move_after_truncation(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 3);
    fail_move(jobs);
    jobs_change(jobs, log_truncate, 1);
    jobs_fill(jobs, 4);
    jobs_stop_and_start(jobs);
    finish_move(jobs);
}

static void test_resumed_move_after_compaction(void **state)
{
    struct jobs *jobs = *state;
    jobs_append(jobs, (struct entry){.key = 0});
    fail_move(jobs);
    jobs_append(jobs, (struct entry){.kind = TOMBSTONE, .key = 0});
    compact_twice(jobs);
    jobs_stop_and_start(jobs);
    finish_move(jobs);
}

static void test_resumed_move_keeps_aborted_transactions(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 3);
    fail_move(jobs);
    transact(jobs, TRANSACTIONAL);
    transact(jobs, ABORT);
    jobs_check(jobs);
    /* Index files, but no snapshot, as a recovery leaves them. */
    struct log *future = logs_find_future(jobs->rig->logs, VIEW("t"), 0);
    struct disk_path snapshot = log_path(future, names_segment_file(future->end, ".snapshot").text);
    jobs_stop(jobs);
    assert_int_equal(io_disk_unlink(jobs->rig->io, snapshot.text), 0);
    jobs_start(jobs);
    finish_move(jobs);
}

static bool refuse_deleted(void *context, const char *name)
{
    *(bool *)context |= strstr(name, ".deleted") != NULL;
    return true;
}

static void test_move_leaves_no_deleted_segments(void **state)
{
    struct jobs *jobs = *state;
    jobs->rig->config.file_delete_delay_ms = 1000;
    log_configure(jobs->log, &jobs->rig->config);
    jobs_fill(jobs, 30);
    jobs_commit(jobs);
    jobs->move_rate = 20000;
    jobs_move_begin(jobs);
    const struct log *future = jobs->log->move->future;
    jobs_await(jobs, log_is_readable(future) && future->segment_count == 3);
    jobs_delete_records(jobs, future->segments[1]->base);
    jobs_await(jobs, future->segments[0]->base > 0);
    finish_move(jobs);
    jobs_await(jobs, list_empty(&jobs->log->directory->removals.delayed));
    bool found = false;
    assert_int_equal(io_disk_list(jobs->rig->io, "/tmp/e/t-0", refuse_deleted, &found), 0);
    assert_false(found);
}

/* The copy stays behind in the failed directory, and outlives several topics of its name. */
static void test_topic_recreated_after_failed_move(void **state)
{
    struct jobs *jobs = *state;
    struct logs *logs = jobs->rig->logs;
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    sim_node_fault(jobs->node, &(struct sim_fault){.under = jobs->rig->other, .for_good = true});
    jobs_move_begin(jobs);
    for (uint8_t topic = 1; topic <= 3; topic++) {
        struct logs_replica replica = {.topic = VIEW("t"),
                                       .topic_id = {{topic, topic, topic, topic}},
                                       .config = &jobs->rig->config,
                                       .is_new = true};
        jobs_await(jobs, jobs->log->move == NULL);
        logs_remove(logs, jobs->log, LOG_REMOVAL_TOPIC_DELETED, NULL);
        assert_int_equal(logs_replica(logs, &replica, &jobs->log), LOG_OK);
        jobs_await(jobs, log_open(jobs->log) == LOG_OK);
    }
    assert_null(jobs->log->move);
}

static void test_changed_throttle(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 30);
    jobs_commit(jobs);
    move_slowly(jobs);
    jobs_turns(jobs, 100);
    assert_true(log_future_lag(jobs->log->move->future) > 20);
    int64_t lifted_ms = io_now_ms(jobs->rig->io);
    finish_move(jobs);
    assert_true(io_now_ms(jobs->rig->io) - lifted_ms < 1000); /* Simulated time. */
}

/* ---- the workloads of the crash test --------------------------------------------------------- */

static void test_scripts(void **state)
{
    (void)state;
    void (*const scripts[])(struct crash_run *) = {script_append_and_roll,
                                                   script_stop_and_start,
                                                   script_truncate,
                                                   script_restart,
                                                   script_delete_records,
                                                   script_transactions,
                                                   script_compact,
                                                   script_retain,
                                                   script_expire,
                                                   script_resume,
                                                   script_move,
                                                   script_lookups,
                                                   script_heal};
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
        struct sim_world *world = rig_world(i);
        struct sim_node *node = sim_node_new(world, "n");
        struct crash_run run = {.rig = rig_on(node),
                                .node = node,
                                .model = calloc(1, sizeof(struct model)),
                                .reloads = true};
        format(run.rig);
        assert_true(start(&run) && open_log(&run, true));
        scripts[i](&run);
        sim_world_free(world);
        free(run.model);
        free(run.rig);
    }
}

#define TEST(name)           cmocka_unit_test_setup_teardown(name, setup, teardown)
#define COMPACTED_TEST(name) cmocka_unit_test_setup_teardown(name, setup_compacted, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_epoch_begun_before_move),
        TEST(test_epoch_begun_before_queued_flush),
        TEST(test_epoch_file_starts_inside_a_batch),
        TEST(test_epoch_of_lost_records_stays_in_file),
        TEST(test_restart_without_files),
        TEST(test_log_ends_below_its_start),
        TEST(test_failed_creation_leaves_no_directory),
        TEST(test_truncation_into_gap),
        TEST(test_truncation_keeps_max_timestamp),
        cmocka_unit_test(test_marker_above_high_watermark),
        TEST(test_marker_of_huge_transaction_above_high_watermark),
        TEST(test_marker_below_log_start),
        cmocka_unit_test(test_marker_removed_by_compaction),
        cmocka_unit_test(test_next_transaction_after_removed_marker),
        TEST(test_snapshot_below_first_segment),
        TEST(test_truncation_after_failed_seal),
        TEST(test_crash_before_seal_at_recovery_point),
        TEST(test_snapshot_after_failed_seal),
        TEST(test_snapshot_after_recovery),
        TEST(test_snapshot_after_failed_seal_and_shutdown),
        TEST(test_shutdown_after_failed_retention),
        TEST(test_shutdown_after_deletion_during_failed_swap),
        TEST(test_move_keeps_producers_of_deleted_records),
        cmocka_unit_test(test_move_overtaken_by_deletion),
        COMPACTED_TEST(test_move_overtaken_by_compaction),
        TEST(test_resumed_move_after_truncation),
        COMPACTED_TEST(test_resumed_move_after_compaction),
        TEST(test_resumed_move_keeps_aborted_transactions),
        TEST(test_move_leaves_no_deleted_segments),
        TEST(test_topic_recreated_after_failed_move),
        TEST(test_changed_throttle),
        cmocka_unit_test(test_scripts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
