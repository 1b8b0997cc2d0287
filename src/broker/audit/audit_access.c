/* audit_access.c - the audit lines of changes to ACLs, users, delegation tokens and quotas, and of
 * closed connections. */
#include "base/map.h"
#include "broker/activity/clients.h"
#include "broker/audit/audit_writer.h"
#include "broker/private_operation.h"
#include "core/acl/acl.h"
#include "gen/alter_client_quotas_request.h"
#include "gen/alter_client_quotas_response.h"
#include "gen/alter_user_scram_credentials_request.h"
#include "gen/alter_user_scram_credentials_response.h"
#include "gen/create_acls_request.h"
#include "gen/create_acls_response.h"
#include "gen/create_delegation_token_request.h"
#include "gen/create_delegation_token_response.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_acls_response.h"
#include "gen/describe_cluster_request.h"
#include "gen/expire_delegation_token_request.h"
#include "gen/expire_delegation_token_response.h"
#include "gen/renew_delegation_token_request.h"
#include "gen/renew_delegation_token_response.h"
#include "gen/tags/client_close.h"
#include "gen/tags/imported_credential.h"
#include "security/sasl/crypto.h"

/* An ACL, or a filter, in which a null view matches all. */
struct binding {
    struct view name, principal, host;
    int8_t type, pattern, operation, permission;
};

static void put_acl(struct audit_writer *w, struct binding acl, int16_t outcome)
{
    if (!audit_begin(w, outcome)) return;
    audit_line_format(&w->line, " permission=%s operation=%s resource-type=%s pattern=%s",
                      acl_name(ACL_PERMISSIONS, acl.permission),
                      acl_name(ACL_OPERATIONS, acl.operation), acl_name(ACL_TYPES, acl.type),
                      acl_name(ACL_PATTERNS, acl.pattern));
    audit_line_field(&w->line, "resource", acl.name);
    audit_line_field(&w->line, "acl-principal", acl.principal);
    audit_line_field(&w->line, "acl-host", acl.host);
}

/* A broker closes the connection before any authorization if an element is UNKNOWN (0). Such a
 * request changes nothing, and anybody could fill the log with its items. */
static bool is_malformed(const struct audit_writer *w, const int8_t elements[4])
{
    return w->event->response == NULL && memchr(elements, 0, 4) != NULL;
}

void audit_create_acls(struct audit_writer *w, const void *request, const void *response)
{
    const struct create_acls_request *in = request;
    const struct create_acls_response *out = response;
    audit_foreach (acl, in->creations)
        if (is_malformed(w, (int8_t[]){acl->resource_type, acl->resource_pattern_type,
                                       acl->operation, acl->permission_type}))
            return;
    for (int32_t i = 0; i < out->results.count; i++)
        audit_result(w, VIEW(""), i, out->results.items[i].error_code);
    audit_foreach (acl, in->creations)
        put_acl(w,
                (struct binding){acl->resource_name, acl->principal, acl->host, acl->resource_type,
                                 acl->resource_pattern_type, acl->operation, acl->permission_type},
                audit_outcome(w, VIEW(""), (int32_t)(acl - in->creations.items)));
}

/* A line for each ACL that has matched, and for each filter that has failed or matched none. The
 * latter may be a retry whose first attempt has deleted the ACLs on a controller that then failed.
 */
void audit_delete_acls(struct audit_writer *w, const void *request, const void *response)
{
    const struct delete_acls_request *in = request;
    const struct delete_acls_response *out = response;
    audit_foreach (filter, in->filters)
        if (is_malformed(w, (int8_t[]){filter->resource_type_filter, filter->pattern_type_filter,
                                       filter->operation, filter->permission_type}))
            return;
    audit_foreach (result, out->filter_results) {
        audit_result(w, VIEW(""), (int32_t)(result - out->filter_results.items),
                     result->error_code);
        audit_foreach (acl, result->matching_acls)
            put_acl(w,
                    (struct binding){acl->resource_name, acl->principal, acl->host,
                                     acl->resource_type, acl->pattern_type, acl->operation,
                                     acl->permission_type},
                    acl->error_code);
    }
    audit_foreach (filter, in->filters) {
        int32_t index = (int32_t)(filter - in->filters.items);
        int16_t outcome = audit_outcome(w, VIEW(""), index);
        if (outcome == KAFKA_NONE && out->filter_results.items[index].matching_acls.count > 0)
            continue;
        audit_line_truncate(&w->context, 0);
        if (outcome == KAFKA_NONE) audit_line_format(&w->context, " matches=0");
        put_acl(w,
                (struct binding){filter->resource_name_filter, filter->principal_filter,
                                 filter->host_filter, filter->resource_type_filter,
                                 filter->pattern_type_filter, filter->operation,
                                 filter->permission_type},
                outcome);
    }
}

static void put_credential(struct audit_writer *w,
                           struct view user,
                           const char *verb,
                           int8_t mechanism)
{
    bool known = mechanism == SASL_SCRAM_SHA_256 || mechanism == SASL_SCRAM_SHA_512;
    if (!audit_begin(w, audit_outcome(w, user, 0))) return;
    audit_line_field(&w->line, "user", user);
    audit_line_format(&w->line, " %s=%s", verb,
                      known ? sasl_mechanism_name((enum sasl_mechanism)mechanism) : "UNKNOWN");
}

void audit_alter_user_scram_credentials(struct audit_writer *w,
                                        const void *request,
                                        const void *response)
{
    const struct alter_user_scram_credentials_request *in = request;
    const struct alter_user_scram_credentials_response *out = response;
    audit_foreach (result, out->results)
        audit_result(w, result->user, 0, result->error_code);
    audit_foreach (deletion, in->deletions)
        put_credential(w, deletion->name, "delete", deletion->mechanism);
    audit_foreach (upsertion, in->upsertions)
        put_credential(w, upsertion->name,
                       imported_credential_present(upsertion->tags) ? "import" : "set",
                       upsertion->mechanism);
}

/* Renewals name a token only by its secret HMAC. The start of its SHA-256 connects the lines. */
static void put_fingerprint(struct audit_writer *w, struct view hmac)
{
    struct arena arena;
    if (w->outcome != KAFKA_NONE) return;
    arena_init(&arena, w->node->mem, 0);
    struct view digest = sasl_hash(&arena, SASL_SCRAM_SHA_256, hmac);
    if (!arena.failed) audit_line_format(&w->line, " fingerprint=%08x", load_be32(digest.data));
    arena_free(&arena);
}

void audit_create_delegation_token(struct audit_writer *w,
                                   const void *request,
                                   const void *response)
{
    const struct create_delegation_token_request *in = request;
    const struct create_delegation_token_response *out = response;
    if (!audit_begin(w, out->error_code)) return;
    audit_line_field(&w->line, "owner",
                     in->owner_principal_name.size > 0 ? in->owner_principal_name
                                                       : w->event->principal->name);
    if (out->token_id.size > 0) audit_line_field(&w->line, "token-id", out->token_id);
    put_fingerprint(w, out->hmac);
}

void audit_renew_delegation_token(struct audit_writer *w, const void *request, const void *response)
{
    const struct renew_delegation_token_request *in = request;
    const struct renew_delegation_token_response *out = response;
    if (!audit_begin(w, out->error_code)) return;
    audit_line_format(&w->line, " period-ms=%lld", (long long)in->renew_period_ms);
    put_fingerprint(w, in->hmac);
}

void audit_expire_delegation_token(struct audit_writer *w,
                                   const void *request,
                                   const void *response)
{
    const struct expire_delegation_token_request *in = request;
    const struct expire_delegation_token_response *out = response;
    if (!audit_begin(w, out->error_code)) return;
    audit_line_format(&w->line, " period-ms=%lld", (long long)in->expiry_time_period_ms);
    put_fingerprint(w, in->hmac);
}

/* Identifies a quota's entity, whatever the order of its parts. */
struct entity {
    struct view name; /* The greatest of the parts' names. */
    uint32_t hash;
};

static void add_part(struct entity *entity, struct view type, struct view name)
{
    if (name.size > 0 && view_compare(name, entity->name) > 0) entity->name = name;
    entity->hash ^= (uint32_t)map_hash(map_hash(name.null, type), name.null ? VIEW("") : name);
}

static void put_quota(struct audit_writer *w,
                      const struct alter_client_quotas_request_entry_data *entry)
{
    audit_foreach (part, entry->entity) {
        audit_line_field(&w->line, "entity", part->entity_type);
        audit_line_format(&w->line, ":");
        audit_line_value(&w->line, part->entity_name.null ? VIEW("<default>") : part->entity_name);
    }
    audit_foreach (op, entry->ops) {
        audit_detail(w);
        audit_line_field(&w->line, op->remove ? "delete" : "set", op->key);
        if (!op->remove) audit_line_format(&w->line, "=%.15g", op->value);
    }
}

void audit_alter_client_quotas(struct audit_writer *w, const void *request, const void *response)
{
    const struct alter_client_quotas_request *in = request;
    const struct alter_client_quotas_response *out = response;
    if (in->validate_only) return;
    audit_foreach (result, out->entries) {
        struct entity entity = {.name = VIEW("")};
        audit_foreach (part, result->entity)
            add_part(&entity, part->entity_type, part->entity_name);
        audit_result(w, entity.name, (int32_t)entity.hash, result->error_code);
    }
    audit_foreach (entry, in->entries) {
        struct entity entity = {.name = VIEW("")};
        audit_foreach (part, entry->entity)
            add_part(&entity, part->entity_type, part->entity_name);
        if (audit_begin(w, audit_outcome(w, entity.name, (int32_t)entity.hash)))
            put_quota(w, entry);
    }
}

void audit_client_close(const struct request *request, int16_t error)
{
    const struct describe_cluster_request *in = request->message;
    struct node *node = node_of(request->shard);
    struct client_close_request order;
    struct audit_event event = {&request->principal, request->client_id, request->api, in,
                                .response = &error};
    struct audit_writer w = {.node = node, .event = &event, .log = *node->say};
    if (!say_on(node->say, SAY_INFO, SAY_IN_AUDIT) || !client_close_request_read(in->tags, &order))
        return;
    if (error == KAFKA_NONE && !clients_is_valid_order(&order)) error = KAFKA_INVALID_REQUEST;
    if (!audit_begin(&w, error)) return;
    audit_line_format(&w.line, " close=%s", order.include_nodes ? "clients-and-nodes" : "clients");
    if (order.user.size > 0) audit_line_field(&w.line, "user", order.user);
    if (order.address.size > 0) audit_line_field(&w.line, "address", order.address);
    if (order.old_password) audit_line_format(&w.line, " old-password=true");
    audit_end(&w);
}
