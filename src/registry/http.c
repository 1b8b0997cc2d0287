/* http.c - turns the HTTP library's callbacks into calls, and refuses what browsers send for other
 * sites. */
#include <arpa/inet.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "core/config.h"
#include "registry/call.h"
#include "sys/clock.h"
#include "text/http_target.h"
#include "text/view_text.h"

#define BULK_BYTES  (256u * 1024u * 1024u)
#define HEAD_BYTES  (64u * 1024u)
#define STACK_BYTES (1024U << 10)
#define IDLE_S      120

static const char *header(const struct registry_server *server,
                          struct MHD_Connection *connection,
                          const char *name)
{
    return http_header(&server->http, connection, name);
}

bool registry_hold_bulk(struct registry_call *call, size_t size_bytes)
{
    uint64_t held = size_bytes > REGISTRY_SMALL_BYTES ? size_bytes : 0;
    uint64_t more = held - call->bulk_bytes; /* Wraps around if it is less. */
    call->bulk_bytes = held;
    uint64_t total = atomic_fetch_add(&call->server->bulk_bytes, more) + more;
    uint64_t limit = call->server->memory.mem.limit_bytes;
    if (total == held || call->server->borrower != NULL) limit = call->server->node_max_bytes;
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
    if (host.null || view_skip(&host, "[")) return true;
    struct view name = view_until(&host, ':');
    if (name.size < sizeof(text)) memcpy(text, name.data, name.size);
    return view_is_ignoring_case(name, "localhost") || inet_pton(AF_INET, text, &address) == 1;
}

static bool is_json(struct view type)
{
    static const char *const accepted[] = {REGISTRY_MEDIA_TYPE,
                                           "application/vnd.schemaregistry+json",
                                           "application/json", "application/octet-stream"};
    if (type.size == 0) return true;
    type = view_until(&type, ';');
    type = view_until(&type, ' ');
    for (size_t i = 0; i < ARRAY_SIZE(accepted); i++)
        if (view_is_ignoring_case(type, accepted[i])) return true;
    return false;
}

static bool is_allowed_origin(const struct registry_server *server, const char *origin)
{
    struct view rest = config_list(server->origins);
    struct view allowed;
    while (config_list_next(&rest, &allowed))
        if (view_is(allowed, "*") || view_is_ignoring_case(allowed, origin)) return true;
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
    return !server->address.loopback || !open ||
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

static void init_call(struct registry_call *call,
                      struct registry_server *server,
                      struct http_peer *peer,
                      const char *method)
{
    *call = (struct registry_call){.server = server,
                                   .peer = peer,
                                   .deadline_ms = clock_now_ms() + REGISTRY_CALL_TIMEOUT_MS,
                                   .method = method,
                                   .status = MHD_HTTP_OK,
                                   .json.out = &call->response};
    memory_share(&call->memory, &server->memory.mem, REGISTRY_CALL_BYTES);
    arena_init(&call->request, &server->memory.mem, 0);
    arena_init(&call->scratch, &call->memory.mem, 0);
    out_init(&call->body, &server->memory.mem);
    out_init(&call->response, &call->memory.mem);
}

static struct registry_call *begin(struct registry_server *server,
                                   struct MHD_Connection *connection,
                                   const char *method,
                                   struct view authority)
{
    struct http_peer *peer = http_peer_of(&server->http, connection);
    struct registry_call *call = peer == NULL ? NULL : malloc(sizeof(*call));
    if (call == NULL) return NULL;
    init_call(call, server, peer, method);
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

static enum MHD_Result respond(struct registry_call *call, struct MHD_Connection *connection)
{
    static const char no_memory[] = "{\"error_code\":50001,\"message\":\"Not enough memory\"}";
    const struct registry_server *server = call->server;
    out_free(&call->body);
    arena_free(&call->scratch);
    if (call->response.failed) (void)registry_fail_memory(call);
    if (!registry_hold_bulk(call, call->response.size_bytes)) (void)registry_hold_bulk(call, 0);
    bool stale = call->stale && call->status == MHD_HTTP_OK;
    bool preflight = is_preflight(call);
    registry_store_count_request(server->process->registry, call->status);
    if (stale) registry_store_count_stale(server->process->registry);
    /* clang-format off */
    const char *const headers[][2] = {
        {"Content-Type", REGISTRY_MEDIA_TYPE},
        {"X-Content-Type-Options", "nosniff"},
        {"Vary", server->origins.size > 0 ? "Origin" : NULL},
        {"Access-Control-Allow-Origin", call->origin},
        {"Access-Control-Expose-Headers", call->origin != NULL ? "Dohle-Stale" : NULL},
        {"Access-Control-Allow-Methods", preflight ? "GET, HEAD, POST, PUT, DELETE" : NULL},
        {"Access-Control-Allow-Headers",
         preflight ? header(server, connection, "Access-Control-Request-Headers") : NULL},
        {"Dohle-Stale", stale ? "true" : NULL},
        {"Allow", call->status == MHD_HTTP_METHOD_NOT_ALLOWED ? call->allowed_methods : NULL},
        {"WWW-Authenticate",
         call->status == MHD_HTTP_UNAUTHORIZED ? "Basic realm=\"schema registry\"" : NULL},
    };
    /* clang-format on */
    struct view body =
        call->response.failed ? view_of_string(no_memory) : out_so_far(&call->response);
    return http_respond(
        &server->http, connection,
        &(struct http_response){call->status, body, true, headers, ARRAY_SIZE(headers)});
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
        http_peer_set_state(call->peer, PEER_WORKING);
        call->deadline_ms = clock_now_ms() + REGISTRY_CALL_TIMEOUT_MS;
        registry_route(call, http_target_split(path).path);
        http_peer_set_state(call->peer, PEER_WAITING);
    }
    return respond(call, connection);
}

static void end_call(struct registry_call *call)
{
    (void)registry_hold_bulk(call, 0);
    out_free(&call->body);
    out_free(&call->response);
    arena_free(&call->request);
    arena_free(&call->scratch);
    registry_return_memory(call);
}

static void completed(void *server,
                      struct MHD_Connection *connection,
                      void **context,
                      enum MHD_RequestTerminationCode code)
{
    struct registry_call *call = *context;
    if (call == NULL) return;
    end_call(call);
    free(call);
    *context = NULL;
}

struct http_handler registry_http_handler(struct registry_server *server)
{
    return (struct http_handler){requested, completed,          server,
                                 IDLE_S,    (size_t)HEAD_BYTES, STACK_BYTES};
}

/* ---- calls of the node itself ---------------------------------------------------------------- */

int registry_server_call(struct registry_server *server,
                         const char *method,
                         const char *target,
                         struct view body,
                         struct arena *arena,
                         struct view *response)
{
    struct registry_call call;
    init_call(&call, server, NULL, method);
    call.own = true;
    call.principal = (struct principal){
        .type = VIEW("Node"),
        .name = view_format(arena, "%d", server->process->peers[0]->options.node_id),
        .host = "local"};
    struct view query = view_of_string(target);
    struct view path = view_copy(arena, view_until(&query, '?'));
    while (query.size > 0) {
        struct view value = view_until(&query, '&');
        struct view name = view_copy(arena, view_until(&value, '='));
        (void)add_parameter(&call, MHD_GET_ARGUMENT_KIND, view_string(name),
                            view_string(view_copy(arena, value)));
    }
    if (body.size > 0) receive(&call, (const char *)body.data, body.size);
    if (arena->failed) (void)registry_fail_memory(&call);
    if (call.status == MHD_HTTP_OK) registry_route(&call, view_string(path));
    *response = view_copy(arena, out_so_far(&call.response));
    end_call(&call);
    return call.status;
}
