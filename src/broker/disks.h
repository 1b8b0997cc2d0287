/* disks.h - the conditions of this node's directories (core/disk/disk_health.h).
 *
 * Each shard times its own syncs, and a directory has the worst condition that any shard sees. An
 * index is below node_dir_count(), so it may be that of a separate metadata.log.dir.
 *
 * Thread: the shard of the `node` that is given. */
#pragma once

#include "core/disk/disk_report.h"

struct log;
struct node;

/* After the logs are open. False: no memory. */
MUST_USE bool disks_open(struct node *node);

/* After the logs of all shards are closed. Does nothing without disks_open(). */
void disks_close(struct node *node);

/* Call after logs_turn(), and at the returned time (monotonic ms). A change of a condition or
 * symptom is logged and wakes every shard and the metadata log. */
int64_t disks_turn(struct node *node);

/* The path lives as long as the node. An offline directory counts as healthy. O(shards). */
struct disk_report disks_report(const struct node *node, uint32_t index);

/* The worst condition in log.dirs, as of the last disks_turn(). O(1). */
enum disk_condition disks_worst(const struct node *node);

/* dohle.disk.slow.ms. A directory with recent slow syncs reports at least this latency. */
int64_t disks_slow_ms(const struct node *node);

/* How fast one of this shard's logs grows; see growth.h. */
int64_t disks_growth_bytes_per_hour(const struct node *node, const struct log *log);

/* Counts the changes of conditions and symptoms. */
uint32_t disks_changes(const struct node *node);

/* Someone has asked for a report: probe the directories, so that the next one is true of idle ones
 * too. Frequent calls are ignored. */
void disks_refresh(struct node *node);

/* Call while the node stops, and at the returned time. Logs the directories that delay it. */
int64_t disks_watch_shutdown(struct node *node);
