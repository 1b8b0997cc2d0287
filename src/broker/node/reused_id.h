/* reused_id.h - keeps an empty directory with a former directory id from leading partitions.
 *
 * A wiped disk normally gets a new id, so the controller does not elect its replicas
 * (replica/directory.h). `dohle format --initial-controllers` can give it the old id back. The
 * controller would then elect it as the last known leader, and the intact replicas would truncate
 * to its empty logs.
 *
 * Such a format leaves a marker file in the metadata log. While the marker exists, the broker does
 * not register until each replicated partition of that directory has another leader. The node
 * still votes. All functions block, and run on the first shard before it serves. */
#pragma once

#include "broker/broker.h"

/* Creates the marker in the metadata log's directory, which the caller syncs. 0 or -errno. */
MUST_USE int reused_id_mark(struct node *node);

/* Call it with current metadata, before the broker registers.
 *
 *   0               the broker may register; there is no marker any more.
 *   REUSED_ID_WAIT  it may not yet. The reason is logged if `report` is set.
 *   < 0             -errno, which is logged. */
#define REUSED_ID_WAIT 1
MUST_USE int reused_id_check(struct node *node, bool report);
