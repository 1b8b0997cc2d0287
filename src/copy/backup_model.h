/* backup_model.h - what an archive says about a cluster. docs/reference/backup-format.md explains
 * the stored members.
 *
 * Memory: an arena that the caller names. Without memory the program exits, which is as harmless to
 * an archive or a restore as a kill. */
#pragma once

#include "base/arena.h"
#include "text/view_text.h"

#define BACKUP_LIST(type)                                                                          \
    struct {                                                                                       \
        __typeof__(type) *items;                                                                   \
        uint32_t count, capacity;                                                                  \
    }

/* Appends a zeroed item and returns it. Earlier items may move. */
#define BACKUP_ADD(arena, list)                                                                    \
    ((list).items =                                                                                \
         backup_grow(arena, (list).items, (list).count, &(list).capacity, sizeof(*(list).items)),  \
     &(list).items[(list).count++])

/* Sets `pointer` to `count` zeroed items. */
#define BACKUP_ARRAY(arena, pointer, count)                                                        \
    ((pointer) = backup_get(arena, (size_t)(count) * sizeof(*(pointer))))

/* Declares `item`, which points to each item of a list, or of a message's array, in turn. */
#define backup_foreach(item, list)                                                                 \
    for (__typeof__(*(list).items) *(item) = (list).items;                                         \
         (item) != NULL && (item) - (list).items < (ptrdiff_t)(list).count; (item)++)

/* Before the cluster id in the archive of a demotion, so that its few topics never become the
 * latest point of a backup. */
#define BACKUP_DIVERGED_PREFIX "diverged/"

struct backup_pair {
    struct view name, value;
};
typedef BACKUP_LIST(struct backup_pair) backup_pairs;

/* A transaction without a marker in its partition, and how a restore ends it. */
struct backup_transaction {
    int64_t producer_id, epoch;
    bool commit;
};

/* A commit marker that a restore turns into an abort marker. */
struct backup_marker {
    int64_t offset, producer_id, epoch;
};

/* A producer's latest marker. */
struct backup_producer {
    int64_t id, epoch;
    bool commit;
    /* Not stored: its latest marker below the partitions' `cut`. The epoch is -1 without one. */
    int64_t cut_epoch;
    bool cut_commit;
    /* Not stored: see transactions_exclude(). */
    bool has_excluded;
    int64_t excluded_epoch;
};

/* Why a mirror does not copy a partition. Checkpoints store the numbers, except for the last. */
enum backup_stop {
    BACKUP_RUNNING = 0,
    BACKUP_DIVERGED = 1,
    BACKUP_LOST_TOMBSTONES = 2,
    BACKUP_BLOCKED = 3,   /* A gap is too small for the abort markers that it needs. */
    BACKUP_REWRITTEN = 4, /* The logs differ, although their last batches are equal. */
    BACKUP_UNCHECKED,     /* After a failure, both logs must be compared again. */
};

/* Whether a cluster's log continues the copy of a partition.
 *
 *   NEW         -> CONTINUOUS  when the copy takes the log's start offset
 *   UNCOMPARED  -> CONTINUOUS  when the log has the copy's last batch; otherwise -> NEW
 *   CONTINUOUS  -> UNCOMPARED  when the leader epoch changes, and in each pass without a topic id
 *
 * Only a CONTINUOUS partition gets batches. */
enum source_state { SOURCE_UNCOMPARED, SOURCE_NEW, SOURCE_CONTINUOUS };

/* What each end of a copy keeps for a partition. None of it is stored. */
struct source_cursor {
    enum source_state state;
    int64_t floor;          /* The records below this offset are left out. */
    int64_t cut, goal;      /* See transactions.h. */
    bool fresh;             /* The generation began in this run. */
    bool is_due;            /* It is to begin a new generation; see backup/renewal.h. */
    int64_t size_bytes;     /* Of the leader's log. 0: unknown. */
    int64_t unbroken_epoch; /* The leader of this epoch has not truncated the copy's log; or 0. */
};

struct archive_cursor {
    struct archive_buffer *buffer; /* That takes its chunks, or NULL. */
    int64_t covered;               /* The chunks that were read reach from `start` to here. */
    bool is_damaged;               /* An object of the generation is known to be lost or corrupt. */
};

struct destination_cursor {
    int64_t position;                       /* The destination has the offsets below this one. */
    uint64_t producer_shift, producer_mask; /* Added to, and XORed with, each producer id. */
};

/* Counters of a generation's chunks from offset `start` on. Release 0.4.0 leaves them zeroed. */
struct backup_chain {
    int64_t start, size_bytes;
    int64_t links;       /* The number of their manifests. */
    int64_t anchor;      /* The sequence number of one of these, some links back. */
    int64_t first_bytes; /* Of a compacted topic: the size at the generation's first point. */
    int64_t gaps_end;    /* From this offset on, each offset has a record. */
};

struct backup_partition {
    /* Stored. */
    int64_t generation; /* Names one copy of the partition; unique in the archive. */
    int64_t since_ms;   /* When that copy began; wall clock. */
    int64_t start, end;
    int64_t leader_epoch;         /* In which the source last agreed with the copy. */
    int64_t last_epoch, last_crc; /* Of the batch that ends at `end`. The CRC is -1 without one. */
    int64_t last_manifest; /* The sequence number of the one with its last chunk. 0: unknown. */
    BACKUP_LIST(struct backup_transaction) open;
    BACKUP_LIST(struct backup_marker) revoked;
    struct backup_chain chain;
    int64_t lineage;     /* See backup_lineage(). 0: this generation renews none. */
    int64_t renew_after; /* Postpones a renewal; see backup/renewal.c. */
    /* Only from a renewal to the next restore point: the old generation, and its end. */
    BACKUP_LIST(struct backup_partition) previous;
    int64_t copied_end;

    /* For a restore to a time: the generation, unless 0, that has the offsets from `start` on. */
    struct backup_successor {
        int64_t generation, start, last_manifest;
    } successor;
    /* For a restore to a time: offsets that the source deleted between the two points. */
    struct backup_gap {
        int64_t start, end;
    } gap;

    struct source_cursor source;
    struct archive_cursor archive;
    struct destination_cursor destination;
    /* Not stored; for a mirror, which also raises `since_ms` to `synced_ms`. */
    int64_t synced_ms; /* The copy has all that the source had then; wall clock. 0: unknown. */
    enum backup_stop stop;
};

struct backup_topic {
    struct view name;
    struct uuid id; /* Zero: the source has no topic ids. */
    int64_t replication_factor;
    backup_pairs configs;
    backup_pairs defaults;                           /* Inherited configs that clients notice. */
    BACKUP_LIST(struct backup_partition) partitions; /* By index. */
    int64_t kept_ms; /* Unless 0, it was not copied, and is that of the point with this time. */
    bool
        is_unfinished; /* It is kept, and also has records of a later backup that did not finish. */

    /* Not stored. */
    struct view target; /* Its name in the destination. */
    bool exists;        /* This restore has created it there. */
    bool is_tail; /* A restore appends it to the topic from which a demotion has removed it. */
    const char *problem;  /* Why a mirror leaves it out, or NULL. */
    int64_t covered_ms;   /* The time of the last restore point that selected its name, or 0. */
    int32_t source_epoch; /* The highest leader epoch that its source is known to have had. */
};

/* A topic that the restore point `last_point` has, and `next_point` no longer. */
struct backup_departed {
    struct view name;
    struct uuid id;
    int64_t last_point, next_point; /* Sequence numbers. */
    int64_t time_ms, offsets;       /* When it was last copied, and backup_offset_count() then. */
};
typedef BACKUP_LIST(struct backup_departed) backup_departures;

struct backup_offset {
    struct view topic, metadata;
    int64_t partition, offset;
    /* Not stored. */
    int32_t leader_epoch; /* As it was read. A commit has none. */
    struct view tags;     /* For its commit. */
};

struct backup_group {
    struct view id, type;
    BACKUP_LIST(struct backup_offset) offsets; /* By topic and partition. */
    bool was_joined; /* Not stored: it has had members, and not only commits. */
};

struct backup_acl {
    struct view resource, principal, host;
    int64_t resource_type, pattern_type, operation, permission;
};

struct backup_quota {
    backup_pairs entity; /* A null value is the default entity. */
    struct view key;
    double value;
};

struct backup_state {
    struct view cluster_id;
    int64_t next_generation;
    BACKUP_LIST(struct backup_topic) topics;       /* By name. */
    BACKUP_LIST(struct backup_producer) producers; /* By id. */
    BACKUP_LIST(struct backup_group) groups;
    BACKUP_LIST(struct backup_acl) acls;
    BACKUP_LIST(struct backup_quota) quotas;
    backup_pairs selection;     /* The options of the run, such as "topic", and their values. */
    backup_pairs omitted;       /* Reasons, each with a topic or pattern; see backup/omissions.h. */
    backup_departures departed; /* In order. */
    int64_t departed_since; /* The list has each `last_point` from here on. 0: there is no list. */
    /* What its authorizer does with a topic that no ACL covers. Neither: unknown, or it has none.
     */
    bool denies_by_default, allows_by_default;
    bool denies_groups;  /* `acls` has a DENY for a Group:NAME, and the cluster has enforced it. */
    bool hides_quotas;   /* Its release cannot list them, so `quotas` is empty whatever it has. */
    bool has_authorizer; /* Not stored: the ACLs were read from one. */
};

/* All batches that a partition had from offset `start` to below `end`. */
struct backup_chunk {
    struct view topic;
    int64_t partition, generation, start, end, records;
    int64_t position, size, crc; /* In its data object; bytes. */
    int64_t previous_manifest;   /* The `last_manifest` of its partition before it. */
    int64_t anchor_manifest;     /* An earlier one of its generation, or 0. */
    struct view batches;         /* Not stored; see archive_read_chunks(). */
};

struct backup_object {
    struct view name;
    BACKUP_LIST(struct backup_chunk) chunks;
    int64_t size_bytes; /* Not stored: of all chunks in the manifest that was read. */
};

/* Offsets that the source deleted before they were copied. */
struct backup_missing {
    struct view topic;
    int64_t partition, start, end;
};

struct backup_manifest {
    struct view name, parent, state; /* Names of objects. The first parent is empty. */
    struct view state_base;          /* The state that `state` is a difference to; or empty. */
    int64_t state_crc;
    int64_t point_ms;        /* When all topics were last up to date, or 0. */
    int64_t review_manifest; /* The sequence number at which a review is due (backup/review.h). */
    int64_t held_bytes; /* That the state needed at the last review, and that were added since. */
    struct view oldest_data;    /* Of a restore point; see archive/expiry.h. Or empty. */
    int64_t pruned;             /* The archive's `pruned` when it was written. */
    backup_pairs selection;     /* The state's. */
    backup_departures departed; /* Since the previous restore point. */
    BACKUP_LIST(struct backup_object) objects;
    BACKUP_LIST(struct backup_missing) missing;
};

_Noreturn void backup_out_of_memory(void);

/* Zeroed memory; never NULL. */
void *backup_get(struct arena *arena, size_t size_bytes) __attribute__((returns_nonnull));
void *backup_grow(struct arena *arena,
                  void *items,
                  uint32_t count,
                  uint32_t *capacity,
                  size_t item_bytes) __attribute__((returns_nonnull));

/* A copy with NUL after it. Null stays null. */
struct view backup_copy(struct arena *arena, struct view text);

/* The null view if there is no such name. */
struct view backup_value(const backup_pairs *pairs, struct view name);

/* Adds or replaces a pair, and copies both texts. */
void backup_set(struct arena *arena, backup_pairs *pairs, struct view name, struct view value);

/* The topic's own or inherited value, or the null view. */
struct view backup_config(const struct backup_topic *topic, const char *name);

/* Whether its cleanup.policy has "compact" or "delete". */
bool backup_has_policy(const struct backup_topic *topic, const char *policy);

/* Whether it is a repartition topic, whose records Kafka Streams deletes once they are processed.
 */
bool backup_is_purged(const struct backup_topic *topic);

int64_t backup_offset_count(const struct backup_topic *topic);

/* Equal for generations that are copies of the same log, without a truncation in between. */
static inline int64_t backup_lineage(const struct backup_partition *partition)
{
    return partition->lineage > 0 ? partition->lineage : partition->generation + 1;
}

/* Adds the topics of `other`, which have other names, and its groups' offsets. It changes no list,
 * but gives `state` new ones in the arena, which share the partitions. */
void backup_merge(struct backup_state *state,
                  const struct backup_state *other,
                  struct arena *arena);

/* Gives the state new groups in the arena, which have only the offsets of its topics. */
void backup_drop_foreign_offsets(struct backup_state *state, struct arena *arena);

/* NULL if there is none. O(log n). */
struct backup_topic *backup_find_topic(const struct backup_state *state, struct view name);

/* The partition whose restore needs the chunk, or NULL. */
struct backup_partition *backup_chunk_owner(const struct backup_state *state,
                                            const struct backup_chunk *chunk);

static inline int32_t backup_index(const struct backup_topic *topic,
                                   const struct backup_partition *partition)
{
    return (int32_t)(partition - topic->partitions.items);
}

/* "2026-11-30T10:00:00.000Z", in `out`. */
#define BACKUP_TIME_BYTES 48
const char *backup_time_text(int64_t wall_ms, char out[BACKUP_TIME_BYTES]);
