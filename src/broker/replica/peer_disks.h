/* peer_disks.h - the conditions of other brokers' log directories (core/disk/disk_report.h).
 *
 * A broker is asked only while someone looks up its directories, at most twice a second.
 * Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "core/disk/disk_report.h"

struct node;

struct peer_disks {
    struct list brokers;
};

enum peer_disk_state {
    PEER_DISK_UNKNOWN,  /* There is no recent response, or the last request got none. */
    PEER_DISK_REPORTED, /* It is a Dohle broker that knows how replicas step aside. */
    PEER_DISK_SILENT,   /* Apache Kafka, an older release, or the request was denied. */
};

void peer_disks_init(struct peer_disks *peers);

/* No call may be in flight. */
void peer_disks_free(struct node *node, struct peer_disks *peers);

/* Use no response that has arrived so far. */
void peer_disks_forget(struct peer_disks *peers);

/* With PEER_DISK_REPORTED, `*out` describes `directory`, or the broker's worst log directory if it
 * has none of that id. It has no path. */
enum peer_disk_state peer_disks_get(struct node *node,
                                    struct peer_disks *peers,
                                    int32_t broker,
                                    struct uuid directory,
                                    struct disk_report *out);
