/* avro_type.h - a parsed Avro schema. Named types may form cycles. */
#pragma once

#include <avro/basics.h>

#include "serde/logical.h"
#include "serde/schema.h"

struct avro_member {
    const char *name;             /* Of a field or a symbol. */
    const struct avro_node *type; /* Of a field, a branch, or the items of an array or map. */
    const struct json_node *default_value; /* NULL: none. */
};

struct avro_node {
    avro_type_t type; /* Never AVRO_LINK. */
    const char *name; /* The full name, or else that of the type. */
    struct avro_member *members;
    size_t count;                    /* Of `members`; for AVRO_FIXED, of bytes. */
    int precision, scale;            /* Precision 0: not a decimal. */
    const struct logical_time *time; /* Of an int or long; NULL: none. */
};

/* Whether a union has at most one branch besides null, so that JSON need not name the branch. */
static inline bool avro_is_optional(const struct avro_node *node)
{
    return node->count == 1 || (node->count == 2 && (node->members[0].type->type == AVRO_NULL ||
                                                     node->members[1].type->type == AVRO_NULL));
}

bool serde_avro_decode(const struct serde_job *job);
bool serde_avro_encode(const struct serde_job *job);

/* Confluent's serializers omit the length of `bytes` that are the whole key or value. */
static inline bool avro_has_length(const struct serde_job *job, const struct avro_node *node)
{
    const struct avro_member *root = job->schema->parsed;
    return node->type == AVRO_BYTES && !(job->framed && node == root->type);
}
