/* read_check.c - see read_check.h.
 *
 * The shard checks what is in the page cache, so a cached partition never waits for the disk's read
 * thread. A job reads and checks the rest, in steps. If the reader is sequential, the job goes on
 * ahead of it, so the disk works while a response is sent.
 *
 * A job uses only the open file, so no other job waits for it. If the segment has lost that file
 * meanwhile, the result is dropped. */
#include "log/partition/read_check.h"

#include <errno.h>

#include "log/format/scan.h"
#include "log/partition/loss/damage.h"
#include "log/segment/file_cache.h"
#include "sys/memory.h"

/* What the shard checks for one read, in about a millisecond. */
#define SHARD_BYTES_MAX    (4U * 1024U * 1024U)
#define SHARD_WINDOW_BYTES (64U * 1024U)

/* Other reads of the disk wait for one step of a job. */
#define STEP_BYTES (2U * 1024U * 1024U)

/* The end of a step's last batch, if that has the Java producer's default size. Reading so much
 * costs less than another operation of the disk. */
#define STEP_EXTRA_BYTES (16U * 1024U)

/* A job is no further ahead than the reader has come in the last second, and than these limits. */
#define AHEAD_BYTES_MAX (8U * 1024U * 1024U)
#define AHEAD_READS_MAX 16U

/* No job reads ahead while the shard has this many I/O operations in flight. */
#define AHEAD_IN_FLIGHT_MAX 16U

/* Nor for this long after the device has delayed a commit. */
#define AHEAD_YIELD_MS 50

/* A reader that has not come back for a job's result by then has given up. */
#define DEFERRED_MS 60000

/* ---- checking, on any thread ----------------------------------------------------------------- */

/* Batches of one leader epoch. */
struct piece {
    struct io_file *file;
    uint32_t from_bytes;
    uint32_t at_bytes;    /* The batches before it are intact. */
    uint32_t until_bytes; /* No batch is begun here or later. */
    uint32_t end_bytes;   /* Of what may be read. */
    struct scan_offsets offsets;
    int64_t epoch_offset; /* The batch at `at_bytes` ends at this offset or above it. */
    struct log_range_epochs epochs;
};

/* The header of the batch at `at_bytes` has just been scanned. Normally the previous batch proves
 * its base offset and the CRC its length, so the scan only moves forward. */
static enum scan_result check_batch(struct scan *scan,
                                    uint32_t at_bytes,
                                    struct scan_offsets offsets)
{
    const struct batch_header *header = &scan->header;
    bool is_ordinary = header->magic == 2 && header->base_offset == offsets.least &&
                       header->last_offset_delta >= 0 && batch_last_offset(header) < offsets.end &&
                       batch_size(header) <= SHARD_BYTES_MAX;
    scan->at = at_bytes;
    enum scan_result result = is_ordinary ? SCAN_BATCH : scan_next_verified(scan, &offsets);
    if (result != SCAN_BATCH) return result;
    scan->at = at_bytes;
    scan->crc = true;
    result = scan_next(scan);
    scan->crc = false;
    return result;
}

/* LOG_OK if it has reached `until_bytes` or another leader epoch. A scan of the page cache leaves a
 * batch of over `batch_bytes_max` to a job. */
static int check_batches(struct scan *scan, struct piece *piece, uint32_t batch_bytes_max)
{
    while (piece->at_bytes < piece->until_bytes) {
        enum scan_result result = scan_next(scan);
        if (result == SCAN_BATCH && batch_size(&scan->header) > batch_bytes_max) return LOG_LATER;
        if (result == SCAN_BATCH) result = check_batch(scan, piece->at_bytes, piece->offsets);
        if (result != SCAN_BATCH) return result == SCAN_FAILED ? scan_failure(scan) : LOG_E_DAMAGED;
        int64_t last = batch_last_offset(&scan->header);
        piece->epoch_offset = last;
        if (piece->epochs.first_end != 0 && last >= piece->epochs.first_end) break;
        /* The log's own epochs may be what is wrong, so the reader must try again. */
        if (!scan_epoch_fits(&scan->header, &piece->epochs)) return -EBADMSG;
        piece->offsets.least = last + 1;
        piece->at_bytes = (uint32_t)scan->at;
    }
    return LOG_OK;
}

/* It reads ahead only `extra_bytes` beyond the piece, so a small read stays small. */
static void piece_scan_begin(struct scan *scan,
                             const struct piece *piece,
                             struct io *io,
                             struct mem *mem,
                             uint32_t extra_bytes,
                             uint32_t window_max)
{
    uint32_t size_bytes = piece->until_bytes - piece->at_bytes;
    scan_begin(scan, io, mem, MIN(size_bytes + extra_bytes, window_max));
    scan_seek(scan, piece->file, piece->at_bytes, piece->end_bytes);
    scan->ahead_end = (uint64_t)piece->until_bytes + extra_bytes;
}

/* ---- pieces, on the shard -------------------------------------------------------------------- */

struct log_range_epochs read_check_epochs(const struct segment *segment, int64_t start, int64_t end)
{
    const struct log *log = segment->log;
    if (segment->epochs == SEGMENT_EPOCHS_DIFFER || log->kind != LOG_KIND_REPLICA)
        return (struct log_range_epochs){0};
    return epochs_of_range(&log->epochs, start, end);
}

static struct piece piece_after(const struct read_check *check)
{
    return (struct piece){.at_bytes = check->intact_bytes,
                          .offsets.least = check->offset_end,
                          .epoch_offset = check->offset_end};
}

/* Begin the next piece where this one has stopped. False: a damaged range or the segment's end is
 * there. */
static bool piece_continue(struct piece *piece, const struct segment *segment, uint32_t until_bytes)
{
    piece->file = segment->file->file;
    piece->from_bytes = piece->at_bytes;
    piece->end_bytes = log_stretch_end(segment, piece->at_bytes);
    piece->until_bytes = MIN(until_bytes, piece->end_bytes);
    piece->offsets =
        (struct scan_offsets){piece->offsets.least, segment->written_end, -1, INT64_MAX};
    piece->epochs = read_check_epochs(segment, piece->epoch_offset, segment->written_end);
    return piece->at_bytes < piece->until_bytes;
}

void read_check_note(struct log_file *file, struct trust_range range)
{
    struct trust_checks *checks = trust_checks(&file->trust, file->logs->mem);
    if (checks != NULL) trust_note_check(checks, range, io_now_ms(file->logs->io));
}

static void piece_trust(const struct piece *piece, struct log_file *file)
{
    read_check_note(
        file, (struct trust_range){piece->from_bytes, piece->at_bytes, piece->offsets.least, 0});
}

/* Check up to `until_bytes` in the page cache. */
static int check_cached(struct segment *segment,
                        struct read_check *check,
                        uint32_t until_bytes,
                        uint32_t batch_bytes_max)
{
    struct logs *logs = segment->log->logs;
    struct piece piece = piece_after(check);
    int result = LOG_OK;
    while (result == LOG_OK && piece.at_bytes < until_bytes) {
        struct scan scan;
        if (!piece_continue(&piece, segment, until_bytes)) return LOG_E_DAMAGED;
        piece_scan_begin(&scan, &piece, logs->io, logs->mem, IO_DIRECT_BYTES, SHARD_WINDOW_BYTES);
        scan.cached = true;
        result = check_batches(&scan, &piece, batch_bytes_max);
        scan_end(&scan);
        piece_trust(&piece, segment->file);
        check->checked_bytes += piece.at_bytes - piece.from_bytes;
        check->intact_bytes = piece.at_bytes;
        check->offset_end = piece.offsets.least;
    }
    return result;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

struct check_job {
    struct io_op op;
    struct memory_share memory;
    struct piece piece; /* The step that is running. */
    struct io_device *device;

    /* The shard's. */
    struct log *log;
    struct log_file *file;
    uint32_t slot;
    uint32_t from_bytes, needed_bytes; /* A reader waits for these. */
    uint32_t goal_bytes;
};

static bool may_read_ahead(const struct log *log, struct trust_checks *checks)
{
    int64_t now_ms = io_now_ms(log->logs->io);
    uint32_t delayed_syncs = log->directory->device->delayed_syncs;
    if (delayed_syncs != checks->delayed_syncs) checks->yield_until_ms = now_ms + AHEAD_YIELD_MS;
    checks->delayed_syncs = delayed_syncs;
    return now_ms >= checks->yield_until_ms && !log->logs->stopping &&
           log->logs->in_flight < AHEAD_IN_FLIGHT_MAX;
}

/* A slow device counts each read as a task. On a fast one, the step is a task: the commits that it
 * delays would otherwise make the device count as slow, which ends the kernel's readahead. */
static int64_t step_run(struct io *io, void *argument)
{
    struct check_job *job = argument;
    struct scan scan;
    piece_scan_begin(&scan, &job->piece, io, &job->memory.mem, STEP_EXTRA_BYTES, SCAN_WINDOW_LARGE);
    bool is_task = !io_device_is_slow(job->device);
    if (is_task) io_device_begin(job->device);
    int result = check_batches(&scan, &job->piece, UINT32_MAX);
    if (is_task) io_device_end(job->device);
    scan_end(&scan);
    return result;
}

static void step_done(struct io_op *op);

/* False: the job has nothing more to do. */
static bool step_start(struct check_job *job)
{
    struct log *log = job->log;
    struct trust_checks *checks = job->file->trust.checks;
    uint32_t at_bytes = job->piece.at_bytes;
    bool is_needed = at_bytes < job->needed_bytes;
    uint32_t until_bytes = is_needed ? job->needed_bytes : job->goal_bytes;
    if (!piece_continue(&job->piece, job->file->segment, MIN(until_bytes, at_bytes + STEP_BYTES)) ||
        (!is_needed && !may_read_ahead(log, checks)))
        return false;
    checks->cold_until_ms = io_now_ms(log->logs->io) + TRUST_MS;
    job->op = (struct io_op){.done = step_done, .disk = (uint8_t)log->directory->index};
    log->logs->in_flight++;
    io_compute(log->logs->io, &job->op, IO_COMPUTE_READ, step_run, job);
    return true;
}

static void job_free(struct check_job *job)
{
    job->file->trust.checks->jobs[job->slot] = NULL;
    log_file_release(job->file);
    job->log->holds--;
    mem_put(job->log->logs->mem, job, sizeof(*job));
}

static void note_failure(const struct check_job *job, int result)
{
    struct trust_checks *checks = job->file->trust.checks;
    checks->failure.at_bytes = job->piece.at_bytes;
    checks->failure.result = result;
    checks->failure.until_ms = io_now_ms(job->log->logs->io) + TRUST_MS;
    if (result == LOG_E_DAMAGED || disk_is_unreadable(result))
        log_suspect(job->log, job->file->segment->base);
}

static void step_done(struct io_op *op)
{
    struct check_job *job = container_of(op, struct check_job, op);
    struct log *log = job->log;
    const struct segment *segment = job->file->segment;
    int result = (int)op->result;
    bool applies = segment != NULL && segment->log == log && log_is_readable(log);
    log->logs->in_flight--;
    if (applies) piece_trust(&job->piece, job->file);
    if (applies && result != LOG_OK) note_failure(job, result);
    if (!applies || result != LOG_OK || !step_start(job)) job_free(job);
    log_notify(log, LOG_EVENT_READY);
}

/* The job that is going to check the batch at this position, or NULL. While a reader waits, a job
 * also stands for its earlier steps, whose trust may have expired. */
static struct check_job *job_at(const struct trust_checks *checks, uint32_t at_bytes)
{
    for (uint32_t i = 0; checks != NULL && i < TRUST_JOBS; i++) {
        struct check_job *job = checks->jobs[i];
        if (job == NULL) continue;
        uint32_t step_bytes = job->piece.from_bytes;
        uint32_t from_bytes = step_bytes < job->needed_bytes ? job->from_bytes : step_bytes;
        if (at_bytes >= from_bytes && at_bytes < job->goal_bytes) return job;
    }
    return NULL;
}

static bool has_failed_at(const struct log_file *file, uint32_t at_bytes)
{
    const struct trust_checks *checks = file->trust.checks;
    return checks != NULL && checks->failure.at_bytes == at_bytes &&
           checks->failure.until_ms > io_now_ms(file->logs->io);
}

static bool has_deferred(const struct log_file *file)
{
    const struct trust_checks *checks = file->trust.checks;
    return checks != NULL && checks->deferred_until_ms > io_now_ms(file->logs->io);
}

/* LOG_LATER, also if the file's other jobs must end first; LOG_E_MEMORY; or LOG_E_DAMAGED. Jobs
 * that only read ahead leave half of the slots to the others. */
static int job_start(struct segment *segment, const struct read_check *check, uint32_t goal_bytes)
{
    struct log *log = segment->log;
    struct trust_checks *checks = trust_checks(&segment->file->trust, log->logs->mem);
    if (checks == NULL) return LOG_E_MEMORY;
    uint32_t slot = check->intact_bytes < check->to_bytes ? 0 : TRUST_JOBS / 2;
    while (slot < TRUST_JOBS && checks->jobs[slot] != NULL)
        slot++;
    if (slot == TRUST_JOBS) return LOG_LATER;
    struct check_job *job = mem_take(log->logs->mem, sizeof(*job));
    if (job == NULL) return LOG_E_MEMORY;
    *job = (struct check_job){.piece = piece_after(check),
                              .device = log->directory->device,
                              .log = log,
                              .file = segment->file,
                              .slot = slot,
                              .from_bytes = check->from_bytes,
                              .needed_bytes = check->to_bytes,
                              .goal_bytes = goal_bytes};
    memory_share(&job->memory, log->logs->mem, 0);
    if (checks->cold_until_ms <= io_now_ms(log->logs->io)) /* Earlier delays had other causes. */
        checks->delayed_syncs = log->directory->device->delayed_syncs;
    checks->jobs[slot] = job;
    log_file_hold(job->file);
    log->holds++;
    if (!step_start(job)) {
        job_free(job);
        return LOG_E_DAMAGED;
    }
    if (check->intact_bytes < check->to_bytes && !has_deferred(segment->file)) {
        checks->deferred_bytes = check->from_bytes;
        checks->deferred_until_ms = io_now_ms(log->logs->io) + DEFERRED_MS;
    }
    return LOG_LATER;
}

/* ---- a read ---------------------------------------------------------------------------------- */

/* Check the needed batches that are not trusted. LOG_LATER: a job must do that. */
static int check_needed(struct segment *segment, struct read_check *check)
{
    struct log_file *file = segment->file;
    const struct trust_checks *checks = file->trust.checks;
    uint32_t until_bytes = MIN(check->to_bytes, check->intact_bytes + SHARD_BYTES_MAX);
    /* A reader may come back too late for a job's result, and do so every time. Only one of them is
     * remembered, so meanwhile all make do with what the shard can check. */
    bool may_be_late = has_deferred(file);
    bool is_late = may_be_late && checks->deferred_bytes == check->from_bytes;
    int result = LOG_LATER;
    if ((may_be_late || until_bytes == check->to_bytes) &&
        !has_failed_at(file, check->intact_bytes))
        result = check_cached(segment, check, until_bytes, is_late ? UINT32_MAX : SHARD_BYTES_MAX);
    if (result != LOG_LATER || !has_failed_at(file, check->intact_bytes)) return result;
    file->trust.checks->failure.until_ms = 0;
    return file->trust.checks->failure.result;
}

static bool wants_job_ahead(const struct log_file *file,
                            const struct read_check *check,
                            uint32_t goal_bytes)
{
    const struct trust_checks *checks = file->trust.checks;
    return checks != NULL && checks->cold_until_ms > io_now_ms(file->logs->io) &&
           check->intact_bytes >= check->to_bytes &&
           check->intact_bytes < check->to_bytes + (goal_bytes - check->to_bytes) / 2 &&
           !has_failed_at(file, check->intact_bytes);
}

static int check_or_defer(struct segment *segment, struct read_check *check)
{
    struct log_file *file = segment->file;
    struct trust_range trusted =
        trust_around(&file->trust, check->from_bytes, io_now_ms(file->logs->io));
    check->intact_bytes = trusted.to_bytes;
    check->offset_end =
        trusted.to_bytes > check->from_bytes ? trusted.offset_end : check->base_offset;
    struct trust_checks *checks = file->trust.checks;
    if (check->intact_bytes >= check->end_bytes) return LOG_OK;

    uint64_t reads_bytes = (uint64_t)AHEAD_READS_MAX * (check->to_bytes - check->from_bytes);
    uint32_t ahead_bytes = MIN(check->from_bytes - trusted.from_bytes, AHEAD_BYTES_MAX);
    uint32_t goal_bytes =
        MIN(check->to_bytes + (uint32_t)MIN((uint64_t)ahead_bytes, reads_bytes), check->end_bytes);
    struct check_job *job = job_at(checks, check->intact_bytes);
    if (job != NULL) {
        job->goal_bytes = MAX(job->goal_bytes, goal_bytes);
        return check->intact_bytes >= check->to_bytes ? LOG_OK : LOG_LATER;
    }
    int result = check->intact_bytes >= check->to_bytes ? LOG_OK : check_needed(segment, check);
    if (result == LOG_OK && wants_job_ahead(file, check, goal_bytes))
        (void)job_start(segment, check, goal_bytes);
    if (result != LOG_LATER || check->starts_no_job) return result;
    return job_start(segment, check, goal_bytes);
}

int read_check(struct segment *segment, struct read_check *check)
{
    int result = check_or_defer(segment, check);
    struct trust_checks *checks = segment->file->trust.checks;
    if (result != LOG_LATER && checks != NULL && checks->deferred_bytes == check->from_bytes)
        checks->deferred_until_ms = 0;
    return result;
}
