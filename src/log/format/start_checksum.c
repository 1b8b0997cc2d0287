/* start_checksum.c - see start_checksum.h. */
#include "log/format/start_checksum.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log/format/bit_flip.h"
#include "log/format/checkpoint.h"
#include "record/crc.h"

#define LINE_BYTES_MAX 24U

int start_checksum_replace(struct io *io, const char *path, struct view checkpoint)
{
    char line[LINE_BYTES_MAX];
    struct disk_path file = disk_join(path, START_CHECKSUM_NAME);
    (void)snprintf(line, sizeof(line), "%u %08x\n", checkpoint.size,
                   crc_32c(checkpoint.data, checkpoint.size));
    /* A checkpoint without entries deletes nothing, and has another size than any with entries. */
    bool has_entries = checkpoint.size > strlen("0\n0\n");
    int error = has_entries ? disk_write_synced(io, file.text, view_of_string(line)) : 0;
    if (disk_is_full(error) || disk_is_bad_path(error)) {
        error = disk_unlink_if_there(io, file.text);
        if (disk_is_bad_path(error)) error = 0;
    }
    return error < 0 ? error : disk_replace(io, path, CHECKPOINT_START, checkpoint);
}

bool start_checksum_correct(struct io *io, const char *path, struct disk_bytes *checkpoint)
{
    struct disk_bytes stored;
    char line[LINE_BYTES_MAX + 1] = {0};
    if (checkpoint->size_bytes <= strlen("0\n0\n") ||
        disk_read_whole(io, io_mem(io), disk_join(path, START_CHECKSUM_NAME).text, LINE_BYTES_MAX,
                        &stored) < 0)
        return false;
    if (stored.size_bytes > 0) memcpy(line, stored.data, stored.size_bytes);
    disk_free(io_mem(io), &stored);
    char *rest = NULL;
    if (strtoull(line, &rest, 10) != checkpoint->size_bytes) return false;
    uint32_t crc = (uint32_t)strtoul(rest, &rest, 16);
    return *rest == '\n' && bit_flip_undo(checkpoint, crc);
}
