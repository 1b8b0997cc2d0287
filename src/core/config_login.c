/* config_login.c - see config_login.h. */
#include "core/config_login.h"

/* The position of `word` in `text`, or the size of `text`. */
static uint32_t position_of(struct view text, struct view word)
{
    for (uint32_t i = 0; i + word.size <= text.size; i++)
        if (memcmp(text.data + i, word.data, word.size) == 0) return i;
    return text.size;
}

static bool contains(struct view text, struct view word)
{
    return position_of(text, word) < text.size;
}

bool config_login_in(struct view name, struct view value)
{
    if (!contains(value, VIEW("@")) || position_of(value, VIEW("file:///")) == 0) return false;
    uint32_t scheme_end = position_of(value, VIEW("://"));
    return contains(name, VIEW(".url")) || contains(name, VIEW(".endpoint")) ||
           contains(view_of(value.data + scheme_end, value.size - scheme_end), VIEW("@"));
}
