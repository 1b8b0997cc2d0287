/* repair.h - what the two halves of `dohle repair` share. */
#pragma once

#include "admin/tasks/coverage.h"
#include "admin/tasks/replica_survey.h"
#include "cli/client/talk_open.h"
#include "core/problem.h"
#include "text/json_writer.h"

/* The choice that an option has asked for. */
enum repair_choice {
    CHOICE_LIST,
    CHOICE_ACCEPT_LOSS,
    CHOICE_PUT_BACK,
    CHOICE_REFETCH,
    CHOICE_DELETE,
    CHOICE_SCRUB,
    CHOICE_KEEP_COPY,
    CHOICE_FORCE_REPLAY, /* This and the following are for a whole stopped node. */
    CHOICE_RESTORE_META,
    CHOICE_DROP_METADATA,
    CHOICE_COPY_METADATA,
};

struct repair_run {
    struct cli *cli;
    enum repair_choice choice;
    const char *option; /* The name of its option; NULL for CHOICE_LIST. */
    struct view topic;  /* Null: all. */
    int32_t partition;  /* -1: all. */
    int32_t broker;     /* -1: all. */
    const char *name;   /* Of set-aside records; NULL: all. */
    char where[1100];   /* The options that name the cluster or the node, for printed commands. */

    /* findings.c */
    struct json_writer json;
    bool is_json, in_finding, in_choices;
    int problem_count, note_count, done_count;
    bool failed;
    struct view next_name;      /* Of the next finding; empty: it has none. */
    bool listed[PROBLEM_COUNT]; /* A finding has had this name. */
    bool any_named;
    struct coverage coverage; /* Printed after the findings of a listing. */
};

/* ---- findings.c: the output, as text or JSON. The texts may hold any bytes. ------------------ */

void findings_begin(struct repair_run *run);

/* Begin a finding. A problem makes a listing fail, and a note does not. */
PRINTF(2, 3) void findings_problem(struct repair_run *run, const char *format, ...);
PRINTF(2, 3) void findings_note(struct repair_run *run, const char *format, ...);

/* Give the next finding the name of this problem. A broker's reports of that name are then not
 * listed again. */
void findings_name(struct repair_run *run, enum problem problem);

/* Begin a finding with the summary of the problem's row. A later release's name has no row. */
void findings_begin_named(struct repair_run *run, struct view name, enum problem_severity severity);

/* After the facts: add the records at risk and the repair from the problem's row, if it has one. */
void findings_repair(struct repair_run *run, enum problem problem);

/* The same for a problem of one partition, whose name then stands in the command. */
void findings_repair_partition(struct repair_run *run,
                               enum problem problem,
                               struct view topic,
                               int32_t partition);

/* Add a fact to it, and then its choices. `arguments` follow "dohle"; NULL: the choice
 * needs no such command. */
PRINTF(2, 3) void findings_fact(struct repair_run *run, const char *format, ...);
PRINTF(3, 4)
void findings_choice(struct repair_run *run, const char *arguments, const char *format, ...);

/* A choice has been carried out. */
PRINTF(2, 3) void findings_done(struct repair_run *run, const char *format, ...);

/* Returns the command's exit code. */
int findings_end(struct repair_run *run);

/* ---- repair.c -------------------------------------------------------------------------------- */

/* Whether the arguments select these set-aside records. */
bool repair_selects(const struct repair_run *run, const struct survey_set_aside *entry);

/* The note about them, with the choice to delete them. `broker` is -1 for a stopped node. */
void repair_list_set_aside(struct repair_run *run,
                           int32_t broker,
                           const struct survey_set_aside *entry);

/* Refuse to delete them without --name, because `who` may need them. */
#define REPAIR_OFFLINE_PARTITION "an offline partition"
void repair_keep_set_aside(struct repair_run *run,
                           int32_t broker,
                           const struct survey_set_aside *entry,
                           const char *who);

struct repair_option {
    const char *name, *value;
};

/* Append " --NAME VALUE" to a printed command of `capacity` bytes, quoted for a shell if need be.
 */
void repair_add_option(char *command, size_t capacity, struct repair_option option);

/* ---- repair_damage.c ------------------------------------------------------------------------- */

/* A note for each broker that is scrubbing selected replicas. */
void repair_list_scrubs(struct repair_run *run, const struct survey *survey);

/* After repair_scrub(): a line for each broker that has healed selected replicas. */
void repair_list_healed(struct repair_run *run, const struct survey *survey);

/* Wait until no broker checks or heals a selected replica, and take the survey again. This renews
 * the talk and its metadata. False: it failed, which was reported. */
MUST_USE bool repair_await_brokers(struct repair_run *run, struct survey *survey);

/* Start a scrub of the selected replicas, and then do the same. */
MUST_USE bool repair_scrub(struct repair_run *run, struct survey *survey);

/* ---- repair_duplicates.c --------------------------------------------------------------------- */

/* The existing log directories of a stopped node, which the caller has locked. */
struct repair_directories {
    struct io *io;
    const char *const *paths;
    uint32_t count;
};

/* List the selected partitions that are in several of them, or carry out CHOICE_KEEP_COPY. A
 * failure is printed, and sets run->failed. */
void repair_duplicates(struct repair_run *run, const struct repair_directories *node);

/* repair_audit.c: append the choice and its outcome to the audit file of the first formatted
 * directory that takes it. If none does, the line goes to standard error. */
void repair_audit(const struct repair_run *run, const struct repair_directories *node);

/* repair_reports.c: list the selected problems that the brokers and the quorum report, unless a
 * finding has had their name. False: no memory. */
MUST_USE bool repair_reports(struct repair_run *run, const struct survey *survey);

/* repair_start.c: list the reason for which a stopped node does not start, if there is one. */
struct node_options;
void repair_try_start(struct repair_run *run, const struct node_options *options);

/* repair_cluster.c and repair_node.c. Each returns the command's exit code. */
int repair_cluster(struct repair_run *run);
int repair_node(struct repair_run *run);
