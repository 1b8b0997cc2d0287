/* first_batch.h - keeps a producer's later batches behind one that it will send again.
 *
 * A log accepts any sequence number from a producer that it does not know. If the producer's first
 * batch gets a retriable error and the second is appended, the first can never be stored
 * (KAFKA-15591). So the node remembers the refused batch for a while, even if it does not know the
 * partition yet.
 *
 * Kafka demands sequence 0 of an empty log instead. That leaves out logs with the records of other
 * producers, and is fatal for a librdkafka producer whose topic was deleted and created again.
 *
 * Memory: the node's, with a fixed limit. Thread: any shard's, under one lock. */
#pragma once

#include <pthread.h>

#include "base/list.h"
#include "base/map.h"
#include "base/uuid.h"

struct node;
struct produce_request;
struct replica;

struct first_batches {
    pthread_mutex_t lock;
    struct map entries;
    struct list by_age;
    _Atomic int64_t until_ms; /* All entries have expired by then. */
};

void first_batch_init(struct first_batches *all, struct node *node);
void first_batch_free(struct first_batches *all);

/* A batch that has not been appended. */
struct first_batch {
    struct replica *replica; /* If it is NULL, the next three fields name the partition. */
    struct uuid topic_id;    /* Zero: the request has the name. */
    struct view topic;
    int32_t partition;
    struct view records;
};

/* The batch gets `error`. False: it would have to be remembered, but there is no memory. */
bool first_batch_refused(struct node *node, const struct first_batch *batch, int16_t error);

/* The same for all batches of a request. */
void first_batch_refused_all(struct node *node, const struct produce_request *in, int16_t error);

/* Immediately before the append. False: an earlier batch of its producer must come first. */
MUST_USE bool first_batch_admit(struct replica *replica, struct view records);
