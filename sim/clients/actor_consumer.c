/* actor_consumer.c - a group member that uses ConsumerGroupHeartbeat (KIP-848).
 *
 * It sends all fields when it joins and after a lost connection, otherwise those that changed. It
 * takes new partitions at once, and gives up revoked ones after a while, sometimes too late. */
#include <stdio.h>

#include "gen/consumer_group_heartbeat_request.h"
#include "gen/consumer_group_heartbeat_response.h"
#include "sim/clients/member.h"

#define API API_CONSUMER_GROUP_HEARTBEAT

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_LEAVE_STATIC = -2 };

/* A heartbeat that changes nothing. */
static struct consumer_group_heartbeat_request plain_request(const struct member *member,
                                                             const char *id,
                                                             int32_t epoch)
{
    struct consumer_group_heartbeat_request request;
    wire_defaults(&wire_consumer_group_heartbeat_request, &request);
    request.group_id = view_of_string(member->membership->name);
    request.member_id = view_of_string(id);
    request.member_epoch = epoch;
    request.instance_id = member_instance(member);
    request.subscribed_topic_names.count = request.topic_partitions.count = -1;
    return request;
}

/* Returns the number of topics. */
static int32_t list_owned(const struct member *member,
                          struct consumer_group_heartbeat_request_topic_partitions *topics,
                          int32_t partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX])
{
    const struct history *history = &member->actor.world->history;
    int32_t count = 0;
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        struct consumer_group_heartbeat_request_topic_partitions topic = {
            .topic_id = history->topics[t].id, .partitions.items = partitions[t]};
        for (int32_t p = 0; p < history->topics[t].partitions; p++)
            if (member->seat->owns[history_log_of(t, p)])
                partitions[t][topic.partitions.count++] = p;
        if (topic.partitions.count > 0) topics[count++] = topic;
    }
    return count;
}

static void send_heartbeat(struct member *member, int32_t epoch)
{
    struct consumer_group_heartbeat_request request =
        plain_request(member, member->seat->member_id, epoch);
    struct consumer_group_heartbeat_request_topic_partitions topics[HISTORY_TOPICS_MAX];
    int32_t partitions[HISTORY_TOPICS_MAX][HISTORY_PARTITIONS_MAX];
    struct view names[HISTORY_TOPICS_MAX];
    if (member->send_all) request.rebalance_timeout_ms = (int32_t)member->rebalance_ms;
    if (member->send_all || member->send_topics) {
        request.subscribed_topic_names.items = names;
        request.subscribed_topic_names.count = 0;
        for (uint32_t t = 0; member->regex == NULL && t < HISTORY_TOPICS_MAX; t++)
            if (member->seat->wants[t])
                names[request.subscribed_topic_names.count++] =
                    view_of_string(member->actor.world->history.topics[t].name);
        if (member->regex != NULL) request.subscribed_topic_regex = view_of_string(member->regex);
    }
    if (member->send_all || member->send_owned) {
        request.topic_partitions.items = topics;
        request.topic_partitions.count =
            epoch == EPOCH_JOIN ? 0 : list_owned(member, topics, partitions);
    }
    member->send_all = member->send_topics = member->send_owned = false;
    member->heartbeat_ms = actor_now_ms(&member->actor) + member->interval_ms;
    member_send(member, (struct member_call){.api = API, .epoch = epoch}, &request);
}

static void join(struct member *member)
{
    struct membership_seat *seat = member->seat;
    if (seat->member_id[0] == '\0' && member->versions[API] >= 1)
        (void)snprintf(seat->member_id, sizeof(seat->member_id), "%s-%08x", member->actor.name,
                       (unsigned)chance_next(&member->actor.chance));
    membership_joins(member->membership, member->index, actor_now_us(&member->actor));
    member->send_all = true;
    send_heartbeat(member, EPOCH_JOIN);
}

static void heartbeat(struct member *member)
{
    int64_t now_ms = actor_now_ms(&member->actor);
    bool revokes = member->revoke_ms != 0 && now_ms >= member->revoke_ms;
    if (member->call_count > 0) return;
    if (revokes) {
        member->revoke_ms = 0;
        member->send_owned = true;
        member_owns(member, member->target);
    }
    if (now_ms >= member->heartbeat_ms || revokes || member->send_topics || member->send_all)
        send_heartbeat(member, member->seat->epoch);
}

static void zombie_heartbeat(struct member *member)
{
    int32_t epoch = member->zombie.epoch;
    struct consumer_group_heartbeat_request request =
        plain_request(member, member->zombie.member_id, epoch);
    if (epoch > 0)
        member_send(member, (struct member_call){.api = API, .epoch = epoch, .zombie = true},
                    &request);
}

static void leave(struct member *member)
{
    int32_t epoch = member->seat->instance[0] == '\0' ? EPOCH_LEAVE : EPOCH_LEAVE_STATIC;
    struct consumer_group_heartbeat_request request =
        plain_request(member, member->seat->member_id, epoch);
    member_send(member, (struct member_call){.api = API, .epoch = epoch}, &request);
}

/* A pattern for all data topics, for the first, or for none. It replaces `seat->wants`. */
static void choose_pattern(struct member *member)
{
    enum { ALL, ALL_AGAIN, FIRST, NONE, PATTERNS };
    static const char *const patterns[PATTERNS] = {"topic[0-9]*", "topic.*", "topic", "later-.*"};
    uint32_t pick = chance_below(&member->actor.chance, PATTERNS);
    member->regex = patterns[pick];
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++)
        member->seat->wants[t] = pick < FIRST ? world_is_data_topic(member->actor.world, t)
                                              : pick == FIRST && t == WORLD_DATA_TOPIC;
}

static void resubscribe(struct member *member)
{
    if (member->regex != NULL) choose_pattern(member);
    member->send_topics = true;
}

/* ---- responses ------------------------------------------------------------------------------- */

static void on_assignment(struct member *member,
                          const struct consumer_group_heartbeat_response_assignment *in)
{
    struct actor *actor = &member->actor;
    bool owned[HISTORY_LOGS_MAX];
    memset(member->target, 0, sizeof(member->target));
    for (int32_t i = 0; i < in->topic_partitions.count; i++) {
        const struct consumer_group_heartbeat_response_topic_partitions *topic =
            &in->topic_partitions.items[i];
        if (!group_mark(member->group, member->target, VIEW(""), topic->topic_id,
                        topic->partitions.items, topic->partitions.count))
            member->send_all = true; /* Which makes the coordinator repeat the assignment. */
    }
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        owned[log] = member->seat->owns[log] || member->target[log];
    member_owns(member, owned);
    actor->world->counts[COUNT_CONSUMER_ASSIGNMENTS]++;
    if (memcmp(owned, member->target, sizeof(owned)) == 0) {
        member->revoke_ms = 0;
        member->send_owned = true;
        return;
    }
    bool late = chance_percent(&actor->chance, 10);
    uint32_t longest_ms = late ? 2 * member->rebalance_ms : group_unit_ms(actor->world) / 2;
    member->revoke_ms = actor_now_ms(actor) + 1 + chance_below(&actor->chance, longest_ms);
}

static void on_success(struct member *member,
                       const struct member_call *call,
                       const struct consumer_group_heartbeat_response *in)
{
    struct history *history = &member->actor.world->history;
    struct membership_seat *seat = member->seat;
    int64_t now_us = actor_now_us(&member->actor);
    if (seat->member_id[0] == '\0')
        (void)snprintf(seat->member_id, sizeof(seat->member_id), "%.*s", (int)in->member_id.size,
                       (const char *)in->member_id.data);
    if (!view_is(in->member_id, seat->member_id))
        history_violation(history, "%s: %s gets the response of another member",
                          member->membership->name, seat->member_id);
    if (in->member_epoch < seat->epoch || in->member_epoch <= 0)
        history_violation(history, "%s: the epoch of %s fell from %d to %d",
                          member->membership->name, seat->member_id, seat->epoch, in->member_epoch);
    if (call->epoch == EPOCH_JOIN)
        membership_joined(member->membership, member->index, call->restarts, call->sent_us, now_us);
    member->membership->changes += seat->epoch != in->member_epoch;
    membership_in(member->membership, member->index, call->restarts);
    seat->epoch = in->member_epoch;
    commits_fence(&member->group->commits, member->index, seat->epoch, now_us);
    member->state = MEMBER_IN;
    /* The rebalance timeout runs from the first response that revokes, which may have been lost. */
    bool was_revoking = member->revoke_ms != 0;
    if (in->assignment != NULL) on_assignment(member, in->assignment);
    if (member->revoke_ms == 0 || (!was_revoking && member->unanswered == 0))
        member_renew(member, call);
    member->unanswered = 0;
}

static void on_error(struct member *member, const struct member_call *call, int16_t error)
{
    if (error == KAFKA_UNRELEASED_INSTANCE_ID)
        actor_pause(&member->actor, 300); /* Its predecessor is still in. */
    else if (error == KAFKA_GROUP_ID_NOT_FOUND && call->epoch == EPOCH_JOIN)
        history_violation(&member->actor.world->history,
                          "%s: %s gets a fatal error instead of converting the classic group",
                          member->membership->name, member->actor.name);
    else if (error != KAFKA_UNKNOWN_MEMBER_ID && error != KAFKA_FENCED_INSTANCE_ID &&
             error != KAFKA_FENCED_MEMBER_EPOCH && error != KAFKA_GROUP_ID_NOT_FOUND)
        member_failed(member, error);
    else if (call->epoch < 0)
        member_end(member, call);
    else if (error == KAFKA_FENCED_MEMBER_EPOCH && member->unanswered > 0)
        member_end(member, NULL); /* A response with a new epoch was lost. */
    else
        member_removed(member, call, error);
}

/* The error's message names the member that has the instance id. */
static bool is_refused_for_itself(const struct member *member,
                                  const struct consumer_group_heartbeat_response *in)
{
    char owner[sizeof(member->seat->member_id) + sizeof("owned by  member")];
    if (in->error_code != KAFKA_UNRELEASED_INSTANCE_ID) return false;
    int size = snprintf(owner, sizeof(owner), "owned by %s member", member->seat->member_id);
    return memmem(in->error_message.data, in->error_message.size, owner, (size_t)size) != NULL;
}

static void on_response(struct member *member, const struct member_call *call, const void *response)
{
    const struct consumer_group_heartbeat_response *in = response;
    member_note(member, call, in->error_code);
    member->actor.world->counts[COUNT_MEMBER_THROTTLES] += in->throttle_time_ms > 0;
    if (call->zombie && in->error_code == KAFKA_NONE && !member->membership->mixed)
        history_violation(&member->actor.world->history,
                          "I15: %s: %s was removed, and its heartbeat is accepted",
                          member->membership->name, member->zombie.member_id);
    if (is_refused_for_itself(member, in))
        history_violation(&member->actor.world->history, "I23: %s: %s may not repeat its join",
                          member->membership->name, member->seat->member_id);
    bool active = member->state == MEMBER_IN || member->state == MEMBER_JOINING;
    if (call->zombie || (call->epoch >= 0 && !active)) return;
    if (in->error_code != KAFKA_NONE)
        on_error(member, call, in->error_code);
    else if (call->epoch < 0)
        member_end(member, call);
    else if (call->epoch == EPOCH_JOIN && member->actor.world->storm &&
             chance_percent(&member->actor.chance, 10))
        member_discard(member); /* As if the response was lost. */
    else
        on_success(member, call, in);
}

void actor_consumer_add(struct group *group)
{
    static const struct member_protocol protocol = {join,  heartbeat,   zombie_heartbeat,
                                                    leave, resubscribe, on_response};
    struct member *member = member_add(group, &protocol);
    member->versions[API] = actor_version(&member->actor, 0, 1);
    member->versions[API_OFFSET_COMMIT] = actor_version(&member->actor, 9, 10);
    member->session_ms = GROUP_CONSUMER_SESSION_UNITS * group_unit_ms(group->world);
    member->seat->patience_ms = MIN(member->session_ms, member->rebalance_ms);
    if (member->versions[API] >= 1 && chance_percent(&member->actor.chance, 50))
        choose_pattern(member);
}
