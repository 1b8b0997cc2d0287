/* json_field.h - looks for a field in JSON, in one pass and without a copy.
 *
 * It accepts the syntax of JSON_TREE_VALUE. Building that tree takes several times as long, which
 * counts if many records match. */
#pragma once

#include "base/arena.h"

struct json_field {
    /* Names and indexes with dots between them. A name may itself have dots. Without an index, any
     * element of an array counts. */
    struct view path;
    /* Gets a string's contents, or the spelling of another scalar. NULL: any value will do. */
    bool (*accepts)(const void *context, struct view value, bool is_string);
    const void *context;
};

enum json_field_result {
    JSON_FIELD_ABSENT, /* Also if the text is not JSON. */
    JSON_FIELD_FOUND,
    JSON_FIELD_UNKNOWN /* It is nested too deeply, or there is no memory. */
};

/* Resets `scratch` whenever it needs it. */
enum json_field_result json_field_find(const struct json_field *field,
                                       struct view json,
                                       struct arena *scratch);

/* The path's last step, or empty if that may be an index. */
struct view json_field_last_name(struct view path);

/* Invalid escapes stay as they are. Null: out of memory. */
struct view json_field_unescape(struct arena *arena, struct view text);
