/* json_scan.c - see json_scan.h. */
#include "text/json_tree/json_scan.h"

#include "base/utf8.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/hex.h"

#define DEPTH_MAX 1000
#define SPACE     " \t\r\n"

static const char escapes[] = "\"\\/bfnrt", escaped[] = "\"\\/\b\f\n\r\t";

bool json_scan_fail(struct json_scan *scan, const char *error)
{
    if (scan->error == NULL) scan->error = error;
    return false;
}

bool json_scan_take(struct json_scan *scan, char c)
{
    scan->at += strspn(scan->at, SPACE);
    if (scan->at == scan->end || *scan->at != c) return false;
    scan->at++;
    return true;
}

bool json_scan_next(struct json_scan *scan, char close, size_t index)
{
    if (scan->error != NULL || json_scan_take(scan, close)) return false;
    return index == 0 || json_scan_take(scan, ',') ||
           json_scan_fail(scan, close == '}' ? "expected ',' or '}'" : "expected ',' or ']'");
}

/* The code unit of \uXXXX at `at`, or -1. */
static long code_unit(const char *at)
{
    return at[0] == '\\' && at[1] == 'u' ? hex_number(at + 2, 4) : -1;
}

bool json_scan_escape(struct json_scan *scan, uint32_t *code)
{
    const char *letter = memchr(escapes, scan->at[1], sizeof(escapes) - 1);
    long unit = letter != NULL ? escaped[letter - escapes] : code_unit(scan->at);
    if (unit < 0) return json_scan_fail(scan, "invalid escape sequence");
    scan->at += letter != NULL ? 2 : 6;
    long low = unit >= 0xd800 && unit <= 0xdbff ? code_unit(scan->at) : -1;
    if (low >= 0xdc00 && low <= 0xdfff) {
        unit = 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
        scan->at += 6;
    }
    *code = (uint32_t)unit;
    return true;
}

static bool skip_string(struct json_scan *scan)
{
    uint32_t code;
    if (!json_scan_take(scan, '"')) return json_scan_fail(scan, "expected a name in double quotes");
    while (scan->at < scan->end && *scan->at != '"') {
        if (*scan->at != '\\')
            scan->at++;
        else if (!json_scan_escape(scan, &code))
            return false;
    }
    return json_scan_take(scan, '"') || json_scan_fail(scan, "unterminated string");
}

static bool skip_digits(struct json_scan *scan)
{
    size_t count = strspn(scan->at, "0123456789");
    scan->at += count;
    return count > 0 || json_scan_fail(scan, "invalid JSON value");
}

static bool skip_scalar(struct json_scan *scan)
{
    /* Python writes the last three. */
    static const char *const words[] = {"true", "false", "null", "NaN", "Infinity", "-Infinity"};
    if (*scan->at == '"') return skip_string(scan);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (strncmp(scan->at, words[i], strlen(words[i])) != 0) continue;
        scan->at += strlen(words[i]);
        return true;
    }
    scan->at += *scan->at == '-';
    if (!skip_digits(scan)) return false;
    if (*scan->at == '.') {
        scan->at++;
        if (!skip_digits(scan)) return false;
    }
    if (*scan->at != 'e' && *scan->at != 'E') return true;
    scan->at += scan->at[1] == '+' || scan->at[1] == '-' ? 2 : 1;
    return skip_digits(scan);
}

static bool skip_colon(struct json_scan *scan)
{
    return json_scan_take(scan, ':') || json_scan_fail(scan, "expected ':'");
}

static bool skip_value(struct json_scan *scan, int depth)
{
    bool object = json_scan_take(scan, '{');
    if (!object && !json_scan_take(scan, '[')) return skip_scalar(scan);
    if (depth == DEPTH_MAX) return json_scan_fail(scan, "JSON is nested too deeply");
    for (size_t i = 0; json_scan_next(scan, object ? '}' : ']', i); i++) {
        if (object && !(skip_string(scan) && skip_colon(scan))) return false;
        if (!skip_value(scan, depth + 1)) return false;
    }
    return scan->error == NULL;
}

/* Decode the validated string that begins at out->text. */
static bool unescape(struct json_scan *scan, struct json_scan_value *out)
{
    for (struct json_scan in = {.at = out->text + 1}; *in.at != '"';) {
        uint32_t code;
        if (*in.at != '\\')
            out->text[out->size++] = *in.at++;
        else if (json_scan_escape(&in, &code) && (code < 0xd800 || code > 0xdfff))
            out->size += utf8_put((uint8_t *)out->text + out->size, code);
        else
            return json_scan_fail(scan, "unpaired surrogate; use base64 for binary data");
    }
    out->text[out->size] = '\0';
    return true;
}

bool json_scan_value(struct json_scan *scan, struct json_scan_value *out)
{
    scan->at += strspn(scan->at, SPACE);
    *out = (struct json_scan_value){.text = scan->at, .string = *scan->at == '"'};
    if (!skip_value(scan, 0)) return false;
    if (out->string) return unescape(scan, out);
    if (*out->text == 'n') {
        out->text = NULL;
        return true;
    }
    bool quoted = false;
    for (const char *at = out->text; at < scan->at; at++) {
        if (*at == '"') quoted = !quoted;
        if (*at == '\\') out->text[out->size++] = *at++;
        if (quoted || !isspace((uint8_t)*at)) out->text[out->size++] = *at;
    }
    return true;
}

bool json_scan_name(struct json_scan *scan, struct json_scan_value *out)
{
    scan->at += strspn(scan->at, SPACE);
    *out = (struct json_scan_value){.text = scan->at, .string = true};
    return skip_string(scan) && unescape(scan, out) && skip_colon(scan);
}
