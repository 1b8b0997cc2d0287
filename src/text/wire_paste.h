/* wire_paste.h - bytes from the text that dump tools and programming languages print. */
#pragma once

#include "text/out.h"

/* Is this text rather than raw bytes? Frames and records have control bytes in their headers. */
bool wire_paste_is_text(struct view input);

/* Decode NUL-terminated `text` into the empty buffer `out`. Where several notations fit, the one
 * that yields whole frames is chosen. A dump of one TCP packet yields its payload, a dump of
 * several a pcap file. Returns NULL, or a static error message. */
MUST_USE const char *wire_paste(const char *text, struct out *out);

enum wire_paste_cells {
    WIRE_PASTE_USUAL,   /* Hex or octal. */
    WIRE_PASTE_SWAPPED, /* xxd -e */
    WIRE_PASTE_BITS,    /* xxd -b */
    WIRE_PASTE_DECIMAL, /* od -tu1, od -td1, hexdump -d */
};

/* The same for dumps with an offset column in this radix only. False: not such a dump. */
MUST_USE bool wire_paste_dump(const char *text,
                              int radix,
                              enum wire_paste_cells cells,
                              struct out *out);

/* The same for `od -c` and `hexdump -c`. Radix 0: there is no offset column. */
MUST_USE bool wire_paste_characters(const char *text, int radix, struct out *out);

/* Does any line look like a row of a dump with an offset column? */
bool wire_paste_has_rows(const char *text);
