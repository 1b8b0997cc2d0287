/* meter.h - counts the requests of clients by client and by partition, for `dohle top`.
 *
 * A shard has a meter only while somebody asks for its report, and for ACTIVITY_WATCH_MS after
 * that. It counts the requests of its own connections, whichever shard owns their partitions.
 *
 * Memory: the node's. About 480 KiB, 130 bytes for each partition with traffic, and 72 KiB for each
 * watched topic. Thread: the shard's. */
#pragma once

#include "broker/broker.h"
#include "core/activity/activity_clients.h"

struct meter_key {
    struct uuid topic_id;
    int32_t partition;
};

struct meter_partition {
    struct map_node node;
    struct meter_key key;
    uint64_t serial;
    struct activity_counts counts;
};

/* The client of a connection's last request. */
struct meter_recent {
    uint64_t connection_id;
    const uint8_t *user;
    struct activity_client *client;
    uint64_t serial; /* The entry's. If that differs now, another client has replaced it. */
};

/* A client's traffic in one topic. */
struct meter_topic_client {
    uint64_t serial; /* Below the client's: unused, or left by a client that it has replaced. */
    struct activity_counts counts;
};

/* A topic whose clients somebody watches. */
struct meter_topic {
    struct uuid id;
    uint64_t serial;
    int64_t end_ms;
    struct meter_topic_client clients[ACTIVITY_CLIENTS]; /* Parallel to meter.clients.entries. */
};

#define METER_RECENT_CONNECTIONS 251U

struct meter {
    uint64_t id; /* Random. */
    int64_t start_ms, end_ms;
    uint64_t next_serial;
    struct shard_timer timer;
    struct activity_counts total;
    struct map partitions;
    struct meter_partition *last; /* Counted last, or NULL. */
    uint32_t topic_count;
    struct meter_topic *topics[ACTIVITY_TOPICS_MAX];
    struct meter_recent recent[METER_RECENT_CONNECTIONS];
    struct activity_clients clients;
};

/* Starts node->meter, or postpones its end. False: no memory. */
MUST_USE bool meter_watch(struct node *node);

/* Counts the topic's clients for as long as the last meter_watch() lasts. The result is the
 * meter's. NULL: too many topics are watched, or there is no memory. */
const struct meter_topic *meter_watch_topic(struct node *node, struct uuid id);

/* Stops and frees node->meter, if there is one. Call it before the shard closes. */
void meter_close(struct node *node);

void meter_remove_partition(struct node *node, struct meter_partition *partition);

/* shard_hooks.observe. It counts every request, and the records of Produce and ShareFetch. */
void meter_observe(struct shard *shard, struct request *request, const void *response);

/* The records that one request has written to or read from one partition. */
struct meter_records {
    struct meter_key key;
    bool produced;
    uint64_t bytes, records;
    /* Its part, from 0 to 1, of the request's processor time. */
    double share;
};

/* For Fetch, whose response does not tell the number of records. There must be a meter. */
void meter_count_records(struct node *node,
                         const struct request *request,
                         const struct meter_records *records);

struct activity_identity meter_identity(const struct request *request);
