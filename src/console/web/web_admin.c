/* web_admin.c - the tasks for access, users and partitions. A task changes something only if its
 * input has `execute`; otherwise it just runs its checks. */
#include "admin/resources/access.h"
#include "admin/resources/acls_check.h"
#include "admin/resources/names.h"
#include "admin/resources/removal.h"
#include "admin/resources/topics.h"
#include "admin/resources/users.h"
#include "admin/tasks/topic_guard.h"
#include "base/map.h"
#include "broker/settings/settings.h"
#include "console/web/web_task.h"
#include "security/sasl/crypto.h"
#include "text/view_text.h"

#define ACLS_MAX 64 /* In one call. */

static bool refuse(struct task *task, const char *problem)
{
    talk_report(&task->talk, TALK_ERROR, "%s", problem);
    return false;
}

static bool check(struct task *task, const char *api, int16_t error, struct view message)
{
    if (error == KAFKA_NONE) return true;
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED || error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        (void)talk_fail(&task->talk, api, error);
    else
        (void)talk_fail_with(&task->talk, api, error, message);
    return false;
}

/* Whether the task is to make its change, which the audit trail then announces. */
static bool begin_change(struct task *task, const char *api)
{
    if (!json_object_get_boolean(json_object_object_get(task->call->input, "execute")))
        return false;
    task->call->has_written = true;
    web_audit(task->call, api);
    return true;
}

bool web_task_login(struct task *task)
{
    struct access_login login;
    if (!access_read_login(&task->talk, &login)) return false;
    access_put_login_json(&task->result, &login);
    return true;
}

bool web_task_topic_access(struct task *task)
{
    struct view topic = web_text(task->call->input, "topic");
    struct access_topic access;
    if (topic.size == 0 || topic.size > INT16_MAX)
        return refuse(task, "the topic's name is invalid");
    if (!access_read_topic(&task->talk, topic, &access)) return false;
    JSON_PUT(&task->result, JSON_OBJECT(NULL));
    access_put_topic_json(&task->result, &access);
    return true;
}

/* ---- ACLs ------------------------------------------------------------------------------------ */

/* NULL, or what is wrong. */
static const char *read_acl(struct json_object *input,
                            struct json_object *item,
                            struct access_control_entry_record *out)
{
    struct view type;
    struct view name;
    *out = (struct access_control_entry_record){
        .resource_type = acl_code(ACL_TYPES, web_text(item, "type")),
        .resource_name = web_text(item, "name"),
        .pattern_type = acl_code(ACL_PATTERNS, web_text(item, "pattern")),
        .principal = web_text(input, "principal"),
        .host = web_text(input, "host"),
        .operation = acl_code(ACL_OPERATIONS, web_text(item, "operation")),
        .permission_type = acl_code(ACL_PERMISSIONS, web_text(input, "permission")),
    };
    if (!acl_split(out->principal, &type, &name)) return ACL_PRINCIPAL_SYNTAX;
    if (out->resource_name.size == 0 || out->host.size == 0)
        return "an ACL needs a resource name and a host";
    if (MAX(out->principal.size, out->resource_name.size) > INT16_MAX || out->host.size > INT16_MAX)
        return "a name is too long";
    if (out->resource_type <= ACL_ANY || out->pattern_type <= ACL_MATCH ||
        out->operation <= ACL_ANY || out->permission_type <= ACL_ANY)
        return "the resource type, pattern, operation or permission is invalid";
    return NULL;
}

bool web_task_add_acls(struct task *task)
{
    struct json_object *list = json_object_object_get(task->call->input, "acls");
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    if (count == 0 || count > ACLS_MAX) return refuse(task, "a call adds 1 to 64 ACLs");
    struct acls acls = {talk_get(&task->talk, count * sizeof(*acls.items)), (int32_t)count};
    if (acls.items == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        const char *problem =
            read_acl(task->call->input, json_object_array_get_idx(list, i), &acls.items[i]);
        if (problem != NULL) return refuse(task, problem);
        if (acls.items[i].resource_type == ACL_CLUSTER &&
            !view_equal(acls.items[i].resource_name, ACL_CLUSTER_NAME))
            return refuse(task, "the cluster's resource name is kafka-cluster");
    }
    JSON_PUT(&task->result, JSON_OBJECT(NULL));
    if (!begin_change(task, "CreateAcls")) {
        acls_check(&task->talk, &acls, "choose the pattern Prefixed");
        names_warn_unknown_in_acls(&task->talk, &acls);
        return true;
    }
    const struct create_acls_response *response = acls_create(&task->talk, &acls);
    for (size_t i = 0; response != NULL && i < count; i++)
        if (!check(task, "CreateAcls", response->results.items[i].error_code,
                   response->results.items[i].error_message))
            return false;
    return response != NULL;
}

static bool is_same_acl(const struct access_control_entry_record *a,
                        const struct access_control_entry_record *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           a->operation == b->operation && a->permission_type == b->permission_type &&
           view_equal(a->resource_name, b->resource_name) &&
           view_equal(a->principal, b->principal) && view_equal(a->host, b->host);
}

/* Whether one of the ACLs gives the login Alter on the cluster, from some host. */
static bool lets_change_acls(const struct acls *acls, const struct access_login *login)
{
    for (int32_t i = 0; i < acls->count; i++) {
        const struct access_control_entry_record *acl = &acls->items[i];
        struct view group = acl->principal;
        if (acl->resource_type != ACL_CLUSTER || acl->permission_type != ACL_ALLOW ||
            (acl->operation != ACL_ALTER && acl->operation != ACL_ALL))
            continue;
        if (view_equal(acl->principal, login->principal) || view_is(acl->principal, "User:*"))
            return true;
        if (!view_skip(&group, ACL_GROUP_TYPE ":")) continue;
        for (int32_t g = 0; g < login->groups.count; g++)
            if (view_equal(group, login->groups.items[g])) return true;
    }
    return false;
}

bool web_task_acl_loss(struct task *task)
{
    struct talk *talk = &task->talk;
    struct access_control_entry_record acl;
    struct acls_changes changes = {
        .deleted = {&acl, 1}
    };
    struct access_login login;
    JSON_PUT(&task->result, JSON_OBJECT(NULL));
    /* An ACL that could not be added here can still be deleted. */
    if (read_acl(task->call->input, json_object_object_get(task->call->input, "acl"), &acl) != NULL)
        return true;
    const struct describe_acls_response *response = acls_describe(talk, NULL);
    if (response == NULL ||
        !check(task, "DescribeAcls", response->error_code, response->error_message) ||
        !acls_flatten(talk, response, &changes.before))
        return false;
    changes.after.items = talk_get(talk, ((size_t)changes.before.count + 1) * sizeof(acl));
    if (changes.after.items == NULL) return false;
    for (int32_t i = 0; i < changes.before.count; i++)
        if (!is_same_acl(&changes.before.items[i], &acl))
            changes.after.items[changes.after.count++] = changes.before.items[i];
    acls_check_changes(talk, &changes);
    if (access_read_login(talk, &login) && !view_is(login.access, "super-user") &&
        lets_change_acls(&changes.deleted, &login) && !lets_change_acls(&changes.after, &login))
        talk_report(
            talk, TALK_WARNING,
            "no other ACL gives you the Alter permission on the cluster, so you will not be able to add this one again");
    return true;
}

/* ---- partitions ------------------------------------------------------------------------------ */

bool web_task_add_partitions(struct task *task)
{
    struct json_object *input = task->call->input;
    topics_growth growth = {.name = web_text(input, "topic"),
                            .count = web_number(input, "partitions"),
                            .assignments.count = -1};
    struct topics_result result;
    if (growth.name.size == 0 || growth.name.size > INT16_MAX)
        return refuse(task, "the topic's name is invalid");
    const char *loss = topic_guard_growth_loss(
        growth.name, settings_value(task->call->web->settings, "dohle.registry.topic"));
    enum topics_mode mode =
        begin_change(task, "CreatePartitions") ? TOPICS_EXECUTE : TOPICS_VALIDATE;
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_TEXT("loss", loss != NULL ? loss : ""));
    return topics_add_partitions(&task->talk, &growth, 1, mode, &result) == 1 &&
           check(task, "CreatePartitions", result.error, result.message);
}

/* ---- users ----------------------------------------------------------------------------------- */

bool web_task_users(struct task *task)
{
    const struct describe_user_scram_credentials_response *response = users_describe(&task->talk);
    if (response == NULL ||
        !check(task, "DescribeUserScramCredentials", response->error_code, response->error_message))
        return false;
    JSON_PUT(&task->result, JSON_ARRAY(NULL));
    for (int32_t u = 0; u < response->results.count; u++) {
        const users_entry *user = &response->results.items[u];
        JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_STRING("user", user->user),
                 JSON_ARRAY("mechanisms"));
        for (int32_t i = 0; i < user->credential_infos.count; i++) {
            int8_t id = user->credential_infos.items[i].mechanism;
            if (id == SASL_SCRAM_SHA_256 || id == SASL_SCRAM_SHA_512)
                JSON_PUT(&task->result,
                         JSON_TEXT(NULL, sasl_mechanism_name((enum sasl_mechanism)id)));
        }
        JSON_PUT(&task->result, JSON_END, JSON_END);
    }
    return true;
}

bool web_task_set_password(struct task *task)
{
    static const enum sasl_mechanism mechanisms[] = {SASL_SCRAM_SHA_256, SASL_SCRAM_SHA_512};
    struct users_credential credential = {.user = web_text(task->call->input, "user"),
                                          .password = web_text(task->call->input, "password"),
                                          .iterations = SCRAM_ITERATIONS_MIN};
    const char *problem = credential.user.size > INT16_MAX ? "the user's name is too long"
                                                           : users_name_problem(credential.user);
    if (problem == NULL) problem = users_password_problem(credential.password);
    if (problem != NULL) return refuse(task, problem);
    (void)names_warn_about_user(&task->talk, credential.user);
    users_warn_about_password(&task->talk, credential.password);
    JSON_PUT(&task->result, JSON_OBJECT(NULL));
    if (!begin_change(task, "AlterUserScramCredentials")) return true;
    for (size_t i = 0; i < ARRAY_SIZE(mechanisms); i++) {
        int16_t error = KAFKA_NONE;
        credential.mechanism = mechanisms[i];
        if (users_set(&task->talk, &credential, &error) &&
            check(task, "AlterUserScramCredentials", error, VIEW_NULL))
            continue;
        if (i > 0)
            talk_report(
                &task->talk, TALK_HINT,
                "the old password may still work with SCRAM-SHA-512; set the password again");
        return false;
    }
    return true;
}

/* Identifies what a preview has shown. Null: out of memory. */
static struct view digest_of(struct talk *talk, const struct removal *plan)
{
    struct out text;
    out_init(&text, talk->mem);
    removal_put_json(&(struct json_writer){.out = &text}, plan);
    struct view digest =
        view_format(&talk->arena, "%016llx", (unsigned long long)map_hash(0, out_so_far(&text)));
    bool failed = text.failed || talk->arena.failed;
    out_free(&text);
    return failed ? VIEW_NULL : digest;
}

bool web_task_remove_user(struct task *task)
{
    static const char *const apis[] = {[REMOVAL_CREDENTIAL] = "AlterUserScramCredentials",
                                       [REMOVAL_TOKEN] = "ExpireDelegationToken",
                                       [REMOVAL_ACL] = "DeleteAcls",
                                       [REMOVAL_QUOTA] = "AlterClientQuotas"};
    struct json_object *input = task->call->input;
    struct removal plan;
    bool force = json_object_get_boolean(json_object_object_get(input, "force"));
    if (!removal_plan_user(&task->talk, web_text(input, "user"), force, &plan)) return false;
    struct view digest = digest_of(&task->talk, &plan);
    if (digest.null) return refuse(task, "out of memory");
    if (json_object_get_boolean(json_object_object_get(input, "execute"))) {
        if (!view_equal(digest, web_text(input, "digest")))
            return refuse(
                task,
                "the user has changed since the preview, so nothing was removed; open the preview again");
        const char *announced = NULL;
        for (const struct removal_item *item = plan.items; item < plan.items + plan.count; item++)
            if (item->state == REMOVAL_PLANNED && apis[item->kind] != announced)
                (void)begin_change(task, announced = apis[item->kind]);
        if (!removal_execute(&task->talk, &plan))
            return refuse(task,
                          "the removal is incomplete; open the preview again to see what remains");
    }
    JSON_PUT(&task->result, JSON_OBJECT(NULL), JSON_STRING("digest", digest),
             JSON_KEY(VIEW("plan")));
    removal_put_json(&task->result, &plan);
    return true;
}
