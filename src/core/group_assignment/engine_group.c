/* engine_group.c - the state, settings and offset fencing of consumer, share and streams groups. */
#include "core/config.h"
#include "core/group/offsets.h"
#include "core/group_assignment/engine_internal.h"
#include "core/metadata/image.h"

void engine_group_init(struct group *base)
{
    struct engine_group *group = engine_group_of(base);
    group->type = (const struct engine_type *)base->type;
    base->protocol_type = base->type->name;
    base->epoch = group->assignment_epoch = ENGINE_EPOCH_FIRST;
}

void engine_group_clear(struct group *base)
{
    struct engine_group *group = engine_group_of(base);
    list_foreach (link, &base->member_list)
        engine_member_free(engine_member_at(link));
    for (size_t i = 0; i < ARRAY_SIZE(group->records); i++)
        engine_record_free(&group->records[i], base->groups->mem);
}

void engine_group_loaded(struct group *base)
{
    list_foreach (link, &base->member_list) {
        engine_member_renew(engine_member_at(link), base->groups->now_ms);
        engine_member_time_revocation(engine_member_at(link));
    }
}

enum step_result engine_group_tombstones(const struct group *base, struct step *step)
{
    static const enum engine_key keys[] = {ENGINE_ASSIGNMENT, ENGINE_TOPICS, ENGINE_GROUP};
    assert(base->members.count == 0);
    if (group_step_is_full(step) || step_room(step) < ARRAY_SIZE(keys)) return STEP_MORE;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        engine_record_put(engine_group_of(base), step, keys[i], VIEW_NULL, NULL);
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

int32_t engine_group_next_epoch(const struct engine_group *group)
{
    return group->base.epoch == INT32_MAX ? INT32_MAX : group->base.epoch + 1;
}

bool engine_group_rebalance(struct group *base, struct step *step)
{
    const struct engine_group *group = engine_group_of(base);
    engine_record_put_epoch(group, step, group->metadata_hash);
    return engine_records_complete(step);
}

struct view engine_group_state(const struct engine_group *group,
                               bool (*is_stable)(const struct engine_member *member))
{
    if (group->base.members.count == 0) return VIEW("Empty");
    if (group->base.epoch > group->assignment_epoch) return VIEW("Assigning");
    list_foreach (link, &group->base.member_list) {
        const struct engine_member *member = engine_member_at(link);
        if (!is_stable(member) || member->base.epoch != group->assignment_epoch)
            return VIEW("Reconciling");
    }
    return VIEW("Stable");
}

/* ---- settings -------------------------------------------------------------------------------- */

static struct view broker_text(const struct engine_group *group, const char *name)
{
    const struct group_options *options = &group->base.groups->options;
    return options->setting(options->setting_context, view_of_string(name));
}

static struct view override_text(const struct engine_group *group, const char *name)
{
    const struct image *image = group->base.groups->image;
    if (name == NULL || image == NULL) return VIEW_NULL;
    const struct image_configs *own = image_configs(image, IMAGE_RESOURCE_GROUP, group->base.id);
    return own == NULL ? VIEW_NULL : image_config(own, view_of_string(name));
}

static int64_t broker_number(const struct engine_group *group, const char *name, int64_t otherwise)
{
    int64_t number;
    return name != NULL && config_parse_int64(broker_text(group, name), &number) ? number
                                                                                 : otherwise;
}

struct view engine_group_text(const struct engine_group *group, const struct engine_setting *of)
{
    struct view text = override_text(group, of->name);
    return text.null ? broker_text(group, of->broker) : text;
}

int64_t engine_group_number(const struct engine_group *group, const struct engine_setting *of)
{
    struct view text = override_text(group, of->name);
    int64_t number;
    if (text.null || !config_parse_int64(text, &number)) return broker_number(group, of->broker, 0);
    int64_t min = broker_number(group, of->min, 0), max = broker_number(group, of->max, INT64_MAX);
    return number < min ? min : MIN(number, max);
}

/* ---- offsets --------------------------------------------------------------------------------- */

static enum kafka_error stale_epoch(const struct engine_member *member)
{
    return member->classic ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
}

/* An older epoch passes here, and is checked for each partition. */
enum kafka_error engine_check_commit(struct group *base,
                                     const struct offsets_commit *in,
                                     int16_t version)
{
    struct engine_member *member = engine_member_find(engine_group_of(base), in->member_id);
    bool anonymous = in->generation == -1 && in->member_id.size == 0 && in->instance_id.null;
    if (base->type->subscribed == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    if (in->generation < 0 && base->members.count == 0) return KAFKA_NONE;
    if (in->transactional && anonymous) return KAFKA_NONE;
    if (member == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    /* Its heartbeats may wait behind this request. */
    if (!in->transactional) group_member_note_connection(&member->base);
    if (!in->transactional && !member->classic && version < 9) return KAFKA_UNSUPPORTED_VERSION;
    return in->generation > member->base.epoch ? stale_epoch(member) : KAFKA_NONE;
}

/* With an older epoch, a member may commit the partitions that it has owned since (KIP-1251). */
enum kafka_error engine_check_offset(const struct group *base,
                                     const struct offsets_commit *in,
                                     const struct offsets_put *put)
{
    const struct engine_group *group = engine_group_of(base);
    const struct engine_member *member = engine_member_find(group, in->member_id);
    if (base->type->subscribed == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    if (member == NULL || in->generation >= member->base.epoch) return KAFKA_NONE;
    return group->type->owned_since(member, put, in->generation) ? KAFKA_NONE : stale_epoch(member);
}

enum kafka_error engine_check_fetch(const struct group *base, struct view member_id, int32_t epoch)
{
    const struct engine_member *member = engine_member_find(engine_group_of(base), member_id);
    if (base->type->subscribed == NULL || (member_id.null && epoch < 0)) return KAFKA_NONE;
    if (member == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return epoch == member->base.epoch ? KAFKA_NONE : stale_epoch(member);
}
