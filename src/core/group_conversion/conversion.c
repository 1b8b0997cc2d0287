/* conversion.c - changes a group with members from classic to consumer, or back.
 *
 * One step deletes the old group's records and writes those of the new one. Failure is reported in
 * arena->failed. */
#include "core/group_conversion/conversion.h"

#include "core/metadata/image.h"
#include "gen/consumer_group_metadata_value.h"

_Static_assert(sizeof(classic_protocol) ==
                   sizeof(struct consumer_group_member_metadata_value_classic_protocol),
               "same layout");

void conversion_set_classic(consumer_metadata *metadata,
                            struct arena *arena,
                            const struct classic_member_spec *spec,
                            const struct consumer_subscription *subscription)
{
    struct consumer_group_member_metadata_value_classic_member_metadata *classic =
        arena_get(arena, sizeof(*classic));
    if (classic == NULL ||
        !GROUP_RESERVE(arena, classic->supported_protocols, spec->protocol_count))
        return;
    classic->session_timeout_ms = spec->session_ms;
    classic->supported_protocols.count = (int32_t)spec->protocol_count;
    for (uint32_t i = 0; i < spec->protocol_count; i++) {
        classic->supported_protocols.items[i].name = spec->protocols[i].name;
        classic->supported_protocols.items[i].metadata = spec->protocols[i].metadata;
    }
    metadata->classic_member_metadata = classic;
    if (!spec->instance.null) metadata->instance_id = spec->instance;
    if (!subscription->rack.null) metadata->rack_id = subscription->rack;
    metadata->client_id = classic_or_empty(spec->client_id);
    metadata->client_host = classic_or_empty(spec->client_host);
    metadata->subscribed_topic_regex = VIEW_EMPTY;
    metadata->subscribed_topic_names.items = subscription->topics;
    metadata->subscribed_topic_names.count = (int32_t)subscription->topic_count;
    metadata->rebalance_timeout_ms = spec->rebalance_ms;
}

/* ---- classic to consumer --------------------------------------------------------------------- */

struct upgraded_member {
    struct view id;
    consumer_metadata metadata;
    struct consumer_current current;
    bool has_user_data; /* In its assignment. */
};

/* A classic leader may assign any number, but the assignors know only existing partitions. */
static void drop_unknown_partitions(const struct image *image, struct partition_set *set)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct image_topic *topic = image_topic_by_id(image, set->items[i].topic);
        if (set->items[i].partition < topic->partition_count) set->items[kept++] = set->items[i];
    }
    set->count = kept;
}

/* During a rebalance, the group may have no protocol yet, or one that a new member does not list.
 */
static struct view subscription_of(const struct classic_member *member)
{
    struct view selected = classic_member_metadata(member);
    bool is_listed = selected.size > 0 || member->protocols->count == 0;
    return is_listed ? selected : member->protocols->items[0].metadata;
}

/* `current.pending` becomes all that the member owned when it last joined. False: its subscription
 * or assignment is not that of a consumer, or there is no memory. */
static bool read_member(const struct classic_member *member,
                        struct arena *arena,
                        int32_t epoch,
                        struct upgraded_member *out)
{
    const struct image *image = member->base.group->groups->image;
    struct consumer_subscription subscription;
    struct classic_member_spec spec = {
        .instance = member->base.instance,
        .client_id = member->base.client_id,
        .client_host = member->base.client_host,
        .protocols = member->protocols->items,
        .protocol_count = member->protocols->count,
        .session_ms = member->session_ms,
        .rebalance_ms = member->base.rebalance_ms,
    };
    if (member->base.epoch > 0) epoch = member->base.epoch; /* See classic_is_current(). */
    out->id = member->base.id;
    out->current = (struct consumer_current){.epoch = epoch, .previous = epoch};
    out->metadata = *(const consumer_metadata *)consumer_group_type.records[ENGINE_MEMBER].initial;
    if (consumer_protocol_subscription(arena, image, subscription_of(member), &subscription) !=
        CONSUMER_PROTOCOL_OK)
        return false;
    conversion_set_classic(&out->metadata, arena, &spec, &subscription);
    enum consumer_protocol_result result = consumer_protocol_assignment(
        arena, image, member->assignment, epoch, &out->current.assigned);
    out->has_user_data = result == CONSUMER_PROTOCOL_E_USER;
    out->current.pending = subscription.owned;
    drop_unknown_partitions(image, &out->current.assigned);
    drop_unknown_partitions(image, &out->current.pending);
    return result == CONSUMER_PROTOCOL_OK || out->has_user_data;
}

/* A cooperative rebalance leaves a moving partition out of all assignments, and its owner keeps it
 * until it joins again. Only such partitions stay pending, each with one member. */
static bool keep_revocations(struct arena *arena, struct upgraded_member *members, uint32_t count)
{
    struct partition_set assigned, claims; /* The epoch of a claim is its member's index. */
    size_t assigned_count = 0, claim_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        assigned_count += members[i].current.assigned.count;
        claim_count += members[i].current.pending.count;
    }
    if (!partition_set_room(&assigned, arena, assigned_count) ||
        !partition_set_room(&claims, arena, claim_count))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct consumer_current *current = &members[i].current;
        for (uint32_t k = 0; k < current->assigned.count; k++)
            assigned.items[assigned.count++] = current->assigned.items[k];
        for (uint32_t k = 0; k < current->pending.count; k++) {
            claims.items[claims.count] = current->pending.items[k];
            claims.items[claims.count++].epoch = (int32_t)i;
        }
        current->pending.count = 0;
    }
    partition_set_sort(&assigned);
    partition_set_sort(&claims);
    for (uint32_t k = 0; k < claims.count; k++) {
        struct partition_item item = claims.items[k];
        struct consumer_current *current = &members[item.epoch].current;
        if (partition_set_find(&assigned, item.topic, item.partition) != NULL) continue;
        item.epoch = current->epoch;
        current->pending.items[current->pending.count++] = item;
        current->state = CONSUMER_UNREVOKED;
    }
    return true;
}

/* The members as a consumer group would have them, in the order of the group's list. NULL: they
 * are no consumers, or there is no memory. */
static struct upgraded_member *read_members(const struct group *classic,
                                            struct arena *arena,
                                            int32_t epoch)
{
    if (!view_is(classic->protocol_type, "consumer")) return NULL;
    struct upgraded_member *members = group_array(arena, classic->members.count, sizeof(*members));
    uint32_t count = 0;
    if (members == NULL) return NULL;
    list_foreach (link, &classic->member_list)
        if (!read_member(classic_member_at(link), arena, epoch, &members[count++])) return NULL;
    return keep_revocations(arena, members, count) ? members : NULL;
}

/* Must it still give up partitions that are assigned to nobody? */
static bool is_revoking(const struct classic_member *member, struct arena *arena)
{
    const struct group *group = member->base.group;
    struct upgraded_member alone = {0};
    /* Spare most members the work on the whole group. */
    if (!read_member(member, arena, group->epoch, &alone) ||
        partition_set_covers(&alone.current.assigned, &alone.current.pending))
        return false;
    const struct upgraded_member *members = read_members(group, arena, group->epoch);
    group_count_work(group);
    for (uint32_t i = 0; members != NULL && i < group->members.count; i++)
        if (view_equal(members[i].id, member->base.id)) return members[i].current.pending.count > 0;
    return false;
}

static bool changes_topics(const struct classic_member *member,
                           const struct join_group_request *request,
                           struct arena *arena)
{
    const struct group *group = member->base.group;
    struct view before = classic_member_metadata(member), now = VIEW_NULL;
    struct consumer_subscription a, b;
    for (int32_t i = 0; now.null && i < request->protocols.count; i++)
        if (view_equal(request->protocols.items[i].name, classic_group_of(group)->protocol))
            now = request->protocols.items[i].metadata;
    if (consumer_protocol_subscription(arena, NULL, before, &a) != CONSUMER_PROTOCOL_OK ||
        consumer_protocol_subscription(arena, NULL, now, &b) != CONSUMER_PROTOCOL_OK)
        return false;
    bool same = a.topic_count == b.topic_count;
    for (uint32_t i = 0; same && i < a.topic_count; i++)
        same = view_equal(a.topics[i], b.topics[i]);
    return !same;
}

/* The set is sorted and has only existing partitions, so the ends of the topic's run tell. */
static bool has_whole_topic(const struct partition_set *set, const struct image_topic *topic)
{
    int32_t last_index = topic->partition_count - 1;
    if (last_index < 0) return true;
    const struct partition_item *first = partition_set_find(set, topic->id, 0),
                                *last = partition_set_find(set, topic->id, last_index);
    return first != NULL && last != NULL && last - first == last_index;
}

/* Does a subscribed topic have a partition that no member is assigned or is revoking? */
static bool has_unowned_partition(const struct group *group, struct arena *arena)
{
    const struct image *image = group->groups->image;
    const struct upgraded_member *members = read_members(group, arena, group->epoch);
    struct partition_set owned;
    size_t count = 0;
    group_count_work(group);
    if (members == NULL || image == NULL) return false;
    for (uint32_t i = 0; i < group->members.count; i++)
        count += members[i].current.assigned.count + members[i].current.pending.count;
    if (!partition_set_room(&owned, arena, count)) return false;
    for (uint32_t i = 0; i < group->members.count; i++) {
        const struct consumer_current *current = &members[i].current;
        for (uint32_t k = 0; k < current->assigned.count; k++)
            owned.items[owned.count++] = current->assigned.items[k];
        for (uint32_t k = 0; k < current->pending.count; k++)
            owned.items[owned.count++] = current->pending.items[k];
    }
    partition_set_sort(&owned);
    for (uint32_t i = 0; i < group->members.count; i++) {
        const consumer_metadata *metadata = &members[i].metadata;
        for (int32_t t = 0; t < metadata->subscribed_topic_names.count; t++) {
            const struct image_topic *topic =
                image_topic(image, metadata->subscribed_topic_names.items[t]);
            if (topic != NULL && !has_whole_topic(&owned, topic)) return true;
        }
    }
    return false;
}

bool conversion_needs_rebalance(const struct classic_member *member,
                                const struct join_group_request *request,
                                struct arena *arena)
{
    const struct group *group = member->base.group;
    if (!view_is(group->protocol_type, "consumer")) return false;
    return is_revoking(member, arena) || changes_topics(member, request, arena) ||
           (classic_group_of(group)->leader == member && has_unowned_partition(group, arena));
}

/* The coordinator's assignments have no user data, which a custom assignor may depend on. The
 * standard ones do not, though a librdkafka leader copies it there from the subscriptions. */
static bool loses_user_data(const struct group *classic, const struct upgraded_member *members)
{
    static const char *const standard[] = {"range", "roundrobin", "sticky", "cooperative-sticky"};
    for (size_t i = 0; i < ARRAY_SIZE(standard); i++)
        if (view_is(classic_group_of(classic)->protocol, standard[i])) return false;
    for (uint32_t i = 0; i < classic->members.count; i++)
        if (members[i].has_user_data) return true;
    return false;
}

static bool upgrade(const struct group *classic, struct step *step, struct consumer_group *draft)
{
    struct groups *groups = classic->groups;
    struct engine_group *group = &draft->engine;
    uint32_t count = classic->members.count;
    /* The generation is 0 during the first rebalance, but that epoch means that a member joins. */
    int32_t epoch = MAX(classic->epoch, ENGINE_EPOCH_FIRST);
    if (!(groups->consumer_options.migration & CONSUMER_GROUP_UPGRADE) ||
        count > groups->consumer_options.size_max)
        return false;
    struct upgraded_member *members = read_members(classic, step->arena, epoch);
    if (members == NULL || loses_user_data(classic, members)) return false;
    if (classic_record_tombstone(classic, step) != STEP_DONE) return false;

    /* In Kafka's order. The generation becomes the group epoch. */
    uint32_t first = step->record_count;
    struct consumer_group_metadata_value value = {.epoch = epoch};
    for (uint32_t i = 0; i < count; i++)
        engine_record_put(group, step, ENGINE_MEMBER, members[i].id, &members[i].metadata);
    engine_record_put(group, step, ENGINE_GROUP, VIEW_NULL, &value);
    for (uint32_t i = 0; i < count; i++)
        consumer_record_put_target(group, step, members[i].id, &members[i].current.assigned);
    engine_record_put_assignment(group, step, epoch, 0);
    for (uint32_t i = 0; i < count; i++)
        consumer_record_put_current(group, step, members[i].id, &members[i].current);
    if (step->unencodable) return false;
    for (uint32_t i = first; i < step->record_count && !step->arena->failed; i++)
        if (engine_record_apply(groups, group->type, group, step->arena, &step->records[i]) !=
            GROUPS_OK)
            step->arena->failed = true;
    return !step->arena->failed;
}

/* ---- consumer to classic --------------------------------------------------------------------- */

/* The group's record has only the selected protocol of each member, and no member's epoch. */
struct unrecorded {
    struct view member_id;
    int32_t epoch;
    struct join_group_request request;
};

struct downgrade_followup {
    struct group_followup base;
    struct unrecorded *unrecorded;
    uint32_t member_count;
    struct groups *groups;
    struct view group_id, member_id;
    struct group_wait *wait; /* The JoinGroup of that member, or NULL. */
};

static void downgrade_failed(struct group_followup *followup, enum kafka_error error)
{
    const struct downgrade_followup *f = container_of(followup, struct downgrade_followup, base);
    if (f->wait != NULL) classic_respond_join_error(f->groups, f->wait, error, VIEW_EMPTY);
}

/* The consumer group is deleted. Create the classic one from the last record, and rebalance it. */
static enum groups_result downgrade_applied(struct group_followup *followup,
                                            const struct step *step,
                                            enum groups_result result)
{
    const struct downgrade_followup *f = container_of(followup, struct downgrade_followup, base);
    if (result == GROUPS_OK)
        result =
            classic_record_load(f->groups, step->arena, &step->records[step->record_count - 1], 0);
    if (result != GROUPS_OK) {
        downgrade_failed(followup, KAFKA_NOT_COORDINATOR); /* groups_unload() would not find it. */
        return result;
    }
    struct group *group = groups_find(f->groups, f->group_id);
    for (uint32_t i = 0; i < f->member_count; i++) {
        const struct unrecorded *kept = &f->unrecorded[i];
        struct group_member *member = group_find_member(group, kept->member_id);
        member->epoch = kept->epoch;
        /* Until a member rejoins, its protocols decide who else may join. */
        (void)!classic_member_set_protocols(classic_member_of(member), &kept->request);
    }
    list_foreach (link, &group->member_list)
        classic_member_renew(classic_member_at(link));
    if (f->wait != NULL)
        classic_member_set_join(classic_member_of(group_find_member(group, f->member_id)), f->wait);
    classic_prepare_rebalance(classic_group_of(group), NULL);
    return GROUPS_OK;
}

/* Its assignment is what `owner` has now. The target would be wrong: others may still own part of
 * it, and an upgrade or a restart before the rebalance would take it for the member's to use. */
static bool downgrade_member(struct classic_group *draft,
                             struct arena *arena,
                             struct view id,
                             const consumer_metadata *metadata,
                             const struct engine_member *owner)
{
    const struct consumer_group_member_metadata_value_classic_member_metadata *classic =
        metadata->classic_member_metadata;
    const struct consumer_current *current = &consumer_member_of(owner)->current;
    uint32_t count = MIN((uint32_t)classic->supported_protocols.count, GROUP_PROTOCOLS_MAX);
    classic_protocol *protocols = group_array(arena, count, sizeof(*protocols));
    struct partition_set owned;
    if (protocols == NULL ||
        !partition_set_join(arena, &current->assigned, &current->pending, &owned))
        return false;
    if (count > 0)
        memcpy(protocols, classic->supported_protocols.items, count * sizeof(*protocols));
    struct classic_member_spec spec = {
        .id = id,
        .instance = metadata->instance_id,
        .client_id = metadata->client_id,
        .client_host = metadata->client_host,
        .assignment = consumer_protocol_assigned(arena, draft->base.groups->image, &owned,
                                                 protocols[0].metadata),
        .protocols = protocols,
        .protocol_count = count,
        .session_ms = classic->session_timeout_ms,
        .rebalance_ms = metadata->rebalance_timeout_ms,
    };
    struct classic_member *member = spec.assignment.null ? NULL : classic_member_add(draft, &spec);
    if (member != NULL) member->base.epoch = owner->base.epoch;
    return member != NULL;
}

static bool build_classic(struct classic_group *draft,
                          struct arena *arena,
                          const struct engine_leaving *leaving,
                          const struct consumer_update *joining)
{
    const struct group *group = leaving->members[0]->base.group;
    list_foreach (link, &group->member_list) {
        const struct engine_member *member = engine_member_at(link);
        if (!engine_member_is_leaving(member, leaving) &&
            !downgrade_member(draft, arena, member->base.id, consumer_metadata_of(member), member))
            return false;
    }
    if (joining != NULL && !downgrade_member(draft, arena, joining->h.member_id, &joining->metadata,
                                             leaving->members[0]))
        return false;
    draft->base.epoch = group->epoch;
    return group_text_set(group->groups->mem, &draft->base.protocol_type, VIEW("consumer")) &&
           group_text_set(group->groups->mem, &draft->protocol, classic_select_protocol(draft));
}

/* Failure to allocate is in arena->failed. */
static struct unrecorded *list_unrecorded(const struct group *draft, struct arena *arena)
{
    struct unrecorded *all = group_array(arena, draft->members.count, sizeof(*all));
    struct unrecorded *next = all;
    list_foreach (link, &draft->member_list) {
        const struct classic_member *member = classic_member_at(link);
        classic_protocol *items = group_array(arena, member->protocols->count, sizeof(*items));
        if (arena->failed) return NULL;
        for (uint32_t i = 0; i < member->protocols->count; i++)
            items[i] = (classic_protocol){
                .name = arena_copy(arena, member->protocols->items[i].name),
                .metadata = arena_copy(arena, member->protocols->items[i].metadata)};
        *next++ = (struct unrecorded){arena_copy(arena, member->base.id), member->base.epoch,
                                      .request.protocols.items = items,
                                      .request.protocols.count = (int32_t)member->protocols->count};
    }
    return all;
}

/* At least one member must stay, and all that stay must use the classic protocol. */
static bool may_downgrade(const struct group *group,
                          const struct engine_leaving *leaving,
                          bool joins)
{
    uint32_t staying = group->members.count - leaving->count;
    if (!(group->groups->consumer_options.migration & CONSUMER_GROUP_DOWNGRADE)) return false;
    list_foreach (link, &group->member_list)
        if (!engine_member_at(link)->classic &&
            !engine_member_is_leaving(engine_member_at(link), leaving))
            return false;
    return staying > 0 && staying + joins <= group->groups->options.size_max;
}

bool conversion_downgrade(struct consumer_group *group,
                          struct step *step,
                          const struct engine_leaving *leaving,
                          const struct consumer_update *joining,
                          struct group_wait *wait)
{
    struct group *base = &group->engine.base;
    assert(step->record_count == 0);
    if (step->arena->failed || !may_downgrade(base, leaving, joining != NULL)) return false;
    struct downgrade_followup *followup = step_get(step, sizeof(*followup));
    struct group *draft = group_draft(base->groups, step, &classic_group_type, base->id);
    if (followup == NULL || draft == NULL) return true;
    consumer_record_delete_group(group, step);
    if (step->arena->failed ||
        !build_classic(classic_group_of(draft), step->arena, leaving, joining) ||
        !classic_record_put(classic_group_of(draft), step, NULL))
        step->arena->failed = true;
    uint32_t member_count = draft->members.count;
    struct unrecorded *unrecorded = list_unrecorded(draft, step->arena);
    group_draft_free(draft);
    if (group_step_is_too_large(step)) { /* Otherwise no member could leave or expire any more. */
        step->record_count = 0;
        step->unencodable = step->arena->failed = false;
        return false;
    }
    *followup = (struct downgrade_followup){
        .base = {downgrade_applied, downgrade_failed, .converts = base},
        .unrecorded = unrecorded,
        .member_count = member_count,
        .groups = base->groups,
        .group_id = base->id, /* The group is converted in place. */
        .member_id = joining == NULL ? VIEW_NULL : joining->h.member_id,
        .wait = wait,
    };
    if (!step->arena->failed) base->groups->followup = &followup->base;
    return true;
}

static bool downgrade(struct consumer_group *group,
                      struct step *step,
                      const struct engine_leaving *leaving)
{
    return conversion_downgrade(group, step, leaving, NULL, NULL);
}

const struct group_conversion conversion_operations = {upgrade, downgrade};
