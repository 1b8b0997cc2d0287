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
    *problem = (struct cluster_problem){.broker = broker, .node = broker, .report = report};
    *(list->last == NULL ? &list->first : &list->last->next) = problem;
    list->last = problem;
    return true;
}

/* The tags of one broker's response. */
struct cluster_roles {
    struct cluster_roles *next;
    struct view tags;
};

static bool is_of_interest(const struct cluster_problems *list, const struct problem_report *report)
{
    const struct cluster_selection *only = list->only;
    return only == NULL || (view_equal(only->topic, report->topic) &&
                            (only->partition < 0 || only->partition == report->partition));
}

/* False: no memory. */
static bool add_entries(struct talk *talk,
                        struct cluster_problems *list,
                        int32_t broker,
                        const struct describe_log_dirs_response_describe_log_dirs_result *entries)
{
    int unopened = 0;
    for (int32_t t = 0; t < entries->topics.count; t++) {
        const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
            &entries->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct problem_report report = {
                .topic = topic->name, .partition = topic->partitions.items[p].partition_index};
            bool known = report.topic.size == 0 ||
                         talk_find_partition(talk, report.topic, report.partition) != NULL;
            if (!problem_report_decode(topic->partitions.items[p].tags, &report))
                unopened += known && is_of_interest(list, &report);
            else if (!known)
                list->hidden_errors +=
                    list->coverage->has_hidden_topics && report.severity == SEVERITY_ERROR;
            else if (!cluster_problems_add(talk, list, broker, report))
                return false;
        }
    }
    if (unopened > 0)
        coverage_add_gap(list->coverage, "%d log%s that broker %d is still opening", unopened,
                         unopened == 1 ? "" : "s", broker);
    return true;
}

bool cluster_problems_add_response(struct talk *talk,
                                   struct cluster_problems *list,
                                   int32_t broker,
                                   const struct describe_log_dirs_response *response)
{
    if (response->error_code != KAFKA_NONE) {
        coverage_add_gap(list->coverage, "the disks and replicas of broker %d, which returns %s",
                         broker, kafka_error_name(response->error_code));
        return true;
    }
    if (!problem_list_present(response->tags) || response->results.count <= 0) {
        coverage_add_other_server(list->coverage, broker);
        return true;
    }
    struct cluster_roles *roles = talk_get(talk, sizeof(*roles));
    if (roles == NULL) return false;
    *roles = (struct cluster_roles){list->roles, response->tags};
    list->roles = roles;
    /* A replica without a log is in no other listing. */
    if (list->only == NULL) coverage_examine_listing(list->coverage, talk, response);
    return add_entries(talk, list, broker, response->results.items);
}

bool cluster_problems_is_controller(const struct cluster_problems *list, int32_t id)
{
    for (const struct cluster_roles *at = list->roles; at != NULL; at = at->next)
        if (problem_controllers_include(at->tags, id)) return true;
    return false;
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
