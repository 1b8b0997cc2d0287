/* audit_line.c - see audit_line.h. */
#include "broker/audit/audit_line.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/utf8.h"
#include "text/percent.h"

#define VALUE_BYTES 256u

void audit_line_format(struct audit_line *line, const char *format, ...)
{
    uint32_t room = AUDIT_LINE_BYTES - line->size_bytes;
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(line->text + line->size_bytes, room, format, arguments);
    va_end(arguments);
    if (size > 0) line->size_bytes += MIN((uint32_t)size, room - 1);
}

/* The size of the first character if it may be logged as it is, else 0. The lead bytes 0xc2 and
 * 0xe2 cover the C1 controls, and Unicode's line separators and direction marks. */
static size_t plain_size(const uint8_t *at, size_t left)
{
    if (*at < 0x80) return *at > ' ' && *at != 0x7f && *at != '%' && *at != '"' && *at != '\\';
    return *at == 0xc2 || *at == 0xe2 ? 0 : utf8_size(at, left);
}

void audit_line_value(struct audit_line *line, struct view value)
{
    char text[VALUE_BYTES + 4];
    size_t size = 0, at = 0;
    while (at < value.size && size < VALUE_BYTES) {
        size_t plain = plain_size(value.data + at, value.size - at);
        memcpy(text + size, value.data + at, plain);
        size += plain > 0 ? plain : percent_encode_to(text + size, view_of(value.data + at, 1), "");
        at += MAX(plain, 1u);
    }
    text[size] = '\0';
    audit_line_format(line, "%s%s", text, at < value.size ? "..." : "");
}

void audit_line_field(struct audit_line *line, const char *name, struct view value)
{
    if (value.null) return;
    audit_line_format(line, " %s=", name);
    audit_line_value(line, value);
}

void audit_line_origin(struct audit_line *line, const struct principal *principal)
{
    audit_line_format(line, "principal=");
    audit_line_value(line, principal->type);
    audit_line_format(line, ":");
    audit_line_value(line, principal->name);
    audit_line_format(line, " host=%s%s", principal->host,
                      principal->token_authenticated ? " login=delegation-token" : "");
}

void audit_line_truncate(struct audit_line *line, uint32_t size_bytes)
{
    assert(size_bytes <= line->size_bytes);
    line->size_bytes = size_bytes;
    line->text[size_bytes] = '\0';
}
