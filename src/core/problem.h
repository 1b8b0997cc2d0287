/* problem.h - the named problems of schema/problems.json.
 *
 * A message about a problem ends with its literal from gen/problems.h, which carries the name:
 *
 *   say(to, SAY_ERROR, SAY_IN_LOG, "directory \"%s\" is full" SEE_DISK_FULL, path);
 *
 * A broker reports its present problems in DescribeLogDirs (gen/tags/problem_list.h), as one
 * partition for each problem, all under the first log directory. Pure. */
#pragma once

#include "base/arena.h"
#include "gen/problems.h"
#include "gen/tags/problem_list.h"

/* The values are sent over the network. */
enum problem_severity {
    SEVERITY_NOTE,  /* It is only mentioned. */
    SEVERITY_ERROR, /* `dohle repair` and `dohle cluster health` fail. */
};

/* A row of the table. All texts are static. */
struct problem_def {
    const char *name;
    enum problem_severity severity;
    const char *summary, *meaning, *risk, *repair, *command;
    const char *see; /* Its SEE_ literal. */
};

extern const struct problem_def problem_defs[PROBLEM_COUNT];

/* The problem of this name, or PROBLEM_COUNT. */
enum problem problem_find(struct view name);

/* The problem whose SEE_ literal is in `message`, or `otherwise`. */
enum problem problem_named_in(struct view message, enum problem otherwise);

/* One present problem. */
struct problem_report {
    struct view name; /* A later release may send one that is not in the table. */
    enum problem_severity severity;
    struct view topic; /* Empty: it concerns the whole node. */
    int32_t partition;
    struct view detail; /* What is wrong here, in lower case and without a full stop. */
};

#define PROBLEM_DETAIL_BYTES 800U /* A longer detail is cut. */

/* A report about the whole node, with the severity of the table. It borrows `detail`. */
struct problem_report problem_report_of(enum problem problem, const char *detail);

/* Receives reports. Their views are valid only during the call. */
struct problem_sink {
    void (*add)(struct problem_sink *sink, const struct problem_report *report);
};

/* Whether the list of controllers in the `tags` of a response has this node. */
bool problem_controllers_include(struct view tags, int32_t id);

/* The `tags` of a partition, in `arena`. Null: out of memory. */
MUST_USE struct view problem_report_encode(struct arena *arena,
                                           const struct problem_report *report);

/* Sets the name, severity and detail; the texts are views of `tags`. False: `tags` have no valid
 * report. */
MUST_USE bool problem_report_decode(struct view tags, struct problem_report *out);
