/* repair_plan.h - from what each replica of a partition has, to who may lead, what would be lost,
 * and the way out.
 *
 * A broker classifies its own replica (directory_choice.h) and reports it (repair_report.h). Only
 * an intact replica can be elected. src/broker/replica/README.md has the table. Pure. */
#pragma once

#include "core/metadata/image.h"

/* The values are sent over the network. */
enum copy_condition {
    COPY_INTACT,    /* It has every record that the metadata credits it with. */
    COPY_PARTIAL,   /* It opens, but its disk was replaced, or it is being fetched again. */
    COPY_DAMAGED,   /* Segments are missing, short or corrupt. */
    COPY_MISSING,   /* Its partition directory or its log directory is gone. */
    COPY_SET_ASIDE, /* Its directory was set aside while the metadata did not assign it. */
    COPY_OPENING,   /* Its log is being recovered. */
    COPY_FAILED,    /* An I/O error has taken it or its log directory offline. */
    COPY_DOWN,      /* Its broker does not respond. */
    COPY_CONDITIONS,
};

/* Ranges of offsets exclude their end. They are empty unless the copy can be read. */
struct replica_copy {
    int32_t broker;
    enum copy_condition condition;
    bool eligible;                  /* In the ISR or ELR, or the last leader. */
    int32_t last_epoch;             /* Of its last record; -1: unknown. */
    int64_t start, end;             /* The records that it has, */
    int64_t hole_start, hole_end;   /* except for some or all of these. */
    int64_t known_start, known_end; /* The records that it is known to have had. */
    int64_t local_start; /* If above `start`, it relies on remote storage for those in between. */
    uint64_t scrub_left_bytes; /* At least 1 while it checks or heals segments. */
    uint32_t healed_ranges;    /* Since an operator last started a scrub of it. */
    bool has_unaccepted_loss;  /* See log/log_unaccepted.h. */
    bool is_unidentified;      /* Its records may belong to a deleted topic of the same name. */
};

/* The exit that keeps the most records. */
enum repair_exit {
    REPAIR_NONE,        /* A leader serves, and no copy needs anything. */
    REPAIR_AUTOMATIC,   /* A leader serves, and the doubtful copies are fetched from it. */
    REPAIR_WAIT,        /* `subject` is opening its log, which may be the best one. */
    REPAIR_PUT_BACK,    /* The directory of `subject` must get its name back. */
    REPAIR_RESTORE,     /* The broker of `subject` must be started, or its disk repaired. */
    REPAIR_ACCEPT_LOSS, /* Nothing else is left: `best` leads with what it has. */
};

struct repair_plan {
    enum repair_exit exit;
    const struct replica_copy *subject; /* Or NULL. */
    /* The copy that would lead if the loss were accepted now. NULL: there is none, or no need. */
    const struct replica_copy *best;
    /* An intact and eligible copy whose log ends in another leader epoch than `best`; or NULL. It
     * has every committed record unless its disk was restored, which only an operator knows. */
    const struct replica_copy *rival;
    int64_t known_start, known_end; /* The offsets that any copy is known to have had. */
};

/* The value of `eligible` for this broker's copy. */
bool repair_plan_is_eligible(const struct image_partition *state, int32_t broker);

/* Whether it could lead with what it has, once an operator accepts the loss. */
bool repair_plan_can_lead(const struct replica_copy *copy);

/* `leader` is the broker that the metadata names, or IMAGE_NO_LEADER. The result points into
 * `copies`, of which there is at least one. */
struct repair_plan repair_plan_of(int32_t leader,
                                  const struct replica_copy *copies,
                                  uint32_t count);
