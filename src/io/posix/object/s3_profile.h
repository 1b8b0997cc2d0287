/* s3_profile.h - reads the selected profile from the AWS credentials and config files.
 *
 * As in the AWS SDK for Java, sections of the same name are merged, and the last value of a name
 * counts. Results are in the arena. Thread: any. */
#pragma once

#include "base/arena.h"

enum s3_profile_file { S3_PROFILE_CREDENTIALS, S3_PROFILE_CONFIG, S3_PROFILE_FILES };

struct s3_profile {
    struct arena *arena;
    /* Names a file or line that could not be read; else NULL. Values may then be missing, so report
     * this instead of using a default endpoint or other credentials. */
    const char *error;
    const struct s3_property *properties[S3_PROFILE_FILES];
    /* Where a file has both "[NAME]" and "[profile NAME]", the form meant for the other file. */
    const struct s3_property *fallback[S3_PROFILE_FILES];
    const struct s3_property *services[S3_PROFILE_FILES];
};

/* A file that does not exist counts as empty. */
void s3_profile_read(struct arena *arena, struct s3_profile *out);

/* The part of the profile that supplies credentials. A complete key or web identity is never mixed
 * with the token or role of a fallback section. */
struct s3_profile s3_profile_for_credentials(const struct s3_profile *profile);

/* NULL if the profile has no such value. */
const char *s3_profile_value(const struct s3_profile *profile, const char *name);

/* The environment's `variable`, or else the profile's value. NULL if there is neither. */
const char *s3_profile_setting(const struct s3_profile *profile,
                               const char *variable,
                               const char *name);

/* Which of Amazon's endpoints to use if none is configured. */
struct s3_variant {
    bool fips, dual_stack;
};
struct s3_variant s3_profile_variant(const struct s3_profile *profile);

/* The endpoint that is configured for a service such as "s3", in the order of Amazon's SDKs: the
 * service's `variable`, AWS_ENDPOINT_URL, the profile's services section, its endpoint_url,
 * and the endpoint_url below the service's name. NULL if there is none, or all are to be ignored.
 */
const char *s3_profile_endpoint(const struct s3_profile *profile,
                                const char *service,
                                const char *variable);
