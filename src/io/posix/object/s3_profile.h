/* s3_profile.h - reads the selected profile from the AWS credentials and config files.
 *
 * Results are in the arena or the environment. Thread: any. */
#pragma once

#include "base/arena.h"

/* NULL if the profile has no such value. */
const char *s3_profile_value(struct arena *arena, const char *name);

/* The endpoint that is configured for a service such as "s3", in the order of Amazon's SDKs: the
 * service's `variable`, AWS_ENDPOINT_URL, the profile's services section, and its endpoint_url.
 * NULL if there is none. */
const char *s3_profile_endpoint(struct arena *arena, const char *service, const char *variable);
