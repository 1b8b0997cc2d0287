/* share_state.h - the share coordinator's state machine for one partition of __share_group_state,
 * in the shape of step.h. A step has at most one record.
 *
 * The topic is not compacted. Each share partition has a snapshot followed by updates, and the log
 * is pruned below the oldest snapshot that is still needed. Pure. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "core/share/share_batch.h"
#include "core/step.h"
#include "gen/errors.h"

struct image;

struct share_key {
    struct uuid topic_id;
    int32_t partition;
};
_Static_assert(sizeof(struct share_key) == 20, "it is hashed and compared as bytes");

/* In the order of their API keys. */
enum share_operation { SHARE_INITIALIZE, SHARE_READ, SHARE_WRITE, SHARE_DELETE, SHARE_SUMMARY };

/* One partition of a request or response of the five APIs; each uses some of the fields. */
struct share_state {
    struct share_key key;
    int32_t state_epoch, leader_epoch;
    int32_t delivery_complete_count; /* Finished records from the start offset on; -1: unknown. */
    int64_t start_offset;            /* -1: not chosen yet. */
    struct share_batches state_batches;
    int16_t error_code;
    struct view error_message;
};

/* How far a share partition has got. Only an initialization takes it back. */
struct share_progress {
    int64_t start_offset;
    int32_t delivery_complete_count;
};

static inline bool share_progress_before(struct share_progress a, struct share_progress b)
{
    if (a.start_offset != b.start_offset) return a.start_offset < b.start_offset;
    return a.delivery_complete_count < b.delivery_complete_count;
}

struct share_request {
    enum share_operation operation;
    struct view group;
    struct share_state state;
    /* A READ or WRITE of a leader that has loaded the state before. It is fenced if the state was
     * initialized since, which the epochs do not always show. A coordinator that was loaded after
     * the initialization sees that the state is behind `confirmed`. */
    bool continues;
    struct share_progress confirmed; /* With `continues`: the most that a response has confirmed. */
};

struct share_states {
    struct mem *mem;
    const struct image *image;
    int32_t updates_per_snapshot;
    struct map by_key;
    struct list by_snapshot; /* In the order of their latest snapshots. */
    struct list deleted;     /* Of deleted topics, until their tombstones are written. */
    int64_t changed_offset;  /* Of the latest record that is not a repeated snapshot. */
};

enum share_states_result { SHARE_STATES_OK, SHARE_STATES_E_MEMORY, SHARE_STATES_E_CORRUPT };

/* `image` is borrowed. */
void share_states_init(struct share_states *all,
                       struct mem *mem,
                       const struct image *image,
                       int32_t updates_per_snapshot,
                       uint64_t seed);

/* Free a few entries. True: everything is freed. */
bool share_states_release(struct share_states *all);

/* Replay a record. After an error the machine must be released. */
MUST_USE enum share_states_result share_states_load(struct share_states *all,
                                                    struct arena *scratch,
                                                    struct view key,
                                                    struct view value,
                                                    int64_t offset);
MUST_USE enum share_states_result share_states_apply(struct share_states *all,
                                                     const struct step *step,
                                                     int64_t offset);

/* Decide a request. The result points into the step's arena. */
struct share_state share_states_decide(struct share_states *all,
                                       struct step *step,
                                       const struct share_request *in);

/* The record of this INITIALIZE was applied: fence the leaders that continue from before it. */
void share_states_initialized(struct share_states *all,
                              struct arena *scratch,
                              const struct share_request *in);

/* Queue tombstones for deleted topics. True: share_states_clean() has work. O(entries). */
bool share_states_find_deleted(struct share_states *all,
                               bool (*was_deleted)(void *context, struct uuid topic_id),
                               void *context);

/* Write one queued tombstone, or repeat one snapshot from before `cold_wall_ms` that keeps newer
 * records from being pruned. */
MUST_USE enum step_result share_states_clean(const struct share_states *all,
                                             struct step *step,
                                             int64_t cold_wall_ms);

/* Records below the result are redundant once the log is committed up to `log_end`. */
int64_t share_states_needed_from(const struct share_states *all, int64_t log_end);
