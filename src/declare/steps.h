/* steps.h - planning and executing each kind of resource. Private to this folder. A step that fails
 * reports why, and sets the plan's `result`. */
#pragma once

#include "admin/resources/topics.h"
#include "admin/resources/users.h"
#include "declare/plan.h"
#include "declare/support.h"
#include "serde/registry.h"

enum planned_state {
    PLANNED_EXISTING,
    PLANNED_MISSING,
    PLANNED_CREATED,   /* By this plan. */
    PLANNED_UNTOUCHED, /* Internal, mirrored or being restored. */
};

struct planned_topic {
    enum planned_state state;
    int32_t partitions;    /* After the plan. Below 1: unknown. */
    declare_pairs configs; /* With first records: those in effect after the plan. */
};

/* ---- plan.c ---- */

#define DECLARE_NO_PLACE ((struct declare_place){NULL, 0})

static inline bool declare_is_ok(const struct declare_plan *plan)
{
    return plan->result == DECLARE_OK;
}

static inline bool declare_updates(const struct declare_plan *plan)
{
    return plan->options.mode == DECLARE_UPDATE;
}

static inline bool declare_skips(const struct declare_plan *plan, enum declare_kind kind)
{
    return (plan->options.skipped & 1U << kind) != 0;
}

static inline void declare_note_difference(const struct declare_plan *plan,
                                           struct declare_place place)
{
    if (plan->options.difference != NULL && declare_is_ok(plan)) *plan->options.difference = place;
}

/* The result is valid until the next call. Properties go to the last change. */
struct declare_change *declare_add_change(struct declare_plan *plan,
                                          enum declare_kind kind,
                                          enum declare_action action,
                                          struct view name);
void declare_add_property(struct declare_plan *plan,
                          struct view name,
                          struct view from,
                          struct view to);
struct view declare_number(struct declare_plan *plan, double number);

PRINTF(4, 5)
void declare_stop(struct declare_plan *plan,
                  enum declare_result result,
                  struct declare_place place,
                  const char *format,
                  ...);
PRINTF(2, 3) void declare_hint(struct declare_plan *plan, const char *format, ...);
PRINTF(3, 4)
void declare_notice(struct declare_plan *plan, struct declare_place place, const char *format, ...);

/* For an admin task, which has reported a missing response itself. */
static inline bool declare_responded(struct declare_plan *plan, bool responded)
{
    if (!responded && declare_is_ok(plan)) plan->result = DECLARE_UNAVAILABLE;
    return responded;
}

/* Whether the broker's error code is none. `message` is the broker's, and may be empty. */
bool declare_check(struct declare_plan *plan,
                   struct declare_place place,
                   struct view what,
                   int16_t error,
                   struct view message);

/* Call it for a deletion that may only be due to this empty input. It fails the plan, unless the
 * options allow that. */
void declare_refuse_empty(struct declare_plan *plan, const struct declare_gap *gap);

/* The same if any input of this kind is empty, or if `name` is within a prefix for which the files
 * declare nothing of this kind. `name` may be null. */
void declare_check_deletion(struct declare_plan *plan,
                            enum declare_gap_kind kind,
                            struct view name);

/* Pauses before the cluster is read again; `*retries` begins as 0. False: timed out. */
MUST_USE bool declare_pause(struct declare_plan *plan, uint32_t *retries, struct view awaited);

/* ---- cluster.c: reading a cluster, also for an export. A result is empty after a failure. ---- */

typedef DECLARE_LIST(struct view) declare_names;
typedef DECLARE_LIST(struct topics_result) declare_topic_results;
typedef DECLARE_LIST(struct declare_user) declare_users;
typedef DECLARE_LIST(struct declare_quota) declare_quotas;
typedef DECLARE_LIST(struct declare_acl) declare_acls;

MUST_USE bool declare_fetch_metadata(struct declare_plan *plan);
bool declare_check_topic(struct declare_plan *plan, const struct topics_result *result);

/* For topics in the metadata, in their order. Fails unless all is known of each. */
declare_topic_results declare_fetch_configs(struct declare_plan *plan, const declare_names *names);
const configs_entry *declare_find_config(const struct configs *configs, struct view name);
bool declare_is_override(const configs_entry *entry);
bool declare_has_value(const configs_entry *entry, struct view wanted); /* In plan_topics.c. */
bool declare_is_mirrored(const struct configs *configs);                /* Or is being restored. */

/* Also reads the reassignments, if there may be any and the login may list them. */
MUST_USE bool declare_fetch_replicas(struct declare_plan *plan);

/* After declare_fetch_replicas(). A partition counts as it will be after its reassignment. */
struct declare_replicas {
    int32_t lowest, highest;
    bool has_extra;    /* A reassignment has yet to remove a replica. */
    bool is_uncertain; /* Each partition may be in a reassignment that could not be listed. */
};
struct declare_replicas declare_count_replicas(const struct declare_plan *plan,
                                               const topic_metadata *topic);

/* Whether the plan fails without the permission to read, or only shows less. */
enum declare_need { DECLARE_REQUIRED, DECLARE_IF_ALLOWED };

/* Sorted. declare_fetch_acls() returns false if there is no authorizer, which is no failure. */
declare_users declare_fetch_users(struct declare_plan *plan);
declare_quotas declare_fetch_quotas(struct declare_plan *plan, enum declare_need need);
bool declare_fetch_acls(struct declare_plan *plan, enum declare_need need, declare_acls *out);

/* Sets the entity. False: a file cannot express it. A null name is the default. */
bool declare_take_entity_part(struct declare_quota *quota, struct view type, struct view name);

/* A request to the registry. Fails, with `subject` in the message, unless the status is 2xx or 404.
 */
struct serde_response declare_call_registry(struct declare_plan *plan,
                                            struct view subject,
                                            struct serde_request request);
void declare_fail_registry(struct declare_plan *plan,
                           struct view subject,
                           const struct serde_response *response);
/* The subject's own level, or NULL. */
const char *declare_fetch_compatibility(struct declare_plan *plan, struct view subject);

/* ---- a file for each kind ---- */

void declare_plan_topics(struct declare_plan *plan);
void declare_execute_topics(struct declare_plan *plan);
void declare_plan_schemas(struct declare_plan *plan);
void declare_execute_schemas(struct declare_plan *plan);
void declare_plan_records(struct declare_plan *plan);
void declare_execute_records(struct declare_plan *plan);
void declare_plan_users(struct declare_plan *plan);
void declare_execute_users(struct declare_plan *plan);
void declare_plan_quotas(struct declare_plan *plan);
void declare_execute_quotas(struct declare_plan *plan);
void declare_plan_acls(struct declare_plan *plan);
void declare_execute_acls(struct declare_plan *plan);

/* For encoding. Until it is registered, it has no id. The caller releases it. NULL: failed. */
struct serde_schema *declare_open_schema(struct declare_plan *plan,
                                         const struct declare_schema *schema);
