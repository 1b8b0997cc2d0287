/* fetch_idle.c - idle partitions of a fetch session.
 *
 * A partition that the fetcher has completely becomes idle. Fetches skip it until the replica's
 * next event, so their cost depends only on the partitions that change. */
#include "broker/fetch/fetch.h"

/* Whether a waiting fetch has no reason to read the partition. */
static bool is_current(const struct fetch_partition *cached, const struct replica *replica)
{
    if (replica->log == NULL || !replica_leads(replica) || !log_is_ready(replica->log))
        return false;
    if (!cached->session->privileged)
        return partition_check_epoch(replica->state, cached->leader_epoch) == KAFKA_NONE &&
               cached->fetch_offset == log_high_watermark(replica->log);
    return cached->leader_epoch == partition_leader_epoch(replica->state) &&
           cached->fetch_offset == log_end_written(replica->log) &&
           !fetch_follower_behind(cached, replica);
}

static void idle_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    struct fetch_partition *cached = container_of(wait, struct fetch_partition, wait);
    (void)events;
    fetch_session_activate(cached);
    if (cached->session->fetch == NULL) return;
    if (is_current(cached, replica))
        replica_wait_on(replica, wait);
    else
        fetch_changed(cached->session->fetch);
}

static bool may_idle(const struct fetch *fetch,
                     const struct fetch_partition *cached,
                     const struct replica *replica)
{
    if (process_closing(fetch->node->process)) return false;
    if (!is_current(cached, replica) ||
        cached->sent_high_watermark != log_high_watermark(replica->log))
        return false;
    if (fetch->replica_id >= 0) {
        const struct partition_member *member =
            partition_replica(replica->state, fetch->replica_id);
        return fetch->by_topic_id && cached->session->privileged && member != NULL &&
               member->in_isr;
    }
    /* The preferred read replica changes without an event, and a consumer's next fetch may have to
     * wait for the sync of records that are already appended. */
    return !cached->session->privileged && !fetch->node->fetches->rack_aware &&
           cached->sent_log_start == log_start(replica->log) &&
           cached->fetch_offset == log_end_assigned(replica->log);
}

void fetch_idle_if_complete(struct fetch *fetch, struct fetch_item *item)
{
    struct replica *replica = item->wait.replica;
    struct fetch_partition *cached = item->cached;
    if (cached == NULL || !may_idle(fetch, cached, replica)) return;
    replica_wait_end(&cached->wait);
    cached->idle = true;
    cached->wait.wake = idle_changed;
    replica_wait_on(replica, &cached->wait);
    cached->wait.early = !cached->session->privileged;
    list_remove(&cached->link);
    list_append(&fetch->session->idle, &cached->link);
    fetch->session->idle_count++;
}
