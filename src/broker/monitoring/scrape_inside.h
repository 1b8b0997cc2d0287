/* scrape_inside.h - private to the scrape*.c files. */
#pragma once

#include "broker/broker.h"
#include "broker/monitoring/scrape.h"
#include "broker/node/listener_tls.h"
#include "broker/replica/replica.h"
#include "core/problem.h"
#include "core/tier/remote_removal.h"
#include "log/log_removal.h"
#include "log/log_rounds.h"
#include "log/sweep.h"
#include "net/latency.h"

/* A step ends once it has visited this many replicas, groups or offsets. */
#define SCRAPE_STEP_ITEMS 1024u

enum collected {
#define COLLECTED(id, name, kind, labelled, about) COLLECTED_##id,
#include "gen/collected_metrics.inc"
#undef COLLECTED
    COLLECTED_COUNT
};

/* Each of the following entries starts with its node in a map of the scrape. */

struct scrape_topic {
    struct map_node node; /* The key is the name. */
    struct traffic_counts traffic;
    uint32_t traffic_shards; /* The shards below this index are counted. */
    uint32_t replicas, under_replicated, late_transactions;
    uint64_t size_bytes;
    uint64_t remote_bytes, copy_lag_bytes;
    bool size_unknown;
    bool tiered;                     /* This broker leads a tiered partition of it. */
    struct scrape_partition *wanted; /* Those whose leader is still to be asked. */
    struct scrape_topic *next_wanted;
    struct scrape_partition **by_index; /* Those that groups have used; it saves their lookups. */
    int32_t by_index_count;
};

struct scrape_partition {
    struct map_node node;
    struct scrape_topic *topic;
    int32_t index;
    bool counted, size_known;
    bool at_min_isr, under_min_isr; /* As in Kafka, these three are 0 */
    uint16_t replica_count;         /* unless this broker leads it. */
    uint32_t shard; /* That of its replica, if this node knows the high watermark. */
    uint64_t size_bytes;
    int64_t high_watermark, log_start;     /* -1: unknown. */
    int64_t recalled_offset, recalled_ms;  /* The last list_times_recall(), which set log_start. */
    struct scrape_commit *commits;         /* Those that may be behind, */
    struct view times;                     /* and the leader's RecordTimes for them. */
    const struct scrape_group *last_group; /* A sweep may visit an offset twice. */
    struct scrape_partition *next_wanted, *next_opening, *next_lagging;
};

/* The groups of one type and state. */
struct scrape_state {
    struct map_node node; /* The key is the text of the labels. */
    uint32_t count;
};

struct scrape_group {
    struct map_node node;       /* The key is the id. */
    struct scrape_state *state; /* NULL: another node coordinates it. */
    uint32_t members;
    uint32_t rank; /* In the order of the ids; set for printing. */
    struct scrape_group *next_unread;
};

struct scrape_lag {
    struct map_node node;
    struct scrape_group *group;
    struct scrape_topic *topic;
    int64_t records, expired, age_ms;
    int64_t oldest_ms;    /* The timestamp from which the age is computed at the end. */
    uint32_t uncommitted; /* Partitions. */
    bool has_commit, unknown, age_unknown;
};

/* Where a group is in a partition, unless that was known to be the high watermark. */
struct scrape_commit {
    struct scrape_commit *next; /* Of the partition. */
    struct scrape_lag *lag;
    int64_t offset;
};

static inline bool scrape_is_behind(const struct scrape_partition *partition,
                                    const struct scrape_commit *commit)
{
    return commit->offset < partition->high_watermark;
}

/* For a walk over the commits that are behind: adjacent ones with the same offset share an element
 * of RecordTimes. `last_offset` starts as -1. */
static inline bool scrape_has_own_time(const struct scrape_commit *commit, int64_t *last_offset)
{
    int64_t before = *last_offset;
    *last_offset = commit->offset;
    return *last_offset != before;
}

/* The lag needs two rounds of ListOffsets requests. */
enum scrape_round { SCRAPE_HIGH_WATERMARKS, SCRAPE_TIMES, SCRAPE_ROUNDS };

/* The requests of one row of net/latency.h, over all shards. */
struct scrape_requests {
    struct latency_times all, recent;
};

struct scrape_listener {
    struct view name;
    uint32_t connections;
};

struct scrape {
    _Atomic uint32_t references;
    struct mem mem;
    struct arena arena; /* Its `failed` records every failed allocation. */

    /* The position. */
    uint32_t phase, shard;
    uint32_t part; /* Of __consumer_offsets. */
    struct log_sweep sweep;
    struct node *node; /* Only during a step. */
    uint32_t items;    /* Visited in this step. */
    uint32_t logs_opened;
    struct scrape_partition *opening; /* Of this shard: their logs are being opened, */
    int64_t opening_until_ms;         /* and are waited for until then. 0: not waiting. */
    int64_t late_ms;                  /* transaction.max.timeout.ms */
    struct scrape_group *unread;      /* Groups of this shard whose offsets are still to be read. */
    struct scrape_lag *last_lag;      /* Of the last offset that this step has read, */
    const struct image_topic *last_topic; /* and its topic. */

    /* The partitions with `commits` that each shard leads, until scrape_times() has seen them. */
    struct scrape_partition *lagging_on[NET_SHARDS_MAX];

    /* ListOffsets requests; for the first shard. */
    bool with_lag;
    enum scrape_round round;
    struct scrape_partition *lagging; /* Those with `commits`, */
    struct scrape_partition *unasked; /* and the rest of them in SCRAPE_TIMES. */
    struct scrape_topic *wanted;
    uint32_t calls[SCRAPE_ROUNDS];
    int64_t deadline_ms;
    int64_t wall_ms; /* When it was done. */
    bool done;       /* Late responses are ignored. */

    /* The results. */
    double values[COLLECTED_COUNT]; /* Of the metrics without labels. */
    struct replicas_figures replicas;
    struct map topics, partitions, groups, states, lags, share_lags;
    struct scrape_requests *requests[LATENCY_APIS]; /* NULL: none. Fetch includes all fetches, */
    struct scrape_requests *consumer_fetches;       /* and these are not from replicas. */
    struct histogram syncs;
    struct problem_sink problem_sink; /* Counts into `problems`. */
    uint32_t problems[PROBLEM_COUNT];
    uint64_t log_removals[LOG_REMOVAL_REASONS];
    uint64_t remote_removals[REMOTE_REASONS];
    struct rounds_status rounds[BACKGROUND_TASKS];
    double idle_ratios[NET_SHARDS_MAX];
    int64_t busy_ms[NET_SHARDS_MAX];
    uint32_t shard_count;
    struct listener_certificate certificates[TLS_TABLE_MAX];
    uint32_t certificate_count;
    struct disk_report disks[LOG_DIRS_MAX];
    struct io_space spaces[LOG_DIRS_MAX]; /* Zero: unknown. */
    uint32_t disk_count;
    struct scrape_listener listeners[NODE_LISTENERS_MAX];
    uint32_t listener_count;
    const char *quorum_role; /* NULL: unknown. */
    bool broker_only, controller_only;
};

#define SCRAPE_TOPICS_MAX 2000u

struct scrape_selection {
    const void **entries; /* In the scrape's arena. */
    uint32_t count;
};

/* The first `max` eligible entries of a map, in the order of their keys. */
struct scrape_selection scrape_select(struct scrape *scrape,
                                      const struct map *map,
                                      bool (*eligible)(const void *entry),
                                      uint32_t max);

static inline void scrape_add(struct scrape *scrape, enum collected metric, uint64_t amount)
{
    scrape->values[metric] += (double)amount;
}

static inline void scrape_max(struct scrape *scrape, enum collected metric, double value)
{
    if (value > scrape->values[metric]) scrape->values[metric] = value;
}

/* Find an entry, or create a zeroed one with a copy of the key. NULL: out of memory. */
void *scrape_entry(struct scrape *scrape, struct map *map, struct view key, size_t size_bytes);
struct scrape_topic *scrape_topic(struct scrape *scrape, struct view name);
struct scrape_partition *scrape_partition(struct scrape *scrape, struct view topic, int32_t index);
struct scrape_partition *scrape_partition_in(struct scrape *scrape,
                                             struct scrape_topic *owner,
                                             int32_t index);

/* The partition's replica on the current shard. NULL: there is none, or it has no log. */
const struct replica *scrape_replica(const struct scrape *scrape,
                                     const struct scrape_partition *partition);

/* Continue the sweep of a map, or start one; the context of `visit` is the scrape. True: it ended.
 */
bool scrape_sweep(struct scrape *scrape,
                  const struct map *map,
                  void (*visit)(void *context, struct map_node *entry));

/* The phases. Each returns true when it has finished on the current shard. */
bool scrape_totals(struct scrape *scrape);
bool scrape_traffic(struct scrape *scrape);
bool scrape_replicas(struct scrape *scrape);
bool scrape_groups(struct scrape *scrape);
bool scrape_times(struct scrape *scrape);  /* Completes the lag that needs no ListOffsets. */
bool scrape_shares(struct scrape *scrape); /* One step, O(loaded share partitions). */

/* The last phase, on the first shard: ask the leaders for what the lag needs. */
enum scrape_status scrape_leaders(struct scrape *scrape);

/* Its leader is to be asked in the current round. */
void scrape_want(struct scrape *scrape, struct scrape_partition *partition);

/* The series of COLLECTED_LISTENER_CONNECTIONS under this name. */
void scrape_put_listeners(const struct scrape *scrape, const char *name, struct out *out);

/* Derive the remaining results after SCRAPE_DONE. */
void scrape_replicas_finish(struct scrape *scrape);
void scrape_groups_finish(struct scrape *scrape);
