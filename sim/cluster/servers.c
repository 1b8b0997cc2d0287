/* servers.c - see servers.h. */
#include "sim/cluster/servers.h"

#include "sim/cluster/inspect.h"

/* Most restarts are quicker than a session, some slower. */
static void schedule_start(struct world *world, struct server *server)
{
    uint32_t longest_us = world->storm && chance_percent(&world->faults, 40) ? 1500000 : 200000;
    server->start_us = sim_now_us(world->sim) + chance_below(&world->faults, longest_us);
    server->stopping = false;
    inspect_forget(world, server);
}

void servers_crash(struct world *world, struct server *server, enum sim_crash kind)
{
    cluster_crash(&server->base, kind, chance_next(&world->faults));
    schedule_start(world, server);
}

void servers_start(struct world *world, struct server *server)
{
    world_trace(world, "%s starts", server->name);
    server->impaired = server->repair_us != 0;
    cluster_launch(&server->base);
    assert(server->base.node != NULL || server->impaired);
    if (server->base.node == NULL) servers_crash(world, server, SIM_CRASH_KILL);
}

void servers_stop(struct world *world, struct server *server)
{
    if (server->base.node == NULL || server->stopping) return;
    world_trace(world, "%s shuts down", server->name);
    server->stopping = true;
    node_shutdown(server->base.node);
}

void servers_turn(struct world *world, struct server *server, const struct io *io)
{
    struct process *process = server->base.node;
    uint32_t shard = 0;
    while (server->base.ios[shard] != io)
        shard++;
    (void)node_turn_shard(process, shard, INT64_MAX);
    if (sim_node_crashed(server->base.machine)) return;
    inspect_shard(world, server, shard);
    if (node_error(process) != 0 && !server->impaired)
        history_violation(&world->history, "%s fails without a fault: %s", server->name,
                          cluster_last_words(&server->base));
    if (process->stop_requested) servers_stop(world, server);
    if (process->state != PROCESS_STOPPED || !cluster_stop(&server->base)) return;
    world_trace(world, "%s has stopped", server->name);
    schedule_start(world, server);
}

void servers_wipe(struct server *server)
{
    sim_node_wipe(server->base.machine);
    server->wipes++;
    server->base.shape.quorum = NODE_QUORUM_JOIN;
    server->base.shape.format = NULL;
}

bool servers_directory_id(const struct server *server, struct uuid *out)
{
    static const char key[] = "directory.id=";
    struct view file = sim_node_peek(server->base.machine, "/data/meta.properties");
    const char *at = file.size == 0 ? NULL : memmem(file.data, file.size, key, strlen(key));
    return at != NULL && log_uuid_parse(view_of(at + strlen(key), 22), out);
}
