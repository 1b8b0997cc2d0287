/* applications.h - the clients that use a drill's topics, and what they were acknowledged.
 *
 * The operator's fiber calls these functions, and they may block it. */
#pragma once

#include "sim/commands/caller.h"

#define APPLICATIONS_RECORDS_MAX      8192U
#define APPLICATIONS_TRANSACTIONS_MAX 1024U

enum application_kind {
    APPLICATION_PRODUCER,
    APPLICATION_NEW_PRODUCER, /* Joins a producer that has kept its id in another cluster. */
    APPLICATION_TRANSACTOR,
    APPLICATION_CONSUMER, /* Commits offsets, and purges records as Kafka Streams does. */
    APPLICATION_KINDS
};

struct application {
    struct caller caller;
    bool (*work)(struct application *self); /* One operation. False: it has failed. */
    uint32_t successes;                     /* Since it was started. */
    int64_t producer_id;                    /* -1: none. */
    int16_t epoch;
    int32_t sequences[SITE_LOGS];
};

struct acknowledged_record {
    const struct world_partition *partition;
    enum site_log log;
    int64_t offset;
    uint64_t value_hash;
    uint32_t transaction; /* 0: none. */
};

struct applications {
    struct application all[APPLICATION_KINDS];
    bool stopping;
    int64_t busy_until_us; /* Afterwards they slow down, so that long waits stay cheap. */
    uint64_t last_value;
    struct acknowledged_record records[APPLICATIONS_RECORDS_MAX];
    uint32_t record_count;
    /* By transaction, from 1: when its commit was acknowledged, or 0. */
    int64_t committed_us[APPLICATIONS_TRANSACTIONS_MAX];
    uint32_t transaction_count;
    int64_t purged; /* The highest offset that a DeleteRecords has named for SITE_PURGED. */
};

void applications_init(struct drill *drill);

/* Returns when each application has completed an operation in this cluster. */
void applications_start(struct drill *drill, struct site *site);

/* Lets them work for a random time below `max_ms`. */
void applications_work(struct drill *drill, uint32_t max_ms);

/* The first lets each finish its operation. The second leaves transactions open. */
void applications_stop(struct drill *drill);
void applications_kill(struct drill *drill);

/* The operator writes at least so many bytes to the partition, in large batches. */
void applications_fill(struct drill *drill,
                       struct site *site,
                       enum site_log log,
                       uint32_t size_bytes);
