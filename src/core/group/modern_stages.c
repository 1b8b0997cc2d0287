/* modern_stages.c - runs the stages of a share or streams heartbeat, and their common checks. */
#include "core/config.h"
#include "core/group/modern_internal.h"
#include "core/join.h"

enum stage { STAGE_UPDATE, STAGE_ASSIGN, STAGE_RECONCILE, STAGE_RESPOND, STAGE_DONE };

bool modern_stages_fail(struct modern_heartbeat *h, enum kafka_error error, struct view message)
{
    h->error = error;
    h->error_message = message;
    return false;
}

static bool check_id(struct modern_heartbeat *h, struct view field, struct view id)
{
    if (id.null || (config_trim(id).size > 0 && id.size <= INT16_MAX)) return true;
    struct view problem = id.size > INT16_MAX ? VIEW(" is too long.") : VIEW(" can't be empty.");
    return modern_stages_fail(h, KAFKA_INVALID_REQUEST, JOIN(h->step->arena, field, problem));
}

bool modern_stages_check_ids(struct modern_heartbeat *h, struct view instance, struct view rack)
{
    return check_id(h, VIEW("MemberId"), h->member_id) &&
           check_id(h, VIEW("GroupId"), h->group_id) && check_id(h, VIEW("InstanceId"), instance) &&
           check_id(h, VIEW("RackId"), rack);
}

bool modern_stages_find_group(struct modern_heartbeat *h)
{
    h->group = modern_group_find(h->groups, h->type, h->group_id);
    h->member = h->group == NULL ? NULL : modern_group_member(h->group, h->member_id);
    if (h->group != NULL) return true;
    const struct group *other = groups_find(h->groups, h->group_id);
    bool available = other == NULL || (h->type->replaces_classic && group_is_classic(other) &&
                                       other->state == GROUP_EMPTY);
    if (h->member_epoch != 0 || !available)
        return modern_stages_fail(
            h, KAFKA_GROUP_ID_NOT_FOUND,
            group_missing_text(h->step->arena, h->group_id, other, h->type->base.name));
    h->group = step_get(h->step, sizeof(*h->group));
    if (h->group == NULL) return false;
    modern_group_init(h->group, h->type, h->groups, h->group_id);
    return other == NULL || group_tombstone_put(h->step, h->group_id);
}

static bool check_size(struct modern_heartbeat *h)
{
    struct arena *arena = h->step->arena;
    int64_t max = modern_group_number(
        h->group, &(struct modern_setting){.broker = h->type->max_size_setting});
    max = MIN(max, (int64_t)MODERN_MEMBERS_MAX);
    if (h->group->members.count < max) return true;
    return modern_stages_fail(h, KAFKA_GROUP_MAX_SIZE_REACHED,
                              JOIN(arena, VIEW("The group has reached its limit of "),
                                   join_number(arena, max), VIEW(" members.")));
}

bool modern_stages_check_member(struct modern_heartbeat *h, bool owns_only_assigned)
{
    struct arena *arena = h->step->arena;
    const struct modern_member *member = h->member;
    int32_t epoch = h->member_epoch;
    if (member == NULL && epoch == 0) return check_size(h);
    if (member == NULL)
        return modern_stages_fail(h, KAFKA_UNKNOWN_MEMBER_ID,
                                  JOIN(arena, VIEW("Member "), h->member_id,
                                       VIEW(" is not a member of group "), h->group_id, VIEW(".")));
    if (epoch <= 0 || epoch == member->epoch) return true;
    if (epoch < member->epoch && epoch == member->previous_epoch && owns_only_assigned) return true;
    return modern_stages_fail(h, KAFKA_FENCED_MEMBER_EPOCH,
                              JOIN(arena, VIEW("The member epoch is "),
                                   join_number(arena, member->epoch), VIEW(", not "),
                                   join_number(arena, epoch),
                                   VIEW(". The member must give up its assignment and rejoin.")));
}

static bool assignment_due(const struct modern_group *group, const struct step *step)
{
    int64_t last_ms = group->assigned_wall_ms;
    if (group->assignment_epoch >= group->epoch) return false;
    if (last_ms <= 0 || step->wall_ms < last_ms) return true; /* Or the clock was set back. */
    return step->wall_ms - last_ms >= modern_group_number(group, &group->type->assignment_interval);
}

static void run_stage(struct modern_heartbeat *h)
{
    switch (h->stage++) {
    case STAGE_UPDATE:
        h->type->update(h);
        if (h->member_epoch < 0) h->stage = STAGE_DONE;
        break;
    case STAGE_ASSIGN:
        if (h->type->updated != NULL) h->type->updated(h);
        if (assignment_due(h->group, h->step)) h->type->assign(h);
        break;
    case STAGE_RECONCILE: h->type->reconcile(h); break;
    default: modern_group_renew_session(h->member, h->arrived_ms); h->type->respond(h);
    }
}

enum step_result modern_group_heartbeat(struct groups *groups,
                                        struct step *step,
                                        struct modern_heartbeat *heartbeat)
{
    struct modern_heartbeat *h = heartbeat;
    groups_begin(groups, step);
    h->groups = groups;
    h->step = step;
    step->atomic = true;
    if (h->client_id.null) h->client_id = VIEW_EMPTY;
    /* The previous batch may have created the group and the member. */
    bool resumed = h->stage != STAGE_UPDATE && h->stage != STAGE_DONE;
    if (resumed && (!modern_stages_find_group(h) || h->member == NULL))
        modern_stages_fail(h, KAFKA_COORDINATOR_NOT_AVAILABLE, VIEW_NULL);
    while (h->error == KAFKA_NONE && !step->arena->failed) {
        if (step->record_count > 0) return STEP_MORE;
        if (h->stage == STAGE_DONE) return STEP_DONE;
        run_stage(h);
    }
    step->record_count = 0;
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}
