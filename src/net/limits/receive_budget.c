/* receive_budget.c - see receive_budget.h. */
#include "net/limits/receive_budget.h"

static struct budget_account open_account(struct shard *shard,
                                          struct budget *budget,
                                          uint64_t limit)
{
    return budget_open(budget, shard->io, shard->index, limit);
}

void receive_budget_init(struct shard *shard,
                         const struct shard_settings *settings,
                         void (*available)(struct shard *shard))
{
    struct receive_budget *budget = shard->budget;
    struct receive_budget *first = shard->index == 0 ? budget : shard->peers[0]->budget;
    budget->frame_max_bytes = settings->request_max_bytes;
    budget->available = available;
    budget->bytes = open_account(shard, &first->node.bytes, settings->receive_budget_bytes);
    budget->overhead = open_account(shard, &first->node.overhead, budget->bytes.limit);
    budget->favour.account = open_account(shard, &first->node.favour, 1);
    budget->cluster_favour.account = open_account(shard, &first->node.cluster_favour, 1);
    budget_batch(&budget->bytes, shard->count);
    budget_batch(&budget->overhead, shard->count);
}

void receive_budget_release(struct shard *shard, uint64_t bytes)
{
    struct receive_budget *budget = shard->budget;
    bool was_exhausted = receive_budget_exhausted(shard);
    budget_release(&budget->bytes, bytes);
    if (!was_exhausted) return;
    bool cluster_due = budget->cluster_favour.wanted && budget->cluster_favour.reader == NULL;
    if (receive_budget_exhausted(shard) && !cluster_due && budget->favour.reader != NULL) return;
    if (!budget->watching) budget->cluster_favour.wanted = false; /* Else it keeps its place. */
    budget->available(shard);
}

static bool take_favour(struct receive_budget_favour *favour, const void *id)
{
    if (favour->reader == NULL && budget_take(&favour->account, 1)) favour->reader = id;
    favour->wanted |= favour->reader != id;
    return favour->reader == id;
}

uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader)
{
    struct receive_budget *budget = shard->budget;
    uint64_t limit = budget->bytes.limit;
    if (limit == 0) return UINT32_MAX;
    if (!reader->has_input) limit += limit / 4 + budget->frame_max_bytes;
    if (budget_total(&budget->bytes) < limit || budget->favour.reader == reader->id)
        return UINT32_MAX;
    if (shard->count > 1 && !budget->watching) {
        budget->watching = true;
        budget_watch(&budget->bytes);
        if (budget_total(&budget->bytes) < limit) return UINT32_MAX;
    }
    if (!reader->has_input) return reader->cluster_traffic ? RECEIVE_BUDGET_PEEK_BYTES : 0;
    if (take_favour(&budget->favour, reader->id)) return UINT32_MAX;
    return reader->cluster_traffic && take_favour(&budget->cluster_favour, reader->id) ? UINT32_MAX
                                                                                       : 0;
}

static void return_favour(struct receive_budget_favour *favour, const void *id)
{
    if (favour->reader != id) return;
    favour->reader = NULL;
    budget_release(&favour->account, 1);
}

void receive_budget_reader_done(struct shard *shard, const void *id)
{
    return_favour(&shard->budget->favour, id);
    return_favour(&shard->budget->cluster_favour, id);
}

/* ---- waiting for other shards ---------------------------------------------------------------- */

static bool favour_is_due(const struct receive_budget_favour *favour)
{
    return favour->wanted && favour->reader == NULL && !budget_is_watched(&favour->account);
}

bool receive_budget_is_due(const struct shard *shard)
{
    const struct receive_budget *budget = shard->budget;
    return !budget_is_watched(&budget->bytes) || favour_is_due(&budget->favour) ||
           favour_is_due(&budget->cluster_favour);
}

void receive_budget_retry(struct shard *shard)
{
    struct receive_budget *budget = shard->budget;
    if (!receive_budget_is_due(shard)) return;
    budget->watching = budget->favour.wanted = budget->cluster_favour.wanted = false;
    budget->available(shard);
}

void receive_budget_settle(struct shard *shard)
{
    struct receive_budget *budget = shard->budget;
    if (!budget->favour.wanted) budget_cancel(&budget->favour.account);
    if (!budget->cluster_favour.wanted) budget_cancel(&budget->cluster_favour.account);
}
