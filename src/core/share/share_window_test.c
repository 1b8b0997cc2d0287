/* share_window_test.c - the share window and the merge of state batches. */
#include "test/rig/core.h"

#include "core/share/share_window.h"

#define OFFSETS   400
#define LOG_BATCH 5

static struct rig_mem heap, scratch;
static struct arena arena;
static struct step random_source;
static struct share_limits limits;
static struct share_window w;

static int setup(void **state)
{
    rig_mem_init(&heap);
    rig_mem_init(&scratch);
    arena_init(&arena, &scratch.mem, 0);
    random_source = (struct step){
        .random = {1, 2}
    };
    limits = (struct share_limits){
        .lock_ms = 100, .locks_max = 40, .deliveries_max = 7, .renewable = true};
    share_window_init(&w, &heap.mem, &limits);
    return 0;
}

static int teardown(void **state)
{
    share_window_free(&w);
    arena_free(&arena);
    return mem_used(&heap.mem) == 0 ? 0 : -1;
}

static int64_t below(int64_t bound)
{
    return (int64_t)(step_random(&random_source) >> 8) % bound;
}

static share_batch batch_of(int64_t first, int64_t last, int64_t state, int64_t count)
{
    return (share_batch){.first_offset = first,
                         .last_offset = last,
                         .delivery_state = (int8_t)state,
                         .delivery_count = (int16_t)count};
}

static struct share_acquisition fetch(uint64_t member, int64_t records_max, bool exact)
{
    struct share_acquisition a = {.arena = &arena,
                                  .member = member,
                                  .records_max = records_max,
                                  .exact = exact,
                                  .batch_size = 500};
    for (int64_t at = share_window_next(&w) / LOG_BATCH * LOG_BATCH; at < OFFSETS && !a.stopped;
         at += LOG_BATCH)
        share_window_acquire(&w, &a, at, at + LOG_BATCH - 1);
    share_window_acquire_end(&w);
    return a;
}

static enum kafka_error ack(uint64_t member,
                            int64_t first,
                            int64_t last,
                            int8_t type,
                            int64_t now_ms)
{
    struct share_fetch_request_acknowledgement_batch batch = {.first_offset = first,
                                                              .last_offset = last,
                                                              .acknowledge_types.items = &type,
                                                              .acknowledge_types.count = 1};
    return share_window_acknowledge(&w, member, (struct share_acks){&batch, 1}, now_ms);
}

static void merge_keeps_the_highest_state_of_each_offset(void **state)
{
    for (int round = 0; round < 500; round++) {
        share_batch in[9];
        int expected[64] = {0}, actual[64] = {0};
        int64_t start = below(20) - 1;
        for (size_t i = 0; i < ARRAY_SIZE(in); i++) {
            int64_t first = below(50), kind = below(15);
            in[i] = batch_of(first, first + below(10), kind % 5, kind / 5);
            for (int64_t at = MAX(first, start); at <= in[i].last_offset; at++)
                expected[at] = MAX(expected[at], (int)kind + 1);
        }
        struct share_batches out = share_batches_merge(&arena, (struct share_batches){in, 4},
                                                       (struct share_batches){in + 4, 5}, start);
        for (const share_batch *b = out.items; b < out.items + out.count; b++)
            for (int64_t at = b->first_offset; at <= b->last_offset; at++)
                actual[at] += b->delivery_count * 5 + b->delivery_state + 1;
        assert_memory_equal(expected, actual, sizeof(actual));
    }
}

static void failing_records_are_delivered_in_smaller_sets(void **state)
{
    static const int expected[][3] = {
        {15, 24, 5},
        {15, 19, 6},
        {15, 15, 7},
        {16, 16, 7},
        {17, 17, 7},
        {18, 18, 7},
        {19, 19, 7},
        {20, 24, 6}
    };
    share_batch stored = batch_of(15, 34, SHARE_AVAILABLE, 4);
    assert_true(share_window_load(&w, 15, (struct share_batches){&stored, 1}));
    for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
        struct share_acquisition a = fetch(1, 500, false);
        assert_int_equal(a.acquired_count, 1);
        int actual[] = {(int)a.acquired->first_offset, (int)a.acquired->last_offset,
                        a.acquired->delivery_count};
        assert_memory_equal(actual, expected[i], sizeof(actual));
        share_window_expire(&w, 100);
    }
    assert_int_equal(w.start, 20);
}

static void a_failed_write_restores_the_lock(void **state)
{
    struct share_state write;
    share_window_skip_to(&w, 0);
    assert_int_equal(fetch(1, 5, false).records, 5);
    assert_int_equal(ack(1, 0, 1, SHARE_ACK_RENEW, 90), KAFKA_NONE);
    assert_int_equal(ack(1, 2, 4, SHARE_ACK_ACCEPT, 90), KAFKA_NONE);
    assert_int_equal(ack(1, 4, 4, SHARE_ACK_RELEASE, 90), KAFKA_INVALID_RECORD_STATE);
    share_window_write_begin(&w, &arena, &write);
    assert_int_equal(write.delivery_complete_count, 3);
    share_window_expire(&w, 100);
    assert_int_equal(share_window_next(&w), 5);
    share_window_write_end(&w, false);
    share_window_expire(&w, 189);
    assert_int_equal(share_window_next(&w), 2);
    share_window_expire(&w, 190);
    assert_int_equal(share_window_next(&w), 0);
}

struct model {
    uint64_t holder[OFFSETS];
    bool sent[OFFSETS], confirmed[OFFSETS]; /* An ACCEPT. */
    int64_t start;                          /* At the share coordinator. */
    struct share_batches stored;
};

static void model_fetch(struct model *m, uint64_t member)
{
    bool exact = below(2) == 0;
    struct share_acquisition a = fetch(member, 1 + below(12), exact);
    assert_true(!exact || a.records <= a.records_max);
    for (int32_t i = 0; i < a.acquired_count; i++) {
        for (int64_t at = a.acquired[i].first_offset; at <= a.acquired[i].last_offset; at++) {
            assert_true(m->holder[at] == 0 && !m->confirmed[at]);
            m->holder[at] = member;
        }
    }
}

/* A write fails, succeeds without a response, or succeeds. */
static void model_ack(struct model *m)
{
    int64_t first = w.start + below(15), last = first + below(3), outcome = below(8);
    bool accept = below(3) > 0;
    struct share_state write;
    if (last >= OFFSETS || ack(m->holder[first], first, last,
                               accept ? SHARE_ACK_ACCEPT : SHARE_ACK_RELEASE, 0) != KAFKA_NONE)
        return;
    share_window_write_begin(&w, &arena, &write);
    if (outcome > 0) {
        m->start = MAX(m->start, write.start_offset);
        m->stored = share_batches_merge(&arena, m->stored, write.state_batches, m->start);
    }
    share_window_write_end(&w, outcome > 1);
    for (int64_t at = last; at >= first; at--) {
        assert_true(m->holder[at] != 0 && m->holder[at] == m->holder[first]);
        m->sent[at] |= accept;
        m->confirmed[at] = accept && outcome > 1;
        if (outcome > 1) m->holder[at] = 0;
    }
}

static void model_reload(struct model *m)
{
    heap.fail_in = -1;
    share_window_free(&w);
    share_window_init(&w, &heap.mem, &limits);
    assert_true(share_window_load(&w, m->start, m->stored));
    memset(m->holder, 0, sizeof(m->holder));
}

static void model_step(struct model *m)
{
    int64_t kind = below(100);
    uint64_t member = 1 + (uint64_t)below(3);
    heap.fail_in = below(10) == 0 ? below(3) : -1;
    if (kind == 0) {
        model_reload(m);
    } else if (kind < 4) {
        share_window_release(&w, member);
        for (int at = 0; at < OFFSETS; at++)
            if (m->holder[at] == member) m->holder[at] = 0;
    } else if (kind < 25) {
        model_fetch(m, member);
    } else {
        model_ack(m);
    }
}

static void no_record_is_lost_or_shared_despite_failures(void **state)
{
    limits.deliveries_max = 10000;
    for (int round = 0; round < 30; round++) {
        struct model m = {0};
        arena_reset(&arena);
        model_reload(&m);
        for (int i = 0; i < 100000 && w.start < OFFSETS; i++)
            model_step(&m);
        assert_int_equal(w.start, OFFSETS);
        assert_null(memchr(m.sent, false, OFFSETS));
    }
}

/* Retention moves the log start at any moment. Each confirmed rejection still gets its letter. */
static void retention_loses_no_dead_letter(void **state)
{
    limits.dead_letters = true;
    limits.deliveries_max = 10000;
    for (int round = 0; round < 50; round++) {
        bool rejected[OFFSETS] = {0}, lettered[OFFSETS] = {0};
        int64_t log_start = 0;
        struct share_state write;
        struct share_dead_letter letters[3];
        arena_reset(&arena);
        model_reload(&(struct model){0});
        while (w.start < OFFSETS) {
            int64_t offset = MAX(w.start + below(12) - 2, 0), kind = below(20);
            if (kind < 2) log_start = MIN(log_start + below(2) * below(20), OFFSETS);
            if (kind == 2) share_window_release(&w, 1);
            assert_true(share_window_follow_log_start(&w, log_start));
            assert_true(share_window_next(&w) >= log_start);
            if (kind > 15) fetch(1, 4, true);
            bool confirmed = ack(1, offset, offset, SHARE_ACK_REJECT, 0) == KAFKA_NONE;
            if (confirmed) rejected[offset] = true;
            share_window_write_begin(&w, &arena, &write);
            assert_true(share_window_follow_log_start(&w, log_start));
            share_window_write_end(&w, true);
            int32_t count = kind % 3 == 0 ? share_window_dead_letters(&w, letters, 3) : 0;
            for (int32_t i = 0; i < count; i++)
                lettered[letters[i].offset] = true;
            share_window_archive(&w, letters, count);
        }
        assert_memory_equal(rejected, lettered, sizeof(rejected));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(merge_keeps_the_highest_state_of_each_offset, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(failing_records_are_delivered_in_smaller_sets, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_failed_write_restores_the_lock, setup, teardown),
        cmocka_unit_test_setup_teardown(no_record_is_lost_or_shared_despite_failures, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(retention_loses_no_dead_letter, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
