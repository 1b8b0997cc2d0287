/* journal_commit_test.c - commits that the event loop submits, large commits, the bypass, the
 * write-back, the size of the ring, and the syncs ahead of a roll, on a simulated disk. */
#include "test/storage/rig/journal.h"

#include <errno.h>

#include "io/device.h"
#include "log/directory/journal_commit.h"
#include "log/partition/segment_list.h"
#include "log/segment/file_cache.h"

enum { LOGS = 40, BATCH_BYTES = 30000, VERSION_AT = 12 };

#define MIB (UINT32_C(1) << 20U)

static const struct logs_options small_journal = {.journal_bytes = MIB};
static const struct logs_options large_journal = {.journal_bytes = UINT64_C(8) * MIB};

struct server {
    struct sim_world *world;
    struct sim_node *node;
    struct rig *rig;
    struct log *logs[LOGS];
    uint32_t count;
};

static void open_logs(struct server *server, struct logs_options options, bool is_new)
{
    struct rig *rig = server->rig = rig_on(server->node);
    if (is_new) format(rig);
    const char *const paths[] = {rig->dir};
    rig->config.segment_bytes = 18 * MIB;
    options.paths = paths;
    options.path_count = 1;
    options.node_id = 1;
    options.config = rig->config;
    options.say = rig_say;
    options.context = rig;
    assert_int_equal(logs_open(rig->io, &options, &rig->logs), LOGS_OK);
    for (uint32_t i = 0; i < server->count; i++) {
        struct logs_replica replica = {
            .topic = VIEW("t"), .partition = (int32_t)i, .config = &rig->config, .is_new = is_new};
        assert_int_equal(logs_replica(rig->logs, &replica, &server->logs[i]), LOG_OK);
        while (log_open(server->logs[i]) == LOG_LATER)
            rig_turn(rig);
        assert_int_equal(log_open(server->logs[i]), LOG_OK);
    }
}

static void append_to_all(const struct server *server, uint32_t value_bytes)
{
    for (uint32_t i = 0; i < server->count; i++)
        rig_append(server->rig, server->logs[i],
                   &(struct rig_batch){.count = 1, .value_bytes = value_bytes});
}

/* Each log has one flushed record, so its next ones can go to the journal. */
static struct server server_new(uint64_t seed, uint32_t count, struct logs_options options)
{
    struct server server = {.world = rig_world(seed), .count = count};
    sim_world_set_journaled(server.world);
    server.node = sim_node_new(server.world, "n");
    open_logs(&server, options, true);
    append_to_all(&server, SMALL_BYTES);
    rig_settle(server.rig);
    return server;
}

static void server_free(const struct server *server)
{
    sim_world_free(server->world);
    free(server->rig);
}

static void run_for(const struct server *server, int64_t ms)
{
    for (int64_t until_ms = io_now_ms(server->rig->io) + ms; io_now_ms(server->rig->io) < until_ms;)
        rig_turn(server->rig);
}

static void expect_durable_records(const struct server *server, enum sim_crash kind)
{
    struct server cut = {.world = rig_world(1), .count = server->count};
    cut.node = sim_node_fork(cut.world, server->node, kind, (uint64_t)sim_now_us(server->world));
    open_logs(&cut, (struct logs_options){0}, false);
    for (uint32_t i = 0; i < server->count; i++)
        assert_true(log_end_assigned(cut.logs[i]) >= log_end_durable(server->logs[i]));
    server_free(&cut);
}

static const struct journal_committer *committer_of(const struct server *server)
{
    return container_of(server->logs[0]->directory->journal, struct journal_committer, journal);
}

static const struct journal_ring *ring_of(const struct server *server)
{
    return committer_of(server)->journal.member.ring;
}

/* ---- commits from the event loop ------------------------------------------------------------- */

static bool is_submitted(const struct server *server)
{
    const struct io_op *op = &committer_of(server)->op;
    return op->in_flight && op->job.argument == &ring_of(server)->commit.write;
}

/* Append until a commit is submitted. It has not reached the disk yet. */
static void submit_commit(const struct server *server)
{
    for (int attempts = 0; attempts == 0 || !is_submitted(server); attempts++) {
        assert_true(attempts < 20);
        rig_settle(server->rig);
        append_to_all(server, 5000);
        for (int64_t until_ms = logs_turn(server->rig->logs); !committer_of(server)->op.in_flight;
             until_ms = logs_turn(server->rig->logs))
            (void)io_turn(server->rig->io, until_ms);
    }
}

static bool is_durable(const struct server *server)
{
    for (uint32_t i = 0; i < server->count; i++)
        if (log_end_durable(server->logs[i]) < log_end_assigned(server->logs[i])) return false;
    return true;
}

/* The simulator refuses some of them, and the ring wraps. */
static void submitted_commits_survive_power_cuts(void **state)
{
    (void)state;
    struct server server = server_new(1, 2, (struct logs_options){.journal_bytes = MIB / 8});
    for (int i = 0; i < 60; i++) {
        submit_commit(&server);
        assert_false(is_durable(&server));
        while (!is_durable(&server))
            rig_turn(server.rig);
        expect_durable_records(&server, SIM_CRASH_WORST);
    }
    server_free(&server);
}

static void a_submitted_commit_checks_the_name(void **state)
{
    (void)state;
    struct server server = server_new(1, 1, small_journal);
    submit_commit(&server);
    assert_int_equal(io_disk_unlink(sim_node_start(server.node), JOURNAL), 0);
    while (!is_durable(&server))
        rig_turn(server.rig);
    assert_int_equal(server.logs[0]->flushed, log_end_assigned(server.logs[0]));
    assert_non_null(strstr(server.rig->said, "was removed or replaced"));
    server_free(&server);
}

static void only_a_shortage_repeats_a_submitted_commit(void **state)
{
    (void)state;
    const struct sim_fault faults[] = {
        {.kind = SIM_FAULT_TORN,  .calls = SIM_CALL_WRITE, .under = JOURNAL, .error = -ENOSPC},
        {.kind = SIM_FAULT_TORN,  .calls = SIM_CALL_WRITE, .under = JOURNAL, .error = -ENOMEM},
        {.kind = SIM_FAULT_TORN,  .calls = SIM_CALL_WRITE, .under = JOURNAL, .error = -EIO   },
        {.kind = SIM_FAULT_ERROR, .calls = SIM_CALL_SYNC,  .under = JOURNAL, .error = -EIO   },
    };
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        struct server server = server_new(i, 1, small_journal);
        submit_commit(&server);
        sim_node_fault(server.node, &faults[i]);
        run_for(&server, 200);
        assert_int_equal(is_durable(&server), faults[i].error != -EIO);
        assert_int_equal(server.logs[0]->directory->error, is_durable(&server) ? 0 : -EIO);
        expect_durable_records(&server, SIM_CRASH_WORST);
        server_free(&server);
    }
}

/* ---- large commits --------------------------------------------------------------------------- */

static uint32_t version_of(const struct server *server)
{
    return load_be32(sim_node_peek(server->node, JOURNAL).data + VERSION_AT);
}

/* More than two commits of version 2 hold. The disk is slow, so that they queue up. */
static void append_burst(const struct server *server)
{
    sim_node_slow_disk(server->node, 0, 50);
    append_to_all(server, BATCH_BYTES);
    run_for(server, 25);
    append_to_all(server, BATCH_BYTES);
}

static void run_until_large_commit(const struct server *server)
{
    const struct journal_progress *progress = &ring_of(server)->progress;
    while (progress->head - progress->durable <= JOURNAL_COMMIT_SECTORS_MAX) {
        assert_false(logs_idle(server->rig->logs));
        rig_turn(server->rig);
    }
}

static void version_4_lasts_only_while_a_replay_needs_it(void **state)
{
    (void)state;
    struct server server = server_new(1, LOGS, large_journal);
    append_to_all(&server, SMALL_BYTES);
    rig_settle(server.rig);
    for (int round = 0; round < 4; round++) { /* The last one wraps. */
        assert_int_equal(version_of(&server), 2);
        append_burst(&server);
        run_until_large_commit(&server);
        rig_settle(server.rig);
        assert_int_equal(version_of(&server), 4);
        expect_durable_records(&server, SIM_CRASH_WORST);
        const struct journal_progress *progress = &ring_of(&server)->progress;
        while (progress->header.start < progress->head) /* Until the periodic checkpoint. */
            rig_turn(server.rig);
    }
    expect_durable_records(&server, SIM_CRASH_WORST);
    server_free(&server);
}

/* A checkpoint takes the header back to version 2 while the next burst arrives. */
static void a_crash_in_any_commit_of_a_burst_loses_nothing(void **state)
{
    (void)state;
    bool crashed = true;
    uint64_t nth = 1;
    for (; crashed; nth++) {
        struct server server = server_new(nth, LOGS, large_journal);
        sim_node_fault(server.node, &(struct sim_fault){.kind = SIM_FAULT_CRASH,
                                                        .calls = SIM_CALL_SYNC,
                                                        .under = JOURNAL,
                                                        .nth = nth});
        append_burst(&server);
        while (!sim_node_crashed(server.node) && !logs_idle(server.rig->logs))
            rig_turn(server.rig);
        server.logs[0]->directory->commit_wanted = true;
        while (!sim_node_crashed(server.node) && ring_of(&server)->commit.header.large_commits)
            rig_turn(server.rig);
        if (!sim_node_crashed(server.node)) append_to_all(&server, BATCH_BYTES);
        while (!sim_node_crashed(server.node) && !logs_idle(server.rig->logs))
            rig_turn(server.rig);
        crashed = sim_node_crashed(server.node);
        expect_durable_records(&server, SIM_CRASH_SECTORS);
        server_free(&server);
    }
    assert_true(nth > 6);
}

static void a_small_node_or_journal_keeps_its_buffers_and_version(void **state)
{
    (void)state;
    const struct logs_options small[] = {
        {.journal_bytes = large_journal.journal_bytes, .unsynced_max_bytes = 32 * MIB},
        {.journal_bytes = UINT64_C(4) * MIB,           .unsynced_max_bytes = 64 * MIB},
    };
    for (size_t i = 0; i < ARRAY_SIZE(small); i++) {
        struct server server = server_new(1, LOGS, small[i]);
        assert_int_equal(ring_of(&server)->filling.sectors_max, JOURNAL_COMMIT_SECTORS_MAX);
        for (append_burst(&server); !logs_idle(server.rig->logs); rig_turn(server.rig))
            assert_int_equal(version_of(&server), 2);
        server_free(&server);
    }
}

/* ---- the bypass ------------------------------------------------------------------------------ */

static struct log_dir_info info_of(const struct server *server)
{
    struct log_dir_info info;
    logs_dir_info(server->rig->logs, 0, &info);
    return info;
}

/* With `cuts`, the power is cut whenever more records have become durable. */
static void append_round(const struct server *server, uint32_t value_bytes, bool cuts)
{
    append_to_all(server, value_bytes);
    for (uint64_t commits = info_of(server).commits; !is_durable(server);) {
        rig_turn(server->rig);
        if (cuts && commits != info_of(server).commits)
            expect_durable_records(server, SIM_CRASH_WORST);
        commits = info_of(server).commits;
    }
    run_for(server, 200);
}

static void a_saturated_journal_is_bypassed_until_the_load_falls(void **state)
{
    (void)state;
    struct server server = server_new(1, LOGS, small_journal);
    struct io_device *device = server.logs[0]->directory->device;
    append_round(&server, BATCH_BYTES, false);
    assert_int_equal(info_of(&server).bypassed_commits, 0); /* It has enough operations. */

    sim_node_slow_disk(server.node, 0, 20);
    device->scarce_until_ms = INT64_MAX;
    append_round(&server, SMALL_BYTES, false);
    append_round(&server, BATCH_BYTES, true);
    assert_true(info_of(&server).bypassed_commits > 0);
    for (int i = 0; i < 10; i++) {
        uint64_t bypassed = info_of(&server).bypassed_commits;
        append_round(&server, BATCH_BYTES, false);
        assert_true(info_of(&server).bypassed_commits > bypassed);
        for (uint32_t k = 0; k < LOGS; k++)
            assert_int_equal(server.logs[k]->flushed, log_end_assigned(server.logs[k]));
    }

    for (int64_t until_ms = io_now_ms(server.rig->io) + 3000; io_now_ms(server.rig->io) < until_ms;)
        append_round(&server, SMALL_BYTES, false);
    struct log_dir_info before = info_of(&server);
    append_round(&server, SMALL_BYTES, true);
    assert_int_equal(info_of(&server).bypassed_commits, before.bypassed_commits);
    assert_true(server.logs[0]->flushed < log_end_durable(server.logs[0]));
    server_free(&server);
}

/* ---- the write-back -------------------------------------------------------------------------- */

static uint32_t written_back_count(const struct server *server)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < server->count; i++)
        count += log_active(server->logs[i])->file->written_back_bytes > 0;
    return count;
}

static void busy_segments_are_written_back_in_turns_without_a_sync(void **state)
{
    (void)state;
    struct server server = server_new(1, 6, (struct logs_options){.journal_bytes = 16 * MIB});
    sim_node_slow_disk(server.node, 0, 2);
    server.logs[0]->directory->device->latency_us = 2000;
    uint64_t syncs = io_counts(server.rig->io).commits;
    for (uint32_t round = 1; round <= 20; round++) {
        append_to_all(&server, BATCH_BYTES);
        rig_settle(server.rig);
        if (round <= 4) assert_int_equal(written_back_count(&server), 0);
        if (round == 5) assert_in_range(written_back_count(&server), 1, 3);
    }
    for (uint32_t i = 0; i < server.count; i++) {
        const struct segment *segment = log_active(server.logs[i]);
        assert_in_range(segment->written_bytes - segment->file->written_back_bytes, 0, MIB / 4);
        assert_int_equal(segment->file->references, 1);
    }
    assert_int_equal(io_counts(server.rig->io).commits, syncs);
    expect_durable_records(&server, SIM_CRASH_WORST);
    server_free(&server);
}

/* A default Java producer has five requests of 96 KiB in flight for six partitions. A commit that
 * needs a job would reach the disk only after the write-back. */
static void five_full_requests_share_one_submitted_commit(void **state)
{
    (void)state;
    struct server server = server_new(1, 6, (struct logs_options){.journal_bytes = 16 * MIB});
    sim_node_slow_disk(server.node, 0, 20);
    server.logs[0]->directory->device->latency_us = 20000;
    const struct log *last = server.logs[server.count - 1];
    for (;;) {
        assert_true(log_end_assigned(last) < 300);
        if (last->directory->unwritten_bytes == 0 &&
            log_end_assigned(last) - log_end_durable(last) < 5)
            append_to_all(&server, 16000);
        int64_t until_ms = logs_turn(server.rig->logs);
        if (is_submitted(&server) && ring_of(&server)->commit.buffer.payload_bytes >= 480000) break;
        (void)io_turn(server.rig->io, until_ms);
    }
    server_free(&server);
}

/* ---- the size of the ring -------------------------------------------------------------------- */

enum { SMALL_RING_SECTORS = 16 * MIB / JOURNAL_SECTOR_BYTES, SECTOR_COMMIT_AT = 4 };

static void append_to_first(const struct server *server)
{
    rig_append(server->rig, server->logs[0], &(struct rig_batch){.count = 1, .value_bytes = 90000});
}

/* Returns once the commit has begun that doubles the ring, or everything is done. */
static bool reaches_the_doubling(const struct server *server)
{
    const struct journal_ring *ring = ring_of(server);
    for (;;) {
        int64_t until_ms = logs_turn(server->rig->logs);
        if (ring->commit.header.ring_sectors > SMALL_RING_SECTORS) return true;
        if (logs_idle(server->rig->logs)) return false;
        (void)io_turn(server->rig->io, until_ms);
    }
}

static void checkpoint_all(const struct server *server)
{
    server->logs[0]->directory->commit_wanted = true;
    rig_settle(server->rig);
}

static void erase_spent_entries(const struct server *server)
{
    struct journal_member *member = &server->logs[0]->directory->journal->member;
    checkpoint_all(server);
    journal_ring_request_erasure(member, member->progress.header.start);
    rig_settle(server->rig);
    struct view file = sim_node_peek(server->node, JOURNAL);
    for (uint32_t at = JOURNAL_PAGE_BYTES; at < file.size; at += JOURNAL_SECTOR_BYTES)
        assert_int_equal(load_be64(file.data + at + SECTOR_COMMIT_AT), 0);
}

/* One partition wraps a new ring at half of its full size. Then all partitions are written. */
static struct server server_at_the_doubling(void)
{
    struct server server = server_new(
        1, LOGS, (struct logs_options){.journal_bytes = 32 * MIB, .journal_syncs_per_s = 1});
    sim_node_space(server.node, UINT64_C(1024) * MIB);
    for (int i = 0; server.logs[0]->directory->journal == NULL; i++) {
        assert_true(i < 10);
        append_to_first(&server);
        rig_settle(server.rig);
    }
    const struct journal_progress *progress = &ring_of(&server)->progress;
    while (progress->head < SMALL_RING_SECTORS + 1000) {
        append_to_first(&server);
        assert_false(reaches_the_doubling(&server));
    }
    assert_int_equal(sim_node_peek(server.node, JOURNAL).size, JOURNAL_PAGE_BYTES + 16 * MIB);
    append_to_all(&server, SMALL_BYTES);
    rig_settle(server.rig);
    erase_spent_entries(&server);
    do {
        assert_true(progress->head < 3 * SMALL_RING_SECTORS);
        append_to_first(&server);
    } while (!reaches_the_doubling(&server));
    assert_true(progress->header.start < progress->head);
    assert_true(progress->head > 2 * SMALL_RING_SECTORS);
    return server;
}

static void a_ring_grows_only_for_many_partitions_and_is_still_erased(void **state)
{
    (void)state;
    struct server server = server_at_the_doubling();
    expect_durable_records(&server, SIM_CRASH_WORST);
    rig_settle(server.rig);
    assert_int_equal(ring_of(&server)->progress.header.ring_sectors, 2 * SMALL_RING_SECTORS);
    append_to_all(&server, 5000);
    rig_settle(server.rig);
    expect_durable_records(&server, SIM_CRASH_WORST);
    erase_spent_entries(&server);
    server_free(&server);
}

/* The disk has either header, with any part of the commit. */
static void a_crash_in_the_doubling_loses_nothing(void **state)
{
    (void)state;
    struct server server = server_at_the_doubling();
    sim_node_fault(
        server.node,
        &(struct sim_fault){.kind = SIM_FAULT_CRASH, .calls = SIM_CALL_SYNC, .under = JOURNAL});
    while (!sim_node_crashed(server.node))
        rig_turn(server.rig);
    const enum sim_crash kinds[] = {SIM_CRASH_KILL, SIM_CRASH_WORST, SIM_CRASH_SECTORS};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        expect_durable_records(&server, kinds[i]);
    server_free(&server);
}

/* ---- without a journal ----------------------------------------------------------------------- */

static void replicated_syncs_early_only_ahead_of_a_roll(void **state)
{
    (void)state;
    struct server server = server_new(1, 1, (struct logs_options){.ack = LOG_ACK_REPLICATED});
    const struct log *log = server.logs[0];
    for (int i = 1; i <= 5; i++) { /* The fourth batch reaches the last 16 MiB. */
        append_to_all(&server, 600000);
        run_for(&server, 10);
        assert_int_equal(log->flushed == log_end_assigned(log), i >= 4);
    }
    server_free(&server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(submitted_commits_survive_power_cuts),
        cmocka_unit_test(a_submitted_commit_checks_the_name),
        cmocka_unit_test(only_a_shortage_repeats_a_submitted_commit),
        cmocka_unit_test(version_4_lasts_only_while_a_replay_needs_it),
        cmocka_unit_test(a_crash_in_any_commit_of_a_burst_loses_nothing),
        cmocka_unit_test(a_small_node_or_journal_keeps_its_buffers_and_version),
        cmocka_unit_test(a_saturated_journal_is_bypassed_until_the_load_falls),
        cmocka_unit_test(busy_segments_are_written_back_in_turns_without_a_sync),
        cmocka_unit_test(five_full_requests_share_one_submitted_commit),
        cmocka_unit_test(a_ring_grows_only_for_many_partitions_and_is_still_erased),
        cmocka_unit_test(a_crash_in_the_doubling_loses_nothing),
        cmocka_unit_test(replicated_syncs_early_only_ahead_of_a_roll),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
