/* tier_removal.c - everything that lets records go: a local segment that has a copy, the total
 * retention, and the deletion of remote segments. It gathers the facts for core/tier/remote_plan.h,
 * carries out those steps of the plan, and says why segments are kept. */
#include <stdio.h>

#include "base/uuid.h"
#include "broker/controller/channel.h"
#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_match.h"
#include "broker/tier/tier_metadata.h"
#include "core/config.h"
#include "gen/problems.h"
#include "log/compaction/deletions.h"
#include "log/log_remote.h"

#define POLL_MS  1000 /* While followers are awaited. */
#define CONTACTS 5    /* See image_is_confirmed(). */

/* ---- the fence ------------------------------------------------------------------------------- */

static int64_t limit_in(const struct image_configs *configs, struct view name)
{
    int64_t limit = 0;
    if (configs == NULL || !config_parse_int64(image_config(configs, name), &limit))
        return REMOTE_RETENTION_UNSET;
    return MAX(limit, -1);
}

static bool topic_has(const struct tier_partition *p, struct view config)
{
    return view_is(topic_setting(p->tier->node, p->name.topic, config), "true");
}

/* Whether tiering is off, and the remote segments are to be deleted. */
static bool deletion_is_asked(const struct tier_partition *p)
{
    return !topic_has(p, VIEW("remote.storage.enable")) &&
           topic_has(p, VIEW("remote.log.delete.on.disable"));
}

static struct remote_limits own_retention(const struct tier_partition *p)
{
    if (deletion_is_asked(p)) return (struct remote_limits){0, 0};
    const struct image_configs *own =
        image_configs(p->tier->node->image, IMAGE_RESOURCE_TOPIC, p->name.topic);
    return (struct remote_limits){limit_in(own, VIEW("retention.ms")),
                                  limit_in(own, VIEW("retention.bytes"))};
}

/* The cluster-wide dynamic defaults, with `overridden` in place of those that the topic overrides.
 */
static struct remote_limits default_retention(const struct tier_partition *p, int64_t overridden)
{
    const struct image_configs *defaults =
        image_configs(p->tier->node->image, IMAGE_RESOURCE_BROKER, VIEW_EMPTY);
    struct remote_limits own = own_retention(p);
    return (struct remote_limits){
        own.ms == REMOTE_RETENTION_UNSET ? limit_in(defaults, VIEW("log.retention.ms"))
                                         : overridden,
        own.bytes == REMOTE_RETENTION_UNSET ? limit_in(defaults, VIEW("log.retention.bytes"))
                                            : overridden};
}

/* Without a finished segment, no leader stamps a change, so a snapshot must count as one. */
static int64_t changed_offset(const struct tier_partition *p, int64_t record_offset)
{
    if (p->index.finished_segments > 0) return record_offset;
    return MAX(record_offset, p->tier->node->image_snapshot_end - 1);
}

static bool own_retention_is_lost(const struct tier_partition *p)
{
    /* A deletion that is asked for while the segments are kept is a new decision. */
    return (deletion_is_asked(p) ? !p->undecided : p->mode != REMOTE_MODE_OFF) &&
           remote_fence_retention_lost(
               &p->fence, own_retention(p),
               changed_offset(p, tier_retention_offset(p->tier, p->key.topic_id)));
}

static bool retention_is_lost(const struct tier_partition *p)
{
    return own_retention_is_lost(p) ||
           (p->mode != REMOTE_MODE_OFF &&
            remote_fence_defaults_lost(&p->fence, default_retention(p, -1),
                                       changed_offset(p, p->tier->defaults_offset)));
}

struct remote_stamp tier_removal_stamp(const struct tier_partition *p, int32_t leader_epoch)
{
    struct remote_stamp stamp = {REMOTE_STAMP_PRESENT, leader_epoch, p->tier->node->image_offset,
                                 own_retention(p), default_retention(p, 0)};
    if (stamp.defaults.ms == REMOTE_RETENTION_UNSET) stamp.defaults.ms = 0;
    if (stamp.defaults.bytes == REMOTE_RETENTION_UNSET) stamp.defaults.bytes = 0;
    if (retention_is_lost(p)) {
        stamp.flags |= REMOTE_STAMP_RETENTION_LOST;
        stamp.retention = p->fence.latest.retention;
        stamp.defaults = p->fence.latest.defaults;
    }
    if (tier_identity_marked(p->tier)) stamp.flags |= REMOTE_STAMP_STORE_MARKED;
    if (p->deleted_ms != 0) stamp.flags |= REMOTE_STAMP_TOPIC_DELETED;
    return stamp;
}

static bool fence_is_outdated(const struct tier_partition *p)
{
    if (p->leader_epoch < 0 || p->index.finished_segments == 0) return false;
    struct remote_stamp stamp = tier_removal_stamp(p, p->leader_epoch);
    return remote_fence_outdated(&p->fence, &stamp);
}

/* ---- facts ----------------------------------------------------------------------------------- */

/* Whether the image has all that was committed before the last copy or change of role: it has
 * reached a later high watermark of the active controller. A deposed controller passes for the
 * active one for up to 2.5 fetch timeouts, so the first contacts do not count. */
static bool image_is_confirmed(const struct tier_partition *p)
{
    if (p->contact_wanted == 0) return false;
    struct tier_contact contact = tier_last_contact(p->tier);
    return contact.count >= p->contact_wanted &&
           p->tier->node->image_offset >= contact.high_watermark;
}

/* The log has dropped segments, and the metadata has neither any of them nor their deletion.
 * Raising the log start offset would be final. Other records prove nothing: they may be of a copy
 * that ran during the loss, or the first of a restore. */
static bool metadata_is_lost(const struct remote_log *state, int64_t first)
{
    return state->log_start < state->local_start && state->removed_end <= state->log_start &&
           state->lineage.epoch_count > 0 && state->lineage.epochs[0].start < state->local_start &&
           first == state->local_start;
}

static bool has_gap(const struct remote_log *state, int64_t first)
{
    struct remote_log unlimited = *state;
    unlimited.retention = (struct remote_limits){-1, -1};
    return first != state->log_start && remote_policy_log_start(&unlimited, 0) != first;
}

void tier_removal_facts(const struct tier_partition *p,
                        const struct remote_log *state,
                        struct remote_facts *facts)
{
    facts->mode = p->mode;
    facts->leads = p->leader_epoch >= 0;
    facts->busy = p->task != NULL;
    facts->has_segments = remote_index_count(&p->index) > 0;
    facts->has_finished = p->index.finished_segments > 0;
    facts->confirmed = image_is_confirmed(p);
    if (state == NULL || (!facts->leads && p->mode != REMOTE_MODE_HELD)) return;
    int64_t first = remote_policy_first_offset(state);
    facts->has_remote_offsets = first != state->local_start;
    facts->standalone = channel_standalone(p->tier->node);
    facts->deletion_asked = deletion_is_asked(p);
    facts->fence_outdated = fence_is_outdated(p);
    facts->fence_ahead = state->fence_epoch > state->leader_epoch;
    facts->retention_lost = retention_is_lost(p);
    if (p->mode != REMOTE_MODE_TIERED) return;
    facts->metadata_lost = metadata_is_lost(state, first);
    facts->has_gap = has_gap(state, first);
    facts->retention_due = tier_now_ms(p->tier) >= p->retention_ms;
}

/* ---- reasons to keep segments ---------------------------------------------------------------- */

/* Logged once, because it lasts until the operator decides. The status shows it throughout. */
static void keep(struct tier_partition *p, const char *reason)
{
    struct tier_failure *failure = &p->failures[TIER_DELETE];
    if (failure->text == NULL) failure->text = mem_take(p->tier->node->mem, TIER_FAILURE_BYTES);
    if (failure->text != NULL)
        (void)snprintf(failure->text, TIER_FAILURE_BYTES, "%s" SEE_TIER_SEGMENTS_KEPT, reason);
    if (!p->kept_logged)
        say(p->tier->node->say, SAY_WARN, SAY_IN_LOG,
            "%s-%d: keeping the remote segments: %s" SEE_TIER_SEGMENTS_KEPT, p->topic,
            p->name.partition, reason);
    p->kept_logged = true;
}

static const char NOT_TIERED[] =
    "the topic has remote segments, but neither remote.storage.enable nor "
    "remote.log.delete.on.disable; with \"dohle topic alter\", set the first to true to keep them, "
    "or the second to delete them";

static void keep_for_lost_retention(struct tier_partition *p)
{
    char reason[TIER_FAILURE_BYTES];
    const struct remote_limits *before = &p->fence.latest.retention;
    const struct remote_limits *defaults = &p->fence.latest.defaults;
    if (!own_retention_is_lost(p))
        (void)snprintf(reason, sizeof(reason),
                       "the cluster's metadata has lost the cluster-wide log.retention.ms=%lld and "
                       "log.retention.bytes=%lld (-2: not used); set them again, or accept the "
                       "present ones with \"dohle tier confirm %s\"",
                       (long long)(defaults->ms ?: REMOTE_RETENTION_UNSET),
                       (long long)(defaults->bytes ?: REMOTE_RETENTION_UNSET), p->topic);
    else if (deletion_is_asked(p))
        (void)snprintf(reason, sizeof(reason),
                       "the cluster's metadata has lost the topic's remote.storage.enable=true; "
                       "set it again, or delete them with \"dohle tier confirm %s\"",
                       p->topic);
    else
        (void)snprintf(reason, sizeof(reason),
                       "the cluster's metadata has lost the topic's retention.ms=%lld and "
                       "retention.bytes=%lld (-2: not set); set them again, or accept the present "
                       "ones with \"dohle tier confirm %s\"",
                       (long long)before->ms, (long long)before->bytes, p->topic);
    keep(p, reason);
}

static void keep_for_later_epoch(struct tier_partition *p)
{
    char reason[TIER_FAILURE_BYTES];
    (void)snprintf(reason, sizeof(reason),
                   "leader epoch %d has used them, and this broker leads in epoch %d; if the "
                   "controller was restored, check the topic's configs and run "
                   "\"dohle tier confirm %s\"",
                   remote_fence_epoch(&p->fence), p->leader_epoch, p->topic);
    keep(p, reason);
}

static void keep_for_gap(struct tier_partition *p, const struct remote_log *state)
{
    char reason[TIER_FAILURE_BYTES];
    assert(state != NULL);
    int64_t first = remote_policy_first_offset(state);
    (void)snprintf(reason, sizeof(reason),
                   REMOTE_METADATA_TOPIC
                   " has no finished segment for the offsets %lld to %lld; "
                   "restore its records, or give the offsets up with \"dohle topic delete-records "
                   "%s --partition %d --before-offset %lld\"",
                   (long long)state->log_start, (long long)first - 1, p->topic, p->name.partition,
                   (long long)first);
    keep(p, reason);
}

static void keep_unknown_topic(struct tier_partition *p)
{
    char reason[TIER_FAILURE_BYTES];
    char id[23] = "";
    uuid_to_base64(p->key.topic_id, id);
    (void)snprintf(reason, sizeof(reason),
                   "the cluster does not know the topic id %s, and this broker has not seen its "
                   "deletion; recover the records with \"dohle tier restore\", or delete them with "
                   "\"dohle tier delete --topic-id=%s\"",
                   id, id);
    keep(p, reason);
}

void tier_removal_keep(struct tier_partition *p,
                       enum remote_keep reason,
                       const struct remote_log *state)
{
    switch (reason) {
    case REMOTE_KEEP_NONE: break;
    case REMOTE_KEEP_NOT_TIERED:
        p->undecided = true;
        keep(p, NOT_TIERED);
        break;
    case REMOTE_KEEP_LATER_EPOCH: keep_for_later_epoch(p); break;
    case REMOTE_KEEP_RETENTION_LOST: keep_for_lost_retention(p); break;
    case REMOTE_KEEP_GAP: keep_for_gap(p, state); break;
    case REMOTE_KEEP_UNKNOWN_TOPIC: keep_unknown_topic(p); break;
    }
}

/* ---- the local log --------------------------------------------------------------------------- */

static const struct remote_segment *next_to_verify(const struct tier_partition *p,
                                                   const struct remote_log *state,
                                                   int64_t compared_end)
{
    const struct remote_segment *segment = remote_removal_unverified(state);
    /* The comparison may yet show that an unfinished copy has the local records. */
    if (segment != NULL && segment->state == REMOTE_COPY_STARTED &&
        segment->offset_end > compared_end)
        segment = NULL;
    if (segment == NULL) segment = tier_match_unchecked(p);
    return segment != NULL ? segment : remote_removal_missing(state);
}

/* A copy that ends in an abandoned branch covers nothing, but tier_find_start() admits no follower
 * until its common part is compared. Returns the end of such parts that cross `covered_end`. */
static int64_t abandoned_common_end(const struct tier_partition *p,
                                    const struct remote_lineage *lineage,
                                    int64_t covered_end)
{
    int64_t end = covered_end;
    for (uint32_t i = remote_index_first_reaching(&p->index, covered_end);
         i < remote_index_count(&p->index); i++) {
        const struct remote_segment *copy = remote_index_at(&p->index, i);
        if (copy->offset_first >= covered_end) break;
        int64_t usable_end = remote_index_usable_end(copy, lineage);
        bool checked = remote_index_evidence(copy).objects != REMOTE_OBJECTS_UNCHECKED;
        if (remote_index_readable(copy) && checked && usable_end < copy->offset_end)
            end = MAX(end, usable_end);
    }
    return end;
}

static void verify(struct tier_partition *p, struct log *log, const struct remote_log *state)
{
    enum tier_verdict verdict = tier_identity_verdict(p->tier);
    bool fenced = p->phase != REMOTE_PHASE_FENCING;
    if (verdict != TIER_STORE_OURS &&
        (p->index.finished_segments > 0 || verdict == TIER_STORE_FOREIGN))
        tier_identity_refresh(p->tier);
    if (p->mode == REMOTE_MODE_OFF) return;
    int64_t end = remote_index_covered_end(&p->index, &state->lineage, state->local_start,
                                           REMOTE_USE_COMPARE);
    if (end > state->local_start) tier_identity_refresh(p->tier);
    int64_t compare_end = p->leader_epoch >= 0 && verdict == TIER_STORE_OURS
                              ? abandoned_common_end(p, &state->lineage, end)
                              : end;
    int64_t matched_end = tier_match_end(p, log, state, compare_end);
    end = MIN(end, matched_end);
    if (!fenced) end = MAX(state->local_start, MIN(end, log_remote_end(log)));
    log_set_remote_end(log, verdict == TIER_STORE_OURS ? end : state->local_start);
    if (!fenced || p->task != NULL) return;
    int64_t expired = log_recheck_offset(log);
    const struct remote_segment *segment =
        expired >= 0 ? remote_removal_relied_on(state, expired) : NULL;
    int64_t recheck_end = segment != NULL ? remote_segment_common_end(segment, &state->lineage) : 0;
    if (segment == NULL) segment = next_to_verify(p, state, end);
    if (segment == NULL)
        tier_partition_clear(p, TIER_VERIFY);
    else if (tier_partition_may_start(p, TIER_VERIFY))
        tier_task_verify(p, segment, recheck_end);
}

static void release_log(struct tier_partition *p, struct log *log, enum remote_mandate mandate)
{
    int64_t start = log_start(log);
    if (log_delete_records(log, log_local_start(log)) != LOG_OK) return;
    if (log_start(log) > start)
        say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
            "%s-%d: raised the log start offset from %lld to %lld, because %s", p->topic,
            p->name.partition, (long long)start, (long long)log_start(log),
            mandate == REMOTE_MANDATE_TIERING_OFF
                ? remote_reason_text(REMOTE_REASON_TIERING_OFF)
                : "remote storage has no segment for those offsets");
    replicas_configure_topic(p->tier->node, p->name.topic);
    if (!log_holds_remote(log)) tier_partition_wake(p);
}

static void confirm_and_stamp(struct tier_partition *p, const struct remote_plan *plan)
{
    if ((plan->steps & REMOTE_STEP_CONFIRM) != 0 && p->contact_wanted == 0)
        p->contact_wanted = tier_last_contact(p->tier).count + CONTACTS;
    if ((plan->steps & REMOTE_STEP_STAMP) != 0 && tier_partition_may_start(p, TIER_STAMP))
        tier_task_stamp(p, remote_index_last_finished(&p->index));
    else if (p->task == NULL && !fence_is_outdated(p))
        tier_partition_clear(p, TIER_STAMP);
}

void tier_removal_secure(struct tier_partition *p,
                         const struct remote_plan *plan,
                         struct log *log,
                         const struct remote_log *state)
{
    confirm_and_stamp(p, plan);
    if ((plan->steps & REMOTE_STEP_PIN) != 0) log_set_remote_end(log, 0);
    if ((plan->steps & REMOTE_STEP_RELEASE) != 0)
        release_log(p, log, plan->mandate);
    else if (plan->phase == REMOTE_PHASE_KEPT && plan->keep == REMOTE_KEEP_NONE)
        tier_partition_clear(p, TIER_DELETE);
    if ((plan->steps & REMOTE_STEP_VERIFY) != 0) verify(p, log, state);
}

/* ---- remote segments ------------------------------------------------------------------------- */

/* An unverified copy may have other records than the log, so its size and timestamps must not make
 * the log's records expire. Lower `copied_end` to the first local segment that is neither verified
 * nor expired by its own timestamps. Returns the local bytes that then count as not copied. */
static uint64_t exclude_unverified(struct log *log, struct remote_log *state)
{
    int64_t copied_end = state->copied_end;
    uint64_t bytes = 0;
    struct log_segment_info info;
    if (log_verified_end(log) >= copied_end) return 0;
    state->copied_end = state->local_start;
    for (uint32_t i = 0; log_segment_describe(log, i, &info) == LOG_OK && info.base < copied_end;
         i++) {
        bool expired = !info.active && state->retention.ms >= 0 &&
                       info.largest_ms < state->wall_ms - state->retention.ms;
        if (info.base <= state->copied_end && (expired || info.end <= log_verified_end(log)))
            state->copied_end = MAX(state->copied_end, MIN(info.end, copied_end));
        else
            bytes +=
                remote_policy_bytes_from(info.size_bytes, info.base, info.end, state->copied_end) -
                remote_policy_bytes_from(info.size_bytes, info.base, info.end, copied_end);
    }
    return bytes;
}

bool tier_removal_retention(struct tier_partition *p,
                            struct log *log,
                            const struct remote_log *state,
                            uint64_t uncopied_bytes)
{
    p->retention_ms = tier_now_ms(p->tier) + tier_interval_ms(p->tier);
    struct remote_log verified = *state;
    uncopied_bytes += exclude_unverified(log, &verified);
    int64_t start = remote_policy_log_start(&verified, uncopied_bytes);
    if (start == state->log_start || log_delete_records(log, start) != LOG_OK) return true;
    say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
        "%s-%d: raised the log start offset from %lld to %lld, because %s", p->topic,
        p->name.partition, (long long)state->log_start, (long long)start,
        start > remote_policy_first_offset(state) ? "of the total retention"
                                                  : "those offsets were deleted earlier");
    return false;
}

/* The lowest log start offset in the ISR; -1 while one is unknown. */
static int64_t common_start(const struct replica *replica)
{
    int64_t start = log_start(replica->log);
    const struct partition_member *member;
    for (uint32_t i = 0; (member = partition_member(replica->state, i)) != NULL; i++)
        if (member->in_isr && member->id != replica->node->options.node_id)
            start = MIN(start, member->log_start);
    return start;
}

/* `kept`: a reason to keep segments has just been reported. */
static void start_removal(struct tier_partition *p, struct remote_removal removal, bool kept)
{
    if (!kept) p->kept_logged = false;
    if (removal.segment == NULL && !kept)
        tier_partition_clear(p, TIER_DELETE);
    else if (removal.segment != NULL && tier_partition_may_start(p, TIER_DELETE))
        tier_task_delete(p, removal);
}

void tier_removal_next(struct tier_partition *p,
                       const struct remote_plan *plan,
                       struct replica *replica,
                       const struct remote_log *state)
{
    if (p->task != NULL) return;
    if (remote_index_count(&p->index) == 0) {
        start_removal(p, (struct remote_removal){0}, false);
        return;
    }
    struct remote_authority authority = {.mandate = plan->mandate,
                                         .common_start = common_start(replica),
                                         .confirmed = plan->mandate == REMOTE_MANDATE_TIERING_OFF &&
                                                      image_is_confirmed(p)};
    struct remote_removal removal = remote_removal_next(state, &authority);
    if (removal.segment == NULL && authority.common_start < state->log_start)
        tier_partition_review_in(p, POLL_MS);
    start_removal(p, removal, plan->keep != REMOTE_KEEP_NONE);
}

/* ---- topics that the image lacks ------------------------------------------------------------- */

static bool leads_metadata(const struct tier_partition *p)
{
    struct rpc_target leader;
    return tier_metadata_leader(p->metadata, &leader) == KAFKA_NONE &&
           leader.broker_id == p->tier->node->options.node_id;
}

void tier_removal_without_topic(struct tier_partition *p)
{
    struct tier *tier = p->tier;
    if (p->deleted_ms == 0 &&
        (p->saw_deletion || p->fence.topic_deleted || tier_saw_deletion(tier, p->key.topic_id))) {
        p->deleted_ms = MAX(tier_now_ms(tier), 1);
        p->fresh_sync = tier_metadata_sync(p->metadata);
    }
    struct remote_facts facts = {
        .topic = p->deleted_ms != 0 ? REMOTE_TOPIC_DELETED : REMOTE_TOPIC_UNKNOWN,
        .grace_over = tier_now_ms(tier) >= p->deleted_ms + tier_interval_ms(tier)};
    tier_removal_facts(p, NULL, &facts);
    if (facts.has_segments) {
        tier_partition_review_in(p, tier_interval_ms(tier));
        tier_metadata_refresh(p->metadata, tier_interval_ms(tier) / 2);
        if (tier_identity_verdict(tier) == TIER_STORE_FOREIGN) tier_identity_refresh(tier);
        facts.fresh = tier_partition_fresh(p);
        facts.leads_metadata = leads_metadata(p);
    }
    struct remote_plan plan = tier_partition_plan(p, &facts);
    tier_removal_keep(p, plan.keep, NULL);
    confirm_and_stamp(p, &plan);
    if ((plan.steps & REMOTE_STEP_DELETE) == 0) return;
    struct remote_authority authority = {.mandate = plan.mandate};
    start_removal(p, remote_removal_next(&(struct remote_log){.index = &p->index}, &authority),
                  plan.mandate == REMOTE_MANDATE_NONE);
}
