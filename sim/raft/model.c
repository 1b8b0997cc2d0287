/* model.c - simulated time, and the faults. */
#include "sim/raft/model.h"

#include <stdlib.h>

#include "sys/memory.h"

#define FAULT_STEPS       300
#define EVENTS_PER_MS_MAX 10000

struct model *model_new(struct model_options options)
{
    struct model *model = calloc(1, sizeof(*model));
    assert(model != NULL && options.voters + 2 <= MODEL_NODES);
    model->options = options;
    model->chance = chance_of(options.seed, 0);
    model->node_count = options.voters + 2;
    model->now_ms = 1;
    memory_init(&model->mem, 0);
    arena_init(&model->batches, &model->mem, 0);
    arena_init(&model->scratch, &model->mem, 0);
    list_init(&model->in_flight);
    list_init(&model->spare);
    for (int32_t i = 0; i < model->node_count; i++) {
        struct model_node *node = &model->nodes[i];
        node->model = model;
        node->id = i;
        node->port = (uint16_t)i;
        node->disk.directory = (struct uuid){{1}};
        list_init(&node->held);
        list_init(&node->waiting);
    }
    return model;
}

void model_free(struct model *model)
{
    for (int32_t i = 0; i < model->node_count; i++)
        quorum_free(model->nodes[i].quorum);
    arena_free(&model->batches);
    arena_free(&model->scratch);
    assert(mem_used(&model->mem) == 0);
    free(model);
}

int64_t model_later(struct model *model)
{
    bool slow = chance_percent(&model->chance, model->slow_percent);
    return model->now_ms + 1 + chance_below(&model->chance, slow ? MODEL_TIMEOUT_MS : 2);
}

static int64_t due_ms(const struct model_node *node)
{
    return MAX(node->wake_ms, node->paused_ms);
}

/* False if no event is due by then. */
static bool run_next_event(struct model *model, int64_t until_ms)
{
    struct model_node *node = model->nodes;
    for (int32_t i = 1; i < model->node_count; i++)
        if (due_ms(&model->nodes[i]) < due_ms(node)) node = &model->nodes[i];
    struct model_message *message =
        list_empty(&model->in_flight)
            ? NULL
            : container_of(model->in_flight.next, struct model_message, link);
    if (message != NULL && message->at_ms >= due_ms(node)) message = NULL;
    int64_t at_ms = message != NULL ? message->at_ms : due_ms(node);
    if (at_ms > until_ms) return false;
    model->now_ms = MAX(model->now_ms, at_ms);
    arena_reset(&model->scratch);
    if (message != NULL)
        model_deliver(model, message);
    else if (node->quorum == NULL)
        model_start(node);
    else
        model_turn(node);
    return true;
}

void model_run(struct model *model, int64_t duration_ms)
{
    int64_t until_ms = model->now_ms + duration_ms;
    for (int64_t events = 0; model->violation == NULL && run_next_event(model, until_ms); events++)
        model_require(model->nodes, events < (duration_ms + 1) * EVENTS_PER_MS_MAX, "a node spins");
    model->now_ms = until_ms;
}

static bool leads(const struct model_node *node)
{
    return node->quorum != NULL && quorum_leads(node->quorum);
}

struct model_node *model_leader(struct model *model)
{
    struct model_node *leader = NULL;
    for (struct model_node *node = model->nodes; node < model->nodes + model->node_count; node++)
        if (leads(node) &&
            (leader == NULL || quorum_epoch(node->quorum) > quorum_epoch(leader->quorum)))
            leader = node;
    return leader;
}

bool model_settle(struct model *model)
{
    for (int round = 0; round < 100 && model->violation == NULL; round++) {
        struct model_node *leader = model_leader(model);
        if (leader != NULL) model_write(leader);
        int64_t end = leader == NULL ? INT64_MAX : MAX(leader->disk.end, model->committed_end + 1);
        model_run(model, MODEL_TIMEOUT_MS);
        bool settled = leader != NULL;
        for (const struct model_node *node = model->nodes; node < model->nodes + model->node_count;
             node++)
            settled =
                settled &&
                (node->quorum == NULL || node->foreign ||
                 (node->condition == DISK_HUNG ? model_known_end(node) : node->applied) >= end);
        if (settled) return model->violation == NULL;
    }
    return false;
}

/* ---- faults ---------------------------------------------------------------------------------- */

void model_wipe(struct model_node *node)
{
    model_crash(node, MODEL_TIMEOUT_MS);
    node->disk = (struct model_disk){.directory = {{2}}, .wiped = true};
    memset(node->model->votes[node->id], 0, sizeof(node->model->votes[0]));
}

/* The leader, as often as not. */
static struct model_node *pick_node(struct model *model)
{
    struct model_node *leader = model_leader(model);
    if (leader != NULL && chance_percent(&model->chance, 40)) return leader;
    return &model->nodes[chance_below(&model->chance, (uint32_t)model->node_count)];
}

static void partition(struct model *model, uint32_t side)
{
    bool one_way = chance_percent(&model->chance, 30);
    for (int32_t i = 0; i < model->node_count; i++)
        model->cut[i] = side >> i & 1 ? ~side : one_way ? 0 : side;
}

static void cut_power(struct model *model)
{
    for (int32_t i = 0; i < model->node_count; i++)
        if (model->nodes[i].quorum != NULL)
            model_crash(&model->nodes[i], chance_below(&model->chance, MODEL_TIMEOUT_MS));
}

static void heal_disks(struct model *model)
{
    for (int32_t i = 0; i < model->node_count; i++)
        model->nodes[i].condition = DISK_HEALTHY;
}

static void inject_fault(struct model *model, struct model_node *node)
{
    int64_t length_ms = chance_below(&model->chance, 4 * MODEL_TIMEOUT_MS);
    switch (chance_below(&model->chance, 14)) {
    case 0: model_crash(node, 0); break;
    case 1: model_crash(node, length_ms); break;
    case 2: node->paused_ms = model->now_ms + length_ms; break;
    case 3: partition(model, 1u << node->id); break;
    case 4: partition(model, (uint32_t)chance_next(&model->chance)); break;
    case 5: cut_power(model); break;
    case 6: node->port += MODEL_NODES; break; /* From its next start. */
    case 7:
        node->stopping = true;
        quorum_hand_over(node->quorum, model_event(node));
        break;
    case 8:
        node->condition = (enum disk_condition)(1 + chance_below(&model->chance, DISK_HUNG));
        break;
    case 9: heal_disks(model); break;
    default: partition(model, 0); break;
    }
}

static void operate(struct model_node *leader, int voters_min)
{
    struct model *model = leader->model;
    const struct model_node *node = pick_node(model);
    uint32_t voters = model_voters(leader);
    if (chance_percent(&model->chance, 40)) model_write(leader);
    if (!chance_percent(&model->chance, 10) || node->id > model->options.voters) return;
    (void)model_event(leader);
    if (quorum_kraft_version(leader->quorum) == 0)
        (void)quorum_upgrade(leader->quorum, model->options.seed % 3 == 0);
    else if (!(voters >> node->id & 1) || __builtin_popcount(voters) > voters_min)
        (void)model_toggle_voter(leader, node);
}

void model_run_faults(struct model *model)
{
    struct chance *chance = &model->chance;
    /* A quorum survives the loss of one directory only with three voters and directory ids. */
    bool wipes = model->options.dynamic && model->options.voters >= 3 && chance_percent(chance, 30);
    uint32_t wipe_step = wipes ? chance_below(chance, FAULT_STEPS) : FAULT_STEPS;
    uint32_t fault_percent = 2 + chance_below(chance, 16),
             snapshot_percent = chance_below(chance, 10);
    model->slow_percent = chance_below(chance, 12);
    model->ambush_percent = chance_below(chance, 30);
    bool old = chance_percent(chance, 25);
    pick_node(model)->old = old;
    int voters_min = wipes ? 3 : 1;
    /* Without pre-vote, a former voter that knows none of the current ones raises the epoch of the
     * observers and never that of the leader (src/broker/raft/README.md). So any two sets overlap
     * here. */
    if (old) voters_min = MAX(3, model->options.voters - 1);
    for (uint32_t step = 0; step < FAULT_STEPS && model->violation == NULL; step++) {
        model_run(model, chance_below(chance, 10));
        for (int32_t i = 0; i < model->node_count; i++)
            if (leads(&model->nodes[i])) operate(&model->nodes[i], voters_min);
        struct model_node *node = pick_node(model);
        if (node->quorum == NULL) continue;
        if (chance_percent(chance, snapshot_percent)) model_snapshot(node);
        if (step == wipe_step)
            model_wipe(node);
        else if (chance_percent(chance, fault_percent))
            inject_fault(model, node);
    }
    model->slow_percent = model->ambush_percent = 0;
    partition(model, 0);
    heal_disks(model);
    model_run(model, 8 * MODEL_TIMEOUT_MS); /* Every node is running again. */
    model_require(model->nodes, model_settle(model), "no progress after the faults ended");
}
