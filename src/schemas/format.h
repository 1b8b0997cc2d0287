/* format.h - what each of the three formats provides to schemas.c and data.c. */
#pragma once

#include "schemas/comparison.h"

struct schemas_schema {
    struct arena arena;
    enum schemas_type type;
    bool relaxed;
    const void *parsed;
};

/* The texts of `input` are in the arena, and valid UTF-8 unless the work is relaxed. Its references
 * have distinct names. */
const void *avro_parse(struct work *work, const struct schemas_input *input);
const void *jsonschema_parse(struct work *work, const struct schemas_input *input);
const void *proto_link(struct work *work, const struct schemas_input *input);

void avro_print(struct work *work, const void *parsed, enum schemas_form form);
void jsonschema_print(struct work *work, const void *parsed, enum schemas_form form);
void proto_print(struct work *work, const void *parsed, enum schemas_form form);

comparison_rule avro_compare, jsonschema_compare, proto_compare;

struct schemas_data;
struct patterns;

/* These fail the work unless the data fits its schema. They may leave a warning in its error. */
void avro_data_check(struct work *work, const struct schemas_data *data);
void jsonschema_data_check(struct work *work,
                           const struct schemas_data *data,
                           struct patterns *patterns);
void proto_data_check(struct work *work, const struct schemas_data *data);
/* The full name of the message that the data's indexes select. */
struct view proto_data_name(struct work *work, const struct schemas_data *data);

/* Fails the work if jsonschema_data_check() would skip a part of the schema. */
void jsonschema_enforceable_check(struct work *work, const void *parsed, struct patterns *patterns);

/* data.c. Fails the work with a problem at `path`, whose names are fields. NULL is the root. */
NORETURN void data_refuse(struct work *work,
                          const struct comparison_path *path,
                          const char *problem);
