/* s3_credentials.h - finds the credentials of an S3 store in settings, files and services. */
#pragma once

#include "io/posix/object/s3_http.h"

struct s3_credentials {
    char id[256], secret[256];
    char token[8192];        /* Empty: none. */
    int64_t expires_wall_ms; /* 0: never. */
};

/* Fills the zeroed `out`, and blocks. `region` selects the STS endpoint. 0, or -errno with the
 * call's error set; -EIO and -ETIMEDOUT are temporary. */
int s3_credentials_find(const struct io_s3_config *config,
                        const char *region,
                        struct s3_http *http,
                        struct io_object_call *call,
                        struct s3_credentials *out);
