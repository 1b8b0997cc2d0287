/* map.c - chained hash map with doubling. Load factor at most one.
 *
 * Rehashing touches every node, which stalls the event loop if the map is large. So a large map
 * only copies its buckets when it doubles, and the following inserts split a few each. */
#include "base/map.h"

#define MAP_BUCKETS_FIRST    16u
#define MAP_SPLIT_AT_GROWTH  4096u
#define MAP_SPLIT_PER_INSERT 8u

/* Multiply and fold (wyhash's step): cheap, seeded, well mixed. */
static uint64_t map_mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

uint64_t map_hash(uint64_t seed, struct view key)
{
    uint64_t h = seed ^ 0x9e3779b97f4a7c15u ^ ((uint64_t)key.size << 32);
    const uint8_t *p = key.data;
    uint32_t left = key.null ? 0 : key.size;

    while (left >= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        h = map_mix(h ^ word, 0xe7037ed1a0b428dbu);
        p += 8;
        left -= 8;
    }
    uint64_t tail = 0;
    if (left > 0) memcpy(&tail, p, left);
    return map_mix(h ^ tail, 0x8ebc6af09c88c6e3u ^ seed);
}

void map_init(struct map *map, struct mem *mem, uint64_t seed)
{
    *map = (struct map){.mem = mem, .seed = seed};
}

void map_free(struct map *map)
{
    mem_put(map->mem, map->buckets, map->bucket_count * sizeof(map->buckets[0]));
    map->buckets = NULL;
    map->bucket_count = 0;
    map->count = 0;
    map->unsplit = 0;
}

static struct map_node **map_bucket(const struct map *map, uint64_t hash)
{
    if (UNLIKELY(map->unsplit > 0)) {
        uint64_t lower = hash & (map->bucket_count / 2 - 1);
        if (lower < map->unsplit) return &map->buckets[lower];
    }
    return &map->buckets[hash & (map->bucket_count - 1)];
}

struct map_node *map_find(const struct map *map, struct view key)
{
    if (map->count == 0) return NULL;
    uint64_t hash = map_hash(map->seed, key);
    for (struct map_node *node = *map_bucket(map, hash); node != NULL; node = node->next)
        if (node->hash == hash && view_equal(node->key, key)) return node;
    return NULL;
}

static void map_split(struct map *map, uint32_t count)
{
    for (; count > 0 && map->unsplit > 0; count--) {
        struct map_node *node = map->buckets[--map->unsplit];
        map->buckets[map->unsplit] = NULL;
        while (node != NULL) {
            struct map_node *next = node->next;
            struct map_node **bucket = &map->buckets[node->hash & (map->bucket_count - 1)];
            node->next = *bucket;
            *bucket = node;
            node = next;
        }
    }
}

static bool map_grow(struct map *map)
{
    uint32_t count = map->bucket_count == 0 ? MAP_BUCKETS_FIRST : map->bucket_count * 2;
    struct map_node **buckets = mem_get(map->mem, count * sizeof(buckets[0]));
    if (buckets == NULL) return map->bucket_count != 0; /* Longer chains still work. */

    struct map_node **old = map->buckets;
    uint32_t old_count = map->bucket_count;
    map->buckets = buckets;
    map->bucket_count = count;
    map->unsplit = old_count;
    if (old_count > 0) memcpy(buckets, old, old_count * sizeof(old[0]));
    map_split(map, MAP_SPLIT_AT_GROWTH);
    mem_put(map->mem, old, old_count * sizeof(old[0]));
    return true;
}

bool map_insert(struct map *map, struct map_node *node)
{
    assert_slow(map_find(map, node->key) == NULL);
    return map_insert_duplicate(map, node);
}

bool map_insert_duplicate(struct map *map, struct map_node *node)
{
    if (UNLIKELY(map->unsplit > 0))
        map_split(map, MAP_SPLIT_PER_INSERT);
    else if (map->count >= map->bucket_count && !map_grow(map))
        return false;
    node->hash = map_hash(map->seed, node->key);
    struct map_node **bucket = map_bucket(map, node->hash);
    node->next = *bucket;
    *bucket = node;
    map->count++;
    return true;
}

void map_remove(struct map *map, struct map_node *node)
{
    struct map_node **at = map_bucket(map, node->hash);
    while (*at != node) {
        assert(*at != NULL);
        at = &(*at)->next;
    }
    *at = node->next;
    node->next = NULL;
    map->count--;
}

struct map_node *map_next(const struct map *map, const struct map_node *node)
{
    uint32_t i = 0;
    if (node != NULL) {
        if (node->next != NULL) return node->next;
        i = (uint32_t)(map_bucket(map, node->hash) - map->buckets) + 1;
    }
    for (; i < map->bucket_count; i++)
        if (map->buckets[i] != NULL) return map->buckets[i];
    return NULL;
}
