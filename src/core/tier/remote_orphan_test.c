/* remote_orphan_test.c - which leftover objects may be deleted. */
#include "core/tier/remote_orphan.h"

#include "test/rig/core.h"

static const struct remote_epoch epoch_0[] = {
    {0, 0}
};
static const struct remote_epoch epoch_1_from_6[] = {
    {0, 0},
    {6, 1}
};

static struct remote_segment segment_of(int64_t first, int64_t end)
{
    return (struct remote_segment){
        .offset_first = first, .offset_end = end, .epochs = epoch_0, .epoch_count = 1};
}

/* An unrecorded segment ends at `end`, and has the copies' bytes below `differs_from`. */
struct content {
    int64_t end, differs_from;
};

static int64_t compare(void *context, const struct remote_segment *copy, int64_t offset)
{
    const struct content *content = context;
    int64_t same_end = MAX(offset, MIN(copy->offset_end, content->differs_from));
    return same_end >= content->end ? REMOTE_ORPHAN_NONE : same_end;
}

static void test_an_unrecorded_segment_needs_the_same_bytes_at_every_offset(void **state)
{
    (void)state;
    struct remote_segment segment = segment_of(4, 0);
    struct remote_segment later = segment_of(5, 9);
    struct remote_segment earlier = segment_of(0, 5);
    const struct remote_segment *copies[] = {&later, &earlier};
    struct content content = {8, INT64_MAX};
    struct remote_orphan_query query = {.segment = &segment,
                                        .kind = REMOTE_ORPHAN_UNRECORDED,
                                        .log_start = 100,
                                        .copies = copies,
                                        .copy_count = 2,
                                        .compare = compare,
                                        .context = &content};
    assert_int_equal(remote_orphan_needed_offset(&query), REMOTE_ORPHAN_NONE);
    content.end = 10;
    assert_int_equal(remote_orphan_needed_offset(&query), 9);
    content.differs_from = 6;
    assert_int_equal(remote_orphan_needed_offset(&query), 6);
    query.copy_count = 1;
    assert_int_equal(remote_orphan_needed_offset(&query), 4);
}

static void test_a_deleted_segment_needs_the_log_start_or_the_same_epochs(void **state)
{
    (void)state;
    struct remote_segment segment = segment_of(4, 8);
    struct remote_segment copy = segment_of(5, 9);
    const struct remote_segment *copies[] = {&copy};
    struct remote_orphan_query query = {
        .segment = &segment, .kind = REMOTE_ORPHAN_DELETED, .copies = copies, .copy_count = 1};
    assert_int_equal(remote_orphan_needed_offset(&query), 4);
    query.log_start = 5;
    assert_int_equal(remote_orphan_needed_offset(&query), REMOTE_ORPHAN_NONE);
    copy.epochs = epoch_1_from_6;
    copy.epoch_count = 2;
    assert_int_equal(remote_orphan_needed_offset(&query), 6);
    query.log_start = 8;
    assert_int_equal(remote_orphan_needed_offset(&query), REMOTE_ORPHAN_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_unrecorded_segment_needs_the_same_bytes_at_every_offset),
        cmocka_unit_test(test_a_deleted_segment_needs_the_log_start_or_the_same_epochs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
