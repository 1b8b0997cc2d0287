/* group_scan.h - groups and committed offsets, for a reader that keeps no pointer between steps.
 * Everything returned is valid until the next step. */
#pragma once

#include "base/map.h"

struct groups;

/* The keys are the group ids. */
const struct map *group_scan_ids(const struct groups *groups);

/* A group's committed offsets, for group_scan_offset(). NULL: there is no such group. */
const struct map *group_scan_offsets(const struct groups *groups, struct view id);

struct group_scanned_offset {
    struct view topic;
    int32_t partition;
    int64_t offset;
};

/* False: its topic was deleted. */
MUST_USE bool group_scan_offset(struct map_node *entry, struct group_scanned_offset *out);

/* Visit at once all offsets of a group for which that is true. Those of one topic are adjacent. */
void group_scan_all_offsets(const struct groups *groups,
                            struct view id,
                            void (*visit)(void *context, const struct group_scanned_offset *offset),
                            void *context);
