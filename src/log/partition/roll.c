/* roll.c - a new active segment, the sealing of the old one, and a log's first files.
 *
 * Rolling makes no system call: the new file is created when its first bytes are written. *Sealing*
 * is the job that writes the old segment's indexes and the producers' snapshot at the new base, and
 * makes them durable; it ends when the segment's batches are durable too. Until then the recovery
 * point stays below the unsealed segment's end, so that after a crash it is scanned and its indexes
 * are made anew. */
#include <errno.h>
#include <stdio.h>

#include "log/state.h"
#include "record/sink.h"

/* ---- sealing --------------------------------------------------------------------------------- */

struct seal {
    struct log_work work;
    struct segment *segment; /* `sealing` keeps its indexes as they are. */
    struct disk_path offsets;
    struct disk_path times;
    struct disk_path txns;
    struct disk_path producers;
    int64_t next_base;
    bool skip;
    bool create; /* The segment is empty and has no file: the log's offsets jumped. */
};

/* Until the log has created its directory, one of that name may belong to a deleted topic. */
static void seal_begin(struct log_work *work)
{
    struct seal *seal = container_of(work, struct seal, work);
    seal->skip = !work->log->has_folder;
    seal->create = seal->segment->size_bytes == 0 && !seal->segment->made;
}

static int64_t seal_run(struct io *io, void *argument)
{
    struct seal *seal = argument;
    const struct segment *segment = seal->segment;
    if (seal->skip) return -ECANCELED;
    int error = seal->create ? segment_create_empty(io, segment->log, segment->base) : 0;
    if (error == 0) error = index_store(io, seal->offsets.text, &segment->offsets);
    if (error == 0) error = index_store(io, seal->times.text, &segment->times);
    if (error == 0 && segment->txns.count > 0)
        error = index_store(io, seal->txns.text, &segment->txns);
    if (error == 0 && segment->txns.count > 0) /* Nothing else tells that it was there. */
        error = io_disk_sync_dir(io, log_folder(seal->work.log).text);
    if (error == 0)
        error = disk_write_synced(io, seal->producers.text,
                                  producers_snapshot_bytes(segment->snapshot));
    return error;
}

/* Retention and compaction take only sealed segments, so neither removes one that a write or a
 * commit still needs. */
void log_seal_if_synced(struct segment *segment)
{
    struct log *log = segment->log;
    if (!segment->seal_awaits_sync) return;
    if (segment->durable_bytes < segment->size_bytes) {
        log->directory->commit_wanted = true;
        return;
    }
    segment->seal_awaits_sync = segment->sealing = false;
    segment->sealed = true;
    list_append(&log->logs->indexed, &segment->indexed);
    log->logs->indexed_bytes += look_bytes(segment);
    look_trim(log->logs);
    log_tell(log, LOG_EVENT_READY);
}

static void seal_finish(struct log_work *work, int64_t result)
{
    struct seal *seal = container_of(work, struct seal, work);
    struct segment *segment = seal->segment;
    struct log *log = work->log;
    struct logs *logs = log->logs;
    segment->sealing = segment->seal_awaits_sync = result == 0;
    if (result == 0) {
        segment->made |= seal->create;
        segment->offsets.stored = segment->offsets.count;
        segment->times.stored = segment->times.count;
        segment->txns.stored = segment->txns.count;
        log->producers.snapshot_end = MAX(log->producers.snapshot_end, seal->next_base);
        segment_snapshot_free(logs->mem, segment);
        log_names_dirty(log);
        log_seal_if_synced(segment);
        if (seal->create) log_writes_submit(log);
    } else if (!seal->skip) { /* It stays unsealed; the next checkpoint or sweep tries again. */
        log_error(log, result, "write the indexes of", segment_path(segment).text);
    }
    mem_put(logs->mem, seal, sizeof(*seal));
    log_tell(log, LOG_EVENT_READY);
}

static struct seal *seal_new(struct log *log, struct segment *segment, int64_t next_base)
{
    struct mem *mem = log->logs->mem;
    struct seal *seal = mem_get(mem, sizeof(*seal));
    if (seal == NULL) return NULL;
    seal->segment = segment;
    seal->next_base = next_base;
    seal->offsets = log_path(log, segment_file_name(segment->base, ".index").text);
    seal->times = log_path(log, segment_file_name(segment->base, ".timeindex").text);
    seal->txns = log_path(log, segment_file_name(segment->base, ".txnindex").text);
    seal->producers = log_path(log, segment_file_name(next_base, ".snapshot").text);
    seal->work.snapshot = segment->snapshot;
    seal->work.retry_shortage = true;
    seal->work.begin = seal_begin;
    seal->work.run = seal_run;
    seal->work.finish = seal_finish;
    return seal;
}

void log_seal_remaining(struct log *log)
{
    for (uint32_t i = 0; i + 1 < log->segment_count && log->directory->error == 0; i++) {
        struct segment *segment = log->segments[i];
        if (segment->sealed || segment->sealing) continue;
        struct seal *seal = seal_new(log, segment, log->segments[i + 1]->base);
        if (seal == NULL) return;
        segment->sealing = true;
        log_work_add(log, &seal->work);
    }
}

/* ---- rolling --------------------------------------------------------------------------------- */

bool log_roll_into(struct log *log, struct segment *segment)
{
    struct mem *mem = log->logs->mem;
    struct segment *old = log_active(log);
    int64_t base = segment->base;
    if (!index_reserve(mem, &old->times, 1)) return false;
    old->snapshot = mem_get(mem, sizeof(*old->snapshot));
    struct seal *seal = old->snapshot == NULL ? NULL : seal_new(log, old, base);
    if (seal != NULL) producers_snapshot_begin(&log->producers, old->snapshot);
    if (seal == NULL || old->snapshot->bytes.fault != SINK_OK || !segment_push(mem, log, segment)) {
        segment_snapshot_free(mem, old);
        mem_put(mem, seal, sizeof(*seal));
        return false;
    }
    segment->created_wall_ms = io_wall_ms(log->logs->io);
    segment->modified_wall_ms = segment->created_wall_ms;
    segment->jitter_ms = segment_jitter(log);
    segment_finish_times(old);
    /* Without timestamps, retention counts from the last append. */
    if (old->most.max_timestamp_ms >= 0) old->modified_wall_ms = segment->created_wall_ms;
    old->sealing = true;
    log_work_add(log, &seal->work);
    log_debug(log, "rolled a new segment at offset %lld", (long long)base);
    return true;
}

int log_roll_to(struct log *log, int64_t base)
{
    if (base <= log_active(log)->base) return LOG_OK; /* It is empty and begins there. */
    struct segment *segment = segment_new(log->logs->mem, log, base);
    if (segment != NULL && log_roll_into(log, segment)) return LOG_OK;
    segment_free(log->logs->mem, segment);
    return LOG_E_MEMORY;
}

int log_roll(struct log *log)
{
    int usable = log_usable(log);
    if (usable != LOG_OK) return usable;
    if (log->frozen) return LOG_LATER;
    if (log->directory->full) return LOG_E_FULL;
    if (log_active(log)->size_bytes == 0) return LOG_OK;
    return log_roll_to(log, log->end);
}

/* ---- a log's first files --------------------------------------------------------------------- */

uint32_t log_metadata_print(struct uuid topic_id, char text[LOG_METADATA_BYTES])
{
    char id[23];
    log_uuid_print(topic_id, id);
    int length = snprintf(text, LOG_METADATA_BYTES, "version: 0\ntopic_id: %s", id);
    assert(length == 44 - 1);
    return (uint32_t)length;
}

struct make {
    struct log_work work;
    struct disk_path folder;
    struct disk_path metadata;
    char text[LOG_METADATA_BYTES];
    uint32_t text_size; /* 0: no topic id is known, no partition.metadata. */
    struct io_file *file;
};

static bool make_find_segment(void *context, const char *name)
{
    bool *found = context;
    int64_t base;
    const char *suffix = segment_name_read(name, &base);
    *found = suffix != NULL && strcmp(suffix, ".log") == 0;
    return !*found;
}

/* An existing directory without segments is used. Anything else of that name is not this log's. */
static int make_directory(struct io *io, const char *path)
{
    int error = io_disk_mkdir(io, path);
    if (error != -EEXIST) return error;
    bool foreign = false;
    error = io_disk_list(io, path, make_find_segment, &foreign);
    if (!foreign && !disk_is_bad_path(error)) return error;
    error = disk_set_aside(io, path);
    return error < 0 ? error : io_disk_mkdir(io, path);
}

static int64_t make_metadata(struct io *io, struct make *make)
{
    int error = disk_create(io, make->metadata.text, IO_OPEN_TRUNCATE, &make->file);
    if (error < 0) return error;
    int64_t put = io_disk_write(io, make->file, make->text, make->text_size, 0);
    if (put >= 0) return 0;
    io_disk_close(io, make->file);
    make->file = NULL;
    return put;
}

static int64_t make_run(struct io *io, void *argument)
{
    struct make *make = argument;
    int64_t error = make_directory(io, make->folder.text);
    if (error < 0 || make->text_size == 0) return error;
    error = make_metadata(io, make);
    /* The replica may now be placed in another log directory, and must not exist in both. */
    if (error < 0 && disk_unlink_if_there(io, make->metadata.text) == 0 &&
        io_disk_rmdir(io, make->folder.text) == 0)
        (void)!io_disk_sync_dir(io, make->work.log->directory->path);
    return error;
}

static void make_finish(struct log_work *work, int64_t result)
{
    struct make *make = container_of(work, struct make, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    log->making = false;
    if (make->file == NULL) logs->metadata_files--;
    if (result == 0) {
        log->has_folder = true;
        log->metadata_checked = make->text_size > 0;
        log->metadata_file = make->file; /* The next commit makes it durable. */
        if (log->directory->error != 0) log_metadata_close(log);
        log_names_dirty(log);
        if (log->state == LOG_READY || log->state == LOG_CHANGING) log_seal_remaining(log);
        log_writes_submit(log);
    } else { /* On a full disk the ballast submits the write again. */
        log_error(log, result, "create", NULL);
        if (io_is_shortage(result)) log_writes_retry(log);
    }
    mem_put(logs->mem, make, sizeof(*make));
}

void log_make_start(struct log *log)
{
    struct logs *logs = log->logs;
    if (log->making || log->has_folder || log->directory->error != 0) return;
    if (log->state == LOG_GONE || log->state == LOG_BROKEN) return;
    bool stale = log_missing_is_stale(log);
    if (stale && logs->stopping) { /* No checkpoint comes before the final one. */
        log_fail(log, LOG_E_BUSY);
        return;
    }
    if (stale || log_name_taken(log)) {
        log_writes_retry(log);
        return;
    }
    if (!log_files_admit_write(log, NULL)) return;
    struct make *make = mem_get(logs->mem, sizeof(*make));
    if (make == NULL) {
        log_writes_retry(log);
        return;
    }
    logs->metadata_files++;
    make->work.retry_shortage = true;
    make->folder = log_folder(log);
    make->metadata = log_path(log, "partition.metadata");
    if (!uuid_is_zero(log->topic_id))
        make->text_size = log_metadata_print(log->topic_id, make->text);
    make->work.run = make_run;
    make->work.finish = make_finish;
    log->making = true;
    log_work_add(log, &make->work);
}
