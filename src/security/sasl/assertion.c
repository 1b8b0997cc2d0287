/* assertion.c - the JWT that authenticates a token request (RFC 7523).
 *
 * Files are read for each request, so they can be rotated. OpenSSL signs, because cjose cannot
 * import a PEM key. */
#include <openssl/err.h>
#include <openssl/pem.h>

#include "security/java_options.h"
#include "security/sasl/oauth.h"
#include "sys/file.h"

#define PREFIX        "sasl.oauthbearer.assertion."
#define ALLOWED_FILES "org.apache.kafka.sasl.oauthbearer.allowed.files"
#define P256_BYTES    32
#define RSA_MIN_BITS  2048

struct source_file {
    const char *setting;
    const char *path; /* NULL: not set. */
};

struct assertion {
    struct source_file ready, key, template;
    struct view passphrase, audience, issuer, subject;
    int64_t lifetime_seconds, backdate_seconds;
    bool ecdsa, with_id;
};

/* One assertion in the making. */
struct builder {
    const struct assertion *config;
    struct arena *arena;
    const char *error; /* The first. */
};

static void fail(struct builder *b, const struct source_file *file, const char *problem)
{
    if (b->error == NULL)
        b->error =
            view_string(view_format(b->arena, "%s: %s: %s", file->setting, file->path, problem));
}

static struct view read_file(struct builder *b, const struct source_file *file)
{
    struct view text = VIEW("");
    int error = file_read_text(file->path, SASL_FILE_MAX_BYTES, b->arena, &text);
    if (error != 0) fail(b, file, file_error(error));
    return config_trim(text);
}

/* ---- header and claims ----------------------------------------------------------------------- */

/* Takes `value`. Either object is NULL after a failed allocation. */
static void put(struct builder *b, json_object *object, const char *name, json_object *value)
{
    if (object != NULL && value != NULL && json_object_object_add(object, name, value) == 0) return;
    json_object_put(value);
    b->arena->failed = true;
}

/* As in Kafka, the template takes precedence over the claim settings. */
static void put_default(struct builder *b, json_object *claims, const char *name, struct view value)
{
    if (value.size > 0 && !json_object_object_get_ex(claims, name, NULL))
        put(b, claims, name, json_object_new_string(view_string(value)));
}

/* A new reference. */
static json_object *template_part(struct builder *b, json_object *template, const char *name)
{
    json_object *part = json_object_object_get(template, name);
    if (json_object_is_type(part, json_type_object)) return json_object_get(part);
    if (part != NULL) fail(b, &b->config->template, "\"header\" and \"payload\" must be objects");
    return json_object_new_object();
}

/* Releases `object`. */
static const char *encode(struct builder *b, json_object *object)
{
    const char *json = json_object_to_json_string_ext(object, JSON_C_TO_STRING_NOSLASHESCAPE);
    if (json == NULL) b->arena->failed = true;
    struct view text = view_base64url(b->arena, view_of_string(json == NULL ? "" : json));
    json_object_put(object);
    return view_string(text);
}

static struct view signing_input(struct builder *b, int64_t now_seconds)
{
    const struct assertion *config = b->config;
    json_object *template = NULL;
    if (config->template.path != NULL) {
        template = jwt_json(read_file(b, &config->template));
        if (template == NULL) fail(b, &config->template, "expected a JSON object in UTF-8");
    }
    json_object *header = template_part(b, template, "header");
    json_object *claims = template_part(b, template, "payload");
    json_object_put(template);
    put(b, header, "alg", json_object_new_string(config->ecdsa ? "ES256" : "RS256"));
    put(b, header, "typ", json_object_new_string("JWT"));
    put_default(b, claims, "aud", config->audience);
    put_default(b, claims, "iss", config->issuer);
    put_default(b, claims, "sub", config->subject);
    put(b, claims, "iat", json_object_new_int64(now_seconds));
    put(b, claims, "exp", json_object_new_int64(now_seconds + config->lifetime_seconds));
    put(b, claims, "nbf", json_object_new_int64(now_seconds - config->backdate_seconds));
    if (config->with_id) {
        struct view id = view_base64url(b->arena, sasl_random(b->arena, 16));
        put(b, claims, "jti", json_object_new_string(view_string(id)));
    }
    return view_format(b->arena, "%s.%s", encode(b, header), encode(b, claims));
}

/* ---- signing --------------------------------------------------------------------------------- */

static bool key_fits(const EVP_PKEY *key, bool ecdsa)
{
    char curve[32];
    if (!ecdsa) return EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_MIN_BITS;
    return EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) == 1 &&
           strcmp(curve, SN_X9_62_prime256v1) == 0;
}

static EVP_PKEY *read_key(struct builder *b)
{
    const struct assertion *config = b->config;
    struct view pem = read_file(b, &config->key);
    void *passphrase; /* Only read. With NULL, OpenSSL would prompt on the terminal. */
    memcpy(&passphrase, &config->passphrase.data, sizeof(passphrase));
    BIO *bio = BIO_new_mem_buf(pem.data, (int)pem.size);
    EVP_PKEY *key = bio == NULL ? NULL : PEM_read_bio_PrivateKey(bio, NULL, NULL, passphrase);
    BIO_free(bio);
    if (key == NULL)
        fail(b, &config->key,
             "not a PEM private key, or " PREFIX "private.key.passphrase is wrong");
    else if (!key_fits(key, config->ecdsa))
        fail(
            b, &config->key,
            PREFIX
            "algorithm must be RS256 with an RSA key of at least 2048 bits, or ES256 with a P-256 key");
    return key;
}

/* Converts in place from DER to the two fixed-size integers of RFC 7518, 3.4. */
static bool convert_ecdsa(uint8_t *signature, size_t *size)
{
    const uint8_t *der = signature;
    ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &der, (long)*size);
    bool ok = pair != NULL && BN_bn2binpad(ECDSA_SIG_get0_r(pair), signature, P256_BYTES) > 0 &&
              BN_bn2binpad(ECDSA_SIG_get0_s(pair), signature + P256_BYTES, P256_BYTES) > 0;
    ECDSA_SIG_free(pair);
    *size = P256_BYTES + P256_BYTES;
    return ok;
}

static struct view sign(struct builder *b, struct view input)
{
    uint8_t signature[OPENSSL_RSA_MAX_MODULUS_BITS / 8];
    size_t size = sizeof(signature);
    EVP_PKEY *key = read_key(b);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok = b->error == NULL && context != NULL &&
              EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
              EVP_DigestSign(context, signature, &size, input.data, input.size) == 1 &&
              (!b->config->ecdsa || convert_ecdsa(signature, &size));
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error();
    if (!ok) {
        fail(b, &b->config->key, "OpenSSL could not sign with this key");
        return VIEW("");
    }
    return view_format(b->arena, "%s.%s", view_string(input),
                       view_string(view_base64url(b->arena, view_of(signature, (uint32_t)size))));
}

/* Validated, so that a wrong path does not send some other secret to the endpoint. */
static struct view read_ready(struct builder *b)
{
    struct jwt jwt;
    if (!jwt_parse(b->arena, read_file(b, &b->config->ready), &jwt))
        fail(b, &b->config->ready, "expected one JWT");
    jwt_release(&jwt);
    return jwt.text;
}

const char *assertion_create(const struct assertion *config,
                             struct arena *arena,
                             int64_t wall_ms,
                             struct view *out)
{
    struct builder b = {.config = config, .arena = arena};
    *out =
        config->ready.path != NULL ? read_ready(&b) : sign(&b, signing_input(&b, wall_ms / 1000));
    return arena->failed ? "out of memory" : b.error;
}

/* ---- configuration --------------------------------------------------------------------------- */

/* Commands do not validate their properties against the config table. */
static struct view validated(struct sasl_settings *settings, const char *name)
{
    const struct config_def *def = config_find(CONFIG_BROKER, view_of_string(name));
    struct view value = sasl_setting(settings, name);
    enum config_fault fault = config_check(def, value);
    if (fault == CONFIG_OK) return value;
    struct view rule = config_requirement(def, fault, settings->arena);
    (void)sasl_settings_fail(settings, "%s: %.*s", name, VIEW_ARG(rule));
    return value;
}

static int64_t seconds_of(struct sasl_settings *settings, const char *name)
{
    int64_t seconds;
    return config_parse_int64(validated(settings, name), &seconds) ? seconds : 0;
}

static struct source_file file_of(struct sasl_settings *settings, const char *name)
{
    struct view path = sasl_setting(settings, name);
    struct view allowed = java_options_property(settings->arena, ALLOWED_FILES);
    if (path.size > 0 && !allowed.null && !config_list_has(allowed, path))
        (void)sasl_settings_fail(settings, "%s is not listed in " ALLOWED_FILES " of KAFKA_OPTS",
                                 name);
    return (struct source_file){name, path.size > 0 ? view_string(path) : NULL};
}

bool assertion_configured(struct sasl_settings *settings)
{
    return sasl_setting(settings, "sasl.oauthbearer.assertion.file").size > 0 ||
           sasl_setting(settings, "sasl.oauthbearer.assertion.claim.iss").size > 0;
}

struct assertion *assertion_open(struct sasl_settings *settings)
{
    struct assertion *config = arena_get(settings->arena, sizeof(*config));
    if (config == NULL) return NULL;
    *config = (struct assertion){
        .ready = file_of(settings, "sasl.oauthbearer.assertion.file"),
        .key = file_of(settings, "sasl.oauthbearer.assertion.private.key.file"),
        .template = file_of(settings, "sasl.oauthbearer.assertion.template.file"),
        .passphrase = sasl_setting(settings, "sasl.oauthbearer.assertion.private.key.passphrase"),
        .audience = sasl_setting(settings, "sasl.oauthbearer.assertion.claim.aud"),
        .issuer = sasl_setting(settings, "sasl.oauthbearer.assertion.claim.iss"),
        .subject = sasl_setting(settings, "sasl.oauthbearer.assertion.claim.sub"),
        .lifetime_seconds = seconds_of(settings, "sasl.oauthbearer.assertion.claim.exp.seconds"),
        .backdate_seconds = seconds_of(settings, "sasl.oauthbearer.assertion.claim.nbf.seconds"),
        .ecdsa = view_is_ignoring_case(validated(settings, "sasl.oauthbearer.assertion.algorithm"),
                                       "ES256"),
        .with_id = view_is_ignoring_case(
            validated(settings, "sasl.oauthbearer.assertion.claim.jti.include"), "true"),
    };
    if (config->passphrase.size == 0) config->passphrase = VIEW("");
    if (config->ready.path == NULL && config->key.path == NULL)
        (void)sasl_settings_fail(settings, PREFIX "private.key.file or " PREFIX "file must be set");
    if (!sasl_settings_valid(settings)) return config;
    struct view trial;
    const char *error = assertion_create(config, settings->arena, 0, &trial);
    if (error != NULL) (void)sasl_settings_fail(settings, "%s", error);
    return config;
}
