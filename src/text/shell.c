/* shell.c - see shell.h. */
#include "text/shell.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

static bool is_plain(uint32_t c)
{
    return c > 0 && c < 0x80 && (isalnum((int)c) || strchr("_-+=.,:/@", (int)c) != nullptr);
}

/* sh has no $'...', so printf writes the bytes that a terminal must not get. A command substitution
 * drops the newlines at its end, so those follow it. */
static void put_printf(char *at, struct view text)
{
    uint32_t size = text.size;
    while (size > 0 && text.data[size - 1] == '\n')
        size--;
    at += snprintf(at, SHELL_QUOTE_BYTES(0), "\"$(printf '");
    for (uint32_t i = 0; i < size; i++) {
        uint8_t c = text.data[i];
        at += snprintf(at, 5, is_plain(c) && c != '-' ? "%c" : "\\%03o", c);
    }
    (void)snprintf(at, text.size - size + 4, "')%.*s\"", (int)(text.size - size), text.data + size);
}

const char *shell_quote(char *out, struct view text)
{
    bool printable = utf8_is_valid(text);
    bool plain = text.size > 0 && text.data[0] != '='; /* zsh expands =NAME to a path. */
    for (uint32_t i = 0; printable && i < text.size;) {
        uint32_t c = utf8_next(text, &i);
        plain = plain && is_plain(c);
        printable = c >= ' ' && (c < 0x7f || c >= 0xa0);
    }
    if (!printable) {
        put_printf(out, text);
        return out;
    }
    char *at = out;
    if (!plain) *at++ = '\'';
    for (uint32_t i = 0; i < text.size; i++)
        at += snprintf(at, 5, text.data[i] == '\'' ? "'\\%c'" : "%c", text.data[i]);
    (void)snprintf(at, 2, "%s", plain ? "" : "'");
    return out;
}
