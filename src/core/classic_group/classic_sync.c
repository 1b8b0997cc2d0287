/* classic_sync.c - SyncGroup and LeaveGroup. */
#include "core/classic_group/classic_internal.h"
#include "gen/group_metadata_value.h"
#include "gen/leave_group_response.h"
#include "gen/sync_group_request.h"

/* ---- SyncGroup ------------------------------------------------------------------------------- */

struct sync_followup {
    struct group_followup base;
    struct classic_group *group;
};

/* The leader's assignments are logged, so they take effect. */
static enum groups_result sync_applied(struct group_followup *followup,
                                       const struct step *step,
                                       enum groups_result result)
{
    struct classic_group *group = container_of(followup, struct sync_followup, base)->group;
    const void *value = NULL;
    assert(step->record_count == 1);
    if (result == GROUPS_OK)
        result = group_record_decode(step->arena, &wire_group_metadata_value,
                                     step->records[0].value.bytes, &value);
    if (result != GROUPS_OK) return result;
    const struct group_metadata_value_member_metadata *logged =
        ((const struct group_metadata_value *)value)->members.items;
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        assert(view_equal(member->base.id, logged->member_id));
        if (!group_text_set(group->base.groups->mem, &member->assignment, (logged++)->assignment))
            return GROUPS_E_MEMORY;
    }
    classic_set_state(group, CLASSIC_STABLE);
    list_foreach (link, &group->base.member_list) {
        struct classic_member *member = classic_member_at(link);
        if (member->sync == NULL) continue;
        classic_respond_sync(member, member->sync);
        member->sync = NULL;
        classic_member_renew(member);
    }
    return GROUPS_OK;
}

static void sync_failed(struct group_followup *followup, enum kafka_error error)
{
    struct classic_group *group = container_of(followup, struct sync_followup, base)->group;
    classic_abort_syncs(group, error);
    classic_prepare_rebalance(group, NULL);
}

static enum kafka_error sync_check(const struct classic_group *group,
                                   const struct sync_group_request *in,
                                   struct classic_member **member)
{
    enum kafka_error error = classic_identify(group, in->member_id, in->group_instance_id, member);
    if (error != KAFKA_NONE) return error;
    if (!classic_is_current(*member, in->generation_id)) return KAFKA_ILLEGAL_GENERATION;
    if (!in->protocol_type.null && !view_equal(in->protocol_type, group->base.protocol_type))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    /* After a downgrade, a member may name the protocol that the consumer group gave it. */
    if (group->state == CLASSIC_PREPARING) return KAFKA_REBALANCE_IN_PROGRESS;
    if (!in->protocol_name.null && !view_equal(in->protocol_name, group->protocol))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    return KAFKA_NONE;
}

enum step_result classic_group_sync(struct classic_group *group,
                                    struct step *step,
                                    const struct sync_group_request *in,
                                    struct group_wait *wait)
{
    struct groups *groups = group->base.groups;
    struct classic_member *member;
    enum kafka_error error = sync_check(group, in, &member);
    if (error != KAFKA_NONE) {
        classic_respond_sync_error(groups, wait, error);
        return STEP_DONE;
    }
    assert(group->state == CLASSIC_COMPLETING || group->state == CLASSIC_STABLE);
    if (group->state == CLASSIC_STABLE) {
        classic_member_synced(member);
        classic_respond_sync(member, wait);
        return STEP_DONE;
    }
    if (group->leader == member) {
        struct sync_followup *followup = step_get(step, sizeof(*followup));
        if (followup == NULL || !classic_record_put(group, step, in)) return STEP_E_MEMORY;
        *followup = (struct sync_followup){
            {sync_applied, sync_failed, NULL},
            group
        };
        groups->followup = &followup->base;
    }
    classic_member_synced(member);
    /* An earlier one is on a connection that the client has abandoned. */
    if (member->sync != NULL)
        classic_respond_sync_error(groups, member->sync, KAFKA_REBALANCE_IN_PROGRESS);
    member->sync = wait;
    return STEP_DONE;
}

/* ---- LeaveGroup ------------------------------------------------------------------------------ */

static enum kafka_error leave_one(struct classic_group *group, struct view id, struct view instance)
{
    struct pending_member *pending = classic_pending_find(group, id);
    if (id.size == 0) {
        struct classic_member *owner =
            classic_member_of(group_find_instance(&group->base, instance));
        if (owner == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
        classic_member_remove(owner, GROUP_EVENT_LEFT);
        return KAFKA_NONE;
    }
    if (pending != NULL) {
        classic_pending_free(pending);
        return KAFKA_NONE;
    }
    struct classic_member *member;
    enum kafka_error error = classic_identify(group, id, instance, &member);
    if (error == KAFKA_NONE) classic_member_remove(member, GROUP_EVENT_LEFT);
    return error;
}

void classic_group_leave(struct classic_group *group,
                         struct step *step,
                         struct leave_group_response *out)
{
    bool left = false;
    for (int32_t i = 0; i < out->members.count; i++) {
        struct leave_group_response_member_response *item = &out->members.items[i];
        item->error_code = (int16_t)leave_one(group, item->member_id, item->group_instance_id);
        left = left || item->error_code == KAFKA_NONE;
    }
    if (left && group->state != CLASSIC_EMPTY) classic_rebalance(group, step);
}
