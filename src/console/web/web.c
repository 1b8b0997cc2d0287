/* web.c - configuration and dispatch. See web.h. */
#include <ctype.h>
#include <stdlib.h>

#include "broker/node/listener_tls.h"
#include "console/web/web_call.h"
#include "console/web/web_schemas.h"
#include "core/config.h"
#include "core/metadata/image.h"
#include "net/listener.h"
#include "net/transport/transport.h"
#include "sys/clock.h"
#include "sys/memory.h"
#include "text/view_text.h"

#define ANONYMOUS_BODY_BYTES 8192u
#define PARSED_BYTES         (32u * 1024u * 1024u)

static const struct handler {
    const char *name;
    bool (*run)(struct web_call *call);
    bool anonymous;
} handlers[] = {
    {"status",          web_status,           true },
    {"login",           web_login,            true },
    {"sso-begin",       web_sso_begin,        true },
    {"sso-finish",      web_sso_finish,       true },
    {"logout",          web_logout,           true },
    {"kafka",           web_kafka,            false},
    {"task",            web_task,             false},
    {"permissions",     web_permissions,      false},
    {"batch",           web_batch,            false},
    {"copies",          web_copies,           false},
    {"topic-schemas",   web_schemas_of_topic, false},
    {"registry",        web_subjects,         false},
    {"traffic",         web_traffic,          false},
    {"group-timeline",  web_group_timeline,   false},
    {"broker-timeline", web_broker_timeline,  false},
    {"decode",          web_decode,           false},
};

struct view web_text(struct json_object *object, const char *name)
{
    struct json_object *value = json_object_object_get(object, name);
    if (!json_object_is_type(value, json_type_string)) return VIEW_NULL;
    return view_of(json_object_get_string(value), (uint32_t)json_object_get_string_len(value));
}

int32_t web_number(struct json_object *object, const char *name)
{
    struct json_object *value = json_object_object_get(object, name);
    return json_object_is_type(value, json_type_int) ? json_object_get_int(value) : -1;
}

int64_t web_integer(struct json_object *object, const char *name, int64_t otherwise)
{
    struct json_object *value = json_object_object_get(object, name);
    return json_object_is_type(value, json_type_int) ? json_object_get_int64(value) : otherwise;
}

bool web_flag(struct json_object *object, const char *name)
{
    return json_object_get_boolean(json_object_object_get(object, name));
}

bool web_json_fits(struct web_call *call, struct view text)
{
    uint64_t estimate_bytes = 0;
    for (uint32_t i = 0; i < text.size; i++) {
        if (text.data[i] == '{' || text.data[i] == '[') estimate_bytes += 800;
        if (text.data[i] == ',') estimate_bytes += 100;
    }
    return estimate_bytes <= PARSED_BYTES ||
           console_fail(call->http, 413, "the request has too many elements");
}

static bool dispatch(struct web_call *call)
{
    struct console_request *http = call->http;
    const struct handler *handler = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(handlers); i++)
        if (strcmp(http->path + strlen(CONSOLE_API), handlers[i].name) == 0) handler = &handlers[i];
    if (handler == NULL) return console_fail(http, 404, "no such call");
    if (handler->anonymous && http->body.size_bytes > ANONYMOUS_BODY_BYTES)
        return console_fail(http, 413, "the request is larger than 8 KiB");
    if (!web_route(call, WEB_ANY_BROKER)) return false;
    if (!handler->anonymous && call->route.sasl && !web_session_resume(call)) return false;
    /* The login decides which broker is best. */
    if (call->login.mechanism == SASL_OAUTHBEARER && clock_now_ms() < call->web->detour_end_ms &&
        !web_route(call, WEB_ANY_BROKER))
        return false;
    if (!handler->anonymous && !web_check_host_acls(call)) return false;
    if (!web_json_fits(call, out_so_far(&http->body))) return false;
    out_char(&http->body, '\0');
    call->input = http->body.failed ? NULL : json_tokener_parse(http->body.text);
    if (!json_object_is_type(call->input, json_type_object))
        return console_fail(http, 400, "the request body must be a JSON object");
    return handler->run(call);
}

static void post(void *context, struct console_request *request)
{
    struct web_call call = {.web = context, .http = request, .out = &request->response};
    call.dial = (struct dial){.fd = -1, .mem = &request->mem, .security = &call.security};
    arena_init(&call.arena, &request->mem, 0);
    (void)dispatch(&call);
    bool serving = call.route.stopping != NULL && !*call.route.stopping;
    if (request->status >= 502 && !serving && !call.has_written) request->repeatable = true;
    console_watch(request, -1);
    dial_close(&call.dial);
    tls_context_release(call.security.tls);
    serde_free(call.serde);
    json_object_put(call.input);
    arena_free(&call.arena);
}

struct view web_listener_setting(struct settings *settings, const char *listener, const char *name)
{
    char prefixed[NODE_NAME_BYTES + 96];
    (void)snprintf(prefixed, sizeof(prefixed), "listener.name.%s.%s", listener, name);
    for (char *c = prefixed; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    struct view value = settings_given(settings, view_of_string(prefixed));
    return value.null ? value : config_trim(value);
}

struct view web_setting(struct settings *settings, const char *listener, const char *name)
{
    struct view value = web_listener_setting(settings, listener, name);
    if (value.null) value = settings_given(settings, view_of_string(name));
    return value.null ? value : config_trim(value);
}

bool web_node_is_secured(struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (listener->protocol == LISTENER_PLAINTEXT) continue;
        if (listener->protocol != LISTENER_SSL) return true;
        struct view mode = web_setting(settings, listener->name, "ssl.client.auth");
        if (mode.size == strlen("required") &&
            strncasecmp((const char *)mode.data, "required", mode.size) == 0)
            return true;
    }
    return settings_value(settings, "authorizer.class.name").size > 0;
}

static bool configure_https(struct settings *settings, struct console_options *options)
{
    static const char setting[] = "dohle.console.https.pem.location";
    struct view path = settings_value(settings, setting);
    struct view wanted = settings_value(settings, "dohle.console.listener.name");
    int best = 0;
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (listener->controller || !listener_uses_tls(listener->protocol)) continue;
        int rank = view_is_ignoring_case(wanted, listener->name) ? 3 : 1 + !listener->inter_broker;
        if (rank > best) options->tls_listener = listener->name;
        best = MAX(best, rank);
    }
    if (path.size > 0) options->tls_listener = LISTENER_TLS_CONSOLE;
    if (path.size > 0 || best > 0) return true;
    if (settings->controller_only) {
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "dohle.console.https.listener has no effect on a node without the broker role, unless %s is set",
            setting);
        options->tls_address = NULL;
        return true;
    }
    settings_fault(settings, setting,
                   "dohle.console.https.listener needs a PEM file with a key and its certificate, "
                   "or a broker listener with TLS");
    return false;
}

bool web_configure(struct settings *settings, struct console_options *options)
{
    if (!settings_switch(settings, "dohle.console.enable")) return true;
    struct web *web = malloc(sizeof(*web));
    if (web == NULL) {
        say(settings->say, SAY_ERROR, SAY_IN_CONSOLE, "out of memory");
        return false;
    }
    *web = (struct web){.settings = settings, .lock = PTHREAD_MUTEX_INITIALIZER};
    memory_init(&web->mem, 0);
    options->app = (struct console_app){.get = web_file, .post = post, .context = web};
    if (!web_schemas_configure(web) || !web_sso_configure(web) ||
        !web_address_configure(web, &options->app))
        return false;
    web_listener_configure(web);
    struct view address = settings_value(settings, "dohle.console.https.listener");
    if (address.size == 0) return true;
    options->tls_address = (const char *)address.data;
    return configure_https(settings, options);
}

struct serde *web_first_serde(const struct web *web)
{
    return web != NULL ? web->serde : NULL;
}

void web_free(struct web *web)
{
    if (web == NULL) return;
    tls_context_release(web->tls);
    serde_free(web->serde);
    image_free(web->local_sessions);
    free(web);
}
