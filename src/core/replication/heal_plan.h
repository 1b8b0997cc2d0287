/* heal_plan.h - the decisions about a damaged range of a replica.
 *
 * A follower gets struct heal_peer too, if the records begin after a hole of the leader, or if it
 * is outside the ISR and the leader has an unaccepted loss.
 *
 * Apache Kafka serves a Fetch with HEAL_FETCH as a consumer's. Pure. */
#pragma once

#include "gen/tags/heal_fetch.h"
#include "gen/tags/heal_set_aside.h"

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
    /* One of them is from outside the ISR, and a later leader may have replaced it. */
    bool may_be_uncommitted;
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

/* Whether a Fetch response without an error shows what the replica has at the fetch offset. */
bool heal_response_is_conclusive(const struct heal_peer *peer, uint32_t record_bytes);

/* An offset that asks for no batch, but only that the partition's copies are kept. */
#define HEAL_KEEP_ONLY INT64_MAX
