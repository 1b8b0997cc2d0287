/* percent.h - percent-encoding (RFC 3986). Signatures and object names depend on its exact bytes.
 */
#pragma once

#include "base/arena.h"

/* Encodes all but ASCII letters, digits and the characters of `keep`, with upper-case digits. A NUL
 * byte follows the result. Without memory it is empty, and the arena has failed. */
struct view percent_encode(struct arena *arena, struct view text, const char *keep);

/* The same into `out`, which has room for 3 * text.size + 1 bytes. Returns the size. */
uint32_t percent_encode_to(char *out, struct view text, const char *keep);

/* A '%' without two hexadecimal digits stays as it is, and so does '+'. `out` has room for
 * text.size bytes, and may be the text itself. No NUL is added. */
struct view percent_decode_to(void *out, struct view text);
