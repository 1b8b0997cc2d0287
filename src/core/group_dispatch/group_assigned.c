/* group_assigned.c - see group_assigned.h. */
#include "core/group_dispatch/group_assigned.h"

#include "core/group_conversion/conversion.h"
#include "core/metadata/image.h"
#include "core/streams_group/streams_group.h"
#include "core/streams_group/streams_internal.h"

/* A ConsumerProtocolAssignment begins alike in all versions. */
static void each_of_classic(const struct classic_member *member,
                            group_assigned_visit *visit,
                            void *context)
{
    struct reader in = reader_of(member->assignment);
    (void)reader_be16(&in);
    for (uint32_t topics = reader_be32(&in); topics > 0 && in.fault == READER_OK; topics--) {
        uint16_t size = reader_be16(&in);
        const uint8_t *name = reader_take(&in, size);
        for (uint32_t left = reader_be32(&in); left > 0; left--) {
            int32_t partition = (int32_t)reader_be32(&in);
            if (in.fault != READER_OK) return;
            visit(context, view_of(name, size), partition);
        }
    }
}

static void each_of_consumer(const struct engine_member *member,
                             group_assigned_visit *visit,
                             void *context)
{
    const struct image *image = member->base.group->groups->image;
    const struct partition_set *set = &consumer_member_of(member)->current.assigned;
    for (uint32_t i = 0; image != NULL && i < set->count; i++) {
        const struct image_topic *topic = image_topic_by_id(image, set->items[i].topic);
        if (topic != NULL) visit(context, topic->name, set->items[i].partition);
    }
}

static void each_of_streams(const struct engine_member *member,
                            group_assigned_visit *visit,
                            void *context)
{
    const streams_current *current = engine_record_of_member(member, ENGINE_CURRENT);
    const struct streams_group_topology_value *topology =
        engine_record_of_group(member->group, ENGINE_TOPICS);
    for (int32_t s = 0; topology != NULL && s < topology->subtopologies.count; s++) {
        const streams_subtopology *sub = &topology->subtopologies.items[s];
        for (int32_t t = 0; t < current->active_tasks.count; t++) {
            auto tasks = &current->active_tasks.items[t];
            struct view topic;
            if (!view_equal(tasks->subtopology_id, sub->subtopology_id)) continue;
            for (int32_t i = 0; !(topic = streams_topology_input(sub, i)).null; i++)
                for (int32_t p = 0; p < tasks->partitions.count; p++)
                    visit(context, topic, tasks->partitions.items[p]);
        }
    }
}

void group_assigned_each(const struct groups *groups,
                         struct view id,
                         group_assigned_visit *visit,
                         void *context)
{
    const struct group *group = groups_find(groups, id);
    if (group == NULL) return;
    list_foreach (link, &group->member_list) {
        if (group->type == &classic_group_type && view_is(group->protocol_type, "consumer"))
            each_of_classic(classic_member_at(link), visit, context);
        else if (group->type == &consumer_group_type.base)
            each_of_consumer(engine_member_at(link), visit, context);
        else if (group->type == &streams_group_type.base)
            each_of_streams(engine_member_at(link), visit, context);
    }
}
