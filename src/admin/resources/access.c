/* access.c - see access.h. */
#include "admin/resources/access.h"

#include "admin/tasks/configs.h"
#include "base/sort.h"
#include "core/acl/acl_default.h"
#include "core/join.h"
#include "gen/describe_configs_request.h"
#include "security/acl_network.h"

typedef struct describe_configs_response_describe_configs_result facts;

/* ---- what a broker tells through DescribeConfigs --------------------------------------------- */

static struct view fact(const facts *result, const char *name)
{
    for (int32_t i = 0; i < result->configs.count; i++)
        if (view_is(result->configs.items[i].name, name)) return result->configs.items[i].value;
    return VIEW_NULL;
}

/* False: out of memory. */
static bool all_facts(struct talk *talk,
                      const facts *result,
                      const char *name,
                      struct access_names *out)
{
    size_t room = (size_t)MAX(result->configs.count, 1);
    *out = (struct access_names){arena_get(&talk->arena, room * sizeof(*out->items)), 0};
    for (int32_t i = 0; out->items != NULL && i < result->configs.count; i++)
        if (view_is(result->configs.items[i].name, name))
            out->items[out->count++] = result->configs.items[i].value;
    return out->items != NULL;
}

bool access_read_login(struct talk *talk, struct access_login *out)
{
    struct view key = VIEW(ACL_CALLER_GROUPS_KEY);
    struct describe_configs_request_describe_configs_resource defaults = {
        CONFIGS_BROKER, VIEW(""), .configuration_keys.items = &key, .configuration_keys.count = 1};
    struct describe_configs_request request = {.resources.items = &defaults, .resources.count = 1};
    const struct describe_configs_response *response = NULL;
    if (talk_is_dohle(talk)) {
        response =
            talk_ask(talk, TALK_ANY,
                     &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
        if (response == NULL) return false;
    }
    if (response == NULL || response->results.count != 1 ||
        fact(response->results.items, ACL_CALLER_GROUPS_KEY).null) {
        talk_report(talk, TALK_ERROR,
                    "the broker does not report logins, because it runs Apache Kafka");
        return false;
    }
    const facts *result = response->results.items;
    *out = (struct access_login){.principal = fact(result, ACL_DEFAULT_CALLER_KEY),
                                 .access = fact(result, ACL_CALLER_ACCESS_KEY),
                                 .groups_known =
                                     view_is(fact(result, ACL_CALLER_GROUPS_KEY), "known")};
    if (all_facts(talk, result, ACL_CALLER_GROUP_KEY, &out->groups)) return true;
    talk_report(talk, TALK_ERROR, "out of memory");
    return false;
}

void access_put_login_json(struct json_writer *writer, const struct access_login *login)
{
    JSON_PUT(writer, JSON_OBJECT(NULL), JSON_STRING("principal", login->principal),
             JSON_STRING("access", login->access), JSON_BOOL("groupsKnown", login->groups_known),
             JSON_ARRAY("groups"));
    for (int32_t i = 0; i < login->groups.count; i++)
        JSON_PUT(writer, JSON_STRING(NULL, login->groups.items[i]));
    JSON_PUT(writer, JSON_END, JSON_END);
}

/* Only the broker at the other end answers, but its id is not known, so all are named. */
static const facts *ask_for_settings(struct talk *talk, const char **problem)
{
    struct view keys[] = {VIEW(ACL_DEFAULT_CALLER_KEY), VIEW(ACL_DEFAULT_READERS_KEY),
                          VIEW(ACL_DEFAULT_SUPER_USER_KEY)};
    if (!talk_is_dohle(talk) || talk->metadata == NULL || talk->metadata->brokers.count <= 0)
        return NULL;
    struct describe_configs_request request = {.resources.count = talk->metadata->brokers.count};
    request.resources.items =
        arena_get(&talk->arena, (size_t)request.resources.count * sizeof(*request.resources.items));
    if (request.resources.items == NULL) return NULL;
    for (int32_t i = 0; i < request.resources.count; i++)
        request.resources.items[i] = (struct describe_configs_request_describe_configs_resource){
            CONFIGS_BROKER, join_number(&talk->arena, talk->metadata->brokers.items[i].node_id),
            .configuration_keys.items = keys, .configuration_keys.count = ARRAY_SIZE(keys)};
    if (talk->arena.failed) return NULL;
    const struct describe_configs_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (response == NULL) *problem = talk->problem;
    for (int32_t i = 0; response != NULL && i < response->results.count; i++)
        if (!fact(&response->results.items[i], ACL_DEFAULT_CALLER_KEY).null)
            return &response->results.items[i];
    if (response != NULL && response->results.count > 0 &&
        response->results.items->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        *problem = "this user lacks the permission Describe on the cluster";
    return NULL;
}

struct access_settings access_read_settings(struct talk *talk)
{
    struct access_settings out = {.claim = ACL_CLAIM_REQUIRED, .caller = VIEW_EMPTY};
    const facts *result = ask_for_settings(talk, &out.problem);
    if (result == NULL) return out;
    struct view claim = fact(result, ACL_DEFAULT_TOKENS_KEY);
    out.uncovered = view_is(fact(result, ACL_DEFAULT_CONFIG), "true") ? ACCESS_DEFAULT_ALLOW
                                                                      : ACCESS_DEFAULT_DENY;
    out.readers = acl_groups_readers_of(fact(result, ACL_DEFAULT_READERS_KEY));
    out.claim = acl_groups_claim_of(claim);
    out.caller = fact(result, ACL_DEFAULT_CALLER_KEY);
    out.super_users_known =
        !claim.null && all_facts(talk, result, ACL_DEFAULT_SUPER_USER_KEY, &out.super_users);
    return out;
}

bool access_is_super_user(const struct access_settings *settings, struct view principal)
{
    for (int32_t i = 0; i < settings->super_users.count; i++)
        if (view_equal(settings->super_users.items[i], principal)) return true;
    return false;
}

/* ---- who may use a topic --------------------------------------------------------------------- */

const char *access_verdict_name(enum access_verdict verdict)
{
    static const char *const names[] = {[ACCESS_NOT_ALLOWED] = "not allowed",
                                        [ACCESS_ALLOWED] = "allowed",
                                        [ACCESS_DENIED] = "denied",
                                        [ACCESS_UNKNOWN] = "unknown"};
    return names[verdict];
}

static enum access_verdict decide(const struct acl_index *index,
                                  const struct access_settings *settings,
                                  struct acl_query query,
                                  int8_t operation)
{
    struct access_control_entry_record deciding;
    query.operation = operation;
    enum acl_result result = acl_index_decide(index, &query, &deciding);
    if (result == ACL_ALLOWED) return ACCESS_ALLOWED;
    if (result == ACL_DENIED) return ACCESS_DENIED;
    if (result == ACL_NONE_MATCHED || settings->uncovered == ACCESS_DEFAULT_DENY)
        return ACCESS_NOT_ALLOWED;
    return settings->uncovered == ACCESS_DEFAULT_ALLOW ? ACCESS_ALLOWED : ACCESS_UNKNOWN;
}

/* Why the row's ACLs probably apply to nobody, or "". */
static const char *mistake_of(const struct access_settings *settings, const struct access_row *row)
{
    struct view type;
    struct view name;
    (void)acl_split(row->principal, &type, &name);
    if (!view_is(type, "User") && !view_is(type, ACL_GROUP_TYPE))
        return "matches nobody: the type is not User or Group";
    if (view_is(type, ACL_GROUP_TYPE) && settings->readers == ACL_READERS_NONE)
        return "matches nobody: no broker reads groups";
    if (acl_network_parse(row->host).family == ACL_NO_HOST)
        return "matches nobody: the host is not an address";
    return acls_has_outer_space(name) ? "the name begins or ends with a space" : "";
}

static void decide_row(struct talk *talk,
                       const struct acl_index *index,
                       const struct access_settings *settings,
                       struct view topic,
                       struct access_row *row)
{
    struct acl_query query = {.groups = VIEW_EMPTY,
                              .address = acl_network_parse(row->host),
                              .resource_type = ACL_TOPIC,
                              .resource_name = topic};
    if (access_is_super_user(settings, row->principal)) {
        *row = (struct access_row){row->principal, row->host, ACCESS_ALLOWED, ACCESS_ALLOWED,
                                   "super user"};
        return;
    }
    (void)acl_split(row->principal, &query.principal_type, &query.principal_name);
    if (acl_groups_is_principal(row->principal)) {
        query.groups = acl_groups_of(&talk->arena, &query.principal_name, 1);
        query.principal_type = VIEW("User");
        query.principal_name = VIEW("*");
    }
    row->read = decide(index, settings, query, ACL_READ);
    row->write = decide(index, settings, query, ACL_WRITE);
    row->note = mistake_of(settings, row);
    if ((row->read == ACCESS_ALLOWED || row->write == ACCESS_ALLOWED) &&
        decide(index, settings, query, ACL_DESCRIBE) == ACCESS_DENIED) {
        row->read = row->write = ACCESS_DENIED;
        row->note = "Describe is denied, so a client does not find the topic";
    }
    if (*row->note == '\0' && view_is(row->principal, "User:*")) row->note = "everyone else";
}

static int compare_rows(const void *left, const void *right)
{
    const struct access_row *a = left;
    const struct access_row *b = right;
    int order = view_compare(a->principal, b->principal);
    return order != 0 ? order : view_compare(a->host, b->host);
}

/* One row for each principal and host of an ACL, for each super user, and for everyone else. */
static bool list_rows(struct talk *talk,
                      const struct acls *acls,
                      const struct access_settings *settings,
                      struct access_topic *out)
{
    int32_t count = 0;
    struct access_row *rows = talk_get(
        talk, ((size_t)acls->count + (size_t)settings->super_users.count + 1) * sizeof(*rows));
    if (rows == NULL) return false;
    rows[count++] = (struct access_row){.principal = VIEW("User:*"), .host = VIEW("*")};
    for (int32_t i = 0; i < acls->count; i++)
        rows[count++] =
            (struct access_row){.principal = acls->items[i].principal, .host = acls->items[i].host};
    for (int32_t i = 0; i < settings->super_users.count; i++)
        rows[count++] =
            (struct access_row){.principal = settings->super_users.items[i], .host = VIEW("*")};
    sort_items(rows, (size_t)count, sizeof(*rows), compare_rows);
    out->rows = rows;
    for (int32_t i = 0; i < count; i++)
        if (out->count == 0 || compare_rows(&rows[out->count - 1], &rows[i]) != 0)
            rows[out->count++] = rows[i];
    return true;
}

static void add_notes(const struct access_settings *settings, struct access_topic *out)
{
    bool denies_group = false;
    for (int32_t i = 0; i < out->count; i++)
        denies_group |= acl_groups_is_principal(out->rows[i].principal) &&
                        (out->rows[i].read == ACCESS_DENIED || out->rows[i].write == ACCESS_DENIED);
    if (denies_group && settings->readers != ACL_READERS_NONE)
        out->notes[out->note_count++] =
            settings->claim == ACL_CLAIM_REQUIRED
                ? "What a group is denied is also denied to any user who is its member, or whose token lacks the groups claim."
                : "What a group is denied is also denied to any user who is its member, or whose groups are unknown.";
    if (settings->readers == ACL_READERS_SOME)
        out->notes[out->note_count++] = "Some brokers do not read groups; see `dohle repair`.";
    if (!settings->super_users_known)
        out->notes[out->note_count++] =
            "This broker does not name its super users, who may read and write too.";
}

static bool decide_rows(struct talk *talk,
                        const struct acls *acls,
                        const struct access_settings *settings,
                        struct view topic,
                        struct access_topic *out)
{
    struct acl_index *index = acl_index_new(talk->mem, 0);
    bool indexed = index != NULL;
    for (int32_t i = 0; indexed && i < acls->count; i++)
        indexed = acl_index_add(index, &acls->items[i], acl_network_parse(acls->items[i].host));
    for (int32_t i = 0; indexed && i < out->count; i++)
        decide_row(talk, index, settings, topic, &out->rows[i]);
    acl_index_free(index);
    if (indexed && !talk->arena.failed) return true;
    talk_report(talk, TALK_ERROR, "out of memory");
    return false;
}

bool access_read_topic(struct talk *talk, struct view topic, struct access_topic *out)
{
    struct describe_acls_request filter = {
        ACL_TOPIC, topic, ACL_MATCH, VIEW_NULL, VIEW_NULL, ACL_ANY, .permission_type = ACL_ANY};
    struct access_settings settings = {.uncovered = ACCESS_DEFAULT_ALLOW};
    struct acls acls;
    const struct describe_acls_response *response = acls_describe(talk, &filter);
    *out = (struct access_topic){0};
    if (response == NULL) return false;
    out->enforced = response->error_code != KAFKA_SECURITY_DISABLED;
    if (out->enforced && response->error_code != KAFKA_NONE) {
        (void)talk_fail(talk, "DescribeAcls", response->error_code);
        return false;
    }
    if (out->enforced) settings = access_read_settings(talk);
    if (settings.problem != NULL) {
        talk_report(talk, TALK_ERROR, "%s", settings.problem);
        return false;
    }
    if (!acls_flatten(talk, response, &acls) || !list_rows(talk, &acls, &settings, out) ||
        !decide_rows(talk, &acls, &settings, topic, out))
        return false;
    if (out->enforced)
        add_notes(&settings, out);
    else
        out->notes[out->note_count++] =
            "ACLs are not enforced, because authorizer.class.name is not set.";
    return true;
}

void access_put_topic_json(struct json_writer *writer, const struct access_topic *topic)
{
    JSON_PUT(writer, JSON_BOOL("enforced", topic->enforced), JSON_ARRAY("access"));
    for (const struct access_row *row = topic->rows; row < topic->rows + topic->count; row++)
        JSON_ELEMENT(
            writer, JSON_STRING("principal", row->principal), JSON_STRING("host", row->host),
            JSON_TEXT("read", access_verdict_name(row->read)),
            JSON_TEXT("write", access_verdict_name(row->write)), JSON_TEXT("note", row->note));
    JSON_PUT(writer, JSON_END, JSON_ARRAY("notes"));
    for (int32_t i = 0; i < topic->note_count; i++)
        JSON_PUT(writer, JSON_TEXT(NULL, topic->notes[i]));
    JSON_PUT(writer, JSON_END);
}
