/* image_memory.h - the memory of the registry's image.
 *
 * Stored schemas must load, and must not take the memory that Kafka's clients need. So the node's
 * limit refuses no allocation of the image, and only a part of the image counts towards that limit.
 * Thread: any. */
#pragma once

#include "base/mem.h"

struct image_memory {
    struct mem mem;
    struct mem *node;
    uint64_t counted_max_bytes;
    _Atomic uint64_t total_bytes; /* Private. */
};

/* `node` must outlive it. */
void image_memory_init(struct image_memory *memory, struct mem *node, uint64_t counted_max_bytes);
