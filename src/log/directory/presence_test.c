/* presence_test.c - a log goes offline if its active segment has lost its name, and only then. */
#include "test/storage/rig/cleaner.h"

#define FOLDER  "/tmp/d/t-0"
#define SEGMENT FOLDER "/00000000000000000000.log"

/* A little more than the default intervals of the checkpoints. */
#define WATERMARKS_MS      5500
#define RECOVERY_POINTS_MS 61000

/* Returns another partition. */
static struct log *open_written(struct bench *bench)
{
    bench_open(bench, NEVER_MS);
    struct log *other = bench_replica(bench, 1, true);
    bench_key(bench, bench->log, 1);
    bench_key(bench, other, 1);
    bench_run(bench, WATERMARKS_MS);
    return other;
}

static void remove_directory(struct bench *bench)
{
    rig_remove(bench->rig->io, FOLDER);
}

static void remove_segment(struct bench *bench)
{
    rig_remove(bench->rig->io, SEGMENT);
}

static void rename_directory(struct bench *bench)
{
    assert_int_equal(io_disk_rename(bench->rig->io, FOLDER, "/tmp/elsewhere"), 0);
}

static void replace_by_a_copy(struct bench *bench)
{
    struct disk_bytes bytes = rig_file(bench->rig, "00000000000000000000.log");
    remove_segment(bench);
    assert_int_equal(
        disk_write_synced(bench->rig->io, SEGMENT, view_of(bytes.data, bytes.size_bytes)), 0);
    disk_free(io_mem(bench->rig->io), &bytes);
}

static void a_written_log_notices_it_within_seconds(void **state)
{
    void (*const mistakes[])(struct bench *) = {remove_directory, remove_segment, rename_directory,
                                                replace_by_a_copy};
    for (size_t i = 0; i < ARRAY_SIZE(mistakes); i++) {
        struct bench bench;
        struct log *other = open_written(&bench);
        mistakes[i](&bench);
        bench_key(&bench, bench.log, 2);
        bench_run(&bench, WATERMARKS_MS);
        assert_int_equal(log_open(bench.log), -ENOENT);
        assert_non_null(strstr(bench.rig->said, "t-0 is offline: could not find its active"));
        assert_int_equal(log_open(other), LOG_OK);
        bench_close(&bench);
    }
}

static void an_idle_log_notices_it_at_the_next_checkpoint(void **state)
{
    struct bench bench;
    struct log *other = open_written(&bench);
    remove_directory(&bench);
    bench_run(&bench, RECOVERY_POINTS_MS);
    assert_int_equal(log_open(bench.log), -ENOENT);
    assert_int_equal(log_open(other), LOG_OK);
    bench_close(&bench);
}

static void a_lookup_that_fails_once_changes_nothing(void **state)
{
    struct bench bench;
    (void)open_written(&bench);
    bench_key(&bench, bench.log, 2);
    sim_node_fault(bench.node,
                   &(struct sim_fault){.calls = SIM_CALL_STAT, .under = SEGMENT, .error = -ENOENT});
    bench_run(&bench, WATERMARKS_MS);
    assert_int_equal(io_disk_stat(bench.rig->io, SEGMENT, &(struct io_stat){0}), 0);
    assert_int_equal(log_open(bench.log), LOG_OK);
    bench_close(&bench);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_written_log_notices_it_within_seconds),
        cmocka_unit_test(an_idle_log_notices_it_at_the_next_checkpoint),
        cmocka_unit_test(a_lookup_that_fails_once_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
