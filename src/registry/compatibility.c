/* compatibility.c - checks a schema against the versions that a level names; see candidate.h. */
#include "base/view_sort.h"
#include "core/config.h"
#include "registry/candidate.h"
#include "registry/metadata.h"
#include "text/view_text.h"

/* Copies the newest live version below `*below`, and lowers that. `out->version` is 0 at the end.
 */
static bool next_version(struct registry_call *call,
                         struct arena *arena,
                         int64_t *below,
                         struct registry_entry *out)
{
    if (!registry_lock(call)) return false;
    const struct registry_subject *subject = registry_find_subject(call->image, call->subject);
    const struct registry_version *at = subject == NULL ? NULL : subject->newest;
    while (at != NULL && (at->deleted || at->number >= *below))
        at = at->older;
    *out = at == NULL ? (struct registry_entry){0} : registry_entry_of(at);
    *below = out->version;
    bool copied = registry_entry_copy(call, arena, out);
    registry_unlock(call);
    return copied;
}

static void add_reason(struct registry_call *call,
                       struct registry_messages *out,
                       const char *code,
                       const char *message)
{
    if (out->count < SCHEMAS_REASONS_MAX)
        out->items[out->count++] =
            view_format(&call->scratch, "{errorType:'%s', description:'%s'}", code, message);
}

static bool check_direction(struct registry_call *call,
                            const struct schemas_change *change,
                            struct registry_messages *out)
{
    struct schemas_reasons reasons;
    enum schemas_status status = schemas_check(change, &reasons);
    if (status == SCHEMAS_OK) return true;
    if (status == SCHEMAS_NO_MEMORY) return registry_fail_memory(call);
    if (status == SCHEMAS_TOO_LARGE)
        return registry_fail(call, REGISTRY_E_TOO_LARGE, "The comparison is too large: %s",
                             reasons.items[0].message);
    for (uint32_t i = 0; i < reasons.count; i++)
        add_reason(call, out, reasons.items[i].code, reasons.items[i].message);
    return true;
}

static bool check_version(struct registry_call *call,
                          const struct registry_candidate *candidate,
                          const struct registry_entry *old,
                          struct registry_messages *out)
{
    struct view level = candidate->config.level;
    struct schemas_schema *schema = NULL;
    struct registry_problem problem;
    if (!registry_entry_parse(call, old, SCHEMAS_EXISTING, &schema, &problem)) return false;
    struct schemas_change change = {schema, candidate->schema, SCHEMAS_BACKWARD,
                                    candidate->config.lenient ? SCHEMAS_LENIENT : SCHEMAS_STRICT};
    bool going = true;
    if (schema == NULL)
        add_reason(call, out, "OLD_SCHEMA_INVALID",
                   view_string(view_format(&call->scratch,
                                           "The old version cannot be compared (%s). Delete it, or "
                                           "set the compatibility level to NONE",
                                           problem.error.message)));
    if (schema != NULL && !view_contains(level, "FORWARD"))
        going = check_direction(call, &change, out);
    change.direction = SCHEMAS_FORWARD;
    if (schema != NULL && going && !view_contains(level, "BACKWARD"))
        going = check_direction(call, &change, out);
    schemas_free(schema);
    if (out->count == 0) return going;
    out->items[out->count++] = view_format(&call->scratch, "{oldSchemaVersion: %d}", old->version);
    out->items[out->count++] =
        view_format(&call->scratch, "{compatibility: '%.*s'}", VIEW_ARG(level));
    return going;
}

struct reserved_names {
    struct view *items; /* Sorted. */
    uint32_t count;
};

/* The names in the metadata property confluent:reserved. Empty if the scratch arena has failed. */
static struct reserved_names reserved_names(struct registry_call *call, struct view metadata)
{
    struct view text = registry_metadata_get(&call->scratch, metadata, VIEW("confluent:reserved"));
    struct reserved_names out = {
        arena_take(&call->scratch, (text.size / 2 + 1) * sizeof(struct view)), 0};
    struct view rest = config_list(text);
    struct view name;
    while (out.items != NULL && config_list_next(&rest, &name))
        if (name.size > 0) out.items[out.count++] = name;
    view_sort(out.items, out.count);
    return out;
}

/* For validateFields, at every level: a name stays reserved, and no top-level field has it. The
 * previous version is the newest one below `below`. */
static bool check_reserved(struct registry_call *call,
                           const struct registry_candidate *candidate,
                           int64_t below,
                           struct registry_messages *out)
{
    struct registry_entry old;
    if (!next_version(call, &call->scratch, &below, &old)) return false;
    struct reserved_names now = reserved_names(call, candidate->entry.content.metadata);
    struct reserved_names before = reserved_names(call, old.content.metadata);
    for (uint32_t i = 0; i < before.count && out->count < SCHEMAS_REASONS_MAX; i++)
        if (!view_sort_contains(now.items, now.count, before.items[i]))
            add_reason(
                call, out, "RESERVED_FIELD_REMOVED",
                view_string(view_format(&call->scratch,
                                        "The reserved field %.*s was removed; keep it in the "
                                        "metadata property confluent:reserved",
                                        VIEW_ARG(before.items[i]))));
    struct view used = schemas_find_field(candidate->schema, now.items, now.count);
    if (!used.null)
        add_reason(
            call, out, "FIELD_CONFLICTS_WITH_RESERVED_FIELD",
            view_string(view_format(&call->scratch, "The field %.*s has a reserved name; rename it",
                                    VIEW_ARG(used))));
    return !call->scratch.failed || registry_fail_memory(call);
}

bool registry_check(struct registry_call *call,
                    const struct registry_candidate *candidate,
                    int32_t version,
                    struct registry_messages *out)
{
    const struct registry_config *config = &candidate->config;
    struct view group = config->group.size == 0
                            ? VIEW_NULL
                            : registry_metadata_get(
                                  &call->scratch, candidate->entry.content.metadata, config->group);
    bool transitive = version == 0 && view_contains(config->level, "TRANSITIVE");
    int64_t below = version == 0 ? INT64_MAX : (int64_t)version + 1;
    bool going = true;
    struct arena arena;
    arena_init(&arena, &call->memory.mem, 0);
    out->count = 0;
    if (config->validate_fields) going = check_reserved(call, candidate, below, out);
    for (bool more = !view_is(config->level, "NONE"); going && more && out->count == 0;) {
        struct registry_entry old;
        arena_reset(&arena);
        going = next_version(call, &arena, &below, &old);
        if (!going || old.version == 0) break;
        bool counts =
            config->group.size == 0 ||
            view_equal(group, registry_metadata_get(&arena, old.content.metadata, config->group));
        if (arena.failed) going = registry_fail_memory(call);
        if (going && counts) going = check_version(call, candidate, &old, out);
        more = transitive || (!counts && version == 0);
    }
    arena_free(&arena);
    return going;
}
