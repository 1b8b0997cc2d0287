/* damage.h - a replica's part in healing damaged ranges (log/log_damage.h), its own and those of
 * the other replicas. broker/healing fetches the ranges.
 *
 * Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "core/replication/heal_plan.h"
#include "log/log_rounds.h"

struct describe_log_dirs_response;
struct fetch_response_partition_data;
struct replica;
struct request;

/* Exists while the replica's log has damaged ranges. Times are monotonic. */
struct replica_healing {
    struct replica *replica;
    struct list link;     /* In replicas.damaged. */
    int64_t search_ms;    /* When their copies are sought next. */
    int64_t notice_ms;    /* When the other replicas are told of them next. */
    uint32_t attempts;    /* Searches since the ranges last changed. */
    uint32_t waits;       /* Those up to the last one that had to wait for a replica. */
    const char *obstacle; /* Static: why the last search has left one unhealed; or NULL. */
    int64_t hand_over_ms; /* When it hands over, if it still leads with damage; 0: not planned. */
    struct round_member round; /* Joined until every range is healed or has no copy. */
};

/* Part of struct replica. Times are monotonic. */
struct replica_damage {
    struct replica_healing *healing; /* Owned, or NULL. */
    int64_t needed_ms;               /* Until then, another replica may need its records. */
    struct {
        int64_t offset, at_ms;
        int32_t broker;
        uint32_t count;
    } sent; /* The records that the slowest follower was sent last, and how often. */
};

/* Its ranges or its partition have changed: seek the copies soon, if it has any ranges. */
void replica_damage_review(struct replica *replica);

/* Whether it has damaged ranges, and memory was too short to begin healing them. */
bool replica_damage_awaits_memory(const struct replica *replica);

/* Free its `healing`, if it has one. */
void replica_damage_end_healing(struct replica *replica);

/* See replica_healing.obstacle. */
const char *replica_damage_obstacle(const struct replica *replica);

/* A follower was sent the records from `offset` on. It has no way to report a corrupt batch among
 * them, except that it keeps fetching the same offset. */
void replica_damage_note_sent(struct replica *replica, int32_t broker, int64_t offset);

/* Whether its segments are being checked or healed, and that has not failed repeatedly. */
bool replica_damage_is_busy(const struct replica *replica);

/* Another replica heals a range from this one, or from a copy that this broker has set aside. */
void replica_damage_lend(struct replica *replica);

/* Whether that has happened lately, so that no copy of the partition may be deleted here. */
bool replica_damage_is_lending(const struct replica *replica);

/* For the response to a Fetch that heals. The log is open. */
struct heal_peer replica_damage_describe(const struct replica *replica, int64_t offset);

/* The follower has appended the records of this response. If the leader has lost the offsets
 * between `fetch_offset` and them, so has this replica. */
void replica_damage_copied(struct replica *replica,
                           int64_t fetch_offset,
                           const struct fetch_response_partition_data *data);

/* Add the set-aside batches that the request's HealWanted asks for to `out`, and send it. */
void replica_damage_respond(struct request *request, struct describe_log_dirs_response *out);
