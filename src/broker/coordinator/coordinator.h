/* coordinator.h - the coordinator runtime: one state machine for each partition of an internal
 * topic that this shard leads. It loads the log into the machine, appends the records of each step
 * (core/step.h), defers responses until they are committed, and unloads when leadership ends. A
 * `struct coordinator_type` supplies the topic and the machine. README.md has the states.
 *
 * A shard may have several coordinators; functions that take only the node act on all of them.
 *
 * Thread: the shard's. */
#pragma once

#include "core/step.h"
#include "gen/errors.h"
#include "net/request.h"
#include "sys/say.h"

struct node;
struct image_change;
struct replica;
struct coordinator;
struct coordinator_part; /* One partition. The pointer is valid until coordinator_close(). */

/* ---- what a coordinator supplies ------------------------------------------------------------- */

/* An internal topic, and the names of the broker settings it is created with. */
struct coordinator_topic {
    const char *name;
    const char *partitions_setting;
    const char *replication_factor_setting;
    const char *segment_bytes_setting;
    const char *min_isr_setting;     /* NULL: the broker's default applies. */
    const char *const (*configs)[2]; /* Further names and values, up to a NULL name; or NULL. */
};

/* A record of the log. The views are valid during the call. */
struct coordinator_record {
    int64_t offset;
    int64_t producer_id; /* Of a transactional batch, else -1. */
    struct view key, value;
};

/* Operations that return an int return 0, -ENOMEM (the partition is reloaded) or, from `load`,
 * -EBADMSG (it fails). Each call does a bounded amount of work. */
struct coordinator_type {
    struct coordinator_topic topic;
    const char *commit_timeout_setting;
    const char *load_buffer_setting;
    enum say_area logger;
    size_t shared_bytes; /* Of coordinator_shared(). */

    /* An empty machine; NULL: out of memory. If `part` is NULL, the machine only checks a client's
     * records, and gets no calls but `load` and `unload`. */
    void *(*create)(struct node *node, struct coordinator_part *part);
    /* Replay a record or a transaction marker, in log order. `scratch` lasts for the call. An
     * active machine gets its transactional records and their markers this way too. `marker` may be
     * NULL. */
    int (*load)(void *machine, struct arena *scratch, const struct coordinator_record *record);
    int (*marker)(void *machine, int64_t producer_id, bool committed);
    /* The step's records were appended from `offset` on. */
    int (*apply)(void *machine, const struct step *step, int64_t offset);
    /* When to call `tick`, by the input-time watermark; INT64_MAX: never. */
    int64_t (*deadline_ms)(void *machine);
    /* Handle one deadline; the step is then committed. False: none was due. */
    bool (*tick)(void *machine, struct step *step);
    /* End waiting requests and free the machine, which may be partly loaded. Called until it
     * returns true, and nothing else is called in between. */
    bool (*unload)(void *machine);

    /* The rest may be NULL. */

    /* The log was replayed. Called until it returns true; it adds no records. */
    bool (*loaded)(void *machine, const struct step *step);
    /* After every commit, with its result: on an error, undo what the step changed. */
    void (*step_ended)(void *machine, const struct step *step, enum kafka_error error);
    /* One step of background work, see coordinator_maintain(). */
    enum step_result (*maintain)(void *machine, struct step *step);
    /* False: no machine needs metadata_changed for this change. */
    bool (*metadata_relevant)(const struct image_change *change);
    /* The metadata image changed; also while loading. It must not commit. */
    void (*metadata_changed)(void *machine, const struct image_change *change);
    /* End what the shared state waits for, see coordinator_stop(). May be called repeatedly. */
    void (*stop)(void *shared);
    /* Whether the shared state has nothing in flight, see coordinator_idle(). */
    bool (*idle)(const void *shared);
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

/* Add a coordinator to an open shard. `type` is borrowed until the close. 0 or -ENOMEM. */
MUST_USE int coordinator_open(struct node *node, const struct coordinator_type *type);

/* Unload everything. Deferred responses get NOT_COORDINATOR, later requests
 * COORDINATOR_NOT_AVAILABLE. Run the event loop until coordinator_idle(). */
void coordinator_stop(struct node *node);

/* After coordinator_stop(): true once no read or job is in flight. True if none was opened. */
bool coordinator_idle(const struct node *node);

/* Free the stopped, idle coordinators. */
void coordinator_close(struct node *node);

/* The metadata image changed. */
void coordinator_follow(struct node *node, const struct image_change *change);

/* Is the topic among the last 1,024 whose deletion this process has applied, also at startup? A
 * machine that was not loaded then can catch up. That the image lacks a topic proves nothing: the
 * metadata may be an older, restored copy. */
bool coordinator_saw_deletion(const struct node *node, struct uuid topic_id);

/* Call at the end of each iteration: loading starts when the broker is registered. */
void coordinator_turn(struct node *node);

/* ---- lookup ---------------------------------------------------------------------------------- */

/* The description of a topic that a coordinator stores its state in (static); else NULL. */
const struct coordinator_topic *coordinator_topic_find(const struct node *node, struct view name);

/* The shard's coordinator of this type, or NULL. */
struct coordinator *coordinator_of(const struct node *node, const struct coordinator_type *type);

/* State that the type keeps for the whole shard: zeroed at the open, freed at the close. */
void *coordinator_shared(struct coordinator *coordinator);

/* The partition of a key, and its coordinator_status(). `coordinator` may be NULL. */
MUST_USE enum kafka_error coordinator_find(struct coordinator *coordinator,
                                           struct view key,
                                           struct coordinator_part **out);

/* A partition by index, in any state; NULL past the last one. */
struct coordinator_part *coordinator_at(struct coordinator *coordinator, uint32_t index);
struct node *coordinator_node(const struct coordinator_part *part);

/* NONE if it is active; else COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR or, when the node is
 * stopping or the log waits for healing, COORDINATOR_NOT_AVAILABLE. */
MUST_USE enum kafka_error coordinator_status(const struct coordinator_part *part);

/* Changes whenever the partition stops being active. Work that spans iterations saves it, and may
 * use the machine only while it is the same. */
uint64_t coordinator_generation(const struct coordinator_part *part);

/* The machine of an active partition. */
void *coordinator_machine(struct coordinator_part *part);

/* The replica of an active partition, valid until control returns to the event loop. */
struct replica *coordinator_replica(const struct coordinator_part *part);

/* The coordinator epoch of an active partition: its leader epoch. */
int32_t coordinator_epoch(const struct coordinator_part *part);

/* ---- memory ---------------------------------------------------------------------------------- */

/* The memory for a state machine's state. It is a counted part of the node's, for all shards. */
struct mem *coordinator_mem(struct node *node);

enum coordinator_growth {
    COORDINATOR_NEW_ID,     /* A group or a transactional id. These are refused first. */
    COORDINATOR_NEW_MEMBER, /* Of a group that exists. */
};

/* Whether a client may create such state now. If not, this logs a warning, and the request is to
 * get COORDINATOR_NOT_AVAILABLE. Loading and the requests of existing members never ask. */
MUST_USE bool coordinator_may_grow(struct node *node, enum coordinator_growth growth);

/* ---- records from clients -------------------------------------------------------------------- */

/* Whether a coordinator could load a batch that a client wants to append to its topic. The batch
 * has magic 2 and a valid header. The work is bounded by the topic's max.message.bytes. Returns 0,
 * -ENOMEM, or -EBADMSG with a static text in `*problem`. */
MUST_USE int coordinator_check_batch(struct replica *replica,
                                     struct view batch,
                                     const char **problem);

/* ---- transaction markers --------------------------------------------------------------------- */

/* False: the partition belongs to a coordinator that is not active, and would miss a marker. */
bool coordinator_accepts_marker(struct node *node, struct view topic, int32_t partition);

/* An accepted marker was appended to the partition. Its coordinator, if any, applies it. */
void coordinator_marker_appended(struct replica *replica, int64_t producer_id, bool committed);

/* ---- steps of an active partition ------------------------------------------------------------ */

/* Begin a step in the request's arena. If `request` is NULL, the step's memory lasts until the next
 * such step of this coordinator. */
void coordinator_step(struct coordinator_part *part, struct step *step, struct request *request);

/* Append the step's records as one batch and apply them. NONE, or the error for the client:
 * COORDINATOR_NOT_AVAILABLE (too few in-sync replicas, a shortage), NOT_COORDINATOR or
 * UNKNOWN_SERVER_ERROR (the batch is too large). After an error the partition may be inactive. */
MUST_USE enum kafka_error coordinator_commit(struct coordinator_part *part,
                                             const struct step *step);

/* The same in a producer's transaction. It can also return INVALID_PRODUCER_EPOCH. */
MUST_USE enum kafka_error coordinator_commit_transactional(struct coordinator_part *part,
                                                           const struct step *step,
                                                           int64_t producer_id,
                                                           int16_t producer_epoch);

/* The machine set a deadline outside a step. */
void coordinator_deadline_changed(struct coordinator_part *part);

/* Run `maintain` in slices until it returns STEP_DONE, retrying failures with a backoff. On a
 * loading partition it starts after the load. */
void coordinator_maintain(struct coordinator_part *part);

/* A response that waits until the high watermark has passed everything appended so far, so that no
 * client sees state that a crash could undo. The caller owns it. `done` is called once, possibly
 * inside coordinator_hold(): NONE, COORDINATOR_NOT_AVAILABLE (commit timeout) or NOT_COORDINATOR.
 */
struct coordinator_hold {
    struct list link;
    int64_t offset;
    int64_t until_ms;
    uint64_t barrier;        /* Of coordinator_confirm(), */
    enum kafka_error result; /* and its argument. */
    void (*done)(struct coordinator_hold *hold, enum kafka_error error);
    /* If set, gets request_applied() when the hold begins: `done` changes no more state. */
    struct request *applies;
};
void coordinator_hold(struct coordinator_part *part, struct coordinator_hold *hold);

/* The same for a final refusal, or a confirmation that has written nothing. It also waits for a
 * leadership barrier (core/replication/partition.h), because a successor might have decided
 * otherwise. `done` gets `result` instead of NONE. */
void coordinator_confirm(struct coordinator_part *part,
                         struct coordinator_hold *hold,
                         enum kafka_error result);
