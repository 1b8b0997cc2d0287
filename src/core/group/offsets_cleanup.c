/* offsets_cleanup.c - tombstones for expired offsets and for those of deleted topics, in slices. */
#include "core/group/offsets_internal.h"
#include "core/metadata/image.h"

_Static_assert(2 * GROUPS_SLICE_WORK < STEP_RECORDS_MAX, "the tombstones of a slice fit in a step");

static bool tombstone(struct step *step, const struct offset *offset)
{
    const struct offset_topic *topic = offset->topic;
    return offsets_tombstone_put(step, topic->group->id, topic->name, offset->partition);
}

static bool slice_is_full(const struct step *step)
{
    return step->record_count >= GROUPS_SLICE_WORK || group_step_is_full(step);
}

/* ---- expiry ---------------------------------------------------------------------------------- */

static bool offset_expired(const struct group *group, const struct offset *offset, int64_t wall_ms)
{
    int64_t base_ms = offset->value.commit_ms;
    if (group->type->retention_start_ms != NULL)
        base_ms = group->type->retention_start_ms(group, base_ms);
    if (base_ms == INT64_MAX || offsets_is_pending(offset)) return false;
    if (offset->value.expire_ms >= 0) return wall_ms >= offset->value.expire_ms;
    return base_ms <= wall_ms - group->groups->options.retention_ms;
}

static bool group_unused(const struct group *group)
{
    if (group->type->subscribed == NULL || group_usage(group) != GROUP_UNUSED) return false;
    group->groups->work += group->groups->pending_by_partition.count / 16;
    return offsets_open(group->groups, group->id).count == 0;
}

static enum step_result group_expire(struct group *group,
                                     struct step *step,
                                     int64_t wall_ms,
                                     uint64_t work_end)
{
    struct groups *groups = group->groups;
    struct offset **at = &groups->expiring_offset;
    const struct offset_topic *checked = NULL;
    bool subscribed = false;
    uint32_t left = group->offsets.count;
    if (*at == NULL) *at = offsets_next(group, NULL);
    for (; *at != NULL; *at = offsets_next(group, *at)) {
        assert((*at)->topic->group == group);
        if (groups->work++ >= work_end || group_step_is_full(step)) return STEP_MORE;
        if (!offset_expired(group, *at, wall_ms)) continue;
        if (checked != (*at)->topic) {
            checked = (*at)->topic;
            subscribed = offsets_is_subscribed(group, checked->name);
        }
        if (subscribed) continue;
        if (!tombstone(step, *at)) return STEP_E_MEMORY;
        left--;
    }
    return left == 0 && group_unused(group) ? group->type->tombstones(group, step) : STEP_DONE;
}

enum step_result offsets_expire(struct groups *groups, struct step *step, int64_t wall_ms)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    groups_begin(groups, step);
    for (struct group *group; (group = groups_cursor_resume(groups, &groups->expiring)) != NULL;) {
        if (groups->work++ >= work_end || slice_is_full(step)) return STEP_MORE;
        enum step_result result = group_expire(group, step, wall_ms, work_end);
        if (result != STEP_DONE) return result;
        groups_cursor_advance(&groups->expiring);
    }
    return STEP_DONE;
}

/* ---- deleted topics -------------------------------------------------------------------------- */

/* A zero id on either side matches. */
static bool topic_is(const struct offset_value *value, struct uuid id)
{
    return uuid_is_zero(value->topic_id) || uuid_is_zero(id) || uuid_equal(value->topic_id, id);
}

bool offsets_is_deleted(const struct offset *offset)
{
    const struct topic_entry *entry = offset->topic->entry;
    const struct image *image = offset->topic->group->groups->image;
    struct uuid id = offset->value.topic_id;
    /* The partition was loaded after the deletion, and its log does not have the tombstone. */
    if (image != NULL && !uuid_is_zero(id) && image_topic_by_id(image, id) == NULL) return true;
    return offset->value.record_offset < entry->deleted_before &&
           topic_is(&offset->value, entry->deleted_id);
}

bool offsets_topic_deleted(struct groups *groups, struct view topic, struct uuid topic_id)
{
    bool any_pending = false;
    list_foreach (link, &groups->pending_offsets) {
        struct pending_offset *pending = container_of(link, struct pending_offset, link);
        if (view_equal(pending->topic, topic) && topic_is(&pending->value, topic_id))
            any_pending = pending->topic_deleted = true;
    }
    struct map_node *node = map_find(&groups->topic_index, topic);
    if (node == NULL) return any_pending;
    struct topic_entry *entry = container_of(node, struct topic_entry, by_name);
    /* Recreated and deleted again before the purge ended: both topic ids are gone. */
    bool again = !list_empty(&entry->deleted);
    entry->deleted_id = again ? (struct uuid){{0}} : topic_id;
    entry->deleted_before = groups->offset_end;
    if (!again) list_append(&groups->deleted_topics, &entry->deleted);
    if (list_empty(&entry->users)) return true;
    /* Splice all users onto the end of `unpurged`. */
    entry->users.next->previous = entry->unpurged.previous;
    entry->unpurged.previous->next = entry->users.next;
    entry->users.previous->next = &entry->unpurged;
    entry->unpurged.previous = entry->users.previous;
    list_init(&entry->users);
    return true;
}

/* A topic leaves `unpurged` only when it needs no tombstone, so a failed append is retried. */
static enum step_result purge_topic(struct offset_topic *topic, struct step *step)
{
    uint32_t records_before = step->record_count;
    list_foreach (link, &topic->offsets) {
        const struct offset *offset = container_of(link, struct offset, link);
        if (slice_is_full(step)) return STEP_MORE;
        topic->group->groups->work++;
        if (offsets_is_deleted(offset) && !tombstone(step, offset)) return STEP_E_MEMORY;
    }
    if (step->record_count > records_before) return STEP_DONE;
    list_remove(&topic->in_entry);
    list_append(&topic->entry->users, &topic->in_entry);
    return STEP_DONE;
}

/* A second tombstone for a partition does no harm. */
static enum step_result purge_pending(const struct groups *groups, struct step *step)
{
    list_foreach (link, &groups->pending_offsets) {
        const struct pending_offset *pending = container_of(link, struct pending_offset, link);
        if (!pending->topic_deleted) continue;
        if (slice_is_full(step)) break;
        if (!offsets_tombstone_put(step, pending->group, pending->topic, pending->partition))
            return STEP_E_MEMORY;
    }
    return step->record_count > 0 ? STEP_MORE : STEP_DONE;
}

enum step_result offsets_purge(struct groups *groups, struct step *step)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    groups_begin(groups, step);
    list_foreach (at, &groups->deleted_topics) {
        struct topic_entry *entry = container_of(at, struct topic_entry, deleted);
        list_foreach (link, &entry->unpurged) {
            if (groups->work >= work_end) return STEP_MORE;
            enum step_result result =
                purge_topic(container_of(link, struct offset_topic, in_entry), step);
            if (result != STEP_DONE) return result;
        }
        if (list_empty(&entry->unpurged)) list_remove(&entry->deleted);
    }
    return purge_pending(groups, step);
}
