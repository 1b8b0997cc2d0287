/* proto_scan.c - see proto_scan.h. */
#include "schemas/proto_scan.h"

#include "base/hex.h"
#include "base/utf8.h"

static int current(const struct proto_scan *s)
{
    return s->at < s->text.size ? s->text.data[s->at] : -1;
}

static bool follows(const struct proto_scan *s, struct view text)
{
    return work_starts(work_slice(s->text, s->at, s->text.size), text);
}

static void advance(struct proto_scan *s)
{
    s->line += current(s) == '\n';
    s->at++;
}

int proto_scan_peek(struct proto_scan *s)
{
    for (;;) {
        int c = current(s);
        if (c == ' ' || (c >= '\t' && c <= '\r')) {
            advance(s);
        } else if (c == '/' && follows(s, VIEW("//"))) {
            while (current(s) >= 0 && current(s) != '\n')
                s->at++;
        } else if (c == '/' && follows(s, VIEW("/*"))) {
            for (s->at += 2; !follows(s, VIEW("*/")); advance(s))
                if (current(s) < 0)
                    work_invalid(s->work, "line %u: a comment does not end", s->line);
            s->at += 2;
        } else {
            return c;
        }
    }
}

void proto_scan_expected(struct proto_scan *s, const char *what)
{
    if (proto_scan_peek(s) < 0)
        work_invalid(s->work, "line %u: expected %s, but the text ends", s->line, what);
    struct view rest = work_slice(s->text, s->at, MIN(s->text.size, s->at + 20));
    rest.size = work_first(rest, '\n');
    work_invalid(s->work, "line %u: expected %s, but found '%.*s'", s->line, what, SHOW(rest));
}

bool proto_scan_take(struct proto_scan *s, char c)
{
    if (proto_scan_peek(s) != c) return false;
    s->at++;
    return true;
}

void proto_scan_expect(struct proto_scan *s, char c)
{
    if (!proto_scan_take(s, c)) proto_scan_expected(s, (char[]){'\'', c, '\'', '\0'});
}

struct view proto_scan_word(struct proto_scan *s)
{
    int c = proto_scan_peek(s);
    uint32_t start = s->at;
    for (; work_is_letter(c) || work_is_digit(c) || c == '.' || c == '-' || c == '+';
         c = current(s))
        s->at++;
    return work_slice(s->text, start, s->at);
}

bool proto_scan_take_word(struct proto_scan *s, const char *word)
{
    if (proto_scan_peek(s) != word[0]) return false;
    uint32_t start = s->at;
    if (view_is(proto_scan_word(s), word)) return true;
    s->at = start;
    return false;
}

struct view proto_scan_spaced_word(struct proto_scan *s)
{
    struct view word = proto_scan_word(s), next = word;
    while (s->work->relaxed && next.size > 0 &&
           (view_is(next, "-") || next.data[next.size - 1] == '.' || proto_scan_peek(s) == '.')) {
        next = proto_scan_word(s);
        word = work_join(s->work, word, "", next);
    }
    return word;
}

struct view proto_scan_path(struct proto_scan *s)
{
    struct view path = proto_scan_spaced_word(s);
    if (proto_is_path(path)) return path;
    s->at -= path.size;
    proto_scan_expected(s, "a name");
}

static uint32_t scan_digits(struct proto_scan *s, int base, int count_max)
{
    uint32_t code = 0, start = s->at;
    for (; count_max > 0 && hex_digit(current(s)) >= 0 && hex_digit(current(s)) < base; count_max--)
        code = code * (uint32_t)base + (uint32_t)hex_digit(s->text.data[s->at++]);
    if (s->at == start) proto_scan_expected(s, "the digits of an escape");
    return code;
}

/* After the backslash. As in Confluent, "\377" is a character and not a byte, and the backslash of
 * any other escape is dropped, even that of \u. A relaxed work reads both as protoc does. */
static uint32_t scan_escape(struct proto_scan *s, uint8_t *out)
{
    static const char names[] = "abfnrtv", codes[] = "\a\b\f\n\r\t\v";
    int c = current(s);
    bool octal = c >= '0' && c <= '7', relaxed = s->work->relaxed;
    if (!octal) advance(s);
    if (octal || c == 'x' || c == 'X') {
        uint32_t code = octal ? scan_digits(s, 8, 3) : scan_digits(s, 16, 2);
        *out = (uint8_t)code;
        return relaxed ? 1 : utf8_put(out, code);
    }
    if (relaxed && (c | 0x20) == 'u' && hex_digit(current(s)) >= 0) {
        uint32_t code = scan_digits(s, 16, c == 'u' ? 4 : 8);
        return utf8_put(out, MIN(code, 0x10ffffu));
    }
    const char *name = c > 0 ? strchr(names, c) : NULL;
    *out = (uint8_t)(name != NULL ? codes[name - names] : c);
    return 1;
}

static bool at_string(struct proto_scan *s)
{
    return proto_scan_peek(s) == '"' || current(s) == '\'';
}

struct view proto_scan_string(struct proto_scan *s)
{
    if (!at_string(s)) proto_scan_expected(s, "a string");
    struct proto_scan ahead = *s;
    while (at_string(&ahead)) {
        int quote = ahead.text.data[ahead.at++];
        for (; current(&ahead) != quote; ahead.at += current(&ahead) == '\\' ? 2 : 1)
            if (current(&ahead) < 0)
                work_invalid(s->work, "line %u: a string does not end", s->line);
        ahead.at++;
    }
    uint8_t *text = work_get(s->work, ahead.at - s->at);
    uint32_t size = 0;
    while (at_string(s)) {
        int quote = s->text.data[s->at++];
        for (int c = current(s); c != quote; c = current(s)) {
            advance(s);
            if (c == '\\')
                size += scan_escape(s, text + size);
            else
                text[size++] = (uint8_t)c;
        }
        s->at++;
    }
    return view_of(text, size);
}

void proto_scan_descend(struct proto_scan *s)
{
    if (++s->depth > SCHEMAS_PROTO_DEPTH_MAX)
        work_too_large(
            s->work, "line %u: nested more than %d levels deep; move declarations to the top level",
            s->line, SCHEMAS_PROTO_DEPTH_MAX);
}

static struct proto_option *scan_option(struct proto_scan *s, char separator);

/* The values of a repeated key become one list. */
static void add_entry(struct work *work,
                      struct proto_option *map,
                      struct work_table **keys,
                      struct proto_option *entry)
{
    void **slot = work_slot(work, keys, entry->name);
    struct proto_option *first = *slot;
    if (first == NULL) {
        *slot = entry;
        work_push(work, &map->items, entry);
        return;
    }
    if (first->kind != PROTO_LIST) {
        struct proto_option *copy = WORK_NEW(work, struct proto_option);
        *copy = *first;
        *first = (struct proto_option){.name = copy->name, .kind = PROTO_LIST};
        work_push(work, &first->items, copy);
    }
    if (entry->kind != PROTO_LIST) {
        work_push(work, &first->items, entry);
        return;
    }
    work_foreach (struct proto_option, item, entry->items)
        work_push(work, &first->items, item);
}

static void scan_value(struct proto_scan *s, struct proto_option *option)
{
    if (at_string(s)) {
        option->kind = PROTO_STRING;
        option->text = proto_scan_string(s);
    } else if (proto_scan_take(s, '{')) {
        struct work_table *keys = NULL;
        option->kind = PROTO_MAP;
        proto_scan_descend(s);
        while (!proto_scan_take(s, '}')) {
            add_entry(s->work, option, &keys, scan_option(s, ':'));
            if (!proto_scan_take(s, ',')) proto_scan_take(s, ';');
        }
        s->depth--;
    } else if (proto_scan_take(s, '[')) {
        option->kind = PROTO_LIST;
        proto_scan_descend(s);
        while (!proto_scan_take(s, ']')) {
            scan_value(s, proto_add_option(s->work, &option->items, VIEW(""), PROTO_WORD));
            if (proto_scan_peek(s) != ']') proto_scan_expect(s, ',');
        }
        s->depth--;
    } else {
        option->kind = PROTO_WORD;
        option->text = proto_scan_word(s);
        if (option->text.size == 0) proto_scan_expected(s, "a value");
    }
}

static void scan_option_name(struct proto_scan *s, struct proto_option *option, char separator)
{
    if (separator == ':' && proto_scan_take(s, '[')) {
        uint32_t start = s->at - 1;
        do
            proto_scan_path(s);
        while (proto_scan_take(s, '/'));
        proto_scan_expect(s, ']');
        option->name = work_slice(s->text, start, s->at);
        return;
    }
    option->custom = separator == '=' && proto_scan_take(s, '(');
    option->name = proto_scan_path(s);
    if (option->custom) proto_scan_expect(s, ')');
}

static struct proto_option *scan_option(struct proto_scan *s, char separator)
{
    struct proto_option *option = WORK_NEW(s->work, struct proto_option), *last = option;
    uint32_t depth = s->depth;
    scan_option_name(s, option, separator);
    while (option->custom && proto_scan_take(s, '.')) {
        proto_scan_descend(s);
        last->kind = PROTO_PATH;
        last = proto_add_option(s->work, &last->items, VIEW(""), PROTO_WORD);
        if (proto_scan_peek(s) == '(') {
            scan_option_name(s, last, separator);
            continue;
        }
        uint32_t start = s->at;
        while (work_is_letter(current(s)) || work_is_digit(current(s)))
            s->at++;
        last->name = work_slice(s->text, start, s->at);
        if (!work_is_identifier(last->name)) proto_scan_expected(s, "a name");
    }
    if (separator == '=' || (proto_scan_peek(s) != '{' && current(s) != '['))
        proto_scan_expect(s, separator);
    scan_value(s, last);
    s->depth = depth;
    return option;
}

/* From the bracket that is next to the one that closes it. */
static void skip_block(struct proto_scan *s)
{
    int open = proto_scan_peek(s), close = open == '{' ? '}' : ']';
    uint32_t depth = 0;
    do {
        int c = proto_scan_peek(s);
        if (c < 0) proto_scan_expect(s, (char)close);
        depth = c == open ? depth + 1 : depth - (c == close);
        if (at_string(s))
            proto_scan_string(s);
        else
            advance(s);
    } while (depth > 0);
}

/* Only simple options and "features" affect the data, so the others may be any text format. */
static struct proto_option *scan_relaxed_option(struct proto_scan *s)
{
    struct proto_option *option =
        proto_add_option(s->work, NULL, proto_scan_spaced_word(s), PROTO_WORD);
    while (proto_scan_take(s, '(') || proto_scan_take(s, ')') || proto_scan_word(s).size > 0)
        option->custom = true;
    if (option->name.size == 0 && !option->custom) proto_scan_expected(s, "a name");
    proto_scan_expect(s, '=');
    bool block = proto_scan_peek(s) == '{' || current(s) == '[';
    if (at_string(s) || (block && !option->custom && view_is(option->name, "features")))
        scan_value(s, option);
    else if (block)
        skip_block(s);
    else if ((option->text = proto_scan_spaced_word(s)).size == 0)
        proto_scan_expected(s, "a value");
    return option;
}

struct proto_option *proto_scan_option(struct proto_scan *s)
{
    return s->work->relaxed ? scan_relaxed_option(s) : scan_option(s, '=');
}
