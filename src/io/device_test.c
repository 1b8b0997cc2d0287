/* device_test.c - what the measurements conclude about model devices. */
#include "io/device.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"

struct device {
    int64_t latency_us, operation_us, bytes_per_us;
};

static const struct device local = {100, 30, 2000};
static const struct device cloud = {1000, 333, 125};
static const struct device distant = {10000, 30, 1000};

static void commit_often(struct io_device *cost, struct device device, int64_t file_bytes)
{
    int64_t file_us = MAX(device.operation_us, file_bytes / device.bytes_per_us);
    for (uint32_t i = 0; i < 1000; i++) {
        uint32_t files = 1 + i % 30;
        io_device_observe(cost,
                          (struct io_device_sync){files, files * file_bytes,
                                                  device.latency_us + files * file_us, false},
                          0);
    }
}

static void only_the_time_per_small_file_counts(void **state)
{
    (void)state;
    struct io_device cost = {0};
    commit_often(&cost, distant, 16384);
    assert_false(io_device_lacks_operations(&cost, 0));
    commit_often(&cost, local, 1000000);
    assert_false(io_device_lacks_operations(&cost, 0));
    commit_often(&cost, cloud, 16384);
    assert_true(io_device_lacks_operations(&cost, 0));
    assert_false(io_device_lacks_operations(&cost, 60000));
    commit_often(&cost, local, 16384);
    assert_false(io_device_lacks_operations(&cost, 0));
}

static void sync_small(struct io_device *cost, int64_t took_us)
{
    io_device_observe(cost, (struct io_device_sync){1, 1000, took_us, false}, 0);
}

/* How long a producer's sync takes behind so many busy tasks. */
static int64_t settled_wait_us(struct device device, uint32_t tasks)
{
    struct io_device cost = {.tasks = tasks};
    int64_t took_us = device.latency_us;
    for (int i = 0; i < 1000; i++) {
        sync_small(&cost, took_us);
        io_device_end(&cost);
        uint32_t bytes = io_device_share_bytes(&cost);
        io_device_begin(&cost);
        took_us = device.latency_us + (int64_t)tasks * bytes / device.bytes_per_us;
        io_device_observe(&cost, (struct io_device_sync){1, bytes, took_us, true}, 0);
    }
    return took_us;
}

static void tasks_share_a_budget_that_outlasts_the_latency(void **state)
{
    (void)state;
    for (uint32_t tasks = 1; tasks <= 2; tasks++) {
        assert_in_range(settled_wait_us(local, tasks), 3000, 6000);
        assert_in_range(settled_wait_us(distant, tasks), 17000, 24000);
    }
    for (uint32_t tasks = 1; tasks <= 8; tasks *= 2)
        assert_in_range(settled_wait_us(cloud, tasks), 5000, 6000);
}

/* A file whose pages another sync has just written takes no time. */
static void one_odd_sync_does_not_change_the_verdict(void **state)
{
    (void)state;
    struct io_device slow = {0};
    struct io_device fast = {0};
    for (int i = 1; i <= 1000; i++) {
        sync_small(&slow, i % 100 == 0 ? 10 : cloud.latency_us);
        sync_small(&fast, i % 100 == 0 ? 1000000 : local.latency_us);
        assert_true(io_device_is_slow(&slow));
        assert_false(io_device_is_slow(&fast));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_time_per_small_file_counts),
        cmocka_unit_test(tasks_share_a_budget_that_outlasts_the_latency),
        cmocka_unit_test(one_odd_sync_does_not_change_the_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
