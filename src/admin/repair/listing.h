/* listing.h - what `dohle repair` finds in a running cluster. Nothing here changes the cluster. */
#pragma once

#include "admin/repair/findings.h"
#include "admin/tasks/replica_survey.h"

/* Before the survey: have the brokers open the selected logs. False: it failed, which was reported.
 */
MUST_USE bool repair_open_logs(const struct repair_run *run, struct talk *talk);

/* Pass all selected findings to the run's sink. False: no memory. */
MUST_USE bool repair_list(struct repair_run *run, const struct survey *survey);

/* reports.c: list the selected problems that the brokers and the quorum report, unless a
 * finding has had their name. False: no memory. */
MUST_USE bool repair_reports(struct repair_run *run, const struct survey *survey);

/* ---- partitions ------------------------------------------------------------------------------ */

struct repair_text {
    char bytes[400];
};

/* "orders-0"; "repair orders 0 CHOICE"; and what electing the best copy keeps and loses. */
struct repair_text repair_name_of(const struct survey_partition *partition);
struct repair_text repair_arguments_of(const struct survey_partition *partition,
                                       const char *choice);
struct repair_text repair_outcome_of(const struct survey_partition *partition);

bool repair_is_offline(const struct survey_partition *partition);
void repair_list_offline(struct repair_run *run, const struct survey_partition *partition);

/* Whether the run selects it: by topic and index, or by index and broker. */
bool repair_selects_partition(const struct repair_run *run, struct view topic, int32_t partition);
bool repair_selects_replicas(const struct repair_run *run, const partition_metadata *state);

/* Call `each` for the selected partitions. False: no memory. */
typedef void repair_partition_visitor(void *context, const struct survey_partition *partition);
MUST_USE bool repair_each_partition(const struct repair_run *run,
                                    const struct survey *survey,
                                    repair_partition_visitor *each,
                                    void *context);

/* ---- listing_brokers.c: set-aside records and scrubs ----------------------------------------- */

/* A broker's entry with the topic and the partition from its name. */
struct survey_set_aside repair_parse_set_aside(const struct survey_set_aside *reported);

/* Whether a parsed entry has this topic's name, which may be shortened there. */
bool repair_may_be_of_topic(const struct survey_set_aside *entry, struct view topic);

/* Whether the arguments select these set-aside records. */
bool repair_selects(const struct repair_run *run, const struct survey_set_aside *entry);

/* The note about them, with the choice to delete them. `broker` is -1 for a stopped node. */
void repair_list_set_aside(struct repair_run *run,
                           int32_t broker,
                           const struct survey_set_aside *entry);

/* Only that choice. */
void repair_list_deletion(struct repair_run *run,
                          int32_t broker,
                          const struct survey_set_aside *entry);

/* Call `each` for the selected ones. A broker that does not list them becomes a finding. */
typedef void repair_set_aside_visitor(void *context,
                                      int32_t broker,
                                      const struct survey_set_aside *entry);
void repair_each_set_aside(struct repair_run *run,
                           const struct survey *survey,
                           repair_set_aside_visitor *each,
                           void *context);

/* What the selected replicas of one broker still have to do, and what they have healed. */
struct repair_backlog {
    const struct repair_run *run;
    uint64_t replicas, bytes;
    uint64_t healed_ranges;
};

struct repair_backlog repair_backlog_of(const struct repair_run *run,
                                        const struct survey_broker *broker);

/* A note for each broker that is scrubbing selected replicas. */
void repair_list_scrubs(struct repair_run *run, const struct survey *survey);
