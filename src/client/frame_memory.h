/* frame_memory.h - memory that reuses one block for large frames.
 *
 * malloc returns such blocks to the kernel, and new pages cost more than copying records does. */
#pragma once

#include "base/mem.h"

struct frame_memory {
    struct mem mem;

    /* Private. */
    struct mem *parent;
    void *block; /* Or NULL. */
    bool in_use;
};

/* `out` must not move. Free it after all that was allocated from it. */
void frame_memory_init(struct mem *parent, struct frame_memory *out);
void frame_memory_free(struct frame_memory *memory);
