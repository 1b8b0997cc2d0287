/* manager.c - a shard's logs as a whole: start, turn, what others ask about directories.
 *
 * The order of a start, per directory: lock, identity, clean mark (taken away before anything is
 * touched), checkpoints, names. The order of a turn: tell what happened, hand over writes, start
 * commits, run what is due. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "log/format/checkpoint.h"
#include "log/format/clean_shutdown.h"
#include "log/state.h"

/* After a want of memory or descriptors, how soon to try again. */
#define RETRY_MS      10
#define STOP_RETRY_MS 10000

void logs_say(struct logs *logs, const char *format, ...)
{
    if (logs->options.say == NULL) return;
    char text[2 * DISK_PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    logs->options.say(logs->options.context, text);
}

void log_debug(const struct log *log, const char *format, ...)
{
    const struct say *to = log->logs->options.tell;
    if (to == NULL || !say_on(to, SAY_DEBUG, SAY_IN_LOG)) return;
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    say(to, SAY_DEBUG, SAY_IN_LOG, "partition %.*s-%d: %s", (int)log->topic.size,
        (const char *)log->topic.data, log->partition, text);
}

/* ---- start: identity --------------------------------------------------------------------------
 */

/* The directory is offline, and the others go on; but a shortage says nothing of a disk. `name` is
 * the file in the directory, or NULL. */
static int open_failed(struct log_directory *directory,
                       int error,
                       const char *action,
                       const char *name)
{
    struct disk_path path =
        name == NULL ? disk_path_of(directory->path) : disk_join(directory->path, name);
    if (io_is_shortage(error)) {
        logs_say(directory->logs, "could not %s \"%s\": %s", action, path.text, say_errno(error));
        return LOGS_E_MEMORY;
    }
    log_directory_fail(directory, error, action, path.text);
    return LOGS_OK;
}

static int open_lock(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    struct disk_path path = disk_join(directory->path, ".lock");
    int error = io_disk_lock(logs->io, path.text, &directory->lock);
    if (error == -EWOULDBLOCK) {
        logs_say(logs, "log directory \"%s\" is in use by another process", directory->path);
        return LOGS_E_LOCKED;
    }
    return error < 0 ? open_failed(directory, error, "lock", ".lock") : LOGS_OK;
}

/* Kafka before 3.7 gave directories no id: it gets one now, as Kafka 4 does it. */
static int open_name(struct log_directory *directory, const struct log_meta *meta)
{
    struct logs *logs = directory->logs;
    struct log_meta named = *meta;
    named.directory_id = io_random_uuid(logs->io);
    int error = log_meta_write(logs->io, directory->path, &named);
    directory->id = named.directory_id;
    return error < 0 ? open_failed(directory, error, "write", "meta.properties") : LOGS_OK;
}

/* Does this directory's identity fit the node and the other directories? */
static int open_check_meta(struct log_directory *directory,
                           const struct log_meta *meta,
                           struct log_meta *common)
{
    struct logs *logs = directory->logs;
    if (meta->node_id != logs->options.node_id) {
        logs_say(
            logs,
            "log directory \"%s\" belongs to node %d, this is node %d; set node.id=%d, or give this "
            "node a directory of its own",
            directory->path, meta->node_id, logs->options.node_id, meta->node_id);
        return LOGS_E_META;
    }
    if (common->version < 0) *common = *meta;
    if (strcmp(common->cluster_id, meta->cluster_id) != 0) {
        logs_say(
            logs,
            "log directory \"%s\" belongs to cluster %s, another one to %s; remove one of them from log.dirs",
            directory->path, meta->cluster_id, common->cluster_id);
        return LOGS_E_META;
    }
    directory->id = meta->directory_id;
    if (uuid_is_zero(directory->id)) return open_name(directory, meta);
    for (uint32_t i = 0; i < directory->index; i++) {
        if (!uuid_equal(logs->directories[i].id, directory->id)) continue;
        logs_say(logs, "log directories \"%s\" and \"%s\" have the same directory.id",
                 logs->directories[i].path, directory->path);
        return LOGS_E_META;
    }
    return LOGS_OK;
}

static int open_meta(struct log_directory *directory, struct log_meta *common, bool *missing)
{
    struct log_meta meta;
    *missing = false;
    int result = log_meta_read(directory->logs->io, directory->path, &meta);
    if (result < 0) return open_failed(directory, result, "read", "meta.properties");
    if (result == LOG_META_MISSING) {
        *missing = true;
        return LOGS_OK;
    }
    if (result == LOG_META_INVALID) {
        logs_say(
            directory->logs,
            "\"%s/meta.properties\" is not valid: it must have version=1, cluster.id and node.id",
            directory->path);
        return LOGS_E_META;
    }
    return open_check_meta(directory, &meta, common);
}

/* An empty directory beside others that are formatted becomes one of them. */
static int open_format(struct log_directory *directory, const struct log_meta *common)
{
    struct logs *logs = directory->logs;
    struct log_meta meta = *common;
    meta.version = 1;
    meta.directory_id = io_random_uuid(logs->io);
    int error = log_meta_write(logs->io, directory->path, &meta);
    if (error < 0) return open_failed(directory, error, "write", "meta.properties");
    directory->id = meta.directory_id;
    logs_say(logs, "formatted the new log directory \"%s\"", directory->path);
    return LOGS_OK;
}

static int open_identity(struct logs *logs)
{
    struct log_meta common = {.version = -1};
    bool missing[LOG_DIRS_MAX] = {false};
    uint32_t missing_count = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        int result = open_lock(directory);
        if (result == LOGS_OK && directory->error == 0)
            result = open_meta(directory, &common, &missing[i]);
        if (result != LOGS_OK) return result;
        missing_count += missing[i];
    }
    if (missing_count > 0 && common.version < 0) {
        logs_say(logs, "no log directory is formatted");
        return LOGS_E_FORMAT;
    }
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        if (!missing[i]) continue;
        int result = open_format(&logs->directories[i], &common);
        if (result != LOGS_OK) return result;
    }
    return LOGS_OK;
}

/* ---- start: names and checkpoints -------------------------------------------------------------
 */

struct listing {
    struct log_directory *directory;
    int result; /* enum logs_result. */
};

static bool list_partition(struct listing *listing, const struct names_folder *folder)
{
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    struct log *there = logs_find(logs, folder->topic, folder->partition);
    if (there != NULL) {
        log_report(
            there,
            "is offline: it exists in both \"%s\" and \"%s\"; move the outdated copy away and restart the node",
            there->directory->path, directory->path);
        there->duplicate = directory->missing.offline = true;
        log_fail(there, -EEXIST);
        return true;
    }
    struct log *log = log_new(directory, folder->topic, folder->partition);
    if (log == NULL) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    log->has_folder = true;
    if (!directory->clean) log_recover_later(log);
    return true;
}

/* What a move that was interrupted has copied; of several the first one counts. */
static bool list_future(struct listing *listing,
                        const struct names_folder *folder,
                        const char *name)
{
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    if (logs_find_future(logs, folder->topic, folder->partition) != NULL) {
        if (!log_removal_add(directory, name, io_now_ms(logs->io))) listing->result = LOGS_E_MEMORY;
        return listing->result == LOGS_OK;
    }
    struct log *log = log_new_future(directory, folder->topic, folder->partition);
    if (log == NULL) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    log->aside_id = folder->aside_id;
    log->has_folder = true;
    return true; /* Recovered when somebody wants it, whatever the mark says. */
}

static bool list_name(void *context, const char *name)
{
    struct listing *listing = context;
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    struct io_stat stat;
    int error = io_disk_stat(logs->io, disk_join(directory->path, name).text, &stat);
    if (error == 0 && !stat.is_directory)
        return !parts_first(logs) || log_ballast_left(directory, name);
    /* A broken link with a partition's name is that partition: it fails when it is opened. */
    struct names_folder folder = names_parse(name);
    bool replica = folder.kind == NAMES_PARTITION || folder.kind == NAMES_FUTURE;
    if (error < 0 && replica && !disk_is_bad_path(error)) {
        listing->result = open_failed(directory, error, "read", name);
        return false;
    }
    /* On every shard: a topic name that was cut does not tell which shard owns the partition. */
    if (folder.kind == NAMES_DELETE &&
        !log_missing_removed(directory, folder.topic, folder.partition)) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    if (folder.kind == NAMES_STRAY && !log_outdated_add(directory, name)) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    if (!parts_first(logs) && !replica) return true;
    switch (folder.kind) {
    case NAMES_PARTITION:
        return !parts_owns(logs, folder.topic, folder.partition) ||
               list_partition(listing, &folder);
    case NAMES_DELETE:
        if (!log_removal_add(directory, name, io_now_ms(logs->io))) listing->result = LOGS_E_MEMORY;
        return listing->result == LOGS_OK;
    case NAMES_FUTURE:
        return !parts_owns(logs, folder.topic, folder.partition) ||
               list_future(listing, &folder, name);
    case NAMES_SKIP:
        directory->unasked |= !directory->clean && strcmp(name, "__cluster_metadata-0") == 0;
        return true;
    case NAMES_STRAY: return true;
    case NAMES_BAD: break;
    }
    char printable[256];
    logs_say(logs, "ignoring \"%s/%s\": it is not a partition directory", directory->path,
             say_bytes(view_of_string(name), printable, sizeof(printable)));
    return true;
}

static bool checkpoint_take(struct log_directory *directory,
                            enum checkpoint_kind kind,
                            const struct checkpoint_entry *entry)
{
    struct logs *logs = directory->logs;
    struct log *log = logs_find(logs, entry->topic, entry->number);
    struct log *future = logs_find_future(logs, entry->topic, entry->number);
    bool here = log != NULL && log->directory == directory;
    if (!here && future != NULL && future->directory == directory) log = future;
    if (log != NULL && log->directory == directory) {
        if (kind == CHECKPOINT_OF_RECOVERY) log->checkpoint_recovery = entry->offset;
        if (kind == CHECKPOINT_OF_STARTS) log->checkpoint_start = entry->offset;
        if (kind == CHECKPOINT_OF_WATERMARKS) log->checkpoint_watermark = entry->offset;
        if (kind == CHECKPOINT_OF_CLEANER) log->checkpoint_cleaner = entry->offset;
        return true;
    }
    if (entry->number < 0 || entry->topic.size > TOPIC_NAME_MAX ||
        view_is(entry->topic, "__cluster_metadata") ||
        !parts_owns(logs, entry->topic, entry->number))
        return true;
    return log_missing_take(directory, kind, entry);
}

static int open_checkpoint(struct log_directory *directory, enum checkpoint_kind kind)
{
    const char *name = log_checkpoint_name(kind);
    struct logs *logs = directory->logs;
    struct disk_bytes bytes;
    struct disk_path path = disk_join(directory->path, name);
    int error = disk_read_whole(logs->io, logs->mem, path.text, CHECKPOINT_BYTES_MAX, &bytes);
    if (error == -ENOENT || error == -EISDIR || error == -ENXIO || error == -ELOOP) return LOGS_OK;
    if (error < 0) return open_failed(directory, error, "read", name);
    struct view text = view_of(bytes.data, bytes.size_bytes);
    bool enough = true;
    if (text.size > 0 && !checkpoint_valid(text, true)) { /* Nothing at all is no entries. */
        logs_say(logs, "ignoring the malformed checkpoint file \"%s\"", path.text);
    } else {
        struct checkpoint_reader reader = checkpoint_read(text, true);
        struct checkpoint_entry entry;
        while (enough && checkpoint_next(&reader, &entry))
            enough = checkpoint_take(directory, kind, &entry);
    }
    disk_free(logs->mem, &bytes);
    return enough ? LOGS_OK : LOGS_E_MEMORY;
}

static int open_contents(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    int error = 0;
    if (parts_first(logs))
        error =
            log_mark_take(logs->io, directory->path, &directory->clean, &directory->previous_epoch);
    if (error < 0) return open_failed(directory, error, "remove", LOG_MARK_NAME);
    struct listing listing = {directory, LOGS_OK};
    error = io_disk_list(logs->io, directory->path, list_name, &listing);
    if (error < 0 && listing.result == LOGS_OK)
        listing.result = open_failed(directory, error, "list", NULL);
    return listing.result;
}

static int open_offsets(struct log_directory *directory)
{
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++) {
        int result = open_checkpoint(directory, (enum checkpoint_kind)kind);
        if (result != LOGS_OK || directory->error != 0) return result;
    }
    int error = log_ballast_take(directory);
    return error < 0 ? open_failed(directory, error, "reserve space in", NULL) : LOGS_OK;
}

static int open_all(struct logs *logs)
{
    int result = parts_first(logs) ? open_identity(logs) : LOGS_OK;
    uint32_t online = 0;
    if (!parts_first(logs)) parts_inherit(logs);
    for (uint32_t i = 0; i < logs_dir_count(logs) && result == LOGS_OK; i++)
        if (logs->directories[i].error == 0) result = open_contents(&logs->directories[i]);
    for (uint32_t i = 0; i < logs->directory_count && result == LOGS_OK; i++) {
        struct log_directory *directory = &logs->directories[i];
        if (directory->error == 0) result = open_offsets(directory);
        online += directory->error == 0 && i < logs_dir_count(logs);
    }
    if (result != LOGS_OK) return result;
    if (!parts_first(logs) && !parts_give(logs)) return LOGS_E_MEMORY;
    return online == 0 ? LOGS_E_DIRECTORIES : LOGS_OK;
}

/* ---- start: the whole -------------------------------------------------------------------------
 */

static void open_defaults(struct logs_options *options)
{
    uint32_t parts = options->part == NULL ? 1 : options->part->count;
    if (options->unsynced_max_bytes == 0) options->unsynced_max_bytes = LOG_UNSYNCED_MAX / parts;
    if (options->retention_interval_ms == 0) options->retention_interval_ms = 300000;
    if (options->initial_delay_ms == 0) options->initial_delay_ms = 30000;
    if (options->expiry_interval_ms == 0) options->expiry_interval_ms = 600000;
    if (options->checkpoint_interval_ms == 0) options->checkpoint_interval_ms = 60000;
    if (options->resume_bytes == 0) options->resume_bytes = LOG_RESUME_BYTES;
    if (options->high_watermark_interval_ms == 0) options->high_watermark_interval_ms = 5000;
    if (options->cleaner_backoff_ms == 0) options->cleaner_backoff_ms = 15000;
    if (options->cleaner_map_bytes == 0) options->cleaner_map_bytes = LOG_CLEANER_MAP_BYTES;
    options->paths = NULL;
}

static void open_directory(struct logs *logs, uint32_t index, const char *path)
{
    struct log_directory *directory = &logs->directories[index];
    directory->logs = logs;
    directory->index = index;
    directory->previous_epoch = -1;
    directory->commit.directory = directory;
    log_checkpoint_init(directory);
    log_missing_init(directory);
    struct list *const lists[] = {&directory->dirty,
                                  &directory->names,
                                  &directory->outdated,
                                  &directory->activity.parked,
                                  &directory->removals.delayed,
                                  &directory->removals.emptied,
                                  &directory->commit.segments,
                                  &directory->commit.logs};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    int length = snprintf(directory->path, sizeof(directory->path), "%s", path);
    if (length < 0 || (size_t)length >= sizeof(directory->path))
        log_directory_fail(directory, -ENAMETOOLONG, "open", path);
}

static struct logs *logs_new(struct io *io, const struct logs_options *options)
{
    struct mem *mem = io_mem(io);
    struct logs *logs = mem_get(mem, sizeof(*logs));
    if (logs == NULL) return NULL;
    logs->io = io;
    logs->mem = mem;
    logs->options = *options;
    open_defaults(&logs->options);
    logs_space_open(logs);
    log_files_resize(logs);
    struct list *const lists[] = {
        &logs->gone,    &logs->retaining, &logs->changing,     &logs->ready,      &logs->telling,
        &logs->watches, &logs->files,     &logs->spare_writes, &logs->indexed,    &logs->recovering,
        &logs->moves,   &logs->deferred,  &logs->write_queue,  &logs->read_queue, &logs->expiring};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    list_init(&logs->recovery_queue);
    map_init(&logs->map, mem, io_random(io, IO_RANDOM_HASH));
    map_init(&logs->leaving, mem, io_random(io, IO_RANDOM_HASH));
    compress_work_init(&logs->compress, mem);
    logs->directories = mem_get(mem, options->path_count * sizeof(logs->directories[0]));
    if (logs->directories == NULL) {
        mem_put(mem, logs, sizeof(*logs));
        return NULL;
    }
    logs->directory_count = options->path_count;
    for (uint32_t i = 0; i < options->path_count; i++)
        open_directory(logs, i, options->paths[i]);
    logs_tasks_start(logs, io_now_ms(io));
    if (!parts_init(logs)) {
        logs_abandon(logs);
        return NULL;
    }
    return logs;
}

int logs_open(struct io *io, const struct logs_options *options, struct logs **out)
{
    assert(options->path_count > 0);
    assert(options->path_count <= LOG_DIRS_MAX);
    *out = NULL;
    struct logs *logs = logs_new(io, options);
    if (logs == NULL) return LOGS_E_MEMORY;
    int result = open_all(logs);
    if (result != LOGS_OK) {
        logs_abandon(logs);
        return result;
    }
    *out = logs;
    return LOGS_OK;
}

/* ---- turn ------------------------------------------------------------------------------------ */

static void turn_tell(struct logs *logs)
{
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&logs->telling)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL)
        log_deliver(container_of(node, struct log, telling));
}

static void turn_offline(struct log_directory *directory)
{
    if (directory->error == 0 || directory->told_offline) return;
    directory->told_offline = true;
    list_foreach (node, &directory->logs->watches) {
        struct logs_watch *watch = container_of(node, struct logs_watch, link);
        watch->offline(watch, directory->index);
    }
}

static void turn_writes(struct logs *logs)
{
    struct list todo;
    list_init(&todo);
    struct list *node;
    while ((node = list_pop(&logs->ready)) != NULL)
        list_append(&todo, node);
    while ((node = list_pop(&todo)) != NULL)
        log_writes_submit(container_of(node, struct log, ready));
}

/* A stop waits for descriptors and memory for a while only. What could not be handed over was not
 * acknowledged, and the next start recovers. */
static void turn_gives_up(struct logs *logs, int64_t now_ms)
{
    if (!logs->stopping || !logs->retry) return;
    if (logs->stop_retry_ms == 0) logs->stop_retry_ms = now_ms + STOP_RETRY_MS;
    if (now_ms < logs->stop_retry_ms) return;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        log_directory_fail(&logs->directories[i], -EAGAIN, "finish writing to",
                           logs->directories[i].path);
}

static int64_t turn_directory(struct log_directory *directory, int64_t now_ms)
{
    int64_t next_ms = INT64_MAX;
    turn_offline(directory);
    if (!list_empty(&directory->dirty) || !list_empty(&directory->names) ||
        directory->commit.stalled)
        next_ms = log_directory_turn(directory, now_ms);
    if (directory->full) next_ms = sooner_ms(next_ms, log_ballast_turn(directory, now_ms));
    if (!list_empty(&directory->removals.delayed) || !list_empty(&directory->removals.emptied))
        next_ms = sooner_ms(next_ms, log_removal_turn(directory, now_ms));
    if (!list_empty(&directory->missing.removed_order)) log_missing_turn(directory);
    return next_ms;
}

/* Runs in every event-loop iteration, so a step whose queue is empty is not called. */
int64_t logs_turn(struct logs *logs)
{
    int64_t now_ms = io_now_ms(logs->io);
    int64_t next_ms = INT64_MAX;
    if (!list_empty(&logs->telling)) turn_tell(logs);
    turn_gives_up(logs, now_ms);
    logs->retry = false;
    bool gathered = !list_empty(&logs->ready);
    if (!list_empty(&logs->write_queue) || !list_empty(&logs->read_queue) ||
        logs->file_count + logs->metadata_files > logs->files_max)
        log_files_turn(logs);
    if (!list_empty(&logs->ready)) turn_writes(logs);
    if (gathered && io_writes_now(logs->io) > 0) { /* Who waited is answered in this turn. */
        turn_tell(logs);
        turn_writes(logs);
    }
    for (uint32_t i = 0; i < logs->directory_count; i++)
        next_ms = sooner_ms(next_ms, turn_directory(&logs->directories[i], now_ms));
    if (!list_empty(&logs->changing)) logs_changes_turn(logs);
    if (!list_empty(&logs->gone) && logs_gone_turn(logs)) next_ms = now_ms;
    if (!list_empty(&logs->moves)) next_ms = sooner_ms(next_ms, logs_moves_turn(logs, now_ms));
    next_ms = sooner_ms(next_ms, logs_tasks_turn(logs, now_ms));
    for (uint32_t i = 0; i < logs->directory_count; i++)
        next_ms = sooner_ms(next_ms, log_checkpoint_turn(&logs->directories[i], now_ms));
    if (!list_empty(&logs->deferred)) next_ms = sooner_ms(next_ms, log_works_turn(logs, now_ms));
    if (!list_empty(&logs->recovery_queue)) logs_recovery_turn(logs);
    if (!list_empty(&logs->write_queue) || !list_empty(&logs->read_queue))
        next_ms = MIN(next_ms, now_ms + RETRY_MS);
    if (!list_empty(&logs->telling)) next_ms = now_ms;
    return logs->retry ? MIN(next_ms, now_ms + RETRY_MS) : next_ms;
}

static bool idle_log(void *context, struct log *log)
{
    bool *idle = context;
    if (log->directory->error != 0) return true;
    *idle = list_empty(&log->writes) && list_empty(&log->works) && !log->looking;
    return *idle;
}

bool logs_idle(const struct logs *logs)
{
    if (logs->cleaning != NULL && logs->clean_again == NULL) return false;
    if (logs->in_flight > 0 || !list_empty(&logs->telling) || !list_empty(&logs->gone) ||
        !list_empty(&logs->changing))
        return false;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0) continue;
        if (!list_empty(&directory->dirty) || !list_empty(&directory->names)) return false;
    }
    bool idle = true;
    struct map_node *node = NULL;
    while (idle && (node = map_next(&logs->map, node)) != NULL)
        idle_log(&idle, container_of(node, struct log, node));
    return idle;
}

/* ---- directories ------------------------------------------------------------------------------
 */

uint32_t logs_dir_count(const struct logs *logs)
{
    return logs->directory_count - logs->options.last_is_metadata;
}

void logs_dir_info(const struct logs *logs, uint32_t index, struct log_dir_info *out)
{
    assert(index < logs->directory_count);
    const struct log_directory *directory = &logs->directories[index];
    *out = (struct log_dir_info){
        .path = directory->path,
        .directory_id = directory->id,
        .error = directory->error,
        .full = directory->full,
        .clean = directory->clean,
        .cordoned = directory->cordoned,
        .partitions = directory->partitions,
        .unrecovered = directory->unrecovered,
        .unsynced_bytes = directory->unsynced_bytes,
        .commits = directory->commits,
        .commit_files = directory->commit_files,
    };
}

void logs_dir_cordon(struct logs *logs, uint32_t index, bool cordoned)
{
    assert(index < logs->directory_count);
    logs->directories[index].cordoned = cordoned;
}

bool logs_dir_full(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    return logs->directories[index].full;
}

bool logs_dir_busy(const struct logs *logs, uint32_t index)
{
    assert(index < logs->directory_count);
    const struct log_directory *directory = &logs->directories[index];
    if (logs->space_wanted_bytes > 0) return true;
    /* An offline directory never syncs its backlog, and rejects appends anyway. */
    return directory->unsynced_bytes >= directory->unsynced_max && directory->error == 0 &&
           !directory->activity.stalled;
}

int64_t logs_previous_broker_epoch(const struct logs *logs)
{
    int64_t epoch = logs->directories[0].previous_epoch;
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        const struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0 || !directory->clean || directory->previous_epoch != epoch)
            return -1;
    }
    return epoch;
}

void logs_watch_add(struct logs *logs, struct logs_watch *watch)
{
    list_init(&watch->link);
    list_append(&logs->watches, &watch->link);
}
