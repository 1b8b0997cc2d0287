/* classic_groups_respond.c - the responses to JoinGroup and SyncGroup, and their queue. */
#include "base/utf8_repair.h"
#include "core/classic_group/classic_internal.h"
#include "gen/join_group_response.h"
#include "gen/sync_group_response.h"

struct group_wait *groups_answer(struct groups *groups)
{
    struct list *link = list_pop(&groups->answers);
    return link == NULL ? NULL : container_of(link, struct group_wait, link);
}

void classic_respond(struct groups *groups, struct group_wait *wait)
{
    if (list_empty(&wait->link)) list_append(&groups->answers, &wait->link);
}

void classic_respond_join_error(struct groups *groups,
                                struct group_wait *wait,
                                enum kafka_error error,
                                struct view member_id)
{
    struct join_group_response *out = wait->join;
    wire_defaults(&wire_join_group_response, out);
    out->error_code = (int16_t)error;
    out->generation_id = -1;
    out->protocol_type = VIEW_NULL;
    out->protocol_name = wait->version >= 7 ? VIEW_NULL : VIEW_EMPTY;
    out->leader = VIEW_EMPTY;
    out->member_id = arena_copy(wait->arena, member_id);
    if (out->member_id.null) out->member_id = VIEW_EMPTY;
    classic_respond(groups, wait);
}

static bool join_members(const struct classic_group *group, struct group_wait *wait)
{
    struct join_group_response *out = wait->join;
    if (!GROUP_RESERVE(wait->arena, out->members, group->base.members.count)) return false;
    list_foreach (link, &group->base.member_list) {
        const struct classic_member *member = classic_member_at(link);
        struct join_group_response_join_group_response_member *item =
            &out->members.items[out->members.count++];
        wire_struct_defaults(&wire_join_group_response_join_group_response_member_shape, item);
        item->member_id = arena_copy(wait->arena, member->base.id);
        /* A leader may reject the whole response for another member's invalid UTF-8. */
        item->group_instance_id =
            utf8_repair(wait->arena, arena_copy(wait->arena, member->base.instance), INT16_MAX);
        item->metadata = arena_copy(wait->arena, classic_member_metadata(member));
    }
    return !wait->arena->failed;
}

void classic_respond_join(struct classic_member *member, struct group_wait *wait, bool with_members)
{
    struct classic_group *group = classic_group_of(member->base.group);
    struct join_group_response *out = wait->join;
    wire_defaults(&wire_join_group_response, out);
    out->generation_id = group->base.epoch;
    out->protocol_type = arena_copy(wait->arena, group->base.protocol_type);
    out->protocol_name = arena_copy(wait->arena, group->protocol);
    if (out->protocol_name.null && wait->version < 7) out->protocol_name = VIEW_EMPTY;
    out->leader =
        group->leader == NULL ? VIEW_EMPTY : arena_copy(wait->arena, group->leader->base.id);
    out->member_id = arena_copy(wait->arena, member->base.id);
    bool made = !with_members || join_members(group, wait);
    if (!made || wait->arena->failed)
        classic_respond_join_error(group->base.groups, wait, KAFKA_COORDINATOR_NOT_AVAILABLE,
                                   member->base.id);
    else
        classic_respond(group->base.groups, wait);
}

void classic_respond_sync_error(struct groups *groups,
                                struct group_wait *wait,
                                enum kafka_error error)
{
    wire_defaults(&wire_sync_group_response, wait->sync);
    wait->sync->error_code = (int16_t)error;
    wait->sync->protocol_type = wait->sync->protocol_name = VIEW_NULL;
    wait->sync->assignment = VIEW_EMPTY;
    classic_respond(groups, wait);
}

void classic_respond_sync(struct classic_member *member, struct group_wait *wait)
{
    struct classic_group *group = classic_group_of(member->base.group);
    struct sync_group_response *out = wait->sync;
    wire_defaults(&wire_sync_group_response, out);
    out->protocol_type = arena_copy(wait->arena, group->base.protocol_type);
    out->protocol_name = arena_copy(wait->arena, group->protocol);
    out->assignment = arena_copy(wait->arena, member->assignment);
    if (out->assignment.null) out->assignment = VIEW_EMPTY;
    if (wait->arena->failed)
        classic_respond_sync_error(group->base.groups, wait, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else
        classic_respond(group->base.groups, wait);
}
