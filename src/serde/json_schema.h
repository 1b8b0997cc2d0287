/* json_schema.h - what the files of the JSON Schema validator share. */
#pragma once

#include "serde/schema.h"

enum json_schema_draft {
    DRAFT_4 = 4, /* Or older. */
    DRAFT_6 = 6,
    DRAFT_7 = 7,
    DRAFT_2019 = 2019,
    DRAFT_2020 = 2020,
    DRAFT_UNKNOWN = 9999, /* No "$schema" names one. The keywords of all drafts apply. */
};

/* A document, or a subschema with an "$id" of its own. */
struct json_schema_resource {
    const struct json_schema_resource *next;
    const char *uri; /* Without a fragment; may be relative. */
    const struct json_node *root;
    enum json_schema_draft draft;
    struct json_schema_anchor *anchors;
};

struct json_schema_target {
    const struct json_node *rule; /* NULL: not found. */
    const struct json_schema_resource *resource;
    const char *dynamic_anchor; /* The fragment, if it names a "$dynamicAnchor". */
};

/* The `parsed` of a schema. Validation adds to it. */
struct json_schema {
    const struct serde_schema *schema;
    struct arena *arena;
    const struct json_node *root;
    const struct json_schema_resource *resources;
    size_t name_count;         /* Resources and anchors. */
    bool without_validation;   /* Its own metaschema lacks that vocabulary. */
    struct lh_table *known;    /* A resource by its root, and a target by its reference. */
    struct lh_table *patterns; /* A struct regex, or NULL, by the node of its text. */
};

/* json_schema_reference.c. Work is added to `*steps`. */

/* Finds the resources and anchors. False: out of memory. */
MUST_USE bool json_schema_index(struct json_schema *schema);
/* The resource whose root this is, or NULL. */
const struct json_schema_resource *json_schema_resource_at(const struct json_schema *schema,
                                                           const struct json_node *rule);
struct json_schema_target json_schema_resolve(struct json_schema *schema,
                                              const struct json_schema_resource *base,
                                              const struct json_node *reference,
                                              size_t *steps);
const struct json_node *json_schema_dynamic_anchor(const struct json_schema_resource *resource,
                                                   const char *name,
                                                   size_t *steps);

/* json_schema_value.c. Likewise. */

/* Numbers are equal by value, and members may have any order. */
bool json_schema_equal(const struct json_node *a, const struct json_node *b, size_t *steps);
/* 1, 0, or -ENOMEM. */
int json_schema_has_duplicate(const struct json_node *array, size_t *steps);
/* 1, 0, or -ERANGE if the factor has too many digits. */
int json_schema_is_multiple(const struct json_number *number, const struct json_number *factor);
/* Searches anywhere in a text. NULL: RE2 cannot run it. */
const struct regex *json_schema_pattern(struct json_schema *schema,
                                        const struct json_node *text,
                                        size_t *steps);
