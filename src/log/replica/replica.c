/* replica.c - logs come and go: found on disk, placed here, deleted, found to be strays. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "log/recovery/load.h"
#include "log/state.h"

/* Deleted logs that one event-loop iteration looks at. Also bounds their jobs in flight. */
#define GONE_SLICE 64u

/* The map's key: the topic's bytes, then the partition. */
struct view log_key(uint8_t *key, struct view topic, int32_t partition)
{
    assert(topic.size <= TOPIC_NAME_MAX);
    memcpy(key, topic.data, topic.size);
    store_be32(key + topic.size, (uint32_t)partition);
    return view_of(key, topic.size + 4);
}

/* With room for the key of either kind. */
static size_t log_bytes(struct view topic)
{
    return sizeof(struct log) + topic.size + 5;
}

/* Of the copy that a move makes: one byte more. */
static struct view future_key(uint8_t *key, struct view topic, int32_t partition)
{
    struct view plain = log_key(key, topic, partition);
    key[plain.size] = 'f';
    return view_of(key, plain.size + 1);
}

static struct log *replica_make(struct log_directory *directory,
                                struct view topic,
                                int32_t partition,
                                bool future)
{
    struct logs *logs = directory->logs;
    struct log *log = mem_get(logs->mem, log_bytes(topic));
    if (log == NULL) return NULL;
    log->node.key =
        future ? future_key(log->key, topic, partition) : log_key(log->key, topic, partition);
    log->future = future;
    log->logs = logs;
    log->directory = directory;
    log->config = logs->options.config;
    log->topic = view_of(log->key, topic.size);
    log->partition = partition;
    log->state = LOG_CLOSED;
    log->checkpoint_start = -1;
    log->checkpoint_cleaner = -1;
    log->recovery_cap = INT64_MAX;
    struct list *const lists[] = {
        &log->writes,     &log->ready,      &log->watches, &log->telling,  &log->works,
        &log->queries,    &log->names,      &log->gone,    &log->changing, &log->retaining,
        &log->recovering, &log->read_queue, &log->expiring};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        list_init(lists[i]);
    producers_init(&log->producers, logs->mem, 0);
    log->aside_id = io_random_uuid(logs->io);
    if (!map_insert(&logs->map, &log->node)) {
        mem_put(logs->mem, log, log_bytes(log->topic));
        return NULL;
    }
    directory->partitions++;
    return log;
}

struct log *log_new(struct log_directory *directory, struct view topic, int32_t partition)
{
    return replica_make(directory, topic, partition, false);
}

struct log *log_new_future(struct log_directory *directory, struct view topic, int32_t partition)
{
    return replica_make(directory, topic, partition, true);
}

/* Off every list, and its memory back. Not in the map any more. */
void log_free(struct log *log)
{
    struct logs *logs = log->logs;
    log_writes_drop(log);
    assert(list_empty(&log->writes));
    list_remove(&log->ready);
    list_remove(&log->telling);
    list_remove(&log->names);
    list_remove(&log->gone);
    list_remove(&log->changing);
    list_remove(&log->retaining);
    list_remove(&log->recovering);
    list_remove(&log->read_queue);
    list_remove(&log->expiring);
    while (list_pop(&log->watches) != NULL)
        continue;
    log_metadata_close(log);
    log_unload(log);
    log_set_size(log, 0);
    log_hints_drop(log, NULL);
    mem_put(logs->mem, log, log_bytes(log->topic));
}

struct log *logs_find(const struct logs *logs, struct view topic, int32_t partition)
{
    uint8_t key[TOPIC_NAME_MAX + 5];
    if (topic.null || topic.size > TOPIC_NAME_MAX || partition < 0) return NULL;
    struct map_node *node = map_find(&logs->map, log_key(key, topic, partition));
    return node == NULL ? NULL : container_of(node, struct log, node);
}

struct log *logs_find_future(const struct logs *logs, struct view topic, int32_t partition)
{
    uint8_t key[TOPIC_NAME_MAX + 5];
    if (topic.null || topic.size > TOPIC_NAME_MAX || partition < 0) return NULL;
    struct map_node *node = map_find(&logs->map, future_key(key, topic, partition));
    return node == NULL ? NULL : container_of(node, struct log, node);
}

void logs_each(struct logs *logs, bool (*each)(void *context, struct log *log), void *context)
{
    struct map_node *next;
    for (struct map_node *node = map_next(&logs->map, NULL); node != NULL; node = next) {
        next = map_next(&logs->map, node);
        if (!each(context, container_of(node, struct log, node))) return;
    }
}

/* ---- placing --------------------------------------------------------------------------------- */

static bool replica_place_better(const struct log_directory *a, const struct log_directory *b)
{
    if (a->cordoned != b->cordoned) return b->cordoned;
    if (a->activity.rank != b->activity.rank) return a->activity.rank < b->activity.rank;
    if (a->full != b->full) return b->full;
    return !a->cordoned && a->partitions < b->partitions;
}

/* Of the healthiest online directories, that with the fewest partitions; a cordoned one only if all
 * are. */
static struct log_directory *replica_place(struct logs *logs, int *error)
{
    struct log_directory *best = NULL;
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        struct log_directory *directory = &logs->directories[i];
        if (directory->error != 0) {
            *error = directory->error;
            continue;
        }
        if (best == NULL || replica_place_better(directory, best)) best = directory;
    }
    return best;
}

/* The online directory with this id, or NULL. */
static struct log_directory *replica_assigned(struct logs *logs, struct uuid id)
{
    for (uint32_t i = 0; i < logs_dir_count(logs) && !uuid_is_zero(id); i++)
        if (logs->directories[i].error == 0 && uuid_equal(logs->directories[i].id, id))
            return &logs->directories[i];
    return NULL;
}

/* Why a directory is offline, if one is. */
static int replica_offline(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error != 0) return logs->directories[i].error;
    return 0;
}

/* There is no folder, but the copy of a move that lies where the metadata has the replica: the move
 * had been decided before the stop, and the copy is whole. While a directory is offline the folder
 * may be in there: it would come back with its disk, and there would be two of the name. LOG_OK and
 * NULL: there is no such copy. */
static int replica_promote(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    struct log *log = logs_find_future(logs, in->topic, in->partition);
    *out = NULL;
    if (log == NULL || log->state != LOG_CLOSED || !log->has_folder || log->move_target)
        return LOG_OK;
    if (log->directory != replica_assigned(logs, in->assigned)) return LOG_OK;
    int error = replica_offline(logs);
    if (error != 0) return error;
    map_remove(&logs->map, &log->node);
    log->future = false;
    log->promoted = true;
    log->node.key = log_key(log->key, log->topic, log->partition);
    bool there = map_insert(&logs->map, &log->node); /* Into the room of what was removed. */
    assert(there);
    log_checkpoint_restart(log->directory);
    logs_forget_missing(logs, in->topic, in->partition);
    log_recover_later(log);
    *out = log;
    return LOG_OK;
}

static int replica_new(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    int error = -EIO;
    struct log_directory *directory = in->directory < logs->directory_count
                                          ? &logs->directories[in->directory]
                                          : replica_assigned(logs, in->assigned);
    if (directory == NULL && !in->is_new) { /* It may lie where nobody can look now. */
        error = replica_offline(logs);
        if (error != 0) return error;
    }
    if (directory == NULL) directory = replica_place(logs, &error);
    if (directory == NULL) return error;
    if (directory->error != 0) return directory->error;
    if (in->is_new) logs_forget_missing(logs, in->topic, in->partition);
    if (log_missing_is_lost(logs, in->topic, in->partition)) return LOG_E_DAMAGED;
    struct log *log = log_new(directory, in->topic, in->partition);
    if (log == NULL) return LOG_E_MEMORY;
    log->has_folder = log->unlisted = in->on_disk;
    if (in->on_disk && (in->recover || !directory->clean)) log_recover_later(log);
    if (in->on_disk) directory->unasked = false;
    *out = log;
    return LOG_OK;
}

/* The recovery had opened the folder, for any topic's, before the metadata said whose it is to be:
 * was it left by another of this name? Then it is out of the way now. One that is being opened is
 * held against the id when it is open (load_again). */
static bool replica_is_others(struct log *log, struct uuid topic_id)
{
    bool open = log->state != LOG_CLOSED && log->state != LOG_OPENING;
    if (!open || log->directory->error != 0 || uuid_is_zero(topic_id) ||
        uuid_is_zero(log->topic_id) || uuid_equal(topic_id, log->topic_id) ||
        load_ids_near(topic_id, log->topic_id))
        return false;
    assert(list_empty(&log->watches)); /* Who used it has deleted it. */
    log_report_stray(log);
    logs_stray(log->logs, log, NULL);
    return true;
}

int logs_replica(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    assert(!in->topic.null);
    assert(in->topic.size > 0);
    assert(in->topic.size <= TOPIC_NAME_MAX);
    assert(in->partition >= 0);
    struct log *log = logs_find(logs, in->topic, in->partition);
    if (log != NULL && replica_is_others(log, in->topic_id)) log = NULL;
    int result = log == NULL ? replica_promote(logs, in, &log) : LOG_OK;
    if (result == LOG_OK && log == NULL) result = replica_new(logs, in, &log);
    if (result != LOG_OK) return result;
    if (log->directory->error != 0) return log->directory->error;
    if (!uuid_is_zero(in->topic_id)) log->topic_id = in->topic_id;
    bool uncounted = !log->configured && logs_counts_space(logs) && log->has_folder;
    if (uncounted) log_retain_soon(log); /* That opens it. */
    bool was_configured = log->configured;
    if (in->config != NULL) log_configure(log, in->config);
    log->configured = true;
    if (!was_configured) log_retain_if_missed(log);
    struct log *future = logs_find_future(logs, in->topic, in->partition);
    if (future != NULL && !future->move_target && log->move == NULL) log_move_resume(log, future);
    *out = log;
    return LOG_OK;
}

/* ---- going ----------------------------------------------------------------------------------- */

void log_report_stray(const struct log *log)
{
    log_report(log, "has a directory with a different topic id; it is kept as \"%s\"",
               log_aside(log, "stray").text);
}

void log_put_aside_fill(struct log_put_aside *aside, const struct log *log, bool stray)
{
    aside->from = log_folder(log);
    aside->to = log_aside(log, stray ? "stray" : "delete");
    aside->stand_in = stray ? log_aside(log, "delete") : (struct disk_path){0};
    aside->directory = disk_path_of(log->directory->path);
}

int log_put_aside_run(struct io *io, const struct log_put_aside *aside)
{
    int error = 0;
    if (aside->stand_in.text[0] != '\0') {
        error = io_disk_mkdir(io, aside->stand_in.text);
        if (error == 0 || error == -EEXIST) error = io_disk_sync_dir(io, aside->directory.text);
    }
    if (error == 0) error = io_disk_rename(io, aside->from.text, aside->to.text);
    if (error == -ENOENT) error = 0; /* An earlier attempt has renamed it. */
    return error < 0 ? error : io_disk_sync_dir(io, aside->directory.text);
}

bool log_put_aside_doom(const struct log *log, const struct log_put_aside *aside)
{
    bool stray = aside->stand_in.text[0] != '\0';
    const char *name = strrchr(stray ? aside->stand_in.text : aside->to.text, '/') + 1;
    int64_t delay_ms = stray ? 0 : log->config.file_delete_delay_ms;
    /* Without memory, the next start finds it. */
    if (stray) (void)!log_outdated_add(log->directory, strrchr(aside->to.text, '/') + 1);
    (void)log_missing_removed(log->directory, log->topic, log->partition);
    return log_removal_add(log->directory, name, io_now_ms(log->logs->io) + delay_ms);
}

struct gone {
    struct log_work work;
    struct log_put_aside aside;
    bool rename;
    bool started; /* A repeated job keeps the name that it chose. */
};

static int64_t gone_run(struct io *io, void *argument)
{
    struct gone *gone = argument;
    if (gone->rename && !gone->started && log_outdated_lacks_room(io, gone->work.log))
        log_put_aside_fill(&gone->aside, gone->work.log, false);
    gone->started = true;
    return gone->rename ? log_put_aside_run(io, &gone->aside) : 0;
}

/* Freed by logs_gone_turn(): a work may still be the log's. */
static void gone_end(struct log *log, int result)
{
    struct log_task *task = log->gone_task;
    log->gone_finished = true;
    if (log->leaving)
        map_remove(&log->logs->leaving, &log->node);
    else
        log->logs->leaving_unmapped--;
    if (log->producers.map.bucket_count > LOG_SWEEP_BUCKETS && list_empty(&log->expiring))
        list_append(&log->logs->expiring, &log->expiring);
    if (task == NULL) return;
    task->result = result;
    task->done(task);
}

static void gone_finish(struct log_work *work, int64_t result)
{
    struct gone *gone = container_of(work, struct gone, work);
    struct log *log = work->log;
    struct logs *logs = log->logs;
    struct log_directory *directory = log->directory;
    if (disk_is_full(result)) { /* A directory can need a block for the new name: once more. */
        log_directory_full(directory);
        log->gone_waits = true;
        log->gone_round = directory->ballast_round;
        log->gone_running = false;
        mem_put(logs->mem, gone, sizeof(*gone));
        return;
    }
    if (result < 0) {
        log_error(log, result, "rename", NULL);
        (void)log_missing_removed(directory, log->topic, log->partition);
    }
    if (result == 0 && gone->rename && !log_put_aside_doom(log, &gone->aside))
        logs->retry = true; /* The next start finds it. */
    mem_put(logs->mem, gone, sizeof(*gone));
    gone_end(log, result < 0 ? (int)result : LOG_OK);
}

static bool gone_start(struct log *log)
{
    struct gone *gone = mem_get(log->logs->mem, sizeof(*gone));
    if (gone == NULL) return false;
    log_put_aside_fill(&gone->aside, log, log->gone_stray);
    gone->rename = log->has_folder && log->directory->error == 0;
    gone->work.run = gone_run;
    gone->work.retry_shortage = true;
    gone->work.finish = gone_finish;
    log->gone_running = true;
    log_work_add(log, &gone->work);
    return true;
}

static bool writes_in_flight(const struct log *log)
{
    return !list_empty(&log->writes) &&
           container_of(log->writes.next, struct log_write, link)->in_flight;
}

static void gone_try(struct log *log)
{
    struct log_directory *directory = log->directory;
    if (directory->error != 0 &&
        log->logs->stopping) { /* Not even the memory for a job is needed. */
        gone_end(log, directory->error);
        return;
    }
    if (!log->has_folder && log->gone_task == NULL) {
        gone_end(log, LOG_OK);
        return;
    }
    if (log->gone_waits && log->gone_round == directory->ballast_round && directory->error == 0)
        return;
    log->gone_waits = false;
    if (directory->ballast_busy || !gone_start(log)) log->logs->retry = true;
}

static bool gone_is_busy(const struct log *log)
{
    if (log->cleaning != NULL || log->move != NULL || log->change_task != NULL) return true;
    if (!list_empty(&log->works) || log->looking || writes_in_flight(log)) return true;
    bool expiring = !list_empty(&log->expiring) && !log->logs->stopping;
    return log->gone_finished && (log->holds > 0 || expiring || !list_empty(&log->telling));
}

bool logs_gone_turn(struct logs *logs)
{
    uint32_t seen = 0;
    bool freed = false;
    list_foreach (node, &logs->gone) {
        struct log *log = container_of(node, struct log, gone);
        if (seen++ == GONE_SLICE) return freed;
        if (gone_is_busy(log)) continue;
        if (!log->gone_finished && !log->gone_running) gone_try(log);
        if (!log->gone_finished || gone_is_busy(log)) continue;
        log_free(log);
        freed = true;
    }
    return false;
}

bool log_name_taken(const struct log *log)
{
    return log->logs->leaving_unmapped > 0 || map_find(&log->logs->leaving, log->node.key) != NULL;
}

static void replica_end(struct log *log, struct log_task *task, bool stray)
{
    struct logs *logs = log->logs;
    assert(log->state != LOG_GONE);
    if (log->move != NULL) log->move->next_directory = LOG_DIRECTORY_ANY;
    (void)log_move_abort(log);
    if (logs->clean_best == log) logs->clean_best = NULL;
    if (logs->space_oldest == log) { /* Search again. */
        logs->space_oldest = NULL;
        logs->space_sweep.active = false;
    }
    if (log->recover) log_recover_over(log);
    if (log->state != LOG_OPENING)
        for (uint32_t i = 0; i < log->segment_count; i++)
            log_unsynced_drop(log->segments[i]);
    log_metadata_close(log);
    log->state = LOG_GONE;
    log->gone_task = task;
    log->gone_stray = stray;
    log_writes_drop(log);
    list_remove(&log->names);
    list_remove(&log->retaining);
    map_remove(&logs->map, &log->node);
    log->directory->partitions--;
    log->leaving =
        map_find(&logs->leaving, log->node.key) == NULL && map_insert(&logs->leaving, &log->node);
    logs->leaving_unmapped += !log->leaving;
    list_append(&logs->gone, &log->gone);
    log_tell(log, LOG_EVENT_FAILED | LOG_EVENT_READY);
}

void logs_delete(struct logs *logs, struct log *log, struct log_task *task)
{
    assert(log->logs == logs);
    replica_end(log, task, false);
}

void logs_stray(struct logs *logs, struct log *log, struct log_task *task)
{
    assert(log->logs == logs);
    replica_end(log, task, true);
}
