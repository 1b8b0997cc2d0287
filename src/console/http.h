/* http.h - the loaded libmicrohttpd and its daemons, shared by http.c and app.c. */
#pragma once

#include <arpa/inet.h>
#include <microhttpd.h>

#include "console/inside.h"
#include "sys/descriptors.h"
#include "text/http_target.h"

#define CONSOLE_CALLS_MAX DESCRIPTORS_CONSOLE_CALLS_MAX

struct console_endpoint {
    struct console_http *http;
    enum console_socket kind;
};

struct console_http {
    struct console *console;
    struct MHD_Daemon *daemons[CONSOLE_SOCKETS];
    struct console_endpoint endpoints[CONSOLE_SOCKETS];
    __typeof__(&MHD_start_daemon) start;
    __typeof__(&MHD_stop_daemon) stop;
    __typeof__(&MHD_create_response_from_buffer) response_new;
    __typeof__(&MHD_add_response_header) header;
    __typeof__(&MHD_queue_response) queue;
    __typeof__(&MHD_destroy_response) response_free;
    __typeof__(&MHD_lookup_connection_value) lookup;
    __typeof__(&MHD_get_connection_info) info;
    __typeof__(&MHD_suspend_connection) suspend;
    __typeof__(&MHD_resume_connection) resume;

    /* Under the console's lock. */
    struct console_call *calls[CONSOLE_CALLS_MAX];
    pthread_cond_t call_ended;
    bool stopping;
};

/* One web console request: its head (NULL: no memory), each further callback, its completion. */
struct console_call *app_begin(const struct console_endpoint *endpoint,
                               struct MHD_Connection *connection,
                               const char *method,
                               struct http_target target);
enum MHD_Result app_continue(struct console_call *call, const char *upload, size_t *size_bytes);
void app_end(struct console_call *call);

/* Interrupts and awaits all calls: a daemon must not be stopped with suspended connections. */
void app_stop(struct console_http *http);
