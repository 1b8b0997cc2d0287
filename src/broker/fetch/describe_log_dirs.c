/* describe_log_dirs.c - DescribeLogDirs for this shard's replicas, in slices.
 *
 * Only an open log knows its size, so the request opens the others, one at a time. */
#include "base/utf8_repair.h"
#include "broker/api_error.h"
#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/private_operation.h"
#include "broker/problems/problems.h"
#include "broker/replica/replica.h"
#include "broker/replica/replica_request.h"
#include "broker/security/auth.h"
#include "broker/shard/log_dirs.h"
#include "broker/tier/tier.h"
#include "core/disk/replica_limit.h"
#include "core/join.h"
#include "core/metadata/feature.h"
#include "core/names.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/tags/log_growth.h"
#include "gen/tags/remote_report.h"
#include "log/log_room.h"

#define INLINE_BYTES (256u * 1024u) /* A larger response is sorted on a worker thread. */

struct dir_list {
    struct request *request;
    struct describe_log_dirs_response *out;
    bool with_remote;            /* The request has a RemoteReportRequest. */
    bool started;                /* `next` has been set. */
    struct replica_wait next;    /* For all topics: holds the next replica of replicas.all. */
    int32_t topic, partition;    /* For named topics: the next position in the request, */
    struct names listed;         /* and the keys of the replicas in the response. */
    struct replica_wait current; /* Holds the replica to add next, while its log is opened. */
    bool waiting;                /* For that log. */
};

static void list_some(struct request *request);

/* Each log gets a topic entry of its own, until log_dirs_group(). */
static void add_log(struct dir_list *list, const struct log *log, struct view tags)
{
    struct describe_log_dirs_response_describe_log_dirs_result *dir =
        &list->out->results.items[log_directory(log)];
    struct describe_log_dirs_response_describe_log_dirs_topic *topics =
        replica_request_grow(list->request, dir->topics.items, dir->topics.count, sizeof(*topics));
    struct describe_log_dirs_response_describe_log_dirs_partition *part =
        broker_array(list->request, 1, sizeof(*part));
    if (topics == NULL || part == NULL) return;
    dir->topics.items = topics;
    struct describe_log_dirs_response_describe_log_dirs_topic *topic = &topics[dir->topics.count++];
    wire_struct_defaults(&wire_describe_log_dirs_response_describe_log_dirs_topic_shape, topic);
    wire_struct_defaults(&wire_describe_log_dirs_response_describe_log_dirs_partition_shape, part);
    topic->name = arena_copy(&list->request->arena, log_topic(log));
    topic->partitions.items = part;
    topic->partitions.count = 1;
    part->partition_index = log_partition(log);
    part->partition_size = (int64_t)log_size_bytes(log);
    part->tags = tags;
    part->is_future_key = log_is_future(log);
    if (part->is_future_key) part->offset_lag = log_future_lag(log);
}

static struct view remote_tags(struct dir_list *list, struct replica *replica)
{
    struct tier_status status;
    if (!list->with_remote || !tier_status(replica, &status)) return VIEW_EMPTY;
    struct remote_report report = {
        .remote_bytes = status.remote_bytes,
        .lag_bytes = status.lag_bytes,
        .loaded = status.copied_end >= 0,
        .failing = status.failing,
        .copy_problem = view_of_string(status.blocked),
        .delete_problem = view_of_string(status.delete_failure),
    };
    return remote_report_encode(&list->request->arena, &report);
}

static void add_replica(struct dir_list *list, struct replica *replica)
{
    add_log(list, replica->log, remote_tags(list, replica));
    const struct log *future =
        logs_find_future(replica->node->logs, log_topic(replica->log), replica->partition);
    if (future != NULL) add_log(list, future, VIEW_EMPTY);
}

/* One attempt only: a log that fails to open is listed with size 0. */
static void open_current(struct dir_list *list, struct replica *replica)
{
    if (replica->log == NULL) return;
    list->waiting = log_has_files(replica->log) && replica_open(replica) == LOG_LATER;
    replica_wait_on(replica, &list->current);
}

static void current_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    struct dir_list *list = container_of(wait, struct dir_list, current);
    if (!list->waiting || (events & (LOG_EVENT_READY | LOG_EVENT_FAILED)) == 0) return;
    list->waiting = false;
    request_yield(list->request, list_some);
}

static void add_current(struct dir_list *list)
{
    if (list->current.replica != NULL) add_replica(list, list->current.replica);
    replica_wait_end(&list->current);
}

static void hold_next(struct dir_list *list, const struct list *link)
{
    replica_wait_end(&list->next);
    if (link->next != &node_of(list->request->shard)->replicas->all)
        replica_wait_on(container_of(link->next, struct replica, link), &list->next);
}

static void next_changed(struct replica_wait *wait, struct replica *replica, int events)
{
    if (wait->replica == NULL) hold_next(container_of(wait, struct dir_list, next), &replica->link);
}

/* False: there are no more replicas. */
static bool step_all(struct dir_list *list)
{
    struct node *node = node_of(list->request->shard);
    if (!list->started) {
        if (replicas_create_deferred(node)) return true;
        list->started = true;
        hold_next(list, &node->replicas->all);
    }
    if (list->next.replica == NULL) return false;
    open_current(list, list->next.replica);
    hold_next(list, &list->next.replica->link);
    return true;
}

/* False: the request names no more partitions. */
static bool step_named(struct dir_list *list)
{
    const struct describe_log_dirs_request *in = list->request->message;
    struct node *node = node_of(list->request->shard);
    if (list->topic == in->topics.count) return false;
    const struct image_topic *topic = image_topic(node->image, in->topics.items[list->topic].topic);
    if (topic == NULL || list->partition >= in->topics.items[list->topic].partitions.count) {
        list->topic++;
        list->partition = 0;
        return true;
    }
    int32_t partition = in->topics.items[list->topic].partitions.items[list->partition++];
    struct replica *replica = replica_get(node, topic, partition);
    if (replica == NULL) return true;
    struct view key = arena_copy(&list->request->arena, replica->by_id.key);
    if (!key.null && names_see(&list->listed, key) == 1) open_current(list, replica);
    return true;
}

/* Any thread. */
static void list_group(struct request *request)
{
    const struct dir_list *list = request->parked;
    for (int32_t i = 0; i < list->out->results.count; i++)
        if (!log_dirs_group(&request->arena, &list->out->results.items[i])) return;
}

static void list_reply(struct request *request)
{
    const struct dir_list *list = request->parked;
    request_reply_owned(request, list->out);
}

static void list_some(struct request *request)
{
    const struct describe_log_dirs_request *in = request->message;
    struct dir_list *list = request->parked;
    add_current(list);
    while (!request->arena.failed && (in->topics.count < 0 ? step_all(list) : step_named(list))) {
        slice_spend(request->shard, 1);
        if (list->waiting) return;
        add_current(list);
        if (request_yield_if_due(request, list_some)) return;
    }
    replica_wait_end(&list->next);
    request->gone = request_finish;
    if (request->arena.failed)
        request_close(request, "not enough memory for the response");
    else if (request->subrequest != NULL) /* Grouped when the shards' responses are merged. */
        list_reply(request);
    else
        request_offload(request, request->arena.used_bytes > INLINE_BYTES, list_group, list_reply);
}

static void list_gone(struct request *request)
{
    struct dir_list *list = request->parked;
    replica_wait_end(&list->next);
    replica_wait_end(&list->current);
    request_finish(request);
}

static void dir_describe(struct node *node,
                         struct arena *arena,
                         uint32_t index,
                         struct describe_log_dirs_response_describe_log_dirs_result *out)
{
    struct log_dir_info info;
    wire_struct_defaults(&wire_describe_log_dirs_response_describe_log_dirs_result_shape, out);
    logs_dir_info(node->logs, index, &info);
    out->error_code = info.error == 0 ? KAFKA_NONE : KAFKA_KAFKA_STORAGE_ERROR;
    out->log_dir = utf8_repair(arena, view_of_string(info.path), INT16_MAX);
    out->is_cordoned =
        info.cordoned && image_metadata_version(node->image) >= FEATURE_METADATA_CORDON;
    struct io_space space;
    if (disks_report(node, index).symptom == DISK_HUNG) return;  /* The call might hang too. */
    if (io_disk_space(node->io, info.path, &space) != 0) return; /* Unknown: -1, as Kafka says. */
    out->total_bytes = (int64_t)space.total_bytes;
    out->usable_bytes = (int64_t)space.free_bytes;
}

/* Only the first shard knows the journals and the metadata log. False: no memory. */
static bool add_replica_limit(struct request *request, struct describe_log_dirs_response *out)
{
    const struct node *node = node_of(request->shard);
    int64_t max_bytes = broker_setting_number(node, "dohle.disk.max.bytes");
    if (max_bytes == 0) return true;
    const struct log *metadata = logs_find(node->logs, VIEW("__cluster_metadata"), 0);
    uint64_t other_bytes = metadata != NULL ? log_size_bytes(metadata) : 0;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        other_bytes += info.journal_bytes;
    }
    int64_t bytes =
        replica_limit_bytes(max_bytes, node_dir_count(&node->options), (int64_t)other_bytes);
    uint8_t limit[REPLICA_LIMIT_TAGS_BYTES];
    out->tags = JOIN(&request->arena, out->tags, replica_limit_write(bytes, limit));
    return !out->tags.null;
}

/* False: no memory. */
static bool add_disk_reports(struct request *request, struct describe_log_dirs_response *out)
{
    struct node *node = node_of(request->shard);
    struct disk_report reports[LOG_DIRS_MAX];
    uint32_t count = node_dir_count(&node->options);
    if (node->index == 0) disks_refresh(node);
    for (uint32_t i = 0; i < count; i++)
        reports[i] = disks_report(node, i);
    out->tags =
        disk_report_encode(&request->arena, disk_report_list(&request->arena, reports, count));
    return !request->arena.failed && add_replica_limit(request, out);
}

/* A response with the log directories, and no partitions yet. NULL: the request has ended. */
static struct describe_log_dirs_response *begin_response(struct request *request)
{
    struct node *node = node_of(request->shard);
    struct describe_log_dirs_response *out = broker_response(request);
    if (out == NULL) return NULL;
    uint32_t count = logs_dir_count(node->logs);
    out->results.items = broker_array(request, count, sizeof(*out->results.items));
    if (out->results.items == NULL) {
        request_close(request, "not enough memory for the response");
        return NULL;
    }
    out->results.count = (int32_t)count;
    for (uint32_t i = 0; i < count; i++)
        dir_describe(node, &request->arena, i, &out->results.items[i]);
    return out;
}

static void list_logs(struct request *request, struct describe_log_dirs_response *out)
{
    const struct describe_log_dirs_request *in = request->message;
    struct node *node = node_of(request->shard);
    uint32_t named = 0;
    for (int32_t t = 0; t < in->topics.count; t++)
        named += (uint32_t)MAX(in->topics.items[t].partitions.count, 0);
    struct dir_list *list = broker_array(request, 1, sizeof(*list));
    if (list == NULL ||
        !names_init(&list->listed, &request->arena, named, io_random(node->io, IO_RANDOM_HASH))) {
        request_close(request, "not enough memory for the response");
        return;
    }
    list->request = request;
    list->out = out;
    list->with_remote = remote_report_request_present(in->tags);
    list->next.wake = next_changed;
    list_init(&list->next.link);
    list->current.wake = current_changed;
    list_init(&list->current.link);
    request->parked = list;
    request->gone = list_gone;
    list_some(request);
}

/* False: the request has ended. */
static bool may_list_logs(struct request *request)
{
    if (auth_allows(request, AUTH_DESCRIBE, AUTH_CLUSTER, AUTH_CLUSTER_NAME)) return true;
    api_error_reply(request, KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    return false;
}

void handle_describe_log_dirs(struct shard *shard, struct request *request)
{
    if (!may_list_logs(request)) return;
    struct describe_log_dirs_response *out = begin_response(request);
    if (out != NULL) list_logs(request, out);
}

/* ---- private operations ---------------------------------------------------------------------- */

void handle_disk_report(struct shard *shard, struct request *request)
{
    const struct describe_log_dirs_request *in = request->message;
    if (in->topics.count != 0 && !may_list_logs(request)) return;
    struct describe_log_dirs_response *out = begin_response(request);
    if (out == NULL) return;
    if (add_disk_reports(request, out))
        list_logs(request, out);
    else
        request_close(request, "not enough memory for the response");
}

static bool add_growing_log(void *context, struct log *log)
{
    struct dir_list *list = context;
    int64_t bytes = disks_growth_bytes_per_hour(node_of(list->request->shard), log);
    if (bytes != 0) add_log(list, log, log_growth_encode(&list->request->arena, bytes));
    return !list->request->arena.failed;
}

/* It opens no log, because one that is closed does not grow. */
void handle_log_growth(struct shard *shard, struct request *request)
{
    struct node *node = node_of(shard);
    struct dir_list list = {.request = request, .out = begin_response(request)};
    if (list.out == NULL) return;
    logs_each(node->logs, add_growing_log, &list);
    int64_t max_bytes = broker_setting_number(node, "dohle.disk.max.bytes");
    bool has_limit = !logs_have_room(node->logs, INT64_MAX);
    list.out->tags = log_growth_list_encode(
        &request->arena,
        has_limit ? max_bytes - (int64_t)logs_stored_bytes(node->logs) : INT64_MAX);
    /* The responses of several shards are grouped when they are merged. */
    for (int32_t i = 0; request->subrequest == NULL && i < list.out->results.count; i++)
        if (request->arena.failed || !log_dirs_group(&request->arena, &list.out->results.items[i]))
            break;
    broker_answer(request, list.out, !request->arena.failed);
}

void handle_set_aside_read(struct shard *shard, struct request *request)
{
    struct describe_log_dirs_response *out = begin_response(request);
    if (out != NULL) replica_damage_respond(request, out);
}

void handle_repair_list(struct shard *shard, struct request *request)
{
    struct describe_log_dirs_response *out = begin_response(request);
    if (out != NULL) repair_list_respond(request, out);
}

void handle_problem_list(struct shard *shard, struct request *request)
{
    struct describe_log_dirs_response *out = begin_response(request);
    if (out != NULL) problems_list_respond(request, out);
}
