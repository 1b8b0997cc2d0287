/* names.h - warnings about names that a cluster accepts although they may match nobody.
 *
 * Nothing here reports an error, or names what the caller may not describe. */
#pragma once

#include "admin/resources/acls.h"
#include "admin/tasks/quotas.h"

/* These look only at the spelling: a space at an end, or "User:" in front. True: they warned. */
bool names_warn_about_user(struct talk *talk, struct view user);
bool names_warn_about_entity(struct talk *talk, const struct quotas_entity *entity);

/* Warns unless the user has a SCRAM credential or an ACL, is a super user, or is the caller. No
 * request lists other users. Without Describe on the cluster, it does not warn. */
void names_warn_unknown_user(struct talk *talk, struct view user);

/* The same for the principal of new ACLs, which all have the same one. It also warns about each
 * topic or prefix that matches nothing in the talk's metadata. */
void names_warn_unknown_in_acls(struct talk *talk, const struct acls *acls);
