/* view_text.h - scanning, building and encoding text that a view holds.
 *
 * Results in an arena are followed by a NUL byte. Without memory they are empty and the arena's
 * `failed` is set, so callers check that once, before they trust a result. Any thread. */
#pragma once

#include "base/arena.h"

/* The arguments of "%.*s". */
#define VIEW_ARG(view) (int)(view).size, (view).size > 0 ? (const char *)(view).data : ""

/* Only for a view that is followed by a NUL byte. NULL for the null view. */
static inline const char *view_string(struct view text)
{
    return (const char *)text.data;
}

/* Removes `prefix` from the start of `*rest`. False: it is not there. */
bool view_skip(struct view *rest, const char *prefix);

/* Removes and returns the text before `separator`. Without one, `*rest` becomes null. */
struct view view_until(struct view *rest, char separator);

bool view_contains(struct view text, const char *part);
bool view_is_ignoring_case(struct view text, const char *word);

/* Whether the text has at least one byte, and only bytes from `low` to `high`. */
bool view_in_range(struct view text, uint8_t low, uint8_t high);
bool view_is_letters(struct view text);

struct view view_format(struct arena *arena, const char *format, ...) PRINTF(2, 3);
struct view view_copy(struct arena *arena, struct view bytes); /* Null stays null. */

/* Standard base64 with padding, or base64url without. Decoding gives null for any other text. */
struct view view_base64(struct arena *arena, struct view bytes);
struct view view_base64url(struct arena *arena, struct view bytes);
struct view view_unbase64(struct arena *arena, struct view text);
struct view view_unbase64url(struct arena *arena, struct view text);
