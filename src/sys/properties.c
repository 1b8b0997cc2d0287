/* properties.c - see properties.h. One pass: lines are found with their continuations, unescaped
 * into the arena, and split at the first separator that is not escaped. */
#include "sys/properties.h"

#include "base/hex.h"
#include "base/utf8.h"
#include "text/text_file.h"

struct scan {
    const uint8_t *at;
    const uint8_t *end;
    uint32_t line; /* Of `at`, from 1. */
    bool latin1;
};

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

static void skip_space(struct scan *in)
{
    while (in->at < in->end && is_space(*in->at))
        in->at++;
}

/* Is there a line end? Then step over it (\n, \r, or \r\n). */
static bool line_end(struct scan *in)
{
    if (in->at == in->end) return true;
    if (*in->at != '\n' && *in->at != '\r') return false;
    if (*in->at == '\r' && in->at + 1 < in->end && in->at[1] == '\n') in->at++;
    in->at++;
    in->line++;
    return true;
}

/* Step over a comment or blank line's rest. */
static void skip_line(struct scan *in)
{
    while (!line_end(in))
        in->at++;
}

/* The UTF-16 unit after "\u", or -1. */
static int32_t hex_unit(struct scan *in)
{
    int32_t unit = in->end - in->at < 4 ? -1 : hex_number(in->at, 4);
    if (unit >= 0) in->at += 4;
    return unit;
}

/* \uXXXX, with its second half if it is a surrogate. At most as many bytes out as came in. */
static bool unescape_unit(struct scan *in, uint8_t **out)
{
    int32_t unit = hex_unit(in);
    if (unit < 0) return false;
    uint32_t c = (uint32_t)unit;
    if (c >= 0xd800 && c < 0xdc00 && in->end - in->at >= 6 && in->at[0] == '\\' &&
        in->at[1] == 'u') {
        struct scan second = {in->at + 2, in->end, in->line, false};
        int32_t low = hex_unit(&second);
        if (low >= 0xdc00 && low < 0xe000) {
            in->at = second.at;
            c = 0x10000 + ((c - 0xd800) << 10) + ((uint32_t)low - 0xdc00);
        }
    }
    if (c == 0) return false;
    if (c >= 0xd800 && c < 0xe000) c = 0xfffd; /* Half a pair alone. */
    *out += utf8_put(*out, c);
    return true;
}

static uint8_t *put_byte(const struct scan *in, uint8_t *out, uint8_t c)
{
    if (in->latin1) return out + utf8_put(out, c);
    *out = c;
    return out + 1;
}

/* What stands behind a backslash, that does not end the line. */
static bool unescape(struct scan *in, uint8_t **out)
{
    uint8_t c = *in->at++;
    switch (c) {
    case 't': *(*out)++ = '\t'; return true;
    case 'n': *(*out)++ = '\n'; return true;
    case 'r': *(*out)++ = '\r'; return true;
    case 'f': *(*out)++ = '\f'; return true;
    case 'u': return unescape_unit(in, out);
    default: *out = put_byte(in, *out, c); return true;
    }
}

/* Read up to the line's end or, in a key, to its separator. `*out` moves on. */
static enum properties_result read_part(struct scan *in, bool key, uint8_t **out)
{
    while (in->at < in->end && *in->at != '\n' && *in->at != '\r') {
        uint8_t c = *in->at;
        if (c == '\0') return PROPERTIES_E_NUL;
        if (key && (c == '=' || c == ':' || is_space(c))) return PROPERTIES_OK;
        in->at++;
        if (c != '\\') {
            *out = put_byte(in, *out, c);
        } else if (line_end(in)) {
            skip_space(in);
        } else if (!unescape(in, out)) {
            return PROPERTIES_E_ESCAPE;
        }
    }
    return PROPERTIES_OK;
}

/* Space, and line ends that a backslash joins. */
static void skip_blank(struct scan *in)
{
    for (;;) {
        skip_space(in);
        if (in->end - in->at < 2 || in->at[0] != '\\') return;
        if (in->at[1] != '\n' && in->at[1] != '\r') return;
        in->at++;
        (void)line_end(in);
    }
}

/* Space, one separator, space; all of them may be missing. */
static void skip_separator(struct scan *in)
{
    skip_blank(in);
    if (in->at < in->end && (*in->at == '=' || *in->at == ':')) {
        in->at++;
        skip_blank(in);
    }
}

static struct property *find(const struct properties *properties, struct view name)
{
    for (uint32_t i = 0; i < properties->count; i++)
        if (view_equal(properties->items[i].name, name)) return &properties->items[i];
    return NULL;
}

const struct property *properties_find(const struct properties *properties, struct view name)
{
    return find(properties, name);
}

static enum properties_result put(struct properties *properties,
                                  struct property property,
                                  struct arena *config)
{
    struct property *old = find(properties, property.name);
    if (old != NULL) {
        property.replaced_line = old->line;
        *old = property;
        return PROPERTIES_OK;
    }
    if (properties->count >= PROPERTIES_MAX) return PROPERTIES_E_TOO_MANY;
    if (properties->count == properties->room) {
        uint32_t room = MAX(16, 2 * properties->room);
        struct property *items = arena_get(config, room * sizeof(*items));
        if (items == NULL) return PROPERTIES_E_NO_MEMORY;
        if (properties->count > 0)
            memcpy(items, properties->items, properties->count * sizeof(*items));
        properties->items = items;
        properties->room = room;
    }
    properties->items[properties->count++] = property;
    return PROPERTIES_OK;
}

/* One logical line that is not blank and no comment. `room` has twice the bytes that are left. */
static enum properties_result read_line(struct scan *in,
                                        uint8_t *room,
                                        struct property *out,
                                        uint8_t **room_end)
{
    uint8_t *at = room;
    out->line = in->line;
    enum properties_result result = read_part(in, true, &at);
    out->name = view_of(room, (uint32_t)(at - room));
    if (result != PROPERTIES_OK) return result;
    *at++ = '\0';
    skip_blank(in);
    out->assigned = in->at < in->end && *in->at == '=';
    skip_separator(in);
    uint8_t *value = at;
    result = read_part(in, false, &at);
    out->value = view_of(value, (uint32_t)(at - value));
    *at++ = '\0';
    *room_end = at;
    return result;
}

static enum properties_result read_property(struct scan *in, uint8_t **room, struct property *out)
{
    struct scan start = *in;
    uint8_t *text = *room;
    enum properties_result result = read_line(in, text, out, room);
    struct view raw = view_of(start.at, (uint32_t)(in->at - start.at));
    if (result != PROPERTIES_OK || utf8_is_ascii(raw)) return result;
    out->raw_utf8 = utf8_is_valid(raw);
    if (out->raw_utf8) return result;
    start.latin1 = true;
    return read_line(&start, text, out, room);
}

enum properties_result properties_parse(struct properties *properties,
                                        struct view text,
                                        struct arena *config,
                                        uint32_t *line)
{
    /* A byte becomes at most two, and the end of a line two NULs. */
    uint8_t *room = arena_get(config, 2 * (size_t)text.size + 2);
    if (room == NULL) return PROPERTIES_E_NO_MEMORY;
    struct scan in = {text.data, text.data + text.size, 1, false};
    while (in.at < in.end) {
        /* At any line, because files get concatenated. */
        struct view rest = text_file_without_mark(view_of(in.at, (uint32_t)(in.end - in.at)));
        bool marked = rest.data != in.at;
        in.at = rest.data;
        skip_space(&in);
        if (line_end(&in)) continue;
        if (*in.at == '#' || *in.at == '!') {
            skip_line(&in);
            continue;
        }
        struct property property = {.after_mark = marked};
        enum properties_result result = read_property(&in, &room, &property);
        *line = property.line;
        if (result == PROPERTIES_OK) result = put(properties, property, config);
        if (result != PROPERTIES_OK) return result;
        (void)line_end(&in);
    }
    return PROPERTIES_OK;
}

enum properties_result properties_set(struct properties *properties,
                                      struct view name,
                                      struct view value,
                                      struct arena *config)
{
    uint8_t *copy = arena_get(config, (size_t)name.size + value.size + 2);
    if (copy == NULL) return PROPERTIES_E_NO_MEMORY;
    if (name.size > 0) memcpy(copy, name.data, name.size);
    if (value.size > 0) memcpy(copy + name.size + 1, value.data, value.size);
    struct property property = {.name = view_of(copy, name.size),
                                .value = view_of(copy + name.size + 1, value.size),
                                .assigned = true};
    return put(properties, property, config);
}
