/* offsets_internal.h - how offsets are stored, for offsets.c and offsets_cleanup.c. */
#pragma once

#include "core/group/group_internal.h"
#include "core/group/offsets.h"

/* The groups that have offsets for a topic name, so that a topic deletion visits only these. It is
 * freed with its last struct offset_topic. */
struct topic_entry {
    struct map_node by_name; /* In groups->topic_index; the name is behind the struct. */
    struct list users;       /* Of struct offset_topic. */
    struct list unpurged;    /* The same: those that may have offsets of the deleted topic. */
    struct list deleted;     /* In groups->deleted_topics. */
    int64_t deleted_before;  /* Records below this offset were written before the deletion. */
    struct uuid deleted_id;  /* Zero: any topic id. */
};

struct offset_topic {
    struct map_node by_name;
    struct list link;    /* In the group. */
    struct list offsets; /* Of struct offset. */
    struct group *group;
    struct topic_entry *entry;
    struct list in_entry; /* In its `users` or `unpurged`. */
    uint32_t count;
    struct view name; /* The entry's. */
};

struct offset_value {
    int64_t offset;
    int64_t commit_ms;
    int64_t expire_ms;     /* -1: by the setting. */
    int64_t record_offset; /* Of its record. */
    int32_t leader_epoch;
    struct uuid topic_id; /* Zero: unknown. */
    struct view metadata; /* A block of its own. */
};

struct offset {
    struct map_node node; /* Key: partition and topic, behind the struct. */
    struct list link;     /* In its topic. */
    struct offset_topic *topic;
    int32_t partition;
    struct offset_value value;
};

/* The offsets of one producer, or of the partitions that have one hash (most often one). */
struct pending_set {
    struct map_node node; /* Key: the bytes of `key`. */
    uint64_t key;
    struct map *map;
    struct list offsets; /* In the order of their records. */
};

struct pending_place {
    struct list link;
    struct pending_set *set; /* NULL: in none. */
};

struct pending_offset {
    struct list link; /* In groups->pending_offsets. */
    struct pending_place of_partition, of_producer;
    int64_t producer_id;
    int32_t partition;
    bool topic_deleted; /* It waits for offsets_purge(). */
    struct offset_value value;
    struct view group, topic; /* Behind the struct. */
};

/* The group's offset after `offset`, its first for NULL; NULL at the end. O(1). */
struct offset *offsets_next(const struct group *group, const struct offset *offset);

/* Whether an open transaction has written an offset for the same partition. */
bool offsets_is_pending(const struct offset *offset);

/* Whether a member of the group subscribes to the topic. O(subscriptions). */
bool offsets_is_subscribed(const struct group *group, struct view topic);

/* Whether its topic was deleted, so that it only waits for its tombstone. */
bool offsets_is_deleted(const struct offset *offset);

/* False: out of memory. The step must have room. */
MUST_USE bool offsets_tombstone_put(struct step *step,
                                    struct view group,
                                    struct view topic,
                                    int32_t partition);
