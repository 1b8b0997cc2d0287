/* auth_lanes.c - see auth_lanes.h. */
#include "net/runtime/auth_lanes.h"

#include "net/runtime/runtime.h"

#define SECOND_LANE_JOBS 2U /* A shorter queue is not worth another thread. */

static uint32_t own_lane(const struct listener *listener)
{
    if (listener == NULL || listener->kind == WIRE_CONTROLLER) return 0;
    return listener->inter_broker ? 1 : 2;
}

void auth_lanes_start(struct shard *shard,
                      const struct listener *listener,
                      struct io_op *op,
                      int64_t (*run)(struct io *io, void *argument),
                      void *argument)
{
    uint32_t *jobs = shard->runtime->auth_jobs, lane = own_lane(listener);
    assert(lane + 1 < IO_AUTH_LANES);
    if (jobs[lane] >= jobs[lane + 1] + SECOND_LANE_JOBS) lane++;
    jobs[lane]++;
    runtime_job_start(shard, op, (enum io_compute_lane)(IO_COMPUTE_AUTH + lane), run, argument);
}

/* The lane that has the peer's jobs, or else the one with the fewest. */
static uint32_t blocking_lane(const struct net_runtime *runtime, uint64_t peer_hash)
{
    uint32_t best = 0;
    for (uint32_t i = 0; i < IO_NETWORK_LANES; i++) {
        uint32_t jobs = runtime->network_lanes[i].jobs;
        if (jobs > 0 && runtime->network_lanes[i].peer_hash == peer_hash) return i;
        if (jobs < runtime->network_lanes[best].jobs) best = i;
    }
    return best;
}

void auth_lanes_start_blocking(struct shard *shard,
                               uint64_t peer_hash,
                               struct io_op *op,
                               int64_t (*run)(struct io *io, void *argument),
                               void *argument)
{
    struct net_runtime *runtime = shard->runtime;
    uint32_t lane = blocking_lane(runtime, peer_hash);
    if (runtime->network_lanes[lane].jobs++ == 0)
        runtime->network_lanes[lane].peer_hash = peer_hash;
    runtime_job_start(shard, op, (enum io_compute_lane)(IO_COMPUTE_NETWORK + lane), run, argument);
}

void auth_lanes_done(struct shard *shard, const struct io_op *op)
{
    uint32_t lane = (uint32_t)op->job.lane - IO_COMPUTE_AUTH;
    assert(lane < IO_AUTH_LANES + IO_NETWORK_LANES);
    uint32_t *jobs = lane < IO_AUTH_LANES
                         ? &shard->runtime->auth_jobs[lane]
                         : &shard->runtime->network_lanes[lane - IO_AUTH_LANES].jobs;
    assert(*jobs > 0);
    --*jobs;
    runtime_job_done(shard);
}
