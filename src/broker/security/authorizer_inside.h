/* authorizer_inside.h - the state of one shard's authorizer. */
#pragma once

#include "broker/security/audit.h"

#define AUTHORIZER_CACHE_SLOTS      1024u
#define AUTHORIZER_CACHE_NAME_BYTES 108u

/* A check that a connection has passed. */
struct authorizer_grant {
    uint64_t connection_id;
    uint64_t generation;
    uint32_t login_serial;
    uint32_t shape; /* The name's size, the operation and the resource type; 0: unused. */
    uint8_t name[AUTHORIZER_CACHE_NAME_BYTES];
};

struct authorizer_user {
    struct view type, name;
};

struct authorizer {
    struct node *node;
    struct image_watch watch;
    struct acl_index *index;     /* NULL after an allocation failed, until it is rebuilt. */
    int64_t rebuild_ms;          /* The earliest time for that. */
    uint64_t generation;         /* Counts the changes that can alter a decision. */
    uint32_t host_acl_count;     /* ACLs whose host is not `*`. */
    uint32_t group_acl_count;    /* ACLs of Group:NAME. */
    uint32_t group_reader_count; /* Brokers with ACL_GROUPS_FEATURE. */
    bool caught_up;              /* With the metadata log, once. */
    bool allow_if_none_found;
    struct audit audit;
    struct authorizer_grant cache[AUTHORIZER_CACHE_SLOTS];
    uint32_t super_user_count;
    struct authorizer_user super_users[]; /* Borrowed from the static configuration. */
};
