/* planner.c - the placement rules that all measures share. See planner_inside.h. */
#include "core/balance/planner_inside.h"

void planner_account(struct planner *planner, const struct planner_partition *partition, int sign)
{
    const struct balance_partition *in = partition->in;
    for (int32_t slot = 0; slot < partition->count; slot++) {
        int32_t index = partition->slots[slot];
        if (index == PLANNER_VACANT) continue;
        struct planner_broker *broker = &planner->brokers[index];
        broker->totals.replicas += sign;
        broker->totals.bytes += sign * in->bytes;
        if (!balance_contains(partition->before, in->current_count, index))
            broker->room_bytes -= sign * in->bytes;
        if (slot > 0) continue;
        broker->totals.leaders += sign;
        broker->totals.load += sign * in->load;
    }
}

int32_t planner_in_rack(const struct planner *planner,
                        const struct planner_partition *partition,
                        int32_t slot,
                        int32_t broker)
{
    int32_t count = 0;
    for (int32_t i = 0; i < partition->count; i++)
        count += i != slot && partition->slots[i] != PLANNER_VACANT &&
                 planner->brokers[partition->slots[i]].rack == planner->brokers[broker].rack;
    return count;
}

enum planner_health planner_health(const struct planner *planner,
                                   const struct planner_partition *partition,
                                   int32_t broker)
{
    const struct balance_partition *in = partition->in;
    if (in->target_count >= in->current_count || broker == PLANNER_VACANT) return PLANNER_IN_SYNC;
    const struct balance_broker *host = &planner->plan->brokers[broker];
    if (host->state == BALANCE_DOWN) return PLANNER_DOWN;
    if (balance_contains(in->lagging, in->lagging_count, host->id)) return PLANNER_LAGGING;
    return host->unreachable ? PLANNER_UNREACHABLE : PLANNER_IN_SYNC;
}

bool planner_accepts(const struct planner *planner,
                     const struct planner_partition *partition,
                     int32_t broker)
{
    return planner->brokers[broker].state == BALANCE_OPEN &&
           planner_health(planner, partition, broker) == PLANNER_IN_SYNC &&
           !balance_contains(partition->slots, partition->count, broker) &&
           (partition->in->bytes <= planner->brokers[broker].room_bytes ||
            balance_contains(partition->before, partition->in->current_count, broker));
}

bool planner_may_change(const struct planner *planner,
                        const struct planner_partition *partition,
                        int32_t slot)
{
    for (int32_t i = 0; i < partition->count; i++)
        if (i != slot && planner->brokers[partition->slots[i]].state == BALANCE_CORDONED)
            return false;
    return !partition->fixed;
}

static bool is_emptier(const struct planner *planner, int32_t one, int32_t other)
{
    const struct planner_broker *a = &planner->brokers[one], *b = &planner->brokers[other];
    if (planner->plan->measure == BALANCE_COUNT) {
        if (a->topic_replicas != b->topic_replicas) return a->topic_replicas < b->topic_replicas;
    } else {
        double difference = (double)a->totals.bytes / a->scale - (double)b->totals.bytes / b->scale;
        if (difference != 0) return difference < 0;
    }
    return a->totals.replicas < b->totals.replicas;
}

int32_t planner_best_broker(const struct planner *planner,
                            const struct planner_partition *partition,
                            int32_t slot)
{
    int32_t best = partition->slots[slot];
    int32_t best_in_rack =
        best == PLANNER_VACANT ? INT32_MAX : planner_in_rack(planner, partition, slot, best);
    for (int32_t i = 0; i < planner->broker_count; i++) {
        if (best_in_rack == 0 && !is_emptier(planner, i, best)) continue;
        if (!planner_accepts(planner, partition, i)) continue;
        int32_t in_rack = planner_in_rack(planner, partition, slot, i);
        if (in_rack < best_in_rack || (in_rack == best_in_rack && is_emptier(planner, i, best))) {
            best = i;
            best_in_rack = in_rack;
        }
    }
    return best;
}
