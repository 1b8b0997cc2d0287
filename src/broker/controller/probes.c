/* probes.c - see probes.h. */
#include "broker/controller/probes.h"

#include <errno.h>

#include "broker/controller/controller_inside.h"
#include "broker/fast_failover.h"
#include "io/connector.h"
#include "net/client/peer_table.h"
#include "net/connection/connection.h"

#define TIMEOUT_MS              2000
#define LOOKUP_MAX_AGE_MS       1000
#define RETRY_FIRST_MS          INT64_C(5) /* A broker listens shortly after it is unfenced. */
#define RETRANSMITS_INTERVAL_MS 25
#define DOUBLINGS_MAX           13U
#define PREFERRED_TRIES         11U /* Then the broker's other listeners are tried too. */

enum probe_state {
    PROBE_NO_ADDRESS,
    PROBE_SEARCHING,
    PROBE_IDLE, /* From here on, `addresses` has only the one that has accepted. */
    PROBE_CHECKING,
};

/* Of one broker epoch, and one set of listeners. */
struct probe {
    struct map_node node;
    struct controller *c;
    int32_t id;
    int64_t epoch;
    uint64_t endpoints_hash;
    enum probe_state state;
    int64_t due_ms; /* The timeout of the attempt in progress, or the earliest time for the next. */
    uint32_t searches;
    struct io_addresses addresses;
    struct io_connector connector;
    int64_t retransmits_due_ms;
    uint32_t logged_mistakes;
};

static struct probe *find(const struct controller *c, int32_t id)
{
    struct map_node *node = map_find(&c->probes, view_of(&id, sizeof(id)));
    return node == NULL ? NULL : container_of(node, struct probe, node);
}

static bool is_connecting(const struct probe *probe)
{
    return probe->state == PROBE_SEARCHING || probe->state == PROBE_CHECKING;
}

/* ---- one attempt ----------------------------------------------------------------------------- */

static void end_search(struct probe *probe, int error)
{
    struct node *node = probe->c->node;
    probe->due_ms = io_now_ms(node->io);
    if (error == 0) {
        probe->addresses.items[0] = probe->addresses.items[probe->connector.winner];
        probe->addresses.count = 1;
        probe->state = PROBE_IDLE;
        say(node->say, SAY_DEBUG, SAY_IN_CONTROLLER, "broker %d accepts connections at %s port %u",
            probe->id, probe->addresses.items[0].host, probe->connector.port);
        return;
    }
    probe->state = PROBE_NO_ADDRESS;
    probe->due_ms += RETRY_FIRST_MS << MIN(probe->searches, DOUBLINGS_MAX);
    if (++probe->searches == DOUBLINGS_MAX)
        say(node->say, SAY_INFO, SAY_IN_CONTROLLER,
            "cannot connect to an advertised listener of broker %d, so only the other brokers would notice its crash",
            probe->id);
}

static void end_attempt(struct probe *probe, int error)
{
    struct cluster *cluster = probe->c->cluster;
    int64_t now_ms = io_now_ms(probe->c->node->io);
    assert(is_connecting(probe));
    io_connector_cancel(&probe->connector);
    if (probe->state == PROBE_SEARCHING) {
        end_search(probe, error);
        return;
    }
    probe->state = PROBE_IDLE;
    probe->due_ms = now_ms + suspicion_interval_ms(cluster);
    if (!suspicion_wants_probe(cluster, probe->id, probe->epoch)) return;
    if (error == 0) suspicion_probe_accepted(cluster, probe->id, now_ms);
    if (error == -ECONNREFUSED) suspicion_probe_refused(cluster, probe->id, now_ms);
}

static void on_ready(void *context, struct io_stream *stream, int ready)
{
    struct probe *probe = context;
    struct node *node = probe->c->node;
    process_wake_metadata(node->process);
    if (io_connector_event(&probe->connector, stream, ready) != 0) return;
    io_stream_close(node->io, stream);
    end_attempt(probe, 0);
}

static void begin_attempt(struct probe *probe, enum probe_state state, uint16_t port)
{
    static const struct io_stream_events events = {.ready = on_ready};
    struct io *io = probe->c->node->io;
    assert(!is_connecting(probe));
    probe->state = state;
    probe->due_ms = io_now_ms(io) + TIMEOUT_MS;
    probe->connector = (struct io_connector){.io = io,
                                             .addresses = &probe->addresses,
                                             .port = port,
                                             .events = &events,
                                             .context = probe};
}

/* NULL if the registration names none. */
static const struct image_endpoint *inter_broker_endpoint(const struct image_node *broker)
{
    struct view prefix = VIEW(INTER_BROKER_FEATURE_PREFIX);
    for (uint32_t i = 0; i < broker->feature_count; i++) {
        struct view name = broker->features[i].name;
        if (name.size > prefix.size && view_equal(view_of(name.data, prefix.size), prefix))
            return image_endpoint(broker,
                                  view_of(name.data + prefix.size, name.size - prefix.size));
    }
    return NULL;
}

/* Other listeners are often behind a load balancer, which accepts for a broker that has crashed. */
static const struct image_endpoint *choose_endpoint(const struct probe *probe,
                                                    const struct image_node *broker)
{
    const struct image_endpoint *preferred = inter_broker_endpoint(broker);
    if (preferred != NULL && probe->searches < PREFERRED_TRIES) return preferred;
    return &broker->endpoints[probe->searches % broker->endpoint_count];
}

static void begin_search(struct probe *probe, const struct image_node *broker)
{
    const struct image_endpoint *at = choose_endpoint(probe, broker);
    struct net_endpoint endpoint = {at->host, at->port, at->name};
    probe->addresses =
        peer_table_refresh(probe->c->node->shard, &endpoint, LOOKUP_MAX_AGE_MS).addresses;
    if (probe->addresses.count == 0)
        end_search(probe, -ENOENT);
    else
        begin_attempt(probe, PROBE_SEARCHING, at->port);
}

static bool is_wanted(const struct probe *probe, const struct image_node *broker)
{
    return probe->state == PROBE_NO_ADDRESS
               ? !broker->fenced
               : suspicion_wants_probe(probe->c->cluster, probe->id, probe->epoch);
}

/* Returns when it is due again. */
static int64_t advance(struct probe *probe, const struct image_node *broker)
{
    int64_t now_ms = io_now_ms(probe->c->node->io);
    if (!is_connecting(probe) && now_ms >= probe->due_ms && is_wanted(probe, broker)) {
        if (probe->state == PROBE_NO_ADDRESS)
            begin_search(probe, broker);
        else
            begin_attempt(probe, PROBE_CHECKING, probe->connector.port);
    }
    if (is_connecting(probe)) {
        int result = io_connector_step(&probe->connector);
        if (result == -EINPROGRESS && now_ms < probe->due_ms)
            return MIN(probe->due_ms, probe->connector.next_ms);
        end_attempt(probe, result);
    }
    return is_wanted(probe, broker) ? probe->due_ms : INT64_MAX;
}

/* ---- reports --------------------------------------------------------------------------------- */

const char *probes_evidence(const struct node *node, int32_t id)
{
    static const char *const words[] = {
        [EVIDENCE_NONE] = NULL,
        [EVIDENCE_REFUSED] = "its address refused connections before its session expired",
        [EVIDENCE_SILENT] = "its machine stopped acknowledging packets before its session expired",
        [EVIDENCE_RESTARTED] = "it restarted before its session expired",
    };
    return words[suspicion_view(controller_of(node)->cluster, id).evidence];
}

/* This changes no registration, so controller_watch.c does not see it. */
static void log_mistake(struct probe *probe)
{
    const struct node *node = probe->c->node;
    struct suspicion_view view = suspicion_view(probe->c->cluster, probe->id);
    if (view.mistakes > probe->logged_mistakes)
        say(node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "broker %d is running, although no node could reach it; check the network and its firewalls. For the next %lld s, the same evidence does not fence it",
            probe->id, (long long)((view.ignored_until_ms - io_now_ms(node->io) + 999) / 1000));
    probe->logged_mistakes = view.mistakes;
}

static void report_retransmits(struct probe *probe)
{
    struct controller *c = probe->c;
    int64_t now_ms = io_now_ms(c->node->io);
    if (now_ms < probe->retransmits_due_ms) return;
    uint64_t connection_id = suspicion_overdue_connection(c->cluster, probe->id, now_ms);
    if (connection_id == 0) return;
    probe->retransmits_due_ms = now_ms + RETRANSMITS_INTERVAL_MS;
    suspicion_retransmits(c->cluster, probe->id,
                          connection_retransmits(c->node->shard, connection_id));
}

bool probes_have_reached(const struct controller *c, int32_t id, const char *host)
{
    const struct probe *probe = c->probing ? find(c, id) : NULL;
    return probe != NULL && probe->state >= PROBE_IDLE && host != NULL &&
           io_addresses_find(&probe->addresses, host) == 0;
}

/* ---- all brokers ----------------------------------------------------------------------------- */

static uint64_t hash_endpoints(const struct image_node *broker)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < broker->endpoint_count; i++)
        hash = map_hash(hash + broker->endpoints[i].port, broker->endpoints[i].host);
    return hash;
}

/* NULL without memory. The broker's crash then waits for its session. */
static struct probe *add(struct controller *c, const struct image_node *broker)
{
    struct probe *probe = mem_get(c->node->mem, sizeof(*probe));
    if (probe == NULL) return NULL;
    probe->c = c;
    probe->id = broker->id;
    probe->epoch = broker->epoch;
    probe->endpoints_hash = hash_endpoints(broker);
    probe->logged_mistakes = suspicion_view(c->cluster, broker->id).mistakes;
    probe->node.key = view_of(&probe->id, sizeof(probe->id));
    return map_insert(&c->probes, &probe->node) ? probe
                                                : mem_put(c->node->mem, probe, sizeof(*probe));
}

static void remove_outdated(struct controller *c)
{
    for (struct map_node *node = map_next(&c->probes, NULL); node != NULL;) {
        struct probe *probe = container_of(node, struct probe, node);
        const struct image_node *broker =
            c->probing ? image_broker(c->node->image, probe->id) : NULL;
        node = map_next(&c->probes, node);
        if (broker != NULL && broker->epoch == probe->epoch &&
            hash_endpoints(broker) == probe->endpoints_hash)
            continue;
        io_connector_cancel(&probe->connector);
        map_remove(&c->probes, &probe->node);
        mem_put(c->node->mem, probe, sizeof(*probe));
    }
}

int64_t probes_turn(struct controller *c)
{
    int64_t next_ms = INT64_MAX;
    if (!c->probing) return next_ms;
    remove_outdated(c);
    for (const struct image_object *object = NULL;
         (object = image_next(c->node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        if (broker->id == c->node->options.node_id || broker->endpoint_count == 0) continue;
        struct probe *probe = find(c, broker->id);
        if (probe == NULL && suspicion_supported(broker)) probe = add(c, broker);
        if (probe == NULL) continue;
        next_ms = sooner_ms(next_ms, advance(probe, broker));
        report_retransmits(probe);
        log_mistake(probe);
    }
    return next_ms;
}

static void on_connection_closed(struct shard *shard, uint64_t connection_id)
{
    struct node *node = shard->node;
    if (suspicion_connection_closed(controller_of(node)->cluster, connection_id,
                                    io_now_ms(node->io)))
        process_wake_metadata(node->process);
}

static void on_fetch(struct raft_listener *listener, int32_t id, uint64_t connection_id)
{
    struct controller *c = container_of(listener, struct controller, listener);
    suspicion_fetched(c->cluster, id,
                      (struct suspicion_fetch){connection_id, io_now_ms(c->node->io)});
}

void probes_open(struct controller *c)
{
    c->probing = fast_failover_enabled(c->node);
    if (!c->probing) return;
    c->listener.fetched = on_fetch;
    map_init(&c->probes, c->node->mem, 0); /* No client chooses the keys. */
    connection_watch_closes(c->node->shard, WIRE_CONTROLLER, on_connection_closed);
}

void probes_close(struct controller *c)
{
    if (!c->probing) return;
    c->probing = false;
    if (c->node->shard != NULL) connection_watch_closes(c->node->shard, WIRE_CONTROLLER, NULL);
    remove_outdated(c);
    map_free(&c->probes);
}
