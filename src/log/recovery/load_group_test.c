/* load_group_test.c - recovery and shutdown of many logs that share their syncs. */
#include "log/directory/commit.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/recovery.h"
#include "test/storage/rig/script.h"

#define LOGS 6

static struct sim_world *world;
static struct sim_node *node;
static struct rig *rig;

static struct log *log_of(int32_t partition)
{
    struct logs_replica replica = {
        .topic = VIEW("t"), .partition = partition, .topic_id = {{1}}, .config = &rig->config};
    struct log *log;
    assert_int_equal(logs_replica(rig->logs, &replica, &log), LOG_OK);
    return log;
}

static void restart(enum sim_crash kind, uint64_t choice)
{
    sim_node_heal(node);
    sim_node_crash(node, kind, choice);
    free(rig);
    rig = rig_on(node);
    rig_start(rig);
    rig->logs->options.resume_bytes = LOG_RESUME_BYTES;
}

/* Each log has one record that was written but not synced when the process was killed. */
static int set_up(void **state)
{
    world = rig_world(1);
    node = sim_node_new(world, "n");
    rig = rig_on(node);
    format(rig);
    rig_start(rig);
    rig->logs->directories[0].commit->retry_ms = INT64_MAX;
    for (int32_t i = 0; i < LOGS; i++) {
        rig_append(rig, log_of(i), &(struct rig_batch){.count = 1, .producer_id = 7});
        while (log_end_written(log_of(i)) == 0)
            rig_turn(rig);
        assert_int_equal(log_end_durable(log_of(i)), 0);
    }
    restart(SIM_CRASH_KILL, 0);
    return 0;
}

static int tear_down(void **state)
{
    sim_world_free(world);
    free(rig);
    return 0;
}

static void open_all(void)
{
    for (int32_t i = 0; i < LOGS; i++)
        assert_int_equal(log_open(log_of(i)), LOG_LATER);
    while (rig->logs->recoveries->loading > 0)
        rig_turn(rig);
}

static void expect_complete(void)
{
    open_all();
    for (int32_t i = 0; i < LOGS; i++) {
        assert_int_equal(log_open(log_of(i)), LOG_OK);
        assert_int_equal(rig_read_all(rig, log_of(i), 0), 1);
        assert_int_equal(log_epoch_latest(log_of(i)), 0);
        assert_int_equal(log_of(i)->producers.map.count, 1);
    }
}

static void recovered_logs_are_durable(void **state)
{
    open_all();
    assert_true(io_counts(rig->io).jobs < LOGS);
    restart(SIM_CRASH_WORST, 0);
    expect_complete();
}

static void failed_sync_fails_the_group(void **state)
{
    struct disk_path path = log_dir_path(log_of(3));
    sim_node_fault(node, &(struct sim_fault){.calls = SIM_CALL_SYNC, .under = path.text});
    /* The same log also meets an error that is normally retried, after it has joined the sync. */
    sim_node_fault(
        node, &(struct sim_fault){.calls = SIM_CALL_UNLINK, .under = path.text, .error = -ENOMEM});
    open_all();
    for (int32_t i = 0; i < LOGS; i++)
        assert_int_equal(log_open(log_of(i)), -EIO);
}

static void failed_read_fails_one_log(void **state)
{
    struct disk_path path = log_dir_path(log_of(3));
    sim_node_fault(
        node, &(struct sim_fault){.calls = SIM_CALL_READ, .under = path.text, .for_good = true});
    open_all();
    for (int32_t i = 0; i < LOGS; i++)
        assert_int_equal(log_open(log_of(i)), i == 3 ? LOG_E_DAMAGED : LOG_OK);
}

static void producer_state_survives_temporary_read_errors(void **state)
{
    open_all();
    assert_int_equal(log_roll(log_of(3)), LOG_OK);
    rig_append(rig, log_of(3), &(struct rig_batch){.count = 1, .producer_id = 8});
    rig_settle(rig);
    struct disk_path path = log_dir_path(log_of(3));
    struct disk_path index = disk_join(path.text, "00000000000000000001.index");
    logs_stop(rig->logs);
    rig_settle(rig);
    logs_close(rig->logs, 77);
    /* Without its index, the last segment is recovered. */
    assert_int_equal(disk_unlink_if_there(rig->io, index.text), 0);
    assert_int_equal(
        disk_unlink_if_there(rig->io, disk_join(path.text, "00000000000000000001.snapshot").text),
        0);
    assert_int_equal(
        disk_unlink_if_there(rig->io, disk_join(path.text, "00000000000000000002.snapshot").text),
        0);
    restart(SIM_CRASH_KILL, 0);
    struct disk_path first = disk_join(path.text, "00000000000000000000.log");
    sim_node_fault(
        node, &(struct sim_fault){.calls = SIM_CALL_READ, .under = first.text, .for_good = true});
    while (log_open(log_of(3)) == LOG_LATER)
        rig_turn(rig);
    restart(SIM_CRASH_KILL, 0);
    while (log_open(log_of(3)) == LOG_LATER)
        rig_turn(rig);
    assert_int_equal(log_open(log_of(3)), LOG_OK);
    assert_int_equal(log_of(3)->producers.map.count, 2);
}

static void request_overtakes_background_recovery(void **state)
{
    rig->logs->options.resume_bytes = 1; /* Each group ends after one log. */
    struct log *last = log_of(LOGS - 1);
    (void)logs_turn(rig->logs);
    assert_int_equal(rig->logs->recoveries->loading, LOGS);
    while (log_open(last) == LOG_LATER)
        rig_turn(rig);
    assert_int_equal(rig->logs->directories[0].unrecovered, LOGS - 2);
    for (int i = 0; i < 1000 && rig->logs->directories[0].unrecovered > 0; i++)
        rig_turn(rig);
    assert_int_equal(rig->logs->directories[0].unrecovered, 0);
}

/* A crash or an error in each disk call of the shutdown, then a power failure. */
static void shutdown_survives_faults(void **state)
{
    bool reached = true;
    for (uint64_t round = 0; reached; round++) {
        set_up(state);
        open_all();
        logs_stop(rig->logs);
        rig_settle(rig);
        struct sim_fault fault = {.kind = round % 2 ? SIM_FAULT_CRASH : SIM_FAULT_ERROR,
                                  .nth = 1 + round / 4};
        uint64_t before = sim_node_io_count(node);
        sim_node_fault(node, &fault);
        logs_close(rig->logs, 77);
        reached = sim_node_io_count(node) - before >= fault.nth;
        restart(round % 4 < 2 ? SIM_CRASH_WORST : SIM_CRASH_RANDOM, round);
        bool clean = rig->logs->directories[0].clean;
        assert_true(clean || reached);
        expect_complete();
        for (int32_t i = 0; i < LOGS && clean; i++) {
            assert_int_equal(log_recovered(log_of(i))->index_errors, 0);
            assert_int_equal(log_of(i)->producers.snapshot_end, 1);
        }
        tear_down(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(recovered_logs_are_durable, set_up, tear_down),
        cmocka_unit_test_setup_teardown(failed_sync_fails_the_group, set_up, tear_down),
        cmocka_unit_test_setup_teardown(failed_read_fails_one_log, set_up, tear_down),
        cmocka_unit_test_setup_teardown(request_overtakes_background_recovery, set_up, tear_down),
        cmocka_unit_test_setup_teardown(producer_state_survives_temporary_read_errors, set_up,
                                        tear_down),
        cmocka_unit_test(shutdown_survives_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
