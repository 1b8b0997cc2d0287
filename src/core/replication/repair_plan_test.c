/* repair_plan_test.c - every state of a partition has an exit, and it keeps the most records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/directory_choice.h"
#include "core/replication/repair_report.h"
#include "sys/memory.h"

#define REPLICAS_MAX 3U
#define RECORDS      10

/* What a readable copy may have of the offsets 0 to 9. */
static const struct {
    int64_t start, end, hole_start, hole_end;
} contents[] = {
    {0, 0,       0, 0},
    {0, 6,       0, 0},
    {0, RECORDS, 0, 0},
    {3, RECORDS, 0, 0},
    {0, RECORDS, 2, 7},
};

#define COPY_STATES ((size_t)COPY_CONDITIONS * 2 * ARRAY_SIZE(contents))

static struct replica_copy copy_of(int32_t broker, size_t state)
{
    enum copy_condition condition = state % COPY_CONDITIONS;
    size_t row = condition < COPY_MISSING ? state / COPY_CONDITIONS / 2 : 0;
    struct replica_copy copy = {.start = contents[row].start,
                                .end = contents[row].end,
                                .hole_start = contents[row].hole_start,
                                .hole_end = contents[row].hole_end};
    copy.broker = broker;
    copy.condition = condition;
    copy.eligible = state / COPY_CONDITIONS % 2;
    copy.last_epoch = copy.end > 0 ? 0 : -1;
    copy.known_end = condition == COPY_DAMAGED || condition == COPY_MISSING ? RECORDS : copy.end;
    return copy;
}

static int64_t records_of(const struct replica_copy *copy)
{
    return copy->end - copy->start - (copy->hole_end - copy->hole_start);
}

static void check_plan(int32_t leader, const struct replica_copy *copies, uint32_t count)
{
    struct repair_plan plan = repair_plan_of(leader, copies, count);
    bool serves = leader >= 0 && copies[leader].condition == COPY_INTACT;
    assert_int_equal(plan.exit <= REPAIR_AUTOMATIC, serves);
    assert_true(!serves || plan.best == NULL);
    for (uint32_t i = 0; i < count && !serves; i++) {
        /* A loss is the first choice only if every copy can be read. */
        assert_true(repair_plan_can_lead(&copies[i]) || plan.exit != REPAIR_ACCEPT_LOSS);
        assert_true(plan.best == NULL || records_of(plan.best) >= records_of(&copies[i]));
        assert_true(plan.known_end >= copies[i].known_end);
        if (plan.exit == REPAIR_RESTORE && copies[i].eligible && !repair_plan_can_lead(&copies[i]))
            assert_true(plan.subject->eligible);
    }
}

/* Take the exit. A copy that becomes readable turns out to be in the condition `found`. */
static void take_exit(int32_t *leader,
                      struct replica_copy *copies,
                      uint32_t count,
                      enum copy_condition found)
{
    struct repair_plan plan = repair_plan_of(*leader, copies, count);
    if (plan.exit == REPAIR_ACCEPT_LOSS) {
        assert_true(plan.best != NULL && repair_plan_can_lead(plan.best));
        *leader = plan.best->broker;
        copies[*leader].condition = COPY_INTACT;
    } else if (plan.exit > REPAIR_AUTOMATIC) {
        assert_true(plan.subject != NULL && !repair_plan_can_lead(plan.subject));
        copies[plan.subject->broker].condition = found;
    }
}

static void check_state(int32_t leader, const struct replica_copy *initial, uint32_t count)
{
    check_plan(leader, initial, count);
    for (enum copy_condition found = COPY_INTACT; found <= COPY_MISSING; found += COPY_MISSING) {
        struct replica_copy copies[REPLICAS_MAX];
        int32_t now = leader;
        memcpy(copies, initial, count * sizeof(*copies));
        for (uint32_t step = 0; step <= count; step++)
            take_exit(&now, copies, count, found);
        assert_true(repair_plan_of(now, copies, count).exit <= REPAIR_AUTOMATIC);
    }
}

static void every_state_has_an_exit_that_keeps_the_most_records(void **state)
{
    size_t states = 1;
    for (uint32_t count = 1; count <= REPLICAS_MAX; count++) {
        states *= COPY_STATES;
        for (size_t number = 0; number < states; number++) {
            struct replica_copy copies[REPLICAS_MAX];
            bool repeated = false; /* A copy that cannot be read has no contents to vary. */
            for (size_t i = 0, rest = number; i < count; i++, rest /= COPY_STATES) {
                copies[i] = copy_of((int32_t)i, rest % COPY_STATES);
                repeated |= copies[i].condition >= COPY_MISSING &&
                            rest % COPY_STATES >= (size_t)COPY_CONDITIONS * 2;
            }
            for (int32_t leader = IMAGE_NO_LEADER; leader < (int32_t)count && !repeated; leader++)
                check_state(leader, copies, count);
        }
    }
}

static void a_later_epoch_beats_a_longer_log(void **state)
{
    const struct replica_copy copies[] = {
        {.broker = 1, .last_epoch = 3, .end = 9, .known_end = 9},
        {.broker = 2, .last_epoch = 4, .end = 7, .known_end = 7},
    };
    assert_int_equal(repair_plan_of(IMAGE_NO_LEADER, copies, 2).best->broker, 2);
}

static void the_operator_chooses_between_diverged_logs(void **state)
{
    struct replica_copy copies[] = {
        {.broker = 1, .last_epoch = 3, .end = 9, .known_end = 9},
        {.broker = 2, .last_epoch = 4, .end = 7, .known_end = 7},
    };
    assert_null(repair_plan_of(IMAGE_NO_LEADER, copies, 2).rival);
    copies[0].eligible = true;
    assert_ptr_equal(repair_plan_of(IMAGE_NO_LEADER, copies, 2).rival, &copies[0]);
    copies[0].condition = COPY_DAMAGED;
    assert_null(repair_plan_of(IMAGE_NO_LEADER, copies, 2).rival);
}

static void retention_is_no_loss(void **state)
{
    const struct replica_copy copies[] = {
        {.broker = 1, .start = 0, .end = 8, .known_start = 0, .known_end = 8},
        {.broker = 2, .start = 5, .end = 9, .known_start = 5, .known_end = 9},
    };
    struct repair_plan plan = repair_plan_of(IMAGE_NO_LEADER, copies, 2);
    assert_int_equal(plan.best->broker, 2);
    assert_int_equal(plan.known_start, 5);
}

static void an_accepted_loss_makes_every_open_log_electable(void **state)
{
    for (enum directory_recorded recorded = 0; recorded <= RECORDED_LOST; recorded++)
        for (int flags = 0; flags < 1 << 4; flags++) {
            struct directory_facts facts = {
                .log = LOCAL_LOG_OPENED,
                .recorded = recorded,
                .replicated = flags & 1,
                .registered = true,
                .accepted = true,
                .in_isr = flags & 2,
                .in_elr = flags & 4,
                .had_files = flags & 8,
            };
            assert_int_equal(directory_choice_condition(&facts), COPY_INTACT);
            assert_int_equal(directory_choice_of(&facts), DIRECTORY_REAL);
        }
}

static void the_field_of_one_byte_is_read_back(void **state)
{
    uint8_t tags[REPAIR_ACTION_TAGS_BYTES];
    uint8_t action = 0;
    assert_true(repair_action_read(repair_action_write(3, tags), &action));
    assert_int_equal(action, 3);
    assert_false(repair_action_read(view_of(tags, sizeof(tags) - 1), &action));
    assert_false(repair_action_read(VIEW_EMPTY, &action));
}

/* Followers of every release trust no record of a leader that lacks its oldest ones. */
static void a_copy_without_a_known_end_confirms_no_record(void **state)
{
    struct mem mem;
    struct arena arena;
    struct replica_copy sent = {.end = -1, .hole_start = 5, .hole_end = 6, .known_end = 9}, read;
    uint64_t eligible;
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    assert_true(repair_copy_read(repair_copy_write(&arena, &sent, 0), &read, &eligible));
    assert_int_equal(read.end, read.start);
    assert_true(read.known_start < read.start);
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_state_has_an_exit_that_keeps_the_most_records),
        cmocka_unit_test(a_later_epoch_beats_a_longer_log),
        cmocka_unit_test(the_operator_chooses_between_diverged_logs),
        cmocka_unit_test(retention_is_no_loss),
        cmocka_unit_test(an_accepted_loss_makes_every_open_log_electable),
        cmocka_unit_test(the_field_of_one_byte_is_read_back),
        cmocka_unit_test(a_copy_without_a_known_end_confirms_no_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
