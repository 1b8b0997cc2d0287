/* jwt_admission.c - which of an issuer's valid tokens a listener admits. */
#include "security/sasl/oauth.h"

#define REQUIRED_CLAIMS "dohle.oauthbearer.required.claims"
#define REFUSE_LOCAL    "dohle.oauthbearer.refuse.local.users"
#define SHARED_USERS    "dohle.oauthbearer.shared.users"
#define UNENFORCED      "dohle.security.allow.unenforced"
#define ANY_EMAIL       "email_verified=true,email_verified=false to " REQUIRED_CLAIMS

struct requirement {
    struct view claim, value;
};

/* False: none is left. */
static bool next_requirement(struct view *rest, struct requirement *out)
{
    struct view item;
    if (!config_list_next(rest, &item)) return false;
    out->claim = config_trim(view_until(&item, '='));
    out->value = item.null ? VIEW_EMPTY : config_trim(item);
    return true;
}

/* A settings file keeps quotes and a trailing comment in the value, and no token would match. */
static bool is_well_formed(struct view claims)
{
    struct requirement next;
    for (struct view rest = config_list(claims); next_requirement(&rest, &next);)
        if (next.claim.size == 0 || next.value.size == 0 || next.value.data[0] == '=' ||
            (view_contains(next.value, ";") && view_contains(next.value, "=")))
            return false;
    return !view_contains(claims, "\"") && !view_contains(claims, "'") &&
           !view_contains(claims, " #");
}

/* Required claims that name email_verified decide by themselves. */
static bool checks_email(const struct jwt_validator *validator)
{
    struct requirement next;
    for (struct view rest = config_list(validator->required_claims);
         next_requirement(&rest, &next);)
        if (view_is(next.claim, "email_verified")) return false;
    return validator->keys != NULL && (view_is(validator->subject_claim, "email") ||
                                       view_is(validator->strimzi.fallback_claim, "email"));
}

/* Most providers generate `sub`, but Okta puts a person's login name there. */
static bool names_may_collide(const struct jwt_validator *validator)
{
    if (validator->keys == NULL || view_is(validator->subject_claim, "oid")) return false;
    if (validator->strimzi.prefix.size > 0) return false;
    return !view_is(validator->subject_claim, "sub") || validator->console_id.size > 0;
}

/* A service account of any Google Cloud project can get a token for any audience, and its address
 * counts as verified. */
static bool admits_strangers(const struct jwt_validator *validator)
{
    struct requirement next;
    if (validator->keys == NULL) return false;
    for (struct view rest = config_list(validator->required_claims);
         next_requirement(&rest, &next);)
        if (!config_list_has(VIEW("iss,aud,email_verified"), next.claim)) return false;
    return view_is(validator->issuer, "https://accounts.google.com") ||
           view_is(validator->issuer, "accounts.google.com") ||
           view_contains(jwks_endpoint(validator->keys)->url, "://www.googleapis.com/oauth2/");
}

static void refuse_strangers(struct sasl_settings *settings, const struct jwt_validator *validator)
{
    bool allowed = false;
    struct view waiver = settings->lookup(settings->context, VIEW(UNENFORCED));
    if (!admits_strangers(validator) ||
        (!waiver.null && config_parse_bool(waiver, &allowed) && allowed))
        return;
    (void)sasl_settings_fail(
        settings,
        "Google issues tokens for any audience to the service accounts of any company; set " REQUIRED_CLAIMS
        "=hd=DOMAIN, or list your own service accounts there as email=ADDRESS; to start without this protection, set " UNENFORCED
        "=true");
}

void jwt_admission_open(struct sasl_settings *settings, struct jwt_validator *out)
{
    out->required_claims = sasl_setting(settings, REQUIRED_CLAIMS);
    if (!is_well_formed(out->required_claims))
        (void)sasl_settings_fail(
            settings, REQUIRED_CLAIMS
            " must have the form NAME=VALUE,NAME=VALUE, without quotes or a comment");
    refuse_strangers(settings, out);
    if (settings->as_kafka && checks_email(out))
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: unlike Kafka, Dohle refuses a token that names its user by an unverified email address; to admit such users, add " ANY_EMAIL,
            settings->listener);
    out->names.shared = sasl_setting(settings, SHARED_USERS);
    if (view_contains(out->names.shared, ",User:") || view_contains(out->names.shared, ", User:"))
        (void)sasl_settings_fail(settings, SHARED_USERS
                                 " must have semicolons between its names, as super.users has");
    struct view authorizer = settings->lookup(settings->context, VIEW("authorizer.class.name"));
    struct view refuses = sasl_setting_given(settings, REFUSE_LOCAL);
    out->names.may_collide = authorizer.size > 0 && names_may_collide(out);
    out->names.refuses_local = out->names.may_collide;
    if (!refuses.null && !config_parse_bool(refuses, &out->names.refuses_local))
        (void)sasl_settings_fail(settings, REFUSE_LOCAL " must be true or false");
    if (settings->as_kafka && refuses.null && out->names.refuses_local &&
        out->names.shared.size == 0)
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: unlike Kafka, Dohle refuses a token that names a super user or a user with a password; list those who log in with tokens in " SHARED_USERS,
            settings->listener);
    if (out->names.shared.size > 0 && !out->names.refuses_local)
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: " SHARED_USERS " has no effect without " REFUSE_LOCAL "=true",
            settings->listener);
}

/* A number or a boolean is compared in its JSON form. */
static bool is_value(json_object *member, struct view value)
{
    bool scalar = member != NULL && !json_object_is_type(member, json_type_object) &&
                  !json_object_is_type(member, json_type_array);
    return scalar && view_is(value, json_object_get_string(member));
}

static bool has_word(struct view words, struct view word)
{
    while (!words.null)
        if (view_equal(view_until(&words, ' '), word)) return true;
    return false;
}

/* A string in these claims lists scopes with spaces between them. Entra ID uses `scp`. */
static bool lists_scopes(const struct jwt_validator *validator, struct view claim)
{
    return view_is(claim, "scope") || view_is(claim, "scp") ||
           view_equal(claim, validator->scope_claim);
}

static bool is_met(const struct jwt_validator *validator,
                   const struct jwt *jwt,
                   struct requirement wanted,
                   struct arena *arena)
{
    json_object *claim = NULL;
    if (!jwt_find_claim(jwt->claims, view_string(view_copy(arena, wanted.claim)), &claim))
        return false;
    if (json_object_is_type(claim, json_type_string) && lists_scopes(validator, wanted.claim) &&
        has_word(view_of_string(json_object_get_string(claim)), wanted.value))
        return true;
    if (!json_object_is_type(claim, json_type_array)) return is_value(claim, wanted.value);
    for (size_t i = 0; i < json_object_array_length(claim); i++)
        if (is_value(json_object_array_get_idx(claim, i), wanted.value)) return true;
    return false;
}

/* The values that are given for one claim are alternatives. */
static bool has_any_value(const struct jwt_validator *validator,
                          const struct jwt *jwt,
                          struct view claim,
                          struct arena *arena)
{
    struct requirement next;
    for (struct view rest = config_list(validator->required_claims);
         next_requirement(&rest, &next);)
        if (view_equal(next.claim, claim) && is_met(validator, jwt, next, arena)) return true;
    return false;
}

/* At many providers, users can enter another person's address. */
static bool has_unverified_name(const struct jwt_validator *validator, const struct jwt *jwt)
{
    bool has_other_name = !view_is(validator->subject_claim, "email") &&
                          jwt_string(jwt->claims, view_string(validator->subject_claim)).size > 0;
    if (!checks_email(validator) || has_other_name || jwt_string(jwt->claims, "email").size == 0)
        return false;
    /* Cognito may send a string. */
    json_object *verified = json_object_object_get(jwt->claims, "email_verified");
    return verified != NULL && !is_value(verified, VIEW("true"));
}

const char *jwt_admit(const struct jwt_validator *validator,
                      const struct jwt *jwt,
                      struct arena *arena)
{
    struct requirement next;
    if (has_unverified_name(validator, jwt))
        return "the identity provider has not verified the email address; verify it there, or add " ANY_EMAIL;
    if (validator->required_claims.size == 0) return NULL;
    for (struct view rest = config_list(validator->required_claims);
         next_requirement(&rest, &next);)
        if (!has_any_value(validator, jwt, next.claim, arena))
            return view_string(
                view_format(arena, "the %.*s claim is missing, or has no value of " REQUIRED_CLAIMS,
                            VIEW_ARG(next.claim)));
    return NULL;
}

struct sasl_name_rules sasl_profile_name_rules(const struct sasl_profile *profile)
{
    return profile->oauth != NULL ? profile->oauth->names : (struct sasl_name_rules){0};
}

bool sasl_profile_admits_strangers(const struct sasl_profile *profile)
{
    return profile->oauth != NULL && admits_strangers(profile->oauth);
}
