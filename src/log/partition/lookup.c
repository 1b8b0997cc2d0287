/* lookup.c - loads a segment's indexes, and reads pages so that a repeated read finds them
 * cached. */
#include "log/partition/lookup.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/segment/index_cache.h"

struct lookup {
    struct lookup_job job;
    struct batch_search find;
    struct index_loader index;
    struct log_stretch intact; /* The search stays in it. */
    bool load;
};

/* A read-only lookup uses no path, so it may run while a move renames the directory. It does not
 * start before the renames, which wait for lookups. */
static int admit(struct log *log, const struct segment *segment, bool read_only)
{
    bool beside_swap = read_only && log_job_is_running(log, LOG_JOB_MOVE_SWAP) &&
                       !log_job_is_running(log, LOG_JOB_LOOKUP);
    if (!beside_swap && !log_job_may_start(log, LOG_JOB_LOOKUP)) return LOG_LATER;
    if (segment->swapping) return LOG_LATER;
    int error = log->lookup_error;
    log->lookup_error = 0;
    return error == -ENOMEM ? LOG_E_MEMORY : error;
}

int lookup_admit(struct log *log, const struct segment *segment)
{
    return admit(log, segment, false);
}

void lookup_begin(struct lookup_job *job,
                  struct log *log,
                  struct segment *segment,
                  int64_t (*run)(struct io *io, void *argument),
                  void (*done)(struct io_op *op))
{
    assert(!log_job_is_running(log, LOG_JOB_LOOKUP));
    job->log = log;
    job->segment = segment;
    job->base = segment->base;
    memory_share(&job->memory, log->logs->mem, 0);
    job->op.done = done;
    job->op.disk = (uint8_t)log->directory->index;
    log_job_begin(log, LOG_JOB_LOOKUP);
    log->holds++;
    log->logs->in_flight++;
    if (job->read_only && log->kind != LOG_KIND_METADATA)
        io_compute(log->logs->io, &job->op, IO_COMPUTE_READ, run, job);
    else
        log_job(log, &job->op, run, job);
}

struct segment *lookup_end(struct lookup_job *job)
{
    struct log *log = job->log;
    log->logs->in_flight--;
    log_job_end(log, LOG_JOB_LOOKUP);
    log->holds--;
    log->lookup_error = (int)job->op.result;
    if (io_is_shortage(job->op.result)) log_files_shed(log->logs);
    if (job->op.result < 0)
        log_warn(log->logs, job->op.result, "read or index",
                 log_path(log, names_segment_file(job->base, ".log").text).text);
    uint32_t at = log_segment_floor(log, job->base);
    struct segment *segment = at == UINT32_MAX ? NULL : log->segments[at];
    bool same = segment != NULL && segment == job->segment && segment->base == job->base;
    return same ? segment : NULL;
}

/* Where to start scanning: by the index just loaded, or where the caller said. */
static uint32_t lookup_floor(const struct lookup *lookup)
{
    struct index_offset from = {0, 0};
    const struct batch_search *find = &lookup->find;
    if (!lookup->load) return find->at_bytes;
    int64_t relative = MIN(find->offset - lookup->index.base, (int64_t)INT32_MAX);
    bool found = false;
    if (find->by_position)
        found = index_floor_position(&lookup->index.offsets, find->position, &from);
    else if (relative >= 0)
        found = index_floor_offset(&lookup->index.offsets, (uint32_t)relative, &from);
    return found ? from.at_bytes : 0;
}

static int64_t lookup_run(struct io *io, void *argument)
{
    struct lookup *lookup = container_of(argument, struct lookup, job);
    struct scan scan;
    scan_begin(&scan, io, &lookup->job.memory.mem,
               lookup->load ? SCAN_WINDOW_LARGE : SCAN_WINDOW_SEEK);
    int error = lookup->load ? index_loader_run(&lookup->index, &scan) : 0;
    if (error == 0) {
        uint32_t from = MAX(lookup_floor(lookup), lookup->intact.at_bytes);
        lookup->find.least = lookup->index.base;
        scan_seek(&scan, lookup->index.file->file, from, lookup->intact.end_bytes);
        int result = batch_search_run(&scan, &lookup->find);
        /* The repeated read reports the others. With the indexes, it may need other pages. */
        if (result < 0 && !(lookup->load && disk_is_unreadable(result))) error = result;
    }
    scan_end(&scan);
    return error;
}

static void lookup_adopt(struct lookup *lookup, struct segment *segment)
{
    struct logs *logs = lookup->job.log->logs;
    segment->offsets = lookup->index.offsets;
    segment->times = lookup->index.times;
    segment->max_time = lookup->index.max_time;
    segment->times_known = true;
    segment->index_bad = false;
    lookup->index.offsets = lookup->index.times = (struct index){0};
    if (lookup->index.rebuilt) lookup->job.log->recovery.index_errors++;
    if (lookup->index.is_short || lookup->index.is_corrupt)
        log_suspect(segment->log, segment->base);
    index_cache_add(logs, segment);
}

static void lookup_done(struct io_op *op)
{
    struct lookup *lookup = container_of(op, struct lookup, job.op);
    struct log *log = lookup->job.log;
    struct mem *mem = log->logs->mem;
    struct segment *segment = lookup_end(&lookup->job);
    bool same_file =
        segment != NULL && segment->file == lookup->index.file; /* Not compacted since. */
    if (op->result == 0 && lookup->load && same_file && !segment->offsets.loaded)
        lookup_adopt(lookup, segment);
    index_loader_free(&lookup->index, mem);
    log_file_release(lookup->index.file);
    mem_put(mem, lookup, sizeof(*lookup));
    log_notify(log, LOG_EVENT_READY);
}

int lookup_start(struct log *log, struct segment *segment, const struct batch_search *find)
{
    struct logs *logs = log->logs;
    int result = admit(log, segment, segment->offsets.loaded);
    if (result == LOG_OK) result = segment_file(segment, false);
    if (result != LOG_OK) return result;
    struct lookup *lookup = mem_get(logs->mem, sizeof(*lookup));
    if (lookup == NULL) return LOG_E_MEMORY;
    segment_loader_init(&lookup->index, segment);
    log_file_hold(lookup->index.file);
    lookup->find = *find;
    uint32_t at_bytes = find->at_bytes;
    lookup->intact = (struct log_stretch){at_bytes, log_stretch_end(segment, at_bytes), 0};
    lookup->load = !segment->offsets.loaded;
    lookup->job.read_only = !lookup->load;
    lookup_begin(&lookup->job, log, segment, lookup_run, lookup_done);
    return LOG_LATER;
}
