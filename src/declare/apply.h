/* apply.h - brings a cluster to a complete declaration, through the admin client.
 *
 * Calls block. Errors, hints and warnings go to the client's `report`, which must be set. Any
 * number of processes may apply a declaration at once, and another call completes one that was
 * interrupted. */
#pragma once

#include "admin/talk.h"
#include "declare/declaration.h"

enum declare_mode {
    DECLARE_CREATE_MISSING, /* Leaves alone whatever exists, however it differs. */
    DECLARE_UPDATE,
};

enum declare_result {
    DECLARE_OK,
    DECLARE_UNAVAILABLE, /* Another attempt may succeed: a broker or a leader was missing. */
    DECLARE_REFUSED,     /* The declaration or the cluster must change first. */
};

/* In the order in which they are applied. ACLs are last, because they may lock the caller out. */
enum declare_kind {
    DECLARE_TOPICS,
    DECLARE_SCHEMAS,
    DECLARE_RECORDS,
    DECLARE_USERS,
    DECLARE_QUOTAS,
    DECLARE_ACLS,
    DECLARE_KINDS
};

struct serde;

struct declare_options {
    enum declare_mode mode;
    /* A higher replication factor or min.insync.replicas is lowered to this, with a warning. 0: no
     * limit. */
    int32_t replicas_max;
    struct serde *registry; /* Borrowed. If it is NULL, a declaration with schemas is refused. */
    uint32_t skipped;       /* Bits: 1 << enum declare_kind. */
    /* With DECLARE_CREATE_MISSING: gets the place of a schema or quota that differs. May be NULL.
     */
    struct declare_place *difference;
    /* With DECLARE_CREATE_MISSING: a missing user or ACL may have been deleted on purpose. */
    bool warns_of_new_access;
    /* With DECLARE_UPDATE: */
    bool delete_topics, delete_acls, unset_configs; /* Undeclared ones, within the prefixes. */
    bool delete_user_acls; /* The undeclared ones of declared users, on any resource. */
    bool allows_empty;     /* Also deletes where the input declares nothing of that kind. */
    /* A plan that is only shown warns of what its execution would need. */
    enum declare_purpose { DECLARE_TO_EXECUTE, DECLARE_TO_SHOW } purpose;
    bool set_passwords; /* Also of users that exist. */
};

/* Plans and executes; `talk` need not have metadata. After DECLARE_OK, the broker that takes the
 * client's calls to any broker has each new topic in `talk->metadata`, with its leaders. Only first
 * records need connections to other brokers. `changes` gets their number, unless it is NULL. */
MUST_USE enum declare_result declare_apply(struct talk *talk,
                                           const struct declaration *declaration,
                                           const struct declare_options *options,
                                           uint32_t *changes);

/* Whether a topic's own value, which is null if it has none, is the declared one. Does not block.
 */
bool declare_config_matches(const struct declare_options *options,
                            const struct declare_pair *config,
                            struct view value);
