/* default_access.h - asks a cluster with an authorizer who may use a topic that no ACL covers. */
#pragma once

#include "copy/cluster/brokers.h"
#include "core/acl/acl_groups.h"

struct default_access {
    /* If the brokers differ, the last of these counts. */
    enum default_access_rule {
        DEFAULT_ACCESS_DENY,
        DEFAULT_ACCESS_UNKNOWN, /* Kafka hides a value that is set. */
        DEFAULT_ACCESS_ALLOW
    } rule;
    struct view caller; /* This command's principal, in the client's arena; or empty. */
    enum acl_group_readers group_readers;
};

/* Asks each broker. COPY_RETRY: none has responded. */
MUST_USE enum copy_result default_access_read(struct brokers *brokers, struct default_access *out);
