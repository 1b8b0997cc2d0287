/* producer_window_test.c - how many syncs a follower needs for a producer's batches. */
#include "test/rig/core.h"

#include "core/replication/producer_window.h"

#define STEP_US   50
#define QUEUE_MAX 64

/* One producer, a leader and a follower. Each batch has one offset. */
struct model {
    int64_t in_flight_max; /* Of the producer. */
    int64_t send_us;       /* From one batch to the next, at least. */
    int64_t sync_us;       /* From a Fetch response to the follower's next request. */

    struct producer_window window;
    int64_t now_us, next_send_us, synced_us;
    int64_t end, fetched, committed;
    int64_t appended_us[QUEUE_MAX];
    bool waiting; /* The follower's request has been delayed. */
};

struct counts {
    int64_t batches, syncs, delays;
};

static void send_batch(struct model *model)
{
    if (model->end - model->committed >= model->in_flight_max) {
        model->next_send_us = model->now_us + model->send_us;
    } else if (model->now_us >= model->next_send_us) {
        model->appended_us[model->end++ % QUEUE_MAX] = model->now_us;
        model->next_send_us = model->now_us + model->send_us;
        producer_window_add(&model->window, model->now_us);
    }
}

static void serve_follower(struct model *model, struct counts *counts)
{
    if (model->now_us < model->synced_us) return;
    while (model->committed < model->fetched) {
        int64_t appended_us = model->appended_us[model->committed++ % QUEUE_MAX];
        producer_window_release(&model->window, model->committed, model->now_us - appended_us);
        counts->batches++;
    }
    if (model->fetched == model->end) return;
    int64_t until_us = producer_window_delay(&model->window, model->fetched, false, model->now_us);
    counts->delays += until_us > model->now_us && !model->waiting;
    model->waiting = until_us > model->now_us;
    if (model->waiting) return;
    if (until_us != 0) producer_window_miss(&model->window);
    model->fetched = model->end;
    model->synced_us = model->now_us + model->sync_us;
    counts->syncs++;
}

static struct counts run(struct model *model, int64_t batches)
{
    struct counts counts = {0};
    while (counts.batches < batches) {
        model->now_us += STEP_US;
        send_batch(model);
        serve_follower(model, &counts);
    }
    return counts;
}

static struct model warm(int64_t in_flight_max, int64_t send_us, int64_t sync_us)
{
    struct model model = {.in_flight_max = in_flight_max, .send_us = send_us, .sync_us = sync_us};
    (void)run(&model, 5000);
    return model;
}

static void a_full_window_takes_one_sync(void **state)
{
    for (int64_t size = 5; size <= 10; size += 5) {
        struct model model = {.in_flight_max = size, .send_us = 100, .sync_us = 3000};
        assert_int_equal(run(&model, 5 * size).syncs, 2 * 5 + 1);
        (void)run(&model, 10 * size);
        assert_int_equal(run(&model, 100 * size).syncs, 100);
    }
}

static void small_windows_and_fast_syncs_are_never_delayed(void **state)
{
    for (int64_t size = 1; size <= 5; size++) {
        struct model model = {
            .in_flight_max = size, .send_us = STEP_US, .sync_us = size < 5 ? 3000 : 400};
        assert_int_equal(run(&model, 5000).delays, 0);
    }
}

/* It sends at a fixed rate, or needs longer for its window than a delay lasts. */
static void a_producer_that_gains_nothing_is_rarely_delayed(void **state)
{
    for (int64_t send_us = 200; send_us <= 1500; send_us += STEP_US) {
        struct model model = warm(send_us < 700 ? QUEUE_MAX : 5, send_us, 3000);
        struct counts counts = run(&model, 20000);
        assert_in_range(counts.delays, 0, counts.syncs / 50);
    }
}

static void delays_end_when_the_load_changes(void **state)
{
    static const int64_t later_in_flight_max[] = {1, QUEUE_MAX};
    for (size_t i = 0; i < ARRAY_SIZE(later_in_flight_max); i++) {
        struct model model = warm(5, 200, 3000);
        model.in_flight_max = later_in_flight_max[i];
        assert_in_range(run(&model, 100).delays, 0, 1);
    }
}

static void a_pause_of_the_producer_does_not_end_the_delays(void **state)
{
    struct model model = warm(5, 200, 3000);
    while (!model.waiting) {
        model.now_us += STEP_US;
        send_batch(&model);
        serve_follower(&model, &(struct counts){0});
    }
    model.next_send_us += 100000;
    assert_in_range(run(&model, 500).syncs, 101, 104);
}

static void a_delay_waits_for_writes_and_other_replicas(void **state)
{
    struct model model = warm(5, 200, 3000);
    struct producer_window *window = &model.window;
    while (window->in_flight < 5)
        producer_window_add(window, model.now_us);
    int64_t end = model.committed, until_us = model.now_us + 3000 * 3 / 4;
    assert_int_equal(producer_window_delay(window, end, false, model.now_us), 0);
    assert_int_equal(producer_window_delay(window, end, true, model.now_us), until_us);
    assert_int_equal(producer_window_delay(window, end + 2, false, model.now_us + 1), until_us);
}

static void a_hung_disk_does_not_lengthen_a_delay(void **state)
{
    struct model model = warm(5, 200, 500000);
    assert_int_equal(producer_window_delay(&model.window, model.committed, true, model.now_us),
                     model.now_us + 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_window_takes_one_sync),
        cmocka_unit_test(small_windows_and_fast_syncs_are_never_delayed),
        cmocka_unit_test(a_producer_that_gains_nothing_is_rarely_delayed),
        cmocka_unit_test(delays_end_when_the_load_changes),
        cmocka_unit_test(a_pause_of_the_producer_does_not_end_the_delays),
        cmocka_unit_test(a_delay_waits_for_writes_and_other_replicas),
        cmocka_unit_test(a_hung_disk_does_not_lengthen_a_delay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
