/* restore_log.c - see restore_log.h. */
#include "cli/tier/restore_log.h"

#include <errno.h>
#include <stdio.h>

#include "base/arena.h"
#include "log/format/partition_metadata.h"
#include "record/control.h"

#define STAGED             ".log.deleted"
#define OFFSET_DIGITS      20
#define PENDING_BYTES      (1024u * 1024)
#define PRODUCER_ID_OFFSET ((int64_t)1 << 56)

struct producer {
    struct map_node by_id;
    int64_t id;
    int16_t epoch;
    bool in_transaction;
};

/* ---- the directory --------------------------------------------------------------------------- */

struct visit {
    struct restore_log *log;
    int (*step)(struct restore_log *log, const char *name, const char *suffix);
    int result;
};

static bool visit_file(void *context, const char *name)
{
    struct visit *visit = context;
    if (strspn(name, "0123456789") == OFFSET_DIGITS)
        visit->result = visit->step(visit->log, name, name + OFFSET_DIGITS);
    return visit->result == 0;
}

/* Calls `step` for each file that is named after an offset, in ascending order. */
static int each_file(struct restore_log *log,
                     int (*step)(struct restore_log *, const char *, const char *))
{
    struct visit visit = {log, step, 0};
    int result = io_disk_list(log->io, log->path.text, visit_file, &visit);
    return result != 0 ? result : visit.result;
}

static int require_empty(struct restore_log *log, const char *name, const char *suffix)
{
    struct io_stat status;
    if (strcmp(suffix, ".log") != 0) return 0;
    int result = io_disk_stat(log->io, disk_join(log->path.text, name).text, &status);
    return result == 0 && (status.size_bytes > 0 || strspn(name, "0") != OFFSET_DIGITS) ? -ENOTEMPTY
                                                                                        : result;
}

static int delete_staged(struct restore_log *log, const char *name, const char *suffix)
{
    return strcmp(suffix, STAGED) == 0
               ? io_disk_unlink(log->io, disk_join(log->path.text, name).text)
               : 0;
}

static int delete_others(struct restore_log *log, const char *name, const char *suffix)
{
    return strcmp(suffix, STAGED) != 0
               ? io_disk_unlink(log->io, disk_join(log->path.text, name).text)
               : 0;
}

static int publish(struct restore_log *log, const char *name, const char *suffix)
{
    char final[OFFSET_DIGITS + 8];
    (void)snprintf(final, sizeof(final), "%.*s.log", OFFSET_DIGITS, name);
    return io_disk_rename(log->io, disk_join(log->path.text, name).text,
                          disk_join(log->path.text, final).text);
}

int restore_log_open(struct restore_log *log,
                     struct io *io,
                     struct arena *arena,
                     struct disk_path path,
                     struct uuid topic_id)
{
    *log = (struct restore_log){
        .io = io, .arena = arena, .path = path, .offset_first = -1, .offset_end = -1};
    out_init(&log->pending, arena->mem);
    map_init(&log->producers, arena->mem, io_random(io, IO_RANDOM_HASH));
    char text[PARTITION_METADATA_BYTES];
    struct view identity = view_of(text, partition_metadata_print(topic_id, text));
    int result = io_disk_mkdir(io, path.text);
    if (result == -EEXIST) result = each_file(log, require_empty);
    if (result == 0) result = disk_replace(io, path.text, PARTITION_METADATA_NAME, identity);
    return result != 0 ? result : each_file(log, delete_staged);
}

int restore_log_commit(struct restore_log *log)
{
    assert(log->file == NULL);
    if (log->offset_end < 0) return 0;
    char epochs[48]; /* A tiered log takes its start offset from them. */
    (void)snprintf(epochs, sizeof(epochs), "0\n1\n0 %lld\n", (long long)log->offset_first);
    int result = each_file(log, delete_others);
    if (result == 0) result = io_disk_sync_dir(log->io, log->path.text);
    if (result == 0) result = each_file(log, publish);
    if (result == 0)
        result = disk_replace(log->io, log->path.text, "leader-epoch-checkpoint",
                              view_of_string(epochs));
    return result != 0 ? result : io_disk_sync_dir(log->io, log->path.text);
}

void restore_log_close(struct restore_log *log)
{
    io_disk_close(log->io, log->file);
    (void)each_file(log, delete_staged);
    out_free(&log->pending);
    map_free(&log->producers);
}

/* ---- batches --------------------------------------------------------------------------------- */

static int write_pending(struct restore_log *log)
{
    if (log->pending.size_bytes == 0) return 0;
    int64_t result = io_disk_write(log->io, log->file, log->pending.text, log->pending.size_bytes,
                                   log->file_bytes);
    log->file_bytes += log->pending.size_bytes;
    out_reset(&log->pending);
    return (int)MIN(result, 0);
}

int restore_log_roll(struct restore_log *log)
{
    if (log->file == NULL) return 0;
    int result = write_pending(log);
    if (result == 0) result = io_disk_sync(log->io, log->file);
    io_disk_close(log->io, log->file);
    log->file = NULL;
    log->file_bytes = 0;
    out_free(&log->pending);
    out_init(&log->pending, log->arena->mem);
    return result;
}

/* Copies the batch to the end of `pending`. */
static int add(struct restore_log *log, int64_t offset_first, int64_t offset_end, struct view batch)
{
    assert(offset_first >= log->offset_end);
    char name[OFFSET_DIGITS + sizeof(STAGED)];
    int result = log->pending.size_bytes >= PENDING_BYTES ? write_pending(log) : 0;
    if (log->file == NULL) {
        (void)snprintf(name, sizeof(name), "%020llu" STAGED, (unsigned long long)offset_first);
        result = io_disk_open(log->io, disk_join(log->path.text, name).text,
                              IO_OPEN_WRITE | IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE, &log->file);
    }
    if (result != 0) return result;
    out_view(&log->pending, batch);
    if (log->offset_first < 0) log->offset_first = offset_first;
    log->offset_end = offset_end;
    log->size_bytes += batch.size;
    return log->pending.failed ? -ENOMEM : 0;
}

static int track_transaction(struct restore_log *log, const struct batch_header *header)
{
    struct map_node *node =
        map_find(&log->producers, view_of(&header->producer_id, sizeof(int64_t)));
    struct producer *producer = node == NULL ? arena_get(log->arena, sizeof(*producer))
                                             : container_of(node, struct producer, by_id);
    if (producer == NULL) return -ENOMEM;
    producer->id = header->producer_id;
    producer->epoch = header->producer_epoch;
    producer->in_transaction = (header->attributes & BATCH_CONTROL) == 0;
    producer->by_id.key = view_of(&producer->id, sizeof(producer->id));
    return node != NULL || map_insert(&log->producers, &producer->by_id) ? 0 : -ENOMEM;
}

int restore_log_append(struct restore_log *log,
                       const struct batch_header *header,
                       struct view batch)
{
    int result = add(log, header->base_offset, batch_last_offset(header) + 1, batch);
    if (result != 0 || header->magic < 2) return result;
    uint8_t *copy = (uint8_t *)log->pending.text + log->pending.size_bytes - batch.size;
    log->max_timestamp_ms = MAX(log->max_timestamp_ms, header->max_timestamp);
    batch_stamp(copy, header->base_offset, 0);
    if (header->producer_id < 0) return 0;
    struct batch_header changed = *header;
    changed.leader_epoch = 0;
    if (changed.producer_id <= INT64_MAX - PRODUCER_ID_OFFSET)
        changed.producer_id += PRODUCER_ID_OFFSET;
    batch_header_store(&changed, copy);
    return (header->attributes & BATCH_TRANSACTIONAL) != 0 ? track_transaction(log, &changed) : 0;
}

int restore_log_finish(struct restore_log *log)
{
    int result = 0;
    map_foreach (node, &log->producers) {
        const struct producer *producer = container_of(node, struct producer, by_id);
        uint8_t batch[CONTROL_MARKER_BYTES];
        if (!producer->in_transaction || result != 0) continue;
        control_marker_store(&(struct control_marker_batch){.base_offset = log->offset_end,
                                                            .producer_id = producer->id,
                                                            .producer_epoch = producer->epoch,
                                                            .timestamp_ms = log->max_timestamp_ms,
                                                            .marker.coordinator_epoch = INT32_MAX},
                             batch);
        result = add(log, log->offset_end, log->offset_end + 1, view_of(batch, sizeof(batch)));
        log->aborted++;
    }
    return result != 0 ? result : restore_log_roll(log);
}
