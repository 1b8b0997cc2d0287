/* move_seed_test.c - the producer state that a future replica starts with. */
#include "test/storage/rig/jobs.h"

static void test_move_of_compacted_log_keeps_producers(void **state)
{
    (void)state;
    for (int ended = 0; ended < 2; ended++) {
        struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, true);
        jobs_append(jobs, (struct entry){.kind = IDEMPOTENT, .producer_id = 8});
        jobs_append(jobs, (struct entry){.kind = TRANSACTIONAL, .producer_id = 7});
        jobs_roll(jobs);
        if (ended) jobs_append(jobs, (struct entry){.kind = COMMIT, .producer_id = 7});
        jobs_fill(jobs, 3);
        jobs_commit(jobs);
        jobs_delete_records(jobs, 2);
        jobs_await(jobs, jobs->log->segments[0]->base == 2);
        jobs_move(jobs);
        jobs_change(jobs, log_truncate, 4);
        assert_non_null(producers_find(&jobs->log->producers, 8));
        assert_int_equal(producers_first_unstable(&jobs->log->producers), ended ? -1 : 1);
        jobs_free(jobs);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_move_of_compacted_log_keeps_producers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
