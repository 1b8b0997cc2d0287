/* web_schemas.h - decoded keys and values in the response to `fetch`; the README lists the fields.
 */
#pragma once

#include "console/web/web_call.h"
#include "serde/serde.h"

struct web_schemas {
    struct serde *serde; /* NULL: there is no registry. */
    struct view topic;
    int64_t deadline_ms;
    struct out json, texts;
    int32_t ids[64]; /* Of `texts`. */
    uint32_t id_count;
};

/* Sets `serde` if a registry is configured. False: an error was logged. */
MUST_USE bool web_schemas_configure(struct web *web);

void web_schemas_begin(struct web_schemas *schemas, struct web_call *call, struct view topic);

/* Appends members to the JSON object of the key, or of the value if `value` is not NULL. Appends
 * nothing for null. */
void web_schemas_decode(struct web_schemas *schemas,
                        struct view key,
                        const struct view *value,
                        struct out *out);

/* Appends the member "schemas" and frees the rest. */
void web_schemas_end(struct web_schemas *schemas, struct out *out);
