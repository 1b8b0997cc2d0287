/* heal_plan.h - the decisions about a damaged range of a replica, and the tagged fields with which
 * brokers ask each other for one.
 *
 *   Fetch request, tag 10022                  empty: read any replica, up to its log end offset
 *   Fetch response, partition, tag 10022      struct heal_peer: int64 damage end, int8 has damage,
 *                                             int64 sparse end, int8 has unaccepted loss, int64
 *                                             cleaned end, int64 wall clock; release 0.4.0 omits
 *                                             the last three
 *   DescribeLogDirs request, tag 10023        struct heal_wanted: uuid, int32 partition, int32
 *                                             leader epoch, int64 offset
 *   DescribeLogDirs response, tag 10023       int64 next offset, then batches that are set aside
 *
 * A follower gets struct heal_peer too, if the records begin after a hole of the leader, or if it
 * is outside the ISR and the leader has an unaccepted loss.
 *
 * Both requests need ClusterAction. Apache Kafka and earlier releases ignore the fields, and serve
 * the Fetch as a consumer's. Pure. */
#pragma once

#include "base/arena.h"

/* ---- decisions ------------------------------------------------------------------------------- */

/* How the search has ended for offsets that no source has sent. */
struct heal_search {
    bool replica_down;  /* A replica's broker is fenced, unreachable or starting. */
    bool must_wait;     /* For that one, even if their loss is accepted. */
    bool source_failed; /* A source that runs could not say whether it has them. */
    bool accepted;      /* An operator has accepted their loss. */
    uint32_t attempts;  /* Earlier searches since the damage changed, or one had to wait. */
};

enum heal_outcome {
    HEAL_RETRY,   /* A copy may still exist. */
    HEAL_NO_COPY, /* Every source lacks them. */
    HEAL_GIVE_UP, /* The log goes on without them. */
};

enum heal_outcome heal_outcome_of(const struct heal_search *search);

/* The batches that were fetched for a range, compared with what it had. */
struct heal_splice {
    bool compacted;     /* The topic is, or the segment has been. */
    bool may_hide_gap;  /* Otherwise more bytes only mean that a file was cut short. */
    bool cleaned;       /* This replica's cleaner has passed the range. */
    bool has_markers;   /* This log has transactions, so the range may have had a marker. */
    bool unreplayed;    /* The log's producer state may lack the range. */
    bool transactional; /* One of the batches is. */
    bool source_behind; /* One of them is from a copy that may be less compacted than this log. */
    uint64_t had_bytes, fetched_bytes;
    int64_t age_ms;       /* No record of the range is older; INT64_MAX: unknown. */
    int64_t clock_lag_ms; /* How far this node's clock is behind a source's; not negative. */
    int64_t delete_retention_ms;
};

/* Whether the batches fit the rest of this log. If not, a whole new copy is better: a deleted key
 * could return, or a transaction could lack its start or its marker. */
bool heal_splice_is_safe(const struct heal_splice *splice);

/* The same if no source had some of the offsets, which stay damaged. */
bool heal_partial_splice_is_safe(const struct heal_splice *splice);

/* ---- tagged fields --------------------------------------------------------------------------- */

#define HEAL_FETCH_TAGS VIEW("\xa6\x4e\x00")
bool heal_fetch_is_tagged(struct view tags);

/* What a replica says about itself in a Fetch response. */
struct heal_peer {
    int64_t damage_end;  /* Of the damaged or deleted offsets around the fetch offset, or -1. */
    int64_t sparse_end;  /* Compaction explains its gaps below this offset. */
    int64_t cleaned_end; /* Its cleaner checkpoint; 0 or less if it has none or does not say. */
    int64_t wall_ms;     /* Its clock, by which its tombstones expire; 0 if it does not say. */
    bool has_damage;     /* Anywhere in its log. */
    bool is_known;       /* Set by heal_peer_read(). */
    bool has_unaccepted_loss;
};

/* Whether a Fetch response without an error shows what the replica has at the fetch offset. */
bool heal_response_is_conclusive(const struct heal_peer *peer, uint32_t record_bytes);

/* An offset that asks for no batch, but only that the partition's copies are kept. */
#define HEAL_KEEP_ONLY INT64_MAX

struct heal_wanted {
    struct uuid topic_id;
    int32_t partition;
    int32_t epoch;
    int64_t offset;
};

struct heal_found {
    int64_t next; /* Without batches: the next offset that is set aside, or INT64_MAX. */
    struct view batches;
};

/* The writers return `tags` in `arena`, or the null view without memory. The readers return false
 * if the field is missing or invalid. `batches` is a view of `tags`. */
MUST_USE struct view heal_peer_write(struct arena *arena, struct heal_peer peer);
MUST_USE bool heal_peer_read(struct view tags, struct heal_peer *out);
MUST_USE struct view heal_wanted_write(struct arena *arena, const struct heal_wanted *wanted);
MUST_USE bool heal_wanted_read(struct view tags, struct heal_wanted *out);
MUST_USE struct view heal_found_write(struct arena *arena, const struct heal_found *found);
MUST_USE bool heal_found_read(struct view tags, struct heal_found *out);
