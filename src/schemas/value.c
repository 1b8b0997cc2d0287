/* value.c - see value.h. */
#include "schemas/value.h"

#include <stdio.h>
#include <strings.h>

#include "base/utf8.h"

struct parser {
    struct work *work;
    struct view text;
    uint32_t at;
    enum value_dialect dialect;
};

static NORETURN void fail(const struct parser *p, const char *problem)
{
    uint32_t line = 1, column = 1;
    for (uint32_t i = 0; i < MIN(p->at, p->text.size); i++) {
        line += p->text.data[i] == '\n';
        column = p->text.data[i] == '\n' ? 1 : column + ((p->text.data[i] & 0xc0) != 0x80);
    }
    work_invalid(p->work, "invalid JSON at line %u, column %u: %s", line, column, problem);
}

/* -1 at the end. */
static int peek(const struct parser *p)
{
    return p->at < p->text.size ? p->text.data[p->at] : -1;
}

static bool take_word(struct parser *p, struct view word)
{
    if (!work_starts(work_slice(p->text, p->at, p->text.size), word)) return false;
    p->at += word.size;
    return true;
}

static void skip_space(struct parser *p)
{
    for (;;) {
        int c = peek(p);
        if (c == ' ' || c == '\t' || c == '\n' || c == '\r') {
            p->at++;
        } else if (c != '/' || p->dialect == VALUE_EXACT) {
            return;
        } else if (take_word(p, VIEW("/*"))) {
            for (; !take_word(p, VIEW("*/")); p->at++)
                if (peek(p) < 0) fail(p, "a comment does not end");
        } else {
            if (!take_word(p, VIEW("//"))) return;
            while (peek(p) >= 0 && peek(p) != '\n' && peek(p) != '\r')
                p->at++;
        }
    }
}

static bool take(struct parser *p, char c)
{
    skip_space(p);
    if (peek(p) != c) return false;
    p->at++;
    return true;
}

static bool take_literal(struct parser *p, struct view word)
{
    if (p->dialect != VALUE_RELAXED) return take_word(p, word);
    bool found =
        p->text.size - p->at >= word.size &&
        strncasecmp((const char *)p->text.data + p->at, (const char *)word.data, word.size) == 0;
    p->at += found ? word.size : 0;
    return found;
}

static bool take_quote(struct parser *p)
{
    return take(p, '"') || (p->dialect == VALUE_RELAXED && take(p, '\''));
}

static uint32_t parse_unit(struct parser *p)
{
    uint32_t unit = 0;
    for (int i = 0; i < 4; i++, p->at++) {
        int digit = work_hex_digit(peek(p));
        if (digit < 0) fail(p, "\\u needs four hexadecimal digits");
        unit = unit << 4 | (uint32_t)digit;
    }
    return unit;
}

/* After the backslash. A lone surrogate becomes '?', as in Java's UTF-8. */
static uint32_t parse_escape(struct parser *p)
{
    static const char names[] = "\"\\/bfnrt", codes[] = "\"\\/\b\f\n\r\t";
    if (!take_word(p, VIEW("u"))) {
        const char *name = peek(p) > 0 ? strchr(names, peek(p)) : NULL;
        if (name == NULL) fail(p, "unknown escape; write a backslash as \\\\");
        p->at++;
        return (uint8_t)codes[name - names];
    }
    uint32_t high = parse_unit(p), after = p->at;
    if (high < 0xd800 || high > 0xdfff) return high;
    uint32_t low = high < 0xdc00 && take_word(p, VIEW("\\u")) ? parse_unit(p) : 0;
    if (low >= 0xdc00 && low <= 0xdfff) return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
    p->at = after;
    return '?';
}

/* After the opening quote. */
static struct view parse_string(struct parser *p)
{
    uint32_t start = p->at;
    bool escaped = false;
    for (int quote = p->text.data[start - 1]; peek(p) != quote; p->at++) {
        if (peek(p) < 0) fail(p, "a string does not end");
        if (peek(p) < 0x20 && p->dialect != VALUE_RELAXED)
            fail(p, "a control character in a string must be escaped");
        escaped |= peek(p) == '\\';
        p->at += peek(p) == '\\';
    }
    uint32_t end = p->at++, size = 0;
    if (!escaped) return work_slice(p->text, start, end);
    uint8_t *text = work_get(p->work, end - start);
    for (p->at = start; p->at < end;) {
        uint8_t c = p->text.data[p->at++];
        if (c == '\\')
            size += utf8_put(text + size, parse_escape(p));
        else
            text[size++] = c;
    }
    p->at = end + 1;
    return view_of(text, size);
}

static void skip_digits(struct parser *p)
{
    if (!work_is_digit(peek(p))) fail(p, "expected a digit");
    while (work_is_digit(peek(p)))
        p->at++;
}

static void parse_number(struct parser *p, struct number *out)
{
    uint32_t start = p->at;
    if (!take_word(p, VIEW("-")) && !work_is_digit(peek(p))) fail(p, "expected a value");
    bool relaxed = p->dialect == VALUE_RELAXED;
    if (relaxed || !take_word(p, VIEW("0"))) skip_digits(p);
    if (take_word(p, VIEW(".")) && (!relaxed || work_is_digit(peek(p)))) skip_digits(p);
    if (take_word(p, VIEW("e")) || take_word(p, VIEW("E"))) {
        p->at += peek(p) == '+' || peek(p) == '-';
        skip_digits(p);
    }
    if (!number_parse(p->work, work_slice(p->text, start, p->at), out)) fail(p, "invalid number");
}

static int key_order(const void *a, const void *b)
{
    return work_text_order(((const struct value *)a)->key, ((const struct value *)b)->key);
}

static void index_members(struct work *work, struct value *object)
{
    struct work_list *items = &object->items, sorted = work_sorted(work, *items, key_order);
    uint32_t count = 0;
    for (uint32_t i = 0; i < sorted.count; i++) {
        struct value *member = sorted.items[i];
        if (count > 0 && key_order(sorted.items[count - 1], member) == 0) {
            const struct value *first = sorted.items[--count];
            items->items[member->index] = NULL;
            member->index = first->index;
            items->items[member->index] = member;
        }
        sorted.items[count++] = member;
    }
    object->sorted = (struct work_list){sorted.items, count, count};
    count = 0;
    for (uint32_t i = 0; i < items->count; i++)
        if (items->items[i] != NULL) items->items[count++] = items->items[i];
    items->count = count;
}

static struct value *parse_value(struct parser *p, uint32_t depth);

static void parse_items(struct parser *p, struct value *parent, uint32_t depth)
{
    bool object = parent->kind == VALUE_OBJECT;
    if (depth > SCHEMAS_DEPTH_MAX)
        work_too_large(p->work,
                       "the JSON is nested more than %d levels deep; define inner types by name",
                       SCHEMAS_DEPTH_MAX);
    if (take(p, object ? '}' : ']')) return;
    do {
        struct view key = VIEW_NULL;
        skip_space(p);
        if (p->dialect == VALUE_RELAXED && peek(p) == (object ? '}' : ']')) break;
        if (object) {
            if (!take_quote(p)) fail(p, "expected a name in double quotes");
            key = parse_string(p);
            if (!take(p, ':')) fail(p, "expected ':'");
        }
        struct value *item = parse_value(p, depth);
        item->key = key;
        item->parent = parent;
        item->index = parent->items.count;
        work_push(p->work, &parent->items, item);
    } while (take(p, ','));
    if (!take(p, object ? '}' : ']'))
        fail(p, object ? "expected ',' or '}'" : "expected ',' or ']'");
    if (object) index_members(p->work, parent);
}

static struct value *parse_value(struct parser *p, uint32_t depth)
{
    struct value *value = WORK_NEW(p->work, struct value);
    skip_space(p);
    uint32_t start = p->at;
    if (take_quote(p)) {
        value->kind = VALUE_STRING;
        value->text = parse_string(p);
    } else if (peek(p) == '{' || peek(p) == '[') {
        value->kind = p->text.data[p->at++] == '{' ? VALUE_OBJECT : VALUE_ARRAY;
        parse_items(p, value, depth + 1);
    } else if (take_literal(p, VIEW("true"))) {
        value->kind = VALUE_TRUE;
    } else if (take_literal(p, VIEW("false"))) {
        value->kind = VALUE_FALSE;
    } else if (p->dialect == VALUE_RELAXED &&
               (take_literal(p, VIEW("NaN")) || take_literal(p, VIEW("Infinity")) ||
                take_literal(p, VIEW("-Infinity")))) {
        value->kind = VALUE_STRING;
        value->text = work_slice(p->text, start, p->at);
    } else if (!take_literal(p, VIEW("null"))) {
        value->kind = VALUE_NUMBER;
        parse_number(p, &value->number);
    }
    value->source = work_slice(p->text, start, p->at);
    return value;
}

struct value *value_parse(struct work *work, struct view text, enum value_dialect dialect)
{
    struct parser p = {.work = work, .text = text, .dialect = dialect};
    struct value *value = parse_value(&p, 0);
    skip_space(&p);
    if (p.at < text.size) fail(&p, "text follows the end of the value");
    return value;
}

struct value *value_find(const struct value *object, struct view key)
{
    if (!value_is(object, VALUE_OBJECT)) return NULL;
    for (uint32_t low = 0, high = object->sorted.count; low < high;) {
        uint32_t middle = (low + high) / 2;
        struct value *member = object->sorted.items[middle];
        int order = work_text_order(key, member->key);
        if (order == 0) return member;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

struct value *value_get(const struct value *object, const char *key)
{
    return value_find(object, view_of_string(key));
}

struct view value_get_text(const struct value *object, const char *key)
{
    const struct value *member = value_get(object, key);
    return value_is(member, VALUE_STRING) ? member->text : VIEW_NULL;
}

int value_order(const void *a, const void *b)
{
    const struct value *x = a, *y = b;
    if (x->kind != y->kind) return (int)x->kind - (int)y->kind;
    if (x->kind == VALUE_NUMBER) return number_order(&x->number, &y->number);
    if (x->kind == VALUE_STRING) return work_text_order(x->text, y->text);
    if (x->items.count != y->items.count) return x->items.count < y->items.count ? -1 : 1;
    bool object = x->kind == VALUE_OBJECT;
    for (uint32_t i = 0; i < x->items.count; i++) {
        const void *left = (object ? x->sorted : x->items).items[i];
        const void *right = (object ? y->sorted : y->items).items[i];
        int order = object ? key_order(left, right) : 0;
        if (order == 0) order = value_order(left, right);
        if (order != 0) return order;
    }
    return 0;
}

const char *value_pointer(struct work *work, const struct value *value)
{
    struct view path = work_copy(work, VIEW(""));
    for (; value->parent != NULL && path.size < 100; value = value->parent) {
        char part[104];
        if (value->parent->kind == VALUE_OBJECT)
            (void)snprintf(part, sizeof(part), "/%.*s", SHOW(value->key));
        else
            (void)snprintf(part, sizeof(part), "/%u", value->index);
        path = work_join(work, VIEW(""), part, path);
    }
    return (const char *)work_join(work, VIEW(""), value->parent != NULL ? "..." : "#", path).data;
}

void value_put_string(struct work *work, struct view text)
{
    static const char codes[] = "\"\\\b\f\n\r\t", names[] = "\"\\bfnrt";
    uint32_t start = 0;
    work_put_text(work, "\"");
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c >= 0x20 && c != '"' && c != '\\') continue;
        const char *code = c != 0 ? strchr(codes, c) : NULL;
        char escape[8];
        if (code != NULL)
            (void)snprintf(escape, sizeof(escape), "\\%c", names[code - codes]);
        else
            (void)snprintf(escape, sizeof(escape), "\\u%04X", c);
        work_put(work, work_slice(text, start, i));
        work_put_text(work, escape);
        start = i + 1;
    }
    work_put(work, work_slice(text, start, text.size));
    work_put_text(work, "\"");
}

void value_put(struct work *work,
               const struct value *value,
               enum value_dialect dialect,
               enum value_keys keys)
{
    static const char *const literals[] = {"null", "false", "true"};
    if (value->kind <= VALUE_TRUE) {
        work_put_text(work, literals[value->kind]);
    } else if (value->kind == VALUE_STRING) {
        value_put_string(work, value->text);
    } else if (value->kind == VALUE_NUMBER) {
        if (dialect == VALUE_AVRO && !value->number.integral)
            number_put_double(work, number_to_double(&value->number));
        else
            number_put_decimal(work, &value->number);
    } else {
        bool object = value->kind == VALUE_OBJECT;
        struct work_list items = object && keys == VALUE_KEYS_SORTED ? value->sorted : value->items;
        work_put_text(work, object ? "{" : "[");
        for (uint32_t i = 0; i < items.count; i++) {
            const struct value *item = items.items[i];
            if (i > 0) work_put_text(work, ",");
            if (object) {
                value_put_string(work, item->key);
                work_put_text(work, ":");
            }
            value_put(work, item, dialect, keys);
        }
        work_put_text(work, object ? "}" : "]");
    }
}
