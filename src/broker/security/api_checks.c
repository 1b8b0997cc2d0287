/* api_checks.c - see api_checks.h. */
#include "broker/security/api_checks.h"

#include "broker/api_error.h"
#include "broker/security/auth.h"
#include "broker/security/authorizer_inside.h"

static int16_t denial(enum auth_resource resource)
{
    switch (resource) {
    case AUTH_TOPIC: return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    case AUTH_GROUP: return KAFKA_GROUP_AUTHORIZATION_FAILED;
    case AUTH_TRANSACTIONAL_ID: return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    case AUTH_CLUSTER: return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    default: return KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    }
}

static bool must_wait_for_acls(const struct api *api, const struct request *client)
{
    struct node *node = node_of(client->shard);
    return auth_applies(client) && api->permission_count > 0 && !authorizer_ready(node) &&
           !authorizer_is_super_user(node, client->principal.type, client->principal.name);
}

int16_t api_checks_permissions(const struct api_permission *permissions,
                               uint32_t count,
                               const struct request *client,
                               const void *in)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct api_permission *needed = &permissions[i];
        enum auth_resource resource = (enum auth_resource)needed->resource;
        struct view name = AUTH_CLUSTER_NAME;
        if (needed->by_handler) continue;
        if (resource != AUTH_CLUSTER)
            memcpy(&name, (const uint8_t *)in + needed->name_at, sizeof(name));
        if (!auth_allows(client, (enum auth_operation)needed->operation, resource, name))
            return denial(resource);
    }
    return KAFKA_NONE;
}

int16_t api_checks_authorize(const struct api *api, const struct request *client, const void *in)
{
    if (must_wait_for_acls(api, client)) {
        audit_not_ready(&node_of(client->shard)->authorizer->audit, client);
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    return api_checks_permissions(api->permissions, api->permission_count, client, in);
}

static bool gate_open(const struct node *node, const struct api *api)
{
    if (api->feature.size > 0 && image_feature_level(node->image, api->feature) < 1) return false;
    return api->enabled == NULL || api->enabled(node);
}

bool api_checks_pass(struct request *request)
{
    struct node *node = node_of(request->shard);
    const struct api *api = &node->process->apis[request->api->key];
    int16_t error = KAFKA_NONE;
    if (auth_applies(request) && !authorizer_ready(node) &&
        !authorizer_serves_early(node, request->listener)) {
        request_close(request,
                      "ACLs are not loaded and the listener is not in early.start.listeners");
        return false;
    }
    if (!gate_open(node, api))
        error = KAFKA_UNSUPPORTED_VERSION;
    else if (api->step == NULL || must_wait_for_acls(api, request))
        error = api_checks_authorize(api, request, request->message);
    if (error != KAFKA_NONE) api_error_reply(request, error);
    return error == KAFKA_NONE;
}
