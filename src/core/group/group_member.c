/* group_member.c - what the members of all types of group have in common. */
#include "base/hex.h"
#include "base/utf8_repair.h"
#include "base/uuid.h"
#include "core/group/group_internal.h"

void group_member_init(struct group_member *member, struct group *group, struct view id)
{
    member->group = group;
    member->by_id.key = member->id = id;
    member->by_instance.key = member->instance = VIEW_NULL;
    member->client_id = member->client_host = VIEW_EMPTY;
    list_init(&member->link);
    member_expiry_timer_init(&member->session, member, GROUP_EVENT_SILENT);
}

bool group_member_link(struct group_member *member)
{
    assert(list_empty(&member->link));
    if (!map_insert(&member->group->members, &member->by_id)) return false;
    list_append(&member->group->member_list, &member->link);
    return true;
}

bool group_member_claim_instance(struct group_member *member)
{
    assert(member->by_instance.key.null);
    if (member->instance.null) return true;
    struct group_member *owner = group_find_instance(member->group, member->instance);
    if (owner != NULL) group_member_release_instance(owner);
    member->by_instance.key = member->instance;
    if (map_insert(&member->group->instances, &member->by_instance)) return true;
    member->by_instance.key = VIEW_NULL;
    return false;
}

void group_member_release_instance(struct group_member *member)
{
    if (member->by_instance.key.null) return;
    map_remove(&member->group->instances, &member->by_instance);
    member->by_instance.key = VIEW_NULL;
}

void group_member_unlink(struct group_member *member)
{
    struct group *group = member->group;
    assert(!list_empty(&member->link));
    group_member_release_instance(member);
    map_remove(&group->members, &member->by_id);
    list_remove(&member->link);
    group_timer_cancel(group, &member->session);
    assert(group->instances.count <= group->members.count);
}

#define UUID_TEXT_BYTES 36u

struct view group_member_id_make(struct step *step, struct view prefix)
{
    struct uuid id = step_uuid(step);
    /* The leader decodes the id and sends it back in SyncGroup, so it must be valid UTF-8. */
    prefix = utf8_repair(step->arena, prefix, INT16_MAX - 1 - UUID_TEXT_BYTES);
    uint32_t size = prefix.null ? UUID_BASE64_BYTES : prefix.size + 1 + UUID_TEXT_BYTES;
    uint8_t *text = step_get(step, size);
    if (text == NULL || step->arena->failed) return VIEW_NULL;
    if (prefix.null) {
        uuid_to_base64(id, text);
        return view_of(text, size);
    }
    if (prefix.size > 0) memcpy(text, prefix.data, prefix.size);
    text[prefix.size] = '-';
    hex_put_uuid((char *)text + prefix.size + 1, id);
    return view_of(text, size);
}
