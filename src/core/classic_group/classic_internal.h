/* classic_internal.h - classic groups, for this folder, conversion and dispatch. */
#pragma once

#include "core/classic_group/classic_group.h"
#include "core/group/group_internal.h"
#include "gen/join_group_request.h"

#define CLASSIC_NEW_MEMBER_MS 300000 /* The session until a member's first JoinGroup response. */

enum classic_state {
    CLASSIC_EMPTY,
    CLASSIC_PREPARING,
    CLASSIC_COMPLETING,
    CLASSIC_STABLE,
    CLASSIC_DEAD
};

typedef struct join_group_request_join_group_request_protocol classic_protocol;

/* A member's protocols in the order of its preference, each name once. One block. */
struct classic_protocols {
    uint32_t size_bytes;
    uint32_t count;
    classic_protocol items[];
};

struct classic_member {
    struct group_member base; /* The bytes of its views follow this struct. */
    int32_t session_ms;
    uint32_t size_bytes;
    struct classic_protocols *protocols;
    struct view assignment;         /* A block of its own. */
    struct group_wait *join, *sync; /* The waiting requests, or NULL. */
    bool is_new;                    /* Until its first JoinGroup response. */
    bool sync_pending;              /* It has its JoinGroup response, and has not sent SyncGroup. */
};

/* A member id that was handed out and has not joined yet (KIP-394). */
struct pending_member {
    struct map_node by_id; /* The id follows this struct. */
    struct classic_group *group;
    struct group_timer timer;
    uint64_t connection_id;
};

struct classic_group {
    struct group base; /* Its epoch is the generation. */
    enum classic_state state, previous;
    int64_t state_wall_ms; /* When the state last changed; -1: unknown. */
    struct view protocol;  /* Null: none. A block of its own, like base.protocol_type. */
    struct classic_member *leader;
    struct map pending;
    struct list votes;        /* How many members support each protocol. */
    struct map votes_by_name; /* The same. Each member may add GROUP_PROTOCOLS_MAX names. */
    uint32_t joins;           /* Members with a waiting JoinGroup. */
    uint32_t syncs_pending;   /* Members with sync_pending. */
    struct group_timer join_timer, sync_timer;
    int32_t sync_generation;    /* What sync_timer was set for. */
    int32_t expired_timeout_ms; /* The rebalance timeout that members are being removed for. */
    int64_t initial_delay_ms;   /* Of the running join timer; -1: not the initial rebalance. */
    int64_t initial_left_ms;
    bool new_member_added; /* During the current initial delay. */
    bool downgraded;       /* Loaded from the record of a downgrade, so it must rebalance. */
};

/* Everything that a member is created from. The views are copied. */
struct classic_member_spec {
    struct view id, instance, client_id, client_host, assignment;
    const classic_protocol *protocols;
    uint32_t protocol_count;
    int32_t session_ms, rebalance_ms;
};

extern const struct group_type classic_group_type;

/* These two accept NULL. */
static inline struct classic_group *classic_group_of(const struct group *group)
{
    assert(group == NULL || group->type == &classic_group_type);
    return (struct classic_group *)(uintptr_t)group;
}

static inline struct classic_member *classic_member_of(const struct group_member *member)
{
    return (struct classic_member *)(uintptr_t)member;
}

static inline struct classic_member *classic_member_at(struct list *link)
{
    return container_of(link, struct classic_member, base.link);
}

static inline struct view classic_or_empty(struct view text)
{
    return text.null ? VIEW_EMPTY : text;
}

/* ---- the requests; see core/group_dispatch/group_dispatch.h */
MUST_USE enum step_result classic_group_join(struct groups *groups,
                                             struct step *step,
                                             const struct group_join *in,
                                             struct group_wait *wait);
MUST_USE enum step_result classic_group_sync(struct classic_group *group,
                                             struct step *step,
                                             const struct sync_group_request *in,
                                             struct group_wait *wait);
MUST_USE enum kafka_error classic_group_heartbeat(struct classic_group *group,
                                                  const struct group_heartbeat *in);
/* `out` lists the members that are to leave, and gets their errors. */
void classic_group_leave(struct classic_group *group,
                         struct step *step,
                         struct leave_group_response *out);

/* ---- classic_join.c */
/* The member that a JoinGroup request of this version describes. */
struct classic_member_spec classic_join_spec(const struct group_join *in,
                                             int16_t version,
                                             struct view id);

/* ---- classic_group.c */
void classic_set_state(struct classic_group *group, enum classic_state state);
/* Fail all waiting requests. */
void classic_fail_requests(struct classic_group *group, enum kafka_error error);
/* As group_identify(), and it notes the member's connection. */
MUST_USE enum kafka_error classic_identify(const struct classic_group *group,
                                           struct view id,
                                           struct view instance,
                                           struct classic_member **out);
/* From a downgrade until the next generation, a member keeps its epoch of the consumer group in
 * base.epoch. It still owns its partitions, and ILLEGAL_GENERATION would tell it that they are
 * lost. If that surprises Java's cooperative consumer while it rejoins, some get no new owner. */
bool classic_is_current(const struct classic_member *member, int32_t generation);

/* ---- classic_member.c */
/* Not in the group yet. NULL: no memory. */
MUST_USE struct classic_member *classic_member_new(struct classic_group *group,
                                                   const struct classic_member_spec *spec);
void classic_member_free(struct classic_member *member);
/* The member must have no waiting request. */
void classic_member_unlink(struct classic_member *member);
/* Link `fresh` in place of the static member `old`, also as the leader. `old` is not freed, and
 * keeps its waiting requests. False: no memory, and no change. */
MUST_USE bool classic_member_replace(struct classic_member *old, struct classic_member *fresh);
/* Create and link it. NULL: no memory. */
MUST_USE struct classic_member *classic_member_add(struct classic_group *group,
                                                   const struct classic_member_spec *spec);
/* Fail its waiting requests with UNKNOWN_MEMBER_ID, unlink it and free it. */
void classic_member_remove(struct classic_member *member, enum group_event_kind reason);
void classic_member_event(const struct classic_member *member, enum group_event_kind kind);
/* When its session was last renewed, on the clock of step->now_ms. */
int64_t classic_member_contact_ms(const struct classic_member *member);
/* Renew its session from the time of the step. */
void classic_member_renew(struct classic_member *member);
/* Set its waiting JoinGroup; NULL: none. */
void classic_member_set_join(struct classic_member *member, struct group_wait *wait);
void classic_member_synced(struct classic_member *member);
/* False: no memory, and no change. */
MUST_USE bool classic_member_set_protocols(struct classic_member *member,
                                           const struct join_group_request *in);
/* Its metadata for the group's protocol; empty if it has none. */
struct view classic_member_metadata(const struct classic_member *member);
bool classic_supports(const struct classic_group *group, const struct join_group_request *in);
/* The protocol that the members vote for; null: they have none in common. */
struct view classic_select_protocol(struct classic_group *group);
bool classic_subscribed(const struct group *base, struct view topic);
struct pending_member *classic_pending_find(const struct classic_group *group, struct view id);
void classic_pending_free(struct pending_member *pending);

/* ---- classic_rebalance.c. A function that takes a step adds a record if the group becomes empty.
 * The step may be NULL if the group keeps a member. */
extern const struct group_timer_type classic_join_timer, classic_sync_timer, classic_pending_timer;
void classic_prepare_rebalance(struct classic_group *group, struct step *step);
/* The members have changed: begin a rebalance, or complete the current one if all have joined. */
void classic_rebalance(struct classic_group *group, struct step *step);
/* Fail the waiting SyncGroup requests. The assignments stay: cooperative members still own them. */
void classic_abort_syncs(struct classic_group *group, enum kafka_error error);
bool classic_expire_member(struct group_member *member,
                           struct step *step,
                           enum group_event_kind reason);

/* ---- classic_groups_respond.c. Each queues `wait` for groups_answer(), and may replace an earlier
 * response that has not been taken. */
void classic_respond(struct groups *groups, struct group_wait *wait);
void classic_respond_join_error(struct groups *groups,
                                struct group_wait *wait,
                                enum kafka_error error,
                                struct view member_id);
void classic_respond_join(struct classic_member *member,
                          struct group_wait *wait,
                          bool with_members);
void classic_respond_sync_error(struct groups *groups,
                                struct group_wait *wait,
                                enum kafka_error error);
void classic_respond_sync(struct classic_member *member, struct group_wait *wait);

/* ---- classic_record.c */
/* Add the group's record, with the leader's `assignments` unless they are NULL. False: no memory.
 */
MUST_USE bool classic_record_put(const struct classic_group *group,
                                 struct step *step,
                                 const struct sync_group_request *assignments);
enum step_result classic_record_tombstone(const struct group *group, struct step *step);
/* Replace the group, of any type, by the record's. `converted` is groups->converted before it. */
MUST_USE enum groups_result classic_record_load(struct groups *groups,
                                                struct arena *arena,
                                                const struct step_record *record,
                                                uint64_t converted);
/* Apply a step's record. A value only records what the step or its follow-up does to the group. */
MUST_USE enum groups_result classic_record_apply(struct groups *groups,
                                                 struct arena *arena,
                                                 const struct step_record *record);
