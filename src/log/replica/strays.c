/* strays.c - see strays.h. */
#include "log/replica/strays.h"

#include <string.h>

#include "base/bytes.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/partition/partition.h"

#define OUTDATED          "oldlog"
#define UNASSIGNED        "unassg"
#define REPLACED          "replcd"
#define KIND_BYTES        6U
#define HIGH_WATERMARK_AT 8U

enum stray_kind { STRAY_OUTDATED, STRAY_UNASSIGNED, STRAY_REPLACED };

struct stray {
    struct list link;
    struct log_stray copy;
    enum stray_kind kind;
    char name[];
};

static bool is_of_kind(struct uuid id, const char *kind)
{
    return memcmp(id.bytes, kind, KIND_BYTES) == 0;
}

static void stray_free(struct logs *logs, struct stray *stray)
{
    list_remove(&stray->link);
    mem_put(logs->mem, stray, sizeof(*stray) + strlen(stray->name) + 1);
}

static bool stray_is_of(const struct stray *stray, struct uuid topic_id, int32_t partition)
{
    return stray->copy.partition == partition && !uuid_is_zero(topic_id) &&
           uuid_equal(stray->copy.topic_id, topic_id);
}

bool log_read_topic_id(struct logs *logs, struct disk_path dir, struct uuid *out)
{
    struct disk_path path = disk_join(dir.text, PARTITION_METADATA_NAME);
    struct disk_bytes bytes;
    int error = disk_read_whole(logs->io, logs->mem, path.text, 4096, &bytes);
    if (error < 0) return !io_is_shortage(error);
    if (!partition_metadata_parse(view_of(bytes.data, bytes.size_bytes), out))
        *out = (struct uuid){{0}};
    disk_free(logs->mem, &bytes);
    return true;
}

/* Every shard registers all of them: a shortened topic name does not tell which one owns it. */
bool log_strays_add(struct log_directory *directory, const char *name, struct uuid topic_id)
{
    struct dir_name parsed = names_parse(name);
    enum stray_kind kind = STRAY_OUTDATED;
    if (is_of_kind(parsed.suffix_id, UNASSIGNED))
        kind = STRAY_UNASSIGNED;
    else if (is_of_kind(parsed.suffix_id, REPLACED))
        kind = STRAY_REPLACED;
    else if (!is_of_kind(parsed.suffix_id, OUTDATED))
        return true;
    if (uuid_is_zero(topic_id) &&
        !log_read_topic_id(directory->logs, disk_join(directory->path, name), &topic_id))
        return false;
    size_t size = strlen(name) + 1;
    struct stray *stray = mem_get(directory->logs->mem, sizeof(*stray) + size);
    if (stray == NULL) return false;
    memcpy(stray->name, name, size);
    stray->kind = kind;
    stray->copy = (struct log_stray){
        .topic_id = topic_id,
        .partition = parsed.partition,
        .high_watermark = (int64_t)load_be64(parsed.suffix_id.bytes + HIGH_WATERMARK_AT),
    };
    list_append(&directory->strays, &stray->link);
    return true;
}

void log_strays_free(struct log_directory *directory)
{
    list_foreach (link, &directory->strays)
        stray_free(directory->logs, container_of(link, struct stray, link));
}

bool log_strays_report_unassigned(struct logs *logs, const struct logs_replica *replica)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        const struct log_directory *directory = &logs->directories[i];
        list_foreach (link, &directory->strays) {
            const struct stray *stray = container_of(link, struct stray, link);
            if (stray->kind != STRAY_UNASSIGNED ||
                !stray_is_of(stray, replica->topic_id, replica->partition))
                continue;
            logs_say(logs,
                     "partition directory \"%s/%s\" was set aside, but is assigned to this broker "
                     "again, so the partition is offline; unless another replica leads it, stop "
                     "the node and rename the directory to \"%.*s-%d\"",
                     directory->path, stray->name, (int)replica->topic.size,
                     (const char *)replica->topic.data, replica->partition);
            return true;
        }
    }
    return false;
}

/* False: no memory. */
static bool stray_delete(struct log_directory *directory,
                         struct stray *stray,
                         enum log_removal_reason reason)
{
    struct logs *logs = directory->logs;
    if (!log_removal_add(directory, stray->name, io_now_ms(logs->io))) return false;
    logs_report_removal(logs, &(struct log_removal){.reason = reason,
                                                    .topic = names_parse(stray->name).topic,
                                                    .partition = stray->copy.partition,
                                                    .offset_end = -1});
    stray_free(logs, stray);
    return true;
}

/* The log's previous copy and its log directory, or NULL. */
static struct stray *outdated_find(const struct log *log, struct log_directory **directory)
{
    for (uint32_t i = 0; i < log->logs->directory_count; i++) {
        *directory = &log->logs->directories[i];
        list_foreach (link, &(*directory)->strays) {
            struct stray *stray = container_of(link, struct stray, link);
            if (stray->kind == STRAY_OUTDATED && stray_is_of(stray, log->topic_id, log->partition))
                return stray;
        }
    }
    return NULL;
}

/* Without memory, a copy is left. */
static void delete_replaced(const struct log *log)
{
    for (uint32_t i = 0; i < log->logs->directory_count; i++) {
        struct log_directory *directory = &log->logs->directories[i];
        list_foreach (link, &directory->strays) {
            struct stray *stray = container_of(link, struct stray, link);
            if (stray->kind == STRAY_REPLACED && stray_is_of(stray, log->topic_id, log->partition))
                (void)stray_delete(directory, stray, LOG_REMOVAL_TOPIC_DELETED);
        }
    }
}

void log_strays_prepare(struct log *log, enum log_removal_reason reason)
{
    struct log_directory *directory;
    if (log->kind != LOG_KIND_REPLICA) return; /* The UUID is part of its present name. */
    if (reason == LOG_REMOVAL_UNASSIGNED) {
        memcpy(log->suffix_id.bytes, UNASSIGNED, KIND_BYTES);
    } else if (reason == LOG_REMOVAL_OUTDATED) {
        memcpy(log->suffix_id.bytes, OUTDATED, KIND_BYTES);
        store_be64(log->suffix_id.bytes + HIGH_WATERMARK_AT, (uint64_t)log->watermark);
    } else if (reason == LOG_REMOVAL_DAMAGED || reason == LOG_REMOVAL_DIVERGED) {
        memcpy(log->suffix_id.bytes, REPLACED, KIND_BYTES);
    } else if (reason == LOG_REMOVAL_TOPIC_DELETED || reason == LOG_REMOVAL_REASSIGNED) {
        struct stray *stray = outdated_find(log, &directory);
        if (stray != NULL) (void)stray_delete(directory, stray, reason); /* Or it is left. */
        if (reason == LOG_REMOVAL_TOPIC_DELETED) delete_replaced(log);
    }
}

void logs_outdate(struct logs *logs, struct log *log)
{
    struct log_directory *directory;
    log->config.file_delete_delay_ms = 0; /* The new copy needs the space. */
    bool keep =
        log->size_bytes > 0 && !logs_counts_space(logs) && outdated_find(log, &directory) == NULL;
    logs_remove(logs, log, keep ? LOG_REMOVAL_OUTDATED : LOG_REMOVAL_FETCHED_AGAIN, NULL);
}

bool log_strays_lack_room(struct io *io, const struct log *log)
{
    struct io_space space;
    return io_disk_space(io, log->directory->path, &space) == 0 &&
           space.free_bytes / 2 < log->size_bytes;
}

bool logs_outdated_review(struct logs *logs,
                          enum log_stray_verdict (*judge)(void *context,
                                                          const struct log_stray *copy,
                                                          bool disk_full),
                          void *context)
{
    bool needed = false;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        list_foreach (link, &directory->strays) {
            struct stray *stray = container_of(link, struct stray, link);
            if (stray->kind != STRAY_OUTDATED) continue;
            enum log_stray_verdict verdict = judge(context, &stray->copy, directory->full);
            if (verdict == LOG_STRAY_UNCLAIMED)
                stray_free(logs, stray);
            else if (verdict == LOG_STRAY_NEEDED ||
                     !stray_delete(directory, stray, LOG_REMOVAL_FETCHED_AGAIN))
                needed = true;
        }
    }
    return needed;
}
