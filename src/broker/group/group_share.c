/* group_share.c - see group_share.h. */
#include "broker/group/group_share.h"

#include "broker/group/group_coordinator.h"

static bool still_coordinator(struct share_bulk *bulk)
{
    const struct group_share_change *change = container_of(bulk, struct group_share_change, bulk);
    return coordinator_generation(change->part) == change->generation;
}

static void destroy(struct group_share_change *change)
{
    arena_free(&change->arena);
    mem_put(change->bulk.node->mem, change, sizeof(*change));
}

static void finish(struct coordinator_hold *hold, enum kafka_error error)
{
    struct group_share_change *change = container_of(hold, struct group_share_change, hold);
    share_bulk_unlock(&change->bulk);
    change->done(change, error);
    destroy(change);
}

static void open_draft(struct group_share_change *change, uint32_t topics_max)
{
    change->exists =
        share_group_find(group_coordinator_groups(change->part), change->bulk.group, &change->info);
    coordinator_step(change->part, &change->step, NULL);
    change->step.arena = &change->arena;
    share_draft_begin(&change->draft, &change->step, change->bulk.node->image,
                      change->info.partitions, topics_max);
}

static void commit_draft(struct group_share_change *change,
                         void (*then)(struct coordinator_hold *hold, enum kafka_error error))
{
    struct share_group_state_partition_metadata_value value = share_draft_value(&change->draft);
    enum kafka_error error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    struct groups *groups = group_coordinator_groups(change->part);
    if (!change->arena.failed &&
        share_group_put_partitions(groups, &change->step, change->bulk.group, &value)) {
        if (change->needs_epoch)
            change->bulk.state_epoch =
                share_group_put_next_epoch(groups, &change->step, change->bulk.group);
        change->needs_epoch = false;
        if (!change->arena.failed) error = coordinator_commit(change->part, &change->step);
    }
    change->hold.done = then;
    if (error == KAFKA_NONE)
        coordinator_hold(change->part, &change->hold);
    else
        finish(&change->hold, error);
}

/* After an error all partitions stay listed as initializing or deleting, for the next attempt. */
static void state_changed(struct share_bulk *bulk)
{
    struct group_share_change *change = container_of(bulk, struct group_share_change, bulk);
    if (!still_coordinator(bulk)) {
        finish(&change->hold, KAFKA_NOT_COORDINATOR);
        return;
    }
    open_draft(change, bulk->count);
    if (bulk->error != KAFKA_NONE || !change->exists) {
        finish(&change->hold, change->exists ? KAFKA_NONE : KAFKA_GROUP_ID_NOT_FOUND);
        return;
    }
    for (uint32_t i = 0; i < bulk->count; i++) {
        struct share_draft_topic *entry =
            share_draft_topic(&change->draft, bulk->items[i].key.topic_id);
        if (entry == NULL) continue;
        entry->deleting = false;
        if (bulk->operation == SHARE_INITIALIZE)
            entry->flags[bulk->items[i].key.partition] = SHARE_DRAFT_INITIALIZED;
    }
    commit_draft(change, finish);
}

static void announced(struct coordinator_hold *hold, enum kafka_error error)
{
    struct group_share_change *change = container_of(hold, struct group_share_change, hold);
    if (error != KAFKA_NONE || change->bulk.count == 0)
        finish(hold, error);
    else
        share_bulk_run(&change->bulk);
}

struct group_share_change *group_share_begin(struct coordinator_part *part,
                                             struct view group,
                                             enum share_operation operation,
                                             uint32_t topics_max)
{
    struct node *node = coordinator_node(part);
    struct group_share_change *change = mem_get(node->mem, sizeof(*change));
    if (change == NULL) return NULL;
    arena_init(&change->arena, node->mem, 0);
    change->part = part;
    change->generation = coordinator_generation(part);
    change->bulk = (struct share_bulk){.node = node,
                                       .arena = &change->arena,
                                       .operation = operation,
                                       .group = arena_copy(&change->arena, group),
                                       .wanted = still_coordinator,
                                       .done = state_changed};
    if (change->arena.failed || !share_bulk_lock(&change->bulk)) {
        destroy(change);
        return NULL;
    }
    open_draft(change, topics_max);
    change->bulk.state_epoch = change->info.epoch;
    return change;
}

void group_share_add_partition(struct group_share_change *change,
                               struct share_key key,
                               int64_t start_offset,
                               void *context)
{
    struct share_draft_topic *entry = share_draft_topic(&change->draft, key.topic_id);
    if (entry == NULL) return;
    entry->deleting = false;
    entry->flags[key.partition] |= SHARE_DRAFT_INITIALIZING;
    share_bulk_add(&change->bulk, key, start_offset, context);
}

bool group_share_add_topic(struct group_share_change *change, struct uuid topic_id, void *context)
{
    struct share_draft_topic *entry = share_draft_topic(&change->draft, topic_id);
    uint32_t before = change->bulk.count;
    if (entry == NULL) return false;
    if (entry->visited) return entry->deleting;
    for (int32_t p = 0; p < entry->topic->partition_count; p++) {
        if (entry->deleting || entry->flags[p] != 0)
            share_bulk_add(&change->bulk, (struct share_key){topic_id, p}, -1, context);
        entry->flags[p] = 0;
    }
    entry->visited = true;
    entry->deleting = change->bulk.count > before;
    return entry->deleting;
}

void group_share_start(struct group_share_change *change, enum kafka_error error)
{
    /* As in Kafka, a group that has never had share state gets no record from a deletion, or from
     * a reset that names no existing topic. */
    bool needless = change->info.partitions == NULL &&
                    (change->bulk.operation == SHARE_DELETE || change->draft.count == 0);
    change->hold.done = finish;
    if (error != KAFKA_NONE)
        group_fail(change->part, &change->hold, error);
    else if (needless)
        coordinator_confirm(change->part, &change->hold, KAFKA_NONE);
    else
        commit_draft(change, announced);
}

/* ---- heartbeats and group deletion ----------------------------------------------------------- */

static int32_t initialized_count(const struct share_draft_topic *entry)
{
    int32_t count = 0;
    for (int32_t p = 0; p < entry->topic->partition_count; p++)
        count += (entry->flags[p] & SHARE_DRAFT_INITIALIZED) != 0;
    return count;
}

static void initialized(struct group_share_change *change, enum kafka_error error)
{
    char group[128];
    if (error != KAFKA_NONE || change->bulk.error == KAFKA_NONE) return;
    say(change->bulk.node->say, SAY_WARN, SAY_IN_GROUP,
        "share group \"%s\": its partitions are not assigned until their state is initialized in __share_group_state: %s; retrying",
        say_bytes(change->bulk.group, group, sizeof(group)), kafka_error_name(change->bulk.error));
}

void group_share_initialize(struct coordinator_part *part, struct view group, struct arena *scratch)
{
    struct groups *groups = group_coordinator_groups(part);
    if (share_group_is_noted_initialized(groups, group)) return;
    uint32_t count = 0;
    const struct image_topic **topics = share_group_topics(groups, scratch, group, &count);
    struct group_share_change *change =
        topics == NULL ? NULL : group_share_begin(part, group, SHARE_INITIALIZE, count);
    if (change == NULL) return;
    for (uint32_t t = 0; t < count; t++) {
        const struct share_draft_topic *entry = share_draft_topic(&change->draft, topics[t]->id);
        if (entry == NULL) break;
        /* Partitions added to a topic in use are read from their beginning. */
        int64_t start_offset = initialized_count(entry) > 0 ? 0 : -1;
        for (int32_t p = 0; p < topics[t]->partition_count; p++)
            if (!(entry->flags[p] & SHARE_DRAFT_INITIALIZED))
                group_share_add_partition(change, (struct share_key){topics[t]->id, p},
                                          start_offset, NULL);
    }
    change->done = initialized;
    if (change->bulk.count > 0) {
        group_share_start(change, KAFKA_NONE);
        return;
    }
    if (!change->arena.failed) share_group_note_initialized(groups, group);
    finish(&change->hold, KAFKA_NONE);
}

struct group_share_change *group_share_deletion(struct coordinator_part *part,
                                                struct view group,
                                                enum kafka_error *error)
{
    struct share_group_info info;
    *error = KAFKA_NONE;
    if (!share_group_find(group_coordinator_groups(part), group, &info) || info.member_count > 0 ||
        info.partitions == NULL ||
        info.partitions->initializing_topics.count + info.partitions->initialized_topics.count +
                info.partitions->deleting_topics.count ==
            0)
        return NULL;
    struct group_share_change *change = group_share_begin(part, group, SHARE_DELETE, 0);
    if (change == NULL) *error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (uint32_t t = 0; change != NULL && t < change->draft.count; t++)
        (void)group_share_add_topic(change, change->draft.topics[t].topic->id, NULL);
    if (change == NULL || change->bulk.count > 0 || change->arena.failed) return change;
    /* Only partitions that the image lacks are listed, and a change would leave them listed. */
    share_bulk_unlock(&change->bulk);
    destroy(change);
    return NULL;
}
