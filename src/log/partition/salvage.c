/* salvage.c - see salvage.h. */
#include "log/partition/salvage.h"

#include <errno.h>
#include <string.h>

#include "base/bytes.h"
#include "log/format/names.h"
#include "log/partition/partition_dir.h"

#define BUFFER_BYTES (64U * 1024U)
#define MAGIC_AT     16U

/* A record's value can imitate many batch headers. After so many CRCs, the range is simply kept. */
#define CANDIDATES_MAX 64U

/* From this byte on, the UUID in the directory's name is the topic ID. */
#define TOPIC_ID_AT 8U

bool log_salvage_is_of(struct uuid suffix_id, struct uuid topic_id)
{
    return memcmp(suffix_id.bytes + TOPIC_ID_AT, topic_id.bytes + TOPIC_ID_AT,
                  sizeof(topic_id.bytes) - TOPIC_ID_AT) == 0;
}

/* The log's own UUID is left for its -future, -delete or -stray name. */
static int create_directory(struct log_salvage *salvage, struct io *io)
{
    const struct log *log = salvage->log;
    int error = salvage->directory.text[0] == '\0' ? -EEXIST : 0;
    for (uint32_t attempt = 1; error == -EEXIST && attempt <= UINT16_MAX; attempt++) {
        struct uuid id = salvage->topic_id;
        memcpy(id.bytes, log->suffix_id.bytes, TOPIC_ID_AT);
        store_be16(id.bytes, (uint16_t)(load_be16(id.bytes) ^ attempt));
        struct disk_path path = disk_join(
            log->directory->path, names_with_suffix(log->topic, log->partition, id, "stray").text);
        error = io_disk_mkdir(io, path.text);
        if (error == 0) salvage->directory = path;
    }
    return error < 0 ? error : io_disk_sync_dir(io, log->directory->path);
}

static int copy_bytes(const struct scan *scan,
                      const struct log_salvage_range *range,
                      struct io_file *to)
{
    uint8_t *buffer = mem_get(scan->mem, BUFFER_BYTES);
    int64_t result = buffer == NULL ? -ENOMEM : 0;
    for (uint64_t at = range->at; at < range->end && result >= 0; at += BUFFER_BYTES) {
        size_t size = (size_t)MIN((uint64_t)BUFFER_BYTES, range->end - at);
        result = disk_read_around_errors(scan->io, range->file, buffer, size, at);
        if (result >= 0) result = io_disk_write(scan->io, to, buffer, size, at - range->at);
    }
    mem_put(scan->mem, buffer, BUFFER_BYTES);
    return result < 0 ? (int)result : io_disk_sync(scan->io, to);
}

/* Checks the space first, because filling the disk would stop the other partitions. */
static int copy_range(struct log_salvage *salvage,
                      const struct scan *scan,
                      const struct log_salvage_range *range,
                      const char *suffix)
{
    struct io *io = scan->io;
    struct io_space space;
    if (range->at == range->end) return 0;
    if (io_disk_space(io, salvage->log->directory->path, &space) == 0 &&
        space.free_bytes < range->end - range->at)
        return -ENOSPC;
    int error = create_directory(salvage, io);
    if (salvage->directory.text[0] == '\0') return error;
    struct disk_path path =
        disk_join(salvage->directory.text, names_segment_file(range->offset, suffix).text);
    struct io_file *to = NULL;
    if (error == 0) error = disk_create(io, path.text, IO_OPEN_TRUNCATE, &to);
    if (error == 0) {
        error = copy_bytes(scan, range, to);
        io_disk_close(io, to);
    }
    if (error == 0) return io_disk_sync_dir(io, salvage->directory.text);
    (void)io_disk_unlink(io, path.text);
    if (io_disk_rmdir(io, salvage->directory.text) == 0) salvage->directory.text[0] = '\0';
    return error;
}

/* Set `found` to the part of `range` from its first valid batch on, or to its empty end. */
static int find_batch(struct scan *scan,
                      const struct log_salvage_range *range,
                      uint8_t *buffer,
                      struct log_salvage_range *found)
{
    uint32_t candidates = 0;
    *found = *range;
    for (uint64_t at = range->at; at + MAGIC_AT < range->end; at += BUFFER_BYTES - MAGIC_AT) {
        size_t size = (size_t)MIN((uint64_t)BUFFER_BYTES, range->end - at);
        int error = disk_read_around_errors(scan->io, range->file, buffer, size, at);
        if (error < 0) return error;
        for (size_t i = 0; i + MAGIC_AT < size; i++) {
            const uint8_t *magic = memchr(buffer + i + MAGIC_AT, 2, size - i - MAGIC_AT);
            if (magic == NULL) break;
            i = (size_t)(magic - buffer) - MAGIC_AT;
            uint64_t offset = load_be64(buffer + i);
            uint64_t batch_end = at + i + load_be32(buffer + i + sizeof(offset));
            if (offset - (uint64_t)range->offset > INT32_MAX || batch_end > range->end) continue;
            if (candidates++ == CANDIDATES_MAX) return 0;
            scan_seek(scan, range->file, at + i, range->end);
            enum scan_result result = scan_next(scan);
            if (result == SCAN_FAILED && !disk_is_unreadable(scan->error)) return (int)scan->error;
            if (result != SCAN_BATCH) continue;
            found->at = at + i;
            found->offset = (int64_t)offset;
            return 0;
        }
    }
    found->at = range->end;
    return 0;
}

int log_salvage_tail(struct log_salvage *salvage,
                     struct scan *scan,
                     const struct log_salvage_range *range,
                     bool only_if_valid)
{
    assert(range->at <= range->end);
    uint8_t *buffer = mem_get(scan->mem, BUFFER_BYTES);
    if (buffer == NULL) return -ENOMEM;
    struct log_salvage_range valid, corrupt = *range;
    bool crc = scan->crc;
    scan->crc = true;
    int error = find_batch(scan, range, buffer, &valid);
    bool has_batch = valid.at < range->end;
    /* Healing would take a wrong base offset from the segment's name. */
    if (error == 0 && salvage->is_recovery && valid.at == range->at &&
        valid.offset != range->offset) {
        struct log_salvage_range rest = {range->file, scan->at, range->end, range->offset};
        error = find_batch(scan, &rest, buffer, &valid);
    }
    scan->crc = crc;
    mem_put(scan->mem, buffer, BUFFER_BYTES);
    if (error < 0 || (only_if_valid && !has_batch)) return error;
    corrupt.end = valid.at;
    error = copy_range(salvage, scan, &valid, ".log");
    return error < 0 ? error : log_salvage_corrupt(salvage, scan, &corrupt);
}

int log_salvage_corrupt(struct log_salvage *salvage,
                        const struct scan *scan,
                        const struct log_salvage_range *range)
{
    return copy_range(salvage, scan, range, ".corrupt");
}

int log_salvage_segment(struct log_salvage *salvage, struct scan *scan, int64_t base)
{
    struct io *io = scan->io;
    struct segment_name name = names_segment_file(base, ".log");
    struct disk_path from = log_path(salvage->log, name.text);
    struct io_stat stat;
    int error = io_disk_stat(io, from.text, &stat);
    if (error < 0 || stat.size_bytes == 0) return error == -ENOENT ? 0 : error;
    error = create_directory(salvage, io);
    if (error < 0) return error;
    struct disk_path to = disk_join(salvage->directory.text, name.text);
    error = io_disk_rename(io, from.text, to.text);
    if (error != -EXDEV) return error < 0 ? error : io_disk_sync_dir(io, salvage->directory.text);
    /* The partition directory is a mount point, or a link to another file system. */
    struct log_salvage_range whole = {.end = stat.size_bytes, .offset = base};
    error = io_disk_open(io, from.text, IO_OPEN_READ, &whole.file);
    if (error < 0) return error;
    error = copy_range(salvage, scan, &whole, ".log");
    io_disk_close(io, whole.file);
    return error < 0 ? error : io_disk_unlink(io, from.text);
}

const char *log_salvage_path(const struct log_salvage *salvage)
{
    return salvage->directory.text[0] == '\0' ? NULL : salvage->directory.text;
}
