/* peer_probes.c - see peer_probes.h. */
#include "broker/node/peer_probes.h"

#include "broker/fast_failover.h"
#include "broker/fetch/fetches.h"
#include "broker/metadata/failover_hints.h"
#include "broker/peer_limits.h"
#include "broker/peer_watch.h"
#include "core/controller/suspicion.h"
#include "core/replication/log_comparison.h"
#include "gen/api_versions_response.h"
#include "gen/metadata_response.h"
#include "io/resolve.h"

#define SILENT_TIMEOUTS INT64_C(3)
#define RETRY_MS        100 /* After a lack of memory. */
#define START_MS        10000
#define IDLE_TIMEOUTS                                                                              \
    INT64_C(5) /* Between two requests, lest a firewall forget the connection.                     \
                */

struct probe {
    struct list link;
    struct peer_probes *probes;
    int32_t id;
    int64_t epoch; /* The registration and */
    bool active;   /* its state, to which the other fields apply. */
    enum peer_state state;
    bool was_reached;
    bool timed_out; /* Its last connection ended that way, so its clients have noticed nothing. */
    enum peer_server server;
    bool reports_fenced;
    int64_t metadata_offset; /* The peer's, if the last response told it; otherwise 0. */
    int64_t created_ms;
    int64_t silent_since_ms; /* When the first call that has timed out was sent; 0: none has. */
    int64_t running_ms;      /* When the last call that got a response was sent. */
    struct peer_watch watch, idle;
};

void peer_probes_init(struct peer_probes *probes,
                      struct node *node,
                      const struct broker_lifecycle *life)
{
    *probes =
        (struct peer_probes){.node = node, .life = life, .enabled = fast_failover_enabled(node)};
    list_init(&probes->all);
}

static void probe_free(struct probe *probe)
{
    peer_watch_close(&probe->watch);
    peer_watch_close(&probe->idle);
    list_remove(&probe->link);
    probe->probes->count--;
    mem_put(probe->probes->node->mem, probe, sizeof(*probe));
}

void peer_probes_close(struct peer_probes *probes)
{
    list_foreach (link, &probes->all)
        probe_free(container_of(link, struct probe, link));
}

/* ---- one probe ------------------------------------------------------------------------------- */

static enum peer_state state_after(const struct probe *probe, const struct net_response *response)
{
    struct net_client_status before = probe->watch.before;
    struct net_client_status after = net_client_status(probe->watch.client);
    if (response->status == NET_CALL_OK) return PEER_REACHED;
    if (before.connected || response->status == NET_CALL_NO_MEMORY) return probe->state;
    if (response->status == NET_CALL_AUTHENTICATION_FAILED) return PEER_REFUSING;
    if (after.connects > before.connects || after.last_failure == NET_FAILURE_LOOKUP)
        return PEER_UNCONFIRMED;
    return after.last_failure == NET_FAILURE_REFUSED ? PEER_REFUSING : PEER_SILENT;
}

static bool lists_broker(const struct metadata_response *response, int32_t id)
{
    for (int32_t i = 0; i < response->brokers.count; i++)
        if (response->brokers.items[i].node_id == id) return true;
    return false;
}

/* A peer with later metadata knows whether this broker is fenced: Metadata then omits it. */
static bool should_ask_for_metadata(const struct probe *probe)
{
    return probe->probes->life->session_in_doubt &&
           probe->metadata_offset >= probe->probes->node->image_offset;
}

struct renewal {
    struct letter letter;
    char host[IO_HOST_BYTES];
    struct net_endpoint endpoint;
    int64_t silent_since_ms;
};

static void on_renewal(void *owner, struct letter *letter)
{
    struct renewal *renewal = container_of(letter, struct renewal, letter);
    struct shard *shard = owner;
    net_clients_renew(shard, &renewal->endpoint, renewal->silent_since_ms);
    mem_put(shard->mem, renewal, sizeof(*renewal));
}

/* After an outage, TCP takes about as long again to retransmit, and a firewall may have forgotten
 * the connections for good. Without memory, they end by their own timeouts. */
static void renew_connections(const struct probe *probe)
{
    struct node *node = probe->probes->node;
    struct net_endpoint peer = net_client_status(probe->watch.client).endpoint;
    for (uint32_t i = 0; i < node->count && node->process->state == PROCESS_SERVING; i++) {
        struct renewal *renewal = mem_get(node->mem, sizeof(*renewal));
        if (renewal == NULL) return;
        assert(peer.host.size <= sizeof(renewal->host));
        memcpy(renewal->host, peer.host.data, peer.host.size);
        renewal->endpoint = (struct net_endpoint){
            .host = view_of((const uint8_t *)renewal->host, peer.host.size), .port = peer.port};
        renewal->silent_since_ms = probe->silent_since_ms;
        renewal->letter.open = on_renewal;
        shard_post(node->process->shards[i], &renewal->letter);
    }
}

static void note_silence(struct probe *probe, enum net_call_status status)
{
    if (status == NET_CALL_TIMED_OUT && probe->silent_since_ms == 0)
        probe->silent_since_ms = probe->watch.sent_ms;
    if (status != NET_CALL_OK || probe->silent_since_ms == 0) return;
    renew_connections(probe);
    probe->silent_since_ms = 0;
}

static void probe_done(struct peer_watch *watch, const struct net_response *response)
{
    struct probe *probe = container_of(watch, struct probe, watch);
    struct node *node = probe->probes->node;
    enum peer_state state = state_after(probe, response);
    int64_t now_ms = io_now_ms(node->io), age_ms = now_ms - probe->created_ms;
    /* A broker begins to listen only when it learns that it is unfenced. Until then an attempt
     * fails at once, and not by a timeout. */
    bool may_be_starting = !probe->was_reached && age_ms < START_MS && now_ms < watch->due_ms;
    if (state == PEER_REACHED && !probe->was_reached)
        say(node->say, SAY_DEBUG, SAY_IN_BROKER, "broker %d responds to probes", probe->id);
    probe->was_reached |= state == PEER_REACHED;
    if (state != PEER_REACHED && may_be_starting) {
        state = PEER_UNCONFIRMED;
        watch->due_ms = MIN(watch->due_ms, now_ms + age_ms / 4);
    }
    if (state >= PEER_REFUSING && probe->state < PEER_REFUSING)
        say(node->say, SAY_INFO, SAY_IN_BROKER, "broker %d is unreachable: %s", probe->id,
            response->error);
    if (state == PEER_REACHED && probe->state >= PEER_REFUSING)
        say(node->say, SAY_INFO, SAY_IN_BROKER, "broker %d is reachable again", probe->id);
    probe->state = state;
    if (response->status == NET_CALL_OK) probe->running_ms = watch->sent_ms;
    note_silence(probe, response->status);
    if (watch->before.connected || response->status == NET_CALL_OK)
        probe->timed_out = response->status == NET_CALL_TIMED_OUT;
    probe->server = peer_limits_server(watch->client);
    probe->metadata_offset = 0;
    if (response->body != NULL && watch->call.api_key == API_METADATA) {
        probe->reports_fenced = !lists_broker(response->body, node->options.node_id);
    } else if (response->body != NULL) {
        const struct api_versions_response *versions = response->body;
        probe->metadata_offset = versions->finalized_features_epoch;
    }
    if (should_ask_for_metadata(probe)) watch->due_ms = 0;
}

/* NULL: the broker is not probed. Apache Kafka would count the connection against its limits. */
static const struct image_endpoint *endpoint_of(const struct probe *probe)
{
    const struct node *node = probe->probes->node;
    struct peer_limit_setting limits[PEER_LIMIT_SETTINGS_MAX];
    bool may_be_kafka =
        probe->server == PEER_SERVER_KAFKA || !log_comparison_supported(node->image, probe->id);
    if (may_be_kafka && peer_limits_settings(node, limits) > 0) return NULL;
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->options.listeners[i].inter_broker)
            return image_endpoint(image_broker(node->image, probe->id),
                                  view_of_string(node->options.listeners[i].name));
    return NULL;
}

static void probe_send(struct probe *probe)
{
    const struct image_endpoint *at = endpoint_of(probe);
    if (at == NULL) probe->state = PEER_REACHED;
    peer_watch_send(&probe->watch,
                    at == NULL ? NULL : &(struct net_endpoint){at->host, at->port, at->name},
                    should_ask_for_metadata(probe) ? PEER_METADATA : PEER_API_VERSIONS);
}

static void idle_done(struct peer_watch *idle, const struct net_response *response)
{
    if (response->status == NET_CALL_OK)
        idle->due_ms = idle->sent_ms + IDLE_TIMEOUTS * idle->timeout_ms;
}

/* Returns when to call it again. A Kafka broker needs none, and would count it towards
 * max.connections.per.ip. */
static int64_t keep_idle_connection(struct probe *probe)
{
    if (!probe->watch.gathers_evidence) return INT64_MAX;
    if (probe->watch.link.state != LINK_STANDING || probe->watch.link.pending_until_ms != 0)
        return INT64_MAX;
    if (peer_watch_is_due(&probe->idle)) {
        struct net_endpoint to = net_client_status(probe->watch.client).endpoint;
        peer_watch_send(&probe->idle, &to, PEER_API_VERSIONS);
    }
    return peer_watch_turn(&probe->idle);
}

/* A running broker closes connections too, but then it responds to the next probe. */
static bool has_exited(const struct probe *probe)
{
    int64_t finished_ms = MAX(probe->watch.finished_ms, probe->idle.finished_ms);
    return finished_ms > 0 && finished_ms >= probe->running_ms &&
           liveness_link_evidence(&probe->watch.link) >= PEER_REFUSING;
}

/* ---- all of them ----------------------------------------------------------------------------- */

static bool has_probe(const struct peer_probes *probes, int32_t id)
{
    list_foreach (link, &probes->all)
        if (container_of(link, struct probe, link)->id == id) return true;
    return false;
}

/* Keeps one probe for each other broker, with the active ones first. False: no memory. */
static bool follow_image(struct peer_probes *probes)
{
    struct node *node = probes->node;
    list_foreach (link, &probes->all) {
        struct probe *probe = container_of(link, struct probe, link);
        const struct image_node *broker = image_broker(node->image, probe->id);
        if (probe->timed_out && broker != NULL && broker->fenced)
            failover_hints_broker_vanished(node, probe->id);
        if (image_broker_active(node->image, probe->id))
            failover_hints_broker_returned(node, probe->id);
        if (broker == NULL || broker->epoch != probe->epoch ||
            image_broker_active(node->image, probe->id) != probe->active)
            probe_free(probe);
    }
    for (const struct image_object *object = NULL;
         probes->count + 1 < image_count(node->image, IMAGE_BROKER) &&
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        if (broker->id == node->options.node_id || has_probe(probes, broker->id)) continue;
        struct probe *probe = mem_get(node->mem, sizeof(*probe));
        if (probe == NULL) return false;
        *probe = (struct probe){.probes = probes,
                                .id = broker->id,
                                .epoch = broker->epoch,
                                .active = image_broker_active(node->image, broker->id),
                                .state = PEER_UNCONFIRMED,
                                .created_ms = io_now_ms(node->io)};
        peer_watch_init(&probe->watch, node, suspicion_supported(broker));
        probe->watch.done = probe_done;
        peer_watch_init(&probe->idle, node, false);
        probe->idle.done = idle_done;
        list_add_before(probe->active ? probes->all.next : &probes->all, &probe->link);
        probes->count++;
    }
    return true;
}

/* A peer that still fetches from this broker is unreachable, but has not been cut off from it. */
static enum peer_state reported_state(const struct probe *probe, int64_t now_ms)
{
    const struct node *node = probe->probes->node;
    if (probe->state != PEER_SILENT) return probe->state;
    int64_t since_ms = MAX(now_ms - SILENT_TIMEOUTS * probe->watch.timeout_ms, 0);
    uint32_t slot = (uint32_t)probe->id % FETCHES_FOLLOWER_SLOTS;
    for (uint32_t i = 0; i < node->count; i++)
        if (node->process->peers[i]->fetches->follower_fetch_ms[slot] > since_ms)
            return PEER_REFUSING;
    return PEER_SILENT;
}

/* None will come for a broker that is only slow, or whose silence does not count. */
static bool awaits_verdict(const struct probe *probe, int64_t now_ms)
{
    const struct liveness_link *link = &probe->watch.link;
    if (now_ms >= link->pending_until_ms) return false;
    if (!probe->timed_out) return true;
    return link->state != LINK_STANDING &&
           suspicion_proof(image_broker(probe->probes->node->image, probe->id)) == LIVENESS_ANY;
}

/* That points to the network. Connections recover from an outage one by one, so the last peer would
 * look like the only lost one. */
static bool several_are_unanswered(const struct peer_probes *probes)
{
    uint32_t count = 0;
    list_foreach (link, &probes->all)
        count += liveness_link_is_unanswered(&container_of(link, struct probe, link)->watch.link);
    return count > 1;
}

int64_t peer_probes_turn(struct peer_probes *probes, struct broker_facts *facts)
{
    int64_t next_ms = INT64_MAX;
    int32_t suspect_id = -1;
    if (!probes->enabled || !facts->ready) return next_ms;
    if (!follow_image(probes)) return facts->now_ms + RETRY_MS;
    bool is_outage = several_are_unanswered(probes);
    list_foreach (link, &probes->all) {
        struct probe *probe = container_of(link, struct probe, link);
        if (probe->active && peer_watch_is_due(&probe->watch)) probe_send(probe);
        facts->reachability.newest_epoch = MAX(facts->reachability.newest_epoch, probe->epoch);
        enum peer_state state = reported_state(probe, facts->now_ms);
        reachability_add(&facts->reachability, probe->id, state);
        if (!probe->active) continue;
        next_ms = sooner_ms(next_ms, peer_watch_turn(&probe->watch));
        next_ms = sooner_ms(next_ms, keep_idle_connection(probe));
        if (is_outage) liveness_link_discard_silence(&probe->watch.link);
        if (probe->watch.gathers_evidence)
            reachability_add(&facts->evidence, probe->id,
                             liveness_link_evidence(&probe->watch.link));
        if (has_exited(probe)) facts->exited_epoch = probe->epoch;
        probe->reports_fenced &= probes->life->session_in_doubt;
        if (awaits_verdict(probe, facts->now_ms)) suspect_id = probe->id;
        facts->peers.count++;
        facts->peers.unanswered_count += liveness_link_is_unanswered(&probe->watch.link);
        facts->peers.silent_count += state == PEER_SILENT;
        facts->peers.reports_fenced |= probe->reports_fenced;
    }
    failover_hints_set_suspect(probes->node, suspect_id);
    facts->evidence.newest_epoch = facts->reachability.newest_epoch;
    return next_ms;
}
