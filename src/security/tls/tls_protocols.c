/* tls_protocols.c - translates Java's names of TLS versions and cipher suites for OpenSSL. */
#include "security/tls/tls_private.h"

#include <stdio.h>

#include "sys/say.h"

#define ITEM_BYTES 96u
#define LIST_BYTES 4096u

/* Takes the next item of a list, as printable text. False at the end. */
static bool next_item(struct view *rest, char out[ITEM_BYTES])
{
    uint32_t start = 0;
    while (start < rest->size && (rest->data[start] <= ' ' || rest->data[start] == ','))
        start++;
    uint32_t end = start;
    while (end < rest->size && rest->data[end] > ' ' && rest->data[end] != ',')
        end++;
    if (start == end) return false;
    (void)say_bytes(view_of(rest->data + start, end - start), out, ITEM_BYTES);
    *rest = view_of(rest->data + end, rest->size - end);
    return true;
}

struct versions {
    bool tls12, tls13;
};

/* Older versions may be listed but stay disabled, as in current Java releases. */
static bool read_versions(const struct tls_settings *settings,
                          struct versions *out,
                          struct tls_error *error)
{
    struct view protocol = settings->values[TLS_PROTOCOL],
                rest = settings->values[TLS_ENABLED_PROTOCOLS];
    char name[ITEM_BYTES];
    bool only12 = tls_value_is(protocol, "TLSv1.2");
    if (!protocol.null && !only12 && !tls_value_is(protocol, "TLSv1.3") &&
        !tls_value_is(protocol, "TLS") && !tls_value_is(protocol, "SSL"))
        return tls_fail(error, "ssl.protocol must be TLSv1.3, TLSv1.2 or TLS");
    out->tls12 = out->tls13 = rest.size == 0;
    while (next_item(&rest, name)) {
        if (strcmp(name, "TLSv1.2") == 0)
            out->tls12 = true;
        else if (strcmp(name, "TLSv1.3") == 0)
            out->tls13 = true;
        else if (strcmp(name, "TLSv1.1") != 0 && strcmp(name, "TLSv1") != 0)
            return tls_fail(error, "ssl.enabled.protocols: unknown protocol %s", name);
    }
    if (only12 && !settings->server) out->tls13 = false;
    return true;
}

static bool set_suites(SSL_CTX *ssl,
                       struct view rest,
                       struct versions *versions,
                       struct tls_error *error)
{
    char name[ITEM_BYTES], lists[2][LIST_BYTES] = {"", ""}; /* TLS 1.2, TLS 1.3 */
    while (next_item(&rest, name)) {
        if (strcmp(name, "TLS_EMPTY_RENEGOTIATION_INFO_SCSV") == 0) continue;
        const char *known = OPENSSL_cipher_name(name);
        if (strcmp(known, "(NONE)") == 0 || strstr(name, "_anon_") != NULL ||
            strstr(name, "_NULL_") != NULL)
            return tls_fail(error, "ssl.cipher.suites: %s is unknown or not supported", name);
        char *list = lists[strstr(name, "_WITH_") == NULL];
        size_t used = strlen(list);
        if ((size_t)snprintf(list + used, LIST_BYTES - used, "%s%s", used > 0 ? ":" : "", known) >=
            LIST_BYTES - used)
            return tls_fail(error, "ssl.cipher.suites is too long");
    }
    versions->tls12 &= lists[0][0] != '\0';
    versions->tls13 &= lists[1][0] != '\0';
    if ((versions->tls12 && !SSL_CTX_set_cipher_list(ssl, lists[0])) ||
        !SSL_CTX_set_ciphersuites(ssl, lists[1]))
        return tls_fail(error, "ssl.cipher.suites: %s", tls_openssl_reason());
    return true;
}

bool tls_protocols_configure(SSL_CTX *ssl,
                             const struct tls_settings *settings,
                             struct tls_error *error)
{
    struct versions versions = {0};
    struct view suites = settings->values[TLS_CIPHER_SUITES];
    if (!read_versions(settings, &versions, error)) return false;
    if (suites.size > 0 && !set_suites(ssl, suites, &versions, error)) return false;
    if (settings->openssl_ciphers != NULL &&
        !SSL_CTX_set_cipher_list(ssl, settings->openssl_ciphers))
        return tls_fail(error, "ssl.cipher.suites: %s", tls_openssl_reason());
    if (!versions.tls12 && !versions.tls13)
        return tls_fail(
            error, "ssl.enabled.protocols and ssl.cipher.suites must allow TLSv1.2 or TLSv1.3");
    if (!SSL_CTX_set_min_proto_version(ssl, versions.tls12 ? TLS1_2_VERSION : TLS1_3_VERSION) ||
        !SSL_CTX_set_max_proto_version(ssl, versions.tls13 ? TLS1_3_VERSION : TLS1_2_VERSION))
        return tls_fail(error, "ssl.enabled.protocols: %s", tls_openssl_reason());
    return true;
}
