/* entry.c - see entry.h. */
#include "registry/entry.h"

#include "core/join.h"
#include "text/view_text.h"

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
                             VIEW_ARG(call->subject));
    if (version == 0) return registry_fail(call, REGISTRY_E_NO_SCHEMA, "Schema not found");
    return registry_fail(call, REGISTRY_E_NO_VERSION, "Version %d not found.", version);
}

/* ---- parsing --------------------------------------------------------------------------------- */

bool registry_fail_problem(struct registry_call *call, const struct registry_problem *problem)
{
    if (problem->status == SCHEMAS_NO_MEMORY) return registry_fail_memory(call);
    if (problem->status == SCHEMAS_TOO_LARGE)
        return registry_fail(call, REGISTRY_E_TOO_LARGE, "The schema is too large: %s",
                             problem->error.message);
    return registry_fail(call, REGISTRY_E_INVALID_SCHEMA, "Invalid schema: %s",
                         problem->error.message);
}

struct schemas_schema *registry_entry_parse_offline(const struct registry_image *image,
                                                    const struct registry_entry *entry,
                                                    enum schemas_origin origin,
                                                    struct registry_problem *problem)
{
    struct registry_sources sources;
    struct schemas_schema *schema = NULL;
    registry_sources_init(&sources, image->mem, &entry->content, origin, problem);
    registry_sources_collect(&sources, image, registry_name_split(entry->subject).context,
                             &entry->content);
    if (problem->status == SCHEMAS_OK)
        problem->status = schemas_parse(image->mem, &sources.input, &schema, &problem->error);
    arena_free(&sources.arena);
    return schema;
}

bool registry_entry_parse(struct registry_call *call,
                          const struct registry_entry *entry,
                          enum schemas_origin origin,
                          struct schemas_schema **out,
                          struct registry_problem *problem)
{
    struct registry_sources sources;
    *out = NULL;
    registry_sources_init(&sources, &call->memory.mem, &entry->content, origin, problem);
    if (problem->status == SCHEMAS_OK && entry->content.reference_count > 0) {
        if (!registry_take_parse_slot(call, 0) || !registry_lock(call)) return false;
        registry_sources_collect(&sources, call->image, registry_name_split(entry->subject).context,
                                 &entry->content);
        registry_unlock(call);
    }
    bool going =
        problem->status != SCHEMAS_OK || registry_take_parse_slot(call, sources.text_bytes);
    if (going && problem->status == SCHEMAS_OK)
        problem->status = schemas_parse(&call->memory.mem, &sources.input, out, &problem->error);
    arena_free(&sources.arena);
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
        view_is(entry->content.type, "AVRO") && view_is_ignoring_case(format, "resolved");
    if (protobuf && view_is_ignoring_case(format, "ignore_extensions"))
        return registry_fail(call, REGISTRY_E_NOT_PERMITTED,
                             "Dohle does not support format=ignore_extensions");
    if (view_is_ignoring_case(registry_parameter(call, "referenceFormat"), "qualified") &&
        !qualify_references(call, entry))
        return false;
    if (!resolved && !(protobuf && view_is_ignoring_case(format, "serialized"))) return true;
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
