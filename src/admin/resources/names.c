/* names.c - see names.h. */
#include "admin/resources/names.h"

#include "admin/resources/access.h"
#include "admin/resources/users.h"
#include "core/acl/acl.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "text/nearest.h"
#include "text/view_text.h"

/* ---- spelling -------------------------------------------------------------------------------- */

static bool warn_about_space(struct talk *talk, const char *what, struct view name)
{
    if (!acls_has_outer_space(name)) return false;
    talk_report(talk, TALK_WARNING, "the %s begins or ends with a space, which is part of it",
                what);
    return true;
}

bool names_warn_about_user(struct talk *talk, struct view user)
{
    struct view rest = user;
    if (!view_skip(&rest, "User:")) return warn_about_space(talk, "user's name", user);
    talk_report(
        talk, TALK_WARNING,
        "only ACLs have User: in front of a name; here it is part of the name, so this does not apply to the user \"%.*s\"",
        VIEW_ARG(rest));
    return true;
}

bool names_warn_about_entity(struct talk *talk, const struct quotas_entity *entity)
{
    bool warned = false;
    for (int32_t i = 0; i < entity->count; i++) {
        struct view name = entity->parts[i].entity_name;
        if (name.null) continue;
        if (view_is(entity->parts[i].entity_type, "user"))
            warned |= names_warn_about_user(talk, name);
        if (view_is(entity->parts[i].entity_type, "client-id"))
            warned |= warn_about_space(talk, "client id", name);
    }
    return warned;
}

/* ---- names that the cluster does not have ---------------------------------------------------- */

/* True: it is the wanted name. */
static bool offer(struct talk *talk, struct nearest *nearest, struct view name)
{
    if (view_equal(name, nearest->wanted)) return true;
    struct view copy = view_format(&talk->arena, "%.*s", VIEW_ARG(name));
    if (copy.size > 0) nearest_offer(nearest, view_string(copy));
    return false;
}

static bool offer_principal(struct talk *talk, struct nearest *nearest, struct view principal)
{
    return view_skip(&principal, "User:") && offer(talk, nearest, principal);
}

static const char *suggestion(struct talk *talk, const struct nearest *nearest)
{
    if (nearest->best == NULL) return "";
    struct view text = view_format(&talk->arena, "; did you mean \"%s\"?", nearest->best);
    return talk->arena.failed ? "" : view_string(text);
}

/* Also true if the cluster does not tell. */
static bool may_be_scram_user(struct talk *talk, struct nearest *nearest)
{
    struct describe_user_scram_credentials_request request = {0};
    const struct describe_user_scram_credentials_response *response = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_describe_user_scram_credentials_request, &request, 0, NULL});
    if (response == NULL || response->error_code != KAFKA_NONE) return true;
    for (int32_t i = 0; i < response->results.count; i++)
        if (offer(talk, nearest, response->results.items[i].user)) return true;
    return false;
}

/* Also true if the cluster does not tell. */
static bool may_have_acls(struct talk *talk, struct nearest *nearest)
{
    struct describe_acls_request all = {
        ACL_ANY, VIEW_NULL, ACL_ANY, VIEW_NULL, VIEW_NULL, ACL_ANY, .permission_type = ACL_ANY};
    struct acls acls;
    const struct describe_acls_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_acls_request, &all, 3, NULL});
    if (response != NULL && response->error_code == KAFKA_SECURITY_DISABLED) return false;
    if (response == NULL || response->error_code != KAFKA_NONE ||
        !acls_flatten(talk, response, &acls))
        return true;
    for (int32_t i = 0; i < acls.count; i++)
        if (offer_principal(talk, nearest, acls.items[i].principal)) return true;
    return false;
}

void names_warn_unknown_user(struct talk *talk, struct view user)
{
    struct nearest nearest = nearest_to(user);
    if (view_is(user, "ANONYMOUS") || may_be_scram_user(talk, &nearest) ||
        may_have_acls(talk, &nearest))
        return;
    struct access_settings settings = access_read_settings(talk);
    if (offer_principal(talk, &nearest, settings.caller)) return;
    for (int32_t i = 0; i < settings.super_users.count; i++)
        if (offer_principal(talk, &nearest, settings.super_users.items[i])) return;
    talk_report(
        talk, TALK_WARNING,
        "\"%.*s\" is not a SCRAM user and has no ACL, so this matches nobody unless that user logs in another way%s",
        VIEW_ARG(user), suggestion(talk, &nearest));
}

static void warn_unknown_topic(struct talk *talk, struct view name, bool is_prefix)
{
    struct nearest nearest = nearest_to(name);
    for (int32_t i = 0; i < talk->metadata->topics.count; i++) {
        struct view topic = talk->metadata->topics.items[i].name;
        if (is_prefix) topic.size = MIN(topic.size, name.size);
        if (offer(talk, &nearest, topic)) return;
    }
    talk_report(talk, TALK_WARNING, "no topic that you may describe %s \"%.*s\"%s",
                is_prefix ? "begins with" : "is named", VIEW_ARG(name), suggestion(talk, &nearest));
}

/* acls_find_mistakes() has a better warning for these. */
static bool is_odd(struct view name)
{
    return name.size == 0 || name.data[name.size - 1] == '*' || acls_has_outer_space(name);
}

void names_warn_unknown_in_acls(struct talk *talk, const struct acls *acls)
{
    struct view user = acls->count > 0 ? acls->items->principal : VIEW_EMPTY;
    if (view_skip(&user, "User:") && !is_odd(user)) names_warn_unknown_user(talk, user);
    for (int32_t i = 0; i < acls->count; i++) {
        const struct access_control_entry_record *acl = &acls->items[i];
        if (acl->resource_type == ACL_TOPIC && !is_odd(acl->resource_name))
            warn_unknown_topic(talk, acl->resource_name, acl->pattern_type == ACL_PREFIXED);
    }
}
