/* step_aside.h - whether a replica on a slow, full or hung disk leaves its partition to the others.
 *
 * To step aside, a broker assigns the replica to a directory id that it has not registered. The
 * controller then removes it from the ISR and elects another leader, as for a failed disk, until
 * the real directory is assigned again. Pure. */
#pragma once

#include "core/disk/disk_report.h"

/* The id for directory `real` in a condition other than DISK_HEALTHY. No real directory has it. */
struct uuid step_aside_directory(enum disk_condition condition, struct uuid real);

/* Whether `directory` is such an id for `real`. A wiped disk has a new id, so it does not match. */
bool step_aside_is_from(struct uuid directory, struct uuid real);

/* The reverse; DISK_HEALTHY for any other id. */
enum disk_condition step_aside_condition(struct uuid directory);

/* Whether a replica in the directory `other` would do clearly better than one in `own`. */
bool step_aside_is_better(const struct disk_report *other, const struct disk_report *own);

struct step_aside_facts {
    enum disk_condition condition, symptom; /* Of the replica's directory. */
    bool at_limit;                          /* See struct disk_report: it can still follow. */
    bool aside;                             /* It has stepped aside. */
    bool has_leader;
    bool delays_acks;      /* Its latest syncs were slow, and acknowledgements wait for them. */
    uint32_t min_insync;   /* At most the number of replicas. */
    uint32_t other_count;  /* Members of the ISR on other brokers, */
    uint32_t better_count; /* and those of them that are active and in a better directory. */
};

/* Whether the replica is to be aside from now on.
 *
 * It leaves if a better replica can lead; if its disk can still write, only if the better ones
 * satisfy min.insync.replicas. It returns when its directory is healthy, when the partition has no
 * leader, or when the ISR is too small and the disk can write. */
bool step_aside_decide(const struct step_aside_facts *facts);
