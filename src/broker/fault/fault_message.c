/* fault_message.c - see fault_message.h. */
#include "broker/fault/fault_message.h"

#include "base/bytes.h"
#include "core/metadata/image.h"
#include "gen/find_coordinator_request.h"
#include "wire/form.h"

#define ANY_VERSION (-1)
#define ARRAYS_MAX  8u
#define ID_KINDS    (FAULT_GROUP | FAULT_TRANSACTIONAL_ID)

/* ---- the schema ------------------------------------------------------------------------------ */

static bool is_in(const struct wire_field *field, int16_t version)
{
    return version == ANY_VERSION || wire_versions_have(field->versions, version);
}

static bool is_named(const struct wire_field *field, const char *const *names)
{
    for (; *names != NULL; names++)
        if (strcmp(wire_text(field->name), *names) == 0) return true;
    return false;
}

/* An enum fault_name_kind, or 0. */
static uint32_t kind_of(const struct wire_field *field)
{
    static const char *const indexes[] = {"Index", "Partition", "PartitionIndex", "PartitionId",
                                          NULL};
    static const char *const lists[] = {"Partitions", "PartitionIndexes", NULL};
    const char *name = wire_text(field->name), *entity = wire_text(field->entity);
    if (field->type == WIRE_INT32)
        return is_named(field, field->flags & WIRE_FIELD_ARRAY ? lists : indexes) ? FAULT_PARTITION
                                                                                  : 0;
    if (field->type == WIRE_UUID) return strcmp(name, "TopicId") == 0 ? FAULT_TOPIC : 0;
    if (field->type != WIRE_STRING) return 0;
    if (strcmp(name, "GroupId") == 0) return FAULT_GROUP;
    if (entity == NULL) return 0;
    if (strcmp(entity, "topicName") == 0) return FAULT_TOPIC;
    if (strcmp(entity, "groupId") == 0) return FAULT_GROUP;
    return strcmp(entity, "transactionalId") == 0 ? FAULT_TRANSACTIONAL_ID : 0;
}

/* Is it an array of structs that the request is about? */
static bool is_nested(const struct wire_field *field)
{
    static const char *const others[] = {"ForgottenTopicsData", "Assignments", NULL};
    return field->type == WIRE_STRUCT && field->flags & WIRE_FIELD_ARRAY &&
           !is_named(field, others);
}

static uint32_t kinds_in(const struct wire_struct *shape, int16_t version)
{
    uint32_t kinds = 0;
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!is_in(field, version)) continue;
        kinds |= is_nested(field) ? kinds_in(wire_field_shape(field), version) : kind_of(field);
    }
    return kinds;
}

uint32_t fault_message_kinds(const struct wire_api *api)
{
    if (api->request == &wire_find_coordinator_request) return FAULT_GROUP | FAULT_TRANSACTIONAL_ID;
    uint32_t kinds = kinds_in(api->request->shape, ANY_VERSION);
    return kinds & FAULT_TOPIC ? kinds : kinds & ~(uint32_t)FAULT_PARTITION;
}

static bool has_topic_errors(const struct wire_struct *shape, int16_t version, bool in_topic)
{
    static const char *const codes[] = {"ErrorCode", "PartitionErrorCode", NULL};
    bool has_code = false;
    for (uint32_t i = 0; i < shape->field_count; i++) { /* A topic comes before its partitions. */
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!is_in(field, version)) continue;
        has_code |= is_named(field, codes);
        in_topic |= kind_of(field) == FAULT_TOPIC;
        if (is_nested(field) && has_topic_errors(wire_field_shape(field), version, in_topic))
            return true;
    }
    return has_code && in_topic;
}

bool fault_message_has_topic_errors(const struct wire_message *response, int16_t version)
{
    return has_topic_errors(response->shape, version, false);
}

/* The list of groups or transactional ids at the top level, or NULL. */
static const struct wire_field *id_list(const struct fault_message *message)
{
    static const char *const coordinators[] = {"CoordinatorKeys", "Coordinators", NULL};
    const struct wire_struct *shape = message->type->shape;
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!is_in(field, message->version) || !(field->flags & WIRE_FIELD_ARRAY)) continue;
        uint32_t kinds =
            is_nested(field) ? kinds_in(wire_field_shape(field), message->version) : kind_of(field);
        if (kinds & ID_KINDS || is_named(field, coordinators)) return field;
    }
    return NULL;
}

bool fault_message_lists_ids(const struct fault_message *message)
{
    return id_list(message) != NULL;
}

/* The fields of a struct that lead to topics and partitions. */
struct layout {
    const struct wire_field *topic_name, *topic_id, *partition;
    const struct wire_field *arrays[ARRAYS_MAX];
    uint32_t array_count;
};

static struct layout layout_of(const struct wire_struct *shape, int16_t version)
{
    struct layout layout = {0};
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!is_in(field, version)) continue;
        uint32_t kinds =
            is_nested(field) ? kinds_in(wire_field_shape(field), version) : kind_of(field);
        if ((kinds & (FAULT_TOPIC | FAULT_PARTITION)) == 0) continue;
        if (field->flags & WIRE_FIELD_ARRAY) {
            assert(layout.array_count < ARRAYS_MAX);
            layout.arrays[layout.array_count++] = field;
        } else if (kinds == FAULT_PARTITION) {
            layout.partition = field;
        } else {
            *(field->type == WIRE_UUID ? &layout.topic_id : &layout.topic_name) = field;
        }
    }
    return layout;
}

/* ---- values ---------------------------------------------------------------------------------- */

static size_t item_bytes(const struct wire_field *field)
{
    if (field->type == WIRE_STRUCT) return wire_field_shape(field)->size_bytes;
    return field->type == WIRE_STRING ? sizeof(struct view) : wire_type_size(field->type);
}

static struct wire_array array_at(const uint8_t *parent, const struct wire_field *field)
{
    struct wire_array array;
    memcpy(&array, parent + field->offset, sizeof(array));
    return array;
}

static uint8_t *item_at(struct wire_array array, const struct wire_field *field, int32_t index)
{
    return (uint8_t *)array.items + (size_t)index * item_bytes(field);
}

static struct view view_at(const uint8_t *at)
{
    struct view view;
    memcpy(&view, at, sizeof(view));
    return view;
}

static int32_t int32_at(const uint8_t *at)
{
    int32_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

/* Of an item of id_list(). */
static struct view id_at(const struct wire_field *list, const uint8_t *item)
{
    if (list->type == WIRE_STRING) return view_at(item);
    const struct wire_field *field = wire_struct_field(wire_field_shape(list), 0);
    while (!(kind_of(field) & ID_KINDS) && strcmp(wire_text(field->name), "Key") != 0)
        field++;
    return view_at(item + field->offset);
}

/* ---- visiting topics and partitions ---------------------------------------------------------- */

struct walk {
    const struct fault_message *message;
    /* Called for each partition, and with -1 for a topic without any. True: keep it. */
    bool (*visit)(struct walk *walk, struct view topic, int32_t partition);
    const struct wire_field *ids; /* id_list(), if `enter` is to be called for its items. */
    void (*enter)(struct walk *walk, const uint8_t *item);
    struct arena *arena; /* For copies; NULL: only visit. */
    bool keep_others;    /* Items that have no topics. */
    uint32_t visited, kept;
};

static bool visit(struct walk *walk, struct view topic, int32_t partition)
{
    bool keep = walk->visit(walk, topic, partition);
    walk->visited++;
    walk->kept += keep;
    return keep;
}

/* Empty for an unknown id; null if the struct has no topic. */
static struct view topic_of(const struct walk *walk, const struct layout *layout, const uint8_t *in)
{
    struct view name =
        layout->topic_name != NULL ? view_at(in + layout->topic_name->offset) : VIEW_NULL;
    if (name.size > 0 || layout->topic_id == NULL) return name;
    struct uuid id;
    memcpy(&id, in + layout->topic_id->offset, sizeof(id));
    const struct image_topic *topic = image_topic_by_id(walk->message->image, id);
    return topic != NULL ? topic->name : VIEW_EMPTY;
}

static bool walk_struct(struct walk *walk,
                        const struct layout *layout,
                        struct view topic,
                        const uint8_t *in,
                        uint8_t *copy);

/* Returns the kept items, if the walk copies. */
static struct wire_array walk_array(struct walk *walk,
                                    const struct wire_field *field,
                                    struct view topic,
                                    struct wire_array in)
{
    if (in.count <= 0 || (field->type == WIRE_INT32 && topic.null)) return in;
    struct wire_array out = {0};
    struct layout layout = {0};
    if (field->type == WIRE_STRUCT)
        layout = layout_of(wire_field_shape(field), walk->message->version);
    if (walk->arena != NULL)
        out.items = arena_take(walk->arena, (size_t)in.count * item_bytes(field));
    for (int32_t i = 0; i < in.count; i++) {
        const uint8_t *item = item_at(in, field, i);
        uint8_t *copy = out.items != NULL ? item_at(out, field, out.count) : NULL;
        if (copy != NULL) memcpy(copy, item, item_bytes(field));
        if (field == walk->ids) walk->enter(walk, item);
        if (field->type == WIRE_STRUCT)
            out.count += walk_struct(walk, &layout, topic, item, copy);
        else if (field->type == WIRE_STRING)
            out.count += visit(walk, view_at(item), -1);
        else
            out.count += visit(walk, topic, int32_at(item));
    }
    return out;
}

/* `topic` is that of an enclosing struct, or null. Returns whether to keep the struct. */
static bool walk_struct(struct walk *walk,
                        const struct layout *layout,
                        struct view topic,
                        const uint8_t *in,
                        uint8_t *copy)
{
    struct view own = topic_of(walk, layout, in);
    if (!own.null) topic = own;
    if (layout->partition != NULL && !topic.null)
        return visit(walk, topic, int32_at(in + layout->partition->offset));
    uint32_t visited = walk->visited, kept = walk->kept;
    for (uint32_t i = 0; i < layout->array_count; i++) {
        const struct wire_field *field = layout->arrays[i];
        struct wire_array array = walk_array(walk, field, topic, array_at(in, field));
        if (copy != NULL) memcpy(copy + field->offset, &array, sizeof(array));
    }
    if (walk->visited > visited) return walk->kept > kept;
    return own.null ? walk->keep_others : visit(walk, own, -1);
}

static void walk_message(struct walk *walk, uint8_t *copy)
{
    struct layout layout = layout_of(walk->message->type->shape, walk->message->version);
    (void)walk_struct(walk, &layout, VIEW_NULL, walk->message->value, copy);
}

/* ---- names ----------------------------------------------------------------------------------- */

struct naming {
    struct walk walk;
    struct out *names;
    struct view topic; /* The last one that was added. */
};

static void put_name(struct out *names, uint32_t kind, struct view name)
{
    uint8_t head[3] = {(uint8_t)kind};
    if (name.null || name.size > UINT16_MAX) return;
    store_be16(head + 1, (uint16_t)name.size);
    out_bytes(names, head, sizeof(head));
    out_view(names, name);
}

static bool put_partition(struct walk *walk, struct view topic, int32_t partition)
{
    struct naming *naming = container_of(walk, struct naming, walk);
    uint8_t index[4];
    if (!view_equal(topic, naming->topic)) put_name(naming->names, FAULT_TOPIC, topic);
    naming->topic = topic;
    store_be32(index, (uint32_t)partition);
    if (partition >= 0) put_name(naming->names, FAULT_PARTITION, view_of(index, sizeof(index)));
    return true;
}

/* Groups and transactional ids, except in a list whose items have topics. */
static void put_ids(const struct wire_struct *shape,
                    int16_t version,
                    const uint8_t *in,
                    struct out *names)
{
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!is_in(field, version)) continue;
        uint32_t kinds =
            is_nested(field) ? kinds_in(wire_field_shape(field), version) : kind_of(field);
        if ((kinds & ID_KINDS) == 0 || kinds & FAULT_TOPIC) continue;
        if ((field->flags & WIRE_FIELD_ARRAY) == 0) {
            put_name(names, kinds, view_at(in + field->offset));
            continue;
        }
        struct wire_array array = array_at(in, field);
        for (int32_t k = 0; k < array.count; k++) {
            if (field->type == WIRE_STRUCT)
                put_ids(wire_field_shape(field), version, item_at(array, field, k), names);
            else
                put_name(names, kinds, view_at(item_at(array, field, k)));
        }
    }
}

static void put_item_id(struct walk *walk, const uint8_t *item)
{
    struct naming *naming = container_of(walk, struct naming, walk);
    put_ids(wire_field_shape(walk->ids), walk->message->version, item, naming->names);
    naming->topic = VIEW_NULL;
}

static void put_coordinator_keys(const struct fault_message *request, struct out *names)
{
    enum { KEY_GROUP, KEY_TRANSACTION, KEYS_SINCE = 4 };
    const struct find_coordinator_request *in = request->value;
    if (in->key_type != KEY_GROUP && in->key_type != KEY_TRANSACTION) return;
    uint32_t kind = in->key_type == KEY_GROUP ? FAULT_GROUP : FAULT_TRANSACTIONAL_ID;
    if (request->version < KEYS_SINCE) put_name(names, kind, in->key);
    for (int32_t i = 0; i < in->coordinator_keys.count; i++)
        put_name(names, kind, in->coordinator_keys.items[i]);
}

void fault_message_names(const struct fault_message *request, struct out *names)
{
    struct naming naming = {
        .walk = {.message = request,
                 .visit = put_partition,
                 .ids = id_list(request),
                 .enter = put_item_id},
        .names = names,
        .topic = VIEW_NULL
    };
    if (request->type == &wire_find_coordinator_request) put_coordinator_keys(request, names);
    put_ids(request->type->shape, request->version, request->value, names);
    walk_message(&naming.walk, NULL);
}

/* ---- selecting and merging ------------------------------------------------------------------- */

struct selecting {
    struct walk walk;
    const struct fault_match *match;
    bool matching;
};

static bool is_selected(struct walk *walk, struct view topic, int32_t partition)
{
    const struct selecting *selecting = container_of(walk, struct selecting, walk);
    return fault_matches_partition(selecting->match, topic, partition) == selecting->matching;
}

static uint8_t *copy_of(const struct fault_message *message, struct arena *arena)
{
    uint8_t *copy = arena_take(arena, message->type->size_bytes);
    if (copy != NULL) memcpy(copy, message->value, message->type->size_bytes);
    return copy;
}

static struct fault_selection select_topics(const struct fault_message *message,
                                            const struct fault_match *match,
                                            bool matching,
                                            struct arena *arena)
{
    struct selecting selecting = {
        .walk = {.message = message,
                 .visit = is_selected,
                 .arena = arena,
                 .keep_others = !matching},
        .match = match,
        .matching = matching,
    };
    uint8_t *copy = copy_of(message, arena);
    if (copy != NULL) walk_message(&selecting.walk, copy);
    if (copy == NULL || arena->failed) return (struct fault_selection){0};
    /* A group whose offsets are all asked for is left over too, although it names no topic. */
    const struct wire_field *list = matching ? NULL : id_list(message);
    return (struct fault_selection){
        copy, list != NULL ? (uint32_t)MAX(array_at(copy, list).count, 0) : selecting.walk.kept};
}

static struct fault_selection select_ids(const struct fault_message *message,
                                         const struct fault_match *match,
                                         bool matching,
                                         struct arena *arena)
{
    const struct wire_field *list = id_list(message);
    assert(list != NULL);
    struct view id = fault_text_view(match->group.given ? &match->group : &match->transactional_id);
    struct wire_array in = array_at(message->value, list), out = {0};
    uint8_t *copy = copy_of(message, arena);
    out.items = arena_take(arena, ((size_t)MAX(in.count, 0) + 1) * item_bytes(list));
    if (copy == NULL || out.items == NULL) return (struct fault_selection){0};
    for (int32_t i = 0; i < in.count; i++)
        if (view_equal(id_at(list, item_at(in, list, i)), id) == matching)
            memcpy(item_at(out, list, out.count++), item_at(in, list, i), item_bytes(list));
    memcpy(copy + list->offset, &out, sizeof(out));
    return (struct fault_selection){copy, (uint32_t)out.count};
}

/* Append the id_list() of `more` to that of `copy`. False: no memory. */
static bool append_ids(const struct wire_field *list,
                       uint8_t *copy,
                       const uint8_t *more,
                       struct arena *arena)
{
    struct wire_array old = array_at(copy, list), added = array_at(more, list);
    if (added.count <= 0) return true;
    old.count = MAX(old.count, 0);
    struct wire_array all = {.count = old.count + added.count};
    all.items = arena_take(arena, (size_t)all.count * item_bytes(list));
    if (all.items == NULL) return false;
    if (old.count > 0) memcpy(all.items, old.items, (size_t)old.count * item_bytes(list));
    memcpy(item_at(all, list, old.count), added.items, (size_t)added.count * item_bytes(list));
    memcpy(copy + list->offset, &all, sizeof(all));
    return true;
}

struct fault_selection fault_message_select(const struct fault_message *message,
                                            const struct fault_target *target,
                                            bool matching,
                                            struct arena *arena)
{
    assert(target->by_id || target->by_topic);
    if (!target->by_id) return select_topics(message, target->match, matching, arena);
    if (!target->by_topic) return select_ids(message, target->match, matching, arena);
    struct fault_message of_id = *message;
    of_id.value = select_ids(message, target->match, true, arena).value;
    if (of_id.value == NULL) return (struct fault_selection){0};
    struct fault_selection topics = select_topics(&of_id, target->match, matching, arena);
    if (matching || topics.value == NULL) return topics;
    struct fault_selection rest = select_ids(message, target->match, false, arena);
    if (rest.value == NULL || !append_ids(id_list(message), rest.value, topics.value, arena))
        return (struct fault_selection){0};
    return (struct fault_selection){rest.value,
                                    (uint32_t)array_at(rest.value, id_list(message)).count};
}

/* The item of `array` with the same first field as `item`, if that is a name or an id; or NULL. */
static uint8_t *find_same(struct wire_array array,
                          const struct wire_field *field,
                          int16_t version,
                          const uint8_t *item)
{
    const struct wire_field *key = wire_struct_field(wire_field_shape(field), 0);
    while (!is_in(key, version))
        key++;
    for (int32_t i = 0; i < array.count; i++) {
        uint8_t *other = item_at(array, field, i);
        const uint8_t *a = item + key->offset, *b = other + key->offset;
        if (key->type == WIRE_STRING && view_at(a).size > 0 && view_equal(view_at(a), view_at(b)))
            return other;
        if (key->type == WIRE_UUID && memcmp(a, b, sizeof(struct uuid)) == 0) return other;
    }
    return NULL;
}

static void merge_struct(const struct wire_struct *shape,
                         int16_t version,
                         uint8_t *copy,
                         const uint8_t *more,
                         struct arena *arena)
{
    struct layout layout = layout_of(shape, version);
    for (uint32_t i = 0; i < layout.array_count; i++) {
        const struct wire_field *field = layout.arrays[i];
        struct wire_array old = array_at(copy, field), added = array_at(more, field);
        if (field->type != WIRE_STRUCT || added.count <= 0) continue;
        struct wire_array all = {.count = MAX(old.count, 0)};
        all.items =
            arena_take(arena, ((size_t)all.count + (size_t)added.count) * item_bytes(field));
        if (all.items == NULL) return;
        if (all.count > 0) memcpy(all.items, old.items, (size_t)all.count * item_bytes(field));
        old.items = all.items;
        for (int32_t k = 0; k < added.count; k++) {
            const uint8_t *item = item_at(added, field, k);
            uint8_t *same = find_same(old, field, version, item);
            if (same != NULL)
                merge_struct(wire_field_shape(field), version, same, item, arena);
            else
                memcpy(item_at(all, field, all.count++), item, item_bytes(field));
        }
        memcpy(copy + field->offset, &all, sizeof(all));
    }
}

void *fault_message_merge(const struct fault_message *response,
                          const void *more,
                          const struct fault_target *target,
                          struct arena *arena)
{
    uint8_t *copy = copy_of(response, arena);
    if (copy == NULL) return NULL;
    if (!target->by_topic) return append_ids(id_list(response), copy, more, arena) ? copy : NULL;
    merge_struct(response->type->shape, response->version, copy, more, arena);
    return arena->failed ? NULL : copy;
}
