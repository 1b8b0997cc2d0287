/* talk_route.c - see talk_route.h. */
#include "admin/talk_route.h"

#include <stdio.h>

#include "admin/retry.h"
#include "base/xxh3.h"
#include "gen/find_coordinator_request.h"
#include "gen/find_coordinator_response.h"
#include "gen/metadata_request.h"

#define FIND_COORDINATOR_VERSION 3 /* The last with a single key. */
#define METADATA_NO_CREATE       4 /* Before this version, asking for a topic could create it. */
#define CACHE_SLOTS              8192U
#define CACHE_PROBES             8U

/* Only a hash of the destination is kept. A wrong broker refuses the request, as a stale one does.
 */
struct talk_routes {
    uint32_t hashes[CACHE_SLOTS]; /* 0: free. */
    int32_t brokers[CACHE_SLOTS];
};

struct talk_lookup {
    struct talk_call call;
    struct arena arena;
    struct find_coordinator_request find;
    struct metadata_request metadata;
    struct metadata_request_metadata_request_topic topic;
};

/* ---- brokers --------------------------------------------------------------------------------- */

struct talk_peer *talk_route_peer(struct talk *talk, int32_t id)
{
    struct talk_peer **at = &talk->peers;
    if (id < 0) return NULL;
    while (*at != NULL && (*at)->id != id)
        at = &(*at)->next;
    if (*at == NULL) *at = mem_get(talk->mem, sizeof(**at));
    if (*at != NULL) (*at)->id = id;
    return *at;
}

void talk_route_free(struct talk *talk)
{
    while (talk->peers != NULL) {
        struct talk_peer *peer = talk->peers;
        talk->peers = peer->next;
        mem_put(talk->mem, peer, sizeof(*peer));
    }
    talk->routes = mem_put(talk->mem, talk->routes, sizeof(*talk->routes));
}

void talk_learn_broker(struct talk *talk, int32_t id, struct view host, int32_t port)
{
    struct talk_peer *peer = talk_route_peer(talk, id);
    if (peer == NULL) return;
    if (peer->host.port != port || !view_is(host, peer->host.name)) peer->state = PEER_USABLE;
    peer->listed = true;
    peer->host.port = (uint16_t)port;
    (void)snprintf(peer->host.name, sizeof(peer->host.name), "%.*s", (int)host.size,
                   (const char *)host.data);
}

static void learn_brokers(struct talk *talk, const struct metadata_response *metadata)
{
    for (int32_t i = 0; i < metadata->brokers.count; i++)
        talk_learn_broker(talk, metadata->brokers.items[i].node_id, metadata->brokers.items[i].host,
                          metadata->brokers.items[i].port);
}

void talk_route_take_metadata(struct talk *talk)
{
    for (struct talk_peer *peer = talk->peers; peer != NULL; peer = peer->next)
        peer->listed = false;
    learn_brokers(talk, talk->metadata);
    talk->metadata_generation = ++talk->leader_generation;
}

const char *talk_broker_problem(struct talk *talk, int32_t id)
{
    const struct talk_peer *peer = talk_route_peer(talk, id);
    return peer == NULL || peer->problem[0] == '\0' ? NULL : peer->problem;
}

uint32_t talk_broker_connections(struct talk *talk, int32_t id)
{
    const struct talk_peer *peer = talk_route_peer(talk, id);
    return peer == NULL ? 0 : peer->connections;
}

/* ---- addresses ------------------------------------------------------------------------------- */

/* Returns the number of candidates, and sets `out` to the one at `index`, if there is one. */
static uint32_t list_candidates(const struct talk *talk, uint32_t index, struct dial_host *out)
{
    uint32_t count = 0;
    for (const char *at = talk->config.bootstrap; *at != '\0'; at += strspn(at, ", ")) {
        char text[DIAL_TEXT_BYTES];
        struct dial_host host;
        size_t size = strcspn(at, ", ");
        (void)snprintf(text, sizeof(text), "%.*s", (int)MIN(size, sizeof(text) - 1), at);
        at += size;
        if (dial_host_parse(text, &host) && count++ == index) *out = host;
    }
    for (const struct talk_peer *peer = talk->peers; peer != NULL; peer = peer->next)
        if (peer->listed && peer->state == PEER_USABLE && count++ == index) *out = peer->host;
    return count;
}

bool talk_has_address(struct talk *talk)
{
    return list_candidates(talk, 0, &talk->boot_host) > 0;
}

uint32_t talk_route_candidate_count(const struct talk *talk)
{
    struct dial_host unused;
    return talk->locate != NULL ? 1 : list_candidates(talk, 0, &unused);
}

void talk_route_leave_candidate(struct talk *talk, const struct talk_connection *connection)
{
    if (talk->candidate == connection->candidate) talk->candidate++;
}

const char *talk_route_endpoint(struct talk *talk, struct talk_connection *connection)
{
    struct talk_endpoint *out = &connection->endpoint;
    struct talk_peer *peer = talk_route_peer(talk, connection->broker);
    *out = (struct talk_endpoint){.security = &talk->security,
                                  .client_id = client_config_get(&talk->config, "client.id")};
    if (peer != NULL) peer->connections++;
    if (talk->locate != NULL) return talk->locate(talk, connection->broker, out);
    if (connection->broker < 0) {
        if (talk->candidate >= talk_route_candidate_count(talk)) talk->candidate = 0;
        connection->candidate = talk->candidate;
        return list_candidates(talk, talk->candidate, &out->host) > 0 ? NULL : "invalid address";
    }
    if (peer == NULL) return "out of memory";
    if (!peer->listed) {
        (void)snprintf(peer->problem, sizeof(peer->problem), "broker %d is not available",
                       peer->id);
        return peer->problem;
    }
    out->host = peer->host;
    return NULL;
}

/* ---- leaders and coordinators ---------------------------------------------------------------- */

static uint32_t hash_of(const struct talk *talk, struct talk_destination to)
{
    uint64_t parts[] = {xxh3_64(to.key.data, to.key.size), to.target, (uint32_t)to.number,
                        to.target == TALK_TO_LEADER ? talk->leader_generation : 0};
    uint32_t hash = (uint32_t)xxh3_64(parts, sizeof(parts));
    return MAX(hash, 1U);
}

/* The slot with this hash, or else a free one, or else the one to replace. */
static uint32_t slot_of(const struct talk_routes *routes, uint32_t hash)
{
    for (uint32_t i = 0; i < CACHE_PROBES; i++) {
        uint32_t slot = (hash + i) % CACHE_SLOTS;
        if (routes->hashes[slot] == hash || routes->hashes[slot] == 0) return slot;
    }
    return hash % CACHE_SLOTS;
}

void talk_learn_route(struct talk *talk, struct talk_destination to, int32_t broker)
{
    if (talk->routes == NULL) talk->routes = mem_get(talk->mem, sizeof(*talk->routes));
    if (talk->routes == NULL) return;
    uint32_t hash = hash_of(talk, to), slot = slot_of(talk->routes, hash);
    talk->routes->hashes[slot] = hash;
    talk->routes->brokers[slot] = broker;
}

int32_t talk_route(const struct talk *talk, struct talk_destination to)
{
    if (to.target == TALK_TO_ANY) return -1;
    if (to.target == TALK_TO_BROKER) return to.number;
    if (talk->routes != NULL) {
        uint32_t hash = hash_of(talk, to), slot = slot_of(talk->routes, hash);
        if (talk->routes->hashes[slot] == hash) return talk->routes->brokers[slot];
    }
    if (to.target != TALK_TO_LEADER || talk->metadata == NULL ||
        talk->metadata_generation != talk->leader_generation)
        return -1;
    const partition_metadata *partition = talk_find_partition(talk, to.key, to.number);
    return partition == NULL ? -1 : partition->leader_id;
}

void talk_route_forget(struct talk *talk, struct talk_destination to)
{
    /* Leaders move together, and acks=0 has no error for each partition. */
    if (to.target == TALK_TO_LEADER) talk->leader_generation++;
    if (to.target == TALK_TO_GROUP || to.target == TALK_TO_TRANSACTION ||
        to.target == TALK_TO_CONTROLLER)
        talk_learn_route(talk, to, -1);
}

bool talk_route_find(struct talk *talk, struct talk_call *call)
{
    call->broker = talk_route(talk, call->to);
    /* A broker that is cut off from its cluster closes the connection instead of naming leaders,
     * but it still lists the other brokers. */
    if (call->to.target == TALK_TO_ANY)
        return call->progress.lost_responses == 0 || talk->peers != NULL || talk->locate != NULL;
    return call->to.target == TALK_TO_BROKER || call->broker >= 0;
}

/* ---- lookups --------------------------------------------------------------------------------- */

static int16_t no_error(const void *response)
{
    return KAFKA_NONE;
}

void talk_route_begin_lookup(struct talk *talk, struct talk_call *call)
{
    struct talk_lookup *lookup = mem_get(talk->mem, sizeof(*lookup));
    if (lookup == NULL) {
        retry_after_failure(talk, call, RETRY_IMPOSSIBLE, "out of memory");
        return;
    }
    arena_init(&lookup->arena, talk->mem, 0);
    lookup->call = (struct talk_call){.arena = &lookup->arena,
                                      .timeout_ms = MIN(call->timeout_ms, talk->timeout_ms),
                                      .fail_fast = call->fail_fast};
    lookup->call.question = (struct talk_question){&wire_metadata_request, &lookup->metadata,
                                                   TALK_METADATA_VERSION, no_error};
    bool by_name = talk->apis[wire_metadata_request.api_key].max >= METADATA_NO_CREATE;
    lookup->metadata.allow_auto_topic_creation = !by_name;
    if (call->to.target == TALK_TO_ANY) {
        lookup->call.attempts_max = 1;
    } else if (call->to.target == TALK_TO_LEADER) {
        lookup->topic.name = call->to.key;
        lookup->metadata.topics.items = &lookup->topic;
        lookup->metadata.topics.count = by_name ? 1 : -1;
    } else if (call->to.target != TALK_TO_CONTROLLER) {
        lookup->call.attempts_max = call->attempts_max;
        lookup->find.key = call->to.key;
        lookup->find.key_type = (int8_t)(call->to.target == TALK_TO_TRANSACTION);
        lookup->call.question = (struct talk_question){
            &wire_find_coordinator_request, &lookup->find, FIND_COORDINATOR_VERSION, NULL};
    }
    call->state = TALK_LOCATING;
    call->progress.lookup = lookup;
    talk_start(talk, &lookup->call);
    lookup->call.progress.awaited = true;
}

bool talk_route_lookup_has_ended(const struct talk_call *call)
{
    return call->state == TALK_LOCATING && !talk_is_running(&call->progress.lookup->call);
}

void talk_route_cancel_lookup(struct talk *talk, struct talk_call *call)
{
    struct talk_lookup *lookup = call->progress.lookup;
    talk_cancel(talk, &lookup->call);
    arena_free(&lookup->arena);
    call->progress.lookup = mem_put(talk->mem, lookup, sizeof(*lookup));
}

static int16_t take_leaders(struct talk *talk,
                            struct talk_call *call,
                            const struct metadata_response *response)
{
    int16_t error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    learn_brokers(talk, response);
    for (int32_t t = 0; t < response->topics.count; t++) {
        const topic_metadata *topic = &response->topics.items[t];
        if (!view_equal(topic->name, call->to.key)) continue;
        if (topic->error_code != KAFKA_NONE) return topic->error_code;
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const partition_metadata *p = &topic->partitions.items[i];
            talk_learn_route(talk, TALK_LEADER(topic->name, p->partition_index), p->leader_id);
            if (p->partition_index != call->to.number) continue;
            call->broker = p->leader_id;
            error = p->leader_id < 0 ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_NONE;
        }
    }
    return error;
}

static int16_t take_coordinator(struct talk *talk,
                                struct talk_call *call,
                                const struct find_coordinator_response *response)
{
    if (response->error_code != KAFKA_NONE) return response->error_code;
    if (response->node_id < 0) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    call->broker = response->node_id;
    talk_learn_broker(talk, response->node_id, response->host, response->port);
    talk_learn_route(talk, call->to, response->node_id);
    return KAFKA_NONE;
}

static int16_t take_controller(struct talk *talk,
                               struct talk_call *call,
                               const struct metadata_response *response)
{
    if (response->controller_id < 0) return KAFKA_NOT_CONTROLLER;
    call->broker = response->controller_id;
    learn_brokers(talk, response);
    talk_learn_route(talk, call->to, response->controller_id);
    return KAFKA_NONE;
}

bool talk_route_end_lookup(struct talk *talk, struct talk_call *call)
{
    const struct talk_call *lookup = &call->progress.lookup->call;
    const void *response = lookup->response;
    enum talk_target target = call->to.target;
    char problem[TALK_PROBLEM_BYTES];
    int16_t error = KAFKA_NONE;
    if (target == TALK_TO_ANY) {
        if (response != NULL) learn_brokers(talk, response);
    } else if (response == NULL) {
        error = lookup->error;
        memcpy(problem, lookup->problem, sizeof(problem));
    } else {
        if (target == TALK_TO_LEADER)
            error = take_leaders(talk, call, response);
        else if (target == TALK_TO_CONTROLLER)
            error = take_controller(talk, call, response);
        else
            error = take_coordinator(talk, call, response);
        (void)snprintf(problem, sizeof(problem), "%s%s: %s",
                       target == TALK_TO_TRANSACTION ? "FindCoordinator: " : "",
                       kafka_error_name(error), talk_error_text(error));
    }
    talk_route_cancel_lookup(talk, call);
    if (error == KAFKA_NONE) return true;
    call->error = error;
    retry_after_failure(talk, call, talk_is_retriable(error) ? RETRY_UNREACHABLE : RETRY_IMPOSSIBLE,
                        problem);
    return false;
}
