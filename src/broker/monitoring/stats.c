/* stats.c - see stats.h. */
#include "broker/monitoring/stats.h"

#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/node.h"
#include "broker/quota/quotas.h"
#include "broker/telemetry/client_metrics.h"

struct shard *stats_shard(const struct process *process)
{
    return process->shards[0];
}

void stats_fill(struct shard *shard, struct stats *out)
{
    const struct node *node = node_of(shard);
    const char *missing = node_not_ready(node->process);
    if (missing == NULL && node->process->state < PROCESS_SERVING) missing = "the node is starting";
    *out = (struct stats){.node_id = node->options.node_id};
    if (missing != NULL) (void)snprintf(out->missing, sizeof(out->missing), "%s", missing);
    (void)snprintf(out->cluster_id, sizeof(out->cluster_id), "%s", node->process->cluster_id);
}

void stats_client_metrics(struct shard *shard, struct out *out)
{
    client_metrics_print(shard, out, shard->index == 0);
}

void stats_client_quotas(struct shard *shard, struct out *out)
{
    quotas_print(shard, out, shard->index == 0);
}
