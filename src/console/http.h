/* http.h - the console's daemons, shared by http.c, https.c and app.c. */
#pragma once

#include "console/inside.h"
#include "http/server.h"
#include "sys/descriptors.h"
#include "text/http_target.h"

#define CONSOLE_CALLS_MAX DESCRIPTORS_CONSOLE_CALLS_MAX

struct console_endpoint {
    struct console_http *http;
    enum console_socket kind;
};

struct console_http {
    struct console *console;
    struct http_library library;
    struct MHD_Daemon *daemons[CONSOLE_TLS]; /* Of the sockets without TLS. */
    struct console_endpoint endpoints[CONSOLE_SOCKETS];
    struct http_server *https; /* NULL: none. */

    /* Under the console's lock. */
    struct console_call *calls[CONSOLE_CALLS_MAX];
    pthread_cond_t call_ended;
    bool stopping;
};

/* http.c */
struct http_handler http_handler_of(struct console_http *http, enum console_socket kind);

/* proxy.c: sets the user's numeric address. True: a trusted proxy has forwarded the request. */
bool proxy_find_user(const struct console_http *http,
                     struct MHD_Connection *connection,
                     char out[CONSOLE_PEER_BYTES]);

/* Whether any proxy, trusted or not, says that it has forwarded the request. */
bool proxy_has_header(const struct console_http *http, struct MHD_Connection *connection);

/* Of a Host header. Any other name could be a foreign site that resolves to this machine (DNS
 * rebinding). */
bool proxy_is_local_host(const char *host);

/* The rest of `path` after the base path, which a proxy may have removed already. "": only the
 * final slash is missing. NULL: it is not a path of the web console. */
const char *proxy_app_path(const struct console_app *app, const char *path);

/* One web console request: its head (NULL: no memory), each further callback, its completion. */
struct console_call *app_begin(const struct console_endpoint *endpoint,
                               struct MHD_Connection *connection,
                               const char *method,
                               struct http_target target);
enum MHD_Result app_continue(struct console_call *call, const char *upload, size_t *size_bytes);
void app_end(struct console_call *call);

/* Interrupts and awaits all calls: a daemon must not be stopped with suspended connections. */
void app_stop(struct console_http *http);
