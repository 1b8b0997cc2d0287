/* clean_progress_test.c - no log stops compaction or retention for itself or for the others, on
 * simulated time. An argument selects tests by name. */
#include "log/compaction/cleaner.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"
#include "log/retention/retention.h"
#include "record/crc.h"
#include "test/storage/rig/cleaner.h"

#define SETTLE_MS 3000

/* A second log that is never the dirtiest: 40 compacted records, and two of one key. */
static struct log *add_bystander(struct bench *bench)
{
    struct log *log = bench_replica(bench, 1, true);
    bench_put(bench, log, (struct rig_batch){.count = 40, .key_from = 100});
    bench_roll(bench, log);
    bench_run(bench, SETTLE_MS);
    bench_dirty(bench, log);
    return log;
}

static void expect_idle(struct bench *bench)
{
    uint64_t passes = bench->rig->logs->cleaner->passes;
    bench->iterations = 0;
    bench_run(bench, 60 * BACKOFF_MS);
    assert_int_equal(bench->rig->logs->cleaner->passes, passes);
    assert_in_range(bench->iterations, 1, 400);
}

static void batches_with_more_keys_than_the_map(void **state)
{
    static const struct {
        enum codec codec;
        uint32_t map_bytes;
        int32_t keys;
        uint64_t passes_max;
    } rows[] = {
        {CODEC_NONE,   1,        100,   15},
        {CODEC_GZIP,   1,        100,   15},
        {CODEC_SNAPPY, 1,        100,   15},
        {CODEC_LZ4,    1,        100,   15},
        {CODEC_ZSTD,   24000,    5000,  12},
        {CODEC_ZSTD,   1U << 20, 20000, 1 },
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        struct log *other = add_bystander(&bench);
        logs_clean_limit(bench.rig->logs, rows[i].map_bytes, 0);
        for (int k = 0; k < 2; k++)
            bench_put(&bench, bench.log,
                      (struct rig_batch){.count = rows[i].keys, .codec = rows[i].codec});
        bench_roll(&bench, bench.log);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), rows[i].keys);
        assert_int_equal(bench_records(&bench, other), 41);
        assert_in_range(bench.rig->logs->cleaner->passes - 2, 1, rows[i].passes_max);
        expect_idle(&bench);
        bench_close(&bench);
    }
}

/* Partition 0 needs 70 passes, is the dirtiest before each, and may be overdue as well. */
static void logs_take_turns(void **state)
{
    for (int overdue = 0; overdue < 2; overdue++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        struct log *other = add_bystander(&bench);
        logs_clean_limit(bench.rig->logs, 1, 0);
        if (overdue) bench.rig->config.max_compaction_lag_ms = 1;
        bench_configure(&bench);
        bench_put(&bench, bench.log, (struct rig_batch){.count = 1000});
        bench_roll(&bench, bench.log);
        while (bench.rig->logs->cleaner->passes < 5)
            bench_run(&bench, 1);
        assert_int_equal(bench_records(&bench, other), 41);
        bench_close(&bench);
    }
}

static void an_overdue_log_goes_first(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    struct log *other = add_bystander(&bench);
    bench.rig->config.max_compaction_lag_ms = 1;
    log_configure(other, &bench.rig->config);
    bench_dirty(&bench, bench.log);
    bench.rig->logs->cleaner->next_ms =
        io_now_ms(bench.rig->io) + 100; /* Both are sealed by then. */
    while (bench.rig->logs->cleaner->pass == NULL)
        bench_run(&bench, 1);
    assert_true(log_job_is_running(other, LOG_JOB_COMPACTION));
    bench_close(&bench);
}

static void limit_memory(struct bench *bench, uint64_t free_bytes)
{
    struct mem *mem = io_mem(bench->rig->io);
    mem->limit_bytes = free_bytes == 0 ? 0 : mem_used(mem) + free_bytes;
}

static void a_failing_log_is_retried_ever_less_often(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    struct log *other = add_bystander(&bench);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 1, .value_bytes = 900000});
    bench_key(&bench, bench.log, 0);
    bench_roll(&bench, bench.log);
    rig_settle(bench.rig);
    limit_memory(&bench, 500000); /* Less than the batch. */
    bench_run(&bench, 600000);
    assert_int_equal(bench_records(&bench, other), 41);
    assert_int_equal(bench_records(&bench, bench.log), 2);
    assert_in_range(bench.log->cleaner.failures, 10, 20);
    limit_memory(&bench, 0);
    bench_run(&bench, 65000 + SETTLE_MS);
    assert_int_equal(bench_records(&bench, bench.log), 1);
    bench_close(&bench);
}

/* There is less memory than the keys or the output need. */
static void compaction_makes_do_with_little_memory(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    for (int i = 0; i < 40; i++)
        bench_put(&bench, bench.log,
                  (struct rig_batch){.count = 500, .key_from = i % 20 * 500, .value_bytes = 80});
    bench_roll(&bench, bench.log);
    rig_settle(bench.rig);
    limit_memory(&bench, 900000);
    bench_run(&bench, 300000);
    limit_memory(&bench, 0);
    assert_int_equal(bench_records(&bench, bench.log), 10000);
    bench_close(&bench);
}

static void expect_uncleanable(struct bench *bench, struct log *other, int64_t records)
{
    bench_run(bench, SETTLE_MS);
    assert_non_null(strstr(bench->rig->said, "t-0 is uncleanable"));
    assert_int_equal(bench_records(bench, bench->log), records);
    assert_int_equal(bench_records(bench, other), 41);
    expect_idle(bench);
}

static void a_damaged_batch_costs_only_its_log(void **state)
{
    static const uint32_t bits[] = {
        3 * 8 + 1, /* The base offset, by 2^33, */
        7 * 8 + 1, /* and by 2, which puts it after the newer record. */
        63 * 8,    /* A record. */
    };
    for (size_t i = 0; i < ARRAY_SIZE(bits); i++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        struct log *other = add_bystander(&bench);
        bench_key(&bench, bench.log, 1);
        bench_key(&bench, bench.log, 1);
        bench_key(&bench, bench.log, 2);
        bench_roll(&bench, bench.log);
        assert_int_equal(bench.rig->logs->cleaner->passes, 1);
        bench.log->config.cleanup_compact = false;
        bench_run(&bench, 100);
        assert_true(sim_node_rot(bench.node, segment_path(bench.log->segments[0]).text, bits[i]));
        bench_configure(&bench);
        expect_uncleanable(&bench, other, 3);
        bench_close(&bench);
    }
}

static void a_wrong_epoch_is_not_copied_from_a_segment_that_was_just_loaded(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    struct log *other = add_bystander(&bench);
    bench_key(&bench, bench.log, 1);
    bench_key(&bench, bench.log, 2);
    bench_key(&bench, bench.log, 1);
    bench_roll(&bench, bench.log);
    bench.log->config.cleanup_compact = false;
    bench_run(&bench, 100);
    struct segment *segment = bench.log->segments[0];
    uint64_t epoch_bytes = segment->size_bytes / 3 + BATCH_AT_MAGIC - 1;
    assert_true(sim_node_rot(bench.node, segment_path(segment).text, epoch_bytes * 8 + 4));
    segment->epochs = SEGMENT_EPOCHS_UNCHECKED;
    bench_configure(&bench);
    expect_uncleanable(&bench, other, 3);
    bench_close(&bench);
}

/* Keys 0 to 2 in a batch with a valid CRC, in which one byte of the second record is changed. */
static void put_malformed(struct bench *bench, uint32_t at, uint8_t byte)
{
    struct buf *buf = rig_batch(bench->rig, &(struct rig_batch){.count = 3, .timestamp_ms = 1});
    uint32_t record_bytes = (buf->size_bytes - BATCH_HEADER_BYTES) / 3;
    buf->data[BATCH_HEADER_BYTES + record_bytes + at] = byte;
    store_be32(buf->data + 17, crc_32c(buf->data + 21, buf->size_bytes - 21));
    bench_replicate(bench, bench->log, buf, log_end_assigned(bench->log));
}

/* The batch stays whole, and so does the older record of key 0. Key 7 is compacted. */
static void record_offsets_out_of_order(void **state)
{
    static const struct {
        uint32_t at;
        uint8_t zigzag;
    } changes[] = {
        {3, 0     }, /* The offset delta is repeated, */
        {3, 2 * 9 }, /* too large, */
        {3, 1     }, /* or negative. */
        {0, 2 * 60}, /* The record is longer than the batch. */
    };
    for (size_t i = 0; i < 2 * ARRAY_SIZE(changes); i++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        if (i % 2 == 1) logs_clean_limit(bench.rig->logs, 1, 0);
        bench_key(&bench, bench.log, 0);
        bench_put(&bench, bench.log, (struct rig_batch){.count = 12, .key_from = 7});
        put_malformed(&bench, changes[i / 2].at, changes[i / 2].zigzag);
        bench_key(&bench, bench.log, 2);
        bench_key(&bench, bench.log, 7);
        bench_roll(&bench, bench.log);
        bench_run(&bench, SETTLE_MS);
        assert_null(strstr(bench.rig->said, "uncleanable"));
        assert_int_equal(bench_records(&bench, bench.log), 1 + 11 + 3 + 2);
        expect_idle(&bench);
        bench_close(&bench);
    }
}

static void a_malformed_batch_does_not_bring_a_deleted_key_back(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    bench.rig->config.delete_retention_ms = 1;
    bench_configure(&bench);
    put_malformed(&bench, 3, 0);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 4, .key_from = 1, .tombstones = true});
    for (int pass = 0; pass < 4; pass++) {
        bench_key(&bench, bench.log, 9);
        bench_roll(&bench, bench.log);
        bench_run(&bench, SETTLE_MS);
    }
    assert_int_equal(bench_records(&bench, bench.log), 3 + 2 + 1); /* Keys 3 and 4 have expired. */
    bench_close(&bench);
}

/* A segment of 100 kB, half of it obsolete, and a limit of 10 kB/s. */
static void start_throttled(struct bench *bench)
{
    bench_open(bench, NEVER_MS);
    logs_clean_limit(bench->rig->logs, 1U << 20, 10000);
    for (int i = 0; i < 100; i++)
        bench_put(bench, bench->log,
                  (struct rig_batch){.count = 1, .key_from = i % 50, .value_bytes = 930});
    bench_roll(bench, bench->log);
    bench_run(bench, SETTLE_MS);
    assert_true(log_job_is_running(bench->log, LOG_JOB_COMPACTION));
}

/* The pass reads the segment twice and writes half of it. */
static void the_throttle_limits_the_rate(void **state)
{
    struct bench bench;
    start_throttled(&bench);
    bench_run(&bench, 21000);
    assert_int_equal(bench_records(&bench, bench.log), 100);
    bench_run(&bench, 4000);
    assert_int_equal(bench_records(&bench, bench.log), 50);
    bench_close(&bench);
}

static void a_throttled_pass_gives_way(void **state)
{
    enum { LIFTED, TRUNCATED, POLICY, STOPPED, CASES };
    for (int i = 0; i < 2 * CASES; i++) {
        struct bench bench;
        start_throttled(&bench);
        if (i >= CASES) bench_run(&bench, 12000); /* It is copying by then. */
        logs_clean_limit(bench.rig->logs, 1U << 20, i % CASES == LIFTED ? 0 : 1);
        bench_run(&bench, 200);
        if (i % CASES == TRUNCATED) bench_truncate(&bench, 90);
        if (i % CASES == STOPPED) bench_event(&bench, RESTART);
        if (i % CASES == POLICY) {
            bench.rig->config.cleanup_compact = false;
            bench_configure(&bench);
            logs_clean_limit(bench.rig->logs, 1U << 20, 0);
        }
        bench_run(&bench, 500);
        static const int64_t records[] = {50, 90, 100, 100};
        assert_false(log_job_is_running(bench.log, LOG_JOB_COMPACTION));
        assert_int_equal(bench_records(&bench, bench.log), records[i % CASES]);
        bench_close(&bench);
    }
}

/* One pass follows the other without a pause. */
static void retention_runs_between_passes(void **state)
{
    struct bench bench;
    bench_open(&bench, 100);
    logs_clean_limit(bench.rig->logs, 1, 20000);
    bench.rig->config.cleanup_delete = true;
    bench.rig->config.retention_ms = 5000;
    bench_configure(&bench);
    bench_put(&bench, bench.log, (struct rig_batch){.count = 1000});
    bench_roll(&bench, bench.log);
    bench_run(&bench, 10000);
    assert_in_range(bench.rig->logs->cleaner->passes, 2, 20);
    assert_int_equal(bench_records(&bench, bench.log), 0);
    bench_close(&bench);
}

/* Partition 0 is first in the queue, and its truncation waits for a sync. */
static void a_waiting_log_does_not_block_retention(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    bench.rig->config.cleanup_compact = false;
    bench.rig->config.cleanup_delete = true;
    bench.rig->config.retention_bytes = 0;
    struct log *other = bench_replica(&bench, 1, true);
    bench_dirty(&bench, other);
    bench_key(&bench, bench.log, 1);
    bench_run(&bench, 100);
    sim_node_fault(bench.node, &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                                   .calls = SIM_CALL_WRITE,
                                                   .under = "/tmp/d/t-0",
                                                   .stall_ms = 20000});
    bench_key(&bench, bench.log, 1);
    struct log_task task = {.done = bench_truncated};
    log_truncate(bench.log, 1, &task);
    log_retention_schedule(bench.log);
    log_retention_schedule(other);
    bench_run(&bench, SETTLE_MS);
    assert_int_equal(task.result, LOG_LATER);
    assert_int_equal(log_start(other), 2);
    bench_run(&bench, 30000);
    bench_close(&bench);
}

/* The disk is full when the segment's indexes are written. */
static void a_failed_seal_is_retried(void **state)
{
    for (int compact = 0; compact < 2; compact++) {
        struct bench bench;
        bench_open(&bench, compact ? NEVER_MS : 1000);
        bench.rig->config.cleanup_compact = compact;
        bench.rig->config.cleanup_delete = !compact;
        bench.rig->config.retention_bytes = 0;
        bench_configure(&bench);
        sim_node_fault(bench.node,
                       &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                           .error = -ENOSPC,
                                           .under = "/tmp/d/t-0/00000000000000000000.index"});
        bench_dirty(&bench, bench.log);
        bench_run(&bench, 500);
        assert_false(bench.log->segments[0]->sealed);
        bench_run(&bench, 10000);
        assert_int_equal(bench_records(&bench, bench.log), compact);
        bench_close(&bench);
    }
}

/* ---- transactions ---- */

static int64_t first_offset_from(struct bench *bench, int64_t offset)
{
    struct log_range range;
    struct log_read in = {offset, INT64_MAX, 1000, true};
    assert_int_equal(rig_read(bench->rig, bench->log, &in, &range), LOG_OK);
    int64_t first = range.offset_first;
    log_range_release(&range);
    return first;
}

static void put_in_transaction(struct bench *bench, int32_t key, int32_t sequence)
{
    bench_put(bench, bench->log,
              (struct rig_batch){.count = 1,
                                 .key_from = key,
                                 .producer_id = 4,
                                 .sequence = sequence,
                                 .transactional = true});
}

static void end_transaction(struct bench *bench, bool commit)
{
    bench_use(bench, bench->log);
    rig_marker(bench->rig, bench->log, 4, 0, commit);
    log_set_high_watermark(bench->log, log_end_assigned(bench->log));
}

/* Two values of key 1, then a third in a transaction that stays open over the event. */
static void an_open_transaction_bounds_compaction(void **state)
{
    for (int i = 0; i < 2 * EVENTS; i++) {
        bool commit = i >= EVENTS;
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        bench.follower = i % EVENTS == FOLLOWER;
        bench_dirty(&bench, bench.log);
        put_in_transaction(&bench, 1, 0);
        bench_roll(&bench, bench.log);
        bench_key(&bench, bench.log, 2);
        bench_key(&bench, bench.log, 2);
        bench_roll(&bench, bench.log);
        bench_key(&bench, bench.log, 3);
        bench_run(&bench, 10000);
        bench_event(&bench, i % EVENTS);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), 5);
        expect_idle(&bench);
        end_transaction(&bench, commit);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), 3);
        assert_int_equal(first_offset_from(&bench, 0), commit ? 2 : 1);
        bench_close(&bench);
    }
}

/* A record above the high watermark may be truncated, so it replaces nothing. */
static void the_high_watermark_bounds_compaction(void **state)
{
    struct bench bench;
    bench_open(&bench, NEVER_MS);
    bench_dirty(&bench, bench.log);
    rig_append(bench.rig, bench.log, &(struct rig_batch){.count = 1, .key_from = 1});
    bench_roll(&bench, bench.log);
    bench_run(&bench, SETTLE_MS);
    assert_int_equal(bench_records(&bench, bench.log), 2);
    log_set_high_watermark(bench.log, 3);
    bench_run(&bench, SETTLE_MS);
    assert_int_equal(bench_records(&bench, bench.log), 1);
    bench_close(&bench);
}

/* The marker may still be truncated, which makes the transaction open again. */
static void an_uncommitted_marker_bounds_compaction(void **state)
{
    for (enum event event = NOTHING; event <= MOVE; event++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        bench_key(&bench, bench.log, 1);
        put_in_transaction(&bench, 1, 0);
        bench_roll(&bench, bench.log);
        rig_marker(bench.rig, bench.log, 4, 0, true);
        bench_run(&bench, 10000);
        bench_event(&bench, event);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), 2);
        log_set_high_watermark(bench.log, 3);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), 1);
        bench_close(&bench);
    }
}

/* Three passes with the event before each: an aborted transaction loses its records, then its
 * index entry, then its marker. The committed one after it stays whole. */
static void aborted_transactions_go_in_steps(void **state)
{
    static const struct {
        int64_t markers, aborted;
    } steps[] = {
        {2, 1},
        {2, 0},
        {1, 0}
    };
    for (enum event event = NOTHING; event < EVENTS; event++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        bench.follower = event == FOLLOWER;
        bench.rig->config.delete_retention_ms = 1000;
        bench.rig->config.segment_bytes = 200; /* Data and markers are in different groups. */
        bench_configure(&bench);
        for (int32_t i = 0; i < 4; i++) {
            put_in_transaction(&bench, 10 + i, i);
            if (i % 2 == 1) end_transaction(&bench, i == 3);
        }
        bench.rig->config.min_compaction_lag_ms = 10000;
        for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
            bench.log->config.cleanup_compact = false;
            bench_dirty(&bench, bench.log);
            bench_key(&bench, bench.log, 1);
            bench_run(&bench, 11000);
            bench_event(&bench, event);
            bench_configure(&bench);
            bench_run(&bench, SETTLE_MS);
            struct bench_files files = bench_files(&bench, bench.log);
            assert_int_equal(files.records, 4);
            assert_int_equal(files.markers, steps[i].markers);
            assert_int_equal(files.aborted, steps[i].aborted);
            assert_int_equal(log_last_stable(bench.log), log_end_assigned(bench.log));
        }
        bench_close(&bench);
    }
}

/* One key, once every 2^32 offsets. Only empty segments can be merged. */
static void offsets_beyond_31_bits(void **state)
{
    for (enum event event = NOTHING; event <= POWER_CUT; event++) {
        struct bench bench;
        bench_open(&bench, NEVER_MS);
        for (int64_t i = 0; i < 6; i++) {
            struct rig_batch what = {.count = 1, .key_from = i == 0 ? 7 : 1, .timestamp_ms = 1};
            bench_replicate(&bench, bench.log, rig_batch(bench.rig, &what), i << 32);
        }
        bench_roll(&bench, bench.log);
        bench_run(&bench, SETTLE_MS);
        assert_int_equal(bench_records(&bench, bench.log), 2);
        bench_dirty(&bench, bench.log);
        bench_key(&bench, bench.log, 2);
        bench_run(&bench, SETTLE_MS);
        bench_event(&bench, event);
        bench_use(&bench, bench.log);
        assert_int_equal(bench_files(&bench, bench.log).segments, 3);
        assert_int_equal(first_offset_from(&bench, 0), 0);
        assert_int_equal(first_offset_from(&bench, 1), (INT64_C(5) << 32) + 2);
        assert_int_equal(first_offset_from(&bench, INT64_C(3) << 32), (INT64_C(5) << 32) + 2);
        bench_close(&bench);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batches_with_more_keys_than_the_map),
        cmocka_unit_test(logs_take_turns),
        cmocka_unit_test(an_overdue_log_goes_first),
        cmocka_unit_test(a_failing_log_is_retried_ever_less_often),
        cmocka_unit_test(compaction_makes_do_with_little_memory),
        cmocka_unit_test(a_damaged_batch_costs_only_its_log),
        cmocka_unit_test(a_wrong_epoch_is_not_copied_from_a_segment_that_was_just_loaded),
        cmocka_unit_test(record_offsets_out_of_order),
        cmocka_unit_test(a_malformed_batch_does_not_bring_a_deleted_key_back),
        cmocka_unit_test(the_throttle_limits_the_rate),
        cmocka_unit_test(a_throttled_pass_gives_way),
        cmocka_unit_test(retention_runs_between_passes),
        cmocka_unit_test(a_waiting_log_does_not_block_retention),
        cmocka_unit_test(a_failed_seal_is_retried),
        cmocka_unit_test(an_open_transaction_bounds_compaction),
        cmocka_unit_test(the_high_watermark_bounds_compaction),
        cmocka_unit_test(an_uncommitted_marker_bounds_compaction),
        cmocka_unit_test(aborted_transactions_go_in_steps),
        cmocka_unit_test(offsets_beyond_31_bits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
