/* log_comparison.c - see log_comparison.h. */
#include "core/replication/log_comparison.h"

#include "core/metadata/feature.h"

#define STARTING_WAIT_MS 300000

static bool has_feature(const struct image *image, int32_t broker, const char *name)
{
    const struct image_node *node = image_broker(image, broker);
    for (uint32_t i = 0; node != NULL && i < node->feature_count; i++)
        if (view_is(node->features[i].name, name)) return true;
    return false;
}

bool log_comparison_supported(const struct image *image, int32_t broker)
{
    return has_feature(image, broker, LOG_COMPARISON_FEATURE);
}

bool log_comparison_is_synced(const struct image *image, int32_t broker)
{
    return has_feature(image, broker, SYNCED_LOG_FEATURE);
}

/* Without the ELR, the last leader stays in the ISR. */
int32_t log_comparison_broker(const struct image *image, const struct image_partition *partition)
{
    if (partition->leader != IMAGE_NO_LEADER || partition->counts[IMAGE_REPLICAS] < 2)
        return IMAGE_NO_LEADER;
    bool elr =
        image_feature_level(image, VIEW(FEATURE_ELR)) > 0 || partition->counts[IMAGE_ISR] == 0;
    if (elr && partition->counts[IMAGE_ISR] + partition->counts[IMAGE_ELR] > 0)
        return IMAGE_NO_LEADER;
    struct image_ids last = image_list(partition, elr ? IMAGE_LAST_KNOWN_ELR : IMAGE_ISR);
    return last.count == 1 && log_comparison_supported(image, last.items[0]) ? last.items[0]
                                                                             : IMAGE_NO_LEADER;
}

bool log_position_is_later(const struct log_position *a, const struct log_position *b)
{
    if (a->last_epoch < 0 || b->last_epoch < 0 || a->last_epoch == b->last_epoch)
        return a->end > b->end;
    return a->last_epoch > b->last_epoch;
}

/* ---- the decision ---------------------------------------------------------------------------- */

static bool was_emptied(const struct log_comparison *c)
{
    return c->was_truncated && c->own.last_epoch < 0;
}

/* A log without records has no epoch to compare, and may have overruled the peer's records before
 * it deleted its own. It has not if it wrote the peer's last record in its last epoch, if it could
 * commit nothing without the peer, or if the peer's high watermark has reached its own. If recovery
 * has set its records aside, any longer log is better that does not end in an older epoch. */
static bool continues_empty_log(const struct log_comparison *c, const struct log_peer *peer)
{
    const struct log_position *other = &peer->position;
    if (other->last_epoch >= 0 && other->last_epoch == c->offline_epoch - 1) return true;
    if (c->was_truncated && peer->witness && c->min_insync > 1) return true;
    if (c->may_lack_tail && MAX(other->last_epoch, 0) >= c->emptied_epoch) return true;
    return other->high_watermark >= MIN(c->own.high_watermark, c->own.end);
}

/* The last leader had every committed record, so a later epoch alone must not win: its records may
 * have been overruled. A peer wins only if its log continues the last leader's, or if it knows of
 * committed records that the last leader lacks. As the only member of the ISR, it must also have
 * the last leader's records durably. */
static bool continues_own_log(const struct log_comparison *c, const struct log_peer *peer)
{
    const struct log_position *other = &peer->position;
    if (other->unsynced_offsets > 0 && other->end - other->unsynced_offsets < c->own.end)
        return false;
    if (c->may_lack_head && c->own.last_epoch >= 0 && other->end == c->own.end)
        return other->last_epoch == c->own.last_epoch;
    if (other->end <= c->own.end || other->last_epoch < c->own_latest_epoch) return false;
    if (c->own.last_epoch < 0) return continues_empty_log(c, peer);
    return peer->epoch == c->own.last_epoch && peer->epoch_end >= c->own.end;
}

static bool has_more_committed(const struct log_comparison *c, const struct log_peer *peer)
{
    const struct log_position *other = &peer->position;
    if (other->last_epoch >= 0 && other->last_epoch < c->own_latest_epoch) return false;
    bool diverges = other->last_epoch > c->own_latest_epoch && peer->epoch_end >= 0;
    return other->high_watermark > (diverges ? MIN(peer->epoch_end, c->own.end) : c->own.end);
}

/* A witness would show that the last leader's disk is an older snapshot, unless it has lost records
 * too. A peer that left the ISR earlier may be as old as the snapshot. */
static bool vouches(const struct log_comparison *c, const struct log_peer *peer)
{
    return peer->state == LOG_PEER_ANSWERED && peer->witness &&
           peer->position.end >= MAX(c->own.high_watermark, MIN(c->own.end, 1));
}

/* A shorter log does not show that a truncated one has all committed records. */
static bool vouches_for_end(const struct log_comparison *c, const struct log_peer *peer)
{
    return vouches(c, peer) && (!c->may_lack_tail || peer->position.end >= c->own.end);
}

/* Witnesses have left together, so one with a synced log has all that another is sure to have. */
static bool has_equal_witness(const struct log_comparison *c, const struct log_peer *peer)
{
    for (uint32_t i = 0; i < c->peer_count && peer->witness; i++)
        if (c->peers[i].is_synced && vouches_for_end(c, &c->peers[i])) return true;
    return false;
}

/* A restored disk does not count as one of two logs; joint_crash.h says why. */
static bool was_restored(const struct log_comparison *c)
{
    for (uint32_t i = 0; i < c->peer_count; i++)
        if (c->peers[i].state == LOG_PEER_ANSWERED && c->peers[i].is_synced &&
            has_more_committed(c, &c->peers[i]))
            return true;
    return false;
}

/* If the last leader has lost records, nothing would show that a witness has lost some too. Its
 * recovery says so only until the next restart, but an empty log beside a longer one still does. */
static bool may_have_lost_records(const struct log_comparison *c)
{
    for (uint32_t i = 0; i < c->peer_count && c->own.last_epoch < 0; i++)
        if (c->peers[i].state == LOG_PEER_ANSWERED && c->peers[i].position.end > c->own.end)
            return true;
    return c->may_lack_tail;
}

static bool is_awaited(const struct log_comparison *c, const struct log_peer *peer, bool vouched)
{
    if (peer->state == LOG_PEER_ANSWERED) return !peer->electable && has_more_committed(c, peer);
    if (peer->state != LOG_PEER_STARTING && peer->state != LOG_PEER_SILENT) return false;
    if (peer->state == LOG_PEER_SILENT && has_equal_witness(c, peer)) {
        if (was_restored(c)) return true;
        if (!may_have_lost_records(c)) return false;
    }
    /* What looked like a torn write may be a corrupt batch that a witness has. */
    if (c->trusted && !was_emptied(c) && !(c->was_truncated && peer->witness)) return false;
    if (!vouched && !c->trusted) return true;
    return c->waited_ms < (peer->state == LOG_PEER_STARTING ? STARTING_WAIT_MS : c->silent_wait_ms);
}

/* The peer has a later epoch where the last leader has records that it does not know to be
 * committed. Either tail may be the committed one, because stored high watermarks lag. A witness
 * without that epoch shows that the peer's is not. */
static bool is_rival(const struct log_comparison *c, const struct log_peer *peer)
{
    int32_t epoch = peer->position.last_epoch;
    if (c->trusted || c->own.last_epoch < 0 || epoch <= c->own_latest_epoch ||
        peer->epoch_end < c->own.high_watermark)
        return false;
    for (uint32_t i = 0; i < c->peer_count; i++)
        if (vouches(c, &c->peers[i]) && c->peers[i].position.last_epoch < epoch) return false;
    return true;
}

/* The peer has either the batch that recovery has truncated, or overruled records. A witness
 * without that batch shows that the peer has no committed copy of it. */
static bool may_have_truncated_batch(const struct log_comparison *c, const struct log_peer *peer)
{
    if ((!was_emptied(c) && c->emptied_epoch == 0) || peer->position.end <= c->own.end ||
        peer->position.last_epoch < c->own_latest_epoch)
        return false;
    for (uint32_t i = 0; i < c->peer_count; i++)
        if (vouches(c, &c->peers[i]) && c->peers[i].position.end <= c->own.end) return false;
    return true;
}

enum verdict { PEER_LOSES, PEER_WINS, PEER_MAY_WIN };

/* If the metadata on the last leader's disk has a later epoch than a rival's, and it was in sync
 * then, its log has overruled the rival's. Otherwise it was restored, or crashed before it stored
 * its election. In the latter case it may have committed its tail alone, unless that needs a second
 * replica, which would now be a witness. */
static enum verdict judge(const struct log_comparison *c, const struct log_peer *peer)
{
    if (peer->state != LOG_PEER_ANSWERED || !peer->electable) return PEER_LOSES;
    if (continues_own_log(c, peer) || has_more_committed(c, peer)) return PEER_WINS;
    if (may_have_truncated_batch(c, peer)) return PEER_MAY_WIN;
    if (!is_rival(c, peer)) return PEER_LOSES;
    if (c->disk_leader_epoch <= peer->position.last_epoch)
        return c->min_insync > 1 ? PEER_WINS : PEER_MAY_WIN;
    return c->disk_in_sync ? PEER_LOSES : PEER_MAY_WIN;
}

/* An epoch that has had no leader yet is corrupt, for no CRC covers it, or the metadata was
 * restored from an older copy. So it cannot decide against a longer log. */
static bool wins_by_unknown_epoch(const struct log_comparison *c,
                                  const struct log_position *winner,
                                  const struct log_position *loser)
{
    return winner->last_epoch >= c->offline_epoch && loser->last_epoch >= 0 &&
           loser->last_epoch < c->offline_epoch && loser->end > winner->end;
}

/* Only an operator can tell whether such a log has committed records or those of a deleted topic.
 */
static bool is_unidentified_rival(const struct log_peer *peer, const struct log_position *winner)
{
    return peer->state == LOG_PEER_UNIDENTIFIED && log_position_is_later(&peer->position, winner);
}

/* `best` is NULL if the last leader has won. */
static struct log_choice elect(const struct log_comparison *c, const struct log_peer *best)
{
    const struct log_position *winner = best != NULL ? &best->position : &c->own;
    if (best != NULL && wins_by_unknown_epoch(c, winner, &c->own))
        return (struct log_choice){LOG_CHOICE_DIVERGED, best->id};
    for (uint32_t i = 0; i < c->peer_count; i++)
        if (is_unidentified_rival(&c->peers[i], winner))
            return (struct log_choice){LOG_CHOICE_DIVERGED, c->peers[i].id};
    for (uint32_t i = 0; i < c->peer_count && (best != NULL || !c->trusted); i++) {
        const struct log_peer *peer = &c->peers[i];
        if (peer->state == LOG_PEER_ANSWERED && wins_by_unknown_epoch(c, winner, &peer->position))
            return (struct log_choice){LOG_CHOICE_DIVERGED, peer->id};
    }
    return (struct log_choice){LOG_CHOICE_ELECT, best != NULL ? best->id : c->id};
}

struct log_choice log_comparison_choose(const struct log_comparison *comparison)
{
    const struct log_comparison *c = comparison;
    const struct log_peer *best = NULL;
    enum verdict best_verdict = PEER_LOSES;
    bool vouched = false;
    for (uint32_t i = 0; i < c->peer_count; i++) {
        const struct log_peer *peer = &c->peers[i];
        assert(peer->id != c->id);
        vouched = vouched || vouches_for_end(c, peer);
        enum verdict verdict = judge(c, peer);
        if (verdict == PEER_LOSES) continue;
        /* Logs that end in the same epoch agree, so what decides for one decides for both. */
        bool same_epoch = best != NULL && best->position.last_epoch == peer->position.last_epoch;
        bool later = best == NULL || log_position_is_later(&peer->position, &best->position);
        if (same_epoch ? verdict == PEER_WINS : later) best_verdict = verdict;
        if (later) best = peer;
    }
    for (uint32_t i = 0; i < c->peer_count; i++) {
        const struct log_peer *peer = &c->peers[i];
        bool covered = best != NULL && peer->state == LOG_PEER_ANSWERED &&
                       peer->position.high_watermark <= best->position.end;
        if (!covered && is_awaited(c, peer, vouched))
            return (struct log_choice){LOG_CHOICE_AWAIT, peer->id};
    }
    /* A damaged witness would replace its log with the new leader's, which may be shorter. */
    for (uint32_t i = 0; i < c->peer_count && c->may_lack_tail && !vouched && best == NULL; i++)
        if (c->peers[i].state == LOG_PEER_DAMAGED && c->peers[i].witness)
            return (struct log_choice){LOG_CHOICE_DIVERGED, c->peers[i].id};
    if (best == NULL || best_verdict == PEER_WINS) return elect(c, best);
    return (struct log_choice){LOG_CHOICE_DIVERGED, best->id};
}
