/* scrub.c - decides which segments are checked, and when.
 *
 * One check serves the logs with suspected or damaged ranges, at full speed. The scrubber takes one
 * log after the other, past the page cache and at a limited rate. It has a check for requested
 * scrubs and one for scheduled scrubs, which pauses while any shard reads for a request.
 *
 * A scrub ends with the segment that was active when it began, however fast the log grows. Each log
 * has that end, its position and its time in its state file, so a scrub resumes after a restart,
 * whatever the number of shards. */
#include "log/healing/healing.h"

#include "log/healing/segment_check.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"

#define URGENT_SLICE_BYTES (4U * 1024U * 1024U)
#define SCRUB_SLICE_BYTES  SCAN_WINDOW_LARGE

/* What a slice counts as at least, because small files cost operations too. */
#define SLICE_BYTES_MIN (32U * 1024U)

#define POLL_MS      50
#define RETRY_MS     1000
#define SWEEP_MS_MAX 60000
#define STORE_MS     5000
#define LOAD_POLL_MS 5

/* Shards that wait for the rate wake at random within this time, so that none always loses. */
#define JITTER_MS 10

/* How long a requested scrub keeps the rate between two slices. One that is stuck gives it up. */
#define RESERVE_MS 200

/* A log's first scrub comes after this part of the interval. Otherwise none would ever come with a
 * retention as long as the interval. */
#define FIRST_SCRUB_DIVISOR 7

/* Returns when it needs the next call. */
static int64_t continue_check(struct segment_check *check, uint32_t bytes, int64_t now_ms)
{
    if (check->state == CHECK_RUNNING) return INT64_MAX;
    if (check->state < CHECK_DONE && !segment_check_applies(check)) check->state = CHECK_ABANDONED;
    if (check->state < CHECK_DONE) segment_check_step(check, bytes);
    if (check->state >= CHECK_DONE) io_wake(check->log->logs->io); /* Also during a shutdown. */
    if (check->state == CHECK_RUNNING) return INT64_MAX;
    return now_ms + POLL_MS;
}

/* ---- suspected and damaged segments ---------------------------------------------------------- */

static void drop_deleted_ranges(struct log *log)
{
    struct loss_list *list = &log->losses->list;
    int64_t base = log->segments[0]->base;
    for (uint32_t i = list->count; i-- > 0;) {
        const struct log_loss *range = &list->items[i];
        bool located = range->state != LOG_LOSS_SUSPECTED;
        if (!log_loss_is_range(range) || (located ? range->segment : range->end) >= base) continue;
        loss_list_remove(list, range);
        log->cleaner.uncleanable = false;
        log_ranges_changed(log);
    }
}

/* The range whose segment is checked next, or NULL. Damaged segments take turns. */
static const struct log_loss *next_range(const struct log_losses *losses)
{
    const struct log_loss *next = NULL;
    for (uint32_t i = 0; i < losses->list.count; i++) {
        const struct log_loss *range = &losses->list.items[i];
        if (!log_loss_is_range(range)) continue;
        if (range->state == LOG_LOSS_SUSPECTED) return range;
        if (next == NULL ||
            (next->segment <= losses->rechecked && range->segment > losses->rechecked))
            next = range;
    }
    return next;
}

/* A reader's suspicion is checked through the page cache, where the reader has met it. */
static int start_urgent(struct log *log, const struct log_loss *range)
{
    bool located = range->state != LOG_LOSS_SUSPECTED;
    uint32_t at = log_segment_floor(log, located ? range->segment : range->start);
    struct segment *segment = log->segments[at == UINT32_MAX ? 0 : at];
    /* The suspicion may be about a batch that is not written yet. */
    if (!located && range->start >= segment->written_end &&
        segment->written_bytes < segment->size_bytes)
        return LOG_LATER;
    bool direct = located || log_has_damage(log, segment->base, segment->written_end);
    log->losses->rechecked = segment->base;
    return segment_check_new(segment, direct, &log->logs->healing->urgent);
}

/* Returns when the log needs the next visit; INT64_MAX: only after a change. */
static int64_t visit_damaged(struct log *log, int64_t now_ms)
{
    struct log_losses *losses = log->losses;
    if (log->state == LOG_OFFLINE || log->state == LOG_DELETED || log->directory->error != 0)
        return INT64_MAX;
    if (log->state != LOG_READY) return now_ms + (log->state == LOG_CLOSED ? RETRY_MS : POLL_MS);
    drop_deleted_ranges(log);
    if (losses->unstored) losses->unstored = !log_state_store(log);
    const struct log_loss *range = next_range(losses);
    if (range == NULL) return losses->unstored ? now_ms + POLL_MS : INT64_MAX;
    int64_t due_ms = range->state == LOG_LOSS_SUSPECTED ? losses->suspect_ms : losses->recheck_ms;
    if (due_ms > now_ms) return losses->unstored ? MIN(due_ms, now_ms + POLL_MS) : due_ms;
    if (log->logs->healing->urgent != NULL) return now_ms + RETRY_MS; /* Or when that has ended. */
    int result = start_urgent(log, range);
    if (result < 0) log_warn(log->logs, result, "check a segment in", log->directory->path);
    losses->check_fails |= result < 0;
    losses->suspect_ms = losses->recheck_ms = now_ms + (result < 0 ? RETRY_MS : POLL_MS);
    return losses->suspect_ms;
}

/* Whether a healing round waits for the log. A closed log is checked only once it is used. */
static bool delays_round(const struct log *log)
{
    const struct segment_check *check = log->logs->healing->urgent;
    if (log->state == LOG_CLOSED) return false;
    return log_has_suspects(log) || log->losses->unstored || (check != NULL && check->log == log);
}

static int64_t urgent_turn(struct logs *logs, int64_t now_ms)
{
    struct log_healing *healing = logs->healing;
    struct log_queues *queues = logs->queues;
    if (healing->urgent != NULL && healing->urgent->state >= CHECK_DONE) {
        struct log_losses *losses = healing->urgent->log->losses;
        losses->check_fails = healing->urgent->op.result < 0;
        if (losses->check_fails) losses->suspect_ms = losses->recheck_ms = now_ms + RETRY_MS;
        if (!list_empty(&losses->link)) { /* The other logs go first. */
            list_remove(&losses->link);
            list_append(&queues->damaged, &losses->link);
        }
        healing->urgent = segment_check_free(healing->urgent);
        queues->damaged_ms = 0;
    }
    if (now_ms >= queues->damaged_ms && !logs->stopping) {
        int64_t next_ms = INT64_MAX;
        list_foreach (node, &queues->damaged) {
            struct log_losses *losses = container_of(node, struct log_losses, link);
            int64_t due_ms = visit_damaged(losses->log, now_ms);
            if (due_ms == INT64_MAX || !delays_round(losses->log))
                rounds_leave(logs_rounds(logs, BACKGROUND_HEALING), &losses->round);
            if (due_ms == INT64_MAX) list_remove(node);
            next_ms = MIN(next_ms, due_ms);
        }
        queues->damaged_ms = next_ms;
    }
    int64_t next_ms = logs->stopping ? INT64_MAX : queues->damaged_ms;
    if (healing->urgent == NULL) return next_ms;
    return sooner_ms(next_ms, continue_check(healing->urgent, URGENT_SLICE_BYTES, now_ms));
}

bool log_is_being_checked(const struct log *log)
{
    const struct segment_check *check = log->logs->healing->urgent;
    if (check != NULL && check->log == log && check->state == CHECK_REBUILDING) return true;
    return log_has_suspects(log) && !log->losses->check_fails;
}

/* ---- the scrubber ---------------------------------------------------------------------------- */

static void enqueue(struct scrub_queue *queue, struct log *log)
{
    list_remove(&log->scrub.link);
    list_append(&queue->logs, &log->scrub.link);
}

/* The check that belongs to the log's present scrub, or NULL. */
static struct segment_check *scrub_check_of(const struct log *log)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        struct segment_check *check = log->logs->healing->scrub.queues[kind].check;
        if (check != NULL && check->log == log && !check->outdated) return check;
    }
    return NULL;
}

void log_scrub(struct log *log)
{
    struct segment_check *running = scrub_check_of(log);
    if (running != NULL) running->outdated = true;
    if (!log->has_dir) return;
    if (log->losses != NULL) log->losses->healed = 0;
    log->scrub.offset = 0;
    log->scrub.end = log_is_ready(log) ? log_active(log)->base + 1 : 0;
    enqueue(&log->logs->healing->scrub.queues[SCRUB_REQUESTED], log);
    io_wake(log->logs->io);
}

uint32_t log_healed_ranges(const struct log *log)
{
    return log->losses == NULL ? 0 : log->losses->healed;
}

uint64_t log_scrub_left_bytes(const struct log *log)
{
    if (list_empty(&log->scrub.link)) return 0;
    const struct segment_check *running = scrub_check_of(log);
    uint64_t bytes = 0;
    for (uint32_t i = 0; log_is_loaded(log) && i < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        if (log->scrub.end > 0 && segment->base >= log->scrub.end) break;
        bool current = running != NULL && running->walk.base == segment->base;
        if (log_segment_end(log, i) > log->scrub.offset)
            bytes += segment->size_bytes -
                     (current ? MIN(running->counted_bytes, segment->size_bytes) : 0);
    }
    return MAX(bytes, 1U);
}

static void enqueue_if_due(void *context, struct map_node *node)
{
    struct log *log = container_of(node, struct log, node);
    int64_t interval_ms = log->logs->healing->scrub.interval_ms;
    (void)context;
    /* Retention loads each log, and closes it again if nobody uses it. */
    if (log->kind != LOG_KIND_REPLICA || (log->state != LOG_READY && log->state != LOG_CLOSED) ||
        log_oldest_file_ms(log) == 0 || !list_empty(&log->scrub.link))
        return;
    int64_t since_ms = log->scrub.done_wall_ms;
    if (since_ms == 0) {
        since_ms = log_oldest_file_ms(log);
        interval_ms /= FIRST_SCRUB_DIVISOR;
    }
    int64_t age_ms = io_wall_ms(log->logs->io) - since_ms;
    /* A time far ahead comes from a wrong clock. */
    if (log->scrub.offset >= 0 || age_ms >= interval_ms || age_ms < -interval_ms)
        enqueue(&log->logs->healing->scrub.queues[SCRUB_SCHEDULED], log);
}

static void end_scrub(struct log *log)
{
    list_remove(&log->scrub.link);
    log->scrub.offset = -1;
    log->scrub.end = 0;
    if (!log_is_ready(log)) return;
    log->scrub.done_wall_ms = io_wall_ms(log->logs->io);
    (void)log_state_store(log);
}

/* The records may be intact, so they are not listed as damaged. */
static void note_failure(struct log *log, struct log_scrub_failure failure)
{
    if (log_losses_reserve(log, 1)) log->losses->scrub_failure = failure;
}

struct log_scrub_failure log_scrub_failure(const struct log *log)
{
    if (log->losses == NULL ||
        (log_is_loaded(log) && log->losses->scrub_failure.base < log->segments[0]->base))
        return (struct log_scrub_failure){0};
    return log->losses->scrub_failure;
}

/* Compaction has read a segment that it has replaced, and may do so faster than the scrubber. */
static void advance_scrub(struct scrub_queue *queue, int64_t now_ms)
{
    const struct segment_check *check = queue->check;
    struct log *log = check->log;
    struct log_healing *healing = log->logs->healing;
    bool failed = check->op.result < 0 && !io_is_shortage(check->op.result);
    if (failed)
        note_failure(log, (struct log_scrub_failure){(int)check->op.result, check->walk.base});
    if (check->state == CHECK_DONE || segment_check_was_superseded(check) || failed)
        log->scrub.offset =
            check->last ? log->scrub.end : MAX(check->walk.end, check->walk.base + 1);
    else
        enqueue(queue, log); /* A log whose checks are interrupted must not hold up the others. */
    if (log->scrub.offset < log->scrub.end && now_ms - healing->scrub.stored_ms >= STORE_MS &&
        log_state_store(log))
        healing->scrub.stored_ms = now_ms;
}

/* Start the check of the log's next segment, or pass over one that does not open. LOG_NOT_FOUND:
 * none is left. */
static int start_next_segment(struct scrub_queue *queue, struct log *log)
{
    bool background = log->state == LOG_CLOSED || log->background;
    int result = log_open(log);
    log->background = background;
    if (result != LOG_OK) return result;
    if (log->scrub.end == 0) log->scrub.end = log_active(log)->base + 1;
    log->scrub.offset = MAX(log->scrub.offset, log->segments[0]->base);
    if (log->scrub.offset >= log->scrub.end) return LOG_NOT_FOUND;
    uint32_t at = log_segment_floor(log, log->scrub.offset);
    struct segment *segment = log->segments[at];
    if (at == 0 && log->losses != NULL) log->losses->scrub_failure.error = 0;
    result = segment_check_new(segment, true, &queue->check);
    if (result < 0) log_warn(log->logs, result, "check", segment_path(segment).text);
    if (result >= 0 || io_is_shortage(result)) return result;
    note_failure(log, (struct log_scrub_failure){result, segment->base});
    log->scrub.offset = MAX(log_segment_end(log, at), log->scrub.offset + 1);
    return LOG_OK;
}

/* Start a check of the queue's first log, or end its scrub. Returns the pause before the next
 * step, in milliseconds. */
static int64_t serve_first_log(struct scrub_queue *queue)
{
    struct log *log = container_of(queue->logs.next, struct log, scrub.link);
    int result = start_next_segment(queue, log);
    if (result == LOG_OK) return 0;
    if (log->state == LOG_LOADING) return LOAD_POLL_MS; /* Later, it may be closed again. */
    if (result == LOG_LATER || result == LOG_E_MEMORY || io_is_shortage(result)) {
        enqueue(queue, log);
        return POLL_MS;
    }
    end_scrub(log);
    return 0;
}

/* Charge the next slice to the node's rate and return 0, or return the milliseconds to wait. */
static int64_t take_rate(const struct segment_check *check, enum scrub_kind kind, int64_t now_ms)
{
    struct logs *logs = check->log->logs;
    struct logs_limits *limits = logs->limits;
    if (kind == SCRUB_SCHEDULED && now_ms < limits->scrub_reserved_ms) return POLL_MS;
    struct rate_terms terms = {.bytes_per_second = logs->healing->scrub.bytes_per_second,
                               .now_ms = now_ms,
                               .credit_ms = JITTER_MS};
    /* A batch can be larger than a slice, so the last slice is charged for what it has read. */
    uint32_t left_bytes = check->walk.size_bytes - check->walk.at_bytes;
    uint32_t bytes =
        MAX(MIN(left_bytes, MAX(check->slice_bytes, SCRUB_SLICE_BYTES)), SLICE_BYTES_MIN);
    int64_t wait_ms = budget_rate_take(&limits->scrub_rate, terms, bytes);
    if (wait_ms > 0) wait_ms += (int64_t)(io_random(logs->io, IO_RANDOM_JITTER) % JITTER_MS);
    if (kind == SCRUB_REQUESTED) limits->scrub_reserved_ms = now_ms + wait_ms + RESERVE_MS;
    return wait_ms;
}

static int64_t scrub_turn(struct logs *logs, enum scrub_kind kind, int64_t now_ms)
{
    struct log_healing *healing = logs->healing;
    struct scrub_queue *queue = &healing->scrub.queues[kind];
    struct segment_check *check = queue->check;
    if (check != NULL && check->state == CHECK_RUNNING) return INT64_MAX;
    if (check != NULL) {
        healing->totals.scrubbed_bytes += check->walk.at_bytes - check->counted_bytes;
        check->counted_bytes = check->walk.at_bytes;
    }
    if (check != NULL && check->state >= CHECK_DONE) {
        if (!check->outdated && !logs->stopping) advance_scrub(queue, now_ms);
        queue->check = segment_check_free(check);
    }
    if (queue->check == NULL) {
        if (logs->stopping || list_empty(&queue->logs)) return INT64_MAX;
        if (now_ms >= queue->retry_ms) queue->retry_ms = now_ms + serve_first_log(queue);
        if (queue->check == NULL) return queue->retry_ms;
    }
    check = queue->check;
    if (check->state == CHECK_READING && segment_check_applies(check)) {
        if (now_ms >= queue->retry_ms) queue->retry_ms = now_ms + take_rate(check, kind, now_ms);
        if (now_ms < queue->retry_ms) return queue->retry_ms;
    }
    return continue_check(check, SCRUB_SLICE_BYTES, now_ms);
}

static int64_t sweep_turn(struct logs *logs, int64_t now_ms)
{
    struct log_healing *healing = logs->healing;
    if (now_ms < healing->scrub.sweep_ms) return healing->scrub.sweep_ms;
    if (!healing->scrub.sweep.active) healing->scrub.sweep = LOG_SWEEP_START;
    if (log_sweep_step(&healing->scrub.sweep, &logs->map, enqueue_if_due, NULL)) return now_ms;
    int64_t pause_ms = healing->scrub.interval_ms / FIRST_SCRUB_DIVISOR;
    healing->scrub.sweep_ms = now_ms + MIN(MAX(pause_ms, POLL_MS), SWEEP_MS_MAX);
    return healing->scrub.sweep_ms;
}

void logs_scrub_configure(struct logs *logs, int64_t interval_ms, int64_t bytes_per_second)
{
    struct log_healing *healing = logs->healing;
    assert(interval_ms >= 0 && bytes_per_second > 0);
    healing->scrub.bytes_per_second = bytes_per_second;
    for (int kind = 0; kind < SCRUB_KINDS; kind++)
        healing->scrub.queues[kind].retry_ms = 0; /* A higher rate applies at once. */
    if (interval_ms == healing->scrub.interval_ms) return;
    healing->scrub.interval_ms = interval_ms;
    healing->scrub.sweep_ms =
        interval_ms == 0
            ? INT64_MAX
            : io_now_ms(logs->io) + MIN(interval_ms / FIRST_SCRUB_DIVISOR, SWEEP_MS_MAX);
}

/* ---- the shard ------------------------------------------------------------------------------- */

void logs_healing_init(struct logs *logs)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++)
        list_init(&logs->healing->scrub.queues[kind].logs);
    logs->healing->scrub.sweep_ms = INT64_MAX;
    logs->healing->scrub.bytes_per_second = INT64_MAX;
}

int64_t logs_healing_turn(struct logs *logs, int64_t now_ms)
{
    const struct log_healing *healing = logs->healing;
    if (healing->rewrite == NULL && healing->urgent == NULL && !healing_is_scrubbing(healing) &&
        logs->queues->damaged_ms == INT64_MAX && now_ms < healing->scrub.sweep_ms &&
        !logs->stopping)
        return healing->scrub.sweep_ms;
    int64_t next_ms = logs->stopping ? INT64_MAX : sweep_turn(logs, now_ms);
    next_ms = sooner_ms(next_ms, rewrite_turn(logs, now_ms));
    next_ms = sooner_ms(next_ms, urgent_turn(logs, now_ms));
    next_ms = sooner_ms(next_ms, scrub_turn(logs, SCRUB_REQUESTED, now_ms));
    return sooner_ms(next_ms, scrub_turn(logs, SCRUB_SCHEDULED, now_ms));
}

void logs_healing_abandon(struct logs *logs)
{
    struct log_healing *healing = logs->healing;
    if (healing->urgent != NULL) healing->urgent = segment_check_free(healing->urgent);
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        struct scrub_queue *queue = &healing->scrub.queues[kind];
        if (queue->check != NULL) queue->check = segment_check_free(queue->check);
    }
    rewrite_abandon(logs);
}

struct logs_damage_totals logs_damage_totals(const struct logs *logs)
{
    return logs->healing->totals;
}
