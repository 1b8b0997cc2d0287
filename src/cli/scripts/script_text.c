/* script_text.c - a script's memory and the text that it prints. See script.h. */
#include <math.h>
#include <stdlib.h>

#include "cli/scripts/script.h"

#define DOUBLE_DIGITS_MAX 17

void *script_list(struct script *script, size_t count, size_t item_bytes)
{
    void *items = arena_get(&script->arena, MAX(count, 1U) * item_bytes);
    if (items == NULL) exit(cli_fail(script->cli, CLI_FAILED, "out of memory"));
    return items;
}

char *script_vformat(struct script *script, const char *format, va_list arguments)
{
    va_list again;
    va_copy(again, arguments);
    size_t size = (size_t)vsnprintf(NULL, 0, format, again) + 1;
    va_end(again);
    char *text = script_list(script, size, 1);
    (void)vsnprintf(text, size, format, arguments);
    return text;
}

char *script_format(struct script *script, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text = script_vformat(script, format, arguments);
    va_end(arguments);
    return text;
}

char *script_string(struct script *script, struct view text)
{
    return script_format(script, "%.*s", VIEW_ARG(text));
}

/* Whether a terminal would take a part of it for a command. */
static bool has_controls(struct view text)
{
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if ((c < ' ' && c != '\t' && c != '\n') || c == 0x7f ||
            (c == 0xc2 && i + 1 < text.size && text.data[i + 1] < 0xa0))
            return true;
    }
    return !out_is_utf8(text);
}

void script_put(struct script *script, struct view text)
{
    if (script->terminal && has_controls(text))
        out_escaped(script->out, text);
    else
        out_view(script->out, text);
}

const char *script_shown(struct script *script, struct view text)
{
    if (text.null) return "null";
    if (!script->terminal || !has_controls(text)) return script_string(script, text);
    struct out escaped;
    out_init(&escaped, script->cli->mem);
    out_escaped(&escaped, text);
    const char *shown = script_string(script, out_so_far(&escaped));
    out_free(&escaped);
    return shown;
}

void script_put_double(struct script *script, double value)
{
    char text[40];
    if (!isfinite(value)) {
        out_text(script->out, isnan(value) ? "NaN" : value > 0 ? "Infinity" : "-Infinity");
        return;
    }
    int decimals = 0;
    do {
        (void)snprintf(text, sizeof(text), "%.*e", ++decimals, value);
    } while (decimals < DOUBLE_DIGITS_MAX && strtod(text, NULL) != value);
    int size = (int)strcspn(text, "e"), exponent = (int)strtol(text + size + 1, NULL, 10);
    if (text[size - 1] == '0') decimals--;
    if (exponent >= -3 && exponent < 7)
        out_format(script->out, "%.*f", MAX(decimals - exponent, 1), value);
    else
        out_format(script->out, "%.*sE%d", size, text, exponent);
}

int script_width(int least, const char *text)
{
    return MAX(least, (int)strlen(text));
}
