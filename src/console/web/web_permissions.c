/* web_permissions.c - what the user may do on the cluster, or on at least one topic.
 *
 * No Kafka request tells the second, nor the first to a user who may not describe the cluster. So
 * this asks the node's authorizer. The result only disables buttons: the brokers still decide each
 * request. */
#include "broker/security/auth.h"
#include "broker/security/authorizer.h"
#include "console/web/web_call.h"
#include "core/metadata/image_credentials.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/view_text.h"

struct permissions {
    struct acl_query user;
    bool known;
    int32_t cluster, any_topic; /* Bits by operation, as in Kafka's responses. */
};

static void fill(struct shard *shard, void *argument)
{
    static const int8_t operations[] = {ACL_WRITE, ACL_CREATE, ACL_DELETE, ACL_ALTER,
                                        ACL_ALTER_CONFIGS};
    struct permissions *out = argument;
    struct node *node = node_of(shard);
    out->known =
        node->authorizer != NULL && authorizer_ready(node) && !authorizer_has_host_acls(node);
    for (size_t i = 0; out->known && i < ARRAY_SIZE(operations); i++) {
        struct acl_query query = out->user;
        query.groups = authorizer_groups(node, query.groups);
        query.operation = operations[i];
        query.resource_type = AUTH_CLUSTER;
        query.resource_name = AUTH_CLUSTER_NAME;
        if (authorizer_decide(node, &query).allowed) out->cluster |= 1 << operations[i];
        query.resource_type = AUTH_TOPIC;
        if (authorizer_allows_any(node, query)) out->any_topic |= 1 << operations[i];
    }
}

/* Validates the user's token as the listener does. */
static bool read_token(struct web_call *call, struct acl_query *out)
{
    struct sasl_exchange exchange = {.mechanism = SASL_OAUTHBEARER,
                                     .profile = call->route.profile,
                                     .thread = SASL_THREAD_BLOCKING,
                                     .wall_ms = clock_wall_ms()};
    if (oidc_check_listener(exchange.profile) != NULL) return false;
    arena_init(&exchange.arena, call->arena.mem, 0);
    struct view message = view_format(&call->arena, "n,,\001auth=Bearer %.*s\001\001",
                                      VIEW_ARG(call->login.password));
    bool valid = sasl_step(&exchange, message) == SASL_COMPLETE;
    if (valid) out->groups = view_copy(&call->arena, exchange.groups);
    sasl_exchange_free(&exchange);
    return valid && !call->arena.failed;
}

/* False: only the brokers know the principal. */
static bool identify(struct web_call *call, struct acl_query *out)
{
    *out = (struct acl_query){.principal_type = PRINCIPAL_USER,
                              .principal_name =
                                  call->route.sasl ? call->login.username : PRINCIPAL_ANONYMOUS,
                              .address = acl_network_parse(VIEW("127.0.0.1"))};
    if (call->route.sasl && call->login.mechanism == SASL_OAUTHBEARER) return read_token(call, out);
    return !call->login.delegation_token;
}

bool web_permissions(struct web_call *call)
{
    struct permissions permissions = {0};
    if (!web_connect(call)) return false; /* A broker verifies the login. */
    if (identify(call, &permissions.user) && !console_on_shard(call->http, 0, fill, &permissions))
        return console_fail(call->http, 503, "the node is not responding");
    JSON_LINE(call->out, JSON_IF(permissions.known, JSON_INT("cluster", permissions.cluster)),
              JSON_IF(permissions.known, JSON_INT("anyTopic", permissions.any_topic)));
    return true;
}

/* ---- ACLs that name a host ------------------------------------------------------------------- */

struct host_check {
    struct web_call *call;
    struct acl_query user;
    bool restricted;
};

static void check_hosts(struct shard *shard, void *argument)
{
    struct host_check *check = argument;
    struct web_call *call = check->call;
    struct node *node = node_of(shard);
    if (call->login.delegation_token) {
        const struct delegation_token_record *token =
            image_credentials_token(node->image, call->login.username, &call->arena);
        if (token == NULL) return;
        check->user.principal_name = token->owner;
        (void)view_until(&check->user.principal_name, ':');
    }
    check->restricted = authorizer_address_restricts(node, check->user);
}

/* Any other peer than the one that a trusted proxy names may itself be a proxy. */
bool web_check_host_acls(struct web_call *call)
{
    struct host_check check = {.call = call, .restricted = true};
    if (!call->http->remote || !call->route.has_host_acls) return true;
    if (!identify(call, &check.user))
        check.user.groups = call->login.delegation_token ? ACL_GROUPS_UNREAD : ACL_GROUPS_UNKNOWN;
    check.user.address = call->http->peer_is_user
                             ? acl_network_parse(view_of_string(call->http->peer))
                             : (struct acl_network){.family = ACL_NO_HOST};
    if (!console_on_shard(call->http, 0, check_hosts, &check))
        return console_fail(call->http, 503, "the node is not responding");
    return !check.restricted ||
           console_fail(
               call->http, 403,
               "some ACLs name a host and apply to you, but brokers would see this node's address instead of yours; open the console on the node or through an SSH tunnel, or have those ACLs removed; `dohle acl list` shows them");
}
