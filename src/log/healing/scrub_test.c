/* scrub_test.c - when the scrubber reads what, in simulated time. */
#include "log/healing/healing.h"
#include "log/healing/segment_check.h"
#include "log/partition/segment_list.h"
#include "test/storage/rig/damage.h"
#include "test/storage/rig/simulated.h"

/* A small segment takes half a second at this rate. */
#define RATE        65536
#define INTERVAL_MS 70000
#define TURNS_MAX   100000

struct fixture {
    struct sim_world *world;
    struct rig *rig;
    struct log *log;
};

static void add_segments(struct rig *rig, struct log *log, int count)
{
    for (int i = 0; i < count; i++) {
        rig_append(rig, log, &(struct rig_batch){.count = 1, .value_bytes = 1000});
        rig_settle(rig);
    }
    log_set_high_watermark(log, log_end_assigned(log));
}

static void start(struct fixture *f)
{
    rig_start(f->rig);
    f->log = rig_log(f->rig);
    logs_scrub_configure(f->rig->logs, INTERVAL_MS, RATE);
}

static int set_up(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof(*f));
    f->world = rig_world(1);
    f->rig = rig_on(sim_node_new(f->world, "n"));
    f->rig->config.retention_ms = -1;
    format(f->rig);
    start(f);
    add_segments(f->rig, f->log, 20);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    rig_stop(f->rig);
    sim_world_free(f->world);
    free(f->rig);
    free(f);
    return 0;
}

#define RUN_UNTIL(f, condition)                                                                    \
    for (int turns = 0; !(condition); turns++) {                                                   \
        assert_true(turns < TURNS_MAX);                                                            \
        rig_turn((f)->rig);                                                                        \
    }

static uint64_t scrubbed_segments(const struct fixture *f)
{
    return logs_damage_totals(f->rig->logs).scrubbed_bytes / f->log->segments[0]->size_bytes;
}

static void a_scrub_ends_although_the_log_grows_faster(void **state)
{
    struct fixture *f = *state;
    for (uint64_t read = 1; read <= 20; read++) {
        RUN_UNTIL(f, scrubbed_segments(f) >= read);
        add_segments(f->rig, f->log, 2);
    }
    RUN_UNTIL(f, f->log->scrub.done_wall_ms > 0);
    assert_int_equal(scrubbed_segments(f), 20);
}

static void a_restart_keeps_the_end_of_a_scrub(void **state)
{
    struct fixture *f = *state;
    RUN_UNTIL(f, scrubbed_segments(f) == 15);
    rig_stop(f->rig);
    start(f);
    int64_t reached = f->log->scrub.offset;
    assert_in_range(reached, 1, 15);
    add_segments(f->rig, f->log, 10);
    RUN_UNTIL(f, f->log->scrub.done_wall_ms > 0);
    assert_int_equal(scrubbed_segments(f), 20 - reached);
}

static void a_request_pauses_the_scheduled_scrub(void **state)
{
    struct fixture *f = *state;
    struct logs_replica replica = {.topic = VIEW("other"),
                                   .topic_id = {{1}},
                                   .config = &f->rig->config,
                                   .directory = LOG_DIRECTORY_ANY,
                                   .is_new = true};
    struct log *other = NULL;
    RUN_UNTIL(f, scrubbed_segments(f) == 2);
    assert_int_equal(logs_replica(f->rig->logs, &replica, &other), LOG_OK);
    RUN_UNTIL(f, log_open(other) == LOG_OK);
    add_segments(f->rig, other, 8);
    int64_t reached = f->log->scrub.offset;
    log_scrub(other);
    RUN_UNTIL(f, log_scrub_left_bytes(other) == 0);
    assert_in_range(f->log->scrub.offset, reached, reached + 1);
    RUN_UNTIL(f, f->log->scrub.done_wall_ms > 0);
    assert_int_equal(scrubbed_segments(f), 28);
}

static void a_request_starts_the_same_log_again(void **state)
{
    struct fixture *f = *state;
    RUN_UNTIL(f, scrubbed_segments(f) == 5);
    log_scrub(f->log);
    RUN_UNTIL(f, log_scrub_left_bytes(f->log) == 0);
    assert_int_equal(scrubbed_segments(f), 25);
}

static void a_log_that_retention_has_closed_is_scrubbed(void **state)
{
    struct fixture *f = *state;
    rig_stop(f->rig);
    f->rig->options.retention_interval_ms = 300;
    start(f);
    uint64_t size_bytes = f->log->size_bytes;
    f->log->background = true;
    RUN_UNTIL(f, f->log->state == LOG_CLOSED);
    RUN_UNTIL(f, f->log->scrub.done_wall_ms > 0);
    assert_int_equal(logs_damage_totals(f->rig->logs).scrubbed_bytes, size_bytes);
    RUN_UNTIL(f, f->log->state == LOG_CLOSED);
}

static void compaction_ends_only_the_checks_of_the_segments_that_it_replaces(void **state)
{
    struct fixture *f = *state;
    struct segment_check *checks[3];
    const uint32_t segments[] = {0, 10, 19};
    for (int i = 0; i < 3; i++)
        assert_int_equal(segment_check_new(f->log->segments[segments[i]], true, &checks[i]),
                         LOG_OK);
    f->log->config.cleanup_compact = true;
    RUN_UNTIL(f, f->log->checkpoint.cleaner == 19);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(segment_check_applies(checks[i]), segments[i] == 19);
        assert_int_equal(segment_check_was_superseded(checks[i]), segments[i] != 19);
        segment_check_free(checks[i]);
    }
}

/* After a restart, nothing has compared the segment with the leader epochs yet. */
static void compact_after_a_flipped_epoch(struct fixture *f, int64_t base, uint32_t at_bytes)
{
    rig_stop(f->rig);
    flip(f->rig, base, at_bytes + BATCH_AT_MAGIC - 1, 2);
    f->rig->config.cleanup_compact = true;
    start(f);
    logs_scrub_configure(f->rig->logs, 0, RATE);
    log_set_high_watermark(f->log, f->log->end);
}

static void compaction_does_not_copy_a_flipped_epoch_before_the_first_scrub(void **state)
{
    struct fixture *f = *state;
    roll(f->rig, f->log);
    rig_fill(f->rig, f->log, 3, BATCH_BYTES);
    roll(f->rig, f->log);
    compact_after_a_flipped_epoch(f, 20, BATCH_BYTES);
    RUN_UNTIL(f, log_damaged_range(f->log, 0) != NULL || f->log->checkpoint.cleaner == 23);
    assert_int_not_equal(f->log->checkpoint.cleaner, 23);
    heal(f->rig, f->log, log_damaged_range(f->log, 0));
    RUN_UNTIL(f, f->log->checkpoint.cleaner == 23);
}

/* A segment's only batch has no neighbour that could show which side is wrong. */
static void compaction_goes_on_if_the_check_cannot_blame_the_batch(void **state)
{
    struct fixture *f = *state;
    compact_after_a_flipped_epoch(f, 5, 0);
    RUN_UNTIL(f, f->log->checkpoint.cleaner == 19);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_scrub_ends_although_the_log_grows_faster),
        TEST(a_restart_keeps_the_end_of_a_scrub),
        TEST(a_request_pauses_the_scheduled_scrub),
        TEST(a_request_starts_the_same_log_again),
        TEST(a_log_that_retention_has_closed_is_scrubbed),
        TEST(compaction_ends_only_the_checks_of_the_segments_that_it_replaces),
        TEST(compaction_does_not_copy_a_flipped_epoch_before_the_first_scrub),
        TEST(compaction_goes_on_if_the_check_cannot_blame_the_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
