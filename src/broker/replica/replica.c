/* replica.c - one replica: its state, its role, its high watermark, and what waits on it. */
#include "broker/replica/replica.h"

#include "broker/broker.h"
#include "broker/replica/demotion.h"
#include "broker/replica/incoming.h"
#include "broker/replica/recopy.h"
#include "broker/replica/replica_inside.h"
#include "log/log_missing_head.h"
#include "log/log_topic_id.h"
#include "log/log_unaccepted.h"

void replica_set_status(struct replica *replica, enum replica_status status)
{
    enum partition_role role = partition_role(replica->state);
    assert(replica_status_may_change(replica->status, status));
    assert(replica->log != NULL || !replica_status_is_opened(status));
    assert(replica->log == NULL || (status != REPLICA_OFFLINE && status != REPLICA_DELETED));
    assert(role == PARTITION_LEADER || status != REPLICA_LEADING);
    assert(role == PARTITION_FOLLOWER || status != REPLICA_FOLLOWING);
    replica->status = status;
}

static void replica_drop_role(struct replica *replica)
{
    if (replica_is_opened(replica) && replica->status != REPLICA_WAITING)
        replica_set_status(replica, REPLICA_WAITING);
}

void replica_suspend(struct replica *replica)
{
    if (replica_leads(replica)) replica_drop_role(replica);
    replica->current = false;
}

static void replica_ends(const struct replica *replica, struct partition_ends *ends)
{
    ends->start = log_start(replica->log);
    ends->assigned = log_end_assigned(replica->log);
    ends->written = log_end_written(replica->log);
    ends->durable = log_end_durable(replica->log);
}

static void replica_wake(struct replica *replica, int events)
{
    /* A wait that is woken may end its request, which may take other waits off: walk a copy of the
     * list, so that each is told once and new ones wait for the next time. */
    struct list told;
    list_init(&told);
    if (list_empty(&replica->waits)) return;
    list_add_before(&replica->waits, &told);
    list_remove(&replica->waits);
    struct list *node;
    while ((node = told.next) != &told) {
        list_remove(node);
        list_append(&replica->waits, node);
        struct replica_wait *wait = container_of(node, struct replica_wait, link);
        wait->wake(wait, replica, events);
    }
}

/* The log's ends may let the high watermark rise, or leave a follower behind. */
static void replica_advance(struct replica *replica)
{
    struct partition_ends ends;
    if (!replica_leads(replica)) return;
    replica_ends(replica, &ends);
    if (partition_local_end(replica->state, &ends, replica_min_insync(replica),
                            io_now_ms(replica->node->io)))
        log_set_high_watermark(replica->log, partition_high_watermark(replica->state));
    if (replica->replicated) isr_schedule(replica);
}

enum partition_fetched replica_fetched(struct replica *replica, const struct partition_fetch *fetch)
{
    struct partition_ends ends;
    assert(replica_leads(replica));
    replica_ends(replica, &ends);
    enum partition_fetched result =
        partition_fetched(replica->state, fetch, &ends, replica_min_insync(replica));
    if (result == PARTITION_HW_ROSE)
        log_set_high_watermark(replica->log, partition_high_watermark(replica->state));
    if (result == PARTITION_HW_ROSE || result == PARTITION_MOVED) log_nudge(replica->log);
    isr_schedule(replica);
    recopy_protect(replica);
    return result;
}

uint64_t replica_barrier_begin(struct replica *replica)
{
    uint64_t barrier = partition_barrier_begin(replica->state, io_now_ms(replica->node->io));
    if (replica->replicated) replica_moved(replica); /* Wakes the followers' fetches. */
    return barrier;
}

int64_t replica_stored_end(const struct replica *replica)
{
    const struct log *log = replica->log;
    return replica->node->options.ack_replicated ? log_end_written(log) : log_end_durable(log);
}

const struct image_partition *replica_metadata(const struct replica *replica)
{
    const struct image_topic *topic = image_topic_by_id(replica->node->image, replica->topic_id);
    return topic == NULL ? NULL : image_partition(topic, replica->partition);
}

struct log_position replica_position(const struct replica *replica)
{
    int64_t end = log_end_assigned(replica->log);
    return (struct log_position){log_epoch_at(replica->log, end - 1), end,
                                 log_high_watermark(replica->log), .takes_tail_orders = true,
                                 .unsynced_offsets = end - log_end_durable(replica->log)};
}

bool replica_is_candidate(const struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    return state != NULL && isr_history_is_candidate(state, replica->node->options.node_id);
}

bool replica_is_unidentified(const struct replica *replica)
{
    if (replica->log == NULL || !log_topic_id_is_assumed(replica->log)) return false;
    const struct image_partition *state = replica_metadata(replica);
    return state == NULL || !repair_plan_is_eligible(state, replica->node->options.node_id);
}

bool replica_sync_pending(struct replica *replica, int64_t offset)
{
    const struct log *log = replica->log;
    if (log_high_watermark(log) >= offset) return false;
    replica_advance(replica); /* The log's event may still be on its way. */
    return replica_stored_end(replica) < MIN(offset, log_end_assigned(log));
}

void replica_wake_early(struct replica *replica)
{
    list_foreach (link, &replica->waits) {
        struct replica_wait *wait = container_of(link, struct replica_wait, link);
        if (wait->early) wait->wake(wait, replica, 0);
    }
}

void replica_acknowledge(struct replica *replica, int64_t offset_end)
{
    int64_t written = log_end_written(replica->log);
    bool first_unwritten = offset_end > written && replica->acked_end <= written;
    replica->acked_end = MAX(replica->acked_end, offset_end);
    if (first_unwritten) replica_wake_early(replica);
}

void replica_moved(struct replica *replica)
{
    replica_advance(replica);
    log_nudge(replica->log);
}

/* Take over the image's state, which needs the ends of the open log. True: waits must be woken. If
 * it fails, `current` stays false and the next use of the log tries again. `error` is set if
 * the log cannot begin the leader epoch: its high watermark is then stale. */
static bool replica_take_role(struct replica *replica, int *error)
{
    struct node *node = replica->node;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || (replica->replicated && !replicas_registered(node))) return false;
    if (isr_await_epoch(replica) || repair_needs_new_epoch(replica)) return false;
    /* A candidate may have the last copy. Any other replica with an assumed ID is fetched again. */
    if (isr_history_is_candidate(state, node->options.node_id) &&
        !log_accept_topic_id(replica->log))
        return false;
    if (demotion_delays_role(replica, state->leader_epoch)) {
        *error = log_open(replica->log);
        return false;
    }
    struct partition_ends ends;
    replica_ends(replica, &ends);
    enum partition_change change = partition_follow(
        replica->state, state, &ends, log_high_watermark(replica->log), io_now_ms(node->io));
    if (change == PARTITION_E_MEMORY || partition_role(replica->state) == PARTITION_OFFLINE)
        return false;
    bool leader = partition_role(replica->state) == PARTITION_LEADER;
    if (leader != replica_leads(replica)) {
        replica_drop_role(replica);
        if (leader) *error = log_epoch_begin(replica->log, partition_leader_epoch(replica->state));
        if (*error != LOG_OK) return false;
    }
    if (replica->status == REPLICA_WAITING)
        replica_set_status(replica, leader ? REPLICA_LEADING : REPLICA_FOLLOWING);
    replica->current = true;
    if (state->leader != IMAGE_NO_LEADER) {
        replica->was_in_sync |= image_ids_have(image_list(state, IMAGE_ISR), node->options.node_id);
        replica->comparison.since_ms = 0;
        replica->comparison.choice.kind = LOG_CHOICE_ELECT;
        replica->comparison.logged = false;
    }
    if (leader) (void)recopy_review_torn_tail(replica);
    recopy_protect(replica);
    replica_advance(replica);
    isr_note_recovered(replica);
    return true;
}

void replica_update(struct replica *replica, const struct image_partition *state)
{
    replica->current = false;
    replica->replicated = state->counts[IMAGE_REPLICAS] > 1;
    replica->in_sync_epoch =
        isr_history_is_candidate(state, replica->node->options.node_id)
            ? state->leader_epoch
            : MAX(replica->in_sync_epoch, replica_history_of(replica)->in_sync_epoch);
    repair_follow(replica, state);
    replacement_follow(replica, state);
    incoming_follow(replica, state);
    if (state->leader_epoch > partition_leader_epoch(replica->state)) {
        partition_resign(replica->state);
        replica_drop_role(replica);
    }
    if (replica_leads(replica)) isr_report(replica, state);
    replica_review_soon(replica);
    replica_damage_review(replica);
    if (replica_is_opened(replica)) {
        int error = LOG_OK;
        if (log_is_ready(replica->log)) (void)replica_take_role(replica, &error);
        replica_wake(replica, 0);
    } else if (replica->log != NULL && !log_has_files(replica->log)) {
        isr_note_recovered(replica); /* There is nothing to recover. */
        if (log_unaccepted_exists(replica->log)) (void)replica_open(replica); /* To store it. */
    } else if (replica->log != NULL && !replica->replicated && log_is_ready(replica->log)) {
        /* Recovery ended before the replica watched its log. Retention and compaction need the
         * high watermark even if no client comes. */
        (void)replica_open(replica);
    }
}

/* A replica that must fetch before it can be elected compares its start with the leader's then. */
static int replica_require_complete(struct replica *replica)
{
    int result = LOG_OK;
    if (log_may_lack_head(replica->log)) {
        const struct image_partition *state = replica_metadata(replica);
        if (state == NULL || state->leader == IMAGE_NO_LEADER || replica_is_candidate(replica))
            result = log_require_head(replica->log);
    }
    return result != LOG_OK ? result : log_require_complete(replica->log);
}

static int replica_take(struct replica *replica, bool *moved)
{
    *moved = false;
    if (replica->log == NULL) return replica->log_error;
    replica_configure_if_stale(replica);
    int result = log_open(replica->log);
    if (replica->status == REPLICA_OPENING) {
        if (result == LOG_OK && replica->replicated) result = replica_require_complete(replica);
        if (result == LOG_OK && replica->replicated) log_unaccepted_store_skip(replica->log);
        if (result == LOG_OK && !replica->replicated) {
            log_report_missing_head(replica->log);
            log_unaccepted_record(replica->log);
        }
        if (result == LOG_OK) replica_set_status(replica, REPLICA_WAITING);
        if (result == LOG_E_DAMAGED) replica_set_status(replica, REPLICA_DAMAGED);
    }
    if (result == LOG_OK && !replica->current) *moved = replica_take_role(replica, &result);
    return result;
}

int replica_open(struct replica *replica)
{
    bool moved;
    int result = replica_take(replica, &moved);
    if (moved) replica_moved(replica);
    return result;
}

void replica_log_changed(struct log_watch *watch, struct log *log, int events)
{
    struct replica *replica = container_of(watch, struct replica, watch);
    bool moved;
    (void)log;
    if (events & LOG_EVENT_READY) (void)replica_take(replica, &moved);
    if (events & LOG_EVENT_READY) replica_review_soon(replica);
    if ((events & LOG_EVENT_DAMAGE) ||
        ((events & LOG_EVENT_READY) && replica->damage.healing == NULL))
        replica_damage_review(replica);
    replica_advance(replica);
    replica_wake(replica, events);
}

int16_t replica_leader(struct node *node,
                       const struct image_topic *topic,
                       int32_t partition,
                       int32_t epoch,
                       struct replica **out)
{
    const struct image_partition *state = image_partition(topic, partition);
    if (state == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    *out = replica_get(node, topic, partition);
    if (*out == NULL) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if ((*out)->log == NULL) return KAFKA_KAFKA_STORAGE_ERROR;
    replica_configure_if_stale(*out);
    if (isolation_refuses(*out)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (replica_leads(*out)) return partition_check_leader((*out)->state, epoch);
    if ((*out)->replicated && !replicas_registered(node)) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    if (epoch >= 0 && epoch < state->leader_epoch) return KAFKA_FENCED_LEADER_EPOCH;
    if (epoch > state->leader_epoch) return KAFKA_UNKNOWN_LEADER_EPOCH;
    return state->leader == node->options.node_id ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

int16_t replica_error(int log_result)
{
    switch (log_result) {
    case LOG_OK:
    case LOG_DUPLICATE: return KAFKA_NONE;
    case LOG_E_INVALID: return KAFKA_INVALID_RECORD;
    case LOG_E_SEGMENT: return KAFKA_RECORD_LIST_TOO_LARGE;
    case LOG_E_SEQUENCE: return KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case LOG_E_FENCED: return KAFKA_INVALID_PRODUCER_EPOCH;
    case LOG_E_TXN_STATE: return KAFKA_INVALID_TXN_STATE;
    case LOG_E_COORDINATOR_FENCED: return KAFKA_TRANSACTION_COORDINATOR_FENCED;
    case LOG_E_OUT_OF_RANGE: return KAFKA_OFFSET_OUT_OF_RANGE;
    case LOG_E_DELETED: return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case LOG_E_FULL:
    case LOG_E_DAMAGED: return KAFKA_KAFKA_STORAGE_ERROR;
    case LOG_E_BUSY:
    case LOG_E_MEMORY: return KAFKA_NOT_ENOUGH_REPLICAS; /* Retriable for every client. */
    default: return log_result < 0 ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

void replica_wait_on(struct replica *replica, struct replica_wait *wait)
{
    assert(list_empty(&wait->link));
    assert(replica->status != REPLICA_DELETED);
    wait->replica = replica;
    wait->deleted_error = KAFKA_NONE;
    wait->early = false;
    list_append(&replica->waits, &wait->link);
}

void replica_wait_end(struct replica_wait *wait)
{
    wait->replica = NULL;
    list_remove(&wait->link);
}
