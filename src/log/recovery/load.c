/* load.c - loads a log from its directory, in the order of Kafka's LogLoader.
 *
 * 1. Check the topic ID, and complete or undo what a crash interrupted.
 * 2. List and open the segments.
 * 3. After an unclean shutdown, scan the batches from the recovery point on.
 * 4. Restore the offsets, leader epochs and producer state.
 *
 * Everything above the recovery point is synced before it counts as flushed. */
#include "log/recovery/load.h"

#include <errno.h>

#include "log/format/bit_flip.h"
#include "log/format/names.h"
#include "log/partition/failure.h"
#include "log/partition/loss/damage.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/partition/update.h"
#include "log/recovery/recovery.h"
#include "log/retention/retention.h"
#include "sys/say.h"

#define LOAD_RETRY_MS 100

/* ---- in the job ------------------------------------------------------------------------------ */

/* 0 or -errno. If the file cannot be replaced, the next load corrects it again. */
static int load_correct_epochs(struct load *load, struct disk_bytes *bytes)
{
    int result = bit_flip_correct(load->io, load->path.text, bytes);
    if (result < 0) return io_is_shortage(result) ? result : 0;
    load->epochs_flipped = result > 0;
    if (load->epochs_flipped)
        (void)!disk_replace(load->io, log_dir_path(load->log).text, CHECKPOINT_EPOCHS,
                            view_of(bytes->data, bytes->size_bytes));
    return 0;
}

static int load_epochs(struct load *load)
{
    struct log *log = load->log;
    struct disk_bytes bytes;
    struct disk_path path = log_path(log, CHECKPOINT_EPOCHS);
    load->path = path;
    int error = disk_read_whole(load->io, load->mem, path.text, CHECKPOINT_BYTES_MAX, &bytes);
    if (error == 0 && bytes.size_bytes > 0) error = load_correct_epochs(load, &bytes);
    if (error < 0) disk_free(load->mem, &bytes);
    if (error < 0 && !load_may_rebuild(error)) return error;
    int result = LOG_E_DAMAGED; /* A file that ends before its second line is torn. */
    if (error == 0 && bytes.size_bytes >= strlen("0\n0\n"))
        result = log_load_epochs(log, load->mem, view_of(bytes.data, bytes.size_bytes));
    if (error == 0) disk_free(load->mem, &bytes);
    load->epochs_rebuild = result == LOG_E_DAMAGED;
    if (result == LOG_OK && log->epochs.count > 0)
        load->epochs_start = log->epochs.entries[0].start;
    return result == LOG_E_MEMORY ? -ENOMEM : 0;
}

/* A segment that cannot be opened as it is, for example without its index, is recovered. So are all
 * later ones, to rebuild the producer state. */
static int load_open_all(struct load *load)
{
    struct log *log = load->log;
    for (uint32_t i = 0; i < load->base_count; i++) {
        const struct load_base *at = &load->bases[i];
        if ((at->kinds & LOAD_LOG) == 0) continue;
        struct segment *segment = segment_new(load->mem, log, at->base);
        if (segment == NULL) return -ENOMEM;
        if (!segment_push(load->mem, log, segment)) {
            log_segment_free(load->mem, segment);
            return -ENOMEM;
        }
        int result = load_segment_open(load, segment, at);
        if (result < 0) return result;
        if (result == LOG_NOT_FOUND) {
            if (load->recover_from == INT64_MAX) log->recovery.index_errors++;
            load->recover_from = MIN(load->recover_from, at->base);
        }
    }
    return 0;
}

/* Where the hole ends that a missing segment leaves, or -1 if no check could find it again. */
static int64_t load_hole_end(const struct load *load, const struct load_base *at, bool has_earlier)
{
    const struct load_base *end = load->bases + load->base_count;
    if (!has_earlier || !load->seeks_holes || !load->configured ||
        at->base < load->log->checkpoint.cleaner)
        return -1;
    while (at < end && (at->kinds & LOAD_LOG) == 0)
        at++;
    return at < end ? at->base : -1;
}

/* An index without its segment means lost records, unless a crash or a failed retention explains
 * it: retention and compaction leave .deleted files, and a segment from the recovery point on may
 * not have been synced. `has_earlier`: a segment precedes it. */
static int load_note_missing(struct load *load, const struct load_base *at, bool has_earlier)
{
    if ((at->kinds & LOAD_LOG) != 0 || at->kinds == LOAD_SNAPSHOT) return 0;
    bool interrupted =
        load->unclean || at->base < load->log->checkpoint.start || load->config.remote_storage;
    if (interrupted && at->base <= load->deleted_max) return 0;
    if (load->unclean && at->base >= load->recovery_point) return 0;
    if (load->missing_count++ == 0) load->missing_first = at->base;
    load->missing_last = at->base;
    int64_t hole_end = load_hole_end(load, at, has_earlier);
    load->lacks_segments |= hole_end < 0;
    return hole_end < 0 ? 0
                        : load_suspect(load, (struct log_loss){.start = at->base,
                                                               .end = hole_end,
                                                               .place = LOG_LOSS_HOLE});
}

/* Remove the indexes whose segment is missing. Snapshots stay. */
static int load_drop_orphans(struct load *load)
{
    uint32_t kept = 0;
    bool has_earlier = false;
    for (uint32_t i = 0; i < load->base_count; i++) {
        struct load_base *at = &load->bases[i];
        int noted = load_note_missing(load, at, has_earlier);
        if (noted < 0) return noted;
        has_earlier |= (at->kinds & LOAD_LOG) != 0;
        static const struct {
            int kind;
            const char *suffix;
        } files[] = {
            {LOAD_OFFSETS, ".index"    },
            {LOAD_TIMES,   ".timeindex"},
            {LOAD_TXNS,    ".txnindex" }
        };
        for (size_t k = 0; k < ARRAY_SIZE(files) && (at->kinds & LOAD_LOG) == 0; k++) {
            if ((at->kinds & files[k].kind) == 0) continue;
            struct segment_name name = names_segment_file(at->base, files[k].suffix);
            int error = disk_unlink_if_there(load->io, load_path(load, name.text));
            if (error < 0) return error;
            at->kinds &= ~files[k].kind;
        }
        if (at->kinds != 0) load->bases[kept++] = *at;
    }
    load->base_count = kept;
    return 0;
}

/* Take the segments from index `from` on out of the log, and keep their records. */
static int load_drop_segments(struct load *load, uint32_t from)
{
    struct log *log = load->log;
    while (log->segment_count > from) {
        struct segment *segment = log->segments[--log->segment_count];
        log->recovery.cut_bytes += segment->size_bytes;
        int error = log->kind == LOG_KIND_FUTURE
                        ? 0
                        : log_salvage_segment(&load->salvage, &load->scan, segment->base);
        if (error == 0) error = load_delete_segment(load, segment->base);
        log_segment_free(load->mem, segment);
        if (error < 0) return error;
    }
    return 0;
}

/* The active segment's indexes are in memory. Files that it did not have before the crash are not
 * created now, which saves two syncs per partition and needs no free space. */
static int load_store_indexes(struct load *load, struct segment *segment)
{
    struct log *log = load->log;
    /* The offset index is last: while it is missing, the next load recovers the segment again. */
    struct index *const indexes[] = {&segment->txns, &segment->times, &segment->offsets};
    static const char *const suffixes[] = {".txnindex", ".timeindex", ".index"};
    segment_finish_times(segment);
    for (size_t i = 0; i < ARRAY_SIZE(indexes); i++) {
        struct disk_path path = log_path(log, names_segment_file(segment->base, suffixes[i]).text);
        load->path = path;
        struct io_stat stat;
        bool optional =
            load->unclean && segment == log_active(log) && indexes[i]->width != INDEX_TXN_BYTES;
        if (optional && io_disk_stat(load->io, path.text, &stat) == -ENOENT) continue;
        int error = 0;
        if (indexes[i]->width == INDEX_TXN_BYTES && indexes[i]->count == 0)
            error = disk_unlink_if_there(load->io, path.text);
        else
            error =
                index_store_grouped(load->io, path.text, indexes[i], optional ? load->syncs : NULL);
        if (error == 0 && i == 0 && segment->txns.count > 0 &&
            load->recover_from != load->recovery_point)
            error = io_disk_sync_dir(load->io, log_dir_path(log).text);
        if (error < 0) return error;
        indexes[i]->stored = indexes[i]->count;
    }
    return 0;
}

/* Retention relies on a snapshot at every base offset. A crash may have left none, or a torn one.
 */
static int load_store_snapshot(struct load *load, int64_t base)
{
    struct producers *producers = &load->log->producers;
    struct producers_snapshot snapshot;
    if (producers->offset_end != base && !list_empty(&producers->open)) return 0;
    if (load->gap_in_transaction || producers->offset_end > base || producers->snapshot_end == base)
        return 0;
    const char *path = load_path(load, names_segment_file(base, ".snapshot").text);
    struct io_stat stat;
    if (base <= load->recovery_point && io_disk_stat(load->io, path, &stat) == 0) return 0;
    producers_snapshot_begin(producers, &snapshot);
    struct view bytes = producers_snapshot_bytes(&snapshot);
    int error = bytes.size == 0 ? -ENOMEM : disk_write_synced(load->io, path, bytes);
    producers_snapshot_free(&snapshot);
    return error;
}

static bool load_lacks_snapshot(const struct load *load, const struct segment *segment)
{
    for (uint32_t i = 0; i < load->base_count; i++)
        if (load->bases[i].base == segment->base)
            return (load->bases[i].kinds & LOAD_SNAPSHOT) == 0;
    return false;
}

/* A recovery point that was the log's end becomes the next segment's base by a roll. Sealing the
 * segment before it writes the snapshot at that base last; without it, its indexes may be missing.
 */
static bool load_follows_unsealed(const struct load *load, const struct segment *segment)
{
    return segment->base == load->recovery_point && load_lacks_snapshot(load, segment);
}

/* Read every batch of the segments from `recover_from` on. */
static int load_recover_all(struct load *load)
{
    struct log *log = load->log;
    uint32_t at = log_segment_floor(log, load->recover_from);
    if (at == UINT32_MAX) at = 0;
    if (at >= log->segment_count) return 0;
    if (at > 0 && load_follows_unsealed(load, log->segments[at])) at--;
    int error = load_resume(load, log->segments[at]);
    if (error == 0 && load->resume_bytes == 0)
        error = load_producers_replay(load, log->producers.offset_end, log->segments[at]->base);
    if (error == 0 && at > 0) error = load_store_snapshot(load, log->segments[at]->base);
    bool cut = false;
    for (; at < log->segment_count && error == 0; at++) {
        struct segment *segment = log->segments[at];
        bool last = at + 1 == log->segment_count;
        /* A sealed segment has no torn write, and a voter must not go on without its records. */
        if (log->kind == LOG_KIND_METADATA && !last &&
            !load_lacks_snapshot(load, log->segments[at + 1]))
            load->recovery_point = MAX(load->recovery_point, log->segments[at + 1]->base);
        error = load_segment_recover(load, segment, &cut);
        if (error < 0 || load->damaged) break;
        if (cut && !last) {
            if (log->segments[at + 1]->base < load->recovery_point) {
                load->damaged = true; /* Later records were flushed, so this is no torn write. */
                break;
            }
            error = load_drop_segments(load, at + 1);
            last = true;
        }
        if (error == 0) error = load_store_indexes(load, segment);
        if (error == 0 && !last) {
            error = load_store_snapshot(load, log->segments[at + 1]->base);
            segment->sealed = true;
            index_unload(load->mem, &segment->offsets);
            index_unload(load->mem, &segment->times);
        }
    }
    return error;
}

/* Remove unneeded snapshots. Those at a segment's base stay, as in Kafka, and the newest of the
 * others (resume.c). */
static int load_drop_snapshots(struct load *load)
{
    const struct log *log = load->log;
    uint32_t most = load->recover_from == INT64_MAX ? 1 : LOG_RESUME_SNAPSHOTS, others = 0;
    for (uint32_t i = load->base_count; i > 0; i--) {
        const struct load_base *at = &load->bases[i - 1];
        if ((at->kinds & LOAD_SNAPSHOT) == 0) continue;
        uint32_t floor = log_segment_floor(log, at->base);
        bool of_segment = floor != UINT32_MAX && log->segments[floor]->base == at->base;
        bool keep = floor != UINT32_MAX && at->base <= load->end && (of_segment || others < most);
        if (keep && !of_segment) others++;
        if (keep && at->base > log_active(log)->base) log_active(log)->resume_count++;
        if (keep) continue;
        struct segment_name name = names_segment_file(at->base, ".snapshot");
        int error = disk_unlink_if_there(load->io, load_path(load, name.text));
        if (error < 0) return error;
    }
    log_active(log)->resume_lone = log_active(log)->resume_count == 1;
    return 0;
}

/* Give the log one empty segment at `base`. */
static int load_begin_at(struct load *load, int64_t base)
{
    struct log *log = load->log;
    struct segment *segment = segment_new(load->mem, log, base);
    if (segment == NULL) return -ENOMEM;
    if (!segment_push(load->mem, log, segment)) {
        log_segment_free(load->mem, segment);
        return -ENOMEM;
    }
    segment->created_wall_ms = segment->modified_wall_ms = load->wall_ms;
    load->end = base;
    if (!load->has_dir || base == 0) return 0;
    segment->has_file =
        true; /* The checkpoint has no log start offset that equals a base offset. */
    return segment_create_empty(load->io, log, base);
}

/* Guessing too high would delete remote records. If the epochs do not reach below the local
 * segments, the log goes offline instead. */
int64_t load_start(const struct load *load, int64_t checkpointed)
{
    const struct log *log = load->log;
    int64_t local_start = MAX(checkpointed, log->segments[0]->base);
    if (!load->tiered || load->stray) return local_start;
    if (log->checkpoint.start < 0 && !load->epochs_rebuild) /* It was not tiered until lately. */
        return load->epochs_start < 0 ? local_start : MIN(load->epochs_start, local_start);
    /* After a crash, the epochs may have a rise that the checkpoint lacks. */
    return load->unclean ? MIN(MAX(checkpointed, load->epochs_start), local_start) : checkpointed;
}

static int load_ends(struct load *load)
{
    struct log *log = load->log;
    int64_t start = load->stray ? 0 : MAX(log->checkpoint.start, 0);
    int error = 0;
    if (log->segment_count > 0 && load->end < start) {
        /* The checkpoint's line may be about another directory of this name. */
        load->salvage_reason = LOG_REMOVAL_UNVERIFIED;
        load->salvage_first = log->segments[0]->base;
        if (log->recovery.cut_bytes > 0) error = load_store_emptied(load, start);
        if (error == 0) error = load_drop_segments(load, 0);
        log_clear_epochs(log);
        log_clear_producers(log, start);
    }
    if (error == 0 && log->segment_count == 0) error = load_begin_at(load, start);
    if (error < 0) return error;
    if (load->end < load->recovery_point)
        log->recovery.durable_lost = load->recovery_point - load->end;
    log_load_offsets(log, load_start(load, start), load->end);
    log->size_bytes = 0;
    for (uint32_t i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        int64_t end = i + 1 < log->segment_count ? log->segments[i + 1]->base : log->end;
        assert(segment->journal.direct_bytes == 0); /* Also a truncation makes new segments. */
        segment_set_flushed(segment, end);
        log->size_bytes += segment->size_bytes;
    }
    return load_verified_end(load);
}

/* The last step of a recovery, so load->path stays valid for the group. */
static int load_sync_names(struct load *load)
{
    struct log_directory *directory = load->log->directory;
    const char *path = load_path(load, NULL);
    if (load->found_at_start && directory->entries_synced)
        return sync_group_add_directory(load->syncs, load->io, path);
    const struct io_sync names[] = {{.folder = path}, {.folder = directory->path}};
    int error = io_disk_sync_all(load->io, names, ARRAY_SIZE(names));
    if (error == 0) directory->entries_synced = true;
    return error;
}

static int load_state(struct load *load)
{
    struct log *log = load->log;
    int error = load_epochs(load);
    if (error == 0) error = load_open_all(load);
    if (error == 0) error = load_check_first_snapshot(load);
    if (error == 0 && load->recover_from != INT64_MAX) error = load_recover_all(load);
    if (error < 0 || load->damaged) return error;
    if (load->epochs_rebuild && log->segment_count > 0) error = load_epochs_rebuild(load);
    if (error == 0) error = load_ends(load);
    if (error == 0) error = load_check_loss(load);
    if (error == 0) error = load_find_holes(load);
    if (error < 0) return error;
    log_truncate_epochs_from_end(log);
    if (load->unclean || log->kind == LOG_KIND_METADATA) error = load_epochs_extend(load);
    if (error < 0) return error;
    log_truncate_epochs_from_start(log);
    if (load->recover_from == INT64_MAX || log->size_bytes == 0) {
        log_clear_producers(log, 0);
        error = load_producers_snapshot(load, log->end);
        if (error == 0) error = load_producers_replay(load, log->producers.offset_end, log->end);
    }
    if (error == 0) error = load_end_compacted_transactions(load);
    if (error == 0) error = load_unstable_transactions(load);
    if (load->recover_from == INT64_MAX)
        log_active(log)->resume_bytes = log_active(log)->size_bytes;
    if (error == 0) error = load_drop_snapshots(load);
    if (error < 0 || load->recover_from == INT64_MAX) return error;
    return load_sync_names(load);
}

/* Rename the -future directory of a move that was recorded before the restart, or a -stray
 * directory that is put back. */
static int load_promote(struct load *load, const char *suffix)
{
    const struct log *log = load->log;
    int error =
        io_disk_rename(load->io, log_suffixed_path(log, suffix).text, log_dir_path(log).text);
    if (error == -ENOENT) error = 0; /* An earlier attempt has renamed it. */
    return error < 0 ? error : io_disk_sync_dir(load->io, log->directory->path);
}

static int load_directory(struct load *load)
{
    int error = load->log->kind == LOG_KIND_PROMOTED ? load_promote(load, "future") : 0;
    if (load->puts_back) error = load_promote(load, "stray");
    if (error < 0) return error;
    load->renamed = true;
    error = load_metadata(load, &load->stray);
    if (error < 0) return error;
    if (load->stray) {
        load->has_dir = false;
        load->topic_id = (struct uuid){{0}};
        load->recovery_point = 0;
        return load_ends(load);
    }
    load->salvage.topic_id = load->topic_id;
    error = load_settle_swaps(load);
    if (error == 0 && load->empty_base > 0) error = load_delete_segment(load, load->empty_base);
    if (error == 0) error = load_list(load);
    if (error == 0) error = load_read_missing_head(load);
    if (error == 0) error = load_drop_orphans(load);
    if (error == 0) error = load_state(load);
    return load->damaged && disk_is_unreadable(error) ? 0 : error;
}

static int64_t load_run(struct io *io, void *argument)
{
    struct load *load = argument;
    struct log *log = load->log;
    load->io = io;
    load->mem = &load->work.memory.mem;
    log_update_use_memory(log, load->mem);
    scan_begin(&load->scan, io, load->mem, SCAN_WINDOW_LARGE);
    int error = load->has_dir ? load_directory(load) : load_ends(load);
    if (error == 0) error = load_judge(load);
    for (uint32_t i = 0; i < log->segment_count; i++)
        segment_summarize_indexes(load->mem, log->segments[i]);
    scan_end(&load->scan);
    mem_put(load->mem, load->bases, load->base_capacity * sizeof(load->bases[0]));
    load->bases = NULL;
    load->base_capacity = 0;
    return error;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void load_ready(struct load *load)
{
    struct log *log = load->log;
    log->has_dir = load->has_dir;
    log->recovery.set_aside =
        (log_salvage_path(&load->salvage) != NULL || load->was_emptied) && !load->accepts_damage;
    log_update_end_load(log, load->unstable_end);
    log_active(log)->jitter_ms = segment_jitter(log);
    if (log->checkpoint.cleaner > log_active(log)->base) { /* The log has lost its tail. */
        log->checkpoint.cleaner = log_active(log)->base;
        log->logs->changed.cleaner_offsets = true;
    }
    log->modified |= log_needs_recovery(log) || log->recovery.index_errors > 0;
    log->retention.failed = false;
    log->logs->changed.high_watermarks |= load->lost_watermark > 0;
    if (log_needs_recovery(log)) {
        log_recovery_done(log);
        log_retention_catch_up(log);
    }
    log_set_state(log, LOG_READY);
    log_apply_tiering(log);
    log->next_load = LOG_LOAD_PLAIN;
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
        log_report(log,
                   "is offline: \"%s\" is %s at offset %lld%s; "
                   "unless another replica leads it, see `dohle repair`",
                   load->path.text, load->unreadable ? "unreadable" : "corrupt",
                   (long long)load->end, load->unreadable ? "" : ", below the recovery point");
        log_fail(log, LOG_E_DAMAGED);
    } else if (disk_is_temporary(error)) {
        log->load_error = error;
        log->open_error = error == -ENOMEM ? LOG_E_MEMORY : error;
        if (disk_is_full(error)) log->open_error = LOG_E_FULL;
        log->logs->recoveries->next_ms = io_now_ms(log->logs->io) + LOAD_RETRY_MS;
        log_error(log, error, "load", load->path.text);
    } else {
        log_report(log, "is offline: could not load \"%s\": %s", load->path.text, say_errno(error));
        log_fail(log, error);
    }
}

static void load_report_missing(const struct load *load)
{
    if (load->missing_count == 0) return;
    const struct log *log = load->log;
    log_report(log, "is missing segment \"%s\" (base offset %lld): its records are lost",
               log_path(log, names_segment_file(load->missing_first, ".log").text).text,
               (long long)load->missing_first);
    if (load->missing_count > 1)
        log_report(log, "is missing %u segments in total, the last with base offset %lld",
                   load->missing_count, (long long)load->missing_last);
}

/* Report truncated and lost records to the operator. */
static void load_report(const struct log *log)
{
    const struct log_recovery *found = &log->recovery;
    if (found->cut_bytes > 0)
        log_report(log, "was recovered to offset %lld: truncated %llu invalid bytes in \"%s\"",
                   (long long)log->end, (unsigned long long)found->cut_bytes,
                   log_dir_path(log).text);
    if (found->durable_lost > 0)
        log_report(
            log,
            "has lost offsets %lld to %lld: the log in \"%s\" ends below its recovery point; "
            "new records will reuse these offsets",
            (long long)log->end, (long long)(log->end + found->durable_lost - 1),
            log_dir_path(log).text);
}

/* Also after a failed attempt: the next one finds those records gone. */
static void load_report_removals(const struct load *load)
{
    const struct log *log = load->log;
    const char *kept_as = log_salvage_path(&load->salvage);
    if (kept_as != NULL)
        log_report_removal(log, load->salvage_reason, load->salvage_first, -1, kept_as);
    else if (log->recovery.cut_bytes > 0)
        log_report_removal(log, LOG_REMOVAL_TORN_WRITE, load->end, -1, NULL);
}

static void load_free(struct load *load)
{
    struct mem *mem = load->log->logs->mem;
    loss_list_free(mem, &load->found);
    mem_put(mem, load, sizeof(*load));
}

static void load_finish(struct log_work *work, int64_t result)
{
    struct load *load = container_of(work, struct load, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    log_update_use_memory(log, logs->mem);
    logs->recoveries->loading--;
    if (load->renamed && log->kind == LOG_KIND_PROMOTED) log->kind = LOG_KIND_REPLICA;
    *log_space_total(log) += log->size_bytes;
    uint64_t rest_bytes = log->unloaded_bytes - MIN(log->unloaded_bytes, log->size_bytes);
    log_set_unloaded_size(log, result == 0 && !load->damaged ? 0 : rest_bytes);
    if (load->stray && !load->has_dir) load_report_stray(log);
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
    load_report_missing(load); /* Even if loading failed: the indexes are already removed. */
    if (load_must_repeat(log, load, result)) {
        load_free(load);
        if (log->state == LOG_LOADING) return;
        log_notify(log, LOG_EVENT_READY);
        log_truncation_done(log, log->open_error);
        return;
    }
    if (load->puts_back && load->renamed) {
        log->next_load = LOG_LOAD_PLAIN;
        log_set_aside_changed(log->directory);
    }
    if (uuid_is_zero(log->topic_id)) log->topic_id = load->topic_id;
    if (result == 0 && !load_adopt_losses(load)) result = -ENOMEM;
    if (result == 0) log->reload_end = 0;
    if (result == 0 && !load->damaged) {
        load_ready(load);
        load_report(log);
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

/* A log without a directory is empty, and ready at once. */
static int load_empty(struct log *log)
{
    struct logs *logs = log->logs;
    struct load load = {.log = log,
                        .mem = logs->mem,
                        .wall_ms = io_wall_ms(logs->io),
                        .head_is_known = true,
                        .accepts_damage = log->next_load == LOG_LOAD_ACCEPTING,
                        .epochs_start = -1,
                        .scrub_offset = -1};
    int error = load_ends(&load);
    if (error == 0) error = load_judge(&load);
    if (error == 0 && !load_adopt_losses(&load)) error = -ENOMEM;
    loss_list_free(logs->mem, &load.found);
    assert(error == 0 || error == -ENOMEM);
    if (error < 0) {
        log_close(log);
        return LOG_E_MEMORY;
    }
    load_ready(&load);
    return LOG_OK;
}

static bool load_found_at_start(const struct log *log)
{
    return log_needs_recovery(log) && !log->modified && log->kind != LOG_KIND_FUTURE;
}

/* A retry runs alone, which needs the fewest descriptors. */
bool log_load_is_grouped(const struct log *log)
{
    return load_found_at_start(log) && log->kind != LOG_KIND_METADATA && log->load_error == 0 &&
           log->truncation.task == NULL;
}

int log_load_start(struct log *log)
{
    struct logs *logs = log->logs;
    assert(log_job_may_start(log, LOG_JOB_LOAD));
    log_set_unloaded_size(log, log->has_dir ? log->unloaded_bytes + log->size_bytes : 0);
    log_set_size(log, 0); /* The job determines it again. */
    log->recovery = (struct log_recovery){0};
    log->verified.end = log->verified.trusted_end = log->verified.stored = 0;
    log_update_begin_load(log, io_random(logs->io, IO_RANDOM_HASH));
    if (!log->has_dir) return load_empty(log);
    struct load *load = mem_get(logs->mem, sizeof(*load));
    if (load == NULL) return LOG_E_MEMORY;
    load->log = log;
    load->salvage = (struct log_salvage){.log = log, .is_recovery = true};
    load->has_dir = true;
    load->deleted_max = load->epochs_start = load->scrub_offset = -1;
    load->tiered = log_may_be_tiered(log);
    load->path = log_dir_path(log);
    load->config = log->config;
    load->unclean = log_needs_recovery(log);
    load->found_at_start = load_found_at_start(log);
    load->work.grouped = log_load_is_grouped(log);
    load->wall_ms = io_wall_ms(logs->io);
    load->asked = log->topic_id;
    load->configured = log->configured;
    load->has_copies = log->has_copies || (!log->configured && log->kind == LOG_KIND_REPLICA);
    load->after_clean_shutdown = log->directory->clean && !load->unclean;
    load->head_is_known = log->kind != LOG_KIND_REPLICA || log->modified;
    load->puts_back = log->next_load == LOG_LOAD_PUT_BACK;
    load->accepts_damage = log->next_load == LOG_LOAD_ACCEPTING;
    const struct log_loss *tail = log_loss_at(log, LOG_LOSS_TAIL);
    if (load->accepts_damage && tail != NULL && tail->start < tail->end)
        load->empty_base = tail->end;
    load->seeks_holes = log->kind == LOG_KIND_REPLICA && (!log->modified || load->accepts_damage) &&
                        !log->config.cleanup_compact;
    load->recovery_point = log->checkpoint.recovery_point;
    load->reload_end = log->reload_end;
    load->recover_from = log_needs_recovery(log) ? log->checkpoint.recovery_point : INT64_MAX;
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
