/* group_lag.c - the list of groups, and a group's offsets and lag. See group.h. */
#include <stdlib.h>

#include "admin/tasks/group.h"

#include "admin/tasks/group_share_offsets.h"
#include "admin/zookeeper_mode.h"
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

bool group_fetch_offsets(struct talk *talk, const char *group, struct group_description *d)
{
    talk_learn_route(talk, TALK_GROUP(view_of_string(group)), d->coordinator);
    struct offset_rows *rows = &d->offsets;
    bool share = view_is(d->type, "share");
    bool loaded = (share ? group_share_offsets_fetch(talk, group, rows)
                         : offsets_fetch_committed(talk, group, rows)) &&
                  walk_assignments(talk, d, add_row);
    offsets_sort(rows);
    d->owners = loaded ? talk_get(talk, rows->count * sizeof(const struct group_member *)) : NULL;
    if (d->owners == NULL) rows->count = 0;
    return d->owners != NULL;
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
            if (offsets_add(talk, &ends, d->offsets.items[i].topic,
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
        if (row->lag >= 0)
            total.records += MIN(row->lag, INT64_MAX - total.records);
        else if (row->committed < 0)
            total.uncommitted++;
        else if (row->error != KAFKA_NONE)
            total.unknown++;
    }
    return total;
}

/* ---- the list -------------------------------------------------------------------------------- */

static int compare_groups(const void *a, const void *b)
{
    const struct list_groups_response_listed_group *one = a, *two = b;
    return view_compare(one->group_id, two->group_id);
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
    if (grown == NULL) return false;
    if (list->count > 0) memcpy(grown, list->items, list->count * sizeof(*grown));
    if (more > 0) memcpy(grown + list->count, response->groups.items, more * sizeof(*grown));
    *list = (struct group_list){grown, list->count + more};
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
    return complete;
}

const char *group_name(struct talk *talk, struct view id)
{
    char *name = talk_get(talk, id.size + 1u);
    if (name != NULL && id.size > 0) memcpy(name, id.data, id.size);
    return name;
}
