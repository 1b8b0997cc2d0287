/* modern_group.c - members, settings, timers and offset fencing of share and streams groups. */
#include "core/config.h"
#include "core/group/modern_internal.h"
#include "core/group/offsets.h"
#include "core/metadata/image.h"

void modern_group_init(struct modern_group *group,
                       const struct modern_type *type,
                       struct groups *groups,
                       struct view id)
{
    *group = (struct modern_group){
        .type = type, .groups = groups, .id = id, .shutdown_member = VIEW_NULL};
    map_init(&group->members, groups->mem, groups->seed);
    list_init(&group->member_list);
    modern_record_read_epochs(group);
}

void modern_group_free(struct group *group)
{
    struct modern_group *modern = group->modern;
    if (modern == NULL) return;
    list_foreach (link, &modern->member_list)
        modern_group_free_member(modern_member_at(link));
    for (size_t i = 0; i < ARRAY_SIZE(modern->records); i++)
        modern_record_free(&modern->records[i], group->groups->mem);
    assert(modern->shutdown_member.null);
    map_free(&modern->members);
    group->modern = mem_put(group->groups->mem, modern, sizeof(*modern));
}

struct modern_group *modern_group_find(const struct groups *groups,
                                       const struct modern_type *type,
                                       struct view id)
{
    const struct group *group = groups_find(groups, id);
    return group != NULL && group_type_of(group) == &type->base ? group->modern : NULL;
}

uint32_t modern_group_member_count(const struct group *group)
{
    return group->modern->members.count;
}

int32_t modern_group_epoch(const struct group *group)
{
    return group->modern->epoch;
}

enum step_result modern_group_tombstones(const struct group *group, struct step *step)
{
    static const enum modern_key keys[] = {MODERN_ASSIGNMENT, MODERN_TOPICS, MODERN_GROUP};
    assert(group->modern->members.count == 0);
    if (step_room(step) < ARRAY_SIZE(keys)) return STEP_MORE;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        modern_record_put(group->modern, step, keys[i], VIEW_NULL, NULL);
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

/* ---- settings -------------------------------------------------------------------------------- */

static struct view broker_text(const struct modern_group *group, const char *name)
{
    const struct group_options *options = &group->groups->options;
    return options->setting(options->setting_context, view_of_string(name));
}

static struct view override_text(const struct modern_group *group, const char *name)
{
    const struct image *image = group->groups->image;
    if (name == NULL || image == NULL) return VIEW_NULL;
    const struct image_configs *own = image_configs(image, IMAGE_RESOURCE_GROUP, group->id);
    return own == NULL ? VIEW_NULL : image_config(own, view_of_string(name));
}

static int64_t broker_number(const struct modern_group *group, const char *name, int64_t otherwise)
{
    int64_t number;
    return name != NULL && config_parse_int64(broker_text(group, name), &number) ? number
                                                                                 : otherwise;
}

struct view modern_group_text(const struct modern_group *group, const struct modern_setting *of)
{
    struct view text = override_text(group, of->name);
    return text.null ? broker_text(group, of->broker) : text;
}

int64_t modern_group_number(const struct modern_group *group, const struct modern_setting *of)
{
    struct view text = override_text(group, of->name);
    int64_t number;
    if (text.null || !config_parse_int64(text, &number)) return broker_number(group, of->broker, 0);
    int64_t min = broker_number(group, of->min, 0), max = broker_number(group, of->max, INT64_MAX);
    return number < min ? min : MIN(number, max);
}

/* ---- members --------------------------------------------------------------------------------- */

struct modern_member *modern_group_member(const struct modern_group *group, struct view id)
{
    struct map_node *node = id.null ? NULL : map_find(&group->members, id);
    return node == NULL ? NULL : container_of(node, struct modern_member, by_id);
}

struct modern_member *modern_group_add_member(struct modern_group *group, struct view id)
{
    struct modern_member *member = mem_get(group->groups->mem, sizeof(*member) + id.size);
    if (member == NULL) return NULL;
    if (id.size > 0) memcpy(member + 1, id.data, id.size);
    member->by_id.key = member->id = view_of(member + 1, id.size);
    if (!map_insert(&group->members, &member->by_id))
        return mem_put(group->groups->mem, member, sizeof(*member) + id.size);
    list_append(&group->member_list, &member->link);
    member->group = group;
    member->session.kind = TIMER_MODERN_SESSION;
    member->rebalance.kind = TIMER_MODERN_REBALANCE;
    wheel_entry_init(&member->session.entry);
    wheel_entry_init(&member->rebalance.entry);
    if (group->groups->loaded_wall_ms >= 0) {
        modern_group_renew_session(member, group->groups->now_ms);
        modern_group_event(member, GROUP_EVENT_JOINED);
    }
    return member;
}

void modern_group_free_member(struct modern_member *member)
{
    struct modern_group *group = member->group;
    struct mem *mem = group->groups->mem;
    group_timer_cancel(group->base, &member->session);
    group_timer_cancel(group->base, &member->rebalance);
    for (size_t i = 0; i < ARRAY_SIZE(member->records); i++)
        modern_record_free(&member->records[i], mem);
    modern_record_free(&member->task_offsets, mem);
    map_remove(&group->members, &member->by_id);
    list_remove(&member->link);
    mem_put(mem, member, sizeof(*member) + member->id.size);
    if (group->members.count == 0) group_text_free(mem, &group->shutdown_member);
}

void modern_group_event(const struct modern_member *member, enum group_event_kind kind)
{
    const struct modern_group *group = member->group;
    if (group->groups->loaded_wall_ms < 0) return;
    int64_t session_ms = modern_group_number(group, &group->type->session);
    struct group_telling event = {
        .kind = kind,
        .member = member->id,
        .contact_ms = member->session.entry.deadline_ms - member->session.postponed_ms - session_ms,
        .number = kind == GROUP_EVENT_HELD_ON ? member->rebalance_ms : (int32_t)session_ms,
    };
    group_tell(group->base, &event);
}

void modern_group_remove(struct modern_member *member, struct step *step, enum group_event_kind why)
{
    const struct modern_group *group = member->group;
    member->removal = why;
    modern_record_delete_member(member, step);
    group->type->put_next_epoch(member, step);
    if (group->members.count == 1) modern_record_put_assignment(group, step, group->epoch + 1, 0);
}

/* ---- timers ---------------------------------------------------------------------------------- */

void modern_group_renew_session(struct modern_member *member, int64_t contact_ms)
{
    const struct modern_group *group = member->group;
    member_connections_add(&member->connections, group->groups->connection_id);
    group_timer_defer(group->base, &member->session,
                      contact_ms + modern_group_number(group, &group->type->session));
}

void modern_group_time_revocation(struct modern_member *member)
{
    struct group *group = member->group->base;
    if (member->revoking && group->groups->loaded_wall_ms >= 0)
        group_timer_set(group, &member->rebalance,
                        group->groups->now_ms + MAX(member->rebalance_ms, 0));
    else
        group_timer_cancel(group, &member->rebalance);
}

void modern_group_loaded(struct group *group)
{
    list_foreach (link, &group->modern->member_list) {
        modern_group_renew_session(modern_member_at(link), group->groups->now_ms);
        modern_group_time_revocation(modern_member_at(link));
    }
}

struct modern_member *modern_group_timer_member(struct group_timer *timer)
{
    if (timer->kind == TIMER_MODERN_SESSION)
        return container_of(timer, struct modern_member, session);
    return container_of(timer, struct modern_member, rebalance);
}

void modern_group_timeout(struct group_timer *timer, struct step *step)
{
    struct modern_member *member = modern_group_timer_member(timer);
    int64_t deadline_ms = timer->entry.deadline_ms - timer->postponed_ms;
    /* It fires again if the records cannot be appended. */
    group_timer_set(member->group->base, timer, step->now_ms + CONSUMER_RETRY_MS);
    timer->postponed_ms = (int32_t)MIN(timer->entry.deadline_ms - deadline_ms, INT32_MAX);
    modern_group_remove(member, step,
                        timer == &member->session ? GROUP_EVENT_SILENT : GROUP_EVENT_HELD_ON);
    if (step->arena->failed) step->record_count = 0;
}

/* ---- offsets --------------------------------------------------------------------------------- */

enum kafka_error modern_group_check_commit(const struct modern_group *group,
                                           const struct offsets_commit *in,
                                           int16_t version)
{
    struct modern_member *member = modern_group_member(group, in->member_id);
    bool anonymous = in->generation == -1 && in->member_id.size == 0 && in->instance_id.null;
    if (!group_has_offsets(group->base)) return KAFKA_GROUP_ID_NOT_FOUND;
    if (in->generation < 0 && group->members.count == 0) return KAFKA_NONE;
    if (in->transactional && anonymous) return KAFKA_NONE;
    if (member == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    /* Its heartbeats may wait behind this request. */
    if (!in->transactional)
        member_connections_add(&member->connections, group->groups->connection_id);
    if (!in->transactional && version < 9) return KAFKA_UNSUPPORTED_VERSION;
    return in->generation > member->epoch ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_NONE;
}

enum kafka_error modern_group_check_offset(const struct modern_group *group,
                                           const struct offsets_commit *in,
                                           const struct offsets_put *put)
{
    const struct modern_member *member = modern_group_member(group, in->member_id);
    if (!group_has_offsets(group->base)) return KAFKA_GROUP_ID_NOT_FOUND;
    if (member == NULL || in->generation >= member->epoch) return KAFKA_NONE;
    return group->type->owned_since(member, put, in->generation) ? KAFKA_NONE
                                                                 : KAFKA_STALE_MEMBER_EPOCH;
}

enum kafka_error modern_group_check_fetch(const struct modern_group *group,
                                          struct view member_id,
                                          int32_t epoch)
{
    const struct modern_member *member = modern_group_member(group, member_id);
    if (!group_has_offsets(group->base) || (member_id.null && epoch < 0)) return KAFKA_NONE;
    if (member == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return epoch == member->epoch ? KAFKA_NONE : KAFKA_STALE_MEMBER_EPOCH;
}
