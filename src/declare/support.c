/* support.c - see support.h. */
#include "declare/support.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/message.h"
#include "core/acl/acl.h"
#include "core/restore.h"

const char *const declare_entity_types[DECLARE_ENTITY_TYPES] = {"user", "client-id", "ip"};

void declare_out_of_memory(void)
{
    (void)fputs("dohle: out of memory for the declared resources\n", stderr);
    _exit(1);
}

void *declare_get(struct arena *arena, size_t size_bytes)
{
    void *block = arena_get(arena, MAX(size_bytes, 1U));
    if (block == NULL) declare_out_of_memory();
    return block;
}

void *declare_grow(struct arena *arena,
                   void *items,
                   uint32_t count,
                   uint32_t *capacity,
                   size_t item_bytes)
{
    if (count < *capacity) return items;
    *capacity = MAX(2 * count, 2U);
    void *grown = declare_get(arena, *capacity * item_bytes);
    return count > 0 ? memcpy(grown, items, count * item_bytes) : grown;
}

void declare_sort(void *items, size_t count, size_t item_bytes, declare_compare *compare)
{
    if (count > 1) qsort(items, count, item_bytes, compare);
}

void *declare_find(const void *key,
                   const void *items,
                   size_t count,
                   size_t item_bytes,
                   declare_compare *compare)
{
    return count > 0 ? bsearch(key, items, count, item_bytes, compare) : NULL;
}

struct view declare_copy(struct arena *arena, struct view bytes)
{
    struct view copy = view_copy(arena, bytes);
    if (arena->failed) declare_out_of_memory();
    return copy;
}

struct view declare_take(struct arena *arena, struct out *text)
{
    if (text->failed) declare_out_of_memory();
    struct view copy = declare_copy(arena, out_so_far(text));
    out_free(text);
    return copy;
}

struct view declare_format(struct arena *arena, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    assert(size >= 0);
    char *text = declare_get(arena, (size_t)size + 1);
    va_start(arguments, format);
    (void)vsnprintf(text, (size_t)size + 1, format, arguments);
    va_end(arguments);
    return view_of(text, (uint32_t)size);
}

const char *declare_place_text(struct arena *arena, struct declare_place place)
{
    if (place.line == 0) return place.source;
    return view_string(declare_format(arena, "%s:%u", place.source, place.line));
}

PRINTF(2, 3) static void set_error(struct declaration *d, const char *format, ...)
{
    char text[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    message_format(text, format, arguments);
    va_end(arguments);
    (void)snprintf(d->error, sizeof(d->error), "%.*s", DECLARE_ERROR_BYTES - 1, text);
}

bool declare_fail(struct declaration *d, struct declare_place place, const char *format, ...)
{
    char text[MESSAGE_BYTES];
    va_list arguments;
    if (!declare_is_valid(d)) return false;
    va_start(arguments, format);
    message_format(text, format, arguments);
    va_end(arguments);
    set_error(d, "%s: %s", declare_place_text(&d->arena, place), text);
    return false;
}

void declare_warn(struct declaration *d, struct declare_place place, const char *format, ...)
{
    char text[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    message_format(text, format, arguments);
    va_end(arguments);
    *DECLARE_ADD(&d->arena, d->warnings) = view_string(
        declare_format(&d->arena, "%s: %s", declare_place_text(&d->arena, place), text));
}

struct view declare_pair_value(const declare_pairs *pairs, struct view name)
{
    declare_foreach (pair, *pairs)
        if (view_equal(pair->name, name)) return pair->value;
    return VIEW_NULL;
}

bool declare_has_suffix(struct view text, const char *suffix)
{
    uint32_t size = view_of_string(suffix).size;
    return text.size >= size &&
           view_is_ignoring_case(view_of(text.data + text.size - size, size), suffix);
}

bool declare_has_prefix(struct view text, struct view prefix)
{
    return text.size >= prefix.size && view_equal(view_of(text.data, prefix.size), prefix);
}

bool declare_is_in_prefix(const struct declaration *d, struct view name)
{
    declare_foreach (prefix, d->prefixes)
        if (declare_has_prefix(name, prefix->name)) return true;
    return false;
}

bool declare_is_excluded(const struct declaration *d, struct view name)
{
    char text[INT16_MAX + 1];
    if (d->exclusions.count == 0) return false;
    (void)snprintf(text, sizeof(text), "%.*s", VIEW_ARG(name));
    declare_foreach (exclusion, d->exclusions)
        if (fnmatch(view_string(exclusion->pattern), text, 0) == 0) return true;
    return false;
}

/* Of envsubst, Kubernetes, Go's templates, Jinja, ERB, Azure Pipelines and Argo CD's secrets. */
static const char *const placeholders[][2] = {
    {"${",        "}" },
    {"$(",        ")" },
    {"{{",        "}}"},
    {"{%",        "%}"},
    {"<%",        "%>"},
    {"#{",        "}#"},
    {"<no value", ">" },
    {"<path:",    ">" },
};

/* The size of $NAME at the start of the text, or 0. A group such as $Default is no variable. */
static uint32_t variable_size(struct view text)
{
    uint32_t size = 1;
    if (text.size < 3 || text.data[0] != '$' || !isupper(text.data[1])) return 0;
    while (size < text.size &&
           (isupper(text.data[size]) || isdigit(text.data[size]) || text.data[size] == '_'))
        size++;
    return size > 2 && (size == text.size || !islower(text.data[size])) ? size : 0;
}

bool declare_has_placeholder(struct view name)
{
    for (size_t i = 0; i < ARRAY_SIZE(placeholders); i++)
        if (view_contains(name, placeholders[i][0])) return true;
    for (uint32_t at = 0; at < name.size; at++)
        if (variable_size(view_of(name.data + at, name.size - at)) > 0) return true;
    return false;
}

bool declare_is_placeholder(struct view password)
{
    for (size_t i = 0; i < ARRAY_SIZE(placeholders); i++)
        if (declare_has_prefix(password, view_of_string(placeholders[i][0])) &&
            declare_has_suffix(password, placeholders[i][1]))
            return true;
    return variable_size(password) == password.size &&
           (view_contains(password, "_") || view_contains(password, "PASSWORD"));
}

bool declare_lacks_name(struct view principal)
{
    return view_is(principal, "User:") || view_is(principal, "User:CN=") ||
           view_is(principal, "Group:");
}

bool declare_begins_with_old_break(struct view text)
{
    return view_skip(&text, "\xc2\x85") || view_skip(&text, "\xe2\x80\xa8") ||
           view_skip(&text, "\xe2\x80\xa9");
}

int declare_compare_names(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

int declare_compare_acls(const void *a, const void *b)
{
    const struct declare_acl *one = a;
    const struct declare_acl *two = b;
    int order = one->permission - two->permission; /* A DENY is created before any ALLOW. */
    if (order == 0) order = view_compare(one->principal, two->principal);
    if (order == 0) order = one->resource_type - two->resource_type;
    if (order == 0) order = view_compare(one->resource, two->resource);
    if (order == 0) order = one->pattern_type - two->pattern_type;
    if (order == 0) order = view_compare(one->host, two->host);
    return order != 0 ? order : one->operation - two->operation;
}

int declare_compare_entities(const void *a, const void *b)
{
    const struct declare_quota *one = a;
    const struct declare_quota *two = b;
    int order = 0;
    for (int i = 0; order == 0 && i < DECLARE_ENTITY_TYPES; i++)
        order = view_compare(one->entity[i], two->entity[i]);
    return order;
}

int declare_compare_quotas(const void *a, const void *b)
{
    const struct declare_quota *one = a;
    const struct declare_quota *two = b;
    int order = declare_compare_entities(a, b);
    return order != 0 ? order : view_compare(one->key, two->key);
}

bool declare_is_managed_config(struct view name)
{
    return view_is(name, RESTORE_CONFIG) ||
           view_is(name, "leader.replication.throttled.replicas") ||
           view_is(name, "follower.replication.throttled.replicas");
}

bool declare_owns_acl(const struct declaration *d, const struct declare_acl *acl)
{
    return (acl->resource_type == ACL_TOPIC || acl->resource_type == ACL_GROUP ||
            acl->resource_type == ACL_TRANSACTIONAL_ID) &&
           declare_is_in_prefix(d, acl->resource);
}

bool declare_owns_principal(const struct declaration *d, struct view principal)
{
    return DECLARE_FIND(d->principals, &principal, declare_compare_names) != NULL;
}

struct view declare_acl_word(struct arena *arena, int element, int8_t code)
{
    struct view name = view_of_string(acl_name((enum acl_element)element, code));
    char *word = declare_get(arena, name.size + 1U);
    for (uint32_t i = 0; i < name.size; i++)
        word[i] = (char)(name.data[i] == '_' ? '-' : tolower(name.data[i]));
    return view_of(word, name.size);
}

const char *declare_acl_removal(struct arena *arena, const struct declare_acl *acl)
{
    struct view resource = declare_acl_word(arena, ACL_TYPES, acl->resource_type);
    struct view host = VIEW("");
    if (acl->resource_type != ACL_CLUSTER)
        resource =
            declare_format(arena, "'%s:%.*s'", view_string(resource), VIEW_ARG(acl->resource));
    if (!view_is(acl->host, "*")) host = declare_format(arena, " --host %.*s", VIEW_ARG(acl->host));
    return view_string(declare_format(
        arena, "dohle acl remove '%.*s' %s %s%s%s%s", VIEW_ARG(acl->principal),
        view_string(declare_acl_word(arena, ACL_OPERATIONS, acl->operation)), view_string(resource),
        acl->pattern_type == ACL_PREFIXED ? " --prefixed" : "",
        acl->permission == ACL_DENY ? " --deny" : "", view_string(host)));
}

void declare_describe_resource(struct arena *arena,
                               const struct declare_acl *acl,
                               declare_pairs *out)
{
    *DECLARE_ADD(arena, *out) = (struct declare_pair){
        declare_acl_word(arena, ACL_TYPES, acl->resource_type),
        .value = acl->resource_type == ACL_CLUSTER ? VIEW("true") : acl->resource};
    if (acl->pattern_type == ACL_PREFIXED)
        *DECLARE_ADD(arena, *out) = (struct declare_pair){VIEW("prefixed"), .value = VIEW("true")};
    if (!view_is(acl->host, "*"))
        *DECLARE_ADD(arena, *out) = (struct declare_pair){VIEW("host"), .value = acl->host};
}

struct access_control_entry_record declare_acl_record(const struct declare_acl *acl)
{
    return (struct access_control_entry_record){.resource_type = acl->resource_type,
                                                .resource_name = acl->resource,
                                                .pattern_type = acl->pattern_type,
                                                .principal = acl->principal,
                                                .host = acl->host,
                                                .operation = acl->operation,
                                                .permission_type = acl->permission};
}
