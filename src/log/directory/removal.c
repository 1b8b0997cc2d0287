/* removal.c - see removal.h. */
#include "log/directory/removal.h"

#include <errno.h>
#include <string.h>

#include "io/shrink.h"
#include "log/directory/freeing.h"
#include "log/format/disk_tree.h"
#include "log/format/loss_marker.h"
#include "log/format/missing_segments.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/partition_state.h"
#include "log/format/set_aside.h"
#include "log/format/verified_offset.h"
#include "log/partition/failure.h"

#define RETRY_MS     250
#define FULL_POLL_MS 1000 /* Another shard may find the disk full. */
#define PAUSE_MS     3    /* After each step, so that commits get the device. */

/* ---- the jobs -------------------------------------------------------------------------------- */

enum {
    REMOVAL_UNFINISHED = 1, /* The job is repeated when its large file has been freed. */
    REMOVAL_KEPT,           /* The directory has other files, and is a -stray one now. */
};

struct walk {
    struct io *io;
    const char *path;
    struct log_freeing *freeing;
    int result;
};

/* Whether `suffix` consists of extensions that a segment's files get, such as ".log.swap". */
static bool has_segment_extensions(const char *suffix)
{
    static const char *const extensions[] = {".log",      ".index",    ".timeindex",
                                             ".txnindex", ".snapshot", ".deleted",
                                             ".cleaned",  ".swap",     ".corrupt"};
    if (*suffix == '\0') return false;
    for (size_t size; *suffix != '\0'; suffix += size) {
        bool is_known = false;
        size = 1 + strcspn(suffix + 1, ".");
        for (size_t i = 0; i < ARRAY_SIZE(extensions); i++)
            is_known |= view_is(view_of(suffix, size), extensions[i]);
        if (!is_known) return false;
    }
    return true;
}

/* Whether Dohle or Kafka gives a file in a partition directory this name. */
static bool is_log_file(const char *name)
{
    static const char *const names[] = {
        CHECKPOINT_EPOCHS,     PARTITION_METADATA_NAME,    PARTITION_STATE_NAME, LOSS_MARKER_NAME,
        MISSING_SEGMENTS_NAME, MISSING_SEGMENTS_COPY_NAME, VERIFIED_OFFSET_NAME};
    int64_t base;
    if (strlen(name) >= sizeof(struct segment_name)) return false;
    const char *extension = strrchr(name, '.');
    bool temporary = extension != NULL && strcmp(extension, ".tmp") == 0;
    const char *suffix = names_parse_segment_file(name, &base);
    if (suffix != NULL) return temporary || has_segment_extensions(suffix);
    struct view stem = view_of(name, temporary ? (size_t)(extension - name) : strlen(name));
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (view_is(stem, names[i])) return true;
    return false;
}

static bool remove_log_file(void *context, const char *name)
{
    struct walk *walk = context;
    int64_t base;
    if (!is_log_file(name)) return true;
    const char *suffix = names_parse_segment_file(name, &base);
    int error = suffix != NULL && strncmp(suffix, ".log", strlen(".log")) == 0
                    ? freeing_unlink(walk->io, walk->freeing, walk->path, name)
                    : io_disk_unlink(walk->io, disk_join(walk->path, name).text);
    if (!disk_is_bad_path(error)) walk->result = error;
    if (walk->freeing->file != NULL) walk->result = REMOVAL_UNFINISHED;
    return walk->result == 0;
}

static bool find_other_file(void *context, const char *name)
{
    bool *found = context;
    *found = !is_log_file(name);
    return !*found;
}

static struct disk_path stray_path(const char *deleted)
{
    struct disk_path path = disk_path_of(deleted);
    memcpy(strrchr(path.text, '-'), "-stray", sizeof("-stray"));
    return path;
}

/* Other files cannot stay in a -delete directory: Kafka would remove them, and a start would take a
 * lost partition of that name for a deleted one. If `path` is a link, they stay where they are. */
static int remove_directory(struct io *io, const char *path)
{
    bool has_others = false;
    if (names_parse(strrchr(path, '/') + 1).kind == NAMES_DELETE) {
        int error = io_disk_list(io, path, find_other_file, &has_others);
        if (error < 0 && !disk_is_bad_path(error)) return error;
    }
    if (!has_others) return disk_remove_tree(io, path);
    int error = io_disk_unlink(io, path);
    if (error != -EISDIR) return error;
    error = io_disk_rename(io, path, stray_path(path).text);
    return error < 0 ? error : REMOVAL_KEPT;
}

static int remove_segment(struct io *io, const struct removal *removal, struct log_freeing *freeing)
{
    static const char *const suffixes[] = {".index.deleted", ".timeindex.deleted",
                                           ".txnindex.deleted", ".snapshot.deleted"};
    int error = freeing_unlink(io, freeing, removal->path,
                               names_segment_file(removal->base, ".log.deleted").text);
    for (size_t i = 0; i < ARRAY_SIZE(suffixes) && error == 0; i++) {
        struct segment_name name = names_segment_file(removal->base, suffixes[i]);
        error = disk_unlink_if_there(io, disk_join(removal->path, name.text).text);
    }
    return error;
}

static int64_t removal_run(struct io *io, void *argument)
{
    const struct removal *removal = argument;
    struct log_freeing *freeing = &removal->directory->removals.freeing;
    if (removal->base >= 0) return remove_segment(io, removal, freeing);
    if (removal->is_file) return disk_unlink_if_there(io, removal->path);
    if (removal->emptied) return remove_directory(io, removal->path);
    struct walk walk = {.io = io, .path = removal->path, .freeing = freeing};
    int error = io_disk_list(io, removal->path, remove_log_file, &walk);
    return error < 0 && !disk_is_bad_path(error) ? error : walk.result;
}

static int64_t step_run(struct io *io, void *argument)
{
    struct log_directory *directory = argument;
    freeing_step(io, &directory->removals.freeing, directory->path);
    return 0;
}

/* ---- the pace -------------------------------------------------------------------------------- */

static bool is_full(const struct log_directory *directory)
{
    return directory->reserve->full;
}

/* The limit is the node's, so the unfreed bytes of all its directories count. */
static bool is_at_disk_limit(const struct logs *logs)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error == 0)
            bytes += log_directory_shared(&logs->directories[i])->removals.bytes;
    return bytes > 0 && logs_space_used(logs) + bytes >= logs->space.max;
}

static bool must_hurry(const struct log_directory *directory)
{
    return is_full(directory) || is_at_disk_limit(directory->logs) || directory->logs->stopping ||
           directory->error != 0;
}

/* A step frees at least what the shard has written since the previous one, so that removals keep up
 * with any rate. Small files share a step. */
static void start_job(struct log_directory *directory, bool at_once)
{
    struct log_removals *removals = &directory->removals;
    uint64_t unit_bytes = io_disk_shrink_unit_bytes(directory->logs->io);
    if (removals->state == REMOVALS_IDLE) removals->written_bytes = 0;
    if (at_once || unit_bytes == 0) {
        removals->freeing.step_bytes = removals->freeing.freed_bytes = 0;
    } else if (removals->state != REMOVALS_IN_STEP) {
        uint64_t units = MAX(2 * removals->written_bytes / unit_bytes, UINT64_C(1));
        removals->freeing.step_bytes = units * unit_bytes;
        removals->freeing.freed_bytes = removals->written_bytes = 0;
    }
    removals->state = REMOVALS_RUNNING;
    directory->logs->in_flight++;
}

static void end_job(struct log_directory *directory)
{
    struct log_removals *removals = &directory->removals;
    const struct log_freeing *freeing = &removals->freeing;
    assert(removals->state == REMOVALS_RUNNING);
    directory->logs->in_flight--;
    if (freeing->step_bytes == 0) {
        removals->state = REMOVALS_IDLE;
    } else if (freeing->freed_bytes < freeing->step_bytes) {
        removals->state = REMOVALS_IN_STEP;
    } else {
        removals->state = REMOVALS_PAUSED;
        removals->resume_ms = io_now_ms(directory->logs->io) + PAUSE_MS;
    }
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void reduce_count(struct log_directory *directory, uint64_t *bytes, uint64_t left_bytes)
{
    left_bytes = MIN(left_bytes, *bytes);
    log_removal_count(directory, -(int64_t)(*bytes - left_bytes));
    *bytes = left_bytes;
}

static void step_done(struct io_op *op)
{
    struct log_directory *directory = container_of(op, struct log_directory, removals.step_op);
    struct log_removals *removals = &directory->removals;
    end_job(directory);
    reduce_count(directory, &removals->open_bytes, removals->freeing.size_bytes);
}

static void removal_done(struct io_op *op)
{
    struct removal *removal = container_of(op, struct removal, op);
    struct log_directory *directory = removal->directory;
    struct log_removals *removals = &directory->removals;
    struct logs *logs = directory->logs;
    end_job(directory);
    assert(removals->open_bytes == 0);
    removals->open_bytes = MIN(removal->bytes, removals->freeing.size_bytes);
    removal->bytes -= removals->open_bytes;
    if (op->result == REMOVAL_UNFINISHED) return;
    if (disk_is_bad_path(op->result)) {
        logs_say(logs, "could not remove deleted files from \"%s\": %s; remove them manually",
                 removal->path, say_errno((int)op->result));
    } else if (op->result < 0) {
        removals->retry_ms = io_now_ms(logs->io) + RETRY_MS;
        log_directory_error(directory, op->result, "remove deleted files from", removal->path);
        return;
    }
    reduce_count(directory, &removal->bytes, 0);
    if (op->result == REMOVAL_KEPT)
        logs_say(logs, "keeping \"%s\": the deleted log's directory had files that are not Dohle's",
                 stray_path(removal->path).text);
    if (op->result == REMOVAL_KEPT ||
        (removal->emptied && set_aside_is_name(strrchr(removal->path, '/') + 1)))
        log_set_aside_changed(directory);
    if (removal->base >= 0 || removal->emptied) {
        removal_free(removal);
        return;
    }
    removal->emptied = true;
    list_remove(&removal->link);
    list_append(&removals->emptied, &removal->link);
}

/* NULL: none is due before `*next_ms`. */
static struct removal *next_due(struct log_directory *directory, int64_t now_ms, int64_t *next_ms)
{
    struct log_removals *removals = &directory->removals;
    *next_ms = INT64_MAX;
    if (directory->error != 0) return NULL;
    if (now_ms < removals->retry_ms) {
        *next_ms = removals->retry_ms;
        return NULL;
    }
    if (!list_empty(&removals->emptied)) {
        struct removal *next = container_of(removals->emptied.next, struct removal, link);
        if (log_checkpoint_passed(directory, next->barrier)) return next;
    }
    if (list_empty(&removals->delayed)) return NULL;
    struct removal *next = container_of(removals->delayed.next, struct removal, link);
    if (logs_counts_space(directory->logs) || is_full(directory) || next->at_ms <= now_ms)
        return next;
    *next_ms = logs_other_shards(directory->logs) == 0 ? next->at_ms
                                                       : MIN(next->at_ms, now_ms + FULL_POLL_MS);
    return NULL;
}

int64_t log_removal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct log_removals *removals = &directory->removals;
    if (removals->state == REMOVALS_RUNNING) return INT64_MAX;
    if (removals->state == REMOVALS_PAUSED && now_ms < removals->resume_ms &&
        !must_hurry(directory))
        return removals->resume_ms;
    if (removals->freeing.file != NULL) {
        start_job(directory, must_hurry(directory));
        removals->step_op.done = step_done;
        log_directory_job(directory, &removals->step_op, step_run, directory);
        return INT64_MAX;
    }
    int64_t next_ms;
    struct removal *next = next_due(directory, now_ms, &next_ms);
    if (next == NULL) {
        removals->state = REMOVALS_IDLE;
        return next_ms;
    }
    /* Under a disk limit, only bytes that are counted may linger. */
    bool uncounted = logs_counts_space(directory->logs) && next->bytes == 0;
    start_job(directory, uncounted || must_hurry(directory));
    next->op.done = removal_done;
    log_directory_job(directory, &next->op, removal_run, next);
    return INT64_MAX;
}
