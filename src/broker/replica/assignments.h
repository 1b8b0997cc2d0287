/* assignments.h - tells the controller the directories of directory.h (AssignReplicasToDirs).
 *
 * Each shard has at most one request in flight, and repeats what failed with a backoff.
 * Thread: the shard's. Memory: the node's. */
#pragma once

#include "base/list.h"

struct node;
struct replica;

/* Part of struct replica. */
struct assignment {
    struct list link;               /* In assignments.queue, or on itself. */
    int32_t next_resignation_epoch; /* It has resigned from all earlier leader epochs. */
    bool repeat;                    /* Send the directory even if the metadata has it. */
    bool leaves_lost; /* The image has LOST, but another directory has been sent since. */
    bool move_ready;  /* Its copy in another directory is complete, and appends wait. */
};

/* Part of struct replicas. */
struct assignments {
    struct list queue;
    bool in_flight;
    int64_t send_ms; /* No request is sent earlier. */
    int64_t backoff_ms;
};

void assignments_init(struct assignments *assignments);

/* Queue the replica if the metadata does not have the directory that it should. With `move_ready`,
 * logs_move_go() is called once it has, or when the request has failed. */
void assignments_update(struct replica *replica);

/* Send what is queued. Returns when to be called next, on the monotonic clock. */
int64_t assignments_turn(struct node *node);
