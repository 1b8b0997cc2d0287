/* http.c - libmicrohttpd, loaded when somebody connects for the first time.
 *
 * It and what it needs take several MiB and milliseconds to map; most nodes of a test suite are
 * never asked (decision 6). One daemon per listening descriptor, each a thread with epoll. */
#include <stdlib.h>

#include "console/http.h"
#include "sys/library.h"
#include "sys/memory.h"
#include "text/http_target.h"

#include "sys/descriptors.h"

#define HTTP_IDLE_S   30
#define HTTP_BODY_MAX (256ull * 1024 * 1024) /* Holds /metrics at all its cardinality limits. */

static enum MHD_Result answer(struct console_http *http,
                              struct MHD_Connection *connection,
                              struct console_reply *reply)
{
    struct MHD_Response *response =
        http->response_new(reply->body.size_bytes, reply->body.text, MHD_RESPMEM_MUST_COPY);
    if (response == NULL) return MHD_NO;
    (void)http->header(response, "Content-Type", reply->type);
    if (reply->status == 405) (void)http->header(response, "Allow", "GET, HEAD");
    enum MHD_Result result = http->queue(connection, (unsigned)reply->status, response);
    http->response_free(response);
    return result;
}

/* Pages get the path as it came: only they know where an escaped slash belongs. */
static size_t keep_escapes(void *context, struct MHD_Connection *connection, char *text)
{
    return strlen(text);
}

static bool is_for_app(const struct console_endpoint *endpoint, const char *path)
{
    if (endpoint->kind != CONSOLE_TCP) return endpoint->kind == CONSOLE_TLS;
    return endpoint->http->console->options.app.get != NULL &&
           (strcmp(path, "/") == 0 || strncmp(path, "/console/", 9) == 0);
}

static void completed(void *http,
                      struct MHD_Connection *connection,
                      void **request,
                      enum MHD_RequestTerminationCode code)
{
    if (*request != NULL && *request != http) app_end(*request);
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
        *request = http;
        if (is_for_app(endpoint, target.path))
            *request = app_begin(endpoint, connection, method, target);
        return *request != NULL ? MHD_YES : MHD_NO;
    }
    if (*request != http) return app_continue(*request, upload, upload_size);
    if (*upload_size > 0) { /* Bytes that nobody wants; answered when they are all there. */
        *upload_size = 0;
        return MHD_YES;
    }
    struct mem mem;
    memory_init(&mem, HTTP_BODY_MAX);
    if (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0) {
        page_make(http->console, target.path, &mem, &reply);
    } else {
        out_init(&reply.body, &mem);
        reply.status = 405;
        reply.type = "text/plain; charset=utf-8";
        out_text(&reply.body, "method not allowed; use GET or HEAD\n");
    }
    enum MHD_Result result = answer(http, connection, &reply);
    out_free(&reply.body);
    return result;
}

static bool load(struct console_http *http)
{
    static const char *const files[] = {"libmicrohttpd.so.12", "libmicrohttpd.so", NULL};
    static const struct library_symbol symbols[] = {
        {"MHD_start_daemon",                offsetof(struct console_http, start)        },
        {"MHD_stop_daemon",                 offsetof(struct console_http, stop)         },
        {"MHD_create_response_from_buffer", offsetof(struct console_http, response_new) },
        {"MHD_add_response_header",         offsetof(struct console_http, header)       },
        {"MHD_queue_response",              offsetof(struct console_http, queue)        },
        {"MHD_destroy_response",            offsetof(struct console_http, response_free)},
        {"MHD_lookup_connection_value",     offsetof(struct console_http, lookup)       },
        {"MHD_get_connection_info",         offsetof(struct console_http, info)         },
        {"MHD_suspend_connection",          offsetof(struct console_http, suspend)      },
        {"MHD_resume_connection",           offsetof(struct console_http, resume)       },
    };
    return library_load_any(files, symbols, ARRAY_SIZE(symbols), http) == NULL;
}

static struct MHD_Daemon *daemon_start(struct console_http *http,
                                       struct console_endpoint *endpoint,
                                       int fd)
{
    const char *pem = http->console->options.tls_pem;
    bool tls = endpoint->kind == CONSOLE_TLS;
    unsigned flags =
        MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | (tls ? MHD_USE_TLS : 0);
    unsigned connections = descriptors_http_connections(descriptors_limit());
    unsigned per_address = connections * 3 / 4; /* One peer cannot block another's health check. */
    /* Without TLS, the list of options ends before the key. */
    return http->start(
        flags, 0, NULL, NULL, asked, endpoint, MHD_OPTION_LISTEN_SOCKET, fd,
        MHD_OPTION_CONNECTION_LIMIT, connections, MHD_OPTION_PER_IP_CONNECTION_LIMIT, per_address,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)HTTP_IDLE_S, MHD_OPTION_UNESCAPE_CALLBACK,
        keep_escapes, NULL, MHD_OPTION_NOTIFY_COMPLETED, completed, http,
        tls ? MHD_OPTION_HTTPS_MEM_KEY : MHD_OPTION_END, pem, MHD_OPTION_HTTPS_MEM_CERT, pem,
        MHD_OPTION_HTTPS_PRIORITIES, "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1", MHD_OPTION_END);
}

struct console_http *http_start(struct console *console)
{
    struct console_http *http = calloc(1, sizeof(*http));
    if (http == NULL) return NULL;
    http->console = console;
    http->call_ended = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    bool fine = load(http);
    for (size_t i = 0; i < ARRAY_SIZE(console->fds) && fine; i++) {
        if (console->fds[i] < 0) continue;
        http->endpoints[i] = (struct console_endpoint){http, (enum console_socket)i};
        http->daemons[i] = daemon_start(http, &http->endpoints[i], console->fds[i]);
        fine = http->daemons[i] != NULL;
        if (!fine && i == CONSOLE_TLS) console->fds[i] = -1; /* The library may have closed it. */
    }
    if (fine) return http;
    http_stop(http);
    return NULL;
}

void http_stop(struct console_http *http)
{
    if (http == NULL) return;
    app_stop(http);
    for (size_t i = 0; i < ARRAY_SIZE(http->daemons); i++)
        if (http->daemons[i] != NULL) {
            http->stop(http->daemons[i]); /* Closes the listening descriptor. */
            http->console->fds[i] = -1;
        }
    /* The library stays mapped: threads of its own libraries may not be done with it. */
    free(http);
}
