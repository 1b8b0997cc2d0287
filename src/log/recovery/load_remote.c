/* load_remote.c - restores a tiered log's verified offset, and detects that the log has lost the
 * producer snapshot at its first segment.
 *
 * Only that snapshot knows where a transaction that began in a remote segment starts. A replay
 * without it writes transaction indexes and later snapshots that look valid but omit the abort. So
 * the loss is recorded first, as an empty file in the snapshot's place. That file stays until the
 * snapshot is restored or its segment is deleted. */
#include "log/format/verified_offset.h"
#include "log/partition/segment_list.h"
#include "log/recovery/load.h"

#define SNAPSHOT_BYTES_MAX (512U * 1024U * 1024U)

static bool has_remote_offsets(const struct load *load)
{
    const struct log *log = load->log;
    return log->segment_count > 0 &&
           log_plan_of(&load->seen, load->policy).start < log->segments[0]->base;
}

static const char *snapshot_path(struct load *load)
{
    return load_file_path(load, load->seen.first_base, LOAD_SNAPSHOT);
}

/* The rest of the load neither reads nor removes the file. */
static void note_loss(struct load *load)
{
    load->seen.lacks_snapshot = true;
    load_base_at(load, load->seen.first_base)->kinds &= ~LOAD_SNAPSHOT;
}

static int record_loss(struct load *load)
{
    note_loss(load);
    load->fixes |= LOAD_FIX_SNAPSHOT;
    return 0;
}

/* Even with later snapshots, an export or a move would replay from the first one. */
int load_check_first_snapshot(struct load *load)
{
    struct io_stat stat;
    if (!has_remote_offsets(load)) return 0;
    int error = io_disk_stat(load->io, snapshot_path(load), &stat);
    if (error < 0 && !disk_is_bad_path(error)) return error;
    if (error == 0 && stat.size_bytes == 0) note_loss(load);
    if (load->seen.lacks_snapshot || !log_aborts_below_segments(load->log)) return 0;
    if (error < 0 || stat.size_bytes > SNAPSHOT_BYTES_MAX) return record_loss(load);
    struct disk_bytes bytes;
    error = disk_read_whole(load->io, load->mem, snapshot_path(load), SNAPSHOT_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_unreadable(error) ? record_loss(load) : error;
    bool valid = producers_snapshot_is_valid(view_of(bytes.data, bytes.size_bytes));
    disk_free(load->mem, &bytes);
    return valid ? 0 : record_loss(load);
}

static int stop_at_transaction(struct load *load)
{
    return (load->scan.header.attributes & BATCH_TRANSACTIONAL) != 0 ? LOG_NOT_FOUND : 0;
}

int load_check_replay(struct load *load)
{
    if (load->seen.lacks_snapshot || !has_remote_offsets(load)) return 0;
    int result = load_each(load, 0, INT64_MAX, stop_at_transaction);
    return result == LOG_NOT_FOUND ? record_loss(load) : result;
}

/* A file that is unreadable or does not fit the log is removed, so that it cannot come to fit other
 * records. Its loss only repeats the comparison. */
int load_verified_end(struct load *load)
{
    struct log *log = load->log;
    if ((load->extra_files & LOAD_VERIFIED_OFFSET) == 0) return 0;
    struct verified_offset file;
    int error = verified_offset_read(load->io, load->mem, load_path(load, NULL), &file);
    if (error != -EIO && (error < 0 || file.offset == 0)) return error;
    uint32_t next = log_segment_floor(log, file.offset);
    if (next != UINT32_MAX && next > 0 && log->segments[next]->base == file.offset &&
        log->segments[next - 1]->modified_wall_ms == file.modified_wall_ms) {
        log->verified.end = log->verified.stored = file.offset;
        log->verified.copies = file.copies;
        return 0;
    }
    load->fixes |= LOAD_FIX_VERIFIED;
    return 0;
}
