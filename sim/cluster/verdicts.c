/* verdicts.c - see verdicts.h. */
#include "sim/cluster/verdicts.h"

#include "broker/broker.h"
#include "broker/controller/controller.h"
#include "core/controller/suspicion.h"
#include "io/sim/sim_middlebox.h"
#include "sim/cluster/servers.h"

#define CONNECT_US 400000 /* Until every node has probed the others. */
#define FAULT_US   1500000
#define LATE_MS    50 /* How late a heartbeat can be. */

enum fault { KILL, CUT, PAUSE, BLOCKED_PORT, PARTIAL_CUT, PARTIAL_REFUSAL, FAULTS };

static const char *const fault_names[FAULTS] = {
    [KILL] = "is killed",
    [CUT] = "is cut off",
    [PAUSE] = "is paused",
    [BLOCKED_PORT] = "has a blocked broker port",
    [PARTIAL_CUT] = "is cut off from all but one broker",
    [PARTIAL_REFUSAL] = "refuses all but one broker",
};

struct trial {
    struct world *world;
    struct server *broker;
    const struct server *witness; /* Keeps its link in a partial fault. */
    enum fault fault;
    uint16_t port;
    int32_t quorum_epoch;        /* When the fault began. */
    bool risks_unclean_election; /* Just before its session could end. */
};

static void set_links(const struct trial *trial, bool up)
{
    struct sim_node *machine = trial->broker->base.machine;
    for (uint32_t i = 0; i < trial->world->server_count; i++) {
        const struct server *server = &trial->world->servers[i];
        struct sim_node *other = server->base.machine;
        if (other == machine || (trial->fault >= PARTIAL_CUT && server == trial->witness)) continue;
        if (trial->fault == BLOCKED_PORT) {
            sim_link_port(other, machine, trial->port, up);
        } else if (trial->fault == CUT || trial->fault == PARTIAL_CUT) {
            sim_link(other, machine, up);
            sim_link(machine, other, up);
        } else if (trial->fault == PARTIAL_REFUSAL) {
            sim_middlebox_refuse(other, machine, up ? 0 : INT64_MAX);
            sim_middlebox_refuse(machine, other, up ? 0 : INT64_MAX);
            if (!up) sim_middlebox_reset(machine, other);
        }
    }
}

static bool is_fenced_early(const struct world *world, int32_t id)
{
    for (uint32_t i = 0; i < world->controller_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (process != NULL && process->controller != NULL &&
            suspicion_view(controller_machine(process->controller), id).evidence != EVIDENCE_NONE)
            return true;
    }
    return false;
}

/* Whether the broker is one of the last two in a shrunken ISR that allows unclean elections. */
static bool risks_unclean_election(const struct trial *trial)
{
    const struct world *world = trial->world;
    const struct image *image = trial->witness->base.node->peers[0]->image;
    for (uint32_t i = 0; world->unclean && i < world->partition_count; i++) {
        const struct world_partition *partition = &world->partitions[i];
        const struct image_topic *topic = image_topic_by_id(image, partition->topic_id);
        if (!partition->scratch || topic == NULL) continue;
        const struct image_partition *state = image_partition(topic, partition->index);
        if (state != NULL && state->counts[IMAGE_ISR] <= 2 &&
            state->counts[IMAGE_ISR] < state->counts[IMAGE_REPLICAS] &&
            image_ids_have(image_list(state, IMAGE_ISR), trial->broker->id))
            return true;
    }
    return false;
}

/* Whether only one node can have evidence. A dedicated controller observes silence on the
 * connection of the broker's last Fetch, which a new one does not have. */
static bool has_lost_an_observer(const struct trial *trial)
{
    const struct world *world = trial->world;
    return trial->fault == CUT && world->server_count - world->first_broker == 2 &&
           world->metadata.ledger.leader_epoch != trial->quorum_epoch;
}

static bool is_delay_excused(const struct trial *trial)
{
    if (trial->risks_unclean_election) return excuse(trial->world, EXCUSE_UNCLEAN_ELECTION_RISK);
    return has_lost_an_observer(trial) &&
           excuse(trial->world, EXCUSE_NEW_CONTROLLER_LACKS_EVIDENCE);
}

static bool run_until_verdict(struct trial *trial)
{
    struct world *world = trial->world;
    const struct node *node = trial->witness->base.node->peers[0];
    int64_t session_left_ms = broker_setting_number(node, "broker.session.timeout.ms") -
                              broker_setting_number(node, "broker.heartbeat.interval.ms") - LATE_MS;
    int64_t session_end_us = sim_now_us(world->sim) + session_left_ms * 1000;
    int64_t end_us = sim_now_us(world->sim) + FAULT_US;
    while (sim_now_us(world->sim) < end_us && !history_violated(&world->history)) {
        if (sim_now_us(world->sim) < session_end_us)
            trial->risks_unclean_election = risks_unclean_election(trial);
        world_tick(world);
        if (is_fenced_early(world, trial->broker->id)) return true;
    }
    return false;
}

/* A stall of the network is a second fault, so such seeds leave the verdict to the other checks. */
void verdicts_try(struct world *world, struct server *broker, struct chance *chance)
{
    struct trial trial = {.world = world, .broker = broker, .fault = chance_below(chance, FAULTS)};
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        if (&world->servers[i] != broker && world->servers[i].id != world->metadata.leader)
            trial.witness = &world->servers[i];
    if (trial.witness == NULL || broker->id == world->metadata.leader || world->network_stalls)
        return;
    if (broker->base.shape.controller && world->dynamic_quorum) return; /* It may be needed. */
    struct io_address address;
    (void)node_address(broker->base.node, &address);
    trial.port = address.port;
    world_pass(world, CONNECT_US);
    world_trace(world, "fault: %s %s", broker->name, fault_names[trial.fault]);
    if (trial.fault == PAUSE) sim_node_pause(broker->base.machine, FAULT_US / 1000);
    if (trial.fault == KILL) {
        broker->absent_us = INT64_MAX;
        servers_crash(world, broker, SIM_CRASH_KILL);
    }
    trial.quorum_epoch = world->metadata.ledger.leader_epoch;
    set_links(&trial, false);
    bool early = run_until_verdict(&trial);
    set_links(&trial, true);
    if (trial.fault == KILL) broker->absent_us = broker->start_us = 0;
    world->counts[COUNT_EARLY_FENCINGS] += early;
    /* The shorter of the simulated sessions can end before the evidence of silence is complete. */
    const struct node *node = trial.witness->base.node->peers[0];
    bool may = trial.fault == KILL ||
               (trial.fault == CUT &&
                suspicion_proof(image_broker(node->image, broker->id)) == LIVENESS_ANY);
    bool must = trial.fault == KILL ||
                (may && broker_setting_number(node, "broker.session.timeout.ms") >= 1000);
    if (must && !early && is_delay_excused(&trial)) return;
    if (early ? !may : must)
        history_violation(&world->history, "I23: %s %s, and is %s early", broker->name,
                          fault_names[trial.fault], early ? "fenced" : "not fenced");
}
