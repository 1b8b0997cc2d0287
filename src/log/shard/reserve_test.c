/* reserve_test.c - what a start finds of the last run's reserve. */
#include "log/shard/reserve.h"

#include "test/storage/rig/rig.h"

static void released_files_do_not_count_after_a_restart(void **state)
{
    struct rig *rig = *state;
    rig_stop(rig);
    const struct reserve_options options = {
        .directory = rig->dir, .max_bytes = 4U << 20U, .directory_count = 1, .for_start = true};
    struct reserve before = {.lock = PTHREAD_MUTEX_INITIALIZER};
    reserve_open(&before, rig->io, &options);
    assert_int_equal(reserve_refill(&before, rig->io, 0), 1);
    assert_true(reserve_release(&before, rig->io, 1U << 20U, RESERVE_KEEP_START));
    assert_true(before.filled_count < before.file_count);

    struct reserve after = {.lock = PTHREAD_MUTEX_INITIALIZER};
    reserve_open(&after, rig->io, &options);
    assert_int_equal(after.existing_count, before.file_count);
    assert_int_equal(after.filled_count, before.filled_count);
    rig_start(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(released_files_do_not_count_after_a_restart, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
