/* assignments.c - see assignments.h. */
#include "broker/replica/assignments.h"

#include "broker/replica/directory.h"
#include "broker/replica/relay.h"
#include "broker/replica/replica.h"
#include "broker/shard/shards.h"
#include "core/replication/directory_choice.h"
#include "gen/assign_replicas_to_dirs_request.h"
#include "gen/assign_replicas_to_dirs_response.h"

#define REPLICAS_MAX   1000U /* Of one request. */
#define BACKOFF_MS     100   /* As in Kafka, it doubles up to the maximum. */
#define BACKOFF_MAX_MS 10000
#define APPLY_MS       5 /* The response may arrive before the image has the change. */

struct assign_call {
    struct relay relay;
    struct arena arena;
    struct assign_replicas_to_dirs_request in;
    struct assign_replicas_to_dirs_response out;
    uint8_t condition_tags[ASSIGNMENT_CONDITION_TAGS_BYTES];
};

void assignments_init(struct assignments *assignments)
{
    list_init(&assignments->queue);
    assignments->backoff_ms = BACKOFF_MS;
}

/* A controller elects by the previous directory. So the change that records a resignation can also
 * elect the replica, which then has to resign again, once in that leader epoch. */
static bool must_resign_again(const struct replica *replica, struct uuid recorded)
{
    const struct image_partition *state = replica_metadata(replica);
    return uuid_equal(recorded, directory_choice_resigned) &&
           state->leader == replica->node->options.node_id &&
           state->leader_epoch >= replica->assignment.next_resignation_epoch;
}

/* With one log directory, the controller knows it from the registration. */
static bool must_send(const struct replica *replica, struct uuid *directory)
{
    const struct node *node = replica->node;
    const struct image_topic *topic = image_topic_by_id(node->image, replica->topic_id);
    if (!directory_wanted(replica, directory)) return false;
    struct uuid recorded = directory_recorded(node, topic, replica->partition);
    if (uuid_equal(recorded, *directory))
        return replica->assignment.repeat || must_resign_again(replica, recorded);
    int32_t id = node->options.node_id;
    return logs_dir_count(node->logs) > 1 || !uuid_is_zero(recorded) ||
           !image_directory_online(node->image, id, *directory);
}

/* A controller tries an election with each assignment, but by the previous directory. So a replica
 * that returns from an offline directory is assigned twice. */
static bool needs_election(const struct replica *replica, struct uuid directory)
{
    const struct node *node = replica->node;
    const struct image_partition *state = replica_metadata(replica);
    return !image_replica_online(node->image, state, node->options.node_id) &&
           image_directory_online(node->image, node->options.node_id, directory);
}

static bool is_recorded_lost(const struct replica *replica)
{
    const struct image_topic *topic = image_topic_by_id(replica->node->image, replica->topic_id);
    return uuid_equal(directory_recorded(replica->node, topic, replica->partition),
                      image_directory_lost);
}

void assignments_update(struct replica *replica)
{
    struct assignments *assignments = &replica->node->replicas->assignments;
    struct uuid directory;
    if (replica->assignment.leaves_lost)
        replica->assignment.leaves_lost = is_recorded_lost(replica);
    if (replica->assignment.move_ready) assignments->send_ms = 0; /* Its appends are waiting. */
    if (!list_empty(&replica->assignment.link)) return;
    if (replica->assignment.move_ready || must_send(replica, &directory))
        list_append(&assignments->queue, &replica->assignment.link);
}

static int16_t error_at(const struct assign_call *call, int32_t at)
{
    if (call->relay.error != KAFKA_NONE || at >= call->out.directories.count)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    const struct assign_replicas_to_dirs_response_directory_data *out =
        &call->out.directories.items[at];
    if (out->topics.count != 1 || out->topics.items->partitions.count != 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    return out->topics.items->partitions.items->error_code;
}

static void call_done(struct relay *relay)
{
    struct assign_call *call = container_of(relay, struct assign_call, relay);
    struct node *node = relay->node;
    if (relay->error == KAFKA_NONE) relay->error = call->out.error_code;
    if (relay->error != KAFKA_NONE && relay->error != KAFKA_NOT_CONTROLLER)
        say(node->say, SAY_WARN, SAY_IN_BROKER, "AssignReplicasToDirs failed with %s; retrying",
            kafka_error_name(relay->error));
    struct assignments *assignments = &node->replicas->assignments;
    int64_t now_ms = io_now_ms(node->io);
    assignments->in_flight = false;
    bool all = relay->error == KAFKA_NONE;
    for (int32_t d = 0; d < call->in.directories.count; d++) {
        const struct assign_replicas_to_dirs_request_directory_data *directory =
            &call->in.directories.items[d];
        struct replica *replica =
            replica_find(node, directory->topics.items[0].topic_id,
                         directory->topics.items[0].partitions.items[0].partition_index);
        if (replica == NULL) continue;
        /* A move that was cancelled meanwhile needs another request, but this one has not failed.
         */
        bool recorded = error_at(call, d) == KAFKA_NONE;
        if (error_at(call, d) == KAFKA_NOT_ENOUGH_REPLICAS) replacement_refused(replica);
        all = all && recorded;
        replica->assignment.repeat |= !recorded;
        if (!recorded && replica->assignment.move_ready) { /* Appends do not wait for the retry. */
            replica->assignment.move_ready = false;
            logs_move_go(replica->log, false);
        }
        assignments_update(replica);
    }
    assignments->backoff_ms = all ? BACKOFF_MS : MIN(2 * assignments->backoff_ms, BACKOFF_MAX_MS);
    assignments->send_ms = now_ms + (all ? APPLY_MS : assignments->backoff_ms / 2);
    list_foreach (link, &assignments->queue)
        if (container_of(link, struct replica, assignment.link)->assignment.move_ready)
            assignments->send_ms = now_ms + APPLY_MS;
    arena_free(&call->arena);
    mem_put(node->mem, call, sizeof(*call));
}

static struct assign_call *call_new(struct node *node)
{
    struct assign_call *call = mem_get(node->mem, sizeof(*call));
    if (call == NULL) return NULL;
    call->relay.done = call_done;
    call->relay.call = (struct controller_call){
        .api_key = wire_assign_replicas_to_dirs_request.api_key,
        .version = wire_assign_replicas_to_dirs_request.version_max,
        .in = &call->in,
        .out = &call->out,
        .arena = &call->arena,
    };
    arena_init(&call->arena, node->mem, 0);
    wire_defaults(&wire_assign_replicas_to_dirs_request, &call->in);
    wire_defaults(&wire_assign_replicas_to_dirs_response, &call->out);
    call->in.broker_epoch = node->broker_epoch;
    call->in.broker_id = node->options.node_id;
    call->in.directories.items =
        arena_get(&call->arena, REPLICAS_MAX * sizeof(*call->in.directories.items));
    if (call->in.directories.items != NULL) return call;
    arena_free(&call->arena);
    return mem_put(node->mem, call, sizeof(*call));
}

/* One replica, with a directory entry of its own. False: no memory. */
static bool call_add(struct assign_call *call, const struct replica *replica, struct uuid id)
{
    struct assign_replicas_to_dirs_request_directory_data *directory =
        &call->in.directories.items[call->in.directories.count];
    struct assign_replicas_to_dirs_request_topic_data *topic =
        arena_get(&call->arena, sizeof(*topic));
    struct assign_replicas_to_dirs_request_partition_data *part =
        arena_get(&call->arena, sizeof(*part));
    if (topic == NULL || part == NULL) return false;
    wire_struct_defaults(&wire_assign_replicas_to_dirs_request_directory_data_shape, directory);
    wire_struct_defaults(&wire_assign_replicas_to_dirs_request_topic_data_shape, topic);
    wire_struct_defaults(&wire_assign_replicas_to_dirs_request_partition_data_shape, part);
    directory->id = id;
    directory->topics.items = topic;
    directory->topics.count = 1;
    topic->topic_id = replica->topic_id;
    topic->partitions.items = part;
    topic->partitions.count = 1;
    part->partition_index = replica->partition;
    if (replacement_is_conditional(replica))
        part->tags = assignment_condition_write(true, call->condition_tags);
    call->in.directories.count++;
    return true;
}

static void note_sent(struct replica *replica, struct uuid directory)
{
    const struct image_partition *state = replica_metadata(replica);
    if (uuid_equal(directory, directory_choice_resigned))
        replica->assignment.next_resignation_epoch = state->leader_epoch + 1;
    replica->assignment.leaves_lost |=
        !uuid_equal(directory, image_directory_lost) && is_recorded_lost(replica);
}

/* The metadata has the destination, or names no directories. */
static void finish_move(struct replica *replica)
{
    if (!replica->assignment.move_ready) return;
    replica->assignment.move_ready = false;
    logs_move_go(replica->log, true);
}

int64_t assignments_turn(struct node *node)
{
    struct assignments *assignments = &node->replicas->assignments;
    if (assignments->in_flight) return INT64_MAX;
    if (node->broker_epoch < 0 || process_closing(node->process)) return INT64_MAX;
    if (io_now_ms(node->io) < assignments->send_ms) return assignments->send_ms;
    struct assign_call *call = call_new(node);
    if (call == NULL) return io_now_ms(node->io) + BACKOFF_MS;
    bool room = true;
    while (room && !list_empty(&assignments->queue) &&
           call->in.directories.count < (int32_t)REPLICAS_MAX) {
        struct replica *replica =
            container_of(assignments->queue.next, struct replica, assignment.link);
        struct uuid directory;
        bool differs = must_send(replica, &directory);
        room = !differs || call_add(call, replica, directory);
        if (!room) break;
        list_remove(&replica->assignment.link);
        replica->assignment.repeat = differs && needs_election(replica, directory);
        if (differs) note_sent(replica, directory);
        if (!differs) finish_move(replica);
    }
    if (call->in.directories.count == 0) {
        arena_free(&call->arena);
        mem_put(node->mem, call, sizeof(*call));
        /* A move that may go on now needs another iteration of the logs. */
        return room ? 0 : io_now_ms(node->io) + BACKOFF_MS;
    }
    assignments->in_flight = true;
    relay_submit(node, &call->relay);
    return node->index == 0 ? 0 : INT64_MAX; /* The controller's records are to be written. */
}
