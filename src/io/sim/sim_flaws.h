/* sim_flaws.h - flipped bits and unreadable sectors of a simulated disk.
 *
 * A flaw changes what a process reads. sim_node_peek() and sim_files_walk() still show the bytes
 * that were written, so a checker can tell the flaw from a copy of it that a process has made. A
 * flaw follows its file through renames and crashes. It ends when its bytes are overwritten or
 * truncated. Writing the flipped value back does not end it. */
#pragma once

#include "io/sim/sim.h"

/* The unit in which the page cache reads, whatever the device's sectors are. */
#define SIM_FLAW_SECTOR_BYTES 4096U

#define SIM_FLAWS_MAX 8U /* Of one file. */

struct sim_flaw {
    uint32_t at_bytes, end_bytes;
    uint8_t flipped; /* These bits of its one byte. 0: reads that touch its bytes get -EIO. */
};

struct sim_flaws {
    struct sim_flaw items[SIM_FLAWS_MAX];
    uint32_t count;
};

static inline struct sim_flaw sim_flaw_of_bit(uint32_t at_bytes, uint32_t bit)
{
    return (struct sim_flaw){at_bytes, at_bytes + 1, (uint8_t)(1U << bit)};
}

/* The sector that has this byte, in a file of this size. */
static inline struct sim_flaw sim_flaw_of_sector(uint32_t at_bytes, uint32_t size_bytes)
{
    uint32_t from = at_bytes - at_bytes % SIM_FLAW_SECTOR_BYTES;
    return (struct sim_flaw){from, MIN(from + SIM_FLAW_SECTOR_BYTES, size_bytes), 0};
}

/* False: there is no such file, the bytes are not synced or have a flaw, or it has too many. */
MUST_USE bool sim_flaws_add(struct sim_node *node, const char *path, struct sim_flaw flaw);

/* End the flaw that begins at this byte, if there is one. */
void sim_flaws_remove(struct sim_node *node, const char *path, uint32_t at_bytes);

/* Empty if there is no such file. */
struct sim_flaws sim_flaws_of(struct sim_node *node, const char *path);

/* Whether one of them is in the bytes from `at_bytes` to below `end_bytes`. */
bool sim_flaws_touch(const struct sim_flaws *flaws, uint64_t at_bytes, uint64_t end_bytes);
