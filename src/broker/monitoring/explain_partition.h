/* explain_partition.h - why a partition has no leader, or a replica is out of sync. */
#pragma once

#include "net/shard.h"
#include "text/out.h"

/* `rest` is "TOPIC/N". On the shard's thread. Returns the HTTP status: 200; 400; 404 if there is no
 * such partition; 421 if another shard owns it. */
int explain_partition_json(struct shard *shard, struct view rest, struct out *out);
int explain_partition_text(struct shard *shard, struct view rest, struct out *out);
