/* capacity.h - the CPUs and the memory that this process may use. Blocks. Any thread. */
#pragma once

#include <stdint.h>

/* UINT64_MAX: no limit, or it cannot be read. */
struct capacity {
    uint64_t cpus; /* At least 1. A fractional quota is rounded up. */
    uint64_t memory_bytes;
};

/* The lowest limits of a process's cgroups (v1 and v2) and of their ancestors, as far as those are
 * mounted. `proc` is the directory with its `cgroup` and `mountinfo` files. */
struct capacity capacity_of_cgroups(const char *proc);

/* The same for the calling thread, also limited by its affinity mask and by physical memory. */
struct capacity capacity_available(void);

/* The part of that memory by which buffers and shards are sized. The rest is left to the program,
 * the page cache and the kernel's socket buffers. */
static inline uint64_t capacity_usable_bytes(struct capacity capacity)
{
    return capacity.memory_bytes / 4 * 3;
}
