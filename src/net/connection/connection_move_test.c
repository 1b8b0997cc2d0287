/* connection_move_test.c - connections move to the shard that they address, and back. */
#define RIG_HANDLERS 2
#include "test/rig/net.h"

#include "net/connection/connection_walk.h"
#include "net/subrequest.h"

enum { PRODUCE = 0, HEARTBEAT = 12 };

static uint32_t owner;      /* Of every Produce request. */
static bool parks;          /* They wait for the test. */
static uint32_t forwarded;  /* Requests that were not on their owner's connection. */
static int32_t last_served; /* Correlation id. */

static void serve(struct shard *shard, struct request *request)
{
    assert_int_equal(request->correlation_id, ++last_served);
    if (parks)
        park(shard, request);
    else
        answer(request);
}

static void route(struct shard *shard, struct request *request)
{
    connection_note_owner(request->connection, owner);
    if (owner == shard->index || owner == CONNECTION_SEVERAL_OWNERS) {
        serve(shard, request);
        return;
    }
    forwarded++;
    assert_true(subrequest_forward(request, shard->peers[owner], serve));
}

static const struct net_handler handlers[RIG_HANDLERS] = {
    {PRODUCE,   3, 13, 0, WIRE_BROKER, route,     NET_API_PIPELINED     },
    {HEARTBEAT, 0, 4,  0, WIRE_BROKER, heartbeat, NET_API_RENEWS_SESSION},
};

/* A client with one connection, whose home is shard 1. */
struct fixture {
    struct rig rig;
    int first_fd; /* Of an idle connection on shard 0. */
    int fd;
    int32_t sent, received;
};

static void set_load(struct fixture *f, uint32_t index, uint32_t percent)
{
    f->rig.peers[index]->runtime->load.window_start_ms = INT64_MAX / 2; /* The window never ends. */
    f->rig.peers[index]->runtime->load.percent = percent;
}

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof(*f));
    owner = 2;
    parks = false;
    forwarded = 0;
    last_served = 0;
    rig_open_shards(&f->rig, default_settings(), RIG_SHARDS);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        set_load(f, i, 0);
    f->first_fd = client_open(&f->rig);
    f->fd = client_open(&f->rig);
    assert_int_equal(shard_connection_count(f->rig.peers[1]), 1);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    rig_close(&f->rig);
    close(f->first_fd);
    if (f->fd >= 0) close(f->fd);
    free(f);
    return 0;
}

static void send_requests(struct fixture *f, int count)
{
    uint8_t frames[16384];
    size_t size = 0;
    for (int i = 0; i < count; i++)
        size += frame_make(frames + size, PRODUCE, 3, ++f->sent);
    client_send(f->fd, frames, size);
}

static void receive_responses(struct fixture *f)
{
    while (f->received < f->sent)
        assert_int_equal(next_id(&f->rig, f->fd), ++f->received);
    turns(&f->rig, 3);
}

static void exchange(struct fixture *f, int count)
{
    for (int i = 0; i < count; i++) {
        send_requests(f, 1);
        receive_responses(f);
    }
}

static uint32_t current_shard(struct fixture *f)
{
    uint32_t second = shard_connection_count(f->rig.peers[1]);
    assert_int_equal(second + shard_connection_count(f->rig.peers[2]), 1);
    return second == 1 ? 1 : 2;
}

static struct connection *connection_of(struct fixture *f)
{
    return newest_connection(f->rig.peers[current_shard(f)]);
}

/* The request that completes the sample is parked, and three more are buffered behind it. */
static void begin_move(struct fixture *f)
{
    exchange(f, AFFINITY_SAMPLE_REQUESTS - 1);
    parks = true;
    send_requests(f, 4);
    while (f->rig.parked_count == 0)
        rig_turn(&f->rig);
    parks = false;
    assert_int_equal(connection_of(f)->state, CONNECTION_MOVING);
    assert_int_equal(last_served, AFFINITY_SAMPLE_REQUESTS);
}

/* Leaves the connection in the mailbox of shard 2. */
static void reach_transit(struct fixture *f)
{
    begin_move(f);
    answer(f->rig.parked[0]);
    while (shard_connection_count(f->rig.peers[1]) > 0)
        shard_turn(f->rig.peers[1], INT64_MIN);
}

static void run_until_closed(struct fixture *f)
{
    while (f->rig.listener->connections > 1)
        rig_turn(&f->rig);
}

/* ---- the policy ------------------------------------------------------------------------------ */

static void a_pipeline_moves_and_keeps_its_order(void **state)
{
    struct fixture *f = *state;
    uint64_t id = connection_of(f)->id;
    send_requests(f, 200);
    receive_responses(f);
    assert_int_equal(current_shard(f), 2);
    assert_int_equal(forwarded, AFFINITY_SAMPLE_REQUESTS);
    assert_int_not_equal(connection_of(f)->id, id);
    assert_int_equal(f->rig.peers[2]->metrics.values[METRIC_CONNECTIONS_MOVED], 1);
    assert_int_equal(f->rig.listener->connections, 2);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        assert_int_equal(f->rig.peers[i]->budget->bytes.used, 0);
}

static void three_quarters_of_the_requests_are_not_enough(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 2 * AFFINITY_SAMPLE_REQUESTS; i++) {
        owner = i % 4 == 0 ? CONNECTION_SEVERAL_OWNERS : 2;
        exchange(f, 1);
    }
    assert_int_equal(current_shard(f), 1);
}

static void it_goes_home_after_an_interval_when_its_requests_change(void **state)
{
    struct fixture *f = *state;
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    connection_of(f)->move_count = 10; /* An interval that no test outlasts. */
    owner = CONNECTION_SEVERAL_OWNERS;
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 2);
    connection_of(f)->affinity.last_move_s -= 2048;
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 1);
}

static void a_busy_shard_attracts_nobody_and_sends_guests_home(void **state)
{
    struct fixture *f = *state;
    set_load(f, 2, 70);
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 1);
    set_load(f, 1, 65);
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 2);
    connection_of(f)->affinity.last_move_s -= 2;
    set_load(f, 2, 90);
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 2); /* Its home is nearly as busy. */
    set_load(f, 1, 20);
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 1);
}

static void a_member_stays(void **state)
{
    struct fixture *f = *state;
    uint8_t frame[256];
    client_send(f->fd, frame, frame_make(frame, HEARTBEAT, 0, 0));
    assert_int_equal(next_id(&f->rig, f->fd), 0);
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 1);
}

static void a_pinned_connection_stays(void **state)
{
    struct fixture *f = *state;
    connection_pin(connection_of(f));
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(current_shard(f), 1);
}

static void it_leaves_the_listening_shard_under_max_connections(void **state)
{
    struct fixture *f = *state;
    int other_fd = f->fd;
    f->fd = f->first_fd;
    f->first_fd = other_fd;
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_int_equal(shard_connection_count(f->rig.shard), 0);
}

/* ---- during a move --------------------------------------------------------------------------- */

static void a_slow_request_cancels_the_move(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    while (last_served < f->sent) {
        shard_turn(f->rig.peers[1], io_now_ms(f->rig.ios[1]) + 10);
        rig_turn(&f->rig);
    }
    answer(f->rig.parked[0]);
    receive_responses(f);
    assert_int_equal(current_shard(f), 1);
}

static void throttling_cancels_the_move(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    request_throttle(f->rig.parked[0], 5);
    answer(f->rig.parked[0]);
    receive_responses(f);
    assert_int_equal(current_shard(f), 1);
}

static void a_buffered_heartbeat_cancels_the_move(void **state)
{
    struct fixture *f = *state;
    exchange(f, AFFINITY_SAMPLE_REQUESTS - 1);
    uint8_t frames[512];
    size_t size = frame_make(frames, PRODUCE, 3, ++f->sent);
    size += frame_make(frames + size, HEARTBEAT, 0, ++f->sent);
    client_send(f->fd, frames, size);
    receive_responses(f);
    assert_int_equal(current_shard(f), 1);
}

static void a_partial_frame_moves_too(void **state)
{
    struct fixture *f = *state;
    exchange(f, AFFINITY_SAMPLE_REQUESTS - 1);
    uint8_t frames[512];
    size_t size = frame_make(frames, PRODUCE, 3, ++f->sent);
    size += frame_make(frames + size, PRODUCE, 3, f->sent + 1);
    client_send(f->fd, frames, size - 5);
    receive_responses(f);
    assert_int_equal(current_shard(f), 2);
    client_send(f->fd, frames + size - 5, 5);
    f->sent++;
    receive_responses(f);
}

static void reset_client(struct fixture *f)
{
    struct linger linger = {.l_onoff = 1};
    assert_int_equal(setsockopt(f->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)), 0);
    close(f->fd);
    f->fd = -1;
}

static void requests_of_a_client_that_resets_before_the_move_are_served(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    reset_client(f);
    turns(&f->rig, 3);
    answer(f->rig.parked[0]);
    run_until_closed(f);
    assert_int_equal(last_served, f->sent);
}

static void requests_of_a_client_that_resets_in_transit_are_served(void **state)
{
    struct fixture *f = *state;
    reach_transit(f);
    reset_client(f);
    run_until_closed(f);
    assert_int_equal(last_served, f->sent);
}

static void a_close_cancels_the_forwarded_request(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    connection_close(connection_of(f), NULL);
    while (shard_request_count(f->rig.peers[1]) > 0)
        rig_turn(&f->rig);
    assert_int_equal(f->rig.gone, 1);
}

static void a_cancellation_may_cross_the_response(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    answer(f->rig.parked[0]);
    connection_close(connection_of(f), NULL);
    for (int i = 0; i < 3; i++)
        shard_turn(f->rig.peers[1], INT64_MIN);
    assert_int_equal(shard_request_count(f->rig.peers[1]), 1); /* Shard 2 has its signal. */
    turns(&f->rig, 3);
    assert_int_equal(shard_request_count(f->rig.peers[1]), 0);
    assert_int_equal(f->rig.gone, 0);
}

static void input_in_transit_holds_the_watermark(void **state)
{
    struct fixture *f = *state;
    reach_transit(f);
    int64_t left_ms = io_now_ms(f->rig.ios[1]);
    while (io_now_ms(f->rig.ios[1]) < left_ms + 5)
        shard_turn(f->rig.peers[1], INT64_MIN);
    assert_true(watermark_of_shard(f->rig.peers[1]) <= left_ms);
    receive_responses(f);
    assert_true(watermark_of_shard(f->rig.peers[1]) >= left_ms + 5);
}

static void a_connection_that_arrives_after_its_listener_was_removed_is_closed(void **state)
{
    struct fixture *f = *state;
    reach_transit(f);
    f->rig.listener->removed = true; /* As if shard 2 had drained its connections already. */
    shard_turn(f->rig.peers[2], INT64_MIN);
    assert_int_equal(shard_connection_count(f->rig.peers[2]), 0);
    assert_int_equal(last_served, AFFINITY_SAMPLE_REQUESTS);
}

static void a_walk_goes_on_after_a_departure_and_visits_an_arrival(void **state)
{
    struct fixture *f = *state;
    struct shard *source = f->rig.peers[1];
    struct shard *target = f->rig.peers[2];
    struct connection_walk left;
    struct connection_walk reached;
    struct connection_facts facts;
    connection_walk_begin(source, &left);
    connection_walk_begin(target, &reached);
    assert_true(connection_walk_next(source, &left, &facts));
    uint16_t port = facts.port;
    exchange(f, AFFINITY_SAMPLE_REQUESTS);
    assert_false(connection_walk_next(source, &left, &facts));
    assert_true(connection_walk_next(target, &reached, &facts));
    assert_true(facts.port == port && facts.last_api == PRODUCE);
    connection_walk_end(&left);
    connection_walk_end(&reached);
}

static void a_connection_that_slips_between_two_walks_is_closed(void **state)
{
    struct fixture *f = *state;
    reach_transit(f);
    int64_t now_ms = io_now_ms(f->rig.peers[1]->io);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        connection_walk_note_ended(f->rig.peers[i], now_ms);
    run_until_closed(f);
    assert_int_equal(last_served, AFFINITY_SAMPLE_REQUESTS);
}

static void a_connection_that_a_walk_has_spared_may_move(void **state)
{
    struct fixture *f = *state;
    int64_t now_ms = io_now_ms(f->rig.peers[1]->io);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        connection_walk_note_ended(f->rig.peers[i], now_ms);
    exchange(f, AFFINITY_SAMPLE_REQUESTS + 1);
    assert_int_equal(current_shard(f), 2);
}

static void removing_the_listener_ends_a_move(void **state)
{
    struct fixture *f = *state;
    begin_move(f);
    shard_listener_end(f->rig.shard, f->rig.listener);
    turns(&f->rig, 2);
    answer(f->rig.parked[0]);
    assert_int_equal(next_id(&f->rig, f->fd), AFFINITY_SAMPLE_REQUESTS);
    assert_true(client_closed(&f->rig, f->fd));
}

static void a_node_is_not_quiet_while_a_connection_is_in_transit(void **state)
{
    struct fixture *f = *state;
    reach_transit(f);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        shard_disconnect(f->rig.peers[i]);
    assert_false(shard_quiet(f->rig.shard));
    turns(&f->rig, 3);
    for (uint32_t i = 0; i < RIG_SHARDS; i++)
        assert_true(shard_quiet(f->rig.peers[i]));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_pipeline_moves_and_keeps_its_order),
        TEST(three_quarters_of_the_requests_are_not_enough),
        TEST(it_goes_home_after_an_interval_when_its_requests_change),
        TEST(a_busy_shard_attracts_nobody_and_sends_guests_home),
        TEST(a_member_stays),
        TEST(a_pinned_connection_stays),
        TEST(it_leaves_the_listening_shard_under_max_connections),
        TEST(a_slow_request_cancels_the_move),
        TEST(throttling_cancels_the_move),
        TEST(a_buffered_heartbeat_cancels_the_move),
        TEST(a_partial_frame_moves_too),
        TEST(requests_of_a_client_that_resets_before_the_move_are_served),
        TEST(requests_of_a_client_that_resets_in_transit_are_served),
        TEST(a_close_cancels_the_forwarded_request),
        TEST(a_cancellation_may_cross_the_response),
        TEST(input_in_transit_holds_the_watermark),
        TEST(a_connection_that_arrives_after_its_listener_was_removed_is_closed),
        TEST(a_walk_goes_on_after_a_departure_and_visits_an_arrival),
        TEST(a_connection_that_slips_between_two_walks_is_closed),
        TEST(a_connection_that_a_walk_has_spared_may_move),
        TEST(removing_the_listener_ends_a_move),
        TEST(a_node_is_not_quiet_while_a_connection_is_in_transit),
    };
    alarm(120);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
