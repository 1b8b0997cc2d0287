/* index_search_test.c - logs whose indexes are summarized, on a simulated disk with cache misses.
 */
#include "log/partition/segment_list.h"
#include "record/legacy.h"
#include "test/storage/rig/script.h"

#define BATCHES     1500
#define BATCH_BYTES 100U
#define FIRST_MS    1000

#define OFFSETS "00000000000000000000.index"
#define TIMES   "00000000000000000000.timeindex"

struct fixture {
    struct sim_world *world;
    struct crash_run run;
    struct model model;
};

static void open_run(struct crash_run *run)
{
    assert_true(start(run));
    run->log = rig_log(run->rig);
}

/* With resume points, which store the entries. */
static void grow(struct crash_run *run, int batches)
{
    for (int i = 0; i < batches; i += 100)
        rig_fill(run->rig, run->log, 100, BATCH_BYTES);
}

/* Every batch but the first has an entry in both indexes. */
static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    struct sim_node *node = sim_node_new(f->world, "n");
    f->run = (struct crash_run){
        .rig = rig_on(node), .node = node, .model = &f->model, .resume_bytes = 1};
    f->run.rig->config.segment_bytes = 1U << 20;
    f->run.rig->config.index_interval_bytes = 0;
    f->run.rig->config.retention_ms = -1;
    format(f->run.rig);
    open_run(&f->run);
    grow(&f->run, BATCHES);
    *state = &f->run;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = container_of(*state, struct fixture, run);
    stop(&f->run);
    sim_world_free(f->world);
    free(f->run.rig);
    free(f);
    return 0;
}

static void expect_summary(const struct crash_run *run)
{
    assert_in_range(run->log->segments[0]->offsets.count, 1, 2 * INDEX_PAGE_ENTRIES);
    assert_in_range(run->log->segments[0]->times.count, 1, 2 * INDEX_PAGE_ENTRIES);
}

/* Backwards, so that no hint helps. */
static void expect_lookups(struct crash_run *run, int64_t end)
{
    assert_int_equal(log_end_written(run->log), end);
    for (int64_t offset = end - 1; offset >= 0; offset -= 7) {
        struct log_read read = {offset, INT64_MAX, 50 * BATCH_BYTES + 1, true};
        struct log_range range;
        assert_int_equal(rig_read(run->rig, run->log, &read, &range), LOG_OK);
        assert_int_equal(range.offset_first, offset);
        assert_int_equal(range.offset_next, MIN(offset + 50, end));
        log_range_release(&range);
        struct log_query query;
        assert_int_equal(rig_ask(run->rig, run->log, FIRST_MS + offset, &query), LOG_OK);
        assert_int_equal(query.offset, offset);
    }
}

static void expect_whole_files(struct crash_run *run, int64_t end)
{
    stop(run);
    assert_int_equal(rig_file_size(run->rig, OFFSETS), (end - 1) * INDEX_OFFSET_BYTES);
    assert_int_equal(rig_file_size(run->rig, TIMES), (end - 1) * INDEX_TIME_BYTES);
    open_run(run);
    expect_lookups(run, end);
    assert_int_equal(run->log->recovery.index_errors, 0);
}

static void truncate_to(struct crash_run *run, int64_t end)
{
    struct log_task task = {.done = task_over};
    log_truncate(run->log, end, &task);
    wait_for(run, &task);
    assert_int_equal(task.result, LOG_OK);
}

static void an_active_segment_keeps_only_a_summary(void **state)
{
    struct crash_run *run = *state;
    expect_summary(run);
    expect_lookups(run, BATCHES);
    assert_int_equal(run->log->segments[0]->offsets_page->index.count, INDEX_PAGE_ENTRIES);
    assert_int_equal(run->log->segments[0]->times_page->index.count, INDEX_PAGE_ENTRIES);
    expect_whole_files(run, BATCHES);
    expect_summary(run);
    rig_crash(run->rig);
    open_run(run);
    grow(run, 600);
    expect_summary(run);
    expect_lookups(run, BATCHES + 600);
}

static void a_sealed_segment_keeps_only_a_summary(void **state)
{
    struct crash_run *run = *state;
    assert_int_equal(log_roll(run->log), LOG_OK);
    rig_settle(run->rig);
    expect_lookups(run, BATCHES);
    expect_whole_files(run, BATCHES);
    expect_summary(run);
}

static void a_truncation_keeps_the_entries_of_the_files(void **state)
{
    truncate_to(*state, 700);
    expect_whole_files(*state, 700);
}

static void append_at(struct crash_run *run, int64_t timestamp_ms)
{
    rig_append(run->rig, run->log,
               &(struct rig_batch){.count = 1, .value_bytes = 10, .timestamp_ms = timestamp_ms});
}

/* Only the removed file had the entry of the largest timestamp that stays. */
static void a_truncation_finds_the_largest_timestamp_without_the_time_index(void **state)
{
    struct crash_run *run = *state;
    const int64_t largest_ms = 10000;
    append_at(run, largest_ms);
    append_at(run, largest_ms - 1);
    for (uint32_t i = 1; i <= INDEX_PAGE_ENTRIES; i++)
        append_at(run, largest_ms + i);
    rig_settle(run->rig);
    stop(run);
    open_run(run);
    assert_int_equal(io_disk_unlink(run->rig->io, "/tmp/d/t-0/" TIMES), 0);
    truncate_to(run, BATCHES + 2);
    struct log_query query;
    assert_int_equal(rig_ask(run->rig, run->log, largest_ms, &query), LOG_OK);
    assert_int_equal(query.offset, BATCHES);
}

static void a_full_index_file_rolls_the_segment(void **state)
{
    struct crash_run *run = *state;
    run->log->config.segment_index_bytes = BATCHES * INDEX_TIME_BYTES;
    rig_fill(run->rig, run->log, 1, BATCH_BYTES);
    assert_int_equal(log_active(run->log)->base, BATCHES);
}

static void removed_files_cost_no_record(void **state)
{
    struct crash_run *run = *state;
    assert_int_equal(io_disk_unlink(run->rig->io, "/tmp/d/t-0/" OFFSETS), 0);
    assert_int_equal(io_disk_unlink(run->rig->io, "/tmp/d/t-0/" TIMES), 0);
    expect_lookups(run, BATCHES);
    grow(run, 600);
    expect_lookups(run, BATCHES + 600);
    stop(run);
    open_run(run);
    expect_lookups(run, BATCHES + 600);
}

/* The entries stay in order, so only the batches show that they are wrong. */
static void wrong_positions_in_the_file_cost_no_record(void **state)
{
    struct crash_run *run = *state;
    struct io *io = run->rig->io;
    struct disk_bytes bytes = rig_file(run->rig, OFFSETS);
    for (size_t i = 600; i < 720; i++)
        bytes.data[(i + 1) * INDEX_OFFSET_BYTES - 1] ^= 1;
    assert_int_equal(
        disk_write_synced(io, "/tmp/d/t-0/" OFFSETS, view_of(bytes.data, bytes.size_bytes)), 0);
    disk_free(io_mem(io), &bytes);
    expect_lookups(run, BATCHES);
    truncate_to(run, 700);
    expect_lookups(run, 700);
}

static void overwrite(struct crash_run *run, const char *name, uint32_t at_bytes, uint32_t value)
{
    struct io *io = run->rig->io;
    struct disk_bytes bytes = rig_file(run->rig, name);
    store_be32(bytes.data + at_bytes, value);
    assert_int_equal(disk_write_synced(io, disk_join("/tmp/d/t-0", name).text,
                                       view_of(bytes.data, bytes.size_bytes)),
                     0);
    disk_free(io_mem(io), &bytes);
}

/* Unlike those above, this entry is loaded into memory. */
static void a_wrong_entry_of_the_active_segment_costs_no_record(void **state)
{
    struct crash_run *run = *state;
    const uint32_t offset = BATCHES - 8;
    stop(run);
    overwrite(run, OFFSETS, offset * INDEX_OFFSET_BYTES - 4, offset * BATCH_BYTES + 1);
    open_run(run);
    expect_lookups(run, BATCHES);
}

/* ---- logs of older Kafka releases ------------------------------------------------------------ */

#define APPEND_BATCHES 4U

/* Reopen the log with the offset index of a follower that has appended several batches at once. */
static void index_whole_appends(struct crash_run *run)
{
    struct index index = index_new(INDEX_OFFSET_BYTES);
    stop(run);
    assert_true(index_reserve(&run->rig->mem, &index, BATCHES));
    for (uint32_t first = APPEND_BATCHES - 1; first < BATCHES; first += APPEND_BATCHES)
        index_add_offset(&index, (struct index_offset){MIN(first + APPEND_BATCHES, BATCHES) - 1,
                                                       first * BATCH_BYTES});
    assert_int_equal(index_store(run->rig->io, "/tmp/d/t-0/" OFFSETS, &index), 0);
    index_unload(&run->rig->mem, &index);
    open_run(run);
}

static void an_entry_may_cover_several_batches(void **state)
{
    struct crash_run *run = *state;
    index_whole_appends(run);
    expect_lookups(run, BATCHES);
    assert_int_equal(log_roll(run->log), LOG_OK);
    rig_settle(run->rig);
    index_whole_appends(run);
    expect_lookups(run, BATCHES);
    assert_int_equal(run->log->recovery.index_errors, 0);
    for (int64_t end = 1300; end > 1280; end -= APPEND_BATCHES + 1) {
        truncate_to(run, end);
        expect_lookups(run, end);
    }
}

/* No index entry has the offset of an append's first batch. */
static void a_wrong_base_offset_at_such_an_entry_is_not_served(void **state)
{
    struct crash_run *run = *state;
    const uint32_t damaged = 100 * APPEND_BATCHES - 1;
    index_whole_appends(run);
    stop(run);
    overwrite(run, "00000000000000000000.log", damaged * BATCH_BYTES + 4, damaged - 8);
    open_run(run);
    for (int64_t offset = damaged - 10; offset < damaged; offset++) {
        struct log_read read = {offset, INT64_MAX, 10 * BATCH_BYTES + 1, true};
        struct log_range range;
        assert_int_equal(rig_read(run->rig, run->log, &read, &range), LOG_OK);
        assert_int_equal(range.at_bytes, offset * BATCH_BYTES);
        assert_in_range(range.offset_next, offset + 1, damaged);
        log_range_release(&range);
    }
}

/* As a follower, append a compressed message of magic 1 with five records. */
static void append_wrapper(struct crash_run *run)
{
    struct rig *rig = run->rig;
    struct buf *batch = rig_batch(rig, &(struct rig_batch){.count = 5, .codec = CODEC_GZIP});
    struct compress_work work;
    struct sink message;
    compress_work_init(&work, &rig->mem);
    sink_init(&message, &rig->mem, UINT32_MAX);
    batch_stamp(batch->data, run->log->end, 0);
    assert_int_equal(
        legacy_downgrade(&work, view_of(batch->data, batch->size_bytes), 1, 0, &message),
        RECORD_OK);
    struct log_append in = {.buf = buf_new(io_mem(rig->io), message.size_bytes),
                            .size_bytes = message.size_bytes,
                            .origin = LOG_FOLLOWER};
    struct log_appended out;
    memcpy(in.buf->data, message.data, message.size_bytes);
    assert_int_equal(log_append(run->log, &in, &out), LOG_OK);
    rig_settle(rig);
    buf_release(in.buf);
    buf_release(batch);
    sink_free(&message);
    compress_work_free(&work);
}

static void a_truncation_inside_a_compressed_message_ends_before_it(void **state)
{
    struct crash_run *run = *state;
    append_wrapper(run);
    append_wrapper(run);
    truncate_to(run, BATCHES + 7);
    assert_int_equal(run->log->end, BATCHES + 5);
}

static void a_segment_begins_with_the_first_offset_of_a_compressed_message(void **state)
{
    struct crash_run *run = *state;
    run->log->config.segment_bytes = BATCHES * BATCH_BYTES;
    append_wrapper(run);
    assert_int_equal(log_active(run->log)->base, BATCHES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_active_segment_keeps_only_a_summary),
        TEST(a_sealed_segment_keeps_only_a_summary),
        TEST(a_truncation_keeps_the_entries_of_the_files),
        TEST(a_truncation_finds_the_largest_timestamp_without_the_time_index),
        TEST(a_full_index_file_rolls_the_segment),
        TEST(removed_files_cost_no_record),
        TEST(wrong_positions_in_the_file_cost_no_record),
        TEST(a_wrong_entry_of_the_active_segment_costs_no_record),
        TEST(an_entry_may_cover_several_batches),
        TEST(a_wrong_base_offset_at_such_an_entry_is_not_served),
        TEST(a_truncation_inside_a_compressed_message_ends_before_it),
        TEST(a_segment_begins_with_the_first_offset_of_a_compressed_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
