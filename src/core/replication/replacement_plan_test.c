/* replacement_plan_test.c - whole replacements, and rules that hold for any facts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replication/replacement_plan.h"

static struct replacement_plan advance(struct replacement_facts *facts)
{
    for (int i = 0;; i++) {
        assert_true(i < 3);
        struct replacement_plan plan = replacement_plan_of(facts);
        if (plan.state == facts->state || plan.state == REPLACEMENT_EMPTYING) return plan;
        facts->state = plan.state;
    }
}

#define EXPECT(facts, next, awaited)                                                               \
    do {                                                                                           \
        struct replacement_plan plan = advance(facts);                                             \
        assert_int_equal(plan.state, next);                                                        \
        assert_int_equal(plan.wait, awaited);                                                      \
    } while (0)

static void a_follower_waits_for_each_condition_in_turn(void **state)
{
    struct replacement_facts facts = {.causes = CAUSE_HEALING,
                                      .leader = LEADER_IS_UNCONFIRMED,
                                      .room = AWAITS_DISK_LIMIT,
                                      .in_isr = true,
                                      .isr_needs_it = true};
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_ISR);
    facts.isr_needs_it = false;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_DISK_LIMIT);
    facts.room = AWAITS_NOTHING;
    facts.peers = PEERS_PENDING;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_PEERS);
    facts.peers = PEERS_READY;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_LEADER);
    facts.leader = LEADER_IS_SERVING;
    EXPECT(&facts, REPLACEMENT_RESIGNING, AWAITS_CONTROLLER);
    facts.mark = MARK_RESIGNED;
    EXPECT(&facts, REPLACEMENT_RESIGNING, AWAITS_CONTROLLER);
    facts.in_isr = false;
    EXPECT(&facts, REPLACEMENT_MARKING_LOST, AWAITS_CONTROLLER);
    facts.mark = MARK_LOST;
    EXPECT(&facts, REPLACEMENT_EMPTYING, AWAITS_NOTHING);
    facts = (struct replacement_facts){.is_partial = true, .room = AWAITS_DISK_SPACE};
    EXPECT(&facts, REPLACEMENT_COPYING, AWAITS_DISK_SPACE);
    facts.is_partial = false;
    EXPECT(&facts, REPLACEMENT_NONE, AWAITS_NOTHING);
}

static void a_replica_returns_if_another_has_resigned_too(void **state)
{
    struct replacement_facts facts = {
        .causes = CAUSE_OPERATOR, .leader = LEADER_IS_SELF, .in_isr = true};
    EXPECT(&facts, REPLACEMENT_RESIGNING, AWAITS_CONTROLLER);
    facts.leader = LEADER_IS_SERVING;
    facts.mark = MARK_RESIGNED;
    facts.in_isr = false;
    facts.isr_needs_it = true;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_ISR);
    facts.isr_needs_it = false;
    facts.backs_off = true;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_BACKOFF);
    facts.causes = 0;
    EXPECT(&facts, REPLACEMENT_NONE, AWAITS_NOTHING);
}

static void a_replica_returns_if_a_disk_hangs_while_it_resigns(void **state)
{
    struct replacement_facts facts = {.state = REPLACEMENT_RESIGNING,
                                      .causes = CAUSE_OPERATOR,
                                      .mark = MARK_RESIGNED,
                                      .leader = LEADER_IS_SERVING,
                                      .peers = PEERS_PENDING};
    EXPECT(&facts, REPLACEMENT_RESIGNING, AWAITS_PEERS);
    facts.peers = PEERS_UNFIT;
    EXPECT(&facts, REPLACEMENT_WAITING, AWAITS_PEERS);
}

static void a_damaged_log_does_not_wait_for_an_isr_that_only_its_copy_can_grow(void **state)
{
    struct replacement_facts facts = {.causes = CAUSE_LOG_OFFLINE | CAUSE_HEALING,
                                      .leader = LEADER_IS_SERVING,
                                      .mark = MARK_UNSUPPORTED,
                                      .in_elr = true,
                                      .isr_needs_it = true};
    EXPECT(&facts, REPLACEMENT_RESIGNING, AWAITS_CONTROLLER);
    facts.mark = MARK_RESIGNED;
    EXPECT(&facts, REPLACEMENT_MARKING_LOST, AWAITS_CONTROLLER);
    facts.mark = MARK_LOST;
    EXPECT(&facts, REPLACEMENT_EMPTYING, AWAITS_NOTHING);
}

static uint32_t take_digit(uint32_t *number, uint32_t base)
{
    uint32_t digit = *number % base;
    *number /= base;
    return digit;
}

/* False: there are fewer combinations. */
static bool nth_facts(uint32_t number, struct replacement_facts *out)
{
    out->state = take_digit(&number, REPLACEMENT_EMPTYING);
    out->causes = take_digit(&number, CAUSE_INCOMPLETE_LEADER * 2);
    out->mark = take_digit(&number, MARK_UNSUPPORTED + 1);
    out->leader = take_digit(&number, LEADER_IS_SERVING + 1);
    out->peers = take_digit(&number, PEERS_UNFIT + 1);
    out->room = take_digit(&number, 2) ? AWAITS_DISK_SPACE : AWAITS_NOTHING;
    bool *const flags[] = {&out->in_isr,    &out->in_elr,   &out->isr_needs_it,
                           &out->backs_off, &out->log_busy, &out->is_partial};
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        *flags[i] = take_digit(&number, 2);
    return number == 0;
}

static void no_log_is_given_up_while_it_is_needed_or_electable(void **state)
{
    struct replacement_facts facts;
    for (uint32_t i = 0; nth_facts(i, &facts); i++) {
        struct replacement_plan plan = advance(&facts);
        if (facts.causes != 0)
            assert_int_equal(plan.wait == AWAITS_NOTHING, plan.state == REPLACEMENT_EMPTYING);
        if (plan.state < REPLACEMENT_RESIGNING || plan.state > REPLACEMENT_EMPTYING) continue;
        assert_int_not_equal(facts.causes, 0);
        if ((facts.causes & CAUSES_DEFERRABLE) == facts.causes)
            assert_true(!facts.isr_needs_it && facts.room == AWAITS_NOTHING);
        if (facts.in_elr) assert_true(facts.causes & CAUSES_OF_DAMAGE);
        if (plan.state == REPLACEMENT_RESIGNING) continue;
        assert_int_equal(facts.peers, PEERS_READY);
        assert_true(facts.leader == LEADER_IS_SERVING && !facts.in_isr && facts.mark != MARK_NONE);
        if (plan.state == REPLACEMENT_EMPTYING)
            assert_true(facts.mark == MARK_LOST ||
                        (facts.mark == MARK_UNSUPPORTED && !facts.in_elr));
    }
}

static void old_files_are_deleted_for_room_only_after_a_scrub(void **state)
{
    static const enum replacement_disposal expected[][2] = {
        [LEADER_SCRUB_NONE] = {DISPOSAL_AWAIT_SCRUB, DISPOSAL_AWAIT_SCRUB      },
        [LEADER_SCRUB_WANTED] = {DISPOSAL_AWAIT_SCRUB, DISPOSAL_AWAIT_SCRUB      },
        [LEADER_SCRUB_RUNNING] = {DISPOSAL_AWAIT_SCRUB, DISPOSAL_AWAIT_SCRUB      },
        [LEADER_SCRUB_PASSED] = {DISPOSAL_DELETE,      DISPOSAL_DELETE           },
        [LEADER_SCRUB_FAILED] = {DISPOSAL_KEEP,        DISPOSAL_KEEP             },
        [LEADER_SCRUB_UNSUPPORTED] = {DISPOSAL_KEEP,        DISPOSAL_KEEP_UNTIL_COPIED},
    };
    for (uint32_t scrub = 0; scrub < ARRAY_SIZE(expected); scrub++)
        for (uint32_t causes = 1; causes < CAUSE_INCOMPLETE_LEADER * 2; causes++) {
            bool outdated = causes == CAUSE_OUTDATED;
            struct disposal_facts facts = {
                .causes = causes, .scrub = scrub, .leader_has_records = true};
            assert_int_equal(replacement_plan_disposal(&facts),
                             outdated ? DISPOSAL_KEEP_UNTIL_COPIED : DISPOSAL_KEEP);
            facts.lacks_room = true;
            assert_int_equal(replacement_plan_disposal(&facts),
                             outdated || causes == CAUSE_LOG_OFFLINE ? expected[scrub][outdated]
                                                                     : DISPOSAL_KEEP);
            facts.leader_has_records = false;
            facts.is_abandoned_copy = true;
            assert_int_equal(replacement_plan_disposal(&facts) == DISPOSAL_DELETE, outdated);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_waits_for_each_condition_in_turn),
        cmocka_unit_test(a_replica_returns_if_another_has_resigned_too),
        cmocka_unit_test(a_replica_returns_if_a_disk_hangs_while_it_resigns),
        cmocka_unit_test(a_damaged_log_does_not_wait_for_an_isr_that_only_its_copy_can_grow),
        cmocka_unit_test(old_files_are_deleted_for_room_only_after_a_scrub),
        cmocka_unit_test(no_log_is_given_up_while_it_is_needed_or_electable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
