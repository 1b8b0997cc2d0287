/* acls.c - kafka-acls. */
#include <stdlib.h>
#include <unistd.h>

#include "admin/resources/acls.h"
#include "cli/scripts/script.h"
#include "core/acl/acl.h"

#define BIT(operation)   (1U << (operation))
#define DESCRIBE_VERSION 3

/* The filter for exactly one ACL, from any struct with the protocol's field names. */
#define FILTER_OF(acl)                                                                             \
    ((struct describe_acls_request){(acl)->resource_type, (acl)->resource_name,                    \
                                    (acl)->pattern_type, (acl)->principal, (acl)->host,            \
                                    (acl)->operation, .permission_type = (acl)->permission_type})

typedef struct access_control_entry_record binding;

static const char *const resource_options[ACL_TYPE_END] = {
    [ACL_TOPIC] = "topic",
    [ACL_GROUP] = "group",
    [ACL_CLUSTER] = "cluster",
    [ACL_TRANSACTIONAL_ID] = "transactional-id",
    [ACL_DELEGATION_TOKEN] = "delegation-token",
    [ACL_USER] = "user-principal",
};

/* `acls` must have been built by this function. */
static void append(struct script *script, struct acls *acls, binding acl)
{
    if ((acls->count & (acls->count - 1)) == 0) {
        const binding *before = acls->items;
        SCRIPT_LIST(script, acls->items, 2 * acls->count + 1);
        if (acls->count > 0) memcpy(acls->items, before, (size_t)acls->count * sizeof(*before));
    }
    acls->items[acls->count++] = acl;
}

static int compare_resources(const binding *a, const binding *b)
{
    int order = a->resource_type - b->resource_type;
    if (order == 0) order = view_compare(a->resource_name, b->resource_name);
    return order != 0 ? order : a->pattern_type - b->pattern_type;
}

static int compare_bindings(const void *left, const void *right)
{
    const binding *a = left, *b = right;
    int order = compare_resources(a, b);
    if (order == 0) order = view_compare(a->principal, b->principal);
    if (order == 0) order = a->operation - b->operation;
    if (order == 0) order = a->permission_type - b->permission_type;
    return order != 0 ? order : view_compare(a->host, b->host);
}

/* For what options name, which may be repeated. */
static void append_once(struct script *script, struct acls *acls, binding acl)
{
    for (int32_t i = 0; i < acls->count; i++)
        if (compare_bindings(&acls->items[i], &acl) == 0) return;
    append(script, acls, acl);
}

static const char *resource_text(struct script *script, const binding *acl)
{
    return script_format(script, "ResourcePattern(resourceType=%s, name=%s, patternType=%s)",
                         acl_name(ACL_TYPES, acl->resource_type),
                         script_shown(script, acl->resource_name),
                         acl_name(ACL_PATTERNS, acl->pattern_type));
}

static const char *entry_text(struct script *script, const binding *acl)
{
    return script_format(script, "(principal=%s, host=%s, operation=%s, permissionType=%s)",
                         script_shown(script, acl->principal), script_shown(script, acl->host),
                         acl_name(ACL_OPERATIONS, acl->operation),
                         acl_name(ACL_PERMISSIONS, acl->permission_type));
}

/* ---- options --------------------------------------------------------------------------------- */

static struct view trimmed(const char *text)
{
    return config_trim(view_of_string(text));
}

/* Kafka's script takes DescribeConfigs in any case, but not DESCRIBE_CONFIGS. */
static int8_t operation_of(struct view name)
{
    bool has_joint = view_contains(name, "_") || view_contains(name, "-");
    return has_joint ? 0 : acl_code(ACL_OPERATIONS, name);
}

/* Filters that match every ACL of the resources that the options name. */
static int read_resources(struct script *script, struct acls *out)
{
    const char *pattern = script_value(script, "resource-pattern-type"), *name;
    binding acl = {.pattern_type =
                       acl_code(ACL_PATTERNS, trimmed(pattern != NULL ? pattern : "literal")),
                   .principal = VIEW_NULL,
                   .host = VIEW_NULL,
                   .operation = ACL_ANY,
                   .permission_type = ACL_ANY};
    if (acl.pattern_type < (script_does(script, "add") ? ACL_LITERAL : ACL_ANY))
        return cli_fail(
            script->cli, CLI_USAGE,
            "--resource-pattern-type takes literal or prefixed, and in a filter also any or match");
    for (acl.resource_type = ACL_TOPIC; acl.resource_type < (int8_t)ACL_TYPE_END;
         acl.resource_type++)
        for (int at = 0;
             acl.resource_type != ACL_CLUSTER &&
             (name = script_next(script, resource_options[acl.resource_type], &at)) != NULL;) {
            acl.resource_name =
                acl.resource_type == ACL_TRANSACTIONAL_ID ? view_of_string(name) : trimmed(name);
            append_once(script, out, acl);
        }
    bool cluster = script_has(script, "idempotent") ||
                   (script_has(script, "cluster") && acl.pattern_type == ACL_LITERAL);
    if (script_has(script, "cluster") && !cluster)
        cli_warn(script->cli, "--cluster has no effect unless the pattern type is literal");
    acl.resource_type = ACL_CLUSTER;
    acl.resource_name = ACL_CLUSTER_NAME;
    acl.pattern_type = ACL_LITERAL;
    if (cluster) append(script, out, acl);
    if (out->count > 0 || script_does(script, "list")) return CLI_OK;
    return cli_fail(script->cli, CLI_USAGE,
                    "give a resource, such as --topic, --group or --cluster");
}

static uint32_t operations_of_roles(const struct script *script, int8_t type)
{
    bool producer = script_has(script, "producer"), consumer = script_has(script, "consumer");
    switch (type) {
    case ACL_TOPIC:
        return BIT(ACL_DESCRIBE) | (producer ? BIT(ACL_WRITE) | BIT(ACL_CREATE) : 0) |
               (consumer ? BIT(ACL_READ) : 0);
    case ACL_GROUP: return consumer ? BIT(ACL_READ) : 0;
    case ACL_TRANSACTIONAL_ID: return producer ? BIT(ACL_WRITE) | BIT(ACL_DESCRIBE) : 0;
    case ACL_CLUSTER: return script_has(script, "idempotent") ? BIT(ACL_IDEMPOTENT_WRITE) : 0;
    default: return 0;
    }
}

static int read_operations(struct script *script, int8_t type, uint32_t *out)
{
    const char *name;
    *out = script_has(script, "operation") ? 0 : BIT(ACL_ALL);
    if (script_has(script, "producer") || script_has(script, "consumer"))
        *out = operations_of_roles(script, type);
    for (int at = 0; (name = script_next(script, "operation", &at)) != NULL;) {
        uint32_t bit = BIT(operation_of(trimmed(name)));
        if ((bit & (acl_type_operations(type) | BIT(ACL_ALL))) == 0)
            return cli_fail(
                script->cli, CLI_USAGE,
                "a %s has no operation \"%s\"; give one of its own, in a spelling such as Read or DescribeConfigs",
                acl_name(ACL_TYPES, type), name);
        *out |= bit;
    }
    if (*out == 0)
        cli_warn(script->cli, "--%s has no effect for this role", resource_options[type]);
    return CLI_OK;
}

/* `acl` has its resource and permission. */
static int add_principals(struct script *script, binding acl, uint32_t operations, struct acls *out)
{
    bool allow = acl.permission_type == ACL_ALLOW;
    const char *hosts = allow ? "allow-host" : "deny-host", *principal, *host;
    for (int p = 0; (principal = script_next(script, allow ? "allow-principal" : "deny-principal",
                                             &p)) != NULL;) {
        if (strchr(principal, ':') == NULL)
            return cli_fail(script->cli, CLI_USAGE, "\"%s\": %s", principal, ACL_PRINCIPAL_SYNTAX);
        acl.principal = trimmed(principal);
        int h = 0;
        for (host = script_has(script, hosts) ? script_next(script, hosts, &h) : "*"; host != NULL;
             host = script_next(script, hosts, &h)) {
            acl.host = trimmed(host);
            for (acl.operation = ACL_ALL; acl.operation < (int8_t)ACL_OPERATION_END;
                 acl.operation++)
                if (operations & BIT(acl.operation)) append_once(script, out, acl);
        }
    }
    return CLI_OK;
}

static bool has_principals(const struct script *script)
{
    return script_has(script, "allow-principal") || script_has(script, "deny-principal");
}

static int read_bindings(struct script *script, binding resource, struct acls *out)
{
    uint32_t operations;
    int code = read_operations(script, resource.resource_type, &operations);
    for (resource.permission_type = ACL_DENY;
         code == CLI_OK && resource.permission_type <= ACL_ALLOW; resource.permission_type++)
        code = add_principals(script, resource, operations, out);
    return code;
}

/* ---- actions --------------------------------------------------------------------------------- */

/* Appends the ACLs of the resources that `resource` matches; NULL: of all. */
static int load(struct script *script, const binding *resource, struct acls *out)
{
    struct describe_acls_request filter = {
        ACL_ANY, VIEW_NULL, ACL_ANY, VIEW_NULL, VIEW_NULL, ACL_ANY, .permission_type = ACL_ANY};
    if (resource != NULL) {
        filter.resource_type_filter = resource->resource_type;
        filter.resource_name_filter = resource->resource_name;
        filter.pattern_type_filter = resource->pattern_type;
    }
    const struct describe_acls_response *response = acls_describe(&script->talk, &filter);
    if (response == NULL) return CLI_FAILED;
    if (response->error_code != KAFKA_NONE)
        return script_fail(script, response->error_code, response->error_message);
    for (int32_t r = 0; r < response->resources.count; r++) {
        const struct describe_acls_response_describe_acls_resource *in =
            &response->resources.items[r];
        for (int32_t i = 0; i < in->acls.count; i++)
            append(script, out,
                   (binding){.resource_type = in->resource_type,
                             .resource_name = in->resource_name,
                             .pattern_type = in->pattern_type,
                             .principal = in->acls.items[i].principal,
                             .host = in->acls.items[i].host,
                             .operation = in->acls.items[i].operation,
                             .permission_type = in->acls.items[i].permission_type});
    }
    if (out->count > 0)
        qsort(out->items, (size_t)out->count, sizeof(*out->items), compare_bindings);
    return CLI_OK;
}

static void put_listing(struct script *script, struct acls acls, const char *principal)
{
    const binding *last = NULL;
    if (principal != NULL) out_format(script->out, "ACLs for principal `%s`\n", principal);
    for (int32_t i = 0; i < acls.count; i++) {
        const binding *acl = &acls.items[i];
        if ((principal != NULL && !view_is(acl->principal, principal)) ||
            (last != NULL && compare_bindings(last, acl) == 0))
            continue;
        if (last == NULL || compare_resources(last, acl) != 0)
            out_format(script->out, "%sCurrent ACLs for resource `%s`:\n", last != NULL ? "\n" : "",
                       resource_text(script, acl));
        out_format(script->out, "\t%s\n", entry_text(script, acl));
        last = acl;
    }
    if (last != NULL) out_char(script->out, '\n');
}

static int list(struct script *script, struct acls resources)
{
    struct acls acls = {0};
    const char *principal;
    for (int32_t i = 0; i < MAX(resources.count, 1); i++)
        if (load(script, resources.count > 0 ? &resources.items[i] : NULL, &acls) != CLI_OK)
            return CLI_FAILED;
    if (!script_has(script, "principal")) put_listing(script, acls, NULL);
    for (int at = 0; (principal = script_next(script, "principal", &at)) != NULL;)
        put_listing(script, acls, principal);
    return CLI_OK;
}

static bool shows_presence(const void *answer, const void *present)
{
    const struct describe_acls_response *response = answer;
    return response->error_code != KAFKA_NONE ||
           (response->resources.count > 0) == *(const bool *)present;
}

/* Brokers apply changes in order, so it is enough to wait for the last one. */
static void await_acl(struct script *script, struct describe_acls_request acl, bool present)
{
    script_await(script,
                 (struct script_check){
                     .question = {&wire_describe_acls_request, &acl, DESCRIBE_VERSION, NULL},
                     .is_applied = shows_presence,
                     .change = &present
    });
}

static int add(struct script *script, const binding *resource, struct acls wanted)
{
    struct acls existing = {0}, missing = {0};
    if (load(script, resource, &existing) != CLI_OK) return CLI_FAILED;
    for (int32_t i = 0; i < wanted.count; i++) {
        const binding *acl = &wanted.items[i];
        if (existing.count == 0 || bsearch(acl, existing.items, (size_t)existing.count,
                                           sizeof(*acl), compare_bindings) == NULL)
            append(script, &missing, *acl);
        else
            out_format(script->out, "Acl (pattern=%s, entry=%s) already exists.\n",
                       resource_text(script, acl), entry_text(script, acl));
    }
    if (missing.count == 0) return CLI_OK;
    out_format(script->out, "Adding ACLs for resource `%s`: \n ", resource_text(script, resource));
    for (int32_t i = 0; i < missing.count; i++)
        out_format(script->out, "\t%s\n", entry_text(script, &missing.items[i]));
    out_char(script->out, '\n');
    const struct create_acls_response *response = acls_create(&script->talk, &missing);
    for (int32_t i = 0; response != NULL && i < missing.count; i++)
        if (response->results.items[i].error_code != KAFKA_NONE)
            return script_fail(script, response->results.items[i].error_code,
                               response->results.items[i].error_message);
    if (response == NULL) return CLI_FAILED;
    await_acl(script, FILTER_OF(&missing.items[missing.count - 1]), true);
    return CLI_OK;
}

static bool is_confirmed(struct script *script, const binding *resource, struct acls filters)
{
    char answer[16] = "";
    for (int32_t i = 0; has_principals(script) && i < filters.count; i++)
        (void)fprintf(script->cli->errors, "\t%s\n", entry_text(script, &filters.items[i]));
    (void)fprintf(script->cli->errors, "Remove %s ACLs of %s? (y/n) ",
                  has_principals(script) ? "these" : "all", resource_text(script, resource));
    return fgets(answer, sizeof(answer), stdin) != NULL &&
           view_is_ignoring_case(trimmed(answer), "y");
}

static int remove_bindings(struct script *script, const binding *resource, struct acls filters)
{
    if (!has_principals(script)) append(script, &filters, *resource);
    if (filters.count == 0 ||
        (!script_has(script, "force") && !is_confirmed(script, resource, filters)))
        return CLI_OK;
    const struct delete_acls_response_delete_acls_matching_acl *last = NULL;
    const struct delete_acls_response *response = acls_delete(&script->talk, &filters);
    for (int32_t i = 0; response != NULL && i < filters.count; i++) {
        const struct delete_acls_response_delete_acls_filter_result *result =
            &response->filter_results.items[i];
        if (result->error_code != KAFKA_NONE)
            return script_fail(script, result->error_code, result->error_message);
        for (int32_t m = 0; m < result->matching_acls.count; m++) {
            last = &result->matching_acls.items[m];
            if (last->error_code != KAFKA_NONE)
                return script_fail(script, last->error_code, last->error_message);
        }
    }
    if (last != NULL) await_acl(script, FILTER_OF(last), false);
    return response != NULL ? CLI_OK : CLI_FAILED;
}

static int act(struct script *script)
{
    struct acls resources = {0}, *bindings;
    int code = read_resources(script, &resources);
    if (code == CLI_OK && script_does(script, "list")) return list(script, resources);
    SCRIPT_LIST(script, bindings, resources.count);
    for (int32_t i = 0; code == CLI_OK && i < resources.count; i++)
        code = read_bindings(script, resources.items[i], &bindings[i]);
    for (int32_t i = 0; code == CLI_OK && i < resources.count; i++)
        code = (script_does(script, "add") ? add : remove_bindings)(script, &resources.items[i],
                                                                    bindings[i]);
    return code;
}

static int run(struct script *script)
{
    static const char *const needs[][2] = {
        {"producer",   "topic"          },
        {"consumer",   "topic"          },
        {"consumer",   "group"          },
        {"idempotent", "producer"       },
        {"allow-host", "allow-principal"},
        {"deny-host",  "deny-principal" }
    };
    static const char *const conflicts[][2] = {
        {"producer", "operation"     },
        {"consumer", "operation"     },
        {"producer", "deny-principal"},
        {"consumer", "deny-principal"}
    };
    for (size_t i = 0; i < ARRAY_SIZE(needs); i++)
        if (script_has(script, needs[i][0]) && !script_requires(script, needs[i][1]))
            return CLI_USAGE;
    for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
        if (!script_excludes(script, conflicts[i][0], conflicts[i][1])) return CLI_USAGE;
    if (!script_has(script, "producer") &&
        (!script_excludes(script, "consumer", "cluster") ||
         !script_excludes(script, "consumer", "transactional-id")))
        return CLI_USAGE;
    /* Without a principal, Kafka's --remove overlooks these options and removes every ACL. */
    bool narrowed = script_has(script, "operation") || script_has(script, "producer") ||
                    script_has(script, "consumer");
    if ((script_does(script, "add") || narrowed) && !has_principals(script))
        return cli_fail(script->cli, CLI_USAGE,
                        "--allow-principal or --deny-principal is required");
    if (script_does(script, "remove") && !script_has(script, "force") && isatty(STDIN_FILENO) != 1)
        return cli_fail(script->cli, CLI_USAGE, "nothing was removed; add --force to confirm");
    return script_connect(script, NULL, act);
}

static const struct script_option options[] = {
    {"list",                  SCRIPT_ACTION,  NULL,         NULL                                          },
    {"add",                   SCRIPT_ACTION,  NULL,         NULL                                          },
    {"remove",                SCRIPT_ACTION,  NULL,         NULL                                          },
    {"topic",                 SCRIPT_VALUES,  NULL,         NULL                                          },
    {"group",                 SCRIPT_VALUES,  NULL,         NULL                                          },
    {"cluster",               SCRIPT_FLAG,    NULL,         NULL                                          },
    {"transactional-id",      SCRIPT_VALUES,  NULL,         NULL                                          },
    {"delegation-token",      SCRIPT_VALUES,  NULL,         NULL                                          },
    {"user-principal",        SCRIPT_VALUES,  NULL,         NULL                                          },
    {"resource-pattern-type", SCRIPT_VALUE,   NULL,         NULL                                          },
    {"principal",             SCRIPT_VALUES,  "list",       NULL                                          },
    {"allow-principal",       SCRIPT_VALUES,  "add,remove", NULL                                          },
    {"deny-principal",        SCRIPT_VALUES,  "add,remove", NULL                                          },
    {"allow-host",            SCRIPT_VALUES,  "add,remove", NULL                                          },
    {"deny-host",             SCRIPT_VALUES,  "add,remove", NULL                                          },
    {"operation",             SCRIPT_VALUES,  "add,remove", NULL                                          },
    {"producer",              SCRIPT_FLAG,    "add,remove", NULL                                          },
    {"consumer",              SCRIPT_FLAG,    "add,remove", NULL                                          },
    {"idempotent",            SCRIPT_FLAG,    "add,remove", NULL                                          },
    {"force",                 SCRIPT_FLAG,    NULL,         NULL                                          },
    {"authorizer-properties", SCRIPT_VALUES,  NULL,         NULL                                          },
    {"authorizer",            SCRIPT_REFUSED, NULL,         "remove it; the node's own authorizer is used"},
    {NULL,                    SCRIPT_FLAG,    NULL,         NULL                                          },
};

const struct script_command script_acls = {
    .name = "kafka-acls",
    .class_name = "AclCommand",
    .instead = "acl",
    .options = options,
    .error_prefix = "Error while executing ACL command: ",
    .run = run,
};
