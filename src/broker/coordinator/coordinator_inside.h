/* coordinator_inside.h - the runtime's state, private to this folder. */
#pragma once

#include "broker/broker.h"
#include "broker/coordinator/coordinator.h"
#include "broker/replica/replica.h"
#include "log/log.h"
#include "net/shard.h"
#include "record/sink.h"

#define COORDINATOR_BATCH_BYTES_MAX (8u * 1024u * 1024u)
/* Caps the load buffer setting: all partitions may copy a read in the same iteration. */
#define COORDINATOR_READ_BYTES_MAX     (128 * 1024)
#define COORDINATOR_DELETED_TOPICS_MAX 1024u
#define COORDINATOR_BACKOFF_MIN_MS     10
#define COORDINATOR_BACKOFF_MAX_MS     1000

enum part_state { PART_UNLOADED, PART_LOADING, PART_ACTIVE, PART_UNLOADING };

struct coordinator_part {
    struct coordinator *coordinator;
    struct node *node;
    uint32_t index;
    enum part_state state;
    uint64_t generation;
    int32_t leader_epoch;            /* While LOADING or ACTIVE. */
    void *machine;                   /* NULL exactly while UNLOADED. */
    struct replica_wait wait;        /* Holds the replica while LOADING or ACTIVE. */
    struct coordinator_chunk *chunk; /* The bytes being read or replayed; or NULL. */
    int64_t load_offset;             /* The next offset to read. */
    bool failed;                     /* Not loaded again until the partition's metadata changes. */
    bool damaged;                    /* Not loaded again until its log has no damaged range. */
    bool tick_due, maintenance_due;
    struct slice_task task;
    struct list holds;         /* Ordered by offset. */
    struct list confirmations; /* Holds with a barrier, in order. They do not delay the others. */
    struct shard_timer hold_timer, deadline_timer, retry_timer;
    int64_t backoff_ms; /* Of the last retry; 0 after a success. */
};

struct coordinator {
    struct coordinator *next; /* Of the same shard. */
    const struct coordinator_type *type;
    struct node *node;
    struct coordinator_part **parts; /* By index. */
    uint32_t part_count;             /* Never shrinks. */
    uint32_t topic_partitions;       /* In the image; 0: there is no topic. */
    bool stale;   /* The topic changed since these were compared with the image. */
    bool started; /* The broker is registered, so the image is current. */
    bool stopped;
    struct shard_timer refresh_timer;
    struct arena arena; /* For loading and for steps without a request. */
    struct sink sink;   /* The batch being built. */
    struct setting_number commit_timeout_ms;
    /* Only in a shard's first coordinator: a ring of the latest deleted topics, or NULL. */
    struct uuid *deleted_topics;
    uint64_t deleted_count;
    struct say_limit growth_refusals; /* Likewise only in the first. */
    max_align_t shared[];
};

/* ---- coordinator.c */
/* NULL: no coordinator stores its state in the topic. */
struct coordinator *coordinator_of_topic(const struct node *node, struct view name);

/* ---- coordinator_part.c */
MUST_USE struct coordinator_part *coordinator_part_new(struct coordinator *c, uint32_t index);
/* Start loading if the partition is unloaded and this shard leads it. */
void coordinator_part_elect(struct coordinator_part *part);
/* Whether its replica is open and leads in `leader_epoch`. */
bool coordinator_part_leads(const struct coordinator_part *part);
/* The machine lacked the memory to apply a record, so the log is ahead of it: load it again. */
void coordinator_part_reload(struct coordinator_part *part);
/* Continue its work in a new slice. */
void coordinator_part_schedule(struct coordinator_part *part);
/* Start unloading if it is loading or active. `reason` is logged unless it is NULL. */
void coordinator_part_resign(struct coordinator_part *part, const char *reason);
/* Continue after a backoff. `problem` is logged for the first of a series of retries. */
void coordinator_part_retry(struct coordinator_part *part, const char *problem);
/* Resign, and load the partition again once its log has no damaged range. */
void coordinator_part_await_healing(struct coordinator_part *part);
void coordinator_part_fail(struct coordinator_part *part, const char *problem);
void coordinator_part_stop(struct coordinator_part *part);

/* ---- coordinator_load.c */
/* One slice of loading. True: the whole log is replayed. Otherwise the partition is scheduled again
 * when it can continue, or has resigned. */
MUST_USE bool coordinator_load(struct coordinator_part *part);
/* Drop `chunk`, at once or when its read completes. */
void coordinator_load_cancel(struct coordinator_part *part);

/* ---- coordinator_commit.c */
/* Whether a result of the log means a temporary lack of memory, descriptors or disk space. */
bool coordinator_is_shortage(int result);
/* With NONE, complete the holds up to `offset` that have no pending barrier. Otherwise fail all. */
void coordinator_holds_release(struct coordinator_part *part,
                               int64_t offset,
                               enum kafka_error error);
void coordinator_holds_expired(struct shard *shard, struct shard_timer *timer);
