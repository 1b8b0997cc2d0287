/* incoming.h - keeps reassignments, restores and mirrors within dohle.disk.max.bytes.
 *
 * The log of a replica that a reassignment adds is incoming (log/log_room.h) until it can be
 * elected. Without room it stops fetching, so it does not join the ISR. Its partial copy is removed
 * if the leader has all those records.
 *
 * Thread: the shard's. */
#pragma once

#include "base/reader.h"

struct image_partition;
struct replica;

/* The partition has changed in the image. */
void incoming_follow(struct replica *replica, const struct image_partition *state);

/* Whether a restore or mirror must not append `bytes` to this leader or follower, because the
 * broker would soon delete records to make room. It also calls logs_request_room(). */
bool incoming_copy_must_wait(struct replica *replica, uint32_t bytes);

enum incoming_step {
    INCOMING_PROCEED, /* There is room, or the replica is not incoming. */
    INCOMING_WAIT,
    INCOMING_REMOVE,
};

/* For a follower with an open log. INCOMING_REMOVE: fetch at once, because only the response can
 * show that the logs agree and that the leader has not added the replica to the ISR. */
MUST_USE enum incoming_step incoming_before_fetch(struct replica *replica);

/* For a response with these records.
 * INCOMING_REMOVE: request a replacement. */
MUST_USE enum incoming_step incoming_before_append(struct replica *replica,
                                                   struct view records,
                                                   int64_t high_watermark);

/* Why the follower does not proceed, and what to do about it; a literal. */
const char *incoming_problem(const struct replica *replica);
