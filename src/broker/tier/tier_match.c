/* tier_match.c - see tier_match.h.
 *
 * No copy has an earlier largest timestamp than its segment. And a batch near the end must be the
 * same in both, because two histories of a partition stay different once they have diverged. The
 * metadata usually has the CRC of the copy's last batch. Otherwise a batch is downloaded. */
#include "broker/tier/tier_match.h"

#include "broker/tier/tier_read.h"
#include "log/log_remote.h"

#define LOAD_RETRY_MS    100
#define FAILURE_RETRY_MS 1000

enum match { MATCH_SAME, MATCH_OTHER, MATCH_UNREADABLE, MATCH_LOADING, MATCH_FAILED };

static void report_kept(struct tier_partition *p,
                        const struct log_segment_info *segment,
                        enum match match)
{
    const char *reason =
        match == MATCH_OTHER
            ? "remote storage has other records at their offsets, as after the restore of a "
              "controller;"
            : "this broker cannot read the remote segment to compare them; restore the object, or "
              "configure the key pair that encrypted it; or else";
    if (p->match_logged == match && p->match_logged_base == segment->base) return;
    p->match_logged_base = segment->base;
    p->match_logged = (uint8_t)match;
    say(p->tier->node->say, SAY_WARN, SAY_IN_LOG,
        "%s-%d: keeping the local segments from offset %lld on, because %s copy the records that "
        "you need to another topic, and then run `dohle topic delete-records %s --partition %d "
        "--before-offset %lld`",
        p->topic, p->name.partition, (long long)segment->base, reason, p->topic, p->name.partition,
        (long long)segment->end);
}

/* Compaction may have changed any other batch differently on each replica. */
static bool is_comparable(const struct batch_header *header, int64_t offset)
{
    return header->magic >= 2 && header->base_offset <= offset &&
           header->record_count > header->last_offset_delta &&
           (header->attributes & BATCH_DELETE_HORIZON) == 0;
}

static enum match compare_batches(struct replica *replica,
                                  const struct remote_segment *copy,
                                  int64_t offset)
{
    struct batch_header local = {0};
    struct batch_header remote = {0};
    int result = log_read_header(replica->log, offset, &local);
    if (result == LOG_E_DAMAGED) return MATCH_SAME; /* The copy is all that is left. */
    if (result == LOG_OK) result = tier_read_header(replica, copy, offset, &remote);
    if (result == LOG_LATER) return MATCH_LOADING;
    if (result == LOG_NOT_FOUND) return MATCH_SAME; /* Compaction has removed the batch. */
    if (result == LOG_E_REMOTE) return MATCH_UNREADABLE;
    if (result != LOG_OK) return MATCH_FAILED;
    if (!is_comparable(&local, offset) || !is_comparable(&remote, offset)) return MATCH_SAME;
    return local.base_offset == remote.base_offset && local.crc == remote.crc ? MATCH_SAME
                                                                              : MATCH_OTHER;
}

/* Whether the local log has the copy's records up to `last`, which is below `usable_end`. */
static enum match match_copy(struct replica *replica,
                             const struct remote_segment *copy,
                             int64_t usable_end,
                             int64_t last)
{
    if (copy->last_crc != 0 && usable_end == copy->offset_end) {
        struct batch_header local = {0};
        int result = log_read_header(replica->log, copy->offset_end - 1, &local);
        if (result == LOG_LATER) return MATCH_LOADING;
        if (result == LOG_OK && local.crc == copy->last_crc) return MATCH_SAME;
    }
    return compare_batches(replica, copy, last);
}

/* Replicas roll at different offsets, so a segment may span several copies. While one is loaded,
 * those before it are not compared again, because the cache may have room for only one. */
static enum match match_segment(struct tier_partition *p,
                                const struct remote_log *state,
                                const struct log_segment_info *segment)
{
    if (segment->has_timestamps && segment->base >= state->local_start &&
        segment->largest_ms >
            remote_index_max_timestamp(&p->index, &state->lineage, segment->base, segment->end))
        return MATCH_OTHER;
    int64_t offset = MAX(segment->base, state->local_start);
    if (p->matched_end < segment->end) offset = MAX(offset, p->matched_end);
    enum match match = MATCH_SAME;
    while (match == MATCH_SAME && offset < segment->end && segment->size_bytes > 0) {
        int64_t usable_end = 0;
        const struct remote_segment *copy =
            remote_index_find(&p->index, &state->lineage, offset, &usable_end);
        if (copy == NULL || copy->offset_first >= segment->end) break;
        assert(usable_end > offset);
        match = match_copy(tier_partition_replica(p), copy, usable_end,
                           MIN(usable_end, segment->end) - 1);
        if (match == MATCH_SAME) offset = usable_end;
    }
    p->matched_end = match == MATCH_LOADING ? offset : 0;
    return match;
}

int64_t tier_match_end(struct tier_partition *p,
                       struct log *log,
                       const struct remote_log *state,
                       int64_t end)
{
    int64_t checked = MAX(state->local_start, log_remote_end(log));
    for (uint32_t i = 0; checked < end && i < log_segments(log); i++) {
        struct log_segment_info segment;
        if (log_segment_describe(log, i, &segment) != LOG_OK) {
            tier_partition_review_in(p, LOAD_RETRY_MS);
            return checked;
        }
        if (segment.end > end) break;
        if (segment.end <= checked) continue;
        enum match match = match_segment(p, state, &segment);
        if (match == MATCH_SAME) continue;
        if (match == MATCH_OTHER || match == MATCH_UNREADABLE) {
            report_kept(p, &segment, match);
            return MAX(segment.base, state->local_start);
        }
        tier_partition_review_in(p, match == MATCH_LOADING ? LOAD_RETRY_MS : FAILURE_RETRY_MS);
        return MAX(segment.base, checked);
    }
    return end;
}
