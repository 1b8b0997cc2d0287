/* tier_match.c - see tier_match.h.
 *
 * No copy has an earlier largest timestamp than its segment. And the segment's last record, or a
 * later one, must be the same in the copy, because two histories of a partition stay different once
 * they have diverged. The metadata usually has the CRC of the copy's last batch. Otherwise batches
 * are downloaded. A record that only one side has proves nothing: compaction may have removed it,
 * or it may belong to another history. */
#include "broker/tier/tier_match.h"

#include <stdio.h>

#include "broker/tier/tier_read.h"
#include "log/log_remote.h"
#include "record/batch_compare.h"

#define LOAD_RETRY_MS    100
#define FAILURE_RETRY_MS 1000
#define COMPARISONS_MAX  8 /* In one turn of the event loop. */

enum match {
    MATCH_SAME,
    MATCH_OTHER, /* The copy has other records, or lacks the local ones. */
    MATCH_UNREADABLE,
    MATCH_LOADING,
    MATCH_FAILED,
    MATCH_UNKNOWN, /* Only for one batch: a later one decides. */
};

static void report_kept(struct tier_partition *p,
                        const struct log_segment_info *segment,
                        enum match match)
{
    const struct node *node = p->tier->node;
    char reason[TIER_FAILURE_BYTES] =
        "this broker cannot read the remote segment to compare them; restore the object, or "
        "configure the key pair that encrypted it; or else";
    if (p->match_logged == match && p->match_logged_base == segment->base) return;
    p->match_logged_base = segment->base;
    p->match_logged = (uint8_t)match;
    if (match == MATCH_OTHER)
        (void)snprintf(reason, sizeof(reason),
                       "remote storage has other records at their offsets, or lacks some of them; "
                       "if the topic used to be compacted, run `dohle repair %s %d --refetch "
                       "--broker %d`; if a controller was restored from a backup,",
                       p->topic, p->name.partition, node->options.node_id);
    say(node->say, SAY_WARN, SAY_IN_LOG,
        "%s-%d: keeping the local segments from offset %lld on, because %s copy the records that "
        "you need to another topic, and then run `dohle topic delete-records %s --partition %d "
        "--before-offset %lld`",
        p->topic, p->name.partition, (long long)segment->base, reason, p->topic, p->name.partition,
        (long long)segment->end);
}

static enum match match_of_failure(int result)
{
    if (result == LOG_LATER) return MATCH_LOADING;
    return result == LOG_E_REMOTE ? MATCH_UNREADABLE : MATCH_FAILED;
}

/* The last offset of the last readable local batch in [from, end), by bisection. LOG_NOT_FOUND:
 * there is none. */
static int find_last_batch(struct log *log, int64_t from, int64_t end, int64_t *last)
{
    int found = LOG_NOT_FOUND;
    for (int64_t offset = end - 1; from < end; offset = from + (end - from) / 2) {
        struct batch_header header = {0};
        struct buf *bytes = NULL;
        int result = log_read_batch(log, offset, &header, &bytes);
        buf_release(bytes);
        if (result != LOG_OK && result != LOG_NOT_FOUND && result != LOG_E_DAMAGED) return result;
        if (result == LOG_OK && header.base_offset < end) {
            *last = MAX(batch_last_offset(&header), offset);
            from = *last + 1;
            found = LOG_OK;
        } else {
            end = offset;
        }
    }
    return found;
}

/* Compare the copy's first batch from `*offset` on with the local batch there. After MATCH_UNKNOWN,
 * `*offset` is the next one to try. */
static enum match compare_batch(struct replica *replica,
                                const struct remote_segment *copy,
                                int64_t usable_end,
                                int64_t *offset)
{
    struct batch_header remote = {0};
    struct batch_header local = {0};
    struct tier_bytes remote_bytes = {0};
    struct buf *local_bytes = NULL;
    int result = tier_read_batch(replica, copy, *offset, &remote, &remote_bytes);
    if (result != LOG_OK) return result == LOG_NOT_FOUND ? MATCH_OTHER : match_of_failure(result);
    int64_t next = MAX(batch_last_offset(&remote), *offset) + 1;
    result =
        remote.base_offset >= usable_end
            ? LOG_NOT_FOUND
            : log_read_batch(replica->log, MAX(*offset, remote.base_offset), &local, &local_bytes);
    enum match match = MATCH_UNKNOWN;
    if (result == LOG_OK && local.base_offset >= next) {
        next = local.base_offset;
    } else if (result == LOG_OK) {
        enum batch_comparison comparison = batch_compare(
            replica->node->mem, view_of(local_bytes->data, batch_size(&local)), remote_bytes.bytes);
        if (comparison != BATCH_COPY_UNKNOWN)
            match = comparison == BATCH_COPY_SAME ? MATCH_SAME : MATCH_OTHER;
    } else if (result != LOG_E_DAMAGED) {
        match = result == LOG_NOT_FOUND ? MATCH_OTHER : match_of_failure(result);
    }
    buf_release(local_bytes);
    buf_release(remote_bytes.buf);
    if (match == MATCH_UNKNOWN) *offset = next;
    return match;
}

static bool has_last_batch(struct log *log, const struct remote_segment *copy, int *result)
{
    struct batch_header local = {0};
    *result = log_read_header(log, copy->offset_end - 1, &local);
    return *result == LOG_OK && local.base_offset < copy->offset_end && local.crc == copy->last_crc;
}

/* Whether the local records in [from, end) are those of the copy. `end` is at most `usable_end`. */
static enum match match_copy(struct tier_partition *p,
                             const struct remote_segment *copy,
                             int64_t usable_end,
                             int64_t from,
                             int64_t end)
{
    struct replica *replica = tier_partition_replica(p);
    int result = LOG_OK;
    if (copy->last_crc != 0 && usable_end == copy->offset_end &&
        has_last_batch(replica->log, copy, &result))
        return MATCH_SAME;
    int64_t offset = 0;
    if (result != LOG_LATER) result = find_last_batch(replica->log, from, end, &offset);
    if (result == LOG_NOT_FOUND) return MATCH_SAME; /* No readable record would be deleted. */
    if (result != LOG_OK) return match_of_failure(result);
    if (p->match_cursor < usable_end) offset = MAX(offset, p->match_cursor);
    enum match match = MATCH_UNKNOWN;
    for (int i = 0; match == MATCH_UNKNOWN && offset < usable_end && i < COMPARISONS_MAX; i++)
        match = compare_batch(replica, copy, usable_end, &offset);
    if (match == MATCH_UNKNOWN) match = offset < usable_end ? MATCH_LOADING : MATCH_OTHER;
    p->match_cursor = match == MATCH_LOADING ? offset : 0;
    return match;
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
        match = match_copy(p, copy, usable_end, MAX(offset, copy->offset_first),
                           MIN(usable_end, segment->end));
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
