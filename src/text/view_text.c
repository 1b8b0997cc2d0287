/* view_text.c - see view_text.h. */
#include "text/view_text.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "text/json.h"
#include "text/out.h"

bool view_skip(struct view *rest, const char *prefix)
{
    uint32_t size = (uint32_t)strlen(prefix);
    if (rest->size < size || memcmp(rest->data, prefix, size) != 0) return false;
    *rest = view_of(rest->data + size, rest->size - size);
    return true;
}

struct view view_until(struct view *rest, char separator)
{
    struct view all = *rest;
    const uint8_t *at = all.size > 0 ? memchr(all.data, separator, all.size) : NULL;
    *rest = VIEW_NULL;
    if (at == NULL) return all;
    uint32_t size = (uint32_t)(at - all.data);
    *rest = view_of(at + 1, all.size - size - 1);
    return view_of(all.data, size);
}

bool view_contains(struct view text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

bool view_is_ignoring_case(struct view text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

bool view_in_range(struct view text, uint8_t low, uint8_t high)
{
    for (uint32_t i = 0; i < text.size; i++)
        if (text.data[i] < low || text.data[i] > high) return false;
    return text.size > 0;
}

bool view_is_letters(struct view text)
{
    for (uint32_t i = 0; i < text.size; i++)
        if (!isalpha(text.data[i])) return false;
    return text.size > 0;
}

struct view view_format(struct arena *arena, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    int size = vsnprintf(NULL, 0, format, list);
    va_end(list);
    assert(size >= 0);
    char *text = arena_take(arena, (size_t)size + 1);
    if (text == NULL) return VIEW("");
    va_start(list, format);
    (void)vsnprintf(text, (size_t)size + 1, format, list);
    va_end(list);
    return view_of(text, (uint32_t)size);
}

struct view view_copy(struct arena *arena, struct view bytes)
{
    if (bytes.null) return VIEW_NULL;
    uint8_t *copy = bytes.size > 0 ? arena_get(arena, (size_t)bytes.size + 1) : NULL;
    if (copy == NULL) return VIEW("");
    memcpy(copy, bytes.data, bytes.size);
    return view_of(copy, bytes.size);
}

static struct view encode(struct arena *arena, struct view bytes, bool url)
{
    struct out out;
    out_init(&out, arena->mem);
    out_base64(&out, bytes);
    for (size_t i = 0; url && i < out.size_bytes; i++) {
        if (out.text[i] == '+') out.text[i] = '-';
        if (out.text[i] == '/') out.text[i] = '_';
        if (out.text[i] == '=') out.size_bytes = i;
    }
    if (out.failed) arena->failed = true;
    struct view text = view_copy(arena, view_of(out.text, (uint32_t)out.size_bytes));
    out_free(&out);
    return text;
}

/* Accepts only the one text that encodes the bytes. */
static struct view decode(struct arena *arena, struct view text, bool url)
{
    if (text.size == 0) return view_copy(arena, text);
    uint8_t *out = arena_get(arena, (size_t)text.size + 4);
    int64_t size = out != NULL ? json_base64((const char *)text.data, text.size, out) : -1;
    if (size < 0) return VIEW_NULL;
    struct view bytes = view_of(out, (uint32_t)size);
    return view_equal(encode(arena, bytes, url), text) ? bytes : VIEW_NULL;
}

struct view view_base64(struct arena *arena, struct view bytes)
{
    return encode(arena, bytes, false);
}

struct view view_base64url(struct arena *arena, struct view bytes)
{
    return encode(arena, bytes, true);
}

struct view view_unbase64(struct arena *arena, struct view text)
{
    return decode(arena, text, false);
}

struct view view_unbase64url(struct arena *arena, struct view text)
{
    return decode(arena, text, true);
}
