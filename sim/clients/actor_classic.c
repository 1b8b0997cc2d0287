/* actor_classic.c - a group member that uses JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
 *
 * An eager member gives up its partitions before it joins. A cooperative one reports them, gives up
 * those that its next assignment lacks after a while, and then joins again. The leader assigns in
 * turn, but withholds a partition that another member reports. */
#include <stdio.h>

#include "gen/consumer_protocol_assignment.h"
#include "gen/consumer_protocol_subscription.h"
#include "gen/heartbeat_request.h"
#include "gen/heartbeat_response.h"
#include "gen/join_group_request.h"
#include "gen/join_group_response.h"
#include "gen/leave_group_request.h"
#include "gen/leave_group_response.h"
#include "gen/sync_group_request.h"
#include "gen/sync_group_response.h"
#include "sim/clients/member.h"

#define MEMBERS_MAX   32 /* Crashed members stay in the group until their sessions expire. */
#define MESSAGE_BYTES 256U
#define REJOIN_UNITS  20

/* Encode a message of the consumer protocol, after its version. */
static struct view encode(const struct wire_message *message,
                          const void *value,
                          uint8_t out[MESSAGE_BYTES])
{
    const struct wire_form *form = wire_form(message, 1);
    size_t size = wire_size(form, value) + 2;
    assert(size <= MESSAGE_BYTES);
    store_be16(out, 1);
    (void)wire_encode(form, value, out + 2, NULL, 0, NULL);
    return view_of(out, (uint32_t)size);
}

static uint32_t known_topics(const struct world *world)
{
    uint32_t count = 0;
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++)
        count += world->history.topics[t].known;
    return count;
}

/* Give up what a member must not take into a rebalance. Returns the number of topics it reports. */
static int32_t keep_partitions(struct member *member,
                               struct consumer_protocol_subscription_topic_partition *topics,
                               int32_t partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX])
{
    const struct history *history = &member->actor.world->history;
    const struct membership_seat *seat = member->seat;
    int32_t count = 0;
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        member->reported[log] = member->membership->cooperative && seat->owns[log] &&
                                member->target[log] && seat->wants[log / HISTORY_PARTITIONS_MAX];
    member_owns(member, member->reported);
    member->revoke_ms = 0;
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        struct consumer_protocol_subscription_topic_partition topic = {
            .topic = view_of_string(history->topics[t].name), .partitions.items = partitions[t]};
        for (int32_t p = 0; p < history->topics[t].partitions; p++)
            if (member->reported[history_log_of(t, p)]) partitions[t][topic.partitions.count++] = p;
        if (topic.partitions.count > 0) topics[count++] = topic;
    }
    return count;
}

static void join(struct member *member)
{
    const struct world *world = member->actor.world;
    struct view topics[HISTORY_TOPICS_MAX];
    uint8_t bytes[MESSAGE_BYTES];
    uint8_t user_data[4];
    struct consumer_protocol_subscription_topic_partition owned[HISTORY_TOPICS_MAX];
    int32_t partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX];
    int32_t owned_count = keep_partitions(member, owned, partitions);
    membership_joins(member->membership, member->index, actor_now_us(&member->actor));
    member->known_topics = known_topics(world);
    store_be32(user_data, member->rejoins);
    struct consumer_protocol_subscription subscription = {.topics.items = topics,
                                                          .user_data =
                                                              view_of(user_data, sizeof(user_data)),
                                                          .owned_partitions.items = owned,
                                                          .owned_partitions.count = owned_count};
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++)
        if (member->seat->wants[t])
            topics[subscription.topics.count++] = view_of_string(world->history.topics[t].name);
    struct join_group_request_join_group_request_protocol protocol = {
        .name = VIEW("roundrobin"),
        .metadata = encode(&wire_consumer_protocol_subscription, &subscription, bytes)};
    struct join_group_request request = {.group_id = view_of_string(member->membership->name),
                                         .session_timeout_ms = (int32_t)member->session_ms,
                                         .rebalance_timeout_ms = (int32_t)member->rebalance_ms,
                                         .member_id = view_of_string(member->seat->member_id),
                                         .group_instance_id = member_instance(member),
                                         .protocol_type = VIEW("consumer"),
                                         .protocols.items = &protocol,
                                         .protocols.count = 1,
                                         .reason = VIEW_NULL};
    member_send(member, (struct member_call){.api = API_JOIN_GROUP}, &request);
}

/* Bit t: the member subscribes to topic t. */
static uint32_t read_subscription(struct member *leader,
                                  struct view bytes,
                                  bool owns[HISTORY_LOGS_MAX])
{
    struct history *history = &leader->actor.world->history;
    struct consumer_protocol_subscription subscription;
    uint32_t topics = 0;
    if (!group_decode(&wire_consumer_protocol_subscription, actor_arena(&leader->actor), bytes,
                      &subscription)) {
        history_violation(history, "JoinGroup returns an invalid subscription");
        return 0;
    }
    for (int32_t i = 0; i < subscription.topics.count; i++) {
        int32_t log = history_find_log(history, subscription.topics.items[i], (struct uuid){0}, 0);
        if (log >= 0) topics |= 1U << (uint32_t)log / HISTORY_PARTITIONS_MAX;
    }
    for (int32_t i = 0; i < subscription.owned_partitions.count; i++) {
        const struct consumer_protocol_subscription_topic_partition *topic =
            &subscription.owned_partitions.items[i];
        (void)group_mark(leader->group, owns, topic->topic, (struct uuid){0},
                         topic->partitions.items, topic->partitions.count);
    }
    return topics;
}

/* Set each partition's owner, an index into the response's members, or -1. */
static void assign(struct member *leader,
                   const struct join_group_response *in,
                   int32_t owners[HISTORY_LOGS_MAX])
{
    const struct history *history = &leader->actor.world->history;
    uint32_t subscriptions[MEMBERS_MAX] = {0};
    bool owns[MEMBERS_MAX][HISTORY_LOGS_MAX] = {};
    uint32_t all = 0;
    int32_t next = 0;
    for (int32_t i = 0; i < in->members.count; i++)
        all |= subscriptions[i] = read_subscription(leader, in->members.items[i].metadata, owns[i]);
    memset(owners, -1, HISTORY_LOGS_MAX * sizeof(owners[0]));
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        if (!history->topics[t].known || (all & 1U << t) == 0) continue;
        for (int32_t p = 0; p < history->topics[t].partitions; p++) {
            while ((subscriptions[next % in->members.count] & 1U << t) == 0)
                next++;
            owners[history_log_of(t, p)] = next++ % in->members.count;
        }
    }
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        for (int32_t i = 0; i < in->members.count; i++)
            if (owns[i][log] && owners[log] != i) owners[log] = -1;
}

static struct view encode_assignment(const struct history *history,
                                     const int32_t owners[HISTORY_LOGS_MAX],
                                     int32_t owner,
                                     uint8_t out[MESSAGE_BYTES])
{
    struct consumer_protocol_assignment_topic_partition topics[HISTORY_TOPICS_MAX];
    int32_t partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX];
    struct consumer_protocol_assignment assignment = {.assigned_partitions.items = topics,
                                                      .user_data = VIEW_NULL};
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        struct consumer_protocol_assignment_topic_partition topic = {
            .topic = view_of_string(history->topics[t].name), .partitions.items = partitions[t]};
        for (int32_t p = 0; p < history->topics[t].partitions; p++)
            if (owners[history_log_of(t, p)] == owner) partitions[t][topic.partitions.count++] = p;
        if (topic.partitions.count > 0) topics[assignment.assigned_partitions.count++] = topic;
    }
    return encode(&wire_consumer_protocol_assignment, &assignment, out);
}

static void send_sync(struct member *member, const struct join_group_response *in)
{
    struct sync_group_request_sync_group_request_assignment assignments[MEMBERS_MAX];
    uint8_t bytes[MEMBERS_MAX][MESSAGE_BYTES];
    int32_t owners[HISTORY_LOGS_MAX];
    struct sync_group_request request = {.group_id = view_of_string(member->membership->name),
                                         .generation_id = in->generation_id,
                                         .member_id = view_of_string(member->seat->member_id),
                                         .group_instance_id = member_instance(member),
                                         .protocol_type = VIEW("consumer"),
                                         .protocol_name = VIEW("roundrobin"),
                                         .assignments.items = assignments,
                                         .assignments.count =
                                             in->skip_assignment ? 0 : in->members.count};
    assert(in->members.count <= MEMBERS_MAX);
    assign(member, in, owners);
    for (int32_t i = 0; i < request.assignments.count; i++)
        assignments[i] = (struct sync_group_request_sync_group_request_assignment){
            .member_id = in->members.items[i].member_id,
            .assignment = encode_assignment(&member->actor.world->history, owners, i, bytes[i])};
    member->state = MEMBER_SYNCING;
    member_send(member, (struct member_call){.api = API_SYNC_GROUP, .epoch = in->generation_id},
                &request);
}

static void send_heartbeat(struct member *member, const char *id, int32_t generation, bool zombie)
{
    struct heartbeat_request request = {.group_id = view_of_string(member->membership->name),
                                        .generation_id = generation,
                                        .member_id = view_of_string(id),
                                        .group_instance_id = member_instance(member)};
    member_send(member,
                (struct member_call){.api = API_HEARTBEAT, .epoch = generation, .zombie = zombie},
                &request);
}

static void heartbeat(struct member *member)
{
    int64_t now_ms = actor_now_ms(&member->actor);
    if (member->revoke_ms != 0 && now_ms >= member->revoke_ms) {
        member->state = MEMBER_JOINING;
        return;
    }
    if (now_ms < member->heartbeat_ms || member->call_count > 1) return;
    member->heartbeat_ms = now_ms + member->interval_ms;
    send_heartbeat(member, member->seat->member_id, member->seat->epoch, false);
}

static void zombie_heartbeat(struct member *member)
{
    send_heartbeat(member, member->zombie.member_id, member->zombie.epoch, true);
}

static void leave(struct member *member)
{
    struct leave_group_request_member_identity identity = {
        .member_id = view_of_string(member->seat->member_id),
        .group_instance_id = member_instance(member),
        .reason = VIEW_NULL};
    struct leave_group_request request = {.group_id = view_of_string(member->membership->name)};
    if (member->versions[API_LEAVE_GROUP] < 3) {
        request.member_id = identity.member_id;
    } else {
        request.members.items = &identity;
        request.members.count = 1;
    }
    member_send(member, (struct member_call){.api = API_LEAVE_GROUP}, &request);
}

static void resubscribe(struct member *member)
{
    member->state = MEMBER_JOINING;
}

/* ---- responses ------------------------------------------------------------------------------- */

static void on_error(struct member *member, const struct member_call *call, int16_t error)
{
    switch (error) {
    case KAFKA_REBALANCE_IN_PROGRESS: member->state = MEMBER_JOINING; break;
    case KAFKA_ILLEGAL_GENERATION:
        member_owns(member, NULL);
        member->seat->in = false;
        member->state = MEMBER_JOINING;
        break;
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_FENCED_INSTANCE_ID: member_removed(member, call, error); break;
    default: member_failed(member, error);
    }
}

static void on_join(struct member *member,
                    const struct member_call *call,
                    const struct join_group_response *in)
{
    struct membership_seat *seat = member->seat;
    member_note(member, call, in->error_code);
    if (in->error_code != KAFKA_NONE && in->error_code != KAFKA_MEMBER_ID_REQUIRED) {
        on_error(member, call, in->error_code);
        return;
    }
    if (in->member_id.size == 0 || in->member_id.size >= sizeof(seat->member_id))
        history_violation(&member->actor.world->history,
                          "JoinGroup returns a member id of %u bytes", in->member_id.size);
    (void)snprintf(seat->member_id, sizeof(seat->member_id), "%.*s", (int)in->member_id.size,
                   (const char *)in->member_id.data);
    member->actor.next_ms = 0;
    if (in->error_code != KAFKA_NONE) return;
    /* It may have expired, and a consumer group then takes it as a new member with the same id. */
    if (member->membership->cooperative &&
        actor_now_us(&member->actor) >= seat->good_us + (int64_t)seat->patience_ms * 1000)
        member_owns(member, NULL);
    /* The first join begins a session. Rejoining a stable group does not extend it, as in Kafka. */
    if (!seat->in && member->unanswered == 0) member_renew(member, call);
    if (!seat->in)
        membership_joined(member->membership, member->index, call->restarts, call->sent_us,
                          actor_now_us(&member->actor));
    send_sync(member, in);
}

static void take_assignment(struct member *member, const bool logs[HISTORY_LOGS_MAX])
{
    struct actor *actor = &member->actor;
    bool owned[HISTORY_LOGS_MAX];
    bool revokes = false;
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++) {
        member->target[log] = logs[log];
        owned[log] = logs[log] || member->seat->owns[log];
        revokes = revokes || (member->reported[log] && !logs[log]);
    }
    member_owns(member, owned);
    if (revokes)
        member->revoke_ms =
            actor_now_ms(actor) + 1 + chance_below(&actor->chance, group_unit_ms(actor->world));
}

static void on_sync(struct member *member,
                    const struct member_call *call,
                    const struct sync_group_response *in)
{
    struct world *world = member->actor.world;
    int64_t now_us = actor_now_us(&member->actor);
    bool logs[HISTORY_LOGS_MAX] = {false};
    member_note(member, call, in->error_code);
    if (in->error_code != KAFKA_NONE) {
        member->state = MEMBER_JOINING;
        on_error(member, call, in->error_code);
        return;
    }
    if (!group_read_assignment(member->group, actor_arena(&member->actor), in->assignment, logs))
        history_violation(&world->history, "SyncGroup returns an invalid assignment of %u bytes",
                          in->assignment.size);
    membership_in(member->membership, member->index, call->restarts);
    member->seat->epoch = call->epoch;
    member->state = MEMBER_IN;
    membership_generation(member->membership, call->epoch, call->sent_us, now_us);
    for (uint32_t i = 0; i < member->membership->seat_count; i++)
        if (i == member->index || !member->membership->mixed)
            commits_fence(&member->group->commits, i, call->epoch, now_us);
    take_assignment(member, logs);
    world->counts[COUNT_CLASSIC_ASSIGNMENTS]++;
}

/* A static leader that returns keeps the assignment if the coordinator has yet to learn of a topic.
 * One member then forces a rebalance; rarely, because that extends the sessions of dead members. */
static void rejoin_if_stuck(struct member *member)
{
    struct world *world = member->actor.world;
    int64_t now_ms = actor_now_ms(&member->actor);
    const struct membership_seat *first = member->membership->seats;
    while (!first->in)
        first++;
    if (!world->storm && first == member->seat && !membership_settled(member->membership)) {
        if (now_ms <= member->rejoin_ms) return;
        excuse(world, EXCUSE_STATIC_LEADER_ASSIGNMENT);
        member->rejoins++;
        member->state = MEMBER_JOINING;
    }
    member->rejoin_ms = now_ms + (int64_t)REJOIN_UNITS * group_unit_ms(world);
}

static void on_zombie_heartbeat(struct member *member,
                                const struct member_call *call,
                                int16_t error)
{
    struct world *world = member->actor.world;
    if ((error != KAFKA_NONE && error != KAFKA_REBALANCE_IN_PROGRESS) ||
        call->epoch != member->zombie.epoch)
        return;
    if (!membership_is_loaded(member->membership, call->sent_us))
        excuse(world, EXCUSE_LOADING_COORDINATOR);
    else if (!membership_is_final(member->membership, true, call->epoch, member->zombie.restarts))
        excuse(world, EXCUSE_CLASSIC_MEMBER_RETURNS);
    else
        history_violation(&world->history, "I15: %s: %s was removed, and its Heartbeat returns %s",
                          member->membership->name, member->zombie.member_id,
                          kafka_error_name(error));
}

static void on_heartbeat(struct member *member,
                         const struct member_call *call,
                         const struct heartbeat_response *in)
{
    member_note(member, call, in->error_code);
    member->actor.world->counts[COUNT_MEMBER_THROTTLES] += in->throttle_time_ms > 0;
    if (call->zombie) on_zombie_heartbeat(member, call, in->error_code);
    if (call->zombie || member->state != MEMBER_IN || member->seat->epoch != call->epoch) return;
    if (in->error_code != KAFKA_NONE) {
        on_error(member, call, in->error_code);
        return;
    }
    if (membership_is_loaded(member->membership, call->sent_us)) member_renew(member, call);
    rejoin_if_stuck(member);
    if (known_topics(member->actor.world) != member->known_topics) member->state = MEMBER_JOINING;
}

static void on_leave(struct member *member,
                     const struct member_call *call,
                     const struct leave_group_response *in)
{
    int16_t error = in->error_code;
    if (error == KAFKA_NONE && in->members.count > 0) error = in->members.items[0].error_code;
    member_note(member, call, error);
    if (error == KAFKA_NONE || error == KAFKA_UNKNOWN_MEMBER_ID ||
        error == KAFKA_FENCED_INSTANCE_ID)
        member_end(member, call);
    else
        member_failed(member, error);
}

static void on_response(struct member *member, const struct member_call *call, const void *response)
{
    if (call->api == API_JOIN_GROUP && member->state == MEMBER_JOINING)
        on_join(member, call, response);
    else if (call->api == API_SYNC_GROUP && member->state == MEMBER_SYNCING)
        on_sync(member, call, response);
    else if (call->api == API_HEARTBEAT)
        on_heartbeat(member, call, response);
    else if (call->api == API_LEAVE_GROUP)
        on_leave(member, call, response);
}

void actor_classic_add(struct group *group)
{
    static const struct member_protocol protocol = {join,  heartbeat,   zombie_heartbeat,
                                                    leave, resubscribe, on_response};
    static const struct {
        int16_t api, oldest, oldest_static, newest;
    } ranges[] = {
        {API_JOIN_GROUP,    1, 5, 9 },
        {API_SYNC_GROUP,    0, 3, 5 },
        {API_HEARTBEAT,     0, 3, 4 },
        {API_LEAVE_GROUP,   0, 3, 5 },
        {API_OFFSET_COMMIT, 2, 7, 10}
    };
    struct member *member = member_add(group, &protocol);
    bool is_static = member->seat->instance[0] != '\0';
    member->seat->classic = true;
    for (uint32_t i = 0; i < ARRAY_SIZE(ranges); i++)
        member->versions[ranges[i].api] =
            actor_version(&member->actor, is_static ? ranges[i].oldest_static : ranges[i].oldest,
                          ranges[i].newest);
}
