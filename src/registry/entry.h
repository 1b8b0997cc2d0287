/* entry.h - copies of stored versions, which outlive the image's lock, and their parsed form.
 * See call.h for the results. */
#pragma once

#include "broker/registry/sources.h"
#include "registry/call.h"

/* In the call's scratch arena. */
struct registry_entry {
    struct view subject;
    int32_t version, id;
    bool deleted;
    int64_t timestamp_ms;
    struct registry_content content;
};

/* Points into the image. */
struct registry_entry registry_entry_of(const struct registry_version *version);

/* Makes the entry independent of the image, in `arena`. */
MUST_USE bool registry_entry_copy(struct registry_call *call,
                                  struct arena *arena,
                                  struct registry_entry *entry);

enum registry_fields {
    FIELD_SUBJECT = 1,
    FIELD_VERSION = 2,
    FIELD_ID = 4,
    FIELD_STATE = 8, /* "ts" and "deleted". */
    FIELDS_ALL = 15,
};

/* Opens an object with the content and these `enum registry_fields`; the caller closes it. */
void registry_entry_put(struct registry_call *call, const struct registry_entry *entry, int fields);

/* The subject; or, if it has no context and no version, its namesake in the first context that has
 * one. NULL: there is none. The image must be locked. */
const struct registry_subject *registry_find_in_contexts(struct registry_call *call,
                                                         struct view name);

/* Fails the call with the error for a subject without this version (0: without the schema). The
 * image must be locked. */
bool registry_fail_missing(struct registry_call *call, int32_t version, bool deleted);

/* Parses the entry's text with its references. The image must not be locked. The caller frees
 * `*out`, which is NULL if the text is invalid or too large: then see `problem`. */
MUST_USE bool registry_entry_parse(struct registry_call *call,
                                   const struct registry_entry *entry,
                                   enum schemas_origin origin,
                                   struct schemas_schema **out,
                                   struct registry_problem *problem);

/* The same without a call, for an image that no other thread uses. */
MUST_USE struct schemas_schema *registry_entry_parse_offline(const struct registry_image *image,
                                                             const struct registry_entry *entry,
                                                             enum schemas_origin origin,
                                                             struct registry_problem *problem);

/* Fails the call for a status other than SCHEMAS_OK. */
bool registry_fail_problem(struct registry_call *call, const struct registry_problem *problem);

/* Replaces the entry's text with a form of `schema`. */
MUST_USE bool registry_entry_print(struct registry_call *call,
                                   const struct schemas_schema *schema,
                                   enum schemas_form form,
                                   struct registry_entry *entry);

/* Applies the query parameters `format` and `referenceFormat`. The image must not be locked. */
MUST_USE bool registry_entry_format(struct registry_call *call, struct registry_entry *entry);
