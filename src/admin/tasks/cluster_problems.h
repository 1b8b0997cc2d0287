/* cluster_problems.h - the present problems that brokers report by name (core/problem.h).
 *
 * Everything is allocated in the talk's arena. */
#pragma once

#include "admin/talk.h"
#include "admin/tasks/coverage.h"
#include "core/problem.h"
#include "gen/describe_log_dirs_response.h"

struct cluster_problem {
    struct cluster_problem *next;
    int32_t broker; /* That reports it; -1: it concerns the cluster. */
    int32_t node;   /* That its repair is for: `broker`, unless the caller changes it. */
    struct problem_report report;
};

struct cluster_selection {
    struct view topic;
    int32_t partition; /* -1: all. */
};

/* In the order in which they were added. Zero is the empty list. */
struct cluster_problems {
    struct cluster_problem *first, *last;

    /* For cluster_problems_add_response(). The caller sets the first two. */
    struct coverage *coverage;
    const struct cluster_selection *only; /* NULL: all topics are of interest. */
    int hidden_errors;                    /* In topics that the user may not describe. */
    struct cluster_roles *roles;          /* Private. */
};

/* The report's views must live as long as the talk. False: no memory. */
MUST_USE bool cluster_problems_add(struct talk *talk,
                                   struct cluster_problems *list,
                                   int32_t broker,
                                   struct problem_report report);

/* Add the reports in a broker's response to PROBLEM_LIST_REQUEST, except those about topics that
 * the user may not describe. What the response does not cover goes to `list->coverage`. False: no
 * memory. */
MUST_USE bool cluster_problems_add_response(struct talk *talk,
                                            struct cluster_problems *list,
                                            int32_t broker,
                                            const struct describe_log_dirs_response *response);

/* Whether one of those responses has said that this node has the controller role. */
bool cluster_problems_is_controller(const struct cluster_problems *list, int32_t id);

/* One line, such as "orders-0 on broker 2: it has no leader". */
struct cluster_problem_text {
    char bytes[PROBLEM_DETAIL_BYTES + 320];
};
struct cluster_problem_text cluster_problems_describe(const struct cluster_problem *problem);
