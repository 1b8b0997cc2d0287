/* audit.h - the audit log: the logger "authorizer", with the fields of Kafka's
 * kafka.authorizer.logger. README.md describes levels and limits. Thread: the shard's. */
#pragma once

#include "broker/security/authorizer.h"

#define AUDIT_BUDGETS 64u

/* Limits the denials logged for the principals that hash to it, so that a flood from one does not
 * hide everybody else's. */
struct audit_budget {
    int64_t window_end_ms;
    uint64_t last_hash; /* Of the last denial logged in this window. */
    uint32_t logged;
    uint32_t suppressed; /* Since the last line. */
};

/* Starts zeroed, with a random seed. */
struct audit {
    uint64_t seed;
    uint64_t denied_count;
    struct say_limit not_ready;
    struct audit_budget budgets[AUDIT_BUDGETS];
};

/* `probe`: the client did not ask for this resource, or has another way to be allowed. */
void audit_decision(struct audit *audit,
                    const struct request *request,
                    const struct acl_query *query,
                    const struct authorizer_decision *decision,
                    bool probe);

/* A request was rejected because the ACLs are not loaded. Rate-limited. */
void audit_not_ready(struct audit *audit, const struct request *request);

/* `verb`: "added" or "removed". */
void audit_change(const struct say *to,
                  const char *verb,
                  const struct access_control_entry_record *acl);

/* "SuperUser", "DefaultDeny", "MatchingAcl", ... Static text. */
const char *audit_rule_name(const struct authorizer_decision *decision);
