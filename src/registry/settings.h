/* settings.h - the config that applies to a subject. See call.h for the results. */
#pragma once

#include "registry/call.h"

/* A copy in the call's scratch arena. */
struct registry_config {
    struct view level; /* "BACKWARD", "FULL_TRANSITIVE", ... */
    struct view group; /* The metadata property of compatibilityGroup; or null. */
    struct view default_metadata, override_metadata; /* JSON; or null. */
    bool lenient, normalize, validate, validate_fields;
    const char *unsupported; /* The name of a setting from another registry that Dohle cannot keep
                                to when it registers; or NULL. */
};

/* The image must be locked. */
void registry_config_of(struct registry_call *call,
                        struct view subject,
                        struct registry_config *out);

/* Adds the options that shape a stored schema, where the subject's config lacks them and a wider
 * scope has them: normalize, defaultMetadata and overrideMetadata. False: that changes nothing.
 * The image must be locked. */
bool registry_config_merge(struct registry_call *call,
                           struct view subject,
                           struct registry_config *config);

/* Replaces an alias with its target. The image must not be locked. */
MUST_USE bool registry_follow_alias(struct registry_call *call, struct view *subject);

/* See `unsupported` above. `config` may be NULL. */
const char *registry_unsupported_setting(const struct registry_settings *config);
