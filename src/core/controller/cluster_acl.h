/* cluster_acl.h - the controller's rules for a new ACL. CreateAcls cannot only validate, so
 * commands apply them too. Pure. */
#pragma once

#include "gen/create_acls_request.h"

/* Why no metadata version accepts it, as a constant; or the null view. */
struct view cluster_acl_fault(const struct create_acls_request_acl_creation *in);
struct view cluster_acl_host_fault(struct view host);
