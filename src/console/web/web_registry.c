/* web_registry.c - see web_registry.h. */
#include "console/web/web_registry.h"

#include <stdlib.h>
#include <unistd.h>

#include "broker/registry/store.h"
#include "broker/security/auth.h"
#include "console/web/web_trust.h"
#include "core/config.h"
#include "core/metadata/image.h"
#include "net/listener.h"
#include "net/transport/transport.h"
#include "security/sasl/endpoint.h"
#include "sys/file.h"
#include "sys/platform/platform.h"
#include "text/view_text.h"

#define TIMEOUT_MS 5000 /* For each URL. A shutdown waits for it. */
#define PEM_BYTES  (1u << 20)

/* ---- finding the built-in registry ----------------------------------------------------------- */

struct built_in {
    bool enabled, has_acls;
    struct registry_listener listener;
    struct dial_host advertised; /* Of the broker listener whose certificate it has; no port. */
};

static void fill(struct shard *shard, void *argument)
{
    struct built_in *found = argument;
    const struct node *node = node_of(shard);
    found->enabled = node->process->registry != NULL;
    if (!found->enabled) return;
    found->has_acls = auth_enabled(node);
    found->listener = *registry_store_listener(node->process->registry);
    const struct image_node *broker = image_broker(node->image, node->options.node_id);
    struct view name = view_of_string(found->listener.security.name);
    const struct image_endpoint *endpoint = broker != NULL ? image_endpoint(broker, name) : NULL;
    if (endpoint != NULL)
        (void)snprintf(found->advertised.name, sizeof(found->advertised.name), "%.*s",
                       VIEW_ARG(endpoint->host));
}

static bool has_sasl(const struct node_listener *listener)
{
    return listener->protocol == LISTENER_SASL_PLAINTEXT || listener->protocol == LISTENER_SASL_SSL;
}

/* A SASL listener takes ssl.client.auth only with its own prefix. */
static bool requires_certificate(struct web_call *call, const struct node_listener *listener)
{
    if (!listener_uses_tls(listener->protocol)) return false;
    struct view mode = (has_sasl(listener) ? web_listener_setting : web_setting)(
        call->web->settings, listener->name, "ssl.client.auth");
    return view_is_ignoring_case(mode, "required");
}

/* NULL if the registry will see the same principal as the brokers do, or has no ACLs. */
static const char *check_identity(struct web_call *call, const struct built_in *found)
{
    const struct node_listener *security = &found->listener.security;
    if (requires_certificate(call, security))
        return "the schema registry requires a client certificate, which the console cannot present for you; set dohle.registry.security.listener.name to a SASL listener";
    if (has_sasl(security) && !call->route.sasl)
        return "the schema registry needs a login, and the console has none; set dohle.console.listener.name to a SASL listener";
    if (!has_sasl(security) && call->route.sasl && found->has_acls)
        return "the schema registry has no login, so it would apply the ACLs of ANONYMOUS instead of yours; set dohle.registry.security.listener.name to a SASL listener";
    if (has_sasl(security) && call->login.mechanism != SASL_OAUTHBEARER &&
        view_contains(call->login.username, ":"))
        return "the schema registry cannot take a user name with a colon; log in with a delegation token";
    return NULL;
}

static struct view variable(const char *name, const char *otherwise)
{
    struct view value = view_of_string(getenv(name));
    return value.size > 0 ? value : view_of_string(getenv(otherwise));
}

/* libcurl would send the user's password to the proxy, also for a loopback address. */
static bool is_proxied(const char *host)
{
    struct view exempt = variable("no_proxy", "NO_PROXY");
    if (view_is(exempt, "*") || (exempt.size > 0 && config_list_has(exempt, view_of_string(host))))
        return false;
    return variable("http_proxy", "all_proxy").size > 0 ||
           view_of_string(getenv("ALL_PROXY")).size > 0;
}

static bool is_wildcard(const struct dial_host *host)
{
    return host->name[strspn(host->name, "0.:")] == '\0';
}

static bool is_own_address(const struct dial_address *address)
{
    int fd = platform_socket(address->at.ss_family, SOCK_DGRAM, PLATFORM_BLOCKING);
    if (fd < 0) return false;
    bool own = bind(fd, (const struct sockaddr *)&address->at, address->size) == 0;
    (void)close(fd);
    return own;
}

/* On any other address, the registry's port may belong to another service. */
static bool resolves_to(const struct dial_host *name, const struct dial_host *bound)
{
    struct dial_addresses named;
    struct dial_addresses own;
    if (dial_resolve(name, &named) != 0 || dial_resolve(bound, &own) != 0) return false;
    for (uint32_t i = 0; i < named.count; i++)
        if (is_wildcard(bound) ? is_own_address(&named.items[i])
                               : dial_same_host(&named.items[i], &own.items[0]))
            return true;
    return false;
}

/* [::] includes IPv4, and can be bound where IPv6 is turned off. */
static const char *loopback_of(const struct dial_host *wildcard)
{
    bool six = strchr(wildcard->name, ':') != NULL &&
               resolves_to(&(struct dial_host){.name = "::1"}, wildcard);
    return six && (!is_proxied("::1") || is_proxied("127.0.0.1")) ? "::1" : "127.0.0.1";
}

/* With TLS the advertised name comes first, because the certificate may lack the address. */
static const char *set_urls(struct web_call *call,
                            const struct built_in *found,
                            struct web_registry *registry)
{
    struct dial_host bound;
    char address[DIAL_TEXT_BYTES];
    char name[DIAL_TEXT_BYTES];
    const char *authority = strstr(found->listener.url, "//");
    if (authority == NULL || !dial_host_parse(authority + 2, &bound))
        return "the schema registry is starting; try again";
    struct dial_host host = bound;
    if (is_wildcard(&bound))
        (void)snprintf(host.name, sizeof(host.name), "%s", loopback_of(&bound));
    dial_host_text(&host, address);
    if (!listener_uses_tls(found->listener.security.protocol)) {
        registry->urls = view_format(&call->arena, "http://%s", address);
        if (!is_proxied(host.name)) return NULL;
        return view_string(view_format(
            &call->arena,
            "requests to the schema registry would go through a proxy; add %s to the node's no_proxy",
            host.name));
    }
    struct dial_host named = found->advertised;
    named.port = bound.port;
    dial_host_text(&named, name);
    registry->urls = strcmp(name, address) != 0 && resolves_to(&found->advertised, &bound)
                         ? view_format(&call->arena, "https://%s,https://%s", name, address)
                         : view_format(&call->arena, "https://%s", address);
    return NULL;
}

static const char *set_trust(struct web_call *call, const char *listener, struct tls_settings *out)
{
    struct tls_error error = {0};
    if (web_trust(call, listener, out, &error)) return NULL;
    return view_string(view_copy(&call->arena, view_of_string(error.text)));
}

/* Under the lock, because the first initialization of libcurl is not thread-safe before 7.84. */
static const char *load_curl(struct web_call *call, struct endpoint *endpoint)
{
    pthread_mutex_lock(&call->web->lock);
    const char *problem = endpoint_load(endpoint, &call->arena);
    pthread_mutex_unlock(&call->web->lock);
    if (problem == NULL) return NULL;
    return view_string(
        view_format(&call->arena, "a schema registry needs the package libcurl4: %s", problem));
}

static const char *open_built_in(struct web_call *call,
                                 const struct built_in *found,
                                 struct web_registry *registry)
{
    const struct node_listener *security = &found->listener.security;
    const char *problem = set_urls(call, found, registry);
    if (problem == NULL) problem = check_identity(call, found);
    if (problem == NULL && listener_uses_tls(security->protocol))
        problem = set_trust(call, security->name, &registry->trust);
    if (problem == NULL) problem = load_curl(call, &(struct endpoint){0});
    if (problem != NULL || !has_sasl(security))
        return call->arena.failed ? "out of memory" : problem;
    if (call->login.mechanism == SASL_OAUTHBEARER)
        registry->token = call->login.password;
    else
        registry->login = view_format(&call->arena, "%.*s:%.*s", VIEW_ARG(call->login.username),
                                      VIEW_ARG(call->login.password));
    return call->arena.failed ? "out of memory" : problem;
}

struct web_registry web_registry_find(struct web_call *call)
{
    struct web_registry registry = {WEB_REGISTRY_EXTERNAL, .settings = call->web->settings};
    struct built_in found = {0};
    if (settings_value(registry.settings, WEB_REGISTRY_PREFIX "url").size > 0) return registry;
    if (!console_on_shard(call->http, 0, fill, &found))
        registry.refusal = "the node is not responding";
    else if (found.enabled)
        registry.refusal = open_built_in(call, &found, &registry);
    registry.kind = found.enabled ? WEB_REGISTRY_BUILT_IN : WEB_REGISTRY_NONE;
    if (registry.refusal != NULL) registry.kind = WEB_REGISTRY_REFUSED;
    return registry;
}

const char *web_registry_property(void *context, const char *name)
{
    static const char *const settings[] = {
        "dohle.console.schema.registry.url",
        "dohle.console.schema.registry.basic.auth.user.info",
        "dohle.console.schema.registry.bearer.auth.token",
        "dohle.console.schema.registry.ssl.ca.location",
        "dohle.console.schema.registry.ssl.certificate.location",
        "dohle.console.schema.registry.ssl.key.location",
    };
    const struct web_registry *registry = context;
    if (registry->kind == WEB_REGISTRY_EXTERNAL) {
        for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
            if (strcmp(name, settings[i] + strlen(WEB_REGISTRY_PREFIX)) == 0)
                return view_string(settings_value(registry->settings, settings[i]));
        return NULL;
    }
    assert(registry->kind == WEB_REGISTRY_BUILT_IN);
    if (strcmp(name, "url") == 0) return view_string(registry->urls);
    if (strcmp(name, "basic.auth.user.info") == 0) return view_string(registry->login);
    if (strcmp(name, "bearer.auth.token") == 0) return view_string(registry->token);
    for (enum tls_setting i = 0; i < TLS_RELOADABLE_COUNT; i++)
        if (strcmp(name, tls_setting_name(i)) == 0) return view_string(registry->trust.values[i]);
    return NULL;
}

/* ---- requests -------------------------------------------------------------------------------- */

static struct view property(struct web_registry *registry, const char *name)
{
    return view_of_string(web_registry_property(registry, name));
}

static bool read_pem(struct web_call *call, struct view path, struct view *out)
{
    int result =
        path.size == 0 ? 0 : file_read_text(view_string(path), PEM_BYTES, &call->arena, out);
    return result == 0 || console_fail(call->http, 500, "could not read \"%s\": %s",
                                       view_string(path), file_error(result));
}

static bool open_tls(struct web_call *call, struct web_registry *registry, struct endpoint *out)
{
    struct tls_error error = {0};
    if (registry->kind == WEB_REGISTRY_BUILT_IN)
        return endpoint_set_stores(out, &registry->trust, &call->arena, &error) ||
               console_fail(call->http, 500, "%s", error.text);
    if (!read_pem(call, property(registry, "ssl.ca.location"), &out->ca) ||
        !read_pem(call, property(registry, "ssl.certificate.location"), &out->chain) ||
        !read_pem(call, property(registry, "ssl.key.location"), &out->key))
        return false;
    if (out->key.size == 0) out->key = out->chain;
    return true;
}

static bool open_endpoint(struct web_call *call,
                          struct web_registry *registry,
                          struct endpoint *out)
{
    struct view login = property(registry, "basic.auth.user.info");
    struct view token = property(registry, "bearer.auth.token");
    struct view urls = config_trim(property(registry, "url"));
    *out = (struct endpoint){.path = VIEW_NULL,
                             .ca = VIEW_NULL,
                             .connect_timeout_ms = TIMEOUT_MS,
                             .timeout_ms = TIMEOUT_MS,
                             .https = view_is_ignoring_case(view_until(&urls, ':'), "https")};
    if (login.size > 0) token = view_base64(&call->arena, login);
    if (token.size > 0)
        out->authorization = view_format(&call->arena, "Authorization: %s %.*s",
                                         login.size > 0 ? "Basic" : "Bearer", VIEW_ARG(token));
    const char *problem = load_curl(call, out);
    if (problem != NULL) return console_fail(call->http, 500, "%s", problem);
    return !out->https || open_tls(call, registry, out);
}

/* Tries each URL until one responds. Returns NULL or what is wrong. */
static const char *send_request(struct arena *arena,
                                struct endpoint *endpoint,
                                const char *urls,
                                const char *path,
                                struct view *body)
{
    const char *problem = "it has no URL";
    for (const char *at = urls + strspn(urls, ", "); *at != '\0'; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", ");
        size_t kept = size;
        while (kept > 0 && at[kept - 1] == '/')
            kept--;
        endpoint->url = view_format(arena, "%.*s%s", (int)kept, at, path);
        if (arena->failed) break;
        problem = endpoint_read(endpoint, arena, body);
        if (problem == NULL || *endpoint->status / 100 == 4) break;
        at += size;
    }
    return arena->failed ? "out of memory" : problem;
}

struct json_object *web_registry_get(struct web_call *call,
                                     struct web_registry *registry,
                                     const char *path)
{
    return web_registry_send(call, registry, NULL, path, VIEW_EMPTY);
}

struct json_object *web_registry_send(struct web_call *call,
                                      struct web_registry *registry,
                                      const char *method,
                                      const char *path,
                                      struct view json)
{
    struct endpoint endpoint;
    struct view body = VIEW_EMPTY;
    long status = 0;
    if (!open_endpoint(call, registry, &endpoint)) return NULL;
    endpoint.status = &status;
    endpoint.method = method;
    endpoint.form = json;
    const char *problem =
        send_request(&call->arena, &endpoint, web_registry_property(registry, "url"), path, &body);
    if (problem == NULL && !web_json_fits(call, body)) problem = "the response is too complex";
    bool parsable = body.size > 0 && (problem == NULL || body.size <= UINT16_MAX);
    struct json_object *response = parsable ? json_tokener_parse(view_string(body)) : NULL;
    if (problem == NULL && response != NULL) return response;
    struct view message = web_text(response, "message");
    if (message.size > 0) problem = view_string(message);
    bool unverified = registry->kind == WEB_REGISTRY_BUILT_IN && endpoint.https && status == 0;
    /* Never 401, which would end the session. */
    console_fail(
        call->http, status == 403 || status == 404 || status == 409 ? (int)status : 502,
        "%s: %.500s%s", status == 403 ? "Not authorized" : "Schema registry",
        problem != NULL ? problem : "the response is not JSON; check the URL",
        unverified
            ? "; the node must trust its own certificate, for an address or advertised name that dohle.registry.listener listens on"
            : "");
    json_object_put(response);
    return NULL;
}
