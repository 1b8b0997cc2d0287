/* plan.h - the two halves of declare_apply(), for a caller that shows the plan in between. All of a
 * plan is in the client's arena. */
#pragma once

#include "admin/tasks/retention_loss.h"
#include "declare/apply.h"

enum declare_action {
    DECLARE_CREATE,
    DECLARE_ALTER,
    DECLARE_UNSET,
    DECLARE_DELETE,
    DECLARE_KEEP, /* A difference that is only shown. */
    DECLARE_ACTIONS
};

struct declare_property {
    struct view name;
    struct view from, to; /* Null: not set. Never a password. */
};

struct declare_change {
    enum declare_kind kind;
    enum declare_action action;
    struct view name;
    DECLARE_LIST(struct declare_property) properties;
    const char *reason; /* Of DECLARE_KEEP. */
    /* Of the last change of a topic: what all of them do to its retention. Or NULL. */
    const struct retention_loss *retention;
    const void *item; /* Private. */
};

struct declare_plan {
    /* Set by the caller, and borrowed. The rest begins as zero. */
    struct talk *talk;
    const struct declaration *declaration;
    struct declare_options options;

    enum declare_result result;
    DECLARE_LIST(struct declare_change) changes;
    uint32_t counts[DECLARE_ACTIONS];
    uint32_t loss_count; /* Topics whose new configs would delete records. */

    /* Private. */
    struct arena *arena;
    bool is_verification; /* It only finds out whether the cluster shows executed changes. */
    uint32_t failures;
    struct planned_topic *topics; /* For each declared one. */
    int32_t *versions; /* For each declared schema. 0: not registered. -1: the latest is used. */
    struct topic_requests *topic_requests;
    /* Before and after the metadata was read. NULL: not needed, or unknown. */
    const struct list_partition_reassignments_response *reassignments[2];
    bool has_reported_empty;
};

/* Changes nothing, and lets the cluster validate what it can. Returns `result`; unless that is
 * DECLARE_OK, there is no plan. */
MUST_USE enum declare_result declare_make_plan(struct declare_plan *plan);

/* Stops at the first kind that fails. After DECLARE_OK, the client's broker shows all changes. */
MUST_USE enum declare_result declare_execute(struct declare_plan *plan);

static inline uint32_t declare_change_count(const struct declare_plan *plan)
{
    return plan->changes.count - plan->counts[DECLARE_KEEP];
}
