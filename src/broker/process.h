/* process.h - the state that a node has once, however many shards it runs.
 *
 *   LOADING -> ELECTING -> REGISTERING -> SERVING
 *      |          |            |             |  node_shutdown(), or a failed startup
 *      +----------+------------+-------------+--> DRAINING -> DISCONNECTING -> SYNCING -> STOPPED
 *
 * Thread: only in SERVING may shards run on threads of their own. In every other state one thread
 * runs them all, so the state changes without a lock. */
#pragma once

#include <pthread.h>

#include "base/list.h"
#include "broker/api.h"
#include "io/budget.h"
#include "log/format/meta_properties.h"
#include "sys/memory.h"

enum process_state {
    PROCESS_LOADING,       /* The metadata log is replayed into every shard's image. */
    PROCESS_ELECTING,      /* The metadata has not caught up with the quorum yet. */
    PROCESS_REGISTERING,   /* The broker is not unfenced yet and refuses connections. */
    PROCESS_SERVING,       /* The node has been ready. */
    PROCESS_DRAINING,      /* No new connections; requests in progress may complete. */
    PROCESS_DISCONNECTING, /* Connections are closed; jobs and cross-shard messages complete. */
    PROCESS_SYNCING,       /* Only the logs are left, until they have synced. */
    PROCESS_STOPPED,
};

struct process {
    /* Constant in SERVING; any shard may read. */
    enum process_state state;
    uint32_t shard_count;
    struct node *peers[NET_SHARDS_MAX];   /* By shard. */
    struct shard *shards[NET_SHARDS_MAX]; /* Their event loops. */
    char cluster_id[LOG_CLUSTER_ID_MAX];
    bool has_new_directory;                   /* One of log.dirs may replace a lost disk. */
    struct listeners_set *listeners_given;    /* Of the static configuration. */
    const struct api *apis;                   /* By key. */
    struct net_handler handlers[API_KEY_END]; /* The served ones, with shard routing applied. */
    uint32_t handler_count;
    int64_t disk_metadata_end;   /* Of the metadata log when this process started, */
    int32_t disk_metadata_epoch; /* and its last epoch. */
    int64_t disk_broker_epoch;   /* Of the process that last wrote that log; -1: none or unknown. */
    struct listener_tls *tls;
    struct registry_store *registry; /* NULL without dohle.registry.listener. */
    struct shard_table *shard_table; /* Which shard owns a partition; NULL with one shard. */

    /* Owned by the first shard. */
    struct raft *raft;
    struct controller *controller; /* NULL with process.roles=broker. */
    struct channel *channel;       /* To the active controller, on this node or another. */
    struct lifecycle *lifecycle;
    struct clock_check *clock_check; /* NULL with process.roles=controller. */
    struct admission *admission;
    struct ignored_configs *ignored_configs;
    struct declared *declared; /* NULL unless the start has yet to create declared resources. */
    struct list creating;      /* Topics being auto-created. */
    struct say_limit creation_errors;
    int64_t metadata_due_ms;      /* When the metadata log and the controller must run next. */
    int64_t deadline_ms;          /* Of the registration or the drain, on the monotonic clock. */
    uint32_t offline_at_shutdown; /* Log directories that had failed before DRAINING. */

    /* Any thread. */
    pthread_mutex_t quota_lock; /* Guards the first shard's quotas, which all shards charge. */
    struct sasl_listener *_Atomic sasl; /* NULL without SASL. */
    struct budget tier_copies, tier_cache;
    struct memory_share coordinator_memory; /* The state machines of all coordinators. */
    struct rate_limit tier_copy_rate, tier_fetch_rate;
    struct replication_rates {
        struct rate_limit all, out_of_sync; /* What each counts; see replica/throttle.h. */
    } leader_rates, follower_rates;
    _Atomic bool stop_requested; /* The controlled shutdown is to begin, in SERVING. */
    _Atomic bool handed_over;    /* It has ended: the shards' threads return. */
    _Atomic int error;           /* Negative errno once the node has failed. */

    /* First shard: token renewals that the console has yet to store. A shutdown waits for them. */
    uint32_t console_renewals;
};

/* The metadata log or the controller has new work: run both at the end of this iteration, or in the
 * next. First shard only. */
static inline void process_wake_metadata(struct process *process)
{
    process->metadata_due_ms = 0;
}

static inline bool process_closing(const struct process *process)
{
    return process->state >= PROCESS_DRAINING;
}
