/* tier_partition.c - reviews one partition: gathers the facts for core/tier/remote_plan.h, and
 * carries out the plan. The steps that let records go are in tier_removal.c.
 *
 * A review runs once per remote.log.manager.task.interval.ms, and whenever the partition's
 * metadata, leader or configuration has changed, its log has rolled or its task has ended. It
 * derives everything from the index and the log, so nothing goes stale when either is replaced. */
#include <errno.h>
#include <stdio.h>

#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_match.h"
#include "broker/tier/tier_metadata.h"
#include "core/problem.h"
#include "log/compaction/deletions.h"
#include "log/log_damage.h"
#include "log/log_remote.h"
#include "log/log_repair.h"
#include "log/retention/expiry_clock.h"

#define RETRY_MS       100  /* While a log is loaded or a segment is sealed. */
#define POLL_MS        1000 /* While followers or a transaction are awaited. */
#define BACKOFF_MIN_MS 1000
#define FAILED_COPIES  3U /* See awaits_cleanup(). */

static void review_by(struct tier_partition *p, int64_t at_ms)
{
    if (!p->tier->stopped && at_ms < p->review_ms) {
        p->review_ms = at_ms;
        rounds_join(tier_rounds(p->tier), &p->round.member);
        shard_timer_set(p->tier->node->shard, &p->timer, at_ms);
    }
}

void tier_partition_review_in(struct tier_partition *p, int64_t delay_ms)
{
    review_by(p, tier_now_ms(p->tier) + delay_ms);
}

void tier_partition_wake(struct tier_partition *p)
{
    tier_partition_review_in(p, 0);
}

struct replica *tier_partition_replica(const struct tier_partition *p)
{
    struct replica *replica = replica_find(p->tier->node, p->key.topic_id, p->key.partition);
    return replica != NULL && replica->log != NULL && log_is_ready(replica->log) ? replica : NULL;
}

/* -1: this broker does not lead. */
static int32_t leading_epoch(const struct replica *replica)
{
    bool leads = replica != NULL && replica_leads(replica) &&
                 partition_role(replica->state) == PARTITION_LEADER;
    return leads ? partition_leader_epoch(replica->state) : -1;
}

bool tier_partition_may_copy(const struct tier_partition *p, int32_t epoch)
{
    const struct replica *replica = tier_partition_replica(p);
    return !p->tier->stopped && leading_epoch(replica) == epoch && log_is_tiered(replica->log) &&
           !log_config_of(replica->log)->remote_copy_disabled;
}

bool tier_partition_loaded(struct tier_partition *p)
{
    if (p->load_sync == 0) p->load_sync = tier_metadata_sync(p->metadata);
    return p->metadata->completed >= p->load_sync;
}

bool tier_partition_fresh(struct tier_partition *p)
{
    return tier_partition_loaded(p) && p->metadata->completed >= p->fresh_sync;
}

bool tier_lineage(struct tier *tier, const struct log *log, struct remote_lineage *out)
{
    uint32_t count = log_epoch_count(log);
    struct remote_epoch *epochs = arena_take(&tier->scratch, (count + 1) * sizeof(*epochs));
    for (uint32_t i = 0; epochs != NULL && i < count; i++) {
        struct log_epoch epoch = log_epoch_get(log, i);
        epochs[i] = (struct remote_epoch){epoch.start, epoch.epoch};
    }
    *out = (struct remote_lineage){epochs, count, log_end_assigned(log)};
    return epochs != NULL;
}

/* ---- failures -------------------------------------------------------------------------------- */

void tier_partition_clear(struct tier_partition *p, enum tier_task_kind kind)
{
    mem_put(p->tier->node->mem, p->failures[kind].text, TIER_FAILURE_BYTES);
    p->failures[kind] = (struct tier_failure){0};
}

void tier_partition_report(struct tier_partition *p, enum tier_task_kind kind, const char *problem)
{
    struct tier *tier = p->tier;
    struct tier_failure *failure = &p->failures[kind];
    static const char *const actions[] = {[TIER_COPY] = "copy a segment to",
                                          [TIER_DELETE] = "delete a segment from",
                                          [TIER_VERIFY] = "verify a segment in",
                                          [TIER_STAMP] = "record the leader and retention of"};
    const char *action = actions[kind];
    char note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped = 0;
    if (problem == NULL) {
        if (failure->text != NULL)
            say(tier->node->say, SAY_INFO, SAY_IN_LOG, "%s-%d: could %s remote storage again",
                p->topic, p->name.partition, action);
        tier_partition_clear(p, kind);
        return;
    }
    failure->backoff_ms =
        (int32_t)MIN(MAX(2 * (int64_t)failure->backoff_ms, BACKOFF_MIN_MS), tier_interval_ms(tier));
    failure->retry_ms = tier_now_ms(tier) + failure->backoff_ms;
    failure->broken_copy = (struct uuid){{0}};
    if (failure->text == NULL) failure->since_ms = tier_now_ms(tier);
    if (failure->text == NULL) failure->text = mem_take(tier->node->mem, TIER_FAILURE_BYTES);
    if (failure->text != NULL) (void)snprintf(failure->text, TIER_FAILURE_BYTES, "%s", problem);
    const char *see = kind == TIER_DELETE ? SEE_TIER_DELETE_FAILING : SEE_TIER_COPY_FAILING;
    if (problem_named_in(view_of_string(problem), PROBLEM_COUNT) < PROBLEM_COUNT) see = "";
    if (say_allowed(&tier->failure_log, tier_now_ms(tier), &dropped))
        say(tier->node->say, SAY_WARN, SAY_IN_LOG, "%s-%d: could not %s remote storage: %s%s%s",
            p->topic, p->name.partition, action, problem, see, say_dropped_note(dropped, note));
}

bool tier_partition_may_start(struct tier_partition *p, enum tier_task_kind kind)
{
    if (p->task != NULL || tier_identity_verdict(p->tier) == TIER_STORE_FOREIGN) return false;
    if (p->failures[kind].retry_ms <= tier_now_ms(p->tier)) return tier_task_admit(p, kind);
    review_by(p, p->failures[kind].retry_ms);
    return false;
}

/* ---- copying --------------------------------------------------------------------------------- */

/* The local segments from copied_end on. */
struct backlog {
    struct log_segment_info next; /* The first of them. */
    uint64_t later_bytes;         /* Of the others. */
    uint64_t uncopied_bytes;
};

static void report_unreadable(struct tier_partition *p, int result)
{
    char problem[128];
    if (result == LOG_LATER || p->failures[TIER_COPY].retry_ms > tier_now_ms(p->tier)) return;
    (void)snprintf(problem, sizeof(problem), "could not read the local segments: %s",
                   say_errno(result < 0               ? result
                             : result == LOG_E_MEMORY ? -ENOMEM
                                                      : -EIO));
    tier_partition_report(p, TIER_COPY, problem);
}

/* False: the log is not ready for it. */
static bool measure(struct tier_partition *p, struct log *log, int64_t from, struct backlog *out)
{
    uint64_t lag_bytes = 0;
    uint32_t lag_segments = 0;
    *out = (struct backlog){.next.active = true};
    for (uint32_t i = log_segments(log); i-- > 0;) {
        struct log_segment_info info;
        int result = log_segment_describe(log, i, &info);
        if (result != LOG_OK) {
            report_unreadable(p, result);
            return false;
        }
        if (!info.active && info.end <= from) break;
        out->later_bytes += out->next.size_bytes;
        out->uncopied_bytes += remote_policy_bytes_from(info.size_bytes, info.base, info.end, from);
        out->next = info;
        lag_bytes += info.active ? 0 : info.size_bytes;
        lag_segments += !info.active;
    }
    p->lag_bytes = lag_bytes;
    p->lag_segments = lag_segments;
    return true;
}

/* As in Kafka, a copy starts when earlier ones are paid for, and is charged in advance. Returns how
 * long to wait, or 0 after charging. */
static int64_t charge_quota(struct tier *tier, uint32_t size_bytes)
{
    struct rate_terms terms = {.bytes_per_second = broker_setting_number(
                                   tier->node, "remote.log.manager.copy.max.bytes.per.second"),
                               .now_ms = tier_now_ms(tier)};
    int64_t wait_ms = budget_rate_take(&tier->node->process->tier_copy_rate, terms, size_bytes);
    return MIN(wait_ms, 1000); /* The rate may change. */
}

static struct remote_limits copy_lag(const struct log_config *config)
{
    struct remote_limits lag = {config->remote_copy_lag_ms, config->remote_copy_lag_bytes};
    if (lag.ms < 0) lag.ms = log_local_retention(config->local_retention_ms, config->retention_ms);
    if (lag.bytes < 0)
        lag.bytes = log_local_retention(config->local_retention_bytes, config->retention_bytes);
    return lag;
}

/* Each failed copy adds to the metadata, and stays in every index until its deletion succeeds. So
 * the pause doubles with each of them. It ends early when the store takes the deletions. */
static bool awaits_cleanup(const struct tier_partition *p, int64_t base)
{
    const struct tier_failure *failure = &p->failures[TIER_COPY];
    uint32_t undeleted = 0;
    if (failure->backoff_ms == 0) return false;
    for (uint32_t i = remote_index_count(&p->index); i-- > 0;) {
        const struct remote_segment *segment = remote_index_at(&p->index, i);
        if (segment->offset_first < base) break;
        undeleted += segment->offset_first == base && segment->state == REMOTE_DELETE_STARTED;
    }
    if (undeleted < FAILED_COPIES) return false;
    int64_t pause_ms = tier_interval_ms(p->tier) << MIN(undeleted - FAILED_COPIES, 16U);
    return tier_now_ms(p->tier) < failure->retry_ms + pause_ms;
}

/* Whether an interrupted copy has records that the log has lost since. A finished copy of `next`
 * would claim their offsets, and the interrupted one would be deleted as a duplicate. */
static bool unfinished_copy_has_more(const struct tier_partition *p,
                                     const struct log_segment_info *next)
{
    for (uint32_t i = remote_index_count(&p->index); i-- > 0;) {
        const struct remote_segment *segment = remote_index_at(&p->index, i);
        if (segment->offset_first < next->base) break;
        if (segment->state == REMOTE_COPY_STARTED && segment->offset_first < next->end &&
            (segment->offset_first > next->base || segment->size_bytes > next->size_bytes))
            return true;
    }
    return false;
}

/* Whether the segment is complete on disk, and waits for no check of its gaps. */
static bool is_ready(const struct tier_partition *p,
                     const struct log *log,
                     const struct log_segment_info *next)
{
    return next->sealed && !(p->suspected_end == next->end && log_has_suspects(log));
}

static void copy_next(struct tier_partition *p,
                      struct replica *replica,
                      const struct backlog *backlog)
{
    struct log *log = replica->log;
    const struct log_config *config = log_config_of(log);
    struct remote_candidate candidate = {backlog->next.end, backlog->next.largest_ms,
                                         backlog->later_bytes, log_last_stable(log)};
    p->delay = NULL;
    if (backlog->next.active || config->remote_copy_disabled) {
        if (p->task == NULL) tier_partition_clear(p, TIER_COPY);
        if (!backlog->next.active) p->delay = "remote.log.copy.disable is true";
        return;
    }
    /* The copy would claim the missing offsets, and the followers would delete theirs. */
    const struct log_loss *range = log_damage_from(log, backlog->next.base);
    bool spans_hole =
        range != NULL && range->start < backlog->next.end && range->place == LOG_LOSS_HOLE;
    if (spans_hole && unfinished_copy_has_more(p, &backlog->next)) {
        p->delay = "an interrupted copy may have the offsets that the leader lacks";
        tier_partition_review_in(p, POLL_MS);
        if (p->failures[TIER_COPY].retry_ms <= tier_now_ms(p->tier))
            tier_partition_report(p, TIER_COPY,
                                  "the leader is missing segments; see `dohle repair`");
        return;
    }
    if (spans_hole && range->state != LOG_LOSS_NO_COPY) {
        p->delay = "the other replicas are asked for offsets that the leader lacks";
        tier_partition_review_in(p, POLL_MS);
        if (p->failures[TIER_COPY].retry_ms <= tier_now_ms(p->tier) &&
            replica_damage_obstacle(replica) != NULL)
            tier_partition_report(p, TIER_COPY,
                                  "the leader is missing segments; see `dohle repair`");
        return;
    }
    switch (remote_policy_copy(&candidate, copy_lag(config), io_wall_ms(p->tier->node->io))) {
    case REMOTE_COPY_UNSTABLE:
        p->delay = candidate.last_stable < log_high_watermark(log)
                       ? "a transaction is open in the next segment or before it"
                       : "the next segment is not replicated yet";
        tier_partition_review_in(p, POLL_MS);
        return;
    case REMOTE_COPY_DELAYED:
        p->delay = "the next segment has reached neither remote.copy.lag.ms nor "
                   "remote.copy.lag.bytes";
        return;
    case REMOTE_COPY_NOW: break;
    }
    bool ready = is_ready(p, log, &backlog->next);
    if (!ready) tier_partition_review_in(p, RETRY_MS);
    if (!ready || awaits_cleanup(p, backlog->next.base) || !tier_partition_may_start(p, TIER_COPY))
        return;
    int64_t wait_ms = p->prepaid ? 0 : charge_quota(p->tier, backlog->next.size_bytes);
    p->prepaid = false;
    if (wait_ms == 0) {
        tier_task_copy(p, log, backlog->next.base);
        return;
    }
    p->delay = "remote.log.manager.copy.max.bytes.per.second is reached";
    tier_partition_review_in(p, wait_ms);
}

/* ---- reviews --------------------------------------------------------------------------------- */

struct remote_plan tier_partition_plan(struct tier_partition *p, const struct remote_facts *facts)
{
    struct remote_plan plan = remote_plan_of(facts);
    assert(remote_plan_may_follow(p->phase, plan.phase));
    p->phase = plan.phase;
    if (plan.polls) tier_partition_review_in(p, POLL_MS);
    return plan;
}

static void report_lost_metadata(struct tier_partition *p, const struct remote_log *state)
{
    char problem[256];
    if (p->failures[TIER_COPY].retry_ms > tier_now_ms(p->tier)) return;
    (void)snprintf(problem, sizeof(problem),
                   "%s has no record of the offsets %lld to %lld; restore that topic, or give them "
                   "up by deleting the records before offset %lld",
                   REMOTE_METADATA_TOPIC, (long long)state->log_start,
                   (long long)state->local_start - 1, (long long)state->local_start);
    tier_partition_report(p, TIER_COPY, problem);
}

/* Local segments were removed by hand before they were copied. Copying goes on, but until the next
 * segment is copied, no follower can start from remote storage. */
static void report_local_gap(struct tier_partition *p, const struct remote_log *state)
{
    if (p->gap_logged || state->log_start == state->local_start ||
        remote_index_find_epoch(&p->index, REMOTE_ANY_EPOCH, state->local_start - 1) != NULL)
        return;
    int64_t first = remote_policy_first_offset(state);
    if (first == state->local_start) return;
    p->gap_logged = true;
    say(p->tier->node->say, SAY_WARN, SAY_IN_LOG,
        "%s-%d: remote storage has no finished segment for the offsets %lld to %lld, and this "
        "broker lacks them too; if another replica has them, run `dohle repair %s %d --refetch "
        "--broker %d`, or else give up all older offsets with `dohle topic delete-records`",
        p->topic, p->name.partition, (long long)remote_index_first_missing(&p->index, first),
        (long long)state->local_start - 1, p->topic, p->name.partition,
        p->tier->node->options.node_id);
}

static void restore_snapshot(struct tier_partition *p,
                             struct replica *replica,
                             const struct remote_log *state)
{
    if (p->failures[TIER_COPY].retry_ms > tier_now_ms(p->tier))
        review_by(p, p->failures[TIER_COPY].retry_ms);
    else if (!tier_repair_snapshot(p, replica, &state->lineage) || !replica_leads(replica))
        tier_partition_review_in(p, RETRY_MS);
}

static void carry_out(struct tier_partition *p,
                      const struct remote_plan *plan,
                      struct replica *replica,
                      const struct remote_log *state)
{
    struct log *log = replica->log;
    struct backlog backlog = {.next.active = true};
    bool copies = (plan->steps & REMOTE_STEP_COPY) != 0;
    tier_removal_secure(p, plan, log, state);
    if ((plan->steps & REMOTE_STEP_REPAIR_EPOCHS) != 0) {
        int result = tier_repair_epochs(p, log, state->copied_end);
        if (result == LOG_OK || result == LOG_LATER) tier_partition_review_in(p, RETRY_MS);
    }
    if ((plan->steps & REMOTE_STEP_MEASURE) != 0 && !measure(p, log, state->copied_end, &backlog)) {
        if (plan->phase == REMOTE_PHASE_LEADING) tier_partition_review_in(p, RETRY_MS);
        return;
    }
    if ((plan->steps & REMOTE_STEP_REPORT_LOSS) != 0) report_lost_metadata(p, state);
    if (copies) report_local_gap(p, state);
    if ((plan->steps & REMOTE_STEP_EXPIRE) != 0 &&
        !tier_removal_retention(p, log, state, backlog.uncopied_bytes)) {
        tier_partition_wake(p);
        return;
    }
    tier_removal_keep(p, plan->keep, state); /* After retention, which may end the reason. */
    /* Copies and deletions take turns, so that neither starves the other. */
    if (copies && p->last_kind != TIER_COPY) copy_next(p, replica, &backlog);
    if ((plan->steps & REMOTE_STEP_DELETE) != 0) tier_removal_next(p, plan, replica, state);
    if (copies && p->task == NULL) copy_next(p, replica, &backlog);
    if ((plan->steps & REMOTE_STEP_RESTORE_SNAPSHOT) != 0) restore_snapshot(p, replica, state);
}

/* A new leader must know all that its predecessors have recorded. After tiering was off, the index
 * may still have segments whose deletion has started. */
static void note_role(struct tier_partition *p, const struct replica *replica)
{
    int32_t epoch = leading_epoch(replica);
    enum remote_mode mode = log_holds_remote(replica->log) ? REMOTE_MODE_HELD
                            : log_is_tiered(replica->log)  ? REMOTE_MODE_TIERED
                                                           : REMOTE_MODE_OFF;
    if (epoch == p->leader_epoch && mode == p->mode) return;
    if (epoch >= 0 || mode != p->mode) p->fresh_sync = tier_metadata_sync(p->metadata);
    p->undecided &= mode != REMOTE_MODE_TIERED;
    p->mode = mode;
    p->leader_epoch = epoch;
    p->contact_wanted = 0;
    p->retention_ms = 0;
    p->delay = NULL;
    p->lag_bytes = 0;
    p->lag_segments = 0;
    p->kept_logged = p->gap_logged = false;
    p->match_logged = 0;
    for (enum tier_task_kind kind = 0; kind < TIER_TASK_KINDS; kind++)
        tier_partition_clear(p, kind);
}

static void replica_moved_on(struct replica_wait *wait, struct replica *replica, int events)
{
    struct tier_partition *p = container_of(wait, struct tier_partition, wait);
    if (replica->log == NULL || log_segments(replica->log) != p->local_segments ||
        log_recheck_offset(replica->log) != p->recheck_offset)
        tier_partition_review_in(p, RETRY_MS);
    if (tier_match_has_turn(p)) tier_partition_review_in(p, 1);
}

static void review_replica(struct tier_partition *p, struct replica *replica)
{
    struct log *log = replica->log;
    tier_partition_review_in(p, tier_interval_ms(p->tier));
    int result = log == NULL ? LOG_E_DELETED : replica_open(replica);
    if (result == LOG_LATER || (result == LOG_E_DAMAGED && tier_repair_lost_epochs(p, replica)))
        tier_partition_review_in(p, RETRY_MS);
    if (result != LOG_OK) {
        if (result == LOG_LATER) rounds_cancel_pass(&p->round.member);
        p->round.sync = 0; /* None is requested for an offline log. */
        return;
    }
    note_role(p, replica);
    replica_wait_end(&p->wait);
    if (p->mode != REMOTE_MODE_OFF) replica_wait_on(replica, &p->wait);
    p->local_segments = log_segments(log);
    p->recheck_offset = log_recheck_offset(log);
    tier_metadata_refresh(p->metadata, tier_interval_ms(p->tier) / 2);
    if (!p->announced && tier_partition_loaded(p)) {
        p->announced = true;
        log_nudge(log);
    }
    struct remote_log state = {
        .index = &p->index,
        .leader_epoch = p->leader_epoch,
        .fence_epoch = remote_fence_epoch(&p->fence),
        .removed_end = p->removed_end,
        .log_start = log_start(log),
        .local_start = log_local_start(log),
        .retention = {log_config_of(log)->retention_ms, log_config_of(log)->retention_bytes},
        .wall_ms = expiry_clock_log_ms(log),
    };
    struct remote_facts facts = {0};
    facts.fresh = tier_partition_fresh(p) && tier_lineage(p->tier, log, &state.lineage);
    facts.has_remote_offsets = state.log_start < state.local_start;
    facts.snapshot_lost = log_lost_snapshot(log) > 0;
    state.copied_end = facts.fresh
                           ? remote_index_covered_end(&p->index, &state.lineage, state.local_start,
                                                      REMOTE_USE_COUNT_AS_COPIED)
                           : log_remote_end(log);
    tier_removal_facts(p, facts.fresh ? &state : NULL, &facts);
    struct remote_plan plan = tier_partition_plan(p, &facts);
    if (plan.phase == REMOTE_PHASE_LEADING) {
        if (p->lost_snapshot && !facts.snapshot_lost) tier_partition_report(p, TIER_COPY, NULL);
        p->lost_snapshot = facts.snapshot_lost;
    }
    carry_out(p, &plan, replica, &state);
}

/* False: nothing more is expected of the partition, unless its index has segments. */
static bool review(struct tier_partition *p)
{
    struct node *node = p->tier->node;
    const struct image_topic *topic = image_topic_by_id(node->image, p->key.topic_id);
    if (topic == NULL) {
        if (remote_index_count(&p->index) == 0 && p->leader_epoch < 0) return false;
        tier_removal_without_topic(p);
        return !tier_partition_fresh(p);
    }
    struct replica *replica = replica_get(node, topic, p->key.partition);
    if (replica == NULL) {
        p->phase = REMOTE_PHASE_IDLE;
        p->leader_epoch = -1;
        p->announced = false;
        return false;
    }
    bool held = replica->log != NULL && log_holds_remote(replica->log);
    if (!tier_topic_tracked(node, topic->name) && !held && remote_index_count(&p->index) == 0)
        return false;
    review_replica(p, replica);
    return true;
}

/* A pass of a tiering round (log/log_rounds.h) spans several reviews. It waits for a new sync of
 * the metadata, then for the next retention check and retries, and then until no work is left. */
static void update_round_before_review(struct tier_partition *p)
{
    if (p->round.sync == 0 || p->metadata->completed < p->round.sync) return;
    p->round.sync = 0;
    p->round.until_ms = p->retention_ms;
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++)
        p->round.until_ms = MAX(p->round.until_ms, p->failures[kind].retry_ms);
}

static bool has_work(const struct tier_partition *p)
{
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++)
        if (!list_empty(&p->waiting[kind])) return true;
    return p->task != NULL || !list_empty(&p->comparison) || p->review_ms <= tier_now_ms(p->tier) ||
           p->metadata->completed < MAX(p->load_sync, p->fresh_sync);
}

static void update_round_after_review(struct tier_partition *p)
{
    struct rounds *rounds = tier_rounds(p->tier);
    if (!has_work(p)) {
        if (p->review_ms == INT64_MAX) {
            rounds_leave(rounds, &p->round.member);
            return;
        }
        if (p->round.sync == 0 && p->round.until_ms <= tier_now_ms(p->tier))
            rounds_end_pass(rounds, &p->round.member);
    }
    if (p->round.member.in_pass) return;
    rounds_begin_pass(rounds, &p->round.member);
    p->round.sync = p->metadata->started + 1;
}

static void timer_fired(struct shard *shard, struct shard_timer *timer)
{
    struct tier_partition *p = container_of(timer, struct tier_partition, timer);
    struct tier *tier = p->tier;
    p->review_ms = INT64_MAX;
    update_round_before_review(p);
    bool needed = review(p);
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++) {
        if (!p->queued[kind] || p->task != NULL) list_remove(&p->waiting[kind]);
        p->queued[kind] = false;
    }
    tier_match_yield(p);
    update_round_after_review(p);
    arena_reset(&tier->scratch);
    if (p->task != NULL)
        tier_task_review(p->task);
    else if (!needed && remote_index_count(&p->index) == 0)
        tier_partition_free(p);
    tier_task_offer_slots(tier);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct tier_partition *tier_partition_get(struct tier *tier, const struct remote_partition *name)
{
    struct tier_partition *p = tier_partition_find(tier, name->topic_id, name->partition);
    if (p != NULL) return p;
    struct mem *mem = tier->node->mem;
    struct tier_metadata *metadata = tier_metadata_of(tier, name);
    p = metadata == NULL ? NULL : mem_get(mem, sizeof(*p) + name->topic.size + 1);
    if (p == NULL) return NULL;
    p->key = (struct replica_key){name->topic_id, name->partition};
    p->by_key.key = view_of(&p->key, sizeof(p->key));
    if (!map_insert(&tier->partitions, &p->by_key))
        return mem_put(mem, p, sizeof(*p) + name->topic.size + 1);
    memcpy(p->topic, name->topic.data, name->topic.size);
    p->name = *name;
    p->name.topic = view_of(p->topic, name->topic.size);
    p->tier = tier;
    p->metadata = metadata;
    p->leader_epoch = -1;
    p->review_ms = INT64_MAX;
    p->last_kind = TIER_DELETE;
    remote_index_init(&p->index, mem, tier->partitions.seed);
    list_append(&metadata->partitions, &p->of_metadata);
    p->wait.wake = replica_moved_on;
    list_init(&p->wait.link);
    list_init(&p->comparison);
    for (uint32_t kind = 0; kind < TIER_TASK_KINDS; kind++)
        list_init(&p->waiting[kind]);
    shard_timer_init(&p->timer, timer_fired);
    tier_partition_wake(p);
    return p;
}

bool tier_partition_apply(struct tier_partition *p, const struct remote_record *record)
{
    const struct remote_segment *known = remote_index_get(&p->index, record->segment.id);
    enum remote_state state = record->segment.state;
    if (!remote_fence_admits(&p->fence, &record->stamp, state, known)) return true;
    if (known == NULL && state == REMOTE_COPY_STARTED) p->contact_wanted = 0;
    if (known != NULL && known->state == REMOTE_COPY_FINISHED && state == REMOTE_DELETE_STARTED)
        p->removed_end = MAX(p->removed_end, known->offset_end);
    if (!remote_index_apply(&p->index, &record->segment)) return false;
    int32_t before = remote_fence_epoch(&p->fence);
    remote_fence_apply(&p->fence, &record->stamp);
    int32_t epoch = remote_fence_epoch(&p->fence);
    if (epoch > before && epoch > p->condemned_epoch) remote_index_acquit_all(&p->index);
    return true;
}

void tier_partition_reset(struct tier_partition *p)
{
    struct replica *replica = tier_partition_replica(p);
    if (replica != NULL && log_is_tiered(replica->log)) log_set_remote_end(replica->log, 0);
    remote_index_free(&p->index);
    p->load_sync = 0;
    p->removed_end = 0;
    p->fence = (struct remote_fence){0};
    p->announced = false;
    tier_partition_wake(p);
}

void tier_partition_free(struct tier_partition *p)
{
    assert(p->task == NULL);
    rounds_leave(tier_rounds(p->tier), &p->round.member);
    for (enum tier_task_kind kind = 0; kind < TIER_TASK_KINDS; kind++) {
        tier_partition_clear(p, kind);
        list_remove(&p->waiting[kind]);
    }
    tier_match_yield(p);
    remote_index_free(&p->index);
    shard_timer_cancel(&p->timer);
    replica_wait_end(&p->wait);
    list_remove(&p->of_metadata);
    map_remove(&p->tier->partitions, &p->by_key);
    mem_put(p->tier->node->mem, p, sizeof(*p) + p->name.topic.size + 1);
}
