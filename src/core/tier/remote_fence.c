/* remote_fence.c - see remote_fence.h. */
#include "core/tier/remote_fence.h"

int32_t remote_fence_epoch(const struct remote_fence *fence)
{
    return fence->latest.flags == 0 ? -1 : fence->latest.leader_epoch;
}

bool remote_fence_admits(const struct remote_fence *fence,
                         const struct remote_stamp *stamp,
                         enum remote_state state,
                         const struct remote_segment *known)
{
    if (state != REMOTE_DELETE_STARTED || known == NULL || stamp->flags == 0) return true;
    if ((stamp->flags & REMOTE_STAMP_TOPIC_DELETED) != 0) return true;
    /* A former leader may still remove its own unfinished copy. */
    if (known->state == REMOTE_COPY_STARTED && known->stamped &&
        known->leader_epoch == stamp->leader_epoch)
        return true;
    return stamp->leader_epoch >= remote_fence_epoch(fence);
}

void remote_fence_apply(struct remote_fence *fence, const struct remote_stamp *stamp)
{
    if ((stamp->flags & REMOTE_STAMP_RESET) != 0)
        *fence = (struct remote_fence){0};
    else if ((stamp->flags & REMOTE_STAMP_TOPIC_DELETED) != 0)
        fence->topic_deleted = true;
    else if (stamp->flags != 0 && stamp->leader_epoch >= MAX(remote_fence_epoch(fence), 0))
        fence->latest = *stamp;
}

/* The broker's default, which applies to an unset config, may have any value. */
static bool may_be_shorter(int64_t limit, int64_t before)
{
    return limit != before && before != 0 && limit != -1 &&
           (limit < 0 || before < 0 || limit < before);
}

static bool limits_are_lost(const struct remote_stamp *stamp,
                            struct remote_limits before,
                            struct remote_limits now,
                            int64_t changed_offset)
{
    if (stamp->flags == 0 ||
        !(may_be_shorter(now.ms, before.ms) || may_be_shorter(now.bytes, before.bytes)))
        return false;
    return (stamp->flags & REMOTE_STAMP_RETENTION_LOST) != 0 ||
           changed_offset < stamp->metadata_offset;
}

bool remote_fence_retention_lost(const struct remote_fence *fence,
                                 struct remote_limits retention,
                                 int64_t changed_offset)
{
    return limits_are_lost(&fence->latest, fence->latest.retention, retention, changed_offset);
}

bool remote_fence_defaults_lost(const struct remote_fence *fence,
                                struct remote_limits defaults,
                                int64_t changed_offset)
{
    return limits_are_lost(&fence->latest, fence->latest.defaults, defaults, changed_offset);
}

bool remote_fence_outdated(const struct remote_fence *fence, const struct remote_stamp *stamp)
{
    const struct remote_stamp *latest = &fence->latest;
    if (stamp->leader_epoch != remote_fence_epoch(fence))
        return stamp->leader_epoch > remote_fence_epoch(fence);
    return stamp->retention.ms != latest->retention.ms ||
           stamp->retention.bytes != latest->retention.bytes ||
           stamp->defaults.ms != latest->defaults.ms ||
           stamp->defaults.bytes != latest->defaults.bytes ||
           ((stamp->flags ^ latest->flags) & REMOTE_STAMP_RETENTION_LOST) != 0;
}
