/* removal.h - removes a user with everything that names it, or all ACLs of a principal.
 *
 * A plan is also the preview and the result. It is in the client's arena. Warnings and errors go to
 * the client's `report`. */
#pragma once

#include "admin/resources/acls.h"
#include "admin/tasks/quotas.h"
#include "gen/describe_delegation_token_response.h"
#include "security/sasl/sasl.h"
#include "text/json_writer.h"

enum removal_kind { REMOVAL_CREDENTIAL, REMOVAL_TOKEN, REMOVAL_ACL, REMOVAL_QUOTA };
enum removal_state { REMOVAL_PLANNED, REMOVAL_DONE, REMOVAL_KEPT };

struct removal_item {
    enum removal_kind kind;
    enum removal_state state;
    union {
        enum sasl_mechanism mechanism;
        const struct describe_delegation_token_response_described_delegation_token *token;
        const struct access_control_entry_record *acl;
        const quotas_entry *quota;
    };
};

struct removal {
    struct view user;           /* Null in a plan for ACLs alone. */
    struct removal_item *items; /* In the order of the kinds. */
    size_t count;
    size_t planned_count;
    bool keeps_grants; /* An ALLOW ACL is kept, so the removal is incomplete. */
};

/* These change nothing. Unless `force` is set, they keep each ACL without which somebody would gain
 * access. False: there is nothing to remove, or another error was reported. */
MUST_USE bool removal_plan_user(struct talk *talk,
                                struct view user,
                                bool force,
                                struct removal *out);
MUST_USE bool removal_plan_acls(struct talk *talk,
                                struct view principal,
                                bool force,
                                struct removal *out);

/* Removes exactly what is planned, and updates the states. What restricts the user goes only after
 * everything that admits it has gone. False: an error was reported. */
MUST_USE bool removal_execute(struct talk *talk, struct removal *plan);

/* The state in words. What is still planned reads "would remove". Static text. */
const char *removal_verb(enum removal_state state);

/* One object with "user", and the lists "credentials", "tokens", "acls" and "quotas". */
void removal_put_json(struct json_writer *writer, const struct removal *plan);
