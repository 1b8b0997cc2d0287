/* out.c - see out.h. */
#include "text/out.h"

#include "base/limits.h"
#include "base/utf8.h"
#include "base/uuid.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static const char base64_digits[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void out_init(struct out *out, struct mem *mem)
{
    *out = (struct out){.mem = mem};
}

void out_free(struct out *out)
{
    out->text = mem_put(out->mem, out->text, out->room_bytes);
    out_init(out, out->mem);
}

void out_reset(struct out *out)
{
    out->size_bytes = 0;
    out->failed = false;
}

struct view out_so_far(const struct out *out)
{
    return view_of(out->text, (uint32_t)out->size_bytes);
}

/* Room for `more_bytes` at the end, or false and `failed`. */
static bool out_grow(struct out *out, size_t more_bytes)
{
    if (out->failed) return false;
    if (more_bytes <= out->room_bytes - out->size_bytes) return true;
    size_t room_bytes = MAX(out->room_bytes, (size_t)256);
    while (room_bytes < out->size_bytes + more_bytes && room_bytes < TEXT_OUT_MAX)
        room_bytes *= 2;
    char *text = NULL;
    if (more_bytes <= TEXT_OUT_MAX && room_bytes >= out->size_bytes + more_bytes)
        text = mem_get(out->mem, room_bytes);
    if (text == NULL) {
        out->failed = true;
        return false;
    }
    if (out->size_bytes > 0) memcpy(text, out->text, out->size_bytes);
    mem_put(out->mem, out->text, out->room_bytes);
    out->text = text;
    out->room_bytes = room_bytes;
    return true;
}

void out_bytes(struct out *out, const void *bytes, size_t size_bytes)
{
    if (size_bytes == 0 || !out_grow(out, size_bytes)) return;
    memcpy(out->text + out->size_bytes, bytes, size_bytes);
    out->size_bytes += size_bytes;
}

void out_char(struct out *out, char c)
{
    out_bytes(out, &c, 1);
}

void out_text(struct out *out, const char *text)
{
    out_bytes(out, text, strlen(text));
}

void out_view(struct out *out, struct view bytes)
{
    out_bytes(out, bytes.data, bytes.size);
}

void out_format(struct out *out, const char *format, ...)
{
    va_list arguments;
    char small[256];

    va_start(arguments, format);
    int size = vsnprintf(small, sizeof(small), format, arguments);
    va_end(arguments);
    assert(size >= 0);
    if ((size_t)size < sizeof(small)) {
        out_bytes(out, small, (size_t)size);
        return;
    }
    if (!out_grow(out, (size_t)size + 1)) return;
    va_start(arguments, format);
    vsnprintf(out->text + out->size_bytes, (size_t)size + 1, format, arguments);
    va_end(arguments);
    out->size_bytes += (size_t)size;
}

void out_repeat(struct out *out, char c, size_t count)
{
    if (count == 0 || !out_grow(out, count)) return;
    memset(out->text + out->size_bytes, c, count);
    out->size_bytes += count;
}

static size_t line_start(const struct out *out)
{
    size_t at = out->size_bytes;
    while (at > 0 && out->text[at - 1] != '\n')
        at--;
    return at;
}

static size_t line_width(const struct out *out)
{
    size_t start = line_start(out);
    return out_width(view_of(out->text + start, (uint32_t)(out->size_bytes - start)));
}

void out_column(struct out *out, size_t column)
{
    size_t width = line_width(out);
    if (width < column) out_repeat(out, ' ', column - width);
}

void out_trim(struct out *out)
{
    while (out->size_bytes > 0 && out->text[out->size_bytes - 1] == ' ')
        out->size_bytes--;
}

void out_wrapped(struct out *out, const char *text, size_t indent, size_t width)
{
    size_t column = line_width(out);
    bool first = true;

    while (*text != '\0') {
        size_t size = strcspn(text, " \n");
        size_t word = out_width(view_of(text, (uint32_t)size));
        if (!first && column + 1 + word > width) {
            out_char(out, '\n');
            out_repeat(out, ' ', indent);
            column = indent;
        } else if (!first) {
            out_char(out, ' ');
            column++;
        }
        out_bytes(out, text, size);
        column += word;
        first = false;
        text += size;
        text += strspn(text, " \n");
    }
}

size_t out_width(struct view text)
{
    size_t width = 0;
    for (uint32_t i = 0; i < text.size; width++)
        i += MAX(utf8_size(text.data + i, text.size - i), 1u);
    return width;
}

bool out_is_utf8(struct view text)
{
    return utf8_is_valid(text);
}

void out_hex(struct out *out, struct view bytes)
{
    static const char digits[] = "0123456789abcdef";
    for (uint32_t i = 0; i < bytes.size; i++) {
        out_char(out, digits[bytes.data[i] >> 4]);
        out_char(out, digits[bytes.data[i] & 15]);
    }
}

void out_base64(struct out *out, struct view bytes)
{
    for (uint32_t i = 0; i < bytes.size; i += 3) {
        uint32_t left = bytes.size - i;
        uint32_t three = (uint32_t)bytes.data[i] << 16;
        if (left > 1) three |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2) three |= bytes.data[i + 2];
        out_char(out, base64_digits[three >> 18]);
        out_char(out, base64_digits[three >> 12 & 63]);
        out_char(out, left > 1 ? base64_digits[three >> 6 & 63] : '=');
        out_char(out, left > 2 ? base64_digits[three & 63] : '=');
    }
}

void out_uuid(struct out *out, struct uuid uuid)
{
    char text[UUID_BASE64_BYTES];
    uuid_to_base64(uuid, text);
    out_bytes(out, text, sizeof(text));
}

static void quoted_char(struct out *out, uint8_t c)
{
    switch (c) {
    case '"': out_text(out, "\\\""); break;
    case '\\': out_text(out, "\\\\"); break;
    case '\n': out_text(out, "\\n"); break;
    case '\r': out_text(out, "\\r"); break;
    case '\t': out_text(out, "\\t"); break;
    default:
        if (c < 0x20 || c == 0x7f) {
            out_format(out, "\\u%04x", c);
        } else {
            out_char(out, (char)c);
        }
    }
}

/* A multi-byte character. Terminals act on C1 controls, line separators and bidi overrides. */
static void wide_char(struct out *out, const uint8_t *at, uint32_t size)
{
    uint32_t start = 0;
    uint32_t code = utf8_next(view_of(at, size), &start);
    if (code < 0xa0 || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069)) {
        out_format(out, "\\u%04x", code);
    } else {
        out_bytes(out, at, size);
    }
}

/* The length of the run of ASCII at the start that needs no escape. */
static uint32_t plain_size(const uint8_t *at, uint32_t left)
{
    uint32_t size = 0;
    while (size < left && at[size] >= 0x20 && at[size] < 0x7f && at[size] != '"' &&
           at[size] != '\\')
        size++;
    return size;
}

/* Invalid UTF-8 is replaced by `invalid`, or by \xNN where that is NULL. */
static void escape(struct out *out, struct view text, const char *invalid, bool quotes)
{
    if (quotes) out_char(out, '"');
    for (uint32_t i = 0; i < text.size;) {
        uint32_t plain = plain_size(text.data + i, text.size - i);
        uint32_t size = plain > 0 ? plain : utf8_size(text.data + i, text.size - i);
        if (plain > 0) {
            out_bytes(out, text.data + i, plain);
        } else if (!quotes && (text.data[i] == '"' || text.data[i] == '\\')) {
            out_char(out, (char)text.data[i]);
        } else if (size == 1) {
            quoted_char(out, text.data[i]);
        } else if (size > 1) {
            wide_char(out, text.data + i, size);
        } else if (invalid != NULL) {
            out_text(out, invalid);
        } else {
            out_format(out, "\\x%02x", text.data[i]);
        }
        i += MAX(size, 1u);
    }
    if (quotes) out_char(out, '"');
}

void out_quoted(struct out *out, struct view text)
{
    escape(out, text, "\xef\xbf\xbd", true);
}

void out_literal(struct out *out, struct view text)
{
    escape(out, text, NULL, true);
}

void out_escaped(struct out *out, struct view text)
{
    escape(out, text, NULL, false);
}

void out_html(struct out *out, struct view text)
{
    for (uint32_t i = 0; i < text.size; i++) {
        switch (text.data[i]) {
        case '&': out_text(out, "&amp;"); break;
        case '<': out_text(out, "&lt;"); break;
        case '>': out_text(out, "&gt;"); break;
        case '"': out_text(out, "&quot;"); break;
        default: out_char(out, (char)text.data[i]);
        }
    }
}

void out_double(struct out *out, double value)
{
    char text[40];

    if (isnan(value) || isinf(value)) {
        out_text(out, isnan(value) ? "\"NaN\"" : value > 0 ? "\"Infinity\"" : "\"-Infinity\"");
        return;
    }
    for (int digits = 1; digits <= 17; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, value);
        if (strtod(text, NULL) == value) break;
    }
    out_text(out, text);
    if (strpbrk(text, ".en") == NULL) out_text(out, ".0");
}
