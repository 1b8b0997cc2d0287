/* origins.h - where an ACL or a quota comes from that only the standby has.
 *
 * The states of the mirror's topics list a hash of each entry that the source had in the last
 * round, and of each leftover. A lost list only makes entries ORIGIN_UNKNOWN. */
#pragma once

#include "copy/mirror/mirror.h"
#include "core/names.h"

enum origin {
    ORIGIN_SOURCE,  /* The source has deleted it. */
    ORIGIN_LOCAL,   /* Somebody has added it here while the mirror ran. */
    ORIGIN_UNKNOWN, /* It is older than the mirror's list, such as one from before a demotion. */
};

/* After a survey: the stored hashes, in its arena. */
struct names origins_read(struct mirror *mirror);

enum origin origins_of_acl(const struct names *stored, const struct backup_acl *acl);
enum origin origins_of_quota(const struct names *stored, const struct backup_quota *quota);

/* After the ACLs and quotas were copied: sets the `access` of the topics. */
void origins_update(struct mirror *mirror);
