/* auth.h - authorization of requests. */
#pragma once

#include "broker/broker.h"

/* Does the request's principal have this operation (AclOperation) on this resource (ResourceType)?
 * Every handler asks here, at the place in its order of checks where Kafka asks. There is no
 * authorizer yet: as in Kafka then, everything is allowed. */
enum auth_operation {
    AUTH_READ = 3,
    AUTH_WRITE = 4,
    AUTH_CREATE = 5,
    AUTH_DELETE = 6,
    AUTH_ALTER = 7,
    AUTH_DESCRIBE = 8,
    AUTH_CLUSTER_ACTION = 9,
    AUTH_DESCRIBE_CONFIGS = 10,
    AUTH_ALTER_CONFIGS = 11,
    AUTH_IDEMPOTENT_WRITE = 12,
    AUTH_CREATE_TOKENS = 13,
    AUTH_DESCRIBE_TOKENS = 14,
    AUTH_TWO_PHASE_COMMIT = 15
};
enum auth_resource {
    AUTH_TOPIC = 2,
    AUTH_GROUP = 3,
    AUTH_CLUSTER = 4,
    AUTH_TRANSACTIONAL_ID = 5,
    AUTH_DELEGATION_TOKEN = 6,
    AUTH_USER = 7
};

#define AUTH_CLUSTER_NAME VIEW("kafka-cluster")

static inline bool auth_enabled(const struct node *node)
{
    return node->authorizer != NULL;
}

bool auth_allows(const struct request *request,
                 enum auth_operation operation,
                 enum auth_resource resource,
                 struct view name);

/* The same, but a denial is not audited: for filtering a listing, or the first of two alternatives.
 */
static inline bool auth_probe(const struct request *request,
                              enum auth_operation operation,
                              enum auth_resource resource,
                              struct view name)
{
    return auth_allows(request, operation, resource, name);
}

/* Is the operation allowed on at least one resource of this type? */
static inline bool auth_allows_any(const struct request *request,
                                   enum auth_operation operation,
                                   enum auth_resource resource)
{
    return auth_allows(request, operation, resource, VIEW("*"));
}

/* May it do what brokers do: CLUSTER_ACTION on the cluster. */
bool auth_is_broker(const struct request *request);

/* What Kafka reports as authorized operations without an authorizer. */
#define AUTH_TOPIC_OPERATIONS   0x0df8
#define AUTH_CLUSTER_OPERATIONS 0x1fa0
#define AUTH_GROUP_OPERATIONS   0x0d48
#define AUTH_NOT_ASKED          INT32_MIN
