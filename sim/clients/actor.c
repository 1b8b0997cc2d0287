/* actor.c - see actor.h. */
#include "sim/clients/actor.h"

#include <stdio.h>
#include <stdlib.h>

#include "gen/find_coordinator_request.h"
#include "gen/find_coordinator_response.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "sim/cluster/inspect.h"

#define BACKOFF_MIN_MS 60U
#define BACKOFF_MAX_MS 400U

void *actor_new(struct world *world, const struct actor_kind *kind)
{
    struct actor *actor = calloc(1, kind->size_bytes);
    if (actor == NULL) abort();
    assert(world->actor_count < WORLD_ACTORS_MAX);
    actor->kind = kind;
    actor->world = world;
    actor->chance = chance_of(world->seed, 100 + world->actor_count);
    actor->node_id = world_any_broker(world, &actor->chance);
    (void)snprintf(actor->name, sizeof(actor->name), "%s%u", kind->name, world->actor_count);
    actor->client_id = actor->name;
    actor->timeout_ms = world_is_single(world) ? WIRE_LINK_SILENCE_MS : ACTOR_TIMEOUT_MS + 100;
    world->actors[world->actor_count++] = actor;
    actor_pause(actor, BACKOFF_MAX_MS);
    io_wake(world->client_io);
    return actor;
}

void actor_pause(struct actor *actor, uint32_t max_ms)
{
    actor->next_ms = io_now_ms(actor->world->client_io) + chance_below(&actor->chance, max_ms);
}

static struct wire_link *current_link(struct actor *actor)
{
    return &actor->links[actor->node_id - 1].wire;
}

void actor_disconnect(struct actor *actor)
{
    wire_link_drop(current_link(actor));
}

bool actor_troubled(struct actor *actor)
{
    return current_link(actor)->troubled;
}

struct arena *actor_arena(struct actor *actor)
{
    return &current_link(actor)->reply;
}

static void back_off(struct actor *actor)
{
    actor->backoff_ms = MIN(MAX(actor->backoff_ms * 2, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
    actor_pause(actor, actor->backoff_ms);
}

static void forget_node(struct actor *actor, int32_t node_id)
{
    for (uint32_t i = 0; i < HISTORY_LOGS_MAX; i++)
        if (actor->routes[i].leader == node_id) actor->routes[i].leader = 0;
    for (uint32_t i = 0; i < ACTOR_COORDINATORS; i++)
        if (actor->coordinators[i] == node_id) actor->coordinators[i] = 0;
}

static bool is_expected(struct actor *actor, int16_t error)
{
    struct world *world = actor->world;
    bool strict = actor->strict && world_is_single(world);
    bool retriable = kafka_errors[error + 1].retriable;
    bool transient = history_error_is_transient(error) || error == KAFKA_FENCED_LEADER_EPOCH;
    if (strict && !actor_troubled(actor)) return transient;
    if (retriable) return !strict || transient || excuse(world, EXCUSE_FAILING_NODE_RESPONSE);
    return error == KAFKA_UNKNOWN_SERVER_ERROR && world->history.troubles > 0 &&
           excuse(world, EXCUSE_FAILING_NODE_RESPONSE);
}

void actor_discard(struct actor *actor)
{
    world_trace(actor->world, "%s: discards the response of node%d", actor->name, actor->node_id);
    if (actor->in_flight > 0) actor_disconnect(actor);
    forget_node(actor, actor->node_id);
    back_off(actor);
}

void actor_retry(struct actor *actor, int16_t error)
{
    world_trace(actor->world, "%s: %s from node%d", actor->name, kafka_error_name(error),
                actor->node_id);
    actor->last_error = error;
    if (actor->in_flight > 0) actor_disconnect(actor);
    if (error != KAFKA_CONCURRENT_TRANSACTIONS) forget_node(actor, actor->node_id);
    back_off(actor);
}

bool actor_succeeded(struct actor *actor, int16_t error)
{
    struct world *world = actor->world;
    if (error == KAFKA_NONE) {
        actor->backoff_ms = 0;
        return true;
    }
    assert(kafka_errors[error + 1].code == error);
    if (!is_expected(actor, error))
        history_violation(&world->history, "I24: %s: %s from node%d for a valid request",
                          actor->name, kafka_error_name(error), actor->node_id);
    actor_retry(actor, error);
    return false;
}

static void learn_topic(struct actor *actor,
                        uint32_t number,
                        const struct metadata_response_metadata_response_topic *topic)
{
    if (world_is_data_topic(actor->world, number))
        history_topic(&actor->world->history, number, topic->topic_id, topic->partitions.count);
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct metadata_response_metadata_response_partition *partition =
            &topic->partitions.items[i];
        struct actor_route *route =
            &actor->routes[number * HISTORY_PARTITIONS_MAX + (uint32_t)partition->partition_index];
        if (partition->leader_epoch >= route->epoch || number == WORLD_SCRATCH_TOPIC ||
            number == WORLD_RECREATED_TOPIC)
            *route = (struct actor_route){partition->leader_id, partition->leader_epoch};
    }
}

static void on_metadata(struct actor *actor, const struct metadata_response *response)
{
    assert(response->topics.count == 1);
    if (response->topics.items[0].error_code == KAFKA_NONE)
        learn_topic(actor, actor->wanted_log / HISTORY_PARTITIONS_MAX, response->topics.items);
    if (actor->routes[actor->wanted_log].leader <= 0) back_off(actor);
}

static void on_coordinator(struct actor *actor, const struct find_coordinator_response *response)
{
    const struct find_coordinator_response_coordinator *listed = response->coordinators.items;
    bool batched = response->coordinators.count > 0;
    int16_t error = batched ? listed->error_code : response->error_code;
    if (error == KAFKA_NONE)
        actor->coordinators[actor->finding] = batched ? listed->node_id : response->node_id;
    else
        (void)actor_succeeded(actor, error);
}

static void on_response(struct wire_link *link, const struct wire_link_wait *wait, void *response)
{
    struct actor *actor = container_of(link, struct actor_link, wire)->actor;
    actor->in_flight--;
    actor->deadline_ms = actor_now_ms(actor) + actor->timeout_ms;
    if (wait->api == API_METADATA && actor->routing)
        on_metadata(actor, response);
    else if (wait->api == API_FIND_COORDINATOR)
        on_coordinator(actor, response);
    else
        actor->kind->response(actor, wait->api, response);
}

static void on_disconnect(struct wire_link *wire)
{
    struct actor_link *link = container_of(wire, struct actor_link, wire);
    struct actor *actor = link->actor;
    forget_node(actor, (int32_t)(link - actor->links) + 1);
    if (wire != current_link(actor)) return;
    actor->unanswered += actor->in_flight;
    actor->in_flight = 0;
    /* A client that is stalling on purpose does not resume early. */
    int64_t next_ms = actor->next_ms;
    back_off(actor);
    if (actor->pipelines) actor->next_ms = MAX(actor->next_ms, next_ms);
    if (actor->disconnected != NULL) actor->disconnected(actor);
}

void actor_send(struct actor *actor,
                int32_t node_id,
                int16_t api,
                int16_t version,
                const void *request)
{
    struct world *world = actor->world;
    assert(node_id >= 1 && node_id <= (int32_t)world->server_count);
    assert(node_id == actor->node_id || actor->in_flight == 0);
    struct actor_link *link = &actor->links[node_id - 1];
    if (link->actor == NULL) {
        wire_link_init(&link->wire, world->client_io,
                       sim_node_host(world->servers[node_id - 1].base.machine), WORLD_BROKER_PORT);
        link->actor = actor;
        link->wire.history = &world->history;
        link->wire.client_id = actor->client_id;
        link->wire.answered = on_response;
        link->wire.lost = on_disconnect;
    }
    link->wire.again_ms = 0;
    if (link->wire.stream == NULL) wire_link_turn(&link->wire);
    actor->node_id = node_id;
    actor->routing = false;
    if (actor->in_flight++ == 0) actor->deadline_ms = actor_now_ms(actor) + actor->timeout_ms;
    world_trace(world, "%s: %s to node%d", actor->name, wire_api(api)->name, node_id);
    wire_link_send(&link->wire, api, version, request);
}

int32_t actor_leader(struct actor *actor, uint32_t log)
{
    if (actor->routes[log].leader > 0) return actor->routes[log].leader;
    struct metadata_request_metadata_request_topic topic = {
        .name = view_of_string(actor->world->history.topics[log / HISTORY_PARTITIONS_MAX].name)};
    struct metadata_request request = {.topics.items = &topic, .topics.count = 1};
    actor->wanted_log = log;
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_METADATA, 12, &request);
    actor->routing = true;
    return 0;
}

int32_t actor_coordinator(struct actor *actor, enum actor_coordinator type, const char *key)
{
    if (actor->coordinators[type] > 0) return actor->coordinators[type];
    struct view name = view_of_string(key);
    struct find_coordinator_request request = {.key_type = (int8_t)type};
    int16_t version = actor_version(actor, type == ACTOR_GROUP ? 0 : 1, 6);
    if (version < 4) {
        request.key = name;
    } else {
        request.coordinator_keys.items = &name;
        request.coordinator_keys.count = 1;
    }
    actor->finding = type;
    actor_send(actor, world_any_broker(actor->world, &actor->chance), API_FIND_COORDINATOR, version,
               &request);
    return 0;
}

static int64_t due_ms(struct actor *actor)
{
    bool idle = actor->background ? actor->world->closing : actor->finished;
    int64_t step_ms = idle ? INT64_MAX : actor->next_ms;
    if (actor->in_flight == 0) return step_ms;
    return actor->pipelines ? MIN(step_ms, actor->deadline_ms) : actor->deadline_ms;
}

/* Checkers excuse what a node does while its disk or its memory fails. */
static void note_troubles(struct world *world)
{
    struct history *history = &world->history;
    bool troubled = false;
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct server *server = &world->servers[i];
        /* A shard that had no memory for metadata applies it some time after the repair. */
        bool recovering = history->trouble_us == INT64_MAX &&
                          !inspect_has_applied(world, server->id, world->metadata.ledger.end);
        troubled |= server->impaired && (server->repair_us != 0 || server->stopping || recovering);
    }
    bool ended = history->trouble_us == INT64_MAX || history->troubles != world->troubles_noted;
    if (troubled || ended) history->trouble_us = troubled ? INT64_MAX : sim_now_us(world->sim);
    if (!troubled && ended) history->troubles++;
    if (history->troubles != world->troubles_noted) history_power_cut(history); /* Of acks=1. */
    world->troubles_noted = history->troubles;
}

void actor_turn_all(struct world *world)
{
    note_troubles(world);
    int64_t until_ms = INT64_MAX;
    for (uint32_t i = 0; i < world->actor_count; i++)
        until_ms = MIN(until_ms, due_ms(world->actors[i]));
    io_turn(world->client_io, until_ms);
    int64_t now_ms = io_now_ms(world->client_io);
    for (uint32_t i = 0; i < world->actor_count; i++) {
        struct actor *actor = world->actors[i];
        if (due_ms(actor) > now_ms) continue;
        if (actor->in_flight > 0 && actor->deadline_ms <= now_ms)
            actor_disconnect(actor);
        else
            actor->kind->step(actor);
    }
}

void actor_audit_all(struct world *world)
{
    for (uint32_t i = 0; i < world->actor_count; i++) {
        struct actor *actor = world->actors[i];
        if (actor->kind->audit == NULL) continue;
        actor->finished = false;
        actor->kind->audit(actor);
    }
    io_wake(world->client_io);
}

void actor_free_all(struct world *world)
{
    for (uint32_t i = 0; i < world->actor_count; i++) {
        for (uint32_t k = 0; k < WORLD_SERVERS_MAX; k++)
            wire_link_free(&world->actors[i]->links[k].wire);
        free(world->actors[i]);
    }
}
