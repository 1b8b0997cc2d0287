/* member.c - see member.h. */
#include "sim/clients/member.h"

#include <stdio.h>

#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/offset_fetch_request.h"
#include "gen/offset_fetch_response.h"

#define THROTTLE_MAX_US 1000000 /* Of a request_percentage quota. */

static struct member *member_of(struct actor *actor)
{
    return container_of(actor, struct member, actor);
}

/* A random time of up to `percent` of the group's time unit. */
static uint32_t random_ms(struct member *member, uint32_t percent)
{
    return chance_below(&member->actor.chance, group_unit_ms(member->actor.world) * percent / 100);
}

/* A waiting request postpones the member's timeout if the connection is known to be the member's,
 * or if it is a heartbeat that no throttle holds (src/net/mechanics.md). */
static int64_t possible_delay_us(const struct member *member, int16_t api)
{
    if (member->identified) return 0;
    if (api == API_OFFSET_COMMIT && member->call_count > 0)
        return member->actor.timeout_ms * 1000LL;
    return member->membership->limited ? THROTTLE_MAX_US : 0;
}

void member_send(struct member *member, struct member_call call, const void *request)
{
    struct actor *actor = &member->actor;
    int32_t node_id = actor->coordinators[ACTOR_GROUP];
    assert(member->call_count < WIRE_LINK_WAITS_MAX);
    call.deposed = !group_check_coordinator(member->group, node_id);
    call.delay_us = possible_delay_us(member, call.api);
    call.sent_us = actor_now_us(actor);
    call.restarts = actor->world->history.restarts;
    member->calls[member->call_count++] = call;
    world_trace(actor->world, "%s: %s in %s, epoch %d%s%s", actor->name, member->seat->member_id,
                member->membership->name, call.epoch, call.zombie ? ", as a zombie" : "",
                call.deposed ? ", to a deposed coordinator" : "");
    actor_send(actor, node_id, call.api, member->versions[call.api], request);
}

void member_note(struct member *member, const struct member_call *call, int16_t error)
{
    /* A coordinator that is still loading accepts every Heartbeat, and answers SyncGroup with
     * REBALANCE_IN_PROGRESS. */
    bool loaded = (error == KAFKA_NONE && call->api != API_HEARTBEAT) ||
                  error == KAFKA_ILLEGAL_GENERATION || error == KAFKA_UNKNOWN_MEMBER_ID ||
                  (error == KAFKA_REBALANCE_IN_PROGRESS && call->api != API_SYNC_GROUP) ||
                  error == KAFKA_MEMBER_ID_REQUIRED || error == KAFKA_FENCED_INSTANCE_ID;
    if (loaded) membership_loaded(member->membership, call->sent_us, actor_now_us(&member->actor));
    if (error == KAFKA_NONE) member->actor.backoff_ms = 0;
    world_trace(member->actor.world, "%s: %s returns %s", member->actor.name,
                wire_api(call->api)->name, kafka_error_name(error));
}

void member_renew(struct member *member, const struct member_call *call)
{
    member->identified = true;
    member->seat->restarts = call->restarts;
    membership_renew(member->membership, member->index, call->sent_us,
                     actor_now_us(&member->actor));
}

void member_owns(struct member *member, const bool *logs)
{
    static const bool none[HISTORY_LOGS_MAX];
    membership_owns(member->membership, member->index, logs == NULL ? none : logs,
                    actor_now_us(&member->actor));
}

void member_end(struct member *member, const struct member_call *call)
{
    struct membership_seat *seat = member->seat;
    if (call != NULL && seat->member_id[0] != '\0' && chance_percent(&member->actor.chance, 50)) {
        memcpy(member->zombie.member_id, seat->member_id, sizeof(seat->member_id));
        member->zombie.epoch = seat->epoch;
        member->zombie.restarts = call->restarts;
        member->zombie.heartbeats = 1 + chance_below(&member->actor.chance, 3);
    }
    if (call != NULL)
        commits_fence(&member->group->commits, member->index, INT32_MAX,
                      actor_now_us(&member->actor));
    membership_out(member->membership, member->index);
    seat->member_id[0] = '\0';
    member->state = MEMBER_OUT;
    member->unanswered = 0;
    member->revoke_ms = 0;
}

void member_removed(struct member *member, const struct member_call *call, int16_t error)
{
    member->actor.world->counts[COUNT_MEMBER_REMOVALS]++;
    membership_removed(member->membership, member->index, call->sent_us + call->delay_us, error);
    member_end(member, call);
    actor_pause(&member->actor, 300);
}

void member_failed(struct member *member, int16_t error)
{
    /* A write that the coordinator could not replicate in time may still be committed. */
    member->unanswered += !world_is_single(member->actor.world);
    (void)actor_succeeded(&member->actor, error);
    actor_disconnect(&member->actor);
}

void member_discard(struct member *member)
{
    member->unanswered += !world_is_single(member->actor.world);
    actor_discard(&member->actor);
    actor_disconnect(&member->actor);
}

/* ---- offsets --------------------------------------------------------------------------------- */

static void send_commit(struct member *member)
{
    const struct history *history = &member->actor.world->history;
    struct offset_commit_request_offset_commit_request_topic topics[HISTORY_TOPICS_MAX];
    struct offset_commit_request_offset_commit_request_partition partitions[HISTORY_LOGS_MAX];
    struct member_call call = {.api = API_OFFSET_COMMIT, .epoch = member->seat->epoch};
    struct offset_commit_request request = {.group_id = view_of_string(member->membership->name),
                                            .generation_id_or_member_epoch = call.epoch,
                                            .member_id = view_of_string(member->seat->member_id),
                                            .group_instance_id = member_instance(member),
                                            .retention_time_ms = -1,
                                            .topics.items = topics};
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++) {
        struct offset_commit_request_offset_commit_request_topic topic = {
            .name = view_of_string(history->topics[t].name),
            .topic_id = history->topics[t].id,
            .partitions.items = &partitions[history_log_of(t, 0)]};
        for (int32_t p = 0; history->topics[t].known && p < history->topics[t].partitions; p++) {
            uint32_t log = history_log_of(t, p);
            if (!member->seat->owns[log]) continue;
            int64_t offset = commits_make(&member->group->commits, log, member->index, call.epoch,
                                          actor_now_us(&member->actor));
            if (offset < 0) continue;
            call.offsets[log] = offset;
            topic.partitions.items[topic.partitions.count++] =
                (struct offset_commit_request_offset_commit_request_partition){
                    .partition_index = p, .committed_offset = offset, .committed_leader_epoch = -1};
        }
        if (topic.partitions.count > 0) topics[request.topics.count++] = topic;
    }
    if (request.topics.count > 0) member_send(member, call, &request);
}

/* Returns the first error of a partition. */
static int16_t record_commit(struct member *member,
                             const struct member_call *call,
                             const struct offset_commit_response *in)
{
    struct world *world = member->actor.world;
    int16_t first = KAFKA_NONE;
    int32_t missing = 0;
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        missing += call->offsets[log] != 0;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const struct offset_commit_response_offset_commit_response_topic *topic =
            &in->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int16_t error = topic->partitions.items[p].error_code;
            int32_t log = history_find_log(&world->history, topic->name, topic->topic_id,
                                           topic->partitions.items[p].partition_index);
            if (log < 0) continue;
            commits_answered(&member->group->commits, (uint32_t)log, call->offsets[log], error,
                             actor_now_us(&member->actor));
            world->counts[COUNT_MEMBER_COMMITS] += error == KAFKA_NONE;
            missing--;
            if (first == KAFKA_NONE) first = error;
        }
    }
    if (missing != 0)
        history_violation(&world->history, "OffsetCommit lacks %d partitions", missing);
    return first;
}

static void on_commit(struct member *member, const struct member_call *call, int16_t error)
{
    member_note(member, call, error);
    switch (error) {
    case KAFKA_NONE:
    case KAFKA_REBALANCE_IN_PROGRESS:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_STALE_MEMBER_EPOCH: break; /* The next heartbeat says more. */
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_FENCED_INSTANCE_ID:
        if (member->seat->epoch == call->epoch && member->state == MEMBER_IN)
            member_removed(member, call, error);
        break;
    default: member_failed(member, error);
    }
}

/* For all topics. Versions from 8 on use `groups`, earlier ones the fields before it. */
static void send_offset_fetch(struct member *member)
{
    struct offset_fetch_request_offset_fetch_request_group group = {
        .group_id = view_of_string(member->membership->name),
        .member_id = VIEW_NULL,
        .member_epoch = -1,
        .topics.count = -1};
    struct offset_fetch_request request = {.group_id = group.group_id, .topics.count = -1};
    if (member->versions[API_OFFSET_FETCH] >= 8)
        request = (struct offset_fetch_request){.groups.items = &group, .groups.count = 1};
    member_send(member, (struct member_call){.api = API_OFFSET_FETCH}, &request);
}

static void read_offsets(struct history *history,
                         const struct offset_fetch_response *in,
                         int64_t offsets[HISTORY_LOGS_MAX])
{
    for (int32_t t = 0; t < in->topics.count; t++) {
        const struct offset_fetch_response_offset_fetch_response_topic *topic =
            &in->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int32_t log = history_find_log(history, topic->name, (struct uuid){0},
                                           topic->partitions.items[p].partition_index);
            if (log >= 0) offsets[log] = topic->partitions.items[p].committed_offset;
        }
    }
    for (int32_t t = 0; in->groups.count > 0 && t < in->groups.items[0].topics.count; t++) {
        const struct offset_fetch_response_offset_fetch_response_topics *topic =
            &in->groups.items[0].topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int32_t log = history_find_log(history, topic->name, topic->topic_id,
                                           topic->partitions.items[p].partition_index);
            if (log >= 0) offsets[log] = topic->partitions.items[p].committed_offset;
        }
    }
}

static void on_offset_fetch(struct member *member,
                            const struct member_call *call,
                            const struct offset_fetch_response *in)
{
    struct world *world = member->actor.world;
    int16_t error = in->groups.count > 0 ? in->groups.items[0].error_code : in->error_code;
    if (error != KAFKA_NONE) {
        member_failed(member, error);
        return;
    }
    /* Version 1 has no error code for the group. */
    if (member->versions[API_OFFSET_FETCH] > 1) member_note(member, call, error);
    int64_t offsets[HISTORY_LOGS_MAX];
    memset(offsets, -1, sizeof(offsets));
    read_offsets(&world->history, in, offsets);
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        commits_read(&member->group->commits, log, offsets[log], call->sent_us);
    world->counts[COUNT_OFFSET_CHECKS]++;
}

/* ---- behaviour ------------------------------------------------------------------------------- */

static void choose_topics(struct member *member)
{
    const struct world *world = member->actor.world;
    for (uint32_t t = 0; t < HISTORY_TOPICS_MAX; t++)
        member->seat->wants[t] =
            world_is_data_topic(world, t) && chance_percent(&member->actor.chance, 60);
    member->seat->wants[world_any_log(world, &member->actor.chance) / HISTORY_PARTITIONS_MAX] =
        true;
}

/* Returns false: the member sends nothing for up to two sessions. */
static bool stall(struct member *member, bool crashes)
{
    if (crashes) {
        member_end(member, NULL);
        actor_disconnect(&member->actor);
    }
    actor_pause(&member->actor, 2 * member->session_ms);
    return false;
}

static void leave(struct member *member)
{
    member_owns(member, NULL);
    member->state = MEMBER_LEAVING;
    member->protocol->leave(member);
}

/* Returns whether the member goes on in this step. */
static bool act(struct member *member)
{
    uint32_t pick = chance_below(&member->actor.chance, 100);
    member->action_ms = actor_now_ms(&member->actor) + 50 + random_ms(member, 150);
    if (member->state != MEMBER_IN) return pick >= 10 || stall(member, true);
    if (pick >= 82) return stall(member, pick < 92);
    if (member->regex != NULL && pick < 20) pick = 80; /* Patterns change more often. */
    if (pick < 55) {
        send_commit(member);
    } else if (pick < 70) {
        send_offset_fetch(member);
    } else if (pick < 77) {
        leave(member);
    } else {
        choose_topics(member);
        member->protocol->resubscribe(member);
    }
    return true;
}

static void advance(struct member *member)
{
    const struct membership_seat *seat = member->seat;
    bool wanted = seat->wants_in || member->actor.world->storm;
    if (member->state == MEMBER_IN && wanted) {
        member->protocol->heartbeat(member);
    } else if (member->call_count > 0) {
        return;
    } else if (member->state == MEMBER_IN) {
        leave(member);
    } else if (!wanted && !seat->in && seat->member_id[0] == '\0') {
        /* Two members with one instance id can fence each other's joins for ever, as in Kafka. */
        member->state = MEMBER_OUT;
    } else {
        member->state = MEMBER_JOINING;
        member->protocol->join(member);
    }
}

static void step(struct actor *actor)
{
    struct member *member = member_of(actor);
    bool storm = actor->world->storm;
    actor->next_ms = actor_now_ms(actor) + 20 + chance_below(&actor->chance, 100);
    /* With a quota, each request in flight may be held for a second. */
    uint32_t calls_max = member->membership->limited ? 0 : WIRE_LINK_WAITS_MAX - 4;
    if (actor->in_flight != member->call_count || member->call_count > calls_max ||
        actor_coordinator(actor, ACTOR_GROUP, member->membership->name) == 0)
        return;
    if (member->zombie.heartbeats > 0 && chance_percent(&actor->chance, 20)) {
        member->zombie.heartbeats--;
        member->protocol->zombie_heartbeat(member);
    }
    if (storm && actor_now_ms(actor) >= member->action_ms && !act(member)) return;
    advance(member);
    if (!storm && member->state == MEMBER_IN && chance_percent(&actor->chance, 3))
        send_offset_fetch(member);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct member *member = member_of(actor);
    struct member_call call = member->calls[0];
    assert(member->call_count > 0 && call.api == api);
    (void)group_check_coordinator(member->group, actor->node_id);
    int16_t error = api == API_OFFSET_COMMIT ? record_commit(member, &call, response) : 0;
    if (call.deposed) {
        excuse(actor->world, EXCUSE_DEPOSED_GROUP_COORDINATOR);
        member_discard(member);
        return;
    }
    memmove(member->calls, member->calls + 1, --member->call_count * sizeof(call));
    if (api == API_OFFSET_COMMIT)
        on_commit(member, &call, error);
    else if (api == API_OFFSET_FETCH)
        on_offset_fetch(member, &call, response);
    else
        member->protocol->response(member, &call, response);
}

static void on_disconnect(struct actor *actor)
{
    struct member *member = member_of(actor);
    member->unanswered += member->call_count;
    member->call_count = 0;
    member->send_all = true;
    member->identified = false;
    if (member->state == MEMBER_SYNCING) member->state = MEMBER_JOINING;
    if (member->state == MEMBER_LEAVING) member_end(member, NULL);
}

static void choose_identity(struct member *member)
{
    struct chance *chance = &member->actor.chance;
    struct membership_seat *seat = member->seat;
    const struct membership_seat *first = &member->membership->seats[0];
    seat->wants_in = chance_percent(chance, 75);
    if (chance_percent(chance, 35))
        (void)snprintf(seat->instance, sizeof(seat->instance), "instance%u", member->index);
    if (seat != first && first->instance[0] != '\0' && chance_percent(chance, 15)) {
        memcpy(seat->instance, first->instance, sizeof(seat->instance));
        seat->wants_in = false; /* The two fence each other until this one gives up. */
    }
}

struct member *member_add(struct group *group, const struct member_protocol *protocol)
{
    static const struct actor_kind kind = {"member", sizeof(struct member), step, on_response,
                                           NULL};
    static const int16_t fetch_versions[] = {1, 5, 7, 8, 9, 10};
    struct member *member = actor_new(group->world, &kind);
    struct actor *actor = &member->actor;
    uint32_t unit_ms = group_unit_ms(group->world);
    assert(group->membership.seat_count < MEMBERSHIP_SEATS_MAX);
    member->protocol = protocol;
    member->group = group;
    member->membership = &group->membership;
    member->index = group->membership.seat_count++;
    member->seat = &group->membership.seats[member->index];
    member->session_ms = 3 * unit_ms + random_ms(member, 300);
    member->rebalance_ms = 3 * unit_ms + random_ms(member, 300);
    member->interval_ms = unit_ms * 3 / 10 + random_ms(member, 50);
    member->seat->patience_ms = MIN(member->session_ms, member->rebalance_ms);
    member->versions[API_OFFSET_COMMIT] = (int16_t)(2 + chance_below(&actor->chance, 9));
    member->versions[API_OFFSET_FETCH] =
        fetch_versions[chance_below(&actor->chance, ARRAY_SIZE(fetch_versions))];
    choose_identity(member);
    choose_topics(member);
    /* The describer waits for the group. A request is given up only when it cannot arrive any more,
     * because a late join would fence the member's successor. */
    actor->finished = actor->background = true;
    actor->timeout_ms = MIN(12 * unit_ms, WIRE_LINK_SILENCE_MS);
    actor->client_id = GROUP_CLIENT_ID;
    actor->pipelines = actor->strict = true;
    actor->disconnected = on_disconnect;
    return member;
}
