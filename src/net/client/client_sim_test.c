/* client_sim_test.c - the outbound client in the simulator: DNS and allocation failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gen/api_versions_request.h"
#include "io/sim/sim_dns.h"
#include "net/client/client.h"

#define NODES 3 /* The client's, and two servers. */

struct fixture {
    struct sim_world *world;
    struct sim_node *nodes[NODES];
    struct shard *shards[NODES];
    struct net_client *client;
    enum net_call_status status;
};

static void fixture_open(struct fixture *f)
{
    static const struct say silent = {.fd = -1};
    f->world = sim_world_new(1, NULL);
    for (int i = 0; i < NODES; i++) {
        f->nodes[i] = sim_node_new(f->world, "node");
        struct shard_options options = {
            .io = sim_node_start(f->nodes[i]), .say = &silent, .count = 1, .peers = &f->shards[i]};
        options.settings.request_max_bytes = 1024;
        options.settings.limits =
            (struct shard_limits){.connections_max = 9, .connections_per_ip = 9};
        struct io_address any = {"0.0.0.0", 9092};
        struct listener_options listen = {.name = VIEW("A"),
                                          .kind = WIRE_BROKER,
                                          .connections_max = 9,
                                          .addresses = &any,
                                          .address_count = 1};
        struct listener *listener;
        assert_int_equal(shard_open(&options, &f->shards[i]), 0);
        assert_int_equal(shard_listen(f->shards[i], &listen, &listener), 0);
    }
    struct net_client_options options = {
        .endpoint = {VIEW("broker"), 9092, VIEW("A")},
        .connect_timeout_ms = 1000,
        .connect_timeout_max_ms = 3000,
    };
    assert_int_equal(net_client_open(f->shards[0], &options, &f->client), 0);
}

static void fixture_close(struct fixture *f)
{
    struct mem *mem = f->shards[0]->mem;
    net_client_close(f->client);
    shard_close(f->shards[0]);
    assert_int_equal(mem_used(mem), 0);
    sim_world_free(f->world);
}

static void call_done(struct net_call *call, struct net_response *response)
{
    ((struct fixture *)call->context)->status = response->status;
}

static enum net_call_status call(struct fixture *f)
{
    struct api_versions_request request = {0};
    struct net_call one = {
        .api_key = 18, .timeout_ms = 60000, .request = &request, .done = call_done, .context = f};
    assert_int_equal(net_client_send(f->client, &one), 0);
    io_wake(f->shards[0]->io);
    while (net_call_pending(&one)) {
        struct io *io;
        assert_int_equal(sim_step(f->world, INT64_MAX, &io), SIM_TURN);
        for (int i = 0; i < NODES; i++)
            while (f->shards[i]->io == io && shard_turn(f->shards[i], INT64_MAX) > 0)
                continue;
    }
    return f->status;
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
    expect_failure(&f, "broker:9092: the DNS lookup timed out");
    fixture_close(&f);
}

static void an_address_that_drops_packets_is_passed_over(void **state)
{
    struct fixture f;
    fixture_open(&f);
    sim_dns_set(f.nodes[1], "broker");
    sim_dns_set(f.nodes[2], "broker");
    sim_link(f.nodes[0], f.nodes[1], false);
    expect_failure(&f, "broker:9092: timed out while connecting");
    assert_int_equal(call(&f), NET_CALL_OK);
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
        cmocka_unit_test(the_setup_timeout_doubles_until_a_connection_succeeds),
        cmocka_unit_test(any_allocation_may_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
