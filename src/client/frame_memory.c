/* frame_memory.c - see frame_memory.h. */
#include "client/frame_memory.h"

#define LARGE_BYTES (128U << 10)
#define BLOCK_BYTES (8U << 20)

static void *get_zeroed(struct mem *mem, size_t size_bytes)
{
    return mem_get(container_of(mem, struct frame_memory, mem)->parent, size_bytes);
}

static void *take(struct mem *mem, size_t size_bytes)
{
    struct frame_memory *memory = container_of(mem, struct frame_memory, mem);
    if (memory->in_use || size_bytes < LARGE_BYTES || size_bytes > BLOCK_BYTES)
        return mem_take(memory->parent, size_bytes);
    if (memory->block == NULL) memory->block = mem_take(memory->parent, BLOCK_BYTES);
    memory->in_use = memory->block != NULL;
    return memory->block;
}

static void put(struct mem *mem, void *block, size_t size_bytes)
{
    struct frame_memory *memory = container_of(mem, struct frame_memory, mem);
    if (block == memory->block)
        memory->in_use = false;
    else
        mem_put(memory->parent, block, size_bytes);
}

void frame_memory_init(struct mem *parent, struct frame_memory *out)
{
    *out = (struct frame_memory){
        .mem.get = get_zeroed, .mem.take = take, .mem.put = put, .parent = parent};
}

void frame_memory_free(struct frame_memory *memory)
{
    assert(!memory->in_use);
    memory->block = mem_put(memory->parent, memory->block, BLOCK_BYTES);
}
