/* log_jump_test.c - appends whose offsets lie far beyond the end of the log. */
#include "test/storage/rig/jobs.h"

#define FAR INT64_C(3000000000) /* Beyond what a segment's relative offsets can hold. */

static int setup(void **state)
{
    *state = jobs_new(1, LOG_ACK_SYNC, false);
    return 0;
}

static int teardown(void **state)
{
    jobs_free(*state);
    return 0;
}

static void test_jump_from_empty_segment(void **state)
{
    struct jobs *jobs = *state;
    jobs_append(jobs, (struct entry){.gap = FAR});
    jobs_check(jobs);
    jobs_roll(jobs);
    jobs_append(jobs, (struct entry){.gap = FAR});
    jobs_check(jobs);
    jobs_move(jobs);
    jobs_stop_and_start(jobs);
    assert_int_equal(log_start(jobs->log), 0);
}

static void test_crash_during_jump_keeps_log_start(void **state)
{
    struct jobs *jobs = *state;
    jobs_append(jobs, (struct entry){.gap = FAR});
    jobs_await(jobs, jobs->log->written > FAR);
    jobs_crash_and_start(jobs, SIM_CRASH_KILL, 0);
    assert_int_equal(log_start(jobs->log), 0);
}

static void test_jump_on_full_disk(void **state)
{
    struct jobs *jobs = *state;
    sim_node_fault(jobs->node, &(struct sim_fault){.calls = SIM_CALL_OPEN,
                                                   .under = "/tmp/d/t-0/00000000000000000000.log",
                                                   .error = -ENOSPC});
    jobs_append(jobs, (struct entry){.gap = FAR});
    jobs_commit(jobs);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    assert_int_equal(log_start(jobs->log), 0);
}

static void test_jump_waits_for_sync(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct jobs *jobs = jobs_new(seed, LOG_ACK_SYNC, false);
        sim_node_fault(jobs->node,
                       &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                           .calls = SIM_CALL_SYNC | SIM_CALL_WRITE,
                                           .under = "/tmp/d/t-0/00000000000000000000.log",
                                           .for_good = true,
                                           .stall_ms = 100});
        jobs_fill(jobs, 1);
        jobs_roll(jobs);
        jobs_append(jobs, (struct entry){.gap = FAR});
        jobs_await(jobs, jobs->log->written > 1);
        assert_true(jobs->log->flushed >= 1);
        jobs_free(jobs);
    }
}

/* The empty segment's file would hide that the records before it are lost. */
static void test_jump_creates_no_file_before_the_sync(void **state)
{
    struct jobs *jobs = *state;
    struct io_stat stat;
    sim_node_fault(jobs->node, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                   .calls = SIM_CALL_WRITE,
                                                   .under = "/tmp/d/t-0/00000000000000000000.log",
                                                   .stall_ms = 1000});
    jobs_fill(jobs, 1);
    jobs_roll(jobs);
    jobs_append(jobs, (struct entry){.gap = FAR});
    jobs_await(jobs,
               io_disk_stat(jobs->rig->io, "/tmp/d/t-0/00000000000000000001.log", &stat) == 0);
    assert_true(jobs->log->flushed >= 1);
    jobs_commit(jobs);
    jobs_check(jobs);
}

/* Another replica may have records in the gap, which this one would never fetch. */
static void crash_during_jump(struct jobs *jobs, uint32_t written_bytes)
{
    static const char path[] = "/tmp/d/t-0/00000000003000000002.log";
    jobs_fill(jobs, 2);
    jobs_commit(jobs);
    struct buf *batch = jobs_batch(jobs, &(struct entry){.count = 1, .gap = FAR});
    batch_stamp(batch->data, FAR + 2, 0);
    assert_int_equal(disk_write_synced(jobs->rig->io, path, view_of(batch->data, written_bytes)),
                     0);
    buf_release(batch);
    jobs_crash_and_start(jobs, SIM_CRASH_KILL, 0);
    assert_int_equal(log_end_assigned(jobs->log), 2);
    jobs_fill(jobs, 1);
    jobs_check(jobs);
}

static void test_lost_batch_leaves_no_gap(void **state)
{
    crash_during_jump(*state, 0);
}

static void test_torn_batch_leaves_no_gap(void **state)
{
    crash_during_jump(*state, BATCH_HEADER_BYTES + 1);
}

static void test_gap_of_a_truncation_survives_a_move(void **state)
{
    struct jobs *jobs = *state;
    jobs_fill(jobs, 1);
    int64_t offset = jobs_append(jobs, (struct entry){.gap = 10});
    jobs_change(jobs, log_truncate, offset);
    jobs_move(jobs);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    assert_int_equal(log_end_assigned(jobs->log), offset);
}

static void test_jump_inside_one_append(void **state)
{
    struct jobs *jobs = *state;
    struct buf *one = jobs_batch(jobs, &(struct entry){.count = 1});
    struct buf *two = buf_new(io_mem(jobs->rig->io), 2 * one->size_bytes);
    for (uint32_t i = 0; i < 2; i++) {
        batch_stamp(one->data, i * FAR, 0);
        memcpy(two->data + (size_t)i * one->size_bytes, one->data, one->size_bytes);
    }
    assert_int_equal(jobs_append_buf(jobs, two), LOG_OK);
    assert_int_equal(log_end_assigned(jobs->log), 1); /* The follower fetches the rest again. */
    assert_int_equal(jobs_append_buf(jobs, one), LOG_OK);
    assert_int_equal(log_end_assigned(jobs->log), FAR + 1);
}

static void test_jump_without_memory(void **state)
{
    (void)state;
    for (uint64_t nth = 1;; nth++) {
        struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
        jobs_fill(jobs, 2);
        struct buf *buf = rig_marker_buf(jobs->rig, 7, 0, false);
        batch_stamp(buf->data, FAR, 0);
        sim_node_fail_memory(jobs->node, nth, false);
        int result = jobs_append_buf(jobs, buf);
        sim_node_heal(jobs->node);
        if (result != LOG_OK) { /* The next leader has no such gap. */
            jobs_fill(jobs, 1);
            jobs_check(jobs);
        }
        jobs_free(jobs);
        if (result == LOG_OK) return;
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_jump_from_empty_segment),
        TEST(test_crash_during_jump_keeps_log_start),
        TEST(test_jump_on_full_disk),
        TEST(test_jump_waits_for_sync),
        TEST(test_jump_creates_no_file_before_the_sync),
        TEST(test_lost_batch_leaves_no_gap),
        TEST(test_torn_batch_leaves_no_gap),
        TEST(test_gap_of_a_truncation_survives_a_move),
        TEST(test_jump_inside_one_append),
        cmocka_unit_test(test_jump_without_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
