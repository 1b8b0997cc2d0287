/* traffic.h - what clients have produced to and consumed from each topic on one shard.
 *
 * A topic's counters last until it is deleted, so they do not fall when a replica moves away.
 * Thread: the shard's. */
#pragma once

#include "base/map.h"

struct traffic_counts {
    uint64_t produced_bytes, produced_records, consumed_bytes;
    uint64_t writes, failed_writes, reads, failed_reads; /* One for each partition of a request. */
    uint64_t schema_refusals;                            /* Batches. */
};

struct traffic_topic {
    struct map_node by_id;
    struct uuid id;
    struct traffic_counts counts;
};

struct traffic {
    struct map topics;          /* Of struct traffic_topic; the owner initializes it. */
    struct traffic_topic *last; /* Counted last, or NULL. */
    struct traffic_counts total;
};

static inline void traffic_counts_add(struct traffic_counts *into, struct traffic_counts from)
{
    into->produced_bytes += from.produced_bytes;
    into->produced_records += from.produced_records;
    into->consumed_bytes += from.consumed_bytes;
    into->writes += from.writes;
    into->failed_writes += from.failed_writes;
    into->reads += from.reads;
    into->failed_reads += from.failed_reads;
    into->schema_refusals += from.schema_refusals;
}

/* Find or create a topic's entry. NULL: out of memory. */
struct traffic_topic *traffic_topic_get(struct traffic *traffic, struct uuid id);

/* Without memory only the total is counted. */
static inline void traffic_count(struct traffic *traffic,
                                 struct uuid id,
                                 struct traffic_counts counts)
{
    if (traffic->last == NULL || !uuid_equal(traffic->last->id, id))
        traffic->last = traffic_topic_get(traffic, id);
    if (traffic->last != NULL) traffic_counts_add(&traffic->last->counts, counts);
    traffic_counts_add(&traffic->total, counts);
}

void traffic_topic_deleted(struct traffic *traffic, struct uuid id);
void traffic_free(struct traffic *traffic);
