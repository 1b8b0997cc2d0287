/* registry_decide.h - turns a change of the schema registry into records, or refuses it.
 *
 * The records are valid only as the very next ones in the topic: the caller appends them as one
 * batch on that condition, and decides again if it fails. Parsing and the compatibility check come
 * before, on the state that the command's stamp names. */
#pragma once

#include "core/registry/registry_image.h"

/* The `error_code` of the REST API. Its first three digits are the HTTP status. */
enum registry_error {
    REGISTRY_OK = 0,
    REGISTRY_E_BAD_REQUEST = 400,
    REGISTRY_E_UNAUTHENTICATED = 401,
    REGISTRY_E_FOREIGN_SITE = 403,
    REGISTRY_E_NO_ROUTE = 404,
    REGISTRY_E_METHOD = 405,
    REGISTRY_E_MEDIA_TYPE = 415,
    REGISTRY_E_UNPROCESSABLE = 422,
    REGISTRY_E_DENIED = 40301,
    REGISTRY_E_NO_SUBJECT = 40401,
    REGISTRY_E_NO_VERSION = 40402,
    REGISTRY_E_NO_SCHEMA = 40403,
    REGISTRY_E_SUBJECT_DELETED = 40404,
    REGISTRY_E_SUBJECT_NOT_DELETED = 40405,
    REGISTRY_E_VERSION_DELETED = 40406,
    REGISTRY_E_VERSION_NOT_DELETED = 40407,
    REGISTRY_E_NO_CONFIG = 40408,
    REGISTRY_E_NO_MODE = 40409,
    REGISTRY_E_INCOMPATIBLE = 40901,
    REGISTRY_E_INVALID_SCHEMA = 42201,
    REGISTRY_E_INVALID_VERSION = 42202,
    REGISTRY_E_INVALID_LEVEL = 42203,
    REGISTRY_E_INVALID_MODE = 42204,
    REGISTRY_E_NOT_PERMITTED = 42205,
    REGISTRY_E_REFERENCED = 42206,
    REGISTRY_E_INVALID_SUBJECT = 42208,
    REGISTRY_E_TOO_LARGE = 42209,
    REGISTRY_E_INVALID_RULE_SET = 42210,
    REGISTRY_E_CONTEXT_NOT_EMPTY = 42211,
    REGISTRY_E_STORE = 50001,
    REGISTRY_E_TIMEOUT = 50002,
};

enum registry_verb {
    REGISTRY_REGISTER,
    REGISTRY_REMOVE_VERSION,
    REGISTRY_REMOVE_SUBJECT,
    REGISTRY_SET_CONFIG,
    REGISTRY_REMOVE_CONFIG,
    REGISTRY_SET_MODE,
    REGISTRY_REMOVE_MODE,
    REGISTRY_REMOVE_CONTEXT,
};

struct registry_command {
    enum registry_verb verb;
    struct view subject; /* In its stored spelling; may stand for a context. */
    int32_t version;     /* Or REGISTRY_LATEST. To register, 0 is the next one. */
    bool permanent;      /* A hard delete. */

    /* REGISTER */
    struct registry_content content;
    int32_t id; /* To import; otherwise -1. */
    struct registry_stamp stamp;
    const int32_t *reference_ids; /* What each reference resolved to when the text was parsed. */

    const struct registry_member *members; /* SET_CONFIG: merged into the present ones. */
    uint32_t member_count;
    enum registry_mode mode; /* SET_MODE */
    bool mode_yields;
    bool force;
    bool recursive; /* REMOVE_MODE of a context: also those of its subjects. */
};

enum registry_verdict {
    REGISTRY_DONE,    /* Once the records, if any, are committed. */
    REGISTRY_MORE,    /* Append the records, apply them, and decide the command again. */
    REGISTRY_STALE,   /* What the registration was checked against has changed. */
    REGISTRY_REFUSED, /* See `error`. */
};

/* Lives in the arena. Only `records` point into the image. */
struct registry_decision {
    enum registry_verdict verdict;
    enum registry_error error;
    struct view message;
    struct registry_record *records;
    uint32_t record_count;

    int32_t id, version;
    int32_t *versions; /* REMOVE_SUBJECT: ascending, including those left for a later decision. */
    uint32_t version_count;
    struct registry_member *members; /* SET_CONFIG: the result. REMOVE_CONFIG: the removed ones. */
    uint32_t member_count;
    enum registry_mode mode; /* REMOVE_MODE: the removed one. */
};

/* If `arena->failed` afterwards, the decision is void. */
struct registry_decision registry_decide(const struct registry_image *image,
                                         const struct registry_command *command,
                                         struct arena *arena);

/* Why the subject's mode does not permit this registration; the null view if it does. A literal. */
struct view registry_mode_refusal(enum registry_mode mode, bool with_id);
