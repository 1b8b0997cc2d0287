/* json_schema_reference.c - "$id", anchors and "$ref". Nothing is fetched from a URL. */
#include <ctype.h>
#include <json-c/linkhash.h>
#include <stdlib.h>

#include "serde/json_schema.h"

#define URI_BYTES 2048

struct json_schema_anchor {
    struct json_schema_anchor *next;
    const char *name;
    const struct json_node *rule;
    bool dynamic;
};

/* Removes "." and ".." from a path, in place. */
static void remove_dots(char *path)
{
    char *start = path + (*path == '/'), *to = start;
    for (const char *at = start; *at != '\0';) {
        size_t size = strcspn(at, "/"), step = size + (at[size] == '/');
        bool up = size == 2 && at[0] == '.' && at[1] == '.';
        if (up && to > start) to--;
        while (up && to > start && to[-1] != '/')
            to--;
        if (!up && !(size == 1 && *at == '.')) to = (char *)memmove(to, at, step) + step;
        at += step;
    }
    *to = '\0';
}

/* The size of the scheme with its colon, or 0. */
static size_t scheme_size(const char *uri)
{
    size_t size = strcspn(uri, ":/?#");
    return uri[size] == ':' ? size + 1 : 0;
}

static size_t path_start(const char *uri)
{
    size_t at = scheme_size(uri);
    return strncmp(uri + at, "//", 2) == 0 ? at + 2 + strcspn(uri + at + 2, "/") : at;
}

/* As RFC 3986, without the fragment. `out` has URI_BYTES. */
static void resolve_uri(const char *base, const char *reference, char *out)
{
    size_t size = strcspn(reference, "#"), kept = path_start(base);
    const char *slash = strrchr(base + kept, '/');
    bool relative = size > 0 && *reference != '/' && scheme_size(reference) == 0;
    bool needs_slash = relative && slash == NULL && kept > scheme_size(base);
    if (size == 0)
        kept = strlen(base);
    else if (scheme_size(reference) > 0)
        kept = 0;
    else if (strncmp(reference, "//", 2) == 0)
        kept = scheme_size(base);
    else if (relative && slash != NULL)
        kept = (size_t)(slash + 1 - base);
    (void)snprintf(out, URI_BYTES, "%.*s%s%.*s", (int)kept, base, needs_slash ? "/" : "", (int)size,
                   reference);
    remove_dots(out + path_start(out));
}

static enum json_schema_draft draft_of(const struct json_node *rule, enum json_schema_draft outer)
{
    static const struct {
        const char *part;
        enum json_schema_draft draft;
    } drafts[] = {
        {"/draft-03/",      DRAFT_4   },
        {"/draft-04/",      DRAFT_4   },
        {"/draft-06/",      DRAFT_6   },
        {"/draft-07/",      DRAFT_7   },
        {"/draft/2019-09/", DRAFT_2019},
        {"/draft/2020-12/", DRAFT_2020},
    };
    const char *uri = json_tree_text(rule, "$schema");
    for (size_t i = 0; uri != NULL && i < ARRAY_SIZE(drafts); i++)
        if (strstr(uri, drafts[i].part) != NULL) return drafts[i].draft;
    return outer;
}

static struct json_schema_resource *add_resource(struct json_schema *schema,
                                                 const struct json_node *root,
                                                 const char *uri,
                                                 enum json_schema_draft draft)
{
    struct json_schema_resource *resource = arena_get(schema->arena, sizeof(*resource));
    struct view kept = arena_copy(schema->arena, view_of(uri, (uint32_t)strlen(uri) + 1));
    if (resource == NULL || kept.null || lh_table_insert(schema->known, root, resource) != 0)
        return NULL;
    *resource = (struct json_schema_resource){schema->resources, (const char *)kept.data, root,
                                              draft, NULL};
    schema->resources = resource;
    schema->name_count++;
    return resource;
}

static bool add_anchor(struct json_schema *schema,
                       struct json_schema_resource *resource,
                       struct json_schema_anchor anchor)
{
    if (anchor.name == NULL) return true;
    anchor.next = resource->anchors;
    resource->anchors = arena_get(schema->arena, sizeof(anchor));
    if (resource->anchors != NULL) *resource->anchors = anchor;
    schema->name_count++;
    return resource->anchors != NULL;
}

static const char *id_of(const struct json_node *rule, enum json_schema_draft draft, bool is_root)
{
    const char *id = draft > DRAFT_4 ? json_tree_text(rule, "$id") : NULL;
    bool old = draft <= DRAFT_7 || draft == DRAFT_UNKNOWN;
    if (old && !is_root && json_tree_text(rule, "$ref") != NULL) return NULL;
    return id == NULL && (draft == DRAFT_4 || draft == DRAFT_UNKNOWN) ? json_tree_text(rule, "id")
                                                                      : id;
}

static bool is_listed(const struct json_node *name, const char *const *list)
{
    while (*list != NULL && !json_tree_spells(name, *list))
        list++;
    return *list != NULL;
}

static bool index_rule(struct json_schema *schema,
                       struct json_schema_resource *resource,
                       const struct json_node *rule);

/* Other keywords, such as "enum", hold data, in which "$id" means nothing. */
static bool index_subschemas(struct json_schema *schema,
                             struct json_schema_resource *resource,
                             const struct json_node *rule)
{
    /* clang-format off */
    static const char *const by_name[] = {"properties", "patternProperties", "definitions", "$defs",
        "dependencies", "dependentSchemas", NULL};
    static const char *const direct[] = {"items", "prefixItems", "additionalItems", "contains",
        "additionalProperties", "propertyNames", "unevaluatedItems", "unevaluatedProperties",
        "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "contentSchema", NULL};
    /* clang-format on */
    JSON_TREE_NAMES (keyword, rule) {
        const struct json_node *map = is_listed(keyword, by_name) ? keyword + 1 : NULL;
        const struct json_node *inner = is_listed(keyword, direct) ? keyword + 1 : NULL;
        if (!index_rule(schema, resource, inner)) return false;
        JSON_TREE_ELEMENTS (element, inner)
            if (!index_rule(schema, resource, element)) return false;
        JSON_TREE_NAMES (name, map)
            if (!index_rule(schema, resource, name + 1)) return false;
    }
    return true;
}

static bool index_rule(struct json_schema *schema,
                       struct json_schema_resource *resource,
                       const struct json_node *rule)
{
    if (!json_tree_is(rule, JSON_TREE_OBJECT)) return true;
    const char *id = id_of(rule, resource->draft, rule == resource->root);
    const char *fragment = id != NULL ? strchr(id, '#') : NULL;
    if (id != NULL && strcspn(id, "#") > 0 && rule != resource->root) {
        char uri[URI_BYTES];
        resolve_uri(resource->uri, id, uri);
        resource = add_resource(schema, rule, uri, draft_of(rule, resource->draft));
        if (resource == NULL) return false;
    }
    struct json_schema_anchor anchors[] = {
        {.name = fragment != NULL ? fragment + 1 : NULL, .rule = rule},
        {                           .name = json_tree_text(rule,                      "$anchor"),                                              .rule = rule},
        { .name = json_tree_text(rule, "$dynamicAnchor"),                                           .rule = rule, .dynamic = true},
    };
    for (size_t i = 0; i < ARRAY_SIZE(anchors); i++)
        if (!add_anchor(schema, resource, anchors[i])) return false;
    return index_subschemas(schema, resource, rule);
}

static bool lacks_validation(const struct json_schema *schema)
{
    const char *uri = json_tree_text(schema->root, "$schema");
    const struct json_schema_resource *meta = schema->resources;
    while (uri != NULL && meta != NULL && strcmp(meta->uri, uri) != 0)
        meta = meta->next;
    const struct json_node *vocabularies =
        uri != NULL && meta != NULL ? json_tree_get(meta->root, "$vocabulary") : NULL;
    JSON_TREE_NAMES (name, vocabularies)
        if (strstr(name->text, "/vocab/validation") != NULL) return false;
    return vocabularies != NULL;
}

bool json_schema_index(struct json_schema *schema)
{
    const struct serde_schema *source = schema->schema;
    enum json_schema_draft outer = draft_of(schema->root, DRAFT_UNKNOWN);
    uint32_t index = 0;
    JSON_TREE_ELEMENTS (root, source->document) {
        char uri[URI_BYTES];
        enum json_schema_draft draft = draft_of(root, outer);
        const char *id = id_of(root, draft, true);
        resolve_uri(root == schema->root ? "" : source->references[index++].name,
                    id != NULL ? id : "", uri);
        struct json_schema_resource *resource = add_resource(schema, root, uri, draft);
        if (resource == NULL || !index_rule(schema, resource, root)) return false;
    }
    schema->without_validation = lacks_validation(schema);
    return true;
}

const struct json_schema_resource *json_schema_resource_at(const struct json_schema *schema,
                                                           const struct json_node *rule)
{
    void *found = NULL;
    (void)lh_table_lookup_ex(schema->known, rule, &found);
    return found;
}

/* By the name of a reference. Unless `whole`, one may be the end of the other's path. */
static const struct json_schema_resource *find_document(const struct json_schema *schema,
                                                        struct view name,
                                                        bool whole)
{
    const struct json_node *root = schema->schema->document + 1;
    for (uint32_t i = 0; i < schema->schema->reference_count; i++, root = json_tree_after(root)) {
        struct view other = view_of_string(schema->schema->references[i].name);
        struct view longer = other.size > name.size ? other : name;
        uint32_t size = MIN(other.size, name.size), start = longer.size - size;
        if (memcmp(other.data + other.size - size, name.data + name.size - size, size) == 0 &&
            (start == 0 || (!whole && longer.data[start - 1] == '/')))
            return json_schema_resource_at(schema, root);
    }
    return NULL;
}

static const struct json_schema_resource *find_resource(const struct json_schema *schema,
                                                        const struct json_schema_resource *base,
                                                        const char *reference)
{
    char uri[URI_BYTES];
    struct view written = view_of(reference, (uint32_t)strcspn(reference, "#"));
    if (written.size == 0) return base;
    resolve_uri(base->uri, reference, uri);
    const struct json_schema_resource *found = schema->resources;
    while (found != NULL && strcmp(found->uri, uri) != 0)
        found = found->next;
    if (found == NULL) found = find_document(schema, view_of_string(uri), true);
    if (found == NULL) found = find_document(schema, written, true);
    return found != NULL ? found : find_document(schema, written, false);
}

static void decode_percent(const char *text, char *out)
{
    for (char *end = out + URI_BYTES - 1; *text != '\0' && out < end; out++) {
        bool escape = *text == '%' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2]);
        *out = (char)(escape ? strtol((char[]){text[1], text[2], '\0'}, NULL, 16) : *text);
        text += escape ? 3 : 1;
    }
    *out = '\0';
}

/* Takes one step of a JSON Pointer from `*at`, which is at a slash. */
static const struct json_node *step_into(const struct json_node *node, const char **at)
{
    char name[URI_BYTES], *end;
    size_t size = 0;
    for ((*at)++; **at != '\0' && **at != '/'; (*at)++) {
        bool escape = **at == '~' && ((*at)[1] == '0' || (*at)[1] == '1');
        *at += escape;
        name[size++] = (char)(!escape ? **at : **at == '0' ? '~' : '/');
    }
    name[size] = '\0';
    unsigned long index = strtoul(name, &end, 10);
    JSON_TREE_ELEMENTS (element, node)
        if (size > 0 && *end == '\0' && index-- == 0) return element;
    return json_tree_find(node, name, size);
}

static const struct json_schema_anchor *find_anchor(const struct json_schema_resource *resource,
                                                    const char *name,
                                                    size_t *steps)
{
    const struct json_schema_anchor *anchor = resource->anchors;
    for (; anchor != NULL && strcmp(anchor->name, name) != 0; ++*steps)
        anchor = anchor->next;
    return anchor;
}

const struct json_node *json_schema_dynamic_anchor(const struct json_schema_resource *resource,
                                                   const char *name,
                                                   size_t *steps)
{
    const struct json_schema_anchor *anchor = find_anchor(resource, name, steps);
    return anchor != NULL && anchor->dynamic ? anchor->rule : NULL;
}

static void follow_fragment(const struct json_schema *schema,
                            const char *encoded,
                            struct json_schema_target *target,
                            size_t *steps)
{
    char fragment[URI_BYTES];
    decode_percent(encoded, fragment);
    if (*fragment != '/' && *fragment != '\0') {
        const struct json_schema_anchor *anchor = find_anchor(target->resource, fragment, steps);
        target->rule = anchor != NULL ? anchor->rule : NULL;
        target->dynamic_anchor = anchor != NULL && anchor->dynamic ? anchor->name : NULL;
        return;
    }
    for (const char *at = fragment; *at != '\0' && target->rule != NULL;) {
        *steps += target->rule->size / 64;
        target->rule = step_into(target->rule, &at);
        const struct json_schema_resource *inner =
            json_tree_is(target->rule, JSON_TREE_OBJECT)
                ? json_schema_resource_at(schema, target->rule)
                : NULL;
        if (inner != NULL) target->resource = inner;
    }
}

struct json_schema_target json_schema_resolve(struct json_schema *schema,
                                              const struct json_schema_resource *base,
                                              const struct json_node *reference,
                                              size_t *steps)
{
    void *known;
    if (lh_table_lookup_ex(schema->known, reference, &known))
        return *(struct json_schema_target *)known;
    struct json_schema_target target = {.resource = find_resource(schema, base, reference->text)};
    const char *fragment = strchr(reference->text, '#');
    *steps += schema->name_count / 16;
    if (target.resource != NULL) target.rule = target.resource->root;
    if (target.resource != NULL && fragment != NULL)
        follow_fragment(schema, fragment + 1, &target, steps);
    known = arena_get(schema->arena, sizeof(target));
    if (known != NULL)
        (void)lh_table_insert(schema->known, reference, memcpy(known, &target, sizeof(target)));
    return target;
}
