/* verify.h - compares the batches of a Fetch response with a follower's own log.
 *
 * Leader epochs alone do not show where a follower diverges once compaction or DeleteRecords has
 * removed the first batches of an epoch from the leader. A batch does: if both logs have the same
 * epoch at one offset, they have the same history up to it. Thread: the shard's. */
#pragma once

#include "log/log.h"

struct verify_result {
    int64_t end;  /* The logs agree below this offset. */
    bool differs; /* The leader's next batch is not in the local log. */
    bool skips;   /* That batch begins above `end`, so the leader has no record there. */
    bool corrupt; /* The leader's next batch has a wrong CRC, so it proves nothing. */
};

/* `records` were fetched at `offset`, below which the logs are known to agree. It may stop
 * before their end without a difference: fetch again from `end`. O(bytes). */
struct verify_result verify_tail(const struct log *log, int64_t offset, struct view records);

/* The size of `records` without a last batch that follows a gap. No CRC covers its base offset, and
 * no later batch confirms it. The leader verifies it as the first batch of the next response. */
uint32_t verify_confirmed_bytes(struct view records);

/* Whether compaction may have removed a record from `records`, fetched at `offset`. O(batches). */
bool verify_has_gap(int64_t offset, struct view records);
