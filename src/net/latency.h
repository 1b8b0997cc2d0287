/* latency.h - a shard's request times, by API and phase.
 *
 * Times come from the event loop's millisecond clock, so they cost no clock reads, and a request
 * that ends in the iteration that read it takes 0 ms. Thread: the shard's. */
#pragma once

#include "base/histogram.h"
#include "base/mem.h"

/* Rows are indexed by API key. The last one has the Fetch requests of replicas, which the row of
 * Fetch does not include. */
#define LATENCY_APIS           128
#define LATENCY_FOLLOWER_FETCH (LATENCY_APIS - 1)

/* Recent requests are those of the current and the previous period. */
#define LATENCY_PERIOD_MS 60000

struct request;
struct shard;

enum latency_phase {
    LATENCY_QUEUE,  /* From its arrival to its handler. */
    LATENCY_LOCAL,  /* Slices and worker jobs; for Produce, until this node has stored it. */
    LATENCY_REMOTE, /* Waiting for followers, a commit, the controller or the end of a long poll. */
    LATENCY_TOTAL,  /* The sum of the three. */
    LATENCY_PHASES
};

struct latency_times {
    struct histogram phases[LATENCY_PHASES];
};

struct latency_row {
    uint64_t instant;              /* Requests of 0 ms that are not in `current` yet. */
    struct latency_times current;  /* Of this period. */
    struct latency_times previous; /* Of the period before. */
    struct latency_times older;    /* Of all earlier ones. */
};

struct latency {
    struct latency_row *rows[LATENCY_APIS]; /* NULL until the first request. */
    int64_t period_end_ms;
};

/* Count a request that ends at `now_ms`. Without memory it is not counted. */
void latency_observe(struct latency *latency, const struct request *request, int64_t now_ms);

/* Start a new period if one is due. Call every few seconds, and before latency_read(). */
void latency_advance(struct latency *latency, int64_t now_ms);

/* Add a row's requests since startup to `all`, and its recent ones to `recent`. */
void latency_read(const struct latency_row *row,
                  struct latency_times *all,
                  struct latency_times *recent);

void latency_merge(struct latency_times *into, const struct latency_times *from);
void latency_free(struct latency *latency, struct mem *mem);

/* Up to date, and borrowed for the life of the shard. */
const struct latency *shard_latency(struct shard *shard);
