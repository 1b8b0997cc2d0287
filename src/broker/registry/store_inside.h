/* store_inside.h - the state that the files of this folder share.
 *
 * Only jobs change the image, and all of them run on one lane, so they need the lock only against
 * the threads of registry_store_lock(). The event loop never takes it. */
#pragma once

#include <pthread.h>

#include "broker/controller/controller.h"
#include "broker/registry/image_memory.h"
#include "broker/registry/store.h"
#include "broker/shard/partition_client.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/list_groups_request.h"

#define STORE_LANE IO_COMPUTE_REMOTE

/* These stand for problems that have no error code in Kafka. */
#define STORE_TOPIC_DELETED KAFKA_RESOURCE_NOT_FOUND
#define STORE_IMAGE_FULL    KAFKA_POLICY_VIOLATION
#define STORE_UNCONFIRMED   KAFKA_NOT_CONTROLLER

/* How much of the topic the image holds. */
struct store_position {
    struct uuid topic_id;
    int64_t next_offset;
    int32_t batch_epoch;  /* Of the last batch; -1: none. */
    int32_t leader_epoch; /* Of the last leader whose log was found to begin with all of that. */
    bool loaded;          /* The image has reached the topic's end since it was cleared. */
};

/* The batch of the write in progress. If its response is lost, the topic tells what became of it.
 */
struct store_attempt {
    int64_t offset;
    uint32_t count, seen_count; /* `count` is 0 without an attempt. */
    uint64_t hash, seen_hash;
};

enum store_load_result { LOAD_OK, LOAD_LOCKED, LOAD_GAP, LOAD_CORRUPT, LOAD_NO_MEMORY, LOAD_FULL };

/* The input and output of the job that applies one Fetch response. */
struct store_load {
    struct io_op op;
    struct buf *batches; /* May be NULL. */
    bool clear;          /* Start again from `target.next_offset`. */
    struct store_position target;
    int64_t end_offset;
    uint32_t skipped_count;
    int64_t skipped_offset;
};

/* The request that asks the controller whether the topic exists. */
struct store_probe {
    struct controller_call call;
    struct arena arena;
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request in;
    struct create_topics_response out;
};

enum reader_state {
    READER_IDLE,
    READER_BACKING_OFF,
    READER_BUSY,       /* A request, a read or the job is in flight. */
    READER_LOCKED_OUT, /* The job found the image locked, and will be submitted again. */
};

/* A *sync* asks the leader for the end offset and applies all records below it. Syncs are numbered
 * from 1, run one at a time, and are retried until they succeed. */
struct store_reader {
    enum reader_state state;
    uint64_t started, completed;
    bool wanted;                    /* Another sync is to follow. */
    bool overdue;                   /* A `fail_fast` operation has timed out since the last sync. */
    struct list waiting;            /* Operations without a command. */
    struct store_position position; /* A copy, as of the last job. */
    struct shard_timer timer;
    int16_t error; /* Of the last attempt; a Kafka error code. */
    int64_t failing_since_ms;
    const char *logged; /* The problem that was last logged since then. */
    struct say_limit skipped_log;
    struct store_load load;
    struct store_probe probe;
    struct partition_reader client;
    int32_t asked_follower; /* The broker that was last asked to confirm the leader. */
};

enum writer_state {
    WRITER_IDLE,
    WRITER_PAUSED,
    WRITER_SYNCING,
    WRITER_DECIDING,
    WRITER_CHECKING, /* For other registries. */
    WRITER_APPENDING,
};

/* What the deciding job is told about the previous attempt. */
enum writer_history { WRITER_NEW, WRITER_UNCERTAIN };

struct store_writer {
    enum writer_state state;
    struct list queue;
    struct registry_operation *current; /* NULL if it has timed out while a request is in flight. */
    enum writer_history history;
    bool checked;  /* No other registry was active during this operation. */
    bool overdue;  /* Its time ran out while it was DECIDING. */
    int16_t error; /* Of its last append; a Kafka error code. */
    uint64_t sync;
    uint32_t streak; /* Appends without a pause. */
    int64_t began_ms;
    struct shard_timer timer;
    struct io_op op;
    struct arena scratch;
    struct registry_decision decision; /* In `scratch`. */
    struct store_position decided_at;
    struct buf *batch;
    int64_t wall_ms;
    struct partition_writer client;
};

/* The search for another registry's group, one coordinator after the other. */
struct store_others {
    struct rpc_call rpc;
    struct list_groups_request request;
    struct view states[3];
    struct rpc_target asked;
};

struct registry_store {
    struct node *node;
    struct view topic;
    char default_level[32]; /* In quotes. */
    enum { STORE_OPEN, STORE_STARTED, STORE_STOPPED } state;
    struct store_reader reader;
    struct store_writer writer;
    struct store_others others;
    struct say_limit ignored_group_log;
    struct registry_listener listener;
    struct registry_watcher *watcher; /* May be NULL. */
    struct registry_stats stats;
    _Atomic uint64_t requests, server_errors, stale_responses;

    /* The jobs'. */
    pthread_rwlock_t lock; /* For `image` and `position`. */
    struct registry_image image;
    _Atomic uint64_t image_sequence; /* A copy, for threads that must not take the lock. */
    struct image_memory image_memory;
    uint64_t image_max_bytes; /* No record is applied beyond this. */
    struct store_position position;
    struct store_attempt attempt;
};

static inline uint64_t store_hash(uint64_t hash, struct view key, struct view value)
{
    return map_hash(map_hash(hash, key) + value.null, value);
}

/* ---- store.c */

/* Ends an operation. `problem` (a literal) follows the topic's name in the message. */
void store_fail(struct registry_operation *operation,
                enum registry_error error,
                const char *problem);
void store_finish(struct registry_operation *operation);

/* What a Kafka error code means for the topic and what to do about it, as a literal. `*final`
 * tells whether only an operator can end it. */
const char *store_explain(int16_t error, bool *final);

/* ---- store_reader.c */
void store_reader_init(struct registry_store *store);
/* Requests a sync that starts after this call, and returns its number. */
uint64_t store_reader_sync(struct registry_store *store);

/* ---- store_load.c: the job. Returns an enum store_load_result. */
int64_t store_load_run(struct io *io, void *argument);

/* ---- store_writer.c */
void store_writer_init(struct registry_store *store);
void store_writer_next(struct registry_store *store); /* The queue has grown. */
/* A sync has completed (NULL), or has failed with a final problem. */
void store_writer_synced(struct registry_store *store, const char *problem);
/* Fail the current operation: it has timed out, or the store has stopped. */
void store_writer_abandon(struct registry_store *store);
/* The result of store_others_check(). `group` is that of an active registry, or null. */
void store_writer_checked(struct registry_store *store, enum kafka_error error, struct view group);

/* ---- store_others.c. May call store_writer_checked() inside. */
void store_others_check(struct registry_store *store);
