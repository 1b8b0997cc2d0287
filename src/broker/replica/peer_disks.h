/* peer_disks.h - the conditions of other brokers' log directories (core/disk/disk_report.h).
 *
 * A broker is asked only while someone looks up its directories, at most twice a second.
 * Thread: the shard's. */
#pragma once

#include "base/list.h"
#include "core/disk/step_aside.h"

struct node;

struct peer_disks {
    struct list brokers;
};

void peer_disks_init(struct peer_disks *peers);

/* No call may be in flight. */
void peer_disks_free(struct node *node, struct peer_disks *peers);

/* No response that has arrived so far is fresh any more. */
void peer_disks_forget(struct peer_disks *peers);

/* What is known of `directory`, or of the broker's worst log directory if it has none of that id.
 */
struct step_aside_peer peer_disks_get(struct node *node,
                                      struct peer_disks *peers,
                                      int32_t broker,
                                      struct uuid directory);
