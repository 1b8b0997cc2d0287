/* key_partition.c - which partition of an internal topic owns a key. */
#include "base/java_hash.h"
#include "broker/shard/shards.h"

uint32_t shards_key_partition(struct view key, uint32_t partitions)
{
    uint32_t hash = java_hash(key);
    assert(partitions > 0);
    if (hash == 0x80000000u) return 0;
    if (hash > 0x80000000u) hash = 0 - hash;
    return hash % partitions;
}
