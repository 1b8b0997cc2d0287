/* calls.h - requests that several kinds of client send. */
#pragma once

#include "gen/fetch_response.h"
#include "sim/cluster/actor.h"

struct calls_batch {
    uint32_t log;
    struct history_value first; /* The other records have the next numbers. */
    uint32_t count;
    int64_t producer_id; /* -1: not idempotent, and sent with acks=1. */
    int16_t epoch;
    int32_t sequence;
    const char *transactional_id; /* Borrowed; NULL: none. */
    bool explicit_add; /* Sent in a version that does not add the partition to the transaction. */
};

/* Send the batch to its leader. False: the leader is being looked up instead. */
bool calls_produce(struct actor *actor, const struct calls_batch *batch);

/* Returns the error of the batch's Produce response, and records an acknowledgement. */
int16_t calls_produced(struct actor *actor, const struct calls_batch *batch, const void *response);

/* Whether a read_committed consumer skips this transactional batch of a Fetch response. */
bool calls_is_aborted(const struct fetch_response_partition_data *data,
                      const struct batch_header *wanted);

/* Request the group's stable offset for the first data partition. */
void calls_fetch_offset(struct actor *actor, int32_t node_id, const char *group);

/* Returns the error of that OffsetFetch response, and sets `offset` if it is NONE. */
int16_t calls_fetched_offset(const void *response, int64_t *offset);

static inline struct view calls_data_topic(const struct actor *actor)
{
    return view_of_string(actor->world->history.topics[WORLD_DATA_TOPIC].name);
}
