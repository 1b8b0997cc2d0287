/* disk_health_test.c - the classification of a directory, against a scripted disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/disk/disk_health.h"

struct fixture {
    struct disk_health health;
    struct disk_facts facts;
};

static struct fixture fixture_new(void)
{
    struct fixture f = {
        .facts = {.now_ms = 1000, .sync_started_ms = DISK_NO_SYNC}
    };
    disk_health_init(&f.health, &(struct disk_health_options){500, 20000, 15000, 10000});
    return f;
}

/* Polls whenever the state machine asks for it. */
static void pass(struct fixture *f, int64_t ms)
{
    int64_t end_ms = f->facts.now_ms + ms;
    while (f->facts.now_ms < end_ms)
        f->facts.now_ms = MIN(disk_health_poll(&f->health, &f->facts), end_ms);
    (void)disk_health_poll(&f->health, &f->facts);
}

static void sync_begin(struct fixture *f)
{
    f->facts.sync_started_ms = f->facts.now_ms;
    pass(f, 0);
}

static void sync_end(struct fixture *f)
{
    disk_health_synced(&f->health, f->facts.now_ms, f->facts.now_ms - f->facts.sync_started_ms);
    f->facts.sync_started_ms = DISK_NO_SYNC;
    pass(f, 0);
}

static void syncs(struct fixture *f, int count, int64_t each_ms)
{
    for (int i = 0; i < count; i++) {
        sync_begin(f);
        pass(f, each_ms);
        sync_end(f);
    }
}

/* Only probes are synced. Returns the time until the directory has this condition. */
static int64_t probe_until(struct fixture *f, int64_t each_ms, enum disk_condition condition)
{
    int64_t began_ms = f->facts.now_ms;
    while (f->health.condition != condition) {
        assert_true(f->facts.now_ms - began_ms < 1000000);
        if (f->health.wants_probe)
            syncs(f, 1, each_ms);
        else
            pass(f, 50);
    }
    return f->facts.now_ms - began_ms;
}

static void test_outliers_are_healthy(void **state)
{
    struct fixture f = fixture_new();
    for (int i = 0; i < 100; i++) {
        syncs(&f, 1, 14000);
        syncs(&f, 30, 400);
    }
    assert_int_equal(f.health.incidents, 0);
    assert_int_equal(disk_health_poll(&f.health, &f.facts), INT64_MAX);
    assert_false(f.health.wants_probe);
}

static void test_slow(void **state)
{
    struct fixture f = fixture_new();
    syncs(&f, 13, 1500);
    assert_int_equal(f.health.condition, DISK_HEALTHY);
    syncs(&f, 1, 1500);
    assert_int_equal(f.health.condition, DISK_SLOW);
    assert_int_equal(disk_health_latency_ms(&f.health), 1500);
    syncs(&f, 79, 1);
    assert_int_equal(f.health.symptom, DISK_SLOW);
    syncs(&f, 1, 1);
    assert_int_equal(f.health.symptom, DISK_HEALTHY);
    assert_int_equal(probe_until(&f, 1, DISK_HEALTHY), 10000);
}

static void test_probes_judge_an_idle_directory(void **state)
{
    struct fixture f = fixture_new();
    syncs(&f, 1, 1500);
    assert_in_range(probe_until(&f, 1500, DISK_SLOW), 20000, 30000);
    assert_in_range(probe_until(&f, 1, DISK_HEALTHY), 20000, 35000);
}

static void test_hung(void **state)
{
    struct fixture f = fixture_new();
    sync_begin(&f);
    pass(&f, 14999);
    assert_int_equal(f.health.condition, DISK_HEALTHY);
    pass(&f, 1);
    assert_int_equal(f.health.condition, DISK_HUNG);
    pass(&f, 100000);
    sync_end(&f);
    assert_int_equal(f.health.symptom, DISK_HEALTHY);
    assert_in_range(probe_until(&f, 1, DISK_HEALTHY), 10000, 10050);
}

/* One sync gets through, and the next hangs again. */
static void test_hang_with_a_gap(void **state)
{
    struct fixture f = fixture_new();
    syncs(&f, 1, 20000);
    pass(&f, 500);
    assert_true(f.health.wants_probe);
    syncs(&f, 1, 20000);
    assert_int_equal(f.health.condition, DISK_HUNG);
    assert_int_equal(f.health.incidents, 1);
}

static void test_pause_of_the_process(void **state)
{
    struct fixture f = fixture_new();
    for (int i = 0; i < 10; i++) {
        sync_begin(&f);
        f.facts.now_ms += 3600000;
        pass(&f, 1);
        sync_end(&f);
        syncs(&f, 20, 1);
    }
    assert_int_equal(f.health.incidents, 0);
}

static int64_t fill_and_free(struct fixture *f)
{
    f->facts.full = true;
    pass(f, 1000);
    assert_int_equal(f->health.condition, DISK_FULL);
    f->facts.full = false;
    pass(f, 0);
    return probe_until(f, 1, DISK_HEALTHY);
}

static void test_relapses_back_off(void **state)
{
    struct fixture f = fixture_new();
    for (int i = 0; i < 9; i++)
        assert_int_equal(fill_and_free(&f), 10000 << MIN(i, 6));
    pass(&f, 6400000);
    assert_int_equal(fill_and_free(&f), 10000);
}

static void test_zero_disables(void **state)
{
    struct fixture f = fixture_new();
    disk_health_init(&f.health, &(struct disk_health_options){0, 20000, 0, 0});
    syncs(&f, 100, 60000);
    assert_int_equal(f.health.incidents, 0);
    assert_int_equal(fill_and_free(&f), 0);
}

static void a_sync_is_overdue_only_if_it_takes_much_longer_than_earlier_ones(void **state)
{
    static const struct disk_health_options defaults = {500, 20000, 15000, 10000};
    for (int64_t usual_ms = 1; usual_ms <= 1000; usual_ms *= 1000) {
        struct disk_health health;
        disk_health_init(&health, &defaults);
        disk_health_synced(&health, 0, usual_ms);
        for (int64_t now_ms = 0; now_ms <= 3000; now_ms += 125) {
            (void)disk_health_poll(&health, &(struct disk_facts){.now_ms = now_ms});
            assert_int_equal(disk_health_is_overdue(&health),
                             now_ms >= (usual_ms == 1 ? 250 : 2125));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_outliers_are_healthy),
        cmocka_unit_test(test_slow),
        cmocka_unit_test(test_probes_judge_an_idle_directory),
        cmocka_unit_test(test_hung),
        cmocka_unit_test(test_hang_with_a_gap),
        cmocka_unit_test(test_pause_of_the_process),
        cmocka_unit_test(test_relapses_back_off),
        cmocka_unit_test(test_zero_disables),
        cmocka_unit_test(a_sync_is_overdue_only_if_it_takes_much_longer_than_earlier_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
