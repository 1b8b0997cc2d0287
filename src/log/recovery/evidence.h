/* evidence.h - from what loading has seen of a log, to what the log has lost. Pure. */
#pragma once

#include "log/format/missing_segments.h"
#include "log/log_damage.h"

struct log_evidence {
    /* The log as it was found. */
    int64_t start, local_start; /* As in struct log. */
    int64_t first_base;         /* Of its first segment. */
    int64_t end;        /* After its last record, or where a corrupt batch ended the load. */
    int32_t last_epoch; /* Of the record before `end`. */
    bool corrupt;       /* A corrupt batch has ended the load. */

    /* Its lines in the checkpoint files. */
    int64_t recovery_point, watermark;
    int64_t checkpoint_start, cleaner; /* -1: none. */

    bool clean;   /* Its directory had the clean shutdown file, and the log needed no recovery. */
    bool unclean; /* The log needed recovery. */
    bool after_other_server; /* Apache Kafka has run on its directory since Dohle. */
    bool accepted;           /* An operator has accepted what it lacks. */
    bool head_is_known;      /* This process has changed the log, so its files say nothing new. */

    /* Its other files. */
    bool has_loss_marker;            /* One that applies; see format/loss_marker.h. */
    bool epochs_invalid;             /* leader-epoch-checkpoint is missing or invalid. */
    int64_t epochs_start;            /* Of that file's first entry; -1: none. */
    struct missing_segments missing; /* From that file; both 0: there is none. */
    int64_t deleted_max;             /* The highest base offset of a .deleted file, or -1. */
    bool lacks_snapshot;             /* See log_lost_snapshot(). */
    bool lacks_segments; /* Indexes have no segment, and no hole in the log stands for it. */
};

#define LOG_VERDICT_LOSSES 4U

/* The losses at the places that are no ranges. */
struct log_verdict {
    struct log_loss losses[LOG_VERDICT_LOSSES];
    uint32_t count;
    bool missing_is_current; /* `missing` describes the head of the log exactly. */
};

struct log_verdict log_losses_of(const struct log_evidence *evidence);
