/* schema_text.c - a registered schema as lines of text. See schema.h. */
#include "cli/schema/schema.h"
#include "serde/schema.h"
#include "text/view_text.h"

#define ONE_LINE       (-1) /* In place of a depth. */
#define LINE_NODES_MAX 16

const char *schema_format(const struct json_node *entry)
{
    const char *type = json_tree_text(entry, "schemaType");
    const struct serde_format *format = serde_format_named(type != NULL ? type : "AVRO");
    return format != NULL ? format->name : type;
}

/* Such as an Avro field, which is easier to read and to compare on one line. */
static bool is_short(const struct json_node *node)
{
    if (node->span > LINE_NODES_MAX) return false;
    for (const struct json_node *inner = node + 1; inner < json_tree_after(node); inner++)
        if (inner->kind == JSON_TREE_OBJECT) return false;
    return true;
}

static void break_line(struct out *out, int depth)
{
    out_char(out, '\n');
    out_repeat(out, ' ', 2 * (size_t)depth);
}

/* The parser has limited the depth. */
static void put_node(struct out *out, const struct json_node *node, int depth)
{
    if (node->kind < JSON_TREE_ARRAY) {
        (node->kind == JSON_TREE_STRING ? out_quoted : out_view)(out, json_tree_view(node));
        return;
    }
    bool object = node->kind == JSON_TREE_OBJECT;
    bool broken = depth != ONE_LINE && node->size > 0 && (depth == 0 || !is_short(node));
    out_char(out, object ? '{' : '[');
    for (const struct json_node *at = node + 1; at < json_tree_after(node);
         at = json_tree_after(at)) {
        if (at > node + 1) out_text(out, broken ? "," : ", ");
        if (broken) break_line(out, depth + 1);
        if (object) {
            out_quoted(out, json_tree_view(at++));
            out_text(out, ": ");
        }
        put_node(out, at, broken ? depth + 1 : ONE_LINE);
    }
    if (broken) break_line(out, depth);
    out_char(out, object ? '}' : ']');
}

void schema_put_json(struct out *out, const struct json_node *node)
{
    put_node(out, node, ONE_LINE);
}

/* Keeps tabs and line breaks, so that the output is still a valid schema. */
static void put_source(struct out *out, struct view text)
{
    uint32_t start = 0;
    for (uint32_t i = 0; i < text.size; i++) {
        char c = (char)text.data[i];
        bool crlf = c == '\r' && i + 1 < text.size && text.data[i + 1] == '\n';
        if (c != '\n' && c != '\t' && !crlf) continue;
        out_escaped(out, view_of(text.data + start, i - start));
        if (!crlf) out_char(out, c);
        start = i + 1;
    }
    out_escaped(out, view_of(text.data + start, text.size - start));
    if (text.size == 0 || text.data[text.size - 1] != '\n') out_char(out, '\n');
}

void schema_put_text(struct out *out, const struct json_node *entry, struct arena *arena)
{
    struct serde_error error;
    struct view text = json_tree_view(json_tree_get(entry, "schema"));
    const struct json_node *tree = json_text_parse(text, JSON_TREE_VALUE, arena, &error);
    if (tree == NULL) {
        put_source(out, text);
        return;
    }
    put_node(out, tree, 0);
    out_char(out, '\n');
}

static void put_detail(struct out *out, const char *name, const struct json_node *value)
{
    if (value == NULL || value->kind == JSON_TREE_NULL) return;
    out_format(out, "%s ", name);
    schema_put_json(out, value);
    out_char(out, '\n');
}

void schema_put_details(struct out *out, const struct json_node *entry)
{
    const struct json_node *references = json_tree_get(entry, "references");
    JSON_TREE_ELEMENTS (reference, references)
        put_detail(out, "reference", reference);
    put_detail(out, "metadata", json_tree_get(entry, "metadata"));
    put_detail(out, "rules", json_tree_get(entry, "ruleSet"));
}

/* False: the text does not have this start and end, and is unchanged. */
static bool unwrap(struct view *text, const char *start, const char *end)
{
    struct view rest = *text;
    uint32_t size = (uint32_t)strlen(end);
    if (!view_skip(&rest, start) || rest.size < size ||
        !view_is(view_of(rest.data + rest.size - size, size), end))
        return false;
    *text = view_of(rest.data, rest.size - size);
    return true;
}

/* A message in another form than the built-in registry's is printed as it is. */
static void put_reason(struct out *out, struct view text)
{
    struct view rest = text;
    if (unwrap(&text, "{oldSchemaVersion: ", "}")) {
        out_text(out, "compared with version ");
    } else if (unwrap(&text, "{compatibility: '", "'}")) {
        out_text(out, "compatibility level ");
    } else if (view_skip(&rest, "{errorType:'") && !view_contains(rest, "additionalInfo:")) {
        (void)view_until(&rest, '\'');
        if (!rest.null && unwrap(&rest, ", description:'", "'}")) text = rest;
    }
    out_escaped(out, text);
}

void schema_put_reasons(struct out *out, const struct json_node *messages)
{
    JSON_TREE_ELEMENTS (message, messages) {
        if (message->kind != JSON_TREE_STRING) continue;
        out_text(out, "  ");
        put_reason(out, json_tree_view(message));
        out_char(out, '\n');
    }
}
