/* moves.c - see moves.h. */
#include "admin/moves/moves.h"

#include "admin/moves/moves_batch.h"
#include "admin/moves/reassignments.h"
#include "admin/moves/throttles.h"

#define CONFIG_TRIES    3 /* A broker or the controller may fail in between. */
#define CONFIG_RETRY_MS 500

/* ---- throttles ------------------------------------------------------------------------------- */

static bool is_own(const struct moves *moves, const struct saved_config *command)
{
    return command != NULL && !command->values[0].null &&
           view_is(command->values[0], moves->command);
}

static bool save_command(struct moves *moves)
{
    if (is_own(moves, saved_configs_command(&moves->saved))) return true;
    struct saved_config *entry =
        saved_configs_add(moves->talk, &moves->saved, "command", "running",
                          (struct view[]){view_of_string(moves->command), VIEW_NULL});
    return entry != NULL && saved_configs_store(moves->talk, &moves->saved, entry, true);
}

static bool restore_throttles(struct moves *moves)
{
    return throttles_restore_topics(moves->talk, &moves->saved) &&
           throttles_restore_brokers(moves->talk, &moves->saved);
}

static bool throttle_topics(struct moves_batch *batch)
{
    const struct balance_partition *partitions[MOVES_BATCH_MAX];
    for (int32_t i = 0, count = 0; i < batch->count; i++) {
        partitions[count++] = batch->items[i].partition;
        if (i + 1 < batch->count &&
            view_equal(batch->items[i + 1].partition->topic, partitions[0]->topic))
            continue;
        if (!throttles_limit_topic(batch->moves->talk, &batch->moves->saved, partitions, count))
            return false;
        count = 0;
    }
    return true;
}

/* Replicas that stayed listed after their move would count against the rate. */
static bool prepare(struct moves *moves, struct moves_batch *batch)
{
    if (!save_command(moves)) return false;
    if (moves->bytes_per_s == 0) return restore_throttles(moves);
    if (!throttles_limit_brokers(moves->talk, &moves->saved, moves->bytes_per_s)) return false;
    if (batch->items[0].state == MOVE_RUNNING) return true; /* Resumed, with its lists. */
    return throttles_restore_topics(moves->talk, &moves->saved) && throttle_topics(batch);
}

static bool clean_up(struct moves *moves, struct moves_batch *batch)
{
    struct saved_config *command = saved_configs_command(&moves->saved);
    if (!moves_keep_lock(moves) && moves->left_running) return true;
    return restore_throttles(moves) &&
           (command == NULL || saved_configs_store(moves->talk, &moves->saved, command, false));
}

static bool release(struct moves *moves, struct moves_batch *batch)
{
    return moves_lock_release(moves->talk, &moves->lock);
}

static bool with_retries(struct moves *moves,
                         struct moves_batch *batch,
                         bool (*change)(struct moves *, struct moves_batch *))
{
    for (int i = 0; i < CONFIG_TRIES; i++) {
        if (i > 0) talk_pause(moves->talk, CONFIG_RETRY_MS);
        if (talk_renew(moves->talk) && change(moves, batch)) return true;
    }
    return false;
}

/* ---- running --------------------------------------------------------------------------------- */

bool moves_keep_lock(struct moves *moves)
{
    bool kept = moves_lock_keep(moves->talk, &moves->lock);
    moves->left_running |= moves->lock.state == MOVES_LOCK_REPLACED;
    return kept;
}

static void refuse_as_busy(struct moves *moves, int32_t count)
{
    const struct saved_config *command = saved_configs_command(&moves->saved);
    talk_report(
        moves->talk, TALK_ERROR,
        "a reassignment is in progress (partitions: %d); wait for it, or stop it with `dohle cluster rebalance --cancel`",
        count);
    if (command != NULL && command->values[0].size > 0)
        talk_report(moves->talk, TALK_HINT, "if `dohle %.*s` was interrupted, run it again",
                    (int)command->values[0].size, (const char *)command->values[0].data);
    saved_configs_free(&moves->saved); /* They are not this command's to restore. */
}

/* A client without the lock may have started moves while this command made its plan. A controller
 * that does not answer is left to the batch, which waits for it. */
static bool is_still_alone(struct moves *moves)
{
    const reassignments *list = talk_renew(moves->talk) ? reassignments_list(moves->talk) : NULL;
    if (list == NULL || reassignments_count(list) == 0) return true;
    saved_configs_free(&moves->saved);
    (void)saved_configs_load(moves->talk, &moves->saved); /* Only to name that command. */
    refuse_as_busy(moves, reassignments_count(list));
    return false;
}

/* False: stopped. */
static bool run_batch(struct moves_batch *batch)
{
    batch->moves->started = true;
    bool going = !*batch->moves->interrupted && moves_keep_lock(batch->moves) &&
                 with_retries(batch->moves, batch, prepare) && moves_batch_run(batch);
    if (!going) moves_batch_cancel(batch);
    batch->before = moves_batch_progress(batch);
    return going && !batch->moves->left_running;
}

static enum moves_result conclude(struct moves *moves, const struct moves_batch *batch, bool going)
{
    moves->show(moves, NULL);
    if (going) return batch->before.done == batch->before.total ? MOVES_DONE : MOVES_PARTLY;
    if (!moves->left_running)
        talk_report(moves->talk, TALK_ERROR,
                    "unfinished moves were cancelled; run the command again to continue");
    return MOVES_STOPPED;
}

enum moves_result moves_run(struct moves *moves,
                            const struct balance_plan *plan,
                            bool may_start_empty)
{
    struct move items[MOVES_BATCH_MAX];
    struct moves_batch batch = {
        .moves = moves,
        .items = items,
        .may_start_empty = may_start_empty,
        .before = {.total = plan->move_count, .total_bytes = plan->copy_bytes}
    };
    if (plan->move_count > 0 && !moves->started && !is_still_alone(moves)) return MOVES_STOPPED;
    bool going = true;
    for (int32_t at = 0; going && at < plan->partition_count;) {
        for (batch.count = 0; at < plan->partition_count && batch.count < MOVES_BATCH_MAX; at++)
            if (plan->partitions[at].target != NULL)
                items[batch.count++] = (struct move){.partition = &plan->partitions[at]};
        going = batch.count == 0 || run_batch(&batch);
    }
    return conclude(moves, &batch, going);
}

/* ---- after an interruption ------------------------------------------------------------------- */

static void adopt(struct layout *layout, const reassignments *list, struct moves_batch *batch)
{
    for (int32_t t = 0; t < list->topics.count; t++)
        for (int32_t i = 0; i < list->topics.items[t].partitions.count; i++) {
            const reassignment *ongoing = &list->topics.items[t].partitions.items[i];
            struct balance_partition *p =
                layout_partition(layout, list->topics.items[t].name, ongoing->partition_index);
            if (p == NULL) continue;
            p->current = reassignments_replicas(&layout->arena, ongoing, REASSIGNMENTS_BEFORE,
                                                &p->current_count);
            p->target = reassignments_replicas(&layout->arena, ongoing, REASSIGNMENTS_AFTER,
                                               &p->target_count);
            p->copy_bytes = p->bytes * MAX(ongoing->adding_replicas.count, 0);
            batch->items[batch->count++] = (struct move){.partition = p, .state = MOVE_RUNNING};
            batch->before.total++;
            batch->before.total_bytes += p->copy_bytes;
        }
}

/* Moves that fail here are planned again. */
static bool resume(struct moves *moves, const reassignments *list)
{
    struct move items[MOVES_BATCH_MAX];
    struct moves_batch batch = {.moves = moves, .items = items};
    struct layout layout = {0};
    talk_report(moves->talk, TALK_WARNING,
                "this command was interrupted; continuing its reassignments");
    bool going = layout_read(moves->talk, &layout);
    if (going) adopt(&layout, list, &batch);
    moves->left_running = !going || layout.arena.failed;
    if (going && layout.arena.failed) talk_report(moves->talk, TALK_ERROR, "out of memory");
    going = !moves->left_running &&
            conclude(moves, &batch, batch.count == 0 || run_batch(&batch)) != MOVES_STOPPED;
    layout_free(&layout);
    return going && talk_renew(moves->talk);
}

static const reassignments *load(struct moves *moves)
{
    const reassignments *list = reassignments_list(moves->talk);
    if (list == NULL) talk_report(moves->talk, TALK_ERROR, "%s", moves->talk->problem);
    return list != NULL && saved_configs_load(moves->talk, &moves->saved) ? list : NULL;
}

/* A user who may not store the lock goes on without it. */
static const reassignments *load_locked(struct moves *moves)
{
    const reassignments *list = load(moves);
    if (list != NULL && !saved_configs_may_store(moves->talk, &moves->saved)) {
        if (moves->bytes_per_s == 0) saved_configs_disable(&moves->saved);
        return list;
    }
    saved_configs_free(&moves->saved); /* They may be a running command's. */
    return list != NULL &&
                   moves_lock_acquire(moves->talk, &moves->lock, moves->command, moves->interrupted)
               ? load(moves)
               : NULL;
}

bool moves_begin(struct moves *moves, bool read_only)
{
    const reassignments *list = read_only ? load(moves) : load_locked(moves);
    if (list == NULL) {
        saved_configs_free(&moves->saved);
        return false;
    }
    int32_t count = reassignments_count(list);
    const struct saved_config *command = saved_configs_command(&moves->saved);
    if (count == 0) return true;
    if (!read_only && is_own(moves, command) && count <= MOVES_BATCH_MAX)
        return resume(moves, list);
    refuse_as_busy(moves, count);
    return false;
}

bool moves_restore(struct moves *moves)
{
    if (moves->left_running) return false;
    bool done = moves->saved.first == NULL || with_retries(moves, NULL, clean_up);
    return done && !moves->left_running;
}

bool moves_end(struct moves *moves, bool restore)
{
    bool clean = !restore || moves_restore(moves);
    if (!clean && moves->lock.state != MOVES_LOCK_REPLACED)
        talk_report(
            moves->talk, TALK_WARNING,
            "reassignments or throttles may remain; `dohle cluster rebalance --cancel` removes them");
    if (moves->lock.state != MOVES_LOCK_NONE) (void)with_retries(moves, NULL, release);
    saved_configs_free(&moves->saved);
    return clean;
}

/* Returns how many commands go on, or -1. */
static int32_t stop_commands(struct moves *moves, bool all)
{
    struct moves_holder holder;
    int32_t others = 0;
    moves->found_command = saved_configs_command(&moves->saved) != NULL ||
                           throttles_restorable(moves->talk, &moves->saved);
    for (struct saved_config *entry = moves->saved.first; entry != NULL; entry = entry->next) {
        if (!moves_lock_holder(entry, &holder)) continue;
        moves->found_command = true;
        if (!all && !is_own(moves, entry) && !moves_lock_holder_is_gone(moves->talk, &holder))
            others++;
        else if (!saved_configs_store(moves->talk, &moves->saved, entry, false))
            return -1;
    }
    return others;
}

int32_t moves_cancel(struct moves *moves, int32_t broker)
{
    struct talk *talk = moves->talk;
    if (!saved_configs_load(talk, &moves->saved)) return -1;
    bool current = !saved_configs_may_store(talk, &moves->saved) ||
                   saved_configs_catch_up(talk, &moves->saved);
    saved_configs_free(&moves->saved);
    /* The list of brokers may have lagged too. */
    if (!talk_renew(talk) || !saved_configs_load(talk, &moves->saved)) return -1;
    int32_t commands = stop_commands(moves, broker < 0), others = 0, refused = 0;
    const reassignments *list = reassignments_list(talk);
    if (list == NULL) talk_report(talk, TALK_ERROR, "%s", talk->problem);
    for (int32_t t = 0; list != NULL && t < list->topics.count; t++)
        for (int32_t i = 0; i < list->topics.items[t].partitions.count; i++) {
            const reassignment *ongoing = &list->topics.items[t].partitions.items[i];
            if (broker >= 0 && !balance_contains(ongoing->removing_replicas.items,
                                                 ongoing->removing_replicas.count, broker)) {
                others++;
                continue;
            }
            enum reassignments_result result =
                reassignments_cancel(talk, list->topics.items[t].name, ongoing->partition_index);
            if (result == REASSIGNMENTS_DONE) continue;
            talk_report(talk, TALK_ERROR, "%s", talk->problem);
            if (result != REASSIGNMENTS_REFUSED) return -1;
            refused++;
        }
    if (list == NULL || commands < 0 || refused > 0 || !current) return -1;
    return commands + others;
}
