/* jsonschema_refs.c - $id, anchors and $ref. A URI is only a name: nothing is fetched. */
#include "schemas/jsonschema.h"

#include "text/percent.h"

static struct view without_fragment(struct view uri)
{
    return work_slice(uri, 0, work_first(uri, '#'));
}

/* The size of "scheme:" and "//authority", as far as present. */
static uint32_t origin_size(struct view uri)
{
    uint32_t colon = work_first(uri, ':'), size = colon < work_first(uri, '/') ? colon + 1 : 0;
    if (!work_starts(work_slice(uri, size, uri.size), VIEW("//"))) return size;
    return size + 2 + work_first(work_slice(uri, size + 2, uri.size), '/');
}

static struct view remove_dots(struct work *work, struct view uri)
{
    uint8_t *text = work_get(work, uri.size);
    uint32_t floor = origin_size(uri);
    floor += floor < uri.size && uri.data[floor] == '/';
    if (floor > 0) memcpy(text, uri.data, floor);
    uint32_t size = floor;
    for (uint32_t at = floor; at < uri.size;) {
        uint32_t end = MIN(at + work_first(work_slice(uri, at, uri.size), '/') + 1, uri.size);
        struct view segment = work_slice(uri, at, end);
        at = end;
        if (view_is(segment, "./")) continue;
        if (view_is(segment, "../") && size > floor) {
            size = MAX(floor, work_after_last(view_of(text, size - 1), '/'));
            continue;
        }
        memcpy(text + size, segment.data, segment.size);
        size += segment.size;
        if (view_is(segment, "../")) floor = size;
    }
    return view_of(text, size);
}

/* RFC 3986, for URIs without fragments. */
static struct view resolve_uri(struct work *work, struct view base, struct view uri)
{
    if (uri.size == 0) return base;
    uint32_t keep = MAX(work_after_last(base, '/'), origin_size(base));
    const char *between = "";
    if (work_starts(uri, VIEW("//")))
        keep = work_first(base, ':') < base.size ? work_first(base, ':') + 1 : 0;
    else if (origin_size(uri) > 0)
        keep = 0;
    else if (uri.data[0] == '/')
        keep = origin_size(base);
    else if (keep == base.size && keep > 0 && base.data[keep - 1] != '/')
        between = "/";
    work_spend(work, (base.size + uri.size) / 8);
    return remove_dots(work, work_join(work, work_slice(base, 0, keep), between, uri));
}

/* Of equal URIs, the first counts, unless only that one is stray. */
static void define(struct work *work, struct work_table **uris, struct view uri, struct value *json)
{
    void **slot = work_slot(work, uris, uri);
    const struct value *first = *slot;
    if (first == NULL || (first->stray && !json->stray)) *slot = json;
}

static enum jsonschema_draft draft_of(const struct work *work,
                                      const struct value *json,
                                      enum jsonschema_draft otherwise)
{
    static const char *const marks[] = {"/draft-04/", "/draft-06/", "/draft-07/", "/2019-09/",
                                        "/2020-12/"};
    struct view uri = value_get_text(json, "$schema");
    for (size_t i = 0; uri.size > 0 && i < ARRAY_SIZE(marks); i++)
        if (memmem(uri.data, uri.size, marks[i], strlen(marks[i])) != NULL)
            return (enum jsonschema_draft)i;
    bool older = uri.size > 0 && memmem(uri.data, uri.size, "/draft-03/", 10) != NULL;
    return older && work->relaxed ? DRAFT_4 : otherwise;
}

/* Up to draft 7, a $ref hides the $id beside it. */
static bool hides_id(const struct value *json, enum jsonschema_draft draft)
{
    return (draft <= DRAFT_7 || draft == DRAFT_ANY) && json->parent != NULL &&
           !value_get_text(json, "$ref").null;
}

/* Returns the scope of `json`. */
static struct jsonschema_scope *index_names(struct work *work,
                                            struct value *json,
                                            struct jsonschema_scope *scope)
{
    struct view id = value_get_text(json, scope->draft == DRAFT_4 ? "id" : "$id");
    if (id.null && scope->draft == DRAFT_ANY) id = value_get_text(json, "id");
    bool hidden = id.size > 0 && hides_id(json, scope->draft);
    if (hidden && work->relaxed) id = VIEW_NULL;
    json->stray = json->stray || hidden;
    struct view uri = without_fragment(id);
    if (uri.size > 0) {
        struct jsonschema_scope *inner = WORK_NEW(work, struct jsonschema_scope);
        *inner = (struct jsonschema_scope){.base = resolve_uri(work, scope->base, uri),
                                           .reference = scope->reference,
                                           .root = json,
                                           .draft = draft_of(work, json, scope->draft),
                                           .documents = scope->documents};
        scope = inner;
        define(work, &scope->documents->uris, scope->base, json);
    }
    struct view dynamic = value_get_text(json, "$dynamicAnchor");
    struct view anchors[] = {work_slice(id, uri.size + 1, id.size), value_get_text(json, "$anchor"),
                             dynamic};
    for (size_t i = 0; i < ARRAY_SIZE(anchors); i++)
        if (anchors[i].size > 0)
            define(work, &scope->documents->uris, work_join(work, scope->base, "#", anchors[i]),
                   json);
    if (dynamic.size > 0) define(work, &scope->dynamic_anchors, dynamic, json);
    return scope;
}

enum role { ROLE_SCHEMA, ROLE_SCHEMAS_BY_NAME, ROLE_DATA };

static enum role role_of(const struct value *item, enum role parent)
{
    if (parent == ROLE_DATA) return ROLE_DATA;
    if (parent == ROLE_SCHEMAS_BY_NAME || item->parent->kind == VALUE_ARRAY) return ROLE_SCHEMA;
    if (work_is_among(item->key, "properties patternProperties definitions $defs dependencies "
                                 "dependentSchemas"))
        return ROLE_SCHEMAS_BY_NAME;
    return work_is_among(item->key,
                         "items allOf anyOf oneOf not if then else additionalProperties "
                         "prefixItems additionalItems contains propertyNames unevaluatedItems "
                         "unevaluatedProperties contentSchema")
               ? ROLE_SCHEMA
               : ROLE_DATA;
}

/* The registry also accepts a reference to a stray $id, such as one under an unknown keyword. */
static void index_value(struct work *work,
                        struct value *json,
                        enum role role,
                        struct jsonschema_scope *scope)
{
    json->stray = role != ROLE_SCHEMA;
    if (!json->stray || !work->relaxed) scope = index_names(work, json, scope);
    json->scope = scope;
    if (json->kind < VALUE_ARRAY) return;
    work_foreach (struct value, item, json->items) {
        if (item->kind < VALUE_ARRAY)
            item->scope = scope;
        else
            index_value(work, item, role_of(item, role), scope);
    }
}

static struct value *load_text(struct work *work, struct view text, struct jsonschema_scope outer)
{
    struct jsonschema_scope *scope = WORK_NEW(work, struct jsonschema_scope);
    work->reference = outer.reference;
    *scope = outer;
    scope->root = value_parse(work, text, VALUE_EXACT);
    scope->draft = draft_of(work, scope->root, outer.draft);
    define(work, &scope->documents->uris, scope->base, scope->root);
    if (!outer.reference.null) define(work, &scope->documents->uris, outer.reference, scope->root);
    index_value(work, scope->root, ROLE_SCHEMA, scope);
    return scope->root;
}

static bool lacks_validation(struct work *work, const struct value *root)
{
    struct view uri = value_get_text(root, "$schema");
    const struct value *vocabularies = value_get(
        uri.size > 0 ? work_find(work, root->scope->documents->uris, uri) : NULL, "$vocabulary");
    if (!value_is(vocabularies, VALUE_OBJECT)) return false;
    work_foreach (struct value, entry, vocabularies->items) {
        if (memmem(entry->key.data, entry->key.size, "/vocab/validation", 17) != NULL) return false;
    }
    return true;
}

struct value *jsonschema_load(struct work *work, const struct schemas_input *input)
{
    struct jsonschema_scope outer = {.base = VIEW(""),
                                     .reference = VIEW_NULL,
                                     .draft = work->relaxed ? DRAFT_ANY : DRAFT_7,
                                     .documents = WORK_NEW(work, struct jsonschema_documents)};
    struct value *root = load_text(work, input->text, outer);
    outer.draft = root->scope->draft;
    for (uint32_t i = 0; i < input->reference_count; i++) {
        const struct schemas_source *source = &input->references[i];
        outer.base = resolve_uri(work, root->scope->base, without_fragment(source->name));
        outer.reference = source->name;
        work_push(work, &outer.documents->references, load_text(work, source->text, outer));
    }
    work->reference = VIEW_NULL;
    outer.documents->without_validation = lacks_validation(work, root);
    return root;
}

/* Undoes percent-encoding and a JSON pointer's escapes. */
static struct view decode_token(struct work *work, struct view token)
{
    uint8_t *text = work_get(work, token.size);
    uint32_t size = 0;
    for (uint32_t i = 0; i < token.size; i++) {
        int c = token.data[i], next = i + 1 < token.size ? token.data[i + 1] : 0;
        if (c == '~' && (next == '0' || next == '1')) {
            c = next == '0' ? '~' : '/';
            i++;
        }
        text[size++] = (uint8_t)c;
    }
    return percent_decode_to(text, view_of(text, size));
}

static struct value *follow_pointer(struct work *work, struct value *json, struct view pointer)
{
    while (json != NULL && pointer.size > 0) {
        pointer = work_slice(pointer, 1, pointer.size);
        uint32_t end = work_first(pointer, '/');
        struct view token = decode_token(work, work_slice(pointer, 0, end));
        pointer = work_slice(pointer, end, pointer.size);
        struct number number;
        int64_t index = 0;
        if (json->kind != VALUE_ARRAY)
            json = value_find(json, token);
        else if (token.size < 10 && number_parse(work, token, &number) && number.integral &&
                 number_to_integer(&number, &index) && index >= 0 && index < json->items.count)
            json = json->items.items[index];
        else
            json = NULL;
    }
    return json;
}

/* The reference whose name is the end of the path `uri`, or ends with it. */
static struct value *find_by_suffix(struct work *work,
                                    const struct jsonschema_documents *documents,
                                    struct view uri)
{
    work_spend(work, documents->references.count);
    work_foreach (struct value, root, documents->references) {
        struct view name = root->scope->reference;
        struct view longer = name.size > uri.size ? name : uri;
        struct view shorter = name.size > uri.size ? uri : name;
        uint32_t start = longer.size - shorter.size;
        if (start > 0 && longer.data[start - 1] == '/' &&
            view_equal(work_slice(longer, start, longer.size), shorter))
            return root;
    }
    return NULL;
}

static struct value *follow_from(struct work *work,
                                 const struct jsonschema_scope *scope,
                                 struct view ref)
{
    const struct work_table *uris = scope->documents->uris;
    struct view uri = without_fragment(ref);
    struct view fragment = work_slice(ref, uri.size + 1, ref.size);
    struct value *root = scope->root;
    if (uri.size > 0) {
        root = work_find(work, uris, resolve_uri(work, scope->base, uri));
        if (root == NULL) root = work_find(work, uris, uri);
        if (root == NULL && work->relaxed) root = find_by_suffix(work, scope->documents, uri);
        if (root == NULL) return NULL;
    }
    if (fragment.size > 0 && fragment.data[0] != '/')
        return work_find(work, uris, work_join(work, root->scope->base, "#", fragment));
    struct value *target = follow_pointer(work, root, fragment);
    if (target != NULL || uri.size > 0 || work->relaxed) return target;
    /* Generators often give inner schemas an $id, yet point from the document's root. */
    while (root->parent != NULL)
        root = root->parent->scope->root;
    return follow_pointer(work, root, fragment);
}

struct value *jsonschema_follow(struct work *work, const struct value *ref)
{
    const struct value *rule = ref->parent;
    struct value *target = NULL;
    if (ref->scope->root == rule && hides_id(rule, ref->scope->draft))
        target = follow_from(work, rule->parent->scope, ref->text);
    return target != NULL ? target : follow_from(work, ref->scope, ref->text);
}
