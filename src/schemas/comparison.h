/* comparison.h - what the three compatibility checks share: recursion, paths and reasons. */
#pragma once

#include "schemas/work.h"

struct comparison_path {
    const struct comparison_path *parent;
    struct view name;
};

/* The compiled patterns of JSON Schemas. Starts zeroed, except for the arena. */
struct schemas_patterns {
    struct arena *arena; /* For the table and the list. */
    struct work_table *by_text;
    struct work_list regexes;
};

struct comparison {
    struct work *work;
    const struct schemas_change *change;
    const char *reader, *writer; /* "new" and "old", or the reverse. */
    const char *separator;       /* Of a path's names. */
    const struct comparison_path *path;
    struct schemas_reasons *reasons;
    uint32_t trials; /* While it is positive, failures are not reported. */
    struct work_table *pairs;
    struct work_list proven;          /* The pairs found compatible, in order. */
    struct schemas_patterns patterns; /* The caller of work_run() frees them. */
};

/* Can `reader` read all data of `writer`? False comes with a reason, except in a trial. */
typedef bool comparison_rule(struct comparison *c, const void *reader, const void *writer);

/* Applies the rule once per pair. A pair that is met inside itself counts as compatible. */
bool comparison_pair(struct comparison *c,
                     comparison_rule *rule,
                     const void *reader,
                     const void *writer);
/* Applies the rule with `name` added to the path. */
bool comparison_at(struct comparison *c,
                   struct view name,
                   comparison_rule *rule,
                   const void *reader,
                   const void *writer);
/* Applies the rule without reporting. */
bool comparison_try(struct comparison *c,
                    comparison_rule *rule,
                    const void *reader,
                    const void *writer);
/* Adds a reason at the current path, and returns false. */
bool comparison_refuse(struct comparison *c, const char *code, const char *format, ...)
    PRINTF(3, 4);

/* After a failure: would a further reason be reported? */
static inline bool comparison_wants_more(const struct comparison *c)
{
    return c->trials == 0 && c->reasons->count < SCHEMAS_REASONS_MAX;
}

/* Picks the wording for the direction. */
static inline const char *comparison_either(const struct comparison *c,
                                            const char *backward,
                                            const char *forward)
{
    return c->change->direction == SCHEMAS_BACKWARD ? backward : forward;
}
