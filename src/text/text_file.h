/* text_file.h - the encodings of the text files that users write.
 *
 * A UTF-8 byte order mark is skipped. UTF-16 is refused, because iconv() needs modules with glibc
 * and another library on macOS. Only libyaml, which decodes it itself, gets such bytes. Line
 * endings and ISO 8859-1 are left to each format's parser.
 *
 * file_read_text() and cli_read_text() apply these rules to a whole file. */
#pragma once

#include <string.h>

#include "base/view.h"

#define TEXT_FILE_PROBLEM "the text is UTF-16 or has NUL bytes; save it as UTF-8"

/* Whether the bytes begin with a byte order mark of UTF-16. */
static inline bool text_file_is_utf16(struct view bytes)
{
    return bytes.size >= 2 &&
           (memcmp(bytes.data, "\xff\xfe", 2) == 0 || memcmp(bytes.data, "\xfe\xff", 2) == 0);
}

/* False: report TEXT_FILE_PROBLEM. */
static inline bool text_file_is_text(struct view bytes)
{
    return bytes.size == 0 || (!text_file_is_utf16(bytes) && !memchr(bytes.data, 0, bytes.size));
}

static inline struct view text_file_without_mark(struct view bytes)
{
    bool marked = bytes.size >= 3 && memcmp(bytes.data, "\xef\xbb\xbf", 3) == 0;
    return marked ? view_of(bytes.data + 3, bytes.size - 3) : bytes;
}
