/* log_dirs.c - see log_dirs.h. */
#include "admin/moves/log_dirs.h"

#include <stdlib.h>

#include "admin/tasks/replica_survey.h"
#include "core/disk/disk_report.h"

/* What may be written between the reports of two directories. */
#define SAME_DISK_BYTES (1 << 20)

const log_dirs *log_dirs_try(struct talk *talk,
                             int32_t broker,
                             log_dirs_topic *topics,
                             int32_t count)
{
    struct describe_log_dirs_request request = {
        .topics.items = topics, .topics.count = count, .tags = DISK_REPORT_REQUEST};
    struct talk_question question = {&wire_describe_log_dirs_request, &request, 5, NULL};
    return talk_try(talk, TALK_BROKER(broker), &question);
}

struct damage_search {
    int32_t broker;
    log_dirs_visitor *visit;
    void *context;
};

static void visit_copy(void *context,
                       struct view topic,
                       int32_t partition,
                       const struct replica_copy *copy)
{
    const struct damage_search *search = context;
    if (copy->hole_end > 0) search->visit(search->context, search->broker, topic, partition);
}

void log_dirs_each_damaged(struct talk *talk,
                           int32_t broker,
                           log_dirs_visitor *visit,
                           void *context)
{
    uint8_t tags[REPAIR_LIST_REQUEST_TAGS_BYTES];
    struct describe_log_dirs_request request = {.tags = repair_list_request_write(false, tags)};
    struct talk_question question = {&wire_describe_log_dirs_request, &request, 5, NULL};
    const log_dirs *report = talk_try(talk, TALK_BROKER(broker), &question);
    if (report != NULL && report->results.count > 0 && repair_list_present(report->tags))
        survey_each_copy(report, visit_copy, &(struct damage_search){broker, visit, context});
}

bool log_dirs_takes_replicas(const log_directory *directory)
{
    return directory->error_code == KAFKA_NONE && !directory->is_cordoned;
}

/* The protocol does not name file systems. Two equal disks that are equally full look like one,
 * until they have replicas. */
bool log_dirs_shares_disk(const log_directory *first, const log_directory *directory)
{
    for (const log_directory *other = first; other < directory; other++)
        if (log_dirs_takes_replicas(other) && other->total_bytes == directory->total_bytes &&
            llabs(other->usable_bytes - directory->usable_bytes) < SAME_DISK_BYTES)
            return true;
    return false;
}

bool log_dirs_is_sick(const log_dirs *response, const log_directory *directory)
{
    struct reader entries;
    struct disk_report disk;
    bool found = disk_report_find(response->tags, &entries);
    while (found && disk_report_next(&entries, &disk))
        if (view_equal(disk.path, directory->log_dir)) return disk.symptom != DISK_HEALTHY;
    return false;
}

int64_t log_dirs_used_bytes(const log_dirs *response)
{
    int64_t bytes = 0;
    for (int32_t d = 0; d < response->results.count; d++) {
        const log_directory *directory = &response->results.items[d];
        for (int32_t t = 0; t < directory->topics.count; t++)
            for (int32_t i = 0; i < directory->topics.items[t].partitions.count; i++)
                bytes += directory->topics.items[t].partitions.items[i].partition_size;
    }
    return bytes;
}
