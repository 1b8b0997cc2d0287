/* group.c - groups by id: their creation, change of type, listing and deletion; see group.h. */
#include "base/xxh3.h"
#include "core/group/group_internal.h"
#include "core/join.h"

/* ---- loading and unloading ------------------------------------------------------------------- */

struct groups *groups_create(struct mem *mem,
                             const struct group_types *types,
                             const struct group_options *options,
                             uint64_t seed,
                             int64_t now_ms)
{
    struct groups *groups = mem_get(mem, sizeof(*groups));
    if (groups == NULL) return NULL;
    groups->mem = mem;
    groups->types = types;
    groups->options = *options;
    groups->seed = seed;
    groups->topics_version = 1; /* A group begins at 0, so it checks its topics. */
    groups->now_ms = now_ms;
    groups->loaded_wall_ms = -1;
    map_init(&groups->by_id, mem, seed);
    list_init(&groups->all);
    list_init(&groups->cursors);
    map_init(&groups->topic_index, mem, seed);
    list_init(&groups->deleted_topics);
    list_init(&groups->answers);
    list_init(&groups->pending_offsets);
    map_init(&groups->pending_by_partition, mem, seed);
    map_init(&groups->pending_by_producer, mem, seed);
    wheel_init(&groups->wheel, now_ms);
    return groups;
}

void groups_configure(struct groups *groups,
                      const struct image *image,
                      const struct consumer_group_options *options)
{
    groups->image = image;
    groups->consumer_options = *options;
}

void groups_topics_changed(struct groups *groups)
{
    groups->topics_version++;
}

bool groups_loaded(struct groups *groups, const struct step *step)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    groups_begin(groups, step);
    groups->loaded_wall_ms = step->wall_ms;
    for (struct group *group; (group = groups_cursor_resume(groups, &groups->starting)) != NULL;) {
        if (groups->work >= work_end) return false;
        groups_cursor_advance(&groups->starting);
        group_count_work(group);
        group->type->loaded(group);
    }
    return true;
}

bool groups_unload(struct groups *groups, enum kafka_error error)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    for (struct group *group; (group = groups_cursor_resume(groups, &groups->unloading)) != NULL;) {
        if (groups->work >= work_end) return false;
        groups_cursor_advance(&groups->unloading);
        group_count_work(group);
        if (group->type->unload != NULL) group->type->unload(group, error);
        group->status = GROUP_UNLOADED;
    }
    return true;
}

bool groups_release(struct groups *groups)
{
    uint64_t work_end = groups->work + GROUPS_SLICE_WORK;
    while (!list_empty(&groups->all) && groups->work < work_end) {
        struct group *group = container_of(groups->all.next, struct group, link);
        assert(group->status == GROUP_UNLOADED);
        group_count_work(group);
        offsets_free(group, GROUPS_SLICE_WORK);
        if (group->offsets.count == 0) group_free(group);
    }
    return list_empty(&groups->all);
}

struct groups *groups_free(struct groups *groups)
{
    if (groups == NULL) return NULL;
    assert(list_empty(&groups->answers));
    list_foreach (link, &groups->all)
        group_free(container_of(link, struct group, link));
    offsets_pending_free(groups);
    list_foreach (link, &groups->cursors)
        groups_cursor_close(container_of(link, struct groups_cursor, link));
    assert(groups->topic_index.count == 0);
    map_free(&groups->topic_index);
    map_free(&groups->by_id);
    return mem_put(groups->mem, groups, sizeof(*groups));
}

void groups_begin(struct groups *groups, const struct step *step)
{
    groups->now_ms = step->now_ms;
    groups->wall_ms = step->wall_ms;
    groups->connection_id = step->caller.connection_id;
    groups->followup = NULL;
}

uint32_t groups_count(const struct groups *groups)
{
    return groups->by_id.count;
}

bool groups_have(const struct groups *groups, struct view id)
{
    return groups_find(groups, id) != NULL;
}

/* ---- slices ---------------------------------------------------------------------------------- */

uint64_t groups_work_take(struct groups *groups)
{
    uint64_t work = groups->work;
    groups->work = 0;
    return work;
}

void group_count_work(const struct group *group)
{
    group->groups->work += 1 + group->members.count;
}

static void cursor_set(const struct groups *groups, struct groups_cursor *cursor, struct list *link)
{
    cursor->next = link == &groups->all ? NULL : container_of(link, struct group, link);
    if (cursor->next != NULL && cursor->next->serial >= cursor->serial_end) cursor->next = NULL;
}

void groups_cursor_open(struct groups *groups, struct groups_cursor *cursor)
{
    cursor->serial_end = groups->serial_next;
    cursor_set(groups, cursor, groups->all.next);
    list_append(&groups->cursors, &cursor->link);
}

void groups_cursor_close(struct groups_cursor *cursor)
{
    if (cursor->link.next != NULL) list_remove(&cursor->link);
    *cursor = (struct groups_cursor){.next = NULL};
}

void groups_cursor_advance(struct groups_cursor *cursor)
{
    cursor_set(cursor->next->groups, cursor, cursor->next->link.next);
}

struct group *groups_cursor_resume(struct groups *groups, struct groups_cursor *cursor)
{
    if (cursor->link.next == NULL) groups_cursor_open(groups, cursor);
    if (cursor->next == NULL) groups_cursor_close(cursor);
    return cursor->next;
}

/* ---- groups ---------------------------------------------------------------------------------- */

static void group_init(struct group *group,
                       struct groups *groups,
                       const struct group_type *type,
                       struct view id)
{
    *group = (struct group){.groups = groups, .type = type, .id = id, .protocol_type = VIEW_NULL};
    map_init(&group->members, groups->mem, groups->seed);
    map_init(&group->instances, groups->mem, groups->seed);
    map_init(&group->offsets, groups->mem, groups->seed);
    map_init(&group->topics, groups->mem, groups->seed);
    list_init(&group->member_list);
    list_init(&group->topic_list);
    type->init(group);
}

static void group_clear(struct group *group)
{
    group->type->clear(group);
    assert(group->members.count == 0);
    assert(group->instances.count == 0);
    map_free(&group->members);
    map_free(&group->instances);
}

struct group *group_new(struct groups *groups, struct view id)
{
    size_t id_at = groups->types->group_bytes;
    struct group *group = mem_get(groups->mem, id_at + id.size);
    if (group == NULL) return NULL;
    if (id.size > 0) memcpy((uint8_t *)group + id_at, id.data, id.size);
    group_init(group, groups, groups->types->initial, view_of((uint8_t *)group + id_at, id.size));
    group->status = GROUP_LIVE;
    group->serial = groups->serial_next++;
    group->by_id.key = group->id;
    if (!map_insert(&groups->by_id, &group->by_id))
        return mem_put(groups->mem, group, id_at + id.size);
    list_append(&groups->all, &group->link);
    return group;
}

void group_free(struct group *group)
{
    struct groups *groups = group->groups;
    assert(group->status != GROUP_DRAFT);
    list_foreach (link, &groups->cursors) {
        struct groups_cursor *cursor = container_of(link, struct groups_cursor, link);
        if (cursor->next == group) groups_cursor_advance(cursor);
    }
    group_clear(group);
    offsets_free(group, UINT32_MAX);
    group_history_free(group);
    map_free(&group->offsets);
    map_free(&group->topics);
    map_remove(&groups->by_id, &group->by_id);
    list_remove(&group->link);
    mem_put(groups->mem, group, groups->types->group_bytes + group->id.size);
}

struct group *group_draft(struct groups *groups,
                          struct step *step,
                          const struct group_type *type,
                          struct view id)
{
    struct group *group = step_get(step, groups->types->group_bytes);
    if (group != NULL) group_init(group, groups, type, id);
    return group;
}

void group_draft_free(struct group *group)
{
    assert(group->status == GROUP_DRAFT);
    group_clear(group);
}

void group_reset(struct group *group, const struct group_type *type)
{
    group_clear(group);
    memset(group + 1, 0, group->groups->types->group_bytes - sizeof(*group));
    group->type = type;
    group->epoch = 0;
    group->protocol_type = VIEW_NULL;
    type->init(group);
}

void group_forget(struct group *group)
{
    const struct group_followup *followup = group->groups->followup;
    bool keeps_history = followup != NULL && followup->converts != NULL;
    if (group->offsets.count == 0 && !keeps_history)
        group_free(group);
    else
        group_reset(group, group->groups->types->initial);
}

enum group_usage group_usage(const struct group *group)
{
    if (group->members.count > 0) return GROUP_IN_USE;
    return group->type->usage == NULL ? GROUP_UNUSED : group->type->usage(group);
}

struct view group_missing_text(struct arena *arena,
                               struct view id,
                               const struct group *found,
                               struct view wanted_type)
{
    if (found == NULL) return JOIN(arena, VIEW("Group "), id, VIEW(" not found."));
    return JOIN(arena, VIEW("Group "), id, VIEW(" is not a "), wanted_type, VIEW(" group."));
}

uint64_t group_id_hash(struct view id)
{
    return xxh3_64(id.data, id.size) | 1;
}

bool group_text_set(struct mem *mem, struct view *text, struct view to)
{
    struct view made = to;
    if (!to.null && to.size > 0) {
        uint8_t *bytes = mem_get(mem, to.size);
        if (bytes == NULL) return false;
        memcpy(bytes, to.data, to.size);
        made = view_of(bytes, to.size);
    } else if (!to.null) {
        made = VIEW_EMPTY;
    }
    group_text_free(mem, text);
    *text = made;
    return true;
}

void group_text_free(struct mem *mem, struct view *text)
{
    if (!text->null && text->size > 0) mem_put(mem, (void *)(uintptr_t)text->data, text->size);
    *text = VIEW_NULL;
}

/* ---- requests of administrators -------------------------------------------------------------- */

bool groups_list(struct groups_cursor *cursor, struct group_listed *out)
{
    const struct group *group = cursor->next;
    if (group == NULL) return false;
    groups_cursor_advance(cursor);
    group_count_work(group);
    *out = (struct group_listed){
        .id = group->id,
        .protocol_type = group->protocol_type.null ? VIEW_EMPTY : group->protocol_type,
        .state = group->type->state(group),
        .type = group->type->name,
    };
    return true;
}

struct delete_followup {
    struct group_followup base;
    struct group *group;
};

static void delete_failed(struct group_followup *followup, enum kafka_error error)
{
    (void)error;
    container_of(followup, struct delete_followup, base)->group->deleting = false;
}

enum step_result group_delete(struct groups *groups,
                              struct step *step,
                              struct view id,
                              enum kafka_error *out)
{
    struct group *group = groups_find(groups, id);
    groups_begin(groups, step);
    *out = group == NULL || group->status == GROUP_UNLOADED ? KAFKA_GROUP_ID_NOT_FOUND
           : group_usage(group) == GROUP_IN_USE             ? KAFKA_NON_EMPTY_GROUP
                                                            : KAFKA_NONE;
    if (group != NULL) group->deleting = false;
    if (*out != KAFKA_NONE) return STEP_DONE;
    enum step_result result = offsets_tombstones(group, step);
    if (result == STEP_DONE) result = group->type->tombstones(group, step);
    if (result != STEP_MORE) return result;
    struct delete_followup *followup = step_get(step, sizeof(*followup));
    if (followup == NULL) return STEP_E_MEMORY;
    *followup = (struct delete_followup){.base.failed = delete_failed, .group = group};
    groups->followup = &followup->base;
    group->deleting = true;
    return STEP_MORE;
}

bool group_is_being_deleted(const struct groups *groups, struct view id)
{
    const struct group *group = groups_find(groups, id);
    return group != NULL && group->deleting;
}

enum kafka_error group_force_rebalance(struct groups *groups, struct step *step, struct view id)
{
    struct group *group = groups_find(groups, id);
    if (group == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    if (group->members.count == 0) return KAFKA_UNKNOWN_MEMBER_ID;
    groups_begin(groups, step);
    return group->type->rebalance(group, step) ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}
