/* remote_policy.c - see remote_policy.h. */
#include "core/tier/remote_policy.h"

enum remote_copy remote_policy_copy(const struct remote_candidate *candidate,
                                    struct remote_limits lag,
                                    int64_t wall_ms)
{
    if (candidate->offset_end > candidate->last_stable) return REMOTE_COPY_UNSTABLE;
    if (lag.ms == 0 || lag.bytes == 0) return REMOTE_COPY_NOW;
    /* A timestamp in the future must not keep a segment local until then. */
    bool old = lag.ms > 0 && (candidate->max_timestamp_ms > wall_ms ||
                              candidate->max_timestamp_ms <= wall_ms - lag.ms);
    bool behind = lag.bytes > 0 && candidate->later_bytes >= (uint64_t)lag.bytes;
    return old || behind ? REMOTE_COPY_NOW : REMOTE_COPY_DELAYED;
}

uint64_t remote_policy_bytes_from(uint64_t size_bytes, int64_t first, int64_t end, int64_t from)
{
    if (from <= first) return size_bytes;
    if (from >= end) return 0;
    return (uint64_t)((double)size_bytes * (double)(end - from) / (double)(end - first));
}

/* A walk over the remote records of the log, from its start to copied_end. */
struct walk {
    struct remote_cursor cursor; /* Its offset is the end of the present step. */
    const struct remote_segment *segment;
    uint64_t bytes; /* Of the step's offsets. */
};

static struct walk walk_from(int64_t offset)
{
    return (struct walk){.cursor.offset = offset};
}

/* The lowest number of bytes per offset among the copies that have `from`, of which there must be
 * one. Lowers `*end` to where one of those copies ends or another begins. */
static double least_bytes_per_offset(const struct remote_log *log, int64_t from, int64_t *end)
{
    double least = (double)UINT32_MAX;
    for (uint32_t i = remote_index_first_reaching(log->index, from);
         i < remote_index_count(log->index); i++) {
        const struct remote_segment *copy = remote_index_at(log->index, i);
        if (copy->offset_first > from) {
            *end = MIN(*end, copy->offset_first);
            break;
        }
        if (copy->offset_end <= from || !remote_index_readable(copy)) continue;
        int64_t usable_end = remote_index_usable_end(copy, &log->lineage);
        if (usable_end <= from) continue;
        *end = MIN(*end, usable_end);
        least = MIN(least, copy->size_bytes / (double)(copy->offset_end - copy->offset_first));
    }
    return least;
}

/* A segment may be from before a restore, and larger than the true copies of its offsets. Returns
 * `bytes`, or less if the smallest copies of the offsets from `from` to `end` have less. */
static uint64_t least_bytes(const struct remote_log *log, int64_t from, int64_t end, uint64_t bytes)
{
    double least = 0;
    while (from < end) {
        int64_t next = end;
        double per_offset = least_bytes_per_offset(log, from, &next);
        least += per_offset * (double)(next - from);
        from = next;
    }
    return least + 1 < (double)bytes ? (uint64_t)least : bytes;
}

static bool walk_next(const struct remote_log *log, struct walk *walk)
{
    int64_t from = walk->cursor.offset;
    if (from >= log->copied_end) return false;
    const struct remote_segment *segment =
        remote_index_next(log->index, &log->lineage, &walk->cursor);
    if (segment == NULL || segment->offset_first >= log->copied_end) return false;
    walk->cursor.offset = MIN(walk->cursor.offset, log->copied_end);
    int64_t first = segment->offset_first;
    walk->bytes = remote_policy_bytes_from(segment->size_bytes, first, segment->offset_end, from) -
                  remote_policy_bytes_from(segment->size_bytes, first, segment->offset_end,
                                           walk->cursor.offset);
    if (!remote_index_permits(segment, REMOTE_USE_DECIDE_RETENTION))
        walk->bytes = least_bytes(log, MAX(from, first), walk->cursor.offset, walk->bytes);
    walk->segment = segment;
    return true;
}

int64_t remote_policy_first_offset(const struct remote_log *log)
{
    assert(log->log_start <= log->local_start && log->local_start <= log->copied_end);
    struct walk walk = walk_from(log->log_start);
    if (!walk_next(log, &walk)) return log->local_start;
    return MAX(log->log_start, MIN(log->local_start, walk.segment->offset_first));
}

bool remote_policy_expired(const struct remote_log *log, const struct remote_segment *segment)
{
    return log->retention.ms >= 0 && segment->max_timestamp_ms < log->wall_ms - log->retention.ms;
}

/* How far the walk's present step, which begins at `from`, has expired. Its segment may be from
 * before a restore, so the other copies of those offsets must have expired too. */
static int64_t expired_end(const struct remote_log *log, const struct walk *walk, int64_t from)
{
    int64_t end = walk->cursor.offset;
    if (!remote_policy_expired(log, walk->segment)) return from;
    if (remote_index_permits(walk->segment, REMOTE_USE_DECIDE_RETENTION)) return end;
    for (uint32_t i = remote_index_first_reaching(log->index, from);
         i < remote_index_count(log->index); i++) {
        const struct remote_segment *other = remote_index_at(log->index, i);
        int64_t first = MAX(from, other->offset_first);
        if (first >= end) break;
        if (remote_index_readable(other) && !remote_policy_expired(log, other) &&
            remote_index_usable_end(other, &log->lineage) > first)
            return first;
    }
    return end;
}

int64_t remote_policy_log_start(const struct remote_log *log, uint64_t uncopied_bytes)
{
    struct remote_limits retention = log->retention;
    struct walk walk;
    int64_t first = remote_policy_first_offset(log);
    int64_t start = first;
    uint64_t total = uncopied_bytes;
    for (walk = walk_from(start); retention.bytes >= 0 && walk_next(log, &walk);)
        total += walk.bytes;
    for (walk = walk_from(start); walk_next(log, &walk); start = walk.cursor.offset) {
        bool excess = retention.bytes >= 0 && total - walk.bytes >= (uint64_t)retention.bytes;
        if (!excess) start = expired_end(log, &walk, start);
        if (!excess && start < walk.cursor.offset) break;
        if (retention.bytes >= 0) total -= walk.bytes;
    }
    if (start > first) return start;
    /* Compaction may have removed the offsets below the first epoch. */
    int64_t known = log->lineage.epoch_count > 0 ? log->lineage.epochs[0].start : first;
    return MIN(first, MAX(log->log_start, MAX(log->removed_end, known)));
}
