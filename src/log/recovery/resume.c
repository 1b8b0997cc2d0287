/* resume.c - writes resume points, from which recovery can start inside the active segment.
 *
 * A resume point is the segment's index entries so far and a producer snapshot at the log end
 * offset, in Kafka's own files. After a crash, load_resume.c starts at the second newest snapshot
 * below the recovery point. So recovery reads about LOG_RESUME_BYTES instead of a whole segment.
 *
 * The job has three steps, each durable before the next: .timeindex and .txnindex, the snapshot,
 * and .index. So an offset index entry implies the time entries up to it, and a snapshot implies
 * the aborted transactions below it.
 *
 * Recovery skips the newest snapshot because it has only each producer's last batch. The one before
 * is old enough that every batch a producer may resend is replayed. For the same reason a segment's
 * first resume point has no .index. A clean shutdown's lone snapshot is not skipped. The newest
 * LOG_RESUME_SNAPSHOTS snapshots are kept. */
#include <errno.h>

#include "log/format/names.h"
#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/partition/write.h"
#include "log/recovery/recovery.h"
#include "record/sink.h"

/* The log must have grown by this many times the snapshot's size. */
#define SNAPSHOT_SHARE     8u
#define PRODUCER_BYTES     46u
#define RESUME_TIMED_SHARE 16u /* At the periodic checkpoint, 1/16 of the growth is enough. */

struct resume {
    struct log_work work;
    int64_t base;                      /* The segment's. */
    bool begun;                        /* The fields below are set. */
    bool first;                        /* No snapshot lies above the base yet. */
    int64_t end;                       /* The log end offset, at which the snapshot is taken. */
    uint32_t size;                     /* The segment's. */
    struct index offsets, times, txns; /* The entries that the files lack. */
    uint32_t offsets_at, times_at, txns_at; /* How many entries the files have. */
    struct producers_snapshot snapshot;
};

/* ---- the job --------------------------------------------------------------------------------- */

struct resume_listing {
    struct io *io;
    const struct log *log;
    int64_t below;                      /* Snapshots from here on stay. */
    int64_t segment;                    /* Base of the .log that was listed last. */
    int64_t kept[LOG_RESUME_SNAPSHOTS]; /* The newest snapshots so far. */
    uint32_t count;
    uint32_t most; /* How many to keep. */
    int error;
};

static void listing_unlink(struct resume_listing *listing, int64_t base)
{
    struct disk_path path = log_path(listing->log, names_segment_file(base, ".snapshot").text);
    listing->error = disk_unlink_if_there(listing->io, path.text);
}

/* Names come in their order, so a segment's .log comes before its .snapshot. */
static bool listing_name(void *context, const char *name)
{
    struct resume_listing *listing = context;
    int64_t base;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL) return true;
    if (strcmp(suffix, ".log") == 0) listing->segment = base;
    bool of_segment = base == listing->segment;
    if (strcmp(suffix, ".snapshot") != 0 || of_segment || base >= listing->below) return true;
    if (listing->count < listing->most) {
        listing->kept[listing->count++] = base;
        return true;
    }
    listing_unlink(listing, listing->count == 0 ? base : listing->kept[0]);
    if (listing->count == 0) return listing->error == 0;
    memmove(&listing->kept[0], &listing->kept[1], sizeof(listing->kept) - sizeof(int64_t));
    listing->kept[listing->count - 1] = base;
    return listing->error == 0;
}

int log_resume_drop(struct io *io, const struct log *log, int64_t below, uint32_t keep)
{
    assert(keep <= LOG_RESUME_SNAPSHOTS);
    struct resume_listing listing = {
        .io = io, .log = log, .below = below, .segment = -1, .most = keep};
    int error = io_disk_list(io, log_dir_path(log).text, listing_name, &listing);
    return error == 0 ? listing.error : error;
}

static struct disk_path resume_path(const struct resume *resume, int64_t base, const char *suffix)
{
    return log_path(resume->work.log, names_segment_file(base, suffix).text);
}

static int64_t resume_run(struct io *io, void *argument)
{
    struct resume *resume = argument;
    if (!resume->begun) return -ECANCELED;
    int64_t base = resume->base;
    int error = index_extend(io, resume_path(resume, base, ".timeindex").text, resume->times_at,
                             &resume->times);
    if (error == 0 && resume->txns.count > 0)
        error = index_extend(io, resume_path(resume, base, ".txnindex").text, resume->txns_at,
                             &resume->txns);
    if (error == 0 && resume->txns.count > 0 && resume->txns_at == 0) /* It is a new file. */
        error = io_disk_sync_dir(io, log_dir_path(resume->work.log).text);
    if (error == 0)
        error = disk_write_synced(io, resume_path(resume, resume->end, ".snapshot").text,
                                  producers_snapshot_bytes(&resume->snapshot));
    if (error == 0 && !resume->first)
        error = index_extend(io, resume_path(resume, base, ".index").text, resume->offsets_at,
                             &resume->offsets);
    if (error == 0)
        error = log_resume_drop(io, resume->work.log, resume->end, LOG_RESUME_SNAPSHOTS - 1);
    return error;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static bool resume_copy(struct mem *mem, const struct index *from, struct index *to, uint32_t *at)
{
    *at = from->stored + index_omitted(from);
    *to = index_new(from->width);
    uint32_t more = from->count - from->stored;
    if (!index_reserve(mem, to, more)) return false;
    if (more > 0)
        memcpy(to->entries, from->entries + (size_t)from->stored * from->width,
               (size_t)more * from->width);
    to->count = more;
    return true;
}

static void resume_begin(struct log_work *work)
{
    struct resume *resume = container_of(work, struct resume, work);
    struct log *log = work->log;
    struct mem *mem = log->logs->mem;
    if (!log_is_readable(log) || log->directory->error != 0) return;
    const struct segment *segment = log_active(log);
    if (!segment->has_file || segment->size_bytes == 0) return;
    resume->base = segment->base;
    resume->end = log->end;
    resume->size = segment->size_bytes;
    resume->first = segment->resume_count == 0;
    producers_snapshot_begin(&log->producers, &resume->snapshot);
    resume->begun = resume->snapshot.bytes.fault == SINK_OK &&
                    resume_copy(mem, &segment->offsets, &resume->offsets, &resume->offsets_at) &&
                    resume_copy(mem, &segment->times, &resume->times, &resume->times_at) &&
                    resume_copy(mem, &segment->txns, &resume->txns, &resume->txns_at);
}

/* The job's segment, unless sealing has rewritten its index files since. */
static struct segment *resume_segment(const struct resume *resume)
{
    struct log *log = resume->work.log;
    if (!log_is_loaded(log)) return NULL;
    uint32_t at = log_segment_floor(log, resume->base);
    if (at == UINT32_MAX || log->segments[at]->base != resume->base) return NULL;
    struct segment *segment = log->segments[at];
    return segment->offsets.loaded && !segment->sealed ? segment : NULL;
}

static void resume_stored(const struct resume *resume, int64_t result)
{
    struct segment *segment = resume_segment(resume);
    struct mem *mem = resume->work.log->logs->mem;
    if (segment == NULL) return;
    if (result == -ENODATA) { /* A file lacks entries: write all that are in memory next time. */
        segment->offsets.stored = segment->times.stored = segment->txns.stored = 0;
        segment->offsets.pages = segment->times.pages = 0;
        segment_drop_pages(mem, segment);
        return;
    }
    if (!resume->first)
        segment->offsets.stored =
            resume->offsets_at + resume->offsets.count - index_omitted(&segment->offsets);
    segment->times.stored = resume->times_at + resume->times.count - index_omitted(&segment->times);
    segment->txns.stored = resume->txns_at + resume->txns.count;
    segment_summarize_indexes(mem, segment);
    segment->resume_bytes = resume->size;
    segment->resume_count++;
    segment->resume_lone = false;
}

static void resume_finish(struct log_work *work, int64_t result)
{
    struct resume *resume = container_of(work, struct resume, work);
    struct log *log = work->log;
    struct mem *mem = log->logs->mem;
    if (result == 0) {
        log_names_dirty(log);
        log_snapshot_stored(log, resume->end);
    }
    if (result == 0 || result == -ENODATA)
        resume_stored(resume, result);
    else if (result != -ECANCELED) /* The next checkpoint tries again. */
        log_error(log, result, "write indexes and a producer snapshot in", NULL);
    index_unload(mem, &resume->offsets);
    index_unload(mem, &resume->times);
    index_unload(mem, &resume->txns);
    producers_snapshot_free(&resume->snapshot);
    mem_put(mem, resume, sizeof(*resume));
}

static bool resume_is_due(const struct log *log, bool timed)
{
    const struct segment *segment = log_active(log);
    if (!log_job_may_start(log, LOG_JOB_RESUME_POINT) || log->kind == LOG_KIND_METADATA ||
        !segment->has_file)
        return false;
    uint64_t least = log->logs->options.resume_bytes;
    uint64_t snapshot = (uint64_t)log->producers.map.count * PRODUCER_BYTES;
    if (timed) least = MAX(least / RESUME_TIMED_SHARE, 1u);
    least = MAX(least, snapshot * SNAPSHOT_SHARE);
    uint64_t grown = segment->flushed_bytes - MIN(segment->resume_bytes, segment->flushed_bytes);
    if (grown >= least) return true;
    /* Recovery skips a lone snapshot once the recovery point has passed it. */
    return timed && grown > 0 && segment->resume_lone && segment->size_bytes >= least;
}

bool log_resume_write(struct log *log, bool timed)
{
    if (!resume_is_due(log, timed)) return false;
    struct resume *resume = mem_get(log->logs->mem, sizeof(*resume));
    if (resume == NULL) return false; /* The next sweep tries again. */
    resume->work.snapshot = &resume->snapshot;
    resume->work.begin = resume_begin;
    resume->work.run = resume_run;
    resume->work.finish = resume_finish;
    resume->work.kind = LOG_JOB_RESUME_POINT;
    log_work_add(log, &resume->work);
    return true;
}
