/* out.c - see out.h. */
#include "text/out.h"

#include "base/limits.h"
#include "base/utf8.h"
#include "base/uuid.h"
#include "text/out_integer.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define EACH_BYTE(byte) (UINT64_C(0x0101010101010101) * (byte))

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

static size_t room_left(const struct out *out)
{
    return out->failed ? 0 : out->room_bytes - out->size_bytes;
}

__attribute__((noinline)) static bool enlarge(struct out *out, size_t more_bytes)
{
    if (out->failed) return false;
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

/* Adds `more_bytes`, at least one, for the caller to fill. NULL: see `failed`. */
static inline char *extend(struct out *out, size_t more_bytes)
{
    if (UNLIKELY(more_bytes > room_left(out)) && !enlarge(out, more_bytes)) return NULL;
    out->size_bytes += more_bytes;
    return out->text + out->size_bytes - more_bytes;
}

void out_bytes(struct out *out, const void *bytes, size_t size_bytes)
{
    char *at = size_bytes > 0 ? extend(out, size_bytes) : NULL;
    if (at != NULL) memcpy(at, bytes, size_bytes);
}

void out_char(struct out *out, char c)
{
    if (LIKELY(room_left(out) > 0) || enlarge(out, 1)) out->text[out->size_bytes++] = c;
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
    char *at = extend(out, (size_t)size + 1);
    if (at == NULL) return;
    va_start(arguments, format);
    vsnprintf(at, (size_t)size + 1, format, arguments);
    va_end(arguments);
    out->size_bytes--; /* The NUL. */
}

void out_unsigned(struct out *out, uint64_t value)
{
    char text[20];
    size_t at = sizeof(text);
    for (; value >= 100; value /= 100) {
        uint32_t pair = (uint32_t)(value % 100);
        text[--at] = (char)('0' + pair % 10);
        text[--at] = (char)('0' + pair / 10);
    }
    text[--at] = (char)('0' + (uint32_t)value % 10);
    if (value >= 10) text[--at] = (char)('0' + (uint32_t)value / 10);
    out_bytes(out, text + at, sizeof(text) - at);
}

void out_signed(struct out *out, int64_t value)
{
    if (value < 0) out_char(out, '-');
    out_unsigned(out, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

void out_repeat(struct out *out, char c, size_t count)
{
    char *at = count > 0 ? extend(out, count) : NULL;
    if (at != NULL) memset(at, c, count);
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

static uint64_t load_word(const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    return word;
}

/* A word that has each of one to seven bytes, and no others. */
static inline uint64_t load_short(const uint8_t *at, uint32_t size)
{
    uint32_t first, last;
    if (size < sizeof(first)) {
        first = last = (uint32_t)(at[0] * 0x101 | at[size / 2] << 16) | (uint32_t)at[size - 1]
                                                                            << 24;
    } else {
        memcpy(&first, at, sizeof(first));
        memcpy(&last, at + size - sizeof(last), sizeof(last));
    }
    return (uint64_t)last << 32 | first;
}

/* Whether `test` holds for all words of a text that is not empty. The last two may overlap. */
static inline bool all_words(struct view text, bool (*test)(uint64_t word))
{
    if (text.size < sizeof(uint64_t)) return test(load_short(text.data, text.size));
    const uint8_t *last = text.data + text.size - sizeof(uint64_t);
    for (const uint8_t *at = text.data; at < last; at += sizeof(uint64_t))
        if (!test(load_word(at))) return false;
    return test(load_word(last));
}

static inline bool is_ascii(uint64_t word)
{
    return (word & EACH_BYTE(0x80)) == 0;
}

bool out_is_utf8(struct view text)
{
    return text.size == 0 || all_words(text, is_ascii) || utf8_is_valid(text);
}

void out_hex(struct out *out, struct view bytes)
{
    static const char digits[] = "0123456789abcdef";
    char *at = bytes.size > 0 ? extend(out, (size_t)bytes.size * 2) : NULL;
    for (uint32_t i = 0; at != NULL && i < bytes.size; i++) {
        *at++ = digits[bytes.data[i] >> 4];
        *at++ = digits[bytes.data[i] & 15];
    }
}

void out_base64(struct out *out, struct view bytes)
{
    char *at = bytes.size > 0 ? extend(out, ((size_t)bytes.size + 2) / 3 * 4) : NULL;
    for (uint32_t i = 0; at != NULL && i < bytes.size; i += 3) {
        uint32_t left = bytes.size - i;
        uint32_t three = (uint32_t)bytes.data[i] << 16;
        if (left > 1) three |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2) three |= bytes.data[i + 2];
        *at++ = base64_digits[three >> 18];
        *at++ = base64_digits[three >> 12 & 63];
        *at++ = left > 1 ? base64_digits[three >> 6 & 63] : '=';
        *at++ = left > 2 ? base64_digits[three & 63] : '=';
    }
}

void out_uuid(struct out *out, struct uuid uuid)
{
    char text[UUID_BASE64_BYTES];
    uuid_to_base64(uuid, text);
    out_bytes(out, text, sizeof(text));
}

/* ---- escapes --------------------------------------------------------------------------------- */

/* Of a multi-byte character. Terminals act on C1 controls, line separators and bidi overrides. */
static bool acts_on_terminals(uint32_t code)
{
    return code < 0xa0 || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

/* Whether each byte is from 0x20 to 0x7e. A carry comes only from a byte that is not. */
static bool is_printable(uint64_t word)
{
    return (((word - EACH_BYTE(0x20)) | (word + EACH_BYTE(1))) & EACH_BYTE(0x80)) == 0;
}

/* Of printable bytes: whether one is a quote or a backslash. */
static bool has_quotes(uint64_t word)
{
    uint64_t quotes = (word ^ EACH_BYTE('"')) - EACH_BYTE(1);
    uint64_t backslashes = (word ^ EACH_BYTE('\\')) - EACH_BYTE(1);
    return ((quotes | backslashes) & EACH_BYTE(0x80)) != 0;
}

static inline bool needs_no_escape(uint64_t word)
{
    return is_printable(word) && !has_quotes(word);
}

/* JSON inside a string is full of quotes, so they take no branch. */
static char *put_printable(char *at, uint8_t c)
{
    static const uint8_t is_escaped[128] = {['"'] = 1, ['\\'] = 1};
    *at = '\\';
    at += is_escaped[c];
    *at = (char)c;
    return at + 1;
}

/* Writes the printable ASCII at the start of the text, or all but its last few bytes, a word at a
 * time. `*to` has room for twice the text. Returns how much it has read. */
static inline uint32_t put_words(char **to, const uint8_t *from, uint32_t size, bool quotes)
{
    char *at = *to;
    uint32_t i = 0;
    for (uint64_t word; size - i >= sizeof(word); i += sizeof(word)) {
        word = load_word(from + i);
        if (!is_printable(word)) break;
        if (quotes && has_quotes(word)) {
#pragma GCC unroll 8
            for (size_t j = 0; j < sizeof(word); j++)
                at = put_printable(at, (from + i)[j]);
        } else {
            memcpy(at, &word, sizeof(word));
            at += sizeof(word);
        }
    }
    *to = at;
    return i;
}

/* Writes the start of the text, up to a character whose escape is more than a backslash before it,
 * and as far as the buffer has room without growing. Returns how much it has read. */
static inline uint32_t put_run(struct out *out, const uint8_t *from, uint32_t left, bool quotes)
{
    uint32_t size = (uint32_t)MIN((size_t)left, room_left(out) / 2);
    if (size == 0) return 0;
    char *at = out->text + out->size_bytes;
    uint32_t i = put_words(&at, from, size, quotes);
    for (; i < size && from[i] >= 0x20 && from[i] < 0x7f; i++) {
        if (quotes)
            at = put_printable(at, from[i]);
        else
            *at++ = (char)from[i];
    }
    /* Only characters that begin with these two bytes act on terminals. */
    while (i < size && from[i] >= 0x80 && from[i] != 0xc2 && from[i] != 0xe2) {
        uint32_t end = i + utf8_size(from + i, size - i);
        if (end == i) break;
        while (i < end)
            *at++ = (char)from[i++];
    }
    out->size_bytes = (size_t)(at - out->text);
    return i;
}

static void put_ascii(struct out *out, uint8_t c, bool quotes)
{
    char letter = c == '\n' ? 'n' : c == '\r' ? 'r' : c == '\t' ? 't' : (char)c;
    if (letter < 0x20 || letter == 0x7f) {
        out_text(out, "\\u00");
        out_hex(out, view_of(&c, 1));
        return;
    }
    if (c < 0x20 || (quotes && (c == '"' || c == '\\'))) out_char(out, '\\');
    out_char(out, letter);
}

/* Writes any one character, or a byte that begins none. Returns its size. */
static uint32_t put_character(struct out *out, struct view text, const char *invalid, bool quotes)
{
    uint32_t size = utf8_size(text.data, text.size), start = 0;
    uint32_t code = size > 1 ? utf8_next(text, &start) : text.data[0];
    if (size == 1)
        put_ascii(out, text.data[0], quotes);
    else if (size > 1 && acts_on_terminals(code))
        out_format(out, "\\u%04x", code);
    else if (size > 1)
        out_bytes(out, text.data, size);
    else if (invalid != NULL)
        out_text(out, invalid);
    else
        out_format(out, "\\x%02x", code);
    return MAX(size, 1u);
}

/* Invalid UTF-8 is replaced by `invalid`, or by \xNN where that is NULL. */
static void escape(struct out *out, struct view text, const char *invalid, bool quotes)
{
    if (quotes) out_char(out, '"');
    for (uint32_t i = 0, size; i < text.size; i += size) {
        size = put_run(out, text.data + i, text.size - i, quotes);
        if (size == 0)
            size = put_character(out, view_of(text.data + i, text.size - i), invalid, quotes);
    }
    if (quotes) out_char(out, '"');
}

void out_quoted(struct out *out, struct view text)
{
    if (text.size == 0 || !all_words(text, needs_no_escape)) {
        escape(out, text, "\xef\xbf\xbd", true);
        return;
    }
    char *at = extend(out, (size_t)text.size + 2);
    if (at == NULL) return;
    at[0] = at[text.size + 1] = '"';
    memcpy(at + 1, text.data, text.size);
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
