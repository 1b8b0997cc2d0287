/* avro_type.h - what the Avro encoder and decoder need to know about a type of schemas/avro.h. */
#pragma once

#include "schemas/avro.h"
#include "serde/logical.h"
#include "serde/schema.h"

struct avro_decimal {
    int precision; /* 0: not a decimal. */
    int scale;
};

struct avro_decimal serde_avro_decimal(const struct avro_node *node);
/* Of an int or long. NULL: none. */
const struct logical_time *serde_avro_time(const struct avro_node *node);
bool serde_avro_decode(const struct serde_job *job);
bool serde_avro_encode(const struct serde_job *job);

/* The full name, or else that of the kind. */
static inline const char *avro_name(const struct avro_node *node)
{
    return (const char *)node->name.full.data;
}

static inline const struct avro_node *avro_branch(const struct avro_node *node, size_t index)
{
    return node->members.items[index];
}

/* Whether a union has at most one branch besides null, so that JSON need not name the branch. */
static inline bool avro_is_optional(const struct avro_node *node)
{
    return node->members.count == 1 ||
           (node->members.count == 2 &&
            (avro_branch(node, 0)->kind == AVRO_NULL || avro_branch(node, 1)->kind == AVRO_NULL));
}

/* Confluent's serializers omit the length of `bytes` that are the whole key or value. */
static inline bool avro_has_length(const struct serde_job *job, const struct avro_node *node)
{
    return node->kind == AVRO_BYTES && !(job->framed && node == job->schema->avro);
}
