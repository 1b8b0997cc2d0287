/* rebalance_plan.c - see rebalance_plan.h. Every change lowers a sum of squares (per rack, then per
 * topic, then in total) without raising an earlier one, so the search ends. */
#include "cli/admin/rebalance_plan.h"

#include <stdlib.h>

bool rebalance_contains(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id) return true;
    return false;
}

int32_t rebalance_topic_size(const struct rebalance_partition *first,
                             const struct rebalance_partition *end)
{
    int32_t size = 1;
    while (first + size < end && view_equal(first[size].topic, first->topic))
        size++;
    return size;
}

static int by_id(const void *left, const void *right)
{
    const struct rebalance_broker *a = left;
    const struct rebalance_broker *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

static struct rebalance_broker *find(const struct rebalance_plan *plan, int32_t id)
{
    struct rebalance_broker key = {.id = id};
    return bsearch(&key, plan->brokers, (size_t)plan->broker_count, sizeof(key), by_id);
}

/* Adds `change` to the counts of the brokers in `ids`. */
static void account(struct rebalance_plan *plan,
                    const int32_t *ids,
                    int32_t count,
                    struct rebalance_count change)
{
    for (int32_t i = 0; i < count; i++) {
        struct rebalance_broker *broker = find(plan, ids[i]);
        if (broker == NULL) continue;
        broker->replicas.topic += change.topic;
        broker->replicas.total += change.total;
        if (i > 0) continue;
        broker->leaders.topic += change.topic;
        broker->leaders.total += change.total;
    }
}

static bool fewer(struct rebalance_count a, struct rebalance_count b)
{
    return a.topic != b.topic ? a.topic < b.topic : a.total < b.total;
}

/* The replicas, other than that in `slot`, that are in the rack of `broker`. */
static int32_t in_rack(const struct rebalance_plan *plan,
                       const struct rebalance_partition *partition,
                       int32_t slot,
                       const struct rebalance_broker *broker)
{
    int32_t count = 0;
    for (int32_t i = 0; i < partition->target_count && !broker->rack.null; i++) {
        const struct rebalance_broker *other = find(plan, partition->target[i]);
        count += i != slot && other != NULL && !other->rack.null &&
                 view_equal(other->rack, broker->rack);
    }
    return count;
}

/* The best broker for a slot. The present one wins a tie. */
static int32_t best_replica(const struct rebalance_plan *plan,
                            const struct rebalance_partition *partition,
                            int32_t slot)
{
    const struct rebalance_broker *best = find(plan, partition->target[slot]);
    int32_t best_in_rack = best == NULL ? 0 : in_rack(plan, partition, slot, best);
    for (int32_t i = 0; i < plan->broker_count; i++) {
        const struct rebalance_broker *broker = &plan->brokers[i];
        if (rebalance_contains(partition->target, partition->target_count, broker->id)) continue;
        int32_t count = in_rack(plan, partition, slot, broker);
        if (best == NULL || count < best_in_rack ||
            (count == best_in_rack && fewer(broker->replicas, best->replicas))) {
            best = broker;
            best_in_rack = count;
        }
    }
    assert(best != NULL);
    return best->id;
}

/* A step changes one slot of a partition whose own replicas are not counted. True if it did. */
typedef bool plan_step(const struct rebalance_plan *plan,
                       struct rebalance_partition *partition,
                       int32_t slot);

static bool move_replica(const struct rebalance_plan *plan,
                         struct rebalance_partition *partition,
                         int32_t slot)
{
    int32_t before = partition->target[slot];
    partition->target[slot] = best_replica(plan, partition, slot);
    return partition->target[slot] != before;
}

static bool fill_vacancy(const struct rebalance_plan *plan,
                         struct rebalance_partition *partition,
                         int32_t slot)
{
    return find(plan, partition->target[slot]) == NULL && move_replica(plan, partition, slot);
}

static bool move_leader(const struct rebalance_plan *plan,
                        struct rebalance_partition *partition,
                        int32_t slot)
{
    const struct rebalance_broker *leader = find(plan, partition->target[0]);
    const struct rebalance_broker *other = find(plan, partition->target[slot]);
    assert(leader != NULL && other != NULL);
    if (!fewer(other->leaders, leader->leaders)) return false;
    partition->target[0] = other->id;
    partition->target[slot] = leader->id;
    return true;
}

static bool improve_topic(struct rebalance_plan *plan,
                          struct rebalance_partition *first,
                          int32_t size,
                          plan_step *step)
{
    bool changed = false;
    for (int32_t i = 0; i < plan->broker_count; i++)
        plan->brokers[i].replicas.topic = plan->brokers[i].leaders.topic = 0;
    for (struct rebalance_partition *p = first; p < first + size; p++)
        account(plan, p->target, p->target_count, (struct rebalance_count){1, 0});
    for (struct rebalance_partition *p = first; p < first + size; p++) {
        account(plan, p->target, p->target_count, (struct rebalance_count){-1, -1});
        for (int32_t slot = p->target_count - 1; slot >= 0; slot--)
            changed |= step(plan, p, slot);
        account(plan, p->target, p->target_count, (struct rebalance_count){1, 1});
    }
    return changed;
}

static void improve(struct rebalance_plan *plan, plan_step *step)
{
    const struct rebalance_partition *end = plan->partitions + plan->partition_count;
    for (bool changed = true; changed;) {
        changed = false;
        for (struct rebalance_partition *p = plan->partitions; p < end;) {
            int32_t size = rebalance_topic_size(p, end);
            changed |= improve_topic(plan, p, size, step);
            p += size;
        }
    }
}

static bool changes(const struct rebalance_partition *p)
{
    return p->target_count > p->current_count ||
           memcmp(p->target, p->current, (size_t)p->target_count * sizeof(int32_t)) != 0;
}

void rebalance_plan_compute(struct rebalance_plan *plan)
{
    qsort(plan->brokers, (size_t)plan->broker_count, sizeof(*plan->brokers), by_id);
    for (int32_t i = 0; i < plan->partition_count; i++) {
        struct rebalance_partition *p = &plan->partitions[i];
        assert(p->target_count == 0 ||
               (p->current_count <= p->target_count && p->target_count <= plan->broker_count));
        for (int32_t slot = 0; slot < p->target_count; slot++)
            p->target[slot] = slot < p->current_count ? p->current[slot] : -1;
        account(plan, p->current, p->current_count, (struct rebalance_count){0, 1});
    }
    improve(plan, fill_vacancy);
    improve(plan, move_replica);
    improve(plan, move_leader);
    int32_t kept = 0;
    for (int32_t i = 0; i < plan->partition_count; i++)
        if (plan->partitions[i].target_count > 0 && changes(&plan->partitions[i]))
            plan->partitions[kept++] = plan->partitions[i];
    plan->partition_count = kept;
}
