/* patch.h - which of a source's batches may fill a damaged range. Private to this folder. No I/O.
 */
#pragma once

#include "log/log_heal.h"

struct patch_request {
    const struct log *log; /* For its leader epochs. */
    const struct log_loss *range;
    int64_t offset; /* The first that is wanted. */
    int64_t least; /* No batch may begin below this. Lower than `offset` at the log start offset. */
    /* Both replicas are in the ISR, so they have the same committed records. The batches then count
     * even if this log's leader epochs say otherwise, for those may be damaged or incomplete. */
    bool in_sync;
    /* The source is in the ISR or is the remote storage, so it may have epochs that this log lacks.
     */
    bool source_is_current;
    int64_t cleaned_end; /* See struct log_patch. */
};

struct patch {
    struct log_patch found; /* Without its `buf`. Its offsets are empty if no batch fits. */
    int64_t next;           /* Then: the source lacks the offsets up to this one. */
    bool corrupt;           /* Or its first batch is corrupt, so that it may still find out more. */
    /* The batches end in an earlier leader epoch than the range, and nothing shows that they are
     * the ones that it had. They may be a former leader's records that were never committed. */
    bool may_diverge;
    bool transactional;
    bool compacted;   /* Compaction has removed records from one of the batches. */
    int64_t first_ms; /* The max timestamp of the batch at the range's first offset; -1: none. */
};

struct patch patch_of(const struct patch_request *request, struct view batches);

/* The same for a range whose invalid bytes are one batch. If the source has that very batch, it
 * fills the whole range, whatever the source has around it. `offset` and `least` are ignored. */
struct patch patch_of_original(const struct patch_request *request, struct view batches);
