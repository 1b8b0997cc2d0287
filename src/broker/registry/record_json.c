/* record_json.c - see record_json.h.
 *
 * Confluent's reader stops at a key type that it does not know. A retired id is therefore a NOOP,
 * which other registries skip, with further members that give it a key of its own. */
#include "broker/registry/record_json.h"

#include "base/decimal.h"
#include "base/view_sort.h"
#include "core/join.h"
#include "schemas/schemas.h"

static const char *const key_types[] = {
    [REGISTRY_SCHEMA] = "SCHEMA",
    [REGISTRY_CONFIG] = "CONFIG",
    [REGISTRY_MODE] = "MODE",
    [REGISTRY_DELETE_SUBJECT] = "DELETE_SUBJECT",
    [REGISTRY_CLEAR_SUBJECT] = "CLEAR_SUBJECT",
    [REGISTRY_CONTEXT] = "CONTEXT",
    [REGISTRY_RETIRED_ID] = "NOOP",
};

static const char *const mode_names[REGISTRY_MODES] = {
    NULL, "READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD"};

/* ---- parts ----------------------------------------------------------------------------------- */

const char *record_json_mode_name(enum registry_mode mode)
{
    return mode_names[mode];
}

enum registry_mode record_json_mode_of(struct view name)
{
    for (enum registry_mode mode = REGISTRY_READWRITE; mode < REGISTRY_MODES; mode++)
        if (view_is(name, mode_names[mode])) return mode;
    return REGISTRY_MODE_UNSET;
}

struct json_object *record_json_parse(struct json_tokener *tokener, struct view text)
{
    if (text.size == 0 || text.size > INT32_MAX) return NULL;
    json_tokener_reset(tokener);
    struct json_object *root =
        json_tokener_parse_ex(tokener, (const char *)text.data, (int)text.size);
    if (json_object_is_type(root, json_type_object)) return root;
    json_object_put(root);
    return NULL;
}

static struct view string_of(struct json_object *value)
{
    if (!json_object_is_type(value, json_type_string)) return VIEW_NULL;
    return view_of(json_object_get_string(value), (uint32_t)json_object_get_string_len(value));
}

struct view record_json_string(struct json_object *object, const char *name, struct arena *arena)
{
    return arena_copy(arena, string_of(json_object_object_get(object, name)));
}

/* Confluent also takes a number in quotes. */
static bool quoted_int(struct json_object *value, int32_t *out)
{
    struct view text = string_of(value);
    uint32_t sign = text.size > 0 && text.data[0] == '-';
    int64_t number = decimal_parse(view_of(text.data + sign, text.size - sign), INT32_MAX);
    if (number >= 0) *out = (int32_t)(sign > 0 ? -number : number);
    return number >= 0;
}

bool record_json_int(struct json_object *object, const char *name, int32_t *out)
{
    struct json_object *value = json_object_object_get(object, name);
    if (value == NULL) return true;
    if (json_object_is_type(value, json_type_string)) return quoted_int(value, out);
    int64_t number = json_object_get_int64(value);
    if (!json_object_is_type(value, json_type_int) || number < INT32_MIN || number > INT32_MAX)
        return false;
    *out = (int32_t)number;
    return true;
}

struct view record_json_print(struct json_object *value, struct arena *arena)
{
    size_t size = 0;
    const char *text = json_object_to_json_string_length(
        value, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE, &size);
    if (text != NULL) return arena_copy(arena, view_of(text, (uint32_t)size));
    arena->failed = true;
    return VIEW_NULL;
}

/* A set of strings. False: it is something else. */
static bool put_set(struct json_writer *writer,
                    const char *key,
                    struct json_object *array,
                    struct arena *arena)
{
    if (!json_object_is_type(array, json_type_array)) return false;
    uint32_t count = (uint32_t)json_object_array_length(array);
    struct view *items = arena_take(arena, (count + 1) * sizeof(*items));
    if (items == NULL) return false;
    for (uint32_t i = 0; i < count; i++) {
        items[i] = string_of(json_object_array_get_idx(array, i));
        if (items[i].null) return false;
    }
    view_sort(items, count);
    JSON_PUT(writer, JSON_ARRAY(key));
    for (uint32_t i = 0; i < count; i++)
        if (i == 0 || !view_equal(items[i - 1], items[i]))
            JSON_PUT(writer, JSON_STRING(NULL, items[i]));
    JSON_PUT(writer, JSON_END);
    return true;
}

/* "tags", whose values are sets, or "properties", whose values become strings. */
static bool put_map(struct json_writer *writer,
                    const char *key,
                    struct json_object *map,
                    struct arena *arena)
{
    if (!json_object_is_type(map, json_type_object)) return map == NULL;
    uint32_t count = 0;
    struct view *names =
        arena_take(arena, ((size_t)json_object_object_length(map) + 1) * sizeof(*names));
    if (names == NULL) return false;
    json_object_object_foreach(map, name, member)
    {
        if (member != NULL) names[count++] = view_of_string(name);
    }
    if (count == 0) return true;
    view_sort(names, count);
    JSON_PUT(writer, JSON_OBJECT(key));
    for (uint32_t i = 0; i < count; i++) {
        const char *text = (const char *)names[i].data;
        struct json_object *value = json_object_object_get(map, text);
        if (strcmp(key, "tags") == 0) {
            if (!put_set(writer, text, value, arena)) return false;
        } else if (json_object_is_type(value, json_type_object) ||
                   json_object_is_type(value, json_type_array)) {
            return false;
        } else {
            JSON_PUT(writer, JSON_TEXT(text, json_object_get_string(value)));
        }
    }
    JSON_PUT(writer, JSON_END);
    return true;
}

struct view record_json_metadata(struct json_object *metadata, struct arena *arena)
{
    if (!json_object_is_type(metadata, json_type_object))
        return metadata == NULL ? VIEW_EMPTY : VIEW_NULL;
    struct out out;
    struct json_writer writer = {.out = &out};
    struct json_object *sensitive = json_object_object_get(metadata, "sensitive");
    bool no_secrets = sensitive == NULL || (json_object_is_type(sensitive, json_type_array) &&
                                            json_object_array_length(sensitive) == 0);
    out_init(&out, arena->mem);
    JSON_PUT(&writer, JSON_OBJECT(NULL));
    bool valid =
        put_map(&writer, "tags", json_object_object_get(metadata, "tags"), arena) &&
        put_map(&writer, "properties", json_object_object_get(metadata, "properties"), arena) &&
        (no_secrets || put_set(&writer, "sensitive", sensitive, arena));
    struct view text = VIEW_NULL;
    if (valid) json_writer_end(&writer);
    if (valid) text = out.size_bytes <= 2 ? VIEW_EMPTY : arena_copy(arena, out_so_far(&out));
    arena->failed = arena->failed || out.failed;
    out_free(&out);
    return text;
}

bool record_json_references(struct json_object *array,
                            struct arena *arena,
                            struct registry_content *out)
{
    if (!json_object_is_type(array, json_type_array)) return array == NULL;
    size_t count = json_object_array_length(array);
    struct registry_reference *items = arena_get(arena, (count + 1) * sizeof(*items));
    if (items == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        struct json_object *item = json_object_array_get_idx(array, i);
        items[i].name = record_json_string(item, "name", arena);
        items[i].subject = record_json_string(item, "subject", arena);
        if (items[i].name.null || items[i].subject.null ||
            !record_json_int(item, "version", &items[i].version))
            return false;
    }
    out->references = items;
    out->reference_count = (uint32_t)count;
    return true;
}

/* Rules, which only other registries write, are hashed like one more reference. */
bool record_json_set_guid(struct registry_content *content, struct arena *arena)
{
    uint32_t count = content->reference_count;
    struct schemas_reference *references = arena_take(arena, (count + 1) * sizeof(*references));
    if (references == NULL) return false;
    for (uint32_t i = 0; i < count; i++) {
        const struct registry_reference *from = &content->references[i];
        references[i] = (struct schemas_reference){from->name, from->subject, from->version};
    }
    if (content->rule_set.size > 0)
        references[count++] = (struct schemas_reference){.name = content->rule_set};
    struct schemas_identity identity = {content->text, references, count, content->metadata};
    return schemas_guid(arena->mem, &identity, &content->guid);
}

void record_json_put_content(struct json_writer *writer, const struct registry_content *content)
{
    JSON_PUT(writer, JSON_STRING("schemaType", content->type),
             JSON_IF(content->reference_count > 0, JSON_ARRAY("references")));
    for (uint32_t i = 0; i < content->reference_count; i++) {
        const struct registry_reference *reference = &content->references[i];
        JSON_ELEMENT(writer, JSON_STRING("name", reference->name),
                     JSON_STRING("subject", reference->subject),
                     JSON_INT("version", reference->version));
    }
    JSON_PUT(writer, JSON_IF(content->reference_count > 0, JSON_END),
             JSON_IF(content->metadata.size > 0, JSON_RAW("metadata", content->metadata)),
             JSON_IF(content->rule_set.size > 0, JSON_RAW("ruleSet", content->rule_set)),
             JSON_STRING("schema", content->text));
}

/* ---- encoding -------------------------------------------------------------------------------- */

void record_json_key(struct out *out, const struct registry_record *record)
{
    struct json_writer writer = {.out = out};
    bool schema = record->kind == REGISTRY_SCHEMA;
    if (record->key.size > 0) {
        out_view(out, record->key);
        return;
    }
    JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_TEXT("keytype", key_types[record->kind]));
    if (record->kind == REGISTRY_RETIRED_ID)
        JSON_PUT(&writer, JSON_STRING("context", record->subject),
                 JSON_INT("retiredId", record->id));
    else if (record->kind == REGISTRY_CONTEXT)
        JSON_PUT(&writer, JSON_TEXT("tenant", "default"), JSON_STRING("context", record->subject));
    else if (record->subject.size > 0 || schema)
        JSON_PUT(&writer, JSON_STRING("subject", record->subject));
    JSON_PUT(&writer, JSON_IF(schema, JSON_INT("version", record->version)),
             JSON_INT("magic", schema), JSON_END);
}

static void put_config(struct json_writer *writer, const struct registry_record *record)
{
    static const char *const order[] = {
        "alias",           "normalize",          "validateFields",      "validateNewSchemas",
        "validateRules",   "compatibilityLevel", "compatibilityPolicy", "compatibilityGroup",
        "defaultMetadata", "overrideMetadata"};
    for (size_t place = 0; place <= ARRAY_SIZE(order); place++)
        for (uint32_t i = 0; i < record->member_count; i++) {
            const struct registry_member *member = &record->members[i];
            size_t own = 0;
            while (own < ARRAY_SIZE(order) && !view_is(member->name, order[own]))
                own++;
            if (own == place)
                JSON_PUT(writer, JSON_KEY(member->name), JSON_RAW(NULL, member->value));
        }
}

void record_json_value(struct out *out, const struct registry_record *record)
{
    struct json_writer writer = {.out = out};
    char guid[SCHEMAS_GUID_BYTES];
    bool named = record->kind != REGISTRY_CONTEXT && record->kind != REGISTRY_RETIRED_ID;
    JSON_PUT(&writer, JSON_OBJECT(NULL),
             JSON_IF(named && record->subject.size > 0, JSON_STRING("subject", record->subject)));
    switch (record->kind) {
    case REGISTRY_SCHEMA:
        JSON_PUT(&writer, JSON_INT("version", record->version), JSON_INT("id", record->id));
        record_json_put_content(&writer, &record->content);
        JSON_PUT(&writer, JSON_BOOL("deleted", record->deleted));
        if (record->extra.size <= 2) break;
        out_char(out, ',');
        out_bytes(out, record->extra.data + 1, record->extra.size - 2);
        break;
    case REGISTRY_CONFIG: put_config(&writer, record); break;
    case REGISTRY_MODE:
        JSON_PUT(&writer, JSON_TEXT("mode", mode_names[record->mode]),
                 JSON_IF(record->mode_yields, JSON_BOOL("yields", true)));
        break;
    case REGISTRY_DELETE_SUBJECT: JSON_PUT(&writer, JSON_INT("version", record->version)); break;
    case REGISTRY_CONTEXT:
        JSON_PUT(&writer, JSON_TEXT("tenant", "default"), JSON_STRING("context", record->subject));
        break;
    case REGISTRY_RETIRED_ID:
        schemas_guid_format(record->content.guid, guid);
        JSON_PUT(&writer, JSON_TEXT("guid", guid), JSON_STRING("schemaType", record->content.type));
        break;
    case REGISTRY_CLEAR_SUBJECT:
    case REGISTRY_OTHER: break;
    }
    JSON_PUT(&writer, JSON_END);
}

/* ---- decoding -------------------------------------------------------------------------------- */

static bool decode_key(struct json_object *key, struct arena *arena, struct registry_record *out)
{
    struct view type = string_of(json_object_object_get(key, "keytype"));
    out->kind = REGISTRY_SCHEMA;
    while (out->kind < REGISTRY_OTHER && !view_is(type, key_types[out->kind]))
        out->kind++;
    if (out->kind == REGISTRY_RETIRED_ID && json_object_object_get(key, "retiredId") == NULL)
        out->kind = REGISTRY_OTHER;
    if (out->kind == REGISTRY_OTHER) return !type.null;
    if (out->kind == REGISTRY_CONTEXT || out->kind == REGISTRY_RETIRED_ID) {
        out->subject = record_json_string(key, "context", arena);
        return out->subject.size > 0 && record_json_int(key, "retiredId", &out->id) && out->id >= 0;
    }
    struct registry_name name = registry_name_split(record_json_string(key, "subject", arena));
    out->subject = registry_name_join(arena, name);
    if (out->kind != REGISTRY_SCHEMA) return true;
    return name.local.size > 0 && record_json_int(key, "version", &out->version) &&
           out->version > 0;
}

static bool decode_schema(struct json_object *value,
                          struct arena *arena,
                          struct registry_record *out)
{
    static const char *const known[] = {"subject",  "version", "id",     "schemaType", "references",
                                        "metadata", "ruleSet", "schema", "deleted"};
    struct registry_content *content = &out->content;
    struct json_object *rules = json_object_object_get(value, "ruleSet");
    out->deleted = json_object_get_boolean(json_object_object_get(value, "deleted"));
    content->type = record_json_string(value, "schemaType", arena);
    if (content->type.size == 0) content->type = VIEW("AVRO");
    content->text = record_json_string(value, "schema", arena);
    content->metadata = record_json_metadata(json_object_object_get(value, "metadata"), arena);
    if (json_object_is_type(rules, json_type_object) && json_object_object_length(rules) > 0)
        content->rule_set = record_json_print(rules, arena);
    if (content->text.null || content->metadata.null ||
        !record_json_references(json_object_object_get(value, "references"), arena, content))
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(known); i++)
        json_object_object_del(value, known[i]);
    if (json_object_object_length(value) > 0) out->extra = record_json_print(value, arena);
    if (!record_json_set_guid(content, arena)) arena->failed = true;
    return true;
}

static bool decode_config(struct json_object *value,
                          struct arena *arena,
                          struct registry_record *out)
{
    struct registry_member *members =
        arena_take(arena, ((size_t)json_object_object_length(value) + 1) * sizeof(*members));
    if (members == NULL) return false;
    out->members = members;
    json_object_object_foreach(value, name, member)
    {
        if (member != NULL && strcmp(name, "subject") != 0)
            members[out->member_count++] = (struct registry_member){
                arena_copy(arena, view_of_string(name)), record_json_print(member, arena)};
    }
    return true;
}

static bool decode_value(struct json_object *value,
                         struct arena *arena,
                         struct registry_record *out)
{
    switch (out->kind) {
    case REGISTRY_SCHEMA: return decode_schema(value, arena, out);
    case REGISTRY_CONFIG: return decode_config(value, arena, out);
    case REGISTRY_MODE:
        out->mode = record_json_mode_of(string_of(json_object_object_get(value, "mode")));
        out->mode_yields = json_object_get_boolean(json_object_object_get(value, "yields"));
        return out->mode != REGISTRY_MODE_UNSET;
    case REGISTRY_DELETE_SUBJECT: return record_json_int(value, "version", &out->version);
    case REGISTRY_RETIRED_ID:
        out->content.type = record_json_string(value, "schemaType", arena);
        return schemas_guid_parse(string_of(json_object_object_get(value, "guid")),
                                  &out->content.guid);
    default: return true;
    }
}

static void note_spelling(struct view key, struct arena *arena, struct registry_record *record)
{
    struct out usual;
    out_init(&usual, arena->mem);
    record_json_key(&usual, record);
    if (!view_equal(out_so_far(&usual), key)) record->key = key;
    arena->failed = arena->failed || usual.failed;
    out_free(&usual);
}

enum record_json_result record_json_decode(struct json_tokener *tokener,
                                           struct view key,
                                           struct view value,
                                           struct arena *arena,
                                           struct registry_record *out)
{
    *out = (struct registry_record){.tombstone = value.null};
    struct json_object *root = record_json_parse(tokener, key);
    if (root == NULL) return RECORD_JSON_INVALID;
    bool valid = decode_key(root, arena, out);
    bool has_id = false;
    json_object_put(root);
    if (out->kind != REGISTRY_OTHER && !out->tombstone) {
        root = record_json_parse(tokener, value);
        if (out->kind == REGISTRY_SCHEMA) {
            out->id = -1;
            has_id = record_json_int(root, "id", &out->id) && out->id >= 0;
            valid = valid && has_id;
        }
        valid = valid && root != NULL && decode_value(root, arena, out);
        json_object_put(root);
        if (valid) note_spelling(key, arena, out);
    }
    if (arena->failed) return RECORD_JSON_NO_MEMORY;
    if (valid) return RECORD_JSON_OK;
    return has_id ? RECORD_JSON_ID_ONLY : RECORD_JSON_INVALID;
}

struct view record_json_unquote(struct arena *arena, struct view json)
{
    if (json.size < 2 || json.data[0] != '"') return VIEW_NULL;
    if (memchr(json.data, '\\', json.size) == NULL)
        return arena_copy(arena, view_of(json.data + 1, json.size - 2));
    struct view terminated = JOIN(arena, json, view_of("", 1));
    struct json_object *string =
        terminated.null ? NULL : json_tokener_parse((const char *)terminated.data);
    if (string == NULL) {
        arena->failed = true;
        return VIEW_NULL;
    }
    struct view text = arena_copy(arena, view_of(json_object_get_string(string),
                                                 (uint32_t)json_object_get_string_len(string)));
    json_object_put(string);
    return text;
}

struct view record_json_alias_of(struct arena *arena, const struct registry_subject *subject)
{
    if (subject == NULL) return VIEW_NULL;
    struct view alias =
        record_json_unquote(arena, registry_config_value(subject->settings, VIEW("alias")));
    struct registry_name name = registry_name_split(subject->by_name.key);
    if (alias.size == 0 || name.local.size == 0) return VIEW_NULL;
    return registry_name_join(arena, registry_name_resolve(name.context, alias));
}
