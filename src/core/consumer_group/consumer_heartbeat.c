/* consumer_heartbeat.c - ConsumerGroupHeartbeat: validation, finding the group and the member,
 * leaving, and the response. The engine runs the stages in between. False means that the heartbeat
 * has failed. */
#include "core/config.h"
#include "core/consumer_group/assignor.h"
#include "core/consumer_group/consumer_internal.h"
#include "core/join.h"
#include "gen/consumer_group_heartbeat_request.h"
#include "gen/consumer_group_heartbeat_response.h"

typedef struct consumer_group_heartbeat_request consumer_request;
typedef struct consumer_group_heartbeat_response consumer_response;
ENGINE_PARTITIONS_LAYOUT(struct consumer_group_heartbeat_request_topic_partitions);
ENGINE_PARTITIONS_LAYOUT(struct consumer_group_heartbeat_response_topic_partitions);

/* ---- validation ------------------------------------------------------------------------------ */

static bool blank(struct view text)
{
    for (uint32_t i = 0; i < text.size; i++)
        if (text.data[i] > ' ') return false;
    return true;
}

static struct view request_fault_join(const consumer_request *in)
{
    if (in->rebalance_timeout_ms == -1)
        return VIEW("RebalanceTimeoutMs must be provided in first request.");
    if (in->topic_partitions.count != 0)
        return VIEW("TopicPartitions must be empty when (re-)joining.");
    if (in->subscribed_topic_names.count < 0 && in->subscribed_topic_regex.null)
        return VIEW("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when "
                    "(re-)joining.");
    return VIEW_NULL;
}

/* Null, or which rule the request breaks. */
static struct view request_fault(const consumer_request *in, int16_t version)
{
    bool named = version >= 1 || in->member_epoch > 0 || in->member_epoch == ENGINE_EPOCH_LEAVE;
    struct view fault = VIEW_NULL;
    if (blank(in->group_id)) return VIEW("GroupId can't be empty.");
    if (!in->instance_id.null && blank(in->instance_id)) return VIEW("InstanceId can't be empty.");
    if (!in->rack_id.null && blank(in->rack_id)) return VIEW("RackId can't be empty.");
    if (named && blank(in->member_id)) return VIEW("MemberId can't be empty.");
    if (in->member_epoch == 0) fault = request_fault_join(in);
    if (!fault.null) return fault;
    if (in->member_epoch == ENGINE_EPOCH_LEAVE_STATIC && in->instance_id.null)
        return VIEW("InstanceId can't be null.");
    if (in->member_epoch < ENGINE_EPOCH_LEAVE_STATIC) return VIEW("MemberEpoch is invalid.");
    return VIEW_NULL;
}

static bool validate(struct engine_heartbeat *h)
{
    const consumer_request *in = h->request;
    struct view fault = request_fault(in, h->step->caller.version);
    struct view configured = h->groups->consumer_options.assignors, asked = in->server_assignor;
    if (!fault.null) return engine_heartbeat_fail(h, KAFKA_INVALID_REQUEST, fault);
    if (asked.null || (assignor_by_name(asked) != NULL && config_list_has(configured, asked)))
        return true;
    struct view rest = config_list(configured), name, all = VIEW_EMPTY;
    while (config_list_next(&rest, &name))
        all = JOIN(h->step->arena, all, all.size == 0 ? VIEW_EMPTY : VIEW(", "), name);
    return engine_heartbeat_fail(h, KAFKA_UNSUPPORTED_ASSIGNOR,
                                 JOIN(h->step->arena, VIEW("ServerAssignor "), asked,
                                      VIEW(" is not supported. Supported assignors: "), all,
                                      VIEW(".")));
}

/* ---- the group and the member ---------------------------------------------------------------- */

/* A member that joins a classic group with members converts it. */
static bool find_group(struct consumer_update *u)
{
    struct engine_heartbeat *h = &u->h;
    if (engine_heartbeat_find_group(h)) return true;
    if (h->error == KAFKA_NONE) return false;
    const struct group *other = groups_find(h->groups, h->group_id);
    if (other == NULL && h->member_epoch > 0)
        h->error_message =
            JOIN(h->step->arena, VIEW("Consumer group "), h->group_id, VIEW(" not found."));
    if (other == NULL || other->type != h->groups->types->initial || h->member_epoch < 0)
        return false;
    /* The member's expiry may have downgraded the group. GROUP_ID_NOT_FOUND would be fatal. */
    if (h->member_epoch > 0) return engine_heartbeat_fail_unknown(h);
    h->group = engine_group_of(group_draft(h->groups, h->step, &h->type->base, h->group_id));
    u->upgraded = h->group != NULL;
    if (!u->upgraded ||
        !h->groups->types->conversion->upgrade(other, h->step, consumer_group_of(h->group)))
        return false;
    h->error = KAFKA_NONE;
    h->member = engine_member_find(h->group, h->member_id);
    return true;
}

static bool check_size(struct engine_heartbeat *h)
{
    const consumer_request *in = h->request;
    struct arena *arena = h->step->arena;
    return !consumer_group_is_full(&h->group->base, in->member_id, in->instance_id) ||
           engine_heartbeat_fail(
               h, KAFKA_GROUP_MAX_SIZE_REACHED,
               JOIN(arena, VIEW("The consumer group has reached its maximum capacity of "),
                    join_number(arena, h->groups->consumer_options.size_max), VIEW(" members.")));
}

static bool check_epoch(struct consumer_update *u)
{
    struct engine_heartbeat *h = &u->h;
    struct arena *arena = h->step->arena;
    if (h->member == NULL) return h->member_epoch == 0 || engine_heartbeat_fail_unknown(h);
    int32_t asked = h->member_epoch, known = h->member->base.epoch;
    bool owns_only_assigned =
        asked != known && u->owned != NULL &&
        partition_set_covers(&consumer_member_of(h->member)->current.assigned, u->owned);
    return engine_heartbeat_epoch_is_valid(h, owns_only_assigned) ||
           engine_heartbeat_fail(
               h, KAFKA_FENCED_MEMBER_EPOCH,
               JOIN(arena, VIEW("The consumer group member has a "),
                    asked > known ? VIEW("greater") : VIEW("smaller"), VIEW(" member epoch ("),
                    join_number(arena, asked),
                    VIEW(") than the one known by the group coordinator ("),
                    join_number(arena, known),
                    VIEW("). The member must abandon all its partitions and rejoin.")));
}

/* Sets h->member or u->replaced to the owner of the instance id, if it has one. */
static bool check_instance(struct consumer_update *u, struct view instance)
{
    struct engine_heartbeat *h = &u->h;
    struct arena *arena = h->step->arena;
    struct engine_member *owner = engine_member_of(group_find_instance(&h->group->base, instance));
    bool joins = h->member_epoch == 0;
    if (owner == NULL)
        return joins || engine_heartbeat_fail(
                            h, KAFKA_UNKNOWN_MEMBER_ID,
                            JOIN(arena, VIEW("Instance id "), instance, VIEW(" is unknown.")));
    if (joins && (owner->classic || owner->base.epoch == ENGINE_EPOCH_LEAVE_STATIC)) {
        u->replaced = owner;
        h->member = NULL;
        return true;
    }
    /* A member may repeat its own join: it was fenced, or lost the response. */
    if (owner == h->member) return true;
    struct view sender =
        JOIN(arena, VIEW("Static member "), h->member_id, VIEW(" with instance id "), instance);
    if (joins)
        return engine_heartbeat_fail(
            h, KAFKA_UNRELEASED_INSTANCE_ID,
            JOIN(arena, sender, VIEW(" cannot join the group because the instance id is owned by "),
                 owner->base.id, VIEW(" member.")));
    return engine_heartbeat_fail(
        h, KAFKA_FENCED_INSTANCE_ID,
        JOIN(arena, sender, VIEW(" was fenced by member "), owner->base.id, VIEW(".")));
}

/* ---- leaving --------------------------------------------------------------------------------- */

/* A static member keeps its assigned partitions until it returns or its session expires. */
static void leave_temporarily(struct engine_heartbeat *h)
{
    const struct consumer_current *current = &consumer_member_of(h->member)->current;
    struct consumer_current next = {
        .epoch = ENGINE_EPOCH_LEAVE_STATIC, .previous = current->previous, .state = current->state};
    if (!partition_set_room(&next.assigned, h->step->arena, current->assigned.count)) return;
    for (uint32_t i = 0; i < current->assigned.count; i++) {
        next.assigned.items[next.assigned.count] = current->assigned.items[i];
        next.assigned.items[next.assigned.count++].epoch = 0;
    }
    consumer_record_put_current(h->group, h->step, h->member_id, &next);
}

static void leave(struct engine_heartbeat *h)
{
    consumer_response *out = h->response;
    out->member_id = h->member_id;
    out->member_epoch = h->member_epoch;
    if (h->member_epoch == ENGINE_EPOCH_LEAVE_STATIC)
        leave_temporarily(h);
    else
        consumer_group_remove(consumer_group_of(h->group), h->step,
                              &(struct engine_leaving){&h->member, 1});
}

/* ---- joining and staying --------------------------------------------------------------------- */

/* Null and -1 mean "unchanged". */
static void update_metadata(struct consumer_update *u)
{
    const consumer_request *in = u->h.request;
    consumer_metadata *metadata = &u->metadata;
    consumer_update_begin(u, u->h.client_id, u->h.client_host);
    metadata->classic_member_metadata = NULL;
    if (!in->instance_id.null) metadata->instance_id = in->instance_id;
    if (!in->rack_id.null) metadata->rack_id = in->rack_id;
    if (in->rebalance_timeout_ms != -1) metadata->rebalance_timeout_ms = in->rebalance_timeout_ms;
    if (!in->server_assignor.null) metadata->server_assignor = in->server_assignor;
    if (!in->subscribed_topic_regex.null)
        metadata->subscribed_topic_regex = in->subscribed_topic_regex;
    if (in->subscribed_topic_names.count < 0) return;
    metadata->subscribed_topic_names.count = in->subscribed_topic_names.count;
    metadata->subscribed_topic_names.items =
        engine_topics_sort_names(u->h.step->arena, in->subscribed_topic_names.items,
                                 &metadata->subscribed_topic_names.count);
}

/* A client sets all fields after an error or a lost response, and then gets its assignment. */
static bool is_full_request(const consumer_request *in)
{
    if (in->member_epoch == 0) return true;
    return in->rebalance_timeout_ms != -1 &&
           (in->subscribed_topic_names.count >= 0 || !in->subscribed_topic_regex.null) &&
           in->topic_partitions.count >= 0;
}

/* After a timeout, librdkafka repeats its request on a new connection, without the other fields. */
static bool may_have_missed_assignment(const struct engine_heartbeat *h)
{
    uint64_t told = h->member == NULL ? 0 : consumer_member_of(h->member)->told_connection_id;
    return told != 0 && told != h->step->caller.connection_id;
}

static void respond(struct consumer_update *u)
{
    struct engine_heartbeat *h = &u->h;
    consumer_response *out = h->response;
    if (u->reconciled == CONSUMER_FENCED) {
        h->step->record_count = 0;
        engine_heartbeat_fail(
            h, KAFKA_FENCED_MEMBER_EPOCH,
            VIEW("The consumer group member must abandon all its partitions and rejoin."));
        return;
    }
    out->member_id = h->member_id;
    out->member_epoch = u->next.epoch;
    out->heartbeat_interval_ms =
        (int32_t)consumer_interval_ms(&h->group->base, VIEW("consumer.heartbeat.interval.ms"),
                                      &h->groups->consumer_options.heartbeat);
    bool changed = u->reconciled == CONSUMER_CHANGED &&
                   !partition_set_equal(&u->current.assigned, &u->next.assigned);
    if (!is_full_request(h->request)) {
        if (!changed && !may_have_missed_assignment(h)) return;
        u->told_connection_id = h->step->caller.connection_id;
    }
    out->assignment = step_get(h->step, sizeof(*out->assignment));
    if (out->assignment == NULL) return;
    out->assignment->topic_partitions.items = engine_partitions_write(
        h->step->arena, &u->next.assigned, &out->assignment->topic_partitions.count);
}

static void handle(struct consumer_update *u, struct view regex_fault)
{
    struct engine_heartbeat *h = &u->h;
    const consumer_request *in = h->request;
    if (!validate(h)) return;
    if (h->member_id.size == 0) h->member_id = group_member_id_make(h->step, VIEW_NULL);
    if (in->topic_partitions.count >= 0) {
        u->reported = engine_partitions_read(h->step->arena, in->topic_partitions.items,
                                             in->topic_partitions.count);
        u->owned = &u->reported;
    }
    if (h->step->arena->failed || !find_group(u) || !check_size(h)) return;
    if ((!in->instance_id.null && !check_instance(u, in->instance_id)) || !check_epoch(u)) return;
    if (h->member_epoch < 0) {
        leave(h);
    } else if (!regex_fault.null) {
        engine_heartbeat_fail(h, KAFKA_INVALID_REGULAR_EXPRESSION, regex_fault);
    } else {
        update_metadata(u);
        if (engine_heartbeat_run(h) == STEP_DONE) respond(u);
        if (!h->step->arena->failed) consumer_update_finish(u);
    }
}

enum step_result consumer_group_heartbeat(struct groups *groups,
                                          struct step *step,
                                          const struct consumer_group_heartbeat *in,
                                          struct consumer_group_heartbeat_response *out)
{
    struct consumer_update u = {
        .h.type = &consumer_group_type,
        .h.request = in->request,
        .h.response = out,
        .h.client_id = in->client_id,
        .h.client_host = in->client_host,
        .h.arrived_ms = in->arrived_ms,
        .h.groups = groups,
        .h.step = step,
        .h.group_id = in->request->group_id,
        .h.member_id = in->request->member_id,
        .h.member_epoch = in->request->member_epoch,
    };
    groups_begin(groups, step);
    handle(&u, in->regex_fault);
    if (u.upgraded) group_draft_free(&u.h.group->base);
    if (step->arena->failed) {
        bool too_large = step_room(step) == 0;
        if (!engine_records_complete(step) && !too_large) return STEP_E_MEMORY;
        engine_heartbeat_fail(&u.h, KAFKA_UNKNOWN_SERVER_ERROR, VIEW("The group is too large."));
    }
    if (u.h.error == KAFKA_NONE) return STEP_DONE;
    wire_defaults(&wire_consumer_group_heartbeat_response, out);
    out->error_code = (int16_t)u.h.error;
    out->error_message = u.h.error_message;
    step->record_count = 0;
    return STEP_DONE;
}
