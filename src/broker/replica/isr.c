/* isr.c - see isr.h. */
#include "broker/replica/isr.h"

#include "broker/fast_failover.h"
#include "broker/replica/relay.h"
#include "broker/replica/replica.h"
#include "core/replication/least_epoch.h"
#include "gen/alter_partition_request.h"
#include "gen/alter_partition_response.h"
#include "gen/tags/handover_offer.h"
#include "net/watchdog.h"

#define PARTITIONS_PER_REQUEST 1000
#define CHECK_INTERVAL_MIN_MS  100
#define BACKOFF_MIN_MS         50
#define BACKOFF_MAX_MS         1000

/* Each partition has a topic entry of its own, and the response has the same order. */
struct alter {
    struct relay relay;
    struct arena arena;
    struct alter_partition_request in;
    struct alter_partition_response out;
};

void isr_init(struct isr_changes *changes)
{
    list_init(&changes->due);
    list_init(&changes->watched);
    changes->check_ms = INT64_MAX;
}

static void make_due(struct replica *replica)
{
    list_remove(&replica->isr);
    list_append(&replica->node->replicas->isr.due, &replica->isr);
}

/* The time by which followers are judged. Their fetches may be waiting for another shard, and a
 * leader that removed them for it would be alone in the ISR when its broker is fenced. */
static int64_t lag_clock_ms(const struct node *node)
{
    return watchdog_all_ran_ms(node->shard);
}

void isr_schedule(struct replica *replica)
{
    struct isr_changes *changes = &replica->node->replicas->isr;
    int64_t now_ms = io_now_ms(replica->node->io);
    int64_t at_ms = partition_deadline(replica->state, lag_clock_ms(replica->node));
    if (at_ms == 0) {
        make_due(replica);
    } else if (at_ms != INT64_MAX) {
        if (list_empty(&replica->isr)) list_append(&changes->watched, &replica->isr);
        changes->check_ms =
            MIN(changes->check_ms, at_ms > now_ms ? at_ms : now_ms + CHECK_INTERVAL_MIN_MS);
    }
}

static bool has_recovered(const struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && state->leader == replica->node->options.node_id &&
           state->recovery == IMAGE_RECOVERING && replica->log != NULL &&
           (replica_leads(replica) || !log_has_files(replica->log));
}

void isr_note_recovered(struct replica *replica)
{
    if (has_recovered(replica)) make_due(replica);
}

static bool is_ahead_of_metadata(const struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || state->leader == IMAGE_NO_LEADER || replica->log == NULL ||
        !log_is_ready(replica->log) || replica->node->replicas->isr.epochs_stay)
        return false;
    int32_t latest = log_epoch_latest(replica->log);
    if (least_epoch_is_in_later_range(latest, state->leader_epoch)) return true;
    int64_t gap = (int64_t)latest - state->leader_epoch;
    return gap > 0 && gap <= LEAST_EPOCH_GAP_MAX && latest < INT32_MAX;
}

bool isr_await_epoch(struct replica *replica)
{
    if (!is_ahead_of_metadata(replica)) return false;
    /* Until then the image may only be behind. */
    if (replicas_registered(replica->node)) make_due(replica);
    return true;
}

/* Whether the replica has a proposal to send. Reschedules it. */
static bool evaluate(struct replica *replica)
{
    struct node *node = replica->node;
    list_remove(&replica->isr);
    if (!replica_leads(replica) || !log_is_ready(replica->log)) return false;
    bool proposes = partition_propose(replica->state, node->image, lag_clock_ms(node));
    replica_moved(replica);
    return proposes;
}

static void back_off(struct node *node)
{
    struct isr_changes *changes = &node->replicas->isr;
    changes->backoff_ms = MIN(MAX(2 * changes->backoff_ms, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
    changes->send_ms = io_now_ms(node->io) + changes->backoff_ms;
}

/* ---- the response ---------------------------------------------------------------------------- */

/* Apache Kafka's controller takes the request for a change of the ISR to none, and refuses it. */
static int16_t apply_raise_result(struct replica *replica, int16_t error)
{
    if (error == KAFKA_INVALID_REQUEST) replica->node->replicas->isr.epochs_stay = true;
    if (!isr_await_epoch(replica) && replica->log != NULL) (void)replica_open(replica);
    return error;
}

static int16_t apply_result(const struct alter *alter, int32_t at)
{
    const struct alter_partition_request_topic_data *topic = &alter->in.topics.items[at];
    const struct alter_partition_request_partition_data *sent = topic->partitions.items;
    const struct alter_partition_response_topic_data *out =
        at < alter->out.topics.count ? &alter->out.topics.items[at] : NULL;
    struct replica *replica =
        replica_find(alter->relay.node, topic->topic_id, sent->partition_index);
    if (replica == NULL) return KAFKA_NONE;
    int16_t error = alter->relay.error;
    if (error == KAFKA_NONE) error = alter->out.error_code;
    if (error == KAFKA_NONE &&
        (out == NULL || !uuid_equal(out->topic_id, topic->topic_id) || out->partitions.count != 1 ||
         out->partitions.items->partition_index != sent->partition_index))
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (least_epoch_present(sent->tags))
        return apply_raise_result(replica,
                                  error == KAFKA_NONE ? out->partitions.items->error_code : error);
    if (error == KAFKA_NONE) {
        error = out->partitions.items->error_code;
        partition_altered(replica->state, sent->partition_epoch, error,
                          out->partitions.items->partition_epoch);
    }
    if (error != KAFKA_NONE) isr_note_recovered(replica);
    if (replica_leads(replica)) replica_moved(replica);
    return error;
}

/* These only mean that this broker's metadata is a moment behind, or that a handover is postponed.
 */
static bool is_routine(int16_t error)
{
    return error == KAFKA_NOT_CONTROLLER || error == KAFKA_INVALID_UPDATE_VERSION ||
           error == KAFKA_FENCED_LEADER_EPOCH || error == KAFKA_INELIGIBLE_REPLICA ||
           error == KAFKA_UNKNOWN_TOPIC_ID || error == KAFKA_OPERATION_NOT_ATTEMPTED;
}

static void alter_free(struct node *node, struct alter *alter)
{
    arena_free(&alter->arena);
    mem_put(node->mem, alter, sizeof(*alter));
}

static void altered(struct relay *relay)
{
    struct alter *alter = container_of(relay, struct alter, relay);
    struct node *node = relay->node;
    struct isr_changes *changes = &node->replicas->isr;
    int16_t failure = KAFKA_NONE;
    uint32_t dropped;
    for (int32_t i = 0; i < alter->in.topics.count; i++) {
        int16_t error = apply_result(alter, i);
        if (error == KAFKA_NONE || error == KAFKA_NEW_LEADER_ELECTED) continue;
        changes->failures++;
        failure = error;
    }
    alter_free(node, alter);
    changes->in_flight = false;
    if (failure == KAFKA_NONE) {
        changes->backoff_ms = 0;
        return;
    }
    back_off(node);
    if (!is_routine(failure) && say_allowed(&changes->error_lines, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_BROKER, "AlterPartition failed with %s; retrying",
            kafka_error_name(failure));
}

/* ---- the request ----------------------------------------------------------------------------- */

static void add_member(struct alter_partition_request_partition_data *part,
                       int32_t id,
                       int64_t epoch)
{
    part->new_isr_with_epochs.items[part->new_isr_with_epochs.count++] =
        (struct alter_partition_request_broker_state){.broker_id = id, .broker_epoch = epoch};
}

/* An entry with an empty ISR that has room for `capacity` members. NULL: no memory. */
static struct alter_partition_request_partition_data *add_entry(struct alter *alter,
                                                                const struct replica *replica,
                                                                uint32_t capacity)
{
    struct alter_partition_request_partition_data *part = arena_get(&alter->arena, sizeof(*part));
    struct alter_partition_request_broker_state *isr =
        arena_get(&alter->arena, capacity * sizeof(*isr));
    if (part == NULL || isr == NULL) return NULL;
    part->partition_index = replica->partition;
    part->leader_recovery_state = IMAGE_RECOVERED;
    part->new_isr_with_epochs.items = isr;
    struct alter_partition_request_topic_data *topic =
        &alter->in.topics.items[alter->in.topics.count++];
    wire_struct_defaults(&wire_alter_partition_request_topic_data_shape, topic);
    topic->topic_id = replica->topic_id;
    topic->partitions.items = part;
    topic->partitions.count = 1;
    return part;
}

/* A recovering leader is alone in its ISR. */
static bool add_recovered(struct alter *alter, const struct replica *replica)
{
    struct alter_partition_request_partition_data *part = add_entry(alter, replica, 1);
    if (part == NULL) return false;
    part->leader_epoch = replica_metadata(replica)->leader_epoch;
    part->partition_epoch = replica_metadata(replica)->partition_epoch;
    add_member(part, alter->in.broker_id, alter->in.broker_epoch);
    return true;
}

static bool add_raise(struct alter *alter, const struct replica *replica)
{
    struct node *node = replica->node;
    uint8_t *tags = arena_get(&alter->arena, LEAST_EPOCH_TAGS_BYTES);
    struct alter_partition_request_partition_data *part =
        tags == NULL ? NULL : add_entry(alter, replica, 1);
    if (part == NULL) return false;
    part->leader_epoch = replica_metadata(replica)->leader_epoch;
    part->partition_epoch = replica_metadata(replica)->partition_epoch;
    part->tags = least_epoch_write(log_epoch_latest(replica->log) + 1, tags);
    struct view topic = log_topic(replica->log);
    uint32_t dropped;
    if (say_allowed(&node->replicas->isr.error_lines, io_now_ms(node->io), &dropped))
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d: the log has leader epoch %d, but the metadata only %d, as after the "
            "loss of metadata; asking the controller to raise it",
            (int)topic.size, (const char *)topic.data, replica->partition,
            log_epoch_latest(replica->log), part->leader_epoch);
    return true;
}

static bool add_proposal(struct alter *alter, struct replica *replica)
{
    uint32_t count = 0;
    while (partition_member(replica->state, count) != NULL)
        count++;
    uint8_t *tags = arena_get(&alter->arena, HANDOVER_OFFER_TAGS_BYTES);
    struct alter_partition_request_partition_data *part =
        tags == NULL ? NULL : add_entry(alter, replica, count);
    if (part == NULL) return false;
    int32_t min_insync = replica_min_insync(replica);
    if (partition_may_hand_over(replica->state, min_insync) && fast_failover_enabled(replica->node))
        part->tags = handover_offer_write(min_insync, tags);
    if (part->tags.size > 0) partition_offer_handover(replica->state);
    part->leader_epoch = partition_leader_epoch(replica->state);
    part->partition_epoch = partition_epoch(replica->state);
    for (uint32_t i = 0; i < count; i++) {
        const struct partition_member *member = partition_member(replica->state, i);
        bool own = member->id == alter->in.broker_id;
        if (member->proposed)
            add_member(part, member->id, own ? alter->in.broker_epoch : member->proposed_epoch);
    }
    return true;
}

/* False: no memory; the replica is still due. */
static bool add_replica(struct alter *alter, struct replica *replica)
{
    if (is_ahead_of_metadata(replica)) {
        if (!add_raise(alter, replica)) return false;
        replica->unknown_epoch = log_epoch_latest(replica->log);
        list_remove(&replica->isr);
        return true;
    }
    bool recovered = has_recovered(replica);
    if (!recovered && !evaluate(replica)) return true;
    if (!(recovered ? add_recovered(alter, replica) : add_proposal(alter, replica))) return false;
    list_remove(&replica->isr);
    return true;
}

/* False: no memory. */
static bool send_due(struct node *node)
{
    struct isr_changes *changes = &node->replicas->isr;
    struct alter *alter = mem_get(node->mem, sizeof(*alter));
    if (alter == NULL) return false;
    arena_init(&alter->arena, node->mem, 0);
    wire_defaults(&wire_alter_partition_request, &alter->in);
    wire_defaults(&wire_alter_partition_response, &alter->out);
    alter->in.broker_id = node->options.node_id;
    alter->in.broker_epoch = node->broker_epoch;
    alter->in.topics.items =
        arena_take(&alter->arena, PARTITIONS_PER_REQUEST * sizeof(*alter->in.topics.items));
    bool room = alter->in.topics.items != NULL;
    for (int i = 0; room && i < PARTITIONS_PER_REQUEST && !list_empty(&changes->due); i++)
        room = add_replica(alter, container_of(changes->due.next, struct replica, isr));
    if (alter->in.topics.count == 0) {
        alter_free(node, alter);
        return room;
    }
    alter->relay.call = (struct controller_call){
        .api_key = wire_alter_partition_request.api_key,
        .version = wire_alter_partition_request.version_max,
        .in = &alter->in,
        .out = &alter->out,
        .arena = &alter->arena,
    };
    alter->relay.done = altered;
    changes->in_flight = true;
    relay_submit(node, &alter->relay);
    return true;
}

static void check_watched(struct isr_changes *changes, int64_t now_ms)
{
    struct list checking;
    list_add_before(&changes->watched, &checking);
    list_remove(&changes->watched);
    changes->check_ms = INT64_MAX;
    while (!list_empty(&checking))
        (void)evaluate(container_of(checking.next, struct replica, isr));
    changes->check_ms = MAX(changes->check_ms, now_ms + CHECK_INTERVAL_MIN_MS);
}

int64_t isr_turn(struct node *node)
{
    struct isr_changes *changes = &node->replicas->isr;
    if (node->broker_epoch < 0 || process_closing(node->process)) return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms >= changes->check_ms) {
        check_watched(changes, now_ms);
        if (!list_empty(&changes->watched)) watchdog_ask_all(node->shard);
        return 0;
    }
    if (list_empty(&changes->due) || changes->in_flight) return changes->check_ms;
    if (now_ms < changes->send_ms) return MIN(changes->send_ms, changes->check_ms);
    if (!send_due(node)) back_off(node);
    return 0;
}

void isr_report(struct replica *replica, const struct image_partition *state)
{
    struct node *node = replica->node;
    struct isr_changes *changes = &node->replicas->isr;
    const struct partition_member *member;
    for (uint32_t i = 0; (member = partition_member(replica->state, i)) != NULL; i++) {
        bool in_isr = image_ids_have(image_list(state, IMAGE_ISR), member->id);
        uint32_t dropped;
        if (in_isr == member->in_isr) continue;
        changes->expands += in_isr;
        changes->shrinks += !in_isr;
        if (!say_allowed(&changes->change_lines, io_now_ms(node->io), &dropped)) continue;
        struct view topic = log_topic(replica->log);
        say(node->say, SAY_INFO, SAY_IN_BROKER,
            "partition %.*s-%d: broker %d %s the ISR at offset %lld of %lld%s", (int)topic.size,
            (const char *)topic.data, replica->partition, member->id, in_isr ? "joined" : "left",
            (long long)member->end, (long long)log_end_assigned(replica->log),
            dropped > 0 ? " (earlier changes were not all logged)" : "");
    }
}
