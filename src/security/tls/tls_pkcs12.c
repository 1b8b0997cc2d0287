/* tls_pkcs12.c - reads PKCS#12 bag by bag. PKCS12_parse() knows neither a separate key password,
 * nor several keys, nor which certificates Java trusts. */
#include "security/tls/tls_private.h"

#include <openssl/pkcs12.h>

static const char malformed[] =
    "not a valid JKS or PKCS#12 file; for a PEM file set the store type to PEM";

struct pkcs12 {
    const struct tls_passwords *passwords;
    struct tls_store *store;
    bool has_roles; /* It has a key or marks a certificate as trusted. */
};

static const char *text_of(struct view password)
{
    return password.size == 0 ? "" : (const char *)password.data;
}

static bool is_marked_trusted(const PKCS12_SAFEBAG *bag)
{
    ASN1_OBJECT *usage = OBJ_txt2obj("2.16.840.1.113894.746875.1.1", 1);
    bool marked =
        usage != NULL && X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), usage, -1) >= 0;
    ASN1_OBJECT_free(usage);
    return marked;
}

static const char *read_certificate(struct pkcs12 *file, PKCS12_SAFEBAG *bag)
{
    char *alias = PKCS12_get_friendlyname(bag);
    X509 *certificate = PKCS12_SAFEBAG_get1_cert(bag);
    bool marked = is_marked_trusted(bag);
    bool leaf = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != NULL;
    file->has_roles |= marked;
    bool ok = certificate != NULL &&
              X509_add_cert(file->store->chains, certificate,
                            X509_ADD_FLAG_UP_REF | (leaf ? X509_ADD_FLAG_PREPEND : 0)) &&
              (!(marked || leaf) ||
               tls_store_add_trusted(file->store, certificate, view_of_string(alias)));
    OPENSSL_free(alias);
    X509_free(certificate);
    return ok ? NULL : malformed;
}

static const char *read_bag(struct pkcs12 *file, PKCS12_SAFEBAG *bag)
{
    int type = PKCS12_SAFEBAG_get_nid(bag);
    if (type == NID_certBag) return read_certificate(file, bag);
    if (type != NID_keyBag && type != NID_pkcs8ShroudedKeyBag) return NULL;
    file->has_roles = true;
    if (!file->passwords->want_keys) return NULL;
    if (type == NID_keyBag)
        return tls_store_add_key(file->store, EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag)));
    return tls_store_add_encrypted_key(file->store, PKCS12_SAFEBAG_get0_pkcs8(bag),
                                       file->passwords->key);
}

static const char *read_safe(struct pkcs12 *file, PKCS7 *safe)
{
    struct view password = file->passwords->store;
    STACK_OF(PKCS12_SAFEBAG) * bags;
    if (safe->d.ptr == NULL) return malformed;
    if (PKCS7_type_is_encrypted(safe)) {
        const PKCS7_ENC_CONTENT *content = safe->d.encrypted->enc_data;
        if (content->enc_data == NULL) return malformed;
        bags = tls_decrypt(content->algorithm, content->enc_data, password,
                           ASN1_ITEM_rptr(PKCS12_SAFEBAGS));
        if (bags == NULL)
            return "cannot decrypt the certificates; set the store password, or convert the store to a current algorithm";
        if (password.null)
            file->store->difference =
                "without a store password Kafka skips its encrypted certificates, and Dohle trusts them; set the password, even if it is empty";
    } else {
        bags = PKCS12_unpack_p7data(safe);
    }
    const char *problem = bags == NULL ? malformed : NULL;
    for (int i = 0; problem == NULL && i < sk_PKCS12_SAFEBAG_num(bags); i++)
        problem = read_bag(file, sk_PKCS12_SAFEBAG_value(bags, i));
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return problem;
}

const char *tls_parse_pkcs12(struct view bytes,
                             const struct tls_passwords *passwords,
                             struct tls_store *out)
{
    struct pkcs12 file = {.passwords = passwords, .store = out};
    PKCS12 *parsed = d2i_PKCS12(NULL, &bytes.data, bytes.size);
    STACK_OF(PKCS7) *safes = parsed == NULL ? NULL : PKCS12_unpack_authsafes(parsed);
    const char *problem = safes == NULL ? malformed : NULL;
    if (problem == NULL && !passwords->store.null && PKCS12_mac_present(parsed) &&
        !PKCS12_verify_mac(parsed, text_of(passwords->store), (int)passwords->store.size))
        problem = "the store password is wrong or the file is corrupt";
    for (int i = 0; problem == NULL && i < sk_PKCS7_num(safes); i++)
        problem = read_safe(&file, sk_PKCS7_value(safes, i));
    sk_PKCS7_pop_free(safes, PKCS7_free);
    PKCS12_free(parsed);
    /* A file with nothing but unmarked certificates can only be meant as a truststore. */
    if (problem != NULL || file.has_roles) return problem;
    out->difference =
        "Kafka trusts none of its certificates, which lack Java's trust attribute, and Dohle trusts all; import them with keytool";
    if (!X509_add_certs(out->trusted, out->chains, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP))
        return "not enough memory";
    return NULL;
}
