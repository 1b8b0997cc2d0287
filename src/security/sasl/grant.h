/* grant.h - one request to an OAuth token endpoint (RFC 6749, section 5). Thread: any. */
#pragma once

#include "security/sasl/endpoint.h"
#include "sys/refresher.h"

/* Everything is in the arena. */
struct grant {
    enum refresh_outcome outcome;
    const char *error;      /* Unless it succeeded: printable, with the provider's reason. */
    struct view error_code; /* The provider's, such as invalid_scope; or null. Not printable. */
    int64_t retry_after_ms; /* The pause that the provider asks for after a failure, or 0. */
    struct view access_token, id_token, refresh_token; /* One of the first two is not empty. */
    int64_t lifetime_ms;                               /* 0: not stated. */
};

/* Posts the endpoint's form, and blocks. The provider's description of an error is left out if it
 * repeats `secret`, or a credential in the form or the Authorization header. */
struct grant grant_request(const struct endpoint *endpoint,
                           struct view secret,
                           struct arena *arena);

/* What percent-encoding keeps in a form's values and in a client's credentials. */
#define GRANT_PLAIN "-._"

/* "&NAME=VALUE" in the arena, or "" for an empty value. */
const char *grant_field(struct arena *arena, const char *name, struct view value);

/* The header line of HTTP Basic authentication, in the arena. */
struct view grant_authorization(struct arena *arena, struct view id, struct view secret);
