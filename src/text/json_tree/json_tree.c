/* json_tree.c - parses JSON into the nodes of json_tree.h. A first pass checks and counts them. */
#include "text/json_tree/json_tree.h"

#include <strings.h>

#include "base/sort.h"
#include "base/utf8.h"
#include "text/json_tree/json_number.h"
#include "text/json_tree/json_scan.h"

#define NODES_MAX ((1u << 28) - 1)

struct parser {
    struct json_scan scan;
    struct json_node *nodes; /* NULL in the first pass, which does not change the text. */
    uint32_t count;
    int depth_left;
    enum json_tree_syntax syntax;
    bool relaxed;
};

static void skip_space_and_comments(struct parser *p)
{
    for (char **at = &p->scan.at;;) {
        *at += strspn(*at, " \t\r\n");
        if (**at != '/' || (!p->relaxed && p->syntax != JSON_TREE_COMMENTS)) return;
        char *end =
            (*at)[1] == '*' ? memmem(*at + 2, (size_t)(p->scan.end - *at - 2), "*/", 2) : NULL;
        if (end == NULL && (*at)[1] != '/') return;
        if (end != NULL) *at = end + 2;
        while (end == NULL && *at < p->scan.end && **at != '\r' && **at != '\n')
            ++*at;
    }
}

static inline void skip_space(struct parser *p)
{
    if ((uint8_t)*p->scan.at <= ' ' || *p->scan.at == '/') skip_space_and_comments(p);
}

static inline bool take(struct parser *p, char c)
{
    skip_space(p);
    bool found = *p->scan.at == c; /* A NUL follows the text. */
    p->scan.at += found;
    return found;
}

static bool is_quote(const struct parser *p)
{
    return *p->scan.at == '"' || (p->relaxed && *p->scan.at == '\'');
}

static bool parse_string(struct parser *p, struct json_node *node)
{
    char quote = *p->scan.at++, *text = p->scan.at;
    char *plain_end = text; /* The bytes before the first escape stay where they are. */
    while ((uint8_t)*plain_end >= 0x20 && *plain_end != quote && *plain_end != '\\')
        plain_end++;
    p->scan.at = plain_end;
    *node = (struct json_node){
        .text = text, .size = (uint32_t)(plain_end - text), .kind = JSON_TREE_STRING};
    while (p->scan.at < p->scan.end && *p->scan.at != quote) {
        uint8_t bytes[4] = {(uint8_t)*p->scan.at};
        uint32_t size = 1, code;
        if (bytes[0] < 0x20 && p->syntax < JSON_TREE_VALUE)
            return json_scan_fail(&p->scan, "a control character in a string must be escaped");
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
        if (words[i].kind == JSON_TREE_NUMBER && p->syntax < JSON_TREE_VALUE) break;
        if ((p->relaxed ? strncasecmp : strncmp)(p->scan.at, words[i].text, size) != 0) continue;
        *node = (struct json_node){words[i].text, (uint32_t)size, 1, words[i].kind};
        p->scan.at += size;
        return true;
    }
    return json_scan_fail(&p->scan, "invalid JSON value");
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool parse_scalar(struct parser *p, struct json_node *node)
{
    struct json_number number;
    const char *text = p->scan.at, *digits = text + (*text == '-');
    if (is_quote(p)) return parse_string(p, node);
    if (!is_digit(*digits)) return parse_word(p, node);
    size_t whole = 1;
    while (is_digit(digits[whole]))
        whole++;
    size_t size = (size_t)(digits - text) + whole + strspn(digits + whole, "0123456789+-.eE");
    bool strict = digits[whole] != '.' || is_digit(digits[whole + 1]);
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
    if (--p->depth_left < 0) return json_scan_fail(&p->scan, "it is nested too deeply");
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

static const struct json_node *report(const struct parser *p,
                                      const char *text,
                                      struct json_tree_error *error)
{
    *error = (struct json_tree_error){
        p->scan.error, 0, p->depth_left < 0, (uint32_t)(p->scan.at - text), 1, 1};
    for (; text < p->scan.at; text++) {
        error->line += *text == '\n';
        error->column = *text == '\n' ? 1 : error->column + ((*text & 0xc0) != 0x80);
    }
    return NULL;
}

const struct json_node *json_tree_parse(struct view text,
                                        enum json_tree_syntax syntax,
                                        int depth_max,
                                        struct arena *arena,
                                        struct json_tree_error *error)
{
    char *copy = arena_get(arena, (size_t)text.size + 1);
    *error = (struct json_tree_error){.needed_bytes = (size_t)text.size + 1};
    if (copy == NULL) return NULL;
    if (text.size > 0) memcpy(copy, text.data, text.size);
    struct parser start = {
        .depth_left = depth_max, .syntax = syntax, .relaxed = syntax == JSON_TREE_RELAXED};
    start.scan = (struct json_scan){.at = copy, .end = copy + text.size};
    struct parser p = start;
    if (parse_value(&p)) skip_space(&p);
    if (p.scan.at != p.scan.end) json_scan_fail(&p.scan, "unexpected text after the value");
    if (p.scan.error != NULL) return report(&p, copy, error);
    error->needed_bytes = p.count * sizeof(*start.nodes);
    start.nodes = arena_take(arena, error->needed_bytes);
    return start.nodes != NULL && parse_value(&start) ? start.nodes : NULL;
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
