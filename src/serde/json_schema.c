/* json_schema.c - records of JSON Schema are JSON text. Encoding validates it with `schemas`. */
#include "schemas/data.h"
#include "schemas/jsonschema.h"
#include "serde/schema.h"

static const struct json_node *root_of(const struct serde_schema *schema)
{
    return ((const struct jsonschema_node *)schema->tree->parsed)->json->node;
}

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    if (!serde_schema_parse(schema, SCHEMAS_JSON, error)) return false;
    const struct json_node *root = root_of(schema);
    if (json_tree_spells(json_tree_get(root, "type"), "record"))
        return serde_fail(error, "this is an Avro schema; its file name must end in .avsc");
    if (schema->path != NULL && json_tree_text(root, "schema") != NULL &&
        json_tree_get(root, "type") == NULL && json_tree_get(root, "$schema") == NULL)
        return serde_fail(error, "this is a registry's response; save only its member \"schema\"");
    schema->parsed =
        schemas_checker_new(&serde->mem, (struct schemas_checker_limits){SCHEMAS_RELAXED_STEPS_MAX,
                                                                         SCHEMAS_MEMORY_BYTES_MAX});
    return schema->parsed != NULL || serde_fail(error, "out of memory");
}

static void free_schema(struct serde_schema *schema)
{
    schemas_checker_free(schema->parsed);
}

static bool decode(const struct serde_job *job)
{
    const char *title = json_tree_text(root_of(job->schema), "title");
    serde_set_text(job->name, title != NULL ? title : "");
    return json_text_compact(job->input, job->output, job->error);
}

static bool encode(const struct serde_job *job)
{
    struct schemas_checker *checker = job->schema->parsed;
    struct schemas_data data = {
        .schema = job->schema->tree, .payload = job->input, .json = job->tree};
    struct schemas_error problem;
    if (!json_text_compact(job->input, job->output, job->error)) return false;
    enum schemas_status status = schemas_check_data(checker, &data, &problem);
    if (status == SCHEMAS_TOO_LARGE)
        return serde_fail(job->error, "validation takes more than %d levels, or too many steps",
                          SCHEMAS_WALK_DEPTH_MAX);
    serde_fail(job->error, "%s", problem.message); /* After success, it is a warning. */
    return status == SCHEMAS_OK;
}

const struct serde_format serde_json_schema = {
    .name = "json",
    .registry_name = "JSON",
    .extension = ".json",
    .parse = parse,
    .decode = decode,
    .encode = encode,
    .free = free_schema,
};
