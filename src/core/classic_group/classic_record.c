/* classic_record.c - the GroupMetadata record, which holds a whole classic group. */
#include "base/reader.h"
#include "base/utf8_repair.h"
#include "core/classic_group/classic_internal.h"
#include "core/names.h"
#include "gen/group_metadata_key.h"
#include "gen/group_metadata_value.h"
#include "gen/sync_group_request.h"

#define GROUP_RECORD_VERSION 3 /* As Kafka 4.4 writes it. */

/* ---- writing --------------------------------------------------------------------------------- */

/* Of two assignments for a member the last counts; a member without one gets an empty one. Unknown
 * member ids are ignored. O(members + assignments). */
static bool assign_all(const struct classic_group *group,
                       struct step *step,
                       const struct sync_group_request *in,
                       struct group_metadata_value *out)
{
    struct names places;
    uint32_t count = (uint32_t)out->members.count;
    if (!names_init(&places, step->arena, count, group->base.members.seed)) return false;
    for (uint32_t i = 0; i < count; i++) {
        (void)names_see(&places, out->members.items[i].member_id);
        out->members.items[i].assignment = VIEW_EMPTY;
    }
    for (int32_t i = 0; i < in->assignments.count; i++) {
        uint32_t place = names_place(&places, in->assignments.items[i].member_id);
        if (place == NAMES_NONE) continue;
        assert(place < count);
        out->members.items[place].assignment = in->assignments.items[i].assignment;
    }
    return true;
}

static void record_member(const struct classic_member *member,
                          struct group_metadata_value_member_metadata *out)
{
    wire_struct_defaults(&wire_group_metadata_value_member_metadata_shape, out);
    out->member_id = member->base.id;
    out->group_instance_id = member->base.instance;
    out->client_id = member->base.client_id;
    out->client_host = member->base.client_host;
    out->rebalance_timeout = member->base.rebalance_ms;
    out->session_timeout = member->session_ms;
    out->subscription = classic_member_metadata(member);
    out->assignment = classic_or_empty(member->assignment);
}

static bool put(const struct group *group,
                struct step *step,
                const struct group_metadata_value *value)
{
    struct group_metadata_key key = {.group = group->id};
    struct step_part part = {&wire_group_metadata_value, value, .version = GROUP_RECORD_VERSION};
    return group_record_put(step, &wire_group_metadata_key, &key, part);
}

bool classic_record_put(const struct classic_group *group,
                        struct step *step,
                        const struct sync_group_request *assignments)
{
    struct group_metadata_value value = {
        .protocol_type = classic_or_empty(group->base.protocol_type),
        .generation = group->base.epoch,
        .protocol = group->protocol,
        .leader = group->leader == NULL ? VIEW_NULL : group->leader->base.id,
        .current_state_timestamp = group->state_wall_ms,
    };
    if (!GROUP_RESERVE(step->arena, value.members, group->base.members.count)) return false;
    list_foreach (link, &group->base.member_list)
        record_member(classic_member_at(link), &value.members.items[value.members.count++]);
    if (assignments != NULL && !assign_all(group, step, assignments, &value)) return false;
    return put(&group->base, step, &value);
}

enum step_result classic_record_tombstone(const struct group *group, struct step *step)
{
    if (group_step_is_full(step)) return STEP_MORE;
    return put(group, step, NULL) ? STEP_DONE : STEP_E_MEMORY;
}

/* ---- member ids that are too long ------------------------------------------------------------ */

/* Releases up to 0.6.0 appended a dash and a UUID to an instance id or client id of any length.
 * They stored the result with a 16-bit length that is negative when read as a string's. */
#define LONG_ID_SUFFIX_BYTES 37u
#define MEMBER_BYTES_MIN     24u /* Four empty strings, two timeouts, two empty byte arrays. */

struct long_id_reader {
    struct reader in;
    struct arena *arena;
    bool found;
};

static struct view read_bytes(struct reader *in, uint32_t size)
{
    const uint8_t *bytes = reader_take(in, size);
    return bytes == NULL ? VIEW_EMPTY : view_of(bytes, size);
}

enum string_kind { STRING_NULLABLE = 1, STRING_MEMBER_ID = 2 };

/* A long member id is cut. No client has the result, so that member expires. */
static struct view read_string(struct long_id_reader *r, unsigned kind)
{
    uint16_t size = reader_be16(&r->in);
    if (size == UINT16_MAX && (kind & STRING_NULLABLE)) return VIEW_NULL;
    struct view text = read_bytes(&r->in, size);
    if (text.size <= INT16_MAX) return text;
    if (!(kind & STRING_MEMBER_ID) || text.size > INT16_MAX + LONG_ID_SUFFIX_BYTES ||
        text.data[text.size - LONG_ID_SUFFIX_BYTES] != '-')
        reader_fail(&r->in, READER_LENGTH);
    r->found = true;
    return utf8_repair(r->arena, text, INT16_MAX);
}

static void read_member(struct long_id_reader *r, struct group_metadata_value_member_metadata *out)
{
    out->member_id = read_string(r, STRING_MEMBER_ID);
    out->group_instance_id = read_string(r, STRING_NULLABLE);
    out->client_id = read_string(r, 0);
    out->client_host = read_string(r, 0);
    out->rebalance_timeout = (int32_t)reader_be32(&r->in);
    out->session_timeout = (int32_t)reader_be32(&r->in);
    out->subscription = read_bytes(&r->in, reader_be32(&r->in));
    out->assignment = read_bytes(&r->in, reader_be32(&r->in));
}

/* GROUPS_E_FAULT unless such ids are the only defect of the value. */
static enum groups_result decode_with_long_ids(struct arena *arena,
                                               struct view bytes,
                                               const void **out)
{
    struct long_id_reader r = {.in = reader_of(bytes), .arena = arena};
    struct group_metadata_value *value = arena_get(arena, sizeof(*value));
    if (value == NULL) return GROUPS_E_MEMORY;
    if (reader_be16(&r.in) != 3) return GROUPS_E_FAULT; /* The version that they wrote. */
    value->protocol_type = read_string(&r, 0);
    value->generation = (int32_t)reader_be32(&r.in);
    value->protocol = read_string(&r, STRING_NULLABLE);
    value->leader = read_string(&r, STRING_NULLABLE | STRING_MEMBER_ID);
    value->current_state_timestamp = (int64_t)reader_be64(&r.in);
    uint32_t count = reader_be32(&r.in);
    if (count > reader_left(&r.in) / MEMBER_BYTES_MIN) return GROUPS_E_FAULT;
    if (!GROUP_RESERVE(arena, value->members, count)) return GROUPS_E_MEMORY;
    for (uint32_t i = 0; i < count; i++)
        read_member(&r, &value->members.items[value->members.count++]);
    if (arena->failed) return GROUPS_E_MEMORY;
    if (!r.found || r.in.fault != READER_OK || reader_left(&r.in) > 0) return GROUPS_E_FAULT;
    *out = value;
    return GROUPS_OK;
}

/* ---- loading and applying -------------------------------------------------------------------- */

/* Of two members with one id or instance id, the first keeps it. */
static bool load_member(struct classic_group *group,
                        const struct group_metadata_value_member_metadata *in)
{
    classic_protocol protocol = {.name = group->protocol, .metadata = in->subscription};
    bool taken = group_find_instance(&group->base, in->group_instance_id) != NULL;
    struct classic_member_spec spec = {
        .id = in->member_id,
        .instance = taken ? VIEW_NULL : in->group_instance_id,
        .client_id = in->client_id,
        .client_host = in->client_host,
        .assignment = in->assignment,
        .protocols = &protocol,
        .protocol_count = group->protocol.null ? 0 : 1,
        .session_ms = in->session_timeout,
        .rebalance_ms = in->rebalance_timeout == -1 ? in->session_timeout : in->rebalance_timeout,
    };
    return group_find_member(&group->base, in->member_id) != NULL ||
           classic_member_add(group, &spec) != NULL;
}

static bool load_group(struct classic_group *group, const struct group_metadata_value *in)
{
    struct mem *mem = group->base.groups->mem;
    bool made = (in->protocol_type.size == 0 ||
                 group_text_set(mem, &group->base.protocol_type, in->protocol_type)) &&
                group_text_set(mem, &group->protocol, in->protocol);
    for (int32_t i = 0; made && i < in->members.count; i++)
        made = load_member(group, &in->members.items[i]);
    group->base.epoch = in->generation;
    group->leader = classic_member_of(group_find_member(&group->base, in->leader));
    group->state = group->base.members.count == 0 ? CLASSIC_EMPTY : CLASSIC_STABLE;
    group->previous = CLASSIC_EMPTY;
    group->state_wall_ms = in->current_state_timestamp;
    return made;
}

enum groups_result classic_record_load(struct groups *groups,
                                       struct arena *arena,
                                       const struct step_record *record,
                                       uint64_t converted)
{
    const void *key, *value = NULL;
    enum groups_result result =
        group_record_decode(arena, &wire_group_metadata_key, record->key.bytes, &key);
    if (result != GROUPS_OK) return result;
    result = group_record_decode(arena, &wire_group_metadata_value, record->value.bytes, &value);
    if (result == GROUPS_E_FAULT) result = decode_with_long_ids(arena, record->value.bytes, &value);
    if (result != GROUPS_OK) return result;
    struct view id = ((const struct group_metadata_key *)key)->group;
    struct group *group = groups_find(groups, id);
    if (value == NULL) {
        if (group != NULL) group_forget(group);
        return GROUPS_OK;
    }
    if (group == NULL) group = group_new(groups, id);
    if (group == NULL) return GROUPS_E_MEMORY;
    group_reset(group, &classic_group_type);
    /* A record without members is that of a new group, which has the id of a deleted one. */
    classic_group_of(group)->downgraded =
        converted == group_id_hash(id) &&
        ((const struct group_metadata_value *)value)->members.count > 0;
    return load_group(classic_group_of(group), value) ? GROUPS_OK : GROUPS_E_MEMORY;
}

enum groups_result classic_record_apply(struct groups *groups,
                                        struct arena *arena,
                                        const struct step_record *record)
{
    const void *key;
    if (!record->value.bytes.null) return GROUPS_OK;
    enum groups_result result =
        group_record_decode(arena, &wire_group_metadata_key, record->key.bytes, &key);
    if (result != GROUPS_OK) return result;
    struct group *group = groups_find(groups, ((const struct group_metadata_key *)key)->group);
    if (group == NULL || group->type != &classic_group_type) return GROUPS_OK;
    /* Requests wait only if it is being upgraded. They are to join the consumer group. */
    classic_fail_requests(classic_group_of(group), KAFKA_REBALANCE_IN_PROGRESS);
    group_forget(group);
    return GROUPS_OK;
}
