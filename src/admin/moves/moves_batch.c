/* moves_batch.c - see moves_batch.h. */
#include "admin/moves/moves_batch.h"

#include <unistd.h>

#include "admin/moves/reassignments.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "sys/clock.h"

#define POLL_MIN_MS 100
#define POLL_MAX_MS 1000

/* Bounds of --wait for the warning about a lack of progress. */
#define STALL_MIN_MS 3000
#define STALL_MAX_MS 30000

#define NOT_BLOCKED (-2)
#define NO_LEADER   (-1)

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

static bool has_replicas(const partition_metadata *now, const int32_t *ids, int32_t count)
{
    return now->replica_nodes.count == count &&
           memcmp(now->replica_nodes.items, ids, (size_t)count * sizeof(*ids)) == 0;
}

static bool is_added(const struct balance_partition *p, int32_t broker)
{
    return balance_contains(p->target, p->target_count, broker) &&
           !balance_contains(p->current, p->current_count, broker);
}

/* ---- progress -------------------------------------------------------------------------------- */

struct moves_progress moves_batch_progress(const struct moves_batch *batch)
{
    struct moves_progress progress = batch->before;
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

static int64_t size_in(const struct describe_log_dirs_response *response,
                       const struct balance_partition *p)
{
    for (int32_t d = 0; d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++) {
            const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
                &response->results.items[d].topics.items[t];
            for (int32_t i = 0; i < topic->partitions.count; i++)
                if (topic->partitions.items[i].partition_index == p->index &&
                    view_equal(topic->name, p->topic))
                    return topic->partitions.items[i].partition_size;
        }
    return 0;
}

static void measure_broker(struct moves_batch *batch, int32_t broker)
{
    struct talk *talk = batch->moves->talk;
    struct describe_log_dirs_request_describable_log_dir_topic topics[MOVES_BATCH_MAX];
    int32_t indexes[MOVES_BATCH_MAX], count = 0;
    struct move *wanted[MOVES_BATCH_MAX];
    struct describe_log_dirs_request request = {.topics.items = topics};
    for (struct move *move = batch->items;
         move < batch->items + batch->count && count < MOVES_BATCH_MAX; move++) {
        const struct balance_partition *p = move->partition;
        if (move->state != MOVE_RUNNING || !is_added(p, broker)) continue;
        if (count == 0 || !view_equal(wanted[count - 1]->partition->topic, p->topic))
            topics[request.topics.count++] =
                (struct describe_log_dirs_request_describable_log_dir_topic){
                    .topic = p->topic, .partitions.items = &indexes[count]};
        topics[request.topics.count - 1].partitions.count++;
        indexes[count] = p->index;
        wanted[count++] = move;
    }
    struct dial *dial = count > 0 ? talk_try_broker(talk, broker) : NULL;
    const struct describe_log_dirs_response *response =
        dial == NULL
            ? NULL
            : talk_try(talk, dial,
                       &(struct talk_question){&wire_describe_log_dirs_request, &request, 4, NULL});
    for (int32_t i = 0; response != NULL && i < count; i++)
        wanted[i]->copied_bytes +=
            MIN(size_in(response, wanted[i]->partition), wanted[i]->partition->bytes);
}

static void measure(struct moves_batch *batch)
{
    const struct metadata_response *metadata = batch->moves->talk->metadata;
    for (int32_t i = 0; i < batch->count; i++)
        batch->items[i].copied_bytes = 0;
    for (int32_t i = 0; i < metadata->brokers.count; i++)
        measure_broker(batch, metadata->brokers.items[i].node_id);
}

/* ---- one move -------------------------------------------------------------------------------- */

/* The broker without which it cannot complete, NO_LEADER or NOT_BLOCKED. */
static int32_t find_blocker(const struct moves_batch *batch,
                            const struct balance_partition *p,
                            const partition_metadata *now)
{
    for (int32_t i = 0; i < p->target_count; i++) {
        int32_t id = p->target[i];
        bool needed = is_added(p, id) || p->target_count < p->current_count;
        if (needed &&
            (!talk_has_broker(batch->moves->talk, id) ||
             balance_contains(now->offline_replicas.items, now->offline_replicas.count, id)))
            return id;
    }
    return now->leader_id < 0 ? NO_LEADER : NOT_BLOCKED;
}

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
    if (result == REASSIGNMENTS_DONE) return;
    talk_report(talk, TALK_ERROR, "%s", talk->problem);
    batch->moves->left_running = true;
}

static void give_up(struct moves_batch *batch, struct move *move, int32_t blocker)
{
    struct talk *talk = batch->moves->talk;
    if (blocker == NO_LEADER)
        talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: it has no leader",
                    NAME_OF(move->partition));
    else
        talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: broker %d %s",
                    NAME_OF(move->partition), blocker, trouble_of(talk, blocker));
    batch->impatient = true;
    if (is_active(move))
        cancel(batch, move);
    else
        change_state(move, MOVE_FAILED);
}

static void watch_brokers(struct moves_batch *batch,
                          struct move *move,
                          const partition_metadata *now)
{
    struct talk *talk = batch->moves->talk;
    int32_t blocker = find_blocker(batch, move->partition, now);
    long long seconds = batch->moves->patience_ms / 1000;
    if (blocker == NOT_BLOCKED) {
        move->blocked_ms = 0;
    } else if (move->blocked_ms == 0) {
        move->blocked_ms = clock_now_ms();
        if (blocker != NO_LEADER)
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

/* A plan can be hours old when its last batch starts. */
static void check_planned(struct moves_batch *batch, struct move *move)
{
    struct talk *talk = batch->moves->talk;
    const struct balance_partition *p = move->partition;
    const partition_metadata *now = talk_find_partition(talk, p->topic, p->index);
    if (now == NULL || has_replicas(now, p->target, p->target_count)) {
        change_state(move, MOVE_DONE);
    } else if (!has_replicas(now, p->current, p->current_count)) {
        talk_report(talk, TALK_ERROR,
                    "%.*s-%d was not moved: its replicas have changed since the plan", NAME_OF(p));
        change_state(move, MOVE_FAILED);
    } else if (batch->impatient && find_blocker(batch, p, now) != NOT_BLOCKED) {
        give_up(batch, move, find_blocker(batch, p, now));
    }
}

/* The controller completes a reassignment only with a change after the election. */
static void start_empty(struct talk *talk,
                        const struct balance_partition *p,
                        const partition_metadata *now)
{
    if (now->leader_id < 0)
        reassignments_elect(talk, p->topic, p->index, true);
    else
        (void)!reassignments_alter(talk, p->topic, p->index, p->target, p->target_count);
}

/* False: somebody else has ended it. The broker's metadata may lag behind the list. */
static bool watch(struct moves_batch *batch, struct move *move, const reassignments *list)
{
    struct talk *talk = batch->moves->talk;
    const struct balance_partition *p = move->partition;
    const partition_metadata *now = talk_find_partition(talk, p->topic, p->index);
    if (now == NULL) {
        change_state(move, MOVE_DONE); /* The topic has been deleted. */
    } else if (reassignments_find(list, p->topic, p->index) != NULL) {
        move->unlisted_ms = 0;
        if (batch->may_start_empty) start_empty(talk, p, now);
        watch_brokers(batch, move, now);
    } else if (has_replicas(now, p->target, p->target_count)) {
        if (now->leader_id != p->target[0]) reassignments_elect(talk, p->topic, p->index, false);
        change_state(move, MOVE_DONE);
    } else if (move->unlisted_ms == 0) {
        move->unlisted_ms = clock_now_ms();
    } else if (clock_now_ms() - move->unlisted_ms >= talk->timeout_ms) {
        talk_report(
            talk, TALK_ERROR,
            "%.*s-%d does not have the planned replicas; its reassignment may have been cancelled",
            NAME_OF(p));
        return false;
    }
    return true;
}

/* ---- the batch ------------------------------------------------------------------------------- */

/* A broker chooses a log directory by its number of replicas, whatever its free space. */
static void choose_disks(struct moves_batch *batch, int32_t broker)
{
    struct talk *talk = batch->moves->talk;
    struct balance_new_replica replicas[MOVES_BATCH_MAX];
    struct move *incoming[MOVES_BATCH_MAX];
    struct balance_disk *disks = NULL;
    int32_t count = 0;
    for (struct move *move = batch->items; move < batch->items + batch->count; move++) {
        if (move->state != MOVE_PLANNED || !is_added(move->partition, broker)) continue;
        replicas[count].bytes = move->partition->bytes;
        incoming[count++] = move;
    }
    int32_t disk_count = count > 0 ? layout_read_disks(talk, broker, &disks) : 0;
    if (disk_count == 0) return;
    balance_disks_choose(disks, disk_count, replicas, count);
    for (int32_t i = 0; i < count; i++) {
        const struct balance_partition *p = incoming[i]->partition;
        int32_t disk = replicas[i].disk;
        if (disk == BALANCE_DISK_NONE) {
            talk_report(
                talk, TALK_ERROR,
                "%.*s-%d was not moved: no disk of broker %d has %lld bytes free for it; free some space, and run `dohle %s` again",
                NAME_OF(p), broker, (long long)p->bytes, batch->moves->command);
            change_state(incoming[i], MOVE_FAILED);
        } else if (disk != BALANCE_DISK_ANY && disk_count > 1 &&
                   !reassignments_prefer_directory(talk, broker, p->topic, p->index,
                                                   disks[disk].path)) {
            talk_report(talk, TALK_ERROR, "%.*s-%d was not moved: %s", NAME_OF(p), talk->problem);
            change_state(incoming[i], MOVE_FAILED);
        }
    }
}

enum poll_result { POLL_ANSWERED, POLL_UNANSWERED, POLL_STOP };

static enum poll_result start_all(struct moves_batch *batch)
{
    const struct metadata_response *metadata = batch->moves->talk->metadata;
    for (struct move *move = batch->items; move < batch->items + batch->count; move++)
        if (move->state == MOVE_PLANNED) check_planned(batch, move);
    for (int32_t i = 0; !batch->disks_chosen && i < metadata->brokers.count; i++)
        choose_disks(batch, metadata->brokers.items[i].node_id);
    batch->disks_chosen = true;
    for (struct move *move = batch->items; move < batch->items + batch->count; move++) {
        if (*batch->moves->interrupted) return POLL_STOP;
        if (move->state > MOVE_STARTING) continue;
        if (!start(batch, move)) return POLL_STOP;
        if (move->state == MOVE_STARTING) return POLL_UNANSWERED;
    }
    return POLL_ANSWERED;
}

static enum poll_result poll_once(struct moves_batch *batch)
{
    struct talk *talk = batch->moves->talk;
    if (!talk_renew(talk)) return POLL_UNANSWERED;
    enum poll_result started = start_all(batch);
    if (started != POLL_ANSWERED) return started;
    const reassignments *list = reassignments_list(talk);
    if (list == NULL) return POLL_UNANSWERED;
    for (struct move *move = batch->items; move < batch->items + batch->count; move++)
        if (move->state == MOVE_RUNNING && !watch(batch, move, list)) return POLL_STOP;
    measure(batch);
    return POLL_ANSWERED;
}

static bool shows_cancelled_move(const struct moves_batch *batch)
{
    for (const struct move *move = batch->items; move < batch->items + batch->count; move++) {
        const struct balance_partition *p = move->partition;
        const partition_metadata *now = talk_find_partition(batch->moves->talk, p->topic, p->index);
        if (move->blocked_ms != 0 && move->state == MOVE_FAILED && now != NULL &&
            now->replica_nodes.count > p->current_count)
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

/* Warns once for each period without progress, unless a move waits for a broker. */
static void watch_progress(struct moves_batch *batch, const struct moves_progress *progress)
{
    const struct moves *moves = batch->moves;
    int64_t now_ms = clock_now_ms(),
            limit_ms = MIN(MAX(moves->patience_ms, STALL_MIN_MS), STALL_MAX_MS);
    bool blocked = false;
    for (const struct move *move = batch->items; move < batch->items + batch->count; move++)
        blocked |= is_active(move) && move->blocked_ms != 0;
    if (blocked || progress->copied_bytes != batch->seen_bytes) batch->progress_ms = now_ms;
    batch->seen_bytes = progress->copied_bytes;
    if (moves->bytes_per_s == 0 || progress->total_bytes == 0 ||
        now_ms - batch->progress_ms < limit_ms)
        return;
    batch->progress_ms = INT64_MAX;
    talk_report(
        moves->talk, TALK_WARNING,
        "the moves have shown no progress for %lld s; the replication of new records may use up the throttle. If this lasts, press Ctrl-C and run `dohle %s` with a higher --throttle, or with --throttle 0",
        (long long)limit_ms / 1000, moves->command);
}

bool moves_batch_run(struct moves_batch *batch)
{
    struct moves *moves = batch->moves;
    int64_t began_ms = clock_now_ms(), answered_ms = began_ms;
    batch->disks_chosen = false;
    batch->progress_ms = began_ms;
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
            watch_progress(batch, &progress);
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
    (void)!talk_renew(batch->moves->talk); /* Without a broker, the first cancellation fails. */
    for (struct move *move = batch->items; move < batch->items + batch->count; move++)
        if (is_active(move) && !batch->moves->left_running) cancel(batch, move);
}
