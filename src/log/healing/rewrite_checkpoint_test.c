/* rewrite_checkpoint_test.c - a healed segment waits for the checkpoints that it relies on. */
#include "log/log_heal.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/epochs_flush.h"
#include "test/storage/rig/jobs.h"

#define SEGMENT "/tmp/d/t-0/00000000000000000000.log"

/* Returns a copy of the intact segment, which the caller releases. */
static struct buf *corrupt_first_batch(struct jobs *jobs)
{
    struct view intact = sim_node_peek(jobs->node, SEGMENT);
    struct buf *copy = buf_new(io_mem(jobs->rig->io), intact.size);
    memcpy(copy->data, intact.data, intact.size);
    assert_true(sim_node_rot(jobs->node, SEGMENT, (uint64_t)BATCH_HEADER_BYTES * 8));
    log_suspect(jobs->log, 0);
    jobs_await(jobs, !log_has_suspects(jobs->log));
    return copy;
}

/* Heal the first batch while every write of `checkpoint` fails with `error`. A compacted log gets
 * the batch from a less compacted copy. Any other log drops it, below its log start offset. */
static struct jobs *commit_without(const char *checkpoint, int error, bool compact)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, compact);
    struct logs *logs = jobs->rig->logs;
    jobs_fill(jobs, 2);
    jobs_roll(jobs);
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    jobs_await(jobs, jobs->log->segments[0]->sealed);
    struct buf *copy = corrupt_first_batch(jobs);
    struct log_loss range = *log_damaged_range(jobs->log, 0);
    sim_node_fault(jobs->node, &(struct sim_fault){.under = disk_join("/tmp/d", checkpoint).text,
                                                   .for_good = true,
                                                   .error = error});
    if (compact)
        jobs->log->checkpoint.cleaner = 2;
    else
        assert_int_equal(log_delete_records(jobs->log, 1), LOG_OK);
    jobs_await(jobs,
               log_heal_status(logs) == LOG_OK || log_heal_begin(jobs->log, &range) == LOG_OK);
    if (compact)
        log_heal_put(logs,
                     &(struct log_patch){0, 1, copy, view_of(copy->data, range.end_bytes), 0});
    buf_release(copy);
    jobs_await(jobs, log_heal_status(logs) == LOG_OK);
    log_heal_commit(logs);
    jobs_turns(jobs, 100);
    return jobs;
}

static void check_waits(struct jobs *jobs)
{
    assert_int_equal(log_heal_status(jobs->rig->logs), LOG_LATER);
    sim_node_heal(jobs->node);
    jobs_await(jobs, log_heal_status(jobs->rig->logs) == LOG_OK);
    jobs_free(jobs);
}

static void test_swap_waits_for_cleaner_checkpoint(void **state)
{
    check_waits(commit_without(CHECKPOINT_CLEANER, -EMFILE, true));
}

static void test_swap_waits_for_log_start_offset(void **state)
{
    check_waits(commit_without(CHECKPOINT_START, -EMFILE, false));
}

static void test_full_disk_ends_the_wait(void **state)
{
    struct io_stat stat;
    struct jobs *jobs = commit_without(CHECKPOINT_CLEANER, -ENOSPC, true);
    assert_int_equal(log_heal_status(jobs->rig->logs), LOG_E_FULL);
    assert_int_equal(io_disk_stat(jobs->rig->io, SEGMENT ".tmp", &stat), -ENOENT);
    jobs_free(jobs);
}

static void test_whole_batch_with_log_start_offset_becomes_dirty(void **state)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, true);
    struct logs *logs = jobs->rig->logs;
    jobs_append(jobs, (struct entry){.count = 3});
    jobs_roll(jobs);
    jobs_commit(jobs);
    jobs_delete_records(jobs, 2);
    jobs_await(jobs, jobs->log->segments[0]->sealed);
    struct buf *copy = corrupt_first_batch(jobs);
    struct log_loss range = *log_damaged_range(jobs->log, 0);
    jobs->log->checkpoint.cleaner = 3;
    jobs_await(jobs,
               log_heal_status(logs) == LOG_OK || log_heal_begin(jobs->log, &range) == LOG_OK);
    log_heal_put(logs, &(struct log_patch){0, 3, copy, view_of(copy->data, range.end_bytes), 0});
    buf_release(copy);
    jobs_await(jobs, log_heal_status(logs) == LOG_OK);
    log_heal_commit(logs);
    jobs_await(jobs, log_heal_status(logs) == LOG_OK);
    assert_int_equal(log_cleaned_end(jobs->log), 0);
    jobs_free(jobs);
}

/* Below it, a recovery would stop at whatever stays damaged. */
static void test_new_epoch_keeps_recovery_point_above_the_segment(void **state)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    struct log *log = jobs->log;
    jobs_fill(jobs, 1);
    log_epochs_flush(log);
    jobs_await(jobs, log->epochs_flushed_end == 1);
    jobs_fill(jobs, 2);
    jobs_roll(jobs);
    jobs_commit(jobs);
    jobs_await(jobs, log->segments[0]->sealed);
    assert_true(sim_node_rot(jobs->node, SEGMENT, (uint64_t)BATCH_HEADER_BYTES * 8));
    log_suspect(log, 0);
    jobs_await(jobs, !log_has_suspects(log));
    struct log_loss range = *log_damaged_range(log, 0);
    struct logs *logs = jobs->rig->logs;
    jobs_await(jobs, log_heal_status(logs) == LOG_OK || log_heal_begin(log, &range) == LOG_OK);
    log_heal_commit(logs);
    jobs_await(jobs, log_heal_status(logs) == LOG_OK);
    assert_int_equal(log_epoch_begin(log, 9), LOG_OK);
    assert_int_equal(log_recovery_point(log), 3);
    jobs_free(jobs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_swap_waits_for_cleaner_checkpoint),
        cmocka_unit_test(test_swap_waits_for_log_start_offset),
        cmocka_unit_test(test_full_disk_ends_the_wait),
        cmocka_unit_test(test_whole_batch_with_log_start_offset_becomes_dirty),
        cmocka_unit_test(test_new_epoch_keeps_recovery_point_above_the_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
