/* jwt.c - an OAUTHBEARER login with a signed JWT: header, claims, JWKS and signature, separated by
 * 0xff, then 32 bytes. The JWKS and the signature default to those of a fixed Ed25519 key, so that
 * mutated claims get past the signature. Without claims, the first part is the encoded token.
 *
 * Checked beside the sanitizers: a seed, which ends in its own SHA-256, logs in; the fixed key
 * accepts no other signature; all memory is freed. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <sys/mman.h>
#include <unistd.h>

#include "security/sasl/oauth.h"
#include "sys/memory.h"

#define DIGEST_BYTES 32u
#define FIXED_JWKS                                                                                 \
    "{\"keys\":[{\"kid\":\"k\",\"kty\":\"OKP\",\"crv\":\"Ed25519\","                               \
    "\"x\":\"O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik\"}]}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct view sign(struct arena *arena, struct view text)
{
    static const uint8_t secret[32];
    static EVP_PKEY *key;
    if (key == NULL)
        key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof(secret));
    uint8_t signature[64];
    size_t size = sizeof(signature);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool done = EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestSign(context, signature, &size, text.data, text.size) == 1;
    assert(done);
    EVP_MD_CTX_free(context);
    return view_copy(arena, view_of(signature, (uint32_t)size));
}

static struct view setting(void *jwks_url, struct view name)
{
    if (view_is(name, "sasl.oauthbearer.jwks.endpoint.url")) return *(struct view *)jwks_url;
    if (view_is(name, "sasl.oauthbearer.expected.audience")) return VIEW("other,kafka");
    if (view_is(name, "sasl.oauthbearer.expected.issuer")) return VIEW("issuer");
    return view_is(name, "sasl.enabled.mechanisms") ? VIEW("OAUTHBEARER") : VIEW_NULL;
}

static bool logs_in(struct arena *arena, struct view jwks, struct view response)
{
    int fd = memfd_create("jwks", MFD_CLOEXEC);
    ssize_t written = write(fd, jwks.data, jwks.size);
    assert(written == (ssize_t)jwks.size);
    struct view url = view_format(arena, "file:/proc/self/fd/%d", fd);
    struct say silent = {.fd = -1};
    struct sasl_settings settings = {
        .lookup = setting, .context = &url, .listener = "a", .arena = arena, .say = &silent};
    struct sasl_profile *profile = sasl_profile_open(&settings);
    struct sasl_exchange exchange = {.profile = profile,
                                     .mechanism = SASL_OAUTHBEARER,
                                     .thread = SASL_THREAD_COMPUTE,
                                     .wall_ms = 100000};
    arena_init(&exchange.arena, arena->mem, 0);
    bool complete = profile != NULL && sasl_step(&exchange, response) == SASL_COMPLETE;
    if (complete)
        assert(exchange.user.size > 0 &&
               exchange.expiry_wall_ms > exchange.wall_ms - profile->oauth->skew_ms);
    else
        assert(exchange.reason != NULL || settings.error[0] != '\0');
    sasl_exchange_free(&exchange);
    sasl_profile_close(profile);
    (void)close(fd);
    ERR_clear_error();
    return complete;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size <= DIGEST_BYTES || size > 65536) return 0;
    struct mem mem;
    struct arena arena;
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    struct view rest = view_of(data, (uint32_t)size - DIGEST_BYTES);
    bool seed = sasl_secrets_equal(sasl_hash(&arena, SASL_SCRAM_SHA_256, rest),
                                   view_of(data + rest.size, DIGEST_BYTES));
    struct view first = view_until(&rest, '\xff'), header = view_base64url(&arena, first);
    struct view claims = view_base64url(&arena, view_until(&rest, '\xff'));
    struct view text = view_format(&arena, "%.*s.%.*s", VIEW_ARG(header), VIEW_ARG(claims));
    struct view jwks = view_until(&rest, '\xff');
    bool encoded = claims.size == 0;
    struct view signature = rest.null && !encoded ? sign(&arena, text) : rest;
    struct view token = encoded ? first
                                : view_format(&arena, "%s.%s", view_string(text),
                                              view_string(view_base64url(&arena, signature)));
    struct view response = view_format(&arena, "n,,\001auth=Bearer %.*s\001\001", VIEW_ARG(token));
    bool complete = logs_in(&arena, jwks.size > 0 ? jwks : VIEW(FIXED_JWKS), response);
    assert(complete || !seed);
    assert(!complete || encoded || jwks.size > 0 || view_equal(signature, sign(&arena, text)));
    arena_free(&arena);
    assert(mem.used_bytes == 0);
    return 0;
}
