/* load.c - starts the job that loads a log (load.h), and takes its result on the shard. */
#include "log/recovery/load.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/partition/failure.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/retention/retention.h"
#include "sys/say.h"

#define LOAD_RETRY_MS 100

/* Free what only the job needs. */
static void load_end_job(struct load *load)
{
    scan_end(&load->scan);
    index_unload(load->mem, &load->deferred.offsets);
    load->bases = mem_put(load->mem, load->bases, load->base_capacity * sizeof(load->bases[0]));
    load->base_count = load->base_capacity = 0;
}

static int apply_boundary(struct load *load, struct segment *previous, int64_t base)
{
    int error = load_apply_boundary(load, previous, base);
    if (error < 0) load->failed_step = LOAD_CHANGING;
    return error;
}

static int64_t load_run(struct io *io, void *argument)
{
    struct load *load = argument;
    struct log *log = load->log;
    load->io = io;
    load->mem = &load->work.memory.mem;
    log_update_use_memory(log, load->mem);
    scan_begin(&load->scan, io, load->mem, SCAN_WINDOW_LARGE);
    int error = load_promote(load);
    if (error == 0) {
        load->failed_step = LOAD_READING;
        error = load_inspect(load, apply_boundary);
    }
    if (error == 0) {
        load->failed_step = LOAD_CHANGING;
        error = load_apply(load);
    }
    if (error < 0 && error == load->scan.error) load->failed_step = LOAD_READING;
    for (uint32_t i = 0; i < log->segment_count; i++)
        segment_summarize_indexes(load->mem, log->segments[i]);
    load_end_job(load);
    return error;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void load_restore_checked(const struct load *load)
{
    struct offset_span unchecked = load->reload.unchecked;
    for (uint32_t i = 0; i < load->log->segment_count; i++) {
        struct segment *segment = load->log->segments[i];
        if (segment->base < unchecked.start || segment->base >= unchecked.end)
            segment->epochs = SEGMENT_EPOCHS_AGREE;
    }
}

/* Damage in records that were synced is no torn write, and is left to the operator. */
static void load_note_torn_tail(const struct load *load)
{
    const struct log_evidence *seen = &load->seen;
    const char *path = log_salvage_path(&load->salvage);
    if (path == NULL || load->plan.action != LOG_ACTION_TRUNCATE || load->plan.loss_count > 0 ||
        seen->history < LOG_AFTER_CRASH || seen->stop.kind != LOG_OBSTACLE_INVALID ||
        load->policy.accepts_loss)
        return;
    struct log_torn_tail *tail = mem_get(load->log->logs->mem, sizeof(*tail));
    if (tail == NULL) return; /* Then it is also left to the operator. */
    load->log->recovery.torn_tail = tail;
    *tail = (struct log_torn_tail){
        .suffix_id = names_parse(strrchr(path, '/') + 1).suffix_id,
        .start = load->plan.end,
        .high_watermark = seen->watermark,
        .epoch = MAX(seen->last_epoch, 0),
    };
}

static void load_ready(struct load *load)
{
    struct log *log = load->log;
    bool was_emptied =
        !load->seen.head_is_known && load->stored.emptied_end == log->end && log->size_bytes == 0;
    log->has_dir = load->directory == LOAD_DIR_OWN;
    log->recovery.set_aside =
        (log_salvage_path(&load->salvage) != NULL || was_emptied) && !load->policy.accepts_loss;
    load_note_torn_tail(load);
    log_update_end_load(log, load->replay.unstable_end);
    if (load->reload.keeps_epochs) load_restore_checked(load);
    log_active(log)->jitter_ms = segment_jitter(log);
    if (log->checkpoint.cleaner > log_active(log)->base) { /* The log has lost its tail. */
        log->checkpoint.cleaner = log_active(log)->base;
        log->logs->changed.cleaner_offsets = true;
    }
    log->modified |= log_needs_recovery(log) || log->recovery.index_errors > 0;
    log->retention.failed = false;
    log->logs->changed.high_watermarks |= load->plan.former_end > 0;
    if (log_needs_recovery(log)) {
        log_recovery_done(log);
        log_retention_catch_up(log);
    }
    log_set_state(log, LOG_READY);
    log_apply_tiering(log);
    log->next_load = LOG_LOAD_PLAIN;
    if (log->losses != NULL) log->losses->read_failure.loads = 0;
}

/* The directory has been renamed to -stray. The next such rename needs another UUID. */
static void load_report_stray(struct log *log)
{
    struct log_dir_rename rename;
    log_dir_rename_init(&rename, log, true);
    if (!log_dir_rename_finish(log, &rename))
        log->logs->retry = true; /* The next start finds it. */
    log_report_removal(log, LOG_REMOVAL_OTHER_TOPIC, 0, -1, rename.to.text);
    log->suffix_id = io_random_uuid(log->logs->io);
    log->has_dir = false;
    log->checkpoint.recovery_point = log->checkpoint.watermark = 0;
    log->checkpoint.start = log->checkpoint.cleaner = -1;
}

/* Load the log again if its topic ID became known meanwhile and differs from the one on disk. The
 * next attempt sets the directory aside. Returns whether this attempt was discarded. */
static bool load_must_repeat(struct log *log, const struct load *load, int64_t result)
{
    bool same = uuid_equal(log->topic_id, load->asked) || uuid_equal(log->topic_id, load->topic_id);
    if (disk_is_full(result)) { /* Also repeated if releasing the ballast makes room. */
        log->logs->disk_full(log->directory);
        if (!log->directory->ballast_busy) return false;
    } else if (result < 0 || same) {
        return false;
    }
    log_close(log);
    log->open_error = log_load_start(log);
    if (log->open_error == LOG_LATER) log->open_error = 0;
    return true;
}

static void load_failed(const struct load *load, int error)
{
    struct log *log = load->log;
    log_close(log);
    if (error == 0) {
        const struct log_obstacle *stop = &load->seen.stop;
        bool unreadable = stop->kind == LOG_OBSTACLE_UNREADABLE;
        log_report(log,
                   "is offline: \"%s\" is %s at offset %lld%s; "
                   "unless another replica leads it, see `dohle repair`",
                   log_path(log, names_segment_file(stop->segment, ".log").text).text,
                   unreadable ? "unreadable" : "corrupt", (long long)stop->start,
                   unreadable ? "" : ", below the recovery point");
        log_fail(log, LOG_E_DAMAGED);
        if (unreadable) read_failure_note(log, stop);
    } else if (disk_is_temporary(error)) {
        log->load_error = error;
        log->open_error = error == -ENOMEM ? LOG_E_MEMORY : error;
        if (disk_is_full(error)) log->open_error = LOG_E_FULL;
        log->logs->recoveries->next_ms = io_now_ms(log->logs->io) + LOAD_RETRY_MS;
        log_error(log, error, "load", load->path.text);
    } else {
        log_report(log, "is offline: could not load \"%s\": %s", load->path.text, say_errno(error));
        log_fail(log, error);
        /* After a failed write or sync, the disk may lack what a read returns. */
        if (disk_is_unreadable(error) && load->failed_step == LOAD_READING)
            read_failure_note(log, NULL);
    }
}

static void load_report_missing(const struct load *load)
{
    const struct log *log = load->log;
    if (load->shortened.end > 0)
        log_report(
            log,
            "has lost records between offsets %lld and %lld: a segment in \"%s\" ends before its last index entry",
            (long long)load->shortened.start, (long long)load->shortened.end - 1,
            log_dir_path(log).text);
    if (load->orphans.count == 0) return;
    log_report(log, "is missing segment \"%s\" (base offset %lld): its records are lost",
               log_path(log, names_segment_file(load->orphans.first, ".log").text).text,
               (long long)load->orphans.first);
    if (load->orphans.count > 1)
        log_report(log, "is missing %u segments in total, the last with base offset %lld",
                   load->orphans.count, (long long)load->orphans.last);
}

/* Report truncated and lost records to the operator. */
static void load_report(const struct load *load)
{
    const struct log *log = load->log;
    const struct log_loss *head = log_plan_remembered_head(&load->seen, &load->plan);
    const struct log_recovery *found = &log->recovery;
    if (found->cut_bytes > 0)
        log_report(log, "was recovered to offset %lld: truncated %llu invalid bytes in \"%s\"",
                   (long long)log->end, (unsigned long long)found->cut_bytes,
                   log_dir_path(log).text);
    if (head != NULL)
        log_report(log,
                   "still lacks offsets %lld to %lld: its oldest segments are missing from \"%s\"",
                   (long long)head->start, (long long)head->end - 1, log_dir_path(log).text);
    else if (found->durable_lost > 0)
        log_report(log,
                   "has lost offsets %lld to %lld: the log in \"%s\" ends below its recovery point",
                   (long long)log->end, (long long)(log->end + found->durable_lost - 1),
                   log_dir_path(log).text);
}

/* Also after a failed attempt: the next one finds those records gone. */
static void load_report_removals(const struct load *load)
{
    const struct log *log = load->log;
    const char *kept_as = log_salvage_path(&load->salvage);
    /* The checkpoint's log start offset may be about another directory of this name. */
    if (kept_as != NULL && load->plan.action == LOG_ACTION_RESTART)
        log_report_removal(log, LOG_REMOVAL_UNVERIFIED, load->seen.first_base, -1, kept_as);
    else if (kept_as != NULL)
        log_report_removal(log, LOG_REMOVAL_DAMAGED, load->plan.end, -1, kept_as);
    else if (log->recovery.cut_bytes > 0)
        log_report_removal(log, LOG_REMOVAL_TORN_WRITE, load->plan.end, -1, NULL);
}

static void load_adopt_identity(const struct load *load)
{
    struct log *log = load->log;
    if (load->identity == LOG_IDENTITY_ASSUMED && log->identity == LOG_IDENTITY_KNOWN)
        log_report(
            log,
            "has an assumed topic id: \"%s\" is corrupt or unreadable, so its records may belong to a deleted topic of the same name",
            log_path(log, PARTITION_METADATA_NAME).text);
    log->identity = load->identity;
}

static void load_destroy(struct load *load)
{
    struct mem *mem = load->log->logs->mem;
    loss_list_free(mem, &load->found);
    loss_list_free(mem, &load->stored.ranges);
    disk_free(mem, &load->corrected_epochs);
}

static void load_free(struct load *load)
{
    load_destroy(load);
    mem_put(load->log->logs->mem, load, sizeof(*load));
}

static void load_finish(struct log_work *work, int64_t result)
{
    struct load *load = container_of(work, struct load, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    bool renamed = load->directory != LOAD_DIR_UNREAD;
    bool offline = load->plan.action == LOG_ACTION_OFFLINE;
    log_update_use_memory(log, logs->mem);
    logs->recoveries->loading--;
    if (renamed && log->kind == LOG_KIND_PROMOTED) log->kind = LOG_KIND_REPLICA;
    *log_space_total(log) += log->size_bytes;
    uint64_t rest_bytes = log->unloaded_bytes - MIN(log->unloaded_bytes, log->size_bytes);
    log_set_unloaded_size(log, result == 0 && !offline ? 0 : rest_bytes);
    if (load->directory == LOAD_DIR_SET_ASIDE) load_report_stray(log);
    load_report_removals(load);
    if (log->state == LOG_DELETED) { /* Deleted while it was being opened. */
        log_close(log);
        load_free(load);
        log_truncation_done(log, LOG_E_DELETED);
        return;
    }
    if (result == -ECANCELED && log->background) { /* Its group ended before it was read. */
        log_close(log);
        load_free(load);
        return;
    }
    load_report_missing(load); /* Even if loading failed: the indexes may be removed. */
    if (load_must_repeat(log, load, result)) {
        load_free(load);
        if (log->state == LOG_LOADING) return;
        log_notify(log, LOG_EVENT_READY);
        log_truncation_done(log, log->open_error);
        return;
    }
    if (load->request == LOG_LOAD_PUT_BACK && renamed) {
        log->next_load = LOG_LOAD_PLAIN;
        log_set_aside_changed(log->directory);
    }
    if (uuid_is_zero(log->topic_id)) log->topic_id = load->topic_id;
    if (result == 0) load_adopt_identity(load);
    if (result == 0 && !load_adopt_losses(load)) result = -ENOMEM;
    if (result == 0) log->reload_end = 0;
    if (result == 0 && !offline) {
        load_ready(load);
        load_report(load);
        load_report_loss(load);
    } else {
        load_failed(load, (int)result);
    }
    load_free(load);
    log_notify(log, LOG_EVENT_READY);
    if (log_is_readable(log))
        log_truncation_done(log, LOG_OK);
    else
        log_truncation_done(log, log->state == LOG_OFFLINE ? log->error : log->open_error);
}

/* ---- starting -------------------------------------------------------------------------------- */

static enum log_history history_of(const struct log *log)
{
    const struct log_directory *directory = log->directory;
    if (!log_needs_recovery(log))
        return directory->clean ? LOG_AFTER_CLEAN_SHUTDOWN : LOG_AFTER_RECOVERY;
    if (log->modified || log->kind == LOG_KIND_FUTURE) return LOG_AFTER_INTERRUPTION;
    return directory->durable_watermarks ? LOG_AFTER_SYNCED_CRASH : LOG_AFTER_CRASH;
}

static struct log_policy policy_of(const struct log *log)
{
    struct log_policy policy = {.kind = log->kind,
                                .accepts_loss = log->next_load == LOG_LOAD_ACCEPTING};
    if (log->configured)
        policy.compacted = log->config.cleanup_compact ? LOG_FACT_YES : LOG_FACT_NO;
    if (!log_may_be_tiered(log)) policy.tiered = LOG_FACT_NO;
    if (log->config.remote_storage) policy.tiered = LOG_FACT_YES;
    if (log->configured || log->kind != LOG_KIND_REPLICA) policy.has_copies = LOG_FACT_NO;
    if (log->has_copies) policy.has_copies = LOG_FACT_YES;
    return policy;
}

/* `load` is zeroed. It gets all that is known without reading a file of the log. */
static void load_init(struct load *load, struct log *log)
{
    load->log = log;
    load->policy = policy_of(log);
    load->config = log->config;
    load->request = log->next_load;
    load->asked = log->topic_id;
    load->wall_ms = io_wall_ms(log->logs->io);
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    if (load->policy.accepts_loss && tail != NULL && tail->start < tail->end)
        load->empty_base = tail->end;
    load->seen = (struct log_evidence){
        .history = history_of(log),
        /* If the log knows of a missing head, this process has written the file. */
        .after_other_server = log->directory->last_writer == LAST_WRITER_OTHER_SERVER &&
                              log_loss_at(log, LOG_LOSS_HEAD) == NULL,
        .head_is_known = log->kind != LOG_KIND_REPLICA || log->modified || !log->has_dir,
        .reload_end = log->reload_end,
        .recovery_point = log->checkpoint.recovery_point,
        .watermark = log->checkpoint.watermark,
        .checkpoint_start = log->checkpoint.start,
        .cleaner = log->checkpoint.cleaner,
        .first_base = -1,
        .recovered_base = -1,
        .epochs_start = -1,
        .deleted_max = -1,
    };
    load->directory = log->has_dir ? LOAD_DIR_UNREAD : LOAD_DIR_ABSENT;
    load->stored.scrub_offset = load->stored.emptied_end = -1;
    if (log->losses != NULL) load->stored.restored = log->losses->restored;
    load->recover_from = log_needs_recovery(log) ? log->checkpoint.recovery_point : INT64_MAX;
    load->salvage.log = log;
    load->salvage.is_recovery = true;
}

/* A log without a directory is empty, and ready at once. */
static int load_empty(struct log *log)
{
    struct load load = {.mem = log->logs->mem};
    load_init(&load, log);
    int error = load_inspect(&load, NULL);
    if (error == 0 && !load_adopt_losses(&load)) error = -ENOMEM;
    load_destroy(&load);
    assert(error == 0 || error == -ENOMEM);
    if (error < 0) {
        log_close(log);
        return LOG_E_MEMORY;
    }
    load_ready(&load);
    return LOG_OK;
}

/* A retry runs alone, which needs the fewest descriptors. */
bool log_load_is_grouped(const struct log *log)
{
    return history_of(log) >= LOG_AFTER_CRASH && log->kind != LOG_KIND_METADATA &&
           log->load_error == 0 && log->truncation.task == NULL;
}

static int load_start(struct log *log, struct load_reload reload)
{
    struct logs *logs = log->logs;
    assert(log_job_may_start(log, LOG_JOB_LOAD));
    log_set_unloaded_size(log, log->has_dir ? log->unloaded_bytes + log->size_bytes : 0);
    log_set_size(log, 0); /* The job determines it again. */
    log_forget_torn_tail(log);
    log->recovery = (struct log_recovery){0};
    if (log->losses != NULL) log->losses->read_failure.state = READ_FAILURE_NONE;
    log->verified.end = log->verified.trusted_end = log->verified.stored = 0;
    log_update_begin_load(log, io_random(logs->io, IO_RANDOM_HASH));
    if (!log->has_dir) return load_empty(log);
    struct load *load = mem_get(logs->mem, sizeof(*load));
    if (load == NULL) return LOG_E_MEMORY;
    load_init(load, log);
    load->reload = reload;
    load->path = log_dir_path(log);
    load->work.grouped = log_load_is_grouped(log);
    load->work.kind = LOG_JOB_LOAD;
    load->work.run = load_run;
    load->work.finish = load_finish;
    log_set_state(log, LOG_LOADING);
    logs->recoveries->loading++;
    /* Waiting requests ask again as soon as an attempt fails. */
    log_work_add_retry(log, &load->work, log->load_error);
    log->load_error = 0;
    return LOG_LATER;
}

int log_load_start(struct log *log)
{
    return load_start(log, (struct load_reload){0});
}

int log_reload_start(struct log *log)
{
    struct load_reload reload = {.keeps_epochs = log->kind == LOG_KIND_REPLICA};
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct segment *segment = log->segments[i];
        if (segment->epochs == SEGMENT_EPOCHS_AGREE) continue;
        if (reload.unchecked.end == 0) reload.unchecked.start = segment->base;
        reload.unchecked.end = segment->base + 1;
    }
    log_close(log);
    return load_start(log, reload);
}

int log_load_preview(struct log *log,
                     const char *folder,
                     struct log_evidence *seen,
                     struct log_plan *plan,
                     struct disk_path *path)
{
    struct load load = {.io = log->logs->io, .mem = log->logs->mem, .folder = folder};
    load_init(&load, log);
    scan_begin(&load.scan, load.io, load.mem, SCAN_WINDOW_LARGE);
    int error = load_inspect(&load, NULL);
    *log_space_total(log) += log->size_bytes;
    if (error == 0 && !load_adopt_losses(&load)) error = -ENOMEM;
    if (error == 0 && load.plan.action == LOG_ACTION_OFFLINE) {
        log_fail(log, LOG_E_DAMAGED);
    } else if (error == 0) {
        log_update_end_load(log, load.replay.unstable_end);
        log_set_state(log, LOG_READY);
    }
    for (uint32_t i = 0; i < log->segment_count; i++) {
        const struct load_base *at = load_base_at(&load, log->segments[i]->base);
        log->segments[i]->swapping = at != NULL && (at->swapped & LOAD_LOG) != 0;
    }
    *seen = load.seen;
    *plan = load.plan;
    *path = load.path;
    load_end_job(&load);
    load_destroy(&load);
    return error;
}
