/* needle.h - finds where bytes may hold a text, without parsing them.
 *
 * A needle is a part of the text that JSON can spell in only two ways: as it is, or with \u. So
 * bytes that lack both do not have the text, even after their escapes are undone. */
#pragma once

#include "base/view.h"

struct json_number;

struct needle {
    struct view text; /* Borrowed. Empty: it is found everywhere. */
    struct view
        value; /* Not null: `text` ends the name of a JSON member that must have this value. */
    const struct json_number *number; /* Borrowed. Not NULL: any spelling of it is that value. */
    bool ignores_case;
    bool has_non_ascii;
    bool has_ascii[128];
};

/* The longest such part of `text` that has none of the bytes of `excluded`. */
struct needle needle_of(struct view text, bool ignores_case, const char *excluded);

/* For a JSON member with this value, or with an array. Its `text` is empty if the name or the value
 * has more than two spellings, apart from those of `number`, which may be NULL. */
struct needle needle_of_member(struct view name,
                               struct view value,
                               const struct json_number *number);

/* The first position of the needle, or of an escape that may be part of it. `bytes.size`: none. */
uint32_t needle_find(const struct needle *needle, struct view bytes);
