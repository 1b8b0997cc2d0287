/* s3_http.c - see s3_http.h. */
#include "io/posix/object/s3_http.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/posix/object/s3_library.h"
#include "io/posix/object/s3_text.h"
#include "sys/memory.h"
#include "sys/platform/platform.h"
#include "sys/trust.h"

#define BODY_BYTES_MAX     (8u * 1024 * 1024) /* A page of 1,000 encoded keys takes up to 4 MiB. */
#define BUFFER_BYTES       (128L * 1024)
#define CONNECT_TIMEOUT_MS 10000L
#define STALL_SECONDS      30L
#define SLOW_SILENCE_MS    120000  /* A slow request may send nothing for so long, */
#define SLOW_TIMEOUT_MS    1800000 /* and take so long in all. */
#define RETRY_AFTER_MAX_S  60u
#define POLL_MS            20 /* How soon a cancellation is noticed. */

struct s3_http {
    CURLM *multi; /* Owns the connections. */
    struct mem mem;
    struct arena arena;
    char *body;
    char error[CURL_ERROR_SIZE];
};

struct exchange {
    struct s3_http *http;
    CURL *easy; /* Not reused: after a failed name lookup, libcurl 7.88 rejects options for good. */
    int64_t received_ms; /* When bytes last arrived, or the request began; monotonic. */
    const struct io_object_request *range; /* NULL: the request is not ranged. */
    struct s3_http_response *response;
    size_t body_size, body_capacity;
    uint64_t position; /* In the object, of the next byte to arrive; UINT64_MAX: not stated. */
    uint64_t content_length;
    bool satisfied;      /* The transfer was stopped because the rest is not needed. */
    const char *problem; /* Else why it was stopped. */
};

struct s3_http *s3_http_new(void)
{
    struct s3_http *http = calloc(1, sizeof(*http));
    if (http == NULL) return NULL;
    memory_init(&http->mem, 0);
    arena_init(&http->arena, &http->mem, 0);
    http->multi = s3_library()->curl_multi_init();
    if (http->multi != NULL) return http;
    s3_http_free(http);
    return NULL;
}

void s3_http_free(struct s3_http *http)
{
    if (http == NULL) return;
    (void)s3_library()->curl_multi_cleanup(http->multi);
    arena_free(&http->arena);
    free(http->body);
    free(http);
}

struct arena *s3_http_arena(struct s3_http *http)
{
    return &http->arena;
}

static int interruption(const struct io_object_call *call)
{
    if (atomic_load(&call->cancelled)) return -ECANCELED;
    return call->deadline_ms != 0 && object_now_ms() >= call->deadline_ms ? -ETIMEDOUT : 0;
}

int s3_pause(const struct io_object_call *call, int64_t pause_ms)
{
    int64_t until_ms = object_now_ms() + pause_ms, left_ms;
    while (interruption(call) == 0 && (left_ms = until_ms - object_now_ms()) > 0)
        (void)usleep((useconds_t)MIN(left_ms, POLL_MS) * 1000);
    return interruption(call);
}

/* ---- the response ---------------------------------------------------------------------------- */

static uint64_t number_at(const char *text)
{
    return *text >= '0' && *text <= '9' ? strtoull(text, NULL, 10) : UINT64_MAX;
}

static size_t on_header(char *bytes, size_t one, size_t size, void *context)
{
    struct exchange *x = context;
    struct s3_http_response *response = x->response;
    char line[256];
    x->received_ms = object_now_ms();
    (void)snprintf(line, sizeof(line), "%.*s", (int)MIN(size, sizeof(line)), bytes);
    line[strcspn(line, "\r\n")] = '\0';
    const char *value = line + strcspn(line, ": ");
    value += strspn(value, ": \t");
    if (strncmp(line, "HTTP/", 5) == 0) {
        *response =
            (struct s3_http_response){.status = (long)number_at(value), .object_bytes = UINT64_MAX};
        x->position = response->status == 200 ? 0 : UINT64_MAX;
        x->content_length = UINT64_MAX;
    } else if (strncasecmp(line, "etag:", 5) == 0) {
        (void)snprintf(response->etag, sizeof(response->etag), "%s", value);
    } else if (strncasecmp(line, "x-amz-bucket-region:", 20) == 0) {
        (void)snprintf(response->region, sizeof(response->region), "%s", value);
    } else if (strncasecmp(line, "location:", 9) == 0) {
        (void)snprintf(response->location, sizeof(response->location), "%s", value);
    } else if (strncasecmp(line, "retry-after:", 12) == 0 && number_at(value) != UINT64_MAX) {
        response->retry_after_ms = (uint32_t)MIN(number_at(value), RETRY_AFTER_MAX_S) * 1000;
    } else if (strncasecmp(line, "x-amz-delete-marker:", 20) == 0) {
        response->delete_marker = strcasecmp(value, "true") == 0;
    } else if (strncasecmp(line, "content-type:", 13) == 0) {
        response->html = strncasecmp(value, "text/html", 9) == 0;
    } else if (strncasecmp(line, "content-length:", 15) == 0) {
        x->content_length = number_at(value);
    } else if (strncasecmp(line, "content-range:", 14) == 0 && response->status != 200 &&
               strncmp(value, "bytes ", 6) == 0 && strchr(value, '/') != NULL) {
        x->position = number_at(value + 6);
        response->object_bytes = number_at(strchr(value, '/') + 1);
    }
    return size;
}

static size_t receive_text(struct exchange *x, const char *bytes, size_t size)
{
    if (x->body_size + size >= x->body_capacity) {
        x->body_capacity = 2 * (x->body_size + size) + 1;
        char *grown =
            x->body_size + size > BODY_BYTES_MAX ? NULL : realloc(x->http->body, x->body_capacity);
        if (grown == NULL) {
            x->problem = "the response is too large";
            return 0;
        }
        x->http->body = grown;
    }
    memcpy(x->http->body + x->body_size, bytes, size);
    x->body_size += size;
    x->http->body[x->body_size] = '\0';
    return size;
}

/* A server that ignores the range sends the whole object, with status 200. */
static size_t receive_range(struct exchange *x, const char *bytes, size_t size)
{
    const struct io_object_request *range = x->range;
    uint64_t *received = &x->response->range_bytes, wanted = range->offset + *received;
    if (x->response->status == 206 && (x->position != wanted || size > range->size - *received)) {
        x->problem = "the response has another range than the request";
        return 0;
    }
    uint64_t skipped = wanted > x->position ? MIN(wanted - x->position, size) : 0;
    uint64_t taken = MIN(size - skipped, range->size - *received);
    memcpy((char *)range->out + *received, bytes + skipped, taken);
    *received += taken;
    x->position += size;
    x->satisfied = x->response->status == 200 && x->content_length != UINT64_MAX &&
                   *received == range->size && x->position < x->content_length;
    return x->satisfied ? 0 : size;
}

static size_t on_body(char *bytes, size_t one, size_t size, void *context)
{
    struct exchange *x = context;
    x->received_ms = object_now_ms();
    bool found = x->response->status == 200 || x->response->status == 206;
    return x->range != NULL && found ? receive_range(x, bytes, size) : receive_text(x, bytes, size);
}

/* ---- the exchange ---------------------------------------------------------------------------- */

static bool configure_tls(CURL *easy, const struct s3_http_request *request)
{
    __typeof__(curl_easy_setopt) *set = s3_library()->curl_easy_setopt;
    struct trust_locations trust = {.file = request->ca_file};
    if (trust.file == NULL) trust = trust_default_locations();
    if ((trust.file != NULL && set(easy, CURLOPT_CAINFO, trust.file)) ||
        ((trust.file != NULL || trust.directory != NULL) &&
         set(easy, CURLOPT_CAPATH, trust.directory)))
        return false;
    return !request->skip_certificate_check ||
           !(set(easy, CURLOPT_SSL_VERIFYPEER, 0L) || set(easy, CURLOPT_SSL_VERIFYHOST, 0L));
}

static int on_socket(void *context, curl_socket_t fd, curlsocktype purpose)
{
    platform_keep_alive(fd);
    return CURL_SOCKOPT_OK;
}

static bool configure(struct exchange *x,
                      const struct s3_http_request *request,
                      struct curl_slist *headers)
{
    __typeof__(curl_easy_setopt) *set = s3_library()->curl_easy_setopt;
    CURL *easy = x->easy;
    long timeout_ms =
        request->slow && request->timeout_ms == 0 ? SLOW_TIMEOUT_MS : (long)request->timeout_ms;
#if LIBCURL_VERSION_NUM >= 0x075700
    (void)set(easy, CURLOPT_QUICK_EXIT, 1L); /* A cancellation does not wait for the resolver. */
#endif
    if (request->method[0] == 'P' &&
        (set(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_size) ||
         set(easy, CURLOPT_POSTFIELDS, request->body_size > 0 ? request->body : "")))
        return false;
    if (request->direct && set(easy, CURLOPT_PROXY, "")) return false;
    int failed = set(easy, CURLOPT_URL, request->url) |
                 set(easy, CURLOPT_CUSTOMREQUEST, request->method) |
                 set(easy, CURLOPT_HTTPHEADER, headers) | set(easy, CURLOPT_USERAGENT, "dohle") |
                 set(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) |
                 set(easy, CURLOPT_NOSIGNAL, 1L) | set(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) |
                 set(easy, CURLOPT_SOCKOPTFUNCTION, on_socket) |
                 set(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS) |
                 set(easy, CURLOPT_TIMEOUT_MS, timeout_ms) |
                 set(easy, CURLOPT_LOW_SPEED_LIMIT, request->slow ? 0L : 1L) |
                 set(easy, CURLOPT_LOW_SPEED_TIME, STALL_SECONDS) |
                 set(easy, CURLOPT_BUFFERSIZE, BUFFER_BYTES) |
                 set(easy, CURLOPT_ERRORBUFFER, x->http->error) |
                 set(easy, CURLOPT_HEADERFUNCTION, on_header) | set(easy, CURLOPT_HEADERDATA, x) |
                 set(easy, CURLOPT_WRITEFUNCTION, on_body) | set(easy, CURLOPT_WRITEDATA, x);
    return failed == 0 && configure_tls(easy, request);
}

/* CURLE_ABORTED_BY_CALLBACK: the call was interrupted. */
static CURLcode perform(struct exchange *x, const struct io_object_call *call, bool slow)
{
    const struct functions *lib = s3_library();
    CURLM *multi = x->http->multi;
    if (lib->curl_multi_add_handle(multi, x->easy) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
    CURLcode code = CURLE_ABORTED_BY_CALLBACK;
    for (int running, queued; interruption(call) == 0;) {
        bool fine = lib->curl_multi_perform(multi, &running) == CURLM_OK;
        const CURLMsg *message = lib->curl_multi_info_read(multi, &queued);
        if (message != NULL)
            code = message->data.result;
        else if (slow && object_now_ms() - x->received_ms > SLOW_SILENCE_MS)
            code = CURLE_OPERATION_TIMEDOUT;
        else if (!fine || lib->curl_multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
            code = CURLE_OUT_OF_MEMORY;
        else
            continue;
        break;
    }
    (void)lib->curl_multi_remove_handle(multi, x->easy);
    return code;
}

/* The variable from which libcurl takes the proxy for this request, unless no_proxy applies. */
static const char *proxy_variable(const struct s3_http_request *request)
{
    static const char *const plain[] = {"http_proxy", "all_proxy", "ALL_PROXY", NULL};
    static const char *const tls[] = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY", NULL};
    const char *const *name = strncmp(request->url, "https:", 6) == 0 ? tls : plain;
    while (*name != NULL && (getenv(*name) == NULL || getenv(*name)[0] == '\0'))
        name++;
    return request->direct ? NULL : *name;
}

/* libcurl's details may quote a proxy's URL, or a piece of its login that it took for the host. */
static const char *reason_for(const struct exchange *x, const char *proxy, CURLcode code)
{
    if (x->problem != NULL) return x->problem;
    const char *url = proxy == NULL ? NULL : getenv(proxy);
    bool has_login = url != NULL && strchr(url, '@') != NULL;
    return x->http->error[0] == '\0' || has_login ? s3_library()->curl_easy_strerror(code)
                                                  : x->http->error;
}

static int transport_error(const struct exchange *x,
                           struct io_object_call *call,
                           const struct s3_http_request *request,
                           CURLcode code)
{
    if (code == CURLE_ABORTED_BY_CALLBACK && interruption(call) == -ECANCELED)
        return object_fail(call, -ECANCELED, "the request was cancelled");
    const char *proxy = proxy_variable(request), *reason = reason_for(x, proxy, code), *hint = "";
    const char *host = strrchr(request->url, '@'); /* A container's URI may have a login. */
    if (host == NULL || !request->direct) host = strstr(request->url, "//");
    host = host == NULL ? "" : host + strspn(host, "@/");
    int error = code == CURLE_OPERATION_TIMEDOUT ? -ETIMEDOUT : -EIO;
    if (code == CURLE_ABORTED_BY_CALLBACK) {
        error = -ETIMEDOUT;
        reason = "the time limit of the call has passed";
    } else if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
        error = -EACCES;
        hint = "; check dohle.tier.s3.ca.location";
    } else if (proxy != NULL) {
        hint = s3_format(&x->http->arena, "; check %s and no_proxy", proxy);
    }
    return object_fail(call, error, "request to %.*s failed: %s%s", (int)strcspn(host, "/?"), host,
                       reason, hint);
}

int s3_http_send(struct s3_http *http,
                 struct io_object_call *call,
                 const struct s3_http_request *request,
                 struct s3_http_response *response)
{
    const struct functions *lib = s3_library();
    struct exchange x = {.http = http,
                         .easy = lib->curl_easy_init(),
                         .received_ms = object_now_ms(),
                         .range = request->ranged ? &call->request : NULL,
                         .response = response};
    *response = (struct s3_http_response){0};
    http->error[0] = '\0';
    struct curl_slist *headers = lib->curl_slist_append(NULL, "Expect:");
    bool ready = x.easy != NULL && headers != NULL && !http->arena.failed;
    if (ready && request->method[0] == 'D') /* Google Cloud Storage documents it as required. */
        ready = lib->curl_slist_append(headers, "Content-Length: 0") != NULL;
    for (uint32_t i = 0; ready && i < request->header_count; i++)
        ready = lib->curl_slist_append(headers, request->headers[i]) != NULL;
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (ready)
        code = configure(&x, request, headers) ? perform(&x, call, request->slow)
                                               : CURLE_BAD_FUNCTION_ARGUMENT;
    lib->curl_easy_cleanup(x.easy);
    lib->curl_slist_free_all(headers);
    if (code != CURLE_OK && !x.satisfied) return transport_error(&x, call, request, code);
    response->body = x.body_size > 0 ? view_of(http->body, (uint32_t)x.body_size) : VIEW("");
    if (response->status == 200)
        response->object_bytes = x.content_length != UINT64_MAX ? x.content_length : x.position;
    return 0;
}
