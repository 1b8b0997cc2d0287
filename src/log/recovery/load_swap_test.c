/* load_swap_test.c - a start after an interrupted compaction keeps the transaction index. */
#include "record/control.h"
#include "test/storage/rig/jobs.h"

static struct disk_path path_of(const char *kind, const char *suffix)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "00000000000000000000%s%s", kind, suffix);
    return disk_join("/tmp/d/t-0", name);
}

/* The first segment has an aborted transaction, and is below the recovery point. */
static struct jobs *with_aborted_transaction(uint64_t seed)
{
    struct jobs *jobs = jobs_new(seed, LOG_ACK_SYNC, true);
    jobs_append(jobs, (struct entry){.kind = TRANSACTIONAL, .producer_id = 7});
    jobs_append(jobs, (struct entry){.kind = ABORT, .producer_id = 7});
    jobs_roll(jobs);
    jobs_fill(jobs, 2);
    jobs_commit(jobs);
    jobs_stop_and_start(jobs);
    return jobs;
}

static void place(struct jobs *jobs, struct disk_path path, struct view bytes)
{
    assert_int_equal(disk_write_synced(jobs->rig->io, path.text, bytes), 0);
    assert_int_equal(io_disk_sync_dir(jobs->rig->io, "/tmp/d/t-0"), 0);
}

static void copy(struct jobs *jobs, const char *kind, const char *suffix)
{
    place(jobs, path_of(kind, suffix), sim_node_peek(jobs->node, path_of(kind, "").text));
}

static void restart_and_check(struct jobs *jobs)
{
    struct io_stat stat;
    sim_node_heal(jobs->node);
    assert_int_equal(io_disk_sync_dir(jobs->rig->io, "/tmp/d/t-0"), 0);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    assert_int_equal(jobs->log->segments[0]->txns.count, 1);
    assert_int_equal(io_disk_stat(jobs->rig->io, path_of(".txnindex", ".swap").text, &stat),
                     -ENOENT);
    jobs_free(jobs);
}

static void test_the_last_rename_is_completed(void **state)
{
    struct jobs *jobs = with_aborted_transaction(1);
    copy(jobs, ".txnindex", ".swap");
    assert_int_equal(io_disk_unlink(jobs->rig->io, path_of(".txnindex", "").text), 0);
    restart_and_check(jobs);
}

static void test_an_index_of_an_abandoned_swap_is_removed(void **state)
{
    struct jobs *jobs = with_aborted_transaction(1);
    place(jobs, path_of(".txnindex", ".swap"), VIEW_EMPTY);
    restart_and_check(jobs);
}

/* The output lacks the segment's last batch, which is the marker. */
static void leave_incomplete_swap(struct jobs *jobs)
{
    struct view batches = sim_node_peek(jobs->node, path_of(".log", "").text);
    copy(jobs, ".index", ".cleaned");
    place(jobs, path_of(".log", ".swap"),
          view_of(batches.data, batches.size - CONTROL_MARKER_BYTES));
}

static void leave_complete_swap(struct jobs *jobs)
{
    copy(jobs, ".log", ".swap");
    copy(jobs, ".index", ".swap");
    copy(jobs, ".timeindex", ".swap");
    copy(jobs, ".txnindex", ".swap");
}

/* The first start ends at each of its `calls` in turn. */
static void interrupt_start(void (*prepare)(struct jobs *jobs), enum sim_call calls)
{
    for (uint32_t nth = 1; nth <= 4; nth++) {
        struct jobs *jobs = with_aborted_transaction(nth);
        prepare(jobs);
        sim_node_crash(jobs->node, SIM_CRASH_WORST, 0);
        jobs->rig->io = sim_node_start(jobs->node);
        sim_node_fault(jobs->node,
                       &(struct sim_fault){
                           .calls = calls, .under = "/tmp/d/t-0/0", .nth = nth, .for_good = true});
        jobs_start_unloaded(jobs);
        jobs_await(jobs, log_open(jobs->log) != LOG_LATER);
        restart_and_check(jobs);
    }
}

static void test_an_incomplete_swap_stays_incomplete(void **state)
{
    interrupt_start(leave_incomplete_swap, SIM_CALL_UNLINK);
}

static void test_a_complete_swap_stays_complete(void **state)
{
    interrupt_start(leave_complete_swap, SIM_CALL_RENAME);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_rename_is_completed),
        cmocka_unit_test(test_an_index_of_an_abandoned_swap_is_removed),
        cmocka_unit_test(test_an_incomplete_swap_stays_incomplete),
        cmocka_unit_test(test_a_complete_swap_stays_complete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
