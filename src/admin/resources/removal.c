/* removal.c - see removal.h. */
#include "admin/resources/removal.h"

#include "admin/resources/access.h"
#include "admin/resources/acls_check.h"
#include "admin/resources/quota_text.h"
#include "admin/resources/users.h"
#include "base/sort.h"
#include "core/acl/acl.h"
#include "core/join.h"
#include "gen/describe_delegation_token_request.h"
#include "gen/expire_delegation_token_request.h"
#include "gen/expire_delegation_token_response.h"
#include "text/shell.h"
#include "text/view_text.h"

#define USER_TYPE "User:"

typedef struct access_control_entry_record acl_entry;
typedef struct describe_delegation_token_response_described_delegation_token token_entry;

struct planner {
    struct talk *talk;
    struct removal *plan;
    struct view principal;
    struct access_settings settings;
    size_t room;
    bool force;
    bool has_credential;
};

/* A name as one word of a suggested command. */
static const char *quoted(struct talk *talk, struct view text)
{
    char *out = arena_get(&talk->arena, SHELL_QUOTE_BYTES(text.size));
    return out != NULL ? shell_quote(out, text) : "NAME";
}

static bool succeeded(struct talk *talk, const char *api, int16_t error, struct view message)
{
    if (error == KAFKA_NONE) return true;
    if (error != KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        (void)talk_fail_with(talk, api, error, message);
        return false;
    }
    (void)talk_fail(talk, api, error);
    talk_report(
        talk, TALK_HINT,
        "a super user can allow it with `dohle acl add User:NAME alter,alter-configs cluster`");
    return false;
}

/* ---- planning -------------------------------------------------------------------------------- */

static bool add(struct planner *p, struct removal_item item)
{
    struct removal *plan = p->plan;
    if (plan->count == p->room) {
        p->room = 2 * p->room + 16;
        struct removal_item *larger = talk_get(p->talk, p->room * sizeof(*larger));
        if (larger == NULL) return false;
        if (plan->count > 0) memcpy(larger, plan->items, plan->count * sizeof(*larger));
        plan->items = larger;
    }
    plan->items[plan->count++] = item;
    plan->planned_count += item.state == REMOVAL_PLANNED;
    return true;
}

static bool plan_credentials(struct planner *p)
{
    const struct describe_user_scram_credentials_response *response = users_describe(p->talk);
    if (response == NULL || !succeeded(p->talk, "DescribeUserScramCredentials",
                                       response->error_code, response->error_message))
        return false;
    for (int32_t u = 0; u < response->results.count; u++) {
        const users_entry *user = &response->results.items[u];
        if (!view_equal(user->user, p->plan->user)) continue;
        for (int32_t id = SASL_SCRAM_SHA_256; id <= SASL_SCRAM_SHA_512; id++)
            for (int32_t i = 0; i < user->credential_infos.count; i++)
                if (user->credential_infos.items[i].mechanism == id &&
                    !add(p, (struct removal_item){REMOVAL_CREDENTIAL,
                                                  .mechanism = (enum sasl_mechanism)id}))
                    return false;
    }
    p->has_credential = p->plan->count > 0;
    return true;
}

/* Dohle removes a user's tokens with its last SCRAM credential, also those that are hidden here. */
static bool tokens_go_along(const struct talk *talk, const struct removal *plan)
{
    return talk_is_dohle(talk) && plan->count > 0 && plan->items->kind == REMOVAL_CREDENTIAL;
}

static int compare_tokens(const void *left, const void *right)
{
    return view_compare(((const token_entry *)left)->token_id,
                        ((const token_entry *)right)->token_id);
}

static bool plan_tokens(struct planner *p)
{
    struct view user = p->plan->user;
    struct describe_delegation_token_request_describe_delegation_token_owner owner = {
        .principal_type = VIEW("User"), .principal_name = user};
    struct describe_delegation_token_request request = {.owners.items = &owner, .owners.count = 1};
    const struct describe_delegation_token_response *response = talk_ask(
        p->talk, TALK_ANY,
        &(struct talk_question){&wire_describe_delegation_token_request, &request, 3, NULL});
    if (response == NULL) return false;
    if (response->error_code == KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) {
        if (!tokens_go_along(p->talk, p->plan))
            talk_report(
                p->talk, TALK_WARNING,
                "any delegation tokens of the user stay valid, because only a login without such a token may list them");
        return true;
    }
    if (response->error_code == KAFKA_DELEGATION_TOKEN_AUTH_DISABLED) return true;
    if (!succeeded(p->talk, "DescribeDelegationToken", response->error_code, VIEW_NULL))
        return false;
    if (!tokens_go_along(p->talk, p->plan) &&
        !access_is_super_user(&p->settings, p->settings.caller))
        talk_report(p->talk, TALK_WARNING,
                    "delegation tokens that you may not describe stay valid");
    size_t count = (size_t)MAX(response->tokens.count, 0);
    sort_items(response->tokens.items, count, sizeof(token_entry), compare_tokens);
    for (size_t i = 0; i < count; i++) {
        const token_entry *token = &response->tokens.items[i];
        if (view_equal(token->principal_name, user)) {
            if (!add(p, (struct removal_item){REMOVAL_TOKEN, .token = token})) return false;
        } else if (view_equal(token->token_requester_principal_name, user)) {
            talk_report(
                p->talk, TALK_WARNING,
                "the user knows the delegation token %.*s of User:%.*s, which stays valid; its owner can end it with `kafka-delegation-tokens.sh --expire`",
                VIEW_ARG(token->token_id), VIEW_ARG(token->principal_name));
        }
    }
    return true;
}

/* Whoever may create tokens for a user can log in as that user, so those ACLs go too. */
static bool is_selected(const struct planner *p, const acl_entry *acl)
{
    return view_equal(acl->principal, p->principal) ||
           (!p->plan->user.null && acl->permission_type == ACL_ALLOW &&
            acl->resource_type == ACL_USER && acl->pattern_type == ACL_LITERAL &&
            view_equal(acl->resource_name, p->principal));
}

/* DENY ACLs first, because one that is kept spares an ALLOW ACL from keeping its resource closed.
 */
static int compare_acls(const void *left, const void *right)
{
    const acl_entry *a = left;
    const acl_entry *b = right;
    int order = a->permission_type - b->permission_type;
    if (order == 0) order = a->resource_type - b->resource_type;
    if (order == 0) order = view_compare(a->resource_name, b->resource_name);
    if (order == 0) order = b->pattern_type - a->pattern_type;
    if (order == 0) order = a->operation - b->operation;
    if (order == 0) order = view_compare(a->principal, b->principal);
    return order != 0 ? order : view_compare(a->host, b->host);
}

static void warn_about_kept(struct planner *p, bool keeps_denials)
{
    if (keeps_denials)
        talk_report(p->talk, TALK_WARNING,
                    "a DENY ACL is kept if a login as %.*s could gain access without it",
                    VIEW_ARG(p->principal));
    if (p->plan->keeps_grants)
        talk_report(
            p->talk, TALK_WARNING,
            "a resource's last ACL is kept, because allow.everyone.if.no.acl.found would open the resource to everyone; give it another ACL with `dohle acl add`, and repeat this");
}

/* Sets `widens` for each selected ACL, and adds those that are kept to `after`. The second pass is
 * for the DENY ACLs that restrict an ALLOW ACL which the first has kept. */
static void find_widening(const struct planner *p,
                          const struct acls *selected,
                          struct acls *after,
                          bool *widens)
{
    for (int pass = 0; pass < 2; pass++)
        for (int32_t i = 0; i < selected->count; i++) {
            const acl_entry *acl = &selected->items[i];
            if (pass > 0 && (widens[i] || acl->permission_type != ACL_DENY)) continue;
            widens[i] = acls_deletion_widens_access(acl, after, &p->settings);
            if (widens[i] && !p->force) after->items[after->count++] = *acl;
        }
}

static bool decide_acls(struct planner *p,
                        const struct acls *selected,
                        struct acls_changes *changes)
{
    bool keeps_denials = false;
    bool lifts_denials = false;
    bool *widens = talk_get(p->talk, (size_t)selected->count * sizeof(*widens));
    if (widens == NULL) return false;
    find_widening(p, selected, &changes->after, widens);
    for (int32_t i = 0; i < selected->count; i++) {
        const acl_entry *acl = &selected->items[i];
        bool kept = widens[i] && !p->force;
        bool denies = acl->permission_type == ACL_DENY;
        if (!kept) changes->deleted.items[changes->deleted.count++] = *acl;
        keeps_denials |= kept && denies;
        lifts_denials |= widens[i] && !kept && denies;
        p->plan->keeps_grants |= kept && !denies;
        if (!add(p, (struct removal_item){REMOVAL_ACL, kept ? REMOVAL_KEPT : REMOVAL_PLANNED,
                                          .acl = acl}))
            return false;
    }
    warn_about_kept(p, keeps_denials);
    if (lifts_denials)
        talk_report(p->talk, TALK_WARNING, "without its DENY ACLs, a login as %.*s can gain access",
                    VIEW_ARG(p->principal));
    if (changes->deleted.count > 0) acls_check_changes(p->talk, changes);
    return true;
}

static bool plan_acls(struct planner *p)
{
    struct acls_changes changes = {0};
    struct acls selected = {0};
    const struct describe_acls_response *response = acls_describe(p->talk, NULL);
    if (response == NULL) return false;
    if (response->error_code == KAFKA_SECURITY_DISABLED && !p->plan->user.null) return true;
    if (!succeeded(p->talk, "DescribeAcls", response->error_code, response->error_message) ||
        !acls_flatten(p->talk, response, &changes.before))
        return false;
    size_t list_bytes = (size_t)changes.before.count * sizeof(acl_entry);
    selected.items = talk_get(p->talk, list_bytes);
    changes.after.items = talk_get(p->talk, list_bytes);
    changes.deleted.items = talk_get(p->talk, list_bytes);
    if (p->talk->arena.failed) return false;
    for (int32_t i = 0; i < changes.before.count; i++) {
        struct acls *to = is_selected(p, &changes.before.items[i]) ? &selected : &changes.after;
        to->items[to->count++] = changes.before.items[i];
    }
    sort_items(selected.items, (size_t)selected.count, sizeof(acl_entry), compare_acls);
    /* Without the settings, the plan could open a resource to everyone. */
    if (selected.count > 0 && p->settings.problem != NULL) {
        talk_report(p->talk, TALK_ERROR, "could not check who would gain access: %s",
                    p->settings.problem);
        return false;
    }
    return decide_acls(p, &selected, &changes);
}

static bool plan_quotas(struct planner *p)
{
    struct quotas_entity filter = {.count = 1};
    struct quotas quotas;
    filter.parts[0].entity_type = VIEW("user");
    filter.parts[0].entity_name = p->plan->user;
    if (!quotas_describe(p->talk, &filter, false, &quotas)) return false;
    for (size_t i = 0; i < quotas.count; i++)
        if (!add(p, (struct removal_item){REMOVAL_QUOTA, .quota = &quotas.items[i]})) return false;
    return true;
}

static struct planner begin(struct talk *talk,
                            struct view principal,
                            bool force,
                            struct removal *out)
{
    struct planner p = {talk, out, principal, access_read_settings(talk), .force = force};
    /* The text lives only until the next request. */
    p.settings.problem = view_string(view_copy(&talk->arena, view_of_string(p.settings.problem)));
    return p;
}

bool removal_plan_acls(struct talk *talk, struct view principal, bool force, struct removal *out)
{
    struct planner p = begin(talk, principal, force, out);
    *out = (struct removal){.user = VIEW_NULL};
    if (!plan_acls(&p)) return false;
    if (out->count == 0)
        talk_report(talk, TALK_ERROR, "%.*s has no ACLs; `dohle acl list` shows the principals",
                    VIEW_ARG(principal));
    return out->count > 0;
}

static bool may_remove(const struct planner *p)
{
    const struct sasl_login *login = p->talk->security.login;
    const char *problem = NULL;
    if (p->plan->user.size == 0 || p->principal.size > INT16_MAX)
        problem = "the user's name is empty or too long";
    else if (view_is(p->plan->user, "*"))
        problem = "User:* stands for everyone; to remove its ACLs, run `dohle acl remove 'User:*'`";
    else if (view_equal(p->principal, p->settings.caller) ||
             (login != NULL && view_equal(login->username, p->plan->user)))
        problem = "you cannot remove your own user; log in as another administrator";
    if (problem != NULL) talk_report(p->talk, TALK_ERROR, "%s", problem);
    return problem == NULL;
}

static void warn_about_what_remains(const struct planner *p)
{
    if (access_is_super_user(&p->settings, p->principal))
        talk_report(p->talk, TALK_WARNING,
                    "%.*s stays a super user until you remove it from super.users on every node",
                    VIEW_ARG(p->principal));
    if (!p->has_credential)
        talk_report(
            p->talk, TALK_WARNING,
            "the user has no SCRAM credential; end any other way to log in, and then run `dohle client close --user %s`",
            quoted(p->talk, p->principal));
    else if (!talk_is_dohle(p->talk))
        talk_report(p->talk, TALK_WARNING, "Apache Kafka leaves the user's connections open");
}

bool removal_plan_user(struct talk *talk, struct view user, bool force, struct removal *out)
{
    struct planner p = begin(talk, JOIN(&talk->arena, VIEW(USER_TYPE), user), force, out);
    *out = (struct removal){.user = user};
    if (talk->arena.failed) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return false;
    }
    if (!may_remove(&p) || !plan_credentials(&p) || !plan_tokens(&p) || !plan_acls(&p) ||
        !plan_quotas(&p))
        return false;
    if (out->count > 0) {
        warn_about_what_remains(&p);
        return true;
    }
    talk_report(talk, TALK_ERROR, "user \"%.*s\" has no SCRAM credential, ACL or quota",
                VIEW_ARG(user));
    if (view_skip(&user, USER_TYPE))
        talk_report(talk, TALK_HINT,
                    "give the name without \"" USER_TYPE "\", as `dohle user list` shows it");
    else
        talk_report(talk, TALK_HINT, "`dohle user list` and `dohle acl list` show the users");
    return false;
}

/* ---- executing ------------------------------------------------------------------------------- */

static bool remove_credential(struct talk *talk, struct view user, enum sasl_mechanism mechanism)
{
    int16_t error = KAFKA_NONE;
    return users_delete(talk, user, mechanism, &error) &&
           (error == KAFKA_RESOURCE_NOT_FOUND ||
            succeeded(talk, "AlterUserScramCredentials", error, VIEW_NULL));
}

static bool remove_token(struct talk *talk, const struct removal *plan, const token_entry *token)
{
    if (tokens_go_along(talk, plan)) return true;
    struct expire_delegation_token_request request = {token->hmac, .expiry_time_period_ms = -1};
    const struct expire_delegation_token_response *response =
        talk_ask(talk, TALK_ANY,
                 &(struct talk_question){&wire_expire_delegation_token_request, &request, 2, NULL});
    if (response == NULL) return false;
    if (response->error_code != KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH)
        return response->error_code == KAFKA_DELEGATION_TOKEN_NOT_FOUND ||
               succeeded(talk, "ExpireDelegationToken", response->error_code, VIEW_NULL);
    talk_report(talk, TALK_ERROR, "only its owner or a renewer can end the delegation token %.*s",
                VIEW_ARG(token->token_id));
    if (talk_is_dohle(talk))
        talk_report(
            talk, TALK_HINT,
            "tokens are removed with a SCRAM credential, so run `dohle user set %s` and repeat this",
            quoted(talk, plan->user));
    else
        talk_report(
            talk, TALK_HINT,
            "repeat this after the token has expired, or a renewer has run `kafka-delegation-tokens.sh --expire`");
    return false;
}

/* The planned ACLs with this permission. */
static bool remove_acls(struct talk *talk, struct removal *plan, int8_t permission)
{
    struct acls acls = {talk_get(talk, plan->count * sizeof(*acls.items)), 0};
    size_t *indexes = talk_get(talk, plan->count * sizeof(*indexes));
    if (acls.items == NULL || indexes == NULL) return false;
    for (size_t i = 0; i < plan->count; i++) {
        const struct removal_item *item = &plan->items[i];
        if (item->kind != REMOVAL_ACL || item->state != REMOVAL_PLANNED ||
            item->acl->permission_type != permission)
            continue;
        indexes[acls.count] = i;
        acls.items[acls.count++] = *item->acl;
    }
    const struct delete_acls_response *response = acls.count > 0 ? acls_delete(talk, &acls) : NULL;
    bool done = acls.count == 0 || response != NULL;
    for (int32_t i = 0; response != NULL && i < acls.count; i++) {
        const struct delete_acls_response_delete_acls_filter_result *result =
            &response->filter_results.items[i];
        int16_t error = result->error_code;
        if (error == KAFKA_NONE && result->matching_acls.count > 0)
            error = result->matching_acls.items->error_code;
        if (error == KAFKA_NONE) plan->items[indexes[i]].state = REMOVAL_DONE;
        done = done && succeeded(talk, "DeleteAcls", error, result->error_message);
    }
    return done;
}

static bool remove_quota(struct talk *talk, const quotas_entry *quota)
{
    struct quotas_entity entity = {.count = MIN(quota->entity.count, QUOTAS_TYPES_MAX)};
    int32_t count = MAX(quota->values.count, 0);
    quotas_change *changes = talk_get(talk, (size_t)count * sizeof(*changes));
    if (changes == NULL) return false;
    for (int32_t i = 0; i < entity.count; i++) {
        entity.parts[i].entity_type = quota->entity.items[i].entity_type;
        entity.parts[i].entity_name = quota->entity.items[i].entity_name;
    }
    for (int32_t i = 0; i < count; i++)
        changes[i] = (quotas_change){.key = quota->values.items[i].key, .remove = true};
    return quotas_alter(talk, entity, changes, count);
}

static bool remove_item(struct talk *talk, struct removal *plan, const struct removal_item *item)
{
    switch (item->kind) {
    case REMOVAL_CREDENTIAL: return remove_credential(talk, plan->user, item->mechanism);
    case REMOVAL_TOKEN: return remove_token(talk, plan, item->token);
    default: return remove_quota(talk, item->quota);
    }
}

/* The planned items of one kind, up to the first error. */
static bool remove_items(struct talk *talk, struct removal *plan, enum removal_kind kind)
{
    for (struct removal_item *item = plan->items; item < plan->items + plan->count; item++) {
        if (item->kind != kind || item->state != REMOVAL_PLANNED) continue;
        if (!remove_item(talk, plan, item)) return false;
        item->state = REMOVAL_DONE;
    }
    return true;
}

bool removal_execute(struct talk *talk, struct removal *plan)
{
    if (!remove_items(talk, plan, REMOVAL_CREDENTIAL)) return false;
    /* A token that stays valid should at least lose the user's permissions. */
    bool has_no_token = remove_items(talk, plan, REMOVAL_TOKEN);
    return remove_acls(talk, plan, ACL_ALLOW) && has_no_token &&
           remove_acls(talk, plan, ACL_DENY) && remove_items(talk, plan, REMOVAL_QUOTA);
}

/* ---- JSON ------------------------------------------------------------------------------------ */

const char *removal_verb(enum removal_state state)
{
    static const char *const verbs[] = {
        [REMOVAL_PLANNED] = "would remove", [REMOVAL_DONE] = "removed", [REMOVAL_KEPT] = "kept"};
    return verbs[state];
}

static void put_item(struct json_writer *writer, const struct removal_item *item)
{
    JSON_PUT(writer, JSON_OBJECT(NULL));
    switch (item->kind) {
    case REMOVAL_CREDENTIAL:
        JSON_PUT(writer, JSON_TEXT("mechanism", sasl_mechanism_name(item->mechanism)));
        break;
    case REMOVAL_TOKEN: JSON_PUT(writer, JSON_STRING("tokenId", item->token->token_id)); break;
    case REMOVAL_ACL: acls_put_json(writer, item->acl); break;
    case REMOVAL_QUOTA: quota_text_put_json(writer, item->quota); break;
    }
    JSON_PUT(writer, JSON_TEXT("done", removal_verb(item->state)), JSON_END);
}

void removal_put_json(struct json_writer *writer, const struct removal *plan)
{
    static const char *const lists[] = {[REMOVAL_CREDENTIAL] = "credentials",
                                        [REMOVAL_TOKEN] = "tokens",
                                        [REMOVAL_ACL] = "acls",
                                        [REMOVAL_QUOTA] = "quotas"};
    size_t at = 0;
    JSON_PUT(writer, JSON_OBJECT(NULL), JSON_STRING("user", plan->user));
    for (size_t kind = 0; kind < ARRAY_SIZE(lists); kind++) {
        JSON_PUT(writer, JSON_ARRAY(lists[kind]));
        for (; at < plan->count && plan->items[at].kind == kind; at++)
            put_item(writer, &plan->items[at]);
        JSON_PUT(writer, JSON_END);
    }
    JSON_PUT(writer, JSON_END);
}
