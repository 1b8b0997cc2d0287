/* node_inside.h - one shard's part of the node, as process.c creates and frees it. */
#pragma once

#include "broker/broker.h"
#include "broker/metadata/failover_hints.h"
#include "broker/node/added_directories.h"
#include "broker/node/node.h"
#include "broker/node/revocation.h"
#include "broker/raft/subscriber.h"
#include "broker/replica/replica.h"
#include "broker/shard/shards.h"

/* The memory of a shard: what all subfolders see, and what only this one does. */
struct node_private {
    struct node node;
    struct subscriber subscriber;
    struct replicas replicas;
    struct failover_hints failover_hints;
    struct logs_part logs_part;
    struct shards_watch logs_watch;
    struct image_watch image_watch;
    struct revocation revocation;
    const char *version;            /* First shard: see node_set_version(). Any shard reads it. */
    int64_t peer_refresh_ms;        /* First shard: when peer_refresh() is due. */
    struct added_directories added; /* First shard. */
    struct arena host_limits;       /* Of max.connections.per.ip.overrides. */
    bool started;                   /* The replicas are loaded and clients are accepted. */
    bool shutdown_pending;          /* First shard: node_shutdown() waits for the hand-over. */
    bool resigning;                 /* First shard: raft_hand_over() was called. */
    bool has_reused_id;             /* First shard: the registration waits; see reused_id.h. */
    int64_t catch_up_offset;   /* First shard: image_offset when the startup deadline was set. */
    uint32_t new_directories;  /* First shard: see directories_open(). */
    bool listeners_due;        /* Configs have changed: see listening.h. */
    uint32_t listener_changes; /* Listeners closed since startup. */
    int64_t next_ms;           /* When the event loop must run next, on the monotonic clock. */
};

static inline struct node_private *private_of(struct node *node)
{
    return container_of(node, struct node_private, node);
}

/* Allocate the state of shard `index`. NULL without memory. */
MUST_USE struct node *node_new(const struct node_options *options,
                               struct process *process,
                               uint32_t index);

/* Open its logs, event loop and coordinators. 0, -ENOMEM, or another -errno that was logged. */
MUST_USE int node_open_shard(struct node *node);

/* Log why a serving node cannot go on, once, and stop it without a controlled shutdown. */
void process_fail(struct node *node, const char *reason);

/* Free what node_new() allocated. */
void node_free(struct node *node);

/* The hook that completes an ApiVersions response: see struct shard_hooks. */
int16_t node_api_versions(struct shard *shard, struct request *request, void *response);
