/* keystore.c - a file as a JKS or PEM store, and the names of its certificates. The first byte
 * selects the format and the passwords. */
#include "security/tls/tls_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1 || size > (1u << 16)) return 0;
    /* Without the store password, a mutation gets past the integrity check. */
    struct tls_passwords passwords = {data[0] & 1 ? VIEW("store-secret") : VIEW_NULL,
                                      VIEW("key-secret"), data[0] & 2};
    struct view bytes = view_of(data + 1, (uint32_t)size - 1);
    struct tls_store store;
    if (tls_store_init(&store))
        (void)(data[0] & 4 ? tls_parse_pem : tls_parse_jks)(bytes, &passwords, &store);
    for (int i = 0; i < sk_X509_num(store.trusted); i++) {
        struct tls_certificate about;
        tls_describe(sk_X509_value(store.trusted, i), &about);
        assert(strchr(about.subject, '\n') == NULL);
    }
    tls_store_free(&store);
    ERR_clear_error();
    return 0;
}
