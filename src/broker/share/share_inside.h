/* share_inside.h - private to this folder. */
#pragma once

#include "broker/replica/replica.h"
#include "broker/share/share.h"
#include "broker/share/share_persister.h"
#include "broker/tier/tier_read.h"
#include "core/fetch_wait.h"
#include "core/share/share_window.h"

/* The node's share sessions. A member's new connection, on any shard, replaces its session. */
struct share_sessions {
    pthread_mutex_t lock;
    struct map by_member, by_connection, groups;
    uint64_t seed;                  /* Constant; hashes member ids. */
    uint64_t size_bytes, bytes_max; /* Of all sessions. */
};

/* One for each shard. */
struct share_shard {
    struct node *node;
    struct map groups;              /* struct share_cache, by group id. */
    struct map bulk_locks;          /* struct share_bulk, by group id. */
    struct list retries;            /* struct share_call */
    struct share_sessions sessions; /* Only the first shard's are used. */
    struct share_stats totals;
    struct arena scratch; /* For coordinator keys; unused once stopped. */
    struct setting_number fetch_max_bytes;
    struct share_limits limits;            /* Cached for */
    const struct image_configs *limits_of; /* the group with these overrides, */
    uint32_t limits_seen;                  /* as of the node's config_changes. */
    struct say_limit state_log, dead_letter_log;
    bool stopped;
};

/* ---- share_coordinator.c */

/* NULL before the open and after the close. */
struct coordinator *share_coordinator(const struct node *node);
struct share_shard *share_shard(const struct node *node);

/* The key that selects the coordinator, in the arena; null without memory. */
struct view share_coordinator_key(struct arena *arena, const struct share_request *request);

/* ---- share_state_codec.c: the five APIs differ only in the fields of a partition */

enum share_side { SHARE_IN_REQUEST, SHARE_IN_RESPONSE };

size_t share_codec_bytes(enum share_operation operation, enum share_side side);
/* Copy the fields that the API's partition struct has. */
void share_codec_load(enum share_operation operation,
                      enum share_side side,
                      const void *item,
                      struct share_state *out);
void share_codec_store(enum share_operation operation,
                       enum share_side side,
                       const struct share_state *in,
                       void *item);
/* `continues` and `confirmed` are a tagged field of the request, which Kafka ignores. */
struct view share_codec_store_tags(const struct share_request *in,
                                   uint8_t out[SHARE_CONTINUATION_TAGS_BYTES]);
void share_codec_load_tags(struct view tags, struct share_request *out);

/* ---- share_persister.c */

void share_calls_stop(struct share_shard *share);

/* ---- share_config.c */

/* A group's override, normalized; null if it has none. Valid until the image changes. */
struct view share_config(const struct node *node, struct view group, const char *name);
struct share_limits share_config_limits(struct node *node, struct view group);

/* The duration of a valid by_duration:PnDTnHnMn.nS. */
int64_t share_config_duration_ms(struct view reset);

/* ---- requests */

/* One partition of a ShareFetch or ShareAcknowledge. During a visit it belongs to its owner. */
struct share_item {
    struct share_key key;
    uint32_t owner; /* The partition's shard. */
    bool named;     /* In this request, not only in its session. */
    bool fetch;
    bool added;     /* This request has added it to the session. */
    bool available; /* It had records at the last look, and nothing has tried to acquire them. */
    bool checked;   /* share_partition_check() was called for it. */
    struct share_acks acks;
    struct share_fetch_response_partition_data out;
    struct share_visit *visit;
    struct share_partition *partition; /* While it is among its fetchers. */
    struct list link;                  /* In a list of the share partition. */
};

/*   ACKNOWLEDGE -> SURVEY -> POLL* -> WAIT -> POLL*     With one shard to fetch from: only WAIT. */
enum share_phase {
    SHARE_PHASE_ACKNOWLEDGE, /* On all shards at once. */
    SHARE_PHASE_SURVEY,      /* All shards at once count their available bytes. */
    SHARE_PHASE_POLL,        /* One shard that has records acquires them, without waiting. */
    SHARE_PHASE_WAIT,        /* On all shards at once; only the first that has records acquires. */
};

/* A ShareFetch or ShareAcknowledge, in its request's arena. */
struct share_work {
    struct request *request;
    const struct share_fetch_request *in; /* A ShareAcknowledge is converted. */
    uint64_t member;
    struct share_item *items; /* Sorted by key. */
    uint32_t item_count;
    struct share_key served; /* See share_session_served(). */
    uint32_t rotation;       /* The item after that one, with which this fetch begins. */
    enum share_phase phase;
    struct fetch_wait wait;
    int64_t max_bytes;
    bool contended;                  /* The partitions to fetch are on several shards. */
    _Atomic int64_t available_bytes; /* Sum over the visits of this phase. */
    _Atomic bool claimed;            /* A waiting shard is acquiring, or has a result. */
    _Atomic bool gone;               /* The client is, so nothing is acquired. */

    /* Used by one shard at a time. */
    int64_t records, bytes; /* Acquired so far. */
    bool has_result;        /* Records, or an error from reading them. */

    /* Only for the connection's shard. */
    struct share_visit *visits; /* Of this phase. */
    uint32_t pending;
    bool waited;
    bool failed; /* Out of memory. */
    struct shard_timer delay;
};

/* One phase of a request on one shard. */
struct share_visit {
    struct share_work *work;
    struct share_visit *next;
    struct request *request; /* The client's, or a subrequest. */
    bool returned;           /* For the connection's shard; the rest is for the visited one. */
    uint32_t pending;
    int64_t available_bytes; /* At the last look. */
    int64_t checks_until_ms; /* It waits until then for the checks that it has started; 0: none. */
    struct shard_timer timeout;
};

/* ---- share_session.c */

int share_key_compare(const void *a, const void *b);

struct share_keys {
    struct share_key *items; /* Sorted. */
    uint32_t count;
};

#define SHARE_SESSION_PARTITIONS_MAX 32768u

void share_sessions_init(struct share_sessions *sessions, struct node *node);

/* Open the request's session or advance its epoch, and set work->member. For a ShareFetch, add the
 * items, remove `*keys`, and set `*keys` to its partitions, in the arena. Without memory the error
 * is SHARE_SESSION_LIMIT_REACHED. */
MUST_USE enum kafka_error share_session_use(struct share_work *work, struct share_keys *keys);

/* Set `*keys` as share_session_use() would for a ShareFetch, but leave the session as it is. False:
 * there is no session. */
MUST_USE bool share_session_preview(struct share_work *work, struct share_keys *keys);

/* This is the first partition that the request has acquired records of. */
void share_session_served(const struct share_work *work, struct share_key key);

/* Close the request's session and release the member's records. */
void share_session_close(const struct share_work *work);

/* ---- share_request.c and share_response.c */

/* On the connection's shard. May end the request. */
void share_request_visited(struct share_visit *visit);

/* End the request with the results of its items. */
void share_respond(struct share_work *work);

/* End the request with a top-level error. `message` is static, or NULL. */
void share_refuse(struct request *request, enum kafka_error error, const char *message);

/* ---- share_visit.c. Each may end the visit, and so the request. */

void share_visit_start(struct share_visit *visit);
void share_visit_acknowledged(struct share_item *item, int16_t error);

/* Whether the available bytes, or the time that has passed, end the request's wait. */
bool share_work_is_ready(const struct share_work *work, int64_t now_ms);

/* Look at the shard's partitions, and acquire records if the phase allows. With `last`, end. */
void share_visit_try(struct share_visit *visit, bool last);

/* ---- share_partition.c */

/* The share partitions of one group on this shard. */
struct share_cache {
    struct map_node by_id;
    struct map partitions;
    struct list all;
    struct share_limits limits;
    bool read_committed;
    int64_t image_offset; /* When the settings were read. */
};

enum share_partition_state {
    SHARE_PARTITION_LOADING,   /* Reading its state from the share coordinator. */
    SHARE_PARTITION_RESETTING, /* Applying share.auto.offset.reset. */
    SHARE_PARTITION_ACTIVE,
    SHARE_PARTITION_DROPPED, /* Freed with its last reference. */
};

#define SHARE_START_UNKNOWN INT64_MIN

/* Whether the cached state is to be compared with the share coordinator's. */
enum share_check {
    SHARE_CHECK_NONE,
    SHARE_CHECK_BACKGROUND,
    SHARE_CHECK_BLOCKING, /* Nothing is acquired until then. */
};

struct share_partition {
    struct map_node by_key;
    struct list link;
    struct share_key key;
    struct node *node;
    struct share_shard *share;
    struct share_cache *cache;
    enum share_partition_state state;
    uint32_t references;  /* The cache's, and one for each call or read in flight. */
    int32_t leader_epoch; /* The latest seen; `call` keeps the one that it was loaded in. */
    struct replica_wait wait;
    struct share_window window;
    struct share_call call;
    struct arena arena;   /* Of the call. */
    struct list fetchers; /* struct share_item, longest waiting first. */
    uint32_t fetcher_count;
    struct list acks_queued, acks_sent; /* Items that wait for the next write, for this one. */
    struct slice_task task;
    struct shard_timer lock_timer;
    struct log_query query;
    struct tier_search search; /* Of the first start offset; timestamp_ms is 0 before. */
    int64_t sync_offset;       /* The replica's acked_end at the first fetch. */
    struct share_dead_letters *dead_letters; /* Being produced, or NULL. */
    enum share_check check;
    int64_t checked_ms; /* When the last load, check or successful write ended. */
    int64_t
        stored_start;  /* The start offset that it has; SHARE_START_UNKNOWN after a failed write. */
    bool calling;      /* A write or a check is in flight. */
    bool end_compared; /* The start offset was compared with the end of the log. */
    bool reading;      /* A read from the disk is in flight. */
    bool unused;       /* The group has no session here: drop it when it is idle. */
};

/* Find a share partition that this shard leads, or with `create` begin to load it. Returns Kafka's
 * error code. The pointer is valid until control returns to the event loop. */
MUST_USE int16_t share_partition_get(struct node *node,
                                     struct view group,
                                     struct share_key key,
                                     bool create,
                                     struct share_partition **out);

/* A fetch begins. If the group may have been reset or deleted unnoticed, ask the share coordinator.
 * True: this call has started a check, during which the partition delivers nothing. */
bool share_partition_check(struct share_partition *p,
                           bool added,
                           const struct share_fetch_request *fetch);

/* This node's share coordinator has initialized or deleted the state: drop what the node has
 * cached. */
void share_partition_invalidate(struct node *node, struct view group, struct share_key key);

/* Something has changed: write, serve waiting fetches and set the lock timer in this iteration. */
void share_partition_schedule(struct share_partition *p);
void share_partition_unref(struct share_partition *p);

/* The log, if it is open and this node has led it since the load. */
struct log *share_partition_log(struct share_partition *p);

/* Log a rate-limited warning about the share partition. */
void share_partition_warn(const struct share_partition *p,
                          struct say_limit *limit,
                          const char *what,
                          struct view why);

/* A member's session has ended; `last`: the group has no other on this node. */
void share_partitions_release(struct node *node, struct view group, uint64_t member, bool last);
void share_partitions_stop(struct share_shard *share);

/* ---- share_read.c */

/* How many bytes could be acquired now, counted up to `wanted`. */
int64_t share_read_available(struct share_partition *p, int64_t wanted);

/* Acquire records of item->partition within the request's limits, and fill item->out. */
void share_read_acquire(struct share_item *item);

/* Read `range`, which is taken over, from the disk. `done` gets the null view after a failure, and
 * is not called once the share partition is dropped. False: no memory. */
MUST_USE bool share_read_range(struct share_partition *p,
                               struct log_range *range,
                               void (*done)(struct share_partition *p, struct view bytes));

/* ---- share_dead_letters.c */

/* Produce the next ARCHIVING records of an active share partition, if none are in flight. */
void share_dead_letters_run(struct share_partition *p);

/* The share partition is being freed. */
void share_dead_letters_free(struct share_partition *p);
