/* failure.c - see failure.h. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "log/state.h"

#define WARNING_INTERVAL_MS 10000

void log_report(const struct log *log, const char *format, ...)
{
    char text[2 * DISK_PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    logs_say(log->logs, "partition %.*s-%d %s", (int)log->topic.size, (const char *)log->topic.data,
             log->partition, text);
}

void log_warn(struct logs *logs, int64_t error, const char *action, const char *path)
{
    int64_t now_ms = io_now_ms(logs->io);
    if (now_ms < logs->next_warning_ms) return;
    logs->next_warning_ms = now_ms + WARNING_INTERVAL_MS;
    const char *advice = io_is_shortage(error) ? "; retrying" : "";
    if (error == -EMFILE) advice = "; retrying (raise the open file limit if this repeats)";
    logs_say(logs, "could not %s \"%s\": %s%s", action, path, say_errno((int)error), advice);
}

static bool fail_log(void *context, struct log *log)
{
    if (log->directory != context) return true;
    log_writes_drop(log);
    log_metadata_close(log);
    log_tell(log, LOG_EVENT_FAILED | LOG_EVENT_READY);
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
    logs_say(logs, "log directory \"%s\" is offline: could not %s \"%s\": %s", directory->path,
             action, path, say_errno((int)error));
    logs_each(logs, fail_log, directory);
    list_foreach (node, &logs->files) { /* No commit will free their write slots. */
        struct log_file *file = container_of(node, struct log_file, lru);
        if (file->segment != NULL && file->segment->log->directory == directory)
            log_file_set_dirty(file, false);
    }
}

void log_directory_error(struct log_directory *directory,
                         int64_t error,
                         const char *action,
                         const char *path)
{
    if (disk_is_full(error)) {
        log_directory_full(directory);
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
    struct disk_path folder = log_folder(log);
    if (path == NULL) path = folder.text;
    if (!disk_is_bad_path(error) || log->unlisted || !directory_reachable(log->directory)) {
        log_directory_error(log->directory, error, action, path);
    } else if (log->state == LOG_GONE || log->state == LOG_BROKEN || log->state == LOG_OPENING) {
        log_warn(log->logs, error, action, path);
    } else {
        log_report(log, "is offline: could not %s \"%s\": %s; fix the path and restart the node",
                   action, path, say_errno((int)error));
        log_fail(log, (int)error);
    }
}
