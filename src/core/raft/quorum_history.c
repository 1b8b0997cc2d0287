/* quorum_history.c - refuses a leader whose log does not contain what this node has committed.
 *
 * Raft assumes that such a leader cannot exist. It does after controllers were formatted again with
 * the same cluster id, or restored from a backup. Offsets and epochs of the two logs may coincide,
 * so before a follower takes anything from a leader, it fetches a committed batch that it already
 * has, and compares the two. */
#include "core/raft/quorum_internal.h"
#include "gen/fetch_response.h"

/* Positions in the header of a record batch. */
#define BATCH_EPOCH_AT     12u
#define BATCH_TIMESTAMP_AT 27u

bool quorum_must_verify(const struct quorum *q, const struct quorum_event *event)
{
    const struct quorum_fetcher *fetcher = &q->fetcher;
    if (q->role != QUORUM_FOLLOWER || event->log->committed_batch.end == 0) return false;
    /* After a silence, another process may lead at the same address and in the same epoch. */
    int64_t heard_ms = MAX(fetcher->verified_ms, fetcher->fetched_ms);
    return !fetcher->verified || event->now_ms - heard_ms > q->config.fetch_timeout_ms;
}

/* A leader that cannot show the batch passes: its snapshot is checked when it arrives. */
static bool leader_lacks(const struct quorum_batch *own,
                         const struct fetch_response_partition_data *in)
{
    if (in->diverging_epoch.epoch >= 0) return true;
    if (in->high_watermark >= 0 && in->high_watermark < own->end) return true;
    if (in->records.size < BATCH_TIMESTAMP_AT + sizeof(int64_t)) return false;
    const uint8_t *batch = in->records.data;
    int64_t timestamp_ms = (int64_t)load_be64(batch + BATCH_TIMESTAMP_AT);
    /* No CRC covers the batch's offset and epoch, and the leader has checked the requested ones. */
    if (!own->from_snapshot) return timestamp_ms != own->timestamp_ms;
    return timestamp_ms > own->timestamp_ms ||
           (int32_t)load_be32(batch + BATCH_EPOCH_AT) != own->epoch;
}

void quorum_verify(struct quorum *q,
                   const struct quorum_event *event,
                   const struct fetch_response *response)
{
    assert(q->role == QUORUM_FOLLOWER && q->fetcher.verifying.end > 0);
    if (leader_lacks(&q->fetcher.verifying, response->responses.items[0].partitions.items)) {
        quorum_refuse_leader(q, event);
        return;
    }
    q->fetcher.verified = true;
    q->fetcher.verified_ms = event->now_ms;
    q->fetcher.leader_failed = false;
    q->channels[QUORUM_CHANNEL_FETCH].due_ms = 0;
}

void quorum_refuse_leader(struct quorum *quorum, const struct quorum_event *event)
{
    assert(quorum->role == QUORUM_FOLLOWER);
    quorum->refused = (struct quorum_refusal){
        .leader_id = quorum->leader_id,
        .epoch = quorum->epoch,
        .retry_ms = event->now_ms + quorum->config.fetch_timeout_ms,
    };
    quorum->high_watermark = -1;
    quorum->fetcher = (struct quorum_fetcher){.leader_failed = true};
    quorum->channels[QUORUM_CHANNEL_FETCH].due_ms =
        event->now_ms + quorum->config.fetch_timeout_ms / 4;
    /* A voter times out, and the election passes this epoch. A broker would stay ahead for good. */
    if (!quorum->is_voter) quorum_forget_epoch(quorum, event);
}

bool quorum_is_refused(const struct quorum *q, int32_t epoch, int32_t leader_id)
{
    return leader_id >= 0 && q->refused.leader_id == leader_id && q->refused.epoch == epoch;
}

struct quorum_refusal quorum_refusal(const struct quorum *quorum)
{
    return quorum->refused;
}

/* A leader repeats its announcement twice in each fetch timeout. */
static bool announcements_continue(const struct quorum *q, int64_t now_ms)
{
    return q->split_ms != 0 && now_ms - q->split_ms < 4 * q->config.fetch_timeout_ms;
}

void quorum_note_announcement(struct quorum *q, int32_t leader_id, int64_t now_ms)
{
    if (!quorum_sole_voter(q) || leader_id == quorum_self(q)->id) return;
    if (!announcements_continue(q, now_ms)) q->split_since_ms = now_ms;
    q->split_ms = now_ms;
    if (quorum_is_split(q, now_ms)) q->other_quorum_id = leader_id;
}

/* A single announcement may be a late one from a leader that has just been removed. */
bool quorum_is_split(const struct quorum *quorum, int64_t now_ms)
{
    return quorum_sole_voter(quorum) && announcements_continue(quorum, now_ms) &&
           quorum->split_ms - quorum->split_since_ms >= quorum->config.fetch_timeout_ms / 4;
}

bool quorum_is_from_another_quorum(const struct quorum *q,
                                   int32_t sender_id,
                                   int32_t voter_id,
                                   struct uuid voter_directory)
{
    const struct quorum_voter *self = quorum_self(q);
    return voter_id == self->id && !uuid_is_zero(voter_directory) &&
           !uuid_equal(voter_directory, self->directory) && quorum_is_voter(q) &&
           quorum_voters_find(quorum_set(q), sender_id) == NULL;
}
