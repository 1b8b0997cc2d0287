/* broker_lifecycle_test.c - the broker's state machine against a scripted controller. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/lifecycle/broker_lifecycle.h"
#include "gen/broker_heartbeat_response.h"
#include "gen/errors.h"

struct fixture {
    struct broker_lifecycle life;
    struct broker_facts facts;
};

#define EXPECT(f, request)                                                                         \
    assert_int_equal(broker_lifecycle_poll(&(f).life, &(f).facts), BROKER_SEND_##request)
#define RESPOND(f, ...)                                                                            \
    broker_lifecycle_heartbeat(&(f).life, KAFKA_NONE,                                              \
                               &(struct broker_heartbeat_response){__VA_ARGS__})

/* Nothing is sent for exactly `ms`, which then pass. */
static void expect_pause(struct fixture *f, int64_t ms)
{
    EXPECT(*f, NOTHING);
    f->facts.now_ms += ms;
    assert_int_equal(f->life.next_ms, f->facts.now_ms);
}

static struct fixture registering(void)
{
    struct fixture f = {
        .facts = {.now_ms = 1, .registered_epoch = 7, .cordons_supported = true}
    };
    broker_lifecycle_init(&f.life, &(struct broker_lifecycle_options){2000, 9000, 30000});
    EXPECT(f, REGISTRATION);
    EXPECT(f, NOTHING);
    return f;
}

static struct fixture running(void)
{
    struct fixture f = registering();
    broker_lifecycle_registered(&f.life, KAFKA_NONE, 100);
    f.facts.metadata_offset = f.facts.registered_epoch = 100;
    f.facts.ready = true;
    EXPECT(f, HEARTBEAT);
    RESPOND(f, .is_caught_up = true);
    assert_int_equal(f.life.state, BROKER_RUNNING);
    return f;
}

static void test_startup(void **state)
{
    (void)state;
    struct fixture f = registering();
    broker_lifecycle_registered(&f.life, KAFKA_NONE, 100);
    expect_pause(&f, 2000);
    EXPECT(f, HEARTBEAT);
    assert_true(f.life.report.want_fence);
    assert_false(f.life.report.has_cordons);
    RESPOND(f, .is_caught_up = true, .is_fenced = true);
    assert_int_equal(f.life.state, BROKER_RECOVERY);
    f.facts.ready = true;
    EXPECT(f, HEARTBEAT);
    assert_false(f.life.report.want_fence);
    assert_true(f.life.report.has_cordons);
    RESPOND(f, .is_caught_up = true);
    assert_int_equal(f.life.state, BROKER_RUNNING);
    f.facts.metadata_offset++;
    expect_pause(&f, 2000);
    EXPECT(f, HEARTBEAT);
}

static void test_registration_errors(void **state)
{
    (void)state;
    struct fixture f = registering();
    broker_lifecycle_registered(&f.life, KAFKA_DUPLICATE_BROKER_REGISTRATION, -1);
    expect_pause(&f, 250);
    EXPECT(f, REGISTRATION);
    broker_lifecycle_registered(&f.life, KAFKA_NONE, -5);
    expect_pause(&f, 250);
    EXPECT(f, REGISTRATION);
    broker_lifecycle_registered(&f.life, KAFKA_UNSUPPORTED_VERSION, -1);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_REJECTED);
    EXPECT(f, NOTHING);
}

static void test_registration_is_overtaken(void **state)
{
    (void)state;
    struct fixture f = registering();
    broker_lifecycle_registered(&f.life, KAFKA_NONE, 100);
    f.facts.registered_epoch = 101;
    EXPECT(f, REGISTRATION);
    broker_lifecycle_registered(&f.life, KAFKA_DUPLICATE_BROKER_REGISTRATION, -1);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_REPLACED);
}

static void test_sole_voter_is_idle(void **state)
{
    (void)state;
    struct fixture f = running();
    f.facts.sessionless = true;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.next_ms, INT64_MAX);
    f.facts.cordoned = 2;
    EXPECT(f, HEARTBEAT);
    broker_lifecycle_renew(&f.life);
    RESPOND(f, .is_caught_up = true);
    EXPECT(f, REGISTRATION);
    broker_lifecycle_registered(&f.life, KAFKA_NONE, 100);
    EXPECT(f, HEARTBEAT);
    assert_int_equal(f.life.report.cordoned, 2);
}

static void test_progress_is_reported_early(void **state)
{
    (void)state;
    for (int fenced = 0; fenced < 2; fenced++) {
        struct fixture f = running();
        f.facts.fenced = fenced;
        f.facts.peer_shutting_down = !fenced;
        f.facts.metadata_offset++;
        expect_pause(&f, 10);
        EXPECT(f, HEARTBEAT);
        RESPOND(f, .is_caught_up = true);
        expect_pause(&f, 2000);
    }
}

static void test_stale_epoch(void **state)
{
    (void)state;
    struct fixture f = running();
    for (int i = 0; i < 10; i++) {
        expect_pause(&f, 2000);
        EXPECT(f, HEARTBEAT);
        broker_lifecycle_heartbeat(&f.life, KAFKA_STALE_BROKER_EPOCH, NULL);
    }
    assert_int_equal(f.life.state, BROKER_RUNNING);
    f.facts.registered_epoch = 200;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_REPLACED);
}

static void test_controlled_shutdown(void **state)
{
    (void)state;
    struct fixture f = running();
    broker_lifecycle_shut_down(&f.life, f.facts.now_ms, 30000);
    EXPECT(f, HEARTBEAT);
    assert_true(f.life.report.want_shut_down);
    RESPOND(f, .should_shut_down = false);
    expect_pause(&f, 10);
    EXPECT(f, HEARTBEAT);
    RESPOND(f, .should_shut_down = true);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_CLEAN);

    f = registering();
    broker_lifecycle_shut_down(&f.life, f.facts.now_ms, 30000);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_CLEAN);
}

/* Every heartbeat gets `error` and no approval. Returns how long the broker goes on. */
static int64_t time_to_stop(struct fixture *f, int16_t error)
{
    int64_t began_ms = f->facts.now_ms;
    while (f->life.state != BROKER_STOPPED && f->facts.now_ms < 1000000) {
        if (broker_lifecycle_poll(&f->life, &f->facts) == BROKER_SEND_HEARTBEAT)
            broker_lifecycle_heartbeat(&f->life, error, &(struct broker_heartbeat_response){0});
        else if (f->life.state != BROKER_STOPPED)
            f->facts.now_ms = f->life.next_ms;
    }
    return f->facts.now_ms - began_ms;
}

static void test_shutdown_is_bounded(void **state)
{
    (void)state;
    struct fixture silent = running();
    broker_lifecycle_shut_down(&silent.life, silent.facts.now_ms, 30000);
    struct fixture refusing = silent;
    assert_int_equal(time_to_stop(&silent, KAFKA_REQUEST_TIMED_OUT), 9000);
    assert_int_equal(time_to_stop(&refusing, KAFKA_NONE), 30000);
    assert_int_equal(refusing.life.stop_reason, BROKER_STOP_TIMED_OUT);
}

static void test_directory_failures(void **state)
{
    (void)state;
    struct fixture f = running();
    f.facts.offline = 2;
    EXPECT(f, HEARTBEAT);
    assert_int_equal(f.life.report.offline, 2);
    RESPOND(f, .is_caught_up = true);
    expect_pause(&f, 2000);
    f.facts.offline = 6;
    assert_int_equal(time_to_stop(&f, KAFKA_REQUEST_TIMED_OUT), 30000);
    assert_int_equal(f.life.report.offline, 6);
    assert_int_equal(f.life.stop_reason, BROKER_STOP_DIRECTORY_UNREPORTED);
}

/* Whether the next regular heartbeat asks for fencing. */
static bool next_wants_fence(struct fixture *f)
{
    f->facts.now_ms += 2000;
    EXPECT(*f, HEARTBEAT);
    RESPOND(*f, .is_caught_up = true, .is_fenced = f->life.report.want_fence);
    return f->life.report.want_fence;
}

static void test_blocked_shard(void **state)
{
    (void)state;
    struct fixture f = running();
    f.facts.peer_unfenced = true;
    f.facts.blocked_ms = 8999;
    assert_false(next_wants_fence(&f));
    assert_false(next_wants_fence(&f));
    f.facts.blocked_ms = 9000;
    assert_true(next_wants_fence(&f));
    f.facts.peer_unfenced = false; /* Nobody else serves. */
    assert_false(next_wants_fence(&f));
    f.facts.peer_unfenced = true; /* A peer with a lower id, maybe blocked too, goes first. */
    f.facts.rank = 1;
    assert_false(next_wants_fence(&f));
    assert_false(next_wants_fence(&f));
    assert_true(next_wants_fence(&f));
    f.facts.blocked_ms = 0;
    assert_false(next_wants_fence(&f));
}

static enum isolation_level isolation_with(struct fixture *f, struct peer_summary peers)
{
    f->facts.peers = peers;
    (void)broker_lifecycle_poll(&f->life, &f->facts);
    return f->life.isolation;
}

static void test_isolation(void **state)
{
    const struct peer_summary silent = {2, 2, false, false};
    struct fixture f = running();
    f.facts.now_ms += 9000;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_NONE); /* It may have been paused. */
    broker_lifecycle_heartbeat(&f.life, KAFKA_REQUEST_TIMED_OUT, NULL);
    assert_int_equal(isolation_with(&f, (struct peer_summary){0, 0, false, false}), ISOLATION_NONE);
    assert_int_equal(isolation_with(&f, (struct peer_summary){2, 1, false, false}),
                     ISOLATION_PARTIAL);
    assert_int_equal(isolation_with(&f, (struct peer_summary){2, 0, true, false}), ISOLATION_FULL);
    assert_int_equal(isolation_with(&f, (struct peer_summary){2, 0, false, false}), ISOLATION_NONE);
    f.facts.needed_voter = true;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_NONE);
    f.facts.needed_voter = false;
    f.facts.now_ms += 250;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_FULL);
    RESPOND(f, .is_caught_up = true);
    assert_int_equal(isolation_with(&f, silent), ISOLATION_FULL);
    f.facts.metadata_offset++;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_NONE);
}

static void test_a_returning_voter_causes_no_isolation_for_a_session(void **state)
{
    const struct peer_summary silent = {1, 1, false, false};
    struct fixture f = running();
    f.facts.now_ms += 9000;
    (void)isolation_with(&f, silent);
    broker_lifecycle_heartbeat(&f.life, KAFKA_REQUEST_TIMED_OUT, NULL);
    assert_int_equal(isolation_with(&f, (struct peer_summary){1, 1, false, true}), ISOLATION_NONE);
    f.facts.now_ms += 8999;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_NONE);
    f.facts.now_ms++;
    assert_int_equal(isolation_with(&f, silent), ISOLATION_FULL);
}

static void test_reachability_is_reported_at_once(void **state)
{
    struct fixture f = running();
    uint8_t bytes[REACHABILITY_TAGS_BYTES];
    f.facts.reachability.newest_epoch = 50;
    for (int32_t id = 0; id < 20; id++)
        reachability_add(&f.facts.reachability, id, PEER_SILENT);
    EXPECT(f, HEARTBEAT);
    struct view tags = reachability_write(&f.life.report.reachability, bytes);
    struct reachability read = reachability_read(tags);
    assert_true(reachability_equal(&read, &f.facts.reachability));
    assert_int_equal(reachability_of(&read, 15, 50), PEER_SILENT);
    assert_int_equal(reachability_of(&read, 16, 50), PEER_REACHED);
    assert_int_equal(reachability_of(&read, 15, 51), PEER_UNCONFIRMED);
    bytes[2]--; /* The last entry is cut short. */
    assert_int_equal(reachability_read(view_of(bytes, tags.size - 1)).newest_epoch, 0);
}

static void pass(struct fixture *f, int64_t ms, bool controller_responds)
{
    for (int64_t until_ms = f->facts.now_ms + ms; f->facts.now_ms < until_ms; f->facts.now_ms++)
        if (broker_lifecycle_poll(&f->life, &f->facts) == BROKER_SEND_HEARTBEAT &&
            controller_responds)
            RESPOND(*f, .is_caught_up = true);
}

static void test_a_broker_that_no_node_answers_may_be_replaced(void **state)
{
    (void)state;
    struct fixture f = running();
    f.facts.peers = (struct peer_summary){.count = 2, .unanswered_count = 2};
    pass(&f, 5000, true);
    assert_false(f.life.may_be_replaced);
    pass(&f, 401, false);
    assert_true(f.life.may_be_replaced);
    f.facts.peers.unanswered_count = 1;
    pass(&f, 5000, false);
    assert_true(f.life.may_be_replaced); /* It would not know of a fence yet. */
    f.facts.metadata_offset++;
    pass(&f, 5000, false);
    assert_false(f.life.may_be_replaced);

    f.facts.peers.unanswered_count = 2;
    pass(&f, 401, false);
    assert_true(f.life.may_be_replaced);
    f.facts.needed_voter = true;
    pass(&f, 9000, false);
    assert_false(f.life.may_be_replaced);
}

static void amend(struct fixture *f)
{
    EXPECT(*f, AMENDMENT);
    broker_lifecycle_registered(&f->life, KAFKA_NONE, f->life.epoch);
    EXPECT(*f, HEARTBEAT);
    RESPOND(*f, .is_caught_up = true);
}

static struct fixture wanting_early_acks(void)
{
    struct fixture f = running();
    f.facts.registered_epoch = f.life.epoch;
    f.facts.may_be_fenced_early = f.facts.wants_early_acks = true;
    return f;
}

static void test_early_acks_follow_the_metadata(void **state)
{
    struct fixture f = wanting_early_acks();
    amend(&f);
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks, EARLY_ACKS_REQUESTED);
    f.facts.has_early_acks = true;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks, EARLY_ACKS_REGISTERED);

    f.facts.wants_early_acks = false;
    amend(&f);
    f.facts.wants_early_acks = true; /* The metadata still has the old registration. */
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks, EARLY_ACKS_WITHDRAWN);
    f.facts.has_early_acks = false;
    amend(&f);
    f.facts.has_early_acks = true;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks, EARLY_ACKS_REGISTERED);

    f.facts.has_early_acks = false; /* A delayed withdrawal. */
    amend(&f);
    assert_int_equal(f.life.early_acks, EARLY_ACKS_REQUESTED);
}

static void test_a_failing_amendment_does_not_cost_the_session(void **state)
{
    struct fixture f = wanting_early_acks();
    for (int attempt = 0; attempt < 10; attempt++) {
        EXPECT(f, AMENDMENT);
        broker_lifecycle_registered(&f.life, KAFKA_UNKNOWN_SERVER_ERROR, -1);
        expect_pause(&f, 250);
        EXPECT(f, HEARTBEAT);
        RESPOND(f, .is_caught_up = true);
        expect_pause(&f, 1750);
        assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_WAIVER);
    }
    f.facts.registered_epoch = -1; /* It was unregistered. */
    EXPECT(f, NOTHING);
}

static void test_early_acks_need_no_registration_without_a_controller(void **state)
{
    struct fixture f = wanting_early_acks();
    f.facts.needed_voter = f.facts.sessionless = true;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_EARLY_FENCING);

    f.facts.sessionless = false; /* It is one of two voters. */
    f.facts.peers.voters_refuse = true;
    EXPECT(f, AMENDMENT);
    assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_WAIVER);
    f.facts.exited_epoch = 50;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_CONTROLLER);

    f.facts.exited_epoch = 0;
    broker_lifecycle_registered(&f.life, KAFKA_REQUEST_TIMED_OUT, -1);
    f.facts.now_ms = f.life.contact_ms + f.life.options.session_ms - 1;
    EXPECT(f, HEARTBEAT);
    assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_WAIVER);
    f.facts.now_ms++;
    EXPECT(f, NOTHING);
    assert_int_equal(f.life.early_acks_waiver, EARLY_ACKS_NO_CONTROLLER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_startup),
        cmocka_unit_test(test_registration_is_overtaken),
        cmocka_unit_test(test_registration_errors),
        cmocka_unit_test(test_sole_voter_is_idle),
        cmocka_unit_test(test_progress_is_reported_early),
        cmocka_unit_test(test_stale_epoch),
        cmocka_unit_test(test_controlled_shutdown),
        cmocka_unit_test(test_shutdown_is_bounded),
        cmocka_unit_test(test_directory_failures),
        cmocka_unit_test(test_blocked_shard),
        cmocka_unit_test(test_isolation),
        cmocka_unit_test(test_a_broker_that_no_node_answers_may_be_replaced),
        cmocka_unit_test(test_a_returning_voter_causes_no_isolation_for_a_session),
        cmocka_unit_test(test_reachability_is_reported_at_once),
        cmocka_unit_test(test_early_acks_follow_the_metadata),
        cmocka_unit_test(test_a_failing_amendment_does_not_cost_the_session),
        cmocka_unit_test(test_early_acks_need_no_registration_without_a_controller),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
