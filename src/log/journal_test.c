/* journal_test.c - the journal on a simulated disk: what it acknowledges, what a replay restores
 * and leaves alone, and how damage is reported. The crash and fault tests also run with it. */
#include "test/storage/rig/journal.h"

#include "log/directory/activity.h"
#include "log/format/clean_shutdown.h"
#include "log/journal/journal_messages.h"
#include "log/journal/journal_replay.h"
#include "log/partition/journaling.h"
#include "log/partition/partition.h"

#define PARTITIONS 20

static void copy_bytes(const struct fixture *f, uint64_t from, uint64_t to, uint8_t flipped_bits)
{
    struct io *io = f->run.rig->io;
    struct io_file *file = NULL;
    uint8_t bytes[JOURNAL_SECTOR_BYTES];
    assert_int_equal(io_disk_open(io, JOURNAL, IO_OPEN_WRITE, &file), 0);
    assert_int_equal(io_disk_read(io, file, bytes, sizeof(bytes), from), sizeof(bytes));
    bytes[from / JOURNAL_SECTOR_BYTES * 37 % sizeof(bytes)] ^= flipped_bits;
    assert_int_equal(io_disk_write(io, file, bytes, sizeof(bytes), to), sizeof(bytes));
    io_disk_close(io, file);
}

/* The byte position of the nth commit, while each has one page and the ring has not wrapped. */
static uint64_t commit_at(uint32_t nth)
{
    return (uint64_t)(2 + nth) * JOURNAL_PAGE_BYTES;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void records_that_only_the_journal_has_survive(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    assert_int_equal(journal_commits(f), 3);
    struct fixture *cut = power_cut(f);
    assert_true(size_of(cut, SEGMENT) < size_of(f, SEGMENT));
    expect_all_records(cut);
    expect_said(cut, "was replayed");
    assert_int_equal(size_of(cut, JOURNAL), -1);
    assert_int_equal(size_of(cut, GUARD), -1);
    fixture_free(cut);
    fixture_free(f);
}

/* Each has one flushed record, and the journal is empty. */
static void add_partitions(struct fixture *f, struct log *logs[PARTITIONS])
{
    struct rig *rig = f->run.rig;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct logs_replica replica = {
            .topic = VIEW("u"), .partition = i, .config = &rig->config, .is_new = true};
        assert_int_equal(logs_replica(rig->logs, &replica, &logs[i]), LOG_OK);
        rig_append(rig, logs[i], &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
    }
    rig_settle(rig);
    checkpoint(f);
}

static void expect_partitions_after_a_power_cut(const struct fixture *f)
{
    struct fixture *cut = power_cut(f);
    assert_true(start(&cut->run));
    for (int i = 0; i < PARTITIONS; i++) {
        char path[64];
        (void)snprintf(path, sizeof(path), "/tmp/d/u-%d/00000000000000000000.log", i);
        assert_int_equal(size_of(cut, path), size_of(f, path));
    }
    fixture_free(cut);
}

static void one_commit_serves_all_partitions(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    struct log *logs[PARTITIONS];
    add_partitions(f, logs);
    uint64_t before = journal_commits(f);
    struct io_counts counts = io_counts(rig->io);
    sim_node_slow_disk(f->run.node, 0, 100); /* The other writes complete during the first sync. */
    for (size_t i = 0; i < PARTITIONS; i++)
        rig_append(rig, logs[i], &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
    rig_settle(rig);
    assert_in_range(journal_commits(f) - before, 1, 2);
    assert_int_equal(io_counts(rig->io).commit_files, counts.commit_files);
    for (size_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(log_end_durable(logs[i]), 2);
    expect_partitions_after_a_power_cut(f);
    fixture_free(f);
}

/* The most segments that a timed checkpoint flushes at a time, if a sync takes `sync_ms`. */
static uint64_t largest_slice(uint32_t sync_ms)
{
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    struct log *logs[PARTITIONS];
    add_partitions(f, logs);
    sim_node_slow_disk(f->run.node, 0, 100); /* Few commits, which leave most of the ring free. */
    for (size_t i = 0; i < PARTITIONS; i++)
        rig_append(rig, logs[i], &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
    rig_settle(rig);
    struct io_counts first = io_counts(rig->io);
    uint64_t largest = 0;
    sim_node_slow_disk(f->run.node, 0, sync_ms);
    int64_t until_ms = io_now_ms(rig->io) + 20000;
    while (io_now_ms(rig->io) < until_ms) {
        uint64_t files = io_counts(rig->io).commit_files;
        rig_turn(rig);
        largest = MAX(largest, io_counts(rig->io).commit_files - files);
        if (io_counts(rig->io).commit_files > files) expect_partitions_after_a_power_cut(f);
    }
    assert_true(list_empty(&f->run.log->directory->journal->segments));
    assert_int_equal(io_counts(rig->io).commit_files - first.commit_files, PARTITIONS);
    expect_partitions_after_a_power_cut(f);
    fixture_free(f);
    return largest;
}

/* Nothing waits for this checkpoint, so a commit of the journal never competes with all of it. */
static void a_timed_checkpoint_flushes_a_few_segments_at_a_time(void **state)
{
    (void)state;
    assert_int_equal(largest_slice(100), 1);
    assert_int_equal(largest_slice(500), 6); /* One at a time would take the whole interval. */
}

/* Two of these writes fill a commit, and eight the ring. */
static void append_to_each(struct rig *rig, struct log *logs[PARTITIONS], size_t count)
{
    for (size_t i = 0; i < count; i++)
        rig_append(rig, logs[i], &(struct rig_batch){.count = 1, .value_bytes = 3500});
}

static void a_write_that_does_not_fit_waits_for_the_next_commit(void **state)
{
    (void)state;
    for (int scarce = 0; scarce < 2; scarce++) { /* Then it also waits for a checkpoint. */
        struct fixture *f = fixture_new(false);
        struct log *logs[PARTITIONS];
        size_t count = scarce ? PARTITIONS : 6;
        add_partitions(f, logs);
        sim_node_slow_disk(f->run.node, 0, 100);
        f->run.log->directory->device->scarce_until_ms = scarce ? INT64_MAX : 0;
        append_to_each(f->run.rig, logs, count);
        rig_settle(f->run.rig);
        for (size_t i = 0; i < count; i++) {
            assert_int_equal(log_end_durable(logs[i]), 2);
            assert_int_equal(logs[i]->segments[0]->journal.added_end, 2);
        }
        expect_partitions_after_a_power_cut(f);
        fixture_free(f);
    }
}

static void no_write_waits_for_a_stalled_journal(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    struct log *logs[PARTITIONS];
    add_partitions(f, logs);
    sim_node_slow_disk(f->run.node, 0, 5000);
    append_to_each(rig, logs, PARTITIONS);
    for (int64_t until_ms = io_now_ms(rig->io) + 500; io_now_ms(rig->io) < until_ms;)
        rig_turn(rig);
    assert_true(f->run.log->directory->unwritten_bytes > 0);
    logs_dir_judge(rig->logs, 0, 0, true);
    rig_turn(rig);
    assert_int_equal(f->run.log->directory->unwritten_bytes, 0);
    for (size_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(log_end_durable(logs[i]), 1);
    rig_settle(rig);
    expect_partitions_after_a_power_cut(f);
    fixture_free(f);
}

static void a_large_write_skips_the_journal(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    append_settled(f, 2, LARGE_BYTES);
    assert_int_equal(journal_commits(f), 3);
    assert_int_equal(f->run.log->flushed, 6);
    expect_survival(f);
}

static void a_small_write_waits_for_the_large_one_before_it(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct crash_run *run = &f->run;
    checkpoint(f);
    sim_node_fault(run->node, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                  .calls = SIM_CALL_SYNC,
                                                  .nth = 1,
                                                  .stall_ms = 2000});
    f->model.has_last = false;
    assert_true(append(run, &(struct rig_batch){.count = 1, .value_bytes = LARGE_BYTES}));
    while (log_end_written(run->log) < 5)
        rig_turn(run->rig);
    assert_true(append(run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
    for (int i = 0; i < 50 && journal_commits(f) == 3; i++)
        rig_turn(run->rig);
    assert_int_equal(journal_commits(f), 4);
    assert_int_equal(log_end_durable(run->log), 4);
    struct fixture *cut = power_cut(f);
    expect_all_records(cut);
    fixture_free(cut);
    settle(run);
    assert_int_equal(log_end_durable(run->log), 6);
    assert_int_equal(run->log->flushed, 5);
    expect_survival(f);
}

static void the_ring_is_reused(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (uint32_t i = 0; i < 30; i++) { /* Commits of one and of two pages; some of those wrap. */
        append_settled(f, 1, i % 3 == 0 ? SMALL_BYTES : 5000);
        struct fixture *cut = power_cut(f);
        expect_all_records(cut);
        fixture_free(cut);
    }
    assert_int_equal(journal_commits(f), 33);
    fixture_free(f);
}

static void a_full_ring_makes_writes_direct(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct crash_run *run = &f->run;
    sim_node_fault(run->node, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                  .calls = SIM_CALL_SYNC,
                                                  .nth = 1,
                                                  .stall_ms = 5000});
    f->model.has_last = false;
    for (int i = 0; i < 8; i++) {
        assert_true(append(run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
        for (int k = 0; k < 12; k++)
            rig_turn(run->rig);
    }
    assert_int_equal(journal_commits(f), 8);
    f->model.durable = log_end_durable(run->log);
    assert_int_equal(f->model.durable, 9);
    struct fixture *cut = power_cut(f);
    expect_all_records(cut);
    fixture_free(cut);
    settle(run);
    assert_int_equal(log_end_durable(run->log), 12);
    expect_survival(f);
}

static void an_idle_journal_is_emptied(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    for (int64_t until_ms = io_now_ms(rig->io) + 11000; io_now_ms(rig->io) < until_ms;)
        io_turn(rig->io, MIN(logs_turn(rig->logs), until_ms));
    struct fixture *cut = power_cut(f);
    assert_int_equal(size_of(cut, SEGMENT), size_of(f, SEGMENT));
    expect_all_records(cut);
    assert_string_equal(cut->run.rig->said, "");
    fixture_free(cut);
    fixture_free(f);
}

static void a_clean_shutdown_leaves_no_journal(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    stop(&f->run);
    struct fixture *cut = power_cut(f);
    assert_int_equal(size_of(cut, JOURNAL), -1);
    assert_int_equal(size_of(cut, GUARD), -1);
    assert_true(size_of(cut, "/tmp/d/" LOG_MARK_NAME) > 0);
    fixture_free(cut);
    expect_survival(f);
}

/* ---- what a replay must not undo ------------------------------------------------------------- */

/* For a second, checkpoints flush the segments but cannot write the journal's header. */
static void expect_no_change_before_the_checkpoint(struct fixture *f)
{
    struct rig *rig = f->run.rig;
    int64_t size = size_of(f, SEGMENT);
    struct sim_fault fault = {
        .calls = SIM_CALL_WRITE, .under = JOURNAL, .for_good = true, .error = -ENOMEM};
    sim_node_fault(f->run.node, &fault);
    for (int64_t until_ms = io_now_ms(rig->io) + 1000; io_now_ms(rig->io) < until_ms;)
        rig_turn(rig);
    assert_int_equal(size_of(f, SEGMENT), size);
    sim_node_heal(f->run.node);
}

/* The large batch takes the place of the journal's entries, and is not in the journal itself. */
static void replay_keeps_a_truncation(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct log_task task = {.done = task_over};
    log_truncate(f->run.log, 2, &task);
    expect_no_change_before_the_checkpoint(f);
    wait_for(&f->run, &task);
    assert_int_equal(task.result, LOG_OK);
    model_cut(&f->model, 2);
    f->run.sequence = 2;
    append_settled(f, 1, LARGE_BYTES);
    expect_survival(f);
}

static void replay_keeps_a_deletion(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct log_task task = {.done = task_over};
    logs_remove(f->run.rig->logs, f->run.log, LOG_REMOVAL_TOPIC_DELETED, &task);
    task.result = LOG_LATER;
    expect_no_change_before_the_checkpoint(f);
    wait_for(&f->run, &task);
    f->model = (struct model){.journal = true};
    f->run.sequence = 0;
    assert_true(open_log(&f->run, true));
    append_settled(f, 1, LARGE_BYTES);
    expect_survival(f);
}

struct stray_search {
    const struct fixture *fixture;
    int64_t size_bytes;
};

static bool note_stray(void *context, const char *name)
{
    struct stray_search *search = context;
    char path[200];
    (void)snprintf(path, sizeof(path), "/tmp/d/%s/00000000000000000000.log", name);
    if (strstr(name, "-stray") != NULL) search->size_bytes = size_of(search->fixture, path);
    return true;
}

static void a_stray_replica_keeps_its_records(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    int64_t size = size_of(f, SEGMENT);
    struct log_task task = {.done = task_over};
    logs_remove(f->run.rig->logs, f->run.log, LOG_REMOVAL_DAMAGED, &task);
    task.result = LOG_LATER;
    expect_no_change_before_the_checkpoint(f);
    wait_for(&f->run, &task);
    rig_settle(f->run.rig);
    assert_int_equal(f->run.rig->logs->directories[0].unsynced_bytes, 0);
    assert_int_equal(io_disk_sync_dir(f->run.rig->io, "/tmp/d"), 0);
    struct fixture *cut = power_cut(f);
    struct stray_search search = {cut, -1};
    assert_int_equal(io_disk_list(cut->run.rig->io, "/tmp/d", note_stray, &search), 0);
    assert_int_equal(search.size_bytes, size);
    fixture_free(cut);
    fixture_free(f);
}

/* The operator has copied the file there after a clean shutdown, and the kernel has not written it.
 */
static void a_loaded_segment_is_synced_before_it_is_journaled(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct io *io = f->run.rig->io;
    stop(&f->run);
    uint8_t bytes[2048];
    struct io_file *file = NULL;
    assert_int_equal(io_disk_open(io, SEGMENT, IO_OPEN_WRITE, &file), 0);
    int64_t size = io_disk_read(io, file, bytes, sizeof(bytes), 0);
    assert_int_equal(io_disk_truncate(io, file, 0), 0);
    assert_int_equal(io_disk_sync(io, file), 0);
    assert_int_equal(io_disk_write(io, file, bytes, (size_t)size, 0), size);
    io_disk_close(io, file);
    assert_true(start(&f->run) && open_log(&f->run, false));
    append_settled(f, 2, SMALL_BYTES);
    assert_int_equal(journal_commits(f), 1);
    expect_survival(f);
}

static void a_batch_above_the_unsynced_limit_passes_small_appends(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    f->run.log->directory->unsynced_max = LARGE_BYTES / 2;
    assert_true(f->run.log->directory->unsynced_bytes > 0);
    append_settled(f, 1, LARGE_BYTES);
    expect_survival(f);
}

static void a_deletion_hurries_only_its_own_directory(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(true);
    struct rig *rig = f->run.rig;
    struct log *other = NULL;
    struct logs_replica replica = {
        .topic = VIEW("u"), .config = &rig->config, .directory = 1, .is_new = true};
    assert_int_equal(logs_replica(rig->logs, &replica, &other), LOG_OK);
    rig_append(rig, other, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
    rig_settle(rig);
    checkpoint(f);
    append_settled(f, 1, SMALL_BYTES);
    logs_remove(rig->logs, other, LOG_REMOVAL_TOPIC_DELETED, NULL);
    rig_settle(rig);
    assert_int_equal(f->run.log->journaled_segments, 1);
    expect_survival(f);
}

static void a_move_leaves_no_entries(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(true);
    assert_int_equal(logs_move(f->run.rig->logs, f->run.log, 1), LOG_OK);
    expect_no_change_before_the_checkpoint(f);
    settle_move(&f->run);
    assert_int_equal(log_directory(f->run.log), 1);
    append_settled(f, 2, SMALL_BYTES);
    struct fixture *cut = power_cut(f);
    expect_all_records(cut);
    expect_said(cut, "\"/tmp/e/.dohle-journal.0\" was replayed");
    assert_null(strstr(cut->run.rig->said, JOURNAL));
    fixture_free(cut);
    fixture_free(f);
}

/* Retention and compaction take only sealed segments. */
static void a_sealed_segment_has_no_entries(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    append_settled(f, 1, LARGE_BYTES); /* It is flushed, but its entries remain. */
    assert_int_equal(log_roll(f->run.log), LOG_OK);
    for (int i = 0; i < 1000 && !f->run.log->segments[0]->sealed; i++)
        rig_turn(f->run.rig);
    assert_true(f->run.log->segments[0]->sealed);
    struct fixture *cut = power_cut(f);
    struct journal_replay replay = {.directory = "/tmp/d"};
    assert_int_equal(journal_examine(cut->run.rig->io, &replay), 0);
    assert_int_equal(replay.state, JOURNAL_EMPTY);
    fixture_free(cut);
    fixture_free(f);
}

/* Commits that wrap, direct writes, checkpoints and the shutdown. */
static void writing_survives_a_crash_at_every_call(void **state)
{
    (void)state;
    static const uint32_t sizes[] = {5000, SMALL_BYTES, LARGE_BYTES, SMALL_BYTES, 7000, 5000};
    bool crashed = true;
    for (uint64_t nth = 1; crashed; nth++) {
        struct fixture *f = fixture_new(false);
        sim_node_fault(f->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        for (size_t i = 0; i < 2 * ARRAY_SIZE(sizes); i++)
            (void)append_next(&f->run, 1, sizes[i % ARRAY_SIZE(sizes)]);
        stop(&f->run);
        crashed = dead(&f->run);
        expect_survival_of_any_crash(f, nth);
        fixture_free(f);
    }
}

static void a_replay_survives_a_crash_at_every_call(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    bool crashed = true;
    for (uint64_t nth = 1; crashed; nth++) {
        struct fixture *cut = power_cut(f);
        cut->model.journal = true;
        sim_node_fault(cut->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        (void)start(&cut->run);
        crashed = dead(&cut->run);
        expect_survival_of_any_crash(cut, nth);
        fixture_free(cut);
    }
    fixture_free(f);
}

/* ---- damage and faults ----------------------------------------------------------------------- */

/* The start fails and changes no segment. Frees the fixture. */
static void expect_refusal(struct fixture *cut, const char *text, int64_t end_after_loss)
{
    int64_t size = size_of(cut, SEGMENT);
    for (int attempt = 0; attempt < 2; attempt++)
        assert_false(start(&cut->run));
    expect_said(cut, text);
    assert_int_equal(size_of(cut, SEGMENT), size);
    struct journal_replay replay = {.directory = "/tmp/d", .accept_loss = true};
    assert_int_equal(journal_replay_run(cut->run.rig->io, &replay), 0);
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    assert_int_equal(log_end_assigned(cut->run.log), end_after_loss);
    assert_int_equal(log_require_complete(cut->run.log), LOG_E_DAMAGED);
    fixture_free(cut);
}

static void a_flipped_bit_in_any_sector_is_reported_or_harmless(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (uint64_t at = 0; at < (uint64_t)size_of(f, JOURNAL); at += JOURNAL_SECTOR_BYTES) {
        struct fixture *cut = power_cut(f);
        char text[64];
        (void)snprintf(text, sizeof(text), "is corrupt at byte %llu", (unsigned long long)at);
        copy_bytes(cut, at, at, 1);
        if (at == 0) {
            expect_refusal(cut, text, 1);
        } else if (at >= commit_at(0) && at < commit_at(4)) { /* The next page may be a commit. */
            expect_refusal(cut, text, 1 + (int64_t)((at - commit_at(0)) / JOURNAL_PAGE_BYTES));
        } else {
            expect_all_records(cut);
            fixture_free(cut);
        }
    }
    fixture_free(f);
}

static void lost_parts_are_reported(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    copy_bytes(cut, commit_at(5), commit_at(1), 0); /* The disk has dropped a synced write. */
    expect_refusal(cut, "is corrupt at byte 12288", 2);

    cut = power_cut(f);
    struct io_file *file = NULL;
    assert_int_equal(io_disk_open(cut->run.rig->io, JOURNAL, IO_OPEN_WRITE, &file), 0);
    assert_int_equal(io_disk_truncate(cut->run.rig->io, file, commit_at(2)), 0);
    io_disk_close(cut->run.rig->io, file);
    expect_refusal(cut, "is corrupt at byte 16384", 3);

    cut = power_cut(f);
    assert_int_equal(io_disk_unlink(cut->run.rig->io, JOURNAL), 0);
    expect_refusal(cut, "is missing", 1);
    fixture_free(f);
}

/* A bad block matters only where a wrong CRC would. */
static void an_unreadable_page_is_reported_or_harmless(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    /* The header, the three commits, the page after them, and the search of the whole ring. */
    for (uint64_t nth = 1; nth <= 6; nth++) {
        for (int accepted = 0; accepted < 2; accepted++) {
            struct fixture *cut = power_cut(f);
            struct sim_fault fault = {
                .calls = SIM_CALL_READ, .under = JOURNAL, .nth = nth, .error = -EIO};
            sim_node_fault(cut->run.node, &fault);
            struct journal_replay replay = {.directory = "/tmp/d", .accept_loss = accepted};
            assert_int_equal(journal_replay_run(cut->run.rig->io, &replay), 0);
            assert_int_equal(replay.state, nth < 6 ? JOURNAL_DAMAGED : JOURNAL_PENDING);
            assert_int_equal(replay.kept, nth < 6 && accepted);
            if (replay.kept) {
                assert_true(start(&cut->run) && open_log(&cut->run, false));
                assert_int_equal(log_end_assigned(cut->run.log), MAX(nth, 2U) - 1);
            } else {
                expect_all_records(cut);
            }
            fixture_free(cut);
        }
    }
    fixture_free(f);
}

static void an_unreadable_segment_is_named_with_the_position(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    struct sim_fault fault = {.calls = SIM_CALL_READ, .under = SEGMENT, .error = -EIO};
    sim_node_fault(cut->run.node, &fault);
    struct journal_replay replay = {.directory = "/tmp/d"};
    assert_int_equal(journal_replay_run(cut->run.rig->io, &replay), 0);
    assert_int_equal(replay.state, JOURNAL_BLOCKED);
    char text[64];
    (void)snprintf(text, sizeof(text), "(input/output error) near byte %lld;",
                   (long long)size_of(cut, SEGMENT));
    assert_non_null(strstr(journal_describe_state(&replay).text, text));
    fixture_free(cut);
    fixture_free(f);
}

static void displace(struct fixture *f, int how)
{
    struct io *io = f->run.rig->io;
    struct disk_bytes old;
    assert_int_equal(disk_read_whole(io, io_mem(io), JOURNAL, UINT32_MAX, &old), 0);
    if (how != 1) assert_int_equal(io_disk_unlink(io, JOURNAL), 0);
    if (how == 1 || how == 2) rig_remove(io, GUARD);
    if (how == 3)
        assert_int_equal(disk_write_synced(io, JOURNAL, view_of(old.data, old.size_bytes)), 0);
    assert_int_equal(io_disk_sync_dir(io, "/tmp/d"), 0);
    disk_free(io_mem(io), &old);
}

/* The file, the guard or both are removed, or a copy takes the file's place. */
static void a_displaced_journal_is_noticed_and_replaced(void **state)
{
    (void)state;
    for (int how = 0; how < 8; how++) {
        struct fixture *f = fixture_new(false);
        struct rig *rig = f->run.rig;
        bool idle = how >= 4;
        displace(f, how % 4);
        for (int64_t until_ms = io_now_ms(rig->io) + (idle ? 11000 : how % 2 * 200);
             io_now_ms(rig->io) < until_ms;)
            io_turn(rig->io, MIN(logs_turn(rig->logs), until_ms));
        if (!idle) append_settled(f, 1, SMALL_BYTES);
        settle(&f->run);
        expect_said(f, "was removed or replaced");
        assert_int_equal(f->run.log->flushed, log_end_assigned(f->run.log));
        assert_int_equal(size_of(f, JOURNAL ".stray") > 0, how % 2 == 1);
        uint64_t commits = journal_commits(f);
        append_settled(f, 2, SMALL_BYTES);
        assert_int_equal(journal_commits(f), commits + 2);
        expect_survival(f);
    }
}

static void a_failed_sync_acknowledges_nothing(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    checkpoint(f);
    f->run.trouble = true;
    sim_node_fault(f->run.node,
                   &(struct sim_fault){.calls = SIM_CALL_SYNC, .nth = 1, .error = -ENOSPC});
    assert_false(append_next(&f->run, 1, SMALL_BYTES));
    expect_said(f, "is offline: could not sync \"" JOURNAL);
    assert_int_equal(log_end_durable(f->run.log), 4);
    stop(&f->run);
    expect_survival(f);
}

static void a_running_commit_counts_for_a_hung_disk(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    assert_int_equal(logs_dir_sync_started_ms(rig->logs, 0), INT64_MAX);
    assert_true(append(&f->run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
    while (log_end_written(f->run.log) < 5)
        rig_turn(rig);
    (void)logs_turn(rig->logs);
    assert_int_equal(logs_dir_sync_started_ms(rig->logs, 0), io_now_ms(rig->io));
    fixture_free(f);
}

static void without_space_there_is_no_journal(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    struct io_space space;
    assert_int_equal(io_disk_space(cut->run.rig->io, "/tmp/d", &space), 0);
    sim_node_space(cut->run.node, space.total_bytes - space.free_bytes + 8192);
    cut->model.journal = true;
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    expect_said(cut, "has too little space for a journal");
    assert_int_equal(log_end_assigned(cut->run.log), 4);
    assert_int_equal(size_of(cut, JOURNAL), -1);
    fixture_free(cut);
    fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_that_only_the_journal_has_survive),
        cmocka_unit_test(one_commit_serves_all_partitions),
        cmocka_unit_test(a_timed_checkpoint_flushes_a_few_segments_at_a_time),
        cmocka_unit_test(a_write_that_does_not_fit_waits_for_the_next_commit),
        cmocka_unit_test(no_write_waits_for_a_stalled_journal),
        cmocka_unit_test(a_large_write_skips_the_journal),
        cmocka_unit_test(a_small_write_waits_for_the_large_one_before_it),
        cmocka_unit_test(the_ring_is_reused),
        cmocka_unit_test(a_full_ring_makes_writes_direct),
        cmocka_unit_test(an_idle_journal_is_emptied),
        cmocka_unit_test(a_clean_shutdown_leaves_no_journal),
        cmocka_unit_test(replay_keeps_a_truncation),
        cmocka_unit_test(replay_keeps_a_deletion),
        cmocka_unit_test(a_stray_replica_keeps_its_records),
        cmocka_unit_test(a_loaded_segment_is_synced_before_it_is_journaled),
        cmocka_unit_test(a_batch_above_the_unsynced_limit_passes_small_appends),
        cmocka_unit_test(a_deletion_hurries_only_its_own_directory),
        cmocka_unit_test(a_move_leaves_no_entries),
        cmocka_unit_test(a_sealed_segment_has_no_entries),
        cmocka_unit_test(writing_survives_a_crash_at_every_call),
        cmocka_unit_test(a_replay_survives_a_crash_at_every_call),
        cmocka_unit_test(a_flipped_bit_in_any_sector_is_reported_or_harmless),
        cmocka_unit_test(lost_parts_are_reported),
        cmocka_unit_test(an_unreadable_page_is_reported_or_harmless),
        cmocka_unit_test(an_unreadable_segment_is_named_with_the_position),
        cmocka_unit_test(a_displaced_journal_is_noticed_and_replaced),
        cmocka_unit_test(a_failed_sync_acknowledges_nothing),
        cmocka_unit_test(a_running_commit_counts_for_a_hung_disk),
        cmocka_unit_test(without_space_there_is_no_journal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
