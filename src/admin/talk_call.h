/* talk_call.h - one request of the admin client (talk.h), with its destination and its result.
 *
 * Any number of calls run at the same time. They advance only while the caller is in a function of
 * the client that waits. README.md has the rules for retries. */
#pragma once

#include "client/dial.h"

struct talk;

enum talk_target {
    TALK_TO_ANY,
    TALK_TO_BROKER,
    TALK_TO_LEADER,
    TALK_TO_GROUP,       /* The coordinator of a group. */
    TALK_TO_TRANSACTION, /* The coordinator of a transactional id. */
    TALK_TO_CONTROLLER /* talk_start() puts it in place of any broker where ZooKeeper mode needs it.
                        */
};

struct talk_destination {
    enum talk_target target;
    int32_t number;  /* The broker's id, or the partition's index. */
    struct view key; /* The topic, group or transactional id. Borrowed. */
};

#define TALK_ANY                      ((struct talk_destination){.target = TALK_TO_ANY})
#define TALK_BROKER(id)               ((struct talk_destination){TALK_TO_BROKER, .number = (id)})
#define TALK_LEADER(topic, partition) ((struct talk_destination){TALK_TO_LEADER, partition, topic})
#define TALK_GROUP(id)                ((struct talk_destination){TALK_TO_GROUP, 0, id})
#define TALK_TRANSACTION(id)          ((struct talk_destination){TALK_TO_TRANSACTION, 0, id})

struct talk_question {
    const struct wire_message *request; /* NULL: the call only connects. */
    const void *body;
    int16_t version_max;
    /* The response's error code. NULL: its ErrorCode field, or else that of its first result. */
    int16_t (*error)(const void *answer);
};

/* Whether a request is sent again after its response was lost. */
enum talk_repeat {
    TALK_REPEAT_BY_API, /* As the column `repeat` of schema/apis.json says. */
    TALK_REPEAT_ALWAYS, /* The caller knows that a second copy of this request does no harm. */
    TALK_REPEAT_NEVER
};

enum talk_state {
    TALK_UNUSED,    /* Not started, or cancelled. */
    TALK_PAUSED,    /* Before an attempt. */
    TALK_LOCATING,  /* Another call looks for the destination. */
    TALK_QUEUED,    /* For a connection, which may be connecting or sending this request. */
    TALK_SENT,      /* Waits for the response. */
    TALK_RESPONDED, /* Final. The response may have an error code. */
    TALK_UNSENT,    /* Final. No broker has acted on the request. */
    TALK_LOST       /* Final. A broker may have acted on it, or may still do so. */
};

#define TALK_PROBLEM_BYTES 900

struct talk_call {
    /* Set by the caller. Zero is the default of each. */
    struct talk_destination to;
    struct talk_question question;
    struct arena *arena; /* For the response. NULL: the client's. */
    /* Replaces the command's budget: no attempt begins later than this after the start, and an
     * attempt fails when its connection has moved no byte for this long. */
    int64_t timeout_ms;
    int64_t retry_ms; /* With `timeout_ms`: a longer time for retries, even after a stop signal. */
    int32_t long_poll_ms; /* How much longer the broker may be silent. */
    /* Calls with the same broker and channel share a connection, and are pipelined in the order of
     * their start. A retry changes that order. Give long polls a channel of their own. */
    uint32_t channel;
    uint32_t attempts_max; /* 0: as many as the time allows. */
    int32_t backoff_ms;    /* The pause before each retry. 0: a growing one. */
    enum talk_repeat repeat;
    bool fail_fast;      /* Does not wait for a broker that refuses connections. */
    bool retries_errors; /* All retriable error codes, as a call to a leader does. */
    bool one_way;        /* The broker sends no response: Produce with acks=0. */

    /* The result. */
    enum talk_state state;
    const void *response; /* Only with TALK_RESPONDED. */
    /* talk_error() of the response. Without one: why the destination was not found, or else
     * UNSUPPORTED_VERSION or NETWORK_EXCEPTION. */
    int16_t error;
    int32_t broker;                   /* Of the last attempt. -1: any, or none was found. */
    enum dial_result failure;         /* Of the last attempt's connection. */
    char problem[TALK_PROBLEM_BYTES]; /* Why there is no response. */

    struct talk_progress { /* Private. */
        struct talk_call *next, *next_queued;
        struct talk_connection *connection;
        struct talk_lookup *lookup;
        int64_t started_ms, attempt_ms, resume_ms, reserve_ms;
        int64_t wait_ms; /* The timeout of this attempt. */
        uint32_t attempts, lost_responses;
        uint32_t candidates_tried; /* In this attempt at any broker, */
        int worst_cause;           /* and the highest enum retry_cause among them. */
        int32_t correlation_id;
        int16_t version;
        bool awaited; /* Its end is no news for talk_wait(). */
    } progress;
};

static inline bool talk_is_running(const struct talk_call *call)
{
    return call->state > TALK_UNUSED && call->state < TALK_RESPONDED;
}

/* Starts a call that is not running. Until it ends or is cancelled, `call` must not move, and its
 * key, body (with any external records) and arena must stay valid. Never waits. */
void talk_start(struct talk *talk, struct talk_call *call);

/* Waits for the end of a call, even after a stop signal. Returns its response; if it has failed,
 * its problem becomes the client's. */
const void *talk_finish(struct talk *talk, struct talk_call *call);

/* Waits until the request has been sent, or the call has ended. If `attempts_max` is 1, the body is
 * no longer needed then. */
void talk_flush(struct talk *talk, struct talk_call *call);

/* Ends a call, if it is running. A request that was sent takes its connection with it. */
void talk_cancel(struct talk *talk, struct talk_call *call);

/* Returns as soon as a call has ended since the last talk_wait(), other than in its talk_finish().
 * Also returns at `until_ms` (of talk_now_ms), and after a stop signal. */
void talk_wait(struct talk *talk, int64_t until_ms);

/* From now on, a wait of either client advances the calls of both, and talk_wait() returns for
 * those of both. They have the same transport. talk_close() ends this. */
void talk_pair(struct talk *one, struct talk *other);
