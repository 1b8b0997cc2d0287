/* jwt.c - parses JSON Web Tokens and validates their claims. */
#include "base/utf8.h"
#include "security/sasl/oauth.h"
#include "text/json_tree/json_tree.h"
#include "text/text_file.h"

#define JSON_DEPTH_MAX 16
#define SCOPES_MAX     1024u
#define SECONDS_MAX    1e15

json_object *jwt_json(struct view text)
{
    text = config_trim(text_file_without_mark(text));
    /* json-c cuts a member name at NUL, so "sub\u0000x" would replace "sub". */
    if (text.size == 0 || view_contains(text, "\\u0000")) return NULL;
    json_tokener *tokener = json_tokener_new_ex(JSON_DEPTH_MAX);
    if (tokener == NULL) return NULL;
    json_tokener_set_flags(tokener, JSON_TOKENER_STRICT | JSON_TOKENER_VALIDATE_UTF8);
    json_object *object = json_tokener_parse_ex(tokener, (const char *)text.data, (int)text.size);
    bool whole = json_tokener_get_parse_end(tokener) == text.size;
    json_tokener_free(tokener);
    if (whole && json_object_is_type(object, json_type_object)) return object;
    json_object_put(object);
    return NULL;
}

static struct view string_of(json_object *value)
{
    if (!json_object_is_type(value, json_type_string)) return VIEW_NULL;
    return view_of(json_object_get_string(value), (uint32_t)json_object_get_string_len(value));
}

struct view jwt_string(json_object *object, const char *name)
{
    return string_of(json_object_object_get(object, name));
}

bool jwt_has(json_object *object, const char *name, struct view value)
{
    json_object *member = json_object_object_get(object, name);
    if (!json_object_is_type(member, json_type_array)) return view_equal(string_of(member), value);
    for (size_t i = 0; i < json_object_array_length(member); i++)
        if (view_equal(string_of(json_object_array_get_idx(member, i)), value)) return true;
    return false;
}

int64_t jwt_time_ms(const struct jwt *jwt, const char *claim)
{
    json_object *value = json_object_object_get(jwt->claims, claim);
    if (value == NULL) return JWT_TIME_ABSENT;
    if (!json_object_is_type(value, json_type_int) && !json_object_is_type(value, json_type_double))
        return JWT_TIME_INVALID;
    double seconds = json_object_get_double(value);
    return seconds >= 0 ? (int64_t)(MIN(seconds, SECONDS_MAX) * 1000) : JWT_TIME_INVALID;
}

/* json-c keeps the last of two members with one name. It also replaces half a surrogate pair with
 * U+FFFD, so such a name could hide another. Text that cannot be checked counts as a duplicate. */
static bool has_duplicate(struct arena *arena, struct view text)
{
    struct json_tree_error error;
    const struct json_node *root =
        json_tree_parse(config_trim(text_file_without_mark(text)), JSON_TREE_RELAXED,
                        JSON_DEPTH_MAX, arena, &error);
    if (root == NULL) return true;
    for (const struct json_node *node = root; node < json_tree_after(root); node++) {
        JSON_TREE_NAMES (name, node)
            if (!utf8_is_valid(json_tree_view(name))) return true;
        if (node->kind == JSON_TREE_OBJECT && json_tree_repeated_name(node, arena) != NULL)
            return true;
    }
    return arena->failed;
}

bool jwt_parse(struct arena *arena, struct view text, struct jwt *out)
{
    /* Kafka accepts padding after a signature. */
    while (text.size > 1 && text.data[text.size - 1] == '=' && text.data[text.size - 2] != '.')
        text.size--;
    out->text = text;
    struct view header = view_unbase64url(arena, view_until(&text, '.'));
    struct view claims = view_unbase64url(arena, view_until(&text, '.'));
    out->header = jwt_json(header);
    out->claims = jwt_json(claims);
    out->has_duplicate = has_duplicate(arena, header) || has_duplicate(arena, claims);
    out->is_signed = text.size > 0;
    return out->header != NULL && out->claims != NULL && !view_unbase64url(arena, text).null;
}

void jwt_release(struct jwt *jwt)
{
    json_object_put(jwt->header);
    json_object_put(jwt->claims);
}

/* ---- configuration --------------------------------------------------------------------------- */

static struct view option_or(struct sasl_settings *settings, const char *name, const char *fallback)
{
    struct view value = config_trim(jaas_option(&settings->jaas, JAAS_OAUTHBEARER, name));
    return value.size > 0 ? view_copy(settings->arena, value) : view_of_string(fallback);
}

/* Kafka's manual sets up unsigned tokens with an option such as unsecuredLoginStringClaim_sub. */
static bool asks_for_unsigned_tokens(struct sasl_settings *settings)
{
    for (const struct jaas_option *o = settings->jaas.options; o != NULL; o = o->next) {
        struct view name = o->name;
        if (o->module == JAAS_OAUTHBEARER && view_skip(&name, "unsecured")) return true;
    }
    return view_contains(sasl_setting(settings, "sasl.server.callback.handler.class"), "Unsecured");
}

static void open_unsecured(struct sasl_settings *settings, struct jwt_validator *out)
{
    if (!sasl_settings_require(settings, JAAS_OAUTHBEARER, "OAuthBearerLoginModule")) return;
    if (!asks_for_unsigned_tokens(settings)) {
        (void)sasl_settings_fail(
            settings,
            "OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url to verify tokens; to accept unsigned ones, with which anyone can log in as any user, add the option unsecuredLoginStringClaim_sub=\"NAME\" to the JAAS entry");
        return;
    }
    out->subject_claim = option_or(settings, "unsecuredValidatorPrincipalClaimName", "sub");
    out->scope_claim = option_or(settings, "unsecuredValidatorScopeClaimName", "scope");
    out->required_scope = option_or(settings, "unsecuredValidatorRequiredScope", "");
    const char *skew = "unsecuredValidatorAllowableClockSkewMs";
    if (!config_parse_int64(option_or(settings, skew, "0"), &out->skew_ms) || out->skew_ms < 0 ||
        out->skew_ms > INT32_MAX)
        (void)sasl_settings_fail(settings, "the JAAS option %s must be from 0 to 2147483647", skew);
    say(settings->say, SAY_WARN, SAY_IN_CONFIG,
        "listener %s accepts unsigned OAUTHBEARER tokens, so anyone can log in as any user; set sasl.oauthbearer.jwks.endpoint.url",
        settings->listener);
}

static struct view expected(struct sasl_settings *settings, const char *name, const char *waiver)
{
    struct view value = sasl_setting(settings, name);
    if (value.size > 0) return value;
    if (view_is(sasl_setting(settings, waiver), "true"))
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "listener %s: %s is not set, so any is accepted", settings->listener, name);
    else
        (void)sasl_settings_fail(settings, "%s must be set, unless %s=true", name, waiver);
    return value;
}

/* Does any setting show that tokens are meant to be verified? */
static bool wants_verification(struct sasl_settings *settings)
{
    struct view handler = sasl_setting(settings, "sasl.server.callback.handler.class");
    if (handler.size > 0) return !view_contains(handler, "Unsecured");
    return !sasl_setting(settings, "sasl.oauthbearer.jwks.endpoint.url").null ||
           sasl_setting(settings, "sasl.oauthbearer.expected.audience").size > 0 ||
           sasl_setting(settings, "sasl.oauthbearer.expected.issuer").size > 0 ||
           view_contains(sasl_setting(settings, "sasl.oauthbearer.jwt.validator.class"), "Broker");
}

struct jwt_validator *jwt_validator_open(struct sasl_settings *settings)
{
    struct jwt_validator *out = arena_get(settings->arena, sizeof(*out));
    if (out == NULL) return NULL;
    jwt_groups_open(settings, out);
    strimzi_apply(settings, &out->strimzi);
    if (!sasl_settings_valid(settings)) return NULL;
    if (!wants_verification(settings)) {
        open_unsecured(settings, out);
        jwt_admission_open(settings, out);
        return out;
    }
    if (settings->as_kafka &&
        sasl_setting(settings, "sasl.server.callback.handler.class").size == 0)
        (void)sasl_settings_fail(
            settings,
            "without sasl.server.callback.handler.class Kafka accepts only unsigned tokens, but with sasl.oauthbearer.jwks.endpoint.url Dohle accepts only signed ones; set Kafka's OAuthBearerValidatorCallbackHandler, or remove the sasl.oauthbearer settings");
    out->keys = jwks_open(settings);
    assert(out->keys != NULL || settings->arena->failed);
    out->subject_claim = sasl_setting(settings, "sasl.oauthbearer.sub.claim.name");
    out->scope_claim = sasl_setting(settings, "sasl.oauthbearer.scope.claim.name");
    out->console_id = sasl_setting(settings, "dohle.console.oidc.client.id");
    out->skew_ms = 1000 * sasl_setting_number(settings, "sasl.oauthbearer.clock.skew.seconds");
    out->audiences = expected(settings, "sasl.oauthbearer.expected.audience",
                              "sasl.oauthbearer.allow.unverified.audience");
    out->issuer = expected(settings, "sasl.oauthbearer.expected.issuer",
                           "sasl.oauthbearer.allow.unverified.issuer");
    jwt_admission_open(settings, out);
    return out;
}

/* ---- validation ------------------------------------------------------------------------------ */

static const char *validate_times(const struct jwt_validator *validator,
                                  const struct jwt *jwt,
                                  int64_t wall_ms)
{
    int64_t expiry = jwt_time_ms(jwt, "exp"), issued = jwt_time_ms(jwt, "iat");
    int64_t start = jwt_time_ms(jwt, validator->keys != NULL ? "nbf" : "iat");
    if (expiry <= 0) return "the exp claim is missing or invalid";
    if (issued == JWT_TIME_INVALID || (issued < 0 && validator->keys != NULL))
        return "the iat claim is missing or invalid";
    if (start == JWT_TIME_INVALID) return "the nbf claim is invalid";
    if (expiry <= wall_ms - validator->skew_ms) return "the token has expired";
    if (start > wall_ms + validator->skew_ms) return "the token is not valid yet; check the clocks";
    return expiry < MAX(issued, start) ? "the token expires before it starts" : NULL;
}

static bool scopes_valid(json_object *scopes)
{
    if (json_object_is_type(scopes, json_type_string))
        return config_trim(string_of(scopes)).size > 0;
    size_t count =
        json_object_is_type(scopes, json_type_array) ? json_object_array_length(scopes) : 0;
    for (size_t i = 0; i < count; i++) {
        struct view scope = config_trim(string_of(json_object_array_get_idx(scopes, i)));
        if (scope.size == 0 || i == SCOPES_MAX) return false;
        for (size_t j = 0; j < i; j++)
            if (view_equal(scope, config_trim(string_of(json_object_array_get_idx(scopes, j)))))
                return false;
    }
    return true;
}

static bool is_absent_or_string(json_object *object, const char *name)
{
    return json_object_object_get(object, name) == NULL || !jwt_string(object, name).null;
}

static const char *validate_form(const struct jwt_validator *validator, const struct jwt *jwt)
{
    struct view content = jwt_string(jwt->header, "cty");
    json_object *audiences = json_object_object_get(jwt->claims, "aud");
    if (jwt->has_duplicate) return "the token has a duplicate header or claim";
    if (view_is_ignoring_case(content, "JWT") || view_is_ignoring_case(content, "application/jwt"))
        return "nested tokens are not supported";
    if (!is_absent_or_string(jwt->header, "kid") || !is_absent_or_string(jwt->claims, "iss") ||
        !is_absent_or_string(jwt->claims, "sub") || !is_absent_or_string(jwt->claims, "jti"))
        return "kid, iss, sub and jti must be strings";
    if (validator->audiences.size == 0 || !json_object_is_type(audiences, json_type_array))
        return NULL;
    for (size_t i = 0; i < json_object_array_length(audiences); i++) {
        json_object *audience = json_object_array_get_idx(audiences, i);
        if (audience != NULL && string_of(audience).null)
            return "the aud claim must have only strings";
    }
    return NULL;
}

bool jwt_has_audience(const struct jwt_validator *validator, const struct jwt *jwt)
{
    struct view rest = config_list(validator->audiences), audience;
    while (config_list_next(&rest, &audience))
        if (jwt_has(jwt->claims, "aud", audience)) return true;
    return validator->audiences.size == 0;
}

static const char *validate_signed(const struct jwt_validator *validator, const struct jwt *jwt)
{
    const char *error = jwks_verify(validator->keys, jwt);
    if (error == NULL) error = validate_form(validator, jwt);
    if (error != NULL) return error;
    if (validator->issuer.size > 0 &&
        !view_equal(jwt_string(jwt->claims, "iss"), validator->issuer))
        return "the iss claim is not sasl.oauthbearer.expected.issuer";
    if (validator->strimzi.checks_type && !strimzi_is_access_token(jwt))
        return "the typ or token_type claim is not Bearer; see oauth.check.access.token.type";
    if (!scopes_valid(json_object_object_get(jwt->claims, view_string(validator->scope_claim))))
        return "the scope claim has a blank or duplicate value";
    return jwt_has_audience(validator, jwt)
               ? NULL
               : "the aud claim is not in sasl.oauthbearer.expected.audience";
}

static const char *validate_unsigned(const struct jwt_validator *validator,
                                     const struct jwt *jwt,
                                     struct sasl_exchange *exchange)
{
    if (jwt->is_signed || !view_is(jwt_string(jwt->header, "alg"), "none"))
        return "the token is signed, but sasl.oauthbearer.jwks.endpoint.url is not set";
    for (struct view rest = validator->required_scope; !rest.null;) {
        struct view scope = view_until(&rest, ' ');
        if (scope.size == 0 || jwt_has(jwt->claims, view_string(validator->scope_claim), scope))
            continue;
        exchange->message = view_string(
            view_format(&exchange->arena, "{\"status\":\"insufficient_scope\", \"scope\":\"[%s]\"}",
                        view_string(validator->required_scope)));
        return "a required scope is missing";
    }
    return NULL;
}

const char *jwt_validate(const struct jwt_validator *validator,
                         const struct jwt *jwt,
                         struct sasl_exchange *exchange)
{
    const char *error = validator->keys != NULL ? validate_signed(validator, jwt)
                                                : validate_unsigned(validator, jwt, exchange);
    if (error == NULL) error = jwt_admit(validator, jwt, &exchange->arena);
    if (error != NULL) return error;
    struct view subject = jwt_string(jwt->claims, view_string(validator->subject_claim));
    if (validator->strimzi.names_user)
        subject = strimzi_user(validator, jwt, &exchange->arena);
    else if (validator->keys != NULL) /* Kafka trims the subject of a signed token only. */
        subject = config_trim(subject);
    if (config_trim(subject).size == 0) return "the subject claim is missing or blank";
    exchange->user = view_copy(&exchange->arena, subject);
    exchange->groups = jwt_groups(validator, jwt, &exchange->arena);
    exchange->expiry_wall_ms = jwt_time_ms(jwt, "exp");
    return validate_times(validator, jwt, exchange->wall_ms);
}
