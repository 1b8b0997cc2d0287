/* ids.c - the requests that read a schema by its id or its GUID. */
#include "base/decimal.h"
#include "base/java_hash.h"
#include "base/sort.h"
#include "base/view_sort.h"
#include "registry/entry.h"
#include "registry/settings.h"

#define JAVA_TABLE_SIZE 16u

/* ---- finding the schema ---------------------------------------------------------------------- */

static bool not_found(struct registry_call *call)
{
    return registry_fail(call, REGISTRY_E_NO_SCHEMA, "Schema %.*s not found",
                         VIEW_ARG(call->argument));
}

static const struct registry_version *version_with_id(const struct registry_subject *subject,
                                                      int32_t id)
{
    const struct registry_version *at = subject == NULL ? NULL : subject->newest;
    while (at != NULL && at->schema->id != id)
        at = at->older;
    return at;
}

/* Confluent names the first subject of a small hash table. */
static const struct registry_version *first_holder(const struct registry_schema *schema)
{
    const struct registry_version *first = NULL;
    const struct registry_version *at = schema->holders;
    uint32_t lowest = JAVA_TABLE_SIZE;
    for (uint32_t i = 0; at != NULL && i < JAVA_TABLE_SIZE; i++, at = at->next_holder) {
        uint32_t hash = java_hash(at->subject->by_name.key);
        uint32_t bucket = (hash ^ hash >> 16) % JAVA_TABLE_SIZE;
        if (bucket > lowest || (first != NULL && first->subject == at->subject)) continue;
        lowest = bucket;
        first = at;
    }
    return first;
}

/* An unqualified subject that has the id in another context decides for that context. */
static const struct registry_version *in_other_context(struct registry_call *call,
                                                       struct view subject,
                                                       int32_t id)
{
    const struct registry_version *found = NULL;
    if (subject.size == 0 || registry_name_split(subject).local.size < subject.size) return NULL;
    map_foreach (node, &call->image->contexts) {
        const struct registry_schema *schema = registry_find_id(call->image, node->key, id);
        if (schema == NULL || schema->holders == NULL) continue;
        struct view name =
            registry_name_join(&call->scratch, (struct registry_name){node->key, subject});
        const struct registry_version *version =
            version_with_id(registry_find_subject(call->image, name), id);
        if (version != NULL &&
            (found == NULL || view_compare(name, found->subject->by_name.key) < 0))
            found = version;
    }
    return found;
}

/* Leaves the image locked. NULL: the call has failed. */
static const struct registry_version *find_by_id(struct registry_call *call)
{
    struct view subject = registry_parameter(call, "subject");
    int32_t id = (int32_t)decimal_parse(call->argument, INT32_MAX);
    if (id < 0 && call->argument.data[0] != '-') {
        (void)registry_fail(call, REGISTRY_E_NO_ROUTE, "HTTP 404 Not Found");
        return NULL;
    }
    if (!registry_qualify(call, subject, &subject) ||
        (subject.size > 0 && !registry_follow_alias(call, &subject)) || !registry_lock(call))
        return NULL;
    const struct registry_version *version =
        version_with_id(registry_find_subject(call->image, subject), id);
    if (version == NULL) version = in_other_context(call, subject, id);
    if (version != NULL) return version;
    const struct registry_schema *schema =
        registry_find_id(call->image, registry_name_split(subject).context, id);
    if (schema != NULL && schema->holders != NULL) return first_holder(schema);
    (void)not_found(call);
    return NULL;
}

/* ---- who has it ------------------------------------------------------------------------------ */

struct holders {
    struct registry_holder *items;
    uint32_t count;
};

static int compare_holders(const void *a, const void *b)
{
    const struct registry_holder *x = a;
    const struct registry_holder *y = b;
    int order = view_compare(x->subject, y->subject);
    return order != 0 ? order : (x->version > y->version) - (x->version < y->version);
}

/* The schema itself, or with `same_guid` the first of all that have its GUID; then the next. */
static const struct registry_schema *next_schema(const struct registry_call *call,
                                                 const struct registry_schema *schema,
                                                 bool same_guid,
                                                 const struct registry_schema *previous)
{
    if (same_guid) return registry_next_by_guid(call->image, schema->guid, previous);
    return previous == NULL ? schema : NULL;
}

/* Keeps only a version that is readable through a schema that refers to it. */
static bool keep_referred(struct registry_call *call, struct holders *holders)
{
    const struct registry_holder *referred = NULL;
    if (!registry_find_referred(call, holders->items, holders->count, &referred)) return false;
    holders->count = 1;
    if (referred != NULL) {
        holders->items[0] = *referred;
        return true;
    }
    /* This logs the denial. Its message names the topic, which the client may not know of. */
    if (registry_authorize(call, RIGHT_READ, holders->items->subject)) return true;
    return call->status == MHD_HTTP_FORBIDDEN &&
           registry_fail(call, REGISTRY_E_DENIED,
                         "User:%.*s is denied; this needs Describe on the topic of a subject that "
                         "has this schema",
                         VIEW_ARG(call->principal.name));
}

/* The versions that the call may read, sorted. Unlocks the image. */
static bool find_holders(struct registry_call *call,
                         const struct registry_schema *schema,
                         bool same_guid,
                         struct holders *out)
{
    const struct registry_schema *at = NULL;
    uint32_t count = 0;
    while ((at = next_schema(call, schema, same_guid, at)) != NULL)
        for (const struct registry_version *v = at->holders; v != NULL; v = v->next_holder)
            count++;
    *out = (struct holders){
        arena_take(&call->scratch, (count + 1) * sizeof(struct registry_holder)), 0};
    struct view *readable = arena_take(&call->scratch, (count + 1) * sizeof(*readable));
    if (out->items == NULL || readable == NULL) return registry_fail_memory(call);
    while ((at = next_schema(call, schema, same_guid, at)) != NULL)
        for (const struct registry_version *v = at->holders; v != NULL; v = v->next_holder)
            out->items[out->count++] = (struct registry_holder){
                arena_copy(&call->scratch, v->subject->by_name.key), v->number, at->id, v->deleted};
    registry_unlock(call);
    if (call->scratch.failed) return registry_fail_memory(call);
    sort_items(out->items, out->count, sizeof(*out->items), compare_holders);
    for (uint32_t i = 0; i < out->count; i++)
        readable[i] = out->items[i].subject;
    if (!registry_filter_readable(call, readable, &count)) return false;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < out->count; i++)
        if (view_sort_contains(readable, count, out->items[i].subject))
            out->items[kept++] = out->items[i];
    if (kept == 0) return keep_referred(call, out);
    out->count = kept;
    return true;
}

/* Copies the version, or another one with the same schema that the call may read. Unlocks. */
static bool take_readable(struct registry_call *call,
                          const struct registry_version *version,
                          bool same_guid,
                          struct registry_entry *out)
{
    struct holders holders = {0};
    *out = registry_entry_of(version);
    if (!registry_entry_copy(call, &call->scratch, out)) return false;
    if (registry_has_acls(call) && !find_holders(call, version->schema, same_guid, &holders))
        return false;
    registry_unlock(call);
    for (uint32_t i = 0; i < holders.count; i++)
        if (view_equal(holders.items[i].subject, out->subject)) return true;
    if (holders.count == 0) return true;
    if (!registry_lock(call)) return false;
    version = registry_find_version(registry_find_subject(call->image, holders.items->subject),
                                    holders.items->version);
    if (version == NULL || version->schema->id != holders.items->id) return registry_again(call);
    *out = registry_entry_of(version);
    if (!registry_entry_copy(call, &call->scratch, out)) return false;
    registry_unlock(call);
    return true;
}

/* ---- by id ----------------------------------------------------------------------------------- */

bool registry_get_id(struct registry_call *call)
{
    struct registry_entry entry;
    const struct registry_version *version = find_by_id(call);
    if (version == NULL) return false;
    int32_t highest_id = version->schema->context->highest_id;
    if (!take_readable(call, version, false, &entry) || !registry_entry_format(call, &entry))
        return false;
    registry_entry_put(call, &entry, FIELDS_ALL & ~FIELD_ID);
    JSON_PUT(&call->json,
             JSON_IF(registry_flag(call, "fetchMaxId"), JSON_INT("maxId", highest_id)));
    return true;
}

bool registry_get_id_text(struct registry_call *call)
{
    struct registry_entry entry;
    const struct registry_version *version = find_by_id(call);
    if (version == NULL || !take_readable(call, version, false, &entry) ||
        !registry_entry_format(call, &entry))
        return false;
    out_view(&call->response, entry.content.text);
    return true;
}

static bool put_holders(struct registry_call *call, bool with_versions)
{
    const struct registry_version *version = find_by_id(call);
    bool deleted = registry_flag(call, "deleted");
    struct holders holders;
    struct registry_page page;
    uint32_t count = 0;
    if (version == NULL || !find_holders(call, version->schema, false, &holders)) return false;
    for (uint32_t i = 0; i < holders.count; i++) {
        const struct registry_holder *holder = &holders.items[i];
        bool repeated = count > 0 && view_equal(holders.items[count - 1].subject, holder->subject);
        if ((deleted || !holder->deleted) && (with_versions || !repeated))
            holders.items[count++] = *holder;
    }
    if (!registry_page(call, count, &page)) return false;
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    for (const struct registry_holder *at = holders.items + page.from; at < holders.items + page.to;
         at++)
        if (with_versions)
            JSON_ELEMENT(&call->json, JSON_STRING("subject", at->subject),
                         JSON_INT("version", at->version));
        else
            JSON_PUT(&call->json, JSON_STRING(NULL, at->subject));
    return true;
}

bool registry_get_id_subjects(struct registry_call *call)
{
    return put_holders(call, false);
}

bool registry_get_id_versions(struct registry_call *call)
{
    return put_holders(call, true);
}

/* ---- by GUID --------------------------------------------------------------------------------- */

/* Of several, the same one on every node. Leaves the image locked. NULL: the call has failed. */
static const struct registry_schema *find_by_guid(struct registry_call *call)
{
    const struct registry_schema *first = NULL;
    const struct registry_schema *at = NULL;
    struct uuid guid;
    if (!registry_lock(call)) return NULL;
    bool valid = schemas_guid_parse(call->argument, &guid);
    while (valid && (at = registry_next_by_guid(call->image, guid, at)) != NULL) {
        int order = first == NULL
                        ? -1
                        : view_compare(at->context->by_name.key, first->context->by_name.key);
        if (order < 0 || (order == 0 && at->id < first->id)) first = at;
    }
    if (first == NULL) (void)not_found(call);
    return first;
}

bool registry_get_guid(struct registry_call *call)
{
    struct registry_entry entry;
    const struct registry_schema *schema = find_by_guid(call);
    if (schema == NULL || !take_readable(call, first_holder(schema), true, &entry) ||
        !registry_entry_format(call, &entry))
        return false;
    registry_entry_put(call, &entry, FIELD_STATE);
    return true;
}

bool registry_get_guid_ids(struct registry_call *call)
{
    const struct registry_schema *schema = find_by_guid(call);
    struct holders holders;
    if (schema == NULL || !find_holders(call, schema, true, &holders)) return false;
    for (struct registry_holder *at = holders.items; at < holders.items + holders.count; at++) {
        at->subject = registry_name_split(at->subject).context;
        at->version = at->id;
    }
    sort_items(holders.items, holders.count, sizeof(*holders.items), compare_holders);
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    for (const struct registry_holder *at = holders.items; at < holders.items + holders.count; at++)
        if (at == holders.items || compare_holders(at - 1, at) != 0)
            JSON_ELEMENT(&call->json, JSON_STRING("context", at->subject), JSON_INT("id", at->id));
    return true;
}
