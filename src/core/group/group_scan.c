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

static struct group_scanned_offset scanned(const struct offset *offset)
{
    return (struct group_scanned_offset){offset->topic->name, offset->partition,
                                         offset->value.offset};
}

bool group_scan_offset(struct map_node *entry, struct group_scanned_offset *out)
{
    const struct offset *offset = container_of(entry, struct offset, node);
    *out = scanned(offset);
    return !offsets_is_deleted(offset);
}

/* If so, no deletion of the topic applies to `offset` that has spared `other`. */
static bool is_no_older_than(const struct offset *offset, const struct offset *other)
{
    return other != NULL && offset->topic == other->topic &&
           uuid_equal(offset->value.topic_id, other->value.topic_id) &&
           offset->value.record_offset >= other->value.record_offset;
}

void group_scan_all_offsets(const struct groups *groups,
                            struct view id,
                            void (*visit)(void *context, const struct group_scanned_offset *offset),
                            void *context)
{
    const struct group *group = groups_find(groups, id);
    const struct offset *at = NULL, *spared = NULL;
    while (group != NULL && (at = offsets_next(group, at)) != NULL) {
        if (!is_no_older_than(at, spared)) {
            if (offsets_is_deleted(at)) continue;
            spared = at;
        }
        struct group_scanned_offset offset = scanned(at);
        visit(context, &offset);
    }
}
