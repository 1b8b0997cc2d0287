/* partition_dir.c - see partition_dir.h. */
#include "log/partition/partition_dir.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "io/file_checksum.h"
#include "log/format/creation_marker.h"
#include "log/format/partition_metadata.h"
#include "log/log_topic_id.h"
#include "log/partition/failure.h"
#include "log/partition/file_slots.h"
#include "log/partition/jobs.h"
#include "log/partition/roll.h"
#include "log/partition/write.h"
#include "log/segment/file_cache.h"
#include "record/crc.h"

struct disk_path log_dir_path(const struct log *log)
{
    if (log->kind == LOG_KIND_FUTURE) return log_suffixed_path(log, "future");
    char name[TOPIC_NAME_MAX + 16];
    int length = snprintf(name, sizeof(name), "%.*s-%d", (int)log->topic.size,
                          (const char *)log->topic.data, log->partition);
    assert(length > 0);
    assert((size_t)length < sizeof(name));
    return disk_join(log->directory->path, name);
}

struct disk_path log_path(const struct log *log, const char *name)
{
    return disk_join(log_dir_path(log).text, name);
}

struct disk_path log_suffixed_path(const struct log *log, const char *suffix)
{
    return disk_join(log->directory->path,
                     names_with_suffix(log->topic, log->partition, log->suffix_id, suffix).text);
}

bool log_name_taken(const struct log *log)
{
    return log->logs->deleted_unmapped > 0 || map_find(&log->logs->deleted, log->node.key) != NULL;
}

/* A future replica is in the checkpoint files before it is used. */
static struct dir_name_text marker_name(const struct log *log)
{
    if (log->kind != LOG_KIND_REPLICA) return (struct dir_name_text){0};
    return creation_marker_name(log->topic, log->partition);
}

/* ---- creating -------------------------------------------------------------------------------- */

void log_metadata_close(struct log *log)
{
    if (log->metadata_file == NULL) return;
    io_disk_close(log->logs->io, log->metadata_file);
    log->metadata_file = NULL;
    assert(log->logs->files->metadata > 0);
    log->logs->files->metadata--;
}

struct create_job {
    struct log_work work;
    struct disk_path dir;
    struct disk_path metadata;
    const char *directory; /* The log directory. */
    struct dir_name_text marker;
    char text[PARTITION_METADATA_BYTES];
    uint32_t text_size; /* 0: the topic ID is unknown, so there is no such file. */
    struct io_file *file;
};

static bool create_find_segment(void *context, const char *name)
{
    bool *found = context;
    int64_t base;
    const char *suffix = names_parse_segment_file(name, &base);
    *found = suffix != NULL && strcmp(suffix, ".log") == 0;
    return !*found;
}

/* An existing directory without segments is used. Anything else of that name is not this log's. */
static int create_directory(struct io *io, const char *path)
{
    int error = io_disk_mkdir(io, path);
    if (error != -EEXIST) return error;
    error = disk_check_case(io, path);
    if (error < 0) return error;
    bool foreign = false;
    error = io_disk_list(io, path, create_find_segment, &foreign);
    if (!foreign && !disk_is_bad_path(error)) return error;
    error = disk_set_aside(io, path);
    return error < 0 ? error : io_disk_mkdir(io, path);
}

static int64_t create_metadata(struct io *io, struct create_job *job)
{
    int error = disk_create(io, job->metadata.text, IO_OPEN_TRUNCATE, &job->file);
    if (error < 0) return error;
    int64_t put = io_disk_write(io, job->file, job->text, job->text_size, 0);
    io_disk_set_checksum(io, job->file, crc_32c(job->text, job->text_size));
    if (put >= 0) return 0;
    io_disk_close(io, job->file);
    job->file = NULL;
    return put;
}

static int64_t create_run(struct io *io, void *argument)
{
    struct create_job *job = argument;
    int64_t error = create_directory(io, job->dir.text);
    if (error < 0) return error;
    error = creation_marker_write(io, job->directory, job->marker.text);
    if (error == 0 && job->text_size > 0) error = create_metadata(io, job);
    /* The replica may now be placed in another log directory, and must not exist in both. */
    if (error < 0 && disk_unlink_if_there(io, job->metadata.text) == 0 &&
        io_disk_rmdir(io, job->dir.text) == 0) {
        (void)creation_marker_remove(io, job->directory, job->marker.text);
        (void)io_disk_sync_dir(io, job->directory);
    }
    return error;
}

static void create_finish(struct log_work *work, int64_t result)
{
    struct create_job *job = container_of(work, struct create_job, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    if (job->file == NULL) logs->files->metadata--;
    if (result == 0) {
        log->has_dir = true;
        log->marked_new = job->marker.text[0] != '\0';
        log->metadata_file = job->file; /* The next commit makes it durable. */
        if (log->directory->error != 0) log_metadata_close(log);
        log_names_dirty(log);
        if (log_is_loaded(log)) log_seal_remaining(log);
        log_writes_submit(log);
    } else if (result == DISK_E_OTHER_CASE) {
        log_report(log,
                   "is offline: the file system of \"%s\" ignores case, and another topic has the "
                   "same name in other case; run `dohle topic delete %.*s`, and use another name",
                   log->directory->path, (int)log->topic.size, (const char *)log->topic.data);
        if (log->state != LOG_DELETED && log->state != LOG_OFFLINE) log_fail(log, -EEXIST);
    } else { /* On a full disk the ballast submits the write again. */
        log_error(log, result, "create", NULL);
        if (io_is_shortage(result)) log_writes_retry(log);
    }
    mem_put(logs->mem, job, sizeof(*job));
}

void log_dir_create(struct log *log)
{
    struct logs *logs = log->logs;
    if (log->has_dir || log->directory->error != 0 || !log_job_may_start(log, LOG_JOB_CREATE_DIR))
        return;
    bool stale = log_missing_is_stale(log->directory, log->topic, log->partition);
    if (stale && logs->stopping) { /* No checkpoint comes before the final one. */
        log_fail(log, LOG_E_BUSY);
        return;
    }
    if (stale || log_name_taken(log)) {
        log_writes_retry(log);
        return;
    }
    if (!log_files_admit_write(log, NULL)) return;
    struct create_job *job = mem_get(logs->mem, sizeof(*job));
    if (job == NULL) {
        log_writes_retry(log);
        return;
    }
    logs->files->metadata++;
    job->work.retry_shortage = true;
    job->dir = log_dir_path(log);
    job->directory = log->directory->path;
    job->marker = marker_name(log);
    job->metadata = log_path(log, PARTITION_METADATA_NAME);
    if (!uuid_is_zero(log->topic_id))
        job->text_size = partition_metadata_print(log->topic_id, job->text);
    job->work.run = create_run;
    job->work.finish = create_finish;
    job->work.kind = LOG_JOB_CREATE_DIR;
    log_work_add(log, &job->work);
}

/* ---- renaming -------------------------------------------------------------------------------- */

void log_dir_rename_init(struct log_dir_rename *rename, const struct log *log, bool stray)
{
    rename->from = log_dir_path(log);
    rename->to = log_suffixed_path(log, stray ? "stray" : "delete");
    rename->placeholder = stray ? log_suffixed_path(log, "delete") : (struct disk_path){0};
    rename->directory = disk_path_of(log->directory->path);
    rename->marker = marker_name(log);
}

int log_dir_rename_run(struct io *io, const struct log_dir_rename *rename)
{
    int error = creation_marker_remove(io, rename->directory.text, rename->marker.text);
    if (error == 0 && rename->placeholder.text[0] != '\0') {
        error = io_disk_mkdir(io, rename->placeholder.text);
        if (error == 0 || error == -EEXIST) error = io_disk_sync_dir(io, rename->directory.text);
    }
    if (error == 0) error = io_disk_rename(io, rename->from.text, rename->to.text);
    if (error == -ENOENT) error = 0; /* An earlier attempt has renamed it. */
    return error < 0 ? error : io_disk_sync_dir(io, rename->directory.text);
}

bool log_dir_rename_finish(const struct log *log, const struct log_dir_rename *rename)
{
    bool stray = rename->placeholder.text[0] != '\0';
    const char *name = strrchr(stray ? rename->placeholder.text : rename->to.text, '/') + 1;
    int64_t delay_ms = stray ? 0 : log->config.file_delete_delay_ms;
    (void)log_missing_removed(log->directory, log->topic, log->partition);
    return log_removal_add(log->directory, name, log_after_ms(io_now_ms(log->logs->io), delay_ms),
                           stray ? 0 : log_size_bytes(log));
}

/* ---- a topic ID that becomes known after the load -------------------------------------------- */

struct topic_id_job {
    struct log_work work;
    struct disk_path folder;
    struct uuid topic_id;
};

static int64_t topic_id_run(struct io *io, void *argument)
{
    const struct topic_id_job *job = argument;
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(job->topic_id, text);
    return disk_replace(io, job->folder.text, PARTITION_METADATA_NAME, view_of(text, size));
}

/* After a failure, the next load writes it. */
static void topic_id_finish(struct log_work *work, int64_t result)
{
    struct topic_id_job *job = container_of(work, struct topic_id_job, work);
    struct logs *logs = work->log->logs;
    if (result < 0)
        log_warn(logs, result, "write", disk_join(job->folder.text, PARTITION_METADATA_NAME).text);
    mem_put(logs->mem, job, sizeof(*job));
}

/* False: no memory. */
static bool topic_id_store(struct log *log, struct uuid topic_id)
{
    struct topic_id_job *job = mem_get(log->logs->mem, sizeof(*job));
    if (job == NULL) return false;
    job->folder = log_dir_path(log);
    job->topic_id = topic_id;
    job->work.kind = LOG_JOB_CREATE_DIR;
    job->work.retry_shortage = true;
    job->work.run = topic_id_run;
    job->work.finish = topic_id_finish;
    log_work_add(log, &job->work);
    return true;
}

bool log_set_topic_id(struct log *log, struct uuid topic_id)
{
    bool lacks_id = uuid_is_zero(log->topic_id) && log->has_dir && log->state == LOG_READY;
    if (lacks_id && !log_topic_id_is_assumed(log) && !topic_id_store(log, topic_id)) return false;
    log->topic_id = topic_id;
    return true;
}

bool log_topic_id_is_assumed(const struct log *log)
{
    return log->identity == LOG_IDENTITY_ASSUMED;
}

bool log_accept_topic_id(struct log *log)
{
    if (!log_topic_id_is_assumed(log)) return true;
    if (log->state == LOG_READY && !topic_id_store(log, log->topic_id)) return false;
    log->identity = LOG_IDENTITY_KNOWN;
    return true;
}
