/* drill_test.c - a few seeds of each drill, so that they run under the sanitizers.
 * test/sim/commands runs more. Also scripted situations, which do not depend on the seed. */
#include "sim/commands/drill.h"

#include "sim/cluster/faults.h"
#include "sim/commands/promise.h"
#include "sim/commands/script.h"
#include "test/rig/core.h"

#define SEEDS       4U
#define MIRROR_ONCE "mirror run --once --replication-factor 1 --from %s -b %s"

static void run_seeds(struct run_options options, enum drill_count achieved)
{
    uint64_t total = 0;
    for (options.seed = 1; options.seed <= SEEDS; options.seed++) {
        struct run_result result;
        drill_run(&options, &result);
        assert_string_equal(result.violation, "");
        total += result.drill_counts[achieved];
    }
    assert_true(total > 0);
}

static void backups_restore(void **state)
{
    run_seeds((struct run_options){.world = RUN_BACKUP, .with = "command-faults,prunes"},
              DRILL_POINTS_RESTORED);
}

static void mirrors_fail_over_and_back(void **state)
{
    run_seeds((struct run_options){.world = RUN_MIRROR, .with = "command-faults,mirror-back"},
              DRILL_DEMOTIONS);
}

static void moves_remove_a_node(void **state)
{
    run_seeds((struct run_options){.world = RUN_MOVES, .with = "command-faults,decommission"},
              DRILL_NODES_REMOVED);
}

/* Cuts off a leader, and writes to its successor before it notices that. */
static struct server *depose_leader(struct drill *drill, int64_t duration_ms)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct world *world = prod->world;
    script_await_convergence(drill, prod);
    /* Their leaders differ, so one is not the active controller. */
    enum site_log log = site_partition(prod, "", SITE_ORDERS_0)->leader != world->metadata.leader
                            ? SITE_ORDERS_0
                            : SITE_ORDERS_1;
    const struct world_partition *partition = site_partition(prod, "", log);
    struct server *deposed = &world->servers[partition->leader - 1];
    world->storm = true;
    world->next_fault_us = INT64_MAX;
    faults_isolate(world, deposed, sim_now_us(drill->sim) + duration_ms * 1000);
    while (partition->leader == deposed->id)
        script_pause(drill);
    applications_fill(drill, prod, log, 1);
    return deposed;
}

static void start_clusters(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    for (uint32_t i = 0; i < prod->plan.nodes; i++)
        site_set(&prod->world->servers[i], "min.insync.replicas", 1);
    script_create_topic(drill, prod, SITE_ORDERS_0);
    script_await_ready(drill, &drill->sites[DRILL_STANDBY]);
}

static void expect_success(struct drill *drill, struct shell *shell)
{
    script_join(drill, shell);
    if (shell->exit_code != CLI_OK) script_abort(drill, "%s", shell->output);
}

static void back_up_through_deposed_leader(struct drill *drill)
{
    struct site *standby = &drill->sites[DRILL_STANDBY];
    start_clusters(drill);
    const char *host = sim_node_host(depose_leader(drill, 5000)->base.machine);
    struct promise promise = promise_begin(drill, &drill->sites[DRILL_PROD]);
    expect_success(drill, script_spawn(drill, "backup create /backups/prod -b %s", host));
    (void)script_run(drill, NULL, "restore /backups/prod --yes --replication-factor 1 -b %s",
                     standby->bootstrap);
    promise_check(drill, &promise, (struct promise_copy){PROMISE_CONSISTENT, standby, ""});
}

/* Holds a command at its first request for `held_api` that follows one for `earlier_api`. */
static struct {
    enum { STALL_AWAITS_EARLIER, STALL_AWAITS_HELD, STALL_HOLDS, STALL_ENDED } state;
    int earlier_api, held_api;
    ssize_t (*send)(void *context, int number, struct view bytes);
} stall;

static ssize_t send_with_stall(void *context, int number, struct view bytes)
{
    struct shell *shell = context;
    int api = bytes.size >= 6 ? load_be16(bytes.data + 4) : -1;
    if (stall.state == STALL_AWAITS_EARLIER && api == stall.earlier_api)
        stall.state = STALL_AWAITS_HELD;
    if (stall.state == STALL_AWAITS_HELD && api == stall.held_api) stall.state = STALL_HOLDS;
    while (stall.state == STALL_HOLDS)
        (void)fiber_turn(&shell->fiber, shell->io, io_now_ms(shell->io) + 10);
    return stall.send(context, number, bytes);
}

static void stall_next_command(struct drill *drill, int earlier_api, int held_api)
{
    struct shell *shell = &drill->shells[DRILL_BACKGROUND];
    stall.state = STALL_AWAITS_EARLIER;
    stall.earlier_api = earlier_api;
    stall.held_api = held_api;
    stall.send = shell->transport.send;
    shell->transport.send = send_with_stall;
}

/* Whether a transaction with a number above `after` has committed in both partitions. */
static bool has_spanning_commit(const struct applications *all, uint32_t after)
{
    const struct acknowledged_record *end = all->records + all->record_count;
    for (const struct acknowledged_record *one = all->records; one < end; one++) {
        if (one->transaction <= after || all->committed_us[one->transaction] == 0) continue;
        for (const struct acknowledged_record *other = one; other < end; other++)
            if (other->transaction == one->transaction && other->log != one->log) return true;
    }
    return false;
}

/* The metadata that the backup loads at its end no longer lists the broker that it has read. */
static void depose_leader_during_backup(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct site *standby = &drill->sites[DRILL_STANDBY];
    struct world *world = prod->world;
    struct shell *shell = &drill->shells[DRILL_BACKGROUND];
    for (uint32_t i = 0; i < world->server_count; i++)
        cluster_set_text(&world->servers[i].base, "dohle.fast.failover.enable", "false");
    drill->features[DRILL_TRANSACTIONS] = true;
    drill->features[DRILL_GROUP_OFFSETS] = drill->features[DRILL_PURGES] = false;
    start_clusters(drill);
    applications_start(drill, prod);
    script_await_convergence(drill, prod);

    struct promise promise = promise_begin(drill, prod);
    stall_next_command(drill, API_LIST_GROUPS, API_LIST_OFFSETS); /* It has checked the leaders. */
    (void)script_spawn(drill, "backup create /backups/prod --timeout 60 -b %s",
                       sim_node_host(world->servers[world->metadata.leader - 1].base.machine));
    while (stall.state != STALL_HOLDS)
        script_pause(drill);
    (void)depose_leader(drill, 20000);
    uint32_t earlier = drill->applications.transaction_count;
    while (!has_spanning_commit(&drill->applications, earlier))
        applications_work(drill, 200);
    applications_stop(drill);
    caller_sleep(&drill->admin, 200); /* The markers are written. */
    stall.state = STALL_ENDED;
    expect_success(drill, shell);
    (void)script_run(drill, NULL, "restore /backups/prod --yes --replication-factor 1 -b %s",
                     standby->bootstrap);
    promise_check(drill, &promise, (struct promise_copy){PROMISE_CONSISTENT, standby, ""});
}

static void mirror_through_deposed_leader(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct site *standby = &drill->sites[DRILL_STANDBY];
    start_clusters(drill);
    (void)script_run(drill, NULL, MIRROR_ONCE, prod->bootstrap, standby->bootstrap);
    const char *host = sim_node_host(depose_leader(drill, 5000)->base.machine);
    struct promise promise = promise_begin(drill, prod);
    expect_success(drill, script_spawn(drill, MIRROR_ONCE, host, standby->bootstrap));
    promise_check(drill, &promise, (struct promise_copy){PROMISE_MIRROR, standby, ""});
}

static void set_links_to_others(struct drill *drill, const struct server *kept, bool up)
{
    struct world *world = drill->sites[DRILL_PROD].world;
    for (uint32_t i = 0; i < world->server_count; i++)
        if (&world->servers[i] != kept)
            sim_link(drill->shells[DRILL_BACKGROUND].machine, world->servers[i].base.machine, up);
}

/* Returns the node that leads all that is mirrored. It is not the active controller. */
static struct server *mirror_from_one_leader(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct site *standby = &drill->sites[DRILL_STANDBY];
    struct world *world = prod->world;
    /* Like a Kafka broker, it then goes on serving its clients. */
    for (uint32_t i = 0; i < world->server_count; i++)
        cluster_set_text(&world->servers[i].base, "dohle.fast.failover.enable", "false");
    start_clusters(drill);
    script_await_convergence(drill, prod);
    struct server *deposed = &world->servers[world->metadata.leader % 3];
    for (int32_t index = 0; index < 2; index++)
        (void)script_run(
            drill, NULL,
            "cluster rebalance --throttle 0 --topic orders --partition %d --to %d,%d,%d -b %s",
            index, deposed->id, deposed->id % 3 + 1, (deposed->id + 1) % 3 + 1, prod->bootstrap);
    (void)script_run(drill, NULL, MIRROR_ONCE, prod->bootstrap, standby->bootstrap);
    return deposed;
}

/* The command is on the deposed leader's side of the partition, and needs no other broker. */
static void promote_beside_deposed_leader(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct site *standby = &drill->sites[DRILL_STANDBY];
    struct server *deposed = mirror_from_one_leader(drill);
    if (depose_leader(drill, 15000) != deposed) script_abort(drill, "another node was the leader");
    set_links_to_others(drill, deposed, false);
    struct promise promise = promise_begin(drill, prod);
    struct shell *shell =
        script_spawn(drill, "mirror promote --yes --skip groups --timeout 4 --from %s -b %s",
                     sim_node_host(deposed->base.machine), standby->bootstrap);
    caller_sleep(&drill->admin, 15000);
    set_links_to_others(drill, deposed, true);
    expect_success(drill, shell);
    promise_check(drill, &promise, (struct promise_copy){PROMISE_CONSISTENT, standby, ""});
}

/* The deposed leader's logs do not grow, although the source's do. */
static void depose_leader_during_promotion(struct drill *drill)
{
    struct server *deposed = mirror_from_one_leader(drill);
    stall_next_command(drill, API_LIST_OFFSETS, API_INCREMENTAL_ALTER_CONFIGS); /* It has copied. */
    struct shell *shell =
        script_spawn(drill, "mirror promote --yes --skip groups --timeout 10 --from %s -b %s",
                     sim_node_host(deposed->base.machine), drill->sites[DRILL_STANDBY].bootstrap);
    while (stall.state != STALL_HOLDS)
        script_pause(drill);
    if (depose_leader(drill, 20000) != deposed) script_abort(drill, "another node was the leader");
    set_links_to_others(drill, deposed, false);
    stall.state = STALL_ENDED;
    caller_sleep(&drill->admin, 20000);
    set_links_to_others(drill, deposed, true);
    script_join(drill, shell);
    if (shell->exit_code == CLI_OK ||
        strstr(shell->output, "the source still gets records") == NULL)
        script_abort(drill, "the promotion has missed a record: %s", shell->output);
    if (strstr(shell->output, "`dohle mirror demote --set-aside ARCHIVE --from ") == NULL)
        script_abort(drill, "the promotion names no remedy: %s", shell->output);
    script_await_convergence(drill, &drill->sites[DRILL_PROD]);
    const char *output =
        script_run(drill, &(struct script_task){.may_force = true},
                   "mirror demote --yes --set-aside /backups/missed --from %s -b %s",
                   drill->sites[DRILL_STANDBY].bootstrap, drill->sites[DRILL_PROD].bootstrap);
    if (strstr(output, "set aside and verified") == NULL)
        script_abort(drill, "the missed record was not saved: %s", output);
}

/* Makes the node that follows the active controller by `distance` the group's coordinator. */
static void move_coordinator(struct drill *drill, int32_t distance)
{
    const struct world *world = drill->sites[DRILL_PROD].world;
    int32_t active = world->metadata.leader;
    (void)script_run(
        drill, NULL,
        "cluster rebalance --throttle 0 --topic __consumer_offsets --partition 0 --to %d,%d,%d -b %s",
        (active + distance - 1) % 3 + 1, (active + 2 - distance) % 3 + 1, active,
        sim_node_host(world->servers[active - 1].base.machine));
}

static void set_metadata_links(struct world *world, struct server *from, bool up)
{
    for (uint32_t i = 0; i < world->controller_count; i++)
        sim_link_port(from->base.machine, world->servers[i].base.machine, CLUSTER_CONTROLLER_PORT,
                      up);
}

/* The old coordinator has resigned, and the new one does not know of its election yet. */
static void mirror_between_coordinators(struct drill *drill)
{
    struct site *prod = &drill->sites[DRILL_PROD];
    struct site *standby = &drill->sites[DRILL_STANDBY];
    struct world *world = prod->world;
    for (uint32_t i = 0; i < world->server_count; i++) {
        site_set(&world->servers[i], "offsets.topic.num.partitions", 1);
        site_set(&world->servers[i], "broker.session.timeout.ms", 9000);
    }
    start_clusters(drill);
    applications_fill(drill, prod, SITE_ORDERS_0, 1);
    while (caller_commit(&drill->admin, SITE_ORDERS_0, 1) != KAFKA_NONE)
        script_pause(drill);
    script_await_convergence(drill, prod);
    move_coordinator(drill, 2);
    script_await_convergence(drill, prod);
    struct server *next = &world->servers[world->metadata.leader % 3];
    set_metadata_links(world, next, false);
    caller_sleep(&drill->admin, 1000); /* Its last fetch ends. */
    move_coordinator(drill, 1);

    struct promise promise = promise_begin(drill, prod);
    struct shell *shell = script_spawn(
        drill, MIRROR_ONCE, sim_node_host(world->servers[world->metadata.leader - 1].base.machine),
        standby->bootstrap);
    caller_sleep(&drill->admin, 1500);
    set_metadata_links(world, next, true);
    expect_success(drill, shell);
    promise_check(drill, &promise, (struct promise_copy){PROMISE_MIRROR, standby, ""});
}

static void run_without_faults(void (*script)(struct drill *drill))
{
    struct run_options options = {
        .world = RUN_MIRROR,
        .with = "replicated-source,backlog",
        .without = "node-faults,command-faults,store-faults,stale-broker,replicated-destination"};
    for (options.seed = 1; options.seed <= 2; options.seed++) {
        struct run_result result;
        drill_run_script(&options, script, &result);
        assert_string_equal(result.violation, "");
    }
}

static void a_backup_distrusts_a_deposed_leader(void **state)
{
    run_without_faults(back_up_through_deposed_leader);
}

static void a_backup_notices_a_leader_change_before_its_point(void **state)
{
    run_without_faults(depose_leader_during_backup);
}

static void a_mirror_distrusts_a_deposed_leader(void **state)
{
    run_without_faults(mirror_through_deposed_leader);
}

static void a_promotion_distrusts_the_only_broker_in_reach(void **state)
{
    run_without_faults(promote_beside_deposed_leader);
}

static void a_promotion_notices_the_records_of_a_new_leader(void **state)
{
    run_without_faults(depose_leader_during_promotion);
}

static void a_mirror_waits_for_a_moving_coordinator(void **state)
{
    run_without_faults(mirror_between_coordinators);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(backups_restore),
        cmocka_unit_test(mirrors_fail_over_and_back),
        cmocka_unit_test(moves_remove_a_node),
        cmocka_unit_test(a_backup_distrusts_a_deposed_leader),
        cmocka_unit_test(a_backup_notices_a_leader_change_before_its_point),
        cmocka_unit_test(a_mirror_distrusts_a_deposed_leader),
        cmocka_unit_test(a_promotion_distrusts_the_only_broker_in_reach),
        cmocka_unit_test(a_promotion_notices_the_records_of_a_new_leader),
        cmocka_unit_test(a_mirror_waits_for_a_moving_coordinator),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
