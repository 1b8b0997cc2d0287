/* remote_plan_test.c - the plan as a table, and the rules that hold for every set of facts. */
#include "core/tier/remote_plan.h"

#include "test/rig/core.h"

#define STEP(name) REMOTE_STEP_##name
#define TIERED     .mode = REMOTE_MODE_TIERED, .fresh = true, .has_segments = true
#define LEADER     TIERED, .leads = true, .retention_due = true
#define HELD       .mode = REMOTE_MODE_HELD, .fresh = true, .has_remote_offsets = true
#define OFF        .fresh = true, .leads = true, .has_segments = true
#define GONE(how)  .topic = REMOTE_TOPIC_##how, .fresh = true, .has_segments = true
#define WATCH      (STEP(VERIFY) | STEP(MEASURE))
#define WORK       (WATCH | STEP(DELETE) | STEP(COPY))
#define ROW(phase, steps, mandate, keep, ...)                                                      \
    {{__VA_ARGS__}, REMOTE_PHASE_##phase, (steps), REMOTE_MANDATE_##mandate, REMOTE_KEEP_##keep}
#define FLAG_COUNT 18U

static void plans_match_the_table(void **state)
{
    (void)state;
    static const struct {
        struct remote_facts facts;
        enum remote_phase phase;
        uint32_t steps;
        enum remote_mandate mandate;
        enum remote_keep keep;
    } rows[] = {
        ROW(LOADING, STEP(MEASURE), NONE, NONE, .mode = REMOTE_MODE_TIERED, .leads = true),
        ROW(LOADING, STEP(PIN), NONE, NONE, .mode = REMOTE_MODE_HELD, .has_remote_offsets = true),
        ROW(FOLLOWING, STEP(VERIFY) | STEP(REPAIR_EPOCHS), NONE, NONE, TIERED),
        ROW(FENCING, STEP(STAMP) | WATCH, NONE, NONE, LEADER, .fence_outdated = true),
        ROW(LEADING, WORK | STEP(EXPIRE), TIERED, NONE, LEADER),
        ROW(LEADING, WORK | STEP(EXPIRE), TIERED, GAP, LEADER, .has_gap = true),
        ROW(LEADING, WATCH | STEP(EXPIRE) | STEP(COPY), NONE, NONE, LEADER, .busy = true),
        ROW(LEADING, WORK, NONE, LATER_EPOCH, LEADER, .fence_ahead = true),
        ROW(LEADING, WORK, NONE, RETENTION_LOST, LEADER, .retention_lost = true),
        ROW(LEADING, WATCH | STEP(REPORT_LOSS), NONE, NONE, LEADER, .metadata_lost = true),
        ROW(LEADING, WATCH | STEP(DELETE) | STEP(RESTORE_SNAPSHOT), TIERED, NONE, TIERED,
            .leads = true, .snapshot_lost = true),
        ROW(LEADING, STEP(VERIFY) | STEP(DELETE), NONE, NOT_TIERED, OFF),
        ROW(LEADING, STEP(VERIFY) | STEP(DELETE) | STEP(CONFIRM), TIERING_OFF, NONE, OFF,
            .deletion_asked = true),
        ROW(KEPT, STEP(PIN), NONE, NOT_TIERED, HELD),
        ROW(KEPT, STEP(PIN) | STEP(CONFIRM), TIERING_OFF, NONE, HELD, .deletion_asked = true),
        ROW(KEPT, STEP(PIN) | STEP(RELEASE), TIERING_OFF, NONE, HELD, .deletion_asked = true,
            .standalone = true),
        ROW(KEPT, STEP(PIN), NONE, RETENTION_LOST, HELD, .deletion_asked = true,
            .retention_lost = true),
        ROW(TOPIC_UNKNOWN, STEP(CONFIRM), NONE, UNKNOWN_TOPIC, GONE(UNKNOWN), .has_finished = true,
            .leads_metadata = true, .confirmed = true),
        ROW(TOPIC_DELETED, STEP(DELETE), TOPIC_DELETED, NONE, GONE(DELETED), .leads = true),
        ROW(TOPIC_DELETED, 0, NONE, NONE, GONE(DELETED), .leads_metadata = true),
        ROW(TOPIC_DELETED, STEP(DELETE), TOPIC_DELETED, NONE, GONE(DELETED), .leads_metadata = true,
            .grace_over = true),
    };
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct remote_plan plan = remote_plan_of(&rows[i].facts);
        if (plan.phase != rows[i].phase || plan.steps != rows[i].steps ||
            plan.mandate != rows[i].mandate || plan.keep != rows[i].keep)
            fail_msg("row %zu: phase %d, steps %#x, mandate %d, keep %d", i, plan.phase, plan.steps,
                     plan.mandate, plan.keep);
    }
}

static struct remote_facts facts_of(uint32_t number)
{
    struct remote_facts f = {.topic = (number >> FLAG_COUNT) % 3,
                             .mode = (number >> FLAG_COUNT) / 3};
    bool *flags[FLAG_COUNT] = {
        &f.leads,          &f.fresh,          &f.busy,          &f.confirmed,
        &f.standalone,     &f.has_segments,   &f.has_finished,  &f.has_remote_offsets,
        &f.deletion_asked, &f.fence_outdated, &f.fence_ahead,   &f.retention_lost,
        &f.metadata_lost,  &f.has_gap,        &f.snapshot_lost, &f.retention_due,
        &f.leads_metadata, &f.grace_over};
    for (uint32_t i = 0; i < FLAG_COUNT; i++)
        *flags[i] = (number >> i & 1U) != 0;
    return f;
}

static bool has_proof(const struct remote_facts *f, const struct remote_plan *plan)
{
    bool in_charge = f->topic == REMOTE_TOPIC_PRESENT && f->leads && f->fresh && !f->fence_outdated;
    bool undoubted = in_charge && !f->fence_ahead && !f->retention_lost;
    bool given_up =
        f->fresh && f->deletion_asked && !f->retention_lost && (f->confirmed || f->standalone);
    if ((plan->steps & STEP(COPY)) != 0 && !(in_charge && f->mode == REMOTE_MODE_TIERED))
        return false;
    if ((plan->steps & STEP(EXPIRE)) != 0 && (!undoubted || f->metadata_lost)) return false;
    if ((plan->steps & STEP(RELEASE)) != 0 && f->has_remote_offsets && !given_up) return false;
    if ((plan->steps & STEP(DELETE)) == 0 || plan->mandate == REMOTE_MANDATE_NONE) return true;
    if (plan->mandate == REMOTE_MANDATE_TOPIC_DELETED)
        return f->topic == REMOTE_TOPIC_DELETED && f->fresh;
    return undoubted && (plan->mandate == REMOTE_MANDATE_TIERED || f->deletion_asked);
}

static void no_facts_let_records_go_without_proof(void **state)
{
    (void)state;
    for (uint32_t number = 0; number < 9U << FLAG_COUNT; number++) {
        struct remote_facts facts = facts_of(number);
        struct remote_plan plan = remote_plan_of(&facts);
        if (!has_proof(&facts, &plan) || (facts.busy && (plan.steps & STEP(DELETE)) != 0))
            fail_msg("facts %#x: steps %#x, mandate %d", number, plan.steps, plan.mandate);
    }
}

static void a_new_leader_loads_first(void **state)
{
    (void)state;
    assert_false(remote_plan_may_follow(REMOTE_PHASE_FOLLOWING, REMOTE_PHASE_LEADING));
    assert_false(remote_plan_may_follow(REMOTE_PHASE_IDLE, REMOTE_PHASE_FENCING));
    assert_false(remote_plan_may_follow(REMOTE_PHASE_KEPT, REMOTE_PHASE_LEADING));
    for (enum remote_phase phase = 0; phase < REMOTE_PHASES; phase++) {
        assert_true(remote_plan_may_follow(phase, phase));
        assert_true(remote_plan_may_follow(phase, REMOTE_PHASE_LOADING));
        assert_true(remote_plan_may_follow(REMOTE_PHASE_LOADING, phase));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_match_the_table),
        cmocka_unit_test(no_facts_let_records_go_without_proof),
        cmocka_unit_test(a_new_leader_loads_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
