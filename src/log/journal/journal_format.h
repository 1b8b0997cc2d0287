/* journal_format.h - the file format of the journal. Versions 2 and 4 are written; 1 is read too.
 *
 * A journal holds copies of bytes that were appended to segment files and may not be synced there.
 * It is a header page and a ring of 512-byte sectors, each written and synced before its first use.
 * R may grow if no commit from `start` on changes its place. Bytes after the ring mean nothing.
 * Integers are unsigned and big-endian. Unlisted bytes are zero.
 *
 * The header is the first sector of a 4096-byte page:
 *
 *     at size
 *      0    4  CRC-32C of bytes 4..511
 *      4    8  "DOHLEJNL"
 *     12    4  version. Later versions keep these first 16 bytes.
 *     16    8  R: the number of sectors in the ring, a multiple of 8
 *     24    8  start: the position of the oldest commit to replay
 *     32   16  the directory.id of its log directory (not in version 1)
 *
 * A position counts sectors, begins at 8 and never decreases. Position P is stored at byte
 * 4096 + (P mod R) * 512 of the file. A sector of the ring is:
 *
 *      0    4  CRC-32C of bytes 4..511
 *      4    8  the position of the first sector of its commit; 0: unused or erased
 *     12    4  the payload size of its commit, in bytes
 *     16  496  the next part of that payload
 *
 * A commit has the smallest multiple of 8 sectors that holds its payload, so it shares no page
 * with another. The next commit follows it directly. A payload is one or more entries:
 *
 *      0    4  partition
 *      4    8  base offset of the segment
 *     12    1  T: the length of the topic name
 *     13    T  topic name
 *   13+T    4  byte position in the segment's .log file
 *   17+T    4  N: the number of bytes
 *   21+T   16  topic ID; zero: the log has none
 *   37+T    4  how many bytes at the start of the file are durable once this commit is
 *   41+T    4  the size of the batch before the entry's position
 *   45+T    4  CRC-32C of the first 21 bytes of that batch, which end with its own CRC
 *   49+T    N  the bytes: whole record batches
 *
 * The 28 bytes from 21+T on identify the log that the entry continues. Version 1 lacks them.
 *
 * A commit has at most 1024 sectors, or 8192 in version 4, which differs in nothing else. The
 * header has version 4 before such a large commit is written, and until `start` has passed it.
 * Version 3 is never assigned, because the tests of earlier releases use it as an unknown version.
 *
 * Reading begins at `start` and ends at the first commit with a sector that names another commit.
 * A commit is written only after the previous one is synced, and a disk writes a sector completely
 * or not at all. So a power failure can leave only the last commit incomplete, and cannot cause a
 * CRC error. The journal is damaged if the header or a sector that is read has a wrong CRC, if a
 * payload is malformed, or if any sector of the ring names a commit beyond the end. A sector that
 * cannot be read counts as one with a wrong CRC.
 *
 * Thread: any. Calls that take an `io` block. */
#pragma once

#include "base/limits.h"
#include "io/durable_write.h"
#include "log/format/disk.h"

#define JOURNAL_SECTOR_BYTES       512U
#define JOURNAL_PAGE_SECTORS       8U
#define JOURNAL_PAGE_BYTES         4096U
#define JOURNAL_COMMIT_SECTORS_MAX 1024U
#define JOURNAL_LARGE_SECTORS_MAX  8192U
#define JOURNAL_FIRST_POSITION     8U

/* The part of an entry that names its segment. */
#define JOURNAL_KEY_BYTES_MAX (13U + TOPIC_NAME_MAX)

/* So much of a batch identifies it: its offset, length, leader epoch and CRC. */
#define JOURNAL_BATCH_ID_BYTES 21U

/* Results besides 0 and -errno. */
enum journal_result {
    JOURNAL_END = 1,
    JOURNAL_E_DAMAGED,
    JOURNAL_E_VERSION,
};

struct journal_header {
    uint64_t ring_sectors;
    uint64_t start;
    struct uuid directory_id; /* Zero: not known. */
    bool large_commits;       /* Version 4. */
};

struct journal_entry {
    struct view topic;
    int32_t partition;
    int64_t base;
    uint32_t at_bytes;
    uint32_t size_bytes;
    struct uuid topic_id;    /* This and the next three are zero in version 1. */
    uint32_t durable_bytes;  /* Below `at_bytes` only while a direct write awaits its sync. */
    uint32_t previous_bytes; /* The size of the preceding batch, */
    uint32_t previous_crc;   /* and the CRC-32C of its first JOURNAL_BATCH_ID_BYTES. */
    struct view key;         /* When read: equal for the entries of one segment. */
    const uint8_t *bytes;    /* When read. */
};

/* The sectors of one commit, in memory. */
struct journal_buffer {
    uint8_t *sectors; /* Aligned for io_disk_write_direct(), inside `block`. */
    uint8_t *block;
    uint32_t sectors_max; /* A multiple of JOURNAL_PAGE_SECTORS. */
    uint32_t payload_bytes;
};

/* The format's limit for one commit. */
static inline uint32_t journal_sectors_max(const struct journal_header *header)
{
    return header->large_commits ? JOURNAL_LARGE_SECTORS_MAX : JOURNAL_COMMIT_SECTORS_MAX;
}

/* False: no memory. */
MUST_USE bool journal_buffer_init(struct journal_buffer *buffer, struct mem *mem, uint32_t sectors);
void journal_buffer_free(struct journal_buffer *buffer, struct mem *mem);

/* How many sectors a commit with this payload has. */
uint32_t journal_commit_sectors(uint32_t payload_bytes);

/* ---- writing --------------------------------------------------------------------------------- */

/* How much of a commit's payload the entry takes. */
uint32_t journal_entry_bytes(const struct journal_entry *entry);

/* Add an entry whose bytes are `pieces`. False, with nothing added: the commit would exceed the
 * buffer or `free_sectors`. */
MUST_USE bool journal_buffer_add(struct journal_buffer *buffer,
                                 const struct journal_entry *entry,
                                 const struct iovec *pieces,
                                 uint64_t free_sectors);

/* These write past the page cache without syncing, and return 0 or -errno. */
MUST_USE int journal_write_header(struct io *io,
                                  struct io_file *file,
                                  const struct journal_header *header);
MUST_USE int journal_write_commit(struct io *io,
                                  struct io_file *file,
                                  const struct journal_header *header,
                                  uint64_t position,
                                  struct journal_buffer *buffer);

/* Make the commit ready for io_write_durable(), and set the bytes and the offset of `out`. False:
 * it needs two writes, because it wraps around the ring. */
MUST_USE bool journal_prepare_commit(const struct journal_header *header,
                                     uint64_t position,
                                     const struct journal_buffer *buffer,
                                     struct io_durable_write *out);

/* Write empty sectors from `from_sectors` of the ring up to `until_sectors`; whole pages. */
MUST_USE int journal_write_empty(struct io *io,
                                 struct io_file *file,
                                 uint64_t from_sectors,
                                 uint64_t until_sectors);

/* The byte position in the file of a position in the ring. */
uint64_t journal_file_offset(const struct journal_header *header, uint64_t position);

/* ---- reading --------------------------------------------------------------------------------- */

/* The caller sets the first three fields. Only the entries need the buffer, with
 * journal_sectors_max() sectors. */
struct journal_reader {
    struct io *io;
    struct io_file *file;
    struct journal_buffer buffer;
    struct journal_header header;
    uint32_t version;
    uint64_t position;     /* Of the next commit. */
    uint32_t used_bytes;   /* Of the payload in `buffer`. */
    uint64_t damage_bytes; /* After JOURNAL_E_DAMAGED: where in the file, */
    bool unreadable;       /* and whether the disk reported an error there. */
};

/* Whether -errno says that the disk cannot deliver the data. */
bool journal_is_media_error(int64_t error);

/* Read the header and go to the first entry. 0, JOURNAL_E_DAMAGED, JOURNAL_E_VERSION or -errno. */
MUST_USE int journal_read_header(struct journal_reader *reader);

/* 0: `out` is valid until the next call. Or JOURNAL_END, JOURNAL_E_DAMAGED or -errno. */
MUST_USE int journal_read_entry(struct journal_reader *reader, struct journal_entry *out);

/* After JOURNAL_END: search the whole ring for later commits. 0, JOURNAL_E_DAMAGED or -errno. */
MUST_USE int journal_verify_end(struct journal_reader *reader);
