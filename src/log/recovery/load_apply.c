/* load_apply.c - makes a log's files what the plan says. No other part of loading writes.
 *
 * A loss is recorded before any record is removed, and damage is truncated only after what follows
 * it is set aside. So a crash at any point leaves files that give the same plan. Everything above
 * the recovery point is synced before it counts as flushed. */
#include <errno.h>

#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "log/format/verified_offset.h"
#include "log/partition/partition_dir.h"
#include "log/partition/segment_list.h"
#include "log/recovery/load.h"

static int sync_folder(struct load *load)
{
    return io_disk_sync_dir(load->io, load_path(load, NULL));
}

static int remove_files(struct load *load, int64_t base, int kinds)
{
    int error = 0;
    for (int kind = LOAD_LOG; kind <= kinds && error == 0; kind *= 2)
        if ((kinds & kind) != 0)
            error = disk_unlink_if_there(load->io,
                                         load_file_path(load, base, (enum load_file_kind)kind));
    return error;
}

/* ---- the directory --------------------------------------------------------------------------- */

int load_promote(struct load *load)
{
    const struct log *log = load->log;
    if (load->request != LOG_LOAD_PUT_BACK && log->kind != LOG_KIND_PROMOTED) return 0;
    const char *suffix = load->request == LOG_LOAD_PUT_BACK ? "stray" : "future";
    int error =
        io_disk_rename(load->io, log_suffixed_path(log, suffix).text, load_path(load, NULL));
    if (error == -ENOENT) error = 0; /* An earlier attempt has renamed it. */
    return error < 0 ? error : io_disk_sync_dir(load->io, log->directory->path);
}

static int set_directory_aside(struct load *load)
{
    struct log_dir_rename rename;
    struct io_stat stat;
    log_dir_rename_init(&rename, load->log, true);
    int error = log_dir_rename_run(load->io, &rename);
    /* If only the sync is missing, the checkpoint before the new directory makes up for it. */
    if (io_is_shortage(error) && io_disk_stat(load->io, rename.to.text, &stat) == 0) error = 0;
    if (error == 0) load->directory = LOAD_DIR_SET_ASIDE;
    return error;
}

/* ---- changes that lose no record ------------------------------------------------------------- */

static int store_topic_id(struct load *load)
{
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(load->topic_id, text);
    (void)load_path(load, PARTITION_METADATA_NAME);
    return disk_replace(load->io, log_dir_path(load->log).text, PARTITION_METADATA_NAME,
                        view_of(text, size));
}

struct leftover_removal {
    struct load *load;
    bool (*selects)(struct load *load, const char *name);
    int error;
};

static bool remove_leftover(void *context, const char *name)
{
    struct leftover_removal *removal = context;
    if (removal->selects(removal->load, name))
        removal->error = disk_unlink_if_there(removal->load->io, load_path(removal->load, name));
    return removal->error == 0;
}

static int remove_selected(struct load *load, bool (*selects)(struct load *load, const char *name))
{
    struct leftover_removal removal = {.load = load, .selects = selects};
    int error = io_disk_list(load->io, log_dir_path(load->log).text, remove_leftover, &removal);
    return error < 0 ? error : removal.error;
}

/* Only the .cleaned files show that a swap is incomplete, so they are removed after its files. */
static int remove_leftovers(struct load *load, int fixes)
{
    if ((fixes & LOAD_FIX_SWAPS) != 0) {
        int error = remove_selected(load, load_is_invalid_swap);
        if (error == 0) error = sync_folder(load);
        if (error < 0) return error;
    }
    return remove_selected(load, load_is_leftover);
}

static int complete_swaps(struct load *load)
{
    int error = 0;
    for (uint32_t i = 0; i < load->base_count && error == 0; i++) {
        struct load_base *at = &load->bases[i];
        int swapped = at->swapped;
        at->swapped = 0; /* The replaced files have the plain names. */
        error = remove_files(load, at->base, at->replaced);
        at->swapped = swapped;
    }
    /* The replaced segments must be gone for good before the .swap files lose their suffix. */
    if (error == 0) error = sync_folder(load);
    for (uint32_t i = 0; i < load->base_count; i++) {
        struct load_base *at = &load->bases[i];
        for (int kind = LOAD_LOG; kind <= LOAD_SNAPSHOT && error == 0; kind *= 2) {
            if ((at->swapped & kind) == 0) continue;
            struct disk_path from =
                disk_path_of(load_file_path(load, at->base, (enum load_file_kind)kind));
            at->swapped &= ~kind;
            error = io_disk_rename(load->io, from.text,
                                   load_file_path(load, at->base, (enum load_file_kind)kind));
            /* Beside a .log.swap file, a renamed index would count as the replaced segment's. */
            if (error == 0 && kind == LOAD_LOG) error = sync_folder(load);
        }
    }
    return error < 0 ? error : sync_folder(load);
}

/* A segment's offset index goes first, because its absence makes the next load rebuild the others.
 */
static int remove_obsolete(struct load *load, struct load_base *at)
{
    int first = (at->kinds & LOAD_LOG) != 0 ? at->obsolete & LOAD_OFFSETS : 0;
    int error = remove_files(load, at->base, first);
    if (error == 0 && first != 0) error = sync_folder(load);
    if (error == 0) error = remove_files(load, at->base, at->obsolete & ~first);
    at->obsolete = 0;
    return error;
}

static int apply_fixes(struct load *load)
{
    int fixes = load->fixes;
    load->fixes = 0;
    int error = (fixes & LOAD_FIX_LEFTOVERS) != 0 ? remove_leftovers(load, fixes) : 0;
    if (error == 0 && (fixes & LOAD_FIX_TOPIC_ID) != 0) error = store_topic_id(load);
    if (error == 0 && (fixes & LOAD_FIX_SWAPS) != 0) error = complete_swaps(load);
    for (uint32_t i = 0; i < load->base_count && error == 0; i++)
        if (load->bases[i].obsolete != 0) error = remove_obsolete(load, &load->bases[i]);
    if (error == 0 && (fixes & LOAD_FIX_EPOCHS) != 0) /* Otherwise the next load corrects them. */
        (void)disk_replace(load->io, load_path(load, NULL), CHECKPOINT_EPOCHS,
                           view_of(load->corrected_epochs.data, load->corrected_epochs.size_bytes));
    if (error == 0 && (fixes & LOAD_FIX_SNAPSHOT) != 0)
        error = disk_write_synced(
            load->io, load_file_path(load, load->seen.first_base, LOAD_SNAPSHOT), VIEW_EMPTY);
    if (error == 0 && (fixes & LOAD_FIX_VERIFIED) != 0)
        error = disk_unlink_if_there(load->io, load_path(load, VERIFIED_OFFSET_NAME));
    if (error == 0 && (fixes & (LOAD_FIX_SNAPSHOT | LOAD_FIX_VERIFIED)) != 0)
        error = sync_folder(load);
    return error;
}

/* ---- recovered segments ---------------------------------------------------------------------- */

/* The bytes may be only in the page cache: after a failed sync the kernel treats such pages as
 * clean, and a later sync, even by another process, would skip them. */
static int rewrite_unsynced(struct load *load, struct io_file *file)
{
    uint32_t end = load->unsynced.end_bytes;
    for (uint32_t at = load->unsynced.at_bytes; at < end; at += SCAN_WINDOW_LARGE) {
        scan_seek(&load->scan, file, at, end);
        struct view bytes = scan_peek(&load->scan, MIN(end - at, SCAN_WINDOW_LARGE));
        int64_t result = bytes.null ? load->scan.error
                                    : io_disk_write(load->io, file, bytes.data, bytes.size, at);
        if (result < 0) return (int)result;
    }
    return 0;
}

/* Make the segment that was recovered last durable, up to its last valid batch. */
static int flush_segment(struct load *load, struct sync_group *syncs)
{
    const struct load_unsynced *segment = &load->unsynced;
    uint32_t cut_bytes = load->seen.stop.rest_bytes;
    struct io_file *file = NULL;
    int error = load_open_file(load, segment->base, IO_OPEN_WRITE, &file);
    if (error < 0) return error;
    load->log->recovery.cut_bytes += cut_bytes;
    if (cut_bytes > 0) error = io_disk_truncate(load->io, file, segment->end_bytes);
    if (error == 0) error = rewrite_unsynced(load, file);
    if (error == 0) {
        /* The records are unchanged, and verified_offset.h relies on the time. */
        if (cut_bytes == 0 && segment->at_bytes < segment->end_bytes)
            io_disk_set_modified(load->io, file, segment->modified_wall_ms);
        error = sync_group_add_file(syncs, load->io, file);
        file = NULL;
    }
    load_close_file(load, file);
    return error;
}

static bool has_deferred_index(const struct load *load)
{
    return load->deferred.offsets.width != 0;
}

/* The active segment's indexes are in memory. Files that it did not have before the crash are not
 * created now, which saves two syncs per partition and needs no free space. */
static int store_indexes(struct load *load, struct segment *segment)
{
    struct log *log = load->log;
    /* The offset index is last: while it is missing, the next load recovers the segment again. */
    struct index *const indexes[] = {&segment->txns, &segment->times, &segment->offsets};
    static const char *const suffixes[] = {".txnindex", ".timeindex", ".index"};
    segment_finish_times(segment);
    for (size_t i = 0; i < ARRAY_SIZE(indexes); i++) {
        if (indexes[i] == &segment->offsets && has_deferred_index(load) &&
            segment->base == load->deferred.base)
            continue;
        struct disk_path path = log_path(log, names_segment_file(segment->base, suffixes[i]).text);
        load->path = path;
        struct io_stat stat;
        bool optional = log_plan_recovers(&load->seen) && segment == log_active(log) &&
                        indexes[i]->width != INDEX_TXN_BYTES;
        if (optional && io_disk_stat(load->io, path.text, &stat) == -ENOENT) continue;
        int error = 0;
        if (indexes[i]->width == INDEX_TXN_BYTES && indexes[i]->count == 0)
            error = disk_unlink_if_there(load->io, path.text);
        else
            error =
                index_store_grouped(load->io, path.text, indexes[i], optional ? load->syncs : NULL);
        if (optional && disk_is_full(error) && disk_unlink_if_there(load->io, path.text) == 0)
            continue;
        if (error == 0 && i == 0 && segment->txns.count > 0 &&
            load->recover_from != load->seen.recovery_point)
            error = io_disk_sync_dir(load->io, log_dir_path(log).text);
        if (error < 0) return error;
        indexes[i]->stored = indexes[i]->count;
    }
    return 0;
}

static bool skipped_unreadable_batches(const struct load *load)
{
    for (uint32_t i = 0; i < load->found.count; i++)
        if (load->found.items[i].unreadable) return true;
    return false;
}

/* Indexes that were built without unreadable batches can lack aborted transactions. A log that
 * opens checks those batches again. Otherwise the missing offset index makes the next load recover
 * this segment and all later ones. */
static int defer_offset_index(struct load *load, const struct segment *segment)
{
    if (has_deferred_index(load) || !skipped_unreadable_batches(load)) return 0;
    load->deferred.base = segment->base;
    load->deferred.offsets = index_new(INDEX_OFFSET_BYTES);
    if (!index_copy(load->mem, &load->deferred.offsets, &segment->offsets)) return -ENOMEM;
    int error = remove_files(load, segment->base, LOAD_OFFSETS);
    return error < 0 ? error : sync_folder(load);
}

static int store_deferred_index(struct load *load)
{
    if (!has_deferred_index(load)) return 0;
    return index_store(load->io, load_file_path(load, load->deferred.base, LOAD_OFFSETS),
                       &load->deferred.offsets);
}

/* Retention relies on a snapshot at every base offset. A crash may have left none, or a torn one.
 */
static int store_snapshot(struct load *load, int64_t base)
{
    struct producers *producers = &load->log->producers;
    struct producers_snapshot snapshot;
    /* The next load may be able to read them, but would trust a snapshot that lacks them. */
    if (skipped_unreadable_batches(load)) return 0;
    if (producers->offset_end != base && !list_empty(&producers->open)) return 0;
    if (load->replay.gap_in_transaction || producers->offset_end > base ||
        producers->snapshot_end == base)
        return 0;
    const char *path = load_file_path(load, base, LOAD_SNAPSHOT);
    struct io_stat stat;
    if (base <= load->seen.recovery_point && io_disk_stat(load->io, path, &stat) == 0) return 0;
    producers_snapshot_begin(producers, &snapshot);
    struct view bytes = producers_snapshot_bytes(&snapshot);
    int error = bytes.size == 0 ? -ENOMEM : disk_write_synced(load->io, path, bytes);
    producers_snapshot_free(&snapshot);
    return error;
}

/* This precedes the indexes and snapshots that lack the skipped batches, because a load that trusts
 * those skips nothing. A full disk must not keep the log closed, so then a later store adds it. */
static int store_unreplayed_end(struct load *load)
{
    int64_t end = load->replay.skipped_end;
    if (load->policy.kind != LOG_KIND_REPLICA ||
        end <= MAX(load->stored.unreplayed_end, load->seen.checkpoint_start))
        return 0;
    struct partition_state_line line = {PARTITION_STATE_UNREPLAYED, 0, end};
    int error = partition_state_add(load->io, load->mem, load_path(load, NULL), line);
    if (error == 0) load->stored.unreplayed_end = end;
    return disk_is_full(error) ? 0 : error;
}

int load_apply_boundary(struct load *load, struct segment *previous, int64_t base)
{
    assert(load->seen.stop.kind == LOG_OBSTACLE_NONE);
    int error = apply_fixes(load);
    if (error == 0) error = store_unreplayed_end(load);
    if (error == 0 && previous != NULL) error = flush_segment(load, NULL);
    if (error == 0 && previous != NULL) error = defer_offset_index(load, previous);
    if (error == 0 && previous != NULL) error = store_indexes(load, previous);
    return error < 0 ? error : store_snapshot(load, base);
}

/* ---- losses ---------------------------------------------------------------------------------- */

/* After another restart, the empty log would look as if all its records were deleted, and could win
 * an election. */
static int store_emptied(struct load *load)
{
    if (load->log->kind != LOG_KIND_REPLICA || load->policy.accepts_loss) return 0;
    load->stored.emptied_end = load->plan.end;
    struct sink text;
    sink_init(&text, load->mem, UINT32_MAX);
    partition_state_print(&text,
                          (struct partition_state_line){PARTITION_STATE_EMPTIED,
                                                        load->log->emptied_epoch, load->plan.end});
    unaccepted_losses_print(&load->stored.unaccepted, load->plan.end, &text);
    partition_state_finish(&text);
    int error = text.fault != SINK_OK ? -ENOMEM
                                      : disk_replace(load->io, load_path(load, NULL),
                                                     PARTITION_STATE_NAME, sink_view(&text));
    sink_free(&text);
    return disk_is_full(error) ? 0 : error;
}

static int record_losses(struct load *load)
{
    int error = 0;
    if (load->plan.marks_loss)
        error = loss_marker_write(load->io, load_path(load, NULL), load_tail(load));
    else if ((load->extra_files & LOAD_LOSS_MARKER) != 0 && !load->seen.has_loss_marker)
        (void)loss_marker_remove(load->io, load_path(load, NULL));
    if (error < 0 && !disk_is_full(error)) return error;
    bool emptied =
        load->plan.action == LOG_ACTION_RESTART && load->seen.stop.kind != LOG_OBSTACLE_NONE;
    return emptied ? store_emptied(load) : 0;
}

/* After a truncation or a crash, the log may get other batches from its active segment on. */
static int retract_held(struct load *load)
{
    struct offset_span rest = {log_active(load->log)->base, INT64_MAX};
    if (!gap_held_remove(&load->stored.held, rest)) return 0;
    return partition_state_retract(load->io, load->mem, load_path(load, NULL), rest.start);
}

/* Those of the dropped segments that begin above `base`, from the newest on. */
static int set_segments_aside(struct load *load, int64_t base)
{
    int error = 0;
    bool removed = false;
    for (uint32_t i = load->base_count; i-- > 0 && load->bases[i].base > base && error == 0;) {
        struct load_base *at = &load->bases[i];
        if (at->dropped == 0) continue;
        if (load->policy.kind != LOG_KIND_FUTURE)
            error = log_salvage_segment(&load->salvage, &load->scan, at->base);
        if (error == 0) error = remove_files(load, at->base, at->dropped);
        at->dropped = 0;
        removed = true;
    }
    return error == 0 && removed ? sync_folder(load) : error;
}

/* A torn write cannot be told from corruption by its position, because the recovery point may be
 * old or missing. So the bytes are always kept if a valid batch follows. */
static int set_tail_aside(struct load *load)
{
    const struct log_obstacle *stop = &load->seen.stop;
    struct log_salvage_range tail = {NULL, stop->at_bytes,
                                     (uint64_t)stop->at_bytes + stop->rest_bytes, stop->start};
    int error = load_open_file(load, stop->segment, IO_OPEN_WRITE, &tail.file);
    if (error < 0) return error;
    if (load->policy.kind != LOG_KIND_FUTURE)
        error =
            log_salvage_tail(&load->salvage, &load->scan, &tail, !load->plan.keeps_invalid_tail);
    load_close_file(load, tail.file);
    return error < 0 ? error : set_segments_aside(load, stop->segment);
}

/* The checkpoint has no log start offset that equals a base offset, so a file must have it. */
static int restart(struct load *load)
{
    int error = set_segments_aside(load, -1);
    if (error < 0 || load->plan.end == 0) return error;
    log_active(load->log)->has_file = true;
    return segment_create_empty(load->io, load->log, load->plan.end);
}

/* ---- the plan -------------------------------------------------------------------------------- */

/* Remove unneeded snapshots. Those at a segment's base stay, as in Kafka, and the newest of the
 * others (resume.c). */
static int drop_snapshots(struct load *load)
{
    const struct log *log = load->log;
    uint32_t most = load->recover_from == INT64_MAX ? 1 : LOG_RESUME_SNAPSHOTS, others = 0;
    for (uint32_t i = load->base_count; i > 0; i--) {
        const struct load_base *at = &load->bases[i - 1];
        if ((at->kinds & LOAD_SNAPSHOT) == 0) continue;
        uint32_t floor = log_segment_floor(log, at->base);
        bool of_segment = floor != UINT32_MAX && log->segments[floor]->base == at->base;
        bool keep =
            floor != UINT32_MAX && at->base <= load->plan.end && (of_segment || others < most);
        if (keep && !of_segment) others++;
        if (keep && at->base > log_active(log)->base) log_active(log)->resume_count++;
        if (keep) continue;
        int error = remove_files(load, at->base, LOAD_SNAPSHOT);
        if (error < 0) return error;
    }
    log_active(log)->resume_lone = log_active(log)->resume_count == 1;
    return 0;
}

/* The last step of a recovery, so load->path stays valid for the group. */
static int sync_names(struct load *load)
{
    struct log_directory *directory = load->log->directory;
    const char *path = load_path(load, NULL);
    if (load->seen.history >= LOG_AFTER_CRASH && directory->entries_synced)
        return sync_group_add_directory(load->syncs, load->io, path);
    const struct io_sync names[] = {{.folder = path}, {.folder = directory->path}};
    int error = io_disk_sync_all(load->io, names, ARRAY_SIZE(names));
    if (error == 0) directory->entries_synced = true;
    return error;
}

int load_apply(struct load *load)
{
    enum log_action action = load->plan.action;
    bool recovered = load->seen.recovered_base >= 0;
    if (load->directory == LOAD_DIR_FOREIGN) return set_directory_aside(load);
    assert(load->directory == LOAD_DIR_OWN);
    load->salvage.topic_id = load->topic_id;
    int error = apply_fixes(load);
    if (error < 0 || action == LOG_ACTION_OFFLINE) return error;
    error = store_unreplayed_end(load);
    if (error == 0) error = store_deferred_index(load);
    if (error == 0) error = record_losses(load);
    if (error == 0 && load->seen.stop.kind != LOG_OBSTACLE_NONE) error = set_tail_aside(load);
    /* A truncation must be durable before other files change. */
    if (error == 0 && recovered)
        error = flush_segment(load, action == LOG_ACTION_KEEP ? load->syncs : NULL);
    if (error == 0 && action == LOG_ACTION_RESTART)
        error = restart(load);
    else if (error == 0 && recovered)
        error = store_indexes(load, log_active(load->log));
    if (error < 0) return error;
    load->log->recovery.cut_bytes += load->dropped_bytes;
    error = retract_held(load);
    if (error == 0) error = drop_snapshots(load);
    return error < 0 || load->recover_from == INT64_MAX ? error : sync_names(load);
}
