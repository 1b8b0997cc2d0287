/* entry.c - see entry.h. */
#include "registry/entry.h"

#include <stdio.h>

#include "core/join.h"
#include "security/sasl/text.h"

struct registry_entry registry_entry_of(const struct registry_version *version)
{
    return (struct registry_entry){.subject = version->subject->by_name.key,
                                   .version = version->number,
                                   .id = version->schema->id,
                                   .deleted = version->deleted,
                                   .timestamp_ms = version->timestamp_ms,
                                   .content = registry_schema_content(version->schema)};
}

bool registry_entry_copy(struct registry_call *call,
                         struct arena *arena,
                         struct registry_entry *entry)
{
    struct registry_content *content = &entry->content;
    struct registry_reference *references =
        arena_take(arena, (content->reference_count + 1) * sizeof(*references));
    for (uint32_t i = 0; references != NULL && i < content->reference_count; i++) {
        const struct registry_reference *from = &content->references[i];
        references[i] = (struct registry_reference){
            arena_copy(arena, from->name), arena_copy(arena, from->subject), from->version};
    }
    content->references = references;
    content->type = arena_copy(arena, content->type);
    content->text = arena_copy(arena, content->text);
    content->metadata = arena_copy(arena, content->metadata);
    content->rule_set = arena_copy(arena, content->rule_set);
    entry->subject = arena_copy(arena, entry->subject);
    return !arena->failed || registry_fail_memory(call);
}

void registry_entry_put(struct registry_call *call, const struct registry_entry *entry, int fields)
{
    char guid[SCHEMAS_GUID_BYTES];
    schemas_guid_format(entry->content.guid, guid);
    JSON_PUT(&call->json, JSON_OBJECT(NULL),
             JSON_IF(fields & FIELD_SUBJECT, JSON_STRING("subject", entry->subject)),
             JSON_IF(fields & FIELD_ID, JSON_INT("id", entry->id)),
             JSON_IF(fields & FIELD_VERSION, JSON_INT("version", entry->version)),
             JSON_TEXT("guid", guid));
    record_json_put_content(&call->json, &entry->content);
    if (fields & FIELD_STATE)
        JSON_PUT(&call->json, JSON_INT("ts", entry->timestamp_ms),
                 JSON_BOOL("deleted", entry->deleted));
}

const struct registry_subject *registry_find_in_contexts(struct registry_call *call,
                                                         struct view name)
{
    const struct registry_subject *found = registry_find_subject(call->image, name);
    if ((found != NULL && found->newest != NULL) ||
        registry_name_split(name).local.size < name.size)
        return found;
    found = NULL;
    map_foreach (node, &call->image->contexts) {
        const struct registry_subject *other = registry_find_subject(
            call->image,
            registry_name_join(&call->scratch, (struct registry_name){node->key, name}));
        if (registry_find_version(other, REGISTRY_LATEST) != NULL &&
            (found == NULL || view_compare(other->by_name.key, found->by_name.key) < 0))
            found = other;
    }
    return found;
}

bool registry_fail_missing(struct registry_call *call, int32_t version, bool deleted)
{
    const struct registry_subject *subject = registry_find_subject(call->image, call->subject);
    if (subject == NULL || subject->newest == NULL ||
        (!deleted && registry_find_version(subject, REGISTRY_LATEST) == NULL))
        return registry_fail(call, REGISTRY_E_NO_SUBJECT, "Subject '%.*s' not found.",
                             REGISTRY_ARG(call->subject));
    if (version == 0) return registry_fail(call, REGISTRY_E_NO_SCHEMA, "Schema not found");
    return registry_fail(call, REGISTRY_E_NO_VERSION, "Version %d not found.", version);
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* The texts that a schema needs, each after those that it needs itself. */
struct closure {
    const struct registry_image *image;
    struct arena arena;
    struct registry_problem *problem;
    struct view *names; /* Visited. */
    struct schemas_source *sources;
    uint32_t name_count, source_count;
    size_t text_bytes;
};

struct closure_frame {
    struct view name, context;
    struct registry_content content;
    uint32_t next;
};

static bool closure_has(const struct closure *closure, struct view name)
{
    for (uint32_t i = 0; i < closure->name_count; i++)
        if (view_equal(closure->names[i], name)) return true;
    return false;
}

/* False: see the closure's problem. */
static bool closure_enter(struct closure *closure,
                          struct view context,
                          const struct registry_reference *reference,
                          struct closure_frame *out)
{
    struct registry_problem *problem = closure->problem;
    struct registry_name name = registry_name_resolve(context, reference->subject);
    const struct registry_version *target = registry_find_version(
        registry_find_subject(closure->image, registry_name_join(&closure->arena, name)),
        reference->version);
    if (target == NULL) {
        problem->status = SCHEMAS_INVALID;
        (void)snprintf(problem->error.message, sizeof(problem->error.message),
                       "the referenced version %d of subject '%.*s' does not exist",
                       reference->version, REGISTRY_ARG(reference->subject));
        return false;
    }
    *out = (struct closure_frame){reference->name, target->schema->context->by_name.key,
                                  registry_schema_content(target->schema), 0};
    closure->text_bytes += out->content.text.size;
    if (closure->name_count == SCHEMAS_REFERENCES_MAX ||
        closure->text_bytes > SCHEMAS_TOTAL_BYTES_MAX) {
        problem->status = SCHEMAS_TOO_LARGE;
        (void)snprintf(problem->error.message, sizeof(problem->error.message),
                       "its references are more than %d schemas or %u bytes",
                       SCHEMAS_REFERENCES_MAX, SCHEMAS_TOTAL_BYTES_MAX);
        return false;
    }
    closure->names[closure->name_count++] = reference->name;
    return true;
}

static void closure_collect(struct closure *closure, const struct registry_entry *entry)
{
    struct arena *arena = &closure->arena;
    struct closure_frame *stack = arena_take(arena, (SCHEMAS_REFERENCES_MAX + 2) * sizeof(*stack));
    closure->names = arena_take(arena, SCHEMAS_REFERENCES_MAX * sizeof(*closure->names));
    closure->sources = arena_take(arena, SCHEMAS_REFERENCES_MAX * sizeof(*closure->sources));
    if (stack == NULL || closure->names == NULL || closure->sources == NULL) return;
    struct closure_frame *top = stack;
    *top = (struct closure_frame){.context = registry_name_split(entry->subject).context,
                                  .content = entry->content};
    while (top > stack || top->next < top->content.reference_count) {
        if (top->next == top->content.reference_count) {
            closure->sources[closure->source_count++] = (struct schemas_source){
                arena_copy(arena, top->name), arena_copy(arena, top->content.text)};
            top--;
            continue;
        }
        const struct registry_reference *reference = &top->content.references[top->next++];
        if (closure_has(closure, reference->name)) continue;
        if (!closure_enter(closure, top->context, reference, top + 1)) return;
        top++;
    }
}

bool registry_fail_problem(struct registry_call *call, const struct registry_problem *problem)
{
    if (problem->status == SCHEMAS_NO_MEMORY) return registry_fail_memory(call);
    if (problem->status == SCHEMAS_TOO_LARGE)
        return registry_fail(call, REGISTRY_E_TOO_LARGE, "The schema is too large: %s",
                             problem->error.message);
    return registry_fail(call, REGISTRY_E_INVALID_SCHEMA, "Invalid schema: %s",
                         problem->error.message);
}

static bool find_type(const struct registry_entry *entry,
                      enum schemas_type *out,
                      struct registry_problem *problem)
{
    problem->status = SCHEMAS_OK;
    if (schemas_type_from_name(entry->content.type, out)) return true;
    *problem =
        (struct registry_problem){SCHEMAS_INVALID, {"schemaType must be AVRO, JSON or PROTOBUF"}};
    return false;
}

void registry_entry_validate(const struct registry_image *image,
                             const struct registry_entry *entry,
                             enum schemas_origin origin,
                             struct registry_problem *problem)
{
    struct closure closure = {
        .image = image, .problem = problem, .text_bytes = entry->content.text.size};
    struct schemas_input input = {.origin = origin, .text = entry->content.text};
    struct schemas_schema *schema = NULL;
    if (!find_type(entry, &input.type, problem)) return;
    arena_init(&closure.arena, image->mem, 0);
    if (entry->content.reference_count > 0) closure_collect(&closure, entry);
    input.references = closure.sources;
    input.reference_count = closure.source_count;
    if (closure.arena.failed)
        *problem = (struct registry_problem){SCHEMAS_NO_MEMORY, {"out of memory"}};
    if (problem->status == SCHEMAS_OK)
        problem->status = schemas_parse(image->mem, &input, &schema, &problem->error);
    schemas_free(schema);
    arena_free(&closure.arena);
}

bool registry_entry_parse(struct registry_call *call,
                          const struct registry_entry *entry,
                          enum schemas_origin origin,
                          struct schemas_schema **out,
                          struct registry_problem *problem)
{
    struct closure closure = {.problem = problem, .text_bytes = entry->content.text.size};
    struct schemas_input input = {.origin = origin, .text = entry->content.text};
    *out = NULL;
    if (!find_type(entry, &input.type, problem)) return true;
    arena_init(&closure.arena, &call->memory.mem, 0);
    if (entry->content.reference_count > 0) {
        if (!registry_take_parse_slot(call, 0) || !registry_lock(call)) return false;
        closure.image = call->image;
        closure_collect(&closure, entry);
        registry_unlock(call);
    }
    input.references = closure.sources;
    input.reference_count = closure.source_count;
    if (closure.arena.failed) problem->status = SCHEMAS_NO_MEMORY;
    bool going =
        problem->status != SCHEMAS_OK || registry_take_parse_slot(call, closure.text_bytes);
    if (going && problem->status == SCHEMAS_OK)
        problem->status = schemas_parse(&call->memory.mem, &input, out, &problem->error);
    arena_free(&closure.arena);
    return going && (problem->status != SCHEMAS_NO_MEMORY || registry_fail_memory(call));
}

/* ---- printing -------------------------------------------------------------------------------- */

bool registry_entry_print(struct registry_call *call,
                          const struct schemas_schema *schema,
                          enum schemas_form form,
                          struct registry_entry *entry)
{
    struct registry_problem problem;
    struct out text;
    out_init(&text, &call->memory.mem);
    problem.status = schemas_print(schema, form, &text, &problem.error);
    entry->content.text = arena_copy(&call->scratch, out_so_far(&text));
    if (text.failed || call->scratch.failed) problem.status = SCHEMAS_NO_MEMORY;
    out_free(&text);
    return problem.status == SCHEMAS_OK || registry_fail_problem(call, &problem);
}

static bool qualify_references(struct registry_call *call, struct registry_entry *entry)
{
    struct view context = registry_name_split(entry->subject).context;
    uint32_t count = entry->content.reference_count;
    struct registry_reference *references =
        arena_take(&call->scratch, (count + 1) * sizeof(*references));
    if (references == NULL) return registry_fail_memory(call);
    for (uint32_t i = 0; i < count; i++) {
        references[i] = entry->content.references[i];
        struct registry_name name = registry_name_resolve(context, references[i].subject);
        if (!view_equal(context, REGISTRY_DEFAULT_CONTEXT))
            references[i].subject =
                JOIN(&call->scratch, VIEW(":"), name.context, VIEW(":"), name.local);
    }
    entry->content.references = references;
    return true;
}

/* As in Confluent, a format that is unknown or does not apply leaves the text as it is. */
bool registry_entry_format(struct registry_call *call, struct registry_entry *entry)
{
    struct view format = registry_parameter(call, "format");
    bool protobuf = view_is(entry->content.type, "PROTOBUF");
    bool resolved =
        view_is(entry->content.type, "AVRO") && sasl_is_ignoring_case(format, "resolved");
    if (protobuf && sasl_is_ignoring_case(format, "ignore_extensions"))
        return registry_fail(call, REGISTRY_E_NOT_PERMITTED,
                             "Dohle does not support format=ignore_extensions");
    if (sasl_is_ignoring_case(registry_parameter(call, "referenceFormat"), "qualified") &&
        !qualify_references(call, entry))
        return false;
    if (!resolved && !(protobuf && sasl_is_ignoring_case(format, "serialized"))) return true;
    struct schemas_schema *schema = NULL;
    struct registry_problem problem;
    if (!registry_entry_parse(call, entry, SCHEMAS_EXISTING, &schema, &problem)) return false;
    bool printed = schema == NULL
                       ? registry_fail_problem(call, &problem)
                       : registry_entry_print(
                             call, schema, resolved ? SCHEMAS_RESOLVED : SCHEMAS_SERIALIZED, entry);
    schemas_free(schema);
    return printed;
}
