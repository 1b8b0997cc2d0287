/* declaration.c - see declaration.h. */
#include "declare/declaration.h"

#include "core/config.h"
#include "declare/read.h"

void declaration_init(struct declaration *out, struct mem *mem)
{
    *out = (struct declaration){0};
    arena_init(&out->arena, mem, 0);
}

void declaration_free(struct declaration *declaration)
{
    if (declaration->arena.mem != NULL) arena_free(&declaration->arena);
    *declaration = (struct declaration){0};
}

bool declaration_is_empty(const struct declaration *declaration)
{
    const struct declaration *d = declaration;
    return d->topics.count + d->schemas.count + d->users.count + d->acls.count + d->quotas.count ==
           0;
}

static bool take_count(struct view *rest, int64_t max, int32_t *out)
{
    int64_t number = 0;
    if (rest->null) return true;
    if (!config_parse_int64(view_until(rest, ':'), &number) || number < 1 || number > max)
        return false;
    *out = (int32_t)number;
    return true;
}

bool declaration_add_topic(struct declaration *declaration, const char *source, struct view text)
{
    struct declaration *d = declaration;
    struct declare_place place = {source, 0};
    struct view rest = config_trim(text);
    struct declare_topic *topic =
        declare_read_topic(d, declare_copy(&d->arena, view_until(&rest, ':')), place, NULL);
    if (!take_count(&rest, DECLARE_OPTION_PARTITIONS_MAX, &topic->partitions) ||
        !take_count(&rest, INT16_MAX, &topic->replicas))
        return declare_fail(
            d, place,
            "expected NAME:PARTITIONS[:REPLICAS[:CLEANUP.POLICY]] with 1 to %d partitions, not \"%.*s\"",
            DECLARE_OPTION_PARTITIONS_MAX, VIEW_ARG(text));
    if (rest.size > 0)
        declare_add_config(
            d, topic,
            (struct declare_pair){VIEW("cleanup.policy"), declare_copy(&d->arena, rest), place});
    return declare_is_valid(d);
}

/* ---- names ----------------------------------------------------------------------------------- */

static void add_entry(struct declaration *d,
                      declare_index *index,
                      struct view name,
                      struct declare_place place)
{
    struct declare_entry entry = {name, place, index->count};
    *DECLARE_ADD(&d->arena, *index) = entry;
}

static void sort_index(struct declaration *d, declare_index *index, const char *kind)
{
    DECLARE_SORT(*index, declare_compare_names);
    declare_foreach (entry, *index)
        if (entry != index->items && view_equal(entry->name, entry[-1].name))
            declare_fail(d, entry->place, "%s \"%s\" is also declared at %s; remove one of them",
                         kind, view_string(entry->name),
                         declare_place_text(&d->arena, entry[-1].place));
}

const struct declare_topic *declaration_find_topic(const struct declaration *declaration,
                                                   struct view name)
{
    const struct declare_entry *entry =
        DECLARE_FIND(declaration->topic_index, &name, declare_compare_names);
    return entry == NULL ? NULL : &declaration->topics.items[entry->position];
}

const struct declare_schema *declaration_find_schema(const struct declaration *declaration,
                                                     struct view subject)
{
    const struct declare_entry *entry =
        DECLARE_FIND(declaration->schema_index, &subject, declare_compare_names);
    return entry == NULL ? NULL : &declaration->schemas.items[entry->position];
}

/* ---- checks across sources ------------------------------------------------------------------- */

struct ordering {
    struct declare_schema *sorted;
    uint32_t count;
    uint32_t *ranks; /* By old position: the new position plus 1, or 0. */
};

static void place_schema(struct declaration *d,
                         struct ordering *order,
                         const struct declare_schema *schema,
                         uint32_t depth)
{
    uint32_t *rank = &order->ranks[schema - d->schemas.items];
    if (depth > DECLARE_DEPTH_MAX)
        declare_fail(d, schema->place,
                     "the references of \"%s\" form a cycle, or are more than %d levels deep",
                     view_string(schema->subject), DECLARE_DEPTH_MAX);
    if (*rank != 0 || !declare_is_valid(d)) return;
    declare_foreach (reference, schema->references) {
        const struct declare_schema *other = declaration_find_schema(d, reference->subject);
        if (other != NULL && reference->version == DECLARE_DEFAULT)
            place_schema(d, order, other, depth + 1);
    }
    if (!declare_is_valid(d)) return;
    order->sorted[order->count++] = *schema;
    *rank = order->count;
}

static void complete_schemas(struct declaration *d)
{
    struct ordering order = {0};
    d->schema_index.count = 0;
    declare_foreach (schema, d->schemas)
        add_entry(d, &d->schema_index, schema->subject, schema->place);
    sort_index(d, &d->schema_index, "subject");
    DECLARE_ARRAY(&d->arena, order.sorted, d->schemas.capacity);
    DECLARE_ARRAY(&d->arena, order.ranks, d->schemas.count);
    declare_foreach (schema, d->schemas)
        place_schema(d, &order, schema, 0);
    if (!declare_is_valid(d)) return;
    d->schemas.items = order.sorted;
    declare_foreach (entry, d->schema_index)
        entry->position = order.ranks[entry->position] - 1;
}

static void take_secret(struct declaration *d, struct declare_user *user)
{
    declare_foreach (secret, d->secrets) {
        if (!view_equal(secret->name, user->secret)) continue;
        if (secret->value.null)
            declare_warn(d, secret->place,
                         "this password is not used, because it is encrypted or not base64");
        else if (user->password.null)
            user->password = secret->value;
        else if (!view_equal(user->password, secret->value))
            declare_fail(
                d, secret->place,
                "user \"%s\" has another password in a Secret of the same name; remove one of them",
                view_string(user->name));
    }
}

static void complete_users(struct declaration *d)
{
    declare_index index = {0};
    declare_foreach (user, d->users) {
        add_entry(d, &index, user->name, user->place);
        if (user->password.null) take_secret(d, user);
    }
    sort_index(d, &index, "user");
    DECLARE_SORT(d->principals, declare_compare_names);
}

static void complete_prefix(const struct declaration *d, struct declare_prefix *prefix)
{
    declare_foreach (acl, d->acls)
        if (declare_has_prefix(acl->resource, prefix->name) && declare_owns_acl(d, acl))
            prefix->declared |= DECLARE_GAP_ACLS;
    declare_foreach (topic, d->topics)
        if (declare_has_prefix(topic->name, prefix->name))
            prefix->declared |=
                DECLARE_GAP_TOPICS | (topic->configs.count > 0 ? DECLARE_GAP_CONFIGS : 0);
}

static void complete_acls(struct declaration *d)
{
    uint32_t kept = 0;
    DECLARE_SORT(d->acls, declare_compare_acls);
    declare_foreach (acl, d->acls) {
        if (kept == 0 || !view_equal(acl->principal, d->acls.items[kept - 1].principal))
            *DECLARE_ADD(&d->arena, d->acl_principals) = acl->principal;
        if (kept == 0 || declare_compare_acls(acl, &d->acls.items[kept - 1]) != 0)
            d->acls.items[kept++] = *acl;
    }
    d->acls.count = kept;
    DECLARE_SORT(d->acl_principals, declare_compare_names);
}

/* A pattern that was written relative to its prefix would let a deletion through. The ACLs of a
 * declared user can have any name. */
static void check_exclusion(struct declaration *d, const struct declare_exclusion *exclusion)
{
    struct view rest = exclusion->pattern;
    struct view head = view_until(&rest, '*');
    if (d->prefixes.count == 0) return;
    declare_foreach (prefix, d->prefixes)
        if (declare_has_prefix(head, prefix->name) ||
            (!rest.null && declare_has_prefix(prefix->name, head)))
            return;
    const char *text = view_string(declare_format(
        &d->arena, "this matches no name within a prefix; did you mean \"%.300s%.300s\"?",
        view_string(d->prefixes.items->name), view_string(exclusion->pattern)));
    if (d->principals.count == 0)
        declare_fail(d, exclusion->place, "%s", text);
    else
        declare_warn(d, exclusion->place, "%s", text);
}

/* Each file is read alone, so one with only a Secret or a prefix has passed until now. */
static void check_not_empty(struct declaration *d)
{
    if (!declaration_is_empty(d) || d->principals.count > 0) return;
    if (d->first_foreign.source != NULL)
        declare_fail(d, d->first_foreign, "this is " DECLARE_FOREIGN_FORMAT);
    else if (d->first_secret.source != NULL && !d->has_own_document)
        declare_fail(d, d->first_secret, "found only a Secret; " DECLARE_EXPECTED_INPUT);
}

bool declaration_complete(struct declaration *declaration)
{
    struct declaration *d = declaration;
    if (!declare_is_valid(d)) return false;
    d->topic_index.count = 0;
    declare_foreach (topic, d->topics)
        add_entry(d, &d->topic_index, topic->name, topic->place);
    sort_index(d, &d->topic_index, "topic");
    complete_schemas(d);
    complete_users(d);
    check_not_empty(d);
    declare_foreach (prefix, d->prefixes)
        complete_prefix(d, prefix);
    declare_foreach (exclusion, d->exclusions)
        check_exclusion(d, exclusion);
    complete_acls(d);
    DECLARE_SORT(d->quotas, declare_compare_quotas);
    declare_foreach (quota, d->quotas)
        if (quota != d->quotas.items && declare_compare_quotas(quota, quota - 1) == 0)
            declare_fail(d, quota->place, "this quota is also declared at %s; remove one of them",
                         declare_place_text(&d->arena, quota[-1].place));
    return declare_is_valid(d);
}
