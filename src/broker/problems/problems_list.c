/* problems_list.c - a shard's part of the DescribeLogDirs response in core/problem.h. */
#include "broker/broker.h"
#include "broker/problems/problems.h"
#include "broker/replica/replica_request.h"
#include "broker/shard/log_dirs.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"

#define DETAILS_MAX 1000U /* Later reports go without one, which bounds the response. */

struct listing {
    struct problem_sink sink;
    struct request *request;
    struct describe_log_dirs_response_describe_log_dirs_result *directory;
};

/* Each report gets a topic of its own, until log_dirs_group(). */
static void add_report(struct problem_sink *sink, const struct problem_report *found)
{
    struct listing *listing = container_of(sink, struct listing, sink);
    struct request *request = listing->request;
    struct describe_log_dirs_response_describe_log_dirs_result *directory = listing->directory;
    struct describe_log_dirs_response_describe_log_dirs_topic *topics = replica_request_grow(
        request, directory->topics.items, directory->topics.count, sizeof(*topics));
    struct describe_log_dirs_response_describe_log_dirs_partition *partition =
        broker_array(request, 1, sizeof(*partition));
    if (topics == NULL || partition == NULL) return;
    struct problem_report report = *found;
    if ((uint32_t)directory->topics.count >= DETAILS_MAX) report.detail = VIEW_EMPTY;
    partition->partition_index = report.partition;
    partition->tags = problem_report_encode(&request->arena, &report);
    directory->topics.items = topics;
    topics[directory->topics.count++] = (struct describe_log_dirs_response_describe_log_dirs_topic){
        .name = arena_copy(&request->arena, report.topic), .partitions = {partition, 1}
    };
}

bool problems_list_if_requested(struct request *request, struct describe_log_dirs_response *out)
{
    const struct describe_log_dirs_request *in = request->message;
    struct node *node = node_of(request->shard);
    if (!problem_report_is_tagged(in->tags)) return false;
    struct listing listing = {{add_report}, request, out->results.items};
    if (node->index == 0) problems_of_node(node, &listing.sink);
    list_foreach (link, &node->replicas->all)
        problems_of_replica(container_of(link, struct replica, link), &listing.sink);
    out->tags = PROBLEM_REPORT_TAGS;
    /* The responses of several shards are grouped when they are merged. */
    if (request->subrequest == NULL && !request->arena.failed)
        (void)!log_dirs_group(&request->arena, listing.directory);
    broker_answer(request, out, !request->arena.failed);
    return true;
}
