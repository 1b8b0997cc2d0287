/* consumer_group.c - the operations of the consumer group type, and ConsumerGroupDescribe. */
#include "core/config.h"
#include "core/consumer_group/consumer_internal.h"
#include "core/group/offsets.h"
#include "core/metadata/image.h"
#include "gen/consumer_group_current_member_assignment_key.h"
#include "gen/consumer_group_current_member_assignment_value.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/consumer_group_member_metadata_key.h"
#include "gen/consumer_group_metadata_key.h"
#include "gen/consumer_group_metadata_value.h"
#include "gen/consumer_group_partition_metadata_key.h"
#include "gen/consumer_group_partition_metadata_value.h"
#include "gen/consumer_group_regular_expression_key.h"
#include "gen/consumer_group_regular_expression_value.h"
#include "gen/consumer_group_target_assignment_member_key.h"
#include "gen/consumer_group_target_assignment_member_value.h"
#include "gen/consumer_group_target_assignment_metadata_key.h"
#include "gen/consumer_group_target_assignment_metadata_value.h"
#include "gen/offset_commit_request.h"

static void init(struct group *base)
{
    engine_group_init(base);
    struct consumer_group *group = consumer_group_of(engine_group_of(base));
    map_init(&group->targets.map, base->groups->mem, base->groups->seed);
    map_init(&group->regexes.map, base->groups->mem, base->groups->seed);
    map_init(&group->owners, base->groups->mem, base->groups->seed);
    list_init(&group->targets.list);
    list_init(&group->regexes.list);
    group->regex_ms = INT64_MIN;
}

static void clear(struct group *base)
{
    struct consumer_group *group = consumer_group_of(engine_group_of(base));
    engine_group_clear(base);
    assert(group->regex_users == 0);
    consumer_record_free_table(&group->targets);
    consumer_record_free_table(&group->regexes);
    consumer_owners_free(group);
}

static enum step_result tombstones(const struct group *base, struct step *step)
{
    const struct consumer_group *group = consumer_group_of(engine_group_of(base));
    /* They must be in one step. Without members they are three, unless targets or expressions are
     * left over. Such a group begins its own step, so that it cannot fail the deletion of others.
     */
    bool few = group->targets.map.count + group->regexes.map.count == 0;
    if (step->record_count > 0 && (!few || group_step_is_full(step) || step_room(step) < 3))
        return STEP_MORE;
    consumer_record_delete_group(group, step);
    return engine_records_complete(step) ? STEP_DONE : STEP_E_MEMORY;
}

bool consumer_group_exists(const struct groups *groups, struct view id)
{
    return consumer_group_find(groups, id) != NULL;
}

const struct partition_set *consumer_target(const struct consumer_group *group, struct view member)
{
    static const struct partition_set none = {0};
    const struct consumer_entry *entry = consumer_entry(&group->targets, member);
    return entry == NULL ? &none : &entry->target;
}

static bool is_stable(const struct engine_member *member)
{
    return consumer_member_of(member)->current.state == CONSUMER_STABLE;
}

static struct view state(const struct group *base)
{
    return engine_group_state(engine_group_of(base), is_stable);
}

/* ---- settings -------------------------------------------------------------------------------- */

int64_t consumer_interval_ms(const struct group *group,
                             struct view name,
                             const struct consumer_group_interval *of)
{
    const struct image *image = group->groups->image;
    int64_t value_ms = of->value_ms;
    if (image != NULL) {
        const struct image_configs *own = image_configs(image, IMAGE_RESOURCE_GROUP, group->id);
        struct view text = own == NULL ? VIEW_NULL : image_config(own, name);
        if (!text.null && !config_parse_int64(text, &value_ms)) value_ms = of->value_ms;
    }
    return MAX(of->min_ms, MIN(of->max_ms, value_ms));
}

static int64_t session_ms(const struct group_member *base)
{
    const struct engine_member *member = engine_member_of(base);
    if (member->classic)
        return consumer_metadata_of(member)->classic_member_metadata->session_timeout_ms;
    return consumer_interval_ms(base->group, VIEW("consumer.session.timeout.ms"),
                                &base->group->groups->consumer_options.session);
}

static int64_t assignment_interval_ms(const struct engine_group *group)
{
    return consumer_interval_ms(&group->base, VIEW("consumer.assignment.interval.ms"),
                                &group->base.groups->consumer_options.assignment);
}

bool consumer_group_is_full(const struct group *group, struct view id, struct view instance)
{
    return group->members.count >= group->groups->consumer_options.size_max &&
           group_find_member(group, id) == NULL && group_find_instance(group, instance) == NULL;
}

/* ---- removing members ------------------------------------------------------------------------ */

/* It also deletes the regular expressions that only these members have, resolved or not. */
static void put_next_epoch(const struct engine_group *engine,
                           struct step *step,
                           const struct engine_leaving *leaving)
{
    const struct consumer_group *group = consumer_group_of(engine);
    struct consumer_edit edit = {.leaving = *leaving};
    for (uint32_t i = 0; i < leaving->count; i++) {
        struct view regex = consumer_metadata_of(leaving->members[i])->subscribed_topic_regex;
        bool done = regex.size == 0;
        for (uint32_t k = 0; k < i && !done; k++)
            done = view_equal(consumer_metadata_of(leaving->members[k])->subscribed_topic_regex,
                              regex);
        if (!done && !consumer_regex_is_used(group, regex, leaving))
            engine_record_put(engine, step, ENGINE_REGEX, regex, NULL);
    }
    bool unchanged = consumer_topics_unchanged(group, &edit);
    engine_record_put_epoch(engine, step,
                            unchanged ? engine->metadata_hash
                                      : consumer_topics_hash(group, step->arena, &edit));
}

void consumer_group_remove(struct consumer_group *group,
                           struct step *step,
                           const struct engine_leaving *leaving)
{
    if (!group->engine.base.groups->types->conversion->downgrade(group, step, leaving))
        engine_members_remove(&group->engine, step, leaving);
}

/* The event is added now, because a downgrade deletes the records of all members alike. */
static bool remove_member(struct group_member *base,
                          struct step *step,
                          enum group_event_kind reason)
{
    struct engine_member *member = engine_member_of(base);
    consumer_group_remove(consumer_group_of(member->group), step,
                          &(struct engine_leaving){&member, 1});
    if (!engine_records_complete(step)) return false;
    group_history_add_member(base, reason);
    return true;
}

/* ---- offsets --------------------------------------------------------------------------------- */

static bool subscribed(const struct group *base, struct view topic)
{
    const struct consumer_group *group = consumer_group_of(engine_group_of(base));
    list_foreach (link, &base->member_list)
        if (consumer_topics_include(group, consumer_metadata_of(engine_member_at(link)), topic))
            return true;
    return false;
}

static bool owned_since(const struct engine_member *member,
                        const struct offsets_put *put,
                        int32_t epoch)
{
    const struct consumer_current *current = &consumer_member_of(member)->current;
    int32_t partition = put->in->partition_index;
    const struct partition_item *owned =
        partition_set_find(&current->assigned, put->topic_id, partition);
    if (owned == NULL) owned = partition_set_find(&current->pending, put->topic_id, partition);
    return owned != NULL && owned->epoch <= epoch;
}

/* ---- the type -------------------------------------------------------------------------------- */

static const struct consumer_group_metadata_value initial_group = {.epoch = ENGINE_EPOCH_FIRST};
static const consumer_metadata initial_member = {.instance_id.null = true,
                                                 .rack_id.null = true,
                                                 .rebalance_timeout_ms = -1,
                                                 .server_assignor.null = true};

#define RECORD(name, initial)                                                                      \
    {&wire_consumer_group_##name##_key, &wire_consumer_group_##name##_value, initial}

const struct engine_type consumer_group_type = {
    .base.name = VIEW("consumer"),
    ENGINE_OPERATIONS,
    .base.init = init,
    .base.clear = clear,
    .base.tombstones = tombstones,
    .base.state = state,
    .base.session_ms = session_ms,
    .base.remove = remove_member,
    .base.subscribed = subscribed,
    .records[ENGINE_GROUP] = RECORD(metadata, &initial_group),
    .records[ENGINE_ASSIGNMENT] = RECORD(target_assignment_metadata, NULL),
    .records[ENGINE_TOPICS] = RECORD(partition_metadata, NULL),
    .records[ENGINE_MEMBER] = RECORD(member_metadata, &initial_member),
    .records[ENGINE_TARGET] = RECORD(target_assignment_member, NULL),
    .records[ENGINE_CURRENT] = RECORD(current_member_assignment, NULL),
    .records[ENGINE_REGEX] = RECORD(regular_expression, NULL),
    .member_bytes = sizeof(struct consumer_member),
    .replaces_classic = true,
    .downgrades = true,
    .apply = consumer_record_apply,
    .read_member = consumer_record_read_member,
    .release_member = consumer_record_release_member,
    .put_next_epoch = put_next_epoch,
    .owned_since = owned_since,
    .assignment_interval_ms = assignment_interval_ms,
    .batching = ENGINE_BATCH_PER_HEARTBEAT,
    .update = consumer_update_stage,
    .assign = consumer_target_stage,
    .reconcile = consumer_reconcile_stage,
};

/* ---- ConsumerGroupDescribe ------------------------------------------------------------------- */

static void describe_member(const struct engine_member *member,
                            struct arena *arena,
                            struct consumer_group_describe_response_member *out)
{
    const struct groups *groups = member->base.group->groups;
    const struct consumer_current *current = &consumer_member_of(member)->current;
    const consumer_metadata *copy = engine_record_copy(
        arena, &wire_consumer_group_member_metadata_value, consumer_metadata_of(member));
    struct partition_set owned;
    if (copy == NULL || !partition_set_join(arena, &current->assigned, &current->pending, &owned))
        return;
    out->member_id = arena_copy(arena, member->base.id);
    out->member_epoch = member->base.epoch;
    out->member_type = member->classic ? 0 : 1;
    out->instance_id = copy->instance_id;
    out->rack_id = copy->rack_id;
    out->client_id = copy->client_id;
    out->client_host = copy->client_host;
    out->subscribed_topic_regex = copy->subscribed_topic_regex;
    out->subscribed_topic_names.items = copy->subscribed_topic_names.items;
    out->subscribed_topic_names.count = copy->subscribed_topic_names.count;
    out->assignment.topic_partitions.items =
        engine_partitions_describe(groups, arena, &owned, &out->assignment.topic_partitions.count);
    out->target_assignment.topic_partitions.items = engine_partitions_describe(
        groups, arena, consumer_target(consumer_group_of(member->group), member->base.id),
        &out->target_assignment.topic_partitions.count);
}

bool consumer_group_describe(const struct groups *groups,
                             struct arena *arena,
                             struct consumer_group_describe_response_described_group *out)
{
    const struct group *base = groups_find(groups, out->group_id);
    const struct consumer_group *group = consumer_group_find(groups, out->group_id);
    struct consumer_roster roster;
    if (group == NULL || base->status == GROUP_UNLOADED) {
        out->error_code = KAFKA_GROUP_ID_NOT_FOUND;
        out->error_message = group_missing_text(arena, out->group_id, base, VIEW("consumer"));
        return !arena->failed;
    }
    if (!consumer_topics_roster(group, arena, &(struct consumer_edit){0}, &roster) ||
        !GROUP_RESERVE(arena, out->members, base->members.count))
        return false;
    out->group_state = state(base);
    out->group_epoch = base->epoch;
    out->assignment_epoch = group->engine.assignment_epoch;
    out->assignor_name = arena_copy(arena, consumer_target_assignor(groups, &roster));
    list_foreach (link, &base->member_list)
        describe_member(engine_member_at(link), arena, &out->members.items[out->members.count++]);
    return !arena->failed;
}
