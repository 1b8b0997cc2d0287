/* token_cache.h - the OAuth token that all logins of a listener or a command share.
 *
 * A refresher requests and renews it. While renewals fail, the token serves until it expires.
 * Thread: any, except for opening, starting and closing. */
#pragma once

#include "security/sasl/endpoint.h"
#include "security/sasl/sasl.h"

/* What it points to must outlive the cache. */
struct token_source {
    struct endpoint endpoint;
    struct assertion *assertion; /* If not NULL, one is appended to the form of each request. */
    struct view secret;          /* The client secret, which errors must not repeat; or empty. */
    double refresh_factor;       /* The part of a token's lifetime after which it is renewed. */
};

/* In the arena; NULL without memory. Requests nothing until it is started or read. */
struct token_cache *token_cache_open(const struct token_source *source, struct arena *arena);
void token_cache_close(struct token_cache *cache); /* Accepts NULL. */

/* As sasl_login_start(). */
MUST_USE bool token_cache_start(struct token_cache *cache, const struct say *log, int64_t wait_ms);

/* Does not block. SASL_CONTINUE: `token` is set, in the exchange's arena. Else SASL_WAIT, or
 * SASL_FAILED with the reason of the last request. */
enum sasl_status token_cache_read(struct token_cache *cache,
                                  struct sasl_exchange *exchange,
                                  struct view *token);

/* A server has rejected this token, perhaps because its key is new or was withdrawn. For a while,
 * logins get the token before it. If that is of no use either, another is requested soon. */
void token_cache_reject(struct token_cache *cache, struct view token);
