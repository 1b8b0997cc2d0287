/* step_aside_test.c - when a replica steps aside, and the report that brokers judge each other by.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/disk/step_aside.h"

/* One of three replicas, all in sync, with min.insync.replicas=2. */
static struct step_aside_facts sick(enum disk_condition condition)
{
    return (struct step_aside_facts){.condition = condition,
                                     .symptom = condition,
                                     .has_leader = true,
                                     .delays_acks = true,
                                     .min_insync = 2,
                                     .other_count = 2,
                                     .better_count = 2};
}

static void test_leaves_only_for_a_better_replica(void **state)
{
    for (enum disk_condition condition = DISK_HEALTHY; condition <= DISK_HUNG; condition++) {
        struct step_aside_facts facts = sick(condition);
        assert_int_equal(step_aside_decide(&facts), condition != DISK_HEALTHY);
        facts.better_count = 1;
        assert_int_equal(step_aside_decide(&facts), condition >= DISK_FULL);
        facts.at_limit = true;
        assert_int_equal(step_aside_decide(&facts), condition == DISK_HUNG);
        facts.better_count = 0;
        assert_false(step_aside_decide(&facts));
    }
    struct step_aside_facts facts = sick(DISK_SLOW);
    facts.delays_acks = false;
    assert_false(step_aside_decide(&facts));
}

static void test_a_disk_that_works_again_changes_nothing_during_the_hold(void **state)
{
    struct step_aside_facts facts = sick(DISK_HUNG);
    facts.symptom = DISK_HEALTHY;
    assert_false(step_aside_decide(&facts));
    facts.aside = true;
    assert_true(step_aside_decide(&facts));
    facts.condition = DISK_HEALTHY;
    assert_false(step_aside_decide(&facts));
}

static void test_returns_when_needed(void **state)
{
    for (enum disk_condition symptom = DISK_HEALTHY; symptom <= DISK_HUNG; symptom++) {
        struct step_aside_facts facts = sick(DISK_HUNG);
        facts.symptom = symptom;
        facts.aside = true;
        facts.other_count = 1;
        facts.better_count = 0;
        assert_int_equal(step_aside_decide(&facts), symptom >= DISK_FULL);
        facts.has_leader = false;
        assert_false(step_aside_decide(&facts));
    }
}

static bool is_better(enum disk_condition other, int32_t other_ms, enum disk_condition own)
{
    return step_aside_is_better(&(struct disk_report){.symptom = other, .latency_ms = other_ms},
                                &(struct disk_report){.symptom = own, .latency_ms = 2000});
}

static void test_better_directories(void **state)
{
    assert_true(is_better(DISK_HEALTHY, 500, DISK_SLOW));
    assert_false(is_better(DISK_HEALTHY, 501, DISK_SLOW));
    assert_false(is_better(DISK_HEALTHY, DISK_LATENCY_UNKNOWN, DISK_SLOW));
    assert_false(is_better(DISK_SLOW, 1, DISK_SLOW));
    assert_true(is_better(DISK_SLOW, 5000, DISK_FULL));
    assert_false(is_better(DISK_FULL, 1, DISK_FULL));
    assert_true(is_better(DISK_SLOW, 500, DISK_HUNG));
    assert_false(is_better(DISK_HEALTHY, 1900, DISK_HUNG)); /* It is about to be hung too. */
    assert_false(is_better(DISK_FULL, 1, DISK_HUNG));
}

static void test_directory_ids(void **state)
{
    for (enum disk_condition condition = DISK_SLOW; condition <= DISK_HUNG; condition++) {
        struct uuid real =
                        {
                            {[8] = 0x80, [15] = 1}
        },
                    wiped = {{[8] = 0x80, [15] = 2}};
        struct uuid id = step_aside_directory(condition, real);
        assert_true(step_aside_is_from(id, real));
        assert_false(step_aside_is_from(id, wiped) || step_aside_is_from(real, real));
        assert_int_equal(step_aside_condition(id), condition);
        assert_int_not_equal(id.bytes[8] >> 6, 2); /* The variant of every generated id. */
    }
    assert_int_equal(step_aside_condition((struct uuid){{0}}), DISK_HEALTHY);
}

static void test_report(void **state)
{
    static const char long_path[200] = "/a";
    const struct disk_report reports[] = {
        {{{1}},              VIEW("/data"), DISK_HUNG, DISK_FULL,    7,  true,  false, true,  false},
        { {{2}}, view_of(long_path,          200), DISK_SLOW, DISK_HEALTHY, -1, false,  true, false,  true},
    };
    uint8_t tags[300] = {5, 1, 0}; /* Another tagged field comes first. */
    uint32_t size = 3 + disk_report_size(reports, 2);
    disk_report_write(reports, 2, tags + 3);
    struct reader entries;
    struct disk_report read;
    assert_true(disk_report_find(view_of(tags, size), &entries));
    for (size_t i = 0; i < ARRAY_SIZE(reports); i++) {
        assert_true(disk_report_next(&entries, &read));
        assert_true(uuid_equal(read.id, reports[i].id) && view_equal(read.path, reports[i].path));
        assert_true(read.condition == reports[i].condition && read.symptom == reports[i].symptom);
        assert_int_equal(read.latency_ms, reports[i].latency_ms);
        assert_true(read.at_limit == (i == 0) && read.has_replicas == (i == 0));
        assert_true(read.has_metadata == (i == 1) && read.probing == (i == 1));
    }
    assert_false(disk_report_next(&entries, &read));
    for (uint32_t cut = 0; cut < size; cut++)
        assert_false(disk_report_find(view_of(tags, cut), &entries));
    for (uint32_t cut = 0; cut < 30; cut++) {
        entries = reader_of(view_of(tags + 7, cut));
        assert_false(disk_report_next(&entries, &read));
    }
    assert_true(disk_report_find(DISK_REPORT_REQUEST, &entries));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leaves_only_for_a_better_replica),
        cmocka_unit_test(test_a_disk_that_works_again_changes_nothing_during_the_hold),
        cmocka_unit_test(test_returns_when_needed),
        cmocka_unit_test(test_better_directories),
        cmocka_unit_test(test_directory_ids),
        cmocka_unit_test(test_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
