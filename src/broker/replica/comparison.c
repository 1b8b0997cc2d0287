/* comparison.c - see comparison.h. */
#include "broker/replica/comparison.h"

#include "broker/replica/relay.h"
#include "broker/replica/replica.h"
#include "broker/shard/rpc.h"
#include "core/replication/log_comparison.h"
#include "gen/alter_partition_request.h"
#include "gen/alter_partition_response.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "gen/problems.h"
#include "log/log_missing_head.h"
#include "log/log_repair.h"

#define PAUSE_MIN_MS         10
#define PAUSE_MAX_MS         500
#define WARN_AFTER_MS        5000
#define TAGS_SINCE           4
#define DEBUGGING_REPLICA_ID (-2)

void comparisons_follow(struct node *node, const struct image_change *change)
{
    struct comparisons *all = &node->replicas->comparisons;
    if (change->kind == IMAGE_PARTITION || change->kind == IMAGE_BROKER)
        all->next_ms = all->pause_ms = 0;
}

struct item {
    struct replica_key key;
    struct view topic;
    int32_t partition_epoch;
    struct log_comparison comparison;
    struct log_peer *peers;
};

struct query {
    struct list link;
    struct rpc_call call;
    struct round *round;
    int32_t broker;
    struct offset_for_leader_epoch_request request;
};

struct round {
    struct relay relay;
    struct node *node;
    struct arena arena;
    struct item *items;
    uint32_t item_count;
    struct list queries;
    uint32_t pending; /* Queries without a response. */
    struct alter_partition_request in;
    struct alter_partition_response out;
};

static void round_end(struct round *round)
{
    struct node *node = round->node;
    struct comparisons *all = &node->replicas->comparisons;
    all->running = false;
    all->next_ms = io_now_ms(node->io) + MAX(all->pause_ms, PAUSE_MIN_MS);
    arena_free(&round->arena);
    mem_put(node->mem, round, sizeof(*round));
    io_wake(node->io);
}

/* The metadata shows the outcome; a refused election is repeated by the next round. */
static void round_elected(struct relay *relay)
{
    round_end(container_of(relay, struct round, relay));
}

static void add_election(struct round *round, const struct replica *replica, int32_t leader)
{
    const struct image_partition *state = replica_metadata(replica);
    struct alter_partition_request_partition_data *part = arena_get(&round->arena, sizeof(*part));
    struct alter_partition_request_broker_state *isr = arena_get(&round->arena, sizeof(*isr));
    const struct image_node *broker = image_broker(round->node->image, leader);
    if (part == NULL || isr == NULL || broker == NULL) return;
    isr->broker_id = leader;
    isr->broker_epoch = broker->epoch;
    part->partition_index = replica->partition;
    part->leader_epoch = state->leader_epoch;
    part->partition_epoch = state->partition_epoch;
    part->new_isr_with_epochs.items = isr;
    part->new_isr_with_epochs.count = 1;
    round->in.topics.items[round->in.topics.count++] = (struct alter_partition_request_topic_data){
        .topic_id = replica->topic_id, .partitions = {part, 1}
    };
}

static struct log_peer *peer_of(const struct item *item, int32_t broker)
{
    for (uint32_t i = 0; i < item->comparison.peer_count; i++)
        if (item->peers[i].id == broker) return &item->peers[i];
    return NULL;
}

static void warn_offline(const struct node *node, const struct item *item, struct log_choice choice)
{
    const struct log_peer *peer = peer_of(item, choice.broker);
    int64_t offset = peer->state == LOG_PEER_DAMAGED || peer->epoch_end < 0
                         ? item->comparison.own.end
                         : peer->epoch_end;
    if (choice.kind == LOG_CHOICE_AWAIT)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d stays offline until broker %d reports its log, which may have records "
            "that this broker lacks; start that broker, or see `dohle explain partition`" SEE_PARTITION_OFFLINE,
            (int)item->topic.size, (const char *)item->topic.data, item->key.partition,
            choice.broker);
    else
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d stays offline: its logs on this broker and on broker %d differ from "
            "offset %lld or earlier, and either may have the committed records; see `dohle repair`" SEE_PARTITION_OFFLINE,
            (int)item->topic.size, (const char *)item->topic.data, item->key.partition,
            choice.broker, (long long)offset);
}

static void item_decide(struct round *round, struct item *item)
{
    struct node *node = round->node;
    struct replica *replica = replica_find(node, item->key.topic_id, item->key.partition);
    const struct image_partition *state = replica == NULL ? NULL : replica_metadata(replica);
    if (state == NULL || state->partition_epoch != item->partition_epoch) return;
    item->comparison.waited_ms = io_now_ms(node->io) - replica->comparison.since_ms;
    struct log_choice choice = log_comparison_choose(&item->comparison);
    if (choice.kind != replica->comparison.choice.kind) replica->comparison.logged = false;
    replica->comparison.choice = choice;
    if (choice.kind != LOG_CHOICE_ELECT) {
        if (replica->comparison.logged ||
            (choice.kind == LOG_CHOICE_AWAIT && item->comparison.waited_ms < WARN_AFTER_MS))
            return;
        warn_offline(node, item, choice);
        replica->comparison.logged = true;
        return;
    }
    if (choice.broker != item->comparison.id)
        say(node->say, SAY_INFO, SAY_IN_BROKER,
            "partition %.*s-%d: proposing broker %d as the leader, because it has %s records "
            "than the last leader, whose log ends at offset %lld",
            (int)item->topic.size, (const char *)item->topic.data, replica->partition,
            choice.broker, item->comparison.may_lack_head ? "older or later" : "later",
            (long long)item->comparison.own.end);
    add_election(round, replica, choice.broker);
}

static void round_decide(struct round *round)
{
    struct node *node = round->node;
    wire_defaults(&wire_alter_partition_request, &round->in);
    wire_defaults(&wire_alter_partition_response, &round->out);
    round->in.broker_id = node->options.node_id;
    round->in.broker_epoch = node->broker_epoch;
    round->in.topics.items =
        arena_get(&round->arena, round->item_count * sizeof(*round->in.topics.items));
    bool usable = !round->arena.failed && !process_closing(node->process);
    for (uint32_t i = 0; usable && i < round->item_count; i++)
        item_decide(round, &round->items[i]);
    if (round->in.topics.count == 0) {
        round_end(round);
        return;
    }
    round->relay.call = (struct controller_call){
        .api_key = wire_alter_partition_request.api_key,
        .version = wire_alter_partition_request.version_max,
        .in = &round->in,
        .out = &round->out,
        .arena = &round->arena,
    };
    round->relay.done = round_elected;
    relay_submit(node, &round->relay);
}

static void peer_answered(struct log_peer *peer,
                          const struct offset_for_leader_epoch_response_epoch_end_offset *result)
{
    peer->epoch = result->leader_epoch;
    peer->epoch_end = result->end_offset;
    bool has_position = log_position_read(result->tags, &peer->position);
    if (result->error_code == KAFKA_NONE && has_position)
        peer->state = LOG_PEER_ANSWERED;
    else if (result->error_code == KAFKA_KAFKA_STORAGE_ERROR)
        peer->state = has_position ? LOG_PEER_UNIDENTIFIED : LOG_PEER_DAMAGED;
    else
        peer->state = LOG_PEER_STARTING;
}

static struct item *find_item(const struct round *round, struct view topic, int32_t partition)
{
    const struct image_topic *known = image_topic(round->node->image, topic);
    const struct replica *replica =
        known == NULL ? NULL : replica_find(round->node, known->id, partition);
    if (replica == NULL || replica->comparison.index >= round->item_count) return NULL;
    struct item *item = &round->items[replica->comparison.index];
    return memcmp(&item->key, &replica->key, sizeof(item->key)) == 0 ? item : NULL;
}

static void query_done(struct rpc_call *call, enum kafka_error error, const void *response)
{
    struct query *query = container_of(call, struct query, call);
    struct round *round = query->round;
    const struct offset_for_leader_epoch_response *in = response;
    for (int32_t t = 0; error == KAFKA_NONE && t < in->topics.count; t++) {
        const struct offset_for_leader_epoch_response_offset_for_leader_topic_result *topic =
            &in->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct item *item =
                find_item(round, topic->topic, topic->partitions.items[p].partition);
            struct log_peer *peer = item == NULL ? NULL : peer_of(item, query->broker);
            if (peer != NULL) peer_answered(peer, &topic->partitions.items[p]);
        }
    }
    if (--round->pending == 0) round_decide(round);
}

/* NULL: no memory. */
static struct query *query_for(struct round *round, int32_t broker, uint32_t capacity)
{
    static const struct rpc_type type = {.api_key = API_OFFSET_FOR_LEADER_EPOCH,
                                         .version_min = TAGS_SINCE,
                                         .version_max = TAGS_SINCE};
    list_foreach (link, &round->queries)
        if (container_of(link, struct query, link)->broker == broker)
            return container_of(link, struct query, link);
    struct query *query = arena_get(&round->arena, sizeof(*query));
    void *topics = arena_get(&round->arena, capacity * sizeof(*query->request.topics.items));
    if (query == NULL || topics == NULL) return NULL;
    query->call = (struct rpc_call){.type = &type, .request = &query->request, .done = query_done};
    query->round = round;
    query->broker = broker;
    query->request.replica_id = DEBUGGING_REPLICA_ID;
    query->request.topics.items = topics;
    list_append(&round->queries, &query->link);
    return query;
}

static void ask_peer(struct round *round,
                     const struct item *item,
                     int32_t broker,
                     uint32_t capacity)
{
    struct query *query = query_for(round, broker, capacity);
    struct offset_for_leader_epoch_request_offset_for_leader_partition *part =
        arena_get(&round->arena, sizeof(*part));
    if (query == NULL || part == NULL) return;
    part->partition = item->key.partition;
    part->current_leader_epoch = -1;
    part->leader_epoch = item->comparison.own.last_epoch;
    part->tags = LOG_POSITION_REQUEST;
    query->request.topics.items[query->request.topics.count++] =
        (struct offset_for_leader_epoch_request_offset_for_leader_topic){
            .topic = item->topic, .partitions = {part, 1}
    };
}

static struct log_peer peer_before_asking(const struct node *node,
                                          const struct image_partition *state,
                                          int32_t id)
{
    const struct image_node *broker = image_broker(node->image, id);
    struct log_peer peer = {.id = id, .state = LOG_PEER_SILENT};
    if (!log_comparison_supported(node->image, id))
        peer.state = LOG_PEER_UNUSABLE;
    else if (broker->fenced && broker->epoch >= node->process->disk_metadata_end)
        peer.state = LOG_PEER_STARTING;
    peer.electable =
        image_broker_active(node->image, id) && image_replica_online(node->image, state, id);
    return peer;
}

/* Whether the log cannot be older than its last leadership, or than the time when the last other
 * replica left. The metadata on the disk says nothing about another directory, which may have been
 * restored alone. Without the ELR, the controller does not tell a clean restart from a crash. */
static bool is_trusted(const struct replica *replica, const struct isr_history *history)
{
    const struct node *node = replica->node;
    int64_t clean_epoch = logs_previous_broker_epoch(node->logs);
    if (replica->was_in_sync) return true;
    if (log_recovered(replica->log)->set_aside) return false; /* It may have met corruption. */
    return (history->led_alone && log_directory(replica->log) == node->options.metadata_dir) ||
           (history->resigned && clean_epoch >= 0 && clean_epoch == history->broker_epoch);
}

static void item_add(struct round *round, struct replica *replica, uint32_t capacity)
{
    struct node *node = round->node;
    const struct image_partition *state = replica_metadata(replica);
    const struct replica_history *history = replica_history_of(replica);
    struct image_ids ids = image_list(state, IMAGE_REPLICAS);
    struct view topic = arena_copy(&round->arena, log_topic(replica->log));
    struct log_peer *peers = arena_get(&round->arena, ids.count * sizeof(*peers));
    if (topic.null || peers == NULL) return;
    replica->comparison.index = round->item_count;
    if (replica->comparison.since_ms == 0) replica->comparison.since_ms = io_now_ms(node->io);
    struct item *item = &round->items[round->item_count++];
    *item = (struct item){replica->key, topic, state->partition_epoch, .peers = peers};
    item->comparison = (struct log_comparison){
        .id = node->options.node_id,
        .own = replica_position(replica),
        .own_latest_epoch = log_epoch_latest(replica->log),
        .emptied_epoch = log_emptied_epoch(replica->log),
        .offline_epoch = state->leader_epoch,
        .may_lack_head = log_may_lack_head(replica->log),
        .may_lack_tail = log_recovered(replica->log)->set_aside,
        .was_truncated = log_recovered(replica->log)->cut_bytes > 0,
        .trusted = is_trusted(replica, &history->isr),
        .disk_leader_epoch = history->disk_leader_epoch,
        .disk_in_sync =
            history->disk_in_sync && log_directory(replica->log) == node->options.metadata_dir,
        .min_insync =
            replica_history_may_have_committed_alone(replica) ? 1 : replica_min_insync(replica),
        .silent_wait_ms = broker_setting_number(node, "broker.session.timeout.ms"),
        .peers = peers,
    };
    /* A log that this process has had in sync cannot have been restored since. */
    for (uint32_t i = 0; i < ids.count && !replica->was_in_sync; i++) {
        if (ids.items[i] == node->options.node_id) continue;
        struct log_peer peer = peer_before_asking(node, state, ids.items[i]);
        peer.witness = isr_history_is_witness(&history->isr, peer.id);
        peer.is_synced =
            !node->options.ack_replicated && log_comparison_is_synced(node->image, peer.id);
        peers[item->comparison.peer_count++] = peer;
        if (peer.state != LOG_PEER_UNUSABLE && !image_broker(node->image, peer.id)->fenced)
            ask_peer(round, item, peer.id, capacity);
    }
}

static bool is_due(const struct replica *replica)
{
    const struct node *node = replica->node;
    if (!replica->replicated || replica->log == NULL) return false;
    if (!replica_is_opened(replica) || !log_is_ready(replica->log)) return false;
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && log_comparison_broker(node->image, state) == node->options.node_id &&
           image_replica_online(node->image, state, node->options.node_id);
}

static void round_start(struct node *node, uint32_t count)
{
    struct round *round = mem_get(node->mem, sizeof(*round));
    if (round == NULL) return;
    node->replicas->comparisons.running = true;
    round->node = node;
    arena_init(&round->arena, node->mem, 0);
    list_init(&round->queries);
    round->items = arena_get(&round->arena, count * sizeof(*round->items));
    list_foreach (link, &node->replicas->all) {
        struct replica *replica = container_of(link, struct replica, link);
        if (round->items != NULL && is_due(replica)) item_add(round, replica, count);
    }
    list_foreach (link, &round->queries) {
        struct query *query = container_of(link, struct query, link);
        round->pending += rpc_send(node, (struct rpc_target){query->broker, 0}, &query->call);
    }
    if (round->pending == 0) round_decide(round);
}

int64_t comparisons_turn(struct node *node)
{
    struct comparisons *all = &node->replicas->comparisons;
    if (all->running || process_closing(node->process)) return INT64_MAX;
    if (!replicas_registered(node) || !image_broker_active(node->image, node->options.node_id))
        return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms < MAX(all->next_ms, all->scanned_ms + PAUSE_MIN_MS))
        return MAX(all->next_ms, all->scanned_ms + PAUSE_MIN_MS);
    all->scanned_ms = now_ms;
    all->pause_ms = MIN(MAX(2 * all->pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
    all->next_ms = now_ms + all->pause_ms;
    uint32_t count = 0;
    list_foreach (link, &node->replicas->all)
        count += is_due(container_of(link, struct replica, link));
    if (count > 0) round_start(node, count);
    return all->next_ms;
}
