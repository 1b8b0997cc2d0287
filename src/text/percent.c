/* percent.c - see percent.h. */
#include "text/percent.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"

uint32_t percent_encode_to(char *out, struct view text, const char *keep)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool plain = c > 0 && c < 0x80 && (isalnum(c) || strchr(keep, c) != nullptr);
        size += (uint32_t)snprintf(out + size, 4, plain ? "%c" : "%%%02X", c);
    }
    out[size] = '\0';
    return size;
}

struct view percent_encode(struct arena *arena, struct view text, const char *keep)
{
    char *out = arena_take(arena, 3 * (size_t)text.size + 1);
    return out == nullptr ? VIEW("") : view_of(out, percent_encode_to(out, text, keep));
}

struct view percent_decode_to(void *out, struct view text)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < text.size; i++) {
        int byte = text.data[i] == '%' && i + 2 < text.size ? hex_number(text.data + i + 1, 2) : -1;
        ((uint8_t *)out)[size++] = byte < 0 ? text.data[i] : (uint8_t)byte;
        if (byte >= 0) i += 2;
    }
    return view_of(out, size);
}
