/* balance_weights.c - evens out the sizes of replicas, or the loads of leaders.
 *
 * A sweep visits the partitions from the heaviest to the lightest. A replica leaves its broker if
 * the heavier ones there leave no place for it, or if all of it is surplus. Where it arrives, it
 * may displace lighter ones, which the sweep has yet to visit.
 *
 * A round tries several sweeps and takes the best, if that is clearly better than the present
 * state. It depends on nothing but that state, so the round that ends one plan also ends the next.
 */
#include "base/sort.h"
#include "core/balance/planner_inside.h"

#define ROUNDS_MAX  32
#define MARGIN      0.01 /* Of a level: the least gain that is worth a move. */
#define LEADER_COST 0.5  /* A change of the leader, relative to a copy. */
#define COPY_COST   0.1  /* Of the weight that moves by copying. */

/* Ratios are of a broker's weight to its level. */
struct sweep {
    double surplus;      /* A replica may leave a broker that stays above this ratio; 0: never. */
    double limit;        /* It must leave if the broker would exceed this one; 0: never. */
    bool cheapest_first; /* Visits by load for each byte to copy instead. */
};

struct stage {
    double low, high; /* Between these ratios, a broker needs no change. */
    bool copies;      /* Otherwise only preferred leaders change. */
    struct sweep sweeps[6];
    size_t sweep_count;
};

/* clang-format off */
static const struct stage size_stage = {0.90, 1.085, true, {
    {1.08, 1.08, false}, {0, 1.08, false}, {1.04, 1.08, false}, {1.0, 1.08, false}, {1.0, 1.03, false}, {1.0, 1.2, false}}, 6};
static const struct stage leader_stage = {0.90, 1.05, false, {
    {1.0, 0, false}, {1.0, 1.04, false}, {0, 1.04, false}, {1.0, 1.12, false}, {1.0, 1.3, false}}, 5};
/* Loads are samples, so it takes a larger difference to copy for them. */
static const struct stage load_stage = {0.75, 1.15, true, {
    {1.0, 0, true}, {1.0, 1.1, false}}, 2};
/* Only for brokers far below their level; no broker counts as too high. */
static const struct stage fill_stage = {0.75, 1000, true, {{1.0, 0, true}}, 1};
/* clang-format on */

struct search {
    struct planner *planner;
    bool leaders; /* The measure is load. */
    const struct stage *stage;
    const struct sweep *sweep;
    int32_t *heaviest_first, *cheapest_first;
    int32_t *start, *best; /* Copies of all slots. */
    double weight_per_byte, mean_load;
    double copied; /* By the current sweep, in the unit of the measure. */
};

static double weight_of(const struct search *search, const struct planner_partition *partition)
{
    return (double)(search->leaders ? partition->in->load : partition->in->bytes);
}

static double total_of(const struct search *search, const struct planner_broker *broker)
{
    return (double)(search->leaders ? broker->totals.load : broker->totals.bytes);
}

/* ---- one sweep ------------------------------------------------------------------------------- */

struct choice {
    int32_t broker;
    double ratio;
};

static void consider(struct choice *choice, int32_t broker, double ratio)
{
    if (ratio < choice->ratio) *choice = (struct choice){broker, ratio};
}

struct choices {
    struct choice follower; /* The emptiest that has a replica already. */
    struct choice emptiest; /* Of all. */
    struct choice
        displacing; /* The emptiest that is within the limit without its lighter replicas. */
    struct choice least_bad; /* By the weight that is decided. */
};

/* The partition is taken out of the totals. */
static struct choices list_choices(const struct search *search,
                                   const struct planner_partition *partition,
                                   int32_t slot)
{
    const struct planner *planner = search->planner;
    const struct choice none = {PLANNER_VACANT, __builtin_inf()};
    struct choices choices = {none, none, none, none};
    int32_t from = partition->slots[slot];
    int32_t in_rack = planner_in_rack(planner, partition, slot, from);
    bool may_copy = search->stage->copies && planner_may_change(planner, partition, slot);
    bool may_swap = search->leaders && planner_may_change(planner, partition, PLANNER_VACANT);
    double weight = weight_of(search, partition);
    for (int32_t i = 0; i < planner->broker_count; i++) {
        const struct planner_broker *broker = &planner->brokers[i];
        if (i == from || broker->state != BALANCE_OPEN) continue;
        bool follows = may_swap && balance_contains(partition->slots, partition->count, i);
        if (!follows && !(may_copy && planner_accepts(planner, partition, i) &&
                          planner_in_rack(planner, partition, slot, i) <= in_rack))
            continue;
        double ratio = (total_of(search, broker) + weight) / broker->level;
        double decided = (broker->kept + weight) / broker->level;
        if (follows) consider(&choices.follower, i, ratio);
        consider(&choices.emptiest, i, ratio);
        if (decided <= search->sweep->limit) consider(&choices.displacing, i, ratio);
        consider(&choices.least_bad, i, decided);
    }
    return choices;
}

static int32_t choose(const struct search *search,
                      const struct planner_partition *partition,
                      int32_t slot)
{
    const struct sweep *sweep = search->sweep;
    int32_t from = partition->slots[slot];
    const struct planner_broker *broker = &search->planner->brokers[from];
    if (broker->level == 0) return from;
    double decided = (broker->kept + weight_of(search, partition)) / broker->level;
    double rest = total_of(search, broker) / broker->level;
    bool must = sweep->limit > 0 && decided > sweep->limit;
    if (!must && (sweep->surplus == 0 || rest < sweep->surplus)) return from;
    struct choices choices = list_choices(search, partition, slot);
    /* The gap keeps light replicas from wandering between brokers that are nearly equal. */
    double fits = must ? sweep->limit : rest - 2 * MARGIN;
    /* A leader has few places to go, so it may go to a broker that then passes load on. */
    if (!must && search->stage->copies) fits = MIN(fits, sweep->surplus + 2 * MARGIN);
    if (choices.follower.ratio <= fits) return choices.follower.broker;
    if (choices.emptiest.ratio <= fits) return choices.emptiest.broker;
    if (!must) return from;
    if (choices.displacing.broker != PLANNER_VACANT) return choices.displacing.broker;
    return choices.least_bad.ratio < decided - MARGIN ? choices.least_bad.broker : from;
}

static void decide(struct search *search, struct planner_partition *partition, int32_t slot)
{
    int32_t *slots = partition->slots;
    int32_t from = slots[slot], to = choose(search, partition, slot);
    if (to != from && search->leaders) search->copied += LEADER_COST * search->mean_load;
    if (!balance_contains(slots, partition->count, to))
        search->copied += (double)partition->in->bytes * search->weight_per_byte;
    for (int32_t i = 0; i < partition->count; i++)
        if (slots[i] == to) slots[i] = from;
    slots[slot] = to;
    search->planner->brokers[to].kept += weight_of(search, partition);
}

/* In the order of the brokers. The order of the slots must not matter, as the leaders change later.
 */
static void decide_replicas(struct search *search, struct planner_partition *partition)
{
    const int32_t *start = search->start + (partition->slots - search->planner->slots);
    for (int32_t done = 0, last = -1; done < partition->count; done++) {
        int32_t next = -1;
        for (int32_t slot = 0; slot < partition->count; slot++)
            if (start[slot] > last && (next < 0 || start[slot] < start[next])) next = slot;
        last = start[next];
        decide(search, partition, next);
    }
}

static void run_sweep(struct search *search)
{
    struct planner *planner = search->planner;
    const int32_t *order =
        search->sweep->cheapest_first ? search->cheapest_first : search->heaviest_first;
    search->copied = 0;
    for (int32_t i = 0; i < planner->broker_count; i++)
        planner->brokers[i].kept =
            search->leaders ? (double)planner->plan->brokers[i].follower_load : 0;
    for (int32_t i = 0; i < planner->partition_count; i++) {
        const struct planner_partition *partition = &planner->partitions[i];
        int32_t count = search->leaders ? MIN(partition->count, 1) : partition->count;
        for (int32_t slot = 0; partition->fixed && slot < count; slot++)
            planner->brokers[partition->slots[slot]].kept += weight_of(search, partition);
    }
    for (int32_t i = 0; i < planner->partition_count; i++) {
        struct planner_partition *partition = &planner->partitions[order[i]];
        if (partition->fixed || weight_of(search, partition) == 0) continue;
        planner_account(planner, partition, -1);
        if (search->leaders)
            decide(search, partition, 0);
        else
            decide_replicas(search, partition);
        planner_account(planner, partition, 1);
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

struct score {
    double worst; /* The highest ratio, but at least the stage's `high`. */
    double cost;  /* What is outside the stage's range, and what is copied; in mean levels. */
};

static struct score score_of(const struct search *search)
{
    const struct planner *planner = search->planner;
    struct score score = {search->stage->high, COPY_COST * search->copied};
    double levels = 0, count = 0;
    for (int32_t i = 0; i < planner->broker_count; i++) {
        const struct planner_broker *broker = &planner->brokers[i];
        if (broker->level == 0) continue;
        double total = total_of(search, broker);
        score.worst = MAX(score.worst, total / broker->level);
        score.cost += MAX(total - search->stage->high * broker->level, 0);
        if (broker->state == BALANCE_OPEN)
            score.cost += MAX(search->stage->low * broker->level - total, 0);
        levels += broker->level;
        count++;
    }
    score.cost = levels > 0 ? score.cost * count / levels : 0;
    return score;
}

static bool is_better(struct score a, struct score b, double margin)
{
    return a.worst < b.worst - MARGIN || (a.worst <= b.worst && a.cost < b.cost - margin);
}

static void restore(struct planner *planner, const int32_t *slots)
{
    for (int32_t i = 0; i < planner->partition_count; i++) {
        struct planner_partition *partition = &planner->partitions[i];
        const int32_t *wanted = slots + (partition->slots - planner->slots);
        size_t size_bytes = (size_t)partition->count * sizeof(*slots);
        if (memcmp(partition->slots, wanted, size_bytes) == 0) continue;
        planner_account(planner, partition, -1);
        memcpy(partition->slots, wanted, size_bytes);
        planner_account(planner, partition, 1);
    }
}

/* True: it has changed something. */
static bool run_round(struct search *search, const struct stage *stage)
{
    struct planner *planner = search->planner;
    size_t size_bytes = planner->slot_count * sizeof(int32_t);
    search->stage = stage;
    search->copied = 0;
    balance_levels_set(planner);
    struct score present = score_of(search), best = present;
    bool found = false;
    if (present.cost == 0) return false;
    memcpy(search->start, planner->slots, size_bytes);
    for (size_t i = 0; i < stage->sweep_count; i++) {
        search->sweep = &stage->sweeps[i];
        run_sweep(search);
        struct score score = score_of(search);
        if (is_better(score, present, MARGIN) && (!found || is_better(score, best, 0))) {
            best = score;
            found = true;
            memcpy(search->best, planner->slots, size_bytes);
        }
        restore(planner, search->start);
    }
    if (found) restore(planner, search->best);
    return found;
}

/* As run_round(). It is tried last, because an exchange copies in both directions. */
static bool run_exchanges(struct search *search)
{
    struct planner *planner = search->planner;
    search->copied = 0;
    struct score present = score_of(search);
    memcpy(search->start, planner->slots, planner->slot_count * sizeof(int32_t));
    for (int32_t i = 0; i < planner->broker_count; i++) {
        if (!balance_exchange_once(planner, search->stage->high)) break;
        if (score_of(search).worst < present.worst - 2 * MARGIN) return true;
    }
    restore(planner, search->start);
    return false;
}

static int order_by(double a, double b, const void *left, const void *right)
{
    if (a != b) return a > b ? -1 : 1;
    return *(const int32_t *)left - *(const int32_t *)right;
}

static int compare_loads(const void *left, const void *right, const void *context)
{
    const struct balance_partition *all = context;
    return order_by((double)all[*(const int32_t *)left].load,
                    (double)all[*(const int32_t *)right].load, left, right);
}

static int compare_loads_per_byte(const void *left, const void *right, const void *context)
{
    const struct balance_partition *all = context;
    const struct balance_partition *a = &all[*(const int32_t *)left],
                                   *b = &all[*(const int32_t *)right];
    return order_by((double)a->load / (double)(a->bytes + 1),
                    (double)b->load / (double)(b->bytes + 1), left, right);
}

static int32_t *sorted(struct planner *planner, sort_compare_with *compare)
{
    size_t count = (size_t)planner->partition_count;
    int32_t *order = arena_get(planner->arena, (count + 1) * sizeof(*order));
    if (order == NULL) return NULL;
    memcpy(order, planner->largest_first, count * sizeof(*order));
    sort_items_with(order, count, sizeof(*order), compare, planner->plan->partitions);
    return order;
}

static void prepare_for_loads(struct search *search)
{
    struct planner *planner = search->planner;
    double load = 0, bytes = 1;
    for (int32_t i = 0; i < planner->partition_count; i++) {
        load += (double)planner->partitions[i].in->load;
        bytes += (double)planner->partitions[i].in->bytes;
    }
    search->weight_per_byte = load / bytes;
    search->mean_load = load / MAX(planner->partition_count, 1);
    search->heaviest_first = sorted(planner, compare_loads);
    search->cheapest_first = sorted(planner, compare_loads_per_byte);
}

/* Copying is the last resort, unless a broker has too few replicas to lead its share. Until that
 * one has more, all others are above their level, and their leaders would change to no end. */
static bool run_load_round(struct search *search)
{
    struct planner *planner = search->planner;
    bool starved = false;
    balance_levels_set(planner);
    for (int32_t i = 0; i < planner->broker_count; i++)
        planner->brokers[i].kept = (double)planner->plan->brokers[i].follower_load;
    for (int32_t i = 0; i < planner->partition_count; i++)
        for (int32_t slot = 0; slot < planner->partitions[i].count; slot++)
            planner->brokers[planner->partitions[i].slots[slot]].kept +=
                (double)planner->partitions[i].in->load;
    for (int32_t i = 0; i < planner->broker_count; i++)
        starved |= planner->brokers[i].state == BALANCE_OPEN &&
                   planner->brokers[i].kept < load_stage.low * planner->brokers[i].level;
    return (starved && run_round(search, &fill_stage)) || run_round(search, &leader_stage) ||
           run_round(search, &load_stage);
}

bool balance_weights_even_out(struct planner *planner)
{
    size_t size_bytes = (planner->slot_count + 1) * sizeof(int32_t);
    struct search search = {.planner = planner,
                            .leaders = planner->plan->measure == BALANCE_LOAD,
                            .heaviest_first = planner->largest_first,
                            .start = arena_get(planner->arena, size_bytes),
                            .best = arena_get(planner->arena, size_bytes),
                            .weight_per_byte = 1};
    if (search.leaders) prepare_for_loads(&search);
    if (planner->arena->failed) return false;
    bool changed = true;
    for (int round = 0; changed && round < ROUNDS_MAX; round++)
        changed = search.leaders ? run_load_round(&search)
                                 : run_round(&search, &size_stage) || run_exchanges(&search);
    return true;
}
