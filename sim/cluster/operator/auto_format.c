/* auto_format.c - `dohle start --form-cluster` on a voter whose volume is empty; see
 * operator_tools.h.
 *
 * The decision is the command's own. The facts come from the world, where the command uses sockets.
 */
#include "core/raft/formation.h"
#include "io/sim/sim_files.h"
#include "sim/cluster/operator/operator_tools.h"

static bool is_formatted(const struct server *server, uint32_t directory)
{
    return sim_files_exist(server->base.machine,
                           disk_join(cluster_log_dirs[directory], "meta.properties").text);
}

void operator_form_cluster(struct world *world, const struct server *server)
{
    bool used[CLUSTER_LOG_DIRS_MAX];
    enum formation_voter voters[WORLD_SERVERS_MAX];
    struct formation_facts facts = {.directory_used = used,
                                    .directory_count = server->base.shape.log_dir_count,
                                    .voters = voters,
                                    .listened = true};
    const struct server *holder = NULL;
    bool names_brokers = chance_percent(&world->mistakes.chance, 50);
    for (uint32_t i = 0; i < facts.directory_count; i++) {
        used[i] = is_formatted(server, i);
        if (used[i]) holder = server;
    }
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct server *other = &world->servers[i];
        if (other == server) continue;
        bool runs = other->base.node != NULL && is_formatted(other, 0);
        if (runs) holder = other;
        if (other->base.shape.controller)
            voters[facts.voter_count++] = runs ? FORMATION_RUNNING : FORMATION_SILENT;
        else if (runs)
            facts.callers = FORMATION_CALLERS_MEMBER;
        else
            facts.silent_brokers += names_brokers;
    }
    enum formation_decision decision = formation_decide(&facts);
    if (holder != NULL && (decision == FORMATION_AGREE || decision == FORMATION_FORMAT))
        history_violation(&world->history, "%s forms a second cluster, while %s has the first",
                          server->name, holder->name);
}
