/* reports.c - the problems that the brokers and the quorum report by name. */
#include "admin/repair/listing.h"
#include "admin/tasks/cluster_health.h"
#include "admin/tasks/readiness.h"
#include "gen/describe_log_dirs_request.h"

#define FACTS_MAX   10 /* Of one problem, in text. */
#define VERSION_MAX 4

static bool is_selected(const struct repair_run *run, const struct problem_report *report)
{
    return run->topic.null || (view_equal(run->topic, report->topic) &&
                               (run->partition < 0 || run->partition == report->partition));
}

/* Returns an ended or unused call for each broker. NULL: no memory. */
static struct talk_call *request_problems(const struct repair_run *run, const struct survey *survey)
{
    struct describe_log_dirs_request request = {.tags = PROBLEM_LIST_REQUEST};
    struct talk_question question = {&wire_describe_log_dirs_request, &request, VERSION_MAX, NULL};
    struct talk_call *calls = talk_get(survey->talk, (size_t)survey->broker_count * sizeof(*calls));
    if (calls == NULL) return NULL;
    for (int32_t i = 0; i < survey->broker_count; i++) {
        const struct survey_broker *broker = &survey->brokers[i];
        calls[i] = (struct talk_call){.to = TALK_BROKER(broker->id), .question = question};
        if (broker->report != NULL && (run->broker < 0 || run->broker == broker->id))
            talk_start(survey->talk, &calls[i]);
    }
    for (int32_t i = 0; i < survey->broker_count; i++) {
        (void)talk_finish(survey->talk, &calls[i]);
        calls[i].question.body = NULL;
    }
    return calls;
}

/* A broker that gives no other report gives none of these. False: no memory. */
static bool ask_brokers(struct repair_run *run,
                        const struct survey *survey,
                        struct cluster_problems *list)
{
    const struct talk_call *calls = request_problems(run, survey);
    if (calls == NULL) return false;
    bool restricted = run->topic.null && coverage_may_be_restricted(survey->talk);
    for (int32_t i = 0; i < survey->broker_count; i++) {
        int32_t id = survey->brokers[i].id;
        if (run->broker >= 0 && run->broker != id) continue;
        if (!survey->brokers[i].reached) {
            coverage_add_down_broker(&run->coverage, id);
            continue;
        }
        if (restricted) coverage_find_hidden_topics(&run->coverage, survey->talk, id);
        if (survey->brokers[i].report == NULL) {
            coverage_add_other_server(&run->coverage, id);
            continue;
        }
        const struct describe_log_dirs_response *response = calls[i].response;
        if (response == NULL) {
            findings_silent_broker(run, id, calls[i].problem);
            coverage_add_down_broker(&run->coverage, id);
            continue;
        }
        if (!cluster_problems_add_response(survey->talk, list, id, response)) return false;
    }
    return true;
}

/* A fenced broker is not in the metadata. False: no memory. */
static bool add_fenced_brokers(struct talk *talk, struct cluster_problems *list)
{
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    for (int32_t i = 0; cluster != NULL && i < cluster->brokers.count; i++) {
        if (!cluster->brokers.items[i].is_fenced) continue;
        coverage_add_down_broker(list->coverage, cluster->brokers.items[i].broker_id);
        if (!cluster_problems_add(talk, list, cluster->brokers.items[i].broker_id,
                                  problem_report_of(PROBLEM_BROKER_DOWN, "the broker is fenced")))
            return false;
    }
    if (cluster == NULL)
        coverage_add_gap(list->coverage, "fenced brokers, because DescribeCluster has failed");
    return true;
}

static bool has_name(const struct repair_run *run,
                     const struct cluster_problem *problem,
                     struct view name)
{
    return view_equal(problem->report.name, name) && is_selected(run, &problem->report);
}

/* One finding for all reports with the name of `first`. */
static void list_name(struct repair_run *run, const struct cluster_problem *first)
{
    struct view name = first->report.name;
    enum problem_severity severity = SEVERITY_NOTE;
    int count = 0;
    bool one_partition = first->report.partition >= 0;
    bool one_node = true;
    for (const struct cluster_problem *at = first; at != NULL; at = at->next) {
        if (!has_name(run, at, name)) continue;
        severity = MAX(severity, at->report.severity);
        one_node &= at->node == first->node;
        one_partition &= at->report.partition == first->report.partition &&
                         view_equal(at->report.topic, first->report.topic);
    }
    findings_begin_named(run, name, severity);
    for (int pass = 0; pass < 2; pass++) /* The most severe first. */
        for (const struct cluster_problem *at = first; at != NULL; at = at->next)
            if (has_name(run, at, name) && (at->report.severity == severity) == (pass == 0) &&
                (++count <= FACTS_MAX || run->layout != FINDINGS_BRIEF))
                findings_fact(run, "%s", cluster_problems_describe(at).bytes);
    if (count > FACTS_MAX && run->layout == FINDINGS_BRIEF)
        findings_fact(run, "and %d more", count - FACTS_MAX);
    findings_repair_at(run, problem_find(name),
                       (struct findings_place){one_partition ? first->report.topic : VIEW_EMPTY,
                                               first->report.partition,
                                               one_node ? first->node : -1});
}

static bool is_first_of_its_name(const struct repair_run *run,
                                 const struct cluster_problems *list,
                                 const struct cluster_problem *problem)
{
    const struct cluster_problem *at = list->first;
    while (at != NULL && !has_name(run, at, problem->report.name))
        at = at->next;
    return at == problem;
}

static void list_report(struct repair_run *run, const struct cluster_problem *problem)
{
    const struct problem_report *report = &problem->report;
    run->next.name = report->name;
    findings_about(run, report->topic, report->partition);
    if (report->topic.size == 0) findings_about_node(run, problem->node);
    (report->severity == SEVERITY_ERROR ? findings_problem : findings_note)(
        run, "%s", cluster_problems_describe(problem).bytes);
    findings_repair_at(run, problem_find(report->name),
                       (struct findings_place){report->topic, report->partition, problem->node});
}

static void list_separately(struct repair_run *run, const struct cluster_problems *list)
{
    /* A fenced broker is another one than those that did not respond. */
    run->listed[PROBLEM_BROKER_DOWN] = false;
    for (const struct cluster_problem *at = list->first; at != NULL; at = at->next) {
        enum problem problem = problem_find(at->report.name);
        if (is_selected(run, &at->report) && (problem == PROBLEM_COUNT || !run->listed[problem]))
            list_report(run, at);
    }
}

bool repair_reports(struct repair_run *run, const struct survey *survey)
{
    struct cluster_selection only = {run->topic, run->partition};
    struct cluster_problems list = {.coverage = &run->coverage,
                                    .only = run->topic.null ? NULL : &only};
    if (!ask_brokers(run, survey, &list)) return false;
    if (list.hidden_errors > 0) {
        findings_problem(run,
                         "The brokers report problems in topics that this user may not describe.");
        findings_choice(run, NULL, "Run this command as a user who may describe all topics.");
    }
    /* The quorum comes last, because a request that it does not answer ends the connection. */
    if (run->topic.null && run->broker < 0 &&
        !(add_fenced_brokers(survey->talk, &list) &&
          (run->layout == FINDINGS_SEPARATE || readiness_add_problem(survey->talk, &list)) &&
          cluster_health_check_quorum(survey->talk, &list)))
        return false;
    if (run->layout == FINDINGS_SEPARATE) {
        list_separately(run, &list);
        return true;
    }
    /* A broker that is down explains that. It is also no problem of the leader that reports it. */
    if (run->listed[PROBLEM_BROKER_DOWN] || run->broker >= 0)
        run->listed[PROBLEM_PARTITION_UNDER_REPLICATED] = true;
    for (const struct cluster_problem *at = list.first; at != NULL; at = at->next) {
        enum problem problem = problem_find(at->report.name);
        if (problem < PROBLEM_COUNT ? !run->listed[problem] && is_selected(run, &at->report)
                                    : is_first_of_its_name(run, &list, at))
            list_name(run, at);
    }
    return true;
}
