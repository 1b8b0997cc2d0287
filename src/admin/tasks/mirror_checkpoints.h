/* mirror_checkpoints.h - what a mirror stores in its destination, as the offsets of a group.
 *
 * The offsets are -1, so that the group has no lag. Their metadata is a list of NAME=VALUE words,
 * which docs/reference/mirror-state.md describes. A reader ignores unknown names. */
#pragma once

#include "admin/talk.h"
#include "core/restore.h"
#include "gen/offset_fetch_response.h"

#define MIRROR_LEFT_OUT (-1) /* As a time: the mirror's options do not select this. */

/* The numbers are stored. */
enum mirror_condition {
    CONDITION_COPYING,
    CONDITION_SOURCE_DELETED,
    CONDITION_PENDING, /* The topic, or some of its partitions, must still be created. */
    /* The others last until the operator acts. */
    CONDITION_REFUSED,
    CONDITION_NO_ACLS,
    CONDITION_CONFLICT,
    CONDITION_RECREATED,
    CONDITION_CHAINED,
    CONDITION_STOPPED,
    CONDITION_PROMOTING,
    CONDITION_DEMOTING,
    CONDITION_OFFLINE,
    CONDITION_EXTRA_PARTITIONS, /* It is copied, but has more partitions than its source. */
    CONDITION_DIFFERS,          /* It is copied, but has one of the differences below. */
    CONDITION_COUNT
};

/* What a copy lacks although its new records arrive. The bit numbers are stored. */
enum mirror_difference {
    DIFFERENCE_CONFIGS,       /* The standby has refused a config of the source. */
    DIFFERENCE_OLD_RECORDS,   /* It has deleted records that the source still keeps. */
    DIFFERENCE_GROUP,         /* A group has a local offset, and has gone on in the source. */
    DIFFERENCE_HIDDEN_TOPICS, /* The source may hide selected topics from the mirror's user, */
    DIFFERENCE_HIDDEN_GROUPS, /* or selected groups. */
    DIFFERENCE_EXTRA_ACCESS,  /* The standby has ACLs or quotas that the source lacks. */
    DIFFERENCE_USERS,         /* The two clusters have different SCRAM users. */
    DIFFERENCE_EXTRA_TOPICS,  /* A former source has writable topics that its successor lacks, */
    DIFFERENCE_EXTRA_GROUPS,  /* or group offsets. */
    DIFFERENCE_COUNT
};

/* Those that lose nothing at a promotion, and can be removed afterwards. */
#define LEFTOVER_DIFFERENCES                                                                       \
    (1U << DIFFERENCE_EXTRA_ACCESS | 1U << DIFFERENCE_USERS | 1U << DIFFERENCE_EXTRA_TOPICS |      \
     1U << DIFFERENCE_EXTRA_GROUPS)

/* Which configs the operator has chosen for a copy. The numbers are stored. */
enum mirror_choice {
    CHOICE_UNKNOWN,
    CHOICE_NONE,
    CHOICE_CONFIGS,
    CHOICE_RETENTION, /* Also configs that decide where its partitions start. */
};

/* See struct backup_partition. Zeroed: none is stored. */
struct mirror_checkpoint {
    int64_t synced_ms, since_ms, end;
    uint32_t stop;  /* An enum backup_stop, perhaps of a later release. 0: it runs. */
    int64_t set;    /* Identifies the partitions that share `synced_ms`, or is 0. */
    int64_t own_ms; /* The `synced_ms` that was stored for this partition itself. */
    bool has_epochs;
    int64_t leader_epoch, last_epoch; /* The source's, when it last agreed with the copy; or -1. */
    int64_t copy_epoch; /* The leader epoch of the partition that has the copy, or -1. */
};

struct mirror_topic_state {
    int64_t mirror_id; /* A hash of the source's cluster id and the selection. 0: none is stored. */
    enum mirror_condition condition;
    int64_t followed_ms;  /* Since when that mirror has copied it without a break, or 0. */
    uint32_t differences; /* With CONDITION_DIFFERS: a bit for each mirror_difference. */
    int64_t configs_hash; /* Of the source's configs when they were last copied; 0: unknown. */
    struct view source;   /* The id of the cluster that it is, or was, a copy of. Empty: unknown. */
    int64_t promoted_ms;  /* When it took over from that cluster, or 0. */
    bool promoted_with_all; /* That promotion named no topics. */
    struct view access;     /* See copy/mirror/standby/origins.h. */
};

/* What a mirror knows beyond single topics. */
struct mirror_report {
    int64_t mirror_id;          /* 0: there is no report. */
    int64_t surveyed_ms;        /* It knows of every topic that the source had then. */
    int64_t interval_ms;        /* 0: it has run only once. */
    int64_t groups_ms, acls_ms; /* It has copied all that the source had then. 0: never. */
    int64_t missing_count;      /* Selected topics that have no copy. */
    struct view missing;        /* As many of them as fit; see mirror_checkpoints_next_missing(). */
    enum mirror_choice choice;
    int64_t copy_count;  /* Of its topics that have a copy. 0: unknown. */
    struct view options; /* See copy/mirror/standby/stored_options.h. Empty: unknown. */
};

struct topic_checkpoints {
    struct view name;
    struct uuid id;
    struct mirror_checkpoint *partitions;
    uint32_t partition_count;
    struct mirror_topic_state state;
    bool has_report;
};

/* Zeroed: there are none. */
struct mirror_checkpoints {
    struct topic_checkpoints *topics; /* By name. */
    struct mirror_report *reports;    /* The latest of each mirror. */
    uint32_t topic_count, report_count;
};

/* For TALK_GROUP(VIEW(MIRROR_GROUP)). */
struct talk_question mirror_checkpoints_request(void);

/* Takes the checkpoints of the topics in the talk's metadata. All of `out` is in the arena. False:
 * no memory. */
MUST_USE bool mirror_checkpoints_parse(const struct talk *talk,
                                       const struct offset_fetch_response *response,
                                       struct arena *arena,
                                       struct mirror_checkpoints *out);

/* Each returns a zeroed value if there is none. */
struct topic_checkpoints mirror_checkpoints_of(const struct mirror_checkpoints *all,
                                               struct view topic,
                                               struct uuid id);
struct mirror_report mirror_checkpoints_report(const struct mirror_checkpoints *all,
                                               int64_t mirror_id);

/* Removes the first topic from a report's `missing`. False: none is left. */
MUST_USE bool mirror_checkpoints_next_missing(struct view *missing,
                                              struct view *name,
                                              enum mirror_condition *condition);

/* The metadata of one offset. The last two may be NULL, and a report needs a state. */
struct mirror_entry {
    struct uuid topic_id;
    const struct mirror_checkpoint *checkpoint;
    const struct mirror_topic_state *state;
    const struct mirror_report *report;
};

/* Without memory, it sets the arena's `failed`. */
struct view mirror_checkpoints_format(struct arena *arena, struct mirror_entry entry);
