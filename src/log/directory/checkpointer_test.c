/* checkpointer_test.c - deletions and moves on the second shard, while the first shard, which
 * writes the checkpoints, stands still. Also the limits on files and on work per iteration. */
#include "log/directory/checkpointer.h"
#include "log/format/creation_marker.h"
#include "log/format/disk_tree.h"
#include "log/log_stored_start.h"
#include "log/partition/partition_dir.h"
#include "test/storage/rig/script.h"

struct fixture {
    struct sim_world *world;
    struct sim_node *node;
    struct rig *rig; /* Its `logs` is the second shard, which owns every partition. */
    struct logs *first;
    struct logs_part parts[2];
    struct logs_replica replica;
    bool paused; /* The first shard does not run. */
    bool lossy;  /* Lines sent to it are lost. */
};

static bool owns(void *context, struct view topic, int32_t partition)
{
    return context != NULL;
}

static void send_lines(void *context, const struct logs_lines *lines)
{
    struct fixture *f = context;
    if (!f->lossy) assert_true(logs_take_lines(f->first, lines));
}

static void boot(struct fixture *f)
{
    const char *const paths[] = {f->rig->dir, f->rig->other};
    struct logs_options options = {.paths = paths,
                                   .path_count = 2,
                                   .node_id = 1,
                                   .config = f->rig->config,
                                   .unsynced_max_bytes = 4u << 20,
                                   .retention_interval_ms = 100,
                                   .say = rig_say,
                                   .context = f->rig,
                                   .part = &f->parts[0]};
    f->parts[0] = (struct logs_part){.count = 2, .owns = owns};
    assert_int_equal(logs_open(f->rig->io, &options, &f->first), LOGS_OK);
    f->parts[1] = (struct logs_part){1, 2, f->first, owns, send_lines, f};
    options.part = &f->parts[1];
    assert_int_equal(logs_open(f->rig->io, &options, &f->rig->logs), LOGS_OK);
    f->rig->config.retention_ms = LOG_RETENTION_UNLIMITED; /* The topic's; the default is a week. */
    f->replica.config = &f->rig->config;
    f->paused = false;
}

static void run_ms(struct fixture *f, int64_t ms)
{
    for (int64_t end_ms = io_now_ms(f->rig->io) + ms; io_now_ms(f->rig->io) < end_ms;) {
        if (!f->paused) (void)logs_turn(f->first);
        rig_turn(f->rig);
    }
}

static void power_cut(struct fixture *f)
{
    sim_node_crash(f->node, SIM_CRASH_NAMES, 1);
    free(f->rig);
    f->rig = rig_on(f->node);
    boot(f);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    f->node = sim_node_new(f->world, "n");
    sim_node_files_max(f->node, 16);
    f->rig = rig_on(f->node);
    assert_int_equal(io_disk_mkdir(f->rig->io, f->rig->other), 0);
    format(f->rig);
    f->replica = (struct logs_replica){.topic = VIEW("t"), .topic_id = io_random_uuid(f->rig->io)};
    boot(f);
    f->rig->said[0] = '\0';
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    sim_world_free(f->world);
    free(f->rig);
    free(f);
    return 0;
}

static struct log *replica_log(struct fixture *f)
{
    struct log *log;
    assert_int_equal(logs_replica(f->rig->logs, &f->replica, &log), LOG_OK);
    while (log_open(log) == LOG_LATER)
        run_ms(f, 1);
    assert_int_equal(log_open(log), LOG_OK);
    return log;
}

static void append_one(struct fixture *f, struct log *log)
{
    rig_append(f->rig, log, &(struct rig_batch){.count = 1, .timestamp_ms = 1000});
}

/* Offsets 4 to 7, with the recovery point and the log start offset checkpointed. */
static struct log *filled_log(struct fixture *f)
{
    struct log *log = replica_log(f);
    for (int i = 0; i < 8; i++)
        append_one(f, log);
    run_ms(f, 500);
    log_set_high_watermark(log, 8);
    assert_int_equal(log_delete_records(log, 4), LOG_OK);
    run_ms(f, 121000);
    return log;
}

static struct log *recreate(struct fixture *f, struct log *log)
{
    logs_remove(f->rig->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    f->replica.topic_id = io_random_uuid(f->rig->io);
    return replica_log(f);
}

static bool exists(const struct fixture *f, const char *path)
{
    struct io_stat stat;
    return io_disk_stat(f->rig->io, path, &stat) == 0;
}

static void delete_directory_outlives_its_checkpoint_line(void **state)
{
    struct fixture *f = *state;
    struct log *log = filled_log(f);
    struct disk_path aside = log_suffixed_path(log, "delete");
    f->paused = true;
    recreate(f, log);
    run_ms(f, 5000);
    assert_true(exists(f, aside.text));
    assert_false(exists(f, disk_join(aside.text, "00000000000000000000.log").text));
    power_cut(f);
    assert_int_equal(log_end_assigned(replica_log(f)), 0);
    run_ms(f, 1000);
    assert_false(exists(f, aside.text));
}

static void deleted_topic_with_a_long_name_is_not_lost(void **state)
{
    struct fixture *f = *state;
    static char name[TOPIC_NAME_MAX];
    memset(name, 'n', sizeof(name));
    f->replica.topic = view_of(name, sizeof(name));
    delete_directory_outlives_its_checkpoint_line(state);
}

static void recreated_topic_does_not_inherit_offsets(void **state)
{
    struct fixture *f = *state;
    struct log *log = filled_log(f);
    f->paused = true;
    log = recreate(f, log);
    append_one(f, log);
    run_ms(f, 5000);
    int64_t acknowledged = log_end_durable(log);
    power_cut(f);
    log = replica_log(f);
    assert_int_equal(log_start(log), 0);
    assert_int_equal(log_end_durable(log), acknowledged);
}

/* After a power cut at any time, the marker or a checkpoint line shows the removed directory. */
static void removed_directory_is_noticed_from_its_first_record(void **state)
{
    struct fixture *f = *state;
    static const int64_t ages_ms[] = {0, 6000, 59900, 60100, 61000, 125000};
    for (size_t i = 0; i < ARRAY_SIZE(ages_ms); i++) {
        f->replica.partition = (int32_t)i;
        struct log *log = replica_log(f);
        struct disk_path folder = log_dir_path(log);
        append_one(f, log);
        while (log_end_durable(log) == 0)
            run_ms(f, 1);
        run_ms(f, ages_ms[i]);
        struct dir_name_text marker = creation_marker_name(log->topic, log->partition);
        if (ages_ms[i] > 60100) assert_false(exists(f, disk_join(f->rig->dir, marker.text).text));
        sim_node_crash(f->node, SIM_CRASH_NAMES, 1);
        free(f->rig);
        f->rig = rig_on(f->node);
        assert_int_equal(disk_remove_tree(f->rig->io, folder.text), 0);
        boot(f);
        bool offline = logs_replica(f->rig->logs, &f->replica, &log) == LOG_E_DAMAGED;
        assert_non_null(strstr(f->rig->said, folder.text));
        assert_non_null(strstr(f->rig->said, offline ? "is offline" : "missing after a crash"));
    }
}

static void lost_lines_are_sent_again(void **state)
{
    struct fixture *f = *state;
    struct log *log = recreate(f, filled_log(f));
    f->lossy = true;
    append_one(f, log);
    run_ms(f, 500);
    f->lossy = false;
    run_ms(f, 2000);
    assert_int_equal(log_end_durable(log), 1);
}

static void deleted_records_stay_deleted_after_a_move(void **state)
{
    struct fixture *f = *state;
    struct log *log = filled_log(f);
    f->paused = true;
    assert_int_equal(logs_move(f->rig->logs, log, 1), LOG_OK);
    run_ms(f, 5000);
    append_one(f, log); /* The partition is not frozen while the move waits. */
    power_cut(f);
    log = replica_log(f);
    assert_int_equal(log_start(log), 4);
    while (log_directory(log) != 1)
        run_ms(f, 1);
    power_cut(f);
    assert_int_equal(log_start(replica_log(f)), 4);
}

static void topic_is_recreated_at_every_step_of_a_move(void **state)
{
    struct fixture *f = *state;
    bool moved = false;
    for (int steps = 0; !moved || steps < 100; steps++) {
        f->replica.directory = 0;
        struct log *log = replica_log(f);
        append_one(f, log);
        run_ms(f, 200);
        assert_int_equal(logs_move(f->rig->logs, log, 1), LOG_OK);
        for (int i = 0; i < steps / 2; i++)
            rig_turn(f->rig);
        moved = log_directory(log) == 1;
        f->replica.directory = 1;
        log = recreate(f, log);
        append_one(f, log);
        run_ms(f, 500);
        assert_int_equal(log_end_durable(log), 1);
        assert_null(logs_find_future(f->rig->logs, f->replica.topic, 0));
        logs_remove(f->rig->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    }
    assert_string_equal(f->rig->said, "");
}

static void retention_waits_for_the_topic_config(void **state)
{
    struct fixture *f = *state;
    filled_log(f);
    power_cut(f);
    run_ms(f, 5000);
    assert_int_equal(log_start(replica_log(f)), 4);
}

static void more_partitions_than_descriptors(void **state)
{
    enum { PARTITIONS = 200 };
    static struct log_query queries[PARTITIONS];
    struct fixture *f = *state;
    for (int32_t p = 0; p < PARTITIONS; p++) {
        f->replica.partition = p;
        queries[p] = (struct log_query){.log = replica_log(f), .done = rig_answered};
        append_one(f, queries[p].log);
    }
    run_ms(f, 10000);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(log_end_durable(queries[p].log), 1);
        log_query_start(&queries[p]);
    }
    run_ms(f, 10000);
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_int_equal(queries[p].result, LOG_OK);
    assert_string_equal(f->rig->said, "");
}

static void many_partitions_are_handled_in_slices(void **state)
{
    enum { PARTITIONS = 5000 };
    struct fixture *f = *state;
    struct logs *logs = f->rig->logs;
    for (f->replica.partition = 0; f->replica.partition < PARTITIONS; f->replica.partition++)
        replica_log(f)->has_dir = true;
    const struct checkpointer_file *file =
        &logs->directories[0].checkpointer->files[CHECKPOINT_OF_RECOVERY];
    uint64_t barrier = log_checkpoint_barrier(&logs->directories[0]);
    (void)logs_turn(logs);
    assert_in_range(file->count, 1, LOG_SWEEP_BUCKETS);
    run_ms(f, 90);
    assert_true(log_checkpoint_passed(&logs->directories[0], barrier));
    assert_int_equal(file->count, PARTITIONS);

    for (int32_t p = 0; p < PARTITIONS; p++)
        logs_remove(logs, logs_find(logs, f->replica.topic, p), LOG_REMOVAL_TOPIC_DELETED, NULL);
    (void)logs_turn(logs);
    assert_in_range(logs->in_flight, 1, 100);
}

static void stored_start_waits_for_the_first_shard(void **state)
{
    struct fixture *f = *state;
    struct log *log = filled_log(f);
    f->paused = true;
    assert_int_equal(log_delete_records(log, 6), LOG_OK);
    run_ms(f, 3000);
    assert_int_equal(log_start(log), 6);
    assert_int_equal(log_stored_start(log), 4);
    f->paused = false;
    run_ms(f, 100);
    assert_int_equal(log_stored_start(log), 6);
}

/* The start rises in every iteration, so no write has the latest. */
static void stored_start_survives_a_power_cut(void **state)
{
    struct fixture *f = *state;
    struct log *log = filled_log(f);
    for (int rises = 1; rises <= 4; rises++) {
        int64_t stored = log_stored_start(log);
        for (int i = 0; i < 10; i++)
            rig_append(f->rig, log, &(struct rig_batch){.count = 50, .timestamp_ms = 1000});
        run_ms(f, 500);
        log_set_high_watermark(log, log_end_assigned(log));
        for (int seen = 0; seen < rises; stored = log_stored_start(log)) {
            assert_int_equal(log_delete_records(log, log_start(log) + 1), LOG_OK);
            run_ms(f, 1);
            seen += log_stored_start(log) > stored;
        }
        power_cut(f);
        log = replica_log(f);
        assert_true(log_start(log) >= stored);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(delete_directory_outlives_its_checkpoint_line),
        TEST(deleted_topic_with_a_long_name_is_not_lost),
        TEST(recreated_topic_does_not_inherit_offsets),
        TEST(removed_directory_is_noticed_from_its_first_record),
        TEST(lost_lines_are_sent_again),
        TEST(stored_start_waits_for_the_first_shard),
        TEST(stored_start_survives_a_power_cut),
        TEST(deleted_records_stay_deleted_after_a_move),
        TEST(topic_is_recreated_at_every_step_of_a_move),
        TEST(retention_waits_for_the_topic_config),
        TEST(more_partitions_than_descriptors),
        TEST(many_partitions_are_handled_in_slices),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
