/* mirror.h - the parts of the `dohle mirror` commands. "Local" is the destination cluster.
 *
 * Functions that return an enum copy_result are parts of a step of brokers_retry() on `to`. */
#pragma once

#include "admin/tasks/readiness.h"
#include "copy/cluster/brokers.h"
#include "copy/mirror/streams.h"
#include "copy/rename.h"
#include "copy/selection.h"
#include "core/restore.h"

#define MIRROR_NAMES_BYTES 3700U /* For the names of missing topics in a report. */

enum mirror_state {
    MIRROR_FOLLOWING,
    MIRROR_NEW,       /* The local topic, or some of its partitions, must be created or adopted. */
    MIRROR_NO_SOURCE, /* The source does not list it, or the command has no source. */
    MIRROR_HIDDEN,    /* The user may not describe it, or the source's topic has a `problem`. */
    MIRROR_PROMOTING,
    MIRROR_DEMOTING,  /* It has diverged, and is to be set aside. */
    MIRROR_RECREATED, /* It mirrors a topic with another id, or of another cluster. */
    MIRROR_CONFLICT,  /* The local topic is no mirror. */
    MIRROR_CHAINED,   /* The source's topic is itself being mirrored or restored. */
};

struct mirror_partition {
    struct mirror_checkpoint stored;
    struct mirror_checkpoint reverse; /* The source's own, from when it was the mirror. */
    int64_t gap_end;     /* The source has deleted the offsets from the local end to below this. */
    int64_t common_end;  /* Both clusters have the same log below this offset. 0: no such batch. */
    int64_t saved_start; /* With REMOVAL_TRUNCATE: the archive gets the records from here on. */
    int64_t checked_end; /* See takeover_check_records(). */
    int64_t equal_ms; /* The timestamp of the last local batch if the source has it too, or -1. */
    int32_t source_epoch, local_epoch; /* That batch's leader epoch in each cluster. */
    bool lacks_comparison;             /* It has records whose divergence would not show. */
    bool lacks_tombstones;             /* Of a demotion: the source may have dropped later ones. */
    bool is_streaming; /* The streams own it, and the source's partition is a snapshot of theirs. */
    bool needs_scan;   /* The source may have written the last batch again, after a truncation. */
};

/* How a demotion removes the diverged records of a topic. */
enum mirror_removal {
    REMOVAL_RECREATE, /* The whole topic is saved and replaced (set_aside.h). */
    REMOVAL_TRUNCATE, /* Only they are saved and removed (tails.h). */
    REMOVAL_ORDERED,  /* An earlier demotion has saved them. */
};

struct mirror_topic {
    struct view name; /* In the local cluster. */
    enum mirror_state state;
    /* Either may be NULL. The source's partitions are those of the copy. */
    struct backup_topic *source, *local;
    struct mirror_partition *partitions; /* One for each local partition. */
    struct mirror_topic_state stored;
    uint32_t differences;           /* See differences.h. */
    enum mirror_choice choice;      /* Of this command, or else of the mirror that has copied it. */
    enum mirror_removal removal;    /* Of a demotion, with MIRROR_DEMOTING. */
    enum mirror_condition obstacle; /* Why it is not created, if above CONDITION_PENDING. */
    uint32_t missing_partitions;    /* Of a copy. If it is followed, `source` is cut to match. */
    bool is_complete;               /* See mirror_find_complete(). */
    bool has_own_groups;            /* Of a demotion; see leftovers_mark_groups(). */
    int64_t promoted_ms;            /* Of a demotion: when the source took over the topic, or 0. */
    int64_t configs_hash;           /* The next one of `stored`. */
    struct view access;             /* Likewise. */
};

struct group_position {
    uint64_t key; /* A hash of the group and the partition. */
    int64_t offset;
};

/* One read of the source's group offsets. */
struct group_read {
    struct arena arena;
    struct backup_state all;              /* Only the groups' ids stay valid after a survey. */
    struct backup_state changed;          /* With the names of the source's topics. */
    uint64_t *hashes;                     /* For each of `changed`; 0 if it is not copied whole. */
    BACKUP_LIST(struct view) left_behind; /* Local topics with DIFFERENCE_GROUP. */
    /* All of the source's offsets, by key. */
    BACKUP_LIST(struct group_position) positions;
};

struct mirror_groups {
    struct group_read
        read;       /* Made before `round` began; waits until the records have reached it. */
    uint64_t round; /* 0: none are waiting. */
    uint64_t removed_count; /* That of the streams then. */
    int64_t warning_ms;     /* When a warning about their wait is due; monotonic. 0: none wait. */
    struct arena arena;     /* Of the next two members. */
    /* Hashes of the offsets that were copied and of the warnings; `earlier` is the last read's,
     * sorted. */
    BACKUP_LIST(uint64_t) known, earlier;
    int64_t recommit_ms; /* When unchanged groups are copied again; monotonic. */
    bool lacks_topics;   /* The last survey has found topics that the next one will follow. */
};

/* See standby/leftovers.h. */
struct leftovers {
    struct backup_state access; /* Only ACLs and quotas. */
    BACKUP_LIST(struct view) missing_users, extra_users, topics;
    const char *disabled_mechanism; /* See logins_find_disabled(). */
    backup_pairs offsets;           /* A group's id and a topic. */
    uint32_t unknown; /* A bit for each mirror_difference that this user may not check. */
};

enum mirror_operation {
    MIRROR_STATUS,
    MIRROR_RUN,
    MIRROR_DRY_RUN,
    MIRROR_PROMOTE, /* With or without the source. */
    MIRROR_DEMOTE,
};

struct mirror {
    struct copy_job *job;
    enum mirror_operation operation;
    struct brokers from, to;
    struct copier copier;
    struct view source_id; /* The source's cluster id at the first survey; in `job->arena`. */
    struct arena arena;    /* Of the next seven members, until the next mirror_survey(). */
    struct backup_state source, local;
    struct backup_state copy; /* The source's topics that are followed; set by mirror_compare(). */
    BACKUP_LIST(struct mirror_topic) topics;
    struct mirror_checkpoints checkpoints;
    struct mirror_checkpoints reverse; /* The source's, if it may have taken over. */
    struct leftovers leftovers;
    struct view options; /* Of the mirror (standby/stored_options.h), in `job->arena`. */
    struct view login;   /* Its principal here, once a leftover has needed it; in `job->arena`. */
    copy_strings named_topics; /* The command line's own --topic. */
    int64_t surveyed_ms;       /* When the survey began; wall clock. */
    int64_t listed_ms;         /* When mirror_compare() had the source's end offsets; monotonic. */
    int64_t
        synced_ms; /* The time of the round for the checkpoints; wall clock. 0 after a survey. */
    uint32_t promoted_count; /* Topics of the source that are, or become, writable here. */
    struct streams streams;  /* Only with a source. */
    struct mirror_groups groups;
    bool has_deleted_acls;       /* Since the last survey, so a broker may still apply them. */
    struct mirror_report report; /* Without the missing topics. Its id is 0 until it copies. */
    int64_t groups_read_ms; /* Its next `groups_ms`, or 0 if that read cannot be copied whole. */
    int64_t inspected_ms;   /* Of the last differences_inspect(); monotonic. 0: none was made. */
    uint32_t hidden;        /* The differences that it has found for all topics. */
};

/* Whether the command line has the mirror's options. The other commands inherit them. */
static inline bool mirror_is_run(const struct mirror *mirror)
{
    return mirror->operation == MIRROR_RUN || mirror->operation == MIRROR_DRY_RUN;
}

/* ---- session.c ------------------------------------------------------------------------------- */

/* Connects, to the source only with `options.from`. `out` must not move, and needs mirror_close()
 * in any case. Returns an enum job_result. */
MUST_USE int mirror_open(struct copy_job *job, struct mirror *out);
void mirror_close(struct mirror *mirror);

/* Checks the options and the permission to write. Returns an enum job_result. */
MUST_USE int mirror_prepare_copy(struct mirror *mirror);

/* The range of leader epochs (base/copy_ranges.h) that the topic has in the loaded metadata. */
int32_t mirror_range_of(const struct brokers *brokers, struct view topic);

/* A row with `start` and `end` for each partition, also after a failure. */
MUST_USE enum copy_result mirror_list_offsets(struct brokers *brokers,
                                              const struct backup_state *state,
                                              struct offset_rows *out);

/* Returns the result of a request to the source, and passes its reason on to `to`. */
MUST_USE enum copy_result mirror_of_source(struct mirror *mirror, enum copy_result result);
MUST_USE enum copy_result mirror_renew_source(struct mirror *mirror);

/* ---- topics.c -------------------------------------------------------------------------------- */

/* Reads the selected topics of both clusters, and their checkpoints. */
MUST_USE enum copy_result mirror_survey(struct mirror *mirror);

/* The id of the cluster that the topic mirrors. Empty during a promotion or a demotion. */
struct view mirror_source_of(const struct backup_topic *topic);

/* Whether the local topic mirrors any topic of the source's cluster. */
bool mirror_is_of_source(const struct mirror *mirror, const struct mirror_topic *topic);

/* Continues after a topic that fails. What is created gives COPY_RETRY, for a new survey. */
MUST_USE enum copy_result mirror_create_topics(struct mirror *mirror);

/* Whether this cluster would create or update the copy of a topic. Only for a dry run. */
MUST_USE enum copy_result mirror_validate_topic(struct mirror *mirror, struct mirror_topic *topic);

/* Makes a new topic MIRROR_HIDDEN if the destination's ACLs hide it from this user. */
MUST_USE enum copy_result mirror_find_denied(struct mirror *mirror);

/* Before mirror_create_topics(): copies that lack partitions become MIRROR_FOLLOWING with those
 * that they have. */
void mirror_follow_existing(struct mirror *mirror);

/* After mirror_compare(), so that a recreated topic cannot change the old one's copy: gives the
 * copies the source's configs and partitions. COPY_RETRY after it has added partitions. A promotion
 * updates only topics whose configs the source has changed, so a change in the standby stays. */
MUST_USE enum copy_result mirror_update_topics(struct mirror *mirror);

/* The configs that mirror_update_topics() would change, until the next survey. A null value
 * deletes. */
backup_pairs mirror_config_changes(struct mirror *mirror, const struct mirror_topic *topic);

/* Names the configs that differ, and says which of them a promotion changes. */
void mirror_warn_about_configs(struct mirror *mirror);

/* ---- compare.c ------------------------------------------------------------------------------- */

/* Sets the topics of `copy`. Their partitions are not valid before mirror_compare(). */
void mirror_select_followed(struct mirror *mirror);

/* Whether it is followed, and only its records can show that the source has recreated it. */
bool mirror_lacks_id(const struct mirror_topic *topic);

/* Sets `copy`: where each partition continues, or why it stops. It changes neither cluster. After
 * COPY_RETRY, the partitions that have failed are BACKUP_UNCHECKED. */
MUST_USE enum copy_result mirror_compare(struct mirror *mirror);

/* After that, and before a copy: compares all batches of the partitions with `needs_scan`. */
MUST_USE enum copy_result mirror_check_rewrites(struct mirror *mirror);

/* Or before a demotion: sets `common_end`, and clears `equal_ms` if there are batches above it. */
MUST_USE enum copy_result mirror_find_common(struct mirror *mirror);

/* ---- checkpoints.c --------------------------------------------------------------------------- */

MUST_USE enum copy_result mirror_read_checkpoints(struct mirror *mirror);

/* Those of any cluster. There are none if it does not let this user read them. */
MUST_USE enum copy_result mirror_peek_checkpoints(struct brokers *brokers,
                                                  struct arena *arena,
                                                  struct mirror_checkpoints *out);

/* For a demotion: gives each partition its `reverse` checkpoint. */
void mirror_take_reverse_checkpoints(struct mirror *mirror);

/* The earliest stored `synced_ms` of the topic, or 0. */
int64_t mirror_synced_ms(const struct mirror_topic *topic);

/* Stores those that have changed, and the report. */
MUST_USE enum copy_result mirror_write_checkpoints(struct mirror *mirror);

/* Adds the time to the state of these local topics, and keeps that from expiring. Returns Kafka's
 * error code. */
MUST_USE int16_t mirror_store_promotion(struct mirror *mirror, const struct backup_state *fenced);

/* ---- report.c -------------------------------------------------------------------------------- */

/* Whether the local topic exists, and is any kind of mirror. */
bool mirror_has_copy(const struct mirror_topic *topic);
enum mirror_condition mirror_condition_of(const struct mirror *mirror,
                                          const struct mirror_topic *topic);

/* After a survey: the stored report of the mirror that selects the source's topic, or a zeroed one.
 */
struct mirror_report mirror_report_for(struct mirror *mirror, struct view source_topic);

/* After each survey of a command that copies. */
void mirror_begin_report(struct mirror *mirror);

/* `mirror->report` with the missing topics, whose text is in `names`. */
struct mirror_report mirror_report_of(const struct mirror *mirror, char names[MIRROR_NAMES_BYTES]);

/* With a source, these need mirror_compare(). The list lasts until the next survey. It begins with
 * `mirror->topics`, except that a command that copies leaves out the mirrors of other clusters. */
struct readiness_topic mirror_readiness_of(const struct mirror *mirror,
                                           const struct mirror_topic *topic);
struct readiness mirror_readiness(struct mirror *mirror);

/* ---- writable.c ------------------------------------------------------------------------------ */

/* Whether the topic is writable, and was a mirror or was restored. */
bool mirror_was_promoted(const struct mirror *mirror, const struct backup_topic *local);

/* After a survey: a writable topic that has never had a record or been a copy becomes MIRROR_NEW.
 */
MUST_USE enum copy_result mirror_find_empty(struct mirror *mirror);

/* Whether the mirror was forgotten at a failover: it follows no topic, and some were promoted. */
bool mirror_is_forgotten(const struct mirror *mirror);

/* Sets `is_complete` for each topic that is writable or being promoted, unless the source has
 * records beyond those that were copied to it. */
MUST_USE enum copy_result mirror_find_complete(struct mirror *mirror);

/* ---- aborts.c -------------------------------------------------------------------------------- */

/* Sets the `target` of each local row to the number of its open transactions, or to -1. The rows
 * need their leaders. */
MUST_USE enum copy_result mirror_count_open(struct mirror *mirror, struct offset_rows *rows);

/* Sets a local partition's `open`, and appends their abort markers at its `end` if they all fit
 * below the offset `limit`. Sets `position` to the new end. */
MUST_USE enum copy_result mirror_abort_open(struct mirror *mirror,
                                            const struct backup_topic *local,
                                            struct backup_partition *partition,
                                            int64_t limit);

/* ---- sync.c, groups.c ------------------------------------------------------------------------ */

/* After a survey: creates topics, reads the groups, begins a round, and starts the streams that do
 * not run. It continues after a failure. COPY_RETRY: another survey soon may get further. */
MUST_USE enum copy_result mirror_start_streams(struct mirror *mirror);

/* After that: updates `copy` from the streams. Partitions that have reached the round of the
 * wall-clock time `mirror->synced_ms` get that time, so that they share a checkpoint. */
void mirror_take_progress(struct mirror *mirror);
MUST_USE enum copy_result mirror_follow_log_starts(struct mirror *mirror);

/* After a survey: starts the streams, waits for the round, and commits groups and checkpoints. */
MUST_USE enum copy_result mirror_sync(struct mirror *mirror);

/* Reads the offsets for the topics in `copy`, which wait for the next round. */
MUST_USE enum copy_result mirror_read_groups(struct mirror *mirror);

/* Commits those offsets if the records have reached that round. */
MUST_USE enum copy_result mirror_commit_groups(struct mirror *mirror);

/* ---- access.c -------------------------------------------------------------------------------- */

MUST_USE int mirror_check_access_options(struct copy_job *job);

/* Whether the options make the local cluster a standby for all of the source. */
bool mirror_has_whole_cluster(const struct copy_job *job);

/* Whether the options include "acls", "quotas" or "users". */
bool mirror_copies_access(const struct copy_job *job, const char *what);

/* After a survey: copies the ACLs and quotas. COPY_OK: new topics may be created. A dry run
 * only validates the changes. */
MUST_USE enum copy_result mirror_copy_access(struct mirror *mirror);

/* Only finds the ACLs and quotas that mirror_copy_access() would leave in `leftovers`. */
MUST_USE enum copy_result mirror_compare_access(struct mirror *mirror);

/* ---- problems.c ------------------------------------------------------------------------------ */

/* The number of topics and partitions that are not mirrored until the operator acts. */
uint32_t mirror_count_problems(const struct mirror *mirror);
uint32_t mirror_count_stopped(const struct mirror_topic *topic);
void mirror_print_problems(struct mirror *mirror);

/* Without the source: names the topics that have no copy. */
void mirror_print_missing(const struct mirror *mirror, const struct readiness *readiness);
