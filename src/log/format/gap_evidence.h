/* gap_evidence.h - decides whether a gap in a log's offsets is a loss.
 *
 * A gap proves nothing by itself: compaction leaves gaps, and followers copy them. So a replica
 * records the offsets of each segment that it has completed without a gap (partition_state.h).
 * A missing or shortened file leaves a gap after the last batch of a segment. That gap is a loss as
 * far as the record has its offsets. Pure. */
#pragma once

#include "base/base.h"

/* The offsets from `start` to below `end`. Empty unless start < end. */
struct offset_span {
    int64_t start, end;
};

#define HELD_SPANS_MAX 4U

/* Offsets that a replica is known to have held. The spans rise and do not touch, and the unused
 * ones at the end are zero. If more are needed, the shortest is forgotten. */
struct held_offsets {
    struct offset_span spans[HELD_SPANS_MAX];
    /* Covers the segments that were begun before a restart, and have not been checked since. Their
     * ends are known, but they may have gaps inside. */
    struct offset_span assumed;
};

/* Both return whether the spans have changed. Offsets are not negative. */
bool gap_held_add(struct held_offsets *held, struct offset_span span);
bool gap_held_remove(struct held_offsets *held, struct offset_span span);

struct gap_evidence {
    struct held_offsets held;
    /* Another server may have compacted the log without updating `held`. */
    int64_t cleaned_end; /* From cleaner-offset-checkpoint; -1: it has no entry. */
    bool compacted;      /* The topic is known to be. */
};

/* The first run of lost offsets in `gap`, which reaches from the last batch of a segment to the
 * next segment. Empty: the gap is no damage. */
struct offset_span gap_lost_offsets(const struct gap_evidence *evidence, struct offset_span gap);

/* Whether the replica has seen a batch for each of these offsets. Only then is a gap inside a
 * segment a loss. */
bool gap_was_filled(const struct gap_evidence *evidence, struct offset_span gap);
