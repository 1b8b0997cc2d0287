/* auth.h - authorization of requests. */
#pragma once

#include "net/request.h"

/* Does the request's principal have this operation (AclOperation) on this resource (ResourceType)?
 * Every handler asks here, at the place in its order of checks where Kafka asks. There is no
 * authorizer yet: as in Kafka then, everything is allowed. */
enum auth_operation {
    AUTH_CHECKED_BY_STEP = 0, /* In the API table: the step authorizes each resource itself. */
    AUTH_READ = 3,
    AUTH_WRITE = 4,
    AUTH_CREATE = 5,
    AUTH_DELETE = 6,
    AUTH_ALTER = 7,
    AUTH_DESCRIBE = 8,
    AUTH_CLUSTER_ACTION = 9,
    AUTH_DESCRIBE_CONFIGS = 10,
    AUTH_ALTER_CONFIGS = 11,
    AUTH_IDEMPOTENT_WRITE = 12
};
enum auth_resource { AUTH_TOPIC = 2, AUTH_GROUP = 3, AUTH_CLUSTER = 4, AUTH_TRANSACTIONAL_ID = 5 };

bool auth_allows(const struct request *request,
                 enum auth_operation operation,
                 enum auth_resource resource,
                 struct view name);

/* May it do what brokers do: CLUSTER_ACTION on the cluster. */
bool auth_is_broker(const struct request *request);

/* What Kafka reports as authorized operations without an authorizer. */
#define AUTH_TOPIC_OPERATIONS   0x0df8
#define AUTH_CLUSTER_OPERATIONS 0x1fa0
#define AUTH_GROUP_OPERATIONS   0x0d48
#define AUTH_NOT_ASKED          INT32_MIN
