/* balance_levels.c - what each broker would carry in a perfect balance.
 *
 * That is its share of the total, with two exceptions. The rack rule bounds what a rack holds, so a
 * small rack can have a higher level than a large one. And no level is below the largest partition,
 * since some broker has to carry that. */
#include "core/balance/planner_inside.h"

#define BISECTIONS 60

struct demand {
    double total, largest;
    double rack_min, rack_max; /* Of what one rack holds. */
};

/* The capacity of a rack's open brokers. */
static double rack_scale(const struct planner *planner, int32_t rack)
{
    double scale = 0;
    for (int32_t i = rack; i < planner->broker_count; i++)
        if (planner->brokers[i].rack == rack && planner->brokers[i].state == BALANCE_OPEN)
            scale += planner->brokers[i].scale;
    return scale;
}

static struct demand demand_of_bytes(const struct planner *planner, int32_t racks)
{
    struct demand demand = {0};
    for (int32_t i = 0; i < planner->partition_count; i++) {
        const struct planner_partition *partition = &planner->partitions[i];
        double bytes = (double)partition->in->bytes;
        int32_t replicas = 0;
        for (int32_t slot = 0; slot < partition->count; slot++)
            replicas += planner->brokers[partition->slots[slot]].state == BALANCE_OPEN;
        int32_t fewest = replicas / racks, most = (replicas + racks - 1) / racks;
        demand.total += bytes * replicas;
        demand.rack_min += bytes * fewest;
        demand.rack_max += bytes * most;
        if (!partition->fixed) demand.largest = MAX(demand.largest, bytes);
    }
    return demand;
}

static double rack_share(const struct demand *demand, double share)
{
    return MIN(MAX(share, demand->rack_min), demand->rack_max);
}

/* The fill ratio at which the racks together hold the total. `kept` has each rack's capacity. */
static double find_fill(const struct planner *planner, const struct demand *demand, double smallest)
{
    double low = 0, high = demand->total / smallest;
    for (int round = 0; round < BISECTIONS; round++) {
        double fill = (low + high) / 2, held = 0;
        for (int32_t rack = 0; rack < planner->broker_count; rack++)
            if (planner->brokers[rack].kept > 0)
                held += rack_share(demand, fill * planner->brokers[rack].kept);
        *(held < demand->total ? &low : &high) = fill;
    }
    return high;
}

static void set_size_levels(struct planner *planner)
{
    struct planner_broker *brokers = planner->brokers;
    int32_t racks = 0;
    double all = 0, smallest = 0, largest = 0;
    for (int32_t rack = 0; rack < planner->broker_count; rack++) {
        double scale = brokers[rack].kept = rack_scale(planner, rack);
        if (scale > 0 && (racks++ == 0 || scale < smallest)) smallest = scale;
        if (brokers[rack].state == BALANCE_OPEN) largest = MAX(largest, brokers[rack].scale);
        all += scale;
    }
    if (racks == 0) return;
    struct demand demand = demand_of_bytes(planner, racks);
    double fill = find_fill(planner, &demand, smallest);
    for (int32_t i = 0; i < planner->broker_count; i++) {
        double scale = brokers[brokers[i].rack].kept;
        double own = scale > 0 ? rack_share(&demand, fill * scale) / scale : demand.total / all;
        if (brokers[i].state == BALANCE_OPEN || brokers[i].state == BALANCE_CORDONED)
            brokers[i].level = MAX(own, demand.largest / largest) * brokers[i].scale;
    }
}

/* The mean load of the open brokers whose followers alone serve at most `bound`, if they had all
 * the leaders. */
static double mean_load(const struct planner *planner, double bound)
{
    int64_t total = 0;
    int32_t count = 0;
    for (int32_t i = 0; i < planner->broker_count; i++) {
        if (planner->brokers[i].state != BALANCE_OPEN) continue;
        int64_t fixed = planner->plan->brokers[i].follower_load;
        bool shares = (double)fixed <= bound;
        total += planner->brokers[i].totals.load - (shares ? 0 : fixed);
        count += shares;
    }
    return count > 0 ? (double)total / count : -1;
}

static void set_load_levels(struct planner *planner)
{
    double level = mean_load(planner, __builtin_inf());
    if (level < 0) return;
    for (int32_t round = 0; round < planner->broker_count; round++)
        level = mean_load(planner, level);
    for (int32_t i = 0; i < planner->partition_count; i++)
        if (!planner->partitions[i].fixed)
            level = MAX(level, (double)planner->partitions[i].in->load);
    for (int32_t i = 0; i < planner->broker_count; i++)
        if (planner->brokers[i].state == BALANCE_OPEN ||
            planner->brokers[i].state == BALANCE_CORDONED)
            planner->brokers[i].level = MAX(level, (double)planner->plan->brokers[i].follower_load);
}

void balance_levels_set(struct planner *planner)
{
    for (int32_t i = 0; i < planner->broker_count; i++)
        planner->brokers[i].level = 0;
    (planner->plan->measure == BALANCE_SIZE ? set_size_levels : set_load_levels)(planner);
}
