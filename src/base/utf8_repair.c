/* utf8_repair.c - turning any bytes into valid UTF-8. */
#include "base/utf8_repair.h"

#include "base/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd"

/* The bytes that one U+FFFD stands for: as many as could start a character or a surrogate. */
static uint32_t invalid_size(const uint8_t *at, uint32_t left)
{
    uint8_t lead = at[0];
    if (lead < 0xe0 || lead > 0xf4 || left < 2) return 1;
    uint8_t low = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
    uint8_t high = lead == 0xf4 ? 0x8f : 0xbf;
    if (at[1] < low || at[1] > high) return 1;
    return left > 2 && (at[2] & 0xc0) == 0x80 ? 3 : 2;
}

struct view utf8_repair(struct arena *arena, struct view text, uint32_t max_bytes)
{
    if (text.size <= max_bytes && utf8_is_valid(text)) return text;
    size_t capacity = MIN((size_t)text.size * (sizeof(REPLACEMENT) - 1), (size_t)max_bytes);
    uint8_t *out = arena_take(arena, capacity);
    if (out == NULL) return VIEW_EMPTY;
    uint32_t used = 0;
    for (uint32_t i = 0; i < text.size;) {
        const uint8_t *at = text.data + i;
        uint32_t size = utf8_size(at, text.size - i);
        struct view character = size > 0 ? view_of(at, size) : VIEW(REPLACEMENT);
        if (used + character.size > capacity) break;
        memcpy(out + used, character.data, character.size);
        used += character.size;
        i += size > 0 ? size : invalid_size(at, text.size - i);
    }
    return view_of(out, used);
}
