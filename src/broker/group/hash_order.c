/* hash_order.c - see hash_order.h. */
#include "broker/group/hash_order.h"

#include "base/java_hash.h"

#define FIBONACCI_MULTIPLIER 0x9e3779b97f4a7c15u /* 2^64 divided by the golden ratio. */

/* A table has at least two slots, and doubles above 4/3 entries per slot. */
static uint32_t slot_bits(uint32_t table_count)
{
    uint32_t bits = 1;
    while (3 * table_count > (4u << bits))
        bits++;
    return bits;
}

static uint32_t slot_of(const uint8_t *item, size_t key_at, uint32_t bits)
{
    struct view key;
    memcpy(&key, item + key_at, sizeof(key));
    int64_t hash = (int32_t)java_hash(key);
    return (uint32_t)(((uint64_t)hash * FIBONACCI_MULTIPLIER) >> (64 - bits));
}

void hash_order_sort(struct arena *arena, struct hash_order_entries entries, uint32_t table_count)
{
    if (entries.count < 2 || MAX(entries.count, table_count) > HASH_ORDER_MAX) return;
    uint32_t bits = slot_bits(table_count);
    size_t size = entries.item_bytes;
    uint8_t *copy = arena_take(arena, entries.count * size);
    if (copy == NULL) return;
    memcpy(copy, entries.items, entries.count * size);

    /* A counting sort. */
    uint16_t slots[HASH_ORDER_MAX], next[HASH_ORDER_MAX + 1] = {0};
    for (uint32_t i = 0; i < entries.count; i++) {
        slots[i] = (uint16_t)slot_of(copy + i * size, entries.key_at, bits);
        next[slots[i] + 1]++;
    }
    for (uint32_t slot = 1; slot < (1u << bits); slot++)
        next[slot] += next[slot - 1];
    for (uint32_t i = entries.count; i-- > 0;)
        memcpy((uint8_t *)entries.items + next[slots[i]]++ * size, copy + i * size, size);
}
