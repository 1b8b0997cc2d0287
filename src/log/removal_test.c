/* removal_test.c - records are deleted only on request or on proof; the others are kept. */
#include <glob.h>

#include "log/format/sync_marker.h"
#include "log/log_missing_head.h"
#include "log/log_removal.h"
#include "log/partition/partition.h"
#include "log/replica/copy_room.h"
#include "log/replica/strays.h"
#include "log/retention/retention.h"
#include "test/storage/rig/rig.h"

#define SEGMENT_0  "00000000000000000000.log"
#define SEGMENT_10 "00000000000000000010.log"
#define SEGMENT_20 "00000000000000000020.log"

/* Three segments of ten batches, each of 100 bytes and one record. */
static struct log *three_segments(struct rig *rig)
{
    rig->config.segment_bytes = 1000;
    struct log *log = rig_log(rig);
    rig_fill(rig, log, 30, 100);
    return log;
}

/* The only path that matches the pattern below the log directory; empty if there is none. */
static struct disk_path find(const struct rig *rig, const char *pattern)
{
    glob_t found;
    if (glob(disk_join(rig->dir, pattern).text, 0, NULL, &found) != 0)
        return (struct disk_path){""};
    assert_int_equal(found.gl_pathc, 1);
    struct disk_path path = disk_path_of(found.gl_pathv[0]);
    globfree(&found);
    return path;
}

static void expect_kept(struct rig *rig, const char *name, struct view expected)
{
    struct disk_bytes kept;
    struct disk_path path = find(rig, disk_join("t-0.*-stray", name).text);
    assert_int_equal(disk_read_whole(rig->io, &rig->mem, path.text, 1U << 20, &kept), 0);
    assert_int_equal(kept.size_bytes, expected.size);
    assert_memory_equal(kept.data, expected.data, expected.size);
    disk_free(&rig->mem, &kept);
}

static void put_file(struct rig *rig, const char *name, struct view bytes)
{
    assert_int_equal(disk_write_synced(rig->io, disk_join(rig->dir, name).text, bytes), 0);
}

static void task_done(struct log_task *task)
{
    task->done = NULL;
}

static void truncate_to(struct rig *rig, struct log *log, int64_t offset)
{
    struct log_task task = {.done = task_done};
    log_truncate(log, offset, &task);
    for (int i = 0; i < 10000 && task.done != NULL; i++)
        rig_turn(rig);
    assert_int_equal(task.result, LOG_OK);
    assert_int_equal(log_end_assigned(log), offset);
}

static void truncation_deletes_uncommitted_records(void **state)
{
    struct rig *rig = *state;
    struct log *log = three_segments(rig);
    log_set_high_watermark(log, 15);
    truncate_to(rig, log, 15);
    assert_string_equal(find(rig, "*-stray").text, "");
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_UNCOMMITTED), 1);
}

static void truncation_keeps_committed_records(void **state)
{
    struct rig *rig = *state;
    struct log *log = three_segments(rig);
    struct disk_bytes middle = rig_file(rig, SEGMENT_10), last = rig_file(rig, SEGMENT_20);
    log_set_high_watermark(log, 16);
    truncate_to(rig, log, 15);
    expect_kept(rig, "00000000000000000015.log", view_of(middle.data + 500, 500));
    expect_kept(rig, SEGMENT_20, view_of(last.data, 1000));
    assert_non_null(strstr(rig->said, "partition t-0: set offsets 15 to 29 aside in"));
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_DIVERGED), 1);
    assert_int_equal(rig_read_all(rig, log, 0), 15);

    truncate_to(rig, log, 12); /* A second directory; the first is unchanged. */
    expect_kept(rig, "00000000000000000012.log", view_of(middle.data + 200, 300));
    expect_kept(rig, "00000000000000000015.log", view_of(middle.data + 500, 500));
    disk_free(&rig->mem, &middle);
    disk_free(&rig->mem, &last);
}

/* Without a recovery point, nothing says that these records were ever synced. */
static void recovery_keeps_the_batches_after_a_corrupt_one(void **state)
{
    struct rig *rig = *state;
    three_segments(rig);
    rig_crash(rig);
    struct disk_bytes middle = rig_file(rig, SEGMENT_10), last = rig_file(rig, SEGMENT_20);
    assert_int_equal(sync_marker_remove(rig->io, rig->dir), 0); /* As after a crash of Kafka. */
    middle.data[509] ^= 0x10; /* The length, so that the batch looks incomplete. */
    put_file(rig, "t-0/" SEGMENT_10, view_of(middle.data, 1000));
    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 15);
    expect_kept(rig, "00000000000000000015.corrupt", view_of(middle.data + 500, 100));
    expect_kept(rig, "00000000000000000016.log", view_of(middle.data + 600, 400));
    expect_kept(rig, SEGMENT_20, view_of(last.data, 1000));
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_DAMAGED), 1);
    disk_free(&rig->mem, &middle);
    disk_free(&rig->mem, &last);
}

static void recovery_deletes_a_torn_write(void **state)
{
    struct rig *rig = *state;
    three_segments(rig);
    rig_crash(rig);
    assert_int_equal(truncate(find(rig, "t-0/" SEGMENT_20).text, 970), 0);
    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 29);
    assert_string_equal(find(rig, "*-stray").text, "");
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_TORN_WRITE), 1);
}

/* An operator has put an older directory in the place of one whose log start offset was 500. */
static void segments_below_a_checkpointed_start_are_kept(void **state)
{
    struct rig *rig = *state;
    three_segments(rig);
    rig_stop(rig);
    struct disk_bytes first = rig_file(rig, SEGMENT_0);
    put_file(rig, "log-start-offset-checkpoint", VIEW("0\n1\nt 0 500\n"));
    rig_start(rig);
    assert_int_equal(log_start(rig_log(rig)), 500);
    expect_kept(rig, SEGMENT_0, view_of(first.data, 1000));
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_UNVERIFIED), 1);
    disk_free(&rig->mem, &first);
}

static void run_retention(struct rig *rig, struct log *log)
{
    for (int i = 0; i < 1000 && log_retention_run(log) == LOG_LATER; i++)
        rig_turn(rig);
    rig_settle(rig);
}

static void deleted_segments_are_counted_by_reason(void **state)
{
    struct rig *rig = *state;
    rig->config.retention_ms = -1;
    struct log *log = three_segments(rig);
    log_set_high_watermark(log, 30);
    assert_int_equal(log_delete_records(log, 10), LOG_OK);
    run_retention(rig, log);
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_LOG_START), 1);
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_RETENTION), 0);
    rig->config.retention_bytes = 1000;
    log_configure(log, &rig->config);
    run_retention(rig, log);
    assert_int_equal(log_start(log), 20);
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_RETENTION), 1);
}

static int find_replica(struct rig *rig, struct uuid topic_id, struct log **out)
{
    struct logs_replica replica = {
        .topic = VIEW("t"), .topic_id = topic_id, .directory = LOG_DIRECTORY_ANY};
    return logs_replica(rig->logs, &replica, out);
}

/* Retention on a full disk has deleted a segment without storing the new log start offset. After a
 * crash, the node recovers the log, and stops before it knows the topic's config. */
static void an_interrupted_start_does_not_turn_retention_into_a_loss(void **state)
{
    struct rig *rig = *state;
    (void)three_segments(rig);
    rig_stop(rig);
    rig_start(rig);
    rig_fill(rig, rig_log(rig), 1, 100);
    rig_crash(rig);
    assert_int_equal(io_disk_unlink(rig->io, find(rig, "t-0/" SEGMENT_0).text), 0);
    assert_int_equal(io_disk_unlink(rig->io, find(rig, "t-0/*00.index").text), 0);
    assert_int_equal(io_disk_unlink(rig->io, find(rig, "t-0/*00.timeindex").text), 0);
    rig_start(rig);
    while (log_open(logs_find(rig->logs, VIEW("t"), 0)) == LOG_LATER)
        rig_turn(rig);
    rig_stop(rig);
    for (int start = 0; start < 2; start++) {
        if (start > 0) rig_stop(rig);
        rig_start(rig);
        struct log *log = rig_log(rig);
        assert_int_equal(log_require_head(log), LOG_OK);
        assert_true(log_may_lack_head(log));
        assert_int_equal(log->directory->clean, start > 0);
    }
}

static void an_unassigned_partition_does_not_return_empty(void **state)
{
    struct rig *rig = *state;
    struct log *log = three_segments(rig);
    struct uuid topic_id = log->topic_id;
    logs_remove(rig->logs, log, LOG_REMOVAL_UNASSIGNED, NULL);
    rig_stop(rig);
    rig_start(rig);
    assert_int_equal(find_replica(rig, topic_id, &log), LOG_E_DAMAGED);
    assert_non_null(strstr(rig->said, "dohle repair t 0 --put-back"));
    assert_int_equal(find_replica(rig, (struct uuid){{7}}, &log), LOG_OK); /* Another topic. */
    rig_stop(rig);
    assert_int_equal(rename(find(rig, "t-0.*-stray").text, disk_join(rig->dir, "t-0").text), 0);
    rig_start(rig);
    assert_int_equal(rig_read_all(rig, rig_log(rig), 0), 30);
}

static void make_future(struct rig *rig, const char *name)
{
    assert_int_equal(rename(disk_join(rig->dir, "t-0").text, disk_join(rig->dir, name).text), 0);
}

/* The disk of the move's source was replaced. */
static void a_future_replica_without_its_source_is_kept(void **state)
{
    struct rig *rig = *state;
    three_segments(rig);
    rig_stop(rig);
    struct disk_bytes first = rig_file(rig, SEGMENT_0);
    make_future(rig, "t-0.00000000000000000000000000000001-future");
    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 0);
    rig_settle(rig);
    expect_kept(rig, SEGMENT_0, view_of(first.data, 1000));
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_UNVERIFIED), 1);
    disk_free(&rig->mem, &first);
}

/* A partition without records has no directory, but the destination of its move has. */
static void an_empty_future_replica_is_not_kept(void **state)
{
    struct rig *rig = *state;
    rig_stop(rig);
    struct disk_path future = disk_join(rig->dir, "t-0.00000000000000000000000000000001-future");
    assert_int_equal(io_disk_mkdir(rig->io, future.text), 0);
    rig_start(rig);
    assert_int_equal(log_end_assigned(rig_log(rig)), 0);
    rig_settle(rig);
    assert_string_equal(find(rig, "t-0.*-future").text, "");
    assert_string_equal(find(rig, "t-0.*-stray").text, "");
    assert_int_equal(logs_removal_count(rig->logs, LOG_REMOVAL_UNVERIFIED), 0);
}

static void a_second_future_replica_is_kept(void **state)
{
    struct rig *rig = *state;
    three_segments(rig);
    rig_stop(rig);
    make_future(rig, "t-0.00000000000000000000000000000001-future");
    struct disk_path second = disk_join(rig->dir, "t-0.00000000000000000000000000000002-future");
    assert_int_equal(io_disk_mkdir(rig->io, second.text), 0);
    rig_start(rig);
    rig_settle(rig);
    assert_string_not_equal(find(rig, "t-0.*-future").text, "");
    assert_string_not_equal(find(rig, "t-0.*-stray").text, "");
}

static enum log_stray_verdict unclaimed(void *context, const struct log_stray *copy, bool full)
{
    *(struct uuid *)context = copy->topic_id;
    return LOG_STRAY_UNCLAIMED;
}

static void a_previous_copy_stays_if_its_topic_is_unknown(void **state)
{
    struct rig *rig = *state;
    struct log *log = three_segments(rig);
    struct uuid topic_id = log->topic_id, judged = {{0}};
    logs_replace(rig->logs, log, LOG_REMOVAL_OUTDATED);
    rig_stop(rig);
    rig_start(rig);
    assert_false(logs_outdated_review(rig->logs, unclaimed, &judged));
    assert_true(uuid_equal(judged, topic_id));
    rig_settle(rig);
    assert_string_not_equal(find(rig, "t-0.*-stray/" SEGMENT_20).text, "");
}

static void a_previous_copy_is_deleted_with_its_topic(void **state)
{
    struct rig *rig = *state;
    logs_replace(rig->logs, three_segments(rig), LOG_REMOVAL_OUTDATED);
    rig_settle(rig);
    assert_string_not_equal(find(rig, "t-0.*-stray").text, "");
    logs_remove(rig->logs, rig_log(rig), LOG_REMOVAL_TOPIC_DELETED, NULL);
    for (int i = 0; i < 10000 && find(rig, "t-0.*-stray").text[0] != '\0'; i++)
        rig_turn(rig);
    assert_string_equal(find(rig, "t-0.*-stray").text, "");
}

static void a_previous_copy_stays_under_a_disk_limit(void **state)
{
    struct rig *rig = *state;
    rig->logs->space.max = INT32_MAX;
    logs_replace(rig->logs, three_segments(rig), LOG_REMOVAL_OUTDATED);
    rig_settle(rig);
    assert_string_not_equal(find(rig, "t-0.*-stray/" SEGMENT_20).text, "");
    assert_true(log_has_replaced_copy(rig_log(rig)));
}

/* A quota or the released ballast can make a full file system report free space. */
static void a_full_directory_has_no_room_for_a_copy(void **state)
{
    struct rig *rig = *state;
    struct log *log = three_segments(rig);
    assert_true(copy_room_on_disk(log, 0));
    rig->logs->disk_full(log->directory);
    assert_false(copy_room_on_disk(log, 0));
    for (int i = 0; i < 10000 && log->directory->full; i++)
        rig_turn(rig);
    assert_true(copy_room_on_disk(log, 0));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_open, rig_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(truncation_deletes_uncommitted_records),
        TEST(truncation_keeps_committed_records),
        TEST(recovery_keeps_the_batches_after_a_corrupt_one),
        TEST(recovery_deletes_a_torn_write),
        TEST(segments_below_a_checkpointed_start_are_kept),
        TEST(deleted_segments_are_counted_by_reason),
        TEST(an_interrupted_start_does_not_turn_retention_into_a_loss),
        TEST(an_unassigned_partition_does_not_return_empty),
        TEST(a_future_replica_without_its_source_is_kept),
        TEST(an_empty_future_replica_is_not_kept),
        TEST(a_second_future_replica_is_kept),
        TEST(a_previous_copy_stays_if_its_topic_is_unknown),
        TEST(a_previous_copy_is_deleted_with_its_topic),
        TEST(a_previous_copy_stays_under_a_disk_limit),
        TEST(a_full_directory_has_no_room_for_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
