/* tier_repair.c - completes a replica's producer state and leader epochs from remote segments. */
#include <stdio.h>

#include "broker/tier/tier_inside.h"
#include "broker/tier/tier_metadata.h"
#include "broker/tier/tier_read.h"
#include "core/tier/remote_history.h"
#include "log/log_lost_epochs.h"

/* ---- a lost producer snapshot ---------------------------------------------------------------- */

/* It may outlive the partition and the replica. */
struct restoration {
    struct log_task task;
    struct log_remote_state state;
    struct tier_bytes snapshot;
    struct mem *mem;
};

static void restoration_free(struct log_task *task)
{
    struct restoration *restoration = container_of(task, struct restoration, task);
    if (restoration->snapshot.buf != NULL) buf_release(restoration->snapshot.buf);
    mem_put(restoration->mem, restoration, sizeof(*restoration));
}

static const struct remote_segment *segment_ending_at(const struct remote_index *index,
                                                      const struct remote_lineage *lineage,
                                                      int64_t end)
{
    for (uint32_t i = remote_index_count(index); i-- > 0;) {
        const struct remote_segment *segment = remote_index_at(index, i);
        if (segment->offset_end == end && remote_index_readable(segment) &&
            remote_segment_common_end(segment, lineage) == end)
            return segment;
    }
    return NULL;
}

/* Also before an attempt, whose failure then shows and delays the next. Copying clears it. */
static void report_snapshot(struct tier_partition *p, int64_t offset, const char *state)
{
    char problem[256];
    (void)snprintf(problem, sizeof(problem), "%020lld.snapshot is missing or corrupt, and %s",
                   (long long)offset, state);
    tier_partition_report(p, TIER_COPY, problem);
}

bool tier_repair_snapshot(struct tier_partition *p,
                          struct replica *replica,
                          const struct remote_lineage *lineage)
{
    int64_t offset = log_lost_snapshot(replica->log);
    const struct remote_segment *segment = segment_ending_at(&p->index, lineage, offset);
    if (segment == NULL) {
        report_snapshot(p, offset,
                        "no remote segment ends at that offset; delete the records before it");
        return true;
    }
    struct restoration *restoration = mem_get(replica->node->mem, sizeof(*restoration));
    if (restoration == NULL) return false;
    *restoration = (struct restoration){.task.done = restoration_free, .mem = replica->node->mem};
    int result = tier_read_index(replica, segment, TIER_INDEX_PRODUCERS, &restoration->snapshot);
    if (result != LOG_OK) {
        restoration_free(&restoration->task);
        if (result == LOG_LATER) return false;
        report_snapshot(p, offset, "its copy cannot be read from remote storage");
        return true;
    }
    report_snapshot(p, offset, "is being restored from remote storage");
    restoration->state =
        (struct log_remote_state){.end = offset, .producer_snapshot = restoration->snapshot.bytes};
    replica_suspend(replica);
    log_restore_snapshot(replica->log, &restoration->state, &restoration->task);
    (void)replica_open(replica); /* If the log has refused, lead again at once. */
    return true;
}

/* ---- lost leader epochs ---------------------------------------------------------------------- */

bool tier_repair_lost_epochs(struct tier_partition *p, struct replica *replica)
{
    struct log *log = replica->log;
    int32_t leader = replica_metadata(replica)->leader;
    if (!log_has_lost_epochs(log) ||
        (leader != IMAGE_NO_LEADER && leader != replica->node->options.node_id))
        return false;
    tier_metadata_refresh(p->metadata, tier_interval_ms(p->tier) / 2);
    if (!tier_partition_fresh(p)) return true;
    int64_t end = log_local_start(log);
    struct arena *scratch = &p->tier->scratch;
    struct remote_history history = {
        .start = log_start(log),
        .end = end,
        .removed_end = p->removed_end,
        .next_epoch = end == log_end_assigned(log) ? INT32_MAX : log_epoch_at(log, end),
        .epochs = arena_take(scratch, remote_history_capacity(&p->index) * sizeof(*history.epochs)),
    };
    if (history.epochs == NULL || !remote_history_derive(&p->index, &history)) return false;
    struct log_epoch *epochs = arena_take(scratch, history.count * sizeof(*epochs));
    if (epochs == NULL) return false;
    for (uint32_t i = 0; i < history.count; i++)
        epochs[i] = (struct log_epoch){history.epochs[i].epoch, history.epochs[i].start};
    if (log_restore_epochs(log, epochs, history.count) == LOG_OK) repair_reopen(replica);
    return true;
}

/* ---- epochs in a compaction gap -------------------------------------------------------------- */

int tier_repair_epochs(struct tier_partition *p, struct log *log, int64_t offset)
{
    struct remote_lineage lineage;
    const struct remote_segment *segment =
        remote_index_find_epoch(&p->index, REMOTE_ANY_EPOCH, offset);
    if (segment == NULL || segment->offset_end >= log_high_watermark(log)) return LOG_NOT_FOUND;
    struct log_epoch *epochs =
        arena_take(&p->tier->scratch, segment->epoch_count * sizeof(*epochs));
    if (epochs == NULL || !tier_lineage(p->tier, log, &lineage)) return LOG_E_MEMORY;
    int64_t from = MAX(remote_segment_common_end(segment, &lineage), offset);
    uint32_t count = 0;
    for (uint32_t i = 0; i < segment->epoch_count; i++) {
        struct log_epoch epoch = {segment->epochs[i].epoch, MAX(segment->epochs[i].start, from)};
        if (epoch.start >= segment->offset_end) break;
        if (count > 0 && epoch.start <= epochs[count - 1].start) count--; /* That has no offsets. */
        if (epoch.epoch < 0 || (count > 0 && (epoch.epoch <= epochs[count - 1].epoch ||
                                              epoch.start <= epochs[count - 1].start)))
            return LOG_NOT_FOUND;
        epochs[count++] = epoch;
    }
    if (count == 0 || epochs[0].start != from) return LOG_NOT_FOUND;
    return log_adopt_gap_epochs(log, epochs, count, segment->offset_end);
}
