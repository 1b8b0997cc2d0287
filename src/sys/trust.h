/* trust.h - where a client finds its CAs if no setting names them. Thread: any. */
#pragma once

#include <openssl/x509.h>
#include <stdlib.h>
#include <unistd.h>

/* Constant, or in the environment. NULL: keep the library's default. */
struct trust_locations {
    const char *file, *directory;
};

/* OpenSSL's rule, for libcurl, which does not read these variables: SSL_CERT_FILE replaces the
 * default file, SSL_CERT_DIR the default directory, and an unreadable file is no error. */
static inline struct trust_locations trust_default_locations(void)
{
    struct trust_locations out = {getenv("SSL_CERT_FILE"), getenv("SSL_CERT_DIR")};
    if (out.file == NULL && out.directory == NULL) return out;
    if (out.file == NULL) out.file = X509_get_default_cert_file();
    if (access(out.file, R_OK) != 0) out.file = NULL;
    if (out.directory == NULL || out.directory[0] == '\0')
        out.directory = X509_get_default_cert_dir();
    return out;
}
