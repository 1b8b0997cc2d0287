/* batch_walk.h - reads a segment that may be damaged, and tells intact batches from the rest.
 *
 * Loading, the scrubber and `dohle log check` all judge batches by this walk.
 *
 * A batch is intact if its CRC matches and its offsets fit between those of its neighbours. After
 * invalid or unreadable bytes, the walk searches for the next intact batch. Each step reads about
 * one batch or one page, so a caller can work in slices. Only if `end` is not known, a step over a
 * gap reads on to the next intact batch. For jobs: the calls block. */
#pragma once

#include "log/format/scan.h"
#include "log/log_damage.h"

enum batch_walk_step {
    BATCH_WALK_BATCH,  /* scan->header is an intact batch, which ends at scan->at. */
    BATCH_WALK_DAMAGE, /* `damage` is set. An intact batch follows it, or the end. */
    BATCH_WALK_SEARCH, /* Nothing new; call again. */
    BATCH_WALK_END,
    BATCH_WALK_FAILED, /* scan->error is -errno, and says nothing about the bytes. */
};

struct batch_walk {
    /* Set by the caller; the rest starts zeroed. */
    struct scan *scan;      /* Its file is the segment's. */
    int64_t base;           /* Of the segment. */
    int64_t end;            /* All batches end below this offset; INT64_MAX: it is not known. */
    bool sparse;            /* Compaction may have left gaps between the offsets. */
    bool no_gap_recorded;   /* Its last writer records the gaps that it copies, and has none. */
    bool dense;             /* Every gap is damage, as in the metadata log. */
    bool headers_only;      /* Check CRCs only during a search. */
    int64_t flushed_end;    /* If `end` is not known: a batch is known to end here; or 0. */
    int64_t committed_end;  /* Another such offset, from the high watermark; or 0. */
    int64_t high_watermark; /* As checkpointed, even if its records were not synced; or 0. */
    uint32_t size_bytes;
    uint32_t at_bytes; /* Of the next batch. It grows with each step of a search too. */
    int64_t next;      /* No later batch begins below this offset. */

    struct {
        int64_t start, end; /* The offsets between the intact neighbours. */
        uint32_t at_bytes, end_bytes;
        bool unreadable; /* A read has failed there, so the bytes may be intact. */
        struct log_corrupt_batch batch;
    } damage;

    /* Private. */
    enum { BATCH_WALK_READING, BATCH_WALK_SEARCHING } state;
    uint32_t distrusted_bytes; /* No search ends below this position. */
    uint32_t batch_end_bytes;  /* Where `damage.batch` ends by its header. */
    struct {
        uint32_t length;
        int64_t offset_count, record_count;
    } claimed;    /* By the header at the start of the damage; all 0 if it cannot be read. */
    bool doubted; /* The search has passed a batch only because a gap follows it. */
};

MUST_USE enum batch_walk_step batch_walk_next(struct batch_walk *walk);

/* The first offset of a batch. Of a compressed message of magic 0 or 1, only the last is known. */
static inline int64_t batch_walk_first(const struct batch_header *header)
{
    return header->magic < 2 ? batch_last_offset(header) : header->base_offset;
}

/* Whether an index entry can name this batch by `offset` (index.h). That is normally the last
 * offset. Kafka's log cleaner names the last record that it has kept, and before release 2.0, Kafka
 * names the first offset of the batch at the entry's position. */
static inline bool batch_walk_matches_entry(const struct batch_header *header,
                                            int64_t offset,
                                            bool at_position)
{
    int64_t last = batch_last_offset(header);
    if (offset >= last || header->magic < 2) return offset <= last;
    if (at_position && offset == header->base_offset) return true;
    return offset >= header->base_offset && header->record_count <= header->last_offset_delta;
}
