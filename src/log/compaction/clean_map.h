/* clean_map.h - the cleaner's offset map (the latest offset of each key) and transaction tracking.
 *
 * A key is kept as its 128-bit SipHash-2-4, so each costs 24 bytes whatever its length. The hash
 * key is random for each pass, so a client cannot cause collisions. */
#pragma once

#include <openssl/types.h>

#include "base/map.h"
#include "base/mem.h"
#include "base/view.h"

struct clean_slot {
    uint64_t hash_low; /* Both zero: empty. */
    uint64_t hash_high;
    int64_t offset;
};

struct clean_map {
    struct clean_slot *slots;
    struct mem *mem;
    uint32_t slot_count;
    uint32_t slots_max;
    uint32_t used;
    uint32_t used_max; /* Kafka's load factor, 0.9. */
    uint64_t hash_key[2];
    EVP_MAC_CTX *hash;
    int64_t offset_end; /* The map covers all records below this offset. */
};

/* A small map that grows with its keys, using at most `max_bytes` but at least 16 slots. `mem` must
 * outlive it. False: no memory. */
MUST_USE bool clean_map_begin(struct clean_map *map, struct mem *mem, uint64_t max_bytes);
void clean_map_end(struct clean_map *map, struct mem *mem);

/* Bracket the calls below within one job, so that no uncounted memory outlives it. False: OpenSSL
 * has no memory or no SipHash. */
MUST_USE bool clean_map_hash_begin(struct clean_map *map);
void clean_map_hash_end(struct clean_map *map);

/* Record the key's latest offset. False: the map is full and unchanged. */
MUST_USE bool clean_map_put(struct clean_map *map, struct view key, int64_t offset);

/* The key's latest offset, or -1. */
int64_t clean_map_get(const struct clean_map *map, struct view key);

/* ---- transactions ---------------------------------------------------------------------------- */

struct clean_aborted {
    int64_t producer_id;
    int64_t offset_first;
    int64_t offset_last;
    int64_t last_stable;
};

struct clean_producer {
    struct map_node node;
    int64_t id;
    bool aborting;  /* It is inside an aborted transaction. */
    bool observed;  /* This pass has seen a data batch of that transaction. */
    bool committed; /* This pass has seen a data batch that was not aborted. */
    struct clean_aborted transaction;
};

/* Follows the transactions through the batches of a pass, in order. */
struct clean_txns {
    struct mem *mem;
    struct map map;
    const struct clean_aborted *aborted; /* By offset_first. */
    uint32_t aborted_count;
    uint32_t next; /* The first that has not begun yet. */
};

void clean_txns_begin(struct clean_txns *txns,
                      struct mem *mem,
                      const struct clean_aborted *aborted,
                      uint32_t count);
void clean_txns_end(struct clean_txns *txns);

struct clean_seen {
    bool discardable; /* Data of an aborted transaction, or a marker whose data is all gone. */
    bool keep_abort;  /* An abort marker that is retained, with its transaction index entry. */
    struct clean_aborted transaction;
};

/* The next data batch of a transaction. False: no memory. */
MUST_USE bool clean_txns_data(struct clean_txns *txns,
                              int64_t producer_id,
                              int64_t last_offset,
                              struct clean_seen *out);

/* The next marker. False: no memory. */
MUST_USE bool clean_txns_marker(struct clean_txns *txns,
                                int64_t producer_id,
                                int64_t offset,
                                bool commit,
                                struct clean_seen *out);
