/* share_window.h - the in-flight records of one share partition, at the partition's leader.
 *
 *   AVAILABLE -> ACQUIRED -> ACKNOWLEDGED           accepted
 *       ^           |-----> (ARCHIVING ->) ARCHIVED rejected, or released at the delivery limit
 *       +-----------+                               released, or its lock has expired
 *
 * Ranges of equal state cover [start, end) without holes. An acknowledgement takes effect when it
 * has been persisted; until then its records stay acquired. Other changes take effect at once, as
 * losing them only repeats a delivery. One write is in flight at a time, and carries every change
 * since the previous one. Locks are not persisted.
 *
 * Pure. Calls are O(ranges). A member is a hash of its id. */
#pragma once

#include "core/share/share_state.h"
#include "gen/share_fetch_request.h"
#include "gen/share_fetch_response.h"

/* Kafka's AcknowledgeType. */
enum share_ack {
    SHARE_ACK_GAP,
    SHARE_ACK_ACCEPT,
    SHARE_ACK_RELEASE,
    SHARE_ACK_REJECT,
    SHARE_ACK_RENEW
};

struct share_limits {
    int32_t lock_ms;
    int32_t locks_max;
    int32_t deliveries_max;
    bool renewable;
    bool dead_letters;
};

struct share_range;

/* The fields are read-only outside. */
struct share_window {
    struct mem *mem;
    const struct share_limits *limits; /* Borrowed; may change between calls. */
    struct list ranges;
    int32_t range_count;
    int64_t start, end;
    int64_t deadline_ms; /* No lock expires earlier. */
    uint64_t expired,
        exhausted; /* Records whose lock timed out, that reached the delivery limit. */
    bool dirty;    /* There is something to write. */
};

void share_window_init(struct share_window *w, struct mem *mem, const struct share_limits *limits);
void share_window_free(struct share_window *w);

/* Fill a new window. `batches` is a result of share_batches_merge(). False: no memory. */
MUST_USE bool share_window_load(struct share_window *w,
                                int64_t start,
                                struct share_batches batches);

/* Forget all records below `offset`: the group starts there. */
void share_window_skip_to(struct share_window *w, int64_t offset);

/* The log starts at `offset`. Records below it are finished, except those that may still need a
 * dead letter. Call it again after any change. False: no memory, and nothing may be acquired. */
bool share_window_follow_log_start(struct share_window *w, int64_t offset);

/* The first offset that can be acquired; INT64_MAX while the window is full. */
int64_t share_window_next(const struct share_window *w);

/* The number of unfinished records from the start offset to `end`. */
int64_t share_window_lag(const struct share_window *w, int64_t end);

/* Whether a member holds a record, or one is on its way to the dead-letter topic. */
bool share_window_busy(const struct share_window *w);

/* One fetch of one partition. The window may not be used otherwise until its end. */
struct share_acquisition {
    struct arena *arena;
    uint64_t member;
    int64_t now_ms;
    int64_t records_max; /* Rounded up to the end of a record batch, */
    bool exact;          /* unless this is set. */
    int32_t batch_size;  /* An entry of `acquired` ends once it has so many records. */

    struct share_fetch_response_acquired_records *acquired; /* In the arena. */
    int32_t acquired_count;
    int64_t records;
    bool stopped; /* Offer no more batches. */

    /* Private; zero at first. */
    struct share_range *cursor;
    bool throttled;
};

/* Offer the next record batch of the log, from share_window_next() on. Available offsets before
 * `first` are archived: they were compacted, or skipped as aborted. first = last + 1 does only
 * that. Without memory the acquisition stops. */
void share_window_acquire(struct share_window *w,
                          struct share_acquisition *a,
                          int64_t first,
                          int64_t last);
void share_window_acquire_end(struct share_window *w);

struct share_acks {
    const struct share_fetch_request_acknowledgement_batch *items;
    int32_t count;
};

/* Whether the batches are in order and their types are at most `type_max`. */
bool share_acks_valid(struct share_acks acks, enum share_ack type_max);

/* Apply valid acknowledgements, all or none. NONE, INVALID_RECORD_STATE, INVALID_REQUEST (beyond
 * the window) or COORDINATOR_NOT_AVAILABLE (no memory). If the window is dirty afterwards, the
 * outcome is that of the next write. */
MUST_USE enum kafka_error share_window_acknowledge(struct share_window *w,
                                                   uint64_t member,
                                                   struct share_acks acks,
                                                   int64_t now_ms);

/* Release the records of a member; those whose lock has expired. */
void share_window_release(struct share_window *w, uint64_t member);
void share_window_expire(struct share_window *w, int64_t now_ms);

/* Set the start offset, complete count and batches (in the arena) of a write. It must be ended, as
 * a failure if arena->failed. */
void share_window_write_begin(struct share_window *w, struct arena *arena, struct share_state *out);
void share_window_write_end(struct share_window *w, bool persisted);

struct share_dead_letter {
    int64_t offset;
    int16_t delivery_count;
    bool rejected; /* Otherwise it has reached the delivery limit. */
};

/* The first ARCHIVING records, at most `room`. Returns their number. */
int32_t share_window_dead_letters(const struct share_window *w,
                                  struct share_dead_letter *out,
                                  int32_t room);

/* Archive them. Without memory some stay as they are. */
void share_window_archive(struct share_window *w,
                          const struct share_dead_letter *letters,
                          int32_t count);
