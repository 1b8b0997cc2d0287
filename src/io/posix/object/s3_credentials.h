/* s3_credentials.h - finds, caches and renews the credentials of an S3 store. Thread: any. */
#pragma once

#include <pthread.h>

#include "io/posix/object/s3_http.h"

struct s3_credentials {
    char id[256], secret[256];
    char token[8192];        /* Empty: none. */
    int64_t expires_wall_ms; /* 0: never. */
};

struct s3_credential_cache {
    const struct io_s3_config *config;
    pthread_mutex_t lock;          /* Guards the rest. */
    struct s3_credentials current; /* Its id is empty if there are none. */
    int64_t renew_ms;              /* Monotonic. */
    int64_t backoff_ms;            /* After a temporary failure; else 0. */
    bool renewing;
    int result; /* Of the last renewal, with `error`. */
    char error[IO_OBJECT_ERROR_BYTES];
};

void s3_credentials_init(struct s3_credential_cache *cache, const struct io_s3_config *config);
void s3_credentials_destroy(struct s3_credential_cache *cache);

/* Copies credentials to `out`. One caller renews them well before they expire, while the
 * others continue. `region` selects the STS endpoint. 0, or -errno with the call's error set. */
int s3_credentials_get(struct s3_credential_cache *cache,
                       const char *region,
                       struct s3_http *http,
                       struct io_object_call *call,
                       struct s3_credentials *out);

/* The store has rejected `used`: renew them on the next use, unless that has happened already. */
void s3_credentials_reject(struct s3_credential_cache *cache, const struct s3_credentials *used);
