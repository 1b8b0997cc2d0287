/* actor_watcher.c - asks brokers for the report of `dohle top`, so that they count during faults.
 *
 * There are too few clients for one to lose its entry, so a shard's clients add up to its total. */
#include "core/activity/activity.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "sim/clients/actor.h"

static void step(struct actor *actor)
{
    struct describe_cluster_request request = {.endpoint_type = 1, .tags = ACTIVITY_REQUEST};
    actor->finished = !actor->world->storm;
    if (!actor->finished)
        actor_send(actor, world_any_broker(actor->world, &actor->chance), API_DESCRIBE_CLUSTER, 0,
                   &request);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    const struct describe_cluster_response *in = response;
    struct history *history = &actor->world->history;
    struct activity_counts difference = {0};
    struct activity_row row;
    struct reader report;
    assert(api == API_DESCRIBE_CLUSTER);
    actor_pause(actor, 200);
    if (!activity_entries_find(in->tags, &report) || reader_left(&report) == 0) {
        history_violation(history, "a broker sends no report of its activity");
        return;
    }
    while (activity_row_read(&report, &row)) {
        for (int i = 0; i < ACTIVITY_COUNTERS; i++) {
            if (row.kind == ACTIVITY_TOTAL) difference.values[i] += row.counts.values[i];
            if (row.kind == ACTIVITY_CLIENT) difference.values[i] -= row.counts.values[i];
        }
    }
    if (report.fault != READER_OK) history_violation(history, "an activity report is malformed");
    for (int i = 0; i < ACTIVITY_COUNTERS; i++)
        if (i != ACTIVITY_CPU_US && difference.values[i] != 0)
            history_violation(history, "the clients of an activity report differ from its total");
}

void actor_watcher_add(struct world *world)
{
    static const struct actor_kind kind = {"watcher", sizeof(struct actor), step, on_response,
                                           NULL};
    (void)actor_new(world, &kind);
}
