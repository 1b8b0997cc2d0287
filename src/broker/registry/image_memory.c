/* image_memory.c - see image_memory.h. */
#include "broker/registry/image_memory.h"

#include <stdatomic.h>

/* A decrease wraps around, and so does the node's part of it. */
static void account(struct image_memory *memory, uint64_t change_bytes)
{
    uint64_t before = atomic_fetch_add(&memory->total_bytes, change_bytes);
    uint64_t counted = MIN(before + change_bytes, memory->counted_max_bytes) -
                       MIN(before, memory->counted_max_bytes);
    (void)__atomic_fetch_add(&memory->node->used_bytes, counted, __ATOMIC_RELAXED);
}

static void *get(struct mem *mem, size_t size_bytes)
{
    struct image_memory *memory = container_of(mem, struct image_memory, mem);
    void *block = memory->node->get(memory->node, size_bytes);
    if (block != NULL) account(memory, size_bytes);
    return block;
}

static void put(struct mem *mem, void *block, size_t size_bytes)
{
    struct image_memory *memory = container_of(mem, struct image_memory, mem);
    account(memory, 0 - (uint64_t)size_bytes);
    memory->node->put(memory->node, block, size_bytes);
}

void image_memory_init(struct image_memory *memory, struct mem *node, uint64_t counted_max_bytes)
{
    *memory = (struct image_memory){
        .mem.get = get, .mem.put = put, .node = node, .counted_max_bytes = counted_max_bytes};
}
