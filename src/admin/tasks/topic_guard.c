/* topic_guard.c - see topic_guard.h. */
#include "admin/tasks/topic_guard.h"

#include "core/config.h"
#include "core/join.h"
#include "core/protected_topics.h"
#include "gen/describe_configs_request.h"
#include "text/view_text.h"

struct guarded_topic {
    const char *name;
    bool compacted; /* Otherwise it keeps every record until the broker deletes it. */
    const char *loss;
    const char *growth_loss;
};

/* The registry's topic comes first. */
static const struct guarded_topic guarded[] = {
    {.name = "_schemas",
     .compacted = true,
     .loss =
         "the schema registry loses all its schemas, and records that were written with them can no longer be decoded",
     .growth_loss = "the schema registry stops, because it needs exactly one partition"      },
    {.name = "__consumer_offsets",
     .compacted = true,
     .loss = "all groups lose their committed offsets, so consumers skip or repeat records",
     .growth_loss = "most groups move to another partition, and lose their committed offsets"},
    {.name = "__transaction_state",
     .compacted = true,
     .loss = "all transactional producers lose their state, and open transactions never end",
     .growth_loss = "most transactional ids move to another partition, and lose their state" },
    {.name = "__share_group_state",
     .compacted = false,
     .loss = "all share groups lose their positions and acknowledgements",
     .growth_loss = "most share partitions move to another partition, and lose their state"  },
    {.name = "__remote_log_metadata",
     .compacted = false,
     .loss =
         "the cluster forgets its remote segments, so records in tiered storage can no longer be read",
     .growth_loss =
         "nothing is copied to tiered storage any more, and remote records cannot be read"   },
};

static const struct guarded_topic *find(struct view topic, struct view registry)
{
    for (size_t i = 0; i < ARRAY_SIZE(guarded); i++)
        if (view_is(topic, guarded[i].name)) return &guarded[i];
    return registry.size > 0 && view_equal(topic, registry) ? &guarded[0] : NULL;
}

/* Only the broker at the other end answers, but its id is not known, so all are named. */
static struct view broker_config(struct talk *talk, struct view key)
{
    int32_t count = talk->metadata->brokers.count;
    if (count <= 0) return VIEW_NULL;
    struct describe_configs_request_describe_configs_resource *brokers =
        arena_get(&talk->arena, (size_t)count * sizeof(*brokers));
    if (brokers == NULL) return VIEW_NULL;
    for (int32_t i = 0; i < count; i++)
        brokers[i] = (struct describe_configs_request_describe_configs_resource){
            .resource_type = CONFIGS_BROKER,
            .resource_name = join_number(&talk->arena, talk->metadata->brokers.items[i].node_id),
            .configuration_keys.items = &key,
            .configuration_keys.count = 1};
    if (talk->arena.failed) return VIEW_NULL;
    struct describe_configs_request request = {.resources.items = brokers,
                                               .resources.count = count};
    const struct describe_configs_response *response = talk_try_briefly(
        talk, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    for (int32_t i = 0; response != NULL && i < response->results.count; i++)
        if (response->results.items[i].configs.count == 1)
            return response->results.items[i].configs.items->value;
    return VIEW_NULL;
}

struct view topic_guard_registry_topic(struct talk *talk)
{
    return talk_is_dohle(talk) ? broker_config(talk, VIEW("dohle.registry.topic")) : VIEW_NULL;
}

struct view topic_guard_protected_topics(struct talk *talk)
{
    return talk_is_dohle(talk) ? broker_config(talk, VIEW(PROTECTED_TOPICS)) : VIEW_EMPTY;
}

const char *topic_guard_loss(struct view topic, struct view registry)
{
    const struct guarded_topic *entry = find(topic, registry);
    return entry != NULL ? entry->loss : NULL;
}

static bool lists(struct view list, const char *word)
{
    struct view item;
    for (struct view rest = config_list(list); config_list_next(&rest, &item);)
        if (view_is(item, word)) return true;
    return false;
}

/* Without the topic's own config, the broker's defaults apply, which delete old records. */
static bool deletes_records(const struct guarded_topic *entry, const configs_change *change)
{
    bool unset = change->config_operation == CONFIGS_DELETE;
    int64_t limit = 0;
    if (view_is(change->name, "cleanup.policy"))
        return entry->compacted ? unset || lists(change->value, "delete")
                                : !unset && lists(change->value, "compact");
    if (entry->compacted) return false;
    if (unset) return view_is(change->name, "retention.ms");
    return (view_is(change->name, "retention.ms") || view_is(change->name, "retention.bytes")) &&
           config_parse_int64(change->value, &limit) && limit >= 0;
}

const char *topic_guard_config_loss(struct view topic,
                                    struct view registry,
                                    const configs_change *change)
{
    const struct guarded_topic *entry = find(topic, registry);
    return entry != NULL && deletes_records(entry, change) ? entry->loss : NULL;
}

const char *topic_guard_growth_loss(struct view topic, struct view registry)
{
    const struct guarded_topic *entry = find(topic, registry);
    return entry != NULL ? entry->growth_loss : NULL;
}

bool topic_guard_may_delete_records(struct talk *talk, struct view topic)
{
    struct view key = VIEW("cleanup.policy");
    struct describe_configs_request_describe_configs_resource wanted = {
        CONFIGS_TOPIC, topic, .configuration_keys.items = &key, .configuration_keys.count = 1};
    struct describe_configs_request request = {.resources.items = &wanted, .resources.count = 1};
    const struct describe_configs_response *response = talk_try_briefly(
        talk, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (response == NULL || response->results.count != 1 ||
        response->results.items->configs.count != 1)
        return true;
    struct view policy = response->results.items->configs.items->value;
    if (policy.null || !config_list_has(policy, VIEW("compact")) ||
        config_list_has(policy, VIEW("delete")))
        return true;
    talk_report(talk, TALK_ERROR,
                "the records of a compacted topic cannot be deleted by offset or time");
    talk_report(
        talk, TALK_HINT,
        "produce a tombstone for each key, or first run `dohle topic alter %.*s --config cleanup.policy=compact,delete`",
        VIEW_ARG(topic));
    return false;
}
