/* healer.c - see healer.h.
 *
 * A round takes the ranges of one replica in the order of their offsets:
 *
 *   IDLE -> CHOOSING -> SEEKING <-> WRITING
 *    ^       ^  |  |       |
 *    |       |  |  +-> COMMITTING (the ranges of one segment are done)
 *    |       +--|----------+--+
 *    +----------+
 *
 * A round ends early whenever something does not fit, and the next one starts afresh. */
#include "broker/healing/healer.h"

#include <errno.h>

#include "broker/broker.h"
#include "broker/healing/notice.h"
#include "broker/healing/patch.h"
#include "broker/healing/source.h"
#include "gen/problems.h"
#include "log/compaction/deletions.h"
#include "log/log_remote.h"

#define POLL_MS            20
#define RETRY_MIN_MS       100
#define RETRY_MAX_MS       5000
#define RETRY_NO_COPY_MS   30000
#define WAIT_MAX_MS        10000 /* For the log or the remote storage, while other replicas wait. */
#define HAND_OVER_WAIT_MS  1000  /* Most ranges are healed sooner. */
#define HAND_OVER_PAUSE_MS 10000
static_assert(HAND_OVER_PAUSE_MS < 30000, "a client must not reach its request.timeout.ms");
#define STEPS_PER_TURN 8U

enum healer_state {
    HEALER_IDLE,
    HEALER_CHOOSING,
    HEALER_SEEKING,
    HEALER_WRITING,
    HEALER_COMMITTING
};

struct healer {
    enum healer_state state;
    struct replica_key key;
    int64_t progress_ms;    /* Monotonic: when the round last advanced. */
    const char *obstacle;   /* See struct replica_damage. */
    bool needs_replacement; /* A range of this round can be healed only with the whole log. */
    int64_t commit_before;  /* The start of a range that must not share a rewrite, or -1. */

    struct log_loss range; /* The current one, or the last one. */
    int64_t offset;        /* The next that is wanted of it. */
    int64_t patched_end;   /* Of the last patch, or the start of the range. */
    bool is_whole;         /* No offset of it was passed over. */
    bool shares_rewrite;   /* The rewrite also has the patches of earlier ranges. */
    bool is_streak;        /* The source has sent the offsets before `offset`. */
    bool has_intact_peer;  /* A replica in the ISR has sent or compacted it, and has no damage. */
    bool peer_compacted;   /* Such a replica lacks offsets of it because of compaction. */
    enum {
        WANTS_ORIGINAL, /* Only its one corrupt batch, from a replica. */
        WANTS_OFFSETS,  /* Any batches that have its offsets. */
    } wants;
    struct heal_search search;
    int64_t resume; /* The lowest offset above `offset` that a source may have. */
    struct {        /* The replica with the most bytes from `offset` on, while all have too few. */
        enum { FULLEST_NONE, FULLEST_SO_FAR, FULLEST_CHOSEN } state;
        int32_t broker;
        uint32_t bytes;
    } fullest;
    struct heal_splice splice;
    struct source source;
    struct patch patch; /* In HEALER_WRITING: what is still to be put. */
};

/* The result of a step: 0 to go on at once, or when to try again. */
#define GO_ON 0

static bool is_in_isr(const struct replica *replica, int32_t broker)
{
    return image_ids_have(image_list(replica_metadata(replica), IMAGE_ISR), broker);
}

/* ---- the end of a round ---------------------------------------------------------------------- */

static int64_t pause_ms(const struct replica *replica)
{
    /* A leader's rounds hand its leadership over. */
    if (replacement_is_blocked(replica) && !replica_damage_is_busy(replica) &&
        !replica_leads(replica))
        return RETRY_NO_COPY_MS;
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; (range = log_damaged_range(replica->log, i)) != NULL; i++)
        if (range->state != LOG_LOSS_NO_COPY)
            return MIN((int64_t)RETRY_MIN_MS << MIN(replica->damage.healing->attempts, 8U),
                       RETRY_MAX_MS);
    return RETRY_NO_COPY_MS;
}

/* `replica` is NULL if it is gone. A review during the round has left `search_ms` 0. */
static int64_t end_round(struct node *node, struct replica *replica)
{
    struct healer *healer = node->replicas->healer;
    log_heal_end(node->logs);
    source_clear(&healer->source);
    healer->state = HEALER_IDLE;
    node->replicas->damaged_ms = 0;
    if (replica == NULL || replica->log == NULL) return GO_ON;
    replica->damage.healing->obstacle = healer->obstacle;
    if (replica->damage.healing->search_ms == 0) return GO_ON;
    int64_t delay_ms = pause_ms(replica);
    struct rounds *rounds = logs_rounds(node->logs, BACKGROUND_HEALING);
    if (delay_ms == RETRY_NO_COPY_MS)
        rounds_leave(rounds, &replica->damage.healing->round);
    else
        rounds_end_pass(rounds, &replica->damage.healing->round);
    int64_t until_hand_over_ms = replica->damage.healing->hand_over_ms - io_now_ms(node->io);
    if (until_hand_over_ms > 0 && replica_leads(replica))
        delay_ms = MIN(delay_ms, until_hand_over_ms);
    replica->damage.healing->search_ms = io_now_ms(node->io) + delay_ms;
    replica->damage.healing->attempts++;
    if (healer->search.must_wait)
        replica->damage.healing->waits = replica->damage.healing->attempts;
    return GO_ON;
}

static int64_t end_round_after(struct replica *replica, int log_result)
{
    struct healer *healer = replica->node->replicas->healer;
    if (log_result == LOG_E_FULL)
        healer->obstacle = "its log directory has no room for a new copy of the segment";
    else if (log_result == LOG_E_MEMORY)
        healer->obstacle = "there is not enough memory (dohle.memory.max)";
    else if (log_result == LOG_HEAL_E_UNREADABLE)
        healer->obstacle = "their segment has unreadable offsets that no running broker has; "
                           "`dohle repair TOPIC PARTITION --accept-loss` gives those up";
    else if (log_result == LOG_HEAL_E_BAD_COPY)
        healer->obstacle = "its disk has also damaged the new copy of the segment; if that "
                           "repeats, replace the disk";
    else if (log_result < 0 && log_result != -ECANCELED)
        healer->obstacle = "the segment cannot be written again; the broker's log has the reason";
    return end_round(replica->node, replica);
}

static int64_t poll_or_end(struct replica *replica)
{
    int64_t now_ms = io_now_ms(replica->node->io);
    if (now_ms < replica->node->replicas->healer->progress_ms + WAIT_MAX_MS)
        return now_ms + POLL_MS;
    return end_round(replica->node, replica);
}

/* ---- leadership ------------------------------------------------------------------------------ */

/* Whether a follower cannot join the ISR without the current range. */
static bool holds_follower_back(const struct replica *replica)
{
    int64_t end = replica->node->replicas->healer->range.end;
    const struct partition_member *member = NULL;
    for (uint32_t i = 0; (member = partition_member(replica->state, i)) != NULL; i++)
        if (!member->in_isr && member->end >= 0 && member->end < end) return true;
    return false;
}

static void hand_over_if_due(struct replica *replica)
{
    struct node *node = replica->node;
    struct replica_healing *healing = replica->damage.healing;
    int64_t now_ms = io_now_ms(node->io);
    if (!node->replicas->healer->has_intact_peer || !replica_leads(replica)) return;
    if (healing->hand_over_ms == 0) healing->hand_over_ms = now_ms + HAND_OVER_WAIT_MS;
    /* The pause is for damaged replicas that elect each other. Here the intact one is next. */
    if (replica_metadata(replica)->counts[IMAGE_ISR] == 2 && holds_follower_back(replica))
        healing->hand_over_ms = MIN(healing->hand_over_ms, now_ms + HAND_OVER_WAIT_MS);
    if (now_ms < healing->hand_over_ms || !repair_hand_over(replica)) return;
    healing->hand_over_ms = now_ms + HAND_OVER_PAUSE_MS;
    struct view topic = log_topic(replica->log);
    say(node->say, SAY_WARN, SAY_IN_BROKER,
        "partition %.*s-%d hands its leadership over, because another replica is intact" SEE_REPLICA_DAMAGED,
        (int)topic.size, (const char *)topic.data, replica->partition);
}

/* ---- choosing a range ------------------------------------------------------------------------ */

/* The first checked range that is `from` or follows it, or NULL. */
static const struct log_loss *range_from(const struct log *log, const struct log_loss *from)
{
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; (range = log_damaged_range(log, i)) != NULL; i++)
        if (range->state != LOG_LOSS_SUSPECTED &&
            (range->start != from->start ? range->start > from->start : range->end >= from->end))
            break;
    return range;
}

/* The current range as the log has it now, or NULL. */
static const struct log_loss *current_range(const struct healer *healer, const struct log *log)
{
    const struct log_loss *range = range_from(log, &healer->range);
    return range != NULL && range->start == healer->range.start && range->end == healer->range.end
               ? range
               : NULL;
}

static void begin_search(struct healer *healer, const struct replica *replica, int64_t offset)
{
    healer->offset = offset;
    healer->resume = healer->range.end;
    healer->is_streak = false;
    healer->wants = WANTS_OFFSETS;
    healer->fullest.state = FULLEST_NONE;
    source_first(&healer->source, replica);
    healer->state = HEALER_SEEKING;
}

static int64_t commit(struct node *node)
{
    log_heal_commit(node->logs);
    node->replicas->healer->state = HEALER_COMMITTING;
    return GO_ON;
}

static int64_t choose(struct healer *healer, struct replica *replica)
{
    struct log *log = replica->log;
    struct log_loss after = {.start = healer->range.start, .end = healer->range.end + 1};
    const struct log_loss *range = range_from(log, &after);
    healer->shares_rewrite = log_heal_status(replica->node->logs) == LOG_OK;
    if (healer->shares_rewrite && (range == NULL || range->start == healer->commit_before ||
                                   !log_heal_covers(replica->node->logs, range, range->start)))
        return commit(replica->node);
    if (range == NULL && !healer->needs_replacement) replacement_cancel(replica, CAUSE_HEALING);
    if (range == NULL) return end_round(replica->node, replica);
    healer->range = *range;
    healer->patched_end = range->start;
    healer->is_whole = true;
    healer->peer_compacted = false;
    healer->search = (struct heal_search){.accepted = range->state == LOG_LOSS_ACCEPTED,
                                          .attempts = replica->damage.healing->attempts -
                                                      replica->damage.healing->waits};
    bool compacts = log_config_of(log)->cleanup_compact;
    bool is_inner_hole = range->place == LOG_LOSS_HOLE && !log_heal_inserts(log, range);
    healer->splice = (struct heal_splice){
        .compacted = compacts || range->sparse,
        .may_hide_gap = range->may_hide_gap,
        .cleaned = range->end <= log_cleaned_end(log),
        .has_markers = log_has_transactions(log),
        .unreplayed = is_inner_hole || range->start < log_unreplayed_end(log),
        .had_bytes = range->end_bytes - range->at_bytes,
        .age_ms = INT64_MAX,
        .delete_retention_ms = compacts ? MIN(log_config_of(log)->delete_retention_ms,
                                              replica_history_lowest_retention_ms(replica))
                                        : 0,
    };
    begin_search(healer, replica,
                 range->place == LOG_LOSS_HEADER ? range->end
                                                 : MAX(range->start, log_local_start(log)));
    if (range->may_hide_gap && range->batch.end > healer->offset &&
        range->batch.end - range->batch.start < range->end - range->start)
        healer->wants = WANTS_ORIGINAL;
    return GO_ON;
}

/* ---- seeking its batches --------------------------------------------------------------------- */

static bool awaits_replacement(const struct replica *replica)
{
    return (replica->replacement.causes & CAUSE_HEALING) != 0;
}

/* Whether the offsets that no source has are no loss, though a gap here could lack a tombstone. */
static bool was_compacted_away(const struct healer *healer)
{
    return !healer->is_whole && healer->peer_compacted &&
           heal_outcome_of(&healer->search) == HEAL_NO_COPY;
}

static bool replace_whole_log(struct healer *healer, struct replica *replica)
{
    if (!(healer->is_whole && healer->has_intact_peer) && !was_compacted_away(healer)) return false;
    healer->has_intact_peer = true; /* It must lead if the ISR cannot spare this replica yet. */
    if (awaits_replacement(replica)) return true;
    if (repair_refetch(replica, CAUSE_HEALING) != KAFKA_NONE) return false;
    if (!awaits_replacement(replica)) return true; /* It must finish an earlier fetch first. */
    struct view topic = log_topic(replica->log);
    say(replica->node->say, SAY_WARN, SAY_IN_BROKER,
        "partition %.*s-%d is fetched again whole, because offsets %lld to %lld of the other "
        "replica may not fit the rest of this log" SEE_REPLICA_DAMAGED,
        (int)topic.size, (const char *)topic.data, replica->partition,
        (long long)healer->range.start, (long long)healer->range.end - 1);
    return true;
}

static void report_no_copy(const struct replica *replica, const struct log_loss *range)
{
    struct view topic = log_topic(replica->log);
    if (range->state == LOG_LOSS_NO_COPY) return;
    say(replica->node->say, SAY_ERROR, SAY_IN_BROKER,
        range->unreadable
            ? "partition %.*s-%d cannot read offsets %lld to %lld, and no other copy has them; it keeps trying" SEE_REPLICA_DAMAGED
            : "partition %.*s-%d has no intact copy of offsets %lld to %lld" SEE_RECORDS_LOST,
        (int)topic.size, (const char *)topic.data, replica->partition, (long long)range->start,
        (long long)range->end - 1);
}

/* If compaction has removed the range's first batch from the source, the batch before the range
 * limits its age. False: that one is being read. */
static bool limit_age(struct healer *healer, struct replica *replica)
{
    struct batch_header before;
    if (healer->splice.age_ms != INT64_MAX || heal_splice_is_safe(&healer->splice)) return true;
    int result = log_read_header(replica->log, healer->range.start - 1, &before);
    int64_t now_ms = io_wall_ms(replica->node->io);
    if (result == LOG_OK && before.base_offset < healer->range.start && before.max_timestamp >= 0 &&
        before.max_timestamp <= now_ms)
        healer->splice.age_ms = now_ms - before.max_timestamp;
    return result != LOG_LATER;
}

static const char *risk_of(const struct heal_splice *splice)
{
    if (splice->may_be_uncommitted)
        return "their only copy may never have been committed; "
               "`dohle repair TOPIC PARTITION --accept-loss` takes it all the same";
    return "their only copy could bring a deleted key back or split a transaction; "
           "`dohle repair TOPIC PARTITION --accept-loss` takes it all the same";
}

/* A range that waits for the operator discards the patches of its whole rewrite. So the round
 * starts again, and commits the earlier ranges first. No rewrite can keep an unreadable range. */
static void retry_earlier_ranges(struct healer *healer)
{
    if (!healer->shares_rewrite || healer->range.unreadable ||
        healer->range.start <= healer->commit_before)
        return;
    healer->commit_before = healer->range.start;
    healer->range = (struct log_loss){.start = -1, .end = -1};
}

/* The search has reached the end of the range. */
static int64_t end_range(struct healer *healer,
                         struct replica *replica,
                         const struct log_loss *range)
{
    enum heal_outcome outcome = heal_outcome_of(&healer->search);
    bool fits = range->place == LOG_LOSS_HEADER || range->end <= log_local_start(replica->log) ||
                (healer->is_whole ? heal_splice_is_safe(&healer->splice)
                                  : heal_partial_splice_is_safe(&healer->splice));
    bool replaces = (!fits || was_compacted_away(healer)) && replace_whole_log(healer, replica);
    healer->needs_replacement |= replaces;
    if (replaces || (!fits && !healer->search.accepted)) {
        healer->obstacle =
            replaces ? "the whole log must be fetched again" : risk_of(&healer->splice);
        log_heal_end(replica->node->logs);
        /* After other refusals a copy may still fit, by the size that a rewrite would change. */
        if (!replaces && healer->splice.unreplayed && healer->splice.transactional)
            retry_earlier_ranges(healer);
        healer->state = HEALER_CHOOSING;
        return GO_ON;
    }
    if (!healer->is_whole && outcome == HEAL_RETRY) {
        healer->obstacle =
            healer->search.replica_down
                ? "a replica that may have them is down; start it, or reassign the partition without it"
                : "a copy that may have them cannot be read at present";
        if (healer->search.accepted) return end_round(replica->node, replica);
    }
    if (healer->is_whole || outcome == HEAL_GIVE_UP) {
        int result = log_heal_status(replica->node->logs) == LOG_OK
                         ? LOG_OK
                         : log_heal_begin(replica->log, range);
        if (result != LOG_OK)
            return result == LOG_LATER ? poll_or_end(replica) : end_round_after(replica, result);
    } else if (healer->splice.fetched_bytes == 0 && outcome == HEAL_NO_COPY) {
        report_no_copy(replica, range);
        log_damage_sought(replica->log, range->start, LOG_LOSS_NO_COPY);
    }
    healer->state = HEALER_CHOOSING;
    return GO_ON;
}

/* A replica may have fewer bytes than the range had because of compaction, or because it has lost
 * them too. So such a patch counts only once no other replica has had more. */
static bool defers_patch(struct healer *healer, const struct log_loss *range)
{
    uint32_t bytes = healer->patch.found.batches.size;
    if (!range->sparse || healer->source.kind != SOURCE_REPLICA ||
        healer->fullest.state == FULLEST_CHOSEN || healer->patch.found.end < range->end ||
        healer->splice.fetched_bytes + bytes >= MAX(healer->splice.had_bytes, 1U))
        return false;
    if (healer->fullest.state == FULLEST_NONE || bytes > healer->fullest.bytes) {
        healer->fullest.broker = healer->source.broker;
        healer->fullest.bytes = bytes;
    }
    healer->fullest.state = FULLEST_SO_FAR;
    return true;
}

/* The source has sent nothing that can be used. */
static void note_failure(struct healer *healer,
                         const struct replica *replica,
                         const struct log_loss *range)
{
    const struct source *source = &healer->source;
    bool unready = source->state == SOURCE_UNREADY;
    healer->search.source_failed |=
        source->state == SOURCE_FAILED || unready || healer->patch.corrupt;
    if (source->state != SOURCE_DOWN && !unready) return;
    healer->search.replica_down = true;
    /* Otherwise the replicas would differ once it returns. */
    healer->search.must_wait |=
        range->place == LOG_LOSS_CORRUPT &&
        !image_ids_have(image_list(replica_metadata(replica), IMAGE_REMOVING), source->broker);
}

static void take_response(struct healer *healer,
                          struct replica *replica,
                          const struct log_loss *range)
{
    struct source *source = &healer->source;
    bool peer_in_isr = source->kind == SOURCE_REPLICA && is_in_isr(replica, source->broker);
    struct patch_request request = {
        .log = replica->log,
        .range = range,
        .offset = healer->offset,
        .least = healer->patched_end,
        .in_sync = peer_in_isr && is_in_isr(replica, replica->node->options.node_id),
        .source_is_current = peer_in_isr || source->kind == SOURCE_REMOTE,
        .cleaned_end = source->kind == SOURCE_REPLICA ? source->reader.peer.cleaned_end : 0,
    };
    int64_t now_ms = io_wall_ms(replica->node->io);
    if (source->kind == SOURCE_REPLICA &&
        source->reader.peer.wall_ms > now_ms + healer->splice.clock_lag_ms)
        healer->splice.clock_lag_ms = source->reader.peer.wall_ms - now_ms;
    healer->patch = healer->wants == WANTS_ORIGINAL ? patch_of_original(&request, source->batches)
                                                    : patch_of(&request, source->batches);
    if (healer->patch.found.end > healer->offset && !defers_patch(healer, range)) {
        healer->has_intact_peer |= peer_in_isr && !source->has_damage;
        log_damage_sought(replica->log, range->start, LOG_LOSS_CERTAIN);
        healer->state = HEALER_WRITING;
        return;
    }
    if (healer->wants == WANTS_ORIGINAL) {
        source_next(source, replica);
        return;
    }
    if (healer->is_streak) {
        begin_search(healer, replica, healer->offset);
        return;
    }
    int64_t next = MIN(source->next, healer->patch.next);
    if (next > healer->offset) healer->resume = MIN(healer->resume, next);
    healer->peer_compacted |= peer_in_isr && source->state == SOURCE_RESPONDED &&
                              !source->has_damage && !range->sparse &&
                              healer->patch.next <= source->reader.peer.sparse_end;
    note_failure(healer, replica, range);
    source_next(source, replica);
}

static int64_t seek(struct healer *healer, struct replica *replica, const struct log_loss *range)
{
    struct source *source = &healer->source;
    if (healer->offset >= range->end) return end_range(healer, replica, range);
    if (source->kind != SOURCE_REPLICA && healer->wants == WANTS_ORIGINAL)
        begin_search(healer, replica, healer->offset);
    if (source->kind != SOURCE_REPLICA && healer->fullest.state == FULLEST_SO_FAR) {
        healer->fullest.state = FULLEST_CHOSEN;
        source_return(source, healer->fullest.broker);
    }
    if (source->kind == SOURCE_NONE) {
        healer->is_whole = false;
        begin_search(healer, replica, healer->resume);
        return GO_ON;
    }
    int64_t offset = healer->offset;
    if (healer->wants == WANTS_ORIGINAL) offset = MAX(offset, range->batch.start);
    if (source->state == SOURCE_UNASKED) source_ask(source, replica, offset);
    if (source->state == SOURCE_ASKING) return INT64_MAX;
    int64_t now_ms = io_now_ms(replica->node->io);
    if (source->state == SOURCE_UNASKED && now_ms < healer->progress_ms + WAIT_MAX_MS)
        return now_ms + POLL_MS;
    if (source->state == SOURCE_UNASKED) source->state = SOURCE_FAILED;
    healer->progress_ms = now_ms;
    take_response(healer, replica, range);
    return GO_ON;
}

/* A patch with more bytes than the range had may have a value whose tombstone this log lacks, or
 * lack a tombstone itself. That is decided before it is put, because a long hole is committed in
 * parts. LOG_OK: there is a sign of compaction. Otherwise as log_find_later_gap(). */
static int find_compaction(const struct healer *healer, struct log *log)
{
    const struct heal_splice *splice = &healer->splice;
    if (splice->compacted || splice->may_hide_gap || healer->search.accepted ||
        splice->fetched_bytes + healer->patch.found.batches.size <= splice->had_bytes)
        return LOG_NOT_FOUND;
    return healer->patch.compacted ? LOG_OK : log_find_later_gap(log, healer->range.end);
}

/* end_range() then finds that the batches do not fit. */
static int64_t reject_patch(struct healer *healer)
{
    healer->splice.compacted = true;
    healer->splice.fetched_bytes += healer->patch.found.batches.size;
    assert(!heal_splice_is_safe(&healer->splice));
    healer->offset = healer->range.end;
    healer->state = HEALER_SEEKING;
    source_clear(&healer->source);
    return GO_ON;
}

/* Whether the patch that was just put may have records that a later leader has replaced. */
static bool may_be_uncommitted(const struct healer *healer, const struct replica *replica)
{
    const struct source *source = &healer->source;
    return healer->patch.may_diverge &&
           (source->kind == SOURCE_SET_ASIDE ||
            (source->kind == SOURCE_REPLICA && !is_in_isr(replica, source->broker)));
}

/* The next request goes to the same source. */
static int64_t put_patch(struct healer *healer,
                         struct replica *replica,
                         const struct log_loss *range)
{
    struct logs *logs = replica->node->logs;
    struct patch *patch = &healer->patch;
    int result = find_compaction(healer, replica->log);
    if (result != LOG_NOT_FOUND)
        return result == LOG_LATER ? poll_or_end(replica) : reject_patch(healer);
    result = log_heal_status(logs) == LOG_OK ? LOG_OK : log_heal_begin(replica->log, range);
    if (result != LOG_OK)
        return result == LOG_LATER ? poll_or_end(replica) : end_round_after(replica, result);
    if (!log_heal_covers(logs, range, patch->found.start)) return commit(replica->node);
    patch->found.buf = healer->source.buf;
    log_heal_put(logs, &patch->found);
    healer->splice.fetched_bytes += patch->found.batches.size;
    healer->splice.may_be_uncommitted |= may_be_uncommitted(healer, replica);
    healer->splice.transactional |= patch->transactional;
    healer->splice.compacted |= patch->compacted;
    healer->splice.source_behind |=
        MAX(patch->found.cleaned_end, patch->found.start) < log_sparse_end(replica->log);
    int64_t now_ms = io_wall_ms(replica->node->io);
    if (patch->first_ms >= 0) healer->splice.age_ms = MAX(now_ms - patch->first_ms, 0);
    healer->offset = healer->patched_end = patch->found.end;
    healer->state = HEALER_SEEKING;
    source_clear(&healer->source);
    /* The sources before it lacked an earlier offset, so they are asked again if it runs out. */
    healer->is_streak = true;
    return GO_ON;
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* The replica that is due, or NULL. */
static struct replica *next_replica(struct node *node)
{
    struct replicas *replicas = node->replicas;
    replicas->damaged_ms = INT64_MAX;
    list_foreach (link, &replicas->damaged) {
        struct replica *replica = container_of(link, struct replica_healing, link)->replica;
        if (replica->log == NULL || !log_is_ready(replica->log) ||
            log_damaged_range(replica->log, 0) == NULL) {
            replica_damage_end_healing(replica);
        } else if (replica->damage.healing->search_ms <= io_now_ms(node->io)) {
            return replica;
        } else {
            replicas->damaged_ms = MIN(replicas->damaged_ms, replica->damage.healing->search_ms);
        }
    }
    return NULL;
}

static int64_t begin_round(struct node *node)
{
    struct replicas *replicas = node->replicas;
    int64_t now_ms = io_now_ms(node->io);
    if (process_closing(node->process)) return INT64_MAX;
    if (now_ms < replicas->damaged_ms) return replicas->damaged_ms;
    if (!replicas_registered(node) || log_heal_status(node->logs) != LOG_NOT_FOUND)
        return now_ms + POLL_MS;
    struct replica *replica = next_replica(node);
    if (replica == NULL) return replicas->damaged_ms;
    replicas->damaged_ms = 0;
    if (replicas->healer == NULL) replicas->healer = mem_take(node->mem, sizeof(*replicas->healer));
    if (replicas->healer == NULL) return now_ms + RETRY_MIN_MS;
    *replicas->healer = (struct healer){
        .state = HEALER_CHOOSING,
        .key = replica->key,
        .progress_ms = now_ms,
        .commit_before = -1,
        .range = {.start = -1, .end = -1}
    };
    replica->damage.healing->search_ms = now_ms + 1;
    rounds_begin_pass(logs_rounds(node->logs, BACKGROUND_HEALING), &replica->damage.healing->round);
    list_remove(&replica->damage.healing->link); /* The others go first next time. */
    list_append(&replicas->damaged, &replica->damage.healing->link);
    return GO_ON;
}

static int64_t step(struct node *node)
{
    struct healer *healer = node->replicas->healer;
    if (healer == NULL || healer->state == HEALER_IDLE) return begin_round(node);
    if (healer->source.state == SOURCE_ASKING) return INT64_MAX;
    struct replica *replica = replica_find(node, healer->key.topic_id, healer->key.partition);
    if (replica != NULL && replica->damage.healing == NULL) replica = NULL; /* A new one. */
    if (replica == NULL || replica->log == NULL || !log_is_ready(replica->log) ||
        replica_metadata(replica) == NULL || replacement_has_begun(replica) ||
        process_closing(node->process))
        return end_round(node, replica);
    hand_over_if_due(replica);
    int status = log_heal_status(node->logs);
    if (status == LOG_LATER) {
        healer->progress_ms = io_now_ms(node->io);
        return healer->progress_ms + RETRY_MIN_MS; /* The end of its job starts a turn too. */
    }
    if (status != LOG_OK && status != LOG_NOT_FOUND) return end_round_after(replica, status);
    if (healer->state == HEALER_COMMITTING) {
        log_heal_end(node->logs);
        healer->state = HEALER_CHOOSING;
        return GO_ON;
    }
    if (healer->state == HEALER_CHOOSING) return choose(healer, replica);
    /* A read can change the log's list, so it comes before current_range(). */
    if (healer->offset >= healer->range.end && !limit_age(healer, replica))
        return poll_or_end(replica);
    const struct log_loss *range = current_range(healer, replica->log);
    if (range == NULL) return end_round(node, replica);
    return healer->state == HEALER_SEEKING ? seek(healer, replica, range)
                                           : put_patch(healer, replica, range);
}

int64_t healer_turn(struct node *node)
{
    int64_t notice_ms = notices_turn(node);
    int64_t next_ms = GO_ON;
    for (uint32_t i = 0; i < STEPS_PER_TURN && next_ms == GO_ON; i++)
        next_ms = step(node);
    if (next_ms != GO_ON && node->replicas->healer != NULL &&
        node->replicas->healer->state == HEALER_IDLE)
        healer_free(node);
    return MIN(next_ms, notice_ms);
}

void healer_free(struct node *node)
{
    struct healer *healer = node->replicas->healer;
    if (healer == NULL) return;
    source_clear(&healer->source);
    node->replicas->healer = mem_put(node->mem, healer, sizeof(*healer));
}
