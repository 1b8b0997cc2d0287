/* journal_identity_test.c - a journal meets segments that were changed after the crash, and a
 * replica finds that it has lost records. On a simulated disk. */
#include "log/directory/commit.h"
#include "log/format/clean_shutdown.h"
#include "log/format/loss_marker.h"
#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "log/format/sync_marker.h"
#include "log/journal/journal_directory.h"
#include "log/partition/loss/loss.h"
#include "record/crc.h"
#include "test/storage/rig/journal.h"

#define FOLDER     "/tmp/d/t-0"
#define GUARD_FILE GUARD "/00000000000000000000.guard"

static struct io *io_of(const struct fixture *f)
{
    return f->run.rig->io;
}

static struct disk_bytes read_file(const struct fixture *f, const char *path)
{
    struct disk_bytes bytes;
    assert_int_equal(disk_read_whole(io_of(f), io_mem(io_of(f)), path, UINT32_MAX, &bytes), 0);
    return bytes;
}

static void write_file(const struct fixture *f, const char *path, struct view bytes)
{
    assert_int_equal(disk_write_synced(io_of(f), path, bytes), 0);
}

static uint32_t crc_of(const struct fixture *f, const char *path)
{
    if (size_of(f, path) <= 0) return 0;
    struct disk_bytes bytes = read_file(f, path);
    uint32_t crc = crc_32c(bytes.data, bytes.size_bytes);
    disk_free(io_mem(io_of(f)), &bytes);
    return crc;
}

/* Give `cut` the first `count` of the four equally large batches of `whole`. Those from `same` on
 * get other timestamps, as if they had been produced again. */
static void replace_segment(const struct fixture *cut,
                            const struct fixture *whole,
                            uint32_t count,
                            uint32_t same)
{
    struct disk_bytes bytes = read_file(whole, SEGMENT);
    uint32_t size = bytes.size_bytes / 4;
    for (uint32_t i = same; i < count; i++) {
        uint8_t *batch = bytes.data + (size_t)i * size;
        batch[BATCH_AT_MAX_TIMESTAMP + 6] ^= 0x40;
        store_be32(batch + BATCH_AT_CRC,
                   crc_32c(batch + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
    }
    write_file(cut, SEGMENT, view_of(bytes.data, count * size));
    disk_free(io_mem(io_of(whole)), &bytes);
}

/* Write the journal again as release a424734e would have: one commit, without the identities. */
static void downgrade(const struct fixture *f)
{
    struct disk_bytes file = read_file(f, JOURNAL);
    uint8_t payload[JOURNAL_PAGE_BYTES] = {0};
    uint32_t size = 0;
    uint8_t *commit = file.data + (size_t)2 * JOURNAL_PAGE_BYTES;
    for (size_t i = 0; i < 3; i++) {
        const uint8_t *sector = commit + i * JOURNAL_PAGE_BYTES;
        uint32_t head = 22, batch = load_be32(sector + 12) - head - 28;
        memcpy(payload + size, sector + 16, head);
        memcpy(payload + size + head, sector + 16 + head + 28, batch);
        size += head + batch;
    }
    memset(commit, 0, (size_t)3 * JOURNAL_PAGE_BYTES);
    for (size_t i = 0; i < (size_t)3 * JOURNAL_PAGE_SECTORS; i++) {
        uint8_t *sector = commit + i * JOURNAL_SECTOR_BYTES;
        if (i < JOURNAL_PAGE_SECTORS) {
            store_be64(sector + 4, JOURNAL_FIRST_POSITION);
            store_be32(sector + 12, size);
            memcpy(sector + 16, payload + i * 496, 496);
        }
        store_be32(sector, crc_32c(sector + 4, JOURNAL_SECTOR_BYTES - 4));
    }
    store_be32(file.data + 12, 1);
    memset(file.data + 32, 0, 16);
    store_be32(file.data, crc_32c(file.data + 4, JOURNAL_SECTOR_BYTES - 4));
    write_file(f, JOURNAL, view_of(file.data, file.size_bytes));
    disk_free(io_mem(io_of(f)), &file);
}

static void run_command(const struct fixture *f, bool accept_loss, bool force)
{
    struct journal_replay replay = {
        .directory = "/tmp/d", .accept_loss = accept_loss, .force = force};
    assert_int_equal(journal_replay_run(io_of(f), &replay), 0);
    assert_false(journal_is_refused(&replay));
}

/* Every start fails alike, and changes neither the segment nor the journal. */
static void expect_refusal(struct fixture *cut, const char *text)
{
    uint32_t segment = crc_of(cut, SEGMENT), journal = crc_of(cut, JOURNAL);
    for (int attempt = 0; attempt < 2; attempt++) {
        cut->run.rig->said[0] = '\0';
        assert_false(start(&cut->run));
        expect_said(cut, text);
    }
    assert_int_equal(crc_of(cut, SEGMENT), segment);
    assert_int_equal(crc_of(cut, JOURNAL), journal);
}

/* Frees the fixture. */
static void expect_log(struct fixture *cut, int64_t end, int completeness)
{
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    assert_int_equal(log_end_assigned(cut->run.log), end);
    assert_int_equal(log_require_complete(cut->run.log), completeness);
    fixture_free(cut);
}

static void expect_accepted_loss(struct fixture *cut, int64_t end)
{
    uint32_t segment = crc_of(cut, SEGMENT), journal = crc_of(cut, JOURNAL);
    run_command(cut, true, false);
    assert_int_equal(crc_of(cut, SEGMENT), segment);
    assert_int_equal(crc_of(cut, JOURNAL ".stray"), journal);
    expect_log(cut, end, LOG_E_DAMAGED);
}

/* ---- another log ----------------------------------------------------------------------------- */

static void entries_are_not_written_into_another_history(void **state)
{
    (void)state;
    static const struct {
        uint32_t count, same;
        const char *why;
    } cases[] = {
        {0, 0, "lacks records that were synced"                         },
        {1, 0, "has other records than those that the journal continues"},
        {4, 0, "has other records than those that the journal continues"},
        {2, 1, "continues with other records"                           },
        {4, 3, "continues with other records"                           },
    };
    struct fixture *f = fixture_new(false);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture *cut = power_cut(f);
        replace_segment(cut, f, cases[i].count, cases[i].same);
        expect_refusal(cut, cases[i].why);
        struct journal_replay forced = {.directory = "/tmp/d", .force = true};
        assert_int_equal(journal_replay_run(io_of(cut), &forced), 0);
        assert_true(journal_is_refused(&forced));
        expect_accepted_loss(cut, cases[i].count);
    }
    fixture_free(f);
}

static void entries_are_not_written_into_another_topic(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(
        (struct uuid){
            {9, 9, 9, 9}
    },
        text);
    write_file(cut, FOLDER "/" PARTITION_METADATA_NAME, view_of(text, size));
    expect_refusal(cut, "belongs to a topic with another id");
    int64_t before = size_of(cut, SEGMENT);
    run_command(cut, true, false);
    assert_int_equal(size_of(cut, SEGMENT), before);
    assert_int_equal(size_of(cut, FOLDER "/" LOSS_MARKER_NAME), -1);
    fixture_free(cut);
    fixture_free(f);
}

static void the_state_file_identifies_another_topic(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    struct sink text;
    sink_init(&text, io_mem(io_of(cut)), 4096);
    partition_state_print(&text, (struct partition_state_line){PARTITION_STATE_TOPIC_ID, -9, -9});
    partition_state_finish(&text);
    write_file(cut, FOLDER "/" PARTITION_STATE_NAME, sink_view(&text));
    sink_free(&text);
    write_file(cut, FOLDER "/" PARTITION_METADATA_NAME, VIEW("illegible"));
    expect_refusal(cut, "belongs to a topic with another id");
    fixture_free(cut);
    fixture_free(f);
}

static void a_torn_batch_is_overwritten(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    uint32_t size = (uint32_t)size_of(f, SEGMENT) / 4;
    for (uint32_t torn = 1; torn < size; torn += torn < 24 ? 1 : 50) {
        for (int tail = 0; tail < 2; tail++) {
            struct fixture *cut = power_cut(f);
            struct disk_bytes bytes = read_file(f, SEGMENT);
            memset(bytes.data + size + (tail ? torn : 0), 0, tail ? size - torn : torn);
            write_file(cut, SEGMENT, view_of(bytes.data, bytes.size_bytes));
            disk_free(io_mem(io_of(f)), &bytes);
            expect_all_records(cut);
            fixture_free(cut);
        }
    }
    fixture_free(f);
}

static void set_directory_id(const struct fixture *f)
{
    struct log_meta meta;
    assert_int_equal(log_meta_read(io_of(f), "/tmp/d", &meta), LOG_META_OK);
    meta.directory_id.bytes[15] ^= 1;
    assert_int_equal(log_meta_write(io_of(f), "/tmp/d", &meta), 0);
}

static void the_journal_of_another_directory_is_not_replayed(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (int force = 0; force < 2; force++) {
        struct fixture *cut = power_cut(f);
        set_directory_id(cut);
        expect_refusal(cut, "another directory.id");
        if (force) run_command(cut, false, true);
        force ? expect_log(cut, 4, LOG_OK) : expect_accepted_loss(cut, 1);
    }
    struct fixture *wiped = power_cut(f); /* Removing all visible files leaves the journal. */
    rig_remove(io_of(wiped), FOLDER);
    set_directory_id(wiped);
    assert_true(start(&wiped->run));
    assert_true(size_of(wiped, JOURNAL ".stray") > 0);
    fixture_free(wiped);
    fixture_free(f);
}

static void version_1_is_replayed_with_the_proof_that_it_has(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    downgrade(cut);
    expect_log(cut, 4, LOG_OK);

    cut = power_cut(f);
    downgrade(cut);
    replace_segment(cut, f, 3, 0);
    expect_refusal(cut, "continues with other records");
    expect_accepted_loss(cut, 3);

    for (int straddles = 0; straddles < 2; straddles++) { /* Or its offsets overlap the entry's. */
        cut = power_cut(f);
        downgrade(cut);
        struct buf *buf = rig_batch(
            cut->run.rig,
            &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES + (straddles ? 300 : 0)});
        store_be64(buf->data, straddles ? 0 : 1);
        write_file(cut, SEGMENT, view_of(buf->data, buf->size_bytes));
        buf_release(buf);
        expect_refusal(cut, "has other records than those that the journal continues");
        fixture_free(cut);
    }
    fixture_free(f);
}

/* ---- missing files --------------------------------------------------------------------------- */

/* As when the partition is on a volume that is not mounted yet. */
static void the_journal_waits_for_missing_files(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (int variant = 0; variant < 4; variant++) {
        struct fixture *cut = power_cut(f);
        const char *path = variant % 2 == 0 ? SEGMENT : FOLDER;
        assert_int_equal(io_disk_rename(io_of(cut), path, "/tmp/away"), 0);
        expect_refusal(cut, "needs the missing segment \"" SEGMENT);
        if (variant < 2) {
            assert_int_equal(io_disk_rename(io_of(cut), "/tmp/away", path), 0);
            expect_all_records(cut);
        } else {
            run_command(cut, true, false);
            assert_true(size_of(cut, JOURNAL ".stray") > 0);
            assert_true(start(&cut->run));
        }
        fixture_free(cut);
    }
    fixture_free(f);
}

static void entries_follow_a_moved_partition(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(true);
    struct fixture *cut = power_cut(f);
    assert_int_equal(io_disk_rename(io_of(cut), FOLDER, "/tmp/e/t-0"), 0);
    expect_log(cut, 4, LOG_OK);
    fixture_free(f);
}

/* ---- a topic that was created again while its log directory was offline ---------------------- */

static const struct uuid successor_id = {
    {9, 9, 9, 9}
};

static int open_as(struct fixture *f, struct uuid topic_id)
{
    struct rig *rig = f->run.rig;
    struct logs_replica replica = {.topic = VIEW("t"),
                                   .topic_id = topic_id,
                                   .config = &rig->config,
                                   .directory = LOG_DIRECTORY_ANY};
    int result = logs_replica(rig->logs, &replica, &f->run.log);
    while (result == LOG_OK && (result = log_open(f->run.log)) == LOG_LATER) {
        rig_turn(rig);
        result = LOG_OK;
    }
    return result;
}

/* After a power cut. The first directory has four records, three of them only in its journal. The
 * second has two records of `topic_id`, and the log start offset 1. */
static struct fixture *with_second_copy(struct uuid topic_id)
{
    struct fixture *f = fixture_new(true);
    struct fixture *cut = power_cut(f);
    assert_int_equal(io_disk_mkdir(io_of(cut), "/tmp/e/t-0"), 0);
    struct disk_bytes bytes = read_file(f, SEGMENT);
    write_file(cut, "/tmp/e/t-0/00000000000000000000.log",
               view_of(bytes.data, bytes.size_bytes / 2));
    disk_free(io_mem(io_of(f)), &bytes);
    char text[PARTITION_METADATA_BYTES];
    write_file(
        cut, "/tmp/e/t-0/" PARTITION_METADATA_NAME,
        view_of(text, uuid_is_zero(topic_id) ? 0 : partition_metadata_print(topic_id, text)));
    write_file(cut, "/tmp/e/" CHECKPOINT_START, VIEW("0\n1\nt 0 1\n"));
    assert_int_equal(io_disk_sync_dir(io_of(cut), "/tmp/e/t-0"), 0);
    assert_int_equal(io_disk_sync_dir(io_of(cut), "/tmp/e"), 0);
    fixture_free(f);
    return cut;
}

static void the_copies_of_other_topics_are_set_aside(void **state)
{
    (void)state;
    const struct {
        struct uuid topic_id;
        int64_t start, end;
        uint64_t set_aside;
    } cases[] = {
        {successor_id,      1, 2, 1},
        {{{0, 17, 34, 51}}, 0, 4, 1},
        {{{7, 7, 7, 7}},    0, 0, 2},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture *f = with_second_copy(successor_id);
        for (int run = 0; run < 2; run++) {
            assert_true(start(&f->run));
            assert_int_equal(open_as(f, cases[i].topic_id), LOG_OK);
            assert_int_equal(f->run.log->start, cases[i].start);
            assert_int_equal(log_end_assigned(f->run.log), cases[i].end);
            settle(&f->run);
            assert_int_equal(logs_removal_count(f->run.rig->logs, LOG_REMOVAL_OTHER_TOPIC),
                             run == 0 ? cases[i].set_aside : 0);
            stop(&f->run);
            assert_true(size_of(f, "/tmp/e/" LOG_MARK_NAME) >= 0);
        }
        assert_null(strstr(f->run.rig->said, "offline"));
        fixture_free(f);
    }
}

static void setting_a_copy_aside_survives_a_crash_at_every_call(void **state)
{
    (void)state;
    bool crashed = true;
    for (uint64_t nth = 1; crashed; nth++) {
        struct fixture *f = with_second_copy(successor_id);
        assert_true(start(&f->run));
        sim_node_fault(f->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        struct logs_replica replica = {
            .topic = VIEW("t"), .topic_id = successor_id, .directory = LOG_DIRECTORY_ANY};
        assert_int_equal(logs_replica(f->run.rig->logs, &replica, &f->run.log), LOG_OK);
        stop(&f->run);
        crashed = dead(&f->run);
        struct fixture *cut = crash_as(f, SIM_CRASH_RANDOM, nth);
        assert_true(start(&cut->run));
        assert_int_equal(open_as(cut, successor_id), LOG_OK);
        assert_int_equal(cut->run.log->start, 1);
        assert_int_equal(log_end_assigned(cut->run.log), 2);
        fixture_free(cut);
        fixture_free(f);
    }
}

/* The second copy has the same id, one with a corrupt character, or none. */
static void copies_that_may_be_of_one_topic_stay_offline(void **state)
{
    (void)state;
    const struct uuid ids[] = {{{0, 17, 34, 51}}, {{0, 17, 35, 51}}, {{0}}};
    for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
        struct fixture *f = with_second_copy(ids[i]);
        assert_true(start(&f->run));
        assert_false(open_log(&f->run, false));
        expect_said(f, "exists in both \"/tmp/d\" and \"/tmp/e\"");
        stop(&f->run);
        assert_int_equal(size_of(f, "/tmp/e/" LOG_MARK_NAME), -1);
        assert_int_equal(io_disk_rename(io_of(f), "/tmp/e/t-0", "/tmp/away"), 0);
        expect_log(f, 4, LOG_OK);
    }
}

/* Told to put "the original" back there, an operator would overwrite the successor. */
static void a_successor_is_not_taken_for_the_moved_partition(void **state)
{
    (void)state;
    struct fixture *f = with_second_copy(successor_id);
    assert_int_equal(io_disk_rename(io_of(f), FOLDER, "/tmp/away"), 0);
    assert_true(start(&f->run));
    expect_said(f, "needs the missing segment \"" SEGMENT);
    fixture_free(f);
}

/* ---- interrupted writes ---------------------------------------------------------------------- */

/* The entry was never acknowledged, so nothing is refused and the replica is not damaged. */
static void an_entry_after_a_lost_direct_write_is_kept(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct crash_run *run = &f->run;
    checkpoint(f);
    struct sim_fault stall = {
        .kind = SIM_FAULT_STALL, .calls = SIM_CALL_SYNC, .nth = 1, .stall_ms = 2000};
    sim_node_fault(run->node, &stall);
    assert_true(append(run, &(struct rig_batch){.count = 1, .value_bytes = LARGE_BYTES}));
    while (log_end_written(run->log) < 5)
        rig_turn(run->rig);
    assert_true(append(run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
    while (journal_commits(f) == 3)
        rig_turn(run->rig);
    struct fixture *cut = power_cut(f);
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    expect_said(cut, "1 writes were skipped");
    assert_true(size_of(cut, JOURNAL ".stray") > 0);
    assert_int_equal(logs_removal_count(cut->run.rig->logs, LOG_REMOVAL_JOURNAL), 1);
    assert_int_equal(log_require_complete(cut->run.log), LOG_OK);
    fixture_free(cut);
    fixture_free(f);
}

/* A checkpoint has begun before the log's last entry, and ends after its deletion. */
static void a_crash_during_a_deletion_blocks_no_replay(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct rig *rig = f->run.rig;
    f->run.log->directory->background->retry_ms = io_now_ms(rig->io) + 2000;
    f->run.log->directory->commit_wanted = true;
    rig_turn(rig);
    assert_true(append(&f->run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
    while (log_end_durable(f->run.log) < 5)
        rig_turn(rig);
    assert_int_equal(f->run.log->flushed, 1);
    struct log_task task = {.done = task_over};
    logs_remove(rig->logs, f->run.log, LOG_REMOVAL_TOPIC_DELETED, &task);
    for (task.result = LOG_LATER; task.result == LOG_LATER; rig_turn(rig)) {
        struct fixture *cut = power_cut(f);
        assert_true(start(&cut->run));
        fixture_free(cut);
    }
    fixture_free(f);
}

/* ---- another server -------------------------------------------------------------------------- */

enum sign { SIGN_KAFKA, SIGN_RELEASE, SIGN_GUARD_GONE, SIGN_CLEAN_STOP, SIGNS };

static struct fixture *started_elsewhere(const struct fixture *f, enum sign sign)
{
    struct fixture *cut = power_cut(f);
    if (sign == SIGN_KAFKA) write_file(cut, GUARD "/00000000000000000000.log", VIEW_EMPTY);
    if (sign == SIGN_RELEASE) assert_int_equal(io_disk_unlink(io_of(cut), GUARD_FILE), 0);
    if (sign == SIGN_GUARD_GONE) rig_remove(io_of(cut), GUARD);
    if (sign == SIGN_CLEAN_STOP) write_file(cut, "/tmp/d/" LOG_MARK_NAME, VIEW_EMPTY);
    return cut;
}

static void if_no_segment_was_written_the_operator_decides(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (enum sign sign = 0; sign < SIGNS; sign++) {
        struct fixture *cut = started_elsewhere(f, sign);
        expect_refusal(cut, "may be stale");
        run_command(cut, false, true);
        assert_int_equal(size_of(cut, "/tmp/d/" LOG_MARK_NAME), -1);
        expect_log(cut, 4, LOG_OK);
        expect_accepted_loss(started_elsewhere(f, sign), 1);
    }
    fixture_free(f);
}

static void segments_that_have_every_entry_need_no_decision(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (enum sign sign = 0; sign < SIGNS; sign++) {
        struct fixture *cut = started_elsewhere(f, sign);
        replace_segment(cut, f, 4, 4);
        expect_log(cut, 4, LOG_OK);
    }
    fixture_free(f);
}

static void a_journal_is_stale_once_the_log_has_continued(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    for (int variant = 0; variant < 3 * SIGN_CLEAN_STOP; variant++) {
        struct fixture *cut = started_elsewhere(f, (enum sign)(variant / 3));
        if (variant % 3 == 0) replace_segment(cut, f, 2, 1);
        if (variant % 3 > 0) write_file(cut, FOLDER "/00000000000000000001.log", VIEW_EMPTY);
        if (variant % 3 == 2) assert_int_equal(io_disk_unlink(io_of(cut), SEGMENT), 0);
        uint32_t segment = crc_of(cut, SEGMENT);
        assert_true(start(&cut->run));
        expect_said(cut, "is stale");
        assert_int_equal(crc_of(cut, SEGMENT), segment);
        assert_true(size_of(cut, JOURNAL ".stray") > 0);
        assert_int_equal(size_of(cut, FOLDER "/" LOSS_MARKER_NAME), -1);
        fixture_free(cut);
    }
    fixture_free(f);
}

/* ---- known losses ---------------------------------------------------------------------------- */

static void a_loss_is_remembered_until_the_replica_leads(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = started_elsewhere(f, SIGN_GUARD_GONE);
    run_command(cut, true, false);
    for (int run = 0; run < 3; run++) {
        cut->run.rig->said[0] = '\0';
        assert_true(start(&cut->run) && open_log(&cut->run, false));
        expect_said(cut, "may have lost acknowledged records from offset 1 on");
        if (run == 1) assert_int_equal(log_require_complete(cut->run.log), LOG_E_DAMAGED);
        if (run == 2) assert_int_equal(log_epoch_begin(cut->run.log, 9), LOG_OK);
        stop(&cut->run);
    }
    expect_log(cut, 1, LOG_OK);

    cut = started_elsewhere(f, SIGN_GUARD_GONE);
    run_command(cut, true, false);
    replace_segment(cut, f, 4, 4); /* The operator has found a copy. */
    expect_log(cut, 4, LOG_OK);
    fixture_free(f);
}

static void giving_up_survives_a_crash_at_every_call(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    bool crashed = true;
    for (uint64_t nth = 1; crashed; nth++) {
        struct fixture *cut = power_cut(f);
        replace_segment(cut, f, 0, 0);
        sim_node_fault(cut->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        struct journal_replay replay = {.directory = "/tmp/d", .accept_loss = true};
        (void)journal_replay_run(io_of(cut), &replay);
        crashed = dead(&cut->run);
        struct fixture *again = crash_as(cut, SIM_CRASH_RANDOM, nth);
        run_command(again, true, false);
        assert_true(size_of(again, JOURNAL ".stray") > 0);
        expect_log(again, 0, LOG_E_DAMAGED);
        fixture_free(cut);
    }
    fixture_free(f);
}

static void a_copy_without_hidden_files_is_refused(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    struct fixture *cut = power_cut(f);
    assert_int_equal(io_disk_unlink(io_of(cut), JOURNAL), 0);
    rig_remove(io_of(cut), GUARD);
    expect_refusal(cut, "copy its hidden files too");
    expect_accepted_loss(cut, 1);
    fixture_free(f);
}

static struct fixture *without_any_journal_file(const struct fixture *f)
{
    struct fixture *cut = power_cut(f);
    assert_int_equal(io_disk_unlink(io_of(cut), NOTICE), 0);
    assert_int_equal(io_disk_unlink(io_of(cut), JOURNAL), 0);
    rig_remove(io_of(cut), GUARD);
    return cut;
}

static void a_log_below_its_high_watermark_is_damaged_if_that_was_durable(void **state)
{
    (void)state;
    struct fixture *f = fixture_new(false);
    log_set_high_watermark(f->run.log, 4);
    uint64_t barrier = log_checkpoint_barrier(f->run.log->directory);
    while (!log_checkpoint_passed(f->run.log->directory, barrier))
        rig_turn(f->run.rig);
    expect_log(power_cut(f), 4, LOG_OK);

    struct fixture *cut = without_any_journal_file(f);
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    expect_said(cut, "has lost offsets 1 to 3");
    stop(&cut->run); /* That lowers the high watermark. */
    assert_int_equal(size_of(cut, "/tmp/d/" SYNC_MARKER_NAME), -1);
    expect_log(cut, 1, LOG_E_DAMAGED);

    cut = without_any_journal_file(f); /* Restored over a directory that was stopped cleanly. */
    assert_int_equal(log_mark_write(io_of(cut), "/tmp/d", 7), 0);
    expect_log(cut, 1, LOG_E_DAMAGED);

    cut = without_any_journal_file(f); /* As Kafka or `replicated` leaves it. */
    assert_int_equal(io_disk_unlink(io_of(cut), "/tmp/d/" SYNC_MARKER_NAME), 0);
    assert_true(start(&cut->run) && open_log(&cut->run, false));
    expect_said(cut, "ends at offset 1, below its high watermark 4");
    assert_int_equal(log_require_complete(cut->run.log), LOG_OK);
    fixture_free(cut);

    cut = without_any_journal_file(f); /* Its recovery point was never checkpointed. */
    write_file(cut, "/tmp/d/" CHECKPOINT_RECOVERY, VIEW_EMPTY);
    rig_remove(io_of(cut), FOLDER);
    assert_true(start(&cut->run));
    assert_false(open_log(&cut->run, false));
    expect_said(cut, "is missing, so the partition is offline");
    fixture_free(cut);
    fixture_free(f);
}

/* The first cuts inside a batch, below the high watermark. The second restarts the log above it. */
static void an_interrupted_truncation_is_no_loss(void **state)
{
    (void)state;
    for (int restart = 0; restart < 2; restart++) {
        bool crashed = true;
        for (uint64_t nth = 1; crashed; nth++) {
            struct fixture *f = fixture_new(false);
            assert_true(append_next(&f->run, 3, SMALL_BYTES));
            log_set_high_watermark(f->run.log, 7);
            sim_node_fault(f->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
            struct log_task task = {.done = task_over};
            restart ? log_restart(f->run.log, 20, &task) : log_truncate(f->run.log, 6, &task);
            wait_for(&f->run, &task);
            crashed = dead(&f->run);
            struct fixture *cut = crash_as(f, SIM_CRASH_KILL, 0);
            assert_true(start(&cut->run) && open_log(&cut->run, false));
            assert_false(log_lacks_tail(cut->run.log));
            fixture_free(cut);
            fixture_free(f);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_are_not_written_into_another_history),
        cmocka_unit_test(entries_are_not_written_into_another_topic),
        cmocka_unit_test(the_state_file_identifies_another_topic),
        cmocka_unit_test(a_torn_batch_is_overwritten),
        cmocka_unit_test(the_journal_of_another_directory_is_not_replayed),
        cmocka_unit_test(version_1_is_replayed_with_the_proof_that_it_has),
        cmocka_unit_test(the_journal_waits_for_missing_files),
        cmocka_unit_test(entries_follow_a_moved_partition),
        cmocka_unit_test(the_copies_of_other_topics_are_set_aside),
        cmocka_unit_test(setting_a_copy_aside_survives_a_crash_at_every_call),
        cmocka_unit_test(copies_that_may_be_of_one_topic_stay_offline),
        cmocka_unit_test(a_successor_is_not_taken_for_the_moved_partition),
        cmocka_unit_test(an_entry_after_a_lost_direct_write_is_kept),
        cmocka_unit_test(a_crash_during_a_deletion_blocks_no_replay),
        cmocka_unit_test(if_no_segment_was_written_the_operator_decides),
        cmocka_unit_test(segments_that_have_every_entry_need_no_decision),
        cmocka_unit_test(a_journal_is_stale_once_the_log_has_continued),
        cmocka_unit_test(a_loss_is_remembered_until_the_replica_leads),
        cmocka_unit_test(giving_up_survives_a_crash_at_every_call),
        cmocka_unit_test(a_copy_without_hidden_files_is_refused),
        cmocka_unit_test(a_log_below_its_high_watermark_is_damaged_if_that_was_durable),
        cmocka_unit_test(an_interrupted_truncation_is_no_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
