/* journal_shards_test.c - three shards with one journal, each with its own event loop. */
#include "test/storage/rig/journal.h"

#include "log/directory/activity.h"

enum { SHARDS = 3 };

#define RING_BYTES (UINT64_C(256) * 1024)
#define LIMIT_US   (INT64_C(60) * 1000 * 1000)

/* Shard N owns partition N. */
struct shard {
    struct rig *rig;
    struct logs_part part;
    struct log *log;
};

struct shards {
    struct sim_world *world;
    struct sim_node *node;
    struct shard at[SHARDS];
};

static bool owns(void *context, struct view topic, int32_t partition)
{
    (void)topic;
    return (uint32_t)partition == ((const struct shard *)context)->part.index;
}

static void tell(void *context, const struct logs_lines *lines)
{
    struct logs *first = ((const struct shard *)context)->part.first;
    assert_true(logs_take_lines(first, lines));
    io_wake(first->io);
}

/* One turn of the shard that is next. A shard runs only if something has woken it. False: none is
 * due before `until_us`. */
static bool step(const struct shards *shards, int64_t until_us)
{
    struct io *io = NULL;
    if (sim_step(shards->world, until_us, &io) != SIM_TURN) return false;
    struct logs *logs = sim_tag_of(io);
    (void)io_turn(io, 0);
    if (io_turn(io, logs_turn(logs)) > 0) io_wake(io);
    return true;
}

static void run_for(const struct shards *shards, int64_t ms)
{
    int64_t until_us = sim_now_us(shards->world) + ms * 1000;
    while (step(shards, until_us))
        continue;
}

static void run_until(const struct shards *shards, bool (*done)(const struct shard *shard))
{
    int64_t until_us = sim_now_us(shards->world) + LIMIT_US;
    for (uint32_t i = 0; i < SHARDS; i++)
        while (!done(&shards->at[i]))
            assert_true(step(shards, until_us));
}

static bool is_open(const struct shard *shard)
{
    return log_open(shard->log) == LOG_OK;
}

static bool is_durable(const struct shard *shard)
{
    return log_end_durable(shard->log) == log_end_assigned(shard->log);
}

static bool is_written(const struct shard *shard)
{
    return log_end_written(shard->log) == log_end_assigned(shard->log);
}

static bool is_idle(const struct shard *shard)
{
    return logs_idle(shard->rig->logs);
}

static bool is_offline(const struct shard *shard)
{
    return shard->log->directory->error != 0;
}

static void start_shards(struct shards *shards, uint32_t syncs_per_s, bool is_new)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        struct shard *shard = &shards->at[i];
        struct rig *rig = shard->rig = rig_on(shards->node);
        if (i == 0 && is_new) format(rig);
        shard->part = (struct logs_part){i, SHARDS, shards->at[0].rig->logs, owns, tell, shard};
        rig->config.segment_bytes = 1U << 20;
        rig->options = (struct logs_options){
            .part = &shard->part, .journal_bytes = RING_BYTES, .journal_syncs_per_s = syncs_per_s};
        rig_start(rig);
        sim_tag(rig->io, rig->logs);
        struct logs_replica replica = {
            .topic = VIEW("t"), .partition = (int32_t)i, .config = &rig->config, .is_new = is_new};
        assert_int_equal(logs_replica(rig->logs, &replica, &shard->log), LOG_OK);
        (void)is_open(shard);
        io_wake(rig->io);
    }
    run_until(shards, is_open);
}

static void append_to(const struct shard *shard)
{
    rig_append(shard->rig, shard->log, &(struct rig_batch){.count = 1, .value_bytes = SMALL_BYTES});
    io_wake(shard->rig->io);
}

static void append_to_all(const struct shards *shards)
{
    for (uint32_t i = 0; i < SHARDS; i++)
        append_to(&shards->at[i]);
}

/* Each log has one flushed record, so its next ones can go to the journal. */
static struct shards *shards_new(uint64_t seed, uint32_t syncs_per_s)
{
    struct shards *shards = calloc(1, sizeof(*shards));
    shards->world = sim_world_new(seed, NULL);
    sim_world_set_journaled(shards->world);
    shards->node = sim_node_new(shards->world, "n");
    start_shards(shards, syncs_per_s, true);
    append_to_all(shards);
    run_until(shards, is_durable);
    return shards;
}

static void shards_delete(struct shards *shards)
{
    sim_world_free(shards->world);
    for (uint32_t i = 0; i < SHARDS; i++)
        free(shards->at[i].rig);
    free(shards);
}

static void expect_durable_records_after(const struct shards *shards, enum sim_crash kind)
{
    struct shards *cut = calloc(1, sizeof(*cut));
    cut->world = sim_world_new(1, NULL);
    cut->node = sim_node_fork(cut->world, shards->node, kind, (uint64_t)sim_now_us(shards->world));
    start_shards(cut, 1, false);
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_true(log_end_assigned(cut->at[i].log) >= log_end_durable(shards->at[i].log));
    shards_delete(cut);
}

static uint64_t commits_of(const struct shards *shards)
{
    uint64_t commits = 0;
    for (uint32_t i = 0; i < SHARDS; i++) {
        struct log_dir_info info;
        logs_dir_info(shards->at[i].rig->logs, 0, &info);
        commits += info.journal_commits;
    }
    return commits;
}

static bool exists(const struct shards *shards, const char *path)
{
    struct io_stat stat;
    return io_disk_stat(shards->at[0].rig->io, path, &stat) == 0;
}

static void stop_shards(const struct shards *shards)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        logs_stop(shards->at[i].rig->logs);
        io_wake(shards->at[i].rig->io);
    }
    run_for(shards, 1000);
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_true(is_idle(&shards->at[i]));
    for (uint32_t i = SHARDS; i-- > 1;)
        logs_close_part(shards->at[i].rig->logs);
    logs_close(shards->at[0].rig->logs, 77);
}

/* The first shard's commit runs, and the entries of all three wait for the next one. */
static void queue_behind_a_slow_commit(const struct shards *shards)
{
    sim_node_slow_disk(shards->node, 0, 200);
    append_to(&shards->at[0]);
    run_for(shards, 20);
    sim_node_slow_disk(shards->node, 0, 0);
    append_to_all(shards);
    run_until(shards, is_written);
}

static void one_commit_serves_all_shards(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    queue_behind_a_slow_commit(shards);
    run_until(shards, is_durable);
    run_until(shards, is_idle);
    assert_int_equal(commits_of(shards), 2);
    assert_false(exists(shards, "/tmp/d/.dohle-journal.1"));
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(shards->at[i].log->flushed, 1);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    stop_shards(shards);
    assert_false(exists(shards, JOURNAL));
    assert_true(exists(shards, "/tmp/d/.kafka_cleanshutdown"));
    shards_delete(shards);
}

/* It has started the running commit, and the next one would wait for its clients. */
static void a_blocked_shard_delays_no_other_acknowledgement(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    queue_behind_a_slow_commit(shards);
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_true(logs_dir_sync_started_ms(shards->at[i].rig->logs, 0) != INT64_MAX);
    sim_shard_pause(shards->at[0].rig->io, 30000);
    run_for(shards, 400);
    assert_true(is_durable(&shards->at[1]) && is_durable(&shards->at[2]));
    for (int i = 0; i < 100; i++) { /* More than the ring holds, and no checkpoint can end. */
        append_to(&shards->at[1]);
        run_for(shards, 30);
        assert_true(is_durable(&shards->at[1]));
    }
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    run_until(shards, is_durable);
    run_until(shards, is_idle);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    shards_delete(shards);
}

/* Checkpoints that any shard asks for, beside appends and short pauses, with a crash at any time.
 */
static void no_checkpoint_frees_what_another_shard_needs(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct shards *shards = shards_new(seed, seed % 2);
        struct io *dice = shards->at[0].rig->io;
        for (int i = 0; i < 400; i++) {
            const struct shard *shard = &shards->at[io_random(dice, IO_RANDOM_JITTER) % SHARDS];
            uint64_t choice = io_random(dice, IO_RANDOM_JITTER) % 40;
            append_to(shard);
            if (choice == 0) sim_shard_pause(shard->rig->io, 20);
            if (choice == 1) shard->log->directory->commit_wanted = true;
            run_for(shards, (int64_t)choice % 4);
            if (i % 10 == 0)
                expect_durable_records_after(shards, i % 20 ? SIM_CRASH_WORST : SIM_CRASH_SECTORS);
        }
        run_until(shards, is_durable);
        assert_true(commits_of(shards) > 50);
        stop_shards(shards);
        assert_false(exists(shards, JOURNAL));
        shards_delete(shards);
    }
}

static void a_failed_commit_takes_every_shard_offline(void **state)
{
    (void)state;
    const struct sim_fault faults[] = {
        {.calls = SIM_CALL_SYNC, .under = JOURNAL, .nth = 2},
        {.calls = SIM_CALL_WRITE, .under = JOURNAL, .nth = 2, .kind = SIM_FAULT_TORN},
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct shards *shards = shards_new(1, 0);
        sim_node_fault(shards->node, &faults[i]);
        queue_behind_a_slow_commit(shards);
        run_until(shards, is_offline);
        for (uint32_t at = 0; at < SHARDS; at++) {
            assert_false(is_durable(&shards->at[at]));
            assert_non_null(strstr(shards->at[at].rig->said, i == 0 ? "not sync" : "not write"));
        }
        expect_durable_records_after(shards, SIM_CRASH_SECTORS);
        shards_delete(shards);
    }
}

static void a_torn_write_without_space_is_repeated(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    sim_node_fault(shards->node, &(struct sim_fault){.kind = SIM_FAULT_TORN,
                                                     .calls = SIM_CALL_WRITE,
                                                     .under = JOURNAL,
                                                     .nth = 2,
                                                     .error = -ENOSPC});
    queue_behind_a_slow_commit(shards);
    for (int i = 0; i < 60; i++) {
        run_for(shards, 5);
        expect_durable_records_after(shards, SIM_CRASH_ALL);
    }
    run_until(shards, is_durable);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    shards_delete(shards);
}

/* It can flush nothing, so the others must not wait for a checkpoint, and the journal must stay. */
static void a_shard_that_fails_does_not_block_the_shutdown(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    append_to_all(shards);
    run_until(shards, is_durable);
    logs_dir_fail(shards->at[2].rig->logs, 0, -EIO);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    stop_shards(shards);
    assert_true(exists(shards, JOURNAL));
    assert_false(exists(shards, "/tmp/d/.kafka_cleanshutdown"));
    shards_delete(shards);
}

static void a_removed_journal_is_replaced_for_all_shards(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    append_to_all(shards);
    run_until(shards, is_durable);
    assert_int_equal(io_disk_unlink(shards->at[0].rig->io, JOURNAL), 0);
    append_to(&shards->at[2]);
    run_for(shards, 1000);
    assert_non_null(strstr(shards->at[2].rig->said, "was removed or replaced"));
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(shards->at[i].log->flushed, log_end_assigned(shards->at[i].log));
    for (int round = 0; round < 2; round++) {
        append_to_all(shards);
        run_until(shards, is_durable);
    }
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(shards->at[i].log->journaled_segments, 1);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    shards_delete(shards);
}

/* Six syncs in three seconds are the limit, and the first shard has none of them. */
static void the_syncs_of_all_shards_create_the_journal(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 2);
    for (uint32_t i = 0; i < 6; i++) {
        assert_false(exists(shards, JOURNAL));
        append_to(&shards->at[1 + i % 2]);
        run_for(shards, 50);
    }
    assert_true(exists(shards, JOURNAL));
    shards_delete(shards);
}

/* The first shard has a journal entry, and large writes keep it at the limit of unsynced data. */
static void large_writes_on_one_shard_start_no_checkpoint(void **state)
{
    (void)state;
    struct shards *shards = shards_new(1, 0);
    const struct shard *bulk = &shards->at[0];
    bulk->rig->config.segment_bytes = 64U << 20;
    log_configure(bulk->log, &bulk->rig->config);
    append_to_all(shards);
    run_until(shards, is_durable);
    sim_node_slow_disk(shards->node, 0, 100);
    for (int round = 0; round < 5; round++) {
        struct rig_batch batch = {.count = 1, .value_bytes = LARGE_BYTES};
        struct log_appended out;
        while (rig_append_buf(bulk->log, rig_batch(bulk->rig, &batch), &out) == LOG_OK)
            continue;
        io_wake(bulk->rig->io);
        run_until(shards, is_durable);
    }
    assert_int_equal(shards->at[1].log->flushed, 1);
    expect_durable_records_after(shards, SIM_CRASH_WORST);
    stop_shards(shards);
    shards_delete(shards);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_commit_serves_all_shards),
        cmocka_unit_test(a_blocked_shard_delays_no_other_acknowledgement),
        cmocka_unit_test(no_checkpoint_frees_what_another_shard_needs),
        cmocka_unit_test(a_failed_commit_takes_every_shard_offline),
        cmocka_unit_test(a_torn_write_without_space_is_repeated),
        cmocka_unit_test(a_shard_that_fails_does_not_block_the_shutdown),
        cmocka_unit_test(a_removed_journal_is_replaced_for_all_shards),
        cmocka_unit_test(the_syncs_of_all_shards_create_the_journal),
        cmocka_unit_test(large_writes_on_one_shard_start_no_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
