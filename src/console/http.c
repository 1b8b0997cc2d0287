/* http.c - libmicrohttpd, loaded when somebody connects for the first time.
 *
 * It and what it needs take several MiB and milliseconds to map; most nodes of a test suite are
 * never asked (decision 6). One daemon per listening descriptor, each a thread with an event loop.
 */
#include <stdio.h>
#include <stdlib.h>

#include "console/http.h"
#include "http/address.h"
#include "sys/memory.h"

#define HTTP_IDLE_S     30
#define HTTP_HEAD_BYTES (32U << 10)
#define HTTP_BODY_MAX   (256ull * 1024 * 1024) /* Holds /metrics at all its cardinality limits. */

static bool is_health_check(const char *path)
{
    return strcmp(path, "/healthz") == 0 || strcmp(path, "/readyz") == 0;
}

/* A listener on loopback is meant for this machine, but a web page or a proxy can act from there
 * for others. Only a program, and never a browser, leaves out the Host header. */
static bool is_foreign(const struct console_endpoint *endpoint,
                       struct MHD_Connection *connection,
                       struct http_target target)
{
    const struct console_http *http = endpoint->http;
    char authority[320];
    if (!http->console->is_on_loopback[endpoint->kind] || is_health_check(target.path))
        return false;
    const char *host = http_header(&http->library, connection, "Host");
    if (!target.authority.null) {
        (void)snprintf(authority, sizeof(authority), "%.*s", (int)target.authority.size,
                       (const char *)target.authority.data);
        host = authority;
    }
    return (host != NULL && !proxy_is_local_host(host)) || proxy_has_header(http, connection);
}

static void refuse(struct console_reply *reply, struct mem *mem, int status, const char *text)
{
    out_init(&reply->body, mem);
    reply->status = status;
    reply->type = "text/plain; charset=utf-8";
    out_text(&reply->body, text);
}

/* The users of the console's proxy get neither metrics nor explain pages. */
static bool is_for_app(const struct console_endpoint *endpoint,
                       struct MHD_Connection *connection,
                       const char *path)
{
    const struct console_app *app = &endpoint->http->console->options.app;
    char user[CONSOLE_PEER_BYTES];
    if (endpoint->kind != CONSOLE_TCP) return endpoint->kind == CONSOLE_TLS;
    if (app->get == NULL || is_health_check(path)) return false;
    return proxy_app_path(app, path) != NULL || proxy_find_user(endpoint->http, connection, user);
}

static void completed(void *endpoint,
                      struct MHD_Connection *connection,
                      void **request,
                      enum MHD_RequestTerminationCode code)
{
    if (*request != NULL && *request != endpoint) app_end(*request);
    *request = NULL;
}

static enum MHD_Result asked(void *context,
                             struct MHD_Connection *connection,
                             const char *url,
                             const char *method,
                             const char *version,
                             const char *upload,
                             size_t *upload_size,
                             void **request)
{
    const struct console_endpoint *endpoint = context;
    struct console_http *http = endpoint->http;
    struct console_reply reply = {.restricted = endpoint->kind == CONSOLE_TCP &&
                                                http->console->options.address_restricted};
    struct http_target target = http_target_split(url);
    (void)version;
    if (*request == NULL) { /* The first call has the head only. */
        *request = context;
        if (is_for_app(endpoint, connection, target.path))
            *request = app_begin(endpoint, connection, method, target);
        return *request != NULL ? MHD_YES : MHD_NO;
    }
    if (*request != context) return app_continue(*request, upload, upload_size);
    if (*upload_size > 0) { /* Bytes that nobody wants; answered when they are all there. */
        *upload_size = 0;
        return MHD_YES;
    }
    struct mem mem;
    memory_init(&mem, HTTP_BODY_MAX);
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        refuse(&reply, &mem, 405, "method not allowed; use GET or HEAD\n");
    else if (is_foreign(endpoint, connection, target))
        refuse(
            &reply, &mem, 403,
            "this listener serves only localhost, without a proxy; for other machines, set dohle.http.listener to an address that they can reach\n");
    else
        page_make(http->console, target.path, &mem, &reply);
    const char *const headers[][2] = {
        {"Content-Type", reply.type                              },
        {"Allow",        reply.status == 405 ? "GET, HEAD" : NULL}
    };
    enum MHD_Result result =
        http_respond(&http->library, connection,
                     &(struct http_response){reply.status, out_so_far(&reply.body), false, headers,
                                             ARRAY_SIZE(headers)});
    out_free(&reply.body);
    return result;
}

struct http_handler http_handler_of(struct console_http *http, enum console_socket kind)
{
    http->endpoints[kind] = (struct console_endpoint){http, kind};
    return (struct http_handler){asked,       completed,       &http->endpoints[kind],
                                 HTTP_IDLE_S, HTTP_HEAD_BYTES, 0};
}

static void tcp_connection_changed(void *context,
                                   struct MHD_Connection *connection,
                                   void **unused,
                                   enum MHD_ConnectionNotificationCode code)
{
    struct console_http *http = context;
    struct console *console = http->console;
    if (code != MHD_CONNECTION_NOTIFY_STARTED) return;
    int fd = http->library.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)
                 ->connect_fd;
    proxy_check_connection(&console->proxy_check, fd, "HTTP listener", console->options.say);
}

struct console_http *http_start(struct console *console)
{
    struct console_http *http = calloc(1, sizeof(*http));
    if (http == NULL) return NULL;
    http->console = console;
    http->call_ended = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    unsigned connections = descriptors_http_connections(descriptors_limit());
    bool fine = http_library_load(&http->library) == NULL;
    for (size_t i = 0; i < ARRAY_SIZE(console->fds) && fine; i++) {
        if (console->fds[i] < 0) continue;
        struct http_handler handler = http_handler_of(http, (enum console_socket)i);
        /* One peer cannot block another's health check. */
        struct http_source source = {console->fds[i], connections, connections * 3 / 4,
                                     i == CONSOLE_TCP ? tcp_connection_changed : NULL, http};
        http->daemons[i] = http_library_start(&http->library, &handler, &source);
        fine = http->daemons[i] != NULL;
    }
    if (fine) return http;
    http_stop(http);
    return NULL;
}

void http_accept_ipv6(struct console_http *http)
{
    struct sockaddr_storage peer;
    socklen_t size = sizeof(peer);
    int fd = platform_accept(http->console->ipv6_fd, (struct sockaddr *)&peer, &size,
                             PLATFORM_NONBLOCKING);
    if (fd < 0) return;
    http_count_as_ipv4_loopback(&peer, &size);
    /* The library closes a connection that it refuses. */
    (void)http->library.MHD_add_connection(http->daemons[CONSOLE_TCP], fd, (struct sockaddr *)&peer,
                                           size);
}

void http_stop(struct console_http *http)
{
    if (http == NULL) return;
    http_server_stop(http->https);
    app_stop(http);
    http_server_close(http->https);
    for (size_t i = 0; i < ARRAY_SIZE(http->daemons); i++)
        if (http->daemons[i] != NULL) {
            http->library.MHD_stop_daemon(http->daemons[i]); /* Closes the listening descriptor. */
            http->console->fds[i] = -1;
        }
    /* The library stays mapped: threads of its own libraries may not be done with it. */
    free(http);
}
