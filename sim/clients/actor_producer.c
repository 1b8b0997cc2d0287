/* actor_producer.c - a producer with up to five batches in flight, to the partitions of one leader.
 *
 * An idempotent one retries its batches in order until they are acknowledged. The others send each
 * batch once; with acks=1 that leaves uncommitted records on deposed leaders. */
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

#define WINDOW_MAX 5U /* Kafka's limit for idempotence. */

struct producer {
    struct actor actor;
    uint32_t number;
    enum actor_producer type;
    int64_t id;
    uint32_t sequences[HISTORY_LOGS_MAX];
    struct calls_batch window[WINDOW_MAX]; /* Oldest first. */
    uint32_t window_count, sent_count;
    uint32_t final_log; /* After the faults, every partition must accept a write. */
};

static void add_batch(struct producer *producer, uint32_t log)
{
    struct chance *chance = &producer->actor.chance;
    const struct history *history = &producer->actor.world->history;
    struct calls_batch *batch = &producer->window[producer->window_count++];
    *batch = (struct calls_batch){.log = log,
                                  .first.producer = producer->number,
                                  .first.number = producer->sequences[log],
                                  .count = 1 + chance_below(chance, 1 + chance_below(chance, 12)),
                                  .producer_id = producer->id,
                                  .sequence = (int32_t)producer->sequences[log],
                                  .leader_only = producer->type == ACTOR_ACKS_1,
                                  .restarts = history->restarts,
                                  .power_cuts = history->power_cuts};
    producer->sequences[log] += batch->count;
}

/* A leader accepts any sequence from an unknown producer, so a partition's first batch goes alone.
 */
static bool may_add(const struct producer *producer, uint32_t log)
{
    const struct actor *actor = &producer->actor;
    for (uint32_t i = 0; i < producer->window_count; i++)
        if (producer->window[i].log == log && producer->window[i].sequence == 0) return false;
    return producer->window_count == 0 ||
           (producer->window_count < WINDOW_MAX && actor->routes[log].leader == actor->node_id);
}

static void add_work(struct producer *producer)
{
    struct actor *actor = &producer->actor;
    struct world *world = actor->world;
    if (world->storm) {
        bool scratch = producer->type == ACTOR_ACKS_1 &&
                       world->history.topic_count == WORLD_TOPICS &&
                       chance_percent(&actor->chance, 50);
        uint32_t log = scratch ? WORLD_SCRATCH_LOG : world_any_log(world, &actor->chance);
        if (may_add(producer, log)) add_batch(producer, log);
    } else if (producer->window_count == 0) {
        while (producer->final_log < HISTORY_LOGS_MAX &&
               !world_is_data_log(world, producer->final_log))
            producer->final_log++;
        actor->finished = producer->id < 0 || producer->final_log == HISTORY_LOGS_MAX;
        if (!actor->finished) add_batch(producer, producer->final_log++);
    }
}

static void step(struct actor *actor)
{
    struct producer *producer = container_of(actor, struct producer, actor);
    bool rests = actor->world->storm && !actor->world->busy && chance_percent(&actor->chance, 40);
    actor_pause(actor, rests ? 300 : 10);
    actor->next_ms++;
    if (actor->in_flight != producer->sent_count) return;
    if (producer->type == ACTOR_IDEMPOTENT && producer->id < 0) {
        struct init_producer_id_request request = {
            .transactional_id = VIEW_NULL, .producer_id = -1, .producer_epoch = -1};
        actor_send(actor, world_any_broker(actor->world, &actor->chance), API_INIT_PRODUCER_ID, 4,
                   &request);
        return;
    }
    /* A late DeleteTopics can remove the scratch topic for good. */
    if (!actor->world->storm && producer->type == ACTOR_ACKS_1)
        producer->window_count = producer->sent_count;
    if (producer->sent_count == producer->window_count) add_work(producer);
    while (producer->sent_count < producer->window_count) {
        const struct calls_batch *batch = &producer->window[producer->sent_count];
        if (actor->in_flight > 0 && actor->routes[batch->log].leader != actor->node_id) break;
        if (!calls_produce(actor, batch)) break;
        producer->sent_count++;
    }
    /* A full window waits for a response, a timeout or the end of the connection. */
    if (producer->sent_count == WINDOW_MAX || (!actor->world->storm && actor->in_flight > 0))
        actor->next_ms += 50;
}

/* Kafka's producer snapshots hold only the last batch. A leader that has loaded one rejects the
 * retry of an earlier batch, which must then turn out to be in the log. */
static bool may_be_forgotten(const struct producer *producer)
{
    const struct world *world = producer->actor.world;
    const struct calls_batch *batch = &producer->window[0];
    bool followed = false;
    for (uint32_t i = 1; i < producer->window_count; i++)
        followed |= producer->window[i].log == batch->log;
    return followed && !(world_is_single(world) && batch->restarts == world->history.restarts);
}

/* Whether the oldest batch needs no retry after this error. */
static bool is_written(struct producer *producer, int16_t error)
{
    struct actor *actor = &producer->actor;
    const struct calls_batch *batch = &producer->window[0];
    if (error != KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER || producer->id < 0 ||
        !may_be_forgotten(producer))
        return actor_succeeded(actor, error);
    excuse(actor->world, EXCUSE_FORGOTTEN_BATCH);
    bool stored =
        inspect_ledger(actor->world, batch->log)->next[producer->number] > batch->first.number;
    if (stored)
        actor->backoff_ms = 0;
    else
        actor_retry(actor, error);
    return stored;
}

static void on_disconnect(struct actor *actor)
{
    struct producer *producer = container_of(actor, struct producer, actor);
    producer->sent_count = 0;
    if (producer->type != ACTOR_IDEMPOTENT) producer->window_count = 0;
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct producer *producer = container_of(actor, struct producer, actor);
    if (api == API_INIT_PRODUCER_ID) {
        const struct init_producer_id_response *in = response;
        if (!actor_succeeded(actor, in->error_code)) return;
        history_producer_id(&actor->world->history, in->producer_id);
        producer->id = in->producer_id;
        return;
    }
    int16_t error = calls_produced(actor, &producer->window[0], response);
    /* The scratch topic may have been deleted. */
    actor->strict = producer->window[0].log != WORLD_SCRATCH_LOG;
    if (!is_written(producer, error)) {
        on_disconnect(actor);
        return;
    }
    producer->sent_count--;
    memmove(producer->window, producer->window + 1,
            --producer->window_count * sizeof(producer->window[0]));
}

void actor_producer_add(struct world *world, enum actor_producer type)
{
    static const struct actor_kind kind = {"producer", sizeof(struct producer), step, on_response,
                                           NULL};
    struct producer *producer = actor_new(world, &kind);
    assert(world->producer_count < HISTORY_PRODUCERS_MAX);
    producer->number = world->producer_count++;
    producer->type = type;
    producer->id = -1;
    producer->actor.pipelines = producer->actor.strict = true;
    producer->actor.disconnected = on_disconnect;
    world->history.idempotent[producer->number] = type == ACTOR_IDEMPOTENT;
}
