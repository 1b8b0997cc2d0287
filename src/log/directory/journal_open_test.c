/* journal_open_test.c - a journal that is created while the logs are in use. */
#include "test/storage/rig/journal.h"

#include "log/format/clean_shutdown.h"
#include "log/partition/journaling.h"
#include "log/segment/file_cache.h"

/* As with dohle.journal.enable=auto: there is no journal yet. */
static struct fixture *automatic_new(enum io_filesystem filesystem)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    if (filesystem == IO_FILESYSTEM_JOURNALED) sim_world_set_journaled(f->world);
    if (filesystem == IO_FILESYSTEM_PLAIN) sim_world_set_plain(f->world);
    f->model.automatic = true;
    fixture_attach(f, sim_node_new(f->world, "n"));
    format(f->run.rig);
    assert_true(start(&f->run) && open_log(&f->run, true));
    return f;
}

/* Turn the event loop for at most `ms`, or until the journal's creation has begun. */
static void watch_for(struct fixture *f, int64_t ms)
{
    int64_t until_ms = io_now_ms(f->run.rig->io) + ms;
    const struct log_directory *directory = f->run.log->directory;
    while (io_now_ms(f->run.rig->io) < until_ms) {
        (void)logs_turn(f->run.rig->logs);
        if (directory->journal_creator == NULL) return;
        rig_turn(f->run.rig);
    }
}

/* Its creation is submitted, and has not run. */
static void append_until_the_journal_is_due(struct fixture *f)
{
    struct logs_options *options = &f->run.rig->logs->options;
    uint32_t rate = options->journal_syncs_per_s;
    options->journal_syncs_per_s = UINT32_MAX;
    append_settled(f, 69, SMALL_BYTES);
    options->journal_syncs_per_s = rate;
    assert_true(append(&f->run, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES}));
    f->model.has_last = false;
    watch_for(f, 1000);
    assert_null(f->run.log->directory->journal_creator);
    assert_null(f->run.log->directory->journal);
}

static void only_frequent_small_appends_create_a_journal(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    f->run.rig->config.segment_bytes = 8U << 20;
    log_configure(f->run.log, &f->run.rig->config);
    append_settled(f, 30, SMALL_BYTES);
    append_settled(f, 70, LARGE_BYTES);
    watch_for(f, 3100);
    assert_non_null(f->run.log->directory->journal_creator);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    append_settled(f, 3, SMALL_BYTES);
    assert_int_equal(journal_commits(f), 3);
    assert_string_equal(f->run.rig->said, "");
    expect_survival(f);

    const enum io_filesystem others[] = {IO_FILESYSTEM_OTHER, IO_FILESYSTEM_PLAIN};
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        f = automatic_new(others[i]);
        append_settled(f, 70, SMALL_BYTES);
        watch_for(f, 3100);
        assert_int_equal(size_of(f, JOURNAL), -1);
        assert_int_equal(size_of(f, JOURNAL ".tmp"), -1);
        assert_string_equal(f->run.rig->said, "");
        expect_survival(f);
    }
}

static void expect_a_journal_after_crowded_commits(uint32_t open_files_max, size_t count)
{
    struct fixture *f = automatic_new(IO_FILESYSTEM_PLAIN);
    struct rig *rig = f->run.rig;
    rig->logs->options.open_files_max = open_files_max;
    log_files_resize(rig->logs);
    struct log *logs[2 * IO_SYNCS_AT_ONCE];
    for (size_t i = 0; i < count; i++) {
        struct logs_replica replica = {
            .topic = VIEW("u"), .partition = (int32_t)i, .config = &rig->config, .is_new = true};
        assert_int_equal(logs_replica(rig->logs, &replica, &logs[i]), LOG_OK);
    }
    for (int round = 0; round < 1 + (int)(2 * ARRAY_SIZE(logs) / count); round++) {
        if (round == 1) sim_node_slow_disk(f->run.node, 0, 10);
        for (size_t i = 0; i < count; i++)
            rig_append(rig, logs[i], &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
        rig_settle(rig);
    }
    assert_non_null(f->run.log->directory->journal);
    fixture_free(f);
}

static void crowded_commits_create_a_journal_on_a_plain_file_system(void **state)
{
    (void)state;
    expect_a_journal_after_crowded_commits(0, 2);
    expect_a_journal_after_crowded_commits(0, 2 * IO_SYNCS_AT_ONCE);
    expect_a_journal_after_crowded_commits(16,
                                           2 * IO_SYNCS_AT_ONCE); /* At most eight in a commit. */
}

/* It is created as soon as the load shows, with half of its ring, and used beyond the first wrap.
 */
static void a_new_journal_grows_with_its_use(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    f->run.rig->config.segment_bytes = 8U << 20;
    log_configure(f->run.log, &f->run.rig->config);
    append_settled(f, 61, SMALL_BYTES);
    assert_non_null(f->run.log->directory->journal);
    const struct journal_progress *journal = &f->run.log->directory->journal->member.progress;
    assert_int_equal(size_of(f, JOURNAL),
                     JOURNAL_PAGE_BYTES + journal->full_sectors / 2 * JOURNAL_SECTOR_BYTES);
    for (uint64_t appends = 1; journal->head < journal->full_sectors + 200; appends++) {
        append_settled(f, 1, 30000);
        assert_int_equal(journal_commits(f), appends);
        if (appends % 8 == 0) expect_survival_of_any_crash(f, appends);
    }
    assert_int_equal(size_of(f, JOURNAL), f->run.log->directory->journal_bytes);
    expect_survival(f);
}

/* False: two commits that extend the ring made fewer calls. */
static bool grow_with_fault(struct sim_fault fault)
{
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_settled(f, 61, SMALL_BYTES);
    f->run.trouble = true;
    uint64_t failures = io_counts(f->run.rig->io).failures;
    sim_node_fault(f->run.node, &fault);
    for (int i = 0; i < 2; i++)
        (void)append_next(&f->run, 1, SMALL_BYTES);
    bool struck = dead(&f->run) || io_counts(f->run.rig->io).failures > failures;
    if (fault.error == -ENOMEM) assert_int_equal(journal_commits(f), 2);
    expect_survival_of_any_crash(f, fault.nth);
    fixture_free(f);
    return struck;
}

static void the_growth_survives_a_fault_at_every_call(void **state)
{
    (void)state;
    const struct sim_fault faults[] = {
        {.kind = SIM_FAULT_CRASH},
        {.error = -EIO, .calls = SIM_CALL_WRITE | SIM_CALL_SYNC, .under = JOURNAL},
        {.error = -ENOMEM, .calls = SIM_CALL_WRITE, .under = JOURNAL},
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct sim_fault fault = faults[i];
        for (fault.nth = 1; grow_with_fault(fault);)
            fault.nth++;
        assert_true(fault.nth > 4);
    }
}

static void a_new_journal_acknowledges_no_earlier_write(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    struct crash_run *run = &f->run;
    struct rig_batch batch = {.count = 1, .value_bytes = SMALL_BYTES};
    append_until_the_journal_is_due(f);
    sim_node_fault(run->node, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                  .calls = SIM_CALL_SYNC,
                                                  .under = SEGMENT,
                                                  .stall_ms = 2000});
    f->model.has_last = false;
    assert_true(append(run, &batch));
    while (log_end_written(run->log) < 71)
        rig_turn(run->rig);
    assert_null(run->log->directory->journal);
    while (run->log->directory->journal == NULL)
        rig_turn(run->rig);
    assert_true(append(run, &batch));
    while (journal_commits(f) == 0)
        rig_turn(run->rig);
    assert_int_equal(log_end_durable(run->log), 70);
    settle(run);
    assert_int_equal(log_end_durable(run->log), 72);
    expect_survival(f);
}

static void a_shutdown_during_the_creation_leaves_no_journal(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    stop(&f->run);
    assert_int_equal(size_of(f, JOURNAL), -1);
    assert_int_equal(size_of(f, JOURNAL ".tmp"), -1);
    assert_true(size_of(f, "/tmp/d/" LOG_MARK_NAME) > 0);
    assert_string_equal(f->run.rig->said, "");
    expect_survival(f);
}

/* False: the creation made fewer calls. Only a crash or an I/O error stops the appends. */
static bool create_with_fault(struct sim_fault fault)
{
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    f->run.trouble = true;
    sim_node_fault(f->run.node, &fault);
    settle(&f->run);
    bool struck = dead(&f->run) || f->run.log->directory->journal == NULL;
    if (struck && !dead(&f->run)) {
        expect_said(f, fault.error == -EIO ? "is offline" : "segments are synced directly");
        assert_int_equal(append_next(&f->run, 1, SMALL_BYTES), fault.error != -EIO);
        assert_int_equal(size_of(f, JOURNAL ".tmp"), -1);
    }
    sim_node_heal(f->run.node);
    expect_survival_of_any_crash(f, fault.nth);
    fixture_free(f);
    return struck;
}

static void the_creation_survives_a_fault_at_every_call(void **state)
{
    (void)state;
    const uint32_t calls = SIM_CALL_WRITE | SIM_CALL_SYNC | SIM_CALL_RENAME | SIM_CALL_MKDIR;
    const struct sim_fault faults[] = {
        {.kind = SIM_FAULT_CRASH},
        {.error = -EIO, .calls = calls | SIM_CALL_SYNC_DIR},
        {.error = -ENOSPC, .calls = calls},
        {.error = -EFBIG, .calls = SIM_CALL_WRITE},
        {.error = -EMFILE, .calls = SIM_CALL_OPEN},
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct sim_fault fault = faults[i];
        for (fault.nth = 1; create_with_fault(fault);)
            fault.nth++;
        assert_true(fault.nth > 2);
    }
}

static void a_busy_segment_is_flushed_before_the_checkpoint(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    int64_t flushed = f->run.log->flushed;
    append_settled(f, 17, 30000);
    assert_int_equal(f->run.log->flushed, flushed);
    append_settled(f, 1, 30000);
    assert_int_equal(f->run.log->flushed, flushed + 18);
    assert_int_equal(f->run.log->journaled_segments, 1);
    expect_survival(f);
}

static void the_journal_leaves_most_of_the_free_space(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    struct io_space space;
    append_until_the_journal_is_due(f);
    assert_int_equal(io_disk_space(f->run.rig->io, "/tmp/d", &space), 0);
    sim_node_space(f->run.node, space.total_bytes - space.free_bytes + (15U << 20));
    append_settled(f, 3, SMALL_BYTES);
    expect_said(f, "has too little space for a journal");
    assert_int_equal(size_of(f, JOURNAL), -1);
    expect_survival(f);
}

/* The window that has just ended had 5 MiB, and this many direct commits. */
static void end_window(const struct fixture *f, uint64_t commits)
{
    struct log_journal *journal = f->run.log->directory->journal;
    journal->window_started_ms = io_now_ms(f->run.rig->io) - 250;
    journal->window_bytes = 5U << 20;
    journal->window_direct_commits = commits;
}

/* Writing them twice would halve the throughput of the disk. */
static void medium_writes_skip_the_journal_at_a_high_rate(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 1);
    end_window(f, 5);
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 1);
    append_settled(f, 1, SMALL_BYTES);
    assert_int_equal(journal_commits(f), 2);
    io_turn(f->run.rig->io, io_now_ms(f->run.rig->io) + 300);
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 3);
    expect_survival(f);
}

static void a_slow_device_journals_larger_commits(void **state)
{
    (void)state;
    const struct {
        int64_t latency_us;
        uint64_t commits;
        uint32_t value_bytes;
        bool journaled;
    } cases[] = {
        {100,  64, 80000,  true },
        {100,  64, 100000, false},
        {100,  32, 80000,  false},
        {1500, 11, 80000,  true },
        {1500, 10, 80000,  false},
    };
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        uint64_t before = journal_commits(f);
        f->run.log->directory->device->latency_us = cases[i].latency_us;
        end_window(f, cases[i].commits);
        append_settled(f, 1, cases[i].value_bytes);
        assert_int_equal(journal_commits(f) - before, cases[i].journaled);
    }
    expect_survival(f);
}

static void the_writes_of_other_shards_count_too(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    struct log_journal *journal = f->run.log->directory->journal;
    journal->window_started_ms = io_now_ms(f->run.rig->io) - 250;
    journal->member.ring->written_bytes += 5U << 20;
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 0);
    expect_survival(f);
}

/* A default Java producer has 80 KiB in flight for one partition. Each commit takes all of that, so
 * no write waits when it ends. */
static void a_lone_producer_gets_a_journal_and_stays_in_it(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(IO_FILESYSTEM_JOURNALED);
    f->run.rig->config.segment_bytes = 64U << 20;
    log_configure(f->run.log, &f->run.rig->config);
    append_settled(f, 62, 80000);
    assert_non_null(f->run.log->directory->journal);
    uint64_t before = journal_commits(f);
    int64_t until_ms = io_now_ms(f->run.rig->io) + 600;
    for (uint64_t appends = 1; appends < 100 || io_now_ms(f->run.rig->io) < until_ms; appends++) {
        append_settled(f, 1, 80000);
        assert_int_equal(journal_commits(f) - before, appends);
    }
    expect_survival(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_frequent_small_appends_create_a_journal),
        cmocka_unit_test(a_new_journal_acknowledges_no_earlier_write),
        cmocka_unit_test(crowded_commits_create_a_journal_on_a_plain_file_system),
        cmocka_unit_test(a_new_journal_grows_with_its_use),
        cmocka_unit_test(the_growth_survives_a_fault_at_every_call),
        cmocka_unit_test(a_shutdown_during_the_creation_leaves_no_journal),
        cmocka_unit_test(the_journal_leaves_most_of_the_free_space),
        cmocka_unit_test(medium_writes_skip_the_journal_at_a_high_rate),
        cmocka_unit_test(a_slow_device_journals_larger_commits),
        cmocka_unit_test(the_writes_of_other_shards_count_too),
        cmocka_unit_test(a_lone_producer_gets_a_journal_and_stays_in_it),
        cmocka_unit_test(the_creation_survives_a_fault_at_every_call),
        cmocka_unit_test(a_busy_segment_is_flushed_before_the_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
