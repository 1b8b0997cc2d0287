/* key_partition.c - which partition of an internal topic owns a key. */
#include "base/utf8.h"
#include "broker/shard/shards.h"

uint32_t shards_key_hash(struct view key)
{
    uint32_t hash = 0;
    for (uint32_t at = 0; at < key.size;) {
        if (key.data[at] < 0x80) {
            hash = 31 * hash + key.data[at++];
            continue;
        }
        uint32_t c = utf8_next(key, &at);
        if (c >= 0x10000) { /* Java hashes UTF-16 units: two for these. */
            hash = 31 * hash + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + c;
    }
    return hash;
}

uint32_t shards_key_partition(struct view key, uint32_t partitions)
{
    uint32_t hash = shards_key_hash(key);
    assert(partitions > 0);
    if (hash == 0x80000000u) return 0;
    if (hash > 0x80000000u) hash = 0 - hash;
    return hash % partitions;
}
