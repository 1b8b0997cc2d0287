/* replica.c - see replica.h. */
#include "broker/replica/replica.h"

#include "broker/broker.h"
#include "broker/replica/moves.h"
#include "broker/replica/placed.h"
#include "broker/replica/recopy.h"
#include "broker/replica/repair.h"
#include "broker/shard/shards.h"
#include "log/log_remote.h"
#include "log/replica/outdated.h"

/* Costs in slice units (net/slice.h). */
#define CONFIG_LOOKUP_UNITS 15u

#define REVIEW_UNITS 3u

#define REVIEW_RETRY_MS       100
#define CREATES_PER_ITERATION 512u

/* Partitions [next, end) of a topic. They are looked up again when their turn comes. */
struct deferred {
    struct list link;
    struct uuid topic_id;
    int32_t next, end;
};

static struct view view_of_key(const struct replica_key *key)
{
    return view_of(key, sizeof(*key));
}

void replicas_init(struct node *node)
{
    map_init(&node->replicas->by_id, node->mem, io_random(node->io, IO_RANDOM_HASH));
    list_init(&node->replicas->all);
    list_init(&node->replicas->to_review);
    list_init(&node->replicas->to_retry);
    list_init(&node->replicas->reviewed);
    isr_init(&node->replicas->isr);
    peer_disks_init(&node->replicas->aside.peers);
    map_init(&node->replicas->traffic.topics, node->mem, node->replicas->by_id.seed);
    throttle_init(&node->replicas->throttles);
    replica_history_init(node);
    list_init(&node->replicas->deferred);
    node->replicas->configure_next = &node->replicas->all;
}

static const struct replica_config *config_of(struct node *node, struct uuid id, struct view name)
{
    struct replica_config *config = &node->replicas->config;
    if (config->config_changes == node->config_changes && uuid_equal(config->topic_id, id))
        return config;
    config->topic_id = id;
    config->config_changes = node->config_changes;
    config->replica_lag_ms = broker_setting_number(node, "replica.lag.time.max.ms");
    topic_log_config(node, name, &config->log);
    slice_spend(node->shard, CONFIG_LOOKUP_UNITS);
    return config;
}

/* At startup, tiered_topics_check() refuses such a replica. */
static void replica_check_tiering(struct replica *replica)
{
    struct view topic = log_topic(replica->log);
    if (replica->node->options.tier != NULL || !log_is_tiered(replica->log) || replica->tier_logged)
        return;
    replica->tier_logged = true;
    say(replica->node->say, SAY_ERROR, SAY_IN_LOG,
        "partition %.*s-%d has remote.storage.enable=true, but " REPLICA_NO_TIER, (int)topic.size,
        (const char *)topic.data, replica->partition);
}

static void replica_configure(struct replica *replica)
{
    struct node *node = replica->node;
    replica->config_epoch = node->replicas->config_epoch;
    if (replica->log == NULL) return;
    log_configure(replica->log, &config_of(node, replica->topic_id, log_topic(replica->log))->log);
    replica_check_tiering(replica);
    if (replica->replicated) log_nudge(replica->log); /* min.insync.replicas may be lower. */
}

static void replica_configure_if_stale(struct replica *replica)
{
    if (replica->config_epoch != replica->node->replicas->config_epoch) replica_configure(replica);
}

void replicas_configure_topic(struct node *node, struct view name)
{
    const struct image_topic *topic = image_topic(node->image, name);
    for (int32_t i = 0; topic != NULL && i < topic->partition_count; i++) {
        struct replica *replica = replica_find(node, topic->id, i);
        if (replica != NULL) replica_configure(replica);
    }
}

void replicas_configure_all(struct node *node)
{
    node->replicas->config_epoch++;
    node->replicas->configure_next = node->replicas->all.next;
}

/* One slice of replicas_configure_all(). True: there is more to do. */
static bool replicas_configure_some(struct node *node)
{
    struct replicas *replicas = node->replicas;
    while (replicas->configure_next != &replicas->all) {
        replica_configure_if_stale(container_of(replicas->configure_next, struct replica, link));
        replicas->configure_next = replicas->configure_next->next;
        slice_spend(node->shard, 1);
        if (slice_exhausted(node->shard)) return true;
    }
    return false;
}

static void replica_ends(const struct replica *replica, struct partition_ends *ends)
{
    ends->start = log_start(replica->log);
    ends->assigned = log_end_assigned(replica->log);
    ends->written = log_end_written(replica->log);
    ends->durable = log_end_durable(replica->log);
}

static void replica_wake(struct replica *replica, int events)
{
    /* A wait that is woken may end its request, which may take other waits off: walk a copy of the
     * list, so that each is told once and new ones wait for the next time. */
    struct list told;
    list_init(&told);
    if (list_empty(&replica->waits)) return;
    list_add_before(&replica->waits, &told);
    list_remove(&replica->waits);
    struct list *node;
    while ((node = told.next) != &told) {
        list_remove(node);
        list_append(&replica->waits, node);
        struct replica_wait *wait = container_of(node, struct replica_wait, link);
        wait->wake(wait, replica, events);
    }
}

int32_t replica_min_insync(struct replica *replica)
{
    const struct node *node = replica->node;
    assert(replica->log != NULL);
    if (replica->min_insync_seen != node->config_changes) {
        replica->min_insync =
            (int32_t)topic_setting_number(node, log_topic(replica->log), "min.insync.replicas");
        replica->min_insync_seen = node->config_changes;
    }
    return replica->min_insync;
}

/* The log's ends may let the high watermark rise, or leave a follower behind. */
static void replica_advance(struct replica *replica)
{
    struct partition_ends ends;
    if (!replica->began) return;
    replica_ends(replica, &ends);
    if (partition_local_end(replica->state, &ends, replica_min_insync(replica),
                            io_now_ms(replica->node->io)))
        log_set_high_watermark(replica->log, partition_high_watermark(replica->state));
    if (replica->replicated) isr_schedule(replica);
}

enum partition_fetched replica_fetched(struct replica *replica, const struct partition_fetch *fetch)
{
    struct partition_ends ends;
    assert(replica->began);
    replica_ends(replica, &ends);
    enum partition_fetched result =
        partition_fetched(replica->state, fetch, &ends, replica_min_insync(replica));
    if (result == PARTITION_HW_ROSE)
        log_set_high_watermark(replica->log, partition_high_watermark(replica->state));
    if (result == PARTITION_HW_ROSE || result == PARTITION_MOVED) log_nudge(replica->log);
    isr_schedule(replica);
    recopy_protect(replica);
    return result;
}

int64_t replica_stored_end(const struct replica *replica)
{
    const struct log *log = replica->log;
    return replica->node->options.ack_replicated ? log_end_written(log) : log_end_durable(log);
}

const struct image_partition *replica_metadata(const struct replica *replica)
{
    const struct image_topic *topic = image_topic_by_id(replica->node->image, replica->topic_id);
    return topic == NULL ? NULL : image_partition(topic, replica->partition);
}

struct log_position replica_position(const struct replica *replica)
{
    int64_t end = log_end_assigned(replica->log);
    return (struct log_position){log_epoch_at(replica->log, end - 1), end,
                                 log_high_watermark(replica->log)};
}

bool replica_is_candidate(const struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && isr_history_is_candidate(state, replica->node->options.node_id);
}

bool replicas_registered(struct node *node)
{
    if (node->replicas->registered) return true;
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    node->replicas->registered = self != NULL && self->epoch == node->broker_epoch;
    return node->replicas->registered;
}

bool replica_sync_pending(struct replica *replica, int64_t offset)
{
    const struct log *log = replica->log;
    if (log_high_watermark(log) >= offset) return false;
    replica_advance(replica); /* The log's event may still be on its way. */
    return replica_stored_end(replica) < MIN(offset, log_end_assigned(log));
}

void replica_acknowledge(struct replica *replica, int64_t offset_end)
{
    int64_t written = log_end_written(replica->log);
    bool first_unwritten = offset_end > written && replica->acked_end <= written;
    replica->acked_end = MAX(replica->acked_end, offset_end);
    if (!first_unwritten) return;
    list_foreach (link, &replica->waits) {
        struct replica_wait *wait = container_of(link, struct replica_wait, link);
        if (wait->early) wait->wake(wait, replica, 0);
    }
}

void replica_moved(struct replica *replica)
{
    replica_advance(replica);
    log_nudge(replica->log);
}

struct replica *replica_find(const struct node *node, struct uuid topic_id, int32_t partition)
{
    struct replica_key key = {topic_id, partition};
    struct map_node *found = map_find(&node->replicas->by_id, view_of_key(&key));
    return found == NULL ? NULL : container_of(found, struct replica, by_id);
}

static void replica_free(struct replica *replica)
{
    struct node *node = replica->node;
    assert(list_empty(&replica->waits) && replica->follower == NULL);
    map_remove(&node->replicas->by_id, &replica->by_id);
    if (node->replicas->configure_next == &replica->link)
        node->replicas->configure_next = replica->link.next;
    if (node->replicas->aside.next == &replica->link)
        node->replicas->aside.next = replica->link.next;
    list_remove(&replica->link);
    list_remove(&replica->isr);
    list_remove(&replica->review);
    list_remove(&replica->placed);
    if (replica->log != NULL) log_watch_remove(&replica->watch);
    partition_free(replica->state);
    mem_put(node->mem, replica, sizeof(*replica));
}

void replicas_free(struct node *node)
{
    list_foreach (link, &node->replicas->all)
        replica_free(container_of(link, struct replica, link));
    for (struct list *link; (link = list_pop(&node->replicas->deferred)) != NULL;)
        mem_put(node->mem, container_of(link, struct deferred, link), sizeof(struct deferred));
    map_free(&node->replicas->by_id);
    peer_disks_free(node, &node->replicas->aside.peers);
    traffic_free(&node->replicas->traffic);
    replica_history_free(node);
}

static void replica_log_moved(struct log_watch *watch, struct log *log, int events);

static void replica_attach(struct replica *replica, const struct image_topic *topic, bool is_new)
{
    struct node *node = replica->node;
    replica->config_epoch = node->replicas->config_epoch;
    struct logs_replica want = {
        .topic = topic->name,
        .partition = replica->partition,
        .topic_id = topic->id,
        .config = &config_of(node, topic->id, topic->name)->log,
        .directory = moves_wish(node, topic->name, replica->partition),
        .assigned = placed_recorded(node, topic, replica->partition),
        .is_new = is_new,
    };
    replica->log_error = logs_replica(node->logs, &want, &replica->log);
    if (replica->log_error != LOG_OK) {
        replica->log = NULL;
        if (replica->log_error == LOG_E_MEMORY) return;
        char name[TOPIC_NAME_MAX + 8];
        say(node->say, SAY_ERROR, SAY_IN_LOG,
            "partition %s-%d is offline: its log directory is offline or its partition directory "
            "is missing",
            say_bytes(topic->name, name, sizeof(name)), replica->partition);
        return;
    }
    replica_check_tiering(replica);
    replica->had_files = log_has_files(replica->log);
    replica->watch.moved = replica_log_moved;
    log_watch_add(replica->log, &replica->watch);
    placed_note(replica);
}

static struct replica *replica_make(struct node *node,
                                    const struct image_topic *topic,
                                    int32_t partition,
                                    bool is_new)
{
    struct replica *replica = mem_get(node->mem, sizeof(*replica));
    struct partition_options options = {
        .node_id = node->options.node_id,
        .replica_lag_ms = config_of(node, topic->id, topic->name)->replica_lag_ms,
        .count_written = node->options.ack_replicated,
    };
    if (replica == NULL) return NULL;
    *replica = (struct replica){
        .node = node, .key = {topic->id, partition}
    };
    replica->by_id.key = view_of_key(&replica->key);
    list_init(&replica->waits);
    list_init(&replica->opening);
    list_init(&replica->isr);
    list_init(&replica->review);
    list_init(&replica->placed);
    list_init(&replica->watch.link);
    replica->state = partition_new(node->mem, &options);
    if (replica->state == NULL || !map_insert(&node->replicas->by_id, &replica->by_id)) {
        partition_free(replica->state);
        return mem_put(node->mem, replica, sizeof(*replica));
    }
    list_append(&node->replicas->all, &replica->link);
    replica_attach(replica, topic, is_new);
    if (replica->log_error == LOG_E_MEMORY) {
        replica_free(replica);
        return NULL;
    }
    return replica;
}

/* Free the replica. Returns its log, if any, for the caller to delete or set aside. */
static struct log *replica_remove(struct replica *replica, int16_t error)
{
    struct log *log = replica->log;
    if (log != NULL) log_watch_remove(&replica->watch);
    replica->log = NULL;
    replica->log_error = LOG_E_DELETED;
    /* Clear all references first: one callback may look at another wait of its request. */
    list_foreach (link, &replica->waits) {
        struct replica_wait *wait = container_of(link, struct replica_wait, link);
        wait->replica = NULL;
        wait->deleted_error = error;
    }
    for (struct list *link; (link = list_pop(&replica->waits)) != NULL;) {
        struct replica_wait *wait = container_of(link, struct replica_wait, link);
        wait->wake(wait, replica, LOG_EVENT_FAILED);
    }
    replica_free(replica);
    return log;
}

/* Take over the image's state, which needs the ends of the open log. True: waits must be woken. If
 * it fails, `current` stays false and the next use of the log tries again. */
static bool replica_take_role(struct replica *replica)
{
    struct node *node = replica->node;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || (replica->replicated && !replicas_registered(node))) return false;
    struct partition_ends ends;
    replica_ends(replica, &ends);
    enum partition_change change = partition_follow(
        replica->state, state, &ends, log_high_watermark(replica->log), io_now_ms(node->io));
    if (change == PARTITION_E_MEMORY || partition_role(replica->state) == PARTITION_OFFLINE)
        return false;
    if (partition_role(replica->state) == PARTITION_LEADER && !replica->began) {
        if (log_epoch_begin(replica->log, partition_leader_epoch(replica->state)) != LOG_OK)
            return false;
        replica->began = true;
    }
    replica->current = true;
    if (state->leader != IMAGE_NO_LEADER) {
        replica->was_in_sync |= image_ids_have(image_list(state, IMAGE_ISR), node->options.node_id);
        replica->comparing_since_ms = 0;
        replica->comparison_choice.kind = LOG_CHOICE_ELECT;
        replica->comparison_logged = false;
    }
    recopy_protect(replica);
    replica_advance(replica);
    isr_note_recovered(replica);
    return true;
}

static void replica_review_soon(struct replica *replica)
{
    if (!replica->replicated) return;
    list_remove(&replica->review);
    list_append(&replica->node->replicas->to_review, &replica->review);
}

void replica_recopy(struct replica *replica)
{
    replica->outdated = true;
    replica_review_soon(replica);
}

/* Leadership ends at once, even if the next role must wait for the log or for memory. */
static void replica_update(struct replica *replica, const struct image_partition *state)
{
    replica->current = false;
    replica->replicated = state->counts[IMAGE_REPLICAS] > 1;
    if (state->leader_epoch > partition_leader_epoch(replica->state)) {
        partition_resign(replica->state);
        replica->began = false;
        replica->outdated = false; /* The next leader decides it again. */
    }
    if (replica->began) isr_report(replica, state);
    replica_review_soon(replica);
    if (replica->opened) {
        if (log_is_ready(replica->log)) (void)replica_take_role(replica);
        replica_wake(replica, 0);
    } else if (replica->log != NULL && !log_has_files(replica->log)) {
        isr_note_recovered(replica); /* There is nothing to recover. */
    } else if (replica->log != NULL && !replica->replicated && log_is_ready(replica->log)) {
        /* Recovery ended before the replica watched its log. Retention and compaction need the
         * high watermark even if no client comes. */
        (void)!replica_open(replica);
    }
}

static int replica_take(struct replica *replica, bool *moved)
{
    *moved = false;
    if (replica->log == NULL) return replica->log_error;
    replica_configure_if_stale(replica);
    int result = log_open(replica->log);
    if (result == LOG_OK && !replica->opened && replica->replicated)
        result = log_require_complete(replica->log);
    replica->opened = replica->opened || result == LOG_OK;
    if (result == LOG_OK && !replica->current) *moved = replica_take_role(replica);
    return result;
}

int replica_open(struct replica *replica)
{
    bool moved;
    int result = replica_take(replica, &moved);
    if (moved) replica_moved(replica);
    return result;
}

static void replica_log_moved(struct log_watch *watch, struct log *log, int events)
{
    struct replica *replica = container_of(watch, struct replica, watch);
    bool moved;
    (void)log;
    if (events & LOG_EVENT_READY) (void)!replica_take(replica, &moved);
    if (events & LOG_EVENT_READY) replica_review_soon(replica);
    replica_advance(replica);
    replica_wake(replica, events);
}

static void replica_unmade(struct node *node)
{
    if (follow_again_set(&node->replicas->unmade, io_now_ms(node->io)))
        say(node->say, SAY_WARN, SAY_IN_LOG,
            "no memory for a replica; retrying (dohle.memory.max)");
}

static void replica_apply(struct node *node, const struct image_change *change)
{
    const struct image_partition *now = NULL;
    if (change->now != NULL) now = (const struct image_partition *)change->now;
    struct replica *replica = replica_find(node, change->topic->id, change->partition);
    if (shards_owner(node, change->topic->name, change->partition) != node->index) return;
    bool ours =
        now != NULL && image_ids_have(image_list(now, IMAGE_REPLICAS), node->options.node_id);
    if (!ours) {
        int16_t error =
            now == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NOT_LEADER_OR_FOLLOWER;
        struct log *log = replica == NULL ? NULL : replica_remove(replica, error);
        if (log != NULL) logs_delete(node->logs, log, NULL);
        logs_forget_missing(node->logs, change->topic->name, change->partition);
        return;
    }
    if (replica == NULL) {
        /* A replica assigned to this very process cannot have lost its files. */
        bool is_new = node->replicas->loaded && replicas_registered(node);
        /* What was undone may be this replica's removal. It would come back empty, in its old role.
         */
        if (!node->image_undone)
            replica = replica_make(node, change->topic, change->partition, is_new);
        if (replica == NULL) {
            replica_unmade(node);
            return;
        }
    }
    replica_update(replica, now);
}

/* True: the change adds a partition, and its replica will be created later. Coordinators need the
 * replicas of internal topics at once. */
static bool replica_defer(struct node *node, const struct image_change *change)
{
    struct replicas *replicas = node->replicas;
    if (change->before != NULL || change->now == NULL || node->broker_epoch < 0) return false;
    if (++replicas->created_count <= CREATES_PER_ITERATION ||
        topic_is_internal(change->topic->name))
        return false;
    struct deferred *range = list_empty(&replicas->deferred)
                                 ? NULL
                                 : container_of(replicas->deferred.previous, struct deferred, link);
    if (range == NULL || range->end != change->partition ||
        !uuid_equal(range->topic_id, change->topic->id)) {
        range = mem_get(node->mem, sizeof(*range));
        if (range == NULL) return false;
        range->topic_id = change->topic->id;
        range->next = change->partition;
        list_append(&replicas->deferred, &range->link);
    }
    range->end = change->partition + 1;
    return true;
}

void replicas_follow(struct node *node, const struct image_change *change)
{
    replica_history_follow(node, change);
    comparisons_follow(node, change);
    if (change->kind == IMAGE_TOPIC && change->now == NULL)
        traffic_topic_deleted(&node->replicas->traffic,
                              ((const struct image_topic *)change->before)->id);
    if (change->kind != IMAGE_PARTITION || !node->replicas->following) return;
    if (!replica_defer(node, change)) replica_apply(node, change);
}

struct replica *replica_get(struct node *node, const struct image_topic *topic, int32_t partition)
{
    struct replica *replica = replica_find(node, topic->id, partition);
    if (replica != NULL || list_empty(&node->replicas->deferred)) return replica;
    struct image_change change = {
        .kind = IMAGE_PARTITION,
        .topic = topic,
        .partition = partition,
        .now = (const struct image_object *)image_partition(topic, partition),
    };
    if (change.now != NULL) replica_apply(node, &change);
    return replica_find(node, topic->id, partition);
}

bool replicas_create_deferred(struct node *node)
{
    if (list_empty(&node->replicas->deferred)) return false;
    struct deferred *range = container_of(node->replicas->deferred.next, struct deferred, link);
    const struct image_topic *topic = image_topic_by_id(node->image, range->topic_id);
    if (topic != NULL) (void)replica_get(node, topic, range->next++);
    if (topic == NULL || range->next == range->end) {
        list_remove(&range->link);
        mem_put(node->mem, range, sizeof(*range));
    }
    slice_spend(node->shard, 2);
    return true;
}

/* `each` for every partition of the image, as if it were new. */
static void replicas_each(struct node *node,
                          void (*each)(struct node *node, const struct image_change *change))
{
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_TOPIC, object)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct image_partition *now = image_partition(topic, i);
            if (now == NULL) continue;
            struct image_change change = {.kind = IMAGE_PARTITION,
                                          .topic = topic,
                                          .partition = i,
                                          .now = (const struct image_object *)now};
            each(node, &change);
        }
    }
}

void replicas_loaded(struct node *node)
{
    node->replicas->following = true;
    replicas_each(node, replica_apply);
    node->replicas->loaded = node->replicas->unmade.at_ms == 0;
}

static void replica_try(struct node *node, const struct image_change *change)
{
    if (replica_find(node, change->topic->id, change->partition) == NULL)
        replica_apply(node, change);
}

static int64_t replicas_create_some(struct node *node)
{
    struct follow_again *unmade = &node->replicas->unmade;
    node->replicas->created_count = 0;
    while (replicas_create_deferred(node))
        if (slice_exhausted(node->shard) || list_empty(&node->replicas->deferred)) return 0;
    if (replicas_configure_some(node)) return 0;
    int64_t tried_ms = unmade->at_ms;
    if (tried_ms == 0 || tried_ms > io_now_ms(node->io))
        return tried_ms == 0 ? INT64_MAX : tried_ms;
    replicas_each(node, replica_try);
    if (unmade->at_ms != tried_ms) return unmade->at_ms;
    say(node->say, SAY_INFO, SAY_IN_LOG,
        "all replicas were created after waiting %lld ms for memory",
        (long long)(io_now_ms(node->io) - unmade->since_ms));
    unmade->at_ms = 0;
    node->replicas->loaded = true;
    return INT64_MAX;
}

/* Set a damaged or outdated replica's files aside and start again with an empty log. */
static void replica_replace(struct replica *replica)
{
    struct node *node = replica->node;
    struct image_change change = {
        .kind = IMAGE_PARTITION,
        .topic = image_topic_by_id(node->image, replica->topic_id),
        .partition = replica->partition,
        .now = (const struct image_object *)replica_metadata(replica),
    };
    bool outdated = replica->outdated && log_is_ready(replica->log);
    struct log *log = replica_remove(replica, KAFKA_NOT_LEADER_OR_FOLLOWER);
    if (outdated) {
        moves_remember_target(node, log);
        logs_outdate(node->logs, log);
        replica_apply(node, &change);
        return;
    }
    say(node->say, SAY_WARN, SAY_IN_BROKER, "partition %.*s-%d is fetched again from its leader%s",
        (int)change.topic->name.size, (const char *)change.topic->name.data, change.partition,
        log == NULL ? "" : "; the damaged copy is kept as *-stray");
    if (log != NULL) logs_stray(node->logs, log, NULL);
    logs_forget_missing(node->logs, change.topic->name, change.partition);
    node->replicas->repair_count++;
    replica_apply(node, &change);
}

/* Followers and lag timers cannot wait for a client to open the log. */
static void replica_review(struct replica *replica)
{
    struct replicas *replicas = replica->node->replicas;
    int result = replica_open(replica);
    if (replica->outdated && replica_is_candidate(replica)) {
        replica->outdated = false;
        log_nudge(replica->log); /* Its follower resumes. */
    }
    if (result == LOG_E_DAMAGED ? repair_may_replace(replica)
                                : result == LOG_OK && replica->outdated) {
        replica_replace(replica);
        return;
    }
    aside_review(replica);
    placed_note(replica);
    bool retry = result == LOG_E_MEMORY || result == LOG_E_FULL || io_is_shortage(result);
    if (result == LOG_OK) retry = !replica->current;
    if (retry && list_empty(&replicas->to_retry))
        replicas->retry_ms = io_now_ms(replica->node->io) + REVIEW_RETRY_MS;
    list_append(retry ? &replicas->to_retry : &replicas->reviewed, &replica->review);
}

static int64_t replicas_review_some(struct node *node)
{
    struct replicas *replicas = node->replicas;
    while (!list_empty(&replicas->to_retry) && replicas->retry_ms <= io_now_ms(node->io))
        list_append(&replicas->to_review, list_pop(&replicas->to_retry));
    if (list_empty(&replicas->to_review) || !replicas_registered(node) ||
        process_closing(node->process))
        return list_empty(&replicas->to_retry) ? INT64_MAX : replicas->retry_ms;
    for (uint32_t i = 0; i < SLICE_UNITS / REVIEW_UNITS && !list_empty(&replicas->to_review); i++)
        replica_review(container_of(list_pop(&replicas->to_review), struct replica, review));
    return 0;
}

int64_t replicas_turn(struct node *node)
{
    int64_t next_ms = replicas_create_some(node);
    next_ms = sooner_ms(next_ms, replicas_review_some(node));
    next_ms = sooner_ms(next_ms, recopy_turn(node));
    next_ms = sooner_ms(next_ms, aside_turn(node));
    next_ms = sooner_ms(next_ms, comparisons_turn(node));
    return sooner_ms(next_ms, isr_turn(node));
}

static bool replica_given(const struct node *node, const struct log *log)
{
    if (view_is(log_topic(log), "__cluster_metadata")) return true; /* The quorum's. */
    const struct image_topic *topic = image_topic(node->image, log_topic(log));
    const struct image_partition *state =
        topic == NULL ? NULL : image_partition(topic, log_partition(log));
    return state != NULL &&
           image_ids_have(image_list(state, IMAGE_REPLICAS), node->options.node_id);
}

/* The first shard's image is whole; this one's may be behind, and replicas are made by it. */
static bool replica_settle(void *context, struct log *log)
{
    struct node *node = context;
    char name[TOPIC_NAME_MAX + 8];
    if (replica_given(node, log) || replica_given(node->process->peers[0], log)) return true;
    say(node->say, SAY_WARN, SAY_IN_LOG,
        "partition %s-%d is on disk but not assigned to this broker: its directory is renamed to "
        "*-stray and kept",
        say_bytes(log_topic(log), name, sizeof(name)), log_partition(log));
    logs_stray(node->logs, log, NULL);
    return true;
}

void replicas_settle(struct node *node)
{
    logs_each(node->logs, replica_settle, node);
}

int16_t replica_leader(struct node *node,
                       const struct image_topic *topic,
                       int32_t partition,
                       int32_t epoch,
                       struct replica **out)
{
    const struct image_partition *state = image_partition(topic, partition);
    if (state == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    *out = replica_get(node, topic, partition);
    if (*out == NULL) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if ((*out)->log == NULL) return KAFKA_KAFKA_STORAGE_ERROR;
    replica_configure_if_stale(*out);
    if ((*out)->began) return partition_check_leader((*out)->state, epoch);
    if ((*out)->replicated && !replicas_registered(node)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (epoch >= 0 && epoch < state->leader_epoch) return KAFKA_FENCED_LEADER_EPOCH;
    if (epoch > state->leader_epoch) return KAFKA_UNKNOWN_LEADER_EPOCH;
    return state->leader == node->options.node_id ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

int16_t replica_error(int log_result)
{
    switch (log_result) {
    case LOG_OK:
    case LOG_DUPLICATE: return KAFKA_NONE;
    case LOG_E_INVALID: return KAFKA_INVALID_RECORD;
    case LOG_E_SEGMENT: return KAFKA_RECORD_LIST_TOO_LARGE;
    case LOG_E_SEQUENCE: return KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case LOG_E_FENCED: return KAFKA_INVALID_PRODUCER_EPOCH;
    case LOG_E_TXN_STATE: return KAFKA_INVALID_TXN_STATE;
    case LOG_E_COORDINATOR_FENCED: return KAFKA_TRANSACTION_COORDINATOR_FENCED;
    case LOG_E_OUT_OF_RANGE: return KAFKA_OFFSET_OUT_OF_RANGE;
    case LOG_E_DELETED: return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case LOG_E_FULL:
    case LOG_E_DAMAGED: return KAFKA_KAFKA_STORAGE_ERROR;
    case LOG_E_BUSY:
    case LOG_E_MEMORY: return KAFKA_NOT_ENOUGH_REPLICAS; /* Retriable for every client. */
    default: return log_result < 0 ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

void replica_wait_on(struct replica *replica, struct replica_wait *wait)
{
    assert(list_empty(&wait->link));
    assert(replica->log_error != LOG_E_DELETED);
    wait->replica = replica;
    wait->deleted_error = KAFKA_NONE;
    wait->early = false;
    list_append(&replica->waits, &wait->link);
}

void replica_wait_end(struct replica_wait *wait)
{
    wait->replica = NULL;
    list_remove(&wait->link);
}
