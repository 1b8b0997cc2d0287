/* auth.h - authorization of requests. Without an authorizer everything is allowed.
 *
 * Permissions that cover a whole request are in the API table. A handler checks the others here, at
 * the place in its order of checks where Kafka does: a name is authorized before it is looked up.
 * Thread: the request's shard, never a worker. */
#pragma once

#include "broker/broker.h"

/* The codes of Kafka's AclOperation and ResourceType. */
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

/* False without an authorizer, and for a request that the node sent to itself (shard/rpc.h). */
static inline bool auth_applies(const struct request *request)
{
    return auth_enabled(node_of(request->shard)) &&
           (request->connection_id != 0 || request->subrequest == NULL);
}

/* May the request's principal, from its address, do this? The decision goes to the audit log. */
bool auth_allows(const struct request *request,
                 enum auth_operation operation,
                 enum auth_resource resource,
                 struct view name);

/* The same, but a denial is not audited: for filtering a listing, or the first of two alternatives.
 */
bool auth_probe(const struct request *request,
                enum auth_operation operation,
                enum auth_resource resource,
                struct view name);

/* Is the operation allowed on at least one resource of this type? */
bool auth_allows_any(const struct request *request,
                     enum auth_operation operation,
                     enum auth_resource resource);

/* May it do what brokers do: CLUSTER_ACTION on the cluster. */
bool auth_is_broker(const struct request *request);

/* The value of an AuthorizedOperations field. */
int32_t auth_operations(const struct request *request,
                        enum auth_resource resource,
                        struct view name);

#define AUTH_NOT_ASKED INT32_MIN
