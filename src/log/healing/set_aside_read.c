/* set_aside_read.c - finds intact batches in the partition directories that are set aside; see
 * log/log_heal.h. Nothing writes to those, so the job needs no log and no lock. */
#include <errno.h>
#include <string.h>

#include "log/format/batch_walk.h"
#include "log/format/index.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/log_heal.h"
#include "log/partition/salvage.h"
#include "log/shard/shard.h"
#include "record/sink.h"

#define RESULT_BYTES    (1024U * 1024U)
#define INDEX_BYTES_MAX (64U * 1024U * 1024U)

struct search {
    struct set_aside_read *read;
    struct io *io;
    struct mem *mem;
    const char *log_dir;
    int64_t base, next_base; /* Of the segments around the offset in the current directory. */
    int error;               /* A shortage. Any other failure only rules out one copy. */
};

static void note_error(struct search *search, int error)
{
    if (io_is_shortage(error)) search->error = error;
}

static bool has_topic_id(struct search *search, const char *folder)
{
    struct disk_bytes bytes;
    int error =
        disk_read_whole(search->io, search->mem, disk_join(folder, PARTITION_METADATA_NAME).text,
                        IO_DIRECT_BYTES, &bytes);
    note_error(search, error);
    bool same = error == 0 && partition_metadata_ids_similar(
                                  partition_metadata_guess(view_of(bytes.data, bytes.size_bytes)),
                                  search->read->topic_id);
    disk_free(search->mem, &bytes);
    return same;
}

static bool note_segment(void *context, const char *name)
{
    struct search *search = context;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix == NULL || strcmp(suffix, ".log") != 0) return true;
    if (base <= search->read->offset)
        search->base = MAX(search->base, base);
    else
        search->next_base = MIN(search->next_base, base);
    return true;
}

/* Start the walk at the index entry before the offset, if the batch there confirms it. */
static void skip_by_index(struct search *search, const char *folder, struct batch_walk *walk)
{
    struct index index = index_new(INDEX_OFFSET_BYTES);
    struct index_offset entry;
    uint32_t relative = (uint32_t)MIN(search->read->offset - walk->base, INT32_MAX);
    struct disk_path path = disk_join(folder, names_segment_file(walk->base, ".index").text);
    if (index_load(search->io, search->mem, path.text, INDEX_BYTES_MAX, &index) == 0 &&
        index_valid(&index, walk->base, walk->size_bytes) &&
        index_floor_offset(&index, relative, &entry)) {
        scan_seek(walk->scan, walk->scan->file, entry.at_bytes, walk->size_bytes);
        int64_t indexed = walk->base + entry.relative;
        struct scan_offsets offsets = {walk->base, INT64_MAX, indexed, INT64_MAX};
        if (scan_next_verified(walk->scan, &offsets) == SCAN_BATCH &&
            walk->scan->header.base_offset <= indexed)
            walk->at_bytes = entry.at_bytes;
    }
    index_unload(search->mem, &index);
}

/* A later leader epoch can begin in a gap, and a copied log has no epoch before its first batch.
 * Such a copy counts only in the second pass, because another may have the records of that gap. */
static bool has_wanted_epoch(const struct set_aside_read *read, const struct batch_header *first)
{
    if (read->pass == SET_ASIDE_SAME_EPOCH) return first->leader_epoch == read->epoch;
    return first->base_offset > read->offset && first->leader_epoch > read->epoch;
}

static void collect(struct search *search, struct batch_walk *walk)
{
    struct set_aside_read *read = search->read;
    const struct batch_header *header = &walk->scan->header;
    while (search->read->batches.size_bytes < RESULT_BYTES) {
        enum batch_walk_step step = batch_walk_next(walk);
        if (step == BATCH_WALK_FAILED) note_error(search, (int)walk->scan->error);
        if (step == BATCH_WALK_FAILED || step == BATCH_WALK_END) return;
        if (step == BATCH_WALK_SEARCH || walk->next <= read->offset) continue;
        if (step == BATCH_WALK_DAMAGE) {
            read->next = MIN(read->next, walk->damage.end);
            return;
        }
        if (search->read->batches.size_bytes == 0 && !has_wanted_epoch(read, header)) return;
        struct view batch = scan_batch(walk->scan);
        if (batch.null) return;
        sink_put(&search->read->batches, batch.data, batch.size);
        if (search->read->batches.fault != SINK_OK) search->error = -ENOMEM;
        if (search->error < 0) return;
    }
}

static void read_segment(struct search *search, const char *folder)
{
    struct io_file *file = NULL;
    struct scan scan;
    struct disk_path path = disk_join(folder, names_segment_file(search->base, ".log").text);
    int error = io_disk_open(search->io, path.text, IO_OPEN_READ, &file);
    note_error(search, error);
    if (error < 0) return;
    int64_t size = io_disk_size(search->io, file);
    scan_begin(&scan, search->io, search->mem, SCAN_WINDOW_LARGE);
    scan.file = file;
    scan.owns_file = true;
    struct batch_walk walk = {
        .scan = &scan,
        .base = search->base,
        .end = search->next_base,
        .sparse = true,
        .size_bytes = (uint32_t)MIN(MAX(size, 0), INT32_MAX),
        .next = search->base,
    };
    skip_by_index(search, folder, &walk);
    collect(search, &walk);
    scan_end(&scan);
    io_disk_close(search->io, file);
}

static bool search_directory(void *context, const char *name)
{
    struct search *search = context;
    struct dir_name parsed = names_parse(name);
    if (parsed.kind != NAMES_STRAY || parsed.partition != search->read->partition) return true;
    struct disk_path folder = disk_join(search->log_dir, name);
    if (!log_salvage_is_of(parsed.suffix_id, search->read->topic_id) &&
        !has_topic_id(search, folder.text))
        return search->error == 0;
    search->base = -1;
    search->next_base = INT64_MAX;
    note_error(search, io_disk_list(search->io, folder.text, note_segment, search));
    search->read->next = MIN(search->read->next, search->next_base);
    if (search->base >= 0) read_segment(search, folder.text);
    return search->read->batches.size_bytes == 0 && search->error == 0;
}

static int64_t search_run(struct io *io, void *argument)
{
    struct set_aside_read *read = argument;
    struct search search = {.read = read, .io = io, .mem = &read->memory.mem};
    search.log_dir = read->logs->directories[read->directory].path;
    note_error(&search, io_disk_list(io, search.log_dir, search_directory, &search));
    return search.error;
}

static void search_done(struct io_op *op);

static void search_start(struct set_aside_read *read)
{
    read->op = (struct io_op){.done = search_done, .disk = (uint8_t)read->directory};
    read->logs->in_flight++;
    io_compute(read->logs->io, &read->op, IO_COMPUTE_READ, search_run, read);
}

static void search_done(struct io_op *op)
{
    struct set_aside_read *read = container_of(op, struct set_aside_read, op);
    struct logs *logs = read->logs;
    logs->in_flight--;
    read->result = (int)op->result;
    if (++read->directory == logs->directory_count && read->pass == SET_ASIDE_SAME_EPOCH) {
        read->directory = 0;
        read->pass = SET_ASIDE_LATER_EPOCH;
    }
    if (read->result == LOG_OK && read->batches.size_bytes == 0 && !logs->stopping &&
        read->directory < logs->directory_count) {
        search_start(read);
        return;
    }
    read->done(read);
}

void log_set_aside_read(struct logs *logs, struct set_aside_read *read)
{
    read->logs = logs;
    read->directory = 0;
    read->pass = SET_ASIDE_SAME_EPOCH;
    read->next = INT64_MAX;
    memory_share(&read->memory, logs->mem, 0);
    sink_init(&read->batches, &read->memory.mem, UINT32_MAX);
    search_start(read);
}
