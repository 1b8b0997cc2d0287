/* replica_history.c - see replica_history.h. */
#include "broker/replica/replica_history.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/shard/shards.h"
#include "core/config.h"
#include "core/controller/cluster.h"

struct entry {
    struct map_node node;
    struct replica_key key;
    struct replica_history history;
    bool out_of_sync;
    bool changed;                /* Since the metadata that was on the disk at startup. */
    bool could_commit_alone;     /* As the leader, at some time since then. */
    int64_t lowest_retention_ms; /* While it is out of sync: since `retention_offset`, */
    int64_t retention_offset;    /* an offset of the metadata log. */
};

static const struct replica_history unknown = {.disk_leader_epoch = INT32_MAX};

static struct entry *find(const struct node *node, struct replica_key key)
{
    if (node->replicas->histories.by_key.count == 0) return NULL;
    struct map_node *found =
        map_find(&node->replicas->histories.by_key, view_of(&key, sizeof(key)));
    return found == NULL ? NULL : container_of(found, struct entry, node);
}

/* NULL: no memory. */
static struct entry *find_or_add(struct node *node, struct replica_key key)
{
    struct entry *entry = find(node, key);
    if (entry != NULL || (entry = mem_get(node->mem, sizeof(*entry))) == NULL) return entry;
    entry->key = key;
    entry->node.key = view_of(&entry->key, sizeof(entry->key));
    entry->history = unknown;
    if (map_insert(&node->replicas->histories.by_key, &entry->node)) return entry;
    return mem_put(node->mem, entry, sizeof(*entry));
}

static void forget(struct node *node, struct entry *entry)
{
    if (entry == NULL) return;
    map_remove(&node->replicas->histories.by_key, &entry->node);
    mem_put(node->mem, entry, sizeof(*entry));
}

void replica_history_init(struct node *node)
{
    map_init(&node->replicas->histories.by_key, node->mem, node->replicas->by_id.seed);
}

void replica_history_free(struct node *node)
{
    struct map *map = &node->replicas->histories.by_key;
    for (struct map_node *at = map_next(map, NULL), *next = NULL; at != NULL; at = next) {
        next = map_next(map, at);
        forget(node, container_of(at, struct entry, node));
    }
    map_free(map);
}

const struct replica_history *replica_history_of(const struct replica *replica)
{
    const struct entry *entry = find(replica->node, replica->key);
    return entry == NULL ? &unknown : &entry->history;
}

bool replica_history_may_have_committed_alone(const struct replica *replica)
{
    const struct node *node = replica->node;
    const struct entry *entry = find(node, replica->key);
    return entry == NULL || entry->could_commit_alone ||
           node->image_snapshot_end > node->process->disk_metadata_end;
}

static int64_t retention_ms(const struct node *node, const struct image_topic *topic)
{
    return topic_setting_number(node, topic->name, "delete.retention.ms");
}

static void restart_retention(const struct node *node,
                              struct entry *entry,
                              const struct image_topic *topic)
{
    entry->lowest_retention_ms = retention_ms(node, topic);
    entry->retention_offset = node->image_offset;
}

int64_t replica_history_lowest_retention_ms(const struct replica *replica)
{
    const struct entry *entry = find(replica->node, replica->key);
    if (entry == NULL || !entry->out_of_sync) return INT64_MAX;
    return entry->retention_offset < replica->node->image_snapshot_end ? 0
                                                                       : entry->lowest_retention_ms;
}

void replica_history_forget_retention(const struct replica *replica)
{
    const struct node *node = replica->node;
    struct entry *entry = find(node, replica->key);
    if (entry != NULL && entry->out_of_sync)
        restart_retention(node, entry, image_topic_by_id(node->image, replica->topic_id));
}

/* ---- following the image --------------------------------------------------------------------- */

/* A process that starts on a restored disk adds current metadata to it before it registers. */
static bool disk_was_written_by_registered_broker(const struct node *node,
                                                  const struct image_change *change)
{
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    if (change->kind == IMAGE_BROKER && (const struct image_node *)change->now == self)
        self = (const struct image_node *)change->before;
    return self != NULL && self->id == node->options.node_id &&
           self->epoch == node->process->disk_broker_epoch;
}

/* `change` is the first one that was not on the disk. */
static void scan_disk_state(struct node *node, const struct image_change *change)
{
    struct map *map = &node->replicas->histories.by_key;
    node->replicas->histories.disk_is_own = disk_was_written_by_registered_broker(node, change);
    if (!node->replicas->histories.disk_is_own) return;
    for (struct map_node *at = NULL; (at = map_next(map, at)) != NULL;) {
        struct entry *entry = container_of(at, struct entry, node);
        const struct image_topic *topic = image_topic_by_id(node->image, entry->key.topic_id);
        const struct image_partition *state =
            topic == NULL ? NULL : image_partition(topic, entry->key.partition);
        if (change->kind == IMAGE_PARTITION && change->topic == topic &&
            change->partition == entry->key.partition)
            state = (const struct image_partition *)change->before;
        if (state != NULL) isr_history_on_disk(&entry->history.isr, node->options.node_id, state);
    }
}

static bool needs_entry(const struct node *node, const struct image_change *change)
{
    const struct image_partition *now = (const struct image_partition *)change->now;
    int32_t id = node->options.node_id;
    bool starting = node->replicas->histories.scanned && !node->replicas->registered;
    return now != NULL && now->counts[IMAGE_REPLICAS] > 1 &&
           image_ids_have(image_list(now, IMAGE_REPLICAS), id) &&
           (starting || !isr_history_is_candidate(now, id) ||
            !isr_history_has_other_candidate(now, id)) &&
           shards_place(node, change->topic->name, change->partition);
}

/* Without the ELR, a crashed broker stays in the ISR of a partition that has no leader. */
static void note_disk_state(const struct node *node,
                            struct entry *entry,
                            const struct image_partition *before)
{
    int32_t id = node->options.node_id;
    if (!node->replicas->histories.scanned || entry->changed) return;
    entry->changed = true;
    if (before == NULL) return;
    entry->history.disk_leader_epoch = before->leader_epoch;
    entry->history.disk_in_sync =
        node->replicas->histories.disk_is_own &&
        (image_ids_have(image_list(before, IMAGE_ELR), id) ||
         (before->leader != IMAGE_NO_LEADER && image_ids_have(image_list(before, IMAGE_ISR), id)));
}

/* A static value does not count, because the previous process may have had another one. */
static void note_min_insync(const struct node *node,
                            struct entry *entry,
                            struct view topic,
                            const struct image_partition *state)
{
    if (!node->replicas->histories.scanned || state == NULL ||
        state->leader != node->options.node_id)
        return;
    struct cluster_config_context context = {.image = node->image,
                                             .node_id = node->options.node_id};
    struct cluster_config_value value = cluster_config_value(
        &context, topic, config_find(CONFIG_TOPIC, VIEW("min.insync.replicas")));
    entry->could_commit_alone |= cluster_config_number(&value) <= 1;
}

static void follow_partition(struct node *node, const struct image_change *change)
{
    struct replica_key key = {change->topic->id, change->partition};
    if (!needs_entry(node, change)) {
        forget(node, find(node, key));
        return;
    }
    struct entry *entry = find_or_add(node, key);
    if (entry == NULL) return;
    int32_t id = node->options.node_id;
    const struct image_node *self = image_broker(node->image, id);
    const struct image_partition *now = (const struct image_partition *)change->now;
    const struct image_partition *before = (const struct image_partition *)change->before;
    note_disk_state(node, entry, before);
    note_min_insync(node, entry, change->topic->name, now);
    isr_history_follow(&entry->history.isr, id, self == NULL ? -1 : self->epoch, before, now);
    if (before != NULL && isr_history_is_candidate(before, id))
        entry->history.in_sync_epoch = before->leader_epoch;
    if (entry->out_of_sync == !isr_history_is_candidate(now, id)) return;
    entry->out_of_sync = !entry->out_of_sync;
    if (entry->out_of_sync) restart_retention(node, entry, change->topic);
}

static void note_configs(const struct node *node, struct entry *entry)
{
    if (entry == NULL) return;
    const struct image_topic *topic = image_topic_by_id(node->image, entry->key.topic_id);
    if (topic == NULL) return;
    note_min_insync(node, entry, topic->name, image_partition(topic, entry->key.partition));
    if (entry->out_of_sync)
        entry->lowest_retention_ms = MIN(entry->lowest_retention_ms, retention_ms(node, topic));
}

static void follow_configs(struct node *node, const struct image_configs *configs)
{
    struct map *map = &node->replicas->histories.by_key;
    if (map->count == 0) return;
    if (configs->type == IMAGE_RESOURCE_BROKER) {
        for (struct map_node *at = NULL; (at = map_next(map, at)) != NULL;)
            note_configs(node, container_of(at, struct entry, node));
    } else if (configs->type == IMAGE_RESOURCE_TOPIC) {
        const struct image_topic *topic = image_topic(node->image, configs->resource);
        for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++)
            note_configs(node, find(node, (struct replica_key){topic->id, i}));
    }
}

void replica_history_follow(struct node *node, const struct image_change *change)
{
    if (!node->replicas->histories.scanned && node->image_was_on_disk) {
        node->replicas->histories.scanned = true;
        scan_disk_state(node, change);
    }
    if (change->kind == IMAGE_PARTITION) follow_partition(node, change);
    if (change->kind == IMAGE_CONFIGS)
        follow_configs(node, (const struct image_configs *)(change->now != NULL ? change->now
                                                                                : change->before));
}
