/* journal_targets.c - see journal_targets.h. */
#include "log/journal/journal_targets.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "log/format/index.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "record/crc.h"

/* Segment files that are synced together. */
#define OPEN_SEGMENTS_MAX 4096U

#define COMPARED_BYTES  4096U
#define INDEX_BYTES_MAX (64U * 1024U * 1024U)

bool journal_targets_init(struct journal_targets *targets)
{
    struct mem *mem = io_mem(targets->io);
    map_init(&targets->map, mem, io_random(targets->io, IO_RANDOM_HASH));
    scan_begin(&targets->scan, targets->io, mem, SCAN_WINDOW_LARGE);
    targets->scan.crc = true;
    uint32_t files_max = io_disk_files_max(targets->io);
    targets->open_max = MIN(files_max, OPEN_SEGMENTS_MAX);
    targets->open = mem_get(mem, targets->open_max * sizeof(targets->open[0]));
    return targets->open != NULL;
}

void journal_targets_free(struct journal_targets *targets)
{
    struct mem *mem = io_mem(targets->io);
    struct map_node *next = map_next(&targets->map, NULL);
    while (next != NULL) {
        struct journal_target *target = container_of(next, struct journal_target, node);
        next = map_next(&targets->map, next);
        io_disk_close(targets->io, target->file);
        mem_put(mem, target, sizeof(*target));
    }
    map_free(&targets->map);
    scan_end(&targets->scan);
    if (targets->open != NULL)
        mem_put(mem, targets->open, targets->open_max * sizeof(targets->open[0]));
}

/* ---- finding and opening --------------------------------------------------------------------- */

struct folder_name {
    char text[TOPIC_NAME_MAX + 16];
};

static struct folder_name folder_name_of(const struct journal_target *target)
{
    struct folder_name name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s-%d", (int)target->name.topic.size,
                   (const char *)target->name.topic.data, target->name.partition);
    return name;
}

struct disk_path journal_target_folder(const struct journal_target *target)
{
    return disk_join(target->directory, folder_name_of(target).text);
}

static struct disk_path file_path(const struct journal_target *target, const char *suffix)
{
    return disk_join(journal_target_folder(target).text,
                     names_segment_file(target->name.base, suffix).text);
}

struct disk_path journal_target_path(const struct journal_target *target)
{
    return file_path(target, ".log");
}

/* Unlike a denied permission, these do not depend on who asks. */
static bool is_absent(int error)
{
    return error == -ENOENT || error == -ENOTDIR || error == -EISDIR || error == -ELOOP ||
           error == -ENXIO;
}

int journal_targets_flush(struct journal_targets *targets)
{
    int error = 0;
    if (targets->writing) error = io_disk_sync_all(targets->io, targets->open, targets->open_count);
    map_foreach (node, &targets->map) {
        struct journal_target *target = container_of(node, struct journal_target, node);
        io_disk_close(targets->io, target->file);
        target->file = NULL;
    }
    targets->open_count = 0;
    targets->scan.window_bytes = 0; /* Another file may get the same address. */
    return error;
}

static int open_target(struct journal_targets *targets, struct journal_target *target)
{
    if (target->file != NULL) return 0;
    int error = targets->open_count < targets->open_max ? 0 : journal_targets_flush(targets);
    if (error == 0)
        error = io_disk_open(targets->io, journal_target_path(target).text,
                             targets->writing ? IO_OPEN_WRITE : IO_OPEN_READ, &target->file);
    if (error == 0) targets->open[targets->open_count++] = (struct io_sync){.file = target->file};
    return error;
}

static bool note_next_segment(void *context, const char *name)
{
    struct journal_target *target = context;
    int64_t base = 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix != NULL && strcmp(suffix, ".log") == 0 && base > target->name.base)
        target->next_base = MIN(target->next_base, base);
    return true;
}

struct name_search {
    struct folder_name name;
    bool found;
};

static bool search_name(void *context, const char *name)
{
    struct name_search *search = context;
    search->found = strcmp(name, search->name.text) == 0;
    return !search->found;
}

/* As in loading, a missing file proves nothing, and the state file stands in for a damaged one. */
static int read_topic_id(struct journal_targets *targets, struct journal_target *target)
{
    struct mem *mem = io_mem(targets->io);
    struct disk_path path = disk_join(journal_target_folder(target).text, PARTITION_METADATA_NAME);
    struct disk_bytes bytes;
    int error = disk_read_whole(targets->io, mem, path.text, COMPARED_BYTES, &bytes);
    if (error < 0 && !journal_is_media_error(error) && error != -EFBIG)
        return disk_is_bad_path(error) ? 0 : error;
    bool valid = error == 0 &&
                 partition_metadata_parse(view_of(bytes.data, bytes.size_bytes), &target->topic_id);
    if (error == 0) disk_free(mem, &bytes);
    if (valid) return 0;
    return partition_state_read_topic_id(targets->io, mem, journal_target_folder(target).text,
                                         &target->topic_id);
}

static bool is_other_topic(const struct journal_target *target, const struct journal_entry *entry)
{
    return partition_metadata_ids_differ(entry->topic_id, target->topic_id);
}

/* Sets `directory`, `topic_id` and `next_base`, or else `fit`. An operator may have moved the
 * partition to another log directory, where a later topic may also use its name. A broken link,
 * which only a listing shows, may get its files back. */
static int find_folder(struct journal_targets *targets,
                       struct journal_target *target,
                       const struct journal_entry *entry)
{
    struct io *io = targets->io;
    for (uint32_t i = 0; i <= targets->other_count; i++) {
        target->directory = i == 0 ? targets->directory : targets->others[i - 1];
        int error = io_disk_list(io, journal_target_folder(target).text, note_next_segment, target);
        if (is_absent(error)) continue;
        if (error == 0) error = read_topic_id(targets, target);
        if (error < 0 || i == 0 || !is_other_topic(target, entry)) return error;
        target->topic_id = (struct uuid){{0}};
        target->next_base = INT64_MAX;
    }
    target->directory = targets->directory;
    struct name_search search = {.name = folder_name_of(target)};
    int error = io_disk_list(io, targets->directory, search_name, &search);
    target->fit = search.found ? JOURNAL_FIT_NO_SEGMENT : JOURNAL_FIT_NO_FOLDER;
    return error;
}

static int inspect_target(struct journal_targets *targets,
                          struct journal_target *target,
                          const struct journal_entry *entry)
{
    int error = find_folder(targets, target, entry);
    if (error < 0 || target->fit != JOURNAL_FIT_OK) return error;
    error = open_target(targets, target);
    if (is_absent(error)) target->fit = JOURNAL_FIT_NO_SEGMENT;
    if (error < 0) return is_absent(error) ? 0 : error;
    int64_t size = io_disk_size(targets->io, target->file);
    target->size_bytes = (uint64_t)MAX(size, 0);
    return size < 0 ? (int)size : 0;
}

static struct journal_target *find_target(const struct journal_targets *targets,
                                          const struct journal_entry *entry)
{
    struct map_node *node = map_find(&targets->map, entry->key);
    return node == NULL ? NULL : container_of(node, struct journal_target, node);
}

static struct journal_target *add_target(struct journal_targets *targets,
                                         const struct journal_entry *entry)
{
    struct mem *mem = io_mem(targets->io);
    struct journal_target *target = mem_get(mem, sizeof(*target));
    if (target == NULL) return NULL;
    memcpy(target->key, entry->key.data, entry->key.size);
    target->node.key = view_of(target->key, entry->key.size);
    target->name.topic =
        view_of(target->key + (entry->topic.data - entry->key.data), entry->topic.size);
    target->name.partition = entry->partition;
    target->name.base = entry->base;
    target->directory = targets->directory;
    target->next_base = INT64_MAX;
    return map_insert(&targets->map, &target->node) ? target
                                                    : mem_put(mem, target, sizeof(*target));
}

/* ---- comparing: these return an enum journal_fit or -errno, unless stated otherwise ---------- */

/* Whether the segment has these bytes at this position. 1, 0 or -errno. */
static int has_bytes(struct io *io, struct io_file *file, uint64_t at, struct view bytes)
{
    uint8_t part[COMPARED_BYTES];
    for (uint32_t done = 0; done < bytes.size; done += COMPARED_BYTES) {
        uint32_t size = MIN(bytes.size - done, COMPARED_BYTES);
        int64_t got = io_disk_read(io, file, part, size, at + done);
        if (got < 0) return (int)got;
        if (got < size || memcmp(part, bytes.data + done, size) != 0) return 0;
    }
    return 1;
}

/* The segment lacks `batch` at `at`. A power failure leaves nothing valid there, except the same
 * batch with a torn base offset, which no CRC covers. */
static int compare_lacking_batch(struct journal_targets *targets,
                                 const struct journal_target *target,
                                 uint64_t at,
                                 const struct batch_header *batch)
{
    if (batch_last_offset(batch) >= target->next_base) return JOURNAL_FIT_DIVERGED;
    if (at >= target->size_bytes) return JOURNAL_FIT_OK;
    struct scan *scan = &targets->scan;
    scan_seek(scan, target->file, at, target->size_bytes);
    enum scan_result result = scan_next(scan);
    if (result == SCAN_FAILED) return (int)scan->error;
    bool same = scan->header.crc == batch->crc && scan->header.length == batch->length &&
                scan->header.leader_epoch == batch->leader_epoch;
    return result != SCAN_BATCH || same ? JOURNAL_FIT_OK : JOURNAL_FIT_DIVERGED;
}

static int compare_batches(struct journal_targets *targets,
                           struct journal_target *target,
                           const struct journal_entry *entry)
{
    bool incomplete = false;
    for (uint32_t done = 0; done < entry->size_bytes;) {
        struct batch_header header;
        struct view rest = view_of(entry->bytes + done, entry->size_bytes - done);
        if (batch_check(rest, 0, &header) != RECORD_OK) return JOURNAL_FIT_OTHER_BYTES;
        uint64_t at = (uint64_t)entry->at_bytes + done;
        done += batch_size(&header);
        int has = 0;
        if (at < target->size_bytes)
            has = has_bytes(targets->io, target->file, at, view_of(rest.data, batch_size(&header)));
        if (has < 0) return has;
        int fit = has ? JOURNAL_FIT_OK : compare_lacking_batch(targets, target, at, &header);
        if (fit != JOURNAL_FIT_OK) return fit;
        incomplete |= !has;
    }
    target->incomplete |= incomplete;
    return JOURNAL_FIT_OK;
}

static int compare_predecessor(struct journal_targets *targets,
                               const struct journal_target *target,
                               const struct journal_entry *entry)
{
    uint64_t size_bytes = MAX(target->size_bytes, (uint64_t)target->fitting_end);
    bool durable = entry->durable_bytes == entry->at_bytes;
    if (size_bytes < entry->durable_bytes) return JOURNAL_FIT_SHORT;
    if (size_bytes < entry->at_bytes) return JOURNAL_FIT_GAP;
    uint8_t id[JOURNAL_BATCH_ID_BYTES];
    int64_t got = io_disk_read(targets->io, target->file, id, sizeof(id),
                               entry->at_bytes - entry->previous_bytes);
    if (got < 0) return (int)got;
    if (got == sizeof(id) && crc_32c(id, sizeof(id)) == entry->previous_crc) return JOURNAL_FIT_OK;
    return durable ? JOURNAL_FIT_OTHER_BYTES : JOURNAL_FIT_GAP;
}

/* The position of an indexed batch before `at_bytes`, or 0. It only shortens a scan. */
static uint32_t indexed_before(struct io *io,
                               const struct journal_target *target,
                               uint32_t at_bytes)
{
    struct disk_bytes index;
    if (disk_read_whole(io, io_mem(io), file_path(target, ".index").text, INDEX_BYTES_MAX, &index) <
        0)
        return 0;
    uint32_t best = 0;
    for (uint32_t i = 0; i + INDEX_OFFSET_BYTES <= index.size_bytes; i += INDEX_OFFSET_BYTES) {
        uint32_t position = load_be32(index.data + i + 4);
        if (position < at_bytes) best = MAX(best, position);
    }
    disk_free(io_mem(io), &index);
    return best;
}

/* Version 1 names no predecessor. A batch must end at the entry's position, below its offsets.
 * Invalid bytes before it prove nothing: recovery deals with those. */
static int compare_predecessor_v1(struct journal_targets *targets,
                                  const struct journal_target *target,
                                  const struct journal_entry *entry)
{
    if (target->size_bytes < entry->at_bytes) return JOURNAL_FIT_GAP;
    struct batch_header first;
    if (batch_header_load(view_of(entry->bytes, entry->size_bytes), &first) != RECORD_OK)
        return JOURNAL_FIT_OTHER_BYTES;
    struct scan *scan = &targets->scan;
    uint32_t from = target->fitting_end > 0 ? target->fitting_end
                                            : indexed_before(targets->io, target, entry->at_bytes);
    scan_seek(scan, target->file, from, target->size_bytes);
    int64_t last = -1;
    while (scan->at < entry->at_bytes) {
        enum scan_result result = scan_next(scan);
        if (result == SCAN_FAILED) return (int)scan->error;
        if (result != SCAN_BATCH) return JOURNAL_FIT_OK;
        last = batch_last_offset(&scan->header);
    }
    return scan->at == entry->at_bytes && last < first.base_offset ? JOURNAL_FIT_OK
                                                                   : JOURNAL_FIT_OTHER_BYTES;
}

static int compare_entry(struct journal_targets *targets,
                         struct journal_target *target,
                         const struct journal_entry *entry)
{
    int fit = open_target(targets, target);
    if (fit == JOURNAL_FIT_OK && entry->at_bytes != target->fitting_end)
        fit = entry->previous_bytes > 0 ? compare_predecessor(targets, target, entry)
                                        : compare_predecessor_v1(targets, target, entry);
    return fit == JOURNAL_FIT_OK ? compare_batches(targets, target, entry) : fit;
}

int journal_targets_compare(struct journal_targets *targets,
                            const struct journal_entry *entry,
                            struct journal_target **out)
{
    assert(!targets->writing);
    struct journal_target *target = *out = find_target(targets, entry);
    int fit = JOURNAL_FIT_OK;
    if (target == NULL) {
        target = *out = add_target(targets, entry);
        if (target == NULL) return -ENOMEM;
        fit = inspect_target(targets, target, entry);
        if (fit == 0 && is_other_topic(target, entry)) target->fit = JOURNAL_FIT_OTHER_TOPIC;
    }
    if (target->fit == JOURNAL_FIT_GAP && entry->durable_bytes >= target->unfit_at)
        target->fit = JOURNAL_FIT_SHORT; /* The direct write was synced after all. */
    if (target->fit != JOURNAL_FIT_OK) return MIN(fit, 0);
    if (fit == JOURNAL_FIT_OK) fit = compare_entry(targets, target, entry);
    if (journal_is_media_error(fit)) fit = JOURNAL_FIT_UNREADABLE;
    if (fit < 0) return fit;
    target->fit = (enum journal_fit)fit;
    if (fit == JOURNAL_FIT_OK)
        target->fitting_end = entry->at_bytes + entry->size_bytes;
    else
        target->unfit_at = entry->at_bytes;
    return 0;
}

bool journal_target_is_superseded(const struct journal_target *target)
{
    bool rewritten = target->fit == JOURNAL_FIT_NO_SEGMENT || target->fit == JOURNAL_FIT_SHORT ||
                     target->fit == JOURNAL_FIT_OTHER_BYTES;
    return target->fit == JOURNAL_FIT_DIVERGED || (rewritten && target->next_base != INT64_MAX);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* The bytes are written even if the file shows them: after a failed sync they may be only in the
 * page cache. */
int journal_targets_write(struct journal_targets *targets,
                          const struct journal_entry *entry,
                          struct journal_target **out)
{
    int error = targets->writing ? 0 : journal_targets_flush(targets);
    targets->writing = true;
    struct journal_target *target = *out = find_target(targets, entry);
    if (target == NULL) return -EIO; /* The second reading of the journal differs. */
    if (error < 0 || entry->at_bytes >= target->fitting_end) return error;
    error = open_target(targets, target);
    if (error < 0) return error;
    int64_t put =
        io_disk_write(targets->io, target->file, entry->bytes, entry->size_bytes, entry->at_bytes);
    return put < 0 ? (int)put : 0;
}
