/* schema.h - what the files of this folder share. */
#pragma once

#include <json-c/json.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/reader.h"
#include "serde/serde.h"

#define SERDE_SCHEMA_BYTES     (2u << 20) /* With its references. */
#define SERDE_REFERENCES_MAX   100
#define SERDE_SCHEMA_DEPTH_MAX 200 /* JSON nesting. */
#define SERDE_VALUE_DEPTH_MAX  500

struct serde {
    struct mem mem;
    struct arena arena; /* Under the lock. */
    size_t decoded_max_bytes;
    struct registry *registry; /* NULL: none. */
    pthread_mutex_t lock; /* For the libraries, which are loaded on first use, and the cache. */
    const void *avro;
    const struct protobuf_adapter *protobuf;
};

struct serde_source {
    const char *name; /* As it is imported. */
    struct view text; /* NUL follows. */
};

struct serde_schema {
    const struct serde_format *format;
    atomic_int holders;
    int32_t id; /* 0: from a file. */
    struct arena arena;
    struct serde_source source;
    struct serde_source *references; /* Each after those that it refers to. */
    uint32_t reference_count;
    size_t size_bytes;              /* Of all texts. */
    const char *const *directories; /* Of a file's imports, while it is parsed. Else NULL. */
    void *parsed;                   /* The format's. */
    struct json_object *document;   /* JSON: an array of the references and the schema. */
    const struct protobuf_adapter *protobuf;
};

/* One conversion, in either direction. */
struct serde_job {
    const struct serde_schema *schema;
    const char *message;
    bool framed; /* The record has Confluent's header, which is not part of input or output. */
    struct view input;
    struct out *output;
    size_t output_max_bytes;
    char *name; /* SERDE_TEXT_BYTES, set by decode. */
    struct serde_error *error;
};

struct serde_format {
    const char *name, *registry_name, *extension;
    bool (*parse)(struct serde *serde, struct serde_schema *schema, struct serde_error *error);
    bool (*decode)(const struct serde_job *job);
    bool (*encode)(const struct serde_job *job); /* The input is valid JSON without white space. */
};

extern const struct serde_format serde_avro, serde_protobuf, serde_json_schema;

/* Sets the text and returns false. */
bool serde_fail(struct serde_error *error, const char *format, ...) PRINTF(2, 3);
void serde_begin(struct out *json, struct serde_decoded *out);

/* By the registry's schemaType. NULL: unknown. */
const struct serde_format *serde_format_named(const char *name);
MUST_USE struct serde_schema *serde_schema_new(struct serde *serde, struct serde_error *error);
/* Copies a text into the schema and counts it towards SERDE_SCHEMA_BYTES. */
MUST_USE bool serde_schema_keep(struct serde_schema *schema,
                                struct view text,
                                struct view *out,
                                struct serde_error *error);
/* The same for a file of UTF-8 text. 0, -ENOENT, or -EINVAL for any other error. */
MUST_USE int serde_schema_read(struct serde_schema *schema,
                               const char *path,
                               struct view *out,
                               struct serde_error *error);

/* Sets `document`. */
MUST_USE bool serde_schema_parse_json(struct serde_schema *schema, struct serde_error *error);

/* registry.c. Sets `registry` if there is a URL. */
MUST_USE bool registry_open(struct serde *serde,
                            const struct serde_options *options,
                            struct serde_error *error);
void registry_close(struct registry *registry);

/* json_text.c */

/* Appends strict JSON without white space, and with characters escaped that act on a terminal. */
MUST_USE bool json_text_compact(struct view text, struct out *out, struct serde_error *error);
/* Allows comments, as Avro's Java parser does. JSON's null is a NULL `*out`, which the caller puts.
 */
MUST_USE bool json_text_parse(struct view text,
                              int depth_max,
                              struct json_object **out,
                              struct serde_error *error);
/* A member that is a string, or NULL. */
const char *json_text_member(struct json_object *object, const char *name);

/* The position in a JSON value, for errors: "items[2].name". */
struct json_path {
    const struct json_path *parent;
    const char *name; /* NULL: `index` applies. */
    size_t index;
};

/* Sets the text, after the path unless that is NULL, and returns false. */
bool json_text_fail(struct serde_error *error,
                    const struct json_path *path,
                    const char *format,
                    ...) PRINTF(3, 4);

/* protobuf.c */
void protobuf_free(struct serde_schema *schema);
MUST_USE bool protobuf_has_message(const struct serde_choice *choice, struct serde_error *error);
