/* coordinator.c - the coordinators of a shard: their partitions by the metadata image, and lookup.
 */
#include <errno.h>

#include "broker/coordinator/coordinator_inside.h"
#include "broker/shard/rpc.h"
#include "broker/shard/shards.h"

/* ---- metadata -------------------------------------------------------------------------------- */

static bool parts_grow(struct coordinator *c, uint32_t count)
{
    if (count <= c->part_count) return true;
    struct coordinator_part **parts =
        mem_get(c->node->mem, count * sizeof(struct coordinator_part *));
    if (parts == NULL) return false;
    for (uint32_t i = 0; i < count; i++) {
        parts[i] = i < c->part_count ? c->parts[i] : coordinator_part_new(c, i);
        if (parts[i] != NULL) continue;
        while (i-- > c->part_count)
            mem_put(c->node->mem, parts[i], sizeof(*parts[i]));
        mem_put(c->node->mem, parts, count * sizeof(struct coordinator_part *));
        return false;
    }
    mem_put(c->node->mem, c->parts, c->part_count * sizeof(struct coordinator_part *));
    c->parts = parts;
    c->part_count = count;
    return true;
}

static void refresh_after(struct coordinator *c, int64_t delay_ms)
{
    c->stale = true;
    shard_timer_set(c->node->shard, &c->refresh_timer, io_now_ms(c->node->io) + delay_ms);
}

/* Never inside a change of the image, where the topic may be half created or half deleted. */
static void refresh(struct coordinator *c)
{
    if (!c->stale || c->stopped) return;
    const struct image_topic *topic =
        image_topic(c->node->image, view_of_string(c->type->topic.name));
    c->stale = false;
    c->topic_partitions = topic == NULL ? 0 : (uint32_t)topic->partition_count;
    if (!parts_grow(c, c->topic_partitions)) refresh_after(c, COORDINATOR_BACKOFF_MIN_MS);
    for (uint32_t i = 0; i < c->part_count; i++)
        coordinator_part_elect(c->parts[i]);
}

static void refresh_due(struct shard *shard, struct shard_timer *timer)
{
    (void)shard;
    refresh(container_of(timer, struct coordinator, refresh_timer));
}

static void partition_changed(struct coordinator *c, const struct image_change *change)
{
    const struct image_partition *now = (const struct image_partition *)change->now;
    refresh_after(c, 0);
    if ((uint32_t)change->partition >= c->part_count) return;
    struct coordinator_part *part = c->parts[change->partition];
    part->failed = false;
    part->damaged &= now != NULL && now->leader == c->node->options.node_id;
    if (now == NULL || now->leader != c->node->options.node_id)
        coordinator_part_resign(part, "this broker is no longer the leader");
    else if (now->leader_epoch - 1 >
             part->leader_epoch) /* A snapshot skipped the epochs between. */
        coordinator_part_resign(part, "another broker may have been the leader meanwhile");
    else
        part->leader_epoch = now->leader_epoch;
}

static void remember_deletion(struct coordinator *c, const struct image_topic *topic)
{
    if (c->deleted_topics == NULL)
        c->deleted_topics =
            mem_get(c->node->mem, COORDINATOR_DELETED_TOPICS_MAX * sizeof(struct uuid));
    if (c->deleted_topics != NULL)
        c->deleted_topics[c->deleted_count++ % COORDINATOR_DELETED_TOPICS_MAX] = topic->id;
}

bool coordinator_saw_deletion(const struct node *node, struct uuid topic_id)
{
    const struct coordinator *c = node->coordinator;
    if (image_topic_by_id(node->image, topic_id) != NULL) return false;
    for (uint64_t i = 0; i < MIN(c->deleted_count, COORDINATOR_DELETED_TOPICS_MAX); i++)
        if (uuid_equal(c->deleted_topics[i], topic_id)) return true;
    return false;
}

void coordinator_follow(struct node *node, const struct image_change *change)
{
    if (change->kind == IMAGE_TOPIC && change->now == NULL)
        remember_deletion(node->coordinator, (const struct image_topic *)change->before);
    rpc_follow(node, change);
    for (struct coordinator *c = node->coordinator; c != NULL; c = c->next) {
        if (!c->started || c->stopped) continue;
        if (change->kind == IMAGE_PARTITION && view_is(change->topic->name, c->type->topic.name))
            partition_changed(c, change);
        if (c->type->metadata_relevant != NULL && !c->type->metadata_relevant(change)) continue;
        for (uint32_t i = 0; c->type->metadata_changed != NULL && i < c->part_count; i++)
            if (c->parts[i]->state == PART_LOADING || c->parts[i]->state == PART_ACTIVE)
                c->type->metadata_changed(c->parts[i]->machine, change);
    }
}

void coordinator_turn(struct node *node)
{
    for (struct coordinator *c = node->coordinator; c != NULL; c = c->next) {
        /* Before the registration, the image may name this broker as leader of its previous run. */
        if (!c->started && node->broker_epoch >= 0 && node->image_offset > node->broker_epoch)
            c->started = c->stale = true;
        if (UNLIKELY(c->stale)) refresh(c);
    }
}

/* ---- lookup ---------------------------------------------------------------------------------- */

struct coordinator *coordinator_of_topic(const struct node *node, struct view name)
{
    struct coordinator *c = node->coordinator;
    while (c != NULL && !view_is(name, c->type->topic.name))
        c = c->next;
    return c;
}

const struct coordinator_topic *coordinator_topic_find(const struct node *node, struct view name)
{
    const struct coordinator *c = coordinator_of_topic(node, name);
    return c == NULL ? NULL : &c->type->topic;
}

struct coordinator *coordinator_of(const struct node *node, const struct coordinator_type *type)
{
    struct coordinator *c = node->coordinator;
    while (c != NULL && c->type != type)
        c = c->next;
    return c;
}

void *coordinator_shared(struct coordinator *coordinator)
{
    return coordinator->shared;
}

enum kafka_error coordinator_status(const struct coordinator_part *part)
{
    if (part->state == PART_ACTIVE) return KAFKA_NONE;
    if (part->state == PART_LOADING) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (part->coordinator->stopped || part->damaged) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return KAFKA_NOT_COORDINATOR;
}

enum kafka_error coordinator_find(struct coordinator *coordinator,
                                  struct view key,
                                  struct coordinator_part **out)
{
    *out = NULL;
    if (coordinator == NULL || coordinator->stopped) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (UNLIKELY(coordinator->stale)) refresh(coordinator);
    if (coordinator->topic_partitions == 0) return KAFKA_NOT_COORDINATOR;
    uint32_t index = shards_key_partition(key, coordinator->topic_partitions);
    if (index >= coordinator->part_count) return KAFKA_NOT_COORDINATOR;
    *out = coordinator->parts[index];
    return coordinator_status(*out);
}

struct coordinator_part *coordinator_at(struct coordinator *coordinator, uint32_t index)
{
    refresh(coordinator);
    return index < coordinator->part_count ? coordinator->parts[index] : NULL;
}

struct node *coordinator_node(const struct coordinator_part *part)
{
    return part->node;
}

uint64_t coordinator_generation(const struct coordinator_part *part)
{
    return part->generation;
}

void *coordinator_machine(struct coordinator_part *part)
{
    assert(part->state == PART_ACTIVE);
    return part->machine;
}

struct replica *coordinator_replica(const struct coordinator_part *part)
{
    assert(part->state == PART_ACTIVE);
    return part->wait.replica;
}

int32_t coordinator_epoch(const struct coordinator_part *part)
{
    assert(part->state == PART_ACTIVE);
    return part->leader_epoch;
}

/* ---- transaction markers --------------------------------------------------------------------- */

bool coordinator_accepts_marker(struct node *node, struct view topic, int32_t partition)
{
    struct coordinator *c = coordinator_of_topic(node, topic);
    if (c == NULL) return true;
    return (uint32_t)partition < c->part_count && c->parts[partition]->state == PART_ACTIVE;
}

void coordinator_marker_appended(struct replica *replica, int64_t producer_id, bool committed)
{
    struct coordinator *c = coordinator_of_topic(replica->node, log_topic(replica->log));
    if (c == NULL || c->type->marker == NULL) return;
    struct coordinator_part *part = c->parts[replica->partition];
    if (c->type->marker(coordinator_machine(part), producer_id, committed) != 0)
        coordinator_part_reload(part);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

int coordinator_open(struct node *node, const struct coordinator_type *type)
{
    assert(coordinator_topic_find(node, view_of_string(type->topic.name)) == NULL);
    struct coordinator *c = mem_get(node->mem, sizeof(*c) + type->shared_bytes);
    if (c == NULL) return -ENOMEM;
    c->node = node;
    c->type = type;
    c->commit_timeout_ms.name = type->commit_timeout_setting;
    shard_timer_init(&c->refresh_timer, refresh_due);
    arena_init(&c->arena, node->mem, 0);
    sink_init(&c->sink, node->mem, COORDINATOR_BATCH_BYTES_MAX);
    c->next = node->coordinator;
    node->coordinator = c;
    return 0;
}

void coordinator_stop(struct node *node)
{
    for (struct coordinator *c = node->coordinator; c != NULL; c = c->next) {
        c->stopped = true;
        if (c->type->stop != NULL) c->type->stop(c->shared);
        shard_timer_cancel(&c->refresh_timer);
        for (uint32_t i = 0; i < c->part_count; i++)
            coordinator_part_stop(c->parts[i]);
    }
    rpc_stop(node);
}

bool coordinator_idle(const struct node *node)
{
    for (const struct coordinator *c = node->coordinator; c != NULL; c = c->next) {
        if (c->type->idle != NULL && !c->type->idle(c->shared)) return false;
        for (uint32_t i = 0; i < c->part_count; i++)
            if (c->parts[i]->chunk != NULL) return false;
    }
    return rpc_idle(node);
}

void coordinator_close(struct node *node)
{
    assert(coordinator_idle(node));
    rpc_close(node);
    while (node->coordinator != NULL) {
        struct coordinator *c = node->coordinator;
        assert(c->stopped);
        node->coordinator = c->next;
        for (uint32_t i = 0; i < c->part_count; i++)
            mem_put(node->mem, c->parts[i], sizeof(*c->parts[i]));
        mem_put(node->mem, c->parts, c->part_count * sizeof(struct coordinator_part *));
        mem_put(node->mem, c->deleted_topics, COORDINATOR_DELETED_TOPICS_MAX * sizeof(struct uuid));
        arena_free(&c->arena);
        sink_free(&c->sink);
        mem_put(node->mem, c, sizeof(*c) + c->type->shared_bytes);
    }
}
