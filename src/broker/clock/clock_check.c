/* clock_check.c - see clock_check.h. */
#include "broker/clock/clock_check.h"

#include <errno.h>
#include <stdlib.h>

#include "base/reader.h"
#include "broker/controller/channel.h"
#include "broker/shard/rpc.h"
#include "core/raft/quorum.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/describe_quorum_request.h"
#include "gen/describe_quorum_response.h"
#include "gen/problems.h"
#include "gen/tags/wall_clock.h"
#include "log/retention/expiry_clock.h"

#define RETRY_MS              1000 /* While no node has responded, or none agrees. */
#define ALONE_MS              1000
#define PENDING_MS            10000 /* Other brokers may be starting too. */
#define CONTROLLER_TIMEOUT_MS 2000

#define API_VERSIONS_KEY 18
#define ASKED_CONTROLLER INT64_MAX

/* What a round has found so far. The greatest counts. */
enum finding {
    FOUND_NOBODY,
    FOUND_NO_CLOCK, /* A node has responded without its clock. */
    FOUND_FAILURE,  /* A node has not responded. */
    FOUND_DIFFERENCE,
    FOUND_AGREEMENT,
};

struct clock_check {
    int64_t alone_until_ms; /* There is no other node to ask; when to look for new voters. */
    struct node *node;
    bool in_flight;
    int64_t asked; /* In this round: -1, the id of the last broker, or ASKED_CONTROLLER. */
    int64_t asked_wall_ms;
    enum finding finding;
    int64_t next_ms; /* Monotonic: when the next round starts, unless the clock jumps. */
    int64_t
        wall_offset_ms; /* The wall clock minus the monotonic one, at the end of the last round. */
    int64_t pending_end_ms; /* Monotonic. 0: before the first turn. */
    bool only_broker;       /* At the last turn. */
    struct clock_difference found, difference;

    struct rpc_call broker_call;
    struct api_versions_request versions;
    struct controller_call controller_call;
    struct describe_quorum_request_partition_data partition;
    struct describe_quorum_request_topic_data topic;
    struct describe_quorum_request quorum;
    struct describe_quorum_response described;
    struct arena arena;
};

static int64_t wall_offset_ms(const struct node *node)
{
    return io_wall_ms(node->io) - io_now_ms(node->io);
}

static void publish(struct node *node, struct expiry_clock clock)
{
    bool was_pending = expiry_clock_get(node->logs).source == EXPIRY_CLOCK_PENDING;
    expiry_clock_set(node->logs, clock);
    for (uint32_t i = 0; was_pending && i < node->count; i++)
        io_wake(node->process->peers[i]->io);
}

/* ---- responses ------------------------------------------------------------------------------- */

static void note(struct clock_check *check, enum finding finding)
{
    check->finding = MAX(check->finding, finding);
}

/* The other node has read its clock between the request and the response. With one wrong clock, the
 * earlier of the two is not ahead. */
static void compare(struct clock_check *check, int32_t node_id, int64_t other_wall_ms)
{
    struct node *node = check->node;
    int64_t wall_ms = io_wall_ms(node->io);
    if (other_wall_ms < 0 || other_wall_ms > INT64_MAX / 2) {
        note(check, FOUND_NO_CLOCK);
        return;
    }
    struct expiry_clock clock = {EXPIRY_CLOCK_PEER,
                                 MIN(wall_ms, other_wall_ms) - io_now_ms(node->io)};
    struct expiry_clock before = expiry_clock_get(node->logs);
    if (llabs(wall_ms - other_wall_ms) <= EXPIRY_CLOCK_TOLERANCE_MS) {
        clock.offset_ms = wall_offset_ms(node);
        note(check, FOUND_AGREEMENT);
    } else if (wall_ms - check->asked_wall_ms > EXPIRY_CLOCK_TOLERANCE_MS / 2) {
        note(check, FOUND_FAILURE); /* The delay may be the difference. */
        return;
    } else {
        if (before.source == EXPIRY_CLOCK_PEER)
            clock.offset_ms = MAX(clock.offset_ms, before.offset_ms);
        check->found = (struct clock_difference){node_id, wall_ms - other_wall_ms};
        note(check, FOUND_DIFFERENCE);
    }
    publish(node, clock);
}

static void broker_responded(struct rpc_call *call, enum kafka_error error, const void *body)
{
    struct clock_check *check = container_of(call, struct clock_check, broker_call);
    const struct api_versions_response *response = body;
    int64_t wall_ms;
    check->in_flight = false;
    if (error == KAFKA_NETWORK_EXCEPTION)
        note(check, FOUND_FAILURE);
    else if (response == NULL || !wall_clock_read(response->tags, &wall_ms))
        note(check, FOUND_NO_CLOCK);
    else
        compare(check, (int32_t)check->asked, wall_ms);
}

static void controller_responded(struct controller_call *call, int16_t error)
{
    struct clock_check *check = container_of(call, struct clock_check, controller_call);
    const struct describe_quorum_response *response = &check->described;
    check->in_flight = false;
    if (error == KAFKA_NONE) error = response->error_code;
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED || error == KAFKA_UNSUPPORTED_VERSION) {
        note(check, FOUND_NO_CLOCK);
        return;
    }
    if (error == KAFKA_NONE && response->topics.count == 1 &&
        response->topics.items->partitions.count == 1) {
        const struct describe_quorum_response_partition_data *quorum =
            response->topics.items->partitions.items;
        for (int32_t i = 0; i < quorum->current_voters.count; i++) {
            const struct describe_quorum_response_replica_state *voter =
                &quorum->current_voters.items[i];
            if (voter->replica_id != quorum->leader_id ||
                voter->replica_id == check->node->options.node_id)
                continue;
            compare(check, voter->replica_id, voter->last_fetch_timestamp);
            return;
        }
    }
    note(check, FOUND_FAILURE);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* The unfenced other broker with the lowest id above `after`, or -1. */
static int32_t next_broker(const struct node *node, int64_t after)
{
    int32_t next = -1;
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        if (broker->fenced || broker->id == node->options.node_id || broker->id <= after) continue;
        if (next < 0 || broker->id < next) next = broker->id;
    }
    return next;
}

static void ask_broker(struct clock_check *check, int32_t id)
{
    static const struct rpc_type type = {
        .api_key = API_VERSIONS_KEY, .version_min = 3, .version_max = 3};
    wire_defaults(&wire_api_versions_request, &check->versions);
    check->versions.client_software_name = VIEW("dohle");
    check->versions.client_software_version = VIEW("1");
    check->versions.tags = WALL_CLOCK_REQUEST;
    check->broker_call =
        (struct rpc_call){.type = &type, .request = &check->versions, .done = broker_responded};
    check->asked = id;
    check->in_flight = rpc_send(check->node, (struct rpc_target){id, 0}, &check->broker_call);
    if (!check->in_flight) note(check, FOUND_FAILURE);
}

static void ask_controller(struct clock_check *check)
{
    check->asked = ASKED_CONTROLLER;
    if (controller_leader(check->node) == check->node->options.node_id) return;
    check->topic = (struct describe_quorum_request_topic_data){
        .topic_name = VIEW(QUORUM_TOPIC), .partitions = {&check->partition, 1}
    };
    check->quorum = (struct describe_quorum_request){
        .topics = {&check->topic, 1}
    };
    wire_defaults(&wire_describe_quorum_response, &check->described);
    arena_reset(&check->arena);
    check->controller_call = (struct controller_call){
        .api_key = API_DESCRIBE_QUORUM,
        .version = 1,
        .in = &check->quorum,
        .out = &check->described,
        .arena = &check->arena,
        .arrived_ms = io_now_ms(check->node->io),
        .timeout_ms = CONTROLLER_TIMEOUT_MS,
        .done = controller_responded,
    };
    check->in_flight = true;
    controller_submit(check->node, &check->controller_call);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void set_difference(struct clock_check *check, struct clock_difference difference)
{
    const struct node *node = check->node;
    if (difference.node_id >= 0 && check->difference.node_id < 0)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "the clock is %lld s %s that of node %d, and no other node confirms it; records expire by the earlier time" SEE_CLOCK_DIFFERS,
            llabs(difference.ahead_ms) / 1000, difference.ahead_ms > 0 ? "ahead of" : "behind",
            difference.node_id);
    if (difference.node_id < 0 && check->difference.node_id >= 0)
        say(node->say, SAY_INFO, SAY_IN_BROKER, "the clock no longer differs from other nodes'");
    check->difference = difference;
}

static void end_round(struct clock_check *check)
{
    struct node *node = check->node;
    int64_t now_ms = io_now_ms(node->io);
    bool alone = check->finding == FOUND_NOBODY && image_count(node->image, IMAGE_BROKER) <= 1;
    if (check->finding == FOUND_DIFFERENCE) set_difference(check, check->found);
    if (check->finding != FOUND_AGREEMENT && check->finding != FOUND_NO_CLOCK)
        check->next_ms = MIN(check->next_ms, now_ms + RETRY_MS);
    if (check->finding == FOUND_NO_CLOCK || alone)
        publish(node, (struct expiry_clock){.source = EXPIRY_CLOCK_OWN});
    if (check->finding == FOUND_NO_CLOCK || alone || check->finding == FOUND_AGREEMENT)
        set_difference(check, (struct clock_difference){.node_id = -1});
    check->wall_offset_ms = wall_offset_ms(node);
    check->asked = -1;
    check->finding = FOUND_NOBODY;
}

/* Sends the next request, or ends the round. */
static void continue_round(struct clock_check *check)
{
    if (check->asked < 0) check->next_ms = INT64_MAX;
    check->asked_wall_ms = io_wall_ms(check->node->io);
    while (!check->in_flight && check->finding != FOUND_AGREEMENT &&
           check->asked != ASKED_CONTROLLER) {
        int32_t broker = next_broker(check->node, check->asked);
        if (broker >= 0)
            ask_broker(check, broker);
        else
            ask_controller(check);
    }
    if (!check->in_flight) end_round(check);
}

static bool is_due(const struct clock_check *check)
{
    const struct node *node = check->node;
    return check->asked >= 0 || io_now_ms(node->io) >= check->next_ms ||
           llabs(wall_offset_ms(node) - check->wall_offset_ms) > EXPIRY_CLOCK_TOLERANCE_MS / 2;
}

int64_t clock_check_turn(struct node *node)
{
    struct clock_check *check = node->process->clock_check;
    if (check == NULL || process_closing(node->process)) return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms < check->alone_until_ms) return INT64_MAX;
    /* A broker that was alone stops trusting its clock before the second one has responded. */
    bool only_broker = image_count(node->image, IMAGE_BROKER) <= 1;
    bool joined = check->only_broker && !only_broker &&
                  expiry_clock_get(node->logs).source == EXPIRY_CLOCK_OWN;
    check->only_broker = only_broker;
    if (check->pending_end_ms == 0 || joined) {
        check->pending_end_ms = now_ms + PENDING_MS;
        publish(node, (struct expiry_clock){.source = EXPIRY_CLOCK_PENDING});
    }
    bool uses_own = expiry_clock_get(node->logs).source == EXPIRY_CLOCK_OWN;
    if (uses_own && check->difference.node_id < 0 && channel_standalone(node)) {
        check->alone_until_ms = now_ms + ALONE_MS;
        return INT64_MAX;
    }
    if (!check->in_flight && is_due(check)) continue_round(check);
    int64_t next_ms = check->in_flight ? INT64_MAX : check->next_ms;
    if (expiry_clock_get(node->logs).source != EXPIRY_CLOCK_PENDING) return next_ms;
    if (now_ms < check->pending_end_ms) return MIN(next_ms, check->pending_end_ms);
    publish(node, (struct expiry_clock){.source = EXPIRY_CLOCK_RECORDS});
    return next_ms;
}

void clock_check_follow(struct node *node, const struct image_change *change)
{
    if (node->index != 0 || change->kind != IMAGE_BROKER || node->process->clock_check == NULL)
        return;
    node->process->clock_check->alone_until_ms = 0;
    /* The broker may be the first that tells its clock. */
    if (expiry_clock_get(node->logs).source != EXPIRY_CLOCK_PEER)
        node->process->clock_check->next_ms = 0;
}

struct clock_difference clock_check_difference(const struct node *node)
{
    const struct clock_check *check = node->process->clock_check;
    return check != NULL ? check->difference : (struct clock_difference){.node_id = -1};
}

struct view clock_check_response_tags(struct request *request, struct view request_tags)
{
    if (!wall_clock_request_present(request_tags)) return VIEW_EMPTY;
    struct view tags = wall_clock_encode(&request->arena, io_wall_ms(request->shard->io));
    return tags.null ? VIEW_EMPTY : tags;
}

int clock_check_open(struct node *node)
{
    struct clock_check *check = mem_get(node->mem, sizeof(*check));
    if (check == NULL) return -ENOMEM;
    check->node = node;
    check->asked = check->difference.node_id = -1;
    arena_init(&check->arena, node->mem, 0);
    node->process->clock_check = check;
    return 0;
}

void clock_check_close(struct node *node)
{
    struct clock_check *check = node->process->clock_check;
    if (check == NULL) return;
    assert(!check->in_flight);
    arena_free(&check->arena);
    node->process->clock_check = mem_put(node->mem, check, sizeof(*check));
}
