/* move_swap_test.c - a log serves reads, and changes wait, while a move renames its directory. */
#include "log/partition/roll.h"
#include "log/replica/move.h"
#include "log/replica/strays.h"
#include "test/storage/rig/jobs.h"

/* The segment's file is closed, so the read opens it under the directory's present name. */
static void read_during_swap(struct jobs *jobs)
{
    struct log *log = jobs->log;
    struct log_read in = {
        .offset = 1, .offset_end = log->end, .max_bytes = 1U << 20, .min_one = true};
    struct log_range range = {0};
    log_file_drop(log->segments[0]);
    int result = LOG_LATER;
    for (int turn = 0; turn < 100 && (result = log_read(log, &in, &range)) == LOG_LATER; turn++)
        rig_turn(jobs->rig);
    assert_int_equal(result, LOG_OK);
    assert_int_equal(range.offset_next, log->end);
    log_range_release(&range);
    assert_int_equal(log->state, LOG_SWAPPING);
    assert_int_equal(log_roll(log), LOG_LATER);
    assert_int_equal(log_delete_records(log, 1), LOG_LATER);
    assert_int_equal(log_epoch_begin(log, log_epoch_latest(log) + 1), LOG_OK);
}

static void test_read_while_swap_hangs(void **state)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    struct io_stat stat;
    jobs_fill(jobs, 3);
    jobs_commit(jobs);
    jobs_move_begin(jobs);
    jobs_await(jobs, jobs->log->state == LOG_SWAPPING);
    sim_node_slow_disk(jobs->node, 0, SIM_DISK_HANGS);
    sim_node_slow_disk(jobs->node, 1, SIM_DISK_HANGS);
    jobs_await(jobs, jobs->log->move->busy);
    read_during_swap(jobs);
    sim_node_slow_disk(jobs->node, 0, 0);
    jobs_await(jobs, io_disk_stat(jobs->rig->io, "/tmp/d/t-0", &stat) == -ENOENT);
    read_during_swap(jobs);
    int32_t epoch = log_epoch_latest(jobs->log);
    sim_node_heal(jobs->node);
    jobs_await(jobs, log_directory(jobs->log) == 1);
    assert_int_equal(log_epoch_latest(jobs->log), epoch);
    assert_true(jobs->log->epochs.dirty); /* The target's checkpoint lacks that epoch. */
    jobs_check(jobs);
    jobs_free(jobs);
}

static struct jobs *about_to_swap(void)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    jobs_fill(jobs, 3);
    jobs_commit(jobs);
    jobs_move_begin(jobs);
    jobs_await(jobs, jobs->log->state == LOG_SWAPPING);
    return jobs;
}

/* The log must not take appends in its -delete directory, which the next start removes. */
static void test_target_fails_before_swap_is_repeated(void **state)
{
    const struct sim_fault faults[] = {
        {.calls = SIM_CALL_RENAME,   .under = "/tmp/e", .error = -ENOSPC},
        {.calls = SIM_CALL_SYNC_DIR, .under = "/tmp/d", .error = -EMFILE},
        {.calls = SIM_CALL_SYNC_DIR, .under = "/tmp/e", .error = -EMFILE},
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct jobs *jobs = about_to_swap();
        sim_node_fault(jobs->node, &faults[i]);
        jobs_await(jobs, jobs->log->move->pause_until_ms > io_now_ms(jobs->rig->io));
        logs_dir_fail(jobs->rig->logs, 1, -EIO);
        jobs_fill(jobs, 2);
        jobs_commit(jobs);
        assert_int_equal(log_directory(jobs->log), 0);
        jobs_crash_and_start(jobs, SIM_CRASH_RANDOM, 1);
        assert_int_equal(jobs->log->end, 5);
        jobs_free(jobs);
    }
}

static enum log_stray_verdict keep_copy(void *context, const struct log_stray *copy, bool disk_full)
{
    return LOG_STRAY_NEEDED;
}

/* The name of a -stray directory tells why it was set aside. */
static void test_set_aside_during_swap(void **state)
{
    struct jobs *jobs = about_to_swap();
    struct logs *logs = jobs->rig->logs;
    sim_node_slow_disk(jobs->node, 1, SIM_DISK_HANGS);
    jobs_await(jobs, jobs->log->move->busy);
    logs_replace(logs, jobs->log, LOG_REMOVAL_OUTDATED);
    sim_node_heal(jobs->node);
    jobs_await(jobs, logs_removal_count(logs, LOG_REMOVAL_OUTDATED) == 1);
    assert_true(logs_outdated_review(logs, keep_copy, NULL));
    jobs_free(jobs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_read_while_swap_hangs),
        cmocka_unit_test(test_target_fails_before_swap_is_repeated),
        cmocka_unit_test(test_set_aside_during_swap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
