/* member.h - what the members of classic and consumer groups have in common.
 *
 * A member joins, heartbeats, commits offsets and fetches them. While faults are injected it also
 * leaves, crashes, stalls and changes its subscription; afterwards it stays in the group or out of
 * it. Responses go to the checkers in membership.h and commits.h. */
#pragma once

#include "sim/clients/group.h"

enum member_state { MEMBER_OUT, MEMBER_JOINING, MEMBER_SYNCING, MEMBER_IN, MEMBER_LEAVING };

/* A request in flight. */
struct member_call {
    int16_t api;
    int32_t epoch;
    bool zombie;  /* Sent with the identity in `member.zombie`. */
    bool deposed; /* The node was not the newest coordinator. */
    int64_t sent_us;
    int64_t delay_us;  /* For so long it may wait on the server while the session runs on. */
    uint32_t restarts; /* Of the history. */
    int64_t offsets[HISTORY_LOGS_MAX]; /* Of an OffsetCommit; 0: not that partition. */
};

struct member;

struct member_protocol {
    void (*join)(struct member *member);
    void (*heartbeat)(struct member *member); /* If one is due. */
    void (*zombie_heartbeat)(struct member *member);
    void (*leave)(struct member *member);
    void (*resubscribe)(struct member *member); /* `seat->wants` has changed. */
    void (*response)(struct member *member, const struct member_call *call, const void *response);
};

struct member {
    struct actor actor;
    const struct member_protocol *protocol;
    struct group *group;
    struct membership *membership; /* These two point into the group. */
    struct membership_seat *seat;
    uint32_t index; /* Of the seat. */
    enum member_state state;
    struct member_call calls[WIRE_LINK_WAITS_MAX]; /* Oldest first. */
    uint32_t call_count;
    uint32_t unanswered; /* Requests with an unknown effect since the last good response. */
    bool identified;     /* The coordinator knows that the connection is this member's. */
    int16_t versions[API_CONSUMER_GROUP_HEARTBEAT + 1];
    uint32_t session_ms, rebalance_ms, interval_ms;
    int64_t heartbeat_ms, action_ms; /* When each is due. */
    bool target[HISTORY_LOGS_MAX];   /* The assignment. */
    int64_t revoke_ms;               /* When it gives up what is not in `target`; 0: nothing. */

    /* An identity that was told it is no member, and still sends some heartbeats. */
    struct {
        char member_id[64];
        int32_t epoch;
        uint32_t restarts, heartbeats;
    } zombie;

    /* Classic protocol. */
    uint32_t rejoins; /* Forced rebalances; sent as user data. */
    int64_t rejoin_ms;
    uint32_t known_topics;           /* When it joined. */
    bool reported[HISTORY_LOGS_MAX]; /* What it owned then. */

    /* Consumer protocol. */
    const char *regex;                      /* Its pattern; NULL: it subscribes by name. */
    bool send_all, send_topics, send_owned; /* Fields of the next heartbeat. */
};

/* Add a member; the world owns it. The caller sets the versions of its protocol's requests. */
struct member *member_add(struct group *group, const struct member_protocol *protocol);

/* Send a request to the coordinator. `call` needs only `api`, and what else the response uses. */
void member_send(struct member *member, struct member_call call, const void *request);

/* Call with the error of every response: some prove that the coordinator has loaded the group. */
void member_note(struct member *member, const struct member_call *call, int16_t error);

/* The request has extended the member's session. */
void member_renew(struct member *member, const struct member_call *call);

/* The member now owns exactly these partitions; NULL: none. */
void member_owns(struct member *member, const bool *logs);

/* The coordinator does not know the member any more; check that it may have expired. */
void member_removed(struct member *member, const struct member_call *call, int16_t error);

/* The member is out. `call` is the request whose response said so, or NULL. */
void member_end(struct member *member, const struct member_call *call);

/* An error that is not about the member: it must be retriable, and ends the connection. */
void member_failed(struct member *member, int16_t error);

/* The same, without looking at the response. */
void member_discard(struct member *member);

static inline struct view member_instance(const struct member *member)
{
    return member->seat->instance[0] == '\0' ? VIEW_NULL : view_of_string(member->seat->instance);
}
