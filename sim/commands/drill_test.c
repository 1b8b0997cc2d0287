/* drill_test.c - a few seeds of each drill, so that they run under the sanitizers.
 * test/sim/commands runs more. */
#include "sim/commands/drill.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SEEDS 4U

static void run_seeds(struct run_options options, enum drill_count achieved)
{
    uint64_t total = 0;
    for (options.seed = 1; options.seed <= SEEDS; options.seed++) {
        struct run_result result;
        drill_run(&options, &result);
        assert_string_equal(result.violation, "");
        total += result.drill_counts[achieved];
    }
    assert_true(total > 0);
}

static void backups_restore(void **state)
{
    run_seeds((struct run_options){.world = RUN_BACKUP, .with = "command-faults,prunes"},
              DRILL_POINTS_RESTORED);
}

static void mirrors_fail_over_and_back(void **state)
{
    run_seeds((struct run_options){.world = RUN_MIRROR, .with = "command-faults,mirror-back"},
              DRILL_DEMOTIONS);
}

static void moves_remove_a_node(void **state)
{
    run_seeds((struct run_options){.world = RUN_MOVES, .with = "command-faults,decommission"},
              DRILL_NODES_REMOVED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(backups_restore),
        cmocka_unit_test(mirrors_fail_over_and_back),
        cmocka_unit_test(moves_remove_a_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
