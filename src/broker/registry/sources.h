/* sources.h - the texts that parsing a stored schema needs, copied out of the registry's image so
 * that it can be parsed without the lock. */
#pragma once

#include "core/registry/registry_image.h"
#include "schemas/schemas.h"

struct registry_problem {
    enum schemas_status status;
    struct schemas_error error;
};

struct registry_sources {
    struct schemas_input input; /* For schemas_parse(), while the problem's status is SCHEMAS_OK. */
    size_t text_bytes;          /* Of the schema and its references. */
    struct arena arena;         /* The caller frees it. */
    struct registry_problem *problem;
};

/* Borrows the content's text and `problem`, whose status it sets. Allocates nothing. */
void registry_sources_init(struct registry_sources *sources,
                           struct mem *mem,
                           const struct registry_content *content,
                           enum schemas_origin origin,
                           struct registry_problem *problem);

/* Copies the direct and indirect references of a schema in `context`, unless there is a problem
 * already. No other thread may change the image meanwhile. */
void registry_sources_collect(struct registry_sources *sources,
                              const struct registry_image *image,
                              struct view context,
                              const struct registry_content *content);
