/* group_scan.c - see group_scan.h. */
#include "core/group/group_scan.h"

#include "core/group/offsets_internal.h"

const struct map *group_scan_ids(const struct groups *groups)
{
    return &groups->by_id;
}

const struct map *group_scan_offsets(const struct groups *groups, struct view id)
{
    const struct group *group = groups_find(groups, id);
    return group == NULL ? NULL : &group->offsets;
}

bool group_scan_offset(struct map_node *entry, struct group_scanned_offset *out)
{
    const struct offset *offset = container_of(entry, struct offset, node);
    *out =
        (struct group_scanned_offset){offset->topic->name, offset->partition, offset->value.offset};
    return !offsets_is_deleted(offset);
}
