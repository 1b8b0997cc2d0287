/* duplicates_test.c - a log directory was offline while a topic was deleted and created again, and
 * returns with the old topic's partition directory. */
#include "log/partition/partition.h"
#include "test/storage/rig/rig.h"

#define DIRS        3U
#define OLD_RECORDS 9
#define NEW_RECORDS 5

static const struct uuid old_id = {
    {1, 2, 3, 4, 5, 6, 7, 8, 9}
};
static const struct uuid new_id = {
    {9, 8, 7, 6, 5, 4, 3, 2, 1}
};

static struct disk_path dir_path(const struct rig *rig, uint32_t index)
{
    static const char *const names[DIRS] = {"a", "b", "c"};
    return disk_join(rig->dir, names[index]);
}

static void start(struct rig *rig, uint32_t first, uint32_t count)
{
    struct disk_path paths[DIRS];
    const char *texts[DIRS];
    for (uint32_t i = 0; i < count; i++) {
        paths[i] = dir_path(rig, first + i);
        texts[i] = paths[i].text;
    }
    struct logs_options options = rig->options;
    options.paths = texts;
    options.path_count = count;
    rig->said[0] = '\0';
    assert_int_equal(logs_open(rig->io, &options, &rig->logs), LOGS_OK);
}

static struct uuid dir_id(uint32_t index)
{
    return (struct uuid){
        {7, 7, (uint8_t)index}
    };
}

static int set_up(void **state)
{
    (void)rig_open(state);
    struct rig *rig = *state;
    rig_stop(rig);
    for (uint32_t i = 0; i < DIRS; i++) {
        struct log_meta meta = {.cluster_id = "MkU3OEVBNTcwNTJENDM2Qk", .node_id = 1, .version = 1};
        meta.directory_id = dir_id(i);
        assert_int_equal(log_meta_write(rig->io, dir_path(rig, i).text, &meta), 0);
    }
    return 0;
}

/* The result of opening t-0, which the metadata assigns to the log directory `index`. */
static int open_log(struct rig *rig, struct uuid topic_id, uint32_t index, struct log **out)
{
    struct logs_replica replica = {.topic = VIEW("t"),
                                   .topic_id = topic_id,
                                   .directory = LOG_DIRECTORY_ANY,
                                   .assigned = dir_id(index),
                                   .sole = true};
    int result = logs_replica(rig->logs, &replica, out);
    if (result != LOG_OK) return result;
    for (int i = 0; i < 10000 && (result = log_open(*out)) == LOG_LATER; i++)
        rig_turn(rig);
    return result;
}

/* Write t-0 in one log directory, without the others. */
static void write_log(struct rig *rig, uint32_t index, struct uuid topic_id, int records)
{
    struct log *log = NULL;
    start(rig, index, 1);
    assert_int_equal(open_log(rig, topic_id, index, &log), LOG_OK);
    rig_fill(rig, log, records, 100);
    log_set_high_watermark(log, records);
    rig_stop(rig);
}

static bool count_stray(void *context, const char *name)
{
    uint32_t *count = context;
    *count += strstr(name, "-stray") != NULL;
    return true;
}

static uint32_t strays(struct rig *rig, uint32_t index)
{
    uint32_t count = 0;
    rig_settle(rig);
    assert_int_equal(io_disk_list(rig->io, dir_path(rig, index).text, count_stray, &count), 0);
    return count;
}

static bool has_file(struct rig *rig, uint32_t index, const char *name)
{
    struct io_stat stat;
    return io_disk_stat(rig->io, disk_join(dir_path(rig, index).text, name).text, &stat) == 0;
}

static void expect_new_topic(struct rig *rig, uint32_t index)
{
    struct log *log = NULL;
    assert_int_equal(open_log(rig, new_id, index, &log), LOG_OK);
    assert_int_equal(log_directory(log), index);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
    assert_int_equal(log_high_watermark(log), NEW_RECORDS);
    assert_null(strstr(rig->said, "offline"));
    for (uint32_t i = 0; i < DIRS; i++)
        assert_int_equal(strays(rig, i), i != index);
}

static void use_the_copy_in(struct rig *rig, uint32_t index)
{
    for (uint32_t i = 0; i < DIRS; i++)
        write_log(rig, i, i == index ? new_id : old_id, i == index ? NEW_RECORDS : OLD_RECORDS);
    start(rig, 0, DIRS);
    rig_crash(rig); /* Before the metadata is known. */
    start(rig, 0, DIRS);
    expect_new_topic(rig, index);
    rig_stop(rig);
    for (uint32_t i = 0; i < DIRS; i++)
        assert_true(has_file(rig, i, ".kafka_cleanshutdown"));
    start(rig, 0, DIRS);
    expect_new_topic(rig, index);
}

static void the_first_copy_has_the_topic_id(void **state)
{
    use_the_copy_in(*state, 0);
}

static void a_later_copy_has_the_topic_id(void **state)
{
    use_the_copy_in(*state, 1);
}

static void no_copy_has_the_topic_id(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 0, old_id, OLD_RECORDS);
    write_log(rig, 1, old_id, OLD_RECORDS);
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    rig_fill(rig, log, NEW_RECORDS, 100);
    assert_int_equal(strays(rig, 0) + strays(rig, 1), 2);
    rig_crash(rig);
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
}

static void expect_offline(struct rig *rig)
{
    struct log *log = NULL;
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 0, &log), -EEXIST);
    assert_non_null(strstr(rig->said, "is offline: it exists in both"));
    assert_int_equal(strays(rig, 0) + strays(rig, 1), 0);
    rig_stop(rig);
}

static void copies_that_may_be_of_one_topic_stay_offline(void **state)
{
    struct rig *rig = *state;
    write_log(rig, 0, new_id, NEW_RECORDS);
    write_log(rig, 1, new_id, OLD_RECORDS);
    expect_offline(rig);
    struct disk_path metadata = disk_join(dir_path(rig, 1).text, "t-0/partition.metadata");
    assert_int_equal(io_disk_unlink(rig->io, metadata.text), 0);
    expect_offline(rig);
    struct view one_wrong_character = VIEW("version: 0\ntopic_id: CQgHBgUEAwIBAAAABAAAAA");
    assert_int_equal(disk_write_synced(rig->io, metadata.text, one_wrong_character), 0);
    expect_offline(rig);
    assert_int_equal(disk_write_synced(rig->io, metadata.text, VIEW_EMPTY), 0);
    expect_offline(rig);
}

/* The other log directories have failed before the first sync of t-0, which leaves empty files. */
static void use_the_synced_copy_in(struct rig *rig, uint32_t index)
{
    static const char *const files[] = {"partition.metadata", "00000000000000000000.log"};
    write_log(rig, index, new_id, NEW_RECORDS);
    for (uint32_t i = 0; i < DIRS; i++) {
        if (i == index) continue;
        struct disk_path dir = disk_join(dir_path(rig, i).text, "t-0");
        assert_int_equal(io_disk_mkdir(rig->io, dir.text), 0);
        for (size_t k = 0; k < ARRAY_SIZE(files); k++)
            assert_int_equal(
                disk_write_synced(rig->io, disk_join(dir.text, files[k]).text, VIEW_EMPTY), 0);
    }
    start(rig, 0, DIRS);
    expect_new_topic(rig, index);
}

static void only_the_first_copy_was_synced(void **state)
{
    use_the_synced_copy_in(*state, 0);
}

static void only_a_later_copy_was_synced(void **state)
{
    use_the_synced_copy_in(*state, 1);
}

/* The old topic's directory must not stand in for the replica, which would start empty. */
static void the_replica_is_in_an_offline_log_directory(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 1, new_id, NEW_RECORDS);
    struct disk_path lock = disk_join(dir_path(rig, 1).text, ".lock");
    assert_int_equal(io_disk_unlink(rig->io, lock.text), 0);
    assert_int_equal(io_disk_mkdir(rig->io, lock.text), 0);
    enum { CLOSED, LOADING, LOADED };
    for (uint32_t when = CLOSED; when <= LOADED; when++) {
        write_log(rig, 0, old_id, OLD_RECORDS);
        start(rig, 0, DIRS);
        rig_crash(rig);
        start(rig, 0, DIRS);
        if (when == LOADING) (void)logs_turn(rig->logs);
        if (when == LOADED) rig_settle(rig);
        assert_int_equal(open_log(rig, new_id, 1, &log), -EISDIR);
        assert_int_equal(strays(rig, 0), when + 1);
        rig_stop(rig);
    }
    assert_int_equal(io_disk_rmdir(rig->io, lock.text), 0);
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
}

static void rename_in(struct rig *rig, uint32_t index, const char *from, const char *to)
{
    struct disk_path dir = dir_path(rig, index);
    assert_int_equal(
        io_disk_rename(rig->io, disk_join(dir.text, from).text, disk_join(dir.text, to).text), 0);
}

static void the_replica_is_missing(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 0, old_id, OLD_RECORDS);
    write_log(rig, 1, new_id, NEW_RECORDS);
    rename_in(rig, 1, "t-0", "../away");
    start(rig, 0, DIRS);
    rig_stop(rig); /* Before the metadata is known. */
    for (int run = 0; run < 2; run++) {
        start(rig, 0, DIRS);
        assert_int_equal(open_log(rig, new_id, 1, &log), LOG_E_DAMAGED);
        assert_non_null(strstr(rig->said, "b/t-0\" is missing"));
        assert_int_equal(strays(rig, 0), 1);
        rig_stop(rig);
    }
    rename_in(rig, 1, "../away", "t-0");
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
    assert_int_equal(log_high_watermark(log), NEW_RECORDS);
}

static void a_replica_that_the_operator_moved_is_not_missing(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 1, new_id, NEW_RECORDS);
    rename_in(rig, 1, "t-0", "../a/t-0");
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
    logs_remove(rig->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    rig_settle(rig);
    rig_stop(rig);
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, old_id, 1, &log), LOG_OK);
}

/* After a crash between the two renames of a move. */
static void the_replica_is_a_future_replica(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 0, old_id, OLD_RECORDS);
    write_log(rig, 1, new_id, NEW_RECORDS);
    rename_in(rig, 1, "t-0", "t-0.0123456789abcdef0123456789abcdef-future");
    start(rig, 0, DIRS);
    assert_int_equal(open_log(rig, new_id, 1, &log), LOG_OK);
    assert_int_equal(rig_read_all(rig, log, 0), NEW_RECORDS);
    assert_int_equal(strays(rig, 0), 1);
}

static void a_log_that_was_recovered_without_a_topic_id_gets_one(void **state)
{
    struct rig *rig = *state;
    struct log *log = NULL;
    write_log(rig, 0, old_id, OLD_RECORDS);
    start(rig, 0, 1);
    assert_int_equal(open_log(rig, old_id, 0, &log), LOG_OK);
    rig_fill(rig, log, 1, 100);
    rig_crash(rig);
    struct disk_path metadata = disk_join(dir_path(rig, 0).text, "t-0/partition.metadata");
    assert_int_equal(disk_write_synced(rig->io, metadata.text, VIEW_EMPTY), 0);
    start(rig, 0, 1);
    log = logs_find(rig->logs, VIEW("t"), 0);
    for (int i = 0; i < 10000 && log_open(log) == LOG_LATER; i++)
        rig_turn(rig);
    rig_settle(rig);
    log->holds++; /* As a job does. */
    assert_int_equal(open_log(rig, old_id, 0, &log), LOG_OK);
    log->holds--;
    assert_int_equal(log_end_assigned(log), OLD_RECORDS + 1);
    rig_stop(rig);
    start(rig, 0, 1);
    assert_int_equal(open_log(rig, new_id, 0, &log), LOG_OK);
    assert_int_equal(log_end_assigned(log), 0);
    assert_int_equal(strays(rig, 0), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, rig_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_first_copy_has_the_topic_id),
        TEST(a_later_copy_has_the_topic_id),
        TEST(no_copy_has_the_topic_id),
        TEST(copies_that_may_be_of_one_topic_stay_offline),
        TEST(only_the_first_copy_was_synced),
        TEST(only_a_later_copy_was_synced),
        TEST(the_replica_is_in_an_offline_log_directory),
        TEST(the_replica_is_missing),
        TEST(a_log_that_was_recovered_without_a_topic_id_gets_one),
        TEST(a_replica_that_the_operator_moved_is_not_missing),
        TEST(the_replica_is_a_future_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
