/* client_connect.c - an outbound connection from the DNS lookup to authentication, and its failure.
 */
#include "net/client/client_private.h"

#include <stdarg.h>
#include <stdio.h>

#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/errors.h"
#include "io/abandon.h"
#include "io/retransmits.h"

#define CLIENT_LOG_INTERVAL_MS 30000
#define PEER_START_MS          10000

/* ---- failure --------------------------------------------------------------------------------- */

void client_set_error(struct net_client *client, const char *format, ...)
{
    char host[IO_HOST_BYTES], reason[CLIENT_ERROR_BYTES - IO_HOST_BYTES - 16];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    (void)say_bytes(client->options.endpoint.host, host, sizeof(host));
    (void)snprintf(client->error, sizeof(client->error),
                   strchr(host, ':') != NULL ? "[%s]:%u: %s" : "%s:%u: %s", host,
                   client->options.endpoint.port, reason);
    client->status.last_error_ms = io_now_ms(client->shard->io);
}

void client_drop(struct net_client *client)
{
    io_connector_cancel(&client->connector);
    if (client->transport.stream != NULL) {
        client_keep_ended(client);
        client_notify(client, NET_PEER_ENDED);
    }
    transport_close(client->shard->io, &client->transport);
    client->state = CLIENT_DISCONNECTED;
    client->in = buf_release(client->in);
    client->out = buf_release(client->out);
    client->length_at = 0;
    if (client->first != NULL) client->first->client = NULL;
    client->first = NULL;
    client_fail_calls(&client->in_flight, NET_CALL_DISCONNECTED);
    assert(client->in_flight_count == 0);
    const struct net_authenticator *hooks = client->shard->authenticator;
    if (client->session != NULL) hooks->end(hooks->context, client->session);
    client->session = NULL;
}

/* Doubles with each failure; 20% of jitter either way. */
static int64_t backoff_ms(struct net_client *client)
{
    int64_t delay_ms = (int64_t)client->options.backoff_ms << MIN(client->status.failures, 20u);
    delay_ms = MIN(delay_ms, client->options.backoff_max_ms);
    int64_t percent = 80 + (int64_t)(io_random(client->shard->io, IO_RANDOM_JITTER) % 41);
    return MAX(1, delay_ms * percent / 100);
}

void client_abort(struct net_client *client, enum net_call_status status, const char *reason)
{
    int64_t now_ms = io_now_ms(client->shard->io);
    if (client->state == CLIENT_REJECTED)
        status = NET_CALL_AUTHENTICATION_FAILED;
    else if (reason != NULL)
        client_set_error(client, "%s", reason);
    /* The callers repeat their requests. An old copy that arrived after the end of an outage would
     * undo what they have changed since. */
    if (client->state == CLIENT_READY && client->transport.stream != NULL)
        io_stream_abandon(client->shard->io, client->transport.stream);
    client_fail_calls(&client->in_flight, status);
    client_fail_calls(&client->queued, status);
    client->setup_failures += client->state != CLIENT_READY;
    client_address_failed(client);
    client_drop(client);
    client->retry_ms = now_ms + backoff_ms(client);
    client->status.failures++;
    bool due = now_ms >= client->next_log_ms && !client->options.quiet;
    /* Nodes that start together open their ports one after another. */
    bool early = client->next_log_ms == 0 && client->status.received_bytes == 0 &&
                 client->status.last_failure == NET_FAILURE_REFUSED;
    enum say_level level = early ? SAY_INFO : SAY_WARN;
    say(client->shard->say, due ? level : SAY_DEBUG, SAY_IN_NET,
        "%s: connection failed: %s (attempt %u)", client->id, client->error,
        client->status.failures);
    if (!due) return;
    client->next_log_ms = now_ms + (early ? PEER_START_MS : CLIENT_LOG_INTERVAL_MS);
    client->failure_logged = true;
}

/* ---- authentication -------------------------------------------------------------------------- */

void net_client_set_authenticator(struct shard *shard, const struct net_authenticator *hooks)
{
    *shard->authenticator = *hooks;
}

void net_client_authenticated(struct net_client *client,
                              const char *error,
                              int64_t reauthenticate_after_ms)
{
    assert(client->state == CLIENT_AUTHENTICATING);
    int64_t now_ms = io_now_ms(client->shard->io);
    bool expires = reauthenticate_after_ms > 0 && reauthenticate_after_ms < INT64_MAX - now_ms;
    client->reauthenticate_ms = expires ? now_ms + reauthenticate_after_ms : INT64_MAX;
    client->state = error == NULL ? CLIENT_READY : CLIENT_REJECTED;
    if (error == NULL) {
        client->setup_failures = 0;
        client_address_worked(client);
        client_close_ended(client);
    } else {
        client_set_error(client, "%s", error);
    }
    client_wake(client);
}

static void authenticate(struct net_client *client)
{
    const struct net_authenticator *hooks = client->shard->authenticator;
    client->state = CLIENT_AUTHENTICATING;
    if (hooks->begin == NULL)
        net_client_authenticated(client, NULL, 0);
    else
        hooks->begin(hooks->context, client->shard, client, &client->session);
}

/* ---- version negotiation --------------------------------------------------------------------- */

int16_t net_client_version(const struct net_client *client,
                           int16_t api_key,
                           int16_t version_min,
                           int16_t version_max)
{
    const struct wire_api *api = wire_api(api_key);
    if (client->state < CLIENT_AUTHENTICATING || api == NULL || api_key >= NET_API_KEYS_MAX)
        return -1;
    struct client_versions peer = client->versions[api_key];
    int16_t version = MIN(version_max, peer.max);
    version = MIN(version, api->request->version_max);
    if (version < version_min || version < peer.min || version < api->request->version_min)
        return -1;
    return version;
}

void net_client_set_api_versions_tags(struct net_client *client, struct view tags)
{
    client->api_versions_tags = tags;
}

static const void *build_api_versions(struct net_call *call, int16_t version, struct arena *scratch)
{
    struct api_versions_request *request = arena_get(scratch, sizeof(*request));
    if (request == NULL) return NULL;
    wire_defaults(&wire_api_versions_request, request);
    request->client_software_name = VIEW("dohle");
    request->client_software_version = VIEW("1");
    request->tags = container_of(call, struct net_client, api_versions)->api_versions_tags;
    return request;
}

static void api_versions_done(struct net_call *call, struct net_response *result)
{
    struct net_client *client = container_of(call, struct net_client, api_versions);
    const struct api_versions_response *response = result->body;
    if (response->error_code != 0) {
        client_set_error(client, "ApiVersions failed with error code %d", response->error_code);
        client_abort(client, NET_CALL_DISCONNECTED, NULL);
        return;
    }
    for (uint32_t i = 0; i < NET_API_KEYS_MAX; i++)
        client->versions[i] = (struct client_versions){0, -1};
    for (int32_t i = 0; i < response->api_keys.count; i++) {
        const struct api_versions_response_api_version *api = &response->api_keys.items[i];
        if (api->api_key >= 0 && api->api_key < NET_API_KEYS_MAX)
            client->versions[api->api_key] =
                (struct client_versions){api->min_version, api->max_version};
    }
    authenticate(client);
}

/* Every release of Kafka with KRaft supports version 3. */
static void negotiate(struct net_client *client)
{
    client->state = CLIENT_NEGOTIATING;
    client->api_versions = (struct net_call){.api_key = wire_api_versions_request.api_key,
                                             .version_max = 3,
                                             .build = build_api_versions,
                                             .done = api_versions_done};
    net_client_send_first(client, &client->api_versions);
}

/* ---- connecting ------------------------------------------------------------------------------ */

static void tls_established(void *owner, const struct transport_handshake *result)
{
    struct net_client *client = owner;
    if (result->error == NULL) {
        negotiate(client);
        return;
    }
    client_set_error(client, "TLS handshake failed: %s", result->error);
    client_abort(client, result->rejected ? NET_CALL_AUTHENTICATION_FAILED : NET_CALL_DISCONNECTED,
                 NULL);
    client_wake(client);
}

static void secure(struct net_client *client)
{
    struct transport_tls_options options = {.host = client->host,
                                            .established = tls_established,
                                            .events = &client_stream_events,
                                            .owner = client};
    client->state = CLIENT_HANDSHAKING;
    if (!transport_find_tls(client->shard, client->options.endpoint.listener, &options.context))
        client_abort(client, NET_CALL_AUTHENTICATION_FAILED,
                     "this node has no security settings for the endpoint's listener");
    else if (options.context == NULL)
        negotiate(client);
    else if (!transport_start_tls(client->shard, &client->transport, &options))
        client_abort(client, NET_CALL_NO_MEMORY, "not enough memory for TLS");
}

void client_connect_event(struct net_client *client, struct io_stream *stream, int ready)
{
    assert(client->state == CLIENT_CONNECTING);
    if (io_connector_event(&client->connector, stream, ready) != 0) {
        client_address_step(client);
        return;
    }
    client->transport.stream = stream;
    client->status.connects++;
    if (client->options.counts_retransmits) io_stream_retransmit_evenly(client->shard->io, stream);
    client_notify(client, NET_PEER_ACCEPTED);
    secure(client);
}

static int64_t setup_deadline_ms(const struct net_client *client)
{
    int64_t timeout_ms = (int64_t)client->options.connect_timeout_ms
                         << MIN(client->setup_failures, 31u);
    return client->setup_start_ms + MIN(timeout_ms, client->options.connect_timeout_max_ms);
}

static bool in_setup(const struct net_client *client)
{
    return client->state != CLIENT_DISCONNECTED && client->state != CLIENT_READY;
}

static const char *timeout_reason(enum client_state state)
{
    switch (state) {
    case CLIENT_RESOLVING: return "the DNS lookup timed out";
    case CLIENT_HANDSHAKING: return "the TLS handshake timed out";
    case CLIENT_NEGOTIATING: return "connected, but ApiVersions timed out";
    case CLIENT_AUTHENTICATING: return "authentication timed out";
    default: return "timed out while connecting";
    }
}

void client_connect_step(struct net_client *client)
{
    int64_t now_ms = io_now_ms(client->shard->io);
    bool wanted = !list_empty(&client->queued) && now_ms >= client->retry_ms;
    if (wanted && client->state == CLIENT_READY && client->in_flight_count == 0)
        client_address_verify(client);
    if (wanted && client->state == CLIENT_DISCONNECTED) {
        client->setup_start_ms = now_ms;
        client_address_begin(client);
    } else if (wanted && client->state == CLIENT_READY && client->in_flight_count == 0 &&
               now_ms >= client->reauthenticate_ms) {
        client->setup_start_ms = now_ms;
        authenticate(client);
    }
    if (client->state == CLIENT_REJECTED)
        client_abort(client, NET_CALL_AUTHENTICATION_FAILED, NULL);
    if (in_setup(client) && now_ms >= setup_deadline_ms(client))
        client_abort(client, NET_CALL_DISCONNECTED, timeout_reason(client->state));
    if (client->state == CLIENT_RESOLVING || client->state == CLIENT_CONNECTING)
        client_address_step(client);
}

int64_t client_connect_next_ms(const struct net_client *client)
{
    int64_t now_ms = io_now_ms(client->shard->io);
    if (client->state == CLIENT_RESOLVING) return client->poll_ms;
    if (client->state == CLIENT_CONNECTING)
        return sooner_ms(sooner_ms(client->poll_ms, client->connector.next_ms),
                         setup_deadline_ms(client));
    if (in_setup(client)) return setup_deadline_ms(client);
    if (list_empty(&client->queued)) return INT64_MAX;
    if (client->retry_ms > now_ms) return client->retry_ms;
    return client->state == CLIENT_DISCONNECTED ? now_ms : INT64_MAX;
}
