/* plan_users.c - sets SCRAM credentials. See steps.h. */
#include "declare/steps.h"
#include "security/sasl/crypto.h"

#define USERS_PER_REQUEST 500U

/* A start leaves an existing user alone, whose password may have been replaced. But each mechanism
 * needs a request of its own, so it completes a user who has only the first of the two. A new
 * password also replaces that of an undeclared mechanism, or the old one would still work. */
static uint32_t needed_mechanisms(const struct declare_plan *plan,
                                  const struct declare_user *user,
                                  uint32_t existing)
{
    bool is_incomplete = existing == 1U << SASL_SCRAM_SHA_256 &&
                         (user->mechanisms & existing) != 0 && !user->password.null;
    if (existing != 0 && !declare_updates(plan) && !is_incomplete) return 0;
    return plan->options.set_passwords && !plan->is_verification ? user->mechanisms | existing
                                                                 : user->mechanisms & ~existing;
}

/* False: the plan has failed. One that is only shown needs no password. */
static bool check_password(struct declare_plan *plan, const struct declare_user *user)
{
    const char *name = view_string(user->name);
    struct view problem = VIEW_NULL;
    if (user->password.null) {
        problem = declare_format(plan->arena, "user \"%.300s\" needs a password; %s", name,
                                 user->no_password);
    } else if (!view_in_range(user->password, ' ', UINT8_MAX) || !out_is_utf8(user->password)) {
        declare_stop(plan, DECLARE_REFUSED, user->place,
                     "the password of \"%s\" must be one line of UTF-8 text, without a line break",
                     name);
        return false;
    } else if (declare_is_placeholder(user->password)) {
        problem = declare_format(
            plan->arena,
            "the password of \"%.300s\" is a placeholder; replace it first, or set it with `dohle user set %.300s`",
            name, name);
    }
    if (problem.null) return true;
    if (plan->options.purpose == DECLARE_TO_SHOW)
        declare_notice(plan, user->place, "for an apply, %s", view_string(problem));
    else
        declare_stop(plan, DECLARE_REFUSED, user->place, "%s", view_string(problem));
    return plan->options.purpose == DECLARE_TO_SHOW;
}

static void plan_user(struct declare_plan *plan, const struct declare_user *user, uint32_t existing)
{
    uint32_t needed = needed_mechanisms(plan, user, existing);
    const char *name = view_string(user->name);
    if (needed == 0) return;
    if (user->password.null && user->is_optional) {
        declare_notice(plan, user->place, "user \"%s\" gets no password; %s", name,
                       user->no_password);
        declare_add_change(plan, DECLARE_USERS, DECLARE_KEEP, user->name)->reason =
            "no password was given";
    } else if (!view_in_range(user->name, ' ', '~')) {
        declare_stop(plan, DECLARE_REFUSED, user->place,
                     "a SCRAM user name must be printable ASCII");
    } else if (check_password(plan, user)) {
        if ((existing & ~needed) != 0 && declare_updates(plan))
            declare_notice(
                plan, user->place,
                "user \"%s\" keeps its password for the other mechanism; --set-passwords sets both",
                name);
        else if (existing != 0 && plan->options.warns_of_new_access && !plan->is_verification)
            declare_notice(
                plan, user->place,
                "giving user \"%s\" the declared password for SCRAM-SHA-512, which it lacks in this existing cluster; if that password is outdated, run `dohle user set %s`",
                name, name);
        declare_add_change(plan, DECLARE_USERS, existing != 0 ? DECLARE_ALTER : DECLARE_CREATE,
                           user->name)
            ->item = user;
        for (enum sasl_mechanism mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512;
             mechanism++)
            if ((needed & 1U << mechanism) != 0)
                declare_add_property(plan, VIEW("credential"), VIEW_NULL,
                                     view_of_string(sasl_mechanism_name(mechanism)));
    }
}

static void show_undeclared(struct declare_plan *plan,
                            const struct declare_user *user,
                            uint32_t existing)
{
    for (enum sasl_mechanism mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512;
         mechanism++) {
        if ((existing & ~user->mechanisms & 1U << mechanism) == 0) continue;
        declare_add_change(plan, DECLARE_USERS, DECLARE_KEEP, user->name)->reason =
            "not declared; see `dohle help user delete`";
        declare_add_property(plan, VIEW("credential"),
                             view_of_string(sasl_mechanism_name(mechanism)), VIEW_NULL);
    }
}

void declare_plan_users(struct declare_plan *plan)
{
    if (plan->declaration->users.count == 0) return;
    declare_users existing = declare_fetch_users(plan);
    if (!declare_is_ok(plan)) return;
    declare_foreach (user, plan->declaration->users) {
        const struct declare_user *found = DECLARE_FIND(existing, user, declare_compare_names);
        plan_user(plan, user, found != NULL ? found->mechanisms : 0);
        if (found != NULL && declare_updates(plan)) show_undeclared(plan, user, found->mechanisms);
    }
}

typedef DECLARE_LIST(struct users_credential) credential_list;

static void set_credentials(struct declare_plan *plan, enum sasl_mechanism mechanism)
{
    credential_list credentials = {0};
    DECLARE_LIST(struct declare_place) places = {0};
    int16_t errors[USERS_PER_REQUEST];
    declare_foreach (change, plan->changes) {
        if (change->kind != DECLARE_USERS || change->action == DECLARE_KEEP) continue;
        const struct declare_user *user = change->item;
        declare_foreach (property, change->properties) {
            if (sasl_mechanism_of(property->to) != mechanism) continue;
            *DECLARE_ADD(plan->arena, places) = user->place;
            *DECLARE_ADD(plan->arena, credentials) = (struct users_credential){
                user->name, user->password, mechanism, SCRAM_ITERATIONS_MIN};
        }
    }
    for (uint32_t at = 0; at < credentials.count && declare_is_ok(plan); at += USERS_PER_REQUEST) {
        uint32_t count = MIN(credentials.count - at, USERS_PER_REQUEST);
        if (!declare_responded(
                plan, users_set_all(plan->talk, credentials.items + at, (int32_t)count, errors)))
            return;
        for (uint32_t i = 0; i < count && declare_is_ok(plan); i++)
            (void)declare_check(plan, places.items[at + i], VIEW("could not set the password"),
                                errors[i], VIEW_NULL);
    }
}

/* needed_mechanisms() relies on this order. */
void declare_execute_users(struct declare_plan *plan)
{
    set_credentials(plan, SASL_SCRAM_SHA_256);
    set_credentials(plan, SASL_SCRAM_SHA_512);
}
