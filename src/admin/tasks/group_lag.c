/* group_lag.c - the list of groups, and a group's offsets and lag. See group.h. */
#include <stdlib.h>

#include "admin/tasks/group.h"

#include "admin/tasks/group_share_offsets.h"
#include "admin/zookeeper_mode.h"
#include "base/sort.h"
#include "gen/list_groups_request.h"
#include <stdio.h>

struct assignment_walk {
    struct talk *talk;
    struct group_description *group;
    const struct group_member *member;
    bool failed;
};

static void add_row(void *context, struct view topic, int32_t partition)
{
    struct assignment_walk *walk = context;
    /* The topic is deleted, or hidden from this user together with the group's offsets in it. */
    if (talk_find_partition(walk->talk, topic, partition) == NULL) return;
    walk->failed =
        walk->failed || offsets_add(walk->talk, &walk->group->offsets, topic, partition) == NULL;
}

static void set_owner(void *context, struct view topic, int32_t partition)
{
    struct assignment_walk *walk = context;
    const struct offset_row *row = offsets_row_of(&walk->group->offsets, topic, partition);
    if (row != NULL) walk->group->owners[row - walk->group->offsets.items] = walk->member;
}

static bool walk_assignments(struct talk *talk, struct group_description *group, group_visitor each)
{
    struct assignment_walk walk = {.talk = talk, .group = group};
    for (uint32_t i = 0; i < group->count; i++) {
        walk.member = &group->members[i];
        group_each_partition(talk, walk.member, each, &walk);
    }
    return !walk.failed;
}

/* A group's offsets can outlive their topic for a moment; that is no failure. */
static void forget_deleted_topics(struct offset_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++)
        if (rows->items[i].error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && rows->items[i].leader < 0)
            rows->items[i].error = KAFKA_NONE;
}

/* Adds the assigned partitions to the committed ones, if those were `fetched`. */
static bool complete_rows(struct talk *talk, struct group_description *d, bool fetched)
{
    struct offset_rows *rows = &d->offsets;
    bool loaded = fetched && walk_assignments(talk, d, add_row);
    offsets_sort(rows);
    d->owners = loaded ? talk_get(talk, rows->count * sizeof(const struct group_member *)) : NULL;
    if (d->owners == NULL) rows->count = 0;
    return d->owners != NULL;
}

bool group_fetch_offsets(struct talk *talk, const char *group, struct group_description *d)
{
    talk_learn_route(talk, TALK_GROUP(view_of_string(group)), d->coordinator);
    return complete_rows(talk, d,
                         view_is(d->type, "share")
                             ? group_share_offsets_fetch(talk, group, &d->offsets)
                             : offsets_fetch_committed(talk, group, &d->offsets));
}

/* For a share group, and for one that has moved, changed its type or failed. */
static bool load_alone(struct talk *talk, struct group_description *d, bool is_described)
{
    const char *name = group_name(talk, d->id);
    return name != NULL && (is_described || group_load(talk, name, d)) &&
           group_fetch_offsets(talk, name, d);
}

/* `groups` are sorted by id. */
static bool load_of_coordinator(struct talk *talk,
                                struct group_description **groups,
                                uint32_t count,
                                bool skip_hidden)
{
    int32_t coordinator = groups[0]->coordinator;
    int16_t *errors = talk_get(talk, count * sizeof(*errors));
    struct offsets_group *batch = talk_get(talk, count * sizeof(*batch));
    if (errors == NULL || batch == NULL) return false;
    group_describe_many(talk, groups, errors, count);
    bool complete = true;
    uint32_t batched = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct group_description *d = groups[i];
        talk_learn_route(talk, TALK_GROUP(d->id), coordinator);
        if (errors[i] == KAFKA_NONE && !view_is(d->type, "share")) {
            batch[batched].id = d->id;
            groups[batched++] = d;
        } else if (!skip_hidden || (errors[i] != KAFKA_GROUP_AUTHORIZATION_FAILED &&
                                    errors[i] != KAFKA_GROUP_ID_NOT_FOUND)) {
            complete = load_alone(talk, d, errors[i] == KAFKA_NONE) && complete;
        }
    }
    bool fetched = batched == 0 || offsets_fetch_groups(talk, coordinator, batch, batched);
    for (uint32_t i = 0; i < batched; i++) {
        groups[i]->offsets = batch[i].rows;
        complete = complete_rows(talk, groups[i], fetched) && complete;
    }
    return complete;
}

static int compare_places(const void *a, const void *b)
{
    const struct group_description *one = *(struct group_description *const *)a;
    const struct group_description *two = *(struct group_description *const *)b;
    if (one->coordinator != two->coordinator) return one->coordinator < two->coordinator ? -1 : 1;
    return view_compare(one->id, two->id);
}

bool group_load_many(struct talk *talk,
                     struct group_description *groups,
                     size_t count,
                     bool skip_hidden)
{
    struct group_description **sorted = talk_get(talk, count * sizeof(struct group_description *));
    bool complete = sorted != NULL;
    for (size_t i = 0; sorted != NULL && i < count; i++)
        sorted[i] = &groups[i];
    if (sorted != NULL)
        sort_items(sorted, count, sizeof(struct group_description *), compare_places);
    for (size_t first = 0, end = 0; sorted != NULL && first < count; first = end) {
        while (end < count && sorted[end]->coordinator == sorted[first]->coordinator)
            end++;
        complete =
            load_of_coordinator(talk, sorted + first, (uint32_t)(end - first), skip_hidden) &&
            complete;
    }
    return complete;
}

void group_keep_topics(struct group_description *d,
                       bool (*is_wanted)(const void *context, struct view topic),
                       const void *context)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < d->offsets.count; i++)
        if (is_wanted(context, d->offsets.items[i].topic))
            d->offsets.items[kept++] = d->offsets.items[i];
    d->offsets.count = kept;
}

static bool set_lag(struct talk *talk, struct group_description *d, const struct offset_rows *ends)
{
    /* A share group acknowledges in any order, so its coordinator computes the lag. */
    bool share = view_is(d->type, "share");
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        struct offset_row *row = &d->offsets.items[i];
        if (row->error != KAFKA_NONE) continue;
        const struct offset_row *log = offsets_row_of(ends, row->topic, row->partition);
        row->end = log->end;
        row->error = log->error;
        row->leader = log->leader;
        if (!share && row->committed >= 0 && row->end >= 0)
            row->lag = MAX(row->end - row->committed, 0);
    }
    forget_deleted_topics(&d->offsets);
    return share || walk_assignments(talk, d, set_owner);
}

bool group_load_lag(struct talk *talk, struct group_description *groups, size_t count)
{
    struct offset_rows ends = {0};
    for (const struct group_description *d = groups; d < groups + count; d++)
        for (uint32_t i = 0; i < d->offsets.count; i++)
            if (d->offsets.items[i].error == KAFKA_NONE &&
                offsets_add(talk, &ends, d->offsets.items[i].topic,
                            d->offsets.items[i].partition) == NULL)
                return false;
    offsets_sort(&ends);
    bool loaded = offsets_list(talk, &ends, OFFSETS_END);
    for (size_t i = 0; loaded && i < count; i++)
        loaded = set_lag(talk, &groups[i], &ends);
    return loaded;
}

bool group_load_offsets(struct talk *talk, const char *group, struct group_description *d)
{
    if (group_fetch_offsets(talk, group, d) && group_load_lag(talk, d, 1)) return true;
    d->offsets.count = 0;
    return false;
}

struct group_lag group_total_lag(const struct offset_rows *rows)
{
    struct group_lag total = {0};
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct offset_row *row = &rows->items[i];
        total.expired += MIN(group_expired(row), INT64_MAX - total.expired);
        if (row->committed < 0 && row->start >= 0 && row->end > row->start)
            total.waiting += MIN(row->end - row->start, INT64_MAX - total.waiting);
        if (row->lag >= 0)
            total.records += MIN(row->lag, INT64_MAX - total.records);
        else if (row->committed < 0)
            total.uncommitted++;
        else if (row->error != KAFKA_NONE)
            total.unknown++;
    }
    total.never_committed = total.waiting > 0 && total.uncommitted == rows->count;
    return total;
}

/* ---- the list -------------------------------------------------------------------------------- */

static int compare_groups(const void *a, const void *b)
{
    const struct list_groups_response_listed_group *one = a, *two = b;
    return view_compare(one->group_id, two->group_id);
}

static int compare_descriptions(const void *a, const void *b)
{
    const struct group_description *one = a, *two = b;
    return view_compare(one->id, two->id);
}

struct group_description group_of_listed(const struct list_groups_response_listed_group *listed,
                                         int32_t coordinator)
{
    return (struct group_description){.id = listed->group_id,
                                      .type = listed->group_type,
                                      .state = listed->group_state,
                                      .coordinator = coordinator};
}

static bool add_groups_of(struct talk *talk, const struct talk_call *call, struct group_list *list)
{
    const struct list_groups_response *response = call->response;
    char what[64];
    (void)snprintf(what, sizeof(what), "the groups of broker %d are missing", call->to.number);
    if (response == NULL) {
        talk_report(talk, TALK_ERROR, "%s: %s", what, call->problem);
        return false;
    }
    bool has_states = zookeeper_mode_add_group_states(talk, call->to.number, response);
    if (!has_states)
        talk_report(talk, TALK_ERROR, "the states of the groups of broker %d are missing: %s",
                    call->to.number, talk->problem);
    size_t more = (size_t)MAX(response->groups.count, 0);
    struct list_groups_response_listed_group *grown =
        talk_get(talk, (list->count + more) * sizeof(*grown));
    struct group_description *groups = talk_get(talk, (list->count + more) * sizeof(*groups));
    if (grown == NULL || groups == NULL) return false;
    if (list->count > 0) memcpy(grown, list->items, list->count * sizeof(*grown));
    if (list->count > 0) memcpy(groups, list->groups, list->count * sizeof(*groups));
    for (size_t i = 0; i < more; i++)
        groups[list->count + i] = group_of_listed(&response->groups.items[i], call->to.number);
    if (more > 0) memcpy(grown + list->count, response->groups.items, more * sizeof(*grown));
    *list = (struct group_list){grown, list->count + more, groups};
    if (response->error_code != KAFKA_NONE) (void)talk_fail(talk, what, response->error_code);
    return has_states && response->error_code == KAFKA_NONE;
}

bool group_list(struct talk *talk, struct group_list *out)
{
    bool complete = talk_coordinators_online(talk, "__consumer_offsets", "groups");
    *out = (struct group_list){0};
    struct list_groups_request request = {0};
    const struct talk_call *calls =
        talk_try_all(talk, &(struct talk_question){&wire_list_groups_request, &request, 5, NULL});
    if (calls == NULL) return false;
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        complete = add_groups_of(talk, &calls[i], out) && complete;
    if (out->count > 0) qsort(out->items, out->count, sizeof(*out->items), compare_groups);
    sort_items(out->groups, out->count, sizeof(*out->groups), compare_descriptions);
    return complete;
}

const char *group_name(struct talk *talk, struct view id)
{
    char *name = talk_get(talk, id.size + 1u);
    if (name != NULL && id.size > 0) memcpy(name, id.data, id.size);
    return name;
}
