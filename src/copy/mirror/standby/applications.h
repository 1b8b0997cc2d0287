/* applications.h - warnings about what applications would meet after a planned switch.
 *
 * They are advice, so a cluster that does not respond causes neither a warning nor an error. */
#pragma once

#include "copy/mirror/mirror.h"

/* Warns if only the source may allow everyone where no ACL applies. */
void applications_warn_about_access(struct mirror *mirror);

/* Warns if all topics are selected, and a selected group still has members in the source. */
void applications_warn_about_consumers(struct mirror *mirror);
