/* engine_record.c - writes, stores and applies the records of consumer, share and streams groups.
 *
 * After compaction the keys of a group can appear in any order, so any value creates its group and
 * its member, and a member exists for as long as it has a record. A log that is compacted while it
 * is loaded also shows old values without the tombstones that followed them. So no order of records
 * is invalid: only the last record of each key is sure to be seen, and it alone decides. */
#include "core/group_assignment/engine_internal.h"
#include "gen/consumer_group_member_metadata_key.h"
#include "gen/consumer_group_metadata_value.h"
#include "gen/consumer_group_target_assignment_metadata_value.h"
#include "gen/share_group_metadata_value.h"
#include "gen/share_group_target_assignment_metadata_value.h"
#include "gen/streams_group_metadata_value.h"
#include "gen/streams_group_target_assignment_metadata_value.h"

/* Every key has this layout, or only its first field. */
typedef struct consumer_group_member_metadata_key record_key;

/* Every group record begins like this. */
struct group_prefix {
    int32_t epoch;
    int64_t metadata_hash;
};
#define HAS_GROUP_PREFIX(type)                                                                     \
    _Static_assert(offsetof(type, epoch) == 0 && offsetof(type, metadata_hash) == 8, "same layout")
HAS_GROUP_PREFIX(struct consumer_group_metadata_value);
HAS_GROUP_PREFIX(struct share_group_metadata_value);
HAS_GROUP_PREFIX(struct streams_group_metadata_value);

typedef struct consumer_group_target_assignment_metadata_value assignment_value;
_Static_assert(sizeof(assignment_value) ==
                       sizeof(struct share_group_target_assignment_metadata_value) &&
                   sizeof(assignment_value) ==
                       sizeof(struct streams_group_target_assignment_metadata_value),
               "same layout");

struct view engine_record_encode(struct arena *arena,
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

void *engine_record_copy(struct arena *arena, const struct wire_message *message, const void *value)
{
    return value == NULL ? NULL
                         : decode(arena, message, engine_record_encode(arena, message, value));
}

void engine_record_free(struct engine_record *record, struct mem *mem)
{
    mem_put(mem, record->value, record->size_bytes);
    *record = (struct engine_record){.value = NULL};
}

enum groups_result engine_record_store(struct engine_record *record,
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
    engine_record_free(record, mem);
    record->size_bytes = decoded_bytes + body.size;
    record->body = view_of(exact.end, body.size);
    record->value = decode(&exact, message, record->body);
    assert(record->value == block);
    assert(exact.first == NULL);
    return GROUPS_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

void engine_record_put(const struct engine_group *group,
                       struct step *step,
                       enum engine_key key,
                       struct view member_id,
                       const void *value)
{
    record_key ids = {.group_id = group->base.id, .member_id = member_id};
    struct step_part part = {.message = group->type->records[key].value, .value = value};
    /* After a failure the value may be incomplete. */
    if (!step->arena->failed && !group_record_put(step, group->type->records[key].key, &ids, part))
        step->arena->failed = true;
}

bool engine_record_update(const struct engine_heartbeat *h,
                          enum engine_key key,
                          struct view member_id,
                          const void *value)
{
    const struct engine_member *member = engine_member_find(h->group, member_id);
    if (h->step->arena->failed) return false;
    if (member != NULL &&
        view_equal(member->records[key - ENGINE_MEMBER].body,
                   engine_record_encode(h->step->arena, h->type->records[key].value, value)))
        return false;
    engine_record_put(h->group, h->step, key, member_id, value);
    return true;
}

void engine_record_put_assignment(const struct engine_group *group,
                                  struct step *step,
                                  int32_t epoch,
                                  int64_t wall_ms)
{
    assignment_value value = {.assignment_epoch = epoch, .assignment_timestamp = wall_ms};
    engine_record_put(group, step, ENGINE_ASSIGNMENT, VIEW_NULL, &value);
}

void engine_record_put_epoch(const struct engine_group *group, struct step *step, int64_t hash)
{
    struct group_prefix next = {engine_group_next_epoch(group), hash};
    size_t size = group->type->records[ENGINE_GROUP].value->size_bytes;
    void *value = step_get(step, size);
    if (value == NULL) return;
    memcpy(value, engine_record_of_group(group, ENGINE_GROUP), size);
    memcpy(value, &next, sizeof(next));
    engine_record_put(group, step, ENGINE_GROUP, VIEW_NULL, value);
}

bool engine_records_complete(struct step *step)
{
    if (!step->arena->failed) return true;
    if (step_room(step) == 0) step->arena->failed = false; /* There is memory for a response. */
    step->record_count = 0;
    return false;
}

void engine_record_delete_member(const struct engine_member *member, struct step *step)
{
    engine_record_put(member->group, step, ENGINE_CURRENT, member->base.id, NULL);
    engine_record_put(member->group, step, ENGINE_TARGET, member->base.id, NULL);
    engine_record_put(member->group, step, ENGINE_MEMBER, member->base.id, NULL);
}

/* ---- applying -------------------------------------------------------------------------------- */

enum groups_result engine_record_replace(const struct engine_change *c,
                                         struct engine_record *record)
{
    struct mem *mem = c->group->base.groups->mem;
    if (c->value.null) {
        engine_record_free(record, mem);
        return GROUPS_OK;
    }
    if (c->value.size < 2 || load_be16(c->value.data) != 0) return GROUPS_E_FAULT;
    return engine_record_store(record, mem, c->arena, c->group->type->records[c->key].value,
                               view_of(c->value.data + 2, c->value.size - 2));
}

enum groups_result engine_record_apply_to_group(const struct engine_change *c)
{
    struct engine_group *group = c->group;
    assert(c->key < ENGINE_MEMBER);
    assert(c->key != ENGINE_GROUP || !c->value.null);
    enum groups_result result = engine_record_replace(c, &group->records[c->key]);
    if (result != GROUPS_OK) return result;
    const void *value = group->records[c->key].value;
    group->applied_ms[c->key] = group->base.groups->now_ms;
    if (c->key == ENGINE_GROUP) {
        struct group_prefix prefix;
        memcpy(&prefix, value, sizeof(prefix));
        bool changed = prefix.epoch != group->base.epoch;
        group->base.epoch = prefix.epoch;
        group->metadata_hash = prefix.metadata_hash;
        if (changed) group_history_add(&group->base, GROUP_EVENT_EPOCH);
    } else if (c->key == ENGINE_ASSIGNMENT) {
        assignment_value assignment = {.assignment_epoch = ENGINE_EPOCH_FIRST};
        if (value != NULL) memcpy(&assignment, value, sizeof(assignment));
        group->assignment_epoch = assignment.assignment_epoch;
        group->assigned_wall_ms = assignment.assignment_timestamp;
    }
    return GROUPS_OK;
}

static enum groups_result apply_to_member(const struct engine_change *c)
{
    const struct groups *groups = c->group->base.groups;
    bool loaded = groups->loaded_wall_ms >= 0; /* Until then, no timer runs. */
    struct engine_member *member = engine_member_find(c->group, c->member_id);
    bool has_records = false;
    if (member == NULL) {
        if (c->value.null) return GROUPS_OK;
        member = engine_member_add(c->group, c->member_id);
        if (member == NULL) return GROUPS_E_MEMORY;
        if (loaded) engine_member_renew(member, groups->now_ms);
        group_history_add_member(&member->base, GROUP_EVENT_JOINED);
    }
    enum groups_result result = engine_record_replace(c, &member->records[c->key - ENGINE_MEMBER]);
    for (size_t i = 0; i < ARRAY_SIZE(member->records); i++)
        has_records |= member->records[i].value != NULL;
    if (has_records) {
        c->group->type->read_member(member);
        if (loaded && c->key == ENGINE_CURRENT) engine_member_time_revocation(member);
        return result;
    }
    if (result == GROUPS_OK) group_history_add_member(&member->base, member->removal);
    engine_member_free(member);
    return result;
}

/* A value creates its group, in place of a group of another type, whose offsets it keeps. */
static enum groups_result create_group(struct groups *groups,
                                       const struct engine_type *type,
                                       struct view id,
                                       struct engine_group **out)
{
    struct group *group = groups_find(groups, id);
    if (group == NULL) group = group_new(groups, id);
    if (group == NULL) return GROUPS_E_MEMORY;
    group_reset(group, &type->base);
    *out = engine_group_of(group);
    return GROUPS_OK;
}

/* If the group's values were compacted, it has another type here, or only offsets. It ends too. */
static void delete_group(struct groups *groups, const struct engine_type *type, struct view id)
{
    struct group *group = groups_find(groups, id);
    if (type->downgrades) groups->converted = group_id_hash(id);
    if (group != NULL) group_forget(group);
}

enum groups_result engine_record_apply(struct groups *groups,
                                       const struct engine_type *type,
                                       struct engine_group *draft,
                                       struct arena *arena,
                                       const struct step_record *record)
{
    struct engine_change c = {.arena = arena, .value = record->value.bytes};
    int16_t record_type = (int16_t)load_be16(record->key.bytes.data);
    const struct wire_message *message = NULL;
    for (; c.key < ENGINE_KEYS; c.key++) {
        message = type->records[c.key].key;
        if (message != NULL && message->api_key == record_type) break;
    }
    if (c.key == ENGINE_KEYS) return GROUPS_SKIPPED;
    const void *decoded;
    record_key ids = {0};
    enum groups_result result = group_record_decode(arena, message, record->key.bytes, &decoded);
    if (result != GROUPS_OK) return result;
    assert(message->size_bytes <= sizeof(ids));
    memcpy(&ids, decoded, message->size_bytes);
    if (c.key == ENGINE_GROUP && c.value.null) {
        assert(draft == NULL);
        delete_group(groups, type, ids.group_id);
        return GROUPS_OK;
    }
    c.member_id = ids.member_id;
    c.group = draft != NULL ? draft : engine_group_find(groups, type, ids.group_id);
    if (c.group == NULL && !c.value.null)
        result = create_group(groups, type, ids.group_id, &c.group);
    if (c.group == NULL) return result;
    if (type->apply != NULL) return type->apply(&c);
    if (c.key >= ENGINE_MEMBER) return apply_to_member(&c);
    c.group->topics_checked = c.group->initialized_checked = 0;
    return engine_record_apply_to_group(&c);
}
