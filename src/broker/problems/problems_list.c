/* problems_list.c - a shard's part of the DescribeLogDirs response in core/problem.h. */
#include "broker/broker.h"
#include "broker/problems/problems.h"
#include "broker/replica/replica_request.h"
#include "broker/shard/log_dirs.h"
#include "gen/describe_log_dirs_response.h"

#define DETAILS_MAX     1000U /* Later reports go without one, which bounds the response. */
#define CONTROLLERS_MAX 256U

struct listing {
    struct problem_sink sink;
    struct request *request;
    struct describe_log_dirs_response_describe_log_dirs_result *directory;
};

/* Each entry gets a topic of its own, until log_dirs_group(). */
static void add_entry(struct listing *listing, struct view topic, int32_t index, struct view tags)
{
    struct request *request = listing->request;
    struct describe_log_dirs_response_describe_log_dirs_result *directory = listing->directory;
    struct describe_log_dirs_response_describe_log_dirs_topic *topics = replica_request_grow(
        request, directory->topics.items, directory->topics.count, sizeof(*topics));
    struct describe_log_dirs_response_describe_log_dirs_partition *partition =
        broker_array(request, 1, sizeof(*partition));
    if (topics == NULL || partition == NULL) return;
    partition->partition_index = index;
    partition->tags = tags;
    directory->topics.items = topics;
    topics[directory->topics.count++] = (struct describe_log_dirs_response_describe_log_dirs_topic){
        .name = arena_copy(&request->arena, topic), .partitions = {partition, 1}
    };
}

static void add_report(struct problem_sink *sink, const struct problem_report *found)
{
    struct listing *listing = container_of(sink, struct listing, sink);
    struct problem_report report = *found;
    if ((uint32_t)listing->directory->topics.count >= DETAILS_MAX) report.detail = VIEW_EMPTY;
    add_entry(listing, report.topic, report.partition,
              problem_report_encode(&listing->request->arena, &report));
}

static void add_if_unopened(struct listing *listing, struct replica *replica)
{
    if (replica->log == NULL || !log_has_files(replica->log) || replica_metadata(replica) == NULL ||
        repair_copy_of(replica).condition != COPY_OPENING)
        return;
    add_entry(listing, log_topic(replica->log), replica->partition, UNOPENED_LOG);
}

/* A registration outlives the controller role, so each broker speaks only for itself and for the
 * nodes that are no brokers. */
static struct view list_controllers(const struct node *node, struct arena *arena)
{
    struct listed_controller ids[CONTROLLERS_MAX] = {{node->options.node_id}};
    uint32_t count = !node->options.broker_only;
    const struct image_object *object = NULL;
    while (count < CONTROLLERS_MAX &&
           (object = image_next(node->image, IMAGE_CONTROLLER, object)) != NULL) {
        int32_t id = ((const struct image_node *)object)->id;
        if (image_broker(node->image, id) == NULL) ids[count++].id = id;
    }
    struct problem_list list = {count, listed_controller_list(arena, ids, count)};
    return problem_list_encode(arena, &list);
}

void problems_list_respond(struct request *request, struct describe_log_dirs_response *out)
{
    struct node *node = node_of(request->shard);
    struct listing listing = {{add_report}, request, out->results.items};
    if (node->index == 0) problems_of_node(node, &listing.sink);
    list_foreach (link, &node->replicas->all)
        problems_of_replica(container_of(link, struct replica, link), &listing.sink);
    list_foreach (link, &node->replicas->all)
        add_if_unopened(&listing, container_of(link, struct replica, link));
    out->tags = list_controllers(node, &request->arena);
    /* The responses of several shards are grouped when they are merged. */
    if (request->subrequest == NULL && !request->arena.failed)
        (void)log_dirs_group(&request->arena, listing.directory);
    broker_answer(request, out, !request->arena.failed);
}
