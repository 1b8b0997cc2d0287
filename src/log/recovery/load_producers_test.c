/* load_producers_test.c - the producer state outlasts temporary read errors. */
#include "log/format/names.h"
#include "log/log_damage.h"
#include "log/partition/partition_dir.h"
#include "test/storage/rig/script.h"

static struct sim_world *world;
static struct sim_node *node;
static struct rig *rig;

static struct disk_path path_of(int64_t offset, const char *suffix)
{
    return disk_join(disk_join(rig->dir, "t-0").text, names_segment_file(offset, suffix).text);
}

static void await_checks(struct log *log)
{
    while (log_has_suspects(log))
        rig_turn(rig);
}

/* A stopped log with two segments, each with one batch of its own producer. */
static int set_up(void **state)
{
    world = rig_world(1);
    node = sim_node_new(world, "n");
    rig = rig_on(node);
    format(rig);
    rig_start(rig);
    for (int64_t id = 7; id <= 8; id++) {
        assert_int_equal(log_roll(rig_log(rig)), LOG_OK);
        rig_append(rig, rig_log(rig), &(struct rig_batch){.count = 1, .producer_id = id});
    }
    rig_settle(rig);
    rig_stop(rig);
    return 0;
}

static int tear_down(void **state)
{
    sim_world_free(world);
    free(rig);
    return 0;
}

static struct log *start_without_reading(const char *path)
{
    sim_node_fault(node,
                   &(struct sim_fault){.calls = SIM_CALL_READ, .under = path, .for_good = true});
    rig_start(rig);
    return rig_log(rig);
}

static void loading_keeps_an_unreadable_snapshot(void **state)
{
    struct disk_path path = path_of(2, ".snapshot");
    assert_int_equal(start_without_reading(path.text)->producers.map.count, 2);
    assert_true(producers_snapshot_is_valid(sim_node_peek(node, path.text)));
}

static void a_check_keeps_an_unreadable_snapshot(void **state)
{
    struct disk_path path = path_of(1, ".snapshot");
    struct log *log = start_without_reading(path.text);
    log_suspect(log, 1);
    await_checks(log);
    assert_true(producers_snapshot_is_valid(sim_node_peek(node, path.text)));
}

static void skipped_batches_are_replayed_once_they_are_readable(void **state)
{
    struct disk_path path = path_of(0, ".log");
    for (int64_t offset = 1; offset <= 2; offset++)
        assert_int_equal(io_disk_unlink(rig->io, path_of(offset, ".snapshot").text), 0);
    struct log *log = start_without_reading(path.text);
    await_checks(log);
    assert_null(producers_find(&log->producers, 7));

    sim_node_heal(node);
    for (int i = 0; i < 100000 && log_damaged_range(log, 0) != NULL; i++)
        rig_turn(rig);
    assert_null(log_damaged_range(log, 0));
    assert_int_equal(log_roll(log), LOG_OK);
    rig_stop(rig);
    rig_start(rig);
    assert_non_null(producers_find(&rig_log(rig)->producers, 7));
}

static void a_snapshot_without_the_skipped_batches_is_completed_after_a_restart(void **state)
{
    struct disk_path path = path_of(0, ".log");
    for (int64_t offset = 1; offset <= 2; offset++)
        assert_int_equal(io_disk_unlink(rig->io, path_of(offset, ".snapshot").text), 0);
    struct log *log = start_without_reading(path.text);
    await_checks(log);
    assert_null(producers_find(&log->producers, 7));
    assert_int_equal(log_roll(log), LOG_OK);
    rig_stop(rig);

    sim_node_heal(node);
    for (int start = 0; start < 2; start++) {
        rig_start(rig);
        await_checks(rig_log(rig));
        assert_non_null(producers_find(&rig_log(rig)->producers, 7));
        rig_settle(rig);
        rig_stop(rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_snapshot_without_the_skipped_batches_is_completed_after_a_restart, set_up, tear_down),
        cmocka_unit_test_setup_teardown(loading_keeps_an_unreadable_snapshot, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_check_keeps_an_unreadable_snapshot, set_up, tear_down),
        cmocka_unit_test_setup_teardown(skipped_batches_are_replayed_once_they_are_readable, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
