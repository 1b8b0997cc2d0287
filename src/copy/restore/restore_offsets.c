/* restore_offsets.c - restores only the offsets of groups, for topics that the cluster has.
 *
 * An offset that differs from the archived one was committed later, whether it is higher or lower.
 * So only RESTORE_ALL_OFFSETS replaces it. Equal ones stay, which lets a repetition resume. */
#include "base/sort.h"
#include "copy/cluster/capture.h"
#include "copy/restore/restore_inside.h"

static int compare_topics(const void *a, const void *b)
{
    return view_compare(((const struct backup_topic *)a)->name,
                        ((const struct backup_topic *)b)->name);
}

static int compare_groups(const void *a, const void *b)
{
    return view_compare(((const struct backup_group *)a)->id, ((const struct backup_group *)b)->id);
}

/* A row for each partition with an offset to restore. The highest one is its `committed`. */
static struct offset_rows find_partitions(struct restore *restore)
{
    struct offset_rows rows = brokers_rows(&restore->brokers, &restore->state);
    uint32_t count = 0;
    backup_foreach (group, restore->state.groups)
        backup_foreach (offset, group->offsets) {
            struct offset_row *row =
                offsets_row_of(&rows, offset->topic, (int32_t)offset->partition);
            row->committed = MAX(row->committed, offset->offset);
        }
    backup_foreach (row, rows)
        if (row->committed >= 0) rows.items[count++] = *row;
    rows.count = count;
    return rows;
}

static enum copy_result check_partitions(struct restore *restore, struct offset_rows *rows)
{
    struct brokers *brokers = &restore->brokers;
    backup_foreach (row, *rows) {
        if (talk_find_partition(&brokers->talk, row->topic, row->partition) != NULL) continue;
        (void)copy_fail(restore->job,
                        "partition %.*s-%d does not exist, or this user may not describe it",
                        VIEW_ARG(row->topic), row->partition);
        copy_hint(restore->job,
                  "restore its topic without --offsets-only, or use --exclude-topic TOPIC");
        return COPY_FAILED;
    }
    brokers_list_offsets(brokers, rows, OFFSETS_START);
    brokers_list_offsets(brokers, rows, OFFSETS_END);
    enum copy_result result = brokers_check_rows(brokers, rows);
    if (result != COPY_OK) return result;
    backup_foreach (row, *rows) {
        if (row->committed <= row->end) continue;
        (void)copy_fail(restore->job, "offset %lld is beyond the end of %.*s-%d, which is %lld",
                        (long long)row->committed, VIEW_ARG(row->topic), row->partition,
                        (long long)row->end);
        copy_hint(
            restore->job,
            "give an earlier --point, or use --exclude-topic TOPIC; if the topic is empty, restore it without --offsets-only");
        return COPY_FAILED;
    }
    return restore_check_origins(restore, rows);
}

/* What the cluster has for the state's groups and topics. It is in the client's arena. */
static enum copy_result read_present(struct restore *restore, struct backup_state *out)
{
    struct arena *arena = &restore->brokers.talk.arena;
    struct backup_state *state = &restore->state;
    *out = (struct backup_state){0};
    backup_foreach (topic, state->topics)
        *BACKUP_ADD(arena, out->topics) =
            (struct backup_topic){topic->target, .partitions = topic->partitions};
    sort_items(out->topics.items, out->topics.count, sizeof(struct backup_topic), compare_topics);
    sort_items(state->groups.items, state->groups.count, sizeof(struct backup_group),
               compare_groups);
    return capture_same_groups(&restore->brokers, state, arena, out);
}

/* Adds the group's offsets to the plan. Returns it with those that change, in the client's arena.
 */
static struct backup_group plan_group(struct restore *restore,
                                      const struct backup_group *group,
                                      const struct backup_group *present,
                                      const struct offset_rows *rows)
{
    struct backup_group changes = {group->id, .type = group->type};
    struct restore_kept kept = {group->id, present != NULL ? present->offsets.count : 0};
    backup_foreach (offset, group->offsets) {
        const struct backup_offset *found = capture_find_offset(present, offset);
        const struct offset_row *row =
            offsets_row_of(rows, offset->topic, (int32_t)offset->partition);
        /* Below the start, auto.offset.reset could make a consumer skip to the end. */
        struct restore_offset planned = {group->id,      offset->topic,
                                         row->partition, found != NULL ? found->offset : -1,
                                         offset->offset, MAX(offset->offset, row->start)};
        *BACKUP_ADD(&restore->arena, restore->offsets) = planned;
        if (found != NULL) kept.partition_count--;
        if (planned.present == planned.restored) continue;
        struct backup_offset *change = BACKUP_ADD(&restore->brokers.talk.arena, changes.offsets);
        *change = *offset;
        change->offset = planned.restored;
    }
    if (kept.partition_count > 0) *BACKUP_ADD(&restore->arena, restore->kept) = kept;
    return changes;
}

static enum copy_result refuse_newer(const struct restore *restore)
{
    struct view named = VIEW_NULL;
    backup_foreach (offset, restore->offsets) {
        if (offset->present < 0 || offset->present == offset->restored ||
            offset->present == offset->archived || view_equal(named, offset->group))
            continue;
        named = offset->group;
        (void)copy_fail(
            restore->job,
            "group \"%.*s\" has other offsets than in the restore point, such as %lld instead of %lld for %.*s-%d",
            VIEW_ARG(offset->group), (long long)offset->present, (long long)offset->archived,
            VIEW_ARG(offset->topic), offset->partition);
    }
    if (named.null) return COPY_OK;
    copy_hint(restore->job,
              "to replace them, add --overwrite-offsets; --group GROUP restores only that group");
    return COPY_FAILED;
}

/* `changes` gets the offsets to commit, in the client's arena. */
static enum copy_result plan_offsets(struct restore *restore, struct backup_state *changes)
{
    struct offset_rows rows = find_partitions(restore);
    struct backup_state present;
    *changes = (struct backup_state){0};
    restore->offsets.count = 0;
    restore->kept.count = 0;
    enum copy_result result = restore_check_groups(restore);
    if (result == COPY_OK) result = check_partitions(restore, &rows);
    if (result == COPY_OK) result = read_present(restore, &present);
    if (result != COPY_OK) return result;
    backup_foreach (group, restore->state.groups)
        *BACKUP_ADD(&restore->brokers.talk.arena, changes->groups) =
            plan_group(restore, group, capture_find_group(&present, group->id), &rows);
    return restore->choice.scope == RESTORE_ALL_OFFSETS ? COPY_OK : refuse_newer(restore);
}

enum copy_result restore_check_offsets(void *context)
{
    struct backup_state changes;
    return plan_offsets(context, &changes);
}

/* The cluster may have changed while the user read the plan. */
enum copy_result restore_offsets(void *context)
{
    struct backup_state changes;
    enum copy_result result = plan_offsets(context, &changes);
    return result == COPY_OK ? restore_commit_groups(context, &changes) : result;
}
