/* group_force.c - session timeouts and rebalances that a test causes, in groups of every type. */
#include "core/group/modern_internal.h"
#include "wire/form.h"

static bool is_chosen(const struct group_member_filter *filter, struct view id, struct view client)
{
    return (filter->member_id.null || view_equal(filter->member_id, id)) &&
           (filter->client_id.null || view_equal(filter->client_id, client));
}

static enum kafka_error result_of(struct step *step)
{
    if (step->arena->failed) step->record_count = 0;
    return step->record_count > 0 ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

enum kafka_error group_force_expiry(struct groups *groups,
                                    struct step *step,
                                    const struct group_member_filter *filter)
{
    struct group *group = groups_find(groups, filter->group_id);
    if (group == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    groups_begin(groups, step);
    if (group->consumer != NULL) {
        list_foreach (link, &group->consumer->member_list) {
            struct consumer_member *member = container_of(link, struct consumer_member, link);
            if (!is_chosen(filter, member->id, member->said.client_id)) continue;
            consumer_group_timer(member, TIMER_CONSUMER_SESSION, step);
            return result_of(step);
        }
    } else if (group->modern != NULL) {
        list_foreach (link, &group->modern->member_list) {
            struct modern_member *member = modern_member_at(link);
            if (!is_chosen(filter, member->id, member->client_id)) continue;
            modern_group_remove(member, step, GROUP_EVENT_SILENT);
            return result_of(step);
        }
    } else {
        list_foreach (link, &group->member_list) {
            struct member *member = container_of(link, struct member, link);
            if (!is_chosen(filter, member->id, member->client_id)) continue;
            group_expire_member(member, step);
            return KAFKA_NONE;
        }
    }
    return KAFKA_UNKNOWN_MEMBER_ID;
}

/* The group records of share and streams groups both begin with the epoch. */
static void put_next_epoch(const struct modern_group *group, struct step *step)
{
    const struct wire_message *message = group->type->records[MODERN_GROUP].value;
    const struct wire_field *field = wire_struct_field(message->shape, 0);
    int32_t epoch = group->epoch + 1;
    assert(view_is(VIEW("Epoch"), wire_text(field->name)));
    uint8_t *value =
        modern_record_copy(step->arena, message, modern_record_of_group(group, MODERN_GROUP));
    if (value == NULL) return;
    memcpy(value + field->offset, &epoch, sizeof(epoch));
    modern_record_put(group, step, MODERN_GROUP, VIEW_NULL, value);
}

enum kafka_error group_force_rebalance(struct groups *groups, struct step *step, struct view id)
{
    struct group *group = groups_find(groups, id);
    if (group == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    if (group_type_of(group)->member_count(group) == 0) return KAFKA_UNKNOWN_MEMBER_ID;
    groups_begin(groups, step);
    if (group_is_classic(group)) {
        if (group->state != GROUP_PREPARING) group_prepare(group, step);
        return KAFKA_NONE;
    }
    if (group->modern != NULL)
        put_next_epoch(group->modern, step);
    else if (!consumer_record_group(step, group->id, group->consumer->epoch + 1,
                                    group->consumer->hash))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return result_of(step);
}
