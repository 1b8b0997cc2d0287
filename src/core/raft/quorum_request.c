/* quorum_request.c - which request is due on each channel, and its content. */
#include "core/raft/quorum_internal.h"
#include "gen/add_raft_voter_request.h"
#include "gen/api/keys.h"
#include "gen/api_versions_request.h"
#include "gen/begin_quorum_epoch_request.h"
#include "gen/end_quorum_epoch_request.h"
#include "gen/fetch_request.h"
#include "gen/fetch_snapshot_request.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/update_raft_voter_request.h"
#include "gen/vote_request.h"

#define FETCH_WAIT_MAX_MS 500
#define FETCH_VERSION_MIN 13 /* Topic ids. */
#define PRE_VOTE_VERSION  2
#define VOTER_KEY_VERSION 1 /* Of Vote and BeginQuorumEpoch. */
#define VERIFY_BYTES      1024

/* ---- what is due ----------------------------------------------------------------------------- */

static bool is_due(struct quorum *q, const struct quorum_event *event, int64_t due_ms)
{
    if (due_ms > event->now_ms) q->send_ms = sooner_ms(q->send_ms, due_ms);
    return due_ms <= event->now_ms;
}

static bool address_to(const struct quorum *q,
                       const struct quorum_voter *node,
                       struct quorum_request *out)
{
    const struct quorum_endpoint *endpoint = quorum_voter_endpoint(node, quorum_listener(q));
    if (endpoint == NULL || node->id == quorum_self(q)->id) return false;
    out->to = *endpoint;
    return true;
}

/* The configured servers and the voters in turn, without this node and the leader that failed. */
static bool address_discovery(struct quorum *q, struct quorum_request *out)
{
    const struct voter_set *servers = q->servers, *set = quorum_set(q);
    uint32_t count = servers->count + set->count;
    for (uint32_t tries = 0; tries < count; tries++) {
        uint32_t i = q->discovery = (q->discovery + 1) % count;
        if (!address_to(q,
                        i < servers->count ? &servers->voters[i] : &set->voters[i - servers->count],
                        out))
            continue;
        if (q->is_voter && quorum_same_address(&out->to, quorum_self(q)->endpoints)) continue;
        if (!q->cluster_confirmed || !quorum_same_address(&out->to, &q->leader)) return true;
    }
    return false;
}

/* The request that brings the voter set in line with this follower, or NULL. */
static const struct wire_message *membership_request(const struct quorum *q)
{
    const struct quorum_voter *listed = quorum_voters_find(quorum_set(q), quorum_self(q)->id);
    if (!q->is_voter || q->stopping) return NULL;
    if (quorum_is_voter(q)) {
        bool current = q->kraft_version == 0 ? q->fetcher.voter_updated
                                             : quorum_voter_equal(listed, quorum_self(q));
        return current ? NULL : &wire_update_raft_voter_request;
    }
    if (!q->config.auto_join || q->kraft_version == 0) return NULL;
    return listed != NULL ? &wire_remove_raft_voter_request : &wire_add_raft_voter_request;
}

static const struct wire_message *plan_fetch(struct quorum *q,
                                             const struct quorum_event *event,
                                             enum quorum_fetch_mode mode,
                                             struct quorum_request *out)
{
    struct quorum_fetcher *fetcher = &q->fetcher;
    bool follows = q->role == QUORUM_FOLLOWER;
    if (!follows && q->role != QUORUM_UNATTACHED) return NULL;
    if (mode == FETCH_NOT_YET || !is_due(q, event, q->channels[QUORUM_CHANNEL_FETCH].due_ms))
        return NULL;
    if (fetcher->bypass != (mode == FETCH_BYPASS)) fetcher->snapshot.end = 0;
    fetcher->bypass = mode == FETCH_BYPASS;
    fetcher->verifying =
        quorum_must_verify(q, event) ? event->log->committed_batch : (struct quorum_batch){0};
    fetcher->discovering = (!follows || fetcher->leader_failed) && address_discovery(q, out);
    if (fetcher->discovering) return &wire_fetch_request;
    if (!follows) return NULL;
    out->to = q->leader;
    if (fetcher->verifying.end > 0) return &wire_fetch_request;
    if (fetcher->snapshot.end > 0) return &wire_fetch_snapshot_request;
    if (fetcher->bypass || !fetcher->has_fetched || fetcher->membership_ms > event->now_ms)
        return &wire_fetch_request;
    const struct wire_message *membership = membership_request(q);
    return membership != NULL ? membership : &wire_fetch_request;
}

/* Only a leader may send BeginQuorumEpoch, and Kafka 3.9 has no pre-vote. */
static const struct wire_message *plan_probe(struct quorum *q,
                                             const struct quorum_event *event,
                                             struct quorum_request *out)
{
    int64_t due_ms = 0;
    bool adding = q->change.state == VOTERS_PROBING || q->change.state == VOTERS_IDENTIFYING;
    struct quorum_probe probe = adding ? (struct quorum_probe){.target = PROBE_ADDED_VOTER}
                                       : quorum_address_next_probe(q, &due_ms);
    if (probe.target == PROBE_NONE || !is_due(q, event, due_ms)) return NULL;
    q->probe = probe;
    out->to = *quorum_voter_endpoint(quorum_probed_voter(q), quorum_listener(q));
    if (q->change.state == VOTERS_PROBING) return &wire_api_versions_request;
    return probe.target == PROBE_OWN_STORED || probe.target == PROBE_OWN_ADVERTISED
               ? &wire_vote_request
               : &wire_begin_quorum_epoch_request;
}

static const struct wire_message *plan_voter(struct quorum *q,
                                             const struct quorum_event *event,
                                             struct quorum_request *out)
{
    const struct quorum_voter *voter = &quorum_set(q)->voters[out->channel - QUORUM_CHANNEL_VOTER];
    const struct quorum_channel *channel = &q->channels[out->channel];
    bool passive = q->role == QUORUM_FOLLOWER || q->role == QUORUM_UNATTACHED;
    if (passive && (q->fetcher.ahead_ms == 0 || !is_due(q, event, q->fetcher.ahead_ms)))
        return NULL;
    if (!address_to(q, voter, out)) return NULL;
    if (q->role == QUORUM_LEADER) {
        const struct quorum_replica *replica = quorum_replica_of(q, voter);
        int64_t silent_ms =
            replica == NULL ? 0 : replica->fetched_ms + q->config.fetch_timeout_ms / 2;
        return is_due(q, event, MAX(channel->due_ms, silent_ms)) ? &wire_begin_quorum_epoch_request
                                                                 : NULL;
    }
    if (channel->reply >= REPLY_GRANTED || !is_due(q, event, channel->due_ms)) return NULL;
    if (q->role == QUORUM_RESIGNED) return &wire_end_quorum_epoch_request;
    if (quorum_route(q, out->channel) != NULL) out->to = *quorum_route(q, out->channel);
    return &wire_vote_request;
}

static int16_t lowest_version(const struct quorum *q, const struct quorum_request *request)
{
    const struct wire_message *message = request->message;
    if (request->channel == QUORUM_CHANNEL_PROBE && message != &wire_api_versions_request)
        return message == &wire_vote_request ? PRE_VOTE_VERSION : VOTER_KEY_VERSION;
    if (message == &wire_fetch_request) return FETCH_VERSION_MIN;
    if (message == &wire_add_raft_voter_request) return 1; /* AckWhenCommitted. */
    if (message != &wire_vote_request) return 0;
    if (q->role != QUORUM_CANDIDATE) return PRE_VOTE_VERSION;
    return q->kraft_version > 0 ? VOTER_KEY_VERSION : 0;
}

bool quorum_next_request(struct quorum *quorum,
                         const struct quorum_event *event,
                         struct quorum_request *out)
{
    quorum->send_ms = INT64_MAX;
    enum quorum_fetch_mode mode = quorum_fetch_mode(quorum, event);
    /* Only a Fetch that bypasses the log promises nothing that quorum-state must remember. */
    uint32_t channel_count = quorum_is_persisted(quorum)
                                 ? QUORUM_CHANNEL_VOTER + quorum_set(quorum)->count
                                 : QUORUM_CHANNEL_FETCH + 1;
    for (uint32_t i = 0; i < channel_count; i++) {
        if (quorum->channels[i].pending != NULL) continue;
        out->channel = i;
        switch (i) {
        case QUORUM_CHANNEL_FETCH: out->message = plan_fetch(quorum, event, mode, out); break;
        case QUORUM_CHANNEL_PROBE: out->message = plan_probe(quorum, event, out); break;
        default: out->message = plan_voter(quorum, event, out); break;
        }
        if (out->message == NULL) continue;
        out->version_min = lowest_version(quorum, out);
        quorum->channels[i].pending = out->message;
        quorum->channels[i].stale = false;
        return true;
    }
    return false;
}

/* ---- bodies; a lack of memory shows in the arena --------------------------------------------- */

#define PUT_OWN_ENDPOINTS(q, arena, list)                                                          \
    do {                                                                                           \
        const struct quorum_voter *self_ = quorum_self(q);                                         \
        (list)->items = arena_get(arena, self_->endpoint_count * sizeof(*(list)->items));          \
        for (uint32_t i_ = 0; (list)->items != NULL && i_ < self_->endpoint_count; i_++) {         \
            (list)->items[i_].name = self_->endpoints[i_].name;                                    \
            (list)->items[i_].host = self_->endpoints[i_].host;                                    \
            (list)->items[i_].port = self_->endpoints[i_].port;                                    \
            (list)->count++;                                                                       \
        }                                                                                          \
    } while (0)

static void build_fetch(const struct quorum *q,
                        const struct quorum_event *event,
                        struct fetch_request *out)
{
    struct fetch_request_fetch_partition *partition = QUORUM_ONE_PARTITION(
        event->arena, &out->topics, fetch_request_fetch_topic, fetch_request_fetch_partition);
    if (partition == NULL) return;
    int64_t timeout_ms = MIN(q->config.fetch_timeout_ms, q->config.request_timeout_ms);
    out->cluster_id = q->cluster_id;
    out->replica_id = out->replica_state.replica_id = quorum_self(q)->id;
    out->max_wait_ms = (int32_t)MIN(timeout_ms / 4, FETCH_WAIT_MAX_MS);
    out->max_bytes = q->config.fetch_max_bytes;
    out->topics.items[0].topic_id = quorum_topic_id;
    partition->current_leader_epoch = q->epoch;
    partition->fetch_offset = event->log->end;
    partition->last_fetched_epoch = event->log->last_epoch;
    partition->replica_directory_id = quorum_self(q)->directory;
    partition->high_watermark = q->high_watermark;
    out->rack_id = quorum_disk_report(q, event);
    if (!q->fetcher.bypass && q->fetcher.verifying.end == 0) return;
    /* Without a replica id, the leader does not take the offset for the end of this log. */
    out->replica_id = out->replica_state.replica_id = -1;
    partition->replica_directory_id = (struct uuid){{0}};
    partition->fetch_offset = partition->high_watermark = event->log->applied_end;
    partition->last_fetched_epoch = event->log->applied_epoch;
    if (q->fetcher.verifying.end == 0) return;
    out->max_wait_ms = 0;
    out->max_bytes = VERIFY_BYTES;
    partition->fetch_offset = q->fetcher.verifying.offset;
    partition->last_fetched_epoch = q->fetcher.verifying.epoch;
}

static void build_fetch_snapshot(const struct quorum *q,
                                 struct arena *arena,
                                 struct fetch_snapshot_request *out)
{
    struct fetch_snapshot_request_partition_snapshot *partition =
        QUORUM_ONE_PARTITION(arena, &out->topics, fetch_snapshot_request_topic_snapshot,
                             fetch_snapshot_request_partition_snapshot);
    if (partition == NULL) return;
    out->cluster_id = q->cluster_id;
    out->replica_id = q->fetcher.bypass ? -1 : quorum_self(q)->id;
    out->max_bytes = q->config.fetch_snapshot_max_bytes;
    out->topics.items[0].name = VIEW(QUORUM_TOPIC);
    partition->current_leader_epoch = q->epoch;
    partition->snapshot_id.end_offset = q->fetcher.snapshot.end;
    partition->snapshot_id.epoch = q->fetcher.snapshot.epoch;
    partition->position = q->fetcher.snapshot_position;
    partition->replica_directory_id = quorum_self(q)->directory;
}

static const struct quorum_voter *voter_of(const struct quorum *q, uint32_t channel)
{
    return channel == QUORUM_CHANNEL_PROBE ? quorum_probed_voter(q)
                                           : &quorum_set(q)->voters[channel - QUORUM_CHANNEL_VOTER];
}

static void build_vote(const struct quorum *q,
                       const struct quorum_event *event,
                       uint32_t channel,
                       struct vote_request *out)
{
    const struct quorum_voter *to = voter_of(q, channel);
    struct vote_request_partition_data *partition = QUORUM_ONE_PARTITION(
        event->arena, &out->topics, vote_request_topic_data, vote_request_partition_data);
    if (partition == NULL) return;
    out->cluster_id = q->cluster_id;
    out->voter_id = to->id;
    out->topics.items[0].topic_name = VIEW(QUORUM_TOPIC);
    partition->replica_epoch = q->epoch;
    partition->replica_id = quorum_self(q)->id;
    partition->replica_directory_id = quorum_self(q)->directory;
    partition->voter_directory_id = to->directory;
    partition->last_offset_epoch = event->log->last_epoch;
    partition->last_offset = event->log->end;
    partition->pre_vote = q->role != QUORUM_CANDIDATE || channel == QUORUM_CHANNEL_PROBE;
}

static void build_begin_epoch(const struct quorum *q,
                              struct arena *arena,
                              const struct quorum_voter *to,
                              struct begin_quorum_epoch_request *out)
{
    struct begin_quorum_epoch_request_partition_data *partition =
        QUORUM_ONE_PARTITION(arena, &out->topics, begin_quorum_epoch_request_topic_data,
                             begin_quorum_epoch_request_partition_data);
    if (partition == NULL) return;
    out->cluster_id = q->cluster_id;
    out->voter_id = to->id;
    out->topics.items[0].topic_name = VIEW(QUORUM_TOPIC);
    partition->voter_directory_id = to->directory;
    partition->leader_id = q->leader_id;
    partition->leader_epoch = q->epoch;
    PUT_OWN_ENDPOINTS(q, arena, &out->leader_endpoints);
    if (out->leader_endpoints.items == NULL) return;
    out->leader_endpoints.items[0].host = arena_copy(arena, quorum_own_endpoint(q)->host);
    out->leader_endpoints.items[0].port = quorum_own_endpoint(q)->port;
}

static enum disk_condition disk_of(const struct quorum *q, const struct quorum_voter *voter)
{
    const struct quorum_replica *replica = quorum_replica_of(q, voter);
    return replica == NULL ? DISK_HUNG : replica->disk;
}

/* Between equal logs and disks, the voter that fetched later is more likely to be running. */
static bool is_better_successor(const struct quorum *q,
                                const struct quorum_voter *a,
                                const struct quorum_voter *b)
{
    struct quorum_progress left = quorum_voter_progress(q, a), right = quorum_voter_progress(q, b);
    if (left.end != right.end) return left.end > right.end;
    if (disk_of(q, a) != disk_of(q, b)) return disk_of(q, a) < disk_of(q, b);
    return left.fetched_ms > right.fetched_ms;
}

static int32_t rank_successors(const struct quorum *q, const struct quorum_voter **ranked)
{
    const struct voter_set *set = quorum_set(q);
    int32_t count = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->voters[i].id == quorum_self(q)->id) continue;
        int32_t at = count++;
        for (; at > 0 && is_better_successor(q, &set->voters[i], ranked[at - 1]); at--)
            ranked[at] = ranked[at - 1];
        ranked[at] = &set->voters[i];
    }
    return count;
}

static void build_end_epoch(const struct quorum *q,
                            struct arena *arena,
                            struct end_quorum_epoch_request *out)
{
    const struct quorum_voter *ranked[QUORUM_VOTERS_MAX];
    int32_t count = rank_successors(q, ranked);
    struct end_quorum_epoch_request_partition_data *partition =
        QUORUM_ONE_PARTITION(arena, &out->topics, end_quorum_epoch_request_topic_data,
                             end_quorum_epoch_request_partition_data);
    int32_t *ids = arena_get(arena, (size_t)count * sizeof(*ids));
    struct end_quorum_epoch_request_replica_info *keys =
        arena_get(arena, (size_t)count * sizeof(*keys));
    if (partition == NULL || ids == NULL || keys == NULL) return;
    out->cluster_id = q->cluster_id;
    out->topics.items[0].topic_name = VIEW(QUORUM_TOPIC);
    partition->leader_id = q->leader_id;
    partition->leader_epoch = q->epoch;
    partition->preferred_successors.items = ids;
    partition->preferred_candidates.items = keys;
    partition->preferred_successors.count = partition->preferred_candidates.count = count;
    for (int32_t i = 0; i < count; i++) {
        ids[i] = keys[i].candidate_id = ranked[i]->id;
        keys[i].candidate_directory_id = ranked[i]->directory;
    }
}

static void build_add_voter(const struct quorum *q,
                            struct arena *arena,
                            struct add_raft_voter_request *out)
{
    out->cluster_id = q->cluster_id;
    out->timeout_ms = (int32_t)q->config.request_timeout_ms;
    out->voter_id = quorum_self(q)->id;
    out->voter_directory_id = quorum_self(q)->directory;
    out->ack_when_committed = false; /* The commit may need this node's next Fetch. */
    PUT_OWN_ENDPOINTS(q, arena, &out->listeners);
}

static void build_remove_voter(const struct quorum *q, struct remove_raft_voter_request *out)
{
    out->cluster_id = q->cluster_id;
    out->voter_id = quorum_self(q)->id;
    out->voter_directory_id = quorum_voters_find(quorum_set(q), out->voter_id)->directory;
}

static void build_update_voter(const struct quorum *q,
                               struct arena *arena,
                               struct update_raft_voter_request *out)
{
    out->cluster_id = q->cluster_id;
    out->current_leader_epoch = q->epoch;
    out->voter_id = quorum_self(q)->id;
    out->voter_directory_id = quorum_self(q)->directory;
    out->k_raft_version_feature.min_supported_version = quorum_self(q)->kraft_min;
    out->k_raft_version_feature.max_supported_version = quorum_self(q)->kraft_max;
    PUT_OWN_ENDPOINTS(q, arena, &out->listeners);
}

static void build_probe(struct api_versions_request *out)
{
    out->client_software_name = VIEW("dohle-raft");
    out->client_software_version = VIEW("1");
}

const void *quorum_request_body(const struct quorum *quorum,
                                const struct quorum_event *event,
                                uint32_t channel)
{
    const struct wire_message *message = quorum->channels[channel].pending;
    struct arena *arena = event->arena;
    void *out = arena_get(arena, message->size_bytes);
    if (out == NULL) return NULL;
    wire_defaults(message, out);
    switch (message->api_key) {
    case API_FETCH: build_fetch(quorum, event, out); break;
    case API_FETCH_SNAPSHOT: build_fetch_snapshot(quorum, arena, out); break;
    case API_VOTE: build_vote(quorum, event, channel, out); break;
    case API_BEGIN_QUORUM_EPOCH:
        build_begin_epoch(quorum, arena, voter_of(quorum, channel), out);
        break;
    case API_END_QUORUM_EPOCH: build_end_epoch(quorum, arena, out); break;
    case API_ADD_RAFT_VOTER: build_add_voter(quorum, arena, out); break;
    case API_REMOVE_RAFT_VOTER: build_remove_voter(quorum, out); break;
    case API_UPDATE_RAFT_VOTER: build_update_voter(quorum, arena, out); break;
    default: build_probe(out); break;
    }
    return arena->failed ? NULL : out;
}
