/* replica.h - creates, places and deletes the logs of a shard. Thread: the shard's. */
#pragma once

#include "log/partition/partition.h"

enum deletion_stage {
    DELETION_PENDING,     /* Waits for the log's jobs to end. */
    DELETION_NEEDS_SPACE, /* The rename failed with ENOSPC and waits for the ballast. */
    DELETION_RENAMING,
    DELETION_DONE,
};

/* A log, as this layer allocates it. */
struct log_replica {
    struct log log;
    struct {
        struct list link;      /* On log_replicas.deleted. */
        struct log_task *task; /* May be NULL. */
        enum deletion_stage stage;
        uint32_t ballast_round; /* When the rename failed. */
        enum log_removal_reason reason;
        int64_t offset_first, offset_end; /* For the report. An end of -1 is unknown. */
        bool mapped;                      /* The log is in logs->deleted. */
    } deletion;
    uint8_t key[];
};

struct log_replicas {
    struct list deleted;               /* struct log_replica that are not freed yet. */
    struct list moves;                 /* struct log_move. Only the first one makes progress. */
    const struct logs_moves *listener; /* May be NULL. */
};

static inline struct log_replica *log_replica_of(struct log *log)
{
    return container_of(log, struct log_replica, log);
}

/* A closed log in logs->map, or NULL. It has no directory yet. */
MUST_USE struct log *log_new(struct log_directory *directory, struct view topic, int32_t partition);
MUST_USE struct log *log_new_future(struct log_directory *directory,
                                    struct view topic,
                                    int32_t partition);

/* Free a log that is no longer in logs->map. */
void log_free(struct log *log);

/* Rename the directories of deleted logs and free them. Returns whether more can be done now. */
bool logs_deletion_turn(struct logs *logs);

/* Whether a deleted log of this directory is not freed yet. */
bool log_directory_has_deletions(const struct log_directory *directory);

/* Free all logs, deleted or not. No job may be in flight. */
void logs_free_replicas(struct logs *logs);
