/* scenarios_test.c - failures that seeds of the cluster world have found, as scripts. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "broker/raft/raft.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier_identity.h"
#include "gen/remove_raft_voter_request.h"
#include "io/sim/sim_files.h"
#include "sim/clients/actor.h"
#include "sim/cluster/inspect.h"
#include "sim/cluster/servers.h"

static void run_for(struct world *world, int64_t duration_ms)
{
    int64_t end_us = sim_now_us(world->sim) + duration_ms * 1000;
    while (sim_now_us(world->sim) < end_us) {
        world_tick(world);
        assert_string_equal(world->history.violation, "");
    }
}

static void converge(struct world *world)
{
    world_await(world, "convergence", inspect_converged);
    assert_string_equal(world->history.violation, "");
}

/* Brokers with some records under one controller; the clients have finished. */
static struct world *finished_cluster(uint64_t seed, uint32_t shards)
{
    struct world *world =
        world_new(&(struct run_options){.seed = seed, .voters = 1, .shards = shards});
    run_for(world, 1000);
    world->storm = false;
    for (uint32_t i = 0; i < world->actor_count; i++)
        while (!world->actors[i]->finished)
            run_for(world, 5);
    return world;
}

static struct world *quiet_cluster(uint32_t shards)
{
    struct world *world = finished_cluster(1, shards);
    converge(world);
    return world;
}

/* As a sick disk does. Returns how many followers still wait for their high watermark. */
static uint32_t pause_followers(struct world *world, bool paused)
{
    uint32_t behind = 0;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct node *node = world->servers[i].base.node->peers[0];
        list_foreach (at, &node->replicas->all) {
            struct replica *replica = container_of(at, struct replica, link);
            if (replica->follower == NULL) continue;
            behind += log_high_watermark(replica->log) < log_end_assigned(replica->log);
            replica->fetch_paused = paused;
            replica_moved(replica);
        }
        io_wake(node->io);
    }
    return behind;
}

/* A fetch session sends each high watermark once, and this one arrives during the pause. */
static void a_paused_follower_gets_the_high_watermark_later(void **state)
{
    uint32_t reached = 0;
    for (uint64_t seed = 1; reached < 3; seed++) {
        assert_true(seed <= 40);
        struct world *world = finished_cluster(seed, 1);
        (void)pause_followers(world, true);
        run_for(world, 400);
        reached += pause_followers(world, false) > 0;
        converge(world);
        world_free(world);
    }
}

static void count_synced_evidence(void *context, const struct sim_entry *entry)
{
    const char *name = strrchr(entry->path, '/') + 1;
    if (strcmp(name, "dohle-acknowledged") == 0 || strcmp(name, ".dohle-shutdown-checksum") == 0)
        *(uint32_t *)context +=
            entry->content.size > 0 && view_equal(entry->synced, entry->content);
}

/* Without these two files, a start takes corruption for a torn write, and the node stays electable.
 */
static void the_evidence_of_durable_records_survives_a_power_cut(void **state)
{
    uint32_t checked = 0;
    for (uint64_t seed = 1; checked == 0; seed++) {
        assert_true(seed <= 10);
        struct world *world =
            world_new(&(struct run_options){.seed = seed, .voters = 3, .shards = 1});
        run_for(world, 3000);
        world_restart(world);
        for (uint32_t i = world->first_broker; i < world->controller_count && checked == 0;
             i++, checked++) {
            uint32_t count = 0;
            sim_files_walk(world->servers[i].base.machine, "/data", count_synced_evidence, &count);
            assert_int_equal(count, 2);
        }
        world_free(world);
    }
}

static void a_shard_retries_metadata_during_the_startup(void **state)
{
    struct world *world = quiet_cluster(2);
    struct server *broker = &world->servers[world->server_count - 1];
    servers_crash(world, broker, SIM_CRASH_KILL);
    servers_start(world, broker);
    while (broker->base.node->state < PROCESS_REGISTERING)
        run_for(world, 1);
    /* The second shard gets the record of the new registration when there is no memory. */
    sim_shard_pause(broker->base.ios[1], 2000);
    run_for(world, 1995);
    assert_int_equal(broker->base.node->state, PROCESS_REGISTERING);
    sim_shard_pause(broker->base.ios[0], 20);
    sim_node_fail_memory(broker->base.machine, 1, true);
    run_for(world, 10);
    assert_non_null(strstr(cluster_last_words(&broker->base), "enough memory to apply metadata"));
    sim_node_heal(broker->base.machine);
    converge(world);
    world_free(world);
}

static void all_shards_stop_when_the_disk_fails_during_the_startup(void **state)
{
    struct world *world = quiet_cluster(3);
    struct server *broker = &world->servers[world->server_count - 1];
    world->closing = true;
    for (uint32_t attempt = 0; attempt < 20; attempt++) {
        servers_crash(world, broker, SIM_CRASH_KILL);
        sim_node_heal(broker->base.machine);
        servers_start(world, broker);
        broker->impaired = true;
        sim_node_fault(
            broker->base.machine,
            &(struct sim_fault){.calls = SIM_CALL_READ | SIM_CALL_WRITE, .for_good = true});
        run_for(world, 500);
        assert_null(broker->base.node);
    }
    world_free(world);
}

/* A broker that never joined empties its directories. A guard without its journal must not stay. */
static void a_failed_first_start_leaves_no_part_of_a_journal(void **state)
{
    struct world *world = world_new(&(struct run_options){
        .seed = 1, .world = RUN_CLUSTER, .voters = 1, .with = "journal", .no_clients = true});
    struct server *broker = &world->servers[world->server_count - 1];
    world->storm = false;
    sim_link(broker->base.machine, world->servers[0].base.machine, false);
    run_for(world, 1000);
    assert_true(broker->base.node->state < PROCESS_SERVING);
    servers_stop(world, broker);
    while (broker->base.node != NULL)
        run_for(world, 1);
    sim_link(broker->base.machine, world->servers[0].base.machine, true);
    converge(world);
    world_free(world);
}

static void a_dead_broker_is_not_dispensable_while_its_heartbeat_is_in_flight(void **state)
{
    struct world *world = quiet_cluster(1);
    struct server *controller = &world->servers[0];
    struct server *broker = &world->servers[world->server_count - 1];
    world->closing = true;
    sim_link(broker->base.machine, controller->base.machine, false);
    run_for(world, 250);
    servers_crash(world, broker, SIM_CRASH_KILL);
    while (!image_broker(controller->base.node->peers[0]->image, broker->id)->fenced)
        run_for(world, 10);
    run_for(world, 50);
    assert_false(inspect_dispensable(world, broker));
    sim_link(broker->base.machine, controller->base.machine, true);
    run_for(world, 5000);
    assert_true(inspect_dispensable(world, broker));
    world_free(world);
}

/* Sends one RemoveRaftVoter to the leader each time it is resumed. */
struct remover {
    struct actor actor;
    const struct server *voter;
};

static void remove_voter(struct actor *actor)
{
    const struct server *voter = container_of(actor, struct remover, actor)->voter;
    struct remove_raft_voter_request request = {.cluster_id = VIEW(CLUSTER_ID),
                                                .voter_id = voter->id};
    assert_true(servers_directory_id(voter, &request.voter_directory_id));
    actor_send(actor, actor->world->metadata.leader, API_REMOVE_RAFT_VOTER, 0, &request);
    actor->finished = true;
}

static void ignore_response(struct actor *actor, int16_t api, const void *response)
{
}

static void start_removal(struct world *world, const struct server *voter)
{
    static const struct actor_kind kind = {.name = "remover",
                                           .size_bytes = sizeof(struct remover),
                                           .step = remove_voter,
                                           .response = ignore_response};
    struct remover *remover = actor_new(world, &kind);
    remover->voter = voter;
    remover->actor.next_ms = 0;
    io_wake(world->client_io);
}

/* The leader removes itself and rejects the last voter's registration as a duplicate. Two pauses
 * make both arrive together. Returns whether that node became the only voter. */
static bool remove_leader_during_registration(struct world *world)
{
    world->storm = false;
    converge(world);
    struct server *leader = &world->servers[world->metadata.leader - 1];
    struct server *last = &world->servers[leader->id % 3];
    start_removal(world, &world->servers[last->id % 3]);
    run_for(world, 300);
    servers_crash(world, last, SIM_CRASH_KILL);
    servers_start(world, last);
    while (last->base.node->state < PROCESS_REGISTERING)
        run_for(world, 1);
    run_for(world, 30);
    sim_node_pause(leader->base.machine, 250);
    start_removal(world, leader);
    run_for(world, 245);
    sim_node_pause(last->base.machine, 60);
    run_for(world, 100);
    converge(world);
    return raft_sole_voter(last->base.node->raft);
}

/* Run a script on idle clusters of three voters that are brokers too. It returns whether it has
 * reached its case. */
static void try_with_three_voters(bool (*script)(struct world *world))
{
    uint32_t reached = 0;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct world *world = world_new(&(struct run_options){.seed = seed,
                                                              .world = RUN_CLUSTER,
                                                              .voters = 3,
                                                              .with = "dynamic-quorum",
                                                              .without = "voter-removal",
                                                              .no_clients = true});
        if (world->first_broker == 0) reached += script(world);
        world_free(world);
    }
    assert_true(reached >= 5);
}

static void a_node_becomes_the_sole_voter_while_it_registers(void **state)
{
    try_with_three_voters(remove_leader_during_registration);
}

/* A paused controller misses the topic's deletion, and resumes when the client asks it for the
 * next topic. It responds with TOPIC_ALREADY_EXISTS before it learns of its successor. */
static bool create_topic_at_deposed_controller(struct world *world)
{
    world->next_fault_us = world->absence_us = INT64_MAX;
    converge(world);
    actor_recreator_add(world);
    struct actor *client = world->actors[world->actor_count - 1];
    client->next_ms = 0;
    io_wake(world->client_io);
    struct server *deposed = &world->servers[world->metadata.leader - 1];
    while (image_topic(deposed->base.node->peers[0]->image, VIEW("recreated")) == NULL)
        run_for(world, 1);
    bool reached = false;
    for (uint32_t i = 0; i < 1000 && !reached; i++) {
        sim_node_pause(deposed->base.machine, 20);
        run_for(world, 10);
        const struct node *active = world->servers[world->metadata.leader - 1].base.node->peers[0];
        reached = image_topic(active->image, VIEW("recreated")) == NULL && client->in_flight > 0 &&
                  client->node_id == deposed->id;
    }
    world->storm = false;
    for (uint32_t i = 0; !client->finished; i++) {
        assert_true(i < 3000);
        run_for(world, 10);
    }
    return reached;
}

static void a_client_repeats_create_topics_after_a_stale_response(void **state)
{
    try_with_three_voters(create_topic_at_deposed_controller);
}

static void replace_setting(struct world *world, const char *name, const char *value)
{
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct cluster *base = &world->servers[i].base;
        for (uint32_t k = 0; k < base->setting_count; k++)
            if (view_is(base->settings[k].name, name))
                memcpy(base->settings[k].value, value, strlen(value) + 1);
    }
}

/* The leader's log has a snapshot, then a voter change and a fencing that nobody else has. */
static bool restart_with_uncommitted_voter_change(struct world *world)
{
    replace_setting(world, "metadata.log.max.record.bytes.between.snapshots", "1");
    replace_setting(world, "metadata.max.idle.interval.ms", "0");
    replace_setting(world, "broker.session.timeout.ms", "600");
    replace_setting(world, "controller.quorum.fetch.timeout.ms", "900");
    world->storm = false;
    converge(world);
    run_for(world, 500);
    world->closing = true;
    struct server *leader = &world->servers[world->metadata.leader - 1];
    int64_t committed = world->metadata.ledger.end;
    for (uint32_t i = 0; i < 3; i++)
        if (&world->servers[i] != leader) servers_crash(world, &world->servers[i], SIM_CRASH_KILL);
    start_removal(world, &world->servers[leader->id % 3]);
    run_for(world, 1000);
    bool reached = log_end_durable(raft_log(leader->base.node->raft)) >= committed + 2;
    servers_crash(world, leader, SIM_CRASH_KILL);
    servers_start(world, leader);
    run_for(world, 300);
    assert_in_range(leader->base.node->peers[0]->image_offset, 1, committed);
    return reached;
}

static void an_uncommitted_voter_change_is_not_published_after_a_restart(void **state)
{
    try_with_three_voters(restart_with_uncommitted_voter_change);
}

#define ACKNOWLEDGED_PATH "/data/__cluster_metadata-0/dohle-acknowledged"

static int64_t acknowledged_end(const struct server *server)
{
    struct view bytes = sim_node_peek(server->base.machine, ACKNOWLEDGED_PATH);
    return bytes.size == 0 ? 0 : (int64_t)load_be64(bytes.data);
}

static void fail_acknowledgements(struct server *server, int error)
{
    sim_node_fault(server->base.machine, &(struct sim_fault){.kind = SIM_FAULT_ERROR,
                                                             .calls = SIM_CALL_WRITE,
                                                             .under = ACKNOWLEDGED_PATH,
                                                             .for_good = true,
                                                             .error = error});
}

/* Slow syncs keep the file behind the log for several ticks. */
static bool commit_on_slow_and_full_disks(struct world *world)
{
    world->storm = false;
    for (uint32_t i = 0; i < 3; i++)
        sim_node_slow_disk(world->servers[i].base.machine, 0, 20);
    for (uint32_t ticks = 0; !inspect_converged(world, false); ticks++) {
        assert_true(ticks < 10000);
        run_for(world, 1);
        uint32_t covered = 0;
        for (uint32_t i = 0; i < 3; i++)
            covered += acknowledged_end(&world->servers[i]) >= world->metadata.ledger.end;
        assert_true(covered >= 2);
    }
    int64_t committed = world->metadata.ledger.end;
    for (uint32_t i = 0; i < 3; i++)
        fail_acknowledgements(&world->servers[i], -ENOSPC);
    world_restart(world);
    converge(world);
    assert_true(world->metadata.ledger.end > committed);
    committed = world->metadata.ledger.end;
    sim_node_heal(world->servers[0].base.machine);
    run_for(world, 1000);
    assert_true(acknowledged_end(&world->servers[0]) >= committed);
    return true;
}

static void a_commit_waits_for_the_acknowledged_offsets_unless_space_is_lacking(void **state)
{
    try_with_three_voters(commit_on_slow_and_full_disks);
}

/* The former leader loses power after its truncation, before it has its successor's records. */
static bool crash_after_truncation(struct world *world)
{
    world->storm = false;
    converge(world);
    world->closing = true;
    struct server *leader = &world->servers[world->metadata.leader - 1];
    for (uint32_t i = 0; i < 3; i++)
        if (&world->servers[i] != leader) servers_crash(world, &world->servers[i], SIM_CRASH_KILL);
    start_removal(world, &world->servers[leader->id % 3]);
    run_for(world, 1000);
    int64_t end = acknowledged_end(leader);
    servers_crash(world, leader, SIM_CRASH_KILL);
    for (uint32_t i = 0; i < 3; i++)
        if (&world->servers[i] != leader) servers_start(world, &world->servers[i]);
    run_for(world, 5000);
    if (leader->id == 1) fail_acknowledgements(leader, -ENOSPC);
    sim_node_fault(leader->base.machine,
                   &(struct sim_fault){.kind = SIM_FAULT_STALL,
                                       .calls = SIM_CALL_WRITE,
                                       .under = "/data/__cluster_metadata-0/0",
                                       .for_good = true,
                                       .stall_ms = 5000});
    servers_start(world, leader);
    run_for(world, 2000);
    bool truncated = log_end_durable(raft_log(leader->base.node->raft)) < end;
    servers_crash(world, leader, SIM_CRASH_WORST);
    sim_node_heal(leader->base.machine);
    world->closing = false;
    servers_start(world, leader);
    converge(world);
    return truncated;
}

static void a_truncation_of_acknowledged_records_is_no_loss(void **state)
{
    try_with_three_voters(crash_after_truncation);
}

/* Nodes 3 to 5 are the brokers, and the quorum can spare two of them. One producer writes. */
static struct world *five_voters_with_three_brokers(void)
{
    for (uint64_t seed = 1;; seed++) {
        assert_true(seed <= 40);
        struct world *world =
            world_new(&(struct run_options){.seed = seed,
                                            .voters = 5,
                                            .with = "dynamic-quorum",
                                            .without = "voter-removal,log-dirs,reassignments",
                                            .no_clients = true});
        if (world->first_broker == 2 && world->replication_factor == 3) {
            world->history.topic_count = 1;
            world->history.topics[WORLD_DATA_TOPIC] =
                (struct history_topic){.name = HISTORY_TOPIC_PREFIX, .partitions = 1};
            actor_admin_add(world);
            actor_producer_add(world, ACTOR_ACKS_ALL);
            return world;
        }
        world_free(world);
    }
}

/* The brokers fail in turn, and the last one loses its disk. Only node 4 then has every record. */
static void an_operator_elects_a_leader_after_the_only_eligible_replica_was_formatted(void **state)
{
    struct world *world = five_voters_with_three_brokers();
    run_for(world, 3000);
    const struct world_partition *partition =
        container_of(inspect_ledger(world, 0), struct world_partition, ledger);
    world->closing = true;
    for (uint32_t i = 2; i < 5; i++) {
        servers_crash(world, &world->servers[i], SIM_CRASH_KILL);
        run_for(world, 5000);
        world->storm = false;
        run_for(world, 2000);
    }
    servers_start(world, &world->servers[2]);
    servers_start(world, &world->servers[3]);
    run_for(world, 5000);
    sim_node_wipe(world->servers[4].base.machine);
    world->servers[4].wipes++;
    world->closing = false;
    run_for(world, 5000);
    assert_int_equal(partition->leader, IMAGE_NO_LEADER);
    assert_int_equal(partition->elr, 1U << 5);
    assert_true(partition->replicas[2].end < partition->ledger.end);
    converge(world);
    assert_true(world->counts[COUNT_OPERATOR_ELECTIONS] > 0);
    world_free(world);
}

/* A tiered topic exists before the last broker registers. Another broker's request to create
 * __remote_log_metadata, sent while there were too few brokers, arrives after that registration. */
static void register_last_broker_during_creation(struct world *world)
{
    struct server *controller = &world->servers[0];
    struct server *last = &world->servers[world->server_count - 1];
    world->tiered.options.metadata_replication = (int32_t)world->server_count - 1;
    world->replication_factor = 1;
    world->history.topic_count = 1;
    world->history.topics[WORLD_DATA_TOPIC] =
        (struct history_topic){.name = HISTORY_TOPIC_PREFIX, .partitions = 1};
    last->absent_us = last->start_us = INT64_MAX;
    actor_admin_add(world);
    run_for(world, 3000);
    world->storm = false;
    assert_null(last->base.node);
    const struct node *stale = world->servers[2].base.node->peers[0];
    assert_true(stale->tier->topic_wanted);
    sim_link(controller->base.machine, world->servers[2].base.machine, false);
    sim_link(controller->base.machine, world->servers[1].base.machine, false);
    servers_start(world, last);
    run_for(world, 1200);
    assert_non_null(image_broker(controller->base.node->peers[0]->image, last->id));
    assert_null(image_topic(controller->base.node->peers[0]->image, VIEW(REMOTE_METADATA_TOPIC)));
    sim_link(controller->base.machine, world->servers[2].base.machine, true);
    sim_link(controller->base.machine, world->servers[1].base.machine, true);
    run_for(world, 5000);
    assert_true(tier_identity_accepted_proposal(stale->tier) != 0);
}

static void a_late_registration_does_not_skip_the_choice_of_the_store(void **state)
{
    uint32_t reached = 0;
    for (uint64_t seed = 1; reached < 3; seed++) {
        assert_true(seed <= 40);
        struct world *world =
            world_new(&(struct run_options){.seed = seed,
                                            .voters = 1,
                                            .with = "tiered-storage",
                                            .without = "store-faults,reassignments",
                                            .no_clients = true});
        if (world->first_broker == 1 && !world->network_stalls) {
            register_last_broker_during_creation(world);
            reached++;
        }
        world_free(world);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_evidence_of_durable_records_survives_a_power_cut),
        cmocka_unit_test(a_commit_waits_for_the_acknowledged_offsets_unless_space_is_lacking),
        cmocka_unit_test(a_truncation_of_acknowledged_records_is_no_loss),
        cmocka_unit_test(a_shard_retries_metadata_during_the_startup),
        cmocka_unit_test(all_shards_stop_when_the_disk_fails_during_the_startup),
        cmocka_unit_test(a_failed_first_start_leaves_no_part_of_a_journal),
        cmocka_unit_test(a_dead_broker_is_not_dispensable_while_its_heartbeat_is_in_flight),
        cmocka_unit_test(a_paused_follower_gets_the_high_watermark_later),
        cmocka_unit_test(an_uncommitted_voter_change_is_not_published_after_a_restart),
        cmocka_unit_test(a_node_becomes_the_sole_voter_while_it_registers),
        cmocka_unit_test(a_client_repeats_create_topics_after_a_stale_response),
        cmocka_unit_test(an_operator_elects_a_leader_after_the_only_eligible_replica_was_formatted),
        cmocka_unit_test(a_late_registration_does_not_skip_the_choice_of_the_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
