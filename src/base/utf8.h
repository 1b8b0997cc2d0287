/* utf8.h - validating, decoding and encoding UTF-8. */
#pragma once

#include "base/view.h"

/* The code point at `*at`, which goes on behind it. The text is valid UTF-8, as what was decoded
 * from the wire is, and `*at` lies within it; reads nothing outside of it whatever its bytes. O(1).
 */
static inline uint32_t utf8_next(struct view text, uint32_t *at)
{
    uint8_t first = text.data[(*at)++];
    uint32_t more = first >= 0xf0 ? 3 : first >= 0xe0 ? 2 : first >= 0xc0 ? 1 : 0;
    uint32_t value = more == 0 ? first : first & (0x3fu >> more);
    while (more-- > 0 && *at < text.size)
        value = value << 6 | (text.data[(*at)++] & 0x3fu);
    return value;
}

/* The size in bytes of the character at `at`, or 0 if it is not valid (RFC 3629: no surrogates, no
 * overlong forms, nothing above U+10FFFF). `left`, the number of readable bytes, is at least 1. */
static inline uint32_t utf8_size(const uint8_t *at, uint32_t left)
{
    uint8_t lead = at[0];
    if (lead < 0x80) return 1;
    uint32_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
    if (lead < 0xc2 || lead > 0xf4 || size > left) return 0;
    for (uint32_t i = 1; i < size; i++)
        if ((at[i] & 0xc0) != 0x80) return 0;
    if (lead == 0xe0 && at[1] < 0xa0) return 0;
    if (lead == 0xed && at[1] > 0x9f) return 0;
    if (lead == 0xf0 && at[1] < 0x90) return 0;
    if (lead == 0xf4 && at[1] > 0x8f) return 0;
    return size;
}

/* Writes the code point `code`, at most U+10FFFF. Returns the number of bytes, 1 to 4. */
static inline uint32_t utf8_put(uint8_t *out, uint32_t code)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    uint32_t more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    out[0] = (uint8_t)(lead[more] | code >> (6 * more));
    for (uint32_t i = 1; i <= more; i++)
        out[i] = (uint8_t)(0x80 | (code >> (6 * (more - i)) & 0x3f));
    return more + 1;
}

static inline bool utf8_is_valid(struct view text)
{
    for (uint32_t i = 0, size; i < text.size; i += size) {
        size = utf8_size(text.data + i, text.size - i);
        if (size == 0) return false;
    }
    return true;
}

static inline bool utf8_is_ascii(struct view text)
{
    uint8_t all = 0;
    for (uint32_t i = 0; i < text.size; i++)
        all |= text.data[i];
    return all < 0x80;
}
