/* excuse_test.c - which counts of exceptions fail a run. */
#include "sim/checkers/excuse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define FREQUENT EXCUSE_DISK_ERROR_RESTART
#define RARE     EXCUSE_ELECT_AFTER_FORMAT

/* A run of the cluster world in which every exception has its usual rate. */
static struct excuse_totals usual_run(uint64_t seeds)
{
    struct excuse_totals totals = {.seeds = seeds};
    for (uint32_t i = 0; i < EXCUSES; i++)
        if (excuse_table[i].sample == EXCUSE_IN_CLUSTER)
            totals.using_seeds[i] =
                excuse_table[i].usual_seeds * seeds / excuse_sample_seeds[EXCUSE_IN_CLUSTER];
    return totals;
}

/* `words` are in the only failure; NULL: there is none. */
static void check(const struct excuse_totals *totals, const char *words)
{
    char text[1024] = "";
    FILE *out = fmemopen(text, sizeof(text), "w");
    assert_int_equal(excuse_check_rates(totals, EXCUSE_IN_CLUSTER, out), words != NULL);
    assert_int_equal(fclose(out), 0);
    if (words != NULL) assert_non_null(strstr(text, words));
}

static void usual_rates_pass_although_rare_exceptions_are_unused(void **state)
{
    struct excuse_totals totals = usual_run(20000);
    assert_int_equal(totals.using_seeds[RARE], 0);
    check(&totals, NULL);
}

static void an_unused_exception_fails_only_a_long_run(void **state)
{
    struct excuse_totals soak = usual_run(20000);
    struct excuse_totals brief = usual_run(20);
    soak.using_seeds[FREQUENT] = brief.using_seeds[FREQUENT] = 0;
    check(&soak, "disk-error-restart is unused");
    check(&brief, NULL);
}

static void only_a_sharp_rise_fails(void **state)
{
    struct excuse_totals totals = usual_run(20000);
    totals.using_seeds[FREQUENT] += totals.using_seeds[FREQUENT] / 2;
    check(&totals, NULL);
    totals.using_seeds[FREQUENT] *= 2;
    check(&totals, "disk-error-restart has risen sharply");
}

static void a_rare_exception_can_rise_too(void **state)
{
    struct excuse_totals totals = usual_run(20000);
    totals.using_seeds[RARE] = 400;
    check(&totals, "elect-after-format has risen sharply");
}

static void uses_and_seeds_are_counted_apart(void **state)
{
    struct excuse_totals totals = {0};
    const uint64_t uses[EXCUSES] = {[FREQUENT] = 3};
    excuse_add_seed(&totals, uses);
    excuse_add_seed(&totals, uses);
    assert_int_equal(totals.uses[FREQUENT], 6);
    assert_int_equal(totals.using_seeds[FREQUENT], 2);
    assert_int_equal(totals.using_seeds[RARE], 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_rates_pass_although_rare_exceptions_are_unused),
        cmocka_unit_test(an_unused_exception_fails_only_a_long_run),
        cmocka_unit_test(only_a_sharp_rise_fails),
        cmocka_unit_test(a_rare_exception_can_rise_too),
        cmocka_unit_test(uses_and_seeds_are_counted_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
