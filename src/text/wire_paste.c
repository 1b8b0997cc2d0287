/* wire_paste.c - hex, number lists, string literals and base64. See wire_paste.h. */
#include "text/wire_paste.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "text/json.h"

#define HEX_DIGITS     "0123456789abcdefABCDEF"
#define HEX_SEPARATORS " \t\r\n:-\"'"

bool wire_paste_is_text(struct view input)
{
    for (uint32_t i = 0; i < input.size; i++)
        if (input.data[i] < ' ' && !isspace(input.data[i])) return false;
    return input.size > 0 && out_is_utf8(input);
}

/* Read up to `count` digits. -1: there is none. */
static int take_digits(const char **at, int radix, int count)
{
    int value = -1;
    for (; count > 0 && isxdigit((uint8_t)(**at)); count--, (*at)++) {
        int digit = hex_digit(**at);
        if (digit >= radix) break;
        value = MAX(value, 0) * radix + digit;
    }
    return value;
}

static bool read_hex(const char *at, struct out *out)
{
    at += strspn(at, HEX_SEPARATORS);
    if (strncasecmp(at, "0x", 2) == 0 || strncmp(at, "\\x", 2) == 0) at += 2;
    while (*at != '\0') {
        int high = take_digits(&at, 16, 1);
        at += strspn(at, HEX_SEPARATORS);
        int low = take_digits(&at, 16, 1);
        at += strspn(at, HEX_SEPARATORS);
        if (high < 0 || low < 0) return false;
        out_char(out, (char)(high << 4 | low));
    }
    return true;
}

/* The length of a separator, comment or cast in a list; 0: there is none at `at`. */
static size_t list_filler(const char *at)
{
    static const char *const words[] = {"(byte)", "Buffer"};
    if (*at == '#' || strncmp(at, "//", 2) == 0) return strcspn(at, "\n");
    if (strncmp(at, "/*", 2) == 0) {
        const char *end = strstr(at + 2, "*/");
        return end == NULL ? strlen(at) : (size_t)(end + 2 - at);
    }
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strncmp(at, words[i], strlen(words[i])) == 0) return strlen(words[i]);
    return strspn(at, " \t\r\n,;'");
}

/* Numbers of one byte each. If there are brackets, what is outside them is a declaration. */
static bool read_list(const char *at, int radix, struct out *out)
{
    const char *brackets = strstr(at, "Buffer") != NULL ? (strchr(at, '<') != NULL ? "<>" : "[]")
                           : strchr(at, '{') != NULL    ? "{}"
                                                        : "[]";
    bool bare = strchr(at, brackets[0]) == NULL, inside = bare;
    while (*at != '\0') {
        size_t filler = list_filler(at);
        if (filler > 0) {
            at += filler;
        } else if (!inside || (!bare && *at == brackets[1])) {
            inside = *at++ == brackets[0];
        } else {
            char *end = NULL;
            if (radix == 10 && at[0] == '0' && isdigit((uint8_t)at[1])) return false;
            long value =
                strtol(at, &end, strncasecmp(at + (*at == '-'), "0x", 2) == 0 ? 16 : radix);
            if (end == at || value < INT8_MIN || value > UINT8_MAX) return false;
            out_char(out, (char)value);
            at = end;
        }
    }
    return true;
}

/* The byte of the escape sequence after a backslash, or -1. */
static int take_escape(const char **at)
{
    static const char letters[] = "abefnrtv\\'\"?", bytes[] = "\a\b\033\f\n\r\t\v\\'\"?";
    if (**at == '\0' || isdigit((uint8_t)(**at))) return take_digits(at, 8, 3);
    char c = *(*at)++;
    if (c == 'x' || c == 'u') return take_digits(at, 16, c == 'x' ? 2 : 4);
    const char *letter = strchr(letters, c);
    return letter == NULL ? -1 : bytes[letter - letters];
}

/* Adjacent string literals, or the contents of one without its quotes. */
static bool read_literal(const char *at, struct out *out)
{
    if (strchr(at, '\\') == NULL) return false;
    at += strspn(at, " \t\r\n");
    bool bare = *at == '\\';
    char quote = '\0';
    while (*at != '\0') {
        char c = *at++;
        if (!bare && quote == '\0') {
            if (c == '"' || c == '\'') quote = c;
        } else if (c == quote) {
            quote = '\0';
        } else if (c != '\r' && c != '\n') {
            int byte = c == '\\' ? take_escape(&at) : (uint8_t)c;
            if (byte < 0 || byte > UINT8_MAX) return false;
            out_char(out, (char)byte);
        }
    }
    return quote == '\0';
}

static bool read_base64(const char *at, struct out *out)
{
    for (; *at != '\0'; at++)
        if (strchr(" \t\r\n\"'", *at) == NULL) out_char(out, *at);
    int64_t size = json_base64(out->text, out->size_bytes, (uint8_t *)out->text);
    out->size_bytes = (size_t)MAX(size, 0);
    /* Most words are valid base64, but frames and records begin with a small number. */
    return size > 0 && (uint8_t)out->text[0] < 8;
}

static bool is_whole_frames(struct view bytes)
{
    uint64_t at = 0;
    while (at + 4 <= bytes.size && load_be32(bytes.data + at) >= 4)
        at += 4 + (uint64_t)load_be32(bytes.data + at);
    return at == bytes.size;
}

enum notation {
    CHARS_OCTAL,
    CHARS_HEX,
    CHARS_DECIMAL,
    CHARS_PLAIN,
    DUMP_HEX,
    DUMP_OCTAL,
    DUMP_DECIMAL,
    HEX,
    LITERAL,
    LIST_DECIMAL,
    LIST_HEX,
    BASE64
};

static bool read_as(enum notation notation, const char *text, struct out *out)
{
    out_reset(out);
    switch (notation) {
    case CHARS_OCTAL: return wire_paste_characters(text, 8, out);
    case CHARS_HEX: return wire_paste_characters(text, 16, out);
    case CHARS_DECIMAL: return wire_paste_characters(text, 10, out);
    case CHARS_PLAIN: return wire_paste_characters(text, 0, out);
    case DUMP_HEX: return wire_paste_dump(text, 16, WIRE_PASTE_USUAL, out);
    case DUMP_OCTAL: return wire_paste_dump(text, 8, WIRE_PASTE_USUAL, out);
    case DUMP_DECIMAL: return wire_paste_dump(text, 10, WIRE_PASTE_USUAL, out);
    case HEX: return read_hex(text, out);
    case LITERAL: return read_literal(text, out);
    case LIST_DECIMAL: return read_list(text, 10, out);
    case LIST_HEX: return read_list(text, 16, out);
    default: return read_base64(text, out);
    }
}

/* Without an escape, a character dump could be a dump of small numbers. */
static enum notation first_notation(const char *text)
{
    return strstr(text, "  \\0") != NULL ? CHARS_OCTAL : DUMP_HEX;
}

static bool has_frames(const struct out *out)
{
    return !out->failed && out->size_bytes > 0 && is_whole_frames(out_so_far(out));
}

/* Whole frames in the little-endian words of `od -An -x`, which pads an odd size with zero. */
static bool read_words(const char *text, struct out *out)
{
    if (strspn(text + strspn(text, HEX_SEPARATORS), HEX_DIGITS) != 4) return false;
    if (!read_as(HEX, text, out) || out->size_bytes < 8 || out->size_bytes % 2 != 0) return false;
    /* A size such as 0x0202 fits both byte orders. Then od's indentation decides, and that the API
     * key, version and correlation id are small numbers. */
    bool ambiguous = has_frames(out);
    uint32_t unswapped = load_be32(out_so_far(out).data + 4);
    for (size_t i = 0; i < out->size_bytes; i += 2) {
        char high = out->text[i];
        out->text[i] = out->text[i + 1];
        out->text[i + 1] = high;
    }
    if (ambiguous &&
        (text[strspn(text, "\r\n")] != ' ' || load_be32(out_so_far(out).data + 4) >= unswapped))
        return false;
    if (!has_frames(out) && out->text[out->size_bytes - 1] == 0) out->size_bytes--;
    return has_frames(out);
}

/* True only for whole frames, which makes it safe to guess. */
static bool read_frames(const char *text, struct out *out)
{
    static const int radixes[] = {16, 8, 10};
    if (!wire_paste_has_rows(text) && read_words(text, out)) return true;
    for (enum notation n = first_notation(text); n <= BASE64; n++)
        if (read_as(n, text, out) && has_frames(out)) return true;
    out_reset(out);
    if (read_list(text, 8, out) && has_frames(out)) return true; /* od -An -b */
    for (enum wire_paste_cells cells = WIRE_PASTE_SWAPPED; cells <= WIRE_PASTE_DECIMAL; cells++)
        for (size_t i = 0; i < ARRAY_SIZE(radixes); i++) {
            out_reset(out);
            if (wire_paste_dump(text, radixes[i], cells, out) && has_frames(out)) return true;
        }
    return false;
}

/* Frames in quotes or brackets inside an expression: bytes.fromhex('...'), Out[3]: [...]. */
static bool read_enclosed(char *text, struct out *out)
{
    static const char *const pairs[] = {"''", "\"\"", "``", "[]", "()", "<>"};
    enum { OUTSIDE_MAX = 28 }; /* More text could be other frames, which must not be dropped. */
    size_t size = strlen(text);
    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        char *open =
            pairs[i][0] == pairs[i][1] ? strchr(text, pairs[i][0]) : strrchr(text, pairs[i][0]);
        char *close = open == NULL ? NULL : strchr(open + 1, pairs[i][1]);
        if (close == NULL || size - (size_t)(close - open) > OUTSIDE_MAX) continue;
        *close = '\0';
        bool found = read_frames(open + 1, out);
        *close = pairs[i][1];
        if (found) return true;
    }
    return false;
}

static const char *read_any(char *text, struct out *out)
{
    bool rows = wire_paste_has_rows(text);
    bool hex = text[strspn(text, HEX_DIGITS HEX_SEPARATORS)] == '\0';
    enum notation last_fallback = rows ? DUMP_DECIMAL : hex ? HEX : BASE64;

    if (text[strspn(text, " \t\r\n")] == '\0') return NULL;
    if (read_frames(text, out) || read_enclosed(text, out)) return NULL;
    /* Records and truncated frames. */
    for (enum notation n = first_notation(text); n <= last_fallback; n++) {
        bool valid = read_as(n, text, out) && out->size_bytes > 0;
        if (out->failed) return "out of memory";
        if (valid) return NULL;
    }
    if (rows)
        return "the rows of this dump do not match its offsets: a row is missing or not in hex";
    if (hex) return "an odd number of hex digits: the last byte is incomplete";
    if (strstr(text, "\n*\n") != NULL || strstr(text, "\n*\r") != NULL)
        return "a \"*\" hides repeated rows, and there are no offsets to count them; use od -v";
    if (strstr(text, "...") != NULL)
        return "the printout is shortened with \"...\"; print all bytes, for example as hex";
    return "the input is text, but not hex, a hex dump, base64, a byte array or a string literal";
}

/* Drops what a terminal or a web page adds: prompt lines, code fences and no-break spaces. */
static void copy_clean(const char *at, struct out *out)
{
    bool literal = strchr(at, '\\') != NULL; /* There a no-break space is data. */
    for (bool line_start = true; *at != '\0';) {
        if (line_start &&
            (strncmp(at, "$ ", 2) == 0 || strncmp(at, "```", 3) == 0 ||
             strncmp(at, ">>> ", 4) == 0) &&
            at[strcspn(at, "\\\r\n")] != '\\') {
            at += strcspn(at, "\r\n");
        } else if (!literal && strncmp(at, "\xc2\xa0", 2) == 0) {
            out_char(out, ' ');
            at += 2;
        } else {
            line_start = *at == '\n' || *at == '\r';
            out_char(out, *at++);
        }
    }
    out_char(out, '\0');
}

const char *wire_paste(const char *text, struct out *out)
{
    struct out clean;
    if (read_frames(text, out)) return NULL;
    out_reset(out);
    out_init(&clean, out->mem);
    copy_clean(text, &clean);
    const char *error = clean.failed ? "out of memory" : read_any(clean.text, out);
    out_free(&clean);
    return error;
}
