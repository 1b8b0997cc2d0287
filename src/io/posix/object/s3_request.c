/* s3_request.c - see s3_request.h. */
#include "io/posix/object/s3_request.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "io/posix/object/s3_credential_cache.h"
#include "io/posix/object/s3_library.h"
#include "io/posix/object/s3_profile.h"
#include "io/posix/object/s3_sign.h"
#include "sys/memory.h"
#include "sys/platform/platform.h"

#define ATTEMPTS_MAX   4u
#define BACKOFF_MS     100 /* Doubles with each attempt; a random half of it is left out. */
#define BACKOFF_MAX_MS 6400
#define REGION_BYTES   64u

struct s3 {
    const struct io_s3_config *config;
    struct mem mem;
    struct arena arena; /* What was read from the profile. */
    struct s3_profile profile;
    const char *endpoint; /* NULL: Amazon's for the region. */
    struct s3_variant variant;
    atomic_bool reached; /* A request has succeeded. */
    const char *ca_file;
    struct s3_credential_cache *credentials;
    bool region_given;    /* Else it is learned from the store. */
    pthread_mutex_t lock; /* Guards `region`. */
    char region[REGION_BYTES];
};

struct attempt {
    struct s3 *s3;
    struct s3_http *http;
    struct arena *arena;
    struct io_object_call *call;
    const struct s3_request *request;
    struct s3_response *response;
    struct s3_credentials credentials;
    char region[REGION_BYTES];
    const char *host;          /* Of the last request. */
    const char *redirect_host; /* After a temporary redirect; else NULL. */
    enum retry {
        RETRY_NEVER,
        RETRY_BRIEFLY,
        RETRY_PATIENTLY, /* For the config's retry_ms. */
    } retry;
};

/* ---- opening --------------------------------------------------------------------------------- */

static const char *choose_region(struct s3 *s3)
{
    const char *region = s3->config->region;
    if (region == NULL) region = s3_environment(&s3->arena, "AWS_REGION");
    if (region == NULL) region = s3_profile_setting(&s3->profile, "AWS_DEFAULT_REGION", "region");
    const char *problem = region == NULL ? NULL : io_object_region_error(region);
    (void)snprintf(s3->region, sizeof(s3->region), "%s", region == NULL ? "us-east-1" : region);
    s3->region_given = s3->config->region != NULL;
    return problem;
}

int s3_open(const struct io_s3_config *config, struct s3 **out, char error[IO_OBJECT_ERROR_BYTES])
{
    const char *problem = s3_library_load();
    struct s3 *s3 = problem == NULL ? calloc(1, sizeof(*s3)) : NULL;
    if (s3 == NULL) {
        (void)snprintf(error, IO_OBJECT_ERROR_BYTES, "%s",
                       problem == NULL ? "out of memory" : problem);
        return problem == NULL ? -ENOMEM : -ENOTSUP;
    }
    s3->config = config;
    memory_init(&s3->mem, 0);
    arena_init(&s3->arena, &s3->mem, 0);
    s3_profile_read(&s3->arena, &s3->profile);
    s3->endpoint = config->endpoint != NULL
                       ? config->endpoint
                       : s3_profile_endpoint(&s3->profile, "s3", "AWS_ENDPOINT_URL_S3");
    s3->ca_file = config->ca_file != NULL ? config->ca_file : s3_default_ca_file(&s3->arena);
    s3->variant = s3_profile_variant(&s3->profile);
    pthread_mutex_init(&s3->lock, NULL);
    const char *subject = "the region in AWS_REGION or the AWS profile";
    problem = choose_region(s3);
    if (problem == NULL && s3->endpoint != NULL) {
        subject = "the endpoint in AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or the AWS profile";
        problem = io_object_endpoint_error(s3->endpoint);
    }
    if (s3->endpoint == NULL && s3->profile.error != NULL) {
        subject = "the AWS profile:";
        problem = s3->profile.error;
    }
    if (s3->arena.failed) problem = "could not be read: out of memory";
    if (problem == NULL) {
        s3->credentials = s3_credential_cache_open(config, s3->region);
        subject = "the S3 credentials";
        problem = "could not be read: out of memory";
    }
    if (s3->credentials != NULL) {
        *out = s3;
        return 0;
    }
    (void)snprintf(error, IO_OBJECT_ERROR_BYTES, "%s %s", subject, problem);
    s3_close(s3);
    return -EINVAL;
}

void s3_close(struct s3 *s3)
{
    if (s3 == NULL) return;
    s3_credential_cache_close(s3->credentials);
    pthread_mutex_destroy(&s3->lock);
    arena_free(&s3->arena);
    free(s3);
}

const char *s3_endpoint(const struct s3 *s3)
{
    return s3->endpoint;
}

uint32_t s3_call_timeout_ms(const struct s3 *s3)
{
    return s3->config->call_timeout_ms;
}

/* ---- the request ----------------------------------------------------------------------------- */

static bool uses_host_style(const struct s3 *s3, const char *host, bool tls)
{
    const char *bucket = s3->config->bucket;
    enum io_s3_style style = s3->config->style;
    if (style == IO_S3_STYLE_PATH || (style == IO_S3_STYLE_AUTO && s3->endpoint != NULL))
        return false;
    if (host[0] == '[' || host[strspn(host, "0123456789.:")] == '\0') return false;
    if (tls && strchr(bucket, '.') != NULL) return false; /* No wildcard certificate matches it. */
    return bucket[strspn(bucket, "abcdefghijklmnopqrstuvwxyz0123456789-.")] == '\0';
}

/* Fills in the host and the path, and returns the URL. */
static const char *address(const struct attempt *a, struct s3_signing *signing)
{
    struct arena *arena = a->arena;
    const char *bucket = a->s3->config->bucket, *endpoint = a->s3->endpoint, *key = a->request->key;
    if (endpoint == NULL)
        endpoint = s3_format(arena, "https://s3%s%s.%s.%s", a->s3->variant.fips ? "-fips" : "",
                             a->s3->variant.dual_stack ? ".dualstack" : "", a->region,
                             s3_amazon_domain(a->region));
    if (arena->failed) return "";
    signing->tls = endpoint[4] == 's';
    const char *authority = strstr(endpoint, "://") + 3,
               *base = authority + strcspn(authority, "/");
    char *host = s3_format(arena, "%.*s", (int)(base - authority), authority),
         *port = strrchr(host, ':');
    if (port != NULL && strcmp(port, signing->tls ? ":443" : ":80") == 0) *port = '\0';
    int base_size = (int)strlen(base);
    while (base_size > 0 && base[base_size - 1] == '/')
        base_size--;
    const char *object = key == NULL ? "" : s3_url_encode(arena, key, "/");
    bool host_style = uses_host_style(a->s3, host, signing->tls);
    signing->host = host_style ? s3_format(arena, "%s.%s", bucket, host) : host;
    if (a->redirect_host != NULL) {
        size_t size = strlen(bucket);
        signing->host = a->redirect_host;
        if (strcspn(signing->host, ":") != strcspn(host, ":"))
            host_style = strncmp(signing->host, bucket, size) == 0 && signing->host[size] == '.';
    }
    if (host_style) {
        signing->path = s3_format(arena, "%.*s/%s", base_size, base, object);
    } else {
        signing->path = s3_format(arena, "%.*s/%s%s%s", base_size, base, bucket,
                                  key == NULL ? "" : "/", object);
    }
    return s3_format(arena, "%s://%s%s%s%s", signing->tls ? "https" : "http", signing->host,
                     signing->path, signing->query[0] == '\0' ? "" : "?", signing->query);
}

static int exchange(struct attempt *a)
{
    const struct s3_request *request = a->request;
    const struct io_s3_config *config = a->s3->config;
    struct s3_signing signing = {.credentials = &a->credentials,
                                 .region = a->region,
                                 .query = request->query == NULL ? "" : request->query};
    struct s3_http_request http = {
        .method = request->method,
        .url = address(a, &signing),
        .body = request->body,
        .body_size = request->body_size,
        .ranged = request->ranged,
        .slow = request->slow,
        .timeout_ms = config->attempt_timeout_ms,
        .ca_file = a->s3->ca_file,
        .skip_certificate_check = config->skip_certificate_check,
    };
    if (a->arena->failed) return object_fail(a->call, -ENOMEM, "out of memory");
    a->host = signing.host;
    if (request->ranged) {
        uint64_t first = MIN(a->call->request.offset, INT64_MAX - a->call->request.size);
        http.headers[http.header_count++] = s3_format(a->arena, "range:bytes=%" PRIu64 "-%" PRIu64,
                                                      first, first + a->call->request.size - 1);
    }
    if (request->method[0] == 'P')
        http.headers[http.header_count++] = request->method[1] == 'O' && request->body_size > 0
                                                ? "content-type:application/xml"
                                                : "content-type:application/octet-stream";
    if (request->starts_object && config->storage_class != NULL)
        http.headers[http.header_count++] =
            s3_format(a->arena, "x-amz-storage-class:%s", config->storage_class);
    if (request->starts_object && config->sse != NULL)
        http.headers[http.header_count++] =
            s3_format(a->arena, "x-amz-server-side-encryption:%s", config->sse);
    if (request->starts_object && config->sse_kms_key_id != NULL)
        http.headers[http.header_count++] = s3_format(
            a->arena, "x-amz-server-side-encryption-aws-kms-key-id:%s", config->sse_kms_key_id);
    if (!s3_sign(a->arena, &signing, &http))
        return object_fail(a->call, -EIO,
                           "could not sign the request: OpenSSL must provide SHA-256 and MD5");
    return s3_http_send(a->http, a->call, &http, &a->response->http);
}

/* ---- the response ---------------------------------------------------------------------------- */

static bool is_one_of(const char *code, const char *const *codes)
{
    while (*codes != NULL && strcmp(code, *codes) != 0)
        codes++;
    return *codes != NULL;
}

static int wrong_region(struct attempt *a, const char *region)
{
    struct s3 *s3 = a->s3;
    a->retry = s3->region_given ? RETRY_NEVER : RETRY_BRIEFLY;
    a->redirect_host = NULL;
    pthread_mutex_lock(&s3->lock);
    if (!s3->region_given) (void)snprintf(s3->region, sizeof(s3->region), "%s", region);
    pthread_mutex_unlock(&s3->lock);
    return object_fail(a->call, -EINVAL,
                       "the bucket %s is in region %s, not in %s; correct the region setting",
                       s3->config->bucket, region, a->region);
}

static bool is_in_domain(const char *host, const char *domain)
{
    size_t size = strlen(host), suffix_size = strlen(domain);
    return size > suffix_size && host[size - suffix_size - 1] == '.' &&
           strcmp(host + size - suffix_size, domain) == 0;
}

/* Amazon redirects requests for a new bucket temporarily. The next request carries records and a
 * session token, so it keeps its scheme, and stays within Amazon's domain or on the same host. */
static int redirected(struct attempt *a)
{
    const struct s3_http_response *http = &a->response->http;
    const char *start = strstr(http->location, "://"), *domain = s3_amazon_domain(a->region);
    const char *host = start == NULL
                           ? s3_xml_text(a->response->document, "Endpoint")
                           : s3_format(a->arena, "%.*s", (int)strcspn(start + 3, "/?#"), start + 3);
    if (strchr(http->location, '@') != NULL ||
        io_object_endpoint_error(s3_format(a->arena, "http://%s", host)) != NULL)
        host = "another address";
    size_t name_size = a->host[0] == '[' ? strcspn(a->host, "]") + 1 : strcspn(a->host, ":");
    bool same_host = strncmp(host, a->host, name_size) == 0 && strchr(":", host[name_size]) != NULL;
    bool tls = a->s3->endpoint == NULL || a->s3->endpoint[4] == 's';
    bool same_scheme = start == NULL || (strncmp(http->location, "https:", 6) == 0) == tls;
    if (http->status == 307 && same_scheme &&
        (same_host || (is_in_domain(a->host, domain) && is_in_domain(host, domain)))) {
        a->redirect_host = host;
        a->retry = RETRY_BRIEFLY;
    }
    return object_fail(
        a->call, -EINVAL,
        "S3 redirects the bucket %s to %.100s%s with status %ld; correct dohle.tier.s3.endpoint or the region",
        a->s3->config->bucket, host, same_scheme ? "" : " and another scheme", http->status);
}

static const char *hint_for(const struct attempt *a, const char *code)
{
    if (strcmp(code, "RequestTimeTooSkewed") == 0) return "; check this machine's clock";
    if (strcmp(code, "SignatureDoesNotMatch") == 0) return "; check the secret access key";
    if (strcmp(code, "InvalidObjectState") == 0)
        return "; restore the object from its archive storage class";
    if (strcmp(code, "AccessDenied") == 0 && a->request->ranged)
        return "; without s3:ListBucket, a missing object is denied too";
    if (strcmp(code, "AccessDenied") == 0 && a->request->starts_object &&
        a->s3->config->sse == NULL)
        return "; if it requires server-side encryption, set --s3-sse or dohle.tier.s3.sse";
    return a->response->http.status == 407 ? "; check the proxy's login" : "";
}

static bool repeats_secret(const struct attempt *a, const char *message)
{
    const char *token = a->credentials.token;
    return strstr(message, a->credentials.secret) != NULL ||
           (token[0] != '\0' &&
            memmem(message, strlen(message), token, MIN(strlen(token), 16u)) != NULL);
}

static int store_error(struct attempt *a)
{
    static const char *const transient[] = {"InternalError",
                                            "SlowDown",
                                            "ServiceUnavailable",
                                            "RequestTimeout",
                                            "OperationAborted",
                                            "BadDigest",
                                            "IncompleteBody",
                                            "XAmzContentSHA256Mismatch",
                                            NULL};
    static const char *const expired[] = {"ExpiredToken", "InvalidToken", "TokenRefreshRequired",
                                          NULL};
    const struct s3_http_response *http = &a->response->http;
    const struct s3_element *document = a->response->document;
    const char *code = s3_xml_text(document, "Code"), *message = s3_xml_text(document, "Message");
    const char *region = http->region[0] != '\0' ? http->region : s3_xml_text(document, "Region");
    const char *bucket = a->s3->config->bucket;
    long status = http->status;
    if ((status / 100 == 3 || status == 400) && io_object_region_error(region) == NULL &&
        strcmp(region, a->region) != 0)
        return wrong_region(a, region);
    if (status / 100 == 3) return redirected(a);
    if (strcmp(code, "NoSuchKey") == 0)
        return object_fail(a->call, -ENOENT, "there is no such object in the bucket %s", bucket);
    if (strcmp(code, "NoSuchBucket") == 0)
        return object_fail(a->call, -ENODEV, "the bucket %s does not exist", bucket);
    int error = status == 401 || status == 403 ? -EACCES : -EINVAL;
    /* MinIO forgets temporary credentials when they expire. */
    if (is_one_of(code, expired) ||
        (strcmp(code, "InvalidAccessKeyId") == 0 && a->credentials.expires_wall_ms != 0)) {
        s3_credential_cache_reject(a->s3->credentials, &a->credentials);
        a->retry = RETRY_BRIEFLY;
        error = -EACCES;
    } else if ((status >= 500 && status != 501) || status == 408 || status == 429 ||
               is_one_of(code, transient)) {
        a->retry = RETRY_PATIENTLY;
        error = status == 507 ? -ENOSPC : -EIO;
    }
    if (repeats_secret(a, message)) message = "";
    return object_fail(a->call, error,
                       "S3 answered with status %ld for the bucket %s%s%.48s%s%.160s%s", status,
                       bucket, code[0] == '\0' ? "" : ": ", code, message[0] == '\0' ? "" : ": ",
                       message, hint_for(a, code));
}

/* What is missing from a response with a successful status; NULL: nothing. A proxy or a web server
 * at the wrong address must not make a segment count as stored. */
static const char *deficiency(const struct attempt *a)
{
    const struct s3_request *request = a->request;
    const struct s3_response *response = a->response;
    const struct io_object_request *range = &a->call->request;
    uint64_t object_bytes = response->http.object_bytes;
    if (strcmp(request->method, "PUT") == 0 && response->http.etag[0] == '\0') return "has no ETag";
    if (request->root != NULL &&
        (response->document == NULL || strcmp(response->document->name, request->root) != 0))
        return "is not the expected XML document";
    if (!request->ranged) return NULL;
    if (response->http.status == 200 && response->http.etag[0] == '\0') return "has no ETag";
    if (response->http.html && response->http.status != 416) return "is a web page";
    if (object_bytes == UINT64_MAX) return "does not state the object's size";
    uint64_t expected =
        range->offset < object_bytes ? MIN(range->size, object_bytes - range->offset) : 0;
    return response->http.range_bytes == expected ? NULL : "has only a part of the requested range";
}

static int interpret(struct attempt *a)
{
    struct s3_response *response = a->response;
    struct s3_http_response *http = &response->http;
    response->document = http->body.size > 0 ? s3_xml_parse(a->arena, http->body) : NULL;
    if (a->request->ranged && http->status == 416) {
        const char *size = s3_xml_text(response->document, "ActualObjectSize");
        if (http->object_bytes == UINT64_MAX)
            http->object_bytes =
                size[0] != '\0' ? strtoull(size, NULL, 10) : a->call->request.offset;
    } else if (http->status / 100 != 2 ||
               (response->document != NULL && strcmp(response->document->name, "Error") == 0)) {
        return store_error(a);
    }
    const char *problem = deficiency(a);
    if (problem != NULL)
        a->retry = RETRY_BRIEFLY;
    else
        atomic_store(&a->s3->reached, true);
    return problem == NULL ? 0
                           : object_fail(a->call, -EIO, "the response for the bucket %s %s",
                                         a->s3->config->bucket, problem);
}

static int attempt_once(struct attempt *a)
{
    pthread_mutex_lock(&a->s3->lock);
    memcpy(a->region, a->s3->region, sizeof(a->region));
    pthread_mutex_unlock(&a->s3->lock);
    a->retry = RETRY_NEVER;
    a->response->http.retry_after_ms = 0;
    int error = s3_credential_cache_read(a->s3->credentials, a->region, a->call, &a->credentials);
    if (error == 0) error = exchange(a);
    if (error == 0) return interpret(a);
    if (error == -EIO || error == -ETIMEDOUT)
        a->retry = atomic_load(&a->s3->reached) ? RETRY_PATIENTLY : RETRY_BRIEFLY;
    return error;
}

/* The pause after attempt `number`, which counts from 1. */
static int64_t backoff_ms(const struct attempt *a, uint32_t number)
{
    uint16_t random = 0;
    (void)platform_random(&random, sizeof(random));
    int64_t half_ms = MIN((int64_t)BACKOFF_MS << MIN(number - 1, 16u), BACKOFF_MAX_MS) / 2;
    int64_t asked_ms = a->response->http.retry_after_ms;
    /* Without retry_ms the caller is a node, which has its own backoff and waiting readers. */
    if (a->s3->config->retry_ms == 0) asked_ms = MIN(asked_ms, 1000);
    return MAX(half_ms, asked_ms) + random % half_ms;
}

int s3_request_send(struct s3 *s3,
                    struct s3_http *http,
                    struct io_object_call *call,
                    const struct s3_request *request,
                    struct s3_response *response)
{
    struct attempt a = {.s3 = s3,
                        .http = http,
                        .arena = s3_http_arena(http),
                        .call = call,
                        .request = request,
                        .response = response};
    int error;
    int64_t until_ms = 0;
    for (uint32_t number = 1, brief = 0; (error = attempt_once(&a)) != 0 && a.retry != RETRY_NEVER;
         number++) {
        if (number == 1) until_ms = object_now_ms() + s3->config->retry_ms;
        brief += a.retry == RETRY_BRIEFLY;
        if (brief == ATTEMPTS_MAX || (number >= ATTEMPTS_MAX && object_now_ms() >= until_ms)) break;
        int interrupted = s3_pause(call, backoff_ms(&a, number));
        if (interrupted == -ECANCELED)
            error = object_fail(call, interrupted, "the request was cancelled");
        if (interrupted != 0) break;
    }
    OPENSSL_cleanse(&a.credentials, sizeof(a.credentials));
    return error;
}
