/* record_json.h - the records of the schema registry's topic, in Confluent's format.
 *
 * Thread: any, but no event loop. */
#pragma once

#include <json-c/json.h>

#include "base/arena.h"
#include "core/registry/registry_image.h"
#include "text/json_writer.h"

enum record_json_result {
    RECORD_JSON_OK,
    RECORD_JSON_INVALID,
    RECORD_JSON_ID_ONLY, /* An invalid SCHEMA record. Its `subject` and `id` are set. */
    RECORD_JSON_NO_MEMORY
};

/* `*out` points into the arena and `key`. An unknown key type is REGISTRY_OTHER. */
MUST_USE enum record_json_result record_json_decode(struct json_tokener *tokener,
                                                    struct view key,
                                                    struct view value,
                                                    struct arena *arena,
                                                    struct registry_record *out);

/* Both append to `out`. A tombstone has no value. */
void record_json_key(struct out *out, const struct registry_record *record);
void record_json_value(struct out *out, const struct registry_record *record);

/* ---- parts that the REST API has in common with the records ---------------------------------- */

/* A whole text that is a JSON object, for json_object_put(); otherwise NULL. */
struct json_object *record_json_parse(struct json_tokener *tokener, struct view text);

/* A member that is a string, in the arena; otherwise null. */
struct view record_json_string(struct json_object *object, const char *name, struct arena *arena);

/* The text of a JSON string, in the arena; null if `json` is no string. */
struct view record_json_unquote(struct arena *arena, struct view json);

/* The subject that `subject`, which may be NULL, is an alias of, in the arena; null if none. */
struct view record_json_alias_of(struct arena *arena, const struct registry_subject *subject);

/* False: the member is neither absent nor a 32-bit integer. If it is absent, `*out` stays. */
MUST_USE bool record_json_int(struct json_object *object, const char *name, int32_t *out);

/* Compact JSON, in the arena. */
struct view record_json_print(struct json_object *value, struct arena *arena);

/* A metadata object with sorted keys and without empty members, in the arena. Empty: it has no
 * content. Null: it is malformed. */
struct view record_json_metadata(struct json_object *metadata, struct arena *arena);

/* Sets the references of `out`, in the arena. `array` may be NULL. False: it is malformed. */
MUST_USE bool record_json_references(struct json_object *array,
                                     struct arena *arena,
                                     struct registry_content *out);

/* Sets `content->guid` from the other fields. False: out of memory. */
MUST_USE bool record_json_set_guid(struct registry_content *content, struct arena *arena);

/* The members from "schemaType" to "schema". */
void record_json_put_content(struct json_writer *writer, const struct registry_content *content);

/* Static. NULL for REGISTRY_MODE_UNSET, which stands for an unknown name. */
const char *record_json_mode_name(enum registry_mode mode);
enum registry_mode record_json_mode_of(struct view name);
