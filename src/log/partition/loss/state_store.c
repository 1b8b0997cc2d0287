/* state_store.c - writes a log's state file. After a crash or a failure, the old one stays, which
 * repeats or delays a check, or leaves a segment without evidence until it is scrubbed. */
#include "log/format/partition_state.h"
#include "log/log_repair.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/write.h"

#define TEXT_BYTES_MAX (1024U * 1024U)
#define RANGES_MAX     10000U

enum store_mode {
    STORE_UPDATE,
    STORE_RETRACT, /* The old file must not stay. */
    STORE_SKIP,
};

struct store_job {
    struct log_work work;
    enum store_mode mode;
    uint32_t unaccepted_changes; /* That `text` includes. */
    struct disk_path folder;
    struct sink text;
};

/* Until the log has created its directory, one of that name may belong to a deleted topic. */
static void store_begin(struct log_work *work)
{
    if (!work->log->has_dir || work->log->directory->error != 0)
        container_of(work, struct store_job, work)->mode = STORE_SKIP;
}

static int64_t store_run(struct io *io, void *argument)
{
    const struct store_job *job = argument;
    if (job->mode == STORE_SKIP) return 0;
    int error = disk_replace(io, job->folder.text, PARTITION_STATE_NAME, sink_view(&job->text));
    return error < 0 && job->mode == STORE_RETRACT ? partition_state_remove(io, job->folder.text)
                                                   : error;
}

static void store_free(struct mem *mem, struct store_job *job)
{
    sink_free(&job->text);
    mem_put(mem, job, sizeof(*job));
}

/* After a failure, the next checkpoint interval or the shutdown stores them. */
static void settle_unaccepted(const struct store_job *job, int64_t result)
{
    struct log *log = job->work.log;
    if (log->state == LOG_DELETED) return;
    if (job->mode == STORE_RETRACT) log_unaccepted_store_again(log);
    if (!log_unaccepted_is_unstored(log)) return;
    if (result == 0 && job->mode == STORE_UPDATE)
        log->losses->unaccepted.stored_changes = job->unaccepted_changes;
    if (!list_empty(&log->writes)) log_writes_retry(log);
}

static void store_finish(struct log_work *work, int64_t result)
{
    struct store_job *job = container_of(work, struct store_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0 && !disk_is_temporary(result))
        log_warn(logs, result, "write", disk_join(job->folder.text, PARTITION_STATE_NAME).text);
    settle_unaccepted(job, result);
    store_free(logs->mem, job);
}

static bool is_emptied(const struct log *log)
{
    return log->recovery.set_aside && log->size_bytes == 0 && log_epoch_latest(log) < 0;
}

int32_t log_emptied_epoch(const struct log *log)
{
    return is_emptied(log) ? log->emptied_epoch : 0;
}

static void print_line(struct sink *text,
                       enum partition_state_kind kind,
                       int64_t first,
                       int64_t second)
{
    partition_state_print(text, (struct partition_state_line){kind, first, second});
}

static void print_state(const struct log *log, struct sink *text)
{
    print_line(text, PARTITION_STATE_SCRUBBED, log->scrub.done_wall_ms, log->scrub.offset);
    if (log->scrub.end > 0) print_line(text, PARTITION_STATE_SCRUB_END, 0, log->scrub.end);
    if (log->scrub.sparse_end > 0)
        print_line(text, PARTITION_STATE_SPARSE, 0, log->scrub.sparse_end);
    if (is_emptied(log)) print_line(text, PARTITION_STATE_EMPTIED, log->emptied_epoch, log->end);
    for (uint32_t i = 0; i < HELD_SPANS_MAX; i++) {
        struct offset_span span = log->scrub.held.spans[i];
        if (span.start < span.end) print_line(text, PARTITION_STATE_HELD, span.start, span.end);
    }
    struct offset_span assumed = log->scrub.held.assumed;
    if (assumed.start < assumed.end)
        print_line(text, PARTITION_STATE_ASSUMED, assumed.start, assumed.end);
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; i < RANGES_MAX && (range = log_damaged_range(log, i)) != NULL; i++) {
        enum partition_state_kind kind =
            range->place == LOG_LOSS_HOLE ? PARTITION_STATE_HOLE : PARTITION_STATE_CORRUPT;
        if (range->unreadable) kind = PARTITION_STATE_UNREADABLE;
        print_line(text, kind, range->start, range->end);
    }
    if (log->losses != NULL) unaccepted_losses_print(&log->losses->unaccepted, log->flushed, text);
    if (log->losses != NULL && log->losses->restored.end > 0)
        print_line(text, PARTITION_STATE_RESTORED, log->losses->restored.start,
                   log->losses->restored.end);
    if (log->scrub.unreplayed_end > MAX(log->start, 0))
        print_line(text, PARTITION_STATE_UNREPLAYED, 0, log->scrub.unreplayed_end);
    if (!uuid_is_zero(log->topic_id) && log->identity == LOG_IDENTITY_KNOWN)
        print_line(text, PARTITION_STATE_TOPIC_ID, (int64_t)load_be64(log->topic_id.bytes),
                   (int64_t)load_be64(log->topic_id.bytes + 8));
    partition_state_finish(text);
}

/* A store that is queued behind another job, or NULL. */
static struct store_job *waiting_store(const struct log *log)
{
    list_foreach (node, &log->works) {
        struct log_work *work = container_of(node, struct log_work, link);
        if (node != log->works.next && work->kind == LOG_JOB_STORE_STATE)
            return container_of(work, struct store_job, work);
    }
    return NULL;
}

/* Rolls in quick succession share one write. False: no memory. */
static bool queue_store(struct log *log, enum store_mode mode)
{
    struct mem *mem = log->logs->mem;
    struct store_job *job = mem_get(mem, sizeof(*job));
    if (job == NULL) return false;
    sink_init(&job->text, mem, TEXT_BYTES_MAX);
    print_state(log, &job->text);
    if (job->text.fault != SINK_OK) {
        store_free(mem, job);
        return false;
    }
    job->unaccepted_changes = log->losses == NULL ? 0 : log->losses->unaccepted.changes;
    struct store_job *waiting = waiting_store(log);
    if (waiting != NULL) {
        struct sink outdated = waiting->text;
        waiting->text = job->text;
        waiting->unaccepted_changes = job->unaccepted_changes;
        job->text = outdated;
        if (mode == STORE_RETRACT) waiting->mode = mode;
        store_free(mem, job);
        return true;
    }
    job->mode = mode;
    job->folder = log_dir_path(log);
    job->work.kind = LOG_JOB_STORE_STATE;
    job->work.retry_shortage = true;
    job->work.begin = store_begin;
    job->work.run = store_run;
    job->work.finish = store_finish;
    log_work_add(log, &job->work);
    return true;
}

int log_state_store_now(struct log *log)
{
    if (!log_unaccepted_is_unstored(log)) return 0;
    struct sink text;
    sink_init(&text, log->logs->mem, TEXT_BYTES_MAX);
    print_state(log, &text);
    int error = text.fault != SINK_OK ? -ENOMEM
                                      : disk_replace(log->logs->io, log_dir_path(log).text,
                                                     PARTITION_STATE_NAME, sink_view(&text));
    sink_free(&text);
    if (error == 0) log->losses->unaccepted.stored_changes = log->losses->unaccepted.changes;
    return error;
}

bool log_state_store(struct log *log)
{
    if (!log->has_dir && log->directory->error == 0 && log_unaccepted_has_lines(log)) {
        if (log->state == LOG_READY && !log->directory->full) log_dir_create(log);
        return false;
    }
    if (!log->has_dir || log->directory->error != 0) return true;
    return log_job_may_start(log, LOG_JOB_STORE_STATE) && queue_store(log, STORE_UPDATE);
}

void log_note_completed(struct log *log, const struct segment *segment)
{
    struct offset_span *assumed = &log->scrub.held.assumed;
    int64_t base = segment->base;
    if (log->kind == LOG_KIND_METADATA || log->config.cleanup_compact || base < log_sparse_end(log))
        return;
    (void)gap_held_remove(&log->scrub.held, (struct offset_span){0, log->segments[0]->base});
    /* Its epochs agree only if this process has appended or checked all its batches. */
    if (segment->epochs != SEGMENT_EPOCHS_AGREE) {
        assumed->start = assumed->start < assumed->end ? MIN(assumed->start, base) : base;
        assumed->end = log->end;
    }
    if (gap_held_add(&log->scrub.held, (struct offset_span){base, log->end}))
        (void)queue_store(log, STORE_UPDATE);
}

void log_note_sparse(struct log *log, int64_t base, int64_t end)
{
    bool is_first = log->scrub.sparse_end <= base;
    if (log->kind == LOG_KIND_METADATA || end <= log->scrub.sparse_end) return;
    log->scrub.sparse_end = end;
    if (is_first) (void)queue_store(log, STORE_UPDATE);
}

bool log_forget_held(struct log *log)
{
    struct held_offsets held = log->scrub.held;
    if (!gap_held_remove(&log->scrub.held, (struct offset_span){0, INT64_MAX}) ||
        queue_store(log, STORE_RETRACT))
        return true;
    log->scrub.held = held;
    return false;
}
