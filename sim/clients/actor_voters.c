/* actor_voters.c - an operator of a dynamic quorum. It removes voters, the leader too, adds them
 * again, and replaces a voter that has lost its disk. In the end every controller must be a voter.
 */
#include "gen/add_raft_voter_request.h"
#include "gen/add_raft_voter_response.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/remove_raft_voter_response.h"
#include "sim/clients/actor.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

static void add_voter(struct actor *actor, const struct server *server, struct uuid directory)
{
    struct add_raft_voter_request_listener listener = {
        .name = VIEW("CONTROLLER"),
        .host = view_of_string(sim_node_host(server->base.machine)),
        .port = CLUSTER_CONTROLLER_PORT};
    struct add_raft_voter_request request = {.cluster_id = VIEW(CLUSTER_ID),
                                             .timeout_ms = ACTOR_TIMEOUT_MS,
                                             .voter_id = server->id,
                                             .voter_directory_id = directory,
                                             .listeners.items = &listener,
                                             .listeners.count = 1};
    world_trace(actor->world, "%s: adds voter %d", actor->name, server->id);
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_ADD_RAFT_VOTER, 0,
               &request);
}

static void remove_voter(struct actor *actor, const struct quorum_voter *voter)
{
    struct remove_raft_voter_request request = {.cluster_id = VIEW(CLUSTER_ID),
                                                .voter_id = voter->id,
                                                .voter_directory_id = voter->directory};
    world_trace(actor->world, "%s: removes voter %d", actor->name, voter->id);
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_REMOVE_RAFT_VOTER, 0,
               &request);
}

/* Take the next step towards making the server a voter. False: it is one. */
static bool restore(struct actor *actor, const struct quorum *quorum, const struct server *server)
{
    uint32_t count;
    const struct quorum_voter *voters = quorum_voters(quorum, &count);
    struct uuid directory;
    if (!servers_directory_id(server, &directory)) return true;
    for (uint32_t i = 0; i < count; i++) {
        if (voters[i].id != server->id) continue;
        if (uuid_equal(voters[i].directory, directory)) return false;
        remove_voter(actor, &voters[i]);
        return true;
    }
    add_voter(actor, server, directory);
    return true;
}

static void step(struct actor *actor)
{
    struct world *world = actor->world;
    const struct quorum *quorum = inspect_quorum(world);
    actor_pause(actor, world->storm ? 700 : 100);
    if (quorum == NULL) return;
    uint32_t count;
    const struct quorum_voter *voters = quorum_voters(quorum, &count);
    if (world->storm && world->removes_voters && count > 1 && chance_percent(&actor->chance, 50)) {
        remove_voter(actor, &voters[chance_below(&actor->chance, count)]);
        return;
    }
    for (uint32_t i = 0; i < world->controller_count; i++)
        if (restore(actor, quorum, &world->servers[i])) return;
    actor->finished = !world->storm;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    const struct add_raft_voter_response *added = response;
    const struct remove_raft_voter_response *removed = response;
    int16_t error = api == API_ADD_RAFT_VOTER ? added->error_code : removed->error_code;
    /* An earlier request that timed out may have made the change. */
    if (error != KAFKA_DUPLICATE_VOTER && error != KAFKA_VOTER_NOT_FOUND)
        actor->world->counts[COUNT_VOTER_CHANGES] += actor_succeeded(actor, error);
}

void actor_voters_add(struct world *world)
{
    static const struct actor_kind kind = {"voters", sizeof(struct actor), step, on_response, NULL};
    (void)actor_new(world, &kind);
}
