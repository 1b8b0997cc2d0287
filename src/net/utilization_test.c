/* utilization_test.c - the saturation warning, the idle ratio, and request times by phase. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gen/api/keys.h"
#include "net/latency.h"
#include "net/shard.h"
#include "net/utilization.h"
#include "sys/memory.h"

struct scene {
    struct utilization loop;
    int64_t now_ms;
    uint32_t warnings;
};

static void count_warning(void *context, const char *line, size_t size)
{
    assert_non_null(memmem(line, size, "shard 2 is saturated", strlen("shard 2 is saturated")));
    ((struct scene *)context)->warnings++;
}

static void run_windows(struct scene *scene, uint32_t count, int64_t busy_percent)
{
    struct say log = {.fd = -1, .sink = count_warning, .context = scene};
    for (uint32_t i = 0; i < count; i++) {
        scene->now_ms += UTILIZATION_WINDOW_MS;
        scene->loop.busy_ms += UTILIZATION_WINDOW_MS * busy_percent / 100;
        utilization_next_window(&scene->loop, scene->now_ms, &log, 2);
    }
}

static void only_a_saturated_minute_warns(void **state)
{
    struct scene scene = {0};
    run_windows(&scene, 20, 89);
    run_windows(&scene, 5, 100);
    run_windows(&scene, 1, 50);
    run_windows(&scene, 5, 90);
    assert_int_equal(scene.warnings, 0);
    run_windows(&scene, 1, 90);
    assert_int_equal(scene.warnings, 1);
    run_windows(&scene, 59, 100);
    assert_int_equal(scene.warnings, 1);
    run_windows(&scene, 1, 100);
    assert_int_equal(scene.warnings, 2);
}

static void the_idle_ratio_covers_recent_time(void **state)
{
    struct scene scene = {0};
    assert_float_equal(utilization_idle_ratio(&scene.loop, 0), 1, 1e-6);
    run_windows(&scene, 3, 100);
    run_windows(&scene, 1, 25);
    assert_float_equal(utilization_idle_ratio(&scene.loop, scene.now_ms), 0.75, 1e-6);
    scene.loop.busy_ms += 5000;
    assert_float_equal(utilization_idle_ratio(&scene.loop, scene.now_ms + 5000), 0.5, 1e-6);
}

static void assert_totals_ms(const struct latency *latency, uint64_t all_ms, uint64_t recent_ms)
{
    struct latency_times all = {0};
    struct latency_times recent = {0};
    latency_read(latency->rows[API_PRODUCE], &all, &recent);
    assert_int_equal(all.phases[LATENCY_TOTAL].sum_us, all_ms * 1000);
    assert_int_equal(recent.phases[LATENCY_TOTAL].sum_us, recent_ms * 1000);
    assert_int_equal(all.phases[LATENCY_TOTAL].counts[0], 1);
    assert_int_equal(all.phases[LATENCY_QUEUE].sum_us, (3 + 7) * 1000);
    assert_int_equal(all.phases[LATENCY_LOCAL].sum_us, 20 * 1000);
    assert_int_equal(all.phases[LATENCY_REMOTE].sum_us, 77 * 1000);
}

static void phases_add_up_and_age(void **state)
{
    struct mem mem;
    memory_init(&mem, 0);
    struct shard shard = {.mem = &mem};
    struct latency latency = {.period_end_ms = LATENCY_PERIOD_MS};
    struct request request = {
        .shard = &shard, .api = wire_api(API_PRODUCE), .handled_ms = 3, .local_ms = 20};
    latency_observe(&latency, &request, 100);
    request.handled_ms = 9; /* By the clock of another shard, which is ahead. */
    latency_observe(&latency, &request, 7);
    latency_observe(&latency, &request, 0);
    assert_totals_ms(&latency, 107, 107);
    latency_advance(&latency, LATENCY_PERIOD_MS);
    assert_totals_ms(&latency, 107, 107);
    latency_advance(&latency, (int64_t)2 * LATENCY_PERIOD_MS);
    assert_totals_ms(&latency, 107, 0);
    latency_free(&latency, &mem);
    assert_int_equal(mem.used_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_saturated_minute_warns),
        cmocka_unit_test(the_idle_ratio_covers_recent_time),
        cmocka_unit_test(phases_add_up_and_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
