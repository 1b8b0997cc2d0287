/* candidate.c - reads the schema in a request's body; see candidate.h. */
#include "registry/candidate.h"

#include "base/sort.h"

static bool has_rules(struct json_object *rule_set)
{
    if (!json_object_is_type(rule_set, json_type_object)) return rule_set != NULL;
    json_object_object_foreach(rule_set, name, rules)
    {
        (void)name;
        if (json_object_is_type(rules, json_type_array) && json_object_array_length(rules) > 0)
            return true;
    }
    return false;
}

static bool read_body(struct registry_call *call, struct registry_candidate *out)
{
    static const char *const edits[] = {"schemaTagsToAdd", "schemaTagsToRemove"};
    struct json_object *input = call->input;
    struct json_object *text = json_object_object_get(input, "schema");
    struct json_object *metadata = json_object_object_get(input, "metadata");
    struct registry_entry *entry = &out->entry;
    struct registry_content *content = &entry->content;
    *entry = (struct registry_entry){.subject = call->subject, .id = -1};
    out->has_metadata = metadata != NULL;
    content->type = record_json_string(input, "schemaType", &call->scratch);
    if (content->type.size == 0) content->type = VIEW("AVRO");
    content->text = record_json_string(input, "schema", &call->scratch);
    content->metadata = record_json_metadata(metadata, &call->scratch);
    if (text != NULL && content->text.null)
        return registry_fail(call, REGISTRY_E_BAD_REQUEST,
                             "\"schema\" must be a string that holds the schema's text");
    if (!record_json_int(input, "id", &entry->id) ||
        !record_json_int(input, "version", &entry->version) || content->metadata.null)
        return registry_fail(call, REGISTRY_E_BAD_REQUEST,
                             "\"id\", \"version\" or \"metadata\" has the wrong type");
    entry->id = MAX(entry->id, -1);
    entry->version = MAX(entry->version, REGISTRY_LATEST);
    if (!record_json_references(json_object_object_get(input, "references"), &call->scratch,
                                content))
        return registry_fail(call, REGISTRY_E_INVALID_SCHEMA,
                             "Each reference needs a \"name\", a \"subject\" and a \"version\"");
    if (content->reference_count > SCHEMAS_REFERENCES_MAX ||
        content->metadata.size > REGISTRY_SMALL_BYTES)
        return registry_fail(call, REGISTRY_E_TOO_LARGE,
                             "A schema may have %d references and 64 KiB of metadata",
                             SCHEMAS_REFERENCES_MAX);
    if (has_rules(json_object_object_get(input, "ruleSet")))
        return registry_fail(call, REGISTRY_E_INVALID_RULE_SET,
                             "Dohle does not support rules; omit \"ruleSet\"");
    for (size_t i = 0; i < ARRAY_SIZE(edits); i++)
        if (record_json_print(json_object_object_get(input, edits[i]), &call->scratch).size >
            strlen("null"))
            return registry_fail(call, REGISTRY_E_NOT_PERMITTED, "Dohle does not support \"%s\"",
                                 edits[i]);
    return true;
}

static struct view target_of(struct registry_call *call, const struct registry_reference *reference)
{
    return registry_name_join(
        &call->scratch,
        registry_name_resolve(registry_name_split(call->subject).context, reference->subject));
}

int registry_compare_references(const void *a, const void *b)
{
    const struct registry_reference *x = a;
    const struct registry_reference *y = b;
    int order = view_compare(x->name, y->name);
    if (order == 0) order = view_compare(x->subject, y->subject);
    return order != 0 ? order : (x->version > y->version) - (x->version < y->version);
}

static bool resolve_references(struct registry_call *call, struct registry_candidate *out)
{
    struct registry_content *content = &out->entry.content;
    struct view context = registry_name_split(call->subject).context;
    uint32_t count = content->reference_count;
    struct registry_reference *references =
        arena_take(&call->scratch, (count + 1) * sizeof(*references));
    out->reference_ids = arena_take(&call->scratch, (count + 1) * sizeof(int32_t));
    if (references == NULL || out->reference_ids == NULL) return registry_fail_memory(call);
    if (count > 0) memcpy(references, content->references, count * sizeof(*references));
    if (out->normalize)
        sort_items(references, count, sizeof(*references), registry_compare_references);
    content->references = references;
    for (uint32_t i = 0; i < count; i++) {
        struct view subject = target_of(call, &references[i]);
        const struct registry_version *target = registry_find_version(
            registry_find_subject(call->image, subject), references[i].version);
        /* ":.::.lab:s" finds ":.lab:s", but would not count as a reference to it. */
        if (!registry_name_equal(registry_name_split(subject),
                                 registry_name_resolve(context, references[i].subject)))
            target = NULL;
        out->reference_ids[i] = target == NULL ? -1 : target->schema->id;
        if (target == NULL) continue;
        if (target->deleted) out->deleted_reference = &references[i];
        references[i].version = target->number;
    }
    return true;
}

static bool read_subject(struct registry_call *call, struct registry_candidate *out)
{
    const struct registry_subject *subject = registry_find_subject(call->image, call->subject);
    const struct registry_version *latest = registry_find_version(subject, REGISTRY_LATEST);
    out->stamp = registry_stamp_of(call->image, call->subject);
    out->mode = registry_mode_in_scope(call->image, call->subject);
    out->next_version =
        subject == NULL || subject->newest == NULL ? 1 : (int64_t)subject->newest->number + 1;
    registry_config_of(call, call->subject, &out->config);
    struct registry_config merged = out->config;
    bool differs = registry_config_merge(call, call->subject, &merged);
    if (out->options == OPTIONS_MERGED)
        out->config = merged;
    else if (differs)
        out->options = OPTIONS_HIDING;
    out->normalize = out->config.normalize || registry_flag(call, "normalize");
    if (latest == NULL) return true;
    out->latest = registry_entry_of(latest);
    return registry_entry_copy(call, &call->scratch, &out->latest);
}

bool registry_candidate_resolve(struct registry_call *call, struct registry_candidate *candidate)
{
    candidate->deleted_reference = NULL;
    if (!registry_lock(call) || !resolve_references(call, candidate)) return false;
    registry_unlock(call);
    return true;
}

bool registry_candidate_read(struct registry_call *call, struct registry_candidate *out)
{
    const struct registry_content *content = &out->entry.content;
    if (!read_body(call, out)) return false;
    for (uint32_t i = 0; registry_has_acls(call) && i < content->reference_count; i++)
        if (!registry_authorize_version(call, target_of(call, &content->references[i]),
                                        content->references[i].version))
            return false;
    if (!registry_lock(call) || !read_subject(call, out) || !resolve_references(call, out))
        return false;
    registry_unlock(call);
    return !call->scratch.failed;
}
