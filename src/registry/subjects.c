/* subjects.c - the requests that read subjects and their versions. */
#include "base/sort.h"
#include "base/view_sort.h"
#include "registry/entry.h"
#include "registry/metadata.h"
#include "registry/settings.h"
#include "text/view_text.h"

/* ---- lists of subjects ----------------------------------------------------------------------- */

enum filter { FILTER_LIVE, FILTER_ALL, FILTER_DELETED };

static enum filter filter_of(const struct registry_call *call)
{
    if (registry_flag(call, "deletedOnly")) return FILTER_DELETED;
    return registry_flag(call, "deleted") ? FILTER_ALL : FILTER_LIVE;
}

static bool passes(enum filter filter, bool deleted)
{
    return filter == FILTER_ALL || deleted == (filter == FILTER_DELETED);
}

struct names {
    struct view *items;
    uint32_t count;
};

static void add_subject(struct registry_call *call,
                        const struct registry_subject *subject,
                        enum filter filter,
                        struct names *out)
{
    if (subject != NULL && subject->newest != NULL &&
        passes(filter, registry_find_version(subject, REGISTRY_LATEST) == NULL))
        out->items[out->count++] = arena_copy(&call->scratch, subject->by_name.key);
}

/* The subjects that `subjectPrefix` selects and the call may read, sorted. `by_alias`: it also
 * selects the targets of the aliases that it matches. */
static bool find_subjects(struct registry_call *call,
                          struct view default_context,
                          enum filter filter,
                          bool by_alias,
                          struct names *out)
{
    struct view given = registry_parameter(call, "subjectPrefix");
    struct registry_name prefix =
        registry_name_resolve(given.null ? default_context : call->context, given);
    if (!registry_take_slot(call, SLOTS_LARGE) || !registry_lock(call)) return false;
    const struct map *subjects = &call->image->subjects;
    size_t room = (by_alias ? 2 : 1) * (size_t)subjects->count + 1;
    *out = (struct names){arena_take(&call->scratch, room * sizeof(struct view)), 0};
    if (out->items == NULL) return registry_fail_memory(call);
    map_foreach (node, subjects) {
        const struct registry_subject *subject =
            container_of(node, struct registry_subject, by_name);
        if (!registry_name_has_prefix(node->key, prefix)) continue;
        add_subject(call, subject, filter, out);
        struct view target = by_alias ? record_json_alias_of(&call->scratch, subject) : VIEW_NULL;
        if (!target.null)
            add_subject(call, registry_find_subject(call->image, target), filter, out);
    }
    registry_unlock(call);
    if (call->scratch.failed) return registry_fail_memory(call);
    view_sort(out->items, out->count);
    uint32_t distinct = 0;
    for (uint32_t i = 0; i < out->count; i++)
        if (distinct == 0 || !view_equal(out->items[distinct - 1], out->items[i]))
            out->items[distinct++] = out->items[i];
    out->count = distinct;
    return registry_filter_readable(call, out->items, &out->count);
}

static bool put_names(struct registry_call *call, struct names names)
{
    struct registry_page page;
    if (!registry_page(call, names.count, &page)) return false;
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    for (uint32_t i = page.from; i < page.to; i++)
        JSON_PUT(&call->json, JSON_STRING(NULL, names.items[i]));
    return true;
}

bool registry_list_subjects(struct registry_call *call)
{
    struct names names;
    struct view context = call->has_context ? call->context : REGISTRY_ANY_CONTEXT;
    return find_subjects(call, context, filter_of(call), false, &names) && put_names(call, names);
}

bool registry_list_contexts(struct registry_call *call)
{
    struct view prefix = registry_parameter(call, "contextPrefix");
    const char *start = prefix.null ? "" : view_string(view_copy(&call->scratch, prefix));
    if (!registry_lock(call)) return false;
    const struct map *contexts = &call->image->contexts;
    struct names names = {arena_take(&call->scratch, (contexts->count + 1) * sizeof(struct view)),
                          0};
    if (names.items == NULL) return registry_fail_memory(call);
    if (strcmp(start, "") == 0 || strcmp(start, ".") == 0)
        names.items[names.count++] = REGISTRY_DEFAULT_CONTEXT;
    map_foreach (node, contexts) {
        struct view name = node->key;
        if (container_of(node, struct registry_context, by_name)->listed &&
            !view_equal(name, REGISTRY_DEFAULT_CONTEXT) && view_skip(&name, start))
            names.items[names.count++] = node->key;
    }
    view_sort(names.items, names.count);
    return put_names(call, names);
}

/* ---- lists of versions ----------------------------------------------------------------------- */

struct versions {
    const struct registry_version **items; /* Ascending. */
    uint32_t count;
};

static bool find_versions(struct registry_call *call,
                          struct view name,
                          enum filter filter,
                          struct versions *out)
{
    const struct registry_subject *subject = registry_find_subject(call->image, name);
    const struct registry_version *newest = subject == NULL ? NULL : subject->newest;
    uint32_t count = 0;
    for (const struct registry_version *at = newest; at != NULL; at = at->older)
        count += passes(filter, at->deleted);
    *out = (struct versions){arena_take(&call->scratch, (count + 1) * sizeof(void *)), count};
    if (out->items == NULL) return registry_fail_memory(call);
    for (const struct registry_version *at = newest; at != NULL; at = at->older)
        if (passes(filter, at->deleted)) out->items[--count] = at;
    return true;
}

bool registry_list_versions(struct registry_call *call)
{
    enum filter filter = filter_of(call);
    bool negative = registry_flag(call, "deletedAsNegative");
    struct versions versions;
    struct registry_page page;
    if (!registry_authorize(call, RIGHT_READ, call->subject) || !registry_lock(call) ||
        !find_versions(call, call->subject, filter, &versions))
        return false;
    const struct registry_subject *subject = registry_find_subject(call->image, call->subject);
    if (subject == NULL || subject->newest == NULL ||
        (filter == FILTER_LIVE && versions.count == 0))
        return registry_fail_missing(call, 0, false);
    if (!registry_page(call, versions.count, &page)) return false;
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    for (uint32_t i = page.from; i < page.to; i++) {
        const struct registry_version *version = versions.items[i];
        JSON_PUT(&call->json,
                 JSON_INT(NULL, negative && version->deleted ? -version->number : version->number));
    }
    return true;
}

/* Aliases with their targets, sorted by target. Of each pair, `name` is the target. */
struct aliases {
    struct registry_member *items;
    uint32_t count;
};

static int compare_aliases(const void *a, const void *b)
{
    const struct registry_member *x = a;
    const struct registry_member *y = b;
    int order = view_compare(x->name, y->name);
    return order != 0 ? order : view_compare(x->value, y->value);
}

static bool find_aliases(struct registry_call *call, struct aliases *out)
{
    const struct map *subjects = &call->image->subjects;
    out->items = arena_take(&call->scratch, (subjects->count + 1) * sizeof(*out->items));
    if (out->items == NULL) return registry_fail_memory(call);
    map_foreach (node, subjects) {
        struct view target = record_json_alias_of(
            &call->scratch, container_of(node, struct registry_subject, by_name));
        if (!target.null) out->items[out->count++] = (struct registry_member){target, node->key};
    }
    sort_items(out->items, out->count, sizeof(*out->items), compare_aliases);
    return true;
}

/* Subjects come in order, so the aliases of earlier ones are dropped. */
static void put_aliases(struct registry_call *call, struct aliases *aliases, struct view subject)
{
    for (; aliases->count > 0 && view_compare(aliases->items->name, subject) < 0; aliases->count--)
        aliases->items++;
    uint32_t i = 0;
    for (; i < aliases->count && view_equal(aliases->items[i].name, subject); i++)
        JSON_PUT(&call->json, JSON_IF(i == 0, JSON_ARRAY("aliases")),
                 JSON_STRING(NULL, aliases->items[i].value));
    JSON_PUT(&call->json, JSON_IF(i > 0, JSON_END));
}

bool registry_list_schemas(struct registry_call *call)
{
    enum filter filter = registry_flag(call, "deleted") ? FILTER_ALL : FILTER_LIVE;
    bool with_aliases = registry_flag(call, "aliases");
    bool latest_only = registry_flag(call, "latestOnly");
    struct names names;
    struct aliases aliases = {0};
    struct registry_page page;
    uint32_t index = 0;
    if (registry_parameter(call, "ruleType").size > 0)
        return registry_fail(call, REGISTRY_E_NOT_PERMITTED, "Dohle does not support ruleType");
    if (!registry_page(call, UINT32_MAX, &page) ||
        !find_subjects(call, call->context, filter, with_aliases, &names) || !registry_lock(call) ||
        (with_aliases && !find_aliases(call, &aliases)))
        return false;
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    for (uint32_t i = 0; i < names.count && index < page.to && !call->response.failed; i++) {
        struct versions versions;
        if (!find_versions(call, names.items[i], filter, &versions)) return false;
        for (uint32_t k = latest_only ? MAX(versions.count, 1U) - 1 : 0; k < versions.count; k++) {
            if (index++ < page.from || index > page.to) continue;
            struct registry_entry entry = registry_entry_of(versions.items[k]);
            registry_entry_put(call, &entry, FIELDS_ALL);
            put_aliases(call, &aliases, entry.subject);
            JSON_PUT(&call->json, JSON_END);
        }
    }
    return true;
}

/* ---- one version ----------------------------------------------------------------------------- */

static bool find_entry(struct registry_call *call, bool deleted, struct registry_entry *out)
{
    int32_t number = 0;
    if (!registry_version_argument(call, &number) ||
        !registry_authorize_version(call, call->subject, number) || !registry_lock(call))
        return false;
    const struct registry_subject *subject = registry_find_in_contexts(call, call->subject);
    const struct registry_version *version = registry_find_version(subject, number);
    if (version == NULL || (version->deleted && !deleted))
        return registry_fail_missing(call, number, deleted);
    *out = registry_entry_of(version);
    if (!registry_entry_copy(call, &call->scratch, out)) return false;
    registry_unlock(call);
    return true;
}

bool registry_get_version(struct registry_call *call)
{
    struct registry_entry entry;
    if (!find_entry(call, registry_flag(call, "deleted"), &entry) ||
        !registry_entry_format(call, &entry))
        return false;
    registry_entry_put(call, &entry, FIELDS_ALL);
    return true;
}

bool registry_get_version_text(struct registry_call *call)
{
    struct registry_entry entry;
    if (!find_entry(call, registry_flag(call, "deleted"), &entry) ||
        !registry_entry_format(call, &entry))
        return false;
    out_view(&call->response, entry.content.text);
    return true;
}

static int compare_ids(const void *a, const void *b)
{
    return (*(const int32_t *)a > *(const int32_t *)b) -
           (*(const int32_t *)a < *(const int32_t *)b);
}

static bool is_live(const struct registry_schema *schema)
{
    const struct registry_version *holder = schema->holders;
    while (holder != NULL && holder->deleted)
        holder = holder->next_holder;
    return holder != NULL;
}

bool registry_get_referrers(struct registry_call *call)
{
    struct registry_entry entry = {0};
    struct registry_page page;
    const struct registry_schema *schema = NULL;
    bool deleted = registry_flag(call, "deleted");
    uint32_t count = 0;
    if (!find_entry(call, true, &entry) || !registry_take_slot(call, SLOTS_SMALL) ||
        !registry_lock(call))
        return false;
    int32_t *ids = arena_take(&call->scratch, (call->image->schema_count + 1) * sizeof(*ids));
    if (ids == NULL) return registry_fail_memory(call);
    while ((schema = registry_next_referrer(call->image, entry.subject, entry.version, schema)))
        if (deleted || is_live(schema)) ids[count++] = schema->id;
    sort_items(ids, count, sizeof(*ids), compare_ids);
    if (!registry_page(call, count, &page)) return false;
    JSON_PUT(&call->json, JSON_INTS(NULL, ids + page.from, (int32_t)(page.to - page.from)));
    return true;
}

/* ---- by metadata ----------------------------------------------------------------------------- */

struct tagged_version {
    struct view metadata;
    int32_t number, id;
};

/* The n-th `key` goes with the n-th `value`. Returns their count. */
static uint32_t read_properties(const struct registry_call *call,
                                struct registry_member out[REGISTRY_PARAMETERS_MAX])
{
    uint32_t keys = 0;
    uint32_t values = 0;
    for (uint32_t i = 0; i < call->parameter_count; i++) {
        const struct registry_member *parameter = &call->parameters[i];
        if (view_is(parameter->name, "key")) out[keys++].name = parameter->value;
        if (view_is(parameter->name, "value")) out[values++].value = parameter->value;
    }
    return MIN(keys, values);
}

/* The versions that have metadata, newest first, up to one with the number 0. It is copied so that
 * no lock is held while it is parsed. NULL: the call has failed. */
static const struct tagged_version *copy_metadata(struct registry_call *call, enum filter filter)
{
    struct versions versions;
    uint32_t count = 0;
    if (!registry_lock(call) || !find_versions(call, call->subject, filter, &versions)) return NULL;
    struct tagged_version *out = arena_get(&call->scratch, (versions.count + 1) * sizeof(*out));
    for (uint32_t i = versions.count; !call->scratch.failed && i-- > 0;) {
        const struct registry_version *version = versions.items[i];
        struct view metadata = registry_schema_content(version->schema).metadata;
        if (metadata.size > 0)
            out[count++] = (struct tagged_version){arena_copy(&call->scratch, metadata),
                                                   version->number, version->schema->id};
    }
    registry_unlock(call);
    return call->scratch.failed ? NULL : out;
}

/* The first version with the request's properties, or the list's end. NULL: the call has failed. */
static const struct tagged_version *find_properties(struct registry_call *call,
                                                    const struct tagged_version *at)
{
    struct registry_member properties[REGISTRY_PARAMETERS_MAX];
    uint32_t count = read_properties(call, properties);
    size_t parsed_bytes = 0;
    for (; at != NULL && at->number != 0; at++) {
        struct arena arena;
        parsed_bytes += at->metadata.size;
        if (!registry_take_parse_slot(call, parsed_bytes)) return NULL;
        arena_init(&arena, &call->memory.mem, 0);
        bool found = registry_metadata_has(&arena, at->metadata, properties, count);
        call->scratch.failed = call->scratch.failed || arena.failed;
        arena_free(&arena);
        if (found) break;
    }
    return at;
}

bool registry_get_by_metadata(struct registry_call *call)
{
    bool deleted = registry_flag(call, "deleted");
    if (!registry_authorize(call, RIGHT_READ, call->subject) ||
        !registry_take_slot(call, SLOTS_SMALL))
        return false;
    const struct tagged_version *found =
        find_properties(call, copy_metadata(call, deleted ? FILTER_ALL : FILTER_LIVE));
    if (found == NULL || !registry_lock(call)) return false;
    if (found->number == 0) return registry_fail_missing(call, 0, deleted);
    const struct registry_version *version =
        registry_find_version(registry_find_subject(call->image, call->subject), found->number);
    if (version == NULL || version->schema->id != found->id || (version->deleted && !deleted))
        return registry_again(call);
    struct registry_entry entry = registry_entry_of(version);
    if (!registry_entry_copy(call, &call->scratch, &entry)) return false;
    registry_unlock(call);
    if (!registry_entry_format(call, &entry)) return false;
    registry_entry_put(call, &entry, FIELDS_ALL);
    return true;
}
