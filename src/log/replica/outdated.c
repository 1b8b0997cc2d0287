/* outdated.c - see outdated.h. */
#include "log/replica/outdated.h"

#include <string.h>

#include "base/bytes.h"
#include "log/format/names.h"
#include "log/partition/partition.h"

#define MARK              "oldlog"
#define HIGH_WATERMARK_AT 8U

struct outdated {
    struct list link;
    struct log_outdated copy;
    char name[];
};

static bool is_marked(struct uuid id)
{
    return memcmp(id.bytes, MARK, strlen(MARK)) == 0;
}

static void outdated_free(struct logs *logs, struct outdated *outdated)
{
    list_remove(&outdated->link);
    mem_put(logs->mem, outdated, sizeof(*outdated) + strlen(outdated->name) + 1);
}

bool log_outdated_add(struct log_directory *directory, const char *name)
{
    struct logs *logs = directory->logs;
    struct dir_name parsed = names_parse(name);
    if (!is_marked(parsed.suffix_id) || !logs_owns(logs, parsed.topic, parsed.partition))
        return true;
    size_t size = strlen(name) + 1;
    struct outdated *outdated = mem_get(logs->mem, sizeof(*outdated) + size);
    if (outdated == NULL) return false;
    memcpy(outdated->name, name, size);
    outdated->copy = (struct log_outdated){
        .topic = view_of(outdated->name, parsed.topic.size),
        .partition = parsed.partition,
        .high_watermark = (int64_t)load_be64(parsed.suffix_id.bytes + HIGH_WATERMARK_AT),
    };
    list_append(&directory->outdated, &outdated->link);
    return true;
}

void log_outdated_free(struct log_directory *directory)
{
    list_foreach (link, &directory->outdated)
        outdated_free(directory->logs, container_of(link, struct outdated, link));
}

static bool has_copy(struct logs *logs, const struct log *log)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        list_foreach (link, &logs->directories[i].outdated) {
            const struct log_outdated *copy = &container_of(link, struct outdated, link)->copy;
            if (copy->partition == log->partition && view_equal(copy->topic, log->topic))
                return true;
        }
    }
    return false;
}

void logs_outdate(struct logs *logs, struct log *log)
{
    log->config.file_delete_delay_ms = 0; /* The new copy needs the space. */
    if (log->size_bytes == 0 || logs_counts_space(logs) || has_copy(logs, log)) {
        logs_delete(logs, log, NULL);
        return;
    }
    memcpy(log->suffix_id.bytes, MARK, strlen(MARK));
    store_be64(log->suffix_id.bytes + HIGH_WATERMARK_AT, (uint64_t)log->watermark);
    logs_stray(logs, log, NULL);
}

bool log_outdated_lacks_room(struct io *io, const struct log *log)
{
    struct io_space space;
    return is_marked(log->suffix_id) && io_disk_space(io, log->directory->path, &space) == 0 &&
           space.free_bytes / 2 < log->size_bytes;
}

bool logs_outdated_review(struct logs *logs,
                          bool (*needed)(void *context,
                                         const struct log_outdated *copy,
                                         bool disk_full),
                          void *context)
{
    bool remain = false;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        list_foreach (link, &directory->outdated) {
            struct outdated *outdated = container_of(link, struct outdated, link);
            bool keep = needed(context, &outdated->copy, directory->full);
            if (keep || !log_removal_add(directory, outdated->name, io_now_ms(logs->io)))
                remain = true;
            else
                outdated_free(logs, outdated);
        }
    }
    return remain;
}
