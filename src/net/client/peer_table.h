/* peer_table.h - one record for each host and port that a node connects to: the addresses of its
 * last successful DNS lookup, and the address that worked last.
 *
 * A failed lookup leaves the addresses alone. A record has at most one lookup in progress, whose
 * result is stored when the record is next used, so the table needs no timer. A full table drops
 * the record that was used least recently.
 *
 * Thread: any shard. All use the first shard's table, under its lock, and get copies. */
#pragma once

#include <pthread.h>

#include "io/resolve.h"
#include "net/client/client.h"

struct peer_table {
    pthread_mutex_t lock; /* Guards the rest. */
    struct list records;  /* Least recently used first. */
    uint32_t count;
    uint64_t lookups; /* Started so far. */
};

/* The node's lookups are numbered from 1, and resolved <= ended <= started. */
struct peer_record {
    struct io_addresses addresses;     /* Empty until a lookup has succeeded. */
    struct io_address working;         /* Of the last connection that became ready; zeroed: none. */
    uint64_t started, ended, resolved; /* The last lookup that started, ended and succeeded. */
    int64_t started_ms;
    int error; /* Of lookup `ended`: 0, -ENOENT, -EIO or -ENOMEM. */
};

void peer_table_init(struct shard *shard);
void peer_table_free(struct shard *shard);

/* A copy of the endpoint's record, which is created if necessary. Starts a lookup, unless one is in
 * progress or has started less than `max_age_ms` ago. If there is no memory for a record, the copy
 * has no addresses, and its error is -ENOMEM. */
struct peer_record peer_table_refresh(struct shard *shard,
                                      const struct net_endpoint *endpoint,
                                      int64_t max_age_ms);

/* A connection to the endpoint has become ready at `address`. */
void peer_table_set_working(struct shard *shard,
                            const struct net_endpoint *endpoint,
                            const struct io_address *address);
