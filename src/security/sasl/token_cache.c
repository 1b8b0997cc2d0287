/* token_cache.c - see token_cache.h. */
#include "security/sasl/token_cache.h"

#include <stdio.h>

#include "base/buf.h"
#include "security/sasl/grant.h"
#include "security/sasl/oauth.h"
#include "sys/clock.h"

#define BACKOFF_MIN_MS   100
#define BACKOFF_MAX_MS   2000
#define RENEWAL_GAP_MS   1000  /* Some providers return the same token until it has expired. */
#define REJECTION_GAP_MS 5000  /* Between requests that rejected logins cause. */
#define FALLBACK_MS      10000 /* The time in which a server downloads a new signing key. */
#define AWAITED_ATTEMPTS 4u

/* The result of the last request, and what a login does if there is no valid token. */
enum token_state {
    TOKEN_NONE,     /* It starts the first request, and waits. */
    TOKEN_GRANTED,  /* It starts another request, and waits. */
    TOKEN_RETRYING, /* It waits for the retry. */
    TOKEN_FAILING,  /* It fails at once. The retries continue. */
};

struct token {
    struct buf *text; /* NULL: there is none. */
    int64_t expiry_wall_ms;
    int64_t avoided_until_ms; /* Monotonic; 0 unless a server has rejected it. */
};

struct token_cache {
    struct token_source source;
    struct mem *mem;
    const struct say *log; /* NULL in a command. */
    struct refresher refresher;
    uint32_t failure_count; /* The refresher's: requests that have failed in a row, */
    int64_t failing_ms;     /* and when the first of them began. */

    pthread_mutex_t lock; /* For the rest. Taken before the refresher's. */
    enum token_state state;
    struct token newest, previous;
    int64_t requested_ms; /* When the last request ended. */
    char error[512];
};

static struct grant request(const struct token_source *source, struct arena *arena)
{
    struct endpoint endpoint = source->endpoint;
    if (source->assertion != NULL) {
        struct view jwt; /* Base64url needs no form encoding. */
        const char *error = assertion_create(source->assertion, arena, clock_wall_ms(), &jwt);
        if (error != NULL) return (struct grant){REFRESH_REFUSED, .error = error};
        endpoint.form = view_format(arena, "%s%.*s", view_string(endpoint.form), VIEW_ARG(jwt));
    }
    return grant_request(&endpoint, source->secret, arena);
}

static struct refresh_result note_failure(struct token_cache *cache, const struct grant *grant)
{
    int64_t now_ms = clock_now_ms();
    bool brief = ++cache->failure_count < AWAITED_ATTEMPTS &&
                 grant->outcome == REFRESH_UNAVAILABLE &&
                 now_ms + grant->retry_after_ms - cache->failing_ms <
                     cache->source.endpoint.connect_timeout_ms;
    (void)pthread_mutex_lock(&cache->lock);
    bool is_new = strncmp(cache->error, grant->error, sizeof(cache->error) - 1) != 0;
    bool has_token = clock_wall_ms() < cache->newest.expiry_wall_ms;
    cache->state = brief ? TOKEN_RETRYING : TOKEN_FAILING;
    cache->requested_ms = now_ms;
    (void)snprintf(cache->error, sizeof(cache->error), "%s", grant->error);
    (void)pthread_mutex_unlock(&cache->lock);
    if (is_new && cache->log != NULL && !atomic_load(&cache->refresher.stopping))
        say(cache->log, SAY_WARN, SAY_IN_CONFIG,
            "could not get a token from " OAUTH_TOKEN_URL ": %s%s", grant->error,
            has_token ? "; the previous token stays in use until it expires" : "");
    return (struct refresh_result){grant->outcome, grant->retry_after_ms};
}

/* A token without a future expiry serves only the logins that have waited for it. */
static struct refresh_result store(struct token_cache *cache,
                                   const struct grant *grant,
                                   struct arena *arena)
{
    struct view token = grant->access_token.size > 0 ? grant->access_token : grant->id_token;
    struct buf *copy = buf_new(cache->mem, token.size);
    if (copy == NULL)
        return note_failure(cache, &(struct grant){REFRESH_UNAVAILABLE, .error = "out of memory"});
    memcpy(copy->data, token.data, token.size);
    struct jwt jwt;
    int64_t wall_ms = clock_wall_ms();
    int64_t expiry_wall_ms = jwt_parse(arena, token, &jwt) ? jwt_time_ms(&jwt, "exp") : 0;
    jwt_release(&jwt);
    int64_t lifetime_ms = expiry_wall_ms > 0 ? expiry_wall_ms - wall_ms : grant->lifetime_ms;
    (void)pthread_mutex_lock(&cache->lock);
    if (cache->newest.avoided_until_ms == 0) {
        buf_release(cache->previous.text);
        cache->previous = cache->newest;
    } else {
        buf_release(cache->newest.text);
    }
    cache->newest = (struct token){copy, wall_ms + lifetime_ms, 0};
    cache->requested_ms = clock_now_ms();
    cache->state = TOKEN_GRANTED;
    cache->error[0] = '\0';
    (void)pthread_mutex_unlock(&cache->lock);
    if (cache->failure_count > 0 && cache->log != NULL)
        say(cache->log, SAY_INFO, SAY_IN_CONFIG, OAUTH_TOKEN_URL " grants tokens again");
    cache->failure_count = 0;
    int64_t delay_ms = (int64_t)((double)lifetime_ms * cache->source.refresh_factor);
    return (struct refresh_result){
        REFRESH_SUCCEEDED, lifetime_ms > 0 ? MAX(delay_ms, RENEWAL_GAP_MS) : REFRESH_NEVER_MS};
}

static struct refresh_result renew(void *context)
{
    struct token_cache *cache = context;
    struct arena arena;
    arena_init(&arena, cache->mem, 0);
    if (cache->failure_count == 0) cache->failing_ms = clock_now_ms();
    struct grant grant = request(&cache->source, &arena);
    struct refresh_result result =
        grant.error == NULL ? store(cache, &grant, &arena) : note_failure(cache, &grant);
    arena_free(&arena);
    return result;
}

struct token_cache *token_cache_open(const struct token_source *source, struct arena *arena)
{
    struct token_cache *cache = arena_get(arena, sizeof(*cache));
    if (cache == NULL) return NULL;
    cache->source = *source;
    cache->source.endpoint.cancelled = &cache->refresher.stopping;
    cache->mem = arena->mem;
    cache->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    refresher_init(&cache->refresher,
                   &(struct refresher_options){renew, cache, BACKOFF_MIN_MS, BACKOFF_MAX_MS});
    return cache;
}

void token_cache_close(struct token_cache *cache)
{
    if (cache == NULL) return;
    refresher_stop(&cache->refresher);
    cache->newest.text = buf_release(cache->newest.text);
    cache->previous.text = buf_release(cache->previous.text);
}

bool token_cache_start(struct token_cache *cache, const struct say *log, int64_t wait_ms)
{
    cache->log = log;
    struct refresh_ticket first = refresher_join(&cache->refresher, 0);
    (void)refresher_await(first, wait_ms);
    return first.refresher != NULL;
}

static struct view text_of(const struct token *token)
{
    return token->text != NULL ? view_of(token->text->data, token->text->size_bytes) : VIEW_NULL;
}

/* After a key rotation, a server may not know the key of the newest token yet. */
static const struct token *choose(const struct token_cache *cache)
{
    int64_t now_ms = clock_now_ms();
    bool falls_back = now_ms < cache->newest.avoided_until_ms &&
                      now_ms >= cache->previous.avoided_until_ms &&
                      clock_wall_ms() < cache->previous.expiry_wall_ms;
    return falls_back ? &cache->previous : &cache->newest;
}

enum sasl_status token_cache_read(struct token_cache *cache,
                                  struct sasl_exchange *exchange,
                                  struct view *token)
{
    enum sasl_status status = SASL_CONTINUE;
    bool waited = exchange->awaited.refresher != NULL;
    (void)pthread_mutex_lock(&cache->lock);
    const struct token *chosen = choose(cache);
    if (clock_wall_ms() < chosen->expiry_wall_ms || (waited && cache->state == TOKEN_GRANTED)) {
        *token = view_copy(&exchange->arena, text_of(chosen));
    } else if (cache->state == TOKEN_FAILING) {
        struct view reason = view_format(&exchange->arena, OAUTH_TOKEN_URL ": %s", cache->error);
        status = sasl_fail(exchange, view_string(reason));
    } else {
        exchange->awaited = refresher_join(&cache->refresher,
                                           cache->state == TOKEN_RETRYING ? REFRESH_NEVER_MS : 0);
        status = exchange->awaited.refresher != NULL
                     ? SASL_WAIT
                     : sasl_fail(exchange, "could not start the thread that requests tokens");
    }
    (void)pthread_mutex_unlock(&cache->lock);
    return status;
}

void token_cache_reject(struct token_cache *cache, struct view token)
{
    (void)pthread_mutex_lock(&cache->lock);
    if (view_equal(token, text_of(&cache->newest)))
        cache->newest.avoided_until_ms = clock_now_ms() + FALLBACK_MS;
    if (view_equal(token, text_of(&cache->previous)))
        cache->previous.avoided_until_ms = clock_now_ms() + FALLBACK_MS;
    if (cache->state == TOKEN_GRANTED && choose(cache) == &cache->newest)
        (void)refresher_join(&cache->refresher,
                             clock_left_ms(cache->requested_ms + REJECTION_GAP_MS));
    (void)pthread_mutex_unlock(&cache->lock);
}
