/* start_memory.h - the memory of a node, which keeps the process within dohle.memory.max.
 *
 * `struct mem` counts only the blocks in use. This also bounds the free memory that malloc keeps.
 * Thread: any, after start_memory_init(). */
#pragma once

#include "base/mem.h"

struct start_memory {
    struct mem mem;

    /* Private. */
    _Atomic int64_t
        unchecked_bytes;  /* May be allocated before the next check of the resident size. */
    int64_t lowest_bytes; /* The lowest resident size since the last trim. */
    _Atomic uint64_t withheld_bytes; /* The part of the limit that is resident but not in use. */
};

/* `max_bytes` 0: no limit. It configures malloc, so a process calls it once. */
void start_memory_init(struct start_memory *memory, int64_t max_bytes, uint32_t shard_count);
