/* keyed.h - the topic "keyed", on which the cluster world exercises the log's background jobs.
 *
 * It has its own producers and consumer, because it loses records by compaction, retention and
 * DeleteRecords at any offset, and with them the state that idempotence rests on. */
#pragma once

#include "sim/checkers/history.h"
#include "sim/harness/chance.h"

#define KEYED_NAME        "keyed"
#define KEYED_TOPIC       (HISTORY_TOPICS_MAX - 1) /* Its number in the history. */
#define KEYED_LOG         (KEYED_TOPIC * HISTORY_PARTITIONS_MAX)
#define KEYED_PARTITIONS  2U
#define KEYED_CONFIGS_MAX 24U

struct replica;
struct server;
struct world;
struct world_partition;

struct keyed {
    bool exists;             /* In this seed. */
    bool compacted, deletes; /* cleanup.policy, when the topic is created. */
    bool keeps_tombstones;   /* For longer than the run. */
    struct keyed_config {
        const char *name, *value; /* Literals. */
    } configs[KEYED_CONFIGS_MAX];
    uint32_t config_count;
    uint32_t partition_count;
    struct keyed_partition {
        int64_t busy_from_us, busy_until_us; /* After the creation; otherwise it is idle. */
        int64_t jump_us;                     /* When its offsets next jump; INT64_MAX: never. */
        int64_t acknowledged_end;            /* Of acks=all. */
    } partitions[KEYED_PARTITIONS];
    int64_t created_us; /* When a client first found the topic; 0: not yet. */
    struct chance chance;
};

/* Draw the topic's settings from the seed's features, and add its clients. */
void keyed_plan(struct world *world);

/* A new value for one of the topic's configs; a NULL value stands for the default. */
struct keyed_config keyed_draw_change(struct world *world);

/* NULL until some node has published the topic. */
struct world_partition *keyed_partition(struct world *world, uint32_t index);

/* Whether producers write to the partition now. */
bool keyed_is_busy(const struct world *world, uint32_t index);

/* Before an event-loop iteration: if it is time, a leader on this shard appends a record about 2^31
 * offsets ahead, as if the records in between had been written and compacted away. */
void keyed_jump(struct world *world, struct server *server, uint32_t shard);

enum keyed_producer { KEYED_PLAIN, KEYED_IDEMPOTENT, KEYED_TRANSACTIONAL };

/* Its clients, each in the file of its name. */
void actor_keyed_producer_add(struct world *world, enum keyed_producer type);
void actor_keyed_reader_add(struct world *world);
