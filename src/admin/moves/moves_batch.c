/* moves_batch.c - see moves_batch.h. */
#include "admin/moves/moves_batch.h"

#include <stdio.h>

#include "admin/moves/moves_survey.h"
#include "admin/moves/throttles.h"

#define POLL_MIN_MS 100
#define POLL_MAX_MS 1000

/* Bounds of --wait for the warning about a lack of progress. */
#define STALL_MIN_MS 3000
#define STALL_MAX_MS 30000

#define NAME_OF(p) (int)(p)->topic.size, (const char *)(p)->topic.data, (p)->index

static bool is_active(const struct move *move)
{
    return move->state == MOVE_STARTING || move->state == MOVE_RUNNING;
}

static void change_state(struct move *move, enum move_state state)
{
    assert(move->state <= state && move->state < MOVE_DONE);
    move->state = state;
}

/* ---- progress -------------------------------------------------------------------------------- */

struct moves_progress moves_batch_progress(const struct moves_batch *batch)
{
    struct moves_progress progress = batch->before;
    progress.stalled = batch->stalled;
    for (const struct move *move = batch->items; move < batch->items + batch->count; move++) {
        progress.done += move->state == MOVE_DONE;
        progress.running += is_active(move);
        if (move->state == MOVE_FAILED)
            progress.total_bytes -= move->partition->copy_bytes;
        else
            progress.copied_bytes +=
                move->state == MOVE_DONE ? move->partition->copy_bytes : move->copied_bytes;
    }
    return progress;
}

#define REASON_BYTES 500

static const char *stall_reason(const struct balance_move *move, char out[REASON_BYTES])
{
    const char *cause = "none arrive";
    if (move->growth_per_s > 0) cause = "producers write faster than it is copied";
    if (move->source_damaged) cause = "its leader has a damaged range";
    if (move->lagging < 0)
        (void)snprintf(out, REASON_BYTES, "the controller has not completed the move of %.*s-%d",
                       NAME_OF(move));
    else if (move->missing_bytes == 0)
        (void)snprintf(out, REASON_BYTES, "the replica of %.*s-%d on broker %d is not in sync",
                       NAME_OF(move), move->lagging);
    else
        (void)snprintf(out, REASON_BYTES, "%.*s-%d has %lld bytes left to copy, and %s",
                       NAME_OF(move), (long long)move->missing_bytes, cause);
    return out;
}

static void report_stall(const struct moves *moves,
                         enum talk_message kind,
                         const struct balance_move *move,
                         long long seconds)
{
    struct talk *talk = moves->talk;
    const char *reason = stall_reason(move, (char[REASON_BYTES]){0});
    bool may_be_throttled = move->missing_bytes > 0 && !move->source_damaged;
    if (may_be_throttled && moves->bytes_per_s > 0)
        talk_report(
            talk, kind,
            "the moves have shown no progress for %lld s: %s. Other throttled replicas may use up the throttle. %s `dohle %s` with a higher --throttle, or with --throttle 0",
            seconds, reason, kind == TALK_ERROR ? "Run" : "If this lasts, press Ctrl-C and run",
            moves->command);
    else
        talk_report(talk, kind, "the moves have shown no progress for %lld s: %s", seconds, reason);
    if (may_be_throttled && moves->bytes_per_s == 0)
        talk_report(
            talk, TALK_HINT,
            "with --throttle 0, the cluster's own throttles apply; `dohle cluster rebalance --status` shows them, and `dohle %s --throttle 50` overrides their rates",
            moves->command);
    talk_report(talk, TALK_HINT, "`dohle repair` shows damaged replicas and failing disks");
}

struct backlog {
    int64_t remaining;                /* Bytes and moves. */
    const struct balance_move *worst; /* NULL: none is running, or one waits for a broker. */
};

static struct backlog backlog_of(const struct moves_batch *batch, const struct balance_batch *live)
{
    struct backlog backlog = {0};
    bool blocked = false;
    for (int32_t i = 0; i < batch->count; i++) {
        const struct balance_move *move = &live->moves[i];
        if (!is_active(&batch->items[i])) continue;
        blocked |= move->blocker != BALANCE_NO_BROKER;
        backlog.remaining += move->missing_bytes + 1;
        if (backlog.worst == NULL || move->missing_bytes > backlog.worst->missing_bytes)
            backlog.worst = move;
    }
    if (blocked) backlog.worst = NULL;
    return backlog;
}

/* Warns once for each period without progress. */
static void watch_progress(struct moves_batch *batch, struct backlog backlog)
{
    int64_t now_ms = talk_now_ms(batch->moves->talk);
    int64_t limit_ms = MIN(MAX(batch->moves->patience_ms, STALL_MIN_MS), STALL_MAX_MS);
    bool stalled = backlog.worst != NULL && backlog.remaining >= batch->remaining;
    if (stalled && now_ms - batch->progress_ms < limit_ms) return;
    if (stalled && !batch->stalled)
        report_stall(batch->moves, TALK_WARNING, backlog.worst, limit_ms / 1000);
    batch->stalled = stalled;
    batch->remaining = backlog.remaining;
    batch->progress_ms = now_ms;
}

/* Compares the two ends of each period, because a copy that falls behind still gains in bursts.
 * False: an error was reported. */
static bool check_stall_timeout(struct moves_batch *batch, struct backlog backlog)
{
    int64_t now_ms = talk_now_ms(batch->moves->talk), timeout_ms = batch->moves->stall_timeout_ms;
    if (timeout_ms > 0 && backlog.worst != NULL && batch->period_remaining > 0) {
        if (now_ms - batch->period_ms < timeout_ms) return true;
        if (backlog.remaining >= batch->period_remaining) {
            report_stall(batch->moves, TALK_ERROR, backlog.worst, timeout_ms / 1000);
            return false;
        }
    }
    batch->period_ms = now_ms;
    batch->period_remaining = backlog.remaining;
    return true;
}

/* ---- one move -------------------------------------------------------------------------------- */

static const char *trouble_of(const struct talk *talk, int32_t broker)
{
    return talk_has_broker(talk, broker) ? "has a failed or full log directory" : "is down";
}

/* False: other cancellations would fail too. */
static bool cancel(struct moves_batch *batch, struct move *move)
{
    struct talk *talk = batch->moves->talk;
    enum reassignments_result result =
        reassignments_cancel(talk, move->partition->topic, move->partition->index);
    change_state(move, MOVE_FAILED);
    move->cancelled = true;
    if (result == REASSIGNMENTS_DONE) return true;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    batch->moves->left_running = true;
    return result == REASSIGNMENTS_REFUSED;
}

static void abandon(struct moves_batch *batch, struct move *move)
{
    if (is_active(move))
        (void)cancel(batch, move);
    else
        change_state(move, MOVE_FAILED);
}

static void give_up(struct moves_batch *batch, struct move *move, int32_t blocker)
{
    struct talk *talk = batch->moves->talk;
    if (blocker == BALANCE_NO_LEADER)
        talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: it has no leader",
                    NAME_OF(move->partition));
    else
        talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: broker %d %s",
                    NAME_OF(move->partition), blocker, trouble_of(talk, blocker));
    batch->impatient = true;
    abandon(batch, move);
}

static void watch_brokers(struct moves_batch *batch, struct move *move, int32_t blocker)
{
    struct talk *talk = batch->moves->talk;
    long long seconds = batch->moves->patience_ms / 1000;
    if (blocker == BALANCE_NO_BROKER) {
        move->blocked_ms = 0;
    } else if (move->blocked_ms == 0) {
        move->blocked_ms = talk_now_ms(batch->moves->talk);
        if (blocker != BALANCE_NO_LEADER)
            talk_report(talk, TALK_WARNING,
                        "broker %d %s; the move of %.*s-%d waits up to %lld s for it", blocker,
                        trouble_of(talk, blocker), NAME_OF(move->partition), seconds);
        else if (!batch->may_start_empty)
            talk_report(talk, TALK_WARNING,
                        "%.*s-%d has no leader; its move waits up to %lld s for one",
                        NAME_OF(move->partition), seconds);
    } else if (talk_now_ms(batch->moves->talk) - move->blocked_ms >= batch->moves->patience_ms) {
        give_up(batch, move, blocker);
    }
}

static void refuse_as_damaged(struct moves_batch *batch, struct move *move, const char *reason)
{
    talk_report(
        batch->moves->talk, TALK_ERROR,
        "%.*s-%d was not moved: %s; follow the advice of `dohle repair %.*s %d`, and run `dohle %s` again",
        NAME_OF(move->partition), reason, NAME_OF(move->partition), batch->moves->command);
    abandon(batch, move);
}

/* The range may be healed, or the copy may be past it already. */
static void watch_damage(struct moves_batch *batch,
                         struct move *move,
                         const struct balance_move *now)
{
    int64_t bytes = 0;
    for (int32_t i = 0; i < now->copy_count; i++)
        bytes += now->copies[i].bytes;
    if (!now->source_damaged) {
        move->damaged_ms = 0;
    } else if (move->damaged_ms == 0 || bytes != move->damaged_bytes) {
        move->damaged_ms = talk_now_ms(batch->moves->talk);
        move->damaged_bytes = bytes;
    } else if (talk_now_ms(batch->moves->talk) - move->damaged_ms >=
               MAX(batch->moves->patience_ms, STALL_MIN_MS)) {
        refuse_as_damaged(batch, move, "the copy has stopped, and its leader has a damaged range");
    }
}

/* False: the controller refuses all. */
static bool start(struct moves_batch *batch, struct move *move)
{
    struct talk *talk = batch->moves->talk;
    const struct balance_partition *p = move->partition;
    enum reassignments_result result = reassignments_start(talk, p);
    static const enum move_state states[] = {[REASSIGNMENTS_DONE] = MOVE_RUNNING,
                                             [REASSIGNMENTS_UNKNOWN] = MOVE_STARTING,
                                             [REASSIGNMENTS_REFUSED] = MOVE_FAILED,
                                             [REASSIGNMENTS_DENIED] = MOVE_FAILED};
    change_state(move, states[result]);
    if (move->state == MOVE_FAILED) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    return result != REASSIGNMENTS_DENIED;
}

/* The controller completes a reassignment only with a change after an unclean election. */
static void complete_after_loss(const struct moves_batch *batch,
                                const struct balance_partition *p,
                                const struct balance_move *now)
{
    if (now->leader < 0) {
        if (batch->may_start_empty)
            reassignments_elect(batch->moves->talk, p->topic, p->index, true);
    } else if (now->lagging < 0 && !balance_contains(p->current, p->current_count, now->leader)) {
        (void)reassignments_start(batch->moves->talk, p);
    }
}

static void proceed(struct moves_batch *batch, struct move *move, const struct balance_move *now)
{
    if (move->state == MOVE_PLANNED) {
        if (batch->impatient && now->blocker != BALANCE_NO_BROKER)
            give_up(batch, move, now->blocker);
        return;
    }
    change_state(move, MOVE_RUNNING);
    move->unlisted_ms = 0;
    move->copied_bytes = MAX(move->partition->copy_bytes - now->missing_bytes, 0);
    complete_after_loss(batch, move->partition, now);
    watch_brokers(batch, move, now->blocker);
    if (is_active(move)) watch_damage(batch, move, now);
}

/* False: somebody else has ended it. The broker's metadata may lag behind the list. */
static bool await_metadata(struct talk *talk, struct move *move)
{
    if (move->unlisted_ms == 0) move->unlisted_ms = talk_now_ms(talk);
    if (talk_now_ms(talk) - move->unlisted_ms < talk->timeout_ms) return true;
    talk_report(
        talk, TALK_ERROR,
        "%.*s-%d does not have the planned replicas; its reassignment may have been cancelled",
        NAME_OF(move->partition));
    return false;
}

/* False: the command must stop. */
static bool apply_verdict(struct moves_batch *batch,
                          struct move *move,
                          const struct balance_move *now)
{
    struct talk *talk = batch->moves->talk;
    const char *command = batch->moves->command;
    switch (now->verdict) {
    case BALANCE_PROCEED: proceed(batch, move, now); break;
    case BALANCE_UNLISTED: return move->state == MOVE_STARTING || await_metadata(talk, move);
    case BALANCE_COMPLETE:
        if (is_active(move) && now->replicas.count > 0 && now->leader != now->to.items[0])
            reassignments_elect(talk, now->topic, now->index, false);
        change_state(move, MOVE_DONE);
        break;
    case BALANCE_CHANGED:
        talk_report(talk, TALK_ERROR,
                    "%.*s-%d was not moved: its replicas have changed since the plan",
                    NAME_OF(now));
        change_state(move, MOVE_FAILED);
        break;
    case BALANCE_TAKEN:
        talk_report(
            talk, TALK_ERROR,
            "%.*s-%d was not moved: another client is reassigning it; when that has ended, run `dohle %s` again",
            NAME_OF(now), command);
        change_state(move, MOVE_FAILED);
        break;
    case BALANCE_DAMAGED:
        refuse_as_damaged(batch, move, "only damaged replicas would remain");
        break;
    case BALANCE_DISK_FULL:
        talk_report(
            talk, TALK_ERROR,
            "%.*s-%d was not moved: %s of broker %d %s %lld bytes free for it; free some space, and run `dohle %s` again",
            NAME_OF(now), is_active(move) ? "the chosen disk" : "no disk", now->full_broker,
            is_active(move) ? "no longer has" : "has", (long long)now->bytes, command);
        abandon(batch, move);
        break;
    case BALANCE_OVER_LIMIT:
        talk_report(
            talk, TALK_ERROR,
            "%.*s-%d was not moved: the disk limit of broker %d has no room for its %lld bytes; delete records or raise dohle.disk.max.bytes, and run `dohle %s` again",
            NAME_OF(now), now->full_broker, (long long)now->bytes, command);
        abandon(batch, move);
        break;
    }
    return true;
}

/* A broker chooses a log directory by its number of replicas, whatever its free space. */
static bool prefer_disks(struct talk *talk,
                         const struct balance_batch *live,
                         const struct balance_move *move)
{
    for (int32_t i = 0; i < move->copy_count; i++) {
        const struct balance_copy *copy = &move->copies[i];
        if (copy->disk == BALANCE_DISK_ANY) continue;
        struct view path = balance_batch_host(live, copy->broker)->disks[copy->disk].path;
        if (reassignments_prefer_directory(talk, copy->broker, move->topic, move->index, path))
            continue;
        talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: %s", NAME_OF(move), talk->problem);
        return false;
    }
    return true;
}

/* ---- the batch ------------------------------------------------------------------------------- */

enum poll_result { POLL_ANSWERED, POLL_UNANSWERED, POLL_STOP };

static enum poll_result start_all(struct moves_batch *batch, const struct balance_batch *live)
{
    for (int32_t i = 0; i < batch->count; i++) {
        struct move *move = &batch->items[i];
        if (*batch->moves->interrupted) return POLL_STOP;
        if (move->state == MOVE_PLANNED && !prefer_disks(batch->moves->talk, live, &live->moves[i]))
            change_state(move, MOVE_FAILED);
        if (move->state > MOVE_STARTING) continue;
        if (!start(batch, move)) return POLL_STOP;
        if (move->state == MOVE_STARTING) return POLL_UNANSWERED;
    }
    return POLL_ANSWERED;
}

static enum poll_result poll_once(struct moves_batch *batch)
{
    struct moves *moves = batch->moves;
    struct balance_batch live;
    const reassignments *list = talk_renew(moves->talk) ? reassignments_list(moves->talk) : NULL;
    if (list == NULL) return POLL_UNANSWERED;
    if (!moves_survey(moves->talk, list, batch->items, batch->count, &live)) return POLL_STOP;
    if (!moves_keep_lock(moves)) return POLL_STOP;
    balance_batch_check(&live);
    for (int32_t i = 0; i < batch->count; i++)
        if (batch->items[i].state < MOVE_DONE &&
            !apply_verdict(batch, &batch->items[i], &live.moves[i]))
            return POLL_STOP;
    for (int32_t i = 0; i < live.host_count; i++)
        throttles_allow_traffic(moves->talk, &moves->saved, &live.hosts[i], moves->bytes_per_s);
    enum poll_result result = start_all(batch, &live);
    if (result != POLL_ANSWERED) return result;
    struct backlog backlog = backlog_of(batch, &live);
    watch_progress(batch, backlog);
    return check_stall_timeout(batch, backlog) ? POLL_ANSWERED : POLL_STOP;
}

static bool shows_cancelled_move(const struct moves_batch *batch)
{
    for (const struct move *move = batch->items; move < batch->items + batch->count; move++) {
        const struct balance_partition *p = move->partition;
        const partition_metadata *now = talk_find_partition(batch->moves->talk, p->topic, p->index);
        if (move->cancelled && now != NULL && now->replica_nodes.count > p->current_count)
            return true;
    }
    return false;
}

/* The next plan would take a replica that was being added for one that has to stay. */
static void await_cancellations(const struct moves_batch *batch)
{
    struct talk *talk = batch->moves->talk;
    int64_t deadline_ms = talk_now_ms(batch->moves->talk) + talk->timeout_ms;
    while (!batch->moves->left_running && shows_cancelled_move(batch) &&
           talk_now_ms(batch->moves->talk) < deadline_ms && talk_renew(talk))
        talk_pause(batch->moves->talk, POLL_MIN_MS);
}

bool moves_batch_run(struct moves_batch *batch)
{
    struct moves *moves = batch->moves;
    int64_t began_ms = talk_now_ms(batch->moves->talk), answered_ms = began_ms;
    batch->remaining = INT64_MAX;
    while (!*moves->interrupted) {
        enum poll_result result = poll_once(batch);
        int64_t now_ms = talk_now_ms(batch->moves->talk);
        if (result == POLL_STOP) return false;
        if (result == POLL_ANSWERED) {
            struct moves_progress progress = moves_batch_progress(batch);
            moves->show(moves, &progress);
            if (progress.running == 0) {
                await_cancellations(batch);
                return true;
            }
            answered_ms = now_ms;
        } else if (now_ms - answered_ms >= MAX(moves->patience_ms, moves->talk->timeout_ms)) {
            talk_report(moves->talk, TALK_ERROR, "%s", moves->talk->problem);
            return false;
        }
        int64_t pause_ms = result == POLL_ANSWERED ? (now_ms - began_ms) / 10 : POLL_MAX_MS;
        talk_pause(batch->moves->talk, MIN(MAX(pause_ms, POLL_MIN_MS), POLL_MAX_MS));
    }
    return false;
}

void moves_batch_cancel(struct moves_batch *batch)
{
    /* Without a broker, the first cancellation fails. */
    if (talk_renew(batch->moves->talk)) (void)moves_keep_lock(batch->moves);
    if (batch->moves->lock.state == MOVES_LOCK_REPLACED) return;
    for (struct move *move = batch->items; move < batch->items + batch->count; move++)
        if (is_active(move) && !cancel(batch, move)) return;
}
