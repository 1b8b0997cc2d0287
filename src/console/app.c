/* app.c - web console requests: access checks, and a thread for each API call.
 *
 * A connection is suspended while its thread runs, so the listener keeps serving health checks. */
#include <openssl/crypto.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "console/http.h"
#include "http/address.h"
#include "sys/memory.h"
#include "sys/platform/platform.h"

#define APP_BODY_BYTES   (2u * 1024 * 1024)
#define APP_MEMORY_BYTES (128u * 1024 * 1024)
#define APP_STACK_BYTES  (4u << 20) /* See TYPES_MAX in schemas/proto_encode_flat.c. */

/* The hash is of the theme script in page_html_head(). Only the reference has style attributes. */
#define POLICY                                                                                     \
    "default-src 'none'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "  \
    "form-action 'none'; frame-ancestors 'none'; script-src 'self'"
#define POLICY_APP POLICY "; require-trusted-types-for 'script'"
#define POLICY_REFERENCE                                                                           \
    POLICY " 'sha256-58Uit+A69pBg1GXlBkRUbn9VLFCWCOx0RICTXRkkjSc='; style-src-attr 'unsafe-inline'"

struct console_call {
    struct console_request request;
    struct console_http *http;
    struct MHD_Connection *connection;
    struct http_peer *peer; /* NULL without TLS. */
    pthread_t thread;
    bool started;
    bool forwarded; /* By a trusted proxy. */
    uint32_t slot;  /* In http->calls, while the thread runs. */
    int fd;         /* See console_watch(). Under the console's lock. */
};

bool console_fail(struct console_request *request, int status, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    request->status = status;
    request->type = "text/plain; charset=utf-8";
    out_free(&request->response);
    out_init(&request->response, &request->mem);
    out_format(&request->response, "%s\n", text);
    return false;
}

void console_watch(struct console_request *request, int fd)
{
    struct console_call *call = container_of(request, struct console_call, request);
    pthread_mutex_lock(&request->console->lock);
    call->fd = fd;
    if (call->http->stopping && fd >= 0) shutdown(fd, SHUT_RDWR);
    pthread_mutex_unlock(&request->console->lock);
}

bool console_on_shard(struct console_request *request,
                      uint32_t index,
                      void (*fill)(struct shard *shard, void *argument),
                      void *argument)
{
    return ask_shard(request->console, index, fill, argument, NULL) == ASK_DONE;
}

/* ---- access ---------------------------------------------------------------------------------- */

static const char *header(const struct console_call *call, const char *name)
{
    const char *value = http_header(&call->http->library, call->connection, name);
    return value == NULL ? "" : value;
}

static void identify_peer(struct console_call *call, bool is_on_loopback)
{
    struct console_request *request = &call->request;
    call->forwarded = proxy_find_user(call->http, call->connection, request->peer);
    const struct console_app *app = &request->console->options.app;
    request->peer_is_user = call->forwarded && !app->is_trusted_proxy(app->context, request->peer);
    request->remote = call->forwarded || !http_is_loopback(request->peer) ||
                      proxy_has_header(call->http, call->connection);
    request->maybe_remote = request->remote || !is_on_loopback;
}

static bool is_api(const struct console_request *request)
{
    return strncmp(request->path, CONSOLE_API, strlen(CONSOLE_API)) == 0;
}

/* The first entry of a trusted proxy's header, which describes the browser's request; else empty.
 */
static struct view forwarded_value(const struct console_call *call, const char *name)
{
    const char *value = call->forwarded ? header(call, name) : "";
    return view_of(value, (uint32_t)strcspn(value, ", "));
}

static bool validate(struct console_call *call, const char *method, struct view authority, bool tls)
{
    struct console_request *request = &call->request;
    struct view outer_host = forwarded_value(call, "X-Forwarded-Host");
    struct view outer_scheme = forwarded_value(call, "X-Forwarded-Proto");
    char named[320];
    if (outer_host.size > 0) authority = outer_host;
    if (outer_scheme.size > 0) tls = view_is(outer_scheme, "https");
    if (!authority.null)
        (void)snprintf(named, sizeof(named), "%.*s", (int)authority.size,
                       (const char *)authority.data);
    const char *host = authority.null ? header(call, "Host") : named;
    const char *origin = request->origin;
    const char *scheme = tls ? "https://" : "http://";
    if (!tls && call->forwarded && !proxy_is_local_host(host))
        return console_fail(
            request, 403,
            "the proxy must serve the console with HTTPS, and send X-Forwarded-Proto: https");
    if (!tls && !call->forwarded && (request->remote || !proxy_is_local_host(host)))
        return console_fail(
            request, 403,
            "this listener serves the console only to localhost; use an SSH tunnel, or set dohle.console.https.listener");
    if (request->path[0] == '\0') return console_fail(request, 308, "add a slash to the address");
    if (!is_api(request))
        return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 ||
               console_fail(request, 405, "method not allowed; use GET or HEAD");
    if (strcmp(method, "POST") != 0)
        return console_fail(request, 405, "method not allowed; use POST");
    if (strncmp(origin, scheme, strlen(scheme)) != 0 || strcmp(origin + strlen(scheme), host) != 0)
        return console_fail(
            request, 403,
            "the Origin header must be the console's own address; a proxy must pass the Host header on");
    return true;
}

/* ---- a request ------------------------------------------------------------------------------- */

struct console_call *app_begin(const struct console_endpoint *endpoint,
                               struct MHD_Connection *connection,
                               const char *method,
                               struct http_target target)
{
    struct console_call *call = calloc(1, sizeof(*call));
    if (call == NULL) return NULL;
    struct console_request *request = &call->request;
    const char *path = proxy_app_path(&endpoint->http->console->options.app, target.path);
    *call = (struct console_call){.http = endpoint->http, .connection = connection, .fd = -1};
    *request = (struct console_request){.console = call->http->console,
                                        .path = path != NULL ? path : target.path,
                                        .authorization = header(call, "Authorization"),
                                        .origin = header(call, "Origin"),
                                        .status = 200,
                                        .type = "application/json"};
    memory_init(&request->mem, APP_MEMORY_BYTES);
    out_init(&request->body, &request->mem);
    out_init(&request->response, &request->mem);
    if (endpoint->kind == CONSOLE_TLS) call->peer = http_peer_of(&call->http->library, connection);
    if (call->peer != NULL) http_peer_set_state(call->peer, PEER_WAITING); /* For the body. */
    identify_peer(call, call->http->console->is_on_loopback[endpoint->kind]);
    (void)validate(call, method, target.authority, endpoint->kind == CONSOLE_TLS);
    return call;
}

static void *call_main(void *argument)
{
    struct console_call *call = argument;
    struct console_http *http = call->http;
    const struct console_app *app = &http->console->options.app;
    if (call->peer != NULL) http_peer_set_state(call->peer, PEER_WORKING);
    app->post(app->context, &call->request);
    if (call->peer != NULL) http_peer_set_state(call->peer, PEER_WAITING);
    pthread_mutex_lock(&http->console->lock);
    http->calls[call->slot] = NULL;
    http->library.MHD_resume_connection(call->connection);
    pthread_cond_broadcast(&http->call_ended);
    pthread_mutex_unlock(&http->console->lock);
    return NULL;
}

static bool start_call(struct console_call *call)
{
    struct console_http *http = call->http;
    uint32_t limit = descriptors_console_calls(descriptors_limit());
    pthread_mutex_lock(&http->console->lock);
    while (call->slot < limit && http->calls[call->slot] != NULL)
        call->slot++;
    call->started = !http->stopping && call->slot < limit &&
                    platform_thread_start(&call->thread, APP_STACK_BYTES, call_main, call) == 0;
    if (call->started) { /* The lock keeps the thread from resuming first. */
        http->calls[call->slot] = call;
        http->library.MHD_suspend_connection(call->connection);
    }
    pthread_mutex_unlock(&http->console->lock);
    return call->started || console_fail(&call->request, 429, "the console is busy; try again");
}

static enum MHD_Result respond(struct console_call *call)
{
    struct console_request *request = &call->request;
    if (request->response.failed) console_fail(request, 500, "the response is too large");
    bool reference = strncmp(request->path, "/console/protocol/", 18) == 0;
    const char *allowed = is_api(request) ? "POST" : "GET, HEAD";
    struct view base = request->console->options.app.base_path;
    char location[CONSOLE_BASE_PATH_BYTES + 2] = "";
    if (request->status == 308 && base.size > 0)
        (void)snprintf(location, sizeof(location), "%.*s/", (int)base.size,
                       (const char *)base.data);
    const char *const headers[][2] = {
        {"Content-Type",                 request->type                            },
        {"Content-Security-Policy",      reference ? POLICY_REFERENCE : POLICY_APP},
        {"X-Content-Type-Options",       "nosniff"                                },
        {"Cross-Origin-Resource-Policy", "same-origin"                            },
        {"Cache-Control",                "no-store"                               },
        {"Connection",                   "close"                                  },
        {"Location",                     location                                 },
        {"Retry-After",                  request->repeatable ? "0" : NULL         },
        {"Allow",                        request->status == 405 ? allowed : NULL  },
    };
    enum MHD_Result result =
        http_respond(&call->http->library, call->connection,
                     &(struct http_response){request->status, out_so_far(&request->response), false,
                                             headers, ARRAY_SIZE(headers)});
    out_free(&request->response);
    return result;
}

enum MHD_Result app_continue(struct console_call *call, const char *upload, size_t *size_bytes)
{
    struct console_request *request = &call->request;
    if (*size_bytes > 0) {
        if (request->status == 200) out_bytes(&request->body, upload, *size_bytes);
        if (request->body.failed || request->body.size_bytes > APP_BODY_BYTES)
            console_fail(request, 413, "the request is larger than 2 MiB");
        *size_bytes = 0;
        return MHD_YES;
    }
    if (call->started || request->status != 200) return respond(call);
    if (is_api(request)) return start_call(call) ? MHD_YES : respond(call);
    request->console->options.app.get(request);
    return respond(call);
}

void app_end(struct console_call *call)
{
    struct out *body = &call->request.body;
    if (call->started) pthread_join(call->thread, NULL);
    if (body->size_bytes > 0) OPENSSL_cleanse(body->text, body->size_bytes);
    out_free(body);
    out_free(&call->request.response);
    free(call);
}

void app_stop(struct console_http *http)
{
    pthread_mutex_lock(&http->console->lock);
    http->stopping = true;
    for (uint32_t i = 0; i < CONSOLE_CALLS_MAX; i++)
        if (http->calls[i] != NULL && http->calls[i]->fd >= 0)
            shutdown(http->calls[i]->fd, SHUT_RDWR);
    for (uint32_t i = 0; i < CONSOLE_CALLS_MAX; i++)
        while (http->calls[i] != NULL)
            pthread_cond_wait(&http->call_ended, &http->console->lock);
    pthread_mutex_unlock(&http->console->lock);
}
