/* journal_erasure_test.c - the journal gives up its copies of the records that have left a log. */
#include "log/partition/journaling.h"
#include "test/storage/rig/cleaner.h"
#include "test/storage/rig/journal.h"

#define SECRET_KEY 987654
#define LIMIT_MS   30000

static bool holds_secret(struct sim_node *node, const char *path)
{
    struct view bytes = sim_node_peek(node, path), secret = VIEW("k987654");
    assert_true(bytes.size > 0);
    for (const uint8_t *at = bytes.data, *end = at + bytes.size - secret.size;
         (at = memchr(at, 'k', (size_t)(end - at))) != NULL; at++)
        if (memcmp(at, secret.data, secret.size) == 0) return true;
    return false;
}

/* The first write to a segment is not journaled. */
static void open_with_journal(struct bench *bench, uint32_t journal_bytes)
{
    bench_open(bench, 1000);
    rig_stop(bench->rig);
    bench->journal_bytes = journal_bytes;
    bench->initial_ms = 1;
    bench->rig->config.cleanup_compact = false;
    bench->rig->config.cleanup_delete = true;
    bench->rig->config.file_delete_delay_ms = 0;
    bench_start(bench);
    bench->log = bench_replica(bench, 0, true);
    bench_key(bench, bench->log, 1);
    bench_run(bench, 100);
}

static void put_secret(struct bench *bench)
{
    bench_key(bench, bench->log, SECRET_KEY);
    bench_run(bench, 100);
    assert_true(holds_secret(bench->node, JOURNAL));
}

static void delete_topic(struct bench *bench)
{
    logs_remove(bench->rig->logs, bench->log, LOG_REMOVAL_TOPIC_DELETED, NULL);
}

static void delete_records(struct bench *bench)
{
    bench_roll(bench, bench->log);
    assert_int_equal(log_delete_records(bench->log, 2), LOG_OK);
}

static void expire(struct bench *bench)
{
    bench->rig->config.retention_ms = 1;
    bench_configure(bench);
    bench->rig->config.retention_ms = -1;
}

/* The value's successor would have the same key, so the tombstone must go too. */
static void compact(struct bench *bench)
{
    struct log_config config = bench->rig->config;
    config.cleanup_compact = true;
    config.delete_retention_ms = 0;
    log_configure(bench->log, &config);
    bench_put(bench, bench->log,
              (struct rig_batch){.count = 1, .key_from = SECRET_KEY, .tombstones = true});
    for (int pass = 0; pass < 2; pass++) {
        bench_dirty(bench, bench->log);
        bench_run(bench, 3 * BACKOFF_MS);
    }
}

static void truncate_log(struct bench *bench)
{
    bench_truncate(bench, 1);
}

static void move_away(struct bench *bench)
{
    bench_event(bench, MOVE);
}

static void every_removal_erases_the_journal(void **state)
{
    void (*const removals[])(struct bench *) = {delete_topic, delete_records, expire,
                                                compact,      truncate_log,   move_away};
    for (size_t i = 0; i < 2 * ARRAY_SIZE(removals); i++) {
        bool is_written = i % 2 == 1;
        struct bench bench;
        open_with_journal(&bench, 1U << 20);
        struct log *other = bench_replica(&bench, 1, true);
        put_secret(&bench);
        removals[i / 2](&bench);
        for (int second = 0; second < LIMIT_MS / 1000; second++) {
            if (is_written) bench_key(&bench, other, second);
            bench_run(&bench, 1000);
        }
        if (holds_secret(bench.node, JOURNAL)) fail_msg("case %zu has left the record", i);
        bench.assigned = 0;
        sim_node_crash(bench.node, SIM_CRASH_WORST, 0);
        bench.rig->io = sim_node_start(bench.node);
        bench_start(&bench);
        other = bench_replica(&bench, 1, !is_written);
        bench_use(&bench, other);
        assert_int_equal(log_end_assigned(other), is_written ? LIMIT_MS / 1000 : 0);
        bench_close(&bench);
    }
}

/* The record is in the newest of 48 slices, and the ring has wrapped. */
static void slow_syncs_do_not_prolong_it(void **state)
{
    struct bench bench;
    open_with_journal(&bench, 12U << 20);
    for (int i = 0; i < 500; i++) {
        bench_put(&bench, bench.log, (struct rig_batch){.count = 1, .value_bytes = 30000});
        bench_run(&bench, 20);
    }
    const struct journal_progress *progress = &bench.log->directory->journal->member.progress;
    assert_true(progress->head > progress->full_sectors);
    put_secret(&bench);
    delete_topic(&bench);
    bench_run(&bench, 1000);
    sim_node_slow_disk(bench.node, 0, 700);
    bench_run(&bench, LIMIT_MS - 1000);
    assert_false(holds_secret(bench.node, JOURNAL));
    sim_node_heal(bench.node);
    bench_close(&bench);
}

static void a_displaced_journal_is_erased_before_it_is_set_aside(void **state)
{
    struct bench bench;
    open_with_journal(&bench, 1U << 20);
    put_secret(&bench);
    rig_remove(bench.rig->io, GUARD);
    bench_run(&bench, LIMIT_MS);
    assert_false(holds_secret(bench.node, JOURNAL ".stray"));
    bench_close(&bench);
}

/* The ring has spent entries on both sides of its end, and live ones between them. */
static void erasing_survives_a_crash_at_every_call(void **state)
{
    bool crashed = true;
    for (uint64_t nth = 1; crashed; nth++) {
        struct fixture *f = fixture_new(false);
        append_settled(f, 7, SMALL_BYTES);
        checkpoint(f);
        append_settled(f, 1, SMALL_BYTES);
        struct journal_member *member = &f->run.log->directory->journal->member;
        uint64_t end = member->progress.header.start;
        sim_node_fault(f->run.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH, .nth = nth});
        journal_ring_request_erasure(member, end);
        (void)append_next(&f->run, 1, SMALL_BYTES);
        crashed = dead(&f->run);
        if (!crashed) assert_int_equal(member->progress.erased, end);
        expect_survival_of_any_crash(f, nth);
        fixture_free(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_removal_erases_the_journal),
        cmocka_unit_test(slow_syncs_do_not_prolong_it),
        cmocka_unit_test(a_displaced_journal_is_erased_before_it_is_set_aside),
        cmocka_unit_test(erasing_survives_a_crash_at_every_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
