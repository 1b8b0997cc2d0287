/* candidate.h - the schema in a request's body: finding it among a subject's versions, and checking
 * it against them. See call.h for the results. The image must not be locked. */
#pragma once

#include "registry/entry.h"
#include "registry/settings.h"

/* See registry_config_merge(). */
enum registry_options {
    OPTIONS_NEAREST, /* Those of the nearest config. */
    OPTIONS_HIDING,  /* Likewise, and merging would give others. */
    OPTIONS_MERGED,  /* Set by the caller before it reads the candidate. Only for searches. */
};

struct registry_candidate {
    enum registry_options options;
    struct registry_entry entry; /* `id` is -1 and `version` 0 unless the request has them. */
    bool has_metadata;
    bool normalize;
    int32_t *reference_ids;                             /* -1: the version does not exist. */
    const struct registry_reference *deleted_reference; /* One that is soft-deleted, or NULL. */
    struct schemas_schema *schema; /* NULL until it is parsed. The caller frees it. */

    /* The subject when the candidate was read. */
    struct registry_stamp stamp;
    struct registry_config config;
    enum registry_mode mode;
    struct registry_entry latest; /* `version` is 0 if it has no live one. */
    int64_t next_version;
};

/* Reads the body, and resolves and authorizes its references. Does not parse the text. */
MUST_USE bool registry_candidate_read(struct registry_call *call, struct registry_candidate *out);

/* Resolves the references again, after the caller has replaced them. */
MUST_USE bool registry_candidate_resolve(struct registry_call *call,
                                         struct registry_candidate *candidate);

/* Orders two struct registry_reference, for sort_items(). */
int registry_compare_references(const void *a, const void *b);

/* ---- match.c --------------------------------------------------------------------------------- */

enum registry_match {
    MATCH_TEXT,       /* The candidate's text, byte for byte. */
    MATCH_PARSED,     /* Also a text that another registry has printed in its own way. */
    MATCH_NORMALIZED, /* Also one that is equal after both are normalized. */
};

struct registry_search {
    enum registry_match match; /* All but MATCH_TEXT need the candidate parsed. */
    bool deleted;              /* Soft-deleted versions count. */
    int32_t version;           /* Only this one counts; 0: all. */
};

/* The newest version of the candidate's subject that matches it, preferring live ones and equal
 * texts. `out->version` is 0 if there is none. */
MUST_USE bool registry_match(struct registry_call *call,
                             const struct registry_candidate *candidate,
                             struct registry_search search,
                             struct registry_entry *out);

/* ---- compatibility.c ------------------------------------------------------------------------- */

#define REGISTRY_MESSAGES_MAX (SCHEMAS_REASONS_MAX + 2)

struct registry_messages {
    uint32_t count; /* 0: compatible. */
    struct view items[REGISTRY_MESSAGES_MAX];
};

/* Checks a parsed candidate as the subject's level demands; against `version` alone unless that is
 * 0. */
MUST_USE bool registry_check(struct registry_call *call,
                             const struct registry_candidate *candidate,
                             int32_t version,
                             struct registry_messages *out);
