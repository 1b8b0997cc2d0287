/* serde.h - record keys and values in Avro, Protobuf and JSON Schema, to JSON and back.
 *
 * Schemas and record bytes are untrusted; docs/reference/record-formats.md lists the limits.
 * Thread: calls block on the registry and must not run on an event loop. A `struct serde` and its
 * schemas may be shared by threads that decode. */
#pragma once

#include "text/json_writer.h"

#define SERDE_TEXT_BYTES 512
#define SERDE_ID_BYTES   37 /* A GUID as text, and NUL. */

struct serde;
struct serde_schema;

struct serde_error {
    bool unavailable; /* The registry or a library failed, which says nothing about the record. */
    bool missing;     /* The registry has no such schema. */
    char text[SERDE_TEXT_BYTES]; /* May quote untrusted bytes; never a secret. Empty: no error. */
};

struct serde_options {
    /* A registry property by Confluent's name without "schema.registry.", or NULL. Without "url"
     * there is no registry. Called only by serde_new(). */
    const char *(*property)(void *context, const char *name);
    void *context;
    const char *prefix; /* Of the properties' names in errors. */
    int timeout_ms;     /* For one schema with its references. */
    size_t decoded_max_bytes;
};

/* Reads the key stores, but loads no library and sends no request. NULL: see `error`. */
MUST_USE struct serde *serde_new(const struct serde_options *options, struct serde_error *error);
/* After all schemas are released. Accepts NULL. */
void serde_free(struct serde *serde);
bool serde_has_registry(const struct serde *serde);
/* The format libraries have global state, so every further serde of a process must use those of the
 * first, which must outlive it. Call this before its first use. */
void serde_share_libraries(struct serde *serde, struct serde *first);

/* A registry's number for a schema, which is unique only within a context, or its GUID. What is not
 * known is zero. */
struct serde_schema_id {
    int32_t number;
    struct uuid guid;
};

static inline bool serde_id_is_set(const struct serde_schema_id *id)
{
    return id->number != 0 || !uuid_is_zero(id->guid);
}

/* The number, or else the GUID. `out` has SERDE_ID_BYTES, and is returned. */
const char *serde_id_text(const struct serde_schema_id *id, char *out);

/* ---- schemas: the caller releases each result. NULL: see `error`. ---- */

/* The registry finds the number's context by the subject. */
MUST_USE struct serde_schema *serde_schema_by_id(struct serde *serde,
                                                 const struct serde_schema_id *id,
                                                 const char *subject,
                                                 struct serde_error *error);
/* The latest version of the subject that the registry associates with a topic's keys or values, or
 * else of TOPIC-key or TOPIC-value. `subject` has SERDE_TEXT_BYTES and is set in any case. */
MUST_USE struct serde_schema *serde_schema_by_topic(struct serde *serde,
                                                    const char *topic,
                                                    bool is_key,
                                                    char *subject,
                                                    struct serde_error *error);
/* Version -1 is the latest. */
MUST_USE struct serde_schema *serde_schema_by_subject(struct serde *serde,
                                                      const char *subject,
                                                      int32_t version,
                                                      struct serde_error *error);
/* Whether the name ends in .avsc, .proto or .json. */
bool serde_is_schema_file(const char *path);
/* Imports are searched in `directories`, which ends with NULL, and then beside the file. */
MUST_USE struct serde_schema *serde_schema_from_file(struct serde *serde,
                                                     const char *path,
                                                     const char *const *directories,
                                                     struct serde_error *error);
void serde_schema_release(struct serde_schema *schema); /* Accepts NULL. */
struct view serde_schema_text(const struct serde_schema *schema);
/* "avro", "protobuf" or "json". */
const char *serde_schema_format(const struct serde_schema *schema);

/* Whether records begin with a schema id. */
enum serde_prefix { SERDE_PREFIX_AUTO, SERDE_PREFIX_YES, SERDE_PREFIX_NO };

/* Which branch of an Avro union a plain JSON value takes. */
enum serde_union_rule {
    SERDE_UNION_DEFAULT, /* As EXACT, with a warning where FIRST differs. */
    SERDE_UNION_EXACT,   /* One that keeps a number's digits, and keeps text as text. */
    SERDE_UNION_FIRST,   /* The first that fits. */
};

/* A schema that the user chose. */
struct serde_choice {
    struct serde_schema *schema; /* NULL: records name theirs. */
    const char *message; /* Protobuf. NULL: the one that the record names, or else the first. */
    enum serde_prefix prefix; /* For decoding with `schema`. */
    bool readable; /* Decode dates and decimals for people; Protobuf cannot be encoded from that. */
    enum serde_union_rule union_rule; /* For encoding. */
    bool ignores_rules;               /* Encode, although the schema has a rule that transforms. */
    bool any_version;                 /* A copy may keep any version of the schema's subject. */
    /* For decoding, unless it is empty: names with dots between them. The JSON may then lack the
     * fields with which the path does not begin. */
    struct view path;
};

/* Checks that the schema has the message. */
MUST_USE bool serde_choice_check(const struct serde_choice *choice, struct serde_error *error);

/* ---- records ---- */

/* A key or a value. */
struct serde_record {
    struct view topic;
    bool is_key;
    struct view bytes;
    struct view header; /* The value of the last header that names its schema; may be empty. */
};

bool serde_has_id_prefix(struct view bytes); /* A big-endian number can look like one. */
bool serde_is_schema_header(const struct serde_record *record, struct view name);

/* As serde_schema_by_id(), with the subject that the record's topic implies. */
MUST_USE struct serde_schema *serde_schema_of(struct serde *serde,
                                              const struct serde_record *record,
                                              const struct serde_schema_id *id,
                                              struct serde_error *error);

struct serde_decoded {
    const char *format;          /* "avro", "protobuf", "json" or "internal". NULL: not decoded. */
    struct serde_schema_id id;   /* That the record names. */
    char name[SERDE_TEXT_BYTES]; /* Of the record or message type; may be empty. */
    /* If decoded, a warning. Otherwise the reason, or empty if there was nothing to decode. */
    struct serde_error problem;
};

/* Replaces the contents of `json` with one line that is safe for a terminal. `serde` may be NULL,
 * which only guesses the schema id: a big-endian number can look like one. */
void serde_decode(struct serde *serde,
                  const struct serde_choice *choice,
                  const struct serde_record *record,
                  struct out *json,
                  struct serde_decoded *out);

/* Replaces the contents of `bytes`, which begin with the schema id if the schema is from the
 * registry. After success, `error` may hold a warning. One thread at a time for each schema. */
MUST_USE bool serde_encode(const struct serde_choice *choice,
                           struct view json,
                           struct out *bytes,
                           struct serde_error *error);

/* A key or value as `dohle consume --json` describes it. */
struct serde_original {
    struct serde_record record; /* Its bytes may be null if there is JSON. */
    struct view json;           /* Null: it was not decoded. It may have been edited since. */
    const char *format, *name;  /* As in struct serde_decoded; may be NULL. */
    bool has_id;
    bool incomplete; /* It was decoded with a warning. */
};

enum serde_copied {
    SERDE_COPY_FAILED,
    SERDE_COPY_UNCHANGED,
    SERDE_COPY_ENCODED, /* A header that named the original's schema no longer applies. */
};

/* As serde_encode(), but keeps the original's message type, and its bytes if they mean the JSON. */
MUST_USE enum serde_copied serde_copy(struct serde *serde,
                                      const struct serde_choice *choice,
                                      const struct serde_original *original,
                                      struct out *bytes,
                                      struct serde_error *error);

/* The result as members of the open object, without the decoded text itself. With the prefix "key"
 * the names are "keyFormat" and so on; with "" they are "format" and so on. */
void serde_write_members(struct json_writer *writer,
                         const char *prefix,
                         const struct serde_decoded *decoded);
