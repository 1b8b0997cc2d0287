/* consumer_record.c - writes and applies what the engine does not store for a consumer group: the
 * assignments, which it keeps as sets, and the regular expressions. */
#include "core/consumer_group/consumer_internal.h"
#include "core/metadata/image.h"
#include "gen/consumer_group_current_member_assignment_value.h"
#include "gen/consumer_group_target_assignment_member_value.h"

typedef struct consumer_group_current_member_assignment_value current_value;
typedef struct consumer_group_current_member_assignment_value_topic_partitions current_topic;
typedef struct consumer_group_target_assignment_member_value target_value;
ENGINE_PARTITIONS_LAYOUT(struct consumer_group_target_assignment_member_value_topic_partition);

/* ---- writing --------------------------------------------------------------------------------- */

static current_topic *write_current(struct arena *arena,
                                    const struct partition_set *set,
                                    int32_t *count)
{
    const struct engine_topic_partitions *topics = engine_partitions_write(arena, set, count);
    current_topic *out = group_array(arena, *count, sizeof(*out));
    int32_t *epochs = group_array(arena, set->count, sizeof(*epochs));
    if (arena->failed) return NULL;
    for (uint32_t i = 0; i < set->count; i++)
        epochs[i] = set->items[i].epoch;
    for (int32_t i = 0; i < *count; epochs += topics[i++].partitions.count)
        out[i] = (current_topic){
            .topic_id = topics[i].topic_id,
            .partitions = {topics[i].partitions.items, topics[i].partitions.count},
            .assignment_epochs = {epochs,                     topics[i].partitions.count},
        };
    return out;
}

void consumer_record_put_current(const struct engine_group *group,
                                 struct step *step,
                                 struct view member,
                                 const struct consumer_current *current)
{
    current_value value = {.member_epoch = current->epoch,
                           .previous_member_epoch = current->previous,
                           .state = current->state};
    value.assigned_partitions.items =
        write_current(step->arena, &current->assigned, &value.assigned_partitions.count);
    value.partitions_pending_revocation.items =
        write_current(step->arena, &current->pending, &value.partitions_pending_revocation.count);
    engine_record_put(group, step, ENGINE_CURRENT, member, &value);
}

void consumer_record_put_target(const struct engine_group *group,
                                struct step *step,
                                struct view member,
                                const struct partition_set *target)
{
    target_value value = {0};
    value.topic_partitions.items =
        engine_partitions_write(step->arena, target, &value.topic_partitions.count);
    engine_record_put(group, step, ENGINE_TARGET, member, &value);
}

void consumer_record_delete_group(const struct consumer_group *group, struct step *step)
{
    const struct engine_group *engine = &group->engine;
    list_foreach (link, &engine->base.member_list)
        engine_record_put(engine, step, ENGINE_CURRENT, engine_member_at(link)->base.id, NULL);
    map_foreach (node, &group->targets.map)
        engine_record_put(engine, step, ENGINE_TARGET, node->key, NULL);
    engine_record_put(engine, step, ENGINE_ASSIGNMENT, VIEW_NULL, NULL);
    list_foreach (link, &engine->base.member_list)
        engine_record_put(engine, step, ENGINE_MEMBER, engine_member_at(link)->base.id, NULL);
    list_foreach (link, &group->regexes.list)
        engine_record_put(engine, step, ENGINE_REGEX,
                          container_of(link, struct consumer_entry, link)->node.key, NULL);
    if (engine->records[ENGINE_TOPICS].value != NULL)
        engine_record_put(engine, step, ENGINE_TOPICS, VIEW_NULL, NULL);
    engine_record_put(engine, step, ENGINE_GROUP, VIEW_NULL, NULL);
}

/* ---- targets and regular expressions --------------------------------------------------------- */

static struct consumer_entry *entry_make(struct consumer_table *table, struct view key)
{
    struct consumer_entry *entry = consumer_entry(table, key);
    if (entry != NULL) return entry;
    entry = mem_get(table->map.mem, sizeof(*entry) + key.size);
    if (entry == NULL) return NULL;
    if (key.size > 0) memcpy(entry + 1, key.data, key.size);
    entry->node.key = view_of(entry + 1, key.size);
    if (!map_insert(&table->map, &entry->node))
        return mem_put(table->map.mem, entry, sizeof(*entry) + key.size);
    list_append(&table->list, &entry->link);
    return entry;
}

static void entry_free(struct consumer_table *table, struct consumer_entry *entry)
{
    if (entry == NULL) return;
    map_remove(&table->map, &entry->node);
    list_remove(&entry->link);
    partition_set_free(table->map.mem, &entry->target);
    engine_record_free(&entry->regex, table->map.mem);
    mem_put(table->map.mem, entry, sizeof(*entry) + entry->node.key.size);
}

void consumer_record_free_table(struct consumer_table *table)
{
    list_foreach (link, &table->list)
        entry_free(table, container_of(link, struct consumer_entry, link));
    map_free(&table->map);
}

static bool partitions_are_valid(const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        if ((uint32_t)set->items[i].partition >= IMAGE_PARTITIONS_MAX) return false;
    return true;
}

static enum groups_result apply_target(struct consumer_group *group, const struct engine_change *c)
{
    const void *value;
    enum groups_result result = group_record_decode(
        c->arena, &wire_consumer_group_target_assignment_member_value, c->value, &value);
    const target_value *in = value;
    if (c->value.null) entry_free(&group->targets, consumer_entry(&group->targets, c->member_id));
    if (in == NULL) return result;
    struct partition_set set =
        engine_partitions_read(c->arena, in->topic_partitions.items, in->topic_partitions.count);
    if (!partitions_are_valid(&set)) return GROUPS_E_FAULT;
    struct consumer_entry *entry =
        c->arena->failed ? NULL : entry_make(&group->targets, c->member_id);
    bool kept = entry != NULL && partition_set_keep(group->targets.map.mem, &entry->target, &set);
    return kept ? GROUPS_OK : GROUPS_E_MEMORY;
}

static enum groups_result apply_regex(struct consumer_group *group, const struct engine_change *c)
{
    entry_free(&group->regexes, consumer_entry(&group->regexes, c->member_id));
    if (c->value.null) {
        consumer_regex_end_pause(group);
        return GROUPS_OK;
    }
    struct consumer_entry *entry = entry_make(&group->regexes, c->member_id);
    return entry == NULL ? GROUPS_E_MEMORY : engine_record_replace(c, &entry->regex);
}

/* ---- members --------------------------------------------------------------------------------- */

void consumer_record_read_member(struct engine_member *member)
{
    const consumer_metadata *metadata = consumer_metadata_of(member);
    const struct consumer_current *current = &consumer_member_of(member)->current;
    member->base.instance = metadata->instance_id;
    member->base.client_id = metadata->client_id;
    member->base.client_host = metadata->client_host;
    member->base.rebalance_ms = metadata->rebalance_timeout_ms;
    member->base.epoch = current->epoch;
    member->previous_epoch = current->previous;
    member->revoking = current->state == CONSUMER_UNREVOKED;
    member->classic = metadata->classic_member_metadata != NULL;
}

static struct consumer_member *member_make(const struct engine_change *c)
{
    struct consumer_member *member = consumer_member_of(engine_member_find(c->group, c->member_id));
    if (member != NULL) return member;
    member = consumer_member_of(engine_member_add(c->group, c->member_id));
    if (member == NULL) return NULL;
    member->current.previous = -1;
    member_expiry_timer_init(&member->join, &member->engine.base, GROUP_EVENT_NOT_JOINED);
    member_expiry_timer_init(&member->sync, &member->engine.base, GROUP_EVENT_NOT_SYNCED);
    return member;
}

static bool has_regex(const struct engine_member *member)
{
    return consumer_metadata_of(member)->subscribed_topic_regex.size > 0;
}

void consumer_record_release_member(struct engine_member *member)
{
    struct consumer_group *group = consumer_group_of(member->group);
    struct consumer_member *own = consumer_member_of(member);
    struct group *base = member->base.group;
    group->regex_users -= has_regex(member);
    consumer_owners_remove(group, &own->current);
    partition_set_free(base->groups->mem, &own->current.assigned);
    partition_set_free(base->groups->mem, &own->current.pending);
    group_timer_cancel(base, &own->join);
    group_timer_cancel(base, &own->sync);
}

static enum groups_result apply_member(struct consumer_group *group, const struct engine_change *c)
{
    struct engine_member *member = engine_member_find(c->group, c->member_id);
    bool is_new = member == NULL;
    if (c->value.null) {
        if (is_new) return GROUPS_OK;
        if (!group_history_has_removal(&member->base))
            group_history_add_member(&member->base, GROUP_EVENT_LEFT);
        engine_member_free(member);
        return GROUPS_OK;
    }
    if (member_make(c) == NULL) return GROUPS_E_MEMORY;
    member = engine_member_find(c->group, c->member_id);
    group_member_release_instance(&member->base); /* The key is in the old record. */
    group->regex_users -= has_regex(member);
    enum groups_result result = engine_record_replace(c, &member->records[0]);
    group->regex_users += has_regex(member);
    consumer_record_read_member(member);
    if (result != GROUPS_OK) return result;
    struct view regex = consumer_metadata_of(member)->subscribed_topic_regex;
    if (regex.size > 0 && consumer_entry(&group->regexes, regex) == NULL) group->regex_open = true;
    if (is_new) group_history_add_member(&member->base, GROUP_EVENT_JOINED);
    return group_member_claim_instance(&member->base) ? GROUPS_OK : GROUPS_E_MEMORY;
}

/* Partitions without an epoch of their own get the member's. Empty on failure. */
static struct partition_set read_current(struct arena *arena,
                                         const current_topic *topics,
                                         int32_t count,
                                         int32_t epoch)
{
    struct partition_set set;
    size_t room = 0;
    for (int32_t i = 0; i < count; i++)
        room += (size_t)MAX(topics[i].partitions.count, 0);
    if (!partition_set_room(&set, arena, room)) return (struct partition_set){0};
    for (int32_t i = 0; i < count; i++) {
        bool has_epochs = topics[i].assignment_epochs.count == topics[i].partitions.count;
        for (int32_t p = 0; p < topics[i].partitions.count; p++)
            set.items[set.count++] = (struct partition_item){
                .topic = topics[i].topic_id,
                .partition = topics[i].partitions.items[p],
                .epoch = has_epochs ? topics[i].assignment_epochs.items[p] : MAX(epoch, 0),
            };
    }
    partition_set_sort(&set);
    return set;
}

static enum groups_result apply_current(struct consumer_group *group, const struct engine_change *c)
{
    static const current_value deleted = {.member_epoch = -1, .previous_member_epoch = -1};
    struct mem *mem = c->group->base.groups->mem;
    const void *value;
    enum groups_result result = group_record_decode(
        c->arena, &wire_consumer_group_current_member_assignment_value, c->value, &value);
    if (result != GROUPS_OK) return result;
    if (value == NULL && engine_member_find(c->group, c->member_id) == NULL) return GROUPS_OK;
    const current_value *in = value == NULL ? &deleted : value;
    struct partition_set assigned = read_current(c->arena, in->assigned_partitions.items,
                                                 in->assigned_partitions.count, in->member_epoch);
    struct partition_set pending =
        read_current(c->arena, in->partitions_pending_revocation.items,
                     in->partitions_pending_revocation.count, in->member_epoch);
    if (!partitions_are_valid(&assigned) || !partitions_are_valid(&pending)) return GROUPS_E_FAULT;
    struct consumer_member *member = c->arena->failed ? NULL : member_make(c);
    if (member == NULL) return GROUPS_E_MEMORY;
    struct consumer_current *current = &member->current;
    bool known = in->state >= CONSUMER_STABLE && in->state <= CONSUMER_UNRELEASED;
    consumer_owners_remove(group, current);
    current->epoch = in->member_epoch;
    current->previous = in->previous_member_epoch;
    current->state = known ? in->state : CONSUMER_UNKNOWN;
    consumer_record_read_member(&member->engine);
    bool kept = partition_set_keep(mem, &current->assigned, &assigned) &&
                partition_set_keep(mem, &current->pending, &pending) &&
                consumer_owners_add(group, current);
    return kept ? GROUPS_OK : GROUPS_E_MEMORY;
}

/* ---- the group ------------------------------------------------------------------------------- */

enum groups_result consumer_record_apply(const struct engine_change *c)
{
    struct consumer_group *group = consumer_group_of(c->group);
    switch (c->key) {
    case ENGINE_MEMBER: return apply_member(group, c);
    case ENGINE_TARGET: return apply_target(group, c);
    case ENGINE_CURRENT: return apply_current(group, c);
    case ENGINE_REGEX: return apply_regex(group, c);
    default: return engine_record_apply_to_group(c);
    }
}
