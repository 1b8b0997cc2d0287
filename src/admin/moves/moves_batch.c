/* moves_batch.c - see moves_batch.h. */
#include "admin/moves/moves_batch.h"

#include <stdio.h>
#include <unistd.h>

#include "admin/moves/moves_survey.h"
#include "admin/moves/throttles.h"
#include "sys/clock.h"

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

static void report_stall(const struct moves *moves,
                         const struct balance_move *move,
                         long long seconds)
{
    struct talk *talk = moves->talk;
    char reason[500];
    if (move->missing_bytes == 0)
        (void)snprintf(reason, sizeof(reason), "the replica of %.*s-%d on broker %d is not in sync",
                       NAME_OF(move), move->lagging);
    else
        (void)snprintf(reason, sizeof(reason), "%.*s-%d has %lld bytes left to copy, and %s",
                       NAME_OF(move), (long long)move->missing_bytes,
                       move->growth_per_s > 0 ? "producers write faster than it is copied"
                                              : "none arrive");
    if (moves->bytes_per_s > 0 && move->missing_bytes > 0)
        talk_report(
            talk, TALK_WARNING,
            "the moves have shown no progress for %lld s: %s. Other throttled replicas may use up the throttle. If this lasts, press Ctrl-C and run `dohle %s` with a higher --throttle, or with --throttle 0",
            seconds, reason, moves->command);
    else
        talk_report(talk, TALK_WARNING, "the moves have shown no progress for %lld s: %s", seconds,
                    reason);
    talk_report(talk, TALK_HINT, "`dohle repair` shows damaged replicas and failing disks");
}

/* Warns once for each period without progress, unless a move waits for a broker. */
static void watch_progress(struct moves_batch *batch, const struct balance_batch *live)
{
    const struct balance_move *worst = NULL;
    int64_t now_ms = clock_now_ms(), remaining = 0;
    int64_t limit_ms = MIN(MAX(batch->moves->patience_ms, STALL_MIN_MS), STALL_MAX_MS);
    bool blocked = false;
    for (int32_t i = 0; i < batch->count; i++) {
        const struct balance_move *move = &live->moves[i];
        if (!is_active(&batch->items[i])) continue;
        blocked |= move->blocker != BALANCE_NO_BROKER;
        remaining += move->missing_bytes + 1;
        if (move->lagging >= 0 && (worst == NULL || move->missing_bytes > worst->missing_bytes))
            worst = move;
    }
    bool stalled = !blocked && worst != NULL && remaining >= batch->remaining;
    if (stalled && now_ms - batch->progress_ms < limit_ms) return;
    if (stalled && !batch->stalled) report_stall(batch->moves, worst, limit_ms / 1000);
    batch->stalled = stalled;
    batch->remaining = remaining;
    batch->progress_ms = now_ms;
}

/* ---- one move -------------------------------------------------------------------------------- */

static const char *trouble_of(const struct talk *talk, int32_t broker)
{
    return talk_has_broker(talk, broker) ? "has a failed or full log directory" : "is down";
}

static void cancel(struct moves_batch *batch, struct move *move)
{
    struct talk *talk = batch->moves->talk;
    enum reassignments_result result =
        reassignments_alter(talk, move->partition->topic, move->partition->index, NULL, -1);
    change_state(move, MOVE_FAILED);
    move->cancelled = true;
    if (result == REASSIGNMENTS_DONE) return;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    batch->moves->left_running = true;
}

static void abandon(struct moves_batch *batch, struct move *move)
{
    if (is_active(move))
        cancel(batch, move);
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
        move->blocked_ms = clock_now_ms();
        if (blocker != BALANCE_NO_LEADER)
            talk_report(talk, TALK_WARNING,
                        "broker %d %s; the move of %.*s-%d waits up to %lld s for it", blocker,
                        trouble_of(talk, blocker), NAME_OF(move->partition), seconds);
        else if (!batch->may_start_empty)
            talk_report(talk, TALK_WARNING,
                        "%.*s-%d has no leader; its move waits up to %lld s for one",
                        NAME_OF(move->partition), seconds);
    } else if (clock_now_ms() - move->blocked_ms >= batch->moves->patience_ms) {
        give_up(batch, move, blocker);
    }
}

/* False: the controller refuses all. */
static bool start(struct moves_batch *batch, struct move *move)
{
    struct talk *talk = batch->moves->talk;
    const struct balance_partition *p = move->partition;
    enum reassignments_result result =
        reassignments_alter(talk, p->topic, p->index, p->target, p->target_count);
    static const enum move_state states[] = {[REASSIGNMENTS_DONE] = MOVE_RUNNING,
                                             [REASSIGNMENTS_UNKNOWN] = MOVE_STARTING,
                                             [REASSIGNMENTS_REFUSED] = MOVE_FAILED,
                                             [REASSIGNMENTS_DENIED] = MOVE_FAILED};
    change_state(move, states[result]);
    if (move->state == MOVE_FAILED) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    return result != REASSIGNMENTS_DENIED;
}

/* The controller completes a reassignment only with a change after the election. */
static void start_empty(struct talk *talk, const struct balance_partition *p, int32_t leader)
{
    if (leader < 0)
        reassignments_elect(talk, p->topic, p->index, true);
    else
        (void)!reassignments_alter(talk, p->topic, p->index, p->target, p->target_count);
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
    if (batch->may_start_empty) start_empty(batch->moves->talk, move->partition, now->leader);
    watch_brokers(batch, move, now->blocker);
}

/* False: somebody else has ended it. The broker's metadata may lag behind the list. */
static bool await_metadata(struct talk *talk, struct move *move)
{
    if (move->unlisted_ms == 0) move->unlisted_ms = clock_now_ms();
    if (clock_now_ms() - move->unlisted_ms < talk->timeout_ms) return true;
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
    if (result == POLL_ANSWERED) watch_progress(batch, &live);
    return result;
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
    int64_t deadline_ms = clock_now_ms() + talk->timeout_ms;
    while (!batch->moves->left_running && shows_cancelled_move(batch) &&
           clock_now_ms() < deadline_ms && talk_renew(talk))
        (void)usleep(POLL_MIN_MS * 1000);
}

bool moves_batch_run(struct moves_batch *batch)
{
    struct moves *moves = batch->moves;
    int64_t began_ms = clock_now_ms(), answered_ms = began_ms;
    batch->remaining = INT64_MAX;
    while (!*moves->interrupted) {
        enum poll_result result = poll_once(batch);
        int64_t now_ms = clock_now_ms();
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
        (void)usleep((useconds_t)MIN(MAX(pause_ms, POLL_MIN_MS), POLL_MAX_MS) * 1000);
    }
    return false;
}

void moves_batch_cancel(struct moves_batch *batch)
{
    /* Without a broker, the first cancellation fails. */
    if (talk_renew(batch->moves->talk)) (void)!moves_keep_lock(batch->moves);
    for (struct move *move = batch->items; move < batch->items + batch->count; move++)
        if (is_active(move) && !batch->moves->left_running) cancel(batch, move);
}
