/* retention_policy.h - the topic configs that decide which records stay, and what a change of them
 * takes away. Nothing here contacts a cluster.
 *
 * local.retention.ms and local.retention.bytes are not among them, because they delete only what
 * tiered storage has. Without memory, a text is empty and `arena->failed` is set. */
#pragma once

#include "base/arena.h"

enum retention_key {
    RETENTION_CLEANUP, /* Bits of enum retention_cleanup. */
    RETENTION_MS,
    RETENTION_BYTES,
    RETENTION_LAG,           /* min.compaction.lag.ms */
    RETENTION_REMOTE,        /* remote.storage.enable, as 0 or 1. */
    RETENTION_REMOTE_DELETE, /* remote.log.delete.on.disable, likewise. */
    RETENTION_KEYS
};

enum retention_cleanup { RETENTION_COMPACTS = 1, RETENTION_DELETES = 2 };

#define RETENTION_UNLIMITED (-1)
#define RETENTION_UNKNOWN   (-2)

/* The effective values. */
struct retention_policy {
    int64_t of[RETENTION_KEYS];
};

/* What one policy deletes although the one before it did not. */
struct retention_cut {
    int64_t ms, bytes; /* A limit that is new or lower; otherwise RETENTION_UNLIMITED. */
    bool drops_remote;
    bool may_take_any; /* Compaction begins, or a new value is unknown. */
};

#define RETENTION_NO_CUT ((struct retention_cut){RETENTION_UNLIMITED, .bytes = RETENTION_UNLIMITED})

struct view retention_policy_name(enum retention_key key);

/* RETENTION_UNKNOWN for a null or invalid text. */
int64_t retention_policy_parse(enum retention_key key, struct view text);

/* From the texts of cleanup.policy, retention.ms and retention.bytes. */
struct retention_policy retention_policy_of(struct view cleanup, struct view ms, struct view bytes);

/* RETENTION_MS or RETENTION_BYTES, as far as the cleanup policy applies it. Negative: no known
 * limit. */
int64_t retention_policy_limit(const struct retention_policy *policy, enum retention_key key);

/* Adds what this change takes away to `cut`. Returns whether there is any such thing. */
bool retention_policy_add_cut(const struct retention_policy *before,
                              const struct retention_policy *after,
                              struct retention_cut *cut);

/* How many of a partition's records exceed retention.bytes, if they all have the same size. */
int64_t retention_policy_excess(int64_t limit_bytes, int64_t size_bytes, int64_t records);

/* "30 days", "1.0 GiB", "unlimited" or "compact". */
struct view retention_policy_words(enum retention_key key, int64_t value, struct arena *arena);

/* "retention.ms changes from 30 days to 1 hour". Empty if nothing changes. */
struct view retention_policy_describe(const struct retention_policy *before,
                                      const struct retention_policy *after,
                                      struct arena *arena);
