/* schemas.c - the public calls: limits of the input, memory, and the choice of a format. */
#include "schemas/schemas.h"

#include <openssl/evp.h>
#include <stdio.h>

#include "base/utf8.h"
#include "base/view_sort.h"
#include "schemas/avro.h"
#include "schemas/jsonschema.h"
#include "schemas/proto.h"
#include "text/text_file.h"

static const struct {
    const char *name, *separator;
    const void *(*parse)(struct work *work, const struct schemas_input *input);
    void (*print)(struct work *work, const void *parsed, enum schemas_form form);
    comparison_rule *compare;
} formats[] = {
    [SCHEMAS_AVRO] = {"AVRO",     ".", avro_parse,       avro_print,       avro_compare      },
    [SCHEMAS_JSON] = {"JSON",     "/", jsonschema_parse, jsonschema_print, jsonschema_compare},
    [SCHEMAS_PROTOBUF] = {"PROTOBUF", ".", proto_link,       proto_print,      proto_compare     },
};

const char *schemas_type_name(enum schemas_type type)
{
    assert(type < ARRAY_SIZE(formats));
    return formats[type].name;
}

bool schemas_type_from_name(struct view name, enum schemas_type *out)
{
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
        if (name.size > 0 && !view_is(name, formats[i].name)) continue;
        *out = (enum schemas_type)i;
        return true;
    }
    return false;
}

static enum schemas_status no_memory(struct schemas_error *error)
{
    (void)snprintf(error->message, sizeof(error->message), "out of memory; try again later");
    return SCHEMAS_NO_MEMORY;
}

struct parsing {
    const struct schemas_input *input;
    const void *parsed;
    struct proto_flat *flat; /* Not NULL: it is set too. */
    size_t total_bytes;
};

static struct view keep_text(struct work *work, struct parsing *parsing, struct view text)
{
    parsing->total_bytes += text.size;
    if (text.size > SCHEMAS_TEXT_BYTES_MAX && work->origin == SCHEMAS_NEW)
        work_too_large(work,
                       "the schema has %u bytes, and the limit is %u; split it with references",
                       text.size, SCHEMAS_TEXT_BYTES_MAX);
    if (parsing->total_bytes > SCHEMAS_TOTAL_BYTES_MAX)
        work_too_large(work, "the schema and its references exceed the limit of %u bytes",
                       SCHEMAS_TOTAL_BYTES_MAX);
    /* The normalized form of a .proto file that declares nothing is empty. */
    if (text.size == 0 && (work->origin == SCHEMAS_NEW || parsing->input->type != SCHEMAS_PROTOBUF))
        work_invalid(work, "the schema is empty");
    if (!work->relaxed && !utf8_is_valid(text)) work_invalid(work, "the schema is not valid UTF-8");
    return work_copy(work, text_file_without_mark(text));
}

static void run_parse(struct work *work, void *context)
{
    struct parsing *parsing = context;
    const struct schemas_input *given = parsing->input;
    if (given->reference_count > SCHEMAS_REFERENCES_MAX)
        work_too_large(work,
                       "the schema has %u direct and indirect references, and the limit is %d",
                       given->reference_count, SCHEMAS_REFERENCES_MAX);
    struct schemas_source *sources = work_get(work, given->reference_count * sizeof(*sources));
    struct schemas_input input = {given->type, given->origin, keep_text(work, parsing, given->text),
                                  sources, 0};
    struct work_table *names = NULL;
    work->origin = SCHEMAS_EXISTING;
    for (uint32_t i = 0; i < given->reference_count; i++) {
        work->reference = work_copy(work, given->references[i].name);
        void **slot = work_slot(work, &names, work->reference);
        if (*slot != NULL) continue;
        *slot = sources;
        sources[input.reference_count++] = (struct schemas_source){
            work->reference, keep_text(work, parsing, given->references[i].text)};
    }
    work->reference = VIEW("");
    parsing->parsed = formats[input.type].parse(work, &input);
    if (parsing->flat != NULL) proto_encode_flat(work, parsing->parsed, parsing->flat);
}

static enum schemas_status parse(struct mem *mem,
                                 const struct schemas_input *input,
                                 struct work *work,
                                 struct schemas_schema **out)
{
    assert(input->type < ARRAY_SIZE(formats));
    *out = NULL;
    struct schemas_schema *schema = mem_get(mem, sizeof(*schema));
    if (schema == NULL) return no_memory(work->error);
    schema->type = input->type;
    schema->relaxed = work->relaxed;
    arena_init(&schema->arena, mem, 0);
    work->arena = &schema->arena;
    work->origin = input->origin;
    struct parsing parsing = {.input = input};
    if (work_run(work, run_parse, &parsing) != SCHEMAS_OK) {
        schemas_free(schema);
        return work->status;
    }
    schema->parsed = parsing.parsed;
    *out = schema;
    return SCHEMAS_OK;
}

enum schemas_status schemas_parse(struct mem *mem,
                                  const struct schemas_input *input,
                                  struct schemas_schema **out,
                                  struct schemas_error *error)
{
    return parse(mem, input, &(struct work){.error = error}, out);
}

enum schemas_status schemas_parse_relaxed(struct mem *mem,
                                          const struct schemas_input *input,
                                          struct schemas_schema **out,
                                          struct schemas_error *error)
{
    assert(input->origin == SCHEMAS_EXISTING);
    struct work work = {.error = error, .relaxed = true, .steps_max = SCHEMAS_RELAXED_STEPS_MAX};
    return parse(mem, input, &work, out);
}

enum schemas_status schemas_parse_flat(struct arena *arena,
                                       const struct schemas_input *input,
                                       const struct schemas_imports *imports,
                                       struct proto_flat *out,
                                       struct schemas_error *error)
{
    assert(input->type == SCHEMAS_PROTOBUF && input->origin == SCHEMAS_EXISTING);
    struct work work = {.arena = arena,
                        .error = error,
                        .origin = input->origin,
                        .relaxed = true,
                        .imports = imports,
                        .steps_max = SCHEMAS_RELAXED_STEPS_MAX};
    return work_run(&work, run_parse, &(struct parsing){.input = input, .flat = out});
}

void schemas_free(struct schemas_schema *schema)
{
    if (schema == NULL) return;
    struct mem *mem = schema->arena.mem;
    arena_free(&schema->arena);
    mem_put(mem, schema, sizeof(*schema));
}

static struct view find_proto_field(const struct proto_node *file,
                                    const struct view *names,
                                    uint32_t count)
{
    work_foreach (struct proto_node, message, file->children) {
        if (message->kind != PROTO_MESSAGE) continue;
        work_foreach (struct proto_node, field, message->children) {
            if (field->kind == PROTO_FIELD && view_sort_contains(names, count, field->name))
                return field->name;
        }
    }
    return VIEW_NULL;
}

struct view schemas_find_field(const struct schemas_schema *schema,
                               const struct view *names,
                               uint32_t count)
{
    if (schema->type == SCHEMAS_PROTOBUF) return find_proto_field(schema->parsed, names, count);
    if (schema->type == SCHEMAS_AVRO) {
        const struct avro_node *record = schema->parsed;
        if (record->kind != AVRO_RECORD) return VIEW_NULL;
        work_foreach (struct avro_field, field, record->members) {
            if (view_sort_contains(names, count, field->name)) return field->name;
        }
        return VIEW_NULL;
    }
    const struct jsonschema_node *root = schema->parsed;
    const struct value *properties = value_get(root->json, "properties");
    if (!value_is(properties, VALUE_OBJECT)) return VIEW_NULL;
    work_foreach (struct value, property, properties->items) {
        if (view_sort_contains(names, count, property->key)) return property->key;
    }
    return VIEW_NULL;
}

struct printing {
    const struct schemas_schema *schema;
    enum schemas_form form;
};

static void run_print(struct work *work, void *context)
{
    const struct printing *printing = context;
    formats[printing->schema->type].print(work, printing->schema->parsed, printing->form);
}

enum schemas_status schemas_print(const struct schemas_schema *schema,
                                  enum schemas_form form,
                                  struct out *out,
                                  struct schemas_error *error)
{
    struct arena arena;
    arena_init(&arena, schema->arena.mem, 0);
    struct work work = {.arena = &arena, .out = out, .error = error};
    enum schemas_status status = work_run(&work, run_print, &(struct printing){schema, form});
    arena_free(&arena);
    return status;
}

enum schemas_status schemas_fingerprint(const struct schemas_schema *schema,
                                        enum schemas_form form,
                                        struct uuid *out,
                                        struct schemas_error *error)
{
    uint8_t digest[EVP_MAX_MD_SIZE] = {0};
    struct out text;
    out_init(&text, schema->arena.mem);
    out_char(&text, (char)schema->type);
    enum schemas_status status = schemas_print(schema, form, &text, error);
    if (status == SCHEMAS_OK &&
        !EVP_Digest(text.text, text.size_bytes, digest, NULL, EVP_sha256(), NULL))
        status = no_memory(error);
    memcpy(out->bytes, digest, sizeof(out->bytes));
    out_free(&text);
    return status;
}

static void run_check(struct work *work, void *context)
{
    struct comparison *c = context;
    const struct schemas_schema *old = c->change->old_schema, *new = c->change->new_schema;
    bool backward = c->change->direction == SCHEMAS_BACKWARD;
    c->reader = backward ? "new" : "old";
    c->writer = backward ? "old" : "new";
    c->separator = formats[new->type].separator;
    if (old->type != new->type) {
        comparison_refuse(c, "SCHEMA_TYPE_CHANGED",
                          "the old schema is %s and the new one is %s; use another subject, or set "
                          "the compatibility level to NONE",
                          formats[old->type].name, formats[new->type].name);
    } else if (formats[new->type].compare(c, (backward ? new : old)->parsed,
                                          (backward ? old : new)->parsed)) {
        c->reasons->count = 0;
        return;
    } else if (c->reasons->count == 0) {
        comparison_refuse(c, "TYPE_CHANGED", "the %s schema cannot read all data of the %s one",
                          c->reader, c->writer);
    }
    work->status = SCHEMAS_INCOMPATIBLE;
}

enum schemas_status schemas_check(const struct schemas_change *change, struct schemas_reasons *out)
{
    struct schemas_error error;
    struct arena arena;
    arena_init(&arena, change->new_schema->arena.mem, 0);
    struct work work = {.arena = &arena, .error = &error};
    struct comparison c = {
        .work = &work, .change = change, .reasons = out, .patterns.arena = &arena};
    out->count = 0;
    enum schemas_status status = work_run(&work, run_check, &c);
    if (status != SCHEMAS_OK && status != SCHEMAS_INCOMPATIBLE) {
        out->count = 1;
        out->items[0].code = status == SCHEMAS_NO_MEMORY ? "OUT_OF_MEMORY" : "TOO_COMPLEX";
        memcpy(out->items[0].message, error.message, sizeof(error.message));
    }
    jsonschema_pattern_free_all(&c.patterns);
    arena_free(&arena);
    return status;
}
