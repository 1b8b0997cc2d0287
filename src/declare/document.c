/* document.c - builds the tree from libyaml's events, because its own loader has no limits. */
#include "declare/document.h"

#include <stdlib.h>
#include <yaml.h>

#include "base/hex.h"
#include "base/map.h"
#include "text/json_tree/json_tree.h"
#include "text/text_file.h"

#define TEMPLATE_HINT "this looks like a template; render it first, such as with `helm template`"

struct anchor {
    struct map_node link;
    const struct declare_node *node;
};

struct parser {
    struct declaration *d;
    const char *path;
    struct view text;
    yaml_parser_t yaml;
    yaml_event_t event;
    struct map anchors;
};

/* ---- errors ---------------------------------------------------------------------------------- */

static struct declare_place place_at(const struct parser *p, yaml_mark_t mark)
{
    return (struct declare_place){p->path, (uint32_t)mark.line + 1};
}

static struct view line_at(const struct parser *p, yaml_mark_t mark)
{
    struct view rest = p->text;
    for (size_t i = 0; i < mark.line && !rest.null; i++)
        (void)view_until(&rest, '\n');
    return rest.null ? VIEW("") : view_until(&rest, '\n');
}

/* The line itself is never quoted, because it may hold a secret. */
static const char *likely_cause(const struct parser *p)
{
    struct view line = line_at(p, p->yaml.problem_mark);
    if (view_contains(line, "{{") || view_contains(line, "{%")) return TEMPLATE_HINT;
    if (view_contains(line, "\t")) return "indent with spaces, not tabs";
    if (view_contains(line, "```")) return "remove the Markdown fence";
    if (view_contains(line, "\xc2\xa0") || view_contains(p->text, ":\xc2\xa0"))
        return "replace the no-break spaces with plain spaces";
    if (view_contains(line, " *")) return "put a value that begins with * in quotes";
    if (view_contains(p->text, "// ")) return "a comment begins with #, not //";
    return "check the indentation, the quotes, and the space after each colon";
}

static void fail_syntax(struct parser *p)
{
    const yaml_parser_t *yaml = &p->yaml;
    if (yaml->error == YAML_MEMORY_ERROR) declare_out_of_memory();
    if (yaml->error == YAML_READER_ERROR) {
        struct declare_place place = {p->path, 1};
        for (size_t i = 0; i < MIN(yaml->problem_offset, (size_t)p->text.size); i++)
            place.line += p->text.data[i] == '\n';
        declare_fail(p->d, place, "%s; save the file as UTF-8 text", yaml->problem);
    } else if (yaml->context != NULL && yaml->context_mark.line != yaml->problem_mark.line) {
        declare_fail(p->d, place_at(p, yaml->problem_mark), "%s %s from line %zu; %s",
                     yaml->problem, yaml->context, yaml->context_mark.line + 1, likely_cause(p));
    } else {
        declare_fail(p->d, place_at(p, yaml->problem_mark), "%s; %s", yaml->problem,
                     likely_cause(p));
    }
}

static bool advance(struct parser *p)
{
    yaml_event_delete(&p->event);
    if (declare_is_valid(p->d) && yaml_parser_parse(&p->yaml, &p->event) == 0) fail_syntax(p);
    return declare_is_valid(p->d);
}

static bool is_within_limits(struct parser *p, uint32_t depth, size_t more_bytes)
{
    struct declare_place place = place_at(p, p->event.start_mark);
    p->d->expanded_bytes += more_bytes;
    if (depth > DECLARE_DEPTH_MAX)
        return declare_fail(p->d, place, "this is nested more than %d levels deep",
                            DECLARE_DEPTH_MAX);
    return p->d->expanded_bytes <= DECLARE_EXPANDED_MAX_BYTES ||
           declare_fail(
               p->d, place,
               "the values take more than %u MiB with their aliases written out; apply them in parts",
               DECLARE_EXPANDED_MAX_BYTES >> 20);
}

static void invalidate(struct declare_node *node, struct declare_place place, struct view reason)
{
    node->type = DECLARE_INVALID;
    node->place = place;
    node->text = reason;
}

/* ---- scalars --------------------------------------------------------------------------------- */

bool declare_spells_null(struct view text)
{
    return text.size == 0 || view_is(text, "~") || view_is_ignoring_case(text, "null");
}

const char *declare_key_text(struct arena *arena, struct view key)
{
    uint32_t size = 0;
    while (size < key.size && size < 300 && strchr(":= ", key.data[size]) == NULL)
        size++;
    bool is_cut = size + 1 < key.size;
    return view_string(declare_format(arena, "%.*s%s", (int)MIN(size + 1, key.size),
                                      view_string(key), is_cut ? "..." : ""));
}

static void decode_binary(struct arena *arena, struct declare_node *node)
{
    uint8_t *packed = declare_get(arena, node->text.size);
    uint32_t size = 0;
    for (uint32_t i = 0; i < node->text.size; i++)
        if (node->text.data[i] > ' ') packed[size++] = node->text.data[i];
    node->type = DECLARE_BINARY;
    node->text = declare_copy(arena, view_unbase64(arena, view_of(packed, size)));
    if (node->text.null) invalidate(node, node->place, VIEW("a !!binary value must be base64"));
}

static void read_scalar(struct parser *p, struct declare_node *node, struct view tag)
{
    node->text = declare_copy(
        &p->d->arena, view_of(p->event.data.scalar.value, (uint32_t)p->event.data.scalar.length));
    node->expanded_bytes += node->text.size;
    node->is_literal = view_is(tag, YAML_STR_TAG);
    if (!is_within_limits(p, 0, node->text.size)) return;
    if (view_is(tag, "tag:yaml.org,2002:binary"))
        decode_binary(&p->d->arena, node);
    else if (p->event.data.scalar.style != YAML_PLAIN_SCALAR_STYLE || node->is_literal)
        node->type = DECLARE_STRING;
    else
        node->type = declare_spells_null(node->text) ? DECLARE_NULL : DECLARE_PLAIN;
    struct view text = node->text;
    if (node->type == DECLARE_PLAIN &&
        (view_skip(&text, "\xe2\x80\x9c") || view_skip(&text, "\xe2\x80\x98") ||
         view_skip(&text, "\xc2\xa0")))
        invalidate(
            node, node->place,
            VIEW(
                "this begins with a typographic quote or a no-break space; use plain quotes and spaces"));
}

/* ---- collections ----------------------------------------------------------------------------- */

struct position {
    struct view key;
    uint32_t index;
};

static int compare_positions(const void *a, const void *b)
{
    const struct position *one = a;
    const struct position *two = b;
    int order = view_compare(one->key, two->key);
    return order != 0 ? order : (int)one->index - (int)two->index;
}

/* Of equal keys, the first stays. Only those after the `own` ones, which were merged, may repeat.
 */
static void drop_repeated_keys(struct arena *arena, struct declare_node *node, uint32_t own)
{
    declare_members *members = &node->members;
    struct position *order;
    uint32_t kept = 0;
    DECLARE_ARRAY(arena, order, members->count);
    for (uint32_t i = 0; i < members->count; i++)
        order[i] = (struct position){members->items[i].key, i};
    declare_sort(order, members->count, sizeof(*order), compare_positions);
    for (uint32_t i = 1; i < members->count; i++) {
        if (!view_equal(order[i].key, order[i - 1].key)) continue;
        struct declare_member *member = &members->items[order[i].index];
        member->value = NULL;
        if (order[i].index < own && node->type != DECLARE_INVALID)
            invalidate(node, member->place,
                       declare_format(arena, "\"%s\" is already on line %u%s",
                                      declare_key_text(arena, member->key),
                                      members->items[order[i - 1].index].place.line,
                                      view_is(member->key, "apiVersion")
                                          ? "; put a line with --- between two documents"
                                          : ""));
    }
    declare_foreach (member, *members)
        if (member->value != NULL) members->items[kept++] = *member;
    members->count = kept;
}

static void merge(struct parser *p, struct declare_node *node, const struct declare_node *source)
{
    if (source->type == DECLARE_SEQUENCE) {
        declare_foreach (member, source->members)
            merge(p, node, member->value);
    } else if (source->type == DECLARE_INVALID) {
        invalidate(node, source->place, source->text);
    } else if (source->type != DECLARE_MAPPING) {
        invalidate(node, source->place, VIEW("<< takes the alias of a mapping, such as *defaults"));
    } else if (is_within_limits(p, 0, (size_t)source->members.count * DECLARE_NODE_BYTES)) {
        declare_foreach (member, source->members)
            *DECLARE_ADD(&p->d->arena, node->members) = *member;
    }
}

static const struct declare_node *read_node(struct parser *p, uint32_t depth);

/* NULL at the collection's end, and after an error. */
static const struct declare_node *read_child(struct parser *p,
                                             struct declare_node *parent,
                                             uint32_t depth)
{
    if (!advance(p) || p->event.type == YAML_SEQUENCE_END_EVENT ||
        p->event.type == YAML_MAPPING_END_EVENT)
        return NULL;
    const struct declare_node *child = read_node(p, depth + 1);
    if (child == NULL) return NULL;
    parent->height = MAX(parent->height, child->height + 1);
    parent->expanded_bytes += child->expanded_bytes;
    return child;
}

static void read_sequence(struct parser *p, struct declare_node *node, uint32_t depth)
{
    node->type = DECLARE_SEQUENCE;
    for (const struct declare_node *item; (item = read_child(p, node, depth)) != NULL;)
        *DECLARE_ADD(&p->d->arena, node->members) =
            (struct declare_member){VIEW(""), item->place, .value = item};
}

static void read_mapping(struct parser *p, struct declare_node *node, uint32_t depth)
{
    struct arena *arena = &p->d->arena;
    declare_members merged = {0};
    node->type = DECLARE_MAPPING;
    node->has_braces = p->event.data.mapping_start.style == YAML_FLOW_MAPPING_STYLE;
    for (const struct declare_node *key; (key = read_child(p, node, depth)) != NULL;) {
        struct declare_member member = {key->text, key->place, read_child(p, node, depth),
                                        key->is_literal};
        if (member.value == NULL) return;
        if (key->type == DECLARE_INVALID)
            invalidate(node, key->place, key->text);
        else if (key->type > DECLARE_STRING)
            invalidate(node, key->place,
                       key->type == DECLARE_MAPPING ? VIEW(TEMPLATE_HINT)
                                                    : VIEW("a key must be text"));
        else if (key->type == DECLARE_PLAIN && view_is(key->text, "<<"))
            *DECLARE_ADD(arena, merged) = member;
        else
            *DECLARE_ADD(arena, node->members) = member;
    }
    uint32_t own = node->members.count;
    declare_foreach (member, merged)
        merge(p, node, member->value);
    drop_repeated_keys(arena, node, own);
}

/* An anchor is defined at the end of its node, so no node contains itself. */
static void define_anchor(struct parser *p, struct view name, const struct declare_node *node)
{
    struct map_node *earlier = map_find(&p->anchors, name);
    struct anchor *anchor = declare_get(&p->d->arena, sizeof(*anchor));
    *anchor = (struct anchor){.link.key = name, .node = node};
    if (earlier != NULL) map_remove(&p->anchors, earlier);
    if (!map_insert(&p->anchors, &anchor->link)) declare_out_of_memory();
}

static const struct declare_node *read_alias(struct parser *p, uint32_t depth)
{
    struct map_node *found =
        map_find(&p->anchors, view_of_string((const char *)p->event.data.alias.anchor));
    if (found == NULL) {
        declare_fail(
            p->d, place_at(p, p->event.start_mark),
            "no complete anchor precedes this alias; put a value that begins with * in quotes");
        return NULL;
    }
    const struct declare_node *node = container_of(found, struct anchor, link)->node;
    return is_within_limits(p, depth + node->height, node->expanded_bytes) ? node : NULL;
}

static const struct declare_node *read_node(struct parser *p, uint32_t depth)
{
    struct arena *arena = &p->d->arena;
    if (p->event.type == YAML_ALIAS_EVENT) return read_alias(p, depth);
    if (!is_within_limits(p, depth, DECLARE_NODE_BYTES)) return NULL;
    /* The events of all three kinds of node begin with these two members. */
    struct view anchor =
        declare_copy(arena, view_of_string((const char *)p->event.data.scalar.anchor));
    struct view tag = declare_copy(arena, view_of_string((const char *)p->event.data.scalar.tag));
    if (!is_within_limits(p, depth, tag.size)) return NULL;
    struct declare_node *node = declare_get(arena, sizeof(*node));
    *node = (struct declare_node){.expanded_bytes = DECLARE_NODE_BYTES,
                                  .place = place_at(p, p->event.start_mark),
                                  .text = VIEW("")};
    if (p->event.type == YAML_SCALAR_EVENT)
        read_scalar(p, node, tag);
    else if (p->event.type == YAML_SEQUENCE_START_EVENT)
        read_sequence(p, node, depth);
    else
        read_mapping(p, node, depth);
    if (!tag.null && !view_skip(&tag, "tag:yaml.org,2002:"))
        invalidate(node, node->place,
                   VIEW("custom tags are not supported; put a value that begins with ! in quotes"));
    if (!anchor.null) define_anchor(p, anchor, node);
    return declare_is_valid(p->d) ? node : NULL;
}

/* ---- the stream ------------------------------------------------------------------------------ */

/* The value of a \uXXXX escape at this offset, or 0. */
static unsigned long escape_at(struct view text, uint32_t at)
{
    if (at + 6 > text.size || text.data[at] != '\\' || text.data[at + 1] != 'u') return 0;
    return (unsigned long)MAX(hex_number(text.data + at + 2, 4), 0);
}

/* The character at this offset if libyaml would refuse it or take it for a line break, or 0. */
static unsigned special_at(struct view text, uint32_t at)
{
    const uint8_t *c = text.data + at;
    if (c[0] == 0x7f) return c[0];
    if (c[0] == 0xc2 && at + 1 < text.size && c[1] < 0xa0) return c[1];
    if ((c[0] & 0xf0) != 0xe0 || at + 2 >= text.size) return 0;
    unsigned code = (c[0] & 0xfU) << 12 | (c[1] & 0x3fU) << 6 | (c[2] & 0x3fU);
    return code == 0x2028 || code == 0x2029 || code >= 0xfffe ? code : 0;
}

/* Rewrites what libyaml refuses or misreads in JSON: surrogate pairs, tabs around the document, and
 * special characters. */
static struct view adapt_json(struct arena *arena, struct view text)
{
    struct json_tree_error error;
    struct out out;
    text = text_file_without_mark(text);
    if (!out_is_utf8(text) ||
        json_tree_parse(text, JSON_TREE_STRICT, DECLARE_DEPTH_MAX, arena, &error) == NULL)
        return text;
    out_init(&out, arena->mem);
    for (uint32_t at = 0; at < text.size;) {
        unsigned long high = escape_at(text, at) - 0xd800;
        unsigned long low = escape_at(text, at + 6) - 0xdc00;
        uint32_t size = text.data[at] == '\\' ? 2 : 1;
        unsigned special = special_at(text, at);
        if (special != 0) {
            out_format(&out, "\\u%04x", special);
            size = 1U + (special >= 0x80) + (special >= 0x800);
        } else if (high < 0x400 && low < 0x400) {
            out_format(&out, "\\U%08lx", 0x10000 + (high << 10) + low);
            size = 12;
        } else {
            out_view(&out, text.data[at] == '\t' ? VIEW(" ") : view_of(text.data + at, size));
        }
        at += size;
    }
    return declare_take(arena, &out);
}

/* Fails for what libyaml would misread, or take minutes to read. */
static bool check_text(struct parser *p)
{
    struct declare_place place = {p->path, 1};
    bool is_utf8 = out_is_utf8(p->text);
    uint32_t directives = 0;
    for (uint32_t at = 0; at < p->text.size; at++) {
        struct view rest = view_of(p->text.data + at, p->text.size - at);
        uint8_t before = at > 0 ? p->text.data[at - 1] : '\n';
        place.line += rest.data[0] == '\n';
        if (rest.data[0] == '%')
            directives +=
                ((before == '\n' || before == '\r') && declare_has_prefix(rest, VIEW("%TAG"))) ||
                declare_has_prefix(rest, view_of("%\0T\0A\0G", 7)); /* UTF-16 */
        if (directives > DECLARE_TAG_DIRECTIVES_MAX)
            return declare_fail(p->d, place, "there are more than %d %%TAG lines; remove them",
                                DECLARE_TAG_DIRECTIVES_MAX);
        if (rest.data[0] < 0x80 || !is_utf8 || !declare_begins_with_old_break(rest)) continue;
        uint32_t size = rest.data[0] == 0xc2 ? 2 : 3;
        if (size < rest.size && rest.data[size] != '\n' && rest.data[size] != '\r')
            return declare_fail(
                p->d, place,
                "this line has an invisible line separator; remove it, or write it as \\u%04x in double quotes",
                special_at(p->text, at));
    }
    return true;
}

declare_members declare_parse(struct declaration *d, const char *path, struct view text)
{
    declare_members documents = {0};
    if (text.size == 0) return documents;
    struct parser p = {d, path, .text = adapt_json(&d->arena, text)};
    if (!check_text(&p)) return documents;
    if (yaml_parser_initialize(&p.yaml) == 0) declare_out_of_memory();
    yaml_parser_set_input_string(&p.yaml, p.text.data, p.text.size);
    map_init(&p.anchors, d->arena.mem, map_hash(0, text));
    while (advance(&p) && p.event.type != YAML_STREAM_END_EVENT) {
        if (p.event.type != YAML_DOCUMENT_START_EVENT || !advance(&p)) continue;
        const struct declare_node *root = read_node(&p, 0);
        if (root != NULL && root->type != DECLARE_NULL)
            *DECLARE_ADD(&d->arena, documents) =
                (struct declare_member){VIEW(""), root->place, .value = root};
    }
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.yaml);
    map_free(&p.anchors);
    return documents;
}
