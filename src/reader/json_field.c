/* json_field.c - see json_field.h. */
#include "reader/json_field.h"

#include <string.h>

#include "base/hex.h"
#include "base/utf8.h"
#include "text/json_tree/json_scan.h"

#define DEPTH_MAX        512
#define INDEX_DIGITS_MAX 9

struct walk {
    const struct json_field *field;
    struct arena *scratch;
    const uint8_t *at, *end;
    int depth;
    bool found, unknown;
};

/* Where a value lies: off the path, at its end, or else before `rest`. */
struct place {
    bool on_path;
    struct view rest; /* Null at the end. */
};

static const struct place OFF_PATH = {.rest.null = true};

struct view json_field_unescape(struct arena *arena, struct view text)
{
    char *copy = arena_get(arena, (size_t)text.size + 1);
    if (copy == NULL) return VIEW_NULL;
    struct json_scan in = {memcpy(copy, text.data, text.size), copy + text.size, NULL};
    uint32_t size = 0, code;
    while (in.at < in.end) {
        if (*in.at == '\\' && json_scan_escape(&in, &code))
            size += utf8_put((uint8_t *)copy + size, code);
        else
            copy[size++] = *in.at++;
    }
    return view_of(copy, size);
}

/* ---- paths ----------------------------------------------------------------------------------- */

static struct place after_step(struct view path, uint32_t size)
{
    return (struct place){
        true, size == path.size ? VIEW_NULL : view_of(path.data + size + 1, path.size - size - 1)};
}

/* The size of the path's first step if that is an index, or else 0. */
static uint32_t read_index(struct view path, uint32_t *index)
{
    uint32_t size = 0;
    for (*index = 0; size < path.size && path.data[size] != '.'; size++) {
        if (path.data[size] < '0' || path.data[size] > '9' || size == INDEX_DIGITS_MAX) return 0;
        *index = *index * 10 + (path.data[size] - '0');
    }
    return size;
}

struct view json_field_last_name(struct view path)
{
    uint32_t start = path.size, index;
    while (start > 0 && path.data[start - 1] != '.')
        start--;
    struct view step = view_of(path.data + start, path.size - start);
    return read_index(step, &index) > 0 ? VIEW_EMPTY : step;
}

static struct place place_of_member(struct view path, struct view name)
{
    bool begins = name.size <= path.size &&
                  (name.size == path.size || path.data[name.size] == '.') &&
                  view_equal(name, view_of(path.data, name.size));
    return begins ? after_step(path, name.size) : OFF_PATH;
}

/* ---- the text: each function returns false if it is not JSON ----------------------------------
 */

static bool take(struct walk *w, uint8_t byte)
{
    if (w->at == w->end || *w->at != byte) return false;
    w->at++;
    return true;
}

static void skip_space(struct walk *w)
{
    while (w->at < w->end && *w->at <= ' ' &&
           (*w->at == ' ' || *w->at == '\n' || *w->at == '\t' || *w->at == '\r'))
        w->at++;
}

static bool take_token(struct walk *w, uint8_t byte)
{
    skip_space(w);
    return take(w, byte);
}

/* After the opening quote. The escapes of `out` are undone only if it is needed. */
static bool read_string(struct walk *w, bool needed, struct view *out)
{
    const uint8_t *at = w->at, *end = w->end;
    bool has_escapes = false;
    for (; at < end && *at != '"'; at++) {
        if (LIKELY(*at != '\\')) continue;
        has_escapes = true;
        if (++at == end || (*at == 'u' ? end - at < 5 || hex_number(at + 1, 4) < 0
                                       : *at == 0 || strchr("\"\\/bfnrt", *at) == NULL))
            return false;
    }
    *out = view_of(w->at, (uint32_t)(at - w->at));
    w->at = at;
    if (has_escapes && needed) {
        arena_reset(w->scratch);
        *out = json_field_unescape(w->scratch, *out);
        w->unknown = out->null;
    }
    return !w->unknown && take(w, '"');
}

static bool skip_digits(struct walk *w)
{
    const uint8_t *first = w->at, *at = first;
    while (at < w->end && *at >= '0' && *at <= '9')
        at++;
    w->at = at;
    return at > first;
}

static bool skip_word(struct walk *w, struct view word)
{
    if ((size_t)(w->end - w->at) < word.size || memcmp(w->at, word.data, word.size) != 0)
        return false;
    w->at += word.size;
    return true;
}

static bool skip_scalar(struct walk *w)
{
    bool negative = take(w, '-');
    if (!take(w, '0') && !skip_digits(w))
        return skip_word(w, VIEW("Infinity")) ||
               (!negative && (skip_word(w, VIEW("true")) || skip_word(w, VIEW("false")) ||
                              skip_word(w, VIEW("null")) || skip_word(w, VIEW("NaN"))));
    if (take(w, '.') && !skip_digits(w)) return false;
    if (!take(w, 'e') && !take(w, 'E')) return true;
    if (!take(w, '+')) (void)take(w, '-');
    return skip_digits(w);
}

static bool read_value(struct walk *w, struct place place);

static bool read_object(struct walk *w, struct place place)
{
    bool descends = place.on_path && !place.rest.null;
    struct view name;
    if (take_token(w, '}')) return true;
    do {
        if (!take_token(w, '"') || !read_string(w, descends, &name) || !take_token(w, ':') ||
            !read_value(w, descends ? place_of_member(place.rest, name) : OFF_PATH))
            return false;
    } while (take_token(w, ','));
    return take(w, '}');
}

static bool read_array(struct walk *w, struct place place)
{
    uint32_t wanted, index_size = read_index(place.rest, &wanted), index = 0;
    if (take_token(w, ']')) return true;
    do {
        struct place own = index_size == 0     ? place
                           : index++ == wanted ? after_step(place.rest, index_size)
                                               : OFF_PATH;
        if (!read_value(w, own)) return false;
    } while (take_token(w, ','));
    return take(w, ']');
}

static bool read_value(struct walk *w, struct place place)
{
    const struct json_field *field = w->field;
    bool is_field = place.on_path && place.rest.null;
    struct view text;
    if (is_field && field->accepts == NULL) w->found = true;
    bool is_string = take_token(w, '"');
    if (is_string) {
        if (!read_string(w, is_field, &text)) return false;
    } else if (take(w, '{') || take(w, '[')) {
        w->unknown = ++w->depth > DEPTH_MAX;
        if (w->unknown || !(w->at[-1] == '{' ? read_object(w, place) : read_array(w, place)))
            return false;
        w->depth--;
        return true;
    } else {
        const uint8_t *first = w->at;
        if (!skip_scalar(w)) return false;
        text = view_of(first, (uint32_t)(w->at - first));
    }
    if (is_field && !w->found) w->found = field->accepts(field->context, text, is_string);
    return true;
}

enum json_field_result json_field_find(const struct json_field *field,
                                       struct view json,
                                       struct arena *scratch)
{
    if (json.size == 0) return JSON_FIELD_ABSENT;
    struct walk w = {field, scratch, json.data, .end = json.data + json.size};
    bool valid = read_value(&w, (struct place){true, field->path});
    skip_space(&w);
    if (w.unknown) return JSON_FIELD_UNKNOWN;
    return valid && w.at == w.end && w.found ? JSON_FIELD_FOUND : JSON_FIELD_ABSENT;
}
