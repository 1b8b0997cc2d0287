/* calls.h - requests that several kinds of client send. */
#pragma once

#include "gen/create_topics_response.h"
#include "gen/fetch_response.h"
#include "sim/clients/actor.h"

struct calls_batch {
    uint32_t log;
    struct history_value first; /* The other records have the next numbers. */
    uint32_t count;
    int64_t producer_id;           /* -1: not idempotent. */
    bool leader_only;              /* acks=1 */
    uint32_t restarts, power_cuts; /* Of the history, when the batch was made. */
    int16_t epoch;
    int32_t sequence;
    const char *transactional_id; /* Borrowed; NULL: none. */
    bool explicit_add; /* Sent in a version that does not add the partition to the transaction. */
};

/* Send the batch to its leader. False: the leader is being looked up instead. */
bool calls_produce(struct actor *actor, const struct calls_batch *batch);

/* The same, to a given node and in a given version. */
void calls_produce_to(struct actor *actor,
                      const struct calls_batch *batch,
                      int32_t node_id,
                      int16_t version);

/* Returns the error of the batch's Produce response, and records an acknowledgement. */
int16_t calls_produced(struct actor *actor, const struct calls_batch *batch, const void *response);

/* Whether a read_committed consumer skips this transactional batch of a Fetch response. */
bool calls_is_aborted(const struct fetch_response_partition_data *data,
                      const struct batch_header *wanted);

/* Request the group's stable offset for the first data partition. */
void calls_fetch_offset(struct actor *actor, int32_t node_id, const char *group);

/* Returns the error of that OffsetFetch response, and sets `offset` if it is NONE. */
int16_t calls_fetched_offset(const void *response, int64_t *offset);

/* Create a topic of the history with default configs. */
void calls_create_topic(struct actor *actor, uint32_t topic);

/* Whether that topic exists now, according to the response. */
bool calls_created(struct actor *actor, const struct create_topics_response *response);

/* Whether the node has all committed metadata. Otherwise its responses may be stale, as in Kafka.
 */
bool calls_is_current(const struct world *world, int32_t node_id);

/* Whether the node is current and the newest leader of a data partition. */
bool calls_leads(struct world *world, uint32_t log, int32_t node_id);

static inline struct view calls_topic_of(const struct actor *actor, uint32_t log)
{
    return view_of_string(actor->world->history.topics[log / HISTORY_PARTITIONS_MAX].name);
}

static inline struct view calls_data_topic(const struct actor *actor)
{
    return view_of_string(actor->world->history.topics[WORLD_DATA_TOPIC].name);
}
