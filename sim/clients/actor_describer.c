/* actor_describer.c - describes one group, and finishes when the group has settled.
 *
 * In an audit the coordinator must describe the members and assignments that the members know. If
 * they have learned nothing since the audit before, the description must not have changed: the
 * coordinator's state equals the replay of its log (I18).
 *
 * At all times, a stable consumer group must not keep partitions without an owner (I23). */
#include <stdio.h>
#include <stdlib.h>

#include "gen/consumer_group_describe_request.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "sim/clients/group.h"

#define LINE_BYTES 96U
#define LINES_MAX  32U
#define TEXT_BYTES 1024U

/* One line for each member: its id and its partitions. */
struct description {
    char lines[LINES_MAX][LINE_BYTES];
    uint32_t count;
};

struct describer {
    struct actor actor;
    struct group group;
    bool auditing;
    bool classic; /* The next request is DescribeGroups. */
    bool deposed; /* These three are of the request in flight. */
    int64_t sent_us;
    uint64_t sent_changes;
    char audited[TEXT_BYTES]; /* The last description that matched; empty: none. */
    uint64_t audited_changes;
    /* When the group was first stable with unowned partitions in this epoch; 0: it was not. */
    int64_t unowned_us;
    int32_t unowned_epoch;
    bool unowned_heard; /* Their member has had a response since, before this request was sent. */
};

static void add_line(struct description *out, struct view id, const bool logs[HISTORY_LOGS_MAX])
{
    if (out->count == LINES_MAX) return;
    char *line = out->lines[out->count++];
    int size = snprintf(line, LINE_BYTES, "%.*s:", (int)MIN(id.size, 63U), (const char *)id.data);
    for (uint32_t log = 0; log < HISTORY_LOGS_MAX; log++)
        if (logs[log]) size += snprintf(line + size, LINE_BYTES - (size_t)size, "%x", log);
}

static int compare_lines(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void print(struct description *description, char out[TEXT_BYTES])
{
    qsort(description->lines, description->count, LINE_BYTES, compare_lines);
    size_t size = (size_t)snprintf(out, TEXT_BYTES, "%u members", description->count);
    for (uint32_t i = 0; i < description->count && size < TEXT_BYTES; i++)
        size += (size_t)snprintf(out + size, TEXT_BYTES - size, " %s", description->lines[i]);
}

static void check(struct describer *self, struct description *described)
{
    struct world *world = self->actor.world;
    const struct membership *group = &self->group.membership;
    struct description known = {.count = 0};
    char actual[TEXT_BYTES];
    char expected[TEXT_BYTES];
    if (!self->auditing || group->changes != self->sent_changes || !membership_settled(group) ||
        !membership_speaks(group, actor_now_us(&self->actor)))
        return;
    for (uint32_t i = 0; i < group->seat_count; i++)
        if (group->seats[i].in)
            add_line(&known, view_of_string(group->seats[i].member_id), group->seats[i].owns);
    print(described, actual);
    print(&known, expected);
    world_trace(world, "%s is described as %s; expected: %s", group->name, actual, expected);
    /* The last member of a classic group may leave without a record, while the disk is full. It is
     * back for one session after a restart, as in Kafka. */
    bool unchanged = self->audited[0] != '\0' && self->audited_changes == group->changes;
    bool differs = unchanged && strcmp(self->audited, actual) != 0;
    if (differs && !membership_anybody(group))
        excuse(world, EXCUSE_CLASSIC_MEMBER_RETURNS);
    else if (differs)
        history_violation(&world->history, "I18: %s had %s, and now has %s", group->name,
                          self->audited, actual);
    world->counts[COUNT_GROUPS_UNCHANGED] += unchanged;
    if (strcmp(actual, expected) != 0) return; /* A crashed member has not expired yet. */
    memcpy(self->audited, actual, sizeof(actual));
    self->audited_changes = group->changes;
    self->actor.finished = true;
    world->counts[COUNT_GROUPS_DESCRIBED]++;
}

/* In other states, the group is ahead of its log. */
static bool is_stable(struct view state)
{
    return view_is(state, "Stable") || view_is(state, "Empty") || view_is(state, "Dead");
}

static bool succeeded(struct describer *self, int16_t error)
{
    if (!actor_succeeded(&self->actor, error)) return false;
    membership_loaded(&self->group.membership, self->sent_us, actor_now_us(&self->actor));
    return true;
}

static void on_classic(struct describer *self, const struct describe_groups_response *response)
{
    assert(response->groups.count == 1);
    const struct describe_groups_response_described_group *in = response->groups.items;
    struct description description = {.count = 0};
    if (!succeeded(self, in->error_code) || !is_stable(in->group_state)) return;
    for (int32_t i = 0; i < in->members.count; i++) {
        bool logs[HISTORY_LOGS_MAX] = {false};
        if (!group_read_assignment(&self->group, actor_arena(&self->actor),
                                   in->members.items[i].member_assignment, logs))
            return;
        add_line(&description, in->members.items[i].member_id, logs);
    }
    check(self, &description);
}

static int32_t count_partitions(const struct consumer_group_describe_response_assignment *in)
{
    int32_t count = 0;
    for (int32_t t = 0; t < in->topic_partitions.count; t++)
        count += in->topic_partitions.items[t].partitions.count;
    return count;
}

static bool has_sent_heartbeat(const struct membership *group, struct view id, int64_t since_us)
{
    for (uint32_t i = 0; i < group->seat_count; i++)
        if (view_is(id, group->seats[i].member_id) && !group->seats[i].classic &&
            group->seats[i].good_us > since_us)
            return true;
    return false;
}

/* A member may have dropped partitions of its target, but its next heartbeat must free them for the
 * others. */
static void check_owners(struct describer *self,
                         const struct consumer_group_describe_response_described_group *in)
{
    const struct membership *group = &self->group.membership;
    const struct consumer_group_describe_response_member *idle = NULL;
    for (int32_t i = 0; in->members.count > 1 && i < in->members.count; i++) {
        const struct consumer_group_describe_response_member *member = &in->members.items[i];
        if (count_partitions(&member->assignment) < count_partitions(&member->target_assignment))
            idle = member;
    }
    if (idle == NULL) {
        self->unowned_us = 0;
    } else if (self->unowned_us == 0 || self->unowned_epoch != in->group_epoch ||
               idle->member_epoch != in->group_epoch) {
        self->unowned_us = actor_now_us(&self->actor);
        self->unowned_epoch = in->group_epoch;
        self->unowned_heard = false;
    } else if (self->unowned_heard) {
        history_violation(&self->actor.world->history,
                          "I23: %s is stable, but nobody owns partitions that %.*s has given up",
                          group->name, (int)idle->member_id.size,
                          (const char *)idle->member_id.data);
    } else {
        self->unowned_heard = has_sent_heartbeat(group, idle->member_id, self->unowned_us);
    }
}

static void on_consumer(struct describer *self,
                        const struct consumer_group_describe_response *response)
{
    assert(response->groups.count == 1);
    const struct consumer_group_describe_response_described_group *in = response->groups.items;
    struct description description = {.count = 0};
    self->classic = in->error_code == KAFKA_GROUP_ID_NOT_FOUND;
    if (self->classic) self->actor.next_ms = 0;
    if (self->classic || !succeeded(self, in->error_code) || !is_stable(in->group_state)) return;
    check_owners(self, in);
    for (int32_t i = 0; i < in->members.count; i++) {
        const struct consumer_group_describe_response_member *member = &in->members.items[i];
        bool logs[HISTORY_LOGS_MAX] = {false};
        for (int32_t t = 0; t < member->assignment.topic_partitions.count; t++) {
            const struct consumer_group_describe_response_topic_partitions *topic =
                &member->assignment.topic_partitions.items[t];
            (void)group_mark(&self->group, logs, VIEW(""), topic->topic_id, topic->partitions.items,
                             topic->partitions.count);
        }
        /* A static member that is away has a negative epoch. */
        if (member->member_epoch >= 0) add_line(&description, member->member_id, logs);
    }
    check(self, &description);
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct describer *self = container_of(actor, struct describer, actor);
    (void)group_check_coordinator(&self->group, actor->node_id);
    self->classic = false;
    actor_pause(actor, actor->world->storm ? 2 * group_unit_ms(actor->world) : 200);
    if (self->deposed && excuse(actor->world, EXCUSE_DEPOSED_GROUP_COORDINATOR))
        actor_discard(actor);
    else if (api == API_DESCRIBE_GROUPS)
        on_classic(self, response);
    else
        on_consumer(self, response);
}

static void step(struct actor *actor)
{
    struct describer *self = container_of(actor, struct describer, actor);
    const struct membership *group = &self->group.membership;
    struct view name = view_of_string(group->name);
    actor->finished = !actor->world->storm && !self->auditing && membership_settled(group);
    int32_t node_id = actor->finished ? 0 : actor_coordinator(actor, ACTOR_GROUP, group->name);
    if (node_id == 0) return;
    self->deposed = !group_check_coordinator(&self->group, node_id);
    self->sent_us = actor_now_us(actor);
    self->sent_changes = group->changes;
    if (self->classic)
        actor_send(actor, node_id, API_DESCRIBE_GROUPS, 5,
                   &(struct describe_groups_request){.groups.items = &name, .groups.count = 1});
    else
        actor_send(actor, node_id, API_CONSUMER_GROUP_DESCRIBE, 1,
                   &(struct consumer_group_describe_request){.group_ids.items = &name,
                                                             .group_ids.count = 1});
}

static void audit(struct actor *actor)
{
    container_of(actor, struct describer, actor)->auditing = true;
}

struct group *actor_describer_add(struct world *world, uint32_t number)
{
    static const struct actor_kind kind = {"describer", sizeof(struct describer), step, on_response,
                                           audit};
    struct describer *self = actor_new(world, &kind);
    struct group *group = &self->group;
    self->actor.strict = true;
    group->world = world;
    group->membership.history = group->commits.history = &world->history;
    group->membership.slack_us = world->network_stalls ? MEMBERSHIP_SLACK_US : MEMBERSHIP_QUICK_US;
    (void)snprintf(group->membership.name, sizeof(group->membership.name), "group%u", number);
    group->commits.group = group->membership.name;
    return group;
}
