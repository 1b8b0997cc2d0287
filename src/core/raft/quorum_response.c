/* quorum_response.c - what the responses of other nodes mean for the role and the local log. */
#include "core/raft/quorum_internal.h"
#include "gen/add_raft_voter_response.h"
#include "gen/api/keys.h"
#include "gen/api_versions_response.h"
#include "gen/begin_quorum_epoch_response.h"
#include "gen/end_quorum_epoch_response.h"
#include "gen/errors.h"
#include "gen/fetch_response.h"
#include "gen/fetch_snapshot_response.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/update_raft_voter_response.h"
#include "gen/vote_response.h"

/* What all responses have in common. The epoch is -1 if the response has none. */
struct summary {
    int16_t error;
    struct quorum_claim claim;
};

static struct summary error_only(int16_t error)
{
    return (struct summary){
        error, {.epoch = -1, .leader_id = -1}
    };
}

/* Defines summarize_NAME(). `leader` is the expression, in `partition`, with the id and epoch. */
#define DEFINE_SUMMARY(name, topics, leader)                                                       \
    static struct summary summarize_##name(const struct name##_response *in)                       \
    {                                                                                              \
        if (in->error_code != KAFKA_NONE) return error_only(in->error_code);                       \
        if (!QUORUM_HAS_ONE_PARTITION(in->topics)) return error_only(KAFKA_CORRUPT_MESSAGE);       \
        __auto_type partition = in->topics.items[0].partitions.items;                              \
        struct quorum_claim claim = {.epoch = (leader).leader_epoch,                               \
                                     .leader_id = (leader).leader_id};                             \
        for (int32_t i = 0; i < in->node_endpoints.count; i++) {                                   \
            if (in->node_endpoints.items[i].node_id != claim.leader_id) continue;                  \
            claim.host = in->node_endpoints.items[i].host;                                         \
            claim.port = (uint16_t)in->node_endpoints.items[i].port;                               \
        }                                                                                          \
        return (struct summary){partition->error_code, claim};                                     \
    }

DEFINE_SUMMARY(fetch, responses, partition->current_leader)
DEFINE_SUMMARY(fetch_snapshot, topics, partition->current_leader)
DEFINE_SUMMARY(vote, topics, *partition)
DEFINE_SUMMARY(begin_quorum_epoch, topics, *partition)
DEFINE_SUMMARY(end_quorum_epoch, topics, *partition)

static struct summary summarize_update_voter(const struct update_raft_voter_response *in)
{
    const struct update_raft_voter_response_current_leader *leader = &in->current_leader;
    struct quorum_claim claim = {leader->leader_epoch, leader->leader_id, leader->host,
                                 (uint16_t)leader->port};
    return (struct summary){in->error_code, claim};
}

static struct summary summarize(int16_t api_key, const void *body)
{
    switch (api_key) {
    case API_FETCH: return summarize_fetch(body);
    case API_FETCH_SNAPSHOT: return summarize_fetch_snapshot(body);
    case API_VOTE: return summarize_vote(body);
    case API_BEGIN_QUORUM_EPOCH: return summarize_begin_quorum_epoch(body);
    case API_END_QUORUM_EPOCH: return summarize_end_quorum_epoch(body);
    case API_UPDATE_RAFT_VOTER: return summarize_update_voter(body);
    case API_ADD_RAFT_VOTER:
        return error_only(((const struct add_raft_voter_response *)body)->error_code);
    case API_REMOVE_RAFT_VOTER:
        return error_only(((const struct remove_raft_voter_response *)body)->error_code);
    default: return error_only(((const struct api_versions_response *)body)->error_code);
    }
}

/* ---- the follower ---------------------------------------------------------------------------- */

static bool on_divergence(struct quorum *q,
                          const struct quorum_event *event,
                          const struct fetch_response_partition_data *in,
                          struct quorum_update *out)
{
    const struct quorum_log *log = event->log;
    int32_t epoch;
    int64_t end;
    log->epoch_end(log->context, in->diverging_epoch.epoch, &epoch, &end);
    if (epoch == in->diverging_epoch.epoch) end = MIN(end, in->diverging_epoch.end_offset);
    end = MAX(end, 0);
    if (end < q->committed) {
        quorum_refuse_leader(q, event);
        return false;
    }
    if (end >= log->end) return false;
    out->kind = QUORUM_UPDATE_TRUNCATE;
    out->offset = end;
    return true;
}

/* No record beyond the committed part of the log has a lower epoch. */
static int32_t committed_epoch(const struct quorum *q, const struct quorum_log *log)
{
    return log->committed_batch.end <= q->committed ? log->committed_batch.epoch : 0;
}

/* False: the response is of no use. */
static bool on_fetch(struct quorum *q,
                     const struct quorum_event *event,
                     const struct fetch_response *response,
                     struct quorum_update *out)
{
    const struct fetch_response_partition_data *in = response->responses.items[0].partitions.items;
    q->fetcher.snapshot.end = q->fetcher.snapshot_position = 0;
    /* A bypass fetches from a committed offset; the next Fetch to the log judges a divergence. */
    if (in->diverging_epoch.epoch >= 0) return !out->bypass && on_divergence(q, event, in, out);
    if (in->snapshot_id.epoch >= 0 || in->snapshot_id.end_offset >= 0) {
        if (in->snapshot_id.epoch < 0 || in->snapshot_id.epoch > q->epoch) return false;
        if (in->snapshot_id.end_offset <= q->committed ||
            in->snapshot_id.epoch < committed_epoch(q, event->log)) {
            if (!out->bypass) quorum_refuse_leader(q, event);
            return false;
        }
        q->fetcher.snapshot =
            (struct quorum_snapshot_id){in->snapshot_id.end_offset, in->snapshot_id.epoch};
        return true;
    }
    /* Only now is the local log known to be a prefix of the leader's. */
    if (!out->bypass) q->high_watermark = MAX(q->high_watermark, in->high_watermark);
    q->refused.leader_id = -1;
    out->kind = QUORUM_UPDATE_APPEND;
    out->bytes = in->records;
    out->offset = in->high_watermark;
    return true;
}

static bool on_fetch_snapshot(struct quorum *q,
                              const struct fetch_snapshot_response *response,
                              struct quorum_update *out)
{
    const struct fetch_snapshot_response_partition_snapshot *in =
        response->topics.items[0].partitions.items;
    struct quorum_fetcher *fetcher = &q->fetcher;
    int64_t next = fetcher->snapshot_position + in->unaligned_records.size;
    if (fetcher->snapshot_position == 0) fetcher->snapshot_bytes = in->size;
    if (in->snapshot_id.end_offset != fetcher->snapshot.end ||
        in->snapshot_id.epoch != fetcher->snapshot.epoch ||
        in->position != fetcher->snapshot_position || in->size != fetcher->snapshot_bytes ||
        next == in->position || next > in->size)
        return false;
    out->kind = QUORUM_UPDATE_SNAPSHOT;
    out->bytes = in->unaligned_records;
    out->offset = in->position;
    out->snapshot = fetcher->snapshot;
    out->snapshot_bytes = in->size;
    fetcher->snapshot_position = next;
    if (next == in->size) fetcher->snapshot.end = 0;
    return true;
}

/* One misconfigured peer must not stop this node: only a majority does, and only at startup. */
static void on_foreign_cluster(struct quorum *q, uint32_t index)
{
    uint32_t server_count = q->servers->count;
    if (q->cluster_confirmed) return;
    q->foreign_servers |= 1ull << index;
    uint32_t voters = quorum_count_bits(q->foreign_servers >> server_count);
    uint32_t servers = quorum_count_bits(q->foreign_servers) - voters;
    if (servers > server_count / 2 || voters > quorum_set(q)->count / 2)
        q->failure =
            "the controllers have another cluster id (INCONSISTENT_CLUSTER_ID); check cluster.id in meta.properties and the controller.quorum settings";
}

static void on_fetch_channel(struct quorum *q,
                             const struct quorum_event *event,
                             int16_t api_key,
                             const void *body,
                             struct quorum_update *out)
{
    struct quorum_fetcher *fetcher = &q->fetcher;
    if (api_key != API_FETCH && api_key != API_FETCH_SNAPSHOT) {
        fetcher->voter_updated =
            out->error == KAFKA_NONE || out->error == KAFKA_UNSUPPORTED_VERSION;
        fetcher->membership_ms = event->now_ms + q->config.fetch_timeout_ms;
        q->channels[QUORUM_CHANNEL_FETCH].due_ms = 0;
        return;
    }
    if (out->error == KAFKA_INCONSISTENT_CLUSTER_ID && fetcher->discovering)
        on_foreign_cluster(q, q->discovery);
    out->bypass = fetcher->bypass;
    if (out->error == KAFKA_NONE && fetcher->verifying.end > 0) {
        quorum_verify(q, event, body);
        return;
    }
    bool useful =
        out->error == KAFKA_NONE && q->role == QUORUM_FOLLOWER &&
        (api_key == API_FETCH ? on_fetch(q, event, body, out) : on_fetch_snapshot(q, body, out));
    fetcher->leader_failed = !useful && !fetcher->discovering;
    if (!useful) {
        if (api_key == API_FETCH_SNAPSHOT && body != NULL) fetcher->snapshot.end = 0;
        return;
    }
    quorum_leader_found(q);
    q->heard = (struct quorum_heard){q->leader_id, q->epoch, event->now_ms};
    fetcher->has_fetched = true;
    fetcher->fetched_ms = event->now_ms;
    fetcher->ahead_ms = 0;
    q->timeout_ms = event->now_ms + q->config.fetch_timeout_ms;
    q->elections_deferred = 0;
    if (!fetcher->bypass) q->update_failed = false;
    /* With nothing committed to apply, Apache Kafka would send the same records again at once. */
    if (!fetcher->bypass || api_key != API_FETCH || out->offset > event->log->applied_end)
        q->channels[QUORUM_CHANNEL_FETCH].due_ms = 0;
}

void quorum_appended(struct quorum *quorum, const struct quorum_event *event)
{
    assert(quorum->role == QUORUM_FOLLOWER);
    quorum_committed(quorum, MIN(quorum->high_watermark, event->log->end));
}

void quorum_update_failed(struct quorum *quorum, const struct quorum_event *event)
{
    quorum->fetcher.snapshot.end = 0;
    quorum->channels[QUORUM_CHANNEL_FETCH].due_ms = event->now_ms + quorum->config.retry_backoff_ms;
    if (quorum->fetcher.bypass) return;
    quorum->update_failed = true;
    quorum->update_failed_ms = event->now_ms;
}

/* ---- Vote, BeginQuorumEpoch, EndQuorumEpoch -------------------------------------------------- */

static bool may_grant_soon(const struct quorum *q,
                           const struct quorum_event *event,
                           uint32_t channel)
{
    uint32_t index = channel - QUORUM_CHANNEL_VOTER;
    return q->role == QUORUM_PROSPECTIVE && event->now_ms < q->repeat_pre_vote_ms &&
           index < quorum_set(q)->count && quorum_set(q)->voters[index].id != q->leader_id;
}

static void on_voter_channel(struct quorum *q,
                             const struct quorum_event *event,
                             uint32_t index,
                             const void *body,
                             int16_t error)
{
    struct quorum_channel *channel = &q->channels[index];
    if (error == KAFKA_INCONSISTENT_CLUSTER_ID)
        on_foreign_cluster(q, q->servers->count + index - QUORUM_CHANNEL_VOTER);
    if (q->role == QUORUM_LEADER) {
        if (body != NULL) channel->due_ms += q->config.fetch_timeout_ms / 2;
    } else if (error == KAFKA_UNSUPPORTED_VERSION && q->role == QUORUM_PROSPECTIVE) {
        quorum_become_candidate(q, event); /* Kafka 3.9 has no pre-vote. */
    } else if (error == KAFKA_INVALID_VOTER_KEY) {
        channel->reply = REPLY_REJECTED;
    } else if (error != KAFKA_NONE) {
        channel->reply = REPLY_UNREACHABLE;
    } else if (q->role == QUORUM_RESIGNED) {
        channel->reply = REPLY_GRANTED;
    } else {
        const struct vote_response *vote = body;
        channel->reply =
            vote->topics.items[0].partitions.items[0].vote_granted ? REPLY_GRANTED : REPLY_REJECTED;
        if (channel->reply == REPLY_REJECTED && may_grant_soon(q, event, index))
            channel->reply = REPLY_NONE;
    }
    quorum_count_votes(q, event);
}

/* A real successor announces itself. One that only responds so may lead a quorum of its own. */
static bool only_claims_to_lead(const struct quorum *q, uint32_t channel, struct quorum_claim claim)
{
    const struct voter_set *set = quorum_set(q);
    uint32_t index = channel - QUORUM_CHANNEL_VOTER;
    return q->role == QUORUM_LEADER && channel >= QUORUM_CHANNEL_VOTER && index < set->count &&
           claim.epoch > q->epoch && claim.leader_id == set->voters[index].id;
}

/* A controller outside the voter set holds no election, and may have voted, so it cannot forget an
 * epoch that is above the leader's. Its pre-votes make the voters pass that epoch. If its log is
 * ahead too, the leader has another history, and is left alone. */
static void note_lower_leader(struct quorum *q,
                              const struct quorum_event *event,
                              struct quorum_claim claim)
{
    if (q->is_voter && !quorum_is_voter(q) && q->fetcher.ahead_ms == 0 && claim.leader_id >= 0 &&
        claim.epoch < q->epoch && claim.epoch >= event->log->last_epoch)
        q->fetcher.ahead_ms = event->now_ms + q->config.fetch_timeout_ms;
}

/* Follow the response's leader and epoch. Returns its error, which is never 0 for another epoch. */
static int16_t learn_from(struct quorum *q,
                          const struct quorum_event *event,
                          uint32_t channel,
                          int16_t api_key,
                          const void *body)
{
    struct summary summary = summarize(api_key, body);
    /* A probe may have reached a node of another quorum. */
    if (channel == QUORUM_CHANNEL_PROBE || api_key == API_ADD_RAFT_VOTER ||
        api_key == API_REMOVE_RAFT_VOTER)
        return summary.error;
    if (summary.claim.epoch >= 0) q->cluster_confirmed = true;
    if (only_claims_to_lead(q, channel, summary.claim)) return KAFKA_FENCED_LEADER_EPOCH;
    if (!q->is_voter && event->now_ms < q->refused.retry_ms &&
        quorum_is_refused(q, summary.claim.epoch, summary.claim.leader_id))
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    note_lower_leader(q, event, summary.claim);
    if (summary.claim.epoch < q->epoch || !quorum_response_epoch_plausible(q, summary.claim.epoch))
        return summary.error != KAFKA_NONE ? summary.error : KAFKA_UNKNOWN_LEADER_EPOCH;
    return quorum_learn(q, event, summary.claim) ? summary.error : KAFKA_INCONSISTENT_VOTER_SET;
}

/* What a node knows of its own address outlasts its role. */
static void on_probe_channel(struct quorum *q,
                             const struct quorum_event *event,
                             const void *body,
                             struct quorum_update *out)
{
    if (q->probe.target != PROBE_ADDED_VOTER)
        out->unreached = quorum_address_probed(q, event->now_ms, out->error == KAFKA_NONE);
    else if (q->change.state == VOTERS_PROBING)
        quorum_change_probed(q, body);
    else if (q->change.state == VOTERS_IDENTIFYING)
        quorum_change_identified(q, out->error == KAFKA_NONE);
}

struct quorum_update quorum_response(struct quorum *quorum,
                                     const struct quorum_event *event,
                                     uint32_t channel,
                                     const void *body,
                                     bool unsupported)
{
    struct quorum_channel *state = &quorum->channels[channel];
    struct quorum_update update = {0};
    if (state->pending == NULL) return update;
    int16_t api_key = state->pending->api_key;
    state->pending = NULL;
    update.error = unsupported ? KAFKA_UNSUPPORTED_VERSION : KAFKA_NETWORK_EXCEPTION;
    if (body != NULL) update.error = learn_from(quorum, event, channel, api_key, body);
    if (channel == QUORUM_CHANNEL_PROBE) {
        on_probe_channel(quorum, event, body, &update);
        return update;
    }
    if (api_key == API_VOTE) update.error = quorum_route_result(quorum, channel, update.error);
    if (state->stale) return update;
    state->due_ms = event->now_ms + quorum->config.retry_backoff_ms;
    if (channel == QUORUM_CHANNEL_FETCH)
        on_fetch_channel(quorum, event, api_key, body, &update);
    else
        on_voter_channel(quorum, event, channel, body, update.error);
    return update;
}
