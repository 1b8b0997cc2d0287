/* rebalance_plan_test.c - properties of the plans for many small clusters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cli/admin/rebalance_plan.h"

#define BROKERS    6
#define PARTITIONS 24

struct fixture {
    int32_t replicas[PARTITIONS][BROKERS];
    int32_t factor, racks, copied;
    struct rebalance_broker brokers[BROKERS];
};

/* Plans for the brokers below `count`, applies the plan and returns its size. */
static int32_t rebalance(struct fixture *f, int32_t count, int32_t factor)
{
    static const char *const names[] = {"a", "b", "c"};
    struct rebalance_partition partitions[PARTITIONS];
    int32_t targets[PARTITIONS][BROKERS];
    for (int32_t i = 0; i < count; i++)
        f->brokers[count - 1 - i] = (struct rebalance_broker){
            .id = i, .rack = f->racks > 0 ? view_of_string(names[i % f->racks]) : VIEW_NULL};
    for (int32_t i = 0; i < PARTITIONS; i++)
        partitions[i] = (struct rebalance_partition){
            view_of_string(names[i / 10]), i, f->replicas[i], f->factor, targets[i], factor};
    struct rebalance_plan plan = {f->brokers, count, partitions, PARTITIONS};
    rebalance_plan_compute(&plan);
    f->copied = 0;
    for (const struct rebalance_partition *p = partitions; p < partitions + plan.partition_count;
         p++) {
        for (int32_t i = 0; i < factor; i++) {
            assert_in_range(p->target[i], 0, count - 1);
            assert_false(rebalance_contains(p->target, i, p->target[i]));
            f->copied += !rebalance_contains(p->current, p->current_count, p->target[i]);
        }
        memcpy(f->replicas[p->index], p->target, (size_t)factor * sizeof(int32_t));
    }
    f->factor = factor;
    return plan.partition_count;
}

static void growth_is_even_and_final(void **state)
{
    for (int32_t count = 2; count <= BROKERS; count++)
        for (int32_t factor = 1; factor <= count; factor++) {
            struct fixture f = {.factor = 1};
            assert_true(rebalance(&f, count, factor) > 0);
            int32_t share = PARTITIONS * factor / count;
            for (int32_t i = 0; i < count; i++) {
                assert_in_range(f.brokers[i].replicas.total, share, share + 1);
                assert_in_range(f.brokers[i].leaders.total, PARTITIONS / count - 1,
                                PARTITIONS / count + 2);
            }
            assert_int_equal(rebalance(&f, count, factor), 0);
        }
}

static void a_new_broker_receives_only_its_share_and_can_be_drained(void **state)
{
    struct fixture f = {.factor = 1};
    assert_int_equal(rebalance(&f, 3, 3), PARTITIONS);
    assert_true(rebalance(&f, 4, 3) > 0);
    assert_int_equal(f.copied, PARTITIONS * 3 / 4);
    assert_true(rebalance(&f, 3, 3) > 0);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_false(rebalance_contains(f.replicas[i], 3, 3));
}

static void racks_come_before_even_counts(void **state)
{
    for (int32_t count = 3; count <= BROKERS; count++)
        for (int32_t racks = 2; racks <= 3; racks++) {
            struct fixture f = {.factor = 1};
            (void)rebalance(&f, count, 3);
            f.racks = racks;
            (void)rebalance(&f, count, 3);
            for (int32_t i = 0; i < PARTITIONS; i++) {
                const int32_t *ids = f.replicas[i];
                assert_int_equal(1 << ids[0] % racks | 1 << ids[1] % racks | 1 << ids[2] % racks,
                                 (1 << racks) - 1);
            }
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_is_even_and_final),
        cmocka_unit_test(a_new_broker_receives_only_its_share_and_can_be_drained),
        cmocka_unit_test(racks_come_before_even_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
