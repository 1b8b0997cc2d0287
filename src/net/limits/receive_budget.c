/* receive_budget.c - see receive_budget.h. */
#include "net/limits/receive_budget.h"

void receive_budget_init(struct shard *shard,
                         const struct shard_settings *settings,
                         void (*available)(struct shard *shard))
{
    *shard->budget = (struct receive_budget){.limit_bytes = settings->receive_budget_bytes,
                                             .frame_max_bytes = settings->request_max_bytes,
                                             .available = available};
}

void receive_budget_release(struct shard *shard, uint64_t bytes)
{
    struct receive_budget *budget = shard->budget;
    assert(budget->used_bytes >= bytes);
    bool was_exhausted = receive_budget_exhausted(shard);
    budget->used_bytes -= bytes;
    bool cluster_due = budget->cluster_waits && budget->favoured_cluster == NULL;
    if (cluster_due) budget->cluster_waits = false;
    if (was_exhausted &&
        (!receive_budget_exhausted(shard) || cluster_due || budget->favoured == NULL))
        budget->available(shard);
}

uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader)
{
    struct receive_budget *budget = shard->budget;
    uint64_t limit = budget->limit_bytes;
    if (!reader->has_input && limit > 0) limit += limit / 4 + budget->frame_max_bytes;
    if (limit == 0 || budget->used_bytes < limit) return UINT32_MAX;
    if (budget->favoured == NULL && reader->has_input) budget->favoured = reader->id;
    if (budget->favoured == reader->id) return UINT32_MAX;
    if (!reader->cluster_traffic) return 0;
    if (!reader->has_input) return RECEIVE_BUDGET_PEEK_BYTES;
    if (budget->favoured_cluster == NULL) budget->favoured_cluster = reader->id;
    if (budget->favoured_cluster == reader->id) return UINT32_MAX;
    budget->cluster_waits = true;
    return 0;
}

void receive_budget_reader_done(struct shard *shard, const void *id)
{
    struct receive_budget *budget = shard->budget;
    if (budget->favoured == id) budget->favoured = NULL;
    if (budget->favoured_cluster == id) budget->favoured_cluster = NULL;
}
