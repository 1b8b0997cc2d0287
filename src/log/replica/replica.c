/* replica.c - finds, creates and places logs. */
#include "log/replica/replica.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "gen/problems.h"
#include "log/format/meta_properties.h"
#include "log/format/partition_metadata.h"
#include "log/log_room.h"
#include "log/partition/jobs.h"
#include "log/partition/loss/unaccepted.h"
#include "log/partition/partition_dir.h"
#include "log/recovery/recovery.h"
#include "log/replica/duplicates.h"
#include "log/replica/move.h"
#include "log/replica/strays.h"
#include "log/retention/retention.h"

/* With room for the key of either kind. */
static size_t log_bytes(struct view topic)
{
    return sizeof(struct log_replica) + topic.size + 5;
}

/* A future replica's key has one more byte. */
static struct view future_key(uint8_t *key, struct view topic, int32_t partition)
{
    struct view plain = log_key(key, topic, partition);
    key[plain.size] = 'f';
    return view_of(key, plain.size + 1);
}

static struct log *replica_allocate(struct log_directory *directory,
                                    struct view topic,
                                    int32_t partition,
                                    bool future)
{
    struct logs *logs = directory->logs;
    struct log_replica *replica = mem_get(logs->mem, log_bytes(topic));
    if (replica == NULL) return NULL;
    struct log *log = &replica->log;
    uint8_t *key = replica->key;
    list_init(&replica->deletion.link);
    log_init(log, directory);
    log->node.key = future ? future_key(key, topic, partition) : log_key(key, topic, partition);
    log->kind = future ? LOG_KIND_FUTURE : LOG_KIND_REPLICA;
    log->incoming = true; /* Until logs_replica() claims it. */
    log->topic = view_of(key, topic.size);
    log->partition = partition;
    if (!map_insert(&logs->map, &log->node)) {
        mem_put(logs->mem, replica, log_bytes(topic));
        return NULL;
    }
    log_directory_count(directory, 1);
    return log;
}

struct log *log_new(struct log_directory *directory, struct view topic, int32_t partition)
{
    return replica_allocate(directory, topic, partition, false);
}

struct log *log_new_future(struct log_directory *directory, struct view topic, int32_t partition)
{
    return replica_allocate(directory, topic, partition, true);
}

void log_free(struct log *log)
{
    struct log_replica *replica = log_replica_of(log);
    list_remove(&replica->deletion.link);
    log_destroy(log);
    mem_put(log->logs->mem, replica, log_bytes(log->topic));
}

static bool free_replica(void *context, struct log *log)
{
    map_remove(&log->logs->map, &log->node);
    log_free(log);
    return true;
}

void logs_free_replicas(struct logs *logs)
{
    list_foreach (node, &logs->replicas->deleted)
        log_free(&container_of(node, struct log_replica, deletion.link)->log);
    logs_each(logs, free_replica, NULL);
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

/* ---- placing --------------------------------------------------------------------------------- */

/* Mounting the awaited disk would hide what is written there. */
static bool is_mount_point(const struct log_directory *directory)
{
    return directory->auto_formatted && directory->logs->limits->awaits_disk;
}

static bool replica_place_better(const struct log_directory *a, const struct log_directory *b)
{
    if (a->cordoned != b->cordoned) return b->cordoned;
    if (is_mount_point(a) != is_mount_point(b)) return is_mount_point(b);
    if (a->rank != b->rank) return a->rank < b->rank;
    if (a->full != b->full) return b->full;
    return !a->cordoned &&
           log_directory_shared(a)->node_partitions < log_directory_shared(b)->node_partitions;
}

/* Choose among the healthiest online directories the one with the fewest partitions of all shards.
 * A cordoned one is used only if all are. */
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

/* The error of the first offline directory, or 0. */
static int replica_offline(const struct logs *logs)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error != 0) return logs->directories[i].error;
    return 0;
}

/* If only a future replica exists, in the directory that the metadata names, the move was recorded
 * before the restart: promote it. That must wait while a directory is offline, because the old
 * replica could return with that disk. LOG_OK and NULL: there is no such future replica. */
static int replica_promote(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    struct log *log = logs_find_future(logs, in->topic, in->partition);
    *out = NULL;
    if (log == NULL || log->state != LOG_CLOSED || !log->has_dir ||
        log_job_is_running(log, LOG_JOB_MOVE_TARGET))
        return LOG_OK;
    if (log->directory != replica_assigned(logs, in->assigned)) return LOG_OK;
    int error = replica_offline(logs);
    if (error != 0) return error;
    map_remove(&logs->map, &log->node);
    log->kind = LOG_KIND_PROMOTED;
    log->node.key = view_of(log->node.key.data, log->node.key.size - 1);
    bool there = map_insert(&logs->map, &log->node); /* Reuses the room just freed. */
    assert(there);
    log_checkpoint_restart(log->directory);
    logs_forget_missing(logs, in->topic, in->partition);
    log_recovery_require(log);
    *out = log;
    return LOG_OK;
}

/* For a sole replica whose assigned log directory is not here: whether an empty one was formatted
 * in its place. Kafka's reserved directory IDs, such as UNASSIGNED, begin with eight zero bytes. */
static bool replica_report_unmounted(struct logs *logs, const struct logs_replica *in)
{
    for (uint32_t i = 0; i < logs_dir_count(logs) && load_be64(in->assigned.bytes) != 0; i++) {
        const char *path = logs->directories[i].path;
        if (!logs->directories[i].auto_formatted) continue;
        logs->limits->awaits_disk = true;
        logs_say(
            logs,
            "partition %.*s-%d is offline: its log directory is missing, and \"%s\" was empty "
            "at a start; stop the node and mount the disk, or see `dohle repair`" SEE_PARTITION_OFFLINE,
            (int)in->topic.size, (const char *)in->topic.data, in->partition, path);
        return true;
    }
    return false;
}

static int replica_report_dropped(struct logs *logs, const struct logs_replica *in)
{
    char id[23];
    log_uuid_print(in->assigned, id);
    logs_say(logs,
             "partition %.*s-%d is offline: its log directory (directory.id=%s) is missing from "
             "log.dirs; put it back and restart, or give up the records with `dohle repair %.*s %d "
             "--accept-loss`" SEE_PARTITION_OFFLINE,
             (int)in->topic.size, (const char *)in->topic.data, in->partition, id,
             (int)in->topic.size, (const char *)in->topic.data, in->partition);
    return LOG_E_DAMAGED;
}

/* The disk may have been replaced, or may be an empty mount point. */
static void replica_report_restarted(struct log *log, const struct logs_replica *in)
{
    if (load_be64(in->assigned.bytes) == 0) return;
    log_unaccepted_record_directory(log);
    logs_say(log->logs,
             "partition %.*s-%d starts empty at offset 0: the log directory of its only replica is "
             "not here. Unless that disk is lost, stop the node before producers write, and mount "
             "the disk or put it back into log.dirs",
             (int)in->topic.size, (const char *)in->topic.data, in->partition);
}

static int replica_new_in(struct log_directory *directory,
                          const struct logs_replica *in,
                          struct log **out)
{
    struct logs *logs = directory->logs;
    if (directory->error != 0) return directory->error;
    if (in->is_new) logs_forget_missing(logs, in->topic, in->partition);
    if (log_missing_is_lost(logs, in->topic, in->partition)) return LOG_E_DAMAGED;
    if (!in->is_new && log_strays_report_unassigned(logs, in)) return LOG_E_DAMAGED;
    struct log *log = log_new(directory, in->topic, in->partition);
    if (log == NULL) return LOG_E_MEMORY;
    log->has_dir = in->on_disk;
    if (in->on_disk) log->kind = LOG_KIND_METADATA;
    if (in->on_disk && (in->recover || !directory->clean)) log_recovery_require(log);
    if (in->on_disk) directory->metadata_unrecovered = false;
    *out = log;
    return LOG_OK;
}

static int replica_new(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    int error = -EIO;
    struct log_directory *directory = in->directory < logs->directory_count
                                          ? &logs->directories[in->directory]
                                          : replica_assigned(logs, in->assigned);
    bool absent = directory == NULL && !in->is_new;
    if (absent) { /* It may be in an offline directory. */
        error = replica_offline(logs);
        if (error != 0) return error;
        if (in->sole && replica_report_unmounted(logs, in)) return LOG_E_DAMAGED;
        if (in->sole && in->not_replaced) return replica_report_dropped(logs, in);
    }
    if (directory != NULL) return replica_new_in(directory, in, out);
    /* Only an accepted loss makes a replica new that has a log directory in the metadata. */
    if (in->is_new && in->sole && load_be64(in->assigned.bytes) != 0)
        logs->limits->awaits_disk = false;
    (void)pthread_mutex_lock(&logs->limits->placement_lock);
    directory = replica_place(logs, &error);
    if (directory != NULL) error = replica_new_in(directory, in, out);
    (void)pthread_mutex_unlock(&logs->limits->placement_lock);
    if (error == LOG_OK && absent && in->sole) replica_report_restarted(*out, in);
    return error;
}

/* Background recovery or the startup may have read a log's topic ID before the metadata is known.
 * If it belongs to another topic of this name, set it aside and return 1. Loading does that for
 * a log whose ID has not been read yet. Otherwise 0, or -errno of a shortage. */
static int replica_set_stray_aside(struct log *log, struct uuid topic_id)
{
    bool open = log->state != LOG_CLOSED && log->state != LOG_LOADING;
    if ((!open && log->configured) || log->directory->error != 0) return 0;
    int is_other = partition_metadata_ids_differ(topic_id, log->topic_id);
    if (log->state == LOG_READY && !log->configured && log->kind == LOG_KIND_REPLICA &&
        log->has_dir && uuid_is_zero(log->topic_id) && !uuid_is_zero(topic_id))
        is_other = partition_metadata_excludes(
            log->logs->io, log_path(log, PARTITION_METADATA_NAME).text, topic_id);
    if (is_other <= 0) return is_other;
    assert(list_empty(&log->watches)); /* A user would have deleted it. */
    logs_remove(log->logs, log, LOG_REMOVAL_OTHER_TOPIC, NULL);
    return 1;
}

int logs_replica(struct logs *logs, const struct logs_replica *in, struct log **out)
{
    assert(!in->topic.null);
    assert(in->topic.size > 0);
    assert(in->topic.size <= TOPIC_NAME_MAX);
    assert(in->partition >= 0);
    struct log *log = logs_find(logs, in->topic, in->partition);
    int stray = log == NULL ? 0 : replica_set_stray_aside(log, in->topic_id);
    if (stray < 0) return LOG_E_MEMORY;
    if (stray > 0) log = NULL;
    int result = log_duplicates_resolve(logs, in, &log);
    if (result == LOG_OK && log == NULL) result = replica_promote(logs, in, &log);
    if (result == LOG_OK && log == NULL) result = replica_new(logs, in, &log);
    if (result != LOG_OK) return result;
    if (log->directory->error != 0) return log->directory->error;
    /* It is not lost, but was moved here. An offline log may still have duplicates. */
    if (log->state != LOG_OFFLINE) logs_forget_missing(logs, in->topic, in->partition);
    if (!uuid_is_zero(in->topic_id) && !log_set_topic_id(log, in->topic_id)) return LOG_E_MEMORY;
    bool uncounted = !log->configured && logs_counts_space(logs) && log->has_dir;
    if (uncounted) log_retention_schedule(log); /* That opens it. */
    bool was_configured = log->configured;
    log_set_incoming(log, false);
    if (in->config != NULL) log_configure(log, in->config);
    log->configured = true;
    log_apply_tiering(log);
    if (!was_configured) log_retention_catch_up(log);
    struct log *future = logs_find_future(logs, in->topic, in->partition);
    if (future != NULL && !log_job_is_running(future, LOG_JOB_MOVE_TARGET) && log->move == NULL)
        log_move_resume(log, future);
    *out = log;
    return LOG_OK;
}
