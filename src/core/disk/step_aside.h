/* step_aside.h - whether a replica on a slow, full or hung disk leaves its partition to the others.
 *
 * To step aside, a broker assigns the replica to a directory id that it has not registered. The
 * controller then removes it from the ISR and elects another leader, as for a failed disk, until
 * the real directory is assigned again.
 *
 * A replica is aside only while better replicas in the ISR carry the partition. That is decided
 * anew from the present facts, so the order in which disks go bad does not matter. Staying aside
 * takes less evidence than leaving, so that a disk near a threshold does not go back and forth.
 *
 * Pure. */
#pragma once

#include "core/disk/disk_report.h"

/* The id for directory `real` in a condition other than DISK_HEALTHY. No real directory has it. */
struct uuid step_aside_directory(enum disk_condition condition, struct uuid real);

/* Whether `directory` is such an id for `real`. A wiped disk has a new id, so it does not match. */
bool step_aside_is_from(struct uuid directory, struct uuid real);

/* The reverse; DISK_HEALTHY for any other id. */
enum disk_condition step_aside_condition(struct uuid directory);

enum step_aside_knowledge {
    PEER_DISK_PENDING,     /* The first request was sent a moment ago. */
    PEER_DISK_UNREACHABLE, /* There is no recent response. */
    PEER_DISK_REPORTED,    /* It is a Dohle broker that knows how replicas step aside. */
    PEER_DISK_SILENT,      /* Apache Kafka, or the request was denied. */
};

/* What a broker knows of the directory of another broker's replica. */
struct step_aside_peer {
    enum step_aside_knowledge knowledge;
    /* The response is the latest, and late enough to show a cause that has hit both brokers. */
    bool fresh;
    /* With PEER_DISK_REPORTED: */
    struct disk_report report; /* It has no path. */
    int32_t lowest_latency_ms; /* Of its last few reports, or DISK_LATENCY_UNKNOWN. */
};

struct step_aside_facts {
    struct disk_report own; /* Of the replica's directory. */
    int64_t slow_ms;        /* dohle.disk.slow.ms */
    bool acks_wait;         /* Acknowledgements wait for syncs. */
    bool aside;             /* It is aside now. */
    bool has_leader;
    bool carries_markers; /* On a full disk it still replicates commits or transaction markers. */
    uint32_t min_insync;  /* At least 1, and at most the number of replicas. */
    /* Other members of the ISR that are active, and for which step_aside_is_better() holds. */
    uint32_t better_count;
};

/* Whether the other replica does clearly better than this one. Ignores `better_count`. */
bool step_aside_is_better(const struct step_aside_facts *facts, const struct step_aside_peer *peer);

/* Whether the replica is to be aside now. If its disk cannot write, one better replica is enough;
 * otherwise the better ones must satisfy min.insync.replicas. */
bool step_aside_decide(const struct step_aside_facts *facts);
