/* s3_text.h - the text formats of S3 and STS: URLs, times and XML.
 *
 * Without memory, a function that returns a string returns "" and sets arena->failed. */
#pragma once

#include "base/arena.h"

char *s3_format(struct arena *arena, const char *format, ...) PRINTF(2, 3);

/* Percent-encodes all but letters, digits, "-._~" and the characters of `keep`. */
const char *s3_url_encode(struct arena *arena, const char *text, const char *keep);

/* In place; '+' is a space. */
void s3_url_decode(char *text);

/* "2026-01-02T03:04:05.678Z", or with a numeric offset, in milliseconds. 0 if it is malformed. */
int64_t s3_parse_time(const char *text);

/* The value of an environment variable without white space around it; NULL if that is empty. */
const char *s3_environment(struct arena *arena, const char *name);

/* The DNS suffix of Amazon's endpoints in a region. */
const char *s3_amazon_domain(const char *region);
const char *s3_amazon_dual_stack_domain(const char *region); /* For services other than S3. */

/* Removes the white space around a text, in place. */
char *s3_trim(char *text);

/* The CA file that AWS_CA_BUNDLE names, or NULL. */
const char *s3_default_ca_file(struct arena *arena);

/* One element, without namespaces. */
struct s3_element {
    const char *name;
    char *text; /* Empty if it has children. */
    struct s3_element *child, *next;
};

/* The root element, in the arena. NULL: the document is malformed, too deep or has a DTD. */
struct s3_element *s3_xml_parse(struct arena *arena, struct view document);

/* The first child of that name, or NULL; its text, or "". Both accept a NULL parent. */
struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name);
const char *s3_xml_text(const struct s3_element *parent, const char *name);

char *s3_xml_escape(struct arena *arena, const char *text);
