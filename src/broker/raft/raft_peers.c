/* raft_peers.c - outbound connections of the quorum: one for each channel and address in use. */
#include <stdio.h>

#include "broker/outbound.h"
#include "broker/raft/raft_inside.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/problems.h"
#include "gen/tags/formation_member.h"
#include "net/client/client.h"

#define PEERS_MAX                (4u * QUORUM_VOTERS_MAX)
#define RECONNECT_BACKOFF_MAX_MS 500
#define FORMATTED_AGAIN                                                                            \
    "; it may have been formatted again or restored from an older copy" SEE_QUORUM_DIVERGED

struct raft_peer {
    struct list link;
    struct raft *raft;
    uint32_t channel;
    struct net_client *client;
    struct net_call call;
    struct arena arena; /* Of the request. */
    int64_t done_ms;    /* Of the last call; -1: none has ended. */
    int64_t behind_ms;  /* Since when it has responded with a lower epoch; 0: it has not. */
    bool refused;       /* The last call failed for that reason. */
    char error[200];    /* Why it failed, or empty. */
    uint8_t member_tags[FORMATION_MEMBER_TAGS_BYTES];
};

static void add_bytes(struct raft_traffic *traffic, const struct raft_peer *peer)
{
    struct net_client_status status = net_client_status(peer->client);
    traffic->sent_bytes += status.sent_bytes;
    traffic->received_bytes += status.received_bytes;
}

struct raft_traffic raft_peers_traffic(const struct raft *raft)
{
    struct raft_traffic traffic = raft->metrics.traffic;
    list_foreach (link, &raft->peers)
        add_bytes(&traffic, container_of(link, struct raft_peer, link));
    return traffic;
}

static void peer_close(struct raft_peer *peer)
{
    add_bytes(&peer->raft->metrics.traffic, peer);
    list_remove(&peer->link);
    net_client_close(peer->client);
    arena_free(&peer->arena);
    mem_put(peer->raft->node->mem, peer, sizeof(*peer));
}

void raft_peers_close(struct raft *raft)
{
    list_foreach (link, &raft->peers)
        peer_close(container_of(link, struct raft_peer, link));
}

/* Other errors are part of every election. */
static bool needs_operator(int16_t error)
{
    return error == KAFKA_INCONSISTENT_CLUSTER_ID || error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ||
           error == KAFKA_INCONSISTENT_VOTER_SET || error == KAFKA_INVALID_VOTER_KEY ||
           error == KAFKA_INVALID_REQUEST || error == KAFKA_UNKNOWN_SERVER_ERROR ||
           error == KAFKA_UNKNOWN_TOPIC_ID;
}

static const char *likely_cause(const struct raft_peer *peer, int16_t error)
{
    if (error == KAFKA_UNKNOWN_TOPIC_ID)
        return "; this address is a broker listener, not a controller listener";
    if (error == KAFKA_INCONSISTENT_VOTER_SET)
        return ": it names a second leader of this epoch" FORMATTED_AGAIN;
    if (error == KAFKA_UNKNOWN_SERVER_ERROR && peer->channel == QUORUM_CHANNEL_FETCH)
        return "; check that its node.id differs from this node's and, with ACLs, that its super.users includes this node";
    return "";
}

/* In an election, a lower epoch passes quickly. */
static bool stays_behind(struct raft_peer *peer, int16_t error)
{
    const struct raft *raft = peer->raft;
    int64_t now_ms = io_now_ms(raft->node->io);
    bool behind = error == KAFKA_UNKNOWN_LEADER_EPOCH && peer->channel == QUORUM_CHANNEL_FETCH;
    if (!behind || now_ms - peer->done_ms > raft->config.fetch_timeout_ms) peer->behind_ms = 0;
    if (behind && peer->behind_ms == 0) peer->behind_ms = now_ms;
    return behind && now_ms - peer->behind_ms > 2 * raft->config.fetch_timeout_ms;
}

static void note_outcome(struct raft_peer *peer,
                         const struct net_response *response,
                         const struct quorum_update *update)
{
    struct node *node = peer->raft->node;
    int16_t error = update->error;
    bool rejected = needs_operator(error), behind = stays_behind(peer, error);
    const char *failure = response->status == NET_CALL_UNSUPPORTED_VERSION ? "" : response->error;
    if (error == KAFKA_UNKNOWN_LEADER_EPOCH && peer->channel == QUORUM_CHANNEL_FETCH)
        failure = "its epoch is lower than this node's (UNKNOWN_LEADER_EPOCH)";
    peer->done_ms = io_now_ms(node->io);
    peer->refused = response->status == NET_CALL_DISCONNECTED &&
                    net_client_status(peer->client).last_failure == NET_FAILURE_REFUSED;
    (void)snprintf(peer->error, sizeof(peer->error), "%s%s",
                   rejected ? kafka_error_name(error) : failure,
                   behind ? FORMATTED_AGAIN : likely_cause(peer, error));
    if ((!rejected && !behind && update->unreached == NULL) || !raft_may_warn(peer->raft)) return;
    struct net_endpoint to = net_client_status(peer->client).endpoint;
    if (update->unreached != NULL)
        say(node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "voter %d advertises %.*s:%u, but was not reached there: %s" SEE_VOTER_ADDRESS_UNREACHABLE,
            update->unreached->id, (int)to.host.size, (const char *)to.host.data, to.port,
            peer->error[0] != '\0' ? peer->error : kafka_error_name(error));
    else
        say(node->say, SAY_WARN, SAY_IN_CONTROLLER, "the controller at %.*s:%u rejected %s: %s",
            (int)to.host.size, (const char *)to.host.data, to.port,
            wire_api(peer->call.api_key)->name, peer->error);
}

/* A batch that this node has committed is fetched only to compare the two histories. A corrupt copy
 * shows nothing about the leader's, and the quorum checks no CRC. */
static void drop_corrupt_comparison(const struct raft_peer *peer, struct fetch_response *response)
{
    const struct fetch_request *request = peer->call.request;
    if (request->topics.items[0].partitions.items[0].fetch_offset >=
            peer->raft->history.committed.end ||
        response->responses.count == 0 || response->responses.items[0].partitions.count == 0)
        return;
    struct view *records = &response->responses.items[0].partitions.items[0].records;
    struct batch_scan scan = batch_scan_of(*records);
    struct batch_header header;
    struct view batch;
    if (batch_next(&scan, &header, &batch) ? !batch_crc_valid(&header, batch)
                                           : scan.fault != RECORD_OK)
        *records = VIEW_EMPTY;
}

static void peer_done(struct net_call *call, struct net_response *response)
{
    struct raft_peer *peer = container_of(call, struct raft_peer, call);
    struct raft *raft = peer->raft;
    struct raft_event storage;
    if (raft->failed != NULL) return;
    raft->metrics.traffic.responses += response->status == NET_CALL_OK;
    if (call->api_key == API_FETCH && response->body != NULL)
        drop_corrupt_comparison(peer, response->body);
    struct quorum_update update =
        quorum_response(raft->quorum, raft_event(raft, &storage), peer->channel, response->body,
                        response->status == NET_CALL_UNSUPPORTED_VERSION);
    note_outcome(peer, response, &update);
    raft_follow(raft, &update);
    process_wake_metadata(raft->node->process);
}

static bool leads_to(const struct raft_peer *peer, const struct quorum_endpoint *endpoint)
{
    struct net_endpoint to = net_client_status(peer->client).endpoint;
    return to.port == endpoint->port && view_equal(to.host, endpoint->host);
}

static struct raft_peer *peer_open(struct raft *raft, const struct quorum_request *request)
{
    struct node *node = raft->node;
    char client_id[32];
    (void)snprintf(client_id, sizeof(client_id), "raft-client-%d", node->options.node_id);
    int32_t timeout_ms = (int32_t)MAX(raft->config.request_timeout_ms, 1);
    int32_t backoff_max_ms =
        (int32_t)MIN(raft->config.election_timeout_ms / 4 + 1, RECONNECT_BACKOFF_MAX_MS);
    struct net_client_options options = {
        .endpoint = {request->to.host, request->to.port, request->to.name},
        .client_id = client_id,
        .connect_timeout_max_ms = timeout_ms, /* A stuck attempt must not delay an election. */
        .backoff_ms = (int32_t)MIN(raft->config.retry_backoff_ms + 1, backoff_max_ms),
        .backoff_max_ms = backoff_max_ms,
    };
    struct raft_peer *peer = mem_get(node->mem, sizeof(*peer));
    if (peer == NULL) return NULL;
    if (outbound_open(node, options, &peer->client) != 0)
        return mem_put(node->mem, peer, sizeof(*peer));
    peer->raft = raft;
    peer->channel = request->channel;
    peer->call.timeout_ms = timeout_ms;
    peer->call.done = peer_done;
    peer->done_ms = -1;
    list_init(&peer->link);
    arena_init(&peer->arena, node->mem, 0);
    return peer;
}

/* Also cancels the channel's previous request. NULL without memory. */
static struct raft_peer *peer_for(struct raft *raft, const struct quorum_request *request)
{
    struct raft_peer *found = NULL, *oldest_idle = NULL;
    uint32_t count = 0;
    list_foreach (link, &raft->peers) {
        struct raft_peer *peer = container_of(link, struct raft_peer, link);
        count++;
        if (oldest_idle == NULL && !net_call_pending(&peer->call)) oldest_idle = peer;
        if (peer->channel != request->channel) continue;
        net_call_cancel(&peer->call);
        if (leads_to(peer, &request->to)) found = peer;
    }
    if (found != NULL) return found;
    if (count >= PEERS_MAX && oldest_idle != NULL) peer_close(oldest_idle);
    return peer_open(raft, request);
}

static bool send_request(struct raft *raft,
                         struct quorum_event event,
                         const struct quorum_request *request)
{
    struct raft_peer *peer = peer_for(raft, request);
    if (peer == NULL) return false;
    list_remove(&peer->link);
    list_append(&raft->peers, &peer->link);
    if (event.log->end > 0)
        net_client_set_api_versions_tags(
            peer->client, formation_member_write(raft->node->options.node_id, peer->member_tags));
    arena_reset(&peer->arena);
    event.arena = &peer->arena;
    peer->call.api_key = request->message->api_key;
    peer->call.version_min = request->version_min;
    peer->call.version_max = request->message->version_max;
    peer->call.request = quorum_request_body(raft->quorum, &event, request->channel);
    if (peer->call.request == NULL || net_client_send(peer->client, &peer->call) != 0) return false;
    raft->metrics.traffic.requests++;
    return true;
}

void raft_peers_send(struct raft *raft)
{
    struct raft_event storage;
    struct quorum_request request;
    const struct quorum_event *event = raft_event(raft, &storage);
    while (quorum_next_request(raft->quorum, event, &request))
        if (!send_request(raft, *event, &request))
            (void)quorum_response(raft->quorum, event, request.channel, NULL, false);
}

/* The connection to this address whose call has ended last, or NULL. */
static const struct raft_peer *last_used(const struct raft *raft, const struct quorum_endpoint *to)
{
    const struct raft_peer *last = NULL;
    list_foreach (link, &raft->peers) {
        const struct raft_peer *peer = container_of(link, struct raft_peer, link);
        if (leads_to(peer, to) && (last == NULL || peer->done_ms > last->done_ms)) last = peer;
    }
    return last;
}

bool raft_peers_heard(const struct raft *raft, const struct quorum_endpoint *from, int64_t since_ms)
{
    const struct raft_peer *peer = last_used(raft, from);
    return peer != NULL && peer->error[0] == '\0' && peer->done_ms > since_ms;
}

void raft_peers_abandon_fetch(struct raft *raft, const struct quorum_endpoint *from)
{
    list_foreach (link, &raft->peers) {
        struct raft_peer *peer = container_of(link, struct raft_peer, link);
        if (peer->channel == QUORUM_CHANNEL_FETCH && net_call_pending(&peer->call) &&
            leads_to(peer, from))
            net_client_disconnect(peer->client, "the node does not respond");
    }
}

static bool voter_refuses(const struct raft *raft, const struct quorum_voter *voter)
{
    for (uint32_t i = 0; i < voter->endpoint_count; i++) {
        const struct raft_peer *peer = last_used(raft, &voter->endpoints[i]);
        if (peer != NULL && peer->refused) return true;
    }
    return false;
}

bool raft_voters_refuse(const struct raft *raft)
{
    uint32_t count = 0, may_run = 0;
    const struct quorum_voter *voters = quorum_voters(raft->quorum, &count);
    for (uint32_t i = 0; i < count; i++)
        may_run += voters[i].id != raft->node->options.node_id && !voter_refuses(raft, &voters[i]);
    return count > 0 && may_run <= count / 2;
}

uint32_t raft_contacts(const struct raft *raft, struct raft_contact *out, uint32_t capacity)
{
    uint32_t count = 0;
    list_foreach (link, &raft->peers) {
        const struct raft_peer *peer = container_of(link, struct raft_peer, link);
        struct net_endpoint to = net_client_status(peer->client).endpoint;
        uint32_t at = 0;
        while (at < count && (out[at].port != to.port || !view_equal(out[at].host, to.host)))
            at++;
        if (peer->done_ms < 0 || at == capacity || (at < count && out[at].at_ms > peer->done_ms))
            continue;
        out[at] = (struct raft_contact){to.host, to.port,
                                        peer->error[0] != '\0' ? peer->error : NULL, peer->done_ms};
        count = MAX(count, at + 1);
    }
    return count;
}
