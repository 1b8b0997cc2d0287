/* data.c - see data.h. */
#include "schemas/data.h"

#include <stdio.h>

#include "base/reader.h"
#include "schemas/avro.h"
#include "schemas/data/patterns.h"
#include "schemas/data/proto_indexes.h"

#define PATH_BYTES_MAX 150
/* The steps for each byte of a payload: these, and one for so many bytes of the parsed schema. */
#define STEPS_PER_BYTE        100U
#define SCHEMA_BYTES_PER_STEP 16U

struct schemas_checker {
    struct schemas_checker_limits limits;
    struct schemas_budget *budget;
    struct arena call; /* Reset by each call. */
    struct patterns patterns;
};

struct call {
    struct schemas_checker *checker;
    const struct schemas_data *data;
    struct view name;
};

struct schemas_checker *schemas_checker_new(struct mem *mem, struct schemas_checker_limits limits)
{
    assert(limits.steps > 0 && limits.memory_bytes > 0);
    struct schemas_checker *checker = mem_get(mem, sizeof(*checker));
    if (checker == NULL) return NULL;
    checker->limits = limits;
    arena_init(&checker->call, mem, 0);
    arena_init(&checker->patterns.arena, mem, 0);
    return checker;
}

void schemas_checker_free(struct schemas_checker *checker)
{
    if (checker == NULL) return;
    patterns_clear(&checker->patterns);
    arena_free(&checker->call);
    mem_put(checker->call.mem, checker, sizeof(*checker));
}

void schemas_checker_set_budget(struct schemas_checker *checker, struct schemas_budget *budget)
{
    checker->budget = budget;
}

size_t schemas_checker_trim(struct schemas_checker *checker)
{
    const struct patterns *patterns = &checker->patterns;
    arena_free(&checker->call);
    return patterns->regexes.count == 0 ? 0 : patterns->regex_bytes + patterns->arena.used_bytes;
}

void data_refuse(struct work *work, const struct comparison_path *path, const char *problem)
{
    struct view names = VIEW("");
    for (; path != NULL && names.size < PATH_BYTES_MAX; path = path->parent) {
        struct view name = work_slice(path->name, 0, MIN(path->name.size, PATH_BYTES_MAX));
        names = work_join(work, name, names.size > 0 ? "." : "", names);
    }
    if (names.size == 0) work_invalid(work, "%s", problem);
    work_invalid(work, "field %s%s: %s", path != NULL ? "..." : "", (const char *)names.data,
                 problem);
}

static enum schemas_status run(void (*function)(struct work *, void *),
                               struct call *call,
                               struct schemas_error *error)
{
    struct schemas_checker *checker = call->checker;
    uint64_t byte_steps =
        STEPS_PER_BYTE + schemas_memory_bytes(call->data->schema) / SCHEMA_BYTES_PER_STEP;
    struct work work = {.arena = &checker->call,
                        .error = error,
                        .relaxed = call->data->schema->relaxed,
                        .budget = checker->budget,
                        .steps_max = checker->limits.steps + call->data->payload.size * byte_steps,
                        .memory_max_bytes = checker->limits.memory_bytes};
    enum schemas_status status = work_run(&work, function, call);
    arena_reset(&checker->call);
    /* The messages of the limits are about schemas. */
    if (status == SCHEMAS_TOO_LARGE)
        (void)snprintf(error->message, sizeof(error->message), "%s",
                       work.steps > work.steps_max
                           ? "checking it takes too many steps for its size"
                           : "it is nested too deeply, or is too large to check");
    return status;
}

static void run_check(struct work *work, void *context)
{
    const struct call *call = context;
    switch (call->data->schema->type) {
    case SCHEMAS_AVRO: avro_data_check(work, call->data); break;
    case SCHEMAS_JSON: jsonschema_data_check(work, call->data, &call->checker->patterns); break;
    case SCHEMAS_PROTOBUF: proto_data_check(work, call->data); break;
    }
}

enum schemas_status schemas_check_data(struct schemas_checker *checker,
                                       const struct schemas_data *data,
                                       struct schemas_error *error)
{
    return run(run_check, &(struct call){.checker = checker, .data = data}, error);
}

static void run_enforceable(struct work *work, void *context)
{
    const struct call *call = context;
    if (call->data->schema->type == SCHEMAS_JSON)
        jsonschema_enforceable_check(work, call->data->schema->parsed, &call->checker->patterns);
}

enum schemas_status schemas_check_enforceable(struct schemas_checker *checker,
                                              const struct schemas_schema *schema,
                                              struct schemas_error *error)
{
    const struct schemas_data data = {.schema = schema};
    assert(!schema->relaxed);
    return run(run_enforceable, &(struct call){.checker = checker, .data = &data}, error);
}

uint32_t schemas_candidate_count(const struct schemas_data *data)
{
    struct proto_candidates found;
    proto_indexes_resolve(data->schema->parsed, data->indexes, PROTO_CANDIDATES_MAX, &found);
    return found.count;
}

static void run_name(struct work *work, void *context)
{
    struct call *call = context;
    const struct schemas_schema *schema = call->data->schema;
    if (schema->type == SCHEMAS_PROTOBUF) {
        call->name = proto_data_name(work, call->data);
    } else if (schema->type == SCHEMAS_AVRO) {
        const struct avro_node *root = schema->parsed;
        if (root->kind != AVRO_RECORD) work_invalid(work, "the schema is not an Avro record");
        call->name = root->name.full;
    } else {
        const struct jsonschema_node *root = schema->parsed;
        call->name = value_get_text(root->json, "title");
        if (call->name.size == 0) work_invalid(work, "the schema has no title");
    }
}

enum schemas_status schemas_record_name(struct schemas_checker *checker,
                                        const struct schemas_data *data,
                                        struct view *out,
                                        struct schemas_error *error)
{
    struct call call = {.checker = checker, .data = data};
    enum schemas_status status = run(run_name, &call, error);
    *out = call.name;
    return status;
}

uint32_t schemas_index_bytes(struct view bytes)
{
    struct reader in = reader_of(bytes);
    int32_t count = reader_varint(&in);
    if (count < 0 || count > SCHEMAS_PROTO_DEPTH_MAX) return 0;
    for (int32_t i = 0; i < count; i++)
        if (reader_varint(&in) < 0) return 0;
    return in.fault == READER_OK ? (uint32_t)(in.at - in.start) : 0;
}

enum schemas_type schemas_type_of(const struct schemas_schema *schema)
{
    return schema->type;
}

size_t schemas_memory_bytes(const struct schemas_schema *schema)
{
    return sizeof(*schema) + schema->arena.used_bytes;
}
