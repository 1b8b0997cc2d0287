/* key_partition.c - which partition of an internal topic owns a key. */
#include "base/java_hash.h"
#include "broker/shard/shards.h"

uint32_t shards_key_partition(struct view key, uint32_t partitions)
{
    return java_hash_partition(key, partitions);
}
