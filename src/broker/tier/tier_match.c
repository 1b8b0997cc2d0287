/* tier_match.c - see tier_match.h.
 *
 * core/tier/remote_verdict.h chooses how each copy is compared, and judges the result. A downloaded
 * copy must have every readable local batch. The log stores how far the comparison has come, so
 * that a restart does not repeat it. Copies may overlap, and a read may use any of them, so each is
 * compared.
 *
 * One partition of a shard compares at a time, and a small piece in each review. */
#include "broker/tier/tier_match.h"

#include <stdio.h>

#include "broker/tier/tier_read.h"
#include "gen/problems.h"
#include "log/log_remote.h"

#define LOAD_RETRY_MS    100
#define FAILURE_RETRY_MS 1000
#define TURN_MS          1000
#define SKIPS_MAX        256 /* Corrupt offsets and empty batches in a row, in one review. */
#define PIECE_BYTES      (64U * 1024U)

enum match {
    MATCH_SAME,
    MATCH_OTHER, /* The copy lacks a local batch. */
    MATCH_UNREADABLE,
    /* These have no result yet. */
    MATCH_FAILED,
    MATCH_LOADING,
    MATCH_UNFINISHED, /* A piece was the same. */
    MATCH_QUEUED,
};

/* ---- comparing batches ----------------------------------------------------------------------- */

static enum match match_of_failure(int result)
{
    if (result == LOG_LATER) return MATCH_LOADING;
    return result == LOG_E_REMOTE || result == LOG_E_DAMAGED ? MATCH_UNREADABLE : MATCH_FAILED;
}

/* Advance `*offset` to `end`, if `remote` is the only local batch with records in between. It may
 * be NULL. The copy is all that is left of a corrupt batch. */
static enum match compare_up_to(struct log *log,
                                const struct batch_header *remote,
                                int64_t *offset,
                                int64_t end)
{
    for (int skipped = 0; *offset < end; skipped++) {
        struct batch_header local = {0};
        if (skipped == SKIPS_MAX) return MATCH_UNFINISHED;
        int result = log_read_header(log, *offset, &local);
        if (result == LOG_E_DAMAGED) {
            ++*offset;
            continue;
        }
        if (result == LOG_NOT_FOUND) break;
        if (result != LOG_OK) return match_of_failure(result);
        if (local.base_offset >= end) break;
        bool same =
            remote != NULL && local.base_offset == remote->base_offset && local.crc == remote->crc;
        if (same) break;
        if (local.record_count != 0) return MATCH_OTHER;
        *offset = MAX(batch_last_offset(&local), *offset) + 1;
    }
    *offset = end;
    return MATCH_SAME;
}

static enum match compare_piece(struct replica *replica,
                                const struct remote_segment *copy,
                                int64_t *offset,
                                int64_t end)
{
    struct tier_batches piece = {0};
    struct log_read read = {.offset = *offset, .offset_end = end, .max_bytes = PIECE_BYTES};
    int result = tier_read_segment(replica, copy, &read, &piece);
    if (result != LOG_OK) return match_of_failure(result);
    if (piece.data.buf == NULL) return compare_up_to(replica->log, NULL, offset, end);
    struct batch_scan scan = batch_scan_of(piece.data.bytes);
    struct batch_header remote;
    struct view bytes;
    enum match match = MATCH_SAME;
    while (match == MATCH_SAME && batch_next(&scan, &remote, &bytes))
        match =
            compare_up_to(replica->log, &remote, offset, MIN(batch_last_offset(&remote) + 1, end));
    buf_release(piece.data.buf);
    return match == MATCH_SAME && *offset < end ? MATCH_UNFINISHED : match;
}

/* ---- taking turns ---------------------------------------------------------------------------- */

bool tier_match_has_turn(const struct tier_partition *p)
{
    return p->tier->comparisons.next == &p->comparison;
}

static bool request_turn(struct tier_partition *p)
{
    struct tier *tier = p->tier;
    p->wants_comparison = true;
    if (list_empty(&p->comparison)) list_append(&tier->comparisons, &p->comparison);
    if (tier_match_has_turn(p) && tier->turn_end_ms == 0)
        tier->turn_end_ms = tier_now_ms(tier) + TURN_MS;
    return tier_match_has_turn(p);
}

void tier_match_yield(struct tier_partition *p)
{
    struct tier *tier = p->tier;
    bool wanted = p->wants_comparison;
    bool had_turn = tier_match_has_turn(p);
    p->wants_comparison = false;
    if (wanted && (!had_turn || tier_now_ms(tier) < tier->turn_end_ms)) return;
    list_remove(&p->comparison);
    if (wanted) list_append(&tier->comparisons, &p->comparison);
    if (!had_turn) return;
    tier->turn_end_ms = 0;
    if (!list_empty(&tier->comparisons))
        tier_partition_review_in(
            container_of(tier->comparisons.next, struct tier_partition, comparison), 1);
}

/* ---- one partition --------------------------------------------------------------------------- */

/* Whether the log still has all offsets of the copy that anyone may read. */
static bool is_local(const struct log *log, const struct remote_segment *copy)
{
    return MAX(copy->offset_first, log_start(log)) >= log_local_start(log);
}

static enum remote_method method_for(const struct tier_partition *p,
                                     const struct remote_segment *copy,
                                     int64_t usable_end)
{
    const struct log_content_crc *crc = &p->match.crc;
    enum remote_role role = p->leader_epoch < 0                     ? REMOTE_ROLE_FOLLOWER
                            : p->leader_epoch == copy->leader_epoch ? REMOTE_ROLE_LEADER_OF_COPY
                                                                    : REMOTE_ROLE_LEADER;
    bool has_crc = copy->content_crc != 0 && usable_end == copy->offset_end &&
                   (crc->offset < copy->offset_end || crc->value == copy->content_crc);
    return remote_verdict_method(remote_index_evidence(copy), role, has_crc);
}

/* Compute more of the CRC of the local batches. MATCH_SAME: it is complete. */
static enum match advance_crc(struct tier_partition *p, struct log *log, int64_t end)
{
    if (p->match.crc.offset >= end) return MATCH_SAME;
    if (!request_turn(p)) return MATCH_QUEUED;
    int result = log_content_crc_advance(log, &p->match.crc, end);
    if (result == LOG_LATER) return MATCH_LOADING;
    if (result != LOG_OK) p->match.crc = (struct log_content_crc){.offset = end};
    return MATCH_UNFINISHED;
}

static enum match download(struct tier_partition *p,
                           struct replica *replica,
                           const struct remote_segment *copy,
                           int64_t end)
{
    if (!request_turn(p)) return MATCH_QUEUED;
    enum match match = compare_piece(replica, copy, &p->match.offset, end);
    p->wants_comparison = match == MATCH_LOADING || match == MATCH_UNFINISHED;
    return match;
}

/* Advance p->match.offset towards p->match.end, as far as the copy has the local records.
 * MATCH_SAME: its verdict lets the local segments go. */
static enum match match_copy(struct tier_partition *p,
                             struct replica *replica,
                             const struct remote_segment *copy,
                             const struct remote_lineage *lineage)
{
    static const enum remote_records results[] = {[MATCH_SAME] = REMOTE_RECORDS_EQUAL,
                                                  [MATCH_OTHER] = REMOTE_RECORDS_UNEQUAL,
                                                  [MATCH_UNREADABLE] = REMOTE_RECORDS_UNREADABLE};
    int64_t usable_end = remote_index_usable_end(copy, lineage);
    int64_t end = MIN(usable_end, p->match.end);
    if (p->match.offset >= end ||
        (!remote_index_readable(copy) && copy->state != REMOTE_COPY_STARTED))
        return MATCH_SAME;
    struct remote_evidence evidence = remote_index_evidence(copy);
    enum remote_method method = method_for(p, copy, usable_end);
    if (method == REMOTE_METHOD_NONE)
        return remote_verdict_permits(evidence, REMOTE_USE_DELETE_LOCAL) ? MATCH_SAME
                                                                         : MATCH_UNREADABLE;
    enum match match = method == REMOTE_METHOD_CRC ? advance_crc(p, replica->log, copy->offset_end)
                                                   : download(p, replica, copy, end);
    if (match >= ARRAY_SIZE(results)) return match;
    /* An equal part says nothing about the offsets that the log no longer has, or not yet. */
    bool whole =
        method == REMOTE_METHOD_CRC || (end == copy->offset_end && is_local(replica->log, copy));
    if (match != MATCH_SAME || whole)
        remote_index_set_records(&p->index, copy->id, results[match]);
    else if (evidence.records != REMOTE_RECORDS_EQUAL)
        remote_index_set_records(&p->index, copy->id, REMOTE_RECORDS_NOT_COMPARED);
    return match;
}

/* Compare the copies of the offsets from `from` to `end` in the order of the index, or go on with
 * an unfinished pass. Raises log_verified_end(). */
static enum match match_copies(struct tier_partition *p,
                               struct replica *replica,
                               const struct remote_lineage *lineage,
                               int64_t from,
                               int64_t end)
{
    const struct remote_index *index = &p->index;
    const struct remote_segment *resumed = remote_index_get(index, p->match.copy);
    if (resumed != NULL && (from < p->match.from || resumed->offset_end <= from ||
                            MIN(p->match.end, end) <= resumed->offset_first))
        resumed = NULL;
    p->match.from = from;
    p->match.end = resumed != NULL ? MIN(p->match.end, end) : end;
    uint32_t count = remote_index_count(index);
    for (uint32_t i = remote_index_first_reaching(index, from); i < count; i++) {
        const struct remote_segment *copy = remote_index_at(index, i);
        if (copy->offset_first >= p->match.end) break;
        if (resumed != NULL && copy != resumed) continue;
        if (resumed == NULL) {
            p->match.offset = copy->offset_first;
            p->match.crc = (struct log_content_crc){.offset = copy->offset_first};
        }
        resumed = NULL;
        p->match.copy = copy->id;
        p->match.offset = MAX(p->match.offset, from);
        enum match match = match_copy(p, replica, copy, lineage);
        if (match == MATCH_SAME) continue;
        int64_t next = i + 1 < count ? remote_index_at(index, i + 1)->offset_first : INT64_MAX;
        log_raise_verified_end(replica->log, MIN(p->match.offset, next));
        return match;
    }
    assert(resumed == NULL);
    p->match.copy = (struct uuid){{0}};
    log_raise_verified_end(replica->log, p->match.end);
    return p->match.end < end ? MATCH_UNFINISHED : MATCH_SAME;
}

/* The local segment that has `offset`. False: the log cannot tell now. */
static bool find_segment(struct log *log, int64_t offset, struct log_segment_info *out)
{
    for (uint32_t i = 0; log_segment_describe(log, i, out) == LOG_OK; i++)
        if (out->end > offset || out->active) return true;
    return false;
}

static void report_kept(struct tier_partition *p, struct log *log, int64_t offset, enum match match)
{
    const struct node *node = p->tier->node;
    struct log_segment_info segment;
    char reason[TIER_FAILURE_BYTES] =
        "this broker cannot read the remote segment to compare them; restore the object, or "
        "configure the key pair that encrypted it; or else";
    if (!find_segment(log, offset, &segment)) {
        tier_partition_review_in(p, FAILURE_RETRY_MS);
        return;
    }
    if (p->match_logged == match && p->match_logged_base == segment.base) return;
    p->match_logged_base = segment.base;
    p->match_logged = (uint8_t)match;
    if (match == MATCH_OTHER)
        (void)snprintf(reason, sizeof(reason),
                       "remote storage has other records at their offsets, or lacks some of them; "
                       "if the topic used to be compacted, run `dohle repair %s %d --refetch "
                       "--broker %d`; if a controller was restored from a backup,",
                       p->topic, p->name.partition, node->options.node_id);
    /* DeleteRecords stops at the high watermark, and followers may be waiting for this copy. */
    char first_step[TIER_FAILURE_BYTES] = "";
    if (p->leader_epoch >= 0 && segment.end > log_high_watermark(log))
        (void)snprintf(
            first_step, sizeof(first_step),
            "; if the ISR stays below min.insync.replicas, begin with `dohle topic alter "
            "%s --config min.insync.replicas=1`, and restore that config at the end",
            p->topic);
    say(node->say, SAY_WARN, SAY_IN_LOG,
        "%s-%d: keeping the local segments from offset %lld on, because %s copy the records that "
        "you need to another topic, and then run `dohle topic delete-records %s --partition %d "
        "--before-offset %lld`%s" SEE_TIER_COPY_FAILING,
        p->topic, p->name.partition, (long long)segment.base, reason, p->topic, p->name.partition,
        (long long)segment.end, first_step);
}

const char *tier_match_problem(const struct tier_partition *p)
{
    if (p->match_logged == MATCH_SAME || p->mode == REMOTE_MODE_OFF) return NULL;
    return "a remote segment is unreadable or has other records, so local segments are kept; "
           "this broker's log has the remedy";
}

const struct remote_segment *tier_match_unchecked(const struct tier_partition *p)
{
    const struct remote_segment *copy = remote_index_get(&p->index, p->match.copy);
    if (copy == NULL || !remote_index_readable(copy)) return NULL;
    struct remote_evidence evidence = remote_index_evidence(copy);
    bool settled = evidence.objects == REMOTE_OBJECTS_FOUND ||
                   remote_verdict_permits(evidence, REMOTE_USE_DELETE_COPY);
    return settled ? NULL : copy;
}

bool tier_match_has_passed(const struct tier_partition *p, const struct remote_segment *copy)
{
    const struct replica *replica = tier_partition_replica(p);
    return replica != NULL && is_local(replica->log, copy) &&
           copy->offset_end <= log_verified_end(replica->log);
}

/* A copy can appear below the verified offset, for example if an operator writes old records to the
 * metadata topic again, or restores an object. The comparison then goes back to that copy. */
static void note_new_copies(struct tier_partition *p, struct log *log)
{
    uint64_t version = remote_index_version(&p->index);
    int64_t first = remote_index_take_returned(&p->index);
    if (version != log_verified_copies(log))
        first = MIN(first, remote_index_first_changed(&p->index, log_verified_copies(log)));
    else if (first == INT64_MAX)
        return;
    if (first <= MAX(log_verified_end(log), p->match.from)) p->match.copy = (struct uuid){{0}};
    log_set_verified_copies(log, version, first);
}

int64_t tier_match_end(struct tier_partition *p,
                       struct log *log,
                       const struct remote_log *state,
                       int64_t end)
{
    struct replica *replica = tier_partition_replica(p);
    note_new_copies(p, log);
    if (end > log_end_written(log)) { /* Later batches cannot be read yet. */
        end = log_end_written(log);
        tier_partition_review_in(p, LOAD_RETRY_MS);
    }
    int64_t from = MAX(state->local_start, log_verified_end(log));
    struct uuid before = p->match.copy;
    enum match match = MATCH_SAME;
    if (from < end)
        match =
            replica == NULL ? MATCH_FAILED : match_copies(p, replica, &state->lineage, from, end);
    if (match == MATCH_SAME || !uuid_equal(before, p->match.copy)) log_store_verified_end(log);
    switch (match) {
    case MATCH_SAME: p->match_logged = MATCH_SAME; break;
    case MATCH_QUEUED: break;
    case MATCH_OTHER:
    case MATCH_UNREADABLE: report_kept(p, log, p->match.offset, match); break;
    case MATCH_FAILED: tier_partition_review_in(p, FAILURE_RETRY_MS); break;
    case MATCH_UNFINISHED: tier_partition_review_in(p, 1); break;
    case MATCH_LOADING: tier_partition_review_in(p, LOAD_RETRY_MS); break;
    }
    return MIN(MAX(from, log_verified_end(log)), end);
}
