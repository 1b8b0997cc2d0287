/* streams_reconcile.c - moves a member's current assignment towards its target.
 *
 * The member first revokes what it must give up (UNREVOKED), and only then moves to the target's
 * epoch. It gets each new task once other members have released it (UNRELEASED until then). */
#include "core/streams_group/streams_internal.h"

/* A standby or warm-up task is not revoked while the member is to keep the task in any role. */
static uint8_t roles_to_revoke(const struct streams_task *task)
{
    uint8_t target = task->roles[TASK_TARGET];
    return task->roles[TASK_ASSIGNED] & ~(target == 0 ? 0 : target | ROLE_REPLICA);
}

/* If the request does not report its tasks, the member may own any. */
static bool still_owns_pending(const struct engine_heartbeat *h, const struct streams_tasks *tasks)
{
    const streams_request *in = h->request;
    for (uint32_t i = 0; i < tasks->count; i++) {
        const uint8_t *roles = tasks->items[i].roles;
        if (roles[TASK_PENDING] & (in->active_tasks.count < 0 ? UINT8_MAX : roles[TASK_OWNED]))
            return true;
    }
    return false;
}

/* Members of one process share a state directory, so they exclude each other in every role. */
static void mark_blocked(const struct engine_heartbeat *h, struct streams_tasks *tasks)
{
    const streams_member *own = engine_record_of_member(h->member, ENGINE_MEMBER);
    struct streams_tasks held = {.arena = tasks->arena};
    if (streams_tasks_within(tasks, TASK_TARGET, TASK_ASSIGNED)) return;
    list_foreach (link, &h->group->base.member_list) {
        const struct engine_member *other = engine_member_at(link);
        const streams_member *metadata = engine_record_of_member(other, ENGINE_MEMBER);
        bool same_process = view_equal(metadata->process_id, own->process_id);
        if (other == h->member) continue;
        held.count = 0;
        streams_tasks_read_current(&held, other);
        h->groups->work += held.count / 16;
        for (uint32_t i = 0; i < held.count; i++) {
            struct streams_task *task = streams_tasks_find(tasks, &held.items[i]);
            uint8_t roles = held.items[i].roles[TASK_ASSIGNED] | held.items[i].roles[TASK_PENDING];
            if (task != NULL)
                task->roles[TASK_BLOCKED] |= same_process ? UINT8_MAX : roles & ROLE_ACTIVE;
        }
    }
}

static void advance_task(struct streams_task *task, bool revoking, int32_t target_epoch)
{
    uint8_t *roles = task->roles;
    uint8_t granted = roles[TASK_TARGET] & ~roles[TASK_ASSIGNED] & ~roles[TASK_BLOCKED];
    /* During a revocation a task can only be demoted in place. */
    if (revoking)
        granted &= roles[TASK_ASSIGNED] & ROLE_ACTIVE ? ROLE_STANDBY
                   : roles[TASK_ASSIGNED]             ? ROLE_REPLICA
                                                      : 0;
    roles[TASK_ASSIGNED] &= ~roles[TASK_PENDING];
    if (granted != 0) roles[TASK_ASSIGNED] = (roles[TASK_ASSIGNED] & roles[TASK_TARGET]) | granted;
    if (granted & ROLE_ACTIVE) task->epoch = target_epoch;
    if (!revoking) roles[TASK_PENDING] = 0;
    assert((roles[TASK_ASSIGNED] & roles[TASK_PENDING]) == 0);
}

static void advance(struct engine_heartbeat *h,
                    struct streams_tasks *tasks,
                    int32_t revocation_epoch)
{
    const streams_current *old = engine_record_of_member(h->member, ENGINE_CURRENT);
    int32_t target_epoch = h->group->assignment_epoch;
    mark_blocked(h, tasks);
    for (uint32_t i = 0; i < tasks->count; i++)
        tasks->items[i].roles[TASK_PENDING] = roles_to_revoke(&tasks->items[i]);
    bool revoking = still_owns_pending(h, tasks);
    for (uint32_t i = 0; i < tasks->count; i++) {
        uint8_t before = tasks->items[i].roles[TASK_ASSIGNED];
        advance_task(&tasks->items[i], revoking, target_epoch);
        h->assignment_changed |= before != tasks->items[i].roles[TASK_ASSIGNED];
    }
    streams_current next = {.member_epoch = target_epoch, .state = STREAMS_UNRELEASED};
    if (streams_tasks_within(tasks, TASK_TARGET, TASK_ASSIGNED)) next.state = STREAMS_STABLE;
    if (revoking)
        next = (streams_current){.member_epoch = revocation_epoch, .state = STREAMS_UNREVOKED};
    next.previous_member_epoch =
        next.member_epoch == old->member_epoch ? old->previous_member_epoch : old->member_epoch;
    streams_tasks_write_current(tasks, &next);
    engine_record_update(h, ENGINE_CURRENT, h->member_id, &next);
}

void streams_reconcile(struct engine_heartbeat *h)
{
    const streams_current *current = engine_record_of_member(h->member, ENGINE_CURRENT);
    const streams_target *target = engine_record_of_member(h->member, ENGINE_TARGET);
    int32_t epoch = current->member_epoch;
    if (current->state == STREAMS_STABLE && epoch == h->group->assignment_epoch) return;
    if ((current->state < STREAMS_STABLE || current->state > STREAMS_UNRELEASED) &&
        h->member_epoch != 0) {
        engine_heartbeat_fail(
            h, KAFKA_FENCED_MEMBER_EPOCH,
            VIEW("The member's state is unknown. It must give up its tasks and rejoin."));
        return;
    }
    struct streams_tasks tasks = streams_tasks_reported(h);
    if (still_owns_pending(h, &tasks)) return;
    if (current->state == STREAMS_UNREVOKED && epoch < h->group->assignment_epoch) epoch++;
    TASKS_READ(&tasks, TASK_TARGET, target);
    streams_tasks_sort(&tasks);
    advance(h, &tasks, epoch);
}
