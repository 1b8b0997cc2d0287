/* suspicion_test.c - evidence of a crash, and the limits on acting on it. Broker N uses connection
 * N. Topic "t" has all three brokers. */
#include "core/controller/suspicion.h"

#include "core/controller/cluster_internal.h"
#include "gen/tags/failover_report.h"
#include "test/rig/controller.h"

#define INTERVAL_MS INT64_C(250)
#define SESSION_MS  INT64_C(9000)

static struct view two_in_sync(void *context, struct view name)
{
    return view_is(name, "min.insync.replicas") ? VIEW("2") : VIEW_NULL;
}

static const struct image_node *broker(struct cluster_rig *rig, int32_t id)
{
    return image_broker(cluster_image(rig->cluster), id);
}

static void heartbeat(struct cluster_rig *rig, int32_t id)
{
    cluster_contact(rig->cluster, id, broker(rig, id)->epoch, rig->now_ms);
    cluster_contact_connection(rig->cluster, id, broker(rig, id)->epoch, (uint64_t)id);
    BEAT(rig, id, INT64_MAX);
}

static int setup(void **state)
{
    struct cluster_rig *rig = *state = calloc(1, sizeof(*rig));
    rig_start_with(rig, 33, true, two_in_sync);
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
    refuse(rig, id);
    refuse(rig, id);
}

static void two_refusals_in_a_row_fence(void **state)
{
    struct cluster_rig *rig = *state;
    refuse(rig, 1);
    refuse(rig, 1); /* Its heartbeat connection is still open. */
    disconnect(rig, 1);
    refuse(rig, 1);
    suspicion_probe_accepted(rig->cluster, 1);
    refuse(rig, 1);
    heartbeat(rig, 1);
    disconnect(rig, 1);
    refuse(rig, 1);
    assert_false(broker(rig, 1)->fenced);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
    assert_string_equal(rig_state(rig, "t", 0), "L=2/1 isr=[2,3] pe=1");
    assert_int_equal(suspicion_view(rig->cluster, 1).evidence, EVIDENCE_REFUSED);
}

static void unread_input_postpones_the_decision(void **state)
{
    struct cluster_rig *rig = *state;
    disconnect(rig, 1);
    refuse(rig, 1);
    suspicion_probe_refused(rig->cluster, 1, rig->now_ms);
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

static void partitions_that_need_the_suspect_keep_it(void **state)
{
    struct cluster_rig *rig = *state;
    TOPIC(rig, "one", 1);
    TOPIC(rig, "two", 1, 2);
    crash(rig, 1);
    assert_false(broker(rig, 1)->fenced);
    assert_string_equal(rig_state(rig, "t", 0), "L=2/1 isr=[2,3] pe=1");
    assert_string_equal(rig_state(rig, "one", 0), "L=1/0 isr=[1] pe=0");
    assert_string_equal(rig_state(rig, "two", 0), "L=1/0 isr=[1,2] pe=0");
    rig_pass(rig, SESSION_MS + 1);
    assert_true(broker(rig, 1)->fenced);
}

static void a_second_crash_does_not_go_below_min_insync_replicas(void **state)
{
    struct cluster_rig *rig = *state;
    crash(rig, 1);
    crash(rig, 2);
    assert_string_equal(rig_state(rig, "t", 0), "L=2/1 isr=[2,3] pe=1");
}

static void several_suspects_wait(void **state)
{
    struct cluster_rig *rig = *state;
    disconnect(rig, 2);
    refuse(rig, 2);
    crash(rig, 1);
    refuse(rig, 2);
    assert_string_equal(rig_state(rig, "t", 0), "L=1/0 isr=[1,2,3] pe=0");
    heartbeat(rig, 2);
    refuse(rig, 1);
    assert_true(broker(rig, 1)->fenced);
}

static void each_mistake_doubles_the_time_without_suspicion(void **state)
{
    struct cluster_rig *rig = *state;
    crash(rig, 1);
    for (int64_t sessions = 10; sessions <= 40; sessions *= 2) {
        int64_t began_ms = rig->now_ms;
        do {
            for (int32_t id = 1; id <= 3; id++)
                heartbeat(rig, id);
            crash(rig, 1);
        } while (!broker(rig, 1)->fenced);
        assert_int_equal(rig->now_ms - began_ms, sessions * SESSION_MS + 2 * INTERVAL_MS);
    }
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

static void report_silence(struct cluster_rig *rig, int32_t sender, int32_t id)
{
    uint8_t tags[FAILOVER_REPORT_TAGS_BYTES];
    failover_report_write(&(struct failover_report){2, id, INT32_MAX}, tags);
    suspicion_read_report(rig->cluster, cluster_soft_find(rig->cluster, sender),
                          view_of(tags, sizeof(tags)), rig->now_ms);
}

static bool has_full_session(struct cluster_rig *rig, int32_t id)
{
    struct cluster_broker_view view;
    assert_true(cluster_broker(rig->cluster, id, &view));
    return view.session_end_ms == rig->now_ms + SESSION_MS;
}

static void a_report_of_silence_ends_only_an_unused_session_of_a_spare_broker(void **state)
{
    struct cluster_rig *rig = *state;
    rig_up(rig, 4);
    TOPIC(rig, "one", 4);
    cluster_resign(rig->cluster, rig->offset);
    rig->now_ms = 10 * SESSION_MS;
    assert_int_equal(cluster_activate(rig->cluster, rig_step(rig), NULL), STEP_DONE);
    heartbeat(rig, 1);
    heartbeat(rig, 2);
    for (int32_t id = 2; id <= 5; id++) {
        report_silence(rig, 1, id);
        for (int32_t other = 2; other <= 4; other++)
            assert_int_equal(has_full_session(rig, other), id != 3 || other != 3);
    }
    report_silence(rig, 1, 3);
    report_silence(rig, 2, -1); /* Broker 1 may have been cut off itself. */
    assert_true(has_full_session(rig, 3));
    report_silence(rig, 2, 3);
    heartbeat(rig, 4);
    rig_pass(rig, rig->now_ms + SESSION_MS / 4);
    assert_false(broker(rig, 3)->fenced);
    rig_pass(rig, rig->now_ms + 1);
    for (int32_t id = 2; id <= 4; id++)
        assert_int_equal(broker(rig, id)->fenced, id == 3);
}

static void a_late_report_moves_leadership_to_the_elr(void **state)
{
    struct cluster_rig *rig = *state;
    BEAT(rig, 2, INT64_MAX, .want_fence = true);
    BEAT(rig, 3, INT64_MAX, .want_fence = true);
    for (int32_t id = 1; id <= 3; id++) {
        uint8_t bytes[REACHABILITY_TAGS_BYTES];
        struct reachability report = {.newest_epoch = rig->offset};
        if (id != 1) reachability_add(&report, 1, PEER_SILENT);
        assert_string_equal(rig_state(rig, "t", 0), "L=1/0 isr=[1] elr=[3] pe=2");
        BEAT(rig, id, INT64_MAX, .tags = reachability_write(&report, bytes));
        rig_pass(rig, rig->now_ms + INTERVAL_MS);
    }
    assert_string_equal(rig_state(rig, "t", 0), "L=3/1 isr=[3] elr=[1] pe=3");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(two_refusals_in_a_row_fence),
        TEST(unread_input_postpones_the_decision),
        TEST(a_broker_without_the_feature_keeps_its_session),
        TEST(partitions_that_need_the_suspect_keep_it),
        TEST(a_second_crash_does_not_go_below_min_insync_replicas),
        TEST(several_suspects_wait),
        TEST(a_late_report_moves_leadership_to_the_elr),
        TEST(each_mistake_doubles_the_time_without_suspicion),
        TEST(a_restart_waits_until_the_old_process_could_have_reconnected),
        TEST(only_the_same_host_replaces_a_needed_broker),
        TEST(the_previous_controllers_silence_counts_if_the_others_are_heard),
        TEST(a_report_of_silence_ends_only_an_unused_session_of_a_spare_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
