/* audit.c - see audit.h. */
#include "broker/security/audit.h"

#include <stdio.h>

#define WINDOW_MS    10000
#define WINDOW_LINES 100u
#define NAME_BYTES   300u
#define ACL_BYTES    900u

const char *audit_rule_name(const struct authorizer_decision *decision)
{
    switch (decision->rule) {
    case AUTHORIZER_DISABLED: return "NoAuthorizer";
    case AUTHORIZER_SUPER_USER: return "SuperUser";
    case AUTHORIZER_NOT_READY: return "AuthorizerNotReady";
    case AUTHORIZER_MATCHING_ACL: return "MatchingAcl";
    default: return decision->allowed ? "DefaultAllow" : "DefaultDeny";
    }
}

struct field {
    char text[NAME_BYTES];
};

/* Escaped, and quoted if it has a space: a name must not pass for another line or field. */
static struct field field_of(struct view name)
{
    struct field out;
    char escaped[NAME_BYTES - 2];
    bool spaced = strchr(say_bytes(name, escaped, sizeof(escaped)), ' ') != NULL;
    (void)snprintf(out.text, sizeof(out.text), spaced ? "\"%s\"" : "%s", escaped);
    return out;
}

static const char *acl_text(const struct access_control_entry_record *acl, char out[ACL_BYTES])
{
    (void)snprintf(
        out, ACL_BYTES,
        "StandardAcl[resourceType=%s, resourceName=%s, patternType=%s, principal=%s, host=%.100s, operation=%s, permissionType=%s]",
        acl_name(ACL_TYPES, acl->resource_type), field_of(acl->resource_name).text,
        acl_name(ACL_PATTERNS, acl->pattern_type), field_of(acl->principal).text,
        field_of(acl->host).text, acl_name(ACL_OPERATIONS, acl->operation),
        acl_name(ACL_PERMISSIONS, acl->permission_type));
    return out;
}

void audit_change(const struct say *to,
                  const char *verb,
                  const struct access_control_entry_record *acl)
{
    char text[ACL_BYTES];
    if (say_on(to, SAY_INFO, SAY_IN_AUTHORIZER))
        say(to, SAY_INFO, SAY_IN_AUTHORIZER, "%s %s", verb, acl_text(acl, text));
}

void audit_not_ready(struct audit *audit, const struct request *request)
{
    uint32_t dropped;
    if (!say_allowed(&audit->not_ready, io_now_ms(request->shard->io), &dropped)) return;
    say(node_of(request->shard)->say, SAY_WARN, SAY_IN_AUTHORIZER,
        "rejected %s from %s:%s at %s because the ACLs are not loaded; if this is a controller, add its principal to super.users",
        request->api->name, field_of(request->principal.type).text,
        field_of(request->principal.name).text, request->principal.host);
}

/* Checks whose denial never fails a request by itself. */
static bool is_optional(int16_t api_key, const struct acl_query *query)
{
    if (query->resource_type == ACL_CLUSTER)
        return query->operation == ACL_CREATE || query->operation == ACL_DELETE;
    return api_key == API_CREATE_TOPICS && query->operation == ACL_DESCRIBE_CONFIGS;
}

static bool changes_access(int16_t api_key)
{
    return api_key == API_CREATE_ACLS || api_key == API_DELETE_ACLS ||
           api_key == API_ALTER_CLIENT_QUOTAS || api_key == API_ALTER_USER_SCRAM_CREDENTIALS ||
           api_key == API_CREATE_DELEGATION_TOKEN;
}

/* May this denial be logged? Then `suppressed` is the number of those before it that were not. */
static bool within_budget(struct audit *audit,
                          const struct request *request,
                          const struct acl_query *query,
                          uint32_t *suppressed)
{
    int64_t now_ms = io_now_ms(request->shard->io);
    const int16_t codes[] = {request->api->key, query->operation, query->resource_type};
    uint64_t hash = map_hash(audit->seed, query->principal_name);
    struct audit_budget *budget = &audit->budgets[hash % AUDIT_BUDGETS];
    hash = map_hash(hash, view_of_string(request->principal.host));
    hash = map_hash(map_hash(hash, query->resource_name), view_of(codes, sizeof(codes)));
    if (now_ms >= budget->window_end_ms)
        *budget = (struct audit_budget){.window_end_ms = now_ms + WINDOW_MS,
                                        .suppressed = budget->suppressed};
    if (budget->logged == WINDOW_LINES || budget->last_hash == hash) {
        budget->suppressed++;
        return false;
    }
    *suppressed = budget->suppressed;
    *budget = (struct audit_budget){budget->window_end_ms, hash, budget->logged + 1, 0};
    return true;
}

static void log_decision(const struct request *request,
                         const struct acl_query *query,
                         const struct authorizer_decision *decision,
                         enum say_level level,
                         uint32_t suppressed)
{
    static const char *const types[ACL_TYPE_END] = {"Unknown",         "Any",     "Topic",
                                                    "Group",           "Cluster", "TransactionalId",
                                                    "DelegationToken", "User"};
    char text[ACL_BYTES], acl[ACL_BYTES + 8] = "", more[64] = "";
    if (decision->rule == AUTHORIZER_MATCHING_ACL)
        (void)snprintf(acl, sizeof(acl), "(acl=%s)", acl_text(&decision->acl, text));
    if (suppressed > 0)
        (void)snprintf(more, sizeof(more), "; %u earlier denials were not logged", suppressed);
    say(node_of(request->shard)->say, level, SAY_IN_AUTHORIZER,
        "Principal = %s:%s is %s operation = %s from host = %s on resource = %s:LITERAL:%s for request = %s with resourceRefCount = 1 based on rule %s%s%s%s",
        field_of(query->principal_type).text, field_of(query->principal_name).text,
        decision->allowed ? "Allowed" : "Denied", acl_name(ACL_OPERATIONS, query->operation),
        request->principal.host, types[query->resource_type], field_of(query->resource_name).text,
        request->api->name, audit_rule_name(decision), acl,
        decision->allowed || acl_groups_known(query->groups)
            ? ""
            : "; the groups of this login are unknown",
        more);
}

void audit_decision(struct audit *audit,
                    const struct request *request,
                    const struct acl_query *query,
                    const struct authorizer_decision *decision,
                    bool probe)
{
    const struct say *to = node_of(request->shard)->say;
    enum say_level level = changes_access(request->api->key) ? SAY_INFO : SAY_DEBUG;
    uint32_t suppressed = 0;
    if (!decision->allowed) {
        if (probe || is_optional(request->api->key, query)) return;
        audit->denied_count++;
        level = SAY_INFO;
        if (!say_on(to, SAY_DEBUG, SAY_IN_AUTHORIZER) &&
            !within_budget(audit, request, query, &suppressed))
            return;
    }
    if (say_on(to, level, SAY_IN_AUTHORIZER))
        log_decision(request, query, decision, level, suppressed);
}
