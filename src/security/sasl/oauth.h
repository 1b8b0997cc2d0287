/* oauth.h - the parts of OAUTHBEARER. A returned string is an error; NULL is success.
 *
 * An *_open function reports to `settings->error`; close its result even then. */
#pragma once

#include <json-c/json.h>

#include "security/sasl/endpoint.h"
#include "security/sasl/inside.h"

#define OAUTH_TOKEN_URL "sasl.oauthbearer.token.endpoint.url"

/* ---- endpoint.c: a file: or http(s): URL ---- */

/* For the URL in the setting `name`. */
MUST_USE bool endpoint_open(struct sasl_settings *settings, const char *name, struct endpoint *out);

/* ---- jwt.c ---- */

struct jwt {
    struct view text;
    json_object *header, *claims;
    bool is_signed;
    bool has_duplicate; /* A JSON object has two members with one name. */
};

/* Validates nothing but the syntax. Call jwt_release() in either case. */
MUST_USE bool jwt_parse(struct arena *arena, struct view text, struct jwt *out);
void jwt_release(struct jwt *jwt);

json_object *jwt_json(struct view text); /* An object, for json_object_put(); else NULL. */
struct view jwt_string(json_object *object, const char *name); /* Null unless it is a string. */
bool jwt_has(json_object *object, const char *name, struct view value); /* String or array. */

#define JWT_TIME_ABSENT  (-1)
#define JWT_TIME_INVALID (-2)
int64_t jwt_time_ms(const struct jwt *jwt, const char *claim);

/* What Strimzi's options ask for and Kafka's settings cannot express. */
struct strimzi_rules {
    bool checks_type;
    bool names_user; /* With strimzi_user(). */
    struct view prefix, fallback_claim, fallback_prefix;
};

struct jwt_validator {
    struct jwks *keys; /* NULL: unsecured tokens. */
    struct view subject_claim, scope_claim;
    struct view audiences, issuer, required_scope; /* Empty: any. */
    int64_t skew_ms;
    struct strimzi_rules strimzi;
    struct view console_id;      /* The audience of the console's ID tokens, or empty. */
    struct view groups_claim;    /* Empty: groups are not read. */
    bool groups_optional;        /* A token without that claim is in no group. */
    struct view required_claims; /* NAME=VALUE,... */
    struct sasl_name_rules names;
};

struct jwt_validator *jwt_validator_open(struct sasl_settings *settings);

/* Whether the aud claim has one of the expected audiences, if there are any. */
bool jwt_has_audience(const struct jwt_validator *validator, const struct jwt *jwt);

/* Sets the exchange's `user`, `groups` and `expiry_wall_ms`, or its `message` to the error JSON. */
const char *jwt_validate(const struct jwt_validator *validator,
                         const struct jwt *jwt,
                         struct sasl_exchange *exchange);

/* ---- jwt_groups.c ---- */

void jwt_groups_open(struct sasl_settings *settings, struct jwt_validator *out);

/* The groups of a valid token, as in core/acl/acl_groups.h; constant or in the arena. */
struct view jwt_groups(const struct jwt_validator *validator,
                       const struct jwt *jwt,
                       struct arena *arena);

/* `path` names a claim, with dots for a nested one. False: the claim is absent. `*out` is NULL if
 * it is null, or its parent is not an object. */
bool jwt_find_claim(json_object *object, const char *path, json_object **out);

/* ---- jwt_admission.c ---- */

/* Call it last, when the rest of the validator is set. */
void jwt_admission_open(struct sasl_settings *settings, struct jwt_validator *out);

/* Checks the required claims, and that a name from `email` is verified.
 * The error is in the arena. */
const char *jwt_admit(const struct jwt_validator *validator,
                      const struct jwt *jwt,
                      struct arena *arena);

/* ---- strimzi.c ---- */

/* Fills in `settings->implied` and `out`, which starts zeroed. Reports to `settings->error`. */
void strimzi_apply(struct sasl_settings *settings, struct strimzi_rules *out);
bool strimzi_is_access_token(const struct jwt *jwt);
/* In the arena. Null: the token names no user. */
struct view strimzi_user(const struct jwt_validator *validator,
                         const struct jwt *jwt,
                         struct arena *arena);

/* ---- jwks.c: the issuer's public keys; thread-safe, and not for an event loop ---- */

struct jwks *jwks_open(struct sasl_settings *settings);
void jwks_close(struct jwks *jwks); /* Accepts NULL. */
const struct endpoint *jwks_endpoint(const struct jwks *jwks);
enum sasl_keys jwks_prefetch(struct jwks *jwks);
bool jwks_is_loaded(const struct jwks *jwks);
bool jwks_failure(struct jwks *jwks,
                  char *out,
                  size_t size_bytes); /* See sasl_profile_lacks_keys(). */
bool jwks_start(struct jwks *jwks);   /* The background refresh. */

/* The download that a login should wait for, because it may bring the token's key; or zeroed. */
struct refresh_ticket jwks_download_for(struct jwks *jwks, const struct jwt *jwt);
const char *jwks_verify(struct jwks *jwks, const struct jwt *jwt);

/* ---- jwk.c ---- */

/* The public part of an RSA or EC key, as JSON in the strict form that cjose needs, in the arena.
 * Null: it is malformed or too weak. */
struct view jwk_public_part(struct arena *arena, json_object *key);

/* ---- eddsa.c: `key` is a JWK ---- */

bool eddsa_is_key(json_object *key);
MUST_USE bool eddsa_verify(struct mem *mem, json_object *key, const struct jwt *jwt);

/* ---- assertion.c ---- */

/* Whether the client credentials grant uses an assertion instead of a secret. */
bool assertion_configured(struct sasl_settings *settings);
struct assertion *assertion_open(struct sasl_settings *settings); /* Needs no closing. */

/* The result and the error are in the arena. Reads files and signs. Any thread. */
const char *assertion_create(const struct assertion *config,
                             struct arena *arena,
                             int64_t wall_ms,
                             struct view *out);

/* ---- oauth_login.c ---- */

struct oauth_login *oauth_login_open(struct sasl_settings *settings);
void oauth_login_close(struct oauth_login *login);
bool oauth_login_start(struct oauth_login *login, const struct say *log, int64_t wait_ms);
