/* nodes_test.c - two real nodes start, serve and stop side by side in one simulated world. */
#include <stdlib.h>

#include "broker/controller/controller.h"
#include "broker/metadata/metadata.h"
#include "broker/raft/raft.h"
#include "sim/scenarios/stage.h"

#define NODES      2u
#define TIMEOUT_US 60000000
#define CREATE                                                                                     \
    "{'topics': [{'name': 't', 'numPartitions': 3, 'replicationFactor': 1}], 'timeoutMs': 5000}"
#define DESCRIBE "{'topics': [{'name': 't'}], 'allowAutoTopicCreation': false}"

struct scene {
    struct sim_world *world;
    struct history history;
    struct cluster nodes[NODES]; /* With one shard and with three. */
    struct client_caller *callers[NODES];
};

static enum process_state state_of(const struct scene *scene, uint32_t index)
{
    const struct process *node = scene->nodes[index].node;
    return node == NULL ? PROCESS_STOPPED : node->state;
}

static void step(struct scene *scene)
{
    struct io *who;
    assert_int_equal(sim_step(scene->world, TIMEOUT_US, &who), SIM_TURN);
    uint32_t index = 0;
    while (index < NODES && sim_tag_of(who) != &scene->nodes[index])
        index++;
    int64_t before_us = sim_now_us(scene->world);
    if (index == NODES) {
        client_turn(sim_tag_of(who));
    } else {
        cluster_turn(&scene->nodes[index], who);
        /* This checks that all memory was freed. */
        if (state_of(scene, index) == PROCESS_STOPPED)
            assert_true(cluster_stop(&scene->nodes[index]));
    }
    assert_int_equal(sim_now_us(scene->world), before_us); /* Nobody waited inside an iteration. */
    if (history_violated(&scene->history)) fail_msg("%s", scene->history.violation);
}

static void run_until(struct scene *scene, uint32_t index, enum process_state state)
{
    while (state_of(scene, index) < state)
        step(scene);
    assert_int_equal(state_of(scene, index), state);
}

static void expect(struct scene *scene,
                   uint32_t index,
                   const char *api,
                   const char *json,
                   const char *part)
{
    struct client_seat seat = {.world = scene->world,
                               .history = &scene->history,
                               .seed = 1,
                               .index = index,
                               .host = sim_node_host(scene->nodes[index].machine)};
    if (scene->callers[index] == NULL) scene->callers[index] = client_caller_new(&seat);
    client_caller_ask(scene->callers[index], api, json);
    while (scene->callers[index]->response == NULL)
        step(scene);
    const char *response = client_caller_answer(scene->callers[index]);
    if (strstr(response, part) == NULL) fail_msg("%s", response);
}

static struct scene *scene_new(void)
{
    struct scene *scene = calloc(1, sizeof(*scene));
    scene->world = sim_world_new(1, &(struct sim_options){.forbid_blocking = true});
    for (uint32_t i = 0; i < NODES; i++) {
        scene->nodes[i].shape.shards = 1 + 2 * i;
        cluster_init(&scene->nodes[i], scene->world, &scene->history);
        cluster_launch(&scene->nodes[i]);
    }
    return scene;
}

static void scene_free(struct scene *scene)
{
    struct history closing = {0}; /* The shutdown closes the callers' connections. */
    for (uint32_t i = 0; i < NODES; i++)
        if (scene->callers[i] != NULL) scene->callers[i]->client.history = &closing;
    for (uint32_t i = 0; i < NODES; i++)
        if (scene->nodes[i].node != NULL) node_shutdown(scene->nodes[i].node);
    for (uint32_t i = 0; i < NODES; i++)
        run_until(scene, i, PROCESS_STOPPED);
    for (uint32_t i = 0; i < NODES; i++)
        if (scene->callers[i] != NULL) client_free(&scene->callers[i]->client);
    sim_world_free(scene->world);
    history_free(&scene->history);
    free(scene);
}

static void stall_disk(struct scene *scene, uint32_t index)
{
    sim_node_fault(scene->nodes[index].machine,
                   &(struct sim_fault){.kind = SIM_FAULT_STALL, .stall_ms = 3000});
}

static void one_serves_while_the_other_starts_and_stops(void **state)
{
    for (uint32_t slow = 0; slow < NODES; slow++) {
        uint32_t other = 1 - slow;
        struct scene *scene = scene_new();
        stall_disk(scene, slow);
        run_until(scene, other, PROCESS_SERVING);
        expect(scene, other, "CreateTopics 7", CREATE, "'numPartitions':3");
        assert_true(state_of(scene, slow) < PROCESS_SERVING);

        run_until(scene, slow, PROCESS_SERVING);
        stall_disk(scene, slow);
        metadata_auto_create(scene->nodes[slow].node->peers[0], VIEW("t"), NULL);
        expect(scene, other, "Metadata 8", DESCRIBE, "'partitionIndex':2");
        node_shutdown(scene->nodes[slow].node);
        expect(scene, other, "Metadata 8", DESCRIBE, "'partitionIndex':2");
        assert_int_equal(state_of(scene, slow), PROCESS_SYNCING);

        run_until(scene, slow, PROCESS_STOPPED);
        cluster_launch(&scene->nodes[slow]);
        run_until(scene, slow, PROCESS_SERVING);
        expect(scene, slow, "Metadata 8", DESCRIBE, "'partitionIndex':0");
        scene_free(scene);
    }
}

static void shutdown_works_at_every_step_of_the_startup(void **state)
{
    for (uint32_t index = 0; index < NODES; index++) {
        bool served = false;
        for (uint32_t steps = 0; !served; steps++) {
            struct scene *scene = scene_new();
            for (uint32_t i = 0; i < steps; i++)
                step(scene);
            served = state_of(scene, index) == PROCESS_SERVING;
            node_shutdown(scene->nodes[index].node);
            run_until(scene, index, PROCESS_STOPPED);
            cluster_launch(&scene->nodes[index]);
            run_until(scene, index, PROCESS_SERVING);
            scene_free(scene);
        }
    }
}

/* The batch is undone at the resignation, and comes back when the next epoch commits it. */
static void the_controller_follows_every_election(void **state)
{
    struct scene *scene = scene_new();
    run_until(scene, 1, PROCESS_SERVING);
    struct node *node = scene->nodes[1].node->peers[0];
    struct raft *raft = node->process->raft;
    struct raft_event event;
    int64_t end;
    metadata_auto_create(node, VIEW("t"), NULL);
    while (image_topic(controller_image(node, &end), VIEW("t")) == NULL)
        step(scene);
    assert_null(image_topic(node->image, VIEW("t")));
    quorum_resign(raft_quorum(raft), raft_event(raft, &event));
    while (controller_active(node))
        step(scene);
    assert_null(image_topic(controller_image(node, &end), VIEW("t")));
    while (!controller_active(node))
        step(scene);
    assert_int_equal(quorum_epoch(raft_quorum(raft)), 2);
    assert_true(image_equal(controller_image(node, &end), node->image));
    expect(scene, 1, "CreateTopics 7", CREATE, "'errorCode':36"); /* TOPIC_ALREADY_EXISTS */
    scene_free(scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_serves_while_the_other_starts_and_stops),
        cmocka_unit_test(shutdown_works_at_every_step_of_the_startup),
        cmocka_unit_test(the_controller_follows_every_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
