/* group_records.c - the types of group, and which of them a record belongs to. */
#include "base/bytes.h"
#include "core/group_conversion/conversion.h"
#include "core/group_dispatch/group_dispatch.h"
#include "core/share_group/share_group.h"
#include "core/streams_group/streams_internal.h"

enum { KEY_LEGACY_COMMIT = 0, KEY_OFFSET_COMMIT = 1, KEY_CLASSIC_GROUP = 2 };

union any_group {
    struct classic_group classic;
    struct consumer_group consumer;
    struct engine_group share;
    struct streams_group streams;
};

struct groups *groups_new(struct mem *mem,
                          const struct group_options *options,
                          uint64_t seed,
                          int64_t now_ms)
{
    static const struct group_types types = {&classic_group_type, sizeof(union any_group),
                                             &conversion_operations};
    return groups_create(mem, &types, options, seed, now_ms);
}

/* Any record but that of a classic group is the same whether it is loaded or applied. */
static enum groups_result apply_record(struct groups *groups,
                                       struct arena *arena,
                                       const struct step_record *record,
                                       struct groups_place place)
{
    static const struct engine_type *const types[] = {&consumer_group_type, &share_group_type,
                                                      &streams_group_type};
    uint16_t key_type = load_be16(record->key.bytes.data);
    enum groups_result result = GROUPS_SKIPPED;
    if (key_type == KEY_LEGACY_COMMIT || key_type == KEY_OFFSET_COMMIT)
        return offsets_apply(groups, arena, record, place);
    for (size_t i = 0; result == GROUPS_SKIPPED && i < ARRAY_SIZE(types); i++)
        result = engine_record_apply(groups, types[i], NULL, arena, record);
    return result;
}

enum groups_result groups_load(struct groups *groups,
                               struct arena *arena,
                               struct view key,
                               struct view value,
                               struct groups_place place)
{
    struct step_record record = {.key.bytes = key, .value.bytes = value};
    uint64_t converted = place.offset == groups->loaded_end ? groups->converted : 0;
    groups->loaded_end = place.offset + 1;
    groups->converted = 0;
    if (key.size < 2) return GROUPS_E_FAULT;
    if (load_be16(key.data) == KEY_CLASSIC_GROUP)
        return classic_record_load(groups, arena, &record, converted);
    return apply_record(groups, arena, &record, place);
}

/* A conversion recreates the members from records. Their timers must go on waiting for the input
 * of their connections, which no record has. */
struct saved_connections {
    struct saved_connections *next;
    struct view member_id;
    uint64_t connections[2];
};

static enum groups_result save_connections(const struct group *group,
                                           struct arena *arena,
                                           struct saved_connections **list)
{
    list_foreach (link, &group->member_list) {
        const struct group_member *member = container_of(link, struct group_member, link);
        struct saved_connections *saved = arena_get(arena, sizeof(*saved));
        if (saved == NULL) return GROUPS_E_MEMORY;
        saved->next = *list;
        saved->member_id = arena_copy(arena, member->id);
        memcpy(saved->connections, member->connections, sizeof(saved->connections));
        *list = saved;
    }
    return arena->failed ? GROUPS_E_MEMORY : GROUPS_OK;
}

static void restore_connections(struct group *group, const struct saved_connections *saved)
{
    for (; saved != NULL; saved = saved->next) {
        struct group_member *member = group_find_member(group, saved->member_id);
        if (member != NULL)
            memcpy(member->connections, saved->connections, sizeof(saved->connections));
    }
}

enum groups_result groups_apply(struct groups *groups, const struct step *step, int64_t offset)
{
    struct group_followup *followup = groups->followup;
    struct group *converted = followup == NULL ? NULL : followup->converts;
    struct saved_connections *saved = NULL;
    enum groups_result result =
        converted == NULL ? GROUPS_OK : save_connections(converted, step->arena, &saved);
    for (uint32_t i = 0; i < step->record_count && result == GROUPS_OK; i++) {
        const struct step_record *record = &step->records[i];
        struct groups_place place = {.offset = offset + i, .producer_id = -1};
        result = load_be16(record->key.bytes.data) == KEY_CLASSIC_GROUP
                     ? classic_record_apply(groups, step->arena, record)
                     : apply_record(groups, step->arena, record, place);
    }
    groups->followup = NULL;
    if (followup != NULL && followup->applied != NULL)
        result = followup->applied(followup, step, result);
    if (result == GROUPS_OK) restore_connections(converted, saved);
    assert(result == GROUPS_OK || result == GROUPS_E_MEMORY); /* A step writes valid records. */
    return result;
}

void groups_failed(struct groups *groups, enum kafka_error error)
{
    struct group_followup *followup = groups->followup;
    groups->followup = NULL;
    if (followup != NULL && followup->failed != NULL) followup->failed(followup, error);
}
