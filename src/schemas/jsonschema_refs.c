/* jsonschema_refs.c - $id, anchors and $ref. A URI is only a name: nothing is fetched. */
#include "schemas/jsonschema.h"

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

/* Of equal URIs, the first counts. */
static void define(struct work *work, struct work_table **uris, struct view uri, struct value *json)
{
    void **slot = work_slot(work, uris, uri);
    if (*slot == NULL) *slot = json;
}

static enum jsonschema_draft draft_of(const struct value *json, enum jsonschema_draft otherwise)
{
    static const char *const marks[] = {"/draft-04/", "/draft-06/", "/draft-07/", "/2019-09/",
                                        "/2020-12/"};
    struct view uri = value_get_text(json, "$schema");
    for (size_t i = 0; uri.size > 0 && i < ARRAY_SIZE(marks); i++)
        if (memmem(uri.data, uri.size, marks[i], strlen(marks[i])) != NULL)
            return (enum jsonschema_draft)i;
    return otherwise;
}

static void index_value(struct work *work,
                        struct work_table **uris,
                        struct value *json,
                        const struct jsonschema_scope *scope)
{
    struct view id = value_get_text(json, scope->draft == DRAFT_4 ? "id" : "$id");
    struct view uri = without_fragment(id);
    if (uri.size > 0) {
        struct jsonschema_scope *inner = WORK_NEW(work, struct jsonschema_scope);
        *inner = (struct jsonschema_scope){resolve_uri(work, scope->base, uri), scope->reference,
                                           json, draft_of(json, scope->draft)};
        scope = inner;
        define(work, uris, scope->base, json);
    }
    struct view anchors[] = {work_slice(id, uri.size + 1, id.size), value_get_text(json, "$anchor"),
                             value_get_text(json, "$dynamicAnchor")};
    for (size_t i = 0; i < ARRAY_SIZE(anchors); i++)
        if (anchors[i].size > 0)
            define(work, uris, work_join(work, scope->base, "#", anchors[i]), json);
    json->scope = scope;
    if (json->kind < VALUE_ARRAY) return;
    work_foreach (struct value, item, json->items) {
        if (item->kind < VALUE_ARRAY)
            item->scope = scope;
        else
            index_value(work, uris, item, scope);
    }
}

static struct value *load_text(struct work *work,
                               struct work_table **uris,
                               struct view text,
                               struct jsonschema_scope outer)
{
    struct jsonschema_scope *scope = WORK_NEW(work, struct jsonschema_scope);
    work->reference = outer.reference;
    *scope = outer;
    scope->root = value_parse(work, text, VALUE_EXACT);
    scope->draft = draft_of(scope->root, outer.draft);
    define(work, uris, scope->base, scope->root);
    if (!outer.reference.null) define(work, uris, outer.reference, scope->root);
    index_value(work, uris, scope->root, scope);
    return scope->root;
}

struct value *jsonschema_load(struct work *work,
                              const struct schemas_input *input,
                              struct work_table **uris)
{
    struct value *root = load_text(work, uris, input->text,
                                   (struct jsonschema_scope){VIEW(""), VIEW_NULL, NULL, DRAFT_7});
    for (uint32_t i = 0; i < input->reference_count; i++) {
        const struct schemas_source *source = &input->references[i];
        struct view base = resolve_uri(work, root->scope->base, without_fragment(source->name));
        load_text(work, uris, source->text,
                  (struct jsonschema_scope){base, source->name, NULL, root->scope->draft});
    }
    work->reference = VIEW_NULL;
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
        } else if (c == '%' && i + 2 < token.size && work_hex_digit(next) >= 0 &&
                   work_hex_digit(token.data[i + 2]) >= 0) {
            c = work_hex_digit(next) * 16 + work_hex_digit(token.data[i + 2]);
            i += 2;
        }
        text[size++] = (uint8_t)c;
    }
    return view_of(text, size);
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

struct value *jsonschema_follow(struct work *work,
                                const struct work_table *uris,
                                const struct value *ref)
{
    struct view uri = without_fragment(ref->text);
    struct view fragment = work_slice(ref->text, uri.size + 1, ref->text.size);
    struct value *root = ref->scope->root;
    if (uri.size > 0) {
        root = work_find(work, uris, resolve_uri(work, ref->scope->base, uri));
        if (root == NULL) root = work_find(work, uris, uri);
        if (root == NULL) return NULL;
    }
    if (fragment.size > 0 && fragment.data[0] != '/')
        return work_find(work, uris, work_join(work, root->scope->base, "#", fragment));
    struct value *target = follow_pointer(work, root, fragment);
    if (target != NULL || uri.size > 0) return target;
    /* Generators often give inner schemas an $id, yet point from the document's root. */
    while (root->parent != NULL)
        root = root->parent->scope->root;
    return follow_pointer(work, root, fragment);
}
