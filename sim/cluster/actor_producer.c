/* actor_producer.c - a producer. An idempotent one pipelines batches with acks=all and retries them
 * until they are acknowledged. The other sends each batch once with acks=1, which leaves
 * uncommitted records on deposed leaders. */
#include "gen/init_producer_id_request.h"
#include "gen/init_producer_id_response.h"
#include "sim/cluster/calls.h"
#include "sim/cluster/inspect.h"

#define WINDOW_MAX 3U

struct producer {
    struct actor actor;
    uint32_t number;
    bool idempotent;
    int64_t id;
    uint32_t sequences[HISTORY_LOGS_MAX];
    struct calls_batch window[WINDOW_MAX]; /* For one partition, oldest first. */
    uint32_t window_count;
    uint32_t final_log; /* After the faults, every partition must accept a write. */
};

static void fill_window(struct producer *producer, uint32_t log)
{
    struct chance *chance = &producer->actor.chance;
    /* A leader accepts any sequence from an unknown producer, so the first batch goes alone. */
    bool pipelined = producer->sequences[log] > 0 && chance_percent(chance, 40);
    producer->window_count = pipelined ? WINDOW_MAX : 1;
    for (uint32_t i = 0; i < producer->window_count; i++) {
        producer->window[i] = (struct calls_batch){.log = log,
                                                   .first.producer = producer->number,
                                                   .first.number = producer->sequences[log],
                                                   .count = 1 + chance_below(chance, 5),
                                                   .producer_id = producer->id,
                                                   .sequence = (int32_t)producer->sequences[log]};
        producer->sequences[log] += producer->window[i].count;
    }
}

static void next_window(struct producer *producer)
{
    struct actor *actor = &producer->actor;
    uint32_t partitions = world_data_partitions(actor->world);
    producer->window_count = 0;
    if (actor->world->storm) {
        bool scratch = !producer->idempotent && chance_percent(&actor->chance, 50);
        fill_window(producer,
                    scratch ? WORLD_SCRATCH_LOG : chance_below(&actor->chance, partitions));
    } else if (producer->idempotent && producer->final_log < partitions) {
        fill_window(producer, producer->final_log++);
    } else {
        actor->finished = true;
    }
}

static void step(struct actor *actor)
{
    struct producer *producer = container_of(actor, struct producer, actor);
    if (producer->idempotent && producer->id < 0) {
        struct init_producer_id_request request = {
            .transactional_id = VIEW_NULL, .producer_id = -1, .producer_epoch = -1};
        actor_send(actor, world_any_broker(actor->world, &actor->chance), API_INIT_PRODUCER_ID, 4,
                   &request);
        return;
    }
    if (producer->window_count == 0 || !producer->idempotent) next_window(producer);
    for (uint32_t i = 0; i < producer->window_count; i++)
        if (!calls_produce(actor, &producer->window[i])) return;
}

/* Kafka's producer snapshots hold only the last batch. A leader that has loaded one rejects the
 * retry of an earlier batch, which must then turn out to be in the log. */
static int16_t resolve_forgotten_batch(struct producer *producer)
{
    const struct calls_batch *batch = &producer->window[0];
    const struct ledger *ledger = inspect_ledger(producer->actor.world, batch->log);
    return ledger->next[producer->number] > batch->first.number ? KAFKA_NONE
                                                                : KAFKA_REQUEST_TIMED_OUT;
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
    if (error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER && producer->window_count > 1)
        error = resolve_forgotten_batch(producer);
    if (!actor_succeeded(actor, error)) return;
    producer->window_count--;
    memmove(producer->window, producer->window + 1,
            producer->window_count * sizeof(producer->window[0]));
    if (actor->world->storm) actor_pause(actor, 200);
}

void actor_producer_add(struct world *world, bool idempotent)
{
    static const struct actor_kind kind = {"producer", sizeof(struct producer), step, on_response,
                                           NULL};
    struct producer *producer = actor_new(world, &kind);
    producer->number = world->producer_count++;
    producer->idempotent = world->history.idempotent[producer->number] = idempotent;
    producer->id = -1;
}
