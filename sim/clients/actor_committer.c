/* actor_committer.c - commits offsets outside a group generation, often several without waiting,
 * and fetches them again. */
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "sim/checkers/commits.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

#define BURST_MAX 4U

struct committer {
    struct actor actor;
    struct commits commits;
    bool auditing;
    int64_t offset;          /* Of the last commit that was sent. */
    int64_t metadata_offset; /* When the last commit was acknowledged. */
    int64_t fetch_us;        /* When the fetch was sent; 0 if its coordinator may be deposed. */
};

static void send_commit(struct committer *committer, int32_t node_id)
{
    struct actor *actor = &committer->actor;
    committer->offset = commits_make(&committer->commits, 0, 0, 0, sim_now_us(actor->world->sim));
    if (committer->offset < 0) {
        history_violation(&actor->world->history, "I23: offset commits keep failing with error %d",
                          actor->last_error);
        return;
    }
    if (actor->in_flight > 0) commits_follow(&committer->commits, 0, committer->offset);
    struct offset_commit_request_offset_commit_request_partition partition = {
        .committed_offset = committer->offset, .committed_leader_epoch = -1};
    struct offset_commit_request_offset_commit_request_topic topic = {
        .name = calls_data_topic(actor), .partitions.items = &partition, .partitions.count = 1};
    struct offset_commit_request request = {.group_id = view_of_string(actor->name),
                                            .generation_id_or_member_epoch = -1,
                                            .group_instance_id = VIEW_NULL,
                                            .topics.items = &topic,
                                            .topics.count = 1};
    actor_send(actor, node_id, API_OFFSET_COMMIT, 8, &request);
}

static void step(struct actor *actor)
{
    struct committer *committer = container_of(actor, struct committer, actor);
    int32_t node_id = actor_coordinator(actor, ACTOR_GROUP, actor->name);
    if (node_id == 0) return;
    /* Long faults must leave enough commits for the time after them. */
    bool spent = actor->world->storm && committer->commits.logs[0].count >= COMMITS_MAX / 2;
    if (!committer->auditing && !spent && chance_percent(&actor->chance, 50)) {
        uint32_t count = actor->world->storm ? 1 + chance_below(&actor->chance, BURST_MAX) : 1;
        for (uint32_t i = 0; i < count && actor->in_flight == i; i++)
            send_commit(committer, node_id);
        return;
    }
    bool current = inspect_has_applied(actor->world, node_id, committer->metadata_offset);
    committer->fetch_us = current ? sim_now_us(actor->world->sim) : 0;
    calls_fetch_offset(actor, node_id, actor->name);
}

static void on_commit(struct committer *committer, const struct offset_commit_response *in)
{
    struct world *world = committer->actor.world;
    int64_t offset = committer->offset - committer->actor.in_flight;
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == 1);
    if (!actor_succeeded(&committer->actor, in->topics.items[0].partitions.items[0].error_code))
        return;
    commits_answered(&committer->commits, 0, offset, KAFKA_NONE, sim_now_us(world->sim));
    committer->metadata_offset = world->metadata.ledger.end;
    committer->actor.finished = !world->storm && committer->actor.in_flight == 0;
    world->counts[COUNT_OFFSET_COMMITS]++;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct committer *committer = container_of(actor, struct committer, actor);
    int64_t offset = -1;
    if (actor->world->storm) actor_pause(actor, 250);
    if (api == API_OFFSET_COMMIT) {
        on_commit(committer, response);
    } else if (actor_succeeded(actor, calls_fetched_offset(response, &offset))) {
        if (committer->fetch_us == 0) excuse(actor->world, EXCUSE_DEPOSED_GROUP_COORDINATOR);
        commits_read(&committer->commits, 0, offset, committer->fetch_us);
        actor->world->counts[COUNT_OFFSET_CHECKS] += committer->fetch_us > 0;
        actor->finished = committer->auditing && committer->fetch_us > 0;
    }
}

static void audit(struct actor *actor)
{
    container_of(actor, struct committer, actor)->auditing = true;
}

void actor_committer_add(struct world *world)
{
    static const struct actor_kind kind = {"committer", sizeof(struct committer), step, on_response,
                                           audit};
    struct committer *committer = actor_new(world, &kind);
    committer->commits.history = &world->history;
    committer->commits.group = committer->actor.name;
}
