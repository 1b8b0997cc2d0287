/* broker.c - small helpers that all handlers share. */
#include "broker/broker.h"

#include <stdarg.h>
#include <stdio.h>

void *broker_array(struct request *request, size_t count, size_t size)
{
    if (count == 0 || size > SIZE_MAX / count) return NULL;
    return arena_get(&request->arena, count * size);
}

void *broker_response(struct request *request)
{
    void *response = request_response(request);
    if (response == NULL) request_close(request, "not enough memory for the response");
    return response;
}

void broker_answer(struct request *request, void *response, bool made)
{
    if (made)
        request_reply(request, response);
    else
        request_close(request, "not enough memory for the response");
}

struct view broker_text(struct request *request, const char *format, ...)
{
    char line[512];
    va_list list;
    va_start(list, format);
    int size = vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    if (size < 0) return VIEW_EMPTY;
    return arena_copy(&request->arena,
                      view_of(line, (uint32_t)MIN((size_t)size, sizeof(line) - 1)));
}

void broker_put_label(struct out *out, const char *name, struct view value)
{
    out_format(out, ",%s=\"", name);
    for (uint32_t i = 0; i < value.size; i++) {
        char c = (char)value.data[i];
        if (c == '"' || c == '\\') out_char(out, '\\');
        out_char(out, (uint8_t)c < 0x20 ? '?' : c);
    }
    out_char(out, '"');
}
