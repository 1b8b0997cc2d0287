/* group_requests.c - passes Heartbeat, JoinGroup, SyncGroup and LeaveGroup to a classic or consumer
 * group. A share or streams group knows no member of these requests. */
#include "core/group_conversion/conversion.h"
#include "core/group_dispatch/group_dispatch.h"
#include "gen/leave_group_request.h"
#include "gen/leave_group_response.h"
#include "gen/sync_group_request.h"

static bool is_classic(const struct group *group)
{
    return group != NULL && group->type == &classic_group_type;
}

/* NULL unless it is a consumer group. */
static struct consumer_group *as_consumer(const struct group *group)
{
    bool consumer = group != NULL && group->type == &consumer_group_type.base;
    return consumer ? consumer_group_of(engine_group_of(group)) : NULL;
}

static enum kafka_error check_group(const struct group *group, struct view id)
{
    if (id.size == 0) return KAFKA_INVALID_GROUP_ID;
    bool unloaded = group != NULL && group->status == GROUP_UNLOADED;
    return unloaded ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE;
}

enum kafka_error group_heartbeat(struct groups *groups, const struct group_heartbeat *in)
{
    struct group *group = groups_find(groups, in->group_id);
    if (group == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    if (group->status == GROUP_UNLOADED) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    groups->connection_id = in->connection_id;
    if (is_classic(group)) return classic_group_heartbeat(classic_group_of(group), in);
    if (as_consumer(group) != NULL) return mixed_group_heartbeat(as_consumer(group), in);
    return KAFKA_UNKNOWN_MEMBER_ID;
}

/* A static member returns without a rebalance, unless that would leave partitions unowned. */
static enum step_result join_classic(struct groups *groups,
                                     struct step *step,
                                     const struct group_join *in,
                                     struct group_wait *wait)
{
    struct classic_group *group = classic_group_of(groups_find(groups, in->request->group_id));
    if (group != NULL && group->state == CLASSIC_STABLE && in->request->member_id.size == 0) {
        const struct group_member *old =
            group_find_instance(&group->base, in->request->group_instance_id);
        if (old != NULL &&
            conversion_needs_rebalance(classic_member_of(old), in->request, step->arena))
            classic_prepare_rebalance(group, step);
        if (step->arena->failed) return STEP_E_MEMORY;
    }
    return classic_group_join(groups, step, in, wait);
}

enum step_result group_join(struct groups *groups,
                            struct step *step,
                            const struct group_join *in,
                            struct group_wait *wait)
{
    const struct join_group_request *request = in->request;
    struct group *group = groups_find(groups, request->group_id);
    struct view id = request->member_id;
    enum kafka_error error = check_group(group, request->group_id);
    groups_begin(groups, step);
    list_init(&wait->link);
    if (error != KAFKA_INVALID_GROUP_ID &&
        (request->session_timeout_ms < groups->options.session_min_ms ||
         request->session_timeout_ms > groups->options.session_max_ms))
        error = KAFKA_INVALID_SESSION_TIMEOUT;
    if (error != KAFKA_NONE)
        classic_respond_join_error(groups, wait, error, id);
    else if (group == NULL || is_classic(group))
        return join_classic(groups, step, in, wait);
    else if (group->members.count > 0 && as_consumer(group) != NULL)
        return mixed_group_join(as_consumer(group), step, in, wait);
    else if (group->members.count > 0 || group->type->subscribed == NULL)
        classic_respond_join_error(groups, wait, KAFKA_INCONSISTENT_GROUP_PROTOCOL, VIEW_EMPTY);
    else if (id.size > 0)
        classic_respond_join_error(groups, wait, KAFKA_UNKNOWN_MEMBER_ID, id);
    else /* An empty consumer or streams group is deleted, and leaves its offsets. */
        return group->type->tombstones(group, step) == STEP_DONE ? STEP_MORE : STEP_E_MEMORY;
    return STEP_DONE;
}

enum step_result group_sync(struct groups *groups,
                            struct step *step,
                            const struct sync_group_request *in,
                            struct group_wait *wait)
{
    struct group *group = groups_find(groups, in->group_id);
    enum kafka_error error = check_group(group, in->group_id);
    groups_begin(groups, step);
    list_init(&wait->link);
    if (error != KAFKA_NONE)
        classic_respond_sync_error(groups, wait, error);
    else if (is_classic(group))
        return classic_group_sync(classic_group_of(group), step, in, wait);
    else if (as_consumer(group) != NULL)
        mixed_group_sync(as_consumer(group), in, wait);
    else
        classic_respond_sync_error(groups, wait, KAFKA_UNKNOWN_MEMBER_ID);
    return STEP_DONE;
}

/* Versions below 3 name one member, the others a list. */
static bool list_leaving(struct step *step,
                         const struct leave_group_request *in,
                         struct leave_group_response *out)
{
    int32_t count = step->caller.version < 3 ? 1 : MAX(in->members.count, 0);
    if (count == 0) return true;
    out->members.items = step_get(step, (size_t)count * sizeof(*out->members.items));
    if (out->members.items == NULL) return false;
    out->members.count = count;
    for (int32_t i = 0; i < count; i++) {
        bool one = step->caller.version < 3;
        wire_struct_defaults(&wire_leave_group_response_member_response_shape,
                             &out->members.items[i]);
        out->members.items[i].member_id = one ? in->member_id : in->members.items[i].member_id;
        out->members.items[i].group_instance_id =
            one ? VIEW_NULL : in->members.items[i].group_instance_id;
        out->members.items[i].error_code = KAFKA_UNKNOWN_MEMBER_ID;
    }
    return true;
}

enum step_result group_leave(struct groups *groups,
                             struct step *step,
                             const struct leave_group_request *in,
                             struct leave_group_response *out)
{
    struct group *group = groups_find(groups, in->group_id);
    enum step_result result = STEP_DONE;
    groups_begin(groups, step);
    out->error_code = (int16_t)check_group(group, in->group_id);
    if (out->error_code != KAFKA_NONE) return STEP_DONE;
    if (!list_leaving(step, in, out)) return STEP_E_MEMORY;
    if (is_classic(group)) classic_group_leave(classic_group_of(group), step, out);
    if (as_consumer(group) != NULL) result = mixed_group_leave(as_consumer(group), step, out);
    if (step->caller.version < 3) {
        out->error_code = out->members.items[0].error_code;
        out->members.count = 0;
    }
    return result;
}
