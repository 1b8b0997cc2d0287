/* modern_record.c - writes and applies the records of share and streams groups.
 *
 * After compaction the keys of a group can appear in any order, so any value creates its group and
 * its member, and a member exists for as long as it has a record. */
#include "core/group/modern_internal.h"
#include "core/share_group/share_group.h"
#include "core/streams_group/streams_group.h"
#include "gen/share_group_member_metadata_key.h"
#include "gen/share_group_target_assignment_metadata_value.h"
#include "gen/streams_group_target_assignment_metadata_value.h"

static const struct modern_type *const types[] = {&share_group_type, &streams_group_type};

/* Every key has this layout, or only its first field. */
typedef struct share_group_member_metadata_key record_key;

typedef struct share_group_target_assignment_metadata_value assignment_value;
_Static_assert(sizeof(assignment_value) ==
                   sizeof(struct streams_group_target_assignment_metadata_value),
               "same layout");

const void *modern_record_of_group(const struct modern_group *group, enum modern_key key)
{
    assert(key < MODERN_MEMBER);
    const void *value = group->records[key].value;
    return value != NULL ? value : group->type->records[key].initial;
}

const void *modern_record_of_member(const struct modern_member *member, enum modern_key key)
{
    assert(key >= MODERN_MEMBER);
    const void *value = member->records[key - MODERN_MEMBER].value;
    return value != NULL ? value : member->group->type->records[key].initial;
}

struct view modern_record_encode(struct arena *arena,
                                 const struct wire_message *message,
                                 const void *value)
{
    struct view bytes = step_encode(arena, &(struct step_part){.message = message, .value = value});
    if (bytes.null || message->kind != WIRE_COORDINATOR_VALUE) return bytes;
    return view_of(bytes.data + 2, bytes.size - 2);
}

static void *decode(struct arena *arena, const struct wire_message *message, struct view body)
{
    void *value = body.null ? NULL : arena_get(arena, message->size_bytes);
    if (value == NULL) return NULL;
    struct reader in = reader_of(body);
    return wire_decode(&in, wire_form(message, 0), arena, value) ? value : NULL;
}

void *modern_record_copy(struct arena *arena, const struct wire_message *message, const void *value)
{
    return value == NULL ? NULL
                         : decode(arena, message, modern_record_encode(arena, message, value));
}

void modern_record_free(struct modern_record *record, struct mem *mem)
{
    mem_put(mem, record->value, record->size_bytes);
    *record = (struct modern_record){.value = NULL};
}

enum groups_result modern_record_store(struct modern_record *record,
                                       struct mem *mem,
                                       struct arena *scratch,
                                       const struct wire_message *message,
                                       struct view body)
{
    /* The first decoding measures the block for the second. */
    size_t before_bytes = scratch->used_bytes;
    if (decode(scratch, message, body) == NULL)
        return scratch->failed ? GROUPS_E_MEMORY : GROUPS_E_FAULT;
    size_t decoded_bytes = scratch->used_bytes - before_bytes;
    uint8_t *block = mem_take(mem, decoded_bytes + body.size);
    if (block == NULL) return GROUPS_E_MEMORY;
    struct arena exact = {.mem = mem, .at = block, .end = block + decoded_bytes};
    memcpy(exact.end, body.data, body.size);
    modern_record_free(record, mem);
    record->size_bytes = decoded_bytes + body.size;
    record->body = view_of(exact.end, body.size);
    record->value = decode(&exact, message, record->body);
    assert(record->value == block);
    assert(exact.first == NULL);
    return GROUPS_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

void modern_record_put(const struct modern_group *group,
                       struct step *step,
                       enum modern_key key,
                       struct view member_id,
                       const void *value)
{
    record_key ids = {.group_id = group->id, .member_id = member_id};
    struct step_part k = {.message = group->type->records[key].key, .value = &ids};
    struct step_part v = {.message = group->type->records[key].value, .value = value};
    if (step->arena->failed) return; /* The value may be incomplete. */
    k = (struct step_part){.bytes = step_encode(step->arena, &k)};
    v = (struct step_part){.bytes = value == NULL ? VIEW_NULL : step_encode(step->arena, &v)};
    if (step->arena->failed || step_room(step) == 0 || !step_add_keyed(step, k, v))
        step->arena->failed = true;
}

bool modern_record_update(const struct modern_heartbeat *h,
                          enum modern_key key,
                          struct view member_id,
                          const void *value)
{
    const struct modern_member *member = modern_group_member(h->group, member_id);
    if (h->step->arena->failed) return false;
    if (member != NULL &&
        view_equal(member->records[key - MODERN_MEMBER].body,
                   modern_record_encode(h->step->arena, h->type->records[key].value, value)))
        return false;
    modern_record_put(h->group, h->step, key, member_id, value);
    return true;
}

void modern_record_put_assignment(const struct modern_group *group,
                                  struct step *step,
                                  int32_t epoch,
                                  int64_t wall_ms)
{
    assignment_value value = {.assignment_epoch = epoch, .assignment_timestamp = wall_ms};
    modern_record_put(group, step, MODERN_ASSIGNMENT, VIEW_NULL, &value);
}

void modern_record_read_epochs(struct modern_group *group)
{
    assignment_value assignment = {.assignment_epoch = CONSUMER_EPOCH_FIRST};
    const void *stored = modern_record_of_group(group, MODERN_ASSIGNMENT);
    if (stored != NULL) memcpy(&assignment, stored, sizeof(assignment));
    group->epoch = group->type->read_epoch(group);
    group->assignment_epoch = assignment.assignment_epoch;
    group->assigned_wall_ms = assignment.assignment_timestamp;
}

void modern_record_delete_member(const struct modern_member *member, struct step *step)
{
    modern_record_put(member->group, step, MODERN_CURRENT, member->id, NULL);
    modern_record_put(member->group, step, MODERN_TARGET, member->id, NULL);
    modern_record_put(member->group, step, MODERN_MEMBER, member->id, NULL);
}

/* ---- applying -------------------------------------------------------------------------------- */

struct change {
    struct groups *groups;
    struct arena *arena;
    const struct modern_type *type;
    enum modern_key key;
    record_key ids;
    struct view value; /* Null: a tombstone. */
};

static enum groups_result replace(const struct change *c, struct modern_record *record)
{
    if (c->value.null) {
        modern_record_free(record, c->groups->mem);
        return GROUPS_OK;
    }
    if (c->value.size < 2 || load_be16(c->value.data) != 0) return GROUPS_E_FAULT;
    return modern_record_store(record, c->groups->mem, c->arena, c->type->records[c->key].value,
                               view_of(c->value.data + 2, c->value.size - 2));
}

static enum groups_result apply_to_group(const struct change *c, struct modern_group *group)
{
    int32_t epoch = group->epoch;
    if (c->key == MODERN_GROUP && c->value.null) {
        group_forget(group->base);
        return GROUPS_OK;
    }
    enum groups_result result = replace(c, &group->records[c->key]);
    modern_record_read_epochs(group);
    group->topics_checked = 0;
    if (c->key == MODERN_TOPICS) group->topics_applied_ms = c->groups->now_ms;
    struct group_telling event = {
        .kind = GROUP_EVENT_EPOCH, .contact_ms = -1, .number = (int32_t)group->members.count};
    if (group->epoch != epoch) group_tell(group->base, &event);
    return result;
}

static enum groups_result apply_to_member(const struct change *c, struct modern_group *group)
{
    struct modern_member *member = modern_group_member(group, c->ids.member_id);
    bool has_records = false;
    if (member == NULL && c->value.null) return GROUPS_OK;
    if (member == NULL) member = modern_group_add_member(group, c->ids.member_id);
    if (member == NULL) return GROUPS_E_MEMORY;
    enum groups_result result = replace(c, &member->records[c->key - MODERN_MEMBER]);
    for (size_t i = 0; i < ARRAY_SIZE(member->records); i++)
        has_records |= member->records[i].value != NULL;
    if (has_records) {
        c->type->read_member(member);
        if (c->key == MODERN_CURRENT) modern_group_time_revocation(member);
        return result;
    }
    if (result == GROUPS_OK) modern_group_event(member, member->removal);
    modern_group_free_member(member);
    return result;
}

/* It replaces a group of another type, and keeps its offsets. */
static struct modern_group *create_group(const struct change *c)
{
    struct group *group = groups_find(c->groups, c->ids.group_id);
    if (group == NULL) group = group_new(c->groups, c->ids.group_id);
    if (group == NULL) return NULL;
    group_reset(group);
    group->modern = mem_get(c->groups->mem, sizeof(*group->modern));
    if (group->modern == NULL) return NULL;
    modern_group_init(group->modern, c->type, c->groups, group->id);
    group->modern->base = group;
    return group->modern;
}

static bool find_type(struct change *c, int16_t record_type)
{
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        c->type = types[i];
        for (c->key = 0; c->key < MODERN_KEYS; c->key++)
            if (c->type->records[c->key].key->api_key == record_type) return true;
    }
    return false;
}

enum groups_result modern_record_apply(struct groups *groups,
                                       struct arena *arena,
                                       struct view key,
                                       struct view value)
{
    struct change c = {.groups = groups, .arena = arena, .value = value};
    if (!find_type(&c, (int16_t)load_be16(key.data))) return GROUPS_SKIPPED;
    const struct wire_message *message = c.type->records[c.key].key;
    const void *ids = group_part_decode(arena, key, message, 0);
    if (ids == NULL) return arena->failed ? GROUPS_E_MEMORY : GROUPS_E_FAULT;
    assert(message->size_bytes <= sizeof(c.ids));
    memcpy(&c.ids, ids, message->size_bytes);
    struct modern_group *group = modern_group_find(groups, c.type, c.ids.group_id);
    if (group == NULL && value.null) return GROUPS_OK;
    if (group == NULL) group = create_group(&c);
    if (group == NULL) return GROUPS_E_MEMORY;
    return c.key < MODERN_MEMBER ? apply_to_group(&c, group) : apply_to_member(&c, group);
}
