/* rewrite.h - regular expression replacement as in Java, for principal mapping rules.
 *
 * RE2 matches in linear time, which matters because the peer chooses the text. It has no
 * lookaround, possessive quantifiers or backreferences; such patterns do not compile, and neither
 * do those that RE2 would read differently from Java. Thread: any. */
#pragma once

#ifdef __cplusplus
extern "C" {
#endif

#include "base/view.h"

struct rewrite;

/* In `replacement`, $N and ${NAME} are groups and a backslash quotes the next character. A group
 * that does not exist is an error; with `lenient`, as in Kafka's rules for certificates, one such
 * $N stays text. Both views are copied. NULL: `error` has the reason. */
struct rewrite *rewrite_new(struct view pattern,
                            struct view replacement,
                            bool lenient,
                            char *error,
                            size_t size);
struct rewrite *rewrite_free(struct rewrite *rewrite); /* Accepts NULL. Returns NULL. */

/* False: the text has a line break or another character that the pattern treats differently in
 * Java. Such a name must be rejected. */
MUST_USE bool rewrite_supports(const struct rewrite *rewrite, struct view text);

bool rewrite_matches(const struct rewrite *rewrite, struct view text); /* The whole text. */

/* Replaces the first match, or all. `out` is terminated. False: the result does not fit. */
MUST_USE bool rewrite_apply(const struct rewrite *rewrite,
                            struct view text,
                            bool all,
                            char *out,
                            size_t size);

#ifdef __cplusplus
}
#endif
