/* replicas.c - creates and deletes the replicas of a shard as the metadata image changes. */
#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/replica/directory.h"
#include "broker/replica/missed_deletions.h"
#include "broker/replica/moves.h"
#include "broker/replica/recopy.h"
#include "broker/replica/replica_inside.h"
#include "broker/shard/shards.h"
#include "gen/problems.h"
#include "log/log_set_aside.h"

#define CREATES_PER_ITERATION 512U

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
    list_init(&node->replicas->damaged);
    list_init(&node->replicas->replacing);
    isr_init(&node->replicas->isr);
    assignments_init(&node->replicas->assignments);
    peer_disks_init(&node->replicas->aside.peers);
    map_init(&node->replicas->traffic.topics, node->mem, node->replicas->by_id.seed);
    throttle_init(&node->replicas->throttles);
    replica_history_init(node);
    list_init(&node->replicas->deferred);
    list_init(&node->replicas->missed_deletions);
    node->replicas->configure_next = &node->replicas->all;
}

bool replicas_registered(struct node *node)
{
    if (node->replicas->registered) return true;
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    node->replicas->registered = self != NULL && self->epoch == node->broker_epoch;
    return node->replicas->registered;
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
    replica_damage_end_healing(replica);
    list_remove(&replica->assignment.link);
    replacement_end(replica);
    if (replica->log != NULL) log_watch_remove(&replica->watch);
    partition_free(replica->state);
    mem_put(node->mem, replica->refused_fetch, sizeof(*replica->refused_fetch));
    mem_put(node->mem, replica, sizeof(*replica));
}

void replicas_free(struct node *node)
{
    list_foreach (link, &node->replicas->all)
        replica_free(container_of(link, struct replica, link));
    for (struct list *link; (link = list_pop(&node->replicas->deferred)) != NULL;)
        mem_put(node->mem, container_of(link, struct deferred, link), sizeof(struct deferred));
    missed_deletions_free(node);
    map_free(&node->replicas->by_id);
    peer_disks_free(node, &node->replicas->aside.peers);
    traffic_free(&node->replicas->traffic);
    replica_history_free(node);
}

static void replica_attach(struct replica *replica, const struct image_topic *topic, bool is_new)
{
    struct node *node = replica->node;
    replica->config_epoch = node->replicas->config_epoch;
    struct logs_replica want = {
        .topic = topic->name,
        .partition = replica->partition,
        .topic_id = topic->id,
        .config = &replica_config_of(node, topic->id, topic->name)->log,
        .directory = moves_wish(node, topic->name, replica->partition),
        .assigned = directory_recorded(node, topic, replica->partition),
        .is_new = is_new,
        .sole = image_partition(topic, replica->partition)->counts[IMAGE_REPLICAS] == 1,
    };
    want.not_replaced = directory_is_real(want.assigned) && !node->process->has_new_directory;
    replica->log_error = logs_replica(node->logs, &want, &replica->log);
    if (replica->log_error != LOG_OK) {
        replica->log = NULL;
        if (replica->log_error == LOG_E_MEMORY) return;
        replica_set_status(replica,
                           replica->log_error == LOG_E_DAMAGED ? REPLICA_DAMAGED : REPLICA_OFFLINE);
        char name[TOPIC_NAME_MAX + 8];
        say(node->say, SAY_ERROR, SAY_IN_LOG,
            "partition %s-%d is offline: its log directory is offline or its partition directory "
            "is missing; see `dohle repair`" SEE_REPLICA_OFFLINE,
            say_bytes(topic->name, name, sizeof(name)), replica->partition);
        return;
    }
    replica_check_tiering(replica);
    replica->had_files = log_has_files(replica->log);
    replica->watch.moved = replica_log_changed;
    log_watch_add(replica->log, &replica->watch);
    assignments_update(replica);
}

static struct replica *replica_create(struct node *node,
                                      const struct image_topic *topic,
                                      int32_t partition,
                                      bool is_new)
{
    struct replica *replica = mem_get(node->mem, sizeof(*replica));
    struct partition_options options = {
        .node_id = node->options.node_id,
        .replica_lag_ms = replica_config_of(node, topic->id, topic->name)->replica_lag_ms,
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
    list_init(&replica->assignment.link);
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

struct log *replica_remove(struct replica *replica, int16_t error)
{
    struct log *log = replica->log;
    if (log != NULL) log_watch_remove(&replica->watch);
    replica->log = NULL;
    replica->log_error = LOG_E_DELETED;
    replica_set_status(replica, REPLICA_DELETED);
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

static void replica_unmade(struct node *node)
{
    if (follow_again_set(&node->replicas->unmade, io_now_ms(node->io)))
        say(node->say, SAY_WARN, SAY_IN_LOG,
            "no memory for a replica; retrying (dohle.memory.max)");
}

/* Only a record proves a deletion. A snapshot may lack the replica because it is older. */
static enum log_removal_reason removal_reason(const struct replica *replica,
                                              const struct image_change *change)
{
    if (change->offset < 0) return LOG_REMOVAL_UNASSIGNED;
    if (change->now == NULL) return LOG_REMOVAL_TOPIC_DELETED;
    bool verified =
        change->before != NULL && !replica_damage_is_lending(replica) &&
        isr_history_removal_is_verified((const struct image_partition *)change->before,
                                        (const struct image_partition *)change->now,
                                        replica->node->options.node_id, replica->in_sync_epoch);
    return verified ? LOG_REMOVAL_REASSIGNED : LOG_REMOVAL_UNVERIFIED;
}

static bool is_assigned_here(const struct node *node, const struct image_change *change)
{
    const struct image_partition *now = (const struct image_partition *)change->now;
    return now != NULL && image_ids_have(image_list(now, IMAGE_REPLICAS), node->options.node_id);
}

void replica_apply(struct node *node, const struct image_change *change)
{
    const struct image_partition *now = NULL;
    if (change->now != NULL) now = (const struct image_partition *)change->now;
    struct replica *replica = replica_find(node, change->topic->id, change->partition);
    bool ours = is_assigned_here(node, change);
    if (!(ours ? shards_place : shards_leave)(node, change->topic->name, change->partition)) return;
    if (!ours) {
        int16_t error =
            now == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NOT_LEADER_OR_FOLLOWER;
        if (replica != NULL) {
            enum log_removal_reason reason = removal_reason(replica, change);
            struct log *log = replica_remove(replica, error);
            if (log != NULL) logs_remove(node->logs, log, reason, NULL);
        }
        logs_forget_missing(node->logs, change->topic->name, change->partition);
        return;
    }
    if (replica == NULL) {
        /* A replica assigned to this very process cannot have lost its files. */
        bool is_new = node->replicas->loaded && replicas_registered(node);
        /* What was undone may be this replica's removal. It would come back empty, in its old role.
         */
        if (!node->image_undone)
            replica = replica_create(node, change->topic, change->partition, is_new);
        if (replica == NULL) {
            replica_unmade(node);
            return;
        }
        if (is_new && !replica->had_files) replica->in_sync_epoch = now->leader_epoch;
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

/* DeleteRecords waits for every unfenced replica. Fencing one outside the ISR changes no partition.
 */
static void wake_after_fencing(struct node *node, const struct image_change *change)
{
    const struct image_node *before = (const struct image_node *)change->before;
    const struct image_node *now = (const struct image_node *)change->now;
    if (before == NULL || before->fenced || (now != NULL && !now->fenced)) return;
    list_foreach (link, &node->replicas->all) {
        struct replica *replica = container_of(link, struct replica, link);
        if (!list_empty(&replica->waits) && replica_is_opened(replica) && replica_leads(replica))
            log_nudge(replica->log);
    }
}

void replicas_follow(struct node *node, const struct image_change *change)
{
    if (change->kind == IMAGE_BROKER) wake_after_fencing(node, change);
    replica_history_follow(node, change);
    comparisons_follow(node, change);
    if (change->kind == IMAGE_PARTITION) recopy_follow(node, change);
    if (change->kind == IMAGE_TOPIC && change->now == NULL)
        traffic_topic_deleted(&node->replicas->traffic,
                              ((const struct image_topic *)change->before)->id);
    if (change->kind != IMAGE_PARTITION) return;
    if (!node->replicas->following)
        missed_deletions_follow(node, change);
    else if (!replica_defer(node, change))
        replica_apply(node, change);
    else if (is_assigned_here(node, change)) /* Place it before a request looks it up. */
        (void)shards_place(node, change->topic->name, change->partition);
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
    missed_deletions_apply(node);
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

int64_t replicas_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t next_ms = INT64_MAX;
    replicas->created_count = 0;
    if (!list_empty(&replicas->deferred) || replicas->configure_next != &replicas->all ||
        replicas->unmade.at_ms != 0)
        next_ms = replicas_create_some(node);
    if (node->index == 0) next_ms = sooner_ms(next_ms, logs_set_aside_turn(node->logs));
    if (!list_empty(&replicas->to_review) || !list_empty(&replicas->to_retry))
        next_ms = sooner_ms(next_ms, replicas_review_some(node));
    if (!list_empty(&replicas->replacing)) next_ms = sooner_ms(next_ms, replacement_turn(node));
    next_ms = sooner_ms(next_ms, recopy_turn(node));
    if (replicas->isolation.changed && isolation_turn(node))
        next_ms = 0; /* The logs wake the waits in their next turn. */
    if (replicas->early_acks.linger_ms > 0 || replicas->early_acks.users_changed)
        next_ms = sooner_ms(next_ms, early_acks_turn(node));
    if (replicas->aside.active || replicas->aside.changes_seen != disks_changes(node))
        next_ms = sooner_ms(next_ms, aside_turn(node));
    if (image_leaderless(node->image) > 0) next_ms = sooner_ms(next_ms, comparisons_turn(node));
    if (!list_empty(&replicas->isr.due) || replicas->isr.check_ms != INT64_MAX)
        next_ms = sooner_ms(next_ms, isr_turn(node));
    return next_ms;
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
    if (replica_given(node, log) || replica_given(node->process->peers[0], log)) return true;
    logs_remove(node->logs, log, LOG_REMOVAL_UNASSIGNED, NULL);
    return true;
}

void replicas_settle(struct node *node)
{
    logs_each(node->logs, replica_settle, node);
}
