/* findings.h - the findings of `dohle repair`: problems and notes, with their facts and choices.
 *
 * They go to a sink: the command prints them, and the web console sums them up. The texts may hold
 * any bytes. */
#pragma once

#include "admin/tasks/coverage.h"
#include "core/problem.h"

struct repair_run;

enum finding_kind { FINDING_NOTE, FINDING_PROBLEM, FINDING_DONE };

struct finding {
    enum finding_kind kind;
    struct view name;  /* Empty: it has none. */
    struct view topic; /* Empty: it is not about one partition. */
    int32_t partition;
    bool has_node; /* It is about one node, and not about one of its partitions. */
    int32_t node;
    const char *text;
    const char *format; /* Of the text; static. Similar findings have the same. */
};

/* Texts are borrowed for the call. `command` may be NULL. */
struct findings_sink {
    void (*begin)(struct repair_run *run, const struct finding *finding);
    void (*fact)(struct repair_run *run, const char *text);
    void (*choice)(struct repair_run *run, const char *text, const char *command);
};

/* How the brokers' reports of one name are listed. */
enum findings_layout {
    FINDINGS_BRIEF,    /* As one finding, whose facts are the first reports. */
    FINDINGS_COMPLETE, /* The same with all reports. */
    FINDINGS_SEPARATE, /* As a finding for each. The caller lists the mirror topics itself. */
};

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
    struct cli *cli; /* The command, or NULL. Opaque in this layer. */
    struct findings_sink *sink;
    enum findings_layout layout;
    enum repair_choice choice;
    const char *option; /* The name of its option; NULL for CHOICE_LIST. */
    struct view topic;  /* Null: all. */
    int32_t partition;  /* -1: all. */
    int32_t broker;     /* -1: all. */
    const char *name;   /* Of set-aside records; NULL: all. */
    char where[1100];   /* The options that name the cluster or the node, for printed commands. */
    bool is_stopped;    /* It looks at a stopped node. */
    const char *node_config; /* The path of that node's settings, or NULL. */

    int problem_count, note_count, done_count;
    int electable_count; /* Offline partitions that --accept-loss would bring back. */
    bool failed;
    bool has_down_replica;      /* In a listed partition that has a leader. */
    struct finding next;        /* Its name and partition. */
    bool listed[PROBLEM_COUNT]; /* A finding has had this name. */
    struct coverage coverage;   /* Printed after the findings of a listing. */
};

/* The next finding is about this partition. */
void findings_about(struct repair_run *run, struct view topic, int32_t partition);

/* The next finding is about this node, unless the id is -1. */
void findings_about_node(struct repair_run *run, int32_t node);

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

/* What stands for TOPIC, PARTITION and ID in a repair. Empty or -1: unknown. */
struct findings_place {
    struct view topic;
    int32_t partition, node;
};

/* The same for a problem whose place is known. */
void findings_repair_at(struct repair_run *run, enum problem problem, struct findings_place place);

/* Add a fact to it, and then its choices. `arguments` follow "dohle"; NULL: the choice
 * needs no such command. */
PRINTF(2, 3) void findings_fact(struct repair_run *run, const char *format, ...);
PRINTF(3, 4)
void findings_choice(struct repair_run *run, const char *arguments, const char *format, ...);

/* A whole finding of PROBLEM_BROKER_DOWN. */
void findings_silent_broker(struct repair_run *run, int32_t id, const char *reason);

/* A choice has been carried out. */
PRINTF(2, 3) void findings_done(struct repair_run *run, const char *format, ...);

struct repair_option {
    const char *name, *value;
};

/* Append " --NAME VALUE" to a printed command of `capacity` bytes, quoted for a shell if need be.
 */
void repair_add_option(char *command, size_t capacity, struct repair_option option);
