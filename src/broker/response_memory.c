/* response_memory.c - see response_memory.h. */
#include "broker/response_memory.h"

static uint64_t total_bytes(const struct node *node)
{
    if (node->mem->limit_bytes > 0) return node->mem->limit_bytes;
    int64_t usable_bytes = node->options.usable_memory_bytes;
    return usable_bytes > 0 ? (uint64_t)usable_bytes : UINT64_MAX;
}

static uint64_t free_below(const struct node *node, uint64_t limit_bytes)
{
    uint64_t used_bytes = mem_used(node->mem);
    return limit_bytes - MIN(used_bytes, limit_bytes);
}

static uint32_t clamp(uint64_t bytes)
{
    return (uint32_t)MIN(MAX(bytes, RESPONSE_MEMORY_MIN_BYTES), UINT32_MAX);
}

/* Encoding copies the records once more, so a response may take twice its limit. The second term is
 * for a node whose partitions and groups alone take half of its memory. */
uint32_t response_memory_for_consumer(const struct node *node)
{
    uint64_t usual_bytes = free_below(node, total_bytes(node) / 2) / 16;
    uint64_t least_bytes = free_below(node, total_bytes(node)) / 1024;
    return clamp(MAX(usual_bytes, least_bytes));
}

uint32_t response_memory_for_broker(const struct node *node)
{
    return clamp(free_below(node, total_bytes(node)) / 16);
}

bool response_memory_is_low(const struct node *node)
{
    return free_below(node, total_bytes(node) / 8 * 5) == 0;
}
