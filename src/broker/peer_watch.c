/* peer_watch.c - see peer_watch.h. */
#include "broker/peer_watch.h"

#include "broker/broker.h"
#include "gen/api_versions_request.h"
#include "gen/metadata_request.h"
#include "gen/tags/probe.h"

/* An unreachable peer is noticed after three timeouts, which must precede the end of a session and
 * the shrinking of an ISR. */
#define TIMEOUTS_PER_SESSION 5
#define TIMEOUT_MIN_MS       100
#define TIMEOUT_MAX_MS       2000
#define RESPONSE_INTERVALS   4
#define CHECKS_PER_INTERVAL  4
#define IMMEDIATE_RETRIES    3U /* An exiting process may still accept a connection. */
#define BACKOFF_MAX_MS       10

void peer_watch_init(struct peer_watch *watch, struct node *node, bool gathers_evidence)
{
    int64_t session_ms = broker_setting_number(node, "broker.session.timeout.ms");
    int64_t lag_ms = broker_setting_number(node, "replica.lag.time.max.ms");
    int64_t timeout_ms = MIN(session_ms, lag_ms) / TIMEOUTS_PER_SESSION;
    timeout_ms = MAX(timeout_ms, TIMEOUT_MIN_MS);
    *watch = (struct peer_watch){.node = node,
                                 .link.interval_ms = liveness_interval_ms(session_ms),
                                 .gathers_evidence = gathers_evidence,
                                 .timeout_ms = (int32_t)MIN(timeout_ms, TIMEOUT_MAX_MS)};
}

void peer_watch_close(struct peer_watch *watch)
{
    watch->client = net_client_close(watch->client);
    watch->link.state = LINK_NEW;
}

static void note(struct peer_watch *watch, enum link_event event)
{
    if (watch->gathers_evidence)
        liveness_link_event(&watch->link, event, io_now_ms(watch->node->io));
}

static void on_peer_event(void *context, enum net_peer_event event)
{
    struct peer_watch *watch = context;
    switch (event) {
    case NET_PEER_ACCEPTED: note(watch, LINK_EVENT_ACCEPTED); break;
    case NET_PEER_ENDED:
        note(watch, LINK_EVENT_ENDED);
        watch->due_ms = MIN(watch->due_ms, watch->sent_ms + watch->timeout_ms);
        break;
    case NET_PEER_FINISHED: watch->finished_ms = io_now_ms(watch->node->io); break;
    case NET_PEER_REFUSED: note(watch, LINK_EVENT_REFUSED); break;
    case NET_PEER_CLOSED:
        if (watch->gathers_evidence) watch->due_ms = 0;
        break;
    }
    process_wake_metadata(watch->node->process);
}

static void on_done(struct net_call *call, struct net_response *response)
{
    struct peer_watch *watch = container_of(call, struct peer_watch, call);
    const struct liveness_link *link = &watch->link;
    if (response->status == NET_CALL_OK) note(watch, LINK_EVENT_RESPONSE);
    if (link->state == LINK_STANDING || watch->sent_ms < link->pending_until_ms)
        watch->due_ms = MIN(watch->due_ms, watch->sent_ms + link->interval_ms);
    if (link->state == LINK_DOUBTED && response->status != NET_CALL_NO_MEMORY &&
        net_client_status(watch->client).failures <= IMMEDIATE_RETRIES)
        watch->due_ms = 0;
    if (watch->done != NULL) watch->done(watch, response);
    process_wake_metadata(watch->node->process);
}

static const void *build(struct net_call *call, int16_t version, struct arena *scratch)
{
    if (call->api_key == API_METADATA) return arena_get(scratch, sizeof(struct metadata_request));
    struct api_versions_request *request = arena_get(scratch, sizeof(*request));
    if (request == NULL) return NULL;
    wire_defaults(&wire_api_versions_request, request);
    request->client_software_name = VIEW("dohle");
    request->client_software_version = VIEW("1");
    request->tags = PROBE;
    return request;
}

bool peer_watch_is_due(const struct peer_watch *watch)
{
    return !net_call_pending(&watch->call) && io_now_ms(watch->node->io) >= watch->due_ms;
}

static int32_t call_timeout_ms(const struct peer_watch *watch)
{
    if (!watch->before.connected) return 3 * watch->timeout_ms; /* Outlasts the attempt. */
    if (!watch->gathers_evidence) return watch->timeout_ms;
    return (int32_t)MIN(watch->timeout_ms, RESPONSE_INTERVALS * watch->link.interval_ms);
}

void peer_watch_send(struct peer_watch *watch,
                     const struct net_endpoint *to,
                     enum peer_request request)
{
    assert(peer_watch_is_due(watch));
    watch->sent_ms = io_now_ms(watch->node->io);
    watch->due_ms = watch->sent_ms + watch->timeout_ms;
    if (to == NULL) {
        peer_watch_close(watch);
        return;
    }
    struct net_client_options options = {
        .endpoint = *to,
        .client_id = "dohle-coordinator", /* Exempt from connection limits. */
        .connect_timeout_ms = watch->timeout_ms,
        .connect_timeout_max_ms = 2 * watch->timeout_ms,
        .backoff_ms = 1,
        .backoff_max_ms = BACKOFF_MAX_MS,
        .quiet = true,
        .counts_retransmits = watch->gathers_evidence,
    };
    if (watch->client == NULL && net_client_open(watch->node->shard, &options, &watch->client) != 0)
        return;
    net_client_retarget(watch->client, to);
    net_client_watch(watch->client, on_peer_event, watch);
    watch->before = net_client_status(watch->client);
    bool metadata = request == PEER_METADATA;
    watch->call =
        (struct net_call){.api_key = metadata ? API_METADATA : wire_api_versions_request.api_key,
                          .version_min = 3,
                          .version_max = metadata ? 4 : 3,
                          .timeout_ms = call_timeout_ms(watch),
                          .build = build,
                          .done = on_done};
    int result = net_client_send(watch->client, &watch->call);
    assert(result == 0); /* It is the client's only call. */
}

/* The first check waits, because a crashed process's kernel would reset the old socket. That must
 * not happen before a new connection has had its chance of a refusal. */
int64_t peer_watch_turn(struct peer_watch *watch)
{
    int64_t next_ms = net_call_pending(&watch->call) ? INT64_MAX : watch->due_ms;
    if (watch->link.state != LINK_DOUBTED) return next_ms;
    int64_t now_ms = io_now_ms(watch->node->io);
    int64_t step_ms = watch->link.interval_ms / CHECKS_PER_INTERVAL + 1;
    if (now_ms >= watch->link.state_ms + step_ms)
        liveness_link_check(&watch->link, net_client_retransmits(watch->client), now_ms);
    return MIN(next_ms, now_ms + step_ms);
}
