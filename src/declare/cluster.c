/* cluster.c - reads what a cluster has, completely or not at all. See steps.h. */
#include "admin/moves/reassignments.h"
#include "admin/resources/acls.h"
#include "admin/tasks/config_input.h"
#include "admin/tasks/quotas.h"
#include "core/restore.h"
#include "declare/steps.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/list_partition_reassignments_request.h"

/* ---- topics ---------------------------------------------------------------------------------- */

bool declare_fetch_metadata(struct declare_plan *plan)
{
    struct talk *talk = plan->talk;
    if (!talk_try_metadata_call(talk, &(struct talk_call){0}))
        declare_stop(plan, DECLARE_UNAVAILABLE, DECLARE_NO_PLACE, "could not read the metadata: %s",
                     talk->problem);
    else if (talk->metadata->brokers.count <= 0)
        declare_stop(plan, DECLARE_UNAVAILABLE, DECLARE_NO_PLACE,
                     "the metadata lists no broker; run `dohle cluster health`");
    return declare_is_ok(plan);
}

/* The config that the broker's message names. One name can be a part of another. */
static const struct declare_pair *refused_config(const struct declare_topic *topic,
                                                 const struct topics_result *result)
{
    const struct declare_pair *found = NULL;
    if (topic == NULL || result->message.size == 0) return NULL;
    declare_foreach (config, topic->configs)
        if (view_contains(result->message, view_string(config->name)) &&
            (found == NULL || config->name.size > found->name.size))
            found = config;
    return found;
}

bool declare_check_topic(struct declare_plan *plan, const struct topics_result *result)
{
    if (result->error == KAFKA_NONE) return true;
    const struct declare_topic *topic = declaration_find_topic(plan->declaration, result->name);
    const struct declare_pair *config = refused_config(topic, result);
    struct declare_place place = topic != NULL ? topic->place : DECLARE_NO_PLACE;
    struct view hint = VIEW_NULL;
    if (config != NULL) {
        place = config->place;
        hint = config_input_hint(CONFIG_TOPIC, config->name, config->value, plan->arena);
    }
    (void)declare_check(plan, place,
                        declare_format(plan->arena, "topic \"%.*s\"", VIEW_ARG(result->name)),
                        result->error, result->message);
    if (!hint.null) declare_hint(plan, "%.*s", VIEW_ARG(hint));
    if (result->error == KAFKA_INVALID_REPLICATION_FACTOR && declare_updates(plan))
        declare_hint(plan, "start more brokers, or add --max-replicas %d",
                     plan->talk->metadata->brokers.count);
    return false;
}

declare_topic_results declare_fetch_configs(struct declare_plan *plan, const declare_names *names)
{
    declare_topic_results results = {.count = names->count};
    int32_t count = (int32_t)names->count;
    DECLARE_ARRAY(plan->arena, results.items, count);
    declare_foreach (name, *names) {
        const topic_metadata *topic = talk_find_topic(plan->talk, *name);
        if (topic == NULL || topic->error_code != KAFKA_NONE || topic->partitions.count <= 0 ||
            declare_count_replicas(plan, topic).lowest <= 0)
            declare_stop(plan, DECLARE_UNAVAILABLE, DECLARE_NO_PLACE,
                         "the metadata of topic \"%.*s\" is incomplete; run `dohle cluster health`",
                         VIEW_ARG(*name));
    }
    if (declare_is_ok(plan) &&
        declare_responded(
            plan, topics_describe_configs(plan->talk, names->items, count, results.items) == count))
        declare_foreach (result, results)
            (void)declare_check_topic(plan, result);
    if (!declare_is_ok(plan)) results.count = 0;
    return results;
}

const configs_entry *declare_find_config(const struct configs *configs, struct view name)
{
    declare_foreach (entry, *configs)
        if (view_equal(entry->name, name)) return entry;
    return NULL;
}

bool declare_is_override(const configs_entry *entry)
{
    return entry != NULL &&
           configs_is_override((struct configs_resource){CONFIGS_TOPIC, ""}, entry) &&
           !declare_is_managed_config(entry->name);
}

bool declare_is_mirrored(const struct configs *configs)
{
    const configs_entry *id = declare_find_config(configs, VIEW(RESTORE_CONFIG));
    return id != NULL && id->value.size > 0;
}

/* A reassignment ends as soon as all replicas are in sync. */
static bool may_be_reassigned(const partition_metadata *partition)
{
    return partition->isr_nodes.count < partition->replica_nodes.count;
}

static bool may_have_reassignments(const struct metadata_response *metadata)
{
    declare_foreach (topic, metadata->topics)
        declare_foreach (partition, topic->partitions)
            if (may_be_reassigned(partition)) return true;
    return false;
}

/* Briefly, because an export needs no controller otherwise. */
static const reassignments *try_reassignments(struct talk *talk)
{
    struct list_partition_reassignments_request request = {.timeout_ms = talk->timeout_ms,
                                                           .topics.count = -1};
    const reassignments *list =
        talk_try_briefly(talk, &(struct talk_question){&wire_list_partition_reassignments_request,
                                                       &request, 0, NULL});
    return list != NULL && list->error_code == KAFKA_NONE ? list : NULL;
}

/* One list would miss a reassignment that ends, or else one that begins, between the requests. */
bool declare_fetch_replicas(struct declare_plan *plan)
{
    if (!declare_fetch_metadata(plan)) return false;
    if (!declare_updates(plan) || !may_have_reassignments(plan->talk->metadata)) return true;
    plan->reassignments[0] = try_reassignments(plan->talk);
    if (plan->reassignments[0] != NULL && declare_fetch_metadata(plan))
        plan->reassignments[1] = try_reassignments(plan->talk);
    return declare_is_ok(plan);
}

struct declare_replicas declare_count_replicas(const struct declare_plan *plan,
                                               const topic_metadata *topic)
{
    struct declare_replicas found = {INT16_MAX, .is_uncertain = plan->reassignments[0] == NULL};
    declare_foreach (partition, topic->partitions) {
        int32_t count = partition->replica_nodes.count;
        found.is_uncertain &= may_be_reassigned(partition);
        for (size_t i = 0; i < ARRAY_SIZE(plan->reassignments); i++) {
            const reassignment *ongoing =
                plan->reassignments[i] == NULL || !may_be_reassigned(partition)
                    ? NULL
                    : reassignments_find(plan->reassignments[i], topic->name,
                                         partition->partition_index);
            if (ongoing != NULL)
                count = ongoing->replicas.count - MAX(ongoing->removing_replicas.count, 0);
        }
        found.has_extra |= count < partition->replica_nodes.count;
        found.lowest = MIN(found.lowest, count);
        found.highest = MAX(found.highest, count);
    }
    return found;
}

/* ---- users, quotas and ACLs ------------------------------------------------------------------ */

declare_users declare_fetch_users(struct declare_plan *plan)
{
    declare_users users = {0};
    struct view what = VIEW("could not list the users");
    const struct describe_user_scram_credentials_response *response = users_describe(plan->talk);
    if (!declare_responded(plan, response != NULL) ||
        !declare_check(plan, DECLARE_NO_PLACE, what, response->error_code, response->error_message))
        return users;
    declare_foreach (entry, response->results) {
        if (!declare_check(plan, DECLARE_NO_PLACE, what, entry->error_code, entry->error_message))
            return (declare_users){0};
        struct declare_user *user = DECLARE_ADD(plan->arena, users);
        user->name = entry->user;
        declare_foreach (info, entry->credential_infos)
            if (info->mechanism == SASL_SCRAM_SHA_256 || info->mechanism == SASL_SCRAM_SHA_512)
                user->mechanisms |= 1U << info->mechanism;
    }
    DECLARE_SORT(users, declare_compare_names);
    return users;
}

bool declare_take_entity_part(struct declare_quota *quota, struct view type, struct view name)
{
    for (int i = 0; i < DECLARE_ENTITY_TYPES; i++) {
        if (!view_is(type, declare_entity_types[i])) continue;
        quota->entity[i] = name.null ? VIEW(DECLARE_DEFAULT_ENTITY) : name;
        return !view_is(name, DECLARE_DEFAULT_ENTITY);
    }
    return false;
}

/* A login that may not read a kind can still apply a file that has none of it. */
static bool is_tolerated(struct declare_plan *plan,
                         enum declare_need need,
                         int16_t error,
                         const char *kind)
{
    if (need == DECLARE_REQUIRED || error != KAFKA_CLUSTER_AUTHORIZATION_FAILED) return false;
    if (plan->declaration->principals.count > 0)
        declare_notice(
            plan, DECLARE_NO_PLACE,
            "this login may not list the %s of the declared users; give an administrator's login with -F FILE, or add --skip %s",
            kind, kind);
    return true;
}

declare_quotas declare_fetch_quotas(struct declare_plan *plan, enum declare_need need)
{
    declare_quotas quotas = {0};
    struct describe_client_quotas_request all = {0};
    const struct describe_client_quotas_response *response =
        talk_ask(plan->talk, TALK_ANY,
                 &(struct talk_question){&wire_describe_client_quotas_request, &all, 1, NULL});
    if (!declare_responded(plan, response != NULL) ||
        is_tolerated(plan, need, response->error_code, "quotas") ||
        !declare_check(plan, DECLARE_NO_PLACE, VIEW("could not list the quotas"),
                       response->error_code, response->error_message))
        return quotas;
    declare_foreach (entry, response->entries) {
        struct declare_quota quota = {
            .entity = {VIEW_NULL, VIEW_NULL, VIEW_NULL}
        };
        bool has_name = true;
        declare_foreach (part, entry->entity)
            has_name &= declare_take_entity_part(&quota, part->entity_type, part->entity_name);
        if (!has_name) {
            declare_notice(
                plan, DECLARE_NO_PLACE,
                "a quota is left out, because a file cannot name its entity; see `dohle quota list`");
            continue;
        }
        declare_foreach (value, entry->values) {
            quota.key = value->key;
            quota.value = value->value;
            *DECLARE_ADD(plan->arena, quotas) = quota;
        }
    }
    DECLARE_SORT(quotas, declare_compare_quotas);
    return quotas;
}

bool declare_fetch_acls(struct declare_plan *plan, enum declare_need need, declare_acls *out)
{
    const struct describe_acls_response *response = acls_describe(plan->talk, NULL);
    *out = (declare_acls){0};
    if (!declare_responded(plan, response != NULL)) return true;
    if (response->error_code == KAFKA_SECURITY_DISABLED) return false;
    /* With allow.everyone.if.no.acl.found, the new ACLs may have locked this user out. */
    if (response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED && plan->is_verification)
        return false;
    if (is_tolerated(plan, need, response->error_code, "acls") ||
        !declare_check(plan, DECLARE_NO_PLACE, VIEW("could not list the ACLs"),
                       response->error_code, VIEW_NULL))
        return true;
    declare_foreach (resource, response->resources)
        declare_foreach (acl, resource->acls)
            *DECLARE_ADD(plan->arena, *out) =
                (struct declare_acl){acl->principal,
                                     acl->host,
                                     resource->resource_name,
                                     resource->resource_type,
                                     resource->pattern_type,
                                     acl->operation,
                                     .permission = acl->permission_type};
    DECLARE_SORT(*out, declare_compare_acls);
    return true;
}

/* ---- the schema registry --------------------------------------------------------------------- */

void declare_fail_registry(struct declare_plan *plan,
                           struct view subject,
                           const struct serde_response *response)
{
    const struct declare_schema *schema = declaration_find_schema(plan->declaration, subject);
    declare_stop(
        plan,
        response->status == 0 || response->status >= 500 ? DECLARE_UNAVAILABLE : DECLARE_REFUSED,
        schema != NULL ? schema->place : DECLARE_NO_PLACE, "subject \"%.*s\": %s",
        VIEW_ARG(subject),
        response->problem != NULL ? response->problem : "the registry's response is incomplete");
}

struct serde_response declare_call_registry(struct declare_plan *plan,
                                            struct view subject,
                                            struct serde_request request)
{
    if (!declare_is_ok(plan)) return (struct serde_response){0};
    struct serde_response response =
        serde_registry_call(plan->options.registry, &request, plan->arena);
    /* A plain 404 comes from something that is no registry. */
    if (response.problem != NULL && response.error_code / 100 != 404)
        declare_fail_registry(plan, subject, &response);
    return response;
}

const char *declare_fetch_compatibility(struct declare_plan *plan, struct view subject)
{
    struct serde_request request = {
        .path = serde_registry_path(plan->arena, "/config/", view_string(subject), "")};
    return json_tree_text(declare_call_registry(plan, subject, request).json, "compatibilityLevel");
}
