/* sources.c - see sources.h. */
#include "broker/registry/sources.h"

#include <stdio.h>

#define SHOWN_BYTES 300U

/* The texts that a schema needs, each after those that it needs itself. */
struct closure {
    const struct registry_image *image;
    struct arena *arena;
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
        registry_find_subject(closure->image, registry_name_join(closure->arena, name)),
        reference->version);
    if (target == NULL) {
        problem->status = SCHEMAS_INVALID;
        (void)snprintf(problem->error.message, sizeof(problem->error.message),
                       "the referenced version %d of subject '%.*s' does not exist",
                       reference->version, (int)MIN(reference->subject.size, SHOWN_BYTES),
                       (const char *)reference->subject.data);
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

static void closure_collect(struct closure *closure,
                            struct view context,
                            const struct registry_content *content)
{
    struct arena *arena = closure->arena;
    struct closure_frame *stack = arena_take(arena, (SCHEMAS_REFERENCES_MAX + 2) * sizeof(*stack));
    closure->names = arena_take(arena, SCHEMAS_REFERENCES_MAX * sizeof(*closure->names));
    closure->sources = arena_take(arena, SCHEMAS_REFERENCES_MAX * sizeof(*closure->sources));
    if (stack == NULL || closure->names == NULL || closure->sources == NULL) return;
    struct closure_frame *top = stack;
    *top = (struct closure_frame){.context = context, .content = *content};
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

void registry_sources_init(struct registry_sources *sources,
                           struct mem *mem,
                           const struct registry_content *content,
                           enum schemas_origin origin,
                           struct registry_problem *problem)
{
    *sources = (struct registry_sources){
        .input = {.origin = origin, .text = content->text},
        .text_bytes = content->text.size,
        .problem = problem
    };
    arena_init(&sources->arena, mem, 0);
    problem->status = SCHEMAS_OK;
    if (schemas_type_from_name(content->type, &sources->input.type)) return;
    *problem =
        (struct registry_problem){SCHEMAS_INVALID, {"schemaType must be AVRO, JSON or PROTOBUF"}};
}

void registry_sources_collect(struct registry_sources *sources,
                              const struct registry_image *image,
                              struct view context,
                              const struct registry_content *content)
{
    struct closure closure = {.image = image,
                              .arena = &sources->arena,
                              .problem = sources->problem,
                              .text_bytes = sources->text_bytes};
    if (sources->problem->status != SCHEMAS_OK) return;
    if (content->reference_count > 0) closure_collect(&closure, context, content);
    sources->input.references = closure.sources;
    sources->input.reference_count = closure.source_count;
    sources->text_bytes = closure.text_bytes;
    if (sources->arena.failed)
        *sources->problem = (struct registry_problem){SCHEMAS_NO_MEMORY, {"out of memory"}};
}
