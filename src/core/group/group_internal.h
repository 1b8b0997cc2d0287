/* group_internal.h - the structs that every type of group builds on. Only for the group folders. */
#pragma once

#include "base/map.h"
#include "base/wheel.h"
#include "core/group/group_type.h"

struct group_timer_type {
    /* Up to when the input of the clients that the timer waits for has been handled. */
    int64_t (*watermark_ms)(struct group_timer *timer, const struct step *step);
    void (*expire)(struct group_timer *timer, struct step *step);
};

struct group_timer {
    struct wheel_entry entry;
    const struct group_timer_type *type;
    struct group_member *member;  /* Of a member's timer: whom it removes, */
    enum group_event_kind reason; /* and why. */
    int32_t postponed_ms;         /* How far `entry` is past the real deadline. */
};

/* The first field of each type's member. */
struct group_member {
    struct map_node by_id;
    struct list link;
    struct group *group;
    struct group_timer session;
    int64_t renewed_ms; /* The latest contact that has extended the session. */
    /* The last two that it used, newest first; 0: none. Some clients send JoinGroup and SyncGroup
     * on one connection and heartbeats on another. */
    uint64_t connections[2];
    struct view id;
    struct view instance; /* Null: a dynamic member. The type owns the bytes of these views. */
    struct view client_id, client_host;
    int32_t rebalance_ms;
    int32_t epoch;               /* -1 in a classic group. */
    struct map_node by_instance; /* Its key is null unless it is in group->instances. */
};

enum group_status {
    GROUP_DRAFT, /* Built by a step to decide on records. It cannot be found and has no history. */
    GROUP_LIVE,
    GROUP_UNLOADED
};

/* The first field of each type's group. A group changes its type in place. */
struct group {
    struct map_node by_id;
    struct list link;
    struct groups *groups;
    const struct group_type *type;
    enum group_status status;
    bool deleting; /* Between two steps of group_delete(). */
    int32_t epoch; /* The generation of a classic group. */
    struct view id;
    struct view protocol_type; /* Null: the group has never had a member. Owned by the type. */
    uint64_t serial;           /* Rises along groups->all. */
    struct map members, instances;
    struct list member_list; /* In the order of joining. */
    struct map offsets;      /* Of struct offset, by partition and topic. */
    struct map topics;       /* Of struct offset_topic, by name. */
    struct list topic_list;
    struct group_history *history; /* NULL: no events yet. */
};

/* What remains to do once the outcome of a step's append is known. It is the first field of a
 * struct in the step's arena. Only a step with records sets one. */
struct group_followup {
    /* `result` is that of applying the records. Returns that of the whole. May be NULL. */
    enum groups_result (*applied)(struct group_followup *followup,
                                  const struct step *step,
                                  enum groups_result result);
    /* Undo the step. NULL: there is nothing to undo. */
    void (*failed)(struct group_followup *followup, enum kafka_error error);
    /* The group that the records delete and recreate in place with another type; NULL: none. */
    struct group *converts;
};

struct groups {
    struct mem *mem;
    const struct group_types *types;
    struct group_options options;
    struct consumer_group_options consumer_options;
    const struct image *image; /* NULL: there are no topics. */
    uint64_t topics_version;   /* Rises when topics, partitions or racks change. */
    uint64_t seed;
    struct map by_id;
    struct list all;
    uint64_t serial_next;
    struct list cursors; /* The open struct groups_cursor, these three included. */
    struct groups_cursor starting, expiring, unloading;
    struct wheel wheel;
    struct list answers;    /* Requests that waited and now have their response. */
    uint64_t work;          /* See groups_work_take(). */
    int64_t loaded_wall_ms; /* -1: still loading. */
    size_t history_bytes;   /* Of all groups. */
    uint64_t converted; /* While loading: a hash of the id if the last record began a downgrade. */
    int64_t loaded_end; /* Past that record. A gap after it means that the downgrade is over. */
    /* Offsets: see offsets_internal.h. */
    struct offset *expiring_offset; /* Where expiry resumes in its group; NULL: at the first. */
    struct map topic_index;         /* Of struct topic_entry, by name. */
    struct list deleted_topics;     /* Those of them that wait for offsets_purge(). */
    int64_t offset_end;             /* Past the newest offset commit record. */
    struct list pending_offsets;    /* Of struct pending_offset, of open transactions. */
    struct map pending_by_partition, pending_by_producer; /* Of struct pending_set. */
    /* Of the current step. */
    int64_t now_ms, wall_ms;
    uint64_t connection_id;          /* 0: none. */
    struct group_followup *followup; /* NULL: none. */
};

/* ---- group.c */
/* NULL: no memory. `types` must outlive the groups. */
MUST_USE struct groups *groups_create(struct mem *mem,
                                      const struct group_types *types,
                                      const struct group_options *options,
                                      uint64_t seed,
                                      int64_t now_ms);
/* Every step calls this first. */
void groups_begin(struct groups *groups, const struct step *step);
/* The group at the cursor, which is opened if it is closed. NULL: the end; it is closed again. */
struct group *groups_cursor_resume(struct groups *groups, struct groups_cursor *cursor);
void groups_cursor_advance(struct groups_cursor *cursor);
/* A live, empty group of the initial type. NULL: no memory. */
MUST_USE struct group *group_new(struct groups *groups, struct view id);
void group_free(struct group *group);
/* An empty draft in the step's arena, which borrows `id`. NULL: no memory. One that has got
 * members or records needs group_draft_free(). */
MUST_USE struct group *group_draft(struct groups *groups,
                                   struct step *step,
                                   const struct group_type *type,
                                   struct view id);
void group_draft_free(struct group *group);
/* Make it an empty group of this type, with the same offsets. No request may be waiting in it. */
void group_reset(struct group *group, const struct group_type *type);
/* Apply the group's tombstone. If it has offsets, they stay in a group of the initial type. */
void group_forget(struct group *group);
enum group_usage group_usage(const struct group *group);
/* Count a visit to the group and its members as work. */
void group_count_work(const struct group *group);
/* The message for GROUP_ID_NOT_FOUND. `found` is the group with this id, or NULL. */
struct view group_missing_text(struct arena *arena,
                               struct view id,
                               const struct group *found,
                               struct view wanted_type);
/* Replace `text`, which is null or a block of its own, by a copy. False: no memory, no change. */
MUST_USE bool group_text_set(struct mem *mem, struct view *text, struct view to);
void group_text_free(struct mem *mem, struct view *text);
/* For groups->converted; never 0. */
uint64_t group_id_hash(struct view id);

/* ---- group_record.c */
/* Encode a record at once and add it. A NULL `value.value` makes a tombstone. False: no memory, or
 * no room in the step. Once the records exceed a batch, the step is marked as unencodable. */
MUST_USE bool group_record_put(struct step *step,
                               const struct wire_message *key_message,
                               const void *key,
                               struct step_part value);
/* Should further tombstones go into the next step? Until then, half a batch is free for them. */
bool group_step_is_full(const struct step *step);
/* False: the records are sure to fit in one batch. */
bool group_step_is_too_large(const struct step *step);
/* Decode a key, or a value in the version that it names. The result points into `bytes` and
 * `arena`; it is NULL for a tombstone. */
MUST_USE enum groups_result group_record_decode(struct arena *arena,
                                                const struct wire_message *message,
                                                struct view bytes,
                                                const void **out);

/* ---- group_member.c */
/* Set up a zeroed member, which borrows `id`. It is not in the group yet. */
void group_member_init(struct group_member *member, struct group *group, struct view id);
/* These two return false, and change nothing, if there is no memory. */
MUST_USE bool group_member_link(struct group_member *member);
/* Make it the owner of its instance id, if it has one, in place of any other member. */
MUST_USE bool group_member_claim_instance(struct group_member *member);
void group_member_release_instance(struct group_member *member);
/* Take it out of the group and stop its session. */
void group_member_unlink(struct group_member *member);
/* "prefix-uuid", or a UUID in base64 if the prefix is null. Null: no memory. */
struct view group_member_id_make(struct step *step, struct view prefix);

/* ---- member_expiry.c */
void group_timer_init(struct group_timer *timer, const struct group_timer_type *type);
/* A timer that removes the member when it runs out. */
void member_expiry_timer_init(struct group_timer *timer,
                              struct group_member *member,
                              enum group_event_kind reason);
/* Up to when the input of the member's connections has been handled. */
int64_t member_expiry_watermark_ms(const struct group_member *member, const struct step *step);

/* ---- offsets.c */
/* Apply or load an OffsetCommit record. */
MUST_USE enum groups_result offsets_apply(struct groups *groups,
                                          struct arena *arena,
                                          const struct step_record *record,
                                          struct groups_place place);
/* Free at most `count_max` offsets of the group. */
void offsets_free(struct group *group, uint32_t count_max);
void offsets_pending_free(struct groups *groups);
/* Tombstones for all offsets of a group. STEP_MORE: the step has no room. */
MUST_USE enum step_result offsets_tombstones(struct group *group, struct step *step);

/* ---- group_history.c */
/* An event of the group itself. */
void group_history_add(struct group *group, enum group_event_kind kind);
/* An event of a member, with the timeout that belongs to its kind. */
void group_history_add_member(const struct group_member *member, enum group_event_kind kind);
/* The same with an explicit last contact, on the clock of step->now_ms, and timeout. */
void group_history_add_timed(const struct group_member *member,
                             enum group_event_kind kind,
                             int64_t contact_ms,
                             int32_t timeout_ms);
/* Is the member's newest event its removal? */
bool group_history_has_removal(const struct group_member *member);
void group_history_free(struct group *group);

/* A zeroed array, also for a count of 0 or -1. NULL: no memory. */
static inline void *group_array(struct arena *arena, int64_t count, size_t item_bytes)
{
    return arena_get(arena, (size_t)MAX(count, 1) * item_bytes);
}

/* Allocate the items of a message's array, without changing its count. False: no memory. */
#define GROUP_RESERVE(arena, array, capacity)                                                      \
    (((array).items = group_array((arena), (capacity), sizeof(*(array).items))) != NULL)

/* ---- inline, because every heartbeat uses them */

static inline struct group *groups_find(const struct groups *groups, struct view id)
{
    struct map_node *node = map_find(&groups->by_id, id);
    return node == NULL ? NULL : container_of(node, struct group, by_id);
}

static inline struct group_member *group_find_member(const struct group *group, struct view id)
{
    struct map_node *node = id.null ? NULL : map_find(&group->members, id);
    return node == NULL ? NULL : container_of(node, struct group_member, by_id);
}

static inline struct group_member *group_find_instance(const struct group *group,
                                                       struct view instance)
{
    struct map_node *node = instance.null ? NULL : map_find(&group->instances, instance);
    return node == NULL ? NULL : container_of(node, struct group_member, by_instance);
}

/* Find the sender of a request, by its instance id unless that is null (KIP-345). NONE;
 * UNKNOWN_MEMBER_ID: `*out` is NULL; FENCED_INSTANCE_ID: `*out` is the instance's present owner. */
static inline enum kafka_error group_identify(const struct group *group,
                                              struct view id,
                                              struct view instance,
                                              struct group_member **out)
{
    *out = instance.null ? group_find_member(group, id) : group_find_instance(group, instance);
    if (*out == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return instance.null || view_equal((*out)->id, id) ? KAFKA_NONE : KAFKA_FENCED_INSTANCE_ID;
}

/* The current request is the member's: its timers wait for the input of this connection. */
static inline void group_member_note_connection(struct group_member *member)
{
    uint64_t id = member->group->groups->connection_id;
    if (id == member->connections[0] || id == 0) return;
    member->connections[1] = member->connections[0];
    member->connections[0] = id;
}

static inline void group_timer_set(struct group *group, struct group_timer *timer, int64_t at_ms)
{
    timer->postponed_ms = 0;
    wheel_set(&group->groups->wheel, &timer->entry, at_ms);
}

static inline void group_timer_cancel(struct group *group, struct group_timer *timer)
{
    wheel_cancel(&group->groups->wheel, &timer->entry);
}

static inline int64_t group_timer_deadline_ms(const struct group_timer *timer)
{
    return timer->entry.deadline_ms - timer->postponed_ms;
}

/* End the session `timeout_ms` after the member's latest contact. That need not be `contact_ms`: a
 * request that has waited on one connection can be handled after a later one on another. */
static inline void group_member_extend_session(struct group_member *member,
                                               int64_t contact_ms,
                                               int64_t timeout_ms)
{
    member->renewed_ms = MAX(member->renewed_ms, contact_ms);
    member->session.postponed_ms = 0;
    wheel_defer(&member->group->groups->wheel, &member->session.entry,
                member->renewed_ms + timeout_ms);
}
