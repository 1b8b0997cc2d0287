/* avro_schema.c - parses a schema with the registry's parser, and reads its logical types. */
#include "serde/avro_type.h"

/* An attribute that is a number or a string of one; else 0. */
static int attribute_int(const struct avro_node *node, const char *name)
{
    const struct value *value = value_get(node->json, name);
    if (value == NULL) return 0;
    struct view text = value->kind == VALUE_STRING ? value->text : value->source;
    return json_tree_as_int(
        &(struct json_node){(const char *)text.data, text.size, 1, JSON_TREE_STRING});
}

struct avro_decimal serde_avro_decimal(const struct avro_node *node)
{
    if ((node->kind != AVRO_BYTES && node->kind != AVRO_FIXED) ||
        !view_is(value_get_text(node->json, "logicalType"), "decimal"))
        return (struct avro_decimal){0};
    int precision = MIN(attribute_int(node, "precision"), LOGICAL_DECIMAL_DIGITS);
    int scale = attribute_int(node, "scale");
    /* The specification says to ignore an invalid logical type. */
    if (precision < 1 || scale < 0 || scale > precision || node->size_bytes > LOGICAL_DECIMAL_BYTES)
        return (struct avro_decimal){0};
    return (struct avro_decimal){precision, scale};
}

const struct logical_time *serde_avro_time(const struct avro_node *node)
{
    struct view logical = value_get_text(node->json, "logicalType");
    return logical_time_named(logical.null ? value_get_text(node->json, "connect.name") : logical);
}

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    struct schemas_error problem;
    struct schemas_source *references =
        arena_take(&schema->arena, (schema->reference_count + 1) * sizeof(*references));
    if (references == NULL) return serde_fail(error, "out of memory");
    for (uint32_t i = 0; i < schema->reference_count; i++)
        references[i] = (struct schemas_source){view_of_string(schema->references[i].name),
                                                schema->references[i].text};
    struct schemas_input input = {SCHEMAS_AVRO, SCHEMAS_EXISTING, schema->source.text, references,
                                  schema->reference_count};
    schema->avro = schemas_parse_avro_relaxed(&schema->arena, &input, &problem);
    if (schema->avro != NULL) return true;
    if (schema->arena.failed) /* The limit of `serde` is fixed, so a retry would not help. */
        return serde_fail(error, "the schema is too complex for the memory limit; split it");
    return serde_fail(error, "%s", problem.message);
}

const char *serde_avro_name(const struct serde_schema *schema)
{
    return avro_name(schema->avro);
}

const struct serde_format serde_avro = {
    .name = "avro",
    .registry_name = "AVRO",
    .extension = ".avsc",
    .parse = parse,
    .decode = serde_avro_decode,
    .encode = serde_avro_encode,
};
