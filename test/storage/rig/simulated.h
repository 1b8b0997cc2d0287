/* simulated.h - a rig on a simulated machine. */
#pragma once

#include "io/sim/sim.h"
#include "test/storage/rig/rig.h"

static const struct sim_options world_options = {.waits = true,
                                                 .unhashed = true,
                                                 .disk_bytes = 256u << 20,
                                                 .forbid_blocking = true};

/* RIG_TRACE=1: print every disk call. */
static inline void rig_trace(void *context, const struct sim_trace *trace)
{
    (void)context;
    if (strcmp(trace->kind, "turn") == 0) return;
    print_message("%10lld %-10s %-50s at %-8llu size %-8llu -> %lld\n", (long long)trace->at_us,
                  trace->kind, trace->name, (unsigned long long)trace->offset,
                  (unsigned long long)trace->size, (long long)trace->result);
}

static inline struct sim_world *rig_world(uint64_t seed)
{
    struct sim_options options = world_options;
    if (getenv("RIG_TRACE") != NULL) options.trace = rig_trace;
    return sim_world_new(seed, &options);
}

static inline struct rig *rig_on(struct sim_node *node)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    memory_init(&rig->mem, 0);
    rig->io = sim_node_start(node);
    (void)snprintf(rig->dir, sizeof(rig->dir), "/tmp/d");
    (void)snprintf(rig->other, sizeof(rig->other), "/tmp/e");
    rig->config = LOG_CONFIG_DEFAULT;
    rig->config.timestamp_after_max_ms = INT64_MAX;
    rig->config.producer_id_expiration_ms = INT64_MAX;
    rig->config.segment_ms = INT64_MAX;
    rig->config.segment_bytes = 1200;
    rig->config.index_interval_bytes = 300;
    rig->config.file_delete_delay_ms = 0;
    return rig;
}

static inline void format(struct rig *rig)
{
    assert_int_equal(io_disk_mkdir(rig->io, rig->dir), 0);
    assert_int_equal(io_disk_sync_dir(rig->io, "/tmp"), 0);
    assert_int_equal(io_disk_sync_dir(rig->io, "/"), 0);
    struct log_meta meta = {.cluster_id = "MkU3OEVBNTcwNTJENDM2Qk", .node_id = 1, .version = 1};
    meta.directory_id = io_random_uuid(rig->io);
    assert_int_equal(log_meta_write(rig->io, rig->dir, &meta), 0);
}
