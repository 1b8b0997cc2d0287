/* data.h - checks that the key or value of a record fits its schema, without converting it.
 *
 * The threads and the stack are those of schemas.h. A checker belongs to one thread at a time. */
#pragma once

#include <stdatomic.h>

#include "schemas/schemas.h"

struct json_node;

struct schemas_data {
    const struct schemas_schema *schema;
    struct view payload; /* Without the schema id and the message indexes. */
    struct view
        indexes;        /* Protobuf: the message indexes, as schemas_index_bytes() delimits them. */
    uint32_t candidate; /* Protobuf: which of the messages that the indexes may mean; from 0. */
    const struct json_node *json; /* JSON Schema: the parsed payload. NULL: it is parsed here. */
};

/* Lets a caller interrupt calls, to repeat them on another thread or to give them up. */
struct schemas_budget {
    uint64_t steps;               /* That are left. A step is some tens of nanoseconds. */
    const atomic_bool *cancelled; /* Not NULL. */
    bool interrupted; /* A call has failed because of either, so its result is no verdict. */
};

/* Each call has these to itself, so a verdict depends only on the payload and its schema. */
struct schemas_checker_limits {
    /* In addition to those for applying each part of the schema to each byte of the payload. The
     * limit stops data that stands for far more than its size, such as 2^60 nulls in Avro. Not 0.
     */
    uint64_t steps;
    size_t memory_bytes; /* Not 0. */
};

struct schemas_checker;

/* NULL: out of memory. */
MUST_USE struct schemas_checker *schemas_checker_new(struct mem *mem,
                                                     struct schemas_checker_limits limits);
/* NULL is allowed. */
void schemas_checker_free(struct schemas_checker *checker);

/* Later calls use this budget, which the checker borrows. NULL, as at first: none. */
void schemas_checker_set_budget(struct schemas_checker *checker, struct schemas_budget *budget);
/* Frees all but the compiled patterns, and returns their size in bytes. 0: it has none. */
size_t schemas_checker_trim(struct schemas_checker *checker);

/* SCHEMAS_OK, or else `error` is set: SCHEMAS_INVALID if the data does not fit, SCHEMAS_TOO_LARGE
 * at a limit, or SCHEMAS_NO_MEMORY. What cannot be decided counts as fitting; `error` then
 * has a warning, and is otherwise empty. */
MUST_USE enum schemas_status schemas_check_data(struct schemas_checker *checker,
                                                const struct schemas_data *data,
                                                struct schemas_error *error);

/* Whether schemas_check_data() applies all of a schema, which must not be relaxed. Results as
 * above; after SCHEMAS_INVALID, `error` names the first part that it skips. */
MUST_USE enum schemas_status schemas_check_enforceable(struct schemas_checker *checker,
                                                       const struct schemas_schema *schema,
                                                       struct schemas_error *error);

/* How many Protobuf messages the data's indexes may mean; see proto_indexes.h. O(schema). */
uint32_t schemas_candidate_count(const struct schemas_data *data);

/* The name that Confluent's subject name strategies use: the full name of an Avro record or of the
 * Protobuf message that the indexes select, or the title of a JSON Schema. It lives as long as the
 * schema. The payload is not read. Results as above; SCHEMAS_INVALID if there is no such name. */
MUST_USE enum schemas_status schemas_record_name(struct schemas_checker *checker,
                                                 const struct schemas_data *data,
                                                 struct view *out,
                                                 struct schemas_error *error);

/* The size of the Protobuf message indexes at the start of `bytes`; 0 if they are malformed.
 * O(1), so an event loop may call it. */
uint32_t schemas_index_bytes(struct view bytes);

enum schemas_type schemas_type_of(const struct schemas_schema *schema);
size_t schemas_memory_bytes(const struct schemas_schema *schema);
