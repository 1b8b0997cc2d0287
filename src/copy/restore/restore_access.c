/* restore_access.c - adds a restore point's ACLs and quotas to those of the cluster. */
#include "base/map.h"
#include "broker/security/auth.h"
#include "copy/cluster/capabilities.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/default_access.h"
#include "copy/cluster/foreign_values.h"
#include "copy/cluster/protection.h"
#include "copy/restore/restore.h"
#include "gen/alter_client_quotas_request.h"
#include "gen/alter_client_quotas_response.h"
#include "gen/create_acls_request.h"
#include "gen/create_acls_response.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"

#define ACLS_PER_REQUEST 5000

static bool is_same_quota(const struct backup_quota *a, const struct backup_quota *b)
{
    uint32_t equal = 0;
    if (!view_equal(a->key, b->key) || a->entity.count != b->entity.count) return false;
    backup_foreach (one, a->entity)
        backup_foreach (other, b->entity)
            equal += view_equal(one->name, other->name) && view_equal(one->value, other->value);
    return equal == a->entity.count;
}

/* The slot that has this quota, or would get it. The order of an entity's parts does not matter. */
static const struct backup_quota **slot_of(const struct restore_quota_index *index,
                                           const struct backup_quota *quota)
{
    uint64_t hash = map_hash(0, quota->key);
    backup_foreach (part, quota->entity)
        hash ^= map_hash(map_hash(0, part->name), part->value.null ? VIEW_EMPTY : part->value);
    size_t at = hash % index->slot_count;
    while (index->slots[at] != NULL && !is_same_quota(quota, index->slots[at]))
        at = (at + 1) % index->slot_count;
    return &index->slots[at];
}

struct restore_quota_index restore_index_quotas(const struct backup_state *state,
                                                struct arena *arena)
{
    struct restore_quota_index index = {.slot_count = 2 * (size_t)state->quotas.count + 1};
    BACKUP_ARRAY(arena, index.slots, index.slot_count);
    backup_foreach (quota, state->quotas)
        *slot_of(&index, quota) = quota;
    return index;
}

const struct backup_quota *restore_find_quota(const struct restore_quota_index *index,
                                              const struct backup_quota *quota)
{
    return *slot_of(index, quota);
}

static enum copy_result drop_existing_quotas(struct restore *restore)
{
    struct backup_state cluster = {0};
    uint32_t kept = 0;
    uint32_t differing = 0;
    if (restore->state.quotas.count == 0) return COPY_OK;
    enum copy_result result = capture_quotas(&restore->brokers, &restore->arena, &cluster);
    if (result != COPY_OK) return result;
    const struct restore_quota_index existing = restore_index_quotas(&cluster, &restore->arena);
    backup_foreach (quota, restore->state.quotas) {
        const struct backup_quota *found = restore_find_quota(&existing, quota);
        differing += found != NULL && found->value != quota->value;
        if (found == NULL) restore->state.quotas.items[kept++] = *quota;
    }
    restore->state.quotas.count = kept;
    if (differing > 0)
        copy_warn(restore->job, "the cluster keeps its own value for %u of the backup's quotas",
                  differing);
    return COPY_OK;
}

/* Brokers check this for each write. Without it, a restore would only leave empty topics behind. */
enum copy_result restore_check_administrator(void *context)
{
    struct brokers *brokers = context;
    struct describe_cluster_request request = {.include_cluster_authorized_operations = true};
    const struct describe_cluster_response *response =
        brokers_ask(brokers, -1, &wire_describe_cluster_request, &request, 0);
    if (response == NULL) return COPY_RETRY;
    if (response->error_code != KAFKA_NONE ||
        ((uint32_t)response->cluster_authorized_operations & 1U << AUTH_ALTER) != 0)
        return brokers_check(brokers, response->error_code, response->error_message,
                             "describe the cluster");
    (void)copy_fail(
        brokers->job,
        "this needs the Alter permission on the cluster; give an administrator's login with -F FILE");
    return COPY_FAILED;
}

enum copy_result restore_check_group_denials(struct brokers *brokers,
                                             const struct backup_state *state)
{
    struct default_access here;
    if (!state->denies_groups) return COPY_OK;
    enum copy_result result = default_access_read(brokers, &here);
    if (result != COPY_OK || here.group_readers == ACL_READERS_ALL) return result;
    (void)copy_fail(
        brokers->job,
        "this cluster would ignore the source's DENY ACLs for groups; set %s on each of its brokers, or use --skip acls",
        ACL_GROUPS_CONFIG);
    return COPY_FAILED;
}

enum copy_result restore_check_access(void *context)
{
    struct restore *restore = context;
    if (capabilities_is_kafka(&restore->brokers) && restore->state.topics.count > 0) {
        (void)copy_fail(restore->job, "%s is not a Dohle cluster; give the address of one with -b",
                        restore->brokers.talk.config.bootstrap);
        return COPY_FAILED;
    }
    enum copy_result result = restore_check_administrator(&restore->brokers);
    if (result == COPY_OK) result = drop_existing_quotas(restore);
    if (result != COPY_OK || restore->state.acls.count == 0) return result;
    const struct describe_acls_response *response = capture_describe_acls(&restore->brokers);
    if (response == NULL) return COPY_RETRY;
    if (response->error_code == KAFKA_NONE)
        return restore_check_group_denials(&restore->brokers, &restore->state);
    return brokers_check(&restore->brokers, response->error_code, response->error_message,
                         "restore the ACLs (--skip acls leaves them out)");
}

enum copy_result restore_change_quota(struct brokers *brokers,
                                      const struct backup_quota *quota,
                                      enum restore_quota_change change)
{
    struct alter_client_quotas_request_op_data operation = {
        quota->key, quota->value, .remove = change == RESTORE_QUOTA_DELETE};
    struct alter_client_quotas_request_entry_data entry = {.ops.items = &operation, .ops.count = 1};
    struct alter_client_quotas_request request = {
        .entries.items = &entry, .entries.count = 1, .validate_only = brokers->only_validates};
    BACKUP_ARRAY(&brokers->talk.arena, entry.entity.items, quota->entity.count);
    backup_foreach (part, quota->entity)
        entry.entity.items[entry.entity.count++] = (struct alter_client_quotas_request_entity_data){
            part->name, .entity_name = part->value};
    const struct alter_client_quotas_response *response =
        brokers_ask(brokers, -1, &wire_alter_client_quotas_request, &request, 1);
    if (response == NULL || response->entries.count != 1) return COPY_RETRY;
    struct view text = foreign_values_describe_quota(&brokers->talk.arena, quota);
    return brokers_check(brokers, response->entries.items->error_code,
                         response->entries.items->error_message,
                         "change %.*s (--skip quotas leaves all out)", VIEW_ARG(text));
}

enum copy_result restore_quotas(void *context)
{
    struct restore *restore = context;
    enum copy_result result = drop_existing_quotas(restore);
    backup_foreach (quota, restore->state.quotas)
        if (result == COPY_OK)
            result = restore_change_quota(&restore->brokers, quota, RESTORE_QUOTA_SET);
    return result;
}

/* A cluster that allows everyone by default must not open the topics that the source restricted. */
enum copy_result restore_protect_topics(void *context)
{
    struct restore *restore = context;
    const struct backup_state *state = &restore->state;
    struct brokers *to = &restore->brokers;
    struct backup_state local = {0};
    struct default_access here = {0};
    if (restore->access.acls.count == 0 && !state->denies_by_default) return COPY_OK;
    enum copy_result result = capture_acls(to, &restore->arena, &local);
    if (result == COPY_OK && local.has_authorizer) result = default_access_read(to, &here);
    backup_foreach (topic, state->topics) {
        if (result != COPY_OK || here.rule == DEFAULT_ACCESS_DENY) break;
        if (protection_any_covers(&local, topic->target) ||
            protection_any_covers(state, topic->target))
            continue;
        bool was_restricted =
            state->denies_by_default || protection_any_covers(&restore->access, topic->name);
        if (was_restricted && here.rule == DEFAULT_ACCESS_ALLOW) {
            if (protection_denies_group(&restore->access, topic->name))
                result = restore_check_group_denials(to, state);
            if (result != COPY_OK) break;
            struct backup_state wanted = protection_for(to, &restore->access, topic, here.caller);
            protection_warn_restricted(restore->job, topic->target);
            result = restore_create_acls(to, &wanted);
        } else if (was_restricted || !state->allows_by_default) {
            protection_warn_unknown(restore->job, topic->target);
        }
    }
    return result;
}

enum copy_result restore_acls(void *context)
{
    struct restore *restore = context;
    return restore_create_acls(&restore->brokers, &restore->state);
}

static void warn_about_groups(struct brokers *brokers, const struct backup_state *created)
{
    struct default_access here;
    uint32_t count = 0;
    backup_foreach (acl, created->acls)
        count += acl_groups_is_principal(acl->principal);
    if (count > 0 && default_access_read(brokers, &here) == COPY_OK &&
        here.group_readers != ACL_READERS_ALL)
        copy_warn(brokers->job,
                  "%u of the copied ACLs name a group, and need %s on each broker of this cluster",
                  count, ACL_GROUPS_CONFIG);
}

enum copy_result restore_create_acls(struct brokers *brokers, const struct backup_state *state)
{
    struct create_acls_request request = {0};
    BACKUP_ARRAY(&brokers->talk.arena, request.creations.items,
                 MIN(state->acls.count, (uint32_t)ACLS_PER_REQUEST));
    for (uint32_t next = 0; next < state->acls.count;) {
        for (request.creations.count = 0;
             next < state->acls.count && request.creations.count < ACLS_PER_REQUEST; next++) {
            const struct backup_acl *acl = &state->acls.items[next];
            request.creations.items[request.creations.count++] =
                (struct create_acls_request_acl_creation){(int8_t)acl->resource_type,
                                                          acl->resource,
                                                          (int8_t)acl->pattern_type,
                                                          acl->principal,
                                                          acl->host,
                                                          (int8_t)acl->operation,
                                                          .permission_type =
                                                              (int8_t)acl->permission};
        }
        const struct create_acls_response *response =
            brokers_ask(brokers, -1, &wire_create_acls_request, &request, 3);
        if (response == NULL) return COPY_RETRY;
        backup_foreach (result, response->results)
            if (result->error_code != KAFKA_NONE)
                return brokers_check(brokers, result->error_code, result->error_message,
                                     "create an ACL (--skip acls leaves all out)");
    }
    warn_about_groups(brokers, state);
    return COPY_OK;
}
