/* commit_test.c - what an acknowledgement waits for, on a simulated disk: the pace of commits, the
 * background commit, and segments that are closed before their sync. */
#include "test/storage/rig/journal.h"

#include "log/directory/activity.h"
#include "log/directory/commit.h"
#include "log/directory/pace.h"
#include "log/partition/journaling.h"
#include "log/partition/segment_list.h"
#include "log/segment/file_cache.h"

#define PARTITIONS 20
#define FILES_MAX  8U

static struct log *logs[PARTITIONS];

static void append_to(const struct fixture *f, struct log *log, uint32_t value_bytes)
{
    struct rig_batch batch = {.count = 1, .value_bytes = value_bytes};
    struct log_appended out;
    struct buf *buf = rig_batch(f->run.rig, &batch);
    if (buf != NULL) (void)rig_append_buf(log, buf, &out);
}

static void append_to_all(struct fixture *f)
{
    for (size_t i = 0; i < PARTITIONS; i++)
        append_to(f, logs[i], SMALL_BYTES);
    settle(&f->run);
}

/* Each partition has one flushed record. The journal, if any, is empty and has 2 MiB. */
static struct fixture *partitions_new(bool journal, uint32_t files_max)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    sim_world_set_journaled(f->world);
    f->model.automatic = journal;
    fixture_attach(f, sim_node_new(f->world, "n"));
    struct rig *rig = f->run.rig;
    format(rig);
    assert_true(start(&f->run) && open_log(&f->run, true));
    rig->logs->options.open_files_max = files_max;
    log_files_resize(rig->logs);
    do
        append_settled(f, 1, SMALL_BYTES);
    while (journal && f->run.log->directory->journal == NULL);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct logs_replica replica = {
            .topic = VIEW("u"), .partition = i, .config = &rig->config, .is_new = true};
        assert_int_equal(logs_replica(rig->logs, &replica, &logs[i]), LOG_OK);
    }
    append_to_all(f);
    checkpoint(f);
    return f;
}

/* Every record that is durable now is there after each kind of crash. */
static void expect_durable_records(const struct fixture *f, uint64_t choice)
{
    const enum sim_crash kinds[] = {SIM_CRASH_WORST, SIM_CRASH_RANDOM};
    for (size_t k = 0; k < ARRAY_SIZE(kinds); k++) {
        struct fixture *cut = crash_as(f, kinds[k], choice);
        struct rig *rig = cut->run.rig;
        assert_true(start(&cut->run));
        for (int32_t i = 0; i < PARTITIONS; i++) {
            struct logs_replica replica = {
                .topic = VIEW("u"), .partition = i, .config = &rig->config};
            struct log *log = NULL;
            assert_int_equal(logs_replica(rig->logs, &replica, &log), LOG_OK);
            while (log_open(log) == LOG_LATER)
                rig_turn(rig);
            assert_true(log_is_ready(log));
            assert_true(log_end_assigned(log) >= logs[i]->durable);
        }
        fixture_free(cut);
    }
}

static void turn_for(const struct fixture *f, int64_t ms)
{
    struct rig *rig = f->run.rig;
    for (int64_t until_ms = io_now_ms(rig->io) + ms; io_now_ms(rig->io) < until_ms;)
        rig_turn(rig);
}

/* ---- pace ------------------------------------------------------------------------------------ */

#define SYNC_MS       INT64_C(40)
#define ROUND_TRIP_MS 3

/* It appends a round trip after its previous append has become durable. */
struct follower {
    struct logs_feed feed;
    struct log *log;
    int64_t response_ms; /* 0: it waits for its sync. */
    int64_t rounds;
};

static void follower_turn(const struct fixture *f, struct follower *follower)
{
    int64_t now_ms = io_now_ms(f->run.rig->io);
    if (log_end_durable(follower->log) < log_end_assigned(follower->log)) return;
    if (follower->response_ms == 0) follower->response_ms = now_ms + ROUND_TRIP_MS;
    if (now_ms < follower->response_ms) return;
    append_to(f, follower->log, SMALL_BYTES);
    logs_feed_delivered(f->run.rig->logs, &follower->feed, ROUND_TRIP_MS);
    follower->response_ms = 0;
    follower->rounds++;
}

/* The node leads one partition, whose producer never pauses, and follows two other nodes. */
static void a_follower_waits_for_one_sync_per_fetch(void **state)
{
    (void)state;
    for (int journal = 0; journal < 2; journal++) {
        struct fixture *f = partitions_new(journal, 0);
        struct rig *rig = f->run.rig;
        struct follower followers[] = {{.log = logs[1]}, {.log = logs[2]}};
        followers[1].response_ms = io_now_ms(rig->io) + SYNC_MS / 2;
        sim_node_slow_disk(f->run.node, 0, SYNC_MS);
        for (size_t i = 0; i < ARRAY_SIZE(followers); i++)
            list_init(&followers[i].feed.link);
        int64_t until_ms = io_now_ms(rig->io) + 50 * SYNC_MS;
        for (int64_t next_ms = 0, now_ms = 0; (now_ms = io_now_ms(rig->io)) < until_ms;) {
            if (now_ms >= next_ms) {
                append_to(f, logs[0], SMALL_BYTES);
                next_ms = now_ms + SYNC_MS / 4;
            }
            for (size_t i = 0; i < ARRAY_SIZE(followers); i++)
                follower_turn(f, &followers[i]);
            io_turn(rig->io, MIN(logs_turn(rig->logs), now_ms + 1));
        }
        for (size_t i = 0; i < ARRAY_SIZE(followers); i++)
            assert_in_range(followers[i].rounds, 38, 50);
        expect_durable_records(f, 1);

        /* The leaders have fallen silent, which delays one commit. */
        turn_for(f, 4 * SYNC_MS);
        assert_int_equal(log_end_durable(logs[0]), log_end_assigned(logs[0]));
        fixture_free(f);
    }
}

#define IN_FLIGHT 5

/* The producer sends a batch `delay_ms` after each acknowledgement, and at most one in each
 * millisecond. Returns how many batches become durable in the time of 100 syncs. */
static int64_t produce_with_a_window(struct fixture *f, int64_t delay_ms)
{
    struct rig *rig = f->run.rig;
    int64_t began = log_end_durable(logs[0]), acknowledged = began, due_ms[IN_FLIGHT] = {0};
    int64_t until_ms = io_now_ms(rig->io) + 100 * SYNC_MS;
    for (int64_t now_ms = 0, sent_ms = 0; (now_ms = io_now_ms(rig->io)) < until_ms;) {
        for (; acknowledged < log_end_durable(logs[0]); acknowledged++)
            due_ms[acknowledged % IN_FLIGHT] = now_ms + delay_ms;
        int64_t next = log_end_assigned(logs[0]);
        if (next < acknowledged + IN_FLIGHT && now_ms >= due_ms[next % IN_FLIGHT] &&
            now_ms > sent_ms) {
            append_to(f, logs[0], SMALL_BYTES);
            sent_ms = now_ms;
        }
        io_turn(rig->io, MIN(logs_turn(rig->logs), now_ms + 1));
    }
    rig_settle(rig);
    return acknowledged - began;
}

static struct fixture *slow_partitions_new(bool journal)
{
    struct fixture *f = partitions_new(journal, 0);
    sim_node_slow_disk(f->run.node, 0, SYNC_MS);
    logs[0]->directory->device->latency_us = SYNC_MS * 1000;
    return f;
}

/* In two groups, the batches would need two syncs each, and 250 would become durable. */
static void the_batches_that_a_producer_has_in_flight_share_a_sync(void **state)
{
    (void)state;
    for (int journal = 0; journal < 2; journal++) {
        struct fixture *f = slow_partitions_new(journal);
        assert_in_range(produce_with_a_window(f, 1), 380, 500);
        expect_durable_records(f, 1);
        fixture_free(f);
    }
}

static void commits_stop_waiting_for_a_producer_that_is_late(void **state)
{
    (void)state;
    struct fixture *f = slow_partitions_new(true);
    const struct released_writers *writers = &logs[0]->directory->writers;
    assert_true(produce_with_a_window(f, 1) >= 380);
    for (int i = 0; i < 10; i++) {
        turn_for(f, 3 * SYNC_MS);
        append_to(f, logs[0], SMALL_BYTES);
        append_to(f, logs[0], SMALL_BYTES);
        rig_settle(f->run.rig);
    }
    append_to(f, logs[0], SMALL_BYTES);
    assert_int_equal(writers->awaited, 1);
    assert_false(released_writers_are_due(writers, false, f->run.rig->io));
    rig_settle(f->run.rig);
    assert_true(produce_with_a_window(f, 1) >= 380);
    fixture_free(f);
}

/* ---- the background commit ------------------------------------------------------------------- */

static void stall_syncs_of(const struct fixture *f, const char *path)
{
    struct sim_fault fault = {
        .kind = SIM_FAULT_STALL, .calls = SIM_CALL_SYNC, .under = path, .stall_ms = 5000};
    sim_node_fault(f->run.node, &fault);
}

static void a_hung_checkpoint_delays_no_write_and_is_seen(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(true, 0);
    struct rig *rig = f->run.rig;
    append_to(f, logs[0], SMALL_BYTES);
    rig_settle(rig);
    stall_syncs_of(f, "/tmp/d/u-0");
    int64_t began_ms = io_now_ms(rig->io);
    logs[0]->directory->commit_wanted = true;
    turn_for(f, 100);
    append_to(f, logs[0], SMALL_BYTES);
    append_to(f, logs[1], LARGE_BYTES);
    turn_for(f, 100);
    assert_int_equal(log_end_durable(logs[0]), 3);
    assert_int_equal(log_end_durable(logs[1]), 2);
    assert_int_equal(logs[0]->flushed, 1);
    assert_in_range(logs_dir_sync_started_ms(rig->logs, 0), began_ms, began_ms + 1);
    expect_durable_records(f, 1);
    fixture_free(f);
}

static void a_failed_checkpoint_frees_no_entry(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(true, 0);
    append_to_all(f);
    f->run.trouble = true;
    sim_node_fault(f->run.node, &(struct sim_fault){
                                    .calls = SIM_CALL_SYNC, .under = "/tmp/d/u-7", .error = -EIO});
    logs[0]->directory->commit_wanted = true;
    turn_for(f, 1000);
    expect_said(f, "is offline: could not sync");
    expect_durable_records(f, 1);
    fixture_free(f);
}

static void a_roll_waits_only_for_its_own_segment(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(true, 0);
    append_to_all(f);
    struct log *log = logs[PARTITIONS - 1];
    append_to(f, log, SMALL_BYTES);
    rig_settle(f->run.rig);
    sim_node_slow_disk(f->run.node, 0, SYNC_MS);
    assert_int_equal(log_roll(log), LOG_OK);
    append_to(f, log, SMALL_BYTES);
    while (log_end_durable(log) < 4) {
        rig_turn(f->run.rig);
        expect_durable_records(f, 1);
    }
    int unflushed = 0;
    for (size_t i = 0; i < PARTITIONS; i++)
        unflushed += logs[i]->flushed < logs[i]->durable;
    assert_true(unflushed >= PARTITIONS / 2);
    rig_settle(f->run.rig);
    assert_true(log->segments[0]->sealed);
    expect_durable_records(f, 1);
    fixture_free(f);
}

/* ---- segments that are closed before their sync ---------------------------------------------- */

static struct segment *closed_segment(void)
{
    for (size_t i = 0; i < PARTITIONS; i++)
        if (logs[i]->segments[0]->file == NULL) return logs[i]->segments[0];
    fail();
    return NULL;
}

static void the_journal_serves_more_partitions_than_may_be_open(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(true, FILES_MAX);
    for (int round = 0; round < 3; round++)
        append_to_all(f);
    assert_in_range(f->run.rig->logs->files->count, 1, FILES_MAX);
    for (size_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(logs[i]->flushed, 1);
        assert_int_equal(log_end_durable(logs[i]), 4);
    }
    expect_durable_records(f, 1);
    checkpoint(f);
    assert_true(list_empty(&logs[0]->directory->journal->segments));
    assert_int_equal(f->run.rig->logs->files->dirty, 0);
    expect_durable_records(f, 1);
    fixture_free(f);
}

/* A checkpoint, a large write and a roll each sync the segment through a new descriptor. */
static void a_write_back_error_of_a_closed_segment_is_not_lost(void **state)
{
    (void)state;
    for (int how = 0; how < 3; how++) {
        struct fixture *f = partitions_new(true, FILES_MAX);
        append_to_all(f);
        struct log *log = closed_segment()->log;
        char path[64];
        (void)snprintf(path, sizeof(path), "/tmp/d/u-%d/00000000000000000000.log", log->partition);
        sim_node_fail_writeback(f->run.node, path);
        if (how == 0) log->directory->commit_wanted = true;
        if (how == 2) assert_int_equal(log_roll(log), LOG_OK);
        append_to(f, log, how == 1 ? LARGE_BYTES : SMALL_BYTES);
        turn_for(f, 1000);
        expect_said(f, "is offline: could not sync the segments");
        assert_int_equal(log->flushed, 1);
        expect_durable_records(f, 1);
        fixture_free(f);
    }
}

/* The journal's descriptor reports an error only once, and here to the direct commit. */
static void a_checkpoint_does_not_miss_the_error_of_an_unfinished_commit(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(true, FILES_MAX);
    for (size_t i = 1; i < PARTITIONS; i++)
        append_to(f, logs[i], SMALL_BYTES);
    settle(&f->run);
    struct log *closed[PARTITIONS] = {0};
    for (size_t i = 1, count = 0; i < PARTITIONS; i++)
        if (log_journal_was_closed(logs[i]->segments[0])) closed[count++] = logs[i];
    assert_non_null(closed[1]);
    sim_node_fail_writeback(f->run.node, segment_path(closed[0]->segments[0]).text);
    stall_syncs_of(f, "/tmp/d/u-0/");
    struct log_directory *directory = logs[0]->directory;
    directory->commit->retry_ms = io_now_ms(f->run.rig->io) + 50; /* Both writes join one commit. */
    append_to(f, logs[0], LARGE_BYTES);
    append_to(f, closed[1], LARGE_BYTES);
    while (!directory->commit->running || directory->commit->closed_op.in_flight)
        rig_turn(f->run.rig);
    assert_true(directory->commit->files_op.in_flight);
    assert_int_equal(directory->commit->closed_op.result, -EIO);
    directory->commit_wanted = true;
    turn_for(f, 6000);
    expect_said(f, "is offline: could not sync the segments");
    assert_int_equal(closed[0]->flushed, 1);
    expect_durable_records(f, 1);
    fixture_free(f);
}

/* Appends of both kinds, with a checkpoint among them. False: the fault was not reached. */
static bool write_with_fault(struct sim_fault fault)
{
    struct fixture *f = partitions_new(true, FILES_MAX);
    append_to_all(f);
    f->run.trouble = true;
    uint64_t failures = io_counts(f->run.rig->io).failures;
    sim_node_fault(f->run.node, &fault);
    closed_segment()->log->directory->commit_wanted = true;
    append_to(f, closed_segment()->log, LARGE_BYTES);
    for (size_t i = 0; i < PARTITIONS; i += 3)
        append_to(f, logs[i], SMALL_BYTES);
    settle(&f->run);
    bool struck = dead(&f->run) || io_counts(f->run.rig->io).failures > failures;
    for (size_t i = 0; i < PARTITIONS && fault.error == -EMFILE; i++)
        assert_int_equal(log_end_durable(logs[i]), log_end_assigned(logs[i]));
    expect_durable_records(f, fault.nth);
    fixture_free(f);
    return struck;
}

static void closed_segments_survive_a_fault_at_every_call(void **state)
{
    (void)state;
    const struct sim_fault faults[] = {
        {.kind = SIM_FAULT_CRASH},
        {.error = -EIO, .calls = SIM_CALL_SYNC},
        {.error = -EMFILE, .calls = SIM_CALL_OPEN},
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct sim_fault fault = faults[i];
        for (fault.nth = 1; write_with_fault(fault);)
            fault.nth++;
        assert_true(fault.nth > PARTITIONS / 2);
    }
}

/* Every commit takes 200 ms of simulated time, and the limit of unsynced data is 4 MiB. */
static void a_producer_that_outruns_the_disk_is_slowed_evenly(void **state)
{
    (void)state;
    struct fixture *f = partitions_new(false, 0);
    struct rig *rig = f->run.rig;
    rig->config.segment_bytes = 64U << 20;
    log_configure(logs[0], &rig->config);
    sim_node_slow_disk(f->run.node, 0, 200);
    int64_t steady_ms = io_now_ms(rig->io) + 1200, appended_ms = steady_ms, longest_wait_ms = 0;
    uint64_t steady_bytes = 0;
    while (io_now_ms(rig->io) < steady_ms + 1000) {
        struct log_appended out;
        struct rig_batch batch = {.count = 1, .value_bytes = 40000};
        int result = rig_append_buf(logs[0], rig_batch(rig, &batch), &out);
        if (result == LOG_E_BUSY) {
            io_turn(rig->io, logs_turn(rig->logs));
            continue;
        }
        assert_int_equal(result, LOG_OK);
        if (io_now_ms(rig->io) < steady_ms) continue;
        longest_wait_ms = MAX(longest_wait_ms, io_now_ms(rig->io) - appended_ms);
        appended_ms = io_now_ms(rig->io);
        steady_bytes += batch.value_bytes;
    }
    assert_in_range(longest_wait_ms, 1, 40);
    assert_in_range(steady_bytes, 9U << 20, 11U << 20); /* Half of the limit for each commit. */
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_waits_for_one_sync_per_fetch),
        cmocka_unit_test(the_batches_that_a_producer_has_in_flight_share_a_sync),
        cmocka_unit_test(commits_stop_waiting_for_a_producer_that_is_late),
        cmocka_unit_test(a_hung_checkpoint_delays_no_write_and_is_seen),
        cmocka_unit_test(a_producer_that_outruns_the_disk_is_slowed_evenly),
        cmocka_unit_test(a_failed_checkpoint_frees_no_entry),
        cmocka_unit_test(a_roll_waits_only_for_its_own_segment),
        cmocka_unit_test(the_journal_serves_more_partitions_than_may_be_open),
        cmocka_unit_test(a_write_back_error_of_a_closed_segment_is_not_lost),
        cmocka_unit_test(a_checkpoint_does_not_miss_the_error_of_an_unfinished_commit),
        cmocka_unit_test(closed_segments_survive_a_fault_at_every_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
