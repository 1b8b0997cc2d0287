/* web_records.h - records to JSON and back, so that the browser needs no codec. */
#pragma once

#include "console/web/web_schemas.h"
#include "record/record.h"

/* Writes an element of an array. Without `schemas` it has every byte and the hash of the key, for a
 * copy. With them it is decoded, and may be truncated. `transaction` may be NULL. */
void web_record_put(struct json_writer *writer,
                    struct web_schemas *schemas,
                    int32_t partition,
                    const struct record *record,
                    const char *transaction);

/* Reads a member that is text, null, or bytes as web_record_put() writes them. Returns NULL, or
 * what is wrong with it. */
MUST_USE const char *web_record_field(struct web_call *call,
                                      struct json_object *object,
                                      const char *name,
                                      struct view *out);
