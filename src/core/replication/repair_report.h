/* repair_report.h - the tagged fields by which `dohle repair` asks a broker and tells it what to
 * do.
 *
 * The response to a RepairListRequest lists only the replicas that are not intact, have damaged or
 * healed ranges or an unaccepted loss, are being scrubbed or have no leader, all under the first
 * log directory. For set-aside records, the topic is the name of the entry in its log directory,
 * and the partition is -1.
 *
 * Apache Kafka ignores the fields, and leaves out that of the response. Pure. */
#pragma once

#include "core/replication/repair_plan.h"
#include "gen/tags/repair.h"
#include "gen/tags/set_aside_entry.h"

/* The values are sent over the network. */
enum repair_action {
    REPAIR_ACTION_ACCEPT_LOSS, /* The replica may lead with what it has, and goes on without its
                                  damaged ranges. */
    REPAIR_ACTION_PUT_BACK,    /* Its set-aside directory gets its name back. */
    REPAIR_ACTION_REFETCH,     /* It is replaced by a copy of another replica. */
    REPAIR_ACTION_DELETE,      /* The topic names set-aside records in that log directory. */
    REPAIR_ACTION_SCRUB,       /* Its segments are checked now. */
    REPAIR_ACTION_ACKNOWLEDGE, /* It stops reporting the losses that it has gone on without. */
    REPAIR_ACTIONS,
};

/* Bit i of `eligible` is about the replica at position i of the assignment. `copy->broker` and
 * `copy->eligible` are not sent. The writer returns the null view without memory, and the reader
 * false if the field is missing or invalid. */
struct view repair_copy_write(struct arena *arena,
                              const struct replica_copy *copy,
                              uint64_t eligible);
bool repair_copy_read(struct view tags, struct replica_copy *copy, uint64_t *eligible);
