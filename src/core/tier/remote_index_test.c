/* remote_index_test.c - the index, and the policy that decides from it. */
#include "core/tier/remote_index.h"

#include "base/bytes.h"
#include "core/tier/remote_fence.h"
#include "core/tier/remote_history.h"
#include "core/tier/remote_removal.h"
#include "core/tier/remote_survey.h"
#include "test/rig/core.h"

#define EPOCHS(...)                                                                                \
    (const struct remote_epoch[]){__VA_ARGS__},                                                    \
        sizeof((struct remote_epoch[]){__VA_ARGS__}) / sizeof(struct remote_epoch)

enum { BYTES_PER_OFFSET = 10, NONE = -1 };

struct rig {
    struct rig_mem mem;
    struct remote_index index;
    struct remote_log log;
};

static int set_up(void **state)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    rig_mem_init(&rig->mem);
    remote_index_init(&rig->index, &rig->mem.mem, 1);
    rig->log.index = &rig->index;
    rig->log.retention = (struct remote_limits){-1, -1};
    *state = rig;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    remote_index_free(&rig->index);
    assert_int_equal(mem_used(&rig->mem.mem), 0);
    free(rig);
    return 0;
}

static struct uuid id_of(int64_t number)
{
    struct uuid id = {{0}};
    store_be32(id.bytes, (uint32_t)number);
    return id;
}

static int64_t number_of(const struct remote_segment *segment)
{
    return segment == NULL ? NONE : (int64_t)load_be32(segment->id.bytes);
}

static void update(struct rig *rig, int64_t number, enum remote_state state)
{
    struct remote_segment segment = {
        .id = id_of(number), .custom_metadata = VIEW_NULL, .state = (uint8_t)state};
    assert_true(remote_index_apply(&rig->index, &segment));
}

/* The segment starts with its first epoch. Its largest timestamp is its end offset. */
static void start(struct rig *rig,
                  int64_t number,
                  int64_t end,
                  const struct remote_epoch *epochs,
                  size_t count)
{
    struct remote_segment segment = {
        .id = id_of(number),
        .offset_first = epochs[0].start,
        .offset_end = end,
        .max_timestamp_ms = end,
        .content_crc = (uint32_t)end,
        .custom_metadata = VIEW_NULL,
        .epochs = epochs,
        .epoch_count = (uint32_t)count,
        .size_bytes = (uint32_t)(end - epochs[0].start) * BYTES_PER_OFFSET,
    };
    assert_true(remote_index_apply(&rig->index, &segment));
}

static void copy(struct rig *rig,
                 int64_t number,
                 int64_t end,
                 const struct remote_epoch *epochs,
                 size_t count)
{
    start(rig, number, end, epochs, count);
    update(rig, number, REMOTE_COPY_FINISHED);
    remote_index_set_objects(&rig->index, id_of(number), REMOTE_OBJECTS_FOUND);
}

/* The log starts with its first epoch, and is led in its last. */
static void lead(struct rig *rig,
                 int64_t local,
                 int64_t end,
                 const struct remote_epoch *epochs,
                 size_t count)
{
    rig->log.lineage = (struct remote_lineage){epochs, (uint32_t)count, end};
    rig->log.leader_epoch = epochs[count - 1].epoch;
    rig->log.log_start = epochs[0].start;
    rig->log.local_start = local;
    rig->log.copied_end =
        remote_index_covered_end(&rig->index, &rig->log.lineage, local, REMOTE_USE_COUNT_AS_COPIED);
}

static void expect_find(struct rig *rig, int64_t offset, int64_t number, int64_t end)
{
    int64_t found_end = 0;
    const struct remote_segment *segment =
        remote_index_find(&rig->index, &rig->log.lineage, offset, &found_end);
    assert_int_equal(number_of(segment), number);
    if (segment != NULL) assert_int_equal(found_end, end);
}

static int64_t removable(struct rig *rig, struct remote_authority authority)
{
    return number_of(remote_removal_next(&rig->log, &authority).segment);
}

static int64_t garbage(struct rig *rig, int64_t common_start)
{
    return removable(rig, (struct remote_authority){REMOTE_MANDATE_TIERED, common_start, false});
}

static void delete_segment(struct rig *rig, int64_t number)
{
    update(rig, number, REMOTE_DELETE_STARTED);
    update(rig, number, REMOTE_DELETE_FINISHED);
}

static int64_t retain(struct rig *rig, int64_t ms, int64_t bytes, uint64_t uncopied_bytes)
{
    struct remote_log log = rig->log;
    log.retention = (struct remote_limits){ms, bytes};
    return remote_policy_log_start(&log, uncopied_bytes);
}

static void test_invalid_and_repeated_steps_are_skipped(void **state)
{
    struct rig *rig = *state;
    update(rig, 1, REMOTE_COPY_FINISHED);
    start(rig, 1, 100, EPOCHS({0, 0}));
    lead(rig, 0, 200, EPOCHS({0, 0}));
    expect_find(rig, 0, NONE, 0);
    update(rig, 1, REMOTE_DELETE_FINISHED);
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 1, 100, EPOCHS({0, 0}));
    expect_find(rig, 99, 1, 100);
    assert_int_equal(rig->index.finished_bytes, 1000);
    update(rig, 1, REMOTE_DELETE_STARTED);
    update(rig, 1, REMOTE_COPY_FINISHED);
    expect_find(rig, 0, NONE, 0);
    assert_int_equal(rig->index.finished_segments, 0);
    assert_int_equal(garbage(rig, 0), 1);
    update(rig, 1, REMOTE_DELETE_FINISHED);
    assert_int_equal(remote_index_count(&rig->index), 0);
}

/* After an unclean election, a Kafka leader copies only from its segment with the divergence. */
static void test_the_common_part_of_a_segment_counts_before_a_valid_one(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 60, EPOCHS({0, 0}));
    lead(rig, 0, 100, EPOCHS({0, 0}, {30, 2}));
    assert_int_equal(rig->log.copied_end, 0);
    copy(rig, 2, 90, EPOCHS({30, 2}));
    lead(rig, 0, 100, EPOCHS({0, 0}, {30, 2}));
    assert_int_equal(rig->log.copied_end, 90);
}

static void test_an_abandoned_branch_is_never_served_and_finally_deleted(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 2, 200, EPOCHS({100, 0}));
    copy(rig, 3, 300, EPOCHS({200, 0}, {250, 1}));
    lead(rig, 120, 220, EPOCHS({0, 0}, {150, 2}));
    expect_find(rig, 110, 2, 150);
    expect_find(rig, 150, NONE, 0);
    assert_int_equal(rig->log.copied_end, 120);

    copy(rig, 4, 180, EPOCHS({100, 0}, {150, 2}));
    lead(rig, 120, 220, EPOCHS({0, 0}, {150, 2}));
    expect_find(rig, 110, 4, 180);
    assert_int_equal(number_of(remote_index_find_epoch(&rig->index, 0, 149)), 4);
    assert_int_equal(rig->log.copied_end, 180);
    assert_int_equal(garbage(rig, 0), NONE);

    lead(rig, 180, 220, EPOCHS({180, 2}));
    rig->log.retention.ms = 1000;
    rig->log.wall_ms = 1301;
    for (int64_t expected = 1; expected <= 4; expected++) {
        assert_int_not_equal(garbage(rig, 180), NONE);
        delete_segment(rig, garbage(rig, 180));
    }
    assert_int_equal(remote_index_count(&rig->index), 0);
}

static void test_a_former_leaders_copy_is_deleted_only_when_others_cover_it(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 100, EPOCHS({0, 0}));
    remote_index_set_objects(&rig->index, id_of(1),
                             REMOTE_OBJECTS_GONE); /* It has no log object. */
    copy(rig, 2, 60, EPOCHS({0, 0}));
    lead(rig, 0, 200, EPOCHS({0, 0}, {150, 1}));
    assert_int_equal(garbage(rig, 0), NONE);
    lead(rig, 100, 200, EPOCHS({0, 0}, {150, 1})); /* Neither has the local log. */
    assert_int_equal(garbage(rig, 0), NONE);
    copy(rig, 3, 120, EPOCHS({60, 0}));
    lead(rig, 0, 200, EPOCHS({0, 0}, {150, 1}));
    assert_int_equal(garbage(rig, 0), 1);
    remote_index_condemn(&rig->index, id_of(1));
    update(rig, 1, REMOTE_COPY_FINISHED);
    expect_find(rig, 0, 2, 60);
}

static void test_a_deposed_leader_leaves_later_epochs_alone(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 100, EPOCHS({50, 1}));
    copy(rig, 2, 50, EPOCHS({0, 0}, {40, 1}));
    lead(rig, 120, 200, EPOCHS({120, 0}));
    assert_int_equal(garbage(rig, 120), NONE);
    assert_int_equal(
        removable(rig, (struct remote_authority){REMOTE_MANDATE_TIERING_OFF, 120, true}), NONE);
}

static void test_a_fenced_leader_only_finishes_recorded_deletions(void **state)
{
    struct rig *rig = *state;
    struct remote_authority off = {REMOTE_MANDATE_TIERING_OFF, 100, true};
    copy(rig, 1, 100, EPOCHS({0, 0}));
    lead(rig, 100, 200, EPOCHS({100, 0}));
    assert_int_equal(removable(rig, off), 1);
    assert_int_equal(
        removable(rig, (struct remote_authority){REMOTE_MANDATE_TIERING_OFF, 100, false}), NONE);
    assert_int_equal(removable(rig, (struct remote_authority){REMOTE_MANDATE_NONE, 100, true}),
                     NONE);
    remote_index_condemn(&rig->index, id_of(1));
    rig->log.fence_epoch = 1;
    assert_int_equal(removable(rig, off), NONE);
    assert_int_equal(garbage(rig, 100), NONE);
    update(rig, 1, REMOTE_DELETE_STARTED);
    assert_int_equal(removable(rig, (struct remote_authority){REMOTE_MANDATE_NONE, -1, false}), 1);
}

static void test_the_fence_voids_deletions_of_earlier_epochs(void **state)
{
    struct remote_fence fence = {0};
    struct remote_stamp old = {.flags = REMOTE_STAMP_PRESENT, .leader_epoch = 1};
    struct remote_stamp new = {.flags = REMOTE_STAMP_PRESENT, .leader_epoch = 2};
    struct remote_segment known = {
        .state = REMOTE_COPY_FINISHED, .stamped = true, .leader_epoch = 1};
    remote_fence_apply(&fence, &old);
    assert_true(remote_fence_admits(&fence, &old, REMOTE_DELETE_STARTED, &known));
    assert_true(remote_fence_outdated(&fence, &new));
    remote_fence_apply(&fence, &new);
    remote_fence_apply(&fence, &old);
    assert_false(remote_fence_outdated(&fence, &new) || remote_fence_outdated(&fence, &old));
    assert_false(remote_fence_admits(&fence, &old, REMOTE_DELETE_STARTED, &known));
    assert_true(
        remote_fence_admits(&fence, &(struct remote_stamp){0}, REMOTE_DELETE_STARTED, &known));
    known.state = REMOTE_COPY_STARTED;
    assert_true(remote_fence_admits(&fence, &old, REMOTE_DELETE_STARTED, &known));
    known.leader_epoch = 2;
    assert_false(remote_fence_admits(&fence, &old, REMOTE_DELETE_STARTED, &known));
    remote_fence_apply(&fence,
                       &(struct remote_stamp){.flags = REMOTE_STAMP_PRESENT | REMOTE_STAMP_RESET});
    assert_int_equal(remote_fence_epoch(&fence), -1);
}

static void test_a_retention_that_nobody_shortened_is_lost(void **state)
{
    struct remote_fence fence = {
        .latest = {REMOTE_STAMP_PRESENT, 0, 50, {1000, REMOTE_RETENTION_UNSET}, {0, 70}}
    };
    struct remote_limits shorter = {999, REMOTE_RETENTION_UNSET};
    assert_true(remote_fence_retention_lost(&fence, shorter, 49));
    assert_false(remote_fence_retention_lost(&fence, shorter, 50));
    assert_true(remote_fence_retention_lost(
        &fence, (struct remote_limits){REMOTE_RETENTION_UNSET, -1}, 49));
    assert_true(remote_fence_retention_lost(&fence, (struct remote_limits){1000, 5}, 49));
    assert_true(remote_fence_defaults_lost(&fence, (struct remote_limits){-1, 69}, 49));
    assert_false(remote_fence_defaults_lost(&fence, (struct remote_limits){-1, 69}, 50));
    assert_false(remote_fence_defaults_lost(&fence, (struct remote_limits){1, 70}, 49));
    fence.latest.flags |= REMOTE_STAMP_RETENTION_LOST;
    assert_true(remote_fence_retention_lost(&fence, shorter, 50));
    assert_false(remote_fence_retention_lost(&fence, (struct remote_limits){1001, -1}, 49));
}

static void test_an_unfinished_copy_of_another_branch_stays(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 100, EPOCHS({0, 0}));
    start(rig, 2, 200, EPOCHS({100, 0}));
    copy(rig, 3, 300, EPOCHS({0, 0}, {50, 1}));
    lead(rig, 300, 400, EPOCHS({0, 0}, {50, 1}));
    assert_int_equal(garbage(rig, 0), NONE);
    lead(rig, 300, 400, EPOCHS({150, 1}));
    assert_int_equal(garbage(rig, 150), 1);
    delete_segment(rig, 1);
    assert_int_equal(garbage(rig, 150), NONE);
}

static void test_a_failed_copy_stays_if_the_log_has_lost_its_records(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 200, EPOCHS({100, 0}));
    update(rig, 1, REMOTE_DELETE_STARTED);
    lead(rig, 0, 200, EPOCHS({0, 0}));
    assert_int_equal(garbage(rig, 0), 1);
    lead(rig, 0, 150, EPOCHS({0, 0}));
    assert_int_equal(garbage(rig, 0), NONE);
    lead(rig, 0, 300, EPOCHS({0, 0}, {150, 1}));
    assert_int_equal(garbage(rig, 0), NONE);
    assert_int_equal(
        removable(rig, (struct remote_authority){REMOTE_MANDATE_TOPIC_DELETED, 0, false}), 1);
    lead(rig, 200, 300, EPOCHS({200, 1}));
    assert_int_equal(garbage(rig, 200), 1);
}

static void test_only_verified_copies_replace_an_incomplete_one(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 100, EPOCHS({0, 0}));
    start(rig, 2, 100, EPOCHS({0, 0}));
    update(rig, 2, REMOTE_COPY_FINISHED);
    lead(rig, 100, 200, EPOCHS({0, 0}));
    assert_int_equal(garbage(rig, 0), NONE);
    assert_int_equal(number_of(remote_removal_unverified(&rig->log)), 2);
    remote_index_set_objects(&rig->index, id_of(2), REMOTE_OBJECTS_GONE);
    assert_int_equal(garbage(rig, 0), NONE);
    lead(rig, 0, 200, EPOCHS({0, 0}));
    assert_int_equal(rig->log.copied_end, 0);
    copy(rig, 3, 100, EPOCHS({0, 0}));
    assert_null(remote_removal_unverified(&rig->log));
    for (int64_t number = 1; number <= 2; number++) {
        assert_int_equal(garbage(rig, 0), number);
        delete_segment(rig, number);
    }
    assert_int_equal(garbage(rig, 0), NONE);
}

static void test_an_unfinished_copy_that_may_have_other_records_stays(void **state)
{
    struct rig *rig = *state;
    start(rig, 1, 80, EPOCHS({0, 0}));
    copy(rig, 2, 100, EPOCHS({0, 0}));
    lead(rig, 100, 200, EPOCHS({0, 0}));
    assert_int_equal(garbage(rig, 0), NONE);
    assert_int_equal(number_of(remote_removal_unverified(&rig->log)), 1);
    remote_index_set_objects(&rig->index, id_of(1), REMOTE_OBJECTS_INCOMPLETE);
    assert_null(remote_removal_unverified(&rig->log));
    assert_int_equal(garbage(rig, 0), NONE);
    assert_int_equal(garbage(rig, 80), 1);
    remote_index_set_objects(&rig->index, id_of(1), REMOTE_OBJECTS_GONE);
    assert_int_equal(garbage(rig, 0), 1);
    update(rig, 1, REMOTE_COPY_FINISHED); /* By a former leader. */
    assert_int_equal(garbage(rig, 0), NONE);
}

static void test_a_deleted_segment_is_not_counted_as_copied(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 2, 200, EPOCHS({100, 0}));
    delete_segment(rig, 1);
    lead(rig, 0, 300, EPOCHS({0, 0}));
    assert_int_equal(rig->log.copied_end, 0);
    assert_int_equal(retain(rig, -1, -1, 3000), 0);
    assert_int_equal(retain(rig, 0, 0, 3000), 0);
    lead(rig, 150, 300, EPOCHS({0, 0}));
    assert_int_equal(retain(rig, -1, -1, 1000), 0); /* The records of the rest may be lost. */
    rig->log.removed_end = 100;
    assert_int_equal(retain(rig, -1, -1, 1000), 100);
}

static void test_size_retention_counts_each_offset_once(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 2, 100, EPOCHS({0, 0}));
    copy(rig, 3, 200, EPOCHS({50, 0}, {120, 1}));
    lead(rig, 0, 300, EPOCHS({0, 0}, {120, 1}, {300, 2}));
    assert_int_equal(retain(rig, -1, 2001, 1000), 0);
    assert_int_equal(retain(rig, -1, 2000, 1000), 100);
    assert_int_equal(retain(rig, -1, 0, 1000), 200);
}

static void test_deletion_waits_for_the_log_start_of_the_isr(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 2, 200, EPOCHS({100, 0}));
    lead(rig, 200, 300, EPOCHS({0, 0}));
    rig->log.wall_ms = 1100;
    assert_int_equal(retain(rig, 1000, -1, 0), 0);
    assert_int_equal(retain(rig, 999, -1, 0), 100);
    lead(rig, 200, 300, EPOCHS({150, 0}));
    assert_int_equal(garbage(rig, -1), NONE);
    assert_int_equal(garbage(rig, 99), NONE);
    assert_int_equal(garbage(rig, 100), 1);
    delete_segment(rig, 1);
    assert_int_equal(garbage(rig, 150), NONE);
}

static void test_a_lost_epoch_checkpoint_loses_no_segment(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    copy(rig, 2, 200, EPOCHS({100, 1}));
    lead(rig, 200, 300, EPOCHS({200, 2}));
    rig->log.log_start = 50;
    expect_find(rig, 50, 1, 100);
    assert_int_equal(retain(rig, -1, -1, 0), 50);
    assert_int_equal(garbage(rig, 50), NONE);
}

static void test_a_leader_that_lost_its_log_deletes_nothing(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 100, EPOCHS({0, 0}));
    lead(rig, 0, 0, EPOCHS({0, 1}));
    assert_int_equal(garbage(rig, 0), NONE);
}

static void test_copy_lags(void **state)
{
    static const struct {
        struct remote_limits lag;
        int64_t wall_ms;
        enum remote_copy expected;
    } cases[] = {
        {{0, -1},   1000, REMOTE_COPY_NOW    },
        {{500, 0},  1000, REMOTE_COPY_NOW    },
        {{500, -1}, 1499, REMOTE_COPY_DELAYED},
        {{500, -1}, 1500, REMOTE_COPY_NOW    },
        {{500, -1}, 999,  REMOTE_COPY_NOW    },
        {{-1, 51},  9000, REMOTE_COPY_DELAYED},
        {{-1, 50},  1000, REMOTE_COPY_NOW    },
        {{-1, -1},  9000, REMOTE_COPY_DELAYED},
    };
    struct remote_candidate candidate = {100, 1000, 50, 100};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_int_equal(remote_policy_copy(&candidate, cases[i].lag, cases[i].wall_ms),
                         cases[i].expected);
    candidate.last_stable = 99;
    assert_int_equal(remote_policy_copy(&candidate, cases[0].lag, 0), REMOTE_COPY_UNSTABLE);
}

static void test_a_failed_allocation_changes_nothing(void **state)
{
    struct rig *rig = *state;
    struct remote_epoch epoch = {0, 0};
    struct remote_segment segment = {
        .offset_end = 1, .custom_metadata = VIEW("a"), .epochs = &epoch, .epoch_count = 1};
    int64_t allowed = 0;
    for (rig->mem.fail_in = 0; !remote_index_apply(&rig->index, &segment);
         rig->mem.fail_in = ++allowed)
        assert_int_equal(remote_index_count(&rig->index), 0);
    assert_true(allowed >= 3);
    segment.state = REMOTE_COPY_FINISHED;
    segment.custom_metadata = VIEW("bc");
    rig->mem.fail_in = 0;
    assert_false(remote_index_apply(&rig->index, &segment));
    assert_int_equal(rig->index.finished_segments, 0);
    rig->mem.fail_in = -1;
    assert_true(remote_index_apply(&rig->index, &segment));
    assert_true(view_is(remote_index_at(&rig->index, 0)->custom_metadata, "bc"));
}

static void test_100000_segments_take_under_20_mib(void **state)
{
    struct rig *rig = *state;
    for (int64_t i = 0; i < 100000; i++)
        copy(rig, i, 10 * i + 10, EPOCHS({10 * i, 0}));
    assert_true(mem_used(&rig->mem.mem) < (UINT64_C(20) << 20));
    lead(rig, 1000000, 1000000, EPOCHS({0, 0}));
    expect_find(rig, 543219, 54321, 543220);
    assert_int_equal(retain(rig, -1, 1000, 0), 999900);
    for (int64_t i = 0; i < 99990; i++)
        delete_segment(rig, i);
    expect_find(rig, 0, 99990, 999910);
}

/* The walk is linear: one segment's many offsets must not make each step visit all earlier ones. */
static void test_a_walk_after_a_segment_with_many_offsets(void **state)
{
    struct rig *rig = *state;
    const int64_t wide = 10000000, end = wide + 1000000;
    copy(rig, 1, wide, EPOCHS({0, 0}));
    for (int64_t first = wide; first < end; first += 10)
        copy(rig, first, first + 10, EPOCHS({first, 0}));
    lead(rig, end, end, EPOCHS({0, 0}));
    assert_int_equal(retain(rig, -1, 1000, 0), end - 100);
}

static void test_lookups_find_segments_that_overlap_in_any_order(void **state)
{
    enum { SEGMENTS = 12, OFFSETS = 64 };
    struct rig *rig = *state;
    int64_t firsts[SEGMENTS] = {0}, ends[SEGMENTS] = {0};
    for (uint64_t step = 0; step < 2000; step++) {
        uint64_t random = map_hash(step, VIEW("overlap"));
        int64_t number = (int64_t)(random % SEGMENTS);
        delete_segment(rig, number);
        firsts[number] = (int64_t)(random >> 16 & (OFFSETS - 1));
        ends[number] = firsts[number] + (INT64_C(1) << (random >> 32) % 6);
        copy(rig, number, ends[number], EPOCHS({firsts[number], (int32_t)number}));
        for (int32_t i = 0; i < SEGMENTS; i++)
            if (ends[i] > 0)
                assert_int_equal(number_of(remote_index_find_epoch(&rig->index, i, ends[i] - 1)),
                                 i);
    }
}

/* Brokers 0 and 1 take turns. */
static void test_gaps_of_a_range(void **state)
{
    struct rig *rig = *state;
    copy(rig, 1, 10, EPOCHS({0, 0}));
    copy(rig, 2, 20, EPOCHS({10, 0}));
    start(rig, 3, 30, EPOCHS({20, 0}));
    copy(rig, 4, 40, EPOCHS({30, 0}));
    lead(rig, 0, 50, EPOCHS({0, 0}));
    assert_int_equal(remote_index_first_missing(&rig->index, 5), 20);
    assert_int_equal(remote_index_first_missing(&rig->index, 25), 25);
    assert_int_equal(remote_index_first_missing(&rig->index, 30), 40);
}

static void survey_segment(struct remote_survey *survey, int32_t number, enum remote_state last)
{
    struct remote_record record = {.partition.topic = VIEW("t"),
                                   .segment.id = id_of(number),
                                   .segment.custom_metadata = VIEW("custom"),
                                   .broker_id = number % 2};
    for (; record.segment.state <= (uint8_t)last; record.segment.state++)
        assert_true(remote_survey_apply(survey, &record));
}

static void test_a_survey_keeps_only_recent_copies(void **state)
{
    struct rig *rig = *state;
    struct remote_survey survey;
    remote_survey_init(&survey, &rig->mem.mem, 1);
    for (int32_t number = 0; number < 10000; number++)
        survey_segment(&survey, number,
                       number < 10 ? REMOTE_COPY_FINISHED : REMOTE_DELETE_FINISHED);
    assert_true(mem_used(&rig->mem.mem) < 10000);
    remote_survey_prune(&survey, 2);
    const struct remote_sample *last = NULL;
    for (int32_t broker = 0; broker < 2; broker++) {
        last = remote_survey_next_broker(&survey, last);
        const struct remote_sample *earlier = remote_survey_earlier(&survey, last);
        assert_int_equal(number_of(&last->segment), 8 + broker);
        assert_int_equal(number_of(&earlier->segment), 6 + broker);
        assert_true(view_is(earlier->segment.custom_metadata, "custom"));
        assert_null(remote_survey_earlier(&survey, earlier));
    }
    assert_null(remote_survey_next_broker(&survey, last));
    remote_survey_free(&survey);
}

static void finish_copy(struct rig *rig, int64_t number, int64_t first, int64_t end)
{
    start(rig, number, end, EPOCHS({.epoch = 1, .start = first}));
    update(rig, number, REMOTE_COPY_FINISHED);
}

static void test_a_version_tells_where_later_copies_start(void **state)
{
    struct rig *rig = *state;
    finish_copy(rig, 1, 10, 20);
    finish_copy(rig, 2, 20, 30);
    uint64_t version = remote_index_version(&rig->index);
    assert_int_equal(remote_index_first_changed(&rig->index, version), INT64_MAX);
    finish_copy(rig, 3, 30, 40);
    update(rig, 1, REMOTE_DELETE_STARTED);
    update(rig, 1, REMOTE_DELETE_FINISHED);
    assert_int_equal(remote_index_first_changed(&rig->index, version), 30);
    finish_copy(rig, 4, 25, 35);
    assert_int_equal(remote_index_first_changed(&rig->index, version), 25);

    remote_index_free(&rig->index);
    finish_copy(rig, 1, 10, 20);
    finish_copy(rig, 2, 20, 30);
    assert_int_equal(remote_index_version(&rig->index), version);

    remote_index_free(&rig->index);
    finish_copy(rig, 5, 10, 20);
    finish_copy(rig, 2, 20, 30);
    assert_int_equal(remote_index_first_changed(&rig->index, version), 0);
}

static void test_lost_epochs_are_derived_only_from_one_gapless_history(void **state)
{
    struct rig *rig = *state;
    struct remote_epoch epochs[16];
    struct remote_history history = {.start = 2, .end = 30, .next_epoch = 5, .epochs = epochs};
    copy(rig, 1, 10, EPOCHS({0, 0}, {4, 1}));
    assert_false(remote_history_derive(&rig->index, &history));
    copy(rig, 3, 40, EPOCHS({20, 3}, {30, 5}));
    start(rig, 2, 20, EPOCHS({8, 1}, {12, 2}, {12, 3}));
    assert_false(remote_history_derive(&rig->index, &history));

    update(rig, 2, REMOTE_COPY_FINISHED);
    assert_true(remote_history_derive(&rig->index, &history));
    assert_int_equal(history.count, 3);
    assert_true(epochs[0].start == 2 && epochs[1].start == 4 && epochs[2].start == 12);
    assert_true(epochs[0].epoch == 0 && epochs[1].epoch == 1 && epochs[2].epoch == 3);

    history.next_epoch = 2;
    assert_false(remote_history_derive(&rig->index, &history));
    history.next_epoch = 5;
    update(rig, 1, REMOTE_DELETE_STARTED);
    assert_false(remote_history_derive(&rig->index, &history));
    history.removed_end = 10;
    assert_true(remote_history_derive(&rig->index, &history));
    copy(rig, 4, 15, EPOCHS({10, 1}));
    assert_false(remote_history_derive(&rig->index, &history));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_invalid_and_repeated_steps_are_skipped),
        TEST(test_the_common_part_of_a_segment_counts_before_a_valid_one),
        TEST(test_an_abandoned_branch_is_never_served_and_finally_deleted),
        TEST(test_a_former_leaders_copy_is_deleted_only_when_others_cover_it),
        TEST(test_a_deposed_leader_leaves_later_epochs_alone),
        TEST(test_a_fenced_leader_only_finishes_recorded_deletions),
        TEST(test_the_fence_voids_deletions_of_earlier_epochs),
        TEST(test_a_retention_that_nobody_shortened_is_lost),
        TEST(test_an_unfinished_copy_of_another_branch_stays),
        TEST(test_a_failed_copy_stays_if_the_log_has_lost_its_records),
        TEST(test_only_verified_copies_replace_an_incomplete_one),
        TEST(test_an_unfinished_copy_that_may_have_other_records_stays),
        TEST(test_a_deleted_segment_is_not_counted_as_copied),
        TEST(test_size_retention_counts_each_offset_once),
        TEST(test_deletion_waits_for_the_log_start_of_the_isr),
        TEST(test_a_lost_epoch_checkpoint_loses_no_segment),
        TEST(test_a_leader_that_lost_its_log_deletes_nothing),
        TEST(test_lost_epochs_are_derived_only_from_one_gapless_history),
        TEST(test_copy_lags),
        TEST(test_a_failed_allocation_changes_nothing),
        TEST(test_100000_segments_take_under_20_mib),
        TEST(test_a_walk_after_a_segment_with_many_offsets),
        TEST(test_lookups_find_segments_that_overlap_in_any_order),
        TEST(test_gaps_of_a_range),
        TEST(test_a_version_tells_where_later_copies_start),
        TEST(test_a_survey_keeps_only_recent_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
