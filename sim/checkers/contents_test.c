/* contents_test.c - the checker of compacted logs accepts what compaction may do, and no more. */
#include "sim/checkers/contents.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "record/batch_build.h"
#include "record/control.h"
#include "sys/memory.h"

enum kind { VALUE, TOMBSTONE, TRANSACTIONAL, COMMIT, ABORT };

/* The committed log: one record per batch, at the offset of its index. */
static const struct entry {
    enum kind kind;
    const char *key;
} entries[] = {
    {VALUE,         "updated"}, /* 0 */
    {VALUE,         "deleted"}, /* 1 */
    {TRANSACTIONAL, "kept"   }, /* 2 */
    {COMMIT,        ""       }, /* 3 */
    {TRANSACTIONAL, "kept"   }, /* 4 */
    {ABORT,         ""       }, /* 5 */
    {VALUE,         "updated"}, /* 6 */
    {TOMBSTONE,     "deleted"}, /* 7 */
    {TRANSACTIONAL, "updated"}  /* 8, still open */
};

struct fixture {
    struct mem mem;
    struct sink sink;
    struct history history;
    struct contents contents;
};

static struct view build(struct fixture *f, int64_t offset, const struct entry *entry)
{
    sink_reset(&f->sink);
    if (entry->kind == COMMIT || entry->kind == ABORT) {
        uint8_t bytes[CONTROL_MARKER_BYTES];
        struct control_marker_batch marker = {.base_offset = offset,
                                              .marker.commit = entry->kind == COMMIT};
        control_marker_store(&marker, bytes);
        sink_put(&f->sink, bytes, sizeof(bytes));
        return view_of(f->sink.data, f->sink.size_bytes);
    }
    struct batch_build_options options = {.base_offset = offset,
                                          .transactional = entry->kind == TRANSACTIONAL};
    struct record_input record = {.key = view_of_string(entry->key),
                                  .value = entry->kind == TOMBSTONE ? VIEW_NULL : VIEW("value")};
    struct batch_build builder;
    struct view batch;
    batch_build_begin(&builder, NULL, &f->sink, &options);
    batch_build_add(&builder, &record);
    assert_int_equal(batch_build_finish(&builder, -1, &batch), RECORD_OK);
    return batch;
}

static struct batch_header header_of(struct view batch)
{
    struct batch_header header;
    assert_int_equal(batch_header_load(batch, &header), RECORD_OK);
    return header;
}

static void add(struct fixture *f, int64_t offset, const struct entry *entry)
{
    struct view batch = build(f, offset, entry);
    struct batch_header header = header_of(batch);
    contents_add(&f->contents, &header, batch);
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    memory_init(&f->mem, 0);
    sink_init(&f->sink, &f->mem, 4096);
    f->contents = (struct contents){.history = &f->history, .name = "t-0"};
    for (uint32_t i = 0; i < ARRAY_SIZE(entries); i++)
        add(f, i, &entries[i]);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    contents_free(&f->contents);
    sink_free(&f->sink);
    free(f);
    return 0;
}

static void witness(struct fixture *f, int64_t offset, const struct entry *entry)
{
    struct view batch = build(f, offset, entry);
    struct batch_header header = header_of(batch);
    contents_witness(&f->contents, "node", &header, batch);
}

/* The violation for a replica that has the offsets whose digits are given, or "". */
static const char *check(struct fixture *f, int64_t start, const char *offsets)
{
    f->history.violation[0] = '\0';
    contents_pass(&f->contents);
    for (const char *at = offsets; *at != '\0'; at++)
        witness(f, *at - '0', &entries[*at - '0']);
    contents_check_replica(&f->contents, "node", start);
    return f->history.violation;
}

static void every_stage_of_compaction_is_accepted(void **state)
{
    assert_string_equal(check(*state, 0, "012345678"), "");
    assert_string_equal(check(*state, 0, "235678"), "");
    assert_string_equal(check(*state, 0, "2368"), "");
    assert_string_equal(check(*state, 7, "8"), "");
}

static void a_tombstone_stays_until_it_expires(void **state)
{
    struct fixture *f = *state;
    f->contents.keeps_tombstones = true;
    assert_string_equal(check(f, 0, "23678"), "");
    assert_string_equal(check(f, 0, "2368"),
                        "I4: t-0: node has lost the last value of a key at offset 7");
}

static const char *end_open_transaction(struct fixture *f, enum kind kind)
{
    assert_string_equal(f->history.violation, "");
    add(f, ARRAY_SIZE(entries), &(struct entry){kind, ""});
    return f->history.violation;
}

static void an_aborted_record_replaces_no_value(void **state)
{
    assert_string_equal(check(*state, 0, "345678"),
                        "I4: t-0: node has lost the last value of a key at offset 2");
}

static void a_value_is_lost_if_its_update_aborts(void **state)
{
    (void)check(*state, 0, "2378");
    assert_string_equal(end_open_transaction(*state, ABORT),
                        "I4: t-0: node has lost the last value of a key at offset 6");
}

static void a_missing_record_is_lost_if_it_commits(void **state)
{
    (void)check(*state, 0, "2367");
    assert_string_equal(end_open_transaction(*state, COMMIT),
                        "I4: t-0: node has lost the last value of a key at offset 8");
}

static void a_replica_may_act_on_a_marker_before_it_commits(void **state)
{
    struct fixture *f = *state;
    (void)check(f, 0, "2367");
    contents_check_outcome(&f->contents, "node", 8, true);
    assert_string_equal(end_open_transaction(f, ABORT), "");
}

static void a_wrong_outcome_is_detected(void **state)
{
    struct fixture *f = *state;
    contents_check_outcome(&f->contents, "node", 2, false);
    contents_check_outcome(&f->contents, "node", 8, false);
    assert_string_equal(end_open_transaction(f, ABORT),
                        "I4: t-0: a replica has served the wrong outcome at offset 8");
    f->history.violation[0] = '\0';
    contents_check_outcome(&f->contents, "node", 4, false);
    assert_string_equal(f->history.violation,
                        "I4: t-0: node has served the wrong outcome at offset 4");
}

static void a_deleted_key_that_returns_is_detected(void **state)
{
    assert_string_equal(check(*state, 0, "12368"),
                        "I4: t-0: node serves a deleted key at offset 1");
}

static void only_the_range_of_its_value_or_tombstone_excuses_a_deleted_key(void **state)
{
    struct fixture *f = *state;
    for (int64_t offset = 0; offset < (int64_t)ARRAY_SIZE(entries); offset++) {
        f->history.violation[0] = '\0';
        contents_pass(&f->contents);
        for (const char *kept = "12368"; *kept != '\0'; kept++)
            witness(f, *kept - '0', &entries[*kept - '0']);
        contents_excuse_deleted_keys(&f->contents, offset, offset + 1);
        contents_check_replica(&f->contents, "node", 0);
        assert_int_equal(history_violated(&f->history), offset != 1 && offset != 7);
    }
}

static void a_record_without_its_marker_is_detected(void **state)
{
    assert_string_equal(check(*state, 0, "23468"),
                        "I4: t-0: node has lost the marker of the record at offset 4");
    assert_string_equal(check(*state, 0, "268"),
                        "I4: t-0: node has lost the marker of the record at offset 2");
}

static void a_changed_record_is_detected(void **state)
{
    struct fixture *f = *state;
    witness(f, 6, &entries[1]);
    assert_string_equal(f->history.violation,
                        "I4: t-0: node has a record that was not committed at offset 6");
}

static void the_last_stable_offset_waits_for_markers(void **state)
{
    struct fixture *f = *state;
    const int64_t by_high_watermark[] = {0, 1, 2, 2, 4, 4, 6, 7, 8, 8};
    for (uint32_t i = 0; i < ARRAY_SIZE(by_high_watermark); i++)
        assert_int_equal(contents_last_stable(&f->contents, i), by_high_watermark[i]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_stage_of_compaction_is_accepted),
        TEST(a_tombstone_stays_until_it_expires),
        TEST(an_aborted_record_replaces_no_value),
        TEST(a_value_is_lost_if_its_update_aborts),
        TEST(a_missing_record_is_lost_if_it_commits),
        TEST(a_replica_may_act_on_a_marker_before_it_commits),
        TEST(a_wrong_outcome_is_detected),
        TEST(a_deleted_key_that_returns_is_detected),
        TEST(only_the_range_of_its_value_or_tombstone_excuses_a_deleted_key),
        TEST(a_record_without_its_marker_is_detected),
        TEST(a_changed_record_is_detected),
        TEST(the_last_stable_offset_waits_for_markers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
