/* s3_sign.h - AWS Signature Version 4. libcurl's own signer mishandles queries before version 8. */
#pragma once

#include "io/posix/object/s3_credentials.h"

struct s3_signing {
    const struct s3_credentials *credentials;
    const char *region, *host;
    const char *path, *query; /* Encoded; the query is sorted by name. */
    bool tls;                 /* The body is then protected by its signed MD5 alone. */
};

/* Adds the headers Host, Content-MD5, x-amz-* and Authorization, and signs those that the request
 * has already, whose names must be in lower case. False: OpenSSL lacks an algorithm or memory. */
MUST_USE bool s3_sign(struct arena *arena,
                      const struct s3_signing *signing,
                      struct s3_http_request *request);
