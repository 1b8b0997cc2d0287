/* java_hash.h - Java's String.hashCode(), on which Kafka's choice of coordinators and the order of
 * its lists depend. */
#pragma once

#include "base/utf8.h"

/* `text` is UTF-8. The hash of null is 0. */
static inline uint32_t java_hash(struct view text)
{
    uint32_t hash = 0;
    for (uint32_t at = 0; at < text.size;) {
        if (text.data[at] < 0x80) {
            hash = 31 * hash + text.data[at++];
            continue;
        }
        uint32_t c = utf8_next(text, &at);
        if (c >= 0x10000) { /* Java hashes UTF-16 units: two for these. */
            hash = 31 * hash + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + c;
    }
    return hash;
}

/* The partition of an internal topic that owns a group id or a transactional id. */
static inline uint32_t java_hash_partition(struct view key, uint32_t partitions)
{
    uint32_t hash = java_hash(key);
    assert(partitions > 0);
    if (hash == 0x80000000U) return 0;
    if (hash > 0x80000000U) hash = 0 - hash;
    return hash % partitions;
}
