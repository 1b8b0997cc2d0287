/* tail.c - decides whether a follower must verify the records above its high watermark. */
#include "broker/follower/follower_inside.h"
#include "broker/replica/replica.h"
#include "log/log_missing_head.h"

/* A candidate relies on the leader epochs. The high watermark has waited for it until this leader's
 * epoch, so the leader knows where the logs diverge until it deletes that offset. */
void tail_update(struct follower *follower)
{
    struct replica *replica = follower->wait.replica;
    int64_t end = log_end_assigned(replica->log);
    if (follower->tail == TAIL_UNKNOWN) {
        bool is_from_leader = log_epoch_at(replica->log, end - 1) == follower->leader_epoch;
        bool trusted = is_from_leader || replica_is_candidate(replica);
        follower->verified_end = trusted ? end : log_high_watermark(replica->log);
        follower->tail = trusted && !is_from_leader ? TAIL_ASSUMED : TAIL_KNOWN;
        follower->checks_start = log_may_lack_head(replica->log) && !replica_is_candidate(replica);
        replica->catch_up.continuous = false;
        replica->catch_up.empty &= log_size_bytes(replica->log) == 0; /* It may have led since. */
    }
    if (follower->verified_end >= end) follower->verified_end = FOLLOWER_VERIFIED;
}

/* The replica may have left the ISR before its first fetch, and its metadata may not show that yet.
 * A leader reports its log start offset as the end of every epoch that it has deleted. */
bool tail_check_assumption(struct follower *follower,
                           const struct fetch_response_partition_data *data)
{
    if (follower->tail != TAIL_ASSUMED) return false;
    bool diverges = data->diverging_epoch.epoch >= 0;
    int64_t common_end = diverges ? data->diverging_epoch.end_offset : follower->fetch_offset;
    int64_t high_watermark = log_high_watermark(follower->wait.replica->log);
    bool must_verify = high_watermark < common_end && common_end <= data->log_start_offset;
    if (must_verify) follower->verified_end = high_watermark;
    if (must_verify || !diverges) follower->tail = TAIL_KNOWN;
    return must_verify;
}
