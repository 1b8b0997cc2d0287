/* bit_flip.c - see bit_flip.h. */
#include "log/format/bit_flip.h"

#include <string.h>

#include "io/file_checksum.h"
#include "log/format/checkpoint.h"
#include "log/format/missing_segments.h"
#include "log/format/partition_metadata.h"
#include "record/crc.h"

/* Reflected, as the CRC is computed. */
#define CRC_32C_POLYNOMIAL 0x82f63b78U

/* A CRC is linear: a flipped bit changes it by a value that depends only on the bit's distance from
 * the end. Returns the bit's position, or -1. */
static int64_t find_flip(const struct disk_bytes *bytes, uint32_t difference)
{
    uint32_t effect = 1;
    for (uint64_t bit = (uint64_t)bytes->size_bytes * 8; difference != 0 && bit-- > 0;) {
        effect = (effect >> 1) ^ ((effect & 1U) != 0 ? CRC_32C_POLYNOMIAL : 0);
        if (effect == difference) return (int64_t)bit;
    }
    return -1;
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

/* Whether that bit has made the last number of a line smaller. */
static bool lowers_offset(const struct disk_bytes *bytes, int64_t bit)
{
    uint32_t at = (uint32_t)(bit / 8), end = at;
    uint8_t original = bytes->data[at] ^ (uint8_t)(1U << bit % 8);
    while (end < bytes->size_bytes && is_digit(bytes->data[end]))
        end++;
    return end > at && end < bytes->size_bytes && bytes->data[end] == '\n' && is_digit(original) &&
           original > bytes->data[at];
}

/* Nothing else has the epochs of remote and compacted offsets, and elections compare them.
 * Compaction would never clean the offsets that its checkpoint skips. A wrong log start offset
 * deletes records on every replica. A high watermark that is too high exposes unreplicated records,
 * and such a recovery point hides a torn write. See also partition_metadata_excludes() and
 * shard/last_writer.h. */
void bit_flip_protect(struct io *io, struct io_file *file, const char *path, struct view bytes)
{
    const char *name = strrchr(path, '/');
    if (name != NULL && (strcmp(name + 1, CHECKPOINT_EPOCHS ".tmp") == 0 ||
                         strcmp(name + 1, CHECKPOINT_START ".tmp") == 0 ||
                         strcmp(name + 1, CHECKPOINT_RECOVERY ".tmp") == 0 ||
                         strcmp(name + 1, CHECKPOINT_WATERMARK ".tmp") == 0 ||
                         strcmp(name + 1, MISSING_SEGMENTS_NAME ".tmp") == 0 ||
                         strcmp(name + 1, PARTITION_METADATA_NAME ".tmp") == 0 ||
                         strcmp(name + 1, CHECKPOINT_CLEANER ".tmp") == 0))
        io_disk_set_checksum(io, file, crc_32c(bytes.data, bytes.size));
}

int bit_flip_detect(struct io *io, const char *path, struct view bytes, uint32_t *difference)
{
    struct io_file *file = NULL;
    uint32_t crc = 0;
    int error = io_disk_open(io, path, IO_OPEN_READ, &file);
    if (error < 0) return error;
    *difference = io_disk_checksum(io, file, &crc) ? crc ^ crc_32c(bytes.data, bytes.size) : 0;
    io_disk_close(io, file);
    return 0;
}

static int correct(struct io *io, const char *path, struct disk_bytes *bytes, bool keeps_lower)
{
    uint32_t difference = 0;
    int error = bit_flip_detect(io, path, view_of(bytes->data, bytes->size_bytes), &difference);
    if (error < 0) return error;
    int64_t bit = find_flip(bytes, difference);
    if (bit < 0 || (keeps_lower && lowers_offset(bytes, bit))) return 0;
    bytes->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    return 1;
}

int bit_flip_correct(struct io *io, const char *path, struct disk_bytes *bytes)
{
    return correct(io, path, bytes, false);
}

int bit_flip_correct_unless_lower(struct io *io, const char *path, struct disk_bytes *bytes)
{
    return correct(io, path, bytes, true);
}

static bool attach(struct io *io, const char *path, const struct disk_bytes *bytes)
{
    struct io_file *file = NULL;
    if (io_disk_open(io, path, IO_OPEN_READ, &file) != 0) return false;
    io_disk_set_checksum(io, file,
                         bytes->size_bytes > 0 ? crc_32c(bytes->data, bytes->size_bytes) : 0);
    io_disk_close(io, file);
    return true;
}

bool bit_flip_stamp(struct io *io, const char *path)
{
    struct disk_bytes bytes;
    if (disk_read_whole(io, io_mem(io), path, CHECKPOINT_BYTES_MAX, &bytes) != 0) return false;
    bool attached = attach(io, path, &bytes);
    disk_free(io_mem(io), &bytes);
    return attached;
}

void bit_flip_renew(struct io *io, const char *path)
{
    struct disk_bytes bytes;
    uint32_t difference = 0;
    if (disk_read_whole(io, io_mem(io), path, CHECKPOINT_BYTES_MAX, &bytes) != 0) return;
    if (bytes.size_bytes > 0 &&
        bit_flip_detect(io, path, view_of(bytes.data, bytes.size_bytes), &difference) == 0 &&
        difference != 0 && find_flip(&bytes, difference) < 0)
        (void)attach(io, path, &bytes);
    disk_free(io_mem(io), &bytes);
}
