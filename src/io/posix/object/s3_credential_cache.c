/* s3_credential_cache.c - see s3_credential_cache.h. */
#include "io/posix/object/s3_credential_cache.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

#include "sys/clock.h"
#include "sys/refresher.h"
#include "sys/say.h"

#define RENEW_BEFORE_MS    300000 /* Or when half of the lifetime is left, if that is later. */
#define RECHECK_MS         1000   /* Files are read again after this time. */
#define EXPIRED_RECHECK_MS 30000  /* If new credentials had already expired. */
#define BACKOFF_MIN_MS     100
#define BACKOFF_MAX_MS     5000
/* Between attempts for requests that have no credentials. Doubles up to RECHECK_MS, and stays below
 * a request's own backoff, so that each of its retries asks again. */
#define DEMAND_GAP_MS  40
#define CANCEL_POLL_MS 20
#define REGION_BYTES   64

struct s3_credential_cache {
    struct s3_credential_cache *next; /* This and `user_count` are under `caches_lock`. */
    uint32_t user_count;
    struct io_s3_config config;
    struct refresher refresher;
    struct s3_http *http; /* The refresher's, as are `call` and `warned`. */
    struct io_object_call *call;
    bool warned; /* Of a failure since the last success. */

    pthread_mutex_t lock; /* For the rest. Taken before the refresher's. */
    char region[REGION_BYTES];
    struct s3_credentials current; /* Its id is empty if there are none. */
    int result;                    /* Of the last attempt, with `error`. */
    char error[IO_OBJECT_ERROR_BYTES];
    int64_t demand_ms; /* Monotonic. Until then, a request gets `error` without a new attempt. */
    int64_t demand_gap_ms;
};

static pthread_mutex_t caches_lock = PTHREAD_MUTEX_INITIALIZER;
static struct s3_credential_cache *caches;

static int64_t renewal_delay_ms(const struct io_s3_config *config, int64_t expires_wall_ms)
{
    if (config->access_key_id != NULL) return REFRESH_NEVER_MS;
    if (expires_wall_ms == 0) return RECHECK_MS;
    int64_t left_ms = expires_wall_ms - clock_wall_ms();
    return left_ms > 0 ? left_ms - MIN(left_ms / 2, RENEW_BEFORE_MS) : EXPIRED_RECHECK_MS;
}

/* Once for each outage. Without credentials, the requests fail and report the error themselves. */
static void log_renewal(struct s3_credential_cache *cache, int result)
{
    const struct say *log = cache->config.log;
    bool failed = result != 0;
    if (log == NULL || failed == cache->warned || atomic_load(&cache->call->cancelled)) return;
    cache->warned = failed;
    if (failed)
        say(log, SAY_WARN, SAY_IN_CONFIG,
            "could not renew the S3 credentials: %s; the previous ones stay in use",
            cache->call->error);
    else
        say(log, SAY_INFO, SAY_IN_CONFIG, "renewed the S3 credentials");
}

/* A failure keeps the old credentials. */
static struct refresh_result renew(void *context)
{
    struct s3_credential_cache *cache = context;
    struct s3_credentials found = {0};
    char region[REGION_BYTES];
    pthread_mutex_lock(&cache->lock);
    memcpy(region, cache->region, sizeof(region));
    pthread_mutex_unlock(&cache->lock);
    arena_reset(s3_http_arena(cache->http));
    int result = s3_credentials_find(&cache->config, region, cache->http, cache->call, &found);
    bool temporary = result == -EIO || result == -ETIMEDOUT;
    int64_t delay_ms = renewal_delay_ms(&cache->config, found.expires_wall_ms);
    pthread_mutex_lock(&cache->lock);
    int64_t gap_ms = MAX(2 * cache->demand_gap_ms, DEMAND_GAP_MS);
    cache->demand_gap_ms = temporary ? MIN(gap_ms, RECHECK_MS) : 0;
    cache->demand_ms = clock_now_ms() + (temporary ? cache->demand_gap_ms : RECHECK_MS);
    cache->result = result;
    memcpy(cache->error, cache->call->error, sizeof(cache->error));
    if (result == 0) cache->current = found;
    bool has_credentials = cache->current.id[0] != '\0';
    pthread_mutex_unlock(&cache->lock);
    if (has_credentials) log_renewal(cache, result);
    OPENSSL_cleanse(&found, sizeof(found));
    if (result == 0) return (struct refresh_result){REFRESH_SUCCEEDED, delay_ms};
    return (struct refresh_result){temporary ? REFRESH_UNAVAILABLE : REFRESH_REFUSED, 0};
}

static void destroy(struct s3_credential_cache *cache)
{
    if (cache->call != NULL) atomic_store(&cache->call->cancelled, true);
    refresher_stop(&cache->refresher);
    s3_http_free(cache->http);
    OPENSSL_cleanse(&cache->current, sizeof(cache->current));
    pthread_mutex_destroy(&cache->lock);
    free(cache->call);
    free(cache);
}

/* Under `caches_lock`. */
static struct s3_credential_cache *create(const struct io_s3_config *config, const char *region)
{
    struct s3_credential_cache *cache = calloc(1, sizeof(*cache));
    if (cache == NULL) return NULL;
    cache->config = *config;
    (void)snprintf(cache->region, sizeof(cache->region), "%s", region);
    pthread_mutex_init(&cache->lock, NULL);
    refresher_init(&cache->refresher,
                   &(struct refresher_options){renew, cache, BACKOFF_MIN_MS, BACKOFF_MAX_MS});
    cache->http = s3_http_new();
    cache->call = calloc(1, sizeof(*cache->call));
    if (cache->http == NULL || cache->call == NULL ||
        (config->prefetch_credentials && !refresher_schedule(&cache->refresher, 0))) {
        destroy(cache);
        return NULL;
    }
    cache->next = caches;
    caches = cache;
    return cache;
}

/* Compares addresses, so that the strings live as long as any user of the cache. */
static bool is_copy(const struct io_s3_config *a, const struct io_s3_config *b)
{
    return a->bucket == b->bucket && a->access_key_id == b->access_key_id &&
           a->secret_access_key == b->secret_access_key && a->session_token == b->session_token &&
           a->credentials_file == b->credentials_file && a->ca_file == b->ca_file &&
           a->source == b->source && a->instance_metadata == b->instance_metadata;
}

struct s3_credential_cache *s3_credential_cache_open(const struct io_s3_config *config,
                                                     const char *region)
{
    pthread_mutex_lock(&caches_lock);
    struct s3_credential_cache *cache = caches;
    while (cache != NULL && !is_copy(&cache->config, config))
        cache = cache->next;
    if (cache == NULL) cache = create(config, region);
    if (cache != NULL) cache->user_count++;
    pthread_mutex_unlock(&caches_lock);
    return cache;
}

void s3_credential_cache_close(struct s3_credential_cache *cache)
{
    if (cache == NULL) return;
    pthread_mutex_lock(&caches_lock);
    bool last = --cache->user_count == 0;
    struct s3_credential_cache **link = &caches;
    while (*link != cache)
        link = &(*link)->next;
    if (last) *link = cache->next;
    pthread_mutex_unlock(&caches_lock);
    if (last) destroy(cache);
}

/* The store decides whether credentials have expired. During an outage of its credential service,
 * Amazon keeps handing out and accepting credentials past their stated time. */
static bool is_usable(const struct s3_credentials *credentials)
{
    return credentials->id[0] != '\0';
}

/* Called with the lock, which it releases meanwhile. 0, or -errno with the call's error set. */
static int await_attempt(struct s3_credential_cache *cache, struct io_object_call *call)
{
    struct refresh_ticket ticket = refresher_join(&cache->refresher, 0);
    if (ticket.refresher == NULL)
        return object_fail(call, -ENOMEM, "could not start the thread that renews credentials");
    int result = 0;
    pthread_mutex_unlock(&cache->lock);
    while (result == 0 && !refresher_await(ticket, CANCEL_POLL_MS))
        result = s3_pause(call, 0);
    pthread_mutex_lock(&cache->lock);
    if (result != 0)
        return object_fail(call, result, "the request ended while it waited for credentials");
    return cache->result == 0 ? 0 : object_fail(call, cache->result, "%s", cache->error);
}

int s3_credential_cache_read(struct s3_credential_cache *cache,
                             const char *region,
                             struct io_object_call *call,
                             struct s3_credentials *out)
{
    int result = 0;
    pthread_mutex_lock(&cache->lock);
    (void)snprintf(cache->region, sizeof(cache->region), "%s", region);
    while (result == 0 && !is_usable(&cache->current))
        result = cache->result != 0 && clock_now_ms() < cache->demand_ms
                     ? object_fail(call, cache->result, "%s", cache->error)
                     : await_attempt(cache, call);
    if (result == 0) *out = cache->current;
    pthread_mutex_unlock(&cache->lock);
    return result;
}

void s3_credential_cache_reject(struct s3_credential_cache *cache,
                                const struct s3_credentials *used)
{
    pthread_mutex_lock(&cache->lock);
    if (strcmp(cache->current.id, used->id) == 0 && strcmp(cache->current.token, used->token) == 0)
        cache->current.id[0] = '\0';
    pthread_mutex_unlock(&cache->lock);
}
