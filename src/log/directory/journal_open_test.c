/* journal_open_test.c - a journal that is created while the logs are in use. */
#include "test/storage/rig/journal.h"

#include "log/format/clean_shutdown.h"
#include "log/partition/journaling.h"

/* As with dohle.journal.enable=auto: there is no journal yet. */
static struct fixture *automatic_new(bool journaled_file_system)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    if (journaled_file_system) sim_world_set_journaled(f->world);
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

/* Its first step is submitted, and has not run. */
static void append_until_the_journal_is_due(struct fixture *f)
{
    append_settled(f, 70, SMALL_BYTES);
    assert_non_null(f->run.log->directory->journal_creator);
    watch_for(f, 3100);
    assert_null(f->run.log->directory->journal_creator);
    assert_null(f->run.log->directory->journal);
}

static void only_frequent_small_appends_create_a_journal(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(true);
    f->run.rig->config.segment_bytes = 8U << 20;
    log_configure(f->run.log, &f->run.rig->config);
    append_settled(f, 30, SMALL_BYTES);
    append_settled(f, 70, LARGE_BYTES);
    watch_for(f, 3100);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    append_settled(f, 3, SMALL_BYTES);
    assert_int_equal(journal_commits(f), 3);
    assert_string_equal(f->run.rig->said, "");
    expect_survival(f);

    f = automatic_new(false);
    append_until_the_journal_is_due(f);
    append_settled(f, 3, SMALL_BYTES);
    assert_int_equal(size_of(f, JOURNAL), -1);
    assert_int_equal(size_of(f, JOURNAL ".tmp"), -1);
    assert_string_equal(f->run.rig->said, "");
    expect_survival(f);
}

static void a_new_journal_acknowledges_no_earlier_write(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(true);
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

static void a_shutdown_cancels_the_creation(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(true);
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
    struct fixture *f = automatic_new(true);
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
        {.kind = SIM_FAULT_CRASH            },
        { .error = -EIO, .calls = calls | SIM_CALL_SYNC_DIR},
        { .error = -ENOSPC,                     .calls = calls},
        { .error = -EFBIG,            .calls = SIM_CALL_WRITE},
        { .error = -EMFILE,             .calls = SIM_CALL_OPEN},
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
    struct fixture *f = automatic_new(true);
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
    struct fixture *f = automatic_new(true);
    struct io_space space;
    append_until_the_journal_is_due(f);
    assert_int_equal(io_disk_space(f->run.rig->io, "/tmp/d", &space), 0);
    sim_node_space(f->run.node, space.total_bytes - space.free_bytes + (15U << 20));
    append_settled(f, 3, SMALL_BYTES);
    expect_said(f, "has too little space for a journal");
    assert_int_equal(size_of(f, JOURNAL), -1);
    expect_survival(f);
}

/* Writing them twice would halve the throughput of the disk. */
static void medium_writes_skip_the_journal_at_a_high_rate(void **state)
{
    (void)state;
    struct fixture *f = automatic_new(true);
    append_until_the_journal_is_due(f);
    settle(&f->run);
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 1);
    struct log_journal *journal = f->run.log->directory->journal;
    journal->window_started_ms = io_now_ms(f->run.rig->io) - 250;
    journal->window_bytes = 5U << 20;
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 1);
    append_settled(f, 1, SMALL_BYTES);
    assert_int_equal(journal_commits(f), 2);
    io_turn(f->run.rig->io, io_now_ms(f->run.rig->io) + 300);
    append_settled(f, 1, 10000);
    assert_int_equal(journal_commits(f), 3);
    expect_survival(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_frequent_small_appends_create_a_journal),
        cmocka_unit_test(a_new_journal_acknowledges_no_earlier_write),
        cmocka_unit_test(a_shutdown_cancels_the_creation),
        cmocka_unit_test(the_journal_leaves_most_of_the_free_space),
        cmocka_unit_test(medium_writes_skip_the_journal_at_a_high_rate),
        cmocka_unit_test(the_creation_survives_a_fault_at_every_call),
        cmocka_unit_test(a_busy_segment_is_flushed_before_the_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
