/* tier_match.h - whether remote segments have the same records as the local ones that they cover.
 *
 * A restored controller can use a leader epoch again, so equal offsets and epochs do not prove a
 * copy. Thread: the shard's. */
#pragma once

#include "broker/tier/tier_inside.h"

/* How far up to `end` the local records have true copies. If the answer has to wait for the disk,
 * the store or another partition, it is lower for now, and another review follows. A mismatch, or a
 * copy that this broker cannot read, is logged once for each segment. */
int64_t tier_match_end(struct tier_partition *p,
                       struct log *log,
                       const struct remote_log *state,
                       int64_t end);

/* Why the comparison is stuck, as static text; or NULL. */
const char *tier_match_problem(const struct tier_partition *p);

/* The copy at which the comparison stands, if its objects are unchecked or broken; or NULL. A copy
 * whose log object turns out to be missing no longer holds up the comparison. */
const struct remote_segment *tier_match_unchecked(const struct tier_partition *p);

/* Whether all offsets of the copy from the log start offset on are local, and below the verified
 * offset. That may have been stored by an earlier process. */
bool tier_match_has_passed(const struct tier_partition *p, const struct remote_segment *copy);

/* Whether this partition is the one on its shard that may compare now. */
bool tier_match_has_turn(const struct tier_partition *p);

/* After every review, and before the partition is freed: let the next partition compare, if this
 * one has finished or has had its turn. */
void tier_match_yield(struct tier_partition *p);
