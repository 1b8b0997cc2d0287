/* broker_lifecycle.h - a broker's side of BrokerRegistration and BrokerHeartbeat.
 *
 *   STARTING --IsCaughtUp--> RECOVERY --!IsFenced--> RUNNING --> PENDING_SHUTDOWN --> STOPPED
 *
 * The state never goes back: a RUNNING broker that is fenced is unfenced by its next heartbeat.
 * Any state can go to STOPPED. One request is in flight at a time. A heartbeat is sent at every
 * interval, and at once when it has something new to report.
 *
 * While the broker wants to acknowledge records early, it amends its registration with
 * EARLY_ACKS_FEATURE (controller/suspicion.h). It takes each step only when its metadata shows the
 * previous one, so that it cannot mistake an earlier registration for the current one.
 *
 *   NONE --wanted--> REQUESTED --in the metadata--> REGISTERED --unwanted--> WITHDRAWN --gone-->
 * NONE
 *
 * Pure; allocates nothing. Times are monotonic milliseconds. */
#pragma once

#include "core/lifecycle/reachability.h"

struct broker_heartbeat_response;

enum broker_state { /* The values of Kafka's BrokerState metric. */
                    BROKER_STARTING = 1,
                    BROKER_RECOVERY = 2,
                    BROKER_RUNNING = 3,
                    BROKER_PENDING_SHUTDOWN = 6,
                    BROKER_STOPPED = 7,
};

enum broker_stop_reason {
    BROKER_STOP_NONE,
    BROKER_STOP_CLEAN,                /* The controller approved, or no approval was needed. */
    BROKER_STOP_TIMED_OUT,            /* The controlled shutdown was not approved in time. */
    BROKER_STOP_REJECTED,             /* The first registration failed for good: see `error`. */
    BROKER_STOP_REPLACED,             /* Another process has registered with this id. */
    BROKER_STOP_DIRECTORY_UNREPORTED, /* The controller did not learn of a failed directory. */
};

enum broker_request {
    BROKER_SEND_NOTHING,
    BROKER_SEND_REGISTRATION,
    BROKER_SEND_AMENDMENT, /* A registration that alternates with heartbeats until it succeeds. */
    BROKER_SEND_HEARTBEAT,
};

enum early_acks_state {
    EARLY_ACKS_NONE,
    EARLY_ACKS_REQUESTED,
    EARLY_ACKS_REGISTERED,
    EARLY_ACKS_WITHDRAWN,
};

/* Why records may be acknowledged early in any of these states. */
enum early_acks_waiver {
    EARLY_ACKS_NO_WAIVER,
    EARLY_ACKS_NO_EARLY_FENCING,
    EARLY_ACKS_NO_CONTROLLER, /* There is no quorum, or Kafka too would have replaced the broker. */
};

struct broker_lifecycle_options {
    int64_t interval_ms;          /* broker.heartbeat.interval.ms */
    int64_t session_ms;           /* broker.session.timeout.ms */
    int64_t directory_timeout_ms; /* log.dir.failure.timeout.ms */
};

/* What the broker knows at the moment. Sets of log directories have a bit for each index. */
struct broker_facts {
    int64_t now_ms;
    int64_t metadata_offset;  /* The last one applied. */
    int64_t registered_epoch; /* Of this broker id in the metadata; -1: not registered. */
    bool fenced;              /* In the metadata. */
    bool ready;               /* It may be unfenced. */
    bool steps_aside;         /* It is to be fenced for the time being: for a disk or a test. */
    bool sessionless;         /* It is the only voter, so its session cannot expire. */
    bool peer_shutting_down;  /* Another broker waits until this one has applied its changes. */
    bool disconnected;        /* The controller may suspect a crash (controller/suspicion.h). */
    bool cordons_supported;   /* By the metadata.version. */
    bool peer_unfenced;       /* Another broker could take over its partitions. */
    uint32_t rank;            /* How many registered brokers have a lower id. */
    int64_t blocked_ms;       /* For how long one of its shards has not responded. */
    uint32_t offline, cordoned;
    bool needed_voter;        /* The other voters are no majority, so they cannot fence it. */
    bool may_be_fenced_early; /* It has fast failover, and so may one of the voters. */
    bool wants_early_acks;
    bool has_early_acks;  /* In the metadata. */
    int64_t exited_epoch; /* Of another broker whose process has ended; 0: none. */
    struct reachability reachability, evidence;
    struct peer_summary peers;
};

/* The contents of a heartbeat. */
struct broker_report {
    int64_t metadata_offset;
    bool want_fence, want_shut_down;
    bool has_cordons; /* False: CordonedLogDirs is null. */
    uint32_t offline, cordoned;
    int64_t exited_epoch;
    struct reachability reachability, evidence;
};

/* Callers may read all fields. */
struct broker_lifecycle {
    struct broker_lifecycle_options options;
    enum broker_state state;
    enum broker_stop_reason stop_reason;
    enum broker_request in_flight;
    struct broker_report report; /* Of the heartbeat in flight, or the last one. */
    int64_t epoch;               /* -1 until registered. */
    int16_t error;               /* Of the last request. */
    bool must_register;
    bool owes_heartbeat; /* The last request was an amendment. */
    enum early_acks_state early_acks;
    enum early_acks_waiver early_acks_waiver;
    int64_t amend_ms;      /* No amendment is sent before then. */
    bool blocked;          /* It asks to be fenced because of a blocked shard. */
    int64_t peer_since_ms; /* Since when another broker is unfenced; INT64_MAX: none is. */
    uint32_t offline_delivered;
    bool session_in_doubt; /* No controller has responded for a session. */
    enum isolation_level isolation;
    int64_t isolation_offset;   /* The metadata offset when the isolation began. */
    int64_t doubt_ms;           /* When the session was last in doubt. */
    int64_t no_quorum_until_ms; /* Too many voters refused connections a session before. */
    int64_t alone_since_ms;     /* Since when no other broker answers; INT64_MAX: one does. */
    /* It may have been fenced, or was until recently, and has had no metadata since. */
    bool may_be_replaced;
    int64_t unheard_ms,
        unheard_offset; /* When no node last answered, and the metadata offset then. */
    int64_t sent_ms;    /* Of the last request. */
    int64_t contact_ms; /* When the last successful one was sent. */
    int64_t next_ms;    /* Poll again by then; INT64_MAX: only when something changes. */
    int64_t directory_deadline_ms, shutdown_began_ms, shutdown_deadline_ms;
};

void broker_lifecycle_init(struct broker_lifecycle *life,
                           const struct broker_lifecycle_options *options);

/* Returns the request to send now. Call it after each other function, when a fact changes, and at
 * `next_ms`. */
enum broker_request broker_lifecycle_poll(struct broker_lifecycle *life,
                                          const struct broker_facts *facts);

/* The outcome of the request in flight. The last argument is read only if `error` is 0. */
void broker_lifecycle_registered(struct broker_lifecycle *life, int16_t error, int64_t epoch);
void broker_lifecycle_heartbeat(struct broker_lifecycle *life,
                                int16_t error,
                                const struct broker_heartbeat_response *response);

/* Whether a registration is to have EARLY_ACKS_FEATURE. */
static inline bool broker_lifecycle_asks_for_early_acks(const struct broker_lifecycle *life)
{
    return life->early_acks == EARLY_ACKS_REQUESTED || life->early_acks == EARLY_ACKS_REGISTERED;
}

/* Register again as the same incarnation, because the registration's contents have changed. */
void broker_lifecycle_renew(struct broker_lifecycle *life);

/* Begin the controlled shutdown. It ends after `timeout_ms` (0: at once), or earlier when no
 * heartbeat has succeeded for a session. Further calls have no effect. */
void broker_lifecycle_shut_down(struct broker_lifecycle *life, int64_t now_ms, int64_t timeout_ms);
