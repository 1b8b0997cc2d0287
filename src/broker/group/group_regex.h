/* group_regex.h - subscriptions by regular expression: validation, and matching with topics.
 *
 * When a heartbeat finds the group due (at most every ten seconds), the names of the topics that
 * its sender may describe are copied and matched. The result is a step of its own; members see it
 * at their next heartbeat. Cheap work runs at once, everything else on a compute thread.
 *
 * Thread: the shard's. */
#pragma once

#include "broker/coordinator/coordinator.h"

/* The work of one shard. */
struct group_regexes {
    struct node *node;
    struct list jobs;     /* Resolutions in progress. */
    uint32_t validations; /* In flight. */
    int64_t offloaded_ms; /* When the last job for a compute thread started. */
};

void group_regexes_init(struct group_regexes *regexes, struct node *node);

/* Whether nothing is in flight. */
bool group_regexes_idle(const struct group_regexes *regexes);

/* Validate the expression of a ConsumerGroupHeartbeat. `done` is called once, possibly inside this
 * call, with the error message (in the request's arena) or the null view. If memory runs out, the
 * request is closed instead. */
void group_regex_validate(struct request *request,
                          void (*done)(struct request *request, struct view error));

/* The request's step is committed: match the group's expressions if they are due. `fresh`: the
 * request brought a new one. If that cannot be done now, a later heartbeat does it. O(topics) when
 * due, else O(1). */
void group_regex_resolve(struct request *request,
                         struct coordinator_part *part,
                         struct step *step,
                         bool fresh);
