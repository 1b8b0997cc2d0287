/* group_history.h - the recent events of a group, which explain what happened to a member.
 *
 * The history is not logged, and begins when the log has been loaded. An event is dropped if there
 * is no memory for it. A group keeps at most GROUP_EVENTS_MAX, and a struct groups a fixed total.
 *
 * Pure. */
#pragma once

#include "base/limits.h"
#include "core/group/group.h"

enum group_event_kind : uint8_t {
    /* Of a member. */
    GROUP_EVENT_JOINED,
    GROUP_EVENT_SILENT,     /* Removed: its session timed out. */
    GROUP_EVENT_NOT_JOINED, /* Removed: no JoinGroup within the rebalance timeout. */
    GROUP_EVENT_NOT_SYNCED, /* Removed: no SyncGroup within the rebalance timeout. */
    GROUP_EVENT_HELD_ON,  /* Removed: it did not revoke partitions within the rebalance timeout. */
    GROUP_EVENT_LEFT,     /* Removed: by its own request or an administrator's. */
    GROUP_EVENT_TOO_MANY, /* Removed: the group is at its size limit. */
    GROUP_EVENT_REPLACED, /* Fenced: another member joined with its instance id. */
    GROUP_EVENT_TAKES_OVER, /* That other member. */
    /* Of the group. */
    GROUP_EVENT_REBALANCE,
    GROUP_EVENT_GENERATION, /* The JoinGroup responses were sent. */
    GROUP_EVENT_STABLE,
    GROUP_EVENT_EMPTY,
    GROUP_EVENT_EPOCH, /* The group epoch has changed. */
};

struct group_event {
    int64_t wall_ms;
    int64_t contact_wall_ms; /* The member's last contact; -1: unknown, or an event of the group. */
    int32_t generation;      /* Or the group epoch. */
    int32_t number;          /* A timeout in milliseconds, or the number of members. */
    enum group_event_kind kind;
    uint8_t member_size;                  /* 0: an event of the group. */
    uint8_t member[GROUP_EVENT_ID_BYTES]; /* The first bytes of its id. */
};

enum group_standing { GROUP_NOT_MEMBER, GROUP_PENDING_MEMBER, GROUP_MEMBER };

/* The state of a group and one member. The views are valid until the next step. */
struct group_explained {
    bool known; /* The group exists. */
    struct view type, state, protocol;
    int32_t generation; /* Or the group epoch. */
    uint32_t member_count;
    int64_t loaded_wall_ms; /* When the history begins. */
    enum group_standing standing;
    struct view instance; /* Null: a dynamic member. */
    struct view client_id, client_host;
    bool leads, joining, syncing; /* The last two: its JoinGroup or SyncGroup is waiting. */
    int32_t member_epoch;         /* -1 in a classic group. */
    int32_t session_ms, rebalance_ms;
    int64_t contact_wall_ms; /* -1: none since the history began. */
    int64_t deadline_wall_ms;
    uint32_t event_count; /* See group_event_at(). */
};

struct group_now {
    int64_t now_ms, wall_ms; /* As in a step. */
};
void group_explain(const struct groups *groups,
                   struct view id,
                   struct view member_id,
                   struct group_now now,
                   struct group_explained *out);

/* The n-th event of an existing group, the oldest first. */
const struct group_event *group_event_at(const struct groups *groups, struct view id, uint32_t n);

/* Is it an event of this member? */
bool group_event_of(const struct group_event *event, struct view member);
