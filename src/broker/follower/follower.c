/* follower.c - the states of one followed partition; the diagram is in follower_inside.h. */
#include "broker/follower/follower_inside.h"
#include "broker/follower/unclean_election.h"
#include "broker/follower/verify.h"
#include "broker/replica/incoming.h"
#include "broker/replica/recopy.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier.h"
#include "broker/tier/tier_read.h"
#include "gen/tags/fetch_unsent.h"
#include "log/compaction/deletions.h"
#include "log/log_missing_head.h"
#include "log/log_remote.h"
#include "log/log_repair.h"

/* Most errors only mean that one of the two brokers has not seen a leader change yet. */
#define BACKOFF_MIN_MS 5
#define WARN_AFTER_MS  5000

#define INTERRUPT_AFTER_MS 20   /* A busy leader responds sooner, which saves a full fetch. */
#define THROTTLE_CHECK_MS  1000 /* The rate or the ISR may change meanwhile. */
#define REBUILD_WAIT_MS    5000 /* Then it asks the leader again; downloads continue. */

#define LAST_TIERED_WAIT_MS  10000
#define LAST_TIERED_ATTEMPTS 16U /* A pause of the process must not use up that time. */

/* A truncation cannot be cancelled, so it may outlive its follower. */
struct truncation {
    struct log_task task;
    struct mem *mem;
    struct follower *follower; /* NULL once it has stopped. */
    bool restarts;
    struct log_remote_state remote;     /* For a rebuild, */
    struct tier_bytes snapshot, epochs; /* with the bytes that it refers to. */
};

static void enter(struct follower *follower, enum follower_state state)
{
    struct fetcher *fetcher = follower->fetcher;
    int64_t now_ms = io_now_ms(fetcher->node->io);
    bool ready = state == FOLLOWER_READY;
    /* A fetch never waits beyond the end of a delay, so that needs no interruption. */
    if (ready && !follower->in_session && follower->state != FOLLOWER_DELAYED)
        fetcher->interrupt_ms = MIN(fetcher->interrupt_ms, now_ms + INTERRUPT_AFTER_MS);
    fetcher->ready_count -= follower->state == FOLLOWER_READY;
    fetcher->ready_count += ready;
    follower->state = state;
    follower->listing = false;
    list_remove(&follower->changed);
    if (ready || follower->in_session) list_append(&fetcher->changed, &follower->changed);
    list_remove(&follower->queue);
    if (state == FOLLOWER_SYNCING && follower->in_session &&
        follower->wait.replica->aside == DISK_HEALTHY)
        list_append(&fetcher->syncing, &follower->queue);
    if (state == FOLLOWER_DELAYED || state == FOLLOWER_REBUILDING) {
        list_append(&fetcher->delayed, &follower->queue);
        fetcher->retry_ms = MIN(fetcher->retry_ms, follower->retry_ms);
    }
    if (state == FOLLOWER_FIND_START || state == FOLLOWER_FIND_END || state == FOLLOWER_FIND_REMOTE)
        list_append(&fetcher->out_of_range, &follower->queue);
}

static void delay(struct follower *follower, int64_t wait_ms)
{
    follower->retry_ms = io_now_ms(follower->fetcher->node->io) + wait_ms;
    enter(follower, FOLLOWER_DELAYED);
}

void follower_fail(struct follower *follower, const char *problem)
{
    struct fetcher *fetcher = follower->fetcher;
    const struct replica *replica = follower->wait.replica;
    int64_t now_ms = io_now_ms(fetcher->node->io);
    uint32_t dropped;
    if (follower->problem == NULL) {
        follower->failing_since_ms = now_ms;
        follower->backoff_ms = 0;
        follower->warned = false;
    }
    follower->problem = problem;
    follower->backoff_ms =
        MIN(MAX(follower->backoff_ms * 3 / 2, BACKOFF_MIN_MS), fetcher->all->backoff_ms);
    delay(follower, follower->backoff_ms);
    if (follower->warned || now_ms - follower->failing_since_ms < WARN_AFTER_MS) return;
    follower->warned = say_allowed(&fetcher->all->lines, now_ms, &dropped);
    struct view topic = log_topic(replica->log);
    if (follower->warned)
        say(fetcher->node->say, SAY_WARN, SAY_IN_BROKER,
            "partition %.*s-%d: cannot replicate offset %lld from broker %d: %s; retrying",
            (int)topic.size, (const char *)topic.data, replica->partition,
            (long long)follower->fetch_offset, fetcher->leader, problem);
}

static const char *log_problem(int result)
{
    switch (result) {
    case LOG_E_INVALID: return "the leader sent a corrupt batch; see `dohle repair`";
    case LOG_E_ORDER: return "the leader's batches overlap the local log";
    case LOG_E_FULL: return "the log directory is full";
    case LOG_E_MEMORY: return "out of memory (dohle.memory.max)";
    case LOG_LATER:
    case LOG_E_BUSY: return "the log directory is busy";
    default: return "the local log is offline";
    }
}

/* The leader's high watermark may be waiting for it, so it is not throttled. */
static bool is_in_sync(const struct follower *follower)
{
    const struct replica *replica = follower->wait.replica;
    return follower->lag == 0 ||
           partition_replica(replica->state, replica->node->options.node_id)->in_isr;
}

int32_t follower_max_bytes(const struct follower *follower)
{
    struct replica *replica = follower->wait.replica;
    int32_t bytes = follower->fetcher->all->partition_bytes;
    return is_in_sync(follower) ? bytes
                                : (int32_t)MIN(throttle_rate(replica, THROTTLE_FOLLOWER), bytes);
}

/* Retention, compaction and consumers rely on everything below the high watermark being stored. A
 * new log start offset, or the end of a move that delays it, causes an event that resumes. */
static void adopt_offsets(const struct follower *follower)
{
    struct log *log = follower->wait.replica->log;
    int64_t high_watermark =
        MIN(follower->high_watermark, replica_stored_end(follower->wait.replica));
    high_watermark = MIN(high_watermark, follower->verified_end);
    if (high_watermark > log_high_watermark(log)) {
        log_set_high_watermark(log, high_watermark);
        log_nudge(log);
    }
    int64_t start = MIN(follower->log_start, log_high_watermark(log));
    if (start > log_known_start(log)) (void)log_delete_records(log, start);
}

static void recopy(struct follower *follower, enum replacement_cause cause, const char *why)
{
    struct replica *replica = follower->wait.replica;
    struct view topic = log_topic(replica->log);
    say(replica->node->say, SAY_WARN, SAY_IN_BROKER,
        "partition %.*s-%d: fetching the whole log again from broker %d: %s", (int)topic.size,
        (const char *)topic.data, replica->partition, follower->fetcher->leader, why);
    enter(follower, FOLLOWER_LOADING);
    replacement_request(replica, cause);
}

void follower_resume(struct follower *follower)
{
    struct replica *replica = follower->wait.replica;
    if (!log_is_ready(replica->log) || replacement_pauses_fetching(replica)) {
        enter(follower, FOLLOWER_LOADING);
        return;
    }
    if (replica_is_unidentified(replica)) {
        recopy(follower, CAUSE_DIVERGED,
               "its records may belong to a deleted topic of the same name");
        return;
    }
    enum incoming_step room = incoming_before_fetch(replica);
    if (room == INCOMING_WAIT) {
        follower_fail(follower, incoming_problem(replica));
        return;
    }
    tail_update(follower);
    if (follower->checks_start) {
        enter(follower, FOLLOWER_FIND_START);
        return;
    }
    adopt_offsets(follower);
    if (replica_stored_end(replica) < log_end_assigned(replica->log)) {
        enter(follower, FOLLOWER_SYNCING);
        return;
    }
    if (follower->lag == 0 && !replica->caught_up) {
        replica->caught_up = true;
        log_supersede_unassigned(replica->log);
        assignments_update(replica);
    }
    int64_t wait_ms = is_in_sync(follower) ? 0 : throttle_wait_ms(replica, THROTTLE_FOLLOWER);
    if (room == INCOMING_REMOVE) wait_ms = 0;
    if (replica->fetch_paused) wait_ms = THROTTLE_CHECK_MS;
    if (wait_ms > 0)
        wait_ms = MIN(wait_ms, catch_up_fetch_by_ms(&replica->catch_up, recopy_limits(replica)) -
                                   io_now_ms(replica->node->io));
    if (wait_ms > 0)
        delay(follower, MIN(wait_ms, THROTTLE_CHECK_MS));
    else
        enter(follower, FOLLOWER_READY);
}

bool follower_may_fetch_ahead(const struct follower *follower)
{
    const struct replica *replica = follower->wait.replica;
    if (!log_is_ready(replica->log) || !replica->caught_up || replica->fetch_paused ||
        replacement_pauses_fetching(replica) || follower->verified_end != FOLLOWER_VERIFIED)
        return false;
    int64_t stored = replica_stored_end(replica);
    int64_t end = log_end_assigned(replica->log);
    return stored >= follower->fetch_offset && log_end_written(replica->log) == end &&
           end - stored <= UINT32_MAX;
}

static void rebuild_continue(struct follower *follower);

static void replica_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    struct follower *follower = container_of(wait, struct follower, wait);
    if (wait->replica == NULL || partition_role(replica->state) != PARTITION_FOLLOWER ||
        partition_leader_epoch(replica->state) != follower->leader_epoch)
        follower_stop(follower, replica);
    else if (follower->state < FOLLOWER_READY || (events & LOG_EVENT_FAILED) ||
             (follower->state == FOLLOWER_READY &&
              ((events & (LOG_EVENT_START | LOG_EVENT_READY)) || replica->fetch_paused ||
               replacement_pauses_fetching(replica))))
        follower_resume(follower);
    else if (follower->state == FOLLOWER_REBUILDING)
        rebuild_continue(follower);
}

bool follower_start(struct fetcher *fetcher, struct replica *replica)
{
    struct follower *follower = mem_get(replica->node->mem, sizeof(*follower));
    if (follower == NULL) return false;
    follower->fetcher = fetcher;
    follower->leader_epoch = partition_leader_epoch(replica->state);
    follower->lag = -1;
    follower->wait.wake = replica_changed;
    list_init(&follower->wait.link);
    list_init(&follower->changed);
    list_init(&follower->queue);
    list_append(&fetcher->members, &follower->member);
    fetcher->member_count++;
    replica_wait_on(replica, &follower->wait);
    replica->follower = follower;
    replica->acked_end = 0;
    replica->lacks_room = false;
    follower_resume(follower);
    return true;
}

static void leave_fetcher(struct follower *follower)
{
    if (follower->in_session) follower->fetcher->session_stale = true;
    follower->in_session = false;
    enter(follower, FOLLOWER_LOADING);
    list_remove(&follower->member);
    follower->fetcher->member_count--;
}

void follower_stop(struct follower *follower, struct replica *replica)
{
    if (follower->truncation != NULL) follower->truncation->follower = NULL;
    leave_fetcher(follower);
    replica_wait_end(&follower->wait);
    replica->follower = mem_put(replica->node->mem, follower, sizeof(*follower));
}

void follower_move(struct follower *follower, struct fetcher *to)
{
    enum follower_state state = follower->state;
    assert(to != follower->fetcher && to->leader == follower->fetcher->leader);
    to->copying |= follower->fetcher->copying;
    leave_fetcher(follower);
    follower->fetcher = to;
    list_append(&to->members, &follower->member);
    to->member_count++;
    enter(follower, state);
}

/* ---- truncation ------------------------------------------------------------------------------ */

static void truncation_free(struct truncation *truncation)
{
    if (truncation->snapshot.buf != NULL) buf_release(truncation->snapshot.buf);
    if (truncation->epochs.buf != NULL) buf_release(truncation->epochs.buf);
    mem_put(truncation->mem, truncation, sizeof(*truncation));
}

static void rebuild_fail(struct follower *follower, const char *problem)
{
    tier_totals(follower->fetcher->node)->rebuild_errors++;
    follower_fail(follower, problem);
}

/* After a success, the log's next event resumes the follower. */
static void truncated(struct log_task *task)
{
    struct truncation *truncation = container_of(task, struct truncation, task);
    struct follower *follower = truncation->follower;
    if (follower != NULL) follower->truncation = NULL;
    if (follower != NULL && task->result == LOG_OK && truncation->restarts) {
        follower->wait.replica->catch_up.empty = true;
        follower->verified_end = FOLLOWER_VERIFIED;
    }
    if (follower != NULL && task->result == LOG_E_INVALID)
        rebuild_fail(follower,
                     "the remote segment's producer snapshot or leader epochs are invalid");
    else if (follower != NULL && task->result != LOG_OK)
        follower_fail(follower, log_problem(task->result));
    truncation_free(truncation);
}

/* The caller then passes `truncation->task` to the log. */
static void truncation_begin(struct follower *follower, struct truncation *truncation)
{
    assert(follower->truncation == NULL && !replica_leads(follower->wait.replica));
    truncation->task.done = truncated;
    truncation->follower = follower;
    follower->truncation = truncation;
    follower->min_offset = follower->high_watermark = follower->log_start = 0;
    follower->fetcher->session_stale = true; /* Or the leader would not send its offsets again. */
    follower->fetcher->all->truncations++;
    enter(follower, FOLLOWER_LOADING);
}

/* How many offsets below `offset` another replica may still have. Later Fetch responses correct a
 * count that is too high. */
static int64_t missing_below(const struct follower *follower, int64_t offset)
{
    const struct log *log = follower->wait.replica->log;
    int64_t start = log_may_lack_head(log) ? log_known_start(log) : offset;
    if (follower->state == FOLLOWER_FIND_START && follower->leader_known_start >= 0)
        start = follower->leader_known_start;
    return MAX(offset - start, 0);
}

/* `change` is log_truncate or log_restart. `hole`: the leader lacks `offset` because it is missing
 * segments, which does not show that the record was never committed. */
static void change_log(struct follower *follower,
                       void (*change)(struct log *log, int64_t offset, struct log_task *task),
                       int64_t offset,
                       bool hole)
{
    struct replica *replica = follower->wait.replica;
    struct node *node = replica->node;
    struct truncation *truncation = mem_get(node->mem, sizeof(*truncation));
    if (truncation == NULL) {
        follower_fail(follower, log_problem(LOG_E_MEMORY));
        return;
    }
    bool loses = change == log_truncate && offset < log_high_watermark(replica->log);
    bool may_lose = change == log_truncate && unclean_election_follows(replica, offset);
    struct view topic = log_topic(replica->log);
    say(node->say, loses || may_lose || hole ? SAY_WARN : SAY_INFO, SAY_IN_BROKER,
        "partition %.*s-%d: %s offset %lld to match broker %d; the log ended at %lld%s",
        (int)topic.size, (const char *)topic.data, replica->partition,
        change == log_truncate ? "truncating to" : "restarting at", (long long)offset,
        follower->fetcher->leader, (long long)log_end_assigned(replica->log),
        loses      ? ", and committed records are lost, as after an unclean leader election"
        : may_lose ? ", and an unclean leader election may have lost committed records"
        : hole     ? ", and the leader is missing segments there"
                   : "");
    *truncation = (struct truncation){.mem = node->mem, .restarts = change == log_restart};
    if (truncation->restarts) truncation->task.missing_count = missing_below(follower, offset);
    truncation->task.maybe_committed = may_lose || hole;
    truncation_begin(follower, truncation);
    change(replica->log, offset, &truncation->task);
}

static void truncate_to(struct follower *follower, int64_t offset, bool hole)
{
    struct replica *replica = follower->wait.replica;
    if (offset < log_high_watermark(replica->log) && log_config_of(replica->log)->cleanup_compact &&
        !replica_is_candidate(replica))
        recopy(follower, CAUSE_DIVERGED,
               "an unclean leader election has removed committed records, and compaction "
               "may have removed the older values of their keys");
    else
        change_log(follower, log_truncate, offset, hole);
}

/* The logs agree at most up to where the leader's epoch ends in either of them. The next fetch
 * checks the epoch before that (KIP-279). */
static void diverged(struct follower *follower,
                     const struct fetch_response_epoch_end_offset *leader)
{
    const struct log *log = follower->wait.replica->log;
    int64_t own_end = log_epoch_end(log, leader->epoch).end;
    int64_t offset = own_end < 0 ? leader->end_offset : MIN(own_end, leader->end_offset);
    /* Rebuilding again at once could pick the same abandoned segment, in a tight loop. */
    if (follower->rebuild.attempts > 1 && follower->rebuild.waited != follower->rebuild.attempts) {
        follower->rebuild.waited = follower->rebuild.attempts;
        follower_fail(follower, "the newest remote segment diverges from the leader's log");
    } else if (offset >= 0 && offset < log_end_assigned(log)) {
        truncate_to(follower, offset, false);
    } else {
        follower_fail(follower, "the leader sent an invalid diverging epoch");
    }
}

/* ---- rebuilding from tiered storage ---------------------------------------------------------- */

/* The records that this replica needs next are only in remote storage. It skips them: its log
 * restarts at the end of a remote segment, with that segment's producer state and leader epochs.
 *
 * That is the segment before the leader's local log start offset, or else the last one copied.
 * The first is not found if an epoch starts at that offset, and may be damaged or end in a branch
 * that an unclean election has abandoned. Attempts then alternate between the two. An outage of the
 * store or the leader is no such reason: the second skips records that the leader still has, whose
 * copies no replica would check again after a reassignment. If the second is configured, the leader
 * is first given time to verify that copy. */
static void rebuild_begin(struct follower *follower, int64_t log_start)
{
    struct replica *replica = follower->wait.replica;
    if (replica->node->tier == NULL || !log_is_tiered(replica->log)) {
        follower_fail(follower, "the records are in tiered storage, which is off on this broker");
        return;
    }
    bool configured =
        log_size_bytes(replica->log) == 0 &&
        view_is(broker_setting(replica->node, VIEW("follower.fetch.last.tiered.offset.enable")),
                "true");
    bool patient = follower->rebuild.attempts < LAST_TIERED_ATTEMPTS ||
                   io_now_ms(replica->node->io) - follower->failing_since_ms < LAST_TIERED_WAIT_MS;
    if (follower->rebuild.attempts++ == 0 || (configured && patient))
        follower->rebuild.last_tiered = configured;
    else
        follower->rebuild.last_tiered ^= !follower->rebuild.inconclusive;
    follower->rebuild.inconclusive =
        !follower->rebuild.last_tiered; /* Until the leader responds. */
    follower->rebuild.log_start = MAX(log_start, 0);
    tier_totals(replica->node)->rebuild_requests++;
    enter(follower, FOLLOWER_FIND_REMOTE);
}

static void rebuild_restart(struct follower *follower, struct truncation *truncation, int64_t end)
{
    struct replica *replica = follower->wait.replica;
    struct view topic = log_topic(replica->log);
    truncation->remote =
        (struct log_remote_state){MIN(follower->rebuild.log_start, end), end,
                                  truncation->snapshot.bytes, truncation->epochs.bytes};
    say(replica->node->say, SAY_INFO, SAY_IN_BROKER,
        "partition %.*s-%d: restarting at offset %lld from tiered storage to match broker %d; the "
        "log ended at %lld",
        (int)topic.size, (const char *)topic.data, replica->partition, (long long)end,
        follower->fetcher->leader, (long long)log_end_assigned(replica->log));
    truncation_begin(follower, truncation);
    log_restart_from_remote(replica->log, &truncation->remote, &truncation->task);
}

static void rebuild_download(struct follower *follower, const struct remote_segment *segment)
{
    struct replica *replica = follower->wait.replica;
    struct truncation *truncation = mem_get(replica->node->mem, sizeof(*truncation));
    if (truncation == NULL) {
        rebuild_fail(follower, log_problem(LOG_E_MEMORY));
        return;
    }
    *truncation = (struct truncation){.mem = replica->node->mem, .restarts = true};
    int result = tier_read_index(replica, segment, TIER_INDEX_PRODUCERS, &truncation->snapshot);
    if (result == LOG_OK)
        result = tier_read_index(replica, segment, TIER_INDEX_EPOCHS, &truncation->epochs);
    if (result == LOG_OK) {
        rebuild_restart(follower, truncation, segment->offset_end);
        return;
    }
    truncation_free(truncation);
    follower->rebuild.inconclusive = !remote_copy_is_unusable(result);
    if (result != LOG_LATER)
        rebuild_fail(follower, "the producer state cannot be read from tiered storage");
}

/* The local records are set aside unless the store has them. A candidate's log cannot be. */
static void rebuild_from(struct follower *follower, const struct remote_segment *segment)
{
    struct replica *replica = follower->wait.replica;
    bool candidate = replica_is_candidate(replica);
    int copied = remote_copies_check(&follower->rebuild.copies, replica,
                                     follower->rebuild.log_start, segment);
    follower->rebuild.inconclusive = copied != LOG_OK && !remote_copy_is_unusable(copied);
    if (copied == LOG_LATER) return;
    if (copied == LOG_NOT_FOUND && !candidate)
        recopy(follower, CAUSE_DIVERGED, "remote storage lacks some of this replica's offsets");
    else if (copied != LOG_OK)
        rebuild_fail(follower, "remote segments cannot be read; see `dohle tier check`");
    else if (segment->offset_end >= log_end_assigned(replica->log) || candidate)
        rebuild_download(follower, segment);
    else
        recopy(follower, unclean_election_cause(follower->wait.replica),
               "the leader has moved records that this replica has yet to "
               "verify to tiered storage");
}

static void rebuild_continue(struct follower *follower)
{
    struct replica *replica = follower->wait.replica;
    struct tier_found found;
    if (!log_is_ready(replica->log) || !log_is_tiered(replica->log)) {
        follower_resume(follower);
        return;
    }
    int32_t epoch = follower->rebuild.epoch;
    int64_t offset = follower->rebuild.offset;
    enum tier_lookup lookup = follower->rebuild.last_tiered
                                  ? tier_find_last_tiered(replica, epoch, offset, &found)
                                  : tier_find_epoch(replica, epoch, offset, &found);
    follower->rebuild.inconclusive = lookup == TIER_LOADING;
    if (lookup == TIER_LOADING) return;
    if (lookup == TIER_NOT_FOUND)
        follower_fail(follower, "__remote_log_metadata has no segment for the leader's offset yet");
    else
        rebuild_from(follower, found.segment);
}

/* If a segment has the epoch of the local log start offset one offset earlier, so has the leader:
 * both got these records from that epoch's leader. */
static void rebuild_listed(struct follower *follower, int64_t offset, int32_t epoch)
{
    follower->rebuild.offset = follower->rebuild.last_tiered || offset < 0 ? offset : offset - 1;
    follower->rebuild.epoch = epoch;
    follower->rebuild.inconclusive = false;
    if (follower->rebuild.offset < follower->fetch_offset || epoch < 0) {
        follower_fail(follower, kafka_error_name(KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE));
        return;
    }
    follower->retry_ms = io_now_ms(follower->fetcher->node->io) + REBUILD_WAIT_MS;
    enter(follower, FOLLOWER_REBUILDING);
    rebuild_continue(follower);
}

/* ---- listed offsets -------------------------------------------------------------------------- */

/* This precedes the first fetch, which could put the replica into the ISR. */
static void check_start(struct follower *follower, int64_t leader_start)
{
    struct log *log = follower->wait.replica->log;
    follower->checks_start = false;
    if (log_may_lack_head(log) && leader_start >= 0 && leader_start < log_start(log)) {
        /* Whoever removed these segments may have removed others from the leader. */
        recopy(follower, log_lacks_head(log) ? CAUSE_INCOMPLETE : CAUSE_OUTDATED,
               "the oldest segments of this replica are missing");
        return;
    }
    follower_resume(follower);
}

/* Whether the leader may have lost records below `start` that this log shares; see verify.h. */
static bool precedes_leader(const struct follower *follower, int64_t start, int32_t epoch)
{
    const struct log *log = follower->wait.replica->log;
    return follower->leader_known_start >= 0 && start < log_end_assigned(log) && epoch >= 0 &&
           epoch == log_epoch_at(log, start);
}

void follower_listed(struct follower *follower, int64_t offset, int32_t epoch)
{
    int64_t end = log_end_assigned(follower->wait.replica->log);
    assert(follower->state >= FOLLOWER_FIND_START && follower->state <= FOLLOWER_FIND_REMOTE);
    if (follower->checks_start) {
        check_start(follower, offset);
    } else if (follower->state == FOLLOWER_FIND_REMOTE) {
        rebuild_listed(follower, offset, epoch);
    } else if (follower->state == FOLLOWER_FIND_END) {
        if (offset >= 0 && offset < end)
            truncate_to(follower, offset, false);
        else
            follower_fail(follower, kafka_error_name(KAFKA_OFFSET_OUT_OF_RANGE));
    } else if (offset <= MIN(end, follower->verified_end)) {
        enter(follower, FOLLOWER_FIND_END);
    } else if (precedes_leader(follower, offset, epoch)) {
        follower->verified_end = offset;
        follower_resume(follower);
    } else if (follower->leader_known_start >= 0 &&
               log_size_bytes(follower->wait.replica->log) > 0 &&
               !replica_is_candidate(follower->wait.replica)) {
        recopy(follower, CAUSE_DIVERGED, "the leader is missing its oldest segments");
    } else if (offset >= end || replica_is_candidate(follower->wait.replica)) {
        change_log(follower, log_restart, offset, false);
    } else if (epoch > log_epoch_at(follower->wait.replica->log, offset)) {
        recopy(follower, CAUSE_DIVERGED, "the leader lacks records that may be committed");
    } else {
        /* A fetch beyond those records could put this replica into the ISR while it has them. */
        recopy(follower, unclean_election_cause(follower->wait.replica),
               "the leader has deleted records that this replica has yet to verify");
    }
}

/* ---- fetched records ------------------------------------------------------------------------- */

/* A fetch session repeats no offsets, so each response's must be kept. */
static void note_offsets(struct follower *follower,
                         const struct fetch_response_partition_data *data)
{
    struct replica *replica = follower->wait.replica;
    int64_t end = log_end_assigned(replica->log);
    follower->problem = NULL;
    follower->rebuild.attempts = follower->rebuild.waited = 0;
    follower->rebuild.copies = (struct remote_copies){0};
    follower->high_watermark = data->high_watermark;
    follower->log_start = data->log_start_offset;
    if (follower->verified_end >= end) follower->lag = MAX(data->high_watermark, end) - end;
    if (follower->lag != 0) return;
    follower->copied |= replica->catch_up.continuous;
    replica->catch_up.continuous = false;
}

/* A response may end early, at a size limit or at damage, and this log may then have the only
 * intact copy of what follows. So only an empty one shows where the leader's log ends. Above its
 * high watermark, a session would not send that. */
static void verify(struct follower *follower, const struct fetch_response_partition_data *data)
{
    struct replica *replica = follower->wait.replica;
    struct verify_result result = verify_tail(replica->log, follower->verified_end, data->records);
    throttle_record(replica, THROTTLE_FOLLOWER, data->records.size, is_in_sync(follower));
    follower->fetcher->all->fetched_bytes += data->records.size;
    follower->verified_end = result.end;
    if (result.corrupt) {
        follower_fail(follower, "the leader sent a corrupt batch; see `dohle repair`");
        return;
    }
    note_offsets(follower, data);
    bool has_more = result.end < log_end_assigned(replica->log);
    bool is_uncommitted = has_more && result.end >= data->high_watermark;
    bool must_ask = is_uncommitted && !result.differs &&
                    (data->records.size > 0 || fetch_unsent_present(data->tags));
    follower->fetcher->session_stale |= must_ask;
    if ((has_more && result.differs) || (is_uncommitted && !must_ask))
        truncate_to(follower, result.end,
                    result.skips && !log_config_of(replica->log)->cleanup_compact);
    else if (must_ask && data->records.size == 0)
        delay(follower, BACKOFF_MIN_MS);
    else
        follower_resume(follower);
}

/* If it has also reached the high watermark, this fetch may have added it to the ISR. */
static bool has_reached_leader_epoch(const struct follower *follower, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    return batch_next(&scan, &header, &batch) && header.leader_epoch == follower->leader_epoch;
}

/* A gap shows that the high watermark has passed this replica. A broker that was paused or cut off
 * learns that, and what delete.retention.ms was meanwhile, by the time it is unfenced. */
static bool has_stale_metadata(const struct replica *replica)
{
    const struct node *node = replica->node;
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    return self == NULL || self->fenced ||
           image_ids_have(image_list(replica_metadata(replica), IMAGE_ISR), self->id);
}

/* False: the records must not be appended to this log, and the follower has left READY. */
static bool has_all_deletions(struct follower *follower,
                              const struct fetch_response_partition_data *data)
{
    struct replica *replica = follower->wait.replica;
    int64_t now_ms = io_now_ms(replica->node->io);
    int64_t end = log_end_assigned(replica->log);
    replica->catch_up.empty |= end == 0;
    if (replica->catch_up.empty) replica_history_forget_retention(replica);
    struct catch_up_limits limits = recopy_limits(replica);
    catch_up_received(&replica->catch_up, limits, follower->fetcher->sent_ms, now_ms);
    follower->fetcher->copying |= replica->catch_up.continuous && data->high_watermark > end;
    /* A restarted leader's high watermark can be far below its compacted records. It removes
     * nothing above it, so a complete copy stays complete for as long as it keeps ahead. */
    follower->copied &= data->high_watermark <= end;
    if (follower->copied) return true;
    if (data->high_watermark <= end &&
        (replica_is_candidate(replica) || has_reached_leader_epoch(follower, data->records)))
        return true;
    if (replica->catch_up.continuous) return true;
    if (!verify_has_gap(follower->fetch_offset, data->records)) return true;
    if (has_stale_metadata(replica)) {
        follower_fail(follower, "it has missed compacted records, and awaits current metadata");
        return false;
    }
    if (catch_up_is_recent(&replica->catch_up, limits, now_ms)) return true;
    int64_t written_ms;
    int result = log_last_write(replica->log, limits.delete_retention_ms / 4, &written_ms);
    if (result == LOG_OK && written_ms >= 0 &&
        catch_up_age_is_safe(limits, io_wall_ms(replica->node->io) - written_ms))
        return true;
    if (result != LOG_OK)
        follower_fail(follower, log_problem(result));
    else if (replica_is_candidate(replica))
        follower_fail(follower,
                      "it is behind the leader, but its metadata has it in the ISR or ELR");
    else
        recopy(follower, CAUSE_OUTDATED,
               "tombstones and transaction markers may have expired while this replica "
               "was behind (delete.retention.ms)");
    return false;
}

/* False: the follower has left READY. */
static bool has_room(struct follower *follower, const struct fetch_response_partition_data *data)
{
    struct replica *replica = follower->wait.replica;
    enum incoming_step step = incoming_before_append(replica, data->records, data->high_watermark);
    if (step == INCOMING_REMOVE) recopy(follower, CAUSE_OUTDATED, incoming_problem(replica));
    if (step == INCOMING_WAIT) {
        follower->log_start = data->log_start_offset; /* Deleted records may free the room. */
        follower_fail(follower, incoming_problem(replica));
    }
    return step == INCOMING_PROCEED;
}

/* False: nothing was appended, and the follower has left READY. */
static bool append(struct follower *follower, struct view records, struct buf *buf)
{
    struct replica *replica = follower->wait.replica;
    records.size = verify_confirmed_bytes(records);
    struct log_append in = {
        .buf = buf,
        .at_bytes = (uint32_t)(records.data - buf->data),
        .size_bytes = records.size,
        .leader_epoch = follower->leader_epoch,
        .wall_ms = io_wall_ms(replica->node->io),
        .origin = LOG_FOLLOWER,
        .produce_version = INT16_MAX,
    };
    struct log_appended appended;
    if (!partition_replica(replica->state, replica->node->options.node_id)->in_isr &&
        !log_config_of(replica->log)->cleanup_compact &&
        verify_has_gap(follower->fetch_offset, records))
        replica->repair.fetched_gap = true;
    int result = log_append(replica->log, &in, &appended);
    if (result == LOG_OK || result == LOG_E_FULL) replica->lacks_room = result == LOG_E_FULL;
    throttle_record(replica, THROTTLE_FOLLOWER, records.size, is_in_sync(follower));
    follower->fetcher->all->fetched_bytes += records.size;
    list_remove(&follower->member);
    list_append(&follower->fetcher->members, &follower->member);
    replica->catch_up.empty &= result != LOG_OK || log_size_bytes(replica->log) == 0;
    if (result == LOG_OK && appended.offset_end > follower->fetch_offset) return true;
    int64_t base = result == LOG_E_ORDER ? (int64_t)load_be64(records.data) : -1;
    /* DeleteRecords can put the leader's log start offset inside a batch. */
    if (base >= 0 && base < follower->fetch_offset &&
        log_start(replica->log) == follower->fetch_offset) {
        change_log(follower, log_restart, base, false);
        follower->min_offset = follower->fetch_offset;
        return false;
    }
    follower_fail(follower, result == LOG_OK ? "the leader sent no complete batch of its epoch"
                                             : log_problem(result));
    return false;
}

bool follower_note_contact(struct follower *follower)
{
    struct replica *replica = follower->wait.replica;
    if (replica->catch_up.continuous && follower->in_session && follower->state == FOLLOWER_READY)
        catch_up_received(&replica->catch_up, recopy_limits(replica), follower->fetcher->sent_ms,
                          io_now_ms(replica->node->io));
    return replica->catch_up.continuous;
}

void follower_fetched(struct follower *follower,
                      const struct fetch_response_partition_data *data,
                      struct buf *buf)
{
    struct log *log = follower->wait.replica->log;
    assert(follower->state == FOLLOWER_READY || follower->state == FOLLOWER_SYNCING);
    assert(follower->fetch_offset >= MIN(log_end_assigned(log), follower->verified_end));
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        follower->leader_known_start = data->log_start_offset;
        enter(follower, FOLLOWER_FIND_START);
        return;
    }
    if (data->error_code == KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE) {
        rebuild_begin(follower, data->log_start_offset);
        return;
    }
    if (data->error_code != KAFKA_NONE) {
        follower_fail(follower, data->error_code == KAFKA_CORRUPT_MESSAGE
                                    ? "CORRUPT_MESSAGE; see `dohle repair`"
                                    : kafka_error_name(data->error_code));
        return;
    }
    bool must_verify = tail_check_assumption(follower, data);
    if (data->diverging_epoch.epoch >= 0) {
        diverged(follower, &data->diverging_epoch);
        return;
    }
    if (must_verify) {
        follower_resume(follower);
        return;
    }
    if (follower->verified_end != FOLLOWER_VERIFIED) {
        verify(follower, data);
        return;
    }
    if (!has_room(follower, data)) return;
    if (data->records.size > 0 &&
        !(has_all_deletions(follower, data) && append(follower, data->records, buf)))
        return;
    replica_damage_copied(follower->wait.replica, follower->fetch_offset, data);
    note_offsets(follower, data);
    if (data->records.size > 0 || !follower->wait.replica->caught_up)
        follower_resume(follower);
    else
        adopt_offsets(follower);
}
