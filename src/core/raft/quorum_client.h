/* quorum_client.h - the requests that a node sends to others, and their responses.
 *
 * Requests travel on numbered channels. Each channel has one request at a time: a new one replaces
 * the previous one, whose response must then be dropped. Every other request gets exactly one
 * quorum_response(), at the latest after controller.quorum.request.timeout.ms.
 *
 * Pure. Thread: the quorum's. */
#pragma once

#include "core/raft/quorum.h"

enum {
    QUORUM_CHANNEL_FETCH, /* To the leader, or in search of it. */
    QUORUM_CHANNEL_PROBE, /* To an address that is not in the voter set yet. */
    QUORUM_CHANNEL_VOTER, /* And up: one for each voter. */
    QUORUM_CHANNELS = QUORUM_CHANNEL_VOTER + QUORUM_VOTERS_MAX
};

struct quorum_request {
    uint32_t channel;
    struct quorum_endpoint to; /* Valid until the next event. */
    const struct wire_message *message;
    int16_t version_min; /* Any later version will do. */
};

/* Take the next request that is due. Call until it returns false. */
bool quorum_next_request(struct quorum *quorum,
                         const struct quorum_event *event,
                         struct quorum_request *out);

/* The struct of the request just taken, in the event's arena; it borrows from the quorum until
 * quorum_free(). NULL without memory. */
MUST_USE const void *quorum_request_body(const struct quorum *quorum,
                                         const struct quorum_event *event,
                                         uint32_t channel);

struct quorum_snapshot_id {
    int64_t end;
    int32_t epoch;
};

enum quorum_update_kind {
    QUORUM_UPDATE_NONE,
    QUORUM_UPDATE_APPEND,   /* Append the valid batches of `bytes`, then quorum_appended(). */
    QUORUM_UPDATE_TRUNCATE, /* Truncate the log to `offset`, then quorum_truncated(). */
    /* `bytes` stand at position `offset` of a snapshot. After the last ones: store it, replace the
     * log, quorum_truncated(0), quorum_control() for its records, and quorum_committed(). */
    QUORUM_UPDATE_SNAPSHOT,
};

/* What a response means for the local log. `bytes` borrows from the response. */
struct quorum_update {
    enum quorum_update_kind kind;
    int16_t error; /* Of the response, for diagnostics. */
    const struct quorum_voter
        *unreached; /* Likewise: it is not at the address that it advertises. */
    /* Leave the log and the quorum alone, and only apply the update: of QUORUM_UPDATE_APPEND the
     * batches below `offset`, of QUORUM_UPDATE_SNAPSHOT the whole snapshot. */
    bool bypass;
    struct view bytes;
    int64_t offset;
    struct quorum_snapshot_id snapshot;
    int64_t snapshot_bytes;
};

/* `body` is the response's struct, or NULL if the request failed; `unsupported` then says that the
 * peer has no suitable version. */
struct quorum_update quorum_response(struct quorum *quorum,
                                     const struct quorum_event *event,
                                     uint32_t channel,
                                     const void *body,
                                     bool unsupported);

/* There is evidence that the leader is lost (lifecycle/liveness.h). A follower then starts its
 * pre-vote without waiting for the fetch timeout. True for a voter's first call since the leader's
 * last response. */
bool quorum_leader_lost(struct quorum *quorum, const struct quorum_event *event);

/* Call it before quorum_tick() while such evidence is pending. If the fetch timeout has ended, the
 * voters take turns as they do for a lost leader. */
void quorum_leader_doubted(struct quorum *quorum, const struct quorum_event *event);

struct quorum_heard {
    int32_t id; /* -1: nobody. */
    int32_t epoch;
    int64_t at_ms; /* Monotonic. */
};

/* As the leader: the last response of the previous one, unless that has voted for this node. */
struct quorum_heard quorum_previous_leader(const struct quorum *quorum);

/* Call right after QUORUM_UPDATE_APPEND, with the log as it is then. */
void quorum_appended(struct quorum *quorum, const struct quorum_event *event);

/* An update could not be carried out: fetch again after a backoff. */
void quorum_update_failed(struct quorum *quorum, const struct quorum_event *event);

/* Everything below `offset` is known to be committed, for example by a snapshot. */
void quorum_committed(struct quorum *quorum, int64_t offset);
