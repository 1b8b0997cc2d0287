/* client_test.c - the outbound client against a listener of its own shard. */
#include "test/rig/net.h"

#include "net/client/client.h"

struct probe {
    struct net_call call;
    uint32_t completed;
    struct net_response last;
    struct net_client *close; /* In the callback. */
    struct net_kept_response *keep;
};

static const void *build_default(struct net_call *call, int16_t version, struct arena *scratch)
{
    const struct wire_message *message = wire_api(call->api_key)->request;
    void *request = arena_get(scratch, message->size_bytes);
    if (request != NULL) wire_defaults(message, request);
    return request;
}

static void probe_done(struct net_call *call, struct net_response *response)
{
    struct probe *probe = container_of(call, struct probe, call);
    probe->completed++;
    probe->last = *response;
    if (probe->keep != NULL) net_response_keep(response, probe->keep);
    probe->close = net_client_close(probe->close);
}

static struct probe probe_of(int16_t key)
{
    return (struct probe){
        .call = {.api_key = key,
                 .version_max = 12,
                 .timeout_ms = 60000,
                 .build = build_default,
                 .done = probe_done}
    };
}

static struct net_client *open_to(struct rig *rig, struct net_client_options options)
{
    struct net_client *client;
    options.endpoint =
        (struct net_endpoint){VIEW("localhost"), rig->listener->bound[0].port, VIEW("PLAINTEXT")};
    assert_int_equal(net_client_open(rig->shard, &options, &client), 0);
    return client;
}

static enum net_call_status await(struct rig *rig, struct probe *probe)
{
    while (net_call_pending(&probe->call))
        shard_turn(rig->shard, INT64_MAX);
    return probe->last.status;
}

static enum net_call_status call(struct rig *rig, struct net_client *client, struct probe *probe)
{
    assert_int_equal(net_client_send(client, &probe->call), 0);
    return await(rig, probe);
}

static void negotiates_versions_and_then_idles(void **state)
{
    struct rig *rig = *state;
    struct net_client *client = open_to(rig, (struct net_client_options){0});
    struct probe probe = probe_of(12);
    assert_int_equal(call(rig, client, &probe), NET_CALL_OK);
    assert_int_equal(probe.last.version, 4);
    probe.call.version_min = 5;
    assert_int_equal(call(rig, client, &probe), NET_CALL_UNSUPPORTED_VERSION);
    assert_false(probe.last.sent);
    probe.call.version_min = probe.call.version_max = 1;
    assert_int_equal(call(rig, client, &probe), NET_CALL_OK);
    assert_int_equal(probe.last.version, 1);
    assert_int_equal(net_client_status(client).connects, 1);
    assert_true(wheel_next_ms(&rig->shard->clock) == INT64_MAX);
    net_client_close(client);
}

static void reconnects_after_cancel_and_timeout(void **state)
{
    struct rig *rig = *state;
    struct net_client *client = open_to(rig, (struct net_client_options){0});
    struct probe parked = probe_of(11), next = probe_of(12);
    assert_int_equal(net_client_send(client, &parked.call), 0);
    assert_int_equal(net_client_send(client, &next.call), 0);
    while (rig->parked_count == 0)
        shard_turn(rig->shard, INT64_MAX);
    net_call_cancel(&parked.call);
    assert_int_equal(await(rig, &next), NET_CALL_OK);
    assert_int_equal(parked.completed, 0);
    parked.call.timeout_ms = 30;
    assert_int_equal(call(rig, client, &parked), NET_CALL_TIMED_OUT);
    assert_non_null(strstr(net_client_status(client).last_error, "JoinGroup timed out"));
    assert_int_equal(call(rig, client, &next), NET_CALL_OK);
    net_client_close(client);
}

static void bounds_the_queue_and_closes_in_a_callback(void **state)
{
    struct rig *rig = *state;
    struct net_client *client =
        open_to(rig, (struct net_client_options){.calls_max = 3, .in_flight_max = 3});
    struct probe probes[4];
    for (int i = 0; i < 4; i++) {
        probes[i] = probe_of(12);
        assert_int_equal(net_client_send(client, &probes[i].call), i < 3 ? 0 : -ENOBUFS);
    }
    probes[1].close = client;
    (void)await(rig, &probes[2]);
    assert_int_equal(probes[0].completed + probes[1].completed, 2);
    assert_int_equal(probes[2].completed, 0);
}

static void keeps_a_large_response_and_enforces_the_limit(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(io_disk_open(rig->io, "/proc/self/exe", IO_OPEN_READ, &rig->file), 0);
    rig->file_part = 100000;
    struct net_client *client =
        open_to(rig, (struct net_client_options){.response_max_bytes = 250000});
    struct net_kept_response kept = {0};
    struct probe probe = probe_of(1);
    probe.keep = &kept;
    assert_int_equal(call(rig, client, &probe), NET_CALL_OK);
    probe.keep = NULL;
    rig->file_part = 130000;
    assert_int_equal(call(rig, client, &probe), NET_CALL_DISCONNECTED);
    assert_non_null(strstr(net_client_status(client).last_error, "invalid response size"));
    net_client_close(client);
    const struct fetch_response *response = kept.body;
    struct view records = response->responses.items[0].partitions.items[1].records;
    assert_int_equal(records.size, 100000);
    assert_memory_equal(records.data, "ELF", 3);
    net_response_release(&kept);
}

static void backs_off_and_retargets(void **state)
{
    struct rig *rig = *state;
    struct net_client *client = open_to(rig, (struct net_client_options){0});
    struct probe probe = probe_of(12);
    net_client_retarget(client, &(struct net_endpoint){0});
    int64_t start_ms = io_now_ms(rig->io);
    for (int i = 0; i < 3; i++)
        assert_int_equal(call(rig, client, &probe), NET_CALL_DISCONNECTED);
    assert_true(io_now_ms(rig->io) - start_ms >= 40 + 80);
    net_client_retarget(
        client,
        &(struct net_endpoint){VIEW("127.0.0.1"), rig->listener->bound[0].port, VIEW("PLAINTEXT")});
    assert_int_equal(call(rig, client, &probe), NET_CALL_OK);
    shard_disconnect(rig->shard);
    for (int i = 0; i < 2; i++)
        assert_int_equal(call(rig, client, &probe), NET_CALL_DISCONNECTED);
    assert_non_null(strstr(net_client_status(client).last_error, "refused"));
    net_client_close(client);
}

static void replication_continues_while_input_is_paused(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(io_disk_open(rig->io, "/proc/self/exe", IO_OPEN_READ, &rig->file), 0);
    rig->file_part = 10;
    rig->listener->inter_broker = true;
    shard_hold(rig->shard, true);
    struct net_client *client = open_to(rig, (struct net_client_options){0});
    struct probe replicate = probe_of(1), other = probe_of(0);
    assert_int_equal(call(rig, client, &replicate), NET_CALL_OK);
    assert_int_equal(net_client_send(client, &other.call), 0);
    turns(rig, 10);
    assert_int_equal(rig->handled, 1);
    shard_hold(rig->shard, false);
    while (rig->parked_count == 0 && net_call_pending(&other.call))
        turns(rig, 1);
    assert_int_equal(rig->parked_count, 1);
    answer(rig->parked[0]);
    assert_int_equal(await(rig, &other), NET_CALL_OK);
    net_client_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(negotiates_versions_and_then_idles),
        RIG_TEST(reconnects_after_cancel_and_timeout),
        RIG_TEST(bounds_the_queue_and_closes_in_a_callback),
        RIG_TEST(keeps_a_large_response_and_enforces_the_limit),
        RIG_TEST(backs_off_and_retargets),
        RIG_TEST(replication_continues_while_input_is_paused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
