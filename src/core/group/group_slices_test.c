/* group_slices_test.c - work over all groups is bounded per call, and tolerates changes between
 * calls. */
#include "core/classic_group/classic_internal.h"
#include "core/group/offsets.h"
#include "core/group_dispatch/group_dispatch.h"
#include "gen/offset_commit_key.h"
#include "gen/offset_commit_value.h"
#include "test/rig/core.h"

#define MANY         1000
#define RETENTION_MS 60000

static struct {
    struct rig_mem heap;
    struct arena arena;
    struct groups *groups;
    struct step step;
    int64_t offset, wall_ms;
} f;

static struct step *new_step(void)
{
    arena_reset(&f.arena);
    step_begin(&f.step, &f.arena, 0, f.wall_ms);
    return &f.step;
}

static void apply(void)
{
    assert_int_equal(groups_apply(f.groups, &f.step, f.offset), GROUPS_OK);
    f.offset += f.step.record_count;
}

/* A group's id is the bytes of a number. The record has no topic id. */
static void commit(int32_t group, int32_t partition)
{
    struct offset_commit_key key = {
        .group = view_of(&group, sizeof(group)), .topic = VIEW("t"), .partition = partition};
    struct offset_commit_value value = {
        .offset = 5, .commit_timestamp = f.wall_ms, .expire_timestamp = -1};
    struct groups_place place = {.offset = f.offset++, .producer_id = -1};
    struct arena arena;
    arena_init(&arena, f.groups->mem, 0);
    struct view k =
        step_encode(&arena, &(struct step_part){.message = &wire_offset_commit_key, .value = &key});
    struct view v =
        step_encode(&arena, &(struct step_part){&wire_offset_commit_value, &value, .version = 4});
    assert_int_equal(groups_load(f.groups, &arena, k, v, place), GROUPS_OK);
    arena_free(&arena);
}

static int64_t committed(int32_t group, int32_t partition)
{
    return offsets_find(f.groups, view_of(&group, sizeof(group)), VIEW("t"), partition,
                        (struct uuid){{0}})
        .offset;
}

static void delete_group(int32_t group)
{
    enum kafka_error error;
    assert_int_equal(group_delete(f.groups, new_step(), view_of(&group, sizeof(group)), &error),
                     STEP_DONE);
    assert_int_equal(error, KAFKA_NONE);
    apply();
}

/* Whether the slice just run was the last. */
static bool bounded(bool done)
{
    assert_true(groups_work_take(f.groups) <= 2 * GROUPS_SLICE_WORK + 1);
    return done;
}

/* Group 0 has MANY offsets; each of the other groups has one. */
static int setup(void **state)
{
    struct group_options options = {.retention_ms = RETENTION_MS};
    (void)state;
    f.wall_ms = 0;
    rig_mem_init(&f.heap);
    arena_init(&f.arena, &f.heap.mem, 0);
    f.groups = groups_new(&f.heap.mem, &options, 7, 0);
    for (int32_t i = 0; i < MANY; i++) {
        commit(0, i);
        commit(i, 0);
    }
    while (!bounded(groups_loaded(f.groups, new_step())))
        continue;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    (void)groups_work_take(f.groups);
    while (!bounded(groups_unload(f.groups, KAFKA_NOT_COORDINATOR)))
        continue;
    while (!bounded(groups_release(f.groups)))
        continue;
    assert_int_equal(groups_count(f.groups), 0);
    groups_free(f.groups);
    arena_free(&f.arena);
    assert_int_equal(f.heap.mem.used_bytes, 0);
    return 0;
}

static void listing_skips_deleted_and_recreated_groups(void **state)
{
    struct groups_cursor cursor;
    struct group_listed listed;
    uint32_t count = 0;
    (void)state;
    groups_cursor_open(f.groups, &cursor);
    while (groups_list(&cursor, &listed)) {
        if (++count != 2) continue;
        delete_group(2);
        delete_group(1);
        commit(1, 0);
    }
    groups_cursor_close(&cursor);
    assert_int_equal(count, MANY - 1);
}

static void expiry_resumes_after_its_group_is_deleted(void **state)
{
    (void)state;
    f.wall_ms = RETENTION_MS;
    assert_int_equal(offsets_expire(f.groups, new_step(), f.wall_ms), STEP_MORE);
    apply();
    delete_group(0);
    commit(500, 0);
    for (bool done = bounded(false); !done; apply())
        done = bounded(offsets_expire(f.groups, new_step(), f.wall_ms) == STEP_DONE);
    assert_int_equal(groups_count(f.groups), 1);
    assert_int_equal(committed(500, 0), 5);
}

static void expiry_removes_a_group_that_spans_slices(void **state)
{
    (void)state;
    for (; f.wall_ms <= RETENTION_MS; f.wall_ms += RETENTION_MS) {
        assert_int_equal(groups_count(f.groups), MANY);
        for (bool done = false; !done; apply())
            done = bounded(offsets_expire(f.groups, new_step(), f.wall_ms) == STEP_DONE);
    }
    assert_int_equal(groups_count(f.groups), 0);
}

static void purge_spares_commits_to_the_recreated_topic(void **state)
{
    uint32_t tombstones = 0;
    (void)state;
    assert_false(offsets_topic_deleted(f.groups, VIEW("other"), (struct uuid){{2}}));
    assert_true(offsets_topic_deleted(f.groups, VIEW("t"), (struct uuid){{1}}));
    assert_int_equal(committed(700, 0), -1);
    assert_false(bounded(offsets_purge(f.groups, new_step()) == STEP_DONE));
    groups_failed(f.groups, KAFKA_COORDINATOR_NOT_AVAILABLE);
    commit(700, 0);
    for (; !bounded(offsets_purge(f.groups, new_step()) == STEP_DONE); apply())
        tombstones += f.step.record_count;
    assert_int_equal(tombstones, 2 * MANY - 2);
    assert_int_equal(committed(700, 0), 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(listing_skips_deleted_and_recreated_groups),
        TEST(expiry_resumes_after_its_group_is_deleted),
        TEST(expiry_removes_a_group_that_spans_slices),
        TEST(purge_spares_commits_to_the_recreated_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
