/* balance.c - the order of the work, and the changes that the rules require. See balance.h. */
#include "base/sort.h"
#include "core/balance/planner_inside.h"

bool balance_contains(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id) return true;
    return false;
}

/* ---- the input ------------------------------------------------------------------------------- */

void balance_limit_broker(struct balance_broker *broker, int64_t limit_bytes, int64_t used_bytes)
{
    int64_t room_bytes = MAX(limit_bytes - used_bytes, 0) / 10 * 9;
    broker->limited = room_bytes < broker->room_bytes;
    broker->room_bytes = MIN(broker->room_bytes, room_bytes);
    broker->capacity_bytes = MIN(broker->capacity_bytes, MAX(limit_bytes, 1));
}

static int compare_ids(const void *left, const void *right)
{
    const struct balance_broker *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

static int compare_sizes(const void *left, const void *right, const void *context)
{
    const struct balance_partition *partitions = context;
    int32_t a = *(const int32_t *)left, b = *(const int32_t *)right;
    if (partitions[a].bytes == partitions[b].bytes) return (a > b) - (a < b);
    return partitions[a].bytes > partitions[b].bytes ? -1 : 1;
}

/* PLANNER_VACANT: there is no such broker. */
static int32_t index_of(const struct balance_plan *plan, int32_t id)
{
    int32_t low = 0, high = plan->broker_count;
    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        if (plan->brokers[middle].id == id) return middle;
        if (plan->brokers[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return PLANNER_VACANT;
}

static void load_brokers(struct planner *planner)
{
    const struct balance_broker *in = planner->plan->brokers;
    bool capacities_known = true;
    for (int32_t i = 0; i < planner->broker_count; i++)
        capacities_known &= in[i].state != BALANCE_OPEN || in[i].capacity_bytes > 0;
    for (int32_t i = 0; i < planner->broker_count; i++) {
        int32_t rack = in[i].rack.null ? i : 0;
        while (rack < i && (in[rack].rack.null || !view_equal(in[rack].rack, in[i].rack)))
            rack++;
        planner->brokers[i] = (struct planner_broker){
            .state = in[i].state,
            .rack = rack,
            .totals.load = in[i].follower_load,
            .scale = capacities_known ? (double)MAX(in[i].capacity_bytes, 1) : 1,
            .room_bytes = MAX(in[i].room_bytes, 0)};
    }
}

static void reset_slots(struct planner_partition *partition)
{
    partition->count = partition->in->current_count;
    memcpy(partition->slots, partition->before, (size_t)partition->count * sizeof(int32_t));
}

static bool load(struct planner *planner)
{
    struct balance_plan *plan = planner->plan;
    size_t count = (size_t)plan->partition_count;
    for (const struct balance_partition *in = plan->partitions; in < plan->partitions + count; in++)
        planner->slot_count += (size_t)MAX(in->current_count, in->target_count);
    struct arena *arena = planner->arena;
    int32_t *before = arena_get(arena, (planner->slot_count + 1) * sizeof(int32_t));
    planner->slots = arena_get(arena, (planner->slot_count + 1) * sizeof(int32_t));
    planner->largest_first = arena_get(arena, (count + 1) * sizeof(int32_t));
    planner->partitions = arena_get(arena, (count + 1) * sizeof(*planner->partitions));
    planner->brokers =
        arena_get(arena, (size_t)(plan->broker_count + 1) * sizeof(*planner->brokers));
    if (arena->failed) return false;
    sort_items(plan->brokers, (size_t)plan->broker_count, sizeof(*plan->brokers), compare_ids);
    load_brokers(planner);
    for (size_t i = 0, at = 0; i < count; i++) {
        struct balance_partition *in = &plan->partitions[i];
        struct planner_partition *partition = &planner->partitions[i];
        *partition =
            (struct planner_partition){.in = in,
                                       .before = before + at,
                                       .slots = planner->slots + at,
                                       .fixed = in->target_count == 0 || in->wanted != NULL};
        for (int32_t slot = 0; slot < in->current_count; slot++) {
            partition->before[slot] = index_of(plan, in->current[slot]);
            assert(partition->before[slot] != PLANNER_VACANT);
        }
        in->problem = BALANCE_FINE;
        reset_slots(partition);
        planner_account(planner, partition, 1);
        planner->largest_first[i] = (int32_t)i;
        at += (size_t)MAX(in->current_count, in->target_count);
    }
    sort_items_with(planner->largest_first, count, sizeof(int32_t), compare_sizes,
                    plan->partitions);
    return true;
}

/* ---- required changes ------------------------------------------------------------------------ */

static void give_up(struct planner_partition *partition, enum balance_problem problem)
{
    partition->in->problem = problem;
    partition->fixed = true;
    reset_slots(partition);
}

static enum balance_problem check_wanted(const struct planner *planner,
                                         const struct planner_partition *partition,
                                         int32_t index)
{
    if (index == PLANNER_VACANT) return BALANCE_WANTED_UNAVAILABLE;
    const struct planner_broker *broker = &planner->brokers[index];
    if (broker->state == BALANCE_CORDONED) return BALANCE_WANTED_CORDONED;
    if (broker->state != BALANCE_UNREGISTERED &&
        balance_contains(partition->before, partition->in->current_count, index))
        return BALANCE_FINE;
    if (broker->state != BALANCE_OPEN) return BALANCE_WANTED_UNAVAILABLE;
    return partition->in->bytes <= broker->room_bytes ? BALANCE_FINE : BALANCE_NO_SPACE;
}

/* The order does not count, because a cancelled reassignment can change it. */
static bool is_outdated(const struct balance_partition *in)
{
    if (in->original == NULL) return false;
    for (int32_t slot = 0; slot < in->current_count; slot++)
        if (!balance_contains(in->original, in->original_count, in->current[slot])) return true;
    return in->original_count != in->current_count;
}

static void take_wanted(struct planner *planner, struct planner_partition *partition)
{
    struct balance_partition *in = partition->in;
    if (in->target_count == in->current_count &&
        memcmp(in->wanted, in->current, (size_t)in->current_count * sizeof(int32_t)) == 0)
        return;
    if (in->offline || is_outdated(in)) {
        give_up(partition, in->offline ? BALANCE_OFFLINE : BALANCE_WANTED_OUTDATED);
        return;
    }
    planner_account(planner, partition, -1);
    partition->count = in->target_count;
    for (int32_t slot = 0; slot < in->target_count && in->problem == BALANCE_FINE; slot++) {
        partition->slots[slot] = index_of(planner->plan, in->wanted[slot]);
        enum balance_problem problem = check_wanted(planner, partition, partition->slots[slot]);
        in->problem_broker = in->wanted[slot];
        if (problem != BALANCE_FINE) give_up(partition, problem);
    }
    planner_account(planner, partition, 1);
}

/* Whether the replica in slot `a` should rather be dropped or moved than that in `b`. */
static bool is_worse(const struct planner *planner,
                     const struct planner_partition *partition,
                     int32_t a,
                     int32_t b)
{
    int32_t one = partition->slots[a], other = partition->slots[b];
    enum planner_health health = planner_health(planner, partition, one);
    enum planner_health other_health = planner_health(planner, partition, other);
    if (one == PLANNER_VACANT) return other_health != PLANNER_DOWN;
    if (other == PLANNER_VACANT) return health == PLANNER_DOWN;
    if (health != other_health) return health > other_health;
    const struct planner_broker *x = &planner->brokers[one], *y = &planner->brokers[other];
    if (x->state != y->state) return x->state == BALANCE_DOWN;
    int32_t crowded =
        planner_in_rack(planner, partition, a, one) - planner_in_rack(planner, partition, b, other);
    if (crowded != 0) return crowded > 0;
    if (planner->plan->measure != BALANCE_COUNT)
        return (double)x->totals.bytes / x->scale >= (double)y->totals.bytes / y->scale;
    if (x->topic_replicas != y->topic_replicas) return x->topic_replicas > y->topic_replicas;
    return x->totals.replicas >= y->totals.replicas;
}

static int32_t worst_slot(const struct planner *planner, const struct planner_partition *partition)
{
    int32_t worst = 0;
    for (int32_t slot = 1; slot < partition->count; slot++)
        if (is_worse(planner, partition, slot, worst)) worst = slot;
    return worst;
}

static enum balance_problem find_obstacle(const struct planner *planner,
                                          const struct planner_partition *partition)
{
    if (partition->in->offline) return BALANCE_OFFLINE;
    int32_t surplus = partition->count - partition->in->target_count;
    for (int32_t slot = 0; !planner->plan->only_required && slot < partition->count; slot++) {
        enum balance_broker_state state = planner->brokers[partition->slots[slot]].state;
        if (state != BALANCE_DOWN && state != BALANCE_UNREGISTERED) continue;
        if (surplus-- > 0) continue; /* It will be dropped. */
        partition->in->problem_broker = partition->in->current[slot];
        return BALANCE_REPLICA_UNAVAILABLE;
    }
    return BALANCE_FINE;
}

/* Vacates the slots that cannot stay, and adds vacant ones. */
static void open_slots(struct planner *planner, struct planner_partition *partition)
{
    int32_t *slots = partition->slots;
    bool changes = partition->count != partition->in->target_count;
    for (int32_t slot = 0; slot < partition->count; slot++)
        changes |= planner->brokers[slots[slot]].state == BALANCE_DRAINED;
    partition->fixed = !changes && planner->plan->only_required;
    enum balance_problem obstacle =
        partition->fixed ? BALANCE_FINE : find_obstacle(planner, partition);
    if (obstacle != BALANCE_FINE) give_up(partition, obstacle);
    if (!changes || partition->fixed) return;
    planner_account(planner, partition, -1);
    for (int32_t slot = 0; slot < partition->count; slot++)
        if (planner->brokers[slots[slot]].state >= BALANCE_CORDONED) slots[slot] = PLANNER_VACANT;
    while (partition->count < partition->in->target_count)
        slots[partition->count++] = PLANNER_VACANT;
    planner_account(planner, partition, 1);
}

/* A lack of space is no reason to put a replica into a worse rack. */
static enum balance_problem fill_slot(struct planner *planner,
                                      struct planner_partition *partition,
                                      int32_t slot)
{
    int32_t best = planner_best_broker(planner, partition, slot);
    int32_t in_rack =
        best == PLANNER_VACANT ? INT32_MAX : planner_in_rack(planner, partition, slot, best);
    for (int32_t i = 0; in_rack > 0 && i < planner->broker_count; i++)
        if (planner->brokers[i].state == BALANCE_OPEN &&
            !balance_contains(partition->slots, partition->count, i) &&
            planner_in_rack(planner, partition, slot, i) < in_rack)
            return BALANCE_NO_SPACE;
    partition->slots[slot] = best;
    return best == PLANNER_VACANT ? BALANCE_TOO_FEW_BROKERS : BALANCE_FINE;
}

/* Drops the surplus replicas and fills the vacant slots. One pass is enough. */
static bool complete(struct planner *planner, struct planner_partition *partition)
{
    int32_t *slots = partition->slots;
    while (partition->count > partition->in->target_count) {
        int32_t worst = worst_slot(planner, partition);
        partition->count--;
        memmove(slots + worst, slots + worst + 1,
                (size_t)(partition->count - worst) * sizeof(*slots));
    }
    for (int32_t slot = partition->count - 1; slot >= 0; slot--) {
        enum balance_problem problem =
            slots[slot] == PLANNER_VACANT ? fill_slot(planner, partition, slot) : BALANCE_FINE;
        if (problem == BALANCE_FINE) continue;
        give_up(partition, problem);
        break;
    }
    return false;
}

static void spread_over_racks(struct planner *planner, struct planner_partition *partition)
{
    for (int32_t round = 0; round < partition->count; round++) {
        int32_t slot = worst_slot(planner, partition);
        int32_t in_rack = planner_in_rack(planner, partition, slot, partition->slots[slot]);
        if (in_rack == 0 || !planner_may_change(planner, partition, slot)) return;
        int32_t best = planner_best_broker(planner, partition, slot);
        if (planner_in_rack(planner, partition, slot, best) == in_rack) return;
        partition->slots[slot] = best;
    }
}

static void complete_largest_first(struct planner *planner)
{
    for (int32_t i = 0; i < planner->partition_count; i++) {
        struct planner_partition *partition = &planner->partitions[planner->largest_first[i]];
        if (partition->fixed) continue;
        planner_account(planner, partition, -1);
        (void)complete(planner, partition);
        if (!planner->plan->only_required) spread_over_racks(planner, partition);
        planner_account(planner, partition, 1);
    }
}

/* ---- the result ------------------------------------------------------------------------------ */

static bool store(struct planner *planner, const struct planner_partition *partition)
{
    struct balance_plan *plan = planner->plan;
    struct balance_partition *in = partition->in;
    size_t size_bytes = (size_t)partition->count * sizeof(int32_t);
    in->target = NULL;
    in->copy_bytes = 0;
    if (partition->count == in->current_count &&
        memcmp(partition->slots, partition->before, size_bytes) == 0)
        return true;
    assert(partition->count == in->target_count);
    in->target = arena_get(planner->arena, size_bytes);
    if (in->target == NULL) return false;
    for (int32_t slot = 0; slot < partition->count; slot++) {
        int32_t index = partition->slots[slot];
        assert(planner->brokers[index].state != BALANCE_CORDONED);
        assert(!balance_contains(partition->slots, slot, index));
        in->target[slot] = plan->brokers[index].id;
        if (!balance_contains(partition->before, in->current_count, index))
            in->copy_bytes += in->bytes;
    }
    plan->move_count++;
    plan->copy_bytes += in->copy_bytes;
    return true;
}

static bool even_out(struct planner *planner)
{
    enum balance_measure measure = planner->plan->measure;
    if (measure == BALANCE_COUNT)
        balance_counts_repeat(planner, balance_counts_move_replicas);
    else if (!balance_weights_even_out(planner))
        return false;
    if (measure != BALANCE_LOAD) balance_counts_repeat(planner, balance_counts_move_leader);
    return true;
}

bool balance_compute(struct balance_plan *plan, struct arena *arena)
{
    struct planner planner = {.plan = plan,
                              .arena = arena,
                              .broker_count = plan->broker_count,
                              .partition_count = plan->partition_count};
    if (!load(&planner)) return false;
    for (int32_t i = 0; i < plan->broker_count; i++)
        plan->brokers[i].before = planner.brokers[i].totals;
    for (int32_t i = 0; i < plan->partition_count; i++) {
        struct planner_partition *partition = &planner.partitions[i];
        if (!partition->fixed)
            open_slots(&planner, partition);
        else if (partition->in->target_count > 0)
            take_wanted(&planner, partition);
    }
    if (plan->measure == BALANCE_COUNT)
        balance_counts_repeat(&planner, complete);
    else
        complete_largest_first(&planner);
    if (!plan->only_required && !even_out(&planner)) return false;
    plan->move_count = 0;
    plan->copy_bytes = 0;
    for (int32_t i = 0; i < plan->partition_count; i++)
        if (!store(&planner, &planner.partitions[i])) return false;
    for (int32_t i = 0; i < plan->broker_count; i++)
        plan->brokers[i].after = planner.brokers[i].totals;
    return true;
}
