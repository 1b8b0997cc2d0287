/* s3_credential_cache.h - the current credentials of an S3 store.
 *
 * A refresher finds and renews them, and requests only read them. All shards of a node share one
 * cache. Thread: any. */
#pragma once

#include "io/posix/object/s3_credentials.h"

/* A counted reference. Copies of one config, whose strings must outlive the reference, get the same
 * cache. `region` selects the STS endpoint. NULL: out of memory. */
MUST_USE struct s3_credential_cache *s3_credential_cache_open(const struct io_s3_config *config,
                                                              const char *region);
void s3_credential_cache_close(struct s3_credential_cache *cache); /* Accepts NULL. */

/* Copies the credentials to `out`, and waits only if there are none. `region` applies to later
 * renewals. 0, or -errno with the call's error set. */
int s3_credential_cache_read(struct s3_credential_cache *cache,
                             const char *region,
                             struct io_object_call *call,
                             struct s3_credentials *out);

/* The store has rejected `used`: the next read waits for new credentials, unless it has them. */
void s3_credential_cache_reject(struct s3_credential_cache *cache,
                                const struct s3_credentials *used);
