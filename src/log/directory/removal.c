/* removal.c - see removal.h. */
#include "log/directory/removal.h"

#include <errno.h>
#include <string.h>

#include "log/directory/ballast.h"
#include "log/format/disk_tree.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/set_aside.h"
#include "log/partition/failure.h"

#define RETRY_MS     250
#define FULL_POLL_MS 1000 /* Another shard may find the disk full. */

/* ---- the job --------------------------------------------------------------------------------- */

struct walk {
    struct io *io;
    const char *path;
    int error;
};

/* Only the log's own files: the partition directory may be a link to a place that holds others. */
static bool remove_log_file(void *context, const char *name)
{
    struct walk *walk = context;
    int64_t base;
    bool ours = names_parse_segment_file(name, &base) != NULL ||
                strcmp(name, CHECKPOINT_EPOCHS) == 0 || strcmp(name, PARTITION_METADATA_NAME) == 0;
    if (!ours || strlen(name) >= sizeof(struct segment_name)) return true;
    int error = io_disk_unlink(walk->io, disk_join(walk->path, name).text);
    if (!disk_is_bad_path(error)) walk->error = error;
    return walk->error == 0;
}

static int remove_segment(struct io *io, const struct removal *removal)
{
    static const char *const suffixes[] = {".log.deleted", ".index.deleted", ".timeindex.deleted",
                                           ".txnindex.deleted", ".snapshot.deleted"};
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        struct segment_name name = names_segment_file(removal->base, suffixes[i]);
        int error = disk_unlink_if_there(io, disk_join(removal->path, name.text).text);
        if (error < 0) return error;
    }
    return 0;
}

static int64_t removal_run(struct io *io, void *argument)
{
    const struct removal *removal = argument;
    if (removal->base >= 0) return remove_segment(io, removal);
    if (removal->is_file) return disk_unlink_if_there(io, removal->path);
    if (removal->emptied) return disk_remove_tree(io, removal->path);
    struct walk walk = {.io = io, .path = removal->path};
    int error = io_disk_list(io, removal->path, remove_log_file, &walk);
    return error < 0 && !disk_is_bad_path(error) ? error : walk.error;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static void removal_done(struct io_op *op)
{
    struct removal *removal = container_of(op, struct removal, op);
    struct log_directory *directory = removal->directory;
    struct logs *logs = directory->logs;
    logs->in_flight--;
    directory->removals.busy = false;
    if (disk_is_bad_path(op->result)) {
        logs_say(logs, "could not remove deleted files from \"%s\": %s; remove them manually",
                 removal->path, say_errno((int)op->result));
    } else if (op->result < 0) {
        directory->removals.retry_ms = io_now_ms(logs->io) + RETRY_MS;
        log_directory_error(directory, op->result, "remove deleted files from", removal->path);
        return;
    }
    if (removal->emptied && set_aside_is_name(strrchr(removal->path, '/') + 1))
        log_set_aside_changed(directory);
    if (removal->base >= 0 || removal->emptied) {
        log_removal_count(directory, -(int64_t)removal->bytes);
        removal_free(removal);
        return;
    }
    removal->emptied = true;
    list_remove(&removal->link);
    list_append(&directory->removals.emptied, &removal->link);
}

int64_t log_removal_turn(struct log_directory *directory, int64_t now_ms)
{
    struct logs *logs = directory->logs;
    struct log_removals *removals = &directory->removals;
    if (removals->busy || directory->error != 0) return INT64_MAX;
    if (now_ms < removals->retry_ms) return removals->retry_ms;
    struct removal *next = list_empty(&removals->emptied)
                               ? NULL
                               : container_of(removals->emptied.next, struct removal, link);
    if (next == NULL || !log_checkpoint_passed(directory, next->barrier)) {
        if (list_empty(&removals->delayed)) return INT64_MAX;
        next = container_of(removals->delayed.next, struct removal, link);
        bool urgent =
            logs_counts_space(logs) || log_directory_shared(directory)->ballast->full_shards > 0;
        if (!urgent && next->at_ms > now_ms)
            return logs_other_shards(logs) == 0 ? next->at_ms
                                                : MIN(next->at_ms, now_ms + FULL_POLL_MS);
    }
    next->op.done = removal_done;
    removals->busy = true;
    logs->in_flight++;
    log_directory_job(directory, &next->op, removal_run, next);
    return INT64_MAX;
}
