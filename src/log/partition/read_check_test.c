/* read_check_test.c - what log_read_checked() returns, and how much it reads for that. */
#include "io/sim/sim_flaws.h"
#include "log/log_checked_read.h"
#include "log/partition/partition.h"
#include "log/segment/file_cache.h"
#include "test/storage/rig/damage.h"
#include "test/storage/rig/simulated.h"

#define KIB     1024U
#define MIB     (1024U * KIB)
#define SIZE    (8 * KIB) /* Of a batch. */
#define BATCHES 3072

struct fixture {
    struct sim_world *world;
    struct sim_node *node;
    struct rig *rig;
    struct log *log;
    uint64_t reads, read_bytes, read_end; /* Of the segment. */
    uint64_t task_reads;                  /* Those while the device had a background task. */
    struct log_checked_read checked;      /* Of the last read. */
};

static void count_read(void *context, const struct sim_trace *trace)
{
    struct fixture *f = context;
    if (strcmp(trace->kind, "read") != 0 || strstr(trace->name, ".log") == NULL) return;
    f->reads++;
    f->task_reads += f->log != NULL && f->log->directory->device->tasks > 0;
    f->read_bytes += trace->size;
    f->read_end = MAX(f->read_end, trace->offset + trace->size);
}

static int set_up_with(void **state, uint32_t miss_percent)
{
    struct fixture *f = calloc(1, sizeof(*f));
    struct sim_options options = world_options;
    options.cache_miss_percent = miss_percent;
    options.disk_delay = (struct sim_range){1, 2};
    options.trace = count_read;
    options.trace_context = f;
    f->world = sim_world_new(1, &options);
    f->node = sim_node_new(f->world, "n");
    f->rig = rig_on(f->node);
    f->rig->config.segment_bytes = 64 * MIB;
    f->rig->config.retention_ms = -1;
    f->rig->config.max_message_bytes = 8 * MIB;
    format(f->rig);
    rig_start(f->rig);
    f->log = rig_log(f->rig);
    *state = f;
    return 0;
}

static int set_up(void **state)
{
    return set_up_with(state, 101);
}

static int set_up_with_misses(void **state)
{
    return set_up_with(state, 30);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    f->log = NULL;
    rig_stop(f->rig);
    sim_world_free(f->world);
    free(f->rig);
    free(f);
    return 0;
}

static void let_trust_expire(struct fixture *f)
{
    for (int64_t until_ms = io_now_ms(f->rig->io) + TRUST_MS; io_now_ms(f->rig->io) < until_ms;)
        rig_turn(f->rig);
    f->reads = f->read_bytes = f->read_end = 0;
}

static void fill_old(struct fixture *f, int batches)
{
    rig_fill(f->rig, f->log, batches, SIZE);
    assert_int_equal(log_size_bytes(f->log) % SIZE, 0);
    let_trust_expire(f);
}

/* The size of the range, or minus the result's absolute value. */
static int64_t try_read(struct fixture *f, int64_t offset, uint32_t max_bytes)
{
    struct log_read read = {offset, INT64_MAX, max_bytes, true};
    struct log_range range;
    f->checked.may_copy = true;
    int result = log_read_checked(f->log, &read, &range, &f->checked);
    uint32_t size_bytes = range.size_bytes;
    if (f->checked.copy != NULL)
        assert_memory_equal(f->checked.copy->data,
                            sim_node_peek(f->node, path_of(f->rig, 0).text).data + range.at_bytes,
                            size_bytes);
    if (size_bytes > 0 && range.first_batch_bytes == SIZE)
        assert_int_equal(range.offset_next, offset + size_bytes / SIZE);
    (void)buf_release(f->checked.copy);
    log_range_release(&range);
    return result == LOG_OK ? (int64_t)size_bytes : -abs(result);
}

static int64_t read_at(struct fixture *f, int64_t offset, uint32_t max_bytes)
{
    int64_t result;
    for (int i = 0; (result = try_read(f, offset, max_bytes)) == -LOG_LATER && i < 1000; i++)
        (void)io_turn(f->rig->io, io_now_ms(f->rig->io) + 1);
    return result;
}

static void finish_jobs(struct fixture *f)
{
    while (f->rig->logs->in_flight > 0)
        (void)io_turn(f->rig->io, io_now_ms(f->rig->io) + 1);
}

static void new_batches_are_not_checked(void **state)
{
    struct fixture *f = *state;
    rig_fill(f->rig, f->log, 200, SIZE);
    assert_int_equal(try_read(f, 10, MIB), MIB);
    assert_int_equal(f->checked.checked_bytes, 0);
    f->reads = 0;
    assert_int_equal(try_read(f, 199, MIB), SIZE);
    assert_int_equal(f->reads, 0);
}

static void old_batches_are_checked_once_a_second(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 1024);
    for (int round = 0; round < 2; round++) {
        for (int reader = 0; reader < 3; reader++) {
            for (int64_t offset = 0; offset < 1024; offset += 256) {
                assert_int_equal(try_read(f, offset, MIB), MIB);
                assert_int_equal(f->checked.checked_bytes, reader == 0 ? MIB : 0);
            }
        }
        assert_in_range(f->read_bytes, 4 * MIB, 5 * MIB);
        let_trust_expire(f);
    }
}

static void appends_do_not_extend_the_trust_in_older_batches(void **state)
{
    struct fixture *f = *state;
    for (int64_t until_ms = io_now_ms(f->rig->io) + TRUST_MS; io_now_ms(f->rig->io) <= until_ms;) {
        rig_fill(f->rig, f->log, 1, SIZE);
        (void)io_turn(f->rig->io, io_now_ms(f->rig->io) + 100);
    }
    flip(f->rig, 0, 2 * SIZE + 100, 1);
    assert_int_equal(try_read(f, 0, MIB), 2 * SIZE);
}

static void a_small_sequential_read_takes_one_call(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 100);
    assert_int_equal(try_read(f, 0, 65 * KIB), 64 * KIB);
    for (int64_t offset = 8; offset < 80; offset += 8) {
        f->reads = 0;
        assert_int_equal(try_read(f, offset, 65 * KIB), 64 * KIB);
        assert_non_null(f->checked.copy);
        assert_int_equal(f->reads, 1);
    }
}

static void a_check_reads_little_beyond_its_last_batch(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 100);
    assert_int_equal(try_read(f, 0, 17 * SIZE + 1), 17 * SIZE);
    assert_in_range(f->read_end, 17 * SIZE, 20 * SIZE);
}

static void a_read_ends_before_any_damage(void **state)
{
    static const uint32_t places[] = {BATCH_AT_LENGTH - 1, BATCH_AT_LENGTH + 3, BATCH_AT_MAGIC - 1,
                                      BATCH_AT_MAGIC,      BATCH_AT_CRC,        SIZE - 1};
    static const uint32_t limits[] = {2 * SIZE, 64 * KIB, MIB, 16 * MIB};
    struct fixture *f = *state;
    const int64_t victim = 601;
    fill_old(f, 700);
    for (uint32_t i = 0; i < ARRAY_SIZE(places) * ARRAY_SIZE(limits); i++) {
        uint32_t at_bytes = victim * SIZE + places[i / ARRAY_SIZE(limits)];
        int64_t offset = 0, result;
        flip(f->rig, 0, at_bytes, 2);
        while ((result = read_at(f, offset, limits[i % ARRAY_SIZE(limits)])) > 0)
            offset += result / SIZE;
        assert_int_equal(offset, victim);
        assert_true(result == -LOG_E_DAMAGED || result == -EBADMSG);
        assert_true(log_has_suspects(f->log));
        finish_jobs(f);
        flip(f->rig, 0, at_bytes, 2);
        await_checks(f->rig, f->log);
        let_trust_expire(f);
    }
}

static void a_read_ends_before_an_unreadable_sector(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 700);
    struct sim_flaw flaw = sim_flaw_of_sector(601 * SIZE + SIZE / 2, 700 * SIZE);
    assert_true(sim_flaws_add(f->node, path_of(f->rig, 0).text, flaw));
    int64_t offset = 0, result;
    while ((result = read_at(f, offset, 16 * MIB)) > 0)
        offset += result / SIZE;
    assert_int_equal(offset, 601);
    assert_int_equal(result, -EIO);
}

static void a_job_checks_a_very_large_batch(void **state)
{
    struct fixture *f = *state;
    rig_fill(f->rig, f->log, 1, 5 * MIB);
    rig_fill(f->rig, f->log, 1, 5 * MIB);
    uint32_t size_bytes = (uint32_t)log_size_bytes(f->log) / 2;
    let_trust_expire(f);
    flip(f->rig, 0, size_bytes + 3 * MIB, 1);
    assert_int_equal(try_read(f, 0, 1), -LOG_LATER);
    assert_int_equal(read_at(f, 0, 1), size_bytes);
    assert_int_equal(f->checked.checked_bytes, 0);
    assert_int_equal(read_at(f, 1, 1), -LOG_E_DAMAGED);
}

static void a_reader_that_returns_after_the_trust_has_expired_gets_records(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 1024);
    assert_int_equal(try_read(f, 0, 8 * MIB), -LOG_LATER);
    let_trust_expire(f);
    let_trust_expire(f);
    assert_int_equal(try_read(f, 0, 8 * MIB), 4 * MIB);
}

static void two_readers_that_return_too_late_both_get_records(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 2048);
    assert_int_equal(try_read(f, 0, 8 * MIB), -LOG_LATER);
    int64_t second = try_read(f, 1024, 8 * MIB);
    let_trust_expire(f);
    let_trust_expire(f);
    assert_int_equal(try_read(f, 0, 8 * MIB), 4 * MIB);
    assert_int_equal(second > 0 ? second : try_read(f, 1024, 8 * MIB), 4 * MIB);
}

static void a_very_large_batch_waits_for_a_free_job(void **state)
{
    struct fixture *f = *state;
    for (uint32_t i = 0; i <= TRUST_JOBS; i++)
        rig_fill(f->rig, f->log, 1, 5 * MIB);
    let_trust_expire(f);
    for (uint32_t i = 0; i <= TRUST_JOBS; i++)
        assert_int_equal(try_read(f, i, 1), -LOG_LATER);
    assert_int_equal(try_read(f, TRUST_JOBS, 1), -LOG_LATER);
    finish_jobs(f);
}

static void a_read_can_decline_a_job(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 1024);
    f->checked.starts_no_job = true;
    assert_int_equal(try_read(f, 0, 5 * MIB), -LOG_LATER);
    assert_int_equal(f->checked.awaited_bytes, 5 * MIB);
    assert_int_equal(f->rig->logs->in_flight, 0);
    assert_int_equal(try_read(f, 0, MIB), MIB);
}

/* A read that is too large for the shard makes the file count as cold. */
static void a_job_runs_ahead_only_of_a_sequential_reader(void **state)
{
    struct fixture *f = *state;
    fill_old(f, BATCHES);
    assert_int_equal(read_at(f, 0, 5 * MIB), 5 * MIB);
    f->read_bytes = 0;
    assert_int_equal(read_at(f, BATCHES - 500, SIZE), SIZE);
    finish_jobs(f);
    assert_in_range(f->read_bytes, SIZE, 4 * SIZE);

    assert_int_equal(read_at(f, 640, MIB), MIB);
    f->read_bytes = f->read_end = 0;
    for (int64_t offset = 768; offset < 1280; offset += 128) {
        finish_jobs(f);
        assert_int_equal(try_read(f, offset, MIB), MIB);
        assert_int_equal(f->checked.checked_bytes, 0);
    }
    finish_jobs(f);
    assert_in_range(f->read_end, 14 * MIB, 19 * MIB);
    assert_in_range(f->read_bytes, 8 * MIB, 15 * MIB);
}

static void no_job_reads_ahead_after_a_delayed_commit(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 2048);
    assert_int_equal(read_at(f, 0, 5 * MIB), 5 * MIB);
    io_device_observe(f->log->directory->device,
                      (struct io_device_sync){.files = 1, .bytes = KIB, .took_us = 50000}, 0);
    assert_int_equal(try_read(f, 640, MIB), MIB);
    assert_int_equal(f->rig->logs->in_flight, 0);
    (void)io_turn(f->rig->io, io_now_ms(f->rig->io) + 100);
    assert_int_equal(try_read(f, 768, MIB), MIB);
    assert_int_equal(f->rig->logs->in_flight, 1);
}

static void a_job_is_a_task_of_the_device(void **state)
{
    struct fixture *f = *state;
    fill_old(f, 1024);
    assert_int_equal(read_at(f, 0, 5 * MIB), 5 * MIB);
    finish_jobs(f);
    assert_true(f->task_reads > 0);
    assert_int_equal(f->log->directory->device->tasks, 0);
}

static void truncated(struct log_task *task)
{
    task->done = NULL;
}

static void a_truncation_ends_the_trust_and_the_job(void **state)
{
    struct fixture *f = *state;
    struct log_task task = {.done = truncated};
    fill_old(f, 2048);
    assert_int_equal(try_read(f, 0, MIB), MIB);
    assert_int_equal(try_read(f, 128, 16 * MIB), -LOG_LATER);
    log_truncate(f->log, 100, &task);
    while (task.done != NULL)
        rig_turn(f->rig);
    f->log = rig_log(f->rig);
    rig_settle(f->rig);
    assert_false(log_has_suspects(f->log));
    flip(f->rig, 0, 50 * SIZE + 100, 1);
    assert_int_equal(read_at(f, 0, MIB), 50 * SIZE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define TEST_WITH_MISSES(name)                                                                     \
    {#name "_with_cache_misses", name, set_up_with_misses, tear_down, NULL}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(new_batches_are_not_checked),
        TEST(old_batches_are_checked_once_a_second),
        TEST(appends_do_not_extend_the_trust_in_older_batches),
        TEST(a_small_sequential_read_takes_one_call),
        TEST(a_check_reads_little_beyond_its_last_batch),
        TEST(a_read_ends_before_any_damage),
        TEST_WITH_MISSES(a_read_ends_before_any_damage),
        TEST(a_read_ends_before_an_unreadable_sector),
        TEST_WITH_MISSES(a_read_ends_before_an_unreadable_sector),
        TEST(a_job_checks_a_very_large_batch),
        TEST(a_reader_that_returns_after_the_trust_has_expired_gets_records),
        TEST(two_readers_that_return_too_late_both_get_records),
        TEST(a_very_large_batch_waits_for_a_free_job),
        TEST(a_read_can_decline_a_job),
        TEST(a_job_runs_ahead_only_of_a_sequential_reader),
        TEST(no_job_reads_ahead_after_a_delayed_commit),
        TEST(a_job_is_a_task_of_the_device),
        TEST(a_truncation_ends_the_trust_and_the_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
