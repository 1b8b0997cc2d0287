/* restore.h - the parts of `dohle restore`.
 *
 * The only record of a restore in progress is a config of its topics (core/restore.h). It is set
 * when they are created or adopted, and removed last, and every step in between can be repeated. */
#pragma once

#include "copy/archive/archive_source.h"
#include "copy/cluster/brokers.h"

enum restore_scope {
    RESTORE_EVERYTHING,
    /* Only group offsets, for topics that exist. */
    RESTORE_MISSING_OFFSETS, /* It fails if a group has another offset for a partition. */
    RESTORE_ALL_OFFSETS,     /* It replaces that. */
};

/* Zeroed: all of the latest restore point. */
struct restore_choice {
    enum restore_scope scope;
    long long point;
    const char *at; /* The time as the user gave it, or NULL. */
    int64_t at_ms;  /* Wall clock. */
    bool accepts_loss, skips_room_check;
};

enum restore_reason {
    /* These need `accepts_loss`. */
    RESTORE_DAMAGED, /* The archive has lost them. */
    RESTORE_ABORTED, /* One producer's records; their marker may be among the lost ones. */
    RESTORE_DELETED, /* The cluster has deleted them, and retention does not explain that. */
    /* The topic's configs ask for these. */
    RESTORE_EXPIRED,      /* Retention has deleted them. */
    RESTORE_RETENTION_MS, /* They are still there, but beyond that limit. */
    RESTORE_RETENTION_BYTES,
};

/* Offsets of the restore point that consumers will not get. */
struct restore_loss {
    struct backup_missing range; /* With the topic's name in the source. */
    enum restore_reason reason;
    int64_t producer_id; /* For RESTORE_ABORTED, as in the source; otherwise 0. */
};

/* A topic that the cluster has already, and that never had a record. It keeps its id, its replicas,
 * and the configs that the restore point says nothing about. */
struct restore_adoption {
    enum restore_adoption_state {
        ADOPTION_NONE,     /* The topic is missing, or has this restore's id. */
        ADOPTION_WRITABLE, /* It can still get records. */
        ADOPTION_LOCKED,   /* It is read-only, and may have got records before that. */
    } state;
    int32_t partition_count, replication_factor; /* That it has. */
    backup_pairs configs, old_configs;           /* Those that change, after and before. */
};

/* One offset of a restore of only group offsets. */
struct restore_offset {
    struct view group, topic; /* The topic's name in the destination. */
    int32_t partition;
    int64_t present;  /* In the cluster; -1: none. */
    int64_t archived; /* In the restore point. */
    int64_t restored; /* The same, or the log start offset if that is higher. */
};

/* A group that has offsets for partitions of the restored topics which the restore point lacks. */
struct restore_kept {
    struct view group;
    uint32_t partition_count;
};

struct restore {
    struct copy_job *job;
    struct restore_choice choice;
    struct arena arena;
    struct backup_state state;         /* What is to be restored, with the configs to create. */
    struct backup_state access;        /* Only the point's ACLs, even if `state` leaves them out. */
    const struct archive_entry *point; /* `from` has the next one if this one is extended. */
    int64_t time_ms;                   /* That is restored; wall clock. */
    char option[40]; /* That chooses the same again: "--point 7" or "--at MILLISECONDS". */
    struct archive_source from;
    struct brokers brokers;
    struct copier copier;
    int64_t unreadable_point; /* That was needed, and that `point` replaces; or 0. */
    BACKUP_LIST(struct restore_loss) losses;
    BACKUP_LIST(struct restore_offset) offsets; /* Empty for RESTORE_EVERYTHING. */
    BACKUP_LIST(struct restore_kept) kept;      /* Likewise. */
    struct restore_topic *topics;               /* Parallel to the state's; see restore_inside.h. */
};

/* Plans the restore, connects and checks the cluster. It changes nothing. `out` must not move, and
 * needs restore_close() in any case. The first two return an enum job_result. */
MUST_USE int restore_open(struct archive *archive,
                          struct restore_choice choice,
                          struct restore *out);
MUST_USE int restore_execute(struct restore *restore);
void restore_close(struct restore *restore);

/* What the last check has found for a topic of the state. Only for RESTORE_EVERYTHING. */
const struct restore_adoption *restore_adoption_of(const struct restore *restore,
                                                   const struct backup_topic *topic);

/* restore_plan.c: reads the restore point and applies the options. Returns an enum job_result. */
MUST_USE int restore_plan(struct restore *restore);

/* restore_departed.c: warns about earlier topics with the selected names, and names their points.
 */
void restore_name_departed(struct restore *restore);

/* restore_time.c: adds the records up to this time to the state. Returns an enum job_result. */
MUST_USE int restore_extend(struct restore *restore, int64_t time_ms);

/* The others are steps for brokers_retry(), whose context is the struct restore. Those that check
 * change nothing in the cluster. */

/* restore_topics.c */
MUST_USE enum copy_result restore_check_topics(void *context);
MUST_USE enum copy_result restore_create_topics(void *context);
MUST_USE enum copy_result restore_open_topics(void *context);

/* restore_groups.c */
MUST_USE enum copy_result restore_check_groups(void *context);
MUST_USE enum copy_result restore_groups(void *context);

/* restore_offsets.c: the steps of a restore of only group offsets. Both set `offsets`. */
MUST_USE enum copy_result restore_check_offsets(void *context);
MUST_USE enum copy_result restore_offsets(void *context);

/* restore_access.c. The check drops the quotas that the cluster has already. */
MUST_USE enum copy_result restore_check_access(void *context);
MUST_USE enum copy_result restore_quotas(void *context);
MUST_USE enum copy_result restore_protect_topics(void *context);
MUST_USE enum copy_result restore_acls(void *context);

/* ---- parts that a mirror uses too ------------------------------------------------------------ */

/* Whether a topic config of another cluster can be set in this one. */
bool restore_config_applies(const struct backup_pair *config);

/* Drops the other configs with a warning, and applies --replication-factor and --topic-config. The
 * arena is the topic's. Returns an enum job_result. */
MUST_USE int restore_configure_topic(struct copy_job *job,
                                     struct arena *arena,
                                     struct backup_topic *topic);
MUST_USE enum copy_result restore_create_topic(struct brokers *brokers,
                                               struct arena *arena,
                                               struct backup_topic *topic);

/* Changes only the topic, which gets the source's defaults as configs where they differ here. */
MUST_USE enum copy_result restore_validate_topic(struct brokers *brokers,
                                                 struct arena *arena,
                                                 struct backup_topic *topic);

/* Raises the partition count of the topic's `target` to its own. The metadata may lag. */
MUST_USE enum copy_result restore_add_partitions(struct brokers *brokers,
                                                 const struct backup_topic *topic);

enum restore_quota_change { RESTORE_QUOTA_SET, RESTORE_QUOTA_DELETE };
MUST_USE enum copy_result restore_change_quota(struct brokers *brokers,
                                               const struct backup_quota *quota,
                                               enum restore_quota_change change);

/* A state's quotas by entity and key. It borrows them, and lives in the arena. */
struct restore_quota_index {
    const struct backup_quota **slots; /* Open addressing; NULL is free. */
    size_t slot_count;
};
struct restore_quota_index restore_index_quotas(const struct backup_state *state,
                                                struct arena *arena);

/* The quota with the same entity and key, or NULL. O(1). */
const struct backup_quota *restore_find_quota(const struct restore_quota_index *index,
                                              const struct backup_quota *quota);

/* Creates the state's ACLs, in their order. */
MUST_USE enum copy_result restore_create_acls(struct brokers *brokers,
                                              const struct backup_state *state);

/* Sets the group's offsets. Returns Kafka's error code. */
MUST_USE int16_t restore_group(struct brokers *brokers, const struct backup_group *group);

/* Its steps: the offsets from `*next` on that fit one request, and that request, in the arena. */
struct backup_group restore_group_part(const struct backup_group *group, uint32_t *next);
struct talk_question restore_group_request(const struct backup_group *part, struct arena *arena);

/* A step whose context is a struct brokers. */
MUST_USE enum copy_result restore_check_administrator(void *context);

/* Fails if the cluster would ignore a group's DENY ACL that the source of `state` has enforced. */
MUST_USE enum copy_result restore_check_group_denials(struct brokers *brokers,
                                                      const struct backup_state *state);
