/* rounds_test.c - which passes and jobs a round waits for. */
#include <stdarg.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>

#include "log/log_rounds.h"

static void make_pass(struct rounds *rounds, struct round_member *member)
{
    rounds_begin_pass(rounds, member);
    rounds_end_pass(rounds, member);
}

static void test_a_round_needs_a_new_pass_of_every_member(void **state)
{
    struct rounds rounds;
    struct round_member fast = {0};
    struct round_member slow = {0};
    rounds_init(&rounds);
    rounds_join(&rounds, &slow);
    make_pass(&rounds, &fast);
    make_pass(&rounds, &fast);
    assert_int_equal(rounds_status(&rounds).finished, 0);

    rounds_begin_pass(&rounds, &fast); /* Before the second round begins. */
    make_pass(&rounds, &slow);
    rounds_end_pass(&rounds, &fast);
    make_pass(&rounds, &slow);
    assert_int_equal(rounds_status(&rounds).finished, 1);

    rounds_begin_pass(&rounds, &fast);
    rounds_cancel_pass(&fast);
    rounds_end_pass(&rounds, &fast);
    assert_int_equal(rounds_status(&rounds).finished, 1);
    make_pass(&rounds, &fast);
    assert_int_equal(rounds_status(&rounds).finished, 2);
}

static void test_a_round_waits_for_its_own_jobs_only(void **state)
{
    struct rounds rounds;
    struct round_member member = {0};
    struct round_job own = {0};
    struct round_job later = {0};
    rounds_init(&rounds);
    rounds_begin_pass(&rounds, &member);
    rounds_begin_job(&rounds, &own);
    rounds_end_pass(&rounds, &member);
    rounds_begin_job(&rounds, &later);
    assert_int_equal(rounds_status(&rounds).finished, 0);

    rounds_end_job(&rounds, &own);
    make_pass(&rounds, &member);
    assert_int_equal(rounds_status(&rounds).finished, 1);
    rounds_end_job(&rounds, &later);
    assert_int_equal(rounds_status(&rounds).finished, 2);
}

static void test_a_task_is_active_until_its_last_member_leaves(void **state)
{
    struct rounds rounds;
    struct round_member done = {0};
    struct round_member waiting = {0};
    rounds_init(&rounds);
    assert_false(rounds_status(&rounds).active);
    rounds_join(&rounds, &waiting);
    make_pass(&rounds, &done);
    rounds_leave(&rounds, &done);
    assert_true(rounds_status(&rounds).active);
    assert_int_equal(rounds_status(&rounds).finished, 0);

    rounds_leave(&rounds, &waiting);
    rounds_leave(&rounds, &waiting);
    assert_false(rounds_status(&rounds).active);
    assert_int_equal(rounds_status(&rounds).finished, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_round_needs_a_new_pass_of_every_member),
        cmocka_unit_test(test_a_round_waits_for_its_own_jobs_only),
        cmocka_unit_test(test_a_task_is_active_until_its_last_member_leaves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
