/* quorum_change.c - the leader adds, removes and updates voters, and upgrades kraft.version.
 *
 * One voter changes at a time, and only when the previous set and a record of this epoch are
 * committed: so any two sets that can be in force have overlapping majorities. A set takes effect
 * when it is appended. The checks are in Kafka's order. */
#include "core/raft/quorum_answer.h"
#include "core/raft/quorum_internal.h"

#include "gen/add_raft_voter_request.h"
#include "gen/add_raft_voter_response.h"
#include "gen/api_versions_response.h"
#include "gen/errors.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/update_raft_voter_request.h"
#include "gen/update_raft_voter_response.h"
#include "gen/vote_request.h"

#define LISTENERS_MAX       16
#define LISTENER_NAME_BYTES 255u
#define RETRY_LATER         "the voter set cannot be changed yet; retry later"
#define NO_MEMORY           "the controller is out of memory"

struct verdict {
    int16_t error;
    struct view message;
};

#define REJECT(error, text) ((struct verdict){KAFKA_##error, VIEW(text)})
#define ACCEPT              ((struct verdict){KAFKA_NONE, VIEW_NULL})

/* The voter of an AddRaftVoter or UpdateRaftVoter; without endpoints if there are too many. */
#define REQUEST_VOTER(in, storage)                                                                 \
    ({                                                                                             \
        int32_t count_ =                                                                           \
            (in)->listeners.count > LISTENERS_MAX ? 0 : MAX((in)->listeners.count, 0);             \
        for (int32_t i_ = 0; i_ < count_; i_++)                                                    \
            (storage)[i_] = (struct quorum_endpoint){(in)->listeners.items[i_].name,               \
                                                     (in)->listeners.items[i_].host,               \
                                                     (in)->listeners.items[i_].port};              \
        (struct quorum_voter){                                                                     \
            (in)->voter_id, (in)->voter_directory_id, storage, (uint32_t)count_, 0, 0};            \
    })

/* A copy of the set with voter `id` replaced, added at the end, or removed if `voter` is NULL. */
static struct voter_set *set_with(struct quorum *q,
                                  const struct voter_set *set,
                                  int32_t id,
                                  const struct quorum_voter *voter)
{
    struct quorum_voter voters[QUORUM_VOTERS_MAX + 1];
    uint32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_voter *next = set->voters[i].id == id ? voter : &set->voters[i];
        if (next != NULL) voters[count++] = *next;
    }
    if (voter != NULL && quorum_voters_find(set, id) == NULL) voters[count++] = *voter;
    return quorum_voters_copy(q->mem, voters, count, set->offset);
}

/* ---- the change in progress ------------------------------------------------------------------ */

static bool can_change(const struct quorum *q)
{
    return q->change.state == VOTERS_IDLE && q->high_watermark > q->epoch_start &&
           q->high_watermark > quorum_set(q)->offset && quorum_is_voter(q);
}

/* `voters` has the offset of the set that it replaces. */
static struct verdict begin(struct quorum *q,
                            enum quorum_change_state state,
                            struct voter_set *voters,
                            bool awaited)
{
    assert(quorum_leads(q) && can_change(q));
    if (voters == NULL) return REJECT(REQUEST_TIMED_OUT, NO_MEMORY);
    q->change.state = state;
    q->change.voters = voters;
    q->change.deadline_ms = 0;
    q->change.awaited = awaited;
    q->change.ack_on_append = false;
    if (state == VOTERS_PROBING) q->channels[QUORUM_CHANNEL_PROBE] = (struct quorum_channel){0};
    return ACCEPT;
}

static void set_result(struct quorum *q, int16_t error, struct view message)
{
    if (!q->change.awaited) return;
    q->change.awaited = false;
    q->change.error = error;
    q->change.message = message;
}

void quorum_change_end(struct quorum *q, int16_t error, struct view message)
{
    set_result(q, error, message);
    q->change.state = VOTERS_IDLE;
    q->change.voters = quorum_voters_free(q->mem, q->change.voters);
}

bool quorum_change_result(const struct quorum *quorum, int16_t *error, struct view *message)
{
    *error = quorum->change.error;
    *message = quorum->change.message;
    return !quorum->change.awaited;
}

bool quorum_change_due(const struct quorum *quorum)
{
    return quorum->change.state == VOTERS_APPENDING &&
           quorum->change.voters->offset == quorum_set(quorum)->offset;
}

/* Checked before the probe, so that the leader connects only on behalf of a real observer. */
static bool new_voter_has_caught_up(const struct quorum *q)
{
    const struct voter_set *set = q->change.voters;
    const struct quorum_replica *replica = quorum_replica_of(q, &set->voters[set->count - 1]);
    return replica != NULL && replica->caught_up_wall_ms >= 0;
}

/* It may have caught up before its disk failed, and the next commit may need it. */
static bool new_voter_can_write(const struct quorum *q, const struct quorum_event *event)
{
    const struct voter_set *set = q->change.voters;
    return quorum_disk_of(q, event, set->voters[set->count - 1].id) < DISK_FULL;
}

/* The static voters, with what they have reported of themselves in this epoch. */
static const struct voter_set *reported_voters(const struct quorum *q)
{
    return q->reported != NULL ? q->reported : quorum_set(q);
}

static int16_t store_update(struct quorum *q, const struct quorum_voter *voter)
{
    const struct quorum_voter *listed = quorum_voters_find(quorum_set(q), voter->id);
    if (!quorum_voter_matches(listed, voter->id, voter->directory)) return KAFKA_VOTER_NOT_FOUND;
    if (q->kraft_version > 0) {
        if (quorum_voter_equal(listed, voter)) return KAFKA_NONE;
        return begin(q, VOTERS_APPENDING, set_with(q, quorum_set(q), voter->id, voter), false)
            .error;
    }
    struct voter_set *set = set_with(q, reported_voters(q), voter->id, voter);
    if (set == NULL) return KAFKA_REQUEST_TIMED_OUT;
    quorum_voters_free(q->mem, q->reported);
    q->reported = set;
    return KAFKA_NONE;
}

/* If that fails, the voter asks again. */
static void store_new_address(struct quorum *q)
{
    const struct quorum_voter *voter = quorum_address_to_store(q);
    if (voter == NULL || !quorum_leads(q) || !can_change(q)) return;
    (void)store_update(q, voter);
    quorum_address_forget(q, voter->id);
}

void quorum_change_tick(struct quorum *q, const struct quorum_event *event)
{
    struct quorum_change *change = &q->change;
    quorum_addresses_expire(q, event->now_ms);
    store_new_address(q);
    if (change->state == VOTERS_PROBING && !new_voter_has_caught_up(q))
        quorum_change_end(
            q, KAFKA_REQUEST_TIMED_OUT,
            VIEW("no observer with this node id and directory id has caught up with the leader"));
    if (change->state == VOTERS_PROBING && !new_voter_can_write(q, event))
        quorum_change_end(
            q, KAFKA_REQUEST_TIMED_OUT,
            VIEW(
                "the new voter's metadata directory is full or hung; retry when `dohle cluster health` no longer reports it"));
    if (change->state == VOTERS_IDLE) return;
    if (change->deadline_ms == 0)
        change->deadline_ms = event->now_ms + q->config.request_timeout_ms;
    if (change->state == VOTERS_APPENDING && !quorum_change_due(q)) {
        change->state = VOTERS_COMMITTING;
        if (change->ack_on_append) set_result(q, KAFKA_NONE, VIEW_NULL);
    }
    if (change->state == VOTERS_COMMITTING && q->high_watermark > quorum_set(q)->offset)
        quorum_change_end(q, KAFKA_NONE, VIEW_NULL);
    else if (change->deadline_ms <= event->now_ms)
        quorum_change_end(
            q, KAFKA_REQUEST_TIMED_OUT,
            VIEW(
                "the change was not committed within controller.quorum.request.timeout.ms; it may still take effect"));
}

static bool supports(const struct quorum_voter *voter, int16_t kraft_version)
{
    return voter->kraft_min <= kraft_version && kraft_version <= voter->kraft_max;
}

static bool serves_vote(const struct api_versions_response *response)
{
    for (int32_t i = 0; i < response->api_keys.count; i++)
        if (response->api_keys.items[i].api_key == wire_vote_request.api_key) return true;
    return false;
}

static struct verdict check_probe(const struct quorum *q,
                                  const struct api_versions_response *response,
                                  struct quorum_voter *voter)
{
    if (response == NULL || response->error_code != KAFKA_NONE)
        return REJECT(REQUEST_TIMED_OUT, "the leader cannot reach the new voter at its endpoint");
    if (!serves_vote(response))
        return REJECT(INVALID_REQUEST,
                      "the endpoint is a broker listener; use the new voter's controller listener");
    for (int32_t i = 0; i < response->supported_features.count; i++) {
        if (!view_is(response->supported_features.items[i].name, "kraft.version")) continue;
        voter->kraft_min = response->supported_features.items[i].min_version;
        voter->kraft_max = response->supported_features.items[i].max_version;
    }
    if (!supports(voter, q->kraft_version))
        return REJECT(INVALID_REQUEST,
                      "the new voter does not support the cluster's kraft.version");
    if (q->standalone)
        return REJECT(
            INVALID_REQUEST,
            "the leader's settings name no other controller, so it would start a new cluster after losing its disk; list all controllers in controller.quorum.bootstrap.servers and restart it");
    return ACCEPT;
}

void quorum_change_probed(struct quorum *q, const struct api_versions_response *response)
{
    assert(q->change.state == VOTERS_PROBING);
    struct voter_set *set = q->change.voters;
    struct verdict verdict = check_probe(q, response, &set->voters[set->count - 1]);
    if (verdict.error == KAFKA_NONE)
        q->change.state = VOTERS_IDENTIFYING;
    else
        quorum_change_end(q, verdict.error, verdict.message);
}

void quorum_change_identified(struct quorum *q, bool reached)
{
    assert(q->change.state == VOTERS_IDENTIFYING);
    if (reached)
        q->change.state = VOTERS_APPENDING;
    else
        quorum_change_end(
            q, KAFKA_REQUEST_TIMED_OUT,
            VIEW(
                "the node at the endpoint did not respond as the new voter; use the address at which the leader reaches the new voter's controller listener"));
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_complete(const struct quorum *q, const struct quorum_voter *voter)
{
    /* The whole voter set is one record, which must fit into a batch. */
    for (uint32_t i = 0; i < voter->endpoint_count; i++)
        if (voter->endpoints[i].name.size > LISTENER_NAME_BYTES ||
            voter->endpoints[i].host.size > QUORUM_HOST_BYTES)
            return false;
    const struct quorum_endpoint *endpoint = quorum_voter_endpoint(voter, quorum_listener(q));
    return voter->id >= 0 && !uuid_is_zero(voter->directory) && endpoint != NULL &&
           endpoint->host.size > 0;
}

/* `invalid` says what the request lacks, or is null. */
static struct verdict check_request(const struct quorum *q,
                                    struct view cluster_id,
                                    struct view invalid)
{
    if (!quorum_cluster_matches(q, cluster_id))
        return REJECT(INCONSISTENT_CLUSTER_ID,
                      "the cluster id in the request does not match this cluster");
    if (!quorum_leads(q)) return (struct verdict){KAFKA_NOT_LEADER_OR_FOLLOWER, VIEW_NULL};
    if (!invalid.null) return (struct verdict){KAFKA_INVALID_REQUEST, invalid};
    if (!can_change(q)) return REJECT(REQUEST_TIMED_OUT, RETRY_LATER);
    if (q->kraft_version == 0)
        return REJECT(UNSUPPORTED_VERSION, "changing voters requires kraft.version 1");
    return ACCEPT;
}

static struct verdict add_voter(struct quorum *q, const struct add_raft_voter_request *in)
{
    struct quorum_endpoint endpoints[LISTENERS_MAX];
    struct quorum_voter voter = REQUEST_VOTER(in, endpoints);
    const struct voter_set *set = quorum_set(q);
    struct view incomplete =
        VIEW("a voter requires a node id, a directory id and a controller listener endpoint");
    struct verdict verdict =
        check_request(q, in->cluster_id, is_complete(q, &voter) ? VIEW_NULL : incomplete);
    if (verdict.error != KAFKA_NONE) return verdict;
    if (quorum_voters_find(set, voter.id) != NULL)
        return REJECT(DUPLICATE_VOTER, "a voter with this id already exists");
    if (set->count == QUORUM_VOTERS_MAX)
        return REJECT(INVALID_REQUEST, "a quorum can have at most 32 voters");
    /* The probe would succeed, but the voter could never be asked for its vote. */
    if (quorum_same_address(quorum_voter_endpoint(&voter, quorum_listener(q)),
                            quorum_self(q)->endpoints))
        return REJECT(INVALID_REQUEST,
                      "the endpoint is the leader's; use the new voter's controller listener");
    verdict = begin(q, VOTERS_PROBING, set_with(q, set, voter.id, &voter), true);
    q->change.ack_on_append = !in->ack_when_committed;
    return verdict;
}

void quorum_add_voter(struct quorum *quorum,
                      const struct add_raft_voter_request *in,
                      struct add_raft_voter_response *out)
{
    struct verdict verdict = add_voter(quorum, in);
    out->error_code = verdict.error;
    out->error_message = verdict.message;
}

static struct verdict remove_voter(struct quorum *q, const struct remove_raft_voter_request *in)
{
    const struct voter_set *set = quorum_set(q);
    bool complete = in->voter_id >= 0 && !uuid_is_zero(in->voter_directory_id);
    struct verdict verdict =
        check_request(q, in->cluster_id,
                      complete ? VIEW_NULL : VIEW("a voter requires a node id and a directory id"));
    if (verdict.error != KAFKA_NONE) return verdict;
    const struct quorum_voter *voter = quorum_voters_find(set, in->voter_id);
    if (voter == NULL || !uuid_equal(voter->directory, in->voter_directory_id))
        return REJECT(VOTER_NOT_FOUND, "no voter has this node id and directory id");
    if (set->count == 1) return REJECT(VOTER_NOT_FOUND, "the last voter cannot be removed");
    return begin(q, VOTERS_APPENDING, set_with(q, set, voter->id, NULL), true);
}

void quorum_remove_voter(struct quorum *quorum,
                         const struct remove_raft_voter_request *in,
                         struct remove_raft_voter_response *out)
{
    struct verdict verdict = remove_voter(quorum, in);
    out->error_code = verdict.error;
    out->error_message = verdict.message;
}

static int16_t check_update(const struct quorum *q, const struct quorum_voter *voter)
{
    const struct quorum_voter *listed = quorum_voters_find(quorum_set(q), voter->id);
    if (!supports(voter, q->kraft_version)) return KAFKA_INVALID_REQUEST;
    if (!quorum_voter_matches(listed, voter->id, voter->directory)) return KAFKA_VOTER_NOT_FOUND;
    if (voter->id == quorum_self(q)->id)
        return KAFKA_INVALID_REQUEST; /* It follows the settings. */
    /* An upgrade stores this directory id, and a voter with another one could no longer vote. */
    const struct quorum_replica *replica = quorum_replica_of(q, listed);
    if (q->kraft_version == 0 && replica != NULL && !uuid_is_zero(replica->directory) &&
        !uuid_equal(replica->directory, voter->directory))
        return KAFKA_VOTER_NOT_FOUND;
    return KAFKA_NONE;
}

static int16_t update_voter(struct quorum *q,
                            int64_t now_ms,
                            const struct update_raft_voter_request *in)
{
    struct quorum_endpoint endpoints[LISTENERS_MAX];
    struct quorum_voter voter = REQUEST_VOTER(in, endpoints);
    voter.kraft_min = in->k_raft_version_feature.min_supported_version;
    voter.kraft_max = in->k_raft_version_feature.max_supported_version;
    if (!quorum_cluster_matches(q, in->cluster_id)) return KAFKA_INCONSISTENT_CLUSTER_ID;
    int16_t error = quorum_check_leader(q, in->current_leader_epoch);
    if (error != KAFKA_NONE) return error;
    if (!is_complete(q, &voter) || voter.kraft_min < 0 || voter.kraft_max < voter.kraft_min)
        return KAFKA_INVALID_REQUEST;
    error = check_update(q, &voter);
    if (error != KAFKA_NONE) return can_change(q) ? error : KAFKA_REQUEST_TIMED_OUT;
    /* The response does not wait for the probe, because the voter fetches nothing meanwhile. */
    if (quorum_address_differs(q, quorum_voters_find(reported_voters(q), voter.id), &voter)) {
        quorum_address_requested(q, now_ms, &voter);
        return KAFKA_REQUEST_TIMED_OUT;
    }
    quorum_address_forget(q, voter.id);
    return can_change(q) ? store_update(q, &voter) : KAFKA_REQUEST_TIMED_OUT;
}

void quorum_update_voter(struct quorum *quorum,
                         const struct quorum_event *event,
                         const struct update_raft_voter_request *in,
                         struct update_raft_voter_response *out)
{
    out->error_code = update_voter(quorum, event->now_ms, in);
    if (out->error_code == KAFKA_INCONSISTENT_CLUSTER_ID) return;
    if (out->error_code == KAFKA_NONE)
        quorum_replica_seen(quorum, event, in->voter_id, in->voter_directory_id,
                            (struct quorum_position){.end = -1});
    out->current_leader.leader_id = quorum_announced(quorum).leader_id;
    out->current_leader.leader_epoch = quorum_announced(quorum).epoch;
    const struct quorum_endpoint *endpoint =
        quorum_leader_endpoint(quorum, quorum_listener(quorum));
    if (endpoint == NULL || out->current_leader.leader_id < 0) return;
    out->current_leader.host = endpoint->host;
    out->current_leader.port = endpoint->port;
}

struct view quorum_upgrade(struct quorum *quorum, bool validate_only)
{
    const struct quorum_voter *self = quorum_self(quorum);
    const struct voter_set *set = reported_voters(quorum);
    if (quorum->kraft_version > 0) return VIEW_NULL;
    if (!quorum_leads(quorum) || !can_change(quorum)) return VIEW(RETRY_LATER);
    if (quorum_unreached_voters(quorum, (struct quorum_unreached[QUORUM_VOTERS_MAX + 1]){}) > 0)
        return VIEW(
            "the leader has not reached a voter at its advertised address; see `dohle cluster health`");
    for (uint32_t i = 0; i < set->count; i++)
        if (set->voters[i].id != self->id && !supports(&set->voters[i], 1))
            return VIEW(
                "not every voter has reported support for kraft.version 1; start all voters and retry");
    if (validate_only) return VIEW_NULL;
    return begin(quorum, VOTERS_APPENDING, set_with(quorum, set, self->id, self), false).message;
}
