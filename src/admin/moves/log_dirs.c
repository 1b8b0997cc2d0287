/* log_dirs.c - see log_dirs.h. */
#include "admin/moves/log_dirs.h"

#include "admin/tasks/disk_forecast.h"
#include "admin/tasks/replica_survey.h"
#include "core/balance/balance.h"
#include "core/disk/disk_report.h"
#include "core/disk/replica_limit.h"

struct log_dirs_call {
    struct describe_log_dirs_request request;
    struct talk_call call;
};

struct log_dirs_query {
    struct log_dirs_call sizes, damage;
    uint8_t tags[REPAIR_LIST_REQUEST_TAGS_BYTES];
};

static void start_call(struct talk *talk, int32_t broker, struct log_dirs_call *part)
{
    part->call.to = TALK_BROKER(broker);
    part->call.question =
        (struct talk_question){&wire_describe_log_dirs_request, &part->request, 5, NULL};
    talk_start(talk, &part->call);
}

struct log_dirs_query *log_dirs_start(struct talk *talk,
                                      int32_t broker,
                                      log_dirs_topic *topics,
                                      int32_t count)
{
    struct log_dirs_query *query = talk_get(talk, sizeof(*query));
    if (query == NULL) return NULL;
    query->sizes.request = (struct describe_log_dirs_request){
        .topics.items = topics, .topics.count = count, .tags = DISK_REPORT_REQUEST};
    query->damage.request.tags = repair_list_request_write(false, query->tags);
    start_call(talk, broker, &query->sizes);
    start_call(talk, broker, &query->damage);
    return query;
}

const log_dirs *log_dirs_finish(struct talk *talk, struct log_dirs_query *query)
{
    if (query == NULL) return NULL;
    (void)talk_finish(talk, &query->damage.call);
    return talk_finish(talk, &query->sizes.call);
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

void log_dirs_each_damaged(const struct log_dirs_query *query,
                           log_dirs_visitor *visit,
                           void *context)
{
    const log_dirs *report = query->damage.call.response;
    int32_t broker = query->damage.call.to.number;
    if (report != NULL && report->results.count > 0 && repair_list_present(report->tags))
        survey_each_copy(report, visit_copy, &(struct damage_search){broker, visit, context});
}

bool log_dirs_takes_replicas(const log_directory *directory)
{
    return directory->error_code == KAFKA_NONE && !directory->is_cordoned;
}

bool log_dirs_shares_disk(const log_directory *first, const log_directory *directory)
{
    for (const log_directory *other = first; other < directory; other++)
        if (log_dirs_takes_replicas(other) && disk_forecast_is_same_disk(other, directory))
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

void log_dirs_read_room(const log_dirs *response, struct balance_broker *broker)
{
    int64_t usable_bytes = 0, total_bytes = 0, limit_bytes;
    bool known = response->error_code == KAFKA_NONE && response->results.count > 0;
    for (int32_t i = 0; i < response->results.count; i++) {
        const log_directory *directory = &response->results.items[i];
        if (!log_dirs_takes_replicas(directory)) continue;
        known &= directory->total_bytes > 0 && directory->usable_bytes >= 0;
        if (log_dirs_shares_disk(response->results.items, directory)) continue;
        usable_bytes += directory->usable_bytes;
        total_bytes += directory->total_bytes;
    }
    if (known) {
        broker->room_bytes = usable_bytes / 10 * 9;
        broker->capacity_bytes = total_bytes;
    }
    if (replica_limit_read(response->tags, &limit_bytes))
        balance_limit_broker(broker, limit_bytes, log_dirs_used_bytes(response));
}
