/* avro_schema.c - libavro checks a schema and resolves its names. It drops defaults and logical
 * types, so those are taken from the schema's JSON, which has the same shape. */
#include <avro/errors.h>
#include <avro/schema.h>
#include <json-c/linkhash.h>

#include "security/sasl/text.h"
#include "serde/avro_type.h"
#include "sys/library.h"

#define NAME_BYTES 255 /* libavro copies a namespace into each type. */

/* clang-format off */
#define FUNCTIONS(X) \
    X(avro_schema_from_json_length) X(avro_schema_decref) X(avro_strerror) \
    X(avro_schema_namespace) X(avro_schema_type_name) X(avro_schema_link_target) \
    X(avro_schema_record_field_get_by_index) X(avro_schema_union_branch) \
    X(avro_schema_array_items) X(avro_schema_map_values) X(avro_schema_fixed_size)
/* clang-format on */

struct functions {
    FUNCTIONS(LIBRARY_POINTER)
};

struct conversion {
    const struct functions *lib;
    struct arena *arena;
    struct lh_table *named; /* From libavro's types to nodes. */
    struct serde_error *error;
};

static const struct avro_node *convert(struct conversion *c,
                                       avro_schema_t type,
                                       const struct json_node *json);

static void read_decimal(struct avro_node *node, const struct json_node *json)
{
    const char *logical = json_tree_text(json, "logicalType");
    int precision = json_tree_int(json, "precision");
    int scale = json_tree_int(json, "scale");
    /* The specification says to ignore an invalid logical type. */
    if (logical == NULL || strcmp(logical, "decimal") != 0 || precision < 1 || scale < 0 ||
        scale > MIN(precision, LOGICAL_DECIMAL_DIGITS) ||
        (node->type == AVRO_FIXED && node->count > LOGICAL_DECIMAL_BYTES))
        return;
    node->precision = MIN(precision, LOGICAL_DECIMAL_DIGITS);
    node->scale = scale;
}

static void read_time(struct avro_node *node, const struct json_node *json)
{
    const char *logical = json_tree_text(json, "logicalType");
    node->time =
        logical_time_named(logical != NULL ? logical : json_tree_text(json, "connect.name"));
}

static bool convert_member(struct conversion *c,
                           avro_schema_t parent,
                           int index,
                           const struct json_node *json,
                           struct avro_member *out)
{
    avro_schema_t type;
    switch (avro_typeof(parent)) {
    case AVRO_ENUM: out->name = json->text; return true;
    case AVRO_UNION: type = c->lib->avro_schema_union_branch(parent, index); break;
    case AVRO_ARRAY: type = c->lib->avro_schema_array_items(parent); break;
    case AVRO_MAP: type = c->lib->avro_schema_map_values(parent); break;
    default:
        out->name = json_tree_text(json, "name");
        out->default_value = json_tree_get(json, "default");
        type = c->lib->avro_schema_record_field_get_by_index(parent, index);
        json = json_tree_get(json, "type");
    }
    out->type = convert(c, type, json);
    return out->type != NULL;
}

static bool convert_members(struct conversion *c,
                            avro_schema_t type,
                            const struct json_node *json,
                            struct avro_node *node)
{
    bool single = node->type == AVRO_ARRAY || node->type == AVRO_MAP;
    switch (node->type) {
    case AVRO_RECORD: json = json_tree_get(json, "fields"); break;
    case AVRO_ENUM: json = json_tree_get(json, "symbols"); break;
    case AVRO_ARRAY: json = json_tree_get(json, "items"); break;
    case AVRO_MAP: json = json_tree_get(json, "values"); break;
    case AVRO_UNION: break;
    default: return true;
    }
    node->count = single ? 1 : json->size;
    node->members = arena_get(c->arena, (node->count + 1) * sizeof(*node->members));
    if (node->members == NULL) return false;
    if (single) return convert_member(c, type, 0, json, node->members);
    int index = 0;
    JSON_TREE_ELEMENTS (element, json) {
        if (!convert_member(c, type, index, element, &node->members[index])) return false;
        index++;
    }
    return true;
}

static const struct avro_node *convert(struct conversion *c,
                                       avro_schema_t type,
                                       const struct json_node *json)
{
    void *known = NULL;
    if (is_avro_link(type)) {
        (void)lh_table_lookup_ex(c->named, c->lib->avro_schema_link_target(type), &known);
        return known;
    }
    struct avro_node *node = arena_get(c->arena, sizeof(*node));
    if (node == NULL) return NULL;
    node->type = avro_typeof(type);
    node->name = c->lib->avro_schema_type_name(type); /* A constant, unless the type is named. */
    if (is_avro_named_type(type)) {
        const char *space = c->lib->avro_schema_namespace(type);
        node->name = sasl_string(sasl_format(c->arena, "%s%s%s", space != NULL ? space : "",
                                             space != NULL ? "." : "", node->name));
        if (c->arena->failed || lh_table_insert(c->named, type, node) != 0) return NULL;
    }
    if (node->type == AVRO_FIXED) {
        int64_t size = c->lib->avro_schema_fixed_size(type);
        if (size < 0 || size > INT32_MAX) {
            serde_fail(c->error, "%s has an invalid size", node->name);
            return NULL;
        }
        node->count = (size_t)size;
    }
    if (node->type == AVRO_FIXED || node->type == AVRO_BYTES) read_decimal(node, json);
    if (node->type == AVRO_INT32 || node->type == AVRO_INT64) read_time(node, json);
    return convert_members(c, type, json, node) ? node : NULL;
}

/* libavro accepts only ASCII identifiers, while serializers also write fields such as "größe" and
 * "user-id". It gets the name in hex; the node takes the real one from the JSON. */
static void write_field_name(struct out *out, const struct json_node *name)
{
    out_text(out, "\"f");
    out_hex(out, json_tree_view(name));
    out_char(out, '"');
}

/* Copies what libavro reads. The rest can have what its JSON parser rejects, such as the usual
 * default of a decimal, "\u0000". `field`: `json` is a field, the list of them, or its name. */
static bool write_structure(struct out *out,
                            const struct json_node *json,
                            bool field,
                            struct serde_error *error)
{
    static const char *const keys[] = {"type",    "name",  "namespace", "fields",
                                       "symbols", "items", "values",    "size"};
    bool valid = true;
    if (json->kind == JSON_TREE_ARRAY) {
        out_char(out, '[');
        JSON_TREE_ELEMENTS (element, json) {
            if (element > json + 1) out_char(out, ',');
            if (!write_structure(out, element, field, error)) return false;
        }
        out_char(out, ']');
    } else if (json->kind == JSON_TREE_OBJECT) {
        const char *separator = "";
        out_char(out, '{');
        for (size_t i = 0; valid && i < ARRAY_SIZE(keys); i++) {
            const struct json_node *member = json_tree_get(json, keys[i]);
            if (member == NULL || member->kind == JSON_TREE_NULL) continue;
            out_text(out, separator);
            out_quoted(out, view_of_string(keys[i]));
            out_char(out, ':');
            separator = ",";
            bool of_field =
                strcmp(keys[i], "fields") == 0 || (field && strcmp(keys[i], "name") == 0);
            valid = write_structure(out, member, of_field, error);
        }
        out_char(out, '}');
    } else if (json->kind != JSON_TREE_STRING) {
        out_view(out, json_tree_view(json));
    } else if (json->size > NAME_BYTES) {
        return serde_fail(error, "a name is longer than %d bytes", NAME_BYTES);
    } else if (strlen(json->text) < json->size || !out_is_utf8(json_tree_view(json))) {
        return serde_fail(error, "a name has a NUL or is not UTF-8; save the schema as UTF-8");
    } else if (field) {
        write_field_name(out, json);
    } else {
        out_quoted(out, json_tree_view(json));
    }
    return valid;
}

static bool load(struct serde *serde, struct serde_error *error)
{
    static const struct library_symbol symbols[] = {FUNCTIONS(LIBRARY_SYMBOL)};
    struct functions lib;
    if (serde->avro != NULL) return true;
    const char *problem = library_load("libavro.so.23", symbols, ARRAY_SIZE(symbols), &lib);
    error->unavailable = problem != NULL;
    if (problem != NULL) return serde_fail(error, "Avro needs the package libavro23: %s", problem);
    void *kept = arena_get(&serde->arena, sizeof(lib));
    if (kept == NULL) return serde_fail(error, "out of memory");
    serde->avro = memcpy(kept, &lib, sizeof(lib));
    return true;
}

static bool parse_structure(const struct functions *lib,
                            struct serde_schema *schema,
                            const struct out *text,
                            struct serde_error *error)
{
    avro_schema_t all = NULL;
    if (lib->avro_schema_from_json_length(text->text, text->size_bytes, &all) != 0)
        return serde_fail(error, "%s", lib->avro_strerror());
    struct conversion c = {lib, &schema->arena, lh_kptr_table_new(16, NULL), error};
    error->text[0] = '\0';
    const struct avro_node *root = c.named != NULL ? convert(&c, all, schema->document) : NULL;
    if (c.named != NULL) lh_table_free(c.named);
    (void)lib->avro_schema_decref(all);
    if (root == NULL) return error->text[0] == '\0' && serde_fail(error, "out of memory");
    schema->parsed = &root->members[schema->reference_count];
    return true;
}

/* libavro has no references, so they become the first branches of a union. */
static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    struct out text;
    out_init(&text, &serde->mem);
    bool parsed = serde_schema_parse_json(schema, error) &&
                  write_structure(&text, schema->document, false, error) &&
                  (!text.failed || serde_fail(error, "out of memory"));
    /* libavro's error text and the reference counts of its primitive types are global. */
    serde = serde->libraries;
    pthread_mutex_lock(&serde->lock);
    parsed = parsed && load(serde, error) && parse_structure(serde->avro, schema, &text, error);
    pthread_mutex_unlock(&serde->lock);
    out_free(&text);
    return parsed;
}

const char *serde_avro_name(const struct serde_schema *schema)
{
    const struct avro_member *root = schema->parsed;
    return root->type->name;
}

const struct serde_format serde_avro = {
    .name = "avro",
    .registry_name = "AVRO",
    .extension = ".avsc",
    .parse = parse,
    .decode = serde_avro_decode,
    .encode = serde_avro_encode,
};
