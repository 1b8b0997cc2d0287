/* duplicates.c - see duplicates.h. */
#include "log/replica/duplicates.h"

#include <errno.h>

#include "gen/problems.h"
#include "log/format/loss_marker.h"
#include "log/format/partition_metadata.h"
#include "log/partition/failure.h"
#include "log/recovery/recovery.h"
#include "log/replica/replica.h"
#include "log/replica/strays.h"

/* Kafka reserves it, so no topic has it. */
static const struct uuid no_topic = {.bytes[15] = 1};

/* A directory can fail before a new replica's first sync. That leaves an empty partition.metadata
 * and no records. Such a copy is set aside like one of another topic. */
static bool read_topic_id(struct logs *logs, struct disk_path dir, struct uuid *out)
{
    struct io_stat stat;
    struct log_tail tail;
    if (!log_read_topic_id(logs, dir, out)) return false;
    if (uuid_is_zero(*out) &&
        io_disk_stat(logs->io, disk_join(dir.text, PARTITION_METADATA_NAME).text, &stat) == 0 &&
        stat.size_bytes == 0 && log_tail_find(logs->io, dir.text, &tail) == 0 &&
        tail.size_bytes == 0)
        *out = no_topic;
    return true;
}

bool log_duplicates_add(struct log *first, struct log_directory *directory, const char *name)
{
    struct uuid topic_id = {{0}};
    log_fail(first, -EEXIST);
    return read_topic_id(first->logs, disk_join(first->directory->path, name), &first->topic_id) &&
           read_topic_id(first->logs, disk_join(directory->path, name), &topic_id) &&
           log_missing_add_duplicate(directory, first->topic, first->partition, topic_id);
}

/* Give a duplicate the log that a start gives to an only copy. NULL: no memory. */
static struct log *adopt(struct log_directory *directory,
                         const struct logs_replica *in,
                         const struct log_duplicate *copy)
{
    struct log *log = log_new(directory, in->topic, in->partition);
    if (log == NULL) return NULL;
    log->has_dir = true;
    log->checkpoint.recovery_point = MAX(copy->offsets[CHECKPOINT_OF_RECOVERY], 0);
    log->checkpoint.watermark = MAX(copy->offsets[CHECKPOINT_OF_WATERMARKS], 0);
    log->checkpoint.start = copy->offsets[CHECKPOINT_OF_STARTS];
    log->checkpoint.cleaner = copy->offsets[CHECKPOINT_OF_CLEANER];
    if (!directory->clean) log_recovery_require(log);
    log_missing_drop_duplicate(directory, in->topic, in->partition);
    return log;
}

/* The duplicate borrows the key of `first`, which may be NULL. False: no memory. */
static bool set_aside(struct log_directory *directory,
                      const struct logs_replica *in,
                      const struct log_duplicate *copy,
                      struct log *first)
{
    struct logs *logs = directory->logs;
    if (first != NULL) map_remove(&logs->map, &first->node);
    struct log *log = adopt(directory, in, copy);
    if (log != NULL) logs_remove(logs, log, LOG_REMOVAL_OTHER_TOPIC, NULL);
    bool there =
        first == NULL || map_insert(&logs->map, &first->node); /* Its room is still free. */
    assert(there);
    return log != NULL;
}

/* The first log directory with a duplicate of the partition, or NULL. */
static struct log_directory *find_duplicate(struct logs *logs,
                                            const struct logs_replica *in,
                                            struct log_duplicate *out)
{
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (log_missing_find_duplicate(&logs->directories[i], in->topic, in->partition, out))
            return &logs->directories[i];
    return NULL;
}

int log_duplicates_resolve(struct logs *logs, const struct logs_replica *in, struct log **log)
{
    struct log_duplicate copy;
    if (find_duplicate(logs, in, &copy) == NULL) return LOG_OK;
    assert(*log == NULL || (*log)->state == LOG_OFFLINE);
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        if (log_missing_find_duplicate(directory, in->topic, in->partition, &copy) &&
            partition_metadata_ids_differ(copy.topic_id, in->topic_id) &&
            !set_aside(directory, in, &copy, *log))
            return LOG_E_MEMORY;
    }
    struct log_directory *other = find_duplicate(logs, in, &copy);
    if (*log == NULL) {
        if (other == NULL || in->is_new) return LOG_OK; /* A new replica has no copy yet. */
        *log = adopt(other, in, &copy);
        if (*log == NULL) return LOG_E_MEMORY;
        other = find_duplicate(logs, in, &copy);
    } else if (other == NULL) {
        log_set_state(*log, LOG_CLOSED);
        (*log)->error = LOG_OK;
    }
    if (other == NULL) return LOG_OK;
    log_report(
        *log,
        "is offline: it exists in both \"%s\" and \"%s\"; stop the node, and choose a copy with `dohle repair --node-config FILE`" SEE_PARTITION_DUPLICATED,
        (*log)->directory->path, other->path);
    log_fail(*log, -EEXIST);
    return LOG_OK;
}
