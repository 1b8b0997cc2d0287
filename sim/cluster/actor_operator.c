/* actor_operator.c - follows "A partition is offline" in docs/troubleshooting.md.
 *
 * A partition whose replicas have diverged stays offline when nothing shows whether the last
 * leader's disk was restored. No disk is restored in this world, so the operator elects the last
 * leader.
 *
 * A partition also stays offline when its only eligible replica was formatted again with its former
 * directory id. As that broker's warning says, the operator elects the most complete replica.
 *
 * The checkers excuse no loss after either election. */
#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "core/replication/log_comparison.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "log/partition/partition.h"
#include "sim/clients/actor.h"

#define PAUSE_MS 1000

static bool is_last_leader_of_diverged(const struct replica *replica,
                                       const struct image_partition *state)
{
    const struct node *node = replica->node;
    return replica->comparison.choice.kind == LOG_CHOICE_DIVERGED &&
           log_comparison_broker(node->image, state) == node->options.node_id;
}

static bool only_formatted_broker_is_eligible(const struct world *world,
                                              const struct image_partition *state)
{
    struct image_ids elr = image_list(state, IMAGE_ELR);
    if (state->leader != IMAGE_NO_LEADER || elr.count != 1) return false;
    const struct server *server = &world->servers[elr.items[0] - 1];
    const struct process *process = server->base.node;
    if (server->wipes == 0 || process == NULL || process->state != PROCESS_ELECTING) return false;
    const char *reason = node_not_ready(process);
    return reason != NULL && strstr(reason, "formatted again with its former id") != NULL;
}

/* The server's log of the same partition, or NULL if it is not available. */
static const struct log *log_on(const struct server *server, const struct replica *replica)
{
    const struct process *process = server->base.node;
    if (process == NULL || process->state != PROCESS_SERVING) return NULL;
    for (uint32_t shard = 0; shard < process->shard_count; shard++) {
        const struct replica *found =
            replica_find(process->peers[shard], replica->topic_id, replica->partition);
        if (found != NULL && found->log != NULL && log_is_readable(found->log)) return found->log;
    }
    return NULL;
}

static int32_t last_record_epoch(const struct log *log)
{
    return log_epoch_at(log, log_end_assigned(log) - 1);
}

/* Among the replicas outside the ELR. False while one of them is not available. */
static bool is_most_complete(const struct world *world,
                             const struct replica *replica,
                             const struct image_partition *state)
{
    const struct log *own = replica->log;
    if (own == NULL || !log_is_readable(own)) return false;
    struct image_ids ids = image_list(state, IMAGE_REPLICAS);
    for (uint32_t i = 0; i < ids.count; i++) {
        if (image_ids_have(image_list(state, IMAGE_ELR), ids.items[i])) continue;
        const struct log *other = log_on(&world->servers[ids.items[i] - 1], replica);
        if (other == NULL || last_record_epoch(other) > last_record_epoch(own)) return false;
        if (last_record_epoch(other) == last_record_epoch(own) &&
            log_end_assigned(other) > log_end_assigned(own))
            return false;
    }
    return true;
}

static const struct replica *candidate_on_shard(const struct world *world, const struct node *node)
{
    if (image_leaderless(node->image) == 0) return NULL;
    list_foreach (link, &node->replicas->all) {
        const struct replica *replica = container_of(link, struct replica, link);
        const struct image_partition *state = replica_metadata(replica);
        if (state == NULL) continue;
        if (is_last_leader_of_diverged(replica, state)) return replica;
        if (only_formatted_broker_is_eligible(world, state) &&
            is_most_complete(world, replica, state))
            return replica;
    }
    return NULL;
}

/* The replica to elect in a partition that needs an operator, or NULL. */
static const struct replica *find_candidate(const struct world *world)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (process == NULL || process->state != PROCESS_SERVING) continue;
        for (uint32_t shard = 0; shard < process->shard_count; shard++) {
            const struct replica *replica = candidate_on_shard(world, process->peers[shard]);
            if (replica != NULL) return replica;
        }
    }
    return NULL;
}

static void step(struct actor *actor)
{
    const struct replica *replica = find_candidate(actor->world);
    actor->finished = replica == NULL;
    if (replica == NULL) return;
    excuse(actor->world, is_last_leader_of_diverged(replica, replica_metadata(replica))
                             ? EXCUSE_ELECT_LAST_LEADER
                             : EXCUSE_ELECT_AFTER_FORMAT);
    int32_t broker = replica->node->options.node_id;
    int32_t partition = replica->partition;
    uint8_t tags[DESIGNATED_LEADER_TAGS_BYTES];
    struct elect_leaders_request_topic_partitions topic = {
        .topic = log_topic(replica->log), .partitions = {&partition, 1}
    };
    struct elect_leaders_request request = {
        .topic_partitions = {&topic, 1},
        .timeout_ms = ACTOR_TIMEOUT_MS,
        .tags = designated_leader_write(broker, tags)
    };
    actor_send(actor, broker, API_ELECT_LEADERS, 2, &request);
    actor_pause(actor, PAUSE_MS);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    const struct elect_leaders_response *in = response;
    assert(api == API_ELECT_LEADERS);
    if (!actor_succeeded(actor, in->error_code)) return;
    actor->world->counts[COUNT_OPERATOR_ELECTIONS] +=
        in->replica_election_results.items[0].partition_result.items[0].error_code == KAFKA_NONE;
}

void actor_operator_call(struct world *world)
{
    static const struct actor_kind kind = {.name = "operator",
                                           .size_bytes = sizeof(struct actor),
                                           .step = step,
                                           .response = on_response};
    if (find_candidate(world) == NULL) return;
    if (world->operator_client == NULL) world->operator_client = actor_new(world, &kind);
    if (!world->operator_client->finished) return;
    world->operator_client->finished = false;
    io_wake(world->client_io);
}
