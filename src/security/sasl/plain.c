/* plain.c - SASL/PLAIN (RFC 4616). Users are the JAAS options user_NAME="PASSWORD". */
#include "security/sasl/inside.h"

/* Null: there is no such user. It reads all options, so that the time does not reveal that. */
static struct view password_of(const struct sasl_profile *profile, struct view user)
{
    struct view password = VIEW_NULL;
    for (const struct jaas_option *o = profile->plain.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if (o->module == JAAS_PLAIN && view_skip(&name, "user_") && view_equal(name, user) &&
            password.null && !o->withdrawn)
            password = o->value;
    }
    return password;
}

bool sasl_profile_has_plain_user(const struct sasl_profile *profile, struct view user)
{
    return !password_of(profile, user).null;
}

void sasl_profile_withdraw_users(struct sasl_profile *profile, const struct sasl_profile *newer)
{
    for (const struct jaas_option *o = profile->plain.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if (o->module != JAAS_PLAIN || !view_skip(&name, "user_")) continue;
        struct view password = password_of(newer, name);
        /* A user who comes back with another password must not revive the old one. */
        ((struct jaas_option *)(uintptr_t)o)->withdrawn =
            password.null || (o->withdrawn && !view_equal(password, o->value));
    }
}

/* Compares digests, also for an unknown user, so that the time reveals neither. */
static bool password_matches(struct sasl_exchange *exchange, struct view user, struct view password)
{
    struct view expected = password_of(exchange->profile, user);
    /* An unknown name may be a password typed into the wrong field: it is not logged. */
    if (!expected.null) exchange->user = view_copy(&exchange->arena, user);
    return sasl_secrets_equal(sasl_hash(&exchange->arena, SASL_PLAIN, password),
                              sasl_hash(&exchange->arena, SASL_PLAIN, expected)) &&
           !expected.null;
}

enum sasl_status plain_server_step(struct sasl_exchange *exchange, struct view token)
{
    struct view parts[4];
    uint32_t count = 0;
    while (count < ARRAY_SIZE(parts) && !token.null)
        parts[count++] = view_until(&token, '\0');
    if (count != 3)
        return sasl_reject(exchange,
                           view_string(view_format(
                               &exchange->arena,
                               "Invalid SASL/PLAIN response: expected 3 tokens, got %u", count)));
    struct view authzid = parts[0], user = parts[1], password = parts[2];
    if (user.size == 0)
        return sasl_reject(exchange, "Authentication failed: username not specified");
    if (password.size == 0)
        return sasl_reject(exchange, "Authentication failed: password not specified");
    if (!password_matches(exchange, user, password))
        return sasl_reject(exchange, "Authentication failed: Invalid username or password");
    if (authzid.size > 0 && !view_equal(authzid, user))
        return sasl_reject(exchange, SASL_AUTHZID_MESSAGE);
    exchange->output = VIEW_EMPTY;
    return SASL_COMPLETE;
}

enum sasl_status plain_client_step(struct sasl_exchange *exchange, struct view token)
{
    if (exchange->round > 0) return SASL_COMPLETE;
    exchange->output =
        view_format(&exchange->arena, "%c%s%c%s", '\0', view_string(exchange->login->username),
                    '\0', view_string(exchange->login->password));
    return SASL_CONTINUE;
}
