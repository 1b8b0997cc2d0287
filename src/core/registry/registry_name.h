/* registry_name.h - subject names and their contexts.
 *
 * A subject of the default context is stored under its plain name, any other as ":.CONTEXT:NAME".
 * With an empty NAME it stands for the context itself, which has a config and a mode too. */
#pragma once

#include "base/arena.h"

#define REGISTRY_DEFAULT_CONTEXT VIEW(".")
#define REGISTRY_ANY_CONTEXT     VIEW("*")
/* The config and mode that all contexts inherit. */
#define REGISTRY_GLOBAL_SCOPE VIEW(":.__GLOBAL:")

/* Both views point into the subject, or are literals. */
struct registry_name {
    struct view context; /* ".", ".lab", or "*" in a search prefix. */
    struct view local;
};

struct registry_name registry_name_split(struct view subject);

/* The stored spelling, in the arena or `name.local` itself. Null: out of memory. */
struct view registry_name_join(struct arena *arena, struct registry_name name);

/* The subject that a reference or an alias names: relative to `context` unless it has its own. */
struct registry_name registry_name_resolve(struct view context, struct view subject);

bool registry_name_equal(struct registry_name a, struct registry_name b);

/* Whether the subject is in the prefix's context and begins with its local name. */
bool registry_name_has_prefix(struct view subject, struct registry_name prefix);

/* The topic whose ACLs apply to a subject: its local name without "-key" or "-value". */
struct view registry_name_topic(struct view subject);
