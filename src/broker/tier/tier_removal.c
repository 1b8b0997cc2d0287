/* tier_removal.c - everything that lets records go: a local segment that has a copy, the total
 * retention, and the deletion of remote segments. It gathers the facts for
 * core/tier/remote_removal.h, and says why segments are kept when the facts are in doubt. */
#include <stdio.h>

#include "base/uuid.h"
#include "broker/controller/channel.h"
#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_metadata.h"
#include "core/config.h"
#include "log/compaction/deletions.h"
#include "log/log_remote.h"

#define POLL_MS  1000 /* While followers are awaited. */
#define CONTACTS 5    /* See image_is_confirmed(). */

/* ---- the fence ------------------------------------------------------------------------------- */

static int64_t own_limit(const struct tier_partition *p, struct view name)
{
    const struct image_configs *own =
        image_configs(p->tier->node->image, IMAGE_RESOURCE_TOPIC, p->name.topic);
    int64_t limit = 0;
    if (own == NULL || !config_parse_int64(image_config(own, name), &limit))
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
    return (struct remote_limits){own_limit(p, VIEW("retention.ms")),
                                  own_limit(p, VIEW("retention.bytes"))};
}

static bool retention_is_lost(const struct tier_partition *p)
{
    /* A deletion that is asked for while the segments are kept is a new decision. */
    return (deletion_is_asked(p) ? !p->undecided : p->tiered) &&
           remote_fence_retention_lost(&p->fence, own_retention(p),
                                       tier_retention_offset(p->tier, p->key.topic_id));
}

struct remote_stamp tier_removal_stamp(const struct tier_partition *p, int32_t leader_epoch)
{
    struct remote_stamp stamp = {REMOTE_STAMP_PRESENT, leader_epoch, p->tier->node->image_offset,
                                 own_retention(p)};
    if (retention_is_lost(p)) {
        stamp.flags |= REMOTE_STAMP_RETENTION_LOST;
        stamp.retention = p->fence.latest.retention;
    }
    if (tier_identity_marked(p->tier)) stamp.flags |= REMOTE_STAMP_STORE_MARKED;
    if (p->deleted_ms != 0) stamp.flags |= REMOTE_STAMP_TOPIC_DELETED;
    return stamp;
}

/* False: the fence is not up to date yet. */
static bool update_fence(struct tier_partition *p)
{
    if (p->leader_epoch < 0 || p->index.finished_segments == 0) return true;
    struct remote_stamp stamp = tier_removal_stamp(p, p->leader_epoch);
    if (!remote_fence_outdated(&p->fence, &stamp)) return true;
    if (tier_partition_may_start(p, TIER_VERIFY))
        tier_task_stamp(p, remote_index_last_finished(&p->index));
    return false;
}

/* ---- local segments -------------------------------------------------------------------------- */

bool tier_removal_verify(struct tier_partition *p, struct log *log, const struct remote_log *state)
{
    enum tier_verdict verdict = tier_identity_verdict(p->tier);
    bool fenced = update_fence(p);
    if (verdict != TIER_STORE_OURS &&
        (p->index.finished_segments > 0 || verdict == TIER_STORE_FOREIGN))
        tier_identity_refresh(p->tier);
    if (!p->tiered) return fenced;
    int64_t end =
        remote_index_covered_end(&p->index, &state->lineage, state->local_start, REMOTE_PRESENT);
    if (end > state->local_start) tier_identity_refresh(p->tier);
    if (!fenced) end = MAX(state->local_start, MIN(end, log_remote_end(log)));
    log_set_remote_end(log, verdict == TIER_STORE_OURS ? end : state->local_start);
    if (!fenced || p->task != NULL) return fenced;
    const struct remote_segment *segment = remote_removal_unverified(state);
    if (segment == NULL)
        tier_partition_clear(p, TIER_VERIFY);
    else if (tier_partition_may_start(p, TIER_VERIFY))
        tier_task_verify(p, segment);
    return true;
}

/* ---- reasons to keep segments ---------------------------------------------------------------- */

/* Logged once, because it lasts until the operator decides. The status shows it throughout. */
static void keep(struct tier_partition *p, const char *reason)
{
    struct tier_failure *failure = &p->failures[TIER_DELETE];
    if (failure->text == NULL) failure->text = mem_take(p->tier->node->mem, TIER_FAILURE_BYTES);
    if (failure->text != NULL) (void)snprintf(failure->text, TIER_FAILURE_BYTES, "%s", reason);
    if (!p->kept_logged)
        say(p->tier->node->say, SAY_WARN, SAY_IN_LOG, "%s-%d: keeping the remote segments: %s",
            p->topic, p->name.partition, reason);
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
    if (deletion_is_asked(p))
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

/* Whether the cluster's metadata may be older than the segments. */
static bool is_in_doubt(struct tier_partition *p, const struct remote_log *state)
{
    char reason[TIER_FAILURE_BYTES];
    if (state->fence_epoch > state->leader_epoch) {
        (void)snprintf(reason, sizeof(reason),
                       "leader epoch %d has used them, and this broker leads in epoch %d; if the "
                       "controller was restored, check the topic's configs and run "
                       "\"dohle tier confirm %s\"",
                       state->fence_epoch, state->leader_epoch, p->topic);
        keep(p, reason);
        return true;
    }
    bool lost = retention_is_lost(p);
    if (lost) keep_for_lost_retention(p);
    return lost;
}

/* Whether the image has all that was committed before the last copy or change of role: it has
 * reached a later high watermark of the active controller. A deposed controller passes for the
 * active one for up to 2.5 fetch timeouts, so the first contacts do not count. */
static bool image_is_confirmed(struct tier_partition *p)
{
    struct tier_contact contact = tier_last_contact(p->tier);
    if (p->contact_wanted == 0) p->contact_wanted = contact.count + CONTACTS;
    return contact.count >= p->contact_wanted &&
           p->tier->node->image_offset >= contact.high_watermark;
}

static void release_log(struct tier_partition *p, struct log *log, const char *reason)
{
    int64_t start = log_start(log);
    tier_partition_review_in(p, POLL_MS);
    if (log_delete_records(log, log_local_start(log)) != LOG_OK) return;
    if (log_start(log) > start)
        say(p->tier->node->say, SAY_INFO, SAY_IN_LOG,
            "%s-%d: raised the log start offset from %lld to %lld, because %s", p->topic,
            p->name.partition, (long long)start, (long long)log_start(log), reason);
    replicas_configure_topic(p->tier->node, p->name.topic);
    if (!log_holds_remote(log)) tier_partition_wake(p);
}

/* A broker whose metadata lags applies the switch late, and may have tiered records since tiering
 * was enabled again. So the switch counts only if it still stands after the log has stopped
 * dropping segments. */
void tier_removal_held(struct tier_partition *p, struct log *log, const struct remote_log *state)
{
    log_set_remote_end(log, 0);
    if (state == NULL && log_start(log) < log_local_start(log)) return;
    /* Without a segment, the log start offset comes from a checkpoint that a crash left behind. */
    if (state == NULL || remote_policy_first_offset(state) == state->local_start) {
        release_log(p, log, "remote storage has no segment for those offsets");
    } else if (!deletion_is_asked(p)) {
        p->undecided = true;
        keep(p, NOT_TIERED);
    } else if (retention_is_lost(p)) {
        keep_for_lost_retention(p);
        (void)update_fence(p);
    } else if (channel_standalone(p->tier->node) || image_is_confirmed(p)) {
        release_log(p, log, remote_reason_text(REMOTE_REASON_TIERING_OFF));
    } else {
        tier_partition_clear(p, TIER_DELETE);
        tier_partition_review_in(p, POLL_MS);
    }
}

/* ---- remote segments ------------------------------------------------------------------------- */

bool tier_removal_retention(struct tier_partition *p,
                            struct log *log,
                            const struct remote_log *state,
                            uint64_t uncopied_bytes)
{
    if (tier_now_ms(p->tier) < p->retention_ms || is_in_doubt(p, state)) return true;
    p->retention_ms = tier_now_ms(p->tier) + tier_interval_ms(p->tier);
    int64_t start = remote_policy_log_start(state, uncopied_bytes);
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

static bool reports_gap(struct tier_partition *p, const struct remote_log *state)
{
    char reason[TIER_FAILURE_BYTES];
    struct remote_log unlimited = *state;
    unlimited.retention = (struct remote_limits){-1, -1};
    int64_t first = remote_policy_first_offset(state);
    if (first == state->log_start || remote_policy_log_start(&unlimited, 0) == first) return false;
    (void)snprintf(reason, sizeof(reason),
                   REMOTE_METADATA_TOPIC
                   " has no finished segment for the offsets %lld to %lld; "
                   "restore its records, or give the offsets up with \"dohle topic delete-records "
                   "%s --partition %d --before-offset %lld\"",
                   (long long)state->log_start, (long long)first - 1, p->topic, p->name.partition,
                   (long long)first);
    keep(p, reason);
    return true;
}

void tier_removal_next(struct tier_partition *p,
                       struct replica *replica,
                       const struct remote_log *state)
{
    if (p->task != NULL) return;
    if (remote_index_count(&p->index) == 0) {
        start_removal(p, (struct remote_removal){0}, false);
        return;
    }
    struct remote_authority authority = {.common_start = common_start(replica)};
    bool kept = true;
    if (!p->tiered && !deletion_is_asked(p)) {
        p->undecided = true;
        keep(p, NOT_TIERED);
    } else if (!is_in_doubt(p, state)) {
        authority.mandate = p->tiered ? REMOTE_MANDATE_TIERED : REMOTE_MANDATE_TIERING_OFF;
        authority.confirmed = !p->tiered && image_is_confirmed(p);
        kept = p->tiered && reports_gap(p, state);
    }
    struct remote_removal removal = remote_removal_next(state, &authority);
    if (removal.segment == NULL && authority.common_start < state->log_start)
        tier_partition_review_in(p, POLL_MS);
    start_removal(p, removal, kept);
}

/* ---- topics that the image lacks ------------------------------------------------------------- */

static bool leads_metadata(const struct tier_partition *p)
{
    struct rpc_target leader;
    return tier_metadata_leader(p->metadata, &leader) == KAFKA_NONE &&
           leader.broker_id == p->tier->node->options.node_id;
}

/* Until the image is confirmed, the creation of the topic may just not have arrived. */
static void keep_unknown_topic(struct tier_partition *p)
{
    char reason[TIER_FAILURE_BYTES];
    char id[23] = "";
    if (p->index.finished_segments == 0 || !image_is_confirmed(p)) return;
    uuid_to_base64(p->key.topic_id, id);
    (void)snprintf(reason, sizeof(reason),
                   "the cluster does not know the topic id %s, and this broker has not seen its "
                   "deletion; recover the records with \"dohle tier restore\", or delete them with "
                   "\"dohle tier delete --topic-id=%s\"",
                   id, id);
    keep(p, reason);
}

/* The last leader deletes the segments of a deleted topic. In case there was none, or it stops, the
 * leader of the metadata partition does so too, a little later. */
void tier_removal_without_topic(struct tier_partition *p)
{
    struct tier *tier = p->tier;
    if (p->deleted_ms == 0 &&
        (p->saw_deletion || p->fence.topic_deleted || tier_saw_deletion(tier, p->key.topic_id))) {
        p->deleted_ms = MAX(tier_now_ms(tier), 1);
        p->fresh_sync = tier_metadata_sync(p->metadata);
    }
    if (remote_index_count(&p->index) == 0) return;
    tier_partition_review_in(p, tier_interval_ms(tier));
    tier_metadata_refresh(p->metadata, tier_interval_ms(tier) / 2);
    if (tier_identity_verdict(tier) == TIER_STORE_FOREIGN) tier_identity_refresh(tier);
    if (!tier_partition_fresh(p) || p->task != NULL) return;
    bool deleted = p->deleted_ms != 0;
    if (!deleted && leads_metadata(p)) keep_unknown_topic(p);
    if (p->leader_epoch < 0 &&
        (!leads_metadata(p) || tier_now_ms(tier) < p->deleted_ms + tier_interval_ms(tier)))
        return;
    struct remote_authority authority = {.mandate = deleted ? REMOTE_MANDATE_TOPIC_DELETED
                                                            : REMOTE_MANDATE_NONE};
    start_removal(p, remote_removal_next(&(struct remote_log){.index = &p->index}, &authority),
                  !deleted);
}
