/* quorum_answer.c - see quorum_answer.h. The checks stand in Kafka's order. */
#include "core/raft/quorum_answer.h"

#include "core/raft/quorum_internal.h"
#include "gen/begin_quorum_epoch_request.h"
#include "gen/begin_quorum_epoch_response.h"
#include "gen/end_quorum_epoch_request.h"
#include "gen/end_quorum_epoch_response.h"
#include "gen/errors.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/fetch_snapshot_request.h"
#include "gen/fetch_snapshot_response.h"
#include "gen/vote_request.h"
#include "gen/vote_response.h"

#define ASKS_METADATA(in)                                                                          \
    (QUORUM_HAS_ONE_PARTITION((in)->topics) &&                                                     \
     view_is((in)->topics.items[0].topic_name, QUORUM_TOPIC) &&                                    \
     (in)->topics.items[0].partitions.items[0].partition_index == 0)

/* What is wrong with a request as a whole. */
static int16_t check_whole(const struct quorum *q, bool asks_right, struct view cluster_id)
{
    if (!quorum_cluster_matches(q, cluster_id)) return KAFKA_INCONSISTENT_CLUSTER_ID;
    return asks_right ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
}

void *quorum_list_of_one(struct arena *arena,
                         void *list,
                         const struct wire_struct *shape,
                         size_t size_bytes)
{
    void *item = arena_get(arena, size_bytes);
    if (item == NULL) return NULL;
    wire_struct_defaults(shape, item);
    struct wire_array array = {item, 1};
    memcpy(list, &array, sizeof(array));
    return item;
}

const struct quorum_endpoint *quorum_leader_endpoint(const struct quorum *q, struct view listener)
{
    if (q->leader_id == quorum_self(q)->id)
        return view_equal(listener, quorum_listener(q))
                   ? quorum_own_endpoint(q)
                   : quorum_voter_endpoint(quorum_self(q), listener);
    if (q->leader.host.size > 0 && view_equal(listener, q->leader.name)) return &q->leader;
    return quorum_voter_endpoint(quorum_voters_find(quorum_set(q), q->leader_id), listener);
}

struct quorum_claim quorum_announced(const struct quorum *q)
{
    return (struct quorum_claim){.epoch = q->persisted_epoch,
                                 .leader_id = quorum_is_persisted(q) ? q->leader_id : -1};
}

int16_t quorum_check_leader(const struct quorum *q, int32_t epoch)
{
    if (epoch < q->persisted_epoch) return KAFKA_FENCED_LEADER_EPOCH;
    if (epoch > q->persisted_epoch) return KAFKA_UNKNOWN_LEADER_EPOCH;
    return quorum_leads(q) ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* Put the leader's endpoint, if it is known, into a response of the type `response`. */
#define ANSWER_ENDPOINT(q, event, out, response)                                                   \
    do {                                                                                           \
        const struct quorum_endpoint *at_ = quorum_leader_endpoint(q, (event)->listener);          \
        if (at_ == NULL ||                                                                         \
            QUORUM_ONE((event)->arena, &(out)->node_endpoints, response##_node_endpoint) == NULL)  \
            break;                                                                                 \
        (out)->node_endpoints.items[0].node_id = (q)->leader_id;                                   \
        (out)->node_endpoints.items[0].host = arena_copy((event)->arena, at_->host);               \
        (out)->node_endpoints.items[0].port = at_->port;                                           \
    } while (0)

/* The answer of Vote, BeginQuorumEpoch and EndQuorumEpoch, whose types are `response`'s: the
 * metadata partition with its error, who leads, and where. */
#define ANSWER_LEADER(q, event, out, response, error)                                              \
    ({                                                                                             \
        struct response##_partition_data *answer_ = QUORUM_ONE_PARTITION(                          \
            (event)->arena, &(out)->topics, response##_topic_data, response##_partition_data);     \
        if (answer_ != NULL) {                                                                     \
            (out)->topics.items[0].topic_name = VIEW(QUORUM_TOPIC);                                \
            answer_->error_code = (error);                                                         \
            answer_->leader_id = (q)->leader_id;                                                   \
            answer_->leader_epoch = (q)->epoch;                                                    \
            if ((event)->version >= 1) ANSWER_ENDPOINT(q, event, out, response);                   \
        }                                                                                          \
        (event)->arena->failed ? QUORUM_E_MEMORY : QUORUM_ANSWERED;                                \
    })

/* ---- Fetch ----------------------------------------------------------------------------------- */

/* The metadata partition and nothing else, by id or (below version 13) by name. */
static const struct fetch_request_fetch_partition *fetch_wanted(const struct fetch_request *in,
                                                                int16_t version)
{
    if (in->topics.count != 1 || in->topics.items[0].partitions.count != 1) return NULL;
    const struct fetch_request_fetch_topic *topic = &in->topics.items[0];
    bool ours = version >= 13 ? uuid_equal(topic->topic_id, quorum_topic_id)
                              : view_is(topic->topic, QUORUM_TOPIC);
    return ours && topic->partitions.items[0].partition == 0 ? &topic->partitions.items[0] : NULL;
}

static int16_t fetch_check(const struct quorum *q,
                           const struct fetch_request *in,
                           const struct fetch_request_fetch_partition *wanted)
{
    if (in->max_wait_ms < 0 || wanted->fetch_offset < 0 || wanted->last_fetched_epoch < 0 ||
        wanted->last_fetched_epoch > wanted->current_leader_epoch)
        return KAFKA_INVALID_REQUEST;
    return quorum_check_leader(q, wanted->current_leader_epoch);
}

/* Is the asker below what the log still has, so that it must begin at a snapshot? */
static bool fetch_needs_snapshot(const struct quorum_log *log,
                                 const struct fetch_request_fetch_partition *wanted)
{
    if (log->snapshot_end < 0) return false;
    return wanted->fetch_offset == 0 || wanted->fetch_offset < log->start ||
           (wanted->fetch_offset == log->start &&
            wanted->last_fetched_epoch != log->first_snapshot_epoch) ||
           wanted->last_fetched_epoch < log->first_snapshot_epoch;
}

/* A snapshot to begin at, or where the two logs part. False: neither, the offset can be served. */
static bool fetch_redirect(const struct quorum_event *event,
                           const struct fetch_request_fetch_partition *wanted,
                           struct fetch_response_partition_data *out)
{
    const struct quorum_log *log = event->log;
    if (fetch_needs_snapshot(log, wanted)) {
        out->snapshot_id.end_offset = log->snapshot_end;
        out->snapshot_id.epoch = log->snapshot_epoch;
        return true;
    }
    if (log->start == 0 && wanted->fetch_offset == 0) return false;
    int32_t epoch;
    int64_t end;
    log->epoch_end(log->context, wanted->last_fetched_epoch, &epoch, &end);
    if (epoch == wanted->last_fetched_epoch && end >= wanted->fetch_offset) return false;
    out->diverging_epoch.epoch = MAX(epoch, 0);
    out->diverging_epoch.end_offset = MAX(end, 0);
    return true;
}

static void fetch_plan(const struct quorum *q,
                       const struct fetch_request *in,
                       const struct fetch_request_fetch_partition *wanted,
                       int64_t end,
                       struct quorum_read *read)
{
    *read = (struct quorum_read){
        .offset = wanted->fetch_offset,
        .offset_end = MAX(end, wanted->fetch_offset),
        .max_bytes = (uint32_t)MAX(in->max_bytes, 0),
    };
    /* Who knows an older high watermark is told of the newer one at once (version 18). */
    read->wait = read->offset >= q->high_watermark && in->max_wait_ms > 0 &&
                 wanted->high_watermark >= q->high_watermark;
}

enum quorum_answer quorum_fetch(struct quorum *quorum,
                                const struct quorum_event *event,
                                const struct fetch_request *in,
                                struct fetch_response *out,
                                struct quorum_read *read)
{
    const struct fetch_request_fetch_partition *wanted = fetch_wanted(in, event->version);
    int32_t replica = event->version >= 15 ? in->replica_state.replica_id : in->replica_id;
    out->error_code = check_whole(quorum, wanted != NULL, in->cluster_id);
    if (out->error_code == KAFKA_NONE && replica == quorum->self->voters[0].id)
        out->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
    if (out->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    if (QUORUM_ONE_PARTITION(event->arena, &out->responses, fetch_response_fetchable_topic_response,
                             fetch_response_partition_data) == NULL)
        return QUORUM_E_MEMORY;
    out->responses.items[0].topic = VIEW(QUORUM_TOPIC);
    out->responses.items[0].topic_id = quorum_topic_id;
    struct fetch_response_partition_data *answer = &out->responses.items[0].partitions.items[0];
    answer->error_code = fetch_check(quorum, in, wanted);
    answer->current_leader.leader_id = quorum_announced(quorum).leader_id;
    answer->current_leader.leader_epoch = quorum_announced(quorum).epoch;
    answer->records = VIEW_EMPTY;
    answer->high_watermark = -1;
    answer->log_start_offset = -1;
    if (event->version >= 17) ANSWER_ENDPOINT(quorum, event, out, fetch_response);
    if (event->arena->failed) return QUORUM_E_MEMORY;
    if (answer->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    struct uuid directory = wanted->replica_directory_id;
    bool redirected = fetch_redirect(event, wanted, answer);
    struct quorum_position position = {wanted->fetch_offset,
                                       quorum_disk_reported(quorum, event, replica, in->rack_id)};
    if (redirected)
        quorum_replica_redirected(quorum, replica, directory, position.disk);
    else
        quorum_replica_seen(quorum, event, replica, directory, position);
    answer->high_watermark = quorum->high_watermark;
    answer->log_start_offset = event->log->start;
    if (redirected) return QUORUM_ANSWERED;
    bool votes =
        quorum_voter_matches(quorum_voters_find(quorum_set(quorum), replica), replica, directory);
    /* Followers verify a new leader (quorum_history.c) before it can have a high watermark. */
    int64_t end =
        replica < 0 ? MAX(quorum->high_watermark, quorum->epoch_start) : quorum->high_watermark;
    fetch_plan(quorum, in, wanted, votes ? event->log->end : end, read);
    return QUORUM_READ;
}

/* ---- FetchSnapshot --------------------------------------------------------------------------- */

static int16_t snapshot_check(const struct quorum *q,
                              const struct fetch_snapshot_request_topic_snapshot *topic)
{
    const struct fetch_snapshot_request_partition_snapshot *wanted = &topic->partitions.items[0];
    if (!view_is(topic->name, QUORUM_TOPIC) || wanted->partition != 0)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    int16_t error = quorum_check_leader(q, wanted->current_leader_epoch);
    if (error != KAFKA_NONE) return error;
    /* What format wrote is bootstrap data and nobody's image. */
    if (wanted->snapshot_id.end_offset <= 0) return KAFKA_SNAPSHOT_NOT_FOUND;
    return wanted->position < 0 ? KAFKA_POSITION_OUT_OF_RANGE : KAFKA_NONE;
}

enum quorum_answer quorum_fetch_snapshot(struct quorum *quorum,
                                         const struct quorum_event *event,
                                         const struct fetch_snapshot_request *in,
                                         struct fetch_snapshot_response *out,
                                         struct quorum_read *read)
{
    out->error_code = check_whole(quorum, QUORUM_HAS_ONE_PARTITION(in->topics), in->cluster_id);
    if (out->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    const struct fetch_snapshot_request_topic_snapshot *topic = &in->topics.items[0];
    const struct fetch_snapshot_request_partition_snapshot *wanted = &topic->partitions.items[0];
    if (QUORUM_ONE_PARTITION(event->arena, &out->topics, fetch_snapshot_response_topic_snapshot,
                             fetch_snapshot_response_partition_snapshot) == NULL)
        return QUORUM_E_MEMORY;
    out->topics.items[0].name = topic->name;
    struct fetch_snapshot_response_partition_snapshot *answer =
        &out->topics.items[0].partitions.items[0];
    answer->index = wanted->partition;
    answer->error_code = snapshot_check(quorum, topic);
    answer->snapshot_id.end_offset = wanted->snapshot_id.end_offset;
    answer->snapshot_id.epoch = wanted->snapshot_id.epoch;
    answer->current_leader.leader_id = quorum_announced(quorum).leader_id;
    answer->current_leader.leader_epoch = quorum_announced(quorum).epoch;
    answer->unaligned_records = VIEW_EMPTY;
    if (event->version >= 1) ANSWER_ENDPOINT(quorum, event, out, fetch_snapshot_response);
    if (event->arena->failed) return QUORUM_E_MEMORY;
    if (answer->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    quorum_replica_seen(quorum, event, in->replica_id, wanted->replica_directory_id,
                        (struct quorum_position){.end = -1});
    answer->position = wanted->position;
    *read = (struct quorum_read){
        .position = wanted->position,
        .snapshot = {wanted->snapshot_id.end_offset, wanted->snapshot_id.epoch},
        .max_bytes = (uint32_t)MAX(in->max_bytes, 0),
    };
    return QUORUM_READ;
}

/* ---- Vote ------------------------------------------------------------------------------------ */

static int16_t check_sender(const struct quorum *q, int32_t id, int32_t epoch)
{
    if (epoch < q->epoch) return KAFKA_FENCED_LEADER_EPOCH;
    return id < 0 || !quorum_request_epoch_plausible(q, epoch) ? KAFKA_INVALID_REQUEST : KAFKA_NONE;
}

/* Is the request meant for this node and this directory? */
static int16_t check_voter_key(const struct quorum *q, int32_t id, struct uuid directory)
{
    struct quorum_voter key = {.id = id, .directory = directory};
    bool own = id < 0 || quorum_voter_matches(&key, quorum_self(q)->id, quorum_self(q)->directory);
    return own ? KAFKA_NONE : KAFKA_INVALID_VOTER_KEY;
}

static int16_t accept_vote_request(struct quorum *q,
                                   const struct quorum_event *event,
                                   const struct vote_request *in)
{
    const struct vote_request_partition_data *vote = in->topics.items[0].partitions.items;
    bool later = vote->pre_vote ? vote->last_offset_epoch > vote->replica_epoch
                                : vote->last_offset_epoch >= vote->replica_epoch;
    if (vote->last_offset < 0 || vote->last_offset_epoch < 0 || later) return KAFKA_INVALID_REQUEST;
    int16_t error = check_sender(q, vote->replica_id, vote->replica_epoch);
    if (error != KAFKA_NONE) return error;
    (void)quorum_learn(q, event,
                       (struct quorum_claim){.epoch = vote->replica_epoch, .leader_id = -1});
    return check_voter_key(q, in->voter_id, vote->voter_directory_id);
}

enum quorum_answer quorum_vote(struct quorum *quorum,
                               const struct quorum_event *event,
                               const struct vote_request *in,
                               struct vote_response *out)
{
    out->error_code = check_whole(quorum, ASKS_METADATA(in), in->cluster_id);
    if (out->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    const struct vote_request_partition_data *vote = in->topics.items[0].partitions.items;
    if (quorum_is_from_another_quorum(quorum, vote->replica_id, in->voter_id,
                                      vote->voter_directory_id)) {
        out->error_code = KAFKA_INVALID_VOTER_KEY;
        return QUORUM_ANSWERED;
    }
    int16_t error = accept_vote_request(quorum, event, in);
    enum quorum_answer answer = ANSWER_LEADER(quorum, event, out, vote_response, error);
    if (answer == QUORUM_ANSWERED && error == KAFKA_NONE)
        out->topics.items[0].partitions.items[0].vote_granted =
            quorum_grant(quorum, event, in->topics.items[0].partitions.items);
    return answer;
}

/* ---- BeginQuorumEpoch, EndQuorumEpoch -------------------------------------------------------- */

/* The leader that a request of either type names. */
#define REQUEST_CLAIM(q, in)                                                                       \
    ({                                                                                             \
        struct quorum_claim claim_ = {                                                             \
            .epoch = (in)->topics.items[0].partitions.items[0].leader_epoch,                       \
            .leader_id = (in)->topics.items[0].partitions.items[0].leader_id};                     \
        for (int32_t i_ = 0; i_ < (in)->leader_endpoints.count; i_++) {                            \
            if (!view_equal((in)->leader_endpoints.items[i_].name, quorum_listener(q))) continue;  \
            claim_.host = (in)->leader_endpoints.items[i_].host;                                   \
            claim_.port = (in)->leader_endpoints.items[i_].port;                                   \
        }                                                                                          \
        claim_;                                                                                    \
    })

static int16_t accept_claim(struct quorum *q,
                            const struct quorum_event *event,
                            struct quorum_claim claim)
{
    int16_t error = check_sender(q, claim.leader_id, claim.epoch);
    if (error != KAFKA_NONE) return error;
    /* Any other node may lag behind the leader's voter set, or follow a leader that is leaving. */
    if (q->kraft_version == 0 && quorum_sole_voter(q) && claim.leader_id != quorum_self(q)->id)
        return KAFKA_INCONSISTENT_VOTER_SET;
    return quorum_learn(q, event, claim) ? KAFKA_NONE : KAFKA_INCONSISTENT_VOTER_SET;
}

enum quorum_answer quorum_begin_epoch(struct quorum *quorum,
                                      const struct quorum_event *event,
                                      const struct begin_quorum_epoch_request *in,
                                      struct begin_quorum_epoch_response *out)
{
    out->error_code = check_whole(quorum, ASKS_METADATA(in), in->cluster_id);
    if (out->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    struct quorum_claim claim = REQUEST_CLAIM(quorum, in);
    struct uuid directory = in->topics.items[0].partitions.items[0].voter_directory_id;
    if (in->voter_id == quorum_self(quorum)->id)
        quorum_note_announcement(quorum, claim.leader_id, event->now_ms);
    if (quorum_is_from_another_quorum(quorum, claim.leader_id, in->voter_id, directory)) {
        quorum->other_quorum_id = claim.leader_id;
        out->error_code = KAFKA_INVALID_VOTER_KEY;
        return QUORUM_ANSWERED;
    }
    int16_t error = accept_claim(quorum, event, claim);
    if (error == KAFKA_NONE) error = check_voter_key(quorum, in->voter_id, directory);
    return ANSWER_LEADER(quorum, event, out, begin_quorum_epoch_response, error);
}

/* The preferred successor stands at once, each later one after twice the wait of the one before. */
static int64_t succession_delay_ms(const struct quorum *q,
                                   const struct end_quorum_epoch_request_partition_data *in)
{
    bool keyed = in->preferred_candidates.count > 0;
    int32_t count = MIN(keyed ? in->preferred_candidates.count : in->preferred_successors.count,
                        (int32_t)QUORUM_VOTERS_MAX);
    for (int32_t i = 0; i < count; i++) {
        struct quorum_voter key = {.id = keyed ? in->preferred_candidates.items[i].candidate_id
                                               : in->preferred_successors.items[i]};
        if (keyed) key.directory = in->preferred_candidates.items[i].candidate_directory_id;
        if (quorum_voter_matches(&key, quorum_self(q)->id, quorum_self(q)->directory))
            return i == 0 ? 0 : (q->config.election_backoff_max_ms >> (count - 1)) << (i - 1);
    }
    return q->config.election_backoff_max_ms;
}

enum quorum_answer quorum_end_epoch(struct quorum *quorum,
                                    const struct quorum_event *event,
                                    const struct end_quorum_epoch_request *in,
                                    struct end_quorum_epoch_response *out)
{
    out->error_code = check_whole(quorum, ASKS_METADATA(in), in->cluster_id);
    if (out->error_code != KAFKA_NONE) return QUORUM_ANSWERED;
    int16_t error = accept_claim(quorum, event, REQUEST_CLAIM(quorum, in));
    if (error == KAFKA_NONE && quorum->role == QUORUM_FOLLOWER) {
        quorum->timeout_ms =
            event->now_ms + succession_delay_ms(quorum, in->topics.items[0].partitions.items);
        quorum->fetcher.has_fetched = false; /* The successor gets this node's pre-vote. */
        quorum->channels[QUORUM_CHANNEL_FETCH].stale = true; /* It must not restart the timer. */
    }
    return ANSWER_LEADER(quorum, event, out, end_quorum_epoch_response, error);
}
