/* move_room_test.c - the disk limit deletes no records for an unfinished copy. */
#include "log/log_room.h"
#include "log/partition/roll.h"
#include "log/replica/move.h"
#include "test/storage/rig/jobs.h"

#define LIMIT_BYTES (4U << 20)
#define TURNS       500

static struct jobs *limited(void)
{
    struct jobs *jobs = jobs_new(1, LOG_ACK_SYNC, false);
    jobs->limit_bytes = LIMIT_BYTES;
    jobs_stop_and_start(jobs);
    return jobs;
}

static void fill_to(struct jobs *jobs, uint64_t stored_bytes)
{
    while (logs_stored_bytes(jobs->rig->logs) < stored_bytes) {
        jobs_append(jobs, (struct entry){.count = 200});
        jobs_commit(jobs);
    }
}

static void an_incoming_log_counts_once_it_is_complete(void **state)
{
    struct jobs *jobs = limited();
    log_set_incoming(jobs->log, true);
    fill_to(jobs, LIMIT_BYTES);
    assert_false(logs_have_room(jobs->rig->logs, 0));
    jobs_change(jobs, log_truncate, jobs->entries[jobs->count - 1].offset);
    jobs_turns(jobs, TURNS);
    assert_int_equal(jobs->log->start, 0);
    assert_int_equal(jobs->rig->logs->space.incoming, jobs->log->size_bytes);
    log_set_incoming(jobs->log, false);
    jobs_await(jobs, jobs->log->start > 0);
    jobs_stop(jobs);
    jobs_free(jobs);
}

static void a_move_between_directories_waits_for_room(void **state)
{
    struct jobs *jobs = limited();
    fill_to(jobs, LIMIT_BYTES - LIMIT_BYTES / 8);
    jobs_move_begin(jobs);
    jobs_turns(jobs, TURNS);
    assert_int_equal(jobs->log->start, 0);
    assert_int_equal(log_directory(jobs->log), 0);
    int64_t start = jobs->entries[jobs->count - 2].offset;
    jobs_delete_records(jobs, start);
    jobs_await(jobs, log_directory(jobs->log) == 1);
    assert_int_equal(jobs->log->start, start);
    jobs_stop(jobs);
    jobs_free(jobs);
}

static void a_log_takes_room_before_it_is_loaded(void **state)
{
    struct jobs *jobs = limited();
    struct rig *rig = jobs->rig;
    fill_to(jobs, LIMIT_BYTES - LIMIT_BYTES / 8);
    jobs_stop(jobs);
    jobs_start_unloaded(jobs);
    assert_false(logs_have_room(rig->logs, LIMIT_BYTES / 4));
    for (; log_open(jobs->log) == LOG_LATER; jobs_turns(jobs, 1))
        assert_false(logs_have_room(rig->logs, LIMIT_BYTES / 4));
    assert_true(logs_have_room(rig->logs, 0));
    jobs_stop(jobs);
    jobs_free(jobs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_takes_room_before_it_is_loaded),
        cmocka_unit_test(an_incoming_log_counts_once_it_is_complete),
        cmocka_unit_test(a_move_between_directories_waits_for_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
