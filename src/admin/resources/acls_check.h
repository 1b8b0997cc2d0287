/* acls_check.h - the check of new ACLs that `dohle acl add`, `dohle apply` and the web console
 * share. */
#pragma once

#include "admin/resources/acls.h"

/* Reports a warning if the ACLs can match nobody, or if they stop other logins than they name.
 * They all have the same principal, host and permission, and no resource's name is empty.
 * `prefix_advice` is as for acls_find_mistakes(). It changes nothing, and leaves out what the
 * cluster does not tell. */
void acls_check(struct talk *talk, const struct acls *acls, const char *prefix_advice);

struct acls_changes {
    struct acls added; /* Those of one principal and permission are next to each other. */
    struct acls deleted;
    struct acls before, after; /* All of the cluster. */
};

/* The same for any ACLs, but without acls_find_mistakes(). It also warns if a deletion opens a
 * resource to everyone, or takes a permission from the caller. It sends one request. */
void acls_check_changes(struct talk *talk, const struct acls_changes *changes);

/* Whether some login could gain access if the ACL were deleted and only `others` remained. */
struct access_settings;
bool acls_deletion_widens_access(const struct access_control_entry_record *acl,
                                 const struct acls *others,
                                 const struct access_settings *settings);
