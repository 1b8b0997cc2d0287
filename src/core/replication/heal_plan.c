/* heal_plan.c - see heal_plan.h. */
#include "core/replication/heal_plan.h"

/* A source that keeps failing must not block the operator's way out. */
#define ATTEMPTS_BEFORE_GIVING_UP 4U

enum heal_outcome heal_outcome_of(const struct heal_search *search)
{
    if (search->must_wait) return HEAL_RETRY;
    if (search->accepted)
        return search->source_failed && search->attempts < ATTEMPTS_BEFORE_GIVING_UP ? HEAL_RETRY
                                                                                     : HEAL_GIVE_UP;
    return search->replica_down || search->source_failed ? HEAL_RETRY : HEAL_NO_COPY;
}

static bool is_recent(const struct heal_splice *splice)
{
    return splice->age_ms < splice->delete_retention_ms / 2 - splice->clock_lag_ms;
}

static bool may_have_deleted_key(const struct heal_splice *splice)
{
    return splice->compacted && splice->source_behind && !is_recent(splice);
}

/* Healing does not add a transaction to the producer state, so it would pass for committed. */
static bool may_have_unknown_transaction(const struct heal_splice *splice)
{
    return splice->unreplayed && splice->transactional;
}

/* Replicas compact at different times. The source may still have a value whose tombstone this log
 * has removed, or lack a tombstone whose older value this log still has. The same goes for a marker
 * whose records this log still has, even if its cleaner has passed them. Half of the retention
 * allows for wrong clocks, as in catch_up.h.
 *
 * Sizes alone do not show which copy has more records: they also depend on compression,
 * and on the delete horizon that each replica chooses. */
bool heal_splice_is_safe(const struct heal_splice *splice)
{
    if (may_have_unknown_transaction(splice)) return false;
    if (splice->may_be_uncommitted || may_have_deleted_key(splice)) return false;
    if (splice->fetched_bytes == splice->had_bytes) return true;
    if (!splice->compacted)
        return !splice->may_hide_gap || splice->fetched_bytes < splice->had_bytes;
    if (splice->cleaned && !splice->has_markers && splice->fetched_bytes < splice->had_bytes)
        return true;
    return is_recent(splice);
}

bool heal_partial_splice_is_safe(const struct heal_splice *splice)
{
    if (splice->may_be_uncommitted || may_have_unknown_transaction(splice)) return false;
    return heal_splice_is_safe(splice) ||
           (splice->fetched_bytes <= splice->had_bytes && !may_have_deleted_key(splice));
}

/* A broker that ignores the tag reads only up to its high watermark, which may be stale. */
bool heal_response_is_conclusive(const struct heal_peer *peer, uint32_t record_bytes)
{
    return peer->is_known || record_bytes > 0;
}
