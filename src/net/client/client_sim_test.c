/* client_sim_test.c - the outbound client in the simulator: DNS and allocation failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gen/api_versions_request.h"
#include "io/sim/sim_dns.h"
#include "net/client/peer_table.h"

#define NODES  3 /* The client's, and two servers. */
#define SHARDS 4 /* The last one is the second shard of the client's node. */
#define BROKER (&(struct net_endpoint){VIEW("broker"), 9092, VIEW("A")})

struct fixture {
    struct sim_world *world;
    struct sim_node *nodes[NODES];
    struct shard *shards[SHARDS];
    struct shard *own_shards[2];
    struct net_call call;
    struct net_client *client;
    enum net_call_status status;
};

static void listen_on(struct shard *shard)
{
    struct io_address any = {"0.0.0.0", 9092};
    struct listener_options options = {.name = VIEW("A"),
                                       .kind = WIRE_BROKER,
                                       .connections_max = 9,
                                       .addresses = &any,
                                       .address_count = 1};
    struct listener *listener;
    assert_int_equal(shard_listen(shard, &options, &listener), 0);
}

static void replace_client(struct fixture *f, struct shard *shard, int32_t timeout_ms)
{
    struct net_client_options options = {.endpoint = *BROKER,
                                         .connect_timeout_ms = timeout_ms,
                                         .connect_timeout_max_ms = 3 * timeout_ms};
    net_client_close(f->client);
    assert_int_equal(net_client_open(shard, &options, &f->client), 0);
}

static void fixture_open(struct fixture *f)
{
    static const struct say silent = {.fd = -1};
    *f = (struct fixture){.world = sim_world_new(1, NULL)};
    for (uint32_t i = 0; i < SHARDS; i++) {
        bool own = i % NODES == 0;
        if (i < NODES) f->nodes[i] = sim_node_new(f->world, "node");
        struct shard_options options = {.io = sim_node_start(f->nodes[i % NODES]),
                                        .say = &silent,
                                        .index = i / NODES,
                                        .count = own ? 2 : 1,
                                        .peers = own ? f->own_shards : &f->shards[i]};
        options.settings.request_max_bytes = 1024;
        options.settings.idle_ms = -1;
        options.settings.limits =
            (struct shard_limits){.connections_max = 9, .connections_per_ip = 9};
        assert_int_equal(shard_open(&options, &f->shards[i]), 0);
        if (own)
            f->own_shards[options.index] = f->shards[i];
        else
            listen_on(f->shards[i]);
    }
    replace_client(f, f->shards[0], 1000);
}

static void fixture_close(struct fixture *f)
{
    struct mem *mem = f->shards[0]->mem;
    net_client_close(f->client);
    shard_close(f->own_shards[1]);
    shard_close(f->shards[0]);
    assert_int_equal(mem_used(mem), 0);
    sim_world_free(f->world);
}

static void call_done(struct net_call *call, struct net_response *response)
{
    ((struct fixture *)call->context)->status = response->status;
}

static void step(struct fixture *f)
{
    struct io *io;
    assert_int_equal(sim_step(f->world, INT64_MAX, &io), SIM_TURN);
    for (int i = 0; i < SHARDS; i++)
        while (f->shards[i]->io == io && shard_turn(f->shards[i], INT64_MAX) > 0)
            continue;
}

static void wake(struct shard *shard, struct shard_timer *timer)
{
}

static void run_for(struct fixture *f, int64_t ms)
{
    struct shard *shard = f->shards[0];
    struct shard_timer timer;
    int64_t until_ms = io_now_ms(shard->io) + ms;
    shard_timer_init(&timer, wake);
    shard_timer_set(shard, &timer, until_ms);
    io_wake(shard->io);
    while (io_now_ms(shard->io) < until_ms)
        step(f);
    shard_timer_cancel(&timer);
}

static void send_call_with_timeout(struct fixture *f, int32_t timeout_ms)
{
    static const struct api_versions_request request = {0};
    f->call = (struct net_call){.api_key = 18,
                                .timeout_ms = timeout_ms,
                                .request = &request,
                                .done = call_done,
                                .context = f};
    assert_int_equal(net_client_send(f->client, &f->call), 0);
    io_wake(f->own_shards[0]->io);
    io_wake(f->own_shards[1]->io);
}

static void send_call(struct fixture *f)
{
    send_call_with_timeout(f, 60000);
}

/* Waits for the pending call, or else for a new one. */
static enum net_call_status call(struct fixture *f)
{
    if (!net_call_pending(&f->call)) send_call(f);
    while (net_call_pending(&f->call))
        step(f);
    return f->status;
}

/* In simulated time. */
static int64_t ms_until_success(struct fixture *f)
{
    int64_t start_us = sim_now_us(f->world);
    assert_int_equal(call(f), NET_CALL_OK);
    return (sim_now_us(f->world) - start_us) / 1000;
}

static void expect_failure(struct fixture *f, const char *error)
{
    assert_int_equal(call(f), NET_CALL_DISCONNECTED);
    assert_string_equal(net_client_status(f->client).last_error, error);
}

static void every_reconnect_resolves_the_name(void **state)
{
    struct fixture f;
    fixture_open(&f);
    expect_failure(&f, "broker:9092: unknown host name");
    for (int i = 1; i < NODES; i++) {
        sim_dns_set(f.nodes[i - 1], "");
        sim_dns_set(f.nodes[i], "broker");
        assert_int_equal(call(&f), NET_CALL_OK);
        assert_int_equal(shard_connection_count(f.shards[i]), 1);
        net_client_disconnect(f.client, "test");
    }
    sim_dns_delay(f.nodes[0], 100000);
    net_client_retarget(f.client, &(struct net_endpoint){VIEW("other"), 9092, VIEW("A")});
    expect_failure(&f, "other:9092: the DNS lookup timed out");
    fixture_close(&f);
}

static void an_address_that_drops_packets_is_passed_over(void **state)
{
    struct fixture f;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    sim_dns_set(f.nodes[2], "broker");
    sim_link(f.nodes[0], f.nodes[1], false);
    assert_in_range(ms_until_success(&f), 250, 350);
    replace_client(&f, f.own_shards[1], 1000); /* It begins with the address that has worked. */
    assert_in_range(ms_until_success(&f), 0, 100);
    fixture_close(&f);
}

static void a_silent_address_does_not_hide_a_restarted_server(void **state)
{
    struct fixture f;
    fixture_open(&f);
    replace_client(&f, f.shards[0], 10000);
    sim_dns_set(f.nodes[1], "broker");
    sim_dns_set(f.nodes[2], "broker");
    sim_link(f.nodes[0], f.nodes[1], false);
    shard_unlisten(f.shards[2]);
    send_call(&f);
    run_for(&f, 2000);
    listen_on(f.shards[2]);
    assert_in_range(ms_until_success(&f), 0, 350);
    fixture_close(&f);
}

static void close_at_once(void *context, struct io_stream *stream, const struct io_address *peer)
{
    io_stream_close(context, stream);
}

static void an_address_that_only_accepts_is_passed_over(void **state)
{
    static const struct io_accept_events events = {.accepted = close_at_once};
    struct fixture f;
    struct io_listener *listener;
    struct io_address any = {"0.0.0.0", 9092}, bound;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    sim_dns_set(f.nodes[2], "broker");
    shard_unlisten(f.shards[1]);
    assert_int_equal(io_listen(f.shards[1]->io, &any, &events, f.shards[1]->io, &listener, &bound),
                     0);
    assert_int_equal(call(&f), NET_CALL_DISCONNECTED);
    assert_int_equal(call(&f), NET_CALL_OK);
    fixture_close(&f);
}

static void every_shard_connects_during_a_dns_outage(void **state)
{
    for (uint32_t delay_ms = 0; delay_ms <= 100000; delay_ms += 100000) {
        struct fixture f;
        fixture_open(&f);
        sim_dns_set(f.nodes[1], "broker");
        (void)peer_table_refresh(f.shards[0], BROKER, 0);
        run_for(&f, 10);
        sim_dns_set(f.nodes[1], "");
        sim_dns_delay(f.nodes[0], delay_ms);
        for (int i = 0; i < 4; i++) {
            replace_client(&f, f.own_shards[i % 2], 1000);
            assert_in_range(ms_until_success(&f), 0, 100);
        }
        /* Lookups that hang do not pile up. */
        assert_int_equal(f.shards[0]->peer_table->lookups, delay_ms > 0 ? 2 : 5);
        fixture_close(&f);
    }
}

static void move_name(struct fixture *f, int from, int to)
{
    sim_dns_set(f->nodes[from], "");
    sim_dns_set(f->nodes[to], "broker");
}

static void a_new_address_does_not_wait_for_the_timeout(void **state)
{
    struct fixture f;
    fixture_open(&f);
    replace_client(&f, f.shards[0], 10000);
    sim_dns_set(f.nodes[1], "broker");
    sim_link(f.nodes[0], f.nodes[1], false);
    send_call(&f);
    run_for(&f, 2500);
    move_name(&f, 1, 2);
    assert_in_range(ms_until_success(&f), 0, 1100);
    fixture_close(&f);
}

static void an_old_address_that_another_node_has_taken_is_left(void **state)
{
    struct fixture f;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    assert_int_equal(call(&f), NET_CALL_OK);
    move_name(&f, 1, 2);
    sim_dns_delay(f.nodes[0], 2000);
    replace_client(&f, f.shards[0], 1000);
    assert_int_equal(call(&f), NET_CALL_OK);
    assert_int_equal(shard_connection_count(f.shards[2]), 0);
    for (int i = 0; i < 3; i++) {
        run_for(&f, 3000);
        assert_int_equal(call(&f), NET_CALL_OK);
        assert_int_equal(shard_connection_count(f.shards[2]), 1);
        move_name(&f, 2, 1); /* DNS has confirmed this connection, so it stays. */
        (void)peer_table_refresh(f.shards[0], BROKER, 0);
    }
    assert_int_equal(net_client_status(f.client).connects, 2);
    fixture_close(&f);
}

/* In simulated seconds, rounded down, which leaves out the short reconnect backoff. */
static int64_t seconds_until_timeout(struct fixture *f)
{
    int64_t start_us = sim_now_us(f->world);
    expect_failure(f, "broker:9092: timed out while connecting");
    return (sim_now_us(f->world) - start_us + 1000) / 1000000;
}

static void the_setup_timeout_doubles_until_a_connection_succeeds(void **state)
{
    struct fixture f;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    for (int round = 0; round < 2; round++) {
        sim_link(f.nodes[0], f.nodes[1], false);
        assert_int_equal(seconds_until_timeout(&f), 1);
        assert_int_equal(seconds_until_timeout(&f), 2);
        assert_int_equal(seconds_until_timeout(&f), 3);
        sim_link(f.nodes[0], f.nodes[1], true);
        assert_int_equal(call(&f), NET_CALL_OK);
        net_client_disconnect(f.client, "test");
    }
    fixture_close(&f);
}

/* The caller repeats such a request, and may send later ones that it would undo. */
static void a_request_that_has_timed_out_is_not_retransmitted(void **state)
{
    struct fixture f;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    assert_int_equal(call(&f), NET_CALL_OK);
    uint64_t received = f.shards[1]->metrics.values[METRIC_RECEIVED_BYTES];
    sim_link(f.nodes[0], f.nodes[1], false);
    send_call_with_timeout(&f, 500);
    assert_int_equal(call(&f), NET_CALL_TIMED_OUT);
    sim_link(f.nodes[0], f.nodes[1], true);
    run_for(&f, 20000);
    assert_int_equal(f.shards[1]->metrics.values[METRIC_RECEIVED_BYTES], received);
    assert_int_equal(call(&f), NET_CALL_OK);
    fixture_close(&f);
}

static void any_allocation_may_fail(void **state)
{
    enum net_call_status status = NET_CALL_NO_MEMORY;
    uint64_t nth = 1;
    for (; status == NET_CALL_NO_MEMORY; nth++) {
        struct fixture f;
        fixture_open(&f);
        sim_dns_set(f.nodes[1], "broker");
        sim_node_fail_memory(f.nodes[0], nth, true);
        status = call(&f);
        sim_node_heal(f.nodes[0]);
        assert_int_equal(call(&f), NET_CALL_OK);
        fixture_close(&f);
    }
    assert_true(status == NET_CALL_OK && nth > 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_reconnect_resolves_the_name),
        cmocka_unit_test(an_address_that_drops_packets_is_passed_over),
        cmocka_unit_test(a_silent_address_does_not_hide_a_restarted_server),
        cmocka_unit_test(an_address_that_only_accepts_is_passed_over),
        cmocka_unit_test(every_shard_connects_during_a_dns_outage),
        cmocka_unit_test(a_new_address_does_not_wait_for_the_timeout),
        cmocka_unit_test(an_old_address_that_another_node_has_taken_is_left),
        cmocka_unit_test(the_setup_timeout_doubles_until_a_connection_succeeds),
        cmocka_unit_test(a_request_that_has_timed_out_is_not_retransmitted),
        cmocka_unit_test(any_allocation_may_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
