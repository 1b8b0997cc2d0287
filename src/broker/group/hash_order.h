/* hash_order.h - the order in which Kafka's group coordinator lists groups and members.
 *
 * Kafka iterates over its hash tables: by slot, and within a slot the newest first. The size
 * of such a table follows from the most entries it ever had, so the order can differ after a table
 * has lost entries. */
#pragma once

#include "base/arena.h"

/* Larger tables keep their order, which bounds the work of one call. */
#define HASH_ORDER_MAX 1024u

/* An array of structs, in order of insertion. */
struct hash_order_entries {
    void *items;
    uint32_t count;
    size_t item_bytes;
    size_t key_at; /* Offset of the struct view that is the key. */
};

/* Sort `entries` in place. They are some or all of a table of `table_count` entries. Scratch memory
 * comes from `arena`; without it, the arena has failed and the order is unchanged. */
void hash_order_sort(struct arena *arena, struct hash_order_entries entries, uint32_t table_count);
