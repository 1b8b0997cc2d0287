/* cluster_problems.c - see cluster_problems.h. */
#include "admin/tasks/cluster_problems.h"

#include <stdio.h>

bool cluster_problems_add(struct talk *talk,
                          struct cluster_problems *list,
                          int32_t broker,
                          struct problem_report report)
{
    struct cluster_problem *problem = talk_get(talk, sizeof(*problem));
    if (problem == NULL) return false;
    *problem = (struct cluster_problem){.broker = broker, .report = report};
    *(list->last == NULL ? &list->first : &list->last->next) = problem;
    list->last = problem;
    return true;
}

bool cluster_problems_add_response(struct talk *talk,
                                   struct cluster_problems *list,
                                   int32_t broker,
                                   const struct describe_log_dirs_response *response)
{
    if (response->results.count <= 0) return true;
    for (int32_t t = 0; t < response->results.items->topics.count; t++) {
        const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
            &response->results.items->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct problem_report report = {
                .topic = topic->name, .partition = topic->partitions.items[p].partition_index};
            if (!problem_report_decode(topic->partitions.items[p].tags, &report)) continue;
            if (report.topic.size > 0 &&
                talk_find_partition(talk, report.topic, report.partition) == NULL)
                continue;
            if (!cluster_problems_add(talk, list, broker, report)) return false;
        }
    }
    return true;
}

struct cluster_problem_text cluster_problems_describe(const struct cluster_problem *problem)
{
    const struct problem_report *report = &problem->report;
    struct cluster_problem_text text;
    struct view detail = report->detail.size > 0 ? report->detail : report->name;
    char place[300] = "";
    if (report->topic.size > 0)
        (void)snprintf(place, sizeof(place), "%.*s-%d on broker %d: ", (int)report->topic.size,
                       (const char *)report->topic.data, report->partition, problem->broker);
    else if (problem->broker >= 0)
        (void)snprintf(place, sizeof(place), "node %d: ", problem->broker);
    (void)snprintf(text.bytes, sizeof(text.bytes), "%s%.*s", place, (int)detail.size,
                   (const char *)detail.data);
    return text;
}
