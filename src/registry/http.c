/* http.c - turns the HTTP library's callbacks into calls, and refuses what browsers send for other
 * sites. */
#include <arpa/inet.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "core/config.h"
#include "registry/call.h"
#include "security/sasl/text.h"
#include "sys/clock.h"
#include "text/http_target.h"

#define CALL_MEMORY_BYTES (384u * 1024u * 1024u)
#define BULK_BYTES        (256u * 1024u * 1024u)
#define HEAD_BYTES        (64u * 1024u)

static const char *header(const struct registry_server *server,
                          struct MHD_Connection *connection,
                          const char *name)
{
    return server->http.MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}

bool registry_hold_bulk(struct registry_call *call, size_t size_bytes)
{
    uint64_t held = size_bytes > REGISTRY_SMALL_BYTES ? size_bytes : 0;
    uint64_t more = held - call->bulk_bytes; /* Wraps around if it is less. */
    call->bulk_bytes = held;
    uint64_t total = atomic_fetch_add(&call->server->bulk_bytes, more) + more;
    uint64_t limit = call->server->memory.mem.limit_bytes;
    return held == 0 || total <= (limit > 0 ? MIN(limit, BULK_BYTES) : BULK_BYTES) ||
           registry_fail(call, REGISTRY_E_STORE,
                         "Too much data is in transit; try again, or use offset and limit");
}

/* ---- the head -------------------------------------------------------------------------------- */

/* Any other name could be a foreign site that resolves to this machine (DNS rebinding). */
static bool is_local_host(struct view host)
{
    char text[INET_ADDRSTRLEN] = "";
    struct in_addr address;
    if (host.null || sasl_skip(&host, "[")) return true;
    struct view name = sasl_until(&host, ':');
    if (name.size < sizeof(text)) memcpy(text, name.data, name.size);
    return sasl_is_ignoring_case(name, "localhost") || inet_pton(AF_INET, text, &address) == 1;
}

static bool is_json(struct view type)
{
    static const char *const accepted[] = {REGISTRY_MEDIA_TYPE,
                                           "application/vnd.schemaregistry+json",
                                           "application/json", "application/octet-stream"};
    if (type.size == 0) return true;
    type = sasl_until(&type, ';');
    type = sasl_until(&type, ' ');
    for (size_t i = 0; i < ARRAY_SIZE(accepted); i++)
        if (sasl_is_ignoring_case(type, accepted[i])) return true;
    return false;
}

static bool is_allowed_origin(const struct registry_server *server, const char *origin)
{
    struct view rest = config_list(server->origins);
    struct view allowed;
    while (config_list_next(&rest, &allowed))
        if (view_is(allowed, "*") || sasl_is_ignoring_case(allowed, origin)) return true;
    return false;
}

/* A browser asks without credentials whether a page may send its request. */
static bool is_preflight(const struct registry_call *call)
{
    return call->origin != NULL && strcmp(call->method, "OPTIONS") == 0;
}

static bool check_site(struct registry_call *call,
                       struct MHD_Connection *connection,
                       struct view authority)
{
    const struct registry_server *server = call->server;
    const char *origin = header(server, connection, "Origin");
    const char *site = header(server, connection, "Sec-Fetch-Site");
    bool open = server->security.protocol == LISTENER_PLAINTEXT ||
                (server->security.protocol == LISTENER_SASL_PLAINTEXT && server->anonymous_reads);
    if (origin != NULL && is_allowed_origin(server, origin))
        call->origin = origin;
    else if (origin != NULL ||
             (site != NULL && strcmp(site, "none") != 0 && strcmp(site, "same-origin") != 0))
        return registry_fail(call, REGISTRY_E_FOREIGN_SITE,
                             "The registry does not serve this web page; use the web console, or "
                             "set dohle.registry.access.control.allow.origin");
    return !server->loopback || !open ||
           is_local_host(authority.null ? view_of_string(header(server, connection, "Host"))
                                        : authority) ||
           registry_fail(call, REGISTRY_E_FOREIGN_SITE,
                         "On a loopback address, the Host header must be localhost or an IP "
                         "address; see dohle.registry.listener");
}

static bool check_head(struct registry_call *call,
                       struct MHD_Connection *connection,
                       struct view authority)
{
    const struct registry_server *server = call->server;
    if (!check_site(call, connection, authority)) return false;
    if (is_preflight(call)) {
        call->status = MHD_HTTP_NO_CONTENT;
        return false;
    }
    if (!registry_login(call, header(server, connection, "Authorization"))) return false;
    return call->method[0] != 'P' ||
           is_json(view_of_string(header(server, connection, "Content-Type"))) ||
           registry_fail(call, REGISTRY_E_MEDIA_TYPE, "Send Content-Type: " REGISTRY_MEDIA_TYPE);
}

static enum MHD_Result add_parameter(void *context,
                                     enum MHD_ValueKind kind,
                                     const char *name,
                                     const char *value)
{
    struct registry_call *call = context;
    if (call->parameter_count == REGISTRY_PARAMETERS_MAX) {
        (void)registry_fail(call, REGISTRY_E_BAD_REQUEST, "More than %u query parameters",
                            REGISTRY_PARAMETERS_MAX);
        return MHD_NO;
    }
    call->parameters[call->parameter_count++] = (struct registry_member){
        registry_unescape(call, view_of_string(name)),
        value == NULL ? VIEW("") : registry_unescape(call, view_of_string(value))};
    return MHD_YES;
}

static struct registry_call *begin(struct registry_server *server,
                                   struct MHD_Connection *connection,
                                   const char *method,
                                   struct view authority)
{
    struct registry_peer *peer =
        server->http.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)
            ->socket_context;
    struct registry_call *call = peer == NULL ? NULL : malloc(sizeof(*call));
    if (call == NULL) return NULL;
    *call = (struct registry_call){.server = server,
                                   .peer = peer,
                                   .deadline_ms = clock_now_ms() + REGISTRY_CALL_TIMEOUT_MS,
                                   .method = method,
                                   .status = MHD_HTTP_OK,
                                   .json.out = &call->response};
    memory_share(&call->memory, &server->memory.mem, CALL_MEMORY_BYTES);
    arena_init(&call->request, &call->memory.mem, 0);
    arena_init(&call->scratch, &call->memory.mem, 0);
    out_init(&call->body, &call->memory.mem);
    out_init(&call->response, &call->memory.mem);
    if (check_head(call, connection, authority))
        (void)server->http.MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND,
                                                     add_parameter, call);
    registry_release_slot(call);
    return call;
}

/* ---- the body and the response --------------------------------------------------------------- */

/* After a failure the rest is read and dropped, so that the client gets to see the response. */
static void receive(struct registry_call *call, const char *bytes, size_t size_bytes)
{
    size_t total = call->body.size_bytes + size_bytes;
    if (call->status != MHD_HTTP_OK) return;
    if (total > REGISTRY_BODY_BYTES)
        (void)registry_fail(call, REGISTRY_E_TOO_LARGE,
                            "The request is larger than 4 MiB; split the schema with references");
    else if (registry_hold_bulk(call, total))
        out_bytes(&call->body, bytes, size_bytes);
    if (call->status == MHD_HTTP_OK) return;
    out_free(&call->body);
    (void)registry_hold_bulk(call, 0);
}

static void add_cors_headers(const struct registry_call *call,
                             struct MHD_Connection *connection,
                             struct MHD_Response *response)
{
    const struct functions *http = &call->server->http;
    if (call->server->origins.size > 0)
        (void)http->MHD_add_response_header(response, "Vary", "Origin");
    if (call->origin == NULL) return;
    (void)http->MHD_add_response_header(response, "Access-Control-Allow-Origin", call->origin);
    (void)http->MHD_add_response_header(response, "Access-Control-Expose-Headers", "Dohle-Stale");
    if (!is_preflight(call)) return;
    const char *wanted = header(call->server, connection, "Access-Control-Request-Headers");
    (void)http->MHD_add_response_header(response, "Access-Control-Allow-Methods",
                                        "GET, HEAD, POST, PUT, DELETE");
    if (wanted != NULL)
        (void)http->MHD_add_response_header(response, "Access-Control-Allow-Headers", wanted);
}

static enum MHD_Result respond(struct registry_call *call, struct MHD_Connection *connection)
{
    char no_memory[] = "{\"error_code\":50001,\"message\":\"Not enough memory\"}";
    const struct functions *http = &call->server->http;
    out_free(&call->body);
    arena_free(&call->scratch);
    if (call->response.failed) (void)registry_fail_memory(call);
    if (!registry_hold_bulk(call, call->response.size_bytes)) (void)registry_hold_bulk(call, 0);
    registry_store_count_request(call->server->process->registry, call->status);
    struct MHD_Response *response = http->MHD_create_response_from_buffer(
        call->response.failed ? strlen(no_memory) : call->response.size_bytes,
        call->response.failed ? no_memory : call->response.text,
        call->response.failed ? MHD_RESPMEM_MUST_COPY : MHD_RESPMEM_PERSISTENT);
    if (response == NULL) return MHD_NO;
    (void)http->MHD_add_response_header(response, "Content-Type", REGISTRY_MEDIA_TYPE);
    (void)http->MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    add_cors_headers(call, connection, response);
    if (call->stale && call->status == MHD_HTTP_OK) {
        (void)http->MHD_add_response_header(response, "Dohle-Stale", "true");
        registry_store_count_stale(call->server->process->registry);
    }
    if (call->status == MHD_HTTP_METHOD_NOT_ALLOWED)
        (void)http->MHD_add_response_header(response, "Allow", call->allowed_methods);
    if (call->status == MHD_HTTP_UNAUTHORIZED)
        (void)http->MHD_add_response_header(response, "WWW-Authenticate",
                                            "Basic realm=\"schema registry\"");
    enum MHD_Result result = http->MHD_queue_response(connection, (unsigned)call->status, response);
    http->MHD_destroy_response(response);
    return result;
}

/* The signature is the library's. */
static enum MHD_Result requested(void *server,
                                 struct MHD_Connection *connection,
                                 const char *path,
                                 const char *method,
                                 const char *version,
                                 const char *upload,
                                 size_t *upload_bytes,
                                 void **context)
{
    struct registry_call *call = *context;
    if (call == NULL) {
        *context = begin(server, connection, method, http_target_split(path).authority);
        return *context != NULL ? MHD_YES : MHD_NO;
    }
    if (*upload_bytes > 0) {
        receive(call, upload, *upload_bytes);
        *upload_bytes = 0;
        return MHD_YES;
    }
    if (call->status == MHD_HTTP_OK) {
        registry_peer_set_state(call->peer, PEER_WORKING);
        call->deadline_ms = clock_now_ms() + REGISTRY_CALL_TIMEOUT_MS;
        registry_route(call, http_target_split(path).path);
        registry_peer_set_state(call->peer, PEER_WAITING);
    }
    return respond(call, connection);
}

static void completed(void *server,
                      struct MHD_Connection *connection,
                      void **context,
                      enum MHD_RequestTerminationCode code)
{
    struct registry_call *call = *context;
    if (call == NULL) return;
    (void)registry_hold_bulk(call, 0);
    out_free(&call->body);
    out_free(&call->response);
    arena_free(&call->request);
    arena_free(&call->scratch);
    free(call);
    *context = NULL;
}

/* ---- the library ----------------------------------------------------------------------------- */

static void connection_changed(void *context,
                               struct MHD_Connection *connection,
                               void **peer,
                               enum MHD_ConnectionNotificationCode code)
{
    struct registry_server *server = context;
    if (code == MHD_CONNECTION_NOTIFY_STARTED)
        *peer = registry_peer_of(
            server,
            server->http.MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)
                ->connect_fd);
    else if (*peer != NULL)
        registry_peer_ended(*peer);
}

/* A subject may contain %2F, so the path is split before it is decoded. */
static size_t keep_escapes(void *context, struct MHD_Connection *connection, char *text)
{
    return strlen(text);
}

struct MHD_Daemon *registry_http_start(struct registry_server *server)
{
    return server->http.MHD_start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_NO_LISTEN_SOCKET |
            MHD_USE_ITC,
        0, NULL, NULL, requested, server, MHD_OPTION_CONNECTION_LIMIT, (unsigned)INT32_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)REGISTRY_IDLE_S, MHD_OPTION_THREAD_STACK_SIZE,
        (size_t)REGISTRY_STACK_BYTES, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HEAD_BYTES,
        MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, NULL, MHD_OPTION_NOTIFY_COMPLETED, completed,
        server, MHD_OPTION_NOTIFY_CONNECTION, connection_changed, server, MHD_OPTION_END);
}
