/* trust.h - which bytes of an open segment file may be sent without being checked first.
 *
 * Those are the bytes that this process has just written or checked. The kernel can evict a page,
 * and any program can read it from the disk again, so the trust expires. It belongs to the open
 * file, and therefore ends when a truncation, a compaction, a healing or a move replaces that.
 * Forgetting a range only costs another check. Times are monotonic. Thread: the shard's. */
#pragma once

#include "base/mem.h"

/* Bytes are trusted for at most this long, and normally for at least half of it. */
#define TRUST_MS 1000

/* Whole batches. */
struct trust_range {
    uint32_t from_bytes, to_bytes;
    int64_t offset_end; /* One past the offsets of its last batch. */
    int64_t until_ms;
};

#define TRUST_RANGES 8U /* A sequential reader uses two. */
#define TRUST_JOBS   4U

/* Only a file whose older bytes have been read has this. */
struct trust_checks {
    struct trust_range ranges[TRUST_RANGES];

    /* Private to partition/read_check.c. */
    struct check_job *jobs[TRUST_JOBS]; /* NULL: the slot is free. */
    int64_t cold_until_ms;              /* Until then, sequential readers get a job ahead. */
    int64_t yield_until_ms;             /* Until then, no job reads ahead. */
    uint32_t delayed_syncs;             /* The device's count when it was last compared. */
    uint32_t deferred_bytes;            /* The start of a read that was left to a job, */
    int64_t deferred_until_ms;          /* and until when its reader is expected back. */
    struct {
        int64_t until_ms;
        uint32_t at_bytes;
        int result;
    } failure; /* At which a job has stopped. It is reported once. */
};

/* Zeroed, it trusts nothing. */
struct trust {
    /* The two latest periods of writes, the older one first. Each reaches to the file's end. */
    int64_t written_until_ms[2];
    uint32_t written_from_bytes[2];
    struct trust_checks *checks; /* Owned, or NULL. */
};

/* Bytes have been appended at this position. */
void trust_note_write(struct trust *trust, uint32_t at_bytes, int64_t now_ms);

/* `checks`, allocated if necessary. NULL: no memory. */
MUST_USE struct trust_checks *trust_checks(struct trust *trust, struct mem *mem);

/* These batches have been checked. Sets `until_ms` itself. */
void trust_note_check(struct trust_checks *checks, struct trust_range range, int64_t now_ms);

/* The trusted bytes that touch the batch boundary `at_bytes`. If none follow it, `to_bytes` is
 * `at_bytes`; if all that follow are trusted, it is UINT32_MAX. In both cases `offset_end` means
 * nothing. */
struct trust_range trust_around(const struct trust *trust, uint32_t at_bytes, int64_t now_ms);

/* Trusted bytes were missing from the page cache, or damaged. */
void trust_forget(struct trust *trust);

/* No job may be running. */
void trust_free(struct trust *trust, struct mem *mem);
