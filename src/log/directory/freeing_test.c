/* freeing_test.c - deleted files are freed in steps: on a simulated disk for each cause of a
 * deletion, and on a real one for those who may still read the file. */
#include "log/directory/freeing.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "io/shrink.h"
#include "io/sim/sim_files.h"
#include "log/directory/ballast.h"
#include "log/directory/flush.h"
#include "log/directory/removal.h"
#include "log/log_remote.h"
#include "log/partition/failure.h"
#include "test/storage/rig/jobs.h"

enum { UNIT_BYTES = 128, SEGMENTS = 3, SEGMENT_BATCHES = 6, LIMIT_BYTES = 256 << 20 };

#define PAUSE_US_MIN 500 /* Far longer than a job takes on this disk. */

/* What the disk has seen. */
static struct {
    uint32_t steps, pauses;
    int64_t step_us;
} seen;

static uint64_t segment_bytes; /* Of each closed segment. */

static void observe(void *context, const struct sim_trace *event)
{
    (void)context;
    if (strcmp(event->kind, "truncate") != 0 || strstr(event->name, "delete") == NULL) return;
    assert_int_equal(event->offset % UNIT_BYTES, 0);
    seen.pauses += seen.steps++ > 0 && event->at_us - seen.step_us >= PAUSE_US_MIN;
    seen.step_us = event->at_us;
}

static void run_for(struct jobs *jobs, int64_t duration_ms)
{
    struct rig *rig = jobs->rig;
    int64_t end_ms = io_now_ms(rig->io) + duration_ms;
    while (io_now_ms(rig->io) < end_ms && !sim_node_crashed(jobs->node))
        io_turn(rig->io, sooner_ms(logs_turn(rig->logs), end_ms));
}

/* ---- the causes ------------------------------------------------------------------------------ */

enum cause { RETENTION, COMPACTION, TOPIC_DELETION, MOVE, TIERING, CAUSES };

/* Closed segments of equal size, and an empty one. */
static struct jobs *log_for(enum cause cause, uint32_t limit_bytes)
{
    struct sim_options options = world_options;
    options.disk_delay = (struct sim_range){20, 40};
    options.trace = observe;
    struct jobs *jobs = calloc(1, sizeof(*jobs));
    jobs->world = sim_world_new(1, &options);
    sim_world_set_shrink_unit(jobs->world, UNIT_BYTES);
    jobs->node = sim_node_new(jobs->world, "n");
    jobs->rig = rig_on(jobs->node);
    jobs->move_rate = INT64_MAX;
    jobs->limit_bytes = limit_bytes;
    struct log_config *config = &jobs->rig->config;
    config->cleanup_compact = cause == COMPACTION || cause == TOPIC_DELETION;
    config->cleanup_delete = !config->cleanup_compact;
    config->remote_storage = cause == TIERING;
    config->retention_ms = LOG_RETENTION_UNLIMITED;
    config->min_cleanable_dirty_permil = 1;
    assert_int_equal(io_disk_mkdir(jobs->rig->io, jobs->rig->other), 0);
    format(jobs->rig);
    jobs_start(jobs);
    for (int i = 0; i < SEGMENTS; i++) {
        jobs_fill(jobs, SEGMENT_BATCHES);
        jobs_roll(jobs);
    }
    jobs_commit(jobs);
    run_for(jobs, 50);
    segment_bytes = jobs->log->segments[0]->size_bytes;
    seen.steps = seen.pauses = 0;
    (void)snprintf(jobs->context, sizeof(jobs->context), "cause %d", cause);
    return jobs;
}

/* Returns the removals that get the segments. */
static struct log_removals *begin(struct jobs *jobs, enum cause cause)
{
    struct log *log = jobs->log;
    struct log_removals *removals = &log->directory->removals;
    if (cause == RETENTION) jobs_retain(jobs, 0);
    if (cause == COMPACTION) jobs_compact(jobs, true);
    if (cause == TOPIC_DELETION) logs_remove(log->logs, log, LOG_REMOVAL_TOPIC_DELETED, NULL);
    if (cause == MOVE) jobs_move_begin(jobs);
    if (cause != TIERING) return removals;
    jobs->rig->config.local_retention_bytes = 0;
    log_configure(log, &jobs->rig->config);
    log_set_remote_end(log, log->end);
    jobs_await(jobs, log_recheck_offset(log) >= 0);
    log_recheck_passed(log, 0, log->end);
    return removals;
}

static void refuse_deleted_segment(void *context, const struct sim_entry *entry)
{
    const struct jobs *jobs = context;
    if (strstr(entry->path, "delete") != NULL && strstr(entry->path, ".log") != NULL)
        fail_msg("%s: %s is left", jobs->context, entry->path);
}

static void expect_all_freed(struct jobs *jobs)
{
    for (uint32_t i = 0; i < jobs->rig->logs->directory_count; i++) {
        const struct log_removals *removals = &jobs->rig->logs->directories[i].removals;
        jobs_require(jobs, removals->freeing.file == NULL && removals->bytes == 0);
    }
    sim_files_walk(jobs->node, "/tmp", refuse_deleted_segment, jobs);
}

static void stop_and_free(struct jobs *jobs)
{
    jobs_stop(jobs);
    assert_int_equal(mem_used(io_mem(jobs->rig->io)), 0);
    jobs_free(jobs);
}

/* A step may free up to two units. */
static void expect_steps_for_all_segments(struct jobs *jobs)
{
    jobs_require(jobs, seen.steps >= SEGMENTS * (segment_bytes / UNIT_BYTES / 2));
    jobs_require(jobs, seen.pauses >= seen.steps / 2);
}

static void every_cause_frees_in_steps_with_pauses(void **state)
{
    (void)state;
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        struct jobs *jobs = log_for(cause, 0);
        begin(jobs, cause);
        run_for(jobs, 2000);
        expect_steps_for_all_segments(jobs);
        expect_all_freed(jobs);
        if (cause != TOPIC_DELETION && cause != TIERING) jobs_check(jobs);
        stop_and_free(jobs);
    }
}

/* A checkpoint file could otherwise make a lost partition look like the deleted one. */
static void a_successor_keeps_its_creation_marker_meanwhile(void **state)
{
    (void)state;
    struct jobs *jobs = log_for(TOPIC_DELETION, 0);
    struct logs *logs = jobs->rig->logs;
    const struct log_removals *removals = begin(jobs, TOPIC_DELETION);
    jobs_await(jobs, seen.steps > 0);
    struct logs_replica successor = {.topic = VIEW("t"),
                                     .topic_id = {{1}},
                                     .config = &jobs->rig->config,
                                     .assigned = logs->directories[0].id,
                                     .is_new = true};
    assert_int_equal(logs_replica(logs, &successor, &jobs->log), LOG_OK);
    jobs_fill(jobs, 1);
    jobs_commit(jobs);
    logs->options.checkpoint_interval_ms = 2;
    logs->flusher->next_checkpoint_ms = 0;
    assert_false(list_empty(&removals->delayed));
    for (; !list_empty(&removals->delayed); rig_turn(jobs->rig))
        assert_true(jobs->log->marked_new);
    jobs_await(jobs, !jobs->log->marked_new);
    stop_and_free(jobs);
}

/* ---- the disk limit and the pace ------------------------------------------------------------- */

static void unfreed_bytes_count_until_they_are_free(void **state)
{
    (void)state;
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        struct jobs *jobs = log_for(cause, LIMIT_BYTES);
        const struct log_removals *removals = begin(jobs, cause);
        jobs_await(jobs, removals->bytes > 0);
        uint64_t counted_bytes = 0, released_bytes = 0, releases = 0;
        for (int i = 0; i < 500; i++, rig_turn(jobs->rig)) {
            jobs_require(jobs, removals->bytes >= removals->freeing.size_bytes);
            releases += removals->bytes < counted_bytes;
            released_bytes += counted_bytes - MIN(counted_bytes, removals->bytes);
            counted_bytes = removals->bytes;
        }
        jobs_require(jobs, releases > 2 * SEGMENTS && released_bytes > 2 * segment_bytes);
        expect_steps_for_all_segments(jobs);
        expect_all_freed(jobs);
        stop_and_free(jobs);
    }
}

static int produce(struct jobs *jobs, uint32_t value_bytes)
{
    struct rig_batch batch = {.count = 1, .value_bytes = value_bytes};
    struct log_appended appended;
    return rig_append_buf(jobs->log, rig_batch(jobs->rig, &batch), &appended);
}

enum urgency { AT_LIMIT, AT_LIMIT_WITH_OTHER_DIRECTORY, FULL, NEARLY_FULL, STOPPING, FAILED };

static void urge(struct jobs *jobs, enum urgency urgency)
{
    struct logs *logs = jobs->rig->logs;
    struct log_directory *directory = jobs->log->directory;
    struct io_space space;
    assert_int_equal(io_disk_space(jobs->rig->io, directory->path, &space), 0);
    switch (urgency) {
    case AT_LIMIT:
        logs->space.max = logs_space_used(logs) + UNIT_BYTES * UINT64_C(2);
        assert_int_equal(produce(jobs, 1), LOG_E_BUSY);
        break;
    case AT_LIMIT_WITH_OTHER_DIRECTORY:
        log_removal_count(&logs->directories[1],
                          (int64_t)(LIMIT_BYTES - logs_space_used(logs) - 1));
        break;
    case FULL: log_directory_full(directory); break;
    case NEARLY_FULL:
        sim_node_space(jobs->node, space.total_bytes - space.free_bytes + 8192);
        break;
    case STOPPING: logs_stop(logs); break;
    case FAILED: log_directory_fail(directory, -EIO, "write", directory->path); break;
    }
}

static void it_hurries_when_it_must(void **state)
{
    (void)state;
    for (enum urgency urgency = AT_LIMIT; urgency <= FAILED; urgency++) {
        struct jobs *jobs = log_for(RETENTION, LIMIT_BYTES);
        (void)snprintf(jobs->context, sizeof(jobs->context), "urgency %d", urgency);
        const struct log_removals *removals = begin(jobs, RETENTION);
        jobs_await(jobs, seen.steps == 1 && removals->state == REMOVALS_PAUSED);
        urge(jobs, urgency);
        run_for(jobs, 100);
        jobs_require(jobs, seen.steps == 1 && removals->freeing.file == NULL);
        jobs_require(jobs, removals->bytes == 0 || urgency >= STOPPING);
        if (urgency == AT_LIMIT) assert_int_equal(produce(jobs, 1), LOG_OK);
        stop_and_free(jobs);
    }
}

static void a_deleted_topic_counts_only_once(void **state)
{
    (void)state;
    struct jobs *jobs = log_for(TOPIC_DELETION, LIMIT_BYTES);
    jobs->rig->logs->space.max = logs_space_used(jobs->rig->logs) + segment_bytes;
    begin(jobs, TOPIC_DELETION);
    run_for(jobs, 2000);
    expect_steps_for_all_segments(jobs);
    expect_all_freed(jobs);
    stop_and_free(jobs);
}

/* Each millisecond brings about 16 units. */
static void it_keeps_up_with_fast_writes(void **state)
{
    (void)state;
    struct jobs *jobs = log_for(RETENTION, LIMIT_BYTES);
    jobs->rig->config.segment_bytes = 50000;
    const struct log_removals *removals = begin(jobs, RETENTION);
    for (int i = 0; i < 1000; i++) {
        assert_int_equal(produce(jobs, 16 * UNIT_BYTES), LOG_OK);
        run_for(jobs, 1);
        jobs_acknowledge(jobs);
        assert_true(removals->bytes <= 200000);
    }
    assert_true(log_start(jobs->log) > 900 && seen.pauses > 30);
    stop_and_free(jobs);
}

/* ---- crashes and faults ---------------------------------------------------------------------- */

static void refuse_shortened_segment(void *context, const struct sim_entry *entry)
{
    const struct jobs *jobs = context;
    uint32_t size = entry->content.size;
    if (strstr(entry->path, ".log") != NULL && size > 0 && size % UNIT_BYTES == 0)
        fail_msg("%s: %s has %u bytes", jobs->context, entry->path, size);
}

/* The disk keeps the truncations, and loses the changes of names that were not synced. */
static void restart_and_check(struct jobs *jobs, enum cause cause)
{
    sim_node_heal(jobs->node);
    sim_node_crash(jobs->node, SIM_CRASH_DATA, 0);
    sim_files_walk(jobs->node, "/tmp", refuse_shortened_segment, jobs);
    jobs->rig->io = sim_node_start(jobs->node);
    jobs_start_unloaded(jobs);
    if (cause != TOPIC_DELETION) {
        jobs_await(jobs, log_open(jobs->log) == LOG_OK);
        jobs_require(jobs, jobs->log->end == (int64_t)SEGMENTS * SEGMENT_BATCHES);
        jobs_check_model(jobs);
    }
    run_for(jobs, 1000);
    expect_all_freed(jobs);
}

/* False: the removal has ended before that call. */
static bool try_fault(enum cause cause, struct sim_fault fault)
{
    struct jobs *jobs = log_for(cause, LIMIT_BYTES);
    (void)snprintf(jobs->context, sizeof(jobs->context), "cause %d, error %d in call %d", cause,
                   fault.error, (int)fault.nth);
    const struct log_directory *directory = jobs->log->directory;
    const struct log_removals *removals = begin(jobs, cause);
    jobs_await(jobs, removals->bytes > 0);
    uint64_t calls = sim_node_io_count(jobs->node);
    sim_node_fault(jobs->node, &fault);
    for (int ms = 0; ms < 3000 && removals->bytes > 0; ms += 10)
        run_for(jobs, 10);
    bool has_struck = sim_node_io_count(jobs->node) >= calls + fault.nth;
    if (!sim_node_crashed(jobs->node)) {
        jobs_require(jobs, removals->freeing.file == NULL);
        jobs_require(jobs, removals->bytes == 0 || directory->error != 0);
    }
    restart_and_check(jobs, cause);
    jobs_free(jobs);
    return has_struck;
}

static void a_crash_or_a_fault_in_any_call_leaves_no_shortened_file(void **state)
{
    (void)state;
    const struct sim_fault faults[] = {
        {.kind = SIM_FAULT_CRASH},
        {.kind = SIM_FAULT_ERROR, .error = -EIO},
        {.kind = SIM_FAULT_ERROR, .error = -ENOSPC},
        {.kind = SIM_FAULT_ERROR, .error = -EMFILE},
    };
    const enum cause causes[] = {RETENTION, TOPIC_DELETION};
    for (size_t i = 0; i < ARRAY_SIZE(faults) * ARRAY_SIZE(causes); i++) {
        struct sim_fault fault = faults[i / ARRAY_SIZE(causes)];
        fault.nth = 1;
        while (try_fault(causes[i % ARRAY_SIZE(causes)], fault))
            fault.nth++;
        assert_true(fault.nth > SEGMENTS * segment_bytes / UNIT_BYTES);
    }
}

/* ---- a real disk ----------------------------------------------------------------------------- */

enum { FILE_UNITS = 4, LAST_BYTE = 'x' };

struct real_file {
    struct disk_path path;
    uint64_t size_bytes;
    struct log_freeing freeing;
};

/* A sparse file that ends with LAST_BYTE. */
static struct real_file real_file_new(const struct rig *rig)
{
    uint32_t unit_bytes = io_disk_shrink_unit_bytes(rig->io);
    struct real_file file = {.path = disk_join(rig->dir, "large"),
                             .size_bytes = (uint64_t)FILE_UNITS * MAX(unit_bytes, 1U),
                             .freeing.step_bytes = unit_bytes};
    int fd = open(file.path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    assert_int_equal(pwrite(fd, &(char){LAST_BYTE}, 1, (off_t)file.size_bytes - 1), 1);
    assert_int_equal(close(fd), 0);
    return file;
}

/* Returns how often the file was shortened. */
static uint32_t real_file_free(const struct rig *rig, struct real_file *file)
{
    struct log_freeing *freeing = &file->freeing;
    uint32_t steps = 0;
    assert_int_equal(freeing_unlink(rig->io, freeing, rig->dir, "large"), 0);
    assert_int_not_equal(access(file->path.text, F_OK), 0);
    while (freeing->file != NULL) {
        assert_int_equal(io_disk_size(rig->io, freeing->file),
                         file->size_bytes - steps * freeing->step_bytes);
        freeing_step(rig->io, freeing, rig->dir);
        steps += freeing->file != NULL;
    }
    return steps;
}

static void expect_last_byte_and_close(int fd, const struct real_file *file)
{
    char byte = 0;
    assert_int_equal(pread(fd, &byte, 1, (off_t)file->size_bytes - 1), 1);
    assert_int_equal(byte, LAST_BYTE);
    assert_int_equal(close(fd), 0);
}

static void an_unshared_file_shrinks(void **state)
{
    const struct rig *rig = *state;
    struct real_file file = real_file_new(rig);
    bool can_shrink =
        file.freeing.step_bytes > 0 && io_disk_filesystem(rig->io, rig->dir) != IO_FILESYSTEM_OTHER;
    uint32_t steps = real_file_free(rig, &file);
    if (can_shrink) assert_int_equal(steps, FILE_UNITS - 1);
}

static void a_reader_keeps_the_bytes(void **state)
{
    struct real_file file = real_file_new(*state);
    int fd = open(file.path.text, O_RDONLY | O_CLOEXEC);
    assert_int_equal(real_file_free(*state, &file), 0);
    expect_last_byte_and_close(fd, &file);
}

static void a_mapping_keeps_the_bytes(void **state)
{
    struct real_file file = real_file_new(*state);
    int fd = open(file.path.text, O_RDONLY | O_CLOEXEC);
    char *bytes = mmap(NULL, file.size_bytes, PROT_READ, MAP_SHARED, fd, 0);
    assert_true(bytes != MAP_FAILED && close(fd) == 0);
    assert_int_equal(real_file_free(*state, &file), 0);
    assert_int_equal(bytes[file.size_bytes - 1], LAST_BYTE);
    assert_int_equal(munmap(bytes, file.size_bytes), 0);
}

static void a_hard_link_keeps_the_bytes(void **state)
{
    const struct rig *rig = *state;
    struct real_file file = real_file_new(rig);
    struct disk_path backup = disk_join(rig->dir, "backup");
    assert_int_equal(link(file.path.text, backup.text), 0);
    assert_int_equal(real_file_free(rig, &file), 0);
    expect_last_byte_and_close(open(backup.text, O_RDONLY | O_CLOEXEC), &file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_cause_frees_in_steps_with_pauses),
        cmocka_unit_test(a_successor_keeps_its_creation_marker_meanwhile),
        cmocka_unit_test(unfreed_bytes_count_until_they_are_free),
        cmocka_unit_test(it_hurries_when_it_must),
        cmocka_unit_test(a_deleted_topic_counts_only_once),
        cmocka_unit_test(it_keeps_up_with_fast_writes),
        cmocka_unit_test(a_crash_or_a_fault_in_any_call_leaves_no_shortened_file),
        cmocka_unit_test_setup_teardown(an_unshared_file_shrinks, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_reader_keeps_the_bytes, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_mapping_keeps_the_bytes, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(a_hard_link_keeps_the_bytes, rig_open, rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
