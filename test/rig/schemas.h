/* schemas.h - short forms of the calls of src/schemas, for its tests. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "schemas/schemas.h"
#include "sys/memory.h"

/* Fails the test unless the text is valid. */
static inline struct schemas_schema *rig_parse(struct mem *mem, struct schemas_input input)
{
    struct schemas_schema *schema = NULL;
    struct schemas_error error;
    if (schemas_parse(mem, &input, &schema, &error) != SCHEMAS_OK)
        fail_msg("%.*s: %s", (int)MIN(input.text.size, 500), (const char *)input.text.data,
                 error.message);
    return schema;
}

/* The caller frees the result. */
static inline char *rig_print(const struct schemas_schema *schema, enum schemas_form form)
{
    struct mem mem;
    struct out out;
    struct schemas_error error;
    memory_init(&mem, 0);
    out_init(&out, &mem);
    if (schemas_print(schema, form, &out, &error) != SCHEMAS_OK) fail_msg("%s", error.message);
    char *text = strndup(out.size_bytes > 0 ? out.text : "", out.size_bytes);
    out_free(&out);
    return text;
}

static inline void rig_prints(const struct schemas_schema *schema,
                              enum schemas_form form,
                              const char *expected)
{
    char *text = rig_print(schema, form);
    assert_string_equal(text, expected);
    free(text);
}

static inline bool rig_same(const struct schemas_schema *a,
                            const struct schemas_schema *b,
                            enum schemas_form form)
{
    struct uuid left, right;
    struct schemas_error error;
    assert_int_equal(schemas_fingerprint(a, form, &left, &error), SCHEMAS_OK);
    assert_int_equal(schemas_fingerprint(b, form, &right, &error), SCHEMAS_OK);
    return uuid_equal(left, right);
}
