/* suspicion_test.c - evidence of a crash, and the limits on acting on it. Broker N uses connection
 * N. Topic "t" has all three brokers. */
#include "core/controller/suspicion.h"

#include "core/controller/cluster_internal.h"
#include "gen/tags/failover_report.h"
#include "test/rig/controller.h"

#define INTERVAL_MS INT64_C(250)
#define SESSION_MS  INT64_C(9000)

static struct view settings(void *context, struct view name)
{
    if (view_is(name, "unclean.leader.election.enable")) return VIEW("true");
    return view_is(name, "min.insync.replicas") ? VIEW("2") : VIEW_NULL;
}

static const struct image_node *broker(struct cluster_rig *rig, int32_t id)
{
    return image_broker(cluster_image(rig->cluster), id);
}

/* A heartbeat whose evidence is `state` for `suspect`, and a veto for all others. */
static void report(struct cluster_rig *rig, int32_t id, enum peer_state state, int32_t suspect)
{
    uint8_t bytes[REACHABILITY_TAGS_BYTES];
    struct reachability evidence = {.newest_epoch = rig->offset};
    reachability_add(&evidence, suspect, state);
    cluster_contact(rig->cluster, id, broker(rig, id)->epoch, rig->now_ms);
    cluster_contact_connection(rig->cluster, id, broker(rig, id)->epoch, (uint64_t)id);
    BEAT(rig, id, INT64_MAX, .tags = reachability_write_evidence(&evidence, bytes));
}

static void heartbeat(struct cluster_rig *rig, int32_t id)
{
    report(rig, id, PEER_REACHED, -1);
}

static void all_report(struct cluster_rig *rig, enum peer_state state, int32_t suspect)
{
    for (int32_t id = 1; id <= 3; id++)
        if (id != suspect && !broker(rig, id)->fenced) report(rig, id, state, suspect);
}

static int setup(void **state)
{
    struct cluster_rig *rig = *state = calloc(1, sizeof(*rig));
    rig_start_with(rig, 33, true, settings);
    rig->fast_failover = true;
    for (int32_t id = 1; id <= 3; id++) {
        rig_up(rig, id);
        heartbeat(rig, id);
    }
    TOPIC(rig, "t", 1, 2, 3);
    return 0;
}

static void disconnect(struct cluster_rig *rig, int32_t id)
{
    (void)suspicion_connection_closed(rig->cluster, (uint64_t)id, rig->now_ms);
}

static void refuse(struct cluster_rig *rig, int32_t id)
{
    suspicion_probe_refused(rig->cluster, id, rig->now_ms);
    rig_pass(rig, rig->now_ms + INTERVAL_MS);
}

static void crash(struct cluster_rig *rig, int32_t id)
{
    disconnect(rig, id);
    all_report(rig, PEER_REFUSING, id);
    refuse(rig, id);
}

static void one_observer_vetoes_refusals(void **state)
{
    struct cluster_rig *rig = *state;
    disconnect(rig, 1);
    report(rig, 2, PEER_REFUSING, 1);
    refuse(rig, 1);
    assert_false(broker(rig, 1)->fenced);
    suspicion_probe_accepted(rig->cluster, 1, rig->now_ms);
    report(rig, 3, PEER_REFUSING, 1);
    rig_pass(rig, rig->now_ms + INTERVAL_MS);
    assert_false(broker(rig, 1)->fenced);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
    assert_string_equal(rig_state(rig, "t", 0), "L=2/1 isr=[2,3] pe=1");
    assert_int_equal(suspicion_view(rig->cluster, 1).evidence, EVIDENCE_REFUSED);
}

static void fetch(struct cluster_rig *rig, int32_t id)
{
    suspicion_fetched(rig->cluster, id, (struct suspicion_fetch){77, rig->now_ms});
}

static void a_broker_that_fetches_metadata_is_not_silent(void **state)
{
    struct cluster_rig *rig = *state;
    for (uint32_t i = 0; i < 15; i++) {
        assert_false(broker(rig, 1)->fenced);
        if (i <= 10) fetch(rig, 1);
        all_report(rig, PEER_SILENT, 1);
        rig_pass(rig, rig->now_ms + INTERVAL_MS);
    }
    assert_true(broker(rig, 1)->fenced);
    assert_int_equal(suspicion_view(rig->cluster, 1).evidence, EVIDENCE_SILENT);
}

static void the_controller_is_the_second_observer_of_silence(void **state)
{
    struct cluster_rig *rig = *state;
    fetch(rig, 1);
    assert_int_equal(suspicion_overdue_connection(rig->cluster, 1, rig->now_ms), 0);
    rig_pass(rig, rig->now_ms + 5 * INTERVAL_MS);
    report(rig, 2, PEER_SILENT, 1);
    report(rig, 3, PEER_UNCONFIRMED, 1);
    for (uint32_t count = 1; count <= LIVENESS_RETRANSMITS; count++) {
        assert_int_equal(suspicion_overdue_connection(rig->cluster, 1, rig->now_ms), 77);
        suspicion_retransmits(rig->cluster, 1, count);
        rig_pass(rig, rig->now_ms + INTERVAL_MS);
    }
    assert_true(broker(rig, 1)->fenced);
}

static void unread_input_postpones_the_decision(void **state)
{
    struct cluster_rig *rig = *state;
    disconnect(rig, 1);
    all_report(rig, PEER_REFUSING, 1);
    rig->now_ms += INTERVAL_MS;
    struct step *step = rig_step(rig);
    step->horizon_ms = rig->now_ms - 1;
    assert_int_equal(cluster_tick(rig->cluster, step), STEP_DONE);
    assert_int_equal(step->record_count, 0);
    rig_pass(rig, rig->now_ms + INTERVAL_MS);
    assert_true(broker(rig, 1)->fenced);
}

static void a_broker_without_the_feature_keeps_its_session(void **state)
{
    struct cluster_rig *rig = *state;
    rig->fast_failover = false;
    rig_up(rig, 4);
    heartbeat(rig, 4);
    crash(rig, 4);
    assert_false(broker(rig, 4)->fenced);
    assert_int_equal(rig_register(rig, 4, 2, NULL), KAFKA_DUPLICATE_BROKER_REGISTRATION);
}

static void an_unreplicated_topic_does_not_keep_the_broker_unfenced(void **state)
{
    struct cluster_rig *rig = *state;
    TOPIC(rig, "one", 1);
    TOPIC(rig, "two", 1, 2);
    crash(rig, 1);
    assert_true(broker(rig, 1)->fenced);
    assert_string_equal(rig_state(rig, "two", 0), "L=2/1 isr=[2] elr=[1] pe=1");
}

static void no_verdict_causes_an_unclean_election(void **state)
{
    struct cluster_rig *rig = *state;
    TOPIC(rig, "two", 1, 2);
    BEAT(rig, 2, INT64_MAX, .want_fence = true);
    heartbeat(rig, 2);
    crash(rig, 1);
    assert_false(broker(rig, 1)->fenced);
}

static void no_verdict_leaves_one_replica_before_an_unclean_election(void **state)
{
    struct cluster_rig *rig = *state;
    BEAT(rig, 3, INT64_MAX, .want_fence = true);
    heartbeat(rig, 3);
    crash(rig, 2);
    assert_string_equal(rig_state(rig, "t", 0), "L=1/0 isr=[1,2] pe=1");
}

static void a_broker_without_the_feature_can_be_the_second_suspect(void **state)
{
    struct cluster_rig *rig = *state;
    rig->fast_failover = false;
    rig_up(rig, 4);
    heartbeat(rig, 4);
    rig_pass(rig, rig->now_ms + 5 * INTERVAL_MS);
    crash(rig, 1);
    assert_false(broker(rig, 1)->fenced);
    fetch(rig, 4);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

static void several_suspects_wait(void **state)
{
    struct cluster_rig *rig = *state;
    all_report(rig, PEER_REFUSING, 1);
    disconnect(rig, 1);
    disconnect(rig, 2);
    refuse(rig, 1);
    assert_string_equal(rig_state(rig, "t", 0), "L=1/0 isr=[1,2,3] pe=0");
    report(rig, 2, PEER_REFUSING, 1);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

/* Its arrival was not noted, because the controller became active later in that iteration. */
static void a_heartbeat_from_just_before_the_activation_counts(void **state)
{
    struct cluster_rig *rig = *state;
    cluster_resign(rig->cluster, rig->offset);
    assert_int_equal(cluster_activate(rig->cluster, rig_step(rig), NULL), STEP_DONE);
    suspicion_silent_since(rig->cluster, 1, rig->now_ms, rig->now_ms);
    BEAT(rig, 3, INT64_MAX, .connection_id = 3);
    report(rig, 2, PEER_REFUSING, 1);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

static int64_t ms_until_fenced_again(struct cluster_rig *rig)
{
    int64_t began_ms = rig->now_ms;
    do {
        for (int32_t id = 1; id <= 3; id++)
            heartbeat(rig, id);
        crash(rig, 1);
    } while (!broker(rig, 1)->fenced);
    return rig->now_ms - began_ms;
}

static void each_mistake_doubles_the_time_without_suspicion(void **state)
{
    struct cluster_rig *rig = *state;
    crash(rig, 1);
    for (int64_t sessions = 10; sessions <= 40; sessions *= 2)
        assert_int_equal(ms_until_fenced_again(rig), sessions * SESSION_MS);
}

/* The broker is fenced. Returns how many sessions pass between its last mistake and a verdict. */
static int64_t sessions_after_a_mistake(struct cluster_rig *rig, int64_t quiet_sessions)
{
    for (int64_t i = 0; i < 2 * quiet_sessions; i++) {
        for (int32_t id = 1; id <= 3; id++)
            heartbeat(rig, id);
        rig_pass(rig, rig->now_ms + SESSION_MS / 2);
    }
    if (quiet_sessions > 0) {
        for (int32_t id = 1; id <= 3; id++)
            heartbeat(rig, id);
        crash(rig, 1);
    }
    return ms_until_fenced_again(rig) / SESSION_MS;
}

static void mistakes_are_forgotten_in_time(void **state)
{
    struct cluster_rig *rig = *state;
    crash(rig, 1);
    for (int64_t sessions = 10; sessions <= 40; sessions *= 2)
        assert_int_equal(sessions_after_a_mistake(rig, 0), sessions);
    assert_int_equal(sessions_after_a_mistake(rig, 80 + 100), 80); /* Instead of 160. */
    assert_int_equal(sessions_after_a_mistake(rig, 160 + 500), 10);
}

static void fall_silent(struct cluster_rig *rig, int32_t id)
{
    heartbeat(rig, id);
    for (uint32_t i = 0; i < 6; i++) {
        all_report(rig, PEER_SILENT, id);
        rig_pass(rig, rig->now_ms + INTERVAL_MS);
    }
}

static void a_crash_is_noticed_after_a_short_silence(void **state)
{
    struct cluster_rig *rig = *state;
    fall_silent(rig, 1);
    assert_true(broker(rig, 1)->fenced);
    fall_silent(rig, 1);
    assert_false(broker(rig, 1)->fenced);
    crash(rig, 1);
    assert_true(broker(rig, 1)->fenced);
    assert_int_equal(rig_register(rig, 1, 2, NULL), KAFKA_NONE);
}

static void a_restart_waits_until_the_old_process_could_have_reconnected(void **state)
{
    struct cluster_rig *rig = *state;
    rig_pass(rig, 4 * INTERVAL_MS);
    assert_int_equal(rig_register(rig, 1, 2, NULL), KAFKA_DUPLICATE_BROKER_REGISTRATION);
    disconnect(rig, 1);
    assert_int_equal(rig_register(rig, 1, 2, NULL), KAFKA_DUPLICATE_BROKER_REGISTRATION);
    rig_pass(rig, rig->now_ms + 2 * INTERVAL_MS);
    assert_int_equal(rig_register(rig, 1, 2, NULL), KAFKA_NONE);
    assert_string_equal(rig_state(rig, "t", 0), "L=2/1 isr=[2,3] pe=1");
    assert_int_equal(suspicion_view(rig->cluster, 1).evidence, EVIDENCE_RESTARTED);
}

static void only_the_same_host_replaces_a_needed_broker(void **state)
{
    struct cluster_rig *rig = *state;
    TOPIC(rig, "one", 1);
    crash(rig, 1);
    suspicion_same_host(rig->cluster, 1, rig_uuid(100 + 3));
    assert_int_equal(rig_register(rig, 1, 2, NULL), KAFKA_DUPLICATE_BROKER_REGISTRATION);
    assert_int_equal(rig_register(rig, 1, 3, NULL), KAFKA_NONE);
}

static void the_previous_controllers_silence_counts_if_the_others_are_heard(void **state)
{
    static const struct {
        int64_t silent_ms, left_ms;
        bool all_heard;
    } rows[] = {
        {3000,       SESSION_MS - 3000, true },
        {SESSION_MS, SESSION_MS / 4,    true },
        {3000,       SESSION_MS,        false}
    };
    struct cluster_rig *rig = *state;
    for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
        heartbeat(rig, 1);
        cluster_resign(rig->cluster, rig->offset);
        int64_t elected_ms = rig->now_ms += 10 * SESSION_MS;
        assert_int_equal(cluster_activate(rig->cluster, rig_step(rig), NULL), STEP_DONE);
        suspicion_silent_since(rig->cluster, 1, elected_ms - rows[i].silent_ms, elected_ms);
        heartbeat(rig, 2);
        if (rows[i].all_heard) heartbeat(rig, 3);
        rig_pass(rig, elected_ms + rows[i].left_ms);
        assert_false(broker(rig, 1)->fenced);
        rig_pass(rig, rig->now_ms + 1);
        assert_true(broker(rig, 1)->fenced);
    }
}

static void set_early_acks(struct cluster_rig *rig, int32_t id, bool early_acks)
{
    rig->early_acks = early_acks;
    assert_int_equal(rig_register(rig, id, 1, NULL), KAFKA_NONE);
}

static void only_an_exit_ends_the_session_of_a_broker_with_early_acks(void **state)
{
    struct cluster_rig *rig = *state;
    set_early_acks(rig, 1, true);
    fall_silent(rig, 1);
    crash(rig, 1);
    assert_string_equal(rig_state(rig, "t", 0), "L=1/0 isr=[1,2,3] pe=0");

    uint8_t bytes[FAILOVER_REPORT_TAGS_BYTES + REACHABILITY_TAGS_BYTES];
    struct reachability evidence = {.newest_epoch = rig->offset};
    reachability_add(&evidence, 1, PEER_REFUSING);
    struct view tags = failover_report_write(
        &(struct failover_report){.exited_epoch = broker(rig, 1)->epoch}, bytes);
    tags.size += reachability_write_evidence(&evidence, bytes + tags.size).size;
    BEAT(rig, 2, INT64_MAX, .tags = tags);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

static void silence_counts_again_after_the_withdrawal(void **state)
{
    struct cluster_rig *rig = *state;
    set_early_acks(rig, 1, true);
    set_early_acks(rig, 1, false);
    fall_silent(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

/* Broker 1 is the previous controller, or another one that is cut off with it. */
static void a_fast_election_shortens_no_session_with_early_acks(void **state)
{
    struct cluster_rig *rig = *state;
    set_early_acks(rig, 1, true);
    for (int32_t previous = 1; previous <= 101; previous += 100) {
        heartbeat(rig, 1);
        cluster_resign(rig->cluster, rig->offset);
        int64_t heard_ms = rig->now_ms += 10 * SESSION_MS;
        rig->now_ms += 500;
        assert_int_equal(cluster_activate(rig->cluster, rig_step(rig), NULL), STEP_DONE);
        suspicion_silent_since(rig->cluster, previous, heard_ms, rig->now_ms);
        while (rig->now_ms < heard_ms + 2000 + SESSION_MS) {
            all_report(rig, PEER_SILENT, 1);
            rig_pass(rig, rig->now_ms + INTERVAL_MS);
            assert_false(broker(rig, 1)->fenced);
        }
        rig_pass(rig, rig->now_ms + 1);
        assert_true(broker(rig, 1)->fenced);
    }
}

static void an_amendment_keeps_the_cordons(void **state)
{
    struct cluster_rig *rig = *state;
    struct uuid directory = rig_uuid(1);
    BEAT(rig, 1, INT64_MAX, .cordoned = &directory, .cordoned_count = 1);
    set_early_acks(rig, 1, true);
    assert_int_equal(broker(rig, 1)->cordoned_count, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(one_observer_vetoes_refusals),
        TEST(a_broker_that_fetches_metadata_is_not_silent),
        TEST(the_controller_is_the_second_observer_of_silence),
        TEST(unread_input_postpones_the_decision),
        TEST(a_broker_without_the_feature_keeps_its_session),
        TEST(an_unreplicated_topic_does_not_keep_the_broker_unfenced),
        TEST(no_verdict_causes_an_unclean_election),
        TEST(no_verdict_leaves_one_replica_before_an_unclean_election),
        TEST(a_broker_without_the_feature_can_be_the_second_suspect),
        TEST(several_suspects_wait),
        TEST(a_heartbeat_from_just_before_the_activation_counts),
        TEST(each_mistake_doubles_the_time_without_suspicion),
        TEST(mistakes_are_forgotten_in_time),
        TEST(a_crash_is_noticed_after_a_short_silence),
        TEST(a_restart_waits_until_the_old_process_could_have_reconnected),
        TEST(only_the_same_host_replaces_a_needed_broker),
        TEST(the_previous_controllers_silence_counts_if_the_others_are_heard),
        TEST(only_an_exit_ends_the_session_of_a_broker_with_early_acks),
        TEST(silence_counts_again_after_the_withdrawal),
        TEST(a_fast_election_shortens_no_session_with_early_acks),
        TEST(an_amendment_keeps_the_cordons),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
