/* acl_index.h - ACLs indexed by resource and principal, and the decision of Kafka's
 * StandardAuthorizer on them.
 *
 * A decision takes one hash lookup for each distinct prefix length in use and a few more, and then
 * visits only the ACLs of that principal on that resource. For a login with groups, it also visits
 * the ACLs of all groups on that resource. Pure. Thread: the owner's. */
#pragma once

#include "core/acl/acl_groups.h"

enum acl_family : uint8_t { ACL_NO_HOST, ACL_ANY_HOST, ACL_IPV4, ACL_IPV6 };

/* The host of an ACL, or with all its bits the address of a client. */
struct acl_network {
    enum acl_family family;
    uint8_t bits;
    uint8_t bytes[16];
};

/* Whether the address, or all of a block, lies in the network. */
bool acl_host_matches(const struct acl_network *network, const struct acl_network *address);

struct acl_query {
    struct view principal_type, principal_name;
    struct view groups; /* See acl_groups.h. */
    struct acl_network address;
    int8_t operation;
    int8_t resource_type;
    struct view resource_name;
};

enum acl_result {
    ACL_NONE_FOUND,   /* No ACL covers the resource. */
    ACL_NONE_MATCHED, /* Some do, but not for this principal, host and operation. */
    ACL_ALLOWED,
    ACL_DENIED
};

struct acl_index;

/* NULL: no memory. */
MUST_USE struct acl_index *acl_index_new(struct mem *mem, uint64_t seed);

/* Accepts and returns NULL. */
struct acl_index *acl_index_free(struct acl_index *index);

/* Copy an ACL in; `network` is its parsed host. One with an unknown resource or pattern type is
 * ignored. False: no memory, nothing changed. */
MUST_USE bool acl_index_add(struct acl_index *index,
                            const struct access_control_entry_record *acl,
                            struct acl_network network);

/* Remove one ACL with this content, if there is one. */
void acl_index_remove(struct acl_index *index, const struct access_control_entry_record *acl);

/* For ALLOWED and DENIED `deciding` is set, without an id; its views are valid until the index
 * changes. */
enum acl_result acl_index_decide(const struct acl_index *index,
                                 const struct acl_query *query,
                                 struct access_control_entry_record *deciding);

/* Does an ACL for exactly this operation, or ALL, allow it on some name that no DENY covers? The
 * query's name is ignored. O(ACLs of the principal and its groups). */
bool acl_index_allows_any(const struct acl_index *index, const struct acl_query *query);

/* Does a DENY ACL of one of the query's groups forbid the operation on some name? The query's name
 * is ignored. O(DENY ACLs of all groups). */
bool acl_index_group_denies_any(const struct acl_index *index, const struct acl_query *query);

/* Could the query's principal have a permission at some address that it lacks at its own, or at any
 * address if its own has the family ACL_NO_HOST? If the groups are unknown, those of all groups
 * count. The operation and the resource are ignored. O(ACLs of the principal and its groups), and
 * O(all ACLs) if the groups are unknown. */
bool acl_index_address_restricts(const struct acl_index *index, const struct acl_query *query);
