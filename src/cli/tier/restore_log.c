/* restore_log.c - see restore_log.h. */
#include "cli/tier/restore_log.h"

#include <errno.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/uuid.h"
#include "log/format/bit_flip.h"
#include "log/format/checkpoint.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "record/control.h"

#define STAGED             ".tmp"
#define PARTIAL            ".partial" STAGED
#define NAME_BYTES         64
#define OFFSET_DIGITS      20
#define PENDING_BYTES      (1024u * 1024)
#define PRODUCER_ID_OFFSET ((int64_t)1 << 56)

struct restore_staged {
    struct restore_staged *next;
    int64_t offset_first;
    char name[NAME_BYTES];
};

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

static int delete_file(struct restore_log *log, const char *name)
{
    return io_disk_unlink(log->io, disk_join(log->path.text, name).text);
}

static bool is_staged(const char *suffix)
{
    const char *last = strrchr(suffix, '.');
    return last != NULL && strcmp(last, STAGED) == 0;
}

static int delete_partial(struct restore_log *log, const char *name, const char *suffix)
{
    return strcmp(suffix, PARTIAL) == 0 ? delete_file(log, name) : 0;
}

static int delete_staged(struct restore_log *log, const char *name, const char *suffix)
{
    return is_staged(suffix) ? delete_file(log, name) : 0;
}

static int delete_others(struct restore_log *log, const char *name, const char *suffix)
{
    return is_staged(suffix) ? 0 : delete_file(log, name);
}

static int rename_staged(struct restore_log *log,
                         struct restore_staged *staged,
                         const char name[NAME_BYTES])
{
    int result = io_disk_rename(log->io, disk_join(log->path.text, staged->name).text,
                                disk_join(log->path.text, name).text);
    if (result == 0) memcpy(staged->name, name, NAME_BYTES);
    return result;
}

static int publish(struct restore_log *log)
{
    int result = 0;
    for (struct restore_staged *s = log->staged; s != NULL && result == 0; s = s->next) {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof(name), "%020llu.log", (unsigned long long)s->offset_first);
        result = rename_staged(log, s, name);
    }
    return result;
}

static void name_range(const struct restore_range *range, char name[NAME_BYTES])
{
    char id[UUID_BASE64_BYTES + 1] = "";
    uuid_to_base64(range->segment_id, id);
    (void)snprintf(name, NAME_BYTES, "%020llu.%s-%x" STAGED,
                   (unsigned long long)range->offset_first, id,
                   (uint32_t)(range->offset_end - range->offset_first));
}

static bool add_staged(struct restore_log *log, int64_t offset_first, const char name[NAME_BYTES])
{
    struct restore_staged *staged = arena_get(log->arena, sizeof(*staged));
    if (staged == NULL) return false;
    staged->offset_first = offset_first;
    memcpy(staged->name, name, NAME_BYTES);
    *(log->staged == NULL ? &log->staged : &log->last_staged->next) = staged;
    log->last_staged = staged;
    if (log->offset_first < 0) log->offset_first = offset_first;
    return true;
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
    return result != 0 ? result : each_file(log, delete_partial);
}

bool restore_log_set_start(struct restore_log *log, int64_t start)
{
    /* Formats 0 and 1 have no leader epoch, so the epochs can begin above the log start offset. */
    if (log->staged == NULL || log->has_old_formats || start <= log->offset_first) return true;
    const struct restore_staged *second = log->staged->next;
    if (start >= (second != NULL ? second->offset_first : log->offset_end)) return false;
    log->start = start;
    return true;
}

/* Returns the number of the other partitions' lines. `out` may be NULL. */
static uint32_t copy_other_starts(struct view text, const struct dir_name *own, struct sink *out)
{
    uint32_t count = 0;
    struct checkpoint_reader reader = checkpoint_read(text, true);
    for (struct checkpoint_entry line; checkpoint_next(&reader, &line);) {
        if (line.number == own->partition && view_equal(line.topic, own->topic)) continue;
        if (out != NULL) checkpoint_add(out, &line);
        count++;
    }
    return reader.invalid ? 0 : count;
}

/* As for the node, a malformed file has no lines. */
static int store_start(struct restore_log *log)
{
    struct mem *mem = log->arena->mem;
    struct disk_path directory = log->path;
    char *slash = strrchr(directory.text, '/');
    *slash = '\0';
    struct dir_name own = names_parse(slash + 1);
    struct disk_path path = disk_join(directory.text, CHECKPOINT_START);
    struct disk_bytes old;
    int result = disk_read_whole(log->io, mem, path.text, CHECKPOINT_BYTES_MAX, &old);
    if (result == 0) result = bit_flip_correct(log->io, path.text, &old);
    struct view text = old.size_bytes > 0 ? view_of(old.data, old.size_bytes) : VIEW_EMPTY;
    uint32_t others = copy_other_starts(text, &own, NULL);
    struct sink out;
    sink_init(&out, mem, CHECKPOINT_BYTES_MAX);
    checkpoint_begin(&out, others + (log->start > 0));
    if (others > 0) (void)copy_other_starts(text, &own, &out);
    if (log->start > 0)
        checkpoint_add(&out, &(struct checkpoint_entry){own.topic, own.partition, log->start});
    if (result >= 0 || result == -ENOENT)
        result = out.fault != SINK_OK
                     ? -ENOMEM
                     : disk_replace(log->io, directory.text, CHECKPOINT_START, sink_view(&out));
    sink_free(&out);
    disk_free(mem, &old);
    return result;
}

int restore_log_commit(struct restore_log *log)
{
    assert(log->file == NULL);
    if (log->offset_end < 0) return 0;
    char epochs[48]; /* A tiered log takes its start offset from them. */
    (void)snprintf(epochs, sizeof(epochs), "0\n1\n0 %lld\n",
                   (long long)MAX(log->offset_first, log->start));
    int result = store_start(log);
    if (result == 0) result = each_file(log, delete_others);
    if (result == 0) result = io_disk_sync_dir(log->io, log->path.text);
    if (result == 0) result = publish(log);
    if (result == 0) result = each_file(log, delete_staged);
    if (result == 0)
        result = disk_replace(log->io, log->path.text, "leader-epoch-checkpoint",
                              view_of_string(epochs));
    return result != 0 ? result : io_disk_sync_dir(log->io, log->path.text);
}

void restore_log_close(struct restore_log *log)
{
    io_disk_close(log->io, log->file);
    (void)each_file(log, delete_partial);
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

int restore_log_roll(struct restore_log *log, const struct restore_range *whole)
{
    if (log->file == NULL) return 0;
    int result = write_pending(log);
    if (result == 0) result = io_disk_sync(log->io, log->file);
    io_disk_close(log->io, log->file);
    log->file = NULL;
    log->file_bytes = 0;
    out_free(&log->pending);
    out_init(&log->pending, log->arena->mem);
    if (result != 0 || whole == NULL) return result;
    char name[NAME_BYTES];
    name_range(whole, name);
    return rename_staged(log, log->last_staged, name);
}

/* Copies the batch to the end of `pending`. */
static int add(struct restore_log *log, int64_t offset_first, int64_t offset_end, struct view batch)
{
    assert(offset_first >= log->offset_end);
    char name[NAME_BYTES];
    int result = log->pending.size_bytes >= PENDING_BYTES ? write_pending(log) : 0;
    if (log->file == NULL) {
        (void)snprintf(name, sizeof(name), "%020llu" PARTIAL, (unsigned long long)offset_first);
        if (!add_staged(log, offset_first, name)) return -ENOMEM;
        result = io_disk_open(log->io, disk_join(log->path.text, name).text,
                              IO_OPEN_WRITE | IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE, &log->file);
    }
    if (result != 0) return result;
    out_view(&log->pending, batch);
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
    log->has_old_formats |= header->magic < 2;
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

/* ---- what an earlier run has staged ---------------------------------------------------------- */

struct reading {
    struct io_file *file;
    uint64_t size_bytes, position;
    uint8_t *batch;
    uint32_t room_bytes;
};

/* False: the batch at the position is cut or corrupt, or there is no memory. */
static bool read_batch(struct restore_log *log, struct reading *in, struct batch_header *out)
{
    uint8_t start[BATCH_HEADER_BYTES];
    int64_t got = io_disk_read(log->io, in->file, start, sizeof(start), in->position);
    if (got <= 0 || batch_header_load(view_of(start, (uint32_t)got), out) != RECORD_OK)
        return false;
    uint32_t size = batch_size(out);
    if (size > in->size_bytes - in->position) return false;
    if (size > in->room_bytes) {
        mem_put(log->arena->mem, in->batch, in->room_bytes);
        in->batch = mem_take(log->arena->mem, size);
        in->room_bytes = in->batch == NULL ? 0 : size;
    }
    in->position += size;
    return in->batch != NULL &&
           io_disk_read(log->io, in->file, in->batch, size, in->position - size) == size &&
           batch_crc_valid(out, view_of(in->batch, size));
}

/* Verifies the file. With `apply`, it also becomes part of the log. */
static bool scan_staged(struct restore_log *log,
                        struct reading *in,
                        const struct restore_range *range,
                        bool apply)
{
    int64_t next = range->offset_first;
    char name[NAME_BYTES];
    name_range(range, name);
    for (in->position = 0; in->position < in->size_bytes;) {
        struct batch_header header;
        bool first = in->position == 0;
        if (!read_batch(log, in, &header) || header.base_offset < next ||
            header.base_offset >= range->offset_end)
            return false;
        next = batch_last_offset(&header) + 1;
        if (!apply) continue;
        if (first && !add_staged(log, header.base_offset, name)) return false;
        log->offset_end = next;
        log->size_bytes += batch_size(&header);
        log->has_old_formats |= header.magic < 2;
        if (header.magic < 2) continue;
        log->max_timestamp_ms = MAX(log->max_timestamp_ms, header.max_timestamp);
        if (header.producer_id >= 0 && (header.attributes & BATCH_TRANSACTIONAL) != 0 &&
            track_transaction(log, &header) != 0)
            return false;
    }
    /* A file that ends early, as after compaction, cannot be told from a truncated one. */
    return next == range->offset_end;
}

int restore_log_reuse(struct restore_log *log, const struct restore_range *range, bool *reused)
{
    char name[NAME_BYTES];
    struct reading in = {0};
    name_range(range, name);
    *reused = false;
    if (io_disk_open(log->io, disk_join(log->path.text, name).text, 0, &in.file) != 0) return 0;
    int64_t size_bytes = io_disk_size(log->io, in.file);
    in.size_bytes = (uint64_t)MAX(size_bytes, 0);
    *reused = scan_staged(log, &in, range, false);
    int result = !*reused || scan_staged(log, &in, range, true) ? 0 : -EIO;
    log->reused += *reused;
    mem_put(log->arena->mem, in.batch, in.room_bytes);
    io_disk_close(log->io, in.file);
    return result;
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
    return result != 0 ? result : restore_log_roll(log, NULL);
}
