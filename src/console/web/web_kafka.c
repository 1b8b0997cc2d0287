/* web_kafka.c - sends a browser's request to a broker, on a new connection of that user. */
#include <errno.h>
#include <netdb.h>

#include "broker/api.h"
#include "broker/audit/audit_line.h"
#include "console/web/web_trust.h"
#include "core/config.h"
#include "gen/api_versions_response.h"
#include "sys/clock.h"
#include "text/json.h"

#define CONNECT_TIMEOUT_MS 3000
#define REQUEST_TIMEOUT_MS 15000
#define DETOUR_MS          60000

/* What the pages use. In particular no inter-broker, SASL or token API. */
static const char allowed[] =
    "Metadata,DescribeCluster,DescribeQuorum,DescribeLogDirs,DescribeConfigs,"
    "IncrementalAlterConfigs,CreateTopics,DeleteTopics,ListOffsets,Produce,FindCoordinator,"
    "ListGroups,DescribeGroups,ConsumerGroupDescribe,ShareGroupDescribe,StreamsGroupDescribe,"
    "OffsetFetch,DescribeShareGroupOffsets,DeleteGroups,ListTransactions,DescribeTransactions,"
    "DescribeAcls,CreateAcls,DeleteAcls,DeleteRecords,OffsetCommit,OffsetDelete,"
    "AlterShareGroupOffsets,DeleteShareGroupOffsets,DescribeClientQuotas,AlterClientQuotas,"
    "ListPartitionReassignments,InitProducerId";

static bool open_tls(struct web_call *call)
{
    struct web *web = call->web;
    struct tls_settings settings;
    struct tls_error error = {0};
    if (!web_trust(call, call->route.listener, &settings, &error))
        return console_fail(call->http, 500, "%s", error.text);
    pthread_mutex_lock(&web->lock);
    /* A truststore that cannot be loaded leaves the previous one in use. */
    bool is_current = web->tls != NULL && tls_context_is_current(web->tls, &settings);
    struct tls_context *next = is_current ? NULL : tls_context_new(&settings, &error);
    if (next != NULL) {
        tls_context_release(web->tls);
        web->tls = next;
    }
    if (web->tls != NULL) call->security.tls = tls_context_hold(web->tls);
    pthread_mutex_unlock(&web->lock);
    return call->security.tls != NULL || console_fail(call->http, 500, "%s", error.text);
}

/* Status 401 ends the session. One broker's refusal of a token is no reason for that, because its
 * clock may be wrong, or it may lack the keys. The page repeats the call, with another broker. */
int web_refusal_status(struct web_call *call)
{
    if (call->login.mechanism != SASL_OAUTHBEARER) return 401;
    if (call->route.any_broker && !call->has_written) {
        call->web->refusing_broker_id = call->route.broker_id;
        call->web->detour_end_ms = clock_now_ms() + DETOUR_MS;
        call->http->repeatable = true;
    }
    return 502;
}

static bool check(struct web_call *call, struct dial *dial, enum dial_result result)
{
    if (result == DIAL_OK) return true;
    dial->failure = result;
    if (result == DIAL_TLS_FAILED && dial->tls_problem == TLS_PROBLEM_CLIENT_CERTIFICATE)
        return console_fail(
            call->http, 403,
            "listener %s requires a client certificate, which the console cannot present for you; set dohle.console.listener.name to a SASL listener",
            call->route.listener);
    int status = result == DIAL_SASL_FAILED ? web_refusal_status(call) : 502;
    return console_fail(call->http, status, "broker %d %s%s", call->route.broker_id,
                        dial_result_text(dial, result),
                        result == DIAL_SASL_FAILED && status != 401
                            ? "; that broker's log has the reason, such as a wrong clock"
                            : "");
}

bool web_secure(struct web_call *call)
{
    if (call->route.sasl) call->security.login = &call->login;
    return !call->route.tls || call->security.tls != NULL || open_tls(call);
}

bool web_connect(struct web_call *call)
{
    struct dial *dial = &call->dial;
    struct api_versions_response versions;
    console_watch(call->http, -1);
    dial_close(dial);
    *dial = (struct dial){.fd = -1, .mem = dial->mem, .security = &call->security};
    if (!web_secure(call)) return false;
    const char *error = dial_open_host(dial, &call->route.address, CONNECT_TIMEOUT_MS);
    if (error != NULL)
        return console_fail(call->http, 502, "could not connect to broker %d: %s",
                            call->route.broker_id, error);
    console_watch(call->http, dial->fd);
    dial->timeout_ms = REQUEST_TIMEOUT_MS;
    memcpy(dial->host, call->route.name, sizeof(dial->host));
    return check(call, dial, dial_versions(dial, &call->arena, &versions)) &&
           check(call, dial, dial_authenticate(dial));
}

void *web_exchange(struct web_call *call,
                   const struct wire_message *message,
                   int16_t version,
                   const void *request)
{
    struct dial_question question = {wire_api(message->api_key), request, version};
    void *response = arena_get(&call->arena, question.api->response->size_bytes);
    if (response == NULL) console_fail(call->http, 500, "out of memory");
    if (response == NULL || !web_connect(call)) return NULL;
    call->has_written |=
        call->route.apis[message->api_key].audit != NULL || message->api_key == API_PRODUCE;
    /* A request that is valid in its own version need not be encodable in an older one. */
    bool offered =
        version <= call->dial.apis[message->api_key].max && version <= question.api->stable_max;
    enum dial_result result =
        offered ? dial_ask(&call->dial, &question, &call->arena, response) : DIAL_LACKING;
    return check(call, &call->dial, result) ? response : NULL;
}

void *web_read_request(struct web_call *call, const struct wire_message *message, int16_t version)
{
    struct view text = web_text(call->input, "request");
    if (!web_json_fits(call, text)) return NULL;
    struct json_fault fault = {.path = "request", .text = "must be a string of JSON"};
    void *request = text.null ? NULL : json_read(text, message, version, &call->arena, &fault);
    if (request == NULL) console_fail(call->http, 400, "%s %s", fault.path, fault.text);
    return request != NULL && web_route(call, web_number(call->input, "broker")) ? request : NULL;
}

void web_audit(const struct web_call *call, const char *request)
{
    struct audit_line line = {0};
    struct principal user = {.type = PRINCIPAL_USER,
                             .name = call->route.sasl ? call->login.username : PRINCIPAL_ANONYMOUS,
                             .token_authenticated = call->login.delegation_token};
    (void)snprintf(user.host, sizeof(user.host), "%.*s", (int)sizeof(user.host) - 1,
                   call->http->peer);
    audit_line_origin(&line, &user);
    say(call->web->settings->say, SAY_INFO, SAY_IN_AUDIT, "%s console-request=%s broker=%d",
        line.text, request, call->route.broker_id);
}

bool web_kafka(struct web_call *call)
{
    struct view name = web_text(call->input, "api");
    int32_t version = web_number(call->input, "version");
    uint32_t count;
    const struct wire_api *api = wire_apis(&count), *end = api + count;
    while (api < end && !view_is(name, api->name))
        api++;
    if (api == end || !config_list_has(view_of_string(allowed), name) ||
        version < api->served_min || version > api->stable_max)
        return console_fail(call->http, 400, "the console does not send this API or version");
    void *request = web_read_request(call, api->request, (int16_t)version);
    if (request == NULL) return false;
    if (call->route.apis[api->key].audit != NULL) web_audit(call, api->name);
    void *response = web_exchange(call, api->request, (int16_t)version, request);
    if (response == NULL) return false;
    struct frame_kind kind = frame_kind_of(api->response, (int16_t)version);
    struct view frame = frame_encode(&kind, &(struct frame_header){0}, response, &call->arena);
    return (!frame.null && json_frame(call->out, &kind, frame)) ||
           console_fail(call->http, 500, "the response is too large");
}
