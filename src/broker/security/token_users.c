/* token_users.c - see token_users.h. */
#include "broker/security/token_users.h"

#include "broker/security/authorizer.h"
#include "broker/security/sasl_inside.h"
#include "core/config.h"
#include "core/metadata/image_credentials.h"

static bool is_shared(struct view names, struct view user)
{
    struct view name;
    while (authorizer_next_item(&names, ';', &name)) {
        (void)view_skip(&name, "User:");
        if (view_equal(name, user)) return true;
    }
    return false;
}

static bool is_plain_user(const struct process *process, struct view user)
{
    for (const struct sasl_listener *at = process->sasl; at != NULL; at = at->next) {
        if (at->profile != NULL && sasl_node_listener(process, view_of_string(at->name)) == at &&
            sasl_profile_has_plain_user(at->profile, user))
            return true;
    }
    return false;
}

/* True also without memory. */
static bool is_scram_user(const struct node *node, struct view user)
{
    struct arena arena;
    arena_init(&arena, node->mem, 0);
    bool found = image_credentials_scram(node->image, SASL_SCRAM_SHA_256, user, &arena) != NULL ||
                 image_credentials_scram(node->image, SASL_SCRAM_SHA_512, user, &arena) != NULL ||
                 arena.failed;
    arena_free(&arena);
    return found;
}

bool token_users_refuses(const struct node *node,
                         const struct sasl_profile *profile,
                         struct view user)
{
    struct sasl_name_rules rules = sasl_profile_name_rules(profile);
    if (!rules.refuses_local || is_shared(rules.shared, user)) return false;
    return view_equal(user, PRINCIPAL_ANONYMOUS) ||
           (node->authorizer != NULL && authorizer_is_super_user(node, PRINCIPAL_USER, user)) ||
           is_plain_user(node->process, user) || is_scram_user(node, user);
}

const char *token_users_risk(const struct sasl_profile *profile)
{
    struct sasl_name_rules rules = sasl_profile_name_rules(profile);
    if (sasl_profile_admits_strangers(profile))
        return "admits Google's tokens for the accounts of any company; set dohle.oauthbearer.required.claims=hd=DOMAIN";
    if (rules.may_collide && !rules.refuses_local)
        return "lets a user of the identity provider take the name of a local user or a super user; set dohle.oauthbearer.refuse.local.users=true";
    return NULL;
}
