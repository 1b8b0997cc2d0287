/* fetches.h - one shard's state for Fetch.
 *
 * Memory: the node's. Thread: the shard's. */
#pragma once

#include "broker/broker.h"
#include "broker/fetch/fetch_session.h"

#define FETCHES_RACK_SELECTOR "org.apache.kafka.common.replica.RackAwareReplicaSelector"

struct fetches {
    struct fetch_sessions sessions;
    struct setting_number max_bytes; /* fetch.max.bytes */
    uint32_t acl_changes;            /* Counted so that idle partitions are authorized again. */
    bool rack_aware;                 /* replica.selector.class */
    struct list due;                 /* Parked fetches whose partitions have changed. */
};

/* Needs node->image. The caller owns the result and stores it in node->fetches. NULL: no memory. */
MUST_USE struct fetches *fetches_new(struct node *node);

/* All requests must have ended. Accepts NULL. */
void fetches_free(struct node *node, struct fetches *fetches);

/* At shutdown: sessions stop watching replicas. */
void fetches_stop(struct node *node);

/* Whether fetches_resume() has work; the event loop must not sleep then. */
bool fetches_due(const struct node *node);

/* Read again for the parked fetches that were woken. Call at the end of an event-loop iteration. */
void fetches_resume(struct node *node);
