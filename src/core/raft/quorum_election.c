/* quorum_election.c - roles, votes and timeouts; the diagram is in quorum.h.
 *
 * Invariants: the epoch never falls; within an epoch a known leader never changes, and neither does
 * the vote while no leader is known. The first two do not hold for a leader that was refused, nor
 * the second for an unproven one. */
#include "core/raft/quorum_answer.h"
#include "core/raft/quorum_internal.h"
#include "gen/errors.h"
#include "gen/vote_request.h"

#define HAND_OVER_MAX_MS  5000
#define TURNS_PER_TIMEOUT 5

/* From these epochs on, another node can raise this node's epoch only in small steps. */
#define REQUEST_EPOCH_HIGH  (1 << 30)
#define RESPONSE_EPOCH_HIGH (3 << 29)
#define RESPONSE_EPOCH_STEP 1000

/* Uniform in [timeout, 2 * timeout) from now. */
static int64_t election_deadline(struct quorum *q, const struct quorum_event *event)
{
    int64_t timeout_ms = MAX(q->config.election_timeout_ms, 1);
    q->random = q->random * 6364136223846793005u + 1442695040888963407u; /* Knuth's MMIX. */
    return event->now_ms + timeout_ms + (int64_t)(q->random >> 33) % timeout_ms;
}

/* A voter also stands while its own removal may be uncommitted, without counting its own
 * vote (Ongaro's thesis, 4.2.2): those that lack the record may need that vote, and cannot get it.
 */
static bool may_stand(const struct quorum *q)
{
    const struct voter_set *set = quorum_set(q);
    const struct quorum_voter *self = quorum_self(q);
    if (quorum_is_voter(q)) return true;
    if (!q->is_voter || set->offset < q->committed) return false;
    const struct voter_set *previous = container_of(set->link.previous, struct voter_set, link);
    return quorum_voters_find(set, self->id) == NULL &&
           quorum_voter_matches(quorum_voters_find(previous, self->id), self->id, self->directory);
}

static void enter_role(struct quorum *q, enum quorum_role role, int64_t timeout_ms)
{
    q->role = role;
    q->timeout_ms = timeout_ms;
    q->high_watermark = -1;
    q->fetcher = (struct quorum_fetcher){0};
    q->reported = quorum_voters_free(q->mem, q->reported);
    quorum_change_end(q, KAFKA_NOT_LEADER_OR_FOLLOWER, VIEW_NULL);
    quorum_addresses_expire(q, INT64_MAX);
    for (uint32_t i = 0; i < QUORUM_CHANNELS; i++)
        q->channels[i] = (struct quorum_channel){.pending = q->channels[i].pending, .stale = true};
    q->channels[QUORUM_CHANNEL_FETCH].pending = NULL; /* Do not wait for a long poll. */
}

static void enter_epoch(struct quorum *q, int32_t epoch)
{
    assert(epoch > q->epoch);
    q->epoch = epoch;
    q->leader_id = q->voted_id = -1;
    q->voted_directory = (struct uuid){{0}};
    q->leader = (struct quorum_endpoint){0};
    q->dirty = true;
    quorum_replicas_expire(q, INT64_MAX);
}

static bool enter_next_epoch(struct quorum *q)
{
    if (q->epoch == INT32_MAX) {
        q->failure = "the leader epoch has reached its maximum";
        return false;
    }
    enter_epoch(q, q->epoch + 1);
    return true;
}

static void become_follower(struct quorum *q, const struct quorum_event *event)
{
    assert(q->leader_id >= 0 && q->leader_id != quorum_self(q)->id);
    enter_role(q, QUORUM_FOLLOWER, event->now_ms + q->config.fetch_timeout_ms);
    /* The leader must know of a wrong address before this voter counts as healthy. */
    q->fetcher.membership_ms = quorum_own_address_is_new(q) ? event->now_ms : q->timeout_ms;
}

static void become_leader(struct quorum *q, const struct quorum_event *event)
{
    assert(q->role == QUORUM_CANDIDATE && q->leader_id < 0);
    assert(!event->log->busy);
    enter_role(q, QUORUM_LEADER, INT64_MAX);
    q->leader_id = quorum_self(q)->id;
    q->voted_id = -1;
    q->voted_directory = (struct uuid){{0}};
    q->epoch_start = event->log->end;
    q->elected_ms = event->now_ms;
    if (q->heard.epoch != event->log->last_epoch) q->heard.epoch = 0;
    q->elections_deferred = 0;
    q->update_failed = q->resigned_for_disk = false;
    q->refused.leader_id = -1;
    quorum_leader_found(q);
    q->dirty = true;
}

void quorum_become_candidate(struct quorum *q, const struct quorum_event *event)
{
    assert(may_stand(q));
    if (!enter_next_epoch(q)) return;
    enter_role(q, QUORUM_CANDIDATE, election_deadline(q, event));
    q->voted_id = quorum_self(q)->id;
    q->voted_directory = quorum_self(q)->directory;
}

void quorum_resign(struct quorum *quorum, const struct quorum_event *event)
{
    if (quorum->role != QUORUM_LEADER) return;
    enter_role(quorum, QUORUM_RESIGNED,
               quorum_sole_voter(quorum) ? 0 : election_deadline(quorum, event));
}

/* It outwaits a voter in quorum_disk_defers_election(), which may have the only other full log. */
bool quorum_resign_damaged(struct quorum *quorum, const struct quorum_event *event)
{
    assert(!quorum_sole_voter(quorum));
    if (quorum->role != QUORUM_LEADER || event->now_ms < quorum->resign_damaged_ms) return false;
    int64_t deferred_ms = 2 * quorum->config.election_timeout_ms * (DISK_HUNG + 1);
    enter_role(quorum, QUORUM_RESIGNED, election_deadline(quorum, event) + deferred_ms);
    quorum->resign_damaged_ms = event->now_ms + deferred_ms;
    return true;
}

void quorum_forget_epoch(struct quorum *q, const struct quorum_event *event)
{
    assert(!q->is_voter);
    q->epoch = event->log->last_epoch;
    q->leader_id = -1;
    q->leader = (struct quorum_endpoint){0};
    q->dirty = true;
    enter_role(q, QUORUM_UNATTACHED, election_deadline(q, event));
}

/* ---- what other nodes report ----------------------------------------------------------------- */

bool quorum_request_epoch_plausible(const struct quorum *q, int32_t epoch)
{
    return epoch < REQUEST_EPOCH_HIGH || epoch <= q->epoch || epoch - 1 <= q->persisted_epoch;
}

bool quorum_response_epoch_plausible(const struct quorum *q, int32_t epoch)
{
    return epoch < RESPONSE_EPOCH_HIGH || epoch - q->epoch <= RESPONSE_EPOCH_STEP;
}

/* From the claim, else from the voter set. */
static void set_leader_endpoint(struct quorum *q, struct quorum_claim claim)
{
    const struct quorum_endpoint *listed =
        quorum_voter_endpoint(quorum_voters_find(quorum_set(q), q->leader_id), quorum_listener(q));
    if (claim.host.size == 0 && q->leader.host.size == 0 && listed != NULL) {
        claim.host = listed->host;
        claim.port = listed->port;
    }
    if (claim.host.size == 0 || claim.host.size > QUORUM_HOST_BYTES) return;
    memcpy(q->leader_host, claim.host.data, claim.host.size);
    q->leader = (struct quorum_endpoint){quorum_listener(q),
                                         view_of(q->leader_host, claim.host.size), claim.port};
}

/* Any request can name a leader. One that has given this node nothing in this epoch, and cannot be
 * fetched from, must not keep it from following the real one. */
static bool leader_is_unproven(const struct quorum *q, const struct quorum_log *log)
{
    if (q->leader_id == quorum_self(q)->id || q->heard.epoch == q->epoch ||
        log->last_epoch == q->epoch)
        return false;
    return q->role != QUORUM_FOLLOWER || q->fetcher.leader_failed;
}

bool quorum_learn(struct quorum *q, const struct quorum_event *event, struct quorum_claim claim)
{
    assert(claim.epoch >= q->epoch);
    if (claim.epoch > q->epoch) {
        /* A candidate that cannot win must not keep postponing this node's own election. */
        bool waiting = q->role == QUORUM_UNATTACHED || q->role == QUORUM_PROSPECTIVE;
        enter_epoch(q, claim.epoch);
        enter_role(q, QUORUM_UNATTACHED, waiting ? q->timeout_ms : election_deadline(q, event));
    }
    if (claim.leader_id < 0) return true;
    if (q->leader_id >= 0 && q->leader_id != claim.leader_id) {
        bool replaceable =
            quorum_is_refused(q, q->epoch, q->leader_id) || leader_is_unproven(q, event->log);
        if (!replaceable || claim.leader_id == quorum_self(q)->id) return false;
        q->leader_id = -1;
        q->leader = (struct quorum_endpoint){0};
        enter_role(q, QUORUM_UNATTACHED, q->timeout_ms);
    }
    if (claim.leader_id == quorum_self(q)->id) return true; /* Perhaps with another directory. */
    bool was_known = q->leader.host.size > 0;
    if (q->leader_id < 0) q->dirty = true;
    q->leader_id = claim.leader_id;
    set_leader_endpoint(q, claim);
    if (!was_known && q->leader.host.size > 0)
        become_follower(q, event);
    else if (q->role == QUORUM_CANDIDATE)
        enter_role(q, QUORUM_UNATTACHED, q->timeout_ms);
    return true;
}

/* All voters notice a crash at the same moment. They take turns, so that the vote is not split. */
bool quorum_leader_lost(struct quorum *quorum, const struct quorum_event *event)
{
    if (quorum->role != QUORUM_FOLLOWER || quorum->heard.epoch != quorum->epoch ||
        !quorum_is_voter(quorum))
        return false;
    const struct voter_set *set = quorum_set(quorum);
    int64_t turn_ms = quorum->config.election_timeout_ms / TURNS_PER_TIMEOUT, at_ms = event->now_ms;
    for (uint32_t i = 0; i < set->count; i++)
        if (set->voters[i].id < quorum_self(quorum)->id && set->voters[i].id != quorum->leader_id)
            at_ms += turn_ms;
    bool first = quorum->fetcher.has_fetched;
    quorum->fetcher.has_fetched = false;
    quorum->timeout_ms = first ? at_ms : MIN(quorum->timeout_ms, at_ms);
    quorum->repeat_pre_vote_ms = quorum->timeout_ms + 2 * turn_ms;
    return first;
}

void quorum_leader_doubted(struct quorum *quorum, const struct quorum_event *event)
{
    if (quorum->timeout_ms <= event->now_ms) (void)quorum_leader_lost(quorum, event);
}

struct quorum_heard quorum_previous_leader(const struct quorum *quorum)
{
    const struct voter_set *set = quorum_set(quorum);
    const struct quorum_voter *voter = quorum_voters_find(set, quorum->heard.id);
    bool has_voted = voter != NULL && (quorum->granted & 1U << (voter - set->voters)) != 0;
    return quorum->heard.epoch == 0 || has_voted ? (struct quorum_heard){.id = -1} : quorum->heard;
}

/* ---- votes ----------------------------------------------------------------------------------- */

static bool is_up_to_date(const struct quorum_log *log,
                          const struct vote_request_partition_data *vote)
{
    if (vote->last_offset_epoch != log->last_epoch)
        return vote->last_offset_epoch > log->last_epoch;
    return vote->last_offset >= log->end;
}

bool quorum_grant(struct quorum *q,
                  const struct quorum_event *event,
                  const struct vote_request_partition_data *vote)
{
    assert(vote->replica_epoch == q->epoch);
    if (vote->pre_vote)
        return q->role != QUORUM_LEADER && !q->fetcher.has_fetched &&
               is_up_to_date(event->log, vote);
    if (q->role != QUORUM_UNATTACHED && q->role != QUORUM_PROSPECTIVE) return false;
    if (q->voted_id >= 0) {
        struct quorum_voter voted = {.id = q->voted_id, .directory = q->voted_directory};
        return quorum_voter_matches(&voted, vote->replica_id, vote->replica_directory_id);
    }
    if (q->leader_id >= 0 || !is_up_to_date(event->log, vote)) return false;
    q->voted_id = vote->replica_id;
    q->voted_directory = vote->replica_directory_id;
    q->dirty = true;
    enter_role(q, q->role, election_deadline(q, event));
    return true;
}

/* The voters with this reply, as bits by index. This node always votes for itself. */
static uint32_t voters_with(const struct quorum *q, enum quorum_reply reply)
{
    const struct voter_set *set = quorum_set(q);
    uint32_t bits = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        bool own = set->voters[i].id == quorum_self(q)->id;
        if ((own ? REPLY_GRANTED : q->channels[QUORUM_CHANNEL_VOTER + i].reply) == reply)
            bits |= 1u << i;
    }
    return bits;
}

static bool has_majority(const struct quorum *q)
{
    return quorum_count_bits(voters_with(q, REPLY_GRANTED)) > quorum_set(q)->count / 2;
}

static bool prevents_majority(const struct quorum *q, enum quorum_reply reply)
{
    return 2 * quorum_count_bits(voters_with(q, reply)) >= quorum_set(q)->count;
}

static void give_up_election(struct quorum *q, const struct quorum_event *event)
{
    if (q->leader.host.size > 0)
        become_follower(q, event);
    else
        enter_role(q, QUORUM_UNATTACHED, election_deadline(q, event));
}

void quorum_count_votes(struct quorum *q, const struct quorum_event *event)
{
    if (q->role == QUORUM_PROSPECTIVE && prevents_majority(q, REPLY_REJECTED))
        give_up_election(q, event);
    if (q->role == QUORUM_PROSPECTIVE && has_majority(q)) quorum_become_candidate(q, event);
    if (q->role == QUORUM_CANDIDATE && has_majority(q)) {
        q->granted = voters_with(q, REPLY_GRANTED);
        become_leader(q, event);
    }
}

/* ---- timers ---------------------------------------------------------------------------------- */

static void start(struct quorum *q, const struct quorum_event *event)
{
    q->started = true;
    if (quorum_sole_voter(q)) {
        quorum_count_votes(q, event); /* It may have stopped between its vote and its victory. */
        return;
    }
    /* Voters repeat their votes, but a crash may have shortened the log that they voted for. */
    if (q->role == QUORUM_CANDIDATE) q->role = QUORUM_UNATTACHED;
    q->timeout_ms = election_deadline(q, event);
    (void)quorum_learn(q, event,
                       (struct quorum_claim){.epoch = q->epoch, .leader_id = q->leader_id});
}

static void time_out(struct quorum *q, const struct quorum_event *event)
{
    if (q->role == QUORUM_RESIGNED && !q->stopping && !quorum_sole_voter(q) && enter_next_epoch(q))
        enter_role(q, QUORUM_UNATTACHED, 0);
    if (event->log->busy) {
        q->timeout_ms = event->now_ms + q->config.retry_backoff_ms;
    } else if (q->stopping || !may_stand(q) || quorum_disk_defers_election(q, event)) {
        /* It may be a voter by another node's log, and must not withhold its pre-vote for good. */
        q->fetcher.has_fetched = false;
        q->timeout_ms = election_deadline(q, event);
    } else if (q->role == QUORUM_PROSPECTIVE && q->leader.host.size > 0) {
        become_follower(q, event);
    } else {
        q->elections++;
        enter_role(q, QUORUM_PROSPECTIVE, election_deadline(q, event));
        quorum_count_votes(q, event);
    }
}

void quorum_tick(struct quorum *quorum, const struct quorum_event *event)
{
    if (!quorum->started) start(quorum, event);
    if (quorum->role != QUORUM_LEADER && quorum->timeout_ms <= event->now_ms)
        time_out(quorum, event);
    if (quorum->role == QUORUM_LEADER) quorum_leader_tick(quorum, event);
    if (quorum_handed_over(quorum)) return;
    if (quorum->hand_over_ms <= event->now_ms || quorum->role == QUORUM_FOLLOWER ||
        prevents_majority(quorum, REPLY_UNREACHABLE))
        quorum->hand_over_ms = INT64_MAX;
}

void quorum_hand_over(struct quorum *quorum, const struct quorum_event *event)
{
    if (quorum_sole_voter(quorum)) return;
    quorum->stopping = true;
    if (quorum->role == QUORUM_PROSPECTIVE || quorum->role == QUORUM_CANDIDATE)
        give_up_election(quorum, event);
    if (quorum->role != QUORUM_LEADER) return;
    quorum_resign(quorum, event);
    quorum->hand_over_ms =
        event->now_ms + MIN(2 * quorum->config.election_timeout_ms, HAND_OVER_MAX_MS);
}

bool quorum_handed_over(const struct quorum *quorum)
{
    return quorum->hand_over_ms == INT64_MAX;
}
