/* segment_list.c - see segment_list.h. */
#include "log/partition/segment_list.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/partition/file_slots.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/segment/index_cache.h"

uint32_t log_segment_floor(const struct log *log, int64_t offset)
{
    uint32_t low = 0;
    uint32_t high = log->segment_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (log->segments[middle]->base <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? UINT32_MAX : low - 1;
}

bool segment_list_reserve(struct mem *mem, struct log *log, uint32_t count)
{
    if (log->segment_count + count <= log->segment_capacity) return true;
    uint32_t capacity = MAX(log->segment_count + count, log->segment_capacity * 2);
    struct segment **segments = mem_get(mem, capacity * sizeof(segments[0]));
    if (segments == NULL) return false;
    if (log->segment_count > 0)
        memcpy(segments, log->segments, log->segment_count * sizeof(segments[0]));
    mem_put(mem, log->segments, log->segment_capacity * sizeof(segments[0]));
    log->segments = segments;
    log->segment_capacity = capacity;
    return true;
}

bool segment_insert(struct mem *mem, struct log *log, uint32_t at, struct segment *segment)
{
    if (!segment_list_reserve(mem, log, 1)) return false;
    assert(at == 0 || log->segments[at - 1]->base < segment->base);
    assert(at == log->segment_count || segment->base < log->segments[at]->base);
    for (uint32_t i = log->segment_count++; i > at; i--)
        log->segments[i] = log->segments[i - 1];
    log->segments[at] = segment;
    return true;
}

bool segment_push(struct mem *mem, struct log *log, struct segment *segment)
{
    return segment_insert(mem, log, log->segment_count, segment);
}

void segment_snapshot_free(struct mem *mem, struct segment *segment)
{
    if (segment->snapshot == NULL) return;
    producers_snapshot_free(segment->snapshot);
    segment->snapshot = mem_put(mem, segment->snapshot, sizeof(*segment->snapshot));
}

void log_segment_free(struct mem *mem, struct segment *segment)
{
    if (segment == NULL) return;
    segment->log->journaled_segments -= !list_empty(&segment->journal.link);
    segment_snapshot_free(mem, segment);
    index_cache_remove(segment->log->logs, segment);
    segment_free(mem, segment);
}

void log_set_unloaded_size(struct log *log, uint64_t bytes)
{
    assert(log->logs->space.incoming >= log->unloaded_bytes);
    log->logs->space.incoming = log->logs->space.incoming - log->unloaded_bytes + bytes;
    log->unloaded_bytes = bytes;
}

void log_set_size(struct log *log, uint64_t size_bytes)
{
    uint64_t *total = log_space_total(log);
    assert(*total >= log->size_bytes);
    *total = *total - log->size_bytes + size_bytes;
    log->size_bytes = size_bytes;
}

int64_t segment_jitter(struct log *log)
{
    int64_t most = MIN(log->config.segment_jitter_ms, log->config.segment_ms);
    if (most <= 0) return 0;
    return (int64_t)(io_random(log->logs->io, IO_RANDOM_JITTER) % (uint64_t)most);
}

struct disk_path segment_path(const struct segment *segment)
{
    return log_path(segment->log, names_segment_file(segment->base, ".log").text);
}

/* A move has renamed the log's directory. LOG_LATER: it has failed and renamed it back. */
static int open_in_renamed_directory(struct segment *segment)
{
    struct disk_path path = disk_join(log_suffixed_path(segment->log, "delete").text,
                                      names_segment_file(segment->base, ".log").text);
    int result = log_file_open(segment->log->directory, segment, path.text, false);
    return result == -ENOENT ? LOG_LATER : result;
}

int segment_file(struct segment *segment, bool create)
{
    struct log *log = segment->log;
    if (segment->file == NULL && !log_files_admit_read(log)) return LOG_LATER;
    int result = segment_file_now(segment, create);
    if (result == -ENOENT && log->state == LOG_SWAPPING)
        result = open_in_renamed_directory(segment);
    if (result < 0) log_warn(log->logs, result, "open", segment_path(segment).text);
    return result;
}

int segment_file_now(struct segment *segment, bool create)
{
    if (segment->file != NULL) {
        log_file_used(segment->file);
        return LOG_OK;
    }
    return log_file_open(segment->log->directory, segment, segment_path(segment).text, create);
}

int segment_create_empty(struct io *io, const struct log *log, int64_t base)
{
    struct disk_path path = log_path(log, names_segment_file(base, ".log").text);
    int error = disk_write_synced(io, path.text, VIEW_EMPTY);
    return error < 0 ? error : io_disk_sync_dir(io, log_dir_path(log).text);
}

int segment_create_successor(struct io *io, const char *folder, int64_t base)
{
    struct io_file *file = NULL;
    int error =
        disk_create(io, disk_join(folder, names_segment_file(base, ".log").text).text, 0, &file);
    if (error == 0) io_disk_close(io, file);
    return error;
}

void segment_loader_init(struct index_loader *loader, struct segment *segment)
{
    const struct log *log = segment->log;
    *loader = (struct index_loader){
        .file = segment->file,
        .base = segment->base,
        .bytes = segment->written_bytes,
        .interval_bytes = log->config.index_interval_bytes,
        .rebuild = segment->index_bad,
        .offsets_path = log_path(log, names_segment_file(segment->base, ".index").text),
        .times_path = log_path(log, names_segment_file(segment->base, ".timeindex").text),
        .offsets = index_new(INDEX_OFFSET_BYTES),
        .times = index_new(INDEX_TIME_BYTES),
        .max_time = segment->times_known ? segment->max_time : (struct segment_times){-1, -1},
    };
}

void log_hint_add(struct log *log, const struct log_hint *hint)
{
    if (log->hints == NULL) log->hints = mem_get(log->logs->mem, sizeof(struct log_hints));
    if (log->hints == NULL) return; /* Reads then use the index. */
    log->hints[log->hint_next] = *hint;
    *log_hint_time(log, log->hint_next) = (struct log_hint_time){0};
    log->hint_next = (log->hint_next + 1) % LOG_HINTS;
}

void log_hints_drop(struct log *log, const struct segment *segment)
{
    if (segment == NULL) log->hints = mem_put(log->logs->mem, log->hints, sizeof(struct log_hints));
    for (uint32_t i = 0; i < log_hint_count(log); i++)
        if (log->hints[i].segment == segment) log->hints[i] = (struct log_hint){0};
}

bool log_aborts_below_segments(const struct log *log)
{
    int64_t base = log->segments[0]->base;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct index *txns = &log->segments[i]->txns;
        for (uint32_t k = 0; k < txns->count; k++)
            if (index_get_txn(txns, k).offset_first < base) return true;
    }
    return false;
}

void log_lose_first_snapshot(struct log *log)
{
    int64_t base = log->segments[0]->base;
    (void)log_loss_add(log, &(struct log_loss){.start = MIN(log->start, base),
                                               .end = base,
                                               .place = LOG_LOSS_SNAPSHOT,
                                               .state = LOG_LOSS_CERTAIN});
    log->remote_end = 0;
    log_report(log, "has no producer snapshot at offset %lld, and deletes no segment without it",
               (long long)base);
}
