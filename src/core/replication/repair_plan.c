/* repair_plan.c - see repair_plan.h. */
#include "core/replication/repair_plan.h"

#include "core/replication/isr_history.h"

bool repair_plan_is_eligible(const struct image_partition *state, int32_t broker)
{
    if (state->counts[IMAGE_ISR] + state->counts[IMAGE_ELR] > 0)
        return isr_history_is_candidate(state, broker);
    return image_ids_have(image_list(state, IMAGE_LAST_KNOWN_ELR), broker);
}

bool repair_plan_can_lead(const struct replica_copy *copy)
{
    return copy->condition <= COPY_MISSING;
}

/* Records that retention has deleted do not count. */
static int64_t missing_count(const struct replica_copy *copy)
{
    return copy->start - copy->known_start + copy->hole_end - copy->hole_start;
}

/* A later leader epoch has overruled the end of a log with an earlier one, however long that is. */
static bool is_better(const struct replica_copy *a, const struct replica_copy *b)
{
    if (a->is_unidentified != b->is_unidentified) {
        const struct replica_copy *identified = a->is_unidentified ? b : a;
        if (identified->end > missing_count(identified)) return identified == a;
    }
    if (missing_count(a) == missing_count(b) && a->last_epoch >= 0 && b->last_epoch >= 0 &&
        a->last_epoch != b->last_epoch)
        return a->last_epoch > b->last_epoch;
    int64_t more = (a->end - missing_count(a)) - (b->end - missing_count(b));
    if (more != 0) return more > 0;
    /* A leader skips only the lost offsets that it knows itself, and a new disk knows none. */
    if (a->end == 0 && b->end == 0 && a->known_end != b->known_end)
        return a->known_end > b->known_end;
    if (a->condition != b->condition) return a->condition < b->condition;
    return a->eligible && !b->eligible;
}

/* The first copy in this condition, an eligible one if possible; or NULL. */
static const struct replica_copy *find(enum copy_condition condition,
                                       const struct replica_copy *copies,
                                       uint32_t count)
{
    const struct replica_copy *found = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (copies[i].condition == condition &&
            (found == NULL || (copies[i].eligible && !found->eligible)))
            found = &copies[i];
    return found;
}

/* A copy that cannot be read now may have more than all others, so it comes first. */
static void choose_exit(struct repair_plan *plan, const struct replica_copy *copies, uint32_t count)
{
    static const struct {
        enum copy_condition condition;
        enum repair_exit exit;
    } exits[] = {
        {COPY_OPENING,   REPAIR_WAIT    },
        {COPY_SET_ASIDE, REPAIR_PUT_BACK},
        {COPY_DOWN,      REPAIR_RESTORE },
        {COPY_FAILED,    REPAIR_RESTORE },
    };
    plan->exit = REPAIR_ACCEPT_LOSS;
    for (size_t i = 0; i < ARRAY_SIZE(exits); i++) {
        const struct replica_copy *copy = find(exits[i].condition, copies, count);
        if (copy == NULL) continue;
        if (plan->subject != NULL &&
            (plan->exit != REPAIR_RESTORE || plan->subject->eligible || !copy->eligible))
            continue;
        plan->exit = exits[i].exit;
        plan->subject = copy;
    }
}

static const struct replica_copy *rival_of(const struct replica_copy *best,
                                           const struct replica_copy *copies,
                                           uint32_t count)
{
    if (best == NULL || (best->condition == COPY_INTACT && best->eligible)) return NULL;
    const struct replica_copy *copy = find(COPY_INTACT, copies, count);
    bool differs = copy != NULL && copy->last_epoch >= 0 && copy->last_epoch != best->last_epoch;
    return differs && copy->eligible ? copy : NULL;
}

struct repair_plan repair_plan_of(int32_t leader, const struct replica_copy *copies, uint32_t count)
{
    struct repair_plan plan = {0};
    const struct replica_copy *leading = NULL;
    bool in_doubt = false;
    assert(count > 0);
    for (uint32_t i = 0; i < count; i++) {
        const struct replica_copy *copy = &copies[i];
        if (copy->broker == leader) leading = copy;
        in_doubt |= copy->condition >= COPY_PARTIAL && copy->condition <= COPY_SET_ASIDE;
        if (!copy->is_unidentified) plan.known_end = MAX(plan.known_end, copy->known_end);
        if (repair_plan_can_lead(copy) && (plan.best == NULL || is_better(copy, plan.best)))
            plan.best = copy;
    }
    if (leading != NULL && leading->condition == COPY_INTACT)
        return (struct repair_plan){.exit = in_doubt ? REPAIR_AUTOMATIC : REPAIR_NONE};
    choose_exit(&plan, copies, count);
    /* No loss is accepted while more is about to be known, or while the metadata has a leader that
     * may still serve. */
    if (plan.exit == REPAIR_WAIT || plan.exit == REPAIR_PUT_BACK ||
        (leading != NULL && !repair_plan_can_lead(leading)))
        plan.best = NULL;
    plan.known_start = plan.best == NULL ? 0 : plan.best->known_start;
    plan.rival = rival_of(plan.best, copies, count);
    return plan;
}
