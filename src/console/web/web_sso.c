/* web_sso.c - single sign-on: the settings, and the two calls around the visit to the provider. */
#include "console/web/web_call.h"
#include "core/config.h"
#include "http/address.h"
#include "net/listener.h"
#include "text/json_writer.h"
#include "text/view_text.h"

#define CLIENT_ID     "dohle.console.oidc.client.id"
#define CLIENT_SECRET "dohle.console.oidc.client.secret"
#define REDIRECT_URL  "dohle.console.oidc.redirect.url"
#define PARAMETERS    "dohle.console.oidc.authorization.parameters"
#define SCOPE         "dohle.console.oidc.scope"

/* ---- settings -------------------------------------------------------------------------------- */

/* Without TLS, the console serves only this machine. */
static bool is_console_url(struct view url)
{
    char host[64];
    struct view path = web_path_of(url);
    bool tls = view_skip(&url, "https://");
    if (!tls && !view_skip(&url, "http://")) return false;
    struct view authority = view_until(&url, '/');
    if (!web_is_base_path(path) || path.data[path.size - 1] != '/' ||
        !view_in_range(authority, '-', 'z') || view_contains(authority, "@") ||
        view_contains(authority, "?"))
        return false;
    char end = view_skip(&authority, "[") ? ']' : ':';
    struct view name = view_until(&authority, end);
    (void)snprintf(host, sizeof(host), "%.*s", VIEW_ARG(name));
    return tls || strcmp(host, "localhost") == 0 || http_is_loopback(host);
}

static bool has_oauth_listener(struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        bool sasl = listener->protocol == LISTENER_SASL_PLAINTEXT ||
                    listener->protocol == LISTENER_SASL_SSL;
        struct view mechanisms = web_setting(settings, listener->name, "sasl.enabled.mechanisms");
        if (sasl && !listener->controller && config_list_has(mechanisms, VIEW("OAUTHBEARER")))
            return true;
    }
    return false;
}

static bool refuse_setting(struct settings *settings, const char *name, const char *reason)
{
    settings_fault(settings, name, "%s", reason);
    return false;
}

bool web_sso_configure(struct web *web)
{
    struct settings *settings = web->settings;
    struct oidc_client *client = &web->sso;
    *client = (struct oidc_client){.id = settings_value(settings, CLIENT_ID),
                                   .secret = settings_value(settings, CLIENT_SECRET),
                                   .scope = settings_value(settings, SCOPE),
                                   .parameters = settings_value(settings, PARAMETERS),
                                   .redirect_url = settings_value(settings, REDIRECT_URL)};
    if (client->id.size == 0)
        return (client->secret.size == 0 && client->redirect_url.size == 0 &&
                client->parameters.size == 0 && settings_given(settings, VIEW(SCOPE)).null) ||
               refuse_setting(settings, CLIENT_ID,
                              "the other dohle.console.oidc.* settings need it");
    if (!is_console_url(client->redirect_url))
        return refuse_setting(
            settings, REDIRECT_URL,
            "must be https://HOST:PORT/ or http://localhost:PORT/, with the final slash, also after a path");
    const char *problem = oidc_check_parameters(client->parameters);
    if (problem != NULL) return refuse_setting(settings, PARAMETERS, problem);
    if (!oidc_has_scope(client, "openid"))
        return refuse_setting(settings, SCOPE, "must include openid");
    if (!settings->controller_only && !has_oauth_listener(settings))
        return refuse_setting(
            settings, CLIENT_ID,
            "needs a broker listener on this node with OAUTHBEARER in sasl.enabled.mechanisms");
    return true;
}

/* ---- calls ----------------------------------------------------------------------------------- */

static bool find_client(struct web_call *call, struct oidc_client *out)
{
    *out = call->web->sso;
    out->profile = call->route.profile;
    if (out->id.size == 0)
        return console_fail(call->http, 400, "single sign-on is off; set " CLIENT_ID);
    const char *problem = oidc_check_listener(out->profile);
    return problem == NULL || console_fail(call->http, 500, "%s", problem);
}

/* A browser leaves the default port out of its origin. */
static bool is_origin_of(const char *origin, struct view url)
{
    if (url.size < strlen(origin) ||
        !view_is_ignoring_case(view_of(url.data, (uint32_t)strlen(origin)), origin))
        return false;
    struct view rest = view_of(url.data + strlen(origin), url.size - (uint32_t)strlen(origin));
    return view_skip(&rest, "/") || view_skip(&rest, view_skip(&url, "https:") ? ":443/" : ":80/");
}

/* After true, the call counts as waiting for the provider until end_request(). */
static bool begin_request(struct web_call *call, struct oidc_client *client)
{
    if (!find_client(call, client)) return false;
    if (!is_origin_of(call->http->origin, client->redirect_url))
        return console_fail(call->http, 403,
                            "for single sign-on, open the console at %.*s (" REDIRECT_URL ")",
                            VIEW_ARG(client->redirect_url));
    if (++call->web->sso_login_count <= WEB_PROVIDER_CALLS_MAX) return true;
    call->web->sso_login_count--;
    return console_fail(call->http, 429, "too many logins at once; try again");
}

static bool end_request(struct web_call *call, struct oidc_result result)
{
    call->web->sso_login_count--;
    if (result.error == NULL) return true;
    say(call->web->settings->say, SAY_WARN, SAY_IN_CONSOLE, "console login from %s failed: %s",
        call->http->peer, result.error);
    return console_fail(call->http, result.outcome == REFRESH_REFUSED ? 403 : 502, "%s",
                        result.error);
}

bool web_sso_begin(struct web_call *call)
{
    struct oidc_client client;
    struct view url, ticket;
    if (!begin_request(call, &client) ||
        !end_request(call, oidc_begin(&client, &call->arena, &url, &ticket)))
        return false;
    JSON_ELEMENT(&(struct json_writer){.out = call->out}, JSON_STRING("url", url),
                 JSON_STRING("ticket", ticket));
    return true;
}

bool web_sso_finish(struct web_call *call)
{
    struct oidc_client client;
    struct oidc_tokens tokens = {0};
    struct oidc_callback callback = {web_text(call->input, "ticket"),
                                     web_text(call->input, "state"), web_text(call->input, "code"),
                                     web_text(call->input, "iss")};
    /* The code is not redeemed then, so a node with another clock may still finish the login. */
    call->http->repeatable = oidc_ticket_has_expired(callback.ticket);
    return begin_request(call, &client) &&
           end_request(call, oidc_finish(&client, &callback, &call->arena, &tokens)) &&
           web_session_open(call, &tokens);
}
