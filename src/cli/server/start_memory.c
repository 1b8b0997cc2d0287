/* start_memory.c - see start_memory.h.
 *
 * Under a small limit, all threads share one heap, and large blocks go straight back to the kernel.
 * That costs lock contention, and a page fault for each page of a large request.
 *
 * Under a large limit, there is a heap for each shard, and large blocks are reused. One heap cannot
 * use the free blocks of another, so the heaps are trimmed when the process nears the limit.
 * Allocations trigger that check instead of a timer, so that a burst cannot outrun it.
 *
 * A trim leaves the ends of the heaps. While they are resident, allocations fail that much earlier.
 */
#include "cli/server/start_memory.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "sys/memory.h"
#include "sys/platform/platform.h"

#define KIB INT64_C(1024)
#define MIB (1024 * KIB)

/* What the program takes beside the node's memory: itself, its libraries, its threads' stacks. */
#define OWN_BYTES         (24 * MIB)
#define SMALL_LIMIT_BYTES (256 * MIB)
/* The ends of all heaps together take at most this fraction of the limit. */
#define ENDS_DIVISOR 16
/* A thread updates the shared counter after it has allocated so much. */
#define REPORT_BYTES (128 * KIB)

/* `step` more may become resident before the next check. The result is bounded, because the limit
 * does not cover the libraries' memory, which must not starve the node. */
static void withhold_uncounted(struct start_memory *memory, int64_t resident, int64_t step)
{
    int64_t ends = ((int64_t)memory->mem.limit_bytes + OWN_BYTES) / ENDS_DIVISOR;
    int64_t uncounted = resident - OWN_BYTES - (int64_t)mem_used(&memory->mem);
    int64_t withheld = MIN(uncounted, ends) + step;
    memory->withheld_bytes = (uint64_t)MAX(withheld, 0);
}

/* Trims the heaps if that is due. Returns how much may be allocated before the next call. */
static int64_t check_resident(struct start_memory *memory)
{
    int64_t limit = (int64_t)memory->mem.limit_bytes, step = limit / 128;
    int64_t resident = (int64_t)platform_usage().resident_bytes;
    if (resident == 0) { /* It is unknown, for example without a free file descriptor. */
        platform_trim_heaps();
        return limit / 8;
    }
    memory->lowest_bytes = MIN(memory->lowest_bytes, resident);
    /* A node that really uses most of its limit is trimmed again only after it has grown. */
    int64_t trim_at = MAX(limit / 4 * 3, memory->lowest_bytes + step);
    int64_t allowance = MAX((trim_at - resident) / 2, step);
    if (resident >= trim_at) {
        platform_trim_heaps();
        memory->lowest_bytes = resident = (int64_t)platform_usage().resident_bytes;
    }
    withhold_uncounted(memory, resident, step);
    return allowance;
}

static void count_allocation(struct start_memory *memory, size_t size_bytes)
{
    static _Thread_local int64_t unreported_bytes;
    unreported_bytes += (int64_t)size_bytes;
    if (unreported_bytes < REPORT_BYTES) return;
    /* Only the thread that uses up the allowance checks, so no two checks run at once. */
    int64_t before = atomic_fetch_sub(&memory->unchecked_bytes, unreported_bytes);
    if (before > 0 && before <= unreported_bytes) memory->unchecked_bytes = check_resident(memory);
    unreported_bytes = 0;
}

static bool admit(struct mem *mem, size_t size_bytes)
{
    struct start_memory *memory = container_of(mem, struct start_memory, mem);
    count_allocation(memory, size_bytes);
    return mem_used(mem) + size_bytes + memory->withheld_bytes <= mem->limit_bytes;
}

static void *counted_get(struct mem *mem, size_t size_bytes)
{
    return admit(mem, size_bytes) ? calloc(1, size_bytes) : NULL;
}

static void *counted_take(struct mem *mem, size_t size_bytes)
{
    return admit(mem, size_bytes) ? malloc(size_bytes) : NULL;
}

void start_memory_init(struct start_memory *memory, int64_t max_bytes, uint32_t shard_count)
{
    *memory = (struct start_memory){.unchecked_bytes = max_bytes / 4};
    memory_init(&memory->mem, max_bytes == 0 ? 0 : (uint64_t)MAX(max_bytes - OWN_BYTES, OWN_BYTES));
    if (max_bytes == 0) return;
    struct platform_heaps heaps = {.count = 1, .mapped_bytes = 64 * KIB, .spare_bytes = 256 * KIB};
    if (max_bytes > SMALL_LIMIT_BYTES) {
        heaps.count = shard_count + 1;
        heaps.spare_bytes = (uint32_t)MIN(max_bytes / ENDS_DIVISOR / heaps.count, 64 * MIB);
        heaps.mapped_bytes = heaps.spare_bytes / 2;
        memory->mem.get = counted_get;
        memory->mem.take = counted_take;
    }
    platform_limit_heaps(heaps);
}
