/* spread_inside.h - shared by spread.c and spread_split.c. */
#pragma once

#include "broker/broker.h"
#include "broker/shard/spread.h"
#include "net/subrequest.h"

/* Above this much decoded data, splitting and joining run on a worker thread. */
#define SPREAD_INLINE_BYTES (512u * 1024u)

/* A request that is out at other shards. In the request's arena. */
struct spread {
    struct request *request;
    struct node *node;
    const struct spread_rule *rule;
    struct subrequest **subrequests; /* By shard; NULL: nothing for it. */
    uint32_t out;                    /* Not home yet. */
    bool gone;
    uint8_t *owners;                    /* By item of the request, in its order. */
    size_t item_count, item_next;       /* How many there are, and how many have an owner so far. */
    int32_t topic_next, partition_next; /* Where item_next is in a request by topics. */
    uint64_t owner_set;                 /* One bit per shard. */
    void **messages;                    /* By shard, after the split. */
    void *response;                     /* After the join. */
    /* Make the response from those of the subrequests; NULL: no memory, or they do not fit. */
    void *(*join)(struct spread *spread);
};

struct spread *spread_new(struct request *request, const struct spread_rule *rule);
MUST_USE bool spread_add(struct spread *spread, uint32_t shard, const void *message);
void spread_send(struct spread *spread);
void spread_refuse(struct spread *spread, struct request *request); /* No memory; NULL is fine. */
void spread_note_owner(const struct request *request, uint32_t owner); /* connection_note_owner */
void spread_whole(struct request *request, uint32_t owner);

/* spread_split.c */
void spread_keys(struct request *request, const struct spread_rule *rule);
void spread_topics(struct request *request, const struct spread_rule *rule);
