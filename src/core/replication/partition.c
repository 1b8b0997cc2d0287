/* partition.c - see partition.h.
 *
 * The high watermark never decreases. It counts this node with its durable (or written) end, and
 * every member of the current and the proposed ISR with the offset that it has fetched up to. A new
 * leader does not know the ends of the other replicas (-1), so the high watermark does not advance
 * until they fetch. */
#include "core/replication/partition.h"

#include "core/disk/step_aside.h"
#include "gen/errors.h"

/* How often a joining replica's broker is checked for having been fenced. */
#define JOINING_CHECK_MS 250

enum proposal { PROPOSAL_NONE, PROPOSAL_UNSENT, PROPOSAL_AWAITING_METADATA };

struct partition {
    struct mem *mem;
    struct partition_options options;
    enum partition_role role;
    int32_t leader;
    int32_t leader_epoch;
    int32_t partition_epoch;
    enum proposal proposal;
    bool offers_handover; /* The proposal does, if there is one. */
    int8_t recovery;
    int64_t leader_epoch_start;
    int64_t high_watermark;
    int64_t early_ack_end; /* From here on, only committed records have been acknowledged. */
    struct partition_member *members; /* Every replica, this node included. */
    uint32_t member_count;
    uint32_t isr_count;
    int64_t end;               /* What followers can read, as of the last event. */
    uint64_t barrier_last;     /* Barriers are numbered from 1. */
    uint64_t barrier_ended;    /* The last one of the earlier leader epochs. */
    uint64_t barrier_proposed; /* The last one before the proposal was made. */
    int64_t barrier_last_ms;   /* When barrier_last began. */
};

struct partition *partition_new(struct mem *mem, const struct partition_options *options)
{
    struct partition *p = mem_get(mem, sizeof(*p));
    if (p == NULL) return NULL;
    *p = (struct partition){.mem = mem,
                            .options = *options,
                            .leader = IMAGE_NO_LEADER,
                            .leader_epoch = -1,
                            .partition_epoch = -1};
    return p;
}

struct partition *partition_free(struct partition *partition)
{
    if (partition == NULL) return NULL;
    mem_put(partition->mem, partition->members,
            partition->member_count * sizeof(partition->members[0]));
    return mem_put(partition->mem, partition, sizeof(*partition));
}

static struct partition_member *member_find(const struct partition *p, int32_t id)
{
    for (uint32_t i = 0; i < p->member_count; i++)
        if (p->members[i].id == id) return &p->members[i];
    return NULL;
}

static int64_t own_end(const struct partition *p, const struct partition_ends *ends)
{
    return p->options.count_written ? ends->written : ends->durable;
}

/* The replica list and the ISR as the log says, what is known of members kept over the same
 * leadership. False: no memory, nothing has changed. */
static bool members_take(struct partition *p,
                         const struct image_partition *state,
                         bool same_leadership,
                         int64_t now_ms)
{
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS),
                     isr = image_list(state, IMAGE_ISR);
    assert(image_ids_have(replicas, p->options.node_id));
    struct partition_member *members = mem_get(p->mem, replicas.count * sizeof(members[0]));
    if (members == NULL) return false;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct partition_member *old =
            same_leadership ? member_find(p, replicas.items[i]) : NULL;
        struct partition_member *member = &members[i];
        *member = old != NULL ? *old
                              : (struct partition_member){
                                    .end = -1, .log_start = -1, .epoch = -1, .last_end = -1};
        member->id = replicas.items[i];
        bool in_isr = image_ids_have(isr, member->id);
        if (old == NULL || (in_isr && !old->in_isr))
            member->caught_up_ms = member->barrier.awaited_ms = now_ms;
        if (old == NULL) member->barrier.confirmed = p->barrier_last;
        member->in_elr = image_ids_have(image_list(state, IMAGE_ELR), member->id);
        member->in_isr = in_isr;
        member->copying = member->copying && !in_isr;
        member->aside = step_aside_condition(image_directory(state, i)) != DISK_HEALTHY;
        /* A replica empties its log once it is recorded as lost, whatever it has fetched. */
        bool lost = uuid_equal(image_directory(state, i), image_directory_lost);
        member->joining = member->joining && !in_isr && !member->aside && !lost;
        /* A fetch for the old log may still arrive, so the replica first takes its directory back.
         * A member of the ELR does that only after it has joined. */
        member->lost = lost && !member->in_elr;
        member->proposed = false;
    }
    mem_put(p->mem, p->members, p->member_count * sizeof(members[0]));
    p->members = members;
    p->member_count = replicas.count;
    p->isr_count = isr.count;
    p->proposal = PROPOSAL_NONE;
    return true;
}

void partition_resign(struct partition *partition)
{
    partition->role = PARTITION_OFFLINE;
}

enum partition_change partition_follow(struct partition *partition,
                                       const struct image_partition *state,
                                       const struct partition_ends *ends,
                                       int64_t high_watermark,
                                       int64_t now_ms)
{
    struct partition *p = partition;
    if (state->leader_epoch < p->leader_epoch || state->partition_epoch <= p->partition_epoch)
        return PARTITION_SAME;
    bool new_epoch = state->leader_epoch > p->leader_epoch;
    bool leads = state->leader == p->options.node_id;
    if (!members_take(p, state, !new_epoch && p->role == PARTITION_LEADER, now_ms))
        return PARTITION_E_MEMORY;
    p->leader = state->leader;
    p->partition_epoch = state->partition_epoch;
    p->recovery = state->recovery;
    p->role = leads ? PARTITION_LEADER : PARTITION_FOLLOWER;
    if (!new_epoch) return PARTITION_NEW_MEMBERS;
    p->leader_epoch = state->leader_epoch;
    p->barrier_ended = p->barrier_last;
    p->high_watermark = MIN(MAX(high_watermark, ends->start), ends->assigned);
    p->end = ends->written;
    p->early_ack_end = ends->assigned; /* What earlier leaders acknowledged is unknown. */
    /* No earlier leader has committed what this replica has not written, and on a full disk no
     * follower could fetch it. */
    p->leader_epoch_start = leads ? ends->written : -1;
    return PARTITION_NEW_EPOCH;
}

/* ---- queries --------------------------------------------------------------------------------- */

enum partition_role partition_role(const struct partition *partition)
{
    return partition->role;
}

int32_t partition_leader(const struct partition *partition)
{
    return partition->leader;
}

int32_t partition_leader_epoch(const struct partition *partition)
{
    return partition->leader_epoch;
}

int32_t partition_epoch(const struct partition *partition)
{
    return partition->partition_epoch;
}

int64_t partition_leader_epoch_start(const struct partition *partition)
{
    return partition->leader_epoch_start;
}

int64_t partition_high_watermark(const struct partition *partition)
{
    return partition->high_watermark;
}

int16_t partition_check_epoch(const struct partition *partition, int32_t epoch)
{
    if (epoch >= 0 && epoch < partition->leader_epoch) return KAFKA_FENCED_LEADER_EPOCH;
    return epoch > partition->leader_epoch ? KAFKA_UNKNOWN_LEADER_EPOCH : KAFKA_NONE;
}

int16_t partition_check_leader(const struct partition *partition, int32_t epoch)
{
    int16_t error = partition_check_epoch(partition, epoch);
    if (error != KAFKA_NONE) return error;
    return partition->role == PARTITION_LEADER ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static uint32_t effective_min(const struct partition *p, int32_t min_insync)
{
    return MIN((uint32_t)MAX(min_insync, 1), p->member_count);
}

bool partition_enough_in_sync(const struct partition *partition, int32_t min_insync)
{
    return partition->isr_count >= effective_min(partition, min_insync);
}

const struct partition_member *partition_member(const struct partition *partition, uint32_t index)
{
    return index < partition->member_count ? &partition->members[index] : NULL;
}

const struct partition_member *partition_replica(const struct partition *partition, int32_t id)
{
    return member_find(partition, id);
}

/* ---- proving leadership ---------------------------------------------------------------------- */

static bool must_confirm(const struct partition *p, const struct partition_member *member)
{
    return member->id != p->options.node_id && member->barrier.confirmed < p->barrier_last;
}

static bool may_be_successor(const struct partition *p, const struct partition_member *member)
{
    return member->id != p->options.node_id &&
           (member->in_isr || member->proposed || member->in_elr);
}

uint64_t partition_barrier_begin(struct partition *partition, int64_t now_ms)
{
    struct partition *p = partition;
    for (uint32_t i = 0; i < p->member_count; i++)
        if (!must_confirm(p, &p->members[i])) p->members[i].barrier.awaited_ms = now_ms;
    p->barrier_last_ms = now_ms;
    return ++p->barrier_last;
}

enum partition_barrier partition_barrier_status(const struct partition *partition, uint64_t barrier)
{
    const struct partition *p = partition;
    if (p->role != PARTITION_LEADER || barrier <= p->barrier_ended || barrier > p->barrier_last)
        return PARTITION_BARRIER_FAILED;
    for (uint32_t i = 0; i < p->member_count; i++)
        if (may_be_successor(p, &p->members[i]) && p->members[i].barrier.confirmed < barrier)
            return PARTITION_BARRIER_PENDING;
    return PARTITION_BARRIER_PASSED;
}

bool partition_barrier_awaits(const struct partition *partition, int32_t replica)
{
    const struct partition_member *member = member_find(partition, replica);
    return member != NULL && must_confirm(partition, member);
}

int64_t partition_barrier_since_ms(const struct partition *partition)
{
    const struct partition *p = partition;
    int64_t since_ms = INT64_MAX;
    for (uint32_t i = 0; i < p->member_count; i++)
        if (must_confirm(p, &p->members[i]) && may_be_successor(p, &p->members[i]))
            since_ms = MIN(since_ms, p->members[i].barrier.awaited_ms);
    return since_ms;
}

static bool follows_response(const struct partition_confirmation *last,
                             const struct partition_fetch *fetch)
{
    return fetch->connection_id == last->connection_id &&
           fetch->correlation_id != last->correlation_id;
}

/* True: the fetch confirms a further barrier. */
static bool barrier_fetched(const struct partition *p,
                            struct partition_confirmation *barrier,
                            const struct partition_fetch *fetch)
{
    bool confirms = follows_response(barrier, fetch) && barrier->offered > barrier->confirmed;
    if (confirms) {
        barrier->confirmed = barrier->offered;
        barrier->awaited_ms = fetch->now_ms;
    }
    barrier->offered = p->barrier_last;
    barrier->connection_id = fetch->connection_id;
    barrier->correlation_id = fetch->correlation_id;
    return confirms;
}

/* The controller has accepted a proposal of this leader epoch. */
static void barrier_confirm_elr(struct partition *p)
{
    for (uint32_t i = 0; i < p->member_count; i++) {
        struct partition_confirmation *barrier = &p->members[i].barrier;
        if (!p->members[i].in_elr || barrier->confirmed >= p->barrier_proposed) continue;
        barrier->confirmed = p->barrier_proposed;
        barrier->awaited_ms = p->barrier_last_ms;
    }
}

/* ---- the high watermark ---------------------------------------------------------------------- */

/* Lowest end among those that count; -1: one of them is unknown. */
static int64_t lowest_end(const struct partition *p, const struct partition_ends *ends)
{
    int64_t lowest = own_end(p, ends);
    for (uint32_t i = 0; i < p->member_count; i++) {
        const struct partition_member *member = &p->members[i];
        if (member->id == p->options.node_id ||
            !(member->in_isr || member->proposed || member->joining))
            continue;
        lowest = MIN(lowest, member->end);
    }
    return lowest;
}

static bool high_watermark_move(struct partition *p,
                                const struct partition_ends *ends,
                                int32_t min_insync)
{
    if (p->role != PARTITION_LEADER || !partition_enough_in_sync(p, min_insync)) return false;
    int64_t to = lowest_end(p, ends);
    if (to <= p->high_watermark) return false;
    p->high_watermark = to;
    return true;
}

/* A follower that had the whole log starts to lag now, however long ago it last fetched. So fetches
 * need not visit idle partitions. */
static void end_move(struct partition *p, int64_t end, int64_t now_ms)
{
    if (end == p->end) return;
    for (uint32_t i = 0; i < p->member_count; i++)
        if (p->members[i].end >= p->end) p->members[i].caught_up_ms = now_ms;
    p->end = end;
}

bool partition_local_end(struct partition *partition,
                         const struct partition_ends *ends,
                         int32_t min_insync,
                         int64_t now_ms)
{
    assert(ends->durable <= ends->written && ends->written <= ends->assigned);
    end_move(partition, ends->written, now_ms);
    return high_watermark_move(partition, ends, min_insync);
}

/* KIP-841 and KIP-903. */
static bool is_eligible(const struct partition_member *member, const struct image *image)
{
    return !member->aside && !member->lost && image_broker_active(image, member->id) &&
           (member->epoch < 0 || member->epoch == image_broker(image, member->id)->epoch);
}

static bool has_committed(const struct partition *p, const struct partition_member *member)
{
    return member->end >= p->high_watermark && member->end >= p->leader_epoch_start;
}

/* INT64_MAX: it has all records, and has confirmed all barriers. */
static int64_t behind_since_ms(const struct partition *p, const struct partition_member *member)
{
    int64_t since_ms = member->end < p->end ? member->caught_up_ms : INT64_MAX;
    return must_confirm(p, member) ? MIN(since_ms, member->barrier.awaited_ms) : since_ms;
}

static bool lags(const struct partition *p, const struct partition_member *member, int64_t now_ms)
{
    int64_t since_ms = behind_since_ms(p, member);
    return since_ms != INT64_MAX && now_ms - since_ms > p->options.replica_lag_ms;
}

/* An epoch that the metadata does not have may be that of a broker in a copy of this cluster, whose
 * fetches must not count as the replica's. A real follower retries until the metadata has it. */
static bool has_current_epoch(const struct partition_member *member,
                              const struct partition_fetch *fetch)
{
    if (fetch->epoch < 0 || fetch->epoch == member->epoch) return true;
    if (fetch->epoch < member->epoch) return false;
    const struct image_node *broker = image_broker(fetch->image, member->id);
    return broker != NULL && broker->epoch == fetch->epoch;
}

/* Whether this read of the request decides if the replica joins the ISR. */
static bool decides_joining(const struct partition_member *member,
                            const struct partition_fetch *fetch)
{
    if (member->in_isr) return false;
    if (member->joining) return true;
    return !fetch->repeated &&
           (!fetch->needs_response || follows_response(&member->barrier, fetch));
}

enum partition_fetched partition_fetched(struct partition *partition,
                                         const struct partition_fetch *fetch,
                                         const struct partition_ends *ends,
                                         int32_t min_insync)
{
    struct partition *p = partition;
    struct partition_member *member = member_find(p, fetch->replica);
    if (member == NULL || member->id == p->options.node_id) return PARTITION_E_REPLICA;
    if (!has_current_epoch(member, fetch)) return PARTITION_E_STALE;
    /* The follower has abandoned this request and sent a later one. If both set the position, each
     * would wake the other for ever. */
    if (fetch->repeated && fetch->fetch_offset < member->end) return PARTITION_FETCHED;
    end_move(p, ends->written, fetch->now_ms);
    /* Under continuous load a follower only ever reaches the end that its previous fetch saw. */
    bool keeps_up =
        member->last_end >= 0 && fetch->fetch_offset + fetch->unstored >= member->last_end;
    bool progressed = fetch->fetch_offset > member->end;
    bool moved = fetch->log_start > member->log_start || fetch->fetch_offset < member->end;
    bool may_join = decides_joining(member, fetch);
    moved |= barrier_fetched(p, &member->barrier, fetch);
    if (keeps_up) member->caught_up_ms = MAX(member->caught_up_ms, member->last_ms);
    member->epoch = MAX(member->epoch, fetch->epoch);
    member->end = fetch->fetch_offset;
    member->log_start =
        fetch->repeated ? MAX(member->log_start, fetch->log_start) : fetch->log_start;
    member->last_end = p->end;
    member->last_ms = fetch->now_ms;
    if (!member->in_isr && fetch->fetch_offset <= MAX(fetch->log_start, ends->start))
        member->copying = true;
    if (may_join)
        member->joining = (has_committed(p, member) || (keeps_up && progressed)) &&
                          !lags(p, member, fetch->now_ms) && is_eligible(member, fetch->image);
    if (high_watermark_move(p, ends, min_insync)) return PARTITION_HW_ROSE;
    return moved ? PARTITION_MOVED : PARTITION_FETCHED;
}

int64_t partition_last_copy_ms(const struct partition *partition)
{
    int64_t last_ms = -1;
    if (partition->role != PARTITION_LEADER) return last_ms;
    for (uint32_t i = 0; i < partition->member_count; i++)
        if (partition->members[i].copying) last_ms = MAX(last_ms, partition->members[i].last_ms);
    return last_ms;
}

int64_t partition_replica_lag_ms(const struct partition *partition)
{
    return partition->options.replica_lag_ms;
}

int64_t partition_low_watermark(const struct partition *partition,
                                const struct image *image,
                                int64_t log_start)
{
    for (uint32_t i = 0; i < partition->member_count; i++) {
        const struct partition_member *member = &partition->members[i];
        const struct image_node *broker = image_broker(image, member->id);
        if (member->id != partition->options.node_id && broker != NULL && !broker->fenced &&
            !member->aside)
            log_start = MIN(log_start, member->log_start);
    }
    return log_start;
}

int32_t partition_read_replica(const struct partition *partition,
                               const struct image *image,
                               struct view rack,
                               struct view listener,
                               int64_t offset)
{
    const struct partition_member *best = NULL;
    for (uint32_t i = 0; i < partition->member_count; i++) {
        const struct partition_member *member = &partition->members[i];
        const struct image_node *broker = image_broker(image, member->id);
        if (broker == NULL || broker->rack.null || !view_equal(broker->rack, rack)) continue;
        if (member->id == partition->options.node_id) return -1;
        if (!member->in_isr || member->end < offset || member->log_start > offset) continue;
        if (broker->fenced || image_endpoint(broker, listener) == NULL) continue;
        if (best == NULL || member->end > best->end) best = member;
    }
    return best == NULL ? -1 : best->id;
}

/* ---- changing the ISR ------------------------------------------------------------------------ */

static bool belongs_in_isr(const struct partition *p,
                           const struct partition_member *member,
                           int64_t now_ms)
{
    if (member->id == p->options.node_id) return true;
    return member->in_isr ? !lags(p, member, now_ms) : member->joining && has_committed(p, member);
}

static bool needs_proposal(const struct partition *p,
                           const struct partition_member *member,
                           int64_t now_ms)
{
    return belongs_in_isr(p, member, now_ms) != member->in_isr ||
           (member->in_elr && must_confirm(p, member));
}

static bool may_propose(const struct partition *p)
{
    return p->proposal == PROPOSAL_NONE && p->recovery == IMAGE_RECOVERED;
}

bool partition_propose(struct partition *partition, const struct image *image, int64_t now_ms)
{
    struct partition *p = partition;
    bool needed = false;
    if (p->role != PARTITION_LEADER) return false;
    for (uint32_t i = 0; i < p->member_count; i++) {
        struct partition_member *member = &p->members[i];
        member->joining = member->joining && !lags(p, member, now_ms) && is_eligible(member, image);
        needed = needed || needs_proposal(p, member, now_ms);
    }
    if (needed && may_propose(p)) {
        for (uint32_t i = 0; i < p->member_count; i++) {
            p->members[i].proposed = belongs_in_isr(p, &p->members[i], now_ms);
            p->members[i].proposed_epoch = p->members[i].epoch;
        }
        p->proposal = PROPOSAL_UNSENT;
        p->offers_handover = false;
        p->barrier_proposed = p->barrier_last;
    }
    return p->proposal == PROPOSAL_UNSENT;
}

static enum proposal proposal_after(int16_t error, bool changed)
{
    switch (error) {
    case KAFKA_NONE: return changed ? PROPOSAL_AWAITING_METADATA : PROPOSAL_NONE;
    case KAFKA_OPERATION_NOT_ATTEMPTED:
    case KAFKA_INELIGIBLE_REPLICA: return PROPOSAL_NONE;
    /* The partition has changed, possibly by an earlier attempt of this very proposal. */
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_INVALID_UPDATE_VERSION:
    case KAFKA_NEW_LEADER_ELECTED: return PROPOSAL_AWAITING_METADATA;
    default: return PROPOSAL_UNSENT;
    }
}

void partition_altered(struct partition *partition,
                       int32_t proposed_epoch,
                       int16_t error,
                       int32_t partition_epoch)
{
    struct partition *p = partition;
    if (p->proposal != PROPOSAL_UNSENT || proposed_epoch != p->partition_epoch) return;
    p->proposal = proposal_after(error, partition_epoch != proposed_epoch);
    if (error == KAFKA_NONE) barrier_confirm_elr(p);
    for (uint32_t i = 0; i < p->member_count && p->proposal == PROPOSAL_NONE; i++) {
        struct partition_member *member = &p->members[i];
        /* Proposals for barriers must not keep out a replica that has caught up meanwhile. */
        if (member->proposed || error != KAFKA_NONE) member->joining = false;
        member->proposed = false;
    }
}

void partition_acknowledge_early(struct partition *partition, int64_t end)
{
    partition->early_ack_end = MAX(partition->early_ack_end, end);
}

bool partition_has_uncommitted_acks(const struct partition *partition)
{
    return partition->early_ack_end > partition->high_watermark;
}

bool partition_may_hand_over(const struct partition *partition, int32_t min_insync)
{
    const struct partition *p = partition;
    uint32_t proposed_count = 0;
    bool removes = false;
    for (uint32_t i = 0; i < p->member_count; i++) {
        proposed_count += p->members[i].proposed;
        removes |= p->members[i].in_isr && !p->members[i].proposed;
    }
    if (!removes) return false;
    return proposed_count < effective_min(p, min_insync) && !partition_has_uncommitted_acks(p);
}

void partition_offer_handover(struct partition *partition)
{
    assert(partition->proposal == PROPOSAL_UNSENT);
    partition->offers_handover = true;
}

bool partition_has_offered_handover(const struct partition *partition)
{
    return partition->proposal != PROPOSAL_NONE && partition->offers_handover;
}

int64_t partition_deadline(const struct partition *partition, int64_t now_ms)
{
    const struct partition *p = partition;
    int64_t earliest = INT64_MAX;
    if (p->role != PARTITION_LEADER) return earliest;
    if (p->proposal == PROPOSAL_UNSENT) return 0;
    for (uint32_t i = 0; i < p->member_count; i++) {
        const struct partition_member *member = &p->members[i];
        if (member->joining) earliest = MIN(earliest, now_ms + JOINING_CHECK_MS);
        if (member->id == p->options.node_id || !may_propose(p)) continue;
        if (needs_proposal(p, member, now_ms)) return 0;
        int64_t since_ms = behind_since_ms(p, member);
        if (member->in_isr && since_ms != INT64_MAX)
            earliest = MIN(earliest, since_ms + MIN(p->options.replica_lag_ms, INT64_MAX / 2) + 1);
    }
    return earliest;
}
