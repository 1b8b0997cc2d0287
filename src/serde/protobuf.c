/* protobuf.c - Protobuf's imports and message indexes. */
#include <errno.h>
#include <limits.h>

#include "schemas/data/proto_indexes.h"
#include "schemas/proto_builtin.h"
#include "serde/logical.h"
#include "serde/protobuf_adapter.h"
#include "serde/real_text.h"
#include "serde/schema.h"

_Static_assert(PROTOBUF_ERROR_BYTES == SERDE_TEXT_BYTES, "the adapter writes into serde_error");
_Static_assert(PROTOBUF_DECIMAL_BYTES == LOGICAL_TEXT_BYTES, "the adapter has the buffer");
_Static_assert(PROTOBUF_REAL_BYTES == REAL_TEXT_BYTES, "the adapter has the buffer");

static bool load(struct serde *serde, struct serde_error *error)
{
    if (serde->protobuf != NULL) return true;
    const char *problem = protobuf_adapter_load(&serde->protobuf);
    error->unavailable = problem != NULL;
    if (problem == NULL) return true;
    return serde_fail(error, "Protobuf needs the package libprotobuf32 and /proc: %s", problem);
}

static struct protobuf_text text_of(struct view view)
{
    return (struct protobuf_text){view.size > 0 ? (const char *)view.data : "", view.size};
}

/* As serde_schema_read(). */
static int read_import(struct serde_schema *schema,
                       const char *name,
                       struct view *out,
                       struct serde_error *error)
{
    char path[PATH_MAX];
    for (const char *const *directory = schema->directories; *directory != NULL; directory++) {
        (void)snprintf(path, sizeof(path), "%s/%s", *directory, name);
        int result = serde_schema_read(schema, path, out, error);
        if (result != -ENOENT) return result;
    }
    const char *file = schema->path, *slash = strrchr(file, '/');
    (void)snprintf(path, sizeof(path), "%.*s%s", slash != NULL ? (int)(slash + 1 - file) : 0, file,
                   name);
    return serde_schema_read(schema, path, out, error);
}

struct importer {
    struct serde_schema *schema;
    struct serde_error error;
};

/* The imports of a file are files too. See struct schemas_imports. */
static const char *find_import(void *context, const char *name, struct view *out)
{
    struct importer *importer = context;
    int result = read_import(importer->schema, name, out, &importer->error);
    if (result != -ENOENT) return result == 0 ? NULL : importer->error.text;
    *out = VIEW_NULL;
    bool known = proto_builtin(name) != NULL ||
                 work_is_among(view_of_string(name), "google/protobuf/cpp_features.proto "
                                                     "google/protobuf/go_features.proto "
                                                     "google/protobuf/java_features.proto");
    return known ? NULL : "not found; name its root with --proto-path";
}

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    serde = serde->libraries;
    pthread_mutex_lock(&serde->lock);
    bool loaded = load(serde, error);
    schema->protobuf = serde->protobuf;
    pthread_mutex_unlock(&serde->lock);
    if (!loaded) return false;
    struct schemas_input input = serde_schema_input(schema, SCHEMAS_PROTOBUF);
    struct schemas_imports imports = {find_import, &(struct importer){.schema = schema}};
    struct schemas_error problem;
    struct proto_flat flat;
    struct arena arena;
    arena_init(&arena, schema->arena.mem, 0);
    enum schemas_status status =
        schemas_parse_flat(&arena, &input, schema->path != NULL ? &imports : NULL, &flat, &problem);
    if (serde_schema_parsed(status, &problem, error))
        schema->parsed = schema->protobuf->build(&flat, error->text);
    if (schema->parsed != NULL && proto_indexes_ambiguous(flat.declarations)) {
        schema->declarations = flat.declarations;
        schema->declarations_arena = arena;
    } else {
        arena_free(&arena);
    }
    return schema->parsed != NULL;
}

static void free_schema(struct serde_schema *schema)
{
    schema->protobuf->free(schema->parsed);
    if (schema->declarations != NULL) arena_free(&schema->declarations_arena);
}

/* Without a name, the first. */
static const struct protobuf_message *find_message(const struct serde_schema *schema,
                                                   const char *name,
                                                   struct serde_error *error)
{
    static const struct protobuf_indexes first = {.count = 1};
    const struct protobuf_message *message =
        name != NULL ? schema->protobuf->by_name(schema->parsed, name)
                     : schema->protobuf->by_indexes(schema->parsed, &first);
    if (message == NULL)
        serde_fail(error, "the schema has no message%s%s", name != NULL ? " " : "",
                   name != NULL ? name : "");
    return message;
}

const char *protobuf_message_name(const struct serde_schema *schema,
                                  const char *name,
                                  struct serde_error *error)
{
    const struct protobuf_message *message = find_message(schema, name, error);
    return message != NULL ? schema->protobuf->name(schema->parsed, message) : NULL;
}

bool protobuf_has_several_messages(const struct serde_schema *schema)
{
    static const struct protobuf_indexes second = {.count = 1, .items = {1}};
    return schema->protobuf->by_indexes(schema->parsed, &second) != NULL;
}

/* A count and that many indexes, as zigzag varints. A count of 0 is short for the first message. */
static bool read_indexes(struct reader *in, struct protobuf_indexes *out)
{
    int32_t count = reader_varint(in);
    *out = (struct protobuf_indexes){.count = MAX(count, 1)};
    if (count < 0 || count > PROTOBUF_DEPTH_MAX) return false;
    for (int32_t i = 0; i < count; i++)
        out->items[i] = reader_varint(in);
    return in->fault == READER_OK;
}

bool protobuf_skip_indexes(struct reader *in)
{
    struct protobuf_indexes indexes;
    return read_indexes(in, &indexes);
}

const char *protobuf_read_indexes(const struct serde_schema *schema,
                                  struct reader *in,
                                  struct serde_error *error)
{
    struct protobuf_indexes indexes;
    bool valid = read_indexes(in, &indexes);
    const struct protobuf_message *message =
        valid ? schema->protobuf->by_indexes(schema->parsed, &indexes) : NULL;
    if (message != NULL) return schema->protobuf->name(schema->parsed, message);
    serde_fail(error, "the message indexes %s", valid ? "name no message" : "are invalid");
    return NULL;
}

static size_t format_real(char *out, double value, bool single)
{
    return real_text(out, value, single, REAL_ALL_DIGITS);
}

enum fit { FIT_NONE, FIT_WITH_WARNING, FIT_EXACT };

static void discard(void *context, struct protobuf_text text)
{
}

static enum fit fit_of(const struct serde_job *job, const struct protobuf_message *message)
{
    char warning[PROTOBUF_ERROR_BYTES] = "";
    struct protobuf_output output = {discard, NULL, job->output_max_bytes, .error = warning,
                                     .format_real = format_real};
    if (!job->schema->protobuf->decode(job->schema->parsed, message, text_of(job->input), &output))
        return FIT_NONE;
    return warning[0] == '\0' ? FIT_EXACT : FIT_WITH_WARNING;
}

const char *protobuf_choose_candidate(const struct serde_job *job,
                                      struct view indexes,
                                      const char **rival)
{
    const struct serde_schema *schema = job->schema;
    const struct protobuf_adapter *adapter = schema->protobuf;
    struct proto_candidates found;
    const char *best = NULL;
    enum fit best_fit = FIT_NONE;
    *rival = NULL;
    if (schema->declarations == NULL) return NULL;
    proto_indexes_resolve(schema->declarations, indexes, PROTO_CANDIDATES_MAX, &found);
    for (uint32_t i = 0; i < found.count; i++) {
        const struct protobuf_message *message =
            adapter->by_name(schema->parsed, (const char *)found.items[i]->full.data);
        if (message == NULL) continue;
        const char *name = adapter->name(schema->parsed, message);
        if (found.count == 1 ||
            (job->message != NULL && message == adapter->by_name(schema->parsed, job->message))) {
            *rival = NULL;
            return name;
        }
        enum fit fit = fit_of(job, message);
        if (best == NULL || fit > best_fit) {
            best = name;
            best_fit = fit;
            *rival = NULL;
        } else if (fit == best_fit) {
            *rival = name;
        }
    }
    return best;
}

static void write_index(struct out *out, int32_t index)
{
    uint32_t bits = (uint32_t)index << 1;
    for (; bits >= 0x80; bits >>= 7)
        out_char(out, (char)(bits | 0x80));
    out_char(out, (char)bits);
}

bool protobuf_write_indexes(const struct serde_choice *choice,
                            struct out *out,
                            struct serde_error *error)
{
    const struct serde_schema *schema = choice->schema;
    const struct protobuf_message *message = find_message(schema, choice->message, error);
    struct protobuf_indexes indexes = {0};
    if (message == NULL) return false;
    if (!schema->protobuf->indexes(schema->parsed, message, &indexes))
        return serde_fail(error, "the message is imported; use its own subject");
    if (indexes.count == 1 && indexes.items[0] == 0) indexes.count = 0;
    write_index(out, indexes.count);
    for (int32_t i = 0; i < indexes.count; i++)
        write_index(out, indexes.items[i]);
    return true;
}

static bool format_decimal(struct protobuf_text unscaled, int32_t scale, char *out)
{
    return logical_format_decimal(view_of(unscaled.data, (uint32_t)unscaled.size), scale, out);
}

static void append_json(void *context, struct protobuf_text text)
{
    out_escaped(context, view_of(text.data, (uint32_t)text.size));
}

static void append_bytes(void *context, struct protobuf_text text)
{
    out_bytes(context, text.data, text.size);
}

static bool needs_field(const void *job, struct protobuf_text name)
{
    return serde_needs_field(job, view_of(name.data, (uint32_t)name.size));
}

static bool decode(const struct serde_job *job)
{
    const struct serde_schema *schema = job->schema;
    const struct protobuf_message *message = find_message(schema, job->message, job->error);
    if (message == NULL) return false;
    serde_set_text(job->name, schema->protobuf->name(schema->parsed, message));
    struct protobuf_output output = {append_json,
                                     job->output,
                                     job->output_max_bytes,
                                     job->error->text,
                                     job->readable ? format_decimal : NULL,
                                     job->path.size > 0 ? needs_field : NULL,
                                     job,
                                     format_real};
    return schema->protobuf->decode(schema->parsed, message, text_of(job->input), &output);
}

static bool encode(const struct serde_job *job)
{
    const struct protobuf_message *message = find_message(job->schema, job->message, job->error);
    struct protobuf_output output = {append_bytes, job->output, job->output_max_bytes,
                                     .error = job->error->text};
    return message != NULL &&
           job->schema->protobuf->encode(job->schema->parsed, message, job->tree, &output);
}

const struct serde_format serde_protobuf = {
    .name = "protobuf",
    .registry_name = "PROTOBUF",
    .extension = ".proto",
    .parse = parse,
    .decode = decode,
    .encode = encode,
    .free = free_schema,
};
