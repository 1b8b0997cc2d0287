/* remote_test.c - a tiered log on a simulated disk: local retention, exports, restarts from a
 * remote segment and moves, with a power cut in each of their disk calls. */
#include "log/format/checkpoint.h"
#include "log/format/names.h"
#include "log/format/verified_offset.h"
#include "log/log_remote.h"
#include "log/partition/epochs_flush.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/retention/retention.h"
#include "test/storage/rig/jobs.h"

#define PRODUCER 7
#define END      12

/* Segments at 0, 4, 8 and an empty one at END, each in its own leader epoch. A transaction is open
 * from offset 1 and aborted at 9. */
static struct jobs *tiered_log(uint64_t seed)
{
    struct jobs *jobs = jobs_new(seed, LOG_ACK_SYNC, false);
    jobs->rig->config.remote_storage = true;
    jobs->rig->config.local_retention_bytes = 0;
    log_configure(jobs->log, &jobs->rig->config);
    for (int64_t offset = 0; offset < END; offset++) {
        enum entry_kind kind = offset == 1 ? TRANSACTIONAL : offset == 9 ? ABORT : PLAIN;
        jobs->epoch = (int32_t)offset / 4 * 2;
        jobs_append(jobs,
                    (struct entry){.kind = kind, .producer_id = kind == PLAIN ? 0 : PRODUCER});
        if (offset % 4 == 3) jobs_roll(jobs);
    }
    jobs_commit(jobs);
    jobs_await(jobs, logs_idle(jobs->rig->logs));
    return jobs;
}

static void confirm_copies(struct jobs *jobs, int64_t end)
{
    log_set_remote_end(jobs->log, end);
    jobs_await(jobs, log_recheck_offset(jobs->log) >= 0);
    log_recheck_passed(jobs->log, 0, end);
}

static void drop_local(struct jobs *jobs, int64_t end)
{
    confirm_copies(jobs, end);
    jobs_await(jobs, log_local_start(jobs->log) == end && logs_idle(jobs->rig->logs));
}

static void expect_history(const struct log *log, int64_t start)
{
    assert_int_equal(log_start(log), start);
    assert_true(log_high_watermark(log) >= log_local_start(log));
    for (int64_t offset = start; offset < log_end_assigned(log); offset++)
        assert_int_equal(log_epoch_at(log, offset), offset / 4 * 2);
}

static void exported(struct log_export *export)
{
    (void)export;
}

static int export_segment(struct jobs *jobs, int64_t base, struct log_export *export)
{
    *export = (struct log_export){.log = jobs->log, .base = base, .done = exported};
    log_export_start(export);
    jobs_await(jobs, export->result != LOG_LATER);
    return export->result;
}

static struct disk_path path_of(const struct jobs *jobs, int64_t base, const char *suffix)
{
    return log_path(jobs->log, names_segment_file(base, suffix).text);
}

/* Stop the log, and flip the byte at `at`, or remove the file for -1. */
static void damage(struct jobs *jobs, struct disk_path path, int64_t at)
{
    jobs_stop(jobs);
    sim_node_crash(jobs->node, SIM_CRASH_ALL, 0);
    struct io *io = sim_node_start(jobs->node);
    struct disk_bytes bytes;
    assert_int_equal(disk_read_whole(io, io_mem(io), path.text, 1U << 20, &bytes), 0);
    if (at >= 0) bytes.data[at] ^= 1;
    assert_int_equal(at < 0
                         ? io_disk_unlink(io, path.text)
                         : disk_write_synced(io, path.text, view_of(bytes.data, bytes.size_bytes)),
                     0);
    disk_free(io_mem(io), &bytes);
    sim_node_crash(jobs->node, SIM_CRASH_ALL, 0);
    jobs->rig->io = sim_node_start(jobs->node);
}

static void only_copied_segments_are_deleted(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    jobs->rig->config.retention_bytes = 0;
    log_configure(jobs->log, &jobs->rig->config);
    log_set_remote_end(jobs->log, 3);
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    assert_false(log_oldest_segment_deletable(jobs->log));
    assert_int_equal(log_segments(jobs->log), 4);
    log_set_remote_end(jobs->log, 7);
    assert_true(log_oldest_segment_deletable(jobs->log));
    log_recheck_passed(jobs->log, 0, 7); /* Too early to count. */
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    assert_int_equal(log_recheck_offset(jobs->log), 0);
    log_recheck_passed(jobs->log, 0, 3);
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    assert_int_equal(log_local_start(jobs->log), 0);
    log_recheck_passed(jobs->log, 3, 7);
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    assert_int_equal(log_local_start(jobs->log), 4);
    assert_int_equal(log_recheck_offset(jobs->log), -1);
    struct log_range range;
    assert_int_equal(log_read(jobs->log, &(struct log_read){3, END, 1, true}, &range),
                     LOG_E_REMOTE);
    jobs_delete_records(jobs, 2);
    assert_int_equal(log_read(jobs->log, &(struct log_read){1, END, 1, true}, &range),
                     LOG_E_OUT_OF_RANGE);
    jobs_stop_and_start(jobs);
    expect_history(jobs->log, 2);
    assert_int_equal(log_remote_end(jobs->log), 0);

    jobs->rig->config.remote_storage = false;
    log_configure(jobs->log, &jobs->rig->config);
    expect_history(jobs->log, 4);
    jobs_free(jobs);
}

static void total_retention_applies_without_copying(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    drop_local(jobs, 4);
    jobs->rig->config.remote_copy_disabled = true;
    jobs_retain(jobs, LOG_RETENTION_UNLIMITED);
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    expect_history(jobs->log, 0);
    jobs_retain(jobs, 0);
    jobs_await(jobs, log_start(jobs->log) == END);
    jobs_free(jobs);
}

static void idle_segment_is_rolled(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    assert_int_equal(log_retention_run(jobs->log), LOG_OK);
    assert_int_equal(log_segments(jobs->log), 4); /* Not while others wait for their copy. */
    drop_local(jobs, END);
    jobs_await(jobs, log_segments(jobs->log) == 2);
    assert_int_equal(log_local_start(jobs->log), END);
    jobs_free(jobs);
}

static void disk_limit_spares_the_remote_metadata(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    jobs->rig->config.remote_storage = false;
    const char *const topics[] = {"other", "__remote_log_metadata"};
    for (size_t i = 0; i < ARRAY_SIZE(topics); i++) {
        struct logs_replica replica = {.topic = view_of_string(topics[i]),
                                       .config = &jobs->rig->config,
                                       .directory = LOG_DIRECTORY_ANY,
                                       .is_new = true};
        assert_int_equal(logs_replica(jobs->rig->logs, &replica, &jobs->log), LOG_OK);
        jobs_fill(jobs, 1);
        jobs_roll(jobs);
        jobs_commit(jobs);
        jobs_await(jobs, logs_idle(jobs->rig->logs));
        assert_int_equal(log_segments(jobs->log), 2);
        assert_int_equal(log_oldest_segment_deletable(jobs->log), i == 0);
    }
    jobs_free(jobs);
}

/* Recovery loads a log before its config is known. */
static void recovery_keeps_remote_offsets(void **state)
{
    (void)state;
    for (int tiered = 0; tiered < 2; tiered++) {
        struct jobs *jobs = tiered_log(1);
        struct rig *rig = jobs->rig;
        const char *const paths[] = {rig->dir, rig->other};
        drop_local(jobs, 8);
        sim_node_crash(jobs->node, SIM_CRASH_WORST, 0);
        rig->io = sim_node_start(jobs->node);
        rig->options.paths = paths;
        rig->options.config = LOG_CONFIG_DEFAULT;
        assert_int_equal(logs_open(rig->io, &rig->options, &rig->logs), LOGS_OK);
        jobs->log = logs_find(rig->logs, VIEW("t"), 0);
        jobs_await(jobs, log_open(jobs->log) == LOG_OK);
        jobs_stop(jobs);
        rig->config.remote_storage = tiered;
        jobs_start(jobs);
        expect_history(jobs->log, tiered ? 0 : 8);
        jobs_free(jobs);
    }
}

/* Raising the log start offset instead would delete all remote segments. */
static void lost_epochs_take_the_log_offline(void **state)
{
    (void)state;
    const char *const contents[] = {NULL, "", "0\n0\n", "0\n1\n4 8\n"};
    for (size_t i = 0; i < ARRAY_SIZE(contents); i++) {
        struct jobs *jobs = tiered_log(1);
        struct rig *rig = jobs->rig;
        const char *const paths[] = {rig->dir, rig->other};
        drop_local(jobs, 8);
        struct disk_path epochs = log_path(jobs->log, CHECKPOINT_EPOCHS);
        damage(jobs, contents[i] == NULL ? disk_join(rig->dir, CHECKPOINT_START) : epochs, -1);
        assert_int_equal(contents[i] == NULL
                             ? io_disk_unlink(rig->io, epochs.text)
                             : disk_write_synced(rig->io, epochs.text, view_of_string(contents[i])),
                         0);
        sim_node_crash(jobs->node, SIM_CRASH_ALL, 0);
        rig->io = sim_node_start(jobs->node);
        rig->options.paths = paths;
        assert_int_equal(logs_open(rig->io, &rig->options, &rig->logs), LOGS_OK);
        struct log *log = logs_find(rig->logs, VIEW("t"), 0);
        log_configure(log, &rig->config);
        jobs_await(jobs, log_open(log) != LOG_LATER);
        assert_int_equal(log_open(log), LOG_E_DAMAGED);
        jobs_free(jobs);
    }
}

/* The node stops twice before it learns that the topic is tiered. */
static void rebuilt_epochs_do_not_raise_the_start(void **state)
{
    (void)state;
    for (int clean = 0; clean < 2; clean++) {
        struct jobs *jobs = tiered_log(1);
        struct rig *rig = jobs->rig;
        const char *const paths[] = {rig->dir, rig->other};
        drop_local(jobs, 8);
        damage(jobs, log_path(jobs->log, CHECKPOINT_EPOCHS), -1);
        rig->options.paths = paths;
        for (int run = 0; run < 3; run++) {
            sim_node_crash(jobs->node, SIM_CRASH_ALL, 0);
            rig->io = sim_node_start(jobs->node);
            assert_int_equal(logs_open(rig->io, &rig->options, &rig->logs), LOGS_OK);
            struct log *log = logs_find(rig->logs, VIEW("t"), 0);
            jobs_await(jobs, log_open(log) == LOG_OK);
            assert_int_equal(log_start(log), 0);
            if (!clean) log_epochs_flush(log);
            jobs_turns(jobs, 100);
            if (clean && run == 0) jobs_stop(jobs);
        }
        jobs_free(jobs);
    }
}

/* A slow disk lets the flush see an epoch that began after the deletion was queued. */
static void a_deletion_does_not_store_older_epochs(void **state)
{
    (void)state;
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    struct log *log = jobs->log;
    for (int i = 0; i < 3; i++) {
        jobs_fill(jobs, 2);
        jobs_roll(jobs);
    }
    jobs_commit(jobs);
    jobs_await(jobs, logs_idle(jobs->rig->logs));
    assert_true(log_delete_oldest_segment(log));
    log_epochs_flush(log);
    assert_true(log_delete_oldest_segment(log));
    jobs->epoch = 5;
    jobs_fill(jobs, 1);
    jobs_await(jobs, !log_job_is_running(log, LOG_JOB_RETENTION));
    assert_true(log_epochs_are_flushed(log, log->end));
    struct disk_bytes file = rig_file(jobs->rig, CHECKPOINT_EPOCHS);
    assert_non_null(memmem(file.data, file.size_bytes, "\n5 6\n", 5));
    jobs_free(jobs);
}

/* As jobs_start(), for a log that may have lost something. */
static void start_damaged(struct jobs *jobs)
{
    struct rig *rig = jobs->rig;
    const char *const paths[] = {rig->dir, rig->other};
    rig->options.paths = paths;
    assert_int_equal(logs_open(rig->io, &rig->options, &rig->logs), LOGS_OK);
    jobs->log = logs_find(rig->logs, VIEW("t"), 0);
    log_configure(jobs->log, &rig->config);
    jobs_await(jobs, log_open(jobs->log) == LOG_OK);
}

static void remove_file(struct jobs *jobs, int64_t base, const char *suffix)
{
    assert_int_equal(io_disk_unlink(jobs->rig->io, path_of(jobs, base, suffix).text), 0);
}

/* The start of the transaction that is aborted at offset 9 is known only from the snapshot at 8.
 * Without the index, recovery replays the segment. Returns the snapshot, in `room`. */
static struct view lose_snapshot(struct jobs *jobs, uint8_t room[64], bool with_index)
{
    drop_local(jobs, 8);
    struct view snapshot = sim_node_peek(jobs->node, path_of(jobs, 8, ".snapshot").text);
    assert_in_range(snapshot.size, 20, 64);
    memcpy(room, snapshot.data, snapshot.size);
    if (with_index) remove_file(jobs, 8, ".index");
    if (with_index) remove_file(jobs, 8, ".txnindex");
    damage(jobs, path_of(jobs, 8, ".snapshot"), 12);
    start_damaged(jobs);
    return view_of(room, snapshot.size);
}

static void lost_snapshot_is_remembered(void **state)
{
    (void)state;
    for (int with_index = 0; with_index < 2; with_index++) {
        struct jobs *jobs = tiered_log(1);
        uint8_t room[64];
        (void)lose_snapshot(jobs, room, with_index);
        assert_non_null(strstr(jobs->rig->said, "has no producer snapshot at offset 8"));
        jobs_stop(jobs);
        start_damaged(jobs);
        assert_int_equal(log_lost_snapshot(jobs->log), 8);
        log_set_remote_end(jobs->log, END);
        assert_int_equal(log_remote_end(jobs->log), 0);
        jobs_delete_records(jobs, 8);
        assert_int_equal(log_lost_snapshot(jobs->log), 0);
        assert_int_equal(log_require_complete(jobs->log), LOG_E_DAMAGED); /* If it has a leader. */
        jobs_free(jobs);
    }
}

static void export_needs_the_first_snapshot(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    struct log_export export;
    drop_local(jobs, 4);
    remove_file(jobs, 4, ".snapshot");
    remove_file(jobs, 8, ".snapshot");
    assert_int_equal(export_segment(jobs, 4, &export), LOG_E_BUSY);
    log_export_release(&export);
    assert_int_equal(log_lost_snapshot(jobs->log), 4);
    jobs_free(jobs);
}

static void task_done(struct log_task *task)
{
    (void)task;
}

static void restoring_a_snapshot_survives_power_cuts(void **state)
{
    (void)state;
    bool complete = false;
    for (uint64_t nth = 1; !complete; nth++) {
        struct jobs *jobs = tiered_log(nth);
        uint8_t room[64];
        struct log_remote_state remote = {.end = 8};
        struct log_task task = {.done = task_done};
        remote.producer_snapshot = lose_snapshot(jobs, room, true);
        sim_node_fault(jobs->node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        log_restore_snapshot(jobs->log, &remote, &task);
        jobs_await(jobs, sim_node_crashed(jobs->node) || task.result == LOG_OK);
        complete = !sim_node_crashed(jobs->node);
        sim_node_heal(jobs->node);
        sim_node_crash(jobs->node, nth % 2 == 0 ? SIM_CRASH_WORST : SIM_CRASH_RANDOM, nth);
        jobs->rig->io = sim_node_start(jobs->node);
        start_damaged(jobs);
        expect_history(jobs->log, 0);
        assert_int_equal(log_end_assigned(jobs->log), END);
        struct log_aborted aborted = {0};
        uint32_t count = 0;
        jobs_await(jobs, log_aborted_in(jobs->log, &(struct log_read){8, 4, 0, false}, &aborted, 1,
                                        &count) == LOG_OK);
        if (complete) assert_int_equal(log_lost_snapshot(jobs->log), 0);
        assert_true(log_lost_snapshot(jobs->log) == 8 || (count == 1 && aborted.offset_first == 1));
        jobs_free(jobs);
    }
}

/* A follower of a compacted log, with records at 2 and 3 in epoch 1, and at 10 and 11 in epoch 5.
 */
static struct jobs *log_with_gaps(void)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    jobs->rig->config.remote_storage = true;
    jobs->rig->config.local_retention_bytes = 0;
    log_configure(jobs->log, &jobs->rig->config);
    for (int32_t epoch = 1; epoch <= 5; epoch += 4) {
        jobs->epoch = epoch;
        jobs_append(jobs, (struct entry){.gap = epoch + 1, .count = 2});
    }
    jobs_roll(jobs);
    jobs_commit(jobs);
    jobs_await(jobs, logs_idle(jobs->rig->logs));
    return jobs;
}

static int adopt(struct jobs *jobs, int32_t epoch, int64_t start, int64_t end)
{
    int result;
    while ((result = log_adopt_gap_epochs(jobs->log, &(struct log_epoch){epoch, start}, 1, end)) ==
           LOG_LATER)
        jobs_await(jobs, logs_idle(jobs->rig->logs));
    return result;
}

static void only_gaps_take_remote_epochs(void **state)
{
    (void)state;
    struct jobs *jobs = log_with_gaps();
    assert_int_equal(adopt(jobs, 3, 3, 6), LOG_NOT_FOUND);
    assert_int_equal(adopt(jobs, 3, 5, 11), LOG_NOT_FOUND);
    assert_int_equal(adopt(jobs, 0, 5, 7), LOG_NOT_FOUND);
    assert_int_equal(adopt(jobs, 6, 5, 7), LOG_NOT_FOUND);
    assert_int_equal(adopt(jobs, 5, 6, 8), LOG_OK);
    assert_int_equal(adopt(jobs, 3, 5, 7), LOG_OK);
    drop_local(jobs, END);
    jobs_stop_and_start(jobs); /* It stays online, although offsets 0 and 1 have no epoch. */
    const int32_t expected[END] = {-1, -1, 1, 1, 1, 3, 3, 5, 5, 5, 5, 5};
    for (int64_t offset = 0; offset < END; offset++)
        assert_int_equal(log_epoch_at(jobs->log, offset), expected[offset]);
    assert_int_equal(log_start(jobs->log), 0);
    jobs_free(jobs);
}

static void export_equals_the_files(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    struct log_export export;
    assert_int_equal(export_segment(jobs, 8, &export), LOG_OK);
    assert_int_equal(export.info.end, END);
    assert_true(view_is(export.leader_epochs, "0\n3\n0 0\n2 4\n4 8\n"));
    assert_int_equal(export.txn_index.size, INDEX_TXN_BYTES);
    const struct view views[] = {export.offset_index, export.time_index, export.txn_index};
    const char *const suffixes[] = {".index", ".timeindex", ".txnindex"};
    for (size_t i = 0; i < ARRAY_SIZE(views); i++)
        assert_true(
            view_equal(views[i], sim_node_peek(jobs->node, path_of(jobs, 8, suffixes[i]).text)));
    log_export_release(&export);
    assert_int_equal(export_segment(jobs, END, &export), LOG_NOT_FOUND);
    log_export_release(&export);
    jobs_free(jobs);
}

static void export_rebuilds_snapshots_and_finds_damage(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    struct log_export export;
    uint8_t snapshot[64];
    struct view original = sim_node_peek(jobs->node, path_of(jobs, 8, ".snapshot").text);
    assert_in_range(original.size, 20, sizeof(snapshot));
    memcpy(snapshot, original.data, original.size);
    for (int64_t base = 4; base <= 8; base += 4) {
        damage(jobs, path_of(jobs, base, ".snapshot"), base == 4 ? -1 : 12);
        jobs_start(jobs);
    }
    assert_int_equal(export_segment(jobs, 4, &export), LOG_OK);
    assert_true(view_equal(export.producer_snapshot, view_of(snapshot, original.size)));
    log_export_release(&export);

    const int64_t places[] = {7, 100, 15}; /* The base offset, a record, and the leader epoch. */
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        damage(jobs, path_of(jobs, 4 * (int64_t)i, ".log"), places[i]);
        jobs_start(jobs);
        assert_int_equal(export_segment(jobs, 4 * (int64_t)i, &export), LOG_E_DAMAGED);
        log_export_release(&export);
    }
    jobs_free(jobs);
}

static void truncation_below_local_segments_keeps_the_start(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    drop_local(jobs, 8);
    jobs_delete_records(jobs, 2);
    jobs_change(jobs, log_truncate, 9);
    expect_history(jobs->log, 2);
    assert_int_equal(log_remote_end(jobs->log), 0);
    jobs_change(jobs, log_truncate, 6);
    assert_int_equal(log_start(jobs->log), 2);
    assert_int_equal(log_end_assigned(jobs->log), 2);
    jobs_free(jobs);
}

/* ---- power cuts ------------------------------------------------------------------------------ */

/* Run `step` with a power cut in its first disk call, then in its second, and so on. `step` returns
 * whether its work is complete. */
static void cut_everywhere(void (*prepare)(struct jobs *jobs),
                           bool (*step)(struct jobs *jobs),
                           void (*check)(struct jobs *jobs, bool complete))
{
    bool complete = false;
    for (uint64_t nth = 1; !complete; nth++) {
        struct jobs *jobs = tiered_log(nth);
        (void)snprintf(jobs->context, sizeof(jobs->context), "call %llu", (unsigned long long)nth);
        prepare(jobs);
        sim_node_fault(jobs->node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        jobs_await(jobs, sim_node_crashed(jobs->node) || step(jobs));
        complete = !sim_node_crashed(jobs->node);
        jobs->task.result = LOG_LATER; /* `check` judges the end. */
        jobs_crash_and_start(jobs, nth % 2 == 0 ? SIM_CRASH_WORST : SIM_CRASH_RANDOM, nth);
        check(jobs, complete);
        jobs_free(jobs);
    }
}

static void copy_all(struct jobs *jobs)
{
    confirm_copies(jobs, END);
}

static bool all_dropped(struct jobs *jobs)
{
    return log_local_start(jobs->log) == END && logs_idle(jobs->rig->logs);
}

static void check_retention(struct jobs *jobs, bool complete)
{
    expect_history(jobs->log, 0);
    jobs_require(jobs, log_end_assigned(jobs->log) == END);
    jobs_require(jobs, !complete || log_local_start(jobs->log) == END);
}

static void local_retention_survives_power_cuts(void **state)
{
    (void)state;
    cut_everywhere(copy_all, all_dropped, check_retention);
}

/* The checkpoint may lag behind the epochs and the segments. */
static void delete_all(struct jobs *jobs)
{
    drop_local(jobs, 4);
    sim_node_fault(jobs->node, &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                                   .calls = SIM_CALL_OPEN,
                                                   .under = "/tmp/d/" CHECKPOINT_START,
                                                   .for_good = true,
                                                   .error = -EMFILE});
    jobs_delete_records(jobs, END);
}

static bool all_renamed(struct jobs *jobs)
{
    return log_segments(jobs->log) == 1 && list_empty(&jobs->log->works);
}

static void check_deletion(struct jobs *jobs, bool complete)
{
    jobs_require(jobs, !complete || log_start(jobs->log) == END);
    expect_history(jobs->log, log_start(jobs->log));
}

static void delete_records_survives_power_cuts(void **state)
{
    (void)state;
    cut_everywhere(delete_all, all_renamed, check_deletion);
}

static void an_unreadable_verified_offset_is_forgotten(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    struct disk_path path = log_path(jobs->log, VERIFIED_OFFSET_NAME);
    log_raise_verified_end(jobs->log, 8);
    log_store_verified_end(jobs->log);
    jobs_await(jobs, sim_node_peek(jobs->node, path.text).size > 0 && logs_idle(jobs->rig->logs));
    jobs_stop_and_start(jobs);
    assert_int_equal(log_verified_end(jobs->log), 8);
    jobs_stop(jobs);
    sim_node_fault(jobs->node, &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                                   .calls = SIM_CALL_READ,
                                                   .under = path.text,
                                                   .for_good = true});
    jobs_start(jobs);
    assert_int_equal(log_verified_end(jobs->log), 0);
    expect_history(jobs->log, 0);
    jobs_free(jobs);
}

static void begin_move(struct jobs *jobs)
{
    drop_local(jobs, 8);
    jobs_move_begin(jobs);
}

static bool moved(struct jobs *jobs)
{
    return log_directory(jobs->log) == 1;
}

static void check_move(struct jobs *jobs, bool complete)
{
    (void)complete;
    expect_history(jobs->log, 0);
    jobs_await(jobs, log_move_target(jobs->log) == LOG_DIRECTORY_ANY);
    jobs_crash_and_start(jobs, SIM_CRASH_WORST, 0);
    expect_history(jobs->log, 0);
    jobs_require(jobs, log_local_start(jobs->log) == 8 && log_end_assigned(jobs->log) == END);
}

static void move_survives_power_cuts(void **state)
{
    (void)state;
    cut_everywhere(begin_move, moved, check_move);
}

static void move_waits_for_a_lost_snapshot(void **state)
{
    (void)state;
    struct jobs *jobs = tiered_log(1);
    drop_local(jobs, 8);
    remove_file(jobs, 8, ".snapshot");
    jobs_move_begin(jobs);
    jobs_await(jobs, log_lost_snapshot(jobs->log) == 8);
    jobs_turns(jobs, 2000);
    assert_false(moved(jobs));
    jobs_delete_records(jobs, 8);
    jobs_await(jobs, moved(jobs));
    jobs_free(jobs);
}

/* The log is cut to offset 2, and restarts with the state of its own segment from 4 to 8. */
static void begin_restart(struct jobs *jobs)
{
    struct log_export export;
    assert_int_equal(export_segment(jobs, 4, &export), LOG_OK);
    struct log_remote_state *remote = mem_get(io_mem(jobs->rig->io), 1024);
    uint8_t *bytes =
        memcpy(remote + 1, export.producer_snapshot.data, export.producer_snapshot.size);
    *remote = (struct log_remote_state){0, 8, view_of(bytes, export.producer_snapshot.size),
                                        VIEW("0\n2\n0 0\n2 4\n")};
    log_export_release(&export);
    jobs_change(jobs, log_truncate, 2);

    bytes[12] ^= 1;
    log_restart_from_remote(jobs->log, remote, &jobs->task);
    jobs_await(jobs, jobs->task.result != LOG_LATER);
    jobs_require(jobs, jobs->task.result == LOG_E_INVALID && log_end_assigned(jobs->log) == 2);
    bytes[12] ^= 1;
    log_restart_from_remote(jobs->log, remote, &jobs->task);
}

static bool restarted(struct jobs *jobs)
{
    return jobs->task.result == LOG_OK;
}

static void check_restart(struct jobs *jobs, bool complete)
{
    int64_t end = log_end_assigned(jobs->log);
    jobs_require(jobs, end == 8 || (end <= 2 && !complete));
    expect_history(jobs->log, 0);
    if (end == 8) jobs_require(jobs, log_last_stable(jobs->log) == 1);
}

static void restart_survives_power_cuts(void **state)
{
    (void)state;
    cut_everywhere(begin_restart, restarted, check_restart);
}

static void begin_restart_below_the_start(struct jobs *jobs)
{
    jobs_delete_records(jobs, 1);
    begin_restart(jobs);
}

static void check_restart_below_the_start(struct jobs *jobs, bool complete)
{
    if (complete || log_end_assigned(jobs->log) == 8) check_restart(jobs, complete);
}

static void restart_lowers_the_stored_log_start(void **state)
{
    (void)state;
    cut_everywhere(begin_restart_below_the_start, restarted, check_restart_below_the_start);
}

static void begin_empty_restart(struct jobs *jobs)
{
    drop_local(jobs, 8);
    jobs_change_begin(jobs, log_restart, END + 5);
}

static void check_empty_restart(struct jobs *jobs, bool complete)
{
    jobs_require(jobs, !complete || log_start(jobs->log) == END + 5);
    expect_history(jobs->log, log_start(jobs->log) == 0 ? 0 : END + 5);
}

static void empty_restart_survives_power_cuts(void **state)
{
    (void)state;
    cut_everywhere(begin_empty_restart, restarted, check_empty_restart);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_copied_segments_are_deleted),
        cmocka_unit_test(total_retention_applies_without_copying),
        cmocka_unit_test(idle_segment_is_rolled),
        cmocka_unit_test(disk_limit_spares_the_remote_metadata),
        cmocka_unit_test(recovery_keeps_remote_offsets),
        cmocka_unit_test(lost_epochs_take_the_log_offline),
        cmocka_unit_test(rebuilt_epochs_do_not_raise_the_start),
        cmocka_unit_test(a_deletion_does_not_store_older_epochs),
        cmocka_unit_test(lost_snapshot_is_remembered),
        cmocka_unit_test(export_needs_the_first_snapshot),
        cmocka_unit_test(restoring_a_snapshot_survives_power_cuts),
        cmocka_unit_test(only_gaps_take_remote_epochs),
        cmocka_unit_test(export_equals_the_files),
        cmocka_unit_test(export_rebuilds_snapshots_and_finds_damage),
        cmocka_unit_test(truncation_below_local_segments_keeps_the_start),
        cmocka_unit_test(local_retention_survives_power_cuts),
        cmocka_unit_test(delete_records_survives_power_cuts),
        cmocka_unit_test(an_unreadable_verified_offset_is_forgotten),
        cmocka_unit_test(move_survives_power_cuts),
        cmocka_unit_test(move_waits_for_a_lost_snapshot),
        cmocka_unit_test(restart_survives_power_cuts),
        cmocka_unit_test(restart_lowers_the_stored_log_start),
        cmocka_unit_test(empty_restart_survives_power_cuts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
