/* move_swap_test.c - a log serves reads, and changes wait, while a move renames its directory. */
#include "log/partition/roll.h"
#include "log/replica/move.h"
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
    assert_int_equal(log_epoch_begin(log, 1), LOG_LATER);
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
    sim_node_heal(jobs->node);
    jobs_await(jobs, log_directory(jobs->log) == 1);
    jobs_check(jobs);
    jobs_free(jobs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_read_while_swap_hangs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
