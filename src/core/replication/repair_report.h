/* repair_report.h - the tagged fields by which `dohle repair` asks a broker and tells it what to
 * do.
 *
 *   DescribeLogDirs request, tag 10020               int8: 1 to list the set-aside records again
 *   DescribeLogDirs response, tag 10020              int8: 1 while they are being listed
 *   DescribeLogDirs response, partition, tag 10020   a replica: int8 condition, int32 last epoch,
 *                                                    seven int64 as in struct replica_copy,
 *                                                    int64 bit set of the eligible replicas, and
 *                                                    since 0.4 int64 bytes left to scrub and int32
 *                                                    healed ranges, and after 0.4 int8 1 for an
 *                                                    unaccepted loss
 *   DescribeLogDirs response, partition, tag 10021   set-aside records: int64 first offset
 *   AlterReplicaLogDirs request, tag 10020           int8 action
 *   AssignReplicasToDirs, partition, tag 10020       int8 1: only if the ISR can spare the replica
 *   OffsetForLeaderEpoch, partition, tag 10020       request: int8 1 to begin a scrub, else 0;
 *                                                    response: the leader's replica
 *
 * Such a DescribeLogDirs response lists only the replicas that are not intact, have damaged or
 * healed ranges or an unaccepted loss, are being scrubbed or have no leader, all under the first
 * log directory. For set-aside records, the topic is the name of the entry in its log directory,
 * and the partition is -1.
 *
 * Apache Kafka and earlier releases ignore the fields, and leave out that of the response. Pure. */
#pragma once

#include "base/arena.h"
#include "core/replication/repair_plan.h"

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

#define REPAIR_BYTE_TAGS_BYTES 4U

/* The fields of one byte. The writer returns a view of `out`, for a struct's `tags`. The
 * reader returns -1 if the field is missing. */
struct view repair_byte_write(uint8_t value, uint8_t out[REPAIR_BYTE_TAGS_BYTES]);
int repair_byte_read(struct view tags);

/* Bit i of `eligible` is about the replica at position i of the assignment. `copy->broker` and
 * `copy->eligible` are not sent. The writers return the null view without memory, and the readers
 * false if the field is missing or invalid. */
struct view repair_copy_write(struct arena *arena,
                              const struct replica_copy *copy,
                              uint64_t eligible);
bool repair_copy_read(struct view tags, struct replica_copy *copy, uint64_t *eligible);
struct view repair_set_aside_write(struct arena *arena, int64_t offset_first);
bool repair_set_aside_read(struct view tags, int64_t *offset_first);
