/* acknowledged_file.c - see acknowledged_file.h. */
#include "broker/raft/acknowledged_file.h"

#include <errno.h>

#include "core/raft/quorum.h"
#include "record/crc.h"

#define CRC_AT     32U
#define COPY_BYTES 36U
#define FILE_BYTES 72U

static bool decode(const uint8_t *copy, struct acknowledged *out)
{
    if (load_be32(copy + CRC_AT) != crc_32c(copy, CRC_AT)) return false;
    out->end = (int64_t)load_be64(copy);
    out->epoch = (int32_t)load_be32(copy + 8);
    out->node_id = (int32_t)load_be32(copy + 12);
    memcpy(out->directory_id.bytes, copy + 16, sizeof(out->directory_id.bytes));
    return true;
}

int acknowledged_file_read(struct io *io, const char *dir, struct acknowledged *out)
{
    static const uint8_t unwritten[COPY_BYTES] = {0};
    uint8_t bytes[FILE_BYTES] = {0};
    struct io_file *file = NULL;
    *out = (struct acknowledged){0};
    int64_t result = io_disk_open(io, disk_join(dir, ACKNOWLEDGED_FILE).text, IO_OPEN_READ, &file);
    if (result != 0) return result == -ENOENT ? 0 : (int)result;
    result = io_disk_read(io, file, bytes, sizeof(bytes), 0);
    io_disk_close(io, file);
    if (result < 0) return result == -EIO ? -EBADMSG : (int)result;
    if (decode(bytes, out) || decode(bytes + COPY_BYTES, out)) return 0;
    return memcmp(bytes + COPY_BYTES, unwritten, COPY_BYTES) == 0 ? 0 : -EBADMSG;
}

int acknowledged_file_write(struct io *io, const char *dir, const struct acknowledged *in)
{
    uint8_t bytes[FILE_BYTES];
    struct io_file *file = NULL;
    store_be64(bytes, (uint64_t)in->end);
    store_be32(bytes + 8, (uint32_t)in->epoch);
    store_be32(bytes + 12, (uint32_t)in->node_id);
    memcpy(bytes + 16, in->directory_id.bytes, sizeof(in->directory_id.bytes));
    store_be32(bytes + CRC_AT, crc_32c(bytes, CRC_AT));
    memcpy(bytes + COPY_BYTES, bytes, COPY_BYTES);
    int64_t result = io_disk_open(io, disk_join(dir, ACKNOWLEDGED_FILE).text,
                                  IO_OPEN_WRITE | IO_OPEN_CREATE, &file);
    if (result != 0) return (int)result;
    result = io_disk_write(io, file, bytes, sizeof(bytes), 0);
    if (result >= 0) result = io_disk_sync(io, file);
    io_disk_close(io, file);
    return (int)MIN(result, 0);
}

bool acknowledged_file_finds_spare(struct io *io, const char *dir)
{
    struct io_stat stat;
    return io_disk_stat(io, disk_join(dir, "quorum-state.tmp").text, &stat) != -ENOENT;
}

/* Only the leader of a later epoch causes a truncation, and every server stores that leader in
 * quorum-state first. The servers that ignore this file end quorum-state without a newline. */
int64_t acknowledged_file_required_end(const struct acknowledged *file,
                                       const struct acknowledged_evidence *seen)
{
    struct view text = seen->quorum_state;
    struct quorum_stored stored;
    if (seen->last_epoch > file->epoch) return 0;
    if (!quorum_stored_read(text, &stored) || stored.leader_epoch <= file->epoch) return file->end;
    if (text.data[text.size - 1] == '}') return 0;
    /* An earlier release can go on following the stored leader without writing quorum-state. */
    bool follows = stored.leader_id >= 0 && stored.leader_id != file->node_id;
    return follows && (!seen->has_invalid_tail || !seen->has_spare) ? 0 : file->end;
}
