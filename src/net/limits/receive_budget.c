/* receive_budget.c - see receive_budget.h. */
#include "net/limits/receive_budget.h"

#define RESERVE_SHARES 16U /* One frame takes at most one share of what is left. */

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
    budget->buffers = open_account(shard, &first->node.buffers, budget->bytes.limit);
    budget->overhead = open_account(shard, &first->node.overhead, budget->bytes.limit);
    budget->favour.account = open_account(shard, &first->node.favour, 1);
    budget->cluster_favour.account = open_account(shard, &first->node.cluster_favour, 1);
    budget_batch(&budget->bytes, shard->count);
    budget_batch(&budget->buffers, shard->count);
    budget_batch(&budget->overhead, shard->count);
}

void receive_budget_release(struct shard *shard, uint64_t bytes)
{
    struct receive_budget *budget = shard->budget;
    bool was_exhausted = receive_budget_exhausted(shard);
    budget_release(&budget->bytes, bytes);
    if (!was_exhausted) return;
    bool cluster_due = budget->cluster_favour.wanted && budget->cluster_favour.reader == NULL;
    bool reserve_due = budget_total(&budget->bytes) < budget->retry_below_bytes;
    if (receive_budget_exhausted(shard) && !cluster_due && !reserve_due &&
        budget->favour.reader != NULL)
        return;
    budget->retry_below_bytes = 0;
    if (!budget->watching) budget->cluster_favour.wanted = false; /* Else it keeps its place. */
    budget->available(shard);
}

static bool take_favour(struct receive_budget_favour *favour, const void *id)
{
    if (favour->reader == NULL && budget_take(&favour->account, 1)) favour->reader = id;
    favour->wanted |= favour->reader != id;
    return favour->reader == id;
}

/* The limit plus the reserve. */
static uint64_t reserve_end(const struct receive_budget *budget)
{
    return budget->bytes.limit + budget->bytes.limit / 4 + budget->frame_max_bytes;
}

/* The total below which the reader's frame counts as small. */
static uint64_t small_below(const struct receive_budget *budget,
                            const struct receive_budget_reader *reader)
{
    uint64_t end = reserve_end(budget);
    return end - MIN(end, (uint64_t)reader->frame_bytes * RESERVE_SHARES);
}

/* The allowance that needs no favour. */
static uint32_t plain_allowance(const struct receive_budget *budget,
                                const struct receive_budget_reader *reader)
{
    uint64_t total = budget_total(&budget->bytes);
    if (total < budget->bytes.limit) return UINT32_MAX;
    if (total >= small_below(budget, reader)) return 0;
    return reader->frame_bytes > 0 ? UINT32_MAX : RECEIVE_BUDGET_PEEK_BYTES;
}

/* Once the requests in flight alone have used up the reserve, they have to end first. Otherwise
 * every frame that was begun would be finished, however many there are. */
static bool may_take_favour(const struct receive_budget *budget)
{
    return budget_total(&budget->bytes) < reserve_end(budget) + budget_total(&budget->buffers);
}

uint32_t receive_budget_allowance(struct shard *shard, const struct receive_budget_reader *reader)
{
    struct receive_budget *budget = shard->budget;
    if (budget->bytes.limit == 0 || budget->favour.reader == reader->id) return UINT32_MAX;
    uint32_t allowed = plain_allowance(budget, reader);
    if (allowed == 0 && shard->count > 1 && !budget->watching) {
        budget->watching = true;
        budget_watch(&budget->bytes);
        allowed = plain_allowance(budget, reader);
    }
    if (allowed > 0) return allowed;
    if (!reader->has_input) {
        if (reader->cluster_traffic || !reader->has_requests) return RECEIVE_BUDGET_PEEK_BYTES;
    } else if ((may_take_favour(budget) && take_favour(&budget->favour, reader->id)) ||
               (reader->cluster_traffic && take_favour(&budget->cluster_favour, reader->id))) {
        return UINT32_MAX;
    }
    budget->retry_below_bytes = MAX(budget->retry_below_bytes, small_below(budget, reader));
    return 0;
}

uint32_t receive_budget_growth(const struct shard *shard, const void *id)
{
    const struct receive_budget *budget = shard->budget;
    if (budget->bytes.limit == 0 || budget->favour.reader == id ||
        budget->cluster_favour.reader == id)
        return UINT32_MAX;
    uint64_t end = reserve_end(budget);
    uint64_t left = end - MIN(end, budget_total(&budget->bytes));
    return (uint32_t)MIN(left / RESERVE_SHARES, UINT32_MAX);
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

static bool retry_is_due(const struct receive_budget *budget)
{
    return budget->watching &&
           (!budget_is_watched(&budget->bytes) || favour_is_due(&budget->favour) ||
            favour_is_due(&budget->cluster_favour));
}

bool receive_budget_is_due(const struct shard *shard)
{
    return shard->budget->retrying || retry_is_due(shard->budget);
}

/* Readers ask when their sockets are reported, in the iteration after a retry. Until then the shard
 * keeps its place in the queues, or else the shards could overtake each other without end. */
void receive_budget_retry(struct shard *shard)
{
    struct receive_budget *budget = shard->budget;
    if (budget->retrying && !budget->favour.wanted) budget_cancel(&budget->favour.account);
    if (budget->retrying && !budget->cluster_favour.wanted)
        budget_cancel(&budget->cluster_favour.account);
    budget->retrying = retry_is_due(budget);
    if (!budget->retrying) return;
    budget->watching = budget->favour.wanted = budget->cluster_favour.wanted = false;
    budget->available(shard);
}
