/* quorum_leader.c - the leader's view of its replicas: the high watermark and check-quorum. */
#include "core/raft/quorum_internal.h"

void quorum_replicas_expire(struct quorum *q, int64_t now_ms)
{
    list_foreach (link, &q->replicas) {
        struct quorum_replica *oldest = container_of(link, struct quorum_replica, link);
        if (now_ms - QUORUM_OBSERVER_MS < oldest->fetched_ms) return;
        if (now_ms != INT64_MAX &&
            oldest == quorum_replica_of(q, quorum_voters_find(quorum_set(q), oldest->id)))
            continue;
        list_remove(link);
        q->replica_count--;
        mem_put(q->mem, oldest, sizeof(*oldest));
    }
}

const struct quorum_replica *quorum_replica_of(const struct quorum *q,
                                               const struct quorum_voter *voter)
{
    if (voter == NULL) return NULL;
    for (struct list *link = q->replicas.previous; link != &q->replicas; link = link->previous) {
        const struct quorum_replica *replica = container_of(link, struct quorum_replica, link);
        if (quorum_voter_matches(voter, replica->id, replica->directory)) return replica;
    }
    return NULL;
}

static struct quorum_replica *find_replica(struct quorum *q, int32_t id, struct uuid directory)
{
    const struct quorum_voter *voter = quorum_voters_find(quorum_set(q), id);
    bool votes = quorum_voter_matches(voter, id, directory);
    list_foreach (link, &q->replicas) {
        struct quorum_replica *replica = container_of(link, struct quorum_replica, link);
        if (votes ? quorum_voter_matches(voter, replica->id, replica->directory)
                  : replica->id == id && uuid_equal(replica->directory, directory))
            return replica;
    }
    return NULL;
}

static struct quorum_replica *find_or_add(struct quorum *q,
                                          int32_t id,
                                          struct uuid directory,
                                          bool votes)
{
    struct quorum_replica *replica = find_replica(q, id, directory);
    if (replica != NULL || (q->replica_count >= QUORUM_OBSERVERS_MAX && !votes)) return replica;
    replica = mem_get(q->mem, sizeof(*replica));
    if (replica == NULL) return NULL;
    *replica = (struct quorum_replica){
        .id = id, .end = -1, .leader_end = -1, .fetched_wall_ms = -1, .caught_up_wall_ms = -1};
    list_init(&replica->link);
    q->replica_count++;
    return replica;
}

void quorum_replica_seen(struct quorum *q,
                         const struct quorum_event *event,
                         int32_t id,
                         struct uuid directory,
                         struct quorum_position position)
{
    int64_t end = position.end;
    if (id < 0 || event->repeated) return;
    bool votes = quorum_voter_matches(quorum_voters_find(quorum_set(q), id), id, directory);
    if (end < 0 && !votes) return;
    quorum_replicas_expire(q, event->now_ms);
    struct quorum_replica *replica = find_or_add(q, id, directory, votes);
    if (replica == NULL) return;
    list_remove(&replica->link);
    list_append(&q->replicas, &replica->link);
    replica->directory = directory;
    replica->fetched_ms = event->now_ms;
    if (end < 0) return;
    if (end >= event->log->end)
        replica->caught_up_wall_ms = MAX(replica->caught_up_wall_ms, event->wall_ms);
    else if (replica->leader_end >= 0 && end >= replica->leader_end)
        replica->caught_up_wall_ms = MAX(replica->caught_up_wall_ms, replica->fetched_wall_ms);
    replica->end = end;
    replica->disk = position.disk;
    replica->leader_end = event->log->end;
    replica->fetched_wall_ms = event->wall_ms;
    if (votes) quorum_durable(q, event);
}

void quorum_replica_redirected(struct quorum *q,
                               int32_t id,
                               struct uuid directory,
                               enum disk_condition disk)
{
    if (!quorum_voter_matches(quorum_voters_find(quorum_set(q), id), id, directory)) return;
    struct quorum_replica *replica = find_replica(q, id, directory);
    if (replica != NULL) replica->disk = disk;
}

struct quorum_progress quorum_voter_progress(const struct quorum *quorum,
                                             const struct quorum_voter *voter)
{
    const struct quorum_replica *replica = quorum_replica_of(quorum, voter);
    if (replica == NULL) return (struct quorum_progress){-1, -1};
    return (struct quorum_progress){replica->end, replica->fetched_ms};
}

/* `values` has `count` elements in descending order, and room for this one. */
static void insert_descending(int64_t *values, uint32_t count, int64_t value)
{
    for (; count > 0 && values[count - 1] < value; count--)
        values[count] = values[count - 1];
    values[count] = value;
}

/* The highest offset, and the latest fetch time, that a majority of the voters has reached. */
static struct quorum_progress majority_progress(const struct quorum *q,
                                                const struct quorum_log *log)
{
    const struct voter_set *set = quorum_set(q);
    const struct quorum_voter *self = quorum_self(q);
    int64_t ends[QUORUM_VOTERS_MAX], times[QUORUM_VOTERS_MAX];
    assert(set->count > 0);
    for (uint32_t i = 0; i < set->count; i++) {
        struct quorum_progress progress = {log->durable, INT64_MAX};
        if (!quorum_voter_matches(&set->voters[i], self->id, self->directory))
            progress = quorum_voter_progress(q, &set->voters[i]);
        insert_descending(ends, i, progress.end);
        insert_descending(times, i, progress.fetched_ms);
    }
    return (struct quorum_progress){ends[set->count / 2], times[set->count / 2]};
}

void quorum_durable(struct quorum *quorum, const struct quorum_event *event)
{
    if (!quorum_leads(quorum)) return;
    int64_t end = majority_progress(quorum, event->log).end;
    assert(end <= event->log->end);
    /* Records of earlier epochs commit only together with one of this epoch. */
    if (end <= quorum->epoch_start || end <= quorum->high_watermark) return;
    quorum->high_watermark = end;
    quorum_committed(quorum, end);
}

void quorum_leader_tick(struct quorum *q, const struct quorum_event *event)
{
    quorum_durable(q, event);
    quorum_change_tick(q, event);
    int64_t heard_ms = majority_progress(q, event->log).fetched_ms;
    q->timeout_ms = heard_ms == INT64_MAX
                        ? INT64_MAX
                        : MAX(heard_ms, q->elected_ms) + q->config.fetch_timeout_ms * 3 / 2;
    bool removed = !quorum_is_voter(q) && q->high_watermark > quorum_set(q)->offset;
    q->resigned_for_disk = quorum_disk_should_resign(q, event);
    if (removed || q->resigned_for_disk || q->timeout_ms <= event->now_ms) quorum_resign(q, event);
}
