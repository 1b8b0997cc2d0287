/* latency.c - see latency.h. */
#include "net/latency.h"

#include "gen/api/keys.h"
#include "gen/fetch_request.h"
#include "net/shard.h"

_Static_assert(API_KEY_END <= LATENCY_FOLLOWER_FETCH, "no API may share the row of followers");

static int row_of(const struct request *request)
{
    if (request->api->key != API_FETCH) return request->api->key;
    const struct fetch_request *fetch = request->message;
    bool replica =
        fetch != NULL && (fetch->replica_id >= 0 || fetch->replica_state.replica_id >= 0);
    return replica ? LATENCY_FOLLOWER_FETCH : API_FETCH;
}

/* Another shard may have set the request's times, by a clock that it read later. */
static void observe_phases(struct latency_times *times, const struct request *request, int64_t ms)
{
    int64_t queue_ms = MIN(MAX(request->handled_ms - request->arrived_ms, 0), ms);
    int64_t local_ms = MIN(request->local_ms, ms - queue_ms);
    histogram_observe(&times->phases[LATENCY_QUEUE], queue_ms * 1000);
    histogram_observe(&times->phases[LATENCY_LOCAL], local_ms * 1000);
    histogram_observe(&times->phases[LATENCY_REMOTE], (ms - queue_ms - local_ms) * 1000);
    histogram_observe(&times->phases[LATENCY_TOTAL], ms * 1000);
}

void latency_observe(struct latency *latency, const struct request *request, int64_t now_ms)
{
    struct latency_row **row = &latency->rows[row_of(request)];
    if (UNLIKELY(*row == NULL)) *row = mem_get(request->shard->mem, sizeof(**row));
    if (*row == NULL) return;
    if (now_ms <= request->arrived_ms)
        (*row)->instant++;
    else
        observe_phases(&(*row)->current, request, now_ms - request->arrived_ms);
}

void latency_merge(struct latency_times *into, const struct latency_times *from)
{
    for (int phase = 0; phase < LATENCY_PHASES; phase++)
        histogram_merge(&into->phases[phase], &from->phases[phase]);
}

static struct latency_times current_of(const struct latency_row *row)
{
    struct latency_times times = row->current;
    for (int phase = 0; phase < LATENCY_PHASES; phase++)
        times.phases[phase].counts[0] += row->instant;
    return times;
}

static void start_period(struct latency_row *row)
{
    latency_merge(&row->older, &row->previous);
    row->previous = current_of(row);
    row->current = (struct latency_times){0};
    row->instant = 0;
}

void latency_advance(struct latency *latency, int64_t now_ms)
{
    if (now_ms < latency->period_end_ms) return;
    bool skipped = now_ms >= latency->period_end_ms + LATENCY_PERIOD_MS;
    latency->period_end_ms = now_ms + LATENCY_PERIOD_MS;
    for (int i = 0; i < LATENCY_APIS; i++) {
        if (latency->rows[i] == NULL) continue;
        start_period(latency->rows[i]);
        if (skipped) start_period(latency->rows[i]);
    }
}

void latency_read(const struct latency_row *row,
                  struct latency_times *all,
                  struct latency_times *recent)
{
    struct latency_times times = current_of(row);
    latency_merge(&times, &row->previous);
    latency_merge(recent, &times);
    latency_merge(all, &times);
    latency_merge(all, &row->older);
}

void latency_free(struct latency *latency, struct mem *mem)
{
    for (int i = 0; i < LATENCY_APIS; i++)
        latency->rows[i] = mem_put(mem, latency->rows[i], sizeof(struct latency_row));
}
