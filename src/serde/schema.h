/* schema.h - what the files of this folder share. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/reader.h"
#include "schemas/schemas.h"
#include "serde/serde.h"
#include "text/json_tree/json_number.h"

#define SERDE_SCHEMA_BYTES    SCHEMAS_TOTAL_BYTES_MAX /* With its references. */
#define SERDE_VALUE_DEPTH_MAX 500
#define SERDE_PREFIX_BYTES    5u /* A zero byte and an int32 schema id. */

struct serde {
    struct mem mem;
    struct arena arena; /* Under the lock. */
    size_t decoded_max_bytes;
    struct registry *registry; /* NULL: none. */
    pthread_mutex_t lock;    /* For the libraries, which are loaded on first use, and the cache. */
    struct serde *libraries; /* Whose lock and `protobuf` apply; by default itself. */
    const struct protobuf_adapter *protobuf;
};

/* The ids of the versions before a subject's latest one, as far as they were asked for. */
struct registry_versions {
    struct serde_schema_id *ids;
    int32_t count;
    int32_t next; /* The version to ask for; 0: none is left. */
};

struct serde_schema {
    const struct serde_format *format;
    atomic_int holders;
    struct serde_schema_id id; /* Not set: from a file. */
    const char *subject;       /* By which it was chosen, or NULL. */
    struct registry_versions versions;
    bool has_rules;      /* Confluent's data contracts, such as the encryption of fields. */
    bool has_transforms; /* One of them changes what a serializer writes. */
    struct arena arena;
    struct view text;                  /* NUL follows. */
    const char *path;                  /* Of a file, while it is parsed. Else NULL. */
    struct schemas_source *references; /* Each after those that it refers to. */
    uint32_t reference_count;
    size_t size_bytes;              /* Of all texts. */
    const char *const *directories; /* Of a file's imports, while it is parsed. Else NULL. */
    struct schemas_schema *tree;    /* Of Avro and JSON Schema. */
    void *parsed;                   /* The adapter's file, or the checker of a JSON Schema. */
    const struct avro_node *avro;
    const struct proto_node *declarations; /* NULL unless proto_indexes_ambiguous(). */
    struct arena declarations_arena;
    const struct protobuf_adapter *protobuf;
};

/* One conversion, in either direction. */
struct serde_job {
    const struct serde_schema *schema;
    const char *message;
    bool framed;   /* The record names its schema. That prefix is not part of input or output. */
    bool readable; /* See struct serde_choice, also for the next two. */
    struct view path;
    enum serde_union_rule union_rule;
    struct view input;
    const struct json_node *tree; /* Encoding: the parsed input. */
    struct out *output;
    size_t output_max_bytes;
    char *name; /* SERDE_TEXT_BYTES, set by decode. */
    struct serde_error *error;
};

struct serde_format {
    const char *name, *registry_name, *extension;
    bool (*parse)(struct serde *serde, struct serde_schema *schema, struct serde_error *error);
    bool (*decode)(const struct serde_job *job);
    bool (*encode)(const struct serde_job *job);
    void (*free)(struct serde_schema *schema); /* Frees `parsed`; may be NULL. */
};

extern const struct serde_format serde_avro, serde_protobuf, serde_json_schema;

/* Whether a job that decodes must write this field of the outermost record or message. */
bool serde_needs_field(const struct serde_job *job, struct view name);

/* Copies as much as fits. `out` has SERDE_TEXT_BYTES. */
void serde_set_text(char *out, const char *text);
/* Sets the text and returns false. */
bool serde_fail(struct serde_error *error, const char *format, ...) PRINTF(2, 3);
/* Adds a warning to that in `error`. */
void serde_warn(struct serde_error *error, const char *format, ...) PRINTF(2, 3);
void serde_begin(struct out *json, struct serde_decoded *out);
/* Empties a buffer, also one that has failed. */
void serde_empty(struct out *out);
size_t serde_output_limit(struct view input);
/* Whether what a record names is a schema's id. */
bool serde_id_matches(const struct serde_schema_id *named, const struct serde_schema_id *id);
/* The full name of an Avro schema's type. */
const char *serde_avro_name(const struct serde_schema *schema);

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

/* Parses a schema that has no id. The texts are followed by NUL, and must outlive the result. NULL:
 * see `error`. */
MUST_USE struct serde_schema *serde_schema_from_input(struct serde *serde,
                                                      const struct schemas_input *input,
                                                      struct serde_error *error);

struct schemas_input serde_schema_input(const struct serde_schema *schema, enum schemas_type type);
/* Whether the status is SCHEMAS_OK. Otherwise it sets `error`. */
MUST_USE bool serde_schema_parsed(enum schemas_status status,
                                  const struct schemas_error *problem,
                                  struct serde_error *error);
/* Sets `tree`. */
MUST_USE bool serde_schema_parse(struct serde_schema *schema,
                                 enum schemas_type type,
                                 struct serde_error *error);

/* registry.c. Sets `registry` if there is a URL. */
MUST_USE bool registry_open(struct serde *serde,
                            const struct serde_options *options,
                            struct serde_error *error);
void registry_close(struct registry *registry);
/* Whether the id is that of one of the subject's last 100 versions. False also after an error. */
bool registry_has_version(struct serde *serde,
                          struct serde_schema *latest,
                          const struct serde_schema_id *id);

/* json_text.c */

/* JSON_TREE_VALUE for a record, or JSON_TREE_RELAXED for a schema. NULL: see `error`. */
MUST_USE const struct json_node *json_text_parse(struct view text,
                                                 enum json_tree_syntax syntax,
                                                 struct arena *arena,
                                                 struct serde_error *error);
/* Appends strict JSON without white space, and with characters escaped that act on a terminal. */
MUST_USE bool json_text_compact(struct view text, struct out *out, struct serde_error *error);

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

/* Reads the message indexes, and returns the full name of their message. NULL: see `error`. */
const char *protobuf_read_indexes(const struct serde_schema *schema,
                                  struct reader *in,
                                  struct serde_error *error);
/* Where serializers disagree on the indexes (schemas/data/proto_indexes.h), chooses among their
 * messages: the job's own, or else the first that fits the job's input best. NULL: there is no such
 * choice.
 * `*rival` is another that fits as well, or NULL. Both are full names that live as long as the
 * schema. */
const char *protobuf_choose_candidate(const struct serde_job *job,
                                      struct view indexes,
                                      const char **rival);
MUST_USE bool protobuf_write_indexes(const struct serde_choice *choice,
                                     struct out *out,
                                     struct serde_error *error);
/* False: they are invalid. */
MUST_USE bool protobuf_skip_indexes(struct reader *in);
/* The full name of a message, or of the first for NULL. NULL: see `error`. */
const char *protobuf_message_name(const struct serde_schema *schema,
                                  const char *name,
                                  struct serde_error *error);
bool protobuf_has_several_messages(const struct serde_schema *schema);
