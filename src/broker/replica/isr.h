/* isr.h - a leader's AlterPartition requests: ISR changes, and the end of leader recovery
 * (KIP-704).
 *
 * Each shard has at most one request in flight, which carries all partitions that are due.
 * Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "sys/say.h"

struct image_partition;
struct node;
struct replica;

struct isr_changes {
    struct list due;     /* Replicas for the next request. */
    struct list watched; /* Replicas with a follower that is behind. */
    int64_t check_ms;    /* When `watched` is checked next. */
    int64_t send_ms;     /* No request is sent earlier. */
    int64_t backoff_ms;
    bool in_flight;
    bool epochs_stay; /* The controller has ignored a request to raise a leader epoch. */
    struct say_limit change_lines, error_lines;
    uint64_t shrinks, expands, failures; /* Of partitions, since startup. */
};

void isr_init(struct isr_changes *changes);

/* The state of a replica that leads has changed. O(its replicas). */
void isr_schedule(struct replica *replica);

/* The replica's log needs no more recovery: report that if it leads and is RECOVERING. */
void isr_note_recovered(struct replica *replica);

/* Whether the replica must take no role, because its log has a later leader epoch than the
 * metadata. It then asks the controller to raise that (core/replication/least_epoch.h). */
bool isr_await_epoch(struct replica *replica);

/* Log and count how `state` changes the ISR of a replica that leads, before it is applied. */
void isr_report(struct replica *replica, const struct image_partition *state);

/* Check for lag and send what is due. Returns when to be called next, on the monotonic clock. */
int64_t isr_turn(struct node *node);
