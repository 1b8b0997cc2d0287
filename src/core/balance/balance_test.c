/* balance_test.c - the planner's rules on small clusters, and its bounds on seeded ones. */
#include "test/rig/core.h"

#include "test/rig/balance.h"

#define SEEDS 120

static struct rig_mem rig;
static struct arena arena;

static int set_up(void **state)
{
    rig_mem_init(&rig);
    arena_init(&arena, &rig.mem, 0);
    return 0;
}

static int tear_down(void **state)
{
    arena_free(&arena);
    return 0;
}

/* Computes the plan and makes its targets the current replicas. Returns the number of moves. */
static int32_t apply(struct balance_plan *plan)
{
    assert_true(balance_compute(plan, &arena));
    for (int32_t i = 0; i < plan->partition_count; i++) {
        struct balance_partition *p = &plan->partitions[i];
        if (p->target == NULL) continue;
        p->current = p->target;
        p->current_count = p->target_count;
    }
    return plan->move_count;
}

static void set_factor(struct balance_plan *plan, int32_t factor)
{
    for (int32_t i = 0; i < plan->partition_count; i++)
        plan->partitions[i].target_count = factor;
}

/* Partitions of 100 bytes, all on the first `factor` brokers. */
static struct balance_plan plain(int32_t brokers, int32_t partitions, int32_t factor)
{
    struct balance_plan plan = skewed_cluster(
        (struct skewed_shape){1, brokers, brokers - factor, 0, partitions, factor}, &arena);
    for (int32_t i = 0; i < partitions; i++)
        plan.partitions[i].bytes = plan.partitions[i].load = 100;
    return plan;
}

static void assert_racks(const struct balance_plan *plan, int32_t racks)
{
    for (int32_t i = 0; i < plan->partition_count; i++) {
        const struct balance_partition *p = &plan->partitions[i];
        uint32_t used = 0;
        for (int32_t slot = 0; slot < p->current_count; slot++)
            used |= 1u << p->current[slot] % racks;
        assert_int_equal(__builtin_popcount(used), MIN(racks, p->current_count));
    }
}

static void set_racks(struct balance_plan *plan, int32_t racks)
{
    for (int32_t i = 0; i < plan->broker_count; i++)
        plan->brokers[i].rack = view_of(&"abc"[i % racks], 1);
}

/* ---- rules ----------------------------------------------------------------------------------- */

static void growth_is_even_and_final(void **state)
{
    for (int32_t count = 2; count <= 6; count++)
        for (int32_t factor = 1; factor <= count; factor++) {
            struct balance_plan plan = plain(count, 24, 1);
            for (int32_t i = 0; i < 24; i++)
                plan.partitions[i].topic = view_of(&"abc"[i / 10], 1);
            set_factor(&plan, factor);
            assert_true(apply(&plan) > 0);
            int32_t share = 24 * factor / count;
            for (int32_t i = 0; i < count; i++) {
                assert_in_range(plan.brokers[i].after.replicas, share, share + 1);
                assert_in_range(plan.brokers[i].after.leaders, 24 / count - 1, 24 / count + 2);
            }
            assert_int_equal(apply(&plan), 0);
        }
}

static void a_new_broker_receives_only_its_share_and_can_be_drained(void **state)
{
    for (enum balance_measure measure = BALANCE_COUNT; measure <= BALANCE_SIZE; measure++) {
        struct balance_plan plan = plain(4, 24, 3);
        plan.measure = measure;
        assert_true(apply(&plan) > 0);
        int32_t received = plan.brokers[3].after.replicas;
        assert_in_range(received, measure == BALANCE_COUNT ? 18 : 17, 18);
        assert_int_equal(plan.copy_bytes, received * 100);
        assert_int_equal(plan.brokers[3].before.bytes, 0);
        assert_int_equal(plan.brokers[3].after.bytes, received * 100);
        plan.brokers[3].state = BALANCE_DRAINED;
        plan.only_required = true;
        assert_int_equal(apply(&plan), received);
        assert_int_equal(plan.brokers[3].after.replicas, 0);
    }
}

static void racks_come_before_balance(void **state)
{
    for (enum balance_measure measure = BALANCE_COUNT; measure <= BALANCE_LOAD; measure++)
        for (int32_t count = 3; count <= 7; count++)
            for (int32_t racks = 2; racks <= 3; racks++) {
                struct balance_plan plan =
                    skewed_cluster((struct skewed_shape){5, count, 0, 0, 24, 3}, &arena);
                plan.measure = measure;
                set_racks(&plan, racks);
                (void)apply(&plan);
                assert_racks(&plan, racks);
                set_factor(&plan, 2);
                plan.only_required = true;
                assert_int_equal(apply(&plan), 24);
                assert_int_equal(plan.copy_bytes, 0);
                assert_racks(&plan, racks);
            }
}

static void no_target_names_a_cordoned_broker(void **state)
{
    for (enum balance_measure measure = BALANCE_COUNT; measure <= BALANCE_LOAD; measure++) {
        struct balance_plan plan = plain(6, 24, 2);
        plan.measure = measure;
        plan.brokers[0].state = plan.brokers[5].state = BALANCE_CORDONED;
        plan.partitions[0].target_count = 3;
        assert_true(apply(&plan) > 0);
        assert_int_equal(plan.partitions[0].current_count, 3);
        assert_int_equal(plan.brokers[5].after.replicas, 0);
        for (const struct balance_partition *p = plan.partitions; p < plan.partitions + 24; p++)
            assert_true(p->target == NULL || !balance_contains(p->target, p->target_count, 0));
    }
}

static void a_broker_that_is_down_keeps_its_replicas_unless_one_is_dropped(void **state)
{
    struct balance_plan plan = plain(4, 8, 3);
    plan.only_required = true;
    plan.brokers[0].state = BALANCE_DRAINED;
    plan.brokers[1].state = BALANCE_DOWN;
    assert_int_equal(apply(&plan), 8);
    assert_int_equal(plan.brokers[1].after.replicas, 8);
    set_factor(&plan, 2);
    assert_int_equal(apply(&plan), 8);
    assert_int_equal(plan.brokers[1].after.replicas, 0);
}

static void lowering_drops_the_worst_replica_first(void **state)
{
    static const int32_t lagging[] = {0, 1};
    for (enum balance_measure measure = BALANCE_COUNT; measure <= BALANCE_LOAD; measure++)
        for (int32_t dropped = 1; dropped <= 3; dropped++) {
            struct balance_plan plan = plain(4, 8, 4);
            plan.measure = measure;
            plan.brokers[0].state = BALANCE_DOWN;
            plan.brokers[2].unreachable = true;
            for (int32_t i = 0; i < 8; i++) {
                plan.partitions[i].lagging = lagging;
                plan.partitions[i].lagging_count = 2;
            }
            set_factor(&plan, 4 - dropped);
            assert_int_equal(apply(&plan), 8);
            for (int32_t i = 0; i < 4; i++)
                assert_int_equal(plan.brokers[i].after.replicas, i < dropped ? 0 : 8);
        }
}

static void lowering_keeps_no_replica_on_a_broker_that_is_down(void **state)
{
    struct balance_plan plan = plain(4, 8, 3);
    set_factor(&plan, 2);
    plan.brokers[0].state = plan.brokers[1].state = BALANCE_DOWN;
    assert_int_equal(apply(&plan), 0);
    assert_int_equal(plan.partitions[0].problem, BALANCE_REPLICA_UNAVAILABLE);
    plan.brokers[1].state = BALANCE_DRAINED;
    assert_int_equal(apply(&plan), 8);
    assert_int_equal(plan.brokers[0].after.replicas + plan.brokers[1].after.replicas, 0);
}

static void unavailable_partitions_do_not_hold_up_the_others(void **state)
{
    static const int32_t with_down[] = {0, 4};
    struct balance_plan plan = plain(5, 8, 2);
    plan.brokers[0].state = BALANCE_DRAINED;
    plan.brokers[4].state = BALANCE_DOWN;
    plan.partitions[0].offline = true;
    plan.partitions[1].current = with_down;
    assert_int_equal(apply(&plan), 6);
    assert_int_equal(plan.partitions[0].problem, BALANCE_OFFLINE);
    assert_int_equal(plan.partitions[1].problem, BALANCE_REPLICA_UNAVAILABLE);
    assert_int_equal(plan.partitions[1].problem_broker, 4);
}

static void what_does_not_fit_stays_and_is_named(void **state)
{
    for (enum balance_measure measure = BALANCE_COUNT; measure <= BALANCE_LOAD; measure++) {
        struct balance_plan plan = plain(2, 10, 1);
        plan.measure = measure;
        plan.brokers[1].room_bytes = 350;
        assert_true(balance_compute(&plan, &arena));
        assert_int_equal(plan.copy_bytes, 300);
        plan.brokers[0].state = BALANCE_DRAINED;
        plan.partitions[0].target_count = 2;
        assert_int_equal(apply(&plan), 3);
        for (int32_t i = 1; i < 10; i++)
            assert_int_equal(plan.partitions[i].problem,
                             plan.partitions[i].target != NULL ? BALANCE_FINE : BALANCE_NO_SPACE);
        assert_int_equal(plan.partitions[0].problem, BALANCE_TOO_FEW_BROKERS);
    }
}

static void a_full_disk_does_not_break_the_rack_rule(void **state)
{
    struct balance_plan plan = plain(4, 1, 2);
    set_racks(&plan, 2);
    plan.brokers[0].state = BALANCE_DRAINED;
    plan.brokers[2].room_bytes = 0;
    assert_int_equal(apply(&plan), 0);
    assert_int_equal(plan.partitions[0].problem, BALANCE_NO_SPACE);
}

static void larger_disks_get_more(void **state)
{
    struct balance_plan plan = plain(2, 40, 1);
    plan.measure = BALANCE_SIZE;
    plan.brokers[0].capacity_bytes = 10000;
    plan.brokers[1].capacity_bytes = 30000;
    (void)apply(&plan);
    assert_int_equal(plan.brokers[1].after.bytes, 3000);
}

static void load_moves_leaders_before_it_copies(void **state)
{
    static const int32_t replicas[] = {0, 1};
    struct balance_plan plan = plain(3, 12, 2);
    for (int32_t i = 0; i < 12; i++)
        plan.partitions[i].current = replicas;
    plan.measure = BALANCE_LOAD;
    plan.brokers[2].state = BALANCE_CORDONED;
    assert_int_equal(apply(&plan), 6);
    assert_int_equal(plan.copy_bytes, 0);
    plan.brokers[2].state = BALANCE_OPEN;
    assert_int_equal(apply(&plan), 4);
    assert_int_equal(plan.brokers[2].after.load, 400);
}

static void a_broker_whose_followers_serve_the_reads_gets_no_leaders(void **state)
{
    static const int32_t ring[] = {1, 2, 3, 1, 2};
    struct balance_broker brokers[3] = {0};
    struct balance_partition partitions[12];
    for (int32_t i = 0; i < 3; i++)
        brokers[i] = (struct balance_broker){.id = i + 1, .rack = VIEW_NULL};
    brokers[2].follower_load = 2000;
    for (int32_t i = 0; i < 12; i++)
        partitions[i] = (struct balance_partition){.topic = VIEW("t"),
                                                   .index = i,
                                                   .current = ring + i % 3,
                                                   .current_count = 3,
                                                   .target_count = 3,
                                                   .load = 100};
    struct balance_plan plan = {.measure = BALANCE_LOAD,
                                .brokers = brokers,
                                .broker_count = 3,
                                .partitions = partitions,
                                .partition_count = 12};
    assert_int_equal(apply(&plan), 4);
    assert_int_equal(brokers[2].before.load, 2400);
    assert_int_equal(brokers[0].after.load, 600);
    assert_int_equal(brokers[1].after.load, 600);
    assert_int_equal(apply(&plan), 0);
}

static void wanted_replicas_are_checked(void **state)
{
    static const int32_t wanted[] = {1, 2, 3, 9, 1};
    static const enum balance_problem problems[] = {BALANCE_FINE, BALANCE_WANTED_CORDONED,
                                                    BALANCE_WANTED_UNAVAILABLE,
                                                    BALANCE_WANTED_UNAVAILABLE, BALANCE_NO_SPACE};
    struct balance_plan plan = plain(4, 5, 1);
    plan.brokers[1].room_bytes = 100;
    plan.brokers[2].state = BALANCE_CORDONED;
    plan.brokers[3].state = BALANCE_DOWN;
    for (int32_t i = 0; i < 5; i++)
        plan.partitions[i].wanted = &wanted[i];
    assert_int_equal(apply(&plan), 1);
    for (int32_t i = 0; i < 5; i++)
        assert_int_equal(plan.partitions[i].problem, problems[i]);
}

static void a_lack_of_memory_is_reported(void **state)
{
    struct balance_plan plan = plain(4, 24, 2);
    plan.measure = BALANCE_LOAD;
    for (size_t limit_bytes = 8;; limit_bytes += 64) {
        struct arena small;
        arena_init(&small, &rig.mem, limit_bytes);
        bool done = balance_compute(&plan, &small);
        assert_int_equal(done, !small.failed);
        arena_free(&small);
        if (done) break;
    }
}

/* ---- bounds ---------------------------------------------------------------------------------- */

static struct skewed_shape shape_of(uint64_t seed)
{
    uint64_t state = seed * 7919 + 1;
    int32_t brokers = seed == 1 ? 100 : 3 + (int32_t)skewed_random(&state, seed % 2 == 1 ? 98 : 10);
    struct skewed_shape shape = {.seed = seed, .brokers = brokers};
    if (skewed_random(&state, 2) == 1)
        shape.empty_brokers =
            (int32_t)skewed_random(&state, (uint32_t)MIN(brokers - 2, brokers / 4 + 2));
    shape.racks = 3 * (int32_t)skewed_random(&state, 2);
    shape.factor = 1 + (int32_t)skewed_random(&state, 3);
    shape.partitions = brokers * (10 + (int32_t)skewed_random(&state, 90));
    return shape;
}

struct bounds {
    double fullest;   /* No plan leaves less on the fullest broker. */
    double necessary; /* What the brokers hold above their share. */
    bool reachable; /* No partition is so large a part of a share that the shares cannot be met. */
};

static struct bounds bounds_of(const struct balance_plan *plan, struct skewed_shape shape)
{
    bool sizes = plan->measure == BALANCE_SIZE;
    struct bounds bounds = {0};
    double total = 0, largest = 0;
    for (int32_t i = 0; i < plan->partition_count; i++) {
        double weight = (double)(sizes ? plan->partitions[i].bytes : plan->partitions[i].load);
        total += weight;
        largest = MAX(largest, weight);
    }
    for (int32_t i = 0; i < plan->broker_count; i++) {
        int32_t in_rack = (shape.brokers - i % 3 + 2) / 3;
        double share = !sizes                        ? total / shape.brokers
                       : shape.racks == shape.factor ? total / in_rack
                                                     : total * shape.factor / shape.brokers;
        bounds.fullest = MAX(bounds.fullest, share);
        bounds.necessary += MAX((double)plan->brokers[i].before.bytes - share, 0);
    }
    bounds.reachable = largest <= bounds.fullest / 3;
    return bounds;
}

/* True: the bounds applied. */
static bool check_seed(uint64_t seed, enum balance_measure measure)
{
    struct skewed_shape shape = shape_of(seed);
    struct balance_plan plan = skewed_cluster(shape, &arena);
    plan.measure = measure;
    (void)apply(&plan);
    struct bounds bounds = bounds_of(&plan, shape);
    int64_t before = 0, after = 0;
    for (const struct balance_broker *b = plan.brokers; b < plan.brokers + shape.brokers; b++) {
        before = MAX(before, measure == BALANCE_SIZE ? b->before.bytes : b->before.load);
        after = MAX(after, measure == BALANCE_SIZE ? b->after.bytes : b->after.load);
    }
    double fullest = (double)after / bounds.fullest, copied = (double)plan.copy_bytes;
    if (bounds.reachable &&
        (measure == BALANCE_SIZE ? fullest > 1.10 || copied > 1.3 * bounds.necessary
                                 : fullest > 1.15))
        fail_msg("seed %d: the fullest has %.3f of the bound; %.0f bytes for %.0f", (int)seed,
                 fullest, copied, bounds.necessary);
    assert_true(after <= before || fullest <= 1.15);
    if (shape.racks > 0) assert_racks(&plan, shape.racks);
    if (apply(&plan) != 0) fail_msg("seed %d: a second run moves partitions", (int)seed);
    arena_reset(&arena);
    return bounds.reachable;
}

static void seeded_clusters_end_near_the_bounds(void **state)
{
    for (enum balance_measure measure = BALANCE_SIZE; measure <= BALANCE_LOAD; measure++) {
        int bounded = 0;
        for (uint64_t seed = 0; seed < SEEDS; seed++)
            bounded += check_seed(seed, measure);
        assert_true(bounded >= SEEDS / 4);
    }
}

/* Lowers `*best` to the fullest broker of the best way to place the remaining replicas. */
static void try_all(const struct balance_plan *plan,
                    int32_t replica,
                    int32_t first_broker,
                    int64_t *bytes,
                    int64_t *best)
{
    int32_t factor = plan->partitions[0].current_count;
    if (replica == plan->partition_count * factor) {
        *best = 0;
        for (int32_t i = 0; i < plan->broker_count; i++)
            *best = MAX(*best, bytes[i]);
        return;
    }
    int64_t size = plan->partitions[replica / factor].bytes;
    for (int32_t i = replica % factor == 0 ? 0 : first_broker; i < plan->broker_count; i++) {
        bytes[i] += size;
        bool hopeful = true;
        for (int32_t j = 0; j < plan->broker_count; j++)
            hopeful &= bytes[j] < *best;
        if (hopeful) try_all(plan, replica + 1, i + 1, bytes, best);
        bytes[i] -= size;
    }
}

static void few_partitions_end_near_the_best_assignment(void **state)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        int32_t factor = 1 + (int32_t)(seed / 3 % 2);
        struct skewed_shape shape = {seed,
                                     3 + (int32_t)(seed / 6 % 2),
                                     (int32_t)(seed / 12 % 2),
                                     0,
                                     4 + (int32_t)(seed % (factor == 1 ? 5 : 2)),
                                     factor};
        struct balance_plan plan = skewed_cluster(shape, &arena);
        int64_t bytes[4] = {0}, fullest = 0;
        plan.measure = BALANCE_SIZE;
        (void)apply(&plan);
        for (int32_t i = 0; i < plan.broker_count; i++)
            fullest = MAX(fullest, plan.brokers[i].after.bytes);
        int64_t best = fullest;
        try_all(&plan, 0, 0, bytes, &best);
        if (fullest * 10 > best * 11)
            fail_msg("seed %d: %lld, not %lld", (int)seed, (long long)fullest, (long long)best);
        assert_int_equal(apply(&plan), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_is_even_and_final),
        cmocka_unit_test(a_new_broker_receives_only_its_share_and_can_be_drained),
        cmocka_unit_test(racks_come_before_balance),
        cmocka_unit_test(no_target_names_a_cordoned_broker),
        cmocka_unit_test(a_broker_that_is_down_keeps_its_replicas_unless_one_is_dropped),
        cmocka_unit_test(lowering_drops_the_worst_replica_first),
        cmocka_unit_test(lowering_keeps_no_replica_on_a_broker_that_is_down),
        cmocka_unit_test(unavailable_partitions_do_not_hold_up_the_others),
        cmocka_unit_test(what_does_not_fit_stays_and_is_named),
        cmocka_unit_test(a_full_disk_does_not_break_the_rack_rule),
        cmocka_unit_test(larger_disks_get_more),
        cmocka_unit_test(load_moves_leaders_before_it_copies),
        cmocka_unit_test(a_broker_whose_followers_serve_the_reads_gets_no_leaders),
        cmocka_unit_test(wanted_replicas_are_checked),
        cmocka_unit_test(a_lack_of_memory_is_reported),
        cmocka_unit_test(seeded_clusters_end_near_the_bounds),
        cmocka_unit_test(few_partitions_end_near_the_best_assignment),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
