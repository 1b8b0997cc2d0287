/* shell.h - quoting for the commands that messages suggest. */
#pragma once

#include "base/view.h"

#define SHELL_QUOTE_BYTES(text_bytes) (4 * (size_t)(text_bytes) + sizeof("\"$(printf '')\""))

/* Writes the text as one argument for sh, bash and zsh, quoted only if it must be. The result is
 * valid UTF-8, and has no control character except the newlines at the end of the text. No shell
 * can pass a NUL byte. `out` has SHELL_QUOTE_BYTES(text.size) bytes, and is returned. */
const char *shell_quote(char *out, struct view text);
