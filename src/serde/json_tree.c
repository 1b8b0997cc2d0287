/* json_tree.c - parses JSON into the nodes of json_tree.h. A first pass checks and counts them. */
#include <strings.h>

#include "base/sort.h"
#include "base/utf8.h"
#include "serde/json_scan.h"
#include "serde/schema.h"

#define NODES_MAX ((1u << 28) - 1)

struct parser {
    struct json_scan scan;
    struct json_node *nodes; /* NULL in the first pass, which does not change the text. */
    uint32_t count;
    int depth_left;
    bool relaxed;
};

static const char too_deep[] = "too deep";

static void skip_space(struct parser *p)
{
    for (char **at = &p->scan.at;;) {
        *at += strspn(*at, " \t\r\n");
        if (!p->relaxed || **at != '/') return;
        char *end = (*at)[1] == '*' ? strstr(*at + 2, "*/") : NULL;
        if (end == NULL && (*at)[1] != '/') return;
        *at = end != NULL ? end + 2 : *at + strcspn(*at, "\r\n");
    }
}

static bool take(struct parser *p, char c)
{
    skip_space(p);
    return json_scan_take(&p->scan, c);
}

static bool is_quote(const struct parser *p)
{
    return *p->scan.at == '"' || (p->relaxed && *p->scan.at == '\'');
}

static bool parse_string(struct parser *p, struct json_node *node)
{
    char quote = *p->scan.at++, *text = p->scan.at;
    *node = (struct json_node){.text = text, .kind = JSON_TREE_STRING};
    while (p->scan.at < p->scan.end && *p->scan.at != quote) {
        uint8_t bytes[4] = {(uint8_t)*p->scan.at};
        uint32_t size = 1, code;
        if (bytes[0] != '\\')
            p->scan.at++;
        else if (json_scan_escape(&p->scan, &code))
            size = utf8_put(bytes, code);
        else
            return false;
        if (p->nodes != NULL) memcpy(text + node->size, bytes, size);
        node->size += size;
    }
    if (p->scan.at == p->scan.end) return json_scan_fail(&p->scan, "unterminated string");
    p->scan.at++;
    if (p->nodes != NULL) text[node->size] = '\0';
    return true;
}

static bool parse_word(struct parser *p, struct json_node *node)
{
    static const struct {
        const char *text;
        enum json_tree_kind kind;
    } words[] = {
        {"true",      JSON_TREE_BOOLEAN},
        {"false",     JSON_TREE_BOOLEAN},
        {"null",      JSON_TREE_NULL   },
        {"NaN",       JSON_TREE_NUMBER },
        {"Infinity",  JSON_TREE_NUMBER },
        {"-Infinity", JSON_TREE_NUMBER },
    };
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        size_t size = strlen(words[i].text);
        if ((p->relaxed ? strncasecmp : strncmp)(p->scan.at, words[i].text, size) != 0) continue;
        *node = (struct json_node){words[i].text, (uint32_t)size, 1, words[i].kind};
        p->scan.at += size;
        return true;
    }
    return json_scan_fail(&p->scan, "invalid JSON value");
}

static bool parse_scalar(struct parser *p, struct json_node *node)
{
    struct json_number number;
    const char *text = p->scan.at, *digits = text + (*text == '-');
    if (is_quote(p)) return parse_string(p, node);
    size_t whole = strspn(digits, "0123456789"), size = strspn(text, "0123456789+-.eE");
    if (whole == 0) return parse_word(p, node);
    bool strict = digits[whole] != '.' || strspn(digits + whole + 1, "0123456789") > 0;
    if (!json_number_parse(text, size, &number) || (!strict && !p->relaxed))
        return json_scan_fail(&p->scan, "invalid JSON value");
    if (*digits == '0' && whole > 1 && !p->relaxed)
        return json_scan_fail(&p->scan, "a number has a leading zero");
    *node = (struct json_node){text, (uint32_t)size, 1, JSON_TREE_NUMBER};
    p->scan.at += size;
    return true;
}

static bool parse_value(struct parser *p);

static bool parse_name(struct parser *p)
{
    skip_space(p);
    if (!is_quote(p)) return json_scan_fail(&p->scan, "expected a name in double quotes");
    return parse_value(p) && (take(p, ':') || json_scan_fail(&p->scan, "expected ':'"));
}

static bool parse_container(struct parser *p, struct json_node *node)
{
    bool object = *p->scan.at++ == '{';
    char close = object ? '}' : ']';
    node->kind = object ? JSON_TREE_OBJECT : JSON_TREE_ARRAY;
    if (--p->depth_left < 0) return json_scan_fail(&p->scan, too_deep);
    for (; !take(p, close); node->size++) {
        if (node->size > 0 && !take(p, ','))
            return json_scan_fail(&p->scan, object ? "expected ',' or '}'" : "expected ',' or ']'");
        if (p->relaxed && take(p, close)) break;
        if ((object && !parse_name(p)) || !parse_value(p)) return false;
    }
    p->depth_left++;
    return true;
}

static bool parse_value(struct parser *p)
{
    struct json_node node = {0};
    uint32_t index = p->count++;
    if (index == NODES_MAX) return json_scan_fail(&p->scan, "too many values");
    skip_space(p);
    bool container = *p->scan.at == '{' || *p->scan.at == '[';
    if (!(container ? parse_container(p, &node) : parse_scalar(p, &node))) return false;
    node.span = (p->count - index) & NODES_MAX;
    if (p->nodes != NULL) p->nodes[index] = node;
    return true;
}

static bool report(const struct parser *p, const char *text, struct serde_error *error)
{
    uint32_t line = 1;
    if (!p->relaxed)
        return serde_fail(error, "not JSON: %s (byte %td)", p->scan.error, p->scan.at - text + 1);
    for (; text < p->scan.at; text++)
        line += *text == '\n';
    return serde_fail(error, "line %u is not JSON: %s", line, p->scan.error);
}

const struct json_node *json_tree_parse(struct view text,
                                        enum json_tree_syntax syntax,
                                        struct arena *arena,
                                        struct serde_error *error)
{
    bool relaxed = syntax == JSON_TREE_SCHEMA;
    int depth_max = relaxed ? SERDE_SCHEMA_DEPTH_MAX : SERDE_VALUE_DEPTH_MAX;
    char *copy = arena_get(arena, (size_t)text.size + 1);
    if (copy == NULL || (!relaxed && !utf8_is_valid(text))) {
        serde_fail(error, copy == NULL ? "out of memory" : "not JSON: invalid UTF-8");
        return NULL;
    }
    if (text.size > 0) memcpy(copy, text.data, text.size);
    struct parser start = {
        .scan = {.at = copy, .end = copy + text.size},
          .depth_left = depth_max, .relaxed = relaxed
    };
    struct parser p = start;
    if (parse_value(&p)) skip_space(&p);
    if (p.scan.at != p.scan.end) json_scan_fail(&p.scan, "unexpected text after the value");
    if (p.scan.error == too_deep)
        serde_fail(error, "the JSON is nested more than %d levels deep", depth_max);
    else if (p.scan.error != NULL)
        report(&p, copy, error);
    if (p.scan.error != NULL) return NULL;
    start.nodes = arena_take(arena, p.count * sizeof(*start.nodes));
    if (start.nodes != NULL && parse_value(&start)) return start.nodes;
    serde_fail(error, "out of memory");
    return NULL;
}

int32_t json_tree_as_int(const struct json_node *node)
{
    struct json_number number;
    uint64_t magnitude;
    if (!json_number_of(node, &number)) return 0;
    if (!json_number_magnitude(&number, &magnitude) && number.exponent >= 0) magnitude = INT32_MAX;
    return (int32_t)MIN(magnitude, (uint64_t)INT32_MAX) * (number.negative ? -1 : 1);
}

int32_t json_tree_int(const struct json_node *object, const char *name)
{
    return json_tree_as_int(json_tree_get(object, name));
}

static int compare_names(const void *left, const void *right)
{
    const struct json_node *a = left, *b = right;
    return a->size != b->size ? (a->size < b->size ? -1 : 1) : memcmp(a->text, b->text, a->size);
}

const char *json_tree_repeated_name(const struct json_node *object, struct arena *arena)
{
    size_t count = 0;
    struct json_node *names =
        object->size > 1 ? arena_take(arena, object->size * sizeof(*names)) : NULL;
    if (names == NULL) return NULL;
    JSON_TREE_NAMES (name, object)
        names[count++] = *name;
    sort_items(names, count, sizeof(*names), compare_names);
    for (size_t i = 1; i < count; i++)
        if (compare_names(&names[i - 1], &names[i]) == 0) return names[i].text;
    return NULL;
}
