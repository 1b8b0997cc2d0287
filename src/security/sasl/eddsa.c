/* eddsa.c - verifies EdDSA tokens (RFC 8037) with OpenSSL, because cjose has no such keys. */
#include <openssl/err.h>
#include <openssl/evp.h>

#include "security/sasl/oauth.h"

bool eddsa_is_key(json_object *key)
{
    return view_is(jwt_string(key, "kty"), "OKP") && jwt_string(key, "x").size > 0 &&
           (view_is(jwt_string(key, "crv"), "Ed25519") || view_is(jwt_string(key, "crv"), "Ed448"));
}

bool eddsa_verify(struct mem *mem, json_object *key, const struct jwt *jwt)
{
    struct arena arena;
    struct view rest = jwt->text;
    (void)view_until(&rest, '.');
    (void)view_until(&rest, '.');
    arena_init(&arena, mem, 0);
    struct view signature = view_unbase64url(&arena, rest);
    struct view point = view_unbase64url(&arena, jwt_string(key, "x"));
    int type = view_is(jwt_string(key, "crv"), "Ed448") ? EVP_PKEY_ED448 : EVP_PKEY_ED25519;
    EVP_PKEY *public =
        point.size == 0 ? NULL : EVP_PKEY_new_raw_public_key(type, NULL, point.data, point.size);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool valid = public != NULL && context != NULL && signature.size > 0 &&
                 EVP_DigestVerifyInit(context, NULL, NULL, NULL, public) == 1 &&
                 EVP_DigestVerify(context, signature.data, signature.size, jwt->text.data,
                                  jwt->text.size - rest.size - 1) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(public);
    ERR_clear_error();
    arena_free(&arena);
    return valid;
}
