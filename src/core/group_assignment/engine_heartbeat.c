/* engine_heartbeat.c - runs the stages of a heartbeat, and their common checks. */
#include "core/config.h"
#include "core/group_assignment/engine_internal.h"
#include "core/join.h"
#include "core/metadata/copies.h"

bool engine_heartbeat_fail(struct engine_heartbeat *h, enum kafka_error error, struct view message)
{
    h->error = error;
    h->error_message = message;
    return false;
}

static bool check_id(struct engine_heartbeat *h, struct view field, struct view id)
{
    if (id.null || (config_trim(id).size > 0 && id.size <= INT16_MAX)) return true;
    struct view problem = id.size > INT16_MAX ? VIEW(" is too long.") : VIEW(" can't be empty.");
    return engine_heartbeat_fail(h, KAFKA_INVALID_REQUEST, JOIN(h->step->arena, field, problem));
}

bool engine_heartbeat_check_ids(struct engine_heartbeat *h, struct view instance, struct view rack)
{
    return check_id(h, VIEW("MemberId"), h->member_id) &&
           check_id(h, VIEW("GroupId"), h->group_id) && check_id(h, VIEW("InstanceId"), instance) &&
           check_id(h, VIEW("RackId"), rack);
}

bool engine_heartbeat_find_group(struct engine_heartbeat *h)
{
    h->group = engine_group_find(h->groups, h->type, h->group_id);
    h->member = h->group == NULL ? NULL : engine_member_find(h->group, h->member_id);
    if (h->group != NULL) return true;
    const struct group *other = groups_find(h->groups, h->group_id);
    bool available =
        other == NULL || (h->type->replaces_classic && other->type == h->groups->types->initial &&
                          group_usage(other) != GROUP_IN_USE);
    /* A member from the source of a copy must join again. GROUP_ID_NOT_FOUND would be fatal. */
    if (h->member_epoch > 0 && available && h->groups->image != NULL &&
        copies_have_existed(h->groups->image))
        return engine_heartbeat_fail(h, KAFKA_UNKNOWN_MEMBER_ID,
                                     VIEW("the group has no members in this cluster"));
    if (h->member_epoch != 0 || !available)
        return engine_heartbeat_fail(
            h, KAFKA_GROUP_ID_NOT_FOUND,
            group_missing_text(h->step->arena, h->group_id, other, h->type->base.name));
    h->group = engine_group_of(group_draft(h->groups, h->step, &h->type->base, h->group_id));
    return h->group != NULL &&
           (other == NULL || other->type->tombstones(other, h->step) == STEP_DONE);
}

static bool check_size(struct engine_heartbeat *h)
{
    struct arena *arena = h->step->arena;
    int64_t max = engine_group_number(
        h->group, &(struct engine_setting){.broker = h->type->max_size_setting});
    max = MIN(max, (int64_t)ENGINE_MEMBERS_MAX);
    if (h->group->base.members.count < max) return true;
    return engine_heartbeat_fail(h, KAFKA_GROUP_MAX_SIZE_REACHED,
                                 JOIN(arena, VIEW("The group has reached its limit of "),
                                      join_number(arena, max), VIEW(" members.")));
}

bool engine_heartbeat_fail_unknown(struct engine_heartbeat *h)
{
    return engine_heartbeat_fail(h, KAFKA_UNKNOWN_MEMBER_ID,
                                 JOIN(h->step->arena, VIEW("Member "), h->member_id,
                                      VIEW(" is not a member of group "), h->group_id, VIEW(".")));
}

bool engine_heartbeat_epoch_is_valid(const struct engine_heartbeat *h, bool owns_only_assigned)
{
    int32_t epoch = h->member_epoch;
    if (epoch <= 0 || epoch == h->member->base.epoch) return true;
    return epoch < h->member->base.epoch && epoch == h->member->previous_epoch &&
           owns_only_assigned;
}

bool engine_heartbeat_check_member(struct engine_heartbeat *h, bool owns_only_assigned)
{
    struct arena *arena = h->step->arena;
    const struct engine_member *member = h->member;
    int32_t epoch = h->member_epoch;
    if (member == NULL) return epoch == 0 ? check_size(h) : engine_heartbeat_fail_unknown(h);
    if (engine_heartbeat_epoch_is_valid(h, owns_only_assigned)) return true;
    return engine_heartbeat_fail(
        h, KAFKA_FENCED_MEMBER_EPOCH,
        JOIN(arena, VIEW("The member epoch is "), join_number(arena, member->base.epoch),
             VIEW(", not "), join_number(arena, epoch),
             VIEW(". The member must give up its assignment and rejoin.")));
}

/* ---- the stages ------------------------------------------------------------------------------ */

static bool assignment_due(const struct engine_heartbeat *h)
{
    const struct engine_group *group = h->group;
    int64_t last_ms = group->assigned_wall_ms, wall_ms = h->step->wall_ms;
    if (group->assignment_epoch >= MAX(group->base.epoch, h->next_epoch)) return false;
    if (last_ms <= 0 || wall_ms < last_ms) return true; /* Or the clock was set back. */
    if (h->type->assignment_interval_ms != NULL)
        return wall_ms - last_ms >= h->type->assignment_interval_ms(group);
    return wall_ms - last_ms >= engine_group_number(group, &h->type->assignment_interval);
}

static void run_stage(struct engine_heartbeat *h)
{
    switch (h->stage++) {
    case ENGINE_STAGE_UPDATE:
        h->type->update(h);
        if (h->member_epoch < 0) h->stage = ENGINE_STAGE_DONE;
        break;
    case ENGINE_STAGE_ASSIGN:
        if (h->type->updated != NULL) h->type->updated(h);
        if (assignment_due(h)) h->type->assign(h);
        break;
    case ENGINE_STAGE_RECONCILE:
        h->type->reconcile(h);
        if (h->type->batching == ENGINE_BATCH_PER_HEARTBEAT) h->stage = ENGINE_STAGE_DONE;
        break;
    default:
        assert(h->stage == ENGINE_STAGE_DONE);
        assert(h->step->record_count == 0);
        engine_member_renew(h->member, h->arrived_ms);
        h->type->respond(h);
    }
}

enum step_result engine_heartbeat_run(struct engine_heartbeat *h)
{
    struct step *step = h->step;
    while (h->error == KAFKA_NONE && !step->arena->failed) {
        if (step->record_count > 0 && h->type->batching == ENGINE_BATCH_PER_STAGE) return STEP_MORE;
        if (h->stage == ENGINE_STAGE_DONE) return STEP_DONE;
        run_stage(h);
    }
    if (step->arena->failed) return STEP_E_MEMORY;
    step->record_count = 0;
    return STEP_DONE;
}

enum step_result engine_heartbeat(struct groups *groups,
                                  struct step *step,
                                  struct engine_heartbeat *h)
{
    assert(h->type->batching == ENGINE_BATCH_PER_STAGE);
    groups_begin(groups, step);
    h->groups = groups;
    h->step = step;
    step->atomic = true;
    if (h->client_id.null) h->client_id = VIEW_EMPTY;
    /* The previous batch may have created the group and the member. */
    bool resumed = h->stage != ENGINE_STAGE_UPDATE && h->stage != ENGINE_STAGE_DONE;
    if (resumed && (!engine_heartbeat_find_group(h) || h->member == NULL))
        engine_heartbeat_fail(h, KAFKA_COORDINATOR_NOT_AVAILABLE, VIEW_NULL);
    enum step_result result = engine_heartbeat_run(h);
    if (result == STEP_E_MEMORY) step->record_count = 0;
    return result;
}
