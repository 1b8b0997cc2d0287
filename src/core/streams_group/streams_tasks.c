/* streams_tasks.c - tables of tasks, read from and written to the task lists of messages. */
#include "base/sort.h"
#include "core/streams_group/streams_internal.h"
#include "gen/streams_group_describe_response.h"

typedef struct streams_group_heartbeat_request_task_ids task_ids;
typedef struct streams_group_current_member_assignment_value_task_ids current_ids;

_Static_assert(sizeof(task_ids) == sizeof(struct streams_group_heartbeat_response_task_ids),
               "same layout");
_Static_assert(sizeof(task_ids) == sizeof(struct streams_group_describe_response_task_ids),
               "same layout");
_Static_assert(sizeof(task_ids) ==
                   sizeof(struct streams_group_target_assignment_member_value_task_ids),
               "same layout");

void streams_tasks_add(struct streams_tasks *tasks, struct streams_task task)
{
    if (tasks->count == tasks->capacity) {
        uint32_t capacity = tasks->capacity * 2 + 8;
        void *items = arena_take(tasks->arena, capacity * sizeof(task));
        if (items == NULL) return;
        if (tasks->count > 0) memcpy(items, tasks->items, tasks->count * sizeof(task));
        tasks->items = items;
        tasks->capacity = capacity;
    }
    tasks->items[tasks->count++] = task;
}

void streams_tasks_read(struct streams_tasks *tasks,
                        enum task_column column,
                        enum task_role role,
                        const void *items,
                        int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        task_ids ids;
        memcpy(&ids, (const uint8_t *)items + (size_t)i * sizeof(ids), sizeof(ids));
        struct streams_task task = {.subtopology = ids.subtopology_id};
        task.roles[column] = (uint8_t)role;
        for (int32_t p = 0; p < ids.partitions.count; p++) {
            task.partition = ids.partitions.items[p];
            streams_tasks_add(tasks, task);
        }
    }
}

/* `task` has the role, and the epoch for a list without assignment epochs. */
static void read_current(struct streams_tasks *tasks,
                         struct streams_task task,
                         const current_ids *items,
                         int32_t count)
{
    int32_t fallback = task.epoch;
    for (int32_t i = 0; i < count; i++) {
        bool has_epochs = items[i].assignment_epochs.count == items[i].partitions.count;
        task.subtopology = items[i].subtopology_id;
        for (int32_t p = 0; p < items[i].partitions.count; p++) {
            task.partition = items[i].partitions.items[p];
            task.epoch = has_epochs ? items[i].assignment_epochs.items[p] : fallback;
            streams_tasks_add(tasks, task);
        }
    }
}

#define READ_CURRENT(column, role, fallback, list)                                                 \
    read_current(tasks, (struct streams_task){.epoch = (fallback), .roles[column] = (role)},       \
                 (list).items, (list).count)

void streams_tasks_read_current(struct streams_tasks *tasks, const struct engine_member *member)
{
    const streams_current *in = engine_record_of_member(member, ENGINE_CURRENT);
    int32_t epoch = MAX(in->member_epoch, 0);
    READ_CURRENT(TASK_ASSIGNED, ROLE_ACTIVE, epoch, in->active_tasks);
    READ_CURRENT(TASK_ASSIGNED, ROLE_STANDBY, 0, in->standby_tasks);
    READ_CURRENT(TASK_ASSIGNED, ROLE_WARMUP, 0, in->warmup_tasks);
    READ_CURRENT(TASK_PENDING, ROLE_ACTIVE, epoch, in->active_tasks_pending_revocation);
    READ_CURRENT(TASK_PENDING, ROLE_STANDBY, 0, in->standby_tasks_pending_revocation);
    READ_CURRENT(TASK_PENDING, ROLE_WARMUP, 0, in->warmup_tasks_pending_revocation);
}

struct streams_tasks streams_tasks_reported(const struct engine_heartbeat *h)
{
    const streams_request *in = h->request;
    struct streams_tasks tasks = {.arena = h->step->arena};
    streams_tasks_read_current(&tasks, h->member);
    TASKS_READ(&tasks, TASK_OWNED, in);
    streams_tasks_sort(&tasks);
    return tasks;
}

static int compare(const void *left, const void *right)
{
    const struct streams_task *a = left, *b = right;
    int order = view_compare(a->subtopology, b->subtopology);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void streams_tasks_sort(struct streams_tasks *tasks)
{
    uint32_t count = 0;
    sort_items(tasks->items, tasks->count, sizeof(*tasks->items), compare);
    for (uint32_t i = 0; i < tasks->count; i++) {
        struct streams_task task = tasks->items[i];
        if (count == 0 || compare(&tasks->items[count - 1], &task) != 0)
            tasks->items[count++] = task;
        struct streams_task *merged = &tasks->items[count - 1];
        merged->epoch = MAX(merged->epoch, task.epoch);
        for (int column = 0; column < TASK_COLUMNS; column++)
            merged->roles[column] |= task.roles[column];
    }
    tasks->count = count;
}

struct streams_task *streams_tasks_find(const struct streams_tasks *tasks,
                                        const struct streams_task *key)
{
    for (uint32_t low = 0, high = tasks->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        int order = compare(&tasks->items[middle], key);
        if (order == 0) return &tasks->items[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

bool streams_tasks_within(const struct streams_tasks *tasks,
                          enum task_column part,
                          enum task_column whole)
{
    for (uint32_t i = 0; i < tasks->count; i++)
        if (tasks->items[i].roles[part] & ~tasks->items[i].roles[whole]) return false;
    return true;
}

static current_ids *write_current(const struct streams_tasks *tasks,
                                  enum task_column column,
                                  enum task_role role,
                                  int32_t *count)
{
    uint32_t size = 0, subtopologies = 0;
    for (uint32_t i = 0; i < tasks->count; i++) {
        size += (tasks->items[i].roles[column] & role) != 0;
        subtopologies +=
            i == 0 || !view_equal(tasks->items[i].subtopology, tasks->items[i - 1].subtopology);
    }
    current_ids *list = group_array(tasks->arena, MIN(size, subtopologies), sizeof(*list)),
                *last = NULL;
    int32_t *partitions = group_array(tasks->arena, size, sizeof(*partitions));
    int32_t *epochs = group_array(tasks->arena, size, sizeof(*epochs));
    *count = 0;
    if (list == NULL || partitions == NULL || epochs == NULL) return NULL;
    for (uint32_t i = 0; i < tasks->count; i++) {
        const struct streams_task *task = &tasks->items[i];
        if (!(task->roles[column] & role)) continue;
        if (last == NULL || !view_equal(last->subtopology_id, task->subtopology)) {
            last = &list[(*count)++];
            wire_struct_defaults(&wire_streams_group_current_member_assignment_value_task_ids_shape,
                                 last);
            last->subtopology_id = task->subtopology;
            last->partitions.items = partitions;
            last->assignment_epochs.items = epochs;
        }
        *partitions++ = task->partition;
        *epochs++ = task->epoch;
        last->partitions.count++;
        if (role == ROLE_ACTIVE) last->assignment_epochs.count = last->partitions.count;
    }
    return list;
}

#define WRITE_CURRENT(tasks, column, role, list)                                                   \
    ((list).items = write_current(tasks, column, role, &(list).count))

void streams_tasks_write_current(const struct streams_tasks *tasks, streams_current *out)
{
    TASKS_EACH_ROLE(WRITE_CURRENT, tasks, TASK_ASSIGNED, out);
    WRITE_CURRENT(tasks, TASK_PENDING, ROLE_ACTIVE, out->active_tasks_pending_revocation);
    WRITE_CURRENT(tasks, TASK_PENDING, ROLE_STANDBY, out->standby_tasks_pending_revocation);
    WRITE_CURRENT(tasks, TASK_PENDING, ROLE_WARMUP, out->warmup_tasks_pending_revocation);
}

void *streams_tasks_write(const struct streams_tasks *tasks,
                          enum task_column column,
                          enum task_role role,
                          int32_t *count)
{
    const current_ids *from = write_current(tasks, column, role, count);
    task_ids *list = group_array(tasks->arena, *count, sizeof(*list));
    if (list == NULL) *count = 0;
    for (int32_t i = 0; i < *count; i++) {
        list[i].subtopology_id = arena_copy(tasks->arena, from[i].subtopology_id);
        list[i].partitions.items = from[i].partitions.items;
        list[i].partitions.count = from[i].partitions.count;
    }
    return list;
}
