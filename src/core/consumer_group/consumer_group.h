/* consumer_group.h - consumer groups (KIP-848), a type of core/group_assignment.
 *
 * A partition has one owner at a time: it is free for another member only when no member has it
 * assigned or pending revocation. The states of a member (consumer_reconcile.c):
 *
 *   STABLE      owns its target                   -> UNREVOKED   the target takes partitions away
 *                                                 -> UNRELEASED  others own part of its target
 *   UNREVOKED   must revoke partitions first      -> STABLE, UNRELEASED  it stops reporting them
 *   UNRELEASED  waits for others to revoke        -> STABLE      all are free
 *                                                 -> UNREVOKED   a new target
 *
 * Pure. Topics come from the metadata image of groups_configure(). */
#pragma once

#include "core/group/group.h"

struct consumer_group_heartbeat_request;
struct consumer_group_heartbeat_response;
struct consumer_group_describe_response_described_group;

struct consumer_group_heartbeat {
    const struct consumer_group_heartbeat_request *request;
    struct view client_id;   /* Of the request's header. */
    struct view client_host; /* "/127.0.0.1" */
    struct view regex_fault; /* Why the request's regular expression is invalid, or null. */
    int64_t arrived_ms;
};

/* ConsumerGroupHeartbeat 0-1. `out` is complete at return, including any error, and points into the
 * step's arena. STEP_E_MEMORY: nothing has changed. */
MUST_USE enum step_result consumer_group_heartbeat(struct groups *groups,
                                                   struct step *step,
                                                   const struct consumer_group_heartbeat *in,
                                                   struct consumer_group_heartbeat_response *out);

bool consumer_group_exists(const struct groups *groups, struct view id);

/* Describe out->group_id, except for the authorized operations, in `arena`. False: no memory. */
MUST_USE bool consumer_group_describe(const struct groups *groups,
                                      struct arena *arena,
                                      struct consumer_group_describe_response_described_group *out);

/* ---- regular expressions, which the caller validates and matches ----------------------------- */

/* Does a member of the group use this expression, so that it is known to be valid? */
bool consumer_group_regex_known(const struct groups *groups, struct view id, struct view regex);

/* The `*count` expressions that are due to be matched with the topics, in the step's arena. They
 * are then no longer due. NULL: none, or no memory. `fresh`: the request has brought a new one. */
const struct view *consumer_group_regex_due(struct groups *groups,
                                            struct step *step,
                                            struct view id,
                                            bool fresh,
                                            uint32_t *count);

/* What was just returned cannot be matched now. It is due again at the next heartbeat. */
void consumer_group_regex_postpone(struct groups *groups, struct view id);

struct consumer_group_matched {
    struct view regex;
    const struct view *topics; /* Sorted. */
    uint32_t topic_count;
    int64_t version; /* Of the image: an offset in the metadata log. */
};

/* Add the records of the result, with a new group epoch if it differs from the previous one. */
MUST_USE enum step_result consumer_group_resolved(struct groups *groups,
                                                  struct step *step,
                                                  struct view id,
                                                  const struct consumer_group_matched *matched,
                                                  uint32_t count);
