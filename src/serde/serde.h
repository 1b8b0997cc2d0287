/* serde.h - record keys and values in Avro, Protobuf and JSON Schema, to JSON and back.
 *
 * Schemas and record bytes are untrusted; formats.md lists the limits.
 * Thread: calls block on the registry and must not run on an event loop. A `struct serde` and its
 * schemas may be shared by threads that decode. */
#pragma once

#include "text/out.h"

#define SERDE_TEXT_BYTES 512

struct serde;
struct serde_schema;

struct serde_error {
    bool unavailable; /* The registry or a library failed, which says nothing about the record. */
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

/* ---- schemas: the caller releases each result. NULL: see `error`. ---- */

MUST_USE struct serde_schema *serde_schema_by_id(struct serde *serde,
                                                 int32_t id,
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

/* A schema that the user chose. */
struct serde_choice {
    struct serde_schema *schema; /* NULL: records name theirs. */
    const char *message; /* Protobuf. NULL: the one that the record names, or else the first. */
};

/* Checks that the schema has the message. */
MUST_USE bool serde_choice_check(const struct serde_choice *choice, struct serde_error *error);

/* ---- records ---- */

struct serde_decoded {
    const char *format;          /* "avro", "protobuf", "json" or "internal". NULL: not decoded. */
    int32_t schema_id;           /* 0: the bytes name none. */
    char name[SERDE_TEXT_BYTES]; /* Of the record or message type; may be empty. */
    /* If decoded, a warning. Otherwise the reason, or empty if there was nothing to decode. */
    struct serde_error problem;
};

/* The id in what looks like Confluent's header, or 0. A guess: a big-endian number can look alike.
 */
int32_t serde_guess_schema_id(struct view bytes);

/* Replaces the contents of `json` with one line that is safe for a terminal. `serde` may be NULL,
 * which finds only the schema id. */
void serde_decode(struct serde *serde,
                  const struct serde_choice *choice,
                  struct view bytes,
                  struct out *json,
                  struct serde_decoded *out);

/* Replaces the contents of `bytes`, which begin with Confluent's header if the schema is from the
 * registry. After success, `error` may hold a warning. One thread at a time for each schema. */
MUST_USE bool serde_encode(const struct serde_choice *choice,
                           struct view json,
                           struct out *bytes,
                           struct serde_error *error);

/* The result as members of a JSON object, each after a comma, without the decoded text itself. With
 * the prefix "key" the names are "keyFormat" and so on; with "" they are "format" and so on. */
void serde_write_members(struct out *out, const char *prefix, const struct serde_decoded *decoded);
