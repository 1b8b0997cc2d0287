/* shard_table.c - see shard_table.h. */
#include "broker/shard/shard_table.h"

#include <pthread.h>
#include <stdatomic.h>

#define SLOT_BITS  16u
#define SHARDS_MAX 64u

/* A slot is zero, or the shard's index plus one, with this flag while it counts as load. */
#define SLOT_COUNTED 0x80u

/* A shard may have this many replicas more than 5/4 of the average. */
#define LOAD_SLACK 3u

/* As a fraction of 2^32. A search found that this one spreads best the partitions that are 1 to 12
 * apart, for 2 to 8 shards. */
#define ROTATION_STEP 0xf0f5a5a5u

struct shard_table {
    uint32_t shard_count;
    pthread_mutex_t lock; /* Guards the loads, and writes to the slots. */
    uint32_t load_total;
    uint32_t loads[SHARDS_MAX];
    _Atomic uint8_t slots[1u << SLOT_BITS];
};

struct shard_table *shard_table_new(struct mem *mem, uint32_t shard_count)
{
    assert(shard_count >= 2 && shard_count <= SHARDS_MAX);
    struct shard_table *table = mem_get(mem, sizeof(*table));
    if (table == NULL) return NULL;
    table->shard_count = shard_count;
    table->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    return table;
}

void shard_table_free(struct mem *mem, struct shard_table *table)
{
    if (table != NULL) mem_put(mem, table, sizeof(*table));
}

static uint32_t name_hash(struct view topic)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    for (uint32_t i = 0; i < topic.size; i++)
        hash = (hash ^ topic.data[i]) * 16777619u;
    return hash;
}

/* The partitions of one topic get consecutive slots, so they do not collide with each other. */
static _Atomic uint8_t *slot_of(struct shard_table *table, uint32_t hash, int32_t partition)
{
    uint32_t first = hash * 0x9e3779b1u >> (32 - SLOT_BITS);
    return &table->slots[(first + (uint32_t)partition) % ARRAY_SIZE(table->slots)];
}

static uint32_t shard_in(uint8_t slot)
{
    assert(slot != 0);
    return (slot & ~SLOT_COUNTED) - 1;
}

/* Each block of shard_count consecutive partitions covers all shards, in a rotation of its own. */
static uint32_t proposed_shard(const struct shard_table *table, uint32_t hash, int32_t partition)
{
    uint32_t count = table->shard_count, index = (uint32_t)partition;
    uint32_t fraction = index / count * ROTATION_STEP;
    uint64_t rotation = (uint64_t)fraction * count >> 32;
    return (uint32_t)((rotation + hash + index) % count);
}

static uint32_t shard_with_room(const struct shard_table *table, uint32_t proposed)
{
    uint32_t count = table->shard_count, best = proposed;
    if (table->loads[proposed] < table->load_total * 5 / 4 / count + LOAD_SLACK) return proposed;
    for (uint32_t i = 1; i < count; i++)
        if (table->loads[(proposed + i) % count] < table->loads[best])
            best = (proposed + i) % count;
    return best;
}

uint32_t shard_table_owner(struct shard_table *table, struct view topic, int32_t partition)
{
    uint32_t hash = name_hash(topic);
    _Atomic uint8_t *slot = slot_of(table, hash, partition);
    uint8_t value = *slot;
    if (value != 0) return shard_in(value);
    pthread_mutex_lock(&table->lock);
    if (*slot == 0) *slot = (uint8_t)(proposed_shard(table, hash, partition) + 1);
    pthread_mutex_unlock(&table->lock);
    return shard_in(*slot);
}

uint32_t shard_table_place(struct shard_table *table, struct view topic, int32_t partition)
{
    uint32_t hash = name_hash(topic);
    _Atomic uint8_t *slot = slot_of(table, hash, partition);
    uint8_t value = *slot;
    if (value & SLOT_COUNTED) return shard_in(value);
    pthread_mutex_lock(&table->lock);
    value = *slot;
    uint32_t shard = value != 0 ? shard_in(value)
                                : shard_with_room(table, proposed_shard(table, hash, partition));
    if (!(value & SLOT_COUNTED)) {
        table->loads[shard]++;
        table->load_total++;
        *slot = (uint8_t)((shard + 1) | SLOT_COUNTED);
    }
    pthread_mutex_unlock(&table->lock);
    return shard;
}

uint32_t shard_table_leave(struct shard_table *table, struct view topic, int32_t partition)
{
    _Atomic uint8_t *slot = slot_of(table, name_hash(topic), partition);
    uint8_t value = *slot;
    if (value == 0) return SHARD_TABLE_NONE;
    uint32_t shard = shard_in(value);
    if (!(value & SLOT_COUNTED)) return shard;
    pthread_mutex_lock(&table->lock);
    if (*slot & SLOT_COUNTED) {
        assert(table->loads[shard] > 0);
        table->loads[shard]--;
        table->load_total--;
        *slot = (uint8_t)(shard + 1);
    }
    pthread_mutex_unlock(&table->lock);
    return shard;
}
