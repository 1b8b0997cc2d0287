/* readiness.h - whether a standby cluster can take over from the source of its mirror topics.
 *
 * A mirror stores only times and conditions (mirror_checkpoints.h), and each reader compares them
 * with its own clock. So the verdict needs no source, and a mirror that has stopped falls behind.
 */
#pragma once

#include "admin/tasks/cluster_problems.h"
#include "admin/tasks/copy_comparison.h"
#include "admin/tasks/mirror_checkpoints.h"

#define READINESS_LAG_MS 300000 /* The default limit, unless three intervals are longer. */

struct readiness_topic {
    struct view name;
    enum mirror_condition condition;
    bool has_copy;
    /* The standby has all that the source had then; wall clock. 0: unknown. Or MIRROR_LEFT_OUT. */
    int64_t copied_ms[READINESS_PARTS];
    int64_t mirror_id, interval_ms;
    int64_t reported_ms;  /* The time of its mirror's last report; wall clock. 0: there is none. */
    uint32_t differences; /* As in mirror_topic_state. */
    enum mirror_choice choice;
};

struct readiness_restore {
    struct readiness_restore *next;
    struct view topic, options; /* The options resume it. */
};

/* Set the first two members, and leave the others zeroed. Without memory, the functions set the
 * arena's `failed`. They borrow all names. */
struct readiness {
    struct arena *arena;
    int64_t wall_ms; /* Now. */
    /* The ages of the records come from the source itself. The others are only as recent as the
     * mirror's last report, so they may exceed a limit by its interval. */
    bool has_source;
    struct readiness_topic *topics;
    uint32_t count, capacity;
    uint32_t unnamed_count; /* Further topics without a copy. */
    /* From readiness_read(): the topics of unfinished restores. */
    uint32_t restoring_count;
    struct readiness_restore *restoring;
};

/* What the standby has of a mirror topic. */
struct readiness_copy {
    struct view name, restore_id;
    int64_t synced_ms; /* The earliest of its partitions. */
    bool is_stopped;   /* Any of them. */
    struct mirror_topic_state state;
    struct mirror_report report;
};

/* Whether the metadata has a partition of this topic without a leader. */
bool readiness_is_offline(const struct talk *talk, struct view topic);

struct readiness_topic readiness_of_copy(const struct talk *talk,
                                         const struct readiness_copy *copy);
struct readiness_topic readiness_of_missing(struct view name, enum mirror_condition condition);
void readiness_set_records(struct readiness_topic *topic, int64_t copied_ms);
void readiness_add(struct readiness *readiness, struct readiness_topic topic);

/* After the copies: adds the topics that their mirrors have reported as missing. */
void readiness_add_missing(struct readiness *readiness, const struct mirror_checkpoints *stored);

/* All of the above for a whole cluster, in the talk's arena. It sends no request to a cluster
 * without copies, and reports nothing. Returns Kafka's error code. */
MUST_USE int16_t readiness_read(struct talk *talk, struct readiness *out);

/* The same. False: it failed, and `coverage` has a gap with the reason. */
MUST_USE bool readiness_read_or_add_gap(struct talk *talk,
                                        struct coverage *coverage,
                                        struct readiness *out);

struct readiness_verdict {
    bool is_ready;
    uint32_t failed_count;              /* Topics that need the operator. */
    uint32_t late_count;                /* Topics with an unknown lag, or one above the limit. */
    int64_t copied_ms[READINESS_PARTS]; /* The earliest of all topics. */
    char reason[500];                   /* One cause, unless it is ready. */
};

/* A limit of 0 is the default. */
struct readiness_verdict readiness_decide(const struct readiness *readiness, int64_t limit_ms);

/* The same for one of its topics. */
bool readiness_is_ready(const struct readiness *readiness, uint32_t index, int64_t limit_ms);

/* Of one topic. It is ready if nothing is worse than STANDING_CHOSEN. */
struct readiness_comparison readiness_compare(const struct readiness *readiness,
                                              uint32_t index,
                                              int64_t limit_ms);

/* Whether a topic in this condition gets the source's new records. */
bool readiness_is_copying(enum mirror_condition condition);

/* Whether a topic in this condition keeps the standby from being ready until the operator acts. */
bool readiness_needs_operator(enum mirror_condition condition);

/* -1 if it is unknown or left out. */
int64_t readiness_lag_ms(const struct readiness *readiness, int64_t copied_ms);

/* What the reports show of the topic's `dohle mirror run`: "running"; "silent" if it has missed
 * several, long before the topic is no longer ready; "ran-once"; or NULL if it has stored none. */
const char *readiness_process(const struct readiness *readiness,
                              const struct readiness_topic *topic);

/* A static text, or NULL if nothing is wrong. */
const char *readiness_explain(enum mirror_condition condition);

/* The same for the first of these differences. There must be one. */
const char *readiness_explain_differences(uint32_t differences);

/* A static word, such as "promoting". */
const char *readiness_state_name(enum mirror_condition condition);

/* Adds PROBLEM_MIRROR_NOT_READY, PROBLEM_RESTORE_UNFINISHED, or a gap to `list->coverage`, if there
 * is reason to. False: no memory. */
MUST_USE bool readiness_add_problem(struct talk *talk, struct cluster_problems *list);
