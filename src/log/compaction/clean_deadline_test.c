/* clean_deadline_test.c - each compaction and retention setting acts neither early nor late,
 * whatever happens to the log meanwhile. An argument selects tests by name. */
#include "log/compaction/cleaner.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/cleaner.h"
#include "test/storage/rig/legacy.h"

#define DEADLINE_MS 60000
#define EVENT_MS    20000 /* When the event happens. */
#define SLACK_MS    3000

static void expect(const char *what, enum event event, const char *when, int64_t got, int64_t want)
{
    if (got != want)
        fail_msg("%s, with %s: %lld %s the deadline, expected %lld", what, event_names[event],
                 (long long)got, when, (long long)want);
}

/* Run until `elapsed_ms` after the wall time `start_ms`. */
static void run_until(struct bench *bench, int64_t start_ms, int64_t elapsed_ms)
{
    bench_run(bench, start_ms + elapsed_ms - io_wall_ms(bench->rig->io));
}

static void open_for(struct bench *bench, enum event event, int64_t interval_ms)
{
    bench_open(bench, interval_ms);
    bench->follower = event == FOLLOWER;
}

/* Zero is the default, or no limit. */
struct settings {
    bool compact, delete;
    uint32_t dirty_permil;
    int64_t min_lag_ms, max_lag_ms, retention_ms, retention_bytes;
};

static void configure(struct bench *bench, const struct settings *settings)
{
    struct log_config *config = &bench->rig->config;
    config->cleanup_compact = settings->compact;
    config->cleanup_delete = settings->delete;
    config->min_cleanable_dirty_permil = settings->dirty_permil > 0 ? settings->dirty_permil : 500;
    config->min_compaction_lag_ms = settings->min_lag_ms;
    config->max_compaction_lag_ms = settings->max_lag_ms > 0 ? settings->max_lag_ms : INT64_MAX;
    config->retention_ms = settings->retention_ms > 0 ? settings->retention_ms : -1;
    config->retention_bytes = settings->retention_bytes > 0 ? settings->retention_bytes : -1;
    bench_configure(bench);
}

/* The log has 40 compacted records, a dirty segment with two of one key, and one record in the
 * active segment. */
#define RECORDS 43

static const struct promise {
    const char *name;
    int64_t records; /* Left after the deadline. */
    struct settings first;
    struct settings later; /* Set at the deadline, if it has a policy. */
} promises[] = {
    {"max.compaction.lag.ms",        42, {.compact = true, .max_lag_ms = DEADLINE_MS},                            {0}                                   },
    {"min.compaction.lag.ms",
     42,                                 {.compact = true, .dirty_permil = 1, .min_lag_ms = DEADLINE_MS},
     {0}                                                                                                                                                },
    {"both lags",                    42, {.compact = true, .min_lag_ms = DEADLINE_MS, .max_lag_ms = DEADLINE_MS}, {0}                                   },
    {"min.cleanable.dirty.ratio",    42, {.compact = true},                                                       {.compact = true, .dirty_permil = 100}},
    {"a new max.compaction.lag.ms",  42, {.compact = true},                                                       {.compact = true, .max_lag_ms = 1000} },
    {"retention.ms",                 0,  {.delete = true, .retention_ms = DEADLINE_MS},                           {0}                                   },
    {"retention.ms with compact",
     0,                                  {.compact = true, .delete = true, .retention_ms = DEADLINE_MS},
     {0}                                                                                                                                                },
    {"retention.bytes",
     3,                                  {.delete = true, .retention_bytes = 1000},
     {.delete = true, .retention_bytes = 200}                                                                                                           },
    {"retention.bytes with compact",
     1,                                  {.compact = true, .retention_bytes = 1},
     {.compact = true, .delete = true, .retention_bytes = 1}                                                                                            },
    {"delete to compact",
     42,                                 {.delete = true, .dirty_permil = 1},
     {.compact = true, .dirty_permil = 1}                                                                                                               },
    {"compact to delete",
     0,                                  {.compact = true, .retention_ms = 1},
     {.delete = true, .retention_ms = 1}                                                                                                                },
};

static void try_promise(const struct promise *promise, enum event event, bool no_timestamps)
{
    bool changes = promise->later.compact || promise->later.delete;
    bool cleaner = changes ? promise->later.compact : promise->first.compact;
    struct bench bench;
    open_for(&bench, event, cleaner ? NEVER_MS : 1000); /* The cleaner needs no retention check. */
    bench.no_timestamps = no_timestamps;
    int64_t start_ms = io_wall_ms(bench.rig->io);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 40, .key_from = 100});
    bench_roll(&bench, bench.log);
    bench_run(&bench, BACKOFF_MS + 200);
    assert_int_equal(bench.rig->logs->cleaner->passes, 1);
    configure(&bench, &promise->first);
    bench_dirty(&bench, bench.log);
    bench_key(&bench, bench.log, 2);
    run_until(&bench, start_ms, EVENT_MS);
    bench_event(&bench, event);
    run_until(&bench, start_ms, DEADLINE_MS - 100);
    expect(promise->name, event, "before", bench_records(&bench, bench.log), RECORDS);
    if (changes) configure(&bench, &promise->later);
    /* As in Kafka, a move gives the files a new modification time. */
    run_until(&bench, start_ms,
              DEADLINE_MS + SLACK_MS + (no_timestamps && event == MOVE ? EVENT_MS : 0));
    expect(promise->name, event, "after", bench_records(&bench, bench.log), promise->records);
    bench_close(&bench);
}

static void settings_keep_their_deadlines(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(promises); i++)
        for (enum event event = NOTHING; event < EVENTS; event++)
            try_promise(&promises[i], event, false);
}

static void deadlines_hold_without_timestamps(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(promises); i++)
        for (enum event event = NOTHING; event < TRUNCATION; event++)
            try_promise(&promises[i], event, true);
}

/* Cause a pass, which leaves one more record the first time. */
static int64_t records_after_a_pass(struct bench *bench)
{
    bench_dirty(bench, bench->log);
    bench_run(bench, 2 * BACKOFF_MS);
    return bench_records(bench, bench->log);
}

static void tombstones_stay_for_delete_retention(void **state)
{
    for (enum event event = NOTHING; event < EVENTS; event++) {
        struct bench bench;
        open_for(&bench, event, NEVER_MS);
        bench.rig->config.delete_retention_ms = DEADLINE_MS;
        bench_configure(&bench);
        int64_t start_ms = io_wall_ms(bench.rig->io);
        bench_key(&bench, bench.log, 5);
        bench_put(&bench, bench.log,
                  (struct rig_batch){.count = 1, .key_from = 5, .tombstones = true});
        bench_roll(&bench, bench.log);
        run_until(&bench, start_ms, EVENT_MS);
        bench_event(&bench, event);
        run_until(&bench, start_ms, DEADLINE_MS - SLACK_MS);
        expect("a tombstone", event, "before", records_after_a_pass(&bench), 2);
        run_until(&bench, start_ms, DEADLINE_MS + SLACK_MS);
        expect("a tombstone", event, "after", records_after_a_pass(&bench), 1);
        bench_close(&bench);
    }
}

/* The first pass ends before the tombstone, so its time starts with a later one. */
static void tombstones_outlast_their_values(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    logs_clean_limit(bench.rig->logs, 1, 0);
    bench.rig->config.delete_retention_ms = 0;
    bench_configure(&bench);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 20});
    bench_put(&bench, bench.log, (struct rig_batch){.count = 1, .tombstones = true});
    bench_roll(&bench, bench.log);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(bench.rig->logs->cleaner->passes, 2);
    assert_int_equal(bench_records(&bench, bench.log), 20);
    bench_close(&bench);
}

static void legacy_tombstones_get_a_horizon(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    struct rig *rig = bench.rig;
    rig->config.delete_retention_ms = 10000;
    configure(&bench, &(struct settings){.delete = true});
    struct legacy_rig_message message = {0, 1, "a", io_wall_ms(rig->io)};
    struct buf *buf = legacy_rig_set(rig, &message, 1);
    /* Make the value null: its length follows the key. */
    uint32_t value_at = BATCH_FRAME_BYTES + 4 + 2 + 8 + 4 + 1;
    store_be32(buf->data + value_at, UINT32_MAX);
    store_be32(buf->data + 8, value_at + 4 - BATCH_FRAME_BYTES);
    store_be32(buf->data + BATCH_FRAME_BYTES, crc_32(buf->data + 16, value_at + 4 - 16));
    struct log_append in = {.buf = buf, .size_bytes = value_at + 4, .origin = LOG_FOLLOWER};
    struct log_appended out;
    assert_int_equal(log_append(bench.log, &in, &out), LOG_OK);
    buf_release(buf);
    bench_roll(&bench, bench.log);
    bench_run(&bench, DEADLINE_MS);
    bench_dirty(&bench, bench.log);
    bench.log->checkpoint.cleaner = log_end_assigned(bench.log); /* As Kafka 3 may leave a log. */
    configure(&bench, &(struct settings){.compact = true, .dirty_permil = 1});
    assert_int_equal(records_after_a_pass(&bench), 2);
    bench_run(&bench, 10000);
    assert_int_equal(records_after_a_pass(&bench), 1);
    bench_close(&bench);
}

/* The first append after the deadline rolls. */
static void segments_roll_by_time(void **state)
{
    static const struct {
        const char *name;
        int64_t segment_ms, jitter_ms, max_lag_ms;
    } rows[] = {
        {"segment.ms",            DEADLINE_MS, 0,     INT64_MAX  },
        {"segment.jitter.ms",     DEADLINE_MS, 10000, INT64_MAX  },
        {"max.compaction.lag.ms", INT64_MAX,   0,     DEADLINE_MS},
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows) * EVENTS; i++) {
        enum event event = i % EVENTS;
        size_t row = i / EVENTS;
        struct bench bench;
        open_for(&bench, event, NEVER_MS);
        bench.rig->config.segment_ms = rows[row].segment_ms;
        bench.rig->config.segment_jitter_ms = rows[row].jitter_ms;
        bench.rig->config.max_compaction_lag_ms = rows[row].max_lag_ms;
        bench_configure(&bench);
        int64_t start_ms = io_wall_ms(bench.rig->io);
        bench_key(&bench, bench.log, 1);
        run_until(&bench, start_ms, EVENT_MS);
        bench_event(&bench, event);
        bench_use(&bench, bench.log);
        int64_t jitter_ms = log_active(bench.log)->jitter_ms;
        assert_in_range(jitter_ms, rows[row].jitter_ms > 0, rows[row].jitter_ms);
        run_until(&bench, start_ms, DEADLINE_MS - jitter_ms - 100);
        bench_key(&bench, bench.log, 2);
        expect(rows[row].name, event, "before", log_segments(bench.log), 1);
        bench_run(&bench, 200);
        bench_key(&bench, bench.log, 3);
        expect(rows[row].name, event, "after", log_segments(bench.log), 2);
        bench_close(&bench);
    }
}

static void an_idle_log_is_compacted_by_the_maximum_lag(void **state)
{
    for (int i = 0; i < 2 * EVENTS; i++) {
        enum event event = i % EVENTS;
        struct bench bench;
        open_for(&bench, event, NEVER_MS);
        bench.no_timestamps = i >= EVENTS;
        configure(&bench, &(struct settings){.compact = true, .max_lag_ms = DEADLINE_MS});
        int64_t start_ms = io_wall_ms(bench.rig->io);
        bench_key(&bench, bench.log, 1);
        bench_key(&bench, bench.log, 1);
        run_until(&bench, start_ms, EVENT_MS);
        bench_event(&bench, event);
        run_until(&bench, start_ms, DEADLINE_MS - 100);
        expect("an idle log", event, "before", bench_records(&bench, bench.log), 2);
        /* These give the file a new modification time. */
        run_until(&bench, start_ms, DEADLINE_MS + SLACK_MS + (event >= MOVE ? EVENT_MS : 0));
        expect("an idle log", event, "after", bench_records(&bench, bench.log), 1);
        bench_run(&bench, 3 * DEADLINE_MS);
        assert_int_equal(log_segments(bench.log), 2);
        assert_int_equal(bench.rig->logs->cleaner->passes, 1);
        bench_close(&bench);
    }
}

static void old_timestamps_do_not_keep_the_cleaner_busy(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    configure(&bench, &(struct settings){.compact = true, .max_lag_ms = DEADLINE_MS});
    for (int second = 0; second < 150; second++) {
        struct buf *buf = rig_batch(bench.rig, &(struct rig_batch){.count = 1, .timestamp_ms = 5});
        bench_replicate(&bench, bench.log, buf, second);
        bench_run(&bench, 1000);
    }
    assert_int_equal(bench.rig->logs->cleaner->passes, 2);
    bench_close(&bench);
}

static void files_stay_for_the_delete_delay(void **state)
{
    for (int i = 0; i < 4; i++) {
        bool for_ever = i >= 2;
        struct bench bench;
        bench_open(&bench, 1000);
        bench.rig->config.file_delete_delay_ms = for_ever ? INT64_MAX : DEADLINE_MS;
        configure(&bench,
                  &(struct settings){.compact = i % 2, .delete = !(i % 2), .retention_ms = 1});
        bench_dirty(&bench, bench.log);
        bench_run(&bench, DEADLINE_MS);
        assert_int_equal(bench_files(&bench, bench.log).deleted, 1);
        bench_run(&bench, SLACK_MS);
        assert_int_equal(bench_files(&bench, bench.log).deleted, for_ever);
        bench_close(&bench);
    }
}

static void the_longest_intervals_mean_never(void **state)
{
    struct bench bench;
    bench_open(&bench, INT64_MAX);
    bench.initial_ms = 1;
    bench.rig->config.delete_retention_ms = INT64_MAX;
    bench_put(&bench, bench.log, (struct rig_batch){.count = 1, .key_from = 5, .tombstones = true});
    bench_run(&bench, 100);
    bench_event(&bench, RESTART);
    assert_int_equal(records_after_a_pass(&bench), 2);
    assert_int_equal(records_after_a_pass(&bench), 2);
    logs_clean_every(bench.rig->logs, INT64_MAX);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(records_after_a_pass(&bench), 4);
    logs_clean_every(bench.rig->logs, BACKOFF_MS);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(bench_records(&bench, bench.log), 2);
    bench_close(&bench);
}

/* Also if the metadata arrives only after the initial delay. */
static void the_first_retention_check_comes_early(void **state)
{
    for (int late = 0; late < 2; late++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        configure(&bench, &(struct settings){.delete = true, .retention_ms = 1});
        bench_dirty(&bench, bench.log);
        rig_stop(bench.rig);
        bench.initial_ms = 30000;
        bench_start(&bench);
        if (late) bench_run(&bench, 31000);
        bench.log = bench_replica(&bench, 0, false);
        if (!late) bench_run(&bench, 29000);
        assert_int_equal(bench_records(&bench, bench.log), 2);
        bench_run(&bench, SLACK_MS);
        assert_int_equal(bench_records(&bench, bench.log), 0);
        bench_close(&bench);
    }
}

/* Two segments without timestamps, written 30 s apart, are merged 15 s later. */
static void a_merged_segment_keeps_its_age(void **state)
{
    for (enum event event = NOTHING; event <= POWER_CUT; event++) {
        struct bench bench;
        open_for(&bench, event, NEVER_MS);
        bench.no_timestamps = true;
        configure(&bench, &(struct settings){.delete = true});
        bench_dirty(&bench, bench.log);
        bench_run(&bench, 30000);
        int64_t start_ms = io_wall_ms(bench.rig->io);
        bench_dirty(&bench, bench.log);
        bench_run(&bench, 15000);
        configure(&bench,
                  &(struct settings){.compact = true, .delete = true, .retention_ms = DEADLINE_MS});
        run_until(&bench, start_ms, EVENT_MS);
        bench_event(&bench, event);
        run_until(&bench, start_ms, DEADLINE_MS - 100);
        expect("a merged segment", event, "before", bench_records(&bench, bench.log), 1);
        bench_run(&bench, SLACK_MS);
        expect("a merged segment", event, "after", bench_records(&bench, bench.log), 0);
        bench_close(&bench);
    }
}

static void age_counts_from_the_last_append(void **state)
{
    struct bench bench;
    bench_open(&bench, 1000);
    bench.no_timestamps = true;
    configure(&bench, &(struct settings){.delete = true, .retention_ms = DEADLINE_MS});
    bench_key(&bench, bench.log, 1);
    bench_run(&bench, DEADLINE_MS - SLACK_MS);
    bench_key(&bench, bench.log, 2);
    bench_run(&bench, DEADLINE_MS - 100);
    assert_int_equal(bench_records(&bench, bench.log), 2);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(bench_records(&bench, bench.log), 0);
    bench_close(&bench);
}

/* After an unclean election the log is cut inside a batch of its compacted part. */
static void records_after_a_truncation_are_dirty(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    bench_key(&bench, bench.log, 1);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 10, .key_from = 100});
    bench_roll(&bench, bench.log);
    bench_run(&bench, SLACK_MS);
    bench_truncate(&bench, 8);
    assert_int_equal(log_end_assigned(bench.log), 1);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 10, .key_from = 1});
    bench_roll(&bench, bench.log);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(bench_records(&bench, bench.log), 10);
    bench_close(&bench);
}

/* The log has lost its tail, or the node crashed before the checkpoint followed a truncation. */
static void a_checkpoint_above_the_log_is_lowered(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    struct rig *rig = bench.rig;
    bench_key(&bench, bench.log, 1);
    rig_stop(rig);
    assert_int_equal(
        disk_replace(rig->io, rig->dir, "cleaner-offset-checkpoint", VIEW("0\n1\nt 0 8\n")), 0);
    bench_start(&bench);
    bench.log = bench_replica(&bench, 0, false);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 10, .key_from = 1});
    bench_roll(&bench, bench.log);
    bench_run(&bench, SLACK_MS);
    assert_int_equal(bench_records(&bench, bench.log), 10);
    bench_close(&bench);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_keep_their_deadlines),
        cmocka_unit_test(deadlines_hold_without_timestamps),
        cmocka_unit_test(tombstones_stay_for_delete_retention),
        cmocka_unit_test(tombstones_outlast_their_values),
        cmocka_unit_test(legacy_tombstones_get_a_horizon),
        cmocka_unit_test(segments_roll_by_time),
        cmocka_unit_test(an_idle_log_is_compacted_by_the_maximum_lag),
        cmocka_unit_test(old_timestamps_do_not_keep_the_cleaner_busy),
        cmocka_unit_test(files_stay_for_the_delete_delay),
        cmocka_unit_test(the_longest_intervals_mean_never),
        cmocka_unit_test(the_first_retention_check_comes_early),
        cmocka_unit_test(a_merged_segment_keeps_its_age),
        cmocka_unit_test(age_counts_from_the_last_append),
        cmocka_unit_test(a_checkpoint_above_the_log_is_lowered),
        cmocka_unit_test(records_after_a_truncation_are_dirty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
