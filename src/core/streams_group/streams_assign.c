/* streams_assign.c - the target assignment, by the "sticky" assignor.
 *
 * Within an even quota, an active task stays with its member, or else goes to a member that has
 * its state. The rest go to the least loaded process. Stateful tasks are placed first, so that they
 * are spread evenly by themselves. Stateless and standby tasks follow the same rules, and no
 * process gets a task twice. */
#include "base/sort.h"
#include "core/streams_group/streams_internal.h"

struct assignee {
    const struct engine_member *member;
    struct process *process;
    struct assignee *next; /* In the process. */
    struct streams_tasks target;
};

struct process {
    struct assignee *members;
    uint32_t member_count, task_count;
};

/* A member in a list that belongs to a task. */
struct holder {
    struct holder *next;
    struct assignee *assignee;
    int64_t offset; /* Of its state; INT64_MAX for a standby task. */
};

struct task {
    const streams_subtopology *subtopology;
    int32_t partition;
    struct assignee *previous; /* Where it is active now. */
    struct holder *with_state, *chosen;
    uint32_t missing; /* Copies still to place, in the role that is being assigned. */
};

struct assignor {
    struct arena *arena;
    const struct streams_topology *topology;
    struct assignee *members;
    struct process *processes;
    struct task *tasks, **by_partition;
    uint32_t member_count, process_count, task_count;
    enum task_role role;
    /* Every member may have `quota` tasks, and `spare` members one more. */
    uint64_t quota, spare;
};

static void add_holder(struct assignor *a,
                       struct holder **list,
                       struct assignee *assignee,
                       int64_t offset)
{
    struct holder *holder = arena_take(a->arena, sizeof(*holder));
    if (holder == NULL) return;
    *holder = (struct holder){*list, assignee, offset};
    *list = holder;
}

static bool runs(const struct process *process, const struct task *task)
{
    for (const struct holder *holder = task->chosen; holder != NULL; holder = holder->next)
        if (holder->assignee->process == process) return true;
    return false;
}

static bool fits(const struct assignor *a, const struct task *task, const struct assignee *assignee)
{
    return assignee != NULL && assignee->target.count < a->quota + (a->spare > 0) &&
           !runs(assignee->process, task);
}

static bool less_loaded(const struct process *a, const struct process *b)
{
    return (uint64_t)a->task_count * b->member_count < (uint64_t)b->task_count * a->member_count;
}

static struct assignee *choose_previous(const struct assignor *a, const struct task *task)
{
    return fits(a, task, task->previous) ? task->previous : NULL;
}

static struct assignee *choose_with_state(const struct assignor *a, const struct task *task)
{
    const struct holder *best = NULL;
    for (const struct holder *holder = task->with_state; holder != NULL; holder = holder->next) {
        if (!fits(a, task, holder->assignee)) continue;
        if (best == NULL || holder->offset > best->offset ||
            (holder->offset == best->offset &&
             less_loaded(holder->assignee->process, best->assignee->process)))
            best = holder;
    }
    return best == NULL ? NULL : best->assignee;
}

static struct assignee *idlest_member(const struct process *process)
{
    struct assignee *best = process->members;
    for (struct assignee *member = best->next; member != NULL; member = member->next)
        if (member->target.count <= best->target.count) best = member;
    return best;
}

/* A process with a member within the quota comes first. */
static struct assignee *choose_least_loaded(const struct assignor *a, const struct task *task)
{
    struct assignee *best = NULL;
    bool best_fits = false;
    for (uint32_t i = 0; i < a->process_count; i++) {
        const struct process *process = &a->processes[i];
        bool lighter = best == NULL || less_loaded(process, best->process);
        if ((best_fits && !lighter) || runs(process, task)) continue;
        struct assignee *member = idlest_member(process);
        bool member_fits = fits(a, task, member);
        if (member_fits == best_fits ? !lighter : best_fits) continue;
        best = member;
        best_fits = member_fits;
    }
    return best;
}

static void place(struct assignor *a,
                  struct task *task,
                  struct assignee *(*choose)(const struct assignor *, const struct task *))
{
    for (struct assignee *to; task->missing > 0 && (to = choose(a, task)) != NULL;
         task->missing--) {
        struct streams_task row = {.subtopology = task->subtopology->subtopology_id,
                                   .partition = task->partition};
        row.roles[TASK_TARGET] = (uint8_t)a->role;
        if (to->target.count == a->quota && a->spare > 0) a->spare--;
        streams_tasks_add(&to->target, row);
        to->process->task_count++;
        add_holder(a, &task->chosen, to, 0);
    }
}

/* `total`: the tasks of all members afterwards. Keeping tasks in the order of partitions, and
 * placing new ones in the order of subtopologies, spreads each subtopology over the members. */
static void assign_role(struct assignor *a, enum task_role role, uint64_t total)
{
    a->role = role;
    a->quota = total / a->member_count;
    a->spare = total % a->member_count;
    for (uint32_t i = 0; i < a->member_count; i++)
        if (a->members[i].target.count > a->quota && a->spare > 0) a->spare--;
    for (uint32_t i = 0; i < a->task_count; i++)
        place(a, a->by_partition[i], choose_previous);
    for (uint32_t i = 0; i < a->task_count; i++)
        place(a, a->by_partition[i], choose_with_state);
    for (uint32_t i = 0; i < a->task_count; i++)
        place(a, &a->tasks[i], choose_least_loaded);
}

static int compare_partitions(const void *left, const void *right)
{
    const struct task *a = *(struct task *const *)left, *b = *(struct task *const *)right;
    return a->partition != b->partition ? a->partition - b->partition : (a > b) - (a < b);
}

static bool list_tasks(struct assignor *a)
{
    const struct streams_topology *t = a->topology;
    a->task_count = t->first_task[t->value->subtopologies.count];
    a->tasks = group_array(a->arena, a->task_count, sizeof(*a->tasks));
    a->by_partition = group_array(a->arena, a->task_count, sizeof(void *));
    if (a->tasks == NULL || a->by_partition == NULL) return false;
    for (int32_t s = 0; s < t->value->subtopologies.count; s++)
        for (uint32_t i = t->first_task[s]; i < t->first_task[s + 1]; i++) {
            a->tasks[i].subtopology = &t->value->subtopologies.items[s];
            a->tasks[i].partition = (int32_t)(i - t->first_task[s]);
            a->by_partition[i] = &a->tasks[i];
        }
    sort_items(a->by_partition, a->task_count, sizeof(void *), compare_partitions);
    return true;
}

static void read_previous(struct assignor *a, struct assignee *assignee)
{
    const streams_request *reported = streams_member_of(assignee->member)->task_offsets.value;
    struct streams_tasks held = {.arena = a->arena};
    streams_tasks_read_current(&held, assignee->member);
    for (uint32_t i = 0; i < held.count; i++) {
        int32_t number =
            streams_topology_task(a->topology, held.items[i].subtopology, held.items[i].partition);
        if (number < 0) continue;
        if (held.items[i].roles[TASK_ASSIGNED] & ROLE_ACTIVE)
            a->tasks[number].previous = assignee;
        else
            add_holder(a, &a->tasks[number].with_state, assignee, INT64_MAX);
    }
    for (int32_t i = 0; reported != NULL && i < reported->task_offsets.count; i++) {
        const struct streams_group_heartbeat_request_task_offset *of =
            &reported->task_offsets.items[i];
        int32_t number = streams_topology_task(a->topology, of->subtopology_id, of->partition);
        if (number >= 0) add_holder(a, &a->tasks[number].with_state, assignee, of->offset);
    }
}

static bool list_members(struct assignor *a, const struct engine_group *group)
{
    struct names process_ids;
    a->members = group_array(a->arena, group->base.members.count, sizeof(*a->members));
    a->processes = group_array(a->arena, group->base.members.count, sizeof(*a->processes));
    if (a->members == NULL || a->processes == NULL ||
        !names_init(&process_ids, a->arena, group->base.members.count, group->base.groups->seed))
        return false;
    list_foreach (link, &group->base.member_list) {
        struct assignee *assignee = &a->members[a->member_count++];
        assignee->member = engine_member_at(link);
        assignee->target.arena = a->arena;
        const streams_member *metadata = engine_record_of_member(assignee->member, ENGINE_MEMBER);
        (void)names_see(&process_ids, metadata->process_id);
        assignee->process = &a->processes[names_place(&process_ids, metadata->process_id)];
        assignee->next = assignee->process->members;
        assignee->process->members = assignee;
        assignee->process->member_count++;
    }
    a->process_count = process_ids.size;
    return a->member_count > 0;
}

enum task_kind { KIND_STATELESS, KIND_STATEFUL };

/* Asks for `copies` of each task of a kind. Returns how many that makes. */
static uint64_t want(struct assignor *a, enum task_kind kind, uint32_t copies)
{
    uint64_t total = 0;
    for (uint32_t i = 0; i < a->task_count; i++) {
        bool is_stateful = a->tasks[i].subtopology->state_changelog_topics.count > 0;
        assert(a->tasks[i].missing == 0);
        if (is_stateful == (kind == KIND_STATEFUL)) total += a->tasks[i].missing = copies;
    }
    return total;
}

static void assign_tasks(struct assignor *a, int64_t standby_replicas)
{
    for (uint32_t i = 0; i < a->member_count; i++)
        read_previous(a, &a->members[i]);
    uint64_t total = want(a, KIND_STATEFUL, 1);
    assign_role(a, ROLE_ACTIVE, total);
    total += want(a, KIND_STATELESS, 1);
    assign_role(a, ROLE_ACTIVE, total);
    total += want(a, KIND_STATEFUL, (uint32_t)MIN(standby_replicas, (int64_t)a->process_count - 1));
    assign_role(a, ROLE_STANDBY, total);
}

void streams_assign(struct engine_heartbeat *h)
{
    if (h->step->now_ms < streams_group_of(h->group)->delayed_until_ms ||
        !streams_group_configure(h))
        return;
    struct assignor a = {.arena = h->step->arena, .topology = h->topology, .role = ROLE_ACTIVE};
    if (!list_members(&a, h->group)) return;
    if (a.topology->ready && list_tasks(&a))
        assign_tasks(&a, engine_group_number(h->group, &streams_group_standby_replicas));
    for (uint32_t i = 0; i < a.member_count; i++) {
        streams_target value = {0};
        streams_tasks_sort(&a.members[i].target);
        TASKS_WRITE(&a.members[i].target, TASK_TARGET, &value);
        engine_record_update(h, ENGINE_TARGET, a.members[i].member->base.id, &value);
    }
    h->groups->work += a.member_count + a.task_count;
    engine_record_put_assignment(h->group, h->step, h->group->base.epoch, h->step->wall_ms);
}
