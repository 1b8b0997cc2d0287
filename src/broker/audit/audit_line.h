/* audit_line.h - the text of the audit trail: NAME=VALUE fields, separated by spaces.
 *
 * Allocates nothing. Thread: any. */
#pragma once

#include "net/principal.h"
#include "sys/say.h"

/* With the limits of single values, this leaves room for the JSON log format. */
#define AUDIT_LINE_BYTES (SAY_LINE_BYTES - 200u)

/* Starts zeroed. What does not fit is cut off. */
struct audit_line {
    uint32_t size_bytes;
    char text[AUDIT_LINE_BYTES]; /* Ends with NUL. */
};

/* For the program's own text and numbers. */
void audit_line_format(struct audit_line *line, const char *format, ...) PRINTF(2, 3);

/* For a client's text. It is cut after 256 bytes. Every byte that could make it pass for another
 * field or line is percent-encoded. The null view appends nothing. */
void audit_line_value(struct audit_line *line, struct view value);

/* " NAME=VALUE", or nothing for the null view. */
void audit_line_field(struct audit_line *line, const char *name, struct view value);

/* The start of each line: "principal=User:alice host=10.1.2.3". */
void audit_line_origin(struct audit_line *line, const struct principal *principal);

/* Keeps only the first bytes. */
void audit_line_truncate(struct audit_line *line, uint32_t size_bytes);
