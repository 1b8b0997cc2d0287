/* failure.c - see failure.h. */
#include "log/partition/failure.h"

#include "gen/problems.h"
#include "log/partition/checkpoint_offsets.h"
#include "log/partition/partition_dir.h"
#include "log/partition/write.h"
#include "log/segment/file_cache.h"

static bool fail_log(void *context, struct log *log)
{
    if (log->directory != context) return true;
    log_writes_drop(log);
    log_metadata_close(log);
    log_notify(log, LOG_EVENT_FAILED | LOG_EVENT_READY);
    return true;
}

void log_directory_fail(struct log_directory *directory,
                        int64_t error,
                        const char *action,
                        const char *path)
{
    struct logs *logs = directory->logs;
    assert(error < 0);
    if (directory->error != 0) return;
    directory->error = (int)error;
    logs_say(logs,
             "log directory \"%s\" is offline: could not %s \"%s\": %s" SEE_LOG_DIRECTORY_OFFLINE,
             directory->path, action, path, say_errno((int)error));
    logs_each(logs, fail_log, directory);
    list_foreach (node, &logs->files->lru) { /* No commit will free their write slots. */
        struct log_file *file = container_of(node, struct log_file, lru);
        if (file->directory == directory) log_file_set_dirty(file, false);
    }
}

void log_directory_error(struct log_directory *directory,
                         int64_t error,
                         const char *action,
                         const char *path)
{
    if (disk_is_full(error)) {
        directory->logs->disk_full(directory);
    } else if (io_is_shortage(error)) {
        log_files_shed(directory->logs);
        log_warn(directory->logs, error, action, path);
    } else {
        log_directory_fail(directory, error, action, path);
    }
}

/* False if the log directory itself was removed, unmounted or made inaccessible. */
static bool directory_reachable(const struct log_directory *directory)
{
    struct io_stat stat;
    int error = io_disk_stat(directory->logs->io,
                             disk_join(directory->path, "meta.properties").text, &stat);
    return error == 0 || io_is_shortage(error);
}

void log_error(struct log *log, int64_t error, const char *action, const char *path)
{
    struct disk_path dir = log_dir_path(log);
    if (path == NULL) path = dir.text;
    if (!disk_is_bad_path(error) || log->kind == LOG_KIND_METADATA ||
        !directory_reachable(log->directory)) {
        log_directory_error(log->directory, error, action, path);
    } else if (log->state == LOG_DELETED || log->state == LOG_OFFLINE ||
               log->state == LOG_LOADING) {
        log_warn(log->logs, error, action, path);
    } else {
        log_report(
            log,
            "is offline: could not %s \"%s\": %s; fix the path and restart the node" SEE_REPLICA_OFFLINE,
            action, path, say_errno((int)error));
        log_fail(log, (int)error);
    }
}

void log_fail(struct log *log, int error)
{
    assert(error != LOG_OK);
    log_checkpoint_remember(log);
    list_foreach (node, &log->writes) {
        const struct log_write *write = container_of(node, struct log_write, link);
        if (write->in_flight) continue;
        write->segment->size_bytes -= write->size_bytes;
        log->directory->unsynced_bytes -= write->size_bytes;
    }
    log_set_state(log, LOG_OFFLINE);
    log->error = error;
    log_writes_drop(log);
    log_notify(log, LOG_EVENT_FAILED | LOG_EVENT_READY);
}
