/* cluster_stop.h - whether a node may be stopped, and which topics can spare no broker.
 *
 * A node may be stopped if, without it, the quorum has a majority and every partition with a
 * replica on it accepts writes with acks=all. Whatever could not be seen is an obstacle too, and so
 * is a TLS store with which the node could not start again.
 *
 * It is a part of cluster_health.h, and uses what that check has observed. */
#pragma once

#include "admin/talk.h"
#include "text/json_writer.h"

struct health;

/* In the order in which obstacles are listed. */
enum stop_effect {
    STOP_UNKNOWN,
    STOP_QUORUM_OFFLINE,
    STOP_OFFLINE,
    STOP_NO_WRITES,
    STOP_NO_RESTART,
    STOP_EFFECTS
};

/* The partitions of one topic that share an effect and a cause, or the whole cluster. The texts are
 * in the talk's arena. */
struct stop_obstacle {
    struct stop_obstacle *next;
    struct view topic; /* Null: the cluster. */
    int32_t *partitions;
    int32_t partition_count;
    struct view text, advice;
    struct view commands[2]; /* That carry out the advice, in this order. Empty: unused. */
};

struct cluster_stop {
    int32_t node; /* -1: the check is about no node. */
    struct stop_obstacle *first[STOP_EFFECTS], *last[STOP_EFFECTS];
    int count;     /* 0: the node may be stopped. */
    bool may_pass; /* An obstacle may end without a command. */
};

/* Whether writes with acks=all continue while any one of a partition's replicas is away. */
static inline bool cluster_stop_can_spare(int64_t replicas, int64_t min_isr)
{
    return replicas > MAX(min_isr, 1);
}

/* What lets a topic that cannot spare a broker do so. */
struct stop_remedy {
    int32_t replicas; /* The new replication factor; 0: it stays. */
    int32_t min_isr;  /* A lower value, because the cluster has too few brokers; 0: it stays. */
};

/* `brokers` is at least 2. */
struct stop_remedy cluster_stop_remedy(int32_t replicas, int32_t min_isr, int32_t brokers);

/* Finds the obstacles for `health->stop.node`, after all other checks. */
void cluster_stop_examine(struct health *health);

/* Adds the obstacle that what the check has seen may be out of date. */
void cluster_stop_add_unconfirmed(struct health *health, const char *reason);

/* Sets `health->fragile_topics`, and notes them. A cluster with one broker has none. */
void cluster_stop_note_topics(struct health *health);

/* Writes the object `without`. */
void cluster_stop_put_json(struct json_writer *w, const struct cluster_stop *stop);
