/* explain_access.c - why a principal is allowed or denied an operation on a resource. */
#include <ctype.h>

#include "broker/monitoring/explain.h"
#include "broker/security/audit.h"
#include "broker/security/sasl_node.h"
#include "text/json_writer.h"
#include "text/percent.h"
#include "text/shell.h"

enum word { PRINCIPAL, OPERATION, RESOURCE, HOST, WORDS };

struct access {
    uint8_t bytes[1500];
    struct view words[WORDS];
    struct view tail;    /* The path after the words. */
    bool ignores_groups; /* The question has groups, but this node reads none. */
    struct acl_query query;
    struct authorizer_decision decision;
    struct authorizer_decision if_unknown; /* For the same login with unknown groups. */
    bool by_cluster;              /* `decision` is that for the same operation on the cluster. */
    const char *other_permission; /* A note, or NULL. */
};

static bool split(struct view rest, struct access *access)
{
    uint8_t *at = access->bytes;
    struct view word;
    if (rest.size > sizeof(access->bytes)) return false;
    for (uint32_t i = 0; i < WORDS; i++) {
        if (!authorizer_next_item(&rest, '/', &word)) return false;
        access->words[i] = percent_decode_to(at, word);
        at += access->words[i].size;
    }
    access->tail = rest;
    return true;
}

/* The tail is empty, "unknown-groups" or "member-of/NAME...". The principal Group:NAME stands for a
 * member without ACLs of its own. False: the tail is invalid. */
static bool parse_groups(const struct node *node, struct access *access, struct arena *arena)
{
    struct acl_query *query = &access->query;
    struct view rest = access->tail;
    struct view word = VIEW_EMPTY;
    struct view *names = arena_get(arena, (rest.size + 1) * sizeof(*names));
    uint8_t *at = arena_get(arena, rest.size + 1);
    uint32_t count = 0;
    bool unknown = view_is(rest, "unknown-groups");
    if (arena->failed ||
        (authorizer_next_item(&rest, '/', &word) && !unknown && !view_is(word, "member-of")))
        return false;
    for (; authorizer_next_item(&rest, '/', &word); at += names[count++].size)
        names[count] = percent_decode_to(at, word);
    if (acl_groups_is_principal(access->words[PRINCIPAL])) {
        names[count++] = query->principal_name;
        query->principal_type = PRINCIPAL_USER;
        query->principal_name = VIEW_EMPTY;
    }
    access->ignores_groups = count > 0 && !sasl_node_reads_groups(node->process) &&
                             !(node->options.controller_only && authorizer_uses_groups(node));
    query->groups = unknown || access->ignores_groups ? authorizer_groups(node, ACL_GROUPS_UNREAD)
                                                      : acl_groups_of(arena, names, count);
    return !arena->failed;
}

/* NULL, or what is wrong. */
static const char *parse(struct view rest, struct access *access)
{
    struct acl_query *query = &access->query;
    if (!split(rest, access))
        return "the path is /explain/access/PRINCIPAL/OPERATION/RESOURCE/ADDRESS, each percent-encoded";
    if (!acl_split(access->words[PRINCIPAL], &query->principal_type, &query->principal_name))
        return ACL_PRINCIPAL_SYNTAX;
    if (!acl_parse_resource(access->words[RESOURCE], &query->resource_type, &query->resource_name))
        return ACL_RESOURCE_SYNTAX;
    query->operation = acl_code(ACL_OPERATIONS, access->words[OPERATION]);
    if (query->operation <= ACL_ALL)
        return "expected one operation, such as read, write or describe; see dohle help acl add";
    query->address = acl_network_parse(access->words[HOST]);
    return query->address.bits == (query->address.family == ACL_IPV4 ? 32 : 128)
               ? NULL
               : "the host must be an IP address";
}

/* A broker lets a login with Create on the cluster create any topic. */
static struct authorizer_decision decide(struct node *node,
                                         struct acl_query query,
                                         bool *by_cluster)
{
    struct authorizer_decision decision = authorizer_decide(node, &query);
    *by_cluster = false;
    if (decision.allowed || query.resource_type != ACL_TOPIC || query.operation != ACL_CREATE)
        return decision;
    query.resource_type = ACL_CLUSTER;
    query.resource_name = ACL_CLUSTER_NAME;
    struct authorizer_decision on_cluster = authorizer_decide(node, &query);
    *by_cluster = on_cluster.allowed;
    return on_cluster.allowed ? on_cluster : decision;
}

static bool names_groups(const struct access *access)
{
    return access->tail.size > 0 || acl_groups_is_principal(access->words[PRINCIPAL]);
}

/* Says what the login may do by another permission than the one in question, or is NULL. */
static const char *other_permission(struct node *node, const struct access *access)
{
    struct acl_query query = access->query;
    if (access->by_cluster) return "Create on the cluster allows creating any topic";
    if (access->decision.allowed) return NULL;
    if (query.resource_type == ACL_CLUSTER && query.operation == ACL_IDEMPOTENT_WRITE) {
        query.resource_type = ACL_TOPIC;
        query.operation = ACL_WRITE;
        return authorizer_allows_any(node, query)
                   ? "an idempotent producer works all the same, because this login may write to a topic"
                   : NULL;
    }
    if (query.resource_type != ACL_TOPIC || query.operation != ACL_DELETE) return NULL;
    query.resource_type = ACL_CLUSTER;
    query.resource_name = ACL_CLUSTER_NAME;
    return authorizer_decide(node, &query).allowed
               ? "this login may delete the whole topic all the same, because it has Delete on the cluster"
               : NULL;
}

static void decide_both(struct node *node, struct access *access)
{
    struct acl_query unknown = access->query;
    bool by_cluster;
    access->decision = decide(node, access->query, &access->by_cluster);
    access->other_permission = other_permission(node, access);
    unknown.groups = authorizer_groups(node, ACL_GROUPS_UNREAD);
    access->if_unknown =
        names_groups(access) ? access->decision : decide(node, unknown, &by_cluster);
}

static int explain(struct shard *shard, struct view rest, struct out *out, struct access *access)
{
    const char *problem = parse(rest, access);
    struct arena arena;
    arena_init(&arena, shard->mem, 0);
    if (problem == NULL && !parse_groups(node_of(shard), access, &arena))
        problem = arena.failed
                      ? "out of memory"
                      : "only /unknown-groups or /member-of/NAME... may follow the address";
    if (problem == NULL)
        decide_both(node_of(shard), access);
    else
        out_format(out, "%s\n", problem);
    access->query.groups = VIEW_EMPTY;
    arena_free(&arena);
    return problem == NULL ? 200 : 400;
}

static void put_code(struct out *out, enum acl_element element, int8_t code)
{
    for (const char *at = acl_name(element, code); *at != '\0'; at++)
        out_char(out, (char)(*at == '_' ? '-' : tolower((unsigned char)*at)));
}

/* As one word that is safe to paste into a shell. */
static void put_word(struct out *out, struct view text)
{
    char *word = mem_get(out->mem, SHELL_QUOTE_BYTES(text.size));
    out->failed |= word == NULL;
    if (word == NULL) return;
    out_text(out, shell_quote(word, text));
    mem_put(out->mem, word, SHELL_QUOTE_BYTES(text.size));
}

/* As the arguments of `dohle acl add`. */
static void put_acl(struct out *out, const struct access_control_entry_record *acl)
{
    put_word(out, acl->principal);
    out_char(out, ' ');
    put_code(out, ACL_OPERATIONS, acl->operation);
    out_char(out, ' ');
    put_code(out, ACL_TYPES, acl->resource_type);
    if (acl->resource_type != ACL_CLUSTER) {
        out_char(out, ':');
        put_word(out, acl->resource_name);
    }
    if (acl->pattern_type == ACL_PREFIXED) out_text(out, " --prefixed");
    if (acl->permission_type != ACL_ALLOW) out_text(out, " --deny");
    if (view_is(acl->host, "*")) return;
    out_text(out, " --host ");
    put_word(out, acl->host);
}

static bool has_fix(const struct access *access)
{
    return !access->decision.allowed && access->decision.rule != AUTHORIZER_NOT_READY &&
           !access->ignores_groups;
}

static void put_fix(struct out *out, const struct access *access)
{
    const struct access_control_entry_record missing = {
        .resource_type = access->query.resource_type,
        .resource_name = access->query.resource_name,
        .pattern_type = ACL_LITERAL,
        .principal = access->words[PRINCIPAL],
        .host = VIEW("*"),
        .operation = access->query.operation,
        .permission_type = ACL_ALLOW,
    };
    bool by_acl = access->decision.rule == AUTHORIZER_MATCHING_ACL;
    out_text(out, by_acl ? "dohle acl remove " : "dohle acl add ");
    put_acl(out, by_acl ? &access->decision.acl : &missing);
}

static const char *reason(const struct authorizer_decision *decision)
{
    switch (decision->rule) {
    case AUTHORIZER_DISABLED: return "authorizer.class.name is not set, so ACLs are not enforced";
    case AUTHORIZER_SUPER_USER: return "the principal is in super.users";
    case AUTHORIZER_NOT_READY: return "ACLs are not loaded; see the node's log";
    case AUTHORIZER_NONE_MATCHED:
        return "the resource has ACLs, but none for this principal, operation and host";
    case AUTHORIZER_NONE_FOUND:
        return decision->allowed
                   ? "no ACL covers the resource, and allow.everyone.if.no.acl.found is true"
                   : "no ACL covers the resource";
    default:
        return decision->allowed ? "an ALLOW ACL matches"
                                 : "a DENY ACL matches, which overrides any ALLOW";
    }
}

static bool depends_on_groups(const struct access *access)
{
    return access->decision.allowed && !access->if_unknown.allowed &&
           access->if_unknown.rule == AUTHORIZER_MATCHING_ACL;
}

/* Whose groups are unknown on this node. */
static const char *unknown_logins(const struct node *node)
{
    return sasl_node_groups_claim(node->process) == ACL_CLAIM_OPTIONAL
               ? "a delegation token, or a token whose groups claim cannot be read"
               : "a delegation token, or a token without the groups claim unless " ACL_GROUPS_OPTIONAL_CONFIG
                 " is true";
}

/* NULL: there is nothing to add. */
static const char *note(const struct node *node, const struct access *access)
{
    if (access->ignores_groups)
        return "this node does not read groups; set " ACL_GROUPS_CONFIG
               " for a listener with OAUTHBEARER";
    if (access->other_permission != NULL) return access->other_permission;
    if (view_is(access->tail, "unknown-groups") &&
        access->decision.rule == AUTHORIZER_MATCHING_ACL &&
        acl_groups_is_principal(access->decision.acl.principal))
        return "the DENY ACLs of all groups apply to a login whose groups are unknown; with " ACL_GROUPS_OPTIONAL_CONFIG
               "=true, a token without the groups claim is in no group";
    if (names_groups(access) || access->decision.rule == AUTHORIZER_SUPER_USER ||
        !authorizer_has_group_acls(node) || !authorizer_uses_groups(node))
        return NULL;
    return "this is for a login in no group, as with a password; for a token, use --member-of or --unknown-groups";
}

int explain_access_text(struct shard *shard, struct view rest, struct out *out)
{
    struct access access;
    int status = explain(shard, rest, out, &access);
    if (status != 200) return status;
    out_text(out, access.decision.allowed ? "allowed from " : "denied from ");
    out_escaped(out, access.words[HOST]);
    out_format(out, ": %s", reason(&access.decision));
    if (access.decision.rule == AUTHORIZER_MATCHING_ACL) {
        out_text(out, "\n  ACL: ");
        put_acl(out, &access.decision.acl);
    }
    if (has_fix(&access)) {
        out_text(out, "\n  to change that: ");
        put_fix(out, &access);
    }
    if (depends_on_groups(&access)) {
        out_format(out, "\n  but denied if the login's groups are unknown, as with %s\n  ACL: ",
                   unknown_logins(node_of(shard)));
        put_acl(out, &access.if_unknown.acl);
    }
    const char *remark = note(node_of(shard), &access);
    if (remark != NULL) out_format(out, "\n  note: %s", remark);
    out_char(out, '\n');
    return status;
}

int explain_access_json(struct shard *shard, struct view rest, struct out *out)
{
    struct access access;
    struct out acl = {.mem = out->mem}, fix = {.mem = out->mem};
    int status = explain(shard, rest, out, &access);
    if (status != 200) return status;
    bool by_acl = access.decision.rule == AUTHORIZER_MATCHING_ACL;
    if (by_acl) put_acl(&acl, &access.decision.acl);
    if (has_fix(&access)) put_fix(&fix, &access);
    const char *remark = note(node_of(shard), &access);
    JSON_LINE(out, JSON_BOOL("allowed", access.decision.allowed),
              JSON_TEXT("rule", audit_rule_name(&access.decision)),
              JSON_TEXT("reason", reason(&access.decision)),
              JSON_NULLABLE("host", access.words[HOST]),
              JSON_NULLABLE("acl", by_acl ? out_so_far(&acl) : VIEW_NULL),
              JSON_NULLABLE("fix", has_fix(&access) ? out_so_far(&fix) : VIEW_NULL),
              JSON_IF(depends_on_groups(&access), JSON_BOOL("deniedIfGroupsUnknown", true)),
              JSON_IF(remark != NULL, JSON_TEXT("note", remark)));
    out_free(&acl);
    out_free(&fix);
    return status;
}
