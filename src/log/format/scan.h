/* scan.h - iterates over the batches of a segment file.
 *
 * A scan reads through a window and skips large batches in pieces, so a corrupt length cannot make
 * it allocate much. The window grows only for magic 0 and 1 and for scan_batch(), and never beyond
 * the file's size. A scan blocks (in jobs) or reads only from the page cache (on the shard). */
#pragma once

#include "base/mem.h"
#include "io/io.h"
#include "log/log.h"
#include "record/batch.h"

#define SCAN_WINDOW_LARGE (256u * 1024u)
#define SCAN_WINDOW_SEEK  (32U * 1024U) /* An index entry leads to within a batch or two. */

/* log_read() does no I/O for a read this close to the end of the log, so it cannot notice damage.
 * Its caller must check the bytes, with scan_intact_bytes() or a verified scan. */
#define SCAN_UNVERIFIED_BYTES_MAX 16384u

/* The largest batch whose CRC scan_next_verified() checks, because the event loop may call it. */
#define SCAN_VERIFY_BYTES_MAX (4u * 1024u * 1024u)

enum scan_result {
    SCAN_BATCH,  /* `header` is set, and the batch ends at `at`. */
    SCAN_END,    /* The range ends exactly at `at`. */
    SCAN_PART,   /* The batch at `at` is incomplete. */
    SCAN_BAD,    /* The batch at `at` has an invalid length, magic or CRC. */
    SCAN_FAILED, /* `error`: -EAGAIN (cached only), -ENOMEM, -EIO, ... */
};

struct scan {
    struct io *io;
    struct io_file *file;
    uint64_t end;    /* The end of the range to scan. */
    uint64_t at;     /* The position of the next batch. */
    struct mem *mem; /* Of the window. */
    uint8_t *window; /* NULL until something is read. */
    uint32_t capacity;
    uint32_t window_max; /* The window's normal size limit. */
    uint64_t window_at;
    uint32_t window_bytes;
    uint64_t careful_end; /* A read has failed below this position, so it does not read ahead. */
    uint64_t ahead_end;   /* Unless it is 0, the caller wants nothing read ahead beyond it. */
    bool cached;          /* Read only from the page cache. */
    bool direct;          /* Read past the page cache; see io_disk_read_direct(). */
    bool owns_file;       /* Nobody else uses `file`, so a failed read may be repeated directly. */
    bool crc;             /* Check each batch's CRC. */
    int64_t error;
    struct batch_header header;
};

/* Initialize a scan with a window of at most `window_bytes`. Set `cached` and `crc` afterwards.
 * scan_end() frees the window. */
void scan_begin(struct scan *scan, struct io *io, struct mem *mem, uint32_t window_bytes);
void scan_end(struct scan *scan);

/* Continue with the bytes [at, end) of `file`. */
void scan_seek(struct scan *scan, struct io_file *file, uint64_t at, uint64_t end);

/* Read the next batch's header, and check its CRC if asked. */
MUST_USE enum scan_result scan_next(struct scan *scan);

/* Whether it is a compressed message of magic 0 or 1, whose `base_offset` is its last offset. */
static inline bool scan_is_wrapper(const struct batch_header *header)
{
    return header->magic < 2 && header->record_count < 0;
}

/* The offsets that the remaining batches of a scan may have. */
struct scan_offsets {
    int64_t least;    /* Raised past each batch. */
    int64_t end;      /* Exclusive; INT64_MAX: not known. */
    int64_t indexed;  /* The offset of the index entry at the scan's position, or -1. Used once. */
    int64_t crc_from; /* The CRC of each batch that reaches this offset is checked. */
};

/* As scan_next(), but SCAN_BAD also if the length or base offset is damaged; the CRC covers
 * neither. Normally the next header proves both by continuing the offsets. If it does not, the
 * batch is read to check its CRC. No CRC is checked in a batch of over 4 MiB. After any result but
 * SCAN_BATCH, `at` and `header` are undefined.
 *
 * A batch that contradicts the index entry at its position is SCAN_BAD too.
 */
MUST_USE enum scan_result scan_next_verified(struct scan *scan, struct scan_offsets *offsets);

/* The batch just scanned begins above `expected`. Whether that is a flipped bit, because one of the
 * next few batches, or `end`, leaves no room for the gap. All batches end below the offset `end`.
 * The scan's position and header are kept. */
MUST_USE bool scan_refutes_gap(struct scan *scan, int64_t expected, int64_t end);

/* The size of the longest prefix of `bytes`, a copy of the whole range, that scan_next_verified()
 * accepts with every CRC. Uses only the range's offsets. Any thread; no I/O, no allocation. */
MUST_USE uint32_t scan_intact_bytes(struct view bytes, const struct log_range *range);

/* Whether a batch of a range can have its leader epoch. If not, either the batch or the log's
 * epochs are damaged. A check of the segment ends that, so the reader should try again. */
MUST_USE bool scan_epoch_fits(const struct batch_header *header,
                              const struct log_range_epochs *epochs);

/* The size of the longest prefix of intact batches for which that holds. Any thread. */
MUST_USE uint32_t scan_fitting_bytes(struct view bytes, const struct log_range *range);

/* The bytes of the last batch returned, valid until the next call. After a failure, the null view,
 * with the reason in `error`. */
MUST_USE struct view scan_batch(struct scan *scan);

/* The same for the next `size` bytes, which must lie in the range. The position stays. */
MUST_USE struct view scan_peek(struct scan *scan, uint32_t size);

/* The result for SCAN_FAILED: LOG_LATER (only if `cached`), LOG_E_MEMORY or -errno. */
int scan_failure(const struct scan *scan);
