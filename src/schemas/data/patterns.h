/* patterns.h - a checker's compiled regular expressions, in ECMAScript's syntax.
 *
 * Their cost is charged only to the work's budget, so it never decides a verdict. */
#pragma once

#include "schemas/jsonschema.h"

/* Starts zeroed, with an initialized arena. It refers to no schema. */
struct patterns {
    struct arena arena;
    struct work_table *by_text;
    struct work_list regexes;
    size_t regex_bytes; /* The most that RE2 keeps for them. No `struct mem` counts it. */
};

/* Undecided: RE2 lacks a feature that the pattern uses, or finds it too large. */
enum jsonschema_match patterns_search(struct work *work,
                                      struct patterns *patterns,
                                      struct view pattern,
                                      struct view text);

/* Frees all their memory. They may be used again. */
void patterns_clear(struct patterns *patterns);
