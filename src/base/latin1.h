/* latin1.h - turns bytes of unknown encoding, such as a file name, into a protocol string. */
#pragma once

#include "base/arena.h"
#include "base/utf8.h"

/* Returns `bytes` if they are UTF-8 or null. Otherwise reads them as ISO 8859-1 and returns UTF-8
 * in `arena`; empty if that fails. */
static inline struct view latin1_unless_utf8(struct arena *arena, struct view bytes)
{
    if (utf8_is_valid(bytes)) return bytes;
    uint8_t *text = arena_get(arena, 2 * (size_t)bytes.size);
    if (text == NULL) return VIEW_EMPTY;
    uint32_t size = 0;
    for (uint32_t i = 0; i < bytes.size; i++)
        size += utf8_put(text + size, bytes.data[i]);
    return view_of(text, size);
}
