/* consumer_internal.h - consumer groups, for this folder, conversion and dispatch. Failure is
 * reported in arena->failed, as in engine_internal.h; so is every false that means "no memory". */
#pragma once

#include "core/consumer_group/consumer_group.h"
#include "core/group_assignment/engine_internal.h"
#include "gen/consumer_group_member_metadata_value.h"

/* Its topic names are sorted. A null or empty regular expression is none. */
typedef struct consumer_group_member_metadata_value consumer_metadata;

enum consumer_state : int8_t {
    CONSUMER_STABLE = 0,
    CONSUMER_UNREVOKED = 1,
    CONSUMER_UNRELEASED = 2,
    CONSUMER_UNKNOWN = 127
};

/* A member's current assignment. */
struct consumer_current {
    int32_t epoch;
    int32_t previous;
    enum consumer_state state;
    struct partition_set assigned;
    struct partition_set pending; /* Pending revocation. */
};

struct consumer_member {
    struct engine_member engine; /* It stores only the member metadata record. */
    struct consumer_current current;
    struct group_timer join, sync; /* Replace the rebalance timer, with the classic protocol. */
    /* Not logged. Where its last response went, if that told it of a new assignment; else 0. */
    uint64_t told_connection_id;
};

/* A member's target assignment, or a resolved regular expression. A compacted log can have a target
 * before its member. The key follows the struct. */
struct consumer_entry {
    struct map_node node;
    struct list link;
    struct partition_set target;
    struct engine_record regex;
};

struct consumer_table {
    struct map map; /* Of struct consumer_entry. */
    struct list list;
};

struct consumer_group {
    struct engine_group engine;
    struct consumer_table targets, regexes;
    struct map owners; /* See consumer_owners_count(). */
    /* Not logged. */
    int64_t regex_ms;     /* When the expressions were last matched; INT64_MIN: never. */
    uint32_t regex_users; /* Members that have an expression. */
    bool regex_open;      /* One of the expressions is not resolved yet. */
    uint64_t regex_begun; /* groups->topics_version at regex_ms. */
    uint64_t regex_seen;  /* The same, of the newest result. */
};

/* Provided by core/group_conversion. */
struct group_conversion {
    /* Add the records that turn a classic group into a consumer group, and apply them to the empty
     * `draft`. False: it cannot be converted, or there is no memory. */
    bool (*upgrade)(const struct group *classic, struct step *step, struct consumer_group *draft);
    /* If the members that stay are to become a classic group, add those records and return true. */
    bool (*downgrade)(struct consumer_group *group,
                      struct step *step,
                      const struct engine_leaving *leaving);
};

extern const struct engine_type consumer_group_type;

/* These two accept NULL. */
static inline struct consumer_group *consumer_group_of(const struct engine_group *group)
{
    assert(group == NULL || group->type == &consumer_group_type);
    return (struct consumer_group *)(uintptr_t)group;
}

static inline struct consumer_member *consumer_member_of(const struct engine_member *member)
{
    return (struct consumer_member *)(uintptr_t)member;
}

static inline struct consumer_group *consumer_group_find(const struct groups *groups,
                                                         struct view id)
{
    return consumer_group_of(engine_group_find(groups, &consumer_group_type, id));
}

static inline const consumer_metadata *consumer_metadata_of(const struct engine_member *member)
{
    return engine_record_of_member(member, ENGINE_MEMBER);
}

static inline struct consumer_entry *consumer_entry(const struct consumer_table *table,
                                                    struct view key)
{
    struct map_node *node = key.null ? NULL : map_find(&table->map, key);
    return node == NULL ? NULL : container_of(node, struct consumer_entry, node);
}

/* ---- consumer_group.c */
/* Empty if the member has none. */
const struct partition_set *consumer_target(const struct consumer_group *group, struct view member);
/* The group's own setting, or the broker's, within the bounds. */
int64_t consumer_interval_ms(const struct group *group,
                             struct view name,
                             const struct consumer_group_interval *of);
/* Is there no room for this member, whose instance id may be null? */
bool consumer_group_is_full(const struct group *group, struct view id, struct view instance);
/* Add the records that remove members, or that convert the rest to a classic group. */
void consumer_group_remove(struct consumer_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving);

/* ---- consumer_record.c */
void consumer_record_put_current(const struct engine_group *group,
                                 struct step *step,
                                 struct view member,
                                 const struct consumer_current *current);
void consumer_record_put_target(const struct engine_group *group,
                                struct step *step,
                                struct view member,
                                const struct partition_set *target);
/* Tombstones for everything but the offsets. */
void consumer_record_delete_group(const struct consumer_group *group, struct step *step);
enum groups_result consumer_record_apply(const struct engine_change *c);
void consumer_record_read_member(struct engine_member *member);
void consumer_record_release_member(struct engine_member *member);
void consumer_record_free_table(struct consumer_table *table);

/* ---- consumer_owners.c */
/* How many members have the partition assigned or pending revocation. */
uint32_t consumer_owners_count(const struct consumer_group *group,
                               struct uuid topic,
                               int32_t partition);
/* False: no memory. */
MUST_USE bool consumer_owners_add(struct consumer_group *group, const struct consumer_current *of);
void consumer_owners_remove(struct consumer_group *group, const struct consumer_current *of);
void consumer_owners_free(struct consumer_group *group);

/* ---- consumer_regex.c */
struct consumer_names {
    const struct view *items;
    uint32_t count;
};
/* The sorted topics that an expression has matched; none if it is not resolved. */
struct consumer_names consumer_regex_topics(const struct consumer_group *group, struct view regex);
/* Does a member that is not leaving have this expression? */
bool consumer_regex_is_used(const struct consumer_group *group,
                            struct view regex,
                            const struct engine_leaving *leaving);
/* As in Kafka, a group without a resolved expression does not wait before its next resolution. */
void consumer_regex_end_pause(struct consumer_group *group);

/* ---- consumer_topics.c: the subscriptions as they will be after a step */
/* What a step changes. Zeroed: nothing. */
struct consumer_edit {
    const consumer_metadata *metadata; /* Of a member that is new or changed, */
    struct view id;                    /* with this id, */
    struct engine_leaving leaving;     /* which replaces the one of these if there is one. */
    const struct consumer_group_matched *matched; /* Newly resolved expressions. */
    uint32_t matched_count;
};
struct consumer_subscriber {
    struct view id;
    struct view target_of; /* The id that its previous target is stored under. */
    const consumer_metadata *metadata;
};
struct consumer_roster {
    struct consumer_subscriber *members; /* In the order of joining; the edited one is last. */
    uint32_t count;
};
MUST_USE bool consumer_topics_roster(const struct consumer_group *group,
                                     struct arena *arena,
                                     const struct consumer_edit *edit,
                                     struct consumer_roster *out);
/* The existing topics that the roster's members subscribe to. */
MUST_USE bool consumer_topics_of(const struct consumer_group *group,
                                 struct arena *arena,
                                 const struct consumer_edit *edit,
                                 const struct consumer_roster *roster,
                                 struct engine_topics *out);
/* The group's metadata hash after the edit, computed from all subscriptions. */
int64_t consumer_topics_hash(const struct consumer_group *group,
                             struct arena *arena,
                             const struct consumer_edit *edit);
/* Is the stored hash certain to be valid after the edit? It looks at a few members only. */
bool consumer_topics_unchanged(const struct consumer_group *group,
                               const struct consumer_edit *edit);
bool consumer_topics_same_names(const consumer_metadata *a, const consumer_metadata *b);
/* By name or by its resolved expression. O(log topics). */
bool consumer_topics_include(const struct consumer_group *group,
                             const consumer_metadata *metadata,
                             struct view topic);
/* A member shortly before `at` with the same subscription; `at` if there is none. */
uint32_t consumer_topics_same_subscriber(const struct consumer_roster *roster, uint32_t at);

/* ---- the stages, for ConsumerGroupHeartbeat and for a classic JoinGroup */
enum consumer_reconciled { CONSUMER_UNCHANGED, CONSUMER_CHANGED, CONSUMER_FENCED };

struct consumer_update {
    /* The caller sets its groups, step, group (perhaps a draft), member (NULL: new), ids and
     * arrived_ms, */
    struct engine_heartbeat h;
    struct engine_member *replaced;    /* and the static member whose place it takes, or NULL. */
    consumer_metadata metadata;        /* The caller edits it after consumer_update_begin(). */
    const struct partition_set *owned; /* As the request reports; NULL: it does not. */
    struct partition_set reported;     /* Room for that. */
    bool upgraded;                     /* The step converts the group from a classic one. */
    /* What the stages pass on. */
    const consumer_metadata *old_metadata;
    struct consumer_edit edit;
    struct consumer_roster roster; /* Built on demand: an ordinary heartbeat is O(1). */
    struct engine_topics topics;   /* Those of the roster, if `refreshed`. */
    bool refreshed, subscription_changed;
    int32_t target_epoch;
    struct partition_set target;
    struct consumer_current current, next;
    enum consumer_reconciled reconciled;
    uint64_t told_connection_id; /* For the member. */
};

/* The state of a consumer_update that is not logged, and changes once its records are applied. */
struct consumer_followup {
    struct group_followup base;
    struct groups *groups;
    struct view group_id, member_id;
    int64_t contact_ms;
    uint64_t topics_checked; /* 0: they were not. */
    uint64_t told_connection_id;
    enum consumer_reconciled reconciled;
    struct group_wait *wait; /* For base.failed, if the caller sets it. */
};

/* ---- consumer_update.c */
/* Start from the stored metadata and assignment of the member, with this client. */
void consumer_update_begin(struct consumer_update *u,
                           struct view client_id,
                           struct view client_host);
void consumer_update_stage(struct engine_heartbeat *h);
/* After engine_heartbeat_run() and everything else that can fail: set the member's timers, through
 * a struct consumer_followup if the step has records. */
void consumer_update_finish(struct consumer_update *u);
/* NULL: no memory. */
struct consumer_roster *consumer_update_roster(struct consumer_update *u);

/* ---- consumer_target.c */
void consumer_target_stage(struct engine_heartbeat *h);
/* The assignor that most members ask for, else the first that is configured. */
struct view consumer_target_assignor(const struct groups *groups,
                                     const struct consumer_roster *roster);

/* ---- consumer_reconcile.c */
void consumer_reconcile_stage(struct engine_heartbeat *h);
