/* clean_map.c - an open-addressed table of key hashes, and a map of transactional producers. */
#include "log/compaction/clean_map.h"

#include <openssl/evp.h>

#define SLOTS_MIN   16U
#define SLOTS_FIRST 1024U

bool clean_map_hash_begin(struct clean_map *map)
{
    /* The hash protects no data, so a system-wide FIPS preference does not apply. */
    EVP_MAC *siphash = EVP_MAC_fetch(NULL, "SIPHASH", "-fips");
    map->hash = siphash == NULL ? NULL : EVP_MAC_CTX_new(siphash);
    EVP_MAC_free(siphash);
    return map->hash != NULL;
}

void clean_map_hash_end(struct clean_map *map)
{
    EVP_MAC_CTX_free(map->hash);
    map->hash = NULL;
}

/* These calls do not allocate and fail only on wrong sizes. */
static void hash_key(const struct clean_map *map, struct view key, uint64_t hash[2])
{
    size_t size = 0;
    bool hashed =
        EVP_MAC_init(map->hash, (const uint8_t *)map->hash_key, sizeof(map->hash_key), NULL) == 1 &&
        EVP_MAC_update(map->hash, key.data, key.size) == 1 &&
        EVP_MAC_final(map->hash, (uint8_t *)hash, &size, 2 * sizeof(hash[0])) == 1;
    assert(hashed);
    assert(size == 2 * sizeof(hash[0]));
    if (hash[1] == 0) hash[1] = 1; /* Zero marks an empty slot. */
}

void clean_map_end(struct clean_map *map, struct mem *mem)
{
    map->slots = mem_put(mem, map->slots, (size_t)map->slot_count * sizeof(map->slots[0]));
    map->slot_count = 0;
}

/* The slot with this hash, or the empty one where it would go. */
static struct clean_slot *clean_slot(const struct clean_map *map, uint64_t low, uint64_t high)
{
    uint32_t at = (uint32_t)((low >> 32) * map->slot_count >> 32);
    for (;;) {
        struct clean_slot *slot = &map->slots[at];
        if (slot->hash_high == 0) return slot;
        if (slot->hash_low == low && slot->hash_high == high) return slot;
        if (++at == map->slot_count) at = 0;
    }
}

static bool clean_map_resize(struct clean_map *map, uint32_t count)
{
    struct clean_slot *old = map->slots;
    uint32_t old_count = map->slot_count;
    struct clean_slot *slots = mem_get(map->mem, (size_t)count * sizeof(slots[0]));
    if (slots == NULL) return false;
    map->slots = slots;
    map->slot_count = count;
    map->used_max = (uint32_t)((uint64_t)count * 9 / 10);
    for (uint32_t i = 0; i < old_count; i++)
        if (old[i].hash_high != 0) *clean_slot(map, old[i].hash_low, old[i].hash_high) = old[i];
    mem_put(map->mem, old, (size_t)old_count * sizeof(old[0]));
    return true;
}

/* The old and the new table together stay within the limit. The last step takes all that the old
 * table leaves, which is at least four fifths. */
static bool clean_map_grow(struct clean_map *map)
{
    uint64_t count = MAX((uint64_t)map->slot_count * 4, SLOTS_FIRST);
    if (count * 5 > map->slots_max) count = map->slots_max - map->slot_count;
    return count > map->slot_count && clean_map_resize(map, (uint32_t)count);
}

bool clean_map_begin(struct clean_map *map, struct mem *mem, uint64_t max_bytes)
{
    assert(map->slots == NULL);
    map->mem = mem;
    map->used = 0;
    map->slots_max = (uint32_t)MAX(MIN(max_bytes, INT32_MAX) / sizeof(map->slots[0]), SLOTS_MIN);
    return clean_map_grow(map);
}

bool clean_map_put(struct clean_map *map, struct view key, int64_t offset)
{
    uint64_t hash[2];
    hash_key(map, key, hash);
    struct clean_slot *slot = clean_slot(map, hash[0], hash[1]);
    if (slot->hash_high == 0) {
        if (map->used >= map->used_max) {
            if (!clean_map_grow(map)) return false;
            slot = clean_slot(map, hash[0], hash[1]);
        }
        map->used++;
    }
    *slot = (struct clean_slot){hash[0], hash[1], offset};
    return true;
}

int64_t clean_map_get(const struct clean_map *map, struct view key)
{
    uint64_t hash[2];
    hash_key(map, key, hash);
    const struct clean_slot *slot = clean_slot(map, hash[0], hash[1]);
    return slot->hash_high == 0 ? -1 : slot->offset;
}

/* ---- transactions ---------------------------------------------------------------------------- */

void clean_txns_begin(struct clean_txns *txns,
                      struct mem *mem,
                      const struct clean_aborted *aborted,
                      uint32_t count)
{
    *txns = (struct clean_txns){.mem = mem, .aborted = aborted, .aborted_count = count};
    map_init(&txns->map, mem, 0); /* No seed: the server assigns producer IDs. */
}

void clean_txns_end(struct clean_txns *txns)
{
    struct map_node *next;
    for (struct map_node *node = map_next(&txns->map, NULL); node != NULL; node = next) {
        next = map_next(&txns->map, node);
        map_remove(&txns->map, node);
        mem_put(txns->mem, container_of(node, struct clean_producer, node),
                sizeof(struct clean_producer));
    }
    map_free(&txns->map);
}

static struct clean_producer *clean_producer(struct clean_txns *txns, int64_t id)
{
    struct map_node *node = map_find(&txns->map, view_of(&id, sizeof(id)));
    if (node != NULL) return container_of(node, struct clean_producer, node);
    struct clean_producer *producer = mem_get(txns->mem, sizeof(*producer));
    if (producer == NULL) return NULL;
    producer->id = id;
    producer->node.key = view_of(&producer->id, sizeof(producer->id));
    if (map_insert(&txns->map, &producer->node)) return producer;
    mem_put(txns->mem, producer, sizeof(*producer));
    return NULL;
}

/* Begin the aborted transactions up to `offset`. */
static bool clean_begin_up_to(struct clean_txns *txns, int64_t offset)
{
    while (txns->next < txns->aborted_count && txns->aborted[txns->next].offset_first <= offset) {
        const struct clean_aborted *aborted = &txns->aborted[txns->next];
        struct clean_producer *producer = clean_producer(txns, aborted->producer_id);
        if (producer == NULL) return false;
        producer->aborting = aborted->offset_last >= offset; /* A pass may start after it. */
        producer->observed = false;
        producer->transaction = *aborted;
        txns->next++;
    }
    return true;
}

bool clean_txns_data(struct clean_txns *txns,
                     int64_t producer_id,
                     int64_t last_offset,
                     struct clean_seen *out)
{
    *out = (struct clean_seen){0};
    if (!clean_begin_up_to(txns, last_offset)) return false;
    struct clean_producer *producer = clean_producer(txns, producer_id);
    if (producer == NULL) return false;
    if (producer->aborting) {
        producer->observed = true;
        out->discardable = true;
    } else {
        producer->committed = true;
    }
    return true;
}

bool clean_txns_marker(struct clean_txns *txns,
                       int64_t producer_id,
                       int64_t offset,
                       bool commit,
                       struct clean_seen *out)
{
    *out = (struct clean_seen){0};
    if (!clean_begin_up_to(txns, offset)) return false;
    struct clean_producer *producer = clean_producer(txns, producer_id);
    if (producer == NULL) return false;
    if (commit) {
        out->discardable = !producer->committed;
        producer->committed = false;
        return true;
    }
    out->keep_abort = producer->aborting && producer->observed;
    out->discardable = !out->keep_abort;
    out->transaction = producer->transaction;
    producer->aborting = false;
    return true;
}
