/* format.h - what each of the three formats provides to schemas.c. */
#pragma once

#include "schemas/comparison.h"

/* The texts of `input` are in the arena, and valid UTF-8 unless the work is relaxed. Its references
 * have distinct names. */
const void *avro_parse(struct work *work, const struct schemas_input *input);
const void *jsonschema_parse(struct work *work, const struct schemas_input *input);
const void *proto_link(struct work *work, const struct schemas_input *input);

void avro_print(struct work *work, const void *parsed, enum schemas_form form);
void jsonschema_print(struct work *work, const void *parsed, enum schemas_form form);
void proto_print(struct work *work, const void *parsed, enum schemas_form form);

comparison_rule avro_compare, jsonschema_compare, proto_compare;
