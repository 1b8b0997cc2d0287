/* schema.h - what the `dohle schema` commands share. */
#pragma once

#include "cli/client/schema_registry.h"
#include "serde/registry.h"

#define SCHEMA_OPTIONS SCHEMA_REGISTRY_OPTION, TALK_OPTIONS
#define SCHEMA_LATEST  (-1)

/* Error codes of the registry. */
enum {
    SCHEMA_E_NO_SUBJECT = 40401,
    SCHEMA_E_SUBJECT_DELETED = 40404,
    SCHEMA_E_VERSION_DELETED = 40406,
};

struct schema_session {
    struct cli *cli;
    struct serde *serde;
    struct arena *arena; /* Holds every result. */
    const char *subject; /* The first argument, or NULL. */
};

/* Opens the registry and returns the exit code of `run`. */
MUST_USE int schema_run(struct cli *cli,
                        int (*run)(struct schema_session *session, void *context),
                        void *context);

/* A number or "latest". NULL leaves `out` alone. False: a usage error was printed. */
MUST_USE bool schema_parse_version(struct cli *cli, const char *text, int32_t *out);

/* ---- requests ---- */

/* `before`, the session's subject, and the formatted rest. NULL: out of memory. */
const char *schema_path(struct schema_session *session, const char *before, const char *format, ...)
    PRINTF(3, 4);

/* Prints nothing. */
MUST_USE struct serde_response schema_call(struct schema_session *session,
                                           struct serde_request request);

/* Prints the response's problem, or that it was not the expected one. Returns CLI_FAILED. */
int schema_fail(struct schema_session *session, struct serde_response response);

/* A positive int32, or else 0. Accepts NULL. */
int32_t schema_number(const struct json_node *node);

struct schema_versions {
    int32_t *items; /* Ascending. */
    int32_t count;  /* At least 1. */
};

/* The subject's versions; `deleted` includes those that were soft-deleted. False: an error was
 * printed. */
MUST_USE bool schema_get_versions(struct schema_session *session,
                                  bool deleted,
                                  struct schema_versions *out);

/* Asks for the versions that are not deleted, and prints nothing. True also if the subject has
 * none, which is SCHEMA_E_NO_SUBJECT. */
MUST_USE bool schema_ask_live_versions(struct schema_session *session, struct serde_response *out);

/* Whether the JSON of that response has the version. Accepts NULL. */
bool schema_is_listed(const struct json_node *versions, int32_t version);

/* An object that has a "schema", or NULL after an error was printed. */
MUST_USE const struct json_node *schema_get(struct schema_session *session, const char *path);
MUST_USE const struct json_node *schema_get_version(struct schema_session *session,
                                                    int32_t version,
                                                    bool deleted);

/* ---- a result of schema_get() as text (schema_text.c) ---- */

/* "avro", "protobuf" or "json"; any other type as the registry names it. */
const char *schema_format(const struct json_node *entry);

/* Appends the schema in lines that are safe for a terminal. JSON is indented. */
void schema_put_text(struct out *out, const struct json_node *entry, struct arena *arena);

/* Appends lines for its references, metadata and rules. */
void schema_put_details(struct out *out, const struct json_node *entry);

/* Appends a line for each of the `messages` of a compatibility check. Accepts NULL. */
void schema_put_reasons(struct out *out, const struct json_node *messages);

/* Appends JSON on one line. */
void schema_put_json(struct out *out, const struct json_node *node);
