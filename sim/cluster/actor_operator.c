/* actor_operator.c - follows "A partition is offline" in docs/troubleshooting.md.
 *
 * A partition whose replicas have diverged stays offline when nothing shows whether the last
 * leader's disk was restored. No disk is restored in this world, so the operator elects the last
 * leader. The checkers excuse no loss after that election. */
#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "core/replication/log_comparison.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "sim/clients/actor.h"

#define PAUSE_MS 1000

static const struct replica *diverged_on_shard(const struct node *node)
{
    if (image_leaderless(node->image) == 0) return NULL;
    list_foreach (link, &node->replicas->all) {
        const struct replica *replica = container_of(link, struct replica, link);
        const struct image_partition *state = replica_metadata(replica);
        if (replica->comparison.choice.kind == LOG_CHOICE_DIVERGED && state != NULL &&
            log_comparison_broker(node->image, state) == node->options.node_id)
            return replica;
    }
    return NULL;
}

/* The last leader's replica of a partition that is reported as diverged, or NULL. */
static const struct replica *find_diverged(const struct world *world)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (process == NULL || process->state != PROCESS_SERVING) continue;
        for (uint32_t shard = 0; shard < process->shard_count; shard++) {
            const struct replica *replica = diverged_on_shard(process->peers[shard]);
            if (replica != NULL) return replica;
        }
    }
    return NULL;
}

static void step(struct actor *actor)
{
    const struct replica *replica = find_diverged(actor->world);
    actor->finished = replica == NULL;
    if (replica == NULL) return;
    int32_t last_leader = replica->node->options.node_id;
    int32_t partition = replica->partition;
    uint8_t tags[DESIGNATED_LEADER_TAGS_BYTES];
    struct elect_leaders_request_topic_partitions topic = {
        .topic = log_topic(replica->log), .partitions = {&partition, 1}
    };
    struct elect_leaders_request request = {
        .topic_partitions = {&topic, 1},
        .timeout_ms = ACTOR_TIMEOUT_MS,
        .tags = designated_leader_write(last_leader, tags)
    };
    actor_send(actor, last_leader, API_ELECT_LEADERS, 2, &request);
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
    if (find_diverged(world) == NULL) return;
    if (world->operator_client == NULL) world->operator_client = actor_new(world, &kind);
    if (!world->operator_client->finished) return;
    world->operator_client->finished = false;
    io_wake(world->client_io);
}
