/* schema.c - the life of a schema, and schemas from files. */
#include "serde/schema.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#include "sys/file.h"

static const struct serde_format *const formats[] = {&serde_avro, &serde_protobuf,
                                                     &serde_json_schema};

const struct serde_format *serde_format_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (strcmp(name, formats[i]->registry_name) == 0) return formats[i];
    return NULL;
}

static const struct serde_format *format_of_file(const char *path)
{
    const char *extension = strrchr(path, '.');
    for (size_t i = 0; extension != NULL && i < ARRAY_SIZE(formats); i++)
        if (strcasecmp(extension, formats[i]->extension) == 0) return formats[i];
    return NULL;
}

bool serde_is_schema_file(const char *path)
{
    return format_of_file(path) != NULL;
}

struct serde_schema *serde_schema_new(struct serde *serde, struct serde_error *error)
{
    struct serde_schema *schema = calloc(1, sizeof(*schema));
    if (schema == NULL) {
        serde_fail(error, "out of memory");
        return NULL;
    }
    atomic_init(&schema->holders, 1);
    arena_init(&schema->arena, &serde->mem, 0);
    return schema;
}

void serde_schema_release(struct serde_schema *schema)
{
    if (schema == NULL || atomic_fetch_sub(&schema->holders, 1) > 1) return;
    if (schema->parsed != NULL && schema->format->free != NULL) schema->format->free(schema);
    schemas_free(schema->tree);
    arena_free(&schema->arena);
    free(schema);
}

struct view serde_schema_text(const struct serde_schema *schema)
{
    return schema->text;
}

const char *serde_schema_format(const struct serde_schema *schema)
{
    return schema->format->name;
}

static bool count_text(struct serde_schema *schema, size_t size_bytes, struct serde_error *error)
{
    schema->size_bytes += size_bytes;
    return schema->size_bytes <= SERDE_SCHEMA_BYTES ||
           serde_fail(error, "the schema is larger than %u MiB with its references",
                      SERDE_SCHEMA_BYTES >> 20);
}

bool serde_schema_keep(struct serde_schema *schema,
                       struct view text,
                       struct view *out,
                       struct serde_error *error)
{
    if (!count_text(schema, text.size, error)) return false;
    char *copy = arena_get(&schema->arena, (size_t)text.size + 1);
    if (copy == NULL) return serde_fail(error, "out of memory");
    if (text.size > 0) memcpy(copy, text.data, text.size);
    *out = view_of(copy, text.size);
    return true;
}

int serde_schema_read(struct serde_schema *schema,
                      const char *path,
                      struct view *out,
                      struct serde_error *error)
{
    int result = file_read_text(path, SERDE_SCHEMA_BYTES, &schema->arena, out);
    if (result != 0 && result != -EFBIG) {
        serde_fail(error, "%s", file_error(result));
        return result == -ENOENT ? result : -EINVAL;
    }
    return count_text(schema, result == 0 ? out->size : SERDE_SCHEMA_BYTES + 1, error) ? 0
                                                                                       : -EINVAL;
}

struct schemas_input serde_schema_input(const struct serde_schema *schema, enum schemas_type type)
{
    return (struct schemas_input){type, SCHEMAS_EXISTING, schema->text, schema->references,
                                  schema->reference_count};
}

bool serde_schema_parsed(enum schemas_status status,
                         const struct schemas_error *problem,
                         struct serde_error *error)
{
    if (status == SCHEMAS_NO_MEMORY) /* The limit of `serde` is fixed, so a retry would not help. */
        return serde_fail(error, "the schema is too complex for the memory limit; split it");
    return status == SCHEMAS_OK || serde_fail(error, "%s", problem->message);
}

bool serde_schema_parse(struct serde_schema *schema,
                        enum schemas_type type,
                        struct serde_error *error)
{
    struct schemas_input input = serde_schema_input(schema, type);
    struct schemas_error problem;
    return serde_schema_parsed(
        schemas_parse_relaxed(schema->arena.mem, &input, &schema->tree, &problem), &problem, error);
}

struct serde_schema *serde_schema_from_file(struct serde *serde,
                                            const char *path,
                                            const char *const *directories,
                                            struct serde_error *error)
{
    struct serde_schema *schema = serde_schema_new(serde, error);
    if (schema == NULL) return NULL;
    schema->format = format_of_file(path);
    assert(schema->format != NULL);
    schema->path = path;
    schema->directories = directories;
    bool parsed = serde_schema_read(schema, path, &schema->text, error) == 0 &&
                  schema->format->parse(serde, schema, error);
    schema->path = NULL;
    schema->directories = NULL;
    if (parsed) return schema;
    serde_schema_release(schema);
    return NULL;
}

struct serde_schema *serde_schema_from_input(struct serde *serde,
                                             const struct schemas_input *input,
                                             struct serde_error *error)
{
    struct serde_schema *schema = serde_schema_new(serde, error);
    if (schema == NULL) return NULL;
    schema->format = serde_format_named(schemas_type_name(input->type));
    schema->text = input->text;
    schema->references =
        arena_get(&schema->arena, input->reference_count * sizeof(*input->references) + 1);
    if (schema->references == NULL) {
        serde_fail(error, "out of memory");
    } else {
        for (; schema->reference_count < input->reference_count; schema->reference_count++)
            schema->references[schema->reference_count] =
                input->references[schema->reference_count];
        if (schema->format->parse(serde, schema, error)) return schema;
    }
    serde_schema_release(schema);
    return NULL;
}
