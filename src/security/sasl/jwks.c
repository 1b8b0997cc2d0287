/* jwks.c - the JSON Web Key Set of a listener, and signature verification with cjose.
 *
 * A file is read at every login. A URL is downloaded by a refresher: periodically, and when a
 * login names an unknown key. While the endpoint fails, the old keys stay in use. Until the
 * first download has succeeded, no token can be verified. */
#include <cjose/cjose.h>
#include <pthread.h>
#include <stdio.h>

#include "security/sasl/oauth.h"
#include "sys/clock.h"
#include "sys/library.h"

#define SETTING            "sasl.oauthbearer.jwks.endpoint.url"
#define PREFETCH_ATTEMPTS  4u
#define PREFETCH_MAX_MS    20000
#define KEYS_MAX           256u
#define UNKNOWN_KEY_GAP_MS 10000 /* Between downloads that clients can cause. */
#define NO_KEYS_GAP_MS     1000  /* The same before the first success. */

/* clang-format off */
#define FUNCTIONS(X) \
    X(cjose_jwk_import) X(cjose_jwk_release) X(cjose_jws_import) X(cjose_jws_verify) \
    X(cjose_jws_release) X(cjose_jws_get_protected) X(cjose_header_get)
/* clang-format on */

struct functions {
    FUNCTIONS(LIBRARY_POINTER)
};

struct key_set {
    json_object *document;
    uint32_t count;
    struct {
        json_object *json; /* Part of `document`. */
        cjose_jwk_t *jwk;  /* NULL for EdDSA. */
    } keys[KEYS_MAX];
};

struct jwks {
    struct functions lib;
    struct endpoint endpoint;
    struct mem *mem;
    const struct say *say;
    const char *audited_listener; /* NULL unless differences from Kafka are errors. */
    int64_t refresh_ms;
    struct refresher refresher;

    pthread_mutex_t reading; /* Held while the endpoint is read; taken before `lock`. */
    long status;             /* Of the last HTTP response, or 0. */
    bool untrusted, misconfigured;
    uint8_t digest[32]; /* Of the text of `set`. */
    bool warned;        /* The last attempt has failed. */

    atomic_bool loaded; /* `set` has come from the endpoint. */

    pthread_mutex_t lock; /* For the rest. */
    struct key_set set;
    char failure[128];               /* Why `set` is not loaded. */
    enum sasl_keys state;            /* After the last download. */
    struct refresh_ticket requested; /* The last download that a login has caused, */
    int64_t next_request_ms;         /* and when another may. */
};

static void release_keys(const struct jwks *jwks, const struct key_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (set->keys[i].jwk != NULL) (void)jwks->lib.cjose_jwk_release(set->keys[i].jwk);
    json_object_put(set->document);
}

static bool key_verifies(json_object *key)
{
    return (json_object_object_get(key, "use") == NULL || jwt_has(key, "use", VIEW("sig"))) &&
           (json_object_object_get(key, "key_ops") == NULL ||
            jwt_has(key, "key_ops", VIEW("verify")));
}

/* A valid set without a usable key replaces the old one too: that is how an issuer revokes all. */
static const char *install(struct jwks *jwks, struct arena *arena, struct view text)
{
    struct key_set set = {.document = jwt_json(text)};
    json_object *keys = json_object_object_get(set.document, "keys");
    if (!json_object_is_type(keys, json_type_array) || json_object_array_length(keys) > KEYS_MAX) {
        release_keys(jwks, &set);
        return "expected a JSON object with an array \"keys\" of at most 256 keys";
    }
    for (size_t i = 0; i < json_object_array_length(keys); i++) {
        json_object *key = json_object_array_get_idx(keys, i);
        /* Symmetric keys are never imported, so no token can select HMAC. */
        struct view json = jwk_public_part(arena, key);
        cjose_err error;
        if (!key_verifies(key)) continue;
        if (jwks->audited_listener != NULL && view_is(jwt_string(key, "kty"), "oct"))
            say(jwks->say, SAY_ERROR, SAY_IN_CONFIG,
                "listener %s: " SETTING
                " has a symmetric key: Kafka accepts tokens with an HMAC, and Dohle does not; sign with RSA, ECDSA or EdDSA, and remove the key",
                jwks->audited_listener);
        set.keys[set.count].json = key;
        if (json.size > 0 && !arena->failed)
            set.keys[set.count].jwk =
                jwks->lib.cjose_jwk_import(view_string(json), json.size, &error);
        set.count += eddsa_is_key(key) || set.keys[set.count].jwk != NULL;
    }
    if (arena->failed) {
        release_keys(jwks, &set);
        return "out of memory";
    }
    if (set.count == 0)
        say(jwks->say, SAY_WARN, SAY_IN_CONFIG,
            SETTING " has no EC or EdDSA signing key and no RSA signing key of at least 2048 bits");
    (void)pthread_mutex_lock(&jwks->lock);
    release_keys(jwks, &jwks->set);
    jwks->set = set;
    jwks->loaded = true;
    (void)pthread_mutex_unlock(&jwks->lock);
    return NULL;
}

static const char *read_keys(struct jwks *jwks, struct arena *arena)
{
    struct view text;
    const char *error = endpoint_read(&jwks->endpoint, arena, &text);
    if (error != NULL) return error;
    struct view digest = sasl_hash(arena, SASL_SCRAM_SHA_256, text);
    if (arena->failed) return "out of memory";
    if (memcmp(digest.data, jwks->digest, sizeof(jwks->digest)) == 0) return NULL;
    error = install(jwks, arena, text);
    if (error == NULL) memcpy(jwks->digest, digest.data, sizeof(jwks->digest));
    return error;
}

/* A proxy in front of a stopped provider may respond with 404. */
static bool is_misconfigured(const struct jwks *jwks)
{
    return jwks->misconfigured || (!endpoint_status_is_temporary(jwks->status) &&
                                   jwks->status >= 400 && jwks->status != 404);
}

/* The caller holds `reading`. */
static bool refresh(struct jwks *jwks)
{
    struct arena arena;
    arena_init(&arena, jwks->mem, 0);
    const char *error = read_keys(jwks, &arena);
    if (error != NULL && !jwks->warned && !atomic_load(&jwks->refresher.stopping))
        say(jwks->say, SAY_WARN, SAY_IN_CONFIG, "could not read " SETTING ": %s%s", error,
            jwks->set.count > 0 ? "; the previous keys stay in use" : "");
    if (error == NULL && jwks->warned)
        say(jwks->say, SAY_INFO, SAY_IN_CONFIG, SETTING " is readable again");
    jwks->warned = error != NULL;
    (void)pthread_mutex_lock(&jwks->lock);
    (void)snprintf(jwks->failure, sizeof(jwks->failure), "%s", error != NULL ? error : "");
    jwks->state = is_misconfigured(jwks) ? SASL_KEYS_MISCONFIGURED : SASL_KEYS_MISSING;
    if (jwks->loaded) jwks->state = SASL_KEYS_READY;
    (void)pthread_mutex_unlock(&jwks->lock);
    arena_free(&arena);
    return !jwks->warned;
}

static struct refresh_result download(void *context)
{
    struct jwks *jwks = context;
    struct refresh_result result = {REFRESH_SUCCEEDED, jwks->refresh_ms};
    (void)pthread_mutex_lock(&jwks->reading);
    if (!refresh(jwks)) result = (struct refresh_result){REFRESH_UNAVAILABLE, 0};
    bool refused = jwks->untrusted || !endpoint_status_is_temporary(jwks->status);
    (void)pthread_mutex_unlock(&jwks->reading);
    if (refused) result.outcome = REFRESH_REFUSED;
    return result;
}

struct jwks *jwks_open(struct sasl_settings *settings)
{
    static const struct library_symbol symbols[] = {FUNCTIONS(LIBRARY_SHARED_SYMBOL)};
    struct jwks *jwks = arena_get(settings->arena, sizeof(*jwks));
    if (jwks == NULL) return NULL;
    jwks->reading = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    jwks->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    jwks->state = SASL_KEYS_MISSING;
    jwks->mem = settings->arena->mem;
    jwks->say = settings->say;
    jwks->audited_listener = settings->as_kafka ? settings->listener : NULL;
    jwks->refresh_ms = sasl_setting_number(settings, "sasl.oauthbearer.jwks.endpoint.refresh.ms");
    struct refresher_options options = {
        download, jwks,
        sasl_setting_number(settings, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        sasl_setting_number(settings, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")};
    refresher_init(&jwks->refresher, &options);
    if (!endpoint_open(settings, SETTING, &jwks->endpoint)) return jwks;
    jwks->endpoint.cancelled = &jwks->refresher.stopping;
    jwks->endpoint.status = &jwks->status;
    jwks->endpoint.untrusted = &jwks->untrusted;
    jwks->endpoint.misconfigured = &jwks->misconfigured;
    const char *error = library_load("libcjose.so.0", symbols, ARRAY_SIZE(symbols), &jwks->lib);
    if (error != NULL) {
        (void)sasl_settings_fail(settings, SETTING " needs the package libcjose0: %s", error);
    } else if (!jwks->endpoint.path.null) {
        error = read_keys(jwks, settings->arena);
        if (error != NULL)
            (void)sasl_settings_fail(settings, SETTING ": %s: %s", view_string(jwks->endpoint.path),
                                     error);
    }
    return jwks;
}

void jwks_close(struct jwks *jwks)
{
    if (jwks == NULL) return;
    refresher_stop(&jwks->refresher);
    release_keys(jwks, &jwks->set);
}

const struct endpoint *jwks_endpoint(const struct jwks *jwks)
{
    return &jwks->endpoint;
}

enum sasl_keys jwks_prefetch(struct jwks *jwks)
{
    if (!jwks->endpoint.path.null) return SASL_KEYS_READY; /* jwks_open() has read it. */
    int64_t wait_ms = MIN(jwks->endpoint.connect_timeout_ms, PREFETCH_MAX_MS);
    if (jwks->audited_listener != NULL) wait_ms = jwks->endpoint.timeout_ms;
    int64_t deadline_ms = clock_now_ms() + wait_ms;
    struct refresh_ticket ticket = refresher_join(&jwks->refresher, 0);
    enum sasl_keys state = SASL_KEYS_MISSING;
    while (state == SASL_KEYS_MISSING && ticket.refresher != NULL &&
           ticket.attempt <= PREFETCH_ATTEMPTS &&
           refresher_await(ticket, clock_left_ms(deadline_ms))) {
        (void)pthread_mutex_lock(&jwks->lock);
        state = jwks->state;
        (void)pthread_mutex_unlock(&jwks->lock);
        ticket.attempt++;
    }
    return state;
}

bool jwks_is_loaded(const struct jwks *jwks)
{
    return jwks->loaded;
}

/* Without keys nobody verifies a signature, so nobody holds the lock for long. */
bool jwks_failure(struct jwks *jwks, char *out, size_t size_bytes)
{
    if (jwks->loaded) return false;
    (void)pthread_mutex_lock(&jwks->lock);
    (void)snprintf(out, size_bytes, "%s",
                   jwks->failure[0] != '\0' ? jwks->failure : "it has not responded yet");
    (void)pthread_mutex_unlock(&jwks->lock);
    return !jwks->loaded;
}

bool jwks_start(struct jwks *jwks)
{
    bool prefetched = refresher_next(&jwks->refresher).refresher != NULL;
    return !jwks->endpoint.path.null || prefetched || refresher_schedule(&jwks->refresher, 0);
}

/* True also if either lacks the member. */
static bool agree(json_object *key, const struct jwt *jwt, const char *member)
{
    struct view offered = jwt_string(key, member), wanted = jwt_string(jwt->header, member);
    return offered.null || wanted.null || view_equal(offered, wanted);
}

static bool key_named(json_object *key, const struct jwt *jwt)
{
    struct view id = jwt_string(jwt->header, "kid");
    return (id.null || view_equal(id, jwt_string(key, "kid"))) && agree(key, jwt, "x5t") &&
           agree(key, jwt, "x5t#S256");
}

struct refresh_ticket jwks_download_for(struct jwks *jwks, const struct jwt *jwt)
{
    struct refresh_ticket ticket = {0};
    if (!jwks->endpoint.path.null) return ticket;
    (void)pthread_mutex_lock(&jwks->lock);
    bool known = false;
    for (uint32_t i = 0; i < jwks->set.count; i++)
        known = known || key_named(jwks->set.keys[i].json, jwt);
    if (!known && clock_now_ms() >= jwks->next_request_ms) {
        jwks->next_request_ms =
            clock_now_ms() + (jwks->loaded ? UNKNOWN_KEY_GAP_MS : NO_KEYS_GAP_MS);
        /* A download in progress may have missed the key. */
        jwks->requested = refresher_next(&jwks->refresher);
        (void)refresher_schedule(&jwks->refresher, 0);
    }
    if (!known && !refresher_await(jwks->requested, 0)) ticket = jwks->requested;
    (void)pthread_mutex_unlock(&jwks->lock);
    return ticket;
}

static bool key_fits(json_object *key, struct view algorithm)
{
    if (view_is(jwt_string(key, "kty"), "RSA")) return algorithm.data[0] != 'E';
    if (eddsa_is_key(key)) return view_is(algorithm, "EdDSA");
    struct view curve = jwt_string(key, "crv");
    return (view_is(algorithm, "ES256") && view_is(curve, "P-256")) ||
           (view_is(algorithm, "ES384") && view_is(curve, "P-384")) ||
           (view_is(algorithm, "ES512") && view_is(curve, "P-521"));
}

static bool signed_by(const struct jwks *jwks, const struct jwt *jwt, uint32_t index)
{
    const struct functions *lib = &jwks->lib;
    const cjose_jwk_t *key = jwks->set.keys[index].jwk;
    if (key == NULL) return eddsa_verify(jwks->mem, jwks->set.keys[index].json, jwt);
    cjose_err error;
    cjose_jws_t *jws = lib->cjose_jws_import((const char *)jwt->text.data, jwt->text.size, &error);
    if (jws == NULL) return false;
    /* cjose parses the header again, and must use the algorithm that was validated. */
    const char *algorithm = lib->cjose_header_get(lib->cjose_jws_get_protected(jws), "alg", &error);
    bool valid = view_is(jwt_string(jwt->header, "alg"), algorithm) &&
                 lib->cjose_jws_verify(jws, key, &error);
    lib->cjose_jws_release(jws);
    return valid;
}

/* As in Kafka, one key is tried: the only one that fits, or else the first with the token's
 * algorithm. KEYS_MAX: none. */
static uint32_t select_key(const struct key_set *set, const struct jwt *jwt, struct view algorithm)
{
    uint32_t only = KEYS_MAX, count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        json_object *key = set->keys[i].json;
        if (!key_named(key, jwt) || !key_fits(key, algorithm)) continue;
        if (agree(key, jwt, "alg")) return i;
        only = count++ == 0 ? i : KEYS_MAX;
    }
    return only;
}

const char *jwks_verify(struct jwks *jwks, const struct jwt *jwt)
{
    struct view algorithm = jwt_string(jwt->header, "alg");
    if (!jwt->is_signed ||
        !config_list_has(VIEW("RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512,EdDSA"),
                         algorithm))
        return "the token is not signed with RSA, ECDSA or EdDSA";
    if (json_object_object_get_ex(jwt->header, "crit", NULL))
        return "the token has a critical header extension";
    if (!jwks->endpoint.path.null) {
        (void)pthread_mutex_lock(&jwks->reading);
        (void)refresh(jwks);
        (void)pthread_mutex_unlock(&jwks->reading);
    }
    const char *error = "the JWKS has no key for the token's kid and alg";
    (void)pthread_mutex_lock(&jwks->lock);
    uint32_t index = select_key(&jwks->set, jwt, algorithm);
    if (index != KEYS_MAX) error = signed_by(jwks, jwt, index) ? NULL : "the signature is invalid";
    (void)pthread_mutex_unlock(&jwks->lock);
    return error;
}
