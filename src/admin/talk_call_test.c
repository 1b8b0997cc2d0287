/* talk_call_test.c - the timing and the repeats of calls, against three scripted brokers and a
 * clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <errno.h>

#include "admin/offsets.h"
#include "admin/talk.h"
#include "admin/zookeeper_mode.h"
#include "base/bytes.h"
#include "gen/api/keys.h"
#include "gen/api_versions_response.h"
#include "gen/delete_topics_request.h"
#include "gen/find_coordinator_response.h"
#include "gen/list_groups_request.h"
#include "gen/list_offsets_response.h"
#include "sys/memory.h"
#include "text/frame.h"

#define BROKERS    3 /* A broker's id is also its port. */
#define TIMEOUT_MS 10000
#define END_OFFSET 20

static struct world {
    struct mem mem;
    struct arena arena;
    struct talk talk;
    int64_t now_ms;
    struct broker {
        bool frozen;
        int64_t delay_ms, byte_ms; /* Before a response, and after each of its bytes. */
        int losses;                /* How many responses other than ApiVersions are lost. */
    } brokers[BROKERS + 1];
    struct link {
        struct broker *broker;
        struct view response;
        int64_t due_ms;
        bool closed;
    } links[64];
    int link_count, open_count;
    int requests[API_KEY_END];
    int64_t metadata_ms; /* If not 0, the brokers use ZooKeeper, and list nothing until then. */
    uint8_t topic_id;    /* Of the topic "t". */
    bool recreates;      /* A client creates the topic again as soon as it is deleted. */
    int32_t
        successor; /* If not 0, it replaces broker 2 as leader and coordinator after a second. */
} world;

static int64_t now_ms(void *unused)
{
    return world.now_ms;
}

static int resolve(void *unused, const struct dial_host *host, struct dial_addresses *out)
{
    out->count = 1;
    out->items[0] = (struct dial_address){.size = host->port};
    return 0;
}

static int open_link(void *unused, const struct dial_address *address)
{
    assert_true(world.link_count < (int)ARRAY_SIZE(world.links));
    world.links[world.link_count].broker = &world.brokers[address->size];
    world.open_count++;
    return world.link_count++;
}

static int connect_result(void *unused, int socket)
{
    return 0;
}

static void close_link(void *unused, int socket)
{
    world.open_count--;
}

static struct view respond(const struct wire_api *api, struct view request)
{
    struct api_versions_response_api_version versions[API_KEY_END] = {0};
    struct metadata_response_metadata_response_broker brokers[BROKERS] = {0};
    topic_metadata topic = {.name = VIEW("t"), .topic_authorized_operations = INT32_MIN};
    int32_t leader = world.successor != 0 && world.now_ms > 1000 ? world.successor : 2;
    partition_metadata partition = {.leader_id = leader};
    struct list_offsets_response_list_offsets_partition_response end = {.offset = END_OFFSET};
    struct list_offsets_response_list_offsets_topic_response ends = {
        .name = topic.name, .partitions.items = &end, .partitions.count = 1};
    void *body = arena_get(&world.arena, api->response->size_bytes);
    wire_defaults(api->response, body);
    if (api->response == &wire_api_versions_response) {
        struct api_versions_response *out = body;
        out->api_keys.items = versions;
        for (int key = 0; key < API_KEY_END; key++)
            if (key != LEADER_AND_ISR_KEY || world.metadata_ms != 0)
                versions[out->api_keys.count++] = (struct api_versions_response_api_version){
                    .api_key = (int16_t)key, .max_version = 12};
    } else if (api->key == API_METADATA && world.now_ms >= world.metadata_ms) {
        struct metadata_response *out = body;
        out->brokers.items = brokers;
        for (int id = 1; id <= BROKERS; id++)
            brokers[out->brokers.count++] = (struct metadata_response_metadata_response_broker){
                .node_id = id, .host = VIEW("broker"), .port = id};
        memset(&topic.topic_id, world.topic_id, sizeof(topic.topic_id));
        topic.partitions.items = &partition;
        topic.partitions.count = 1;
        out->topics.items = &topic;
        out->topics.count = 1;
    } else if (api->key == API_FIND_COORDINATOR) {
        struct find_coordinator_response *out = body;
        out->node_id = out->port = leader;
        out->host = VIEW("broker");
    } else if (api->key == API_LIST_OFFSETS) {
        struct list_offsets_response *out = body;
        out->topics.items = &ends;
        out->topics.count = 1;
    }
    struct frame_kind kind = frame_kind_of(api->response, (int16_t)load_be16(request.data + 6));
    struct frame_header header = {.correlation_id = (int32_t)load_be32(request.data + 8)};
    return frame_encode(&kind, &header, body, &world.arena);
}

static ssize_t send_request(void *unused, int socket, struct view request)
{
    struct link *link = &world.links[socket];
    const struct wire_api *api = wire_api((int16_t)load_be16(request.data + 4));
    bool versions = api->response == &wire_api_versions_response;
    world.requests[api->key]++;
    if (api->key == API_DELETE_TOPICS && world.recreates) world.topic_id++;
    link->closed = !versions && link->broker->losses-- > 0;
    link->response = respond(api, request);
    link->due_ms = world.now_ms + (versions ? 0 : link->broker->delay_ms);
    return request.size;
}

static ssize_t receive_byte(void *unused, int socket, uint8_t *out, size_t size)
{
    struct link *link = &world.links[socket];
    if (link->closed) return 0;
    if (link->broker->frozen || link->response.size == 0 || world.now_ms < link->due_ms)
        return -EAGAIN;
    *out = link->response.data[0];
    link->response = view_of(link->response.data + 1, link->response.size - 1);
    link->due_ms = world.now_ms + link->broker->byte_ms;
    return 1;
}

static void advance_clock(void *unused, struct pollfd *sockets, uint32_t count, int64_t until_ms)
{
    for (uint32_t i = 0; i < count; i++)
        if (!world.links[sockets[i].fd].broker->frozen)
            until_ms = MIN(until_ms, world.links[sockets[i].fd].due_ms);
    assert_true(until_ms < INT64_MAX);
    world.now_ms = MAX(world.now_ms, until_ms);
}

static void ignore_message(struct talk *talk, enum talk_message kind, const char *text)
{
}

static int set_up(void **state)
{
    static struct client_transport transport;
    transport = client_transport_system;
    transport.now_ms = now_ms;
    transport.resolve = resolve;
    transport.connect = open_link;
    transport.connect_result = connect_result;
    transport.send = send_request;
    transport.receive = receive_byte;
    transport.close = close_link;
    transport.wait = advance_clock;
    world = (struct world){.now_ms = 1, .topic_id = 1};
    memory_init(&world.mem, 0);
    arena_init(&world.arena, &world.mem, 0);
    talk_init(&world.talk, &world.mem, ignore_message, TIMEOUT_MS);
    world.talk.transport = &transport;
    world.talk.config.bootstrap = "broker:1";
    return talk_connect(&world.talk, false);
}

static int tear_down(void **state)
{
    talk_close(&world.talk);
    arena_free(&world.arena);
    return world.mem.used_bytes != 0 || world.open_count != 0;
}

static const struct list_groups_request all_groups;
static const struct talk_question list_groups = {&wire_list_groups_request, &all_groups, 5, NULL};

static void test_frozen_brokers_time_out_together_and_once(void **state)
{
    world.brokers[1].frozen = world.brokers[2].frozen = true;
    for (int i = 0; i < 2; i++) {
        const struct talk_call *calls = talk_try_all(&world.talk, &list_groups);
        assert_string_equal(calls[0].problem, "broker 1 at broker:1: the server timed out");
        assert_int_equal(calls[1].state, TALK_UNSENT);
        assert_int_equal(calls[2].state, TALK_RESPONDED);
        assert_int_equal(world.now_ms, 1 + TIMEOUT_MS / 2);
        assert_int_equal(talk_left_ms(&world.talk), TIMEOUT_MS / 2);
    }
}

static void test_a_frozen_bootstrap_server_is_left(void **state)
{
    world.brokers[1].frozen = true;
    assert_true(talk_renew(&world.talk));
    assert_int_equal(world.talk.boot_host.port, 2);
}

static void test_a_frozen_coordinator_is_looked_up_again(void **state)
{
    world.brokers[2].frozen = true;
    world.successor = 3;
    assert_non_null(talk_try(&world.talk, TALK_GROUP(VIEW("g")), &list_groups));
}

static void test_a_leader_that_freezes_while_connected_is_looked_up_again(void **state)
{
    assert_non_null(talk_try(&world.talk, TALK_LEADER(VIEW("t"), 0), &list_groups));
    world.brokers[2].frozen = true;
    world.successor = 3;
    assert_non_null(talk_try(&world.talk, TALK_LEADER(VIEW("t"), 0), &list_groups));
}

static void test_a_frozen_coordinator_leaves_time_for_other_calls(void **state)
{
    world.brokers[2].frozen = true;
    assert_null(talk_try(&world.talk, TALK_GROUP(VIEW("g")), &list_groups));
    assert_non_null(strstr(world.talk.problem, "broker 2 at broker:2: the server timed out"));
    assert_in_range(talk_left_ms(&world.talk), TIMEOUT_MS / 2 - 100, TIMEOUT_MS / 2);
}

static void test_offsets_come_from_the_successor_of_a_frozen_leader(void **state)
{
    struct offset_row row = {.topic = VIEW("t")};
    struct offset_rows rows = {.items = &row, .count = 1};
    world.brokers[2].frozen = true;
    world.successor = 3;
    assert_true(offsets_list(&world.talk, &rows, OFFSETS_END));
    assert_int_equal(row.error, KAFKA_NONE);
    assert_int_equal(row.end, END_OFFSET);
}

static void test_a_long_poll_delays_no_other_channel(void **state)
{
    struct talk_call held = {TALK_BROKER(2), list_groups, .timeout_ms = 100, .long_poll_ms = 60000,
                             .channel = 1};
    struct talk_call quick = {TALK_BROKER(2), .question = list_groups};
    world.brokers[2].delay_ms = held.long_poll_ms;
    talk_start(&world.talk, &held);
    talk_flush(&world.talk, &held);
    world.brokers[2].delay_ms = 7;
    talk_start(&world.talk, &quick);
    talk_wait(&world.talk, INT64_MAX);
    assert_int_equal(world.now_ms, 1 + 7);
    assert_non_null(quick.response);
    assert_non_null(talk_finish(&world.talk, &held));
}

static void test_only_silence_ends_a_call_with_its_own_timeout(void **state)
{
    struct talk_call call = {TALK_BROKER(2), list_groups, .timeout_ms = 100};
    world.brokers[2].byte_ms = 99;
    assert_non_null(talk_try_call(&world.talk, &call));
    world.brokers[2].byte_ms = 101;
    assert_null(talk_try_call(&world.talk, &call));
    assert_int_equal(call.state, TALK_LOST);
    assert_int_equal(talk_left_ms(&world.talk), TIMEOUT_MS);
}

static void test_reads_are_repeated_within_the_budget(void **state)
{
    world.brokers[2].losses = 8;
    assert_non_null(talk_try(&world.talk, TALK_BROKER(2), &list_groups));
    for (int id = 1; id <= BROKERS; id++)
        world.brokers[id].losses = INT32_MAX;
    assert_null(talk_try(&world.talk, TALK_ANY, &list_groups));
    assert_in_range(world.now_ms, TIMEOUT_MS - 500, TIMEOUT_MS);
}

static void test_a_lost_deletion_is_checked_and_never_repeated(void **state)
{
    struct view name = VIEW("t");
    struct delete_topics_request request = {.topic_names.items = &name, .topic_names.count = 1};
    struct talk_question question = {&wire_delete_topics_request, &request, 5, NULL};
    world.brokers[1].losses = 1;
    assert_null(talk_try(&world.talk, TALK_ANY, &question));
    assert_non_null(strstr(world.talk.problem, "may or may not"));
    assert_int_equal(world.requests[API_DELETE_TOPICS], 1);
    world.brokers[1].losses = 1;
    world.recreates = true;
    assert_non_null(talk_require(&world.talk, TALK_ANY, NULL, &question));
    assert_int_equal(world.requests[API_DELETE_TOPICS], 2);
}

static void test_a_cancelled_call_leaves_no_response_behind(void **state)
{
    struct talk_call call = {TALK_BROKER(2), .question = list_groups};
    world.brokers[2].delay_ms = 5;
    talk_start(&world.talk, &call);
    talk_flush(&world.talk, &call);
    talk_cancel(&world.talk, &call);
    assert_non_null(talk_try_call(&world.talk, &call));
    assert_int_equal(talk_broker_connections(&world.talk, 2), 2);
}

static int connect_again(void)
{
    const struct client_transport *transport = world.talk.transport;
    talk_close(&world.talk);
    talk_init(&world.talk, &world.mem, ignore_message, TIMEOUT_MS);
    world.talk.transport = transport;
    world.talk.config.bootstrap = "broker:1";
    return talk_connect(&world.talk, false);
}

static void test_a_broker_without_metadata_is_no_empty_cluster(void **state)
{
    world.metadata_ms = TIMEOUT_MS + TIMEOUT_MS / 2;
    assert_int_equal(connect_again(), TALK_FAILED);
    assert_int_equal(connect_again(), TALK_OK);
    assert_int_equal(world.talk.metadata->topics.count, 1);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_frozen_brokers_time_out_together_and_once),
        CASE(test_a_frozen_bootstrap_server_is_left),
        CASE(test_a_frozen_coordinator_is_looked_up_again),
        CASE(test_a_leader_that_freezes_while_connected_is_looked_up_again),
        CASE(test_a_frozen_coordinator_leaves_time_for_other_calls),
        CASE(test_offsets_come_from_the_successor_of_a_frozen_leader),
        CASE(test_a_long_poll_delays_no_other_channel),
        CASE(test_only_silence_ends_a_call_with_its_own_timeout),
        CASE(test_reads_are_repeated_within_the_budget),
        CASE(test_a_lost_deletion_is_checked_and_never_repeated),
        CASE(test_a_cancelled_call_leaves_no_response_behind),
        CASE(test_a_broker_without_metadata_is_no_empty_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
