/* tier.c - opening and closing tiered storage, following the image, and the metadata topic. */
#include <errno.h>
#include <stdio.h>

#include "broker/controller/channel.h"
#include "broker/metadata/metadata.h"
#include "broker/raft/raft.h"
#include "broker/shard/shards.h"
#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_metadata.h"
#include "broker/tier/tier_read.h"
#include "broker/tier_options.h"
#include "core/config.h"
#include "gen/create_topics_request.h"
#include "log/log_remote.h"

/* Kafka's defaults. */
#define METADATA_PARTITIONS  50
#define METADATA_REPLICATION 3
#define METADATA_MIN_ISR     2

#define ROUND_MIN_MS   1000
#define MARKING_ROUNDS 3U /* See awaits_marker(). */

struct tier_partition *tier_partition_find(const struct tier *tier, struct uuid id, int32_t index)
{
    struct replica_key key = {id, index};
    struct map_node *node = map_find(&tier->partitions, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct tier_partition, by_key);
}

/* ---- tiered topics --------------------------------------------------------------------------- */

static bool topic_has(const struct node *node, struct view topic, const char *setting)
{
    return view_is(topic_setting(node, topic, view_of_string(setting)), "true");
}

bool tier_topic_tracked(const struct node *node, struct view topic)
{
    return topic_has(node, topic, "remote.storage.enable") ||
           topic_has(node, topic, "remote.log.delete.on.disable");
}

static void request_round(struct tier *tier)
{
    shard_timer_set(tier->node->shard, &tier->timer, tier_now_ms(tier));
}

/* Wake the partitions from `first` to below `end`, and create those of tiered replicas. */
static void track(struct tier *tier, const struct image_topic *topic, int32_t first, int32_t end)
{
    struct node *node = tier->node;
    bool tracked = tier_topic_tracked(node, topic->name);
    if (tracked && !tier->topic_wanted) request_round(tier);
    tier->topic_wanted |= tracked;
    for (int32_t i = first; i < end; i++) {
        struct remote_partition name = {topic->name, topic->id, i};
        struct tier_partition *p = tier_partition_find(tier, topic->id, i);
        const struct image_partition *state = image_partition(topic, i);
        if (p == NULL && tracked && state != NULL &&
            shards_owner(node, topic->name, i) == node->index &&
            image_ids_have(image_list(state, IMAGE_REPLICAS), node->options.node_id)) {
            p = tier_partition_get(tier, &name);
            tier->rescan |= p == NULL;
        }
        if (p != NULL) tier_partition_wake(p);
    }
}

static void track_configs(struct tier *tier, const struct image_object *object)
{
    const struct image_configs *configs = (const struct image_configs *)object;
    if (configs->type != IMAGE_RESOURCE_TOPIC) return;
    if (view_is(configs->resource, REMOTE_METADATA_TOPIC)) request_round(tier);
    const struct image_topic *topic = image_topic(tier->node->image, configs->resource);
    if (topic != NULL) track(tier, topic, 0, topic->partition_count);
}

/* No config names these, and a log may only be found to be one when it is loaded. */
static void track_held_logs(struct tier *tier)
{
    list_foreach (link, &tier->node->replicas->all) {
        const struct replica *replica = container_of(link, struct replica, link);
        if (replica->log == NULL || !log_holds_remote(replica->log)) continue;
        (void)tier_partition_get(tier,
                                 &(struct remote_partition){log_topic(replica->log),
                                                            replica->topic_id, replica->partition});
    }
}

/* ---- the history of topics ------------------------------------------------------------------- */

struct retention_change {
    struct map_node by_id;
    struct uuid topic_id;
    int64_t offset;
};

static struct retention_change *retention_change_of(const struct tier *tier, struct uuid topic_id)
{
    struct map_node *node =
        map_find(&tier->retention_changes, view_of(&topic_id, sizeof(topic_id)));
    return node == NULL ? NULL : container_of(node, struct retention_change, by_id);
}

static void forget_retention_change(struct tier *tier, struct retention_change *change)
{
    if (change == NULL) return;
    map_remove(&tier->retention_changes, &change->by_id);
    mem_put(tier->node->mem, change, sizeof(*change));
}

static bool config_differs(const struct image_change *change, struct view name)
{
    const struct image_configs *before = (const struct image_configs *)change->before;
    const struct image_configs *now = (const struct image_configs *)change->now;
    return !view_equal(before == NULL ? VIEW_NULL : image_config(before, name),
                       now == NULL ? VIEW_NULL : image_config(now, name));
}

/* The leaders stamp the new value at once, while they still know that it was set on purpose. */
static void note_defaults_change(struct tier *tier, const struct image_change *event)
{
    if (!config_differs(event, VIEW("log.retention.ms")) &&
        !config_differs(event, VIEW("log.retention.bytes")))
        return;
    tier->defaults_offset = MAX(tier->defaults_offset, event->offset);
    map_foreach (node, &tier->partitions)
        tier_partition_wake(container_of(node, struct tier_partition, by_key));
}

static void note_retention_change(struct tier *tier, const struct image_change *event)
{
    const struct image_configs *configs =
        (const struct image_configs *)(event->now != NULL ? event->now : event->before);
    int64_t offset = event->offset;
    if (configs->type == IMAGE_RESOURCE_BROKER && configs->resource.size == 0)
        note_defaults_change(tier, event);
    if (configs->type != IMAGE_RESOURCE_TOPIC || offset < 0 ||
        (!config_differs(event, VIEW("retention.ms")) &&
         !config_differs(event, VIEW("retention.bytes")) &&
         !config_differs(event, VIEW("remote.storage.enable")) &&
         !config_differs(event, VIEW("remote.log.delete.on.disable"))))
        return;
    const struct image_topic *topic = image_topic(tier->node->image, configs->resource);
    if (topic == NULL) return;
    struct retention_change *change = retention_change_of(tier, topic->id);
    if (change == NULL && (change = mem_get(tier->node->mem, sizeof(*change))) != NULL) {
        change->topic_id = topic->id;
        change->by_id.key = view_of(&change->topic_id, sizeof(change->topic_id));
        if (!map_insert(&tier->retention_changes, &change->by_id))
            change = mem_put(tier->node->mem, change, sizeof(*change));
    }
    if (change != NULL)
        change->offset = offset;
    else
        tier->retention_floor = offset;
}

int64_t tier_retention_offset(const struct tier *tier, struct uuid topic_id)
{
    const struct retention_change *change = retention_change_of(tier, topic_id);
    return change == NULL ? tier->retention_floor : MAX(tier->retention_floor, change->offset);
}

/* A snapshot that lacks the topic proves no deletion: it may be of a restored controller. */
static void note_removal(struct tier *tier, struct uuid topic_id, bool by_record)
{
    forget_retention_change(tier, retention_change_of(tier, topic_id));
    if (by_record && tier->deleted == NULL)
        tier->deleted = mem_get(tier->node->mem, TIER_DELETED_TOPICS_MAX * sizeof(struct uuid));
    if (by_record && tier->deleted != NULL)
        tier->deleted[tier->deleted_count++ % TIER_DELETED_TOPICS_MAX] = topic_id;
    map_foreach (node, &tier->partitions) {
        struct tier_partition *p = container_of(node, struct tier_partition, by_key);
        if (!uuid_equal(p->key.topic_id, topic_id)) continue;
        p->saw_deletion = by_record;
        tier_partition_wake(p);
    }
}

bool tier_saw_deletion(const struct tier *tier, struct uuid topic_id)
{
    for (uint32_t i = 0; i < MIN(tier->deleted_count, TIER_DELETED_TOPICS_MAX); i++)
        if (uuid_equal(tier->deleted[i], topic_id)) return true;
    return false;
}

struct tier_contact tier_last_contact(const struct tier *tier)
{
    struct process *process = tier->node->process;
    (void)pthread_mutex_lock(&process->quota_lock);
    struct tier_contact contact = process->peers[0]->tier->contact;
    (void)pthread_mutex_unlock(&process->quota_lock);
    return contact;
}

/* First shard only. */
static void note_contact(struct shard *shard, struct shard_timer *timer)
{
    struct tier *tier = container_of(timer, struct tier, contact_timer);
    struct process *process = tier->node->process;
    struct raft_status status = raft_status(process->raft);
    int64_t timeout_ms = broker_setting_number(tier->node, "controller.quorum.fetch.timeout.ms");
    struct tier_contact next = {tier->contact.count + 1, status.high_watermark};
    shard_timer_set(shard, timer, tier_now_ms(tier) + MAX(timeout_ms, 1));
    if (!status.has_leader || status.high_watermark < 0) return;
    (void)pthread_mutex_lock(&process->quota_lock);
    tier->contact = next;
    (void)pthread_mutex_unlock(&process->quota_lock);
}

/* ---- the metadata topic ---------------------------------------------------------------------- */

static bool has_lowest_id(const struct node *node)
{
    int32_t lowest = INT32_MAX;
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;)
        lowest = MIN(lowest, ((const struct image_node *)object)->id);
    return lowest == node->options.node_id;
}

/* One broker proposes its store before the first copy, so that the others need not trust theirs:
 * the one with the lowest id. If that takes too long, the first copy decides which store is the
 * cluster's. */
static bool awaits_marker(struct tier *tier, int32_t replication)
{
    const struct node *node = tier->node;
    int32_t brokers = (int32_t)image_count(node->image, IMAGE_BROKER);
    if (tier_identity_marked(tier) || tier->marking_rounds >= MARKING_ROUNDS ||
        brokers < replication)
        return false;
    if (tier->marking_rounds++ == 0 && has_lowest_id(node)) tier_identity_propose(tier);
    return true;
}

/* Any broker's check turns the accepted proposal into the marker. Stamps and copies rely on the
 * marker, so it must not wait until this broker has a segment to copy. First shard only. */
static void complete_marking(struct tier *tier)
{
    int64_t accepted = tier_identity_accepted_proposal(tier);
    if (accepted != 0 && !tier_identity_marked(tier) &&
        (accepted == tier_identity_own_proposal(tier) || has_lowest_id(tier->node)))
        tier_identity_refresh(tier);
}

void tier_marking_ended(struct tier *tier)
{
    tier->marking_rounds = MARKING_ROUNDS;
    request_round(tier);
}

/* A standalone node needs no settings. In a cluster the creation fails until enough brokers have
 * registered. First shard only. */
static void create_metadata_topic(struct tier *tier)
{
    struct node *node = tier->node;
    const struct tier_options *options = node->options.tier;
    int32_t replication = options->metadata_replication;
    if (replication == 0) replication = channel_standalone(node) ? 1 : METADATA_REPLICATION;
    if (awaits_marker(tier, replication)) return;
    int32_t min_isr = options->metadata_min_isr;
    if (min_isr == 0) min_isr = MIN(replication, METADATA_MIN_ISR);
    char retention_text[24];
    char min_isr_text[16];
    (void)snprintf(
        retention_text, sizeof(retention_text), "%lld",
        (long long)(options->metadata_retention_ms > 0 ? options->metadata_retention_ms : -1));
    (void)snprintf(min_isr_text, sizeof(min_isr_text), "%d", min_isr);
    char proposal_text[24];
    int64_t proposal = tier_identity_own_proposal(tier);
    (void)snprintf(proposal_text, sizeof(proposal_text), "%lld", (long long)proposal);
    int32_t unused_configs = tier_identity_marked(tier) ? 1 : proposal != 0 ? 0 : 2;
    /* Unlike Kafka, inherit no broker default that could lose records. */
    struct create_topics_request_creatable_topic_config configs[] = {
        {.name = VIEW("cleanup.policy"),                 .value = VIEW("delete")                },
        {.name = VIEW("retention.ms"),                   .value = view_of_string(retention_text)},
        {.name = VIEW("retention.bytes"),                .value = VIEW("-1")                    },
        {.name = VIEW("min.insync.replicas"),            .value = view_of_string(min_isr_text)  },
        {.name = VIEW("remote.storage.enable"),          .value = VIEW("false")                 },
        {.name = VIEW("unclean.leader.election.enable"), .value = VIEW("false")                 },
        {.name = VIEW(TIER_MARKED_CONFIG),               .value = VIEW("true")                  },
        {.name = VIEW(TIER_PROPOSAL_CONFIG),             .value = view_of_string(proposal_text) },
    };
    struct create_topics_request_creatable_topic topic = {
        .name = VIEW(REMOTE_METADATA_TOPIC),
        .num_partitions = tier->metadata_count,
        .replication_factor = (int16_t)replication,
        .configs.items = configs,
        .configs.count = (int32_t)ARRAY_SIZE(configs) - unused_configs,
    };
    metadata_auto_create_topic(node, &topic, NULL);
}

static void follow_metadata_topic(struct tier *tier)
{
    const struct image_topic *topic = image_topic(tier->node->image, VIEW(REMOTE_METADATA_TOPIC));
    struct uuid id = topic != NULL ? topic->id : (struct uuid){{0}};
    bool replaced = !uuid_is_zero(tier->metadata_id) && !uuid_equal(id, tier->metadata_id);
    tier->metadata_id = id;
    for (int32_t i = 0; replaced && i < tier->metadata_count; i++)
        if (tier->metadata[i] != NULL) tier_metadata_reset(tier->metadata[i]);
}

/* Create the metadata topic, and read the partitions of it that this broker leads: they may have
 * segments of deleted topics. */
static void run_round(struct shard *shard, struct shard_timer *timer)
{
    struct tier *tier = container_of(timer, struct tier, timer);
    struct node *node = tier->node;
    const struct image_topic *topic = image_topic(node->image, VIEW(REMOTE_METADATA_TOPIC));
    int64_t pause_ms = topic == NULL ? ROUND_MIN_MS : MAX(tier_interval_ms(tier), ROUND_MIN_MS);
    if (tier->rescan) {
        tier->rescan = false;
        for (const struct image_object *object = NULL;
             (object = image_next(node->image, IMAGE_CONFIGS, object)) != NULL;)
            track_configs(tier, object);
    }
    if (topic != NULL) track_held_logs(tier);
    rounds_leave(tier_rounds(tier), &tier->startup);
    shard_timer_set(shard, timer, tier_now_ms(tier) + pause_ms);
    if (topic == NULL && tier->topic_wanted && node->index == 0) create_metadata_topic(tier);
    if (topic == NULL || topic->partition_count != tier->metadata_count) return;
    if (node->index == 0) complete_marking(tier);
    for (int32_t i = 0; i < tier->metadata_count; i++) {
        const struct image_partition *state = image_partition(topic, i);
        if (state == NULL || state->leader != node->options.node_id) continue;
        struct tier_metadata *metadata = tier_metadata_at(tier, i);
        if (metadata != NULL) tier_metadata_refresh(metadata, pause_ms / 2);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void tier_follow(struct node *node, const struct image_change *change)
{
    struct tier *tier = node->tier;
    if (tier == NULL || tier->stopped) return;
    if (change->kind == IMAGE_TOPIC) {
        if (change->now == NULL)
            note_removal(tier, ((const struct image_topic *)change->before)->id,
                         change->offset >= 0);
        follow_metadata_topic(tier);
    }
    if (change->kind == IMAGE_CONFIGS) note_retention_change(tier, change);
    if (!tier->started) return;
    if (change->kind == IMAGE_CONFIGS)
        track_configs(tier, change->now != NULL ? change->now : change->before);
    else if (change->kind == IMAGE_PARTITION && change->now != NULL)
        track(tier, change->topic, change->partition, change->partition + 1);
}

void tier_start(struct node *node)
{
    struct tier *tier = node->tier;
    if (tier == NULL || tier->stopped) return;
    tier->started = true;
    tier->rescan = true;
    follow_metadata_topic(tier);
    request_round(tier);
    if (node->index == 0) shard_timer_set(node->shard, &tier->contact_timer, tier_now_ms(tier));
}

static bool note_metadata_replica(void *context, const char *name)
{
    bool *found = context;
    *found = strncmp(name, REMOTE_METADATA_TOPIC "-", strlen(REMOTE_METADATA_TOPIC "-")) == 0;
    return !*found;
}

/* Once segments may have been copied, a missing store directory means that its file system is not
 * mounted. Creating it would put further copies on the local disk, to be hidden by the mount. */
static bool has_metadata_replica(const struct node *node)
{
    bool found = false;
    for (uint32_t i = 0; i < node->options.log_dir_count && !found; i++)
        (void)io_disk_list(node->io, node->options.log_dirs[i], note_metadata_replica, &found);
    return found;
}

int tier_open(struct node *node)
{
    const struct tier_options *options = node->options.tier;
    char error[IO_OBJECT_ERROR_BYTES] = "";
    if (options == NULL || node->options.controller_only) return 0;
    struct tier *tier = mem_get(node->mem, sizeof(*tier));
    if (tier == NULL) return -ENOMEM;
    node->tier = tier;
    tier->node = node;
    rounds_join(tier_rounds(tier), &tier->startup);
    tier->copies = budget_open(&node->process->tier_copies, node->io, node->index, 0);
    tier->store = (struct tier_store){.io = node->io, .format = &options->format};
    tier->interval_ms.name = "remote.log.manager.task.interval.ms";
    map_init(&tier->partitions, node->mem, io_random(node->io, IO_RANDOM_HASH));
    map_init(&tier->retention_changes, node->mem, tier->partitions.seed);
    arena_init(&tier->scratch, node->mem, 0);
    shard_timer_init(&tier->timer, run_round);
    shard_timer_init(&tier->contact_timer, note_contact);
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++)
        list_init(&tier->slots[kind].waiting);
    list_init(&tier->comparisons);
    int32_t count =
        options->metadata_partitions > 0 ? options->metadata_partitions : METADATA_PARTITIONS;
    tier->metadata = (struct tier_metadata **)mem_get(node->mem, (size_t)count * sizeof(void *));
    if (tier->metadata == NULL) return -ENOMEM;
    tier->metadata_count = count;
    if (!tier_identity_open(tier)) return -ENOMEM;
    tier->store_config = options->store;
    tier->store_config.s3.prefetch_credentials = true;
    tier->store_config.s3.log = node->say;
    tier->store_config.create_root =
        options->store.create_root && node->index == 0 && !has_metadata_replica(node);
    int result = io_object_open(node->io, &tier->store_config, &tier->store.objects, error);
    if (result == 0) return tier_read_open(node, &tier->store) ? 0 : -ENOMEM;
    say(node->say, SAY_ERROR, SAY_IN_NODE, "could not open tiered storage: %s", error);
    return result;
}

void tier_stop(struct node *node)
{
    struct tier *tier = node->tier;
    if (tier == NULL || tier->stopped) return;
    tier->stopped = true;
    shard_timer_cancel(&tier->timer);
    shard_timer_cancel(&tier->contact_timer);
    for (int32_t i = 0; i < tier->metadata_count; i++) {
        if (tier->metadata[i] == NULL) continue;
        shard_timer_cancel(&tier->metadata[i]->timer);
        tier_metadata_writes_fail(tier->metadata[i]);
    }
    map_foreach (entry, &tier->partitions) {
        struct tier_partition *p = container_of(entry, struct tier_partition, by_key);
        shard_timer_cancel(&p->timer);
        if (p->task != NULL) tier_task_review(p->task);
    }
    tier_identity_stop(tier);
    tier_read_stop(node);
}

bool tier_idle(const struct node *node)
{
    const struct tier *tier = node->tier;
    if (tier == NULL) return true;
    for (int32_t i = 0; i < tier->metadata_count; i++)
        if (tier->metadata[i] != NULL && tier->metadata[i]->busy) return false;
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++)
        if (tier->slots[kind].running > 0) return false;
    return tier_identity_idle(tier) && tier_read_idle(node);
}

void tier_close(struct node *node)
{
    struct tier *tier = node->tier;
    if (tier == NULL) return;
    assert(tier->stopped && tier_idle(node));
    for (int32_t i = 0; i < tier->metadata_count; i++) {
        struct tier_metadata *metadata = tier->metadata[i];
        if (metadata == NULL) continue;
        list_foreach (link, &metadata->partitions)
            tier_partition_free(container_of(link, struct tier_partition, of_metadata));
        mem_put(node->mem, metadata, sizeof(*metadata));
    }
    tier_read_close(node);
    io_object_close(tier->store.objects);
    tier_identity_close(tier);
    for (struct map_node *at = map_next(&tier->retention_changes, NULL), *next = NULL; at != NULL;
         at = next) {
        next = map_next(&tier->retention_changes, at);
        forget_retention_change(tier, container_of(at, struct retention_change, by_id));
    }
    map_free(&tier->retention_changes);
    map_free(&tier->partitions);
    arena_free(&tier->scratch);
    mem_put(node->mem, (void *)tier->metadata, (size_t)tier->metadata_count * sizeof(void *));
    mem_put(node->mem, tier->deleted, TIER_DELETED_TOPICS_MAX * sizeof(struct uuid));
    node->tier = mem_put(node->mem, tier, sizeof(*tier));
}
