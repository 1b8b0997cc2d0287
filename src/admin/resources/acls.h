/* acls.h - lists, creates and deletes ACLs. A response is in the client's arena, and has a result
 * for each given ACL. The caller checks its error codes. NULL: an error was reported. */
#pragma once

#include "admin/talk.h"
#include "gen/access_control_entry_record.h"
#include "gen/create_acls_response.h"
#include "gen/delete_acls_response.h"
#include "gen/describe_acls_request.h"
#include "gen/describe_acls_response.h"
#include "text/json_writer.h"

struct acls {
    struct access_control_entry_record *items;
    int32_t count;
};

/* A `filter` that is NULL matches all. */
MUST_USE const struct describe_acls_response *acls_describe(
    struct talk *talk,
    const struct describe_acls_request *filter);
MUST_USE const struct create_acls_response *acls_create(struct talk *talk, const struct acls *acls);
MUST_USE const struct delete_acls_response *acls_delete(struct talk *talk, const struct acls *acls);

/* The ACLs of a response as one list in the arena. False: out of memory, which is reported. */
MUST_USE bool acls_flatten(struct talk *talk,
                           const struct describe_acls_response *response,
                           struct acls *out);

/* Adds the ACL's members to the open object. */
void acls_put_json(struct json_writer *writer, const struct access_control_entry_record *acl);

/* Whether a name begins or ends with a character that a reader would not see. */
bool acls_has_outer_space(struct view text);

struct acls_warnings {
    char texts[8][160];
    uint32_t count;
};

/* Finds what a server accepts, but the ACL's author cannot have meant. The resource's name must not
 * be empty. `prefix_advice` says how to ask for a prefix, such as "use --prefixed". */
void acls_find_mistakes(const struct access_control_entry_record *acl,
                        const char *prefix_advice,
                        struct acls_warnings *out);
