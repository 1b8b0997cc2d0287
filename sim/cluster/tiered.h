/* tiered.h - seeds with tiered storage: their settings, the faults of the object store, and the
 * checks of what it holds.
 *
 * The first data topic is tiered, and so is a scratch topic that allows unclean elections.
 *
 * - Every record that a replica has dropped from its disk is in a completely uploaded segment, in
 *   the leader epoch that the replica has for its offset, and equals the committed one.
 * - After the faults, each leader has copied its closed segments, and has deleted the unfinished
 *   ones and those below its log start offset. */
#pragma once

#include "broker/tier_options.h"
#include "gen/create_topics_request.h"
#include "sim/harness/chance.h"

#define TIERED_CONFIGS_MAX 3U

struct log;
struct server;
struct world;
struct world_partition;

struct tiered {
    struct tier_options options;
    struct chance chance;
    int64_t next_fault_us;
    char retention[24]; /* The value of a topic config. */
    bool faulty;        /* The store has faults now. */
};

/* Give the servers tiered storage, if the seed has it. Before their other settings. */
void tiered_configure(struct world *world);

/* Add the configs that make topic `number` of the history tiered. Returns how many. */
int32_t tiered_topic_configs(struct world *world,
                             uint32_t number,
                             struct create_topics_request_creatable_topic_config *out);

/* Inject or repair faults of the store. */
void tiered_tick(struct world *world);

/* Compare the replica's remote records below `end` with the ledger, and advance its `verified`. */
void tiered_verify(struct world *world,
                   const struct server *server,
                   struct world_partition *partition,
                   const struct log *log,
                   int64_t end);

/* For world_await(): whether the leaders have nothing left to copy or delete. */
bool tiered_settled(struct world *world, bool required);

/* Whether the store has no objects except proposals (tier/marker.h) and unfinished copies. */
bool tiered_store_is_unused(struct world *world);
